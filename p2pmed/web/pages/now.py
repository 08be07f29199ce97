"""What holds for a patient today: problems, medicines, what is planned.

Rule: a medicine that was handed out counts for as long as it lasts by its record, or for ninety
days where that does not say. Pure.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from datetime import date, timedelta
from typing import Any, Final

from p2pmed.medical.care.visits.known import known_of, medicine_of
from p2pmed.medical.fhir.display import Described
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.display.sections import section_of
from p2pmed.medical.fhir.display.standing import is_over
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.values import Discreet

__all__ = ["Held", "Now", "holding", "now"]

HANDED_OUT: Final = "MedicationDispense"
ORDERED: Final = "MedicationRequest"
GIVEN_ONCE: Final = "MedicationAdministration"
"""It says what was given, not what is taken."""
TAKEN_DAYS: Final = 90
"""For how long something is shown that was handed out for nobody knows how long."""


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
    medicines = [each for each in records if each.get("resourceType") in (HANDED_OUT, ORDERED)]
    lasts = known_of(reversed(medicines), "").lasts

    def holds(members: Mapping[str, Any]) -> bool:
        kind = members.get("resourceType")
        if kind != HANDED_OUT:
            return kind != GIVEN_ONCE and not is_over(members)
        if members.get("status") != "completed":
            return False
        until = lasts.get(medicine_of(members), "")
        if until and members.get("daysSupply"):
            return until >= today.isoformat()
        return occurred_day(members) >= (today - timedelta(days=TAKEN_DAYS)).isoformat()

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
        if section != "not_to_be_given" and not holds(members):
            continue
        line = described.line()
        held = Held(described=described, since=occurred_day(members))
        found[section].pop(line, None)  # said again: the last date counts
        for order in _orders(members):  # what was handed out of it is no second medicine
            found[section].pop(orders.get(order, ""), None)
            orders[order] = line
        found[section][line] = held
    return Now(**{name: tuple(reversed(some.values())) for name, some in found.items()})


def _orders(members: Mapping[str, Any]) -> list[str]:
    """The order that a medicine is, or was handed out by: its numbers."""
    kind = members.get("resourceType")
    if kind == ORDERED:
        told = [plain(each.get("value")) for each in objects(members.get("identifier"))]
        return list(filter(None, (plain(members.get("id")), *told)))
    if kind != HANDED_OUT:
        return []
    by = objects(members.get("authorizingPrescription"))
    named = [each["identifier"] for each in by if isinstance(each.get("identifier"), dict)]
    told = [plain(each.get("value")) for each in named]
    return list(filter(None, (*(plain(e.get("reference")).rpartition("/")[2] for e in by), *told)))
