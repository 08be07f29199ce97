"""A prescription's origin: it is in the note aside, since a pharmacy reads the prescription."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.patient.chart.day_visit import last_event_of
from p2pmed.medical.patient.timelines import order_history
from p2pmed.medical.record.access.unlinkable_records import notes_aside
from p2pmed.medical.record.origins import NO_ORIGIN, EntryOrigin, resource_origin, with_origin
from p2pmed.medical.record.typed.fields import fhir_json, patient_reference
from p2pmed.medical.supply.medicines import open_for_checks
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.prescriptions.context import PrescriptionsContext
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.chart import OpenedChart


def outside_a_visit(node: Records, opened: OpenedChart) -> EntryOrigin:
    """The origin of a prescription that no visit's form ordered: today's last Encounter here.

    Without one it gets an id of its own, so that no reader takes it for an old one and guesses.
    Only such a prescription has ``follows``, by which a correction of the visit knows it.
    """
    last = last_event_of(node, opened, str(clinic_today(node)))
    return replace(last, event=last.event or node.desk.entropy.token(16).hex())


def origin_of(node: Records, patient: bytes, prescription: bytes) -> EntryOrigin:
    """Read a prescription's origin; it is empty if none was stored."""
    found = (
        resource_origin(parse_json(e.resource, "record"))
        for e in notes_aside(node, patient, prescription)
    )
    return next((each for each in found if each != NO_ORIGIN), NO_ORIGIN)


async def restriction_of(
    node: PrescriptionsContext, patient: bytes, medicine: str, origin: EntryOrigin
) -> Category | None:
    """The category that a new prescription inherits from today's visits, an order or a referral."""
    raw = fhir_json(
        resourceType="MedicationRequest",
        status="active",
        intent="order",
        subject=patient_reference(patient),
        medicationCodeableConcept={"text": medicine},
        authoredOn=str(clinic_today(node)),
    )
    request = replace(read_resource(with_origin(raw, origin)), category=Category.MEDICATION)
    of_today = await node.closing.restricted_today(patient)
    if of_today:
        items = (await open_for_checks(node, patient)).items
        if (await order_history(node, items)).refilled_by(parse_json(request.raw, "record")):
            of_today = None  # a refill follows its order alone
    referral = node.opener.lent_records.way_back(patient)
    return of_today or (await node.hooks.inherited_by(patient, [request], referral))[0]
