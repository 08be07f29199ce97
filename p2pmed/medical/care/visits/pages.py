"""A visit in one screen, in clinical order; and who has come.

Saving is never refused for what the safety check says: the medicine is held, all else is saved,
and the filled form asks. So no danger sign waits for a medicine.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial
from typing import Any, Final

from aiohttp import web

from p2pmed.app.web.pages.edits import SHOWN, as_shown, merged, shown_in
from p2pmed.errors import INPUT_ERRORS, Denied, Invalid, P2pmedError
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.medical.care.visits.answers import Recorded, StoredVisit
from p2pmed.medical.care.visits.check_in import (
    adds_to_check_in,
    caller_name,
    found_at_check_in,
    without_mistyped,
)
from p2pmed.medical.care.visits.corrections.visit_correction import PRINT_AGAIN
from p2pmed.medical.care.visits.day_lists.facts import DayFact, DayFactKind
from p2pmed.medical.care.visits.field_pages import NEW, one_of, typed_form, typed_moment, visit_in
from p2pmed.medical.care.visits.findings import read_test
from p2pmed.medical.care.visits.form_pages import OpenForms
from p2pmed.medical.care.visits.lab_fields import entered_tests, typed_tests, with_results_apart
from p2pmed.medical.care.visits.measurements.number_checks import Question
from p2pmed.medical.care.visits.measurements.urgency import doubts_of_names
from p2pmed.medical.care.visits.orders.boxed_totals import with_totals_in_units
from p2pmed.medical.care.visits.orders.medicine_fields import (
    TypedFieldTexts,
    must_be_complete,
    orders_in,
    skin_tests_in,
    typed_field_lines,
)
from p2pmed.medical.care.visits.orders.stocked_names import with_stocked_names
from p2pmed.medical.care.visits.patient_context import (
    PatientContext,
    patient_context_of,
    read_typed,
)
from p2pmed.medical.care.visits.pregnancy_questions import has_positive_test
from p2pmed.medical.care.visits.resources import PRESSURES, readings_of
from p2pmed.medical.care.visits.sheet import visit_of_day
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.care.visits.value import ClinicVisit, LabTest, MedicationOrder
from p2pmed.medical.care.visits.visit_form_pages import (
    FormCheck,
    before_visit,
    day_of,
    door_variables,
    regimens_by_weight,
    show_visit_form,
    shown_amounts,
    tests_for,
    word_boxes,
)
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.pages.form_page import TypedFormFields
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.record_translation import ClinicLanguage
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import second_person
from p2pmed.medical.pages.today import Saved
from p2pmed.medical.pages.treat import is_stranger
from p2pmed.medical.patient.chart import SourceRecord
from p2pmed.medical.supply.medicines import SkinTest, read_ahead
from p2pmed.medical.supply.medicines.skin_tests import assigned
from p2pmed.sentences import say
from p2pmed.values import replace

_TEST_ROWS: Final = ("test", "result", "parted")


def add_visit(site: Site) -> None:
    """``/p/HANDLE/visit`` and what belongs to it."""
    forms = site.shared(OpenForms)
    add = partial(site.add, page=forms.shown(partial(_question_page, site)), of="visits")
    add("/p/{handle}/arrive", changes=forms.sent(partial(_arrived, site)), does="visits.arrive")
    add(
        "/p/{handle}/visit/check", changes=forms.sent(partial(_checked, site)), does="visits.record"
    )
    add(
        "/p/{handle}/visit",
        changes=forms.sent(partial(_recorded, site)),
        shared=lambda _: b"",
        does="visits.record",
    )


async def _question_page(site: Site, request: web.Request) -> web.StreamResponse:
    person = await site.person(request)
    if not request.path.endswith("/arrive"):
        return await show_new_visit(site, request, person)
    _must_be_known(site, person)
    # What a visit's draft closes stays closed here; its measurements are left to that visit.
    draft = site.drafts.resume(request, person.patient)
    kept = {name: each for name, each in draft.items() if name == "pregnant"}
    return await _check_in_form(site, request, person, kept)


async def _check_in_form(
    site: Site, request: web.Request, person: OpenedPatient, typed: TypedFieldTexts, **more: Any
) -> web.StreamResponse:
    before, reason = await before_visit(site, person), ""
    if site.node.desk.reads_records():
        reason = before.arrived or ", ".join(before.planned_for)
    variables = door_variables(person, before, typed) | {
        "reason": one_of(typed, "reason") or reason,
        SHOWN: as_shown({"reason": reason}),
        "correctable": [*_correctable(person, more.get("doubts", ()))],
        "question": "",
        "saved_signs": (),
        "after": await _last_saved(site, person.patient),
        "is_over": False,
        "is_seen_today": await _is_seen_today(site, person.patient),
        "taken_by": (await patient_context_of(site.node, person.patient, None)).taken_by,
        "other_tests": tests_for(person, {}),
        "last": {},
        "boxes": await word_boxes(site, request, person, typed, None),
        "doubts": (),
    }
    return site.show(request, "arrive.html", 200, **variables | more)


async def show_new_visit(
    site: Site, request: web.Request, person: OpenedPatient, **more: Any
) -> web.StreamResponse:
    """Show the form for a new visit, restoring any unsaved draft."""
    _must_be_known(site, person)
    draft = site.drafts.resume(request, person.patient)
    more["is_second"] = await _is_seen_today(site, person.patient)
    more["after"] = await _last_saved(site, person.patient)
    kept_ms = site.node.visits._unfinished.all().get(person.patient, 0) if draft else 0
    is_old = kept_ms < site.node.desk.days.begins_ms(site.node.desk.days.this_day())
    more["typed_on"] = kept_ms if is_old and not one_of(draft, "at") else 0
    # A draft goes on as what it was begun, since the form has no other place for it.
    is_later = "follows" in draft if draft else more.get("adds_order") or "reading" in request.query
    more["follows"] = visit_of_day(site.node, person.opened).hex() if is_later else None
    return await show_visit_form(site, request, person, draft, **more)


def _must_be_known(site: Site, person: OpenedPatient) -> None:
    if is_stranger(site.node, person.patient):
        raise web.HTTPSeeOther(f"/p/{person.handle}/treat")


async def _recorded(site: Site, request: web.Request) -> web.StreamResponse:
    handle, typed = request.match_info["handle"], await visit_form(site, request)
    patient, visits = site.handles.patient(handle), site.node.visits

    async def again(**more: Any) -> web.StreamResponse:
        person, checked = await site.person(request), await check_form(site, patient, typed)
        more |= {"after": await _last_saved(site, patient), "checked": checked, "status": 400}
        more["follows"] = next(iter(typed.get("follows", ())), None)
        return await show_visit_form(site, request, person, typed, **more)

    last = await _last_saved(site, patient)
    if last and typed.get("after", [last]) != [last]:  # saved since the form was shown
        return await again()
    if requested := with_results_apart(site.node.codes.catalogue(), typed):
        typed = requested
        await _seen_first_meanwhile(site, patient, typed)
        return await again()
    try:
        must_be_complete(typed)
        visit = await entered_visit(site, patient, typed)
        if question := await _unnamed_danger(site, patient, visit.tests):
            raise Invalid(question)
        follows = await _followed(site, request, typed)
        shown = _records_in(site, typed, "results_shown") if "results_shown" in typed else None
        async with overrides(site, typed) as said:
            if await _would_be_empty(site, patient, visit, said):
                return await again(opens_treatment=True)
            saved = await visits.save(patient, visit, follows=follows, shown=shown, **said)
    except (*INPUT_ERRORS, Denied) as error:
        await _seen_first_meanwhile(site, patient, typed)
        return await again(fault=error)
    await visits._unfinished.drop(patient)
    raise web.HTTPSeeOther(onward(site, handle, typed, visit, saved))


async def _unnamed_danger(site: Site, patient: bytes, tests: Sequence[LabTest]) -> str:
    """The question about the first result that may be dangerous, and was not chosen a test for."""
    results = [read_test(site.node.codes.catalogue(), each) for each in tests]
    if all(each.row for each in results):
        return ""
    await read_ahead(site.node.desk)
    now = await patient_context_of(site.node, patient, None)
    return next((each.text for each in doubts_of_names(site.node, now, results)), "")


async def _seen_first_meanwhile(site: Site, patient: bytes, typed: TypedFieldTexts) -> None:
    """A danger sign does not wait for a form that comes back."""
    if typed_field_lines(typed, "sign"):
        # If this fails too, the page gives the reason, and keeps the ticks.
        with suppress(P2pmedError), site.beside_form():
            await _arrive(site, patient, typed)
            note_saved_so_far(
                say("the check-in with its danger signs"),
                say("correct the visit below, and save it"),
            )


def _records_in(site: Site, typed: TypedFieldTexts, name: str) -> list[bytes]:
    return [*map(site.node.desk.record, " ".join(typed.get(name, ())).split())]


async def _followed(site: Site, request: web.Request, typed: TypedFieldTexts) -> bytes | None:
    """The visit that a form of *Give medicine* follows: the one that it showed, or that of the
    earlier day that it names.
    """
    if "follows" not in typed or "consultation" in typed:
        return None
    if day := one_of(typed, "at")[:10]:
        return visit_of_day(site.node, (await site.person(request)).opened, day) or None
    return site.node.desk.record(follows) if (follows := one_of(typed, "follows")) else None


async def _would_be_empty(
    site: Site, patient: bytes, visit: ClinicVisit, said: dict[str, Any]
) -> bool:
    """Whether a visit has only medicines to hand out, and the check holds them all."""
    if said["happened"] or not visit.orders or visit != ClinicVisit(orders=visit.orders):
        return False
    passes = {"because": said["because"], "seconded": bool(said["second"])}
    return not any(
        _leaves_a_record(each.order) or all(part.passes(**passes) for part in each.parts)
        for each in (await site.node.visits._check(patient, visit)).orders
    )


def _leaves_a_record(order: MedicationOrder) -> bool:
    """Whether an order does so even if it is held: a positive skin test is an allergy."""
    results = (each.skin_test for each in (order, *order.additives))
    return order.at_pharmacy or SkinTest.POSITIVE in results


@asynccontextmanager
async def overrides(site: Site, typed: TypedFieldTexts) -> AsyncIterator[dict[str, Any]]:
    """Yield a form's overrides of safety warnings, as keyword arguments for saving a visit.

    A form of this site always has ``seen``: the findings and gaps that it has shown.
    """
    seen = frozenset(typed["seen"]) if "seen" in typed else None
    signer = TypedFormFields(
        second=one_of(typed, "second"), words=next(iter(typed.get("words", ())), "")
    )
    is_earlier = bool(typed_moment(site.node, typed)) and "corrects" not in typed
    async with AsyncExitStack() as stack:
        yield {
            "because": one_of(typed, "because")[:120] if seen else "",
            "second": await second_person(site.node, signer, stack),
            "happened": is_earlier or "happened" in typed,
            "seen": seen,
        }


def onward(
    site: Site, handle: str, typed: TypedFieldTexts, visit: ClinicVisit, saved: Recorded
) -> str:
    """Remember a just-saved visit, and return the URL to redirect the browser to."""
    waits = saved.held_because or saved.packs or saved.allergies or saved.withheld
    danger = saved.danger.level or saved.danger.again
    tells = bool(saved.questions or danger or waits or saved.short or _must_be_reported(saved))
    tells |= _asks_about_pregnancy(site, typed, visit)
    saved = _only_news(saved, typed, site.shared(Saved).visit(site.handles.patient(handle)))
    is_unsigned = any(each.at_pharmacy for each in visit.orders)
    has_sheet = tells or "corrects" in typed or visit.orders or visit.stopped or visit.procedures
    site.shared(Saved).keep(site.handles.patient(handle), saved, news=not has_sheet)
    if saved.held_orders:
        return f"/p/{handle}/visit/saved"
    if typed.get("then") == ["refer"] and not (waits or is_unsigned):
        return f"/refer?for={handle}"
    if "vaccinate" in typed and not (tells or is_unsigned):
        return f"/p/{handle}/vaccines"
    if "corrects" in typed:
        return f"/p/{handle}/visit/slip?of={site.handles.handle(saved.receipt.id)}"
    return f"/p/{handle}/visit/slip" if has_sheet else "/today"


def _only_news(saved: Recorded, typed: TypedFieldTexts, before: Recorded | None) -> Recorded:
    """Leave out what was just answered or chosen, and that a pregnancy is open."""
    if before and before.held_orders and before.encounter == saved.encounter:
        # That saving came back to the form, and not to a sheet.
        saved = replace(saved, to_do=tuple(each for each in saved.to_do if each != PRINT_AGAIN))
    if typed.get("next_proposed") != [one_of(typed, "next")]:  # she has chosen "No date"
        saved = replace(saved, usually=0)
    is_answered = one_of(typed, "because") and not saved.is_grave
    seen = typed_field_lines(typed, "seen") if is_answered else ()
    unseen = tuple(each for each in saved.allergies if not each.endswith(seen))
    return replace(
        saved, allergies=unseen, left_open=tuple(filter(hinted_restriction, saved.left_open))
    )


def _asks_about_pregnancy(site: Site, typed: TypedFieldTexts, visit: ClinicVisit) -> bool:
    """Whether the sheet may ask to record one. ``tested`` stands for a test at the check-in."""
    is_tested = "tested" in typed or has_positive_test(site.node.codes.catalogue(), visit)
    return is_tested and not (visit.pregnancy_status or visit.last_period)


def _must_be_reported(visit: Recorded) -> bool:
    """Whether it is news who reads a text: the form says it of its tests, and of a pregnancy."""
    closed = [
        each for each in visit.closed if each.partition(":")[0] not in usual_clinic_values().tests
    ]
    return bool(closed or visit.still_read) or any(
        map(usual_clinic_values().secret_of, visit.left_open)
    )


async def _saved_visits(site: Site, patient: bytes) -> list[DayFact]:
    """The patient's last visits that any of the clinic's laptops has saved today."""
    since = site.node.desk.days.begins_ms(site.node.desk.days.this_day())
    facts = await site.node.visits._agenda.of_person(patient)
    return [
        each
        for each in facts
        if each.what is DayFactKind.VISIT and each.mine and each.told >= since
    ]


async def _is_seen_today(site: Site, patient: bytes) -> bool:
    return site.node.desk.days.this_day() in [e.day for e in await _saved_visits(site, patient)]


async def _last_saved(site: Site, patient: bytes) -> str:
    """A mark of the last of them; empty if there is none."""
    last = max(await _saved_visits(site, patient), key=lambda each: each.told, default=None)
    return last.visit[:8] if last else ""


async def _arrived(site: Site, request: web.Request) -> web.StreamResponse:
    """Check in at once, since no danger sign may wait; then ask about what is in doubt."""
    handle, typed = request.match_info["handle"], await visit_form(site, request)
    patient, goes_on = site.handles.patient(handle), typed.get("then") == ["visit"]
    now = await patient_context_of(site.node, patient, None)
    if "call" in typed:
        _must_still_wait(site, handle, now)
    await _put_back_if_asked(site, typed, now)
    if await _is_over(site, typed, now):
        return await _check_in_form(site, request, await site.person(request), typed, is_over=True)
    reasons, clashes = _merged_reason(site, typed, now)
    numbers = _numbers_in(typed)
    tests, unsaved, question = await _tests_at_door(site, patient, typed)
    meal, wrong = one_of(typed, "meal"), _records_in(site, typed, "replaces")
    doubts = _doubts_at_door(site, typed, now, is_correction=bool(wrong))
    found = {"results": tests, "sure": "sure" in typed, "meal": meal or None, "wrong": wrong}
    is_taken = goes_on and site.may("visits.record")
    ticks = typed_field_lines(typed, "sign", "pregnant")
    is_news = adds_to_check_in(now, reasons, is_taken, numbers, tests, ticks)
    if is_news or not now.taken_by:  # only the button for that puts her back in the queue
        await _arrive(
            site, patient, {**typed, "reason": reasons}, taken=is_taken, **found, **numbers
        )
    await _withdraw_unreplaced(site, request, wrong)
    if clashes or any(doubts) or unsaved:
        requested: Any = {
            "clashes": clashes,
            "doubts": [*filter(None, doubts)],
            "question": question,
            "saved_signs": typed_field_lines(typed, "sign"),
            "is_unsaved": bool(unsaved),
        }
        again = {**_still_asked(typed, {each.name for each in requested["doubts"]}), **unsaved}
        return await _check_in_form(site, request, await site.person(request), again, **requested)
    raise web.HTTPSeeOther(f"/p/{handle}/visit" if goes_on else "/today")


def _doubts_at_door(
    site: Site, typed: TypedFieldTexts, now: PatientContext, *, is_correction: bool
) -> list[Question | None]:
    numbers = _numbers_in(typed)
    if is_correction:
        now = without_mistyped(now, numbers.keys() & now.earlier.keys())
    return [each.question for each in read_typed(site.node, numbers, now, sure="sure" in typed)]


def _numbers_in(typed: TypedFieldTexts) -> dict[str, str]:
    return {
        each.name: text
        for each in usual_clinic_values().measurements
        if (text := one_of(typed, each.name))
    }


def _still_asked(typed: TypedFieldTexts, doubted: set[str]) -> TypedFieldTexts:
    """The fields of a saved check-in that come back. Any other would be saved a second time."""
    names = {"reason", "pregnant", *doubted}
    names |= PRESSURES if doubted & PRESSURES else set()
    names |= {"meal"} if "sugar" in doubted else set()
    return {name: each for name, each in typed.items() if name in names}


def _must_still_wait(site: Site, handle: str, now: PatientContext) -> None:
    """Redirect if a colleague has seen or called the patient since the queue was shown."""
    if not now.arrived:
        raise web.HTTPSeeOther(f"/p/{handle}/visit")
    if now.taken_by not in ("", caller_name(site.node)):  # that page names the colleague
        raise web.HTTPSeeOther(f"/p/{handle}/arrive")


async def _put_back_if_asked(site: Site, typed: TypedFieldTexts, now: PatientContext) -> None:
    """Undo *Call in* and redirect to *Today*, if the form's button for that was pressed."""
    if "back" not in typed:
        return
    if now.taken_by:  # otherwise her visit may be saved, and this would check her in again
        await site.node.visits.arrive(now.about.patient)
    raise web.HTTPSeeOther("/today")


async def _is_over(site: Site, typed: TypedFieldTexts, now: PatientContext) -> bool:
    """Whether a colleague has saved the visit since the form was shown. No danger sign waits."""
    if now.arrived or "after" not in typed or typed_field_lines(typed, "sign"):
        return False
    return await _last_saved(site, now.about.patient) not in ("", one_of(typed, "after"))


def _correctable(
    person: OpenedPatient, doubts: Sequence[Question]
) -> Iterator[tuple[str, str, bool]]:
    """The check-in's entries, each with its words and whether the form asks for it again."""
    found, doubted = _found(person), {each.name for each in doubts}
    last = {e.name: record for record, members in found for e in readings_of(members)}
    requested = {record for name, record in last.items() if name in doubted}
    for record, _ in found:
        yield record.hex(), person.opened.said[record][0].sentence(), record in requested


def _found(person: OpenedPatient) -> list[SourceRecord]:
    return found_at_check_in(person.opened, str(person.chart.day))


async def _tests_at_door(
    site: Site, patient: bytes, typed: TypedFieldTexts
) -> tuple[list[LabTest], TypedFieldTexts, str]:
    """The tests to save, the fields of those that the form must ask about first, and its words."""
    catalogue, question = site.node.codes.catalogue(), ""
    requested = with_results_apart(catalogue, typed)
    if not requested and all(each.name for each in typed_tests(typed)):
        tests = entered_tests(catalogue, typed)
        if not (question := await _unnamed_danger(site, patient, tests)):
            return tests, {}, ""
    rows = {
        e: each for e, each in (requested or typed).items() if e in _TEST_ROWS or "as test" in e
    }
    return entered_tests(catalogue, {**typed, "test": (), "result": ()}), rows, question


async def _withdraw_unreplaced(site: Site, request: web.Request, wrong: Sequence[bytes]) -> None:
    """A check-in's reading that was called a mistake does not stand, even without a new one."""
    if wrong and site.may("record.retract"):
        person = await site.person(request)
        for record in dict(_found(person)).keys() & wrong:
            await site.node.patients.take_back(person.patient, record, reason="typing-error")


def _merged_reason(
    site: Site, typed: TypedFieldTexts, now: PatientContext
) -> tuple[tuple[str, ...], list[tuple[str, str]]]:
    """The reasons to save, and a colleague's that differs. Without any, the saved ones stay."""
    reasons, shown = typed_field_lines(typed, "reason"), shown_in(one_of(typed, SHOWN))
    if not (now.came_for and shown and site.node.desk.reads_records()):
        return reasons, []
    saved = {"reason": now.came_for[0]}
    found, clashes = merged(shown, {"reason": ", ".join(reasons)}, saved)
    return () if clashes or found == saved else reasons, [("", saved[e]) for e in clashes]


async def _arrive(site: Site, patient: bytes, typed: TypedFieldTexts, **more: Any) -> None:
    reasons, signs = typed_field_lines(typed, "reason"), typed_field_lines(typed, "sign")
    pregnant = "pregnant" in typed
    await site.node.visits.arrive(patient, reasons=reasons, signs=signs, pregnant=pregnant, **more)


async def _checked(site: Site, request: web.Request) -> web.StreamResponse:
    """What the checks say of a form that is being typed, and its proposed amounts."""
    patient = site.handles.patient(request.match_info["handle"])
    typed, stored = await visit_form(site, request), None
    if corrects := one_of(typed, "corrects"):
        opened = (await site.person(request)).opened
        stored = site.node.visits._stored(opened, site.node.desk.record(corrects))
    found = await check_form(site, patient, typed, stored)
    amounts, usual = (
        shown_amounts(site, request, typed),
        await regimens_by_weight(site, request, typed),
    )
    return site.show(
        request, "judged.html", found=found, amounts=amounts, typed=typed, by_weight=usual
    )


async def check_form(
    site: Site, patient: bytes, typed: TypedFieldTexts, stored: StoredVisit | None = None
) -> FormCheck:
    """Check a visit form's medication orders and measurements, even if it is incomplete."""
    visits, corrects = site.node.visits, stored.record if stored else b""
    try:
        # Any other date is left out, so that a wrong one hides no finding.
        is_earlier = not stored and day_of(site.node, typed) < site.node.desk.days.this_day()
        undated = {
            **typed,
            "next": ("",),
            "next_day": (),
            "at": typed["at"] if is_earlier else ("",),
            "at_time": typed.get("at_time", ()) if is_earlier else ("",),
        }
        visit = await entered_visit(site, patient, undated, stored)
        found = await visits._check(patient, visit, corrects=corrects)
    except (*INPUT_ERRORS, Denied) as error:
        return FormCheck(fault=error.sentence)
    orders = tuple(each.parts for each in found.orders if each.parts)
    return FormCheck(orders=orders, doubts=found.questions, next_visit=found.next_visit)


async def entered_visit(
    site: Site, patient: bytes, typed: TypedFieldTexts, stored: StoredVisit | None = None
) -> ClinicVisit:
    """Parse a submitted visit form into a ``ClinicVisit``. Raises ``Invalid``.

    ``stored`` is the saved visit that the form corrects, if any.
    """
    node, before = site.node, stored.visit if stored else NEW
    names_chart = typed_field_lines(typed, "give", "anew", "instead")
    chart = await node.charts.read(patient) if names_chart else None
    shown = (*before.orders, *held_orders(site, stored))
    tested, left_out = skin_tests_in(typed, partial(assigned, node))
    tested = with_totals_in_units(node.desk, node.medicines.row_of, tested)
    orders = orders_in(tested, node.medicines.row_of, chart, shown)
    return replace(visit_in(node, typed, orders, before), left_out=left_out)


def held_orders(site: Site, stored: StoredVisit | None) -> tuple[MedicationOrder, ...]:
    """Return the medication orders that safety checks blocked when a visit was saved.

    They are known only if this session saved the visit.
    """
    saved = site.shared(Saved).visit(stored.patient) if stored else None
    return saved.held_orders if stored and saved and saved.encounter == stored.encounter else ()


async def visit_form(site: Site, request: web.Request) -> TypedFieldTexts:
    """Read a submitted visit form, mapping translated suggested reasons back to English."""
    typed, language = await typed_form(request), ClinicLanguage(site.language(request))
    typed = with_stocked_names(site.node.medicines, typed)
    return {**typed, "reason": [language.usual_words(each) for each in typed.get("reason", ())]}
