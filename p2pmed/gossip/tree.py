"""Plumtree: entries travel down a tree of eager links, words of them over all others.

Theory of operation. To an *eager* neighbour is relayed what grows here. Over every link, eager or
*lazy*, goes ``Have`` (the papers' IHAVE), which anti-entropy keeps in any case. If an entry that
was told of does not come in time, it is fetched with ``Want``, from the disk of whoever told,
however old it is; and ``Graft`` makes that link eager. So a broken tree mends itself where it is
broken. Whoever gets an entry a second time answers ``Prune``, and both ends call the link lazy.

In the paper all links begin as eager, so the first entry floods them all. Here they begin as lazy,
and a node without an eager one grafts the first that it gets: a node that joins is a new leaf.

===================  ===========================================================================
event                what follows
===================  ===========================================================================
neighbours change    if none is eager, the oldest gets ``Graft``
something grew       ``Relay`` to eager neighbours that hold all before it, but its source
``Relay``, all old   the link becomes lazy, ``Prune`` goes back, nothing is decoded
``Prune``            the link becomes lazy
``Graft``            the link becomes eager
a ``Want`` is sent   if the link is lazy: it becomes eager, ``Graft`` goes first
===================  ===========================================================================

Rule: an entry is relayed only to neighbours that can append it. What a neighbour lacks before it,
it fetches.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from p2pmed.gossip.duty import Neighbour
from p2pmed.gossip.events import SendMessage
from p2pmed.gossip.messages import WANT_RANGES_MAX, LogRange
from p2pmed.gossip.overlay_messages import Graft, Prune, Relay
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BATCH_BYTES_MAX, BATCH_ENTRIES_MAX

GRAFT_MS_MIN: Final = 80
GRAFT_MS_MAX: Final = 5_000
"""Bounds on the wait for an entry that a neighbour told of."""

RELAYED_LOGS_MAX: Final = 1_024
"""Lanes of which a neighbour's place with what is in flight is known; then only what it said."""

Run = tuple[LogKey, int, list[bytes]]
"""Entries of one lane in a row, and the seq of the first."""


def graft_ms(slowest_ms: int) -> int:
    """How long to wait for an entry that may come over any branch (Plumtree's time-out).

    ``slowest_ms`` is the way to the slowest neighbour and back.
    """
    return max(GRAFT_MS_MIN, min(2 * slowest_ms, GRAFT_MS_MAX))


class Tree:
    """What this node relays to its neighbours. ``neighbours`` is the active view."""

    def __init__(self, neighbours: Mapping[bytes, Neighbour]) -> None:
        self._neighbours = neighbours
        self.relayed: dict[bytes, dict[LogKey, int]] = {}
        """Per neighbour: where lanes end with what is in flight."""

    def down(self, peer: bytes) -> None:
        """The channel is gone, and what was in flight with it."""
        self.relayed.pop(peer, None)

    def relays(
        self,
        entries: Sequence[tuple[LogKey, int, bytes]],
        source: bytes | None,
        holds: Callable[[bytes, LogKey], int],
        behind: Callable[[bytes], bool],
    ) -> list[SendMessage]:
        """Hand on what became durable here, thanks to ``source``."""
        eager = [
            peer
            for peer, each in self._neighbours.items()
            if each.eager and peer != source and not behind(peer)
        ]
        if not eager:
            return []
        runs = list(_runs(entries))
        packed: dict[tuple[int, ...], list[Relay]] = {}
        effects = []
        for peer in eager:
            relayed = self.relayed.setdefault(peer, {})
            if len(relayed) > RELAYED_LOGS_MAX:
                relayed.clear()
            fitting = []
            for number, (log_key, start, raws) in enumerate(runs):
                expected = max(holds(peer, log_key), relayed.get(log_key, 0))
                if start <= expected < start + len(raws):
                    fitting.append(number)
                    relayed[log_key] = start + len(raws)
            chosen = tuple(fitting)
            if chosen and chosen not in packed:
                packed[chosen] = list(_pack([runs[number] for number in chosen]))
            effects += [SendMessage(peer, relay, control=False) for relay in packed.get(chosen, ())]
        return effects

    def branch(self) -> list[SendMessage]:
        """Neighbours came or went: see that there is an eager one, if there is any."""
        if not self._neighbours or any(each.eager for each in self._neighbours.values()):
            return []
        return self.wanted(next(iter(self._neighbours)))

    def repeated(self, peer: bytes) -> list[SendMessage]:
        """All that ``peer`` relayed was here: another link is the better branch."""
        self.pruned(peer)
        return [SendMessage(peer, Prune(), control=True)]

    def pruned(self, peer: bytes) -> None:
        """``peer`` gets entries over a better branch."""
        if peer in self._neighbours:
            self._neighbours[peer].eager = False

    def grafted(self, peer: bytes) -> None:
        """``peer`` wants entries over this branch."""
        if peer in self._neighbours:
            self._neighbours[peer].eager = True

    def wanted(self, peer: bytes) -> list[SendMessage]:
        """Something has to be fetched from ``peer``: let the link be a branch."""
        neighbour = self._neighbours.get(peer)
        if neighbour is None or neighbour.eager:
            return []
        neighbour.eager = True
        return [SendMessage(peer, Graft(), control=True)]


def _runs(entries: Sequence[tuple[LogKey, int, bytes]]) -> Iterator[Run]:
    """Entries as they came, cut where the lane changes or a seq is left out."""
    run: Run | None = None
    for log_key, seq, raw in entries:
        if run is not None and run[0] == log_key and run[1] + len(run[2]) == seq:
            run[2].append(raw)
            continue
        if run is not None:
            yield run
        run = (log_key, seq, [raw])
    if run is not None:
        yield run


def _pack(runs: Sequence[Run]) -> Iterator[Relay]:
    """As few messages as their bounds allow."""
    ranges: list[LogRange] = []
    entries: list[bytes] = []
    size = 0
    for log_key, start, raws in runs:
        begun = start
        for seq, raw in enumerate(raws, start):
            crowded = len(entries) >= BATCH_ENTRIES_MAX or len(ranges) >= WANT_RANGES_MAX
            if entries and (crowded or size + len(raw) > BATCH_BYTES_MAX):
                if seq > begun:
                    ranges.append(LogRange(log_key.author, log_key.incarnation, begun, seq))
                yield Relay(tuple(ranges), tuple(entries))
                ranges, entries, size, begun = [], [], 0, seq
            entries.append(raw)
            size += len(raw)
        ranges.append(LogRange(log_key.author, log_key.incarnation, begun, start + len(raws)))
    if entries:
        yield Relay(tuple(ranges), tuple(entries))
