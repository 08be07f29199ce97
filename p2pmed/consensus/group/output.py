"""``Ready``, a member's output of writes, messages and commands, and the buffer that builds it."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, Final

from p2pmed.consensus.group.formats import VERSION, GroupMessage, encode
from p2pmed.values import Discreet, field

HEAD_BYTES: Final = 9
"""Each message begins with a mark, and the first eight bytes of its group's id."""
ENGINE, MEMBER = 0, 1
"""Whose message it is."""
_FIRST_MARKS: Final = b"EM"


def mark_of(kind: int, version: int) -> bytes:
    """The first byte of a message: a letter in version 1, and then the version and one bit."""
    return bytes([_FIRST_MARKS[kind] if version == 1 else 0x80 | version << 1 | kind])


MARKS: Final = {
    mark_of(kind, version): (kind, version)
    for version in range(1, VERSION + 1)
    for kind in (ENGINE, MEMBER)
}
"""The marks that this program reads."""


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
        self.group_tag = group[: HEAD_BYTES - 1]
        self.versions: dict[int, int] = {}
        """By address: the version of messages that a peer gets, if that is above 1."""
        self.admits: Callable[[int, bytes], bool] = lambda receiver, body: True
        """Whether a receiver's line has room for a message that will be repeated; may be set."""
        self.index = index
        """Number of the last command that the program has, or gets with the next ``Ready``."""
        self.store: dict[bytes, bytes | None] = {}
        self.send: list[tuple[int, bytes]] = []
        self.reads: list[Any] = []
        self._snapshot: bytes | None = None
        self._committed: list[bytes] = []

    def post(self, receivers: Iterable[int], message: GroupMessage) -> None:
        """Send one message to each receiver."""
        self.post_encoded(receivers, encode(message))

    def offer(self, receivers: Iterable[int], body: bytes, kind: int = MEMBER) -> None:
        """As ``post_encoded``, for a body that its sender repeats: a full line does not get it."""
        self.post_encoded([each for each in receivers if self.admits(each, body)], body, kind)

    def post_encoded(self, receivers: Iterable[int], body: bytes, kind: int = MEMBER) -> None:
        """Send one body to each receiver, marked with the version that this receiver reads."""
        made: dict[int, bytes] = {}
        for receiver in receivers:
            if (version := self.versions.get(receiver, 1)) not in made:
                made[version] = b"".join((mark_of(kind, version), self.group_tag, body))
            self.send.append((receiver, made[version]))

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
