"""Duplicate patients on a node: ``node.linking``.

Rule of this file: it proposes, people decide, and every decision can be taken back. Encodings
are sealed to holders of the linkage key; candidates are worked out on this machine and stay
on it. Implements ``spec/search.md``, clauses 21 to 39.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Container, Iterator
from contextlib import suppress
from itertools import chain, count
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.aio.loop_yield import next_tick, yield_to_loop
from p2pmed.errors import Conflict, DecodeError, Denied, Invalid, NotFound, P2pmedError
from p2pmed.functions.argument_types import Card, Patient, reason_code
from p2pmed.functions.function import Says, act
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ALL_STAFF, FRONT_DESK_ROLES
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.patient.linking.answers import Candidate, Candidates, LinkRow, LinksOf
from p2pmed.medical.patient.linking.formatters import proposed, shown
from p2pmed.medical.patient.linking.visitors import (
    Opening,
    checked_holder,
    is_genuine,
    is_settled,
    open_to_card,
    read_card,
    report_lost_cards,
    sharing,
)
from p2pmed.medical.patient.search import (
    AT_ONCE,
    NAMES,
    UNCOMPARED,
    compared_details,
    earlier_namesakes,
)
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.medicine_names import with_card
from p2pmed.medical.record.access.people import sources_of
from p2pmed.medical.record.access.visitor_records import (
    AWAITED,
    VISIT,
    Awaited,
    awaited,
    fetch_record,
    patient_thing,
    visits_of,
)
from p2pmed.medical.record.blind_index import IndexUse, may_begin, scope_id, scope_row
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.keyring import Category, CategoryKey
from p2pmed.medical.record.links import (
    LINKS,
    Link,
    PatientLink,
    PatientUnlink,
    linked_pseudonyms,
    links_of,
)
from p2pmed.medical.record.names.duplicates import (
    CANDIDATE_SCORE_MIN,
    Encoding,
    Match,
    MatchEntry,
    candidates,
    encode_person,
    open_encoding,
    seal_encoding,
)
from p2pmed.medical.record.names.search_terms import person_of_resource
from p2pmed.medical.record.patients import PATIENT_TABLE, patient_row
from p2pmed.medical.record.pseudonyms import purpose_pseudonym
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.medical.record.visitors import VISITOR
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.patient.linking.context import LinkingContext
    from p2pmed.medical.patient.timelines import TimelineItem

SLICE = 16
SUBMIT_AT_ONCE = 128


LOOK_S: Final = 2.0
ASKS_EVERY: Final = 150
"""Looks between two questions about a visitor's card; a line that comes back asks at once."""


class Linking:
    """``node.linking``: find and link people who are registered twice."""

    def __init__(self, node: LinkingContext) -> None:
        self._node = node
        self._openings: dict[bytes, Opening] = {}
        """By waiting visit."""
        node.sessions._at_lock.append(self._openings.clear)

    @act(ALL_STAFF, name="candidates", words=proposed)
    async def propose(
        self,
        *,
        score: Annotated[
            int,
            Says(
                help="how similar two registrations must be to be listed, from 0 to 100", limit=100
            ),
        ] = CANDIDATE_SCORE_MIN,
    ) -> Candidates:
        """List registrations that may be the same person.

        Missing match encodings of readable patients are written first. Without a linkage key, only
        the patients whom this device can read are compared, and the others count as ``waiting``.
        """
        try:
            await self._key()
        except Denied:
            encoded, readable = 0, await self._readable()
            if not readable:
                raise
            found = await self._matches(readable, max(1, score))
            waiting = self._without(readable)
        else:
            encoded = await self.encode()
            found, waiting = await self.candidates(score_min=max(1, score)), self.waiting()
        return Candidates(
            candidates=tuple(
                Candidate(one=each.one, other=each.other, score=each.score, why=each.reasons)
                for each in found
            ),
            encoded=encoded,
            waiting=waiting,
        )

    async def _readable(self) -> dict[bytes, Encoding]:
        """Encode the patients whom this device can read, for one comparison in memory."""
        # These encodings are never stored, and a random key would change the scores at each call.
        key = CategoryKey(category=Category.GENERAL, epoch=0, key_id=bytes(16), key=bytes(32))
        node, found, pairs = self._node, {}, dict[str, int]()
        await node.views.refresh(NAMES)
        patients = [patient for patient, _ in PATIENT_TABLE.scan(node.state())]
        for at in range(0, len(patients), AT_ONCE):
            details = await compared_details(node, patients[at : at + AT_ONCE])
            async for patient, raw in node.desk.paced(details.items(), SLICE):
                found[patient] = encode_person(key, person_of_resource(raw), pairs)
        return found

    # --- deciding -----------------------------------------------------------------------------

    @act(
        FRONT_DESK_ROLES,
        name="join",
        example="3f2a 77c0 --reason same-card",
        wrote="link",
        reads_to="decide",
    )
    async def link(
        self,
        one: Patient,
        other: Patient,
        *,
        reason: CareReason,
        score: Annotated[
            int, Says(help="how similar the two registrations are, from 0 to 100", limit=100)
        ] = 0,
        card: Card | None = None,
    ) -> Receipt:
        """Link two registrations of one person.

        If another place registered one of them, it gets the keys of this place's; with the
        patient's ``card``, this place gets the other's too. Sensitive categories open only to the
        device that registered the card's patient.
        ``reason`` is stored as a code, such as ``same-card``. Raises ``LocalProtocolError`` if one
        is unknown here, or they are one already.
        """
        await self._node.catch_up()
        state = self._node.state()
        rows = [patient_row(state, patient) for patient in (one, other)]
        if None in rows or one == other:
            error = NotFound if None in rows else Invalid
            raise error("choose two registered patients")
        if other in linked_pseudonyms(state, one):
            raise Conflict("these two records are already linked", hint="see `p2pmed link show`")
        refs = tuple(dict.fromkeys((*self._refs(one), *self._refs(other))))
        body = PatientLink(other=other, reason=reason_code(reason), score=score)
        holder = card.patient if card else checked_holder(self._node, one)
        with with_card(self._node, card):
            grants = list(sharing(self._node, one, other, card, holder=holder))
        note_saved_so_far(
            say("the card's access to the other record"), say("join the records again")
        )
        if holder in (one, other):
            await open_to_card(self._node, other if holder == one else one, holder)
        drafts = [*grants, Draft(body=body, subject=one, refs=refs)]
        return (await self._node.submit_drafts(drafts))[-1]

    @act(FRONT_DESK_ROLES, example="3f2a", does="Save", words=shown, reads_to="decide")
    async def apart(self, patient: Patient) -> LinksOf:
        """Note that the earlier records suggested for a patient belong to other people.

        A replacement laptop names them if it registered her before its records had come.
        """
        if not await earlier_namesakes(self._node, patient):
            is_unknown = patient_row(self._node.state(), patient) is None
            raise (NotFound if is_unknown else Conflict)(
                "no earlier record is suggested for this patient"
            )
        UNCOMPARED.put(self._node.desk.disk, patient, None)
        await self._node.desk.flush()
        return self.show(patient)

    async def expect_card(
        self, visit: bytes, card: str, *, opens: tuple[str, tuple[Category, ...]] | None = None
    ) -> None:
        """Internal: link the registration ``visit`` with the record of ``card`` when that comes.

        With ``opens``, the PIN and the ticked categories, the record is then opened for the rest of
        the day.
        """
        shown = read_card(self._node, card)
        if opens is not None:
            self._openings[visit] = Opening(card, *opens, self._node.opener.now_ms())
        AWAITED.put(
            self._node.desk.disk, visit, shown.card.patient + shown.card.card + shown.issuer
        )
        await self._node.desk.flush()
        if opens is None:  # else the card has just been asked about
            desk = self._node.desk
            await desk.asking.ask(patient_thing(desk, shown.card.patient, shown.issuer))

    def visit_of(self, card: str) -> bytes | None:
        """Internal: the visit that began with ``card``, waiting or joined, if there is one."""
        patient = read_card(self._node, card).card.patient
        waiting = (each.visit for each in awaited(self._node) if each.patient == patient)
        joined = (e for e in visits_of(self._node, patient) if self._node.opener.grants(e))
        return next(chain(waiting, joined), None)

    async def keep(self) -> None:
        """Background task: link each visitor whose card has been checked meanwhile."""
        changes = self._node.desk.changes
        for round_number in count():
            seen = changes.count
            await self.join_visits(asks=round_number % ASKS_EVERY == 0)
            is_idle = not (self._openings or awaited(self._node))
            await next_tick(LOOK_S)
            if is_idle:
                await changes.after(seen)

    async def join_visits(self, *, asks: bool) -> None:
        """Internal: one round of ``keep``; it ``asks`` the county about each waiting card."""
        for visit, each in list(self._openings.items()):
            if each.shown_ms + DAY_MS <= self._node.opener.now_ms():
                del self._openings[visit]
        for waiting in awaited(self._node):
            with suppress(P2pmedError):  # locked, say: the next round tries again
                await self._link_visitor(waiting, asks=asks)
        report_lost_cards(self._node)

    async def _link_visitor(self, waiting: Awaited, *, asks: bool) -> None:
        desk = self._node.desk
        if asks and is_genuine(self._node, waiting) is not False:
            thing = patient_thing(desk, waiting.patient, waiting.issuer)
            await fetch_record(desk, thing, force=True)
        if (is_good := is_genuine(self._node, waiting)) is None:
            return
        if not is_good and not is_settled(self._node, waiting):
            return
        if is_good and waiting.patient not in linked_pseudonyms(self._node.state(), waiting.visit):
            if not (desk.knows(VISITOR, 1) or patient_row(desk.written_state(), waiting.patient)):
                return  # a ledger under older rules needs the logs first
            await self.link(waiting.visit, waiting.patient, reason=VISIT)
        if (shown := self._openings.pop(waiting.visit, None)) and is_good:
            with suppress(P2pmedError):  # a wrong PIN, say: she shows the card again
                unlocked_keys = await desk.hand(shown.card, shown.pin)
                await self._node.consent.open_for_a_day(
                    waiting.patient, unlocked_keys, shown.categories, shown.shown_ms
                )
        AWAITED.put(desk.disk, waiting.visit, None)
        await desk.flush()

    @act(FRONT_DESK_ROLES, example="3f2a 90ab --reason mistake", reads_to="decide")
    async def undo(
        self,
        patient: Patient,
        link: Annotated[str, Says(help="the link's reference number")],
        *,
        reason: CareReason,
    ) -> Receipt:
        """Undo a link, and end the access that it gave."""
        held = [each.id for each in self.links(patient) if each.in_force]
        return await self.unlink(
            find_by_id_prefix(held, link, "link", "see `p2pmed link show`"), reason=reason
        )

    async def unlink(self, link: bytes, *, reason: str) -> Receipt:
        """Undo a link. Raises ``NotFound`` if it is unknown or already undone."""
        await self._node.catch_up()
        row = LINKS.get(self._node.state(), link)
        if row is None or row.undone_by:
            raise NotFound(
                "that link does not exist, or was already undone", hint="see `p2pmed link show`"
            )
        refs = tuple(dict.fromkeys((*self._refs(row.one), link)))
        body = PatientUnlink(link=link, reason=reason_code(reason))
        draft = Draft(body=body, subject=row.one, refs=refs)
        receipt = (await self._node.submit_drafts([draft]))[-1]
        note_saved_so_far(say("separation of two records"), say("see `p2pmed patient readers`"))
        await self._node.catch_up()
        await self._node.consent.end_undone_links([*self.links(row.one), *self.links(row.other)])
        return receipt

    @act(ALL_STAFF, example="3f2a", reads=True, words=shown)
    def show(self, patient: Patient) -> LinksOf:
        """List the registrations linked to a patient."""
        return LinksOf(
            patient=patient,
            person=self.person(patient),
            links=tuple(
                LinkRow(
                    link=each.id,
                    other=other,
                    reason=each.row.reason,
                    score=each.row.score,
                    by=self._node.desk.describe(each.row.author).name,
                    in_force=each.in_force,
                    erased=is_erased(self._node.state(), other),
                )
                for each in self.links(patient)
                for other in [each.row.other if each.row.one == patient else each.row.one]
            ),
        )

    def links(self, patient: bytes) -> list[Link]:
        """Every link of a patient to another registration, including undone ones."""
        return links_of(self._node.state(), patient)

    def person(self, patient: bytes) -> tuple[bytes, ...]:
        """All pseudonyms that are currently linked to this one as the same person, itself
        included.
        """
        return linked_pseudonyms(self._node.state(), patient)

    async def timeline(self, patient: bytes) -> list[tuple[bytes, TimelineItem]]:
        """The records of all pseudonyms of a person together, by when they were written.

        Each comes with its pseudonym. What this device may not open is marked, as in
        ``node.patients.timeline``.
        """
        await self._node.catch_up()
        items: list[tuple[bytes, TimelineItem]] = []
        for pseudonym in self.person(patient):
            items += [
                (pseudonym, item) for item in await self._node.timelines.held_items(pseudonym)
            ]
        return sorted(items, key=lambda pair: (pair[1].recorded_ms, pair[1].id))

    # --- proposing ----------------------------------------------------------------------------

    async def encode(self, count_max: int = 2**31) -> int:
        """Write the privacy-preserving match encodings that readable patients lack; returns how
        many.

        Raises ``Denied`` if this device holds no linkage key.
        """
        place, key = await self._key()
        scope = scope_id(IndexUse.LINKAGE, place)
        drafts: list[Draft] = []
        reader, waiting = self._node.reader, list(self._unencoded(place, key))
        for at, patient in enumerate(waiting):
            if len(drafts) >= count_max:
                break
            if at % SLICE == SLICE - 1:
                await yield_to_loop()
            history = self._node.people.indexable(patient)
            with reads_to("select"):
                async with reader.reading((entry for _, entry in history)):
                    raw = await self._node.people.brief(history)
            if raw is None:
                continue
            encoding = encode_person(key, person_of_resource(raw))
            sealed = seal_encoding(key, encoding, patient, self._node.desk.entropy)
            body = MatchEntry(scope=scope, epoch=key.epoch, sealed=sealed)
            refs = (*self._refs(patient), *sources_of(history))
            drafts.append(Draft(body=body, subject=patient, refs=refs))
        for at in range(0, len(drafts), SUBMIT_AT_ONCE):
            await self._node.submit_drafts(drafts[at : at + SUBMIT_AT_ONCE])
        await self._node.search._table.refresh()
        return len(drafts)

    async def candidates(self, *, score_min: int = CANDIDATE_SCORE_MIN) -> list[Match]:
        """Pairs that may be one person and are not linked, the surest first, with reasons.

        The pairs hold pseudonyms only; names need read access to the records. Raises ``Denied``
        without the linkage key. It runs in a thread, which finishes even if the call is cancelled.
        """
        _, key = await self._key()
        encodings: dict[bytes, Encoding] = {}
        for number, (patient, entry_id) in enumerate(list(self._node.search._table.matches())):
            if number % SLICE == SLICE - 1:
                await yield_to_loop()
            entry = self._node.find(entry_id)
            body = self._node.body(entry) if entry else None
            if isinstance(body, MatchEntry):
                with contextlib.suppress(DecodeError):  # another epoch's, or nobody's
                    encodings[patient] = open_encoding(key, body.sealed, patient)
        return await self._matches(encodings, score_min)

    async def _matches(self, encodings: dict[bytes, Encoding], score_min: int) -> list[Match]:
        found = await asyncio.to_thread(candidates, encodings, score_min=score_min)
        state = self._node.state()
        return [match for match in found if match.other not in linked_pseudonyms(state, match.one)]

    def waiting(self) -> int:
        """Patients who cannot be checked for duplicates until ``encode`` has processed them."""
        return self._without({patient for patient, _ in self._node.search._table.matches()})

    def _without(self, encoded: Container[bytes]) -> int:
        rest = [
            row for patient, row in PATIENT_TABLE.scan(self._node.state()) if patient not in encoded
        ]
        return sum(
            bool((entry := self._node.find(row.entry)) and not entry.is_blank) for row in rest
        )

    async def _key(self) -> tuple[str, CategoryKey]:
        """The linkage key that this device holds, and its place."""
        await self._node.catch_up()
        await self._node.search._table.refresh()
        keys = self._node.search._keys
        found = keys.for_place(IndexUse.LINKAGE, keys.own_place())
        if found is None:
            raise Denied(
                "this computer is not set up to find patients who are registered twice",
                hint="`p2pmed find begin --linkage` makes one, or another device shares its own",
            )
        return found[0], found[1].current(Category.DEMOGRAPHICS)

    def _unencoded(self, place: str, key: CategoryKey) -> Iterator[bytes]:
        """Patients without an encoding that serves ``place``, or with one of former details."""
        for patient, _ in list(PATIENT_TABLE.scan(self._node.state())):
            entry_id = self._node.search._table.match_of(patient)
            entry = self._node.find(entry_id) if entry_id else None
            body = self._node.body(entry) if entry else None
            made = isinstance(body, MatchEntry) and self._serves(body, place, key)
            if not made or not self._node.people.is_current(patient, entry):
                yield patient

    def _serves(self, made: MatchEntry, place: str, key: CategoryKey) -> bool:
        """Whether an encoding stays: of the newest epoch, or of an index that is not below ours.

        Only ever replaced by a wider one, it is not written again and again by turns.
        """
        if made.scope == scope_id(IndexUse.LINKAGE, place):
            return made.epoch >= key.epoch
        row = scope_row(self._node.state(), made.scope)
        return row is not None and not may_begin(place, row.place)

    # --- pseudonyms ---------------------------------------------------------------------------

    def pseudonym(self, patient: bytes, purpose: Purpose, audience: str) -> bytes:
        """The pseudonym (16 bytes) by which ``audience``, such as an insurer, knows a patient.

        Raises ``Denied`` if this device lacks the key that makes it.
        """
        return purpose_pseudonym(self._node.opener.ring(patient), purpose, audience)

    # --- parts --------------------------------------------------------------------------------

    def _refs(self, patient: bytes) -> tuple[bytes, ...]:
        return lookups.refs(self._node, patient)
