"""What two offices publish: each village keeps the same, whichever of them it heard of first."""

from __future__ import annotations

import pytest

from p2pmed.medical.supply.coldchain.limits import read_limits, who
from p2pmed.medical.supply.coldchain.rows import limits_of
from p2pmed.medical.supply.coldchain.rules import ColdLimits
from p2pmed.medical.supply.prices.rules import ListPrice, PriceList, listed_price
from p2pmed.medical.supply.products import Product, product_of
from p2pmed.medical.supply.products.rules import DescribeProducts
from p2pmed.medical.supply.stockbook import stock_item_of
from p2pmed.medical.supply.stockbook.rules import StockItem, Unit

GTIN = "09506000134352"
LIMITS = read_limits(who()).limits


def limits(number):
    return ColdLimits(limits=LIMITS[:number], source="an office")


def product(number):
    named = Product(
        gtin=GTIN, name=f"Vaccine {number}", unit="dose", units=number, maker="", keeping=()
    )
    return DescribeProducts(products=(named,))


def price(number):
    listed = ListPrice(gtin=GTIN, place="", amount=number, currency="CNY", since=0, until=0)
    return PriceList(prices=(listed,))


def item(number):
    dose = Unit(one="dose", many="doses", size=1)
    return StockItem(item="mr", name=f"MR {number}", units=(dose,), gtins=())


@pytest.mark.parametrize(
    ("body", "kept"),
    [
        (limits, lambda view: len(limits_of(view))),
        (product, lambda view: product_of(view, GTIN).units),
        (price, lambda view: listed_price(view, GTIN, "shan/mu", 1).amount),
        (item, lambda view: int(stock_item_of(view, "mr").name[-1])),
    ],
)
@pytest.mark.parametrize("order", [(1, 2), (2, 1)])
def test_the_one_that_was_written_last_counts(hamlet, body, kept, order):
    """And not the one that came last: two ledgers order two offices' entries by themselves."""
    for number in order:
        hamlet.join(f"office {number}", "county", place="shan")
        assert hamlet.write(f"office {number}", body(number), hlc=number).code == "applied"
    assert kept(hamlet.view) == 2
