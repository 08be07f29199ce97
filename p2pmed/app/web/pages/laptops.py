"""``/laptops``: a county's clerk enrols laptops by their codes; ``/renew``: its own credential.

Every form of the first leads back to it, so a reload never spends one of the three tries.
"""

from __future__ import annotations

from typing import Final

from aiohttp import web

from p2pmed.app.web.pages.site import Site
from p2pmed.errors import Conflict, P2pmedError
from p2pmed.node.joining.issuing_keys import no_key
from p2pmed.node.node import Node

AGAIN_S: Final = "2"
"""The page loads again while it waits for the laptop, and has no field to type in."""


class _Page:
    def __init__(self, site: Site[Node]) -> None:
        self._site = site
        self._laptops = site.node.laptops
        self._refused: tuple[str, P2pmedError, str] | None = None
        """The browser whose last form was refused, why, and the village that it named."""

    async def show(self, request: web.Request) -> web.StreamResponse:
        laptops, now = self._laptops, self._laptops.show()
        fault: P2pmedError | None = None if laptops.has_key else no_key()
        village = ""
        is_waiting = now.is_open and (now.asking is None or bool(now.asking.code))
        if self._refused and self._refused[0] == self._site.visitors.name(request):
            _, fault, village = self._refused
            self._refused = self._refused if is_waiting else None
        page = self._site.show(
            request,
            "laptops.html",
            now=now,
            fault=fault,
            village=village,
            has_key=laptops.has_key,
            is_county=laptops.is_county,
        )
        if is_waiting:
            page.headers["Refresh"] = AGAIN_S
        return page

    async def change(self, request: web.Request) -> web.StreamResponse:
        form, laptops = await request.post(), self._laptops
        village = str(form.get("new", "")).strip() or str(form.get("village", ""))
        self._refused = None
        applicant = laptops.show().asking
        try:
            if form.get("act") in ("accept", "refuse") and applicant:
                _must_be_shown(applicant.device, form.get("asking"))
            match form.get("act"):
                case "open":
                    await laptops.open(str(form.get("passphrase", "")))
                case "accept":
                    laptops.accept(str(form.get("code", "")), village)
                case "refuse":
                    laptops.refuse()
                case "close":
                    laptops.close()
        except P2pmedError as error:
            # Without its traceback, whose frames hold the passphrase.
            self._refused = self._site.visitors.name(request), error.with_traceback(None), village
        raise web.HTTPSeeOther("/laptops")

    async def renew(self, request: web.Request) -> web.StreamResponse:
        until, fault = "", None
        try:
            if request.method == "POST":
                typed = str((await request.post()).get("passphrase", ""))
                until = (await self._laptops.renew(typed)).until
        except P2pmedError as error:
            fault = error.with_traceback(None)
        return self._site.show(request, "renew.html", until=until, fault=fault)


def _must_be_shown(requesting: str, shown: object) -> None:
    """A page with a field does not reload, so the laptop that it names may have left."""
    if shown != requesting:
        raise Conflict("a different laptop is now asking to join, so nothing was changed")


def add_laptops(site: Site[Node]) -> None:
    """Add the pages."""
    page = _Page(site)
    site.add("/laptops", page.show, changes=page.change, does="laptops.open")
    site.add("/renew", page.renew, changes=page.renew, does="laptops.renew")
