"""Curves such as an ECG: FHIR's SampledData as lines of an SVG picture.

Rule: a point stands where it was measured, by the resource's own period, factor and origin (FHIR
R4, SampledData); what it does not say, such as the unit, is not guessed. A second is ``SECOND``
wide, and half a millivolt as high as a fifth of a second is wide, as on ECG paper. Pure.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.observations import observations_in
from p2pmed.values import Redacted

SECOND: Final = 50
HEIGHT: Final = 72
MARGIN: Final = 6
POINTS_MAX: Final = 20_000
"""Of one lead: 40 seconds at 500 a second. The record itself keeps all."""
VOLTS: Final = {"mV": 1.0, "uV": 0.001, "µV": 0.001, "V": 1_000.0}
"""Units of UCUM in millivolts."""


class Curve(Redacted, kw_only=True):
    """One lead."""

    name: str
    lines: tuple[str, ...]
    """Points of polylines: a gap in the data begins a new one."""
    width: int
    height: int
    unit: str
    """As recorded; empty if it does not say."""
    is_paper: bool
    """Whether a square is 0.2 s and 0.5 mV; else only the time has a scale."""
    seconds: str
    is_cut: bool


def is_curve(members: Mapping[str, Any]) -> bool:
    """Whether a resource has a curve in it."""
    return next(_sampled(members), None) is not None


def curves(members: Mapping[str, Any]) -> list[Curve]:
    """Every curve of an Observation."""
    return [made for name, data in _sampled(members) if (made := _curve(name, data)) is not None]


def _sampled(members: Mapping[str, Any]) -> Iterator[tuple[str, dict[str, Any]]]:
    for part in observations_in(members):
        value = part.get("valueSampledData")
        if isinstance(value, dict):
            yield concept_text(part.get("code")), value


def _curve(name: str, data: Mapping[str, Any]) -> Curve | None:
    """``None`` if it has several dimensions, no period, or what is no number."""
    origin = data.get("origin")
    origin = origin if isinstance(origin, dict) else {}
    try:
        period_s = float(data["period"]) / 1_000
        factor, zero = float(data.get("factor", 1)), float(origin.get("value", 0))
        text = text_or_empty(data.get("data")).split()
        values = [None if word in "EUL" else zero + factor * float(word) for word in text]
    except KeyError, ValueError, TypeError:
        return None
    known = [value for value in values[:POINTS_MAX] if value is not None]
    if not known or period_s <= 0 or str(data.get("dimensions", "1")) != "1":
        return None
    unit = text_or_empty(origin.get("unit")) or text_or_empty(origin.get("code"))
    scale = VOLTS.get(text_or_empty(origin.get("code")) or unit, 0) * SECOND / 5 / 0.5
    spread = max(known) - min(known)
    height = min(max(HEIGHT, int(spread * scale) + 2 * MARGIN), 6 * HEIGHT) if scale else HEIGHT
    is_paper = bool(scale) and spread * scale <= height - 2 * MARGIN
    scale = scale if is_paper else (height - 2 * MARGIN) / (spread or 1)
    middle = (max(known) + min(known)) / 2
    return Curve(
        name=name,
        lines=tuple(_lines(values[:POINTS_MAX], period_s, scale, middle, height)),
        width=max(1, round(len(values[:POINTS_MAX]) * period_s * SECOND)),
        height=height,
        unit=unit,
        is_paper=is_paper,
        seconds=f"{len(text) * period_s:g}",
        is_cut=len(values) > POINTS_MAX,
    )


def _lines(
    values: list[float | None], period_s: float, scale: float, middle: float, height: int
) -> Iterator[str]:
    points: list[str] = []
    for number, value in enumerate([*values, None]):
        if value is None:
            if points:
                yield " ".join(points)
            points = []
            continue
        x, y = number * period_s * SECOND, height / 2 - (value - middle) * scale
        points.append(f"{x:.1f},{y:.1f}")
