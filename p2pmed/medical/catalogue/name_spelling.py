"""Names and what people type for them, spelled so that they meet.

Rule: folding loses accents, case and width; it loses no word. Chinese, Thai, Lao, Burmese, Khmer,
Tibetan and Japanese are written without spaces: each character is a word there, and a typed run
must stand as it is in the name. A typing error is found by *keys* that a word shares with its
misspellings: itself with one letter left out, and its consonants as they sound.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import groupby, pairwise
from typing import Final
from unicodedata import category, normalize

from p2pmed.medical.record.names.name_spelling import folded, sounds
from p2pmed.wire.text import is_word

CHARS_MAX: Final = 256
"""Of a name that is searched; a longer one is found by its beginning."""
KEYED_MIN: Final = 4
"""Letters of a word whose errors are forgiven: shorter ones are too like each other."""
_PLAIN: Final = re.compile("[a-z0-9]+")
_UNSPACED: Final = re.compile(
    "[\u0e00-\u0eff\u0f00-\u0fff\u1000-\u109f\u1780-\u17ff\u3040-\u30ff\u3400-\u9fff\uf900-\ufaff"
    "\U00020000-\U0003ffff]"
)
"""Thai, Lao, Tibetan, Burmese, Khmer, Japanese and Chinese."""
_MARKS: Final = re.compile("[\u0300-\u036f\u0640\u064b-\u065f\u0670\u200b-\u200f]")
_NO_MEANING: Final = re.compile(r"(?<=\w)-(?=\w)|[,،]|[.。](?!\d)")
_WORD: Final = re.compile(rf"{_UNSPACED.pattern}|(?:(?!{_UNSPACED.pattern})[^\W_])+")


def normalised_name(text: str) -> str:
    """Without case, accents, width, commas and hyphens. Signs stay: ``HIV -`` is not ``HIV``."""
    if len(text) > CHARS_MAX:
        return text
    bare = _MARKS.sub("", normalize("NFKD", text).casefold()).replace("’", "'")
    return " ".join(_NO_MEANING.sub(" ", bare).split())


def words_in(text: str) -> tuple[str, ...]:
    """Each word of ``normalised_name`` once. Faster than ``searchable``, whose results are
    stored."""
    return tuple(dict.fromkeys(every_word(text)))


def terms_in(text: str) -> tuple[str, ...]:
    """As ``words_in``, but a script without spaces gives its pairs of characters: one character
    says too little, as 外 is in both "injury" and "ectopic pregnancy".
    """
    found = list[str]()
    for is_unspaced, run in groupby(every_word(text), lambda word: bool(_UNSPACED.match(word))):
        words = list(run)
        found += map("".join, pairwise(words)) if is_unspaced and words[1:] else words
    return tuple(dict.fromkeys(found))


def every_word(text: str) -> list[str]:
    """The words of ``normalised_name``, in their order."""
    return _WORD.findall(normalised_name(text[:CHARS_MAX]))


def _runs(text: str) -> Iterator[str]:
    """Pieces of letters and digits, each script without spaces apart from the others; there with a
    space between its characters.
    """
    if text.isascii():  # as below, and a hundred times faster
        yield from _PLAIN.findall(text[:CHARS_MAX].lower())
        return
    for is_piece, piece in groupby(folded(text[:CHARS_MAX]), _belongs):
        if is_piece:
            for is_unspaced, run in groupby(piece, lambda char: bool(_UNSPACED.match(char))):
                yield (" " if is_unspaced else "").join(run)


def _belongs(char: str) -> bool:
    """Whether ``char`` is part of a word: vowel signs of Indian scripts are marks, not letters."""
    return is_word(char) or category(char)[0] == "M"


def searchable(name: str) -> str:
    """A name as it is searched: words with a space between."""
    return " ".join(_runs(name))


def typed_words(text: str) -> tuple[str, ...]:
    """What somebody typed, word by word; a run of an unspaced script is one, with spaces within."""
    return tuple(dict.fromkeys(_runs(text)))


def keys(word: str) -> Iterable[str]:
    """Under which a word and its misspellings are kept; none for a short word or a number."""
    if len(word) < KEYED_MIN or not word.isalpha() or _UNSPACED.match(word):
        return ()
    shorter = (word[:at] + word[at + 1 :] for at in range(len(word)))
    return dict.fromkeys((word, *shorter, f"~{sounds(word)[0]}"))


def may_be(typed: str, word: str) -> bool:
    """Whether ``typed`` may be ``word``: with one error, or more where it sounds the same."""
    most = max(len(typed), len(word)) // 3
    if abs(len(typed) - len(word)) > most:
        return False
    errors = distance(typed, word)
    return errors <= 1 or (errors <= most and sounds(typed)[0] == sounds(word)[0])


def distance(one: str, other: str) -> int:
    """Letters to leave out, put in, change or swap with the next until both are equal."""
    before: list[int] = []
    row = list(range(len(other) + 1))
    for at, char in enumerate(one, 1):
        older, before, row = before, row, [at]
        for to, its in enumerate(other, 1):
            cost = min(before[to] + 1, row[-1] + 1, before[to - 1] + (char != its))
            if at > 1 and to > 1 and char == other[to - 2] and its == one[at - 2]:
                cost = min(cost, older[to - 2] + 1)
            row.append(cost)
    return row[-1]
