"""Computes the reorder list: each item's stock, monthly need and quantity to order.

It covers packs with serial numbers and goods without.

``drugs order``, ``medicines.orders`` and the stock table show these lines. The amounts come from
``usable.py``, the need from ``flows.py``, and the formula is that of ``drugs/order_proposal.py``.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from fractions import Fraction
from typing import TYPE_CHECKING

from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.drugs import OrderLine, full_months, to_order
from p2pmed.medical.supply.medicines import Medicine, pack_name
from p2pmed.medical.supply.products import product_of, singular_unit
from p2pmed.medical.supply.shops import facility_of, store_place
from p2pmed.medical.supply.stockbook.boxes import boxed_products
from p2pmed.medical.supply.stockbook.flows import (
    UNPACKED,
    own_sizes,
    pack_scales,
    recent_need,
    shelf_changes,
    with_joined,
)
from p2pmed.medical.supply.stockbook.own_packs import stock_item_at
from p2pmed.medical.supply.stockbook.queries import stock_item_of
from p2pmed.medical.supply.stockbook.undeducted_medicines import last_days
from p2pmed.medical.supply.stockbook.usable import NO_STOCK, usable_stock
from p2pmed.medical.supply.stockbook.views import first_days
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.lots.stock_deductions import LooseGoods
    from p2pmed.medical.supply.stockbook.flows import Change


class Orders:
    """Computes the lines of this store's reorder list from one pass over the stock book."""

    def __init__(self, desk: Desk, rows: Mapping[str, Medicine], loose: LooseGoods) -> None:
        self._desk, self._rows, self._loose = desk, rows, loose
        self._place, today = store_place(desk), desk.days.this_day()
        self._since, self._until = full_months(today)
        self._scales = pack_scales(desk)
        self._sizes = sizes = own_sizes(self._scales)
        self.stock = usable_stock(desk, loose.waiting(), "", sizes)  # that reads colleagues' notes
        self._undeducted = last_days(desk, self._since, today)
        changes, packed = shelf_changes(desk, "", loose.pending(), self._since, sizes)
        self._of_loose, self._of_packs = with_joined(_by_code(changes)), _by_code(packed)
        self._boxed = boxed_products(desk, self._place, [*self._of_packs, *self.stock.packs])

    def whole(self) -> list[OrderLine]:
        """Build the reorder list, in which a medicine's scanned packs join its loose goods.

        Packs keep a line of their own if their contents are not known in the same unit.
        """
        packs, lines = {each.gtin: each for each in self.packs()}, []
        for line in self.medicines():
            gtins = (gtin for gtin, each in self._boxed.items() if each.code == line.code)
            own = [packs.pop(e) for e in gtins if e in packs and self._adds_to(line, packs[e])]
            lines.append(self.joined([line, *own]) if own else line)
        return [*packs.values(), *lines]

    def packs(self) -> list[OrderLine]:
        """Build a reorder line for each product in serialised packs, the most urgent first.

        Products that were here, or are on their way, count too.
        """
        gtins = dict.fromkeys([*self._of_packs, *self.stock.packs])
        return sorted(map(self._of_product, gtins), key=lambda e: (not e.now, -e.order, e.gtin))

    def medicines(self) -> list[OrderLine]:
        """Build a reorder line for each unserialised medicine that was stocked or dispensed."""
        codes = [code for code in self._booked(shelved=False) if code in self._rows]
        unbooked = [code for code in self._undeducted if code in self._rows and code not in codes]
        if unbooked and self._loose.is_kept:
            packed = self._of_packs.keys()
            codes += (code for code in unbooked if packed.isdisjoint(self._rows[code].gtins))
        return [self._with_boxes(self._of_item(code)) for code in codes]

    def _with_boxes(self, line: OrderLine) -> OrderLine:
        """A medicine that is given by name from scanned boxes needs no order while those last."""
        if not _has_unpacked(self._of_loose.get(line.code, ())):
            return line
        gtins = (gtin for gtin, each in self._boxed.items() if each.code == line.code)
        packs = [*map(self._of_product, gtins)]
        whole = self.joined([line, *packs])
        # Their own lines order what is scanned out.
        ordered = sum(each.order for each in packs if self._adds_to(line, each))
        order, size = max(0, whole.order - ordered), self._box(line.code)
        now = whole.now and bool(order)
        return replace(line, order=order, packs=-(-order // size) if size else 0, now=now)

    def _adds_to(self, first: OrderLine, line: OrderLine) -> bool:
        """Whether a line is counted in the first line's unit."""
        return unit_of(line) == unit_of(first) or (bool(first.code) and line.gtin in self._scales)

    def supplies(self) -> list[OrderLine]:
        """Build a reorder line for each stocked item that is not on the medicine list."""
        return [self._of_item(e) for e in self._booked(shelved=True) if e not in self._rows]

    def joined(self, parts: Sequence[OrderLine]) -> OrderLine:
        """Merge the reorder lines of one medicine into a single line.

        The need is unknown unless all lines can be counted in the same unit.
        The need comes from all their movements at once: the shelf is empty only when all are.
        """
        first, use, empty, changes = parts[0], None, parts[0].empty_days, []
        if all(self._adds_to(first, each) for each in parts):
            changes = [one for each in parts for one in self._changes(each)]
            use, empty = self._need(changes, [each.code or each.gtin for each in parts])
        line = replace(
            first,
            stock=sum(each.stock for each in parts),
            barred=sum(each.barred for each in parts),
            coming=sum(each.coming for each in parts),
            empty_days=empty,
            not_deducted=any(each.not_deducted for each in parts),
        )
        return _with_order(self._at_least(line, changes), use, self._box(first.code))

    def _changes(self, line: OrderLine) -> Sequence[Change]:
        own = self._of_loose.get(line.code) if line.code else self._of_packs.get(line.gtin)
        return own or ()

    def _booked(self, *, shelved: bool) -> list[str]:
        days = first_days(self._desk, self._place, shelved=shelved)
        opened = (e for e, some in self._of_loose.items() if _has_unpacked(some))
        days = dict.fromkeys(opened, self._until) | days  # today's hand-overs are not booked yet
        return sorted(days, key=lambda code: (days[code], code))

    def _box(self, code: str) -> int:
        """How much is in the largest unit of a loose item; 0 if it has only one unit."""
        item = stock_item_at(self._desk, code) if code else None
        size = max(each.size for each in item.units) if item else 1
        return size if size > 1 else 0

    def _need(self, changes: Sequence[Change], codes: Iterable[str]) -> tuple[Fraction | None, int]:
        days = (self._undeducted[code] for code in codes if code in self._undeducted)
        return recent_need(changes, self._since, self._until - 1, max(days, default=None))

    def _of_item(self, code: str) -> OrderLine:
        item, row = stock_item_of(self._desk.state(), code), self._rows.get(code)
        return self._line(
            code=code,
            gtin=next(iter(row.gtins), "") if row else "",
            name=row.name if row else item.name if item else code,
            unit=self._unit(code),
            size=self._box(code),
        )

    def _unit(self, code: str) -> str:
        item, row = stock_item_of(self._desk.state(), code), self._rows.get(code)
        return item.units[0].one if item else row.unit.value if row else "piece"

    def _of_product(self, gtin: str) -> OrderLine:
        state = self._desk.state()
        product = product_of(state, gtin)
        unit, size = (product.unit, product.units or 1) if product else ("", 1)
        if gtin in self._sizes:
            unit, size = self._unit(self._scales[gtin][0]), self._sizes[gtin]
        return self._line(
            code="",
            gtin=gtin,
            name=pack_name(state, facility_of(self._place), gtin),
            unit=unit,
            size=size,
        )

    def _line(self, *, code: str, gtin: str, name: str, unit: str, size: int) -> OrderLine:
        key, changes = (code, self._of_loose) if code else (gtin, self._of_packs)
        there = (self.stock.loose if code else self.stock.packs).get(key, NO_STOCK)
        use, empty = self._need(changes.get(key, ()), [key])
        line = OrderLine(
            gtin=gtin,
            code=code,
            name=name,
            unit=unit,
            stock=there.usable,
            barred=there.barred,
            coming=there.coming,
            monthly=None,
            empty_days=empty,
            order=0,
            packs=0,
            now=False,
            not_deducted=use is None and key in self._undeducted,
        )
        return _with_order(self._at_least(line, changes.get(key, ())), use, size)

    def _at_least(self, line: OrderLine, changes: Sequence[Change]) -> OrderLine:
        """A missed deduction hides some use and some lack, so the book's figures are the least."""
        known = _with_order(line, self._need(changes, ())[0] if line.not_deducted else None, 0)
        return replace(line, monthly_at_least=known.monthly or 0, order_at_least=known.order)


def _has_unpacked(changes: Iterable[Change]) -> bool:
    return any(each.measure == UNPACKED for each in changes)


def unit_of(line: OrderLine) -> str:
    """Return the key by which order quantities are summed: their unit, else the product's GTIN.

    Packs of unknown size add up only within one GTIN.
    """
    return singular_unit(line.unit) or line.gtin


def _with_order(line: OrderLine, use: Fraction | None, size: int) -> OrderLine:
    """The line with a month's need and what to order, also in packs of ``size`` unless it is 0."""
    order, now = to_order(use, line.stock, line.coming) if use is not None else (0, False)
    return replace(
        line,
        monthly=None if use is None else round(use),
        order=order,
        packs=-(-order // size) if size else 0,
        now=now,
    )


def _by_code(changes: Iterable[tuple[str, str, Change]]) -> dict[str, list[Change]]:
    found: dict[str, list[Change]] = {}
    for code, _, change in changes:
        found.setdefault(code, []).append(change)
    return found
