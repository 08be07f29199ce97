"""Text as Unicode 16.0 judges it, whatever version the running Python knows.

Python asks the Unicode table that it was built with: 14.0 in Python 3.11, 16.0 in 3.14. Members
on all of them must agree on what is signed and on how a name is searched, and permanently. So:

* a character that stood in 14.0 is the same in every later version (Unicode's stability policy:
  its normalisation and case folding never change), and the interpreter may be asked for it;
* what a newer character is comes from ``unicode_16.py``, frozen;
* what 16.0 does not assign is no letter and not printable, and never combines.

Rule of this file: pure and total. Implements ``spec/cbor.md``, section 6.
"""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator
from functools import cache
from itertools import accumulate, groupby
from typing import Final
from unicodedata import combining, decimal, is_normalized, normalize

from p2pmed.wire.unicode_16 import MARKS, PAIRS, RUNS, SEARCHED

_RUNS: Final = re.findall(r"([A-Za-z-])(\d*)", RUNS)
_KINDS: Final = "".join(kind for kind, _ in _RUNS)
_ENDS: Final = tuple(accumulate(int(count or 1) for _, count in _RUNS))


@cache
def _common() -> re.Pattern[str]:
    """Matches texts made of the long stretches of characters that stood in Unicode 14.0.

    Most texts have no others: one pass over them, and no character is looked up.
    """
    starts = (0, *_ENDS)
    runs = groupby(zip(_KINDS, starts, _ENDS, strict=False), lambda run: run[0] in "WPC")
    old = [[*run] for is_old, run in runs if is_old]
    ends = [(run[0][1], run[-1][2] - 1) for run in old]
    long = "".join(f"\\U{at:08x}-\\U{last:08x}" for at, last in ends if last - at > STRETCH_MIN)
    return re.compile(f"[{long}]*")


STRETCH_MIN: Final = 256


def _chars(encoded: str) -> str:
    return "".join(chr(int(code, 16)) for code in encoded.split("+") if code)


def _table(text: str) -> dict[str, str]:
    """From ``1C89:1C8A 16121:1611E+1611E``: characters by the one they belong to."""
    pairs = (item.split(":") for item in text.split())
    return {_chars(char): _chars(other) for char, other in pairs}


_MARKS: Final = {
    _chars(char): int(order) for char, order in (item.split(":") for item in MARKS.split())
}
_PARTS: Final = _table(PAIRS)
_WHOLE: Final = {pair: char for char, pair in _PARTS.items()}
_SEARCHED: Final = str.maketrans(_table(SEARCHED))


def _kind(char: str) -> str:
    return _KINDS[bisect_right(_ENDS, ord(char))]


def _is_old(char: str) -> bool:
    """Whether ``char`` stood in Unicode 14.0, which every supported Python knows."""
    return _kind(char) in "WPC"


def _all_old(text: str) -> bool:
    return bool(_common().fullmatch(text)) or all(map(_is_old, set(text)))


def is_word(char: str) -> bool:
    """Whether ``char`` is a letter or a digit."""
    return _kind(char) in "Ww"


def is_printable(text: str) -> bool:
    """Whether ``text`` is one line without control characters: as ``str.isprintable``."""
    return (
        text.isprintable() if text.isascii() else all(_kind(char) in "WPwp" for char in set(text))
    )


def printable(text: str) -> str:
    """``text`` without the characters that are not printable."""
    return text if is_printable(text) else "".join(char for char in text if _kind(char) in "WPwp")


def newer_apart(text: str) -> Iterator[tuple[bool, str]]:
    """The pieces of ``text``, and of each whether all of it stood in Unicode 14.0."""
    return ((old, "".join(piece)) for old, piece in groupby(text, _is_old))


def searched(newer: str) -> str:
    """Characters that came after 14.0 as search compares them."""
    return newer.translate(_SEARCHED)


def capitals(text: str) -> str:
    """``text.upper()``, but for letters that had no capital in Unicode 14.0."""
    if text.isascii():
        return text.upper()
    return "".join(up if all(map(_is_old, up := char.upper())) else char for char in text)


def digits(text: str) -> str:
    """The digits of ``text`` as 0 to 9, of every script that stood in Unicode 14.0."""
    return "".join(str(decimal(char)) for char in text if char.isdecimal() and _is_old(char))


# --- normalisation form C -------------------------------------------------------------------


def is_composed(text: str) -> bool:
    """Whether ``text`` may stand in what is read: NFC, newer characters being taken as they are.

    Python 3.11 took the newer ones so, and what it let its users sign stays valid. All that
    ``nfc_text`` returns passes.
    """
    if _all_old(text):
        return is_normalized("NFC", text)
    return all(is_normalized("NFC", piece) for old, piece in newer_apart(text) if old)


def nfc_text(text: str) -> str:
    """``text`` in Unicode 16.0's normalisation form C (UAX #15): how new text is written."""
    if _all_old(text):
        return normalize("NFC", text)
    ordered: list[str] = []
    for is_mark, run in groupby(_taken_apart(text), lambda char: _order(char) > 0):
        chars = list(run)
        ordered += sorted(chars, key=_order) if is_mark else chars
    return "".join(_put_together(ordered))


def _taken_apart(text: Iterable[str]) -> Iterator[str]:
    for char in text:
        if char in _PARTS:
            yield from _taken_apart(_PARTS[char])
        else:
            yield from normalize("NFD", char) if _is_old(char) else char


def _order(char: str) -> int:
    """The canonical combining class; 0 for what begins a new character."""
    return combining(char) if _is_old(char) else _MARKS.get(char, 0)


def _put_together(chars: Iterable[str]) -> list[str]:
    """Canonical composition (UAX #15, definition D117 of the Unicode Standard)."""
    found: list[str] = []
    start, before = -1, 0
    for char in chars:
        order = _order(char)
        if start >= 0 and (start == len(found) - 1 or before < order):
            whole = _joined(found[start], char)
            if whole:
                found[start] = whole
                continue
        if order == 0:
            start = len(found)
        before = order
        found.append(char)
    return found


def _joined(one: str, other: str) -> str:
    """The character that two are composed to; empty if there is none."""
    pair = one + other
    if not all(map(_is_old, pair)):
        return _WHOLE.get(pair, "")
    whole = normalize("NFC", pair)
    return whole if len(whole) == 1 else ""
