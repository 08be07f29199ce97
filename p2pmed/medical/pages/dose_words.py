"""Amounts and doses, which prescriptions say in English, in the words of another language.

Rule: only what is said exactly as prescriptions say it is translated; all else stays as it was
written, and the page shows the English beside a translated dose.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from gettext import NullTranslations
from typing import Final

from p2pmed.medical.supply.medicines.quantities import Unit

UNITS: Final = {
    unit.value: (f"%(num)s {unit.value}", f"%(num)s {unit.value}s")
    for unit in Unit
    if unit is not Unit.ML
}
"""One and several of each; a millilitre is written alike everywhere."""
GOODS: Final = {
    word: (f"%(num)s {one}", f"%(num)s {several}")
    for one, several in {
        **{each: f"{each}s" for each in ("bag", "bottle", "dose", "pack", "pair", "piece", "vial")},
        "box": "boxes",
    }.items()
    for word in (one, several)
}
"""The same of what lies in a store, such as ``200 pieces (2 boxes)``."""
OFTEN: Final = ("once", "twice", "%(times)s times")
HOW_OFTEN: Final = tuple(
    f"%(amount)s {often} {on}"
    for on in (
        "a day",
        "on one day a week: NOT every day",
        "on one day in %(days)s: NOT every day",
    )
    for often in OFTEN
)
"""Sentences with blanks: the amount, how many times, and in how many days."""
_AMOUNT: Final = re.compile(rf"([\d.,/]*[¼½¾]?)[ \u00a0]({'|'.join(UNITS)})s?")
_ANY_AMOUNT: Final = re.compile(rf"\b\d+[ \u00a0](?:{'|'.join(UNITS)})s?\b")
_COUNTED: Final = re.compile(rf"(\d+)[ \u00a0]({'|'.join(GOODS)})\b")
_STORED: Final = re.compile(rf"{_COUNTED.pattern}(?: \({_COUNTED.pattern}\))?")
_DOSE: Final = re.compile(
    r"(?P<amount>\S+[ \u00a0]\w+) (?P<often>once|twice|(?P<times>\d+) times)"
    r" (?P<on>a day|on one day a week: NOT every day|on one day in (?P<days>\d+): NOT every day)"
)


def amount_in(words: NullTranslations, text: str) -> str:
    """``2 tablets``, or ``200 pieces (2 boxes)``; anything else as it is."""
    if _STORED.fullmatch(text):
        return _COUNTED.sub(lambda found: _goods_in(words, found), text)
    found = _AMOUNT.fullmatch(text)
    if found is None or not found[1]:
        return text
    one, many = UNITS[found[2]]
    count = int(found[1]) if found[1].isdecimal() else 1
    said = words.ngettext(one, many, count)
    if "%(num)s" not in said and not found[1].isdecimal():  # "a tablet" is no half of one
        said = words.ngettext(one, many, 100)
    return said.replace("%(num)s", found[1]).replace(" ", "\u00a0")


def amounts_in(words: NullTranslations, text: str) -> str:
    """A sentence whose amounts are said in the language, too."""
    return _ANY_AMOUNT.sub(lambda found: amount_in(words, found[0]), text)


def _goods_in(words: NullTranslations, found: re.Match[str]) -> str:
    said = words.ngettext(*GOODS[found[2]], int(found[1]))
    return said.replace("%(num)s", found[1]).replace(" ", "\u00a0")


def dose_in(words: NullTranslations, text: str) -> tuple[str, str]:
    """``2 tablets twice a day``, and the sentence with blanks from which that was made; both are
    empty if it is no such sentence, or has no translation.
    """
    found = _DOSE.fullmatch(text)
    if found is None:
        return "", ""
    often = "%(times)s times" if found["times"] else found["often"]
    on = found["on"].replace(f"in {found['days']}:", "in %(days)s:")
    english = f"%(amount)s {often} {on}"
    said = words.gettext(english)
    if said == english:
        return "", ""
    return said % {**found.groupdict(), "amount": amount_in(words, found["amount"])}, english


def sentences() -> Iterator[str | tuple[str, str]]:
    """All of them, for translators."""
    yield from UNITS.values()
    yield from dict.fromkeys(GOODS.values())
    yield from (f"{unit}s" for unit in UNITS)
    yield from HOW_OFTEN
