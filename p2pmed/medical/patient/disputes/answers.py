"""What the acts about disputes answer."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.values import Moment, Redacted

__all__ = ["DisputeRow", "DisputesFound", "Raised"]


class Raised(Written, kw_only=True):
    """An objection that was written, and whose it is."""

    patient: bytes


class DisputeRow(Redacted, kw_only=True):
    """One objection, opened where this device may."""

    dispute: bytes
    patient: bytes
    record: bytes
    words: str | None
    """``None`` if this device may not read it."""
    raised: Moment
    """When it was raised."""
    days: int
    """So long it is, or was, open."""
    by: str
    """``patient`` or ``guardian``."""
    open: bool
    """Whether it still waits for an answer."""
    answer: bytes | None
    answer_words: str | None
    """The answer's text."""


class DisputesFound(PatientsAnswer, Redacted):
    """Objections, the oldest first."""

    disputes: tuple[DisputeRow, ...]
