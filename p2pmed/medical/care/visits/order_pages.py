"""The *Give medicine* and *Prescribe* pages, which open the visit form at its medicines.

The form is empty, and follows today's visit if there is one (``later_treatment.py``). Who records
no visits, such as a pharmacist, gets its medicines alone, and they are sent to these addresses.
Rule: such a request gives nothing whose findings and gaps the page has not shown.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

from aiohttp import web

from p2pmed.errors import Invalid, P2pmedError
from p2pmed.medical.care.prescriptions import PaperLine, VisitOrder
from p2pmed.medical.care.visits.field_pages import one_of, typed_form
from p2pmed.medical.care.visits.form_answers import answers_of
from p2pmed.medical.care.visits.form_pages import OpenForms
from p2pmed.medical.care.visits.orders.boxed_totals import with_totals_in_units
from p2pmed.medical.care.visits.orders.medicine_fields import (
    TypedFieldTexts,
    must_be_complete,
    orders_in,
    skin_tests_in,
    typed_field_lines,
)
from p2pmed.medical.care.visits.orders.stocked_names import with_stocked_names
from p2pmed.medical.care.visits.pages import overrides, show_new_visit
from p2pmed.medical.care.visits.resources import VisitSubject
from p2pmed.medical.care.visits.value import MedicationOrder
from p2pmed.medical.care.visits.visit_draft import tested_products
from p2pmed.medical.care.visits.visit_form_pages import (
    FormCheck,
    given_lines,
    medicine_variables,
    shown_amounts,
)
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.patient.chart import FactState
from p2pmed.medical.patient.chart.day_visit import following_its_day
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.supply.medicines import CheckedMedicine, ProductOrder, open_for_checks
from p2pmed.medical.supply.medicines.skin_tests import assigned, is_positive, new_results
from p2pmed.medical.supply.stockbook import MovementEnd, find_end, own_place
from p2pmed.wire.hashing import labelled_digest


def add_giving(site: Site) -> None:
    """Register the routes that give medicines and check them: ``/p/HANDLE/give``."""
    shown = site.shared(OpenForms).shown(partial(show_order_form, site))
    add = partial(site.add, page=shown, of="medicines")
    add("/p/{handle}/give", changes=partial(_given, site), does="medicines.give")
    add("/p/{handle}/give/check", changes=partial(_checked, site), does="medicines.give")


async def show_order_form(site: Site, request: web.Request, **more: Any) -> web.StreamResponse:
    """Show the web form for dispensing or prescribing medicines.

    ``more`` goes to its template.
    """
    if not (_has_visits(site) and site.may("visits.record")):
        return await show_orders_alone(site, request, {}, **more)
    person = await site.person(request)
    more |= {"opens_treatment": True, "adds_order": True}
    return await show_new_visit(site, request, person, **more)


def _has_visits(site: Site) -> bool:
    return any(each.name == "visits" for each in site.node.offered())


async def show_orders_alone(
    site: Site,
    request: web.Request,
    typed: TypedFieldTexts,
    *,
    at_pharmacy: bool = False,
    **more: Any,
) -> web.StreamResponse:
    """Show the form for ordering medicines outside a visit, with its safety warnings.

    It is filled from ``typed``.
    """
    person = await site.person(request, strip=True)
    variables = medicine_variables(site, request, person, typed, at_pharmacy) | {
        "person": person,
        "typed": typed,
        "action": request.path,
        "check_at": f"/p/{person.handle}/give/check",
        "checked": await check_orders(site, request, typed),
        "fault": None,
        "given": (),
        "given_today": await _open_of_today(site, person),
        "stored": None,
        "is_visit": False,
        "is_unsaved": bool(typed),  # also after an answer about allergies, which is saved at once
        "focused_row": None if typed else 0,
    }
    variables |= more
    return site.show(request, "visit-orders.html", 400 if variables["fault"] else 200, **variables)


async def _open_of_today(site: Site, person: OpenedPatient) -> list[tuple[str, PaperLine]]:
    """What was given today, without restricted medicines. The strip's audit does not name these."""
    unrestricted = person.opened.unrestricted
    given = [each for each in person.chart.given_today if each.record in unrestricted]
    if given:
        await site.node.reader.reading(lines=[(person.patient, Category.MEDICATION)])
    return given_lines(site, given)


async def _checked(site: Site, request: web.Request) -> web.StreamResponse:
    typed = await typed_form(request)
    found, amounts = await check_orders(site, request, typed), shown_amounts(site, request, typed)
    return site.show(request, "judged.html", found=found, amounts=amounts, typed=typed)


async def check_orders(site: Site, request: web.Request, typed: TypedFieldTexts) -> FormCheck:
    """Run the safety checks on medication orders that were entered outside a visit."""
    node, patient = site.node, site.handles.patient(request.match_info["handle"])
    try:
        orders = node.medicines.read(_orders(site, typed))
        given = [one for each in orders for one in each if not one.elsewhere]
        said: Any = {"source": _source(site, typed), "extra": await _answers(site, patient, typed)}
        judged = iter(await node.medicines.judge(patient, given, **said) if given else ())
        found = [
            (await VisitOrder(node, each[0]).check(patient, await node.charts._open(patient)),)
            if each[0].elsewhere
            else tuple(next(judged) for _ in each)
            for each in orders
        ]
    except P2pmedError as error:
        return FormCheck(fault=error.sentence)
    return FormCheck(orders=tuple(found), seal=_seal([one for each in found for one in each]))


def _orders(site: Site, typed: TypedFieldTexts) -> tuple[MedicationOrder, ...]:
    typed = with_stocked_names(site.node.medicines, typed)
    tested, _ = skin_tests_in(typed, partial(assigned, site.node))
    tested = with_totals_in_units(site.node.desk, site.node.medicines.row_of, tested)
    return orders_in(tested, site.node.medicines.row_of)


async def _answers(site: Site, patient: bytes, typed: TypedFieldTexts) -> list[bytes]:
    """The FHIR resources of the answers about allergies and pregnancy, outside any visit."""
    allergies, pregnancy = one_of(typed, "allergies"), one_of(typed, "pregnancy")
    if not ((allergies or pregnancy) and site.may("medicines.give")):
        return []
    chart = await site.node.charts._build(await open_for_checks(site.node, patient))
    now = local_time(site.node.desk.now_ms())
    is_known = {"yes": FactState.KNOWN, "no": FactState.NONE}.get(
        pregnancy
    ) is chart.pregnancy.state
    about = VisitSubject(patient=patient, visit="", at=now)
    made = answers_of(about, chart, allergies=allergies, pregnancy="" if is_known else pregnancy)
    resources = (parse_json(raw, "record").items() for raw in made)
    return [encode_json({k: v for k, v in each if k != "encounter"}) for each in resources]


async def record_answers(site: Site, patient: bytes, typed: TypedFieldTexts) -> None:
    """Save a form's answers on allergies, skin tests and pregnancy, outside any visit."""
    node = site.node
    positive = filter(is_positive, tested_products(node, _orders(site, typed)))
    left_out = skin_tests_in(typed, partial(assigned, node))[1]
    products = [*positive, *tested_products(node, left_out)]
    said = {**typed, "allergies": ()} if any(map(is_positive, products)) else typed
    results = await new_results(node, patient, products)
    if answers := [*await _answers(site, patient, said), *results]:
        written = RecordBatch(site.node, patient)
        for raw in answers:
            written.add(raw)
        await written.write()


def _seal(judged: Sequence[CheckedMedicine]) -> str:
    """Stands for all that a check has shown, so that a page knows when something has changed."""
    shown = [(each.text, each.against, each.to_check) for each in judged]
    return labelled_digest("shown", repr(shown).encode()).hex()[:16]


def was_shown(found: FormCheck, typed: TypedFieldTexts) -> bool:
    """Whether the submitted order form had already displayed all current medication warnings."""
    tells = any(one.against or one.to_check for each in found.orders for one in each)
    return not tells or found.seal in typed.get("seen", ())


def _source(site: Site, typed: TypedFieldTexts) -> MovementEnd:
    return find_end(site.node.desk, one_of(typed, "source"), own_place(site.node.desk))


async def _given(site: Site, request: web.Request) -> web.StreamResponse:
    typed = {**await typed_form(request), "elsewhere": ()}
    action = one_of(typed, "act")
    try:
        must_be_complete(typed)
        orders = site.node.medicines.read(_orders(site, typed))
        if not (orders or typed_field_lines(typed, "skin")):
            raise Invalid.of("medicine", "which one?")
        await record_answers(site, site.handles.patient(request.match_info["handle"]), typed)
        if not orders:  # each was left out after its skin test
            return await show_orders_alone(site, request, {})
        is_shown = was_shown(await check_orders(site, request, typed), typed)
        if action not in ("give", "happened", "save") or not is_shown:
            return await show_orders_alone(site, request, typed)
        answered = typed | {"seen": ("",)} | ({"happened": ("1",)} if action == "happened" else {})
        async with site.node.desk.turns.turn():  # it checks and writes, and is no operation
            given = await _hand_out(site, request, [e for each in orders for e in each], answered)
    except P2pmedError as error:
        return await show_orders_alone(site, request, typed, fault=error)
    return await show_orders_alone(site, request, {}, given=given)


async def _hand_out(
    site: Site, request: web.Request, products: Sequence[ProductOrder], typed: TypedFieldTexts
) -> tuple[CheckedMedicine, ...]:
    """Give all or none, for the bill of today's visit if there is one. Raises ``Against``."""
    node, person = site.node, await site.person(request, strip=True)
    written, at = RecordBatch(node, person.patient), local_time(node.desk.now_ms())
    async with overrides(site, typed) as said:
        del said["seen"]
        giving = await node.medicines.hand_out(
            written,
            person.patient,
            products,
            at=at,
            source=_source(site, typed),
            origin_of=following_its_day(node, person.opened, at),
            **said,
        )
        if giving.stopped:
            raise giving.stopped[0].refusal(said["because"], seconded=bool(said["second"]))
        await written.write()
    return giving.given


async def prescribe_orders(site: Site, request: web.Request, typed: TypedFieldTexts) -> None:
    """Sign a prescription for each medication order that was entered outside a visit.

    Raises ``Against``.
    """
    node, patient = site.node, site.handles.patient(request.match_info["handle"])
    must_be_complete(typed)
    found = await check_orders(site, request, typed)
    orders = _orders(site, typed)
    if not orders or not all(each.at_pharmacy for each in orders):
        raise Invalid.of("medicine", "which one?")
    to_sign = [VisitOrder(node, one) for each in node.medicines.read(orders) for one in each]
    async with overrides(site, {**typed, "seen": ("",)}) as said:
        because, second = said["because"], said["second"]
        for one in (one for each in found.orders for one in each):
            if not one.passes(because, seconded=bool(second)):
                raise one.refusal(because, seconded=bool(second))
        for order in to_sign:
            await order.issue(patient, because, second, extended=False)
