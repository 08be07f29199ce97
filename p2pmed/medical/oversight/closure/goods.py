"""The transactions by which a closing clinic's shelves are emptied. Nothing is written here."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.medical.oversight.closure.holdings import loose_goods, packs_in
from p2pmed.medical.supply.drugs import (
    CONTENTS,
    PACKS_PER_ENTRY_MAX,
    DestroyPacks,
    Pack,
    PackContents,
    PackState,
    Ship,
    UnitStatus,
    contents_of,
    unit_status,
)
from p2pmed.medical.supply.stockbook import (
    MovementEnd,
    MovementEndKind,
    MovementReason,
    StockMove,
    moves_per_donation,
)

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk

REASON: Final = "clinic-closed"
UNFIT: Final = (UnitStatus.EXPIRED, UnitStatus.RECALLED, UnitStatus.SPOILT, UnitStatus.RETURNED)


def pack_moves(
    desk: NodeDesk, leaving: Collection[bytes], to: bytes, *, write_off: bool
) -> Iterator[PackContents | Ship | DestroyPacks]:
    """Ship every pack; with ``write_off``, destroy those that nobody may use."""
    held, unfit = packs_in(desk, leaving, PackState.HELD), list[Pack]()
    if write_off:
        state, now = desk.state(), desk.now_ms()
        known = (*held, *packs_in(desk, leaving, PackState.RETURNED))
        unfit = [p for p in known if unit_status(state, p.gtin, p.serial, now) in UNFIT]
    gone = frozenset(unfit)
    for units in _portions([pack for pack in held if pack not in gone]):
        if desk.knows(CONTENTS, 1):
            yield from contents_of(desk.state(), units)
        yield Ship(units=units, to=to)
    for units in _portions(unfit):
        yield DestroyPacks(units=units, reason=REASON)


def _portions(packs: Sequence[Pack]) -> Iterator[tuple[Pack, ...]]:
    return (
        tuple(packs[at : at + PACKS_PER_ENTRY_MAX])
        for at in range(0, len(packs), PACKS_PER_ENTRY_MAX)
    )


def loose_moves(desk: NodeDesk, place: str, to: str, *, write_off: bool) -> Iterator[StockMove]:
    """Send every lot to the place ``to``; with ``write_off``, expired ones go to waste."""
    today = desk.days.this_day()
    for each in loose_goods(desk, place):
        wasted = write_off and 0 < each.expiry < today
        moves = moves_per_donation(
            desk.state(),
            item=each.item,
            lot=each.lot,
            quantity=each.quantity,
            source=each.end,
            target=MovementEnd(place=place, kind=MovementEndKind.WASTE)
            if wasted
            else MovementEnd(place=to, kind=MovementEndKind.WAY),
            reason=MovementReason.EXPIRED if wasted else MovementReason.SENT,
            evidence=REASON,
        )
        yield StockMove(day=today, moves=moves, told=(), first=False)
