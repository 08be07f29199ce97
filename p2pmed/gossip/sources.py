"""A peer as a source of entries: what it was asked, what came of it, what its line bears.

An answer comes in parts, several of them on their way, so that neither the line nor who checks and
stores what came is ever idle, and a cut costs a part and not the whole. The size of a part follows
the line: one should take about half a second, and is a batch at most.

Rule: an answer that comes part by part is waited for from part to part. What is late is asked for
a second time only of somebody else: at 30 kbit/s, twice is what breaks the line.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from typing import Final

from p2pmed.engine import Instant
from p2pmed.gossip.messages import LogRange
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BATCH_BYTES_MAX
from p2pmed.values import MutableStruct, field

REQUEST_NOTHING: Final = -1
REQUEST_FIRST: Final = -2
"""Said in place of how far a log reaches here: fetch nothing of it, or its first entry."""
SCOPE_MS: Final = 30_000
"""How often is looked whether a log has come into the node's scope."""

WANT_MS_MIN: Final = 1_000
WANT_MS_MAX: Final = 15_000
"""Patience with one part: at least, or four times the usual; and how far disappointment
may double it. A line that has shown itself slower still gets its time."""

PART_BYTES_START: Final = 2 * 1024
PART_BYTES_MIN: Final = 2 * 1024
"""At 30 kbit/s half a second; half as much costs that line 3 % more bytes."""

PART_MS: Final = 500
"""What a part should take. Several are measured together: they come in bursts."""
PARTS_MEASURED: Final = 3
PARTS_MAX: Final = 4
"""On their way at once: two seconds of the line, as long as the slowest way there and back."""
FLIGHT_BYTES_MAX: Final = 2 * BATCH_BYTES_MAX

ANSWER_MS_START: Final = 1_000
ANSWER_MS_MAX: Final = 60_000

REST_MS: Final = 250
REST_MS_MAX: Final = 30_000
"""A peer that disappointed rests so long, doubled for each time in a row."""

LATE_REQUESTS_MAX: Final = 4
"""Requests given up whose answer is still welcome: a slow line is not a lie."""

ENTRY_BYTES_START: Final = 1_024
"""What an entry is taken to be long, until some have come."""

_LONG_AGO: Final = Instant(0)


class Request(MutableStruct):
    """A question and how far its answer has come."""

    number: int
    ranges: tuple[LogRange, ...]
    heard_at: Instant
    """When it was asked, or its last part came."""
    due: Instant
    under_way: deque[tuple[Instant, int]]
    """When the parts to come were asked for, and their bytes; oldest first."""
    part: int = 0
    """The next to come."""
    at: int = 0
    """The range in which it begins."""
    came: list[int] = field(default_factory=list)
    """Entries, for each range that was considered."""

    @property
    def left(self) -> int:
        """Entries that may still come."""
        requested = sum(each.end - each.start for each in self.ranges[self.at :])
        return requested - (self.came[self.at] if len(self.came) > self.at else 0)

    def count(self, counts: Sequence[int]) -> bool:
        """Note a part's counts; ``False`` if they cannot be those of an answer."""
        if self.at + len(counts) > len(self.ranges):
            return False
        for number, count in enumerate(counts, start=self.at):
            if number == len(self.came):
                self.came.append(0)
            self.came[number] += count
            if self.came[number] > self.ranges[number].end - self.ranges[number].start:
                return False
        self.at += max(0, len(counts) - 1)
        return True

    def reach(self, log_key: LogKey, seq: int) -> bool:
        """Go on to the range that holds this entry; ``False`` if it was not asked for."""
        for number in range(self.at, len(self.ranges)):
            each = self.ranges[number]
            if each.log_key == log_key and each.start <= seq < each.end:
                self.came += [0] * (number + 1 - len(self.came))
                self.at = number
                return True
        return False


class Source(MutableStruct):
    """One peer."""

    request: Request | None = None
    late: deque[Request] = field(default_factory=lambda: deque(maxlen=LATE_REQUESTS_MAX))
    part_bytes: int = PART_BYTES_START
    """What its line brings in about half a second."""
    entry_bytes: int = ENTRY_BYTES_START
    answer_ms: int = ANSWER_MS_START
    """How long a part usually takes, from the question on."""
    failures: int = 0
    """Disappointments since it last gave us something that lasted."""
    rest_until: Instant = _LONG_AGO
    measured_from: Instant = _LONG_AGO
    measured: int = 0
    """Bytes that came since then."""
    hopes: dict[LogKey, int] = field(default_factory=dict)
    """How far its logs went on the last channel, where they were being fetched."""

    @property
    def patience_ms(self) -> int:
        """How long to wait for the next part."""
        usual = max(WANT_MS_MIN, min(4 * self.answer_ms, ANSWER_MS_MAX))
        return max(usual, min(usual << min(self.failures, 8), WANT_MS_MAX))

    def find(self, number: int) -> Request | None:
        """A question of ours whose answer is welcome."""
        waiting = [self.request] if self.request else []
        return next((each for each in (*waiting, *self.late) if each.number == number), None)

    def ask(self, number: int, ranges: tuple[LogRange, ...], now: Instant) -> Request:
        """Note a new question."""
        self.request = Request(
            number=number,
            ranges=ranges,
            heard_at=now,
            due=Instant(now + self.patience_ms),
            under_way=deque(((now, self.part_bytes),)),
        )
        return self.request

    def wants_more(self, request: Request) -> bool:
        """Whether to ask for one more part now, so that the line is not idle."""
        if request.left <= 0:
            return False
        coming = sum(size for _, size in request.under_way)
        useful = min(PARTS_MAX * self.part_bytes, FLIGHT_BYTES_MAX, request.left * self.entry_bytes)
        return not coming or coming + self.part_bytes <= useful

    def heard(self, request: Request, size: int, entries: int, now: Instant) -> None:
        """A part came: let the next ones follow the line's speed."""
        asked_at, requested = request.under_way.popleft()
        self.answer_ms = (3 * self.answer_ms + now - asked_at) // 4
        if entries:
            self.entry_bytes = max(1, (7 * self.entry_bytes + size // entries) // 8)
        self._fit(request, size, requested, now)
        request.heard_at = now
        request.part += 1
        request.due = Instant(now + self.patience_ms)

    def _fit(self, request: Request, size: int, requested: int, now: Instant) -> None:
        """Let the size of parts follow what came in the last while."""
        if request.part == 0:  # it took the way there and back, which says nothing of the width
            self.measured_from, self.measured = now, 0
            return
        self.measured += size
        took = now - self.measured_from
        if took >= PARTS_MEASURED * PART_MS:
            fits = self.measured * PART_MS // took
            self.part_bytes = max(PART_BYTES_MIN, min(fits, 2 * self.part_bytes, BATCH_BYTES_MAX))
        elif (
            self.measured >= (PARTS_MEASURED * self.part_bytes * 3) // 4
            and requested >= self.part_bytes
        ):
            if took < PARTS_MEASURED * PART_MS // 2:
                self.part_bytes = min(2 * self.part_bytes, BATCH_BYTES_MAX)
        else:
            return
        self.measured_from, self.measured = now, 0

    def disappointed(self, now: Instant) -> None:
        """It did not answer, or had nothing."""
        self.failures += 1
        rest = min(REST_MS << min(self.failures - 1, 8), REST_MS_MAX)
        self.rest_until = Instant(now + rest)
