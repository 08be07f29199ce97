"""The packs in which each place buys a medicine.

The ledger keeps one ``stock.item`` for a code, and the newest wins. But one village buys boxes of 7
and the next boxes of 28, so an item's packs are those that the place itself named last. A supply or
a vaccine also has those that only another place has named, since a county defines them for all.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.medicines import starter, written_row
from p2pmed.medical.supply.shops import facility_of, store_place
from p2pmed.medical.supply.stockbook.queries import stock_item_of
from p2pmed.medical.supply.stockbook.rules import StockItem, Unit
from p2pmed.medical.supply.stockbook.views import NAMED, first_days
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.values import replace
from p2pmed.wire import codec

PACKS_MAX: Final = 4
_OF_MEDICINES: Final = ("tablet", "capsule", "sachet", "ampoule", "ml", "片", "粒")


def stock_item_at(desk: Desk, code: str, place: str = "") -> StockItem | None:
    """What a code means, with the packs of this place, or of ``place``."""
    state, place = desk.state(), place or own_place(desk)
    item = stock_item_of(state, code)
    if item is None:
        return None
    if has_own_packs(state, item, place):
        return replace(item, units=(item.units[0], *own_packs(desk, item, place)))
    return with_packs(item, own_packs(desk, item, place))


def own_packs(desk: Desk, item: StockItem, place: str) -> tuple[Unit, ...]:
    """The packs of an item that a place has named last."""
    return next(packs_named(desk, item, place), ())


def packs_named(desk: Desk, item: StockItem, place: str) -> Iterator[tuple[Unit, ...]]:
    """The packs in each ``stock.item`` that a place has written for an item, the newest first."""
    return (units[1:] for _, units in _named(desk, item, place))


def packs_before(desk: Desk, written: Collection[bytes]) -> Iterator[StockItem]:
    """The items that some entries have named, each with this place's earlier packs."""
    bodies = (desk.body(each) for each in map(desk.find, written) if each)
    codes = dict.fromkeys(each.item for each in bodies if isinstance(each, StockItem))
    for item in filter(None, (stock_item_of(desk.state(), code) for code in codes)):
        if (units := _units_before(desk, item, written)) is not None:
            yield replace(item, units=units)


def _units_before(
    desk: Desk, item: StockItem, written: Collection[bytes]
) -> tuple[Unit, ...] | None:
    """``None`` if they were the same, or this place has named others since."""
    named = [*_named(desk, item, place := own_place(desk))]
    if not named or named[0][0] not in written:
        return None
    # A supply that the entries made keeps the packs with which it was made.
    first = item.units[:1] if has_own_packs(desk.state(), item, place) else named[0][1]
    before = next((units for key, units in named if key not in written), first)
    return None if before == named[0][1] else before


def _named(desk: Desk, item: StockItem, place: str) -> Iterator[tuple[bytes, tuple[Unit, ...]]]:
    sql = "SELECT key, author, body FROM stock_named WHERE item = ? ORDER BY hlc DESC"
    for key, by, raw in desk.views.query(NAMED, sql, [item.item]):
        if _is_at(desk.state(), by, place):
            units = codec.decode(raw, StockItem).units
            if units[0].one == item.units[0].one:
                yield key, units


def with_packs(item: StockItem, packs: Sequence[Unit]) -> StockItem:
    """An item with these packs in place of those of the same names."""
    if {*packs} <= {*item.units}:
        return item
    names = {each.one for each in packs}
    others = (each for each in item.units[1:] if each.one not in names)
    return replace(item, units=(item.units[0], *[*others, *packs][-PACKS_MAX:]))


def own_size(desk: Desk, code: str, pack: str = "") -> int:
    """How many units are in this place's pack of that name, or in its last one; 0 if none."""
    item = stock_item_at(desk, code)
    packs = item.units[1:] if item else ()
    return next((each.size for each in reversed(packs) if pack in ("", each.one)), 0)


def has_own_packs(state: Readable, item: StockItem, place: str) -> bool:
    """Whether an item is a medicine, which never has another place's packs."""
    is_listed = item.item in starter.medicines_by_code() or written_row(
        state, facility_of(place), item.item
    )
    return bool(is_listed) or item.units[0].one in _OF_MEDICINES


def items_used_here(desk: Desk) -> set[str]:
    """The codes of the items that this place has named or moved."""
    place = own_place(desk)
    devices = {key for key, row in MEMBER_TABLE.scan(desk.state()) if row.place == place}
    named = desk.views.query(NAMED, "SELECT DISTINCT item, author FROM stock_named")
    return {
        *first_days(desk, store_place(desk), shelved=False),
        *(e for e, by in named if by in devices),
    }


def _is_at(state: Readable, device: bytes, place: str) -> bool:
    return (row := member(state, device)) is not None and row.place == facility_of(place)
