"""The page for correcting a saved visit in a prefilled form: ``/p/HANDLE/visit/saved``.

``?of=`` names the visit by any of its records; without it, that is the last one.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final

from aiohttp import web

from p2pmed.app.web.pages.edits import SHOWN, as_shown, shown_in
from p2pmed.errors import P2pmedError
from p2pmed.functions.answers import plain
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.care.visits.answers import StoredVisit
from p2pmed.medical.care.visits.field_pages import one_of, visit_fields
from p2pmed.medical.care.visits.form_pages import OpenForms, named_visit
from p2pmed.medical.care.visits.lab_fields import with_results_apart
from p2pmed.medical.care.visits.merge_pages import Clashes, merged_visit
from p2pmed.medical.care.visits.orders.medicine_fields import (
    TypedFieldTexts,
    fields_of,
    must_be_complete,
)
from p2pmed.medical.care.visits.pages import (
    check_form,
    entered_visit,
    held_orders,
    onward,
    overrides,
    visit_form,
)
from p2pmed.medical.care.visits.stored_visit import read_visit
from p2pmed.medical.care.visits.value import ClinicVisit
from p2pmed.medical.care.visits.visit_form_pages import show_visit_form
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.today import Saved, picked_day
from p2pmed.medical.record.records import own_versions
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart import OpenedChart

DRAFT: Final = b"correct."
"""The name under which a patient's unsaved correction is kept."""


def add_correction(site: Site) -> None:
    """Register the routes for correcting a visit, and for quick changes to the last one."""
    forms = site.shared(OpenForms)
    shown = forms.shown(partial(_question_page, site))
    add = partial(site.add, of="visits")
    add("/p/{handle}/visit/next", _to_today, changes=partial(_planned, site), does="visits.plan")
    add(
        "/p/{handle}/visit/saved",
        shown,
        changes=forms.sent(partial(_corrected, site)),
        shared=lambda _: DRAFT,
        does="visits.amend",
    )


async def _question_page(site: Site, request: web.Request) -> web.StreamResponse:
    person = await site.person(request)
    if not (record := named_visit(site, person, request.query.get("of", ""))):
        raise web.HTTPSeeOther(f"/p/{person.handle}")
    if "discard" in request.query:
        await site.node.visits._unfinished.drop(person.patient, DRAFT)
    return await show_correction(site, request, person, record)


async def show_correction(
    site: Site, request: web.Request, person: OpenedPatient, record: bytes, **more: Any
) -> web.StreamResponse:
    """Show the prefilled form for correcting the visit whose Encounter is ``record``.

    It includes the orders that the safety checks blocked when the visit was saved.
    """
    stored = site.node.visits._stored(person.opened, record)
    kept = site.node.visits._unfinished.fields(person.patient, DRAFT)
    # With what it showed, a draft can be merged into a later version too.
    versions = own_versions(site.node.state(), record) if SHOWN in kept else [record]
    if is_draft := one_of(kept, "corrects") in map(bytes.hex, versions):
        typed = site.drafts.resume(request, person.patient, DRAFT)
    else:
        orders = (*stored.visit.orders, *held_orders(site, stored))
        rows = fields_of(orders, site.node.medicines.row_of)
        typed = visit_fields(stored.visit) | rows
    return await _form(site, request, person, stored, typed, is_draft=is_draft, **more)


async def _form(
    site: Site,
    request: web.Request,
    person: OpenedPatient,
    stored: StoredVisit,
    typed: TypedFieldTexts,
    **more: Any,
) -> web.StreamResponse:
    if held_orders(site, stored):
        more = {"saved": site.shared(Saved).visit(person.patient), "opens_treatment": True} | more
    typed = {name: texts for name, texts in typed.items() if texts}
    more[SHOWN] = one_of(typed, SHOWN) or as_shown(plain(stored.visit))
    checked = await check_form(site, person.patient, typed, stored)
    return await show_visit_form(
        site, request, person, typed, stored=stored, checked=checked, **more
    )


async def _corrected(site: Site, request: web.Request) -> web.StreamResponse:
    typed, person = await visit_form(site, request), await site.person(request)
    node, visits = site.node, site.node.visits
    record = node.desk.record(one_of(typed, "corrects"))
    stored = visits._stored(person.opened, record)
    if parted := with_results_apart(node.codes.catalogue(), typed, stored.visit.tests):
        return await _form(site, request, person, stored, parted, is_refused=True, status=400)
    try:
        must_be_complete(typed)
        visit, clashes = await _merged(site, typed, stored, person.opened)
        if clashes and one_of(typed, "asked") != (requested := as_shown({"clashes": clashes})):
            typed = {**typed, "asked": [requested]}
            return await _form(site, request, person, stored, typed, status=409, clashes=clashes)
        record = stored.record if SHOWN in typed else record
        async with overrides(site, typed) as said:
            saved = await visits.amend(record, visit, reason=_why(stored.visit, visit), **said)
    except P2pmedError as error:
        is_of_order = error.code == "against"
        more = {"opens_treatment": True, "status": 400} if is_of_order else {"fault": error}
        return await _form(site, request, person, stored, typed, is_refused=True, **more)
    await visits._unfinished.drop(person.patient, DRAFT)
    raise web.HTTPSeeOther(onward(site, person.handle, typed, visit, saved))


async def _merged(
    site: Site, typed: TypedFieldTexts, stored: StoredVisit, opened: OpenedChart
) -> tuple[ClinicVisit, Clashes]:
    """The saved visit with this form's changes, and what a colleague has changed otherwise."""
    if one_of(typed, SHOWN) in ("", as_shown(plain(stored.visit))):
        visit = await entered_visit(site, stored.patient, typed, stored)
        return replace(visit, shown=stored.visit.shown if one_of(typed, SHOWN) else None), []
    shown = ClinicVisit.from_argument(SHOWN, shown_in(one_of(typed, SHOWN)))
    visit = await entered_visit(site, stored.patient, typed, replace(stored, visit=shown))
    now = stored.visit
    if shown.shown is not None:
        # A prescription that was issued since is not merged: ``amend`` keeps it, and says so.
        [event] = (each for each in opened.items if each.id == stored.record)
        orders = read_visit(site.node, opened, site.node.visits._whole(opened, event)).orders
        known = (e for e in orders if not e.is_separate or e.prescription.hex() in shown.shown)
        now = replace(now, orders=tuple(each.order for each in known))
    return merged_visit(shown, visit, now, site.node.medicines.row_of)


def _why(before: ClinicVisit, visit: ClinicVisit) -> str:
    """The form asks for no reason, so none is made up. What is only added corrects nothing."""
    done = tuple(each for each in before.tests if each.result != "")
    old, new = visit_fields(replace(before, tests=done, note="")), visit_fields(visit)
    is_kept = all({*texts} <= {"", *new.get(name, ())} for name, texts in old.items())
    is_kept &= before.note in visit.note and all(each in visit.orders for each in before.orders)
    return "added-to" if is_kept else "corrected"


async def _planned(site: Site, request: web.Request) -> web.StreamResponse:
    handle, form, saved = request.match_info["handle"], await request.post(), site.shared(Saved)
    patient, is_of_sheet = site.handles.patient(handle), "then" in form
    if (day := picked_day(str(form.get("next", "")))) is not None:
        await site.node.visits.plan(patient, day)
        if visit := saved.visit(patient):
            planned = replace(visit, planned=day_text(day), again=0)
            saved.keep(patient, planned, news=not is_of_sheet)
    raise web.HTTPSeeOther(f"/p/{handle}/visit/slip" if is_of_sheet else "/today")


async def _to_today(_: web.Request) -> web.StreamResponse:
    raise web.HTTPSeeOther("/today")
