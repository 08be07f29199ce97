"""The origins of a patient's entries: their visit, the order that they follow, their referral.

Withdrawal, correction, sheet, bill and timeline all ask ``chart_origins``. It resolves the names
that writers stored (``record/origins.py``), and asks ``guessed_origins.py`` only where there is
none.

An *event* is what was saved at once, and is corrected or withdrawn at once: an Encounter with its
entries. A *visit* is an event with the later treatments that follow it; it has one sheet and bill.
A check-in that its visit's computer lacked joins them too.
"""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart.chart_builder import WITHDRAWN_MARKS
from p2pmed.medical.patient.chart.earlier.guessed_origins import next_dates
from p2pmed.medical.patient.chart.medicines import ORDERED, fills_order, orders_of
from p2pmed.medical.record.attendance import attendance_in
from p2pmed.medical.record.origins import (
    NO_ORIGIN,
    VISIT_ID_PATTERN,
    origin_event_in,
    resource_origin,
)
from p2pmed.medical.record.referrals import ResultReturn

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.patient.chart.service import OpenedChart

_NAMING: Final = frozenset({"extension", "derivedFrom", "basedOn"})
"""Most resources have none of these elements, and need not be read."""


class Origins:
    """What each open entry of one record follows from. All keys and values are record ids.

    An Encounter is named by its newest version, and a corrected entry keeps its origin.
    """

    def __init__(self, opened: OpenedChart) -> None:
        self._members = opened.said.members
        self._items = [each for each in opened.items if each.id in self._members]
        self._opened = opened

    @cached_property
    def event(self) -> dict[bytes, bytes]:
        """By entry, the Encounter with which it was saved."""
        names = {each.id: self._event_name(each.id) for each in self._items}
        versions = (each for each in self._items if each.kind == "Encounter")
        # A check-in that was cancelled apart may have been written after its visit.
        events = {names[e.id]: e.id for e in sorted(versions, key=lambda e: not e.superseded)}
        found = {at: events[name] for at, name in names.items() if name[0] and name in events}
        guessed = next_dates(self._opened).items()
        found |= {plan: found[at] for at, plan in guessed if at in found}
        for each in self._items:
            if each.replaces in found:
                found.setdefault(each.id, found[each.replaces])
            elif each.kind == "Encounter":  # of another program, which gave it no name
                found.setdefault(each.id, each.id)
        return found

    def _event_name(self, record: bytes) -> tuple[str, str]:
        """Another program may use one id on several days."""
        name = origin_event_in(members := self._members[record])
        return name, "" if VISIT_ID_PATTERN.fullmatch(name) else occurred_day(members)

    @cached_property
    def visit(self) -> dict[bytes, bytes]:
        """By entry, the Encounter whose sheet and bill it is on.

        A later treatment stands alone once its visit is withdrawn.
        """
        events = [each for each in self._items if each.kind == "Encounter"]
        current = self._current_encounters
        later = ((each.id, resource_origin(self._members[each.id]).follows) for each in events)
        joined = {at: self.event[current[name]] for at, name in later if name and name in current}
        joined |= self.check_ins
        # What they follow may have been joined to another laptop's visit.
        joined = {at: joined.get(visit, visit) for at, visit in joined.items()}
        found = {record: joined.get(event, event) for record, event in self.event.items()}
        # An operation, or a medicine at the counter, has no Encounter of its own.
        alone = ((at, name) for at, name in self._stored("follows").items() if at not in found)
        return found | {at: found[current[name]] for at, name in alone if name in current}

    @cached_property
    def check_ins(self) -> dict[bytes, bytes]:
        """By check-in that was written apart from its visit: the first later visit of its day."""
        events = self._own_events()
        came = [e for e in events if e not in self.first_saved and attendance_in(self._members[e])]
        if not came:
            return {}
        begun = self._begun_ms()
        visits = sorted(self.first_saved.keys() & events, key=lambda each: (begun[each], each))
        day = {each: occurred_day(self._members[each]) for each in events}
        pairs = ((at, e) for e in visits[::-1] for at in came if day[at] == day[e])
        return {at: visit for at, visit in pairs if begun[at] < begun[visit]}

    def _own_events(self) -> list[bytes]:
        own = {each.id for each in self._items if each.author in self._opened.own_devices}
        return sorted(
            {self.event[each] for each in self._current_encounters.values() if each in own}
        )

    def _begun_ms(self) -> dict[bytes, int]:
        """By version of an Encounter, when its visit was first saved, or else its check-in."""
        begun = dict[bytes, int]()
        for each in (e for e in self._items if e.kind == "Encounter"):
            is_saving = self.first_saved.get(each.id) == each.id
            begun[each.id] = (not is_saving and begun.get(each.replaces)) or each.recorded_ms
        return begun

    @cached_property
    def first_saved(self) -> dict[bytes, bytes]:
        """Map each finished Encounter to its first finished version, whose id saving returned."""
        found = dict[bytes, bytes]()
        for each in (e for e in self._items if e.kind == "Encounter"):
            if self._members[each.id].get("status") == "finished":
                found[each.id] = found.get(each.replaces, each.id)
        return found

    @cached_property
    def _current_encounters(self) -> dict[str, bytes]:
        """The current Encounters by their ids."""
        events = (
            e for e in self._items if e.kind == "Encounter" and WITHDRAWN_MARKS.isdisjoint(e.marks)
        )
        return {origin_event_in(self._members[each.id]): each.id for each in events}

    @cached_property
    def order(self) -> dict[bytes, bytes]:
        """By medicine, the order that it repeats, replaces or fills."""
        requests = (each.id for each in self._items if each.kind == ORDERED)
        numbered = {number: at for at in requests for number in orders_of(self._members[at])}
        newest = {first: at for at, first in self._stored("corrects").items()}
        found = {at: newest.get(first, first) for at, first in self._stored("order").items()}
        supplies = (each.id for each in self._items if fills_order(self._members[each.id]))
        filled = ((at, number) for at in supplies for number in orders_of(self._members[at]))
        found |= {at: numbered[number] for at, number in filled if number in numbered}
        return found

    @cached_property
    def operation(self) -> dict[bytes, bytes]:
        """By implant, the newest version of its operation's record."""
        newest = dict[bytes, bytes]()
        for each in (each for each in reversed(self._items) if each.replaces):
            newest[each.replaces] = newest.get(each.id, each.id)
        return {at: newest.get(plan, plan) for at, plan in self._stored("operation").items()}

    def referral(self, node: RecordAccess) -> dict[bytes, bytes]:
        """By entry, the referral that it answers: its own, or that of its visit or operation."""
        found = self._stored("referral")
        for each in self._items:
            entry = node.find(each.id)
            if entry and not entry.is_blank and isinstance(body := node.body(entry), ResultReturn):
                found[each.id] = body.referral
        for parents in (self.event, self.visit, self.operation):
            found = {at: found[parent] for at, parent in parents.items() if parent in found} | found
        return found

    def _stored(self, name: str) -> dict[bytes, Any]:
        found = dict[bytes, Any]()
        for each in self._items:
            members = self._members[each.id]
            origin = NO_ORIGIN if _NAMING.isdisjoint(members) else resource_origin(members)
            if value := getattr(origin, name) or found.get(each.replaces):
                found[each.id] = value
        return found


def chart_origins(opened: OpenedChart) -> Origins:
    """Read the origins of a patient's entries; each kind is worked out when it is first used."""
    return Origins(opened)
