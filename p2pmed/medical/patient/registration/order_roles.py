"""Who may withdraw or change another person's order of a medicine."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from p2pmed.errors import Denied
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.patient.registration.given_records import new_person as new_person
from p2pmed.medical.record.access.refiled_categories import writers
from p2pmed.medical.record.records import all_record_versions

if TYPE_CHECKING:
    from p2pmed.medical.patient.registration.context import RegistrationContext


async def require_role_for_orders(
    node: RegistrationContext, patient: bytes, records: Iterable[bytes]
) -> None:
    """Raise ``Denied`` if a record is an order of a medicine of which another person wrote a
    version, and the current user's staff role may not cancel a prescription. A record that this
    device cannot read may be such an order.
    """
    try:
        node.desk.require("prescription.cancel")
    except Denied:
        others: set[bytes] = set()
        for record in records:
            if writers(node, record) - {node.sessions._actor}:
                others.update(all_record_versions(node.state(), record))
        if not others:
            return
        with reads_to("select"):
            items = await node.timelines.held_items(patient, person=True, only=others)
        if any(item.kind == "MedicationRequest" or item.resource is None for item in items):
            raise
