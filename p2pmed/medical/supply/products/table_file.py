"""Products as a table that people write: CSV, a line for each GTIN.

``gtin,name,unit,units,maker,keeping,stability,outside``; all after ``units`` may be missing.
``keeping`` and ``stability`` have several words with spaces between them. A wrong line names
itself, and nothing is taken then.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from p2pmed.errors import ConfigError, InvalidTransaction
from p2pmed.medical.supply.products.rows import (
    FREEZE_DRIED,
    FREEZE_SENSITIVE,
    HEAT_MARKED,
    KEPT_COLD,
    ORAL_POLIO,
    Product,
)
from p2pmed.medical.supply.products.stability import read_bands
from p2pmed.medical.table_files import read_table

__all__ = ["KEEPING", "keeping_of", "read_products"]

KEEPING: Final = (KEPT_COLD, FREEZE_SENSITIVE, FREEZE_DRIED, ORAL_POLIO, HEAT_MARKED)
NEEDED: Final = ("gtin", "name", "unit", "units")
COLUMNS: Final = (*NEEDED, "maker", "keeping", "stability", "outside")
OUTSIDE_DAYS_MIN: Final = 3
"""A label that allows less is not one for use outside the cold chain (WHO)."""
DIGITS: Final = 14


def read_products(text: str, maker: str = "") -> tuple[Product, ...]:
    """The products of a table; ``maker`` where a line names none. Raises ``ConfigError``."""
    return tuple(_product(where, row, maker) for where, row in read_table(text, COLUMNS, NEEDED))


def _product(where: str, cells: Mapping[str, str], maker: str) -> Product:
    gtin, units = re.sub(r"[ -]", "", cells["gtin"]), cells["units"]
    if not (units.isascii() and units.isdecimal() and int(units) > 0):
        raise ConfigError(f"{where}: units is a whole number: how many are in a pack?")
    if not (gtin.isascii() and gtin.isdecimal() and len(gtin) <= DIGITS):
        raise ConfigError(f"{where}: gtin has at most 14 digits", hint="a table may cut zeros")
    try:
        product = Product(
            gtin=gtin.rjust(DIGITS, "0"),
            name=" ".join(cells["name"].split()),
            unit=cells["unit"].lower(),
            units=int(units),
            maker=cells["maker"] or maker,
            keeping=keeping_of(cells["keeping"].split(), where),
            stability=read_bands(cells["stability"], where),
            outside_days=_outside(cells["outside"], where),
        )
    except InvalidTransaction as error:
        raise ConfigError(f"{where}: {error}") from None
    if product.fault:
        raise ConfigError(f"{where}: {product.fault}", hint="compare it with the pack")
    if len(product.name) < len("ab"):
        raise ConfigError(f"{where}: name is missing")
    return product


def _outside(text: str, where: str) -> int:
    days = int(text) if text.isascii() and text.isdecimal() else 0
    if text not in ("", "0") and days < OUTSIDE_DAYS_MIN:
        raise ConfigError(
            f"{where}: outside: for how many days does the label allow up to 40 °C?",
            hint=f"a whole number from {OUTSIDE_DAYS_MIN}; empty if it does not",
        )
    return days


def keeping_of(words: list[str], where: str) -> tuple[str, ...]:
    """How a product is kept. Raises ``ConfigError`` for a word that means nothing here."""
    strange = sorted(set(words) - set(KEEPING))
    if strange:
        hint = f"one or several of {', '.join(KEEPING)}"
        raise ConfigError(f"{where}: keeping: {strange[0]!r} means nothing here", hint=hint)
    kept = dict.fromkeys(words)
    return tuple(dict.fromkeys([KEPT_COLD, *kept])) if kept else ()
