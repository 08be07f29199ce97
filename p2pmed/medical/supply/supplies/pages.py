"""Gifts: accepted or declined, received, asked for and approved: ``/gifts``."""

from __future__ import annotations

from contextlib import AsyncExitStack
from typing import Any

from aiohttp import web

from p2pmed.errors import ConfigError
from p2pmed.medical.pages.storeroom import (
    Form,
    Told,
    add_room,
    second_person,
    staff_of,
    told_of,
)
from p2pmed.medical.supply.stockbook import items
from p2pmed.medical.supply.stockbook.words import moved
from p2pmed.medical.supply.supplies import words
from p2pmed.medical.supply.supplies.answers import Followed
from p2pmed.medical.supply.supplies.bodies import Fact, Goods
from p2pmed.web.pages.site import Site


def add_gifts(site: Site) -> None:
    """The page and its forms."""

    async def shows(request: web.Request) -> dict[str, Any]:
        return {
            "gifts": site.node.supplies.gifts().gifts,
            "items": list(items(site.node.state())),
            "signers": staff_of(site),
            "handle": site.handles.handle,
            "report": _report(site, request),
        }

    acts = {
        "pledge": _pledge,
        "accept": _accept,
        "decline": _decline,
        "receive": _receive,
        "request": _request,
        "approve": _approve,
        "give": _give,
    }
    add_room(site, "/gifts", "gifts.html", acts, shows, "item")


def _report(site: Site, request: web.Request) -> Followed | None:
    """For the giver, where the address asks for it."""
    gift, item = request.query.get("gift", ""), request.query.get("item", "")
    if not gift or not item:
        return None
    return site.node.supplies.follow(site.handles.patient(gift), item)


def _gift(site: Site, typed: Form) -> bytes:
    return site.handles.patient(typed["gift"])


async def _pledge(site: Site, typed: Form) -> Told:
    if not typed["giver"]:
        raise ConfigError("who gives it?")
    line = f"{typed['item']}={typed['quantity']}"
    answer = await site.node.supplies.pledge(
        typed["giver"],
        (f"{line}@{typed['expiry']}" if typed["expiry"] else line,),
        goods=Goods(int(typed["goods"] or 0)),
        facts=tuple(each for each in Fact if typed[each.value]),
    )
    return told_of(answer, words.pledged)


async def _accept(site: Site, typed: Form) -> Told:
    answer = await site.node.supplies.accept(_gift(site, typed), reason=typed["reason"])
    return told_of(answer, words.decided)


async def _decline(site: Site, typed: Form) -> Told:
    if not typed["reason"]:
        raise ConfigError("why is it declined?", hint="the giver is told")
    answer = await site.node.supplies.decline(_gift(site, typed), typed["reason"])
    return told_of(answer, words.decided)


async def _receive(site: Site, typed: Form) -> Told:
    answer = await site.node.supplies.receive(
        _gift(site, typed),
        typed["item"],
        typed["quantity"],
        lot=typed["lot"],
        expiry=typed["expiry"],
    )
    return told_of(answer, moved)


async def _request(site: Site, typed: Form) -> Told:
    receipt = await site.node.supplies.request(
        _gift(site, typed), typed["item"], typed["quantity"], typed["to"]
    )
    return told_of(receipt)


async def _approve(site: Site, typed: Form) -> Told:
    async with AsyncExitStack() as stack:
        second = await second_person(site.node, typed, stack)
        request = site.handles.patient(typed["request"])
        answer = await site.node.supplies.approve(request, typed["quantity"], second=second)
    return told_of(answer, words.allocated)


async def _give(site: Site, typed: Form) -> Told:
    answer = await site.node.supplies.hand_out(
        _gift(site, typed), typed["item"], typed["quantity"], typed["to"]
    )
    return told_of(answer, moved)
