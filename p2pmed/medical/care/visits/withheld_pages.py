"""What a visit had to leave out of the record is saved with the patient's card."""

from __future__ import annotations

from aiohttp import web

from p2pmed.errors import REQUEST_ERRORS, P2pmedError
from p2pmed.medical.pages.photos import posted
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.treat import opened_card


def add_withheld(site: Site) -> None:
    """``/p/HANDLE/visit/complete``."""

    async def completed(request: web.Request) -> web.StreamResponse:
        handle = request.match_info["handle"]
        patient, visits = site.handles.patient(handle), site.node.visits
        try:
            form = await posted(request, "card")
            if "discard" in form:
                await visits.discard(patient)
                raise web.HTTPSeeOther(f"/p/{handle}")
            card, pin = form.get("card", ""), form.get("pin", "")
            unlocked_keys = await opened_card(site.node, card, pin) if card else None
            await visits.complete(patient, card=unlocked_keys)
        except REQUEST_ERRORS as error:
            return await asked(request, error)
        return await asked(request, saved=True)

    async def asked(
        request: web.Request, fault: P2pmedError | None = None, *, saved: bool = False
    ) -> web.StreamResponse:
        person = await site.person(request, strip=True)
        return site.show(
            request,
            "complete.html",
            400 if fault else 200,
            person=person,
            withheld=site.node.visits.withheld(patient=person.patient).entries,
            fault=fault,
            saved=saved,
        )

    site.add(
        "/p/{handle}/visit/complete", asked, changes=completed, of="visits", does="visits.complete"
    )
