"""What a record says that matters to monitoring, whoever wrote it. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from decimal import Decimal
from functools import cache
from typing import Any, Final, TypeAlias

from p2pmed.errors import InvalidTransaction
from p2pmed.functions import typed_lookups
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.monitoring.resources import (
    AT_HOME,
    FILE,
    NAMES,
    NOTE,
    SYSTEM,
    TIME_GIVEN,
    Measure,
    Origin,
    needs_reading,
    rounded,
)
from p2pmed.medical.care.monitoring.thresholds import HEART_FAILURE
from p2pmed.medical.care.visits import METER_WORDS, PRESSURES, shown, usual_clinic_values
from p2pmed.medical.catalogue import diagnosis_in, shipped_catalogue
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.common_elements import resource_codes, resource_status, resource_time
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.findings import typed_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import belongs_in_summary, is_about_other_person
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.display.stored_summary import death_of
from p2pmed.medical.fhir.display.values import choice_text
from p2pmed.medical.fhir.json import encode_json
from p2pmed.medical.fhir.observations import number_in, observations_in
from p2pmed.medical.fhir.resources import occurred_ms, shown_day
from p2pmed.medical.patient.chart import (
    SAME,
    WEIGHT,
    Clue,
    is_impossible,
    measured_codes,
    pregnancy_clues_in,
)
from p2pmed.values import Redacted, replace

Members: TypeAlias = Mapping[str, Any]
NOTE_MAX: Final = 500
AHEAD_MS: Final = 10 * 60_000
"""A meter's clock may be so far ahead of ours."""
OLDEST_DAYS: Final = 3_653
"""An older date is that of a meter whose clock began again with a new battery."""
_PANELS: Final = frozenset({"85354-9", "55284-4", "35094-2"})
"""LOINC: a blood pressure as a whole."""
METER: Final = {"Lo": Decimal(0), "Hi": Decimal(100)}
"""Where a meter's words sort among values. These numbers are never shown."""


class Taken(Redacted, kw_only=True, tag=1):
    """One reading from home; a pressure has two values."""

    record: bytes
    measure: Measure
    day: int
    at: int
    """When it was taken, in milliseconds since 1970; 0 if only the day is known."""
    values: dict[str, Decimal]
    """In our units. What cannot be true is not among them."""
    text: str
    doubted: bool
    origin: Origin
    mine: bool
    when: int
    """The time that came with it, right or not: in milliseconds, or in days without an hour."""
    is_whole: bool
    """Whether each of its numbers is a value."""
    is_read: bool
    """Whether it passed ``read_typed`` when it was written; one that came over FHIR has not."""
    misdated: bool = False
    """Its own time is missing or cannot be, so ``day`` and ``at`` say when it came."""

    @property
    def identity(self) -> tuple[object, ...]:
        """What it has in common with its copy."""
        return self.measure, self.when, self.text

    @property
    def typed(self) -> dict[str, str]:
        """As one would type it."""
        if self.text in METER or not self.is_whole:
            return {self.measure.first: self.text[:40]}
        return {name: shown(value) for name, value in self.values.items()}

    def with_values(self, values: dict[str, Decimal]) -> Taken:
        """A copy with other numbers, which are all there and all possible."""
        texts = (shown(rounded(name, values[name])) for name in sorted(values, reverse=True))
        return replace(self, values=values, text=_text(self.measure, texts, has_unit=True))


class Dealt(Redacted, tag=2):
    """The first 8 bytes of the readings that somebody dealt with, in hex."""

    records: tuple[str, ...]


class Plan(Redacted, kw_only=True, tag=3):
    """A patient measures something every so many days."""

    record: bytes
    measure: Measure
    every: int
    since: int
    until: int
    """0 for no end."""
    mine: bool


class Born(Redacted, kw_only=True, tag=4):
    """Who the patient is."""

    birth_date: str
    gender: str
    died: bool


class Bearing(Redacted, tag=5):
    """What a record says of a pregnancy."""

    clue: Clue


class Diagnosed(Redacted, tag=6):
    """A diagnosis (FHIR Condition) that may change a patient's vital-sign alarm thresholds.

    The county assigns codes to diagnoses in free text.
    It may do so only once it is coded.
    """

    record: bytes
    raw: bytes


class Weighed(Redacted, tag=7):
    """A weight in kilograms that nobody doubts."""

    day: int
    value: Decimal


Fact: TypeAlias = Taken | Dealt | Plan | Born | Bearing | Diagnosed | Weighed


def facts_of(record: bytes, members: Members, *, written_ms: int, mine: bool) -> Iterator[Fact]:
    """The facts of one resource that stands."""
    kind = members.get("resourceType")
    if kind == "Patient":
        born, gender = text_or_empty(members.get("birthDate")), text_or_empty(members.get("gender"))
        yield Born(birth_date=born, gender=gender, died=bool(death_of(members)))
    elif kind == "Task":
        named = (e for e in json_objects(members.get("identifier")) if e.get("system") == SYSTEM)
        yield from (Dealt(tuple(text_or_empty(each.get("value")).split())) for each in named)
    elif kind == "CarePlan":
        yield from _plan(record, members, mine)
    elif belongs_in_summary(members) and not is_about_other_person(members):
        yield from map(Bearing, pregnancy_clues_in(record, members))
        if kind == "Condition" and _may_be_heart_failure(members):
            yield Diagnosed(record, encode_json(dict(members)))
        elif kind == "Observation" and is_from_home(members):
            yield from _taken(record, members, written_ms, mine)
        else:
            yield from _weights(members)


def _weights(members: Members) -> Iterator[Weighed]:
    """A clinic's confirmed weights, also those in a panel or a report."""
    for each in observations_in(members):
        is_sure = belongs_in_summary(each) and resource_status(each) != "preliminary"
        is_own = WEIGHT in measured_codes(each) and not is_about_other_person(each)
        if is_sure and is_own and (value := _value("weight", each)[0]):
            yield Weighed(day_of(shown_day(each)), value)


def _may_be_heart_failure(condition: Members) -> bool:
    return HEART_FAILURE.is_in(condition) or not diagnosis_in(shipped_catalogue(), condition).codes


def day_of(text: Any) -> int:
    """Days since 1970 of a FHIR date; 0 if it is not whole."""
    return typed_lookups.day_number_of(text_or_empty(text)) or 0


def _inner(members: Any, *names: str) -> Any:
    for name in names:
        members = members[0] if isinstance(members, list) and members else members
        members = members.get(name) if isinstance(members, dict) else None
    return members


def _plan(record: bytes, members: Members, mine: bool) -> Iterator[Plan]:
    coding = next(iter(json_objects(_inner(members, "category", "coding"))), {})
    every = str(_inner(members, "activity", "detail", "scheduledTiming", "repeat", "period"))
    is_ours = coding.get("system") == SYSTEM and coding.get("code") in tuple(Measure)
    if is_ours and resource_status(members) == "active" and every.isdecimal() and len(every) < 5:
        since, until = (day_of(_inner(members, "period", each)) for each in ("start", "end"))
        measure = Measure(coding["code"])
        yield Plan(
            record=record, measure=measure, every=int(every), since=since, until=until, mine=mine
        )


@cache
def _names() -> dict[str, str]:
    """What a visit calls a measurement, by each of its codes."""
    own = {
        each.code: each.name for each in usual_clinic_values().measurements if each.name in NAMES
    }
    same = {code: own[ours] for code, ours in SAME.items() if ours in own}
    return (
        own
        | same
        | {code: e.name for e in usual_clinic_values().measurements for code in e.home_codes}
    )


def _taken(record: bytes, members: Members, written_ms: int, mine: bool) -> Iterator[Taken]:
    found: dict[Measure, dict[str, tuple[Decimal | None, str]]] = {}
    for part in observations_in(members):
        for name in filter(None, map(_names().get, resource_codes(part))):
            found.setdefault(Measure.of(name), {})[name] = _value(name, part)
    if not _PANELS.isdisjoint(resource_codes(members)):  # its parts may not be understood
        found.setdefault(Measure.PRESSURE, {"upper": (None, choice_text(members, "value") or "?")})
    is_read, written = _inner(members, "method", "text") == AT_HOME, written_ms // DAY_MS
    time = resource_time(members)
    day, at = day_of(shown_day(members)), _moment(time)
    is_dated = 0 < day <= written + 1
    is_dated &= is_read or (at <= written_ms + AHEAD_MS and day >= written - OLDEST_DAYS)
    origin = _origin(members, "" if is_dated else time, is_read=is_read)
    if not is_dated:
        day, at = day_of(local_time(written_ms)), written_ms
    for measure, parts in found.items():
        values = {name: value for name, (value, _) in parts.items() if value is not None}
        is_whole, is_misdated = len(values) == len(parts), bool(origin.time_given) or not is_dated
        names = PRESSURES if measure is Measure.PRESSURE and values else tuple(parts)
        texts = [parts[e][1] if e in parts else "?" for e in sorted(names, reverse=True)]
        yield Taken(
            record=record,
            measure=measure,
            day=day,
            at=at,
            values=values,
            text=_text(measure, texts, has_unit=is_whole and texts[0] not in METER),
            doubted=resource_status(members) == "preliminary" or is_misdated or not is_whole,
            origin=origin,
            mine=mine,
            when=_moment(origin.time_given) or day_of(origin.time_given) or at or day,
            is_whole=is_whole,
            is_read=is_read,
            misdated=is_misdated,
        )


def _text(measure: Measure, texts: Iterable[str], *, has_unit: bool) -> str:
    return "/".join(texts) + (
        f" {usual_clinic_values().measurement(measure.first).shown}" if has_unit else ""
    )


def _origin(members: Members, time_given: str, *, is_read: bool) -> Origin:
    """Of our own notes, only that with an author came with the reading."""
    more = {text_or_empty(each.get("url")): each for each in json_objects(members.get("extension"))}
    notes = (e for e in json_objects(members.get("note")) if not is_read or "authorReference" in e)
    note = "; ".join(text_or_empty(each.get("text")) for each in notes)[:NOTE_MAX]
    code = _inner(more.get(NOTE), "valueCode")
    return Origin(
        device=text_or_empty(_inner(members, "device", "display")),
        file=text_or_empty(_inner(more.get(FILE), "valueString")),
        note=note,
        to_read=code != "timing" if code else needs_reading(note),
        time_given=text_or_empty(_inner(more.get(TIME_GIVEN), "valueDateTime")) or time_given,
    )


def _moment(text: str) -> int:
    try:
        return occurred_ms(text, "time") if "T" in text else 0
    except InvalidTransaction:
        return 0


def _value(name: str, part: Members) -> tuple[Decimal | None, str]:
    """In our unit, if a person can have it; and as it is shown."""
    word = text_or_empty(part.get("valueString"))
    if name == "sugar" and (meter := METER_WORDS.get(word.casefold())):
        return METER[meter], meter
    if (number := number_in(part)) is None:
        absent = typed_text(part) or concept_text(part.get("dataAbsentReason"))
        return None, choice_text(part, "value") or absent
    value = usual_clinic_values().measurement(name).convert(number.value, number.unit)
    least, _, _, most = usual_clinic_values().limits(name, None, has_unit=True)
    if is_impossible(part):  # its unit may have been assumed, so another one can be suggested
        return None, shown(number.value)
    if number.comparator or value is None or not least <= value <= most:
        return None, number.text
    return value, shown(rounded(name, value))
