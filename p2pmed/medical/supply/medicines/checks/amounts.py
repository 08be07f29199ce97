"""Convert a medicine order's doses to the unit of a dose rule, so that they compare. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction

from p2pmed.medical.supply.medicines.checks.findings import CheckedOrder
from p2pmed.medical.supply.medicines.forms import DoseUnit
from p2pmed.medical.supply.medicines.name_spelling import lower_unaccented
from p2pmed.medical.supply.medicines.rulebook.rule import SafetyRule
from p2pmed.medical.supply.medicines.tables import Substance
from p2pmed.values import replace


def in_unit_of(
    rule: SafetyRule, order: CheckedOrder, own: Sequence[Substance]
) -> tuple[Fraction | None, Fraction | None]:
    """Convert an order's single and daily dose to thousandths of a rule's unit."""
    if rule.counted_in:
        return counts_of(order, rule)
    parts = (part for each, part in parts_of(order, own) if each.code == rule.of)
    return amounts_of(next(parts, order), own, in_iu=rule.in_iu)


def parts_of(order: CheckedOrder, own: Sequence[Substance]) -> list[tuple[Substance, CheckedOrder]]:
    """Split an order of a combination medicine into one order per substance, where possible.

    That needs strengths that can be told apart.
    """
    if not 1 < len(own) == len(order.parts_once):
        return []
    ranked = []
    for text in map(
        lower_unaccented, (*order.ingredients[:1], order.medicine, " ".join(order.substances))
    ):
        found = [[text.find(lower_unaccented(name)) for name in (e.code, *e.names)] for e in own]
        places = [min((at for at in each if at >= 0), default=-1) for each in found]
        if len({*places} - {-1}) == len(own):
            ranked = [each for _, each in sorted(zip(places, own, strict=True))]
            break
    alone = replace(order, parts_once=(), parts_daily=())
    return [
        (each, replace(alone, substances=(each.code,), once=once, daily=daily))
        for each, once, daily in zip(
            ranked, order.parts_once, order.parts_daily or [None] * len(own), strict=False
        )
    ]


def amounts_of(
    order: CheckedOrder, own: Sequence[Substance], *, in_iu: bool
) -> tuple[Fraction | None, Fraction | None]:
    """An order's single and daily dose, in thousandths of milligrams or of international units."""
    if in_iu:
        return order.iu_once and order.iu_once * 1_000, order.iu_daily and order.iu_daily * 1_000
    if len(own) == 1 and order.parts_once:  # a fixed combination's limits are of its first part
        return order.parts_once[0], next(iter(order.parts_daily), None)
    return order.once, order.daily


def counts_of(order: CheckedOrder, rule: SafetyRule) -> tuple[Fraction | None, Fraction | None]:
    """Return an order's single and daily dose in thousandths of a rule's unit, such as tablets."""
    if order.regimen is None or rule.counted_in not in [*DoseUnit]:
        return None, None
    once, daily = order.regimen.counted_in(DoseUnit(rule.counted_in))
    return once and once * 1_000, daily and daily * 1_000


def fits_weight(rule: SafetyRule, grams: Fraction | None) -> bool:
    """Whether a dose rule applies at a patient's body weight.

    If the weight is unknown, only a rule for any weight applies.
    """
    if grams is None:
        return not (rule.grams_from or rule.grams_to)
    return rule.grams_from <= grams < (rule.grams_to or grams + 1)


def is_vouched(rule: SafetyRule) -> bool:
    """Whether a clinical rule cites a source or was confirmed by a person.

    Any other rule is a model's guess.
    """
    return bool(rule.source or rule.confirmed_by)
