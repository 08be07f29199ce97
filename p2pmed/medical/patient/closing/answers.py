"""What the acts that close and open entries answer."""

from __future__ import annotations

from enum import StrEnum

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.patient.closing.formatters import remedy
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.values import Moment, Redacted


class TextAudience(Redacted, kw_only=True):
    """Who would read one text."""

    text: str
    """The text."""
    category: Category
    """The category that it would get."""
    closed: bool
    """Whether it would be restricted."""
    readers: tuple[str, ...]
    """By name, also those whose categories this device cannot see."""
    can_write: bool
    """Whether this device has the key; else it needs the patient's card or a grant."""


class Audiences(NotedAnswer, Redacted, kw_only=True):
    """Who would read what is about to be written."""

    open_to: tuple[str, ...]
    """Readers of an ordinary entry."""
    closed_to: tuple[str, ...]
    """Readers of one that is closed by hand."""
    texts: tuple[TextAudience, ...]
    corrections_to: tuple[str, ...] = ()
    """The receivers of open referrals, who get corrections and the chart's new entries."""


class Remedy(StrEnum):
    """What to do about an entry that somebody still reads."""

    ASK = "ask"
    """Another place wrote it, and only that one can close it."""
    CANCEL = "cancel"
    """It is closed, but the pharmacy or hospital that got it reads it."""
    END = "end"
    """A referral's letter or a consultation's question has it, until that case is closed."""
    CARD = "card"
    """This device lacks a key, which the patient's card has."""
    UPDATE = "update"
    """The mesh has no rules yet for closing a prescription, a booking or a pack."""


class StillRead(Redacted, kw_only=True):
    """An entry with the closed words that another place still reads."""

    record: bytes
    kind: str
    """Its FHIR resource type."""
    written: Moment
    """When it was written."""
    place: str
    """Who wrote it, or who got it; empty for whichever pharmacy scans the sheet."""
    remedy: Remedy
    """What to do about it."""

    @property
    def advice(self) -> str:
        """Who still reads it and what to do, as a sentence."""
        return remedy(self.remedy, self.place)


class Refiled(Written, kw_only=True):
    """An entry was closed or opened."""

    category: Category
    """The entry's category now."""
    readers: tuple[str, ...]
    """Who reads it now."""
    copies: int = 0
    """Entries that repeat it, and were closed or opened with it."""
    left_open: int = 0
    """Entries that repeat it, and stay open, such as those of other places."""
    still_read: tuple[StillRead, ...] = ()
    """Those that stay open, and the closed prescriptions and bookings that another place has."""
    only_here: bool = False
    """Another facility wrote it: only this facility's own pages and papers heed the change."""


class ExposedEntry(Redacted, kw_only=True):
    """An entry that names a secret, and was not filed as one."""

    patient: bytes
    """Empty for the public reason of an entry that names no patient."""
    record: bytes
    kind: str
    """Its FHIR resource type."""
    category: Category
    """Where it belongs."""
    closed: bool
    """It was closed just now."""
    why_not: str = ""
    """Why this device cannot close it."""


class Exposed(PatientsAnswer, Redacted):
    """Entries that were filed too openly."""

    entries: tuple[ExposedEntry, ...]
