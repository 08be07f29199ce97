"""What the acts of erasure answer."""

from __future__ import annotations

from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.values import Value

__all__ = ["AllErasures", "ErasureRow", "ReplicaRow"]


class ReplicaRow(Value, kw_only=True):
    """A device that has, or may have, a copy, and what it signed."""

    device: bytes
    name: str
    """The device's name."""
    place: str
    revoked: bool
    """Whether the device is revoked."""
    time: str | None
    """When it answered; ``None``: not yet heard from."""
    erased: int | None
    """How many transactions it has erased; ``None`` before its receipt."""
    left: int | None
    """Old transactions that have no key to destroy."""


class ErasureRow(NotedAnswer, kw_only=True):
    """One erasure, and which devices have answered."""

    erasure: bytes
    patient: bytes
    time: str
    """When it was ordered."""
    reason: ShredReason
    """Why it was ordered."""
    records: tuple[bytes, ...] | None
    """``None``: everything."""
    people: tuple[bytes, ...]
    """The keys of the people who signed it."""
    by_patient: bool
    """Whether the patient, or a guardian, said it."""
    answered: tuple[ReplicaRow, ...]
    """The devices that have signed a receipt for the erasure."""
    waiting: tuple[ReplicaRow, ...]
    """The devices that may have a copy and have not signed a receipt yet."""
    others_unknown: bool = False
    """Whether this village holds only its own part, and so does not know every device."""
    linked: tuple[bytes, ...] = ()
    """Of a whole record that was erased just now: the linked registrations, which remain."""


class AllErasures(PatientsAnswer):
    """Erasures, the newest first."""

    erasures: tuple[ErasureRow, ...]
