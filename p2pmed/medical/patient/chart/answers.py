"""What ``node.charts`` answers."""

from __future__ import annotations

from decimal import Decimal

from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.patient.chart.family import Relative
from p2pmed.medical.patient.chart.sources import FactState
from p2pmed.medical.patient.search import PagedAnswer, RecordFound
from p2pmed.values import Redacted

__all__ = [
    "ChartFact",
    "ChartLine",
    "ChartList",
    "ChartMatch",
    "ChartMatches",
    "LatestValue",
    "NewestMatch",
    "NewestMatches",
    "NewestRecord",
    "PatientChart",
]


class ChartFact(Redacted, kw_only=True):
    """How much is known of something, and from which records."""

    state: FactState
    """``known``: It is recorded. ``none``: It is known not to apply. ``unknown``: The records do
    not say.
    """
    records: tuple[bytes, ...] = ()
    """The ids of the records that say so."""


class ChartLine(ChartFact, kw_only=True):
    """An allergy, an illness or a medicine."""

    text: str
    """What it is, in words."""
    day: str
    """Of its newest record, as a FHIR date; empty if none says."""
    until: str = ""
    """Of a medicine: the day on which what was handed out is used up."""
    ran_out: bool = False
    """Of a medicine: that day has come, and nobody has stopped the treatment."""
    restricted: bool = False
    """Whether its newest record is restricted, so that letters and other facilities lack it."""


class ChartList(ChartFact, kw_only=True):
    """What holds today, the newest first. ``records`` are those that say that there is none."""

    lines: tuple[ChartLine, ...]
    stopped: tuple[ChartLine, ...] = ()
    """Of medicines: those that a later allergy bars, until somebody records their stop."""


class PatientChart(NotedAnswer, Redacted, kw_only=True):
    """What is true of a patient today."""

    patient: bytes
    name: str
    """The patient's name."""
    gender: str
    birth_date: str
    months: tuple[int, int] | None
    """The youngest and the oldest that the patient can be."""
    died: str
    """A FHIR date, ``yes``, or empty."""
    death: ChartFact
    """Whether the patient is known to have died, and from which records."""
    death_recorded_at: str = ""
    """The place that recorded the death, if that is another facility."""
    pregnancy: ChartFact
    """Whether the patient is known to be pregnant, and from which records."""
    weeks: int | None
    """The weeks of a pregnancy, if they are known."""
    weight: ChartFact
    """Whether a weight is known, and from which records; its value is ``grams``."""
    grams: int | None
    """The last weight."""
    weighed: str
    """The day of that weight."""
    weigh_again: bool
    """Whether that weight should be taken again."""
    must_not_have: ChartList
    """What must not be given: allergies, serious reactions, and orders not to give."""
    problems: ChartList
    """The patient's current diagnoses."""
    medicines: ChartList
    """The medicines that the patient takes now."""
    closed: bool
    """Whether records are closed to this reader: any list may then lack something."""
    age: tuple[int, str] | None = None
    """As people say it: so many ``years``, ``months`` or ``days``, or ``about`` so many years."""
    weeks_after: int | None = None
    """Completed weeks since a birth or a loss, while the danger signs of a pregnancy still hold."""
    outcome: str = ""
    """Of a pregnancy that has just ended: ``birth``, ``loss`` or ``unknown``."""
    ask_outcome: bool = False
    """Whether a pregnancy must be over, and nothing says how it ended."""
    due: str = ""
    """The expected day of birth; empty unless a pregnancy's last period is known."""
    overdue: bool = False
    """Whether a pregnancy has reached 41 weeks."""
    relatives: tuple[Relative, ...] = ()
    missing: int = 0
    """Entries that are damaged on this device: any list may then lack something."""
    awaited: bool = False
    """Whether entries may not have come to this village, or may be lost in a gap; likewise."""
    has_closed_medicines: bool = False
    """Whether she may have prescriptions that are closed here, such as a referral's."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""
    erased: bool = False
    """Whether this registration was erased: only what linked ones say is left."""
    has_waiting_change: bool = False
    """Whether a change by a computer that has left the clinic waits for an administrator."""
    has_closed_correction: bool = False
    """Whether newer details than these are behind the patient's passphrase."""
    earlier_namesakes: tuple[bytes, ...] = ()
    """Registrations that may be hers, and had not come when a replacement laptop made this one."""


class ChartMatch(Redacted, kw_only=True):
    """A person whose chart has the diagnosis or medicine that was asked for."""

    patient: bytes
    person: tuple[bytes, ...]
    """All her linked registrations, sorted, as in the feed: ``person[0]`` is a key for her."""
    name: str
    """The patient's name."""
    birth_date: str
    gender: str
    records: tuple[RecordFound, ...]
    """The records that say so, the newest first. A suspicion's ``standing`` is not sure."""
    weeks: int | None = None
    """If pregnancy was asked for: its completed weeks, where the chart knows them."""
    due: str = ""
    """Likewise, the expected day of birth."""


class ChartMatches(PagedAnswer, Redacted, kw_only=True):
    """The people who have a diagnosis or a medicine now, each once."""

    patients: tuple[ChartMatch, ...]
    counts_as: tuple[str, ...]
    """What the question was taken to mean; empty if only the same words or code could match."""
    has_uncoded: bool
    """Whether some patient has one in words that nobody has coded yet: only they find it."""


class NewestMatch[T](Redacted, kw_only=True):
    """A person whose newest record of an application's type has the values that were asked for."""

    patient: bytes
    person: tuple[bytes, ...]
    """All her linked registrations, sorted, as in the feed: ``person[0]`` is a key for her."""
    name: str
    """The patient's name."""
    birth_date: str
    gender: str
    died: str
    """A FHIR date, ``yes``, or empty."""
    record: bytes
    """The record's id, which ``patients.amend`` takes."""
    day: str
    """The record's FHIR date."""
    typed: T
    """The record, as a value of the class that was asked for."""
    is_sure: bool
    """False if two laptops corrected the record apart, or a later entry of hers is closed here."""
    restricted: bool
    """Whether the record is restricted, so that letters and other facilities lack it."""


class NewestMatches[T](PagedAnswer, Redacted, kw_only=True):
    """The people whose newest record of an application's type has some values, each once."""

    patients: tuple[NewestMatch[T], ...]


class NewestRecord[T](NotedAnswer, Redacted, kw_only=True):
    """One patient's newest record of an application's type."""

    state: FactState
    """``known``; ``maybe`` if two laptops corrected it apart, or a later one may be closed here or
    not have come; without one ``unknown`` or ``closed``."""
    typed: T | None = None
    """The record, as a value of the class that was asked for."""
    record: bytes = b""
    """The record's id, which ``patients.amend`` takes."""
    day: str = ""
    """The record's FHIR date."""
    restricted: bool = False
    """Whether the record is restricted, so that letters and other facilities lack it."""


class LatestValue(NotedAnswer, Redacted, kw_only=True):
    """A patient's latest value of a measurement or a test."""

    state: FactState
    """``known``; ``maybe`` for a preliminary value; without one ``unknown`` or ``closed``."""
    counts_as: str
    """What the question was taken to mean; empty if only the same words or code could match."""
    text: str = ""
    """The value in words, such as ``71.5 kg`` or ``negative``."""
    value: Decimal | None = None
    """The number as it was recorded, if it is one."""
    unit: str = ""
    """The number's unit, which may differ from record to record."""
    comparator: str = ""
    """Such as ``<``, if the number is only a bound."""
    day: str = ""
    """When it was measured, as a FHIR date; empty if the record does not say."""
    record: bytes | None = None
    restricted: bool = False
    """Whether its record is restricted, so that letters and other facilities lack it."""
    closed: bool
    """Whether records are closed to this reader or have not come: a later value may be there."""
