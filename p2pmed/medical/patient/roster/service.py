"""``node.roster``: patients from a spreadsheet, and to one."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias, TypedDict, Unpack

from p2pmed.aio.turns import give_way
from p2pmed.errors import ConfigError, Invalid, InvalidTransaction
from p2pmed.functions.asked import Day
from p2pmed.functions.calendars import EPOCH, calendar_day
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMINISTRATOR, DESK
from p2pmed.functions.saved_tables import TABLE_BYTES_MAX
from p2pmed.functions.sheet_files import Cells, file_of
from p2pmed.medical.clinic_time import today
from p2pmed.medical.fhir.display.stored import is_directory
from p2pmed.medical.patient.roster import lines, words
from p2pmed.medical.patient.roster.answers import RosterLine, RosterRead, RosterSaved
from p2pmed.medical.record.access.people import entries_in
from p2pmed.medical.record.matching import (
    BLOCK_MAX,
    CANDIDATE_SCORE_MIN,
    Compared,
    blocks_of,
)
from p2pmed.medical.record.terms import person_of_resource
from p2pmed.sentences import say
from p2pmed.storage.files import write_new
from p2pmed.storage.given import local_path
from p2pmed.values import Discreet, replace

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

AT_ONCE: Final = 32
COMPARED_AT_ONCE: Final = 64
SHOWN: Final = 3
"""Of the people whom a line may be."""
HEAD: Final = ("name", "sex", "birth_date", "address", "phone", "identifier", "died")

Table: TypeAlias = Annotated[
    str, Says(help="a line for each patient", form="table", limit=TABLE_BYTES_MAX)
]
Progress: TypeAlias = Annotated[Callable[[int, int, str], None] | None, Says(hidden=True)]


class Reading(TypedDict, total=False):
    """How a spreadsheet is to be read."""

    columns: Annotated[
        tuple[str, ...],
        Says(option="column", help="FIELD=HEAD, such as name=Client; FIELD= for none", items=12),
    ]
    ages_on: Annotated[Day | None, Says(help="the day on which the ages held")]
    sexes: Annotated[str, Says(help="what stands for male and for female, as 1/2", limit=40)]
    different: Annotated[
        tuple[str, ...],
        Says(help="a line that is somebody else than those who are alike", items=lines.LINES_MAX),
    ]


class _Known(Discreet):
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
                await give_way()
        return found


class Roster:
    """Imports and exports the patient register as a spreadsheet."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._adding = asyncio.Lock()

    @act(
        DESK | ADMINISTRATOR,
        example="register.xlsx --ages-on 2027-01-31",
        words=words.read,
        progress="report",
    )
    async def preview(
        self, table: Table, *, report: Progress = None, **how: Unpack[Reading]
    ) -> RosterRead:
        """Show who would be registered from a spreadsheet."""
        return await self._read(table, how, report, writes=False)

    @act(
        DESK | ADMINISTRATOR,
        example="register.xlsx",
        words=words.read,
        progress="report",
        does="Save",
    )
    async def add(
        self, table: Table, *, report: Progress = None, **how: Unpack[Reading]
    ) -> RosterRead:
        """Register the patients of a spreadsheet; a second run doubles nobody."""
        async with self._adding:
            return await self._read(table, how, report, writes=True)

    async def _read(
        self, table: str, how: Reading, report: Progress, *, writes: bool
    ) -> RosterRead:
        node, pairs = self._node, (each.partition("=") for each in how.get("columns") or ())
        chosen = {field.strip(): head.strip() for field, _, head in pairs}
        sheets = await asyncio.to_thread(lines.read_sheets, table, chosen, node.desk.days.calendar)
        sexes, day = lines.sexes_of(sheets, how.get("sexes") or ""), how.get("ages_on")
        if day is None:
            node.desk.days.must_be_sure()
        days = node.desk.days.calendar, today(node), None if day is None else EPOCH + timedelta(day)
        if days[2] and days[2] > days[1]:
            raise Invalid(say("say on which day the ages held"))
        await node.catch_up()
        await node.views.refresh(lines.MARKS)
        await node.search.read_names()
        found, earlier, different = list[RosterLine](), _Earlier(), set(how.get("different") or ())
        for where, row in sheets.lines:
            line = RosterLine(line=where, state="new", name=lines.name_in(row))
            try:
                who = lines.person_in(row, node.patients.new_pseudonym(), sexes, days)
                line, raw = (
                    replace(line, birth_date=who.birth_date, gender=who.gender),
                    who.to_fhir(),
                )
                known = _Known.of(line, raw)
                line = await self._judged(known, raw, earlier, is_different=where in different)
                if line.state == "new":
                    if writes:
                        await node.patients.register(lines.marked(raw))
                        line = replace(line, state="registered")
                    earlier.add(known)
            except (ConfigError, InvalidTransaction) as error:
                line = replace(line, state="refused", why=error.with_hint)
            found.append(line)
            if report:
                report(len(found), len(sheets.lines), "lines")
            await give_way()
        await self._audit([*dict.fromkeys(earlier.told)])
        return RosterRead(
            columns=sheets.columns,
            unread=sheets.unread,
            left_out=sheets.left_out,
            lines=tuple(found),
            counts=dict(Counter(each.state for each in found)),
        )

    async def _audit(self, patients: list[bytes]) -> None:
        for at in range(0, len(patients), AT_ONCE):
            lives = self._node.people.lives(patients[at : at + AT_ONCE])
            async with self._node.reader.to_list(entries_in(lives)):
                await give_way()

    async def _judged(
        self, known: _Known, raw: bytes, earlier: _Earlier, *, is_different: bool
    ) -> RosterLine:
        line, mark, sql = known.line, known.mark, "SELECT patient FROM roster_mark WHERE mark = ?"
        if mark in earlier.marks:
            return replace(line, state="known", why=say("the same as an earlier line"))
        if same := self._node.views.query(lines.MARKS, sql, (mark,)):
            earlier.told += [row[0] for row in same]
            return replace(line, state="known")
        if is_different:
            return line
        others = [(each.name, each.birth_date) for each in await earlier.alike(known)]
        if not others:
            with self._node.reader.deciding():
                alike = (await self._node.search.alike(raw))[:SHOWN]
            earlier.told += [each.patient for each in alike]
            others = [(each.name, each.birth_date) for each in alike]
        why = "; ".join(" ".join(each) for each in others[:SHOWN])
        return replace(line, state="alike", why=say("may be {0}", why)) if others else line

    async def table(self, report: Progress = None) -> tuple[Cells, int]:
        """Build the spreadsheet's rows, one per readable patient; also count the unreadable.

        The read is audited.
        """
        node, found, closed = self._node, list[list[str]](), 0
        node.sessions.must_be_open()
        known, calendar = node.patients.known(), node.desk.days.calendar
        for at in range(0, len(known), AT_ONCE):
            raws = (await node.people.listed(known[at : at + AT_ONCE])).values()
            closed += len(known[at : at + AT_ONCE]) - sum(map(bool, raws))
            for cells in (lines.cells_of(raw) for raw in raws if raw and not is_directory(raw)):
                cells |= {e: calendar_day(cells[e], calendar) for e in ("birth_date", "died")}
                found.append([cells[name] for name in HEAD])
            if report:
                report(min(at + AT_ONCE, len(known)), len(known), "lines")
            await give_way()
        return [HEAD, *sorted(found)], closed

    @act(ADMINISTRATOR, example="patients.xlsx", progress="report", does="Save")
    async def save(
        self,
        file: Annotated[Path, Says(help="ends in .csv or .xlsx", form="new", find=local_path)],
        *,
        report: Progress = None,
    ) -> RosterSaved:
        """Save all patients as a spreadsheet, which is not encrypted."""
        ending = file.suffix[1:].lower()
        file_of([HEAD], ending)  # refuse before anything is read
        table, closed = await self.table(report)
        await asyncio.to_thread(lambda: write_new({file: file_of(table, ending)}))
        return RosterSaved(file=str(file), patients=len(table) - 1, closed=closed)
