"""The goods of a sale at the counter: they leave the shelf with its receipt.

Their numbers in the stock book are derived from the receipt's key. So each computer that opens the
receipt can put them back when it is cancelled, and no other member can tell what it sold.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from difflib import SequenceMatcher, get_close_matches
from fractions import Fraction
from functools import cached_property
from typing import TYPE_CHECKING, Final

from p2pmed.errors import INPUT_ERRORS, Conflict, Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.references import references
from p2pmed.identity.sealing import KEY_BYTES
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.insurance.cashier.follow_ups import sale_name
from p2pmed.medical.insurance.cashier.receipts import UnsignedReceipt
from p2pmed.medical.supply.drugs import (
    PackCode,
    is_device,
    lot_of_pack,
    pack_sale,
    packs_at,
    parse_scanned_pack,
)
from p2pmed.medical.supply.medicines import (
    Against,
    Medicine,
    Unit,
    donated_units,
    medicine_names_of,
    must_be_of_its_form,
    unit_in_medicine_name,
    units_in_pack,
)
from p2pmed.medical.supply.medicines.dosing.bottles import bottle_size
from p2pmed.medical.supply.medicines.formulary import (
    NAMES_MAX,
    as_item,
    fitting,
    is_supply,
    spelled_out,
)
from p2pmed.medical.supply.medicines.lots.counter_lots import (
    about_medicine,
    at_hand,
    barred,
    careful,
    checked_lots,
)
from p2pmed.medical.supply.medicines.lots.stock_deductions import (
    NUMBER_BYTES,
    Lots,
    StockDeductions,
    lowers_stock,
)
from p2pmed.medical.supply.medicines.table_import.known_products import KnownProducts
from p2pmed.medical.supply.prices import price_at, service_code
from p2pmed.medical.supply.stockbook import (
    MovementEndKind,
    StockItem,
    ask_about_amount,
    ask_about_lot,
    item_meant,
    lot_item,
    lots_to_give,
    read_quantity,
    stock_balances_at,
    stock_item_at,
    stock_items,
    stock_quantity_text,
    why_lot_unfit,
)
from p2pmed.medical.supply.typed_lots import typed_lot
from p2pmed.sentences import say, say_as, say_check
from p2pmed.values import Redacted, replace
from p2pmed.wire import cbor
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext

_ALL: Final = Fraction(1)
SLIP_RATIO: Final = 0.85
"""One letter too many or too few in a word of four."""


class SoldItem(Redacted):
    """One line of a sale."""

    item: str
    """A name or a GTIN."""
    quantity: int
    lot: str = ""
    scan: PackCode | None = None


class BelongsInRecord(Conflict):
    """A further item of a patient's bill is a medicine or a pack, which her record must have.

    No operation writes a record beside a receipt: every member would see whose the receipt is.
    """

    def __init__(self, goods: SoldItem) -> None:
        super().__init__(
            say("a medicine or a pack must be entered in the patient's record first"),
            hint=say("a nurse or pharmacist must hand it out; it then appears on the bill"),
        )
        self.goods = goods
        """A pack with its ``scan``, or a medicine's code with a count of its smallest unit."""


def scan_in(desk: Desk, text: str) -> PackCode | None:
    """Read a pack's code that has a lot or a serial number; ``None`` for anything else."""
    with suppress(*INPUT_ERRORS):
        code = parse_scanned_pack(desk, text)
        return code if code.serial or code.lot else None
    return None


class SoldGoods:
    """Collects what must be written with one receipt."""

    def __init__(
        self, node: CashierContext, *, is_answered: bool, buyer: bytes = b"", asks: bool = False
    ) -> None:
        """One that ``asks`` raises ``MoreThanBooked`` before it takes more than the book has."""
        self._may_question, self._is_on_bill = asks, bool(buyer)
        self._node, self._desk, self._loose = node, node.desk, node.medicines.loose
        self._key, self._is_answered = node.desk.entropy.token(KEY_BYTES), is_answered
        self._buyer = buyer if buyer and node.patients.is_known(buyer) else b""
        """The patient on whose bill they are, for a recall."""
        self._taken: StockDeductions = Counter()
        self._packs = set[tuple[str, str]]()
        self.drafts: list[Draft] = []
        self.rows: list[tuple[bytes, bytes]] = []
        self.notes: list[str] = []

    def with_receipt(self, sale: UnsignedReceipt) -> UnsignedReceipt:
        """Add to a receipt what takes its goods from the shelf."""
        return replace(sale, key=self._key, drafts=self.drafts, rows=self.rows)

    @property
    def sale_name(self) -> bytes:
        """What its receipt has in place of a visit's name, if it belongs to no bill."""
        return sale_name(self._key)

    def listed_name(self, name: str) -> str:
        """The list's name for a label with the same substances, strength and form."""
        if self._product(SoldItem(name, 1))[0]:
            return name
        label = self._known.finder.describe(name)
        # Beside "0.5 g x 20", a count may be of boxes or of tablets.
        is_whole = label.has_strength and label.form and not label.counts
        row = self._known.proposed(name, label, "", is_stock=True) if is_whole else None
        return row.name if row else name

    def counted(self, item: str, quantity: int) -> tuple[str, int]:
        """What is equal for the same goods, however they are named: a product and its units."""
        code, _, units = self._product(SoldItem(self.listed_name(item), quantity))
        name = item.zfill(14) if item.isdecimal() else item.casefold()
        return (code, units) if code and units else (name, quantity)

    def in_units(self, name: str, count: str, lot: str = "") -> str:
        """Turn a count such as ``2 boxes`` into the smallest unit. Raises ``Invalid``."""
        code, unit, _ = self._product(SoldItem(name, 1))
        if name.isdecimal() or not code or (item := self._item(code)) is None:
            return count
        units = 0
        if count[-1:].isalpha():
            item = item_meant(self._desk, item, count, lots_to_give(self._desk, code, lot))
            units = read_quantity(count, item)
        is_few = not units and len(count) < 2  # bottles are meant, and not millilitres
        if is_few and unit is Unit.ML and bottle_size(self._desk, code):
            raise Invalid(say("{0}: write the unit too, such as 1 bottle or 100 ml", name))
        return str(units or count)

    def is_service(self, name: str) -> bool:
        """Whether a name is that of a test or of priced care, and of no goods."""
        if self._product(SoldItem(name, 1))[0] or self._known.finder.describe(name).has_strength:
            return False
        is_listed = self._node.codes.catalogue().named(name, ("test", "service"))
        return bool(
            is_listed or price_at(self._desk, "", [service_code(name)], self._desk.now_ms())
        )

    async def take(self, at: int, line: SoldItem) -> Fraction:
        """Choose the lots of the line at a position, and return which part was not donated.

        Raises ``Invalid`` for a barred lot, ``MoreThanBooked`` and ``BelongsInRecord``.
        """
        await self._loose.refresh()
        name = line_name(self._key, at)
        if line.scan and (lot := lot_of_pack(self._desk, line.scan)):
            self._must_be_fit(line, line.scan.gtin, lot)
            await self._take_pack(name, line.scan, line.quantity)
            return _ALL
        return _ALL if self.is_service(line.item) else self._take_loose(name[:NUMBER_BYTES], line)

    def warn(self, lines: Iterable[SoldItem]) -> None:
        """Warn of barred lots among goods that were already handed over."""
        for line in lines:
            code, unit, count = self._product(line)
            if not code:  # a service
                continue
            lot, name = _lot(line), self._name(line)
            try:
                checked_lots(self._desk, self._loose, code, count, unit=unit, lot=lot, name=name)
            except Against as error:
                self.notes.append(careful(error.findings))

    async def _take_pack(self, name: bytes, pack: PackCode, quantity: int) -> None:
        if quantity != 1:
            hint = say(
                "leave the quantity empty; to sell part of a pack, pick the medicine by name"
            )
            raise Invalid(say("a scanned pack is sold whole, with a quantity of one"), hint=hint)
        if (pack.gtin, pack.serial) in self._packs:
            raise Invalid.of("packs", "one was scanned twice", hint="scan each pack once")
        if self._buyer:
            raise BelongsInRecord(SoldItem(pack.gtin, 1, scan=pack))
        self._packs.add((pack.gtin, pack.serial))
        self.drafts.append(await draft_of(self._node, pack_sale(self._node, name, pack), name))

    def _take_loose(self, number: bytes, line: SoldItem) -> Fraction:
        loose, lot, (code, unit, count) = self._loose, _lot(line), self._product(line)
        lying = loose.lying(loose.store, item=code).get(code) if code else None
        if lot:
            self._must_be_fit(line, code or line.item, lot)
        if code:
            if row := self._node.medicines.rows().get(code):
                must_be_of_its_form(line.item, row)
            self._must_need_no_record(SoldItem(code, count, lot))
        else:
            self._must_not_be_stocked(line.item)
        if not lying:
            self._ask_if_sold_out(code, count)
            self.notes += self._untaken(line, code) if loose.is_kept else []
            return _ALL
        lots, notes = checked_lots(
            *(self._desk, loose, code, count or 1),
            unit=unit,
            lot=lot,
            is_answered=self._is_answered,
            returned=self._taken,
            name=self._name(line),
        )
        self.notes += [*notes, *self._lot_notes(line, code, lots)]
        if not (count and lowers_stock(lots)):
            self.notes.append(_not_lowered(line))
            return _ALL
        self._ask_if_too_many(code, count, lots)
        self._taken.subtract({(loose.store, code, name): many for name, many in lots})
        day = self._desk.days.this_day()
        self.rows += loose.rows(
            number, code, lots, source=loose.store, day=day, patient=self._buyer
        )
        return _ALL - Fraction(donated_units(self._desk, loose.store, code, lots), count)

    def _lot_notes(self, line: SoldItem, code: str, lots: Lots) -> list[str]:
        """Name the lots to hand over. Of several, say how much is taken from each."""
        name, named = say_as("medicine", line.item), _named(lots)
        if len(named) < 2:
            return [say("{0}: lot {1}", name, each) for each in named if each]
        item = self._in_singles(code)
        parts = ((stock_quantity_text(item, many), lot) for lot, many in lots if lot and many)
        return [say("{0}: {1}", name, say("{0}, lot {1}", *each)) for each in parts]

    def _in_singles(self, code: str) -> StockItem | None:
        item = self._item(code)
        return item and replace(item, units=item.units[:1])

    def _item(self, code: str) -> StockItem | None:
        """A medicine that has only come in scanned boxes may have no name in the book yet."""
        row = self._node.medicines.rows().get(code)
        return stock_item_at(self._desk, code) or (as_item(row) if row else None)

    def _ask_if_sold_out(self, code: str, count: int) -> None:
        """Goods that the book has never had here sell without a question."""
        held = (
            stock_balances_at(self._desk.state(), self._loose.store.place, item=code)
            if code
            else ()
        )
        if any(each.end.kind is not MovementEndKind.WAY for each in held):
            self._ask_if_too_many(code, count, ())

    def _ask_if_too_many(self, code: str, count: int, lots: Lots) -> None:
        if self._may_question:
            there = at_hand(self._loose, code, lots, self._taken)
            hint = say("correct the number, or confirm it (--short)")
            if lots and not there:
                ask_about_lot(self._desk, self._loose.store, code, lots[0][0], hint)
            # Lots may have boxes of different sizes, so only one lot's amounts are told in boxes.
            named = _named(lots)
            item = lot_item(self._desk, code, named[0]) if len(named) == 1 else None
            ask_about_amount(item or self._in_singles(code), count, there, hint=hint)

    def _must_need_no_record(self, goods: SoldItem) -> None:
        row = self._node.medicines.rows().get(goods.item) if self._buyer else None
        if row is None or is_supply(row, self._known.tables):
            return
        if not any(is_device(self._desk.state(), each) for each in row.gtins):
            raise BelongsInRecord(goods)

    def _must_not_be_stocked(self, name: str) -> None:
        """Ask which product a name is, if one on the shelf may be meant: it may be recalled."""
        lying = self._loose.lying(self._loose.store)
        names = [each.name for each in self._alike(name) if each.code in lying]
        if names := names or self._misspelt(name, lying):
            said = say("{0}: it could be {1}", name, ", ".join(names[:NAMES_MAX]))
            hint = say(
                "pick the item from the list; for a service, choose to take only the "
                "payment (--already-left)"
            )
            if self._is_on_bill:
                hint = say("pick the item from the list; for a service, enter a price (--price)")
            field = "sold" if self._is_on_bill else "lines"
            raise Invalid(said, hint=hint, code="which-item", field=field)

    def _misspelt(self, name: str, codes: Iterable[str]) -> list[str]:
        """The goods of which a name is a slip of spelling. A known substance is no slip."""
        if self._known.finder.describe(name).substances:
            return []
        return [e.name for e in map(self._item, codes) if e and _is_slip_of(name, e.name)]

    def _alike(self, name: str) -> list[Medicine]:
        """The listed medicines that a name may mean. A test of a substance has no strength."""
        known, label = self._known, self._known.finder.describe(name)
        substances = label.substances if label.form or label.has_strength else frozenset()
        substances = substances or _substance_called(known, name)
        if label.has_strength and not substances:
            substances = _substance_called(known, re.split(r"\d", name)[0])
        same = (e for e in known.rows.values() if substances and {*e.ingredients} == substances)
        begun = (e for e in fitting(known.rows.values(), name) if _begins(e, name))
        proposed = known.proposed(name, label, "", is_stock=True)
        return [*dict.fromkeys(filter(None, (proposed, *begun, *same)))]

    @cached_property
    def _known(self) -> KnownProducts:
        return KnownProducts(self._desk)

    def _must_be_fit(self, line: SoldItem, code: str, lot: str) -> None:
        if why := why_lot_unfit(self._desk, code, lot):
            raise barred(about_medicine(self._name(line), say("Lot {0}. {1}", lot, why)))

    def _name(self, line: SoldItem) -> str:
        """A line's name as it was typed; for a bar code, the name of its item."""
        item = self._item(self._product(line)[0]) if line.item.isdecimal() else None
        return item.name if item else line.item

    def _product(self, line: SoldItem) -> tuple[str, str, int]:
        """A line's code in the stock book, its unit, and how many of that; 0 if nobody has said."""
        state, medicines, gtin = self._desk.state(), self._node.medicines, line.item.zfill(14)
        rows, called = medicines.rows().values(), line.item.casefold()
        coded = (
            *((e.code, e.gtins) for e in rows),
            *((e.item, e.gtins) for e in stock_items(state)),
        )
        if code := next((code for code, gtins in coded if gtin in (code, *gtins)), ""):
            row, units = medicines.rows().get(code), line.quantity * units_in_pack(self._desk, gtin)
            return code, row.unit if row else Unit.PIECE, units
        name = spelled_out([*rows], line.item)
        if row := medicines.row_of(name, unit_in_medicine_name(name)) or medicines.row_of(name):
            return row.code, row.unit, line.quantity
        named = (
            e.item for e in stock_items(state) if called in (e.item.casefold(), e.name.casefold())
        )
        return next(named, ""), Unit.PIECE, line.quantity

    def _untaken(self, line: SoldItem, code: str) -> list[str]:
        """Say that a line took nothing; only of goods is that a warning."""
        if code and self._loose.lying(
            replace(self._loose.store, kind=MovementEndKind.WAY), item=code
        ):
            text = say_check(
                "CAREFUL: {0} was not deducted from the stock, because it is listed as on its "
                "way here. Receive the delivery, and then count it.",
                line.item,
            )
            return [text]
        if self._is_stock(line, code):
            return [_not_lowered(line)]
        if self._buyer:  # a further item of a visit is usually a service
            return []
        return [say("{0} is not a stock item: nothing was deducted.", line.item)]

    def _is_stock(self, line: SoldItem, code: str) -> bool:
        """Whether somebody would expect the line to lower the stock, unlike a service's."""
        is_pack = any(each.gtin == line.item.zfill(14) for each in packs_at(self._desk, ""))
        is_medicine = (
            code or self._alike(line.item) or self._known.finder.describe(line.item).has_strength
        )
        return bool(is_pack or is_medicine)


async def draft_of(node: CashierContext, body: Wire, subject: bytes = b"") -> Draft:
    """A transaction that is written with a receipt, after all that it refers to."""
    return Draft(body=body, subject=subject, refs=await references(node, body, subject, ()))


def line_name(key: bytes, line: int) -> bytes:
    """What the stock book and the ledger of packs call the goods of a receipt's line."""
    return labelled_digest("booking", cbor.encode([key, line]))[:16]


def _substance_called(known: KnownProducts, name: str) -> frozenset[str]:
    """The substance that a name is, but for numbers and a slip of spelling."""
    codes = {e.casefold(): code for code, row in known.tables.items() for e in (code, *row.names)}
    text = "".join(each for each in name.casefold() if not each.isdecimal()).strip()
    return frozenset(codes[each] for each in get_close_matches(text, codes, n=1, cutoff=0.88))


def _is_slip_of(typed: str, name: str) -> bool:
    """Only the words that differ are compared: most names end alike. Sizes must be equal."""
    one, other = (re.findall(r"[^\W\d]+", each.casefold()) for each in (typed, name))
    own = "".join(e for e in one if e not in other), "".join(e for e in other if e not in one)
    has_size = re.findall(r"\d+", typed) == re.findall(r"\d+", name)
    return has_size and SequenceMatcher(None, *own).ratio() >= SLIP_RATIO


def _begins(row: Medicine, name: str) -> bool:
    """The fee for an "injection" is no medicine, though many names have that word."""
    return any(each.casefold().startswith(name.casefold()) for each in medicine_names_of(row))


def _named(lots: Lots) -> list[str]:
    """The lots to hand over, without the further ones that a box may be of."""
    return [name for name, many in lots if many] or [name for name, _ in lots[:1]]


def _lot(line: SoldItem) -> str:
    return typed_lot(line.lot) or (line.scan.lot if line.scan else "")


def _not_lowered(line: SoldItem) -> str:
    return say_check(
        "CAREFUL: {0} was not deducted from the stock. Use its name in the stock list, or scan "
        "its pack.",
        line.item,
    )
