"""The packs in which each place buys a medicine.

The ledger keeps one ``stock.item`` for a code, and the newest wins. But one village buys boxes of 7
and the next boxes of 28, so a medicine's packs are those that the place itself named last. Supplies
and vaccines keep the packs that anybody has named: a county defines them for all.
"""

from __future__ import annotations

from typing import Final

import msgspec

from p2pmed.functions.desk import Desk
from p2pmed.functions.finding import own_place
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.rules import written_row
from p2pmed.medical.supply.stockbook.queries import item_of
from p2pmed.medical.supply.stockbook.rules import StockItem
from p2pmed.medical.supply.stockbook.views import NAMED, first_days
from p2pmed.mesh.membership import MEMBERS, member
from p2pmed.wire import codec

_OF_MEDICINES: Final = ("tablet", "capsule", "sachet", "ampoule", "ml", "片", "粒")


def item_at(desk: Desk, code: str, place: str = "") -> StockItem | None:
    """What a code means; a medicine has only the packs of this place, or of ``place``."""
    state, place = desk.state(), place or own_place(desk)
    item = item_of(state, code)
    if item is None or not has_own_packs(state, item, place):
        return item
    sql = "SELECT author, body FROM stock_named WHERE item = ? ORDER BY hlc DESC"
    own = (raw for by, raw in desk.views.query(NAMED, sql, [code]) if _is_at(state, by, place))
    named = (codec.decode(raw, StockItem).units for raw in own)
    packs = next((units[1:] for units in named if units[0].one == item.units[0].one), ())
    return msgspec.structs.replace(item, units=(item.units[0], *packs))


def own_size(desk: Desk, code: str, pack: str = "") -> int:
    """How many units are in this place's pack of that name, or in its last one; 0 if none."""
    item = item_at(desk, code)
    packs = item.units[1:] if item else ()
    return next((each.size for each in reversed(packs) if pack in ("", each.one)), 0)


def has_own_packs(state: Readable, item: StockItem, place: str) -> bool:
    """Whether an item is a medicine, whose packs each place names for itself."""
    is_listed = item.item in starter.medicines_by_code() or written_row(state, place, item.item)
    return bool(is_listed) or item.units[0].one in _OF_MEDICINES


def items_used_here(desk: Desk) -> set[str]:
    """The codes of the items that this place has named or moved."""
    place = own_place(desk)
    devices = {key for key, row in MEMBERS.scan(desk.state()) if row.place == place}
    named = desk.views.query(NAMED, "SELECT DISTINCT item, author FROM stock_named")
    return {*first_days(desk, place, shelved=False), *(e for e, by in named if by in devices)}


def _is_at(state: Readable, device: bytes, place: str) -> bool:
    return (row := member(state, device)) is not None and row.place == place
