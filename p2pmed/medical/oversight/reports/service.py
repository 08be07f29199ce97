"""``node.reports``: count, sign and add up."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from contextvars import Context
from datetime import date, timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

import msgspec

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import INPUT_ERRORS, Conflict, Denied, Invalid, Locked, NotFound
from p2pmed.exports import running_version
from p2pmed.functions.answers import plain
from p2pmed.functions.argument_types import Day
from p2pmed.functions.as_of import NewsGap
from p2pmed.functions.calendars import DAY_ZERO, Calendar
from p2pmed.functions.completeness import reasons_from
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.published_loads import write_table
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.roles import ADMIN_ROLES, CARE
from p2pmed.functions.sheet_files import file_of
from p2pmed.functions.table_files import IgnoredContent, table_lines
from p2pmed.identity.credentials import place_covers
from p2pmed.identity.keys import short_id
from p2pmed.identity.roles import Role
from p2pmed.identity.sealing import public_key_id
from p2pmed.ledger.state import Readable
from p2pmed.medical.care.referrals import REFERRALS_VIEW
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.repeats import caching_by_resource
from p2pmed.medical.oversight.reports import (
    dhis2,
    earlier_signatures,
    formatters,
    period_reader,
    rules,
    sheets,
    tally,
)
from p2pmed.medical.oversight.reports.answers import (
    Changed,
    Defined,
    Delivered,
    Delivery,
    NotCounted,
    PlaceReport,
    Register,
    Report,
    SavedFiles,
    Signature,
    Signed,
    Totals,
    UncountedCase,
    UncountedCases,
)
from p2pmed.medical.oversight.reports.coding_service import Coding
from p2pmed.medical.oversight.reports.definitions import (
    SHEET,
    must_be_understood,
    read_lines,
    rows_of,
    starter,
)
from p2pmed.medical.oversight.reports.facts import REPORT_FACTS_VIEW
from p2pmed.medical.oversight.reports.periods import Period, period_named, period_on
from p2pmed.medical.oversight.reports.revisions import counting_reports
from p2pmed.medical.oversight.reports.rules import READERS_MAX, ReportDefine
from p2pmed.medical.oversight.reports.sealed_sums import (
    PROPOSED,
    Cell,
    Sums,
    noted,
    open_sums,
    seal_sums,
)
from p2pmed.medical.oversight.reports.stock import has_stock_book, named, not_deducted, stock_cells
from p2pmed.medical.parts import delegate
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.clinic_laptops import are_kept_apart
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.supply.stockbook import BOOK, own_place, stock_items
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.sentences import say
from p2pmed.storage.files import make_folder
from p2pmed.storage.named_files import local_path
from p2pmed.storage.new_file import write_new_file
from p2pmed.values import Moment, replace

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.care.vaccines import Vaccine
    from p2pmed.medical.oversight.reports.context import ReportsContext

SIGNED_GAPS: Final = ("uncoded", "no_outcome", "proposed", "undiagnosed", "imported")
UNCOUNTED_DAYS: Final = 90
AUDITED_AT_ONCE: Final = 64
"""Lines of a register: finding their records and keys holds the loop."""
TREATING: Final = frozenset({Role.CLINIC.value, Role.HOSPITAL.value})

When: TypeAlias = Annotated[
    str,
    Says(help="a month such as 2027-03, or a week such as 2027W9; last month if empty", limit=10),
]
File: TypeAlias = Annotated[
    Path, Says(help="the file name; it must end in .csv or .xlsx", form="new", find=local_path)
]
Patience: TypeAlias = Annotated[float | None, Says(help="the most seconds to wait", hidden=True)]
"""How long a page waits for records that are still being read; ``None``: until all are."""
IdTable: TypeAlias = Annotated[
    str, Says(help="the ministry's ids", form="table", sheet=dhis2.IDS, limit=500_000)
]


class Reports:
    """Registers and reports of a facility, and the totals of a county."""

    def __init__(self, node: ReportsContext) -> None:
        self._node = node
        self._signing = asyncio.Lock()
        self._coding = Coding(node)

    uncoded = delegate("_coding", Coding.uncoded)
    count_uncoded = delegate("_coding", Coding.count_uncoded)
    has_urgent_coding = delegate("_coding", Coding.has_urgent_coding)
    code = delegate("_coding", Coding.code)

    # --- what is counted, and when ------------------------------------------------------------

    def period(self, text: str = "") -> tuple[Period, ReportDefine]:
        """Find a reporting period and its report definition; ``Invalid`` for a future one."""
        text = text or self.periods(weekly=False)[1].name
        day, weekly = clinic_today(self._node), "W" in text.upper()
        for definition in self._definitions(weekly):
            must_be_understood(definition)
            try:
                period = period_named(text, Calendar(definition.calendar))
            except INPUT_ERRORS:
                if definition is self._starter(weekly):
                    raise
                continue
            if definition.since <= (period.last - DAY_ZERO).days and period.first <= day:
                is_shipped = definition is self._starter(weekly)
                return period, (is_shipped and self._signed_form(period)) or definition
        raise Invalid.of("period", "{0} has not begun", text)

    def _signed_form(self, period: Period) -> ReportDefine | None:
        """The definition that an earlier version shipped, if the period was signed with one."""
        place = own_place(self._node.desk)
        places = rules.places_signed(self._node.state(), period.name, place)
        with suppress(Locked):
            opened = filter(None, (self.sums(period.name, each) for each in places))
            return earlier_signatures.form_of(list(opened), weekly=period.is_week)
        return None

    def periods(self, *, weekly: bool, count: int = 6) -> list[Period]:
        """The last ``count`` weekly or monthly reporting periods, the current one first."""
        day = clinic_today(self._node)
        now = next(e for e in self._definitions(weekly) if e.since <= (day - DAY_ZERO).days)
        must_be_understood(now)
        found = [period_on(day, Calendar(now.calendar), weekly=weekly)]
        while len(found) < count:
            found.append(found[-1].before)
        return found

    def _definitions(self, weekly: bool) -> list[ReportDefine]:
        published = rules.definitions_for(self._node.state(), own_place(self._node.desk))
        return [*(each for each in published if each.weekly == weekly), self._starter(weekly)]

    def _starter(self, weekly: bool) -> ReportDefine:
        return starter(weekly=weekly, country=country_of(self._node.desk).code)

    @property
    def _vaccines(self) -> tuple[Vaccine, ...]:
        return self._node.vaccines.schedule or self._node.vaccines.shipped

    @act(ADMIN_ROLES, example="month.csv --since 2027-01-01", words=table_lines)
    async def publish(
        self,
        table: Annotated[
            str, Says(help="a row for each number", form="table", sheet=SHEET, limit=1_000_000)
        ],
        *,
        weekly: Annotated[bool, Says(help="it is for weeks; else for months")] = False,
        since: Annotated[Day | None, Says(help="a day of its first period; else today")] = None,
        calendar: Annotated[Calendar, Says(help="whose months are counted")] = Calendar.GREGORIAN,
    ) -> Defined:
        """Publish the report definition: the indicators that each facility reports."""
        desk, (lines, left_out) = self._node.desk, await self.lines_of(table)
        day = desk.days.this_day() if since is None else since
        whole = ReportDefine(weekly=weekly, calendar=calendar.value, since=day, lines=lines)
        desk.must_know([whole])
        first = period_on(DAY_ZERO + timedelta(day), calendar, weekly=weekly)
        whole = msgspec.structs.replace(whole, since=max(0, (first.first - DAY_ZERO).days))
        body = await desk.by_size(len(table), rules.defining, whole)
        receipt = await write_table(desk, SHEET, [body], len(lines))
        return Defined(receipt=receipt, since=first.name, left_out=left_out)

    async def lines_of(self, table: str) -> tuple[tuple[rules.Line, ...], IgnoredContent]:
        """Read the spreadsheet of a report definition. Raises ``ConfigError``."""
        desk = self._node.desk
        goods = [*self._node.medicines.rows(), *(each.item for each in stock_items(desk.state()))]
        vaccines = [each.code for each in self._vaccines]
        known = {"doses": ["td", *vaccines], "infants": vaccines, "stock": goods}
        return await desk.by_size(len(table), read_lines, table, known)

    # --- at a facility ------------------------------------------------------------------------

    @property
    def treats(self) -> bool:
        """Whether this device belongs to a clinic or a hospital."""
        me = member(self._node.state(), self._node.key)
        return me is not None and not TREATING.isdisjoint(me.roles)

    def _must_read_records(self) -> None:
        if not self._node.desk.reads_records():
            raise Denied(say("this needs one of these roles: {0}", "nurse, prescriber"))

    async def _count(
        self, period: Period, definition: ReportDefine, patience_s: float | None = None
    ) -> tuple[Report, Sums]:
        self._must_read_records()
        node = self._node
        await yield_to_loop()  # after a start, the definition and the schedule are each read once
        vaccines = self._vaccines
        await yield_to_loop()
        gaps = await period_reader.not_counted(node, period, patience_s)
        await node.views.refresh(REFERRALS_VIEW, BOOK)
        count, place = tally.Count(definition, period, vaccines), own_place(node.desk)
        async for history in period_reader.histories(node, period, definition.lines):
            count.add(history)
        kept_back = await not_deducted(node, period)
        cells, proposed, gaps = count.cells, count.proposed, count.gaps(gaps)
        row, is_only = self._last_signed(period.name)
        before = self._open(row, place) if row else None
        earlier = _cells_of(before) if before else {}
        stock, names = self._stock(definition, period, earlier)
        kept = {name: value for name, value in cells.items() if value} | stock
        sums = Sums(
            definition=definition,
            cells=tuple(Cell(name, value or 0, value is not None) for name, value in kept.items()),
            names=(
                *names.items(),
                *noted(**{name: getattr(gaps, name) for name in SIGNED_GAPS}),
                *((PROPOSED + name, str(count)) for name, count in proposed.items()),
                (earlier_signatures.VERSION, running_version()),
            ),
            not_counted=(gaps.closed, gaps.undated, gaps.phones),
            by=node.desk.staff().get(node.sessions.person, ""),
            at=node.desk.now_ms(),
            read=tuple(self._logs())[:READERS_MAX],
        )
        changed = tuple(_changes(before, sums)) if before and not gaps.unread else ()
        is_alike = before is not None and before.definition.lines == definition.lines
        is_stale = not (all((is_alike, is_only)) and row and self._is_sealed_to_county(row))
        recounted: tuple[Changed, ...] = ()
        if before and changed and is_alike and await earlier_signatures.stands(node, before, count):
            recounted, changed, proposed = changed, (), Counter(before.proposed)
            cells, stock, gaps = earlier, earlier, replace(gaps, proposed=proposed.total())
            sums = msgspec.structs.replace(sums, cells=before.cells, names=before.names)
        keeps_stock = kept_back and (stock or has_stock_book(node.desk, definition))
        report = Report(
            period=period.name,
            first=period.first.isoformat(),
            last=period.last.isoformat(),
            is_over=period.last < clinic_today(node),
            is_starter=definition not in self._definitions(period.is_week)[:-1],
            rows=tuple(tally.report_rows(definition, cells, proposed)),
            stock=tuple(tally.stock_rows(stock, names)),
            not_counted=gaps,
            gaps=self._gaps(place, period),
            absent=node.desk.asking.silent_since(
                place, node.desk.days.begins_ms((period.last - DAY_ZERO).days + 1)
            ),
            vaccines_left_out=tally.vaccines_left_out(definition, vaccines),
            not_deducted=named(kept_back, node.medicines.rows()) if keeps_stock else (),
            signed=_signature(row, before) if row else None,
            changed=changed,
            needs_revision=row is not None and (bool(changed) or is_stale),
            recounted=recounted,
        )
        return report, sums

    def _is_sealed_to_county(self, row: rules.SignedRow) -> bool:
        return {each.reader for each in row.report.wraps}.issuperset(
            map(public_key_id, self._county())
        )

    def _stock(
        self, definition: ReportDefine, period: Period, signed: tally.Cells
    ) -> tuple[dict[str, int | None], dict[str, str]]:
        """The stock's cells and names. An order that was ``signed`` stays."""
        pending = self._node.medicines.loose.pending()
        stock, names = stock_cells(self._node.desk, definition, period, pending)
        orders = (e for e in stock if e.endswith(":order") and signed.get(e) is not None)
        return stock | {each: signed[each] for each in orders}, names

    async def by_person(
        self, period: Period, definition: ReportDefine
    ) -> tuple[NotCounted, list[tuple[Counter[str], int | None]]]:
        """What a count lacks; and of each person seen or counted, the cells and the age in years.

        The age is that on the period's last day.
        """
        self._must_read_records()
        gaps, people = await period_reader.not_counted(self._node, period, None), []
        async for history in period_reader.histories(self._node, period, definition.lines):
            counted = tally.counted(definition, period, history, self._vaccines)
            if (cells := Counter(cell for cell, _ in counted)) or any(history.visits(period)):
                months = history.months(period.last.toordinal())
                people.append((cells, None if months is None else months // 12))
        return gaps, people

    def _logs(self) -> Iterator[tuple[bytes, int]]:
        desk = self._node.desk
        clinic = clinic_of(desk)
        for log_key, count in desk.logs.frontier():
            if clinic.is_own(log_key.author):
                yield log_key.author, count

    def _last_signed(self, period: str) -> tuple[rules.SignedRow | None, bool]:
        """The report to compare with, and whether it is the clinic's only one.

        Two laptops may each have signed before one admitted the other: each compares with its own.
        """
        rows = self._own_rows(period)
        own = [row for row in rows if row.author == self._node.key]
        return next(iter(own or rows), None), len(rows) < 2

    def _own_rows(self, period: str) -> list[rules.SignedRow]:
        """This clinic's reports of a period that count, the highest revision first."""
        state = self._node.state()
        rows = self._rows(period, own_place(self._node.desk))
        return [row for row in rows if not are_kept_apart(state, self._node.key, row.author)]

    @property
    def has_county(self) -> bool:
        """Whether there is anybody to sign a report for."""
        return bool(self._county())

    def _county(self) -> list[bytes]:
        """The encryption keys of the county's devices."""
        place, members = own_place(self._node.desk), MEMBER_TABLE.scan(self._node.state())
        offices = (row for _, row in members if Role.COUNTY.value in row.roles and not row.revoked)
        return [row.box_key for row in offices if place_covers(row.place, place)]

    def _open(self, row: rules.SignedRow, place: str) -> Sums | None:
        secrets, there = self._node.desk.secrets(), self._node.desk.adopted().get(place)
        if there is None or there.desk is None:
            return open_sums(row.report, secrets, self._node.network, place)
        desk = there.desk
        with suppress(Locked):  # in a context of its own: this user is signed in here, not there
            return Context().run(
                lambda: open_sums(row.report, desk.secrets(), desk.network, there.place)
            )
        return None

    def _ledger_of(self, place: str) -> tuple[Readable, str]:
        """The state that has a place's reports, and the place's name there."""
        if (there := self._node.desk.adopted().get(place)) and there.desk:
            return there.desk.state(), there.place
        return self._node.state(), place

    def _rows(self, period: str, place: str) -> list[rules.SignedRow]:
        """The reports of a place that count: one for each clinic there."""
        state, name = self._ledger_of(place)
        rows = rules.signed_at(state, period, name)
        return counting_reports(state, rows, lambda row: self._open(row, place))

    def _named_rows(self, period: str, place: str) -> dict[str, rules.SignedRow]:
        """As ``_rows``, by name. An outsider's has its laptop's short id after the place."""
        desk, named = self._node.desk, dict[str, rules.SignedRow]()
        for row in self._rows(period, place):
            is_second = place in named or clinic_of(desk, row.author).is_outsider
            named[f"{place} ({short_id(row.author)})" if is_second else place] = row
        return named

    @act(CARE, example="2027-03", words=formatters.report, reads_to="list")
    async def show(self, period: When = "", *, patience_s: Patience = None) -> Report:
        """This facility's report, and what has changed since it was signed."""
        return (await self._count(*self.period(period), patience_s))[0]

    @act(CARE, example="2027-03 --cell malaria", words=formatters.register, reads_to="list")
    async def register(
        self,
        period: When = "",
        *,
        cell: Annotated[
            str, Says(help="only the visits counted in this cell of the report", limit=80)
        ] = "",
        patience_s: Patience = None,
    ) -> Register:
        """The outpatient register: a line for each visit."""
        self._must_read_records()
        node, vaccines, (span, definition) = self._node, self._vaccines, self.period(period)
        if cell and cell not in tally.zeros(definition):
            raise Invalid(say("{0}: {1} cannot be {2}", span.name, "cell", repr(cell)))
        row = next((e for e in rows_of(definition) if e.row == cell.partition(":")[0]), None)
        gaps, found = await period_reader.not_counted(node, span, patience_s), []
        async for history in period_reader.histories(node, span, definition.lines):
            with caching_by_resource():  # each visit asks again what the earlier diagnoses mean
                counted = tally.counted(definition, span, history, vaccines)
                events = [e for at, e in counted if at == cell] if cell else [*history.visits(span)]
                prescribed = period_reader.prescribed_at(node, history) if events else {}
                for event in events:
                    order = event.day, event.fact.at if event.fact else 0
                    line, facts = period_reader.register_line(node, history, event, row, prescribed)
                    is_proposed = row is not None and tally.is_proposed(row, event)
                    found.append((order, replace(line, is_proposed=is_proposed), facts))
        found.sort(key=lambda each: each[0])
        for at in range(0, len(found), AUDITED_AT_ONCE):
            some = found[at : at + AUDITED_AT_ONCE]
            records = dict.fromkeys(fact.record for _, _, facts in some for fact in facts)
            async with node.reader.reading(list(filter(None, map(node.find, records)))):
                await yield_to_loop()
        shown = [(line.patient, Category.DEMOGRAPHICS) for _, line, _ in found]
        shown += [(line.patient, Category.MEDICATION) for _, line, _ in found if line.prescribed]
        await node.reader.reading(lines=shown)
        lines = (replace(each[1], number=number) for number, each in enumerate(found, 1))
        return Register(period=span.name, cell=cell, lines=tuple(lines), not_counted=gaps)

    @act(CARE, example="2027-03", reads=True, words=formatters.uncounted, reads_to="list")
    async def uncounted(
        self,
        period: Annotated[
            When,
            Says(
                help="a month such as 2027-03, or a week such as 2027W9; the last 90 days if empty"
            ),
        ] = "",
        *,
        patience_s: Patience = None,
    ) -> UncountedCases:
        """List tests without a diagnosis, and imported diagnoses: reports do not count them.

        Without a period, those of the last 90 days. Restricted entries are left out.
        """
        self._must_read_records()
        node, day = self._node, clinic_today(self._node)
        span = self.period(period)[0]
        span = span if period else replace(span, first=day - timedelta(UNCOUNTED_DAYS), last=day)
        await node.codes.current()
        unread = await node.views.refresh(REPORT_FACTS_VIEW, patience_s=patience_s)
        found = [
            each async for each in period_reader.uncounted(node, span) if not each[1].is_closed
        ]
        closed = node.views.closed(REPORT_FACTS_VIEW, ours=True)
        reasons = reasons_from(more=len(found) > AUDITED_AT_ONCE, closed=closed, unread=unread)
        found = sorted(found, key=lambda each: -each[1].day)[:AUDITED_AT_ONCE]
        async with node.reader.reading([*filter(None, (node.find(e.record) for _, e in found))]):
            await node.reader.reading(
                lines=((who.patient, Category.DEMOGRAPHICS) for who, _ in found)
            )
        cases = (
            UncountedCase(
                patient=who.patient,
                name=who.name,
                day=date.fromordinal(fact.day).isoformat(),
                text=": ".join(filter(None, (fact.text, fact.result))),
                why="imported"
                if fact.is_imported
                else "unclear"
                if fact.is_unclear
                else "undiagnosed",
            )
            for who, fact in found
        )
        return UncountedCases(tuple(cases), incomplete_because=reasons)

    async def paper_referrals(self, days: int, patience_s: float) -> list[tuple[bytes, date]]:
        """Who got a letter on paper here in the last ``days``, and when; the newest first."""
        self._must_read_records()
        return await period_reader.paper_referrals(
            self._node, clinic_today(self._node), days, patience_s
        )

    @act(
        CARE,
        example="2027-03",
        words=formatters.signed,
        does="Sign",
        reads_to="list",
        turn=TurnMode.NONE,
    )
    async def sign(
        self, period: When = "", *, seen: Annotated[str, Says(hidden=True)] = ""
    ) -> Signed:
        """Sign a report, or its next revision, for the county.

        Where none is known, that closes the period here; a later county needs a revision.
        Pass the ``tally.mark`` of the report that was shown as ``seen``, to refuse a changed one.
        """
        async with self._signing:
            span, definition = self.period(period)
            report, sums = await self._count(span, definition)
            _must_be_ready(report, seen)
            receipt, revision = await self._submit(span.name, sums, self._own_rows(span.name))
            return Signed(
                receipt=receipt,
                period=span.name,
                revision=revision,
                not_counted=report.not_counted,
                has_county=self.has_county,
                gaps=report.gaps,
            )

    def _with_gaps(self, office: str, period: Period) -> list[str]:
        """The clinics and hospitals with a gap in a period, also those with no computer left."""
        lost = {each.place for each in self._node.desk.asking.losses_under(office, 0).gaps}
        members = (row for _, row in MEMBER_TABLE.scan(self._node.state()) if row.place in lost)
        treating = (each.place for each in members if not TREATING.isdisjoint(each.roles))
        return [place for place in treating if self._gaps(place, period)]

    def _gaps(self, place: str, period: Period) -> tuple[NewsGap, ...]:
        desk, days = (
            self._node.desk,
            ((period.first - DAY_ZERO).days, (period.last - DAY_ZERO).days + 1),
        )
        return desk.asking.gaps_between(place, *map(desk.days.begins_ms, days))

    async def submit_sums(
        self, period: str, sums: Sums, *, also_for: Sequence[bytes] = ()
    ) -> tuple[Receipt, int]:
        """Seal this facility's sums for the county, as the next revision of a named period.

        ``also_for`` are the X25519 keys of further readers.
        """
        if not self.has_county:
            raise NotFound(
                say("no county is known here: print the report, or save it as a file"),
                hint="that facility must first exchange records with us once, over the "
                "network or by USB drive",
            )
        rows = rules.signed_at(self._node.state(), period, own_place(self._node.desk))
        return await self._submit(period, sums, rows, also_for)

    async def _submit(
        self,
        period: str,
        sums: Sums,
        replaced: Sequence[rules.SignedRow],
        also_for: Sequence[bytes] = (),
    ) -> tuple[Receipt, int]:
        desk = self._node.desk
        me, place = member(desk.state(), desk.key), own_place(desk)
        readers = [*self._county(), *([me.box_key] if me else []), *desk.readers_at(place)]
        readers += also_for
        revision = replaced[0].report.revision + 1 if replaced else 1
        of = desk.network, place, period, revision
        body = seal_sums(sums, list(dict.fromkeys(readers))[:READERS_MAX], of, desk.entropy)
        desk.must_know([body])
        return await desk.submit(body), revision

    def sums(self, period: str, place: str) -> Sums | None:
        """A place's newest sums of a named period, if they are here and open on this device."""
        state, name = self._ledger_of(place)
        row = rules.signed(state, period, name)
        return self._open(row, place) if row else None

    def sums_by_clinic(self, period: str, place: str) -> list[Sums]:
        """The sums of each clinic at a place for a named period, as far as they open here."""
        return [sums for row in self._rows(period, place) if (sums := self._open(row, place))]

    def own_sums(self, period: str) -> Sums | None:
        """This clinic's newest sums of a named period, without another clinic's at its place."""
        rows = self._own_rows(period)
        return self._open(rows[0], own_place(self._node.desk)) if rows else None

    def places(self) -> set[str]:
        """The clinics and hospitals within this device's place."""
        office, members = own_place(self._node.desk), MEMBER_TABLE.scan(self._node.state())
        within = (row for _, row in members if place_covers(office, row.place) and not row.revoked)
        adopted = {place for place, each in self._node.desk.adopted().items() if each.treats}
        return adopted | {each.place for each in within if not TREATING.isdisjoint(each.roles)}

    @act(
        CARE | ADMIN_ROLES,
        example="march.xlsx 2027-03",
        words=formatters.saved,
        does="Save",
        reads_to="list",
    )
    async def save(
        self,
        file: File,
        period: When = "",
        *,
        register: Annotated[bool, Says(help="the register, with names")] = False,
        totals: Annotated[bool, Says(help="the county's totals")] = False,
    ) -> SavedFiles:
        """Save a report as a spreadsheet."""
        shown = self.register if register else self.show
        answer = self.totals(period) if totals else await shown(period)
        content = file_of(sheets.table_of(answer), file.suffix[1:].lower())
        await asyncio.to_thread(write_new_file, file, content)
        return SavedFiles(files=(str(file),))

    # --- at the county ------------------------------------------------------------------------

    @property
    def oversees(self) -> bool:
        """Whether this device belongs to a county office."""
        me = member(self._node.state(), self._node.key)
        return me is not None and Role.COUNTY.value in me.roles

    @act(CARE | ADMIN_ROLES, example="2027-03", words=formatters.totals)
    def totals(self, period: When = "") -> Totals:
        """Add up the facilities' signed reports, and list those that have not reported."""
        if not self.oversees:
            raise Denied(say("this needs one of these roles: {0}", Role.COUNTY.value))
        return self.signed(period)

    def signed(self, period: str = "") -> Totals:
        """Add up the signed reports of this place and of those under it."""
        state, office = self._node.state(), own_place(self._node.desk)
        span, definition = self.period(period)
        rows, facilities = dict[str, rules.SignedRow](), dict[str, str]()
        for place in (*rules.places_signed(state, span.name, office), *self._node.desk.adopted()):
            named_rows = self._named_rows(span.name, place)
            rows |= named_rows
            facilities |= dict.fromkeys(named_rows, place)
        places, names, proposed = list[PlaceReport](), dict[str, str](), Counter[str]()
        for place in sorted({*self.places(), *rows, *self._with_gaps(office, span)}):
            sums = self._open(rows[place], facilities[place]) if place in rows else None
            if sums is None:
                current = "closed" if place in rows else "missing"
                places.append(PlaceReport(place=place, state=current, gaps=self._gaps(place, span)))
                continue
            is_same = sums.definition.lines == definition.lines
            is_same &= span.is_week or sums.definition.calendar == definition.calendar
            names |= sums.names
            proposed.update(sums.proposed if is_same else {})
            closed, undated, phones = sums.not_counted
            found = PlaceReport(
                place=place,
                state="signed" if is_same else "other_definition",
                signed=_signature(rows[place], sums),
                not_counted=NotCounted(closed=closed, undated=undated, phones=phones, **sums.noted),
                cells=_cells_of(sums) if is_same else None,
                gaps=self._gaps(place, span),
            )
            places.append(found)
        cells = tally.added(each.cells for each in places if each.cells)
        return Totals(
            period=span.name,
            first=span.first.isoformat(),
            last=span.last.isoformat(),
            rows=tuple(tally.report_rows(definition, cells, proposed)),
            stock=tuple(tally.stock_rows(cells, names)),
            places=tuple(places),
        ).with_reasons(())

    def _value_sets(
        self, ids: dhis2.Ids, period: str
    ) -> Iterator[tuple[PlaceReport, dhis2.Json | None, list[str]]]:
        totals = self.totals(period)
        for each in totals.places:
            notes = formatters.absent({"places": [plain(each)]})
            if each.cells is None:
                yield each, None, notes
            elif each.place not in ids.places:
                yield each, None, [say("not sent, for want of an id: {0}", f"place:{each.place}")]
            else:
                values, more = dhis2.value_set(ids, totals.period, each.place, each.cells)
                yield each, values if values["dataValues"] else None, notes + more

    @act(ADMIN_ROLES, example="ids.csv out 2027-03", words=formatters.saved, does="Save")
    async def files(
        self,
        ids: IdTable,
        folder: Annotated[
            Path,
            Says(help="a folder, which gets a file for each facility", form="new", find=local_path),
        ],
        period: When = "",
    ) -> SavedFiles:
        """Save the facilities' reports as files that DHIS2 can import."""
        read = await self._node.desk.by_size(len(ids), dhis2.read_ids, ids)
        found = list(self._value_sets(read, period))
        sets = [values for _, values, _ in found if values]
        files = {
            folder / f"{e['period']}-{e['orgUnit']}.json": msgspec.json.encode(e) for e in sets
        }
        await asyncio.to_thread(make_folder, folder)
        for file, content in files.items():
            await asyncio.to_thread(write_new_file, file, content)
        notes = tuple(note for _, _, some in found for note in some)
        return SavedFiles(files=tuple(map(str, files)), notes=notes)

    @act(
        ADMIN_ROLES,
        example="ids.csv https://dhis.example.org 2027-03 --dry-run",
        words=formatters.delivered,
        good="good",
        does="Send",
        turn=TurnMode.NONE,
    )
    async def send(
        self,
        ids: IdTable,
        server: Annotated[str, Says(help="the address of DHIS2", limit=300)],
        period: When = "",
        *,
        token: Annotated[str, Says(form="secret", help="a personal access token of DHIS2")],
        dry_run: Annotated[bool, Says(help="only ask what the server would refuse")] = False,
    ) -> Delivered:
        """Send the facilities' reports to DHIS2, and check that they arrived."""
        (span, _), places = self.period(period), list[Delivery]()
        read = await self._node.desk.by_size(len(ids), dhis2.read_ids, ids)
        found = list(self._value_sets(read, span.name))
        settings = self._node.desk.settings
        way = {"proxy": settings.proxy, "ca_certificate": settings.ca_certificate}
        async with dhis2.server_at(server, token, **way) as there:
            await there.must_count_as(span)
            for each, values, notes in found:
                done = Delivery(place=each.place, state="not_sent")
                if values:
                    whole = each.not_counted is not None and each.not_counted.is_whole
                    done = await there.deliver(each.place, values, dry_run=dry_run, whole=whole)
                places.append(replace(done, notes=(*done.notes, *notes)))
        good = all(each.state in ("complete", "ready") for each in places)
        return Delivered(period=span.name, places=tuple(places), good=good)


def _must_be_ready(report: Report, seen: str) -> None:
    if not report.is_over:
        raise Conflict(say("This period is not over."))
    if report.not_counted.unread:
        raise Invalid(formatters.uncounted_lines(plain(report.not_counted))[0])
    if report.signed and not report.needs_revision:
        raise Conflict(say("this report is signed, and nothing has changed"))
    if seen and seen != tally.mark(report):
        raise Conflict(say("the numbers have changed meanwhile: look at them again"))


def _cells_of(sums: Sums) -> dict[str, int | None]:
    reported = {each.name: each.value if each.is_known else None for each in sums.cells}
    return tally.zeros(sums.definition) | reported


def _signature(row: rules.SignedRow, sums: Sums | None) -> Signature:
    at = Moment(sums.at if sums else row.hlc >> 16)
    return Signature(revision=row.report.revision, by=sums.by if sums else "", at=at)


def _changes(before: Sums, now: Sums) -> Iterator[Changed]:
    earlier, cells, names = _cells_of(before), _cells_of(now), dict(now.names)
    labels = {line.row: line.label for line in rows_of(now.definition)}
    is_same = before.definition.lines == now.definition.lines
    for cell in earlier | cells:
        is_in_both = cell in earlier and cell in cells
        if (is_same or is_in_both) and earlier.get(cell) != cells.get(cell):
            row, *parts = cell.split(":")
            label = " ".join([labels.get(row, row), *(names.get(each, each) for each in parts)])
            yield Changed(cell=cell, label=label, signed=earlier.get(cell), now=cells.get(cell))
