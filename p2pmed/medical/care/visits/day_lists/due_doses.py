"""Find the patients whose next injection is due, without opening every chart.

The view only narrows the search. The chart decides, so a course that has ended expects nobody.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.typed_lookups import day_number_of
from p2pmed.functions.views import OpenedRecord, View
from p2pmed.medical.care.visits.day_lists.lists import PLANNED, DayList, DayListRow
from p2pmed.medical.care.visits.orders.course_doses import courses_of, dose_count, is_given_by_staff
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import HANDED_OUT
from p2pmed.medical.supply.medicines import is_free_text, medicine_order_in
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext

TABLES: Final = {"day_course": "first INT, last INT"}
INDEX: Final = "day_course (last)"
_CANDIDATES: Final = "SELECT DISTINCT patient FROM day_course WHERE last >= ?1 AND first <= ?1"
_REFILL_DAYS: Final = 7
"""A course that is ordered again early begins only when the one before it ends."""


def view_rows(record: OpenedRecord) -> Iterator[tuple[object, ...]]:
    """Yield the days on which a course of this facility may have a dose due."""
    if record.type != HANDED_OUT or not (record.ours or record.taken_over):
        return
    if not is_free_text(members := parse_json(record.raw, "record")):
        return
    order = medicine_order_in(members).order
    first = day_number_of(max(occurred_day(members), order.start))
    if first and is_given_by_staff(order) and dose_count(order) > 1:
        yield "day_course", first, first + order.days + max(order.days, _REFILL_DAYS)


async def rows(node: VisitsContext, view: View, today: int) -> dict[bytes, DayListRow]:
    """By patient, a row for a dose that is due by ``today``. It names no medicine."""
    found = dict[bytes, DayListRow]()
    for (patient,) in node.views.query(view, _CANDIDATES, (today,)):
        with suppress(Denied, NotFound), reads_to("select"):
            opened = await node.charts._open(patient)
            courses = courses_of(await node.charts._build(opened))
            due = (((e.due - DAY_ZERO).days, e.parts[0].record) for e in courses if e.due)
            day, record = min(due, default=(today + 1, b""))
            if day <= today:
                text = say("Next dose") if record in opened.unrestricted else PLANNED
                found[patient] = DayListRow(
                    on=DayList.MISSED, record=record, day=day, text=text, late=today - day
                )
    return found
