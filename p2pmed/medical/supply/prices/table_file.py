"""A price list as people write it: CSV, a line for each price, with amounts such as 250.00."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable
from decimal import Decimal
from fractions import Fraction
from functools import partial
from typing import Final

from p2pmed.errors import Denied, Invalid
from p2pmed.functions.columns import DECIMALS
from p2pmed.functions.desk import Days, Desk
from p2pmed.functions.importing.cells import RowCells, read_each
from p2pmed.functions.importing.column_mapping import TITLE, MappedSheet, SheetRow
from p2pmed.functions.sheet_tables import LIST_LINES_MAX, Sheet
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.functions.typed_lookups import parse_clinic_date
from p2pmed.functions.typed_numbers import decimal_meanings
from p2pmed.medical.supply.medicines import (
    NAME_CHARS_MAX,
    Medicine,
    must_be_of_its_form,
    refuse_unread_packs,
    unit_in_medicine_name,
)
from p2pmed.medical.supply.medicines.formulary import MedicineIndex, without_twins
from p2pmed.medical.supply.medicines.table_import.known_products import KnownProducts
from p2pmed.medical.supply.medicines.table_import.table_products import (
    PACK_MAX,
    LineKind,
    ProductStep,
    TableOf,
    accept_unneeded,
)
from p2pmed.medical.supply.prices.rules import KINDS, PER_MAX, ListPrice, LoosePrice, unit_gtin
from p2pmed.medical.supply.prices.services import FEE_CODE, is_service, service_code
from p2pmed.medical.supply.products import gtin_in
from p2pmed.mesh.colleagues import has_role_for
from p2pmed.sentences import say

_OF_SEVERAL: Final = {
    "highest": say("Use the highest price"),
    "lowest": say("Use the lowest price"),
}
_HEADING: Final = re.compile(r"(?:[\d.]+[.、)] ?)?\D+")
_WORD: Final = re.compile(r"[^\W\d]{4}")


def _prepare(table: MappedSheet, known: KnownProducts | None = None) -> None:
    if known:
        table.drop(partial(_is_heading, table, known), TITLE)
        _code_services(table, known)
        _move_unlisted_names(table, known)
    by_name = [e for e in table.rows if table.cell(e, "name") and not table.cell(e, "gtin")]
    lines = ProductStep(table, known, TableOf.PRICES).run(by_name) if known else []
    if any(each.size > 1 for each in lines) and not table.places["per_units"]:
        table.add_column("per_units")
    for line in lines:
        _rewrite(table, line, known)
    _ask_about_repeats(table)
    accept_unneeded(table)


def _must_set_prices(desk: Desk) -> None:
    kind = next(each for each in KINDS if each.name == "price.list")
    if not has_role_for(desk.state(), desk.key, kind):
        raise Denied(
            "only the county, or the first computer of the network, may load prices",
            hint="send the file there",
        )


def _is_heading(table: MappedSheet, known: KnownProducts, row: SheetRow) -> bool:
    """A section's title stands alone in its line, and names no product or strength."""
    own = (e for key, e in zip(table.keys, row.cells, strict=False) if not key.endswith("/all"))
    text, *others = [*dict.fromkeys(filter(None, own))] or [""]
    if others or table.cell(row, "amount") or not _HEADING.fullmatch(text):
        return False
    return not (known.called(text) or known.finder.describe(text).substances)


def _code_services(table: MappedSheet, known: KnownProducts) -> None:
    """Give each service its own code, so that it is not taken for a new medicine."""
    for row in table.rows:
        name = table.cell(row, "gtin") or table.cell(row, "name")
        is_goods = name.isdecimal() or (known.called(name) and service_code(name) != FEE_CODE)
        if name and not is_goods and is_service(name, row.cells):
            if not table.places["gtin"]:
                table.add_column("gtin")
            row.cells[table.places["gtin"][0]] = unit_gtin(service_code(name))


def _move_unlisted_names(table: MappedSheet, known: KnownProducts) -> None:
    """A name may stand in place of the GTIN. One that no list has can become a new product too."""
    named = (e for e in table.rows if _WORD.search(table.cell(e, "gtin")))
    rows = [each for each in named if not known.named(table.cell(each, "gtin"))]
    for row in rows if table.choices.chosen.get("/unlisted") == "yes" else ():
        if not table.places["name"]:
            table.add_column("name")
        name_at, gtin_at = table.columns("name", "gtin")
        row.cells[name_at], row.cells[gtin_at] = row.cells[gtin_at], ""


def _rewrite(table: MappedSheet, line: LineKind, known: KnownProducts | None) -> None:
    """Name the product so that it means no other, and say for how many the amount is."""
    assert known is not None
    assert line.product is not None
    row = line.product
    is_plain = row.code in known.rows and without_twins(known.called(row.name)) == [row]
    is_plain |= row.code not in known.rows and not known.called(row.name)
    for each in line.rows:
        each.cells[table.places["name"][0]] = row.name if is_plain else row.code
        if line.size > 1 and not table.cell(each, "per_units"):
            each.cells[table.places["per_units"][0]] = str(line.size)


def _fine_exponents(cells: Iterable[str]) -> set[int]:
    """The numbers of decimals, negated, that a table's prices surely have.

    15.000 may be fifteen thousand, unless a price such as 0.035 has as many decimals.
    """
    plain = (e[0].as_tuple().exponent for e in map(decimal_meanings, cells) if len(e) == 1)
    return {int(each) for each in plain if int(each) < 0}


def _ask_about_repeats(table: MappedSheet) -> None:
    """Ask which price counts, if a product has several for one place and day."""
    first, repeats = dict[tuple[str, ...], SheetRow](), list[tuple[SheetRow, str]]()
    for row in table.rows:
        earlier = first.setdefault(key := _priced(table, row), row)
        if key[0] and _per_unit(table, earlier) != _per_unit(table, row):
            repeats.append(
                (row, say("line {0} has a different price for the same product", earlier.number))
            )
    table.choices.labels = {**table.choices.labels, **_OF_SEVERAL}
    if (answer := table.ask_about("/repeats", repeats, *_OF_SEVERAL)) in _OF_SEVERAL:
        _keep_one_price(table, max if answer == "highest" else min)


def _keep_one_price(table: MappedSheet, choose: Callable[[Iterable[Decimal]], Decimal]) -> None:
    """Of several makers' prices for one product, leave out all but the chosen one."""
    prices = defaultdict[tuple[str, ...], dict[int, Decimal]](dict)
    for row in table.rows:
        if isinstance(price := _per_unit(table, row), Decimal):
            prices[_priced(table, row)][row.number] = price
    gone = {n for some in prices.values() for n, e in some.items() if e != choose(some.values())}
    table.drop(lambda row: row.number in gone, say("you have left it out"))


def _priced(table: MappedSheet, row: SheetRow) -> tuple[str, ...]:
    """A line's product, place and first day."""
    product = table.cell(row, "gtin") or table.cell(row, "name").casefold()
    return product, table.cell(row, "place"), table.cell(row, "from")


def _per_unit(table: MappedSheet, row: SheetRow) -> object:
    """What a line's price is compared by: two packs of one product may cost the same a tablet."""
    cell, per = table.cell(row, "amount"), table.cell(row, "per_units") or "1"
    meant = decimal_meanings(cell)
    return meant[0] / int(per) if len(meant) == 1 and per.isdecimal() and int(per) else (cell, per)


SHEET: Final[Sheet] = Sheet(
    vocabulary="prices",
    columns=("gtin", "amount", "currency", "place", "from", "until", "name", "per_units"),
    needed=("gtin", "amount", "currency"),
    example="gtin,amount,currency,from\n09506000134352,250.00,CNY,2027-01-01\n",
    lines_max=LIST_LINES_MAX,
    prepare=_prepare,
    without_prepare=refuse_unread_packs,
    prepare_at=lambda desk: partial(_prepare, known=KnownProducts(desk)),
    amounts=("amount",),
    dates=("from", "until"),
    instead=(("gtin", "name"),),
    loaded_by="price.publish",
    must_be_allowed=_must_set_prices,
)


def loose_gtin(row: Medicine) -> str:
    """The key of the price of one tablet, or other unit: a GTIN of GS1's range for local use."""
    return unit_gtin(row.code)


def named_in(listed: MedicineIndex, text: str, where: str) -> Medicine | None:
    """The medicine that ``text`` names in words. Raises ``Invalid`` if several fit."""
    named = without_twins(listed.meant(text)) if any(map(str.isalpha, text)) else []
    named = [each for each in named if each.unit is unit_in_medicine_name(text)] or named
    if len(named) == 1:
        must_be_of_its_form(text, named[0])
    if len(named) > 1:
        raise Invalid(
            say("{0}: it could be {1}", where, ", ".join(e.name for e in named)), field="gtin"
        )
    return named[0] if named else None


def _product_column(line: RowCells) -> str:
    return "name" if line["name"] and not line["gtin"] else "gtin"


def _is_name(line: RowCells) -> bool:
    return _product_column(line) == "name" or bool(_WORD.search(line["gtin"]))


def read_prices(
    desk: Desk, places: Collection[str], listed: Collection[Medicine], text: str
) -> tuple[tuple[ListPrice | LoosePrice, ...], IgnoredContent]:
    """Parse a price table, and report the skipped rows too.

    Raises ``ConfigError``, which names the line.
    """
    table = SHEET.find(text)
    fine = _fine_exponents(row["amount"] for row in table.rows)
    read = partial(_read_price, desk.days, places, MedicineIndex(listed), fine)
    return tuple(read_each(table.rows, read)), table.left_out


def _read_price(
    days: Days,
    places: Collection[str],
    listed: MedicineIndex,
    fine: Collection[int],
    line: RowCells,
) -> ListPrice | LoosePrice:
    """Without a first day it holds from today. A place is spelled as in ``places``.

    In place of a GTIN may stand a ``listed`` medicine.
    """
    row = _medicine_of(listed, line)
    gtin = "" if row else gtin_in(line["gtin"], line.where)
    place = "/".join(filter(None, map(str.strip, line["place"].split("/"))))
    alike = {each for each in places if each.casefold() == place.casefold()}
    amount, per = _exactly(line, fine) if row else (line.amount("amount", needed=True) or 0, 1)
    terms = (
        alike.pop() if len(alike) == 1 else place,
        amount,
        line.currency,
        *_period(days, line),
    )
    price = LoosePrice(row.code, per, *terms) if row else ListPrice(gtin, *terms)
    if price.fault:
        raise Invalid(say("{0}: the end is before the start", line.where))
    return price


def _medicine_of(listed: MedicineIndex, line: RowCells) -> Medicine | None:
    """``None`` if the line is about a pack's GTIN."""
    column = _product_column(line)
    row = named_in(listed, line[column], line.where)
    if row is None and _is_name(line):
        if len(line[column]) > NAME_CHARS_MAX:
            raise Invalid(
                say("{0}: longer than {1} characters", column, NAME_CHARS_MAX), field=column
            )
        said = say("no medicine on the list is called {0}", repr(line[column][:60]))
        raise Invalid(
            said,
            hint="write its bar code number (GTIN), or its name as shown on the medicine list",
            field=column,
        )
    return row


def _period(days: Days, line: RowCells) -> tuple[int, int]:
    since = parse_clinic_date(days, line["from"], "from") if line["from"] else days.this_day()
    return since, parse_clinic_date(days, line["until"], "until") + 1 if line["until"] else 0


def _exactly(line: RowCells, fine: Collection[int]) -> tuple[int, int]:
    """A whole amount, and for how many units it is: 0.035 for one is 7 fen for two."""
    per, decimals = line.count("per_units"), DECIMALS.get(line.currency, 2)
    if per is not None and not 0 < per <= PACK_MAX:
        raise Invalid(say("{0}: not a whole number", "per_units"), field="per_units")
    meant = decimal_meanings(line["amount"], line.mark)
    exponent = int(meant[0].as_tuple().exponent) if len(meant) == 1 else 0
    if exponent not in fine or exponent >= -decimals or not 0 <= meant[0] < PACK_MAX:
        return line.amount("amount", needed=True) or 0, per or 1
    amount = (Fraction(meant[0]) * 10**decimals).limit_denominator(PER_MAX // PACK_MAX)
    return amount.numerator, amount.denominator * (per or 1)
