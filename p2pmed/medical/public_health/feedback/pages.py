"""Feedback for the council, the facility and whoever takes slips: ``/feedback``."""

from __future__ import annotations

from typing import Any

from aiohttp import web

from p2pmed.app.web.pages.square_codes import draw_square_code
from p2pmed.errors import Invalid
from p2pmed.functions.answers import plain
from p2pmed.functions.typed_lookups import own_place
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import (
    ButtonResult,
    OperationButton,
    StoreroomForm,
    add_storeroom_page,
    button_result,
)
from p2pmed.medical.public_health.feedback import formatters
from p2pmed.medical.public_health.feedback.slips import QUESTIONS, Tick
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.sentences import say


def add_feedback(site: Site) -> None:
    """The page and its buttons."""

    async def shows(request: web.Request) -> dict[str, Any]:
        found, own = await site.node.feedback.boxes(), own_place(site.node.desk)
        carers = (
            e for _, e in MEMBER_TABLE.scan(site.node.state()) if not CARE_ROLES.isdisjoint(e.roles)
        )
        below = {e.place for e in carers if place_covers(own, e.place) and not e.revoked} - {own}
        return {
            "found": found,
            "boxes": [(each, formatters.rate(plain(each))) for each in found.boxes],
            "places": sorted(below) if site.node.feedback.is_council else [],
            "questions": QUESTIONS,
            "drawn": draw_square_code,
        }

    buttons = [
        OperationButton("feedback.print", _print),
        OperationButton("feedback.collect"),
        OperationButton("feedback.answer", _answer),
        OperationButton("feedback.account"),
        OperationButton("feedback.publish"),
        OperationButton("feedback.comments", _comments),
    ]
    add_storeroom_page(
        site, "/feedback", "feedback.html", buttons, shows, "secret", readers="feedback.list"
    )


def _number(typed: StoreroomForm, name: str) -> int:
    if (number := whole_number(typed[name], name)) is None:
        raise Invalid(say("{0}: not a whole number", name), code="not-a-number")
    return number


async def _print(site: Site, typed: StoreroomForm) -> ButtonResult:
    box = await site.node.feedback.print(typed["place"], _number(typed, "count"))
    return (
        ButtonResult(done=True, found={"slips": box})
        if box.receipt.verdict.applied
        else button_result(box)
    )


async def _answer(site: Site, typed: StoreroomForm) -> ButtonResult:
    """All fields are called ``secret``, so that no draft keeps an answer with its time."""
    try:
        ticks = {name: Tick[typed[f"{name}_secret"].upper() or "BLANK"] for name in QUESTIONS}
    except KeyError:
        raise Invalid("that page is not part of this form", hint="open the form again") from None
    text, correct = typed["text_secret"], bool(typed["correct_secret"])
    await site.node.feedback.answer(typed["secret"], text=text, correct=correct, **ticks)
    return ButtonResult(done=True)


async def _comments(site: Site, typed: StoreroomForm) -> ButtonResult:
    read = await site.node.feedback.comments(site.handles.patient(typed["box"]))
    return ButtonResult(found={"comments": read})
