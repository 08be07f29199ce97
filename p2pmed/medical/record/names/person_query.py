"""A question about people: its search terms, and how well an opened person fits it.

Rule of this file: pure. Terms find candidates, generously; the score is by what the opened
record says, and people who do not fit have none. Implements ``spec/search.md``,
clauses 18 and 19.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, TypeAlias

from p2pmed.errors import Invalid
from p2pmed.medical.record.blind_index import Field
from p2pmed.medical.record.names.duplicates import Person
from p2pmed.medical.record.names.name_prefixes import asked_beginnings, begins
from p2pmed.medical.record.names.name_spelling import (
    NAME_CHARS_MAX,
    ComparableName,
    Name,
    birth_variants,
    days_of,
    divided_words,
    identifier,
    may_be_one_birth,
    name_words,
    undivided_words,
)
from p2pmed.medical.record.names.search_terms import (
    PHONE_DIGITS,
    Term,
    name_terms,
    names_as_written,
    person_of_resource,
    phone_term,
    word_terms,
)
from p2pmed.sentences import say
from p2pmed.values import Redacted

WHOLE: Final = frozenset({Field.LETTERS, Field.SOUNDS})
NAME_LIKENESS_MIN: Final = 55
NAME_POINTS: Final = 50
PART: Final = 90
"""Of 100: for a search by family name alone."""
PART_BY_SOUND: Final = 80
"""The same, where the words only sound alike."""
BEGUN: Final = 50
"""For who asks for the first letters: after whatever is alike."""
BIRTH_POINTS: Final = (30, 24)
"""For the date itself, and with day and month changed over or where one is an estimate."""
BIRTH_REASONS: Final = ("birth-date", "day-and-month-swapped", "birth-year-fits")
PHONE_END: Final = 4
NUMBER_POINTS: Final = 60

Fit: TypeAlias = tuple[int, tuple[str, ...]]
"""A score from 0 to 100, and its reasons."""


class NameParts(Redacted, array_like=True):
    """The words of a name, as they are written and by their sounds."""

    written: frozenset[str]
    heard: frozenset[str]

    @classmethod
    def of(cls, name: Name) -> NameParts:
        """Work them out from a name."""
        return cls(frozenset(name), frozenset(sound for _, sound in word_terms(name)))


class KnownNames(Redacted, array_like=True):
    """All that a search compares of a person's names; the view of names stores it."""

    current: tuple[tuple[ComparableName, NameParts], ...]
    former: tuple[tuple[ComparableName, NameParts], ...]
    written: str
    """``names_as_written``."""
    written_now: str
    """The same without former names."""

    @classmethod
    def of(cls, person: Person, raw: bytes) -> KnownNames:
        """Work them out from a FHIR Patient, and its ``person_of_resource``."""

        def spelled(names: Iterable[Name]) -> tuple[tuple[ComparableName, NameParts], ...]:
            return tuple(
                (ComparableName.of(name), NameParts.of((*name, *person.divided.get(name, ()))))
                for name in names
            )

        return cls(
            spelled(name for name in person.names if name not in person.former),
            spelled(person.former),
            names_as_written(raw),
            names_as_written(raw, former=False),
        )


class PersonQuery(Redacted, kw_only=True):
    """What was asked for, as terms and as it is compared."""

    name: Name
    otherwise: Name
    """The same with joined parts apart, or a Chinese text as one word; empty if it is neither."""
    begun: tuple[str, ...]
    """The same as beginnings of words."""
    births: tuple[str, ...]
    number: str
    phones: tuple[str, ...]
    """As it is compared, and in the digits of its script, as version 0.1.0 indexed it."""
    spelling: ComparableName
    parts: tuple[NameParts, ...]
    """Of ``name`` and ``otherwise``."""

    @classmethod
    def of(cls, *, name: str, birth: str, number: str, phone: str) -> PersonQuery:
        """Raises ``Invalid`` if nothing is asked for, or not as it can be."""
        if max(len(name), len(birth), len(number), len(phone)) > NAME_CHARS_MAX:
            raise Invalid(say("more than {0} characters to search for", NAME_CHARS_MAX))
        births = birth_variants(birth.strip())
        if birth.strip() and not births:
            raise Invalid.of("birth", "a date is needed", hint="as 1985-03-12")
        if phone.strip() and not _phones(phone):
            raise Invalid.of("phone", "a telephone number has digits")
        words, otherwise = name_words(name), divided_words(name) or undivided_words(name)
        query = cls(
            name=words,
            otherwise=otherwise,
            spelling=ComparableName.of(words),
            parts=tuple(NameParts.of(each) for each in (words, otherwise) if each),
            begun=asked_beginnings(name),
            births=births,
            number=_number(number),
            phones=_phones(phone),
        )
        if not (query.name or births or query.number or query.phones):
            raise Invalid(
                "nothing to search for", hint="enter a name, a date or a number to search for"
            )
        return query

    @property
    def is_name(self) -> bool:
        """Whether a name is all that was asked for."""
        return bool(self.name) and not (self.births or self.number or self.phones)

    @property
    def phone_end(self) -> str | None:
        """The last digits of a telephone number, if only these were typed."""
        return next((each for each in self.phones if len(each) == PHONE_END), None)

    @property
    def whole(self) -> list[Term]:
        """Terms that say much."""
        terms = [(Field.IDENTIFIER, self.number)] if self.number else []
        terms += [(Field.PHONE, phone) for phone in self.phones]
        terms += [(Field.BIRTH, birth) for birth in self._dates()]
        return terms + [term for term in name_terms(self.name) if self.name and term[0] in WHOLE]

    def _dates(self) -> tuple[str, ...]:
        """As a person who was born then may be registered."""
        if not self.births:
            return ()
        requested = self.births[0]
        if len(requested) == 10:
            return tuple(
                dict.fromkeys(
                    (*self.births, requested[:7], requested[:4], f"{requested[:4]}-01-01")
                )
            )
        alone = not (self.name or self.number or self.phones)
        return days_of(requested) if alone else self.births

    @property
    def words(self) -> list[Term]:
        """Terms of the single words of a name."""
        return word_terms((*self.name, *self.otherwise))

    def score(self, raw: bytes) -> Fit:
        """How well an opened person fits, 0 if not at all, and why."""
        person = person_of_resource(raw)
        points, possible, reasons = 0, 0, list[str]()
        if self.name:
            possible += NAME_POINTS
            points, reasons = self._name_points(KnownNames.of(person, raw))
        if self.births:
            possible += BIRTH_POINTS[0]
            if person.birth in self.births:
                at = self.births.index(person.birth)
                points += BIRTH_POINTS[at]
                reasons.append(BIRTH_REASONS[at])
            elif person.birth.startswith(self.births[0]):
                points += BIRTH_POINTS[0]
                reasons.append("birth-date")
            elif may_be_one_birth(self.births[0], person.birth):
                points += BIRTH_POINTS[1]
                reasons.append("birth-year-fits")
        for requested, known, code in (
            (self.number, person.identifiers, "identifier"),
            (self.phones and self.phones[0], person.phones, "phone"),
        ):
            if requested:
                possible += NUMBER_POINTS
                if requested in known or (
                    code == "phone" and self.phone_end in {*map(end_of, known)}
                ):
                    points += NUMBER_POINTS
                    reasons.append(code)
        return _fit(points, possible, reasons)

    def score_names(self, names: KnownNames) -> Fit:
        """As ``score``, for a query that ``is_name``."""
        points, reasons = self._name_points(names)
        return _fit(points, NAME_POINTS, reasons)

    def _name_points(self, names: KnownNames) -> tuple[int, list[str]]:
        now = self._alike(names.current)
        alike = max(now, self._alike(names.former))
        if alike >= NAME_LIKENESS_MIN:
            points, reason = NAME_POINTS * alike // 100, "name" if alike == 100 else "name-alike"
            is_former = alike > now
        elif begins(self.begun, names.written):
            points, reason = NAME_POINTS * BEGUN // 100, "name-begins"
            is_former = not begins(self.begun, names.written_now)
        else:
            return 0, []
        return points, [reason, "former-name"] if is_former else [reason]

    def _alike(self, names: Iterable[tuple[ComparableName, NameParts]]) -> int:
        each = (max(self.spelling.likeness(whole), self._as_part(words)) for whole, words in names)
        return max(each, default=0)

    def _as_part(self, text: NameParts) -> int:
        """The likeness of a name that has all words asked for, as written or by sound; else 0."""
        if any(part.written <= text.written for part in self.parts):
            return PART
        return PART_BY_SOUND * any(part.heard <= text.heard for part in self.parts)


def _fit(points: int, possible: int, reasons: list[str]) -> Fit:
    fits = 2 * points >= possible or "name" in reasons
    return (100 * points // possible, tuple(reasons)) if fits else (0, ())


def _number(text: str) -> str:
    number = text.rpartition("|")[2]  # as it is registered: SYSTEM|NUMBER
    return identifier(number) if number.strip() else ""


def end_of(phone: str) -> str:
    """The last digits of a telephone number, by which people know theirs."""
    return phone[-PHONE_END:]


def _phones(text: str) -> tuple[str, ...]:
    typed = "".join(filter(str.isdecimal, text))[-PHONE_DIGITS:]
    return tuple(filter(None, dict.fromkeys((phone_term(text), typed))))
