"""Fetching the entries that a snapshot left out: the newest first, and from one peer after another.

Rule: an entry counts if it has the id of the stub in its place and its author signed it. Nothing
waits for it: ledger and records go on, and what is missing is told as missing.

A *pass* asks one peer for everything that is awaited. What it does not have is asked for in the
next peer's pass; when all had theirs, this rests until somebody new comes, or an hour has gone.
An entry that has expired, and that the last peer lacks too, is awaited no longer.

Failure table: silence ends the pass; an entry with another id than its stub's is one that was not
to be had; one from another place, or not signed by its author, drops who gave it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from p2pmed.engine import Instant
from p2pmed.errors import DecodeError
from p2pmed.ledger.gaps import EntryStubs
from p2pmed.ledger.transaction import Entry, LogKey, open_entry
from p2pmed.limits import BATCH_ENTRIES_MAX
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.replica.transfer.snapshot_server import Bodies, BodyRequest

REQUEST_MS: Final = 40_000
AGAIN_MS: Final = 3_600_000
LOOKS_MAX: Final = 16
"""Pages of a log looked through in one step."""


class Filling:
    """Asks for what ``gaps`` says is awaited."""

    def __init__(
        self,
        gaps: EntryStubs,
        network: bytes,
        verify: VerifySignature,
        has_expired: Callable[[LogKey, int], bool] = lambda log_key, seq: False,
    ) -> None:
        self._has_expired = has_expired
        self._gaps = gaps
        self._network = network
        self._verify = verify
        self._peers: dict[bytes, bool] = {}
        """Whether its pass is over."""
        self._requested: tuple[bytes, BodyRequest] | None = None
        self._cursor: tuple[LogKey, int] | None = None
        """The log that is looked through, and below which seq."""
        self._missed = False
        """Whether something of that log was not to be had in this pass."""
        self._anew = False
        """Whether holes were opened since the pass began: it may have gone by them."""
        self.deadline: Instant | None = None
        self.closed: list[LogKey] = []
        """Logs that were completed since somebody looked."""

    def is_busy(self, now: Instant) -> bool:
        """Whether peers are being asked, rather than all having had their pass."""
        is_due = self.deadline is not None and self.deadline <= now
        return bool(self._gaps.holes and self._peers) and (self._requested is not None or is_due)

    def up(self, peer: bytes, now: Instant) -> None:
        """It may have what is awaited."""
        self._peers[peer] = False
        if self._gaps.holes and self._requested is None:
            self.deadline = now

    def down(self, peer: bytes, now: Instant) -> None:
        """No channel to it any more."""
        self._peers.pop(peer, None)
        if self._requested is not None and self._requested[0] == peer:
            self._requested = self._cursor = None  # what it was asked for is not looked through
            self.deadline = now

    def wake(self, now: Instant) -> None:
        """There are new holes."""
        self._anew = True
        self._peers = dict.fromkeys(self._peers, False)
        if self._gaps.holes and self._peers and self._requested is None:
            self.deadline = now

    def turn(self, now: Instant) -> tuple[bytes, BodyRequest] | None:
        """Whom to ask for what, if it is time to."""
        if self.deadline is None or now < self.deadline:
            return None
        if self._requested is not None:
            self._peers[self._requested[0]] = True  # it was silent
            self._requested = self._cursor = None
        peer = next((name for name, done in self._peers.items() if not done), None)
        if peer is None or not self._gaps.holes:
            self._peers = dict.fromkeys(self._peers, False)
            waits = bool(self._gaps.holes and self._peers)
            self.deadline = Instant(now + AGAIN_MS) if waits else None
            return None
        request = self._next(peer)
        self.deadline = Instant(now + REQUEST_MS) if request is not None else now
        if request is None:
            return None
        self._requested = peer, request
        return self._requested

    def _next(self, peer: bytes) -> BodyRequest | None:
        """What to ask ``peer`` for; ``None`` if its pass ended, or there is more to look at."""
        for _ in range(LOOKS_MAX):
            author_logs = sorted(self._gaps.holes)
            if self._cursor is None:
                self._begin(author_logs[0])
            assert self._cursor is not None
            log_key, below = self._cursor
            start = self._gaps.holes[log_key][0]
            if below > start:
                seq, below = self._gaps.highest(log_key, start, below)
                self._cursor = log_key, below
                if seq is not None:
                    low = max(start, seq + 1 - BATCH_ENTRIES_MAX)
                    return BodyRequest(
                        author=log_key.author,
                        incarnation=log_key.incarnation,
                        start=low,
                        end=seq + 1,
                    )
                continue
            if self._anew:
                self._begin(author_logs[0])
                continue
            if not self._missed:
                self._gaps.close_hole(log_key)
                self.closed.append(log_key)
            after = [each for each in author_logs if each > log_key]
            if not after:
                self._cursor = None
                self._peers[peer] = True
                return None
            self._begin(after[0])
        return None

    def _begin(self, log_key: LogKey) -> None:
        self._cursor = log_key, self._gaps.holes[log_key][1]
        self._missed = self._anew = False

    def hear(
        self, peer: bytes, answer: Bodies, now: Instant, kept: Callable[[Entry], Entry]
    ) -> list[Entry]:
        """Take what came; the entries that were put in their places, as ``kept`` says.

        Raises ``DecodeError`` if one is not what belongs there.
        """
        if self._requested is None or self._requested[0] != peer or self._cursor is None:
            return []
        log_key, _ = self._cursor
        request = self._requested[1]
        if (answer.author, answer.incarnation) != (log_key.author, log_key.incarnation):
            return []
        self._requested, self.deadline = None, now
        if answer.end != request.end or not answer.entries:
            self._peers[peer], self._cursor = True, None  # it has less of the log than we
            return []
        filled = []
        is_last = all(done for other, done in self._peers.items() if other != peer)
        for number, raw in enumerate(answer.entries):
            if not raw:
                seq = answer.end - 1 - number
                if is_last and self._has_expired(log_key, seq) and self._gaps.awaits(log_key, seq):
                    self._gaps.give_up(log_key, seq)
                self._missed = self._missed or self._gaps.awaits(log_key, seq)
                continue
            entry = kept(open_entry(raw, network=self._network))
            if (entry.log_key, entry.seq) != (log_key, answer.end - 1 - number):
                raise DecodeError("an entry that was not asked for")
            if not self._verify(entry.author, entry.signature, entry.to_be_signed):
                raise DecodeError("a signature that does not hold")
            if self._gaps.fill(entry):
                filled.append(entry)
            elif self._gaps.awaits(log_key, entry.seq):
                self._missed = True
        self._cursor = log_key, max(request.start, answer.end - len(answer.entries))
        return filled

    def take(self, raws: Sequence[bytes], kept: Callable[[Entry], Entry]) -> list[Entry]:
        """Of entries from a file, those that are awaited here; the others are passed over."""
        filled = []
        for raw in raws:
            try:
                entry = kept(open_entry(raw, network=self._network))
            except DecodeError:
                continue  # who takes in the rest of the file says so
            low, high = self._gaps.holes.get(entry.log_key, (0, 0))
            genuine = low <= entry.seq < high and self._verify(
                entry.author, entry.signature, entry.to_be_signed
            )
            if genuine and self._gaps.fill(entry):
                filled.append(entry)
        for log_key in dict.fromkeys(entry.log_key for entry in filled):
            busy = self._cursor is not None and self._cursor[0] == log_key  # that pass closes it
            if not busy and self._gaps.shrink(log_key):
                self.closed.append(log_key)
        return filled
