"""Take the telling words out of the open entries of a restricted visit. Pure.

Its Encounter and its next date stay open, for counts and bills, and so does the refill of an open
medicine. Each complaint, and the warning that such a refill answered, becomes an entry of its own,
which is restricted like the visit's note.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final, TypeAlias

from p2pmed.medical.catalogue import ConceptCatalogue, Diagnosis, diagnosis_in, reasons_in
from p2pmed.medical.catalogue.diagnoses import VISIT_REASON_CODE
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.findings import ANSWERED
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.dose_timing import inner
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.secrecy import is_opened
from p2pmed.medical.patient.chart.inheritance import COMPLAINT, stays_open
from p2pmed.medical.patient.chart.medicines import MEDICATION_FIELD
from p2pmed.medical.record.origins import (
    EntryOrigin,
    is_dose_under_order,
    origin_event_in,
    with_origin,
)
from p2pmed.medical.record.typed.fields import LOINC, Coding, codeable_concept, fhir_json

Members: TypeAlias = Mapping[str, Any]
WITH_REASONS: Final = ("Encounter", "Appointment")


def open_illnesses(catalogue: ConceptCatalogue, public: Iterable[Members], visit: str) -> set[str]:
    """The illnesses that ``public`` entries name as a diagnosis, or as another visit's reason."""
    found = list[Diagnosis]()
    for members in public:
        if members.get("resourceType") == "Condition":
            found.append(diagnosis_in(catalogue, members))
        elif members.get("resourceType") == "Encounter" and origin_event_in(members) != visit:
            reasons = reasons_in(catalogue, members)
            found += (each for each in reasons if each.row and each.row.kind != "complaint")
    return {*map(_name, found)}


def _name(meant: Diagnosis) -> str:
    return meant.row.id if meant.row else meant.words.casefold()


def revealing_reasons(
    catalogue: ConceptCatalogue, members: Members, known: set[str]
) -> list[Members]:
    """The reasons of an Encounter or an Appointment that inherit their visit's restriction.

    An illness that is ``known`` openly does not, nor does an allergy or a pregnancy.
    """
    if members.get("resourceType") not in WITH_REASONS:
        return []
    period = members.get("period") or {"start": members.get("created")}
    visit = {"resourceType": "Encounter", "status": "finished", "class": {"code": "AMB"}}
    return [
        each
        for each in json_objects(members.get("reasonCode"))
        if _name(diagnosis_in(catalogue, {"code": each})) not in known
        if not stays_open({**visit, "period": period, "reasonCode": [each]})
        if not is_opened(concept_text(each))
    ]


def without_reasons(members: Members, reasons: Iterable[Members]) -> dict[str, Any]:
    """Copy an Encounter or an Appointment without the reasons that have these words."""
    gone = {*map(concept_text, reasons)}
    rest = [
        each for each in json_objects(members.get("reasonCode")) if concept_text(each) not in gone
    ]
    copy = {**members, "reasonCode": rest}
    if not rest:
        del copy["reasonCode"]
    return copy


def complaint_entry(encounter: Members, reason: Members) -> bytes:
    """Build the Observation that holds one reason of an Encounter."""
    code = codeable_concept(Coding(VISIT_REASON_CODE, LOINC, "Reason for the visit"))
    period = inner(encounter, "period")  # a program's Encounter need not have one, nor a subject
    code["coding"].append({"system": LOINC, "code": COMPLAINT})
    return fhir_json(
        resourceType="Observation",
        status="final",
        code=code,
        subject=encounter.get("subject"),
        encounter={"reference": f"Encounter/{encounter['id']}"},
        effectiveDateTime=period.get("end") or period.get("start"),
        valueCodeableConcept=reason,
    )


def warning_apart(members: Members) -> tuple[Members, list[bytes]]:
    """Split a dispensing from its answered warning, which may name the visit's other medicines."""
    if (
        not (members.get("resourceType") == "MedicationDispense" or is_dose_under_order(members))
        or "note" not in members
    ):
        return members, []
    notes = " ".join(text_or_empty(each.get("text")) for each in json_objects(members["note"]))
    warning = fhir_json(
        resourceType="DetectedIssue",
        status="final",
        code={"text": ANSWERED},
        patient=members.get("subject"),
        identifiedDateTime=members.get("whenHandedOver") or members.get("effectiveDateTime"),
        detail=f"{concept_text(members.get(MEDICATION_FIELD))} was given. {notes}",
    )
    rest = {name: value for name, value in members.items() if name != "note"}
    return rest, [with_origin(warning, EntryOrigin(event=origin_event_in(members)))]


def not_among(parts: Sequence[bytes], entries: Iterable[Members]) -> list[bytes]:
    """List the complaints and warnings whose words are in none of a visit's ``entries``."""
    said = {*map(_text_of, entries)} if parts else ()
    return [raw for raw in dict.fromkeys(parts) if _text_of(parse_json(raw, "record")) not in said]


def _text_of(members: Members) -> str:
    return text_or_empty(members.get("detail")) or concept_text(members.get("valueCodeableConcept"))
