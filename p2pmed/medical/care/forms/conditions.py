"""When a question is asked: FHIR's ``enableWhen``, over the answers to other questions.

Rule: one answer of several that fits is enough. A question without an answer fits nothing but the
condition that it has none.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from decimal import Decimal
from operator import eq, ge, gt, le, lt, ne
from typing import Any, Final

from p2pmed.errors import INPUT_ERRORS
from p2pmed.medical.care.forms.answer_parser import Member
from p2pmed.medical.care.forms.operations import Amount
from p2pmed.medical.care.forms.questionnaire import Condition, Item, Quantity
from p2pmed.medical.care.terminology import Coding
from p2pmed.medical.fhir.json import JsonNumber

COMPARED: Final[Mapping[str, Callable[[Any, Any], bool]]] = {
    "=": eq,
    "!=": ne,
    ">": gt,
    "<": lt,
    ">=": ge,
    "<=": le,
}
OPERATORS: Final = frozenset({"exists", *COMPARED})


def is_met(item: Item, answers_to: Callable[[str], tuple[Member, ...] | None]) -> bool | None:
    """Whether an item is asked; ``answers_to`` gives the answers to a question by its linkId.

    ``None``, of both: that is not known.
    """
    answers = ((each, answers_to(each.question)) for each in item.enable_when)
    met = {None if found is None else _holds(each, found) for each, found in answers}
    decides = item.enable_behavior == "any" and bool(met)
    return decides if decides in met else None if None in met else not decides


def _holds(condition: Condition, answers: tuple[Member, ...]) -> bool | None:
    if condition.operator == "exists":
        return bool(answers) is bool(condition.answer)
    fits = {_fits(condition.operator, value, condition.answer) for _, value in answers}
    return True if True in fits else None if None in fits else False


def _fits(operator: str, value: Any, wanted: Any) -> bool | None:
    """``None`` if the two cannot be compared: that is unknown, and not no."""
    compare = COMPARED[operator]
    match wanted:
        case Coding():
            if not isinstance(value, Mapping):
                return operator == "!="  # an answer in words
            systems = {value.get("system") or wanted.system, wanted.system or value.get("system")}
            same = value.get("code") == wanted.code and len(systems) == 1
            return same is (operator == "=") if operator in ("=", "!=") else None
        case Quantity():
            number = _in_unit(value, wanted.code or wanted.unit)
            return None if None in (number, wanted.value) else compare(number, wanted.value)
        case bool():
            return compare(value, wanted) if isinstance(value, bool) else None
        case int() | Decimal():
            return compare(Decimal(value), wanted) if isinstance(value, JsonNumber) else None
    if isinstance(value, Mapping):
        value = wanted if wanted == value.get("display") else value.get("code", "")
    size = min(len(str(value)), len(wanted))
    if operator not in ("=", "!=") and str(value)[:size] == wanted[:size] and value != wanted:
        return False  # a month and a day within it: neither is before the other
    return compare(str(value), wanted)


def _in_unit(value: Any, unit: str) -> Decimal | None:
    if not isinstance(value, Mapping) or "value" not in value:
        return None
    amount = Amount(Decimal(value["value"]), value.get("code") or value.get("unit") or "1")
    try:
        return amount.within(unit or "1")
    except INPUT_ERRORS:
        return None
