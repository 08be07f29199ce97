"""A rehabilitation and a patient's answers, as sealed records of the patient's own. Pure.

So a timeline shows them, a withdrawal takes them out of the counts, and an erasure takes them.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from p2pmed.functions.typed_lookups import day_number_of, day_text
from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.medical.fhir.common_elements import resource_time
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import belongs_in_summary
from p2pmed.medical.fhir.display.stored_summary import death_of
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.typed.fields import fhir_json, patient_reference
from p2pmed.sentences import say

SYSTEM: Final = "urn:p2pmed:outcome"
PAIN_MAX: Final = 10
_QUESTION_TEXTS: Final = {
    "pain": say("Pain, 0 to 10"),
    "work": say("Could do usual work"),
    "regret": say("Regrets the treatment"),
}


def title_of(of: str) -> str:
    """A rehabilitation's title, by what it is for."""
    return say("Rehabilitation: {0}", of) if of else say("Rehabilitation")


def rehabilitation(patient: bytes, name: bytes, of: str, first: int, last: int) -> bytes:
    """A CarePlan. Its ``name`` stays when the record is amended."""
    return fhir_json(
        resourceType="CarePlan",
        identifier=[{"system": SYSTEM, "value": name.hex()}],
        status="active",
        intent="plan",
        title=title_of(of),
        subject=patient_reference(patient),
        period={"start": day_text(first), "end": day_text(last)},
    )


def answered(patient: bytes, course: bytes, day: int, **said: int | bool | None) -> bytes:
    """An Observation with a component for each question that was answered."""
    components = [
        {
            "code": {"coding": [{"system": SYSTEM, "code": name}], "text": _QUESTION_TEXTS[name]},
            "valueInteger" if name == "pain" else "valueBoolean": value,
        }
        for name, value in said.items()
        if value is not None
    ]
    return fhir_json(
        resourceType="Observation",
        identifier=[{"system": SYSTEM, "value": course.hex()}],
        status="final",
        code={"text": say("Outcome, as the patient tells it")},
        subject=patient_reference(patient),
        effectiveDateTime=day_text(day),
        component=components,
    )


def _rows(record: OpenedRecord) -> Iterator[Row]:
    if record.type == "Patient":
        died = death_of(parse_json(record.raw, "record"))
        yield "outcome_person", (day_number_of(f"{died}-01-01") or 0) if died else None
    if record.type not in ("CarePlan", "Observation") or SYSTEM.encode() not in record.raw:
        return
    members = parse_json(record.raw, "record")
    names = [
        e.get("value") for e in json_objects(members.get("identifier")) if e.get("system") == SYSTEM
    ]
    if not names or not belongs_in_summary(members):
        return
    name = bytes.fromhex(text_or_empty(names[0]))
    if record.type == "CarePlan":
        first, last = (
            day_number_of(text_or_empty(members["period"][each])) for each in ("start", "end")
        )
        title = text_or_empty(members.get("title"))
        yield "outcome_course", name, title, first, last, record.author, record.written_ms
        return
    said = {
        each["code"]["coding"][0]["code"]: each.get("valueInteger", each.get("valueBoolean"))
        for each in members["component"]
    }
    day = day_number_of(resource_time(members))
    yield "outcome_answer", name, day, *map(said.get, _QUESTION_TEXTS), record.written_ms


OUTCOMES: Final = View(
    name="outcomes",
    version=3,
    tables={
        "outcome_person": "died INT",
        "outcome_course": "course BLOB, title TEXT, first INT, last INT, author BLOB, at_ms INT",
        "outcome_answer": "course BLOB, day INT, pain INT, work INT, regret INT, written_ms INT",
    },
    record=_rows,
)
"""``died`` is the first day on which the patient can have died, 0 if not even the year is known,
and empty for the living.
"""
