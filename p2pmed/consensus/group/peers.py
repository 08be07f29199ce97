"""What a member knows of its peers: whether they are there, and how far."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from typing import Final

from p2pmed.consensus.group.formats import Heartbeat, IndexedHeartbeat
from p2pmed.values import MutableStruct, Value

SILENT_TICKS: Final = 4
"""Ticks without a message after which a peer no longer counts as active."""


class Progress(Value, kw_only=True):
    """How far one member or learner is, by its last heartbeat; from ``Member.progress``."""

    is_learner: bool
    """Whether it only follows the log."""
    is_active: bool
    """Whether it was heard within about 20 heartbeats."""
    is_caught_up: bool
    """Whether it is active, and has all that the asked member had about 20 heartbeats ago."""
    index: int | None
    """The number of its last committed command; ``None`` until it is heard."""


class _Peer(MutableStruct):
    silent_ticks: int = 0
    heartbeat: Heartbeat | None = None


class PeerTable:
    """The peers that were heard, by address. Only those of the latest roster are kept."""

    def __init__(self) -> None:
        self._peers: dict[int, _Peer] = {}
        self._heights = deque([0], SILENT_TICKS)
        """This member's height at its last ticks."""

    def heard(self, address: int) -> None:
        """Note that a message of this group has come."""
        if (peer := self._peers.get(address)) is None:
            self._peers[address] = _Peer()
        else:
            peer.silent_ticks = 0

    def note_heartbeat(self, address: int, heartbeat: Heartbeat) -> None:
        """Keep a peer's position."""
        if (peer := self._peers.get(address)) is not None:
            peer.heartbeat = heartbeat

    def tick(self, height: int) -> None:
        """Let one interval of heartbeats pass."""
        self._heights.append(height)
        for peer in self._peers.values():
            peer.silent_ticks += 1

    def forget(self, addresses: Iterable[int]) -> None:
        """Drop what is known of addresses that are gone, or have another key now."""
        for address in addresses:
            self._peers.pop(address, None)

    def is_active(self, address: int) -> bool:
        """Whether the peer was heard lately."""
        return address in self._peers and self._peers[address].silent_ticks < SILENT_TICKS

    def reported_leader(self, members: Iterable[int], epoch: int) -> int | None:
        """The leader that most of these peers name, of those that are active in ``epoch``."""
        beats = (self._peers[each].heartbeat for each in members if self.is_active(each))
        announced = (
            e.leader for e in beats if isinstance(e, IndexedHeartbeat) and e.epoch == epoch
        )
        named = [each for each in announced if each is not None]
        return max(named, key=named.count, default=None)

    def progress(self, address: int, *, is_learner: bool) -> Progress:
        """What is known of one peer."""
        peer, is_active = self._peers.get(address), self.is_active(address)
        heartbeat = peer.heartbeat if peer else None
        return Progress(
            is_learner=is_learner,
            is_active=is_active,
            is_caught_up=bool(is_active and heartbeat and heartbeat.height >= self._heights[0]),
            index=heartbeat.index if isinstance(heartbeat, IndexedHeartbeat) else None,
        )
