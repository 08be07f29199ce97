"""Typed constructors of common FHIR R4 resources, for those who have no FHIR of their own.

Rule of this file: each class is a value that checks itself when made and names the field it
refuses, never its contents; ``to_fhir`` gives the bytes that are sealed and kept. A patient is
a pseudonym; a number is an integer or a ``Decimal`` and keeps its digits; a time is a FHIR
dateTime or an aware ``datetime``. No ``repr`` shows contents. Source: HL7 FHIR R4
(4.0.1), each type's own page.

What it does not do: every field of FHIR. Whoever needs more hands in FHIR itself.
"""

from __future__ import annotations

from datetime import date
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from msgspec.structs import force_setattr

from p2pmed.functions.desk import Clinical as Clinical
from p2pmed.medical.fhir.categories import observation_category
from p2pmed.medical.record.typed.fields import (
    ATC,
    CVX,
    HL7_CODE_SYSTEMS,
    ICD_10,
    LOINC,
    NO_TIME,
    SNOMED_CT,
    UCUM,
    VIAL,
    Code,
    Coding,
    Dosage,
    Identifier,
    OptionalTime,
    PatientName,
    Quantity,
    Resource,
    Time,
    check_birth_date,
    check_died,
    check_one_of,
    check_period,
    check_phone,
    check_several,
    check_text,
    check_writable,
    checks,
    codeable_concept,
    coded,
    deceased,
    fhir_json,
    measured,
    numbered,
    patient_reference,
    refuse,
    take_one_text,
    take_patient,
    telephones,
    value_member,
    without_empty,
)
from p2pmed.values import Redacted

__all__ = [
    "ATC",
    "CVX",
    "ICD_10",
    "LOINC",
    "SNOMED_CT",
    "UCUM",
    "Clinical",
    "Coding",
    "Component",
    "Condition",
    "Demographics",
    "Encounter",
    "Identifier",
    "Immunization",
    "MedicationRequest",
    "Observation",
    "PatientName",
    "Procedure",
    "Quantity",
]


class Demographics(Redacted, kw_only=True):
    """A patient's name, birth date and other details, stored as a FHIR Patient."""

    GENDERS: ClassVar = ("male", "female", "other", "unknown")

    patient: bytes
    names: tuple[PatientName, ...]
    gender: str = "unknown"
    birth_date: str = ""
    """Year, year and month, or full date; empty if unknown."""
    phone: str = ""
    address: str = ""
    identifiers: tuple[Identifier, ...] = ()
    phones: tuple[str, ...] = ()
    """More telephone numbers; the patient is found by each."""
    died: str = ""
    """As ``birth_date``, or ``yes`` where nobody knows the date; empty if the patient lives."""
    modifiers: tuple[str, ...] = ()
    """Read from a record: what changes its meaning, such as ``doNotPerform=true``."""
    remarks: tuple[tuple[str, str], ...] = ()
    """Read from a record: the element and text of notes and reasons that no other field holds."""

    if TYPE_CHECKING:  # dates may be given as such, and are kept as text

        def __init__(
            self,
            *,
            patient: bytes,
            names: tuple[PatientName, ...],
            gender: str = ...,
            birth_date: str | date = ...,
            phone: str = ...,
            address: str = ...,
            identifiers: tuple[Identifier, ...] = ...,
            phones: tuple[str, ...] = ...,
            died: str | date = ...,
        ) -> None: ...

    @checks
    def __post_init__(self) -> None:
        for name in ("birth_date", "died"):
            if isinstance(day := getattr(self, name), date):
                force_setattr(self, name, date.isoformat(day))
        take_patient(self)
        take_one_text(self, "phones")
        hint = 'write names=(PatientName(family="Wang", given=("Mei",)),)'
        check_several(self.names, "Demographics.names", of=PatientName, hint=hint)
        if not self.names:
            refuse("Demographics.names", "empty")
        check_one_of(self.gender, self.GENDERS, "Demographics.gender")
        if self.birth_date:
            check_birth_date(self.birth_date, "Demographics.birth_date")
        if self.phone:
            check_phone(self.phone, "Demographics.phone")
        check_several(self.phones, "Demographics.phones", of=str, hint='write phones=("0911",)')
        for phone in self.phones:
            check_phone(phone, "Demographics.phones")
        check_text(self.address, "Demographics.address", empty=True)
        hint = 'write identifiers=(Identifier("A-1234"),)'
        check_several(self.identifiers, "Demographics.identifiers", of=Identifier, hint=hint)
        check_died(self.died, self.birth_date, "Demographics.died")

    def to_fhir(self) -> bytes:
        """Encode it as a FHIR R4 Patient in JSON."""
        check_writable(self)
        names = [
            without_empty(family=name.family, given=list(name.given), text=name.text)
            for name in self.names
        ]
        return fhir_json(
            resourceType="Patient",
            id=self.patient.hex(),
            identifier=[numbered(one) for one in self.identifiers if one.value],
            name=names,
            telecom=telephones(filter(None, (self.phone, *self.phones))),
            gender=self.gender,
            birthDate=self.birth_date,
            **deceased(self.died),
            address=[{"text": self.address}] if self.address else None,
        )


class Encounter(Resource, kw_only=True):
    """A visit, and why (ICD-10)."""

    STATUSES: ClassVar = ("planned", "arrived", "triaged", "in-progress", "finished", "cancelled")
    CLASSES: ClassVar = ("AMB", "EMER", "HH", "IMP", "VR")

    period_start: Time
    period_end: OptionalTime = NO_TIME
    reason: Annotated[Code | None, ICD_10] = None
    status: Annotated[str, STATUSES] = "finished"
    kind: Annotated[str, CLASSES] = "AMB"
    """Code of HL7's ActCode: ambulatory, emergency, home, inpatient, virtual."""
    more_reasons: tuple[Code, ...] = ()
    """Those after the first."""

    @checks
    def __post_init__(self) -> None:
        super().__post_init__()
        check_period(self.spelled("period_start"), self.spelled("period_end"), "Encounter")
        take_one_text(self, "more_reasons")
        check_several(self.more_reasons, "Encounter.more_reasons")
        self._reasons()

    def _reasons(self) -> list[dict[str, Any]]:
        more = (coded(each, ICD_10, "Encounter.more_reasons") for each in self.more_reasons)
        return [*self.listed("reason"), *more]

    def to_fhir(self) -> bytes:
        """Encode it as a FHIR R4 Encounter in JSON."""
        return fhir_json(
            resourceType="Encounter",
            status=self.status,
            **{"class": {"system": HL7_CODE_SYSTEMS + "v3-ActCode", "code": self.kind}},
            subject=patient_reference(self.patient),
            period=without_empty(
                start=self.spelled("period_start"), end=self.spelled("period_end")
            ),
            reasonCode=self._reasons(),
        )


class Component(Redacted, kw_only=True):
    """One of several values of an ``Observation``, such as the upper blood pressure (LOINC)."""

    code: Code
    value: Quantity | Coding | str

    @checks
    def __post_init__(self) -> None:
        coded(self.code, LOINC, "Component.code")
        if not isinstance(self.value, Quantity | Coding):
            check_text(self.value, "Component.value")


class Observation(Resource, kw_only=True):
    """Something measured or seen (LOINC): a quantity, a code or a text."""

    CATEGORIES: ClassVar = (
        *("vital-signs", "laboratory", "imaging", "exam", "survey"),
        *("social-history", "procedure", "therapy", "activity"),
    )
    STATUSES: ClassVar = ("registered", "preliminary", "final", "amended", "corrected", "cancelled")

    code: Annotated[Code, LOINC]
    value: Quantity | Coding | str
    """Empty if there is none, or only ``components`` have one."""
    effective: Time
    category: Annotated[str, CATEGORIES] = ""
    """Decides who may read it. It is needed unless code or unit tell a vital sign or a test."""
    components: tuple[Component, ...] = ()
    status: Annotated[str, STATUSES] = "final"
    """``preliminary`` for a value that is doubted."""

    @checks
    def __post_init__(self) -> None:
        if not isinstance(self.value, Quantity | Coding):
            check_text(self.value, "Observation.value", empty=bool(self.components))
        check_several(self.components, "Observation.components", of=Component)
        if self.category in ("", "vital-signs"):
            force_setattr(self, "category", self._evident_category())
        super().__post_init__()

    def _evident_category(self) -> str:
        values = (self.value, *(each.value for each in self.components))
        units = [each.unit for each in values if isinstance(each, Quantity)]
        found = observation_category(self.spelled("code"), units) or self.category
        if not found:
            hint = 'write category="laboratory" for a test, or "exam" for a finding'
            refuse("Observation.category", "empty", hint=hint)
        return found

    def to_fhir(self) -> bytes:
        """Encode it as a FHIR R4 Observation in JSON."""
        return fhir_json(
            resourceType="Observation",
            status=self.status,
            category=[
                codeable_concept(Coding(self.category, HL7_CODE_SYSTEMS + "observation-category"))
            ],
            code=self.spelled("code"),
            subject=patient_reference(self.patient),
            effectiveDateTime=self.spelled("effective"),
            **value_member(self.value),
            component=[
                {"code": coded(each.code, LOINC, "Component.code"), **value_member(each.value)}
                for each in self.components
            ],
        )


class Condition(Resource, kw_only=True):
    """A diagnosis (ICD-10)."""

    CLINICAL: ClassVar = (
        "active",
        "recurrence",
        "relapse",
        "inactive",
        "remission",
        "resolved",
        "",
    )
    CERTAINTY: ClassVar = ("unconfirmed", "provisional", "differential", "confirmed", "refuted", "")

    code: Annotated[Code, ICD_10]
    onset: OptionalTime = NO_TIME
    clinical_status: Annotated[str, CLINICAL] = "active"
    """Empty if nobody knows whether it goes on."""
    certainty: Annotated[str, CERTAINTY] = "confirmed"
    recorded: OptionalTime = NO_TIME

    def to_fhir(self) -> bytes:
        """Encode it as a FHIR R4 Condition in JSON."""
        verified = HL7_CODE_SYSTEMS + "condition-ver-status"
        # "active" is only the default: a search by that status must not find what was refuted.
        is_ruled_out = (self.certainty, self.clinical_status) == ("refuted", "active")
        status = "" if is_ruled_out else self.clinical_status
        return fhir_json(
            resourceType="Condition",
            clinicalStatus=status
            and codeable_concept(Coding(status, HL7_CODE_SYSTEMS + "condition-clinical")),
            verificationStatus=self.certainty
            and codeable_concept(Coding(self.certainty, verified)),
            code=self.spelled("code"),
            subject=patient_reference(self.patient),
            onsetDateTime=self.spelled("onset"),
            recordedDate=self.spelled("recorded"),
        )


class MedicationRequest(Resource, kw_only=True):
    """A medication ordered (ATC), with instructions in words."""

    STATUSES: ClassVar = (
        "active",
        "on-hold",
        "cancelled",
        "completed",
        "stopped",
        "draft",
        "unknown",
    )

    medication: Annotated[Code, ATC]
    authored: Time
    dosage: str = ""
    quantity: Quantity | None = None
    status: Annotated[str, STATUSES] = "active"
    order: tuple[Dosage, ...] = ()
    """Read from a record: the dosage in figures; empty if it has only words."""

    @checks
    def __post_init__(self) -> None:
        super().__post_init__()
        if self.quantity is not None:
            if not isinstance(self.quantity, Quantity):
                refuse("MedicationRequest.quantity", "expected a Quantity")
            if self.quantity.value <= 0:
                refuse("MedicationRequest.quantity", "expected more than nothing")

    def to_fhir(self) -> bytes:
        """Encode it as a FHIR R4 MedicationRequest in JSON."""
        amount = measured(self.quantity) if self.quantity is not None else None
        return fhir_json(
            resourceType="MedicationRequest",
            status=self.status,
            intent="order",
            medicationCodeableConcept=self.spelled("medication"),
            subject=patient_reference(self.patient),
            authoredOn=self.spelled("authored"),
            dosageInstruction=[{"text": self.dosage}] if self.dosage else None,
            dispenseRequest={"quantity": amount} if amount else None,
        )


class Immunization(Resource, kw_only=True):
    """A vaccine given (CVX), or not given and why."""

    vaccine: Annotated[Code, CVX]
    occurred: Time
    lot: str = ""
    dose: int | None = None
    """Number of the dose in its series, from 1."""
    series: str = ""
    """Which series that is, if the dose has a number."""
    site: str = ""
    """Where on the body."""
    by: str = ""
    """Who gave it."""
    place: str = ""
    vial: str = ""
    """The number of the open vial."""
    source: str = ""
    """Of a dose that was given elsewhere, what says so."""
    not_given: str = ""
    """Why not; empty if it was given."""
    note: str = ""

    @checks
    def __post_init__(self) -> None:
        super().__post_init__()
        if self.dose is not None and (type(self.dose) is not int or not 1 <= self.dose <= 99):
            refuse("Immunization.dose", "expected an integer from 1 to 99")

    def to_fhir(self) -> bytes:
        """Encode it as a FHIR R4 Immunization in JSON."""
        applied = without_empty(series=self.series, doseNumberPositiveInt=self.dose)
        return fhir_json(
            resourceType="Immunization",
            identifier=[numbered(Identifier(self.vial, VIAL))] if self.vial else None,
            status="not-done" if self.not_given else "completed",
            statusReason=without_empty(text=self.not_given) or None,
            vaccineCode=self.spelled("vaccine"),
            patient=patient_reference(self.patient),
            occurrenceDateTime=self.spelled("occurred"),
            primarySource=False if self.source else None,
            reportOrigin=without_empty(text=self.source) or None,
            location=without_empty(display=self.place) or None,
            lotNumber=self.lot,
            site=without_empty(text=self.site) or None,
            performer=[{"actor": {"display": self.by}}] if self.by else None,
            note=[{"text": self.note}] if self.note else None,
            protocolApplied=[applied] if self.dose else None,
        )


class Procedure(Resource, kw_only=True):
    """Something done to a patient (SNOMED CT)."""

    STATUSES: ClassVar = ("preparation", "in-progress", "not-done", "stopped", "completed")

    code: Annotated[Code, SNOMED_CT]
    performed: Time
    reason: Annotated[Code | None, ICD_10] = None
    status: Annotated[str, STATUSES] = "completed"

    def to_fhir(self) -> bytes:
        """Encode it as a FHIR R4 Procedure in JSON."""
        return fhir_json(
            resourceType="Procedure",
            status=self.status,
            code=self.spelled("code"),
            subject=patient_reference(self.patient),
            performedDateTime=self.spelled("performed"),
            reasonCode=self.listed("reason"),
        )
