"""A PlanDefinition of FHIR R4, as far as a record can be compared with it.

Rule: what of it is not understood is named when it is loaded, and never guessed: a condition in a
formal language is shown in words, and its step is nobody's omission.
"""

from __future__ import annotations

import calendar
from collections.abc import Iterator, Mapping
from datetime import date, timedelta
from typing import Any, Final

from p2pmed.errors import ConfigError, InvalidTransaction
from p2pmed.medical.care.terminology import Coding
from p2pmed.medical.fhir.json import typed
from p2pmed.values import Value, field

__all__ = ["Plan", "Step", "Wait", "read_plan"]

UNITS: Final = {
    "d": 1, "day": 1, "days": 1, "wk": 7, "week": 7, "weeks": 7, "h": 0, "hour": 0, "hours": 0,
    "min": 0, "mo": -1, "month": -1, "months": -1, "a": -12, "year": -12, "years": -12,
}  # fmt: skip
"""Days; or, below zero, months."""
AFTER: Final = ("after", "after-start", "after-end")
STEPS_MAX: Final = 500
DAYS_MAX: Final = 150 * 366
"""A life."""


class _Element(Value, rename="camel", kw_only=True):
    """Of a FHIR resource; members that it does not name are left aside."""


class _Quantity(_Element):
    value: float | None = None
    code: str = ""
    unit: str = ""


class _Range(_Element):
    low: _Quantity | None = None
    high: _Quantity | None = None


class _Concept(_Element):
    coding: tuple[Coding, ...] = ()
    text: str = ""


class _Related(_Element):
    action_id: str = ""
    relationship: str = ""
    offset_duration: _Quantity | None = None
    offset_range: _Range | None = None


class _Expression(_Element):
    description: str = ""
    expression: str = ""


class _Condition(_Element):
    kind: str = ""
    expression: _Expression | None = None


class _Action(_Element):
    id: str = ""
    prefix: str = ""
    title: str = ""
    description: str = ""
    text_equivalent: str = ""
    code: tuple[_Concept, ...] = ()
    condition: tuple[_Condition, ...] = ()
    related_action: tuple[_Related, ...] = ()
    timing_duration: _Quantity | None = None
    timing_range: _Range | None = None
    selection_behavior: str = ""
    required_behavior: str = ""
    definition_canonical: str = ""
    action: tuple[_Action, ...] = ()


class _Plan(_Element):
    resource_type: str = ""
    url: str = ""
    version: str = ""
    name: str = ""
    title: str = ""
    action: tuple[_Action, ...] = field(default_factory=tuple)


class Wait(Value):
    """How long after something; ``None``: there is no end."""

    least: tuple[float, int]
    """A number, and how many days each is; below zero: months."""
    most: tuple[float, int] | None

    def from_day(self, day: date) -> tuple[date, date | None]:
        """The first and the last day on which it is due."""
        return _later(day, *self.least), None if self.most is None else _later(day, *self.most)


class Step(Value, kw_only=True):
    """Something that shall be done once."""

    id: str
    title: str
    codes: tuple[Coding, ...]
    """By which a record of it is recognized."""
    form: str
    """The Questionnaire that records it, or empty."""
    after: str
    """The step that its time is counted from; empty: the pathway's beginning."""
    wait: Wait | None
    """``None``: at any time."""
    only_if: str
    """In words; empty: always."""
    optional: bool
    choice: str
    """Steps of one choice stand for each other; empty: it stands alone."""


class Plan(Value, kw_only=True):
    """A pathway."""

    url: str
    version: str
    title: str
    steps: tuple[Step, ...]
    unsupported: tuple[str, ...]
    """What of it is not understood here."""


def _later(day: date, number: float, unit: int) -> date:
    if unit >= 0:
        return day + timedelta(days=round(number * unit))
    months = day.year * 12 + day.month - 1 + round(number * -unit)
    year, month = divmod(months, 12)
    return date(year, month + 1, min(day.day, calendar.monthrange(year, month + 1)[1]))


def read_plan(raw: bytes, name: str) -> Plan:
    """Raises ``ConfigError`` that names the element."""
    try:
        plan = typed(raw, _Plan, "")
    except InvalidTransaction as error:
        raise ConfigError(f"{name}: {error}") from None
    if plan.resource_type != "PlanDefinition" or not plan.url:
        raise ConfigError(f"{name}: no PlanDefinition with a url")
    unsupported: dict[str, None] = {}
    steps = list(_steps(plan.action, "", "", "", unsupported))
    if not steps or len(steps) > STEPS_MAX:
        raise ConfigError(f"{name}: action: it needs 1 to {STEPS_MAX} steps")
    known = {step.id for step in steps}
    if len(known) < len(steps):
        raise ConfigError(f"{name}: action.id: two steps have the same")
    for step in steps:
        if step.after and step.after not in known:
            raise ConfigError(f"{name}: action[{step.id}].relatedAction: there is no {step.after}")
        if not step.codes and not step.form:
            unsupported[f"{step.title}: it has no code, so a record of it is not recognized"] = None
    return Plan(
        url=plan.url,
        version=plan.version,
        title=plan.title or plan.name or plan.url,
        steps=tuple(steps),
        unsupported=tuple(unsupported),
    )


def _steps(
    actions: tuple[_Action, ...],
    group: str,
    choice: str,
    only_if: str,
    unsupported: dict[str, None],
) -> Iterator[Step]:
    for number, action in enumerate(actions, 1):
        name = action.id or f"{group}{number}"
        title = action.title or action.text_equivalent or action.description or name
        said = "; ".join(filter(None, [only_if, *_conditions(action)]))
        if action.action:
            several = action.selection_behavior not in ("", "all", "all-or-none")
            within = name if several else choice
            yield from _steps(action.action, f"{name}.", within, said, unsupported)
            continue
        after, wait = _when(action, title, unsupported)
        yield Step(
            id=name,
            title=title,
            codes=tuple(each for concept in action.code for each in concept.coding),
            form=_form(action.definition_canonical),
            after=after,
            wait=wait,
            only_if=said,
            optional=action.required_behavior == "could",
            choice=choice,
        )


def _form(canonical: str) -> str:
    return canonical if "/Questionnaire/" in canonical else ""


def _conditions(action: _Action) -> Iterator[str]:
    for each in action.condition:
        if each.expression is not None and each.kind == "applicability":
            yield each.expression.description or each.expression.expression


def _when(action: _Action, title: str, unsupported: dict[str, None]) -> tuple[str, Wait | None]:
    for related in action.related_action:
        if related.relationship not in AFTER:
            unsupported[f"{title}: {related.relationship} another step"] = None
            continue
        wait = _wait(related.offset_duration, related.offset_range)
        return related.action_id, wait or Wait((0, 1), None)
    return "", _wait(action.timing_duration, action.timing_range)


def _wait(duration: _Quantity | None, between: _Range | None) -> Wait | None:
    if duration is not None:
        exact = _amount(duration)
        return Wait(exact, exact)
    if between is None:
        return None
    least = _amount(between.low) if between.low else (0.0, 1)
    return Wait(least, _amount(between.high) if between.high else None)


def _amount(quantity: _Quantity) -> tuple[float, int]:
    unit = quantity.code or quantity.unit
    size = UNITS.get(unit)
    if size is None or quantity.value is None or not 0 <= quantity.value <= 10_000:
        raise ConfigError(f"a time is not understood: {quantity.value} {unit}"[:200])
    if quantity.value * (size if size >= 0 else -31 * size) > DAYS_MAX:
        raise ConfigError(f"a time is longer than a life: {quantity.value:g} {unit}")
    return quantity.value, size


def codings_of(resource: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """System and code of everything that a record says was done."""
    for name in ("code", "vaccineCode", "medicationCodeableConcept", "type", "serviceType"):
        found = resource.get(name)
        for concept in found if isinstance(found, list) else [found]:
            if isinstance(concept, Mapping):
                for each in concept.get("coding", ()):
                    yield str(each.get("system", "")), str(each.get("code", ""))
