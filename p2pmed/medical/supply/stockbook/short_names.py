"""Shorten a name to the 40 characters that a stock item's name may have. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Final

from p2pmed.medical.supply.medicines import code_for

NAME_CHARS_MAX: Final = 40
"""Of an item's name in the ledger."""
TAIL_CHARS_MAX: Final = 28
"""How much of its end a shortened name keeps, to differ from another."""
_STRENGTH: Final = re.compile(r"\d[\d.,]* ?[^\W\d]*%?(?: ?[/+] ?[\d.,]* ?[^\W\d]*%?)*")
"""The first number of a name, with its unit: ``250 mg/5 ml``."""


def shortened(name: str, others: Iterable[str] = ()) -> str:
    """Shorten an item's name to the stock book's limit, keeping the strength.

    ``…`` shows where the name was cut. It differs from how the names in ``others`` are shortened.
    """
    if len(name) <= NAME_CHARS_MAX:
        return name
    taken = {shortened(each).casefold() for each in others if each != name}
    return next((e for e in short_names(name) if e.casefold() not in taken), name)


def short_names(name: str, code: str = "", *, with_code: bool = False) -> Iterator[str]:
    """Yield ways to shorten a name, the best first. None keeps half of a number."""
    mark = f" ({code[:20] or code_for(name)[-6:]})"
    for end in (mark,) if with_code else (*_endings(name), mark):
        space = NAME_CHARS_MAX - len(end)
        start = name[:space] if len(name) <= space else name[: max(space - 1, 0)]
        if start != name:
            start = re.sub(r"[\d.,/ ]*$", "", start) + "…"
        if len(start + end) <= NAME_CHARS_MAX:
            yield start + end


def _endings(name: str) -> tuple[str, ...]:
    """What of its end a shortened name may keep."""
    words = name.split()
    strength = found[0] if (found := _STRENGTH.search(name)) else ""
    kept = strength if found and found.end() >= NAME_CHARS_MAX else ""
    kept = kept or (words[-1] if words[-1][:1].isdecimal() else "")  # a size, such as 2-0
    long_tail = name[-TAIL_CHARS_MAX - 1 :].partition(" ")[2]
    tails = (" ".join(words[-tail:]) for tail in (1, 2))
    return kept, long_tail if kept and kept in long_tail else "", "", *tails
