"""Which neighbours bring news: these are kept, whoever else clings to a place.

A neighbour that answers every ping and hands nothing on looks just like an honest one at the edge,
to whom we are the only source. So nobody is punished for bringing nothing. But the ``KEPT`` that
lately brought most are never asked to leave, and where no place is left, who brings least makes
room. A node among free-riders asks a random member a minute (``views.py``); the first that has
news for it stays.

Rule: *news* is an entry of which the peer told, or which it gave, before it was durable here: an
echo of our own words is none. A peer that claims what it cannot give is worth nothing until it
has given something that lasted (``wants.py``). Merit fades, so that an honest past buys little.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from p2pmed.engine import Instant
from p2pmed.values import MutableStruct

FADE_MS: Final = 300_000
"""In which merit halves."""
MERIT_MAX: Final = 1_024
"""Fades to nothing in under an hour."""
KEPT: Final = 2
"""One way for news to come, and one more for when that is cut."""


class Neighbour(MutableStruct):
    """One of the active view."""

    since: Instant
    eager: bool = False
    """Whether entries are relayed to it (``tree.py``)."""


class Duty:
    """What connected peers brought lately; entries of one peer for each channel."""

    def __init__(self) -> None:
        self._merits: dict[bytes, tuple[int, Instant]] = {}

    def __len__(self) -> int:
        return len(self._merits)

    def brought(self, peer: bytes, now: Instant) -> None:
        """News came true of which ``peer`` had told, or which it gave."""
        merit = self.merit(peer, now)
        since = self._merits[peer][1] if merit else now
        faded = (now - since) // FADE_MS * FADE_MS
        self._merits[peer] = min(merit + 1, MERIT_MAX), Instant(since + faded)

    def merit(self, peer: bytes, now: Instant) -> int:
        """How much it brought, faded."""
        merit, since = self._merits.get(peer, (0, now))
        return merit >> min((now - since) // FADE_MS, MERIT_MAX)

    def down(self, peer: bytes) -> None:
        """Its channel is gone."""
        self._merits.pop(peer, None)


def best(peers: Iterable[bytes], merit: Callable[[bytes], int]) -> list[bytes]:
    """The few of ``peers`` that are kept: who brought most, of those who brought anything."""
    useful = [peer for peer in peers if merit(peer)]
    return sorted(useful, key=merit, reverse=True)[:KEPT]
