"""The hook ``with_first_diagnosis``: a referred case counts once, where it was found first.

What a referral lends to its receiver closes again when it ends. So a facility's
own diagnosis stores the day of the other side's earlier one, and ``facts.py`` reads it back.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from datetime import date
from typing import TYPE_CHECKING, Any

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.views import OpenedRecord
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import reread_resource
from p2pmed.medical.oversight.reports.events import illness_of
from p2pmed.medical.oversight.reports.facts import ReportFact, facts_in
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.origins import resource_origin, with_origin
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.oversight.reports.context import ReportsContext


async def with_first_diagnosis(node: ReportsContext, patient: bytes, condition: bytes) -> bytes:
    """See ``Hooks.with_first_diagnosis``."""
    members: Mapping[str, Any] = parse_json(condition, "record")
    if (origin := resource_origin(members)).first_diagnosed:
        return condition
    for own in _illnesses(node, patient, condition):
        known = [e for e in await _on_the_chart(node, patient) if illness_of(e) == illness_of(own)]
        # What was found here first stays this facility's case; else each would count on the other.
        until = min((each.day - 1 for each in known if each.here), default=own.day)
        same = [each for each in known if not each.here and 0 < each.day <= min(until, own.day)]
        # A confirmed one stands for the others: the case is then not confirmed a second time.
        if first := max(same, key=lambda each: (each.mark == "confirmed", each.day), default=None):
            day = date.fromordinal(first.day).isoformat()
            origin = replace(origin, event="", first_diagnosed=day, first_certainty=first.mark)
            return with_origin(condition, replace(origin, first_diagnosis=first.record))
    return condition


async def _on_the_chart(node: ReportsContext, patient: bytes) -> list[ReportFact]:
    """The current illnesses that open here; ``here`` marks those that this facility made.

    Of its own diagnoses, it leaves out those that continue another facility's.
    """
    found = list[ReportFact]()
    with (
        suppress(Denied, NotFound),
        node.sessions.unattended(),
        skipping_unreachable(),
    ):  # nothing of them is shown
        opened = await node.charts._open(patient)
        current = {each.record for each in (await node.charts._build(opened)).problems.items}
        for item in (each for each in opened.items if each.id in current and each.resource):
            is_own = clinic_of(node.desk).is_own(item.author)
            if not (is_own and resource_origin(opened.said.members[item.id]).first_diagnosed):
                facts = _illnesses(node, patient, item.resource or b"", item.id)
                # What a facility imported counts nowhere.
                found += (replace(each, here=is_own) for each in facts if each.here)
    return found


def _illnesses(
    node: ReportsContext, patient: bytes, raw: bytes, entry: bytes = b""
) -> list[ReportFact]:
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
