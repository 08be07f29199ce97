"""Rebates and chargebacks: offer, accept, claim, answer and pay on ``/rebates``."""

from __future__ import annotations

from typing import Any

from aiohttp import web

from p2pmed.app.web.pages.rights import members_with
from p2pmed.functions.columns import money_text
from p2pmed.medical.insurance.rebates import formatters
from p2pmed.medical.insurance.rebates.rules import TRADERS, acts_for
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import OperationButton, add_storeroom_page


def add_rebates(site: Site) -> None:
    """The page and its forms."""

    async def shows(request: web.Request) -> dict[str, Any]:
        node = site.node
        await node.desk.catch_up()
        others = members_with(node, *TRADERS).items()
        return {
            "found": await node.rebates.show(),
            "buyers": {k: name for k, name in others if not acts_for(node.state(), k, node.key)},
            "money": money_text,
            "words": formatters,
        }

    buttons = [
        OperationButton("rebates.offer"),
        OperationButton("rebates.accept"),
        OperationButton("rebates.claim"),
        OperationButton("rebates.answer"),
        OperationButton("rebates.paid"),
        OperationButton("rebates.end"),
    ]
    add_storeroom_page(site, "/rebates", "rebates.html", buttons, shows, "", readers="rebates.show")
