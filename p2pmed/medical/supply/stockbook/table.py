"""The stock as one table: of each item the amount, its first expiry, and how long it will last."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from decimal import ROUND_DOWN, Decimal
from typing import TYPE_CHECKING, Final, Protocol

import msgspec

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.supply.drugs import MONTH_DAYS, OrderLine, ShelfLot, full_months
from p2pmed.medical.supply.medicines import Medicine
from p2pmed.medical.supply.medicines.formulary import name_in
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.answers import ON_ITS_WAY, Low, Lying
from p2pmed.medical.supply.stockbook.norms import stock_norm_value
from p2pmed.medical.supply.stockbook.orders import Orders, unit_of
from p2pmed.medical.supply.stockbook.own_packs import stock_item_at
from p2pmed.medical.supply.stockbook.quantities import in_unit, read_unit, stock_quantity_text
from p2pmed.medical.supply.stockbook.rules import StockItem
from p2pmed.medical.supply.stockbook.undeducted_medicines import last_days
from p2pmed.medical.supply.stockbook.usable import UsableStock
from p2pmed.medical.supply.stockbook.views import first_days
from p2pmed.sentences import say_amount
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.supply.drugs import Drugs
    from p2pmed.medical.supply.medicines.service import Medicines
    from p2pmed.medical.supply.stockbook.service import Stockbook

    class _TableContext(Records, Protocol):
        drugs: Drugs
        medicines: Medicines
        stockbook: Stockbook


TENTH: Final = Decimal("0.1")


class StockLine(Value, kw_only=True):
    """One item, loose, in packs with serial numbers, or both. Amounts are in words."""

    code: str
    """Its code in the stock book, or its GTIN."""
    gtins: tuple[str, ...]
    """Of its packs with serial numbers."""
    name: str
    figures: OrderLine
    amount: str
    """What may be given."""
    barred: str
    coming: str
    monthly: str
    order: str
    """Each of these four is empty if there is none, or if it is unknown."""
    months: Decimal | None
    """How long the amount lasts; ``None`` if that is unknown, or none is used."""
    expiry: str
    """The first last day among the lots that may be given."""
    expires_soon: bool
    to_count: bool
    """The book's amount is in doubt."""
    never_received: bool
    """It was given, and the book has no delivery of it: its amount is unknown."""
    low: Low | None
    lots: tuple[Lying, ...]
    packs: tuple[ShelfLot, ...]
    monthly_at_least: str = ""
    order_at_least: str = ""

    @property
    def is_uncounted(self) -> bool:
        """Whether some was given without lowering the stock, and no count has settled that."""
        is_counted = any(each.counted for each in self.lots) and not self.to_count
        return self.figures.not_deducted and not is_counted


def stock_table(node: _TableContext, language: str) -> list[StockLine]:
    """A line for each item that this place has, had or gave, by its name in a language."""
    desk, state, rows = node.desk, node.state(), node.medicines.rows()
    stocks, lying, packed = node.stockbook.show(), defaultdict(list), defaultdict(list)
    for lot in (each for each in stocks.lying if each.at != ON_ITS_WAY):
        lying[lot.code].append(lot)
    for pack in node.drugs.stock().lots:
        packed[pack.gtin].append(pack)
    low, by_name = {each.code: each for each in stocks.low}, {e.name: e for e in rows.values()}
    soon = day_text(desk.days.this_day() + stock_norm_value(state, "stock.soon-days"))
    orders = Orders(desk, rows, node.medicines.loose)
    found, unsure = [], _undeducted_days(desk)
    booked = first_days(desk, store_place(desk), shelved=False)
    for parts in _by_medicine((*orders.packs(), *orders.medicines(), *orders.supplies()), rows):
        code, gtins = parts[0].code or parts[0].gtin, [e.gtin for e in parts if not e.code]
        item = stock_item_at(desk, code) if parts[0].code else None
        each = orders.joined(parts) if parts[1:] else parts[0]
        row = rows.get(each.code) or by_name.get(each.name)
        lots, packs = lying[each.code], [pack for gtin in gtins for pack in packed[gtin]]
        expiry = _first_expiry(orders.stock, parts)
        to_count = any(lot.to_count for lot in lots) or unsure.get(code, "") > _counted(lots)
        line = StockLine(
            code=code,
            gtins=tuple(gtins),
            name=name_in(row, language) if row else each.name or code,
            figures=each,
            amount=_sum(item, ((e, e.stock) for e in parts)) or _in_words(each, item, 0),
            barred=_sum(item, ((e, e.barred) for e in parts)),
            coming=_sum(item, ((e, e.coming) for e in parts)),
            monthly=_in_words(each, item, each.monthly) if each.monthly else "",
            order=_ordered(each, item) if each.order and not to_count else "",
            months=None
            if to_count
            else months_left(_in_time(desk, orders.stock, parts, each), each.monthly),
            expiry=expiry,
            expires_soon=bool(expiry) and expiry < soon,
            to_count=to_count,
            never_received=not gtins and code not in booked,
            low=low.get(code),
            lots=tuple(lots),
            packs=tuple(packs),
        )
        found.append(_with_least(line, item))
    return sorted(found, key=lambda line: (line.name.casefold(), line.code))


def _with_least(line: StockLine, item: StockItem | None) -> StockLine:
    figures = line.figures
    least = figures.monthly_at_least, figures.order_at_least
    monthly, order = (_in_words(figures, item, each) if each else "" for each in least)
    if any(lot.to_count for lot in line.lots):  # the book may lack a delivery
        order = ""
    return msgspec.structs.replace(line, monthly_at_least=monthly, order_at_least=order)


def _by_medicine(lines: Sequence[OrderLine], rows: Mapping[str, Medicine]) -> list[list[OrderLine]]:
    """The lines of each item: its loose goods first, then its packs of each GTIN."""
    codes = {gtin: row.code for row in rows.values() for gtin in row.gtins}
    found = defaultdict(list)
    for each in sorted(lines, key=lambda each: (not each.code, each.gtin)):
        found[each.code or codes.get(each.gtin, each.gtin)].append(each)
    return [*found.values()]


def _sum(item: StockItem | None, amounts: Iterable[tuple[OrderLine, int]]) -> str:
    """In words, unit by unit; empty if there is none."""
    sums = dict[str, tuple[OrderLine, int]]()
    for line, quantity in amounts:
        first, before = sums.get(unit_of(line), (line, 0))
        sums[unit_of(line)] = first, before + quantity
    return join_parts(" + ", (_in_words(line, item, many) for line, many in sums.values() if many))


def _in_time(desk: Desk, stock: UsableStock, parts: Iterable[OrderLine], whole: OrderLine) -> int:
    """The part of an item's stock that its monthly use takes before it expires."""
    alike = (each for each in parts if unit_of(each) == unit_of(whole))
    own = (stock.loose.get(e.code) if e.code else stock.packs.get(e.gtin) for e in alike)
    used = lost = 0
    for last, quantity in sorted(lot for each in own if each for lot in each.by_expiry):
        most = (whole.monthly or 0) * (last + 1 - desk.days.this_day()) // MONTH_DAYS
        taken = max(0, min(quantity, most - used))
        used, lost = used + taken, lost + quantity - taken
    return max(0, whole.stock - lost)


def months_left(stock: int, monthly: int | None) -> Decimal | None:
    """Rounded down to a tenth, so that it promises no more than there is."""
    return (Decimal(stock) / monthly).quantize(TENTH, ROUND_DOWN) if monthly else None


def _undeducted_days(desk: Desk) -> dict[str, str]:
    """By loose item, the last day on which it lay here and was given without lowering the stock."""
    today, begun = desk.days.this_day(), first_days(desk, store_place(desk), shelved=True)
    days = last_days(desk, full_months(today)[0], today)
    return {code: day_text(day) for code, day in days.items() if day >= begun.get(code, day + 1)}


def _counted(lots: Sequence[Lying]) -> str:
    """The day of the last count; an item of which nothing is left needs none."""
    return max((each.counted or "" for each in lots), default="9999")


def _first_expiry(stock: UsableStock, parts: Iterable[OrderLine]) -> str:
    """The earliest last day of use among the lots that may be given; empty if none has one."""
    own = (stock.loose.get(e.code) if e.code else stock.packs.get(e.gtin) for e in parts)
    days = [day for each in own if each for day, _ in each.by_expiry]
    return day_text(min(days)) if days else ""


def _in_words(line: OrderLine, item: StockItem | None, quantity: int) -> str:
    """In the smallest unit alone."""
    if line.code:
        return stock_quantity_text(
            item and msgspec.structs.replace(item, units=item.units[:1]), quantity
        )
    return in_unit(quantity, line.unit)


def _ordered(line: OrderLine, item: StockItem | None) -> str:
    """In whole packs, where it comes in any; for loose goods also with what these hold."""
    if not line.packs:
        return _in_words(line, item, line.order)
    unit = max(item.units, key=lambda each: each.size) if item else read_unit("pack")
    if item and line.code:
        return stock_quantity_text(item, line.packs * unit.size)
    return say_amount(line.packs, unit.one if line.packs == 1 else unit.many)
