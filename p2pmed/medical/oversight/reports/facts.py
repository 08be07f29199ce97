"""The view behind registers and reports: what each record says that may be counted. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from datetime import date
from typing import Any, Final

import msgspec

from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.medical.care.vaccines import dose_of
from p2pmed.medical.care.visits import DayFactKind, day_sent_on, facts_of, has_fever
from p2pmed.medical.catalogue import (
    Certainty,
    ConceptCatalogue,
    Diagnosis,
    diagnosis_in,
    is_lab_test,
    lab_result_in,
    reasons_in,
    shipped_catalogue,
)
from p2pmed.medical.catalogue.diagnoses import VISIT_REASON_CODE, is_cause_of_death
from p2pmed.medical.catalogue.medicines import codes_of_system
from p2pmed.medical.catalogue.proposals import proposed_problems, proposed_test
from p2pmed.medical.catalogue.results import LabResult, lab_result_of
from p2pmed.medical.catalogue.rows import OWN, ConceptRow
from p2pmed.medical.catalogue.uncoded_words import MEDICINE, needs_code, read_by_name, waiting_in
from p2pmed.medical.earlier.stored_english import value_in_stored_text
from p2pmed.medical.fhir.common_elements import resource_codes, resource_status
from p2pmed.medical.fhir.display.absence import is_absence
from p2pmed.medical.fhir.display.codes import concept_codes, concept_sentence, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import (
    belongs_in_summary,
    is_about_other_person,
    is_no_longer_current,
)
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.fhir.display.values import dosage_text
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.meals import Meal, meal_marked
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.fhir.subject import names_own_patient
from p2pmed.medical.patient.chart import (
    TOLD_IN,
    Says,
    fhir_date_range,
    is_cure,
    pregnancy_clues_in,
    resource_moment_ms,
)
from p2pmed.medical.patient.importing import is_from_own_system
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.origins import NO_ORIGIN, origin_event_in, resource_origin
from p2pmed.medical.supply.medicines import (
    MEDICINE_LIST_SYSTEM,
    MedicineResolver,
    allergens_in,
    given_in,
    is_deducted,
    medicine_name,
)
from p2pmed.sentences import first_term
from p2pmed.values import Redacted, replace

CLOSED: Final = (
    *(Category.REPRODUCTIVE, Category.MENTAL_HEALTH, Category.HIV_STI, Category.SUBSTANCE_USE),
)
_GIVEN: Final = ("MedicationDispense", "MedicationAdministration")
_MEDICINES: Final = (*_GIVEN, "MedicationStatement")
_TYPES: Final = frozenset({*TOLD_IN, *_MEDICINES, "AllergyIntolerance", "Immunization"})
_BEFORE_ALL, _AFTER_ALL = -1, 2**62
"""Moments that only order the facts of one day."""
_REQUEST: Final = "ServiceRequest"
_OF_EPISODES: Final = ("clinicalStatus", "recordedDate", "onsetDateTime", "abatementDateTime")
_MARKS: Final = {"positive": "positive", "negative": "negative", "none": "negative"}
"""By the id of a result."""
_VITALS: Final = frozenset({"8480-6", "8462-4", "85354-9", "55284-4", "8310-5"})
"""LOINC: pressures, and the body's temperature."""
FEVER: Final = "R50"
"""ICD-10. A visit at which a fever was measured has this code too."""
POSITIVE: Final = "+"
CODED_WITH: Final = "urn:p2pmed:coded-with:"
"""With a record's first id: the ``meta.source`` of each further record that its coding made."""
_CODED_WITH: Final = re.compile(f"{CODED_WITH}([0-9a-f]+)".encode())
IS_DIAGNOSED: Final = """(kind = 'reason' AND EXISTS (SELECT 1 FROM report_diagnosed AS diagnosed
    WHERE diagnosed.visit = report_uncoded.visit AND diagnosed.patient = report_uncoded.patient
    AND diagnosed.day >= report_uncoded.day))"""
"""SQL: a row of ``report_uncoded`` is a complaint whose visit has a diagnosis, so needs no code."""


class ReportFact(Redacted, kw_only=True):
    """One thing that a record says."""

    what: str
    """``visit``, ``reason``, ``illness``, ``denial``, ``cure``, ``test``, ``upper``, ``lower``,
    ``temperature``, ``fever``, ``dose``, ``given``, ``clue`` (of a pregnancy), ``uncoded``,
    ``referral``, ``transfer`` (to hospital, answered on the day in ``numbers``), or ``later`` (a
    treatment that follows the visit named in ``text``). A visit's ``text`` has its reasons."""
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
    row: str = ""
    """The id of its row in the catalogue."""
    is_fatal: bool = False
    """Whether the illness was recorded as the cause of death."""
    is_proposed: bool = False
    """Whether its row and codes are only a proposal for words that wait to be coded."""
    not_deducted: str | None = None
    """Of a medicine that was given without lowering the stock: its code, or else its name."""
    is_imported: bool = False
    """Whether this facility imported it without saying that it is its own."""
    is_unclear: bool = False
    """Of a test that can be positive: its result is not known to be that, nor to be negative."""
    stands_for: bytes = b""
    """Of an illness: another facility's record, of which only an origin tells here."""
    is_ruled_out: bool = False
    """Of an illness, in a ``History``: it was never confirmed, and was ruled out afterwards."""
    saved_ms: int = 0
    """Of a corrected visit, in a ``History``: when it was first saved."""
    meal: Meal | None = None
    """Of a sugar that is marked with it."""


class Person(Redacted, kw_only=True):
    """Who somebody is, as far as a register says."""

    patient: bytes
    name: str = ""
    birth: str = ""
    gender: str = ""
    village: str = ""
    died: str = ""
    death_ms: int = 0
    """When the death was first recorded."""
    is_death_ours: bool = True
    """Whether that was at this facility. The county counts a death once, where it was recorded."""


def ordinal(text: str) -> int:
    """Of a FHIR date; 0 unless it is one day."""
    days = fhir_date_range(text)
    return days[0].toordinal() if days and days[0] == days[1] else 0


def born_on(person: Person) -> int:
    """The day of birth as an ordinal: the middle of an uncertain one, and 0 if it is unknown."""
    return sum(day.toordinal() for day in fhir_date_range(person.birth) or ()) // 2


def person_in(patient: bytes, raw: bytes) -> Person:
    """Of a FHIR Patient."""
    who = describe_person(raw)
    address = next(iter(json_objects(parse_json(raw, "Patient").get("address"))), {})
    return Person(
        patient=patient,
        name=who["name"],
        birth=who["birth_date"],
        gender=who["gender"],
        village=text_or_empty(address.get("city")) or text_or_empty(address.get("text")),
        died=who["died"],
    )


def _tells_of_patient(members: Mapping[str, Any]) -> bool:
    is_refuted = "refuted" in concept_codes(members.get("verificationStatus"))
    is_valid = belongs_in_summary(members) or is_refuted
    return is_valid and not is_about_other_person(members) and not is_absence(members)


def facts_in(
    record: OpenedRecord, catalogue: ConceptCatalogue | None = None
) -> Iterator[ReportFact]:
    """What a record says; nothing of one that was entered in error."""
    if record.type not in _TYPES and record.type != _REQUEST:
        return
    members, catalogue = parse_json(record.raw, "record"), catalogue or shipped_catalogue()
    if not _tells_of_patient(members):
        return
    said = [*_said(catalogue, record, members)]
    if record.type != _REQUEST:
        said += _clues(catalogue, record, members)
        said += [
            {
                "what": "uncoded",
                "mark": kind,
                "text": words,
                "codes": tuple(resource_codes(members)),
            }
            for kind, words in waiting_in(catalogue, members)
            if names_own_patient(members)
            or not (kind == "reason" or is_no_longer_current(members))  # an import's past
        ]
    if not said:
        return
    is_own = names_own_patient(members) or is_from_own_system(members)
    is_here = record.ours and is_own and members.get("primarySource") is not False
    labels = json_objects((members.get("meta") or {}).get("security"))
    is_restricted = any(each.get("code") in ("R", "V") for each in labels)
    shared: dict[str, Any] = {
        "day": ordinal(occurred_day(members)),
        "record": record.id,
        "first": record.first,
        "written_ms": record.written_ms,
        "here": is_here,
        "is_imported": record.ours and not is_own,
        "at": resource_moment_ms(members),
        "visit": _visit_in(members),
        "is_closed": record.category in CLOSED or is_restricted,
    }
    for each in said:
        yield from _with_first_diagnosis(ReportFact(**(shared | each)), members)


def _visit_in(members: Mapping[str, Any]) -> str:
    """The id of the Encounter that a record names, or of the visit that it follows."""
    return resource_origin(members).follows or origin_event_in(members).rpartition(":")[2]


def _with_first_diagnosis(fact: ReportFact, members: Mapping[str, Any]) -> Iterator[ReportFact]:
    """Yield a fact, so that a diagnosis sorts after the other facility's one that it continues.

    Both may have the same day, and no hour. The receiver gets a fact for the sender's diagnosis,
    which no view of its own has.
    """
    origin = resource_origin(members) if fact.what == "illness" else NO_ORIGIN
    if not (day := ordinal(origin.first_diagnosed)):
        yield fact
    elif fact.here:
        yield fact
        dates = msgspec.json.encode({"recordedDate": origin.first_diagnosed})
        other = replace(fact, here=False, is_fatal=False, mark=origin.first_certainty)
        yield replace(
            other, day=day, at=_BEFORE_ALL, visit="", dates=dates, stands_for=origin.first_diagnosis
        )
    else:
        yield replace(fact, at=_AFTER_ALL)


def _clues(
    catalogue: ConceptCatalogue, record: OpenedRecord, members: Mapping[str, Any]
) -> Iterator[dict[str, Any]]:
    is_care = record.type != "Procedure" and not is_lab_test(members)
    is_care &= record.type != "Encounter" or resource_status(members) == "finished"
    for clue in pregnancy_clues_in(record.id, members, catalogue):
        mark = "contact" if is_care and clue.says is Says.PREGNANT else clue.outcome
        numbers = int(clue.says), clue.moment, clue.begun
        yield {"what": "clue", "day": clue.day, "mark": mark, "numbers": numbers}


def _as_later(visit: dict[str, Any], follows: str) -> dict[str, Any]:
    """A later treatment is no consultation; its fact has the id of the visit that it follows."""
    return visit | {"what": "later", "text": follows} if follows else visit


def _proposed_rows(
    catalogue: ConceptCatalogue, meant: Diagnosis, condition: Mapping[str, Any]
) -> list[ConceptRow]:
    """The illnesses as which an uncoded diagnosis counts until somebody codes it."""
    waits = meant.waits and not meant.codes and needs_code(catalogue, condition)
    return proposed_problems(catalogue, meant.words) if waits else []


def _said(
    catalogue: ConceptCatalogue, record: OpenedRecord, members: Mapping[str, Any]
) -> Iterator[dict[str, Any]]:
    if record.type == "Encounter" and resource_status(members) == "finished":
        codes = _codes(*reasons_in(catalogue, members))
        reasons = ", ".join(
            filter(None, map(concept_text, json_objects(members.get("reasonCode"))))
        )
        visit, start = text_or_empty(members.get("id")), (members.get("period") or {}).get("start")
        at = resource_moment_ms({"effectiveDateTime": start})
        end = resource_moment_ms({"effectiveDateTime": (members.get("period") or {}).get("end")})
        waited = ((end - at) / 60_000,) if 0 < at <= end else ()
        said = {"what": "visit", "visit": visit, "codes": codes, "at": at, "numbers": waited}
        yield _as_later(said | {"text": reasons}, resource_origin(members).follows)
        yield from (e | {"visit": visit, "at": at} for e in _proposed_reasons(catalogue, members))
    elif record.type == "Condition":
        meant = diagnosis_in(catalogue, members)
        is_denied = meant.certainty is Certainty.RULED_OUT
        dates = {name: members[name] for name in _OF_EPISODES if name in members}
        said = {
            "what": "cure" if is_cure(members) else "denial" if is_denied else "illness",
            "codes": _codes(meant),
            "row": meant.row.id if meant.row else "",
            "text": concept_text(members.get("code")),
            "mark": meant.certainty.value,
            "is_fatal": is_cause_of_death(members),
            "dates": msgspec.json.encode(dates, enc_hook=str),
        }
        rows = [] if is_denied else _proposed_rows(catalogue, meant, members)
        mark = "suspected" if meant.certainty is Certainty.SUSPECTED else "diagnosed"
        for row in rows:
            yield said | {
                "codes": _row_codes(row),
                "row": row.id,
                "mark": mark,
                "is_proposed": True,
            }
        if not rows:
            yield said
    elif record.type == "Observation" and not is_from_home(members):
        yield from _observed(catalogue, record, members)
    elif record.type == _REQUEST and _is_on_paper(members):
        yield {"what": "referral"}
    elif record.type in _MEDICINES:
        yield from _medicine(catalogue, record, members)
    elif record.type == "AllergyIntolerance" and belongs_in_summary(members):
        code, is_over = members.get("code"), is_no_longer_current(members)
        if concept_text(code) and not (
            is_over or OWN in str(code) or allergens_in(code, {}, catalogue)
        ):
            yield {"what": "uncoded", "mark": "allergy", "text": concept_text(code), "here": False}
    elif record.type == "Immunization":
        dose = dose_of(record.raw, record=record.id, by_device=record.author, told=0)
        if dose and not dose.not_given:
            codes, mark = tuple(sorted(dose.products)), "weak" if dose.is_weak else ""
            yield {"what": "dose", "codes": codes, "text": dose.name, "mark": mark}


def _proposed_reasons(
    catalogue: ConceptCatalogue, members: Mapping[str, Any]
) -> Iterator[dict[str, Any]]:
    waiting = (each.words for each in reasons_in(catalogue, members) if each.waits)
    rows = (row for words in waiting for row in proposed_problems(catalogue, words, is_reason=True))
    if codes := tuple(code for row in rows for code in _row_codes(row)):
        yield {"what": "reason", "codes": codes, "is_proposed": True}


def _row_codes(row: ConceptRow) -> tuple[str, ...]:
    return (row.code.replace(".", ""),) if row.code else ()


def _is_on_paper(request: Mapping[str, Any]) -> bool:
    return bool(value_in_stored_text(concept_sentence(request.get("code")), "request", "hospital"))


def _medicine(
    catalogue: ConceptCatalogue, record: OpenedRecord, members: Mapping[str, Any]
) -> Iterator[dict[str, Any]]:
    concept, status = members.get(MEDICINE), resource_status(members)
    text, substances = (
        concept_text(concept),
        MedicineResolver({}, catalogue).medicine(concept).substances,
    )
    dosage = members.get("dosageInstruction")
    waits = text and not (substances or first_term(dosage_text(dosage), "formula"))
    if is_given := record.type in _GIVEN and status == "completed":
        codes = (*concept_codes(concept), *substances)
        reported = {"what": "given", "codes": codes, "text": text, "mark": "waits" if waits else ""}
        name = (
            "".join(codes_of_system(concept, MEDICINE_LIST_SYSTEM)[:1])
            or (given_in(members) or [""])[0]
        )
        yield reported | {"not_deducted": None if is_deducted(members) else name}
    if waits and (status == "active" or (is_given and names_own_patient(members))):
        yield {"what": "uncoded", "mark": "medicine", "text": medicine_name(text), "here": False}


def _observed(
    catalogue: ConceptCatalogue, record: OpenedRecord, members: Mapping[str, Any]
) -> Iterator[dict[str, Any]]:
    codes = tuple(resource_codes(members))
    if VISIT_REASON_CODE in codes:
        yield {"what": "reason", "codes": _codes(*reasons_in(catalogue, members))}
        yield from _proposed_reasons(catalogue, members)
    elif (test := _test_in(catalogue, members)) and test.said and test.was_done:
        if is_proposed := not (test.row or test.codes):
            test = proposed_test(catalogue, test)
        mark = test.answer.id if test.answer else ""
        yield {
            "what": "test",
            "codes": (*codes, *test.codes),
            "row": test.row.id if test.row else "",
            "text": test.words,
            "mark": "positive"
            if mark.endswith("-plus")
            else _MARKS.get(mark, "" if test.waits else "unclear"),
            "result": _as_typed(catalogue, test, members),
            "meal": meal_marked(members),
            "is_unclear": mark in ("", "unclear")
            and "positive" in (test.row.results if test.row else ()),
            "is_proposed": is_proposed,
        }
    else:
        if has_fever(members):
            yield {"what": "fever", "codes": (FEVER,)}
        if not _VITALS.isdisjoint(codes) and resource_status(members) != "preliminary":
            for each in facts_of(record.raw, record=record.id, told=0, mine=True):
                is_vital = each.code in ("upper", "lower", "temperature")
                if each.what is DayFactKind.MEASURED and is_vital and each.value:
                    yield {"what": each.code, "numbers": (float(each.value),)}


def _as_typed(catalogue: ConceptCatalogue, test: LabResult, members: Mapping[str, Any]) -> str:
    """A result in its writer's unit, which a note keeps if the value was converted."""
    if test.row is None or test.value is None:
        return test.said
    notes = (text_or_empty(each.get("text")) for each in json_objects(members.get("note")))
    same = (e for e in notes if lab_result_of(catalogue, test.row, e).value == test.value)
    return next(same, test.said)


def _test_in(catalogue: ConceptCatalogue, members: Mapping[str, Any]) -> LabResult | None:
    """A laboratory's result; without any category, a known test that is answered in words."""
    if is_lab_test(members):
        return lab_result_in(catalogue, members)
    if members.get("category") or "valueQuantity" in members:
        return None
    return test if (test := lab_result_in(catalogue, members)).row and not test.is_bare else None


def _codes(*meant: Diagnosis) -> tuple[str, ...]:
    """Codes of ICD-10, without their dot, and of SNOMED CT."""
    return tuple(code.replace(".", "") for each in meant for code in each.codes)


def found_in(fact: ReportFact) -> str | None:
    """An illness's codes, or ``POSITIVE``: by this the cases of an outbreak are looked up."""
    if fact.what == "illness":
        return " ".join(fact.codes)
    if any(code.startswith(FEVER) for code in fact.codes):
        return FEVER
    return POSITIVE if fact.is_unclear or (fact.what, fact.mark) == ("test", "positive") else None


def _coding_rows(record: OpenedRecord) -> Iterator[Row]:
    if record.ours and record.id != record.first:
        yield "report_amended", record.written_ms
    if record.ours and (origin := _CODED_WITH.search(record.raw)):
        yield "report_further", origin[1].decode()


def _transfers(record: OpenedRecord) -> Iterator[ReportFact]:
    """Yield a fact if this facility answered a danger sign with *Sent to hospital*."""
    if record.type != "Flag" or not record.ours:
        return
    members = parse_json(record.raw, "record")
    if resource_status(members) == "inactive" and (answered := ordinal(day_sent_on(members))):
        yield ReportFact(
            what="transfer",
            day=ordinal(occurred_day(members)),
            record=record.id,
            first=record.first,
            written_ms=record.written_ms,
            here=names_own_patient(members),
            visit=_visit_in(members),
            numbers=(answered,),
        )


def _person_row(record: OpenedRecord) -> Row:
    person = person_in(record.patient, record.raw)
    if record.death_ms:
        person = replace(person, death_ms=record.death_ms, is_death_ours=record.is_death_ours)
    days = fhir_date_range(person.died)
    first, last = (day.toordinal() for day in days or (date.min, date.min))
    is_undated = person.died and person.is_death_ours and not days
    undated_ms = max(record.corrected_ms, record.death_ms) if is_undated else None
    packed = msgspec.msgpack.encode(person)
    return "report_person", first, last, undated_ms, born_on(person), packed


def _rows(record: OpenedRecord) -> Iterator[Row]:
    yield from _coding_rows(record)
    if record.type == "Patient":
        yield _person_row(record)
    facts = [*facts_in(record), *_transfers(record)]
    visit = next((each.visit for each in facts if each.visit), "")
    if visit and any(each.what == "illness" for each in facts):
        yield "report_diagnosed", facts[0].day, visit
    for fact in facts:
        if fact.what != "uncoded":
            packed = msgspec.msgpack.encode(fact)
            yield "report_fact", fact.day, fact.here, fact.written_ms, found_in(fact), packed
            if fact.is_imported and fact.what in ("illness", "test") and found_in(fact):
                yield "report_imported", fact.day
            if fact.here and fact.not_deducted is not None:
                name = "" if fact.is_closed else fact.not_deducted
                yield "report_undeducted", fact.day, fact.first, name
        elif record.ours:
            said = fact.mark, fact.text, " ".join(fact.codes), visit
            yield "report_uncoded", fact.day, fact.here, fact.is_closed, *said
    yield from _source_rows(record, facts)


def _source_rows(record: OpenedRecord, facts: list[ReportFact]) -> Iterator[Row]:
    """Keep a record whose words may be coded, or mean something else by a place's own rows."""
    has_names = record.ours and record.type in ("Condition", "Encounter") and facts
    named = (
        [*read_by_name(shipped_catalogue(), parse_json(record.raw, "record"))] if has_names else []
    )
    yield from (("report_named", *each) for each in named)
    if named or any(each.what == "uncoded" or OWN.encode() in record.raw for each in facts):
        yield "report_source", facts[0].day, msgspec.msgpack.encode(record)


REPORT_FACTS_VIEW: Final = View(
    name="reports",
    version=28,
    tables={
        "report_person": "died INT, died_by INT, undated_ms INT, born INT, who BLOB",
        "report_fact": "day INT, here INT, written_ms INT, found TEXT, fact BLOB",
        "report_uncoded": (
            "day INT, here INT, closed INT, kind TEXT, words TEXT, codes TEXT, visit TEXT"
        ),
        "report_named": "kind TEXT, words TEXT",
        "report_diagnosed": "day INT, visit TEXT",
        "report_amended": "written_ms INT",
        "report_further": "origin TEXT",
        "report_imported": "day INT",
        "report_undeducted": "day INT, first BLOB, medicine TEXT",
        "report_source": "day INT, source BLOB",
    },
    indexes=(
        "report_person (died_by)",
        "report_person (born)",
        "report_person (undated_ms) WHERE undated_ms IS NOT NULL",
        "report_fact (here, day, patient)",
        "report_fact (here, found, day) WHERE found IS NOT NULL",
        "report_uncoded (kind, words)",
        "report_uncoded (here, day)",
        "report_diagnosed (visit, patient, day)",
        "report_source (day)",
        "report_imported (day)",
        "report_undeducted (day)",
    ),
    record=_rows,
    ours_only=True,
)
