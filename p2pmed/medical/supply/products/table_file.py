"""Products as a table that people write: CSV, a line for each GTIN.

``gtin,name,unit,units,maker,keeping,stability,outside``; all after ``units`` may be missing.
``keeping`` and ``stability`` have several words with spaces between them. A wrong line names
itself, and nothing is taken then.
"""

from __future__ import annotations

import re
from typing import Final

from p2pmed.errors import Invalid, InvalidTransaction
from p2pmed.functions.importing.cells import RowCells
from p2pmed.functions.sheet_tables import LIST_LINES_MAX, Sheet
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.kinds.fields import check_gtin
from p2pmed.medical.countries import national_pack
from p2pmed.medical.supply.products.rows import KEEPING, Product, keeping_of, singular_unit
from p2pmed.medical.supply.products.stability import read_bands
from p2pmed.sentences import say
from p2pmed.wire.keyboards import ascii_form

OUTSIDE_DAYS_MIN: Final = 3
"""A label that allows less is not one for use outside the cold chain (WHO)."""
DIGITS: Final = 14
SHEET: Final[Sheet] = Sheet(
    vocabulary="products",
    columns=("gtin", "name", "unit", "units", "maker", "keeping", "stability", "outside"),
    needed=("gtin", "name", "unit", "units"),
    lines_max=LIST_LINES_MAX,
    example="gtin,name,unit,units,maker,keeping\n"
    "09506000134352,Amoxicillin 250 mg,tablet,100,Example,\n"
    "09506000134369,Hepatitis B vaccine,dose,10,Example,freeze-sensitive\n",
    loaded_by="product.publish",
)


def gtin_in(cell: str, where: str) -> str:
    """A cell's GTIN, with the zeros that a spreadsheet cuts. Raises ``Invalid``."""
    gtin = pack[0] if (pack := national_pack(cell)) else re.sub(r"[ '-]", "", ascii_form(cell))
    if re.fullmatch(r"\d([.,]\d+)?[Ee]\+?\d+", gtin):
        raise Invalid(
            say("{0}: gtin: the spreadsheet has shortened it to {1}", where, gtin[:20]),
            hint="format the column as Text and type the number again, or save the table as .xlsx",
        )
    try:
        check_gtin(gtin and gtin.rjust(DIGITS, "0"))
    except InvalidTransaction as error:
        raise Invalid(say("{0}: {1}", where, error), hint="compare it with the pack") from None
    return gtin.rjust(DIGITS, "0")


def read_products(text: str, maker: str = "") -> tuple[tuple[Product, ...], IgnoredContent]:
    """The products of a table; ``maker`` where a line names none. Raises ``Invalid``."""
    return SHEET.read(text, lambda line: _product(line.where, line, maker))


def _product(where: str, cells: RowCells, maker: str) -> Product:
    if not (units := whole_number(cells["units"], where)):
        raise Invalid(say("{0}: units must be a whole number: how many are in a pack?", where))
    product = Product(
        gtin=gtin_in(cells["gtin"], where),
        name=" ".join(cells["name"].split()),
        unit=singular_unit(cells["unit"].lower()),
        units=units,
        maker=cells["maker"] or maker,
        keeping=keeping_of(_keeping_words(cells["keeping"]), where),
        stability=read_bands(cells["stability"], where),
        outside_days=_outside(cells["outside"], where),
    )
    if product.fault:
        raise Invalid(say("{0}: {1}", where, product.fault), hint="compare it with the pack")
    if len(product.name) < len("ab"):
        raise Invalid(say("{0}: name is missing", where))
    return product


def _keeping_words(cell: str) -> list[str]:
    """``Freeze Sensitive`` is ``freeze-sensitive``."""
    text = " ".join(re.split(r"[\s,;_/+&|、]+", ascii_form(cell).lower()))
    for word in KEEPING:
        text = text.replace(word.replace("-", " "), word)
    return text.split()


def _outside(text: str, where: str) -> int:
    days = whole_number(text, where) or 0
    if text not in ("", "0") and days < OUTSIDE_DAYS_MIN:
        raise Invalid(
            say("{0}: outside: for how many days does the label allow up to 40 °C?", where),
            hint=say(
                "a whole number, at least {0}; leave empty if the label does not allow it",
                OUTSIDE_DAYS_MIN,
            ),
        )
    return days
