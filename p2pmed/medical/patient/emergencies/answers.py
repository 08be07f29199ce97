"""What the acts about emergencies answer."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.record.emergency import Reason
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.values import Moment, Redacted, Value

__all__ = [
    "Admitted",
    "AskRow",
    "Asks",
    "Emergencies",
    "EmergencyRow",
    "HolderCode",
    "KeyMade",
    "Seconded",
    "Waiting",
]


class KeyMade(Written, kw_only=True):
    """A place's new emergency key."""

    holders: int
    """So many people hold a share."""


class Admitted(Written, kw_only=True):
    """Patients whose records the emergency key opens from now on."""

    patients: int
    """How many patients were added."""
    to_ask: tuple[str, ...] = ()
    """Those left out, because what they excluded before cannot be read here."""


class HolderCode(Value, kw_only=True):
    """By which somebody becomes a holder of the emergency key."""

    name: str | None
    """The name of the person who is signed in."""
    holder: str
    """The code to give to whoever makes the emergency key."""


class EmergencyRow(NotedAnswer, kw_only=True):
    """One opening."""

    opening: bytes
    patient: bytes
    reason: Reason
    """Why it was opened."""
    categories: tuple[Category, ...]
    """The categories that were opened."""
    opened: Moment
    """When it was opened."""
    until: Moment
    """When the access ends."""
    people: tuple[bytes, ...]
    """The keys of the two who opened it."""
    device: str | None
    """The name of the device at which it was opened."""
    open: bool
    """Whether the access still lasts."""
    finding: str
    """What its review found; empty before that."""
    overdue: bool
    """Nobody reviewed it in time."""


class Emergencies(PatientsAnswer):
    """Openings, the newest first."""

    emergencies: tuple[EmergencyRow, ...]


class Waiting(NotedAnswer, kw_only=True):
    """A colleague was asked, who has not agreed yet."""

    ask: bytes
    seconded: bool = False
    """False, since the colleague has not agreed yet."""


class Seconded(EmergencyRow, NotedAnswer, kw_only=True):
    """A colleague agreed, and the record is open."""

    ask: bytes
    seconded: bool = True
    """True, since the colleague agreed."""


class AskRow(Redacted, kw_only=True):
    """What a colleague asks."""

    ask: bytes
    patient: bytes
    patient_name: str
    name: str
    """The name of the colleague who asks."""
    person: bytes
    device: str | None
    """The name of the colleague's device."""
    place: str
    reason: Reason
    """Why the record should be opened."""
    categories: tuple[Category, ...]
    """The categories that would be opened."""
    until: Moment
    """When the request ends."""


class Asks(PatientsAnswer, Redacted):
    """Requests that nobody has seconded, the newest first."""

    asked: tuple[AskRow, ...]
