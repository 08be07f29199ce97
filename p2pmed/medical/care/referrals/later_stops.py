"""What takes the place of a medicine or an illness that ends after it went along with a referral.

A stop or a cure is a record of its own, and no version of what it ends. Both are called stops
here. Implements ``spec/care.md``, section 3c.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.display.record_status import is_no_longer_current
from p2pmed.medical.patient.chart import (
    MEDICATION_TYPES,
    WITHDRAWN_MARKS,
    ChartItem,
    illness_identity,
    is_cure,
    is_medicine_stop,
    item_of,
    medicine_item,
    medicine_of,
    named_by,
)
from p2pmed.medical.record.access.lookups import category_of
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.mesh.colleagues import is_at_facility

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals.context import ReferralsContext
    from p2pmed.medical.patient.timelines import TimelineItem

_CATEGORIES: Final = (Category.GENERAL, Category.MEDICATION, *RESTRICTED_CATEGORIES)


def may_be_stop(node: ReferralsContext, entry: Entry, letter: Entry) -> bool:
    """Whether the letter's place has added a record since that may be of a medicine or an illness.

    One that came here with another referral counts too: what it ends may have gone on.
    """
    if entry.kind != "record.add":
        return False
    if node.opener.lent_records.came_with(entry):
        return True
    if entry.envelope.hlc < letter.envelope.hlc:
        return False
    writer, sender = (node.desk.describe(each.author).place for each in (entry, letter))
    is_senders = is_at_facility(node.state(), writer, sender)
    return is_senders and category_of(node, entry) in _CATEGORIES


class LaterStops:
    """The stops that a letter's place has written since, and what holds of the patient now."""

    def __init__(
        self,
        node: ReferralsContext,
        items: Mapping[bytes, TimelineItem],
        members: Mapping[bytes, Mapping[str, Any]],
    ) -> None:
        self._node, self._items, self._members = node, items, members
        self._stops: list[ChartItem] = []
        self._taken: Sequence[ChartItem] = ()
        self._illnesses: Sequence[ChartItem] = ()

    async def find(self, letter: Entry) -> None:
        """Look for them. The chart is built only if there is one."""
        node, items = self._node, self._items
        said = (
            e
            for e, members in self._members.items()
            if is_medicine_stop(members) or is_cure(members)
        )
        entries = filter(
            None, (node.find(e) for e in said if WITHDRAWN_MARKS.isdisjoint(items[e].marks))
        )
        later = (self._item(each.id) for each in entries if may_be_stop(node, each, letter))
        self._stops = [each for each in later if named_by(each)]  # an import tells of the past
        if self._stops:
            opened = await node.charts._open_items(letter.envelope.subject, [*items.values()])
            chart = await node.charts._build(opened)
            self._taken, self._illnesses = chart.medicines.items, chart.problems.items

    def instead_of(self, record: bytes) -> tuple[list[bytes], list[bytes]]:
        """The stops of a record's medicine or illness, and what holds of it since, as after a new
        dose or a relapse. Both are empty unless the record was stopped.
        """
        current = {each.record for each in (*self._taken, *self._illnesses)}
        if not self._stops or record in current or record not in self._members:
            return [], []
        stops, since = self._of_same(record)
        ends = self._as_open_as(record, stops)
        return ends, self._as_open_as(record, since) if ends else []

    def _of_same(self, record: bytes) -> tuple[list[ChartItem], list[ChartItem]]:
        """The stops and the current items of the same medicine or illness."""
        members = self._members[record]
        if members.get("resourceType") in MEDICATION_TYPES:
            item, stops = (
                self._item(record),
                (e for e in self._stops if is_medicine_stop(e.resource)),
            )
            taken = [e for e in self._taken if e.product.base == item.product.base]
            return [e for e in stops if medicine_of(e) == medicine_of(item)], taken
        if members.get("resourceType") != "Condition" or is_no_longer_current(members):
            return [], []
        return self._of_illness(self._item(record))

    def _of_illness(self, item: ChartItem) -> tuple[list[ChartItem], list[ChartItem]]:
        identity = partial(illness_identity, catalogue=self._node.codes.catalogue())
        own, cures = identity(item), (e for e in self._stops if is_cure(e.resource))
        relapses = [each for each in self._illnesses if identity(each) == own]
        return [each for each in cures if identity(each) == own], relapses

    def _as_open_as(self, record: bytes, found: Sequence[ChartItem]) -> list[bytes]:
        items, own = self._items, self._items[record].restriction
        names = (each.record for each in found)
        return [e for e in names if not items[e].is_restricted or items[e].restriction == own]

    def _item(self, record: bytes) -> ChartItem:
        if (members := self._members[record]).get("resourceType") == "Condition":
            return item_of(record, members)
        return medicine_item(record, members, self._node.hooks.resolver())
