"""The ends of illnesses, medicines and pregnancies as FHIR R4. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from enum import StrEnum
from typing import Any, Final

from p2pmed.medical.catalogue import ConceptCatalogue, Diagnosis
from p2pmed.medical.catalogue.medicines import PRODUCT
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.display.codes import CAUSE_OF_DEATH
from p2pmed.medical.fhir.display.parts import json_objects, member_text
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.patient.chart import ENDS, RELATIVE, ROLES, ChartItem, dosages_of
from p2pmed.medical.record.typed.fields import (
    HL7_CODE_SYSTEMS,
    ICD_10,
    LOINC,
    Coding,
    codeable_concept,
    fhir_json,
    patient_reference,
    without_empty,
)


class Loss(StrEnum):
    """How a pregnancy ended without a living child."""

    MISCARRIAGE = "miscarriage"
    STILLBIRTH = "stillbirth"
    TERMINATION = "termination"


OUTCOMES: Final = {
    None: ("Childbirth", "Z37.9"),
    Loss.MISCARRIAGE: ("Miscarriage", "O03.9"),
    Loss.STILLBIRTH: ("Stillbirth", "Z37.1"),
    Loss.TERMINATION: ("Termination of pregnancy", "O04.9"),
}
"""Words and ICD-10 code. A birth's code does not say how many were born: twins come one by one."""
_RESOLVED: Final = codeable_concept(Coding("resolved", HL7_CODE_SYSTEMS + "condition-clinical"))


def cured(patient: bytes, illness: ChartItem, at: str, among: Sequence[ChartItem]) -> bytes:
    """The end of an illness, in the words of the record that named it; ``among`` end with it."""
    return fhir_json(
        resourceType="Condition",
        meta=_meta(illness, at, among),
        clinicalStatus=_RESOLVED,
        code=_named(illness, "code"),
        bodySite=illness.resource.get("bodySite"),
        subject=patient_reference(patient),
        abatementDateTime=at,
        recordedDate=at,
    )


def stopped(
    patient: bytes, medicine: ChartItem, at: str, why: str, among: Sequence[ChartItem]
) -> bytes:
    """That the patient no longer takes a medicine, with the dose that it had."""
    doses = [
        without_empty(text=member_text(e, "text"), route=e.get("route"))
        for e in dosages_of(medicine.resource)
    ]
    named = _named(medicine, "medicationCodeableConcept")
    codings = [each for each in named.get("coding", ()) if each.get("system") != PRODUCT]
    codings += [{"system": PRODUCT, "code": medicine.product.code}]
    return fhir_json(
        resourceType="MedicationStatement",
        meta=_meta(medicine, at, among),
        status="stopped",
        statusReason=[{"text": why}] if why else None,
        medicationCodeableConcept=named | {"coding": codings},
        subject=patient_reference(patient),
        effectiveDateTime=at,
        dosage=[each or {"sequence": 1} for each in doses],
    )


def why_stopped(patient: bytes, medicine: ChartItem, at: str, why: str) -> bytes:
    """The reason of a stop as an entry of its own, which can be more closed than the stop."""
    return fhir_json(
        resourceType="Observation",
        status="final",
        code={"text": "Reason for stopping a medicine"},
        subject=patient_reference(patient),
        effectiveDateTime=at,
        valueString=f"{medicine.name}: {why}",
    )


def taken(patient: bytes, medicine: dict[str, Any], at: str, note: str) -> bytes:
    """The medicine that is taken from now on; ``note`` answers for what speaks against it."""
    return fhir_json(
        resourceType="MedicationStatement",
        status="active",
        medicationCodeableConcept=medicine,
        subject=patient_reference(patient),
        effectiveDateTime=at,
        note=[{"text": note}] if note else None,
    )


def outcome(mother: bytes, day: str, today: str, loss: Loss | None = None) -> bytes:
    """How a pregnancy ended: by a birth, or by a ``loss``."""
    text, code = OUTCOMES[loss]
    return fhir_json(
        resourceType="Condition",
        clinicalStatus=_RESOLVED,
        code={**codeable_concept(Coding(code, ICD_10)), "text": text},
        subject=patient_reference(mother),
        onsetDateTime=day,
        recordedDate=today,
    )


def cause_of_death(
    patient: bytes, day: str, cause: Diagnosis, catalogue: ConceptCatalogue
) -> bytes:
    """A diagnosis on the day of death: it is a case too, if nobody had recorded the illness."""
    return fhir_json(
        resourceType="Condition",
        meta=category_meta(Category(cause.row.secret)) if cause.row and cause.row.secret else None,
        clinicalStatus=codeable_concept(Coding("active", HL7_CODE_SYSTEMS + "condition-clinical")),
        verificationStatus=cause.status,
        category=[codeable_concept(Coding(CAUSE_OF_DEATH, LOINC, "Cause of death"))],
        code=cause.concept(catalogue),
        subject=patient_reference(patient),
        recordedDate=day,
    )


def relative(patient: bytes, role: str, other: bytes) -> bytes:
    """That ``other`` is the ``mother`` or a ``child`` of ``patient``."""
    code = next(code for code, name in ROLES.items() if name == role)
    return fhir_json(
        resourceType="RelatedPerson",
        identifier=[{"system": RELATIVE, "value": other.hex()}],
        patient=patient_reference(patient),
        relationship=[codeable_concept(Coding(code, HL7_CODE_SYSTEMS + "v3-RoleCode", role))],
    )


def _named(item: ChartItem, member: str) -> dict[str, Any]:
    codings = [
        c
        for each in json_objects([item.resource.get(member)])
        for c in json_objects(each.get("coding"))
    ]
    return without_empty(coding=codings, text=item.name)


def _meta(item: ChartItem, at: str, among: Sequence[ChartItem]) -> dict[str, Any] | None:
    """An end is as secret as what it ends. It names the newest record and those of its own day, so
    that it does not end what is begun again within that second or day.
    """
    same = [each for each in among if each.name == item.name]
    named = (each.record.hex() for each in same if each is same[0] or each.day == at[:10])
    labels = [
        c
        for each in json_objects([item.resource.get("meta")])
        for c in json_objects(each.get("security"))
    ]
    return (
        without_empty(security=labels, tag=[{"system": ENDS, "code": each} for each in named])
        or None
    )
