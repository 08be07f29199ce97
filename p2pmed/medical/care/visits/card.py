"""The follow-up card of a visit's form: the last readings against their goal, and what *Same*,
*Change* and *Stop* do with a medicine. Pure.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import groupby, islice
from operator import itemgetter
from typing import Any, Final

from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.care.episodes import stopped
from p2pmed.medical.care.visits.day_lists.facts import DayFact, DayFactKind, facts_of, when
from p2pmed.medical.care.visits.follow_up import GoalStatus, plans_of, verdict_of
from p2pmed.medical.care.visits.resources import VisitSubject
from p2pmed.medical.care.visits.usual_values import Plan, usual_clinic_values
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.display.record_status import is_about_other_person
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.fhir.meals import Meal
from p2pmed.medical.fhir.observations import observations_in
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import ChartItem, SourceRecord, measured_codes
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.values import Redacted, replace

DAYS: Final = 3
POINTS_MAX: Final = 6
PRESSURE: Final = ("upper", "lower")


class Point(Redacted, kw_only=True):
    """One reading."""

    day: str
    at_ms: int
    """Its time, if its day has several; else 0."""
    text: str
    verdict: GoalStatus
    meal: Meal | None


class Trend(Redacted, kw_only=True):
    """One measurement's readings of its last days, the newest first."""

    label: str
    unit: str
    goal: str
    """Readings should stay under it."""
    after_meal: str
    """The goal after a meal, if ``goal`` is for fasting readings; else empty."""
    points: tuple[Point, ...]


def trends(
    codes: Iterable[str], records: Sequence[SourceRecord], systolic: int = 0
) -> Iterator[Trend]:
    """Of what is followed for illnesses with these codes, and was ever measured in a clinic."""
    for plan in plans_of(codes, systolic):
        is_pressure = tuple(plan.high) == PRESSURE
        for names in [PRESSURE] if is_pressure else [(name,) for name in plan.high]:
            first, by_record = (
                usual_clinic_values().measurement(names[0]),
                dict[bytes, dict[str, DayFact]](),
            )
            for fact in _measured(names, records):
                by_record.setdefault(fact.record, {})[fact.code] = fact
            if points := [_point(names, each, plan) for each in by_record.values()]:
                yield Trend(
                    label=plan.words if is_pressure else first.label,
                    unit=first.shown,
                    goal="/".join(str(plan.high[name]) for name in names),
                    after_meal=str(plan.after_meal.get(names[0], "")),
                    points=_newest_first(points),
                )


def _measured(names: Sequence[str], records: Sequence[SourceRecord]) -> list[DayFact]:
    """The facts of these measurements on their last days, the oldest first."""
    codes = {usual_clinic_values().measurement(name).code for name in names}
    last = _of_last_days(codes, records)
    facts = (
        fact
        for record, members in last.items()
        for fact in facts_of(encode_json(members), record=record, told=0, mine=True)
    )
    return sorted(
        (e for e in facts if e.what is DayFactKind.MEASURED and e.code in names), key=when
    )


def _of_last_days(
    codes: set[str], records: Sequence[SourceRecord]
) -> dict[bytes, Mapping[str, Any]]:
    """The records with a clinic's readings of these codes, on the last days that have any."""

    def counts(observation: Mapping[str, Any]) -> bool:
        is_wanted = not codes.isdisjoint(measured_codes(observation))
        return is_wanted and not (is_from_home(observation) or is_about_other_person(observation))

    found = [(occurred_day(e), e, source) for source in records for e in observations_in(source[1])]
    by_day = groupby(sorted(found, key=itemgetter(0), reverse=True), itemgetter(0))
    days = {*islice((day for day, some in by_day if any(counts(e) for _, e, _ in some)), DAYS)}
    return dict(source for day, each, source in found if day in days and counts(each))


def _newest_first(points: Sequence[Point]) -> tuple[Point, ...]:
    days = [each.day for each in points]
    shown = (each if days.count(each.day) > 1 else replace(each, at_ms=0) for each in points)
    return (*shown,)[::-1][:POINTS_MAX]


def _point(names: Sequence[str], facts: Mapping[str, DayFact], plan: Plan) -> Point:
    """A reading without a number in our unit stands in its own words."""
    texts = {n: e.said if e.value is None else f"{e.value:f}" for n, e in facts.items()}
    doubt = "?" * any(each.doubted for each in facts.values())
    first, verdicts = next(iter(facts.values())), [verdict_of(plan, e) for e in facts.values()]
    verdicts += [GoalStatus.UNJUDGED] * (len(facts) < len(names))  # half a pressure
    worst = (GoalStatus.HIGH, GoalStatus.LOW, GoalStatus.UNJUDGED, GoalStatus.MET)
    return Point(
        day=day_text(first.day),
        at_ms=first.at,
        text="/".join(texts.get(name, "-") for name in names) + doubt,
        verdict=min(verdicts, key=worst.index),
        meal=first.meal,
    )


def stops(
    about: VisitSubject, ended: Sequence[ChartItem], category_of: Callable[[bytes], Category | None]
) -> Iterator[bytes]:
    """That these medicines are no longer taken, as parts of a visit.

    Each is as restricted as the record that it ends.
    """
    for item in ended:
        members = parse_json(stopped(about.patient, item, about.at, "", ended), "record")
        kept = category_of(item.record)
        meta = {
            **(members.get("meta") or {}),
            **(category_meta(kept) or {} if kept in RESTRICTED_CATEGORIES else {}),
        }
        yield encode_json(
            {**members, **({"meta": meta} if meta else {}), "context": about.encounter}
        )
