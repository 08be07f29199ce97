"""Fresh entries out: the author pushes to every peer once, everybody tells what grew.

A cell is a full mesh, so one hop reaches all and no payload travels twice. A relay is not a
push: a receiver says ``Have``, and whoever is not connected to the author asks one of those
who have it, at once (``antientropy.py``). So a payload is sent again only on request.

Rule: a push must connect to what the peer holds or has in flight; otherwise it would be thrown
away over there. A peer whose queue overflowed gets no push until it speaks again.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Sequence
from itertools import groupby
from typing import Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.gossip.events import SendMessage
from p2pmed.gossip.messages import Have, HaveAt, Push
from p2pmed.gossip.places import GrowthEncoder, named
from p2pmed.ledger.transaction import LogKey, batches

HAVE_MS_PER_PEER: Final = 1
"""Between two ``Have`` to all, times peers: 3 ms in a mesh of four, 63 ms in a full cell.

The first after a pause leaves at once. Each costs a message per peer, hence the factor.
"""
HAVE_LATE_MS: Final = 100
"""The longest wait of a ``Have`` that nobody needs now: a heartbeat, a tenth of an election."""


class Broadcast:
    """What is in flight to whom, and which lanes to tell of."""

    def __init__(self, me: bytes) -> None:
        self._me = me
        self._pushed: dict[bytes, dict[LogKey, int]] = {}
        """Per peer: where our own lanes end with what is in flight."""
        self._behind: dict[bytes, None] = {}
        self._grown: dict[LogKey, None] = {}
        self._announced_at: Instant | None = None
        self._due: Instant | None = None

    def up(self, peer: bytes) -> None:
        """A channel opened, with nothing in flight."""
        self._pushed[peer] = {}
        self._behind.pop(peer, None)

    def down(self, peer: bytes) -> None:
        """The channel is gone, and what was in flight with it."""
        self._pushed.pop(peer, None)
        self._behind.pop(peer, None)

    def refused(self, peer: bytes) -> None:
        """The peer's queue was full: what is in flight there is unknown."""
        if peer in self._pushed:
            self._pushed[peer].clear()
            self._behind[peer] = None

    def spoke(self, peer: bytes) -> None:
        """The peer's ping came: it is alive and has told what it holds."""
        self._behind.pop(peer, None)

    def behind(self, peer: bytes) -> bool:
        """Whether pushes to ``peer`` pause."""
        return peer in self._behind

    def grew(
        self, author_logs: Sequence[tuple[LogKey, int]], now: Instant, *, can_wait: bool
    ) -> None:
        """These lanes are to be told of."""
        for log_key, _ in author_logs:
            self._grown[log_key] = None
        pause = HAVE_MS_PER_PEER * len(self._pushed)
        soonest = 0 if self._announced_at is None else self._announced_at + pause
        due = max(soonest, now + HAVE_LATE_MS) if can_wait else soonest
        self._due = earliest_deadline(self._due, Instant(due))

    def pushes(
        self,
        entries: Sequence[tuple[LogKey, int, bytes]],
        holds: Callable[[bytes, LogKey], int],
        relayed: Container[bytes] = (),
    ) -> list[SendMessage]:
        """Push our own among ``entries`` to every peer whose log they connect to.

        Peers in ``relayed`` get them down the tree (``tree.py``).
        """
        effects: list[SendMessage] = []
        own = [each for each in entries if each[0].author == self._me]
        for log_key, group in groupby(own, key=lambda each: each[0]):
            run = list(group)
            start, raws = run[0][1], [raw for _, _, raw in run]
            pushes = _batches(raws)
            for peer, pushed in self._pushed.items():
                expected = max(holds(peer, log_key), pushed.get(log_key, 0))
                if (
                    peer in relayed
                    or peer in self._behind
                    or not start <= expected <= start + len(raws)
                ):
                    continue
                pushed[log_key] = start + len(raws)
                todo = pushes if expected == start else _batches(raws[expected - start :])
                effects += [SendMessage(peer, push, control=False) for push in todo]
        return effects

    def haves(
        self,
        next_seq: Callable[[LogKey], int],
        now: Instant,
        hidden: Callable[[bytes], Container[LogKey]] = lambda peer: (),
        wording: Callable[[bytes], GrowthEncoder] = lambda peer: named,
    ) -> list[SendMessage]:
        """Tell all peers of all that grew, but for what they do not want to hear of.

        Always before a ping, so that its digest fits.
        """
        if not self._grown:
            return []
        grown = [(log_key, next_seq(log_key)) for log_key in self._grown]
        self._grown.clear()
        self._announced_at, self._due = now, None
        said: dict[GrowthEncoder, Sequence[Have | HaveAt]] = {}
        effects = []
        for peer in self._pushed:
            words, left_out = wording(peer), hidden(peer)
            if left_out:
                announced = words([each for each in grown if each[0] not in left_out])
            else:
                announced = said.get(words) or said.setdefault(words, words(grown))
            effects += [SendMessage(peer, each, control=True) for each in announced]
        return effects

    def due(self, now: Instant) -> bool:
        """Whether it is time for ``haves``."""
        deadline = self.deadline()
        return deadline is not None and deadline <= now

    def deadline(self) -> Instant | None:
        """When to tell what grew; ``None`` if nothing did."""
        return self._due if self._grown else None


def _batches(raws: Sequence[bytes]) -> list[Push]:
    return [Push(batch) for batch in batches(raws)]
