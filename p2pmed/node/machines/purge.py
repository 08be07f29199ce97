"""Delete from this node's disk the calls that came before a machine's last purge.

A device's last transaction is never deleted, and the state has its results. So each device that
sees a purge makes one more call, and each node deletes again whenever such a call has come.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.ledger.stored_blocks import block_time_ms
from p2pmed.mesh.machines import groups, purge
from p2pmed.replica import events
from p2pmed.replica.maintenance.snapshots import Snapshots
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.machines.calls import Answer, CallQueue
    from p2pmed.node.ports import OperatorPort

GRACE_S: Final = 3.0
"""Before calls are deleted. A peer that has not fetched them by then needs a snapshot."""


class Purger:
    """One machine's part of the node's upkeep."""

    def __init__(self, node: OperatorPort, queue: CallQueue) -> None:
        self._node, self._queue, self._rules = node, queue, queue.rules
        self._row = b"calls.purged." + queue.rules.prefix
        self._following: asyncio.Future[Answer] | None = None
        self._due: tuple[bytes, float] = b"", 0.0
        """What is to be deleted next, and when."""

    @property
    def is_possible(self) -> bool:
        """Whether calls expire here. Elsewhere a county or a merge will run them again."""
        return self._node.inner.shell.config.retention.expiry_days is not None

    @property
    def done_ms(self) -> int:
        """The time of the last purge whose calls have left this disk, this device's own too."""
        raw = self._node.desk.disk.get(Space.LOCAL, self._row)
        time_ms, _, is_own_left = msgspec.msgpack.decode(raw) if raw else (0, 0, False)
        return 0 if is_own_left else int(time_ms)

    async def look(self) -> None:
        """Do what the last purge still asks of this node."""
        node = self._node
        time_ms = purge.purged_ms(node.final_state(), self._rules.prefix)
        if not time_ms or not self.is_possible:
            return
        expiry = node.inner.core.component(Snapshots).expiry
        expiry.purged_ms = max(expiry.purged_ms, time_ms)
        done = node.desk.disk.get(Space.LOCAL, self._row)
        if done == msgspec.msgpack.encode((time_ms, 0, False)):
            return  # every device has followed, and nothing of this purge is left
        left = self._devices_behind(time_ms)
        if node.key in left and (self._following is None or self._following.done()):
            self._following = self._queue.post(groups.PURGE, purge.FOLLOW)
        wanted = msgspec.msgpack.encode((time_ms, len(left), node.key in left))
        if wanted == done:
            return
        if wanted != self._due[0]:
            self._due = wanted, asyncio.get_running_loop().time() + GRACE_S
        if node.inner.changes.is_past(self._due[1]):
            await self._delete(time_ms, wanted)

    def _devices_behind(self, time_ms: int) -> list[bytes]:
        """The devices whose last group is not later than the purge, and is still here."""
        node, found = self._node, []
        home = node.inner.core.home
        for group in groups.last_groups(node.final_state(), self._rules.prefix):
            entry = node.find(group)
            block = home.chain.block_of(entry.log_key, entry.seq) if home and entry else None
            if entry and block and block_time_ms(block) <= time_ms:
                found.append(entry.author)
        return found

    async def _delete(self, time_ms: int, done: bytes) -> None:
        node = self._node
        keep = {kind.name: 0 for kind in self._rules.kinds if kind.prunable}
        await node.inner.ask(lambda request: events.Prune(request, keep, 0, False, time_ms))
        for _ in self._queue.answers.forget_deleted():
            await asyncio.sleep(0)
        node.desk.disk.scrub()
        node.desk.disk.stage(Space.LOCAL, self._row, None)
        await node.desk.flush()
        node.desk.disk.stage(Space.LOCAL, self._row, done)  # only now, for ``purge`` returns on it
        await node.desk.flush()
        node.inner.changes.announce()
