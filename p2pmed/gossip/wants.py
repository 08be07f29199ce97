"""Fetching what we lack: which range, of whom, when again.

Rules: one request in flight per peer, and a lane in at most one; oldest entries first; the next
request for a lane waits for the flush of what the last one brought. A want lives as long as its
channel and is never stored, so that a cut costs at most the parts in flight.

A peer that claims what it cannot give wastes its own slot only: its failures push it behind
every other holder of the lane, and it rests for longer and longer.

How much is asked for at once, and how long it is waited for, follows the line (``sources.py``);
what is here of an entry that a cut interrupted is not asked for again (``slices.py``).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from heapq import heapify, heappop, heappush
from itertools import islice
from typing import Final

from p2pmed.engine import Instant
from p2pmed.gossip.events import DropPeer, GossipEffect, Ingest, SendMessage
from p2pmed.gossip.frontier import LogTable, PeerFrontier
from p2pmed.gossip.messages import (
    WANT_RANGES_MAX,
    Entries,
    LogRange,
    More,
    Part,
    Resume,
    Slice,
    Want,
)
from p2pmed.gossip.scopes import NO_END
from p2pmed.gossip.slices import Slices
from p2pmed.gossip.sources import REQUEST_FIRST, REQUEST_NOTHING, SCOPE_MS, Request, Source
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import AUTHOR_LOGS_MAX, FAR_BULK_MS, PEER_SILENT_MS, PEERS_MAX, WANT_ENTRIES_MAX
from p2pmed.values import MutableStruct

LINES_MAX: Final = 4 * PEERS_MAX
"""Peers whose line is remembered, so that the next channel goes on where the last was cut."""

SETTLE_MS: Final = 1_000
SETTLE_MS_MAX: Final = 60_000
"""Between an answer and asking again for its lane, if it did not grow (a fork, junk)."""

HOLD_MS: Final = 200
HOLDS_MAX: Final = 20
"""Entries that came are checked and flushed before more of their lane is asked for; a slow
machine may take seconds for it, and would be made slower by getting them twice."""

SHOWN_MAX: Final = 1_000_000
"""Missing entries of one log that are believed for an estimate."""

SCAN_LOGS_MAX: Final = 512
"""Lanes looked at in one step; the others keep their turn."""


class _MissingTail(MutableStruct):
    """A lane that somebody says goes further than ours."""

    due: Instant
    fails: int = 0
    """Answers in a row after which it had not grown."""
    asked: bool = False
    """In a request in flight."""
    answered_by: bytes | None = None
    """Who answered last, until the lane grows."""
    came_to: int = 0  # where the log ends once all that was answered is flushed
    held: int = 0
    """How often asking was put off because entries of the lane were on their way."""


class Wants:
    """The lanes we lack, and the requests for them."""

    def __init__(
        self,
        table: LogTable,
        mirrors: Mapping[bytes, PeerFrontier],
        arriving: Callable[[LogKey], int] = lambda log_key: 0,
    ) -> None:
        self._table = table
        self._arriving = arriving
        self.ceiling: Callable[[LogKey], int] = lambda log_key: NO_END
        """The seq below which a log is fetched; may be set."""
        self._mirrors = mirrors
        self.is_far: Callable[[bytes], bool] = lambda _: False
        self._sources: dict[bytes, Source] = {}
        self._lines: dict[bytes, tuple[int, dict[LogKey, int]]] = {}
        """By peer that was connected once: the bytes of a part that fitted its line, and how far
        it said to hold what we were fetching."""
        self._slices = Slices()
        self._missing_tails: dict[LogKey, _MissingTail] = {}
        self._timers: list[tuple[Instant, LogKey]] = []
        self.ready: dict[LogKey, None] = {}
        """Lanes that are due; these wait for a peer that is free."""
        self._last = 0
        self._switched_at = Instant(0)

    def __len__(self) -> int:
        return len(self._missing_tails)

    def missing(self, peer: bytes | None = None) -> int:
        """Entries that peers, or one of them, say they hold and that are not here."""
        return sum(count for _, count in self.missing_by_log(peer))

    def missing_by_log(self, peer: bytes | None = None) -> Iterator[tuple[LogKey, int]]:
        """Yield each log with the number of entries that peers hold and this node lacks."""
        peers = self._sources if peer is None else (peer,)
        for log_key in self._missing_tails:
            if self._arriving(log_key) >= 0:
                claimed = max((self._claimed(each, log_key) for each in peers), default=0)
                yield log_key, max(0, min(claimed - self._table.get(log_key), SHOWN_MAX))

    def fails(self, peer: bytes) -> int:
        """How often in a row it did not give what it claims to hold."""
        return self._sources[peer].failures

    def up(self, peer: bytes) -> None:
        """A channel opened: go on with what was being fetched when the last one was cut.

        That costs a question if the peer has lost it meanwhile, and is no claim of the peer's.
        """
        self._sources[peer] = source = Source()
        source.part_bytes, source.hopes = self._lines.pop(peer, (source.part_bytes, {}))
        for log_key in source.hopes:
            self.lack(log_key, Instant(0))

    def down(self, peer: bytes, foreign: Sequence[LogKey], now: Instant) -> None:
        """The channel is gone; what it was asked for is free for others at once.

        ``foreign`` lanes that it alone named were perhaps invented: they go with it.
        """
        source = self._sources.pop(peer, None)
        if source:
            requested = source.request.ranges if source.request else ()
            hopes = {each.log_key: each.end for each in requested}
            self._lines[peer] = source.part_bytes, hopes or source.hopes
            if len(self._lines) > LINES_MAX:
                del self._lines[next(iter(self._lines))]
            self._give_back(requested, now)
        for log_key in foreign:
            if not any(mirror.get(log_key) for mirror in self._mirrors.values()):
                self._missing_tails.pop(log_key, None)
                self.ready.pop(log_key, None)
        if not self._sources:
            self._missing_tails.clear()
            self._timers.clear()
            self.ready.clear()

    def lack(self, log_key: LogKey, due: Instant) -> None:
        """Somebody holds more of ``log_key``; ask from ``due`` on, or sooner if so settled."""
        missing = self._missing_tails.get(log_key)
        if missing is None:
            self._missing_tails[log_key] = _MissingTail(due=due)
        elif missing.asked or log_key in self.ready or due >= missing.due or missing.answered_by:
            return
        self._wake_at(log_key, due)

    def grew(self, log_key: LogKey, goal: int, source: bytes | None, due: Instant) -> None:
        """``log_key`` grew here, thanks to ``source``; others claim up to ``goal``.

        If it grew by our own request, the next batch is due now; if by a push, more pushes
        may be on their way, and ``due`` is when to stop hoping.
        """
        if source in self._sources:
            self._sources[source].failures = 0
        if self._slices:
            self._slices.drop(log_key, self._table.get(log_key))
        missing = self._missing_tails.get(log_key)
        hopes = (each.hopes.get(log_key, 0) for each in self._sources.values())
        goal = max(goal, missing.came_to if missing else 0, *hopes)
        if goal <= self._table.get(log_key):
            self._missing_tails.pop(log_key, None)
            self.ready.pop(log_key, None)
            return
        if missing is None:
            self.lack(log_key, due)
        elif not missing.asked and self._table.get(log_key) >= missing.came_to:
            missing.fails = missing.held = 0
            now_due = missing.answered_by is not None
            missing.answered_by = None
            self._wake_at(log_key, Instant(0) if now_due else due)

    def answer(
        self, peer: bytes, message: Entries | Part | Slice, now: Instant
    ) -> list[GossipEffect]:
        """An answer came, or a part of it: hand it on, and ask for the next or free the slot."""
        source = self._sources[peer]
        request = source.find(message.request)
        part = 0 if isinstance(message, Entries) else message.part
        if request is None or part < request.part:
            return []
        if part > request.part:  # one was lost, and nothing connects any more
            return self._abandon(source, request, now)
        if isinstance(message, Slice):
            return self._sliced(peer, source, request, message, now)
        if sum(message.counts) != len(message.entries) or not request.count(message.counts):
            return [DropPeer(peer, "an answer that is not one to its question")]
        effects: list[GossipEffect] = []
        if message.entries:
            effects.append(Ingest(peer, message.entries))
        source.heard(request, sum(map(len, message.entries)), len(message.entries), now)
        return effects + self._go_on(peer, source, request, bool(message.entries), now)

    def _sliced(
        self, peer: bytes, source: Source, request: Request, message: Slice, now: Instant
    ) -> list[GossipEffect]:
        if not request.reach(message.log_key, message.seq):
            return [DropPeer(peer, "an answer that is not one to its question")]
        effects: list[GossipEffect] = []
        whole = self._slices.add(peer, message)
        if whole is not None:
            request.count((1,))
            effects.append(Ingest(whole[0], (whole[1],)))
        elif not self._slices.here(message.log_key, message.seq):
            return self._abandon(source, request, now)  # it continues another entry than ours
        source.heard(request, len(message.data), 0, now)
        return effects + self._go_on(peer, source, request, True, now)

    def _go_on(
        self, peer: bytes, source: Source, request: Request, brought: bool, now: Instant
    ) -> list[GossipEffect]:
        """After a part: ask for more of it, or end it."""
        if request is not source.request:
            if not request.under_way:
                source.late.remove(request)  # its lanes are with somebody else by now
            return []
        if brought and request.left > 0:
            return self._more(peer, source, request, now)
        source.request = None
        if not any(request.came):
            source.disappointed(now)
        self._settle(peer, request, now)
        return []

    def _abandon(self, source: Source, request: Request, now: Instant) -> list[GossipEffect]:
        """Stop taking in an answer, and ask for its lanes again."""
        if request is source.request:
            source.request = None
            self._give_back(request.ranges, now)
        else:
            source.late.remove(request)
        return []

    def turn(self, now: Instant) -> list[GossipEffect]:
        """Give up what took too long, and ask whoever is free for what is due."""
        for peer, source in self._sources.items():
            request = source.request
            if request is None or request.due > now:
                continue
            longest_ms = FAR_BULK_MS if self.is_far(peer) else PEER_SILENT_MS
            if now - request.heard_at < longest_ms and not self._has_other(peer, request):
                # Asking the only holder again would bring it twice.
                request.due = Instant(min(now + PEER_SILENT_MS, request.heard_at + longest_ms))
                continue
            source.request = None
            source.late.append(request)
            source.disappointed(now)
            self._give_back(request.ranges, now)
        self._switched_at = now
        self._wake(now)
        return self._send_request(now) if self.ready else []

    def _has_other(self, peer: bytes, request: Request) -> bool:
        """Whether somebody else could answer as well."""
        first = request.ranges[request.at]
        return any(
            mirror.get(first.log_key) > self._table.get(first.log_key)
            for other, mirror in self._mirrors.items()
            if other != peer
        )

    def deadline(self) -> Instant | None:
        """When a request is given up, a lane comes due, or a resting peer may be asked."""
        instants = [s.request.due for s in self._sources.values() if s.request]
        if self.ready:
            instants += [
                s.rest_until for s in self._sources.values() if s.rest_until > self._switched_at
            ]
        if self._timers:
            instants.append(self._timers[0][0])
        return min(instants, default=None)

    # --- asking ----------------------------------------------------------------------------

    def _send_request(self, now: Instant) -> list[GossipEffect]:
        free: dict[bytes, list[LogRange]] = {
            peer: []
            for peer, source in self._sources.items()
            if source.request is None and source.rest_until <= now
        }
        for log_key in list(islice(self.ready, SCAN_LOGS_MAX)) if free else ():
            del self.ready[log_key]
            start = self._table.get(log_key)
            holders = [p for p in self._sources if self._claimed(p, log_key) > start]
            if not holders or (start == 0 and len(self._table) >= AUTHOR_LOGS_MAX):
                del self._missing_tails[log_key]
                continue
            able = [p for p in holders if p in free and len(free[p]) < WANT_RANGES_MAX]
            if not able:
                self.ready[log_key] = None
                continue
            # Whoever failed least, then whoever has least to do: several sources share a backlog.
            peer = min(able, key=lambda p: (self._sources[p].failures, len(free[p])))
            most = 1 if self._arriving(log_key) == REQUEST_FIRST else WANT_ENTRIES_MAX
            end = min(
                self._claimed(peer, log_key), start + most, max(start + 1, self.ceiling(log_key))
            )
            free[peer].append(LogRange(log_key.author, log_key.incarnation, start, end))
            self._missing_tails[log_key].asked = True
            self._missing_tails[log_key].answered_by = None
            self._missing_tails[log_key].came_to = 0
        return [
            effect
            for peer, ranges in free.items()
            if ranges
            for effect in self._send(peer, ranges, now)
        ]

    def _claimed(self, peer: bytes, log_key: LogKey) -> int:
        """How far a peer holds ``log_key``, by its word on this channel or our hope from the
        last."""
        return max(self._mirrors[peer].get(log_key), self._sources[peer].hopes.get(log_key, 0))

    def _send(self, peer: bytes, ranges: list[LogRange], now: Instant) -> list[GossipEffect]:
        source = self._sources[peer]
        self._last += 1
        offset = 0
        if self._slices:
            ranges.sort(key=lambda each: not self._slices.here(each.log_key, each.start))
            offset = self._slices.here(ranges[0].log_key, ranges[0].start)
        request = source.ask(self._last, tuple(ranges), now)
        message: Want | Resume = Want(self._last, source.part_bytes, request.ranges)
        if offset:
            message = Resume(self._last, source.part_bytes, offset, request.ranges)
        return [SendMessage(peer, message, control=False), *self._more(peer, source, request, now)]

    def _more(
        self, peer: bytes, source: Source, request: Request, now: Instant
    ) -> list[GossipEffect]:
        """Ask for as many further parts as keep the line busy."""
        effects: list[GossipEffect] = []
        while source.wants_more(request):
            part = request.part + len(request.under_way)
            request.under_way.append((now, source.part_bytes))
            more = More(request.number, part, source.part_bytes)
            effects.append(SendMessage(peer, more, control=False))
        return effects

    # --- answers ---------------------------------------------------------------------------

    def _settle(self, peer: bytes, request: Request, now: Instant) -> None:
        """Lanes considered wait for their flush; lanes not reached are due at once."""
        for number, each in enumerate(request.ranges):
            missing = self._missing_tails.get(each.log_key)
            self._sources[peer].hopes.pop(each.log_key, None)
            came = request.came[number] if number < len(request.came) else None
            if came == 0 and self._mirrors[peer].get(each.log_key) > each.start:
                self._mirrors[peer].put(each.log_key, each.start)
            if missing is None:
                continue
            missing.asked = False
            if came and self._table.get(each.log_key) < each.start + came:
                missing.answered_by, missing.came_to = peer, each.start + came
                wait = min(SETTLE_MS << min(missing.fails, 8), SETTLE_MS_MAX)
                missing.fails += 1
                self._wake_at(each.log_key, Instant(now + wait))
            else:
                self._wake_at(each.log_key, now)

    def _give_back(self, ranges: tuple[LogRange, ...], now: Instant) -> None:
        for each in ranges:
            missing = self._missing_tails.get(each.log_key)
            if missing:
                missing.asked = False
                self._wake_at(each.log_key, now)

    # --- timers ----------------------------------------------------------------------------

    def _wake_at(self, log_key: LogKey, due: Instant) -> None:
        self._missing_tails[log_key].due = due
        self.ready.pop(log_key, None)
        heappush(self._timers, (due, log_key))
        if len(self._timers) > 4 * len(self._missing_tails) + 64:
            self._timers = [
                (each.due, key) for key, each in self._missing_tails.items() if not each.asked
            ]
            heapify(self._timers)

    def hasten(self, author_logs: Iterable[LogKey], now: Instant) -> None:
        """These may have come into the scope: look at them now, unless answers disappointed."""
        for log_key in author_logs:
            missing = self._missing_tails.get(log_key)
            if (
                missing
                and missing.due > now
                and not (missing.asked or missing.fails or missing.answered_by)
            ):
                missing.due = now
                heappush(self._timers, (now, log_key))

    def _wake(self, now: Instant) -> None:
        while self._timers and self._timers[0][0] <= now:
            due, log_key = heappop(self._timers)
            missing = self._missing_tails.get(log_key)
            if missing is None or missing.asked or missing.due != due:
                continue
            reaches = self._arriving(log_key)
            if reaches == REQUEST_NOTHING or (
                missing.held < HOLDS_MAX and reaches > self._table.get(log_key)
            ):
                missing.held += reaches >= 0
                missing.due = Instant(now + (HOLD_MS if reaches >= 0 else SCOPE_MS))
                heappush(self._timers, (missing.due, log_key))
                continue
            if missing.answered_by in self._sources:
                # It answered, and nothing came of it: a fork, or junk.
                self._sources[missing.answered_by].failures += 1
            self.ready[log_key] = None
