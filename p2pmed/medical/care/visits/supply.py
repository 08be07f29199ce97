"""How long a medicine lasts, where the nurse wrote its amount and how much is taken a day.

Rule: pure. "60 tablets, 2 a day" is read; anything less plain says nothing, and nothing is guessed.
"""

from __future__ import annotations

import re
from typing import Final

_WORDS: Final = {"once": 1, "twice": 2}
_PIECES: Final = r"(?:tablets?|tabs?|capsules?|caps?|pills?)"
_AMOUNT: Final = re.compile(
    rf"\b(\d{{1,4}}) ?{_PIECES}\b(?! (?:a|per|each|every|daily|\d|once|twice))"
)
_DAILY: Final = re.compile(
    r"(?<!\d[.,/])\b(\d{1,2}|once|twice)"
    rf"(?: {_PIECES})? (?:a|per|each|every) (?:day|morning|evening|night)\b"
)
_STRENGTH: Final = re.compile(
    r"\b\d[\d.,/+ ]{0,32} ?(?:mg|g|mcg|µg|ug|ml|iu|units|%)(?!\w)|for \d+ days"
)
_MORE: Final = re.compile(
    r"[½¼¾]|\b(?:\d|half|quarter|times|daily|morning|noon|midday|evening|night|bedtime)"
)
"""What in the other words may say more of the dose."""


def days_of_supply(text: str) -> int | None:
    """Whole days; ``None`` unless the words say one amount and one daily dose."""
    text = text.lower()
    amounts, daily = _AMOUNT.findall(text), _DAILY.findall(text)
    others = _STRENGTH.sub("", _DAILY.sub("", _AMOUNT.sub("", text)))
    if len(amounts) != 1 or len(daily) != 1 or _MORE.search(others):
        return None
    dose = _WORDS.get(daily[0]) or int(daily[0])
    return int(amounts[0]) // dose if dose else None
