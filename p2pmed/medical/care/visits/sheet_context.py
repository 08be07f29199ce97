"""What a visit's sheet takes from the rest of the record: referrals, courses and diagnoses."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from p2pmed.medical.care.visits.orders.course_doses import first_dose, orders_by_record
from p2pmed.medical.care.visits.sheet import VisitSheet, visit_sheet
from p2pmed.medical.catalogue import diagnosis_in
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.display.parts import json_objects, member_text
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import Chart, FactState, chart_origins
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.origins import is_dose_under_order
from p2pmed.medical.record.referrals import PRIORITIES
from p2pmed.medical.supply.medicines import Route, medicine_order_in
from p2pmed.sentences import first_term
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.patient.chart import OpenedChart


def paper_referrals(opened: OpenedChart, day: str) -> Iterator[tuple[str, int]]:
    """The hospital and urgency of a day's letters on paper; a restricted one has no name."""
    for record, members in opened.records:
        if members.get("priority") in PRIORITIES and occurred_day(members) == day:
            names = (
                first_term(member_text(e, "text"), "hospital")
                for e in json_objects([members.get("code")])
            )
            if name := "".join(names):
                urgency = PRIORITIES.index(members["priority"])
                yield name if record in opened.unrestricted else "", urgency


def sent_referrals(node: VisitsContext, patient: bytes, day: str) -> Iterator[tuple[str, int]]:
    """The place and urgency of the open referrals that this facility sent on a day."""
    for each in node.referrals.all(patient=patient):
        entry = None if each.row.closed else node.find(each.id)
        is_of_day = entry and local_time(entry.envelope.wall).startswith(day)
        if is_of_day and clinic_of(node.desk).shares_place(each.row.author):
            yield each.row.to, each.row.urgency


def with_known_diagnoses(
    node: VisitsContext, opened: OpenedChart, chart: Chart, sheet: VisitSheet
) -> VisitSheet:
    """Give a follow-up's sheet the diagnoses that an earlier visit has made."""
    if sheet.has_diagnosis:
        return sheet
    if sheet.diagnoses:  # its reasons may be illnesses that were ticked on the form
        ills = tuple(each for each in sheet.diagnoses if not _is_errand(chart, each))
        reported = replace(sheet, diagnoses=ills, has_diagnosis=True)
        return reported if ills and _are_known_illnesses(opened, chart, reported) else sheet
    found = dict.fromkeys(_diagnoses_of_courses(node, opened, sheet))
    return replace(sheet, diagnoses=tuple(found), has_diagnosis=bool(found))


def _is_errand(chart: Chart, reason: str) -> bool:
    """Whether a reason only says that the patient came back, as for a repeat prescription."""
    row = chart.catalogue.named(reason, ("complaint",))
    return row is not None and row.id in ("follow-up", "repeat-prescription")


def _are_known_illnesses(opened: OpenedChart, chart: Chart, sheet: VisitSheet) -> bool:
    """Whether each of a sheet's reasons names an illness that was diagnosed by its day."""
    known = (e for e in chart.problems.items if e.state is FactState.KNOWN and e.day <= sheet.day)
    named = [each for each in known if each.record in opened.unrestricted]
    # A page stores a usual reason in English, and a diagnosis as it was typed.
    rows = (diagnosis_in(chart.catalogue, each.resource).row for each in named)
    names = {each.name for each in named} | {row.en for row in rows if row}
    return names.issuperset(sheet.diagnoses)


def _diagnoses_of_courses(
    node: VisitsContext, opened: OpenedChart, sheet: VisitSheet
) -> Iterator[str]:
    origins = chart_origins(opened)
    for record in _medicines(sheet):
        if record in opened.unrestricted and is_dose_under_order(opened.said.members[record]):
            order = origins.order.get(record)
            first = visit_sheet(node, opened, order) if order else None
            if first and first.has_diagnosis:
                yield from first.diagnoses


def _medicines(sheet: VisitSheet) -> list[bytes]:
    return [*(each.record for each in sheet.given), *(record for record, *_ in sheet.doses)]


def unnamed_medicines(opened: OpenedChart, chart: Chart, sheet: VisitSheet) -> set[bytes]:
    """The restricted medicines that staff give: the patient needs no name or directions."""
    found, orders = set[bytes](), orders_by_record(chart)
    for record in (each for each in _medicines(sheet) if each not in opened.unrestricted):
        members = opened.said.members[record]
        dose = first_dose(orders[record]) if record in orders else None
        # By any other route, she may take the further doses herself.
        needs_staff = medicine_order_in(members).order.likely_route in (Route.IM, Route.IV)
        if is_dose_under_order(members) or (dose and (dose.total == 1 or needs_staff)):
            found.add(record)
    return found
