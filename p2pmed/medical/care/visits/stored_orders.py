"""Rebuild a saved visit's medication orders: dispensed, prescribed, or awaiting a signature.

Rule: an order is read with the fields that make the same record again, and no more. So an amount
that was only proposed, or a lot that the stock chose, follows a corrected dose.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from typing import TYPE_CHECKING, Any, TypeAlias

from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.prescriptions import prescriptions_of
from p2pmed.medical.care.visits import unsigned
from p2pmed.medical.care.visits.orders import orders_from
from p2pmed.medical.care.visits.value import Additive, DoseStep, MedicationOrder, exact_number
from p2pmed.medical.care.visits.whole import Whole
from p2pmed.medical.fhir.display.codes import concept_words
from p2pmed.medical.fhir.display.values import dosage_text
from p2pmed.medical.fhir.reading import status_of
from p2pmed.medical.patient.chart import Source
from p2pmed.medical.patient.chart.medicines import MEDICINE, ordered_days
from p2pmed.medical.patient.chart.treatments import supply_days
from p2pmed.medical.stored_english import read
from p2pmed.medical.supply.medicines.dosage import days_json, further_directions, start_in_words
from p2pmed.medical.supply.medicines.fhir import is_handed_out, named_lot
from p2pmed.medical.supply.medicines.forms import Dose, Route
from p2pmed.medical.supply.medicines.infusions import stored_infusions
from p2pmed.medical.supply.medicines.orders import Frequency, MedicineOrder
from p2pmed.medical.supply.medicines.planning import planned
from p2pmed.medical.supply.medicines.repeats import marks_in
from p2pmed.medical.supply.medicines.stored import order_in
from p2pmed.medical.supply.medicines.wishes import UNSAID, PrescriptionTerms, Wish
from p2pmed.sentences import term_of
from p2pmed.values import Discreet, replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart.service import Opened
    from p2pmed.medical.ports import Records

Fields: TypeAlias = dict[str, Any]


class StoredOrder(Discreet, kw_only=True):
    """A saved visit's medication order, with its dispenses, prescription or unsigned draft."""

    order: MedicationOrder
    given: tuple[Source, ...] = ()
    """The MedicationDispense of each product."""
    prescription: bytes = b""
    to_sign: unsigned.Unsigned | None = None


def is_ordered(members: Mapping[str, Any]) -> bool:
    """Whether a FHIR resource is a dispensed medicine of its own, not part of a herbal formula."""
    directions = dosage_text(members.get("dosageInstruction"))
    return is_handed_out(members) and not term_of(directions, "formula")


def stored_orders(
    node: Records, opened: Opened, whole: Whole, encounter: str, given: Sequence[Source]
) -> tuple[StoredOrder, ...]:
    """Rebuild a saved visit's dispensed, prescribed and still unsigned medication orders.

    ``encounter`` names the visit, and ``given`` are the records of what was handed out.
    """
    groups = ([given[at] for at in each] for each in stored_infusions([e for _, e in given]))
    waiting = (e for e in unsigned.kept(node, whole.visit.patient)[0] if e.encounter == encounter)
    return (
        *(StoredOrder(order=_given(node, each), given=tuple(each)) for each in groups),
        *_signed(node, opened, whole),
        *(StoredOrder(order=orders_from([each.wish])[0], to_sign=each) for each in waiting),
    )


def _given(node: Records, parts: Sequence[Source]) -> MedicationOrder:
    bag, *mixed = (_product(node, members) for _, members in parts)
    for each in mixed:
        for name in ("start", "steps", "added_to"):
            each.pop(name, None)
        timing = ("times", "frequency", "every", "days")
        if all(each.get(name) == bag.get(name) for name in timing):  # it follows its bag
            for name in timing:
                each.pop(name, None)
    return MedicationOrder(**bag, additives=tuple(Additive(**each) for each in mixed))


def _product(node: Records, members: Mapping[str, Any]) -> Fields:
    """The fields of one product. The record of a pack has its dose in words."""
    stored = order_in(members, row_of=node.medicines.row_of)
    if pack := node.drugs.pack_in(members):
        drug = term_of(read(concept_words(members.get(MEDICINE)), "given"), "drug")
        return {"medicine": str(drug or stored.name), "pack": f"(01){pack.gtin}(21){pack.serial}"}
    order, name = stored.order, str(stored.name)
    if "dosageInstruction" in members:
        fields = _dosing(order)
        fields["directions"] = order.instruction if order.dose else _unread(members, order)
    else:  # a typed line says its dose itself
        order = planned(Wish(medicine=name, lasting=order.lasting), node.medicines.row_of).order
        days = supply_days(members) or 0
        fields = {"days": days if days != order.supply_days else 0}
    is_proposed = "quantity" not in members or stored.quantity == (order.proposed or None)
    return fields | {
        "medicine": name,
        "lasting": order.lasting,
        "amount": None if is_proposed else stored.quantity,
        "lot": named_lot(members),
        "answered": tuple(marks_in(members)),
    }


def _unread(members: Mapping[str, Any], order: MedicineOrder) -> str:
    """The words of a dosage without a dose, but for what the order's own fields say again."""
    own = {*order.schedule(), *order.remarks()} - {order.instruction}
    return ", ".join(each for each in further_directions(members).split(", ") if each not in own)


def _dosing(order: MedicineOrder) -> Fields:
    first, *steps = order.phases
    is_daily = order.frequency in (None, Frequency.DAILY, Frequency.MORNING_AND_EVENING)
    is_once = order.frequency is Frequency.ONCE
    implied = Route.IV if order.added_to else order.product.only_route
    return {
        "dose": _number(order.dose, order.dose) or order.unread_dose.removesuffix(UNSAID) or None,
        "unit": order.dose.unit if order.dose else "",
        "evening_dose": _number(order.evening, order.dose),
        "times": 0 if is_once or order.evening else order.times,
        "frequency": "" if is_daily else order.frequency,
        "every": order.every if is_daily else 1,
        "days": 0 if is_once else first.days,
        "route": order.route if order.route not in (None, implied) else "",
        "start": order.start or None,
        "added_to": order.added_to,
        "steps": tuple(
            DoseStep(
                dose=_number(each.dose, order.dose) or each.unread_dose,
                days=each.days,
                times=each.times * (each.times != before.times),
            )
            for before, each in zip(order.phases, steps, strict=False)
        ),
    }


def _number(dose: Dose | None, first: Dose | None) -> int | Decimal | str | None:
    """A dose as a number in the unit of the ``first``; in another unit, as words."""
    if dose is None or first is None:
        return None
    if dose.unit is not first.unit:
        return str(dose.words())
    return exact_number("dose", round(Decimal(dose.number.numerator) / dose.number.denominator, 6))


def _signed(node: Records, opened: Opened, whole: Whole) -> Iterator[StoredOrder]:
    """The open prescriptions, and those that a pharmacy has filled."""
    filled = (e for e in whole.dispensed if status_of(opened.said.members[e.id]) == "completed")
    if not (records := [each.id for each in (*whole.prescriptions, *filled)]):
        return
    with reads_to("select"):
        found = {each.id: each for each in prescriptions_of(node, whole.visit.patient)}
    for record in records:
        if (rx := found.get(record)) is None or rx.prescribed is None:
            continue
        members, days = opened.said.members[record], ordered_days(opened.said.members[record])
        supply = {"daysSupply": days_json(days)} if days else {}
        order = order_in({**members, **supply}, row_of=node.medicines.row_of).order
        terms = PrescriptionTerms(
            repeats=rx.terms.supplies - 1,
            controlled=rx.terms.controlled,
            fixed=rx.prescribed.fixed,
            pharmacy=rx.terms.pharmacy,
            phone=rx.prescribed.phone,
        )
        read_back = MedicationOrder(
            **_dosing(replace(order, start=start_in_words(rx.prescribed.directions))),
            medicine=rx.prescribed.medicine,
            lasting=order.lasting,
            amount=None if rx.terms.quantity == order.proposed else rx.terms.quantity,
            directions=further_directions(members),
            at_pharmacy=True,
            terms=None if terms == PrescriptionTerms() else terms,
        )
        yield StoredOrder(order=read_back, prescription=record)
