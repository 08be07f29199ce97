"""``node.outbreaks``: count, raise and follow up."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Collection, Sequence
from contextlib import suppress
from datetime import date
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.write_locks import WorkLock
from p2pmed.errors import INPUT_ERRORS, Conflict, Denied, Invalid, NotFound, P2pmedError
from p2pmed.functions.argument_types import Day, Patient
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.completeness import reasons_from
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.cells import invalid_cell_error
from p2pmed.functions.importing.published_loads import write_table
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, CARE
from p2pmed.functions.table_files import table_lines
from p2pmed.functions.typed_lookups import find_by_id_prefix, own_place
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.identity.credentials import place_covers
from p2pmed.medical.catalogue import PROBLEM_KINDS, ConceptRow
from p2pmed.medical.oversight.reports import NotCounted, Sums, noted, period_reader
from p2pmed.medical.public_health.outbreaks import (
    case_counts,
    contacts,
    formatters,
    reported_cases,
    rules,
    thresholds,
)
from p2pmed.medical.public_health.outbreaks.alerts import AlertStage, alerts_of, is_raised
from p2pmed.medical.public_health.outbreaks.answers import (
    Alert,
    Alerts,
    CaseLine,
    Contact,
    Contacts,
    Course,
    LineList,
    Published,
    Sent,
    Signal,
    Tally,
    VillageWeeks,
)
from p2pmed.medical.public_health.outbreaks.contacts import CONTACTS, Exposure, FollowUp
from p2pmed.medical.public_health.outbreaks.rules import OutbreakAlert, OutbreakDefine, Threshold
from p2pmed.medical.public_health.outbreaks.signals import (
    Counts,
    date_of,
    monday,
    most_cases,
    signals,
    weeks_needed,
)
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.supply.medicines import law_at
from p2pmed.sentences import say
from p2pmed.values import asdict, replace

if TYPE_CHECKING:
    from p2pmed.medical.public_health.outbreaks.context import OutbreaksContext

SHOWN_WEEKS: Final = 8
"""Side by side, in a line list, and sent to the county again when they have changed."""
CURVE_DAYS: Final = 28
FIRST_SEND_S: Final = 600
SEND_S: Final = 3_600

Illness: TypeAlias = Annotated[
    str, Says(help="the name of the illness, as the page Outbreaks shows it", limit=64)
]
AlertId: TypeAlias = Annotated[
    str, Says(help="the alert's reference number", limit=64, seen_by="members")
]
Patience: TypeAlias = Annotated[float | None, Says(help="the most seconds to wait", hidden=True)]


class Outbreaks:
    """Notifiable illnesses by village and week, alerts, and the follow-up of contacts."""

    def __init__(self, node: OutbreaksContext) -> None:
        self._node = node
        self._writing = WorkLock()

    # --- the table ----------------------------------------------------------------------------

    @property
    def _place(self) -> str:
        return own_place(self._node.desk)

    def table(self) -> OutbreakDefine:
        """The thresholds and villages that hold here: the county's, or else the shipped ones."""
        return rules.table_for(self._node.state(), self._place) or thresholds.shipped()

    def watched(self) -> Sequence[Threshold]:
        """The table's thresholds, and one for each further notifiable illness."""
        rows = self.table().thresholds
        law = law_at(self._node.state(), self._place).notifiable
        classes = tuple(tuple(each.illnesses) for each in law.classes) if law else ()
        return thresholds.with_notified(rows, self._node.codes.catalogue(), classes)

    def notified(self, illness: str) -> tuple[int, list[ConceptRow]]:
        """A watched illness's number in the table, and the notifiable illnesses that it means."""
        known = thresholds.illnesses_of(self.watched())
        rows = thresholds.notified_by(known[illness], self._node.codes.catalogue())
        return list(known).index(illness), rows

    def _row(self, illness: str) -> Threshold:
        known = thresholds.illnesses_of(self.watched())
        catalogue = self._node.codes.catalogue()
        row = catalogue.rows.get(illness) or catalogue.named(illness, PROBLEM_KINDS)
        found = known.get(illness) or (row and (known.get(row.id) or thresholds.one_case_of(row)))
        if not found:
            raise invalid_cell_error("outbreaks", "illness", illness, known)
        return found

    @act(ADMIN_ROLES, example="thresholds.csv --village Mu --village Nawng", words=table_lines)
    async def publish(
        self,
        table: Annotated[
            str,
            Says(help="a row for each rule", form="table", sheet=thresholds.SHEET, limit=1_000_000),
        ],
        *,
        villages: Annotated[
            OneOrMore[str],
            Says(
                help="as addresses name it", limit=80, items=rules.VILLAGES_MAX, seen_by="members"
            ),
        ] = (),
    ) -> Published:
        """Publish a county's outbreak alert thresholds, and its list of villages.

        Without ``villages``, those that hold now stay.
        """
        desk = self._node.desk
        rows, left_out = await desk.by_size(len(table), thresholds.read_thresholds, table)
        names = tuple(dict.fromkeys(filter(None, map(str.strip, villages))))
        whole = OutbreakDefine(thresholds=rows, villages=names or self.table().villages)
        body = await desk.by_size(len(table), rules.defining, whole)
        receipt = await write_table(desk, thresholds.SHEET, [body], len(rows))
        return Published(receipt=receipt, left_out=left_out)

    # --- counts -------------------------------------------------------------------------------

    def _weeks(self) -> list[int]:
        now = monday(self._node.desk.days.this_day())
        return [now - 7 * back for back in reversed(range(SHOWN_WEEKS))]

    @property
    def counts_here(self) -> bool:
        """Whether this user sees counts: of this facility's records, or those sent to a county."""
        reports = self._node.reports
        return reports.oversees or (reports.treats and self._node.desk.reads_records())

    async def _cases(
        self,
        rows: Sequence[Threshold],
        weeks: Collection[int],
        patience_s: float | None,
        *,
        every_gap: bool = True,
    ) -> tuple[list[case_counts.Case], NotCounted]:
        """Without ``every_gap``, only ``unread``, ``no_cause`` and ``proposed`` are counted."""
        if not self._node.desk.reads_records():
            raise Denied(say("this needs one of these roles: {0}", "nurse, prescriber"))
        recent = case_counts.span(max(min(weeks), self._weeks()[0]), max(weeks) + 6)
        illness = rows[0].codes if len(rows) == 1 and rows[0].count == "cases" else ()
        if every_gap:
            gaps = await period_reader.not_counted(self._node, recent, patience_s, illness)
        else:
            gaps = NotCounted(unread=await period_reader.refresh(self._node, patience_s))
        cases = await case_counts.cases_in(self._node, rows, weeks)
        dead = {e.person.patient for e in cases if e.no_cause and recent.has(e.fact.day)}
        proposed = sum(
            e.is_proposed and not e.fact.is_closed for e in cases if recent.has(e.fact.day)
        )
        return cases, replace(gaps, no_cause=len(dead), proposed=proposed)

    async def _own(
        self,
        rows: Sequence[Threshold],
        weeks: Collection[int],
        patience_s: float | None = None,
        *,
        every_gap: bool = True,
    ) -> tuple[Counts, NotCounted]:
        cases, gaps = await self._cases(rows, weeks, patience_s, every_gap=every_gap)
        villages = self.table().villages
        return case_counts.own_counts(self._node, cases, weeks, villages, self._place), gaps

    async def _counts(
        self,
        rows: Sequence[Threshold],
        weeks: Collection[int],
        patience_s: float | None = None,
        *,
        every_gap: bool = True,
    ) -> tuple[Counts, NotCounted]:
        """A facility's own; at a county, what its facilities have sent."""
        reports, place = self._node.reports, self._place
        if not reports.oversees:
            return await self._own(rows, weeks, patience_s, every_gap=every_gap)
        is_own = reports.treats and self._node.desk.reads_records()
        own = self._own(rows, weeks, patience_s, every_gap=every_gap) if is_own else None
        counts, gaps = await own if own else (Counts(), NotCounted())
        mark, missing = self._mark(), Counter(asdict(gaps))
        for each in (each for each in sorted(reports.places()) if not (is_own and each == place)):
            counts.places.setdefault(each, set()).add(each)
            newest: dict[str, int] = {}
            for week in sorted(weeks):
                sent = reports.sums_by_clinic(_period(week), each)
                if sent := [e for e in sent if dict(e.names).get("table") == mark]:
                    newest = self._add_week(counts, each, week, sent)
            missing.update(newest)
            await yield_to_loop()
        return counts, NotCounted(**missing)

    def _add_week(
        self, counts: Counts, place: str, week: int, sent: Sequence[Sums]
    ) -> Counter[str]:
        """Add what a place's clinics have sent of a week; return what they could not count."""
        there, gaps = self._node.desk.adopted().get(place), Counter[str]()
        for sums in sent:
            case_counts.add_cells(counts, place, week, sums.cells, there.place if there else None)
            gaps.update(dict(zip(("closed", "undated", "phones"), sums.not_counted, strict=True)))
            gaps.update(sums.noted)
        return gaps

    def _mark(self) -> str:
        return thresholds.mark_of(self.table().thresholds)

    @act(CARE, does="Send", reads_to="list", turn=TurnMode.NONE)
    async def send(self) -> Sent:
        """Send this facility's weekly case counts to the county, if they have changed."""
        await self._node.codes.current()
        node, place, rows, sent = self._node, self._place, self.watched(), []
        async with self._writing:
            counts, gaps = await self._own(rows, self._weeks())
            reported = {monday(day) for _, _, day in counts.cases} | {
                week for _, week in counts.until
            }
            unknown = {
                self._weeks()[-1]: noted(
                    uncoded=gaps.uncoded,
                    no_cause=gaps.no_cause,
                    proposed=gaps.proposed,
                    undiagnosed=gaps.undiagnosed,
                    imported=gaps.imported,
                )
            }
            for week in self._weeks():
                sums = Sums(
                    definition=thresholds.definition_of(self.table().thresholds),
                    cells=case_counts.cells_of(counts, place, week),
                    names=(("table", self._mark()), *unknown.get(week, ())),
                    not_counted=(gaps.closed, gaps.undated, gaps.phones),
                    by="",
                    at=node.desk.now_ms(),
                    read=(),
                )
                held = node.reports.own_sums(_period(week))
                is_same = held is not None and (held.cells, held.names) == (sums.cells, sums.names)
                if (held or week in reported) and not is_same:
                    await node.reports.submit_sums(_period(week), sums)
                    sent.append(date_of(week).isoformat())
        return Sent(weeks=tuple(sent))

    async def keep(self) -> None:
        """Background task: send the counts each hour, if the county awaits them."""
        await asyncio.sleep(FIRST_SEND_S)
        while True:
            with suppress(P2pmedError):  # locked, say: the county sees silence meanwhile
                if self._node.reports.treats and self._is_awaited():
                    with self._node.sessions.unattended():
                        await self.send()
            await asyncio.sleep(SEND_S)

    def _is_awaited(self) -> bool:
        """A county has published its table, or holds counts that went with a recent alert."""
        since = date_of(self._weeks()[0]).isoformat()
        has_raised = any(e.place == self._place and e.week >= since for e in self.alerts())
        return has_raised or self.table() is not thresholds.shipped()

    @act(ALL_STAFF, example="measles", words=formatters.course, reads_to="list")
    async def course(self, illness: Illness, *, patience_s: Patience = None) -> Course:
        """Show the cases of an illness over time, and compare the villages."""
        await self._node.codes.current()
        row, weeks, today = self._row(illness), self._weeks(), self._node.desk.days.this_day()
        counts, gaps = await self._counts([row], weeks, patience_s)

        def tally(villages: Collection[str], first: int, last: int) -> Tally:
            cases = sum(counts.days(row.illness, villages, range(first, last + 1)))
            is_whole = bool(villages) and counts.is_known(villages, last)
            is_heard = any(counts.is_known([each], first) for each in villages)
            day = date_of(first).isoformat()
            proposed = counts.proposals(row.illness, villages, range(first, last + 1))
            reported = cases if cases or is_heard else None
            return Tally(day=day, cases=reported, is_whole=is_whole, proposed=proposed)

        days = range(today - CURVE_DAYS + 1, today + 1)
        villages = (
            VillageWeeks(
                village=each, weeks=tuple(tally([each], e, min(e + 6, today)) for e in weeks)
            )
            for each in sorted(counts.places)
        )
        curve = tuple(tally(counts.places, day, day) for day in days)
        return Course(
            illness=illness,
            label=row.label,
            curve=curve,
            villages=tuple(villages),
            not_counted=gaps,
        )

    # --- alerts -------------------------------------------------------------------------------

    def alerts(self) -> list[Alert]:
        """Every warning, and what is to be looked at in this place; the open ones first."""
        return alerts_of(rules.steps(self._node.state()), self._place)

    async def _signals(
        self, rows: Sequence[Threshold], patience_s: float | None = None, *, every_gap: bool = True
    ) -> tuple[list[Signal], list[Alert], NotCounted]:
        """Also this place's open alerts whose cases were withdrawn or corrected since."""
        if not rows or not self.counts_here:
            return [], [], NotCounted()
        today, place = self._node.desk.days.this_day(), self._place
        weeks = weeks_needed(rows, today)
        counts, gaps = await self._counts(rows, weeks, patience_s, every_gap=every_gap)
        known, together = {row.illness for row in rows}, {e.illness for e in rows if e.people}
        reports, fewer = self._node.reports, []
        senders = reports.places() if reports.oversees else ()
        for each in () if gaps.unread else self.alerts():
            week, is_open = _day(each.week), each.place == place and each.closed is None
            is_heard = all((at, week) in counts.until for at in senders)  # silence is not fewer
            if is_open and is_heard and each.illness in known and weeks >= {week - 7, week}:
                villages = counts.places if each.illness in together else [each.village]
                if most_cases(counts, each.illness, villages, week) < each.cases:
                    fewer.append(each)
        return signals(rows, counts, today, place), fewer, gaps

    @act(ALL_STAFF, words=formatters.alerts, reads_to="list")
    async def show(
        self,
        *,
        closed: Annotated[bool, Says(help="also include confidential tests")] = False,
        only_warnings: Annotated[bool, Says(hidden=True)] = False,
        patience_s: Patience = None,
    ) -> Alerts:
        """List open outbreak alerts, and illnesses that have reached an alert threshold."""
        return await self._show(patience_s, closed=closed, only_warnings=only_warnings)

    async def _show(
        self,
        patience_s: float | None,
        *,
        only_warnings: bool,
        closed: bool = False,
        every_gap: bool = True,
    ) -> Alerts:
        await self._node.codes.current()
        rows = [row for row in self.watched() if row.level == "warn" or not only_warnings]
        found, fewer, gaps = await self._signals(rows, patience_s, every_gap=every_gap)
        alerts = self.alerts()
        own = [each for each in alerts if place_covers(self._place, each.place)]
        return Alerts(
            alerts=tuple(each for each in alerts if closed or each.closed is None),
            signals=tuple(each for each in found if not is_raised(each, own)),
            overstated=tuple(fewer),
            is_shipped=self.table() is thresholds.shipped(),
            not_counted=gaps,
        )

    @reads_to("list")
    async def to_report(self, patience_s: float | None = None) -> Alerts:
        """Internal: the warning signals, without the cases that this clinic has reported.

        Warning the other clinics is no report, so the signal of a notifiable illness outlasts it.
        ``alerts`` has only the alerts that were raised for such signals.
        """
        with reads_to("list"):  # Today shows none of the gaps that take long to count
            found = await self._show(patience_s, only_warnings=True, every_gap=False)
        if self._node.reports.oversees or not self.counts_here:  # it has no cases, at most counts
            return replace(found, alerts=())
        fired = {(each.illness, each.village) for each in found.signals if each.level}
        raised = {
            (each.illness, each.village): each
            for each in found.alerts
            if each.place == self._place and (each.illness, each.village) not in fired
            if thresholds.illnesses_of(self.watched()).get(each.illness)
            if self.notified(each.illness)[1]
        }
        left = await self._unreported_signals({*fired, *raised}, patience_s)
        alerts = filter(None, (raised.get((each.illness, each.village)) for each in left))
        return replace(found, signals=left, alerts=tuple(alerts))

    async def _unreported_signals(
        self, fired: Collection[tuple[str, str]], patience_s: float | None
    ) -> tuple[Signal, ...]:
        ill = {illness for illness, _ in fired}
        rows = [e for e in self.watched() if e.level == "warn" and e.illness in ill]
        if not rows:
            return ()
        weeks, villages = weeks_needed(rows, self._day(None)), self.table().villages
        cases = await self._unreported(rows, weeks, patience_s)
        counts = case_counts.own_counts(self._node, cases, weeks, villages, self._place)
        left = signals(rows, counts, self._day(None), self._place)
        return tuple(e for e in left if e.level and (e.illness, e.village) in fired)

    async def _unreported(
        self, rows: Sequence[Threshold], weeks: Collection[int], patience_s: float | None = None
    ) -> list[case_counts.Case]:
        await self._node.views.refresh(CONTACTS, patience_s=patience_s)
        done = {
            e for (e,) in self._node.views.query(CONTACTS, "SELECT name FROM outbreak_reported")
        }
        return [
            each
            for each in await case_counts.cases_in(self._node, rows, weeks)
            if not each.fact.is_closed
            and reported_cases.name_of(each.name, died=each.died) not in done
        ]

    @reads_to("select")
    async def note_reported(self, signal: Signal) -> None:
        """Internal: record that the cases of a signal were reported to the health authority."""
        week, villages = _day(signal.week), self.table().villages
        rows = [each for each in self.watched() if each.illness == signal.illness]
        is_of_all = any(each.people and each.rule == signal.rule for each in rows)
        async with self._writing:
            cases = [
                each
                for each in await self._unreported(rows, range(week - 7, self._day(None) + 1, 7))
                if each.onset < week + 7
                if is_of_all
                or case_counts.village_of(each.person.village, villages, self._place)
                == signal.village
            ]
            # No more than it counted: an earlier case then gets a signal of its own.
            for each in cases[-signal.cases :]:
                name, patient = (
                    reported_cases.name_of(each.name, died=each.died),
                    each.person.patient,
                )
                await self._write(patient, reported_cases.report(patient, name, self._day(None)))

    async def _signal(self, illness: str, village: str) -> Signal | None:
        """Without a village: the gravest that is not raised, or else this place's."""
        found, _, _ = await self._signals([e for e in self.watched() if e.illness == illness])
        found = [each for each in found if each.level]
        own = [each for each in self.alerts() if place_covers(self._place, each.place)]
        new = [] if village else [each for each in found if not is_raised(each, own)]
        return next(iter(new or (e for e in found if e.village == (village or self._place))), None)

    @act(CARE | ADMIN_ROLES, example="measles --village Mu", reads_to="decide")
    async def alert(
        self,
        illness: Annotated[
            str,
            Says(
                help="the name of the illness, as the page Outbreaks shows it",
                limit=64,
                seen_by="members",
            ),
        ],
        *,
        village: Annotated[
            str,
            Says(
                help="a village on the county's list; this place if empty",
                limit=256,
                seen_by="members",
            ),
        ] = "",
        warn: Annotated[bool, Says(help="tell every clinic, whatever the threshold")] = False,
    ) -> Receipt:
        """Raise an outbreak alert, which every facility in the network can read."""
        await self._node.codes.current()
        row, place, desk = self._row(illness), self._place, self._node.desk
        illness = row.illness
        known = [place, *self.table().villages]
        if village not in known:
            village = next((e for e in known if e.casefold() == village.casefold()), village)
        if village and village not in known and village not in self._node.reports.places():
            raise invalid_cell_error("outbreaks", "village", village, known[:20])
        async with self._writing:
            signal = await self._signal(illness, village)
            village = signal.village if signal else village or place
            if signal is None:
                week = monday(desk.days.this_day())
                counts = (await self._counts([row], [week]))[0] if self.counts_here else Counts()
                days = range(week, week + 7)
                cases, deaths = (
                    sum(counts.days(illness, [village], days, deaths=each))
                    for each in (False, True)
                )
            else:
                week, cases, deaths = _day(signal.week), signal.cases, signal.deaths
            same = (
                e
                for e in self.alerts()
                if (e.place, e.illness, e.village) == (place, illness, village)
            )
            held = next((each for each in same if each.closed is None), None)
            is_grave = warn or any(each and each.level == "warn" for each in (signal, held))
            body = OutbreakAlert(
                place=place,
                name=held.id if held else desk.entropy.token(16),
                step="signal",
                level="warn" if is_grave else "look",
                illness=illness,
                label=row.label,
                village=village,
                week=week,
                cases=cases,
                deaths=deaths,
            )
            desk.must_know([body])
            receipt = await self._node.submit(body)
        note_saved_so_far(say("the alert"), say("send the counts to the county"))
        if self._node.reports.treats:
            with suppress(*INPUT_ERRORS, Denied):  # no county is known: the warning does not wait
                await self.send()
        return receipt

    @act(CARE | ADMIN_ROLES, example="3f2a9c verified", reads_to="decide")
    async def mark(
        self,
        alert: AlertId,
        stage: Annotated[
            AlertStage, Says(help="the step that was done, or the outcome that closes it")
        ],
    ) -> Receipt:
        """Mark an alert as verified or investigated, or close it as true, false or unknown.

        Any facility may verify. The rest is for the place that raised it, and its county.
        """
        known = {each.id: each for each in self.alerts()}
        steps = rules.STEPS.scan(self._node.state())
        known |= {name: known[row.alert.name] for name, row in steps if row.alert.name in known}
        held = known[find_by_id_prefix(known, alert, "alert", "see `p2pmed outbreaks show`")]
        is_own = place_covers(self._place, held.place)
        if not is_own and stage != AlertStage.VERIFIED:
            raise Denied(say("only {0} and its county may do this", held.place))
        said = (is_own and await self._signal(held.illness, held.village)) or held
        body = OutbreakAlert(
            place=held.place,
            name=held.id,
            step=AlertStage(stage).value,
            level="warn" if held.level == "warn" else "look",
            illness=held.illness,
            label=held.label,
            village=held.village,
            week=_day(said.week),
            cases=said.cases,
            deaths=said.deaths,
        )
        self._node.desk.must_know([body])
        return await self._node.submit(body)

    # --- cases and contacts, with names ---------------------------------------------------------

    async def _listed(self, illness: str) -> list[tuple[bytes, bytes, bytes, str, int, int]]:
        """Record, person, case, exposure, its day and the end; of a person and case, the last."""
        await self._node.views.refresh(CONTACTS)
        sql = """SELECT record, person, source, exposure, max(day), ends FROM outbreak_contact
            JOIN registration USING (patient) WHERE illness = ? AND ends >= ?
            GROUP BY person, source ORDER BY ends, person"""
        return self._node.views.query(CONTACTS, sql, (illness, self._weeks()[0]))

    def _person(self, patient: bytes) -> bytes:
        sql = "SELECT person FROM registration WHERE patient = ?"
        return next(
            (each for (each,) in self._node.views.query(CONTACTS, sql, (patient,))), patient
        )

    @act(CARE, example="measles", words=formatters.line_list, reads_to="list")
    async def cases(self, illness: Illness) -> LineList:
        """List this facility's cases of the last eight weeks, with names (line list)."""
        await self._node.codes.current()
        node, row, villages = self._node, self._row(illness), self.table().villages
        every, gaps = await self._cases([row], self._weeks(), None)
        cases, listed = (
            [each for each in every if not each.fact.is_closed],
            await self._listed(illness),
        )
        numbers = Counter(case for _, _, case, *_ in listed)
        lines = tuple(
            CaseLine(
                case=each.name,
                patient=each.person.patient,
                name=each.person.name,
                village=case_counts.village_of(each.person.village, villages, self._place),
                months=each.months,
                sex=each.person.gender,
                onset=date_of(each.onset).isoformat(),
                is_confirmed=each.is_confirmed,
                is_diagnosed=each.is_diagnosed,
                died=each.died,
                no_cause=each.no_cause,
                is_proposed=each.is_proposed,
                was_contact=any(
                    who == person and day <= each.onset for _, who, _, _, day, _ in listed
                ),
                contacts=numbers[each.name],
            )
            for each in cases
            for person in (self._person(each.person.patient),)
        )
        await node.reader.reading(lines=((each.patient, Category.DEMOGRAPHICS) for each in lines))
        async with node.reader.reading(filter(None, (node.find(e.fact.record) for e in cases))):
            secret = len(every) - len(cases)
            return LineList(
                illness=illness, label=row.label, lines=lines, secret=secret, not_counted=gaps
            )

    def is_open(self, illness: str) -> bool:
        """Whether an alert of an illness is open: only then are its contacts listed."""
        return any(each.illness == illness and each.closed is None for each in self.alerts())

    def _must_be_open(self, illness: str) -> Threshold:
        row = self._row(illness)
        if not self.is_open(illness):
            raise Conflict(
                say("Contacts are listed only while there is an open alert for this illness.")
            )
        return row

    def _day(self, day: int | None) -> int:
        return self._node.desk.days.this_day() if day is None else day

    async def _write(self, patient: bytes, raw: bytes) -> Receipt:
        written = RecordBatch(self._node, patient)
        written.add(raw)
        return (await written.write())[0]

    @act(CARE, example="3f2a measles 9c41d0 household", reads_to="decide")
    async def contact(
        self,
        patient: Patient,
        illness: Illness,
        case: Annotated[
            str, Says(help="the case's reference number, from the list of cases", limit=16)
        ],
        exposure: Annotated[Exposure, Says(help="how the person was exposed to the case")],
        *,
        day: Annotated[
            Day | None, Says(help="the day of the last exposure; today if empty")
        ] = None,
    ) -> Receipt:
        """List a registered person as the contact of a case."""
        row = self._must_be_open(illness)
        if not row.follow:
            raise Invalid(say("the table of thresholds has no days of follow-up for {0}", illness))
        cases, _ = await self._cases([row], self._weeks(), None)
        known = {each.name: each for each in cases if not each.fact.is_closed}
        name = find_by_id_prefix(known, case, "case", "see `p2pmed outbreaks cases`")
        if self._person(known[name].person.patient) == self._person(patient):
            raise invalid_cell_error("outbreaks", "case", case)
        raw = contacts.listed(patient, row, name, exposure, self._day(day))
        return await self._write(patient, raw)

    @act(CARE, example="3f2a well", reads_to="decide")
    async def follow(
        self,
        patient: Patient,
        seen: Annotated[FollowUp, Says(help="how the contact was on that day")],
        *,
        day: Annotated[Day | None, Says(help="today if empty")] = None,
    ) -> Receipt:
        """Record the daily check of a person who was in contact with a case."""
        views, day = self._node.views, self._day(day)
        await views.refresh(CONTACTS)
        sql = """SELECT 1 FROM outbreak_contact JOIN registration USING (patient)
            WHERE person = ? AND day <= ?"""
        if not views.query(CONTACTS, sql, (self._person(patient), day)):
            raise NotFound(say("this person was on no list of contacts on that day"))
        return await self._write(patient, contacts.followed(patient, seen, day))

    @act(CARE, example="measles", reads_to="show")
    async def contacts(self, illness: Illness) -> Contacts:
        """List the contacts during an outbreak alert. This is logged as an emergency access."""
        node, row, today = self._node, self._must_be_open(illness), self._day(None)
        cases, _ = await self._cases([row], self._weeks(), None)
        onsets = {self._person(e.person.patient): e.onset for e in cases if not e.fact.is_closed}
        sql = """SELECT record, day, seen FROM registration JOIN outbreak_day USING (patient)
            WHERE person = ? AND day >= ? ORDER BY written_ms"""
        found, records = [], []
        for record, person, case, exposure, exposed, until in await self._listed(illness):
            entries = node.views.query(CONTACTS, sql, (person, exposed))
            days, who = (
                {day: seen for _, day, seen in entries},
                period_reader.person_of(node, person),
            )
            records += [record, *(each[0] for each in entries)]
            records += [entry.id for _, entry in node.people.versions(who.patient)]
            state = "died" if who.died else contacts.state_of(days, until, today)
            contact = Contact(
                patient=who.patient,
                name=who.name,
                address=who.village,
                case=case,
                exposure=exposure,
                exposed=date_of(exposed).isoformat(),
                until=date_of(until).isoformat(),
                days=tuple(days.get(day, "") for day in range(exposed + 1, min(until, today) + 1)),
                state="case" if onsets.get(person, -1) >= exposed else state,
            )
            found.append(contact)
        read = filter(None, map(node.find, dict.fromkeys(records)))
        reasons = reasons_from(closed=node.views.closed(CONTACTS, ours=True))
        async with node.reader.reading(read, purpose=Purpose.EMERGENCY):
            return Contacts(contacts=tuple(found), incomplete_because=reasons)


def _period(week: int) -> str:
    """Under which name a week's counts travel among the signed reports."""
    return f"outbreaks:{date_of(week).isoformat()}"


def _day(text: str) -> int:
    return (date.fromisoformat(text) - DAY_ZERO).days
