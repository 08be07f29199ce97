"""The words of FHIR's codes for times: units, days, parts of a day, and how often."""

from __future__ import annotations

from typing import Any, Final

UNITS: Final = {
    "s": "second",
    "min": "minute",
    "h": "hour",
    "d": "day",
    "wk": "week",
    "mo": "month",
    "a": "year",
}
DAYS: Final = {
    "mon": "Monday",
    "tue": "Tuesday",
    "wed": "Wednesday",
    "thu": "Thursday",
    "fri": "Friday",
    "sat": "Saturday",
    "sun": "Sunday",
}
PARTS_OF_DAY: Final = {
    "MORN": "in the morning",
    "MORN.early": "early in the morning",
    "MORN.late": "late in the morning",
    "NOON": "at noon",
    "AFT": "in the afternoon",
    "AFT.early": "early in the afternoon",
    "AFT.late": "late in the afternoon",
    "EVE": "in the evening",
    "EVE.early": "early in the evening",
    "EVE.late": "late in the evening",
    "NIGHT": "at night",
    "PHS": "after falling asleep",
    "HS": "before sleeping",
    "WAKE": "after waking",
    "C": "with meals",
    "CM": "with breakfast",
    "CD": "with lunch",
    "CV": "with dinner",
    "AC": "before meals",
    "ACM": "before breakfast",
    "ACD": "before lunch",
    "ACV": "before dinner",
    "PC": "after meals",
    "PCM": "after breakfast",
    "PCD": "after lunch",
    "PCV": "after dinner",
}
"""FHIR R4, EventTiming."""
OFTEN: Final = {
    "AM": "every morning",
    "BED": "before sleeping",
    "BID": "twice a day",
    "MO": "once a month",
    "PM": "every afternoon",
    "Q1H": "every hour",
    "Q2H": "every 2 hours",
    "Q3H": "every 3 hours",
    "Q4H": "every 4 hours",
    "Q6H": "every 6 hours",
    "Q8H": "every 8 hours",
    "QD": "once a day",
    "QID": "4 times a day",
    "QOD": "every other day",
    "TID": "3 times a day",
    "WK": "once a week",
}
"""HL7 v3, GTSAbbreviation, as far as FHIR R4 has it for a Timing."""


def counted(number: Any, unit: str) -> str:
    """A number of units of time, the unit by its UCUM code; empty if it is none."""
    word = UNITS.get(unit)
    return f"{number} {word}{'' if str(number) in ('1', '1.0') else 's'}" if word else ""
