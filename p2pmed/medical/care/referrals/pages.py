"""Referrals: write a letter, see what came, answer and close: ``/refer``.

Rule: what goes along is chosen already by what the receiver needs; the question alone is typed.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import date
from functools import partial
from typing import Any, Final

from aiohttp import web
from markupsafe import escape

from p2pmed.app.web.pages.rights import place_named
from p2pmed.errors import Denied, Invalid, InvalidTransaction, NotFound, P2pmedError
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.receipts import Receipt
from p2pmed.identity.roles import Role
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.roles import CARE_ROLES, role_texts
from p2pmed.medical import DiagnosticReport
from p2pmed.medical.care.inbox import ANSWER, INBOX
from p2pmed.medical.care.referrals.answers import ReferralCase
from p2pmed.medical.care.referrals.chart_part import ChartPart
from p2pmed.medical.care.referrals.contents import (
    KEYS_MAX,
    PART_OF_SECTION,
    Contents,
    choose_contents,
    omitted_names,
)
from p2pmed.medical.care.referrals.delivery import ReferralDelivery
from p2pmed.medical.care.referrals.endings import CLOSING, DECLINED, ReferralEnding, ending_of
from p2pmed.medical.care.referrals.service import Referral
from p2pmed.medical.care.visits import (
    Ended,
    danger_signs,
    dangers_named,
    day_sent_on,
    doses_given,
    patient_context_of,
)
from p2pmed.medical.catalogue import reasons_in
from p2pmed.medical.clinic_time import clinic_today, if_timed
from p2pmed.medical.earlier.stored_english import letter_parts
from p2pmed.medical.fhir.common_elements import resource_codes
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.fhir.display.sections import SECTIONS, is_certificate, section_of
from p2pmed.medical.fhir.resources import has_media, occurred_day
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.allergies import allergies
from p2pmed.medical.pages.current_facts import Held, now
from p2pmed.medical.pages.people import Row, people_rows
from p2pmed.medical.pages.person import OpenedPatient, Said, open_patient_for_page
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.story import Happening, moment_of, story, story_entries
from p2pmed.medical.patient.chart import (
    COMPLAINT,
    WITHDRAWN_MARKS,
    ContraindicationReason,
    chart_of,
    repeat_times,
    sources,
)
from p2pmed.medical.patient.timelines import TimelineItem, describe_together
from p2pmed.medical.record.access.addenda import with_fates
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.referrals import Urgency
from p2pmed.medical.record.typed.fields import fhir_json
from p2pmed.medical.record.withdrawals import standing_withdrawals
from p2pmed.medical.supply.medicines import medicine_order_in
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.sentences import say, say_as
from p2pmed.values import Redacted, replace

ON_PAPER: Final = "/paper"
"""In place of a place."""
LISTED_MAX: Final = 100
PAPER_DAYS: Final = 31
"""Nothing closes a letter on paper, so it is listed for so long."""
PATIENCE_S: Final = 5.0
REASON_MAX: Final = 250
YEAR_MS: Final = 365 * DAY_MS
NOTE: Final = "ClinicalImpression"
VITAL: Final = "vital_signs"
RESULTS: Final = frozenset({"results", VITAL})
"""Headings of a summary that a referral brings along."""
SECTION_TITLES: Final = frozenset(section.title for section in SECTIONS)
CHOSEN_MAX: Final = 40
ENDS: Final = {"close": "done", "decline": DECLINED}
"""By button, the reason with which it closes a referral."""


class Listed(Redacted, kw_only=True):
    """A referral in a list."""

    referral: Referral
    handle: str
    who: Row
    place: str
    """Where it came from, or goes."""
    is_answered: bool
    delivery: ReferralDelivery
    has_changed: bool
    """Whether the sender has corrected or withdrawn something that came with it."""
    ending: ReferralEnding | None


def add_referrals(site: Site) -> None:
    """The list, the letter, and one referral."""

    async def shown(request: web.Request) -> web.StreamResponse:
        handle = request.query.get("for", "")
        if handle:
            person = await open_patient_for_page(site.node, site.handles.patient(handle), handle)
            return await _letter(site, request, person, _urgent(site, request, person), None)
        return await _lists(site, request)

    site.add("/refer", shown, changes=partial(_send, site), of="refer", does="refer.send")
    site.add(
        "/refer/{referral}",
        partial(_one, site),
        changes=partial(_answer, site),
        of="refer",
        does="refer.result",
    )


# --- lists ------------------------------------------------------------------------------------


async def _lists(site: Site, request: web.Request) -> web.StreamResponse:
    node = site.node
    sent = [
        each
        for each in node.referrals._not_closed()
        if clinic_of(node.desk).is_own(each.row.author)
    ]
    reads = node.desk.reads_records()
    letters = await node.reports.paper_referrals(PAPER_DAYS, PATIENCE_S) if reads else []
    known = await node.people.listed(patient for patient, _ in letters[:LISTED_MAX])
    if known:
        await node.views.refresh(INBOX, patients=known)
    on_paper = [
        (*await people_rows(site, [(e, known[e])]), day, _is_answered(node, e, day))
        for e, day in letters[:LISTED_MAX]
    ]
    ended = [each for each, end in node.referrals._ended() if end.is_recent]
    return site.show(
        request,
        "referrals.html",
        ended=[
            *await _listed(
                site,
                [e for e in ended if clinic_of(node.desk).is_own(e.row.author)][:LISTED_MAX],
                came=False,
            ),
            *await _listed(site, [e for e in ended if _is_to_us(node, e)][:LISTED_MAX], came=True),
        ],
        on_paper=on_paper,
        came=await referred_here(site),
        sent=await _listed(site, sent[:LISTED_MAX], came=False),
    )


def _is_answered(node: Node, patient: bytes, day: date) -> bool:
    """Whether an answer on paper was entered since a letter on paper of ``day``."""
    return node.inbox.has_paper_answer(patient, node.desk.days.begins_ms((day - DAY_ZERO).days))


async def referred_here(site: Site) -> list[Listed]:
    """The open referrals to this place, urgent ones first."""
    here = clinic_of(site.node.desk).place
    came = [each for each in site.node.referrals._not_closed() if here and each.row.to == here]
    return await _listed(site, came[:LISTED_MAX], came=True)


async def _listed(site: Site, some: Iterable[Referral], *, came: bool) -> list[Listed]:
    node, some = site.node, list(some)
    known = await node.people.listed(each.patient for each in some)
    found, answers = [], await node.referrals._answer_counts(some)
    changed = await node.inbox.with_changes(each.patient for each in some) if came else set()
    for each in some:
        (who,) = await people_rows(site, [(each.patient, known[each.patient])])
        place = place_named(node, _place_of(node, each.row.author) if came else each.row.to)
        handle = site.handles.handle(each.id)
        found.append(
            Listed(
                referral=each,
                handle=handle,
                who=who,
                place=place,
                is_answered=answers[each.id] > 0,
                delivery=node.referrals._delivery(each),
                has_changed=each.id in changed,
                ending=ending_of(node, each),
            )
        )
    return found


def _place_of(node: Node, device: bytes) -> str:
    known = member(node.state(), device)
    return known.place if known else ""


def _is_to_us(node: Node, referral: Referral) -> bool:
    return clinic_of(node.desk).has_place(referral.row.to)


def places_of(node: Node, treating: frozenset[str] = CARE_ROLES) -> dict[str, str]:
    """Other places with one of the roles ``treating``, each with the names of its devices."""
    found: dict[str, list[str]] = {}
    clinic = clinic_of(node.desk)
    for _, row in MEMBER_TABLE.scan(node.state()):
        treats = not row.revoked and not treating.isdisjoint(row.roles)
        if treats and row.place and not clinic.has_place(row.place):
            found.setdefault(row.place, []).append(row.name)
    known = node.desk.listed_places().items()
    found = {at: [row.name] for at, row in known if treating & {*row.roles}} | found
    return {place: ", ".join(sorted(names)) for place, names in sorted(found.items())}


# --- the letter -------------------------------------------------------------------------------


async def _letter(
    site: Site,
    request: web.Request,
    person: OpenedPatient,
    typed: dict[str, str],
    fault: P2pmedError | None,
) -> web.StreamResponse:
    return site.show(
        request,
        "refer.html",
        400 if fault else 200,
        person=person,
        places=places_of(site.node, role_texts(Role.CLINIC, Role.HOSPITAL)),
        withdrawn=standing_withdrawals(site.node.desk, person.patient).keys(),
        has_closed=bool(await _closed(site.node, person)),
        omitted=_omitted_of(person, choose_contents(person.opened, person.chart)),
        special=_special(site.node, person),
        typed=typed,
        fault=fault,
    )


def _urgent(site: Site, request: web.Request, person: OpenedPatient) -> dict[str, str]:
    """The form of a patient with a danger sign: now, and the signs as the reason."""
    signs = danger_signs((members for _, members in person.records()), clinic_today(site.node))
    words = site.words(request)
    shown = words.amount if words.folds_english else words.care  # typed text has no fold
    said = "\n".join(escape(shown(each)).striptags() for each in signs)
    return {"when": "EMERGENCY", "question": said} if signs or "now" in request.query else {}


def _special(node: Node, person: OpenedPatient) -> list[Happening]:
    """Curves and pictures, the newest first: each is chosen by itself."""
    found = [
        item
        for item in story_entries(person)
        if has_media(item.resource) and WITHDRAWN_MARKS.isdisjoint(item.marks)
    ]
    return story(node, person, found[:CHOSEN_MAX]) if found else []


def _ticked(
    node: Node, person: OpenedPatient, ticks: Container[str], files: Sequence[bytes]
) -> list[bytes]:
    """The entries that the form's ticks name, beside those that every referral takes."""
    now_ms, notes, results = node.opener.now_ms(), list[TimelineItem](), list[TimelineItem]()
    for item, members in _without_files(person):
        age_ms = now_ms - moment_of(item)
        if "notes" in ticks and item.kind == NOTE and age_ms < DAY_MS:
            notes.append(item)
        elif "results" in ticks and section_of(members) in RESULTS and age_ms < YEAR_MS:
            results.append(item)
    results.sort(key=lambda each: (moment_of(each), each.id), reverse=True)
    if "closed" not in ticks:
        return [*files, *(each.id for each in (*notes, *results) if not each.is_restricted)]
    restricted = choose_contents(person.opened, person.chart, (), _left_out(ticks)).withheld
    return [*files, *restricted, *(each.id for each in (*notes, *results))]


def _without_files(person: OpenedPatient) -> list[tuple[TimelineItem, dict[str, Any]]]:
    """A picture, curve or file has its own tick, and no other tick sends it."""
    return [(item, members) for item, members in person.records() if not has_media(item.resource)]


def _left_out(ticks: Container[str]) -> tuple[ChartPart, ...]:
    return () if "needed" in ticks else tuple(ChartPart)


def _omitted_of(person: OpenedPatient, contents: Contents) -> dict[str, bytes]:
    return omitted_names(person.opened, person.chart, contents.withheld)


def _sent_on(members: dict[str, Any]) -> str:
    return day_sent_on(members) if members.get("resourceType") == "Flag" else ""


async def _answer_danger(site: Site, patient: bytes, urgency: Urgency) -> None:
    """An emergency letter answers a danger sign. Who has not been seen yet stays first in line."""
    if urgency is Urgency.EMERGENCY and site.may("visits.settle"):
        with suppress(Denied, NotFound):  # the letter stands, and Today goes on asking
            current = await patient_context_of(site.node, patient, None)
            if current.dangers and not current.arrived:
                await site.node.visits.settle(patient, Ended.SENT)


async def _closed(node: Node, person: OpenedPatient) -> set[bytes]:
    return await node.timelines.closed_among(
        e for e in person.items if WITHDRAWN_MARKS.isdisjoint(e.marks)
    )


async def _send(site: Site, request: web.Request) -> web.StreamResponse:
    node, form = site.node, await request.post()
    handle = request.query.get("for", "")
    person = await open_patient_for_page(node, site.handles.patient(handle), handle)
    typed = {name: str(form.get(name, "")).strip() for name in ("to", "when", "question", "name")}
    chosen = [site.handles.patient(str(each)) for each in form.getall("record", [])]
    ticks = frozenset(map(str, form.getall("with", [])))
    named = [*dict.fromkeys(_ticked(node, person, ticks, chosen))]
    question = typed["question"]
    try:
        if not typed["to"] or not question:
            raise Invalid("choose the hospital, and write what you want to know")
        if typed["to"] == ON_PAPER:
            contents = choose_contents(person.opened, person.chart, named, _left_out(ticks))
            return await _on_paper(site, request, person, typed, contents)
        answer = await node.referrals.send(
            person.patient,
            typed["to"],
            reason=question if len(question) <= REASON_MAX else f"{question[:REASON_MAX]}…",
            text=question if len(question) > REASON_MAX else "",
            records=named[:KEYS_MAX],
            leave_out=_left_out(ticks),
            urgency=_urgency(typed),
            patient_agrees=typed["to"] in form.getall("agrees", []),
        )
    except P2pmedError as error:
        return await _letter(site, request, person, typed, error)
    await _answer_danger(site, person.patient, _urgency(typed))
    raise web.HTTPSeeOther(f"/refer/{site.handles.handle(answer.receipt.id)}")


def _urgency(typed: dict[str, str]) -> Urgency:
    return Urgency.__members__.get(typed["when"], Urgency.ROUTINE)


async def _on_paper(
    site: Site,
    request: web.Request,
    person: OpenedPatient,
    typed: dict[str, str],
    contents: Contents,
) -> web.StreamResponse:
    """A letter to print, for a hospital without p2pmed; the record notes that it was written."""
    node, urgency = site.node, _urgency(typed)
    if not typed["name"]:
        raise Invalid("which hospital?", hint="enter the hospital's name")
    noted = {
        "resourceType": "ServiceRequest",
        "status": "active",
        "intent": "order",
        "priority": ("routine", "urgent", "stat")[urgency],
        "code": {"text": say("Referral on paper: {0}", say_as("hospital", typed["name"]))},
        "subject": {"reference": f"Patient/{person.patient.hex()}"},
        "authoredOn": clinic_today(node).isoformat(),
        "reasonCode": [{"text": typed["question"]}],
    }
    await node.patients.add(fhir_json(**noted), patient=person.patient)
    await _answer_danger(site, person.patient, urgency)
    ticks = (await request.post()).getall("with", [])
    entries = (*contents.records, *contents.overflow)
    along = [person.said[each] for each in entries if each in person.said]
    return site.show(
        request,
        "referral.html",
        **_contents(node, [*along, *describe_together(contents.open_parts)]),
        omitted=_omitted_of(person, contents),
        complaints=await _complaints(node, person, with_closed="closed" in ticks),
        person=person,
        referral=None,
        ends=0,
        urgency=urgency,
        refusal="",
        question=typed["question"],
        text="",
        in_words={},
        answer=(),
        day=clinic_today(node).isoformat(),
        sender=place_named(node, clinic_of(node.desk).place),
        receiver=typed["name"],
        lines=(),
    )


async def _complaints(node: Node, person: OpenedPatient, *, with_closed: bool) -> list[str]:
    """Why the patient came during the last day. Of a restricted complaint, its danger signs."""
    since, closed = node.opener.now_ms() - DAY_MS, await _closed(node, person)
    catalogue, found = node.codes.catalogue(), list[str]()
    # Other entries have reasons too, such as a planned visit or an earlier letter.
    for item, members in (e for e in person.records() if e[0].kind in ("Encounter", "Observation")):
        for reason in reasons_in(catalogue, members) if moment_of(item) > since else ():
            if with_closed or item.id not in closed:
                found.append(reason.words)
            elif COMPLAINT in resource_codes(members):
                found += dangers_named(catalogue, reason)
    return list(dict.fromkeys(found))


def _notes(result: dict[bytes, Said]) -> dict[bytes, str]:
    """The whole text of each visit's note, by its key."""
    notes = (
        (at, members) for at, (_, members) in result.items() if members.get("resourceType") == NOTE
    )
    return {at: text for at, members in notes if (text := members.get("summary"))}


def _dose_line(members: Mapping[str, Any]) -> tuple[str, int, str, str]:
    """The day, the time, the medicine, and the amount and route of one dose."""
    stored = medicine_order_in(members)
    route = stored.order.route.words() if stored.order.route else ""
    how = dict.fromkeys((route, *stored.order.remarks())) if stored.order.is_single else [route]
    # Of unequal doses, an order does not say which was the first.
    much = "" if stored.order.varies else stored.order.dose_words
    return (
        occurred_day(members),
        if_timed(sources.resource_moment_ms(members)),
        stored.product,
        join_parts(", ", (much, *how)),
    )


def _sent_for(result: dict[bytes, Said]) -> dict[bytes, Held]:
    """The danger signs that still hold, although sending the patient has ended their flags."""
    flags = ((at, replace(e, marks=()), _sent_on(members)) for at, (e, members) in result.items())
    return {at: Held(described=said, since=day) for at, said, day in flags if day}


def _contents(node: Node, along: Sequence[Said]) -> dict[str, Any]:
    """The records that go along, under the headings of a letter."""
    result = {b"%08d" % at: each for at, each in enumerate(along)}
    records = ((record, members) for record, (_, members) in result.items())
    codes, catalogue = node.hooks.resolver(), node.codes.catalogue()
    chart = chart_of({}, records, clinic_today(node), codes=codes, catalogue=catalogue)
    reactions = {
        e.record: e
        for e in chart.must_not_have.items
        if e.ground is ContraindicationReason.REACTION
    }
    notes = _notes(result)
    doses, sent = dict(doses_given(chart)), _sent_for(result)
    apart = {*reactions, *notes, *doses, *sent}
    return {
        "notes": [*notes.values()],
        "allergies": allergies(chart.must_not_have, lambda item: result[item.record][0]),
        "now": now(along, chart),
        "doses": [*map(_dose_line, doses.values())],
        "sent_for": [*sent.values()],
        "pregnancy": chart.pregnancy,
        "reactions": [(each.name, result[at][0], each.day) for at, each in reactions.items()],
        **_findings([each for at, each in result.items() if at not in apart]),
    }


def _findings(along: Sequence[Said]) -> dict[str, Any]:
    """A letter's tests and measurements, each with its day, and its time if it was repeated."""
    times = repeat_times([members for _, members in along])
    lines = [(said, occurred_day(e), at, e) for (said, e), at in zip(along, times, strict=True)]
    return {
        "done": [
            (described, day, at_ms)
            for described, day, at_ms, members in lines
            if section_of(members) not in (*PART_OF_SECTION, VITAL) and not is_certificate(members)
        ],
        "measured": [each[:3] for each in lines if section_of(each[3]) == VITAL],
    }


# --- one referral -----------------------------------------------------------------------------


def _find(site: Site, request: web.Request) -> Referral:
    """The referral that the address names. Raises ``UnknownHandle``."""
    wanted = site.handles.patient(request.match_info["referral"])
    if found := site.node.referrals._by_id(wanted):
        return found
    raise web.HTTPNotFound


async def _one(
    site: Site,
    request: web.Request,
    lines: Iterable[str] = (),
    text: str = "",
    status: int = 200,
    *,
    closing: str = "",
) -> web.StreamResponse:
    """The referral; ``lines`` say why nothing was done, and ``text`` were typed as its answer.

    ``closing`` is the button that ends it, whose result is shown first.
    """
    node, found = site.node, _find(site, request)
    handle = site.handles.handle(found.patient)
    person = await open_patient_for_page(node, found.patient, handle, strip=True)
    case = await node.referrals.show(found.id)
    raws = (each.encode() for each in case.records)
    along = await node.desk.by_size(sum(map(len, case.records)), lambda: describe_together([*raws]))
    fates = node.opener.lent_records.quote_fates(found.patient, found.id) if case.changes else []
    words_typed, in_words = letter_parts(with_fates(case.text or "", fates), SECTION_TITLES)
    return site.show(
        request,
        "referral.html",
        status,
        person=person,
        referral=found,
        ends=0 if found.row.closed or found.row.until <= node.desk.now_ms() else found.row.until,
        urgency=found.row.urgency,
        delivery=case.delivery,
        refusal=case.refusal,
        question=case.reason or "",
        omitted=await _omitted(node, found, case),
        complaints=(),
        answer=case.answer,
        changes=case.changes,
        left_behind=case.left_behind,
        others_behind=case.others_behind,
        text=words_typed,
        in_words=in_words,
        **_contents(node, along),
        sender=place_named(node, _place_of(node, found.row.author)),
        receiver=place_named(node, found.row.to),
        is_ours=clinic_of(node.desk).is_own(found.row.author),
        is_to_us=_is_to_us(node, found),
        ending=ending_of(node, found),
        closing=closing,
        closing_words=CLOSING,
        is_missing_number=_is_to_us(node, found) and node.intake.is_missing_number(found.patient),
        other_place=found.row.to
        if clinic_of(node.desk).is_own(found.row.author)
        else _place_of(node, found.row.author),
        lines=tuple(lines),
        words=text,
    )


async def _omitted(node: Node, referral: Referral, case: ReferralCase) -> dict[str, bytes]:
    """The restricted entries that an open letter of this facility lacks."""
    if case.refusal or referral.row.closed or not clinic_of(node.desk).is_own(referral.row.author):
        return {}
    found = await node.referrals._omitted(referral.patient, case.categories)
    # By name: a prescription is only quoted, and a later refill is another record.
    said = [case.text or "", *case.described.records]
    return {name: at for name, at in found.items() if not any(name in each for each in said)}


async def _answer(site: Site, request: web.Request) -> web.StreamResponse:
    """Accept it, write the answer, or end it. A typed answer is sent before it ends."""
    node, found, form = site.node, _find(site, request), await request.post()
    words, action = str(form.get("answer", "")).strip(), str(form.get("act", ""))
    if action in ENDS and form.get("sure") != action:
        return await _one(site, request, (), words, closing=action)
    if action == "answer" and not words:
        return await _one(site, request, [say("Write the answer first.")], "", 400)
    try:
        receipt, unsent = await _apply_button(node, found, action, words)
    except InvalidTransaction as error:
        return await _one(site, request, [error.sentence], words, 400)
    lines = [say(receipt.meaning)] if receipt and not receipt.verdict.applied else []
    return await _one(site, request, lines, unsent)


async def _apply_button(
    node: Node, found: Referral, action: str, text: str
) -> tuple[Receipt | None, str]:
    """Do what a button says: the last receipt, and the typed answer if that was not sent."""
    receipt = await node.referrals.accept(found.id) if action == "accept" else None
    if text and action in ("answer", *ENDS):
        receipt = await node.referrals.return_result(found.id, _report(node, found, text))
        text = "" if receipt.verdict.applied else text
    if action in ENDS and not text:
        receipt = await node.referrals.close(found.id, reason=ENDS[action])
    return receipt, text


def _report(node: Node, referral: Referral, text: str) -> DiagnosticReport:
    return DiagnosticReport(
        patient=referral.patient,
        code=ANSWER,
        effective=clinic_today(node).isoformat(),
        conclusion=text,
        service="OTH",
    )
