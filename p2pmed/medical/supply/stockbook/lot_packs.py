"""How many units are in a box of one lot.

An item's packs are those of its last delivery, and older lots lie beside it. While it has had
only one size, its ``stock.item`` says it for all that comes. From the second size on, each
delivery stores its own in ``stock.packs``. A lot without that may have any size named before it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, TypeAlias

from p2pmed.errors import Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.importing.published_loads import in_transactions
from p2pmed.medical.supply.shops import facility_of, store_place
from p2pmed.medical.supply.stockbook.boxes import boxed_lots, boxed_products
from p2pmed.medical.supply.stockbook.current_shelf import shelves_now, unbooked
from p2pmed.medical.supply.stockbook.own_packs import (
    has_own_packs,
    own_packs,
    stock_item_at,
    with_packs,
)
from p2pmed.medical.supply.stockbook.quantities import (
    pack_in,
    packs_and_singles,
    packs_in,
    stock_quantity_text,
)
from p2pmed.medical.supply.stockbook.rules import (
    LOT_PACKS,
    LOT_PACKS_MAX,
    MOVES_MAX,
    SHELF_END_KINDS,
    MovementEnd,
    MovementEndKind,
    PackedLot,
    StockItem,
    StockPacks,
    Unit,
    lot_balance,
)
from p2pmed.medical.supply.stockbook.views import BOOK, NAMED
from p2pmed.mesh.colleagues import facility_places
from p2pmed.mesh.membership import member
from p2pmed.sentences import join_sentences, say, say_as
from p2pmed.values import replace

STRIP: Final = "strip"
LotPacks: TypeAlias = Mapping[tuple[str, str], Sequence[Unit]]
"""Packs by an item's code and a lot."""


def lot_item(desk: Desk, code: str, lot: str, place: str = "") -> StockItem | None:
    """An item with the packs of one lot. A pack whose size is in doubt is left out."""
    if (item := stock_item_at(desk, code, place)) is None:
        return None
    item = with_senders_packs(desk, item, [lot], place)
    found = ((e, _sizes(desk, item, e, lot, place or store_place(desk))) for e in item.units[1:])
    packs = (replace(pack, size=sizes[0]) for pack, sizes in found if len(sizes) == 1)
    return replace(item, units=(item.units[0], *packs))


def item_meant(desk: Desk, item: StockItem, quantity: str, lots: Sequence[str]) -> StockItem:
    """An item with the packs in which ``quantity`` counts one of ``lots``, the likeliest first.

    Raises ``Invalid`` where that can mean several sizes.
    """
    item = _with_scanned_pack(desk, with_senders_packs(desk, item, lots), quantity, lots)
    typed = packs_in(quantity, item)
    packs, place = list[Unit](), store_place(desk)
    for pack in item.units[1:]:
        found = [size for lot in lots for size in _sizes(desk, item, pack, lot, place)]
        sizes = [*dict.fromkeys(found)] or [pack.size]
        if sizes[1:] and pack in typed:
            raise _which_size(item, sizes, lots)
        if not sizes[1:]:
            packs.append(replace(pack, size=sizes[0]))
    return replace(item, units=(item.units[0], *packs))


def _with_scanned_pack(
    desk: Desk, item: StockItem, quantity: str, lots: Sequence[str]
) -> StockItem:
    """Let a box, or a liquid's bottle, mean the lots' scanned packs, if the item names none."""
    pack = pack_in(packs_and_singles(quantity)[0], item)
    if pack is None or pack in item.units or (pack.one == "bottle" and item.units[0].one != "ml"):
        return item
    place = store_place(desk)
    sizes = [*dict.fromkeys(e for lot in lots for e in _scanned_sizes(desk, item, lot, place))]
    if sizes[1:]:
        raise _which_size(item, sizes, lots)
    return with_packs(item, [replace(pack, size=sizes[0])]) if sizes else item


def with_senders_packs(
    desk: Desk, item: StockItem, lots: Iterable[str], place: str = ""
) -> StockItem:
    """Add the kinds of pack that only the senders of these lots have named.

    A village that gets a medicine from the county alone has never typed a box or a bottle.
    """
    place, own = place or store_place(desk), item.units[1:]
    senders = {each for lot in lots for each, _ in _arrivals(desk, item.item, lot, place)} - {place}
    theirs = {e.one: e for each in sorted(senders) for e in own_packs(desk, item, each)}
    missing = [pack for name, pack in theirs.items() if all(e.one != name for e in own)]
    return with_packs(item, missing)


def packs_on_shelves(desk: Desk) -> LotPacks:
    """The certain packs of each lot that lies here."""
    lots = (
        (e.item, e.lot)
        for e in shelves_now(desk, store_place(desk))
        if e.end.kind in SHELF_END_KINDS
    )
    return {each: item.units[1:] for each in lots if (item := lot_item(desk, *each))}


def pack_entries(desk: Desk, said: LotPacks, *, is_count: bool = False) -> list[StockPacks]:
    """The entries that store these packs. Call it before the goods and their items are written.

    A delivery adds its size to that of what is left of the lot; a count replaces it.
    """
    several = _with_several_sizes(desk, said) if said and desk.knows("stock.packs", 1) else ()
    lots = list[PackedLot]()
    for (code, lot), packs in said.items():
        if packs and code in several:
            names, before = {each.one for each in packs}, _packs_so_far(desk, code, lot)
            is_added = not is_count and _is_left(desk, code, lot)
            kept = (each for each in before if is_added or each.one not in names)
            lots.append(PackedLot(code, lot, (*dict.fromkeys((*packs, *kept)),)[:LOT_PACKS_MAX]))
    return in_transactions(StockPacks, lots, MOVES_MAX)


def _with_several_sizes(desk: Desk, said: LotPacks) -> set[str]:
    """The items with strips, or with a pack in several sizes, anywhere or among those ``said``."""
    known = {*desk.views.query(NAMED, "SELECT DISTINCT item, pack, size FROM stock_sized")}
    known |= {(code, each.one, each.size) for (code, _), packs in said.items() for each in packs}
    counts = Counter(each[:2] for each in sorted(known))
    # A strip is named after its delivery was written, so its time does not tell its lot.
    return {code for (code, pack), count in counts.items() if count > 1 or pack == STRIP}


def _is_left(desk: Desk, code: str, lot: str) -> bool:
    store = MovementEnd(place=store_place(desk), kind=MovementEndKind.STORE)
    booked = lot_balance(desk.state(), store, code, lot)
    return booked > 0 and booked > unbooked(desk, code)[store, code, lot]


def _packs_so_far(desk: Desk, code: str, lot: str) -> Iterator[Unit]:
    if item := stock_item_at(desk, code):
        for pack in item.units[1:]:
            sizes = _sizes(desk, item, pack, lot, store_place(desk))
            yield from (replace(pack, size=each) for each in sizes)


def _sizes(desk: Desk, item: StockItem, pack: Unit, lot: str, place: str) -> list[int]:
    """The sizes that one of an item's packs may have in a lot, the likeliest first."""
    stored = _stored(desk, item.item, pack, lot, place)
    if known := [*stored, *_of_scanned(desk, item, pack, lot, place)]:
        return [*dict.fromkeys(known)]
    found = [*_on_arrival(desk, item, pack, lot, place)] or _named(desk, item.item, pack.one, place)
    return [*dict.fromkeys(found)] or [pack.size]


def _of_scanned(desk: Desk, item: StockItem, pack: Unit, lot: str, place: str) -> list[int]:
    """The sizes of a lot's scanned boxes, which are the item's smallest pack but for a strip."""
    if [pack.one] != [each.one for each in item.units[1:] if each.one != STRIP][:1]:
        return []
    return _scanned_sizes(desk, item, lot, place)


def _scanned_sizes(desk: Desk, item: StockItem, lot: str, place: str) -> list[int]:
    boxes = boxed_lots(desk, place, item.item).get((item.item, lot), ())
    products = boxed_products(desk, place, (each.gtin for each in boxes))
    return [each.units for each in products.values() if each.units]


def _stored(desk: Desk, code: str, pack: Unit, lot: str, place: str) -> list[int]:
    keys = (
        f"{each}\0{code}\0{lot}".encode()
        for each in facility_places(desk.state(), facility_of(place))
    )
    row = next(filter(None, (LOT_PACKS.get(desk.state(), key) for key in keys)), None)
    return [each.size for each in row.packs if each.one == pack.one] if row else []


def _on_arrival(desk: Desk, item: StockItem, pack: Unit, lot: str, place: str) -> Iterator[int]:
    """The sizes that were named when a lot came. What another place sent is in its boxes."""
    for sender, hlc in _arrivals(desk, item.item, lot, place):
        sizes = _stored(desk, item.item, pack, lot, sender)
        sizes = sizes or _named(desk, item.item, pack.one, sender, hlc)
        if not (sizes or has_own_packs(desk.state(), item, place)):
            sizes = _named(desk, item.item, pack.one, None, hlc)[:1]  # a county defines supplies
        yield from sizes


def _arrivals(desk: Desk, code: str, lot: str, place: str) -> list[tuple[str, int]]:
    """Who sent a lot and when, the last first. A delivery from outside names ``place`` itself."""
    sql = """SELECT sender, max(hlc) FROM stock_came WHERE place = ? AND item = ? AND lot = ?
        GROUP BY sender ORDER BY 2 DESC"""
    return [(sender, hlc) for sender, hlc in desk.views.query(BOOK, sql, (place, code, lot))]


def _named(desk: Desk, code: str, pack: str, place: str | None, until: int = 2**62) -> list[int]:
    """The sizes that a place, or any, has named for a pack until then, the newest first."""
    sql = """SELECT author, size FROM stock_sized WHERE item = ? AND pack = ? AND hlc <= ?
        GROUP BY author, size ORDER BY max(hlc) DESC"""
    rows = desk.views.query(NAMED, sql, (code, pack, until))
    place = place and facility_of(place)
    return [
        size for by, size in rows if (e := member(desk.state(), by)) and place in (None, e.place)
    ]


def _singles(item: StockItem, size: int) -> str:
    return stock_quantity_text(replace(item, units=item.units[:1]), size)


def _which_size(item: StockItem, sizes: Iterable[int], lots: Sequence[str]) -> Invalid:
    name, amounts = say_as("medicine", item.name), (_singles(item, each) for each in sizes)
    question = say(
        "{0} has come in packs of several sizes: {1}. Which size do you mean?",
        name,
        join_sentences(" / ", amounts),
    )
    if lots[1:] and all(lots):
        hint = say("type the number of single units, or the lot: {0}", ", ".join(lots))
        return Invalid(question, hint=hint)
    return Invalid(question, hint=say("type the number of single units"))
