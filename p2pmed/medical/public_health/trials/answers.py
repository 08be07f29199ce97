"""What ``node.trials`` answers."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.values import Redacted, Value

__all__ = [
    "SafetyReport",
    "SafetyReports",
    "Trial",
    "TrialChecked",
    "TrialCounts",
    "TrialGap",
    "TrialList",
    "TrialParticipant",
    "TrialParticipants",
    "TrialProtocol",
    "TrialRevealed",
    "TrialVersion",
    "TrialVisit",
    "TrialWritten",
]


class TrialCounts(Value, kw_only=True):
    """The flow of case forms, one for each participant and visit."""

    enrolled: int = 0
    """Participants enrolled."""
    due: int = 0
    """Committed, missing or silent."""
    committed: int = 0
    """Forms committed to the ledger."""
    missing: int = 0
    """Declared missing, with a reason."""
    silent: int = 0
    """Forms that are over 7 days late, and were not declared missing."""
    awaited: int = 0
    """Forms that can still come in time."""
    withdrawn: int = 0
    """Not due, because the participant had left."""
    late: int = 0
    """Forms committed late."""
    corrected: int = 0
    """Forms that were corrected."""
    retracted: int = 0
    """Entries of any kind that their site took back; they are revealed all the same."""
    unconsented: int = 0
    """Without a consent to their version, or without its approval."""
    revealed: int = 0
    """Forms that were revealed."""
    withheld: int = 0
    """Forms committed, but left out of what was revealed."""
    erased: int = 0
    """Forms that were erased."""
    other_withheld: int = 0
    """Protocols, consents, reasons, safety reports, and what was retracted."""
    unenrolled: int = 0
    """Enrolments that their site took back; they are not among ``enrolled``."""
    conflicting: int = 0
    """With forms from two devices, of which neither corrects the other; not among ``corrected``."""


class TrialGap(Value, kw_only=True):
    """A form that is silent or withheld."""

    participant: str
    visit: int
    """The visit's number."""
    state: str
    """Whether the form is silent or withheld."""


class TrialVersion(Value, kw_only=True):
    """A version of protocol, form and consent."""

    number: int
    """The version's number."""
    day: str
    reason: str
    """Why it was written."""
    approved: bool
    """Whether the board has approved it."""
    enrolled_before: int
    """So many were enrolled when it was written."""


class Trial(Value, kw_only=True):
    """All that any member can know of a trial."""

    trial: bytes
    title: str
    sponsor: str
    """The sponsor's name."""
    board: str
    """The ethics board's name."""
    sites: tuple[str, ...]
    """The places that take part."""
    state: str
    """``registered``, ``enrolling``, ``closed`` to new participants, ``overdue``, ``revealed`` by
    the sponsor, or ``opened`` with the holders' shares."""
    promised: str
    """The day by which all its data will be revealed."""
    visits: tuple[int, ...]
    """The days after enrolment on which a form is due."""
    versions: tuple[TrialVersion, ...]
    holders: tuple[tuple[str, bool], ...]
    """Each name, and whether it has checked its share."""
    released: int
    """How many holders have given their share."""
    safety: int
    """How many safety reports there are."""
    forwarded: int
    """How many of them were passed on to the regulator."""
    counts: TrialCounts
    gaps: tuple[TrialGap, ...]
    may: tuple[str, ...]
    """The acts that this device can do now."""
    is_whole: bool
    """Whether this device fetches the logs of all places."""


class TrialList(Value, kw_only=True):
    """Trials, the newest first."""

    trials: tuple[Trial, ...]


class TrialChecked(Value, kw_only=True):
    """A revealed file, held against the ledger."""

    title: str
    good: bool
    """Nothing is withheld, changed or added."""
    is_announced: bool
    """The ledger has this file's hash."""
    changed: int
    """How many of its items differ from the ledger."""
    added: int
    """How many of its items the ledger does not know."""
    newer: int = 0
    """Entries that it lacks and that were committed after it was announced."""
    counts: TrialCounts
    gaps: tuple[TrialGap, ...]


class TrialRevealed(Written, kw_only=True):
    """A file that was announced."""

    items: int
    """How many items it holds."""
    unopened: int
    """Erased, or not sealed as they should be."""


class TrialProtocol(Redacted, kw_only=True):
    """A version's texts."""

    version: int
    protocol: str
    """Empty except at the sponsor and the board."""
    consent: str
    """The text to which a participant agrees."""


class TrialVisit(Value, kw_only=True):
    """A visit of the schedule."""

    number: int
    """The visit's number."""
    day: str
    state: str
    """Its form is ``committed``, ``missing``, ``withdrawn``, ``silent`` or ``awaited``."""
    before_withdrawal: bool = False
    """The participant has withdrawn since, and its form may still be typed in."""
    before_version: bool = False
    """It was planned before the version that the participant has not consented to yet."""


class TrialWritten(Value, kw_only=True):
    """An entry of a participant that can be retracted, or was."""

    entry: bytes
    what: str
    """What kind of entry it is."""
    visit: int
    """0 if it is of none."""
    day: str
    retracted: bool
    """Whether it was retracted."""
    participant: str = ""
    """The later number under which it stands, if the person was enrolled twice."""
    by: str = ""
    """The name of the device that wrote it."""


class TrialParticipant(Redacted, kw_only=True):
    """A participant, as their site knows them."""

    participant: str
    patient: bytes | None
    """``None`` where this device may not know."""
    name: str
    """The patient's name."""
    version: int
    """To which they consented; 0 after a withdrawal."""
    must_consent: bool
    """Whether the participant has to consent to a newer version."""
    must_report: bool = False
    """The record has a death or a serious side effect, and no safety report has followed it."""
    report_since: str = ""
    """The day of the first such event, as exactly as the record has it."""
    is_overdue: bool = False
    """That day was before yesterday."""
    same_as: str = ""
    """The earlier participant who is the same person: linked later, or enrolled twice."""
    visits: tuple[TrialVisit, ...]
    entries: tuple[TrialWritten, ...] = ()
    has_died: bool = False
    """The record says so, and the trial has no withdrawal yet."""
    typed_twice: tuple[int, ...] = ()
    """Visits with forms from two devices, of which neither corrects the other."""
    has_closed_link: bool = False
    """A linked registration does not open here: it may have a serious event, or be enrolled too."""


class TrialParticipants(PatientsAnswer, Redacted, kw_only=True):
    """This site's participants, and those of other sites whose safety report it can see is owed."""

    participants: tuple[TrialParticipant, ...]


class SafetyReport(Redacted, kw_only=True):
    """An adverse event in a trial."""

    report: bytes
    trial: bytes
    title: str
    """The trial's title."""
    participant: str
    day: str
    grade: str
    """How grave the event is."""
    text: str
    """Empty if it does not open."""
    until: str
    """When the regulator must have it; empty if it is expected or not serious."""
    forwarded: bool
    """Whether it was passed on to the regulator."""
    overdue: bool
    """Whether passing it on is late."""
    may_forward: bool
    """Whether this device can mark it as passed on."""
    retracted: str = ""
    """Why its site took it back; ``?`` if the reason does not open. It then has no deadline."""
    began: str = ""
    """The day of the event, if the site gave it; ``day`` is that of the report."""


class SafetyReports(PatientsAnswer, Redacted, kw_only=True):
    """Safety reports for this sponsor or board, the most pressing first."""

    reports: tuple[SafetyReport, ...]
