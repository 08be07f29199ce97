"""The clinic's date and time, as medical functions use them."""

from __future__ import annotations

from datetime import date, timedelta

from p2pmed.functions.clinic_days import ClinicDays, clinic_today, doubts_of_today
from p2pmed.system.local_time import local_datetime, utc_at

__all__ = [
    "ClinicDays",
    "clinic_today",
    "clock_time",
    "day_before",
    "doubts_of_today",
    "if_timed",
    "local_time",
]


def local_time(moment_ms: int) -> str:
    """A moment as FHIR writes it, by the clinic's clock and with its zone."""
    moment = utc_at(moment_ms)
    return local_datetime(moment).isoformat(timespec="seconds")


def clock_time(moment_ms: int) -> str:
    """The time of day here, such as ``08:30``; empty for 0, which stands for an unknown one."""
    return local_time(moment_ms)[11:16] if if_timed(moment_ms) else ""


def if_timed(moment_ms: int) -> int:
    """Return the moment, or 0 at local midnight, which stands for an unknown time of day."""
    return moment_ms if moment_ms and local_time(moment_ms)[11:19] != "00:00:00" else 0


def day_before(day: str) -> str:
    """Return the ISO date of the day before ``day``.

    For a supply that is used up on ``day``, that is the day of the last dose.
    """
    return (date.fromisoformat(day) - timedelta(days=1)).isoformat()
