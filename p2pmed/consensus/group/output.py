"""``Ready``, a member's output of writes, messages and commands, and the buffer that builds it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

from p2pmed.consensus.group.formats import GroupMessage, encode
from p2pmed.values import Discreet, field

HEAD_BYTES: Final = 9
"""Each message begins with a mark, and the first eight bytes of its group's id."""


class Ready(Discreet, kw_only=True):
    """What a step of a ``Member`` asks for. Carry it out in this order, before the next step."""

    store: dict[bytes, bytes | None]
    """Rows to write atomically and durably; ``None`` deletes one."""
    send: list[tuple[int, bytes]]
    """Messages by receiver; they may be lost, repeated or reordered."""
    snapshot: bytes | None = None
    """A state, as it was given to ``compact``, that replaces yours."""
    committed: list[bytes]
    """Commands to apply; every member gets the same ones in the same order."""
    index: int = 0
    """How many commands your state holds after this; the last of ``committed`` has this number."""
    reads: list[Any] = field(default_factory=list)
    """Tokens of ``read`` calls that your state may answer now."""


class ReadyBuffer:
    """Collects a member's output for one step: disk writes, messages and committed commands."""

    def __init__(self, group: bytes, index: int) -> None:
        self.engine_head = b"E" + group[: HEAD_BYTES - 1]
        self.member_head = b"M" + group[: HEAD_BYTES - 1]
        self.index = index
        """Number of the last command that the program has, or gets with the next ``Ready``."""
        self.store: dict[bytes, bytes | None] = {}
        self.send: list[tuple[int, bytes]] = []
        self.reads: list[Any] = []
        self._snapshot: bytes | None = None
        self._committed: list[bytes] = []

    def post(self, receivers: Iterable[int], message: GroupMessage) -> None:
        """Send one message to each receiver."""
        raw = self.member_head + encode(message)
        self.send.extend((receiver, raw) for receiver in receivers)

    def commit(self, index: int, commands: list[bytes]) -> None:
        """Queue committed commands for the application, skipping those already delivered.

        The last of ``commands`` has the number ``index``.
        """
        if index > self.index:
            self._committed += commands[self.index - index :]
            self.index = index

    def restore(self, index: int, state: bytes) -> None:
        """Queue a snapshot for the application to load, unless its state is already that recent."""
        if index > self.index:
            self.index, self._snapshot, self._committed = index, state, []

    def take(self) -> Ready:
        """Return the collected output as a ``Ready``, and empty the buffer."""
        ready = Ready(
            store=self.store,
            send=self.send,
            snapshot=self._snapshot,
            committed=self._committed,
            index=self.index,
            reads=self.reads,
        )
        self.store, self.send, self.reads = {}, [], []
        self._snapshot, self._committed = None, []
        return ready
