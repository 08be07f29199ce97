"""The measurements and tests of a patient who waits. They are parts of the visit that follows."""

from __future__ import annotations

from collections.abc import Callable, Container, Hashable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits.argument_types import Ended
from p2pmed.medical.care.visits.measurements.danger_signs import Danger
from p2pmed.medical.care.visits.measurements.number_checks import MeasuredValue
from p2pmed.medical.care.visits.patient_context import PatientContext, patient_context_of
from p2pmed.medical.care.visits.value import ClinicVisit, by_form_name
from p2pmed.medical.care.visits.visit_draft import VisitDraft, draft_of, readings_in
from p2pmed.medical.care.visits.withheld_findings import VisitRecords
from p2pmed.medical.catalogue import is_lab_test
from p2pmed.medical.catalogue.lookup import concept_wording
from p2pmed.medical.fhir.common_elements import resource_codes, resource_status
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import OpenedChart, SourceRecord, chart_origins
from p2pmed.medical.record.origins import origin_event_in
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.patient.chart import OpenedChart

PRESSURE: Final = {"upper": "systolic", "lower": "diastolic"}


def found_at_check_in(opened: OpenedChart, day: str) -> list[SourceRecord]:
    """The measurements and tests of a day's check-in whose visit is not saved yet."""
    records = opened.records
    visits = (each for each in records if each[1].get("resourceType") == "Encounter")
    begun = [each for each in visits if resource_status(each[1]) in ("arrived", "in-progress")]
    if not (begun := [each for each in begun if occurred_day(each[1]) == day]):
        return []
    visit_of = chart_origins(opened).visit
    names = {origin_event_in(each) for at, each in begun if visit_of.get(at, at) in dict(begun)} - {
        ""
    }
    return [each for each in records if origin_event_in(each[1]) in names and _subject(each[1])]


def caller_name(node: VisitsContext) -> str:
    """The user's name for the queue, or else the laptop's. Others may not know this one's staff."""
    return node.desk.staff().get(node.sessions._actor) or node.desk.describe(node.key).name or "?"


def adds_to_check_in(now: PatientContext, reasons: Sequence[str], *findings: object) -> bool:
    """Whether checking in again brings another reason, or any sign, measurement or test."""
    return any(findings) or tuple(reasons) not in ((), now.came_for)


def _with_both_pressures(visit: ClinicVisit, corrected: Iterable[SourceRecord]) -> ClinicVisit:
    """A pressure is one entry, so correcting one of its numbers must keep the other."""
    missing = PRESSURE.keys() - by_form_name(visit.measurements).keys()
    saved = {each.name: each for _, members in corrected for each in fhir.readings_of(members)}
    if len(missing) != 1 or not PRESSURE.keys() <= saved.keys():
        return visit
    kept = {PRESSURE[each]: saved[each].value for each in missing}
    return replace(visit, measurements=replace(visit.measurements, **kept))


def _subject(members: Mapping[str, Any]) -> Hashable:
    """What an entry measures or tests; ``None`` for any other."""
    if members.get("resourceType") != "Observation":
        return None
    if names := frozenset(each.name for each in fhir.readings_of(members)):
        return names
    return (
        ((*resource_codes(members),) or concept_wording(members.get("code")))
        if is_lab_test(members)
        else None
    )


async def _earlier(
    node: VisitsContext, now: PatientContext, visit: ClinicVisit, opened: OpenedChart | None = None
) -> list[SourceRecord]:
    """The check-in's measurements and tests, if ``visit`` has some that may follow them."""
    if not (now.arrived and (by_form_name(visit.measurements) or visit.tests)):
        return []
    with reads_to("select"):
        records = (opened or await node.charts._open(now.about.patient)).records
    return [
        each
        for each in records
        if origin_event_in(each[1]) == now.about.visit and _subject(each[1])
    ]


def _values(members: Mapping[str, Any]) -> list[object]:
    """What an entry found. A pending test has nothing, nor has a number that nobody can have."""
    if readings := fhir.readings_of(members):
        is_slip = any(e.is_impossible or (e.value is None and not e.word) for e in readings)
        return [] if is_slip else [(each.value, each.word) for each in readings]
    return [each for name, each in members.items() if name.startswith("value")]


def _why_replaced(
    earlier: SourceRecord, members: Mapping[str, Any], wrong: Container[bytes]
) -> str:
    """The reason for which an entry replaces one of its kind; empty if it stands beside it."""
    if resource_status(members) == "registered":  # that must not hide a result
        return "added-to" if resource_status(earlier[1]) == "registered" else ""
    if resource_status(earlier[1]) == "preliminary" and _values(earlier[1]) == _values(members):
        return "measured-again"  # it is confirmed
    if resource_status(earlier[1]) == "registered":
        return "added-to"
    return "typing-error" if earlier[0] in wrong or not _values(earlier[1]) else ""


def _follower(
    earlier: Iterable[SourceRecord], wrong: Container[bytes] = ()
) -> Callable[[bytes], dict[str, Any]]:
    """Make a reading replace the last of its kind only if it completes or corrects that."""
    last = {_subject(each[1]): each for each in earlier}

    def follows(raw: bytes) -> dict[str, Any]:
        members = parse_json(raw, "record")
        before = last.pop(_subject(members), None)
        reason = _why_replaced(before, members, wrong) if before else ""
        return {"instead": before[0], "reason": reason} if before and reason else {}

    return follows


async def continue_check_in(node: VisitsContext, written: VisitRecords, draft: VisitDraft) -> None:
    """Let a visit complete its check-in's entries. What is measured again stands beside them."""
    if earlier := await _earlier(node, draft.now, draft.visit, draft.opened):
        written.follows = _follower(earlier)


def without_mistyped(now: PatientContext, mistyped: Container[str]) -> PatientContext:
    """A correction is compared with nothing that it replaces, and is no second measurement."""
    return replace(
        now,
        last={name: each for name, each in now.last.items() if name not in mistyped},
        earlier={name: each for name, each in now.earlier.items() if name not in mistyped},
    )


def _mistyped(visit: ClinicVisit, wrong: Iterable[Mapping[str, Any]]) -> list[MeasuredValue]:
    """The readings of entries that were called a mistake, and that ``visit`` has again."""
    typed = by_form_name(visit.measurements)
    return [e for each in wrong for e in fhir.readings_of(each) if e.name in typed]


async def add_findings(
    node: VisitsContext,
    written: VisitRecords,
    now: PatientContext,
    visit: ClinicVisit,
    *,
    sure: bool,
    wrong: Container[bytes],
) -> Danger:
    """Add a check-in's measurements and tests, and judge them with its signs as a visit does.

    Each replaces the last entry of its kind if that is among the ``wrong`` ones.
    """
    earlier = await _earlier(node, now, visit)
    slips = (each for each in earlier if each[0] in wrong or not _values(each[1]))
    visit = _with_both_pressures(visit, slips)
    mistyped = _mistyped(visit, (each for at, each in earlier if at in wrong))
    now = without_mistyped(now, {each.name for each in mistyped})
    readings = readings_in(node, now, visit, sure=sure)
    draft = await draft_of(node, now, visit, readings)
    written.follows = _follower(earlier, wrong)
    for _, raw in draft.numbers:
        written.offer(raw)
    for each in draft.said.tests:
        written.offer(fhir.lab_test(now.about, each))
    return draft.danger


async def ends_visit(node: VisitsContext, patient: bytes, done: Ended) -> bool:
    """Whether an answer to a danger sign ends today's check-in: she was sent to hospital."""
    return done is Ended.SENT and bool((await patient_context_of(node, patient, None)).arrived)
