"""What the acts about phones answer."""

from __future__ import annotations

from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.values import Moment, Redacted, Value

__all__ = ["CameBack", "LentList", "PhoneList", "PhoneLists", "SavedVisit", "WaitingVisit"]


class LentList(NotedAnswer, Redacted, kw_only=True):
    """A day's list that a phone may take now."""

    list: bytes
    code: str
    """For the slip: told this once."""
    until: Moment
    """When the list ends."""
    count: int
    """How many people it has."""


class PhoneList(Redacted, kw_only=True):
    """A list that was made for a phone."""

    list: bytes
    by: str
    """Who carries it."""
    count: int
    """How many people it has."""
    made: Moment
    """When it was made."""
    until: Moment
    """When it ends."""
    state: str
    """``offered``, ``taken``, ``back``, ``ended`` or ``over``."""


class PhoneLists(Value):
    """Lists of the last days, the newest first."""

    lists: tuple[PhoneList, ...]


class Alike(Redacted, kw_only=True):
    """Somebody here who may be whom a phone met."""

    patient: bytes
    name: str
    """The patient's name."""
    birth_date: str


class WaitingVisit(Redacted, kw_only=True):
    """A visit that a phone brought, and that is not in the records yet."""

    visit: bytes
    name: str
    """Empty if it cannot be read."""
    at: Moment
    """When the visit was."""
    by: str
    """Who made the visit."""
    text: str
    """What was recorded, in a line."""
    question: str
    """Why somebody must look at it; empty if nothing is unclear."""
    alike: tuple[Alike, ...] = ()


class SavedVisit(Redacted, kw_only=True):
    """One that is in the records now."""

    patient: bytes
    name: str
    """The patient's name."""
    visit: bytes
    check: tuple[str, ...]
    """What to look at: unusual numbers, danger signs, medicines against an allergy."""


class CameBack(PatientsAnswer, kw_only=True):
    """What became of the visits that phones brought."""

    saved: tuple[SavedVisit, ...] = ()
    waiting: tuple[WaitingVisit, ...] = ()
