"""Cases for teaching: the list at ``/teaching``, one case, and making one of a consultation.

Rule: a case is published as the page has shown it. If text or covers were changed, the page shows
it again first. A learner's pages have no patient's strip, and no link to a record.
"""

from __future__ import annotations

from base64 import b64encode
from typing import Final

from aiohttp import web

from p2pmed.errors import Conflict, Denied, NotFound
from p2pmed.medical.care.referrals.pages import places_of
from p2pmed.medical.care.teaching.service import JPEG
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.person import open_patient_for_page
from p2pmed.medical.pages.pictures import Picture
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.treat import opened_card
from p2pmed.medical.patient.attachments import FHIR_TYPE
from p2pmed.medical.patient.attachments.pages import send_file
from p2pmed.medical.record.attachments import DICOM, attached_in

YEARS: Final = (1, 5, 0)
"""For how long a consent is offered; 0 is without an end."""
YEAR_MS: Final = 365 * 86_400_000


def add_teaching(site: Site) -> None:
    """The three pages and their pictures."""

    def named(request: web.Request) -> bytes:
        return site.handles.patient(request.match_info["name"])

    async def listed(request: web.Request) -> web.StreamResponse:
        typed = request.query.get("skip", "")[:6]
        skip = int(typed) if typed.isdecimal() else 0
        found = site.node.teaching.cases(skip=skip)
        return site.show(request, "cases.html", found=found, skip=skip, handle=site.handles.handle)

    async def one(request: web.Request) -> web.StreamResponse:
        try:
            title, lesson = await site.node.teaching.lesson(named(request))
        except (Denied, NotFound) as error:
            return site.show(request, "sorry.html", 403, title=error.sentence, hint=error.hint)
        return site.show(request, "case.html", heading=title, lesson=lesson)

    async def withdrawn(request: web.Request) -> web.StreamResponse:
        await site.node.teaching.withdraw(named(request))
        raise web.HTTPSeeOther("/teaching")

    async def file(request: web.Request) -> web.StreamResponse:
        number = int(request.match_info["number"])
        for each in (await site.node.teaching.lesson(named(request)))[1].files[number:][:1]:
            links = [e.link for e in attached_in(each.content)] if each.type == FHIR_TYPE else []
            kind, inside = JPEG if each.type == JPEG else DICOM, b64encode(each.content).decode()
            picture = Picture(type=kind, title="", link=next(iter(links), None), inside=inside)
            return await send_file(site, request, picture)
        raise web.HTTPNotFound

    async def drafted(request: web.Request) -> web.StreamResponse:
        number, covers = int(request.match_info["number"]), request.query.get("covers", "").split()
        picture = await site.node.teaching.picture(named(request), number, covers[:100])
        return web.Response(body=picture.jpeg, content_type=JPEG)

    site.add("/teaching", listed, of="teaching", readers="teaching.list")
    add_form(
        site,
        "/teaching/from/{name}",
        _making,
        _pressed,
        "card",
        of="teaching",
        does="teaching.consent",
    )
    site.add(
        "/teaching/from/{name}/{number:[0-9]{1,3}}",
        drafted,
        of="teaching",
        readers="teaching.draft",
    )
    site.add(
        "/teaching/case/{name}", one, changes=withdrawn, of="teaching", does="teaching.withdraw"
    )
    site.add(
        "/teaching/case/{name}/{number:[0-9]{1,3}}", file, of="teaching", readers="teaching.show"
    )


def _ticked(typed: dict[str, str], kind: str) -> list[str]:
    return [name.partition(" ")[2] for name in typed if name.startswith(f"{kind} ")]


def _covers(typed: dict[str, str]) -> tuple[str, ...]:
    drawn = (
        f"{number}:{box}"
        for number in _ticked(typed, "box")
        for box in typed[f"box {number}"].replace(", ", ",").split()
    )
    return (*_ticked(typed, "cover"), *drawn)


async def _pressed(page: FormPage) -> None:
    site, consult, typed = page.site, page.named("name"), page.typed
    node, action = site.node, typed.get("act")
    card, pin = typed.pop("card", ""), typed.pop("pin", "")
    if action == "consent":
        years = next((each for each in YEARS if str(each) == typed.get("years")), YEARS[0])
        await node.teaching.consent(
            consult,
            card=await opened_card(node, card, pin),
            pictures="pictures" in typed,
            until_ms=node.desk.now_ms() + years * YEAR_MS if years else 0,
        )
    elif action == "revoke":
        await node.teaching.revoke(
            consult, card=await opened_card(node, card, pin) if card else None
        )
    elif action == "publish":
        text, covers = typed.get("text", "").replace("\r\n", "\n"), _covers(typed)
        numbers = [each for each in _ticked(typed, "picture") if each.isdecimal()]
        is_same = typed.get("shown") == " ".join(covers)
        if not is_same or (await node.teaching.draft(consult, text=text)).text != text:
            raise Conflict("the case has changed: read it again", hint="nothing was published")
        made = await node.teaching.publish(
            consult,
            typed.get("title", ""),
            text=text,
            readers=tuple(k for at in _ticked(typed, "reader") for k in node.desk.readers_at(at)),
            pictures=tuple(map(int, numbers)),
            covers=tuple(each for each in covers if each.partition(":")[0] in numbers),
            reviewed="reviewed" in typed,
        )
        raise web.HTTPSeeOther(f"/teaching/case/{site.handles.handle(made.receipt.id)}")


async def _making(page: FormPage) -> web.StreamResponse:
    node, found = page.node, page.node.consultations.one(page.named("name"))
    terms, draft, covers = node.teaching.terms(found), None, _covers(page.typed)
    try:
        if terms is not None:
            draft = await node.teaching.draft(found.id, text=page.typed["text"])
    except (Denied, NotFound) as error:
        page.results["closed"] = error
    handle = page.site.handles.handle(found.patient)
    return page.show(
        "making.html",
        person=await open_patient_for_page(node, found.patient, handle, strip=True),
        terms=terms,
        draft=draft,
        covers=" ".join(covers),
        years=YEARS,
        places=places_of(node),
        closed=None,
    )
