"""Products by their GTIN: what is in a pack, how it is kept, and who makes it.

A pack's code says nothing of its contents. So an authority publishes what each GTIN stands for, and
a manufacturer does so for its own: a GTIN belongs to the place that makes it. Other functions ask
``product_of(state, gtin)``; ``None`` means that nobody has said, and not that it does not exist.

``rows.py`` has the table, ``stability.py`` how warm a product may be for how long, ``rules.py`` the
transaction, ``table_file.py`` the file that people write, ``service.py`` is ``node.products``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import GOODS_DEVICE_ROLES, Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.supply.products.rows import (
        FREEZE_DRIED,
        FREEZE_SENSITIVE,
        HEAT_MARKED,
        KEPT_COLD,
        ORAL_POLIO,
        Product,
        is_maker,
        keeping_of,
        product_of,
        products,
        singular_unit,
    )
    from p2pmed.medical.supply.products.rules import DescribeProducts
    from p2pmed.medical.supply.products.stability import Band, Degrees, hundredths
    from p2pmed.medical.supply.products.table_file import gtin_in

__all__ = [
    "FREEZE_DRIED",
    "FREEZE_SENSITIVE",
    "FUNCTION",
    "HEAT_MARKED",
    "KEPT_COLD",
    "ORAL_POLIO",
    "Band",
    "Degrees",
    "DescribeProducts",
    "Product",
    "gtin_in",
    "hundredths",
    "is_maker",
    "keeping_of",
    "product_of",
    "products",
    "singular_unit",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="product",
    help="the name, contents and maker that belong to each bar code number (GTIN)",
    service="p2pmed.medical.supply.products.service:Products",
    attribute="products",
    public=True,
    places=GOODS_DEVICE_ROLES,
    kinds=("p2pmed.medical.supply.products.rules",),
)
