"""Whether a figure of the stock may be too high.

What patients got waits on the computer that gave it until its day is over: beside their records it
would tell every member who got what. Only connected colleagues learn of it before
(``stockbook/shelf_notes.py``). Other computers say that there may be less.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.functions.desk import Desk
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.medical.supply.shops import store_of, store_place
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.sentences import say

BEHIND: Final = say(
    "The real stock may be lower: what other computers gave to patients is deducted "
    "after midnight, or when this clinic's computers connect."
)


def is_behind(desk: Desk, place: str = "") -> bool:
    """Whether another computer of this place, or at or below ``place``, gives to patients."""
    return bool(other_givers(desk, place))


def other_givers(desk: Desk, place: str = "") -> list[bytes]:
    """The other computers of this shelf, or at or below ``place``, that give to patients."""
    state, own = desk.state(), store_place(desk)
    return [
        key
        for key, row in MEMBER_TABLE.scan(state)
        if (place_covers(place, row.place) if place else store_of(desk, key) == own)
        if key != desk.key and not row.revoked and not CARE_ROLES.isdisjoint(row.roles)
    ]


def behind_lines(answer: Mapping[str, Any]) -> list[str]:
    """The line for an answer that is ``behind``."""
    return [BEHIND] if answer.get("behind") else []
