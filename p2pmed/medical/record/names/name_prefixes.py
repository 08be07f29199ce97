"""First letters of names, in any script: who types *wan* means Wang Mei, and 王梅.

Rule of this file: pure and total. Latin, Cyrillic and Arabic letters are compared as
``name_spelling.py`` spells them; Chinese characters as they are typed, wherever they stand in a
name, and by their readings. Each word that is asked for begins another word of one writing of the
name: *wang w* is Wang Wei, and not Wang Mei. The initials of a Chinese name are one more writing:
*wjg* is 王建国.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import groupby
from typing import Final

from p2pmed.medical.record.names.name_spelling import pieces
from p2pmed.medical.record.names.romanisation import (
    COMPOUND,
    han_words,
    is_han,
    latin,
    pinyin,
    pinyin_readings,
)

HAN_MAX: Final = 16
"""Characters of a Chinese name that are looked at."""


def asked_beginnings(text: str) -> tuple[str, ...]:
    """What ``text`` asks for, the longest first: letters after a space, as words begin, or Chinese
    characters.
    """
    found = []
    for piece in pieces(text):
        for is_read, run in groupby(piece, is_han):
            part = "".join(run)
            found.append(part if is_read else f" {latin(part)}")
    return tuple(sorted(filter(str.strip, found), key=len, reverse=True))


def written_names(names: Iterable[tuple[str, ...]]) -> str:
    """Names, each in its parts, as ``begins`` compares them: a line for each way of writing one."""
    lines: dict[str, None] = {}
    for parts in names:
        for joint in ("", " "):
            words = [piece for part in parts for piece in pieces(part, joint)]
            lines[_line(latin("".join(c for c in word if not is_han(c))) for word in words)] = None
        if han := "".join(filter(is_han, "".join(words)))[:HAN_MAX]:
            family, *given = han_words(han)
            alone = [pinyin(char) for char in han]
            lines |= {_line([han]): None, _line([family, *given]): None, _line(alone): None}
            for rest in pinyin_readings(han[1:]) if han[1:] else ():
                # 曾 as a family's name is read otherwise, and so is 长 in a given name.
                initials = "".join(each[0] for each in rest)
                lines[_line([family[0] + initials])] = None
                if han[:2] not in COMPOUND:
                    lines[_line([family, "".join(rest)])] = None
                    # Pinyin is usually typed without spaces: wangjian, wangjg.
                    lines |= {
                        _line([family + "".join(rest)]): None,
                        _line([family + initials]): None,
                    }
    return "\n".join(filter(None, lines))


def begins(requested: tuple[str, ...], written: str) -> bool:
    """Whether a name of ``written_names`` has all the beginnings that are asked for."""
    if not requested or not all(each in written for each in requested):
        return False
    words = [each[1:] for each in requested if each[0] == " "]
    return any(_has_each(words, line.split()) for line in written.split("\n"))


def _line(words: Iterable[str]) -> str:
    return "".join(f" {word}" for word in words if word)


def _has_each(requested: list[str], words: list[str]) -> bool:
    """Whether each begins a word of its own; the longest come first, and have the least choice."""
    for each in requested:
        found = next((word for word in words if word.startswith(each)), None)
        if found is None:
            return False
        words.remove(found)
    return True
