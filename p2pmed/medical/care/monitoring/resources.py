"""Typed readings, plans and what was done about an alarm, as FHIR R4. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from enum import StrEnum
from typing import Any, Final

import msgspec

from p2pmed.functions.typed_numbers import measured
from p2pmed.medical.care.visits.numbers import Question, Reading, read_numbers, shown
from p2pmed.medical.care.visits.resources import About, numbers
from p2pmed.medical.care.visits.units import OURS, in_our_unit
from p2pmed.medical.care.visits.usual import usual
from p2pmed.medical.patient.chart import Age
from p2pmed.medical.record.typed_fields import fhir_json, reference
from p2pmed.values import replace

SYSTEM: Final = "urn:p2pmed:monitoring"
AT_HOME: Final = "Measured at home"
_EXACT: Final = msgspec.json.Decoder(float_hook=Decimal)


class Measure(StrEnum):
    """What people measure at home."""

    PRESSURE = "pressure"
    PULSE = "pulse"
    SUGAR = "sugar"
    OXYGEN = "oxygen"
    WEIGHT = "weight"
    TEMPERATURE = "temperature"
    BREATHS = "breaths"

    @classmethod
    def of(cls, name: str) -> Measure:
        """To which a number of a visit belongs: ``upper`` and ``lower`` are one."""
        return cls.PRESSURE if name in ("upper", "lower") else cls(name)

    @property
    def first(self) -> str:
        """What a visit calls its first number."""
        return "upper" if self is Measure.PRESSURE else self.value

    @property
    def label(self) -> str:
        """In English."""
        is_pair = self is Measure.PRESSURE
        return "Blood pressure" if is_pair else usual().measurement(self.value).label


NAMES: Final = ("upper", "lower", *(each.value for each in list(Measure)[1:]))


class Done(StrEnum):
    """What was done about an alarm."""

    CALLED = "called"
    SEEN = "seen"
    REFERRED = "referred"
    NOTHING = "nothing"


DONE_WORDS: Final = {
    Done.CALLED: "Spoke to the patient",
    Done.SEEN: "Saw the patient",
    Done.REFERRED: "Sent to hospital",
    Done.NOTHING: "Nothing is needed",
}


def rounded(name: str, value: Decimal) -> Decimal:
    """Without the digits that a program's arithmetic adds: two decimals, a baby's weight three."""
    return round(value, 3 if name == "weight" and value < 10 else 2)


def _converted(name: str, text: str) -> Decimal | None:
    """What ``text`` is in our unit and with few decimals; ``None`` if it is so already."""
    if (value := in_our_unit(name, text)) is not None:
        return round(value, 2 if name == "weight" else 1)
    meanings, unit = measured(text)
    is_plain = len(meanings) == 1 and abs(meanings[0]) < 1_000
    if is_plain and unit.casefold() in ("", *OURS[name]):
        return short if (short := rounded(name, meanings[0])) != meanings[0] else None
    return None


def read_typed(
    typed: Mapping[str, str], age: Age, *, sure: bool = False, doubted: bool = False
) -> list[Reading]:
    """As a visit reads them, but a number that names another unit is converted.

    ``doubted``: none of them counts as confirmed.
    """
    converted = {
        name: shown(value)
        for name, text in typed.items()
        if (value := _converted(name, text)) is not None
    }
    found = []
    for each in read_numbers({**typed, **converted}, months=age, last={}, sure=sure):
        if each.name in converted:
            each = replace(each, typed=typed[each.name].strip())
        if doubted and each.question is None:
            asked = Question(name=each.name, typed=each.typed, text="", recorded=True)
            each = replace(each, question=asked)
        found.append(each)
    return found


def observations(about: About, readings: Sequence[Reading], device: str) -> Iterator[bytes]:
    """The Observations of a visit, with the patient as their performer."""
    converted = {e.name: e.typed for e in readings if _converted(e.name, e.typed) is not None}
    for names, raw in numbers(about, readings):
        notes = [{"text": f"typed: {converted[name]}"} for name in names if name in converted]
        yield fhir_json(
            **_EXACT.decode(raw),
            performer=[reference(about.patient)],
            method={"text": AT_HOME},
            device={"display": device} if device else None,
            note=notes,
        )


def plan(about: About, measure: Measure, every: int, until: str, *, over: bool = False) -> bytes:
    """That a patient measures something every so many days."""
    timing = {"repeat": {"frequency": 1, "period": every, "periodUnit": "d"}}
    detail: dict[str, Any] = {
        "code": {"text": measure.label},
        "status": "completed" if over else "in-progress",
        "scheduledTiming": timing,
    }
    return fhir_json(
        resourceType="CarePlan",
        status="completed" if over else "active",
        intent="plan",
        category=[{"coding": [{"system": SYSTEM, "code": measure.value}], "text": AT_HOME}],
        title=AT_HOME,
        subject=reference(about.patient),
        period={"start": about.at, **({"end": until} if until else {})},
        created=about.at,
        activity=[{"detail": detail}],
    )


def closing(about: About, records: Sequence[bytes], done: Done, note: str) -> bytes:
    """That somebody dealt with these readings; one that arrives later is not among them."""
    named = " ".join(each[:8].hex() for each in records)
    return fhir_json(
        resourceType="Task",
        status="completed",
        intent="order",
        code={"coding": [{"system": SYSTEM, "code": "alarm"}], "text": "Reading from home"},
        **{"for": reference(about.patient)},
        authoredOn=about.at,
        identifier=[{"system": SYSTEM, "value": named}],
        businessStatus={"text": DONE_WORDS[done]},
        description=DONE_WORDS[done],
        note=[{"text": note}] if note else None,
    )
