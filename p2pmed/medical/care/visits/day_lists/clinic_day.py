"""The clinic's day as its people see it: the lists of ``agenda.py`` with names and telephones.

Rule of this file: a row that cannot name its person is not shown, except a late answer about a
patient who has ended the access, and the end of a referral to here. Who somebody is is told of as a
search is, once in a session, and read again when anything about them changes, or the leave to
read them. ``node.visits``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from datetime import date, timedelta
from functools import cache, partial
from typing import TYPE_CHECKING, Annotated, Any, Final

from p2pmed.errors import InvalidArgument
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.completeness import reasons_from
from p2pmed.functions.function import Says, act
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import ALL_STAFF
from p2pmed.functions.typed_lookups import clinic_day_at, day_number_of, day_text, own_place
from p2pmed.functions.wide_parameters import IntOrDate
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.visits import formatters
from p2pmed.medical.care.visits.answers import ClinicDay, DuePatient, DuePatients, Listed, Person
from p2pmed.medical.care.visits.argument_types import COMING_DAY
from p2pmed.medical.care.visits.day_lists.agenda import DAYS, Agenda
from p2pmed.medical.care.visits.day_lists.barred_refills import with_warnings
from p2pmed.medical.care.visits.day_lists.facts import kept
from p2pmed.medical.care.visits.day_lists.lists import DayList, DayListRow, order, rows_of
from p2pmed.medical.care.visits.day_lists.patient_rows import rows_about
from p2pmed.medical.care.visits.privacy import IN_THE_RECORD, is_private
from p2pmed.medical.care.visits.unfinished_forms import Unfinished
from p2pmed.medical.fhir.display.names import is_former_name, name_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.patient.search import PAGE, Cursor, Limit
from p2pmed.medical.record.access.people import Life, entries_of_histories
from p2pmed.medical.record.access.recall_contacts import Contact, contacts
from p2pmed.medical.record.access.role_limit import role_limit
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.referrals import results_of
from p2pmed.mesh.colleagues import facility_places, is_at_facility
from p2pmed.mesh.departures import points
from p2pmed.sentences import say
from p2pmed.system.local_time import local_datetime
from p2pmed.values import Moment, Redacted, asdict, replace
from p2pmed.world import many_reads

if TYPE_CHECKING:
    from p2pmed.medical.care.inbox import Unseen
    from p2pmed.medical.care.referrals.endings import ReferralEnding
    from p2pmed.medical.care.referrals.service import Referral
    from p2pmed.medical.care.visits.context import VisitsContext

SHOWN: Final = 30
SHOWN_MAX: Final = 500
ANSWER_DAYS: Final = (30, 7, 1)
"""After so many days without an answer somebody asks, by urgency."""
PLURAL: Final = {"result": "results", "call": "calls"}
PEOPLE_KEPT: Final = 2_048
SHOWN_KEPT: Final = 16_384

DANGER_SIGN: Final = say("A danger sign")
DECLINED: Final = say("The hospital has declined the referral")
UNANSWERED: Final = say("The hospital has closed the referral without an answer")
CLOSED: Final = say("The hospital has answered, and closed the referral")

Listing = Sequence[tuple[bytes, DayListRow]]


class _Known(Redacted, kw_only=True):
    """Who a patient is, and under which leave that was read from which records."""

    person: Person
    records: tuple[bytes, ...]
    leave: object
    mark: object
    """The ``_rights_mark`` at which the leave last held; ``None`` if no mark follows it."""


class DayLists:
    """The half of ``node.visits`` that reads."""

    def __init__(self, node: VisitsContext) -> None:
        self._node = node
        self.agenda = Agenda(node)
        self.unfinished = Unfinished(node)
        self._people: dict[bytes, _Known] = {}
        self._shown: dict[tuple[object, bytes], None] = {}
        """Reader and record of what lists have shown and announced."""
        node.erasure.at_erasure.append(self._people.clear)
        node.erasure.at_erasure.append(self.agenda.forget)

    def forget(self) -> None:
        """Drop the decrypted data of the day's lists, when the session ends."""
        self._people.clear()
        self._shown.clear()
        self.agenda.forget()

    @act(ALL_STAFF, words=formatters.today, reads_to="list")
    async def today(
        self,
        *,
        limit: Annotated[
            int, Says(help="the maximum number of people to show in each list", limit=SHOWN_MAX)
        ] = SHOWN,
        all_results: Annotated[bool, Says(hidden=True)] = True,
    ) -> ClinicDay:
        """List today's work: the waiting room, missed follow-ups and new results."""
        unread = await self.agenda.refresh()
        today = self._node.desk.days.this_day()
        lists = await self._by_list(today)
        lists["came"], lists["sent"] = self._referred(today)
        lists["ended"] = [*self._ended(await self._node.inbox.seen())]
        lists["cancelled"] = self._cancelled()
        missed = dict(lists["missed"])
        lists["missed"] = [*(missed | await self.agenda.overdue_births(today)).items()]
        lists["apart"] = self.agenda.changed_apart(today)
        for several in lists.values():
            several.sort(key=lambda pair: order(pair[1]))
        unseen, count = await self._unseen(limit)
        lists["missed"] = _without_dead(lists["missed"], unseen)
        unseen, count = self._results_shown(unseen, count, every=all_results)
        is_hidden = cache(is_private)  # most headlines are the same few words
        lists["result"] = [(each.patient, _result_row(each, is_hidden)) for each in unseen]
        shown = {name: several[:limit] for name, several in lists.items()}
        shown["missed"] = with_warnings(self._node, DAYS, shown["missed"])
        people = await self.people(who for several in shown.values() for who, _ in several)
        reported = {name: _listed(several, people) for name, several in shown.items()}
        people = {**await self._after_no(unseen, people), **people}
        reported["result"] = _listed(shown["result"], people)
        lines = [line for several in reported.values() for line in several]
        if self._node.desk.reads_records():
            await self.announce(line.record for line in lines)
            await self._announce_items([each for each in unseen if each.patient in people])
        else:
            await self._node.reader.reading(
                lines=((line.patient, Category.GENERAL) for line in lines)
            )
            for name in [each for each in reported if each not in ("came", "sent", "ended")]:
                reported[name] = tuple(map(_without_findings, reported[name]))
        return ClinicDay(
            day=day_text(today),
            waiting=reported["waiting"],
            open=reported["open"],
            missed=reported["missed"],
            results=reported["result"],
            calls=reported["call"],
            asked=reported["asked"],
            confirm=reported["confirm"],
            came=reported["came"],
            sent=reported["sent"],
            ended=reported["ended"],
            cancelled=_named_or_not(shown["cancelled"], people),
            apart=reported["apart"],
            clashes=reported["clashes"],
            twice=reported["twice"],
            counts={PLURAL.get(name, name): len(several) for name, several in lists.items()}
            | {"results": count},
            unread=unread,
            incomplete_because=reasons_from(closed=self._node.views.closed(DAYS, ours=True)),
        )

    @act(
        ALL_STAFF,
        example="2027-03-01 2027-03-07",
        words=formatters.due,
        partly=True,
        reads_to="list",
    )
    async def due(
        self,
        start: Annotated[
            IntOrDate | None,
            replace(
                COMING_DAY, help="the first day; if empty, everybody who is overdue is included"
            ),
        ] = None,
        end: Annotated[
            IntOrDate | None, replace(COMING_DAY, help="the last day; today if empty")
        ] = None,
        *,
        limit: Limit = PAGE,
        cursor: Cursor = "",
    ) -> DuePatients:
        """List who is due or overdue: this facility's open appointments between two days."""
        today = self._node.desk.days.this_day()
        first, last = int(start or 0), today if end is None else int(end)
        if first > last:
            raise InvalidArgument("the last day is before the first", field="end")
        page, closed = await self._node.charts._appointments(first, last, limit, cursor)
        people = await self.people(each.patient for [each] in page.groups)
        found = (
            DuePatient(
                **asdict(people[each.patient]),
                record=each.record,
                day=DAY_ZERO + timedelta(day_number_of(each.day) or today),
                late=max(today - (day_number_of(each.day) or today), 0),
            )
            for [each] in page.groups
            if each.patient in people
        )
        return DuePatients(
            patients=tuple(found),
            more=bool(page.cursor),
            cursor=page.cursor,
            incomplete_because=reasons_from(closed=closed),
        )

    async def _by_list(self, today: int) -> dict[str, list[tuple[bytes, DayListRow]]]:
        rows = [(who, e) for who, some in (await self.agenda.rows(today)).items() for e in some]
        lists: dict[str, list[tuple[bytes, DayListRow]]] = {each.value: [] for each in DayList}
        for patient, row in (*rows, *await self.agenda.clashes.unsettled()):
            if not self._came_as(patient, row, today):
                lists[row.on].append((patient, row))
        return lists

    @reads_to("list")
    async def expected(self, day: ClinicDay, limit: int) -> tuple[tuple[Listed, ...], int]:
        """Internal: the first of those who are expected on ``day``, and how many there are."""
        rows = await self.agenda.still_expected(self._node.desk.days.this_day())
        queue = self.agenda.in_queue(day.waiting)
        here = {name for each in queue for name in self._node.linking.person(each)}
        overdue = {each.patient for each in day.missed}
        listing = [
            (who, replace(row, level="", late=0 if row.agreed else row.late))
            for who, row in rows.items()
            if who not in here and (row.agreed or who not in overdue)
        ]
        listing.sort(key=lambda pair: order(pair[1]))
        lines = _listed(listing[:limit], await self.people(who for who, _ in listing[:limit]))
        return await self._for_reader(lines), len(lines) + len(listing[limit:])

    async def _for_reader(self, lines: tuple[Listed, ...]) -> tuple[Listed, ...]:
        """Audit ``lines``; somebody who reads no records gets them without their reasons."""
        if self._node.desk.reads_records():
            await self.announce(line.record for line in lines)
            return lines
        await self._node.reader.reading(lines=((e.patient, Category.GENERAL) for e in lines))
        return tuple(map(_without_findings, lines))

    async def _unseen(self, limit: int) -> tuple[list[Unseen], int]:
        """The first patients with something unseen in their inbox, and how many there are."""
        node, place = self._node, own_place(self._node.desk)
        open_ones = node.referrals._not_closed()
        sent = [each for each in open_ones if is_at_facility(node.state(), place, each.row.place)]
        came = [each.patient for each in open_ones if each.row.to == place]
        sent += await node.referrals._answered(place, await node.inbox.seen())
        return await node.inbox.unseen((each.patient for each in sent), limit, came)

    def _results_shown(
        self, unseen: list[Unseen], count: int, *, every: bool
    ) -> tuple[list[Unseen], int]:
        """The results to list, and their number. What is listed is audited.

        A page without the list of results still shows critical ones to whoever reads records.
        """
        if every:
            return unseen, count
        if not self._node.desk.reads_records():
            return [], 0
        critical = [e for e in unseen if any(each.gravity == "critical" for each in e.headlines)]
        return critical, len(critical)

    async def _after_no(
        self, unseen: Iterable[Unseen], named: Mapping[bytes, Person]
    ) -> dict[bytes, Person]:
        """Whom a late answer is about, by what the clinic has kept to reach her."""
        closed = [
            e.patient for e in unseen if e.headlines[0].is_after_no and e.patient not in named
        ]
        kept = await contacts(self._node, closed) if closed else {}
        return {each: _contact_person(each, kept.get(each)) for each in closed}

    async def reported_dead(self) -> set[bytes]:
        """The patients whose death another facility has reported, in an item that is unseen."""
        await self.agenda.refresh()
        unseen, _ = await self._unseen(SHOWN)  # a death is critical, and so among the first
        dead = (each.patient for each in unseen if each.reports_death)
        return {name for each in dead for name in (each, *self._node.linking.person(each))}

    async def _announce_items(self, unseen: Sequence[Unseen]) -> None:
        """Audit the inbox's headlines, also those that have keys of their own."""
        node, records = self._node, [(e.patient, name) for e in unseen for name in e.records]
        await self.announce(name for _, name in records)
        apart = node.timelines.apart.kinds
        await node.reader.reading(
            lines=(
                (patient, Category.GENERAL)
                for patient, name in records
                if (entry := node.find(name)) and entry.kind in apart
            )
        )

    def _came_as(self, patient: bytes, row: DayListRow, today: int) -> bool:
        """Whether somebody who is missed or waits was seen under another of her registrations."""
        if row.on not in (DayList.MISSED, DayList.WAITING, DayList.OPEN):
            return False
        if len(names := self._node.linking.person(patient)) < 2:
            return False
        together = [fact for facts in self.agenda.facts(names).values() for fact in facts]
        facts = together if row.on is DayList.MISSED else kept(together, today)
        return all(each.on is not row.on for each in rows_of(facts, today))

    @reads_to("list")
    async def people(self, patients: Iterable[bytes]) -> Mapping[bytes, Person]:
        """Look up patients' details for the day's lists, as far as this device may read them."""
        found = await self._registered(patients)
        # A linked registration may have the number that this one lacks.
        linked = {
            e: self._node.linking.person(e) for e, person in found.items() if not person.phone
        }
        others = await self._registered(e for own, some in linked.items() for e in some if e != own)
        for patient, some in linked.items():
            phones = (others[each].phone for each in some if each in others)
            found[patient] = replace(found[patient], phone=next(filter(None, phones), ""))
        return found

    async def _registered(self, patients: Iterable[bytes]) -> dict[bytes, Person]:
        if not (wanted := dict.fromkeys(patients)):
            return {}
        if len(self._people) > PEOPLE_KEPT:
            self._people.clear()
        node, day = self._node, self._today()
        held, unread = self._still_known(wanted, day, await self._rights_mark(day))
        await self.announce(record for each in held.values() for record in each.records)
        found = {patient: each.person for patient, each in held.items()}
        if histories := node.people.lives(unread):
            async with node.reader.reading(entries_of_histories(histories)):
                for patient, history in histories.items():
                    if raw := await node.people.brief(history):
                        found[patient] = _person(patient, raw, day.isoformat())
                        self._people[patient] = unread[patient](person=found[patient])
            reader = node.reader.viewer()
            self._shown |= {(reader, entry.id): None for entry in entries_of_histories(histories)}
        return {patient: found[patient] for patient in wanted if patient in found}

    async def _rights_mark(self, day: date) -> object:
        """It changes when a patient of the views is corrected, or the leave to read her does."""
        views = self._node.views
        if not views.is_open(DAYS) or role_limit():
            return None
        await views.refresh(DAYS, patients=())
        return day, views.deletions()

    def _still_known(
        self, patients: Iterable[bytes], day: date, mark: object
    ) -> tuple[dict[bytes, _Known], dict[bytes, partial[_Known]]]:
        """Those who were read under the leave that holds now, and how to keep each other one."""
        node, unread = self._node, dict[bytes, partial[_Known]]()
        beyond, known = node.opener.beyond_views(), {e: self._people.get(e) for e in patients}
        held = {
            patient: each
            for patient, each in known.items()
            if mark and each and each.mark == mark and patient not in beyond
        }
        doubted = [each for each in known if each not in held]
        marks = self._marks(doubted, beyond, mark)
        with many_reads(node.desk.disk, len(doubted)):
            for patient in doubted:
                history = node.people.versions(patient)
                leave = day, self._leave(patient, history), self._death_sources(patient)
                records = tuple(e.id for _, e in history)
                keep = partial(_Known, records=records, leave=leave, mark=marks.get(patient))
                if (before := known[patient]) and before.leave == leave:
                    held[patient] = self._people[patient] = keep(person=before.person)
                else:
                    self._people.pop(patient, None)
                    unread[patient] = keep
        return held, unread

    def _death_sources(self, patient: bytes) -> object:
        """A referral's result may record her death, unless its laptop turns out to have left."""
        state = self._node.state()
        results = [*results_of(state, patient)]
        return (results, [*points(state)]) if results else None

    def _marks(
        self, patients: Sequence[bytes], beyond: Sequence[bytes], mark: object
    ) -> dict[bytes, object]:
        """``mark`` for those whose leave the views follow: they know no card or emergency."""
        sql = "SELECT patient FROM registration WHERE patient IN ({})"
        rows = rows_about(self._node.views, DAYS, sql, patients) if mark else ()
        return {patient: mark for (patient,) in rows if patient not in beyond}

    @reads_to("list")
    async def announce(self, records: Iterable[bytes]) -> None:
        """Audit that a list shows what these records say; once a day for each reader."""
        node, reader = self._node, self._node.reader.viewer()
        if len(self._shown) > SHOWN_KEPT:
            self._shown.clear()
        new = {(reader, each): None for each in records if (reader, each) not in self._shown}
        if new and reader is not None:
            async with node.reader.reading(filter(None, (node.find(each) for _, each in new))):
                self._shown.update(new)

    def _leave(self, patient: bytes, history: Life) -> object:
        """By what a patient may be read now: grants, referrals and a card; and the corrections."""
        opener = self._node.opener
        grants = [grant.id for grant in opener.grants(patient)]
        lent = opener.lent_records.received(patient)
        return grants, lent, opener.opens_more(patient), [version for version, _ in history]

    def _today(self) -> date:
        return DAY_ZERO + timedelta(days=self._node.desk.days.this_day())

    def _referred(self, today: int) -> tuple[list[Any], list[Any]]:
        """Referrals to this place that wait, and those from here without an answer."""
        place, referrals = own_place(self._node.desk), self._node.referrals
        came, sent = list[Any](), list[Any]()
        for each in referrals._not_closed() if place else ():
            row, entry = each.row, self._node.find(each.id)
            reported = entry.envelope.hlc >> 16 if entry else 0
            day = reported // DAY_MS
            late = today - day >= ANSWER_DAYS[row.urgency]
            if row.to == place and not row.accepted:
                came.append((each.patient, _referral_row(each, day, reported, row.place)))
            elif (
                row.place in facility_places(self._node.state(), place)
                and late
                and not referrals._count_answers(each)
            ):
                sent.append((each.patient, _referral_row(each, day, reported, row.to)))
        return came, sent

    def _ended(self, seen: Set[str]) -> Iterator[tuple[bytes, DayListRow]]:
        """Referrals from here whose end somebody must see. An answer to a routine one says it."""
        node = self._node
        ours = facility_places(node.state(), place) if (place := own_place(node.desk)) else ()
        for each, end in node.referrals._ended(seen) if ours else ():
            if not end.is_by_us and each.row.place in ours:
                is_served = not end.is_declined and node.referrals._count_answers(each) > 0
                if each.row.urgency or (end.is_recent and not is_served):
                    yield each.patient, _ended_row(each, end, is_served=is_served)

    def _cancelled(self) -> list[tuple[bytes, DayListRow]]:
        """Referrals to this place whose end somebody must see, each with the day of its letter."""
        rows = []
        for each, end in self._node.referrals._senders_endings.unseen():
            letter = self._node.find(each.id)
            day = clinic_day_at(self._node.desk.days, letter.envelope.wall if letter else end.at_ms)
            rows.append((each.patient, _referral_row(each, day, end.at_ms, each.row.place)))
        return rows


def _named_or_not(rows: Listing, people: Mapping[bytes, Person]) -> tuple[Listed, ...]:
    """As ``_listed``, but no row is left out: a closed referral no longer says who it was for."""
    shown = [(who, replace(row, on=DayList.RESULT)) for who, row in rows]  # the dead too
    return _listed(shown, {who: people.get(who) or _contact_person(who, None) for who, _ in rows})


def _without_findings(line: Listed) -> Listed:
    """A line for somebody who reads no records: how urgent it is, and no reason or value."""
    return replace(
        line, text=IN_THE_RECORD, headlines=(), danger=(DANGER_SIGN,) * bool(line.danger)
    )


def _without_dead(rows: Listing, unseen: Sequence[Unseen]) -> list[tuple[bytes, DayListRow]]:
    dead = {each.patient for each in unseen if each.reports_death}
    return [(patient, row) for patient, row in rows if patient not in dead]


def _result_row(unseen: Unseen, is_hidden: Callable[[str], bool]) -> DayListRow:
    """A patient's unseen items, as others may read them on the screen."""
    headlines = tuple(
        each
        if each.text and not is_hidden(each.text)
        else replace(each, text=say(IN_THE_RECORD), is_complete=False)
        for each in unseen.headlines
    )
    return DayListRow(
        on=DayList.RESULT,
        record=headlines[0].id,
        day=(local_datetime(unseen.written_ms).date() - DAY_ZERO).days,
        told=unseen.written_ms,
        text=headlines[0].text,
        level=headlines[0].gravity.level,
        more=len(unseen.items) - 1,
        headlines=headlines,
    )


def _referral_row(referral: Referral, day: int, reported: int, text: str) -> DayListRow:
    level = ("", "next", "first")[referral.row.urgency]
    return DayListRow(
        on=DayList.WAITING, record=referral.id, day=day, told=reported, text=text, level=level
    )


def _ended_row(referral: Referral, end: ReferralEnding, *, is_served: bool) -> DayListRow:
    text = DECLINED if end.is_declined else CLOSED if is_served else UNANSWERED
    row = _referral_row(
        referral, (local_datetime(end.at_ms).date() - DAY_ZERO).days, end.at_ms, text
    )
    return replace(row, level="first" if referral.row.urgency and not is_served else "")


def _person(patient: bytes, raw: bytes, today: str) -> Person:
    members, who = parse_json(raw, "Patient"), describe_person(raw, today)
    telecom = json_objects(members.get("telecom"))
    phones = [text_or_empty(each.get("value")) for each in telecom if each.get("system") == "phone"]
    holding = [n for n in json_objects(members.get("name")) if not is_former_name(n, today)]
    names = dict.fromkeys(map(name_text, holding))
    return Person(
        patient=patient,
        phone=", ".join(filter(None, phones)),
        names=tuple(name for name in names if name and name != who["name"]),
        **who,
    )


def _contact_person(patient: bytes, contact: Contact | None) -> Person:
    name, born, phone = (contact.name, contact.birth_date, contact.phone) if contact else ("",) * 3
    return Person(
        patient=patient, name=name, names=(), birth_date=born, gender="", phone=phone, died=""
    )


def _listed(rows: Listing, people: Mapping[bytes, Person]) -> tuple[Listed, ...]:
    """Rows with who it is. The dead are on no list but that of results, and of referrals."""
    found = []
    for patient, row in rows:
        person = people.get(patient)
        if person is None or (person.died and row.on in (DayList.WAITING, DayList.MISSED)):
            continue
        found.append(
            Listed(
                **asdict(person),
                record=row.record,
                day=day_text(row.day),
                since=Moment(row.at or row.told) if row.at or row.told else None,
                text=row.text,
                level=row.level,
                danger=row.danger,
                late=row.late,
                home=row.home,
                more=row.more,
                headlines=row.headlines,
                taken_by=row.taken_by,
                other=row.other,
            )
        )
    return tuple(found)
