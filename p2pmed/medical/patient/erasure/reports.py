"""Finds the clinical reports that quote a test result being erased, so they can be redacted.

A whole report (``fhir/whole_reports.py``) lists each of its lines in words, so its versions go with
the line. So do its files, such as a PDF of the same results. The rest is kept as a new record.
"""

from __future__ import annotations

from collections.abc import Collection, Container, Mapping
from typing import TYPE_CHECKING, Any, Final

from p2pmed.functions.purposes import reads_to
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.json import encode_json, json_members_of
from p2pmed.medical.fhir.labels import with_category_label
from p2pmed.medical.fhir.resources import Resource, read_resource
from p2pmed.medical.fhir.whole_reports import entry_name, is_whole_report, report_lines
from p2pmed.medical.record.access.refiled_categories import current_category
from p2pmed.medical.record.typed.fields import without_empty
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.erasure.context import ErasureContext

FILES: Final = "presentedForm"


class QuotingReports(Redacted, kw_only=True):
    """The reports that quote results to be erased, and the redacted copies that replace them."""

    records: tuple[bytes, ...] = ()
    """The results' other versions, and their reports' versions that list them or have files."""
    remainders: tuple[Resource, ...] = ()
    """The present ones of these reports, without the erased lines and without files."""

    async def keep_remainders(self, node: Records, patient: bytes) -> None:
        """Save redacted copies of the reports, leaving out the results about to be erased."""
        for each in self.remainders:
            await node.submit_drafts(node.patients._addition(each, patient))


@reads_to("select")
async def quoting_reports(
    node: ErasureContext, patient: bytes, going: Collection[bytes]
) -> QuotingReports:
    """Find the reports and versions that quote the results in ``going``, which are to be erased.

    Only records that this device can decrypt are searched.
    """
    chosen = await node.timelines.held_items(patient, only=going) if going else []
    lines = {
        entry_name(json_members_of(e.resource)) for e in chosen if e.resource and e.id in going
    }
    if not (lines := lines - {""}):
        return QuotingReports()
    records, remainders = list[bytes](), list[Resource]()
    items = node.desk.paced(await node.timelines.held_items(patient), 16)
    every = [(item, json_members_of(item.resource or b"{}")) async for item in items]
    reports = {entry_name(members) for _, members in every if _lists(members, lines)} - {""}
    async for item, members in node.desk.paced(every, 16):
        if (name := entry_name(members)) in lines:
            records.append(item.id)
        elif _lists(members, lines) or (name in reports and FILES in members):
            records.append(item.id)
            if not (item.id in going or item.superseded or item.retracted or item.withdrawal):
                category, rest = current_category(node, item.id), _without(members, lines)
                raw = encode_json(with_category_label(rest, category) if category else rest)
                remainders.append(await node.desk.by_size(len(raw), read_resource, raw))
    return QuotingReports(records=tuple(records), remainders=tuple(remainders))


def _lists(members: Mapping[str, Any], lines: Container[str]) -> bool:
    return is_whole_report(members) and any(name in lines for name, _ in report_lines(members))


def _without(report: Mapping[str, Any], lines: Container[str]) -> dict[str, Any]:
    """Copy a whole report without some of its lines, and without the files that may show them."""
    results = [each for each in json_objects(report.get("result")) if entry_name(each) not in lines]
    diagnoses = [
        each
        for each in json_objects(report.get("diagnosis"))
        if entry_name(each.get("condition", {})) not in lines
    ]
    return without_empty(
        **{**report, "id": None, FILES: None, "result": results, "diagnosis": diagnoses}
    )
