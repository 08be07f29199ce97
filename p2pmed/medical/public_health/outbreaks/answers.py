"""What the operations of ``node.outbreaks`` return. Days are written as ``2027-03-01``."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.incomplete import Incomplete
from p2pmed.functions.notes import NotedAnswer
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.medical.oversight.reports import NotCounted
from p2pmed.values import Moment, Redacted, Value


class Signal(Value, kw_only=True):
    """Cases in one village and week that reach a threshold."""

    illness: str
    label: str
    village: str
    week: str
    """Its Monday."""
    level: str
    """``look`` or ``warn``; empty if the rule needs earlier weeks that are not known."""
    cases: int
    """How many cases there are."""
    deaths: int
    """How many of them died."""
    rule: str
    """The threshold that is reached."""
    source: str
    """Where the threshold comes from."""
    written: Moment | None = None
    """When the last of its cases was written down; a county knows it only of its own."""
    proposed: int = 0
    """How many of the cases count only by a proposal for words that wait to be coded."""


class Alert(Value, kw_only=True):
    """A signal that somebody has raised, and what has become of it."""

    id: bytes
    place: str
    illness: str
    label: str
    village: str
    week: str
    """The first day of the week."""
    level: str
    """How grave the alert is."""
    cases: int
    """How many cases it reports."""
    deaths: int
    """How many deaths it reports."""
    standing: str
    """``unconfirmed`` by one place, ``provisional`` by two, or ``confirmed`` by the county."""
    raised: Moment
    """When it was raised."""
    verified: Moment | None
    """When it was first verified."""
    investigated: Moment | None
    """When it was first investigated."""
    closed: Moment | None
    """When it was closed."""
    outcome: str
    """Once it is closed: ``true``, ``false`` or ``unknown``."""


class Alerts(PatientsAnswer, kw_only=True):
    """Alerts that concern this place, the open ones first; and signals that nobody has raised."""

    alerts: tuple[Alert, ...]
    signals: tuple[Signal, ...] = ()
    overstated: tuple[Alert, ...] = ()
    """This place's open alerts that say more cases than it counts now."""
    is_shipped: bool
    """The thresholds are p2pmed's own, which no clinician has confirmed."""
    not_counted: NotCounted = NotCounted()

    def _implied_reasons(self) -> tuple[Incomplete, ...]:
        return self.not_counted.reasons()


class Tally(Value, kw_only=True):
    """The cases of a day or a week."""

    day: str
    cases: int | None
    """``None``: silence."""
    is_whole: bool
    """Whether every facility has counted all of it; else there may be more."""
    proposed: int = 0
    """How many of the cases count only by a proposal."""


class VillageWeeks(Value, kw_only=True):
    """One village's weeks, the oldest first."""

    village: str
    weeks: tuple[Tally, ...]


class Course(PatientsAnswer, kw_only=True):
    """One illness: its epidemic curve by day of onset, and the villages side by side."""

    illness: str
    label: str
    curve: tuple[Tally, ...]
    villages: tuple[VillageWeeks, ...]
    not_counted: NotCounted

    def _implied_reasons(self) -> tuple[Incomplete, ...]:
        return self.not_counted.reasons()


class CaseLine(Redacted, kw_only=True):
    """One line of a line list."""

    case: bytes
    """By which its contacts are listed."""
    patient: bytes
    name: str
    """The patient's name."""
    village: str
    months: int | None
    """The age in months."""
    sex: str
    onset: str
    """The day on which the illness began."""
    is_confirmed: bool
    """Whether the case is confirmed."""
    no_cause: bool = False
    """The patient has died, and nobody recorded of what."""
    is_proposed: bool = False
    """It counts only by a proposal for words that wait to be coded."""
    is_diagnosed: bool = False
    """Whether it is a clinical diagnosis, and not only a suspicion."""
    died: bool
    """Whether the patient died."""
    was_contact: bool
    """Whether the patient was listed as a contact before falling ill."""
    contacts: int
    """How many contacts the case has."""


class LineList(PatientsAnswer, kw_only=True):
    """The cases of one illness that this facility has seen."""

    illness: str
    label: str
    lines: tuple[CaseLine, ...]
    secret: int
    """Cases in closed parts of records: they are in no list, count or alert."""
    not_counted: NotCounted

    def _implied_reasons(self) -> tuple[Incomplete, ...]:
        return self.not_counted.reasons()


class Contact(Redacted, kw_only=True):
    """Somebody who was exposed to a case, and the days of the follow-up so far."""

    patient: bytes
    name: str
    """The patient's name."""
    address: str
    """Where the person lives."""
    case: bytes
    exposure: str
    """How the person was exposed."""
    exposed: str
    """The day of the last exposure."""
    until: str
    """The last day of the follow-up."""
    days: tuple[str, ...]
    """From the day after the exposure: ``well``, ``ill``, ``absent``, or empty without an entry."""
    state: str
    """``due`` today, ``seen`` today, ``ill``, ``case``, ``died``, ``completed``, ``lost``."""


class Contacts(PatientsAnswer, kw_only=True):
    """The contacts of one illness's cases."""

    contacts: tuple[Contact, ...]


class Published(Written, kw_only=True):
    """A table of thresholds was published."""

    left_out: IgnoredContent


class Sent(NotedAnswer, kw_only=True):
    """The weeks whose counts were sealed for the county, because they had changed."""

    weeks: tuple[str, ...]
    """The weeks that were sent."""
