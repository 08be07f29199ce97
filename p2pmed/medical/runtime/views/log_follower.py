"""Follows the logs for the views of records: deletes what no longer holds, and queues what is new.

Nothing is decrypted here, so it is quick, and it runs before every answer.

======================================================  =========================================
what happens                                            what is deleted and queued
======================================================  =========================================
a record is added                                       it is queued
a record is amended, withdrawn or sealed again          all its versions
a record is written under a referral                    the patient is queued
a registration is corrected; something is erased        the patient
this device's permission changes, begins or ends        the patient
keys are changed because another reader has left        the patient, within five minutes
anything else is written about or for a patient         the patient, in the views with ``fill``
anything happens to a linked registration               the patient, in the views of charts
a no, or its lifting, reaches her through a link        the patient
her standings change by the date; new clinical tables   the same, and all patients
a verdict changes; an entry is pruned, or comes late    the patient
the facility gets another key                           patients with closed records
a place closes, or opens again                          patients for whom it wrote a grant
the device changes its facility, or its ledger          everything
the logs are not those that were followed               everything
======================================================  =========================================
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from hashlib import blake2b
from itertools import islice
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Locked, OutOfReach
from p2pmed.functions.views import View
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.backlog import Backlog
from p2pmed.ledger.logs import REVISED
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.patient.chart.record_status import CLINICAL_TABLES
from p2pmed.medical.record.access.closed_places import closed_places, granted_at
from p2pmed.medical.record.access.grant_times import grant_times
from p2pmed.medical.record.access.guests import past_days
from p2pmed.medical.record.access.returned_records import RESULT_RETURN_TYPE
from p2pmed.medical.record.category_changes import REFILE
from p2pmed.medical.record.consent import EPOCH_KEY_TABLE, READER_LEFT
from p2pmed.medical.record.keys.fresh_secrets import secret_entries
from p2pmed.medical.record.keys.lost_keys import granted_to, lost_keys
from p2pmed.medical.record.links import linked_pseudonyms, links_of
from p2pmed.medical.record.patients import PATIENT_TABLE, patient_row
from p2pmed.medical.record.records import all_record_versions, first_record_version, record_row
from p2pmed.medical.record.referrals import RESULTS
from p2pmed.medical.record.traits import InViews
from p2pmed.medical.record.unlinkable_notes import RECORD_NOTE_TYPE
from p2pmed.medical.runtime.views import chart_sources
from p2pmed.medical.runtime.views.store import Store
from p2pmed.mesh.colleagues import facility_places, is_at_facility
from p2pmed.mesh.departures import CHANGES, points
from p2pmed.mesh.membership import member
from p2pmed.world import Space, rows_under

if TYPE_CHECKING:
    from p2pmed.medical.access_context import Viewed

CREATE_MISSING: Final = """CREATE TABLE IF NOT EXISTS lacking (place BLOB, view TEXT, patient BLOB,
    PRIMARY KEY (place, view, patient)) WITHOUT ROWID"""
"""Patients who were read while the entry at ``place`` was out of reach. 0.3.0 has no such table."""
ADDED_LATER: Final = (CREATE_MISSING, *chart_sources.SCHEMA)
SCHEMA: Final = (
    *ADDED_LATER,
    """CREATE TABLE registration (patient BLOB PRIMARY KEY, person BLOB, ours INT,
        permission BLOB, until INT) WITHOUT ROWID""",
    "CREATE INDEX registration_person ON registration (person)",
    "CREATE INDEX registration_until ON registration (until) WHERE until IS NOT NULL",
    """CREATE TABLE closed (view TEXT, patient BLOB, record BLOB, written_ms INT, ours INT,
        PRIMARY KEY (view, patient, record)) WITHOUT ROWID""",
    """CREATE TABLE queued (view TEXT, patient BLOB, record BLOB,
        PRIMARY KEY (view, patient, record)) WITHOUT ROWID""",
    "CREATE TABLE followed (log BLOB PRIMARY KEY, next INT, last BLOB, final INT) WITHOUT ROWID",
    "CREATE TABLE unsettled (entry BLOB PRIMARY KEY, patient BLOB) WITHOUT ROWID",
)
"""``until``: when the permission next changes by itself. ``queued``: an empty ``record`` means all.
``unsettled``: entries that are provisionally refused, or came ahead of their log."""
COLUMNS: Final = ("patient", "record", "category")

VERSIONS: Final = frozenset({"record.add", "record.amend", "record.retract", "record.reseal"})
LINKS: Final = frozenset({"patient.link", "patient.unlink"})
STEP: Final = 64
"""Entries or patients in one step: a few milliseconds."""
LISTED: Final = 256
"""A new view lists the patients in so many steps, by the first byte of their pseudonyms."""
REST_S: Final = 0.002
"""Long enough for tasks that wait for a timer or a socket; ``sleep(0)`` only wakes them."""
RENEWAL_MS: Final = 5 * 60_000
"""How long rows may keep the old key, under which their readings are audited."""
NEVER: Final = 2**62
QUEUE_ALL: Final = "INSERT OR IGNORE INTO queued VALUES (?, ?, x'')"


class Follower:
    """Keeps a ``Store`` of records in step with one replica's logs."""

    def __init__(self, node: Viewed, store: Store) -> None:
        self._node, self.store = node, store
        self.logs = node.desk.logs
        self.charts = chart_sources.ChartSources(node, store)
        self.watching: list[set[bytes]] = []
        """Each set is told the patients whose rows or queue change, for a reading in progress."""
        self.filling: dict[bytes, asyncio.Event] = {}
        """Patients whose rows a view with ``fill`` is writing; the event is set at its end."""
        self.closed_places = frozenset[str]()
        self.deletions = object()
        """Replaced whenever a patient's rows are deleted, as they are when a right ends."""
        types = node.desk.types
        self._harmless = types.having(EffectOnReads.NONE)
        self._skipped = self._harmless | types.having(InViews.SKIPPED)
        """Types after which every record says what it said before."""
        self._seen: object = None
        self._until = 0
        rows = self.store.sql.execute("SELECT * FROM followed").fetchall()
        self._next = {LogKey.from_bytes(log): seq for log, seq, _, _ in rows}
        self._final = {LogKey.from_bytes(log): final for log, _, _, final in rows}
        self._find_backlogs()
        for statement in ADDED_LATER:
            self.store.sql.execute(statement)
        self._is_lost = True
        with suppress(OutOfReach):
            self._is_lost = not rows or any(
                seq and self.logs.id_at(LogKey.from_bytes(log), seq - 1) != last
                for log, seq, last, _ in rows
            )

    def _find_backlogs(self) -> None:
        self._unread = Backlog(self.logs, lambda e: self._next.get(e, 0), with_copies=True)
        self._not_final = Backlog(self.logs, lambda log_key: self._final.get(log_key, 0))
        self._unflushed = Backlog(self.logs, self.logs.next_seq, with_copies=True)

    def declare(self, view: View) -> None:
        """Have a view's tables; if they are new, all patients are queued for it."""
        if self.store.declare(view):
            for table in ("closed", "queued"):
                self.store.sql.execute(f"DELETE FROM {table} WHERE view = ?", (view.name,))
            self._seen = None

    def follow(self) -> None:
        """Take all steps."""
        while self.step():
            pass

    async def catch_up(self) -> None:
        """Take all steps, with other tasks in between. Raises ``Locked`` if the store is closed."""
        while True:
            await self._node.catch_up()
            if self.store.is_closed or self.logs is not self._node.desk.logs:
                raise Locked("the session ended meanwhile", hint="unlock again: `p2pmed unlock`")
            if not self.step():
                return
            await yield_to_loop()

    def step(self) -> bool:
        """Do a few milliseconds of the work; whether there may be more."""
        try:
            with skipping_unreachable(False):
                return self._step()
        except OutOfReach:  # nobody can tell whose rows are outdated, so all are read again
            self._is_lost, self._seen = True, None
            return True

    def _step(self) -> bool:
        logs, now = self.logs, self._node.opener.now_ms()
        home, today = self._node.desk.local_ledger, self._node.desk.days.this_day()
        seen = self._node.state(), logs.grown, logs.revisions, (*logs.ahead,), home, today
        if seen == self._seen and now < self._until:
            return False
        with self._node.opener.lasting():
            self._check_device()
            if self._list() or self._new() or self._newly_final() or self._revised():
                return True
            self._check_unsettled()
            self._check_places()
            self._check_lost_keys()
            self._check_leavers()
            self._check_results()
            due = "SELECT patient FROM registration WHERE until <= ? LIMIT ?"
            if ended := self.store.sql.execute(due, (now, STEP)).fetchall():
                self.reset(patient for (patient,) in ended)
                return True
            if outdated := self.charts.take_outdated(today, STEP):
                self._queue_charts(outdated)
                return True
        soonest = "SELECT min(until) FROM registration WHERE until IS NOT NULL"
        self._seen, self._until = seen, self.store.one(soonest) or NEVER
        return False

    def make_whole(self) -> None:
        """Queue the patients who were read without an entry that is in reach again."""
        sql, place = self.store.sql, b""
        while place := self.store.one("SELECT min(place) FROM lacking WHERE place > ?", place):
            if self.logs.is_in_reach(place):
                found = sql.execute(
                    "SELECT DISTINCT patient FROM lacking WHERE place = ?", (place,)
                )
                self.reset(patient for (patient,) in found.fetchall())
                sql.execute("DELETE FROM lacking WHERE place = ?", (place,))

    def lacks(self, views: Iterable[View], patients: Iterable[bytes] | None) -> bool:
        """Whether rows of these patients, or of any, were made without an entry."""
        names, wanted = {view.name for view in views}, None if patients is None else {*patients}
        rows = self.store.sql.execute("SELECT view, patient FROM lacking")
        return any(name in names and (wanted is None or who in wanted) for name, who in rows)

    def commit(self) -> None:
        """Keep what was done, unless a power cut could still take away the entries behind it."""
        if self.is_durable():
            self.store.commit()

    async def commit_much(self, *, fold: bool) -> None:
        """As ``commit``, for hundreds of pages: writing and folding them each get a turn of the
        loop to themselves. Raises ``Locked``.
        """
        for work in (Store.commit_only, *[Store.fold] * fold, None):
            await asyncio.sleep(REST_S)
            await self.catch_up()
            if work and self.is_durable():
                work(self.store)

    def is_durable(self) -> bool:
        """Whether all entries that were followed are on the disk."""
        return not self._unflushed.author_logs()

    # --- what changed -------------------------------------------------------------------------

    def _check_device(self) -> None:
        node, store = self._node, self.store
        me = member(node.state(), node.key)
        placing = node.desk.is_placing
        places = " ".join(facility_places(node.state(), me.place)) if me else ""
        now = places, placing, node.ledger or b"", sorted(node.opener.secrets())
        raw = msgspec.msgpack.encode(now)
        before = store.mark(b"device")
        if before == raw and not self._is_lost:
            return
        place, was_placing, ledger, keys = msgspec.msgpack.decode(before or raw)
        same = b"", now[2], *node.desk.chains.restarted_from(now[2])
        has_moved = (place, was_placing) != now[:2] or ledger not in same
        if self._is_lost or has_moved or set(keys) - {*now[3]}:
            self._begin_again()
        elif keys != now[3]:
            closed = self.store.sql.execute("SELECT DISTINCT patient FROM closed").fetchall()
            self.reset(patient for (patient,) in closed)
        store.note(b"device", raw)

    def _check_places(self) -> None:
        state = self._node.state()
        self.closed_places = closed_places(state)
        raw = self.store.mark(b"closed places")
        if changed := self.closed_places ^ set(msgspec.msgpack.decode(raw) if raw else ()):
            self.reset(granted_at(state, changed))
            self.store.note(b"closed places", msgspec.msgpack.encode(sorted(self.closed_places)))

    def _check_lost_keys(self) -> None:
        state, raw = self._node.state(), self.store.mark(b"lost keys")
        lost = lost_keys(state, self._node.opener.inherited).distrusted
        if changed := lost ^ set(msgspec.msgpack.decode(raw) if raw else ()):
            self.reset(granted_to(state, changed))
            self.store.note(b"lost keys", msgspec.msgpack.encode(sorted(lost)))

    def _check_leavers(self) -> None:
        """A point of leaving, or a decision about a change, alters entries that were read."""
        state, raw = self._node.state(), self.store.mark(b"leavers")
        now = {(device, *end) for device, ends in points(state) for end in ends.items()}
        now |= {(name, row.subject, int(row.state)) for name, row in CHANGES.scan(state)}
        changed = now ^ {*map(tuple, msgspec.msgpack.decode(raw) if raw else ())}
        for name, subject, number in changed:
            if CHANGES.get(state, name):
                self.reset(filter(None, [subject]))
            else:
                log_key = LogKey(name, subject)
                later = self.logs.entries(log_key, number, self.logs.next_seq(log_key))
                self.reset({each.envelope.subject: None for each in later if self._matters(each)})
        if changed:
            self.store.note(b"leavers", msgspec.msgpack.encode(sorted(now)))

    def _check_results(self) -> None:
        """Up to 0.10.0 no view was given the records that were written under a referral."""
        if not self.store.mark(b"results"):
            self.reset({row.patient: None for _, row in RESULTS.scan(self._node.state())})
            self.store.note(b"results", b"read")

    def _begin_again(self) -> None:
        self.deletions = object()
        queued = "SELECT DISTINCT patient FROM queued"
        for (patient,) in self.store.sql.execute(queued) if self.watching else ():
            self._touch(patient)
        if self._next:
            self.store.empty()
        self._next, self._final, self._is_lost = {}, {}, False
        self._find_backlogs()
        for author_log in self.logs.readable():
            self._move(author_log.key, author_log.next_seq, self._ordered(author_log.key))

    def _list(self) -> bool:
        found = self.store.sql.execute(
            "SELECT name, listed FROM view WHERE listed < ? LIMIT 1", (LISTED,)
        ).fetchone()
        if found is None:
            return False
        (name, at), rows = found, list[tuple[str, bytes]]()
        while at < LISTED and len(rows) < STEP:
            known = self._node.state().scan(PATIENT_TABLE.key(bytes([at])))
            rows += [(name, key[len(PATIENT_TABLE.prefix) :]) for key, _ in known]
            at += 1
        self.store.sql.executemany(QUEUE_ALL, rows)
        self.store.sql.execute("UPDATE view SET listed = ? WHERE name = ?", (at, name))
        if self.store.is_overdue:  # one commit of a long list would hold the loop
            self.commit()
        return True

    def _new(self) -> bool:
        for author_log in self._unread.author_logs():
            at, final = self._next.get(author_log.key, 0), self._final.get(author_log.key, 0)
            if at < author_log.next_seq:
                end = min(author_log.next_seq, at + STEP)
                for entry in self.logs.entries(author_log.key, at, end):
                    self._take(entry)
                if final >= at:  # what is final already has no other verdict to come
                    final = max(final, min(end, self._ordered(author_log.key)))
                self._move(author_log.key, end, final)
                return True
        return False

    def _newly_final(self) -> bool:
        home = self._node.desk.local_ledger
        for author_log in self._not_final.author_logs():
            at = self._final.get(author_log.key, 0)
            end = min(self._ordered(author_log.key), author_log.next_seq, at + STEP)
            if home is not None and at < end:
                for entry in filter(self._matters, self.logs.entries(author_log.key, at, end)):
                    verdict = home.chain.verdict_of(entry)
                    if verdict is None or not verdict.applied:
                        self.reset([entry.envelope.subject])
                self._move(author_log.key, self._next[author_log.key], end)
                return True
        return False

    def _revised(self) -> bool:
        disk = self._node.desk.disk
        names = [name for name, _ in islice(rows_under(disk, Space.LOCAL, REVISED), 4 * STEP)]
        reported = [name.partition(b" ") for name in names]
        self.reset({who: None for kind, _, who in reported if kind.decode() not in self._skipped})
        if names:
            self.store.commit(scrub=True)  # durable before the notes are deleted
        for name in names:
            disk.stage(Space.LOCAL, REVISED + name, None)
        return bool(names)

    def _check_unsettled(self) -> None:
        before = dict(self.store.sql.execute("SELECT * FROM unsettled"))
        now = {*self._node.desk.overlay.refused(), *self.logs.ahead}
        for name in sorted(before.keys() - now):
            self.reset(filter(None, [before[name]]))
            self.store.sql.execute("DELETE FROM unsettled WHERE entry = ?", (name,))
        for name in sorted(now - before.keys()):
            entry = self.logs.ahead.get(name) or self.logs.find(name)
            patient = entry.envelope.subject if entry and self._matters(entry) else b""
            self.reset(filter(None, [patient]))
            self.store.sql.execute("INSERT INTO unsettled VALUES (?, ?)", (name, patient))

    def _ordered(self, log_key: LogKey) -> int:
        home = self._node.desk.local_ledger
        return home.chain.ordered_next(log_key) if home else 0

    def _move(self, log_key: LogKey, seq: int, final: int) -> None:
        self._next[log_key], self._final[log_key] = seq, final
        row = log_key.to_bytes(), seq, self.logs.id_at(log_key, seq - 1), final
        self.store.sql.execute("INSERT OR REPLACE INTO followed VALUES (?, ?, ?, ?)", row)

    def _matters(self, entry: Entry) -> bool:
        return bool(entry.envelope.subject) and entry.kind not in self._skipped

    def _take(self, entry: Entry) -> None:
        self._take_for_charts(entry)
        if not self._matters(entry):
            return
        patient = entry.envelope.subject
        if entry.kind in LINKS:
            self._relink(patient)
        if entry.kind.startswith((*LINKS, "access.")):
            self._check_linked(patient)
        if entry.kind in (REFILE, RECORD_NOTE_TYPE):
            is_named = patient_row(self._node.state(), patient) is not None
            self.reset([patient] if is_named else self._holding(entry))
            return
        known = self.store.sql.execute(
            "SELECT permission, ours FROM registration WHERE patient = ?", (patient,)
        ).fetchone()
        if known is None:  # nothing of the patient is stored
            self._queue(patient)
        elif entry.kind not in (*VERSIONS, RESULT_RETURN_TYPE):
            self._take_other(entry, known[0])
        elif not known[1] and is_ours(self._node, entry):  # seen here for the first time
            self.reset([patient])
        elif entry.kind in VERSIONS:
            self._take_version(entry)
        else:  # only decrypting it tells whether it withdraws another, or reports her death
            self.deletions = object()
            self._refill(patient)
            self._queue(patient)

    def _check_linked(self, patient: bytes) -> None:
        """Reset the other registrations whose permission a no of the same person has changed."""
        state, sql = self._node.state(), "SELECT permission FROM registration WHERE patient = ?"
        ends = [end for link in links_of(state, patient) for end in (link.row.one, link.row.other)]
        for other in sorted(
            {each for end in ends for each in linked_pseudonyms(state, end)} - {patient}
        ):
            stamp = self.store.one(sql, other)
            if stamp and stamp != permission(self._node, other)[0]:
                self.reset([other])

    def _take_other(self, entry: Entry, stamp: bytes) -> None:
        """Follow an entry that is no record; ``stamp`` is the ``permission`` of the stored rows."""
        patient = entry.envelope.subject
        if self._only_renews_keys(entry, stamp):
            self._read_later(patient)
            if self.charts.is_watched(patient) and self.charts.watch_names(patient, again=True):
                self._refill(patient)
        elif entry.kind == "record.shred" or stamp != permission(self._node, patient)[0]:
            self.reset([patient])
        else:  # a dispute or a result, say, changes what a timeline has
            self._refill(patient)

    def _take_for_charts(self, entry: Entry) -> None:
        if entry.kind.startswith(CLINICAL_TABLES):
            again = ((name,) for name, shape in self.store.shapes.items() if shape.of_chart)
            self.store.sql.executemany("UPDATE view SET listed = 0 WHERE name = ?", again)
        elif entry.envelope.subject and entry.kind not in self._harmless:
            self._take_for_others(entry.envelope.subject)

    def _take_for_others(self, subject: bytes) -> None:
        """Queue those whose timeline or chart has what stands under another name than theirs."""
        if any(shape.filled for shape in self.store.shapes.values()):
            for owner in self.charts.owners(subject):
                self._refill(owner)
                self._take_for_others(owner)
            self._queue_charts(
                e for e in linked_pseudonyms(self._node.state(), subject) if e != subject
            )

    def _refill(self, patient: bytes) -> None:
        if filled := [name for name, shape in self.store.shapes.items() if shape.filled]:
            self._touch(patient)
            self.charts.forget(patient)
        for name in filled:
            self.store.delete(name, "patient = ?", (patient,))
            self.store.sql.execute(QUEUE_ALL, (name, patient))

    def _queue_charts(self, patients: Iterable[bytes]) -> None:
        names = [name for name, shape in self.store.shapes.items() if shape.of_chart]
        for patient in patients if names else ():
            self._touch(patient)
            self.store.sql.executemany(QUEUE_ALL, ((name, patient) for name in names))

    def _only_renews_keys(self, entry: Entry, stamp: bytes) -> bool:
        """Whether a key rotation neither changes a patient's rows nor makes more readable."""
        patient = entry.envelope.subject
        body = self._node.body(entry) if entry.kind == "access.rotate" else None
        if getattr(body, "reason", "") != READER_LEFT:
            return False
        sql = "SELECT 1 FROM closed WHERE view = ? AND patient = ?"
        if any(self.store.one(sql, name, patient) for name in self.store.shapes):
            return False
        return permission(self._node, patient, without=entry.id)[0] == stamp

    def _read_later(self, patient: bytes) -> None:
        """Keep a patient's rows for some minutes, and then read them again with the others'.

        After a theft all keys change, one patient after another. If each were queued at once, the
        queue would never be empty, and every list would wait for the last of them.
        """
        due = (self._node.opener.now_ms() // RENEWAL_MS + 1) * RENEWAL_MS
        sql = "UPDATE registration SET until = min(ifnull(until, ?1), ?1) WHERE patient = ?2"
        self.store.sql.execute(sql, (due, patient))
        self._touch(patient)

    def _holding(self, refile: Entry) -> set[bytes]:
        """The patient behind a refiling or a note, looked up in the views: neither names one."""
        filed = next(map(self._node.find, refile.envelope.refs), None)
        if filed is None or filed.envelope.subject != refile.envelope.subject:
            return set()
        shapes = self.store.shapes.values()
        requested = (
            f"SELECT patient FROM {table} WHERE record = ?"
            for each in shapes
            if each.filled
            for table in each.tables
        )
        return {row[0] for each in requested for row in self.store.sql.execute(each, (filed.id,))}

    def _take_version(self, entry: Entry) -> None:
        node, patient, is_new = self._node, entry.envelope.subject, entry.kind == "record.add"
        records = [entry.id]
        if not is_new:
            named = getattr(node.body(entry), "record", entry.id)
            row = patient_row(node.state(), patient)
            if entry.is_blank or (row and first_record_version(node.state(), named) == row.entry):
                self.reset([patient])
                return
            records = all_record_versions(node.state(), named)
        self._touch(patient)
        for name, shape in self.store.shapes.items():
            if shape.categories == ():
                continue
            for record in () if is_new else (b"", *records):
                self.store.delete(name, "patient = ? AND record = ?", (patient, record))
                gone = "DELETE FROM closed WHERE view = ? AND patient = ? AND record = ?"
                self.store.sql.execute(gone, (name, patient, record))
            rows = [(name, patient, record) for record in ([b""] if shape.whole else records)]
            self.store.sql.executemany("INSERT OR IGNORE INTO queued VALUES (?, ?, ?)", rows)

    def _relink(self, patient: bytes) -> None:
        state = self._node.state()
        ends = [end for link in links_of(state, patient) for end in (link.row.one, link.row.other)]
        before = self.store.sql.execute(
            "SELECT patient FROM registration "
            "WHERE person = (SELECT person FROM registration WHERE patient = ?)",
            (patient,),
        )
        ends += [other for (other,) in before if other != patient]
        for other in {
            each: None for end in ends for each in (patient, *linked_pseudonyms(state, end))
        }:
            row = linked_pseudonyms(state, other)[0], other
            self.store.sql.execute("UPDATE registration SET person = ? WHERE patient = ?", row)
            self._queue_charts([other])

    # --- deleting and queueing ----------------------------------------------------------------

    def reset(self, patients: Iterable[bytes]) -> None:
        """Delete all rows of some patients, and queue them to be read again."""
        for patient in patients:
            self._relink(patient)
            self._take_for_others(patient)
            self.delete(patient)
            self._queue(patient)

    def delete(self, patient: bytes) -> None:
        """Delete all rows of a patient."""
        self.deletions = object()
        self._touch(patient)
        self.charts.forget(patient)
        for name in self.store.shapes:
            self.store.delete(name, "patient = ?", (patient,))
            for table in ("closed", "queued"):
                gone = f"DELETE FROM {table} WHERE view = ? AND patient = ?"
                self.store.sql.execute(gone, (name, patient))
        gone = "DELETE FROM registration WHERE patient = ?"
        if self.store.sql.execute(gone, (patient,)).rowcount:
            self.store.make_due()  # a permission may have ended

    def _queue(self, patient: bytes) -> None:
        self._touch(patient)
        if patient_row(self._node.state(), patient) is not None:
            queue = "INSERT OR IGNORE INTO queued SELECT name, ?, x'' FROM view"
            self.store.sql.execute(queue, (patient,))

    def _touch(self, patient: bytes) -> None:
        for each in self.watching:
            each.add(patient)

    def register(self, patient: bytes, ours: bool, stamp: bytes, until: int | None) -> bool:
        """Note under which ``permission`` a patient's rows are made; whether they are the first."""
        row = patient, linked_pseudonyms(self._node.state(), patient)[0], ours, stamp, until
        self._until = min(self._until, until or NEVER)
        sql = "INSERT OR IGNORE INTO registration VALUES (?, ?, ?, ?, ?)"
        return self.store.sql.execute(sql, row).rowcount == 1


def is_ours(node: Viewed, entry: Entry) -> bool:
    """Whether a record or a registration was written at this device's facility."""
    if entry.author == node.key:
        return True
    state = node.state()
    me, theirs = member(state, node.key), record_row(state, entry.id) or member(state, entry.author)
    return me is not None and theirs is not None and is_at_facility(state, me.place, theirs.place)


def permission(node: Viewed, patient: bytes, *, without: bytes = b"") -> tuple[bytes, int | None]:
    """A hash of all that opens a patient's records to this device, and when that next changes by
    the clock alone. Call it within ``opener.lasting``. ``without`` is a rotation to leave out.
    """
    state, opener = node.state(), node.opener
    referrals = opener.lent_records.ends(patient)
    names = [grant.id for grant in opener.grants(patient)]
    names += (
        [name for name, _ in EPOCH_KEY_TABLE.scan(state, patient) if name != without]
        if names
        else ()
    )
    names += [each.id for each in past_days(node, patient)]
    names += sorted({e.encode() for named in opener.limits(patient).values() for e in named})
    names += secret_entries(state, patient)
    now = opener.now_ms()
    moments = (each for each in (*grant_times(node, patient), *referrals.values()) if each > now)
    stamp = blake2b(b"".join((*names, *referrals)), digest_size=8).digest()
    return stamp, min(moments, default=None)
