"""Checks a clinical rule's conditions on dose, duration and the patient's illnesses. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from fractions import Fraction
from typing import Final

from p2pmed.medical.supply.medicines.checks.findings import CheckedOrder, unread
from p2pmed.medical.supply.medicines.orders import IN_ALL, IN_IU, Intake
from p2pmed.medical.supply.medicines.patient_facts import (
    CHILD_MONTHS,
    PatientFacts,
    PatientMedicine,
)
from p2pmed.medical.supply.medicines.rulebook.rule import SafetyRule

ADULT_MONTHS: Final = 216
ADULT_GRAMS: Final = 40_000
"""A lighter patient under 18 years is dosed as a child."""


def is_child(known: PatientFacts) -> bool:
    """Whether the patient is dosed as a child."""
    is_light = known.weight is not None and known.weight.value < ADULT_GRAMS
    return known.months is not None and known.months < (ADULT_MONTHS if is_light else CHILD_MONTHS)


def is_over(
    threshold: int, much: Fraction | None, known: PatientFacts, per_kg: int = 0
) -> bool | None:
    """Whether a dose exceeds a safety rule's threshold; ``None`` if dose or weight is unknown.

    The threshold is an adult's. A child's is lower: ``per_kg``, or else its share of an adult.
    True if the rule has no threshold.
    """
    if not threshold or (much and much > threshold):
        return True
    if not much or (is_child(known) and known.weight is None):
        return None
    if not (known.weight and is_child(known)):
        return False
    grams = known.weight.value
    return much * 1_000 > per_kg * grams if per_kg else much * ADULT_GRAMS > threshold * grams


def meets(
    rule: SafetyRule, each: CheckedOrder | PatientMedicine, known: PatientFacts
) -> bool | None:
    """Whether a medicine's dose and duration meet the conditions of an interaction rule."""
    if isinstance(each, PatientMedicine):
        intakes, days = (each.daily, *each.given_today), each.course_days
        largest = each.once
    elif regimen := each.regimen:
        intakes = (regimen.intake(each.substances) if regimen.times else {},)
        largest, days = regimen.intake(each.substances, a_day=False), regimen.course_days
    else:
        intakes, days = ({IN_ALL: each.daily} if each.daily else {},), None
        largest = {IN_ALL: each.once} if each.once else {}
    daily = sum((amount_in(rule, one) for one in intakes), Fraction())
    is_long = not rule.days_over or (None if days is None else days > rule.days_over)
    amounts = [is_over(rule.day_over, daily, known, rule.day_over_per_kg)]
    if rule.once_over and not (daily and is_over(rule.once_over, daily, known) is False):
        amounts.append(is_over(rule.once_over, amount_in(rule, largest), known))
    is_much = True if True in amounts else None if None in amounts else False
    answers = is_much, is_long, fits_illnesses(rule, known)
    return False if False in answers else None if None in answers else True


def fits_illnesses(rule: SafetyRule, known: PatientFacts) -> bool | None:
    """Whether a patient has an illness that a rule requires, and none that exempts from it.

    Only a coded, current illness makes an exception.
    """
    current = {code for each in known.illnesses for code in each.codes}
    if _is_among(current, rule.unless_has):
        return False
    if not rule.ever_had or _is_among((*current, *known.past_codes), rule.ever_had):
        return True
    is_named = any(_is_among(each.codes, rule.ever_had) for each in known.proposed_illnesses)
    return None if is_named or unread(known) else False


def _is_among(codes: Iterable[str], starts: Iterable[str]) -> bool:
    plain = tuple(each.replace(".", "") for each in starts)
    return any(each.replace(".", "").startswith(plain) for each in codes)


def amount_in(rule: SafetyRule, intake: Intake) -> Fraction:
    """Return the amount of a rule's substance in a medicine's doses; 0 if it is not known."""
    found = intake.get(IN_IU) if rule.in_iu else intake.get(rule.of) or intake.get(IN_ALL)
    return found if found and not rule.counted_in else Fraction()
