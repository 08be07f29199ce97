"""Move a long reply in slices that its receiver asks for, one at a time, so it crosses a thin line.

A snapshot's part takes 16 s at 64 kbit/s. Sent whole, it looks lost, is asked for again, and holds
up all heartbeats behind it. So the sender only announces it, and the receiver sizes each slice to
take about a second. A lost or repeated slice then costs no more than that. ``spec/member.md``, 6.
"""

from __future__ import annotations

from typing import Final
from zlib import crc32

from p2pmed.consensus.group.formats import (
    SLICE_BYTES_MAX,
    GroupMessage,
    Slice,
    SliceRequest,
    encode,
)
from p2pmed.consensus.group.output import ReadyBuffer
from p2pmed.consensus.transfer import SnapshotHolds
from p2pmed.engine import Instant
from p2pmed.limits import VALIDATORS_MAX
from p2pmed.values import MutableStruct, field

WHOLE_BYTES_MAX: Final = 2_048
"""A reply up to this size is sent as it is; it is also the smallest slice."""
FIRST_BYTES: Final = 8_192
QUICK_MS, SLOW_MS = 400, 1_500
"""A slice that came sooner than the first is followed by a larger one, and later by a smaller."""
WAIT_MS_MIN, WAIT_MS_MAX = 1_000, 8_000
TRIES_MAX: Final = 6
"""Requests for one slice; then the reply is given up."""
PULL_MS_MAX: Final = 150_000
"""A full page of blocks at 24 kbit/s. A peer that is slow on purpose delays by no more."""
HOLD_MS: Final = 30_000
PEERS_MAX: Final = 2 * VALIDATORS_MAX


class SliceServer:
    """Keeps each peer's last long reply while that peer fetches it."""

    def __init__(self, out: ReadyBuffer) -> None:
        self._out = out
        self.held = SnapshotHolds[int, tuple[int, bytes]](HOLD_MS, PEERS_MAX)

    def reply(self, receiver: int, message: GroupMessage, now: Instant) -> None:
        """Send a reply, or announce it if it is long."""
        raw = encode(message)
        if len(raw) <= WHOLE_BYTES_MAX:
            self._out.post_encoded([receiver], raw)
        else:
            self.held.prolong(receiver, (name := crc32(raw), raw), now)
            self._out.post([receiver], Slice(name, len(raw), 0, b""))

    def serve(self, receiver: int, request: SliceRequest, now: Instant) -> None:
        """Send a slice; or announce the reply that has replaced the one that is asked for."""
        if (held := self.held.get(receiver)) is None:
            return
        name, raw = held
        self.held.prolong(receiver, held, now)
        start, size = (request.start, request.size) if request.name == name else (0, 0)
        self._out.post([receiver], Slice(name, len(raw), start, raw[start : start + size]))


class _Pull(MutableStruct):
    name: int
    length: int
    ends_at: int
    received: bytearray = field(default_factory=bytearray)
    asked_at: int = 0
    """When the next slice was first asked for."""
    late_at: int = 0
    tries: int = 0


class SliceFetcher:
    """Fetches at most one announced reply from each peer."""

    def __init__(self, out: ReadyBuffer) -> None:
        self._out = out
        self._pulls: dict[int, _Pull] = {}
        self._paces: dict[int, tuple[int, int]] = {}
        """By peer: the bytes of the next slice, and how long to wait for it."""

    @property
    def pulled_from(self) -> list[int]:
        """The peers whose reply is being fetched."""
        return list(self._pulls)

    @property
    def flowing(self) -> dict[int, int]:
        """The peers whose reply is coming, each with the time by which more of it is due."""
        return {peer: pull.late_at for peer, pull in self._pulls.items() if pull.tries <= 2}

    def take(self, sender: int, piece: Slice, now: Instant) -> bytes | None:
        """Take an announcement or a slice, and return the reply once it is whole."""
        pull = self._pulls.get(sender)
        if pull is None or (pull.name, pull.length) != (piece.name, piece.length):
            if not piece.content:  # else it is a late slice of an earlier reply
                self._begin(sender, piece, now)
            return None
        new = piece.content[len(pull.received) - piece.start :]
        if piece.start > len(pull.received) or not new:
            return None
        pull.received += new
        self._adapt(sender, len(piece.content), now - pull.asked_at)
        if len(pull.received) >= pull.length:
            return bytes(self._pulls.pop(sender).received)
        pull.asked_at, pull.tries = now, 0
        self._send_request(sender, pull, now)
        return None

    def _begin(self, sender: int, piece: Slice, now: Instant) -> None:
        earlier = self._pulls.get(sender)
        if earlier is None and len(self._pulls) >= PEERS_MAX:
            return
        # A peer cannot gain time by announcing one reply after another.
        ends_at = earlier.ends_at if earlier else now + PULL_MS_MAX
        self._pulls[sender] = _Pull(piece.name, piece.length, ends_at, asked_at=now)
        self._send_request(sender, self._pulls[sender], now)

    def _adapt(self, sender: int, got: int, took_ms: int) -> None:
        size = self._pace(sender)[0]
        if took_ms < QUICK_MS and got >= size:
            size *= 4 if took_ms < QUICK_MS // 2 else 2
        elif took_ms > SLOW_MS:
            size //= 2
        self._set_pace(sender, size, 3 * took_ms)

    def _pace(self, sender: int) -> tuple[int, int]:
        return self._paces.get(sender, (FIRST_BYTES, 2 * WAIT_MS_MIN))

    def _set_pace(self, sender: int, size: int, wait_ms: int) -> None:
        if sender not in self._paces and len(self._paces) >= PEERS_MAX:
            self._paces.clear()
        size = max(WHOLE_BYTES_MAX, min(size, SLICE_BYTES_MAX))
        self._paces[sender] = size, max(WAIT_MS_MIN, min(wait_ms, WAIT_MS_MAX))

    def _send_request(self, sender: int, pull: _Pull, now: Instant) -> None:
        size, wait_ms = self._pace(sender)
        pull.late_at, pull.tries = now + wait_ms, pull.tries + 1
        self._out.post([sender], SliceRequest(pull.name, len(pull.received), size))

    def give_up(self) -> None:
        """Fetch no more of the replies that are under way."""
        self._pulls.clear()

    def tick(self, now: Instant) -> None:
        """Ask again for late slices, and give up replies that do not come."""
        for sender, pull in list(self._pulls.items()):
            if now >= pull.ends_at or (now >= pull.late_at and pull.tries >= TRIES_MAX):
                del self._pulls[sender]
            elif now >= pull.late_at:
                size, wait_ms = self._pace(sender)
                if pull.tries > 1:  # once may be a loss; twice is a line that has become thinner
                    self._set_pace(sender, size // 4, 2 * wait_ms)
                self._send_request(sender, pull, now)
