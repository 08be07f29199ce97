"""Gifts: accepted or declined, received, asked for and approved: ``/gifts``."""

from __future__ import annotations

from contextlib import AsyncExitStack
from typing import Any

from aiohttp import web

from p2pmed.errors import Invalid
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import (
    ButtonResult,
    OperationButton,
    StoreroomForm,
    add_storeroom_page,
    button_result,
    second_person,
    staff_of,
)
from p2pmed.medical.supply.stockbook import stock_items
from p2pmed.medical.supply.supplies import formatters
from p2pmed.medical.supply.supplies.answers import Followed
from p2pmed.medical.supply.supplies.rules import Fact, Goods
from p2pmed.sentences import say


def add_gifts(site: Site) -> None:
    """The page and its forms."""

    async def shows(request: web.Request) -> dict[str, Any]:
        return {
            "gifts": site.node.supplies.gifts().gifts,
            "items": list(stock_items(site.node.state())),
            "signers": staff_of(site),
            "report": _report(site, request),
        }

    buttons = [
        OperationButton(
            "supplies.pledge", _pledge, success=say("The donation is recorded as offered.")
        ),
        OperationButton("supplies.accept"),
        OperationButton("supplies.decline", _decline),
        OperationButton("supplies.receive"),
        OperationButton("supplies.request"),
        OperationButton("supplies.approve", _approve),
        OperationButton("supplies.hand_out", value="give"),
    ]
    add_storeroom_page(
        site, "/gifts", "gifts.html", buttons, shows, "item", readers="supplies.gifts"
    )


def _report(site: Site, request: web.Request) -> Followed | None:
    """For the giver, where the address asks for it."""
    gift, item = request.query.get("gift", ""), request.query.get("item", "")
    if not gift or not item:
        return None
    return site.node.supplies.follow(site.handles.patient(gift), item)


def _gift(site: Site, typed: StoreroomForm) -> bytes:
    return site.handles.patient(typed["gift"])


async def _pledge(site: Site, typed: StoreroomForm) -> ButtonResult:
    if not typed["giver"]:
        raise Invalid("who is the donor?")
    line = f"{typed['item']}={typed['quantity']}"
    answer = await site.node.supplies.pledge(
        typed["giver"],
        (f"{line}@{typed['expiry']}" if typed["expiry"] else line,),
        goods=Goods(int(typed["goods"] or 0)),
        facts=tuple(each for each in Fact if typed[each.value]),
    )
    return button_result(answer)  # its findings stand beside the donation


async def _decline(site: Site, typed: StoreroomForm) -> ButtonResult:
    if not typed["reason"]:
        raise Invalid("why are you declining the donation?", hint="the donor will see this reason")
    answer = await site.node.supplies.decline(_gift(site, typed), typed["reason"])
    return button_result(answer, formatters.decided)


async def _approve(site: Site, typed: StoreroomForm) -> ButtonResult:
    async with AsyncExitStack() as stack:
        second = await second_person(site.node, typed, stack)
        request = site.handles.patient(typed["request"])
        answer = await site.node.supplies.approve(request, typed["quantity"], second=second)
    return button_result(answer, formatters.allocated)
