"""What medicines may cost here, and the form that sets one price: ``/prices``."""

from __future__ import annotations

from typing import Any, Final

from aiohttp import web

from p2pmed.app.web.pages.rights import may_write, members_with
from p2pmed.functions.columns import money_text
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.catalogue import ConceptRow
from p2pmed.medical.pages.form_page import TypedFormFields
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import (
    ButtonResult,
    OperationButton,
    StoreroomForm,
    add_storeroom_page,
)
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.supply.medicines import STOCK_BOOK, Medicine, line_answers
from p2pmed.medical.supply.medicines.formulary import choices_at, medicines_at, twins_of
from p2pmed.medical.supply.prices.rules import (
    ListPrice,
    LoosePrice,
    listed_price,
    loose_price,
    unit_gtin,
)
from p2pmed.medical.supply.prices.services import FEE_CODE, TEST_LANGUAGES, service_code
from p2pmed.medical.supply.stockbook import own_size
from p2pmed.sentences import say

_SERVICES: Final = ("test", "service")


def add_prices(site: Site) -> None:
    """The page and its form."""

    async def shows(request: web.Request) -> dict[str, Any]:
        desk = site.node.desk
        state, place, day = desk.state(), own_place(desk), desk.days.this_day()
        offered = choices_at(state, place, site.language(request))
        rows = medicines_at(state, place).values()
        own = [each for each in rows if each.source == STOCK_BOOK]

        def price_of(row: Medicine, gtin: str) -> ListPrice | LoosePrice | None:
            if gtin:
                return listed_price(state, gtin, place, day)
            return loose_price(state, (each.code for each in twins_of(own, row)), place, day)

        prices = [
            (each, gtin, price)
            for each in offered
            for gtin in ("", *each.row.gtins)
            if (price := price_of(each.row, gtin))
        ]
        # A whole price for one unit is stored without its pack.
        loaded = dict(line_answers(state, place).values())
        sets = may_write(site.node, "price.list")
        return {
            "offered": offered,
            "prices": prices,
            "fee": loose_price(state, [FEE_CODE], place, day),
            "tests": _tests(site, site.language(request)),
            "sets": sets and site.may("price.set"),
            "pack_size": lambda code: own_size(desk, code) or loaded.get(code, 0),
            "money": money_text,
            "setters": None if sets else _setters(site),
        }

    add_storeroom_page(
        site,
        "/prices",
        "prices.html",
        [OperationButton("price.set", _set, success=say("The price applies from today."))],
        shows,
        "medicine",
        readers="price.check",
    )


async def _set(site: Site, typed: StoreroomForm) -> ButtonResult:
    """The name of a test or procedure stands for the code of its price."""
    node, name = site.node, typed["medicine"]
    test = node.codes.catalogue().named(name, _SERVICES)
    if test and not node.medicines.row_of(name):
        code = FEE_CODE if _is_fee(test) else _test_price(site, test, name)[0]
        typed = TypedFormFields(typed, medicine=unit_gtin(code))
    return await OperationButton("price.set").press(site, typed)


def _is_fee(row: ConceptRow) -> bool:
    return service_code(row.name("en")) == FEE_CODE


def _tests(site: Site, language: str) -> list[tuple[str, LoosePrice]]:
    """The names and prices of the tests and procedures that have one."""
    rows = site.node.codes.catalogue().rows.values()
    tests = (each for each in rows if each.kind in _SERVICES and not _is_fee(each))
    return [(e.name(language), price) for e in tests if (price := _test_price(site, e)[1])]


def _test_price(site: Site, test: ConceptRow, *typed: str) -> tuple[str, LoosePrice | None]:
    """A test's code and price. A price list may have named it as ``typed``, or in any language."""
    desk, codes = site.node.desk, [service_code(test.name(each)) for each in TEST_LANGUAGES]
    here = own_place(desk), desk.days.this_day()
    prices = (
        (each, loose_price(desk.state(), [each], *here))
        for each in (*map(service_code, typed), *codes)
    )
    return next((each for each in prices if each[1]), (codes[0], None))


def _setters(site: Site) -> str:
    """The names of this clinic's computers that may set prices, as where there is no county."""
    kind = site.node.desk.kind("price.list", 1)
    able = members_with(site.node, *(kind.roles if kind else ()))
    return ", ".join(
        name for key, name in able.items() if clinic_of(site.node.desk).shares_place(key)
    )
