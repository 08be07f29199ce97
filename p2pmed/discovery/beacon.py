"""The beacon: 64 bytes that a node shouts on its LAN, for networks that filter mDNS.

A beacon says which network, which process and which port; the address is where it comes from, so
nobody can send a clinic's dials to a third machine by it. It is a hint, like all of discovery.

When to send:

* at once when the node starts, wakes, or its interfaces change, and once more a second later
  (a switch that has just seen a link come up may not pass anything yet);
* soon after a process is heard that was not known: it must learn of us too;
* otherwise so often that a *cell* says one in about two seconds, whatever its size: after a
  partition one beacon that gets through is answered by all who hear it, and everybody meets.
  Never more seldom than each 30 s (Syncthing's local discovery, version 4).

A beacon that gives a hint is also answered to its sender's own port. Windows' firewall lets that
reply in for 3 s, also where it drops everybody's broadcasts and dials.

Rule: what strangers send costs little and grows nothing beyond a named bound; a flood of made-up
processes makes this node send one beacon a second, and a reply of equal size for each hint.
Byte-exact:
``spec/discovery.md``, section 5. Not here: sockets (``aio/beacon.py``), dialling (``peerbook.py``).
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, TypeAlias

from p2pmed.discovery.sightings import LIFETIME_MS, Seen, Sightings
from p2pmed.engine import DeadlineReached, Instant, Rng
from p2pmed.limits import START_BYTES
from p2pmed.values import Value

MAGIC: Final = b"p2pmed\x00"
VERSION: Final = 1
TAG_BYTES: Final = 8
BEACON_BYTES: Final = 64

PORT: Final = 7_420
"""UDP, whatever TCP port the node's channels use: that one stands in the beacon."""

GROUP: Final = "ff12::7032:706d:6564"
"""IPv6 link-local, not assigned by anybody; the digits spell ``p2pmed``."""

PACE_MS: Final = 2_000
PACE_MS_MAX: Final = 30_000
ANSWER_MS_MAX: Final = 200
"""Who hears a newcomer answers within this, not all in one instant."""
REST_MS: Final = 1_000
"""Between two beacons of this node, whatever happens."""

assert REST_MS < PACE_MS < PACE_MS_MAX < LIFETIME_MS


def write_beacon(tag: str, start: bytes, port: int) -> bytes:
    """The 64 bytes of a node whose channels listen on ``port``."""
    assert len(start) == START_BYTES
    head = MAGIC + bytes([VERSION]) + bytes.fromhex(tag) + start + port.to_bytes(2, "big")
    return head.ljust(BEACON_BYTES, b"\x00")


def read_beacon(raw: bytes, tag: str) -> tuple[bytes, int] | None:
    """The process and the port of a beacon of the network ``tag``; ``None`` for all else.

    What follows the port is not looked at: a later node may say more there.
    """
    if not tag or beacon_tag(raw) != tag:
        return None
    at = len(MAGIC) + 1 + TAG_BYTES
    port = int.from_bytes(raw[at + START_BYTES : at + START_BYTES + 2], "big")
    return (raw[at : at + START_BYTES], port) if port else None


def beacon_tag(raw: bytes) -> str:
    """The network that a beacon speaks of; empty if it is none."""
    if len(raw) != BEACON_BYTES or not raw.startswith(MAGIC + bytes([VERSION])):
        return ""
    return raw[len(MAGIC) + 1 :][:TAG_BYTES].hex()


# --- events and effects ---------------------------------------------------------------------


class BeaconReceived(Value):
    """A datagram came from ``host``."""

    raw: bytes
    host: str
    reply_port: int = 0
    """Where its sender takes a reply; 0 for a datagram that is a reply itself."""


class PeersCounted(Value):
    """So many peers are connected now."""

    count: int


class Stirred(Value):
    """The node started or woke, or its interfaces changed."""


BeaconingEvent: TypeAlias = BeaconReceived | PeersCounted | Stirred | DeadlineReached


class SendBeacon(Value):
    """Send these bytes on every interface."""

    raw: bytes


class Sighted(Value):
    """The process ``start`` listens on ``port`` of ``host``, it says."""

    host: str
    port: int
    start: bytes


class ReplyToBeacon(Value):
    """An instruction to answer a discovery beacon by sending ``raw`` to ``host``:``port``.

    No reply is sent if the process ``start`` is connected already.
    """

    raw: bytes
    host: str
    port: int
    start: bytes


BeaconingEffect: TypeAlias = SendBeacon | Sighted | ReplyToBeacon


class Beaconing:
    """The core; one per node. ``start`` names this process (8 bytes)."""

    def __init__(self, *, tag: str, start: bytes, port: int, rng: Rng, now: Instant) -> None:
        self._tag = tag
        self._start = start
        self._raw = write_beacon(tag, start, port)
        self._rng = rng
        self._peers = 0
        self._sightings = Sightings(now)
        self._sent_at: Instant | None = None
        self._next_at = now
        self._again = False
        """Whether the next beacon repeats one that may have been too early."""

    def __len__(self) -> int:
        return len(self._sightings)

    @property
    def deadline(self) -> Instant:
        """When the next beacon leaves."""
        return self._next_at

    def step(self, event: BeaconingEvent, now: Instant) -> Sequence[BeaconingEffect]:
        """Take one event; return effects, to be carried out in this order."""
        effects: list[BeaconingEffect] = []
        if isinstance(event, BeaconReceived):
            self._on_received(event, now, effects)
        elif isinstance(event, PeersCounted):
            if event.count < self._peers:  # somebody is lost: be found again soon
                self._send_by(Instant(now + PACE_MS))
            self._peers = event.count
        elif isinstance(event, Stirred):
            self._again = True
            self._send_by(now)
        if now >= self._next_at:
            self._sent_at = now
            pause = REST_MS if self._again else self._pause()
            self._again = False
            self._next_at = Instant(now + pause)
            effects.append(SendBeacon(self._raw))
        return effects

    def _pause(self) -> int:
        pace = min(PACE_MS_MAX, PACE_MS * (self._peers + 1))
        return self._rng.randint(pace * 3 // 4, pace)

    def _send_by(self, at: Instant) -> None:
        soonest = at if self._sent_at is None else max(at, self._sent_at + REST_MS)
        self._next_at = Instant(min(self._next_at, soonest))

    def _on_received(
        self, received: BeaconReceived, now: Instant, effects: list[BeaconingEffect]
    ) -> None:
        read = read_beacon(received.raw, self._tag)
        if read is None or read[0] == self._start:
            return
        start, port = read
        seen = self._sightings.see(start, now)
        if seen is Seen.NOTHING:
            return
        if seen is Seen.NEW:
            self._send_by(Instant(now + self._rng.randint(0, ANSWER_MS_MAX)))
        effects.append(Sighted(received.host, port, start))
        if received.reply_port:
            effects.append(ReplyToBeacon(self._raw, received.host, received.reply_port, start))
