"""``node.monitoring``: record readings from home, and list what follows from them.

No reading is dropped: one that cannot be true is kept as it came, and raises an alarm of its own.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import in_thread_if_many
from p2pmed.aio.write_locks import WorkLock
from p2pmed.errors import Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Day, Patient, Record
from p2pmed.functions.columns import minute_text
from p2pmed.functions.completeness import reasons_from
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.cells import line_named
from p2pmed.functions.importing.choices import Summary
from p2pmed.functions.importing.column_mapping import SHOWN
from p2pmed.functions.importing.grids import NO_HOUR
from p2pmed.functions.importing.loads import Choose, Load, Run, begin, going_with, loads_at, shared
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ALL_STAFF, CARE
from p2pmed.functions.typed_dates import read_stamp
from p2pmed.functions.typed_lookups import day_text, parse_clinic_date, parse_clinic_time
from p2pmed.functions.wide_parameters import IntOrDate, OneOrMore
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.monitoring import formatters
from p2pmed.medical.care.monitoring import resources as fhir
from p2pmed.medical.care.monitoring.advice import advice_within, needs_asking, unchecked
from p2pmed.medical.care.monitoring.alarm_rules import (
    FACT,
    HOME,
    History,
    Raised,
    median_text,
    order,
)
from p2pmed.medical.care.monitoring.answers import (
    Advice,
    AlarmedPatient,
    AlarmedPatients,
    DueReading,
    HomeAlarm,
    HomeReading,
    HomeTrend,
    Monitored,
    ReadingsSaved,
    Watchlist,
)
from p2pmed.medical.care.monitoring.device_files import CHARS_MAX, MeterLine, read_device_file
from p2pmed.medical.care.monitoring.facts import AHEAD_MS, OLDEST_DAYS, Taken, day_of, facts_of
from p2pmed.medical.care.monitoring.lines import Line, Preview, Reads, WholeDay
from p2pmed.medical.care.monitoring.resources import (
    Done,
    Measure,
    Origin,
    needs_reading,
    read_typed,
    value_of,
)
from p2pmed.medical.care.monitoring.thresholds import Urgency
from p2pmed.medical.care.visits import (
    IN_THE_RECORD,
    DayFactKind,
    Person,
    VisitSubject,
    is_private,
)
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.patient.chart import OpenedChart
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.manual_restrictions import filing_as_chosen
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.medical.record.records import record_row
from p2pmed.medical.record.timeline import rival_amendments
from p2pmed.medical.record.typed.quantity_arguments import TextOrQuantity
from p2pmed.sentences import join_sentences, say, say_amount
from p2pmed.values import Moment, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.monitoring.context import MonitoringContext

__all__ = ["Line", "Monitoring"]

PATIENCE_S: Final = 2.0
LAST_MINUTE: Final = 24 * 60 - 1
TREND_DAYS: Final = 14
AT_ONCE: Final = 16
"""Patients before other tasks get their turn."""
LINES_AT_ONCE: Final = 4
PREVIEWED_AT_ONCE: Final = 64
"""Most lines of a preview repeat a value, and cost less than a turn of the event loop."""
WRITTEN_MAX: Final = 250
"""Readings in one commit, which the loop makes in one step."""
REFRESHES_MAX: Final = 5
READING_BYTES: Final = 40
"""Judging one reading is about as much work as reading so many bytes."""
ASK_WHEN: Final = say("The time of this reading cannot be right: ask when it was taken")
UNREAD_MAX: Final = 10
"""A file with more cells of one kind that are no values, and few others, lacks its unit."""
_LISTED: Final = """SELECT min(patient) FROM home_listed JOIN registration USING (patient)
    WHERE day < ? OR person IN (SELECT person FROM registration GROUP BY 1 HAVING count(*) > 1)
    GROUP BY person"""

Typed: TypeAlias = Annotated[
    str,
    Says(
        help="the right value; by default in mmHg, mmol/L, kg, °C, percent or per minute", limit=40
    ),
]
Device: TypeAlias = Annotated[
    str, Says(help="the meter's name, or who reported the reading", limit=80)
]


def _taken_ms(desk: Desk, text: str) -> int:
    at_ms, days = parse_clinic_time(desk.days, text, "at"), desk.days
    has_hour = ":" in text or read_stamp(text.strip()) is not None
    return at_ms if has_hour or at_ms != days.begins_ms(days.begun(at_ms)) else WholeDay(at_ms)


TakenAt: TypeAlias = Annotated[
    IntOrDate | None,
    Says(
        name="at",
        metavar="TIME",
        help="when it was measured: a date, a date and time, or 07:30 for today",
        find=_taken_ms,
    ),
]


class Monitoring:
    """``node.monitoring``: readings from home and from devices, alarms, tasks and advice."""

    def __init__(self, node: MonitoringContext) -> None:
        self._node = node
        self._writing = WorkLock()

    # --- readings come in -------------------------------------------------------------------

    @act(
        CARE,
        example="3f2a --pressure 150/95 --sugar '126 mg/dl' --at 07:30",
        words=formatters.saved,
        reads_to="show",
    )
    async def record(
        self,
        patient: Patient,
        *,
        pressure: Annotated[str, Says(help="in mmHg, such as 138/84", limit=40)] = "",
        pulse: Annotated[
            TextOrQuantity,
            Says(help="in beats per minute", limit=40, takes=partial(value_of, "pulse")),
        ] = "",
        sugar: Annotated[
            TextOrQuantity,
            Says(
                help="in mmol/L, unless you add mg/dL or g/L",
                limit=40,
                takes=partial(value_of, "sugar"),
            ),
        ] = "",
        oxygen: Annotated[
            TextOrQuantity,
            Says(help="oxygen saturation, in percent", limit=40, takes=partial(value_of, "oxygen")),
        ] = "",
        weight: Annotated[
            TextOrQuantity,
            Says(
                help="in kg, unless you add a unit such as lb",
                limit=40,
                takes=partial(value_of, "weight"),
            ),
        ] = "",
        temperature: Annotated[
            TextOrQuantity,
            Says(help="in °C, unless you add °F", limit=40, takes=partial(value_of, "temperature")),
        ] = "",
        breaths: Annotated[
            TextOrQuantity,
            Says(help="in breaths per minute", limit=40, takes=partial(value_of, "breaths")),
        ] = "",
        at: TakenAt = None,
        device: Device = "",
        again: Annotated[
            bool, Says(help="record it even if the same reading was corrected or retracted")
        ] = False,
    ) -> ReadingsSaved:
        """Record readings taken at home; the same reading entered twice is saved once."""
        texts = (pressure, pulse, sugar, oxygen, weight, temperature, breaths)
        typed = {each.first: text for each, text in zip(Measure, texts, strict=True)}
        written = RecordBatch(self._node, patient)
        return await self.save(written, patient, [Line(typed, at)], device, again=again)

    @act(CARE, example="3f2a meter.csv", words=formatters.saved, reads_to="show")
    async def upload(
        self,
        patient: Patient,
        table: Annotated[
            str,
            Says(
                help="a CSV or .xlsx table with a date column and columns of readings",
                form="table",
                limit=CHARS_MAX,
            ),
        ],
        *,
        device: Device = "",
        choose: Choose = (),
    ) -> ReadingsSaved:
        """Record the readings in a meter's file; those already recorded are skipped."""
        desk = self._node.desk
        run = begin(desk, "meter", table, choose)
        run.choices.source = patient.hex()
        found, left_out = await desk.by_size(len(table), read_device_file, table, run.choices)
        days = dict[str, tuple[int, int | None]]()
        lines = [Line(e.typed, self._when(e, days), e.note) async for e in desk.paced(found, 100)]
        run.identify([(each.stamp, each.typed) for each in found])
        saved = await self.save(
            RecordBatch(self._node, patient), patient, lines, device, file=run.id, run=run
        )
        return replace(saved, left_out=left_out)

    async def take_back(self, load: Load) -> list[str]:
        """For ``node.tables``: retract a file's readings, so that it can be loaded again."""
        async with self._writing:
            readings = (await self._history(load.patient)).readings
            records = going_with(
                self._node.desk,
                load,
                lambda file: (e.record for e in readings if e.origin.file == file),
            )
            if records:
                await self._retract(load.patient, records, "wrong-file")
        return [say("Lines undone: {0}", len(records))]

    @act(CARE, example="77c0 --reason wrong-patient", does="Withdraw", reads_to="decide")
    async def withdraw(self, reading: Record, *, reason: CareReason) -> Receipt:
        """Withdraw a reading, and all other readings from the same file."""
        patient, history = await self._of_reading(reading)
        files = {each.origin.file for each in history.readings if each.record == reading} - {""}
        if not files:
            raise Invalid("no reading was found in this file", hint="`p2pmed monitoring show`")
        records = [each.record for each in history.readings if each.origin.file in files]
        records.sort(key=lambda each: each == reading)  # last, so that it can be named again
        return await self._retract(patient, records, reason)

    async def _retract(self, patient: bytes, records: Sequence[bytes], reason: str) -> Receipt:
        views = self._node.views
        for at in range(0, len(records), WRITTEN_MAX):
            if len(records) > WRITTEN_MAX:  # the views lose them at once, not each by a search
                views.read_again(patient)
            some = records[at : at + WRITTEN_MAX]
            receipt = await self._node.patients._take_back_all(
                patient, some, reason=reason, certificates=False
            )
            await views.refresh(HOME, patients=())
        return receipt

    def _when(self, line: MeterLine, known: dict[str, tuple[int, int | None]]) -> int:
        """``known`` has the day and the ``_steady_midnight`` of each date that was read already."""
        days, stamp = self._node.desk.days, line.stamp
        if stamp.date not in known:
            day = parse_clinic_date(days, stamp.date, line_named(line.number))
            known[stamp.date] = day, self._steady_midnight(day)
        day, midnight = known[stamp.date]
        if stamp.second == NO_HOUR:
            return self._whole(day)
        if stamp.zone_s is not None:
            return day * DAY_MS + (stamp.second - stamp.zone_s) * 1_000
        if midnight is not None and stamp.second * 1_000 < DAY_MS:
            return midnight + stamp.second * 1_000
        return days.clock_ms(day, stamp.second // 60) + stamp.second % 60 * 1_000

    def _steady_midnight(self, day: int) -> int | None:
        """When a day begins, if it can be a reading's and the clocks are not changed on it."""
        days = self._node.desk.days
        if not 0 < day * DAY_MS <= self._node.desk.now_ms():
            return None
        first, last = days.clock_ms(day, 0), days.clock_ms(day, LAST_MINUTE)
        return first if last - first == LAST_MINUTE * 60_000 else None

    async def save(
        self,
        written: RecordBatch,
        patient: bytes,
        lines: Sequence[Line],
        device: str,
        *,
        again: bool = False,
        file: str = "",
        run: Run | None = None,
    ) -> ReadingsSaved:
        """Write readings together with what ``written`` has already: all or nothing.

        Beyond ``WRITTEN_MAX`` they are written in parts, once every line has passed.
        """
        origin = Origin(device=device, file=file)
        async with self._writing:  # the same file twice at once
            person, history = await self._living(patient), await self._history(patient)
            is_timed = any(each.at_ms is not None for each in lines)
            gone = await self._gone(patient) if is_timed and not again else []
            there = {each.identity: each.record for each in (*gone, *history.readings)}
            dropped = {e.record for e in gone} - {e.record for e in history.readings}
            new, known, parts = list[Taken](), list[bytes](), [written]
            read: Reads = partial(self._observations, patient, history=history, origin=origin)
            if is_preview := run and not run.writes:
                jin = country_of(self._node.desk).weighs_in_jin
                read = Preview(read, history, self._node.desk.now_ms(), jin=jin).read
            for number, line in enumerate(lines, 1):
                for raw, taken in read(line):
                    if (identity := taken.identity) in there and line.at_ms is not None:
                        known.append(there[identity])
                        continue
                    history.learn(taken)
                    there[identity] = b""
                    if new and len(new) % WRITTEN_MAX == 0:
                        parts.append(RecordBatch(self._node, patient))
                    new.append(taken)
                    if raw:
                        parts[-1].add(raw)
                if run and number % WRITTEN_MAX == 0:
                    run.report(number, len(lines), "lines")
                if number % (PREVIEWED_AT_ONCE if is_preview else LINES_AT_ONCE) == 0:
                    await yield_to_loop()
            if not (new or known):
                raise Invalid("no reading was found in this file", hint="give at least one number")
            _refuse_a_missing_unit(new, history)
            if run:
                run.summary = _summary(lines, new, len(known))
            loading = run and run.writing(patient=patient, undo=shared(known))
            async with loading or contextlib.nullcontext():
                receipts = await self._write(patient, parts, len(new), run)
            receipt = receipts[-1] if receipts else self._node.receipt(known[0])
        return ReadingsSaved(
            receipt=receipt,
            saved=len(new),
            doubted=sum(each.doubted for each in new),
            known=len(known),
            taken_back=sum(each in dropped for each in known),
            alarms=await self._judged(person, await self._history(patient)),
        )

    async def _write(
        self, patient: bytes, parts: Sequence[RecordBatch], count: int, run: Run | None
    ) -> list[Receipt]:
        """The view is fed in few parts: each time it judges all of the history."""
        receipts = list[Receipt]()
        for number, each in enumerate(filter(None, parts)):
            receipts += await each.write()
            if number % (1 + count // (WRITTEN_MAX * REFRESHES_MAX)) == 0:
                await self._node.views.refresh(HOME, patients=[patient])
            if run:
                run.report(min(len(receipts), count), count, "records")
        return receipts

    async def _gone(self, patient: bytes) -> list[Taken]:
        """Readings that were corrected or retracted: a meter keeps them, and sends them again."""
        node, state = self._node, self._node.state()
        rows = ((each, record_row(state, each)) for each in node.timelines.names(patient))
        ids = {
            each for each, row in rows if row and (row.retracted or rival_amendments(state, each))
        }
        items = await node.timelines.held_items(patient, person=True, only=ids) if ids else []
        read = [
            (e, await parse_record(e.resource))
            for e in items
            if e.kind == "Observation" and e.resource
        ]
        facts = (
            fact
            for e, members in read
            for fact in facts_of(e.id, members, written_ms=e.recorded_ms, mine=True)
        )
        undone = {each.id for each in loads_at(node.desk, patient) if each.state == "taken-back"}
        return [e for e in facts if isinstance(e, Taken) and e.origin.file not in undone]

    async def foresee(self, patient: bytes | None, lines: Sequence[Line]) -> tuple[bool, bool]:
        """Whether a line would cross a threshold if true, and whether the patient is frail.

        Nothing is written. Without a patient, or a record that opens, the lines may be anybody's.
        """
        history = History(())
        with contextlib.suppress(Denied, NotFound):
            history = await self._history(patient) if patient else history
        made = (e for line in lines for e in self._observations(bytes(16), line, history, Origin()))
        would_alarm = any(history.is_alarming(taken) for _, taken in made)
        return would_alarm, history.is_frail(self._node.desk.days.this_day())

    def _observations(
        self, patient: bytes, line: Line, history: History, origin: Origin, *, sure: bool = False
    ) -> Iterator[tuple[bytes, Taken]]:
        """One with a time that cannot be is dated when it came, and in doubt."""
        now = self._node.desk.now_ms()
        at = self._time(now if line.at_ms is None else line.at_ms)
        age, today = history.age(day_of(at)), history.age(self._node.desk.days.this_day())
        is_misdated = (line.at_ms or 0) > now + AHEAD_MS or (today.is_known and not age.is_known)
        is_reset = not sure and day_of(at) < self._node.desk.days.this_day() - OLDEST_DAYS
        given = ""
        if is_misdated or is_reset or day_of(at) <= 0:
            given, at, age = at, self._time(now), today
        weighed = history.weighed(day_of(at)) if line.typed.get("weight") else None
        origin = replace(origin, note=line.note, time_given=given, to_read=needs_reading(line.note))
        doubted = bool(given) or origin.to_read
        jin = country_of(self._node.desk).weighs_in_jin
        readings = read_typed(line.typed, age, sure=sure, doubted=doubted, weighed=weighed, jin=jin)
        for raw in fhir.observations(
            VisitSubject(patient=patient, visit="", at=at), readings, origin
        ):
            facts = facts_of(b"", parse_json(raw, "record"), written_ms=now, mine=True)
            yield raw, next(each for each in facts if isinstance(each, Taken))

    @act(CARE, example="77c0 '126 mg/dl'", words=formatters.saved, reads_to="show")
    async def correct(
        self, reading: Record, value: Typed = "", *, at: TakenAt = None
    ) -> ReadingsSaved:
        """Replace or confirm a reading's value, its time or both, after asking the patient."""
        patient, history = await self._of_reading(reading)
        # A device may put a pressure and its pulse into one record: the other one is kept.
        parts = [each for each in history.readings if each.record == reading]
        if not parts or not (value.strip() or at is not None):
            raise Invalid("no reading was found in this file", hint="`p2pmed monitoring show`")
        is_pair = bool(re.search(r"\d ?/ ?\d", value))
        old = min(parts, key=lambda e: ((e.measure is Measure.PRESSURE) != is_pair, not e.doubted))
        if old.misdated and at is None:
            raise Invalid(ASK_WHEN, hint="correct the reading's time too, or close the alarm")
        at_ms = (old.at or self._whole(old.day)) if at is None else at
        sure, note = bool(value.strip()) or not old.doubted, old.origin.note
        typed = {old.measure.first: value.strip()} if value.strip() else old.typed
        line = Line(typed, at_ms, "" if old.origin.to_read else note)
        [(raw, taken)] = self._observations(patient, line, history, old.origin, sure=sure)
        if taken.doubted:
            raise Invalid(_question(taken, history) or "a number is needed")
        written = RecordBatch(self._node, patient)
        written.add(raw, instead=reading, reason="asked-again")
        for copy in dict.fromkeys(history.copies.get(reading, ())):  # else it takes its place
            written.withdraw(copy, self._owner(copy), reason="asked-again")
        others = Line({k: v for e in parts if e is not old for k, v in e.typed.items()}, at_ms)
        for raw, _ in self._observations(patient, others, history, old.origin):
            written.add(raw, about=reading)
        receipt = (await written.write())[-1]
        alarms = await self._judged(await self._person(patient), await self._history(patient))
        return ReadingsSaved(receipt=receipt, saved=1, doubted=0, known=0, alarms=alarms)

    # --- alarms and tasks -------------------------------------------------------------------

    @act(CARE, words=formatters.watchlist, reads_to="list")
    async def alarms(self) -> Watchlist:
        """List open alarms, the most urgent first, and readings that are late."""
        node = self._node
        unread = await node.views.refresh(HOME, patience_s=PATIENCE_S)
        await node.visits._agenda.refresh()
        listed = node.views.query(HOME, _LISTED, [node.desk.days.this_day()])
        with reads_to("select"):
            people = await node.visits._people(patient for (patient,) in listed)
        alarms, late = list[HomeAlarm](), list[DueReading]()
        for number, person in enumerate(people.values(), 1):
            history = await self._viewed(person.patient)
            if any(e.mine for e in history.plans) or any(e.mine for e in history.readings):
                alarms += await self._judged(person, history)
                late += (each for each in self._plans(person, history) if each.late)
            if number % AT_ONCE == 0:
                await yield_to_loop()
        await node.visits._people([each.patient for each in alarms] + [e.patient for e in late])
        await node.visits._announce(each.reading.record for each in alarms)
        await node.reader.reading(lines=((each.patient, Category.GENERAL) for each in late))
        alarms.sort(key=lambda each: (*order(each), each.reading.day))
        late.sort(key=lambda each: -each.late)
        reasons = reasons_from(closed=node.views.closed(HOME, ours=True))
        return Watchlist(
            alarms=tuple(alarms), late=tuple(late), unread=unread, incomplete_because=reasons
        )

    @act(ALL_STAFF, words=formatters.alarmed, reads_to="list")
    async def alarmed(self) -> AlarmedPatients:
        """List who has an open alarm, without the readings."""
        with reads_to("select"):
            found = (await self.alarms()).alarms
        await self._node.visits._people(each.patient for each in found)
        await self._node.reader.reading(lines=((each.patient, Category.GENERAL) for each in found))
        reported = (
            AlarmedPatient(patient=e.patient, name=e.name, urgency=e.urgency) for e in found
        )
        return AlarmedPatients(alarms=tuple(reported))

    @act(CARE, example="77c0 called", within=filing_as_chosen, reads_to="decide")
    async def close(
        self,
        reading: Record,
        done: Annotated[Done, Says(help="what was done about the alarm")],
        *,
        note: Annotated[str, Says(help="in your own words", limit=1_000)] = "",
        close: OneOrMore[str] = (),
        leave_open: OneOrMore[str] = (),
    ) -> Receipt:
        """Record what was done about an alarm, which ends it."""
        patient, history = await self._of_reading(reading)
        alarms = history.alarms(self._node.desk.days.this_day())
        covers = [r for e in alarms if e.reading.record == reading for r in e.covers]
        if not covers:
            hint = "a newer reading may have arrived: open the list again"
            raise NotFound("this reading has no open alarm", hint=hint)
        written, about = RecordBatch(self._node, patient), self._now(patient)
        written.add(fhir.closing(about, covers, done, ""), about=reading)
        if note.strip():  # apart: a note that is closed must not keep the alarm open for others
            written.add(fhir.closing(about, [reading], done, note.strip()), about=reading)
        return (await written.write())[0]

    @act(CARE, example="3f2a pressure 7", reads_to="decide")
    async def plan(
        self,
        patient: Patient,
        measure: Annotated[Measure, Says(help="what the patient measures")],
        every: Annotated[int, Says(help="days between readings; 0 ends the plan", limit=366)],
        *,
        until: Annotated[
            Day | None, Says(help="the plan's last day; leave empty for no end")
        ] = None,
    ) -> Receipt:
        """Agree how often a patient measures something; a reading that is late becomes a task."""
        if until is not None and until < self._node.desk.days.this_day():
            raise Invalid.of(
                "until", "that date is in the past", hint="leave it empty for no end date"
            )
        await self._living(patient)
        about, plans = self._now(patient), (await self._history(patient)).plans
        before = [each for each in plans if each.measure is measure and each.mine]
        if every <= 0 and not before:
            raise NotFound("this facility has no such monitoring plan for the patient")
        receipts = []
        for old in before:  # each under its own registration
            owner = self._owner(old.record)
            begun = VisitSubject(patient=owner, visit="", at=day_text(old.since))
            ended = fhir.plan(begun, measure, old.every, about.at[:10], over=True)
            written = RecordBatch(self._node, owner)
            written.add(ended, instead=old.record, reason="plan-ended")
            receipts += await written.write()
        if every > 0:
            written = RecordBatch(self._node, patient)
            written.add(fhir.plan(about, measure, every, day_text(until) if until else ""))
            receipts += await written.write()
        return receipts[-1]

    def _plans(self, person: Person, history: History) -> Iterator[DueReading]:
        """A measurement at a clinic counts as the reading that was due."""
        node, today = self._node, self._node.desk.days.this_day()
        plans = [e for e in history.plans if e.mine and (e.until or today) >= today]
        at_clinics = node.visits._agenda.facts(self._names(person.patient) if plans else ())
        measured = [
            e for facts in at_clinics.values() for e in facts if e.what is DayFactKind.MEASURED
        ]
        for plan in () if history.died else plans:
            days = (e.day for e in measured if e.code == plan.measure.first and e.day <= today)
            due = history.due(plan, max(days, default=0))
            yield DueReading(
                patient=person.patient,
                name=person.name,
                phone=person.phone,
                measure=plan.measure,
                label=plan.measure.label,
                every=plan.every,
                due=day_text(due),
                late=max(0, today - due),
            )

    # --- one patient ------------------------------------------------------------------------

    @act(CARE, example="3f2a", words=formatters.monitored, reads=True, reads_to="show")
    async def show(self, patient: Patient) -> Monitored:
        """Show a patient's readings, the newest first, with trends, alarms and plans."""
        opened = await self._node.charts._open(patient)
        return await self.monitored(patient, opened, await self.history_of(opened))

    async def monitored(self, patient: bytes, opened: OpenedChart, history: History) -> Monitored:
        """As ``show``, of a record that is open already."""
        person = await self._person(patient)
        await self._node.visits._agenda.of(patient)
        desk, size = self._node.desk, len(history.readings) * READING_BYTES
        return Monitored(
            readings=await desk.by_size(size, tuple, map(_reading, reversed(history.readings))),
            trends=await desk.by_size(size, tuple, _trends(history)),
            alarms=await self._judged(person, history),
            plans=tuple(self._plans(person, history)),
            advice=await self.advice_of(opened, history),
        )

    @act(CARE, example="3f2a", words=formatters.advice, reads=True, reads_to="show")
    async def advice(self, patient: Patient) -> Advice:
        """Show advice on food, exercise and sleep for this patient, with its sources."""
        opened = await self._node.charts._open(patient)
        return await self.advice_of(opened, await self.history_of(opened))

    async def advice_of(
        self, opened: OpenedChart, history: History, *, shown: OpenedChart | None = None
    ) -> Advice:
        """The advice for a record that is open already; it tells only what is in ``shown``."""
        alarmed = any(e.topic and e.urgency is not Urgency.SOON for e in history.alarms())
        chart = await self._node.charts._build(opened)
        reported = chart if shown is None else await self._node.charts._build(shown)

        def advised() -> Advice:
            must_ask = alarmed or needs_asking(chart, opened.records)
            lines = tuple(advice_within(chart, reported, alarmed=must_ask))
            return Advice(lines=lines, closed=opened.has_unread, unchecked=unchecked(chart))

        return await in_thread_if_many(len(opened.items), advised)

    async def history_of(self, opened: OpenedChart) -> History:
        """The readings of a record that is open already, and what they are judged by."""
        items = {e.id: e for e in opened.items}
        facts = list(
            facts_of(b"", parse_json(opened.registration, "Patient"), written_ms=0, mine=True)
        )
        async for record, members in self._node.desk.paced(opened.records, 100):
            if members.get("resourceType") != "Patient":
                item = items[record]
                mine = clinic_of(self._node.desk).shares_place(item.author)
                facts += facts_of(record, members, written_ms=item.recorded_ms, mine=mine)
        history = History(facts, await self._node.codes.current())
        history.died |= bool(opened.died)
        return history

    async def _history(self, patient: bytes) -> History:
        await self._node.views.refresh(HOME, patients=self._names(patient))
        ours = "SELECT 1 FROM registration WHERE patient = ? AND ours"
        if self._node.views.query(HOME, ours, [patient]):
            return await self._viewed(patient)
        return await self.history_of(await self._node.charts._open(patient))

    async def _viewed(self, patient: bytes) -> History:
        sql, query = "SELECT fact FROM home_fact WHERE patient = ?", self._node.views.query
        rows = [row for each in self._names(patient) for row in query(HOME, sql, [each])]
        facts = (FACT.decode(raw) for (raw,) in rows)
        catalogue = await self._node.codes.current()
        return await self._node.desk.by_size(len(rows) * READING_BYTES, History, facts, catalogue)

    async def _judged(self, person: Person, history: History) -> tuple[HomeAlarm, ...]:
        desk, size = self._node.desk, len(history.readings) * READING_BYTES
        alarms = partial(_alarms, jin=country_of(desk).weighs_in_jin)
        return await desk.by_size(size, alarms, person, history, desk.days.this_day())

    def _names(self, patient: bytes) -> list[bytes]:
        return list(dict.fromkeys((patient, *self._node.linking.person(patient))))

    def _owner(self, record: bytes) -> bytes:
        entry = self._node.find(record)
        if entry is None or not entry.envelope.subject:
            raise NotFound("this reading has no open alarm", hint="`p2pmed monitoring alarms`")
        return entry.envelope.subject

    async def _of_reading(self, record: bytes) -> tuple[bytes, History]:
        patient = self._owner(record)
        await self._person(patient)
        return patient, await self._history(patient)

    async def _person(self, patient: bytes) -> Person:
        person = (await self._node.visits._people([patient])).get(patient)
        if person is None:
            raise lookups.unreadable(self._node, patient)
        return person

    async def _living(self, patient: bytes) -> Person:
        await self._node.people.must_live(patient)
        return await self._person(patient)

    def _now(self, patient: bytes) -> VisitSubject:
        return VisitSubject(patient=patient, visit="", at=local_time(self._node.desk.now_ms()))

    def _time(self, at_ms: int) -> str:
        """As FHIR writes it; a day that came without an hour stays a day."""
        return local_time(at_ms)[: 10 if isinstance(at_ms, WholeDay) else None]

    def _whole(self, day: int) -> WholeDay:
        return WholeDay(self._node.desk.days.begins_ms(day))


def _with_unit(reading: Taken) -> str:
    """Its text, with a unit that can be translated."""
    number, _, unit = reading.text.partition(" ")
    return say_amount(number, unit, " ") if unit else number


def _summary(lines: Sequence[Line], new: Sequence[Taken], known: int) -> Summary:
    sums = {"new": len(new), "known": known, "doubted": sum(each.doubted for each in new)}
    reported = [say("new readings: {0}; already recorded: {1}; doubtful: {2}", *sums.values())]
    for measure in Measure:
        name = measure.first
        if some := sorted((e for e in new if name in e.values), key=lambda e: e.values[name]):
            ends = join_sentences(" – ", map(_with_unit, (some[0], some[-1])))
            reported.append(say("{0}: {1}", say(measure.label), ends + f" ({len(some)})"))
    first, last = (minute_text(end(each.at_ms or 0 for each in lines))[:10] for end in (min, max))
    rows = (
        (minute_text(e.at) if e.at else day_text(e.day), _with_unit(e), e.origin.note)
        for e in new[:SHOWN]
    )
    return Summary(
        lines=len(lines), first=first, last=last, sums=sums, told=(*reported,), rows=(*rows,)
    )


def _refuse_a_missing_unit(readings: Sequence[Taken], history: History) -> None:
    """Else each line of a file in mg/dL would be an alarm to correct by hand."""
    valueless = [each for each in readings if not each.values]
    for measure in Measure if valueless else ():
        unread = [each for each in valueless if each.measure is measure]
        if len(unread) > max(UNREAD_MAX, sum(each.measure is measure for each in readings) // 2):
            raise Invalid(
                say("{0}: {1}", measure.label, _question(unread[0], history)),
                hint="write each unit in its column’s name, as in Glucose (mg/dL)",
            )


def _reading(each: Taken) -> HomeReading:
    return HomeReading(
        record=each.record,
        measure=each.measure,
        label=each.measure.label,
        text=each.text,
        day=day_text(each.day),
        at=Moment(each.at) if each.at else None,
        doubted=each.doubted,
        device=each.origin.device,
        time_given=each.origin.time_given[:16].replace("T", " "),
        note=each.origin.note,
        from_file=bool(each.origin.file),
    )


def _listed(each: Taken) -> HomeReading:
    """For a list that others may see."""
    note = each.origin.note
    return replace(_reading(each), note=IN_THE_RECORD if is_private(note) else note)


def _question(reading: Taken, history: History, *, jin: bool = False) -> str:
    """Why it is in doubt; mostly what a visit would ask about this number."""
    if reading.text.startswith(tuple("<>≤≥")):
        return say("The meter gave a limit, and no value: measure again")
    age, weighed = history.age(reading.day), history.weighed(reading.day)
    read = read_typed(reading.typed, age, weighed=weighed, jin=jin)
    requested = next((each.question for each in read if each.question), None)
    if requested is None:
        return ASK_WHEN if reading.misdated else ""
    is_pair = re.fullmatch(r"\d+/\d+", requested.typed) and not requested.offers
    return say("{0}? That cannot be right", reading.text) if is_pair else requested.text


def _alarms(person: Person, history: History, today: int, *, jin: bool) -> tuple[HomeAlarm, ...]:
    def told(each: Raised) -> HomeAlarm:
        newest = history.valid(each.reading.measure)[-1:]
        later = [e for e in newest if e.record not in each.covers and e.day > each.reading.day]
        return HomeAlarm(
            patient=person.patient,
            name=person.name,
            phone=person.phone,
            reading=replace(_reading(each.reading), note=""),
            urgency=each.urgency,
            action=each.action,
            source=each.source,
            median=each.median,
            more=len(each.covers) - 1,
            question=_question(each.reading, history, jin=jin) if each.reading.doubted else "",
            notes=tuple(map(_listed, history.noted(each))),
            later=replace(_reading(later[0]), note="") if later else None,
        )

    return tuple(map(told, history.alarms(today)))


def _trends(history: History) -> Iterator[HomeTrend]:
    for measure in Measure:
        if readings := history.valid(measure):
            start = readings[-1].day - TREND_DAYS
            recent = [each for each in readings if each.day > start]
            yield HomeTrend(
                measure=measure,
                label=measure.label,
                until=day_text(readings[-1].day),
                recent=median_text(recent),
                count=len(recent),
                before=median_text([e for e in readings if start - TREND_DAYS < e.day <= start]),
            )
