"""Track locally which visit each prescription was signed for.

It serves a prescription that lacks the note with its origin: one of version 0.6, or one before a
power cut. Rows of ``Space.LOCAL``: ``visit.rx`` + a hash of the prescription and of the visit's id,
which only the patient's record has; so a row ties nobody to anything.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.local import LocalTable
from p2pmed.wire.hashing import labelled_digest

SIGNED: Final = LocalTable(b"visit.rx", erased="never")


def signed_row(encounter: str, prescription: bytes) -> tuple[bytes, bytes]:
    """Build the local database row that links a prescription to a visit's FHIR Encounter id."""
    return SIGNED.prefix + _name(encounter, prescription), b"\x01"


def is_signed_for(desk: Desk, encounter: str, prescription: bytes) -> bool:
    """Whether a prescription is known to have been signed for this visit."""
    return SIGNED.get(desk.disk, _name(encounter, prescription)) is not None


def _name(encounter: str, prescription: bytes) -> bytes:
    return labelled_digest("shown", prescription + encounter.encode())[:16]
