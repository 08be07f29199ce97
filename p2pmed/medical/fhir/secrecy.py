"""How secret a text is: the one place that decides it, by code first and then by words.

Rule: pure. A code can close an entry and never opens one that its words close. A pregnancy that
goes on is no secret here, because whoever treats the patient must know it. The codes and words are
in ``secrecy_lists.py``; words that are not there are not found.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable, Mapping
from functools import cache
from typing import Final

from p2pmed.medical.fhir import secrecy_lists as lists
from p2pmed.medical.fhir.category import Category

_UNWRITTEN: Final = re.compile(
    "[\u00ad\u0300-\u036f\u0640\u064b-\u065f\u0670\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]"
)
"""Accents, Arabic vowel points and stretching, and what has no width."""
_SAME_LETTERS: Final = {0x629: 0x647, 0x649: 0x64A, 0x6CC: 0x64A}
_PIECE: Final = re.compile(r"[a-z]+|[0-9]+|(?:[^\W\x00-\x7f]|[\u1000-\u109f])+")
"""Latin letters, digits and other scripts are words of their own also without a space between."""
_ICD: Final = re.compile(
    r"(?:^|[(\[]|icd(?:[- ]?10)?:?|dx:?) ?([a-z]\d\d(?:\.?\d{1,2})?)(?![a-z0-9])"
    r"|(?<![a-z0-9])([a-z]\d\d\.\d{1,2})(?![a-z0-9])"
    r"|(?<![a-z0-9])(b2[0-4]|z21)(?![a-z0-9])"
)
"""Where a letter and two digits are a code, and no size of a catheter or number of a room."""
_LOINC: Final = re.compile(r"(?<![\d-])\d{4,6}-\d(?![\d-])")
_HEAD: Final = re.compile(r"[^:,;(]*")


def secret_of(text: str, codes: Iterable[str] = ()) -> Category | None:
    """The closed category in which ``text`` belongs; ``None`` if it names no secret.

    ``codes`` are of ICD-10 or LOINC; those that stand in the text are found too.
    """
    plain = _plain(text)
    written = ["".join(groups) for groups in _ICD.findall(plain)] + _LOINC.findall(plain)
    every = [code.upper().replace(".", "") for code in (*codes, *written)]
    for category, beginnings in lists.CODES.items():
        if any(code.startswith(tuple(beginnings.split())) for code in every):
            return category
    head = _HEAD.match(plain)
    return _named(_words(plain), lists.WORDS) or lists.ALONE.get(head[0].strip() if head else "")


def hints_at(text: str, codes: Iterable[str] = ()) -> Category | None:
    """As ``secret_of``, and also by a medicine that is given for little else."""
    return secret_of(text, codes) or _named(_words(_plain(text)), lists.MEDICINES)


def is_of_pregnancy(text: str) -> bool:
    """Whether words speak of a pregnancy or a birth."""
    return names_any(text, lists.PREGNANCY)


def names_any(text: str, terms: str) -> bool:
    """Whether ``text`` has one of some ``terms``, written as those of ``secrecy_lists.py`` are."""
    words = _words(_plain(text))
    return any(each in words for each in _terms(terms))


def _plain(text: str) -> str:
    """In one width and case, without accents and vowel points."""
    parts = unicodedata.normalize("NFKD", text).casefold()
    return _UNWRITTEN.sub("", parts).translate(_SAME_LETTERS).strip()


def _words(plain: str) -> str:
    """With one space around each word, and without phrases that only look like a secret."""
    words = f" {' '.join(_PIECE.findall(plain))} "
    for phrase in _terms(lists.HARMLESS):
        words = words.replace(phrase, " - ")
    return words


def _named(words: str, table: Mapping[Category, str]) -> Category | None:
    found = (kind for kind, listed in table.items() if any(t in words for t in _terms(listed)))
    return next(found, None)


@cache
def _terms(listed: str) -> tuple[str, ...]:
    """What to look for. Latin terms are whole words, or beginnings if they end with a star; other
    scripts join words to their neighbours, and are found anywhere.
    """
    terms = []
    for term in map(str.strip, listed.split(",")):
        words = " ".join(_PIECE.findall(_plain(term)))
        terms.append(f" {words}{'' if term.endswith('*') else ' '}" if words.isascii() else words)
    return tuple(terms)
