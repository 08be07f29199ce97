"""``node.prices``: list prices, what was paid, and a price compared before anybody pays."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Annotated, Any, Final, TypeAlias

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.answers import Written
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.columns import (
    column_lines,
    device_text,
    local_iso_time,
    money_text,
    verdict_lines,
)
from p2pmed.functions.desk import Desk, Device
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.published_loads import in_transactions, write_table
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, STOCK_ROLES
from p2pmed.functions.sheet_tables import LIST_CHARS_MAX
from p2pmed.functions.table_files import IgnoredContent, left_out_lines
from p2pmed.functions.typed_lookups import day_text, own_place, validated_body
from p2pmed.functions.typed_numbers import minor_units
from p2pmed.kinds.shown_things import Thing
from p2pmed.medical.countries import country_of
from p2pmed.medical.supply.drugs import look_up_pack, pack_thing, parse_scanned_pack, pedigree
from p2pmed.medical.supply.medicines import (
    ROWS_MAX,
    Medicine,
    MedicineList,
    Unit,
    pack_name,
    shared_answers,
)
from p2pmed.medical.supply.medicines.formulary import (
    MedicineIndex,
    medicines_at,
    spelled_out,
    twins_of,
    unlisted,
)
from p2pmed.medical.supply.medicines.table_import.table_products import Decided, decided
from p2pmed.medical.supply.prices.history import PRICES_SET, mistakes_before
from p2pmed.medical.supply.prices.price_comparison import (
    line_price,
    part_of,
    price_text,
    times_usual,
    usual,
)
from p2pmed.medical.supply.prices.rules import (
    PRICES_MAX,
    ListPrice,
    LoosePrice,
    LoosePrices,
    PaidPrice,
    PriceList,
    PriceMistake,
    in_oldest_form,
    list_currency,
    listed_price,
    loose_price,
    paid_at,
    paid_for,
    product_key,
    unit_gtin,
)
from p2pmed.medical.supply.prices.services import FEE_CODE, service_code
from p2pmed.medical.supply.prices.table_file import SHEET, loose_gtin, named_in, read_prices
from p2pmed.medical.supply.products import product_of
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.questions import QuestionState
from p2pmed.sentences import say, say_amount, say_check, say_count
from p2pmed.values import Moment, Value, replace
from p2pmed.wire.codec import Wire

__all__ = ["Chain", "Compared", "ListedPrices", "PriceSet", "Prices"]

PACK: Final = "09506000134352"
STEPS: Final = {
    "drug.commission": "taken in",
    "drug.ship": "sent",
    "drug.receive": "received",
    "drug.dispense": "handed out",
    "drug.part": "partly handed out",
}

Gtin: TypeAlias = Annotated[str, Says(help="the bar code number (GTIN), or a scan of the pack")]
Named: TypeAlias = Annotated[
    str, Says(help="the bar code number (GTIN), a scan, or a medicine on the list")
]
Money: TypeAlias = Annotated[str, Says(help="a pack's price, such as 250.00", limit=24)]
Currency: TypeAlias = Annotated[
    str, Says(help="such as CNY; the price list's currency if empty", limit=3)
]
Per: TypeAlias = Annotated[
    int, Says(help="how many tablets or other units the price is for", limit=100_000)
]


class ListedPrices(Written, kw_only=True):
    """Prices that were published."""

    prices: int
    """How many prices were published."""
    left_out: IgnoredContent | None = None
    unknown_places: tuple[str, ...] = ()
    """No device that is known here stands in them."""
    overruled: int = 0
    """Lines that do not count: an earlier one prices their product for that place and day."""


class PriceSet(Written, kw_only=True):
    """A price that was set."""

    to_do: tuple[str, ...] = ()
    """After a mistake: which price it has replaced, and where the paid bills are listed."""


class Compared(Value, kw_only=True):
    """A price beside the listed and the usual one, in minor units."""

    gtin: str
    name: str
    """The product's or medicine's name."""
    amount: int
    """The price that was asked about."""
    currency: str
    listed: int | None
    """What it may cost here today."""
    until: str
    """The last day of that price; empty: until another holds."""
    usual: int | None
    """The median of what was paid; ``None`` if fewer than five prices are known."""
    times: str
    """How many times the usual price, if that is unusual."""
    part: int | None
    """What the quantity that was asked for costs."""
    good: bool
    """Neither over the list nor unusual."""
    unit: str = ""
    """What the price is for, such as ``tablet``; empty for a pack."""
    per: int = 1
    """For how many of that unit the amounts are."""


class Link(Value, kw_only=True):
    """One step of a pack, and what was paid then."""

    what: str
    """What was done with the pack."""
    by: Device | None
    at: Moment | None
    """When it was done."""
    amount: int | None
    """What was paid, in minor units."""
    currency: str


class Chain(Value, kw_only=True):
    """What a pack cost on its way."""

    gtin: str
    serial: str
    links: tuple[Link, ...]
    record_incomplete: bool = False
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""


def prices_shown(desk: Desk, gtin: str, serial: str = "") -> Thing:
    """A pack's prices as the county is asked about them."""
    code = parse_scanned_pack(desk, gtin, serial=serial, needed=("serial",))
    return replace(pack_thing(desk, code), topic="prices")


def look_up_prices(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """At a county: a pack by GTIN and serial, and what was paid at each of its steps."""
    look_up_pack(lookup, arguments)
    gtin, serial = (each.decode() for each in arguments)
    for step in pedigree(lookup.unrecorded, gtin, serial):
        paid_at(lookup.state, gtin, step)


def _published(answer: Mapping[str, Any]) -> list[str]:
    lines = [say_count(answer["prices"], "price"), *left_out_lines(answer)]
    if overruled := answer.get("overruled"):
        lines.append(
            say_check("CAREFUL: duplicate prices for a product, which are ignored: {0}", overruled)
        )
    if answer.get("unknown_places"):
        named = ", ".join(answer["unknown_places"])
        lines.append(say_check("CAREFUL: no computer is known at {0}; check the spelling", named))
    return [*lines, *verdict_lines(answer)]


def _set_lines(answer: Mapping[str, Any]) -> list[str]:
    return [*answer["to_do"], *verdict_lines(answer)]


def _price_of(per: int, price: LoosePrice) -> str:
    """Word a price for as many units as were typed, if that is a whole amount."""
    amount = price.of_one * per
    if per == 1 or amount.denominator != 1:
        return price_text(price.of_one, price.currency)
    return f"{money_text(amount.numerator, price.currency)} / {per}"


def _mistake_lines(mistakes: Sequence[PriceMistake], per: int) -> tuple[str, ...]:
    if not mistakes:
        return (say("There was no recent price to correct, so no bills were changed."),)
    wrong, right = mistakes[-1].wrong, mistakes[-1].right
    return (
        say(
            "Unpaid bills from {0} onwards now show {1} instead of {2}.",
            day_text(wrong.since),
            *(_price_of(per, each) for each in (right, wrong)),
        ),
        say("Cashiers can find bills paid at the wrong price under “Who has not paid”."),
    )


def compared_lines(answer: Mapping[str, Any]) -> list[str]:
    """A price beside the listed and the usual one."""
    currency, amount = answer["currency"], answer["amount"]
    name, price = answer["name"] or answer["gtin"], money_text(amount, currency)
    unit, per = answer.get("unit"), answer.get("per", 1)
    lines = [say("{0}: {1} a pack", name, price)]
    lines = (
        [
            say(
                "{0}: {1} is the price of {2}",
                name,
                price,
                say_amount(per, Unit(unit).word(per), " "),
            )
        ]
        if unit
        else lines
    )
    if answer["part"] is not None:
        lines.append(
            say("for the amount you asked about: {0}", money_text(answer["part"], currency))
        )
    listed = answer["listed"]
    if listed is None:
        lines.append(say("no list price is published for it here"))
    elif amount > listed:
        lines.append(
            say("ABOVE THE LIST PRICE: the most it may cost is {0}", money_text(listed, currency))
        )
    else:
        lines.append(say("within the list price of {0}", money_text(listed, currency)))
    if answer["times"]:
        lines.append(
            say("UNUSUAL: {0} times the usual price. Ask why before you pay", answer["times"])
        )
    return lines


def chain_lines(answer: Mapping[str, Any]) -> list[str]:
    """What a pack cost at each step."""
    rows = [
        (
            local_iso_time(row["at"]) if row["at"] else "?",
            say(row["what"]),
            say("by {0}", device_text(row["by"])),
            money_text(row["amount"], row["currency"])
            if row["amount"] is not None
            else say("price unknown"),
        )
        for row in answer["links"]
    ]
    return column_lines(rows, empty=say("this pack is unknown here"))


def _key(price: ListPrice | LoosePrice) -> tuple[str, str, int]:
    """Of two lines with one key, the first counts."""
    return product_key(price), price.place, price.since


def _terms(price: ListPrice | LoosePrice) -> tuple[object, ...]:
    return price.of_one, price.currency, price.until


def _only[T](kind: type[T], prices: Sequence[object]) -> list[T]:
    return [each for each in prices if isinstance(each, kind)]


class Prices:
    """``node.prices``: list prices of medicines, and what was paid along the supply chain."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(ADMIN_ROLES, example="prices.csv", words=_published)
    async def publish(
        self,
        table: Annotated[
            str,
            Says(
                form="table",
                sheet=SHEET,
                limit=LIST_CHARS_MAX,
                help="a table with the columns gtin, amount, currency, place, from, until",
            ),
        ],
    ) -> ListedPrices:
        """Publish the maximum prices of packs, by place and period; for an authority or a county.

        For a medicine of the list in place of a GTIN, it is the price of one tablet or other unit,
        or of as many as the column ``per_units`` says.
        """
        paths = [row.place.split("/") for _, row in MEMBER_TABLE.scan(self._desk.state())]
        places = {"/".join(parts[:end]) for parts in paths for end in range(len(parts) + 1)}
        self._desk.days.must_be_sure()
        products = decided()
        rows = [*({row.code: row for row in self._rows()} | products.new_rows).values()]
        found, left_out = await self._desk.reading(
            table, lambda desk: read_prices(desk, places, rows, table)
        )
        first = {_key(each): each for each in reversed(found)}
        return ListedPrices(
            receipt=await write_table(
                self._desk,
                SHEET,
                await self._bodies([*first.values()], products, table),
                len(found),
            ),
            prices=len(found),
            left_out=left_out,
            overruled=sum(_terms(first[_key(each)]) != _terms(each) for each in found),
            unknown_places=tuple(sorted({each.place for each in found} - places)),
        )

    async def _bodies(
        self, prices: Sequence[ListPrice | LoosePrice], products: Decided, table: str
    ) -> list[Wire]:
        """An earlier version's stock item with a line's very name keeps getting its price."""
        loose = {_key(each): each for each in prices if isinstance(each, LoosePrice)}
        priced = {each.code for each in loose.values()}
        again = (
            replace(e, code=row.code)
            for e in loose.values()
            for row in products.namesakes.get(e.code, ())
        )
        every = [*map(in_oldest_form, ({_key(each): each for each in again} | loose).values())]
        every += (each for each in prices if isinstance(each, ListPrice))
        cut = partial(self._desk.by_size, len(table), in_transactions)
        return [
            *await cut(PriceList, _only(ListPrice, every), PRICES_MAX),
            *await cut(LoosePrices, _only(LoosePrice, every), PRICES_MAX),
            *await cut(
                MedicineList,
                [e for code, e in products.new_rows.items() if code in priced],
                ROWS_MAX,
            ),
            *shared_answers.bodies_of(self._desk, products.answers),
        ]

    @act(ADMIN_ROLES, example=f"{PACK} 250.00", does="Save", words=_set_lines)
    async def set(
        self,
        medicine: Named,
        amount: Money,
        *,
        currency: Currency = "",
        per: Per = 1,
        mistake: Annotated[
            bool, Says(help="the last price was mistyped: correct unpaid bills too")
        ] = False,
    ) -> PriceSet:
        """Set or change one price, from today on, for this place and the facilities under it.

        Of a medicine that is named, it is the price of ``per`` tablets or other units.
        Earlier bills keep their price, unless that was a ``mistake``: then the unpaid ones get this
        one, and ``cashier.unpaid`` lists the paid ones.
        """
        desk, (gtin, row) = self._desk, self._product(medicine, per)
        desk.days.must_be_sure()
        money_of, day = self._currency(self._listed(gtin, row), currency), desk.days.this_day()
        terms = own_place(desk), minor_units(amount.strip(), money_of), money_of, day, 0
        price = (
            in_oldest_form(LoosePrice(row.code, per, *terms)) if row else ListPrice(gtin, *terms)
        )
        body = PriceList((price,)) if isinstance(price, ListPrice) else LoosePrices((price,))
        if not mistake:
            return PriceSet(receipt=await desk.submit(validated_body(lambda: body)))
        await desk.catch_up()
        await desk.views.refresh(PRICES_SET)
        codes = [each.code for each in twins_of(self._rows(), row)] if row else []
        mistakes = mistakes_before(desk, "" if row else gtin, codes, price)
        if mistakes and not desk.knows("price.mistake", 1):
            reported = say(
                "No price was set. You cannot correct a wrong price until all "
                "computers are updated. For now, set it as a new price, and type the "
                "right amount on each unpaid bill."
            )
            hint = "or update first: `p2pmed mesh status` shows which computers lack the update"
            raise Conflict(reported, hint=hint, code="older-rules")
        receipts = await desk.submit_all([validated_body(lambda: body), *mistakes])
        to_do = _mistake_lines(mistakes, per) if receipts[-1].verdict.applied else ()
        return PriceSet(receipt=receipts[-1], to_do=to_do)

    @act(ALL_STAFF, example=f"{PACK} 250.00 --quantity 21", words=compared_lines, good="good")
    def check(
        self,
        gtin: Named,
        amount: Money,
        *,
        currency: Currency = "",
        quantity: Annotated[int, Says(help="how many tablets or doses", limit=1_000_000)] = 0,
        per: Per = 1,
    ) -> Compared:
        """Check whether a price is right, before you pay.

        Of a medicine that is named, it is the price of ``per`` tablets or other units.
        """
        state, (key, row) = self._desk.state(), self._product(gtin, per)
        money_of = self._currency(listed := self._listed(key, row), currency)
        requested = minor_units(amount.strip(), money_of)
        known = [each.amount for each in paid_for(state, key) if each.currency == money_of]
        median, times = usual(known), times_usual(requested, known)
        units = product.units if (product := product_of(state, key)) else per * bool(row)
        if quantity and not units:
            raise Invalid.of("quantity", "the pack size is not known")
        may = line_price(listed.of_one, per) if listed and listed.currency == money_of else None
        return Compared(
            gtin=key,
            name=row.name if row else pack_name(state, own_place(self._desk), key),
            unit=row.unit.word(1) if row else "",
            per=per,
            amount=requested,
            currency=money_of,
            listed=may,
            until=day_text(listed.until - 1) if listed and listed.until else "",
            usual=round(median) if median is not None else None,
            times=f"{float(times):.3g}" if times else "",
            part=part_of(requested, units, quantity) if quantity else None,
            good=times is None and (may is None or requested <= may),
        )

    @act(STOCK_ROLES, example=f"{PACK} A0001 250.00")
    async def paid(
        self,
        gtin: Gtin,
        serial: Annotated[
            str | None, Says(help="the pack's serial number, unless the scan has it")
        ],
        amount: Money,
        *,
        currency: Currency = "",
    ) -> Written:
        """Record the price paid for a pack, by this facility or by a patient.

        It holds for all packs of the product that came together.
        """
        code = parse_scanned_pack(self._desk, gtin, serial=serial or "", needed=("serial",))
        steps = pedigree(self._desk.state(), code.gtin, code.serial)
        if not steps:
            raise NotFound("this pack is unknown here", hint="receive the pack into stock first")
        money_of = self._currency(self._listed(code.gtin, None), currency)
        body = validated_body(
            lambda: PaidPrice(
                gtin=code.gtin,
                link=steps[-1],
                amount=minor_units(amount.strip(), money_of),
                currency=money_of,
            )
        )
        return Written(receipt=await self._desk.submit(body))

    @act(ALL_STAFF, example=f"{PACK} A0001", words=chain_lines, shows=prices_shown)
    def chain(
        self,
        gtin: Gtin,
        serial: Annotated[str, Says(help="the pack's serial number, unless the scan has it")] = "",
    ) -> Chain:
        """Show what a pack cost at each step from its maker to the patient."""
        code = parse_scanned_pack(self._desk, gtin, serial=serial, needed=("serial",))
        with self._desk.asking.reading(prices_shown(self._desk, code.gtin, code.serial)) as as_of:
            steps = pedigree(self._desk.state(), code.gtin, code.serial)
            links = tuple(self._link(code.gtin, step) for step in steps)
        return Chain(
            gtin=code.gtin,
            serial=code.serial,
            links=links,
            record_incomplete=not as_of.is_current,
            as_of=as_of,
        )

    def _product(self, text: str, per: int) -> tuple[str, Medicine | None]:
        """The key of a pack's price; or of a named medicine's, with its row."""
        if service_code(text) == FEE_CODE:
            return unit_gtin(FEE_CODE), None
        rows = self._rows()
        row = named_in(MedicineIndex(rows), spelled_out(rows, text), text)
        if row is None and text[:1].isalpha() and not text.startswith("http"):
            raise unlisted(rows, text)
        if per < 1 or (per > 1 and row is None):
            raise Invalid.of(
                "per",
                "the number must be 1 or more, and can be used only for a medicine on the list",
            )
        return parse_scanned_pack(self._desk, loose_gtin(row) if row else text).gtin, row

    def _listed(self, gtin: str, row: Medicine | None) -> ListPrice | LoosePrice | None:
        """Today's price of a pack, or of a named medicine."""
        state, here = self._desk.state(), (own_place(self._desk), self._desk.days.this_day())
        if row is None:
            return listed_price(state, gtin, *here)
        return loose_price(state, (each.code for each in twins_of(self._rows(), row)), *here)

    def _rows(self) -> list[Medicine]:
        return list(medicines_at(self._desk.state(), own_place(self._desk)).values())

    def _link(self, gtin: str, step: bytes) -> Link:
        entry, paid = self._desk.find(step), paid_at(self._desk.state(), gtin, step)
        return Link(
            what=STEPS.get(entry.kind, self._desk.titled(entry.kind)) if entry else "unknown here",
            by=self._desk.describe(entry.author) if entry else None,
            at=Moment(entry.envelope.wall) if entry else None,
            amount=paid.amount if paid else None,
            currency=paid.currency if paid else "",
        )

    def _currency(self, listed: ListPrice | LoosePrice | None, typed: str) -> str:
        """As it was typed, or the price list's or country's. Raises ``Invalid`` without any."""
        desk = self._desk
        found = typed.strip().upper() or (listed or country_of(desk)).currency
        found = found or list_currency(desk.state(), own_place(desk), desk.days.this_day())
        if not found:
            raise Invalid.of("currency", "it is missing", hint="such as CNY (--currency)")
        return found
