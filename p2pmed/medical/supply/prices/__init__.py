"""Prices of medicines: what an authority lists, what was paid at each link, and what is unusual.

``price_comparison.py`` is the arithmetic, ``rules.py`` has the tables and the transactions,
``table_file.py`` the list as people write it, ``service.py`` is ``node.prices``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import GOODS_DEVICE_ROLES, Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.supply.prices.history import PRICES_SET, has_price_from, price_at
    from p2pmed.medical.supply.prices.price_comparison import line_price, price_text
    from p2pmed.medical.supply.prices.rules import (
        PriceMistake,
        first_priced_day,
        list_currency,
        listed_price,
        loose_price,
        mistakes_at,
        price_days,
        unit_gtin,
    )
    from p2pmed.medical.supply.prices.service import chain_lines, compared_lines, prices_shown
    from p2pmed.medical.supply.prices.services import TEST_LANGUAGES, service_code
    from p2pmed.medical.supply.prices.table_file import loose_gtin

__all__ = [
    "FUNCTION",
    "PRICES_SET",
    "TEST_LANGUAGES",
    "PriceMistake",
    "chain_lines",
    "compared_lines",
    "first_priced_day",
    "has_price_from",
    "line_price",
    "list_currency",
    "listed_price",
    "loose_gtin",
    "loose_price",
    "mistakes_at",
    "price_at",
    "price_days",
    "price_text",
    "prices_shown",
    "service_code",
    "unit_gtin",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="price",
    help="list prices, prices paid from maker to patient, and unusual prices",
    service="p2pmed.medical.supply.prices.service:Prices",
    attribute="prices",
    public=True,
    places=GOODS_DEVICE_ROLES,
    kinds=("p2pmed.medical.supply.prices.rules",),
    views=("p2pmed.medical.supply.prices.history:PRICES_SET",),
    pages=("p2pmed.medical.supply.prices.pages:add_prices",),
)
