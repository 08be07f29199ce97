"""The text of a narrative or an embedded file, in windows that are quick to search. Pure.

A pattern holds the interpreter lock until it has finished, so one search of a long text would stop
the event loop even from a worker thread. Nothing here works on more than a window at once.
"""

from __future__ import annotations

import base64
import codecs
import html
import re
from collections.abc import Iterable, Iterator
from typing import Final

WINDOW: Final = 65_536
"""A text of up to this many characters is not divided."""
_STEP: Final = WINDOW // 4
_OVERLAP: Final = 256
"""Longer than a phrase that is searched for, also if each of its letters is escaped."""
_CODE_PAGES: Final = ("cp1252", "gb18030", "cp1256")
"""In which programs write the pages' languages, where they do not write Unicode."""
_UTF_16: Final = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)

_SPACE: Final = re.compile(r"\s")
_NOT_BASE64: Final = re.compile(r"[^A-Za-z0-9+/]+")
_BINARY: Final = re.compile(rb"\A%PDF|[\x00-\x08\x0e-\x19]")
_ENCODED: Final = re.compile(
    r"(?<![A-Za-z0-9+/])(?=(?:[A-Za-z+/]{0,60}+[0-9]){3})[A-Za-z0-9+/]{60,}"
)
"""A picture in base64 or hexadecimal, whose letters spell short words by chance."""
_REFERENCE: Final = re.compile(r"&#?[0-9A-Za-z]{1,32};")
_INLINE_TAG: Final = re.compile(r"</?(?:b|i|u|em|strong|span|sub|sup|font)(?:\s[^<>]*)?>")
_JSON_ESCAPE: Final = re.compile(r"\\(?:u([0-9a-fA-F]{4})|[nrt])")
_RTF: Final = re.compile(
    r"\\u(?P<letter>-?[0-9]{1,5}) ?(?:\?|\\'[0-9a-fA-F]{2})?|(?P<bytes>(?:\\'[0-9a-fA-F]{2})+)"
    r"|\\(?P<word>[a-z]{1,32})(?:-?[0-9]{1,10})? ?|\\-|[{}\r\n]"
)
_RTF_BREAKS: Final = frozenset(
    {"par", "pard", "line", "tab", "cell", "row", "page", "sect", "bullet", "emdash", "endash"}
    | {"lquote", "rquote", "ldblquote", "rdblquote"}
)


def windows(pieces: Iterable[str]) -> Iterator[str]:
    """The joined ``pieces`` in overlapping parts, cut between words where there are any.

    Later parts begin with a dash, so that none looks like the beginning of the text.
    """
    held = ""
    for piece in pieces:
        for step in _steps(piece):
            held += step
            if len(held) > WINDOW:
                yield held[: _next_space(held, len(held) - _OVERLAP)]
                held = "- " + held[_next_space(held, len(held) - 3 * _OVERLAP) :]
    yield held


def _steps(text: str) -> Iterator[str]:
    return (text[at : at + _STEP] for at in range(0, len(text), _STEP))


def _next_space(text: str, at: int) -> int:
    found = _SPACE.search(text, at, at + _OVERLAP)
    return found.start() if found else at


def unmarked(markup: str) -> list[str]:
    """HTML with its character references resolved, and again without tags that may split a word."""
    text = _REFERENCE.sub(lambda found: html.unescape(found[0]), _ENCODED.sub(" ", markup))
    return list(dict.fromkeys([text, _INLINE_TAG.sub("", text)]))


def texts_in_file(data: str, content_type: str) -> Iterator[str]:
    """Each text that a file in base64 may hold; none for a picture, a PDF or another binary file.

    Its bytes decide, since the declared type and charset are often missing or wrong.
    """
    rest, family = _from_base64(data), content_type.strip().lower().partition("/")[0]
    first = next(rest)
    is_binary = not first.startswith(_UTF_16) and _BINARY.search(first.rstrip(b"\0"))
    if family == "image" or (is_binary and family != "text"):
        return
    pieces, is_rtf = [first, *rest], b"{\\rtf" in first[:16]
    for charset in _charsets(pieces):
        for window in windows(codecs.iterdecode(pieces, charset, "replace")):
            if is_rtf:
                bare = _ENCODED.sub(" ", window)
                readings = [_from_rtf(bare, each) for each in _CODE_PAGES]
            else:
                readings = [window, _JSON_ESCAPE.sub(_json_letter, window)]
            for reading in dict.fromkeys(readings):
                yield from unmarked(reading)


def _from_base64(data: str) -> Iterator[bytes]:
    """At least one piece; line breaks and missing padding do no harm."""
    held = ""
    for step in _steps(data):
        if len(held) >= _STEP:
            yield base64.b64decode(held[:_STEP])
            held = held[_STEP:]
        held += _NOT_BASE64.sub("", step)
    yield base64.b64decode((held[:-1] if len(held) % 4 == 1 else held) + "==")


def _charsets(pieces: list[bytes]) -> tuple[str, ...]:
    if pieces[0].startswith(_UTF_16):
        return ("utf-16",)
    others = ("utf-16-le", "utf-16-be") if any(b"\0" in each for each in pieces) else ()
    try:
        for _ in codecs.iterdecode(pieces, "utf-8"):
            pass
    except UnicodeDecodeError:
        return ("utf-8", *(others or _CODE_PAGES))
    return ("utf-8", *others)


def _json_letter(found: re.Match[str]) -> str:
    return chr(int(found[1], 16)) if found[1] else " "


def _from_rtf(text: str, code_page: str) -> str:
    def shown(found: re.Match[str]) -> str:
        if found["letter"]:
            return chr(int(found["letter"]) % 0x10000)
        if found["bytes"]:
            return bytes.fromhex(found["bytes"].replace("\\'", "")).decode(code_page, "replace")
        return " " if found["word"] in _RTF_BREAKS else ""

    return _RTF.sub(shown, text)
