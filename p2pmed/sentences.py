"""Sentences of ours with values in them, which each face can say in its language.

::

    say("lot {0} is at {1}", lot, place)      English text, that knows its parts
    say_count(3, "pack")                      3 packs
    say_code("in_transit")                    a code of an answer, which has words in a language
    joined(", ", [lot, say("all of it")])     several in one

Each is a ``str`` in English, for whoever only prints it. ``in_words`` says it again in another
language; values are never translated, for they may be what people typed.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, Protocol

__all__ = ["Row", "Sentence", "Words", "in_words", "joined", "say", "say_code", "say_count"]


class Words(Protocol):
    """One language."""

    def sentence(self, english: str) -> str:
        """With its numbered blanks."""

    def sentences(self, one: str, several: str, count: int) -> str:
        """The one that goes with the number."""

    def kept(self, text: str) -> str:
        """How a value stands in a sentence."""


class Sentence(str):
    """English, and what it was made of."""

    english: str
    values: tuple[Any, ...]

    def __new__(cls, english: str, values: tuple[Any, ...] = ()) -> Sentence:
        """With a value in each numbered blank."""
        made = super().__new__(cls, english.format(*values) if values else english)
        made.english, made.values = english, values
        return made

    def __add__(self, other: str) -> str:
        return joined("", (self, other))

    def __radd__(self, other: str) -> str:
        return joined("", (other, self))

    def again(self, words: Words) -> str:
        """In other words."""
        said = self._said(words)
        return said.format(*self._values(words)) if self.values else said

    def _said(self, words: Words) -> str:
        """Without its values; the spaces around it stay."""
        core = self.english.strip()
        return self.english.replace(core, words.sentence(core)) if core else self.english

    def _values(self, words: Words) -> list[str]:
        return [in_words(each, words) for each in self.values]


class _Counted(Sentence):
    """Of which there is one, or several."""

    several: str

    def again(self, words: Words) -> str:
        """As many as there are."""
        said = words.sentences(self.english, self.several, int(self.values[0]))
        return said.format(*self.values)


class _Joined(Sentence):
    """Several, with one text between them."""

    def again(self, words: Words) -> str:
        """Each, with that text."""
        return self._said(words).join(self._values(words))


class Row(Sentence):
    """A line of a table, in which columns are as wide as their widest value."""

    table: Sequence[Sequence[Any]]
    """All rows that stand together."""
    place: int

    def again(self, words: Words) -> str:
        """Its cells one after another, where there are no columns."""
        return " · ".join(each for each in self._values(words) if each.strip("\u2068-\u2069"))


def say(english: str, *values: object) -> str:
    """Build a translatable sentence from a template with numbered blanks and their values."""
    return Sentence(english, values)


def say_count(count: int, noun: str, several: str = "") -> str:
    """``1 file``, ``2 files``; ``several`` is a plural that does not just add an s."""
    one, more = f"{{0}} {noun}", f"{{0}} {several or f'{noun}s'}"
    made = _Counted(one if count == 1 else more, (count,))
    made.english, made.several = one, more
    return made


def say_code(code: object) -> str:
    """What an answer holds as a code of ours; in English it stands as it is."""
    made = Sentence(str(code or ""))
    made.english = made.english.replace("_", " ").replace("-", " ")
    return made


def joined(between: str, parts: Iterable[object]) -> str:
    """Several in one text."""
    values = tuple(parts)
    made = _Joined(between.join(map(str, values)))
    made.english, made.values = between, values
    return made


def in_words(text: object, words: Words) -> str:
    """A sentence in another language; anything else is a value, and stays."""
    return text.again(words) if isinstance(text, Sentence) else words.kept(str(text))
