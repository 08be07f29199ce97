"""What is stored but not yet final, applied on top: provisional, for screens and prechecks.

Entries are taken log by log in the order of the logs' keys, each as soon as what it refers to
has been taken. When all that are left wait, those are refused that refer to something that is not
here, and what waited for them or stands behind them goes on. Last comes what is ahead of its log
(``AuthorLogs.ahead``). Worked out afresh, the result depends on the set of entries only.

What makes later entries of a log invalid waits for the earlier ones, and the later ones wait for
it, as far as they are known (``Waits``).

What arrives later is applied on top of what was shown before: until the next block two screens may
differ on which of two contradicting entries came first, and only the order decides.

When something comes for want of which entries were refused, or the log of what was ahead of it,
everything is worked out again, so that each log reads in its order. A member can bring that about
as often as it likes, so there is an allowance: once it is spent, what was taken too early stays as
it is until time has made up for it, or a block comes. All else goes on.

It is worked out when asked for, and from where it stood: an import that nobody looks at
costs nothing here.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Final, Protocol

from p2pmed.engine import Instant
from p2pmed.ledger.author_log import AuthorLog
from p2pmed.ledger.backlog import Backlog
from p2pmed.ledger.execution import is_vouched
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import BlockContext, Layer, Readable, Verdict, View, Weight, ordinary
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.values import Value, replace

REFUSALS_KEPT_MAX: Final = 65_536
LACKING_MAX: Final = 65_536
"""Missing references that are noted; entries with others are judged again after each block."""
ANEW_MAX: Final = 65_536
"""Entries executed again for what came late, after which that waits. A clinic that was alone for
weeks has 30,000, which take it four seconds."""
ANEW_PER_S: Final = 500
"""So many are made up for: at most a fifteenth of its time."""
_ALL: Final = 2**63
_UNCONNECTED: Final = Verdict(code="reference_missing")


class Waits(Protocol):
    """Which logs wait for others, because their authors were revoked."""

    some: bool
    """Whether any may: it is asked at every turn."""

    def limit(
        self, log_key: LogKey, reached: Callable[[LogKey], int], reachable: Callable[[LogKey], int]
    ) -> int | None:
        """The first entry of a log that waits now; ``None`` if none does.

        ``reached`` tells which entry of a log comes next, ``reachable`` up to which one may come.
        """


class EntryApplier(Protocol):
    """What the overlay needs of a state machine."""

    def apply(self, entry: Entry, view: View, context: BlockContext) -> Verdict:
        """Execute ``entry``, and return its verdict."""


class Kept(Value):
    """What an overlay without a ledger came to, to go on from there."""

    state: Readable
    reached: dict[LogKey, int]
    """The first entry of each log that is not in it."""
    refused: dict[bytes, Verdict]


def _kept_next(reached: Mapping[LogKey, int], log_key: LogKey) -> int:
    return reached.get(log_key, 0)


class Overlay:
    """Provisional state over ``base``. ``ordered_next(lane)`` is the first seq not final.

    ``now`` is the monotonic clock. It goes on from what is ``kept``, until something has come that
    changes that. A log stops before an entry that is not ready: one that names missing copies.
    """

    def __init__(
        self,
        *,
        base: Readable,
        logs: AuthorLogs,
        machine: EntryApplier,
        ordered_next: Callable[[LogKey], int],
        context: Callable[[], BlockContext],
        now: Callable[[], Instant],
        present_ms: Callable[[], int] = lambda: 0,
        waits: Waits | None = None,
        kept: Kept | None = None,
        weight: Weight = ordinary,
        is_ready: Callable[[Entry], bool] = lambda entry: True,
        copy_verdict: Callable[[Readable, bytes], Verdict | None] = lambda state, name: None,
    ) -> None:
        self._is_ready, self.copy_verdict = is_ready, copy_verdict
        self._weight = weight
        self._afresh = base, ordered_next
        self.base = kept.state if kept else base
        """The final state, or what is kept of one that was provisional."""
        self._logs = logs
        self.machine = machine
        self.ordered_next = partial(_kept_next, kept.reached) if kept else ordered_next
        """The first seq of a log that is not in ``base``."""
        self._above_base = Backlog(logs, self.ordered_next)
        self.kept = kept
        """What it goes on from; ``None`` once that was worked out again."""
        self._context = context
        self._now = now
        self._present_ms = present_ms
        self._waits = waits
        self._layer = Layer(self.base)
        self._cursors: dict[LogKey, int] = {}
        self._refused = dict(kept.refused) if kept else {}
        self._missing: dict[bytes, None] = {}
        """What is not here, and had entries refused that refer to it."""
        self._came = False
        """Whether some of it has come since, or the log of what was applied ahead of it."""
        self._early: dict[bytes, Verdict] = {}
        """What came of entries that were applied ahead of their logs."""
        self._count = 0
        """Entries in this overlay: what it costs to begin again."""
        self._spent = 0, Instant(0)
        """Entries executed again for what came late and not made up for, as of when."""
        self._whole_at = -1
        """How often logs had grown when all of them was taken."""

    def restart(self) -> None:
        """A block was decided: what lies below has changed."""
        self._layer = Layer(self.base)
        self._cursors = {}
        self._refused = dict(self.kept.refused) if self.kept else {}
        self._missing = {}
        self._came = False
        self._early = {}
        self._count = 0
        self._whole_at = -1

    def reconsider(self) -> None:
        """More is known of which entries came first."""
        self._came = True

    def copied(self, entries: Iterable[Entry]) -> None:
        """Copies have come: what was refused for want of one is judged again."""
        self._came = self._came or any(each.id in self._missing for each in entries)

    def state(self) -> Layer:
        """The provisional state, up to date."""
        logs = self._logs
        if self._whole_at == logs.grown and not (
            self._came or self._early or logs.ahead or self._has_waits
        ):
            return self._layer
        self._renew()
        context = self._context()
        self._take_all(context)
        if self._renew():
            self._take_all(context)
        self._whole_at = logs.grown
        self._early = {
            name: self._early.get(name) or self._apply(entry, self._layer, context)
            for name, entry in self._logs.ahead.items()
        }
        return self._layer

    @property
    def so_far(self) -> Layer:
        """The state as it was last worked out, for rows that are written once and stay."""
        return self._layer

    @property
    def is_current(self) -> bool:
        """Whether nothing is left to work out."""
        return not self._came and all(
            self._reached(author_log.key) >= author_log.next_seq
            for author_log in self._above_base.author_logs()
        )

    def settled(self) -> Kept | None:
        """Where it stands; ``None`` if what is still to come may change it."""
        layer = self.state()
        if self._missing or self._early or self._came:
            return None
        reached = {author_log.key: self._reached(author_log.key) for author_log in self._logs}
        return Kept(state=layer, reached=reached, refused=dict(self._refused))

    def _take_all(self, context: BlockContext) -> None:
        """Take all that is in the logs; give up waiting only when nothing else is left."""
        while (
            self._advance(context, patient=True)
            or self._advance(context, patient=False)
            or (self._has_waits and self._advance(context, patient=False, limited=False, room=1))
        ):
            pass

    def _renew(self) -> bool:
        """Begin again if something came late and the allowance is not spent; whether it did."""
        if not self._early.keys() <= self._logs.ahead.keys():
            self._came = True
        if not self._came:
            return False
        now, (spent, at) = self._now(), self._spent
        spent = max(0, spent - (now - at) * ANEW_PER_S // 1_000)
        if spent >= ANEW_MAX:
            return False
        self._spent = spent + self._count, now
        if self.kept is not None:  # it may have what came too early, too
            self.kept, (self.base, self.ordered_next) = None, self._afresh
            self._above_base = Backlog(self._logs, self.ordered_next)
        self.restart()
        return True

    def approach(self, entries_max: int) -> bool:
        """Take entries of weight ``entries_max`` towards ``state``; whether there may be more.

        For who must not be held up by a long import: call it until ``False``, then ``state``.
        """
        self._renew()
        return self._advance(self._context(), patient=True, room=entries_max) >= entries_max

    def verdict_of(self, entry: Entry) -> Verdict:
        """What the entry's verdict would be if it were ordered now."""
        self.state()
        if entry.seq >= self._reached(entry.log_key):
            if (copied := self.copy_verdict(self._layer, entry.id)) is not None:
                return copied
            return _UNCONNECTED
        return self._refused.get(entry.id, Verdict(code="applied"))

    def try_out(self, entry: Entry, layer: Layer) -> Verdict:
        """Execute an entry that is in no log on ``layer``, as if it came now."""
        return self._apply(entry, layer, self._context())

    def _apply(self, entry: Entry, layer: Layer, context: BlockContext) -> Verdict:
        return self.machine.apply(entry, layer, _dated(context, entry, self._present_ms()))

    def refused(self) -> dict[bytes, Verdict]:
        """Provisional refusals by id."""
        self.state()
        return dict(self._refused)

    def _advance(
        self, context: BlockContext, *, patient: bool, limited: bool = True, room: int = _ALL
    ) -> int:
        """One round over the unfinished logs; what it took, by weight if ``room`` limits that.

        Each waits for what it refers to: in a ``patient`` round for all, else for what is here.
        If ``limited``, a log stops where it waits for others.
        """
        moved, present = 0, self._present_ms()  # once: it costs five readings of clocks
        for author_log in self._above_base.author_logs():
            start = self._cursors[author_log.key] = self._reached(author_log.key)
            end = self._limit(author_log) if limited else author_log.next_seq
            for entry in self._logs.entries(author_log.key, start, author_log.next_seq):
                if entry.seq != self._cursors[author_log.key]:
                    break  # the one before it was damaged, and is being fetched
                self._came = self._came or entry.id in self._missing
                missing = [ref for ref in entry.envelope.refs if not self._is_taken(ref)]
                if moved >= room or (missing and (patient or any(map(self._logs.find, missing)))):
                    break
                if entry.seq >= end or not self._is_ready(entry):
                    break
                moved += 1 if room == _ALL else self._weight(entry, self._layer)
                self._take(entry, missing, _dated(context, entry, present))
                self._cursors[author_log.key] = entry.seq + 1  # the next may refer to it
                self._count += 1
        return moved

    def _limit(self, author_log: AuthorLog) -> int:
        """The seq at which a log waits for others; its end if it does not."""
        limit = None
        if self._waits and self._waits.some:
            limit = self._waits.limit(author_log.key, self._reached, self._here)
        return author_log.next_seq if limit is None else limit

    def _take(self, entry: Entry, missing: Sequence[bytes], context: BlockContext) -> None:
        """Execute ``entry`` unless it was ahead of its log, or refuse it for what it
        ``missing``."""
        if missing:
            verdict = _UNCONNECTED
            if len(self._missing) < LACKING_MAX:
                self._missing |= dict.fromkeys(missing)
        else:
            verdict = self._early.get(entry.id) or self.machine.apply(entry, self._layer, context)
        if not verdict.applied and len(self._refused) < REFUSALS_KEPT_MAX:
            self._refused[entry.id] = verdict

    @property
    def _has_waits(self) -> bool:
        return self._waits is not None and self._waits.some

    def _here(self, log_key: LogKey) -> int:
        """The seq after the last entry of a log, flushed or not."""
        log = self._logs.author_log(log_key)
        return log.next_seq if log else 0

    def _is_taken(self, ref: bytes) -> bool:
        """Whether what ``ref`` names is final or already in this overlay."""
        place = self._logs.place(ref)
        if place is None:
            return is_vouched(self._layer, ref)
        return place[1] < self._reached(place[0]) or is_vouched(self._layer, ref)

    def _reached(self, log_key: LogKey) -> int:
        """The first seq of a log that is neither final nor in this overlay."""
        return max(self._cursors.get(log_key, 0), self.ordered_next(log_key))


def _dated(context: BlockContext, entry: Entry, present_ms: int) -> BlockContext:
    """As of when an entry was written, at the latest now: the last block may be days old."""
    written = min(entry.envelope.wall, present_ms)
    return replace(context, time_ms=written) if written > context.time_ms else context
