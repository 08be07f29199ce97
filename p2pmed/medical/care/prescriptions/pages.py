"""The web page for writing and listing a patient's prescriptions: ``/p/HANDLE/prescribe``."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, TypeAlias

from aiohttp import web

from p2pmed.app.web.pages.square_codes import drawn_to_scale
from p2pmed.errors import Conflict
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.prescriptions.paper import open_papers
from p2pmed.medical.care.prescriptions.prescription_answer import OVER
from p2pmed.medical.care.visits import last_visit
from p2pmed.medical.care.visits.field_pages import typed_form
from p2pmed.medical.care.visits.order_pages import (
    check_orders,
    prescribe_orders,
    record_answers,
    show_order_form,
    show_orders_alone,
    was_shown,
)
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.record.access.guard import has_named
from p2pmed.sentences import say

Rows: TypeAlias = dict[str, Sequence[str]]


def add_prescribing(site: Site) -> None:
    """The form, the sheet, and the patient's prescriptions."""
    add_form(
        site, "/p/{handle}/prescribe", _form, _press, of="prescription", does="prescription.issue"
    )


async def _press(page: FormPage) -> web.StreamResponse | None:
    site, request, typed, action = page.site, page.request, page.typed, page.typed["act"]
    if action == "cancel":
        await site.node.prescriptions.cancel(typed["number"], "not-needed")
        raise web.HTTPSeeOther(request.path)
    if action == "sheet":
        return await _sheet(site, request, typed["number"])
    rows = await _rows(request)
    await record_answers(site, page.named(), rows)
    if has_named():  # beside that answer, every member would see whose prescription it is
        page.results["is_answered"] = True
        # Left ticked, they would be saved again at each press, and nothing ever prescribed.
        return await _form(page, rows | {"allergies": [""], "pregnancy": [""]})
    if action != "save" or not was_shown(await check_orders(site, request, rows), rows):
        return None
    await prescribe_orders(site, request, rows)
    raise web.HTTPSeeOther(f"{request.path}#known")


async def _rows(request: web.Request) -> Rows:
    """The fields that were sent, with each medicine from a pharmacy."""
    typed = await typed_form(request)
    return {**typed, "elsewhere": ["yes"] * len(typed.get("medicine", ()))}


async def _form(page: FormPage, rows: Rows | None = None) -> web.StreamResponse:
    site, request, patient = page.site, page.request, page.named()
    more: dict[str, Any] = {
        "at_pharmacy": True,
        **page.results,
        "despite": await open_despite(page.node, patient),
        "known": (await page.node.prescriptions.listed(patient=patient)).prescriptions,
    }
    if request.method != "POST":
        return await show_order_form(site, request, **more)
    rows = rows or await _rows(request)
    return await show_orders_alone(site, request, rows, fault=page.fault, **more)


async def open_despite(node: Node, patient: bytes) -> tuple[str, ...]:
    """The patient's prescriptions that can still be filled, with each allergy against them."""
    with reads_to("select"):  # each medicine is audited as it is screened
        lines = node.prescriptions.unfinished(patient=patient).prescriptions
    result = []
    for medicine in dict.fromkeys(each.medicine for each in lines if each.state not in OVER):
        await node.desk.give_way()
        found = (await node.medicines.screen(patient, medicine)).whole.found
        result += [
            say("{0}: {1}", medicine, e.text) for e in found if e.is_allergy and e.is_compared
        ]
        await node.desk.give_way()
    return tuple(result)


async def _sheet(site: Site, request: web.Request, number: str) -> web.StreamResponse:
    """The paper that has this prescription, with the others that were written beside it."""
    node, rx = site.node, await site.node.prescriptions.look_up(number)
    person = await site.person(request)
    papers = await open_papers(node, person.patient, lambda line: line.until == rx.until)
    papers = [e for e in papers if any(x.issued and x.issued.number == rx.number for x in e.lines)]
    if not papers:
        raise Conflict(
            rx.why_not or say("the prescription for this medicine was already signed or removed")
        )
    return site.show(
        request,
        "prescription.html",
        person=person,
        paper=papers[0],
        charts_then=await person.charts_on(node, [papers[0].day]),
        rx=rx,
        left_open=hinted_restriction(rx.medicine) and not papers[0].is_restricted,
        visit=last_visit(node, person.opened),
        rules=country_of(node.desk).papers,
        drawn=drawn_to_scale,
    )
