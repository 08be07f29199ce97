"""What all facts of a chart share: how sure they are, and the records that they come from."""

from __future__ import annotations

from calendar import monthrange
from collections.abc import Mapping
from datetime import date
from enum import StrEnum
from typing import Any, TypeAlias

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.display.parts import plain
from p2pmed.medical.fhir.resources import occurred_ms

__all__ = ["Source", "State", "days_of", "first_day", "moment_of"]

Source: TypeAlias = tuple[bytes, Mapping[str, Any]]
"""A record's id, empty if it has none yet, and its FHIR resource."""


class State(StrEnum):
    """How much is known of a fact."""

    KNOWN = "known"
    MAYBE = "maybe"
    """Something speaks for it, and nobody has confirmed it."""
    CONFLICT = "conflict"
    """Records contradict each other."""
    NONE = "none"
    UNKNOWN = "unknown"


def first_day(text: str) -> date | None:
    """The first day of a FHIR date, which may be a year or a month; ``None`` if it is no date."""
    try:
        return date.fromisoformat((text + "-01-01")[:10])
    except ValueError:
        return None


def days_of(text: str) -> tuple[date, date] | None:
    """The first and the last day that a FHIR date can mean; ``None`` if it is no date."""
    first = first_day(text)
    if first is None:
        return None
    if len(text) == len("2027"):
        return first, first.replace(month=12, day=31)
    if len(text) == len("2027-03"):
        return first, first.replace(day=monthrange(first.year, first.month)[1])
    return first, first


def moment_of(members: Mapping[str, Any]) -> int:
    """By which observations of one day follow each other; 0 if only the day is known."""
    text = plain(members.get("effectiveDateTime")) or plain(members.get("effectiveInstant"))
    try:
        return occurred_ms(text, "time") if "T" in text else 0
    except InvalidTransaction:
        return 0
