"""``node.stock``: what lies where, what moved, and counts.

Rule: what has happened is written down, also if the book has less. Then the answer asks for a
count. Nobody is asked for what can be worked out: a lot of which there is only one, a usual reason.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.errors import INPUT_ERRORS, Conflict, Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Day, Patient
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.loads import Load
from p2pmed.functions.partly_saved import note_saved_so_far, saving, undone
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, STOCK_ROLES
from p2pmed.functions.typed_lookups import find_by_id_prefix, own_place, validated_body
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore, TextOrDate
from p2pmed.identity.credentials import place_covers
from p2pmed.identity.persons import Signer
from p2pmed.medical.countries.folders import brand_in
from p2pmed.medical.parts import delegate
from p2pmed.medical.record.outsiders import refuse_outsider
from p2pmed.medical.record.records import RECORDS
from p2pmed.medical.supply.drugs import typed_expiry
from p2pmed.medical.supply.medicines import (
    MedicationOrder,
    Medicine,
    OverrideReason,
    SecondSigners,
    must_be_of_its_form,
    names_a_pack,
    unit_in_medicine_name,
)
from p2pmed.medical.supply.medicines.formulary import name_like, stock_code
from p2pmed.medical.supply.medicines.table_import.known_products import ADOPT_FIRST, KnownProducts
from p2pmed.medical.supply.shops import StockShop, shops_at, store_of, store_place
from p2pmed.medical.supply.stale_figures import BEHIND
from p2pmed.medical.supply.stockbook import formatters
from p2pmed.medical.supply.stockbook.answers import Book, CountedShelf, Moved, Named, Stocks
from p2pmed.medical.supply.stockbook.box_counts import WithPacks, compared_with
from p2pmed.medical.supply.stockbook.boxes import boxed_lots
from p2pmed.medical.supply.stockbook.cold_chain_lots import which_lot
from p2pmed.medical.supply.stockbook.counts import timed
from p2pmed.medical.supply.stockbook.current_shelf import lots_at
from p2pmed.medical.supply.stockbook.double_deliveries import warnings_of
from p2pmed.medical.supply.stockbook.far_counts import SureOfCount, ask_if_far
from p2pmed.medical.supply.stockbook.lost_deductions import may_lack_deductions
from p2pmed.medical.supply.stockbook.lot_allocation import moves_per_donation
from p2pmed.medical.supply.stockbook.monthly_tables import MonthlyTables
from p2pmed.medical.supply.stockbook.movement_entry import (
    MovementArguments,
    apart_by_date,
    ask_if_too_many,
    booked_by_note,
    checked_dates,
    fit_lot,
    in_dated_lot,
    record,
)
from p2pmed.medical.supply.stockbook.opening_stock import OpeningStock, undo_load
from p2pmed.medical.supply.stockbook.own_packs import items_used_here
from p2pmed.medical.supply.stockbook.packs import (
    ask_for_first_size,
    has_known_packs,
    in_lot_packs,
    name_item,
    store_packs,
    with_pack,
)
from p2pmed.medical.supply.stockbook.product_merge import Joins, after_join
from p2pmed.medical.supply.stockbook.published_norms import StockNorms, submit_stock_body
from p2pmed.medical.supply.stockbook.quantities import (
    packs_in,
    read_quantity,
    read_unit,
    stock_quantity_text,
    units_text,
)
from p2pmed.medical.supply.stockbook.queries import level_name, stock_item_of, stock_items
from p2pmed.medical.supply.stockbook.reasons import MovementReason
from p2pmed.medical.supply.stockbook.rules import (
    SHELF_END_KINDS,
    STOCK_BOOK_TABLE,
    BookRow,
    Counted,
    MovementEnd,
    MovementEndKind,
    StockCount,
    StockItem,
    StockLevel,
    StockLineUndo,
    StockRefusal,
    StockUndo,
    days_of,
    stock_balances_at,
)
from p2pmed.medical.supply.stockbook.shelf_notes import may_lack_dispensings
from p2pmed.medical.supply.stockbook.stock_answers import (
    book_of,
    in_packs_at,
    low_at,
    lying_at,
    not_counted_at,
)
from p2pmed.medical.supply.stockbook.stock_lookup import (
    ItemWithLot,
    end_text,
    find_end,
    find_goods,
    reason_for,
    refuse_hibcc,
)
from p2pmed.medical.supply.stockbook.undoing import (
    UndoResult,
    UndoResults,
    line_undo,
    note_counted,
    standing_entries,
)
from p2pmed.medical.supply.stockbook.unnumbered_goods import by_expiry, spread
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.pharmacies import is_pharmacy_beside_clinic
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.supply.stockbook.context import StockbookContext

STEPS_REPORTED: Final = 50
NOON: Final = 12 * 60

Item = Annotated[str, Says(help="the item's name or code, or the scanned code", limit=512)]
Amount = Annotated[str, Says(help="such as 20, or 2 boxes", limit=80)]
LotTyped = Annotated[str, Says(help="as printed on the pack", limit=80)]
ExpiryTyped = Annotated[TextOrDate, Says(help="the expiry date, as printed on the pack", limit=40)]
EndTyped = Annotated[
    str,
    Says(
        help="store, ward 2, team A, waste, lost, or a facility's name; put outside "
        "first if it does not use p2pmed",
        limit=256,
    ),
]
Evidence = Annotated[
    str, Says(help="the delivery note's number; do not name any patient", limit=160)
]


def _gift(desk: Desk, text: str) -> bytes:
    held = dict.fromkeys(each.gift for each in stock_balances_at(desk.state(), store_place(desk)))
    return find_by_id_prefix(filter(None, held), text, "gift", "see `p2pmed supplies gifts`")


def _step(desk: Desk, text: str) -> bytes:
    known = (entry_id for _, entry_id in days_of(desk.state(), store_place(desk)))
    try:
        return find_by_id_prefix(known, text, "entry", "see `p2pmed stock book`")
    except INPUT_ERRORS:
        with suppress(*INPUT_ERRORS):
            return desk.record(text)  # a medicine for a patient is named by its record
        raise


def _counted_lots(desk: Desk, goods: ItemWithLot, shelf: MovementEnd, there: int) -> dict[str, int]:
    """By lot, what was counted. Of goods without lot numbers, the first to expire have gone."""
    last_first = dict(reversed(by_expiry(desk, goods, shelf, is_for_use=True).items()))
    lots = spread(last_first, there) or {goods.lot: there}
    return {which_lot(desk, replace(goods, lot=lot), shelf): many for lot, many in lots.items()}


def _in_book(
    desk: Desk, goods: ItemWithLot, shelf: MovementEnd, there: int, with_packs: bool | None
) -> int:
    """What the book has of the lots that a count means."""
    lying, lots = lots_at(desk, shelf, goods.code), _counted_lots(desk, goods, shelf, there)
    return sum(compared_with(lying.get(name), with_packs).book for name in lots)


def _unlisted_goods(desk: Desk, text: str, lot: str, expiry: str) -> ItemWithLot:
    """As ``find_goods``. A medicine of the starter list is adopted, not named by hand."""
    try:
        return find_goods(desk, text, lot, expiry)
    except NotFound as error:
        if KnownProducts(desk).is_in_starter_set(text):
            error.hint = ADOPT_FIRST
        raise


Gift = Annotated[
    bytes | None, Says(help="the reference number of the offered donation", find=_gift)
]


class Stockbook:
    """``node.stock``: receive, move and count goods by item and lot."""

    def __init__(self, node: StockbookContext) -> None:
        self._node = node
        self._desk = node.desk
        self._norms = StockNorms(node.desk)
        self._opening = OpeningStock(node.desk)
        self._monthly = MonthlyTables(node)
        self._joins = Joins(node)

    norms = delegate("_norms", StockNorms.norms)
    publish = delegate("_norms", StockNorms.publish)
    publish_file = delegate("_norms", StockNorms.publish_file)
    opening = delegate("_opening", OpeningStock.opening)
    delivery = delegate("_monthly", MonthlyTables.delivery)
    stocktake = delegate("_monthly", MonthlyTables.stocktake)
    join = delegate("_joins", Joins.join)

    @act(STOCK_ROLES, example='gloves-m "Gloves, medium" --unit glove --pack box=100')
    async def item(
        self,
        code: Annotated[
            str, Says(help="the item's national code: short, without spaces", limit=64)
        ],
        name: Annotated[str, Says(help="the name that staff see", limit=40)],
        *,
        unit: Annotated[str, Says(help="the smallest unit that is counted", limit=80)] = "piece",
        packs: Annotated[
            OneOrMore[str],
            Says(
                option="pack", help="a larger unit and how many it holds, such as box=100", items=4
            ),
        ] = (),
        gtins: Annotated[
            OneOrMore[str], Says(option="gtin", help="the number under its bar code", items=20)
        ] = (),
    ) -> Named:
        """Name a stock item, and set the unit that it is counted in."""
        units = tuple(read_unit(each) for each in (unit, *packs))
        for each in gtins:
            refuse_hibcc(each)
        numbers = tuple(each.strip().rjust(14, "0") for each in gtins)
        body = validated_body(lambda: StockItem(item=code, name=name, units=units, gtins=numbers))
        if body.fault:
            raise Invalid(body.fault)
        named = [each.item for each in stock_items(self._desk.state()) if each.name == name]
        if named and named != [code]:
            raise Conflict.of(
                "name", "the item {0} has this name already", named[0], hint="give it another name"
            )
        known = stock_item_of(self._desk.state(), code)
        if known and known.units[0].one != units[0].one:
            raise Invalid(
                StockRefusal.UNIT.meaning, hint=say("it is {0}", stock_quantity_text(known, 1))
            )
        receipt = await submit_stock_body(self._desk, body)
        return Named(receipt=receipt, item=code, name=name, units=units_text(units))

    @act(STOCK_ROLES, example="gloves-m 200", reads_to="decide")
    async def least(self, item: Item, quantity: Amount) -> Receipt:
        """Set the minimum stock of an item here."""
        goods = await self._goods(item)
        name = level_name(store_place(self._desk), goods.code)
        body = validated_body(
            lambda: StockLevel(item=name, least=read_quantity(quantity, goods.item))
        )
        return await submit_stock_body(self._desk, body)

    @act(ADMIN_ROLES, does="Save")
    async def shop(
        self,
        *,
        dispensary: Annotated[
            bool,
            Says(
                help=(
                    "this pharmacy is the clinic's dispensary, and shares the clinic's stock and "
                    "cash"
                )
            ),
        ] = False,
    ) -> Receipt:
        """Say that this pharmacy is a separate shop, with its own stock and cash.

        Its shelf begins empty, so count both shelves. No key or membership changes.
        """
        desk, state = self._desk, self._desk.state()
        if not is_pharmacy_beside_clinic(state, member(state, desk.key)):
            raise Conflict("this computer is not a pharmacy in the same place as a clinic")
        is_last = shops_at(state, own_place(desk)) == [desk.key]
        if dispensary and is_last and any(e.quantity > 0 for e in self.show().lying):
            raise Conflict(
                "this pharmacy still has stock of its own",
                hint="send the goods to the clinic, or enter a stock count of 0 for them",
            )
        desk.must_know([body := StockShop(is_shop=not dispensary)])
        return await submit_stock_body(desk, body)

    @act(STOCK_ROLES, example="gloves-m 300 --lot L1 --expiry 2028-06", words=formatters.moved)
    async def receive(
        self,
        item: Item,
        quantity: Amount,
        *,
        lot: LotTyped = "",
        expiry: ExpiryTyped = "",
        sent: Annotated[
            bool, Says(help="another facility sent these goods, and has recorded the shipment")
        ] = False,
        gift: Gift = None,
        evidence: Evidence = "",
        day: Annotated[Day | None, Says(help="the day; today if empty")] = None,
        pack: Annotated[int, Says(help="units in one box or bottle", limit=100_000)] = 0,
        sure: Annotated[
            bool, Says(help="the expiry date is right, and applies to the whole lot")
        ] = False,
        again: Annotated[
            bool,
            Says(
                help=(
                    "these are additional goods, not the ones already received with a delivery note"
                )
            ),
        ] = False,
    ) -> Moved:
        """Receive goods into the store.

        Sent goods that a delivery note has booked are not added again; a warning says so.
        A date that has passed, or that is not the lot's, raises ``Conflict`` unless you are
        ``sure``: the whole lot then has that date. A delivery of an earlier day is recorded with a
        warning, apart from the lot's other goods.
        """
        place = store_place(self._desk)
        if not sent:
            item, quantity = after_join(self._desk, self._node.medicines.rows(), item, quantity)
        # What came earlier, or was sent and only arrives, is a fact.
        is_fact = (day is not None and day < self._desk.days.this_day()) or (sent and not expiry)
        checked = partial(checked_dates, self._desk, day=day, sure=sure, is_fact=is_fact)
        goods = await self._goods(item, lot, expiry, "" if pack else quantity, checked)
        goods = in_dated_lot(self._desk, goods if sent else apart_by_date(self._desk, goods))
        goods, doubts = checked(goods)
        note_saved_so_far(say("the item and its pack size"), say("enter the delivery again"))
        source = MovementEnd(
            place=place, kind=MovementEndKind.WAY if sent else MovementEndKind.OUTSIDE
        )
        goods = await self._as_delivered(goods, quantity, pack, source)
        requested = MovementArguments(
            goods=goods,
            quantity=read_quantity(quantity, goods.item),
            source=source,
            target=MovementEnd(place=place, kind=MovementEndKind.STORE),
            gift=gift if sent else gift or b"",
            evidence=evidence,
            day=day,
        )
        if sent and not again and (booked := booked_by_note(self._desk, requested)):
            return booked
        moved = await self._record(requested)
        twice = warnings_of(self._desk, goods.code, moved.lot)
        return replace(moved, warnings=(*moved.warnings, *doubts, *twice))

    async def _as_delivered(
        self, goods: ItemWithLot, quantity: str, pack: int, source: MovementEnd
    ) -> ItemWithLot:
        """The goods with the packs in which they came, which are stored for their lot."""
        desk, is_sent = self._desk, source.kind is MovementEndKind.WAY
        named = replace(goods, lot=which_lot(desk, goods, source)) if is_sent else goods
        is_senders = is_sent and goods.item and packs_in(quantity, goods.item)
        if not pack and (is_senders or has_known_packs(desk, goods, quantity)):
            goods = in_lot_packs(desk, goods, quantity, source)
        elif pack or goods.code in self._node.medicines.rows():
            named = await with_pack(desk, named, quantity, pack)
            return replace(goods, item=named.item)
        if not is_sent:
            await store_packs(desk, goods, quantity)
        return goods

    @act(STOCK_ROLES, example='gloves-m "1 box" "ward 2"', words=formatters.moved, reads_to="show")
    async def move(
        self,
        item: Item,
        quantity: Amount,
        to: Annotated[EndTyped, Says(seen_by="members")] = "",
        *,
        source: Annotated[EndTyped, Says(option="from")] = "store",
        patient: Annotated[
            Patient | None, Says(help="the patient who received the goods, instead of a place")
        ] = None,
        lot: Annotated[LotTyped, Says(seen_by="members")] = "",
        reason: Annotated[
            MovementReason | None, Says(help="needed if the goods are thrown away")
        ] = None,
        evidence: Annotated[Evidence, Says(seen_by="members")] = "",
        day: Annotated[Day | None, Says(help="the day; today if empty")] = None,
        happened: Annotated[
            bool, Says(help="the goods were already moved: record this despite the warning")
        ] = False,
        because: OverrideReason = "",
        second: SecondSigners = (),
    ) -> Moved:
        """Record stock going out: to another place, to a patient, or to waste.

        A medicine for a patient is checked first, and appears on the chart.
        """
        place = store_place(self._desk)
        if bool(to) == (patient is not None):
            raise Invalid.of("to", "where did the goods go? Enter a place or a patient")
        begin = find_end(self._desk, source, place)
        end = (
            MovementEnd(place=place, kind=MovementEndKind.PATIENT)
            if patient
            else find_end(self._desk, to, place)
        )
        if end.kind is MovementEndKind.WAY and not happened:
            there = [
                row for _, row in MEMBER_TABLE.scan(self._desk.state()) if row.place == end.place
            ]
            if there and all(row.revoked for row in there):
                raise Invalid.of("to", "{0} is blocked, and receives nothing", end.place)
        goods = in_lot_packs(self._desk, await self._to_move(item, lot), quantity, begin)
        requested = MovementArguments(
            goods=goods,
            quantity=read_quantity(quantity, goods.item),
            source=begin,
            target=end,
            patient=patient,
            reason=reason_for(to, reason),
            evidence=evidence,
            day=day,
            happened=happened,
        )
        if patient and goods.code in self._node.medicines.rows():
            return await self._give(patient, requested, because, second)
        await self._book_waiting(goods.code)
        ask_if_too_many(self._desk, requested)
        moved = await self._record(requested)
        behind = [BEHIND] if moved.left and self._is_behind([goods.code]) else []
        return replace(moved, warnings=(*moved.warnings, *behind))

    async def _to_move(self, text: str, lot: str) -> ItemWithLot:
        """A medicine that has only come in scanned boxes may have no name in the book yet."""
        desk, row = self._desk, self._listed(text)
        if row and boxed_lots(desk, store_place(desk), row.code):
            await name_item(desk, row.code, row)
        return _unlisted_goods(desk, self._as_listed(text), lot, "")

    async def _book_waiting(self, code: str) -> None:
        """Enter what patients got. Nobody typed that here, so no refusal calls it a saved part."""
        with saving():
            await self._node.medicines.loose.book(item=code)
            undone()

    async def _record(self, requested: MovementArguments) -> Moved:
        desk, goods, is_for_use = (
            self._desk,
            requested.goods,
            requested.target.kind is not MovementEndKind.WASTE,
        )
        lots = spread(
            by_expiry(desk, goods, requested.source, is_for_use=is_for_use), requested.quantity
        )
        steps = [
            replace(requested, goods=replace(goods, lot=lot), quantity=many)
            for lot, many in lots.items()
            if many
        ]
        for each in steps:
            fit_lot(desk, each)  # before any is written
        for each in steps or [requested]:
            moved = await record(desk, each)
        moved = replace(moved, quantity=stock_quantity_text(goods.item, requested.quantity))
        if requested.day is not None:  # a later count may have it already
            await self._node.medicines.loose.settle(requested.goods.code)
        return moved

    def _is_behind(self, items: Iterable[str], place: str = "") -> bool:
        """Whether another computer may have given one of them to patients, unknown to the book."""
        listed = self._node.medicines.rows()
        return any(each in listed for each in items) and may_lack_dispensings(self._node, place)

    async def _give(
        self, patient: bytes, requested: MovementArguments, because: str, second: Sequence[Signer]
    ) -> Moved:
        """A medicine goes through the gate; where the record is closed, the book alone has it."""
        desk, medicines, goods = self._desk, self._node.medicines, requested.goods
        lot, day = self._lot_to_give(requested), requested.day
        is_past = day not in (None, desk.days.this_day())
        if not requested.quantity:
            raise Invalid.of(
                "quantity", "it must be more than 0", hint="to correct the stock, count it"
            )
        order = MedicationOrder(medicine=goods.code, amount=requested.quantity, lot=lot)
        try:
            receipt, judged = await medicines.give_one(
                patient,
                order,
                at=desk.days.clock_ms(day, NOON) if day is not None and is_past else None,
                because=because,
                second=second,
                happened=requested.happened,
                source=requested.source,
            )
        except Denied, NotFound:
            moved = await self._record(requested)
            closed = say(
                "This computer has no access to the patient's record, so this was not added to "
                "the chart."
            )
            return replace(moved, warnings=(*moved.warnings, closed))
        left = medicines.loose.lying(requested.source).get(goods.code, {}).get(lot, (-1, 0))[0]
        behind = [BEHIND] if left >= 0 and may_lack_dispensings(self._node) else []
        return Moved(
            receipt=receipt,
            item=goods.name,
            quantity=stock_quantity_text(goods.item, requested.quantity),
            lot=lot,
            source=end_text(requested.source, store_place(desk)),
            target="a patient",
            left=stock_quantity_text(goods.item, left) if left >= 0 else "",
            warnings=(*judged.against, *judged.notes, *behind),
            unchecked=judged.whole.unchecked,
        )

    def _lot_to_give(self, requested: MovementArguments) -> str:
        """Empty where the lots differ only by date: the first to expire is then given."""
        is_open = by_expiry(self._desk, requested.goods, requested.source, is_for_use=True)
        return "" if is_open else fit_lot(self._desk, requested)

    async def _goods(
        self,
        text: str,
        lot: str = "",
        expiry: str = "",
        unsized: str = "",
        check_date: Callable[[ItemWithLot], object] | None = None,
    ) -> ItemWithLot:
        """As ``find_goods``; a medicine of the list is named in the book when it is first meant.

        ``unsized`` is a delivery's quantity without a pack size, which is asked for before that.
        ``check_date`` may refuse a first delivery, which then leaves nothing in the book.
        """
        state, row = self._desk.state(), self._listed(text)
        if row is None:
            text = self._as_listed(text)
            row = self._node.medicines.row_of(text)
        if row is None:
            return _unlisted_goods(self._desk, text, lot, expiry)
        code = stock_code(state, row)
        is_open = stock_item_of(state, code) is None or code != row.code
        # This place goes on with an item of its own. Another place's boxes do not bind it.
        if is_open and (own := self._own_item(text, row.code)):
            return find_goods(self._desk, own, lot, expiry)
        if unsized:
            ask_for_first_size(self._desk, code, row, unsized)
        if check_date and expiry and stock_item_of(state, code) is None:
            check_date(
                ItemWithLot(code=code, item=None, expiry=typed_expiry(expiry, self._desk.days))
            )
        await name_item(self._desk, code, row)
        return find_goods(self._desk, code, lot, expiry)

    def _listed(self, text: str) -> Medicine | None:
        """The medicine that ``text`` names. Raises ``Invalid`` if that has another form."""
        medicines = self._node.medicines
        if row := medicines.row_of(text, unit_in_medicine_name(text)) or medicines.row_of(text):
            must_be_of_its_form(text, row)
        return row

    def _as_listed(self, text: str) -> str:
        """The list's name of the medicine that ``text`` describes, unless the book knows the text.

        A name that says a pack stays: its size would be lost, and another one assumed.
        """
        with suppress(NotFound):
            find_goods(self._desk, text)
            return text
        finder = KnownProducts(self._desk).finder
        with suppress(*INPUT_ERRORS):  # a number that can be read in two ways
            line = finder.describe(text)
            row = None if names_a_pack(line) or brand_in(text) else finder.fitting(line)
            return name_like(row, text) if row else text
        return text

    def _own_item(self, text: str, listed: str) -> str:
        """What finds the item that this place has used for a listed medicine; empty if none."""
        state, used, rows = (
            self._desk.state(),
            items_used_here(self._desk),
            self._node.medicines.rows(),
        )
        if listed in used:  # in boxes; after a join it has the medicine under its other code
            return listed * (stock_code(state, rows[listed]) not in used)
        named = (e for e in stock_items(state) if text.strip().casefold() in e.name.casefold())
        own = [
            e.item
            for e in named
            if e.item in used and not (e.item in rows and rows[e.item].withdrawn)
        ]
        return own[0] if len(own) == 1 else text * bool(own)

    @act(STOCK_ROLES, example="gloves-m 280", words=formatters.counted)
    async def count(
        self,
        item: Item,
        quantity: Amount,
        *,
        at: Annotated[EndTyped, Says(help="where you counted: store, ward 2 or team A")] = "store",
        lot: LotTyped = "",
        reason: Annotated[
            MovementReason, Says(help="needed if the count differs from the stock book")
        ] = MovementReason.COUNT,
        evidence: Evidence = "",
        with_packs: WithPacks = None,
        sure: SureOfCount = False,
    ) -> CountedShelf:
        """Record a stock count; the stock book is corrected, and records the difference.

        For a lot that lies both loose and in scanned packs, it raises ``Conflict`` unless
        ``with_packs`` says whether the number includes them. It does so too for a number far from
        the book's, unless you are ``sure`` or the ``reason`` explains it.
        """
        desk, place = self._desk, store_place(self._desk)
        item, quantity = after_join(desk, self._node.medicines.rows(), item, quantity)
        end, goods = find_end(desk, at, place), await self._goods(item, lot)
        if end.kind not in SHELF_END_KINDS:
            raise Invalid.of("at", "only a store, a ward or a team can be counted")
        goods = in_lot_packs(desk, goods, quantity, end)
        there = read_quantity(quantity, goods.item)
        await self._node.medicines.loose.refresh()
        if not sure:  # before anything is written
            ask_if_far(goods.item, there, _in_book(desk, goods, end, there, with_packs), reason)
        await self._book_waiting(goods.code)
        lots = _counted_lots(desk, goods, end, there)
        lying = lots_at(desk, end, goods.code)
        books, in_packs = dict[str, int](), dict[tuple[str, str], int]()
        for name in lots:
            compared = compared_with(lying.get(name), with_packs)
            books[name], in_packs[goods.code, name] = compared.book, compared.in_packs
        book = sum(books.values())
        # Gloves are counted once a month, and what is gone was used.
        loss = MovementEnd(
            place=place,
            kind=MovementEndKind.PATIENT if reason is MovementReason.USED else MovementEndKind.LOSS,
        )
        moves = tuple(
            move
            for name, many in lots.items()
            for move in moves_per_donation(
                desk.state(),
                item=goods.code,
                lot=name,
                quantity=abs(many - books[name]),
                source=end if many < books[name] else loss,
                target=loss if many < books[name] else end,
                reason=reason,
                evidence=evidence,
            )
        )
        body = StockCount(
            day=desk.days.this_day(),
            at=end,
            counted=tuple(Counted(item=goods.code, lot=e, quantity=lots[e]) for e in lots),
            moves=moves,
        )
        return CountedShelf(
            receipt=await submit_stock_body(
                self._desk, validated_body(lambda: timed(desk, body, 0, in_packs))
            ),
            item=goods.name,
            lot="" if len(lots) > 1 else next(iter(lots)),
            at=end_text(end, place),
            counted=stock_quantity_text(goods.item, there),
            book=stock_quantity_text(goods.item, book),
            difference=there - book,
            behind=there < book and self._is_behind([goods.code]),
        )

    @act(STOCK_ROLES, example="3f2a91c7", reads_to="decide")
    async def undo(
        self,
        entry: Annotated[
            IdOrHex, Says(help="the entry's reference number, as shown by `stock book`", find=_step)
        ],
        *,
        item: Item = "",
        lot: LotTyped = "",
    ) -> Receipt:
        """Undo a mistaken stock entry; the stock book shows both the entry and its reversal.

        With an item, only that line of a delivery note or stock-take goes back.
        """
        known = STOCK_BOOK_TABLE.get(self._desk.state(), entry)
        if known is None and RECORDS.get(self._desk.state(), entry) is not None:
            return await self._node.medicines.undo(entry)
        if known is None or known.undone:
            raise (NotFound if known is None else Invalid)(
                "entry: this was already undone" if known else "entry: not found here",
                field="entry",
            )
        if store_of(self._desk, known.by) != store_place(self._desk):
            refuse_outsider(self._desk)
        body, result = self._undoing(entry, known, item, lot)
        receipt = await submit_stock_body(self._desk, body)
        if receipt.verdict.applied:
            await self._after_undo([known], result)
        return receipt

    def undo_result(self, entry: bytes, item: str = "", lot: str = "") -> UndoResult:
        """Tell what ``undo`` would do to the shelves."""
        known = STOCK_BOOK_TABLE.get(self._desk.state(), entry)
        if known is None or known.undone:
            return UndoResult()
        return self._undoing(entry, known, item, lot)[1]

    def _undoing(self, entry: bytes, row: BookRow, item: str, lot: str) -> tuple[Wire, UndoResult]:
        body: Wire = StockUndo(moved=entry, reason="mistake")
        if item or lot:
            body = line_undo(self._desk, entry, row, find_goods(self._desk, item).code, lot)
        line = (body.item, body.lot) if isinstance(body, StockLineUndo) else ()
        return body, UndoResults(self._desk).of_entries({entry: row}, *line)

    async def take_back(self, load: Load) -> list[str]:
        """For ``node.tables``: undo a stock table's movements and packs. Its new items stay."""
        entries = standing_entries(self._desk, load)
        result = UndoResults(self._desk).of_entries(entries)
        await undo_load(self._desk, load)
        await self._after_undo(entries.values(), result)
        return [
            say("Stock entries undone: {0}", len(entries)),
            *result.lines[: len(result.counted)],
        ]

    async def _after_undo(self, entries: Iterable[BookRow], result: UndoResult) -> None:
        """A later count still holds, so the book is brought back to it."""
        for code in dict.fromkeys(move.item for row in entries for move in row.moves):
            await self._node.medicines.loose.settle(code)
        note_counted(self._desk, result)

    @act(ALL_STAFF, words=formatters.stocked)
    def show(
        self,
        place: Annotated[
            str, Says(help="another facility, or a county with all its facilities")
        ] = "",
        *,
        item: Item = "",
        lot: LotTyped = "",
        gift: Gift = None,
    ) -> Stocks:
        """Show what is in stock, what is on its way, and what is running low."""
        desk = self._desk
        code = find_goods(desk, self._as_listed(item), lot) if item else None
        at = desk.facility(place) if place else store_place(desk)
        medicines = self._node.medicines
        unbooked = medicines.loose.waiting()
        lying = lying_at(desk, at, code, unbooked, below=bool(place), gift=gift)
        if place and not lying and not any(place_covers(at, each) for each in desk.places()):
            raise NotFound(
                say("no place is called {0}", repr(place[:40])),
                hint="if it is an item, enter it as the item (--item)",
            )
        codes = (each.code for each in lying)
        behind = self._is_behind(codes, at if place else "")
        low = () if code or gift else tuple(low_at(desk, at, unbooked, medicines.rows()))
        late = () if gift else not_counted_at(self._node.desk, at, code, below=bool(place))
        return Stocks(
            place=at,
            lying=lying,
            low=low,
            behind=behind,
            record_incomplete=self._is_incomplete(at, is_named=bool(place)),
            not_counted=tuple(late),
            may_lack_deductions=may_lack_deductions(self._node.desk, at),
            in_packs=() if gift else in_packs_at(desk, at, code, unbooked),
        )

    def _is_incomplete(self, at: str, *, is_named: bool) -> bool:
        county_queries = self._desk.asking
        return county_queries.awaits_records or (is_named and county_queries.is_foreign(at))

    @act(ALL_STAFF, words=formatters.booked)
    def book(
        self,
        item: Item = "",
        *,
        since: Annotated[Day, Says(help="the first day")] = 0,
        steps: Annotated[
            int, Says(help="how many stock entries to list", limit=1_000)
        ] = STEPS_REPORTED,
    ) -> Book:
        """List the entries of this facility's stock book, the newest first."""
        code = find_goods(self._desk, item).code if item else ""
        return book_of(self._desk, store_place(self._desk), code, since, steps)
