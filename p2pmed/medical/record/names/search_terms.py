"""What a person can be found by: search terms, and what a match compares.

Rule of this file: pure and total. It reads an opened FHIR resource as it came; what is not
there, or not as FHIR has it, gives no term and no error. Implements
``spec/search.md``, clauses 5 to 8.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from itertools import chain
from typing import Any, Final

import msgspec

from p2pmed.medical.fhir.resources import is_former
from p2pmed.medical.fhir.subject import is_number
from p2pmed.medical.record.blind_index import Field
from p2pmed.medical.record.names.duplicates import Person
from p2pmed.medical.record.names.name_prefixes import written_names
from p2pmed.medical.record.names.name_spelling import (
    Name,
    birth_variants,
    divided_words,
    identifier,
    letters,
    name_words,
    sounds,
    whole_sounds,
)
from p2pmed.wire.text import digits

NAMES_MAX: Final = 3
NUMBERS_MAX: Final = 4
"""Identity numbers, and as many telephones, by which a person is found."""
TERM_CHARS_MAX: Final = 64
PHONE_DIGITS: Final = 8
"""Of a telephone number its last ones: country codes and zeros come and go."""
NUMBER_MIN: Final = 5
"""Digits of a whole number; fewer may be the area's, and a word stand behind it."""
TERM_PATTERN: Final = re.compile(r"[^\W\d_]+|#")

Term = tuple[Field, str]


def person_terms(raw: bytes) -> list[Term]:
    """Terms of a FHIR Patient, the most telling first: an index takes only so many."""
    parts = person_of_resource(raw)
    numbers = [(Field.IDENTIFIER, number) for number in parts.identifiers[:NUMBERS_MAX]]
    phones = [(Field.PHONE, number) for number in parts.phones[:NUMBERS_MAX]]
    terms = [*numbers[:2], *((Field.BIRTH, birth) for birth in birth_variants(parts.birth)[:1])]
    terms += phones[:2]
    for name in parts.names:
        terms += [term for term in name_terms(name) if term[0] is not Field.WORD]
    words = [word_terms(name) for name in (*parts.names, *parts.divided.values())]
    return [*terms, *chain(*words[:1]), *phones[2:], *numbers[2:], *chain(*words[1:])]


def name_terms(name: Name) -> list[Term]:
    """Terms of one name: whole by letters, whole by sound, and each word by sound."""
    whole = [(Field.LETTERS, letters(name))]
    whole += [(Field.SOUNDS, code) for code in whole_sounds(name)]
    return whole + word_terms(name)


def word_terms(name: Name) -> list[Term]:
    """Terms of the single words of a name."""
    return [(Field.WORD, sounds(word)[-1]) for word in name]


def phone_term(text: str) -> str:
    """A telephone number as it is compared: its last digits, in whatever script they are typed.

    An extension, and what a note beside it says, are no part of it.
    """
    parts = [digits(part) for part in TERM_PATTERN.split(text)]
    number = next((part for part in parts if len(part) >= NUMBER_MIN), "") or digits(text)
    return number[-PHONE_DIGITS:]


def names_as_written(raw: bytes, *, former: bool = True) -> str:
    """The names of a FHIR Patient as ``beginnings.begins`` compares them."""
    said = sorted(_list(_read(raw).get("name")), key=is_former)[:NAMES_MAX]
    parts = (_name(each, lambda text, given: (text, *given)) for each in said)
    return written_names(
        name for name, each in zip(parts, said, strict=True) if former or not is_former(each)
    )


def birth_as_written(raw: bytes) -> str:
    """The birth date of a FHIR Patient."""
    return _text(_read(raw), "birthDate")[:10]


def person_of_resource(raw: bytes) -> Person:
    """What an index and a match take from a FHIR Patient."""
    patient = _read(raw)
    said = sorted(_list(patient.get("name")), key=is_former)  # stable: former ones last
    read = [(item, name) for item in said if (name := _name(item, name_words))]
    names = [name for _, name in read]
    former = [name for item, name in read if is_former(item)]
    apart = {name: _name(item, divided_words) for item, name in read}
    values = [_text(item, "value") for item in _list(patient.get("identifier"))]
    numbers = [identifier(value) for value in values if is_number(value)]
    phones = [
        phone_term(_text(item, "value"))
        for item in _list(patient.get("telecom"))
        if _text(item, "system") == "phone"
    ]
    return Person(
        names=tuple(dict.fromkeys(names[:NAMES_MAX])),
        former=tuple(former),
        divided={name: apart[name] for name in names[:NAMES_MAX] if apart[name]},
        birth=_text(patient, "birthDate")[:10],
        gender=_text(patient, "gender")[:16],
        identifiers=tuple(number[:TERM_CHARS_MAX] for number in numbers if number),
        phones=tuple(dict.fromkeys(number for number in phones if number)),
    )


def _name(item: Any, words: Callable[[str, Sequence[str]], Name]) -> Name:
    if not isinstance(item, dict):
        return ()
    given = [part for part in _list(item.get("given")) if isinstance(part, str)]
    family = _text(item, "family")
    return words(family, given) if family or given else words(_text(item, "text"), ())


def _read(raw: bytes) -> dict[str, Any]:
    try:
        resource = msgspec.json.decode(raw)
    except msgspec.DecodeError:
        return {}
    return resource if isinstance(resource, dict) else {}


def _list(value: Any) -> list[Any]:
    """A list's objects and texts; nothing of what is no list."""
    items = value if isinstance(value, list) else []
    return [item for item in items if isinstance(item, dict | str)]


def _text(value: Any, member: str) -> str:
    found = value.get(member) if isinstance(value, dict) else None
    return found if isinstance(found, str) else ""
