"""``node.cards``: issue, read, revoke and replace patient cards.

Rule of this file: a text is data of a stranger until its signature, its issuer and its row in
the ledger are checked, in this order; nothing is opened with a card that was reported lost.

Rule of this file: a card's secret is made here, handed to the caller as text to print, and kept
nowhere. A lost card is made good by two of three custodians over three transactions (request,
releases, re-issue), on any two nodes that hear of each other some day; with it the patient's key
changes, so that who found the card opens nothing new. Implements
``spec/card.md``.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Iterable, Sequence
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias, Unpack

from p2pmed.aio.write_locks import requesting_once
from p2pmed.errors import Denied, Invalid, NotFound, Unavailable
from p2pmed.functions.argument_types import Card as PresentedCard
from p2pmed.functions.argument_types import Patient, People, ReaderKey
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act, counts_as_operation
from p2pmed.functions.local import LocalTable
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ALL_STAFF, CARE, FRONT_DESK_ROLES
from p2pmed.functions.typed_lookups import day_text, find_by_id_prefix, moment_text
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.identity import sealing
from p2pmed.identity.key_stretching import Cost
from p2pmed.identity.persons import PersonKeys
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.secrecy import is_kept_off_sheets
from p2pmed.medical.patient.cards.answers import (
    CardFound,
    CardsFound,
    CardsOf,
    EmergencyCode,
    Enrolled,
    MadeCard,
    ScannedCard,
    ScannedEmergency,
    ShareRequest,
    ShareRequests,
)
from p2pmed.medical.patient.cards.answers import CardRow as ListedCard
from p2pmed.medical.patient.cards.answers import PrintedCard as Printed
from p2pmed.medical.patient.cards.custodians import Custodians
from p2pmed.medical.patient.cards.formatters import listed, request_lines, scanned
from p2pmed.medical.patient.chart import ChartItem, FactState
from p2pmed.medical.patient.importing import Sure
from p2pmed.medical.patient.registration import (
    ClockBehind,
    Compared,
    OpenDetails,
    PatientFile,
    Typed,
    new_person,
)
from p2pmed.medical.patient.search import alike
from p2pmed.medical.record.access.medicine_names import secrets_used
from p2pmed.medical.record.access.patient_keys import Custody, UnlockedKeys
from p2pmed.medical.record.access.visitor_records import fetch_record, patient_thing
from p2pmed.medical.record.cards import (
    PIN_COST,
    Card,
    CardIssue,
    CardKind,
    CardRevoke,
    CardRow,
    EmergencySet,
    card_row,
    card_secret_key,
    cards_by_number,
    cards_of,
    fallback_number,
    is_card_noticed,
    is_emergency,
    open_master,
    parse_card,
    parse_emergency,
    print_card,
    print_emergency,
    wrap_master,
)
from p2pmed.medical.record.clinic_custody import PatientCustody
from p2pmed.medical.record.custody import PatientRekey, card_requests, releases
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.key_custody import Holding, open_vault
from p2pmed.medical.record.patients import PatientRegister, patient_keys
from p2pmed.medical.record.proofs import signed_message
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.mesh.county_requests import signed_thing
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire.typed_codes import read_digits

if TYPE_CHECKING:
    from p2pmed.medical.patient.cards.context import CardsContext
    from p2pmed.medical.patient.chart import OpenedChart
    from p2pmed.node.desk import NodeDesk


TRIES: Final = LocalTable(b"card.tries", erased="never")
"""In ``Space.LOCAL``, before a card's id: PINs since the right one (1), and the last's time (8)."""
TRIES_MAX: Final = 10
"""After so many wrong PINs a card has one try a day: whoever guesses shuts nobody out for good."""


class Scanned(Redacted, kw_only=True):
    """What a card's text says, checked offline."""

    card: Card
    issuer: bytes
    """The device that signed it."""
    trusted: bool
    """The issuer was a member when it issued the card, as far as this node has heard."""
    row: CardRow | None
    """What the ledger knows of it; ``None``: nothing yet."""
    revoked: bool = False
    """It was reported lost, in this county or in another."""

    @property
    def good(self) -> bool:
        """Whether it may be used: known, not revoked, and signed by a member."""
        return self.trusted and self.row is not None and not self.row.revoked


class PrintedCard(Redacted, kw_only=True):
    """A card to be printed; its text is a secret."""

    card: bytes
    text: str
    """What the QR code says: under 300 characters."""
    number: str
    """Seven digits, for when the camera fails."""
    family: bool
    """A custodian's card, for the patient's family; it opens nothing alone."""


class Enrolment(Redacted, kw_only=True):
    """A patient registered with a card."""

    patient: bytes
    receipt: Receipt
    """Of the registration."""
    card: PrintedCard
    family: PrintedCard | None


TEXT_CHARS_MAX: Final = 2_000
"""Of a scanned text."""


def _card(desk: Desk, text: str, patient: bytes) -> bytes:
    return find_by_id_prefix(
        cards_of(desk.state(), patient), text, "card", "see `p2pmed card list`"
    )


def _request(desk: Desk, text: str) -> tuple[bytes, bytes]:
    """Patient and request."""
    known = {name: patient for patient, name in card_requests(desk.state())}
    wanted = find_by_id_prefix(known, text, "request", "see `p2pmed card requests`")
    return known[wanted], wanted


LostCard: TypeAlias = Annotated[
    tuple[bytes, bytes], Says(help="the request's reference number", find=_request)
]
CardText: TypeAlias = Annotated[str, Says(form="code", limit=TEXT_CHARS_MAX)]
NewPin: TypeAlias = Annotated[str, Says(form="secret", help="a PIN for the new card", limit=256)]
Short: TypeAlias = Annotated[str, Says(limit=64)]


def _shown(desk: NodeDesk, card: str) -> Thing:
    if is_emergency(card):
        return signed_thing(desk.state(), parse_emergency(card, network=desk.network)[1])
    signed = parse_card(card, network=desk.network)
    return patient_thing(desk, signed.card.patient, signed.issuer)


class Cards:
    """``node.cards``: issue, read, replace and revoke patients' cards."""

    def __init__(self, node: CardsContext) -> None:
        self._node = node
        self.custodians = Custodians(node)

    def scan(self, text: str) -> Scanned:
        """Decode the scanned text of a patient's card.

        Raises ``DecodeError`` if it is no card of this network.
        """
        signed = parse_card(text, network=self._node.network)
        state = self._node.state()
        issuer = member(state, signed.issuer)
        row = card_row(state, signed.card.card)
        # The ledger takes nothing of a device after its revocation: a card that it has came before.
        issue = self._node.find(row.entry) if row else None
        is_earlier = row is not None and (issue is None or issue.author == signed.issuer)
        return Scanned(
            card=signed.card,
            issuer=signed.issuer,
            trusted=issuer is not None and (is_earlier or not issuer.revoked),
            row=row if row is not None and row.patient == signed.card.patient else None,
            revoked=bool(row and row.revoked) or is_card_noticed(state, signed.card.card),
        )

    def is_from_elsewhere(self, scanned: Scanned) -> bool:
        """Whether a card is unknown here and from another place, whose news may lack."""
        return scanned.row is None and self.is_unchecked(scanned)

    def is_unchecked(self, scanned: Scanned) -> bool:
        """Whether it may be better or worse than is known here; what is revoked stays so."""
        desk = self._node.desk
        if scanned.revoked:
            return False
        thing = patient_thing(desk, scanned.card.patient, scanned.issuer)
        is_new = scanned.row is None and desk.asking.is_foreign(thing.kept_at)
        return is_new or not desk.asking.is_checked(thing)

    def _is_awaited(self, scanned: Scanned) -> bool:
        """Whether a card may be of the lost laptop whose records this one waits for."""
        return scanned.row is None and self._node.desk.asking.awaits_records

    def must_not_be_from_elsewhere(self, scanned: Scanned) -> None:
        """Raises ``Unavailable`` for a card whose record is at another place only."""
        if self.is_from_elsewhere(scanned):
            raise Unavailable(
                say("this laptop replaces a lost one, whose records have not arrived yet")
                if self._is_awaited(scanned)
                else say(
                    "this card is from another facility, and its record has not arrived from the "
                    "county yet"
                ),
                hint=(
                    "allergies and medicines are unknown: ask the patient. Begin today's visit "
                    "with `p2pmed patient treat`: it is added to the card's record automatically"
                ),
                code="record_not_here",
            )

    async def fetched(self, text: str) -> Scanned:
        """``scan``, after a village has asked its county for a visitor's record.

        While a county is connected, it waits some seconds for the record.
        """
        desk, scanned = self._node.desk, self.scan(text)
        if scanned.revoked or not (desk.asking.has_county or desk.scope.limited):
            return scanned
        thing = patient_thing(desk, scanned.card.patient, scanned.issuer)
        with requesting_once(scanned.card.card) as is_new:
            if is_new:
                await fetch_record(desk, thing, force=True)
        return self.scan(text)

    def known(self, patient: bytes) -> dict[bytes, CardRow]:
        """Every card of ``patient`` by its id, revoked ones too."""
        return cards_of(self._node.state(), patient)

    def by_number(self, number: str) -> list[tuple[bytes, CardRow]]:
        """The id and state of every patient card with this printed number; several may share one.

        Raises ``DecodeError`` unless it has seven digits.
        """
        return cards_by_number(self._node.state(), number)

    @contextlib.asynccontextmanager
    async def present(self, text: str, *, pin: str = "") -> AsyncIterator[UnlockedKeys]:
        """Unlock a patient's record by card and PIN for as long as the block runs.

        Raises what ``open`` raises.
        """
        unlocked_keys = await self.open(text, pin=pin)
        with self._node.opener.lent(unlocked_keys.patient, unlocked_keys.secrets):
            yield unlocked_keys

    async def open(self, text: str, *, pin: str = "") -> UnlockedKeys:
        """Unlock and return the patient's keys, from the card's text and PIN.

        Raises ``DecodeError`` (no card), ``Denied`` (revoked, unknown issuer, wrong PIN, too
        many of them) or ``Unavailable`` (what it opens has not reached this node yet).
        """
        scanned = await self.fetched(text)
        if scanned.revoked:
            raise Denied(
                "this card was reported lost",
                hint="two of the patient's key holders (who keep a spare key) can "
                "approve a new card",
            )
        self.must_not_be_from_elsewhere(scanned)
        if scanned.row is None:
            raise Unavailable(
                "this computer does not know that card yet",
                hint="connect this computer to the others first",
            )
        if not scanned.trusted:
            raise Denied("this card was issued by a device that is not trusted here")
        if scanned.row.kind != CardKind.PATIENT:
            raise Denied(
                "a relative's family card alone cannot open the patient's record",
                hint="use it with `p2pmed card release`",
            )
        issue = self.issue_of(scanned.row)
        is_guess = issue.pin is not None and bool(pin)
        if is_guess:
            await self._count_try(scanned.card.card)
        try:
            unlocked_keys = await self._unlock(scanned.card, issue, pin)
        except Denied:
            if is_guess:
                self._node.sessions._device_staff.note("card_pin_failed")
            raise
        if is_guess:
            TRIES.put(self._node.desk.disk, scanned.card.card, None)
            await self._node.desk.flush()
        return unlocked_keys

    async def _unlock(self, card: Card, issue: CardIssue, pin: str) -> UnlockedKeys:
        """Outer spaces are no part of a PIN, except on a card that an earlier version made so."""
        if (bare := pin.strip()) and bare != pin:
            with contextlib.suppress(Denied):
                return await self._unlock(card, issue, bare)
        secret = await asyncio.to_thread(card_secret_key, card, pin, issue.pin)
        return self._unlock_keys(card, issue, secret)

    async def _count_try(self, card: bytes) -> None:
        """Count a PIN on the disk before it is looked at. Raises ``Denied`` after too many."""
        desk = self._node.desk
        raw, now = TRIES.get(desk.disk, card) or bytes(9), desk.clock.wall_ms()
        if raw[0] >= TRIES_MAX and abs(now - int.from_bytes(raw[1:], "big")) < DAY_MS:
            raise Denied(
                "too many wrong PINs: this card is blocked here for a day",
                hint="two of the patient's key holders (who keep a spare key) can "
                "approve a new card",
            )
        row = bytes([min(raw[0] + 1, TRIES_MAX)]) + max(0, now).to_bytes(8, "big")
        TRIES.put(desk.disk, card, row)
        await desk.flush()

    def issue_of(self, row: CardRow) -> CardIssue:
        """The transaction that issued a card. Raises ``Unavailable`` if it is not here."""
        body = self._body(row.entry)
        if not isinstance(body, CardIssue):
            raise Unavailable("the record for this card has not arrived yet")
        return body

    def _unlock_keys(self, card: Card, issue: CardIssue, secret: bytes) -> UnlockedKeys:
        patient, network = card.patient, self._node.network
        for key in reversed(patient_keys(self._node.state(), patient)):
            holding, wrapped = self.holding(key.entry), b""
            if key.entry == issue.custody:
                wrapped = issue.master
            else:
                body = self._body(key.entry)
                renewed = body.cards if isinstance(body, PatientRekey) else ()
                wrapped = next((each.wrapped for each in renewed if each.card == card.card), b"")
            if holding is not None and wrapped:
                master = open_master(wrapped, secret, patient=patient, network=network)
                return UnlockedKeys(
                    patient=patient,
                    secrets=open_vault(holding, master, patient=patient, network=network),
                    master=master,
                    custody=key.entry,
                    card=card.card,
                )
        raise Unavailable("the record for this card has not arrived here yet")

    def holding(self, entry: bytes) -> Holding | None:
        """The information about the patient's key in the transaction with the id ``entry``.

        ``None`` unless it is a registration or a key replacement.
        """
        body = self._body(entry)
        return (
            body.holding
            if isinstance(body, PatientRegister | PatientRekey | PatientCustody)
            else None
        )

    def _body(self, entry: bytes) -> Any:
        found: Entry | None = self._node.find(entry)
        return self._node.body(found) if found else None

    # --- making -----------------------------------------------------------------------------

    @counts_as_operation("register", turn=TurnMode.NONE)
    async def enrol(
        self,
        demographics: Any,
        *,
        pin: str = "",
        guardian: bytes = b"",
        family: bool = True,
        catchment: str = "",
        readers: Iterable[bytes] = (),
        cost: Cost = PIN_COST,
        leave_open: OneOrMore[str] = (),
        **sure: Unpack[Sure],
    ) -> Enrolment:
        """Register a patient with a card, and split the recovery key among three custodians.

        Custodians are this facility, a county facility if one is known here, and ``guardian``
        (X25519 public key, as on the guardian's own card) or else a ``family`` card.
        ``leave_open`` and ``sure`` as in ``node.patients.register``. Raises
        ``InvalidTransaction`` (the field is named) or ``ConfigError`` (the PIN).
        """
        patients = self._node.patients
        resource = await new_person(self._node, demographics, sure)
        patient = getattr(demographics, "patient", None) or patients.new_pseudonym()
        resource, notes = await patients._secret_details.split(resource, patient, leave_open)
        spare = self._blank(patient, 0) if family and not guardian else None
        third = guardian or (sealing.box_public(card_secret_key(spare, "", None)) if spare else b"")
        entropy, network = self._node.desk.entropy, self._node.network
        fresh = Custody.alone(patient, self._node.keys.box_public, network, entropy)
        hands = self.custodians.choose(third)
        custody = Custody.made(patient, fresh.secrets, hands, network, entropy)
        ring = patients._new_ring(patient)
        ahead = await patients._sealed_person(resource, patient, ring)
        drafts = patients._registration(
            resource,
            patient,
            catchment=catchment,
            readers=readers,
            ring=ring,
            custody=custody,
            ahead=ahead,
        )
        registered = len(drafts) - 1
        drafts += patients._secret_details.first_notes(patient, notes, ring, before=len(drafts))
        blanks = [(self._blank(patient, 0), CardKind.PATIENT, pin)]
        if spare is not None:
            blanks.append((spare, CardKind.FAMILY, ""))
        for blank, kind, words in blanks:
            drafts.append(await self._issue(blank, kind, words, custody, registered, cost))
        receipts = await self._node.submit_drafts(drafts)
        return Enrolment(
            patient=patient,
            receipt=receipts[registered],
            card=self._printed(blanks[0][0]),
            family=self._printed(spare, family=True) if spare is not None else None,
        )

    @counts_as_operation("make")
    async def issue(
        self, unlocked_keys: UnlockedKeys, *, pin: str = "", cost: Cost = PIN_COST
    ) -> PrintedCard:
        """Issue another card to a patient whose keys (``unlocked_keys``) are unlocked.

        Raises ``Denied`` for a delegate.
        """
        holding = self.holding(unlocked_keys.custody)
        if not unlocked_keys.owner or holding is None:
            raise Denied(
                "a new card needs the patient's current card, or approval from two key holders"
            )
        custody = Custody(
            secrets=unlocked_keys.secrets, holding=holding, master=unlocked_keys.master
        )
        blank = self._blank(unlocked_keys.patient, holding.generation)
        draft = await self._issue(
            blank, CardKind.PATIENT, pin, custody, unlocked_keys.custody, cost
        )
        await self._node.submit_drafts([draft])
        return self._printed(blank)

    async def renew(
        self,
        hand: UnlockedKeys,
        *,
        pin: str = "",
        guardian: bytes = b"",
        lost: Iterable[bytes] | None = None,
        request: bytes = b"",
        released: Sequence[bytes] = (),
        cost: Cost = PIN_COST,
    ) -> PrintedCard:
        """Replace the patient's key and the record's keys, and issue a new card.

        Cards in ``lost`` (ids; ``None``: all) are revoked, and the grants that were made with them
        end; the others stay good. ``request`` and ``released`` are the transactions by which
        custodians agreed, if they did.
        """
        patient, state = hand.patient, self._node.state()
        entropy, network = self._node.desk.entropy, self._node.network
        old = self.holding(hand.custody)
        if old is None or not hand.owner:
            raise Denied(
                "changing the key to the patient's record needs a card, or approval from two key "
                "holders"
            )
        third = guardian or (old.shares[-1].key if len(old.shares) > 1 else b"")
        custody = Custody.made(
            patient,
            hand.secrets.renewed(entropy),
            self.custodians.choose(third),
            network,
            entropy,
        )
        known = cards_of(state, patient)
        gone = tuple(known) if lost is None else tuple(lost)
        kept = {
            name: row
            for name, row in known.items()
            if name not in gone and not row.revoked and row.kind == CardKind.PATIENT
        }
        refs = self._node.consent.refs(patient, hand.custody, request, *released)
        rekey = self.custodians.rekey(hand, custody, request=request, kept=kept)
        with self._node.opener.lent(patient, hand.secrets):
            turned = self._node.consent.rotation(
                patient, reason="card-lost", renewed=custody.secrets, lost=gone
            )
        drafts = [Draft(body=rekey, subject=patient, refs=refs), turned]
        drafts += [
            self._revocation(patient, name, row, "lost")
            for name, row in known.items()
            if name in gone and not row.revoked and row.kind == CardKind.PATIENT
        ]
        blank = self._blank(patient, custody.holding.generation)
        drafts.append(await self._issue(blank, CardKind.PATIENT, pin, custody, 0, cost))
        await self._node.submit_drafts(drafts)
        return self._printed(blank)

    @counts_as_operation("make")
    async def first(self, patient: bytes, *, pin: str = "", cost: Cost = PIN_COST) -> PrintedCard:
        """Issue the first card to a patient whom this clinic registered without one.

        From then on the clinic alone no longer holds the patient's key. Raises ``Denied`` if this
        device cannot get that key, or if the card would open what its maker may not read.
        """
        node, unlocked_keys = self._node, await self.custodians.for_first_card(patient)
        if not node.desk.reads_records():
            others = (
                e for e in node.desk.about(patient) if e.envelope.actor != node.sessions._actor
            )
            if any(e.kind == "record.add" for e in others) or any(secrets_used(node, patient)):
                node.sessions._device_staff.note("refused", "card.issue")
                raise Denied(
                    "this record already has entries, so a nurse or doctor must make the "
                    "patient's first card",
                    hint="whoever makes a card could read the record with it",
                    code="staff-role",
                )
        return await self.renew(unlocked_keys, pin=pin, cost=cost)

    @counts_as_operation("report_lost")
    async def revoke(self, card: bytes, *, reason: str = "lost") -> Receipt:
        """Revoke the card with the id ``card``. Raises ``NotFound``."""
        row = card_row(self._node.state(), card)
        if row is None:
            raise NotFound("no such card is known here", hint="see `p2pmed card list`")
        draft = self._revocation(row.patient, card, row, reason)
        return (await self._node.submit_drafts([draft]))[-1]

    def _revocation(self, patient: bytes, card: bytes, row: CardRow, reason: str) -> Draft:
        refs = self._node.consent.refs(patient, row.entry)
        return Draft(body=CardRevoke(card=card, reason=reason), subject=patient, refs=refs)

    def _blank(self, patient: bytes, generation: int) -> Card:
        entropy = self._node.desk.entropy
        return Card(
            version=1,
            card=entropy.token(16),
            secret=entropy.token(32),
            patient=patient,
            generation=generation,
        )

    async def _issue(
        self,
        blank: Card,
        kind: CardKind,
        pin: str,
        custody: Custody,
        entry: bytes | int,
        cost: Cost,
    ) -> Draft:
        """The draft of a card; ``entry`` made its generation, or its place in the submission."""
        network, patient = self._node.network, blank.patient
        if pin:
            pin = pin.strip()
            await self._node.sessions._device_staff.judge_secret(pin, is_pin=True, field="pin")
        price = cost if pin else None
        secret = await asyncio.to_thread(card_secret_key, blank, pin, price)
        key = sealing.box_public(secret)
        opens = kind is CardKind.PATIENT
        master = (
            wrap_master(custody.master, key, patient=patient, network=network) if opens else b""
        )

        def body(ids: Sequence[bytes]) -> CardIssue:
            made = CardIssue(
                card=blank.card,
                kind=int(kind),
                card_key=key,
                pin=price,
                custody=ids[entry] if isinstance(entry, int) else entry,
                master=master,
                proof=b"",
            )
            proof = custody.secrets.sign(signed_message("card", network, patient, made.words))
            return CardIssue(**{**_fields(made), "proof": proof})

        known = entry if isinstance(entry, bytes) else b""
        return Draft(body=body, subject=patient, refs=self._node.consent.refs(patient, known))

    def _printed(self, blank: Card, *, family: bool = False) -> PrintedCard:
        keys = self._node.keys
        text = print_card(
            blank, seed=keys.signing_seed, issuer=self._node.key, network=self._node.network
        )
        number = fallback_number(blank.card)
        return PrintedCard(card=blank.card, text=text, number=number, family=family)

    def emergency(self, found: EmergencySet) -> str:
        """The text of a signed QR code with a patient's emergency facts; it holds no key."""
        return print_emergency(
            found,
            seed=self._node.keys.signing_seed,
            issuer=self._node.key,
            network=self._node.network,
        )

    # --- lost, and made again ---------------------------------------------------------------

    @counts_as_operation("make_again")
    async def reissue(
        self, patient: bytes, request: bytes, *, pin: str = "", cost: Cost = PIN_COST
    ) -> PrintedCard:
        """Issue a replacement for a lost card, once two custodians have released their key shares
        to this node.

        All older cards are revoked. Raises ``Denied`` if too few have.
        """
        unlocked_keys, released = self.custodians.joined(patient, request)
        return await self.renew(
            unlocked_keys, pin=pin, request=request, released=released, cost=cost
        )

    async def release_by_family(
        self, patient: bytes, request: bytes, text: str, person: PersonKeys
    ) -> Receipt:
        """Release the key share on a family member's card, confirmed by a person who saw
        the card.
        """
        scanned = await self.fetched(text)
        if scanned.row is None or scanned.row.revoked or scanned.card.patient != patient:
            raise Denied("this is not a valid family card of this patient")
        secret = card_secret_key(scanned.card, "", None)
        return await self.custodians.release(patient, request, person, secrets=[secret])

    @act(
        FRONT_DESK_ROLES,
        name="issue",
        example="3f2a --out card.svg",
        does="Make",
        partly=True,
        reads_to="show",
    )
    async def make(
        self, patient: Patient | None = None, *, card: PresentedCard | None = None, pin: NewPin = ""
    ) -> MadeCard:
        """Make a card.

        With an existing ``card`` this issues an additional one; otherwise the first, for a patient
        who was registered without a card.
        """
        if card is not None:
            return _made(card.patient, await self.issue(card, pin=pin))
        if patient is None:
            raise Invalid("whose card?", hint="name the patient, or scan the card (--card)")
        return _made(patient, await self.first(patient, pin=pin))

    @act(FRONT_DESK_ROLES, name="enrol", typed=False, words=alike, reads_to="list")
    async def register(
        self,
        fhir: PatientFile = None,
        *,
        catchment: Annotated[
            str,
            Says(
                help="the patient's home village, such as county/village",
                seen_by="members",
            ),
        ] = "",
        readers: OneOrMore[ReaderKey] = (),
        pin: NewPin = "",
        guardian_card: Annotated[
            PresentedCard | None, Says(help="scan the guardian’s card")
        ] = None,
        another_person: Compared = False,
        leave_open: OpenDetails = (),
        clock_behind: ClockBehind = False,
        **typed: Unpack[Typed],
    ) -> Enrolled:
        """Register a patient with a card.

        Its text is in the answer, to be printed. With a ``guardian_card`` no card is made for the
        family.
        """
        patients = self._node.patients
        who = patients._typed(fhir, typed, clock_behind=clock_behind)
        alike = await patients._namesakes(who, another_person=another_person)
        made = await self.enrol(
            who,
            pin=pin,
            guardian=guardian_card.secrets.patient_key if guardian_card else b"",
            catchment=catchment,
            readers=readers,
            leave_open=leave_open,
            clock_behind=clock_behind,
        )
        return Enrolled(
            receipt=made.receipt,
            patient=made.patient,
            birth_date="" if isinstance(who, bytes) else who.birth_date,
            alike=alike,
            printed=_printed(made.card),
            family=_printed(made.family) if made.family else None,
        )

    @act(ALL_STAFF, name="list", example="3f2a", reads=True, words=listed)
    def overview(self, patient: Patient) -> CardsOf:
        """A patient's cards."""
        rows = [
            ListedCard(
                card=name,
                number=fallback_number(name),
                family=row.kind == CardKind.FAMILY,
                revoked=row.revoked,
            )
            for name, row in self.known(patient).items()
        ]
        return CardsOf(patient=patient, cards=tuple(rows))

    @act(FRONT_DESK_ROLES, name="revoke", example="3f2a 77c0", partly=True, reads_to="decide")
    async def report_lost(
        self,
        patient: Patient,
        id: Annotated[
            IdOrHex,
            Says(help="the card's reference number: `card list`", find=_card, of="patient"),
        ],
        *,
        reason: CareReason = "lost",
    ) -> Receipt:
        """Report a card lost."""
        return await self.revoke(id, reason=reason)

    @act(ALL_STAFF, name="scan", example="card.txt", words=scanned, good="good", shows=_shown)
    def read(
        self, card: Annotated[CardText, Says(help="the scanned text")]
    ) -> ScannedCard | ScannedEmergency:
        """Check a card offline."""
        if is_emergency(card):
            found, issuer = parse_emergency(card, network=self._node.network)
            return ScannedEmergency(
                issuer=self._node.desk.describe(issuer),
                day=found.made,
                date=day_text(found.made),
                blood=found.blood,
                allergies=found.allergies,
                drugs=found.drugs,
            )
        seen = self.scan(card)
        family = seen.row is not None and seen.row.kind == CardKind.FAMILY
        is_gone = is_erased(self._node.state(), seen.card.patient)
        is_sure = not self.is_unchecked(seen)
        return ScannedCard(
            kind="family" if family else "patient",
            patient=seen.card.patient,
            card=seen.card.card,
            number=fallback_number(seen.card.card),
            issuer=self._node.desk.describe(seen.issuer),
            trusted=seen.trusted,
            known=seen.row is not None,
            revoked=seen.revoked if (seen.row and is_sure) or seen.revoked else None,
            good=seen.good and is_sure and not is_gone,
            erased=is_gone,
            emergencies=tuple(
                f"{moment_text(event.row.opened)} {event.row.reason.value}, "
                f"{event.row.finding or 'not reviewed'}"
                for event in self._node.emergency.known(seen.card.patient)
            ),
            elsewhere=not is_sure,
            records_awaited=self._is_awaited(seen),
            as_of=self._node.desk.asking.as_of(_shown(self._node.desk, card)),
        )

    @act(ALL_STAFF, name="fallback", example="0421337", words=listed)
    def whose(
        self, number: Annotated[Short, Says(help="the seven digits under the code")]
    ) -> CardsFound:
        """Find a patient by the number on their card."""
        found = self.by_number(read_digits(number))
        return CardsFound(
            tuple(
                CardFound(patient=row.patient, card=name, revoked=row.revoked)
                for name, row in found
            )
        )

    @act(
        CARE,
        name="emergency",
        example="--patient 3f2a --blood 0+ --out emergency.svg",
        reads=True,
        reads_to="show",
    )
    async def from_chart(
        self,
        *,
        patient: Annotated[
            Patient | None, Says(help="copy the allergies and medicines from the patient's record")
        ] = None,
        blood: Annotated[str, Says(help="blood group", limit=16)] = "",
        allergies: Annotated[
            OneOrMore[str], Says(help="an allergy, such as penicillin", option="allergy", items=8)
        ] = (),
        drugs: Annotated[OneOrMore[str], Says(help="medicines taken long-term", items=8)] = (),
    ) -> EmergencyCode:
        """Print an emergency card.

        Anybody can read it, so a medicine that reveals a confidential condition is on it only if it
        is typed.
        """
        left_out: tuple[str, ...] = ()
        if patient is not None:
            opened = await self._node.charts._open(patient)
            chart = await self._node.charts._build(opened)
            if not allergies:
                _must_be_complete(opened, awaits_records=self._node.desk.asking.awaits_records)
            if chart.must_not_have.state is FactState.CLOSED and not allergies:
                hint = "ask the patient for access, or type the allergies"
                raise Denied("some records are hidden here, and may mention an allergy", hint=hint)
            barred, taken = chart.must_not_have.items, chart.medicines.items
            listed = {each.record for each in (*barred, *taken)}
            closed = await self._node.timelines.closed_among(
                e for e in opened.items if e.id in listed
            )
            secret = [
                each
                for each in (*barred, *taken)
                if each.record in closed or is_kept_off_sheets(each.name, each.resource)
            ]
            allergies = _card_lines(allergies, (each for each in barred if each not in secret))
            drugs = _card_lines(drugs, (each for each in taken if each not in secret))
            left_out = tuple(dict.fromkeys(each.name for each in secret))
        code = self.for_strangers(blood=blood, allergies=allergies, drugs=drugs)
        return EmergencyCode(code.text, allergies, drugs, left_out)

    def for_strangers(
        self, *, blood: str = "", allergies: tuple[str, ...] = (), drugs: tuple[str, ...] = ()
    ) -> EmergencyCode:
        """The text of an emergency QR code, dated today, that holds exactly the given words."""
        today = self._node.desk.now_ms() // DAY_MS
        found = EmergencySet(version=1, made=today, blood=blood, allergies=allergies, drugs=drugs)
        return EmergencyCode(self.emergency(found))

    # --- lost, and made again ---------------------------------------------------------------

    @act(FRONT_DESK_ROLES, name="request", example="3f2a", wrote="request", reads_to="decide")
    async def ask_custodians(self, patient: Patient, *, reason: CareReason = "lost") -> Receipt:
        """Ask a patient's key holders to approve a replacement card."""
        return await self.custodians.request(patient, reason=reason)

    @act(ALL_STAFF, name="requests", words=request_lines)
    def asked(self) -> ShareRequests:
        """List requests to approve the replacement of lost cards."""
        found = self.custodians.asked()
        return ShareRequests(
            tuple(ShareRequest(patient=patient, request=name) for patient, name in found)
        )

    @act(
        FRONT_DESK_ROLES,
        name="release",
        example="77c0 --person nurse.keys",
        reads_to="decide",
    )
    async def release(
        self,
        request: LostCard,
        *,
        people: Annotated[
            People, Says(help="the staff member who saw the patient in person", items=1)
        ],
        card: Annotated[
            CardText,
            Says(
                help="a relative's family card, if the relative approves instead of this facility"
            ),
        ] = "",
    ) -> Receipt:
        """Approve the replacement of a lost card, as one of the patient's key holders."""
        patient, name = request
        if not people:
            raise Invalid(
                "the person who saw the patient must sign",
                hint="that person's signing key file is needed (--person FILE)",
            )
        enrolled = self._node.sessions._device_staff.people
        earlier = {row.person for row in releases(self._node.state(), name).values()}
        enrolled.must_be_different([people[0].person, *filter(enrolled.name_of, earlier)])
        if card:
            return await self.release_by_family(patient, name, card, people[0])
        return await self.custodians.release(patient, name, people[0])

    @act(
        FRONT_DESK_ROLES,
        name="reissue",
        example="77c0 --out card.svg",
        does="Make",
        reads_to="show",
    )
    async def make_again(self, request: LostCard, *, pin: NewPin = "") -> MadeCard:
        """Issue the replacement card after two key holders have approved.

        Older cards are revoked.
        """
        patient, name = request
        return _made(patient, await self.reissue(patient, name, pin=pin))


def _fields(body: CardIssue) -> dict[str, Any]:
    return {name: getattr(body, name) for name in body.__struct_fields__}


def _card_lines(typed: tuple[str, ...], items: Iterable[ChartItem]) -> tuple[str, ...]:
    """Each once, cut to the code's 64 characters. Raises ``Invalid`` for more than its 8."""
    names = (*typed, *(each.name for each in items))
    lines = tuple(dict.fromkeys(e if len(e) <= 64 else f"{e[:63]}…" for e in names if e))
    if len(lines) > 8:
        hint = (
            "leave out the patient (--patient) and type only the most important items, or print "
            "`p2pmed summary`"
        )
        raise Invalid("the card's code has room for only 8 allergies and 8 medicines", hint=hint)
    return lines


def _printed(card: PrintedCard) -> Printed:
    return Printed(card=card.card, text=card.text, number=card.number)


def _made(patient: bytes, printed: PrintedCard) -> MadeCard:
    return MadeCard(patient=patient, card=printed.card, text=printed.text, number=printed.number)


def _must_be_complete(opened: OpenedChart, *, awaits_records: bool) -> None:
    """Refuse an emergency card whose allergies would come from an incomplete record."""
    if awaits_records or (opened.awaited and not opened.as_of.is_set_by_gap):
        raise Denied(
            "This record may not be complete: the county has not sent all of it yet.",
            hint="wait for the county's answer, or type the allergies",
            code="record_not_here",
        )
    if opened.is_partial:
        raise Denied(
            "this record is incomplete, so an allergy may be missing",
            hint="ask the patient, and type the allergies",
            code="record_not_here",
        )
