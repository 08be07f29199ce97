"""The page with a visit's summary sheet: ``/p/HANDLE/visit/slip``.

It shows the last visit, unless ``?of=`` names another.

Signing and paying are forms of their own. Neither opens the record for display, since what they
write names no patient.
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Sequence
from contextlib import AsyncExitStack, suppress
from datetime import timedelta
from functools import partial
from typing import Any, Final

from aiohttp import web

from p2pmed.app.web.pages.rights import place_named
from p2pmed.app.web.pages.square_codes import draw_square_code, drawn_to_scale
from p2pmed.errors import Denied, NotFound
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.columns import money_text
from p2pmed.functions.roles import PRESCRIBER_ROLES, StaffRole
from p2pmed.functions.typed_lookups import day_number_of, day_text
from p2pmed.medical.care.prescriptions import (
    Line,
    Paper,
    PaperLine,
    open_papers,
    papers_of,
    prescribed_line,
    prescriptions_of,
)
from p2pmed.medical.care.visits.answers import Recorded
from p2pmed.medical.care.visits.corrections.unused_goods import return_goods, unused_goods
from p2pmed.medical.care.visits.corrections.whole_visit import saved_versions
from p2pmed.medical.care.visits.form_pages import OpenForms, named_visit
from p2pmed.medical.care.visits.known_history import danger_signs
from p2pmed.medical.care.visits.next_visit import UNDATED_DAYS
from p2pmed.medical.care.visits.orders import unsigned_orders
from p2pmed.medical.care.visits.orders.course_doses import Progress, courses_of
from p2pmed.medical.care.visits.patient_context import patient_context_of
from p2pmed.medical.care.visits.pregnancy_questions import is_only_tested
from p2pmed.medical.care.visits.sheet import VisitSheet, own_visits, pregnancy_at, visit_sheet
from p2pmed.medical.care.visits.sheet_context import (
    paper_referrals,
    sent_referrals,
    unnamed_medicines,
    with_known_diagnoses,
)
from p2pmed.medical.care.visits.sheet_stops import (
    Stop,
    no_longer_taken,
    still_taken,
    stops_by_prescription,
    stops_by_record,
)
from p2pmed.medical.care.visits.withheld_findings import VisitRecords
from p2pmed.medical.clinic_time import clock_time
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import second_person, staff_of
from p2pmed.medical.pages.today import Saved, coming
from p2pmed.medical.patient.chart import ChartItems, OpenedChart, chart_origins, visit_before
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.origins import origin_event_in
from p2pmed.values import replace

NEVER: Final = 2**62


def add_sheet(site: Site) -> None:
    """The sheet, and the form that signs its prescriptions."""
    does = {"sign": "prescription.issue", "cancel": "prescription.cancel"}
    does |= dict.fromkeys(("drop", "stop"), "visits.record")
    does |= dict.fromkeys(("pregnant", "return"), "visits.amend")
    add_form(
        site,
        "/p/{handle}/visit/slip",
        show_sheet,
        _press,
        of="visits",
        does=does,
        readers="visits.before",
    )


async def show_sheet(page: FormPage) -> web.StreamResponse:
    """Show the visit sheet that the URL names, with any error from a form submitted on it."""
    return await page.site.shared(OpenForms).sent(partial(_sheet, page))(page.request)


async def _sheet(page: FormPage, request: web.Request) -> web.StreamResponse:
    site, node = page.site, page.node
    person = await site.person(request)
    record = named_visit(site, person, request.query.get("of", ""))
    if not record or (visit := visit_sheet(node, person.opened, record)) is None:
        raise web.HTTPSeeOther(f"/p/{person.handle}")
    rules, saved = country_of(node.desk).papers, _just_saved(site, person, visit)
    before = await node.visits._known_before(person.patient, (), chart=person.chart)
    is_last = own_visits(node, person.opened)[-1].id == visit.events[-1].record
    planned = await _next_visit(site, person, visit, before.planned, is_last=is_last)
    to_sign, to_stop = unsigned_orders.waiting(node, person.patient, person.opened)
    events = {each.encounter for each in visit.events}
    to_sign = [each for each in to_sign if is_last or each.encounter in events]
    taken = await node.visits._agenda.clashes.as_directed(
        person.patient, person.opened, person.chart
    )
    ended = _stopped_prescriptions(site, person, taken) | stops_by_record(taken)
    bill = None
    if "cashier" in site.frame.shown():
        with suppress(Denied, NotFound):  # another computer's receipt, which does not open here
            bill = await node.cashier.bill_of(person.patient, visit.record, person.opened)
    written = await _prescriptions(site, person, visit, ended)
    return page.show(
        "slip.html",
        person=person,
        handle_of=site.handles.handle,
        visit=with_known_diagnoses(node, person.opened, person.chart, visit),
        unnamed=unnamed_medicines(person.opened, person.chart, visit),
        vaccines=_vaccines(person),
        referrals=_referrals(site, person, visit),
        fills=_fills(site, person),
        still_taken=still_taken(taken, person.chart.day, person.opened.unrestricted.__contains__),
        charts_then=await person.charts_on(node, [visit.day, *(e.day for e in written["papers"])]),
        pregnancy=await pregnancy_at(node, person.opened, visit),
        is_only_tested=is_only_tested(person.opened, person.chart, visit.day),
        saved=saved,
        saw_form=site.shared(Saved).is_own(saved),
        before=before,
        is_last=is_last,
        sent_for=_sent_for(person, visit),
        shown_below=[*unsigned_orders.reminders(to_sign), *(bill.to_do if bill else ())],
        reasons={each.medicine: each.because for each in to_sign},
        withheld=node.visits.withheld(patient=person.patient).entries if saved else (),
        planned=planned,
        stopped=_stopped(taken, person, visit, to_stop),
        ended=ended,
        refills=_refills(person, visit, ended),
        given_at=_times(person, visit),
        time_of_day=clock_time,
        checks=await unsigned_orders.check_in_order(node, person.patient, to_sign, person.opened),
        replacing=to_stop,
        own_papers=[*_own_papers(site, person, visit, ended)] if rules.covers_given else [],
        bill=bill,
        takes=_takes_money(bill, visit),
        doses_left=_doses_left(person, visit),
        unused=[*unused_goods(node, person.opened, person.chart, visit)],
        coming=coming(node, saved),
        rules=rules,
        money=money_text,
        drawn=drawn_to_scale,
        square=draw_square_code,
        **written,
    )


async def _next_visit(
    site: Site, person: OpenedPatient, visit: VisitSheet, coming: str, *, is_last: bool
) -> str:
    """The ``coming`` date, unless an earlier visit had none, or its own has passed."""
    today = str(person.chart.day)
    if is_last and (coming or visit.day == today):
        return coming
    own = str(site.node.visits._stored(person.opened, visit.record).visit.next_visit or "")
    if is_last and not own:  # an earlier visit's date stays when it has come, or was missed
        now = await patient_context_of(site.node, person.patient, None)
        planned = replace(now, day=day_number_of(visit.day) or now.day).coming
        return day_text(planned) if planned else ""
    return coming if coming and own > today else own


def _referrals(site: Site, person: OpenedPatient, visit: VisitSheet) -> dict[str, int]:
    """By hospital, the urgency of the referrals of a visit's day."""
    sent = sent_referrals(site.node, person.patient, visit.day)
    named = {_hospital(site, place): urgency for place, urgency in sent}
    return dict(paper_referrals(person.opened, visit.day)) | named


def _hospital(site: Site, place: str) -> str:
    """A village may know a hospital only from the county's list, and none of its devices."""
    name, listed = place_named(site.node, place), site.node.desk.listed_places().get(place)
    return listed.name if listed and name == place else name


def _fills(site: Site, person: OpenedPatient) -> dict[bytes, list[tuple[str, str, int]]]:
    """By prescription, the day, place and quantity of each hand-over."""
    return {
        each.id: [(day_text(row.day), row.place, row.quantity) for _, row in each.facts.given]
        for each in prescriptions_of(site.node, person.patient)
    }


def _vaccines(person: OpenedPatient) -> set[bytes]:
    return {each.id for each in person.items if each.kind == "Immunization"}


def _takes_money(bill: Any, visit: VisitSheet) -> bool:
    """Doses alone were paid with their course."""
    is_free = bill and visit.doses and not (bill.lines or bill.left or bill.void_paid)
    return bool(bill and bill.is_payable and not is_free)


def _doses_left(person: OpenedPatient, visit: VisitSheet) -> list[Progress]:
    """The open courses of which a sheet names a dose, or the order."""
    named = {*(name for *_, name, _ in visit.doses), *(each.line.medicine for each in visit.given)}
    courses = _courses_until(person, visit.day)
    running = (e for e in courses if e.is_open and not any(part.ended for part in e.parts))
    return [each for each in running if each.is_given_here and each.parts[0].name in named]


def _courses_until(person: OpenedPatient, day: str) -> list[Progress]:
    return [each for each in courses_of(person.chart) if each.parts[0].day <= day]


def _sent_for(person: OpenedPatient, visit: VisitSheet) -> tuple[str, ...]:
    """The danger signs for which the patient was sent to hospital on a visit's day."""
    opened, day = person.opened, day_number_of(visit.day)
    ended = (
        e
        for at, e in opened.records
        if at in opened.unrestricted and resource_status(e) != "active"
    )
    return danger_signs(ended, DAY_ZERO + timedelta(day)) if day else ()


def _just_saved(site: Site, person: OpenedPatient, visit: VisitSheet) -> Recorded | None:
    """The answer of saving the visit or its later treatment, if this sign-in did that last."""
    saved = site.shared(Saved).visit(person.patient)
    if saved is None or all(each.encounter != saved.encounter for each in visit.events):
        return None
    if saved.to_do:  # told once: the sheet itself shows what waits to be signed or paid
        site.shared(Saved).keep(person.patient, replace(saved, to_do=()), news=False)
    return saved


def _stopped(
    taken: ChartItems,
    person: OpenedPatient,
    visit: VisitSheet,
    to_stop: Sequence[unsigned_orders.Unsigned],
) -> dict[str, Stop]:
    """What the sheet lists under *Stop taking*."""
    may_print = (person.opened.unrestricted | {each.record for each in visit.given}).__contains__
    found = no_longer_taken(taken, visit.stopped, may_print)
    replaced = (e.entered.replaces for e in to_stop if e.entered.replaces != e.medicine)
    return dict.fromkeys(replaced, Stop.STOPPED) | found


def _stopped_prescriptions(
    site: Site, person: OpenedPatient, taken: ChartItems
) -> dict[bytes, Stop]:
    """One that was stopped before any was handed out is on no chart."""
    goes_on = {each.name for each in taken.items}
    return stops_by_prescription(taken, chart_origins(person.opened).order) | {
        each.id: Stop.CHANGED if each.prescribed.medicine in goes_on else Stop.STOPPED
        for each in prescriptions_of(site.node, person.patient)
        if each.prescribed and any(end.reason == "medicine-stopped" for _, end in each.facts.ended)
    }


def _refills(person: OpenedPatient, visit: VisitSheet, ended: Container[bytes]) -> set[bytes]:
    """The supplies that repeat a course above them: two directions would double its dose."""
    order, directed, found = chart_origins(person.opened).order, set[bytes](), set[bytes]()
    courses = [e.record for e in visit.given if e.line.days > 1 and e.record not in ended]
    for record in courses:
        earlier = order.get(record, record)
        # Two repeats of one order are one treatment, also if that order is on no line here.
        if earlier != record and (earlier in courses or earlier in directed):
            found.add(record)
        directed.add(earlier)
    return found


def _times(person: OpenedPatient, visit: VisitSheet) -> dict[bytes, str]:
    """By medicine, when it was given, if the sheet has several events."""
    event_of = chart_origins(person.opened).event
    times = {each.record: clock_time(each.at_ms) for each in visit.events if each.at_ms}
    given = visit.given if visit.events[1:] else ()
    return {each.record: times.get(event_of.get(each.record, b""), "") for each in given}


def _own_papers(
    site: Site, person: OpenedPatient, visit: VisitSheet, ended: Container[bytes]
) -> Iterator[tuple[Paper, list[bytes]]]:
    """Yield the prescriptions for what was given here and goes on, each with its lines' records."""
    event_of = chart_origins(person.opened).event
    for event in visit.events:
        given = [e for e in visit.given if event_of.get(e.record) == event.record]
        given = [each for each in given if each.record not in ended]
        lines, records = [each.line for each in given], iter(each.record for each in given)
        for paper in papers_of(site.node, lines, visit.day, _prescriber(site, event.record)):
            yield paper, [next(records) for _ in paper.lines]


def _prescriber(site: Site, event: bytes) -> str:
    """The name of whoever recorded an Encounter, if that is a prescriber of this clinic."""
    node, entry = site.node, site.node.find(event)
    person = entry.envelope.actor if entry else b""
    if node.sessions._device_staff.may(person, "prescription.issue"):
        return node.desk.staff()[person]
    known = (
        e
        for e in node.sessions._device_staff.clinic_accounts()
        if e.person == person and not e.is_removed
    )
    return next((e.name for e in known if not e.roles or StaffRole.PRESCRIBER in e.roles), "")


def _is_of_no_visit(opened: OpenedChart, visit_of: Container[bytes], record: bytes) -> bool:
    """Whether a prescription says that it was written outside any visit."""
    return record not in visit_of and bool(origin_event_in(opened.said.members.get(record, {})))


def _is_next(written_ms: int, times: Sequence[int], at: int) -> bool:
    return written_ms >= times[at] and visit_before(written_ms, times) == at


async def _prescriptions(
    site: Site, person: OpenedPatient, visit: VisitSheet, ended: Container[bytes]
) -> dict[str, Any]:
    """The visit's prescriptions, and the stopped ones that should be cancelled.

    One that names no standing visit is printed from the visit before it until the next.
    """
    node, patient, opened = site.node, person.patient, person.opened
    visit_of, events = chart_origins(opened).visit, own_visits(node, opened)
    visits = [each for each in events if visit_of[each.id] == each.id]
    times = [saved_versions(opened, each)[-1].recorded_ms for each in visits]
    current = [each.id for each in visits]
    at = current.index(visit.record)
    own = {each.id for each in node.visits._whole(opened, visits[at]).going}
    # The last sheet also has all that was prescribed today outside a visit.
    since = (
        node.desk.days.begins_ms(node.desk.days.this_day()) if visits[at] is visits[-1] else NEVER
    )
    stale = list[Line]()

    def is_of_it(record: bytes, written_ms: int) -> bool:
        if visit_of.get(record) in current:  # a visit that was written twice leaves its own
            return visit_of[record] == visit.record
        if _is_of_no_visit(opened, visit_of, record):
            return written_ms >= since
        return _is_next(written_ms, times, at) or written_ms >= since or record in own

    def is_new(line: Line) -> bool:
        entry = node.find(line.prescription)
        if entry is None or not clinic_of(node.desk).shares_place(entry.author):
            return False
        if line.prescription in ended:
            stale.append(line)
            return False
        return is_of_it(line.prescription, entry.envelope.wall)

    papers: list[Paper] = await open_papers(node, patient, is_new)
    return {
        "papers": papers,
        "past_lines": await _past_lines(site, person, visit, ended, papers),
        "stale": [*stale, *_still_owed(site, patient, ended)],
        "signers": staff_of(site, PRESCRIBER_ROLES),
    }


def _still_owed(site: Site, patient: bytes, ended: Container[bytes]) -> list[Line]:
    """This clinic's stopped prescriptions that have expired, and are still on a pharmacy's list."""
    node = site.node
    lines = node.prescriptions.unfinished(patient=patient).prescriptions if ended else ()
    owed = (
        (e, node.find(e.prescription)) for e in lines if e.is_owed_late and e.prescription in ended
    )
    return [
        line for line, entry in owed if entry and clinic_of(node.desk).shares_place(entry.author)
    ]


async def _past_lines(
    site: Site,
    person: OpenedPatient,
    visit: VisitSheet,
    ended: Container[bytes],
    papers: Sequence[Paper],
) -> dict[bytes, PaperLine]:
    """The visit's prescriptions that get no paper, since they were filled or stopped."""
    on_paper = {e.issued.shown.prescription for paper in papers for e in paper.lines if e.issued}
    node, visit_of, lines = site.node, chart_origins(person.opened).visit, dict[bytes, PaperLine]()
    for each in prescriptions_of(node, person.patient):
        is_past = each.facts.given or each.id in ended
        if is_past and visit_of.get(each.id) == visit.record and each.id not in on_paper:
            with suppress(Denied, NotFound):  # the patient has ended this clinic's access since
                lines[each.id] = await prescribed_line(node, person.patient, each.id)
    return lines


async def _press(page: FormPage) -> None:
    """Sign or drop the named orders, stop what they replace, or cancel a prescription."""
    node, patient, typed = page.node, page.named(), page.typed
    named = typed["orders"].splitlines()
    if typed["act"] == "pregnant":
        await _record_pregnancy(page)
    if typed["act"] == "return":
        await _return_goods(page)
    if typed["act"] == "cancel":
        await node.prescriptions.cancel(typed["number"], "medicine-stopped")
    to_sign, to_stop = unsigned_orders.kept(node, patient)
    for order in (
        e for e in (to_stop if typed["act"] == "stop" else to_sign) if e.medicine in named
    ):
        is_done = typed["act"] != "sign" or await _sign(page, order)
        if typed["act"] == "stop":
            written = VisitRecords(node, patient)
            for raw in order.stops:
                written.offer(raw)
            await written.write()
        await unsigned_orders.keep(node, patient, without=[order] * is_done)
    raise web.HTTPSeeOther(page.request.path_qs)


async def _return_goods(page: FormPage) -> None:
    """Return what a stopped course has left, and show the sheet whose bill has the refund."""
    site, person = page.site, await page.site.person(page.request)
    record = named_visit(site, person, page.request.query.get("of", ""))
    sheet = visit_sheet(page.node, person.opened, record)
    unused = unused_goods(page.node, person.opened, person.chart, sheet) if sheet else ()
    if goods := [e for e in unused if site.handles.handle(e.event) == page.typed["event"]]:
        corrected = await return_goods(page.node, person.opened, goods)
        raise web.HTTPSeeOther(f"{page.request.path}?of={site.handles.handle(corrected)}")


async def _record_pregnancy(page: FormPage) -> None:
    """Add an open entry to the visit, beside its restricted test, and offer a next visit."""
    person, visits = await page.site.person(page.request), page.node.visits
    record = named_visit(page.site, person, page.request.query.get("of", ""))
    stored = visits._stored(person.opened, record)
    visit = replace(stored.visit, pregnancy_status=True)
    await visits.amend(stored.record, visit, reason="added-to")
    saved = page.site.shared(Saved).visit(person.patient)
    if saved is not None and visit.next_visit is None:
        offer = replace(saved, usually=min(saved.usually or UNDATED_DAYS, UNDATED_DAYS))
        page.site.shared(Saved).keep(person.patient, offer, news=False)


async def _sign(page: FormPage, order: unsigned_orders.Unsigned) -> bool:
    """Returns whether nothing is left to stop."""
    async with AsyncExitStack() as stack:
        second = await second_person(page.node, page.typed, stack)
        because, extended = page.typed["because"], bool(page.typed["extended"])
        return await order.order(page.node).issue(page.named(), because, second, extended=extended)
