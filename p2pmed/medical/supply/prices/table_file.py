"""A price list as people write it: CSV, a line for each price, with amounts such as 250.00."""

from __future__ import annotations

import re
from collections.abc import Mapping
from fractions import Fraction
from typing import Final

from p2pmed.errors import ConfigError
from p2pmed.medical.columns import DECIMALS
from p2pmed.medical.desk import Days
from p2pmed.medical.finding import calendar_day
from p2pmed.medical.supply.prices.rules import ListPrice
from p2pmed.medical.table_files import read_table

__all__ = ["minor_units", "read_prices"]

NEEDED: Final = ("gtin", "amount", "currency")
COLUMNS: Final = (*NEEDED, "place", "from", "until")
DIGITS: Final = 14
AMOUNT_MAX: Final = 2**53


def read_prices(text: str, days: Days) -> tuple[ListPrice, ...]:
    """The prices of a table; without a first day they hold from today. Raises ``ConfigError``."""
    return tuple(_price(where, row, days) for where, row in read_table(text, COLUMNS, NEEDED))


def _price(where: str, cells: Mapping[str, str], days: Days) -> ListPrice:
    gtin = re.sub(r"[ -]", "", cells["gtin"])
    if not (gtin.isascii() and gtin.isdecimal() and len(gtin) <= DIGITS):
        raise ConfigError(f"{where}: gtin has at most 14 digits")
    since, until = cells["from"], cells["until"]
    price = ListPrice(
        gtin=gtin.rjust(DIGITS, "0"),
        place=cells["place"],
        amount=minor_units(cells["amount"], cells["currency"].upper(), where),
        currency=cells["currency"].upper(),
        since=calendar_day(days, since, f"{where}: from") if since else days.this_day(),
        until=calendar_day(days, until, f"{where}: until") + 1 if until else 0,
    )
    if price.fault:
        raise ConfigError(f"{where}: it ends before it begins")
    return price


def minor_units(text: str, currency: str, where: str = "amount") -> int:
    """250.00 yuan as 25000 fen. Raises ``ConfigError`` for what could be two amounts."""
    if not re.fullmatch(r"[A-Z]{3}", currency):
        raise ConfigError(f"{where}: a currency has three letters, such as CNY")
    decimals = DECIMALS.get(currency, 2)
    if not re.fullmatch(r"\d{1,15}(\.\d{1,4})?", text, re.ASCII):
        raise ConfigError(f"{where}: {text[:20]!r} is no amount", hint="write it as 1250.00")
    amount = Fraction(text) * 10**decimals
    # 15.000 may be fifteen thousand.
    if len(text.partition(".")[2]) > decimals or amount > AMOUNT_MAX:
        raise ConfigError(f"{where}: {currency} has {decimals} digits after the point")
    return int(amount)
