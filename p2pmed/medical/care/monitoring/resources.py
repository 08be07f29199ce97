"""Typed readings, plans and what was done about an alarm, as FHIR R4. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from decimal import Decimal
from enum import StrEnum
from typing import Any, Final

import msgspec

from p2pmed.errors import InvalidArgument
from p2pmed.functions.typed_numbers import measured
from p2pmed.medical.care.visits import (
    PRESSURES,
    TYPED_MAX,
    Before,
    Given,
    MeasuredValue,
    Question,
    Unitless,
    VisitSubject,
    label_of,
    numbers,
    read_numbers,
    usual_clinic_values,
)
from p2pmed.medical.patient.chart import Age
from p2pmed.medical.record.typed.fields import Quantity, fhir_json, patient_reference
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

SYSTEM: Final = "urn:p2pmed:monitoring"
AT_HOME: Final = "Measured at home"
TIME_GIVEN: Final = f"{SYSTEM}:time-given"
"""An extension: the time that came with a reading, and cannot be right."""
FILE: Final = f"{SYSTEM}:file"
"""An extension that all readings of one upload share."""
NOTE: Final = f"{SYSTEM}:note"
"""An extension: what a reading's note was taken for at entry, ``timing`` or ``to-read``."""
MEAL: Final = re.compile(
    "fasting|random|bedtime|morning|evening|空腹|[早午晚]?[餐饭][前后]|睡前|"
    "(?:before|after|pre|post)[ _-]?(?:meals?|food|breakfast|lunch|dinner)",
    re.IGNORECASE,
)
"""Words beside a reading that change neither whose it is nor what was measured."""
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
        return "Blood pressure" if is_pair else usual_clinic_values().measurement(self.value).label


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


class Origin(Redacted, kw_only=True):
    """What came with some readings."""

    device: str = ""
    file: str = ""
    note: str = ""
    time_given: str = ""
    to_read: bool = False


def needs_reading(note: str) -> bool:
    """Whether a person must read a note: it may say "my wife's" or "chest pain"."""
    return bool(note) and not MEAL.fullmatch(note)


def rounded(name: str, value: Decimal) -> Decimal:
    """Without the digits that a program's arithmetic adds: two decimals, a baby's weight three."""
    return round(value, 3 if name == "weight" and value < 10 else 2)


def value_of(name: str, given: object) -> Decimal | str | None:
    """Convert a program's number or ``Quantity`` to a value; a bound stays a text."""
    if isinstance(given, int | float | Decimal) and not isinstance(given, bool):
        number = Unitless(str(given))  # the shortest digits that give a float
        return number if number.is_finite() and abs(number) < TYPED_MAX else None
    if not isinstance(given, Quantity):
        return None
    row = usual_clinic_values().measurement(name)
    if (value := row.convert(Decimal(given.value), given.unit, decimals=2)) is None:
        raise InvalidArgument.of(name, say("an exact number in {0} is needed", row.unit))
    is_text = given.comparator or abs(value) >= TYPED_MAX
    return f"{given.comparator}{given.value} {given.unit}" if is_text else value


def _is_converted(reading: MeasuredValue) -> bool:
    """Whether its value is another number than was typed."""
    return reading.value is not None and reading.value not in measured(reading.typed)[0]


def read_typed(
    typed: Given,
    age: Age,
    *,
    sure: bool = False,
    doubted: bool = False,
    weighed: Before | None = None,
    jin: bool = False,
) -> list[MeasuredValue]:
    """Read measurements from home as a visit does, and ask about half a pressure.

    ``doubted``: none of them counts as confirmed. ``weighed``: a weight to compare with.
    ``jin``: people here also weigh in jin.
    """
    found, last = [], {"weight": weighed} if weighed else {}
    readings = read_numbers(typed, months=age, last=last, sure=sure, jin=jin)
    missing = [name for name in PRESSURES if all(each.name != name for each in readings)]
    for each in readings:
        if each.value is not None and (short := rounded(each.name, each.value)) != each.value:
            each = replace(each, value=short)
        is_half = each.name in PRESSURES and bool(missing) and not sure
        if (doubted or is_half) and each.question is None:
            text = say("{0}: a number is needed", label_of(missing[0])) if is_half else ""
            question = Question(name=each.name, typed=each.typed, text=text, recorded=True)
            each = replace(each, question=question)
        found.append(each)
    return found


def observations(
    about: VisitSubject, readings: Sequence[MeasuredValue], origin: Origin
) -> Iterator[bytes]:
    """The Observations of a visit, with the patient as their performer."""
    converted = {e.name: e.typed for e in readings if _is_converted(e)}
    given, reported = origin.time_given, list[dict[str, Any]]()
    extensions = [{"url": FILE, "valueString": origin.file}] if origin.file else []
    if given:
        extensions.append({"url": TIME_GIVEN, "valueDateTime": given})
        reported.append({"text": say("time given: {0}", given[:16].replace("T", " "))})
    if origin.note:
        extensions.append({"url": NOTE, "valueCode": "to-read" if origin.to_read else "timing"})
        reported.append({"authorReference": patient_reference(about.patient), "text": origin.note})
    for names, raw in numbers(about, readings):
        notes = [
            {"text": say("typed: {0}", converted[name])} for name in names if name in converted
        ]
        yield fhir_json(
            **_EXACT.decode(raw),
            performer=[patient_reference(about.patient)],
            method={"text": say(AT_HOME)},
            device={"display": origin.device} if origin.device else None,
            extension=extensions,
            note=[*notes, *reported],
        )


def plan(
    about: VisitSubject, measure: Measure, every: int, until: str, *, over: bool = False
) -> bytes:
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
        subject=patient_reference(about.patient),
        period={"start": about.at, **({"end": until} if until else {})},
        created=about.at,
        activity=[{"detail": detail}],
    )


def closing(about: VisitSubject, records: Sequence[bytes], done: Done, note: str) -> bytes:
    """That somebody dealt with these readings; one that arrives later is not among them."""
    named = " ".join(each[:8].hex() for each in records)
    return fhir_json(
        resourceType="Task",
        status="completed",
        intent="order",
        code={"coding": [{"system": SYSTEM, "code": "alarm"}], "text": "Reading from home"},
        **{"for": patient_reference(about.patient)},
        authoredOn=about.at,
        identifier=[{"system": SYSTEM, "value": named}],
        businessStatus={"text": DONE_WORDS[done]},
        description=DONE_WORDS[done],
        note=[{"text": note}] if note else None,
    )
