"""The safety checks of medicines that another system has given, ordered, or says are taken.

They are stored whatever speaks against them, and each finding goes on the day's list. History is
not checked: only what is of today or yesterday, or of the last month and still taken.
A review can be repeated: that adds only the findings which a failure kept back.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Container, Iterable, Iterator, Mapping
from contextlib import suppress
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import Denied, NotFound
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.medical.clinic_time import clinic_today, local_time
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.findings import warned_of
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import is_only_planned
from p2pmed.medical.fhir.resources import Resource, occurred_day
from p2pmed.medical.patient.chart import ORDERED, STATED, EndReason, medicine_item
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.supply.medicines import fhir
from p2pmed.medical.supply.medicines.gate import CheckedMedicine
from p2pmed.medical.supply.medicines.stored_medication import doses_in
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart import Chart, ChartItem, OpenedChart
    from p2pmed.medical.supply.medicines.checks import CheckedOrder
    from p2pmed.medical.supply.medicines.context import MedicinesContext
    from p2pmed.medical.supply.medicines.ordered_product import ProductOrder

TAKEN_DAYS: Final = 31
"""A discharge letter may come weeks later, by drive."""
REVIEWED: Final = (*fhir.GIVEN, ORDERED, STATED)


class _Arrival(Redacted, kw_only=True):
    """A stored medicine or vaccine that is to be checked."""

    item: ChartItem
    name: str
    substances: str
    """Equal for an order, its supplies and its renewals."""
    is_given: bool
    is_just_given: bool

    @property
    def kind(self) -> str:
        return text_or_empty(self.item.resource.get("resourceType"))


def may_be_current(resource: Resource, now_ms: int) -> bool:
    """Tell without parsing it, so that an import of history opens no chart."""
    if resource.type == STATED:  # its date is when she began to take it
        return b'"active"' in resource.raw
    is_recent = (resource.occurred_ms or now_ms) >= now_ms - TAKEN_DAYS * DAY_MS
    return resource.type in REVIEWED and is_recent


async def review_arrived(
    node: MedicinesContext, patient: bytes, resources: Iterable[Resource], records: Container[bytes]
) -> int:
    """Write a warning for each finding that has none yet, about the medicines among ``resources``.

    They were stored as ``records``. Returns how many medicines got one.
    """
    now_ms = node.desk.now_ms()
    if not any(may_be_current(each, now_ms) for each in resources):
        return 0
    # The sender asked for no reading, and is not refused what is stored already.
    with (
        suppress(Denied, NotFound),
        node.sessions.unattended(),
        node.reader.nameless(),
        skipping_unreachable(),
    ):
        opened = await node.charts._open(patient)
        review = _Review(node, opened, await node.charts._build(opened), records)
        written, warned = RecordBatch(node, patient), set[bytes]()
        async for arrival, judged in review.findings(patient):
            at, record = local_time(node.desk.now_ms()), arrival.item.record
            with suppress(Denied, NotFound):  # a missing key for one keeps back no other
                raw = fhir.warning_json(judged, patient, at=at, kind=arrival.kind, medicine=record)
                written.add(raw, about=record)
                warned.add(record)
        if written:
            await written.write()
        return len(warned)
    return 0


class _Review:
    """The check of what has arrived together for one patient."""

    def __init__(
        self, node: MedicinesContext, opened: OpenedChart, chart: Chart, records: Container[bytes]
    ) -> None:
        self._node, self._opened, self._records = node, opened, records
        self._medicines = medicines = chart.medicines
        taken = (*medicines.items, *medicines.restated)
        self._listed = (*taken, *medicines.past, *medicines.replaced)
        self._stored = {each.id: each for each in opened.items}
        # The chart of somebody who has died still lists what she took.
        self._taken = {each.record for each in taken if not opened.died}
        self._yesterday = str(clinic_today(node) - timedelta(1))
        self._earliest = str(clinic_today(node) - timedelta(TAKEN_DAYS))

    async def findings(self, patient: bytes) -> AsyncIterator[tuple[_Arrival, CheckedMedicine]]:
        """Yield what has a new finding: once, as a supply's, else an order's or a statement's."""
        reported = set[tuple[str, str]]()
        for arrival in sorted(
            self._arrivals(), key=lambda e: (not e.is_given, not e.item.is_order)
        ):
            rest, known = self._without(arrival), self._known_warnings(arrival)
            for order in self._orders(arrival):
                judged = await self._node.medicines.screen(patient, order, opened=rest)
                found = {(arrival.substances, each) for each in judged.against}
                if any(text not in known for _, text in found - reported):
                    yield arrival, judged
                reported |= found

    def _arrivals(self) -> Iterator[_Arrival]:
        codes = self._node.medicines.resolver()
        for record, members in self._opened.records:
            if record in self._records and self._is_current(record, members):
                item, given = medicine_item(record, members, codes), fhir.given_in(members)
                name, is_vaccine = given or (item.name, False)
                yield _Arrival(
                    item=item,
                    name=name,
                    substances=name if is_vaccine else item.product.base,
                    is_given=bool(given),
                    is_just_given=bool(given) and self._is_since(members, self._yesterday),
                )

    def _is_since(self, members: Mapping[str, Any], day: str) -> bool:
        """What has no date is of now, but a vaccination "as a child" is not."""
        return (_day_of(members) or day) >= day and "occurrenceString" not in members

    def _is_current(self, record: bytes, members: Mapping[str, Any]) -> bool:
        is_given = fhir.given_in(members) is not None
        if not (is_given or _is_active(members)) or not self._is_since(members, self._earliest):
            return False
        is_new = self._is_since(members, self._yesterday)
        # The chart lets an allergy end it, although its sender may not have known of that one.
        barred = (
            each.record
            for each in self._medicines.past
            if each.ended is EndReason.ALLERGY and (is_new or each.ended_on < _day_of(members))
        )
        return (is_given and is_new) or record in self._taken or record in barred

    def _without(self, arrival: _Arrival) -> OpenedChart:
        """The record without a medicine, the rest of the same treatment, and later medicines.

        Only what was just given adds to other supplies, though not to the order that it came with.
        """
        gone = {arrival.item.record, *self._later()}
        for each in self._same_as(arrival):
            if not arrival.is_just_given or (not each.is_supply and each.record in self._records):
                gone.add(each.record)
        return replace(self._opened, items=tuple(e for e in self._opened.items if e.id not in gone))

    def _same_as(self, arrival: _Arrival) -> Iterator[ChartItem]:
        return (each for each in self._listed if each.product.base == arrival.substances)

    def _later(self) -> Iterator[bytes]:
        """Medicines that were added before a repeated review: each had its own check."""
        arrived = (each for each in self._opened.items if each.id in self._records)
        last = max(arrived, key=lambda each: each.recorded_ms)
        for each in self._opened.items:
            is_later = each.author == last.author and each.recorded_ms > last.recorded_ms
            if is_later and each.kind in REVIEWED and not each.supersedes:
                yield each.id

    def _known_warnings(self, arrival: _Arrival) -> str:
        """The words of those that came with a medicine, or that it has got already."""
        names = {arrival.name, *(each.name for each in self._same_as(arrival))}
        words = [
            text_or_empty(each.get("text"))
            for each in json_objects(arrival.item.resource.get("note"))
        ]
        for record, members in self._opened.records:
            if members.get("resourceType") != "DetectedIssue":
                continue
            detail = text_or_empty(members.get("detail"))
            is_own = arrival.name in detail and self._goes_with(arrival, record)
            if is_own or (self._is_restated(arrival, members) and any(e in detail for e in names)):
                words.append(detail)
        return " ".join(words)

    def _goes_with(self, arrival: _Arrival, warning: bytes) -> bool:
        """Whether a warning came with a medicine or after it, or may be an earlier version's."""
        own = self._stored[arrival.item.record]
        is_later = self._stored[warning].recorded_ms >= own.recorded_ms
        return bool(own.supersedes) or warning in self._records or is_later

    def _is_restated(self, arrival: _Arrival, warning: Mapping[str, Any]) -> bool:
        """A statement and a recent order speak of one treatment, whichever came first."""
        is_recent = text_or_empty(warning.get("identifiedDateTime")) >= self._earliest
        return is_recent and not arrival.is_given and STATED in (arrival.kind, warned_of(warning))

    def _orders(self, arrival: _Arrival) -> list[CheckedOrder | ProductOrder | str]:
        medicines, members = self._node.medicines, arrival.item.resource
        if arrival.is_given:
            return [order for _, order in medicines.orders_in(members)]
        return [*doses_in(members, arrival.name, medicines.row_of)] or [arrival.name]


def _day_of(members: Mapping[str, Any]) -> str:
    """A statement is as old as its assertion, however long she has taken the medicine."""
    if members.get("resourceType") != STATED:
        return occurred_day(members)
    return max(
        text_or_empty(members.get(name))[:10] for name in ("dateAsserted", "effectiveDateTime")
    )


def _is_active(members: Mapping[str, Any]) -> bool:
    is_meant = members.get("resourceType") in (ORDERED, STATED) and not is_only_planned(members)
    return is_meant and resource_status(members) == "active"
