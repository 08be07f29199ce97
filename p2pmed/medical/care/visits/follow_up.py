"""When somebody with an illness usually comes again, and what is measured then.

Rule: pure, and a proposal: the nurse chooses. The intervals are in ``usual.toml``.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from decimal import Decimal
from enum import StrEnum
from typing import Final

from p2pmed.medical.care.visits.day_lists.facts import DayFact, DayFactKind
from p2pmed.medical.care.visits.measurements.number_checks import MeasuredValue
from p2pmed.medical.care.visits.usual_values import Plan, usual_clinic_values
from p2pmed.medical.countries.folders import Country
from p2pmed.medical.fhir.meals import Meal
from p2pmed.medical.patient.chart import Age
from p2pmed.values import replace

TUBERCULOSIS: Final = ("A15", "A16", "A17", "A18", "A19")
BABY_MONTHS: Final = 12
CHILD_MONTHS: Final = 60


class GoalStatus(StrEnum):
    """How a reading stands against its goal."""

    MET = "met"
    HIGH = "high"
    LOW = "low"
    UNJUDGED = "unjudged"
    """It is no number, or nobody knows which goal holds for it."""


def needs_of(codes: Iterable[str]) -> tuple[str, ...]:
    """What must be measured at a visit for illnesses with these codes."""
    found = [name for plan in plans_of(codes) for name in plan.needs]
    return tuple(dict.fromkeys(found))


def days_until_next(codes: Iterable[str], facts: Sequence[DayFact], systolic: int = 0) -> int:
    """Days until the next visit, by illnesses and the last values; 0: when needed."""
    days = [
        plan.days_good if _is_good(plan, facts) else plan.days for plan in plans_of(codes, systolic)
    ]
    return min(days, default=0)


def is_other_matter(reasons: Sequence[Sequence[str]]) -> bool:
    """Whether reasons, each given by its codes, are known to be about no illness with a plan.

    A reason without a code may be about one, and so may a follow-up or a refill (ICD-10's Z).
    """
    codes = [code for each in reasons for code in each]
    return all(reasons) and not plans_of(codes) and not any(e.startswith("Z") for e in codes)


def days_until_again(readings: Iterable[MeasuredValue], systolic: int = 0) -> int:
    """Days until a high blood pressure is measured again; 0: it is not high."""
    values = {each.name: each.value for each in readings if each.value is not None}
    return min(
        (
            plan.days
            for plan in _plans(systolic)
            if "upper" in plan.high
            and any(values.get(name, 0) >= plan.high[name] for name in plan.high)
        ),
        default=0,
    )


def contacts(last_period: int) -> list[int]:
    """The days on which a pregnant woman comes, by the first day of her last period."""
    return [last_period + 7 * week for week in usual_clinic_values().pregnancy.weeks]


def next_contact(last_period: int, today: int) -> int | None:
    """The next of them after ``today``; ``None`` when all are over."""
    return next((day for day in contacts(last_period) if day > today), None)


def offered(months: int | None, usually: int) -> tuple[int, ...]:
    """Days until the next visits that the form offers; the one that is usual is among them."""
    young = months is not None and months < CHILD_MONTHS
    days = usual_clinic_values().offers_child if young else usual_clinic_values().offers
    return tuple(sorted({*days, usually} - {0}))


def is_urgent(codes: Iterable[str], months: int | None, *, pregnant: bool = False) -> bool:
    """Whether somebody who misses the next visit is called before others."""
    baby = months is not None and months < BABY_MONTHS
    return pregnant or baby or any(code.startswith(TUBERCULOSIS) for code in codes)


def systolic_goal(country: Country, age: Age) -> int:
    """A country's own goal for a patient with hypertension; 0 for the usual one."""
    return 0 if age.may_be(0, 65 * 12) else country.systolic_goal_from_65


def _plans(systolic: int) -> list[Plan]:
    goal = {"upper": Decimal(systolic)} if systolic else {}
    return [
        replace(e, high={**e.high, **goal}) if "upper" in e.high else e
        for e in usual_clinic_values().plans
    ]


def plans_of(codes: Iterable[str], systolic: int = 0) -> list[Plan]:
    """The plans that hold for illnesses with these codes."""
    known = list(codes)
    return [each for each in _plans(systolic) if any(code.startswith(each.codes) for code in known)]


def verdict_of(plan: Plan, fact: DayFact) -> GoalStatus:
    """How a reading stands against a plan's goal."""
    if fact.value is None:
        return GoalStatus.UNJUDGED
    if fact.value < plan.low.get(fact.code, 0):
        return GoalStatus.LOW
    if fact.code in plan.after_meal and fact.meal is not Meal.FASTING:
        if fact.value >= plan.after_meal[fact.code]:  # too high, whenever she has eaten
            return GoalStatus.HIGH
        return GoalStatus.MET if fact.meal else GoalStatus.UNJUDGED
    return GoalStatus.HIGH if fact.value >= plan.high[fact.code] else GoalStatus.MET


def _is_good(plan: Plan, facts: Sequence[DayFact]) -> bool:
    """Whether every reading met the goal on the last two days on which it was measured."""
    readings = [
        each for each in facts if each.what is DayFactKind.MEASURED and each.code in plan.high
    ]
    # A meter's "Lo" has no value, and must not be passed over.
    readings = [each for each in readings if each.value is not None or each.code in plan.low]
    days = sorted({each.day for each in readings})[-2:]
    verdicts = {verdict_of(plan, each) for each in readings if each.day in days}
    return len(days) == 2 and verdicts == {GoalStatus.MET}
