"""What a record says that matters to monitoring, whoever wrote it. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import date
from decimal import Decimal
from typing import Any, Final, TypeAlias

from p2pmed.errors import InvalidTransaction
from p2pmed.functions.calendars import EPOCH
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.monitoring.resources import NAMES, SYSTEM, Measure, rounded
from p2pmed.medical.care.monitoring.thresholds import HEART_FAILURE
from p2pmed.medical.care.visits.facts import SAME, is_from_home
from p2pmed.medical.care.visits.numbers import METER_WORDS, shown
from p2pmed.medical.care.visits.units import OURS, in_our_unit
from p2pmed.medical.care.visits.usual import usual
from p2pmed.medical.fhir.display.codes import codes_in, concept_text
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.display.standing import is_of_another, stands_in_summary
from p2pmed.medical.fhir.display.stored import death_of
from p2pmed.medical.fhir.display.values import quantity_text
from p2pmed.medical.fhir.json import Number, spelled
from p2pmed.medical.fhir.resources import occurred_ms, shown_day
from p2pmed.medical.patient.chart.pregnancy_clues import Clue, clues_in
from p2pmed.values import Discreet

Members: TypeAlias = Mapping[str, Any]
_SUGARS: Final = "2339-0 2340-8 2345-7 14749-6 15074-8 32016-8 1558-6 14771-0 99504-3 105272-9"
"""LOINC: in blood or plasma, also fasting; the last two are of a sensor under the skin."""
_SAME: Final = {**SAME, **dict.fromkeys(_SUGARS.split(), "14743-9")}
_UCUM: Final = {"[degf]": "f", "[lb_av]": "lb", "mm[hg]": "mmhg", "{beats}/min": "/min"}
METER: Final = {"Lo": Decimal(0), "Hi": Decimal(100)}
"""Where a meter's words sort among values. These numbers are never shown."""


class Taken(Discreet, kw_only=True, tag=1):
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
    device: str
    mine: bool
    misdated: bool = False
    """Its own time is missing or cannot be, so ``day`` and ``at`` say when it came."""

    @property
    def identity(self) -> tuple[object, ...]:
        """What it has in common with its copy; a time that cannot be stands with the device."""
        when = self.device if self.device.endswith("?)") else (self.day, self.at)
        return self.measure, when, self.text


class Dealt(Discreet, tag=2):
    """The first 8 bytes of the readings that somebody dealt with, in hex."""

    records: tuple[str, ...]


class Plan(Discreet, kw_only=True, tag=3):
    """A patient measures something every so many days."""

    record: bytes
    measure: Measure
    every: int
    since: int
    until: int
    """0 for no end."""
    mine: bool


class Born(Discreet, kw_only=True, tag=4):
    """Who the patient is."""

    birth_date: str
    gender: str
    died: bool


class Bearing(Discreet, tag=5):
    """What a record says of a pregnancy."""

    clue: Clue


class Diagnosed(Discreet, tag=6):
    """A Condition on which a threshold depends."""

    record: bytes
    raw: bytes


Fact: TypeAlias = Taken | Dealt | Plan | Born | Bearing | Diagnosed


def facts_of(record: bytes, members: Members, *, written_ms: int, mine: bool) -> Iterator[Fact]:
    """The facts of one resource that stands."""
    kind = members.get("resourceType")
    if kind == "Patient":
        born, gender = plain(members.get("birthDate")), plain(members.get("gender"))
        yield Born(birth_date=born, gender=gender, died=bool(death_of(members)))
    elif kind == "Task":
        named = (e for e in objects(members.get("identifier")) if e.get("system") == SYSTEM)
        yield from (Dealt(tuple(plain(each.get("value")).split())) for each in named)
    elif kind == "CarePlan":
        yield from _plan(record, members, mine)
    elif stands_in_summary(members) and not is_of_another(members):
        yield from map(Bearing, clues_in(record, members))
        if kind == "Condition" and HEART_FAILURE.is_in(members):
            yield Diagnosed(record, spelled(dict(members)))
        elif kind == "Observation" and is_from_home(members):
            yield from _taken(record, members, written_ms, mine)


def day_of(text: Any) -> int:
    """Days since 1970 of a FHIR date; 0 if it is not whole."""
    try:
        return (date.fromisoformat(plain(text)[:10]) - EPOCH).days
    except ValueError:
        return 0


def _inner(members: Any, *names: str) -> Any:
    for name in names:
        members = members[0] if isinstance(members, list) and members else members
        members = members.get(name) if isinstance(members, dict) else None
    return members


def _plan(record: bytes, members: Members, mine: bool) -> Iterator[Plan]:
    coding = next(iter(objects(_inner(members, "category", "coding"))), {})
    every = str(_inner(members, "activity", "detail", "scheduledTiming", "repeat", "period"))
    is_ours = coding.get("system") == SYSTEM and coding.get("code") in tuple(Measure)
    if is_ours and members.get("status") == "active" and every.isdecimal() and len(every) < 5:
        since, until = (day_of(_inner(members, "period", each)) for each in ("start", "end"))
        measure = Measure(coding["code"])
        yield Plan(
            record=record, measure=measure, every=int(every), since=since, until=until, mine=mine
        )


def _taken(record: bytes, members: Members, written_ms: int, mine: bool) -> Iterator[Taken]:
    by_code = {each.code: each.name for each in usual().measurements if each.name in NAMES}
    found: dict[Measure, dict[str, tuple[Decimal | None, str]]] = {}
    for part in (members, *objects(members.get("component"))):
        for code in codes_in(part.get("code")):
            if name := by_code.get(_SAME.get(code, code)):
                found.setdefault(Measure.of(name), {})[name] = _value(name, part)
    day, written = day_of(shown_day(members)), written_ms // DAY_MS
    is_dated, device = 0 < day <= written + 1, plain(_inner(members, "device", "display"))
    for measure, parts in found.items():
        values = {name: value for name, (value, _) in parts.items() if value is not None}
        texts = [parts[name][1] for name in sorted(parts, reverse=True)]
        unit = usual().measurement(measure.first).shown
        has_unit = len(values) == len(parts) and texts[0] not in METER
        is_sure = members.get("status") != "preliminary" and len(values) == len(parts)
        yield Taken(
            record=record,
            measure=measure,
            day=day if is_dated else written,
            at=_moment(members) if is_dated else written_ms,
            values=values,
            text="/".join(texts) + (f" {unit}" if has_unit else ""),
            doubted=not (is_sure and is_dated),
            device=device,
            mine=mine,
            misdated=not is_dated or (not is_sure and device.endswith("?)")),
        )


def _moment(members: Members) -> int:
    text = plain(members.get("effectiveDateTime") or members.get("effectiveInstant"))
    try:
        return occurred_ms(text, "time") if "T" in text else 0
    except InvalidTransaction:
        return 0


def _value(name: str, part: Members) -> tuple[Decimal | None, str]:
    """In our unit, if a person can have it; and as it is shown."""
    word, quantity = plain(part.get("valueString")), part.get("valueQuantity")
    if name == "sugar" and (meter := METER_WORDS.get(word.casefold())):
        return METER[meter], meter
    number = _inner(quantity, "value")
    if not isinstance(number, Number):
        return None, word or concept_text(part.get("dataAbsentReason")).removeprefix("typed: ")
    unit = plain(_inner(quantity, "code") or _inner(quantity, "unit")).casefold()
    unit, value = _UCUM.get(unit, unit), Decimal(str(number))
    if unit not in OURS[name] or not 0 <= value < 100_000:
        other = in_our_unit(name, f"{number} {unit}")
        value = Decimal(-1) if other is None else round(other, 2 if name == "weight" else 1)
    least, _, _, most = usual().limits(name, None)
    if _inner(quantity, "comparator") or not least <= value <= most:
        return None, quantity_text(quantity)
    return value, shown(rounded(name, value))
