"""What this clinic knew then: the record as this computer had it at a moment, ``/p/HANDLE/then``.

Rule: the moments to choose from are those at which something came, by this computer's clock.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from aiohttp import web

from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.person import open_patient_for_page
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.story import history, story_entries
from p2pmed.medical.patient.timelines.answers import TimelineItem

MINUTE_MS: Final = 60_000
MOMENTS_MAX: Final = 1_000


def add_then(site: Site) -> None:
    """The page, with its slider."""

    async def shown(request: web.Request) -> web.StreamResponse:
        now = await site.person(request)
        moments = await _moments(site.node, now.items)
        at = request.query.get("at", "")
        number = min(int(at), len(moments) - 1) if at.isdecimal() else len(moments) - 1
        then = now
        if moments:
            then = await open_patient_for_page(
                site.node, now.patient, now.handle, known_ms=moments[number]
            )
        return await site.show_long(
            request,
            "then.html",
            person=now,
            moments=moments,
            number=number,
            days=await history(site.node, then, story_entries(then)),
            later=len(story_entries(now)) - len(story_entries(then)),
        )

    site.add("/p/{handle}/then", shown, readers="patient.timeline")


async def _moments(node: Node, items: Iterable[TimelineItem]) -> list[int]:
    """When something of the record came, each minute once, the newest last."""
    since, found = node.arrivals.since_ms(), set[int]()
    if since > node.desk.clock.wall_ms():
        return []  # nothing was noted yet: only the record of now is known
    async for item in node.desk.paced(items):
        entry = node.find(item.id)
        came = node.arrivals.came_ms(entry) if entry is not None else 0
        found.add(max(came, since) // MINUTE_MS * MINUTE_MS + MINUTE_MS - 1)
    return sorted(found)[-MOMENTS_MAX:]
