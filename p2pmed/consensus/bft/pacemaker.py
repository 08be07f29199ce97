"""How long to wait for a leader, and for whom not to wait at all (R1, R6).

Rules:

* Time only ever makes a node vote to nullify or repeat itself: nothing here touches safety.
* No timer runs while there is nothing to order, nor while fewer than a quorum are heard;
  an idle or cut-off mesh writes nothing and its views stand still.
* The wait doubles with each consecutive view that was waited for in vain, at most
  ``DOUBLINGS_MAX`` times, and falls back at once when something is decided (tendermint#1464: it
  must not grow for hours). A view that others gave up, or whose leader was silent, says nothing
  about the network and is not counted; but each whole rotation that is lost counts once, since
  then our idea of silence is too short.
* A block that is certified shows how long a view takes now: the wait falls to that at once. Else
  what a storm has made of it would outlive the storm, and each seat that is still away, or holds
  back after a loss (R12), would cost as long again.
* A view that more gave up than a quorum can spare is waited for no longer than at the start:
  after a storm validators differ in whom they gave up, and such views end together.

Views that nothing decides cost memory and rows. Beyond ``LIVE_VIEWS_MAX`` above the floor each
one waits twice as long as the one before, so that their number grows with the logarithm of
time: after a year fewer than thirty more. It stays live: a leader that is there and honest
needs no time-out, and any faulty leader's turn ends. One decision and all is as at the start.

A leader that was silent for ``SILENT_DELTAS`` of the first delta, or for the present delta if
that is longer, while a quorum of others spoke, is not waited for. That is each node's own
judgement; nobody needs to agree on who is absent. Silence is measured in pings, which come
every second whatever the delta: if it grew sixfold with the delta, clinics that vanish
together would always be waited for a little longer than they have been gone.

A leader that was waited for in vain is not waited for again until it votes for a block, which
shows that it is not only there but also up to date: a clinic that leaves costs one time-out,
and one that returns, and has days of blocks to fetch, one more. If a whole rotation is lost,
that too was not one leader's fault, and everybody is waited for again.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from p2pmed.engine import Instant, Rng
from p2pmed.limits import PING_MS

DELTA_MS: Final = 200
"""One message and one flush on a poor machine, with room."""
DOUBLINGS_MAX: Final = 4
"""Never above 3.2 s for one message and one flush: what a storm leaves is waited for once for each
faulty seat whose turn comes first after it."""
THIN_DOUBLINGS_MAX: Final = 6
"""While a seat is behind a thin line: a full block takes 16 s at 64 kbit/s."""
LIVE_VIEWS_MAX: Final = 256
"""Undecided views that are left in the usual time: an hour of bad luck at the slowest pace."""
PATIENCE_MAX: Final = 20
"""Doublings beyond that; then a view lasts months."""
LEADER_DELTAS: Final = 2
"""Until a proposal must have come."""
ADVANCE_DELTAS: Final = 3
"""Until the view must be certified."""
SILENT_DELTAS: Final = 6
"""More than one ping, which any living peer sends in time."""
REPEAT_DELTAS: Final = 4
REPEAT_MS_MAX: Final = 30_000

assert SILENT_DELTAS * DELTA_MS >= PING_MS + DELTA_MS
assert LEADER_DELTAS < ADVANCE_DELTAS < REPEAT_DELTAS < SILENT_DELTAS


class Pacemaker:
    """Timers of the current view and who was heard when; instants in, instants out."""

    def __init__(self, *, seats: int, seat: int, quorum: int, rng: Rng, now: Instant) -> None:
        self._own_index = seat
        self._others_needed = quorum - 1
        self._rng = rng
        self._started = now
        self._last_seen: list[Instant | None] = [None] * seats
        self._missed: dict[int, None] = {}
        """Seats that were waited for in vain and voted for nothing since."""
        self._lost = 0
        self._in_vain = False
        """Whether the time of the present view is up."""
        self._slow = 0
        self.has_thin_line: Callable[[], bool] = bool
        self._repeats = 0
        self._armed_at: Instant | None = None
        self.repeat_at: Instant | None = None
        """When to say again what we said."""

    @property
    def delta(self) -> int:
        """The present estimate of one message and one flush, in milliseconds."""
        is_longer = self._slow > DOUBLINGS_MAX and self.has_thin_line()
        return DELTA_MS << min(self._slow, THIN_DOUBLINGS_MAX if is_longer else DOUBLINGS_MAX)

    @property
    def armed(self) -> bool:
        """Whether the timers of this view run."""
        return self._armed_at is not None

    def heard(self, validator_index: int, now: Instant) -> None:
        """Any authenticated frame came from ``validator_index``."""
        if 0 <= validator_index < len(self._last_seen):
            self._last_seen[validator_index] = now

    def took_part(self, validator_index: int) -> None:
        """``validator_index`` voted for a block of these days."""
        self._missed.pop(validator_index, None)

    def missed(self, leader: int) -> None:
        """The time of ``leader``'s view is up."""
        if leader != self._own_index:
            self._missed[leader] = None
        self._in_vain = True

    @property
    def patient(self) -> bool:
        """Whether a whole rotation of views was lost: what is wrong is not one leader.

        Then a refused block waits for its timer like an absent one. Otherwise validators that
        cannot agree on any block would spend views, and flushes, as fast as the network is.
        """
        return self._lost > len(self._last_seen)

    def is_quorum_alive(self, now: Instant) -> bool:
        """Whether enough others spoke lately for a certificate to be possible."""
        since = now - SILENT_DELTAS * self.delta
        others = sum(
            1
            for validator_index, at in enumerate(self._last_seen)
            if validator_index != self._own_index and at is not None and at >= since
        )
        return others >= self._others_needed

    def silent(self, leader: int, now: Instant) -> bool:
        """Whether to wait for ``leader`` is a waste."""
        if leader == self._own_index:
            return False
        if leader in self._missed and not self.patient:
            return True
        at = self._last_seen[leader]
        since = self._started if at is None else at
        return now - since >= max(SILENT_DELTAS * DELTA_MS, self.delta)

    def all_well(self, now: Instant) -> bool:
        """Whether no view was lost since the last decision, and every seat was heard lately."""
        since = now - SILENT_DELTAS * DELTA_MS
        received = sum(at is not None and at > since for at in self._last_seen)
        return not self._lost and not self._missed and received >= len(self._last_seen) - 1

    def speakers(self, now: Instant) -> list[int]:
        """Other seats heard lately, or all others if none were."""
        since = now - SILENT_DELTAS * self.delta
        others = [
            validator_index
            for validator_index in range(len(self._last_seen))
            if validator_index != self._own_index
        ]
        lately = [s for s in others if (at := self._last_seen[s]) is not None and at >= since]
        return lately or others

    def arm(self, now: Instant) -> None:
        """Start to wait in this view."""
        self._armed_at = now
        self.repeat_at = self._next_repeat(now)

    def rest(self) -> None:
        """Stop all timers; the view stays."""
        self._armed_at = None
        self.repeat_at = None

    def entered(self, *, lost: bool, now: Instant) -> None:
        """A new view began; ``lost``: the one before ended without a block."""
        if lost:
            self._lost += 1
            if self._in_vain or self._lost % len(self._last_seen) == 0:
                self._slow += 1
        elif self._armed_at is not None:
            took = (now - self._armed_at) // DELTA_MS
            self._slow = min(self._slow, took.bit_length())
        self._in_vain = False
        self._repeats = 0
        self.rest()

    def decided(self) -> None:
        """A block is final: the network is well, wait short again."""
        self._lost = self._slow = 0

    def give_up_at(
        self, *, proposal_seen: bool, undecided: int, abandoned: bool = False
    ) -> Instant | None:
        """When to vote to nullify this view, which is ``undecided`` views above the floor.

        ``abandoned``: so many gave it up that its block cannot be finalized.
        """
        if self._armed_at is None:
            return None
        deltas = ADVANCE_DELTAS if proposal_seen else LEADER_DELTAS
        patience = min(max(0, undecided - LIVE_VIEWS_MAX), PATIENCE_MAX)
        delta = DELTA_MS if abandoned else self.delta
        return Instant(self._armed_at + (deltas * delta << patience))

    def repeated(self, now: Instant) -> None:
        """We said it again; the next time a little later."""
        self._repeats += 1
        self.repeat_at = self._next_repeat(now)

    def _next_repeat(self, now: Instant) -> Instant:
        wait = min(REPEAT_DELTAS * DELTA_MS << min(self._repeats, 16), REPEAT_MS_MAX)
        return Instant(now + wait + self._rng.randint(0, DELTA_MS))
