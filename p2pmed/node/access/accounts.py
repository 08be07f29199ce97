"""A member of staff's account on one laptop, as the clinic's other laptops know it."""

from __future__ import annotations

from p2pmed.functions.roles import StaffRole
from p2pmed.wire.codec import Bytes32, Text, TimeMs, Wire


class Account(Wire):
    """One person's key on one laptop."""

    person: Bytes32
    name: Text
    roles: tuple[StaffRole, ...]
    """Empty means all, as on the laptop itself."""
    changed: TimeMs
    is_removed: bool
