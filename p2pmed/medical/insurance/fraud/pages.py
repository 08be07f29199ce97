"""``/fraud``: an insurer's signs, an auditor's reports, and what a clinic tells its insurer."""

from __future__ import annotations

from typing import Any

from aiohttp import web

from p2pmed.app.web.pages.rights import members_with
from p2pmed.functions.answers import plain
from p2pmed.functions.columns import money_text
from p2pmed.functions.typed_lookups import parse_clinic_date
from p2pmed.identity.roles import Role
from p2pmed.kinds.roles import CARE_ROLES, OVERSEER_ROLES
from p2pmed.medical.insurance.fraud import formatters
from p2pmed.medical.insurance.fraud.signs import Rule
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import (
    ButtonResult,
    OperationButton,
    StoreroomForm,
    add_storeroom_page,
    button_result,
)
from p2pmed.mesh.membership import member

SHOWN = 50


def add_fraud(site: Site) -> None:
    """The page and its buttons."""

    async def shows(request: web.Request) -> dict[str, Any]:
        node, requested = site.node, request.query
        own = member(node.state(), node.key)
        roles = set(own.roles if own else ())
        rule = next((each for each in Rule if each == requested.get("rule")), None)
        return {
            "is_insurer": Role.INSURER in roles,
            "found": node.fraud.last(rule=rule, place=requested.get("place", ""), most=SHOWN),
            "reports": (await node.fraud.reports()).reports if OVERSEER_ROLES & roles else None,
            "auditors": members_with(node, *OVERSEER_ROLES),
            "insurers": members_with(node, Role.INSURER) if CARE_ROLES & roles else {},
            "plain": plain,
            "words": formatters,
            "money": money_text,
        }

    buttons = [
        OperationButton("fraud.search", _search),
        OperationButton("fraud.review", _review, value="confirm"),
        OperationButton("fraud.review", _review, value="clear"),
        OperationButton("fraud.send", auditor="to"),
        OperationButton("fraud.tell", insurer="to"),
    ]
    add_storeroom_page(
        site, "/fraud", "fraud.html", buttons, shows, "words", readers="fraud.search"
    )


def _days(site: Site, typed: StoreroomForm) -> dict[str, Any]:
    days = site.node.desk.days
    return {
        name: parse_clinic_date(days, typed[name], name)
        for name in ("since", "until")
        if typed[name]
    }


async def _search(site: Site, typed: StoreroomForm) -> ButtonResult:
    await site.node.fraud.search(**_days(site, typed))
    return ButtonResult()


async def _review(site: Site, typed: StoreroomForm) -> ButtonResult:
    sign, is_confirmed = site.handles.patient(typed["sign"]).hex(), typed["act"] == "confirm"
    return button_result(
        await site.node.fraud.review(sign, confirmed=is_confirmed, words=typed["words"])
    )
