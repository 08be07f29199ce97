"""Before a silent peer's channel is given up, others of the cell are asked whether they hear it.

=======================================  ======================================================
what they say                            what follows
=======================================  ======================================================
one hears it                             it lives: our channel is broken, and is replaced now
they do not hear it either               each such word shortens the wait (Lifeguard)
nothing                                  the full wait, ``SUSPECT_STRETCH`` times the shortest
=======================================  ======================================================

Rule: any message of the peer ends the suspicion. In the end a channel is gone, never a member.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from p2pmed.engine import Instant, Rng
from p2pmed.gossip.events import SendMessage
from p2pmed.gossip.overlay_messages import SILENCE_MS_MAX, Probe
from p2pmed.limits import CELL_MAX, PEER_SILENT_MS
from p2pmed.values import MutableStruct

PROBES: Final = 3
"""Others asked."""
SUSPECT_STRETCH: Final = 6
QUESTION: Final = -2
NEVER_SEEN: Final = -1

_SHORTEST: Final = ((10, 4_000), (32, 6_000), (CELL_MAX, 7_200))
"""4 s times the decimal logarithm of the cell's size, at least 1."""
_SHORTENED: Final = {1: (0, 100), 2: (0, 63, 100), 3: (0, 50, 79, 100)}
"""By others asked and in agreement: percent of the way from the longest to the shortest wait,
``log(agreeing + 1) / log(asked + 1)`` as in memberlist."""


def suspect_ms(size: int, requested: int, agreeing: int) -> int:
    """How long a silent peer of a cell of ``size`` is suspected before its channel is closed."""
    shortest = next((ms for most, ms in _SHORTEST if size <= most), _SHORTEST[-1][1])
    longest = SUSPECT_STRETCH * shortest
    return longest - (longest - shortest) * _SHORTENED[requested][agreeing] // 100


class _Suspicion(MutableStruct):
    since: Instant
    size: int
    asked: dict[bytes, None]
    """Who has not answered yet."""
    count: int
    due: Instant
    agreeing: int = 0

    def settle(self) -> None:
        """Work out when to give up."""
        self.due = Instant(self.since + suspect_ms(self.size, self.count, self.agreeing))


class Probes:
    """The suspicions of one node: at most one for each peer."""

    def __init__(self, rng: Rng) -> None:
        self._rng = rng
        self._suspicions: dict[bytes, _Suspicion] = {}

    def __len__(self) -> int:
        return len(self._suspicions)

    def silent(self, peer: bytes, others: Sequence[bytes], now: Instant) -> list[SendMessage]:
        """Ask about ``peer``, once. Without anybody to ask it is given up in the next turn."""
        if peer in self._suspicions:
            return []
        left = [each for each in others if each != peer]
        requested: dict[bytes, None] = {}
        while left and len(requested) < PROBES:
            requested[left.pop(self._rng.randint(0, len(left) - 1))] = None
        suspicion = _Suspicion(now, len(others) + 1, requested, len(requested), due=now)
        if requested:
            suspicion.settle()
        self._suspicions[peer] = suspicion
        return [SendMessage(each, Probe(peer, QUESTION), control=True) for each in requested]

    def heard(self, peer: bytes) -> None:
        """It spoke, or its channel is gone."""
        self._suspicions.pop(peer, None)

    def answered(self, translator: bytes, message: Probe, now: Instant) -> None:
        """One of those asked told what it hears."""
        suspicion = self._suspicions.get(message.peer)
        if suspicion is None or translator not in suspicion.asked:
            return
        del suspicion.asked[translator]
        if 0 <= message.heard_ms < PEER_SILENT_MS // 2:
            suspicion.due = now  # a new channel will do what this one does not
        else:
            suspicion.agreeing += 1
            suspicion.settle()

    def given_up(self, now: Instant) -> list[bytes]:
        """Peers whose channel is to be closed."""
        return [peer for peer, each in self._suspicions.items() if each.due <= now]

    def deadline(self) -> Instant | None:
        """When the next is given up."""
        if not self._suspicions:
            return None
        return min(each.due for each in self._suspicions.values())


def answer(peer: bytes, heard_ms: int | None) -> Probe:
    """What we say of ``peer``; ``None``: it is not connected."""
    return Probe(peer, NEVER_SEEN if heard_ms is None else min(heard_ms, SILENCE_MS_MAX))
