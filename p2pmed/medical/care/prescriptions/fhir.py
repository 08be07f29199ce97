"""Prescriptions as other people's software knows them: MedicationRequest and MedicationDispense.

Rule: made from what the ledger says when somebody asks, so that a status is never an old one.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from p2pmed.errors import INPUT_ERRORS
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.care.prescriptions.contents import PharmacyDispensing, PrescriptionContent
from p2pmed.medical.care.prescriptions.goods import FilledGoods, after_goods, goods_in
from p2pmed.medical.care.prescriptions.prescription_lookup import FoundPrescription
from p2pmed.medical.care.prescriptions.privacy import secret_in
from p2pmed.medical.care.prescriptions.rows import GivenRow, State, Terms
from p2pmed.medical.care.prescriptions.sentences import how_taken
from p2pmed.medical.care.prescriptions.substitutes import (
    Substitute,
    after_doses,
    begins_with,
    count_in,
    substitute,
)
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.display.parts import join_parts, json_objects
from p2pmed.medical.fhir.instants import instant_of
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.patient.chart import PART_FILL, PRESCRIPTION
from p2pmed.medical.patient.chart import is_own_request as is_own_request
from p2pmed.medical.record.typed.fields import fhir_json, patient_reference, without_empty
from p2pmed.medical.supply.medicines import (
    GTIN_SYSTEM,
    LOT,
    MEDICINE_LIST_SYSTEM,
    CheckedProduct,
    Medicine,
    MedicineOrder,
    amount_json,
    bill_json,
    course_json,
    donated_json,
    dosages_json,
    marks_json,
    order_extensions,
    order_from,
    pack_text,
    product_in,
)
from p2pmed.medical.supply.medicines.earlier import old_records
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

REQUEST: Final = "MedicationRequest"
DISPENSE: Final = "MedicationDispense"
MARKS_NOTE: Final = "Basic"
SYSTEM: Final = PRESCRIPTION
DOSAGE: Final = "urn:p2pmed:dosage"
"""The extension of a note that holds one Dosage."""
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


class NotedOrder(Redacted):
    """A prescription's order and product, as the note beside it has them."""

    order: MedicineOrder
    checked: CheckedProduct


def noted_in(members: Mapping[str, Any], days: int) -> NotedOrder | None:
    """Read the order of a prescription for so many ``days`` from its note, if that has one."""
    if (checked := product_in(members)) is None:
        return None
    ours = (each for each in json_objects(members.get("extension")) if each.get("url") == DOSAGE)
    said = {**members, "dosageInstruction": [each.get("valueDosage") for each in ours]}
    order = order_from(said, checked.product)
    return NotedOrder(order if order.steps else replace(order, days=days), checked)


def prescribed_order(
    said: PrescriptionContent, noted: NotedOrder | None, row: Medicine | None = None
) -> MedicineOrder:
    """A prescription's order: from its note, or else from the words of its label."""
    if noted:
        return noted.order
    dose = said.dose, said.times, said.every
    return old_records.read_label(said.medicine, said.unit, dose, said.full_directions, row)


def dispensed_as(said: PrescriptionContent, medicine: str) -> Substitute:
    """What a pharmacy hands over, as ``substitute``. It goes by the label, which every one has."""
    order = old_records.read_steps(said.medicine, said.unit, said.full_directions)
    order = order or prescribed_order(said, None)
    return substitute(said, medicine, order if not said.dose and begins_with(said, order) else None)


def label_of(other: Substitute) -> tuple[str, str]:
    """How what is handed over is taken, and its further directions."""
    dose = join_parts("; ", other.order.schedule()) if other.order else how_taken(other.prescribed)
    return dose, join_parts(", ", _further(other))


def label_doubts(other: Substitute) -> list[str]:
    """Nothing reads the prescriber's own words, so with another strength a person must."""
    words = _further(other)[1]
    doubt = say("“{0}” was written for another strength. Does it still hold?", words)
    return [doubt] if words and other.worth != 1 else []


def _further(other: Substitute) -> tuple[str, str]:
    said, order = other.prescribed, other.order
    if order is None:
        return label_text(said, prescribed_order(said, None))
    return _apart(after_doses(said, order), join_parts(", ", order.remarks()))


def request_json(
    found: FoundPrescription,
    patient: bytes,
    noted: NotedOrder | None = None,
    *,
    day: int,
    wall: int,
    secret: Category | None = None,
    marks: Sequence[str] = (),
) -> bytes:
    """A prescription of ``patient``, as it stands on ``day``; what is prescribed must be open."""
    said, terms, facts = found.prescribed, found.terms, found.facts
    assert said is not None
    if noted and terms.supplies > 1 and not noted.order.steps:  # it outlasts one supply's days
        noted = replace(noted, order=replace(noted.order, days=0))
    status = ENDED.get(facts.state(day), "active")
    if status == "cancelled" and facts.given:
        status = "stopped"
    return fhir_json(
        resourceType=REQUEST,
        meta=category_meta(secret or secret_in(said)),
        extension=[*_extensions(noted), *marks_json(marks)],
        identifier=[_identifier(found.id)],
        status=status,
        intent="order",
        medicationCodeableConcept={"text": said.medicine},
        subject=patient_reference(patient),
        authoredOn=instant_of(wall),
        requester=without_empty(display=said.prescriber or said.clinic),
        courseOfTherapyType=_LASTING if prescribed_order(said, noted).lasting else None,
        dosageInstruction=_dosages(said, noted),
        dispenseRequest=without_empty(
            validityPeriod={"start": day_text(terms.written), "end": day_text(terms.until)},
            numberOfRepeatsAllowed=terms.supplies - 1 or None,
            quantity=amount_json(terms.quantity, said.unit),
            expectedSupplyDuration=_days(terms.days) if terms.days else None,
            performer=without_empty(display=terms.pharmacy) or None,
        ),
        substitution={"allowedBoolean": not said.fixed},
    )


def note_json(
    patient: bytes, noted: NotedOrder | None, marks: Sequence[str], secret: Category | None
) -> bytes:
    """Build the note with what a label cannot hold: the order, and the warnings answered."""
    dosages = (dosages_json(noted.order, worded=False) or ()) if noted else ()
    ordered = ({"url": DOSAGE, "valueDosage": each} for each in dosages)
    return fhir_json(
        resourceType=MARKS_NOTE,
        meta=category_meta(secret),
        extension=[*_extensions(noted), *ordered, *marks_json(marks)],
        code={"text": "The order of a prescription"},
        subject=patient_reference(patient),
    )


def dispense_json(
    found: FoundPrescription,
    patient: bytes,
    row: GivenRow,
    dispensed: PharmacyDispensing,
    noted: NotedOrder | None = None,
    *,
    wall: int,
    secret: Category | None = None,
    bill: bytes = b"",
    before: int = 0,
) -> bytes:
    """Build the MedicationDispense of a fill; ``before`` counts the units of earlier fills."""
    said, terms = found.prescribed, found.terms
    assert said is not None
    own = None if dispensed.medicine else noted  # a substitute has its own strength and dose
    other = {"wasSubstituted": True, "reason": [{"text": dispensed.reason}]}
    return fhir_json(
        resourceType=DISPENSE,
        meta=category_meta(secret or secret_in(said)),
        extension=_extensions(own) or course_json(prescribed_order(said, noted)),
        status="entered-in-error" if row.undone else "completed",
        **_dispensed_members(said, row, dispensed, bill),
        subject=patient_reference(patient),
        performer=[{"actor": {"display": dispensed.pharmacy or row.place}}],
        authorizingPrescription=[{"identifier": _identifier(found.id)}],
        **_supplied_days(terms, before, row.quantity),
        whenHandedOver=instant_of(wall),
        note=[{"text": dispensed.reason}] if dispensed.reason and not dispensed.medicine else None,
        dosageInstruction=_given_dosages(said, dispensed.medicine, own),
        substitution=other if dispensed.medicine else None,
    )


def _supplied_days(terms: Terms, before: int, quantity: int) -> dict[str, Any]:
    """The days of a fill. What is left over of a day goes to the next part, so that they add up."""
    earlier, now = (terms.days * each // terms.quantity for each in (before, before + quantity))
    return {
        "type": {"coding": [PART_FILL]} if quantity < terms.quantity and terms.days > 1 else None,
        "daysSupply": _days(now - earlier) if terms.days else None,
    }


def _dispensed_members(
    said: PrescriptionContent, row: GivenRow, dispensed: PharmacyDispensing, bill: bytes
) -> dict[str, Any]:
    packs = after_goods(dispensed)[:-1] if count_in(dispensed) else after_goods(dispensed)
    text = dispensed.medicine or said.medicine
    text = (
        pack_text(text, *(read_stored_sentence(each, "packed") for each in packs))
        if packs
        else text
    )
    if goods := goods_in(dispensed):
        return goods_members(goods, text, bill)
    count, unit = count_in(dispensed) or (row.quantity, said.unit)
    return goods_members(FilledGoods(count=count, unit=unit), text, b"")


def goods_members(goods: FilledGoods, text: str, bill: bytes) -> dict[str, Any]:
    """The elements of a MedicationDispense that say its product, amount, lots and bill."""
    codes = (MEDICINE_LIST_SYSTEM, goods.code), (GTIN_SYSTEM, goods.gtin)
    coding = [{"system": system, "code": code} for system, code in codes if code]
    return without_empty(
        identifier=[
            *({"system": LOT, "value": each} for each in goods.lots),
            *bill_json(bill),
            *donated_json(goods.donated),
        ],
        medicationCodeableConcept=without_empty(coding=coding, text=text),
        quantity=amount_json(goods.count, goods.unit),
    )


def _identifier(prescription: bytes) -> dict[str, str]:
    return {"system": SYSTEM, "value": prescription.hex()}


def _extensions(noted: NotedOrder | None) -> list[dict[str, Any]]:
    return order_extensions(noted.checked, noted.order) if noted else []


def _given_dosages(
    said: PrescriptionContent, other: str, noted: NotedOrder | None
) -> list[dict[str, Any]]:
    try:
        given = dispensed_as(said, other)
        if given.order and given.order.steps and given.worth != 1:  # a label's taper has no codes
            return dosages_json(replace(given.order, instruction=_further(given)[1])) or []
        return _dosages(given.prescribed, noted)
    except INPUT_ERRORS:  # an earlier release gave it without working the dose out
        reported = join_parts("; ", (each["text"] for each in _dosages(said, None)))
        return [{"text": say("Prescribed was {0}: {1}", said.medicine, reported)}]


def _dosages(said: PrescriptionContent, noted: NotedOrder | None) -> list[dict[str, Any]]:
    """The order's. Of a label alone, the prescriber's own words follow in the last one's text."""
    order = prescribed_order(said, noted)
    dosages = dosages_json(order) if order.dose or noted else None
    if noted or not dosages:
        return dosages or [{"text": said.full_directions}]
    text = label_text(said, order)[1].replace("\u00a0", " ")
    dosages[-1]["text"] = join_parts(", ", (dosages[-1]["text"], text))
    return dosages


def label_text(said: PrescriptionContent, order: MedicineOrder) -> tuple[str, str]:
    """What a label's directions say of its order, as a sentence to translate; and the rest."""
    known = join_parts(", ", order.remarks()) if said.dose else order.directions()
    return _apart(said.full_directions, known)


def _apart(directions: str, known: str) -> tuple[str, str]:
    if known and f"{directions}, ".startswith(f"{known}, "):
        return known, directions[len(known) + len(", ") :]
    return "", directions


def _days(days: int) -> dict[str, Any]:
    return {"value": days, "unit": "d", "system": "http://unitsofmeasure.org", "code": "d"}
