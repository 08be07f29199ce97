"""The page on which a visit is moved to the right patient."""

from __future__ import annotations

from typing import Any

from aiohttp import web

from p2pmed.errors import P2pmedError
from p2pmed.medical.pages.find import TYPED_CHARS_MAX, by_card
from p2pmed.medical.pages.people import Row, rows_of, search
from p2pmed.web.pages.site import Site


def add_move(site: Site) -> None:
    """``/p/HANDLE/e/ENTRY/move``: find the person, and press the name."""

    async def asked(request: web.Request) -> web.StreamResponse:
        return await _page(site, request)

    async def moved(request: web.Request) -> web.StreamResponse:
        form = await request.post()
        if "to" not in form:
            typed = str(form.get("who", "")).strip()[:TYPED_CHARS_MAX]
            return await _page(site, request, typed=typed, found=await _found(site, typed))
        visit, to = site.handles.patient(request.match_info["entry"]), str(form["to"])
        try:
            answer = await site.node.visits.move(visit, site.handles.patient(to))
        except P2pmedError as error:
            return await _page(site, request, fault=error)
        danger = answer.danger is not None and (answer.danger.level or answer.danger.again)
        left = answer.rewrite or answer.stays or answer.closed or answer.withheld
        if danger or answer.against or left:
            return await _page(site, request, answer=answer, to=to)
        raise web.HTTPSeeOther(f"/p/{to}")

    site.add("/p/{handle}/e/{entry}/move", asked, changes=moved, of="visits", does="visits.move")


async def _found(site: Site, typed: str) -> list[Row]:
    node = site.node
    people = [(one, await node.people.details(one)) for one in by_card(node, typed)]
    if typed and not people:
        answer = await search(node, **{"name" if any(map(str.isalpha, typed)) else "number": typed})
        people = [(each.patient, each.demographics) for each in answer.patients]
    return await rows_of(site, people)


async def _page(site: Site, request: web.Request, **told: Any) -> web.StreamResponse:
    return site.show(
        request,
        "move.html",
        400 if "fault" in told else 200,
        person=await site.person(request, strip=True),
        handle=site.handles.handle,
        **{"typed": "", "found": None, "fault": None, "answer": None} | told,
    )
