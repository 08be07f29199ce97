"""What acts about sums without names answer."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.medical.oversight.reports import NotCounted
from p2pmed.values import Redacted, Value

__all__ = ["Regression", "Sum", "SumAsked", "SumCell", "SumGiven", "SumList", "SumWork"]


class SumCell(Redacted, kw_only=True):
    """One number of a question."""

    cell: str
    """The cell's code."""
    label: str
    counts: str
    """What the clinics count for it, in the words of the report's spreadsheet."""
    total: int | None
    """``None`` while the sum is not done, and where it is hidden."""


class Regression(Redacted, kw_only=True):
    """y = intercept + slope * x over the people seen; ``None`` where it is hidden or undefined."""

    x: str
    """The independent variable: a row of the question, or ``age``."""
    y: str
    """The dependent variable: a row of the question."""
    people: int | None = None
    """How many people were counted."""
    slope: float | None = None
    """The slope."""
    intercept: float | None = None
    """The intercept."""


class Sum(Redacted, kw_only=True):
    """One question, and how far it has come."""

    id: bytes
    office: str
    """The place that asks."""
    purpose: str
    """Why it asks."""
    period: str
    state: str
    """``open``, ``closed``, ``done`` (and checked here), ``expired`` or ``refused``."""
    note: str
    """What it waits for, or why it is refused."""
    may_give: bool = False
    """Whether this device can give its numbers now."""
    may_close: bool = False
    """Whether this device can close the question now."""
    cells: tuple[SumCell, ...] = ()
    regression: Regression | None = None
    gave: tuple[str, ...] = ()
    """The places that have given; once it is closed, those in the total."""
    missing: tuple[str, ...] = ()
    """The places that have not answered."""
    incomplete: int = 0
    """How many of those who gave could not count all their records."""


class SumList(Redacted, kw_only=True):
    """The newest questions."""

    takes_part: bool
    """Whether this device takes part in sums."""
    clinics: int
    """How many could be asked now, as far as this device knows."""
    sums: tuple[Sum, ...]


class SumAsked(Written, kw_only=True):
    """A question was asked."""

    clinics: int
    """How many clinics are asked."""
    left_out: IgnoredContent


class SumGiven(Written, kw_only=True):
    """A clinic has contributed."""

    not_counted: NotCounted


class SumWork(Value, kw_only=True):
    """The types of the transactions that this device has just written."""

    written: tuple[str, ...]
    """Their transaction types."""
