"""Take the doses of a visit's orders along when that visit is moved to another patient. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING

from p2pmed.medical.fhir.json import encode_json
from p2pmed.medical.record.origins import (
    EntryOrigin,
    is_dose_under_order,
    origin_event_in,
    original_order_id,
    resource_origin,
    with_origin,
)
from p2pmed.medical.supply.medicines import unanswered

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart import OpenedChart
    from p2pmed.medical.patient.timelines import TimelineItem


def doses_under(opened: OpenedChart, parts: Iterable[TimelineItem]) -> list[TimelineItem]:
    """The standing doses, in other events, of the orders among a visit's ``parts``."""
    own = {each.id: original_order_id(each.id, opened.said.members[each.id]) for each in parts}
    found = {
        at
        for at, e in opened.records
        if is_dose_under_order(e) and resource_origin(e).order in own.values()
    }
    return [each for each in opened.items if each.id in found and each.id not in own]


def origins_among(opened: OpenedChart, moved: Sequence[TimelineItem]) -> dict[bytes, EntryOrigin]:
    """Map records that move together to the origins by which they refer to each other."""
    members = {each.id: opened.said.members[each.id] for each in moved}
    names = {original_order_id(*each): each[0] for each in members.items()}
    found = {
        e.id: EntryOrigin(follows=resource_origin(members[e.id]).follows)
        for e in moved
        if e.kind == "Encounter"
    }
    orders = {
        at: order for at, e in members.items() if (order := resource_origin(e).order) in names
    }
    for name, at in names.items():
        # A copy's id is unknown until it is written, so it keeps the name that others use.
        if at in orders or name in orders.values():
            found[at] = EntryOrigin(order=orders.get(at, b""), corrects=name)
    return found


class MovedDoses:
    """Some doses with the Encounters in which they were given."""

    def __init__(self, opened: OpenedChart, doses: Sequence[TimelineItem]) -> None:
        self._members, self.doses = dict(opened.records), doses
        self._events: dict[str, list[TimelineItem]] = {self._event(e): [] for e in doses}
        for each in opened.items if doses else ():
            if each.id in self._members:
                self._events.get(self._event(each), []).append(each)

    def _event(self, item: TimelineItem) -> str:
        return origin_event_in(self._members[item.id])

    def origin_of(self, order: TimelineItem) -> EntryOrigin:
        """A copy's id is unknown until it is written, so it keeps the name that its doses use."""
        name = original_order_id(order.id, self._members.get(order.id, {}))
        is_named = any(resource_origin(self._members[each.id]).order == name for each in self.doses)
        return EntryOrigin(corrects=name if is_named else b"")

    def withdrawn(self) -> list[TimelineItem]:
        """The doses, and each later treatment that has nothing else."""
        found = [*self.doses]
        for items in self._events.values():
            rest = [each for each in items if each not in self.doses]
            if all(
                e.kind == "DetectedIssue" or resource_origin(self._members[e.id]).follows
                for e in rest
            ):
                found += rest
        return found

    def copies(self, visit: str, new_id: Callable[[], str]) -> list[tuple[bytes, bytes]]:
        """Each dose and its Encounter as a new resource, with the record that it copies."""
        found = list[tuple[bytes, bytes]]()
        for event, items in self._events.items():
            name = new_id().encode()
            copied = (each for each in items if each in self.doses or each.kind == "Encounter")
            found += ((self._copy(e, visit).replace(event.encode(), name), e.id) for e in copied)
        return found

    def _copy(self, item: TimelineItem, visit: str) -> bytes:
        members = self._members[item.id]
        origin = resource_origin(members)
        if item.kind != "Encounter":
            return with_origin(encode_json(unanswered(members)), EntryOrigin(order=origin.order))
        # The rest of a consultation stays, so its copy is only a later treatment.
        bare = {name: each for name, each in members.items() if name != "reasonCode"}
        follows = visit if origin.follows == visit else origin.event
        return with_origin(encode_json(bare), EntryOrigin(follows=follows))
