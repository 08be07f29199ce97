"""Send packs on, trace them, and compare prices: ``/store``."""

from __future__ import annotations

from typing import Any, Final

from aiohttp import web

from p2pmed.app.web.pages.rights import may_write, members_with
from p2pmed.errors import Invalid, P2pmedError
from p2pmed.functions.answers import plain
from p2pmed.functions.columns import answer_lines
from p2pmed.functions.function import GOODS_DEVICE_ROLES
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import (
    ButtonResult,
    OperationButton,
    StoreroomForm,
    add_storeroom_page,
)
from p2pmed.medical.supply.drugs import formatters, parse_scanned_pack
from p2pmed.medical.supply.drugs.argument_types import find_taker
from p2pmed.medical.supply.drugs.box_service import box_or_pack
from p2pmed.medical.supply.drugs.boxes import packs_in
from p2pmed.medical.supply.drugs.questions import pack_thing, traced_thing
from p2pmed.medical.supply.prices import chain_lines, compared_lines, prices_shown
from p2pmed.medical.supply.products import products
from p2pmed.sentences import say

TICKED: Final = "pack "
"""How the name of a pack's tick box begins; GTIN and serial follow."""
TICKS_MAX: Final = 30
"""Of one lot; further packs are scanned."""


def add_store(site: Site) -> None:
    """The page and its forms."""
    node = site.node

    async def shows(request: web.Request) -> dict[str, Any]:
        return {
            "stock": node.drugs.stock(),
            "others": {
                key.hex(): name for key, name in members_with(node, *GOODS_DEVICE_ROLES).items()
            }
            | {place: place for place, each in node.desk.adopted().items() if each.device},
            "products": {each.gtin: each.name for each, _ in products(node.state())},
            "may_list_prices": may_write(node, "price.list"),
            "ticks_max": TICKS_MAX,
        }

    buttons = [
        OperationButton(
            "drugs.ship", _send, value="send", success=say("The shipment is recorded.")
        ),
        OperationButton("drugs.trace", _trace),
        OperationButton("price.check", _price, value="price"),
        OperationButton("price.paid", gtin="scan", success=say("The price paid is recorded.")),
    ]
    add_storeroom_page(
        site, "/store", "storekeeper.html", buttons, shows, "scan", readers="drugs.stock"
    )


async def _send(site: Site, typed: StoreroomForm) -> ButtonResult:
    """One shipment for each box and each medicine; a refusal ends it, and says what has left."""
    desk, packs = site.node.desk, dict[str, dict[str, None]]()
    if not typed["to"]:
        raise Invalid("no destination was chosen", hint="choose a place")
    to = find_taker(desk, typed["to"])
    for name in filter(lambda name: name.startswith(TICKED), typed):
        gtin, _, serial = name.removeprefix(TICKED).partition(" ")
        packs.setdefault(gtin, {})[serial] = None
    for scan in filter(None, map(str.strip, typed["packs"].splitlines())):
        if any(packs_in(desk.state(), box_or_pack(scan) or " ")):
            packs[scan] = {}
        else:
            code = parse_scanned_pack(desk, scan, needed=("serial",))
            packs.setdefault(code.gtin, {})[code.serial] = None
    if not packs:
        raise Invalid("no packs were chosen", hint="tick the packs, or scan them")
    sent = 0
    for gtin, serials in packs.items():
        try:
            answer = await site.node.drugs.ship(to, gtin, tuple(serials))
            refused = [] if answer.receipt.verdict.applied else formatters.written(plain(answer))
        except P2pmedError as error:
            if not sent:
                raise
            refused = [error.sentence]
        if refused:
            return ButtonResult(lines=(*refused, say("packs that were sent anyway: {0}", sent)))
        sent += answer.packs
    return ButtonResult(done=True, lines=(say("packs on their way: {0}", sent),))


async def _trace(site: Site, typed: StoreroomForm) -> ButtonResult:
    node = site.node
    code = parse_scanned_pack(node.desk, typed["scan"], serial=typed["serial"], lot=typed["lot"])
    if typed["lot"] or not code.serial:
        if thing := traced_thing(node.desk, code.gtin, lot=code.lot):
            await node.desk.asking.ask(thing, force=True)
        found = plain(node.drugs.trace(code.gtin, lot=code.lot))
        return ButtonResult(found=answer_lines(found, formatters.traced))
    await node.desk.asking.ask(pack_thing(node.desk, code), force=True)
    await node.desk.asking.ask(prices_shown(node.desk, code.gtin, code.serial), force=True)
    lines = answer_lines(plain(node.drugs.trace(code.gtin, code.serial)), formatters.traced)
    chain = node.prices.chain(code.gtin, code.serial)
    is_priced = any(link.amount is not None for link in chain.links)
    return ButtonResult(found=[*lines, *(chain_lines(plain(chain)) if is_priced else ())])


async def _price(site: Site, typed: StoreroomForm) -> ButtonResult:
    compared = site.node.prices.check(typed["scan"], typed["amount"], currency=typed["currency"])
    return ButtonResult(found=compared_lines(plain(compared)))
