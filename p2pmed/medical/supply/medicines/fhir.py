"""What the gate writes into a record: the medicine that was given, and a warning passed over."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, Final

from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.checked_product import PRODUCT
from p2pmed.medical.fhir.display.codes import concept_codes, concept_sentence, concept_text
from p2pmed.medical.fhir.display.findings import WARNED, WARNED_OF
from p2pmed.medical.fhir.display.parts import (
    join_parts,
    json_objects,
    one_line,
    text_or_empty,
    with_parts,
)
from p2pmed.medical.fhir.display.record_status import is_empty
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.fhir.secrecy import restricted_category_of
from p2pmed.medical.patient.chart import ADMINISTERED, COURSE, ORDERED, STATED
from p2pmed.medical.record.access import recall_contacts
from p2pmed.medical.record.origins import DOSE, is_dose_under_order
from p2pmed.medical.record.typed.fields import (
    fhir_json,
    patient_reference,
    record_named,
    without_empty,
)
from p2pmed.medical.supply.medicines.checked_product import CheckedProduct, checked_of, product_json
from p2pmed.medical.supply.medicines.dosing.dosage import (
    amount_json,
    course_json,
    days_json,
    dosages_json,
    dose_json,
)
from p2pmed.medical.supply.medicines.ingredients import portion_text
from p2pmed.medical.supply.medicines.lots.booking_numbers import BOOKING
from p2pmed.medical.supply.medicines.names import MedicineResolver
from p2pmed.medical.supply.medicines.objections import (
    is_taken,
    sentences,
    was_given,
    was_prescribed,
)
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.orders import MedicineOrder
from p2pmed.medical.supply.medicines.repeats import marks_json
from p2pmed.medical.supply.medicines.stored_medication import PACK_SYSTEM
from p2pmed.sentences import Sentence, first_term, say, say_as, terms_of
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.gate import CheckedMedicine

MEDICINE_LIST_SYSTEM: Final = recall_contacts.MEDICINE
LOT: Final = recall_contacts.LOT
INFUSION: Final = "urn:p2pmed:infusion"
"""Of the number that a bag shares with its additives."""
NAMED: Final = "official"
"""The use of a lot's number that somebody has read off the pack."""
GIVEN: Final = ("MedicationDispense", "MedicationAdministration", "Immunization")
_OF_A_PACKS_ORDER: Final = ("extension", "daysSupply", "dosageInstruction")


def _warning_note(judged: CheckedMedicine, because: str) -> list[dict[str, str]] | None:
    note = answered(judged, because) if judged.against else judged.ordered.given_with
    return [{"text": note}] if note else None


def dispense_json(
    judged: CheckedMedicine,
    patient: bytes,
    codes: MedicineResolver,
    *,
    at: str,
    encounter: Mapping[str, Any] | None = None,
    booking: bytes = b"",
    infusion: bytes = b"",
    billing: Iterable[dict[str, str]] = (),
    because: str = "",
) -> bytes:
    """A MedicationDispense with its product code, the row of the list, the amount and the lots."""
    row, amounts = judged.row, judged.amounts
    codings = (
        [{"system": MEDICINE_LIST_SYSTEM, "code": row.code, "display": row.name}] if row else []
    )
    product = codes.product(row.name, row.ingredients) if row else codes.product(judged.text)
    codings += product.concept(judged.text).get("coding", ())
    numbers = [{"system": BOOKING, "value": booking.hex()}] if booking else []
    named = {"use": NAMED} if judged.ordered.lot else {}
    numbers += [{**named, "system": LOT, "value": lot} for lot, _ in judged.lots if lot]
    numbers += [{"system": INFUSION, "value": infusion.hex()}] if infusion else []
    numbers += billing
    counted = amount_json(judged.order.exact_amount, judged.unit)
    # Of a line that was not understood, only a count that it names is certain.
    is_counted = judged.order.quantity if judged.ordered.is_in_words else amounts.quantity
    checked = checked_of(replace(judged.ordered, row=row))
    said = judged.text, because if judged.against else "", *filter(None, [judged.order.instruction])
    return _record_json(
        judged,
        resourceType="MedicationDispense",
        meta=category_meta(restricted_category_of("; ".join(said))),
        extension=[*order_extensions(checked, judged.order), *marks_json(judged.marks)],
        identifier=numbers or None,
        status="completed",
        medicationCodeableConcept={**({"coding": codings} if codings else {}), "text": judged.text},
        subject=patient_reference(patient),
        context=encounter,
        quantity=counted if is_counted or not judged.order.supplies else None,
        daysSupply=days_json(amounts.days) if amounts.days else None,
        whenHandedOver=at,
        note=_warning_note(judged, because),
        dosageInstruction=_dosage(judged),
    )


def _record_json(judged: CheckedMedicine, **members: Any) -> bytes:
    """A dose under an order is marked. If it takes no goods, it is a MedicationAdministration."""
    if not judged.ordered.entered.is_dose:
        return fhir_json(**members)
    members["extension"].append({"url": DOSE, "valueBoolean": True})
    if judged.order.supplies or judged.order.dose is None:
        return fhir_json(**members)
    del members["quantity"], members["daysSupply"]
    said = members.pop("dosageInstruction")[0]
    dosage = {name: said[name] for name in ("extension", "text", "route") if name in said}
    members["dosage"] = dosage | {"dose": dose_json(judged.order.dose)}
    members["effectiveDateTime"] = members.pop("whenHandedOver")
    return fhir_json(**members | {"resourceType": ADMINISTERED})


def is_from_its_order(members: Mapping[str, Any]) -> bool:
    """Whether a resource is a dose whose goods its order has taken and billed."""
    return members.get("resourceType") == ADMINISTERED and is_dose_under_order(members)


def _dosage(judged: CheckedMedicine) -> list[dict[str, Any]] | None:
    ordered = judged.ordered
    if ordered.portion:
        much, formula = portion_text(ordered.portion), say_as("formula", ordered.formula)
        return [{"text": say("{0} a day, in {1}", much, formula)}]
    return dosages_json(judged.order, worded="dosage" not in ordered.in_line)


def order_extensions(checked: CheckedProduct, order: MedicineOrder) -> list[dict[str, Any]]:
    """The extensions of a record that say whether its treatment lasts, and its product."""
    return [*(course_json(order) or ()), product_json(checked, has_slots=bool(order.slots))]


def pack_members(ordered: ProductOrder | None) -> dict[str, Any]:
    """The elements of a pack's record that say its order. Its name says the same in words."""
    if ordered is None:
        return {}
    order, checked = ordered.order, checked_of(ordered)
    said = checked.in_name if ordered.is_line else frozenset({"dosage"})
    checked = replace(checked, name=ordered.product, in_name=said, count=order.quantity)
    return without_empty(
        extension=order_extensions(checked, order),
        daysSupply=days_json(order.days) if order.days else None,
        dosageInstruction=dosages_json(order, worded=False),
    )


def answered(judged: CheckedMedicine, because: str) -> str:
    """What spoke against a medicine, as others may read it, and why it was given."""
    reported = join_parts(" ", map(say, sentences(judged.shared.found)))
    why = because if one_line(because) == because else one_line(because)
    return say("{0} Reason: {1}", reported, why) if because.strip() else reported


def pack_text(drug: str, *numbers: str, because: str = "") -> str:
    """The medicine of a dispensed pack, why it was given despite an allergy, its lot and pack."""
    said = say_as("drug", drug if isinstance(drug, Sentence) else say_as("medicine", drug))
    said = (
        say("{0} (allergy considered: {1})", said, say_as("reason", because)) if because else said
    )
    return join_parts(", ", (say_as("product", said), *numbers))


def warning_json(
    judged: CheckedMedicine,
    patient: bytes,
    *,
    at: str,
    because: str = "",
    encounter: Mapping[str, Any] | None = None,
    kind: str = "",
    medicine: bytes = b"",
) -> bytes:
    """A DetectedIssue, which stays on the day's list until somebody has read it.

    ``kind`` is the resource type of its medicine, which may say that nothing was given.
    ``medicine`` is that medicine's record, if it is stored already.
    """
    not_given = {ORDERED: was_prescribed, STATED: is_taken}.get(kind)
    detail = (not_given or was_given)(judged.text, answered(judged, because))
    return fhir_json(
        resourceType="DetectedIssue",
        meta=category_meta(restricted_category_of(detail)),
        extension=[{"url": WARNED_OF, "valueCode": kind}] if not_given else None,
        status="final",
        code={"text": WARNED},
        severity="high" if judged.grave else "moderate",
        patient=patient_reference(patient),
        identifiedDateTime=at,
        implicated=[e for e in (encounter, medicine and record_named(medicine)) if e] or None,
        detail=detail,
    )


def given_in(members: Mapping[str, Any]) -> tuple[str, bool] | None:
    """The name of what a resource says was given, and whether that is a vaccine."""
    kind = members.get("resourceType")
    if kind not in GIVEN or resource_status(members) not in ("completed", "in-progress"):
        return None
    concept = members.get("vaccineCode") or members.get("medicationCodeableConcept")
    shown = [
        text_or_empty(each.get("display"))
        for each in json_objects([members.get("medicationReference")])
    ]
    name = concept_text(concept) or "".join(shown) or next(concept_codes(concept), "?")
    return name, kind == "Immunization"


def is_dispense_done(members: Mapping[str, Any]) -> bool:
    """Whether a resource is a MedicationDispense that has happened."""
    return members.get("resourceType") == "MedicationDispense" and given_in(members) is not None


def unanswered(dispense: Mapping[str, Any]) -> dict[str, Any]:
    """A MedicationDispense without the findings and the reason that were its first patient's."""
    concept = dispense.get("medicationCodeableConcept") or {}
    said = read_stored_sentence(concept_sentence(concept), "given")
    rest = {name: value for name, value in dispense.items() if name != "note"}
    if not (first_term(said, "reason") and first_term(said, "pack")):
        return rest
    return reworded(rest, first_term(said, "drug"))


def reordered(dispense: Mapping[str, Any], ordered: ProductOrder | None) -> dict[str, Any]:
    """Copy a pack's MedicationDispense with the elements of another order."""
    new = pack_members(ordered)
    others = (
        e for e in json_objects(dispense.get("extension")) if e.get("url") not in (COURSE, PRODUCT)
    )
    kept = {k: v for k, v in dispense.items() if k not in _OF_A_PACKS_ORDER}
    new["extension"] = [*new.get("extension", ()), *others]
    return {**kept, **parse_json(fhir_json(**new), "record")}


def reworded(dispense: Mapping[str, Any], drug: str, *, because: str = "") -> dict[str, Any]:
    """Copy a pack's MedicationDispense with a new text for its medicine and dose."""
    concept = dispense.get("medicationCodeableConcept") or {}
    said = read_stored_sentence(concept_sentence(concept), "given")
    numbers = (say("lot {0}", each) for each in terms_of(said, "lot"))
    text = pack_text(drug, *numbers, say("pack {0}", first_term(said, "pack")), because=because)
    return {**dispense, "medicationCodeableConcept": with_parts({**concept, "text": text})}


def named_lot(members: Mapping[str, Any]) -> str:
    """Return a MedicationDispense's lot number if a user entered it, not if it was auto-picked."""
    lots = (each for each in json_objects(members.get("identifier")) if each.get("system") == LOT)
    return next((text_or_empty(each.get("value")) for each in lots if each.get("use") == NAMED), "")


def is_deducted(members: Mapping[str, Any]) -> bool:
    """Whether a medicine left the stock: loose, as a pack, or through one of our prescriptions."""
    orders = json_objects(
        [e.get("identifier") for e in json_objects(members.get("authorizingPrescription"))]
    )
    is_filled = any(text_or_empty(each.get("system")).startswith("urn:p2pmed:") for each in orders)
    systems = {
        text_or_empty(each.get("system")) for each in json_objects(members.get("identifier"))
    }
    is_pack = first_term(
        read_stored_sentence(concept_sentence(members.get("medicationCodeableConcept")), "given"),
        "pack",
    )
    takes_none = is_empty(members) or is_from_its_order(members)
    return bool(is_pack or systems & {BOOKING, PACK_SYSTEM} or is_filled or takes_none)
