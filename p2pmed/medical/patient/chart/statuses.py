"""Whether each record still holds, by the chart: current, ended, assumed over or not begun. Pure.

A stored resource keeps the status with which it was written; its end is often another record.
Every reader of records gives the status that is worked out here (``fhir/statuses.py``).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from datetime import date
from typing import Any, Final, Literal

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.absence import is_absence
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import (
    belongs_in_summary,
    is_no_longer_current,
    is_only_planned,
)
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.fhir.statuses import UNKNOWN, may_end
from p2pmed.medical.patient.chart.allergies import ALLERGY
from p2pmed.medical.patient.chart.appointments import APPOINTMENT, Writing, ends_of
from p2pmed.medical.patient.chart.chart_builder import Chart
from p2pmed.medical.patient.chart.measurements import is_impossible
from p2pmed.medical.patient.chart.medicines import MEDICATION_TYPES, begins_on, dosages_of
from p2pmed.medical.patient.chart.order_ends import reported_end
from p2pmed.medical.patient.chart.pregnancy_clues import Says, pregnancy_clues_in
from p2pmed.medical.patient.chart.record_status import Standing
from p2pmed.medical.patient.chart.sources import (
    ChartItem,
    ChartItems,
    EndReason,
    FactState,
    SourceRecord,
    fhir_date_range,
    fhir_date_start,
)
from p2pmed.medical.patient.chart.treatments import start_of, supply_days
from p2pmed.values import replace

_LISTED: Final = frozenset({"Condition", ALLERGY, *MEDICATION_TYPES})
CHARTED: Final = _LISTED | {APPOINTMENT}
"""The types whose standing depends on other records, and so needs a chart."""
_PLANNED: Final = frozenset({"intended", "planned", "proposed", "draft", "preparation"})
_LASTING: Final = {"CarePlan": "completed", "Coverage": "", "Flag": "inactive", "RelatedPerson": ""}
"""Types that hold for their ``period``, with their status after it. That of an Encounter only says
when it took place."""
DATED: Final = CHARTED | {*_LASTING}
"""The types whose standing can change with the date alone."""


def statuses_of(
    chart: Chart, records: Iterable[SourceRecord], writings: Mapping[bytes, Writing]
) -> dict[bytes, Standing]:
    """The standing of each of the ``records`` of which a chart was made."""
    today, number = str(chart.day), (chart.day - DAY_ZERO).days
    listed = {
        **dict(_of_allergies(chart.must_not_have)),
        **dict(_of_denials(chart.problems, "inactive")),
        **dict(_of_denials(chart.medicines, "completed")),
        **{each.record: _current(each) for each in chart.problems.items},
        **{each.record: _past_illness(each, chart) for each in chart.problems.past},
        **{e.record: _past_medicine(e, today) for e in chart.medicines.outdated},
        **{e.record: _past_medicine(e, today) for e in chart.medicines.past},
        **{e.record: _taken(e, today) for e in (*chart.medicines.items, *chart.medicines.restated)},
        **dict(ends_of(chart.records, chart.observations, writings, number, chart.died)),
    }
    return {
        record: _fitted(listed[record], members)
        if record in listed
        else unlisted_standing(members, chart.day)
        for record, members in records
    }


def _fitted(status: Standing, members: Mapping[str, Any]) -> Standing:
    """A record that says itself that it is over, or is only a proposal, keeps its status."""
    is_kept = status.status and (not may_end(members) or is_only_planned(members))
    return replace(status, status="") if is_kept else status


def unlisted_standing(members: Mapping[str, Any], today: date) -> Standing:
    """The standing of a record that is in none of the chart's lists, by what it says itself."""
    kind, day = members.get("resourceType"), occurred_day(members)
    if resource_status(members) in _PLANNED:
        return Standing("not-begun", day if day > str(today) else "")
    if is_absence(members) and belongs_in_summary(members) and not is_no_longer_current(members):
        return Standing("assumed-over", "", is_sure=False)  # a partial chart trusts no denial
    if kind in _LISTED:  # such as a diagnosis that is ruled out, a stop, or one dose
        return Standing("ended", _period_text(members, "effectivePeriod") or day)
    return _of_fact(members, day, today)


def _of_fact(members: Mapping[str, Any], day: str, today: date) -> Standing:
    """The standing of a record that no other record can end, such as a result or a plan."""
    kind = members.get("resourceType")
    last = _period_end(members) if kind in _LASTING else None
    if last and last < today:
        return _fitted(Standing("ended", str(last), status=_LASTING[str(kind)]), members)
    if (
        is_no_longer_current(members)
        or resource_status(members) == "fulfilled"
        or not belongs_in_summary(members)
    ):
        return Standing("ended", "")
    is_ahead = day > str(today) and kind in (*_LASTING, APPOINTMENT)
    state: Literal["not-begun", "current"] = "not-begun" if is_ahead else "current"
    return Standing(state, day, is_sure=not _has_impossible_value(members))


def _has_impossible_value(members: Mapping[str, Any]) -> bool:
    return any(map(is_impossible, (members, *json_objects(members.get("component")))))


def _period_text(members: Mapping[str, Any], name: str) -> str:
    return next(
        (text_or_empty(each.get("end"))[:10] for each in json_objects([members.get(name)])), ""
    )


def _period_end(members: Mapping[str, Any]) -> date | None:
    return days[1] if (days := fhir_date_range(_period_text(members, "period"))) else None


def _current(item: ChartItem) -> Standing:
    return Standing("current", item.day, is_sure=item.state is FactState.KNOWN)


def _of_allergies(barred: ChartItems) -> Iterator[tuple[bytes, Standing]]:
    yield from ((each.record, Standing("ended", "")) for each in barred.past)
    yield from ((each.record, _current(each)) for each in (*barred.denials, *barred.items))
    for denial in barred.overruled:
        first = min(each.day for each in barred.items or barred.doubts)
        ended = Standing("ended", max(first, denial.day), status="inactive")
        yield denial.record, ended if barred.items else _assumed(ended.day, "unconfirmed")


def _of_denials(found: ChartItems, ended_status: str) -> Iterator[tuple[bytes, Standing]]:
    """An entry that denies all illnesses or medicines holds while the list is empty."""
    for denial in found.denials:
        days = [max(each.day, denial.day) for each in found.items]
        ended = Standing("ended", min(days, default=""), status=ended_status)
        yield denial.record, ended if days else _current(denial)


def _assumed(day: str, status: str = UNKNOWN) -> Standing:
    return Standing("assumed-over", day, is_sure=False, status=status)


def _past_illness(item: ChartItem, chart: Chart) -> Standing:
    is_pregnancy = item.ended and not item.ended_on  # no cure has ended it
    if item.is_assumed or (is_pregnancy and not _has_outcome(item, chart)):
        return _assumed(item.ended_on)
    day = item.ended_on or text_or_empty(item.resource.get("abatementDateTime"))[:10]
    return Standing("ended", day, status="refuted" if item.is_ruled_out else "resolved")


def _has_outcome(pregnancy: ChartItem, chart: Chart) -> bool:
    """Whether a record tells that a pregnancy is over; else only its time has passed."""
    since = (fhir_date_start(pregnancy.day) or date.min).toordinal()
    clues = (clue for each in chart.records for clue in pregnancy_clues_in(*each, chart.catalogue))
    return any(each.says in (Says.ENDED, Says.NOT) and each.day >= since for each in clues)


def _taken(item: ChartItem, today: str) -> Standing:
    # Tablets may be handed out days before the first is taken.
    begins = start_of(item.resource)[:10] if item.is_supply else begins_on(item)
    if begins > max(item.day, today):
        return Standing("not-begun", begins)
    return Standing("not-begun", "") if is_only_planned(item.resource) else _current(item)


def _past_medicine(item: ChartItem, today: str) -> Standing:
    members = item.resource
    used_up = str(item.covers[1]) if item.covers else item.until
    if item.ended:
        days = (each for each in (item.ended_on, used_up) if "" < each <= today)
        day = min(days, default="")
        if item.ended is EndReason.ALLERGY:  # she must not take it, but nobody has recorded a stop
            return _assumed(day)
        return Standing("ended", day, status="stopped")
    if resource_status(members) in _PLANNED:
        return Standing("not-begun", item.day if item.day > today else "")
    if item.guessed_end:  # the latest day that fits; it may not have come yet
        return _assumed(item.guessed_end if item.guessed_end < today else "")
    if item.is_supply and resource_status(members) == "completed" and supply_days(members) is None:
        return _assumed("")
    return Standing("ended", _last_reported(item, used_up, today), status="completed")


def _last_reported(item: ChartItem, used_up: str, today: str) -> str:
    """The day on which a medicine ended by its own record; empty if that does not say."""
    reported = reported_end(item.resource, dosages_of(item.resource))
    day = str(reported.day) if reported else used_up
    return day if day <= today else ""
