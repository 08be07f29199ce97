"""The pages that join several functions, and the first one; each function names its own."""

from __future__ import annotations

from aiohttp import web

from p2pmed.medical.hooks import load
from p2pmed.node.node import Node
from p2pmed.web.pages.acts import add_acts
from p2pmed.web.pages.allergy import add_allergy
from p2pmed.web.pages.county import add_county
from p2pmed.web.pages.files import add_files
from p2pmed.web.pages.find import add_finding
from p2pmed.web.pages.identity import add_identity
from p2pmed.web.pages.mesh import add_mesh
from p2pmed.web.pages.own import add_own
from p2pmed.web.pages.record import add_record
from p2pmed.web.pages.register import add_registration
from p2pmed.web.pages.rights import desk_of
from p2pmed.web.pages.saved_visit import add_saved_visit
from p2pmed.web.pages.site import Site
from p2pmed.web.pages.smart import add_smart
from p2pmed.web.pages.then import add_then
from p2pmed.web.pages.today import Saved, add_today
from p2pmed.web.pages.visit import add_visit
from p2pmed.web.pages.withheld import add_withheld
from p2pmed.web.phone.day import add_day
from p2pmed.web.phone.desk import add_phones


def add_pages(app: web.Application, node: Node) -> Site:
    """Add all pages to ``app``."""
    site = Site(node, app)
    add_finding(site)
    add_registration(site)
    add_record(site)
    add_files(site)
    add_then(site)
    add_identity(site)
    add_allergy(site)
    saved = Saved(site)
    add_today(site, saved)
    add_visit(site, saved)
    add_saved_visit(site, saved)
    add_withheld(site)
    add_phones(site, saved)
    add_day(site, app)
    add_mesh(site)
    add_county(site)
    add_own(site)
    for function in site.functions:
        for name in function.pages:
            load(name)(site)
    add_acts(site)
    add_smart(site, app)

    async def first(request: web.Request) -> web.StreamResponse:
        raise web.HTTPSeeOther(desk_of(node))

    site.add("/", first)
    return site
