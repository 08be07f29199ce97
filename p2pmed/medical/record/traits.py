"""The medical traits of a transaction type, which it declares by ``traits=(...)``."""

from __future__ import annotations

from enum import StrEnum, auto

from p2pmed.kinds.traits import Readership
from p2pmed.values import Value


class SealedFor(Readership):
    """Who gets a type's sealed content. A built-in type that has any must say so."""

    RECORD = auto()
    """Whoever may read that part of the patient's record."""
    NAMED = auto()
    """Those to whom its author wraps it, or who hold the key of the entry that it belongs to."""
    FACILITY = auto()
    """As ``NAMED``, and each later laptop of their facility (``oversight/facility/sharing.py``)."""
    ADMITTED = auto()
    """As ``FACILITY``, but it may tell of a restricted illness: a later laptop needs an admission,
    and an open policy."""


class ReadersChange(StrEnum):
    """What an entry does to a patient's readers; the security log and her own log tell of it."""

    GRANTED = auto()
    REVOKED = auto()
    REKEYED = auto()
    LINKED = auto()
    UNLINKED = auto()
    CARD = auto()
    CARD_BLOCKED = auto()
    CARD_RECOVERY = auto()
    EMERGENCY = auto()
    SHARED = auto()
    UNSHARED = auto()
    REFILED = auto()
    ERASED = auto()


class PublicReason(Value):
    """An entry about a patient has a reason that every member reads, so it may name no secret."""

    field: str = "reason"
