"""Units that people type behind a number: ours is understood, another is converted and asked about.

Rule: pure; a unit that nobody foresaw is no unit.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from decimal import Decimal
from typing import Final

_WITH_UNIT: Final = re.compile(r"(\d{1,5}(?:\.\d{1,3})?) ?([^\d\s][^\d]*)")

OURS: Final[Mapping[str, tuple[str, ...]]] = {
    "upper": ("mmhg",),
    "lower": ("mmhg",),
    "pulse": ("/min", "bpm", "a minute"),
    "breaths": ("/min", "a minute"),
    "temperature": ("c", "°c", "°", "cel", "celsius"),
    "oxygen": ("%",),
    "weight": ("kg", "kgs", "kilo", "kilos", "公斤"),
    "height": ("cm", "厘米"),
    "arm": ("cm", "厘米"),
    "sugar": ("mmol/l", "mmol"),
    "hba1c": ("%",),
}
"""By measurement, the spellings of its unit in ``usual.toml``, in small letters."""
OTHERS: Final[Mapping[str, Mapping[str, Callable[[Decimal], Decimal]]]] = {
    "temperature": dict.fromkeys(("f", "°f"), lambda value: (value - 32) * 5 / 9),
    "weight": {
        **dict.fromkeys(("g", "gr", "gram", "grams", "克"), lambda value: value / 1_000),
        **dict.fromkeys(("lb", "lbs", "pounds"), lambda value: value * Decimal("0.45359237")),
        "斤": lambda value: value / 2,
    },
    "height": {
        "m": lambda value: value * 100,
        **dict.fromkeys(("in", "inches"), lambda value: value * Decimal("2.54")),
    },
    "arm": {"mm": lambda value: value / 10},
    "sugar": dict.fromkeys(("mg/dl", "mg%", "mg"), lambda value: value / Decimal("18.02")),
    "hba1c": {"mmol/mol": lambda value: value * Decimal("0.0915") + Decimal("2.15")},
}


def without_unit(name: str, text: str) -> str:
    """``text`` without the measurement's own unit behind it."""
    found = _WITH_UNIT.fullmatch(text)
    return found[1] if found and _plain(found[2]) in OURS.get(name, ()) else text


def in_our_unit(name: str, text: str) -> Decimal | None:
    """What a number with another unit is in ours; ``None`` if it is none."""
    found = _WITH_UNIT.fullmatch(text)
    convert = OTHERS.get(name, {}).get(_plain(found[2])) if found else None
    return convert(Decimal(found[1])) if found and convert else None


def by_other_units(name: str, value: Decimal) -> Iterator[Decimal]:
    """What a number without a unit is in ours, if it was meant in each of the others."""
    return (convert(value) for convert in dict.fromkeys(OTHERS.get(name, {}).values()))


def _plain(unit: str) -> str:
    return unit.strip().casefold()
