"""Settle the reports of a merge or recovery that need no person.

``mesh/machines/merge_settlement.py`` decides them, in the ledger's step that writes the rows. A
call whose answer has changed stays reported until a program resolves it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from enum import Enum, auto
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.functions.local import LocalTable
from p2pmed.mesh.discrepancies import is_discrepancy_decided, open_discrepancies
from p2pmed.mesh.ledger_merge import awaited_merges
from p2pmed.mesh.machines import answers, conflicts, groups, merge_settlement
from p2pmed.mesh.machines.conflicts import Report, ReportedRow
from p2pmed.mesh.machines.rows import latest_row_or_marker, unstamped

if TYPE_CHECKING:
    from p2pmed.node.machines.calls import CallQueue
    from p2pmed.node.ports import OperatorPort

PATIENCE_S: Final = 3.0
"""For the leader to do it, for a merge to end, and for the other nodes to see a changed answer."""
RETRY_S: Final = 30.0

Stored = tuple[Report, list[ReportedRow]]


class _Step(Enum):
    SETTLE = auto()
    SETTLE_AND_REPORT = auto()
    """A newer write must come back, and the answer has changed."""
    ACCEPT = auto()
    """A county may accept a village's rows, but not write them."""


class Settler:
    """Settles one machine's reports."""

    def __init__(self, node: OperatorPort, queue: CallQueue) -> None:
        self._node, self._queue, self._prefix = node, queue, queue.rules.prefix
        self._kept = LocalTable(b"calls.changed." + self._prefix, erased="never")
        """Reports of changed answers, which the ledger deletes when it settles their rows."""
        self._left: set[bytes] = set()
        """Open discrepancies that it leaves to the program."""
        self._due: dict[bytes, float] = {}
        self._looked: tuple[bytes, int] | None = None

    def takes(self, discrepancy: bytes) -> bool:
        """Whether this node is about to settle a report."""
        return self._step(discrepancy) is not None

    def changed_answers(self) -> Iterator[tuple[bytes, Stored]]:
        """The reports that have left the ledger, and that no program has resolved."""
        state = self._node.final_state()
        for name, raw in self._kept.rows(self._node.desk.disk):
            if is_discrepancy_decided(state, name) and not conflicts.is_resolved(
                state, self._prefix, name
            ):
                yield name, msgspec.msgpack.decode(raw, type=Stored)

    async def look(self) -> None:
        """Do what is due."""
        home, now = self._node.inner.core.home, asyncio.get_running_loop().time()
        if home is None or home.halted:
            return
        if self._looked != (home.ledger, home.chain.height):
            self._looked = home.ledger, home.chain.height
            await self._plan(now, is_leader=home.leads)
        for name in [e for e, due in self._due.items() if self._node.inner.changes.is_past(due)]:
            self._due[name] = now + RETRY_S
            await self._settle(name)

    async def _plan(self, now: float, *, is_leader: bool) -> None:
        state = self._node.final_state()
        names = [each.id for each in open_discrepancies(state)]
        self._left.intersection_update(names)
        steps = {name: step for name in names if (step := self._step(name))}
        first = now if is_leader and not awaited_merges(state) else now + PATIENCE_S
        before, self._due, rows = self._due, {}, dict[bytes, bytes | None]()
        for name, step in steps.items():
            is_reported = step is _Step.SETTLE_AND_REPORT
            self._due[name] = before.get(name, now + PATIENCE_S if is_reported else first)
            if is_reported:
                stored = conflicts.find_report(state, self._prefix, name)
                rows[name] = msgspec.msgpack.encode(stored)
        await self._keep(rows)

    async def _keep(self, rows: dict[bytes, bytes | None]) -> None:
        """Store these reports durably before they are settled, and delete resolved ones."""
        state, disk = self._node.final_state(), self._node.desk.disk
        kept = (name for name, _ in self._kept.rows(disk))
        rows |= {name: None for name in kept if conflicts.is_resolved(state, self._prefix, name)}
        for name, raw in rows.items():
            self._kept.put(disk, name, raw)
        if rows:
            await self._node.desk.flush()

    async def _settle(self, name: bytes) -> None:
        step, accepted = self._step(name), self._queue.rules.settled
        if step is _Step.ACCEPT:
            await self._node.submit(accepted.body(name))
        elif step is not None:
            self._queue.post(groups.SETTLE, name)

    def _step(self, name: bytes) -> _Step | None:
        state, prefix = self._node.final_state(), self._prefix
        if name in self._left or (stored := conflicts.find_report(state, prefix, name)) is None:
            return None
        report, rows = stored
        writes = merge_settlement.settled_writes(state, prefix, report.table, name)
        step = None if writes is None else self._step_for(report, writes)
        # A call that is still to come, or to be stated, may change the report.
        if step is None and not (
            awaited_merges(state) or conflicts.is_awaited(state, prefix, rows)
        ):
            self._left.add(name)
        return step

    def _step_for(self, report: Report, writes: dict[bytes, bytes]) -> _Step | None:
        state, prefix = self._node.final_state(), self._prefix
        is_same = answers.agree(state, prefix, report.call[0], report.first or b"", report.now)
        has_older = any(
            unstamped(raw) != unstamped(latest_row_or_marker(state, report.table, key))
            for key, raw in writes.items()
        )
        if report.table != prefix:
            return _Step.ACCEPT if is_same and not has_older else None
        if is_same:
            return _Step.SETTLE
        return _Step.SETTLE_AND_REPORT if has_older else None
