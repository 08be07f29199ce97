"""A visit as FHIR R4: each thing that was said, measured or decided is a resource of its own.

Rule: pure. All of a visit name its Encounter, which is written last: where that is missing, the
visit has not come whole. A number that somebody must look at again is *preliminary*, and one that
cannot be is marked, or is kept as the text that was typed.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from p2pmed.medical.care.visits.day_lists.facts import LAST_PERIOD, SIGN
from p2pmed.medical.care.visits.measurements.danger_signs import Danger
from p2pmed.medical.care.visits.measurements.number_checks import (
    MeasuredValue,
    bounded,
    doubt_of_period,
)
from p2pmed.medical.care.visits.privacy import flag_text, is_secret_sign
from p2pmed.medical.care.visits.typed_texts import each_reason
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.catalogue import (
    Certainty,
    ConceptCatalogue,
    LabResult,
    shipped_catalogue,
    typed_diagnosis,
)
from p2pmed.medical.catalogue.diagnoses import VISIT_REASON_CODE, Diagnosis
from p2pmed.medical.catalogue.medicines import MedicineCodes, StoredCodes
from p2pmed.medical.fhir.common_elements import resource_time
from p2pmed.medical.fhir.display.codes import concept_codes
from p2pmed.medical.fhir.display.findings import typed_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.meals import meal_in
from p2pmed.medical.fhir.observations import IMPOSSIBLE, number_in, observations_in
from p2pmed.medical.fhir.secrecy import RestrictedWords
from p2pmed.medical.patient.chart import NEXT_VISIT, PERIOD_WORDS, is_impossible, measured_codes
from p2pmed.medical.record.typed.fields import (
    HL7_CODE_SYSTEMS,
    LOINC,
    Coding,
    Quantity,
    check_text,
    codeable_concept,
    fhir_json,
    measured,
    patient_reference,
)
from p2pmed.sentences import say, say_as
from p2pmed.values import Redacted, Value, field, replace

PRESSURE: Final = "85354-9"
"""LOINC: blood pressure with all children optional."""
SATURATION: Final = "2708-6"
"""LOINC: FHIR's profile of vital signs asks for it beside that of a pulse oximeter."""
PRESSURES: Final = frozenset({"upper", "lower"})
RESTRICTED: Final = Coding("R", f"{HL7_CODE_SYSTEMS}v3-Confidentiality")
LABORATORY: Final = ("sugar", "hba1c")
DANGER: Final = "urn:p2pmed:danger"
SIGNS: Final = "urn:p2pmed:sign"


class VisitSubject(Redacted, kw_only=True):
    """Whose visit, which, and when, as FHIR writes it."""

    patient: bytes
    visit: str
    """The id of its Encounter."""
    at: str
    catalogue: ConceptCatalogue = field(default_factory=shipped_catalogue)
    """By which its words are coded."""
    codes: MedicineCodes = field(default_factory=StoredCodes)
    """By which its medicines are."""
    restricted: RestrictedWords = field(default_factory=RestrictedWords)
    """The patient's restricted words, which are kept out of the entries that must stay open."""
    is_answer: bool = False
    """Whether it answers a restricted referral, so that no reason of it is public."""

    @property
    def encounter(self) -> dict[str, str]:
        """A reference to it."""
        return {"reference": f"Encounter/{self.visit}"}

    def secret_of(self, text: str | Diagnosis | LabResult) -> str:
        """HL7's code for the kind of secret that an entry is, by its words or its row; or empty."""
        with self.restricted.in_force():
            return usual_clinic_values().secret_of(text, self.catalogue)

    def is_secret_reason(self, text: str | Diagnosis) -> bool:
        """Whether a reason is an entry of its own, and stays out of the visit and its next date."""
        return self.is_answer or bool(self.secret_of(text))


class Next(Value, kw_only=True):
    """A planned day, from its beginning to its end as FHIR writes them."""

    start: str
    end: str
    needs: tuple[str, ...] = ()
    """Measurements that are due."""
    reasons: tuple[Diagnosis, ...] = ()
    urgent: bool = False


def _must_fit(meant: Diagnosis) -> None:
    """Raises for words that a typed record cannot hold."""
    if meant.waits and meant.words:
        check_text(meant.words, "reason")


def _reason(about: VisitSubject, meant: Diagnosis) -> dict[str, Any]:
    _must_fit(meant)
    return meant.as_reason(about.catalogue)


def problems_in(catalogue: ConceptCatalogue, reasons: Iterable[str]) -> list[Diagnosis]:
    """What each reason for a visit counts as."""
    texts = each_reason(catalogue, filter(str.strip, reasons))
    return [typed_diagnosis(catalogue, each) for each in texts]


def _public_reasons(about: VisitSubject, reasons: Sequence[str]) -> list[dict[str, Any]]:
    """The reasons that every reader may see; each of the others is a ``secret_reason``."""
    public = (each for each in reasons if not about.is_secret_reason(each))
    found = [_reason(about, each) for each in problems_in(about.catalogue, public)]
    return [each for at, each in enumerate(found) if each not in found[:at]]


def _each_once(reasons: Sequence[Diagnosis]) -> list[Diagnosis]:
    """Of reasons and diagnoses that mean the same, the last: a diagnosis also says how sure.

    What was ruled out is no reason to come back.
    """
    last = {(e.row and e.row.id, *e.codes) if e.row else e.words: e for e in reasons}
    return [each for each in last.values() if each.certainty is not Certainty.RULED_OUT]


def secret_reason(about: VisitSubject, text: str) -> bytes:
    """Why somebody came, where that is closed to other places."""
    meant = typed_diagnosis(about.catalogue, text)
    return fhir_json(
        resourceType="Observation",
        meta=_labelled(about, text, None),
        status="final",
        code=codeable_concept(Coding(VISIT_REASON_CODE, LOINC, "Reason for the visit")),
        subject=patient_reference(about.patient),
        encounter=about.encounter,
        effectiveDateTime=about.at,
        valueString=text if meant.waits else None,
        valueCodeableConcept=None if meant.waits else meant.as_reason(about.catalogue),
    )


def encounter(
    about: VisitSubject,
    *,
    status: str,
    start: str,
    reasons: Sequence[str] = (),
    end: str = "",
    reason: str = "",
    taken_by: str = "",
) -> bytes:
    """The visit itself. ``reason``: why it ended without care."""
    return fhir_json(
        resourceType="Encounter",
        id=about.visit,
        status=status,
        **{"class": {"system": HL7_CODE_SYSTEMS + "v3-ActCode", "code": "AMB", "display": "Visit"}},
        subject=patient_reference(about.patient),
        period={"start": start, **({"end": end} if end else {})},
        reasonCode=_public_reasons(about, reasons),
        participant=[{"individual": {"display": taken_by}}] if taken_by else None,
        hospitalization={"dischargeDisposition": {"text": reason}} if reason else None,
    )


def is_called_in(members: Mapping[str, Any]) -> bool:
    """Whether an Encounter is a check-in with ``taken_by``, and no other program's running stay."""
    staff = [each.get("individual") for each in json_objects(members.get("participant"))]
    has_only_a_name = [[*each] for each in json_objects(staff)] == [["display"]]
    is_outpatient = next(concept_codes(members.get("class")), "") == "AMB"
    return members.get("status") == "in-progress" and is_outpatient and has_only_a_name


def numbers(
    about: VisitSubject, readings: Sequence[MeasuredValue]
) -> Iterator[tuple[tuple[str, ...], bytes]]:
    """Observations of what was measured, each with the names of its measurements; both numbers of
    a pressure are in one.
    """
    pressures = [each for each in readings if each.name in PRESSURES]
    if pressures:
        yield tuple(each.name for each in pressures), _pressure(about, pressures)
    for each in readings:
        if each.name not in PRESSURES:
            known = usual_clinic_values().measurement(each.name)
            code = codeable_concept(Coding(known.code, LOINC, known.label))
            code["coding"] += [{"system": LOINC, "code": SATURATION}] * (each.name == "oxygen")
            meal = each.meal.members if each.meal else {}
            yield (each.name,), _observation(about, [each], code=code, **_value(each), **meal)


def _pressure(about: VisitSubject, pressures: Sequence[MeasuredValue]) -> bytes:
    known = [usual_clinic_values().measurement(each.name) for each in pressures]
    parts = [
        {"code": {**codeable_concept(Coding(what.code, LOINC)), "text": what.name}, **_value(each)}
        for what, each in zip(known, pressures, strict=True)
    ]
    code = codeable_concept(Coding(PRESSURE, LOINC, "Blood pressure"))
    return _observation(about, pressures, code=code, component=parts)


def _value(reading: MeasuredValue) -> dict[str, Any]:
    if reading.bound:
        unit = usual_clinic_values().measurement(reading.name)
        return {"valueQuantity": measured(reading.bound) | {"unit": unit.shown}}
    if reading.word:
        return {"valueString": reading.word}
    if reading.value is None:
        absent = Coding("error", HL7_CODE_SYSTEMS + "data-absent-reason")
        return {"dataAbsentReason": {**codeable_concept(absent), "text": reading.text}}
    unit = usual_clinic_values().measurement(reading.name)
    quantity = measured(Quantity(value=reading.value, unit=unit.unit))
    if reading.is_impossible:
        quantity["extension"] = [{"url": IMPOSSIBLE, "valueBoolean": True}]
    return {"valueQuantity": quantity | {"unit": unit.shown}}


def _observation(about: VisitSubject, readings: Sequence[MeasuredValue], **members: Any) -> bytes:
    sure = all(each.question is None for each in readings)
    tested = any(each.name in LABORATORY for each in readings)
    kind = "laboratory" if tested else "vital-signs"
    return fhir_json(
        resourceType="Observation",
        status="final" if sure else "preliminary",
        category=[codeable_concept(Coding(kind, HL7_CODE_SYSTEMS + "observation-category"))],
        subject=patient_reference(about.patient),
        encounter=about.encounter if about.visit else None,
        effectiveDateTime=about.at,
        **members,
    )


def readings_of(members: Mapping[str, Any]) -> list[MeasuredValue]:
    """The numbers that an Observation of ours holds; one in another unit is not ours."""
    by_code = {each.code: each for each in usual_clinic_values().measurements}
    found = []
    for part in observations_in(members):
        number = number_in(part)
        for known in filter(None, map(by_code.get, measured_codes(part))):
            if number and number.unit not in (known.unit, known.shown):
                continue
            if number and number.comparator in ("<", "<=", ">=", ">"):
                found.append(bounded(known.name, number.comparator, number.value))
            else:
                value, word = (
                    number.value if number else None,
                    text_or_empty(part.get("valueString")),
                )
                found.append(
                    MeasuredValue(
                        name=known.name,
                        typed=typed_text(part),
                        value=value,
                        word=word,
                        is_impossible=is_impossible(part),
                    )
                )
    return [replace(e, meal=meal_in(members)) if e.name == "sugar" else e for e in found]


def about_of(members: Mapping[str, Any], patient: bytes) -> VisitSubject:
    """To which visit an Observation of ours belongs."""
    named = members.get("encounter")
    visit = (
        text_or_empty(named.get("reference")).rpartition("/")[2] if isinstance(named, dict) else ""
    )
    return VisitSubject(patient=patient, visit=visit, at=resource_time(members))


def condition(about: VisitSubject, meant: Diagnosis) -> bytes:
    """A diagnosis, or what is suspected. What was ruled out is not active."""
    _must_fit(meant)
    active = codeable_concept(Coding("active", HL7_CODE_SYSTEMS + "condition-clinical"))
    return fhir_json(
        resourceType="Condition",
        meta=_labelled(about, meant, None),
        clinicalStatus=None if meant.certainty is Certainty.RULED_OUT else active,
        verificationStatus=meant.status,
        code=meant.concept(about.catalogue),
        subject=patient_reference(about.patient),
        encounter=about.encounter,
        recordedDate=about.at,
    )


def _labelled(
    about: VisitSubject, name: str | Diagnosis | LabResult, label: Coding | None
) -> dict[str, Any] | None:
    """What closes a resource to others: its own label if its words name a secret."""
    if secret := about.secret_of(name):
        label = Coding(secret, f"{HL7_CODE_SYSTEMS}v3-ActCode")
    return {"security": codeable_concept(label)["coding"]} if label else None


def _of_medicine(about: VisitSubject, text: str) -> dict[str, Any] | None:
    """A medicine's name closes nothing, since prescribers elsewhere need it; an illness's does."""
    return _labelled(about, text, None) if about.restricted.secret_of(text) else None


def lab_test(about: VisitSubject, meant: LabResult, *, closed: bool = False) -> bytes:
    """A test done here, or pending. Other places read a ``closed`` one only with consent."""
    is_done = meant.said or (meant.row and meant.row.kind == "service")
    return fhir_json(
        resourceType="Observation",
        meta=_labelled(about, meant, RESTRICTED if closed else None),
        status="final" if is_done else "registered",
        category=[
            codeable_concept(Coding("laboratory", HL7_CODE_SYSTEMS + "observation-category"))
        ],
        subject=patient_reference(about.patient),
        encounter=about.encounter,
        effectiveDateTime=about.at,
        **meant.members(about.catalogue),
    )


def procedure(about: VisitSubject, text: str) -> bytes:
    """Build the FHIR Procedure for something done to the patient, such as a dressing."""
    return fhir_json(
        resourceType="Procedure",
        meta=_labelled(about, text, None),
        status="completed",
        code=about.catalogue.concept(about.catalogue.named(text, ("service",)), text),
        subject=patient_reference(about.patient),
        encounter=about.encounter,
        performedDateTime=about.at,
    )


def sign(about: VisitSubject, words: str) -> bytes:
    """What somebody saw or was told, where it is no reason to be seen first."""
    return fhir_json(
        resourceType="Observation",
        meta=_labelled(about, words, None) if is_secret_sign(words, about.restricted) else None,
        status="final",
        code=codeable_concept(Coding(SIGN, SIGNS, "Seen or told")),
        subject=patient_reference(about.patient),
        encounter=about.encounter,
        effectiveDateTime=about.at,
        valueString=words,
    )


def last_period(about: VisitSubject, day: str) -> bytes:
    """The first day of a pregnant woman's last period: her next visits follow from it. A day that
    cannot be is kept as it was typed, and not as a value.
    """
    typed = MeasuredValue(name="last_period", typed=day)
    is_possible = not doubt_of_period(day, about.at)
    value: dict[str, Any] = {"valueDateTime": day} if is_possible else _value(typed)
    return fhir_json(
        resourceType="Observation",
        status="final" if is_possible else "preliminary",
        code=codeable_concept(Coding(LAST_PERIOD, LOINC, PERIOD_WORDS)),
        subject=patient_reference(about.patient),
        encounter=about.encounter,
        effectiveDateTime=about.at,
        **value,
    )


def note(about: VisitSubject, text: str) -> bytes:
    """What the nurse wrote."""
    return fhir_json(
        resourceType="ClinicalImpression",
        meta=_labelled(about, text, None),
        status="completed",
        subject=patient_reference(about.patient),
        encounter=about.encounter,
        effectiveDateTime=about.at,
        summary=text,
    )


def taken(about: VisitSubject, text: str) -> bytes:
    """A medicine that the patient says to take."""
    return fhir_json(
        resourceType="MedicationStatement",
        meta=_of_medicine(about, text),
        status="active",
        medicationCodeableConcept=about.codes.medicine({"text": text}).concept(text),
        subject=patient_reference(about.patient),
        context=about.encounter,
        effectiveDateTime=about.at,
    )


def danger_flag(about: VisitSubject, danger: Danger, *, ended: str = "", start: str = "") -> bytes:
    """The mark of a patient who is seen first; ``ended`` says what was done, and ends it."""
    level, words = danger.level or "first", flag_text(danger, about.restricted)
    text = say("{0}. {1}", words, say_as("done", say(ended))) if ended else words
    return fhir_json(
        resourceType="Flag",
        status="inactive" if ended else "active",
        category=[codeable_concept(Coding("safety", HL7_CODE_SYSTEMS + "flag-category"))],
        code={**codeable_concept(Coding(level, DANGER)), "text": text},
        subject=patient_reference(about.patient),
        encounter=about.encounter if about.visit else None,
        period={"start": start or about.at, **({"end": about.at} if ended else {})},
    )


def appointment(about: VisitSubject, planned: Next) -> bytes:
    """The next visit: a day, not an hour."""
    due = [usual_clinic_values().measurement(name) for name in planned.needs]
    who = {"actor": patient_reference(about.patient), "status": "accepted"}
    return fhir_json(
        resourceType="Appointment",
        status="booked",
        serviceType=[
            {"text": NEXT_VISIT},
            *(codeable_concept(Coding(each.code, LOINC, each.label)) for each in due),
        ],
        reasonCode=[
            _reason(about, e) for e in _each_once(planned.reasons) if not about.is_secret_reason(e)
        ],
        priority=1 if planned.urgent else None,
        start=planned.start,
        end=planned.end,
        created=about.at,
        participant=[who],
    )
