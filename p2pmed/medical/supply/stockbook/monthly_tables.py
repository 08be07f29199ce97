"""A delivery note and a stock-take from a spreadsheet.

Rule: every line is checked before the first is written. Lines of one lot are added up. A delivery
is known by its note's number, or else by its file, so that loading it twice doubles nothing.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.answers import Written
from p2pmed.functions.argument_types import Day
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.columns import verdict_lines
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.cells import RowCells, read_each
from p2pmed.functions.importing.loads import begin, running_load
from p2pmed.functions.importing.published_loads import write_table
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.roles import STOCK_ROLES
from p2pmed.functions.sheet_tables import LIST_CHARS_MAX, Sheet
from p2pmed.functions.table_files import IgnoredContent, left_out_lines
from p2pmed.functions.typed_lookups import day_text, parse_clinic_time, validated_body
from p2pmed.functions.wide_parameters import TextOrDate
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.supply.medicines import may_say_packs
from p2pmed.medical.supply.medicines.table_import.table_products import Decided, TableOf, decided
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.box_counts import Compared, WithPacks, compared_with
from p2pmed.medical.supply.stockbook.box_history import contents_on, stays_by_lot
from p2pmed.medical.supply.stockbook.cold_chain_lots import why_lot_unfit
from p2pmed.medical.supply.stockbook.count_rules import LotCount, newest_count
from p2pmed.medical.supply.stockbook.counts import book_by, by_lot, has_timed_counts, timed
from p2pmed.medical.supply.stockbook.current_shelf import shelves_now, unbooked, unbooked_moves
from p2pmed.medical.supply.stockbook.far_counts import (
    SureOfCount,
    ask_about_far_lots,
    is_far_from_book,
)
from p2pmed.medical.supply.stockbook.lot_allocation import moves_per_donation, shares
from p2pmed.medical.supply.stockbook.lot_names import lot_apart, lot_number
from p2pmed.medical.supply.stockbook.lot_packs import item_meant, lot_item
from p2pmed.medical.supply.stockbook.movement_entry import ExpiryInDoubt, date_doubts, kept_apart
from p2pmed.medical.supply.stockbook.quantities import packs_in, read_quantity, stock_quantity_text
from p2pmed.medical.supply.stockbook.queries import LotOnShelf, lot_expiry_day
from p2pmed.medical.supply.stockbook.reasons import MovementReason
from p2pmed.medical.supply.stockbook.rules import (
    QUANTITY_MAX,
    Counted,
    MovementEnd,
    MovementEndKind,
    StockCount,
    StockItem,
    StockMove,
    StockMovement,
    lot_balance,
    stock_balances_at,
)
from p2pmed.medical.supply.stockbook.sent_goods import came_without_note, on_its_way, was_sent
from p2pmed.medical.supply.stockbook.table_lines import StockTableLine, StockTableLines, stock_sheet
from p2pmed.medical.supply.stockbook.views import moves_of_lot
from p2pmed.medical.supply.typed_lots import normalised_lot
from p2pmed.sentences import say, say_check
from p2pmed.values import Value, replace

if TYPE_CHECKING:
    from p2pmed.medical.supply.stockbook.context import StockbookContext

LOTS_AT_ONCE: Final = 40
"""In one transaction, which leaves room for the movements of several gifts in each."""
REPORTED_MAX: Final = 200
DOUBTS_MAX: Final = 10
_UNNUMBERED: Final = "delivery file "
DELIVERY: Final = stock_sheet("stock.delivery", TableOf.DELIVERY)
STOCKTAKE: Final = stock_sheet("stock.stocktake", TableOf.COUNT)
_Goods: TypeAlias = tuple[str, str]
"""An item's code, and a lot's name in the book."""


class DeliveryLoaded(Written, kw_only=True):
    """A delivery note that was loaded; the receipt is that of its last entry."""

    items: int
    """Those that had no name before."""
    lots: int
    """How many lots were written."""
    known: tuple[str, ...]
    """Lots of this note that were loaded before."""
    unfit: tuple[str, ...]
    """Lots that are expired, recalled or set aside."""
    left_out: IgnoredContent
    warnings: tuple[str, ...] = ()
    """The goods that are kept apart, since their date is not their lot's."""


class LotDifference(Value, kw_only=True):
    """A lot of which a stock-take found more or less than expected."""

    item: str
    lot: str
    counted: str
    """What was counted, with its unit."""
    book: str
    """What should have been there."""
    difference: int
    """Counted, less what the book said."""


class StocktakeLoaded(Written, kw_only=True):
    """A stock-take that was loaded; the receipt is that of its last entry."""

    items: int
    """Those that had no name before."""
    lots: int
    """How many lots were counted."""
    differences: tuple[LotDifference, ...]
    """The lots that differ from the book."""
    not_counted: int
    """How many other lots the book has in the store. They stay as they are."""
    left_out: IgnoredContent
    warnings: tuple[str, ...] = ()
    """The lots that were counted in packs whose size is in doubt."""


class _Lots:
    """A table's lines, added up by the lots of the book."""

    def __init__(
        self, desk: Desk, lines: StockTableLines, *, is_count: bool, may_be_sent: bool
    ) -> None:
        self._desk, self.lines, self._is_count = desk, lines, is_count
        self.store = MovementEnd(place=store_place(desk), kind=MovementEndKind.STORE)
        self.day, self.may_be_sent = desk.days.this_day(), may_be_sent
        self.with_packs: bool | None = None
        self.amounts: dict[_Goods, int] = {}
        self.items: dict[str, StockItem] = {}
        self._packed: dict[_Goods, StockItem] = {}
        self.warnings: list[str] = []
        self.dates: dict[_Goods, int] = {}
        self.other_dates: dict[_Goods, int] = {}
        """By new lot that is kept apart, the date that its number has already."""
        self.lying = defaultdict[str, dict[str, int]](dict)
        self._coming = defaultdict[str, dict[str, int]](dict)
        self._shelf: dict[_Goods, LotOnShelf] = {}
        for each in shelves_now(desk, self.store.place):
            if each.end.kind is MovementEndKind.WAY and each.quantity > 0:
                self._coming[each.item][each.lot] = each.quantity
            if each.end == self.store:
                self.lying[each.item][each.lot] = each.quantity + each.boxed
                self._shelf[each.item, each.lot] = each

    def compared(self) -> dict[_Goods, Compared]:
        """What each counted number is compared with."""
        return {e: compared_with(self._shelf.get(e), self.with_packs) for e in self.amounts}

    def in_packs(self, day: int) -> dict[_Goods, int]:
        """By lot, the counted units that the ledger of packs had at the end of a day."""
        found = {goods: each.in_packs for goods, each in self.compared().items()}
        if day < self.day:
            for goods, packs in stays_by_lot(self._desk, self.store.place, day).items():
                lot = self._shelf.get(goods)
                # Unless the count has left its sealed boxes out.
                if goods in found and not (lot and lot.boxed and found[goods] == lot.unpacked):
                    found[goods] = sum(units for units, _, _ in contents_on(packs, day))
        return found

    def add(self, row: RowCells) -> None:
        """Raises ``Invalid``."""
        line = self.lines.read(row)
        goods = line.item.item, self._lot(line)
        self.items[line.item.item] = line.item
        if self._is_count and not line.packs and packs_in(line.typed, line.item):
            item = item_meant(self._desk, line.item, line.typed, [goods[1]])
            line = replace(line, quantity=read_quantity(line.typed, item))
        else:
            self.lines.note_packs(line, goods[1])
        if line.packs:
            self._packed[goods] = line.item
        if (amount := self.amounts.get(goods, 0) + line.quantity) > QUANTITY_MAX:
            raise Invalid.of("quantity", "the number is too large")
        self.amounts[goods] = amount
        if line.expiry and not self._date(*goods):
            self.dates[goods] = line.expiry

    def named(self, goods: _Goods) -> str:
        """For people."""
        return f"{self.items[goods[0]].name} {goods[1]}".strip()

    def item_of(self, goods: _Goods) -> StockItem:
        """A lot's item, with the packs that its line says, or else with the lot's own."""
        return self._packed.get(goods) or lot_item(self._desk, *goods) or self.items[goods[0]]

    def _date(self, item: str, lot: str) -> int:
        return self.dates.get((item, lot)) or lot_expiry_day(self._desk.state(), item, lot)

    def _lot(self, line: StockTableLine) -> str:
        """The book keeps one date for a lot, so another date makes another lot."""
        code, number = line.item.item, line.number
        found = self._counted_lot(line) if self._is_count else self._sent_lot(line)
        if found is not None:
            return found
        if line.expiry in (0, known := self._date(code, number)) or not known:
            return number
        lot = lot_apart(number, line.expiry)
        if number and not self._date(code, lot):
            self.other_dates[code, lot] = known
        return lot

    def doubts(self, goods: _Goods) -> list[str]:
        """What speaks against the date of a delivered lot."""
        known, typed = self.other_dates.get(goods, 0), self._date(*goods)
        if not (goods[1] or goods in self.dates):
            return []  # the date is that of earlier goods without a number
        return [*date_doubts(known, typed, self.day, redates=False)]

    def _sent_lot(self, line: StockTableLine) -> str | None:
        """The sent lot that a note's line means. Its date may be a day or a month."""
        code, coming = line.item.item, self._coming[line.item.item]
        if not line.number:
            same = [lot for lot, quantity in coming.items() if quantity == line.quantity]
            return same[0] if len(same) == 1 and self.may_be_sent else None
        for lot in (*coming, *self.lying[code]):
            is_named = normalised_lot(lot_number(lot)) == normalised_lot(line.number)
            months = {day_text(e)[:7] for e in (self._date(code, lot), line.expiry) if e}
            if is_named and len(months) <= 1 and was_sent(self._desk, code, lot):
                return lot
        return None

    def _counted_lot(self, line: StockTableLine) -> str | None:
        """The lot in the store that a count's line means; ``None`` if it is a further one."""
        code, lying = line.item.item, self.lying[line.item.item]
        wanted = normalised_lot(line.number)
        lots = [e for e in lying if not wanted or normalised_lot(lot_number(e)) == wanted]
        lots = [each for each in lots if self._date(code, each) == line.expiry] or lots
        if line.number in lying and (line.number in lots or not lots):
            return line.number
        if len(lots) > 1:
            raise Invalid.of("lot", "which one? There are {0}", ", ".join(sorted(lots)))
        return lots[0] if lots else None


def _read(
    desk: Desk, sheet: Sheet, text: str, products: Decided, *, is_asked: bool, may_be_sent: bool
) -> tuple[_Lots, IgnoredContent]:
    table, lines = sheet.find(text), StockTableLines(desk, products, names_items=is_asked)
    lots = _Lots(desk, lines, is_count=sheet is STOCKTAKE, may_be_sent=may_be_sent)
    is_bare = any(not row["unit"] and row["quantity"].isdecimal() for row in table.rows)
    if is_bare and not is_asked and any(map(may_say_packs, table.left_out.columns)):
        hint = "`p2pmed tables load` asks which product it is"  # and whether it counts packs
        raise Invalid.of("unit", "which one?", hint=hint)
    read_each(table.rows, lots.add)
    lines.close(is_count=sheet is STOCKTAKE)
    return lots, table.left_out


def _move(
    lots: _Lots, goods: _Goods, quantity: int, other: MovementEnd, **more: Any
) -> StockMovement:
    """Into the store, or out of it if ``quantity`` is negative."""
    source, target = (other, lots.store) if quantity > 0 else (lots.store, other)
    return StockMovement(
        item=goods[0],
        lot=goods[1],
        quantity=abs(quantity),
        source=source,
        target=target,
        expiry=lots.dates.get(goods, 0),
        **more,
    )


def _parts(goods: Sequence[_Goods]) -> Iterator[Sequence[_Goods]]:
    return (goods[at : at + LOTS_AT_ONCE] for at in range(0, len(goods), LOTS_AT_ONCE))


def _is_booked(desk: Desk, lots: _Lots, goods: _Goods, note: str) -> bool:
    """Whether the book has a lot from this note. Raises ``Conflict`` if it has another amount.

    A file without a number may have been corrected and saved again, so all such files of one day
    count as one note.
    """
    rows, day = moves_of_lot(desk, lots.store.place, goods[1], goods[0]), lots.day

    def is_of_note(on: int, evidence: str) -> bool:
        are_unnumbered = note.startswith(_UNNUMBERED) and evidence.startswith(_UNNUMBERED)
        return evidence == note or (are_unnumbered and on == day)

    moves = ((row.day, e) for row in rows for e in row.moves if (e.item, e.lot) == goods)
    booked = sum(each.quantity for on, each in moves if is_of_note(on, each.evidence))
    if booked and booked != lots.amounts.get(goods):
        raise _booked_otherwise(
            lots.named(goods), stock_quantity_text(lots.items[goods[0]], booked), note
        )
    return bool(booked)


def _booked_otherwise(goods: str, amount: str, note: str) -> Conflict:
    """The earlier goods may be real, and may have been typed, so undoing them is no safe advice."""
    said = say("{0}: the stock book already has {1} under this delivery note", goods, amount)
    if note.startswith(_UNNUMBERED):
        said = say(
            "{0}: another delivery file for the same day has already added {1}", goods, amount
        )
    hint = say(
        "If this is a new delivery, give it its own delivery note number. If it corrects the "
        "earlier delivery, undo that one first."
    )
    return Conflict(said, hint=hint, field="evidence")


def _must_keep_its_lots(desk: Desk, lots: _Lots, note: str) -> None:
    """A lot that this note has brought, and no longer names, would lie beside its correction."""
    others = ((code, lot) for code in lots.items for lot in lots.lying[code])
    for goods in (each for each in others if each not in lots.amounts):
        _is_booked(desk, lots, goods, note)  # raises if it is


def _deliveries(desk: Desk, lots: _Lots, note: str) -> tuple[list[StockMove], list[_Goods]]:
    """The entries of a delivery, and those of its lots that the book has already."""
    known, bodies = (
        dict.fromkeys(filter(partial(_is_booked, desk, lots, note=note), lots.amounts)),
        [],
    )
    if known or not note.startswith(_UNNUMBERED):
        _must_keep_its_lots(desk, lots, note)
    known |= dict.fromkeys(_came_already(desk, lots))
    for part in _parts([e for e, many in lots.amounts.items() if many and e not in known]):
        moves = tuple(move for each in part for move in _received(desk, lots, each, note))
        bodies.append(
            validated_body(partial(StockMove, day=lots.day, moves=moves, told=(), first=False))
        )
    return bodies, [*known]


def _ask_about_dates(desk: Desk, lots: _Lots, new: Sequence[_Goods]) -> None:
    """Raise the question about dates that have passed, or that are not their lots'."""
    found = [(goods, doubts) for goods in new if (doubts := lots.doubts(goods))]
    if not found or lots.day < desk.days.this_day():  # what came earlier is a fact
        return
    named = (
        say("{0}: {1}", lots.named((code, lot_number(lot))), join_parts(" ", doubts))
        for (code, lot), doubts in found[:DOUBTS_MAX]
    )
    question = say(
        "{0} Check the packs, and confirm the dates (lots affected: {1})",
        join_parts(" ", named),
        len(found),
    )
    if (run := running_load()) is None:
        hint = "correct the file, or say that its dates are right (--sure)"
        raise ExpiryInDoubt(question, hint=hint)
    run.choices.ask("/expiry", question, ("yes",), holds_for="file")
    run.choices.settle()


def _unfit(desk: Desk, lots: _Lots) -> tuple[str, ...]:
    """Name the lots that are expired, recalled or set aside."""
    return tuple(lots.named(each) for each in lots.amounts if why_lot_unfit(desk, *each))


def _unfit_warning(names: Sequence[str]) -> str:
    return say_check("CAREFUL: expired, recalled or set aside: {0}", ", ".join(names))


def _preview_unfit(desk: Desk, lots: _Lots) -> None:
    """Warn of such lots in a preview, while the driver can still take them back."""
    run = running_load()
    if run and run.summary and not run.writes and (unfit := _unfit(desk, lots)):
        run.summary = replace(run.summary, told=(*run.summary.told, _unfit_warning(unfit)))


def _came_already(desk: Desk, lots: _Lots) -> list[_Goods]:
    amounts = lots.amounts.items() if lots.may_be_sent else ()
    return [goods for goods, many in amounts if came_without_note(desk, *goods, many)]


def _received(desk: Desk, lots: _Lots, goods: _Goods, note: str) -> Iterator[StockMovement]:
    """What is on its way here comes from there, with its gifts; only the rest is from outside."""
    coming = on_its_way(desk, *goods) if lots.may_be_sent else 0
    sent, place = min(coming, lots.amounts[goods]), lots.store.place
    for kind, quantity in (
        (MovementEndKind.WAY, sent),
        (MovementEndKind.OUTSIDE, lots.amounts[goods] - sent),
    ):
        if quantity:
            yield from moves_per_donation(
                desk.state(),
                item=goods[0],
                lot=goods[1],
                quantity=quantity,
                source=MovementEnd(place=place, kind=kind),
                target=lots.store,
                reason=MovementReason.RECEIVED,
                gift=None if kind is MovementEndKind.WAY else b"",
                expiry=lots.dates.get(goods, 0),
                evidence=note,
            )


def _when_counted(desk: Desk, text: str) -> tuple[int, int]:
    """The day of a stock-take and its hybrid clock, which is 0 for now. A date means its end."""
    now, today = desk.now_ms(), desk.days.this_day()
    at = parse_clinic_time(desk.days, text, "counted", end_of_day=True) - 1 if text else now
    if not 0 < at < desk.days.begins_ms(today + 1) and text:
        raise Invalid.of("counted", "the time of the count cannot be in the future")
    if at >= now:
        return today, 0
    if not has_timed_counts(desk):
        raise Conflict.of(
            "counted",
            "an earlier time can be given only when every computer is updated",
            code="older-rules",
        )
    return (date.fromisoformat(local_time(at)[:10]) - DAY_ZERO).days, at << 16


def _missing(desk: Desk, lots: _Lots, day: int, moment: int) -> dict[_Goods, int]:
    """By lot, how much less was counted than the shelf had at that time."""
    state, waiting, found = desk.state(), by_lot(unbooked_moves(desk)), dict[_Goods, int]()
    off, in_packs = unbooked(desk), lots.in_packs(day)
    for goods, there in lots.amounts.items():
        lot, quantity = (lots.store, *goods), there - in_packs[goods]
        due = (
            book_by(desk, lot, LotCount(b"", day, moment, quantity), waiting[lot])
            if moment
            else None
        )
        newest = newest_count(state, *lot) if moment else None
        if newest and newest.moment > moment:  # it was counted again since
            found[goods] = 0
        elif moment and due is None:
            raise Conflict.of(
                "counted", "this computer does not know what was handed out after that time"
            )
        else:
            found[goods] = lot_balance(state, *lot) - (quantity + off[lot] if due is None else due)
    return found


def _counts(
    desk: Desk, lots: _Lots, differences: Mapping[_Goods, int], day: int
) -> list[StockCount]:
    """What is missing is taken from a lot's gifts by their shares."""
    loss, held = (
        MovementEnd(place=lots.store.place, kind=MovementEndKind.LOSS),
        defaultdict[_Goods, Counter[bytes]](Counter),
    )
    for each in stock_balances_at(desk.state(), loss.place):
        held[each.item, each.lot][each.gift] += each.quantity * (each.end == lots.store)

    def moves(goods: _Goods) -> Iterator[StockMovement]:
        missing = differences[goods]
        parts = shares(held[goods].items(), missing) if missing >= 0 else {b"": missing}
        for gift, part in parts.items():
            yield _move(
                lots, goods, -part, loss, reason=MovementReason.COUNT, gift=gift, evidence=""
            )

    return [
        validated_body(
            partial(
                StockCount,
                day=day,
                at=lots.store,
                counted=tuple(Counted(*each, lots.amounts[each]) for each in part),
                moves=tuple(move for each in part for move in moves(each)),
            )
        )
        for part in _parts([*lots.amounts])
    ]


def _differences(lots: _Lots, missing: Mapping[_Goods, int]) -> Iterator[LotDifference]:
    for (code, lot), there in lots.amounts.items():
        book = there + missing[code, lot]
        if there != book:
            item = lots.item_of((code, lot))
            yield LotDifference(
                item=item.name,
                lot=lot,
                counted=stock_quantity_text(item, there),
                book=stock_quantity_text(item, book),
                difference=there - book,
            )


def _far_from_book(lots: _Lots, missing: Mapping[_Goods, int]) -> Iterator[str]:
    """The counts that look like slips, in words."""
    for goods, there in lots.amounts.items():
        if is_far_from_book(there, book := there + missing[goods]):
            amounts = (stock_quantity_text(lots.item_of(goods), each) for each in (there, book))
            name = lots.items[goods[0]].name
            yield say("{0} {1}: counted {2}; in the stock book {3}", name, goods[1], *amounts)


def _far_warnings(lots: _Lots, missing: Mapping[_Goods, int]) -> list[str]:
    """The warnings about counts that are recorded although they look like slips."""
    return [say_check("CAREFUL: {0}", each) for each in _far_from_book(lots, missing)][
        :REPORTED_MAX
    ]


def delivered(answer: Mapping[str, Any]) -> list[str]:
    """A loaded delivery note for people."""
    lines = [say("lots booked: {0}; new items: {1}", answer["lots"], answer["items"])]
    if known := ", ".join(answer["known"]):
        lines.append(
            say_check("CAREFUL: already in the stock book, and left unchanged: {0}", known)
        )
    if answer["unfit"]:
        lines.append(_unfit_warning(answer["unfit"]))
    return [*lines, *answer.get("warnings", ()), *left_out_lines(answer), *verdict_lines(answer)]


def taken(answer: Mapping[str, Any]) -> list[str]:
    """A loaded stock-take for people."""
    differences = answer["differences"]
    lines = [say("lots counted: {0}; with a difference: {1}", answer["lots"], len(differences))]
    if answer["not_counted"]:
        lines.append(
            say("lots that were not counted, and stay as they are: {0}", answer["not_counted"])
        )
    lines += (
        say(
            "{0} {1}: counted {2}; in the stock book {3}",
            e["item"],
            e["lot"],
            e["counted"],
            e["book"],
        )
        for e in differences[:REPORTED_MAX]
    )
    return [*lines, *answer.get("warnings", ()), *left_out_lines(answer), *verdict_lines(answer)]


class MonthlyTables:
    """The part of ``node.stock`` that loads delivery notes and stock-takes."""

    def __init__(self, node: StockbookContext) -> None:
        self._node, self._desk = node, node.desk

    async def _lots(
        self, sheet: Sheet, table: str, *, may_be_sent: bool = True
    ) -> tuple[_Lots, IgnoredContent]:
        is_asked = running_load() is not None
        read = partial(
            _read,
            sheet=sheet,
            text=table,
            products=decided(),
            is_asked=is_asked,
            may_be_sent=may_be_sent,
        )
        return await self._desk.reading(table, read)

    @act(STOCK_ROLES, example="delivery.xlsx", words=delivered)
    async def delivery(
        self,
        table: Annotated[
            str,
            Says(
                form="table",
                sheet=DELIVERY,
                limit=LIST_CHARS_MAX,
                help="a table with a line for each item and lot",
            ),
        ],
        *,
        evidence: Annotated[
            str,
            Says(help="the delivery note's number; do not name any patient", limit=160),
        ] = "",
        day: Annotated[Day | None, Says(help="the day; today if empty")] = None,
        again: Annotated[
            bool, Says(help="these are additional goods, not the ones that another facility sent")
        ] = False,
        sure: Annotated[
            bool,
            Says(
                help=(
                    "the expiry dates are right; goods with a different date are recorded "
                    "separately"
                )
            ),
        ] = False,
    ) -> DeliveryLoaded:
        """Add the goods on a delivery note to the store's stock.

        A lot that was loaded from the same note before is not added again, and one that another
        place has sent is received once. A date that has passed, or that is not its lot's, raises
        ``Conflict`` unless you are ``sure``, or the note is of an earlier day.
        """
        if day is not None and day > self._desk.days.this_day():
            raise Invalid.of("day", "the date is in the future")
        desk, (lots, left_out) = (
            self._desk,
            await self._lots(DELIVERY, table, may_be_sent=not again),
        )
        lots.day = day or lots.day
        note = evidence or _UNNUMBERED + begin(desk, DELIVERY.loaded_by, table, ()).file[:8]
        moves, known = await desk.reading(table, partial(_deliveries, lots=lots, note=note))
        if not moves:
            hint = (
                "if the same goods were delivered again, enter the new delivery note's number "
                "(--evidence)"
            )
            if await desk.reading(table, partial(_came_already, lots=lots)):
                hint = say(
                    "these goods were already received as part of the sender's "
                    "shipment; the rest is still on its way. If these are additional "
                    "goods, confirm that (--again)"
                )
            raise Conflict.of("table", "all of this is in the stock book already", hint=hint)
        new = [*dict.fromkeys((e.item, e.lot) for each in moves for e in each.moves)]
        if not sure:
            _ask_about_dates(desk, lots, new)
        apart = tuple(kept_apart(known, lot) for (_, lot), known in lots.other_dates.items())
        _preview_unfit(desk, lots)
        receipt = await write_table(desk, DELIVERY, [*lots.lines.bodies(), *moves], len(new))
        return DeliveryLoaded(
            receipt=receipt,
            items=len(lots.lines.new_items),
            lots=len(new),
            known=tuple(map(lots.named, known)),
            unfit=_unfit(desk, lots),
            left_out=left_out,
            warnings=apart,
        )

    @act(STOCK_ROLES, example="counted.xlsx", words=taken)
    async def stocktake(
        self,
        table: Annotated[
            str,
            Says(
                form="table",
                sheet=STOCKTAKE,
                limit=LIST_CHARS_MAX,
                help="a table with a line for each item and lot",
            ),
        ],
        *,
        counted: Annotated[
            TextOrDate,
            Says(
                help="when the stock was counted: a date, with a time if known; now if empty",
                limit=40,
            ),
        ] = "",
        with_packs: WithPacks = None,
        sure: SureOfCount = False,
    ) -> StocktakeLoaded:
        """Load the results of a stock count from a table.

        The stock book is adjusted, and keeps the differences. A lot that the table lacks is not
        counted. What has come or gone since the count stays booked. A number far from the book's
        raises ``Conflict`` unless you are ``sure``, or the count is of an earlier day.
        """
        day, moment = _when_counted(self._desk, str(counted))
        await self._node.medicines.loose.refresh()
        desk, (lots, left_out) = self._desk, await self._lots(STOCKTAKE, table)
        lots.with_packs = with_packs
        lots.compared()  # it asks before anything is written
        compare = partial(_missing, lots=lots, day=day, moment=moment)
        is_fact = day < desk.days.this_day()  # that shelf cannot be counted again
        if not (sure or is_fact):
            ask_about_far_lots([*_far_from_book(lots, await desk.reading(table, compare))])
        if (run := running_load()) is None or run.writes:
            note_saved_so_far(say("what patients got today"), say("load the table again"))
            for code in sorted(lots.items.keys() & {item for _, item, _ in unbooked(desk)}):
                await self._node.medicines.loose.book(item=code)
        missing = await desk.reading(table, compare)
        counts = await desk.reading(
            table, partial(_counts, lots=lots, differences=missing, day=day)
        )
        in_packs = lots.in_packs(day)
        bodies = [*lots.lines.bodies(), *(timed(desk, each, moment, in_packs) for each in counts)]
        lying = ((code, lot) for code, some in lots.lying.items() for lot in some if some[lot])
        far = _far_warnings(lots, missing)
        return StocktakeLoaded(
            receipt=await write_table(desk, STOCKTAKE, bodies, len(lots.amounts), warnings=far),
            items=len(lots.lines.new_items),
            lots=len(lots.amounts),
            differences=tuple(_differences(lots, missing)),
            not_counted=sum(each not in lots.amounts for each in lying),
            warnings=(*lots.warnings, *far * is_fact),
            left_out=left_out,
        )
