"""The values, results and transaction types of p2pmed's medical features.

A clinic's program mostly needs ``ClinicVisit``, the typed records such as ``Observation``, and
``record_type`` for records of its own. The operations are attributes of a node: ``node.patients``.
Each name is imported when it is first used. ``kinds()`` lists the medical transaction types.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import lazy_exports

if TYPE_CHECKING:
    from p2pmed.functions.calendars import Calendar
    from p2pmed.functions.completeness import PatientsAnswer
    from p2pmed.functions.desk import OwnRecord
    from p2pmed.functions.incomplete import Incomplete
    from p2pmed.functions.own_values import replace, reveal
    from p2pmed.identity.persons import Signer
    from p2pmed.identity.revocation import RevocationReason
    from p2pmed.kinds.reasons import RefusalReason, Rejection
    from p2pmed.kinds.registry import Act, Kind, Member, Refusal, Registry
    from p2pmed.kinds.tables import Table
    from p2pmed.medical.care.certificates.papers import Fitness
    from p2pmed.medical.care.episodes.resources import Loss
    from p2pmed.medical.care.messages.texts import Occasion as MessageOccasion
    from p2pmed.medical.care.messages.texts import Tongue as MessageLanguage
    from p2pmed.medical.care.monitoring.resources import Done as AlarmHandled
    from p2pmed.medical.care.monitoring.resources import Measure as HomeMeasure
    from p2pmed.medical.care.prescriptions.bodies import (
        PrescriptionEnd,
        PrescriptionGive,
        PrescriptionIssue,
    )
    from p2pmed.medical.care.referrals.chart_part import ChartPart
    from p2pmed.medical.care.referrals.rules import ReferralAccept, ReferralClose
    from p2pmed.medical.care.surgery.checklist import Phase, TeamRole
    from p2pmed.medical.care.vaccines.doses import NotVaccinated, VaccineSite
    from p2pmed.medical.care.vaccines.events import SeriousReaction
    from p2pmed.medical.care.visits.argument_types import CallResult
    from p2pmed.medical.care.visits.argument_types import Ended as DangerHandled
    from p2pmed.medical.care.visits.argument_types import Then as AfterResult
    from p2pmed.medical.care.visits.value import (
        Additive,
        ClinicVisit,
        DoseStep,
        LabTest,
        Measurements,
        MedicationOrder,
        VisitDiagnosis,
    )
    from p2pmed.medical.catalogue.diagnoses import Certainty
    from p2pmed.medical.fhir.meals import Meal
    from p2pmed.medical.insurance.arbitration.rules import Side as DisputeSide
    from p2pmed.medical.insurance.cashier.rules import Method as PaymentMethod
    from p2pmed.medical.insurance.claims.adjudication import (
        ClaimAdjudicate,
        ClaimCondition,
        ClaimLine,
        ClaimSubmit,
        LineResult,
        PolicyIssue,
        ProductApprove,
        ProductPublish,
    )
    from p2pmed.medical.insurance.claims.late_claims import ClaimWithdraw, DatedClaim
    from p2pmed.medical.insurance.claims.unlinkable_claims import NamelessClaim
    from p2pmed.medical.insurance.fraud.signs import Rule as FraudRule
    from p2pmed.medical.insurance.payments.books import Account as BookAccount
    from p2pmed.medical.insurance.scheme.rules import SchemeClaim
    from p2pmed.medical.patient.chart.record_status import Standing
    from p2pmed.medical.patient.registration.feed.events import (
        CaughtUp,
        CurrentRecord,
        PatientChanged,
        StartOver,
    )
    from p2pmed.medical.patient.registration.record_follower import Followed
    from p2pmed.medical.patient.timelines.answers import TimelineItem
    from p2pmed.medical.ports import Records
    from p2pmed.medical.public_health.feedback.slips import Tick
    from p2pmed.medical.public_health.outbreaks.alerts import AlertStage
    from p2pmed.medical.public_health.outbreaks.contacts import Exposure, FollowUp
    from p2pmed.medical.public_health.outcomes.service import YesNo
    from p2pmed.medical.public_health.reactions.records import Seriousness
    from p2pmed.medical.public_health.trials.site import ConsentBy, SafetyGrade
    from p2pmed.medical.record.consent import AccessGrant, AccessRevoke, AccessRotate, Purpose
    from p2pmed.medical.record.disputes import DisputeAnswer, RecordDispute
    from p2pmed.medical.record.emergency import Finding, Reason
    from p2pmed.medical.record.erasure_rules import ShredReason
    from p2pmed.medical.record.keys.case_keys import Attachment as ConsultAttachment
    from p2pmed.medical.record.keys.keyring import Category
    from p2pmed.medical.record.patients import PatientRegister
    from p2pmed.medical.record.person import Correction
    from p2pmed.medical.record.policy import Audience
    from p2pmed.medical.record.records import RecordAdd, RecordAmend, RecordRetract
    from p2pmed.medical.record.referrals import ReferralSend, Urgency
    from p2pmed.medical.record.typed.decoder import as_typed, read_typed
    from p2pmed.medical.record.typed.documents import (
        AllergyIntolerance,
        CarePlan,
        DiagnosticReport,
        DocumentReference,
        MedicationStatement,
    )
    from p2pmed.medical.record.typed.facts import (
        AdverseEvent,
        Appointment,
        Claim,
        ClaimItem,
        ClinicalImpression,
        Communication,
        Consent,
        Coverage,
        DetectedIssue,
        Device,
        DeviceUseStatement,
        Fact,
        Flag,
        FormAnswer,
        Media,
        MedicationAdministration,
        MedicationDispense,
        QuestionnaireResponse,
        RelatedPerson,
        ServiceRequest,
        Task,
    )
    from p2pmed.medical.record.typed.fields import Dosage
    from p2pmed.medical.record.typed.record_types import missing_fields, record_type
    from p2pmed.medical.record.typed.resources import (
        Coding,
        Component,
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
    from p2pmed.medical.supply.coldchain.log_columns import Unit as TemperatureUnit
    from p2pmed.medical.supply.coldchain.service import Dates as DateOrder
    from p2pmed.medical.supply.coldchain.service import SensorEnding
    from p2pmed.medical.supply.drugs.alerts import CallOutcome
    from p2pmed.medical.supply.drugs.codes import PackCode, read_pack_code
    from p2pmed.medical.supply.drugs.custody import PartialReceive, Receive, Ship
    from p2pmed.medical.supply.drugs.pack_alerts import CopyFinding
    from p2pmed.medical.supply.drugs.packs import Commission, Dispense, Recall
    from p2pmed.medical.supply.drugs.queries import (
        LotReach,
        UnitAnswer,
        UnitStatus,
        VerifyReason,
        holders_of_lot,
        pedigree,
        stock,
        verify_unit,
    )
    from p2pmed.medical.supply.drugs.rows import Pack
    from p2pmed.medical.supply.drugs.transfers import Transfer
    from p2pmed.medical.supply.drugs.unlinkable_dispense import HandOver, PartOver
    from p2pmed.medical.supply.equipment.rules import Udi
    from p2pmed.medical.supply.medicines.dosing.quantities import Unit as MedicineUnit
    from p2pmed.medical.supply.medicines.forms import DoseUnit, Route
    from p2pmed.medical.supply.medicines.forms import DoseUnit as Unit
    from p2pmed.medical.supply.medicines.forms import Route as MedicineRoute
    from p2pmed.medical.supply.medicines.orders import Frequency, SkinTest
    from p2pmed.medical.supply.medicines.orders import Frequency as DoseFrequency
    from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind
    from p2pmed.medical.supply.medicines.starter import StarterPart
    from p2pmed.medical.supply.medicines.wishes import PrescriptionTerms
    from p2pmed.medical.supply.stockbook.reasons import MovementReason
    from p2pmed.medical.supply.supplies.rules import Fact as GiftFact
    from p2pmed.medical.supply.supplies.rules import Goods as GiftKind
    from p2pmed.medical.transaction_types import kinds
    from p2pmed.mesh.discrepancies import DiscrepancyReport, DiscrepancyResolve, Ruling
    from p2pmed.mesh.evidence import Judgement
    from p2pmed.mesh.machine import MedicalMachine
    from p2pmed.mesh.membership import CredentialOpener, LogOpen, Revocation, member
    from p2pmed.mesh.qualifications import (
        QualificationIssue,
        QualificationRevoke,
        QualificationSuspend,
    )

__all__ = [
    "AccessGrant",
    "AccessRevoke",
    "AccessRotate",
    "Act",
    "Additive",
    "AdverseEvent",
    "AfterResult",
    "AlarmHandled",
    "AlertStage",
    "AllergyIntolerance",
    "Appointment",
    "Audience",
    "BookAccount",
    "Calendar",
    "CallOutcome",
    "CallResult",
    "CarePlan",
    "Category",
    "CaughtUp",
    "Certainty",
    "ChartPart",
    "Claim",
    "ClaimAdjudicate",
    "ClaimCondition",
    "ClaimItem",
    "ClaimLine",
    "ClaimSubmit",
    "ClaimWithdraw",
    "ClinicVisit",
    "ClinicalImpression",
    "Coding",
    "Commission",
    "Communication",
    "Component",
    "Condition",
    "Consent",
    "ConsentBy",
    "ConsultAttachment",
    "CopyFinding",
    "Correction",
    "Coverage",
    "CredentialOpener",
    "CurrentRecord",
    "DangerHandled",
    "DateOrder",
    "DatedClaim",
    "Demographics",
    "DetectedIssue",
    "Device",
    "DeviceUseStatement",
    "DiagnosticReport",
    "DiscrepancyReport",
    "DiscrepancyResolve",
    "Dispense",
    "DisputeAnswer",
    "DisputeSide",
    "DocumentReference",
    "Dosage",
    "DoseFrequency",
    "DoseStep",
    "DoseUnit",
    "Encounter",
    "Exposure",
    "Fact",
    "Finding",
    "Fitness",
    "Flag",
    "FollowUp",
    "Followed",
    "FormAnswer",
    "FraudRule",
    "Frequency",
    "GiftFact",
    "GiftKind",
    "HandOver",
    "HomeMeasure",
    "Identifier",
    "Immunization",
    "Incomplete",
    "Judgement",
    "Kind",
    "LabTest",
    "LineResult",
    "LogOpen",
    "Loss",
    "LotReach",
    "Meal",
    "Measurements",
    "Media",
    "MedicalMachine",
    "MedicationAdministration",
    "MedicationDispense",
    "MedicationOrder",
    "MedicationRequest",
    "MedicationStatement",
    "MedicineRoute",
    "MedicineUnit",
    "Member",
    "MessageLanguage",
    "MessageOccasion",
    "MovementReason",
    "NamelessClaim",
    "NotVaccinated",
    "Observation",
    "OwnRecord",
    "Pack",
    "PackCode",
    "PartOver",
    "PartialReceive",
    "PatientChanged",
    "PatientName",
    "PatientRegister",
    "PatientsAnswer",
    "PaymentMethod",
    "Phase",
    "PolicyIssue",
    "PrescriptionEnd",
    "PrescriptionGive",
    "PrescriptionIssue",
    "PrescriptionTerms",
    "Procedure",
    "ProductApprove",
    "ProductPublish",
    "Purpose",
    "QualificationIssue",
    "QualificationRevoke",
    "QualificationSuspend",
    "Quantity",
    "QuestionnaireResponse",
    "Reason",
    "Recall",
    "Receive",
    "RecordAdd",
    "RecordAmend",
    "RecordDispute",
    "RecordRetract",
    "Records",
    "ReferralAccept",
    "ReferralClose",
    "ReferralSend",
    "Refusal",
    "RefusalReason",
    "Registry",
    "Rejection",
    "RelatedPerson",
    "Revocation",
    "RevocationReason",
    "Route",
    "RuleKind",
    "Ruling",
    "SafetyGrade",
    "SchemeClaim",
    "SensorEnding",
    "SeriousReaction",
    "Seriousness",
    "ServiceRequest",
    "Ship",
    "ShredReason",
    "Signer",
    "SkinTest",
    "Standing",
    "StartOver",
    "StarterPart",
    "Table",
    "Task",
    "TeamRole",
    "TemperatureUnit",
    "Tick",
    "TimelineItem",
    "Transfer",
    "Udi",
    "Unit",
    "UnitAnswer",
    "UnitStatus",
    "Urgency",
    "VaccineSite",
    "VerifyReason",
    "VisitDiagnosis",
    "YesNo",
    "as_typed",
    "holders_of_lot",
    "kinds",
    "member",
    "missing_fields",
    "pedigree",
    "read_pack_code",
    "read_typed",
    "record_type",
    "replace",
    "reveal",
    "stock",
    "verify_unit",
]
if not TYPE_CHECKING:  # or type checkers would accept every misspelt name
    __getattr__ = lazy_exports(globals())


def __dir__() -> list[str]:
    return sorted(__all__)


def medical_registry() -> Registry:
    """The medical transaction types alone, for questions that need no node."""
    from p2pmed.medical.transaction_types import medical_registry

    return medical_registry()
