"""The lists of a chart that a referral takes along and keeps current."""

from __future__ import annotations

from enum import StrEnum


class ChartPart(StrEnum):
    """A part of the chart that goes with every referral unless it is left out."""

    ALLERGIES = "allergies"
    MEDICINES = "medicines"
    ILLNESSES = "illnesses"
