"""Reads how many tablets a box holds from a cell such as ``0.5g*12片*2板``. Pure."""

from __future__ import annotations

import re
from math import prod
from typing import Final

from p2pmed.medical.supply.medicines.quantities import MASSES, SWALLOWED, Unit, in_symbols, unit_in
from p2pmed.medical.supply.products import singular
from p2pmed.values import Value

_TIMES: Final = re.compile(r" ?[*×＊xX] ?(?=\d)")
_FACTOR: Final = re.compile(r"([1-9]\d{0,3}) ?([^\W\d]*)(?:/\D*)?")


class PackSize(Value):
    """The contents of one box of tablets or capsules."""

    strength: str
    count: int
    unit: Unit
    parts: tuple[str, ...]
    """The cell's words for what is inside the box, such as ``tablet`` and ``strip``."""

    def is_part(self, word: str) -> bool:
        """Whether a unit, such as ``strip``, is smaller than the whole box."""
        return bool(word) and singular(word.casefold()) in self.parts


def pack_size(cell: str) -> PackSize | None:
    """Parse a pack size such as ``250 mg x 24 caps``; ``None`` if the cell is not one."""
    strength, *rest = _TIMES.split(cell)
    factors = [found for each in rest if (found := _FACTOR.fullmatch(each))]
    units = [unit for each in factors if (unit := unit_in(each[2])) and unit in SWALLOWED]
    if len(units) != 1 or len(factors) != len(rest) or not has_strength(strength):
        return None
    parts = tuple(singular(each[2].casefold()) for each in factors)
    return PackSize(strength, prod(int(each[1]) for each in factors), units[0], parts)


def has_strength(text: str) -> bool:
    """Whether a text states a medicine's strength, such as ``250 mg`` or ``100 IU``."""
    return bool(re.search(rf"\d ?(?:{MASSES}|iu)\b", in_symbols(text), re.IGNORECASE))
