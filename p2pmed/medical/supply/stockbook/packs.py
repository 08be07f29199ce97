"""Medicines that come in boxes and bottles, and are counted in tablets or millilitres."""

from __future__ import annotations

from p2pmed.errors import Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.countries import country_at
from p2pmed.medical.supply.medicines import Medicine, starter
from p2pmed.medical.supply.medicines.formulary import as_item, medicines_at
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.cold_chain_lots import which_lot
from p2pmed.medical.supply.stockbook.lot_names import is_unnumbered
from p2pmed.medical.supply.stockbook.lot_packs import item_meant, lot_item, pack_entries
from p2pmed.medical.supply.stockbook.own_packs import own_size, with_packs
from p2pmed.medical.supply.stockbook.published_norms import submit_stock_body
from p2pmed.medical.supply.stockbook.quantities import (
    pack_in,
    packs_in,
    read_quantity,
    stock_quantity_text,
)
from p2pmed.medical.supply.stockbook.queries import stock_item_of, stock_items
from p2pmed.medical.supply.stockbook.rules import MovementEnd, MovementEndKind, StockItem, Unit
from p2pmed.medical.supply.stockbook.stock_lookup import ItemWithLot
from p2pmed.medical.supply.stockbook.unnumbered_goods import by_expiry
from p2pmed.medical.supply.stockbook.views import moves_of_lot
from p2pmed.sentences import say
from p2pmed.values import replace


def pack_of(desk: Desk, code: str, country: str) -> int:
    """How many units are in this place's last pack, or else the starter list's; 0 if neither."""
    usual = starter.pack_of(code, country)
    return own_size(desk, code) or (usual[1] if usual else 0)


async def name_item(desk: Desk, code: str, row: Medicine, box: int = 0) -> None:
    """Name a listed medicine in the book, with the size of its ``box``, unless it has a name."""
    if item := _new_item(desk, code, row):
        await submit_stock_body(
            desk, with_packs(item, [Unit("box", "boxes", box)] if box > 1 else [])
        )


def ask_for_first_size(desk: Desk, code: str, row: Medicine, quantity: str) -> None:
    """Raise ``Invalid`` if ``quantity`` counts packs of a medicine that is new to the book."""
    if (item := _new_item(desk, code, row)) and (pack := pack_in(quantity, item)):
        raise unknown_size(_usual_pack(desk, item, pack.one))


def _new_item(desk: Desk, code: str, row: Medicine) -> StockItem | None:
    """The item that a listed medicine would become; ``None`` if the book has it already."""
    state = desk.state()
    if stock_item_of(state, code) is not None:
        return None
    listed = medicines_at(state, own_place(desk)).values()
    item = as_item(row, (*(each.name for each in listed), *(e.name for e in stock_items(state))))
    return replace(item, item=code)


async def with_pack(desk: Desk, goods: ItemWithLot, quantity: str, size: int) -> ItemWithLot:
    """The goods with the pack in which ``quantity`` counts.

    The book remembers the size for this place. Raises ``Invalid`` if nobody here has said it.
    """
    item, pack = goods.item, pack_in(quantity, goods.item)
    if item is None or pack is None:
        if size and quantity.strip()[-1:].isdecimal():
            raise Invalid.of("quantity", "how many boxes or bottles?", hint="such as 2 boxes")
        return goods
    known = own_size(desk, goods.code, pack.one)
    if not (many := size or known):
        raise unknown_size(_usual_pack(desk, item, pack.one))
    pack = replace(pack, size=many)
    item = with_packs(item, [pack])
    read_quantity(quantity, item)  # raises before anything is written
    await store_packs(desk, replace(goods, item=item), quantity)
    if many != known:
        await submit_stock_body(desk, item)
    return replace(goods, item=item)


async def store_packs(desk: Desk, goods: ItemWithLot, quantity: str) -> None:
    """Store the packs in which ``quantity`` counts a delivery as those of its lot."""
    if goods.item and read_quantity(quantity, goods.item):
        for body in pack_entries(desk, {(goods.code, goods.lot): packs_in(quantity, goods.item)}):
            await submit_stock_body(desk, body)


def has_known_packs(desk: Desk, goods: ItemWithLot, quantity: str) -> bool:
    """Whether ``quantity`` counts packs of a numbered lot that has come before, in one size."""
    item = None if is_unnumbered(goods.lot) else lot_item(desk, goods.code, goods.lot)
    is_sized = item and packs_in(quantity, item)
    return bool(is_sized and moves_of_lot(desk, store_place(desk), goods.lot, goods.code))


def in_lot_packs(desk: Desk, goods: ItemWithLot, quantity: str, at: MovementEnd) -> ItemWithLot:
    """The goods with the packs of the lot that is meant at one end: see ``item_meant``."""
    if goods.item is None:
        return goods
    names = by_expiry(desk, goods, at, is_for_use=True) or [goods.lot]
    is_new = at.kind in (MovementEndKind.OUTSIDE, MovementEndKind.LOSS)
    try:
        lots = [e if is_new else which_lot(desk, replace(goods, lot=e), at) for e in names]
    except Invalid:  # the movement asks which lot, after its other faults
        return goods
    return replace(goods, item=item_meant(desk, goods.item, quantity, lots))


def _usual_pack(desk: Desk, item: StockItem, pack: str) -> str:
    """What the starter list's pack of that name holds; empty if it has none."""
    usual = starter.pack_of(item.item, country_at(desk.state(), own_place(desk)).code)
    is_named = usual is not None and usual[0] == pack
    return (
        stock_quantity_text(replace(item, units=item.units[:1]), usual[1])
        if usual and is_named
        else ""
    )


def unknown_size(usual: str) -> Invalid:
    """The refusal of packs whose size nobody has said. The ``usual`` one is only named."""
    hint = "give the number that the pack shows (--pack)"
    if usual:
        hint = say("give the number that the pack shows (--pack); it is often {0}", usual)
    return Invalid.of("pack", "how many units are in one box or bottle?", hint=hint)
