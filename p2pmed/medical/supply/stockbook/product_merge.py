"""Join two products: this place's stock of one becomes stock of the other.

A join is a movement, which every version's rules take: so many of the old code go out, and so many
of the new one come in, with their lots, dates and gifts. It is neither loss nor use. The old row is
then withdrawn, and keeps the other's substances, so that a recall still finds who got it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Final

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.answers import Written
from p2pmed.functions.columns import verdict_lines
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.roles import STOCK_ROLES
from p2pmed.functions.typed_lookups import validated_body
from p2pmed.medical.supply.medicines import JOINED as JOINED_TO
from p2pmed.medical.supply.medicines import (
    OTHER_MEDICINE_CODE,
    Medicine,
    MedicineList,
    formulary,
    is_outer_pack,
    is_word_of,
    joined_to,
)
from p2pmed.medical.supply.medicines import Unit as MedicineUnit
from p2pmed.medical.supply.medicines.table_import.known_products import KnownProducts
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.cold_chain_lots import is_held
from p2pmed.medical.supply.stockbook.current_shelf import unbooked
from p2pmed.medical.supply.stockbook.lot_names import DATED_NUMBER_MAX, dated_lot, lot_number
from p2pmed.medical.supply.stockbook.lot_packs import lot_item, pack_entries
from p2pmed.medical.supply.stockbook.own_packs import stock_item_at, with_packs
from p2pmed.medical.supply.stockbook.quantities import pack_in, read_quantity, stock_quantity_text
from p2pmed.medical.supply.stockbook.queries import lot_expiry_day
from p2pmed.medical.supply.stockbook.reasons import JOINED
from p2pmed.medical.supply.stockbook.rules import (
    MOVES_MAX,
    SHELF_END_KINDS,
    Held,
    MovementEnd,
    MovementEndKind,
    StockItem,
    StockMove,
    StockMovement,
    stock_balances_at,
)
from p2pmed.medical.supply.stockbook.rules import Unit as PackUnit
from p2pmed.medical.supply.stockbook.stock_lookup import ItemWithLot, find_goods
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.supply.stockbook.context import StockbookContext

LOTS_AT_ONCE: Final = MOVES_MAX // 2


class ProductsJoined(Written, kw_only=True):
    """Stock that became another product's."""

    item: str
    """The name under which it was kept."""
    into: str
    """The name under which it is kept now."""
    before: str
    """How much it was, with its unit."""
    after: str
    """How much that is now, with its unit."""


def joined(answer: Mapping[str, Any]) -> list[str]:
    """A join for people."""
    names = ("item", "before", "into", "after")
    return [say("{0}: {1} are now {2}: {3}", *map(answer.get, names)), *verdict_lines(answer)]


class Joins:
    """The part of ``node.stock`` that joins products."""

    def __init__(self, node: StockbookContext) -> None:
        self._node, self._desk = node, node.desk

    @act(
        STOCK_ROLES,
        example='gentamicin-box "Gentamicin 40 mg/ml" --pack 10',
        words=joined,
        does="Save",
    )
    async def join(
        self,
        item: Annotated[str, Says(help="the item's name or code, or the scanned code", limit=512)],
        into: Annotated[
            str, Says(help="the medicine's name or code, as shown by `medicines list`", limit=200)
        ],
        *,
        pack: Annotated[int, Says(help="units in one box or bottle", limit=100_000)] = 0,
    ) -> ProductsJoined:
        """Link a stock item to a medicine on the list.

        That joins two names of one product, and turns stock that was counted in boxes into tablets
        or ampoules. Each facility joins its own stock.
        """
        desk, known = self._desk, KnownProducts(self._desk)
        old, row = find_goods(desk, item), known.named(into)
        if row is None:
            raise formulary.unlisted(known.rows.values(), into, known.tables)
        new, size = _item_of(desk, row, known), pack or _size(old, row)
        if new.item == old.code:
            raise Conflict.of("into", "the item is already linked to that product")
        own = known.rows.get(old.code)
        _must_be_same(known, own, row)
        _must_keep_holds(desk, old.code, new.item)
        note_saved_so_far(say("what patients got today"), say("link the items again"))
        await self._node.medicines.loose.book(item=old.code)
        await self._node.medicines.loose.settle(old.code)
        held = _on_shelves(desk, old.code)
        new = _with_old_pack(new, old.item, size)
        bodies: list[Wire] = [new] if stock_item_at(desk, new.item) != new else []
        bodies += pack_entries(desk, dict(_lot_packs(desk, held, new.item, size)))
        bodies += _movements(desk, held, new.item, size)
        bodies += _withdrawal(old, own, row)
        if not bodies:
            raise Conflict.of("into", "the item is already linked to that product")
        receipts, total = await desk.submit_all(bodies), sum(each.quantity for each in held)
        return ProductsJoined(
            receipt=next((e for e in receipts if not e.verdict.applied), receipts[-1]),
            item=old.name,
            into=row.name,
            before=stock_quantity_text(old.item, total),
            after=stock_quantity_text(new, total * size),
        )


def _item_of(desk: Desk, row: Medicine, known: KnownProducts) -> StockItem:
    code, names = formulary.stock_code(desk.state(), row), (e.name for e in known.rows.values())
    return stock_item_at(desk, code) or replace(formulary.as_item(row, names), item=code)


def _with_old_pack(new: StockItem, old: StockItem | None, size: int) -> StockItem:
    """The boxes in which the stock was counted become this place's pack, unless it has one."""
    if old is None or size == 1:
        return new
    pack = _old_pack(old, size)
    return new if pack.one in (each.one for each in new.units) else with_packs(new, [pack])


def _old_pack(old: StockItem, size: int) -> PackUnit:
    return replace(pack_in(f"1 {old.units[0].one}", None) or old.units[0], size=size)


def _lot_packs(
    desk: Desk, held: Sequence[Held], code: str, size: int
) -> Iterator[tuple[tuple[str, str], Sequence[PackUnit]]]:
    """Each lot keeps its own boxes under its new code."""
    for each in held:
        if old := lot_item(desk, each.item, each.lot):
            packs = old.units[1:] if size == 1 else (_old_pack(old, size),)
            yield (code, _pair(desk, each, code, size)[1].lot), packs


def after_join(
    desk: Desk, rows: Mapping[str, Medicine], text: str, quantity: str
) -> tuple[str, str]:
    """The item and quantity that are meant by the name or code of a joined product."""
    meant = formulary.meant(rows.values(), text)
    old = (
        stock_item_at(desk, meant[0].code)
        if len(meant) == 1 and joined_to(meant[0]) in rows
        else None
    )
    if old is None or any(each.quantity for each in _on_shelves(desk, old.item)):
        return text, quantity  # another facility has joined it, and this one has not
    row, word = rows[joined_to(meant[0])], old.units[0].one
    if _counts_singles(word, row):
        return row.code, str(read_quantity(quantity, old))
    return row.code, f"{read_quantity(quantity, old)} {word}"


def _counts_singles(word: str, row: Medicine) -> bool:
    return not is_outer_pack(word) and is_word_of(word, row.unit)


def _size(old: ItemWithLot, row: Medicine) -> int:
    word = old.item.units[0].one if old.item else ""
    if not _counts_singles(word, row):
        hint = "give the number that the pack shows (--pack)"
        raise Invalid.of("pack", "how many units are in one box or bottle?", hint=hint)
    return 1


def _must_be_same(known: KnownProducts, old: Medicine | None, row: Medicine) -> None:
    """A person knows more than a name says, but cannot make it another medicine."""
    if old is None:
        return
    own = known.finder.describe(f"{old.name} {old.strength}")
    its = {*row.ingredients} - {OTHER_MEDICINE_CODE}
    if (own.substances and its and own.substances != its) or not known.finder.may_be(own, row):
        raise Conflict(
            say(
                "{0} differs from {1} in ingredients, strength or dosage form",
                old.name,
                row.name,
            )
        )


def _must_keep_holds(desk: Desk, old: str, new: str) -> None:
    """What set a lot aside may know only its old code."""
    place = store_place(desk)
    for lot in dict.fromkeys(each.lot for each in _on_shelves(desk, old) if each.quantity > 0):
        why = is_held(desk, old, lot, place)
        if why not in ("", "recalled") and not is_held(desk, new, lot, place):
            raise Conflict(say("lot {0} is set aside: release it or throw it away first", lot))


def _on_shelves(desk: Desk, code: str) -> list[Held]:
    """Without what colleagues have handed out today, which they will book under this code."""
    waiting, found = +unbooked(desk, code), []
    for each in stock_balances_at(desk.state(), store_place(desk)):
        if each.item == code and each.end.kind in SHELF_END_KINDS:
            gone = min(waiting[each.end, code, each.lot], max(0, each.quantity))
            waiting[each.end, code, each.lot] -= gone
            found.append(replace(each, quantity=each.quantity - gone))
    return [each for each in found if each.quantity]


def _movements(desk: Desk, held: Sequence[Held], code: str, size: int) -> Iterator[StockMove]:
    for at in range(0, len(held), LOTS_AT_ONCE):
        pairs = (_pair(desk, each, code, size) for each in held[at : at + LOTS_AT_ONCE])
        moves, day = tuple(move for pair in pairs for move in pair), desk.days.this_day()
        yield validated_body(partial(StockMove, day=day, moves=moves, told=(), first=False))


def _pair(desk: Desk, held: Held, code: str, size: int) -> tuple[StockMovement, StockMovement]:
    """A balance below zero is carried over too: it is a delivery that is still to be entered."""
    state, outside = desk.state(), MovementEnd(place=held.end.place, kind=MovementEndKind.OUTSIDE)
    expiry, lot = lot_expiry_day(state, held.item, held.lot), held.lot
    known = lot_expiry_day(state, code, lot)
    if expiry and known not in (0, expiry):  # the book keeps one date for a lot
        is_short = len(lot_number(lot)) <= DATED_NUMBER_MAX
        lot, expiry = (
            (dated_lot(lot_number(lot), expiry), expiry) if is_short else (lot, min(known, expiry))
        )
    source, target = (held.end, outside) if held.quantity > 0 else (outside, held.end)
    said = partial(StockMovement, reason=JOINED, gift=held.gift, evidence="")
    many = abs(held.quantity)
    return (
        said(item=held.item, lot=held.lot, quantity=many, source=source, target=target, expiry=0),
        said(item=code, lot=lot, quantity=many * size, source=target, target=source, expiry=expiry),
    )


def _withdrawal(old: ItemWithLot, own: Medicine | None, row: Medicine) -> list[MedicineList]:
    """None if only the listed row's own code was counted in boxes."""
    if old.code == row.code:
        return []
    own = own or Medicine(code=old.code, name=old.name.ljust(2, "."), unit=MedicineUnit.PIECE)
    gone = replace(own, ingredients=row.ingredients, withdrawn=True, source=JOINED_TO + row.code)
    return [validated_body(lambda: MedicineList(medicines=(gone,)))]
