"""What the acts of pathways answer."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.care.pathways.pathway_comparison import Compared
from p2pmed.values import Redacted, Value

__all__ = [
    "AllPathways",
    "Begun",
    "Deviating",
    "Deviations",
    "Due",
    "DuePerson",
    "Followed",
    "Pathway",
    "PossibleMember",
    "ProgrammeCounts",
    "ProgrammeList",
    "Programmes",
    "Progress",
]


class Pathway(Value, kw_only=True):
    """A pathway that is loaded."""

    url: str
    version: str
    title: str
    steps: int
    """How many steps it has."""
    unsupported: tuple[str, ...]
    """What of it is not understood here."""


class AllPathways(Value):
    """Every pathway that is loaded."""

    pathways: tuple[Pathway, ...]
    others: int = 0
    """Of a file that was loaded: resources of other types, which were left out."""


class Begun(Written, kw_only=True):
    """A patient is on a pathway from now on."""

    title: str
    """The pathway's title."""
    since: str
    """The first day on the pathway."""


class Followed(Redacted, kw_only=True):
    """One pathway of a patient."""

    title: str
    url: str
    since: str
    """The first day on the pathway."""
    steps: tuple[Compared, ...]
    deviations: tuple[str, ...]
    """Titles of the steps where care went another way."""
    loaded: bool = True
    """If not, this device lacks the pathway, and nothing is known of its steps."""


class Due(Redacted, kw_only=True):
    """A programme's form that a patient needs."""

    title: str
    form: str
    """Its address."""
    until: str
    """The last day for it; empty if there is none."""
    overdue: bool
    """Whether its last day has passed."""
    again: bool
    """The last form asked for an earlier follow-up than usual."""
    last: str
    """The day of the last one; empty if there is none."""


class DuePerson(Redacted, kw_only=True):
    """A line of a programme's list."""

    patient: bytes
    name: str
    """The patient's name."""
    phone: str
    due: Due


class PossibleMember(Redacted, kw_only=True):
    """Somebody whose illness of a programme is only a visit's reason, suspected or uncoded."""

    patient: bytes
    name: str
    """The patient's name."""
    code: str
    """The illness, in ICD-10."""


class ProgrammeCounts(Value, kw_only=True):
    """A programme's figures for a year, up to a day."""

    people: int
    """Who is on it that day, or had the current period's form this year and then died or moved."""
    left: int
    """Who else had a form this year and then died or moved; counted from ``forms`` on."""
    age_unknown: int
    """Who is left out because only the age could tell."""
    elsewhere: int
    """Who is left out as a visitor, or for having moved away without a form of this year."""
    done: int
    """Who has a form that counts for the current period."""
    due: int
    """How many patients are due."""
    overdue: int
    """How many of them are overdue."""
    forms: int
    """Filled in this year; for a programme without periods, ever."""
    managed: int
    """Who has one of those."""
    complete: int
    """Who has one that counts, and has missed no period of the year since their first."""
    judged: int
    """For whom a form of the year says whether the illness is under control."""
    at_goal: int
    """For whom the last such form says that it is."""


class ProgrammeList(Redacted, kw_only=True):
    """A programme with its counts, and who is due."""

    url: str
    title: str
    description: str
    """Who belongs, and on what sources that rests."""
    months: int
    """The length of a period; 0: its form is filled in once."""
    counts: ProgrammeCounts
    people: tuple[DuePerson, ...]
    """The first of those who are due, by their last day."""
    may_belong: tuple[PossibleMember, ...] = ()
    """The first of those who are in no count until somebody records the diagnosis."""


class Programmes(PatientsAnswer, Redacted, kw_only=True):
    """The programmes of this facility on a day."""

    day: str
    programmes: tuple[ProgrammeList, ...]
    closed: int
    """Records that do not open here: whoever is listed may have had the form."""
    unread: int
    """Patients who are still being read, and are in no figure yet."""


class Progress(NotedAnswer, Redacted):
    """Every pathway that a patient is on."""

    pathways: tuple[Followed, ...]
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word the patient's record is, and of which date."""
    due: tuple[Due, ...] = ()
    """The forms of programmes that the patient needs."""


class Deviating(Redacted, kw_only=True):
    """A patient whose care went another way than a pathway says."""

    patient: bytes
    name: str
    """The patient's name."""
    title: str
    """The pathway's title."""
    since: str
    """The first day on the pathway."""
    deviations: tuple[str, ...]
    """Titles of the steps where it did."""


class Deviations(PatientsAnswer, Redacted, kw_only=True):
    """Everybody whose care did, as far as records are open here."""

    people: tuple[Deviating, ...]
    closed: int
    """Patients whose records are closed here, or some of them."""
    not_loaded: tuple[str, ...] = ()
    """Titles of pathways that patients are on and this device lacks: they were not compared."""
