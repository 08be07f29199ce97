"""``node.roster``: patients from a spreadsheet, and to one."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable
from datetime import timedelta
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias, TypedDict, Unpack

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.write_locks import WorkLock
from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.functions import typed_lookups
from p2pmed.functions.argument_types import Day
from p2pmed.functions.calendars import DAY_ZERO, calendar_day
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.choices import SkippedLine, Summary
from p2pmed.functions.importing.fields import SKIP_COLUMN
from p2pmed.functions.importing.loads import Choose, Load, Run, begin, going_with, shared
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import ADMIN_ROLES, FRONT_DESK_ROLES
from p2pmed.functions.saved_tables import TABLE_BYTES_MAX
from p2pmed.functions.sheet_files import Cells, file_of
from p2pmed.functions.sheet_tables import SHOWN_MAX
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.display.stored_summary import is_directory
from p2pmed.medical.patient.roster import formatters, lines
from p2pmed.medical.patient.roster.answers import RosterLine, RosterRead, RosterSaved
from p2pmed.medical.record.access.medicine_names import secrets_used
from p2pmed.medical.record.access.people import entries_of_histories
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.names.duplicates import (
    BLOCK_MAX,
    CANDIDATE_SCORE_MIN,
    Compared,
    blocks_of,
)
from p2pmed.medical.record.names.search_terms import person_of_resource
from p2pmed.sentences import say, say_check, say_code
from p2pmed.storage.named_files import local_path
from p2pmed.storage.new_file import write_new_file
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.roster.context import RosterContext

AT_ONCE: Final = 32
COMPARED_AT_ONCE: Final = 64
SHOWN: Final = 3
"""Of the people whom a line may be."""
UNUSED: Final = ("patient.register", "access.", "audit.")
"""All that a registration has which was only looked at."""
HEAD: Final = ("name", "sex", "birth_date", "address", "phone", "identifier", "died")

Table: TypeAlias = Annotated[
    str, Says(help="a table with one line for each patient", form="table", limit=TABLE_BYTES_MAX)
]
Progress: TypeAlias = Annotated[Callable[[int, int, str], None] | None, Says(hidden=True)]


class Reading(TypedDict, total=False):
    """How a spreadsheet is to be read."""

    columns: Annotated[
        OneOrMore[str],
        Says(
            option="column",
            help="which column holds which detail, such as name=Client; write name= if no "
            "column has it",
            items=12,
        ),
    ]
    choose: Choose
    ages_on: Annotated[
        Day | None, Says(help="the date on which the ages in the table were correct")
    ]
    sexes: Annotated[str, Says(help="how the table writes male and female, such as 1/2", limit=40)]
    different: Annotated[
        OneOrMore[str],
        Says(
            help="the number of a line whose person is new, although similar patients are "
            "registered",
            items=lines.LINES_MAX,
        ),
    ]


class _Known(Redacted):
    """A line with all that is compared of it, which is worked out once."""

    line: RosterLine
    mark: str
    person: Compared
    blocks: tuple[str, ...]

    @classmethod
    def of(cls, line: RosterLine, raw: bytes) -> _Known:
        person = person_of_resource(raw)
        return cls(line, lines.mark_of(raw), Compared(person), (*blocks_of(person),))


class _Earlier:
    """The lines of this file that are, or would be, registered."""

    def __init__(self) -> None:
        self.marks: set[str] = set()
        self.told: list[bytes] = []
        """The patients of whom the answer tells something."""
        self.same: list[bytes] = []
        self._blocks: dict[str, list[_Known]] = {}

    def add(self, known: _Known) -> None:
        self.marks.add(known.mark)
        for block in known.blocks:
            self._blocks.setdefault(block, []).append(known)

    async def alike(self, new: _Known) -> list[RosterLine]:
        """The first ``SHOWN`` lines that may be the same person."""
        blocks, found = (self._blocks.get(block, ()) for block in new.blocks), list[RosterLine]()
        near = {e.line.line: e for some in blocks if len(some) <= BLOCK_MAX for e in some}
        for number, each in enumerate(near.values(), 1):
            if new.person.likeness(each.person, CANDIDATE_SCORE_MIN)[0]:
                found.append(each.line)
                if len(found) == SHOWN:
                    break
            if number % COMPARED_AT_ONCE == 0:
                await yield_to_loop()
        return found


class Roster:
    """Imports and exports the patient register as a spreadsheet."""

    def __init__(self, node: RosterContext) -> None:
        self._node = node
        self._adding = WorkLock()

    @act(
        FRONT_DESK_ROLES | ADMIN_ROLES,
        example="register.xlsx --ages-on 2027-01-31",
        words=formatters.read,
        progress="report",
        reads_to="list",
    )
    async def preview(
        self, table: Table, *, report: Progress = None, **how: Unpack[Reading]
    ) -> RosterRead:
        """Show who would be registered from a spreadsheet."""
        run = begin(self._node.desk, "register", table, how.get("choose") or ())
        read, _, _ = await self._read(table, how, run, report or run.report)
        run.choices.must_all_be_used()
        return read

    @act(
        FRONT_DESK_ROLES | ADMIN_ROLES,
        example="register.xlsx",
        words=formatters.read,
        progress="report",
        does="Save",
        reads_to="list",
    )
    async def add(
        self, table: Table, *, report: Progress = None, **how: Unpack[Reading]
    ) -> RosterRead:
        """Register the patients listed in a spreadsheet; nobody is added twice."""
        run = begin(self._node.desk, "register", table, how.get("choose") or ())
        report = report if report and not run.choices.is_shown else run.report
        async with self._adding:
            run.identify()
            read, new, same = await self._read(table, how, run, report)
            found = list(read.lines)
            note_saved_so_far(
                say("some of its entries"), say("send the same again: nothing is imported twice")
            )
            async with run.writing(undo=shared(same)):
                for at, raw in new.items():
                    report(at, len(found), "lines")
                    try:
                        await self._node.patients.register(
                            lines.marked(raw, run.id), another_person=True
                        )
                        found[at] = replace(found[at], state="registered")
                    except INPUT_ERRORS as error:
                        found[at] = replace(found[at], state="refused", why=error.with_hint)
        report(len(found), len(found), "lines")
        return replace(read, lines=tuple(found), counts=dict(Counter(e.state for e in found)))

    async def take_back(self, load: Load) -> list[str]:
        """For ``node.tables``: withdraw a file's registrations, but for those that are in use."""
        node, count, reported = self._node, 0, list[str]()
        async with self._adding:
            await node.views.refresh(lines.MARKS)
            for patient in going_with(node.desk, load, self._marked):
                kinds = (each.kind for each in node.patients.about(patient))
                is_named = any(
                    secrets_used(node, patient)
                )  # bookings and packs hide whose they are
                if not is_named and all(each.startswith(UNUSED) for each in kinds):
                    await node.patients._correct(patient, lines.WITHDRAWN, reason="wrong-file")
                    count += 1
                else:
                    name = lines.cells_of(await node.people.known(patient) or b"{}")["name"]
                    reported.append(
                        say_check(
                            "CAREFUL: {0} was not removed, because the record is in use", name
                        )
                    )
        return [say("Lines undone: {0}", count), *reported]

    def _marked(self, mark: str) -> list[bytes]:
        sql = "SELECT patient FROM roster_mark WHERE mark = ?"
        return [row[0] for row in self._node.views.query(lines.MARKS, sql, (mark,))]

    async def _read(
        self, table: str, how: Reading, run: Run, report: Callable[[int, int, str], None]
    ) -> tuple[RosterRead, dict[int, bytes], list[bytes]]:
        """All lines, the Patient of each new one by its place, and who was here already."""
        node, day, new = self._node, how.get("ages_on"), dict[int, bytes]()
        run.choices.name_columns(how.get("columns") or ())
        local = node.desk.days.calendar, how.get("sexes") or "", clinic_today(node)
        identity = country_of(node.desk).identity
        sheets = await asyncio.to_thread(lines.read_sheets, table, run.choices, *local, identity)
        if day is None and run.choices.is_shown:
            day = self._ages_day(sheets, run)
        if day is None:
            node.desk.days.must_be_sure()
        days = (
            node.desk.days.calendar,
            clinic_today(node),
            None if day is None else DAY_ZERO + timedelta(day),
        )
        if days[2] and days[2] > days[1]:
            raise Invalid(say("enter the date on which the ages in the table were correct"))
        if run.choices.is_shown or any(key.endswith("/unread") for key in run.choices.chosen):
            await asyncio.to_thread(
                lines.ask_about_refused, sheets, node.patients.new_pseudonym(), days
            )
        rows = await asyncio.to_thread(sheets.lines)
        await node.catch_up()
        await node.views.refresh(lines.MARKS)
        await node.search._read_names()
        found, earlier, different = list[RosterLine](), _Earlier(), set(how.get("different") or ())
        for where, row in rows:
            line = RosterLine(line=where, state="new", name=lines.name_in(row))
            try:
                who = lines.person_in(row, node.patients.new_pseudonym(), days)
                line, raw = (
                    replace(line, birth_date=who.birth_date, gender=who.gender, died=who.died),
                    who.to_fhir(),
                )
                known = _Known.of(line, raw)
                line = await self._judged(known, raw, earlier, is_different=where in different)
                if line.state == "alike":
                    requested = (
                        say("line {0}: {1}: {2}", where, line.name, line.why),
                        (SKIP_COLUMN, "different"),
                    )
                    if (
                        run.choices.ask(f"/line {where}", *requested, SKIP_COLUMN, holds_for="file")
                        != SKIP_COLUMN
                    ):
                        line = replace(line, state="new", why="")
                if line.state == "new":
                    new[len(found)] = raw
                    earlier.add(known)
            except INPUT_ERRORS as error:
                line = replace(line, state="refused", why=error.with_hint)
            found.append(line)
            report(len(found), len(rows), "lines")
            await yield_to_loop()
        await self._audit([*dict.fromkeys(earlier.told)])
        read = RosterRead(
            columns=sheets.columns,
            unread=sheets.unread,
            left_out=tuple(each.line for each in run.choices.left_out),
            lines=tuple(found),
            counts=dict(Counter(each.state for each in found)),
        )
        run.choices.left_out += [SkippedLine(e.line, e.why, e.name) for e in found if e.why]
        run.summary = _summary(read)
        return read, new, earlier.same

    def _ages_day(self, sheets: lines.Sheets, run: Run) -> int | None:
        """Ask on which day the ages held, if somebody has an age and no date of birth."""
        rows = ((each.table.cell, row) for each in sheets.tables for row in each.table.rows)
        if not any(cell(row, "age") and not cell(row, "birth_date") for cell, row in rows):
            return None
        question = say("on which date were the ages in the table correct? Write it as 2027-01-31")
        typed = run.choices.ask("age/on", question, (), holds_for="file")
        run.choices.settle()
        return typed_lookups.parse_clinic_date(self._node.desk.days, typed, "age/on")

    async def _audit(self, patients: list[bytes]) -> None:
        for at in range(0, len(patients), AT_ONCE):
            histories = self._node.people.lives(patients[at : at + AT_ONCE])
            async with self._node.reader.reading(entries_of_histories(histories)):
                await yield_to_loop()

    async def _judged(
        self, known: _Known, raw: bytes, earlier: _Earlier, *, is_different: bool
    ) -> RosterLine:
        line, mark = known.line, known.mark
        if mark in earlier.marks:
            return replace(line, state="known", why=say("the same as an earlier line"))
        if same := self._marked(mark):
            earlier.told += same
            earlier.same += same
            return replace(line, state="known")
        if is_different:
            return line
        others = [(each.name, each.birth_date) for each in await earlier.alike(known)]
        if not others:
            with reads_to("select"):
                alike = (await self._node.search._alike(raw))[:SHOWN]
            earlier.told += [each.patient for each in alike]
            others = [(each.name, each.birth_date) for each in alike]
        why = "; ".join(" ".join(each) for each in others[:SHOWN])
        return replace(line, state="alike", why=say("may be {0}", why)) if others else line

    async def table(self, report: Progress = None) -> tuple[Cells, int]:
        """Build the spreadsheet's rows, one per readable person; also count the unreadable.

        The read is audited.
        """
        node, found, closed = self._node, dict[bytes, list[dict[str, str]]](), 0
        node.sessions.must_be_open()
        known, calendar = node.patients.known(), node.desk.days.calendar
        for at in range(0, len(known), AT_ONCE):
            raws = await node.people.listed(known[at : at + AT_ONCE])
            closed += len(known[at : at + AT_ONCE]) - sum(map(bool, raws.values()))
            for patient, raw in raws.items():
                if raw and not is_directory(raw):
                    person = linked_pseudonyms(node.state(), patient)[0]
                    found.setdefault(person, []).append(lines.cells_of(raw))
            if report:
                report(min(at + AT_ONCE, len(known)), len(known), "lines")
            await yield_to_loop()
        rows = []
        async for cells in node.desk.paced(chain.from_iterable(map(lines.merged, found.values()))):
            cells |= {e: calendar_day(cells[e], calendar) for e in ("birth_date", "died")}
            rows.append([cells[name] for name in HEAD])
        return [HEAD, *sorted(rows)], closed

    @act(ADMIN_ROLES, example="patients.xlsx", progress="report", does="Save", reads_to="list")
    async def save(
        self,
        file: Annotated[
            Path,
            Says(help="the file name; it must end in .csv or .xlsx", form="new", find=local_path),
        ],
        *,
        report: Progress = None,
    ) -> RosterSaved:
        """Save all patients as a spreadsheet, which is not encrypted."""
        ending = file.suffix[1:].lower()
        file_of([HEAD], ending)  # refuse before anything is read
        table, closed = await self.table(report)
        await asyncio.to_thread(lambda: write_new_file(file, file_of(table, ending)))
        return RosterSaved(file=str(file), patients=len(table) - 1, closed=closed)


def _summary(read: RosterRead) -> Summary:
    born = sorted(each.birth_date for each in read.lines if each.birth_date) or [""]
    # A wrong column of deaths would hide the living, so the dead are shown wherever they stand.
    first, rest = read.lines[: 2 * formatters.SAMPLE], read.lines[2 * formatters.SAMPLE :]
    shown = (*first, *[each for each in rest if each.died][:SHOWN_MAX])
    return Summary(
        lines=len(read.lines),
        first=born[0],
        last=born[-1],
        sums=read.counts,
        told=tuple(
            formatters.summary({"counts": read.counts, "left_out": (), "unread": read.unread})
        ),
        rows=(
            ("#", "name", "birth_date", "sex", "died"),
            *((e.line, e.name, e.birth_date, say_code(e.gender), e.died) for e in shown),
        ),
    )
