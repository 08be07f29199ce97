"""What acts about quality answer. ``None`` is a number that nobody knows."""

from __future__ import annotations

from typing import Any

from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.values import Redacted

__all__ = ["Indicator", "Indicators", "Measures", "Score", "Waiting"]


class Score(Redacted, kw_only=True):
    """An indicator at one place, or at all of them together."""

    place: str
    numerator: int | None
    """The count; ``None`` if it is not known."""
    denominator: int | None
    """The total of which the count is a share; ``None`` if it is not known."""
    percent: float | None
    """The numerator as a percentage of the denominator."""
    peers: int = 0
    """Other places with half to twice as many visits."""
    peers_percent: float | None = None
    """Their numerators over their denominators."""
    misses_target: bool = False
    """Whether it misses the target."""


class Indicator(Redacted, kw_only=True):
    """A definition, with its scores."""

    name: str
    """The indicator's code."""
    title: str
    of: str
    """Of what it is a share, where the title does not say so."""
    version: str
    """Changes with the definition."""
    numerator: str
    """What is counted."""
    denominator: str
    """What the count is divided by."""
    better: str
    """``higher``, ``lower``, or empty if nobody said."""
    target: int | None
    """The target, if there is one."""
    target_confirmed: bool
    """Whether the target is a published norm."""
    source: str
    """Where the definition comes from."""
    total: Score
    places: tuple[Score, ...]
    in_report: bool = True
    """Whether the monthly report counts it: China's has no pentavalent vaccine."""


class Waiting(Redacted, kw_only=True):
    """Minutes from check-in to the recorded visit, as the upper ends of bands."""

    place: str
    visits: int | None
    """Those with a check-in."""
    median: str
    """``<=30`` or ``>240``; empty if unknown."""
    ninetieth: str
    """The wait that nine in ten did not exceed."""


class Indicators(PatientsAnswer, Redacted, kw_only=True):
    """A month's indicators."""

    place: str
    period: str
    first: str
    """The month's first day."""
    last: str
    """Its last day."""
    complete: bool
    """The month is over, and all places have counted everything."""
    notes: tuple[str, ...]
    report_days: int
    """So long after its week a report is in time."""
    report_days_confirmed: bool
    """Whether the days allowed for a report are a published norm."""
    indicators: tuple[Indicator, ...]
    waiting: tuple[Waiting, ...]
    """All places together, then each one."""


class Measures(PatientsAnswer, Redacted, kw_only=True):
    """Indicators as FHIR R4."""

    bundle: dict[str, Any]
    """A collection: each ``Measure``, and its ``MeasureReport`` for every place."""
