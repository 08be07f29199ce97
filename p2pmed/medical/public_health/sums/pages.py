"""Sums without names, for the county and for a clinic: ``/sums``."""

from __future__ import annotations

from typing import Any

from aiohttp import web

from p2pmed.functions.answers import plain
from p2pmed.medical.pages.storeroom import Form, Told, add_room, told_of
from p2pmed.medical.public_health.sums import words
from p2pmed.web.pages.site import Site


def add_sums(site: Site) -> None:
    """The page and its buttons."""

    async def shows(request: web.Request) -> dict[str, Any]:
        found = await site.node.sums.questions()
        return {
            "found": found,
            "sums": [
                (
                    each,
                    [(e.label, e.total) for e in each.cells if e.total],
                    words.remarks(plain(each)),
                )
                for each in found.sums
            ],
            "oversees": site.node.reports.oversees,
            "handle": site.handles.handle,
        }

    acts = {"join": _join, "give": _give, "close": _close}
    add_room(site, "/sums", "sums.html", acts, shows, "question")


async def _join(site: Site, typed: Form) -> Told:
    return told_of(await site.node.sums.join(stop=bool(typed["stop"])))


async def _give(site: Site, typed: Form) -> Told:
    return told_of(await site.node.sums.give(site.handles.patient(typed["question"])), words.given)


async def _close(site: Site, typed: Form) -> Told:
    return told_of(await site.node.sums.close(site.handles.patient(typed["question"])))
