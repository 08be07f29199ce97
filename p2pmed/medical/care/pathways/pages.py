"""``/programmes``: each programme's counts, and who is due for its form."""

from __future__ import annotations

from datetime import date
from typing import Final

from aiohttp import web

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical.care.pathways import formatters
from p2pmed.medical.care.pathways.service import LISTED
from p2pmed.medical.care.visits import CallResult
from p2pmed.medical.clinic_time import clinic_today, local_time
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.record.typed.resources import Condition

ALL: Final = 5_000
DECIDED: Final = ("confirmed", "refuted")


def add_programmes(site: Site) -> None:
    """The page; ``row`` chooses the programme, and ``year=last`` counts up to last year's end."""

    async def shown(request: web.Request) -> web.StreamResponse:
        pathways, query = site.node.pathways, request.query
        urls = {str(row): each.url for row, each in enumerate(await pathways.programmes())}
        row = query["row"] if query.get("row") in urls else "0"
        year = clinic_today(site.node).year
        is_past = query.get("year") == "last"
        found = await pathways.due(
            pathway=urls.get(row, ""),
            on=(date(year - 1, 12, 31) - DAY_ZERO).days if is_past else None,
            limit=0 if is_past else ALL if "all" in query else LISTED,
        )
        return await site.show_long(
            request,
            "programmes.html",
            found=found,
            row=int(row),
            year=year,
            is_past=is_past,
            cautions=formatters.cautions({"closed": found.closed, "unread": found.unread}),
            illness=(await site.node.codes.current()).by_code,
            handle=site.handles.handle,
        )

    async def answered(request: web.Request) -> web.StreamResponse:
        form = await request.post()
        patient = site.handles.patient(str(form.get("who", "")))
        if (certainty := str(form.get("act"))) in DECIDED:
            code, now = str(form.get("code", "")), local_time(site.node.desk.now_ms())
            found = Condition(patient=patient, code=code, certainty=certainty, recorded=now)
            await site.node.patients.add(found)
        else:
            await site.node.visits.call(patient, CallResult.MOVED)
        raise web.HTTPSeeOther(request.rel_url)

    site.add(
        "/programmes",
        shown,
        changes=answered,
        of="pathways",
        does={"": "visits.call", **dict.fromkeys(DECIDED, "patient.add")},
        readers="pathways.due",
    )
