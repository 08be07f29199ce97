"""Who has read what, as the acts about it answer."""

from __future__ import annotations

from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.values import Moment, Redacted

__all__ = ["CardMade", "ReadRow", "ReadsOf", "RightChanged"]


class ReadRow(Redacted, kw_only=True):
    """One reading of a patient's record."""

    time: Moment
    """When it was read."""
    patient: bytes
    device: str | None
    """Its name."""
    person: bytes
    name: str
    """The person's, where this device knows it."""
    purpose: str
    grants: tuple[bytes, ...]
    """The ids of the grants under which it was read."""
    records: int
    """How many were opened; 0 if the audit entry does not tell this device."""
    categories: tuple[Category, ...] | None
    """``None`` if the patient's key is not here, or the asker's role reads no records."""
    program: str = ""
    """The token that read, if one did at this device."""
    maker: str = ""
    """The member of staff who made that token, or allowed that application."""
    is_application: bool = False
    """Whether ``program`` is a SMART application, which was allowed to read this patient."""
    is_phone_list: bool = False
    """Whether a phone fetched a list from this device. ``name`` is then its carrier's; without a
    ``person`` it is what the lender typed."""


class CardMade(Redacted, kw_only=True):
    """Who made one of a patient's cards."""

    time: Moment
    """When it was made."""
    number: str
    """The number printed on it."""
    device: str | None
    """The name of the device that made it."""
    person: bytes
    name: str
    """The person's, where this device knows it."""


class RightChanged(Redacted, kw_only=True):
    """Who changed who can see a patient's record."""

    time: Moment
    """When it was changed."""
    what: str
    """``granted``, ``granted_in_person`` (staff recorded the word of a patient without a card),
    ``revoked``, ``void`` (a grant that the rules refuse), ``linked``, ``unlinked``,
    ``passphrase``, ``rekeyed``, ``card_blocked``, ``card_recovery``, ``emergency``, ``shared``,
    ``unshared``, ``refiled`` or ``erased``. A referral to a facility whose access she had ended is
    ``referred_in_person`` (staff recorded her word) or ``referred_in_emergency``."""
    id: bytes
    """Of the grant or the link; else of the transaction."""
    reader: str
    """The device or place whose access began or ended; empty for other changes, or a key that is
    no member's."""
    device: str | None
    """The name of the device at which it was changed."""
    person: bytes
    name: str
    """The person's, where this device knows it."""
    by_card: bool = False
    """Whether the patient's own card signed the grant, or she ended the access on her own page."""
    place: str = ""
    """The facility of ``reader``, if that is known."""


class ReadsOf(NotedAnswer, Redacted):
    """Show who has read a patient's record."""

    reads: tuple[ReadRow, ...]
    cards: tuple[CardMade, ...] = ()
    """Of one patient's log: who made the cards, which open the record too."""
    changes: tuple[RightChanged, ...] = ()
    """Of one patient's log: every other change of who can read the record."""
