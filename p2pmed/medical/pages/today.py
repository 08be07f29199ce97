"""The clinic's day: ``/today``. Who waits, who is expected, who is overdue, and what came back.

Rule: what somebody decides about a row is a form on that row; the row goes when the record says so.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from datetime import date, datetime
from enum import Enum
from functools import partial
from typing import Any, Final
from weakref import WeakKeyDictionary

from aiohttp import web

from p2pmed.app.web.pages.rights import may_write
from p2pmed.app.web.pages.seen_notices import unseen
from p2pmed.app.web.pages.site import SIGNED_IN
from p2pmed.app.web.pages.visitors import UNATTENDED
from p2pmed.errors import INPUT_ERRORS, ConfigError, StorageError
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import CARE
from p2pmed.functions.typed_lookups import day_text, own_place
from p2pmed.identity.roles import Role
from p2pmed.medical import Correction
from p2pmed.medical.care.consultations.rules import withdrawals
from p2pmed.medical.care.forms.pages import begun_forms
from p2pmed.medical.care.monitoring.answers import AlarmedPatients, Watchlist
from p2pmed.medical.care.visits.answers import ClinicDay, Listed, Recorded
from p2pmed.medical.care.visits.argument_types import CallResult, Ended, Then
from p2pmed.medical.care.visits.check_in import ends_visit
from p2pmed.medical.care.visits.day_lists.clinic_day import SHOWN, SHOWN_MAX
from p2pmed.medical.care.visits.follow_up import offered
from p2pmed.medical.care.visits.measurements.number_checks import label_of
from p2pmed.medical.care.visits.orders.unsigned_orders import patients_waiting
from p2pmed.medical.care.visits.value import ClinicVisit
from p2pmed.medical.clinic_time import clinic_today, clock_time
from p2pmed.medical.exchange.intake.store import takes_hl7, untied_referrals, waiting_gravities
from p2pmed.medical.insurance.cashier.answers import VisitBill
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.desks import roles_of
from p2pmed.medical.pages.recalls import (
    recall_doubts,
    recalled_and_sold,
    recalled_on_shelf,
    recalled_to_call,
)
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.patient.chart import spoken_age
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.refused_work import refused_work
from p2pmed.medical.record.access.shared_rows import read_rows
from p2pmed.medical.record.typed.fields import DIED
from p2pmed.medical.supply.stockbook import stock_item_of
from p2pmed.medical.supply.stockbook.doubts import lots_in_doubt, twin_lots
from p2pmed.medical.supply.stockbook.queries import LotOnShelf
from p2pmed.mesh.membership import MEMBER_TABLE, device_names
from p2pmed.node.roles import has_role, require
from p2pmed.node.status.county_refusals import earlier_refusals
from p2pmed.request import current_request
from p2pmed.sentences import join_sentences
from p2pmed.system.local_time import local_datetime
from p2pmed.values import Redacted

ALARMS_SHOWN: Final = 10
"""As ``home-parts.html`` has it."""
LISTS: Final = (
    *("ended", "cancelled"),
    *("waiting", "open", "apart", "clashes", "twice", "missed", "results"),
    *("calls", "asked", "confirm", "came", "sent"),
)


class Line(Redacted, kw_only=True):
    """A row of a list, with the patient's handle."""

    row: Listed
    handle: str
    age: tuple[int, str] | None
    is_seen: bool
    """Whether the visit is saved, and only its danger sign still waits for an answer."""

    @property
    def since(self) -> str:
        """The time at which they came; only the waiting list shows it."""
        return clock_time(self.row.since or 0)


class Saved:
    """The visits saved in this session: told once on the next page, and open to correction."""

    def __init__(self, site: Site) -> None:
        self._sessions = site.node.sessions
        self._session = 0
        self._visits: dict[bytes, Recorded] = {}
        self._news: WeakKeyDictionary[object, bytes] = WeakKeyDictionary()
        """By sign-in: a colleague is not told of another's patient."""
        self._last: WeakKeyDictionary[object, bytes] = WeakKeyDictionary()
        """By sign-in, the receipt's id of the visit that it saved last."""
        site.node.erasure.at_erasure.append(self._visits.clear)

    def keep(self, patient: bytes, visit: Recorded, *, news: bool = True) -> None:
        """A visit was saved, or a number of it was put right."""
        self._renew()
        before = self._visits.get(patient)
        if before is None or before.receipt.id != visit.receipt.id:
            self._last[current_request().served or self] = visit.receipt.id
        self._visits[patient] = visit
        self._news[current_request().served or self] = patient if news else b""

    def visit(self, patient: bytes) -> Recorded | None:
        """The last visit of ``patient``, if it was saved in this session."""
        self._renew()
        return self._visits.get(patient)

    def is_own(self, visit: Recorded | None) -> bool:
        """Whether this sign-in has just saved ``visit``, and so has read its form's notices."""
        return (
            visit is not None
            and self._last.get(current_request().served or self) == visit.receipt.id
        )

    def news(self) -> bytes:
        """Whose visit was saved last, once."""
        self._renew()
        return self._news.pop(current_request().served or self, b"")

    def _renew(self) -> None:
        if self._session != self._sessions._number:
            self._session = self._sessions._number
            self._news.clear()
            self._visits.clear()


def add_today(site: Site, saved: Saved) -> None:
    """``/today``."""
    visits = site.node.visits

    async def shown(request: web.Request) -> web.StreamResponse:
        site.node.views.begin()  # so that the first search does not wait for it
        from_home = await _from_home(site)  # first: a message may be a question
        limit = SHOWN_MAX if "all" in request.query else SHOWN
        day = await visits.today(limit=limit, all_results=site.may("visits.record"))
        news = _news(site, request, saved)
        waiting = visits.withheld().entries if site.may("visits.withheld") else ()
        withheld = dict.fromkeys(each.patient for each in waiting)
        people = await visits._people([*withheld, *filter(None, [news])])
        return site.show(
            request,
            "today.html",
            day=day,
            **await _lists(site, day, limit),
            news=people.get(news),
            news_handle=site.handles.handle(news) if news else "",
            visit=saved.visit(news) if news else None,
            coming=coming(site.node, saved.visit(news)) if news else (),
            unfinished=await _unfinished(site),
            withheld=[(people.get(patient), site.handles.handle(patient)) for patient in withheld],
            unsigned=await _unsigned(site),
            numbers=_numbers(saved.visit(news)) if news else (),
            objections=await objections_here(site),
            has_unshared=site.may("patient.share")
            and site.node.consent.restricted_keys.may_be_unshared(),
            **await _of_computers(site),
            may_admit=site.may("facility.admit"),
            keyed_pharmacies=await _keyed_pharmacies(site),
            late_vaccines=await site.node.vaccines.late(),
            due_forms=await _due_forms(site),
            starter=site.node.medicines.starter()
            if may_write(site.node, "prescription.issue")
            else None,
            brought=site.node.phones.count(),
            signals=await _signals(site),
            can_warn=partial(_knows_other_places, site.node),
            has_own_cases=Role.COUNTY not in roles_of(site.node),
            incoming=incoming(site),
            uncoded=await _uncoded(site),
            wrong_answers=await _wrong_answers(site),
            to_count=_to_count(site),
            twins=twin_lots(site.node.desk) if site.may("stock.move") else (),
            **await _refused(site),
            paid_twice=await _paid_twice(site),
            **_of_staff(site),
            **_recalls(site),
            sold_recalls=await recalled_and_sold(site.node) if site.may("drugs.patients") else (),
            **await _of_trials(site),
            **from_home,
        )

    site.add(
        "/today",
        shown,
        changes=partial(_decided, site),
        of="visits",
        does="visits.call",
        readers="visits.today",
    )
    site.add("/awake", _awake, readers=SIGNED_IN)


def _news(site: Site, request: web.Request, saved: Saved) -> bytes:
    """Whose visit was just saved. A page that renews itself must not use that up."""
    is_asked = site.node.desk.reads_records() and UNATTENDED not in request.headers
    return saved.news() if is_asked else b""


async def _decided(site: Site, request: web.Request) -> web.StreamResponse:
    form = await request.post()
    if "reported" in form:
        await _reported(site, str(form["reported"]))
    elif "entered" in form:
        await _once_or_twice(site, {name: str(value) for name, value in form.items()})
    else:
        await _decide(site, {name: str(value) for name, value in form.items()})
    raise web.HTTPSeeOther("/today")


async def _once_or_twice(site: Site, form: Mapping[str, str]) -> None:
    """The sheet follows if money is left to settle."""
    require(site.node.sessions, "visits.once")
    record = site.node.desk.record(form["entered"])
    if form.get("happened") == "twice":
        await site.node.visits.twice(record)
    elif form.get("happened") != "once":
        raise ConfigError("nothing was chosen", hint="choose one of the answers")
    elif (await site.node.visits.once(record)).to_do and form.get("who", "") in site.handles:
        raise web.HTTPSeeOther(f"/p/{form['who']}/visit/slip?of={site.handles.handle(record)}")


async def _paid_twice(site: Site) -> list[VisitBill]:
    is_offered = any(each.name == "cashier" for each in site.node.offered())
    if not (is_offered and site.may("cashier.cancel")):
        return []
    await read_rows(site.node)
    bills = await site.node.cashier.paid_twice()
    await site.node.visits._people(each.patient for each in bills)  # their names are shown
    return bills


def _knows_other_places(node: Node) -> bool:
    """Whether an alert could reach anybody."""
    place = own_place(node.desk)
    return any(each.place != place for _, each in MEMBER_TABLE.scan(node.state()))


async def _keyed_pharmacies(site: Site) -> str:
    """The names of the pharmacies that hold this clinic's keys although nobody named them."""
    found = await site.node.consent.pharmacy_keys.unnamed() if site.may("patient.pharmacy") else ()
    return device_names(site.node.state(), found)


async def _unfinished(site: Site) -> list[tuple[object, str, int, str]]:
    """List begun visits and forms: the patient, their handle, when it was kept, and its page."""
    if not site.may(CARE):
        return []
    forms = {who: at for at, who, _ in begun_forms(site)}
    visits = site.node.visits._unfinished.all()
    people = await site.node.visits._people([*visits, *forms])
    return [
        (people[patient], site.handles.handle(patient), saved_ms, page)
        for page, drafts in (("visit", visits), ("form", forms))
        for patient, saved_ms in drafts.items()
        if patient in people
    ]


async def objections_here(site: Site) -> list[tuple[str, str]]:
    """Who objects to an entry that this place wrote, and the entry's address."""
    node, handle = site.node, site.handles.handle
    ours = dict.fromkeys(
        (patient, row.record)
        for patient, _, row in node.disputes.unanswered()
        if (entry := node.find(row.record)) is not None
        and clinic_of(node.desk).shares_place(entry.author)
    )
    people = await node.visits._people([patient for patient, _ in ours])
    return [
        (people[patient].name, f"/p/{handle(patient)}/e/{handle(record)}")
        for patient, record in ours
        if patient in people
    ]


async def _lists(site: Site, day: ClinicDay, limit: int) -> dict[str, Any]:
    """The page's lists and their lengths. A patient waits, is expected or is overdue: only one."""
    rows = {name: getattr(day, name) for name in LISTS}
    rows["expected"], count = await site.node.visits._expected(day, limit)
    listed = site.node.visits._agenda.in_queue(day.waiting) | {e.patient for e in rows["expected"]}
    # An urgent row says more than that she is late.
    rows["missed"] = [e for e in day.missed if e.level or e.patient not in listed]
    missed = day.counts["missed"] - len(day.missed) + len(rows["missed"])
    return {
        "lists": {name: [_line(site, row) for row in some] for name, some in rows.items()},
        "counts": {**day.counts, "expected": count, "missed": missed},
    }


def _line(site: Site, row: Listed) -> Line:
    return Line(
        row=row,
        handle=site.handles.handle(row.patient),
        age=spoken_age(row.birth_date, clinic_today(site.node)),
        is_seen=bool(row.danger) and site.node.visits._agenda.is_seen(row.patient, row.record),
    )


def coming(node: Node, visit: Recorded | None) -> list[tuple[int, str]]:
    """Next visits to choose from, if a visit calls for one: after so many days, on which day."""
    if visit is None or not (usual_days := visit.again or visit.usually):
        return []
    now = node.desk.days.this_day()
    return [(days, day_text(now + days)) for days in offered(None, usual_days)]


def _numbers(visit: Recorded | None) -> list[str]:
    """What was measured, to be read again: both numbers of a pressure as one."""
    texts = {each.name: each.text for each in visit.measured} if visit else {}
    if "upper" in texts and "lower" in texts:
        lower = texts.pop("lower")
        texts["upper"] = f"{texts['upper'].split()[0]}/{lower}"
    for name in texts.keys() & {"pulse", "breaths", "heart"}:  # their unit tells none apart
        texts[name] = join_sentences(" ", (label_of(name), texts[name]))
    return [*texts.values()]


async def _decide(site: Site, form: Mapping[str, str]) -> None:
    """What a row's form says. Raises ``ConfigError``."""
    visits, node = site.node.visits, site.node
    patient = site.handles.patient(form.get("who", ""))
    if not form.keys().isdisjoint({"seen", "answer", "done", "drop"}):
        require(node.sessions, "visits.seen")
    match form:
        case {"call": result}:
            until = picked_day(form.get("until", "")) if result == CallResult.COMES else None
            await visits.call(patient, parse_form_choice(CallResult, result), until=until)
        case {"seen": record}:
            await mark_seen(
                node, patient, record, parse_form_choice(Then, form.get("then", "nothing"))
            )
        case {"answer": words, "question": record}:
            await visits.answer(node.desk.record(record), words)
        case {"done": done}:
            await _settle(site, patient, parse_form_choice(Ended, done))
        case {"left": _}:
            await visits.leave(patient)
        case {"other": other}:
            await node.linking.link(patient, site.handles.patient(other), reason="same-person")
        case {"died": _}:
            await node.patients._correct(patient, _death(form), reason="died")
        case {"drop": "form"}:
            await _drop_forms(site, patient)
        case {"drop": _}:
            await visits._unfinished.drop(patient)
        case _:
            raise ConfigError("nothing was chosen", hint="choose one of the answers")


def _death(form: Mapping[str, str]) -> Correction:
    return Correction(died=form.get("died_on") or DIED)


async def _settle(site: Site, patient: bytes, done: Ended) -> None:
    """Somebody who is sent on from the queue was seen here, so her check-in becomes a visit."""
    if await ends_visit(site.node, patient, done):
        await site.node.visits.save(patient, ClinicVisit(danger_handled=done))
        raise web.HTTPSeeOther(f"/p/{site.handles.handle(patient)}/visit/slip")
    await site.node.visits.settle(patient, done)


async def _drop_forms(site: Site, patient: bytes) -> None:
    for mark in (mark for _, who, mark in begun_forms(site) if who == patient):
        await site.node.visits._unfinished.drop(patient, mark)


async def mark_seen(node: Node, patient: bytes, items: str, then: Then) -> None:
    """Mark the items that a form names, with spaces between their ids, as seen."""
    first, *others = map(node.desk.record, items.split() or [""])
    await node.visits.seen(first, also=others, then=then, patient=patient)


def picked_moment(text: str) -> int | None:
    """A moment from a browser's own field, by the clinic's clock."""
    try:
        when = local_datetime(datetime.fromisoformat(text)) if text else None
        return int(when.timestamp() * 1_000) if when else None
    except ValueError, OverflowError:
        raise ConfigError(
            "that is not a valid date and time", hint="write it as 2027-03-31T08:30"
        ) from None


def parse_form_choice[ChoiceT: Enum](of: type[ChoiceT], text: str) -> ChoiceT:
    """What somebody chose. Raises ``ConfigError`` for nothing, and for what is no choice."""
    try:
        return of(text)
    except ValueError:
        raise ConfigError("choose one of the answers") from None


async def _awake(request: web.Request) -> web.StreamResponse:
    return web.Response(status=204)  # somebody types: the session goes on


def picked_day(text: str) -> int | None:
    """A day from a browser's own field, which is in our calendar whatever the clinic uses."""
    try:
        return (date.fromisoformat(text) - DAY_ZERO).days if text else None
    except ValueError:
        raise ConfigError(
            "that is not a valid date", hint="write it as 2027-03-31", code="not-a-date"
        ) from None


async def _of_computers(site: Site) -> dict[str, Any]:
    """The clinic's computers; for an administrator, the first changes by those that have left."""
    computers = await site.node.facility.show()
    changes = computers.changes[:SHOWN] if site.may("facility.dismiss") else ()
    pairs = [(each, each.patient and site.handles.handle(each.patient)) for each in changes]
    return {"computers": computers, "left_changes": pairs}


def _of_staff(site: Site) -> dict[str, Any]:
    """For an administrator: whom to decide about, and the laptops that need one."""
    view = None
    with suppress(StorageError):  # Staff says that the file of roles is damaged
        if site.may("staff.role"):
            view = site.node.sessions._device_staff.accounts.view()
    if view is None:
        return {"staff_questions": (), "unmanaged_laptops": ()}
    return {
        "staff_questions": view.questions(),
        "unmanaged_laptops": [
            each
            for each in view.laptops()
            if each["lacks_administrator"] or any(row["is_removed"] for row in each["accounts"])
        ],
    }


def _recalls(site: Site) -> dict[str, Any]:
    """Recalled lots of which somebody is still to be called, and recalled devices in use."""
    has_devices = any(each.name == "equipment" for each in site.node.offered())
    return {
        "recalled_stock": recalled_on_shelf(site.node) if site.may("stock.move") else (),
        "recalled": recalled_to_call(site.node),
        "recall_doubts": recall_doubts(site.node),
        "recalled_devices": site.node.equipment.recalled_in_use() if has_devices else (),
    }


def _to_count(site: Site) -> list[tuple[str, LotOnShelf]]:
    """The lots that are in doubt after work apart, each with its item's name."""
    lots = lots_in_doubt(site.node.desk) if site.may("stock.count") else ()
    return [
        (item.name, each) for each in lots if (item := stock_item_of(site.node.state(), each.item))
    ]


async def _from_home(site: Site) -> dict[str, Any]:
    """Text messages that wait, and the alarms of readings from home."""
    node, offered = site.node, {each.name for each in site.node.offered()}
    if "messages" in offered:
        await node.messages.receive()
    watched: Watchlist | AlarmedPatients | None = None
    if "monitoring" in offered and site.may("monitoring.alarms"):
        with reads_to("select"):
            watched = await node.monitoring.alarms()
        shown = watched.alarms[:ALARMS_SHOWN]
        await node.visits._people(each.patient for each in shown)
        await node.visits._announce(each.reading.record for each in shown)
    elif "monitoring" in offered:
        watched = await node.monitoring.alarmed()
    return {
        "modem": node.messages.status() if "messages" in offered else None,
        "to_call_now": await node.messages.to_call_now() if "messages" in offered else (),
        "loose_lots": await node.messages.recalled_goods() if "messages" in offered else (),
        "watched": watched,
    }


async def _unsigned(site: Site) -> list[tuple[str, str]]:
    """Name and handle of those whose sheet has a prescription to finish; for those who treat."""
    node = site.node
    is_carer = node.desk.reads_records() and has_role(node.sessions, CARE)
    people = await node.visits._people(await patients_waiting(node)) if is_carer else {}
    return [(each.name, site.handles.handle(who)) for who, each in people.items()]


async def _refused(site: Site) -> dict[str, Any]:
    """The patients of whom the county has refused something, each with her name."""
    node = site.node
    found = refused_work(node) if node.desk.reads_records() else []
    people = await node.visits._people(each.patient for each in found)
    named = [(people[each.patient].name, each) for each in found if each.patient in people]
    result = {each.says for _, work in named for each in work.refusals}
    if named:
        result.add(earlier_refusals(len(node.desk.county_refusals())))
    return {"refused_patients": named, "told_by_name": result}


async def _wrong_answers(site: Site) -> list[tuple[str, str, str]]:
    """Whose specialist withdrew an answer, the question's handle, and the notice's mark."""
    node, is_offered = site.node, any(each.name == "consult" for each in site.node.offered())
    if not (is_offered and has_role(node.sessions, CARE)):
        return []
    found = [
        (who, site.handles.handle(each), mark)
        for who, each in node.consultations.withdrawn_lately()
        if (mark := unseen(node.desk.disk, each, len(withdrawals(node.state(), each))))
    ]
    people = await node.visits._people(who for who, *_ in found)
    return [(people[who].name, handle, mark) for who, handle, mark in found if who in people]


async def _of_trials(site: Site) -> dict[str, Any]:
    """Participants whose safety report is owed or whose events may be unseen; for who treats."""
    is_offered = any(each.name == "trials" for each in site.node.offered())
    if not (is_offered and has_role(site.node.sessions, CARE)):
        return {"unreported": (), "closed_links": ()}
    with reads_to("select"):
        found = await site.node.trials.flagged()
    await site.node.visits._people(each.patient for each in found if each.patient)
    return {
        "unreported": [each for each in found if each.must_report],
        "closed_links": list({e.patient: e for e in found if e.has_closed_link}.values()),
    }


def incoming(site: Site) -> list[str]:
    """List the severity of each incoming message or referral that staff must match to a patient."""
    node, desk = site.node, site.node.desk
    if not desk.reads_records():
        return []
    referrals = node.referrals._not_closed() if takes_hl7(desk.disk) else ()
    return [*waiting_gravities(desk.disk), *("other" for _ in untied_referrals(node, referrals))]


async def _due_forms(site: Site) -> int:
    is_offered = any(each.name == "pathways" for each in site.node.offered())
    is_shown = is_offered and has_role(site.node.sessions, CARE)
    return await site.node.pathways.count_due() if is_shown else 0


async def _uncoded(site: Site) -> bool:
    if all(each.name != "reports" for each in site.functions) or not site.node.desk.reads_records():
        return False
    return await site.node.reports.has_urgent_coding(patience_s=0.1)


async def _reported(site: Site, mark: str) -> None:
    """A signal that has grown since it was shown has another mark, and is shown again."""
    require(site.node.sessions, "outbreaks.cases")
    for each in (await site.node.outbreaks.to_report()).signals:
        if unseen(site.node.desk.disk, each) == mark:
            await site.node.outbreaks.note_reported(each)


async def _signals(site: Site) -> object:
    """Cases of which every clinic should be warned; the page does not wait for unread records."""
    if all(each.name != "outbreaks" for each in site.functions):
        return None
    try:
        return await site.node.outbreaks.to_report(patience_s=0.5)
    except INPUT_ERRORS:  # a later program's table: ``/outbreaks`` says so
        return None
