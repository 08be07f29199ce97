"""``/phones``: lists for phones, the visits that come back, and how devices trust the clinic."""

from __future__ import annotations

import asyncio
from base64 import b64encode
from collections.abc import Iterable, Sequence
from hashlib import blake2b
from pathlib import Path
from typing import Any, Final

import segno
from aiohttp import web
from markupsafe import Markup

from p2pmed.app.web.guard import is_ours
from p2pmed.app.web.pages.site import HERE
from p2pmed.app.web.problems import problem, refused
from p2pmed.app.web.shared_pages import SharedPages
from p2pmed.errors import INPUT_ERRORS, REQUEST_ERRORS, Invalid
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.phones.answers import LentList
from p2pmed.medical.care.phones.lists import State
from p2pmed.medical.care.visits import (
    Recorded,
    TypedFieldTexts,
    typed_field_lines,
    usual_clinic_values,
)
from p2pmed.medical.care.visits.field_pages import typed_form
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.pages.people import Row, people_rows
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.today import Saved
from p2pmed.medical.patient.chart import spoken_age
from p2pmed.medical.patient.search import FoundPatient, listed_details
from p2pmed.medical.supply.medicines.formulary import name_in
from p2pmed.values import Redacted


class _DueRow(Redacted):
    """Somebody who is due. The page shows why, in place of the address."""

    handle: str
    name: str
    age: tuple[int, str] | None


def add_phones(site: Site) -> None:
    """``/phones``, and what belongs to it."""
    saved = site.shared(Saved)
    phones, pages = site.node.phones, site.node.pages

    async def asked(request: web.Request) -> web.StreamResponse:
        return await _page(site, request, {})

    async def lent(request: web.Request) -> web.StreamResponse:
        typed = await typed_form(request)
        if "find" in typed and (
            typed_field_lines(typed, "who") or not typed_field_lines(typed, "pin")
        ):
            return await _page(site, request, typed)
        chosen = tuple(map(site.handles.patient, typed_field_lines(typed, "patient")))
        try:
            if not chosen:
                raise Invalid("nobody is chosen", hint="tick the patients to visit")
            by, pin = ("".join(typed_field_lines(typed, name)) for name in ("by", "pin"))
            made = await phones.lend(chosen, pin=pin, by=by)
        except INPUT_ERRORS as error:
            return await _page(site, request, typed, fault=error.with_hint)
        return site.show(request, "phone-slip.html", made=made, **_way(pages.show(), made))

    async def came(request: web.Request) -> web.StreamResponse:
        visits = []
        for patient, name, visit, doubts in await phones.bring_in():
            saved.keep(patient, visit, news=False)
            visits.append((name, site.handles.handle(patient), visit, doubts))
        return await _page(site, request, {}, saved=visits)

    async def settled(request: web.Request) -> web.StreamResponse:
        form = await request.post()
        visit, answer = str(form.get("visit", "")), str(form.get("answer", ""))
        same = site.handles.patient(answer) if answer not in ("new", "drop") else None
        await phones.settle(visit, patient=same, sure=answer == "new", drop=answer == "drop")
        raise web.HTTPSeeOther("/phones")

    async def ended(request: web.Request) -> web.StreamResponse:
        await phones.end(str((await request.post()).get("list", "")))
        raise web.HTTPSeeOther("/phones")

    async def shared(request: web.Request) -> web.StreamResponse:
        await pages.share()
        raise web.HTTPSeeOther("/phones#trust")

    site.add("/phones", asked, changes=lent, of="phone", does="phone.lend")
    for path, press, does in (
        ("came", came, "phone.save"),
        ("settle", settled, "phone.settle"),
        ("end", ended, "phone.end"),
        ("share", shared, "pages.share"),
    ):
        site.add(
            f"/phones/{path}", asked, changes=press, of="phone", does=does, readers="phone.waiting"
        )


async def _page(
    site: Site,
    request: web.Request,
    typed: TypedFieldTexts,
    *,
    fault: str = "",
    saved: Sequence[tuple[str, str, Recorded, tuple[str, ...]]] = (),
) -> web.StreamResponse:
    """The whole page, with what was typed already."""
    node, chosen = site.node, typed_field_lines(typed, "patient")
    due = dict(await node.phones.round())
    round_ = {site.handles.handle(who): why for who, why in due.items()}
    text = typed_field_lines(typed, "who")
    found = (await node.search._by_text(text[0])).patients if text else ()
    rows = await _choices(site, due, [*map(site.handles.patient, chosen)], found)
    waiting = (await node.phones.waiting()).waiting
    return site.show(
        request,
        "phones.html",
        400 if fault else 200,
        rows=rows,
        why=round_,
        chosen=chosen or tuple(round_),
        typed=typed,
        searched="" if found else "".join(text),
        fault=fault,
        waiting=waiting,
        saved=saved,
        lists=[each for each in node.phones.lists().lists if each.state in ("offered", "taken")],
        by="".join(typed_field_lines(typed, "by")) or node.sessions.name,
        **_way(node.pages.show()),
    )


async def _choices(
    site: Site, due: Iterable[bytes], chosen: Sequence[bytes], found: Iterable[FoundPatient]
) -> list[_DueRow | Row]:
    """Each person once. Who is due is named as on Today, whose lists have the names at hand."""
    node, day = site.node, clinic_today(site.node)
    listed, taken = list[_DueRow](), set[bytes]()
    for patient, person in (await node.visits._people(due)).items():
        if patient not in taken:
            taken.update((patient, *node.linking.person(patient)))
            age = spoken_age(person.birth_date, day)
            listed.append(_DueRow(site.handles.handle(patient), person.name, age))
    added = [each for each in dict.fromkeys(chosen) if each not in taken]
    with reads_to("list"):
        details = await listed_details(node, added) if added else {}
    others = [(each, details.get(each)) for each in added]
    others += ((each.patient, each.demographics) for each in found if each.patient not in taken)
    return [*listed, *await people_rows(site, others)]


def _way(shared: SharedPages, made: LentList | None = None) -> dict[str, Any]:
    """How a phone comes here: the address to open, and its code."""
    address = shared.own_address or next(iter(shared.addresses), "")
    to = f"{address}/day/" if made else shared.own_address or address.replace("https", "http", 1)
    code = segno.make_qr(to, error="m").svg_inline(omitsize=True) if address else ""
    return {"shared": shared, "address": to, "code": Markup(code)}  # noqa: S704


# --- day pages --------------------------------------------------------------------------------
# `/day/`: the page that a phone keeps, and what it asks of the clinic. Nobody signs in here.
# Whoever has a list's PIN and code can take it, and its name lets a phone bring visits, which it
# has sealed to the clinic. Nothing that this file handles can be read here.

STATIC: Final = Path(__file__).parent / "static"
SCRIPTS: Final = ("day.js", "form.js", "seal.js", "store.js")
STYLE: Final = HERE / "static" / "style.css"
WORKER: Final = "worker.js"
NAME_BYTES: Final = 16
WRONG_S: Final = 1.0
"""Whoever found a slip can try PINs no faster, until a phone has taken the list."""


def add_day(site: Site) -> None:
    """The phone's page, its files, and what it may ask."""
    app = site.app
    day, files = Day(site), "|".join((*SCRIPTS, WORKER))
    app.router.add_get("/day/", day.shown)
    app.router.add_get(f"/day/{{file:{files}}}", day.script)
    app.router.add_put("/day/visits/{visit:[0-9a-f]{32}}", day.bring)
    for question in (day.take, day.taken, day.still, day.back, day.learn):
        app.router.add_post(f"/day/{question.__name__}", question)


class Day:
    """Each question begins with the name of a list (16 bytes)."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self._rows = site.node.phones.rows
        self._trying = asyncio.Lock()

    # --- the page ---------------------------------------------------------------------------

    async def shown(self, request: web.Request) -> web.StreamResponse:
        """The empty page."""
        return self._page(request)

    async def script(self, request: web.Request) -> web.StreamResponse:
        """One of its files."""
        name = request.match_info["file"]
        raw = (STATIC / name).read_bytes()
        if name == WORKER:  # another page or script is another worker, which browsers notice
            mark = blake2b((self._page(request).text or "").encode(), digest_size=8)
            for file in (STYLE, *(STATIC / each for each in SCRIPTS)):
                mark.update(file.read_bytes())
            raw = raw.replace(b"EDITION", mark.hexdigest().encode())
        return web.Response(body=raw, content_type="text/javascript", charset="utf-8")

    def _page(self, request: web.Request) -> web.Response:
        node, language = self._site.node, self._site.language(request)
        rows = (row for row in node.medicines.rows().values() if not row.withdrawn)
        return self._site.show(
            request,
            "day.html",
            staff="",
            for_patients=False,
            usual=usual_clinic_values(),
            vaccines=node.vaccines.schedule,
            medicines=sorted((row.name, name_in(row, language)) for row in rows),
        )

    # --- a list -----------------------------------------------------------------------------

    async def take(self, request: web.Request) -> web.StreamResponse:
        """The sealed list, until a phone has it."""
        name = await _name(request)
        if not await self._site.node.phones.end_if_revoked(name):
            return problem(423, "unlock the clinic's computer, then try again")
        lent = self._rows.offered(name)
        if lent is None and self._rows.lent(name) is not None:
            return problem(409, "this list was taken already, or has ended")
        if lent is None:
            async with self._trying:
                await asyncio.sleep(WRONG_S)
            return problem(404, "no list for this PIN and code")
        await self._site.node.phones.audit_taking(name)
        now = self._site.node.desk.clock.wall_ms()  # by it a phone with a wrong clock writes times
        sealed, secrets = (b64encode(raw).decode() for raw in (lent.sealed, lent.secrets))
        result = {"now": now, "until": lent.until_ms, "sealed": sealed, "secrets": secrets}
        return web.json_response(result)

    async def taken(self, request: web.Request) -> web.StreamResponse:
        """It is on the phone's disk."""
        await self._rows.move(await _name(request), State.TAKEN)
        return web.Response(status=204)

    async def still(self, request: web.Request) -> web.StreamResponse:
        """Whether the phone may keep it."""
        await self._site.node.phones.end_if_revoked(name := await _name(request))
        holds = self._rows.holds(name)
        return web.Response(status=204) if holds else problem(410, "the clinic ended this list")

    # --- back at the clinic -----------------------------------------------------------------

    async def bring(self, request: web.Request) -> web.StreamResponse:
        """Keep a visit; the phone deletes what this has answered with 204."""
        raw = await _body(request)
        name, sealed = raw[:NAME_BYTES], raw[NAME_BYTES:]
        if self._rows.lent(name) is None:
            return problem(404, "this clinic did not make that list")
        await self._site.node.phones.end_if_revoked(name)
        try:
            await self._rows.bring(name, bytes.fromhex(request.match_info["visit"]), sealed)
        except REQUEST_ERRORS as error:
            return refused(error)
        return web.Response(status=204)

    async def learn(self, request: web.Request) -> web.StreamResponse:
        """Register a list that was made by a computer which is gone."""
        raw = await _body(request)
        try:
            await self._rows.learn(raw[:NAME_BYTES], raw[NAME_BYTES:])
        except REQUEST_ERRORS as error:
            return refused(error)
        return web.Response(status=204)

    async def back(self, request: web.Request) -> web.StreamResponse:
        """The phone has handed everything in."""
        await self._rows.move(await _name(request), State.BACK)
        return web.Response(status=204)


async def _body(request: web.Request) -> bytes:
    if not is_ours(request):
        raise web.HTTPForbidden
    return await request.read()


async def _name(request: web.Request) -> bytes:
    raw = await _body(request)
    if len(raw) != NAME_BYTES:
        raise web.HTTPBadRequest
    return raw
