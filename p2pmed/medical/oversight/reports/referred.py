"""The hook ``with_first_diagnosis``: a referred case counts once, where it was found first.

A referral's receiver reads the sender's diagnosis only while the referral lasts, and no view has
it. So the receiver's own diagnosis stores the day of that one, and ``facts.py`` reads it back.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from datetime import date
from typing import TYPE_CHECKING, Any

from p2pmed.errors import Denied
from p2pmed.functions.views import OpenedRecord
from p2pmed.ledger.partly import partly
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.fhir.resources import reread_resource
from p2pmed.medical.oversight.reports.events import illness_of
from p2pmed.medical.oversight.reports.facts import Fact, facts_in
from p2pmed.medical.record.access.case_texts import is_of_this_place
from p2pmed.medical.record.origins import origin_in, with_origin
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records


async def with_first_diagnosis(node: Records, patient: bytes, condition: bytes) -> bytes:
    """See ``Hooks.with_first_diagnosis``."""
    members: Mapping[str, Any] = parse(condition, "record")
    if (origin := origin_in(members)).first_diagnosed:
        return condition
    for own in _illnesses(node, patient, condition):
        known = await _diagnosed_elsewhere(node, patient)
        same = [e for e in known if illness_of(e) == illness_of(own) and 0 < e.day <= own.day]
        # A confirmed one stands for the others: the case is then not confirmed a second time.
        if first := max(same, key=lambda each: (each.mark == "confirmed", each.day), default=None):
            day = date.fromordinal(first.day).isoformat()
            origin = replace(origin, event="", first_diagnosed=day, first_certainty=first.mark)
            return with_origin(condition, replace(origin, first_diagnosis=first.record))
    return condition


async def _diagnosed_elsewhere(node: Records, patient: bytes) -> list[Fact]:
    """The illnesses on the chart that other facilities diagnosed, as far as they open here."""
    with suppress(Denied), node.sessions.unattended(), partly():  # nothing of them is shown
        opened = await node.charts.open(patient)
        current = {each.record for each in (await node.charts.build(opened)).problems.items}
        others = (e for e in opened.items if not is_of_this_place(node.desk, e.author))
        raws = {e.id: e.resource for e in others if e.id in current and e.resource}
        found = (e for at, raw in raws.items() for e in _illnesses(node, patient, raw, at))
        return [each for each in found if each.here]  # what they imported counts nowhere
    return []


def _illnesses(node: Records, patient: bytes, raw: bytes, entry: bytes = b"") -> list[Fact]:
    """The illness that an entry counts as where it was written; uncoded words count as none."""
    record = OpenedRecord(
        id=entry,
        first=entry,
        patient=patient,
        type=reread_resource(raw).type,
        raw=raw,
        category="",
        author=b"",
        written_ms=0,
        ours=True,
    )
    facts = (each for each in facts_in(record, node.codes.catalogue()) if each.what == "illness")
    return [each for each in facts if each.codes and not each.is_proposed][:1]
