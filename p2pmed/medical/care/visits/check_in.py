"""The measurements and tests of a patient who waits. They are parts of the visit that follows."""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from typing import TYPE_CHECKING, Any

from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits.danger import Danger
from p2pmed.medical.care.visits.drafting import VisitDraft, draft_of, readings_in
from p2pmed.medical.care.visits.standing import Standing
from p2pmed.medical.care.visits.value import ClinicVisit
from p2pmed.medical.care.visits.withheld import VisitRecords
from p2pmed.medical.catalogue import is_test
from p2pmed.medical.catalogue.lookup import words_of
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.fhir.reading import own_codes, status_of
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import Source
from p2pmed.medical.patient.chart.service import Opened
from p2pmed.medical.record.origins import event_in

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext


def found_at_check_in(opened: Opened, day: str) -> list[Source]:
    """The measurements and tests of a day's check-in whose visit is not saved yet."""
    records = opened.records
    visits = (each for _, each in records if each.get("resourceType") == "Encounter")
    begun = (each for each in visits if status_of(each) in ("arrived", "in-progress"))
    if not (names := {event_in(each) for each in begun if occurred_day(each) == day} - {""}):
        return []
    return [each for each in records if event_in(each[1]) in names and _subject(each[1])]


def _subject(members: Mapping[str, Any]) -> Hashable:
    """What an entry measures or tests; ``None`` for any other."""
    if members.get("resourceType") != "Observation":
        return None
    if names := frozenset(each.name for each in fhir.readings_of(members)):
        return names
    return ((*own_codes(members),) or words_of(members.get("code"))) if is_test(members) else None


async def continue_check_in(node: VisitsContext, written: VisitRecords, draft: VisitDraft) -> None:
    """Let what is measured or tested again replace the check-in's entry, so it is billed once."""
    about = draft.now.about
    if not (draft.now.arrived and (draft.numbers or draft.visit.tests)):
        return
    with reads_to("select"):
        records = (await node.charts.open(about.patient)).records
    earlier = {_subject(each): record for record, each in records if event_in(each) == about.visit}
    earlier.pop(None, None)

    def follows(raw: bytes) -> dict[str, Any]:
        members = parse(raw, "record")
        is_pending = status_of(members) == "registered"  # that must not hide a result
        record = None if is_pending else earlier.pop(_subject(members), None)
        return {"instead": record, "reason": "measured-again"} if record else {}

    written.follows = follows


async def add_findings(
    node: VisitsContext, written: VisitRecords, now: Standing, visit: ClinicVisit, *, sure: bool
) -> Danger:
    """Add a check-in's measurements and tests, and judge them with its signs as a visit does."""
    draft = await draft_of(node, now, visit, readings_in(node, now, visit, sure=sure))
    await continue_check_in(node, written, draft)
    for _, raw in draft.numbers:
        written.offer(raw)
    for each in draft.said.tests:
        written.offer(fhir.lab_test(now.about, each))
    return draft.danger
