"""A patient's inbox: ``/p/HANDLE/inbox``. Its form names exactly the items that the page shows."""

from __future__ import annotations

from aiohttp import web

from p2pmed.errors import Invalid
from p2pmed.medical.care.visits import Then
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.today import mark_seen, parse_form_choice, picked_day
from p2pmed.medical.record.person import Correction


def add_inbox(site: Site) -> None:
    """The items in full, *Seen*, and the form for an answer on paper."""
    does = {"": "visits.seen", "paper": "refer.paper"}
    add_form(
        site, "/p/{handle}/inbox", _show, _press, of="visits", does=does, readers="visits.inbox"
    )


async def _show(page: FormPage) -> web.StreamResponse:
    node, patient, query = page.node, page.named(), page.request.query
    referral = _referral(page)
    sent = node.referrals._by_id(referral) if referral else None
    return page.show(
        "inbox.html",
        person=await page.site.person(page.request, strip=True),
        inbox=await node.inbox.of(patient, seen="all" in query),
        shows_all="all" in query,
        asks_paper="paper" in query or page.typed["act"] == "paper",
        hospital=sent.row.to if sent else "",
        today=clinic_today(node).isoformat(),
    )


def _referral(page: FormPage) -> bytes:
    """The referral from whose page the form for an answer on paper was opened."""
    handle = page.request.query.get("paper", "")
    return page.site.handles.patient(handle) if handle else b""


async def _record_death(page: FormPage) -> None:
    node, patient = page.node, page.named()
    if day := await node.inbox.unrecorded_death([node.desk.record(page.typed["seen"])], patient):
        await node.patients._correct(patient, Correction(died=day), reason="died")


async def _press(page: FormPage) -> web.StreamResponse | None:
    node, typed, patient = page.node, page.typed, page.named()
    if typed["act"] == "paper":
        await node.referrals.enter_paper_answer(
            patient,
            typed["answer"],
            hospital=typed["hospital"],
            day=picked_day(typed["day"]),
            referral=_referral(page) or None,
        )
        raise web.HTTPSeeOther(page.request.path)
    if not typed["seen"]:
        raise Invalid("nothing was chosen", hint="choose one of the answers")
    if typed["act"] == "died":
        await _record_death(page)
    await mark_seen(
        node, patient, typed["seen"], parse_form_choice(Then, typed["then"] or "nothing")
    )
    is_done = not (await node.inbox.of(patient, limit=0)).of
    raise web.HTTPSeeOther("/today" if is_done else page.request.path)
