"""Find sensitive test results that a referral hospital sent back without a privacy label.

Earlier releases of the hospital's software sent them so.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.functions.purposes import reads_to
from p2pmed.medical.patient.closing.answers import ExposedEntry
from p2pmed.medical.patient.closing.findings import derived_from
from p2pmed.medical.record.access.returned_records import RESULT_RETURN_TYPE
from p2pmed.medical.record.consent import Purpose
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.patient.closing.context import ClosingContext


async def exposed_results(node: ClosingContext, patient: bytes) -> list[ExposedEntry]:
    """Find a patient's test results from referrals that should be confidential but lack the label.

    They are of a restricted panel.
    Only the two facilities read them, but lists and printed summaries show them.
    """
    entries = {
        each.id: each for each in node.desk.about(patient) if each.kind == RESULT_RETURN_TYPE
    }
    if not entries:
        return []
    with reads_to("select"):
        items = await node.timelines.held_items(patient, only=set(entries), purpose=Purpose.UPKEEP)
    closed = {each.id: each.restriction for each in items if each.resource and each.restriction}
    found = await derived_from(node, items, closed)
    advice = say("make it confidential, to hide it from this clinic’s lists and printouts")
    return [
        ExposedEntry(
            patient=patient,
            record=item.id,
            kind=item.kind,
            category=found[item.id],
            closed=False,
            why_not=advice,
        )
        for item in items
        if item.id in found
    ]
