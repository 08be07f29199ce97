"""Papers that a clinic prints on: sheets, and the rolls of receipt printers.

A roll has no length: its page is as long as what stands on it. Lengths are in points (1/72 inch).
"""

from __future__ import annotations

from typing import Final

from p2pmed.values import Value

ROLL_POINTS_MAX: Final = 14_400.0
"""The longest page that PDF viewers show (ISO 32000-1, Annex C): five metres."""


class Paper(Value, kw_only=True):
    """One paper."""

    width: float
    height: float
    margin: float
    code_side: float
    """The printed code: at least a third of a millimetre for each of its modules."""
    is_roll: bool = False
    """Then the code stands above the words, not beside them."""


def _roll(width: float, printed: float) -> Paper:
    margin = (width - printed) / 2
    return Paper(
        width=width, height=ROLL_POINTS_MAX, margin=margin, code_side=printed, is_roll=True
    )


PAPERS: Final = {
    "a4": Paper(width=595.28, height=841.89, margin=51.0, code_side=170.0),
    "letter": Paper(width=612.0, height=792.0, margin=51.0, code_side=170.0),
    "a5": Paper(width=419.53, height=595.28, margin=28.0, code_side=170.0),
    "80mm": _roll(226.77, 204.09),
    "58mm": _roll(164.41, 136.06),
}
"""By name. Of a roll 72 and 48 mm are printed: the heads have 576 and 384 dots."""
