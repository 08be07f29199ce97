"""What the acts about cards answer. A card's text is a secret: for its printer, and no log."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.desk import Device
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.patient.search import PersonFound
from p2pmed.values import Redacted, Value

__all__ = [
    "CardFound",
    "CardRow",
    "CardsFound",
    "CardsOf",
    "EmergencyCode",
    "Enrolled",
    "MadeCard",
    "PrintedCard",
    "ScannedCard",
    "ScannedEmergency",
    "ShareRequest",
    "ShareRequests",
]


class MadeCard(NotedAnswer, Redacted, kw_only=True):
    """A card to be printed."""

    patient: bytes
    card: bytes
    text: str
    """What its QR code says."""
    number: str
    """Seven digits, for when the camera fails."""


class PrintedCard(Redacted, kw_only=True):
    """A card, without whose it is."""

    card: bytes
    text: str
    """The text of its code, which is a secret."""
    number: str
    """The number printed on it."""


class Enrolled(Written, kw_only=True):
    """A patient who was registered with a card."""

    patient: bytes
    birth_date: str
    alike: tuple[PersonFound, ...]
    """Who was here already and may be the same person."""
    printed: PrintedCard
    family: PrintedCard | None
    """A custodian's card, for the family."""


class CardRow(Value, kw_only=True):
    """One card of a patient."""

    card: bytes
    number: str
    """The number printed on it."""
    family: bool
    """A custodian's: it opens nothing alone."""
    revoked: bool
    """Whether it is blocked."""


class CardsOf(NotedAnswer, kw_only=True):
    """A patient's cards."""

    patient: bytes
    cards: tuple[CardRow, ...]


class CardFound(Value, kw_only=True):
    """A card with the number that was typed."""

    patient: bytes
    card: bytes
    revoked: bool
    """Whether it is blocked."""


class CardsFound(PatientsAnswer):
    """One card, or some to pick from."""

    cards: tuple[CardFound, ...]


class ScannedCard(Value, kw_only=True):
    """What a card says, checked offline. Nothing is opened."""

    kind: str
    """``patient`` or ``family``."""
    patient: bytes
    card: bytes
    number: str
    """The number printed on it."""
    issuer: Device
    trusted: bool
    """Whether its issuer is trusted here."""
    known: bool
    """Whether this device's ledger knows the card."""
    revoked: bool | None
    """Whether it is blocked; ``None`` if that cannot be known here."""
    good: bool
    """Whether it may be used."""
    emergencies: tuple[str, ...]
    """When the record was opened in an emergency, and what a reviewer found."""
    elsewhere: bool = False
    """It could not be checked: the county has not answered this village."""
    records_awaited: bool = False
    """The card is not known yet, and this laptop waits for the records of one that it replaces."""
    erased: bool = False
    """Its patient's record was erased, so it opens nothing."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""


class ScannedEmergency(Redacted, kw_only=True):
    """What saves a life, as somebody signed it."""

    kind: str = "emergency"
    """Always ``emergency``."""
    issuer: Device
    day: int
    """Since 1970."""
    date: str
    """The day on which it was made."""
    blood: str
    """The blood group."""
    allergies: tuple[str, ...]
    drugs: tuple[str, ...]
    """The medicines that the patient takes."""


class EmergencyCode(NotedAnswer, Redacted):
    """The text of a second code, signed and without any secret."""

    text: str
    """The code's text."""
    allergies: tuple[str, ...] = ()
    drugs: tuple[str, ...] = ()
    """The medicines that it names."""
    left_out: tuple[str, ...] = ()
    """What the chart has, and the code does not, because it tells a secret."""


class ShareRequest(Value, kw_only=True):
    """A lost card, for which this device keeps a share that it has not given."""

    patient: bytes
    request: bytes


class ShareRequests(PatientsAnswer):
    """All of them."""

    requests: tuple[ShareRequest, ...]
