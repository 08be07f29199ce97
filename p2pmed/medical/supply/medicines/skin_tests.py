"""Record a skin test apart from its order: a positive one is an allergy."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Protocol

from p2pmed.errors import Invalid
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.medical.catalogue.medicines import CARRIERS, WITHOUT_CARRIER, MedicineCodes
from p2pmed.medical.catalogue.rows import SUBSTANCE_SYSTEM
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import (
    NEGATIVE_SKIN_TEST,
    POSITIVE_SKIN_TEST,
    passed_in,
    tested_in,
)
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.typed.fields import (
    HL7_CODE_SYSTEMS,
    Coding,
    codeable_concept,
    fhir_json,
    patient_reference,
)
from p2pmed.medical.supply.medicines.carriers import (
    AssignedTests,
    has_skin_test,
    is_carrier,
    with_tested_substances,
)
from p2pmed.medical.supply.medicines.chart_loader import open_for_checks
from p2pmed.medical.supply.medicines.dosing.dosage import SKIN_TEST
from p2pmed.medical.supply.medicines.gate import REASON_AND_SECOND, Against
from p2pmed.medical.supply.medicines.order_figures import POSITIVE
from p2pmed.medical.supply.medicines.order_values import MedicationOrder
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.orders import SkinTest
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.chart import Charts
    from p2pmed.medical.patient.timelines import Timelines
    from p2pmed.medical.supply.medicines.service import Medicines

    class _SkinTestsContext(Records, Protocol):
        charts: Charts
        medicines: Medicines
        timelines: Timelines


def is_positive(ordered: ProductOrder) -> bool:
    """Whether an order's skin test stops it."""
    return ordered.order.skin_test is SkinTest.POSITIVE


def assigned(node: _SkinTestsContext, orders: Sequence[MedicationOrder]) -> AssignedTests:
    """Give each skin test among ``orders`` to its substance, by this place's list."""
    if not has_skin_test(orders):  # the codes are slow to load
        return AssignedTests(tuple(orders))
    return with_tested_substances(orders, node.medicines.row_of, node.medicines.resolver())


def results_of(
    node: _SkinTestsContext,
    products: Iterable[ProductOrder],
    patient: bytes,
    at: str,
    encounter: Mapping[str, Any] | None = None,
) -> list[bytes]:
    """Build a record of each substance's skin test: an allergy, or else an Observation."""
    medicines = node.medicines
    found = (
        _allergy(_allergen(each, medicines.resolver()), patient, at, encounter)
        if is_positive(each)
        else _negative(each, patient, at, encounter)
        for each in products
        if each.order.skin_test and each.text
        if not is_carrier(each.product, medicines.row_of, medicines.resolver())
    )
    return [*dict.fromkeys(found)]


async def new_results(
    node: _SkinTestsContext, patient: bytes, products: Sequence[ProductOrder]
) -> list[bytes]:
    """List the skin test results that the chart lacks, since an order may be sent again."""
    if not any(each.order.skin_test for each in products):
        return []
    chart = await node.charts._build(await open_for_checks(node, patient))
    barred = {tested_in(each.resource) for each in chart.must_not_have.items}
    passed = {passed_in(e) for _, e in chart.observations if occurred_day(e) == str(chart.day)}
    new = (e for e in products if e.product not in (barred if is_positive(e) else passed))
    return results_of(node, new, patient, local_time(node.desk.now_ms()))


def as_tested_alone(node: _SkinTestsContext, order: MedicationOrder) -> MedicationOrder:
    """A single order, without a negative result if it is a carrier.

    Raises ``Invalid`` for a carrier's positive one, whose substance would stay unrecorded.
    """
    (order,), questions, _ = assigned(node, [order])
    if questions and order.skin_test:
        raise Invalid(questions[0])
    return order


async def record_if_positive(
    node: _SkinTestsContext, patient: bytes, order: MedicationOrder
) -> bool:
    """Store the allergy of an order outside a visit, whatever becomes of it; say if one is new."""
    products = node.medicines.read([order])[0] if order.skin_test else []
    if not (allergies := await new_results(node, patient, [*filter(is_positive, products)])):
        return False
    written = RecordBatch(node, patient)
    for raw in allergies:
        written.add(raw)
    await written.write()
    note_saved_so_far(say("a positive skin test"), say("give another medicine"))
    return True


async def stop_if_newly_positive(
    node: _SkinTestsContext, patient: bytes, order: MedicationOrder
) -> None:
    """The same for a prescription, which no request may write beside a patient's record.

    Raises ``Against`` once the allergy is stored.
    """
    if await record_if_positive(node, patient, order):
        said = say("CHECK FIRST: {0}", POSITIVE)
        raise Against(said, hint=REASON_AND_SECOND, grave=True, field="because")


def unconfirmed(allergy: bytes) -> bytes:
    """Mark the allergy of a test that may have been another substance's."""
    status = codeable_concept(
        Coding("unconfirmed", f"{HL7_CODE_SYSTEMS}allergyintolerance-verification")
    )
    return encode_json({**parse_json(allergy, "record"), "verificationStatus": status})


def _allergen(ordered: ProductOrder, resolver: MedicineCodes) -> dict[str, Any]:
    """The concept of a tested product. A premixed one bars its substance, and not its fluid."""
    codes, named = (
        ordered.row.ingredients if ordered.row else (),
        resolver.mentioned([ordered.text]),
    )
    coding = [{"system": SUBSTANCE_SYSTEM, "code": each} for each in codes]
    if not CARRIERS.isdisjoint((*codes, *named)):
        coding = [
            {"system": SUBSTANCE_SYSTEM, "code": e} for e in sorted({*codes, *named} - CARRIERS)
        ]
        coding.append({"system": WITHOUT_CARRIER, "code": "premixed"})
    return {"coding": coding, "text": ordered.product} if coding else {"text": ordered.product}


def _allergy(
    allergen: Mapping[str, Any], patient: bytes, at: str, encounter: Mapping[str, Any] | None
) -> bytes:
    return fhir_json(
        resourceType="AllergyIntolerance",
        clinicalStatus=codeable_concept(
            Coding("active", f"{HL7_CODE_SYSTEMS}allergyintolerance-clinical")
        ),
        category=["medication"],
        criticality="high",  # so its relatives are stopped too, and not only asked about
        code=allergen,
        patient=patient_reference(patient),
        encounter=encounter,
        recordedDate=at,
        reaction=[{"manifestation": [{"text": POSITIVE_SKIN_TEST}]}],
    )


def _negative(
    ordered: ProductOrder, patient: bytes, at: str, encounter: Mapping[str, Any] | None
) -> bytes:
    return fhir_json(
        resourceType="Observation",
        status="final",
        category=[codeable_concept(Coding("exam", f"{HL7_CODE_SYSTEMS}observation-category"))],
        code={**codeable_concept(Coding(NEGATIVE_SKIN_TEST, SKIN_TEST)), "text": ordered.product},
        subject=patient_reference(patient),
        encounter=encounter,
        effectiveDateTime=at,
        valueString=SkinTest.NEGATIVE.words(),
    )
