"""Temperatures as loggers write them. Pure."""

from __future__ import annotations

import re
from enum import Enum
from functools import lru_cache
from typing import Final

from p2pmed.functions.typed_numbers import CHARS_MAX, number_meanings


class Unit(Enum):
    """The temperature unit of a data logger's file, for files that do not state it."""

    CELSIUS = "celsius"
    FAHRENHEIT = "fahrenheit"

    def to_celsius(self, hundredths: int) -> int:
        """Convert hundredths of a degree in this unit to hundredths of a degree Celsius."""
        return round((hundredths - 3_200) * 5 / 9) if self is Unit.FAHRENHEIT else hundredths


_DEGREES: Final = re.compile(r"(.*?) ?(?:[°*o] ?)?([CF])?")
_BELOW_ZERO: Final = re.compile(r"\A(?:\(([\d.,]+)\)|([\d.,]+)-)\Z")
"""As a spreadsheet may write it: (0.6), and 0.6-."""


def temperature(cell: str) -> tuple[int, Unit | None] | None:
    """The hundredths of a degree in a cell, and the unit that stands with them."""
    return _temperature(cell) if len(cell) <= CHARS_MAX else None


@lru_cache(maxsize=2_048)
def _temperature(cell: str) -> tuple[int, Unit | None] | None:
    found = _DEGREES.fullmatch(cell)
    numbers = number_meanings(_BELOW_ZERO.sub(r"-\1\2", found[1].rstrip("°"))) if found else ()
    if found is None or not numbers:
        return None
    return round(numbers[0] * 100), {"C": Unit.CELSIUS, "F": Unit.FAHRENHEIT}.get(found[2])
