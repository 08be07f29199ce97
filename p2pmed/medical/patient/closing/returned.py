"""Find sensitive test results that a referral hospital sent back without a privacy label.

Earlier releases of the hospital's software sent them so.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.functions.purposes import reads_to
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.fhir.labels import is_left_open
from p2pmed.medical.fhir.secrecy import secret_in
from p2pmed.medical.patient.closing.answers import ExposedEntry
from p2pmed.medical.patient.closing.findings import derived_from
from p2pmed.medical.record.access.sent_back import SENT_BACK
from p2pmed.medical.record.consent import Purpose
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records


async def exposed_results(node: Records, patient: bytes) -> list[ExposedEntry]:
    """Find a patient's test results from referrals that should be confidential but lack the label.

    They are of a restricted panel, or repeat a restricted diagnosis.
    Only the two facilities read them, but lists and printed summaries show them.
    """
    entries = {each.id: each for each in node.desk.about(patient) if each.kind == SENT_BACK}
    if not entries:
        return []
    with reads_to("select"):
        items = await node.timelines.of(patient, only=set(entries), purpose=Purpose.UPKEEP)
    restricted, closed, found = await node.restricted.words(patient), {}, {}
    for item in items:
        if not item.resource or item.retracted or item.id not in entries:
            continue
        if category := await node.timelines.apart.category_of(entries[item.id], item.resource):
            closed[item.id] = category
            continue
        with restricted.in_force():
            if category := await node.desk.by_size(len(item.resource), _secret_in, item.resource):
                found[item.id] = category
    found |= await derived_from(node, items, closed | found)
    advice = say("ask the hospital to withdraw it, and to send it again as restricted")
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


def _secret_in(raw: bytes) -> Category | None:
    members = parse(raw, "record")
    return None if is_left_open(members) else secret_in(members)
