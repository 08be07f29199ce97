"""A patient's page: what holds now, curves, and all that happened."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import Any

from aiohttp import web

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import in_thread_if_many
from p2pmed.app.web.pages.rights import may_write, place_named
from p2pmed.app.web.pages.square_codes import draw_square_code
from p2pmed.errors import Conflict, Denied, NotFound, P2pmedError
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.care.certificates.papers import PREFIX
from p2pmed.medical.care.referrals.endings import ending_of
from p2pmed.medical.care.referrals.service import Referral
from p2pmed.medical.care.vaccines.printed_card import NextDoses, next_doses
from p2pmed.medical.care.visits.form_pages import named_visit
from p2pmed.medical.care.visits.measurements.danger_signs import CHILD_MONTHS
from p2pmed.medical.care.visits.measurements.number_checks import Question
from p2pmed.medical.care.visits.orders import unsigned_orders
from p2pmed.medical.care.visits.pending_tests import pending_tests
from p2pmed.medical.care.visits.sheet import own_visits, visit_of_day
from p2pmed.medical.care.visits.visit_form_pages import trends_of
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display.long_texts import long_texts
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.pages.charts import Chart, charts
from p2pmed.medical.pages.current_facts import NEVER_LISTED, Now, now
from p2pmed.medical.pages.curves import curves
from p2pmed.medical.pages.entry_correction import (
    REASONS,
    answer_objections,
    correct,
    may_correct,
    numbers_of,
    objections_to,
    receipts_of,
    take_back,
)
from p2pmed.medical.pages.people import Row, people_rows
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.pictures import pictures
from p2pmed.medical.pages.recalls import recalled_implants
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.story import (
    SHOWN,
    history,
    is_aside,
    last_visit,
    left_after,
    moment_of,
    placed,
    story,
    story_entries,
)
from p2pmed.medical.pages.treat import ask_for_card, card_shown, is_stranger
from p2pmed.medical.patient.attachments.pages import send_file, xrays_of
from p2pmed.medical.patient.chart import EndReason
from p2pmed.medical.patient.timelines.answers import TimelineItem
from p2pmed.medical.patient.timelines.record_summaries import read_together
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.attachments import Link
from p2pmed.sentences import say


def add_record(site: Site) -> None:
    """``/p/HANDLE`` and what hangs below it."""

    async def shown(request: web.Request) -> web.StreamResponse:
        person = await site.person(request)
        if person.is_erased:
            return site.show(request, "front_desk.html", person=person)
        if is_stranger(site.node, person.patient) and not person.said:
            return await ask_for_card(site, request)
        return await _page(site, request, person)

    async def front_desk(request: web.Request) -> web.StreamResponse:
        person = await site.person(request, strip=True)
        is_guest = is_stranger(site.node, person.patient)
        return site.show(request, "front_desk.html", person=person, is_guest=is_guest)

    async def entry(request: web.Request) -> web.StreamResponse:
        return await _entry(site, request, await _found(site, request))

    treat = partial(site.add, changes=partial(card_shown, site), does="patient.treat")
    treat("/p/{handle}", shown, readers="patient.timeline", otherwise=front_desk)
    treat("/p/{handle}/treat", partial(ask_for_card, site))
    site.add(
        "/p/{handle}/e/{entry}",
        entry,
        changes=partial(_correct_entry, site),
        does="patient.retract",
    )
    site.add("/p/{handle}/e/{entry}/{number:[0-9]+}", partial(_file, site), readers="patient.show")


async def _page(site: Site, request: web.Request, person: OpenedPatient) -> web.StreamResponse:
    wanted = request.query.get("show", "")
    every = story_entries(person)
    items = [item for item in every if is_aside(item) is (wanted == "aside")]
    asides = len(items) if wanted == "aside" else len(every) - len(items)
    last = last_visit(person, items)
    items.sort(key=lambda each: each.id != last)  # first, whatever was written since
    days = await history(site.node, person, items, None if wanted else SHOWN)
    held, lines = await _now_and_charts(person)
    referrals = _referrals(site, person)
    chart, ended = person.chart, person.chart.pregnancy.ended
    return await site.show_long(
        request,
        "patient.html",
        person=person,
        pregnancy=person.chart.pregnancy,
        weeks_after=_weeks_after((clinic_today(site.node) - ended).days) if ended else None,
        called_off=await _called_off(site, person) if ended else (),
        barred=list(
            dict.fromkeys(e.name for e in chart.medicines.past if e.ended is EndReason.ALLERGY)
        ),
        relatives=await _relatives(site, person),
        days=days,
        last_visit=last,
        is_seen_today=bool(visit_of_day(site.node, person.opened)),
        sheets={each.id for each in own_visits(site.node, person.opened)},
        left=left_after(days, items),
        asides=asides,
        pending=pending_tests(person.opened),
        recalled_implants=await recalled_implants(site.node, person.items),
        wanted=wanted,
        open_until=site.node.consent.open_until(person.patient),
        now=held,
        charts=lines,
        referrals=[
            (each, place_named(site.node, each.row.to), site.node.referrals._delivery(each))
            for each in referrals
        ],
        ending_of=partial(ending_of, site.node),
        **await _followed(site, person),
        next_doses=await _next_doses(site, person),
        answers=await site.node.referrals._answer_counts(referrals),
        due=await site.node.pathways.due_for(person.patient, person.opened),
        pathways=await site.node.pathways.followed(person.items),
        replacing=unsigned_orders.waiting(site.node, person.patient, person.opened)[1],
        withheld=site.node.visits.withheld(patient=person.patient).entries,
    )


def _referrals(site: Site, person: OpenedPatient) -> list[Referral]:
    """Those that are open, or were closed lately."""
    return [
        each
        for patient in site.node.linking.person(person.patient)
        for each in site.node.referrals.all(patient=patient)
        if not each.row.closed or ((end := ending_of(site.node, each)) and end.is_recent)
    ]


async def _called_off(site: Site, person: OpenedPatient) -> set[bytes]:
    """The appointments that no longer hold, though their visits' entries still name their days."""
    statuses = await site.node.charts._record_statuses(person.opened)
    booked = (item.id for item, _ in person.records() if item.kind == "Appointment")
    return {each for each in booked if each in statuses and statuses[each].status == "cancelled"}


async def _followed(site: Site, person: OpenedPatient) -> dict[str, Any]:
    """The last readings against their goals, and the next date, or the one that was missed."""
    node = site.node
    if person.died or "visits" not in site.frame.shown():
        return {"trends": (), "next_day": ""}
    day, is_overdue = await node.visits._agenda.awaited(node.linking.person(person.patient))
    next_day = day_text(day) if day else ""
    return {"trends": trends_of(node, person), "next_day": next_day, "is_overdue": is_overdue}


async def _next_doses(site: Site, person: OpenedPatient) -> NextDoses | None:
    """Of a small child; ``None`` for anybody else."""
    age, is_offered = person.chart.age, "vaccines" in site.frame.shown()
    if person.died or not (is_offered and age.is_known and age.may_be(0, CHILD_MONTHS)):
        return None
    if site.node.vaccines.schedule and site.may("vaccines.show"):
        with suppress(Denied, NotFound):  # her vaccinations are closed here
            return next_doses(await site.node.vaccines.show(person.patient), is_adult=False)
    return NextDoses()


async def _now_and_charts(person: OpenedPatient) -> tuple[Now, list[Chart]]:
    moments = {item.id: moment_of(item) for item in person.items}
    current = sorted(person.records(), key=lambda pair: moments[pair[0].id])
    listed = [pair for pair in current if pair[1].get("resourceType") not in NEVER_LISTED]
    held = await in_thread_if_many(len(listed), now, person.current(listed), person.chart)
    await yield_to_loop()
    place = {item.id: at for at, (item, _) in enumerate(current)}
    observations = sorted(person.chart.observations, key=lambda each: place[each[0]])
    measured = [(moments[record], members) for record, members in observations]
    return held, await in_thread_if_many(
        len(measured), partial(charts, birth_date=person.birth_date), measured
    )


async def _relatives(site: Site, person: OpenedPatient) -> list[tuple[str, Row]]:
    """Mother and children who are known here, each with the role."""
    found = [e for e in person.chart.relatives if site.node.patients.is_known(e.patient)]
    people = [(each.patient, await site.node.people.details(each.patient)) for each in found]
    return list(zip((each.role for each in found), await people_rows(site, people), strict=True))


async def _found(site: Site, request: web.Request) -> tuple[OpenedPatient, TimelineItem]:
    """The entry that the address names. Raises ``UnknownHandle``."""
    person = await site.person(request)
    record = site.handles.patient(request.match_info["entry"])
    for item in person.items:
        if item.id == record and item.id in person.said and record not in person.opened.quoted:
            return person, item
    if any(each.id == record and each.resource is None for each in person.items):
        raise web.HTTPSeeOther(f"/p/{person.handle}")  # closed since: her page says why
    raise web.HTTPNotFound


async def _correct_entry(site: Site, request: web.Request) -> web.StreamResponse:
    """Correct the entry, or take it back; a number that looks wrong is asked about."""
    found = person, item = await _found(site, request)
    form = {name: str(value) for name, value in (await request.post()).items()}
    try:
        if form.get("act") == "answer":
            await answer_objections(site.node, item, form.get("answer", ""))
            raise web.HTTPSeeOther(request.path)
        if form.get("act") == "delete":
            await _delete_files(site, person, item, form)
            raise web.HTTPSeeOther(request.path)
        if not may_correct(site.node, person, item):
            raise Conflict("this entry cannot be changed here", hint="ask the person who wrote it")
        if "error" in (form.get("entered"), form.get("act")):
            await take_back(site.node, item, form.get("reason", ""))
            if await _leaves_something(site, person, item, form.get("reason", "")):
                raise web.HTTPSeeOther(request.path)  # it says what stays
        else:
            answer = await correct(site.node, item, form)
            if answer.questions:
                person = await site.person(request)
                (item,) = (each for each in person.items if each.id == answer.receipt.id)
                return await _entry(site, request, (person, item), questions=answer.questions)
    except P2pmedError as error:
        return await _entry(site, request, found, fault=error)
    raise web.HTTPSeeOther(f"/p/{person.handle}")


def _deletable(site: Site, person: OpenedPatient, item: TimelineItem) -> list[Link]:
    """The attached files of an entry that this user could delete."""
    if not (site.may("attach.drop") and clinic_of(site.node.desk).shares_place(item.author)):
        return []
    files = placed(site.node, person.said[item.id][1])
    return [each.link for each in files if each.link and each.where != "deleted"]


async def _delete_files(
    site: Site, person: OpenedPatient, item: TimelineItem, form: dict[str, str]
) -> None:
    """Delete the files of a withdrawn entry, once that is confirmed."""
    for link in _deletable(site, person, item) if item.retracted and form.get("sure") else ():
        await site.node.attachments.drop(link)
    await site.node.catch_up()


async def _leaves_something(
    site: Site, person: OpenedPatient, item: TimelineItem, reason: str
) -> bool:
    stays = *_left(site, person, item, reason), _deletable(site, person, item)
    return any(stays) or bool(await receipts_of(site, item))


def _left(
    site: Site, person: OpenedPatient, item: TimelineItem, reason: str
) -> tuple[list[TimelineItem], list[str], bool, bool]:
    """What taking back a visit does not reach: entries; what is to do; whether entries are closed
    to this reader; and whether some wait for the patient's card.
    """
    if item.kind != "Encounter":
        return [], [], False, False
    waiting = site.node.visits.withheld(patient=item.patient).entries
    whole = site.node.visits._whole(person.opened, item)
    to_do = site.node.visits._left_to_do(person.opened, whole, reason)
    return whole.left_by(person.opened, reason), to_do, person.opened.has_unread, bool(waiting)


async def _entry(
    site: Site,
    request: web.Request,
    found: tuple[OpenedPatient, TimelineItem],
    *,
    questions: tuple[Question, ...] = (),
    fault: P2pmedError | None = None,
) -> web.StreamResponse:
    """All that one entry says, and how to put it right."""
    person, item = found
    references = await read_together(site.node, person.items)
    _, members = person.said[item.id]
    texts = list(long_texts(members))
    codes = [text for _, text in texts if text.startswith(PREFIX)]
    files = [] if codes else list(placed(site.node, members))
    why = item.withdrawal.reason if item.withdrawal else ""
    undone = _left(site, person, item, why) if item.retracted else ([], [], False, False)
    left, to_do, closed, waits = undone
    return site.show(
        request,
        "entry.html",
        400 if fault else 200,
        person=person,
        item=item,
        happened=story(site.node, person, [item]),
        day=occurred_day(members),
        details=list(references.details(references[item.id])),
        texts=[each for each in texts if each[1] not in codes],
        paper=await site.node.certificates.check(codes[0]) if codes else None,
        code=draw_square_code(codes[0]) if codes else "",
        curves=curves(members),
        pictures=files,
        deletable=_deletable(site, person, item),
        xrays=await xrays_of(site.node, files),
        may_correct=may_correct(site.node, person, item),
        has_sheet=bool(named_visit(site, person, site.handles.handle(item.id))),
        parts=story(site.node, person, site.node.visits._whole(person.opened, item).going),
        left=story(site.node, person, left),
        to_do=to_do,
        closed=closed,
        waits=waits,
        receipts=await receipts_of(site, item) if item.retracted else (),
        objections=await objections_to(site.node, item),
        may_answer=may_write(site.node, "dispute.answer")
        and clinic_of(site.node.desk).shares_place(item.author),
        numbers=numbers_of(members),
        reasons=REASONS,
        questions=questions,
        fault=fault,
    )


async def _file(site: Site, request: web.Request) -> web.StreamResponse:
    """A picture, a sound or a letter, as it was put in."""
    person, item = await _found(site, request)
    files = list(pictures(person.said[item.id][1]))
    number = int(request.match_info["number"])
    if number >= len(files):
        raise web.HTTPNotFound
    return await send_file(site, request, files[number])


def _weeks_after(days: int) -> str:
    """A bare number of weeks would be read as the length of the pregnancy."""
    return say("completed weeks since the pregnancy ended: {0}", days // 7) if days >= 7 else ""
