"""Tests and diagnoses as people write them into one field: what was found, and how sure it is."""

from __future__ import annotations

import re
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.sentences import say

TEXTS_MAX: Final = 64
CHARS_MAX: Final = 12_000
"""Of one visit, besides its note: all of them are judged and sealed at once."""
GIVES_CHARS_MAX: Final = 4_096
"""Of the medicines that one visit gives: they are checked without a pause."""

_SUSPECTED: Final = re.compile(
    r"^\s*[?？¿]|[?？]\s*$|疑似|可疑|^疑"
    r"|\b(?:suspected|suspicion|possible|probable|probably|maybe|perhaps|r/o|rule out)\b",
    re.IGNORECASE,
)
_PARTED: Final = re.compile(r"((?:(?!(?<!\S)\d+:\d).)+?)\s*[:：=]\s*(\S.*)")
"""A test and its result; 1:160 and 12:30 are one thing."""
_SAID: Final = re.compile(
    r"(.*?\S)\s+("
    r"(?:non?[- ]?|not )?(?:pos|neg|positi[fv][eo]?|n[eé]gati[fv][eo]?|reactive|detected)"
    r"|normal|abnormal|\++|阳性|阴性|إيجابي|سلبي"
    r"|\d+:\d+|\d+[.,]\d+(?: ?[^\d\s]\S*)?|\d+ ?(?:%|m?g/d?l|mmol/l))",
    re.IGNORECASE,
)
"""A result without a colon before it; *Covid 19* and *CA 125* are names."""


def must_be_few(*lists: tuple[str, ...], gives: tuple[str, ...] = ()) -> None:
    """Raises ``ConfigError`` for more texts than one visit takes."""
    texts = [text for each in (*lists, gives) for text in each if text]
    if len(texts) > TEXTS_MAX or sum(map(len, texts)) > CHARS_MAX:
        raise Invalid(
            say("a visit takes {0} entries with {1} characters at most", TEXTS_MAX, CHARS_MAX)
        )
    if sum(map(len, gives)) > GIVES_CHARS_MAX:
        raise Invalid(say("the medicines of a visit take {0} characters at most", GIVES_CHARS_MAX))


def test_and_result(text: str) -> tuple[str, str]:
    """The name of a test, and what came of it; the latter is empty until there is a result."""
    text = re.sub(r"\s{8,}", " ", text.strip())  # the patterns would try each space of a long run
    found = _PARTED.fullmatch(text) or _SAID.fullmatch(text)
    return (found[1], found[2]) if found else (text.rstrip(" :："), "")


def is_suspected(text: str) -> bool:
    """Whether a diagnosis is a question: "?malaria"."""
    return _SUSPECTED.search(text) is not None


def without_doubt(text: str) -> str:
    """The illness that is suspected: "malaria" of "?malaria"."""
    return " ".join(_SUSPECTED.sub(" ", text).split())
