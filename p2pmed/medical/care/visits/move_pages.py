"""The page on which a visit is moved to the right patient."""

from __future__ import annotations

from aiohttp import web

from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.visits.corrections.whole_visit import events_after
from p2pmed.medical.pages.entry_correction import receipts_of
from p2pmed.medical.pages.find import TYPED_CHARS_MAX, rows_found
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.patient.chart import resource_moment_ms
from p2pmed.medical.record.origins import origin_event_in


def add_move(site: Site) -> None:
    """``/p/HANDLE/e/ENTRY/move``: find the person, and press the name."""
    add_form(site, "/p/{handle}/e/{entry}/move", _page, _move, of="visits", does="visits.move")


async def _move(page: FormPage) -> None:
    to, who = page.typed["to"], page.typed["who"][:TYPED_CHARS_MAX]
    if "to" not in page.typed:
        page.done(typed=who, found=await rows_found(page.site, who))
        return
    with reads_to("select"):
        items = (await page.node.charts._open(page.named())).items
    visit = next((each for each in items if each.id == page.named("entry")), None)
    receipts = await receipts_of(page.site, visit) if visit else []
    answer = await page.node.visits.move(page.named("entry"), page.site.handles.patient(to))
    danger = answer.danger is not None and (answer.danger.level or answer.danger.again)
    left = answer.to_do or answer.rewrite or answer.stays or answer.closed or answer.withheld
    if not (danger or answer.against or left or receipts):
        raise web.HTTPSeeOther(f"/p/{to}")
    page.done(answer=answer, to=to, receipts=receipts, paid_visit=page.named("entry"))


async def _page(page: FormPage) -> web.StreamResponse:
    person = await page.site.person(page.request, strip=True)
    members = person.opened.said.members
    visit = origin_event_in(members.get(page.named("entry"), {}))
    later = [
        resource_moment_ms(members[e.id]) or e.recorded_ms
        for e in events_after(person.opened, visit)
        if visit
    ]
    return page.show("move.html", person=person, later=later, typed="", found=None, answer=None)
