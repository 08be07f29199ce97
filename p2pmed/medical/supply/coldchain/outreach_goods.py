"""Goods that leave the cold chain on purpose, with a team: ``cold.outside``.

Rule: once, for as long as the label allows. What a team has outside stays with it, so that nobody
takes it out a second time.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.fields import duplicate_fault
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES, OVERSEER_ROLES
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.coldchain.rows import OUTSIDE, ColdItem, OutsideRow, item_key
from p2pmed.wire.codec import TimeMs, Wire


class OutsideRefusal(RefusalReason):
    """Why goods stay in the cold chain."""

    OUTSIDE_TWICE = (
        "outside_twice",
        "This team has already had this lot outside the cold chain, which is allowed only once. "
        "Use vials that never left the cold chain, under a different team name.",
    )


class ColdOutside(Wire):
    """``cold.outside``: a team of the author's place takes these out of the cold chain."""

    items: Annotated[tuple[ColdItem, ...], msgspec.Meta(min_length=1, max_length=20)]
    team: Annotated[str, msgspec.Meta(min_length=1, max_length=60)]
    since: TimeMs
    until: TimeMs

    @property
    def fault(self) -> str:
        """See ``Wire.fault``."""
        if self.until <= self.since:
            return "until: before it began"
        return duplicate_fault("items", [f"{each.gtin} {each.lot}" for each in self.items])


def _key(item: ColdItem, place: str, team: str) -> bytes:
    return item_key(item, place) + team.encode()


def outside_until(view: Readable, item: ColdItem, place: str, team: str) -> int:
    """Until when a team may use a lot outside the cold chain; 0 if it took none out."""
    row = OUTSIDE.get(view, _key(item, place, team))
    return row.until if row is not None else 0


def _check(act: Act[ColdOutside], view: View) -> Checked:
    body, place = act.body, act.member.place
    if body.fault or act.entry.envelope.subject:
        return Rejection.MALFORMED
    before = any(outside_until(view, item, place, body.team) for item in body.items)
    return OutsideRefusal.OUTSIDE_TWICE if before else None


@transaction(
    "cold.outside",
    ColdOutside,
    _check,
    everywhere=True,
    roles=CARE_ROLES | OVERSEER_ROLES,
    refusals=OutsideRefusal,
    since=5,
    concerns=CONCERNS_INVOLVED,
)
def _outside(act: Act[ColdOutside], view: View) -> None:
    """Refused `outside_twice` if that team of the author's place had the lot outside."""
    body = act.body
    for item in body.items:
        row = OutsideRow(since=body.since, until=body.until)
        OUTSIDE.put(view, row, _key(item, act.member.place, body.team))


KINDS: Final[tuple[Kind[Any], ...]] = (_outside,)
