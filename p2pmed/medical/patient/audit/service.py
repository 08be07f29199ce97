"""Reading is told of first: announcements of what is about to be opened, and who has read what.

Rule of this file: ``announced`` is the only way to plaintext. It writes an ``audit.search``, which
names no patient, or one ``audit.read`` for each, waits until all are on this disk, and lets the
gateway open those records while the block runs.
A call that reads 500 records of a patient writes one entry.

Two things are not told again. One is what the person who reads wrote here since the node was
opened: the entry that carries it names that person, who holds the text anyway; a colleague at the
same device is told of, and so is a program that did not write it. The other is a record that one
piece of work opens several times (``once``).
Implements ``spec/reads.md``. ``node.reads``.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
from collections import Counter
from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Iterable,
    Iterator,
    Mapping,
    Sequence,
)
from contextvars import ContextVar
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from p2pmed.aio.threads import MANY
from p2pmed.aio.turns import give_way
from p2pmed.errors import DecodeError, Denied, LocalProtocolError, Locked, P2pmedError
from p2pmed.functions.asked import DeviceKey
from p2pmed.functions.deciding import DECISION, Decision, decision
from p2pmed.functions.function import act
from p2pmed.functions.roles import ADMINISTRATOR
from p2pmed.identity.sealing import BoxSecret, unpad
from p2pmed.kinds.roles import OVERSEERS
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.patient.audit.answers import ReadRow, ReadsOf
from p2pmed.medical.patient.audit.words import reads
from p2pmed.medical.record.access.medicine_names import case_keys
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.keyring import Category, CategoryKey, KeyRing
from p2pmed.medical.record.patients import patient_keys
from p2pmed.medical.record.reads import (
    BY_PHONE,
    BY_PROGRAM,
    CARRIER_DOMAIN,
    READS_MAX,
    AuditRead,
    make_read,
    open_details,
)
from p2pmed.medical.record.searches import (
    DAY_MS,
    SEARCHED_MAX,
    SEARCHES,
    AuditSearch,
    day_key,
    how_many,
    is_told,
    make_search,
    search_of,
)
from p2pmed.mesh.membership import member
from p2pmed.values import Discreet, Moment, replace
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

AT_ONCE: Final = 256
"""Announcements in one submission: one flush."""
RINGS_AT_ONCE: Final = 16
"""Patients whose keys are unwrapped before other tasks get their turn."""
LOOKED_AT_ONCE: Final = 128
"""Entries looked through before other tasks get their turn: some milliseconds."""


_UNNAMED: Final[ContextVar[object]] = ContextVar("unnamed", default=None)
"""The task whose readings name no patient: those that it starts inherit this, and are not it."""
_BY_PATIENT: Final[ContextVar[object]] = ContextVar("by_patient", default=None)
"""The task that shows patients their own record."""
_UNSEEN: Final[ContextVar[object]] = ContextVar("unseen", default=None)
"""The task that opens records only to work something out."""
LISTED_KEPT: Final = 16_384
"""Lines of lists that are remembered as audited; beyond that they are audited again."""

log = logging.getLogger("p2pmed.medical")
Decision.current_task = asyncio.current_task

Batch = dict[bytes, list[tuple[Category, bytes]]]
"""Category and id of records by their patient."""


class Audited(NamedTuple):
    """A record for which an audit entry is durable, and what that entry says of the reading."""

    record: bytes
    person: bytes
    purpose: Purpose
    names_patient: bool


_ONCE: Final[ContextVar[tuple[object, set[Audited]] | None]] = ContextVar("once", default=None)
"""The task that audits each record once, and what it has audited."""


class ReadEvent(Discreet, kw_only=True):
    """One announcement: somebody opened ``count`` records of a patient."""

    entry: bytes
    patient: bytes
    author: bytes
    """The device."""
    actor: bytes
    """The person, or empty."""
    time_ms: int
    purpose: str
    grants: tuple[bytes, ...]
    count: int
    """Of a search, as others see it: 0."""
    records: tuple[tuple[Category, bytes], ...] | None
    """Category and id of each; ``None`` unless the patient's own key is here. Of a search, the
    categories that were opened, without ids.
    """


class Audit:
    """``node.reads``: the audit trail of who has read which record."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._own_since = node.desk.logs.next_seq(node.desk.own_log)
        self._listed: dict[tuple[object, bytes, Category], None] = {}
        """Reader, patient and category of what ``listed`` has audited."""
        self._pending: set[asyncio.Task[None]] = set()

    # --- before reading ---------------------------------------------------------------------

    def is_own(self, entry: Entry) -> bool:
        """Whether ``entry`` was written by the current user since the node started.

        Reading such a record needs no audit entry. A program in that user's name holds only what
        it wrote itself.
        """
        sessions = self._node.sessions
        if sessions.is_attended and self._node.tokens.is_news(entry.id):
            return False
        theirs = entry.envelope.actor == sessions.actor or not sessions.is_attended
        return theirs and self._is_recent(entry)

    def _is_recent(self, entry: Entry | None) -> bool:
        """Whether this device wrote it since the node was opened."""
        own = self._node.desk.own_log
        return entry is not None and entry.lane == own and entry.seq >= self._own_since

    @contextlib.asynccontextmanager
    async def announced(
        self, entries: Iterable[Entry], *, purpose: Purpose = Purpose.TREATMENT, actor: bytes = b""
    ) -> AsyncIterator[None]:
        """Write audit entries for ``entries``, which may then be decrypted inside the block.

        Those that this device has no key or no permission for are skipped. If the audit entries
        cannot be written, that error is raised and nothing may be decrypted. Cancelling closes the
        batch; audit entries already written stay.
        """
        if is_hidden := purpose is Purpose.TREATMENT and _is_unseen():
            purpose = Purpose.UPKEEP
        if purpose is Purpose.TREATMENT and not actor and _is_unnamed():
            async with self.searched(entries):
                yield
            return
        async with self._batch(entries) as batch:
            if is_hidden:
                self.if_refused(lambda: self._as_shown(batch, actor))
            told = self._not_recent(batch) if purpose is Purpose.UPKEEP else batch
            apart = told
            # No pseudonym beside what names nobody; only a program's own call names the patient.
            if purpose is Purpose.UPKEEP or not (actor or self._is_own_call()):
                apart = {who: rows for who, rows in told.items() if self._is_apart(who, rows)}
            async with self._audited(batch, told, apart, purpose, actor):
                yield

    def if_refused(self, drafts: Callable[[], Sequence[Draft]]) -> None:
        """In an act that only decides, keep the audit entries that its refusal would need.

        They are made at once, as for a reading that is shown: a card may be gone by then.
        """
        if (deciding := decision()) is not None:
            with _outside_decision():
                made = drafts()
            deciding.audits.append(lambda: self._write(made))

    def _as_shown(self, batch: Batch, actor: bytes = b"") -> list[Draft]:
        """The audit entries of ``batch``; they name the patient only where they must."""
        apart = {who: rows for who, rows in batch.items() if self._is_apart(who, rows)}
        purpose = Purpose.TREATMENT
        return [*self._search_drafts(batch, apart, purpose), *self._drafts(apart, purpose, actor)]

    async def _write(self, drafts: Sequence[Draft]) -> None:
        async with self._open({}, drafts):
            pass

    @contextlib.contextmanager
    def once(self, earlier: Iterable[Audited] = ()) -> Iterator[set[Audited]]:
        """Within the block, audit each record once, however often this task opens it.

        Use it around one piece of work, such as a page; it yields what has been audited so far.
        ``earlier`` is such a set of the work's first part, such as the form that is now saved.
        Another person, another purpose and every reading in an emergency are audited regardless.
        """
        done = _done_once()
        done = set() if done is None else done
        done.update(earlier)
        token = _ONCE.set((asyncio.current_task(), done))
        try:
            yield done
        finally:
            _ONCE.reset(token)

    @contextlib.asynccontextmanager
    async def _audited(
        self, batch: Batch, told: Batch, apart: Batch, purpose: Purpose, actor: bytes
    ) -> AsyncIterator[None]:
        """Open ``batch`` once the part ``told`` is audited; those ``apart`` by their pseudonyms."""
        done, new = _done_once(), list[Audited]()
        if done is not None:
            how = actor or self._node.sessions.actor, self.purpose_now(purpose)
            asked, told = told, {}
            for who, rows in asked.items():
                is_emergency = self._node.opener.glass.row(who) is not None
                for row in rows:
                    if (each := Audited(row[1], *how, who in apart)) not in done or is_emergency:
                        told.setdefault(who, []).append(row)
                        new.append(each)
        named = {who: rows for who, rows in told.items() if who in apart}
        drafts = [*self._search_drafts(told, named, purpose), *self._drafts(named, purpose, actor)]
        async with self._open(batch, drafts):
            if done is not None:
                done.update(new)
            yield

    @contextlib.contextmanager
    def unnamed(self) -> Iterator[None]:
        """Within the block, write this task's audit entries without the patient's pseudonym.

        Every page, command and route runs in such a block. Use it beside a booking, claim,
        prescription or pack, where an audit entry with the pseudonym would show every member which
        patient that transaction is about.
        """
        token = _UNNAMED.set(asyncio.current_task())
        try:
            yield
        finally:
            _UNNAMED.reset(token)

    @contextlib.contextmanager
    def by_patient(self) -> Iterator[None]:
        """Within the block, audit this task's readings as the patient's own, not as treatment."""
        token = _BY_PATIENT.set(asyncio.current_task())
        try:
            yield
        finally:
            _BY_PATIENT.reset(token)

    @contextlib.contextmanager
    def unseen(self) -> Iterator[None]:
        """Within the block, audit this task's readings as upkeep, which names no person.

        Use it where records are opened to choose or count, and audit afterwards what is shown.
        """
        token = _UNSEEN.set(asyncio.current_task())
        try:
            with _outside_decision():  # no refusal shows this either
                yield
        finally:
            _UNSEEN.reset(token)

    def is_by_patient(self) -> bool:
        """Whether this task runs within ``by_patient``."""
        return _is_by_patient()

    def reader(self) -> object:
        """Who sees what this task reads today: a person, through one program or none.

        ``None`` for background work and within ``unseen``. Each call of an act that only decides
        is a reader of its own, so that what it opens is not remembered as shown.
        """
        node = self._node
        if _is_this_task(_UNSEEN) or not node.sessions.is_attended:
            return None
        if (deciding := decision()) is not None:
            return deciding.mark
        return node.sessions.actor, node.tokens.asking, node.desk.days.this_day()

    async def listed(self, lines: Iterable[tuple[bytes, Category]]) -> None:
        """Audit that a list shows something of these patients, each from a category.

        It is written once a day for each reader, and names no patient. So it is left out where
        this device has no key of that category.
        """
        if (reader := self.reader()) is None:
            return
        if decision() is not None:
            self.listed_soon(lines)
            return
        if len(self._listed) > LISTED_KEPT:
            self._listed.clear()
        new, batch = {(reader, *line): None for line in lines}, Batch()
        async for line in self._node.desk.paced(list(new), RINGS_AT_ONCE):
            _, patient, category = line
            if line not in self._listed and self._key(patient, category):
                batch.setdefault(patient, []).append((category, b""))
        if batch:
            async with self._open({}, list(self._search_drafts(batch, {}, Purpose.TREATMENT))):
                self._listed |= {(reader, who, e): None for who in batch for e, _ in batch[who]}

    def soon(
        self,
        audit: Callable[[], Awaitable[None]],
        *,
        searches: Sequence[AuditSearch] = (),
        service: str = "",
        shown: Sequence[bytes] = (),
    ) -> None:
        """Run ``audit`` for the current reader on the loop's next turn: for synchronous methods.

        Commands, routes, ``all_of`` and the closing of the node wait for it (``settled``). If it
        never ends, the next start or sign-in writes ``searches``, and the lines that the method
        ``audit_lines`` of ``service`` finds for the nameless transactions ``shown``.
        """
        sessions = self._node.sessions
        if self.reader() is None or not sessions.unlocked:
            return
        if (deciding := decision()) is not None:
            deciding.audits.append(partial(self._nameless, audit))
            return
        loop, session = asyncio.get_running_loop(), sessions.number
        note = sessions.owed.keep(searches, service, shown) if searches or shown else None

        async def run() -> None:
            is_audited = False
            try:
                await self._nameless(audit)
                # A locked node finds no patient, and may not raise.
                is_audited = not shown or (sessions.unlocked and sessions.number == session)
            except P2pmedError as error:
                log.warning("a reading could not be audited: %s", type(error).__name__)
            finally:
                sessions.owed.release(note, is_audited=is_audited)

        task = loop.create_task(run())
        self._pending.add(task)
        task.add_done_callback(self._pending.discard)

    async def _nameless(self, audit: Callable[[], Awaitable[None]]) -> None:
        with self.unnamed():
            await audit()

    def listed_soon(self, lines: Iterable[tuple[bytes, Category]]) -> None:
        """As ``listed``, for synchronous methods: the entry is durable after ``settled``.

        It is made at once, so it needs no card or sign-in that has ended by then.
        """
        if (reader := self.reader()) is None or not self._node.sessions.unlocked:
            return
        new = [
            e for e in dict.fromkeys(lines) if (reader, *e) not in self._listed and self._key(*e)
        ]
        searches, actor = self.searches_of(new), self._node.sessions.actor
        drafts = [Draft(body=each, subject=SEARCHES, actor=actor) for each in searches]

        async def write() -> None:
            async with self._open({}, drafts):
                self._listed |= {(reader, *line): None for line in new}

        if drafts:
            self.soon(write, searches=searches)

    def searches_of(self, lines: Iterable[tuple[bytes, Category]]) -> list[AuditSearch]:
        """The audit entries for a list's ``lines``, as far as this device has their keys."""
        batch = Batch()
        for patient, category in dict.fromkeys(lines):
            batch.setdefault(patient, []).append((category, b""))
        with _outside_decision():
            drafts = list(self._search_drafts(batch, {}, Purpose.TREATMENT))
        return [each.body for each in drafts if isinstance(each.body, AuditSearch)]

    async def settled(self) -> None:
        """Wait until the audit entries of synchronous methods are durable."""
        await self._node.sessions.owed.settled()
        if self._pending:
            await asyncio.wait(self._pending)

    def purpose_now(self, purpose: Purpose) -> Purpose:
        """The purpose to write for a reading: no treatment within ``by_patient`` or ``unseen``."""
        if purpose is Purpose.TREATMENT and _is_unseen():
            return Purpose.UPKEEP
        return Purpose.PATIENT if purpose is Purpose.TREATMENT and _is_by_patient() else purpose

    def attributed(self, drafts: Sequence[Draft]) -> contextlib.AbstractContextManager[None]:
        """The block in which to submit audit entries: it names no staff member who sees nothing.

        Upkeep shows nothing to the person whose request set it off, nor a patient's own page to
        the person who handed the screen over.
        """
        unseen = (Purpose.UPKEEP, Purpose.PATIENT) if _is_by_patient() else (Purpose.UPKEEP,)
        if drafts and all(_is_for(draft, unseen) for draft in drafts):
            return self._node.sessions.unattended()
        return contextlib.nullcontext()

    def unnamed_drafts(
        self, patient: bytes, records: Sequence[bytes], purpose: Purpose = Purpose.TREATMENT
    ) -> list[Draft]:
        """Build the audit entries, without the patient's pseudonym, for reading ``records``.

        For use inside an ``unnamed`` block, with records that have their own keys. Empty if the
        audit entry must name the patient, or no key of the patient is available for it.
        """
        if self._is_own_call() and not _is_unseen():
            return []
        for category in (Category.GENERAL, Category.MEDICATION):
            batch = {patient: [(category, record) for record in records]}
            if not self._is_apart(patient, batch[patient]):
                return list(self._search_drafts(batch, {}, purpose))
        return []

    def _is_own_call(self) -> bool:
        """Whether a program calls the library itself, outside ``unnamed``."""
        return _UNNAMED.get() is None and self._node.sessions.is_attended

    def _not_recent(self, batch: Batch) -> Batch:
        """What upkeep tells of: nobody looks, so the entry that this device wrote says enough."""
        kept = {
            patient: [row for row in rows if not self._is_recent(self._node.find(row[1]))]
            for patient, rows in batch.items()
        }
        return {patient: rows for patient, rows in kept.items() if rows}

    @contextlib.asynccontextmanager
    async def searched(self, entries: Iterable[Entry]) -> AsyncIterator[None]:
        """Write audit entries (``audit.search``) for records that a search decrypts.

        Each patient can see them, but other members cannot tell which patients matched. Reads by
        the node itself, such as for an index, are marked as maintenance.
        """
        entries = list(entries)
        patients = dict.fromkeys(entry.envelope.subject for entry in entries)
        for number, patient in enumerate(patients if len(patients) > RINGS_AT_ONCE else (), 1):
            with contextlib.suppress(Denied):
                self._node.opener.ring(patient)  # unwrapped here, a few at a time
            if number % RINGS_AT_ONCE == 0:
                await give_way()
        async with self._batch(entries) as batch:
            apart = {who: rows for who, rows in batch.items() if self._is_apart(who, rows)}
            is_seen = self._node.sessions.is_attended or _is_unnamed()
            purpose = Purpose.TREATMENT if is_seen else Purpose.UPKEEP
            if is_seen:
                self.if_refused(lambda: self._as_shown(batch))
            async with self._audited(batch, batch, apart, purpose, b""):
                yield

    @contextlib.asynccontextmanager
    async def indexed(
        self,
        records: Iterable[tuple[KeyRing, Sequence[tuple[Category, Entry]]]],
        pause: Callable[[], Awaitable[None]],
    ) -> AsyncIterator[None]:
        """Write audit entries for records that are decrypted to build the views: one per patient
        and category, marked as maintenance. ``pause`` is awaited in between.
        """
        desk, purpose = self._node.desk, Purpose.UPKEEP
        day, keys = max(0, desk.clock.wall_ms()) // DAY_MS, list[bytes]()
        batch, drafts = Batch(), list[Draft]()
        for ring, entries in records:
            await pause()
            patient = ring.patient
            told = [(kind, entry.id) for kind, entry in entries if not self._is_recent(entry)]
            newest = {key.category: key for key in ring if key.key}
            own = [newest.get(each) or self._key(patient, each) for each in dict(told)]
            with contextlib.suppress(Denied):  # closed meanwhile
                if told and (None in own or self._node.opener.glass.row(patient)):
                    drafts += self._drafts({patient: told}, purpose, b"")
                else:
                    keys += [day_key(key, day) for key in own if key]
                batch[patient] = [(category, entry.id) for category, entry in entries]
        for at in range(0, len(keys), SEARCHED_MAX):
            some = keys[at : at + SEARCHED_MAX]
            body = search_of(some, purpose=purpose.value, day=day, entropy=desk.entropy)
            drafts.append(Draft(body=body, subject=SEARCHES))
        async with self._open(batch, drafts):
            await pause()
            yield

    def _is_apart(self, patient: bytes, rows: Sequence[tuple[Category, bytes]]) -> bool:
        """Whether a reading must name the patient: in an emergency, or without a key to tag it."""
        if self._node.opener.glass.row(patient) is not None:
            return True
        return any(self._key(patient, category) is None for category in dict(rows))

    def _search_drafts(self, batch: Batch, apart: Batch, purpose: Purpose) -> Iterator[Draft]:
        searches, tags = list[list[CategoryKey]](), SEARCHED_MAX
        for patient, rows in batch.items():
            for category, count in Counter(each for each, _ in rows).items():
                if patient not in apart and (key := self._key(patient, category)):
                    tags += min(count, 2)
                    if tags > SEARCHED_MAX:
                        searches, tags = [*searches, []], min(count, 2)
                    searches[-1] += [key] * count
        for keys in searches:
            body = make_search(
                keys,
                purpose=self.purpose_now(purpose).value,
                now_ms=self._node.desk.clock.wall_ms(),
                entropy=self._node.desk.entropy,
            )
            yield Draft(body=body, subject=SEARCHES)

    def _key(self, patient: bytes, category: Category) -> CategoryKey | None:
        """The newest key of a category that is open here, else that of the patient's referral to
        this place; the patient holds both.
        """
        opener = self._node.opener
        with contextlib.suppress(Denied):
            if own := [key for key in opener.ring(patient) if key.category is category and key.key]:
                return own[-1]
        answering = opener.lent_records.answering(patient)
        return answering[1] if answering else None

    @contextlib.asynccontextmanager
    async def _open(self, batch: Batch, drafts: Sequence[Draft]) -> AsyncIterator[None]:
        gate = self._node.opener.gate
        token = gate.announce(name for rows in batch.values() for _, name in rows)
        try:
            with self.attributed(drafts):
                for at in range(0, len(drafts), AT_ONCE):
                    await self._node.submit_drafts(drafts[at : at + AT_ONCE])
            gate.stored(token)  # durable: a submission returns when it is
            yield
        finally:
            gate.done(token)

    @contextlib.asynccontextmanager
    async def _batch(self, entries: Iterable[Entry]) -> AsyncIterator[Batch]:
        """What this device can open; while the block runs it is decoded no second time."""
        batch: Batch = {}
        held = [e async for e in self._node.desk.paced([*entries]) if not self.is_own(e)]
        try:
            for start in range(0, len(held), MANY):
                if start:
                    await give_way()
                self._fill(batch, held[start : start + MANY])
            yield batch
        finally:
            self._node.opener.bodies.drop(entry.id for entry in held)

    def _fill(self, batch: Batch, entries: Iterable[Entry]) -> None:
        opener = self._node.opener
        rings: dict[bytes, KeyRing | None] = {}
        for entry in entries:
            patient = entry.envelope.subject
            if patient not in rings:
                try:
                    rings[patient] = opener.ring(patient)
                except Denied:
                    rings[patient] = None
            ring = rings[patient]
            opener.bodies.keep(entry)
            category = opener.category_of(entry, ring) if ring is not None else None
            if category is None and opener.lent_records.key(entry):
                category = Category.GENERAL  # who is sent one record is not told its category
            if category is not None:
                batch.setdefault(patient, []).append((category, entry.id))

    def _drafts(self, batch: Batch, purpose: Purpose, actor: bytes) -> Iterator[Draft]:
        state, opener = self._node.state(), self._node.opener
        for patient, rows in batch.items():
            grants, why = opener.leave(patient)
            grants += opener.lent_records.under(patient, (name for _, name in rows))
            for at in range(0, len(rows), READS_MAX):
                body = make_read(
                    rows[at : at + READS_MAX],
                    purpose=(why or self.purpose_now(purpose)).value,
                    grants=grants,
                    patient=patient,
                    patient_key=patient_keys(state, patient)[-1].patient_key,
                    network=self._node.network,
                    entropy=self._node.desk.entropy,
                )
                refs = self._node.patients.refs(patient)
                yield Draft(body=body, subject=patient, refs=refs, actor=actor)

    # --- afterwards ---------------------------------------------------------------------------

    @act(ADMINISTRATOR, name="reads", example="'Ward 1'", words=reads)
    async def of_device(self, device: DeviceKey) -> ReadsOf:
        """What a device has read.

        Lists its audit entries for a supervisor, without the records' contents. Raises as ``by``.
        """
        return self.told(await _beside_others(self._by(device)))

    def told(self, events: Iterable[ReadEvent]) -> ReadsOf:
        """Add each reader's name to audit entries, where this device knows it.

        Staff whose role reads no records get no categories: these tell who has closed entries.
        """
        names = self._node.sessions.names()
        if not self._node.desk.reads_records():
            events = (replace(event, records=None) for event in events)
        return ReadsOf(tuple(self._row(event, names) for event in events))

    def carrier(self, event: ReadEvent) -> str | None:
        """Who carries the list that a phone fetched from this device, as its lender named them.

        Empty if nobody was named or the node is locked; ``None`` for any other reading.
        """
        node = self._node
        if (raw := node.desk.disk.get(Space.LOCAL, BY_PHONE + event.entry)) is None:
            return None
        with contextlib.suppress(Locked):
            for box in node.sessions.boxes().values():
                with contextlib.suppress(Denied, DecodeError):
                    name = box.unwrap(raw, domain=CARRIER_DOMAIN, context=(node.network,))
                    return unpad(name).decode()
        return ""

    def _row(self, event: ReadEvent, names: Mapping[bytes, str]) -> ReadRow:
        categories = None
        if event.records is not None:
            categories = tuple(sorted({category for category, _ in event.records}))
        token = self._node.desk.disk.get(Space.LOCAL, BY_PROGRAM + event.entry)
        is_shown = event.purpose != Purpose.UPKEEP.value  # upkeep gives a program nothing
        program, maker, *lent = json.loads(token) if token and is_shown else ("", "")
        carrier = self.carrier(event)
        return ReadRow(
            is_phone_list=carrier is not None,
            program=program,
            maker=maker,
            is_application=any(lent),
            time=Moment(event.time_ms),
            patient=event.patient,
            device=self._node.desk.describe(event.author).name,
            person=event.actor,
            name=names.get(event.actor) or carrier or "",
            purpose=event.purpose,
            grants=event.grants,
            records=event.count,
            categories=categories,
        )

    def of(self, patient: bytes) -> list[ReadEvent]:
        """Who has read which of ``patient``'s records, in causal order.

        The records are named only where the patient's own key is here: a card, or the device that
        keeps the key of a patient without one. It scans all audited searches and blocks meanwhile;
        ``all_of`` does not block.
        """
        return _in_order(filter(None, self._of(patient, self._patients_own(patient))))

    async def all_of(self, patient: bytes) -> list[ReadEvent]:
        """List who has read a patient's records, as ``of`` does, without blocking other tasks."""
        await self.settled()
        await self._node.desk.find_parts(patient)
        return await _beside_others(self._of(patient, self._patients_own(patient)))

    async def readers(self, patient: bytes, *, searches: int = 0) -> list[ReadEvent]:
        """Who read the record and when, without the list of what was read.

        ``searches``: look for searches only in that many of the newest entries of each device.
        """
        await self._node.desk.find_parts(patient)
        return await _beside_others(self._of(patient, {}, searches))

    def _of(
        self, patient: bytes, secrets: Mapping[bytes, bytes | BoxSecret], newest: int = 0
    ) -> Iterator[ReadEvent | None]:
        logs = self._node.desk.logs
        entries = self._node.patients.about(patient)
        for number, entry in enumerate(entries, 1):
            if not number % MANY:
                yield None
            body = self._node.body(entry)
            if isinstance(body, AuditRead):
                yield self._event(entry, body, secrets)
                yield None  # one reading may list thousands of records
        ends = dict(logs.frontier())
        lately = (
            e for log, end in ends.items() for e in logs.entries(log, max(0, end - newest), end)
        )
        yield from self._searches(patient, lately if newest else logs.about(SEARCHES))

    def _searches(self, patient: bytes, among: Iterable[Entry]) -> Iterator[ReadEvent | None]:
        """Searches in which a record of ``patient`` was opened, where its keys are here."""
        keys = list(case_keys(self._node, patient))
        with contextlib.suppress(Denied):
            keys += [key for key in self._node.opener.ring(patient) if key.key]
        of_day: dict[int, list[tuple[Category, bytes]]] = {}
        for number, entry in enumerate(among if keys else ()):
            if number % LOOKED_AT_ONCE == 0:
                yield None
            body = self._node.body(entry) if entry.envelope.subject == SEARCHES else None
            if not isinstance(body, AuditSearch):
                continue
            if body.day not in of_day:
                of_day[body.day] = [(key.category, day_key(key, body.day)) for key in keys]
            told = {category for category, key in of_day[body.day] if is_told(body, key)}
            if told:
                found = tuple((each, b"") for each in sorted(told))
                count = sum(how_many(body, key) for _, key in of_day[body.day])
                yield replace(self._search(entry, body, patient, found), count=count)

    def _search(
        self,
        entry: Entry,
        body: AuditSearch,
        patient: bytes,
        records: tuple[tuple[Category, bytes], ...] | None,
    ) -> ReadEvent:
        return ReadEvent(
            entry=entry.id,
            patient=patient,
            author=entry.author,
            actor=entry.envelope.actor,
            time_ms=entry.envelope.hlc >> 16,
            purpose=body.purpose,
            grants=(),
            count=len(records or ()),
            records=records,
        )

    def by(self, reader: bytes) -> list[ReadEvent]:
        """What a device, or a person (32-byte keys), has read: for an auditor, without contents.

        Raises ``Denied`` unless this device is an authority's, a county's, a regulator's, or
        asks for itself.
        """
        return _in_order(filter(None, self._by(reader)))

    def _by(self, reader: bytes) -> Iterator[ReadEvent | None]:
        state = self._node.state()
        me = member(state, self._node.key)
        if reader != self._node.key and (me is None or OVERSEERS.isdisjoint(me.roles)):
            raise Denied(
                "only who supervises may ask what another reads",
                hint="a patient asks with `p2pmed patient reads`",
            )
        logs = self._node.desk.logs
        for lane, next_seq in logs.frontier():
            for entry in logs.entries(lane, 0, next_seq):
                if entry.seq % LOOKED_AT_ONCE == 0:
                    yield None
                if reader not in (entry.author, entry.envelope.actor):
                    continue
                if entry.kind in ("audit.read", "audit.search"):
                    body = self._node.body(entry)
                    if isinstance(body, AuditRead):
                        yield self._event(entry, body, {})
                    elif isinstance(body, AuditSearch):
                        yield self._search(entry, body, b"", None)

    def _patients_own(self, patient: bytes) -> dict[bytes, bytes | BoxSecret]:
        held: dict[bytes, bytes | BoxSecret] = dict(self._node.opener.secrets(patient))
        with contextlib.suppress(Denied, LocalProtocolError):
            hand = self._node.cards.custodians.alone(patient)
            return {**held, **hand.secrets.box_secrets()}
        return held

    def _event(
        self, entry: Entry, body: AuditRead, secrets: Mapping[bytes, bytes | BoxSecret]
    ) -> ReadEvent:
        patient, records = entry.envelope.subject, None
        with contextlib.suppress(Denied, DecodeError):
            details = open_details(body, secrets, patient=patient, network=self._node.network)
            records = tuple(details.records)
        return ReadEvent(
            entry=entry.id,
            patient=patient,
            author=entry.author,
            actor=entry.envelope.actor,
            time_ms=entry.envelope.hlc >> 16,
            purpose=body.purpose,
            grants=body.grants,
            count=body.count,
            records=records,
        )


def _is_for(draft: Draft, purposes: Sequence[Purpose]) -> bool:
    return isinstance(draft.body, AuditRead | AuditSearch) and draft.body.purpose in purposes


def _done_once() -> set[Audited] | None:
    once = _ONCE.get()
    return once[1] if once is not None and once[0] is asyncio.current_task() else None


def _is_by_patient() -> bool:
    return _is_this_task(_BY_PATIENT)


def _is_unseen() -> bool:
    return _is_this_task(_UNSEEN) or decision() is not None


def _is_unnamed() -> bool:
    return _is_this_task(_UNNAMED)


def _is_this_task(marked: ContextVar[object]) -> bool:
    task = marked.get()
    return task is not None and task is asyncio.current_task()


@contextlib.contextmanager
def _outside_decision() -> Iterator[None]:
    token = DECISION.set(None)
    try:
        yield
    finally:
        DECISION.reset(token)


def _in_order(events: Iterable[ReadEvent]) -> list[ReadEvent]:
    return sorted(events, key=lambda event: (event.time_ms, event.entry))


async def _beside_others(found: Iterable[ReadEvent | None]) -> list[ReadEvent]:
    """``found`` in order; at each ``None`` other tasks get their turn."""
    events = []
    for each in found:
        if each is None:
            await give_way()
        else:
            events.append(each)
    return _in_order(events)


Reads = Audit
"""Its earlier name."""
