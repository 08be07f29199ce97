"""The ``/incoming`` web page, where staff match incoming clinical messages to patients.

It also lists the referrals whose patient has no medical record number.
"""

from __future__ import annotations

from typing import Any

from aiohttp import web

from p2pmed.app.web.pages.patient_digits import with_patient_names
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import OperationButton, add_storeroom_page


def add_incoming(site: Site) -> None:
    """The page and its forms."""

    async def shows(request: web.Request) -> dict[str, Any]:
        found = await site.node.intake.waiting()
        reasons = await with_patient_names(site, [each.why for each in found.waiting])
        return {"found": found, "reasons": reasons, "tied": await site.node.intake.ties()}

    buttons = [
        OperationButton("import.answer"),
        OperationButton("import.answer", value="new", fixed={"new": True}),
        OperationButton("import.answer", value="discard", fixed={"discard": True}),
        OperationButton("import.tie"),
        OperationButton("import.tie", value="accept", fixed={"accept": True}),
        OperationButton("import.tie", value="untie", fixed={"remove": True}),
    ]
    add_storeroom_page(
        site, "/incoming", "incoming.html", buttons, shows, "", readers="import.waiting"
    )
