"""Codes for the words that somebody types on a page: asked for by the script, a few letters on.

Rule: a code is never needed. What is offered ends with it in brackets, as a visit reads it. Words
that somebody types may be an illness, so they stand in no address.
"""

from __future__ import annotations

from typing import Final

from aiohttp import web

from p2pmed.errors import INPUT_ERRORS
from p2pmed.medical.catalogue.suitability import SexAndAge
from p2pmed.medical.pages.counts_as import box
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.record.typed.fields import ICD_10

__all__ = ["add_codes"]

OFFERED: Final = 8


def add_codes(site: Site) -> None:
    """``/codes``."""

    async def found(request: web.Request) -> web.StreamResponse:
        typed = str((await request.post()).get("words", ""))[:256]
        try:
            codes = (await site.node.codes.find(typed, within=ICD_10, count=OFFERED)).codes
        except INPUT_ERRORS:  # no ICD-10 is loaded
            codes = ()
        return web.json_response([f"{each.name or each.display} ({each.code})" for each in codes])

    async def counts_as(request: web.Request) -> web.StreamResponse:
        posted = await request.post()
        form = {name: [str(each) for each in posted.getall(name)] for name in posted}
        kind, words = (str(posted.get(name, ""))[:2_000] for name in ("kind", "words"))
        who = SexAndAge.of_field(str(posted.get("who", ""))[:40])
        shown = await box(site, site.language(request), form, kind, words.strip(), who)
        return site.show(request, "counts-as.html", box=shown)

    async def acts(request: web.Request) -> web.StreamResponse:
        raise web.HTTPSeeOther("/acts#f-codes")

    site.add("/codes", acts, changes=found, does="", readers="codes.find")
    site.add("/codes/counts-as", acts, changes=counts_as, does="", readers="codes.find")
