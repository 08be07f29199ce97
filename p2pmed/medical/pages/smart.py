"""A program asks to read a patient: ``/smart/authorize``. The person at the screen chooses whom."""

from __future__ import annotations

from typing import Any
from urllib.parse import urlsplit

from aiohttp import web

from p2pmed.errors import Invalid
from p2pmed.medical.exchange.fhir_server.smart import AUTHORIZE, EXCHANGE, Smart, read_launch
from p2pmed.medical.pages.people import people_rows
from p2pmed.medical.pages.site_types import Site


def add_smart(site: Site, app: web.Application) -> None:
    """The page, and the address at which a program exchanges its code."""
    smart = Smart(site.node)

    async def asked(request: web.Request) -> web.StreamResponse:
        launch = read_launch(request.query)
        return _page(site, request, client=launch.client, typed="", found=None)

    async def pressed(request: web.Request) -> web.StreamResponse:
        launch, form = read_launch(request.query), await request.post()
        if form.get("act") == "no":
            raise web.HTTPSeeOther(smart.refuse(launch))
        if form.get("patient"):
            patient = site.handles.patient(str(form["patient"]))
            raise web.HTTPSeeOther(smart.allow(launch, patient))
        typed = str(form.get("who", "")).strip()
        if not typed:
            raise Invalid(
                "no patient was chosen", hint="type a name, a card number or a telephone number"
            )
        answer = await site.node.search._by_text(typed)
        rows = await people_rows(site, [(one.patient, one.demographics) for one in answer.patients])
        return _page(site, request, client=launch.client, typed=typed, found=rows)

    async def exchanged(request: web.Request) -> web.StreamResponse:
        form = {name: str(value) for name, value in (await request.post()).items()}
        token = smart.exchange(form) if form.get("grant_type") == "authorization_code" else None
        if token is None:
            return web.json_response({"error": "invalid_grant"}, status=400)
        return web.json_response(token)

    site.add(AUTHORIZE, asked, changes=pressed, does="patient.timeline")
    app.router.add_post(EXCHANGE, exchanged)


def _page(site: Site, request: web.Request, **words: Any) -> web.StreamResponse:
    """A browser follows a form only to where its page allows: here, also back to the program."""
    page = site.show(request, "smart.html", **words)
    back = urlsplit(request.query["redirect_uri"])
    page.headers["Content-Security-Policy"] = (
        "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; "
        f"form-action 'self' {back.scheme}://{back.netloc}; base-uri 'none'; frame-ancestors 'none'"
    )
    return page
