"""The view behind registers and reports: what each record says that may be counted. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from datetime import date
from typing import Any, Final

import msgspec

from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.medical.care.vaccines.doses import dose_of
from p2pmed.medical.care.visits import LABORATORY, What, facts_of, is_ours
from p2pmed.medical.fhir.display.codes import codes_in, codings_of, concept_text
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.display.standing import is_of_another, stands_in_summary
from p2pmed.medical.fhir.display.stored import describe_person
from p2pmed.medical.fhir.display.values import quantity_text
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.fhir.reading import own_codes, quantity_of, status_of
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.oversight.reports.diagnoses import codes_named, is_clinical, is_denied
from p2pmed.medical.patient.chart.pregnancy_clues import REASON, TOLD_IN, Says, clues_in
from p2pmed.medical.patient.chart.problems import is_cure
from p2pmed.medical.patient.chart.sources import UNSURE, days_of, moment_of
from p2pmed.medical.record.keyring import Category
from p2pmed.values import Discreet

CLOSED: Final = (
    *(Category.REPRODUCTIVE, Category.MENTAL_HEALTH, Category.HIV_STI, Category.SUBSTANCE_USE),
)
_GIVEN: Final = ("MedicationDispense", "MedicationAdministration")
_TYPES: Final = frozenset({*TOLD_IN, *_GIVEN, "Immunization"})
_OF_EPISODES: Final = ("clinicalStatus", "recordedDate", "onsetDateTime", "abatementDateTime")
_RESULTS: Final = {
    "positive": r"(?:weak(?:ly)? |弱)?"
    r"(?:pos|positi[fv][eo]?|reactive|detected|\++|\+ve|阳性|إيجابي)"
    r"(?: ?\((?:o ?1|o ?139|p\.? ?[fv]|(?:p\.? )?(?:falciparum|vivax)|\++)\))?",
    "negative": r"neg|n[eé]gati[fv][eo]?|non?[- ]?reactive|not detected|-|-ve|阴性|سلبي",
}
_PRESSURES: Final = frozenset({"8480-6", "8462-4", "85354-9", "55284-4"})


class Fact(Discreet, kw_only=True):
    """One thing that a record says."""

    what: str
    """``visit``, ``reason``, ``illness``, ``denial``, ``cure``, ``test``, ``upper``, ``lower``,
    ``dose``, ``given``, ``clue`` (of a pregnancy), or ``referral``."""
    day: int
    """The day of care, as an ordinal; 0 if the record does not say which."""
    record: bytes
    first: bytes
    """The id of the record's first version."""
    written_ms: int
    here: bool
    """Done at this facility: neither written elsewhere, nor imported, nor copied from a card."""
    at: int = 0
    visit: str = ""
    is_closed: bool = False
    codes: tuple[str, ...] = ()
    text: str = ""
    mark: str = ""
    result: str = ""
    numbers: tuple[float, ...] = ()
    dates: bytes = b""
    """Of an illness: the JSON of those members by which the chart tells whether it goes on."""


class Person(Discreet, kw_only=True):
    """Who somebody is, as far as a register says."""

    patient: bytes
    name: str = ""
    birth: str = ""
    gender: str = ""
    village: str = ""
    died: str = ""


def ordinal(text: str) -> int:
    """Of a FHIR date; 0 unless it is one day."""
    days = days_of(text)
    return days[0].toordinal() if days and days[0] == days[1] else 0


def born_on(person: Person) -> int:
    """The day of birth as an ordinal: the middle of an uncertain one, and 0 if it is unknown."""
    return sum(day.toordinal() for day in days_of(person.birth) or ()) // 2


def person_in(record: OpenedRecord) -> Person:
    """Of a ``Patient``."""
    who = describe_person(record.raw)
    address = next(iter(objects(parse(record.raw, "Patient").get("address"))), {})
    return Person(
        patient=record.patient,
        name=who["name"],
        birth=who["birth_date"],
        gender=who["gender"],
        village=plain(address.get("city")) or plain(address.get("text")),
        died=who["died"],
    )


def facts_in(record: OpenedRecord) -> Iterator[Fact]:
    """What a record says; nothing of one that was entered in error or refuted."""
    if record.type not in _TYPES:
        return
    members = parse(record.raw, "record")
    if not stands_in_summary(members) or is_of_another(members):
        return
    said = [*_said(record, members), *_clues(record, members)]
    if not said:
        return
    named = members.get("encounter") or members.get("context")
    visit = plain(named.get("reference")) if isinstance(named, dict) else ""
    is_here = record.ours and is_ours(members) and members.get("primarySource") is not False
    labels = objects((members.get("meta") or {}).get("security"))
    is_restricted = any(each.get("code") in ("R", "V") for each in labels)
    shared: dict[str, Any] = {
        "day": ordinal(occurred_day(members)),
        "record": record.id,
        "first": record.first,
        "written_ms": record.written_ms,
        "here": is_here,
        "at": moment_of(members),
        "visit": re.split("[/:]", visit)[-1],
        "is_closed": record.category in CLOSED or is_restricted,
    }
    for each in said:
        yield Fact(**(shared | each))


def _clues(record: OpenedRecord, members: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    is_care = record.type != "Procedure" and not _is_test(members)
    is_care &= record.type != "Encounter" or status_of(members) == "finished"
    for clue in clues_in(record.id, members):
        mark = "contact" if is_care and clue.says is Says.PREGNANT else ""
        numbers = int(clue.says), clue.moment, clue.begun
        yield {"what": "clue", "day": clue.day, "mark": mark, "numbers": numbers}


def _said(record: OpenedRecord, members: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    if record.type == "Encounter" and status_of(members) == "finished":
        codes = [code for each in objects(members.get("reasonCode")) for code in _codes(each)]
        visit, start = plain(members.get("id")), (members.get("period") or {}).get("start")
        at = moment_of({"effectiveDateTime": start})
        end = moment_of({"effectiveDateTime": (members.get("period") or {}).get("end")})
        waited = ((end - at) / 60_000,) if 0 < at <= end else ()
        yield {"what": "visit", "visit": visit, "codes": tuple(codes), "at": at, "numbers": waited}
    elif record.type == "Condition":
        text = concept_text(members.get("code"))
        is_sure = UNSURE.isdisjoint(codes_in(members.get("verificationStatus")))
        dates = {name: members[name] for name in _OF_EPISODES if name in members}
        yield {
            "what": "cure" if is_cure(members) else "denial" if is_denied(text) else "illness",
            "codes": _codes(members.get("code")),
            "text": text,
            "mark": "confirmed" if is_sure and not is_clinical(text) else "suspected",
            "dates": msgspec.json.encode(dates, enc_hook=str),
        }
    elif record.type == "Observation" and not is_from_home(members):
        yield from _observed(record, members)
    elif record.type in _GIVEN and status_of(members) == "completed":
        concept = members.get("medicationCodeableConcept")
        yield {"what": "given", "codes": tuple(codes_in(concept)), "text": concept_text(concept)}
    elif record.type == "Immunization":
        dose = dose_of(record.raw, record=record.id, by_device=record.author, told=0)
        if dose and not dose.not_given:
            codes, mark = sorted(dose.products), "weak" if dose.is_weak else ""
            yield {"what": "dose", "codes": tuple(codes), "text": dose.name, "mark": mark}


def _is_test(members: Mapping[str, Any]) -> bool:
    return any(LABORATORY in codes_in(each) for each in objects(members.get("category")))


def _observed(record: OpenedRecord, members: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    codes = tuple(own_codes(members))
    words = plain(members.get("valueString")) or concept_text(members.get("valueCodeableConcept"))
    if REASON in codes:
        yield {"what": "reason", "codes": _codes({"text": words})}
    elif _is_test(members) and any(name.startswith("value") for name in members):
        marks = (mark for mark, form in _RESULTS.items() if re.fullmatch(form, words.lower()))
        text, mark = concept_text(members.get("code")), next(marks, "unclear")
        result = words or quantity_text(quantity_of(members))
        yield {"what": "test", "codes": codes, "text": text, "mark": mark, "result": result}
    elif not _PRESSURES.isdisjoint(codes) and status_of(members) != "preliminary":
        for each in facts_of(record.raw, record=record.id, told=0, mine=True):
            if each.what is What.MEASURED and each.code in ("upper", "lower") and each.value:
                yield {"what": each.code, "numbers": (float(each.value),)}


def _codes(concept: Any) -> tuple[str, ...]:
    """Codes of ICD-10, without their dot, and of SNOMED CT; else the one that its words have."""
    codes = [
        plain(each.get("code"))
        for each in codings_of(concept)
        if re.search("^$|icd-10|snomed", plain(each.get("system")).lower()) and each.get("code")
    ]
    codes = codes or codes_named(concept_text(concept))
    return tuple(code.upper().replace(".", "") for code in codes)


def _rows(record: OpenedRecord) -> Iterator[Row]:
    if record.type == "Patient":
        person = person_in(record)
        first, last = (day.toordinal() for day in days_of(person.died) or (date.min, date.min))
        undated_ms = record.corrected_ms if person.died and not days_of(person.died) else None
        born = born_on(person)
        yield "report_person", first, last, undated_ms, born, msgspec.msgpack.encode(person)
    for fact in facts_in(record):
        yield "report_fact", fact.day, fact.here, fact.written_ms, msgspec.msgpack.encode(fact)


FACTS: Final = View(
    name="reports",
    version=6,
    tables={
        "report_person": "died INT, died_by INT, undated_ms INT, born INT, who BLOB",
        "report_fact": "day INT, here INT, written_ms INT, fact BLOB",
    },
    indexes=(
        "report_person (died_by)",
        "report_person (born)",
        "report_person (undated_ms) WHERE undated_ms IS NOT NULL",
        "report_fact (here, day, patient)",
    ),
    record=_rows,
    ours_only=True,
)
