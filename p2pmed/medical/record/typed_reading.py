"""A stored FHIR resource as the typed value that says the same, for programs that read.

Rule of this file: nothing is lost and nothing is guessed. A typed value is given only if it would
be written as this very resource, member for member; whatever says more stays FHIR.
"""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Callable, Mapping
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.json import canonical_json, parse
from p2pmed.medical.record.typed import (
    Condition,
    Demographics,
    Encounter,
    Identifier,
    Immunization,
    MedicationRequest,
    Observation,
    PatientName,
    Procedure,
    Quantity,
)
from p2pmed.medical.record.typed_documents import (
    AllergyIntolerance,
    CarePlan,
    DiagnosticReport,
    DocumentReference,
    MedicationStatement,
)
from p2pmed.medical.record.typed_fields import (
    ATC,
    CVX,
    DIED,
    ICD_10,
    LOINC,
    SNOMED_CT,
    Code,
    Coding,
)

if TYPE_CHECKING:
    from p2pmed.medical.record.typed import Clinical

Members = Mapping[str, Any]


def as_typed(raw: bytes) -> Clinical | None:
    """Parse FHIR JSON into an ``Encounter``, ``Observation`` or other typed value; ``None`` if that
    would lose information, or there is no such class.
    """
    try:
        members = parse(raw, "record")
        found = _READERS[members["resourceType"]](members)
        same = canonical_json(found.to_fhir()) == canonical_json(raw)
    except (AttributeError, IndexError, KeyError, TypeError, ValueError, InvalidTransaction):
        return None
    return found if same else None


def _patient(members: Members, name: str = "subject") -> bytes:
    kind, _, pseudonym = members[name]["reference"].partition("/")
    return bytes.fromhex(pseudonym) if kind == "Patient" else b""


def _code(concept: Members, system: str) -> Code:
    if "text" in concept:
        return str(concept["text"])
    (coding,) = concept["coding"]
    usual = coding["system"] == system and "display" not in coding
    return str(coding["code"]) if usual else _coding(coding)


def _coding(coding: Members) -> Coding:
    return Coding(coding["code"], coding["system"], coding.get("display", ""))


def _only(members: Members, name: str) -> Any:
    """The first of a list that may be missing."""
    return members[name][0] if name in members else {}


def _status(members: Members, name: str) -> str:
    return str(members[name]["coding"][0]["code"])


def _quantity(measured: Members) -> Quantity:
    text = str(measured["value"])
    return Quantity(value=Decimal(text) if "." in text else int(text), unit=measured["unit"])


def _demographics(members: Members) -> Demographics:
    phones = [each["value"] for each in members.get("telecom", ())]
    names = [
        PatientName(
            family=name.get("family", ""),
            given=tuple(name.get("given", ())),
            text=name.get("text", ""),
        )
        for name in members["name"]
    ]
    numbers = [
        Identifier(each["value"], each.get("system", "")) for each in members.get("identifier", ())
    ]
    return Demographics(
        patient=bytes.fromhex(members["id"]),
        names=tuple(names),
        gender=members["gender"],
        birth_date=members.get("birthDate", ""),
        phone=phones[0] if phones else "",
        phones=tuple(phones[1:]),
        died=DIED if members.get("deceasedBoolean") else members.get("deceasedDateTime", ""),
        address=_only(members, "address").get("text", ""),
        identifiers=tuple(numbers),
    )


def _encounter(members: Members) -> Encounter:
    reason = _only(members, "reasonCode")
    return Encounter(
        patient=_patient(members),
        period_start=members["period"]["start"],
        period_end=members["period"].get("end"),
        reason=_code(reason, ICD_10) if reason else None,
        status=members["status"],
        kind=members["class"]["code"],
    )


def _observation(members: Members) -> Observation:
    value: Any = members.get("valueString")
    if "valueQuantity" in members:
        value = _quantity(members["valueQuantity"])
    elif "valueCodeableConcept" in members:
        value = _coding(members["valueCodeableConcept"]["coding"][0])
    return Observation(
        patient=_patient(members),
        code=_code(members["code"], LOINC),
        value=value,
        effective=members["effectiveDateTime"],
        category=members["category"][0]["coding"][0]["code"],
    )


def _condition(members: Members) -> Condition:
    return Condition(
        patient=_patient(members),
        code=_code(members["code"], ICD_10),
        onset=members.get("onsetDateTime"),
        clinical_status=_status(members, "clinicalStatus"),
        certainty=_status(members, "verificationStatus"),
    )


def _medication_request(members: Members) -> MedicationRequest:
    amount = members.get("dispenseRequest", {}).get("quantity")
    return MedicationRequest(
        patient=_patient(members),
        medication=_code(members["medicationCodeableConcept"], ATC),
        authored=members["authoredOn"],
        dosage=_only(members, "dosageInstruction").get("text", ""),
        quantity=_quantity(amount) if amount else None,
    )


def _immunization(members: Members) -> Immunization:
    applied = _only(members, "protocolApplied")
    dose = applied.get("doseNumberPositiveInt")
    return Immunization(
        patient=_patient(members, "patient"),
        vaccine=_code(members["vaccineCode"], CVX),
        occurred=members["occurrenceDateTime"],
        lot=members.get("lotNumber", ""),
        dose=int(dose) if dose else None,
        series=applied.get("series", ""),
        site=members.get("site", {}).get("text", ""),
        by=_only(members, "performer").get("actor", {}).get("display", ""),
        place=members.get("location", {}).get("display", ""),
        vial=_only(members, "identifier").get("value", ""),
        source=members.get("reportOrigin", {}).get("text", ""),
        not_given=members.get("statusReason", {}).get("text", ""),
        note=_only(members, "note").get("text", ""),
    )


def _procedure(members: Members) -> Procedure:
    reason = _only(members, "reasonCode")
    return Procedure(
        patient=_patient(members),
        code=_code(members["code"], SNOMED_CT),
        performed=members["performedDateTime"],
        reason=_code(reason, ICD_10) if reason else None,
    )


def _allergy(members: Members) -> AllergyIntolerance:
    reaction = _only(members, "reaction")
    return AllergyIntolerance(
        patient=_patient(members, "patient"),
        substance=_code(members["code"], SNOMED_CT),
        reaction=_code(reaction["manifestation"][0], SNOMED_CT) if reaction else None,
        criticality=members["criticality"],
        clinical_status=_status(members, "clinicalStatus"),
        recorded=members.get("recordedDate"),
    )


def _medication_statement(members: Members) -> MedicationStatement:
    return MedicationStatement(
        patient=_patient(members),
        medication=_code(members["medicationCodeableConcept"], ATC),
        status=members["status"],
        effective=members.get("effectiveDateTime"),
        dosage=_only(members, "dosage").get("text", ""),
    )


def _report(members: Members) -> DiagnosticReport:
    return DiagnosticReport(
        patient=_patient(members),
        code=_code(members["code"], LOINC),
        effective=members["effectiveDateTime"],
        conclusion=members.get("conclusion", ""),
        diagnoses=tuple(_code(each, SNOMED_CT) for each in members.get("conclusionCode", ())),
        service=members["category"][0]["coding"][0]["code"],
        status=members["status"],
    )


def _document(members: Members) -> DocumentReference:
    attachment = members["content"][0]["attachment"]
    return DocumentReference(
        patient=_patient(members),
        kind=_code(members["type"], LOINC),
        content=b64decode(attachment["data"]),
        media_type=attachment["contentType"],
        title=attachment.get("title", ""),
        made=attachment.get("creation"),
    )


def _plan(members: Members) -> CarePlan:
    category = _only(members, "category")
    return CarePlan(
        patient=_patient(members),
        title=members["title"],
        activities=tuple(each["detail"]["description"] for each in members.get("activity", ())),
        period_start=members["period"]["start"],
        period_end=members["period"].get("end"),
        category=_code(category, SNOMED_CT) if category else None,
        status=members["status"],
    )


_READERS: Final[Mapping[str, Callable[[Members], Clinical]]] = {
    "AllergyIntolerance": _allergy,
    "CarePlan": _plan,
    "Condition": _condition,
    "DiagnosticReport": _report,
    "DocumentReference": _document,
    "Encounter": _encounter,
    "Immunization": _immunization,
    "MedicationRequest": _medication_request,
    "MedicationStatement": _medication_statement,
    "Observation": _observation,
    "Patient": _demographics,
    "Procedure": _procedure,
}
"""By FHIR type."""
