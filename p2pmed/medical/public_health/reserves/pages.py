"""Days of stock left, proposed transfers and signed ones: ``/reserves``."""

from __future__ import annotations

from typing import Any, Final

from aiohttp import web

from p2pmed.functions.answers import plain
from p2pmed.medical.pages.storeroom import Form, Told, add_room, told_of
from p2pmed.medical.public_health.reserves import words
from p2pmed.medical.supply.stockbook import items, moved_lines
from p2pmed.node.access.staff_roles import require
from p2pmed.web.pages.site import Site

LINES_AT_ONCE: Final = 100
BARS: Final = 12


def add_reserves(site: Site) -> None:
    """The page and its forms."""

    async def shows(request: web.Request) -> dict[str, Any]:
        found = site.node.reserves.show(request.query.get("item", ""))
        known = [each for each in found.at_hand if each.days_left is not None][:BARS]
        return {
            "found": found,
            "lines": found.at_hand[: None if "all" in request.query else LINES_AT_ONCE],
            "chart": [(f"{each.place}: {each.item}", each.days_left) for each in known],
            "notes": words.cautions(plain(found)),
            "progress": lambda transfer: words.progress(plain(transfer)),
            "goods": list(items(site.node.state())),
            "chosen": request.query.get("item", ""),
            "is_officer": site.node.reserves.is_officer,
            "handle": site.handles.handle,
        }

    acts = {"need": _need, "sign": _sign, "send": _send, "receive": _receive, "cancel": _cancel}
    add_room(site, "/reserves", "reserves.html", acts, shows, "item")


async def _need(site: Site, typed: Form) -> Told:
    need = site.node.reserves.need
    return told_of(await need(typed["item"], daily=typed["daily"], reserved=typed["reserved"]))


async def _sign(site: Site, typed: Form) -> Told:
    require(site.node.sessions, "reserves.sign")
    order = (typed[name] for name in ("item", "quantity", "source", "target"))
    return told_of(await site.node.reserves.sign(*order))


async def _send(site: Site, typed: Form) -> Told:
    order = site.handles.patient(typed["transfer"])
    moved = await site.node.reserves.send(order, typed["quantity"], lot=typed["lot"])
    return told_of(moved, moved_lines)


async def _receive(site: Site, typed: Form) -> Told:
    order = site.handles.patient(typed["transfer"])
    moved = await site.node.reserves.receive(order, typed["quantity"], lot=typed["lot"])
    return told_of(moved, moved_lines)


async def _cancel(site: Site, typed: Form) -> Told:
    order = site.handles.patient(typed["transfer"])
    return told_of(await site.node.reserves.cancel(order, typed["reason"]))
