"""The web pages for the formulary and the built-in starter data: ``/formulary``, ``/starter``."""

from __future__ import annotations

from functools import partial
from typing import Any

from aiohttp import web

from p2pmed.app.web.pages.rights import may_write
from p2pmed.medical import catalogue
from p2pmed.medical.countries import countries
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import OperationButton, add_storeroom_page
from p2pmed.medical.supply.coldchain import LIMITS, read_limits, who
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.stockbook.pages import ADD_MEDICINE, STOP_LOT, table_shown
from p2pmed.medical.supply.stockbook.sheet_pages import receive_line
from p2pmed.sentences import say


def add_medicine_pages(site: Site) -> None:
    """Register the web pages for the formulary and the built-in default clinical data."""

    async def parts(request: web.Request) -> dict[str, Any]:
        own = site.node.medicines.starter()
        vaccines, cold = site.node.vaccines, LIMITS.get(site.node.state())
        return {
            "starter": own,
            "adopts": may_write(site.node, "starter.adopt") and site.may("medicines.adopt"),
            "is_used": may_write(site.node, "starter.adopt"),
            "countries": countries().values(),
            "medicines": starter.medicines("", own.country),
            "illnesses": catalogue.shipped_catalogue(own.country).of("illness"),
            "schedule": vaccines.schedule if vaccines.is_published else vaccines.shipped,
            "limits": cold if cold and cold.limits else read_limits(who()),
            "chosen": site.language(request),
        }

    buttons = [
        OperationButton(
            "stock.receive", receive_line, success=say("The delivery was added to the stock book.")
        ),
        ADD_MEDICINE,
        STOP_LOT,
    ]
    add_storeroom_page(
        site,
        "/formulary",
        "stock.html",
        buttons,
        partial(table_shown, site),
        "item",
        readers="medicines.list",
    )
    for path, operation in (("", "adopt"), ("/country", "country"), ("/confirm", "confirm")):
        success = "" if path else say("The starter set's medicines were added to the list.")
        pressed = [OperationButton(f"medicines.{operation}", success=success)]
        add_storeroom_page(
            site, f"/starter{path}", "starter.html", pressed, parts, "part", "medicines.starter"
        )
