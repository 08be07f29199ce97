"""``/day/``: the page that a phone keeps, and what it asks of the clinic. Nobody signs in here.

Whoever has a list's PIN and code can take it, and its name lets a phone bring visits, which it has
sealed to the clinic. Nothing that this file handles can be read here.
"""

from __future__ import annotations

import asyncio
from base64 import b64encode
from hashlib import blake2b
from pathlib import Path
from typing import Final

from aiohttp import web

from p2pmed.errors import LocalProtocolError
from p2pmed.medical.care.phones.lists import State
from p2pmed.medical.care.visits.usual import usual
from p2pmed.medical.supply.medicines.listing import name_in
from p2pmed.web.guard import is_ours
from p2pmed.web.pages.site import HERE, Site
from p2pmed.web.problems import problem, refused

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
            usual=usual(),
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
        told = {"now": now, "until": lent.until_ms, "sealed": sealed, "secrets": secrets}
        return web.json_response(told)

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
        except LocalProtocolError as error:
            return refused(error)
        return web.Response(status=204)

    async def learn(self, request: web.Request) -> web.StreamResponse:
        """Register a list that was made by a computer which is gone."""
        raw = await _body(request)
        try:
            await self._rows.learn(raw[:NAME_BYTES], raw[NAME_BYTES:])
        except LocalProtocolError as error:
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
