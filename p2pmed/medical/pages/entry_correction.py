"""Put right an entry that this place wrote: correct its number, or say that it was an error.

Rule: what stood there stays readable. An entry that was corrected is taken back with all its
versions: without the last alone, the one before it would hold again. A visit is taken back with
all that it recorded.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.app.web.pages.rights import may_write
from p2pmed.errors import Conflict, Invalid
from p2pmed.medical.care.visits.answers import Corrected
from p2pmed.medical.care.visits.measurements.units import Measurement
from p2pmed.medical.care.visits.resources import readings_of
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.insurance.cashier.answers import PatientReceipt
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.patient.chart import HANDED_OUT
from p2pmed.medical.patient.disputes.service import Dispute
from p2pmed.medical.patient.timelines.answers import TimelineItem
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.supply.medicines.lots.booking_numbers import booking_of

REASONS: Final = ("wrong-patient", "written-twice", "never-happened", "typing-error")
"""Why something should not have been written; the template has the words."""


def may_correct(node: Node, person: OpenedPatient, item: TimelineItem) -> bool:
    """Whether ``item`` stands, and all its versions were written here."""
    is_own = item.kind != "Patient" and node.visits._is_own(person.opened, item)
    return is_own and may_write(node, "record.retract")


def numbers_of(members: Mapping[str, Any]) -> list[Measurement]:
    """What a visit measured and this entry holds: each can be typed again."""
    held = {each.name for each in readings_of(members)} if "code" in members else set[str]()
    is_measured = members.get("resourceType") == "Observation"
    return [
        each for each in usual_clinic_values().measurements if is_measured and each.name in held
    ]


async def correct(node: Node, item: TimelineItem, form: Mapping[str, str]) -> Corrected:
    """Put another number in the place of one. Raises ``Invalid``."""
    name, value = form.get("name", ""), form.get("value", "").strip()
    if not value or name not in {each.name for each in usual_clinic_values().measurements}:
        raise Invalid("no number was typed", hint="type the correct number")
    numbers: Any = {name: value}
    return await node.visits._amend_measurement(item.id, sure="sure" in form, **numbers)


async def take_back(node: Node, item: TimelineItem, reason: str) -> None:
    """Say that ``item`` should not have been written, nor the parts of a visit. Raises
    ``Invalid`` or ``Conflict``.
    """
    if reason not in REASONS:
        raise Invalid("the reason for withdrawing this entry is missing", hint="choose a reason")
    if item.kind == "Encounter":
        receipt = (await node.visits.withdraw(item.id, reason=reason)).receipt
    elif item.resource and (
        item.kind == HANDED_OUT or booking_of(await parse_record(item.resource))
    ):
        dispense = await parse_record(item.resource)
        receipt = await node.medicines.withdraw(item.patient, item.id, dispense, reason=reason)
    else:
        receipt = await node.patients.take_back(item.patient, item.id, reason=reason)
    if not receipt.verdict.applied:
        raise Conflict(receipt.meaning, code="refused")


async def receipts_of(site: Site, item: TimelineItem) -> list[PatientReceipt]:
    """What was paid for a visit: taking the visit back does not give the money back."""
    if item.kind != "Encounter" or not item.resource or "cashier" not in site.frame.shown():
        return []
    await site.node.desk.catch_up()
    encounter = text_or_empty((await parse_record(item.resource)).get("id"))
    return site.node.cashier.visit_receipts(item.patient, item.id, encounter)


async def objections_to(node: Node, item: TimelineItem) -> list[Dispute]:
    """What the patient said against ``item``, answered or not."""
    found = await node.disputes.of(item.patient) if item.disputes else []
    return [each for each in found if each.record == item.id]


async def answer_objections(node: Node, item: TimelineItem, text: str) -> None:
    """Answer in words what is open of them. Raises ``Conflict``."""
    for each in await objections_to(node, item):
        if each.is_open:
            receipt = await node.disputes.answer(each.id, text)
            if not receipt.verdict.applied:
                raise Conflict(receipt.meaning, code="refused")
