"""The medical traits of a transaction type, which it declares by ``traits=(...)``."""

from __future__ import annotations

from enum import Enum, StrEnum, auto

from p2pmed.kinds.traits import Readership
from p2pmed.values import Value


class SealedFor(Readership):
    """Who gets a type's sealed content. A built-in type that has any must say so."""

    RECORD = auto()
    """Whoever may read that part of the patient's record."""
    NAMED = auto()
    """Those to whom its author wraps it, or who hold the key of the entry that it belongs to."""
    FACILITY = auto()
    """As ``NAMED``, and each later laptop of their facility
    (``oversight/facility/shared_secrets.py``). Its body holds each wrap as a ``Wrapped``, by which
    that finds it."""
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


class MedicalTrait(Enum):
    """Traits of a transaction type that referrals, and the check for clashes, look for."""

    CHANGES_LETTERS = auto()
    """Despite its ``EffectOnReads``, it may change a line that a referral's letter quotes."""
    COMPARED_APART = auto()
    """Two entries that laptops wrote without seeing each other are compared for a clash, so the
    later writer notes what it lacked (``access/concurrent_writes.py``)."""


class InViews(Enum):
    """How the views of records treat an entry (``runtime/views/log_follower.py``)."""

    SKIPPED = auto()
    """It rebuilds no patient's rows. ``EffectOnReads.NONE`` implies this."""


class HasPublicReason(Value):
    """An entry about a patient has a reason that every member reads, so it may name no secret."""

    field: str = "reason"
