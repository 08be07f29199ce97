"""A price list as people write it: CSV, a line for each price, with amounts such as 250.00."""

from __future__ import annotations

import re
from collections.abc import Collection
from contextlib import suppress
from decimal import ROUND_HALF_UP, Decimal
from functools import partial
from typing import Final

from p2pmed.errors import ConfigError, Invalid, InvalidTransaction
from p2pmed.functions.columns import DECIMALS
from p2pmed.functions.desk import Days, Desk
from p2pmed.functions.finding import calendar_day, own_place
from p2pmed.functions.importing.cells import Cells
from p2pmed.functions.importing.fields import SKIP
from p2pmed.functions.importing.mapping import Mapped, Row
from p2pmed.functions.importing.spellings import respell
from p2pmed.functions.sheet_tables import LIST_LINES_MAX, Sheet
from p2pmed.functions.table_files import LeftOut
from p2pmed.functions.typed_numbers import decimal_mark, decimal_meanings
from p2pmed.kinds.fields import check_types, gtin_check_digit
from p2pmed.medical.supply.medicines.listing import MedicineIndex, medicines_at, row_for
from p2pmed.medical.supply.medicines.quantities import Unit, unit_in
from p2pmed.medical.supply.medicines.rulebook.in_force import known_substances
from p2pmed.medical.supply.medicines.rules import NAME_CHARS_MAX, Medicine, MedicineList
from p2pmed.medical.supply.medicines.spare_columns import (
    add_strengths,
    ask_about_pack_prices,
    divide_pack_prices,
)
from p2pmed.medical.supply.prices.rules import ListPrice
from p2pmed.medical.supply.products import gtin_in
from p2pmed.sentences import say
from p2pmed.wire.hashing import digest


def _prepare(table: Mapped, listed: Collection[Medicine] = ()) -> None:
    index = MedicineIndex(listed if table.places[SKIP] else ())

    def unit_of(name: str) -> Unit | None:
        return next((row.unit for row in index.meant(name)), unit_in(name))

    if by_name := [e for e in table.rows if table.cell(e, "name") and not table.cell(e, "gtin")]:
        undivided = divide_pack_prices(table, by_name, unit_of)
        table.choices.settle()
        add_strengths(table, by_name)
        ask_about_pack_prices(table, undivided, unit_of)
        table.choices.settle()
    _offer_rounding(table)
    _ask_about_repeats(table)


def _offer_rounding(table: Mapped) -> None:
    """Offer to round prices such as 0.035 to the currency's smallest unit, but never to zero."""
    currencies = {table.cell(row, "currency").upper() for row in table.rows}
    step = Decimal(10) ** -max((DECIMALS.get(each, 2) for each in currencies), default=2)
    mark = decimal_mark(cells := [table.cell(row, "amount") for row in table.rows])
    # 15.000 may be fifteen thousand, unless a price such as 0.035 has as many decimals.
    exponents = {e[0].as_tuple().exponent for e in map(decimal_meanings, cells) if len(e) == 1}
    too_fine = {each for each in exponents if int(each) < step.adjusted()}

    def rounded(cell: str) -> str:
        meant = decimal_meanings(cell, mark)
        if len(meant) != 1 or meant[0].as_tuple().exponent not in too_fine:
            return cell
        price = (meant[0] / step).to_integral_value(ROUND_HALF_UP) * step
        is_readable = price == meant[0] and len(decimal_meanings(cell)) == 1
        return cell if is_readable or not price else f"{price:f}".replace(".", mark or ".")

    respell(table, "amount", "round", rounded)


def _ask_about_repeats(table: Mapped) -> None:
    """Ask before lines are left out that give a product a second price for one place and day."""
    first, repeats = dict[tuple[str, ...], Row](), list[tuple[Row, str]]()
    for row in table.rows:
        product = table.cell(row, "gtin") or table.cell(row, "name").casefold()
        earlier = first.setdefault(
            (product, table.cell(row, "place"), table.cell(row, "from")), row
        )
        if product and table.cell(earlier, "amount") != table.cell(row, "amount"):
            repeats.append((row, say("line {0} has another price for it", earlier.number)))
    table.ask_about("/repeats", repeats)


SHEET: Final[Sheet] = Sheet(
    vocabulary="prices",
    columns=("gtin", "amount", "currency", "place", "from", "until", "name"),
    needed=("gtin", "amount", "currency"),
    example="gtin,amount,currency,from\n09506000134352,250.00,CNY,2027-01-01\n",
    lines_max=LIST_LINES_MAX,
    prepare=_prepare,
    prepare_at=lambda desk: partial(
        _prepare, listed=medicines_at(desk.state(), own_place(desk)).values()
    ),
    amounts=("amount",),
    dates=("from", "until"),
    instead=(("gtin", "name"),),
    loaded_by="price.publish",
)


def loose_gtin(row: Medicine) -> str:
    """The key of the price of one tablet, or other unit: a GTIN of GS1's range for local use."""
    first = f"029{int.from_bytes(digest('stock', row.code.encode()), 'big') % 10**10:010}"
    return first + gtin_check_digit(first)


def named_in(listed: MedicineIndex, text: str, where: str) -> Medicine | None:
    """The medicine that ``text`` names in words. Raises ``ConfigError`` if several fit."""
    named = listed.meant(text) if any(map(str.isalpha, text)) else []
    if len(named) > 1:
        raise Invalid(
            say("{0}: it could be {1}", where, ", ".join(e.name for e in named)), field="gtin"
        )
    return named[0] if named else None


def _product_column(line: Cells) -> str:
    return "name" if line["name"] and not line["gtin"] else "gtin"


def _is_name(line: Cells) -> bool:
    return _product_column(line) == "name" or bool(re.search(r"[^\W\d]{4}", line["gtin"]))


def medicines_to_add(desk: Desk, listed: Collection[Medicine], text: str) -> list[Medicine]:
    """Rows for the names of a price list that the medicine list lacks.

    A name that no row can have, or whose code is taken, gets none: its line is refused later.
    """
    tables = known_substances(desk.state(), source := own_place(desk))
    names = (line[_product_column(line)] for line in SHEET.find(text).rows if _is_name(line))
    codes, found = {each.code for each in listed}, dict[str, Medicine]()
    index = MedicineIndex(listed)
    for name in (each for each in dict.fromkeys(names) if not index.meant(each)):
        with suppress(ConfigError, InvalidTransaction):
            row = row_for(name, tables, source=source)
            check_types(MedicineList(medicines=(row,)))
            if row.code not in codes:
                found.setdefault(row.code, row)
    return list(found.values())


def read_prices(
    desk: Desk, places: Collection[str], listed: Collection[Medicine], text: str
) -> tuple[tuple[ListPrice, ...], LeftOut]:
    """Parse a price table, and report the skipped rows too.

    Raises ``ConfigError``, which names the line.
    """
    return SHEET.read(text, partial(_read_price, desk.days, places, MedicineIndex(listed)))


def _read_price(
    days: Days, places: Collection[str], listed: MedicineIndex, line: Cells
) -> ListPrice:
    """Without a first day it holds from today. A place is spelled as in ``places``.

    In place of a GTIN may stand a ``listed`` medicine.
    """
    column = _product_column(line)
    row = named_in(listed, line[column], line.where)
    if row is None and _is_name(line):
        if len(line[column]) > NAME_CHARS_MAX:
            raise Invalid(
                say("{0}: longer than {1} characters", column, NAME_CHARS_MAX), field=column
            )
        said = say("no medicine of the list is called {0}", repr(line[column][:60]))
        raise Invalid(said, hint="write its GTIN, or its name as the list has it", field=column)
    place = "/".join(filter(None, map(str.strip, line["place"].split("/"))))
    alike = {each for each in places if each.casefold() == place.casefold()}
    price = ListPrice(
        gtin=loose_gtin(row) if row else gtin_in(line["gtin"], line.where),
        place=alike.pop() if len(alike) == 1 else place,
        amount=line.amount("amount", needed=True) or 0,
        currency=line.currency,
        since=calendar_day(days, line["from"], "from") if line["from"] else days.this_day(),
        until=calendar_day(days, line["until"], "until") + 1 if line["until"] else 0,
    )
    if price.fault:
        raise Invalid(say("{0}: it ends before it begins", line.where))
    return price
