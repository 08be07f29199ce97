"""``node.reader``: the one way from a sealed record to its plaintext.

Callers say what they read, by ``reading``. Why they read is declared by their operation
(``functions/purposes.py``). From that and the request (``request.py``) the reader chooses the audit
entry, waits until it is on the disk, and only then decrypts, leaving out what this device may not
read. One entry covers all records of a call.

Two things are not audited again: what the same person wrote here since the node was opened, and a
record that one request opens several times (``once``). Implements ``spec/reads.md``.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections import Counter
from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Coroutine,
    Iterable,
    Iterator,
    Sequence,
)
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Final, Protocol, overload

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import MANY
from p2pmed.errors import REQUEST_ERRORS, DecodeError, Denied, NotFound, P2pmedError
from p2pmed.functions.decision_reads import DECISION, decision
from p2pmed.functions.purposes import reads_to, scope
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.cited_searches import CitedSearches
from p2pmed.medical.record.access.copies import Copy
from p2pmed.medical.record.access.guard import guarding
from p2pmed.medical.record.access.reader_names import ReaderNames
from p2pmed.medical.record.access.reading_notes import TAGS_MAX, Opened, ReadingNotes
from p2pmed.medical.record.access.request import Audited, request, requesting
from p2pmed.medical.record.access.role_limit import require_role_for, role_limit, role_shows
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.keys.keyring import Category, KeyRing
from p2pmed.medical.record.patients import patient_keys
from p2pmed.medical.record.reads import READS_MAX, AuditRead, make_read
from p2pmed.medical.record.sealed_body import OpenedBody
from p2pmed.medical.record.searches import (
    DAY_MS,
    SEARCHED_MAX,
    SEARCHES,
    AuditSearch,
    Note,
    TagKey,
    day_key,
    make_search,
    search_of,
)
from p2pmed.world import many_reads

if TYPE_CHECKING:
    from p2pmed.app.staff.tokens import Tokens
    from p2pmed.medical.access_context import RecordAccess

    class _ReaderContext(RecordAccess, Protocol):
        tokens: Tokens


AT_ONCE: Final = 256
"""Audit entries in one submission: one flush."""
RINGS_AT_ONCE: Final = 16
"""Patients whose keys are unwrapped before other tasks get their turn."""
LISTED_KEPT: Final = 16_384
"""Lines of lists that are remembered as audited; beyond that they are audited again."""

log = logging.getLogger("p2pmed.medical")

Batch = dict[bytes, list[tuple[Category, bytes]]]
"""Category and id of records by their patient."""
Categories = dict[bytes, Category | None]
"""By record, the category under which its reading is audited; ``None`` if it is closed."""

_TAGS_FOR_KEYS: Final = SEARCHED_MAX - TAGS_MAX


class Reader:
    """``node.reader``: audits, decrypts and filters patients' records."""

    def __init__(self, node: _ReaderContext) -> None:
        self._node = node
        self._cited = CitedSearches(node)
        self.names = ReaderNames(node)
        """The names of people who read at other places."""
        self._own_since = node.desk.logs.next_seq(node.desk.own_log)
        self._listed: dict[tuple[object, bytes, Category], None] = {}
        """Viewer, patient and category of the lines that were audited."""
        self._pending: set[asyncio.Task[None]] = set()

    @cached_property
    def notes(self) -> ReadingNotes:
        """What audit entries without a pseudonym tell the patient and supervisors."""
        return ReadingNotes(self._node)

    # --- plaintext --------------------------------------------------------------------------

    @overload
    def reading(
        self,
        entries: Iterable[Entry],
        *,
        purpose: Purpose = ...,
        categories: Categories | None = ...,
    ) -> contextlib.AbstractAsyncContextManager[None]: ...
    @overload
    def reading(
        self, entries: Sequence[Entry], *, about: bytes, under: bytes = ...
    ) -> Coroutine[None, None, None]: ...
    @overload
    def reading(
        self, *, lines: Iterable[tuple[bytes, Category]]
    ) -> Coroutine[None, None, None]: ...
    def reading(
        self,
        entries: Iterable[Entry] = (),
        *,
        lines: Iterable[tuple[bytes, Category]] | None = None,
        about: bytes | None = None,
        under: bytes = b"",
        purpose: Purpose = Purpose.TREATMENT,
        categories: Categories | None = None,
    ) -> Any:
        """Audit a reading, as the purpose that was declared with ``reads_to`` requires.

        - ``async with reading(entries)``: patients' records, which ``open`` decrypts in the block.
        - ``await reading(entries, about=patient)``: entries with keys of their own, such as a
          booking, read by grants or ``under`` a case.
        - ``await reading(lines=...)``: patient and category of facts that need no decrypting, such
          as a view's rows.

        ``categories`` is filled with what the reader works out of each record, and may be passed
        again while neither the records nor the keys have changed.

        Raises if the audit entry cannot be written; nothing may then be shown.
        """
        _note_undeclared()
        if lines is not None:
            return self._audit_lines(lines)
        if about is not None:
            return self._audit_case(about, list(entries), under=under)
        if scope().lists and purpose is Purpose.TREATMENT:
            return self._audit_list(entries, categories)
        return self._audit_shown(entries, purpose=purpose, categories=categories)

    @contextlib.asynccontextmanager
    async def reading_copies(
        self, copies: Sequence[Copy], entries: Iterable[Entry]
    ) -> AsyncIterator[None]:
        """As ``reading(entries)`` of a list; the audit entry also has the ``copies``' records.

        The caller must not show a copy whose permission has ended meanwhile.
        """
        require_role_for(each.category for each in copies)
        copied = Batch()
        with many_reads(self._node.desk.disk, len(copies)):
            for copy in copies:
                if records := [each for each in copy.records if not self._wrote(each)]:
                    copied[copy.patient] = [(copy.category, each) for each in records]
        with requesting(tag_keys={(each.patient, each.category): each.key for each in copies}):
            async with self._audit_list(entries, copied=copied):
                yield

    @contextlib.asynccontextmanager
    async def reading_each(self, entries: Iterable[Entry]) -> AsyncIterator[None]:
        """As one ``reading(entries)`` for each patient, with all audit entries in one commit."""
        with requesting(audits_each=True):
            async with self.reading(entries):
                yield

    @reads_to("show")
    async def read(
        self, entries: Iterable[Entry], *, purpose: Purpose = Purpose.TREATMENT
    ) -> dict[bytes, OpenedBody]:
        """Audit and decrypt records, by id. Those that do not open here are left out."""
        async with self.reading(entries := list(entries), purpose=purpose):
            return {each.id: body for each in entries if (body := await self.open(each))}

    async def open(self, entry: Entry | None) -> OpenedBody | None:
        """Decrypt one record of a ``reading`` block.

        ``None`` if it is closed, erased, incomplete or damaged, or is no record.
        """
        with contextlib.suppress(*REQUEST_ERRORS, DecodeError):
            return await self.must_open(entry) if entry else None
        return None

    async def must_open(self, entry: Entry) -> OpenedBody | None:
        """As ``open``, but raises what ``Opener.read`` raises for a record that does not open."""
        async with self._node.opener.ahead([entry]):
            return self._node.opener.read(entry)

    # --- the request ------------------------------------------------------------------------

    def nameless(self) -> contextlib.AbstractContextManager[None]:
        """The block reads for a patient's care, also if it is background work.

        Its audit entries name no patient, like those of a person's readings: a pseudonym beside a
        booking or a claim would show every member whose that is.
        """
        return requesting(nameless=True)

    @contextlib.contextmanager
    def operation(self) -> Iterator[None]:
        """The block is one operation or page: ``nameless``, and under ``guard.py``."""
        with self.nameless(), guarding():
            yield

    def by_patient(self) -> contextlib.AbstractContextManager[None]:
        """The block shows patients their own record, which is no treatment."""
        return requesting(by_patient=True)

    def is_by_patient(self) -> bool:
        """Whether this task runs within ``by_patient``."""
        return request().by_patient

    @contextlib.contextmanager
    def once(self, earlier: Iterable[Audited] = ()) -> Iterator[set[Audited]]:
        """The block is one piece of work, such as a page: each record is audited once.

        It yields what has been audited so far. ``earlier`` is such a set of the work's first part,
        such as the form that is now saved. Another person, another purpose (but upkeep after
        treatment) and every reading in an emergency are audited regardless.
        """
        done = request().audited
        done = set() if done is None else done
        done.update(earlier)
        with requesting(audited=done):
            yield done

    # --- the audit --------------------------------------------------------------------------

    def is_own(self, entry: Entry) -> bool:
        """Whether ``entry`` was written by the current user since the node started.

        Reading such a record needs no audit entry. A program in that user's name holds only what
        it wrote itself.
        """
        return not self._not_own([entry])

    def _wrote(self, record: bytes) -> bool:
        """``is_own`` by id; an older entry is not loaded."""
        place = self._node.desk.logs.place(record)
        is_new = place and place[0] == self._node.desk.own_log and place[1] >= self._own_since
        entry = self._node.find(record) if is_new else None
        return entry is not None and self.is_own(entry)

    def _not_own(self, entries: Sequence[Entry]) -> list[Entry]:
        node, since = self._node, self._own_since
        own, is_attended, actor = (
            node.desk.own_log,
            node.sessions._is_attended,
            node.sessions._actor,
        )
        is_program = is_attended and bool(node.tokens.asking)
        return [
            entry
            for entry in entries
            if entry.envelope.seq < since
            or entry.log_key != own
            or (is_attended and entry.envelope.actor != actor)
            or (is_program and node.tokens.is_news(entry.id))
        ]

    def _is_recent(self, entry: Entry | None) -> bool:
        """Whether this device wrote it since the node was opened."""
        own = self._node.desk.own_log
        return entry is not None and entry.log_key == own and entry.seq >= self._own_since

    @contextlib.asynccontextmanager
    async def _audit_shown(
        self,
        entries: Iterable[Entry],
        *,
        purpose: Purpose = Purpose.TREATMENT,
        actor: bytes = b"",
        categories: Categories | None = None,
    ) -> AsyncIterator[None]:
        """Audit that a patient's ``entries`` are shown; ``open`` decrypts them inside the block.

        Those that this device has no key or no permission for are skipped. If the audit entries
        cannot be written, that error is raised and nothing may be decrypted. Cancelling closes the
        batch; audit entries already written stay.
        """
        if is_hidden := purpose is Purpose.TREATMENT and _decides():
            purpose = Purpose.UPKEEP
        if purpose is Purpose.TREATMENT and not actor and self._is_for_care():
            async with self._audit_list(entries, categories):
                yield
            return
        async with self._batch(entries, categories) as batch:
            if is_hidden:
                self._if_refused(lambda: self._as_shown(batch, actor))
            reported = self._not_recent(batch) if purpose is Purpose.UPKEEP else batch
            apart = reported
            if purpose is Purpose.UPKEEP or not actor:  # no pseudonym beside what names nobody
                apart = {who: rows for who, rows in reported.items() if self._is_apart(who, rows)}
            async with self._audited(batch, reported, apart, purpose, actor):
                yield

    async def _audit_case(
        self,
        patient: bytes,
        entries: Sequence[Entry],
        *,
        under: bytes = b"",
    ) -> None:
        """Audit ``entries`` that have keys of their own, read ``under`` a case or by grants."""
        require_role_for(Category.GENERAL for _ in entries)
        names = [entry.id for entry in entries if not self.is_own(entry)]
        grants = (under,) if under else self._node.opener.leave(patient)[0]

        def why() -> Purpose:
            is_seen = self._node.sessions._is_attended
            return self._purpose_now(Purpose.TREATMENT if is_seen else Purpose.UPKEEP)

        def make(names: Sequence[bytes]) -> list[Draft]:
            purpose = why()
            rows = [(Category.GENERAL, name) for name in names]
            nameless = self._nameless_drafts(patient, names, purpose)
            return nameless or list(self._named(patient, rows, purpose, grants, b""))

        if not names:
            return
        self._if_refused(partial(make, names))
        await self._audit_once(patient, names, why(), make, is_under_case=bool(under))

    async def _audit_once(
        self,
        patient: bytes,
        names: Sequence[bytes],
        purpose: Purpose,
        make: Callable[[Sequence[bytes]], list[Draft]],
        *,
        is_under_case: bool,
    ) -> None:
        """Write the audits that this request lacks; under a case or broken glass, all of them."""
        done = request().audited
        if done is None or is_under_case or self._node.opener.glass.row(patient) is not None:
            done = set()
        audits = [(name, self._node.sessions._actor, purpose, False) for name in names]
        if new := [each[0] for each in audits if not _reported(each, done)]:
            await self._write(make(new))
            done.update(audits)

    def _if_refused(self, drafts: Callable[[], Sequence[Draft]]) -> None:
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

    @contextlib.asynccontextmanager
    async def _audited(
        self, batch: Batch, reported: Batch, apart: Batch, purpose: Purpose, actor: bytes
    ) -> AsyncIterator[None]:
        """Open ``batch`` once the part ``reported`` is audited; those ``apart`` by their
        pseudonyms."""
        done, new = request().audited, list[Audited]()
        if done is not None:
            person, why = actor or self._node.sessions._actor, self._purpose_now(purpose)
            requested, reported = reported, {}
            for who, every in requested.items():
                is_emergency = self._node.opener.glass.row(who) is not None
                is_named = who in apart
                audits = [(record, person, why, is_named) for _, record in every]
                rows = every
                if done and not is_emergency:
                    rows = [
                        e for e, one in zip(every, audits, strict=True) if not _reported(one, done)
                    ]
                reported |= {who: rows} if rows else {}
                new += audits
        named = {who: rows for who, rows in reported.items() if who in apart}
        drafts = [
            *self._search_drafts(reported, named, purpose),
            *self._drafts(named, purpose, actor),
        ]
        async with self._open(batch, drafts):
            if done is not None:
                done.update(new)
            yield

    def viewer(self) -> object:
        """Who sees what this task reads today: a person, through one program or none.

        ``None`` for background work and while it selects. Each call of an act that only decides
        is a reader of its own, so that what it opens is not remembered as shown.
        """
        node = self._node
        if scope().selects or not node.sessions._is_attended:
            return None
        if (deciding := decision()) is not None:
            return deciding.mark
        return node.sessions._actor, node.tokens.asking, node.desk.days.this_day()

    async def _audit_lines(self, lines: Iterable[tuple[bytes, Category]]) -> None:
        """Audit that a list shows something of these patients, each from a category.

        It is written once a day for each reader, and names no patient. So it is left out where
        this device has no key of that category.
        """
        lines = list(lines)
        require_role_for(category for _, category in lines)
        if (reader := self.viewer()) is None:
            return
        if decision() is not None:
            self.reading_soon(lines)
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

    async def listed_by(self, searches: Sequence[AuditSearch]) -> None:
        """Audit a list by what ``searches_of`` gave while the patients' keys were open here."""
        if self.viewer() is not None:
            await self._write([Draft(body=each, subject=SEARCHES) for each in searches])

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
        _note_undeclared()
        sessions = self._node.sessions
        if self.viewer() is None or not sessions.unlocked:
            return
        if (deciding := decision()) is not None:
            deciding.audits.append(partial(self._nameless, audit))
            return
        loop, session = asyncio.get_running_loop(), sessions._number
        note = self._node.owed_audits.keep(searches, service, shown) if searches or shown else None

        async def run() -> None:
            is_audited = False
            try:
                await self._nameless(audit)
                # A locked node finds no patient, and may not raise.
                is_audited = not shown or (sessions.unlocked and sessions._number == session)
            except P2pmedError as error:
                log.warning("a reading could not be audited: %s", type(error).__name__)
            finally:
                self._node.owed_audits.release(note, is_audited=is_audited)

        task = loop.create_task(run())
        self._pending.add(task)
        task.add_done_callback(self._pending.discard)

    async def _nameless(self, audit: Callable[[], Awaitable[None]]) -> None:
        with self.nameless():
            await audit()

    def reading_soon(self, lines: Iterable[tuple[bytes, Category]]) -> None:
        """``reading(lines=...)`` for synchronous methods: the entry is durable after ``settled``.

        It is made at once, so it needs no card or sign-in that has ended by then.
        """
        _note_undeclared()
        if (reader := self.viewer()) is None or not self._node.sessions.unlocked:
            return
        new = [
            e for e in dict.fromkeys(lines) if (reader, *e) not in self._listed and self._key(*e)
        ]
        searches, actor = self.searches_of(new), self._node.sessions._actor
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
        await self._node.owed_audits.settled()
        if self._pending:
            await asyncio.wait(self._pending)

    def _purpose_now(self, purpose: Purpose) -> Purpose:
        """The purpose to write: no treatment within ``by_patient``, or where nothing is shown."""
        if purpose is Purpose.TREATMENT and _decides():
            return Purpose.UPKEEP
        return Purpose.PATIENT if purpose is Purpose.TREATMENT and request().by_patient else purpose

    def _attributed(self, drafts: Sequence[Draft]) -> contextlib.AbstractContextManager[None]:
        """The block in which to submit audit entries: it names no staff member who sees nothing.

        Upkeep shows nothing to the person whose request set it off. A patient's own page names who
        handed the screen over: nothing proves that the patient sat at it.
        """
        if drafts and all(_is_for(draft, (Purpose.UPKEEP,)) for draft in drafts):
            return self._node.sessions.unattended()
        return contextlib.nullcontext()

    def _nameless_drafts(
        self, patient: bytes, records: Sequence[bytes], purpose: Purpose = Purpose.TREATMENT
    ) -> list[Draft]:
        """Build the audit entries, without the patient's pseudonym, for reading ``records``.

        It is for records that have their own keys. Empty if the audit entry must name the patient,
        or no key of the patient is available for it.
        """
        for category in (Category.GENERAL, Category.MEDICATION):
            batch = {patient: [(category, record) for record in records]}
            if not self._is_apart(patient, batch[patient]):
                return list(self._search_drafts(batch, {}, purpose))
        return []

    def _is_for_care(self) -> bool:
        """Whether a person or a program reads, and not the node for its upkeep."""
        return self._node.sessions._is_attended or request().nameless

    def _not_recent(self, batch: Batch) -> Batch:
        """What upkeep tells of: nobody looks, so the entry that this device wrote says enough."""
        kept = {
            patient: [row for row in rows if not self._is_recent(self._node.find(row[1]))]
            for patient, rows in batch.items()
        }
        return {patient: rows for patient, rows in kept.items() if rows}

    @contextlib.asynccontextmanager
    async def _audit_list(
        self,
        entries: Iterable[Entry],
        categories: Categories | None = None,
        copied: Batch | None = None,
    ) -> AsyncIterator[None]:
        """Audit that ``entries`` are behind a list or a search; ``open`` decrypts them inside.

        Each patient can see them, but other members cannot tell which patients matched. Reads by
        the node itself, such as for an index, are marked as maintenance. The records ``copied`` are
        audited with them, and not opened.
        """
        entries = list(entries)
        patients = list(dict.fromkeys(entry.envelope.subject for entry in entries))
        for at in range(0, len(patients) if len(patients) > 1 else 0, RINGS_AT_ONCE):
            if at:
                await yield_to_loop()
            with many_reads(self._node.desk.disk, len(patients)):
                for patient in patients[at : at + RINGS_AT_ONCE]:
                    with contextlib.suppress(Denied, NotFound):
                        self._node.opener.ring(patient)  # unwrapped here, a few at a time
        async with self._batch(entries, categories) as batch:
            reported = batch | (copied or {})
            apart = {who: rows for who, rows in reported.items() if self._is_apart(who, rows)}
            is_seen = self._is_for_care()
            purpose = Purpose.TREATMENT if is_seen else Purpose.UPKEEP
            if is_seen:
                self._if_refused(lambda: self._as_shown(reported))
            async with self._audited(batch, reported, apart, purpose, b""):
                yield

    @contextlib.asynccontextmanager
    async def to_index(
        self,
        records: Iterable[tuple[KeyRing, Sequence[tuple[Category, Entry]]]],
        pause: Callable[[], Awaitable[None]],
    ) -> AsyncIterator[None]:
        """Write audit entries for records that are decrypted to build the views: one per patient
        and category, marked as maintenance. ``pause`` is awaited in between.
        """
        desk, purpose = self._node.desk, Purpose.UPKEEP
        day, keys = max(0, desk.clock.wall_ms()) // DAY_MS, list[bytes]()
        batch, drafts, counts = Batch(), list[Draft](), list[int]()
        for ring, entries in records:
            await pause()
            patient = ring.patient
            reported = [(kind, entry.id) for kind, entry in entries if not self._is_recent(entry)]
            newest = {key.category: key for key in ring if key.key}
            own = [newest.get(each) or self._key(patient, each) for each in dict(reported)]
            with contextlib.suppress(Denied, NotFound):  # closed meanwhile
                if reported and (None in own or self._node.opener.glass.row(patient)):
                    drafts += self._drafts({patient: reported}, purpose, b"")
                else:
                    keys += [day_key(key, day) for key in own if key]
                    counts += Counter(kind for kind, _ in reported).values()
                batch[patient] = [(category, entry.id) for category, entry in entries]
        for at in range(0, len(keys), _TAGS_FOR_KEYS):
            some = keys[at : at + _TAGS_FOR_KEYS]
            notes = self.notes.for_supervisors(sum(counts[at : at + _TAGS_FOR_KEYS]), day)
            body = search_of(
                some, purpose=purpose.value, day=day, entropy=desk.entropy, notes=notes
            )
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
        searches, tags = list[dict[bytes, list[TagKey]]](), _TAGS_FOR_KEYS
        for patient, rows in (each for each in batch.items() if each[0] not in apart):
            tags = _TAGS_FOR_KEYS if request().audits_each else tags
            for category, count in Counter(each for each, _ in rows).items():
                if key := self._key(patient, category):
                    tags += min(count, 2)
                    if tags > _TAGS_FOR_KEYS:
                        searches, tags = [*searches, {}], min(count, 2)
                    searches[-1].setdefault(patient, []).extend([key] * count)
        for opened in searches:
            now_ms, names = self._node.desk.clock.wall_ms(), self._name_notes(opened, purpose)
            body = make_search(
                [key for keys in opened.values() for key in keys],
                purpose=self._purpose_now(purpose).value,
                now_ms=now_ms,
                entropy=self._node.desk.entropy,
                notes=(*self.notes.of(opened, max(0, now_ms) // DAY_MS), *names),
            )
            self._cited.prepared(body, opened)
            yield Draft(body=body, subject=SEARCHES)

    def _name_notes(self, opened: Opened, purpose: Purpose, actor: bytes = b"") -> list[Note]:
        """Who reads, for the patients' own clinics, in the tags that the keys leave free."""
        if self._purpose_now(purpose) is Purpose.UPKEEP:
            return []
        used = sum(2 * len({key.key_id for key in keys}) for keys in opened.values())
        return self.names.notes(opened, actor or self._node.sessions._actor, _TAGS_FOR_KEYS - used)

    def _name_drafts(self, patient: bytes, purpose: Purpose, actor: bytes) -> Iterator[Draft]:
        """An ``audit.read`` has no room for a name, so a search that opens nothing brings it."""
        if notes := self._name_notes({patient: ()}, purpose, actor):
            desk, why = self._node.desk, Purpose.UPKEEP.value
            day = max(0, desk.clock.wall_ms()) // DAY_MS
            body = search_of((), purpose=why, day=day, entropy=desk.entropy, notes=notes)
            self._cited.prepared(body, [patient])
            yield Draft(body=body, subject=SEARCHES, actor=actor)

    def _key(self, patient: bytes, category: Category) -> TagKey | None:
        """The newest key of a category that is open here, else that of the patient's referral to
        this place; the patient holds both.
        """
        opener = self._node.opener
        if (sealed := request().tag_keys) and (patient, category) in sealed:
            return sealed[patient, category]
        with contextlib.suppress(Denied, NotFound):
            if own := [key for key in opener.ring(patient) if key.category is category and key.key]:
                return own[-1]
        lent = opener.lent_records
        referred = (patient, *(each for each, _ in lent.of_person(patient)))
        answering = next(filter(None, map(lent.answering, referred)), None)
        return answering[1] if answering else None

    @contextlib.asynccontextmanager
    async def _open(self, batch: Batch, drafts: Sequence[Draft]) -> AsyncIterator[None]:
        gate = self._node.opener.gate
        token = gate.announce(name for rows in batch.values() for _, name in rows)
        try:
            with self._attributed(drafts):
                for at in range(0, len(drafts), AT_ONCE):
                    receipts = await self._node.submit_drafts(drafts[at : at + AT_ONCE])
                    await self._cited.written(each.entry for each in receipts)
            gate.stored(token)  # durable: a submission returns when it is
            yield
        finally:
            gate.done(token)

    @contextlib.asynccontextmanager
    async def _batch(
        self, entries: Iterable[Entry], categories: Categories | None
    ) -> AsyncIterator[Batch]:
        """What this device can open; while the block runs it is decoded no second time."""
        batch, entries, decoded = Batch(), list(entries), list[Entry]()
        known, is_limited = {} if categories is None else categories, role_limit()
        try:
            for start in range(0, len(entries), MANY):
                if start:
                    await yield_to_loop()
                held = self._not_own(entries[start : start + MANY])
                decoded += (new := [entry for entry in held if entry.id not in known])
                self._fill(known, new)
                for entry in held:
                    if (category := known[entry.id]) and (not is_limited or role_shows(category)):
                        batch.setdefault(entry.envelope.subject, []).append((category, entry.id))
            yield batch
        finally:
            self._node.opener.bodies.drop(entry.id for entry in decoded)

    def _fill(self, categories: Categories, entries: Iterable[Entry]) -> None:
        opener = self._node.opener
        by_patient: dict[bytes, list[Entry]] = {}
        for entry in entries:
            opener.bodies.keep(entry)
            by_patient.setdefault(entry.envelope.subject, []).append(entry)
        for patient, own in by_patient.items():
            ring = KeyRing(patient)
            with contextlib.suppress(Denied, NotFound):
                ring = opener.ring(patient)
            for entry, category in zip(own, opener.categories(own, ring), strict=True):
                # Who is sent one record is not told its category.
                is_lent = category is None and opener.lent_records.key(entry)
                categories[entry.id] = Category.GENERAL if is_lent else category

    def _drafts(self, batch: Batch, purpose: Purpose, actor: bytes) -> Iterator[Draft]:
        opener = self._node.opener
        for patient, rows in batch.items():
            grants, why = opener.leave(patient)
            grants += opener.lent_records.under(patient, (name for _, name in rows))
            yield from self._named(patient, rows, why or self._purpose_now(purpose), grants, actor)

    def _named(
        self,
        patient: bytes,
        rows: Sequence[tuple[Category, bytes]],
        purpose: Purpose,
        grants: tuple[bytes, ...],
        actor: bytes,
    ) -> Iterator[Draft]:
        for at in range(0, len(rows), READS_MAX):
            body = make_read(
                rows[at : at + READS_MAX],
                purpose=purpose.value,
                grants=grants,
                patient=patient,
                patient_key=patient_keys(self._node.state(), patient)[-1].patient_key,
                network=self._node.network,
                entropy=self._node.desk.entropy,
            )
            refs = lookups.refs(self._node, patient)
            yield Draft(body=body, subject=patient, refs=refs, actor=actor)
        yield from self._name_drafts(patient, purpose, actor) if rows else ()


def _note_undeclared() -> None:
    """Log a built-in operation that forgot ``reads_to``; its reading is audited as shown."""
    if (now := scope()).undeclared and not now.selects:
        log.warning("%s reads a record without declaring why", now.undeclared)


def _reported(audit: Audited, done: set[Audited]) -> bool:
    """What was told as shown to a person need not be told as selected for that person too."""
    record, person, why, is_named = audit
    shown = record, person, Purpose.TREATMENT, is_named
    return audit in done or (why is Purpose.UPKEEP and shown in done)


def _is_for(draft: Draft, purposes: Sequence[Purpose]) -> bool:
    return isinstance(draft.body, AuditRead | AuditSearch) and draft.body.purpose in purposes


def _decides() -> bool:
    return scope().selects or decision() is not None


@contextlib.contextmanager
def _outside_decision() -> Iterator[None]:
    token = DECISION.set(None)
    try:
        yield
    finally:
        DECISION.reset(token)
