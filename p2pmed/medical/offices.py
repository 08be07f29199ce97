"""Offices that one device holds: an insurer's, a council's, a trial's sponsor's.

An office is known by the key of the device that began it, also after that device was replaced.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

from p2pmed.errors import Conflict
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.record.keys.colleague_keys import held_keys
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import SUCCEED, acts_as_device, awaiting_successor, in_office
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.kinds.registry import Member
    from p2pmed.ledger.state import Readable
    from p2pmed.node.desk import NodeDesk


def holds_office(desk: Desk, office: bytes) -> bool:
    """Whether this device is the one with the key ``office``, or has replaced it."""
    return office == desk.key or acts_as_device(desk.state(), desk.key, office)


def office_holder(state: Readable, office: bytes) -> Member | None:
    """Return the device that now acts for an insurer, council or sponsor, given its first key.

    It is a revoked one while that has no successor.
    """
    return member(state, in_office(state, office))


def has_recovered(desk: Desk, device: bytes) -> bool:
    """Whether the recovery words of another device of this place were entered here.

    That is known at once; that this device succeeds it comes only with the county's news.
    """
    own, lost = (member(desk.state(), each) for each in (desk.key, device))
    if own is None or lost is None or device == desk.key or own.place != lost.place:
        return False
    return public_key_id(lost.box_key) in held_keys(desk.secrets())


def refuse_until_successor(desk: Desk, author: bytes) -> None:
    """Raise ``Conflict`` if this device has recovered ``author``, and is no successor yet."""
    if not has_recovered(desk, author):
        return
    if cast("NodeDesk", desk).asking.awaits_records:
        raise Conflict(
            "this laptop replaces a lost one, whose records have not arrived yet",
            hint="wait for the county's line or drive, then try again",
            code="records-awaited",
        )
    must_have_succeeded(desk)


def must_have_succeeded(desk: Desk) -> None:
    """Raise ``Conflict`` at a replacement that nobody has named as a successor yet.

    What it began now would stay apart from its predecessor's for good.
    """
    old = awaiting_successor(desk.state(), desk.key, held_keys(desk.secrets()))
    if old and desk.knows(SUCCEED, 1):
        raise Conflict(
            say("this laptop reads a lost one's records, but cannot yet do all that it could"),
            hint=say(
                "ask whoever revoked the old one to run `p2pmed replace {0} {1}`",
                old.hex()[:8],
                desk.key.hex()[:8],
            ),
        )
