"""What acts about reports answer."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.as_of import NewsGap
from p2pmed.functions.completeness import PatientsAnswer, reasons_from
from p2pmed.functions.incomplete import Incomplete
from p2pmed.functions.notes import NotedAnswer
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.medical.catalogue.choices import Meaning
from p2pmed.values import Moment, Redacted, Value

__all__ = [
    "Changed",
    "Coded",
    "Defined",
    "Delivered",
    "Delivery",
    "NotCounted",
    "NotDeducted",
    "PlaceReport",
    "Register",
    "RegisterLine",
    "Report",
    "ReportRow",
    "SavedFiles",
    "Signature",
    "Signed",
    "StockRow",
    "ToBeCoded",
    "Totals",
    "Uncoded",
    "UncountedCase",
    "UncountedCases",
]


class ReportRow(Redacted, kw_only=True):
    """One row of a report; ``None`` is a number that nobody knows."""

    row: str
    """The row's code."""
    label: str
    total: int | None
    """The row's total."""
    parts: dict[str, int | None]
    """By age and sex, as ``0-<5y:f``; ``?`` is unknown."""
    of: int | None
    """The total of the row of which it is a share."""
    percent: int | None
    """The total as a percentage of the row that it is a part of."""
    proposed: int = 0
    """So many of the total count by a proposal for words that wait to be coded."""
    count: str = ""
    """What the definition counts in it, such as ``cases`` or ``doses``."""


class StockRow(Value, kw_only=True):
    """One item in a period, in its smallest unit."""

    row: str
    """The row's code."""
    name: str
    """The item's name."""
    opening: int | None
    """The stock at the beginning."""
    received: int | None
    """What came in."""
    used: int | None
    """What was used."""
    discarded: int | None
    """What was thrown away."""
    sent: int | None
    """What went to other facilities."""
    returned: int | None
    """What went back to the supplier."""
    lost: int | None
    """What was written off as lost or stolen, less what was found."""
    carried: int | None
    """What was carried over: a later opening stock, or stock that a join moved to or from here."""
    adjusted: int | None
    """What counts found. A report that 0.9.0 or earlier signed has the last four here too."""
    closing: int | None
    """The stock at the end."""
    days_out: int | None
    """Days without any."""
    monthly: int | None
    """What 30 days with stock need."""
    order: int | None
    """How much to order."""


class NotDeducted(Redacted, kw_only=True):
    """A medicine that patients got without lowering the stock."""

    name: str
    """Empty for all that are on no list, or are closed."""
    times: int
    """How often it was given so."""


class NotCounted(Value, kw_only=True):
    """What a report may lack."""

    closed: int = 0
    """Records of this facility, written since the period began, that do not open on this device."""
    undated: int = 0
    """Records of this facility, written since the period began, that say no day."""
    unread: int = 0
    """Patients whose records are still being read."""
    phones: int = 0
    """Lists on phones that have not come back, and their visits that are in no record yet."""
    uncoded: int = 0
    """Reasons, diagnoses and tests of the period that wait under *To be coded*."""
    no_outcome: int = 0
    """Pregnancies that ended, and nobody recorded how."""
    no_cause: int = 0
    """Of outbreaks: cases that died, and nobody recorded of what."""
    proposed: int = 0
    """What is counted all the same, by a proposal for words that wait to be coded."""
    undiagnosed: int = 0
    """Positive tests for an illness that nobody has diagnosed or ruled out."""
    imported: int = 0
    """Diagnoses and positive tests that were imported, and not as this facility's own."""

    @property
    def is_whole(self) -> bool:
        """Whether every record of the period was read."""
        return not (self.closed or self.undated or self.unread or self.phones)

    def reasons(self) -> tuple[Incomplete, ...]:
        """Internal: why an answer with these counts may leave patients out."""
        awaited = (Incomplete.RECORDS_AWAITED,) if self.phones else ()
        return (*reasons_from(closed=self.closed, unread=self.unread), *awaited)


class UncountedCase(Redacted, kw_only=True):
    """Something that may be a case, and counts as none."""

    patient: bytes
    name: str
    """The patient's name."""
    day: str
    text: str
    """What the record says."""
    why: str
    """``undiagnosed`` or ``imported``, as in ``NotCounted``; or ``unclear``, of a test's result."""


class UncountedCases(PatientsAnswer, Redacted):
    """Those of a period, the newest first."""

    cases: tuple[UncountedCase, ...]


class Uncoded(Meaning, kw_only=True):
    """One wording that waits."""

    entries: int
    """How many entries have it."""
    patients: tuple[bytes, ...]
    """Those of its newest entries."""


class ToBeCoded(PatientsAnswer, Redacted, kw_only=True):
    """A facility's words that wait to be coded."""

    entries: int
    """How many entries wait."""
    lines: tuple[Uncoded, ...]
    more: int
    """Wordings after these."""


class Coded(Written, kw_only=True):
    """Words that were given a code."""

    entries: int
    """How many entries have these words."""


class Signature(Value, kw_only=True):
    """Who signed a report."""

    revision: int
    """The revision's number."""
    by: str
    """Who signed it."""
    at: Moment
    """When it was signed."""


class Changed(Redacted, kw_only=True):
    """A cell that differs from the signed report."""

    cell: str
    """The cell's code."""
    label: str
    signed: int | None
    """Its number in the signed report."""
    now: int | None
    """Its number now."""


class Report(PatientsAnswer, Redacted, kw_only=True):
    """A facility's week or month, as the records stand now."""

    period: str
    first: str
    """The period's first day."""
    last: str
    """Its last day."""
    is_over: bool
    is_starter: bool
    """No county has published a definition for it."""
    rows: tuple[ReportRow, ...]
    stock: tuple[StockRow, ...]
    not_counted: NotCounted
    signed: Signature | None
    changed: tuple[Changed, ...]
    needs_revision: bool
    """Whether it has changed since it was signed."""
    recounted: tuple[Changed, ...] = ()
    """Where this version would count otherwise than the one that signed; the rows are as signed."""
    not_deducted: tuple[NotDeducted, ...] = ()
    """What ``stock`` lacks; none where the facility keeps no stock."""
    absent: tuple[str, ...] = ()
    """The facility's computers whose part of the period may not have come."""
    gaps: tuple[NewsGap, ...] = ()
    """The times in the period for which a lost or restored computer's entries may be missing."""
    vaccines_left_out: tuple[str, ...] = ()
    """The vaccines of the schedule that have no row, in a report that counts others."""

    def _implied_reasons(self) -> tuple[Incomplete, ...]:
        return self.not_counted.reasons()


class RegisterLine(Redacted, kw_only=True):
    """One visit."""

    number: int
    """The line's running number."""
    day: str
    patient: bytes
    name: str
    """The patient's name."""
    village: str
    months: int | None
    """The age on that day."""
    sex: str
    attendance: str
    """``new`` or ``repeat``; empty for what was no visit."""
    tests: str
    """The tests, in words."""
    diagnoses: str
    """The diagnoses, in words."""
    treatment: str
    """What was given, in words."""
    referred: bool
    """Whether the patient was referred."""
    is_proposed: bool = False
    """It is behind the number only by a proposal for words that wait to be coded."""
    temperature: str = ""
    """In °C."""
    pressure: str = ""
    """Upper and lower, in mmHg."""
    prescribed: str = ""
    """Medicines for a pharmacy to hand out; ``treatment`` has those that were given here."""
    reason: str = ""
    """Why the patient came, if the visit has no diagnosis and that is not restricted."""


class Register(PatientsAnswer, Redacted, kw_only=True):
    """The visits of a period, or those behind one number."""

    period: str
    cell: str
    """The report's cell whose visits these are; empty for all."""
    lines: tuple[RegisterLine, ...]
    not_counted: NotCounted

    def _implied_reasons(self) -> tuple[Incomplete, ...]:
        return self.not_counted.reasons()


class Signed(Written, kw_only=True):
    """A report was signed."""

    period: str
    revision: int
    """The revision's number."""
    not_counted: NotCounted
    has_county: bool = True
    """Else it is signed for this facility alone."""
    gaps: tuple[NewsGap, ...] = ()
    """The times in the period for which a lost or restored computer's entries may be missing."""


class Defined(Written, kw_only=True):
    """A definition was published."""

    since: str
    """The first period for which it holds."""
    left_out: IgnoredContent


class PlaceReport(Redacted, kw_only=True):
    """What a county has of one place."""

    place: str
    state: str
    """``signed``; or, in no total: ``missing``, ``closed`` to this device, ``other_definition``."""
    signed: Signature | None = None
    not_counted: NotCounted | None = None
    cells: dict[str, int | None] | None = None
    """The report's numbers, by cell; ``None`` if they are not at hand."""
    gaps: tuple[NewsGap, ...] = ()
    """The times in the period for which a lost or restored computer's entries may be missing."""

    def reasons(self) -> tuple[Incomplete, ...]:
        """Internal: why a total may leave out patients of this place."""
        if self.state == "closed":
            return (Incomplete.NO_ACCESS,)
        if self.state != "signed" or self.gaps:
            return (Incomplete.RECORDS_AWAITED,)
        return self.not_counted.reasons() if self.not_counted else ()


class Totals(PatientsAnswer, Redacted, kw_only=True):
    """A county's week or month."""

    period: str
    first: str
    """The period's first day."""
    last: str
    """Its last day."""
    rows: tuple[ReportRow, ...]
    stock: tuple[StockRow, ...]
    places: tuple[PlaceReport, ...]

    def _implied_reasons(self) -> tuple[Incomplete, ...]:
        return tuple(reason for each in self.places for reason in each.reasons())


class SavedFiles(NotedAnswer, kw_only=True):
    """Files that were written."""

    files: tuple[str, ...]
    """Their paths."""
    notes: tuple[str, ...] = ()


class Delivery(Redacted, kw_only=True):
    """What came of one place's report at a DHIS2 server."""

    place: str
    state: str
    """``complete``; ``ready`` after a dry run; ``refused`` by the dry run, with nothing stored;
    ``differs`` after sending; ``stored``, and not marked complete; or ``not_sent``."""
    notes: tuple[str, ...] = ()
    """The server's conflicts, values that it holds otherwise, and numbers without an id."""


class Delivered(Redacted, kw_only=True):
    """What a DHIS2 server took."""

    period: str
    places: tuple[Delivery, ...]
    good: bool
    """Whether the server took everything."""
