"""Prescriptions as other people's software knows them: MedicationRequest and MedicationDispense.

Rule: made from what the ledger says when somebody asks, so that a status is never an old one.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from p2pmed.errors import ConfigError
from p2pmed.functions.finding import day_text
from p2pmed.medical.care.prescriptions.contents import Handed, Prescribed
from p2pmed.medical.care.prescriptions.finding import Found
from p2pmed.medical.care.prescriptions.privacy import secret_in
from p2pmed.medical.care.prescriptions.rows import GivenRow, State
from p2pmed.medical.care.prescriptions.substitutes import count_in, substitute
from p2pmed.medical.care.prescriptions.writing import directions_in, order_in
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.display.parts import listed, objects
from p2pmed.medical.fhir.instants import instant_of
from p2pmed.medical.fhir.labels import meta_of
from p2pmed.medical.record.typed_fields import fhir_json, filled, reference
from p2pmed.medical.stored_english import read
from p2pmed.medical.supply.medicines.dosage import amount_json, course_json, dosages_json
from p2pmed.medical.supply.medicines.fhir import pack_words
from p2pmed.medical.supply.medicines.repeats import marks_json
from p2pmed.sentences import say

REQUEST: Final = "MedicationRequest"
DISPENSE: Final = "MedicationDispense"
MARKS_NOTE: Final = "Basic"
SYSTEM: Final = "urn:p2pmed:prescription"
_LASTING: Final = {
    "coding": [
        {
            "system": "http://terminology.hl7.org/CodeSystem/medicationrequest-course-of-therapy",
            "code": "continuous",
        }
    ]
}
ENDED: Final = {
    State.FILLED: "completed",
    State.CLOSED: "stopped",
    State.CANCELLED: "cancelled",
}
"""All others are active: that one is too old follows from its period."""


def request_json(
    found: Found,
    patient: bytes,
    *,
    day: int,
    wall: int,
    secret: Category | None = None,
    marks: Sequence[str] = (),
) -> bytes:
    """A prescription of ``patient``, as it stands on ``day``; what is prescribed must be open."""
    said, terms, facts = found.prescribed, found.terms, found.facts
    assert said is not None
    status = ENDED.get(facts.state(day), "active")
    if status == "cancelled" and facts.given:
        status = "stopped"
    return fhir_json(
        resourceType=REQUEST,
        meta=meta_of(secret or secret_in(said)),
        extension=marks_json(marks) or None,
        identifier=[_identifier(found.id)],
        status=status,
        intent="order",
        medicationCodeableConcept={"text": said.medicine},
        subject=reference(patient),
        authoredOn=instant_of(wall),
        requester=filled(display=said.prescriber or said.clinic),
        courseOfTherapyType=_LASTING if order_in(said).lasting else None,
        dosageInstruction=_dosages(said),
        dispenseRequest=filled(
            validityPeriod={"start": day_text(terms.written), "end": day_text(terms.until)},
            numberOfRepeatsAllowed=terms.supplies - 1 or None,
            quantity=amount_json(terms.quantity, said.unit),
            expectedSupplyDuration=_days(terms.days) if terms.days else None,
            performer=filled(display=terms.pharmacy),
        ),
        substitution={"allowedBoolean": not said.fixed},
    )


def marks_note_json(patient: bytes, marks: Sequence[str]) -> bytes:
    """Build the FHIR note that records which safety warnings a prescriber overrode."""
    return fhir_json(
        resourceType=MARKS_NOTE,
        extension=marks_json(marks),
        code={"text": "The warnings of a prescription were answered"},
        subject=reference(patient),
    )


def dispense_json(
    found: Found,
    patient: bytes,
    row: GivenRow,
    handed: Handed,
    *,
    wall: int,
    secret: Category | None = None,
) -> bytes:
    """What was handed over of it."""
    said, terms = found.prescribed, found.terms
    assert said is not None
    count, unit = count_in(handed) or (row.quantity, said.unit)
    packs = handed.packs[:-1] if count_in(handed) else handed.packs
    try:
        dosages = _dosages(substitute(said, handed.medicine).prescribed)
    except ConfigError:  # an earlier release gave it without working the dose out
        told = listed("; ", (each["text"] for each in _dosages(said)))
        dosages = [{"text": say("Prescribed was {0}: {1}", said.medicine, told)}]
    text = handed.medicine or said.medicine
    text = pack_words(text, *(read(each, "packed") for each in packs)) if packs else text
    other = {"wasSubstituted": True, "reason": [{"text": handed.reason}]}
    return fhir_json(
        resourceType=DISPENSE,
        meta=meta_of(secret or secret_in(said)),
        extension=course_json(order_in(said)),
        status="entered-in-error" if row.undone else "completed",
        medicationCodeableConcept={"text": text},
        subject=reference(patient),
        performer=[{"actor": {"display": handed.pharmacy or row.place}}],
        authorizingPrescription=[{"identifier": _identifier(found.id)}],
        quantity=amount_json(count, unit),
        daysSupply=_days(terms.days * row.quantity // terms.quantity) if terms.days else None,
        whenHandedOver=instant_of(wall),
        note=[{"text": handed.reason}] if handed.reason and not handed.medicine else None,
        dosageInstruction=dosages,
        substitution=other if handed.medicine else None,
    )


def is_own_request(members: Mapping[str, Any]) -> bool:
    """Whether a MedicationRequest is a prescription that p2pmed has issued."""
    return any(each.get("system") == SYSTEM for each in objects(members.get("identifier")))


def _identifier(prescription: bytes) -> dict[str, str]:
    return {"system": SYSTEM, "value": prescription.hex()}


def _dosages(said: Prescribed) -> list[dict[str, Any]]:
    """The order's, with the prescriber's own words behind them."""
    order = order_in(said)
    dosages = dosages_json(order) if order.dose else None
    if not dosages:
        return [{"text": said.directions}]
    words = directions_in(said)[1].replace("\u00a0", " ")
    dosages[-1]["text"] = listed(", ", (dosages[-1]["text"], words))
    return dosages


def _days(days: int) -> dict[str, Any]:
    return {"value": days, "unit": "d", "system": "http://unitsofmeasure.org", "code": "d"}
