"""Which pages there are, and the first one."""

from __future__ import annotations

from aiohttp import web

from p2pmed.node.node import Node
from p2pmed.web.pages.acts import add_acts
from p2pmed.web.pages.allergy import add_allergy
from p2pmed.web.pages.appointments import add_appointments
from p2pmed.web.pages.certificate import add_certificates
from p2pmed.web.pages.claim import add_claiming
from p2pmed.web.pages.codes import add_codes
from p2pmed.web.pages.consult import add_consulting
from p2pmed.web.pages.county import add_county
from p2pmed.web.pages.dispense import add_dispensing
from p2pmed.web.pages.equipment import add_equipment
from p2pmed.web.pages.files import add_files
from p2pmed.web.pages.find import add_finding
from p2pmed.web.pages.forms import add_forms
from p2pmed.web.pages.gifts import add_gifts
from p2pmed.web.pages.identity import add_identity
from p2pmed.web.pages.medicines import add_medicines
from p2pmed.web.pages.mesh import add_mesh
from p2pmed.web.pages.own import add_own
from p2pmed.web.pages.prescribe import add_prescribing
from p2pmed.web.pages.record import add_record
from p2pmed.web.pages.refer import add_referrals
from p2pmed.web.pages.register import add_registration
from p2pmed.web.pages.rights import desk_of
from p2pmed.web.pages.saved_visit import add_saved_visit
from p2pmed.web.pages.shelf import add_shelf
from p2pmed.web.pages.site import Site
from p2pmed.web.pages.smart import add_smart
from p2pmed.web.pages.supplies import add_supplies
from p2pmed.web.pages.theatre import add_theatre
from p2pmed.web.pages.then import add_then
from p2pmed.web.pages.today import Saved, add_today
from p2pmed.web.pages.vaccines import add_vaccines
from p2pmed.web.pages.visit import add_visit
from p2pmed.web.pages.waste import add_waste
from p2pmed.web.pages.withheld import add_withheld
from p2pmed.web.phone.day import add_day
from p2pmed.web.phone.desk import add_phones

__all__ = ["add_pages"]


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
    add_certificates(site)
    add_vaccines(site)
    add_medicines(site)
    add_shelf(site)
    add_dispensing(site)
    add_supplies(site)
    add_gifts(site)
    add_equipment(site)
    add_waste(site)
    add_prescribing(site)
    add_referrals(site)
    add_appointments(site)
    add_consulting(site)
    add_mesh(site)
    add_county(site)
    add_claiming(site)
    add_theatre(site)
    add_own(site)
    add_forms(site)
    add_codes(site)
    add_acts(site)
    add_smart(site, app)

    async def first(request: web.Request) -> web.StreamResponse:
        raise web.HTTPSeeOther(desk_of(node))

    site.add("/", first)
    return site
