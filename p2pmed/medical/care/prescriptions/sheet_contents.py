"""Fill in what a new prescription says of its patient, medicine and prescriber."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from p2pmed.errors import Conflict
from p2pmed.medical.care.prescriptions.contents import PrescriptionContent
from p2pmed.medical.care.prescriptions.prescription_draft import Wanted, directions_of, dose_of
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.record.access import lookups
from p2pmed.medical.supply.medicines import number_text

if TYPE_CHECKING:
    from p2pmed.medical.care.prescriptions.context import PrescriptionsContext


async def sheet_contents(
    node: PrescriptionsContext, patient: bytes, wanted: Wanted
) -> PrescriptionContent:
    """Before any check. Raises ``Conflict`` for a patient who has died."""
    raw = await node.people.details(patient)
    if raw is None:
        raise lookups.unreadable(node, patient, hint="scan the patient's card (--card)")
    person = describe_person(raw, clinic_today(node).isoformat())
    if person["died"]:
        raise Conflict(
            "this patient has died",
            hint="if that is wrong, correct the record first",
            code="patient-died",
        )
    telecom = msgspec.json.decode(raw).get("telecom") or ()
    phones = [each["value"] for each in telecom if each.get("system") == "phone"]
    return PrescriptionContent(
        patient=person["name"][:200],
        birth=person["birth_date"],
        reach=", ".join(phones)[:200],
        medicine=wanted.medicine,
        unit=wanted.order.product.unit,
        dose=number_text(dose) if (dose := dose_of(wanted.order)) else "",
        times=wanted.order.times,
        every=wanted.order.every,
        directions=directions_of(wanted.order),
        fixed=wanted.fixed,
        prescriber=node.desk.staff().get(node.sessions._actor, ""),
        clinic=node.desk.clinic_name(),
        phone=wanted.phone,
        checked=(),
        unchecked=(),
        accepted=(),
        agreed=(),
    )
