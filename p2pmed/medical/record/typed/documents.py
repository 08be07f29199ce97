"""More typed constructors: what warns, what is taken, what was found, kept and planned.

The rules of ``resources.py`` hold. An attachment's bytes are part of the resource and sealed with
it; a body longer than a record may be is refused when it is sealed.
"""

from __future__ import annotations

from base64 import b64encode
from typing import Annotated, Any, ClassVar, Final

from p2pmed.limits import RECORD_BYTES_MAX
from p2pmed.medical.record.typed.fields import (
    ATC,
    HL7_CODE_SYSTEMS,
    LOINC,
    NO_TIME,
    SNOMED_CT,
    Code,
    Coding,
    OptionalTime,
    Resource,
    Time,
    check_code,
    check_period,
    check_several,
    check_text,
    checks,
    codeable_concept,
    coded,
    fhir_json,
    patient_reference,
    refuse,
    without_empty,
)

__all__ = [
    "AllergyIntolerance",
    "CarePlan",
    "DiagnosticReport",
    "DocumentReference",
    "MedicationStatement",
]

ATTACHMENT_BYTES_MAX: Final = RECORD_BYTES_MAX * 3 // 4 - 64 * 1024
"""In base64, and with the rest of the resource, still one record."""


class AllergyIntolerance(Resource, kw_only=True):
    """What must not be given, and how the patient reacted (SNOMED CT)."""

    CRITICALITY: ClassVar = ("low", "high", "unable-to-assess")
    CLINICAL: ClassVar = ("active", "inactive", "resolved")
    CERTAINTY: ClassVar = ("", "unconfirmed", "confirmed", "refuted")

    substance: Annotated[Code, SNOMED_CT]
    reaction: Annotated[Code | None, SNOMED_CT] = None
    criticality: Annotated[str, CRITICALITY] = "unable-to-assess"
    clinical_status: Annotated[str, CLINICAL] = "active"
    recorded: OptionalTime = NO_TIME
    certainty: Annotated[str, CERTAINTY] = ""

    def to_fhir(self) -> bytes:
        """Encode it as a FHIR R4 AllergyIntolerance in JSON."""
        status = Coding(self.clinical_status, HL7_CODE_SYSTEMS + "allergyintolerance-clinical")
        verified = HL7_CODE_SYSTEMS + "allergyintolerance-verification"
        return fhir_json(
            resourceType="AllergyIntolerance",
            clinicalStatus=codeable_concept(status),
            verificationStatus=self.certainty
            and codeable_concept(Coding(self.certainty, verified)),
            criticality=self.criticality,
            code=self.spelled("substance"),
            patient=patient_reference(self.patient),
            recordedDate=self.spelled("recorded"),
            reaction=[{"manifestation": [seen]} for seen in self.listed("reaction")],
        )


class MedicationStatement(Resource, kw_only=True):
    """A medicine (ATC) that the patient takes, as reported by the patient or somebody else."""

    STATUS: ClassVar = ("active", "completed", "stopped", "on-hold", "not-taken", "unknown")

    medication: Annotated[Code, ATC]
    status: Annotated[str, STATUS] = "active"
    effective: OptionalTime = NO_TIME
    dosage: str = ""

    def to_fhir(self) -> bytes:
        """Encode it as a FHIR R4 MedicationStatement in JSON."""
        return fhir_json(
            resourceType="MedicationStatement",
            status=self.status,
            medicationCodeableConcept=self.spelled("medication"),
            subject=patient_reference(self.patient),
            effectiveDateTime=self.spelled("effective"),
            dosage=[{"text": self.dosage}] if self.dosage else None,
        )


class DiagnosticReport(Resource, kw_only=True):
    """What an examination found (LOINC): a conclusion in words, codes, or a document."""

    STATUS: ClassVar = ("registered", "partial", "preliminary", "final", "amended", "corrected")
    SERVICES: ClassVar = ("LAB", "RAD", "PAT", "CUS", "EC", "OTH")
    """Sections of HL7 table 0074; ``RAD`` and ``CUS`` (ultrasound) are imaging."""

    code: Annotated[Code, LOINC]
    effective: Time
    conclusion: str = ""
    diagnoses: tuple[Code, ...] = ()
    service: Annotated[str, SERVICES] = "LAB"
    status: Annotated[str, STATUS] = "final"

    @checks
    def __post_init__(self) -> None:
        super().__post_init__()
        check_several(self.diagnoses, "DiagnosticReport.diagnoses")
        self._found()

    def _found(self) -> list[dict[str, Any]]:
        return [
            coded(diagnosis, SNOMED_CT, f"DiagnosticReport.diagnoses[{index}]")
            for index, diagnosis in enumerate(self.diagnoses)
        ]

    def to_fhir(self) -> bytes:
        """Encode it as a FHIR R4 DiagnosticReport in JSON."""
        return fhir_json(
            resourceType="DiagnosticReport",
            status=self.status,
            category=[codeable_concept(Coding(self.service, HL7_CODE_SYSTEMS + "v2-0074"))],
            code=self.spelled("code"),
            subject=patient_reference(self.patient),
            effectiveDateTime=self.spelled("effective"),
            conclusion=self.conclusion,
            conclusionCode=self._found(),
        )


class DocumentReference(Resource, kw_only=True):
    """A letter, picture or scan, kept with the record (LOINC names its kind)."""

    kind: Annotated[Code, LOINC]
    content: bytes
    media_type: str
    """Such as ``application/pdf`` or ``image/jpeg``."""
    title: str = ""
    made: OptionalTime = NO_TIME

    @checks
    def __post_init__(self) -> None:
        super().__post_init__()
        if not isinstance(self.content, bytes) or not 0 < len(self.content) <= ATTACHMENT_BYTES_MAX:
            refuse("DocumentReference.content", f"expected 1 to {ATTACHMENT_BYTES_MAX} bytes")
        check_code(self.media_type, "DocumentReference.media_type")

    def to_fhir(self) -> bytes:
        """Encode it as a FHIR R4 DocumentReference in JSON."""
        made = self.spelled("made") or ""
        attachment = without_empty(
            contentType=self.media_type,
            data=b64encode(self.content).decode("ascii"),
            title=self.title,
            creation=made,
        )
        return fhir_json(
            resourceType="DocumentReference",
            status="current",
            type=self.spelled("kind"),
            subject=patient_reference(self.patient),
            date=made if "T" in made else None,  # an instant; a bare date is in the attachment
            content=[{"attachment": attachment}],
        )


class CarePlan(Resource, kw_only=True):
    """What shall be done for a patient: a title, and activities in words (SNOMED CT)."""

    STATUS: ClassVar = ("draft", "active", "on-hold", "revoked", "completed")

    title: str
    activities: tuple[str, ...]
    period_start: Time
    period_end: OptionalTime = NO_TIME
    category: Annotated[Code | None, SNOMED_CT] = None
    status: Annotated[str, STATUS] = "active"

    @checks
    def __post_init__(self) -> None:
        super().__post_init__()
        check_several(self.activities, "CarePlan.activities")
        for index, activity in enumerate(self.activities):
            check_text(activity, f"CarePlan.activities[{index}]")
        check_period(self.spelled("period_start"), self.spelled("period_end"), "CarePlan")

    def to_fhir(self) -> bytes:
        """Encode it as a FHIR R4 CarePlan in JSON."""
        return fhir_json(
            resourceType="CarePlan",
            status=self.status,
            intent="plan",
            category=self.listed("category"),
            title=self.title,
            subject=patient_reference(self.patient),
            period=without_empty(
                start=self.spelled("period_start"), end=self.spelled("period_end")
            ),
            activity=[
                {"detail": {"status": "scheduled", "description": activity}}
                for activity in self.activities
            ],
        )
