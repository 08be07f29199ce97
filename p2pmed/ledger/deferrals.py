"""Entries that wait for what they refer to: ordered before it, they would be refused for good.

Two clinics were cut off together, and one wrote about the other's patients. It comes back first,
or its log is short and the other's still on its way over a thin link. So whoever builds a block
orders a log only up to the first entry that refers to something which may still come; everybody
else's logs go on.

Rules:

* This is a builder's patience and nobody's verdict: a block is valid in whatever order it has.
* What is named may be nowhere: in a ledger that never came here, in a branch that nobody orders, or
  made up. So an entry waits for a few seconds, ``LOOK_MS``, and goes on waiting, for ``WAIT_MS`` at
  most, while somebody in reach holds more of some log than is here.
* Entries of one log that came together wait together. A village holds only its own part, so the
  logs of its county and its neighbours name many things that never come.
* A county gets logs from villages, by a van that may leave midway, and nobody there writes again
  what was refused. So an entry waits there until all has come that its own ledger ordered up to
  it, or, if it names none, all that a van said to have and took away again
  (``replica/county_sync/anchors/announced_logs.py``);
  ``AWAY_MS`` at most. So long waits what refers to it.
* What is here, and not at a quorum or not ordered yet, is waited for that long, too, and again when
  its log is ordered further.
* Time that was waited in vain is charged to the author: after ``VAIN_MS`` his entries wait for
  nothing that is not here, until a sixtieth of the time gone by has made up for it. So who refers
  to what never was holds up his own log, and those that build on it, a minute in an hour.
* What can never be ordered is not waited for: an entry above the fork of its log.
* An application's entry waits up to ``VERDICT_MS`` for its own ledger's block, which may have
  refused it for an error that is mended here (``verdict_replay.py``).

``deadline`` says when a wait ends; ``expire`` ends it. Nothing is asked twice meanwhile but whether
the one thing that lacks is here.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable
from dataclasses import dataclass
from typing import Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.ledger.copies import COPIES_LOG_KEY
from p2pmed.ledger.execution import is_vouched, ordered_log_tip
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry, LogKey

WAIT_MS: Final = 3_600_000
"""Over 30 kbit/s that is 13 MB of logs, more than a clinic writes in a month."""

AWAY_MS: Final = 30 * 86_400_000
"""A village without roads for a month."""

VERDICT_MS: Final = 600_000
"""Blocks follow their entries over the same line; a village without a quorum has none to send."""

LOOK_MS: Final = 4_000
"""After which it is asked again whether to wait. Gossip tells within a second who holds more."""
LOOK_LATER_MS: Final = 60_000
"""Between later looks: each may read as many blocks of a village as an anchor covers."""
VAIN_MS: Final = 30_000
"""A clinic may refer to a few things that never come, and be waited for all the same."""
VAIN_SHARE: Final = 60
GIVEN_UP_MAX: Final = 4_096

_ABSENT: Final = -1
"""Reached by a log of which the entry that is named is not here."""


@dataclass(slots=True)
class _Wait:
    entry: Entry
    ref: bytes
    reached: int
    """How far the log of ``ref`` was ordered when this wait began."""
    since: Instant
    until: Instant | None
    """``None``: it was long enough."""
    shared_below: int
    """Later entries of its log, below this seq, are here for at least half of ``LOOK_MS``."""


class Patience:
    """What entries of one ledger wait for, one thing each. Without a clock nothing waits.

    ``heard(lane)``: the seq below which somebody in reach holds a log. ``halfway(entry)``: whether
    another ledger is still to tell what comes before it.
    """

    def __init__(
        self,
        logs: AuthorLogs,
        now: Callable[[], Instant] | None = None,
        received: Callable[[LogKey], int] = lambda log_key: 0,
        halfway: Callable[[Entry], bool] = lambda entry: False,
        is_missing_verdict: Callable[[Entry], bool] = lambda entry: False,
    ) -> None:
        self._logs = logs
        self._halfway = halfway
        self.is_missing_verdict = is_missing_verdict
        """Whether an entry's verdict in another ledger counts here, and is not known yet."""
        self._now = now
        self._received = received
        self._waits: dict[bytes, _Wait] = {}
        """By entry: of a log the first that waits, so there are not many more than logs."""
        self._vain: dict[bytes, tuple[int, Instant]] = {}
        """By author: how long something was waited for that did not come, as of when."""
        self._waited_below: dict[LogKey, int] = {}
        """By log: the seq below which its entries have shared a wait for what did not come."""
        self._given_up: dict[bytes, None] = {}
        """What did not come in its time, and is not waited for again."""
        self.deadline: Instant | None = None
        """When to call ``expire``: the first wait may have ended."""

    @property
    def is_looking(self) -> bool:
        """Whether an entry is within its first ``LOOK_MS`` of waiting."""
        return any(wait.until == wait.since + LOOK_MS for wait in self._waits.values())

    def lacks(self, entry: Entry, below: Readable, taken: Container[bytes] = ()) -> bytes | None:
        """The first thing that ``entry`` should wait for, on ``below`` and with ``taken`` above it.

        ``None`` if it may be ordered now, whatever comes of it.
        """
        if self._now is None:
            return None
        for ref in entry.envelope.refs:
            if ref in taken:
                continue
            reached = self._reached(ref, below)
            if reached is not None:
                return ref if self._waits_on(entry, ref, reached, self._now) else None
        if self.is_missing_verdict(entry) and entry.seq >= self._waited_below.get(entry.log_key, 0):
            return entry.id if self._waits_on(entry, entry.id, 0, self._now) else None
        return None

    def _reached(self, ref: bytes, below: Readable) -> int | None:
        """How far the log of ``ref`` is ordered; ``None`` if there is nothing to wait for."""
        place = self._logs.position(ref)
        if place is not None and place[0] == COPIES_LOG_KEY:
            place = None if is_vouched(below, ref) else self._logs.copies.taken_at(ref)
        if place is None:
            return None if ref in self._given_up or is_vouched(below, ref) else _ABSENT
        key, seq = place
        start, _ = ordered_log_tip(below, key)
        log_key = self._logs.author_log(key)
        forked_at = log_key.forked_at if log_key else None
        return None if seq < start or (forked_at is not None and seq >= forked_at) else start

    def _waits_on(self, entry: Entry, ref: bytes, reached: int, now: Callable[[], Instant]) -> bool:
        """Whether ``entry`` is still to wait for ``ref``; the first time, it begins to."""
        wait, since, end = self._waits.get(entry.id), now(), self._logs.next_seq(entry.log_key)
        if wait is not None and wait.ref == ref and reached <= wait.reached:
            if wait.until is not None and wait.until - since >= LOOK_MS // 2:
                wait.shared_below = end
            return wait.until is not None
        if reached == _ABSENT and self._has_waited(entry, since) and not self._halfway(entry):
            return False
        until = Instant(since + LOOK_MS)
        self._waits[entry.id] = _Wait(entry, ref, reached, since, until, end)
        self.deadline = earliest_deadline(self.deadline, until)
        return True

    def _has_waited(self, entry: Entry, now: Instant) -> bool:
        """Whether the entry, or its author, has waited enough for things that are not here."""
        if self._charged(entry.author, now) >= VAIN_MS:
            return True
        return entry.seq < self._waited_below.get(entry.log_key, 0) and not self._is_more_coming()

    def settle(self, ordered: Iterable[Entry]) -> None:
        """A decided block orders these."""
        for entry in ordered:
            self._waits.pop(entry.id, None)
        if not self._waits:
            self.deadline = None

    def expire(self, now: Instant) -> bool:
        """End the waits whose time has come; whether there was one."""
        if self.deadline is None or now < self.deadline:
            return False
        self.deadline, ended = None, False
        more = self._is_more_coming()
        for wait in self._waits.values():
            if wait.until is not None and wait.until <= now:
                is_verdict = wait.ref == wait.entry.id
                wait.until = (
                    self._for_verdict(wait, now)
                    if is_verdict
                    else self._longer(wait, now, more=more)
                )
                ended |= wait.until is None
            self.deadline = earliest_deadline(self.deadline, wait.until)
        return ended

    def _for_verdict(self, wait: _Wait, now: Instant) -> Instant | None:
        """As ``_longer``. After a wait in vain, the rest of that log does not wait again."""
        if not self.is_missing_verdict(wait.entry):
            return None
        if now - wait.since < VERDICT_MS:
            return Instant(now + LOOK_MS)
        self._waited_below[wait.entry.log_key] = self._logs.next_seq(wait.entry.log_key)
        return None

    def _longer(self, wait: _Wait, now: Instant, *, more: bool) -> Instant | None:
        """Until when it goes on, if it does."""
        here, waited = self._logs.place(wait.ref) is not None, now - wait.since
        if (here or more) and waited < WAIT_MS:
            return Instant(now + LOOK_MS)
        if waited < AWAY_MS and (self._halfway(wait.entry) or self._is_held_up(wait.ref)):
            return Instant(now + min(max(LOOK_MS, waited // 8), LOOK_LATER_MS))
        if not here:
            author = wait.entry.author
            self._vain[author] = self._charged(author, now) + min(waited, WAIT_MS), now
            self._waited_below[wait.entry.log_key] = wait.shared_below
            self._given_up[wait.ref] = None
            if len(self._given_up) > GIVEN_UP_MAX:
                del self._given_up[next(iter(self._given_up))]
        return None

    def _is_held_up(self, ref: bytes) -> bool:
        """Whether the log of ``ref`` waits, too."""
        place = self._logs.place(ref)
        return place is not None and any(
            wait.until is not None and wait.entry.log_key == place[0]
            for wait in self._waits.values()
        )

    def _charged(self, author: bytes, now: Instant) -> int:
        """How long, in milliseconds, was waited in vain and is not made up for yet."""
        charged, at = self._vain.get(author, (0, now))
        return max(0, charged - (now - at) // VAIN_SHARE)

    def _is_more_coming(self) -> bool:
        behind = (not e.frozen and self._received(e.key) > e.next_seq for e in self._logs)
        return self._logs.copies.are_coming or any(behind)
