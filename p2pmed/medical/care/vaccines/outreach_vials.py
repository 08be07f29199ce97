"""Vaccine that a team keeps outside the cold chain on purpose, because its label allows it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from p2pmed.errors import Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.supply.coldchain import ColdItem, ColdOutside, outside_until
from p2pmed.medical.supply.products import HEAT_MARKED, product_of
from p2pmed.medical.supply.stockbook import MovementEnd, MovementEndKind, balance, coded

SEE_LABEL: Final = "a health authority must publish what the label allows: `p2pmed product publish`"


def until_of(desk: Desk, code: str, lot: str, holder: MovementEnd) -> int:
    """Until when a team may use a lot that it took out of the cold chain; 0 if it did not."""
    state = desk.state()
    items = coded(state, code, lot) if holder.kind is MovementEndKind.TEAM else iter(())
    found = (outside_until(state, each, holder.place, holder.name) for each in items)
    return min(filter(None, found), default=0)


def leaving(desk: Desk, code: str, lot: str, holder: MovementEnd) -> ColdOutside:
    """What is written when a team takes a lot out.

    Raises ``Invalid`` or ``NotFound`` if it must not.
    """
    if holder.kind is not MovementEndKind.TEAM or balance(desk.state(), holder, code, lot) <= 0:
        raise NotFound.of(
            "team",
            "this team has no vials of that lot",
            hint='first move some vials to the team: `p2pmed stock move ... "team A"`',
        )
    items = tuple(coded(desk.state(), code, lot))
    days = min(_allowed(desk, items), default=0)
    if not days:
        raise Invalid(
            "this vaccine's label does not allow use outside the cold chain", hint=SEE_LABEL
        )
    now = desk.now_ms()
    return ColdOutside(items=items, team=holder.name, since=now, until=now + days * DAY_MS)


def _allowed(desk: Desk, items: tuple[ColdItem, ...]) -> Iterator[int]:
    """Days that each label allows; none where a vial has no heat mark to look at."""
    for item in items:
        product = product_of(desk.state(), item.gtin)
        marked = product is not None and HEAT_MARKED in product.keeping
        yield product.outside_days if product is not None and marked else 0
