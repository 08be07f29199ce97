"""Which diagnoses, tests and medicines are suggested for a patient's sex and age. Pure.

The limits only shorten lists of suggestions: nothing is refused by them, and an unknown sex or age
hides nothing. The four age bands are those of the Medicare Code Editor's age conflict, as quoted
by americanmedicalcoding.com. Which code or substance has which limit is model-made, from memory of
ICD-10's categories for one sex.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import Final

from p2pmed.values import Redacted

_OLDEST: Final = 150 * 12
_ANY: Final = (0, _OLDEST)
_NEWBORN: Final = (0, 11)
_CHILD: Final = (0, 18 * 12 - 1)
_MATERNITY: Final = (9 * 12, 65 * 12 - 1)
_ADULT: Final = (15 * 12, _OLDEST)
"""Each band in months, both ends included."""
_PREGNANCY_CODES: Final = ("2106-3", "60001007")
"""A pregnancy test in LOINC, and "not pregnant" in SNOMED CT."""
_LIMITS: Final = (
    ("female", _MATERNITY, "A34 F53 N91-N92 N94.3-N94.6 N96-N98 O00-O99 Z32-Z37 Z39"),
    ("female", _ANY, "C51-C58 D06 D25-D28 D39 E28 N70-N98 Q50-Q52 R87 Z01.4 Z12.4"),
    ("male", _ADULT, "N40"),
    ("male", _ANY, "B26.0 C60-C63 D29 D40 E29 I86.1 N40-N51 Q53-Q55 R86 Z12.5"),
    ("", _NEWBORN, "A33 P00-P96 R68.1 Z38"),
    ("", _CHILD, "Z00.1-Z00.2"),
    ("", (_MATERNITY[0], _OLDEST), "Z30-Z31"),
)
"""Sex, age and ranges of ICD-10."""
_OF_MATERNITY: Final = frozenset(
    {"oxytocin", "ergometrine", "mifepristone", "levonorgestrel", "medroxyprogesterone"}
)


class SexAndAge(Redacted):
    """The sex and age of the patient for whom something is suggested; by default unknown."""

    gender: str = ""
    youngest: int = 0
    oldest: int = _OLDEST
    """In whole months, both ends included."""

    @classmethod
    def any_of(cls, people: Sequence[SexAndAge]) -> SexAndAge:
        """A patient who may be any of several."""
        if not people:
            return cls()
        genders = {each.gender for each in people}
        youngest, oldest = min(e.youngest for e in people), max(e.oldest for e in people)
        return cls(people[0].gender if len(genders) == 1 else "", youngest, oldest)

    @classmethod
    def of_field(cls, text: str) -> SexAndAge:
        """The inverse of ``field``; anything else is an unknown patient."""
        with suppress(ValueError):
            gender, youngest, oldest = text.split(",")
            return cls(gender, int(youngest), int(oldest))
        return cls()

    @property
    def field(self) -> str:
        """As a page sends it with the words that are being typed."""
        return f"{self.gender},{self.youngest},{self.oldest}"

    def may_have(self, code: str) -> bool:
        """Whether a diagnosis or test with this standard code is suggested."""
        return all(self._fits(sex, age) for sex, age in _limits_of(code))

    def may_take(self, substances: Iterable[str]) -> bool:
        """Whether a medicine with these substances is suggested."""
        return _OF_MATERNITY.isdisjoint(substances) or self._fits("female", _MATERNITY)

    def _fits(self, sex: str, age: tuple[int, int]) -> bool:
        is_other_sex = {sex, self.gender} == {"female", "male"}
        return not is_other_sex and self.oldest >= age[0] and self.youngest <= age[1]


ANYONE: Final = SexAndAge()


@lru_cache(maxsize=32_768)
def _limits_of(code: str) -> tuple[tuple[str, tuple[int, int]], ...]:
    if code in _PREGNANCY_CODES:
        return (("female", _MATERNITY),)
    return tuple((sex, age) for sex, age, ranges in _LIMITS if _is_in(code, ranges))


def _is_in(code: str, ranges: str) -> bool:
    ends = ((each.partition("-")[0], each.rpartition("-")[2]) for each in ranges.split())
    return any(first <= code[: len(first)] <= last for first, last in ends)
