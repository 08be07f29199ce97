"""What ``node.monitoring`` answers."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.medical.care.monitoring.resources import Measure
from p2pmed.medical.care.monitoring.thresholds import Urgency
from p2pmed.values import Moment, Redacted

__all__ = [
    "Advice",
    "AdviceLine",
    "AlarmedPatient",
    "AlarmedPatients",
    "DueReading",
    "HomeAlarm",
    "HomeReading",
    "HomeTrend",
    "Measure",
    "Monitored",
    "ReadingsSaved",
    "Urgency",
    "Watchlist",
]


class HomeReading(Redacted, kw_only=True):
    """One reading."""

    record: bytes
    measure: Measure
    """What was measured."""
    label: str
    text: str
    """The value with its unit; an impossible value is shown as it was received."""
    day: str
    at: Moment | None
    """When it was measured, if the time is known."""
    doubted: bool
    """Whether the reading is doubted."""
    device: str
    """The meter that gave it."""
    time_given: str = ""
    """A time that came with it and cannot be right: ``2026-12-26 23:30``, or a day."""
    note: str = ""
    """What a file or a device said beside it."""
    from_file: bool = False
    """Whether it came from a meter's file."""


class HomeAlarm(Redacted, kw_only=True):
    """Readings on which somebody must act."""

    patient: bytes
    name: str
    """The patient's name."""
    phone: str
    reading: HomeReading
    urgency: Urgency
    """How soon somebody must act."""
    action: str
    """What to do."""
    source: str
    """Where the rule comes from."""
    median: str
    """The median that raised a trend alarm, such as ``148/92 mmHg``; empty for other alarms."""
    more: int
    """Further readings that it stands for."""
    question: str = ""
    """What may have been meant, if the reading is in doubt."""
    notes: tuple[HomeReading, ...] = ()
    """Those of its readings that came with a note; one for each different note."""
    later: HomeReading | None = None
    """The newest reading of the same kind, if one came after those of the alarm."""


class DueReading(Redacted, kw_only=True):
    """What a patient is to measure next."""

    patient: bytes
    name: str
    """The patient's name."""
    phone: str
    measure: Measure
    """What is measured."""
    label: str
    every: int
    """Days."""
    due: str
    """The day on which it is due."""
    late: int
    """Days; 0 if it is not late."""


class AlarmedPatient(Redacted, kw_only=True):
    """A monitored patient with an unresolved alarm, and how soon a nurse must be told."""

    patient: bytes
    name: str
    """The patient's name."""
    urgency: Urgency
    """How soon somebody must act."""


class AlarmedPatients(PatientsAnswer, Redacted, kw_only=True):
    """The monitored patients with unresolved alarms, the most urgent first.

    Their readings are not included.
    """

    alarms: tuple[AlarmedPatient, ...]


class Watchlist(PatientsAnswer, Redacted, kw_only=True):
    """All open alarms, the most urgent first, and the readings that are late."""

    alarms: tuple[HomeAlarm, ...]
    late: tuple[DueReading, ...]
    unread: int
    """Patients whose records are still being read, and who may be missing."""


class HomeTrend(Redacted, kw_only=True):
    """The median of the 14 days up to the last reading, and of the 14 days before them."""

    measure: Measure
    """What was measured."""
    label: str
    until: str
    """The day of the last reading."""
    recent: str
    """The median of the last 14 days."""
    count: int
    """How many readings those days have."""
    before: str
    """The median of the 14 days before those; empty if they have no readings."""


class AdviceLine(Redacted, kw_only=True):
    """One piece of advice."""

    topic: str
    """What the advice is about."""
    text: str
    """The advice."""
    source: str
    """Where it comes from."""


class Advice(NotedAnswer, Redacted, kw_only=True):
    """Advice on food, movement and sleep."""

    lines: tuple[AdviceLine, ...]
    closed: bool
    """Whether records are closed to this reader, so that it may not fit."""
    unchecked: tuple[str, ...] = ()
    """Illnesses and medicines of which the advice knows nothing. For the staff: may be secret."""


class Monitored(NotedAnswer, Redacted, kw_only=True):
    """One patient's readings, the last taken first, and all that follows from them."""

    readings: tuple[HomeReading, ...]
    """The readings, sorted by when they were taken, the newest first."""
    trends: tuple[HomeTrend, ...]
    alarms: tuple[HomeAlarm, ...]
    plans: tuple[DueReading, ...]
    advice: Advice


class ReadingsSaved(Written, Redacted, kw_only=True):
    """Readings that were recorded."""

    saved: int
    """How many readings were new."""
    doubted: int
    """Of those, how many a person must look at."""
    known: int
    """So many were in the record already."""
    alarms: tuple[HomeAlarm, ...]
    """All that are open for this patient now."""
    left_out: IgnoredContent | None = None
    taken_back: int = 0
    """Of the known ones, how many had been corrected or retracted."""
