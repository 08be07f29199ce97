"""A traditional diagnosis and a formula as FHIR R4. Pure.

Rule: a diagnosis says in its words that it is traditional, since some share a name with an illness
of the other medicine. A formula names no diagnosis, which may be more closed than it is.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date, timedelta

from p2pmed.medical.care.traditional.rules import Ingredient
from p2pmed.medical.care.traditional.typed_formulas import Diagnosis, amount_of
from p2pmed.medical.care.visits import VisitSubject, is_suspected
from p2pmed.medical.catalogue.uncoded_words import TRADITIONAL
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.fhir.secrecy import restricted_category_of
from p2pmed.medical.record.typed.fields import (
    HL7_CODE_SYSTEMS,
    Coding,
    codeable_concept,
    fhir_json,
    patient_reference,
)
from p2pmed.sentences import join_sentences, say, say_as


def condition(about: VisitSubject, diagnosis: Diagnosis) -> bytes:
    """A disorder or a pattern."""
    text = diagnosis.text if "(TM" in diagnosis.text else say("{0} (TM)", diagnosis.text)
    coded = codeable_concept(Coding(diagnosis.code, diagnosis.system)) if diagnosis.code else {}
    sure = "provisional" if is_suspected(diagnosis.text) else "confirmed"
    return fhir_json(
        resourceType="Condition",
        meta=category_meta(restricted_category_of(diagnosis.text)),
        clinicalStatus=codeable_concept(Coding("active", HL7_CODE_SYSTEMS + "condition-clinical")),
        verificationStatus=codeable_concept(
            Coding(sure, HL7_CODE_SYSTEMS + "condition-ver-status")
        ),
        category=[codeable_concept(Coding("diagnosis", TRADITIONAL, "Traditional medicine"))],
        code={**coded, "text": text},
        subject=patient_reference(about.patient),
        encounter=about.encounter,
        recordedDate=about.at,
    )


def formula(
    about: VisitSubject, name: str, parts: Sequence[Ingredient], days: int, how: str
) -> bytes:
    """What was ordered, as a whole; each ingredient has its MedicationDispense too."""
    last = date.fromisoformat(about.at[:10]) + timedelta(days=days - 1)
    lines = (
        join_sentences(" ", (say_as("medicine", each.name), amount_of(each))) for each in parts
    )
    daily = say("{0} a day", join_sentences(", ", lines))
    return fhir_json(
        resourceType="CarePlan",
        meta=category_meta(restricted_category_of(f"{name}; {how}")),
        status="active",
        intent="order",
        category=[codeable_concept(Coding("formula", TRADITIONAL, "Traditional formula"))],
        title=name,
        description=join_parts("; ", (daily, how and say_as("preparation", how))),
        subject=patient_reference(about.patient),
        encounter=about.encounter,
        period={"start": about.at[:10], "end": last.isoformat()},
        created=about.at,
    )
