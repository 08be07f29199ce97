"""How fast the disk has been of late, which decides who flushes and how much is written at once."""

from __future__ import annotations

from collections import deque
from typing import Final

SMALL_BYTES: Final = 32 * 1024
"""Up to here a commit costs little more than its flush."""
BRIEF_BYTES: Final = 1024 * 1024
BRIEF_BYTES_A_S: Final = 100_000_000
"""Under load, commits up to this size run on the event loop if the disk writes at this rate. A
thread waits for the interpreter's lock after each statement, which a busy loop keeps for 5 ms."""
BRIEF_ROWS: Final = 128
"""More rows are those of single transactions. Written in a thread, they let the next block grow:
on the loop a block had a third fewer, and the rate fell by an eighth."""
STALL_S: Final = 0.1
QUICK_S: Final = 0.003
"""A flush that is this short holds the event loop for less than a slice of the node's driver.
A hop to a thread costs more processor time than the commit itself."""
HICCUP_S: Final = 0.025
SLOW_S: Final = 0.004
SLOW_BYTES_A_S: Final = 20_000_000
"""A disk is slow if every commit takes ``SLOW_S`` longer than it would at this rate."""
SAMPLES: Final = 16
SAMPLES_MIN: Final = 4


class Pace:
    """Judges a disk by its last commits. Until it has seen some, it is neither quick nor slow."""

    def __init__(self) -> None:
        self.is_quick = False
        """Small commits may run on the event loop's thread."""
        self.is_slow = False
        """An SD card or the like: sorting and checkpoints must come in small pieces."""
        self._small: deque[float] = deque(maxlen=SAMPLES)
        self._takes_load = False
        self._brief: deque[tuple[float, int]] = deque(maxlen=SAMPLES)
        """Seconds beyond those of ``BRIEF_BYTES_A_S``, and sizes."""
        self._late: deque[float] = deque(maxlen=SAMPLES)

    def is_brief(self, size: int, rows: int = 1) -> bool:
        """Whether a commit of ``size`` bytes may run on the event loop's thread."""
        is_bearable = size <= BRIEF_BYTES and rows <= BRIEF_ROWS
        return (self.is_quick and size <= SMALL_BYTES) or (self._takes_load and is_bearable)

    def note(self, seconds: float, size: int) -> None:
        """Writing and flushing ``size`` bytes of rows took so long."""
        self._late.append(seconds - size / SLOW_BYTES_A_S)
        self.is_slow = len(self._late) >= SAMPLES_MIN and min(self._late) > SLOW_S
        if size <= SMALL_BYTES:
            self._small.append(seconds)
            times = sorted(self._small)
            self.is_quick = (
                len(times) >= SAMPLES_MIN
                and times[len(times) // 2] < QUICK_S
                and times[-1] < HICCUP_S
            )
        if size <= BRIEF_BYTES:
            self._brief.append((seconds - size / BRIEF_BYTES_A_S, size))
            self._takes_load = self._is_loaded_and_quick()

    def _is_loaded_and_quick(self) -> bool:
        """The quickest quarter shows the disk: under load the rest also waited for a processor."""
        times, sizes = zip(*sorted(self._brief), strict=True)
        is_loaded = len(times) == SAMPLES and max(sizes) > SMALL_BYTES
        return is_loaded and times[SAMPLES // 4 - 1] < QUICK_S and times[-1] < STALL_S
