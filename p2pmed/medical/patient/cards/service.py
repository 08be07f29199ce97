"""What people do with cards: scanned, made, reported lost, and made again. ``node.cards``."""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias, Unpack

from p2pmed.aio.receipts import Receipt
from p2pmed.errors import ConfigError
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.asked import Card, Patient, People, ReaderKey, ReasonCode
from p2pmed.medical.desk import Desk
from p2pmed.medical.finding import day_text, find_one, moment_text
from p2pmed.medical.function import Says, act
from p2pmed.medical.patient.cards.answers import (
    CardFound,
    CardRow,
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
from p2pmed.medical.patient.cards.answers import PrintedCard as Printed
from p2pmed.medical.patient.cards.cards import Cards, PrintedCard
from p2pmed.medical.patient.cards.words import asked, listed, scanned
from p2pmed.medical.patient.registration.service import ClockBehind, Compared, PatientFile
from p2pmed.medical.patient.registration.typed_person import Typed
from p2pmed.medical.patient.search.words import alike
from p2pmed.medical.record.cards import (
    CardKind,
    EmergencySet,
    cards_of,
    fallback_number,
    is_emergency,
    parse_emergency,
)
from p2pmed.medical.record.custody import card_requests
from p2pmed.wire.typed_codes import read_digits

TEXT_CHARS_MAX: Final = 2_000
"""Of a scanned text."""


def _card(desk: Desk, text: str, patient: bytes) -> bytes:
    return find_one(cards_of(desk.state(), patient), text, "card", "see `p2pmed card list`")


def _request(desk: Desk, text: str) -> tuple[bytes, bytes]:
    """Patient and request."""
    known = {name: patient for patient, name in card_requests(desk.state())}
    wanted = find_one(known, text, "request", "see `p2pmed card requests`")
    return known[wanted], wanted


LostCard: TypeAlias = Annotated[
    tuple[bytes, bytes], Says(help="first digits of the request", find=_request)
]
CardText: TypeAlias = Annotated[str, Says(form="code", limit=TEXT_CHARS_MAX)]
NewPin: TypeAlias = Annotated[str, Says(form="secret", help="a PIN of the new card", limit=256)]
Short: TypeAlias = Annotated[str, Says(limit=64)]


class CardDesk(Cards):
    """``node.cards``: issue, read, replace and revoke patients' cards."""

    @act(name="issue", example="3f2a --out card.svg", does="Make")
    async def make(
        self, patient: Patient | None = None, *, card: Card | None = None, pin: NewPin = ""
    ) -> MadeCard:
        """Make a card.

        One more with a ``card`` of the patient; the first for a patient who was registered without
        one.
        """
        if card is not None:
            return _made(card.patient, await self.issue(card, pin=pin))
        if patient is None:
            raise ConfigError("whose card?", hint="name the patient, or give --card")
        return _made(patient, await self.first(patient, pin=pin))

    @act(name="enrol", typed=False, words=alike)
    async def register(
        self,
        fhir: PatientFile = None,
        *,
        catchment: str = "",
        readers: tuple[ReaderKey, ...] = (),
        pin: NewPin = "",
        guardian_card: Card | None = None,
        another_person: Compared = False,
        clock_behind: ClockBehind = False,
        **typed: Unpack[Typed],
    ) -> Enrolled:
        """Register a patient with a card.

        Its text is in the answer, to be printed. With a ``guardian_card`` no card is made for the
        family.
        """
        patients = self._node.patients
        who = patients.typed(fhir, typed, clock_behind=clock_behind)
        alike = await patients.namesakes(who, another_person=another_person)
        made = await self.enrol(
            who,
            pin=pin,
            guardian=guardian_card.secrets.patient_key if guardian_card else b"",
            catchment=catchment,
            readers=readers,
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

    @act(name="list", example="3f2a", reads=True, words=listed)
    def overview(self, patient: Patient) -> CardsOf:
        """A patient's cards."""
        rows = [
            CardRow(
                card=name,
                number=fallback_number(name),
                family=row.kind == CardKind.FAMILY,
                revoked=row.revoked,
            )
            for name, row in self.known(patient).items()
        ]
        return CardsOf(patient=patient, cards=tuple(rows))

    @act(name="revoke", example="3f2a 77c0")
    async def report_lost(
        self,
        patient: Patient,
        id: Annotated[
            bytes, Says(help="first digits of the card's id: `card list`", find=_card, of="patient")
        ],
        *,
        reason: ReasonCode = "lost",
    ) -> Receipt:
        """Report a card lost."""
        return await self.revoke(id, reason=reason)

    @act(name="scan", example="card.txt", words=scanned, good="good")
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
        return ScannedCard(
            kind="family" if family else "patient",
            patient=seen.card.patient,
            card=seen.card.card,
            number=fallback_number(seen.card.card),
            issuer=self._node.desk.describe(seen.issuer),
            trusted=seen.trusted,
            known=seen.row is not None,
            revoked=seen.row.revoked if seen.row else None,
            good=seen.good,
            emergencies=tuple(
                f"{moment_text(event.row.opened)} {event.row.reason.value}, "
                f"{event.row.finding or 'not reviewed'}"
                for event in self._node.emergency.known(seen.card.patient)
            ),
        )

    @act(name="fallback", example="0421337", words=listed)
    def whose(
        self, number: Annotated[Short, Says(help="the seven digits under the code")]
    ) -> CardsFound:
        """Whose card, by its number."""
        found = self.by_number(read_digits(number))
        return CardsFound(
            tuple(
                CardFound(patient=row.patient, card=name, revoked=row.revoked)
                for name, row in found
            )
        )

    @act(name="emergency", example="--blood 0+ --allergy penicillin --out emergency.svg")
    def for_strangers(
        self,
        *,
        blood: Annotated[str, Says(help="blood group", limit=16)] = "",
        allergies: Annotated[tuple[str, ...], Says(option="allergy", items=8)] = (),
        drugs: Annotated[tuple[str, ...], Says(help="taken for long", items=8)] = (),
    ) -> EmergencyCode:
        """Print what saves a life."""
        today = self._node.desk.now_ms() // DAY_MS
        found = EmergencySet(version=1, made=today, blood=blood, allergies=allergies, drugs=drugs)
        return EmergencyCode(self.emergency(found))

    # --- lost, and made again ---------------------------------------------------------------

    @act(name="request", example="3f2a", wrote="request")
    async def ask_custodians(self, patient: Patient, *, reason: ReasonCode = "lost") -> Receipt:
        """A card is lost: ask its custodians."""
        return await self.custodians.request(patient, reason=reason)

    @act(name="requests", words=asked)
    def asked(self) -> ShareRequests:
        """Shares that others ask this device for."""
        found = self.custodians.asked()
        return ShareRequests(
            tuple(ShareRequest(patient=patient, request=name) for patient, name in found)
        )

    @act(name="release", example="77c0 --person nurse.keys", ignored=("--card-pin",))
    async def release(
        self,
        request: LostCard,
        *,
        people: Annotated[People, Says(help="who saw the patient", items=1)],
        card: Annotated[CardText, Says(help="a family card's, instead of this place's share")] = "",
    ) -> Receipt:
        """Give a custodian's share."""
        patient, name = request
        if not people:
            raise ConfigError("who saw the patient?", hint="give --person FILE")
        if card:
            return await self.release_by_family(patient, name, card, people[0])
        return await self.custodians.release(patient, name, people[0])

    @act(name="reissue", example="77c0 --out card.svg", does="Make")
    async def make_again(self, request: LostCard, *, pin: NewPin = "") -> MadeCard:
        """Make the new card, after two releases.

        Older cards are revoked.
        """
        patient, name = request
        return _made(patient, await self.reissue(patient, name, pin=pin))


def _printed(card: PrintedCard) -> Printed:
    return Printed(card=card.card, text=card.text, number=card.number)


def _made(patient: bytes, printed: PrintedCard) -> MadeCard:
    return MadeCard(patient=patient, card=printed.card, text=printed.text, number=printed.number)
