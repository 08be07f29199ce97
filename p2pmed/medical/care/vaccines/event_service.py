"""What ``node.vaccines`` does with adverse events: report, list, investigate, classify."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.errors import DecodeError, Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.held_rows import overwrite
from p2pmed.functions.hooks import Erased
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import CARE
from p2pmed.functions.typed_lookups import day_text, find_by_id_prefix, validated_body
from p2pmed.functions.wide_parameters import IdOrHex
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.roles import SUPERVISOR_ROLES
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.vaccines.answers import AdverseEvent, AdverseEvents
from p2pmed.medical.care.vaccines.events import (
    ErasableEvent,
    EventRow,
    EventWithdrawal,
    Reaction,
    VaccineEvent,
    VaccineFinding,
    events_in,
    voided_by,
)
from p2pmed.medical.care.vaccines.schedule_service import VaccineStore
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.record.decided_entries import (
    DecidedEntry,
    categorised_contents,
    sealed_category,
    sealed_type,
)
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.category_keys import Category
from p2pmed.medical.record.named_things import (
    READERS_MAX,
    key_of_one,
    unwrapped_key,
    wrap_for_readers,
)
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.medical.record.sealed_body import SealBinding, open_body, seal_body
from p2pmed.medical.supply.coldchain import ColdHold
from p2pmed.medical.supply.stockbook import kept_cold, own_place
from p2pmed.medical.supply.typed_lots import normalised_lot
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.sentences import join_sentences, say, say_as, say_code
from p2pmed.values import replace
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk

DOMAIN: Final = "vaccine-event"
SEALED: Final = "p2pmed/vaccine-event"
REACTION_BYTES_MAX: Final = 8 * 1024


def _event(desk: Desk, text: str) -> bytes:
    known = (event for event, _ in events_in(desk.state()))
    return find_by_id_prefix(known, text, "event", "see `p2pmed vaccines events`")


EventId: TypeAlias = Annotated[
    IdOrHex, Says(help="the event's reference number: `vaccines events`", find=_event)
]
Shows: TypeAlias = Callable[[Entry, Category | None], bool]
"""From a report and its restricted category, whether its details are shown."""
Usable: TypeAlias = Annotated[bool, Says(help="the lot may be given again at that place")]


class EventDesk:
    """The part of ``node.vaccines`` that is about adverse events."""

    def __init__(self, desk: NodeDesk, store: VaccineStore) -> None:
        self._desk = desk
        self._store = store

    def listed(self, shows: Shows = lambda entry, category: False) -> AdverseEvents:
        """Adverse events of this place and below it, with details only where ``shows`` agrees."""
        place = own_place(self._desk)
        found = [
            pair for pair in events_in(self._desk.state()) if place_covers(place, pair[1].place)
        ]
        found.sort(key=lambda pair: (pair[1].day, pair[0]), reverse=True)
        first, shown = dict[bytes, bytes](), dict[bytes, AdverseEvent]()
        seen = Counter[bytes]()
        for (_, dose), event, row in sorted((self._order(e), e, row) for e, row in found):
            seen[dose] += 1
            one = self._event_shown(event, row, shows)
            shown[event] = replace(one, first=first.setdefault(dose, event), number=seen[dose])
        return AdverseEvents(events=tuple(shown[event] for event, _ in found))

    def _entry(self, event: bytes) -> Entry | None:
        return self._desk.find(event) or self._desk.held_back.find(event)

    def _order(self, event: bytes) -> tuple[int, bytes]:
        """When a report was written, and what it shares with the others about its dose."""
        entry = self._entry(event)
        body = self._desk.body(entry) if entry else None
        dose = body.sealed.key_id if isinstance(body, VaccineEvent) else event
        return entry.envelope.hlc if entry else 0, dose

    @act(CARE, example="3f2a91c7 cold-chain-good --usable", reads_to="decide")
    async def investigate(
        self, event: EventId, result: CareReason, *, usable: Usable = False
    ) -> Receipt:
        """Record what the investigation of an adverse event found; for a county or an authority."""
        body = VaccineFinding(event=event, classified=False, result=result, usable=usable)
        return await self._desk.submit(validated_body(lambda: body))

    @act(CARE, example="3f2a91c7 coincidental --usable", reads_to="decide")
    async def classify(
        self, event: EventId, result: CareReason, *, usable: Usable = False
    ) -> Receipt:
        """Record how a committee classified an event; serious ones are investigated first."""
        body = VaccineFinding(event=event, classified=True, result=result, usable=usable)
        return await self._desk.submit(validated_body(lambda: body))

    @act(CARE, example="3f2a91c7", does="Take back", reads_to="decide")
    async def retract(self, event: EventId) -> Receipt:
        """Withdraw this facility's reports about one dose; a lot on hold stays on hold."""
        desk, dose = self._desk, self._order(event)[1]
        desk.must_know([EventWithdrawal(event)])
        await desk.held_back.release(lambda each: each in self._waiting(dose))
        if not (bodies := self._withdrawals(dose)):
            raise NotFound("this facility has no such report, or it was withdrawn")
        return (await desk.submit_all(bodies))[-1]

    async def retract_later(self, dose: bytes) -> None:
        """As ``retract``, when the day is over: beside its dose it would show whose it is."""
        desk = self._desk
        for body in self._withdrawals(dose) if desk.knows("vaccine.withdrawal", 1) else ():
            await desk.held_back.hold(body, b"", instead_of=self._waiting(dose))

    def _waiting(self, dose: bytes) -> list[Entry]:
        """The reports about a dose that are not in the log yet."""
        held = (each for each in self._desk.held_back.entries() if each.kind == "vaccine.event")
        return [each for each in held if self._order(each.id)[1] == dose]

    def _withdrawals(self, dose: bytes) -> list[EventWithdrawal]:
        state, own = self._desk.state(), own_place(self._desk)
        waiting = {each.id for each in self._waiting(dose)}
        ours = (e for e, row in events_in(state) if row.place == own and e not in waiting)
        current = (each for each in ours if not voided_by(state, each))
        return [EventWithdrawal(each) for each in current if self._order(each)[1] == dose]

    async def report(
        self,
        reaction: Reaction,
        vaccine: str,
        day: int,
        serious: str,
        under: bytes = b"",
        *,
        secret: tuple[bytes, bytes] | None = None,
        dose: bytes = b"",
        closed: bool = False,
    ) -> Receipt:
        """Send an encrypted report of an adverse event to this facility and its county.

        A serious event also puts the vaccine's lot on hold. The report does not name the patient:
        ``under`` is an opaque id, derived from the patient's keys, by which an erasure finds it.
        ``secret`` is the report's encryption key and the opaque id by which the patient's timeline
        finds it; both are random if it is left out. ``dose`` is the opaque id that all reports
        about one dose share. Other devices of this facility get no key of a report that is
        ``closed``, or whose words name a secret.
        """
        # Without a patient there are no restricted words: the report's own words decide.
        category = secret_in_reaction(reaction) or (NARROWEST_CATEGORY if closed else None)
        decided = DecidedEntry(contents=reaction, category=category, key=None, is_typed=False)
        return await self.send(decided, vaccine, day, serious, under, secret=secret, dose=dose)

    async def send(
        self,
        decided: DecidedEntry[Reaction],
        vaccine: str,
        day: int,
        serious: str,
        under: bytes,
        *,
        secret: tuple[bytes, bytes] | None,
        dose: bytes,
    ) -> Receipt:
        """Submit a vaccine reaction report whose privacy category is already decided.

        The other arguments are those of ``report``.
        """
        body, under = self.written(decided, vaccine, day, serious, under, secret=secret, dose=dose)
        receipt = await self._desk.submit(validated_body(lambda: body), patient=under)
        if serious:
            await self._hold(decided.contents.lot)
        return receipt

    def written(
        self,
        decided: DecidedEntry[Reaction],
        vaccine: str,
        day: int,
        serious: str,
        under: bytes,
        *,
        secret: tuple[bytes, bytes] | None,
        dose: bytes,
    ) -> tuple[VaccineEvent, bytes]:
        """Build the encrypted transaction that reports an adverse reaction to a vaccine.

        It is returned with its subject.
        """
        desk, reaction, closed = (
            self._desk,
            categorised_contents(decided),
            decided.category is not None,
        )
        under = under if desk.knows("vaccine.event", 2) else b""
        place, county = own_place(desk), self._county()
        key, name = secret or (desk.entropy.token(32), desk.entropy.token(16))
        own = [row.box_key for device, row in MEMBER_TABLE.scan(desk.state()) if device == desk.key]
        readers = [*own, *county.values(), *(() if closed else desk.readers_at(place))][
            :READERS_MAX
        ]
        if not readers:
            raise Invalid(
                "nobody at this facility would be able to read this report later",
                hint="set this computer up first",
            )
        body = (ErasableEvent if under else VaccineEvent)(
            vaccine=vaccine,
            lot=reaction.lot,
            day=day,
            serious=serious,
            county=self.overseer(),
            name=name,
            told=wrap_for_readers(key, readers, domain=DOMAIN, network=desk.network, name=name),
            sealed=seal_body(
                codec.encode(validated_body(lambda: reaction)),
                kind=sealed_type(SEALED, decided),
                key=key_of_one(key, dose or desk.entropy.token(16), Category.IMMUNIZATION),
                place=SealBinding(network=desk.network, patient=name, author=desk.key),
                entropy=desk.entropy,
            ).named(),
        )
        return body, under

    async def _hold(self, lot: str) -> None:
        """Let the cold chain set the lot aside too, where its boxes have a number."""
        now = self._desk.now_ms()
        stays = kept_cold(self._desk, now, now)
        number = normalised_lot(lot)
        items = tuple(each.item for each in stays if normalised_lot(each.item.lot) == number)
        if items:
            await self._desk.submit(
                validated_body(lambda: ColdHold(items=items, reason="adverse-event"))
            )

    def overseer(self) -> str:
        """The office to which adverse events are reported; empty if none is known."""
        return next((place for _, place, _ in self._county()), "")

    def _county(self) -> dict[tuple[int, str, bytes], bytes]:
        """Keys of the devices of the nearest office that oversees this place."""
        own, found = own_place(self._desk), dict[tuple[int, str, bytes], bytes]()
        for device, row in MEMBER_TABLE.scan(self._desk.state()):
            oversees = not SUPERVISOR_ROLES.isdisjoint(row.roles) and not row.revoked
            if oversees and place_covers(row.place, own):
                found[-len(row.place), row.place, device] = row.box_key
        nearest = min(found, default=None)
        return {each: found[each] for each in sorted(found) if nearest and each[1] == nearest[1]}

    def _event_shown(self, event: bytes, row: EventRow, shows: Shows) -> AdverseEvent:
        known = next((each for each in self._store.schedule if each.code == row.vaccine), None)
        entry, (reaction, category) = self._entry(event), self._opened(event) or (None, None)
        return AdverseEvent(
            event=event,
            day=day_text(row.day),
            place=row.place,
            vaccine=(reaction.vaccine if reaction else "")
            or (known.name if known else row.vaccine),
            lot=row.lot,
            serious=row.serious,
            held=row.held,
            found=row.found,
            classified=row.classified,
            details=tuple(_details(reaction))
            if entry and reaction and shows(entry, category)
            else (),
            withdrawn=bool(voided_by(self._desk.state(), event)),
        )

    def _opened(self, event: bytes) -> tuple[Reaction, Category | None] | None:
        """What happened, and its restricted category, for whoever was told."""
        desk, entry = self._desk, self._entry(event)
        body = desk.body(entry) if entry is not None else None
        if entry is None or not isinstance(body, VaccineEvent):
            return None
        if entry.envelope.subject and is_erased(desk.state(), entry.envelope.subject):
            return None  # also one that still waits
        key = unwrapped_key(
            body.told, desk.secrets(), domain=DOMAIN, network=desk.network, name=body.name
        )
        if key is None:
            return None
        try:
            return open_reaction(body, key, network=desk.network, author=entry.author)
        except DecodeError:
            return None


def secret_in_reaction(reported: Reaction) -> Category | None:
    """The restricted privacy category that a vaccine reaction's free text implies, if any."""
    return next(
        filter(
            None, map(hinted_restriction, (reported.symptoms, reported.began, reported.diluent))
        ),
        None,
    )


def open_reaction(
    body: VaccineEvent, key: bytes, *, network: bytes, author: bytes
) -> tuple[Reaction, Category | None]:
    """Decrypt a vaccine reaction report, and return it with its restricted category.

    Raises ``DecodeError``.
    """
    place = SealBinding(network=network, patient=body.name, author=author)
    named = key_of_one(key, body.sealed.key_id, Category.IMMUNIZATION)
    opened = open_body(body.sealed, key=named, place=place)
    reported = codec.decode(opened.resource, Reaction, limit=REACTION_BYTES_MAX)
    return reported, sealed_category(opened.type, lambda: secret_in_reaction(reported))


def _details(reaction: Reaction) -> Iterator[str]:
    """Each field that says something, with its name."""
    for name in reaction.__struct_fields__:
        if text := getattr(reaction, name):
            if name in ("vaccine", "person"):  # a person is "born", a date and a sex
                words = text.split(" ") if name == "person" else [text]
                text = join_sentences(" ", (say_as("title", each) for each in words))
            yield say("{0}: {1}", say_code(name), text)


def erase(erased: Erased) -> None:
    """Destroy the words of reports that are not sent yet; the county still learns their lots."""

    def ciphertext_of(entry: Entry) -> bytes:
        is_report = entry.kind == "vaccine.event"
        return codec.convert(entry.envelope.body, VaccineEvent).sealed.data if is_report else b""

    if erased.wholly:
        overwrite(erased.disk, erased.patient, ciphertext_of)
