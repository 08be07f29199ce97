"""What searches answer: for the requester, and for no log."""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.parameters import Says
from p2pmed.medical.patient.chart.record_status import Standing
from p2pmed.values import Redacted, Value

__all__ = [
    "Indexed",
    "PagedAnswer",
    "PeopleFound",
    "PersonFound",
    "PutOut",
    "RecordFound",
    "RecordsFound",
]

PAGE: Final = 100
PAGE_MAX: Final = 1_000
Limit: TypeAlias = Annotated[
    int, Says(help="the maximum number of results to list", limit=PAGE_MAX)
]
Cursor: TypeAlias = Annotated[
    str, Says(help="to continue a long list: the code at the end of the previous page", limit=128)
]


class PersonFound(Redacted, kw_only=True):
    """A patient whom this device may open and who fits what was asked."""

    patient: bytes
    score: int
    """0 to 100."""
    name: str
    """The patient's name."""
    birth_date: str
    gender: str
    died: str
    """A date, or ``yes``; empty where nothing says so."""
    why: tuple[str, ...]
    """What fits."""
    linked: int
    """So many other registrations are this person; erased ones do not count."""
    has_closed_correction: bool = False
    """Whether newer details than these are behind the patient's passphrase."""
    person: tuple[bytes, ...] = ()
    """All her linked registrations, sorted, as in the feed: ``person[0]`` is a key for her."""


class PeopleFound(PatientsAnswer, Redacted, kw_only=True):
    """People who fit, the surest first."""

    patients: tuple[PersonFound, ...]
    closed: int
    """People whom the index names for a name, sound, date or number, and who are closed here.

    They are not compared, so some may not fit; first letters name none of them.
    """
    more: bool
    """Whether more people fit than are listed."""
    note: str
    """What is wrong with the number that was typed."""
    unread: int = 0
    """People whom this search could not find yet, as after a large import: search again."""


class PagedAnswer(PatientsAnswer, kw_only=True):
    """One page of an answer about all patients."""

    more: bool
    """Whether another page follows."""
    cursor: str
    """Pass it to the same call for the next page; empty on the last one."""


class RecordFound(Redacted, kw_only=True):
    """A record with what was asked for."""

    patient: bytes
    record: bytes
    type: str
    """Its FHIR resource type."""
    text: str
    """Its diagnosis, medicine or test, in its own words."""
    day: str
    """Its FHIR date; empty if it has none."""
    standing: Standing
    """Whether it holds today, by the patient's chart."""
    restricted: bool
    """Whether it is restricted, so that letters and other facilities lack it."""


class RecordsFound(PagedAnswer, Redacted, kw_only=True):
    """Records with the code that was asked for."""

    records: tuple[RecordFound, ...]


class Indexed(Value, kw_only=True):
    """How much was indexed now, and which places have an index."""

    indexed: int
    """How much was indexed now."""
    places: tuple[str, ...]
    """The places that have an index."""


class PutOut(Written, kw_only=True):
    """New index keys without a device, and how much was indexed again."""

    indexed: int
    """How much was indexed again."""
