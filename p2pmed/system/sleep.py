"""Noticing that the machine was asleep."""

from __future__ import annotations

import math
import sys
import time
from typing import Final

FROZEN_S: Final = 30.0 if sys.platform == "win32" else math.inf
"""A process that did not run for so long was asleep: Modern Standby stops programs, not clocks."""


def slept_s() -> float:
    """Seconds of sleep since the machine started: a clock with sleep, minus one without."""
    slept = 0.0
    if sys.platform == "win32":
        from p2pmed.system import windows

        slept = windows.slept_s()
    elif sys.platform == "darwin":
        read = time.clock_gettime
        slept = read(time.CLOCK_MONOTONIC_RAW) - read(time.CLOCK_UPTIME_RAW)
    elif sys.platform == "linux":
        slept = time.clock_gettime(time.CLOCK_BOOTTIME) - time.clock_gettime(time.CLOCK_MONOTONIC)
    return slept
