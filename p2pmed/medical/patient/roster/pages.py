"""The file of all patients; ``/roster`` leads to the importer's page."""

from __future__ import annotations

import asyncio

from aiohttp import web

from p2pmed.functions.roles import ADMINISTRATOR
from p2pmed.functions.sheet_files import TYPES, file_of
from p2pmed.sentences import say_check
from p2pmed.web.pages.site import Site


def add_roster(site: Site) -> None:
    """Both addresses."""

    async def saved(request: web.Request) -> web.StreamResponse:
        if (ending := request.match_info["ending"]) not in TYPES:
            raise web.HTTPNotFound
        table, lacking = await site.node.roster.table()
        note = [
            "total",
            say_check("CAREFUL: not counted, records that do not open here: {0}", lacking),
        ]
        body = await asyncio.to_thread(file_of, [*table, note] if lacking else table, ending)
        headers = {"Content-Disposition": f'attachment; filename="patients.{ending}"'}
        return web.Response(body=body, content_type=TYPES[ending], headers=headers)

    site.lead("/roster", "/tables/roster.add")
    site.add("/roster/patients.{ending}", saved, of="roster", readers=ADMINISTRATOR)
