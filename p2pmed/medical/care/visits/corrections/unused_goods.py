"""Find the goods that a stopped course took and did not use, and correct its order by them.

Rule: nothing returns by itself. Only a person knows whether it is still there, and unopened.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from math import ceil
from typing import TYPE_CHECKING

from p2pmed.medical.care.visits.corrections.visit_correction import GOODS_RETURNED
from p2pmed.medical.care.visits.orders.course_doses import Progress, ended_early
from p2pmed.medical.care.visits.orders.stored_orders import StoredOrder
from p2pmed.medical.care.visits.sheet import VisitSheet, own_visits
from p2pmed.medical.care.visits.stored_visit import read_visit
from p2pmed.medical.patient.chart import Chart, EndReason, chart_origins
from p2pmed.medical.supply.medicines import MedicationOrder, medicine_order_in
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.patient.chart import OpenedChart


class UnusedGoods(Redacted, kw_only=True):
    """What is left of one product of a course."""

    course: Progress
    event: bytes
    """The Encounter with which it was ordered."""
    used: int
    left: str
    """An amount with its unit."""


def unused_goods(
    node: VisitsContext, opened: OpenedChart, chart: Chart, sheet: VisitSheet
) -> Iterator[UnusedGoods]:
    """The unused goods of this facility's courses that a visit has stopped, or an allergy."""
    for course in ended_early(chart, sheet.day):
        [item] = course.parts
        stored, event = (
            medicine_order_in(item.resource),
            chart_origins(opened).event.get(item.record, b""),
        )
        used = _used(course)
        if used is None or used >= (quantity := stored.quantity or 0) or stored.gtin:
            continue
        is_ours = any(each.id == event for each in own_visits(node, opened))
        if is_ours and (item.name in sheet.stopped or item.ended is EndReason.ALLERGY):
            left = stored.order.product.unit.many(quantity - used)
            yield UnusedGoods(course=course, event=event, used=used, left=left)


def _used(course: Progress) -> int | None:
    """How much the given doses took; ``None`` if a dose cannot be counted."""
    doses = [dose for e in course.order.phases for dose in e.doses * ceil(e.days / e.every)]
    amounts = [*map(course.order.product.uses, doses[: len(course.given)])]
    return ceil(sum(filter(None, amounts))) if all(amounts) else None


async def return_goods(
    node: VisitsContext, opened: OpenedChart, goods: Sequence[UnusedGoods]
) -> bytes:
    """Lower the totals of one Encounter's orders to what was used; return its new version."""
    event = next(each for each in opened.items if each.id == goods[0].event)
    parts = read_visit(node, opened, node.visits._whole(opened, event))
    used = {each.course.parts[0].record: each.used for each in goods}
    orders = tuple(order for each in parts.orders for order in _lowered(each, used))
    visit = replace(parts.answer.visit, orders=orders)
    return (await node.visits.amend(parts.answer.record, visit, reason=GOODS_RETURNED)).receipt.id


def _lowered(stored: StoredOrder, used: Mapping[bytes, int]) -> Iterator[MedicationOrder]:
    """A course that never began is left out: the total 0 would say that she has her own."""
    order, records = stored.order, [record for record, _ in stored.given]
    if used.keys().isdisjoint(records):
        yield order
    elif used.get(records[0]) != 0:
        mixed = (e for e in zip(order.additives, records[1:], strict=True) if used.get(e[1]) != 0)
        additives = tuple(replace(e, amount=used.get(record, e.amount)) for e, record in mixed)
        yield replace(order, amount=used.get(records[0], order.amount), additives=additives)
