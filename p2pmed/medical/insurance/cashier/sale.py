"""A sale at the counter: its priced lines, and where the goods of each come from.

Rule: goods leave the stock with the receipt, unless the sale names the hand-over that it pays or
says that they have left. Nothing here writes, so a page can show a sale before it is signed.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import chain, repeat
from typing import TYPE_CHECKING

from p2pmed.errors import INPUT_ERRORS, Invalid, NotFound, P2pmedError
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place, validated_body
from p2pmed.medical.countries import country_of
from p2pmed.medical.insurance.cashier.counter import SoldGoods, SoldItem, scan_in
from p2pmed.medical.insurance.cashier.debts import RECENT_DAYS, Debts
from p2pmed.medical.insurance.cashier.follow_ups import sale_name
from p2pmed.medical.insurance.cashier.prices import UnitPrices, list_prices, pack_prices
from p2pmed.medical.insurance.cashier.receipts import ReceiptBook, Settlement, UnsignedReceipt
from p2pmed.medical.insurance.cashier.returned_goods import ReturnedGoods
from p2pmed.medical.insurance.cashier.rules import (
    SETTLED_BY,
    Method,
    PaidLine,
    ReceiptContent,
    ReceiptShare,
)
from p2pmed.medical.insurance.cashier.settlements import OpenHandOver
from p2pmed.medical.insurance.cashier.typed_lines import sold_line
from p2pmed.medical.insurance.cashier.unpaid_goods import (
    DispensedToday,
    EqualGoods,
    Units,
    UnpaidGoods,
    as_equal,
    moved_today,
)
from p2pmed.medical.insurance.cashier.visit_bill import spread
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.supply.drugs import PACK_TABLE, PackState, pack_key
from p2pmed.medical.supply.medicines import Medicine
from p2pmed.medical.supply.medicines.formulary import medicines_at
from p2pmed.medical.supply.prices import TEST_LANGUAGES, list_currency
from p2pmed.sentences import join_sentences, say, say_check, say_with_id
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext


def usual_currency(desk: Desk, book: ReceiptBook) -> str:
    """That of the price list, or else of today's last receipt or of the country; maybe empty."""
    rows = book.between(desk.days.begins_ms(desk.days.this_day()), 2**62)
    known = (
        list_currency(desk.state(), own_place(desk)),
        *(each.currency for each in book.opened(rows[-1:])),
    )
    return next(filter(None, known), "") or country_of(desk).currency


class SaleQuote(Redacted, kw_only=True):
    """What a sale would come to."""

    currency: str
    lines: Sequence[PaidLine]
    notes: Sequence[str]
    """The lots to hand over, and warnings about the stock."""
    refusal: P2pmedError | None
    """What speaks against its goods."""


class Sale:
    """One sale before it is signed. ``lines`` has its prices; ``unsigned`` decides on its goods."""

    def __init__(
        self,
        node: CashierContext,
        book: ReceiptBook,
        goods: SoldGoods,
        lines: Sequence[str],
        *,
        lots: Sequence[str] = (),
        currency: str = "",
    ) -> None:
        """Read and price lines of ``ITEM:QUANTITY:AMOUNT``. Raises ``Invalid``."""
        self._node, self._desk, self._book, self._goods = node, node.desk, book, goods
        typed = [[*map(str.strip, each.rsplit(":", 2)), "", ""][:3] for each in lines]
        scans = [scan_in(self._desk, each[0]) for each in typed]
        for parts, scan, lot in zip(typed, scans, chain(lots, repeat("")), strict=False):
            parts[0] = scan.gtin if scan else goods.listed_name(parts[0])
            parts[1] = goods.in_units(parts[0], parts[1], lot)
        self.currency, self.lines = self._priced(typed, currency.strip().upper())
        self._has_amount = [bool(parts[2]) for parts in typed]
        each_line = zip(typed, self.lines, chain(lots, repeat("")), scans, strict=False)
        self._items = {
            at: SoldItem(parts[0], line.quantity, lot, scan)
            for at, (parts, line, lot, scan) in enumerate(each_line)
        }
        """By position, the lines that pay no hand-over. A receipt names no secret item."""
        self._settles: list[Settlement] = []
        self._named: set[bytes] = set()
        self.to_do: list[str] = []
        """The hand-overs that it settles, or leaves open."""

    def _priced(self, typed: Sequence[Sequence[str]], currency: str) -> tuple[str, list[PaidLine]]:
        rows = list(medicines_at(self._desk.state(), own_place(self._desk)).values())
        found = [self._prices_of(each[0], rows) for each in typed]
        named = {currency} if currency else {each for _, prices in found for each in prices}
        named = named or {usual_currency(self._desk, self._book)} - {""}
        if len(named) != 1:
            raise Invalid.of("currency", "it is missing", hint="such as CNY (--currency)")
        currency = named.pop()
        return currency, [
            sold_line(number, parts, name, prices.get(currency), currency, rows)
            for number, (parts, (name, prices)) in enumerate(zip(typed, found, strict=True), 1)
        ]

    def _prices_of(self, item: str, rows: Sequence[Medicine]) -> tuple[str, UnitPrices]:
        """The price of a test or procedure may stand under its name in another language."""
        desk, book = self._desk, self._node.scheme.book
        name, prices = pack_prices(desk, book, item, rows)
        if prices or not (row := self._node.codes.catalogue().named(item, ("test", "service"))):
            return name, prices
        found = (list_prices(desk, book, row.name(each), ())[1] for each in TEST_LANGUAGES)
        return name, next(filter(None, found), prices)

    async def unsigned(
        self,
        method: Method,
        reference: str,
        *,
        pays: Sequence[bytes] = (),
        already_left: bool = False,
        new_sale: bool = False,
    ) -> UnsignedReceipt:
        """Build the receipt and its goods. Raises ``DispensedToday``, and as ``take``."""
        if already_left and new_sale:
            raise Invalid(say("choose either “new sale” or “already left the stock”, not both"))
        if pays:
            await self._pay({*pays})
        if already_left:
            self._goods.warn(self._items.values())
            await self._name_open_bills()
        else:
            if not new_sale and (equal := await self._equal_goods()):
                raise DispensedToday(equal)
            await self.take()
        patients = filter(self._node.patients.is_known, sorted(self._named))
        await self._node.reader.reading(lines=((each, Category.GENERAL) for each in patients))
        day, lines = self._desk.days.this_day(), tuple(self.lines)
        paid = validated_body(
            lambda: ReceiptContent(day, self.currency, method, reference, 0, True, lines)
        )
        sale = UnsignedReceipt(paid=paid, visit=self._goods.sale_name, settles=self._settles)
        return self._goods.with_receipt(sale)

    async def quote(self, *, already_left: bool) -> SaleQuote:
        """Its prices and lots as they would be signed now. Nothing is written."""
        refusal = None
        try:
            if not already_left:
                await self.take()
        except INPUT_ERRORS as error:
            refusal = error
        notes = self._goods.notes
        return SaleQuote(currency=self.currency, lines=self.lines, notes=notes, refusal=refusal)

    async def take(self) -> None:
        """Choose the lots that leave the shelf. Raises as ``SoldGoods.take``."""
        for at, item in self._items.items():
            bought = await self._goods.take(at, item)
            if not self._has_amount[at]:  # nobody pays the list price for donated units
                self.lines[at] = replace(self.lines[at], paid=round(self.lines[at].paid * bought))

    # --- goods that have left ---------------------------------------------------------------

    def _units(self, at: int) -> Units:
        return self._goods.counted(self._items[at].item, self._items[at].quantity)

    async def _unpaid(self, days: int = 1, *, of_visits: bool = False) -> UnpaidGoods:
        """The open hand-overs of the last ``days``, and maybe the unpaid goods of their visits."""
        debts = Debts(self._node, self._desk.days.this_day() - days + 1)
        found = list[OpenHandOver]()
        for bill in await debts.with_goods(of_visits=of_visits):
            payments = debts.bills.hand_overs[bill.visit]
            found += (*payments.open(bill), *(payments.of_visit(bill) if of_visits else ()))
        return UnpaidGoods(found, self._goods.counted)

    async def _pay(self, named: set[bytes]) -> None:
        """Settle each named hand-over by a line that equals it."""
        unpaid = await self._unpaid()
        if not named <= {each.line.record for each in unpaid.units}:
            unpaid = await self._unpaid(RECENT_DAYS)
        unpaid.units = {
            each: units
            for each, units in unpaid.units.items()
            if each.line.record in named and each.bill.currency in ("", self.currency)
        }
        if len(unpaid.units) < len(named):
            self._must_be_known(named)
            hint = say("take the payment on the patient's bill")
            raise Invalid.of(
                "pays", "that medicine was not handed out recently, or is paid already", hint=hint
            )
        for at in [*self._items]:
            if some := next(unpaid.equal(self._units(at)), None):
                self._settle(at, {each: unpaid.units.pop(each)[1] for each in some})
        if unpaid.units:
            hint = say("take the payment on the patient's bill")
            raise Invalid.of(
                "pays",
                "no item in this sale matches the medicine and quantity that were handed out",
                hint=hint,
            )

    def _must_be_known(self, named: set[bytes]) -> None:
        if not all(self._desk.find(e) or self._desk.find_held_back(e) for e in named):
            raise NotFound("no such record is here", field="pays")

    def _settle(self, at: int, units: dict[OpenHandOver, int]) -> None:
        item, line, first = self._items.pop(at).item, self.lines[at], next(iter(units))
        if not self._book.can_settle():
            self._stays_open(item, [first])
            return
        if not self._has_amount[at] and all(each.line.due is not None for each in units):
            # Its bill knows the price of its day, and which units were donated.
            due = sum(each.line.left for each in units)
            line = self.lines[at] = replace(line, due=due, paid=due)
        shares = [line.paid * each // sum(units.values()) for each in units.values()]
        for each, paid in zip(units, spread(line.paid, shares), strict=True):
            whole = line.due if len(units) == 1 else None
            own = PaidLine(each.line.item, each.line.name, each.line.quantity, None, 0, whole, paid)
            share = ReceiptShare(self.currency, own)
            self._settles.append(Settlement(secret=each.secret, settled=share))
        self.to_do.append(say("{0} is now paid on the bill of {1}.", item, self._whose(first)))

    async def _name_open_bills(self) -> None:
        """Goods that have left may stand on a bill, which this sale does not settle."""
        unpaid = await self._unpaid()
        for at, item in self._items.items():
            sold = self._units(at)
            if bills := [*unpaid.equal(sold)] or unpaid.of_product(sold[0]):
                self._stays_open(item.item, [some[0] for some in bills])

    def _stays_open(self, item: str, hand_overs: Sequence[OpenHandOver]) -> None:
        self.to_do.append(
            say_check(
                "CAREFUL: {0} is still unpaid on the bill of {1}. If this sale paid for "
                "it, open that bill, and press “It was paid before”.",
                item,
                join_sentences(", ", [*dict.fromkeys(map(self._whose, hand_overs))]),
            )
        )

    def _whose(self, hand_over: OpenHandOver) -> str:
        """The bill's name and id. The name would tell who got a restricted medicine."""
        bill = hand_over.bill
        if not (hand_over.line.name and bill.patient_name):
            return say("a patient")
        self._named.add(bill.patient)
        return say_with_id(bill.patient_name, bill.patient.hex()[:8], "{0} ({1})")

    async def _equal_goods(self) -> list[EqualGoods]:
        """What left today, is not paid, and equals a line."""
        sold = {at: self._units(at) for at, e in self._items.items() if self._may_have_left(e)}
        if not sold:
            return []
        loose, paid = self._node.medicines.loose, {each.secret for each in self._settles}
        await loose.refresh()
        # A visit's goods matter only where they would leave a stock twice, and bills are slow.
        of_visits = any(loose.may_have_given(*each) for each in sold.values())
        unpaid = await self._unpaid(of_visits=of_visits)
        unpaid.units = {e: units for e, units in unpaid.units.items() if e.secret not in paid}
        moved = moved_today(self._desk, loose.store.place)
        if any(each in moved for each in sold.values()):
            moved -= Counter(self._paid_without_goods())
        found = list[EqualGoods]()
        for at, units in sold.items():
            found += (as_equal(at + 1, some) for some in unpaid.equal(units))
            found += [EqualGoods(line=at + 1)] * (units in moved)
        return found

    def _may_have_left(self, item: SoldItem) -> bool:
        """A service has no goods, and a scanned pack that nobody has got is still here."""
        if item.scan and item.scan.serial:
            pack = PACK_TABLE.get(self._desk.state(), pack_key(item.scan.gtin, item.scan.serial))
            return pack is None or pack.state is PackState.DISPENSED
        return not self._goods.is_service(item.item)

    def _paid_without_goods(self) -> Iterator[Units]:
        """Yield the lines of today's sales that took money for goods which had left."""
        desk, book = self._desk, self._book
        for receipt, row in book.between(desk.days.begins_ms(desk.days.this_day()), 2**62):
            key = book.key_of(row)
            if row.body.visit != sale_name(key) or any(SETTLED_BY.scan(desk.state(), receipt)):
                continue
            for _, paid in book.standing([(receipt, row)]):
                goods = ReturnedGoods(self._node, key)
                lines = (e for at, e in enumerate(paid.lines) if e.item and not goods.has_goods(at))
                yield from (self._goods.counted(each.item, each.quantity) for each in lines)
