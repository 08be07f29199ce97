"""Queue a node's map writes, and store those that wait together as one transaction.

There is no timer. A lone write is stored at once, and those that come during its flush form the
next group. A write is never taken back, because the next write of its key names only the fields
that differ.
"""

import asyncio
from collections import deque
from contextvars import Context
from typing import TYPE_CHECKING, Final

from p2pmed.aio.task_ends import cause_of_end, error_for_callers
from p2pmed.functions.receipts import Receipt
from p2pmed.mesh.maps.rules import GROUP_WRITES_MAX, KeyWrite, MapWrites, Owner
from p2pmed.node.topics.allowance import Allowance
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

GROUP_BYTES_MAX: Final = 60 * 1024
"""The size limit of one group of writes; the largest single write is smaller."""
_WRITE_BYTES: Final = 12
_SEEN_BYTES: Final = 20


class _Waiting(Redacted):
    owner: Owner
    name: str
    write: KeyWrite
    stored: asyncio.Future[Receipt]


class WriteQueue:
    """Stores writes in the order in which they were made."""

    def __init__(self, node: OperatorPort, allowance: Allowance) -> None:
        self.turn = asyncio.Lock()
        """Held while a write is worked out, so that writes keep their order if that has to wait."""
        self._node = node
        self._allowance = allowance
        self._waiting: deque[_Waiting] = deque()
        self._newest: dict[tuple[str, str], KeyWrite] = {}
        """By map and key, the last write that is not stored yet."""
        self._sender: asyncio.Task[None] | None = None

    def unstored_value(self, name: str, key: str) -> bytes | None:
        """The value of this node's last write of a key, if that is not stored yet."""
        write = self._newest.get((name, key))
        return write.value if write else None

    def put(self, owner: Owner, name: str, write: KeyWrite) -> asyncio.Future[Receipt]:
        """Queue a write. It is stored also if the future is cancelled."""
        stored: asyncio.Future[Receipt] = asyncio.get_running_loop().create_future()
        self._waiting.append(_Waiting(owner, name, write, stored))
        self._newest[name, write.key] = write
        if self._sender is None:
            self._start_sender()
        return stored

    def _start_sender(self) -> None:
        self._sender = asyncio.create_task(self._send_all(), context=Context())
        self._sender.add_done_callback(self._on_sender_ended)

    def _on_sender_ended(self, sender: asyncio.Task[None]) -> None:
        self._sender = None
        if (cause := cause_of_end(sender)) is not None:
            self._fail_all(error_for_callers(cause))
        if self._waiting:  # written after the sender's last step, and before this callback
            self._start_sender()

    async def _send_all(self) -> None:
        with self._node.sessions.unattended():  # the device writes, whoever is signed in
            while self._waiting:
                group, size = self._next_group()
                body = MapWrites(group[0].owner, group[0].name, tuple(each.write for each in group))
                try:
                    receipt = await self._allowance.submit(body, size)
                except Exception as error:  # it belongs to the callers
                    self._fail_all(error)
                else:
                    self._finish(group, receipt)

    def _next_group(self) -> tuple[list[_Waiting], int]:
        """The first writes that fit one transaction, and their size."""
        first = self._waiting[0]
        group: list[_Waiting] = []
        size = 0
        for each in self._waiting:
            is_alike = each.name == first.name and each.owner == first.owner
            with_it = size + _size_of(each.write)
            is_full = len(group) == GROUP_WRITES_MAX or (group and with_it > GROUP_BYTES_MAX)
            if is_full or not is_alike:
                break
            group.append(each)
            size = with_it
        return group, size

    def _finish(self, group: list[_Waiting], receipt: Receipt) -> None:
        for each in group:
            self._waiting.popleft()
            if self._newest.get((each.name, each.write.key)) is each.write:
                del self._newest[each.name, each.write.key]
            if not each.stored.done():
                each.stored.set_result(receipt)

    def _fail_all(self, error: BaseException) -> None:
        """Refuse every waiting write: a later one may rest on one that was not stored."""
        for each in self._waiting:
            if not each.stored.done():
                each.stored.set_exception(error)
        self._waiting.clear()
        self._newest.clear()


def _size_of(write: KeyWrite) -> int:
    """Return an upper bound of the bytes that a write takes in its transaction."""
    texts = sum(len(each) + 3 for each in (write.key.encode(), *write.changed))
    return _WRITE_BYTES + texts + len(write.value) + _SEEN_BYTES * len(write.seen)
