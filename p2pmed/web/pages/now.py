"""What holds for a patient today, as lines of a page: the chart, and what is planned. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from datetime import date
from typing import Any, Final

from p2pmed.medical.fhir.display import Described
from p2pmed.medical.fhir.display.sections import section_of
from p2pmed.medical.fhir.display.standing import is_over
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import MEDICINES, chart_of, orders_of
from p2pmed.values import Discreet

GIVEN_ONCE: Final = "MedicationAdministration"
"""It says what was given, not what is taken."""


class Held(Discreet, kw_only=True):
    """One line."""

    described: Described
    since: str
    """A FHIR date; empty if it does not say."""


class Now(Discreet, kw_only=True):
    """What holds, the newest first."""

    not_to_be_given: tuple[Held, ...] = ()
    problems: tuple[Held, ...] = ()
    medications: tuple[Held, ...] = ()
    plan: tuple[Held, ...] = ()
    alerts: tuple[Held, ...] = ()


def holding(
    records: Iterable[Mapping[str, Any]], today: date
) -> Callable[[Mapping[str, Any]], bool]:
    """Of ``records``: whether one speaks of what still goes on, or may."""
    chart = chart_of({}, ((b"", members) for members in records), today)
    lists = chart.must_not_have, chart.problems, chart.medicines
    held = {id(item.resource) for each in lists for item in each.items}

    def holds(members: Mapping[str, Any]) -> bool:
        kind = members.get("resourceType")
        if kind == "Condition" or kind in MEDICINES:
            return id(members) in held
        return kind != GIVEN_ONCE and not is_over(members)

    return holds


def now(records: Iterable[tuple[Described, Mapping[str, Any]]], today: date) -> Now:
    """What ``records`` that stand say of today, each thing once."""
    found: dict[str, dict[str, Held]] = {name: {} for name in Now.__struct_fields__}
    told, orders = list(records), dict[str, str]()
    holds = holding((members for _, members in told), today)
    for described, members in told:
        section = section_of(dict(members))
        if section not in found:
            continue
        if not holds(members):
            continue
        line = described.line()
        held = Held(described=described, since=occurred_day(members))
        found[section].pop(line, None)  # said again: the last date counts
        for order in orders_of(members):  # what was handed out of it is no second medicine
            found[section].pop(orders.get(order, ""), None)
            orders[order] = line
        found[section][line] = held
    return Now(**{name: tuple(reversed(some.values())) for name, some in found.items()})
