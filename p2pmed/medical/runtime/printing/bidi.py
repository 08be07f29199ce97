"""Right-to-left text as a pen draws it from left to right: letters joined, their order turned.

Rule of this file: pure, and only what the short lines of a sheet need of Unicode's bidirectional
algorithm (UAX #9). A line runs from left to right; a stretch of Hebrew or Arabic in it, with the
spaces and numbers between its words, is turned, and each number stays as it is. Arabic letters
are joined by Unicode's own presentation forms, which every font for Arabic has.

``python-bidi`` 0.7 follows the whole algorithm, which after an Arabic word draws 2026-03-01 as
01-03-2026 and parts 0.9 from its %. It also joins no letters, and is under the LGPL.
"""

from __future__ import annotations

import re
import unicodedata
from functools import cache
from typing import Final

KINDS: Final = {"L": "L", "R": "R", "AL": "R", "NSM": "M", "EN": "N", "AN": "N", "ET": "T"}
"""What counts of a character's direction: left, right, a mark on a letter, a digit, or a sign that
belongs to a number, such as % or °."""
SEPARATORS: Final = ".,:/-\u066b\u066c"
"""Inside a number; their kind is ``S``."""
STRETCH: Final = re.compile(r"R(?:[^L]*(?:[RM]|NT*))?")
PIECE: Final = re.compile(r"T{0,32}N+(?:SN+)*T*|.")
"""What is turned as a whole: a number with its signs, or one character."""
LETTER: Final = re.compile("\u0644[\u0622\u0623\u0625\u0627]|.", re.DOTALL)
"""Lam and alef are written as one."""
JOINED: Final = (range(0xFB50, 0xFBB2), range(0xFBD3, 0xFBEA), range(0xFBFC, 0xFC00))
"""Presentation forms of letters; what lies between are ligatures that nobody must write."""
USUAL: Final = range(0xFE80, 0xFEFD)
WAYS: Final = ("<isolated>", "<initial>", "<final>", "<medial>")
STRETCHER: Final = "\u0640"
BRACKETS: Final = str.maketrans("()[]{}<>«»", ")(][}{><»«")
PAIRS: Final = ("()", "[]", "{}", "«»")


def drawn(line: str) -> str:
    """``line`` in the order and the forms in which it is drawn from left to right."""
    if "R" not in _kinds(line):
        return line
    line = _joined(line)
    kinds, pieces, end = _paired(line, _kinds(line)), list[str](), 0
    for found in STRETCH.finditer(kinds):
        spans = [each.span() for each in PIECE.finditer(kinds, *found.span())]
        turned = (line[start:stop] for start, stop in reversed(spans))
        pieces += [line[end : found.start()], "".join(turned).translate(BRACKETS)]
        end = found.end()
    return "".join((*pieces, line[end:]))


def _kinds(line: str) -> str:
    return "".join(
        "S" if char in SEPARATORS else KINDS.get(unicodedata.bidirectional(char), " ")
        for char in line
    )


def _paired(line: str, kinds: str) -> str:
    """``kinds`` with one direction for both brackets of a pair: a stretch turns both or neither."""
    found, opened = list(kinds), list[tuple[int, bool]]()
    last = {"L": -1, "R": -1}
    for at, char in enumerate(line):
        if kinds[at] in last:
            last[kinds[at]] = at
        elif any(char == pair[0] for pair in PAIRS):
            opened.append((at, last["L"] > last["R"]))
        elif opened and line[opened[-1][0]] + char in PAIRS:
            start, follows_left = opened.pop()
            is_mirrored = not follows_left and last["L"] < start and last["R"] >= 0
            found[start] = found[at] = "R" if is_mirrored else "L"
    return "".join(found)


def _joined(line: str) -> str:
    """Arabic letters in the forms that they have beside their neighbours."""
    forms = _forms()
    letters = LETTER.findall(line)
    solid = [at for at, letter in enumerate(letters) if not unicodedata.combining(letter[0])]
    ways = [forms.get(letters[at], {}) for at in solid]
    for at, before, here, after in zip(solid, [{}, *ways], ways, [*ways[1:], {}], strict=False):
        from_before = "<initial>" in before and "<final>" in here
        to_after = "<initial>" in here and "<final>" in after
        letters[at] = here.get(WAYS[2 * from_before + to_after], letters[at])
    return "".join(letters)


@cache
def _forms() -> dict[str, dict[str, str]]:
    """For each letter, and for lam with alef, its forms by ``WAYS``."""
    found = {STRETCHER: dict.fromkeys(WAYS, STRETCHER)}
    for code in (code for codes in (*JOINED, USUAL) for code in codes):
        way, _, letters = unicodedata.decomposition(chr(code)).partition(" ")
        letter = "".join(chr(int(each, 16)) for each in letters.split())
        found.setdefault(letter, {}).setdefault(way, chr(code))
    return found
