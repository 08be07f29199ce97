"""The clinic's date and time, as medical functions use them."""

from __future__ import annotations

from datetime import UTC, datetime

from p2pmed.functions.clinic_days import ClinicDays, doubts_of_today, today

__all__ = ["ClinicDays", "doubts_of_today", "local_time", "today"]


def local_time(moment_ms: int) -> str:
    """A moment as FHIR writes it, by the clinic's clock and with its zone."""
    moment = datetime.fromtimestamp(moment_ms / 1_000, UTC)
    return moment.astimezone().isoformat(timespec="seconds")
