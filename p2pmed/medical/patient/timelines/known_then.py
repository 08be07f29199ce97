"""What had become of a record's entries at a moment, as this device knew it: replaced, disputed.

Rule of this file: only what had come by then counts, and it counts as it did then. A correction
that was itself withdrawn later was in force until that came.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from p2pmed.functions.hooks import Withdrawal
from p2pmed.medical.record.dispute_rows import disputes_of
from p2pmed.medical.record.records import RecordAmend, record_row
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.timelines.answers import TimelineItem
    from p2pmed.medical.patient.timelines.context import TimelinesContext


class Then:
    """One person's record, under all ``names``, as it was known at ``known_ms``."""

    def __init__(
        self,
        node: TimelinesContext,
        names: Iterable[bytes],
        known_ms: int,
        withdrawals: Mapping[bytes, Withdrawal],
    ) -> None:
        self._node = node
        self._known_ms = known_ms
        self._retracted = {record for record, by in withdrawals.items() if self._had(by.id)}
        self._amended: dict[bytes, list[bytes]] = {}
        """Versions by the record whose place they took."""
        self._people: dict[bytes, bool] = {}
        """What says who the person is, and whether a later version stood in its place."""
        self._disputes: dict[bytes, bytes] = {}
        """Objections, and what answered each."""
        for name in names:
            self._look_at(name)

    def _look_at(self, patient: bytes) -> None:
        node, state = self._node, self._node.state()
        for entry in node.desk.about(patient):
            if entry.kind == "record.amend" and self._had(entry.id):
                body = node.body(entry)
                if isinstance(body, RecordAmend) and record_row(state, entry.id) is not None:
                    self._amended.setdefault(body.supersedes, []).append(entry.id)
        history = [each.id for each, _ in node.people.versions(patient) if self._had(each.id)]
        current = [each for each in history if each not in self._retracted]
        self._people.update((each, each in current[:-1]) for each in history)
        self._disputes.update(
            (name, row.answer) for name, row in disputes_of(state, patient).items()
        )

    def _had(self, name: bytes) -> bool:
        """Whether this transaction had come."""
        entry = self._node.find(name) if name else None
        return entry is not None and self._node.arrivals.came_ms(entry) <= self._known_ms

    def _versions(self, record: bytes) -> list[bytes]:
        """What stood in the place of a record."""
        return [each for each in self._amended.get(record, ()) if each not in self._retracted]

    def item(self, item: TimelineItem) -> TimelineItem:
        """``item``, which had come, with the marks that it had."""
        is_person = item.id in self._people
        rivals = [] if is_person else self._versions(item.replaces)
        disputes = tuple(filter(self._had, item.disputes))
        marks = {
            TimelineMark.RETRACTED: item.withdrawal is not None and self._had(item.withdrawal.id),
            TimelineMark.SUPERSEDED: self._people[item.id]
            if is_person
            else bool(self._versions(item.id)),
            TimelineMark.CONFLICT: item.id in rivals and len(rivals) > 1,
            TimelineMark.DISPUTED: any(not self._had(self._disputes[each]) for each in disputes),
        }
        return replace(
            item,
            retracted=marks[TimelineMark.RETRACTED],
            withdrawal=item.withdrawal if marks[TimelineMark.RETRACTED] else None,
            superseded=marks[TimelineMark.SUPERSEDED],
            marks=tuple(each for each in TimelineMark if marks.get(each, each in item.marks)),
            rivals=tuple(each for each in rivals if each != item.id) if len(rivals) > 1 else (),
            disputes=disputes,
        )
