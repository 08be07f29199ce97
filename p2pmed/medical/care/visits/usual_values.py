"""The clinic's usual values: limits, danger signs, intervals and complaints, read from one file.

Rule: all of it is data (``usual_clinic_values.toml``), with a version and who confirmed it. Nobody
has confirmed what comes with the program, and whoever shows it says so: ``Usual.note``.
"""

from __future__ import annotations

from decimal import Decimal
from enum import StrEnum
from functools import cache
from importlib.resources import files
from typing import Literal, TypeAlias

import msgspec

from p2pmed.medical.care.visits.measurements.units import Limits, Measurement
from p2pmed.medical.catalogue import (
    ConceptCatalogue,
    Diagnosis,
    LabResult,
    shipped_catalogue,
    typed_diagnosis,
)
from p2pmed.medical.catalogue.choices import as_written, without_choice
from p2pmed.medical.catalogue.results import named_test
from p2pmed.medical.fhir.labels import KEPT
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.patient.chart import Age
from p2pmed.values import Value, field

Who: TypeAlias = Literal["all", "baby", "child", "adult", "pregnant"]


class Level(StrEnum):
    """How soon somebody with a danger sign is seen."""

    FIRST = "first"
    NEXT = "next"
    WITH = "with"
    """The sign counts beside a measured value only."""


class Signs(Value, kw_only=True):
    """What is seen or told, and puts somebody before others."""

    who: Who
    level: Level
    words: tuple[str, ...]
    asked: bool = True
    """Whether forms offer it; a test's higher grades come from its result."""


class Alarm(Value, kw_only=True):
    """A measured value that puts somebody before others."""

    who: Who
    name: str
    level: Level
    over: Decimal | None = None
    at_least: Decimal | None = field(name="from", default=None)
    under: Decimal | None = None
    months: tuple[int, int] | None = None
    """Of age: from, and until before."""
    twice: bool = False
    sign: bool = False
    again: str = ""

    def counts(self, value: Decimal) -> bool:
        """Whether ``value`` is one of these."""
        return (
            (self.over is None or value > self.over)
            and (self.at_least is None or value >= self.at_least)
            and (self.under is None or value < self.under)
        )


class Plan(Value, kw_only=True):
    """How soon somebody with an illness comes again."""

    name: str
    words: str
    codes: tuple[str, ...]
    """How codes of the illness begin: ICD-10's, and those of ICPC-2 after the word ``icpc``."""
    needs: tuple[str, ...]
    """Measurements of which one must have been taken for the visit not to be missed."""
    high: dict[str, Decimal]
    days: int
    days_good: int
    late: int
    low: dict[str, Decimal] = field(default_factory=dict)
    """Under it a reading is too low, whatever its circumstances."""
    after_meal: dict[str, Decimal] = field(default_factory=dict)
    """The goal after a meal, of a measurement whose ``high`` is for a fasting reading."""


class Pregnancy(Value, kw_only=True):
    """When a pregnant woman comes."""

    days: int
    """From the first day of the last period to the birth."""
    weeks: tuple[int, ...]
    late: int
    late_from_week: int
    late_near_birth: int
    """From that week on."""


class Flow(Value, kw_only=True):
    """What the form of one kind of visit shows at once."""

    reasons: tuple[str, ...] = ()
    measurements: tuple[str, ...] = ()
    """Those that nobody else is asked for."""
    tests: tuple[str, ...] = ()


class Usual(Value, kw_only=True):
    """The whole file."""

    version: str
    confirmed_by: str
    ages: tuple[int, ...]
    private: tuple[str, ...]
    """How codes begin whose words stand on no list."""
    private_words: tuple[str, ...]
    measurements: tuple[Measurement, ...]
    flows: dict[str, Flow]
    signs: tuple[Signs, ...]
    triage: dict[str, tuple[tuple[int, Decimal, Decimal, Decimal, Decimal], ...]]
    """By vital sign: from which month of age, and two low and two high limits."""
    values: tuple[Alarm, ...]
    thin: tuple[tuple[Decimal, Decimal], ...]
    """By a child's length in cm, the body mass index under which it is severely wasted."""
    plans: tuple[Plan, ...]
    pregnancy: Pregnancy
    offers_child: tuple[int, ...]
    offers: tuple[int, ...]
    """Next visits, in days."""
    tests: dict[str, tuple[str, ...]]
    """By name, the results that they have."""
    results: dict[str, str]
    """By test and result, the danger sign that it is."""
    complaints: tuple[str, ...]

    @property
    def note(self) -> str:
        """What stands beside whatever rests on it."""
        if self.confirmed_by:
            return f"Values of {self.version}, confirmed by {self.confirmed_by}."
        return (
            "The danger signs and limits on this form are the program’s defaults. Nobody "
            "has confirmed them for this clinic."
        )

    def measurement(self, name: str) -> Measurement:
        """The one of that name."""
        return next(each for each in self.measurements if each.name == name)

    def secret_of(
        self, entry: str | Diagnosis | LabResult, catalogue: ConceptCatalogue | None = None
    ) -> str:
        """HL7's code for the kind of secret that an entry of a visit is; empty for all others.

        Its words count as an illness's and as a test's, whichever it was entered as.
        """
        text, own = (entry, []) if isinstance(entry, str) else (as_written(entry), [entry])
        meant = [
            read(catalogue or shipped_catalogue(), text) for read in (typed_diagnosis, named_test)
        ]
        codes = [c for e in (*own, *meant) for c in (*e.codes, e.row.secret if e.row else "")]
        category = hinted_restriction(without_choice(text), filter(None, codes))
        return KEPT[category] if category else ""

    def codes_of(self, text: str) -> list[str]:
        """ICD-10's code of one of the usual complaints."""
        meant = typed_diagnosis(shipped_catalogue(), text)
        return (
            list(meant.codes)
            if meant.row
            and meant.row.en in self.complaints
            and shipped_catalogue().called(text, [meant.row.kind])
            else []
        )

    def limits(self, name: str, months: Age | int | None, *, has_unit: bool = False) -> Limits:
        """The limits of a measurement at an age; where several ages are possible, the widest."""
        row = self.measurement(name)
        least, low, high, most = self._at_age(row.limits, Age.of(months))
        return least, low, high, row.most_with_unit if has_unit and row.most_with_unit else most

    def _at_age(self, every: tuple[Limits, ...], age: Age) -> Limits:
        if len(every) == 1:
            return every[0]
        columns = zip(every, self.ages, (*self.ages[1:], None), strict=True)
        fitting = [each for each, begins, ends in columns if age.may_be(begins, ends)]
        least, low, high, most = zip(*fitting, strict=True)
        return min(least), min(low), max(high), max(most)


@cache
def usual_clinic_values() -> Usual:
    """What comes with the program."""
    raw = files("p2pmed.medical.care.visits").joinpath("usual.toml").read_bytes()
    return msgspec.toml.decode(raw, type=Usual)


def is_own_unit(name: str, unit: str) -> bool:
    """Whether ``unit`` is a spelling of the unit in which the measurement ``name`` is stored."""
    return unit.casefold() in usual_clinic_values().measurement(name).own_spellings
