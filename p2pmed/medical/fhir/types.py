"""FHIR R4 as tables: which category each resource type is kept under, and which field says when
it happened.

Rule of this file: data only. Sources: HL7 FHIR R4 (4.0.1), resource list; HL7 v3 ActCode,
information sensitivity policies; HL7 observation-category and v2 table 0074.
"""

from __future__ import annotations

from typing import Final

from p2pmed.medical.fhir.category import Category

_TYPES_OF: Final = {
    Category.DEMOGRAPHICS: "Patient Person RelatedPerson",
    Category.MEDICATION: (
        "Medication MedicationAdministration MedicationDispense MedicationKnowledge "
        "MedicationRequest MedicationStatement DetectedIssue"
    ),
    Category.LABORATORY: "DiagnosticReport MolecularSequence Specimen",
    Category.IMAGING: "ImagingStudy Media",
    Category.SURGERY: "Procedure",
    Category.IMMUNIZATION: "Immunization ImmunizationEvaluation ImmunizationRecommendation",
    Category.INSURANCE: (
        "Account ChargeItem Claim ClaimResponse Coverage CoverageEligibilityRequest "
        "CoverageEligibilityResponse EnrollmentRequest EnrollmentResponse ExplanationOfBenefit "
        "InsurancePlan Invoice PaymentNotice PaymentReconciliation"
    ),
}

CATEGORY_OF: Final = {
    name: category for category, names in _TYPES_OF.items() for name in names.split()
}
"""Resource types that are not ``Category.GENERAL``."""


_CODES_OF: Final = {
    Category.LABORATORY: (
        "laboratory LAB BG BLB CG CH CP GE HM IMM MB MCB MYC OSL PAR PAT SP SR TX URN VR LP7839-6"
    ),
    Category.IMAGING: "imaging RAD CT CUS IMG NMR NMS OUS RUS RX VUS XRC LP29684-5",
    Category.SURGERY: "procedure",
    Category.GENERAL: (
        "vital-signs social-history survey exam therapy activity "
        "AU EC EN ICU NRS OT PF PHY PT RC RT LP29708-2"
    ),
}
CATEGORY_CODES: Final = {
    code: category for category, codes in _CODES_OF.items() for code in codes.split()
}
"""Codes in ``category`` of an Observation or DiagnosticReport: kinds of observation, the
departments of v2 table 0074, and LOINC's parts for pathology, radiology and cardiology, which
reports by US Core have.
"""

SENSITIVE_CODES: Final = {
    "HIV": Category.HIV_STI,
    "STD": Category.HIV_STI,
    "PSY": Category.MENTAL_HEALTH,
    "PSYTHPN": Category.MENTAL_HEALTH,
    "MH": Category.MENTAL_HEALTH,
    "BH": Category.MENTAL_HEALTH,
    "ETH": Category.SUBSTANCE_USE,
    "ETHUD": Category.SUBSTANCE_USE,
    "OPIOIDUD": Category.SUBSTANCE_USE,
    "SUD": Category.SUBSTANCE_USE,
    "SEX": Category.REPRODUCTIVE,
    "SDV": Category.REPRODUCTIVE,
}
"""Labels in ``meta.security`` that name a kind of secret; among several the first here counts. What
other labels ask for is in ``labels.py``."""

OCCURRED_FIELDS: Final = (
    "effectiveDateTime",
    "effectiveInstant",
    "effectivePeriod.start",
    "performedDateTime",
    "performedPeriod.start",
    "occurrenceDateTime",
    "occurrencePeriod.start",
    "onsetDateTime",
    "onsetPeriod.start",
    "collection.collectedDateTime",
    "collection.collectedPeriod.start",
    "billablePeriod.start",
    "servicedDate",
    "servicedPeriod.start",
    "whenHandedOver",
    "whenPrepared",
    "started",
    "start",
    "startDate",
    "period.start",
    "servicePeriod.start",
    "identifiedDateTime",
    "createdDateTime",
    "authoredOn",
    "authored",
    "dateWritten",
    "dateTime",
    "date",
    "recordedDate",
    "recorded",
    "sent",
    "issued",
    "timestamp",
    "created",
)
"""Where a resource says when it happened; the first that is there counts."""

PATIENT_FIELDS: Final = ("subject", "patient", "beneficiary", "for", "individual")
"""Where a resource refers to its patient; the first reference counts."""

ACTOR_FIELDS: Final = {
    "Appointment": ("participant.actor",),
    "AppointmentResponse": ("actor",),
    "EnrollmentRequest": ("candidate",),
}
"""Where types of R4's patient compartment name the patient that have none of these fields; others
may stand there too."""
