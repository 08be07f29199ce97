"""What ``node.outcomes`` answers."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.values import Redacted, Value

__all__ = ["OutcomeCourse", "OutcomeCourses", "OutcomeKept", "OutcomeRow", "OutcomeTable"]


class OutcomeRow(Value, kw_only=True):
    """The answers at one time. A pair is so many, of so many who answered that question."""

    place: str
    """Which operated, or began the rehabilitation."""
    kind: str
    """The kind of operation or rehabilitation."""
    time: str
    """The time after it at which patients were asked."""
    expected: int
    """All whose time has come, without those who died before they answered."""
    answered: int
    """How many patients answered."""
    percent: int | None
    """The response rate."""
    due: int
    """Can still be asked."""
    died: int
    """How many had died."""
    closed: int
    """Their records do not open here, so nobody here knows whether they answered."""
    pain: float | None
    """The mean."""
    pain_of: int
    """How many answered about pain."""
    better: tuple[int, int]
    """Pain fell by 2 or more since before."""
    works: tuple[int, int]
    """How many work again, and how many answered that."""
    regrets: tuple[int, int]
    """How many regret it, and how many answered that."""


class OutcomeTable(PatientsAnswer, kw_only=True):
    """Outcomes of this facility's patients."""

    rows: tuple[OutcomeRow, ...]
    closed: int
    """Records that do not open here; answers and rehabilitations may be among them."""


class OutcomeCourse(Redacted, kw_only=True):
    """An operation or a rehabilitation about which a patient can be asked."""

    course: bytes
    patient: bytes
    name: str
    """The patient's name."""
    phone: str
    title: str
    day: str
    """Empty while an operation is planned."""
    due: str
    """The time for which an answer is awaited now; else empty."""
    until: str
    """The last day for the questions that are due."""
    doubt: str = ""
    """What to find out before anybody is called."""


class OutcomeCourses(PatientsAnswer, Redacted, kw_only=True):
    """Operations and rehabilitations."""

    courses: tuple[OutcomeCourse, ...]


class OutcomeKept(Written, kw_only=True):
    """An answer that is in the record."""

    counts: str
    """For which time; empty if its day lies between two."""
