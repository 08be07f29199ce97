"""Opens the records that are queued, once for all views, and stores what their mappings yield.

Only what opens by the device's own lasting permission is read: nothing that needs a card, an
emergency or a patient's passphrase. One ``audit.search`` announces a whole batch. A patient who
changes while being read stays in the queue. Each stage is done for many patients before the next
begins, so that its code stays in the processor's caches.

What a hospital wrote under a referral's key is a record like the others: ``referral_records.py``.

A view with ``fill`` reads and inserts for itself, within the batch's announcement. It is given the
node, the patient, the records that are queued (``None``: all) and a ``pause``, which it must await
after whatever else it awaits: that stops it if the patient has changed. That of a view ``of_chart``
returns the first day on which its rows may be outdated, if there is one.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Awaitable, Callable, Collection, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import Denied, InvalidTransaction, NotFound
from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.ledger.partly import Reach, skipping_unreachable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.display.stored_summary import is_directory
from p2pmed.medical.record.access.bodies import open_all
from p2pmed.medical.record.access.closed_places import is_at, is_taken_over
from p2pmed.medical.record.access.copies import source_of
from p2pmed.medical.record.access.people import Life
from p2pmed.medical.record.access.pieces import is_erased
from p2pmed.medical.record.access.refiled_categories import finished_ms, original_of, written_ms
from p2pmed.medical.record.access.returned_records import RESULT_RETURN_TYPE
from p2pmed.medical.record.erasure_rules import is_erased as is_wholly_erased
from p2pmed.medical.record.keys.keyring import Category, KeyRing
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.person import put_together, versions_of
from p2pmed.medical.record.records import first_record_version, record_row
from p2pmed.medical.record.referrals import results_of
from p2pmed.medical.record.timeline import rival_amendments
from p2pmed.medical.runtime.views.log_follower import Follower, is_ours, permission
from p2pmed.medical.runtime.views.referral_records import open_referral_records
from p2pmed.mesh.departures import is_beyond_point
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.access_context import Viewed

log = logging.getLogger("p2pmed.node")

RECORDS: Final = frozenset({"record.add", "record.amend"})
_WRITTEN: Final = RECORDS | {RESULT_RETURN_TYPE}
PATIENTS_MAX: Final = 192
"""In one batch: their keys stay in the opener's cache, beside those of the day's patients."""
RECORDS_MAX: Final = 1_024
"""In one batch, except that a patient is never divided."""
MUCH: Final = 256
"""Records; a smaller batch is committed by whoever asked for it."""
_LEAVERS_TASK: Final = "p2pmed/unheard-task"
"""A ``Task`` ends an alarm or marks a result as seen, which a laptop that has left cannot do."""
EARLIER_MAX: Final = 16
"""Earlier states of a registration that a view is given."""
OPENED_AT_ONCE: Final = 32
COMMITTED_AT_ONCE: Final = 96
"""Patients: each changes about seven pages, which a commit encrypts on the loop."""
FILLED_AT_ONCE: Final = 32
"""The same for views with ``fill``, which have more indexes."""
SLICE_S: Final = 0.01
Mapped: TypeAlias = tuple[Mapping[tuple[bytes, str], list[Row]], Sequence[Entry]]
"""A view's rows by record and category, and the records that are closed to it."""


class _Changed(Exception):
    """The patient changed while being read."""


@dataclass(slots=True, repr=False)
class _Plan:
    """What is to be read of one patient."""

    patient: bytes
    queued: dict[View, set[bytes]]
    """Records by view; the empty id stands for all."""
    ours: bool = False
    left_by: frozenset[str] = frozenset()
    """The places that have closed, if one of them left the patient to this device."""
    permission: tuple[bytes, int | None] | None = None
    """``None`` for a patient who is erased or unknown: no row is kept."""
    wanted: dict[View, set[bytes]] = field(default_factory=dict)
    """``queued``, without the views that leave this patient out."""
    registration: Entry | None = None
    candidates: list[Entry] = field(default_factory=list)
    """The records that are queued."""
    ring: KeyRing | None = None
    life: Life = ()
    standing: list[Entry] = field(default_factory=list)
    """The registration and the records that any of the views wants."""
    readable: list[tuple[Category, Entry]] = field(default_factory=list)
    categories: dict[bytes, Category] = field(default_factory=dict)
    """Of the records whose category this device can tell."""
    source: bytes = b""
    """``OpenedRecord.source``."""
    death: Entry | None = None
    """The entry that recorded her death."""
    lacking: bytes = b""
    """The place of an entry of hers that is out of reach."""

    def wants(self, view: View, entry: Entry) -> bool:
        records, category = self.queued[view], self.categories.get(entry.id)
        if (view.ours_only and not self.ours) or not (b"" in records or entry.id in records):
            return False
        if entry.kind not in _WRITTEN or view.categories is None:
            return True
        return bool(view.categories) and (category is None or category in view.categories)


class Batch:
    """Reads some patients for some views."""

    def __init__(
        self,
        node: Viewed,
        follower: Follower,
        views: Collection[View],
        give_way: Callable[[], Awaitable[None]],
        waiting: Callable[[], contextlib.AbstractContextManager[None]] = contextlib.nullcontext,
    ) -> None:
        self._give_way, self._waiting = give_way, waiting
        self._node, self._follower, self._views = node, follower, {e.name: e for e in views}
        self._of_these = f"view IN ({', '.join('?' * len(self._views))}) AND patient = ?"
        self._store = follower.store
        self._changed: set[bytes] = set()
        self._paused = time.monotonic()
        self._reach: Reach | None = None

    async def read(self, patients: Iterable[bytes]) -> int:
        """Read the first of ``patients``, as many as fit; how many records that were.

        Raises ``Locked``; may be cancelled.
        """
        node, plans, size = self._node, list[_Plan](), 0
        self._follower.watching.append(self._changed)
        try:
            with node.sessions.unattended(), node.opener.lasting():
                for patient in patients:
                    with skipping_unreachable() as reach:
                        plans.append(await self._plan(patient))
                    plans[-1].lacking = reach.place
                    size += len(plans[-1].candidates) + 1
                    if size >= RECORDS_MAX or len(plans) == PATIENTS_MAX:
                        break
                for stage in (self._find_keys, self._choose_all):
                    for plan in filter(lambda plan: plan.wanted, plans):
                        await self._pause()
                        with skipping_unreachable() as reach:
                            await stage(plan)
                        plan.lacking = reach.place or plan.lacking
                with skipping_unreachable() as self._reach:
                    await self._feed_all(plans, is_much=size > MUCH)
            return size
        finally:
            self._follower.watching[:] = [
                each for each in self._follower.watching if each is not self._changed
            ]
            for plan in plans:
                node.opener.bodies.drop(entry.id for entry in plan.standing)
                node.opener.bodies.drop(entry.id for _, entry in plan.life)
                node.opener.release(plan.patient, drop=len(plans) > OPENED_AT_ONCE)

    async def _pause(self) -> None:
        """Let other tasks run if the slice is used up. Raises ``Locked``."""
        if time.monotonic() - self._paused > SLICE_S:
            await self._give_way()
            await self._follower.catch_up()
            self._paused = time.monotonic()

    # --- choosing -----------------------------------------------------------------------------

    async def _feed_all(self, plans: list[_Plan], *, is_much: bool) -> None:
        readable = [(plan.ring, plan.readable) for plan in plans if plan.ring is not None]
        async with self._node.reader.to_index(readable, self._pause):
            for at in range(0, len(plans), COMMITTED_AT_ONCE):
                await self._feed(plans[at : at + COMMITTED_AT_ONCE])
                if is_much:
                    await self._follower.commit_much(fold=at + COMMITTED_AT_ONCE >= len(plans))

    async def _plan(self, patient: bytes) -> _Plan:
        await self._node.desk.find_parts(patient)
        await self._pause()
        node, state = self._node, self._node.state()
        queued: dict[View, set[bytes]] = {}
        sql = f"SELECT view, record FROM queued WHERE {self._of_these}"
        for name, record in self._store.sql.execute(sql, (*self._views, patient)):
            queued.setdefault(self._views[name], set()).add(record)
        plan, row = _Plan(patient, queued), patient_row(state, patient)
        if row is None or is_wholly_erased(state, patient):
            return plan
        if any(b"" in records for records in queued.values()):
            next(self._follower.logs.about(patient), None)  # found so, it needs no look-up by id
        plan.permission, plan.registration = permission(node, patient), node.find(row.entry)
        if is_taken_over(state, node.opener, patient, closed := self._follower.closed_places):
            plan.left_by = closed
        plan.ours = bool(plan.left_by) or await self._is_ours(patient, plan.registration)
        plan.wanted = {view: ids for view, ids in queued.items() if plan.ours or not view.ours_only}
        for entry in self._candidates(patient, plan.wanted):
            if entry.kind in RECORDS:
                plan.candidates.append(entry)
            await self._pause()
        return plan

    async def _find_keys(self, plan: _Plan) -> None:
        plan.ring = KeyRing(plan.patient)
        with contextlib.suppress(Denied, NotFound):
            plan.ring = self._node.opener.ring(plan.patient)

    async def _choose_all(self, plan: _Plan) -> None:
        assert plan.ring is not None
        if plan.registration and any(b"" in records for records in plan.wanted.values()):
            plan.life = self._node.people.versions(plan.patient)
            plan.standing.append(plan.registration)
            for _, entry in plan.life:
                self._choose(plan, entry, plan.ring, is_person=True)
        has_history = any(view.fill for view in plan.wanted)
        for entry in plan.candidates:
            if has_history or self._stands(entry):
                self._choose(plan, entry, plan.ring)
            await self._pause()

    async def _is_ours(self, patient: bytes, registration: Entry | None) -> bool:
        known = self._store.one("SELECT ours FROM registration WHERE patient = ?", patient)
        if known is not None or (registration and is_ours(self._node, registration)):
            return bool(known != 0)
        for entry in self._follower.logs.about(patient):
            if entry.kind in _WRITTEN and is_ours(self._node, entry):
                return True
            await self._pause()
        return False

    def _candidates(self, patient: bytes, wanted: Mapping[View, set[bytes]]) -> Iterable[Entry]:
        names = {name for view, some in wanted.items() if view.categories != () for name in some}
        if b"" in names:
            return self._node.desk.about(patient)
        return filter(None, map(self._node.find, sorted(names)))

    def _stands(self, entry: Entry) -> bool:
        state = self._node.state()
        row = record_row(state, entry.id)
        if (
            row is None
            or row.retracted
            or (row.superseded_by and rival_amendments(state, entry.id))
        ):
            return False
        return not self._node.people.is_about(entry) and not is_erased(self._node.desk, entry)

    def _choose(self, plan: _Plan, entry: Entry, ring: KeyRing, *, is_person: bool = False) -> None:
        opener = self._node.opener
        opener.bodies.keep(entry)
        category = opener.category_of(entry, ring)
        if category is not None:
            plan.categories[entry.id] = category
        if not is_person:
            if not any(plan.wants(view, entry) for view in plan.queued):
                opener.bodies.drop([entry.id])
                return
            plan.standing.append(entry)
        if category is not None or opener.lent_records.is_lent_directly(entry):
            plan.readable.append((category or Category.GENERAL, entry))

    # --- opening and storing ------------------------------------------------------------------

    async def _feed(self, plans: Sequence[_Plan]) -> None:
        if any(view.fill for view in self._views.values()):
            for number, plan in enumerate(plans, 1):
                await self._pause()
                await self._fill(plan)
                if number % FILLED_AT_ONCE == 0:
                    self._follower.commit()
            return
        opened = [await self._open(plan) for plan in plans]
        mapped: list[dict[View, Mapped]] = [{} for _ in plans]
        for view in self._views.values():
            for plan, records, rows in zip(plans, opened, mapped, strict=True):
                if view in plan.queued:
                    rows[view] = await self._map(plan, view, records)
        for plan, rows in zip(plans, mapped, strict=True):
            await self._pause()
            self._follower.follow()
            if plan.patient not in self._changed:
                self._write(plan, rows)

    async def _open(self, plan: _Plan) -> dict[bytes, OpenedRecord]:
        await self._pause()
        entries, opened = [entry for _, entry in plan.readable], dict[bytes, tuple[str, bytes]]()
        for at in range(0, len(entries), OPENED_AT_ONCE):
            next_ones = entries[at : at + OPENED_AT_ONCE]
            some = await open_all(self._node.opener, plan.patient, next_ones)
            opened |= {name: found[:2] for name, found in some.items()}
            await self._pause()
        earlier: list[tuple[int, bytes]] = []
        if plan.life:
            people = {name: raw for name, (kind, raw) in opened.items() if kind == "Patient"}
            plan.source, details = self._source(plan, people), None
            with contextlib.suppress(
                InvalidTransaction, AttributeError, TypeError, ValueError
            ):  # no Patient
                versions = [(version, people.get(version.id)) for version, _ in plan.life]
                size = sum(map(len, people.values()))
                details = await in_thread_if_large(size, put_together, versions)
                earlier = [
                    (plan.life[count - 1][1].envelope.hlc >> 16, before)
                    for count in range(1, len(versions))[-EARLIER_MAX:]
                    if (before := await in_thread_if_large(size, put_together, versions[:count]))
                ]
                details = await self._with_death(plan, details, people)
            opened.pop(plan.standing[0].id, None)
            opened |= {plan.standing[0].id: ("Patient", details)} if details else {}
        records = {
            entry.id: self._record(plan, entry, *opened[entry.id], earlier)
            for entry in plan.standing
            if entry.id in opened
        }
        return self._with_death_source(plan, records) | await self._open_results(plan)

    def _with_death_source(
        self, plan: _Plan, records: dict[bytes, OpenedRecord]
    ) -> dict[bytes, OpenedRecord]:
        """Let her registration say when and where her death was recorded."""
        if plan.death and plan.registration and (person := records.get(plan.registration.id)):
            is_left_to_us = is_at(self._node.state(), plan.death.author, plan.left_by)
            records[person.id] = replace(
                person,
                death_ms=plan.death.envelope.hlc >> 16,
                is_death_ours=is_left_to_us or is_ours(self._node, plan.death),
            )
        return records

    async def _with_death(
        self, plan: _Plan, details: bytes | None, versions: Mapping[bytes, bytes]
    ) -> bytes | None:
        """Add a death under a referral to her details, and note which entry recorded hers."""
        people = self._node.people
        details = await people.with_reported_death(plan.patient, details)
        if details and b'"deceased' in details:
            plan.death = await people.reported_deaths.source(plan.patient, versions)
        return details

    async def _open_results(self, plan: _Plan) -> dict[bytes, OpenedRecord]:
        """Add the records under a referral's key to the plan; a new one queues all of a patient."""
        node = self._node
        is_wanted = any(b"" in ids and view.categories != () for view, ids in plan.wanted.items())
        if not is_wanted or not results_of(node.state(), plan.patient):
            return {}
        records = dict[bytes, OpenedRecord]()
        for entry, found in await open_referral_records(node, plan.patient):
            plan.standing.append(entry)
            if found is not None:
                plan.categories[entry.id] = found.category
                record = self._record(plan, entry, found.type, found.raw, ())
                records[entry.id] = found.as_version(record)
        return records

    def _source(self, plan: _Plan, opened: Container[bytes]) -> bytes:
        """Empty unless every version of the registration opened, by keys of one category."""
        assert plan.ring is not None
        ids = [each.id for each in versions_of(self._node.state(), plan.standing[0].id)]
        category = plan.categories.get(ids[0])
        keys = [key for key in plan.ring if key.category is category and key.key]
        if keys and all(each in opened and plan.categories.get(each) is category for each in ids):
            with contextlib.suppress(Denied, NotFound):  # erased meanwhile
                return source_of(self._node, ids, keys[-1])
        return b""

    async def _fill(self, plan: _Plan) -> None:
        async def pause() -> None:
            await self._pause()
            self._follower.follow()
            if plan.patient in self._changed:
                raise _Changed

        # A fill begins by deleting the patient's rows, so two of them must never overlap.
        filling = self._follower.filling
        while other := filling.get(plan.patient):
            with self._waiting():
                await other.wait()
        filling[plan.patient] = asyncio.Event()
        try:
            for view, records in plan.queued.items() if plan.permission else ():
                assert view.fill is not None, "views that fill are read apart from the others"
                await pause()
                if view.categories != ():  # first, or an entry that comes meanwhile is missed
                    self._follower.charts.watch_names(plan.patient)
                today, queued = self._node.desk.days.this_day(), None if b"" in records else records
                until = await view.fill(self._node, plan.patient, queued, pause)
                if view.of_chart:
                    self._follower.charts.note_days(view.name, plan.patient, today, until)
            await pause()
            self._write(plan, dict.fromkeys(plan.queued, ({}, ())))
        except _Changed:
            pass
        finally:
            filling.pop(plan.patient).set()

    def _unless_leavers_task(self, entry: Entry, kind: str, raw: bytes) -> tuple[str, bytes]:
        is_leavers = kind == "Task" and is_beyond_point(self._node.state(), entry)
        return (_LEAVERS_TASK, b"{}") if is_leavers else (kind, raw)

    def _record(
        self, plan: _Plan, entry: Entry, kind: str, raw: bytes, earlier: Sequence[tuple[int, bytes]]
    ) -> OpenedRecord:
        kind, raw = self._unless_leavers_task(entry, kind, raw)
        is_amendment = entry.kind == "record.amend"
        history = plan.life if entry is plan.registration else ()
        original = original_of(self._node, entry) if is_amendment else entry
        first = first_record_version(self._node.state(), entry.id) if is_amendment else entry.id
        begun = (is_amendment and self._node.find(first)) or original
        return OpenedRecord(
            id=entry.id,
            first=first,
            patient=plan.patient,
            type=kind,
            raw=raw,
            category=plan.categories.get(entry.id, Category.GENERAL).value,
            author=entry.author,
            written_ms=(is_amendment and written_ms(self._node, entry.id))
            or entry.envelope.hlc >> 16,
            finished_ms=finished_ms(self._node, entry.id)
            if is_amendment and kind == "Encounter"
            else 0,
            ours=is_ours(self._node, entry),
            taken_over=is_at(self._node.state(), entry.author, plan.left_by),
            corrected_ms=max((each.envelope.hlc >> 16 for _, each in history), default=0),
            earlier=tuple(earlier) if history else (),
            source=plan.source if history else b"",
            original=original.id,
            writer=original.author + original.envelope.actor,
            first_writer=begun.author + begun.envelope.actor,
        )

    async def _map(self, plan: _Plan, view: View, records: Mapping[bytes, OpenedRecord]) -> Mapped:
        await self._pause()
        wanted = [entry for entry in plan.standing if plan.wants(view, entry)]
        closed = [entry for entry in wanted if entry.id not in records]
        given = [
            (entry, record)
            for entry in wanted
            if (record := records.get(entry.id))
            if record.type != "Patient"
            or (entry.kind not in _WRITTEN and not is_directory(record.raw))
        ]
        rows: dict[tuple[bytes, str], list[Row]] = {}
        if view.patient is not None and given:
            ordered = sorted(given, key=lambda pair: (pair[0].envelope.hlc, pair[0].id))
            size, all_of = max(len(each.raw) for _, each in given), [each for _, each in ordered]
            found = await in_thread_if_large(size, _tried, view, view.patient, all_of)
            return ({}, wanted) if found is None else ({(b"", ""): found}, closed)
        for entry, record in given:
            assert view.record is not None
            if (
                found := await in_thread_if_large(
                    len(record.raw), _tried, view, view.record, record
                )
            ) is None:
                closed.append(entry)
            elif found:
                rows[record.id, record.category] = found
            await self._pause()
        return rows, closed

    def _write(self, plan: _Plan, mapped: Mapping[View, Mapped]) -> None:
        store, patient = self._store, plan.patient
        for others in self._follower.watching:
            others.add(patient)
        if plan.permission is None:
            self._follower.delete(patient)
            return
        is_first = self._follower.register(patient, plan.ours, *plan.permission)
        for view, (rows, closed) in mapped.items():
            mine = view.name, patient
            self._note_missing(plan, view)
            if is_first:
                pass
            elif b"" in plan.queued[view] and not view.fill:
                store.sql.execute("DELETE FROM closed WHERE view = ? AND patient = ?", mine)
                store.delete(view.name, "patient = ?", (patient,))
            elif view.summary:
                store.delete(view.name, "patient = ? AND record = x''", (patient,))
                gone = "DELETE FROM closed WHERE view = ? AND patient = ? AND record = x''"
                store.sql.execute(gone, mine)
            store.insert_all(view, (((patient, *source), some) for source, some in rows.items()))
            for entry in closed:
                row = *mine, entry.id, self._first_written_ms(entry), is_ours(self._node, entry)
                store.sql.execute("INSERT OR IGNORE INTO closed VALUES (?, ?, ?, ?, ?)", row)
            if view.summary:
                self._summarise(view, view.summary, patient)
        store.sql.execute(f"DELETE FROM queued WHERE {self._of_these}", (*self._views, patient))

    def _first_written_ms(self, entry: Entry) -> int:
        """A correction does not move a record to the month in which it is made."""
        if entry.kind == "record.amend":
            entry = self._node.find(first_record_version(self._node.state(), entry.id)) or entry
        return entry.envelope.hlc >> 16

    def _note_missing(self, plan: _Plan, view: View) -> None:
        """Remember that a patient's rows were made without an entry that is out of reach."""
        if place := plan.lacking or (self._reach and self._reach.place):
            is_whole = view.categories == () and not view.ours_only  # no registration goes
            row = place, "" if is_whole else view.name, plan.patient
            self._store.sql.execute("INSERT OR IGNORE INTO lacking VALUES (?, ?, ?)", row)

    def _summarise(self, view: View, summary: Callable[[Any], Iterable[Row]], who: bytes) -> None:
        sql = "SELECT * FROM {} WHERE patient = ? ORDER BY record, rowid"
        own = {
            table: [row[3:] for row in self._store.sql.execute(sql.format(table), (who,))]
            for table in view.tables
        }
        if any(own.values()):
            rows = _tried(view, summary, own)
            self._store.insert(view, (who, b"", ""), rows or ())
            closed = "INSERT OR IGNORE INTO closed VALUES (?, ?, x'', 0, 1)"
            self._store.sql.executemany(closed, [(view.name, who)] if rows is None else [])


def _must_be_storable(view: View, row: Row) -> None:
    """Raises for a value that SQLite would refuse, such as half of a surrogate pair."""
    if row[0] not in view.tables:
        raise KeyError
    for value in row:
        if isinstance(value, str):
            value.encode()
        elif isinstance(value, int):
            value.to_bytes(8, signed=True)
        elif not isinstance(value, bytes | float | None):
            raise TypeError


def _tried(view: View, mapping: Callable[[Any], Iterable[Row]], given: Any) -> list[Row] | None:
    """What a mapping yields; ``None`` if it fails, so that one odd record stops no other."""
    try:
        rows = list(mapping(given))
        for row in rows:
            _must_be_storable(view, row)
        return rows
    except Exception as error:
        log.error("the view %s could not map a record: %s", view.name, type(error).__name__)
        return None
