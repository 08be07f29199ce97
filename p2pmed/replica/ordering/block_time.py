"""The time that a seat proposes for a block: its machine's, unless that has leapt ahead.

A ledger's time does not go back by itself, and a lone machine cannot tell a long rest from a wrong
clock. So a leap of more than ``STEP_MS`` needs a second witness: most neighbours' clocks, or a
person who types the date. Until then time runs on from the last value that was accepted.

A machine that was off or asleep for up to ``PAUSE_MS`` needs none. A leap of up to ``REST_MS`` is
probably a holiday. Each start then gains ``STEP_MS``, so a clinic that nobody answers for catches
up within days.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from p2pmed.engine import Instant
from p2pmed.replica.effects import StepEffects
from p2pmed.world import Clock, Disk, Space

HOUR_MS: Final = 3_600_000
STEP_MS: Final = 36 * HOUR_MS
"""So far may the clock of a running machine jump."""
PAUSE_MS: Final = 84 * HOUR_MS
"""Three days off, and the hours before them in which nothing was written."""
REST_MS: Final = 14 * 24 * HOUR_MS
SAVE_MS: Final = 60_000
_ROW: Final = b"accepted time"
"""Row of ``Space.LOCAL``: milliseconds since 1970 (8)."""
_CONFIRMED: Final = b"confirmed time"
"""The same: what the machine's clock showed when a person last confirmed the date."""
_LATE_BLOCK: Final = b"late block"
"""The same, before a ledger and a height (8): the end of the hour, by the machine's clock, in which
that block became final while the accepted time was behind."""


class TrustedTime:
    """The last accepted time of one node, and whether the machine's clock has left it."""

    def __init__(self, clock: Clock, disk: Disk) -> None:
        self._clock = clock
        self._disk = disk
        raw = disk.get(Space.LOCAL, _ROW)
        self._saved = None if raw is None else int.from_bytes(raw, "big", signed=True)
        start = clock.wall_ms() if self._saved is None else self._saved
        if STEP_MS < (off := clock.wall_ms() - start) <= REST_MS:
            start += off if off <= PAUSE_MS else STEP_MS
        self._offset = start - clock.now()
        """The accepted time less the monotonic clock."""
        self._save_at = clock.now()
        self._slept_ms: Callable[[], int] = getattr(clock, "slept_ms", lambda: 0)
        self._slept = self._slept_ms()
        self._late_hour: tuple[bytes, int] | None = None

    @property
    def accepted_ms(self) -> int:
        """The last accepted time, and all that has elapsed since."""
        return self._offset + self._clock.now()

    @property
    def machine_ms(self) -> int:
        """What the machine's clock shows."""
        return self._clock.wall_ms()

    @property
    def leap_ms(self) -> int:
        """How far the machine's clock is ahead without a witness; 0 if it is believed."""
        before, self._slept = self._slept, self._slept_ms()
        ahead = self._clock.wall_ms() - self.accepted_ms
        if ahead > STEP_MS and not ahead - STEP_MS <= self._slept - before <= PAUSE_MS:
            return ahead
        self._offset += max(0, ahead)
        return 0

    def wall_ms(self) -> int:
        """The time to propose."""
        return self.accepted_ms if self.leap_ms else self._clock.wall_ms()

    def witness(self, wall_ms: int) -> None:
        """Accept a time that neighbours or a person have confirmed."""
        self._offset = wall_ms - self._clock.now()

    def note_confirmed(self) -> None:
        """Stage that a person has just confirmed the machine's date."""
        self._disk.stage(Space.LOCAL, _CONFIRMED, self.machine_ms.to_bytes(8, signed=True))

    def kept_ms(self, ledger_ms: int) -> int:
        """The earliest time at which a ledger may begin that follows one with this time.

        A wrong clock must not take the time back, unless a person has confirmed today's date.
        """
        raw = self._disk.get(Space.LOCAL, _CONFIRMED)
        is_confirmed = raw and 0 <= self.machine_ms - int.from_bytes(raw, signed=True) < STEP_MS
        return 0 if is_confirmed else ledger_ms

    def note_final(self, ledger: bytes, height: int) -> None:
        """Stage when a block became final, if the time in its header may be far behind."""
        if not self.leap_ms:
            return
        hour_end_ms = (self.machine_ms // HOUR_MS + 1) * HOUR_MS
        if self._late_hour != (ledger, hour_end_ms):
            self._late_hour = ledger, hour_end_ms
            key = _LATE_BLOCK + ledger + height.to_bytes(8)
            self._disk.stage(Space.LOCAL, key, hour_end_ms.to_bytes(8, signed=True))

    def noted_final_ms(self, ledger: bytes, height: int) -> int:
        """The last time that ``note_final`` has for this block or an earlier one; else 0."""
        start = _LATE_BLOCK + ledger
        end = start + (height + 1).to_bytes(8)
        rows = self._disk.scan(Space.LOCAL, start, end, limit=1, reverse=True)
        return self.unless_future(int.from_bytes(rows[0][1], signed=True)) if rows else 0

    def unless_future(self, time_ms: int) -> int:
        """A time that some clock has shown; 0 if it is so far ahead that the clock was wrong."""
        return time_ms if time_ms <= max(self.machine_ms, self.accepted_ms) + STEP_MS else 0

    def save(self, effects: StepEffects) -> None:
        """Stage the accepted time, if it has moved by an hour."""
        accepted = self.accepted_ms if self.leap_ms else max(self.accepted_ms, self.wall_ms())
        if self._saved is None or abs(accepted - self._saved) >= HOUR_MS:
            self._saved, effects.staged = accepted, True
            self._disk.stage(Space.LOCAL, _ROW, accepted.to_bytes(8, "big", signed=True))

    def save_along(self, effects: StepEffects) -> None:
        """Save now and then with a commit that is made anyway: an idle node writes nothing."""
        if effects.staged and effects.now >= self._save_at:
            self._save_at = Instant(effects.now + SAVE_MS)
            self.save(effects)
