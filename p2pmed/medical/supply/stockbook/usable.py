"""Computes how much of each stock item is usable today.

The shelf's list, warnings, orders and reserves all use these figures.

Rule: a lot that is expired, recalled or set aside is no stock, whether it lies here or is on its
way. A lot of which the book has less than nothing counts as empty, and lowers no other lot.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from functools import cache, partial
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.drugs import PackHolding, ShelfLot, packs_at
from p2pmed.medical.supply.medicines import is_counted_in
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.products import product_of, singular_unit
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.cold_chain_lots import is_held
from p2pmed.medical.supply.stockbook.current_shelf import Unbooked, shelves_now
from p2pmed.medical.supply.stockbook.queries import LotOnShelf, stock_item_of
from p2pmed.medical.supply.stockbook.rules import MovementEndKind
from p2pmed.values import Value, replace

_PIECES: Final = frozenset({"piece", "tablet", "capsule"})
"""Units that count the same things, so that their amounts may be added."""


class LooseLot(Value, kw_only=True):
    """One lot of unserialised stock at one location, and whether it may be dispensed."""

    shelf: LotOnShelf
    """The lot's balance, with the dispensings and returns since the last booking."""
    set_aside: str
    """Why it may not be given, such as ``recalled``; empty if only its date decides."""
    is_expired: bool


class ItemStock(Value, kw_only=True):
    """The stock of one item or GTIN, in its smallest unit; in packs if their size is unknown."""

    usable: int = 0
    """What may be given, in the store, on wards and with teams."""
    in_store: int = 0
    """The part of ``usable`` that lies in the store."""
    barred: int = 0
    """What lies here and may not be given."""
    coming: int = 0
    """What is on its way here and may be given."""
    by_expiry: tuple[tuple[int, int], ...] = ()
    """The part of ``usable`` that has a date: each last day of use with its quantity."""


class UsableStock(Value, kw_only=True):
    """A facility's usable stock of each item, both unserialised and in serialised packs."""

    loose: Mapping[str, ItemStock]
    """Goods without serial numbers, by their code in the stock book."""
    packs: Mapping[str, ItemStock]
    """Packs with serial numbers, by GTIN."""


NO_STOCK: Final = ItemStock()


def loose_lots(
    desk: Desk, place: str, unbooked: Unbooked, *, below: bool = False
) -> Iterator[LooseLot]:
    """Yield each lot of unserialised goods at a facility or in transit to it.

    With ``below``, it covers a whole area.
    """
    return judged_lots(desk, shelves_now(desk, place, unbooked, below=below), unbooked)


def judged_lots(desk: Desk, lots: Iterable[LotOnShelf], unbooked: Unbooked) -> Iterator[LooseLot]:
    """Say of each lot whether it may be given; those that were used up today are left out."""
    today, recalls_at = desk.days.this_day(), cache(partial(Recalls, desk))
    for each in lots:
        is_spent = (each.end, each.item, each.lot) in unbooked or each.is_scanned
        if each.quantity or not is_spent:
            yield LooseLot(
                shelf=each,
                set_aside=is_held(
                    desk, each.item, each.lot, each.end.place, recalls_at(each.end.place)
                ),
                is_expired=0 < each.expiry < today,
            )


def usable_stock(
    desk: Desk, unbooked: Unbooked, place: str = "", sizes: Mapping[str, int] | None = None
) -> UsableStock:
    """Compute the usable stock of each item in the local store, or at the facility ``place``.

    ``sizes`` are those of ``pack_stays``.
    """
    lots = [*shelves_now(desk, place or store_place(desk), unbooked)]
    loose = (
        (e.item, e.end.kind, quantity, e.expiry, lot.is_expired or bool(lot.set_aside))
        for lot, quantity in _without_deficits([*judged_lots(desk, lots, unbooked)])
        for e in [lot.shelf]
    )
    packs = (
        (
            e.gtin,
            MovementEndKind.WAY if e.is_coming else MovementEndKind.STORE,
            _holds(e, sizes),
            e.expiry,
            e.is_barred,
        )
        for e in sealed_packs(desk, lots, place)
    )
    return UsableStock(loose=_added(loose), packs=_added(packs))


def _holds(pack: PackHolding, sizes: Mapping[str, int] | None) -> int:
    if not (pack.holds and sizes and pack.gtin in sizes):
        return pack.holds
    return pack.opened.left if pack.opened else sizes[pack.gtin]


def sealed_packs(desk: Desk, lots: Iterable[LotOnShelf], place: str = "") -> Iterator[PackHolding]:
    """As ``packs_at``, without as many packs of these lots as were opened to give goods by name."""
    opened = {(box.gtin, box.serial) for each in lots for box in each.opened}
    return (each for each in packs_at(desk, place) if (each.gtin, each.serial) not in opened)


def without_opened(desk: Desk, packs: Iterable[ShelfLot], place: str) -> Iterator[ShelfLot]:
    """Lower each lot of packs by those that were given or opened without a scan."""
    packs = [*packs]
    lots = shelves_now(desk, place) if packs else ()
    opened = {(box.gtin, box.serial): box.units for each in lots for box in each.opened}
    for each in packs:
        gone = [opened[each.gtin, e] for e in each.serials if (each.gtin, e) in opened]
        left = max(0, each.left - sum(gone))
        yield replace(each, packs=each.packs - len(gone), left=left, unscanned=len(gone))


def _without_deficits(lots: list[LooseLot]) -> Iterator[tuple[LooseLot, int]]:
    """Each shelf's quantity, less what the place's other shelves are short of the same lot.

    A mistyped move between two shelves then adds nothing to the stock.
    """
    short = Counter[tuple[str, str]]()
    for each in (lot.shelf for lot in lots if lot.shelf.end.kind is not MovementEndKind.WAY):
        short[each.item, each.lot] += max(0, -each.quantity)
    for lot in lots:
        each, quantity = lot.shelf, max(0, lot.shelf.quantity)
        taken = (
            0 if each.end.kind is MovementEndKind.WAY else min(quantity, short[each.item, each.lot])
        )
        short[each.item, each.lot] -= taken
        yield lot, quantity - taken


def _added(holdings: Iterable[tuple[str, MovementEndKind, int, int, bool]]) -> dict[str, ItemStock]:
    """Add up rows of code, location, quantity, last day of use, and whether it is barred."""
    sums: dict[str, Counter[str]] = defaultdict(Counter)
    dates: dict[str, Counter[int]] = defaultdict(Counter)
    for code, where, quantity, expiry, is_barred in holdings:
        total = sums[code]
        if where is MovementEndKind.WAY:
            total["coming"] += 0 if is_barred else quantity
        elif is_barred:
            total["barred"] += quantity
        else:
            total.update(
                usable=quantity, in_store=quantity if where is MovementEndKind.STORE else 0
            )
            dates[code][expiry] += quantity if expiry else 0
    return {
        code: ItemStock(**total, by_expiry=tuple(sorted((+dates[code]).items())))
        for code, total in sums.items()
    }


def in_store(
    desk: Desk, stock: UsableStock, code: str, unit: str, gtins: Iterable[str]
) -> tuple[int | None, int]:
    """Add up one item's usable stock in the store, unserialised and in packs of its ``gtins``.

    Returns the amount in ``unit``, and the number of packs whose contents cannot be counted in it.
    The amount is ``None`` if the store has nothing that is counted so, not even a barred lot.
    """
    amount, packs = stock.loose[code].in_store if code in stock.loose else None, 0
    if amount and not is_counted_in(stock_item_of(desk.state(), code), unit):
        packs = amount
        amount = None
    for gtin in (each for each in dict.fromkeys(gtins) if each in stock.packs):
        product, there = product_of(desk.state(), gtin), stock.packs[gtin]
        units = {singular_unit(product.unit), unit} if product and product.units else set()
        if len(units) == 1 or (units and units <= _PIECES) or not there.usable:
            amount = (amount or 0) + there.in_store
        else:
            packs += -(-there.in_store // (product.units if product and product.units else 1))
    return amount, packs
