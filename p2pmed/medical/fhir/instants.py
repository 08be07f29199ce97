"""Moments as FHIR writes them."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta


def _moment(moment_ms: int) -> datetime:
    # Within the calendar, whatever a clock said.
    bounded = min(max(moment_ms, -62_135_596_800_000), 253_402_300_799_000)
    return datetime(1970, 1, 1, tzinfo=UTC) + timedelta(milliseconds=bounded)


def instant_of(moment_ms: int) -> str:
    """A FHIR instant in UTC, to the second."""
    moment = _moment(moment_ms)
    return f"{moment:%Y-%m-%dT%H:%M:%S}Z".rjust(20, "0")


def day_of(moment_ms: int) -> str:
    """A FHIR date in UTC."""
    return f"{_moment(moment_ms):%Y-%m-%d}".rjust(10, "0")
