"""The pages that join several functions, and the first one; each function names its own.

Most page modules are imported at their first request. ``routes.json`` lists their addresses and
roles; ``tools/page_routes.py`` writes it from the hooks, and a test fails if it is out of date.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec
from aiohttp import web

from p2pmed.app.web.pages.operation_forms import add_operation_forms
from p2pmed.app.web.pages.site import SIGNED_IN, ListedPage
from p2pmed.functions.hooks import load
from p2pmed.medical.pages.desks import desks_of
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.smart import add_smart
from p2pmed.medical.pages.today import Saved, add_today
from p2pmed.node.functions import functions

ROUTES: Final = Path(__file__).parent / "routes.json"
JOINING: Final = (
    "p2pmed.medical.pages.find:add_finding",
    "p2pmed.medical.pages.record:add_record",
    "p2pmed.medical.pages.allergy:add_allergy",
    "p2pmed.medical.pages.mesh:add_mesh",
    "p2pmed.medical.pages.county:add_county",
    "p2pmed.app.web.pages.laptops:add_laptops",
    "p2pmed.app.web.pages.kits:add_kits",
    "p2pmed.medical.pages.ward:add_ward",
    "p2pmed.medical.pages.patient_page:add_own",
    "p2pmed.medical.pages.settings:add_settings",
)


def page_hooks() -> list[str]:
    """The names of the hooks that add built-in pages, in the order of their routes."""
    return [*JOINING, *(name for function in functions() for name in function.pages)]


def listed_pages() -> dict[str, list[ListedPage]]:
    """The pages of each hook that can wait for its first request."""
    return msgspec.json.decode(ROUTES.read_bytes(), type=dict[str, list[ListedPage]])


def add_pages(site: Site) -> None:
    add_today(site, site.shared(Saved))
    listed = listed_pages()
    for hook in page_hooks():
        if hook in listed:
            site.add_on_demand(hook, listed[hook])
        else:
            load(hook)(site)
    add_operation_forms(site)
    add_smart(site, site.app)

    async def first(request: web.Request) -> web.StreamResponse:
        raise web.HTTPSeeOther(desks_of(site.node)[0])

    site.add("/", first, readers=SIGNED_IN)
