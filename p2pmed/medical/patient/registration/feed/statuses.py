"""The standings of the records that ``follow`` gives, by one reading of each patient's chart."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.functions.purposes import reads_to
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.patient.chart import needs_chart, status_today
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart import Standing
    from p2pmed.medical.patient.registration.context import RegistrationContext
    from p2pmed.medical.patient.timelines import TimelineItem
    from p2pmed.node.lifecycle.news import Unread

KEPT_MAX: Final = 65_536


class RecordStatusCache:
    """Keeps what it has worked out until the day ends, or something is stored."""

    def __init__(self, node: RegistrationContext, later: Unread) -> None:
        """``later`` gives what is stored from now on."""
        self._node, self._later = node, later
        self._known: dict[bytes, Standing] = {}
        self._stamp: object = None

    async def added(self, item: TimelineItem) -> TimelineItem:
        """An open record with its standing."""
        node, day = self._node, clinic_today(self._node)
        if not needs_chart(item):
            return replace(item, standing=status_today(self._node.state(), item, day, {}))
        kinds = {entry.kind for entry in self._later} - node.desk.types.having(EffectOnReads.NONE)
        stamp = day, node.sessions._number, node.desk.logs.revisions
        if kinds or stamp != self._stamp or len(self._known) > KEPT_MAX:
            self._known, self._stamp = {}, stamp
        if item.id not in self._known:
            with reads_to("select"), node.reader.nameless():
                items = await node.timelines.held_items(item.patient, person=True, bundles=True)
                found = await node.charts._record_statuses(
                    await node.charts._open_items(item.patient, items)
                )
            node.sessions.must_be_open()  # a lock in between would look like closed records
            self._known |= {each.id: found[each.id] for each in items if each.kind == item.kind}
        return replace(item, standing=status_today(self._node.state(), item, day, self._known))
