"""What each side of a channel wants to hear of: a node that does not hold everything says so.

Its peers then tell and push it less, and compare with what it means to hold, so that it can be
found equal. Of a log that is left out it has the first entry, which says whose it is, and whatever
came while it was followed.

======================================  ====================================================
a page of a frontier with number 0      means
======================================  ====================================================
a log up to where it ends here          I want no more of it
a log up to ``NO_END``                  I want all of it again
no log                                  your last such page counts from here on
any logs, and that ``more`` follow      these hold a record that was opened to you: all such logs
======================================  ====================================================

A node that does not know such pages forgets them, as it forgets every page that it did not ask for,
and goes on telling everything; then nothing is taken for granted here either.

A peer may also ask to hear of its own part only (``replica/county_sync/whole_logs/filters.py``):
then it is told of the logs that are *shown* to it, and not even of the first entries of others.

Rule: a scope is the receiver's own word and harms nobody else. It lasts as long as the channel.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Container, Iterable, Mapping, Sequence
from typing import Final

from p2pmed.engine import Instant
from p2pmed.gossip.events import GossipEffect, LeavesOut, SendMessage
from p2pmed.gossip.frontier import Clipped, LogTable, PeerFrontier
from p2pmed.gossip.messages import BUCKETS, PAGE_LOGS_MAX, Frontier, mark
from p2pmed.gossip.places import named
from p2pmed.gossip.sources import REQUEST_NOTHING, SCOPE_MS
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import AUTHOR_LOGS_MAX
from p2pmed.values import MutableStruct

NO_END: Final = 2**53
LEFT_OUT_MAX: Final = 4_096
"""Logs that one peer may leave out; it is told of the others as everybody is."""
REPEAT_MS: Final = 60_000
NEW_MS: Final = 1_000
"""Between a log's first entry here and a word to peers about it: others come with it."""


class _Unconfirmed(MutableStruct):
    """The changes of this node's scope that were sent to a peer, and may have been lost."""

    wanted: dict[LogKey, int]
    pages: int = 0
    due: Instant | None = None


class _UnannouncedLogs:
    """The logs whose growth a peer is not told of."""

    def __init__(self, view: Clipped) -> None:
        self._view = view

    def __contains__(self, log_key: object) -> bool:
        view = self._view
        return log_key in view.limits or (view.shown is not None and log_key not in view.shown)


class Scopes:
    """Ours, and those of peers. ``arriving(lane)`` is ``REQUEST_NOTHING`` for a log left out
    here."""

    def __init__(self, table: LogTable, arriving: Callable[[LogKey], int]) -> None:
        self.views: dict[bytes, Clipped] = {}
        """Our table as peers want to hear of it, where that is not all."""
        self.scoped = False
        """Whether this node leaves anything out."""
        self._table = table
        self._arriving = arriving
        self._out: dict[LogKey, int] = {}
        """What peers were told that we leave out, and where it ends here."""
        self._heeding: dict[bytes, None] = {}
        """Peers that said to have heard of it."""
        self.opened: dict[bytes, dict[LogKey, int]] = {}
        """By peer: logs that it said to hold what was opened to this node's place, and how far."""
        self._unconfirmed: dict[bytes, _Unconfirmed] = {}
        self._look_at = Instant(0)

    def view(self, peer: bytes) -> LogTable | Clipped:
        """What ``peer`` is told that we hold."""
        return self.views.get(peer, self._table)

    def wanted_by(self, peer: bytes) -> Iterable[LogKey]:
        """The logs of whose growth ``peer`` is told."""
        view = self.views.get(peer)
        author_logs = self._table.numbers if view is None or view.shown is None else view.shown
        return (log_key for log_key in author_logs if log_key not in self.hidden(peer))

    def hidden(self, peer: bytes) -> Mapping[LogKey, int]:
        """Logs that ``peer`` no longer wants."""
        view = self.views.get(peer)
        return view.limits if view else {}

    def untold(self, peer: bytes) -> Container[LogKey]:
        """Logs that ``peer`` no longer wants, or that are not shown to it."""
        view = self.views.get(peer)
        return _UnannouncedLogs(view) if view else ()

    def is_partial(self, peer: bytes) -> bool:
        """Whether ``peer`` is told only of the logs that are shown to it."""
        return peer in self.views and self.views[peer].shown is not None

    def shown_authors(self, peer: bytes) -> Collection[bytes] | None:
        """The devices whose logs are shown to ``peer``; ``None`` if it is told of all."""
        return self.views[peer].authors if self.is_partial(peer) else None

    def show(
        self, peer: bytes, author_logs: Sequence[LogKey] | None, mirror: PeerFrontier
    ) -> list[GossipEffect]:
        """Tell ``peer`` of these logs from now on, and of those it holds; ``None``: of all."""
        view = self.views.get(peer) or self.views.setdefault(peer, Clipped(self._table))
        if author_logs is None:
            view.show_only(None)
            return []  # the next ping's digest makes it ask
        if view.shown is None:
            view.show_only(() if mirror.empty else filter(mirror.get, self._table.numbers))
        assert view.shown is not None
        new = [log_key for log_key in dict.fromkeys(author_logs) if log_key not in view.shown]
        del new[max(0, AUTHOR_LOGS_MAX - len(view.shown)) :]
        for log_key in new:
            view.shown[log_key] = view.authors[log_key.author] = None
            view.touch(log_key)
        ends = (
            (log_key, self._table.get(log_key)) for log_key in new if log_key not in view.limits
        )
        return [SendMessage(peer, some, control=True) for some in named([e for e in ends if e[1]])]

    def left_out(self, peer: bytes) -> Mapping[LogKey, int | None]:
        """Logs that the two have not in common but for their first entries."""
        return {**self.hidden(peer), **(self._out if peer in self._heeding else {})}

    def up(self, peer: bytes) -> list[GossipEffect]:
        """A channel opened; what is found out later all peers are told at once, by ``turn``."""
        return self._say(peer, self._out) if self._out else []

    def down(self, peer: bytes) -> None:
        """It is gone."""
        self.views.pop(peer, None)
        self._heeding.pop(peer, None)
        self.opened.pop(peer, None)
        self._unconfirmed.pop(peer, None)

    def is_opened(self, log_key: LogKey) -> bool:
        """Whether a peer says that this log holds what was opened to this node's place."""
        return any(log_key in author_logs for author_logs in self.opened.values())

    def heard(self, peer: bytes, page: Frontier, mirror: PeerFrontier) -> list[GossipEffect]:
        """A page with number 0."""
        if page.more:
            self.opened[peer] = {each.log_key: each.next_seq for each in page.author_logs}
            self.stir()
            return []
        if not page.author_logs:
            self._heeding[peer] = None
            self._confirm(peer)
            for log_key, end in self._out.items():
                if mirror.get(log_key) > end:
                    mirror.put(log_key, end)
            return []
        view = self.views.setdefault(peer, Clipped(self._table))
        again = []
        for each in page.author_logs:
            if each.next_seq == NO_END:
                view.limit(each.log_key, None)
                again.append(each.log_key)
            elif len(view.limits) < LEFT_OUT_MAX:
                view.limit(each.log_key, each.next_seq)
        if not view.limits and view.shown is None:
            del self.views[peer]
        ends = [
            (log_key, self._table.get(log_key)) for log_key in again if self._table.get(log_key)
        ]
        haves = [SendMessage(peer, some, control=True) for some in named(ends)]
        return [*self._say(peer, {}), *haves, _announcement(peer, view.limits)]

    def stir(self) -> None:
        """A ledger moved on, or the node woke anyway: look soon what is left out now."""
        self._look_at = Instant(0)

    def grew(self, log_key: LogKey, now: Instant, *, new: bool) -> None:
        """A log became longer here."""
        for view in self.views.values():
            view.touch(log_key)
        if new and self.scoped:
            self._look_at = min(self._look_at, Instant(now + NEW_MS))

    def deadline(self) -> Instant | None:
        """When to look what is left out."""
        return self._look_at if self.scoped else None

    def turn(self, peers: Sequence[bytes], now: Instant) -> list[GossipEffect]:
        """Tell peers what has come into the scope, or is found to be outside."""
        if not self.scoped or now < self._look_at:
            return []
        self._look_at = Instant(now + SCOPE_MS)
        before, self._out = self._out, self._found()
        changes = {log_key: end for log_key, end in self._out.items() if before.get(log_key) != end}
        changes |= {log_key: NO_END for log_key in before if log_key not in self._out}
        repeated = self._repeat(now)
        if not changes:
            return repeated
        said = [effect for peer in peers for effect in self._say(peer, changes)]
        return [*repeated, *said, _announcement(None, self._out)]

    def _confirm(self, peer: bytes) -> None:
        if sent := self._unconfirmed.get(peer):
            sent.pages -= 1
            if not sent.pages:
                del self._unconfirmed[peer]

    def _repeat(self, now: Instant) -> list[GossipEffect]:
        """Send unconfirmed pages again: a peer that missed one never names the logs shared here."""
        effects: list[GossipEffect] = []
        for peer, sent in list(self._unconfirmed.items()):
            sent.due = sent.due or Instant(now + REPEAT_MS)
            if sent.due <= now:
                effects += self._say(peer, self._unconfirmed.pop(peer).wanted)
        return effects

    def _found(self) -> dict[LogKey, int]:
        author_logs = (
            log_key for number in range(BUCKETS) for log_key in self._table.log_keys_of(number)
        )
        return {
            log_key: self._table.get(log_key)
            for log_key in author_logs
            if self._arriving(log_key) == REQUEST_NOTHING
        }

    def _say(self, peer: bytes, wanted: Mapping[LogKey, int]) -> list[GossipEffect]:
        marks = [mark(*each) for each in wanted.items()]
        pages = [marks[at : at + PAGE_LOGS_MAX] for at in range(0, len(marks), PAGE_LOGS_MAX)]
        if pages:
            sent = self._unconfirmed.setdefault(peer, _Unconfirmed({}))
            sent.wanted.update(wanted)
            sent.pages += len(pages)
        same = bytes(BUCKETS // 8)
        return [
            SendMessage(peer, Frontier(0, tuple(page), False, same), control=True)
            for page in pages or [[]]
        ]


def opened_page(ends: Mapping[LogKey, int]) -> Frontier:
    """Tells a peer all logs that hold what was opened to its place."""
    return Frontier(0, tuple(mark(*each) for each in ends.items()), True, bytes(BUCKETS // 8))


def _announcement(peer: bytes | None, author_logs: Iterable[LogKey]) -> GossipEffect:
    return LeavesOut(peer, frozenset(log_key.author for log_key in author_logs))
