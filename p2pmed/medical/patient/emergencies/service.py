"""``node.emergency``: break-glass access, opened by two people and reviewed afterwards.

Rule of this file: the order is the promise. The opening is on this disk before any share of the
emergency key is used, and each reading is announced like any other (``reads.py``), under the
opening and the purpose ETREAT. What was opened is kept nowhere: it ends with its time, with
``close``, with the session. Afterwards the patient's keys turn, by whoever manages them.
Implements ``spec/emergency.md``. ``node.emergency``.

Staff speak by their own key files (``card person``), or where they are unlocked.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Annotated, Any, Final, Protocol, TypeAlias

from p2pmed.errors import (
    Conflict,
    Denied,
    Invalid,
    InvalidTransaction,
    Locked,
    NotFound,
    P2pmedError,
)
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, CARE
from p2pmed.functions.typed_lookups import find_by_digits
from p2pmed.functions.upkeep import PAUSE_S, JobWaker
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.identity import persons, sealing
from p2pmed.identity.joint import deal
from p2pmed.identity.persons import PersonKeys
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.argument_types import Categories, Patient, People
from p2pmed.medical.patient.emergencies.answers import (
    Admitted,
    AskRow,
    Asks,
    EmergencyRow,
    HolderCode,
    KeyMade,
    Seconded,
    Waiting,
)
from p2pmed.medical.patient.emergencies.answers import Emergencies as Found
from p2pmed.medical.patient.emergencies.event import EmergencyEvent
from p2pmed.medical.patient.emergencies.formatters import (
    holder,
    key,
    listed,
    opened,
    request_lines,
    seconded,
)
from p2pmed.medical.patient.emergencies.second_signer import Asked, EmergencyRequests
from p2pmed.medical.record.access.lookups import ending_refs
from p2pmed.medical.record.access.open_emergencies import loans
from p2pmed.medical.record.access.parties import emergency_key, refuse_leaver
from p2pmed.medical.record.consent import EPOCH_KEY_TABLE, Purpose, active_grants
from p2pmed.medical.record.emergency import (
    EMERGENCIES,
    EMERGENCY_MS_MAX,
    OPEN_PURPOSE,
    THRESHOLD,
    EmergencyClose,
    EmergencyKey,
    EmergencyOpen,
    EmergencyReview,
    Finding,
    Holder,
    Reason,
    emergency_keys,
    emergency_of,
    emergency_row,
    open_digest,
    review_digest,
)
from p2pmed.medical.record.emergency_requests import EMERGENCY_REQUESTS, Given
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.key_authority import MANAGING
from p2pmed.medical.record.keys.keyring import EVERY_CATEGORY, Category
from p2pmed.medical.record.keys.wraps import SHARE_DOMAIN
from p2pmed.medical.record.patients import PATIENT_TABLE, patient_row
from p2pmed.medical.record.vault.face import KeptTogether
from p2pmed.medical.record.vault.messages import OwnShare
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.values import Moment

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

    class _EmergenciesContext(Records, Protocol):
        emergency: Emergencies


DEFAULT_MS: Final = 3_600_000

HOLDER_BYTES = 64
"""A person's key, and the key to which shares are sealed."""


_opening = find_by_digits(EMERGENCIES, "emergency", "see `p2pmed emergency list`", after=16)
_send_request = find_by_digits(
    EMERGENCY_REQUESTS, "request", "see `p2pmed emergency asked`", after=16
)


def _holder(desk: Desk, text: str) -> bytes:
    try:
        found = bytes.fromhex(text)
    except ValueError:
        found = b""
    if len(found) != HOLDER_BYTES:
        raise Invalid.of(
            "holders", "no such code", hint="`p2pmed emergency holder` shows each person's code"
        )
    return found


Opening: TypeAlias = Annotated[
    IdOrHex, Says(help="the reference number of the emergency access", find=_opening)
]
EmergencyRequestId: TypeAlias = Annotated[
    IdOrHex, Says(help="the request's reference number", find=_send_request)
]
OpeningReason: TypeAlias = Annotated[Reason, Says(help="why the record must be opened")]
Minutes: TypeAlias = Annotated[int, Says(help="how many minutes, at most 240", limit=240)]
Signer: TypeAlias = Annotated[
    People,
    Says(
        help="another person's key file, to sign as that person instead of the one signed in",
        items=1,
    ),
]


class Emergencies:
    """``node.emergency``: break-glass access to the record of a patient who cannot consent."""

    def __init__(self, node: _EmergenciesContext) -> None:
        self._node = node
        self.asks = EmergencyRequests(node)
        """Where the second person is at another device."""
        self.upkeep = JobWaker(node, "emergency.")

    # --- the facility's key -----------------------------------------------------------------

    async def publish(self, staff: Mapping[bytes, bytes], *, threshold: int = THRESHOLD) -> Receipt:
        """Publish a new emergency key for this facility, split among ``staff``.

        ``staff`` are people's keys (32 bytes) and their X25519 keys (``PersonKeys.box_public``).
        Patients registered from now on can be opened with it; for others see ``admit``. Raises
        ``InvalidTransaction`` for fewer people than ``threshold``, ``Conflict`` if this
        device belongs to no place.
        """
        place = self._node.consent.facility.place
        rows = emergency_keys(self._node.state(), place)
        epoch = rows[-1].epoch + 1 if rows else 0
        public, shares = deal(
            threshold=threshold, count=len(staff), entropy=self._node.desk.entropy
        )
        holders = tuple(
            Holder(
                point=point,
                person=person,
                grantee=sealing.public_key_id(staff[person]),
                wrapped=ReaderEnvelope(SHARE_DOMAIN, self._context(public, point)).wrap(
                    staff[person], share
                ),
            )
            for point, (person, share) in enumerate(zip(sorted(staff), shares, strict=True), 1)
        )
        body = EmergencyKey(epoch=epoch, public=public, threshold=threshold, holders=holders)
        return (await self._node.submit_drafts([Draft(body=body)]))[-1]

    def _context(self, public: bytes, point: int) -> list[bytes | str]:
        return [self._node.network, public, bytes([point])]

    async def admit(self, patient: bytes, *, excluded: Iterable[Category] = ()) -> Receipt:
        """Let this facility's emergency key open a patient's record, except the categories
        ``excluded``.

        Use it for patients registered before the key existed, or to change a patient's exclusions;
        it replaces the earlier grant. Ask each patient: an excluded category cannot be
        distinguished from one never offered. Raises ``Conflict`` if the place has no
        emergency key, ``Denied`` if this device holds no keys to wrap.
        """
        state = self._node.state()
        key = emergency_key(self._node.desk, self._node.key)
        if key is None:
            raise Conflict(
                "this facility has no key for emergency access",
                hint="`p2pmed emergency key` makes one",
            )
        kept = [each for each in EVERY_CATEGORY if each not in frozenset(excluded)]
        if not kept:
            raise InvalidTransaction(
                "with these choices, no part of the record could be opened in an emergency"
            )
        place = self._node.consent.facility.place
        before = [
            each
            for each in active_grants(state, patient)
            if emergency_of(state, each.row.grantee) == place
        ]
        receipt = await self._node.consent.grant(
            patient, key, categories=kept, purpose=Purpose.EMERGENCY, until_ms=0
        )
        for grant in before:  # afterwards: a power cut in between takes no help away
            await self._node.consent.revoke(patient, grant.id)
        return receipt

    def admitted(self) -> dict[bytes, tuple[Category, ...] | None]:
        """The categories that this facility's emergency keys can open, by patient.

        It covers the patients whose consent this device manages. A value is ``None`` if emergency
        access was never granted, and empty if that is unknown here. Of several grants, only what
        all of them open counts.
        """
        state, place = self._node.state(), self._node.consent.facility.place
        found: dict[bytes, tuple[Category, ...] | None] = {}
        for patient in self._node.patients.known():
            if not any(row.row.purpose in MANAGING for row in self._node.opener.grants(patient)):
                continue
            readers_now = self._node.consent.known_readers(patient)
            mine = [each for each in readers_now if emergency_of(state, each.grantee) == place]
            scopes = [frozenset(each.categories or ()) for each in mine]
            found[patient] = (
                tuple(each for each in Category if all(each in scope for scope in scopes))
                if scopes
                else None
            )
        return found

    # --- opening ------------------------------------------------------------------------------

    async def open(
        self,
        patient: bytes,
        staff: Sequence[PersonKeys],
        *,
        reason: Reason,
        categories: Iterable[Category] = EVERY_CATEGORY,
        for_ms: int = DEFAULT_MS,
    ) -> EmergencyEvent:
        """Unlock a patient's record for at most four hours, with two people's signatures.

        On return the opening is on this disk and the record opens here (``node.patients``), each
        read audited. Raises ``InvalidTransaction`` for another number of people or a longer time,
        ``Denied`` if a rule says no (the same person twice, not qualified) or they hold no shares
        that open this patient's keys.
        """
        if len(staff) != THRESHOLD:
            raise InvalidTransaction(
                "two people are needed to open the record", hint="or ask a colleague elsewhere"
            )
        await self._node.catch_up()
        wanted, until = self.terms(categories, for_ms)
        message = open_digest(patient, self._node.key, reason, wanted, until)
        words = [person.countersign(self._node.network, OPEN_PURPOSE, message) for person in staff]
        body = EmergencyOpen(
            reason=reason, categories=wanted, until=until, first=words[0], second=words[1]
        )
        with self.lending(staff) as lent:
            keys = self.shares(lent)
            return await self.begin(patient, body, keys, lent)

    def terms(
        self, categories: Iterable[Category], for_ms: int
    ) -> tuple[tuple[Category, ...], int]:
        """Validate an emergency's categories and duration. Raises ``InvalidTransaction``.

        Raises ``Denied`` on a laptop that was put out.
        """
        refuse_leaver(self._node.desk)
        if not 0 < for_ms <= EMERGENCY_MS_MAX:
            raise InvalidTransaction("at most four hours")
        wanted = tuple(each for each in Category if each in frozenset(categories))
        return wanted, self._node.opener.now_ms() + for_ms

    @contextlib.contextmanager
    def lending(self, staff: Iterable[PersonKeys]) -> Iterator[tuple[bytes, ...]]:
        """Within the block, hold the decryption keys of ``staff`` in the session's key store.

        Yields their ids. The keys are removed if the block fails.
        """
        vault = self._node.sessions._vault
        names = tuple(map(sealing.public_key_id, vault.lend(person.box_secret for person in staff)))
        try:
            yield names
        except BaseException:
            with contextlib.suppress(Locked):
                vault.take_back(names)
            raise

    async def begin(
        self,
        patient: bytes,
        body: EmergencyOpen,
        keys: Mapping[bytes, KeptTogether],
        lent: Iterable[bytes],
    ) -> EmergencyEvent:
        """Record an emergency access in the ledger, and unlock the patient's record.

        Raises ``Denied`` if a rule says no, or if nothing would open, before anything is written.
        """
        refuse_leaver(self._node.desk)
        self._must_open_something(patient, keys, body.until)
        refs = self._node.consent.refs(patient)
        draft = Draft(body=body, subject=patient, refs=refs, actor=body.first.signer)
        receipt = (await self._node.submit_drafts([draft]))[-1]  # durable before any share is used
        verdict = receipt.verdict
        row = emergency_row(self._node.state(), patient, receipt.id)
        if not verdict.applied or row is None:
            raise Denied(
                say("emergency access is refused: {0}", verdict.code),
                hint="your attempt has been logged",
            )
        self._node.opener.glass.smash(patient, receipt.id, keys, lent)
        try:
            self._node.opener.ring(patient)
        except Denied, NotFound:
            await self.close(receipt.id)  # what opened nothing is not left open on record
            raise
        return EmergencyEvent(opening=receipt.id, patient=patient, row=row)

    def _must_open_something(self, patient: bytes, keys: Iterable[bytes], until: int) -> None:
        """Raises ``Denied`` if the patient's keys were wrapped to none of ``keys``, and to nobody
        here: the patient was registered elsewhere, or before this place had an emergency key.
        """
        if any(next(self.asks.wraps(patient, name), None) for name in keys):
            return
        state = self._node.state()
        if self._node.opener.grants(patient) or loans(state, patient, self._node.key, until):
            return
        registered = patient_row(state, patient)
        home = member(state, registered.author) if registered else None
        where = f"{home.name} ({home.place})" if home else "the place that registered the patient"
        raise (NotFound if registered is None else Denied)(
            say(
                "the staff here have no emergency access to this patient's record, but the "
                "staff of {0} do",
                where,
            ),
            hint=(
                "ask them with `p2pmed emergency ask`: they see the request at once, and the "
                "record opens when one of them agrees; or use the patient's card"
            ),
        )

    def shares(
        self, boxes: Iterable[bytes], given: Sequence[Given] = ()
    ) -> dict[bytes, KeptTogether]:
        """Reconstruct this facility's emergency keys from staff members' secret shares.

        It uses the shares that the session's keys ``boxes`` decrypt, and those ``given`` by another
        holder. Raises ``Denied`` if no key can be reconstructed.
        """
        own, found = frozenset(boxes), {}
        others: dict[bytes, tuple[tuple[int, bytes], ...]] = {}
        for each in given:
            others[each.ephemeral] = (*others.get(each.ephemeral, ()), (each.point, each.partial))
        for body in self.published():
            held = [holder for holder in body.holders if holder.grantee in own]
            if len(held) + max(map(len, others.values()), default=0) < body.threshold:
                continue
            found[sealing.public_key_id(body.public)] = KeptTogether(
                vault=self._node.sessions._vault,
                public=body.public,
                shares=tuple(OwnShare(each.grantee, each.point, each.wrapped) for each in held),
                given=others,
            )
        if not self.published():
            raise Denied(
                "this facility has no key for emergency access",
                hint="two or more of the facility's staff can make the key: `p2pmed emergency key`",
            )
        if not found:
            raise Denied(
                "two of this facility's emergency key holders are needed, but at least "
                "one of these people is not a key holder",
                hint=(
                    "ask the people who were named when the emergency key was made, or make a "
                    "new key"
                ),
            )
        return found

    def published(self) -> list[EmergencyKey]:
        """All versions of this facility's emergency key, with the staff who hold their shares."""
        rows = emergency_keys(self._node.state(), self._node.consent.facility.place)
        entries = [self._node.find(row.entry) for row in rows]
        bodies = [self._node.body(entry) for entry in entries if entry is not None]
        return [body for body in bodies if isinstance(body, EmergencyKey)]

    # --- afterwards ---------------------------------------------------------------------------

    async def close(self, opening: bytes) -> Receipt:
        """End an emergency access early, and rotate the patient's keys if this device manages them.

        Raises ``NotFound`` or ``Conflict`` if it is unknown or already over.
        """
        event = self.find(opening)
        if not event.row.is_open(self._node.opener.now_ms()):
            await self.rotate_read_keys(event.patient)
            note_saved_so_far(say("the new keys to the patient's record"), say("nothing"))
            raise Conflict("that emergency is over already")
        self._node.opener.glass.mend(event.patient, opening)
        note_saved_so_far(
            say("the end of the temporary access to the record"), say("end the emergency again")
        )
        await self._give_back(event)
        refs = ending_refs(self._node, event.patient, opening)
        draft = Draft(body=EmergencyClose(opening=opening), subject=event.patient, refs=refs)
        receipt = (await self._node.submit_drafts([draft]))[-1]
        note_saved_so_far(
            say("the end of the emergency"),
            say("end the emergency again, to change the keys to the patient's record"),
        )
        await self.rotate_read_keys(event.patient)
        return receipt

    async def close_emergency(self, opening: bytes) -> Receipt:
        """Hook: ``close``, for a patient who ends this access."""
        return await self.close(opening)

    async def _give_back(self, event: EmergencyEvent) -> None:
        """End what was lent for an emergency (``asks.second``), if this device may."""
        for grant in loans(self._node.state(), event.patient, event.row.author, event.row.until):
            with contextlib.suppress(Denied, NotFound):
                await self._node.consent.revoke(event.patient, grant.id)

    async def review(self, opening: bytes, finding: Finding, reviewer: persons.Signer) -> Receipt:
        """Record the review of an emergency access; refused from a person who took part in it.

        Raises ``NotFound`` if no such opening is here.
        """
        event = self.find(opening)
        message = review_digest(event.patient, opening, finding)
        word = reviewer.countersign(self._node.network, "emergency.review", message)
        body = EmergencyReview(opening=opening, finding=finding, word=word)
        refs = self._node.consent.refs(event.patient, opening)
        draft = Draft(body=body, subject=event.patient, refs=refs, actor=reviewer.person)
        return (await self._node.submit_drafts([draft]))[-1]

    def find(self, opening: bytes) -> EmergencyEvent:
        """The emergency access with this id. Raises ``NotFound`` if it is not here."""
        for event in self.known():
            if event.opening == opening:
                return event
        raise NotFound("no such emergency is known here", hint="see `emergency list`")

    def known(self, patient: bytes = b"") -> list[EmergencyEvent]:
        """List emergency accesses, of all patients or of one, the newest first."""
        rows = EMERGENCIES.scan(self._node.state(), patient)
        named = [((patient + rest)[:16], (patient + rest)[16:], row) for rest, row in rows]
        found = [EmergencyEvent(opening=name, patient=who, row=row) for who, name, row in named]
        return sorted(found, key=lambda event: (-event.row.opened, event.opening))

    def overdue(self) -> list[EmergencyEvent]:
        """Emergency accesses that nobody reviewed within 72 hours."""
        now = self._node.opener.now_ms()
        return [event for event in self.known() if event.is_overdue(now)]

    def due(self) -> list[bytes]:
        """Patients whose emergency access has ended, and whose keys are not yet rotated.

        Keys that were lent for a request count too, even if nobody opened the record.
        """
        state, now = self._node.state(), self._node.opener.now_ms()
        ended = dict.fromkeys(patient for patient, end in self._unturned() if end <= now)
        return [patient for patient in ended if PATIENT_TABLE.get(state, patient) is not None]

    def _unturned(self) -> Iterator[tuple[bytes, int]]:
        """Patients whose keys must rotate for an emergency or a loan, and from when."""
        state, now = self._node.state(), self._node.opener.now_ms()
        for event in self.known():
            if not self._rotated_since(event.patient, event.row.opened):
                yield event.patient, event.row.until if event.row.is_open(now) else 0
        for name, row in EMERGENCY_REQUESTS.scan(state):
            is_lent = row.second and loans(state, name[:16], row.author, row.until)
            if is_lent and not self._rotated_since(name[:16], row.until):
                yield name[:16], row.until

    def _rotated_since(self, patient: bytes, at_ms: int) -> bool:
        for name, row in EPOCH_KEY_TABLE.scan(self._node.state(), patient):
            entry = self._node.find(name)
            if row.epoch and entry is not None and entry.envelope.hlc >> 16 >= at_ms:
                return True
        return False

    async def rotate_read_keys(self, patient: bytes) -> Receipt | None:
        """Rotate a patient's keys after an emergency; ``None`` if that is not due, or if another
        device manages the patient's consent and will do it on contact.
        """
        if patient not in self.due():
            return None
        try:
            return await self._node.consent.rotate(patient, reason="emergency")
        except Denied, NotFound:
            return None

    async def keep(self, *, pause_s: float = PAUSE_S) -> None:
        """Background task: rotate the keys that are due after emergencies and that this device
        manages, until the node closes.

        May be cancelled at any time.
        """
        async for _ in self.upkeep.turns(pause_s):
            if any(self._unturned()):
                self.upkeep.stir()  # one is still open, or its keys are others' to turn
            for patient in self.due():
                # A full disk, a locked session: the next news is another chance.
                with contextlib.suppress(P2pmedError):
                    await self.rotate_read_keys(patient)

    @act(ADMIN_ROLES, name="key", example="--person nurse.keys --person doctor.keys", words=key)
    async def make_key(
        self,
        *,
        people: Annotated[
            People, Says(help="the staff who will hold the emergency key; at least two")
        ] = (),
        holders: Annotated[
            OneOrMore[bytes],
            Says(
                metavar="CODE",
                help="each key holder's code, from `emergency holder`",
                items=32,
                find=_holder,
            ),
        ] = (),
    ) -> KeyMade:
        """Make this place's emergency key.

        Staff hold it in shares, and use it together to open the record of a patient who cannot
        consent.
        """
        staff = {code[:32]: code[32:] for code in holders}
        staff |= {each.person: each.box_public for each in people}
        if len(staff) < 2:
            raise Invalid(
                "at least two key holders are needed",
                hint="identify each person by their key file (--person) or their code (--holder)",
            )
        return KeyMade(receipt=await self.publish(staff), holders=len(staff))

    @act(CARE, name="admit", example="3f2a 81b2")
    async def let_in(
        self,
        patients: OneOrMore[Patient] = (),
        *,
        all: Annotated[
            bool,
            Says(
                help="all patients here; parts that a patient excluded from emergency "
                "access stay excluded"
            ),
        ] = False,
        exclude: Annotated[
            Categories,
            Says(option="exclude", help="a category that cannot be opened even in an emergency"),
        ] = (),
    ) -> Admitted:
        """Make the emergency key work for patients registered before the key was made.

        With ``all``, everybody whose consent this device manages; what a patient excluded before
        stays excluded. A patient is skipped if this device cannot tell what they excluded.
        """
        kept = self.admitted() if all else {}
        unclear = [each for each, before in kept.items() if before == () and each not in patients]
        chosen = [each for each in dict.fromkeys([*kept, *patients]) if each not in unclear]
        without = frozenset(exclude)
        if unclear and not chosen:
            raise Invalid(
                "this computer cannot see which parts these patients excluded from emergency "
                "access",
                hint="ask each patient, then enter them one at a time",
            )
        if not chosen:
            raise Invalid.of(
                "patients",
                "at least one is needed",
                hint="or choose all patients (--all): see `p2pmed patient list`",
            )
        note_saved_so_far(
            say("the consent of some patients"),
            say("repeat the action: nothing will be saved twice"),
        )
        for patient in chosen:
            before = kept.get(patient) or EVERY_CATEGORY
            closed = [each for each in EVERY_CATEGORY if each not in before or each in without]
            receipt = await self.admit(patient, excluded=closed)
        return Admitted(
            receipt=receipt,
            patients=len(chosen),
            to_ask=tuple(each.hex() for each in unclear),
        )

    @act(
        CARE,
        name="open",
        example="3f2a --reason unconscious --person nurse.keys --person doctor.keys",
        words=opened,
        does="Open",
        partly=True,
    )
    async def break_glass(
        self,
        patient: Patient,
        *,
        reason: OpeningReason,
        categories: Categories = (),
        minutes: Minutes = 60,
        people: Annotated[People, Says(help="the two people who approve opening the record")],
    ) -> EmergencyRow:
        """Open a record for some hours, with two people's approval."""
        if len(people) < 2:
            raise Invalid(
                "the personal key files of two people are needed",
                hint="give both key files (--person twice)",
            )
        event = await self.open(
            patient,
            people,
            reason=reason,
            categories=tuple(categories) or EVERY_CATEGORY,
            for_ms=minutes * 60_000,
        )
        return EmergencyRow(**self._event_json(event))

    @act(
        CARE,
        name="ask",
        example="3f2a --reason unconscious",
        words=seconded,
        good="seconded",
        does="Ask",
        turn=TurnMode.NONE,
    )
    async def ask_colleague(
        self,
        patient: Patient,
        *,
        reason: OpeningReason,
        categories: Categories = (),
        minutes: Minutes = 60,
        wait_s: Annotated[
            int, Says(option="wait", help="how many seconds to wait for an answer", limit=14_400)
        ] = 300,
        people: Signer = (),
    ) -> Seconded | Waiting:
        """Ask a colleague at another device for the second approval.

        The record opens here if one agrees in time.
        """
        signer = next(iter(people), None)
        receipt = await self.asks.ask(
            patient,
            reason=reason,
            by=signer,
            categories=tuple(categories) or EVERY_CATEGORY,
            for_ms=minutes * 60_000,
        )
        if not await self.asks.seconded(receipt.id, wait_s=wait_s):
            return Waiting(ask=receipt.id)
        return Seconded(
            ask=receipt.id, **self._event_json(await self.asks.open(receipt.id, by=signer))
        )

    @act(ALL_STAFF, name="asked", words=request_lines, reads_to="list")
    async def requests(self) -> Asks:
        """List colleagues' requests for a second approval of an emergency access."""
        return Asks(tuple([await self._request_row(each) for each in self.asks.waiting()]))

    async def _request_row(self, each: Asked) -> AskRow:
        from p2pmed.medical.fhir.display.stored_summary import describe_person

        known = await self._node.people.details(each.patient)
        return AskRow(
            ask=each.ask,
            patient=each.patient,
            patient_name=describe_person(known or b"{}")["name"],
            name=each.row.name,
            person=each.row.first,
            device=self._node.desk.describe(each.row.author).name,
            place=each.row.place,
            reason=each.row.reason,
            categories=each.row.categories,
            until=Moment(each.row.until),
        )

    @act(CARE, name="second", example="81b2", reads_to="decide")
    async def agree(self, ask: EmergencyRequestId, *, people: Signer = ()) -> Receipt:
        """Give the second approval for a colleague's emergency access to a record."""
        return await self.asks.second(ask, by=next(iter(people), None))

    @act(CARE, name="take", example="81b2", words=opened, does="Open")
    async def take(self, ask: EmergencyRequestId, *, people: Signer = ()) -> EmergencyRow:
        """Open a record in an emergency, once a colleague has approved.

        The request is made with ``ask_colleague``.
        """
        return EmergencyRow(
            **self._event_json(await self.asks.open(ask, by=next(iter(people), None)))
        )

    @act(ALL_STAFF, name="holder", words=holder)
    def code(self) -> HolderCode:
        """Show your code for becoming a holder of the emergency key."""
        who = self._node.sessions._status()
        if not who["person"]:
            raise Invalid(
                "you must be signed in with your own named account",
                hint="`p2pmed staff add`, then `p2pmed unlock --as`",
            )
        box = self._node.sessions._person_box.hex()
        return HolderCode(name=who["staff"], holder=who["person"] + box)

    @act(CARE, name="close", example="77c0", reads_to="decide")
    async def end(self, opening: Opening) -> Receipt:
        """End an emergency access early."""
        return await self.close(opening)

    @act(
        ADMIN_ROLES,
        name="review",
        example="77c0 --finding justified --person chief.keys",
        reads_to="decide",
    )
    async def judge(
        self,
        opening: Opening,
        *,
        finding: Annotated[Finding, Says(help="whether the access was justified")],
        people: Annotated[People, Says(help="the reviewer", items=1)],
    ) -> Receipt:
        """Review an emergency access; the reviewer must not have been involved."""
        if not people:
            raise Invalid(
                "who is reviewing this emergency access?",
                hint="that person's signing key file is needed (--person FILE)",
            )
        row = self.find(opening).row
        if people[0].person in (row.first, row.second):
            raise Conflict(
                "whoever opened the record cannot review that access",
                hint="ask somebody else to review it",
            )
        return await self.review(opening, finding, people[0])

    @act(ALL_STAFF, name="list", reads=True, words=listed)
    def overview(
        self,
        patient: Annotated[
            Patient | None, Says(help="list only the emergency accesses to this patient's record")
        ] = None,
        *,
        overdue: Annotated[bool, Says(help="only those not reviewed within 72 hours")] = False,
    ) -> Found:
        """List emergency accesses, newest first."""
        events = self.overdue() if overdue else self.known(patient or b"")
        return Found(tuple(EmergencyRow(**self._event_json(event)) for event in events))

    def _event_json(self, event: EmergencyEvent) -> dict[str, Any]:
        row, now = event.row, self._node.opener.now_ms()
        return {
            "opening": event.opening,
            "patient": event.patient,
            "reason": row.reason,
            "categories": row.categories,
            "opened": Moment(row.opened),
            "until": Moment(row.until),
            "people": (row.first, row.second),
            "device": self._node.desk.describe(row.author).name,
            "open": row.is_open(now),
            "finding": row.finding,
            "overdue": event.is_overdue(now),
        }
