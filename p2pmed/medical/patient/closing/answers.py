"""What the acts that close and open entries answer."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.medical.record.keyring import Category
from p2pmed.values import Discreet


class TextAudience(Discreet, kw_only=True):
    """Who would read one text."""

    text: str
    category: Category
    closed: bool
    readers: tuple[str, ...]
    """By name, also those whose categories this device cannot see."""
    can_write: bool
    """Whether this device has the key; else it needs the patient's card or a grant."""


class Audiences(Discreet, kw_only=True):
    """Who would read what is about to be written."""

    open_to: tuple[str, ...]
    """Readers of an ordinary entry."""
    closed_to: tuple[str, ...]
    """Readers of one that is closed by hand."""
    texts: tuple[TextAudience, ...]


class Refiled(Written, kw_only=True):
    """An entry was closed or opened."""

    category: Category
    readers: tuple[str, ...]
    copies: int = 0
    """Entries that repeat it, and were closed or opened with it."""
    left_open: int = 0
    """Entries that repeat it, and stay open: those of other places, prescriptions, bookings."""


class ExposedEntry(Discreet, kw_only=True):
    """An entry that names a secret, and was not filed as one."""

    patient: bytes
    record: bytes
    kind: str
    category: Category
    """Where it belongs."""
    closed: bool
    """It was closed just now."""
    why_not: str = ""
    """Why this device cannot close it."""


class Exposed(Discreet):
    """Entries that were filed too openly."""

    entries: tuple[ExposedEntry, ...]
