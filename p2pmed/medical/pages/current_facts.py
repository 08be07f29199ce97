"""What holds for a patient today, as lines of a page: the chart, and what is planned. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import groupby
from typing import Any, Final

from p2pmed.medical.care.visits.orders.course_doses import GivenDose, last_dose
from p2pmed.medical.fhir.display import ResourceDescription, resource_description
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.sections import section_of
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import Chart, orders_of, resource_moment_ms
from p2pmed.medical.patient.chart.medicines import is_refill_late, is_single_dose, with_other_parts
from p2pmed.medical.patient.chart.order_ends import may_have_expired
from p2pmed.medical.record.origins import origin_event_in
from p2pmed.values import Redacted, replace

NEVER_LISTED: Final = ("Encounter", "Observation")
"""The commonest types, which no list here takes."""
OF_A_VISIT: Final = frozenset({"encounter", "id", "onsetDateTime", "recordedDate"})
"""Members of a Condition that its line does not show."""


class Held(Redacted, kw_only=True):
    """One line."""

    described: ResourceDescription
    since: str
    """A FHIR date; empty if it does not say."""
    ran_out: str | None = None
    """Of a treatment whose supply is used up: on which day, or empty if nobody knows."""
    record: bytes = b""
    """Of an illness or a medicine: the id of its newest record."""
    dose: GivenDose | None = None
    """Of a medicine that staff give: its last dose."""
    at_ms: int = 0
    """Of a single dose: when it was given or handed out, if that is known."""

    @property
    def is_given_once(self) -> bool:
        """Whether it is a single dose that staff have given at a known time."""
        return bool(self.dose and self.at_ms)

    @property
    def unmarked(self) -> ResourceDescription:
        """Its words without "handed out", which is untrue of what staff give."""
        marks = tuple(each for each in self.described.marks if each != "handed out")
        return replace(self.described, marks=marks)


class Now(Redacted, kw_only=True):
    """What holds, the newest first."""

    not_to_be_given: tuple[Held, ...] = ()
    problems: tuple[Held, ...] = ()
    medications: tuple[Held, ...] = ()
    plan: tuple[Held, ...] = ()
    alerts: tuple[Held, ...] = ()


def is_listed(members: Mapping[str, Any], chart: Chart) -> bool:
    """Whether ``now`` shows a record; the others need not be put into words for it."""
    if members.get("resourceType") in NEVER_LISTED or not chart.holds(members):
        return False
    return _section_of(members) in Now.__struct_fields__


def _section_of(members: Mapping[str, Any]) -> str:
    """The chart may hold an order that its sender calls stopped, though it has only expired."""
    return "medications" if may_have_expired(members) else section_of(dict(members))


def repeated_diagnosis(members: Mapping[str, Any]) -> str:
    """All that a Condition says but its visit and its day: equal for those with the same line.

    Empty for other types, and without words of its own: its line may then have any member.
    """
    if members.get("resourceType") != "Condition" or not concept_text(members.get("code")).strip():
        return ""
    with suppress(RecursionError):
        return repr({**members, **dict.fromkeys(members.keys() & OF_A_VISIT)})
    return ""


def now(records: Iterable[tuple[ResourceDescription, Mapping[str, Any]]], chart: Chart) -> Now:
    """What goes on by the ``chart`` that was made of ``records``, each thing once."""
    found: dict[str, dict[str, Held]] = {name: {} for name in Now.__struct_fields__}
    orders = dict[str, str]()
    ran_out = {
        id(each.resource): each.until
        for each in chart.medicines.items
        if is_refill_late(each, chart.day)
    }
    ids = {id(e.resource): e.record for e in (*chart.medicines.items, *chart.problems.items)}
    doses = _last_doses(chart)
    for described, members in _main_diagnosis_last(records):
        section = _section_of(members)
        if section not in found:
            continue
        if not chart.holds(members):
            continue
        line = described.line()
        held = Held(
            described=_with_days_amount(described, members, chart),
            since=occurred_day(members),
            ran_out=ran_out.get(id(members)),
            record=ids.get(id(members), b""),
            dose=doses.get(id(members)),
            at_ms=_time_of_single_dose(members),
        )
        found[section].pop(line, None)  # said again: the last date counts
        for order in orders_of(members):  # what was handed out of it is no second medicine
            found[section].pop(orders.get(order, ""), None)
            orders[order] = line
        found[section][line] = held
    return Now(**{name: tuple(reversed(some.values())) for name, some in found.items()})


def _last_doses(chart: Chart) -> dict[int, GivenDose | None]:
    return {id(each.resource): last_dose(chart, each) for each in chart.medicines.items}


def _time_of_single_dose(members: Mapping[str, Any]) -> int:
    return resource_moment_ms(members) if is_single_dose(members) else 0


def _main_diagnosis_last(
    records: Iterable[tuple[ResourceDescription, Mapping[str, Any]]],
) -> Iterator[tuple[ResourceDescription, Mapping[str, Any]]]:
    """Reverse each visit's diagnoses: a list with the newest first then has them as entered."""

    def visit_of(each: tuple[ResourceDescription, Mapping[str, Any]]) -> str:
        return origin_event_in(each[1]) if each[1].get("resourceType") == "Condition" else ""

    for visit, some in groupby(records, visit_of):
        found = [*some]
        yield from reversed(found) if visit else found


def _with_days_amount(
    described: ResourceDescription, members: Mapping[str, Any], chart: Chart
) -> ResourceDescription:
    """A prescription that was handed out in parts on one day shows their sum."""
    taken = chart.medicines.items
    for item in (each for each in taken if each.resource is members):
        whole = with_other_parts(item, (each for each in taken if each.name == item.name))
        if whole.resource != members:
            return replace(resource_description(whole.resource), marks=described.marks)
    return described
