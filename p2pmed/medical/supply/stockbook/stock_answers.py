"""What lies at a place and what moved there, in words."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import day_text
from p2pmed.identity.credentials import place_covers
from p2pmed.medical.supply.medicines import Medicine, units_in_pack
from p2pmed.medical.supply.medicines.formulary import as_item, medicines_at
from p2pmed.medical.supply.products import product_of
from p2pmed.medical.supply.shops import store_of, store_place
from p2pmed.medical.supply.stockbook import current_shelf
from p2pmed.medical.supply.stockbook.answers import ON_ITS_WAY, Book, Low, Lying, Step
from p2pmed.medical.supply.stockbook.current_shelf import Unbooked
from p2pmed.medical.supply.stockbook.lineage import warm_percent
from p2pmed.medical.supply.stockbook.lot_packs import lot_item
from p2pmed.medical.supply.stockbook.norms import stock_norm_value
from p2pmed.medical.supply.stockbook.own_packs import stock_item_at
from p2pmed.medical.supply.stockbook.quantities import stock_quantity_text
from p2pmed.medical.supply.stockbook.queries import least_of
from p2pmed.medical.supply.stockbook.reasons import IN_PACKS
from p2pmed.medical.supply.stockbook.rules import (
    SHELF_END_KINDS,
    STOCK_BOOK_TABLE,
    STOCK_COUNT_TABLE,
    BookRow,
    StockCount,
    StockMove,
    StockMovement,
    stock_balance_key,
)
from p2pmed.medical.supply.stockbook.stock_lookup import ItemWithLot, end_text
from p2pmed.medical.supply.stockbook.undoing import has_separate_lines
from p2pmed.medical.supply.stockbook.usable import (
    LooseLot,
    UsableStock,
    in_store,
    judged_lots,
    loose_lots,
    usable_stock,
)
from p2pmed.medical.supply.stockbook.views import count_entries, days_backwards, number_of
from p2pmed.mesh.membership import all_revocations, member, revocation_of
from p2pmed.mesh.outcomes import entries_after_end
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk

ID_DIGITS = 8


def lying_at(
    desk: Desk,
    place: str,
    goods: ItemWithLot | None,
    unbooked: Unbooked,
    *,
    below: bool = False,
    gift: bytes | None = None,
) -> tuple[Lying, ...]:
    """What lies there; of one item, lot or gift where that is asked."""
    found = (
        _lying(desk, place, each)
        for each in loose_lots(desk, place, unbooked, below=below)
        if goods is None or (each.shelf.item == goods.code and goods.lot in ("", each.shelf.lot))
        if gift is None or gift in dict(each.shelf.gifts)
    )
    return tuple(sorted(found, key=_by_name))


def in_packs_at(
    desk: Desk, place: str, goods: ItemWithLot | None, unbooked: Unbooked
) -> tuple[Lying, ...]:
    """What a place has in sealed boxes, by lot; of one item or lot where that is asked."""
    lots = current_shelf.shelves_now(desk, place, unbooked, item=goods.code if goods else "")
    boxed = (e for e in lots if e.boxed and (goods is None or goods.lot in ("", e.lot)))
    sealed = (replace(each, quantity=each.boxed, gifts=(), to_count="") for each in boxed)
    parts = (part for each in judged_lots(desk, sealed, unbooked) for part in _barred_apart(each))
    return tuple(sorted((_lying(desk, place, each) for each in parts), key=_by_name))


def _barred_apart(lot: LooseLot) -> Iterator[LooseLot]:
    """Single packs of a good lot may be barred, such as one that froze."""
    shelf, is_good = lot.shelf, not (lot.set_aside or lot.is_expired)
    barred = sum(each.units for each in shelf.boxes if each.is_barred and is_good)
    for units, why in ((shelf.quantity - barred, lot.set_aside), (barred, say("set aside"))):
        if units:
            yield replace(lot, shelf=replace(shelf, quantity=units), set_aside=why)


def expiring_here(desk: Desk, until: str) -> tuple[Lying, ...]:
    """List this facility's loose lots that expire by an ISO date, the earliest first."""
    lying = lying_at(
        desk, store_place(desk), None, current_shelf.unbooked(desk), below=False, gift=None
    )
    there = (each for each in lying if each.quantity > 0 and each.at != ON_ITS_WAY)
    soon = (each for each in there if each.expiry and each.expiry <= until)
    return tuple(sorted(soon, key=lambda each: each.expiry or ""))


def low_at(
    desk: Desk, place: str, unbooked: Unbooked, medicines: Mapping[str, Medicine]
) -> Iterator[Low]:
    """Yield the items whose usable stock in the store is below their minimum.

    Packs and goods without serial numbers are added together.
    """
    state = desk.state()
    if not (minimums := least_of(state, place)):
        return
    stock = usable_stock(desk, unbooked, "" if place == store_place(desk) else place)
    for code, least in minimums.items():
        item, row = stock_item_at(desk, code, place), medicines.get(code)
        gtins = (*(item.gtins if item else ()), *(row.gtins if row else ()))
        there = in_store(desk, stock, code, item.units[0].one if item else "", gtins)[0] or 0
        there += sum(_in_boxes(desk, stock, each) for each in dict.fromkeys(gtins))
        if there < least:
            yield Low(
                item=item.name if item else code,
                code=code,
                there=stock_quantity_text(item, there),
                least=stock_quantity_text(item, least),
            )


def _in_boxes(desk: Desk, stock: UsableStock, gtin: str) -> int:
    """The units of a product that was not published, and whose stock therefore counts packs."""
    is_counted_in_packs = gtin in stock.packs and product_of(desk.state(), gtin) is None
    return stock.packs[gtin].in_store * units_in_pack(desk, gtin) if is_counted_in_packs else 0


def book_of(desk: Desk, place: str, code: str, since: int, most: int) -> Book:
    """The newest lines, ``most`` or a few more: an entry is told whole."""
    state, reported = desk.state(), list[Step]()
    days, earlier = days_backwards(desk, place, since), count_entries(desk, place, since)
    while len(reported) < most and (ids := next(days, None)):
        earlier -= len(ids)
        rows = [
            (entry_id, row) for entry_id in ids if (row := STOCK_BOOK_TABLE.get(state, entry_id))
        ]
        for entry_id, row in sorted(rows, key=_by_clock, reverse=True):
            if len(reported) < most:
                reported += _steps(desk, place, code, entry_id, row)
    return Book(place, tuple(reported), earlier)


def not_counted_at(
    desk: NodeDesk, place: str, goods: ItemWithLot | None = None, *, below: bool = False
) -> Iterator[Step]:
    """Yield the stock movements that are ignored because they came from a revoked computer.

    The book leaves them out, since a thief may have written them. A count of the lot settles it.
    """
    state = desk.state()
    for device in dict.fromkeys(each for each, _ in all_revocations(state)):
        by, revocation = member(state, device), desk.find(revocation_of(state, device))
        if by is None or not (
            place_covers(place, by.place) if below else place == store_of(desk, device)
        ):
            continue
        for entry in entries_after_end(state, desk.logs, device, ("stock.move", "stock.count")):
            body = desk.body(entry)
            if not isinstance(body, StockMove | StockCount) or STOCK_BOOK_TABLE.get(
                state, entry.id
            ):
                continue
            hlc = (revocation or entry).envelope.hlc
            moves = tuple(
                each
                for each in body.moves
                if goods is None or (each.item == goods.code and goods.lot in ("", each.lot))
                if not _is_counted_since(desk, each, hlc)
            )
            row = BookRow(
                day=body.day,
                moves=moves,
                by=device,
                hlc=hlc,
                patient=False,
                first=False,
                undone=b"",
            )
            yield from _steps(desk, place, "", entry.id, row)


def _is_counted_since(desk: Desk, move: StockMovement, hlc: int) -> bool:
    """Whether each shelf that a movement touches has had a later count of that lot."""
    shelves = (end for end in (move.source, move.target) if end.kind in SHELF_END_KINDS)
    counts = (
        STOCK_COUNT_TABLE.get(desk.state(), stock_balance_key(end, move.item, move.lot))
        for end in shelves
    )
    return all(each is not None and each.hlc > hlc for each in counts)


def _by_clock(entry: tuple[bytes, BookRow]) -> tuple[int, bytes]:
    return entry[1].hlc, entry[0]


def _steps(desk: Desk, place: str, code: str, entry_id: bytes, row: BookRow) -> Iterator[Step]:
    is_shown = any(code in ("", each.item) for each in row.moves)
    tied = _tied_lots(desk, place, row) if is_shown else {}
    for move in row.moves:
        if code in ("", move.item) and move.reason != IN_PACKS:
            item = lot_item(desk, move.item, move.lot, place)
            yield Step(
                id=entry_id,
                day=day_text(row.day),
                item=item.name if item else move.item,
                lot=move.lot,
                amount=stock_quantity_text(item, move.quantity),
                source=end_text(move.source, place),
                target=end_text(move.target, place),
                reason=move.reason,
                evidence=move.evidence,
                by=desk.describe(row.by),
                undone=bool(row.undone),
                code=move.item,
                is_dispensing=bool(number_of(move)),
                goes_with=tuple(e for goods, e in tied.items() if goods != (move.item, move.lot)),
            )


def _tied_lots(desk: Desk, place: str, row: BookRow) -> dict[tuple[str, str], str]:
    """The names of an entry's lots, if they can only be taken back together."""
    if len(row.moves) == 1 or has_separate_lines(desk, row):
        return {}
    items = ((each, stock_item_at(desk, each.item, place)) for each in row.moves)
    return {
        (e.item, e.lot): f"{item.name if item else e.item} {e.lot}".strip() for e, item in items
    }


def _lying(desk: Desk, place: str, lot: LooseLot) -> Lying:
    shelf = lot.shelf
    item = lot_item(desk, shelf.item, shelf.lot, shelf.end.place)
    if item is None and (shelf.opened or shelf.boxes):  # it is named once a hand-over is booked
        item = as_item(medicines_at(desk.state(), shelf.end.place)[shelf.item])
    days = shelf.expiry - desk.days.this_day()
    is_soon = bool(shelf.expiry) and 0 <= days < stock_norm_value(desk.state(), "stock.soon-days")
    return Lying(
        item=item.name if item else shelf.item,
        code=shelf.item,
        lot=shelf.lot,
        at=end_text(shelf.end, place),
        place=shelf.end.place,
        quantity=shelf.quantity,
        amount=stock_quantity_text(item, shelf.quantity),
        expiry=day_text(shelf.expiry) if shelf.expiry else None,
        expired=lot.is_expired,
        set_aside=lot.set_aside,
        soon=is_soon and not lot.set_aside,
        gifts=tuple(gift.hex()[:ID_DIGITS] for gift, quantity in shelf.gifts if quantity),
        counted=day_text(shelf.counted) if shelf.counted is not None else None,
        to_count=shelf.to_count,
        warm=warm_percent(desk, shelf.item, shelf.lot, shelf.end.place),
    )


def _by_name(each: Lying) -> tuple[str, str, str, str]:
    return each.item.casefold(), each.at, each.expiry or "9999", each.lot
