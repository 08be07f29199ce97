"""The view behind the day's lists: what each record says of visits, plans and calls.

``day_fact`` has each ``DayFact``. Its summary has the days on which a patient may be on a list, so
that a day reads the facts of a few patients, however many there are.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import timedelta
from functools import partial
from hashlib import blake2b
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Denied, NotFound
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.views import OpenedRecord, View, Views
from p2pmed.medical.care.inbox import INBOX
from p2pmed.medical.care.visits import common_diagnoses, own_records
from p2pmed.medical.care.visits.corrections import clashes, rival_corrections
from p2pmed.medical.care.visits.day_lists import barred_refills, due_doses, overdue_births
from p2pmed.medical.care.visits.day_lists.facts import (
    DATED,
    DayFact,
    DayFactKind,
    facts_of,
    has_facts,
    kept,
)
from p2pmed.medical.care.visits.day_lists.lists import (
    LONG_DAYS,
    AwaitedVisit,
    DayList,
    DayListRow,
    awaited_visit,
    expected_for,
    expected_row,
    longest_grace,
    may_have_died,
    open_plans,
    overdue_birth,
    rows_of,
    supplies_end,
)
from p2pmed.medical.care.visits.day_lists.other_supplies import OtherSupplies
from p2pmed.medical.care.visits.day_lists.patient_rows import rows_about
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.patient.chart import OVERDUE_WEEKS
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.refiled_categories import finished_ms, written_ms
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.origins import VISIT_ID_PATTERN
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.answers import Listed
    from p2pmed.medical.care.visits.context import VisitsContext

FAR: Final = 2**31
"""A day after all others."""
AT_ONCE: Final = 8
"""Patients worked out before other tasks get their turn."""
PATIENCE_S: Final = 2.0
_OF_PERSON: Final = frozenset(
    {
        DayFactKind.MEASURED,
        DayFactKind.VISIT,
        DayFactKind.PLANNED,
        DayFactKind.PREGNANCY_ENDED,
    }
)
"""A check-in and its danger signs stay with their registration, whose visit ends them."""
_FACT: Final = msgspec.msgpack.Decoder(DayFact)


class RecordedVisit(Redacted):
    """An index row for a finished visit at this facility: patient, record and day."""

    patient: bytes
    record: bytes
    day: int
    id: str
    """The Encounter's FHIR id."""


def _facts(record: OpenedRecord) -> Iterator[tuple[Any, ...]]:
    yield from common_diagnoses.view_rows(record)
    yield from clashes.view_rows(record)
    yield from overdue_births.view_rows(record)
    yield from barred_refills.view_rows(record)
    yield from due_doses.view_rows(record)
    yield from own_records.view_rows(record)
    if has_facts(record.type):
        for fact in facts_of(
            record.raw,
            record=record.id,
            told=record.written_ms,
            finished=record.finished_ms,
            mine=record.ours or record.taken_over,
        ):
            yield "day_fact", msgspec.msgpack.encode(fact, order="deterministic")
            if fact.what is DayFactKind.VISIT and record.ours:
                name = text_or_empty(parse_json(record.raw, "record").get("id"))
                yield "day_visit", fact.day, name
                if VISIT_ID_PATTERN.fullmatch(name):
                    yield from rival_corrections.view_rows(record, fact.day)


def _days(rows: Mapping[str, Sequence[Any]]) -> Iterator[tuple[Any, ...]]:
    raws = [raw for (raw,) in rows["day_fact"]]
    facts, version = (
        kept([*map(_FACT.decode, raws)]),
        blake2b(b"".join(raws), digest_size=8).digest(),
    )
    planned = sorted({each.day for each in open_plans(facts)})
    yield from (("day_plan", day) for day in planned)
    if any(rows_of(facts, FAR)):
        yield "day_listed", 0, FAR, version
        return
    for day in (each for each in planned if any(rows_of(facts, each + LONG_DAYS))):
        yield "day_listed", day, day + LONG_DAYS, version
    spans = [(e.day, e.day + LONG_DAYS) for e in supplies_end(facts)]
    if spans:
        yield "day_listed", spans[0][0], spans[-1][1], version
    if last := max((fact.day for fact in facts if fact.what in DATED), default=0):
        yield "day_listed", 0, last - 2, version  # until then, it is dated wrongly and ends nothing


DAYS: Final = View(
    name="days",
    version=16,
    tables={
        "day_fact": "fact BLOB",
        "day_listed": "first INT, last INT, version BLOB",
        "day_plan": "day INT",
        "day_visit": "day INT, id TEXT",
        **clashes.TABLES,
        **common_diagnoses.TABLES,
        **rival_corrections.TABLES,
        **overdue_births.TABLES,
        **barred_refills.TABLES,
        **due_doses.TABLES,
        **own_records.TABLES,
    },
    indexes=(
        "day_listed (last, first)",
        "day_plan (day)",
        "day_visit (day)",
        clashes.INDEX,
        common_diagnoses.INDEX,
        rival_corrections.INDEX,
        due_doses.INDEX,
        overdue_births.INDEX,
    ),
    record=_facts,
    summary=_days,
    ours_only=True,
)


def recorded_visits(views: Views, *, since: int = 0, patient: bytes = b"") -> list[RecordedVisit]:
    """List the indexed visits of one patient, or of all patients from the day ``since``.

    Only the visits that the view ``DAYS`` has read so far are found.
    """
    where, value = ("patient = ?", patient) if patient else ("day >= ?", since)
    sql = f"SELECT patient, record, day, id FROM day_visit WHERE {where}"  # noqa: S608
    return [RecordedVisit(*row) for row in views.query(DAYS, sql, (value,))]


def _is_missed_plan(row: DayListRow) -> bool:
    return row.on is DayList.MISSED and not row.ran_out


class Agenda:
    """``node.visits._agenda``: who is on which list, and the facts of one patient."""

    def __init__(self, node: VisitsContext) -> None:
        self._node = node
        self.clashes = clashes.Clashes(node, DAYS)
        self._supplies = OtherSupplies(node)
        self._rows: dict[bytes, tuple[tuple[bytes, int], tuple[DayListRow, ...]]] = {}
        """By patient: the version of the facts and the day, and the rows that follow from them."""

    def forget(self) -> None:
        """Drop the rows that were worked out: the session is over, or something was erased."""
        self._rows.clear()
        self._supplies.forget()
        self.clashes.forget()

    async def refresh(self) -> int:
        """Read what is new; how many patients are left, if that takes long."""
        return await self._node.views.refresh(DAYS, INBOX, patience_s=PATIENCE_S)

    async def _has_all(self, patient: bytes) -> bool:
        """Refresh a patient's rows; whether they hold every fact that opens now."""
        node = self._node
        await node.views.refresh(DAYS, patients=[patient])
        ours = "SELECT 1 FROM registration WHERE patient = ? AND ours"
        is_ours = bool(node.views.query(DAYS, ours, (patient,)))
        return is_ours and not node.opener.opens_more(patient)

    async def awaited(self, names: Sequence[bytes]) -> AwaitedVisit:
        """A person's next planned visit. A future day is read from the index."""
        today = self._node.desk.days.this_day()
        if len(names) == 1 and await self._has_all(names[0]):
            sql = "SELECT ifnull(min(day), 0) FROM day_plan WHERE patient = ?"
            day: int = self._node.views.query(DAYS, sql, names)[0][0]
            if not day or day > today:
                return AwaitedVisit(day)
        return awaited_visit([fact for each in names for fact in await self.of(each)], today)

    async def of(self, patient: bytes) -> tuple[DayFact, ...]:
        """The facts of somebody who is here now: also of a stranger, and those that only a card, an
        emergency or a passphrase opens, which the view does not have.
        """
        node = self._node
        if await self._has_all(patient):
            return self.facts([patient]).get(patient, ())
        with node.sessions.unattended():  # nobody asked to read these
            items = await node.timelines.held_items(patient, purpose=Purpose.UPKEEP)
        facts = list[DayFact]()
        for item in items:
            if item.resource and not (item.retracted or item.superseded or item.refusal):
                reported = written_ms(node, item.id) or item.recorded_ms
                read = partial(
                    facts_of,
                    record=item.id,
                    told=reported,
                    mine=clinic_of(self._node.desk).shares_place(item.author),
                )
                if item.kind == "Encounter":
                    read = partial(read, finished=finished_ms(node, item.id))
                facts += await node.desk.by_size(len(item.resource), read, item.resource)
        return kept(facts, node.desk.days.this_day())

    async def of_person(self, patient: bytes) -> tuple[DayFact, ...]:
        """Return a patient's facts, with measurements, visits and plans of linked registrations."""
        facts, others = await self.of(patient), list[DayFact]()
        for name in linked_pseudonyms(self._node.state(), patient):
            if name != patient:
                with suppress(Denied, NotFound):
                    others += (each for each in await self.of(name) if each.what in _OF_PERSON)
        return kept([*facts, *others], self._node.desk.days.this_day()) if others else facts

    def facts(self, patients: Iterable[bytes]) -> dict[bytes, tuple[DayFact, ...]]:
        """The facts of some patients, as far as they were read; none of those who have none."""
        found: dict[bytes, list[DayFact]] = {patient: [] for patient in patients}
        sql = "SELECT patient, fact FROM day_fact WHERE patient IN ({}) ORDER BY record, rowid"
        for patient, raw in rows_about(self._node.views, DAYS, sql, found):
            found[patient].append(_FACT.decode(raw))
        today = self._node.desk.days.this_day()
        return {patient: kept(facts, today) for patient, facts in found.items() if facts}

    async def rows(self, today: int) -> dict[bytes, tuple[DayListRow, ...]]:
        """Where patients stand today, by patient."""
        ran_out = []
        for number, (patient, version) in enumerate(self._listed(today), 1):
            if any(row.ran_out for row in self._rows_of(patient, version, today)):
                ran_out.append(patient)
            if number % AT_ONCE == 0:
                await yield_to_loop()
        supplied = await self._supplies.of(ran_out)
        # Asked again: a revocation may have come meanwhile.
        found = {who: self._rows_of(who, version, today) for who, version in self._listed(today)}
        self._rows = {patient: self._rows[patient] for patient in found}
        for patient, facts in self.facts([each for each in supplied if each in found]).items():
            found[patient] = tuple(rows_of(kept([*facts, *supplied[patient]], today), today))
        return {patient: self._as_one_person(patient, e, today) for patient, e in found.items()}

    def _as_one_person(
        self, patient: bytes, rows: tuple[DayListRow, ...], today: int
    ) -> tuple[DayListRow, ...]:
        """A visit or a new date under a linked registration ends an appointment too."""
        if not any(map(_is_missed_plan, rows)):
            return rows
        if len(names := linked_pseudonyms(self._node.state(), patient)) == 1:
            return rows
        facts = self.facts(names)
        own = {each.record for each in facts.get(patient, ())}
        merged = rows_of(kept([e for some in facts.values() for e in some], today), today)
        missed = (each for each in merged if _is_missed_plan(each) and each.record in own)
        return (*(each for each in rows if not _is_missed_plan(each)), *missed)

    def _listed(self, today: int) -> list[tuple[bytes, bytes]]:
        sql = "SELECT DISTINCT patient, version FROM day_listed WHERE last >= ?1 AND first <= ?1"
        return sorted(self._node.views.query(DAYS, sql, (today,)))

    def _rows_of(self, patient: bytes, version: bytes, today: int) -> tuple[DayListRow, ...]:
        held = self._rows.get(patient)
        if held is None or held[0] != (version, today):
            facts = self.facts([patient]).get(patient, ())
            held = self._rows[patient] = (version, today), tuple(rows_of(facts, today))
        return held[1]

    async def overdue_births(self, today: int) -> dict[bytes, DayListRow]:
        """Build worklist rows for the women who are 41 or more weeks pregnant, by patient."""
        node, found = self._node, dict[bytes, DayListRow]()
        span = overdue_births.last_periods(DAY_ZERO + timedelta(today))
        for patient, record in node.views.query(DAYS, overdue_births.CANDIDATES, span):
            with suppress(Denied, NotFound), reads_to("select"):
                pregnancy = (await node.charts.read(patient)).pregnancy
                if pregnancy.is_overdue and pregnancy.begun and pregnancy.due:
                    since = (pregnancy.begun - DAY_ZERO).days + 7 * OVERDUE_WEEKS
                    reported, day = node.desk.days.begins_ms(since), (pregnancy.due - DAY_ZERO).days
                    due = DayFact(
                        what=DayFactKind.PLANNED,
                        record=record,
                        day=day,
                        told=reported,
                        urgent=True,
                    )
                    if row := overdue_birth(due, self.facts([patient]).get(patient, ()), today):
                        found[patient] = row
        return found

    def changed_apart(self, today: int) -> list[tuple[bytes, DayListRow]]:
        """List the recent visits that two devices edited concurrently, each with its patient."""
        node = self._node
        since = node.desk.days.begins_ms(today - rival_corrections.WATCHED_DAYS)
        found = node.views.query(DAYS, rival_corrections.CANDIDATES, (since,))
        return [
            (patient, DayListRow(on=DayList.APART, record=record, day=day))
            for patient, record, day, versions in found
            if versions > 1 or rival_corrections.is_withdrawn_apart(node.state(), record)
        ]

    def newest_diagnoses(self) -> list[tuple[Any, ...]]:
        """List this clinic's latest diagnoses with the patients' ages, as indexed so far."""
        return self._node.views.query(DAYS, common_diagnoses.NEWEST)

    async def still_expected(self, today: int) -> dict[bytes, DayListRow]:
        """Who should come by today and is not overdue, or agreed to come. Call ``rows`` first."""
        found = {who: row for who, (_, rows) in self._rows.items() for row in rows if row.agreed}
        sql = "SELECT patient FROM day_plan WHERE day BETWEEN ? AND ? ORDER BY patient"
        planned = self._node.views.query(DAYS, sql, (today - longest_grace(), today))
        async for (patient,) in self._node.desk.paced(planned, AT_ONCE):
            if row := expected_row(self.facts([patient]).get(patient, ()), today):
                found[patient] = row
        due = await due_doses.rows(self._node, DAYS, today)
        dead = {who for who, facts in self.facts(due).items() if may_have_died(facts)}
        return {who: row for who, row in due.items() if who not in dead} | found

    async def is_first(self, patient: bytes, dangers: Sequence[str]) -> bool:
        """Whether one of these danger signs puts a patient first, and not only next."""
        facts = await self.of(patient) if dangers else ()
        return any(
            e.what is DayFactKind.DANGER and e.code == "first" and e.said in dangers for e in facts
        )

    def in_queue(self, waiting: Iterable[Listed]) -> set[bytes]:
        """Those of the waiting list who have checked in; the others stand there for an alarm."""
        rows = {each.patient: each.record for each in waiting}
        return {
            patient
            for patient, facts in self.facts(rows).items()
            if any(e.what is DayFactKind.ARRIVED and e.record == rows[patient] for e in facts)
        }

    def is_seen(self, patient: bytes, flag: bytes) -> bool:
        """Whether ``flag`` is a danger sign whose visit is saved."""
        facts = self.facts([patient]).get(patient, ())
        visits = {each.visit for each in facts if each.what is DayFactKind.VISIT and each.visit}
        return any(each.record == flag and each.visit in visits for each in facts)

    def expected(self, day: int) -> dict[bytes, str]:
        """Who is to come on a day, and why."""
        planned = self._node.views.query(DAYS, "SELECT patient FROM day_plan WHERE day = ?", (day,))
        facts = self.facts(sorted(patient for (patient,) in planned))
        why = {patient: expected_for(each, day) for patient, each in facts.items()}
        return {patient: text for patient, text in why.items() if text is not None}
