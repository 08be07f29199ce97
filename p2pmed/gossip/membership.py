"""Who is alive in the cell: a ping per peer and interval, an answer, a round-trip time.

Liveness comes from authenticated channels only, and any message is a sign of life. Silence
removes a connection, never a member: membership is ledger state, and redialling never ends. A node
that notices its own stalls doubts itself first and waits
longer (Lifeguard).

The interval grows with the number of peers, so that a node hears about four digests a second
whatever the size of the cell, and idle cost stays level. It also grows with a peer's distance: on
a thin line a ping a second would be a twentieth of all that it carries.

Two nodes that have told each other the same, and have nothing else to tell, *rest*: in place of a
ping goes a sign of life of three bytes, which is not answered, for the other's is the answer. It
goes every ``REST_PING_MS``, and between validators as often as pings, for consensus waits for
validators that are heard. News wakes them.

On a *far* line the channel shows life (``transport/channel.py``), so a node without news sends
nothing. While the two disagree it repeats its ping after growing pauses, which retries the repair.

Every wake-up costs a node at rest more than what it then says, so pings that are nearly due leave
together.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, TypeAlias

from p2pmed.engine import Deadline, Instant, Rng
from p2pmed.gossip.messages import HEALTH_MAX, Head
from p2pmed.limits import PEER_SILENT_MS, PING_MS
from p2pmed.values import MutableStruct

PEERS_PER_PING: Final = 4
PING_STRETCH_MAX: Final = 5
"""Each peer is pinged every ``PING_MS`` times (peers / 4, at most 5)."""

PINGS_PER_TRIP: Final = 8
"""A ping costs its line at most once in so many times the way there and back."""

EARLY: Final = 8
"""A ping leaves up to an eighth of its interval early, so that not all nodes speak at once."""

REST_PING_MS: Final = PING_STRETCH_MAX * PING_MS
"""Between two signs of life of a node at rest, at most."""

assert REST_PING_MS * 2 < PEER_SILENT_MS  # two pings may be lost

REST_MS_MAX: Final = 600_000
"""A ping at least so often: it tells the clock, which may be off by a day before it matters."""

FAR_REST_MS: Final = 1_800_000
"""The same on a far line, where bytes are paid for."""

PINGS_MISSED_SUSPECT: Final = 2
"""Unanswered in a row before a peer is shown as suspect (wild guess)."""

QUIET_MS: Final = 2 * PING_MS
"""A peer that is silent for so long, and owes an answer, is not counted towards a quorum."""
ANSWER_MS: Final = 250
"""The time that a peer has to answer a ping, in addition to four round trips."""

STALL_MS: Final = 100
"""A deadline served this late is our own fault, not the peers' (memberlist)."""


_LONG_AGO: Final = Instant(0)

Said: TypeAlias = tuple[bytes, tuple[Head, ...], int]
"""What a ping tells beside the time: frontier digest, heads, health."""


class Liveness(MutableStruct):
    """What is known of one peer's life."""

    heard_at: Instant
    ping_due: Instant
    ping_seq: int = 0
    ping_at: Instant = _LONG_AGO
    missed: int = 0
    """Pings in a row without an answer."""
    timed_seq: int = 0
    """The ping whose answer will measure the way; 0 if none is under way.

    One at a time: on a slow line, the answer to the newest ping comes after the next has left.
    """
    timed_at: Instant = _LONG_AGO
    rtt_ms: int | None = None
    asked_at: Instant = _LONG_AGO
    """When the first ping since ``heard_at`` left, if that is the later one."""
    told: Said | None = None
    """What our last ping to it said, unless it has said something new since."""
    told_at: Instant = _LONG_AGO
    heard: Said | None = None
    """What its last ping said."""
    is_far: bool = False
    news_at: Instant = _LONG_AGO
    """On a far line: when a ping last told something new."""

    @property
    def health(self) -> int:
        """What it says of itself."""
        return self.heard[2] if self.heard else 0

    @property
    def suspect(self) -> bool:
        """Whether several pings in a row went unanswered."""
        return self.missed > PINGS_MISSED_SUSPECT


class Membership:
    """The connected peers, in order of their arrival."""

    def __init__(self, rng: Rng) -> None:
        self._rng = rng
        self._peers: dict[bytes, Liveness] = {}
        self._resting: dict[bytes, None] = {}
        """Peers whose next sign of life is further off than a ping would be."""
        self._ping_due = Deadline(
            lambda: min((self._due(*each) for each in self._peers.items()), default=None)
        )
        self.health = 0
        """Our own doubt, 0 to ``HEALTH_MAX``."""

    def __len__(self) -> int:
        return len(self._peers)

    def __contains__(self, peer: bytes) -> bool:
        return peer in self._peers

    def up(self, peer: bytes, now: Instant, *, is_far: bool = False) -> None:
        """A channel opened; its first ping is due at once."""
        self._peers[peer] = Liveness(heard_at=now, ping_due=now, is_far=is_far)
        self._ping_due.move()

    def down(self, peer: bytes) -> None:
        """The channel is gone."""
        self._peers.pop(peer, None)
        self._resting.pop(peer, None)
        self._ping_due.move()

    def get(self, peer: bytes) -> Liveness | None:
        """What is known of ``peer``, if it is connected."""
        return self._peers.get(peer)

    def doubts(self, peer: bytes) -> bool:
        """Whether ``peer`` is gone, or owes several answers."""
        live = self._peers.get(peer)
        return live is None or live.suspect

    def answers(self, peer: bytes, now: Instant) -> bool:
        """Whether ``peer`` is connected and responsive, with no ping long unanswered."""
        if (live := self._peers.get(peer)) is None:
            return False
        owes = live.heard_at < live.asked_at <= now - ANSWER_MS - 4 * (live.rtt_ms or 0)
        return not (owes and now - live.heard_at >= QUIET_MS)

    def are_quiet(self, peers: Iterable[bytes], now: Instant) -> bool:
        """Whether all ``peers`` have been silent long enough to suspect a network outage.

        It applies only while pings are sent at a slow rate.
        Pings are then too rare to show an outage in time.
        It is false for a node that doubts itself: their messages may wait to be read.
        """
        peer_states = filter(None, map(self._peers.get, peers))
        is_rare = self.interval_ms > PING_MS and not self.health
        return is_rare and all(now - live.heard_at >= QUIET_MS for live in peer_states)

    def peers(self) -> list[bytes]:
        """The connected peers."""
        return list(self._peers)

    def slowest_ms(self, peers: Iterable[bytes]) -> int:
        """The longest round trip to any of these, as far as it is known."""
        peer_states = (self._peers.get(peer) for peer in peers)
        return max((live.rtt_ms or 0 for live in peer_states if live), default=0)

    def heard(self, peer: bytes, now: Instant) -> None:
        """Record that a peer sent a message, and discard a latency sample spanning an outage."""
        live = self._peers[peer]
        if now - live.heard_at >= QUIET_MS and live.rtt_ms is not None:
            is_near = PINGS_PER_TRIP * live.rtt_ms <= PING_MS
            if is_near and not self.answers(peer, now):
                live.timed_seq = 0
        live.heard_at = now

    def pong(self, peer: bytes, seq: int, now: Instant) -> None:
        """An answer came. On a slow line later pings are still on their way: one is timed."""
        live = self._peers[peer]
        if not live.ping_seq - live.missed < seq <= live.ping_seq:
            return
        live.missed = live.ping_seq - seq
        if seq == live.timed_seq:
            sample = now - live.timed_at
            live.rtt_ms = sample if live.rtt_ms is None else (7 * live.rtt_ms + sample) // 8
        if seq >= live.timed_seq:
            live.timed_seq = 0

    def stalled(self, late_ms: int) -> None:
        """Our deadline was served ``late_ms`` too late."""
        if late_ms > STALL_MS:
            self.health = min(HEALTH_MAX, self.health + 1)

    @property
    def silence_ms_max(self) -> int:
        """How long a peer may be silent; longer when we doubt ourselves."""
        return PEER_SILENT_MS * (1 + self.health)

    @property
    def interval_ms(self) -> int:
        """Between two pings to a peer that is near, at most."""
        stretch = -(-len(self._peers) // PEERS_PER_PING)
        return PING_MS * max(1, min(PING_STRETCH_MAX, stretch))

    def turn(self, now: Instant) -> tuple[list[tuple[bytes, int]], list[bytes]]:
        """The pings due or nearly so, as ``(peer, seq)``, and the peers silent for too long."""
        pings: list[tuple[bytes, int]] = []
        silent: list[bytes] = []
        due = self.deadline()
        if due is None or due > now:
            return pings, silent
        self._ping_due.move()
        for peer, live in self._peers.items():
            interval = self._interval_ms(live)
            if self._due(peer, live) > now + interval // EARLY:
                continue
            if now - live.heard_at >= self.silence_ms_max and not live.is_far:
                silent.append(peer)
            self._judge_ourselves(live)
            live.ping_seq += 1
            live.missed += 1
            live.ping_at = now
            if not live.timed_seq:
                live.timed_seq, live.timed_at = live.ping_seq, now
            live.ping_due = self._after(interval, now)
            self._resting.pop(peer, None)
            pings.append((peer, live.ping_seq))
        return pings, silent

    def said(self, peer: bytes, said: Said, now: Instant) -> None:
        """A ping came. News is answered by a ping of ours, so that both know whether they agree."""
        live = self._peers[peer]
        if said != live.heard:
            live.heard, live.told = said, None
            self._wake(peer, now)

    def wake(self, now: Instant) -> None:
        """There is something to tell: nobody is pinged later than if there had been no rest."""
        for peer in list(self._resting):
            self._wake(peer, now)

    def announce_again(self, now: Instant) -> None:
        """Send everybody a whole ping next, and not a mere sign of life."""
        for live in self._peers.values():
            live.told = None
        self.wake(now)

    def rests(self, peer: bytes, saying: Said, now: Instant, *, awaited: bool = False) -> bool:
        """Whether a sign of life will do in place of the ping to ``peer`` that is due now.

        Two who are ``awaited`` by each other, in consensus, give them as often as pings.
        """
        live = self._peers[peer]
        is_agreed = live.told == live.heard == saying and now - live.told_at < REST_MS_MAX
        if is_agreed and live.missed == 1:  # it owed nothing before this turn
            interval = self._interval_ms(live) if awaited else REST_PING_MS
            if now - live.heard_at < interval + STALL_MS:
                live.missed = live.timed_seq = 0
                if not awaited:
                    live.ping_due = self._after(interval, now)
                    self._resting[peer] = None
                    self._ping_due.move()
                return True
            live.missed += 1  # its own sign of life did not come
        live.told, live.told_at = saying, now
        if live.asked_at <= live.heard_at:
            live.asked_at = now
        return False

    def rests_far(self, peer: bytes, saying: Said, now: Instant) -> bool:
        """Whether the ping to a far ``peer`` that is due now can be left out."""
        live = self._peers[peer]
        if live.told != saying:
            live.news_at = now
        pause_ms = max(REST_PING_MS, live.told_at - live.news_at)
        due = live.told_at + (FAR_REST_MS if live.heard == saying else min(pause_ms, FAR_REST_MS))
        if live.told != saying or now >= due - REST_PING_MS // EARLY:
            live.told, live.told_at = saying, now
            live.asked_at = now if live.asked_at <= live.heard_at else live.asked_at
            return False
        # ``turn`` has counted the ping already.
        live.timed_seq = 0 if live.timed_seq == live.ping_seq else live.timed_seq
        live.ping_seq, live.missed = live.ping_seq - 1, live.missed - 1
        live.ping_due, live.ping_at = Instant(due), live.told_at
        self._resting[peer] = None
        self._ping_due.move()
        return True

    def deadline(self) -> Instant | None:
        """When the next ping is due."""
        return self._ping_due.get()

    def _due(self, peer: bytes, live: Liveness) -> Instant:
        """When to ping it. One at rest is pinged at once when its own sign of life is late."""
        if peer in self._resting and not live.is_far:
            return min(live.ping_due, Instant(live.heard_at + REST_PING_MS + STALL_MS))
        return live.ping_due

    def _interval_ms(self, live: Liveness) -> int:
        """Between two pings to this peer, at most; one that owes an answer is soon asked again."""
        far = min(PINGS_PER_TRIP * (live.rtt_ms or 0), PING_STRETCH_MAX * PING_MS)
        return max(self.interval_ms if live.missed < 2 else PING_MS, far)

    def _after(self, interval: int, now: Instant) -> Instant:
        return Instant(now + interval - self._rng.randint(0, interval // EARLY))

    def _wake(self, peer: bytes, now: Instant) -> None:
        if peer in self._resting:
            del self._resting[peer]
            live = self._peers[peer]
            live.ping_due = Instant(max(now, live.ping_at + self._interval_ms(live)))
            self._ping_due.move()

    def _judge_ourselves(self, live: Liveness) -> None:
        """If most peers owe an answer at once, the fault is more likely ours."""
        owing = sum(other.missed > 1 and not other.is_far for other in self._peers.values())
        if live.missed and 2 * owing > len(self._peers) > 1:
            self.health = min(HEALTH_MAX, self.health + 1)
        elif not live.missed:
            self.health = max(0, self.health - 1)
