"""Repair: compare digests, learn where a peer stands, fetch what it has more of.

Theory of operation. Every flush is told to all peers by ``Have`` in the control lane, and
every ping leaves after the ``Have`` that its digest covers. So the mirror of a peer usually
hashes to just what its ping says, also under load, and nothing else need be exchanged. When it
does not (first meeting, a lost message), the digest tells:

=====================================  ====================================================
the ping's digest equals               then
=====================================  ====================================================
that of the peer's mirror              nothing to do
our own                                the peer holds what we hold: 32 bytes settled it
neither                                ``RequestEnds``, paced; the answer corrects the mirror
=====================================  ====================================================

Where tables are too large for places (``places.py``), or the question before did not make the
digests fit, ``RequestFrontier`` has pages of the buckets that differ.

A mirror ahead of our table makes wants (``wants.py``). News of a connected author's log gets a
moment to arrive by push first; of an absent author's, and what a page shows, is asked for at
once.

Rule: nothing a peer claims costs more than ``FOREIGN_LOGS_MAX`` lanes, one ask per pause and
one request in flight.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import count
from typing import Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.gossip.duty import Duty
from p2pmed.gossip.events import DropPeer, GossipEffect, Holds, LogStore, SendMessage
from p2pmed.gossip.frontier import LogTable, PeerFrontier
from p2pmed.gossip.messages import (
    BUCKET_PREFIX_BYTES,
    BUCKETS,
    PAGE_LOGS_MAX,
    SET_NAME_BYTES,
    Ends,
    Frontier,
    Have,
    HaveAt,
    Mark,
    RequestEnds,
    RequestFrontier,
    mark,
)
from p2pmed.gossip.places import (
    GrowthEncoder,
    Places,
    answer,
    group_names,
    groups_of,
    logs_meant,
    named,
)
from p2pmed.gossip.progress import Progress
from p2pmed.gossip.scopes import NO_END, Scopes
from p2pmed.gossip.wants import Wants
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import PING_MS
from p2pmed.values import MutableStruct

GRACE_MS: Final = 200
"""For the author's own push to arrive before we ask: longer than any LAN (wild guess)."""

REQUEST_MS: Final = 4_000
REQUEST_MS_MAX: Final = 120_000
"""Patience with one page of a frontier: at first, and on a far line or after pages were late."""

REQUEST_PAUSE_MS_MAX: Final = 8 * PING_MS
"""Between exchanges that did not make the digests fit; starts at a ping and doubles."""

_LONG_AGO: Final = Instant(0)


class _FrontierExchange(MutableStruct):
    """A frontier exchange under way."""

    number: int
    due: Instant
    known: bytes = b""
    snapshot: Sequence[int] | None = None
    """Our own table when asked, if ``known`` was made from it."""
    after: bytes = b""
    """The lane above which the page is to begin."""
    author_logs: Sequence[LogKey] = ()
    """Our own lanes when asked, if they were named."""


class _Talk(MutableStruct):
    """What is under way with one peer."""

    pause_ms: int = PING_MS
    pause_until: Instant = _LONG_AGO
    in_step: bool = False
    was_in_step: bool = False
    patience_ms: int = REQUEST_MS
    is_known: bool = False
    """Whether the mirror has been whole at some time; ``Have`` keeps it so."""


class AntiEntropy:
    """Our table, the peers' mirrors, and the two kinds of question."""

    def __init__(
        self, store: LogStore, arriving: Callable[[LogKey], int] = lambda log_key: 0
    ) -> None:
        self._store = store
        self.table = LogTable(store.frontier())
        self.mirrors: dict[bytes, PeerFrontier] = {}
        self._talks: dict[bytes, _Talk] = {}
        self._requests: dict[bytes, _FrontierExchange] = {}
        self.wants = Wants(self.table, self.mirrors, arriving)
        self.scopes = Scopes(self.table, arriving)
        self.progress = Progress()
        self.duty = Duty()
        self.places = Places(self.table)
        self._numbers = count(1)

    def up(self, peer: bytes, *, is_far: bool = False) -> list[GossipEffect]:
        """A channel opened. What the peer said on an earlier one may be lost: forget it."""
        self.mirrors[peer] = PeerFrontier(self.table)
        self._talks[peer] = _Talk(patience_ms=REQUEST_MS_MAX // 2 if is_far else REQUEST_MS)
        self.wants.up(peer)
        return self.scopes.up(peer)

    def down(self, peer: bytes, now: Instant) -> None:
        """The channel is gone."""
        mirror = self.mirrors.pop(peer, None)
        self._talks.pop(peer, None)
        self._requests.pop(peer, None)
        self.duty.down(peer)
        self.scopes.down(peer)
        self.wants.down(peer, mirror.foreign() if mirror else [], now)

    def holds(self, peer: bytes, log_key: LogKey) -> int:
        """How far ``peer`` said that it holds ``log_key``; 0 if it is not connected."""
        mirror = self.mirrors.get(peer)
        return mirror.get(log_key) if mirror else 0

    def owed(self, peer: bytes) -> list[tuple[LogKey, int]]:
        """Logs of which ``peer`` said to hold more than is here, and how much."""
        mirror = self.mirrors.get(peer)
        if mirror is None:
            return []
        author_logs = (*self.table.first(len(self.table)), *mirror.foreign())
        announced = [(log_key, mirror.get(log_key)) for log_key in author_logs]
        return [(log_key, end) for log_key, end in announced if end > self.table.get(log_key)]

    def reach(self, peer: bytes, log_key: LogKey) -> int:
        """As ``holds``; beyond every end where the peer wants no more."""
        return NO_END if log_key in self.scopes.untold(peer) else self.holds(peer, log_key)

    def lacks(self, peer: bytes) -> int:
        """Entries that are here, that ``peer`` wants, and that it has not said to hold."""
        return self.mirrors[peer].lacks(self.scopes.view(peer).snapshot())

    def merit(self, peer: bytes, now: Instant) -> int:
        """How much news ``peer`` brought lately; nothing while it fails to give what it claims."""
        is_true = peer in self.mirrors and not self.wants.fails(peer)
        return self.duty.merit(peer, now) if is_true else 0

    def in_step(self, peer: bytes) -> bool:
        """Whether the peer's last ping settled that it holds exactly what we hold."""
        return peer in self._talks and self._talks[peer].in_step

    def knows_all(self, peer: bytes) -> bool:
        """Whether a ping on the open channel has confirmed what the mirror of ``peer`` shows."""
        return peer in self._talks and self._talks[peer].is_known

    def was_in_step(self, peer: bytes) -> bool:
        """Whether any ping on the open channel settled that, whatever was written since."""
        return peer in self._talks and self._talks[peer].was_in_step

    # --- what grew -------------------------------------------------------------------------

    def grew(
        self, author_logs: Sequence[tuple[LogKey, int]], source: bytes | None, now: Instant
    ) -> list[GossipEffect]:
        """These lanes became longer here."""
        effects: list[GossipEffect] = []
        came = 0
        if source in self.mirrors:
            self.duty.brought(source, now)
        for log_key, next_seq in author_logs:
            known = log_key in self.table.numbers
            before = self.table.grow(log_key, next_seq)
            self.scopes.grew(log_key, now, new=not known)
            came += max(0, next_seq - before) if source else 0
            goal = 0
            for peer, mirror in self.mirrors.items():
                if not known:
                    mirror.settle(log_key)
                claimed = mirror.get(log_key)
                goal = max(goal, claimed)
                if claimed > before:
                    self.duty.brought(peer, now)
                    effects.append(Holds(peer, log_key, min(claimed, next_seq)))
            self.wants.grew(log_key, goal, source, Instant(now + GRACE_MS))
        said = self.progress.came(came, now, lacking=bool(len(self.wants)), left=self.wants.missing)
        return [*effects, said] if said else effects

    # --- what a peer says ------------------------------------------------------------------

    def pinged(self, peer: bytes, digest: bytes, now: Instant) -> list[GossipEffect]:
        """The peer's whole frontier has this digest."""
        talk, mirror, announced = self._talks[peer], self.mirrors[peer], self.scopes.view(peer)
        talk.in_step = digest == announced.digest()
        talk.was_in_step |= talk.in_step
        talk.is_known |= talk.in_step or digest == mirror.digest()
        if digest == mirror.digest():
            talk.pause_ms = PING_MS
            return []
        if talk.in_step:
            return self._raised(peer, mirror.adopt(announced.snapshot(), None))
        if peer not in self._requests and talk.pause_until <= now:
            return [self._send_request(peer, now)]
        return []

    def have(
        self, peer: bytes, message: Have | HaveAt, now: Instant, relayed_ms: int
    ) -> list[GossipEffect]:
        """The peer tells what grew on its disk."""
        marks = (
            _announced_ends(message.author_logs)
            if isinstance(message, Have)
            else self.places.heard(message)
        )
        if marks is None:
            return [DropPeer(peer, "places that no logs have")]
        return self.claims(peer, marks, now, relayed_ms=relayed_ms)

    def claims(
        self,
        peer: bytes,
        marks: Iterable[tuple[LogKey, int]],
        now: Instant,
        *,
        grace_ms: int = GRACE_MS,
        relayed_ms: int = 0,
    ) -> list[GossipEffect]:
        """The peer's disk holds these lanes so far.

        Entries of an author with a channel to us have ``grace_ms`` to come, others ``relayed_ms``.
        """
        mirror = self.mirrors[peer]
        raised = []
        for log_key, next_seq in marks:
            if next_seq > mirror.get(log_key) and mirror.put(log_key, next_seq):
                raised.append((log_key, next_seq))
                if next_seq > self.table.get(log_key):
                    # The author's push is probably behind this word; a stranger's is not.
                    grace = grace_ms if log_key.author in self.mirrors else relayed_ms
                    self.wants.lack(log_key, Instant(now + grace))
        return self._raised(peer, raised)

    def gap(
        self, peer: bytes, log_key: LogKey, have_next: int, got_seq: int, now: Instant
    ) -> list[GossipEffect]:
        """The peer sent an entry ahead of our log, so it holds all before it."""
        mirror = self.mirrors[peer]
        if got_seq <= self._store.next_seq(log_key):
            return []  # what was missing came meanwhile; its Grew is on the way
        raised = []
        if got_seq + 1 > mirror.get(log_key) and mirror.put(log_key, got_seq + 1):
            raised.append((log_key, got_seq + 1))
        if mirror.get(log_key) > self.table.get(log_key):
            # With entries still on their way to the disk, their flush decides where to go on.
            flushing = have_next > self._store.next_seq(log_key)
            self.wants.lack(log_key, Instant(now + GRACE_MS * flushing))
        return self._raised(peer, raised)

    def page(self, peer: bytes, message: Frontier, now: Instant) -> list[GossipEffect]:
        """A page of the peer's frontier, or of its scope; other unasked ones are forgotten."""
        mirror = self.mirrors[peer]
        if message.request == 0:
            self.wants.hasten((each.log_key for each in message.author_logs if message.more), now)
            return self.scopes.heard(peer, message, mirror)
        request = self._answered(peer, message.request)
        if request is None:
            return []
        effects = self.claims(peer, _announced_ends(message.author_logs), now, grace_ms=0)
        if request.snapshot is not None:
            effects += self._raised(peer, mirror.adopt(request.snapshot, message.same))
        if message.more and message.author_logs and not mirror.full:
            after = message.author_logs[-1].log_key.to_bytes()
            if after <= request.after:  # else it could repeat itself endlessly, as fast as we ask
                return [*effects, DropPeer(peer, "a page of its frontier that leads backwards")]
            return [*effects, self._send(peer, request.known, request.snapshot, after, now)]
        self._pause(peer, now)
        return effects

    def ends(self, peer: bytes, message: Ends, now: Instant) -> list[GossipEffect]:
        """The peer's whole frontier."""
        request = self._answered(peer, message.request)
        if request is None:
            return []
        author_logs = logs_meant(request.author_logs, message)
        if len(author_logs) != len(message.ends):
            return [DropPeer(peer, "ends of other logs than were named")]
        self._pause(peer, now)
        marks = [
            *_announced_ends(message.author_logs),
            *zip(author_logs, message.ends, strict=True),
        ]
        return self.claims(peer, marks, now, grace_ms=0)

    # --- what a peer asks ------------------------------------------------------------------

    def tell(self, peer: bytes, message: RequestFrontier) -> list[GossipEffect]:
        """One page of our frontier."""
        if len(message.known) not in (0, BUCKETS * BUCKET_PREFIX_BYTES) or len(
            message.after
        ) not in (0, 48):
            return [DropPeer(peer, "a question about the frontier of an impossible length")]
        view = self.scopes.view(peer)
        marks, more, same = view.page(message.known, message.after, PAGE_LOGS_MAX)
        page = Frontier(message.request, tuple(mark(*each) for each in marks), more, same)
        return [SendMessage(peer, page, control=False)]

    def announce_ends(self, peer: bytes, message: RequestEnds) -> list[GossipEffect]:
        """All that we hold, or the first page of it."""
        groups, rest = divmod(len(message.names), SET_NAME_BYTES)
        if rest or groups.bit_count() != 1:
            return [DropPeer(peer, "names of an impossible number of groups")]
        is_partial = self.scopes.is_partial(peer)  # then names of all our lanes say nothing
        ends = None if is_partial else answer(self.table, self.scopes.view(peer), message)
        if ends is None:
            return self.tell(peer, RequestFrontier(message.request, b"", b""))
        return [SendMessage(peer, ends, control=False)]

    def wording(self, peer: bytes) -> GrowthEncoder:
        """How ``peer`` is told what grew: by places where it said to hold just our lanes."""
        knows = self.mirrors[peer].alike
        return self.places.told if knows and len(self.table) <= PAGE_LOGS_MAX else named

    # --- time ------------------------------------------------------------------------------

    def turn(self, now: Instant) -> list[GossipEffect]:
        """Give up late pages, ask for entries."""
        for peer in [each for each, request in self._requests.items() if request.due <= now]:
            del self._requests[peer]
            talk = self._talks[peer]
            talk.patience_ms = min(2 * talk.patience_ms, REQUEST_MS_MAX)
        return self.scopes.turn(list(self.mirrors), now) + self.wants.turn(now)

    def deadline(self) -> Instant | None:
        """When to come back."""
        late = min(request.due for request in self._requests.values()) if self._requests else None
        missing = self.wants.deadline() if len(self.wants) else None
        return earliest_deadline(late, missing, self.scopes.deadline())

    # --- asking ----------------------------------------------------------------------------

    def _send_request(self, peer: bytes, now: Instant) -> GossipEffect:
        """Ask where the peer differs from its mirror, or from us if it has said nothing yet."""
        mirror, talk = self.mirrors[peer], self._talks[peer]
        if self.scopes.is_partial(peer):  # it holds few logs, however many are here
            return self._send(peer, b"", None, b"", now)
        if talk.pause_ms == PING_MS and len(self.table) <= PAGE_LOGS_MAX:
            author_logs = self.table.first(len(self.table))
            request = _FrontierExchange(
                next(self._numbers), Instant(now + talk.patience_ms), author_logs=author_logs
            )
            self._requests[peer] = request
            names = group_names(self.table, groups_of(len(author_logs)))
            return SendMessage(peer, RequestEnds(request.number, b"".join(names)), control=False)
        if mirror.empty:
            announced = self.scopes.view(peer)
            return self._send(peer, announced.prefixes(), announced.snapshot(), b"", now)
        return self._send(peer, mirror.prefixes(), None, b"", now)

    def _send(
        self, peer: bytes, known: bytes, snapshot: Sequence[int] | None, after: bytes, now: Instant
    ) -> GossipEffect:
        due = Instant(now + self._talks[peer].patience_ms)
        request = _FrontierExchange(next(self._numbers), due, known, snapshot, after)
        self._requests[peer] = request
        return SendMessage(peer, RequestFrontier(request.number, known, after), control=False)

    def _answered(self, peer: bytes, request: int) -> _FrontierExchange | None:
        """The question that has its answer now; ``None`` if it was not asked, or long ago."""
        query = self._requests.get(peer)
        return self._requests.pop(peer) if query and query.number == request else None

    def _pause(self, peer: bytes, now: Instant) -> None:
        """An exchange is over; if the digests do not fit now, the next one waits."""
        talk = self._talks[peer]
        talk.pause_until = Instant(now + talk.pause_ms)
        talk.pause_ms = min(2 * talk.pause_ms, REQUEST_PAUSE_MS_MAX)

    def _raised(self, peer: bytes, author_logs: Sequence[tuple[LogKey, int]]) -> list[GossipEffect]:
        """Only what we hold ourselves is worth a word: the rest may be a boast."""
        effects: list[GossipEffect] = []
        for log_key, next_seq in author_logs:
            own = self.table.get(log_key)
            if own:
                effects.append(Holds(peer, log_key, min(own, next_seq)))
        return effects


def _announced_ends(marks: Iterable[Mark]) -> list[tuple[LogKey, int]]:
    return [(each.log_key, each.next_seq) for each in marks]
