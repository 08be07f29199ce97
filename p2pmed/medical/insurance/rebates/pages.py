"""Rebates and chargebacks: offer, accept, claim, answer and pay on ``/rebates``."""

from __future__ import annotations

from typing import Any

from aiohttp import web

from p2pmed.errors import ConfigError
from p2pmed.functions.columns import money
from p2pmed.functions.finding import calendar_day
from p2pmed.medical.insurance.rebates import words
from p2pmed.medical.insurance.rebates.rules import TRADERS, acts_for
from p2pmed.medical.pages.storeroom import Form, Told, add_room, told_of
from p2pmed.web.pages.rights import members_with
from p2pmed.web.pages.site import Site


def add_rebates(site: Site) -> None:
    """The page and its forms."""

    async def shows(request: web.Request) -> dict[str, Any]:
        node = site.node
        await node.desk.catch_up()
        others = members_with(node, *TRADERS).items()
        return {
            "found": await node.rebates.show(),
            "buyers": {k: name for k, name in others if not acts_for(node.state(), k, node.key)},
            "handle": site.handles.handle,
            "money": money,
            "words": words,
        }

    acts = {"offer": _offer, **dict.fromkeys(("accept", "claim", "answer", "paid", "end"), _step)}
    add_room(site, "/rebates", "rebates.html", acts, shows, "")


async def _offer(site: Site, typed: Form) -> Told:
    if not typed["table"]:
        raise ConfigError("choose a file")
    days = site.node.desk.days
    answer = await site.node.rebates.offer(
        site.handles.patient(typed["payee"]),
        typed["table"],
        start=calendar_day(days, typed["start"], "start"),
        end=calendar_day(days, typed["end"], "end"),
    )
    return told_of(answer, words.offered)


async def _step(site: Site, typed: Form) -> Told:
    rebates, contract = site.node.rebates, site.handles.patient(typed["contract"])
    match typed["act"]:
        case "accept":
            return told_of(await rebates.accept(contract))
        case "claim":
            return told_of(await rebates.claim(contract, table=typed["table"]), words.reconciled)
        case "answer":
            return told_of(await rebates.answer(contract), words.reconciled)
        case "paid":
            amount, reference = typed["amount"], typed["reference"]
            return told_of(await rebates.paid(contract, amount, reference=reference))
    return told_of(await rebates.end(contract))
