"""Rebuild a saved visit's ``ClinicVisit`` from the current versions of its records.

Rule: the record is the only source, so visits of earlier releases, and entries that were corrected
one by one, are read the same way. A part that the value has no field for is listed beside it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import date, datetime
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.errors import INPUT_ERRORS
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits.answers import StoredVisit, VisitEntry
from p2pmed.medical.care.visits.argument_types import Ended
from p2pmed.medical.care.visits.corrections.whole_visit import Whole
from p2pmed.medical.care.visits.day_lists.facts import LAST_PERIOD, SIGN
from p2pmed.medical.care.visits.findings import read_test, result_in_name
from p2pmed.medical.care.visits.measurements.danger_signs import (
    CHEST_PAIN,
    GRAVE_RESULT,
    PREGNANT,
    THIN,
)
from p2pmed.medical.care.visits.measurements.number_checks import MeasuredValue
from p2pmed.medical.care.visits.orders.stored_orders import StoredOrder, is_ordered, stored_orders
from p2pmed.medical.care.visits.privacy import IN_THE_RECORD
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.care.visits.value import (
    ClinicVisit,
    LabTest,
    Measurements,
    Unmeasured,
    VisitDiagnosis,
    exact_number,
)
from p2pmed.medical.catalogue import (
    ConceptCatalogue,
    LabResult,
    diagnosis_in,
    is_lab_test,
    lab_result_in,
    lab_result_of,
    shipped_catalogue,
    typed_diagnosis,
)
from p2pmed.medical.catalogue.diagnoses import VISIT_REASON_CODE, Diagnosis, diagnosis_with
from p2pmed.medical.catalogue.lookup import concept_wording
from p2pmed.medical.fhir.common_elements import resource_codes, resource_status
from p2pmed.medical.fhir.display.absence import NONE_KNOWN
from p2pmed.medical.fhir.display.codes import concept_codes
from p2pmed.medical.fhir.display.findings import typed_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record import flag_texts
from p2pmed.medical.patient.chart import (
    MEDICATION_FIELD,
    STATED,
    STATUS,
    SourceRecord,
    is_medicine_stop,
    names_illness,
    resource_moment_ms,
)
from p2pmed.medical.record.records import first_record_version
from p2pmed.medical.record.typed.fields import Quantity
from p2pmed.sentences import first_term, terms_of
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.patient.chart import OpenedChart
    from p2pmed.medical.patient.timelines import TimelineItem

Members: TypeAlias = Mapping[str, Any]
OTHER: Final = "other"
_FIELDS: Final = {
    "Condition": "diagnoses",
    "Procedure": "procedures",
    "ClinicalImpression": "note",
    "Appointment": "next_visit",
    "Flag": "flags",
    "DetectedIssue": "warnings",
}
_OBSERVED: Final = {
    VISIT_REASON_CODE: "complaints",
    SIGN: "danger_signs",
    LAST_PERIOD: "last_period",
    STATUS: "pregnancy_status",
}
_SINGLE: Final = ("note", "next_visit", "last_period", "pregnancy_status")
_ANSWERS: Final = {"77386006": True, "60001007": False}
"""SNOMED CT: pregnant, and not pregnant."""


class VisitParts(Redacted, kw_only=True):
    """A saved clinic visit, with the source FHIR records of each of its fields."""

    answer: StoredVisit
    opened: OpenedChart
    whole: Whole
    parts: Mapping[str, Sequence[SourceRecord]]
    """By the value's field; and ``flags``, ``warnings`` and ``OTHER``."""
    rivals: Mapping[bytes, bytes]
    """The parts in ``OTHER`` that another device corrected apart, each with the field's version."""
    orders: tuple[StoredOrder, ...]
    at: str
    """The visit's time, as FHIR writes it."""
    arrived: str
    """When the patient came, if that was recorded before."""


def read_visit(node: VisitsContext, opened: OpenedChart, whole: Whole) -> VisitParts:
    """Rebuild a saved visit as one ``ClinicVisit`` from its Encounter and related FHIR records."""
    catalogue, encounter = node.codes.catalogue(), opened.said.members[whole.visit.id]
    parts = _by_field([(each.id, opened.said.members[each.id]) for each in whole.parts])
    of = defaultdict(list, {name: [each for _, each in some] for name, some in parts.items()})
    period, name = (
        next(iter(json_objects([encounter.get("period")])), {}),
        text_or_empty(encounter.get("id")),
    )
    start, end = text_or_empty(period.get("start")), text_or_empty(period.get("end"))
    orders = stored_orders(node, opened, whole, name, parts["orders"])
    apart = sorted(of["complaints"], key=names_illness)  # first those that the Encounter would have
    reasons = [*json_objects(encounter.get("reasonCode")), *map(_secret_reason, apart)]
    visit = ClinicVisit(
        complaints=tuple(dict.fromkeys(complaint_in(catalogue, each) for each in reasons)),
        measurements=_measurements([r for e in of["measurements"] for r in fhir.readings_of(e)]),
        diagnoses=tuple(diagnosis_of(catalogue, each) for each in of["diagnoses"]),
        tests=tuple(test_of(catalogue, each) for each in of["tests"]),
        procedures=tuple(concept_wording(each.get("code")) for each in of["procedures"]),
        orders=tuple(each.order for each in orders),
        stopped=tuple(
            dict.fromkeys(concept_wording(each.get(MEDICATION_FIELD)) for each in of["stopped"])
        ),
        takes=tuple(concept_wording(each.get(MEDICATION_FIELD)) for each in of["takes"]),
        danger_handled=next(filter(None, map(_handled, of["flags"])), None),
        pregnant=any(each.get("valueString") == PREGNANT for each in of["danger_signs"]),
        pregnancy_status=next(map(_answer, of["pregnancy_status"]), None),
        last_period=next(map(_last_period, of["last_period"]), None),
        no_known_allergy=bool(of["no_known_allergy"]),
        note=next((text_or_empty(each.get("summary")) for each in of["note"]), ""),
        next_visit=next((_day(each.get("start")) for each in of["next_visit"]), None),
        at=(datetime if "T" in (end or start) else date).fromisoformat(end or start),
        shown=_separate_ids(orders),
    )
    signs = tuple(dict.fromkeys(_signs(catalogue, visit, of["danger_signs"], of["flags"])))
    rivals = _rivals(node, parts)
    answer = StoredVisit(
        record=whole.visit.id,
        encounter=name,
        patient=whole.visit.patient,
        visit=replace(visit, danger_signs=signs),
        others=_entries(opened, dict(parts[OTHER])),
        other_versions=_entries(opened, rivals),
        records=_own_records(whole),
        closed=opened.has_unread,
        is_changed_apart=whole.is_changed_apart,
    )
    times: Any = {"at": end or start, "arrived": start if end else ""}
    return VisitParts(
        answer=answer,
        opened=opened,
        whole=whole,
        parts=parts,
        rivals=rivals,
        orders=orders,
        **times,
    )


def _own_records(whole: Whole) -> tuple[TimelineItem, ...]:
    return tuple(each for each in whole.parts if each.record_type)


def _entries(opened: OpenedChart, records: Iterable[bytes]) -> tuple[VisitEntry, ...]:
    return tuple(VisitEntry(record=each, text=opened.said[each][0].shown()) for each in records)


def _rivals(node: VisitsContext, parts: Mapping[str, Sequence[SourceRecord]]) -> dict[bytes, bytes]:
    if not parts[OTHER]:
        return {}
    state = node.state()
    fields = (some for name, some in parts.items() if name != OTHER)
    shown = {first_record_version(state, record): record for some in fields for record, _ in some}
    firsts = ((record, first_record_version(state, record)) for record, _ in parts[OTHER])
    return {record: shown[first] for record, first in firsts if first in shown}


def _separate_ids(orders: Sequence[StoredOrder]) -> tuple[str, ...]:
    return tuple(each.prescription.hex() for each in orders if each.is_separate)


def _by_field(records: Sequence[SourceRecord]) -> dict[str, list[SourceRecord]]:
    """Sort a visit's parts into the value's fields; a second one of a single field is ``OTHER``."""
    found, fields = (
        defaultdict[str, list[SourceRecord]](list),
        {e: _field_of(it) for e, it in records},
    )
    earlier = _measured_again(each for each in records if fields[each[0]] == "measurements")
    earlier |= _later_dates(each for each in records if fields[each[0]] == "next_visit")
    for record, members in records:
        name = OTHER if record in earlier else fields[record]
        found[OTHER if name in _SINGLE and found[name] else name].append((record, members))
    return found


def _later_dates(plans: Iterable[SourceRecord]) -> set[bytes]:
    """Of next visits that were corrected apart, all but the earliest, which the chart keeps."""
    days = {record: text_or_empty(members.get("start"))[:10] for record, members in plans}
    return {record for record, day in days.items() if day > min(days.values())}


def _measured_again(readings: Iterable[SourceRecord]) -> set[bytes]:
    """The readings, such as a check-in's, of which a later one is the visit's measurement."""
    earlier, measured = set[bytes](), set[str]()
    for record, members in sorted(readings, key=lambda each: resource_moment_ms(each[1]))[::-1]:
        names = {each.name for each in fhir.readings_of(members)}
        if not measured.isdisjoint(names):
            earlier.add(record)
        measured |= names | (fhir.PRESSURES if names & fhir.PRESSURES else set())
    return earlier


def _field_of(members: Members) -> str:
    kind, codes = text_or_empty(members.get("resourceType")), [*resource_codes(members)]
    if kind == STATED:
        return "stopped" if is_medicine_stop(members) else "takes"
    if kind == "AllergyIntolerance":
        return "no_known_allergy" if NONE_KNOWN in codes else OTHER
    if kind != "Observation":
        return "orders" if is_ordered(members) else _FIELDS.get(kind, OTHER)
    if name := next(filter(None, map(_OBSERVED.get, codes)), ""):
        return name
    # A test of the same code is stored under its writer's words.
    is_typed = is_lab_test(members) and any(
        "text" in each for each in json_objects([members.get("code")])
    )
    if fhir.readings_of(members) and not is_typed:
        return "measurements"
    return "tests" if is_lab_test(members) else OTHER


def _measurements(readings: Sequence[MeasuredValue]) -> Measurements:
    return Measurements.typed(
        {
            each.name: each.bound or Unmeasured(each.word or each.typed)
            if each.value is None
            else Quantity(value=each.value, unit=usual_clinic_values().measurement(each.name).unit)
            for each in readings
        }
        | {"meal": next((each.meal for each in readings if each.meal), None)}
    )


def _secret_reason(members: Members) -> Any:
    return members.get("valueCodeableConcept") or {"text": members.get("valueString")}


def _says_it(catalogue: ConceptCatalogue, meant: Diagnosis) -> bool:
    """Whether its words alone mean the same row and codes."""
    named = typed_diagnosis(catalogue, meant.words)
    # A clinic's row may differ from the shipped one in other fields, such as its source.
    one, other = ((each.row and each.row.id, each.codes[:1]) for each in (named, meant))
    return meant.waits or one == other


def complaint_in(catalogue: ConceptCatalogue, concept: Any) -> str:
    """Convert a visit's stored complaint from a FHIR CodeableConcept back to editable text.

    Saving that text gives the same concept.
    """
    meant = diagnosis_in(catalogue, {"code": concept})
    return meant.words if _says_it(catalogue, meant) else meant.choice


def diagnosis_of(catalogue: ConceptCatalogue, condition: Members) -> VisitDiagnosis:
    """A stored Condition as a visit's diagnosis."""
    meant = diagnosis_in(catalogue, condition)
    if _says_it(catalogue, meant) and _says_it(shipped_catalogue(), meant):
        is_like_code = meant.waits and not typed_diagnosis(catalogue, meant.words).waits
        return VisitDiagnosis(meant.words, certainty=meant.certainty, literal=is_like_code)
    code = next(iter(meant.codes), "")
    coded = diagnosis_with(catalogue, meant.words, code, meant.certainty)
    if meant.row and (not code or coded.row != meant.row or coded.waits):
        code = f"#{meant.row.id}"
    return VisitDiagnosis(meant.words or code, code, meant.certainty)


def test_of(catalogue: ConceptCatalogue, members: Members) -> LabTest:
    """Convert a stored FHIR Observation to a ``LabTest``, with its name and result."""
    meant = lab_result_in(catalogue, members)
    is_named = meant.row is None or lab_result_of(catalogue, meant.words).row == meant.row
    name = meant.words if is_named or not meant.row else f"{meant.words} (#{meant.row.id})"
    labels = (
        e
        for meta in json_objects([members.get("meta")])
        for e in json_objects(meta.get("security"))
    )
    is_restricted = any(each.get("code") == fhir.RESTRICTED.code for each in labels)
    if (number := _number_of(meant)) is not None:
        return LabTest(name, number, is_restricted)
    said = concept_wording(members.get("valueCodeableConcept")) or meant.said
    if meant.answer and lab_result_of(catalogue, name, said).answer != meant.answer:
        said = f"{said} (#{meant.answer.id})"
    test = LabTest(name, said, is_restricted)
    is_line = not said and (read_test(catalogue, test).said or result_in_name(catalogue, test))
    return replace(test, literal=bool(is_line))


def _number_of(test: LabResult) -> Quantity | int | Decimal | None:
    """In the unit of its row, or else in its writer's."""
    if test.row and test.value is not None:
        value = Quantity(value=test.value, unit=test.row.units[0], comparator=test.comparator)
        return test.value if test.is_bare else value
    with suppress(*INPUT_ERRORS):  # another program's unit that is no code stays words
        if (given := test.given) and (given.unit or given.comparator):
            return Quantity(value=given.value, unit=given.unit, comparator=given.comparator)
        return exact_number("result", given.value) if given else None
    return None


def _signs(
    catalogue: ConceptCatalogue,
    visit: ClinicVisit,
    reported: Sequence[Members],
    flags: Sequence[Members],
) -> Iterator[str]:
    """The danger signs that somebody entered, without those that follow from other fields."""
    reasons = [typed_diagnosis(catalogue, each) for each in visit.complaints]
    tests = (read_test(catalogue, each) for each in visit.tests)
    meant = (*(each.counts_as() for each in tests), *(each.counts_as() for each in reasons))
    derived = {usual_clinic_values().results.get(each) for each in meant}
    derived |= {e.row.name() for e in reasons if e.row and e.row.name() == CHEST_PAIN}
    derived |= {PREGNANT, THIN, GRAVE_RESULT, IN_THE_RECORD}
    flagged = (each for flag in flags for each in terms_of(flag_texts(flag), "danger"))
    for sign in (*flagged, *(text_or_empty(each.get("valueString")) for each in reported)):
        if sign not in derived and not first_term(sign, "measured"):
            yield str(sign)


def _handled(flag: Members) -> Ended | None:
    done = first_term(flag_texts(flag), "done") if resource_status(flag) == "inactive" else ""
    return next((each for each in Ended if each.words == done), None)


def _answer(members: Members) -> bool | None:
    codes = concept_codes(members.get("valueCodeableConcept"))
    return next((_ANSWERS[each] for each in codes if each in _ANSWERS), None)


def _last_period(members: Members) -> date | None:
    return _day(members.get("valueDateTime") or typed_text(members))


def _day(text: Any) -> date | None:
    try:
        return date.fromisoformat(text_or_empty(text)[:10])
    except ValueError:
        return None
