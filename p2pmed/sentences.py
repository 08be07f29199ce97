"""Sentences of ours with values in them, which each face can say in its language.

::

    say("lot {0} is at {1}", lot, place)      English text, that knows its parts
    say_check("CAREFUL: {0}", finding)        the same, as a warning; ``say_stop`` forbids
    say_count(3, "pack")                      3 packs
    say_code("in_transit")                    a code of an answer, which has words in a language
    say_as("medicine", name)                  a value of a kind, which a language may have words for
    say_amount(2, "tablets")                  a number with its unit
    joined(", ", [lot, say("all of it")])     several in one

Each is a ``str`` in English, for whoever only prints it. ``in_words`` says it again in another
language; bare values are never translated, for they may be what people typed. Records keep a
sentence by ``packed``, and programs find its values by their kinds (``first_term``).
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from copy import copy
from typing import Any, Final, Literal, Protocol, TypeAlias

Severity: TypeAlias = Literal["", "check", "stop"]
"""How a sentence stands out: not at all, as something to look at, or as "do not use it"."""
WITH_ID: Final = "with id"
_BLANK: Final = re.compile(r"\{(?:0|[1-9][0-9]*)\}")
_JSON: Final = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"))


class LanguageCatalogue(Protocol):
    """One language."""

    def sentence(self, english: str) -> str:
        """With its numbered blanks."""

    def sentences(self, one: str, several: str, count: int) -> str:
        """The one that goes with the number."""

    def kept(self, text: str) -> str:
        """How a value stands in a sentence."""

    def error(self, text: str) -> str:
        """Translate an error's message or hint."""

    def term(self, term: Term) -> str:
        """Its own words for a value of some kind; empty if it has none."""


class Sentence(str):
    """English, and what it was made of."""

    english: str
    values: tuple[Any, ...]
    severity: Severity = ""
    """Its own; ``severity_of`` heeds its values too."""

    def __new__(cls, english: str, values: tuple[Any, ...] = ()) -> Sentence:
        """With a value in each numbered blank."""
        made = super().__new__(cls, english.format(*values) if values else english)
        made.english, made.values = english, values
        return made

    def __add__(self, other: str) -> str:
        return join_sentences("", (self, other))

    def __radd__(self, other: str) -> str:
        return join_sentences("", (other, self))

    def again(self, text: LanguageCatalogue) -> str:
        """In other words."""
        said = self._said(text)
        return said.format(*self._values(text)) if self.values else said

    def _said(self, text: LanguageCatalogue) -> str:
        """Without its values; the spaces around it stay."""
        core = self.english.strip()
        return self.english.replace(core, text.sentence(core)) if core else self.english

    def _values(self, text: LanguageCatalogue) -> list[str]:
        return [in_words(each, text) for each in self.values]


class _Counted(Sentence):
    """Of which there is one, or several."""

    several: str

    def again(self, text: LanguageCatalogue) -> str:
        """As many as there are."""
        said = text.sentences(self.english, self.several, int(self.values[0]))
        return said.format(*self.values)


class _Joined(Sentence):
    """Several, with one text between them."""

    def again(self, text: LanguageCatalogue) -> str:
        """Each, with that text."""
        return self._said(text).join(self._values(text))


class Term(Sentence):
    """A value that knows its kind, such as ``day``, ``medicine`` or ``lot``."""

    kind: str

    def again(self, text: LanguageCatalogue) -> str:
        """In the words that the language has for that kind, else as it is."""
        return text.term(self) or super().again(text)


class ErrorText(Sentence):
    """An error's message or hint. Its one value is the text as it was raised."""

    def again(self, text: LanguageCatalogue) -> str:
        """Translated as errors are: with the names of fields, and without a terminal's flags."""
        return text.error(self.values[0])


class Row(Sentence):
    """A line of a table, in which columns are as wide as their widest value."""

    table: Sequence[Sequence[Any]]
    """All rows that stand together."""
    place: int

    def again(self, text: LanguageCatalogue) -> str:
        """Its cells one after another, where there are no columns."""
        return " · ".join(each for each in self._values(text) if each.strip("\u2068-\u2069"))


def say(english: str, *values: object) -> str:
    """Build a translatable sentence from a template with numbered blanks and their values."""
    return _said(english, values, severity_of(english))


def say_check(english: str, *values: object) -> str:
    """As ``say``, for a warning: pages set it apart, and show the English beside a translation."""
    return _said(english, values, "check")


def say_stop(english: str, *values: object) -> str:
    """As ``say_check``, where something must not be given or used."""
    return _said(english, values, "stop")


def _said(english: str, values: Sequence[object], severity: Severity) -> str:
    if isinstance(english, Sentence) and not values:
        english, values = "{0}", (english,)
    made = Sentence(english, tuple(map(_carried, values)))
    made.severity = severity
    return made


def say_as(kind: str, *values: str, english: str = "{0}") -> str:
    """A value of a kind; ``english`` is the template of one that has several parts."""
    made = Term(english, values)
    made.kind = kind
    return made


def say_with_id(name: str, digits: str, english: str = "{0} {1}") -> str:
    """A name, and the digits by which a command finds the thing. A page says only the name."""
    return say_as(WITH_ID, name, digits, english=english)


def say_amount(number: object, unit: str, gap: str = "\u00a0") -> str:
    """``2 tablets``, on one line; ``unit`` is its English word as it goes with the number."""
    return say_as("amount", str(number), unit, english=f"{{0}}{gap}{{1}}")


def terms_of(text: object, kind: str) -> Iterator[str]:
    """The values of one kind in a sentence, at any depth."""
    if isinstance(text, Term) and text.kind == kind:
        yield text
    elif isinstance(text, Sentence):
        yield from (each for value in text.values for each in terms_of(value, kind))


def first_term(text: object, kind: str) -> str:
    """The first of them; empty if there is none."""
    return next(terms_of(text, kind), "")


def severity_of(line: object) -> Severity:
    """The highest severity in a sentence; plain text and errors have none."""
    if not isinstance(line, Sentence) or isinstance(line, ErrorText):
        return ""
    found = {line.severity, *map(severity_of, line.values)}
    return "stop" if "stop" in found else "check" if "check" in found else ""


def error_sentence(error: BaseException) -> str:
    """``str(error)`` as a sentence that can be translated, if the error carries one."""
    found = getattr(error, "sentence", None)
    return found if isinstance(found, Sentence) else str(error)


def english_of(value: object) -> str:
    """An encoder's hook: a sentence is written as its English. Raises ``TypeError`` for others."""
    if not isinstance(value, Sentence):
        raise TypeError(f"Encoding objects of type {type(value).__name__} is unsupported")
    return str(value)


def field_and_fault(error: BaseException) -> tuple[str, str]:
    """The field that an error names before a colon, and the translatable rest."""
    match to_parts(error_sentence(error)):
        case ["{0}: {1}", str(field), fault]:
            return field, error_text(from_parts(fault))
        case [str(english), str(field), *_] if english.startswith("{0}: "):
            return field, error_sentence(error)
    return getattr(error, "field", ""), error_sentence(error)


def values_of(text: object) -> list[str]:
    """The texts that stand in a sentence's blanks, at any depth."""
    if isinstance(text, Sentence):
        return [each for value in text.values for each in values_of(value)]
    return [text] if isinstance(text, str) else []


def with_values(text: str, change: Callable[[str], str]) -> str:
    """A copy of a sentence with each plain value changed, at any depth; its English stays."""
    if not isinstance(text, Sentence) or isinstance(text, Term):
        return text
    made, is_message = copy(text), isinstance(text, ErrorText)
    made.values = tuple(
        change(each) if type(each) is str and not is_message else with_values(each, change)
        for each in text.values
    )
    return made


def placed(place: str, error: BaseException) -> str:
    """An error's sentence behind ``place``, unless its first value is that place or lies in it."""
    first = [str(error)] if isinstance(place, Sentence) else values_of(error_sentence(error))[:1]
    is_placed = any(each.startswith(place) for each in first)
    return error_sentence(error) if is_placed else say("{0}: {1}", place, error)


def _carried(value: object) -> object:
    return error_sentence(value) if isinstance(value, BaseException) else value


def error_text(text: str) -> str:
    """Mark ``text`` as an error's message or hint."""
    return text if isinstance(text, ErrorText) or not text else ErrorText("{0}", (text,))


def to_parts(text: object) -> Any:
    """A sentence as JSON: a list of its template and its values. Other text stays a string."""
    if isinstance(text, ErrorText):
        inner = to_parts(text.values[0])
        return [inner] if isinstance(inner, str) else inner  # words of ours, and no typed value
    if isinstance(text, Term):
        return {text.kind: [text.english, *_parts(text)]}
    if isinstance(text, _Counted):
        return [text.english if text.values[0] == 1 else text.several, str(text.values[0])]
    if isinstance(text, _Joined):
        return [text.english.join(f"{{{n}}}" for n in range(len(text.values))), *_parts(text)]
    if type(text) is Sentence and (text.values or text.english == text):
        return [text.english, *_parts(text)]
    return str(format(text))


def _parts(text: Sentence) -> list[Any]:
    return [to_parts(each) for each in text.values]


def from_parts(parts: Any) -> str:
    """The sentence that ``to_parts`` took apart."""
    if isinstance(parts, str):
        return parts
    [(kind, [english, *values])] = parts.items() if isinstance(parts, dict) else [("", parts)]
    said = map(from_parts, values)
    return say_as(kind, *said, english=english) if kind else say(english, *said)


def packed(text: str) -> str:
    """A sentence's parts as JSON text; empty for other text."""
    parts = to_parts(text)
    return "" if isinstance(parts, str) else _JSON.encode(parts)


def unpacked(parts: str, english: str = "") -> str:
    """The sentence that was ``packed``, or ``english`` if that is not what the parts say: anybody
    may have written them, and another program may have changed the English since.
    """
    try:
        said = from_parts(_harmless(json.loads(parts))) if parts else english
    except ValueError, TypeError, LookupError, RecursionError:
        return english
    return said if said == (english or said) else english


def _harmless(parts: Any) -> Any:
    """Raises ``ValueError`` unless templates hold numbered blanks only, each once."""
    match parts:
        case str() | [str()]:
            return parts
        case [str(english), *values] if english.count("{") == len({*_BLANK.findall(english)}):
            return [english, *map(_harmless, values)]
        case dict():
            return {kind: _harmless(each) for kind, each in parts.items() if each[1:]}
    raise ValueError


def say_count(count: int, noun: str, several: str = "") -> str:
    """``1 file``, ``2 files``; ``several`` is a plural that does not just add an s."""
    one, more = f"{{0}} {noun}", f"{{0}} {several or f'{noun}s'}"
    made = _Counted(one if count == 1 else more, (count,))
    made.english, made.several = one, more
    return made


def say_code(code: object) -> str:
    """What an answer holds as a code of ours; in English it stands as it is."""
    if type(code) is Sentence and code.values:
        return code
    made = Sentence(str(code or ""))
    made.english = made.english.replace("_", " ").replace("-", " ")
    return made


def say_instead(code: str, text: str) -> str:
    """A code, as commands and English pages show it; a translated page shows ``text``."""
    made = Term(code)
    made.kind, made.english, made.values = "instead", "{0}", (text,)
    return made


def say_key(key: str) -> str:
    """A key that is typed alike in every language; a translated page sets it apart as code."""
    return say_instead(key, say("`{0}`", key.strip()))


def join_sentences(between: str, parts: Iterable[object]) -> str:
    """Several in one text."""
    values = tuple(parts)
    made = _Joined(between.join(map(str, values)))
    made.english, made.values = between, values
    return made


def in_words(text: object, phrase: LanguageCatalogue) -> str:
    """A sentence in another language; anything else is a value, and stays."""
    return text.again(phrase) if isinstance(text, Sentence) else phrase.kept(str(text))
