"""Turn the visit form's answers on allergies and pregnancy into dated FHIR resources. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from p2pmed.medical.care.visits.resources import VisitSubject
from p2pmed.medical.fhir.display.absence import NONE_KNOWN
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.patient.chart import STATUS, Chart
from p2pmed.medical.record.typed.documents import AllergyIntolerance
from p2pmed.medical.record.typed.fields import (
    LOINC,
    SNOMED_CT,
    Coding,
    codeable_concept,
    fhir_json,
    patient_reference,
)

_PREGNANCY: Final = {
    "no": Coding("60001007", SNOMED_CT, "Not pregnant"),
    "yes": Coding("77386006", SNOMED_CT, "Pregnant"),
}


def answers_of(
    about: VisitSubject, chart: Chart, *, allergies: str, pregnancy: str
) -> Iterator[bytes]:
    """Yield the FHIR resources for a form's answers on allergies and pregnancy.

    *No known allergy* is dropped if an allergy is known by now.
    """
    if allergies == "none" and not chart.must_not_have.items:
        none = Coding(NONE_KNOWN, SNOMED_CT, "No known allergy")
        said = AllergyIntolerance(patient=about.patient, substance=none, recorded=about.at)
        yield encode_json({**parse_json(said.to_fhir(), "record"), "encounter": about.encounter})
    if pregnancy in _PREGNANCY:
        yield fhir_json(
            resourceType="Observation",
            status="final",
            code=codeable_concept(Coding(STATUS, LOINC, "Pregnancy status")),
            subject=patient_reference(about.patient),
            encounter=about.encounter,
            effectiveDateTime=about.at,
            valueCodeableConcept=codeable_concept(_PREGNANCY[pregnancy]),
        )
