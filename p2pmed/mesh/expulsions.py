"""Which laptops a clinic has put out, and which two have put each other out.

Nobody in a clinic is above its laptops. Two that put each other out are therefore *rivals*: both
keep their standing, each with keys of its own, until the county revokes one of them.
Implements ``spec/facilities.md``, section 5.
"""

from __future__ import annotations

from typing import Final

from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.registry import Member
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.membership import is_distrusted, is_revoked, member
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Text, Wire

EXPEL: Final = "facility.expel"


class Expulsion(Wire):
    """One laptop has put another out of their clinic."""

    by: Bytes32
    place: Text
    epoch: NonNegativeInt
    """From this epoch on, the keys that the other one makes are not the clinic's."""
    is_mutual: bool


EXPULSIONS: Final = Table("facility_expulsion", Expulsion, b"fX")
"""Key: box id of the device that is put out (16) + the device that did it (32)."""


def expulsions_of(view: Readable, who: Member) -> list[Expulsion]:
    """Each time that a device was put out of the clinic at its place, and not admitted again."""
    return [
        row
        for _, row in EXPULSIONS.scan(view, public_key_id(who.box_key))
        if row.place == who.place
    ]


def valid_expulsions(view: Readable, who: Member) -> list[Expulsion]:
    """The expulsions that still count: a revocation overrules a thief's, and a revoked rival's."""
    return [
        row
        for row in expulsions_of(view, who)
        if not (is_revoked if row.is_mutual else is_distrusted)(view, row.by)
    ]


def is_expelled(view: Readable, who: Member) -> bool:
    """Whether a colleague has put a device out, and it has not done the same to that one."""
    return any(not row.is_mutual for row in valid_expulsions(view, who))


def rivals_of(view: Readable, who: Member) -> list[bytes]:
    """The working devices that have put a device out, while it put them out."""
    return [row.by for row in valid_expulsions(view, who) if row.is_mutual]


def forgive(view: View, device: bytes, epoch: int) -> None:
    """Forget that a device was put out or became a rival: a later key admits it again."""
    who = member(view, device)
    for key, row in list(EXPULSIONS.scan(view)):
        is_its = who is not None and key[:16] == public_key_id(who.box_key)
        if row.epoch < epoch and (is_its or (row.by == device and row.is_mutual)):
            EXPULSIONS.delete(view, key)
