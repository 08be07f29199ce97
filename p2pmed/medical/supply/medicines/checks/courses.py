"""Checks an order's duration and frequency against the limits of the dosing rules. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from math import ceil
from typing import Final

from p2pmed.medical.supply.medicines.checks.amounts import fits_weight, in_unit_of, is_vouched
from p2pmed.medical.supply.medicines.checks.conditions import fits_illnesses, is_child, is_over
from p2pmed.medical.supply.medicines.checks.findings import (
    CheckedOrder,
    for_route,
    medicine_label,
    route_of,
    then,
)
from p2pmed.medical.supply.medicines.orders import Frequency, MedicineOrder
from p2pmed.medical.supply.medicines.patient_facts import PatientFacts
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind, RuleRoute, SafetyRule
from p2pmed.medical.supply.medicines.tables import Substance
from p2pmed.sentences import say
from p2pmed.values import replace

WEEK: Final = 7
FIXED_DAYS_MAX: Final = 3
"""A course up to this length is fixed. A prescriber may have a reason to extend a longer one."""
UNSOURCED: Final = say("This limit has no source.")
MARK_LASTING: Final = say("If it is a lasting treatment, mark it so.")
ENTER_ILLNESS: Final = say("If an illness needs it for longer, enter that diagnosis.")


def course_faults(
    order: CheckedOrder, own: Sequence[Substance], known: PatientFacts, book: RuleBook
) -> Iterator[tuple[str, bool]]:
    """Yield each violation of a medicine's duration or frequency limits, and whether it is sure."""
    if (regimen := order.regimen) is None:
        return
    rules, name = _rules_for(order, own, known, book), medicine_label(order.medicine)
    limits = (each for each in rules if each.most_days and fits_illnesses(each, known))
    for rule in sorted(limits, key=lambda each: (not _is_binding(each), each.most_days)):
        phases = [e for e in regimen.phases if _covers_dose(rule, _during(e, order), own, known)]
        if not phases:
            continue
        if _is_too_long(rule, regimen, phases):
            yield _too_long(rule, name), _is_binding(rule)
            break
        if 0 < (days := known.days_since.get(rule.of, 0)) < rule.days_between:
            reported = medicine_label(rule.of), days, rule.days_between
            text = say("Days since {0} was last given: {1}. Usually it is at least {2}.", *reported)
            yield text, False
            break
    if often := next((e for e in rules if 0 < e.most_times < regimen.times), None):
        yield say("Most doses of {0} in a day: {1}.", name, often.most_times), is_vouched(often)


def _rules_for(
    order: CheckedOrder, own: Sequence[Substance], known: PatientFacts, book: RuleBook
) -> list[SafetyRule]:
    """Select the dose rules for this route and patient; an adult's also hold for a child."""
    grams = known.weight.value if known.weight else None
    codes = [order.product, *(each.code for each in own)]
    return [
        each
        for each in for_route(book.about(RuleKind.DOSE, codes), order)
        if each.route is RuleRoute.LOCAL or route_of(order) is not RuleRoute.LOCAL
        if is_child(known) or known.age.may_be(each.months_from, each.months_to or None)
        if known.age.may_be(0, each.months_to or None)
        if fits_weight(each, grams) or (is_child(known) and not each.grams_to)
    ]


def _during(phase: MedicineOrder, order: CheckedOrder) -> CheckedOrder:
    """The order with the amounts of one of its steps."""
    if phase is order.regimen:
        return order
    return replace(
        order,
        regimen=phase,
        once=phase.at_once(),
        daily=phase.a_day(),
        iu_once=phase.at_once(iu=True),
        iu_daily=phase.a_day(iu=True),
        parts_once=phase.parts(a_day=False),
        parts_daily=phase.parts(a_day=True),
    )


def _covers_dose(
    rule: SafetyRule, order: CheckedOrder, own: Sequence[Substance], known: PatientFacts
) -> bool:
    """Whether the day's amount may lie in the range for which a rule limits the course."""
    once, daily = in_unit_of(rule, order, own)
    much = daily or once
    if rule.day_up_to and much and much > rule.day_up_to:
        return False
    return is_over(rule.day_over, much, known) is not False


def _is_too_long(rule: SafetyRule, regimen: MedicineOrder, phases: Sequence[MedicineOrder]) -> bool:
    """Whether the ``phases`` that a rule covers last longer together than it allows."""
    if regimen.is_single or regimen.every >= (rule.days_between or WEEK):
        return False
    if rule.may_last and (regimen.lasting or regimen.frequency is Frequency.AS_NEEDED):
        return False
    if regimen.lasting and phases[-1] == regimen.phases[-1]:
        return True
    return sum(ceil(each.supply_days / each.every) for each in phases) > rule.most_days


def _is_binding(rule: SafetyRule) -> bool:
    """Whether a longer course is a finding; otherwise it is a doubt."""
    is_fixed = bool(rule.source) and rule.most_days <= FIXED_DAYS_MAX
    return not rule.may_last and (is_fixed or bool(rule.confirmed_by))


def _too_long(rule: SafetyRule, name: str) -> str:
    if rule.day_over or rule.day_up_to:
        name = say("{0} at this dose", name)
    single = say("{0} is a single dose, and is not repeated so soon.", name)
    course = say("A course of {0} has at most {1} days.", name, rule.most_days)
    return then(
        single if rule.most_days == 1 else course,
        "" if is_vouched(rule) else UNSOURCED,
        ENTER_ILLNESS if rule.unless_has else "",
        MARK_LASTING if rule.may_last else "",
    )
