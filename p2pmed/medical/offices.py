"""Offices that one device holds: an insurer's, a council's, a trial's sponsor's.

An office is known by the key of the device that began it, also after that device was replaced.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import acts_as, in_office

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.kinds.registry import Member
    from p2pmed.ledger.state import Readable


def stands_for(desk: Desk, office: bytes) -> bool:
    """Whether this device is the one with the key ``office``, or has replaced it."""
    return office == desk.key or acts_as(desk.state(), desk.key, office)


def holder_of(state: Readable, office: bytes) -> Member | None:
    """The device that holds an office now. It is a revoked one while that has no successor."""
    return member(state, in_office(state, office))
