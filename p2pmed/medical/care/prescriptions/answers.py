"""What the acts of prescriptions answer."""

from __future__ import annotations

from typing import ClassVar

from p2pmed.functions.answers import Written
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.medical.care.prescriptions.rows import State
from p2pmed.medical.supply.medicines import RuleChange, Unit
from p2pmed.values import Redacted

__all__ = [
    "Ended",
    "Gave",
    "Given",
    "Holding",
    "Issued",
    "Line",
    "OnPaper",
    "Published",
    "Shown",
    "Waiting",
]


class Given(Redacted, kw_only=True):
    """Some of it that was handed over."""

    id: bytes
    day: str
    place: str
    quantity: int
    """How much was handed over."""
    medicine: str
    """Where it is another one than was prescribed."""
    reason: str
    """The reason that the pharmacy gave."""
    amount: str = ""
    """Of another strength, what was handed over: ``quantity`` counts the prescribed units."""


class Shown(NotedAnswer, Redacted, kw_only=True):
    """A prescription, for whoever fills it."""

    prescription: bytes
    number: str
    """For the telephone."""
    state: State
    """How the prescription stands today."""
    known: bool
    """Whether the ledger here has heard of it; else it is read from the sheet alone."""
    patient: str
    """The patient's name; empty if it is closed to this place."""
    birth_date: str
    medicine: str
    unit: Unit | None
    """What the medicine is counted in."""
    dose: str
    """How it is taken, in words."""
    directions: str
    """How to take it."""
    fixed: bool
    """Whether no other maker's may be given."""
    controlled: bool
    """Whether it is a controlled medicine."""
    quantity: int
    """Of one supply."""
    supplies: int
    """How many supplies it allows."""
    given: int
    """How much has been handed over."""
    left: int
    """Of the present supply; ``offered`` says how much of it this place may give."""
    due: str | None
    """From which day the next supply may be given."""
    written: str
    """The day on which it was written."""
    until: str
    """The last day on which it is valid."""
    pharmacy: str
    """The place that alone may fill it, if one is named."""
    holder: str
    """The place that is preparing it."""
    prescriber: str
    """Who wrote it."""
    clinic: str
    """Where it was written."""
    phone: str
    """The prescribing clinic's telephone number."""
    checked: tuple[str, ...]
    unchecked: tuple[str, ...]
    accepted: tuple[str, ...]
    """Warnings that the prescriber accepted."""
    gifts: tuple[Given, ...]
    why_not: str
    """Why nothing can be given here now; else empty."""
    days: int = 0
    """How long one supply lasts; 0 if nobody said."""
    needs_answer: bool = False
    """All of ``left`` is given only if a mesh answers that may be out of reach."""
    elsewhere: bool = False
    """The county has not answered this village: it may be cancelled, or given already."""
    offered: int = 0
    """That this place may give now: less than ``left`` where the prescriber's mesh cannot agree."""
    caution: str = ""
    """What to check about its prescriber first."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""


class Line(Redacted, kw_only=True):
    """A prescription in a list."""

    prescription: bytes
    number: str
    """The prescription's number."""
    state: State
    """How it stands today."""
    patient: str
    """The patient's name; empty if it is closed to this place."""
    medicine: str
    left: str
    """How much is left to give, with its unit."""
    until: str
    """The last day on which it is valid."""
    is_owed_late: bool = False
    """It has expired, and a pharmacy still owes ``left``: that needs a new prescription."""


class Waiting(PatientsAnswer, kw_only=True):
    """Prescriptions of this place that are not finished, the newest first."""

    prescriptions: tuple[Line, ...]
    more: int = 0
    """Older ones that are not listed."""
    has_closed_medicines: bool = False
    """Whether the patient may have others, under a key that this place lacks."""


class Issued(Written, kw_only=True):
    """A prescription that was written."""

    named: ClassVar[str] = "prescription"
    number: str
    """The prescription's number."""
    medicine: str
    quantity: str
    """Of one supply, in words."""
    supplies: int
    """How many supplies it allows."""
    until: str
    """The last day on which it is valid."""
    checked: tuple[str, ...]
    unchecked: tuple[str, ...]
    accepted: tuple[str, ...]
    """Warnings that the prescriber accepted."""
    code: str
    """What its sheet shows as a QR code."""
    closed: bool = False
    """It names a secret: of other places, only the pharmacy and whom the patient allows read it."""
    left_open: bool = False
    """Its medicine tells what it is for, and all who read the patient's medicines see it."""
    record_incomplete: bool = False
    """Older records were out of reach, so nothing was checked against them."""


class OnPaper(NotedAnswer, Redacted, kw_only=True):
    """What stands on the sheet of a prescription."""

    number: str
    """The prescription's number."""
    code: str
    """The text of the code that a pharmacy scans."""
    shown: Shown


class Holding(Written, kw_only=True):
    """That this place is preparing a prescription."""

    number: str
    """The prescription's number."""
    left: str
    """How much is left to give, with its unit."""


class Gave(Written, kw_only=True):
    """What was handed over, and what is owed."""

    gave: str
    """How much was handed over, with its unit."""
    owed: str
    """How much is still owed; empty if nothing."""
    due: str | None
    """The day on which the next supply is due."""
    alone: bool
    """Whether it was given without a connection: the box on the sheet is the only lock then."""
    unchecked: tuple[str, ...]
    """Of another medicine than prescribed: what nobody has compared with it, and what to ask."""
    dose: str = ""
    """How what was handed over is taken, for the label."""
    directions: str = ""
    """The label's further directions."""
    lots: tuple[str, ...] = ()
    """The lots from which it was taken."""
    warnings: tuple[str, ...] = ()
    """What to look out for on the shelf, such as a recalled lot beside them."""


class Ended(Written, kw_only=True):
    """That nothing more shall be given."""

    holder: str
    """A pharmacy that was preparing it: somebody must call there."""
    given: str
    """What the patient has of it; empty if nothing."""


class Published(Written, kw_only=True):
    """Rows of a table of medicines."""

    substances: int
    """How many substances were published."""
    unconfirmed: int
    """For which nobody answers."""
    undefined: tuple[str, ...] = ()
    """Groups and medicines that rows refer to, and that have no row."""
    left_out: IgnoredContent | None = None
    changes: tuple[RuleChange, ...] = ()
    """What became of each clinical rule that it names."""
