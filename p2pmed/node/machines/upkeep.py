"""The background task of a node's state machines.

It announces changed classes, disables those that do not fit, ends leases that are not renewed,
states what calls were answered, settles reports, and logs what a program must hear of.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import REQUEST_ERRORS, DiskFull
from p2pmed.ledger.epochs import epoch_of
from p2pmed.mesh.ledger_merge import awaited_merges
from p2pmed.mesh.machines import groups, leases, villages
from p2pmed.node.joining.obstacles import differing_commands
from p2pmed.node.machines.calls import Answer, CallQueue
from p2pmed.node.machines.overturned_calls import OverturnedCalls, notify_villages
from p2pmed.replica import events
from p2pmed.replica.maintenance.findings import NodeFinding
from p2pmed.replica.maintenance.pruner import DAY_MS
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

log = logging.getLogger("p2pmed.node")

PAUSE_S: Final = 0.25
"""Between two looks, however fast the node changes."""
FORGET_FIRST_S: Final = 60.0
FORGET_S: Final = 6 * 3_600.0


async def tend(node: OperatorPort, queues: list[CallQueue]) -> None:
    """Look after these machines until cancelled; also log commands that differ here.

    A validator refuses such a block without halting, so without the alarm calls would only wait.
    """
    chores, reported = [_Upkeep(node, queue) for queue in queues], ""
    started_ms, late_time = node.desk.now_ms(), _LateTimeWarning(node)
    async for _ in node.inner.changes.rounds(PAUSE_S):
        is_explained = node.inner.halted or any(queue.fit.fault() for queue in queues)
        is_explained = is_explained or _is_replaying(node, started_ms)
        trouble = "" if is_explained else differing_commands(node)
        if trouble and trouble != reported:
            log.error("%s", trouble)
            node.inner.news.on_notice(events.Alarm("other_result", (), trouble))
        reported = trouble
        late_time.look()
        for each in chores if not node.inner.core.is_placing else ():
            try:
                await each.look()
            except (*REQUEST_ERRORS, DiskFull):
                node.inner.changes.announce()  # so it is tried again


def _is_replaying(node: OperatorPort, started_ms: int) -> bool:
    """Whether the node is stuck at a block from before its start, perhaps of an older class."""
    home = node.inner.core.home
    return home is not None and home.is_astray and home.astray_ms < started_ms


class _LateTimeWarning:
    """Tells the program once when blocks get a time that is days behind this computer's clock."""

    def __init__(self, node: OperatorPort) -> None:
        self._node = node
        self._first_height = self._height()
        self._is_told = False

    def _height(self) -> int:
        home = self._node.inner.core.home
        return home.chain.height if home else 0

    def look(self) -> None:
        behind_ms = self._node.inner.core.ledgers.time.leap_ms
        if not behind_ms:
            self._first_height, self._is_told = self._height(), False
        # Not before a block is made: neighbours may yet confirm the date.
        elif not self._is_told and self._height() != self._first_height:
            self._is_told = True
            text = (
                f"time_ms is {behind_ms / DAY_MS:.1f} days behind this computer's clock; "
                "if the date is right, confirm it: `p2pmed clock confirm DATE`"
            )
            log.warning("%s", text)
            self._node.inner.news.on_notice(events.Alarm("time_behind", (), text))


class _Upkeep:
    def __init__(self, node: OperatorPort, queue: CallQueue) -> None:
        self._node, self._queue, self._rules = node, queue, queue.rules
        self._now, self._changes = asyncio.get_running_loop().time, node.inner.changes
        self._announcing: asyncio.Future[Answer] | None = None
        self._offered: object = None
        self._failed: int | None = None
        self._overturned = OverturnedCalls(node, queue.rules, queue.settler)
        self._leases: dict[tuple[bytes, bytes], float] = {}
        """By name and row: when a lease that has not been renewed since will end."""
        self._forget_at = self._now() + FORGET_FIRST_S
        self._forgetting = queue.answers.forget_deleted()
        queue.answers.note_last()

    async def look(self) -> None:
        self._announce()
        self._end_leases()
        self._log_overturned()
        await self._report_fit()
        await self._queue.answers.state_due()
        await self._queue.settler.look()
        await notify_villages(self._node, self._rules)
        self._forget_deleted()
        await self._queue.purger.look()

    def _forget_deleted(self) -> None:
        """Delete old answers one step in each look, so that neither calls nor leases wait."""
        if self._changes.is_past(self._forget_at):
            if next(self._forgetting, True):
                self._forgetting = self._queue.answers.forget_deleted()
                self._forget_at = self._now() + FORGET_S
            self._changes.announce()  # the next look flushes that, and goes on

    def _announce(self) -> None:
        queue, rules, state = self._queue, self._rules, self._node.final_state()
        home, agreed = self._node.inner.core.home, groups.agreed_schema(state, rules.prefix)
        if home is None or home.seat is None:
            return
        epoch = epoch_of(state) if agreed is None else None
        is_first = epoch is not None and villages.is_county(state, epoch)  # before any village's
        if (not self._announcing or self._announcing.done()) and (
            is_first or queue.must_announce()
        ):
            self._announcing = queue.post(groups.ANNOUNCE, rules.schema_json)
            self._announcing.add_done_callback(lambda _: self._changes.announce())
        offer = agreed or rules.schema_json, awaited_merges(state)
        if offer[1] and self._offered != offer:
            self._offered = offer
            queue.post(groups.OFFER, offer[0])

    def _end_leases(self) -> None:
        """As a validator, end each lease whose row has stayed the same for its whole length."""
        home, now, before = self._node.inner.core.home, self._now(), self._leases
        self._leases = {}
        if home is None or home.seat is None:
            return
        for name, raw, row in leases.timed(home.chain.state, self._rules.prefix):
            ends = before.get((name, raw), now + row.ms / 1000)
            while self._changes.is_past(ends):
                ends, request = self._now() + max(row.ms / 1000, 5), leases.ending(name, row)
                self._queue.post(groups.LEASE, msgspec.msgpack.encode(request))
            self._leases[name, raw] = ends

    def _log_overturned(self) -> None:
        node, name = self._node, self._rules.machine.__name__
        before = self._failed
        self._failed = groups.failed_again(node.final_state(), self._rules.prefix)
        if before is not None and self._failed > before:
            text = "%d calls of %s failed when they were run again after a merge or recovery"
            log.warning(text, self._failed - before, name)
        if calls := self._overturned.news():
            which = f"answers to {len(calls)} calls" if calls[1:] else "answer to 1 call"
            text = f"the {which} of {name} may no longer hold"
            log.warning("%s: overturned() yields them", text)
            ids = tuple(dict.fromkeys(each.transaction for each in calls))
            node.inner.news.on_notice(events.Alarm("overturned", ids, text))

    async def _report_fit(self) -> None:
        """Show a class that does not fit; a leader with one lets another validator lead."""
        node, error = self._node, self._queue.fit.fault()
        finding = error and NodeFinding(
            "mesh", "machine_unfit", "fail", error.text, say(error.hint)
        )
        node.findings.report(f"machine {self._rules.name}", finding or None)
        if error and (home := node.inner.core.home) and home.leads:
            node.inner.shell.put(events.Leave(stays=True))
