"""The feed behind ``node.patients.changes``: finds the patients that changed, and reads them again.

As in CouchDB's ``_changes``, an event has the current state of one document, here a patient, and
not the steps that led to it. So the order of the logs does not matter, and a repeat does no harm.

The feed works in rounds. Each looks at every source of change from its place in the cursor, and
reads a patient at most once:

- transactions that were stored, and again when they are final, since their verdict may change;
- entries that came, went or lost their key behind the cursor (``ledger/revisions.py``);
- transactions that are in no log yet, such as an urgent revocation;
- grants and referrals that run out;
- all patients, at the start and when this device's keys or its trust in others change;
- all patients with new clinical tables or after a file is deleted, and on each new day those
  whose standings it changes.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from datetime import date
from functools import partial
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, NamedTuple, TypeVar

import msgspec

from p2pmed.functions.typed_lookups import own_place
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.revisions import revision, revision_count
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.application_records import RESOURCE_TYPE
from p2pmed.medical.patient.chart import CLINICAL_TABLES, fhir_date_start
from p2pmed.medical.patient.registration.feed.current_records import CurrentRecords
from p2pmed.medical.patient.registration.feed.events import (
    CaughtUp,
    FeedEvent,
    PatientChanged,
    StartOver,
)
from p2pmed.medical.patient.registration.feed.owners import patients_after
from p2pmed.medical.patient.registration.feed.stream import (
    RecordStream,
    decode_cursor,
    own_keys,
    own_places,
    resource_type,
    shared_key,
)
from p2pmed.medical.patient.registration.record_follower import CURSOR_FORMS
from p2pmed.medical.record.keys.lost_keys import lost_keys
from p2pmed.medical.record.typed.decoder import CLASSES
from p2pmed.medical.record.typed.record_types import declaration_of
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import NonNegativeInt, Wire

if TYPE_CHECKING:
    from p2pmed.medical.patient.registration.context import RegistrationContext

T = TypeVar("T")

STEPS_AT_ONCE: Final = 16
STEPS_UNSAVED_MAX: Final = 256
"""After so many transactions without an event, ``CaughtUp`` comes again for its newer cursor."""
REMEMBERED_MAX: Final = 16_384
"""Patients whose last event is remembered by its hash, so that an equal one is left out."""
HASH_BYTES: Final = 12
NEVER: Final = (2**52, b"")


class _Cursor(Wire):
    reader: bytes
    """A hash of the device's log, its facility and the wanted types."""
    keys: tuple[bytes, ...]
    trust: bytes
    """A hash of what may change any patient's records. If the date may too, the day follows;
    and while all patients are read only because of a new day, the one before."""
    stored: bytes
    provisional: tuple[tuple[bytes, NonNegativeInt], ...]
    """By log, the first transaction that was not final when it was read."""
    revisions: NonNegativeInt
    unlogged: tuple[bytes, ...]
    """Short ids of the transactions that were read while they were in no log."""
    timer: tuple[NonNegativeInt, bytes]
    """The first moment at which a patient changes by the clock, and that patient."""
    swept: bytes | None
    """While all patients are read: the last one so far."""
    due: tuple[bytes, ...]
    """Further patients that the last transaction concerns."""


class _Cause(NamedTuple):
    """Something that may have changed patients' records."""

    kind: str
    subject: bytes
    entry: Entry | None = None
    must_report: bool = False
    """Whether to give an event also if nothing shows that the patient was ever open here."""
    since: date | None = None
    """Nothing but the date has changed, which was this one before."""


_NOTHING: Final = _Cause("", b"")


class ChangeFeed(RecordStream[FeedEvent]):
    """One reader. Raises ``Invalid`` for a wrong type or cursor."""

    def __init__(
        self,
        node: RegistrationContext,
        kinds: Sequence[type],
        cursor: bytes | str | None,
        *,
        with_chart: bool = False,
    ) -> None:
        super().__init__(node, {*map(resource_type, kinds)} or CLASSES)
        forms = [each for each in kinds if resource_type(each) == RESOURCE_TYPE]
        forms.sort(key=lambda each: declaration_of(each) is None)  # the narrower classes first
        self._records = CurrentRecords(node, self._types, forms, with_chart=with_chart)
        self._wanted = [*self._types, *_own_shapes(forms)]
        """What a cursor must have been made for."""
        self._has_rows = bool(cursor)
        start = decode_cursor(cursor, _Cursor, *CURSOR_FORMS) if cursor else None
        self._resume(start if isinstance(start, _Cursor) else self._beginning(b""))

    def _beginning(self, reader: bytes) -> _Cursor:
        desk = self._node.desk
        logs = (log.key for log in desk.logs.readable())
        final = tuple((log.to_bytes(), desk.final_next(log)) for log in logs)
        return _Cursor(reader, (), b"", b"", final, revision_count(desk.disk), (), NEVER, b"", ())

    def _resume(self, at: _Cursor) -> None:
        self._stack.close()
        self._unread = self._stack.enter_context(self._node.desk.unread(at.stored or None))
        self._reader, self._keys = at.reader, at.keys
        self._provisional = {LogKey.from_bytes(log): seq for log, seq in at.provisional}
        self._revisions, self._unlogged, self._swept = at.revisions, set(at.unlogged), at.swept
        self._trust, self._day, self._since = at.trust[:HASH_BYTES], *_days_in(at.trust)
        self._earlier_timer = at.timer
        self._timers: dict[bytes, int] = {}
        """Of the patients that this reader has read; ``_earlier_timer`` stands for the others."""
        self._due = dict.fromkeys(at.due, False)
        self._cause: _Cause | None = None
        self._round: Iterator[_Cause] = iter(())
        self._read: dict[bytes, bool] = {}
        """The patients of this round, and whether they had an event."""
        self._given: dict[bytes, bytes] = {}
        self._unsaved = STEPS_UNSAVED_MAX

    def _cursor(self) -> bytes:
        at = _Cursor(
            reader=self._reader,
            keys=self._keys,
            trust=self._trust + f"{self._day or ''} {self._since or ''}".encode(),
            stored=self._unread.cursor(),
            provisional=tuple((log.to_bytes(), seq) for log, seq in self._provisional.items()),
            revisions=self._revisions,
            unlogged=tuple(sorted(self._unlogged)),
            timer=min(self._earlier_timer, self._first_timer()),
            swept=self._swept,
            due=tuple(self._due),
        )
        return codec.encode(at)

    def _first_timer(self) -> tuple[int, bytes]:
        return min(zip(self._timers.values(), self._timers, strict=True), default=NEVER)

    async def _next(self) -> FeedEvent | None:
        node = self._node
        await node.catch_up()
        # The table outlasts a card or an emergency. And an audit entry with the pseudonym would
        # show every member whose the prescription before it is.
        with node.opener.lasting(), node.reader.nameless():
            if self._starts_over():
                return StartOver(cursor=self._cursor())
            if event := await self._finish_round():
                return event
            self._round = self._new_round()
            if event := await self._finish_round():
                return event
        if self._unsaved < STEPS_UNSAVED_MAX:
            return None
        await node.desk.flush()
        self._unsaved = 0
        return CaughtUp(cursor=self._cursor())

    def _starts_over(self) -> bool:
        """Begin again if the cursor does not fit; whether the application has rows to delete."""
        desk, keys = self._node.desk, own_keys(self._node)
        reader = _hash(desk.own_log.to_bytes(), own_place(desk), self._wanted)
        fits = reader == self._reader and set(self._keys) <= set(keys)
        if not fits:
            self._resume(self._beginning(reader))
        self._keys = keys
        return self._has_rows and not fits

    async def _finish_round(self) -> PatientChanged | None:
        """The next event of the round that is under way."""
        while True:
            for patient, must_report in list(self._due.items()):
                event = await self._changed(patient, must_report)
                del self._due[patient]
                if event is not None:
                    self._has_rows, self._unsaved = True, STEPS_UNSAVED_MAX
                    return replace(event, cursor=self._cursor())
            self._cause = cause = self._cause or next(self._round, None)
            if cause is None:
                return None
            if cause is not _NOTHING:
                self._due = dict.fromkeys(await self._concerned(cause), cause.must_report)
            self._cause, self._unsaved = None, self._unsaved + 1
            if not self._unsaved % STEPS_AT_ONCE:
                await self._node.desk.give_way()

    async def _concerned(self, cause: _Cause) -> list[bytes]:
        records = self._records
        if records.deletes_a_file(cause.entry):
            self._sweep_all()
        if cause.kind in self._node.desk.types.having(EffectOnReads.NONE):
            return []
        if records.is_dated and cause.kind.startswith(CLINICAL_TABLES):
            self._sweep_all()
        has_aged = partial(records.has_aged, cause.subject, cause.since or date.min)
        if cause.since and not await self._unbroken(has_aged):
            return []
        return await self._unbroken(partial(records.concerned, *cause[:3]))

    def _sweep_all(self, since: date | None = None) -> None:
        self._swept, self._since = b"", since

    async def _changed(self, patient: bytes, must_report: bool) -> PatientChanged | None:
        """Read a patient, unless this round has; ``None`` if there is nothing new to tell."""
        if patient in self._read and (self._read[patient] or not must_report):
            return None
        desk, now = self._node.desk, self._node.desk.now_ms()
        with self._node.reader.once():
            event = await self._unbroken(partial(self._records.of, patient, even_empty=must_report))
        if event is None:
            self._read[patient] = False
            return None
        await desk.flush()  # else a power cut could take from the node what the table has
        self._node.sessions.must_be_open()
        self._set_timer(patient, after=now)
        self._read[patient] = True
        if len(self._given) > REMEMBERED_MAX:
            self._given.clear()
        before, self._given[patient] = self._given.get(patient), _hash(event)
        return None if before == self._given[patient] else event

    async def _unbroken(self, read: Callable[[], Awaitable[T]]) -> T:
        """Read again if the node was locked meanwhile: that would look like the end of a grant."""
        sessions = self._node.sessions
        while True:
            number, found = sessions._number, await read()
            sessions.must_be_open()
            if number == sessions._number:
                return found

    def _set_timer(self, patient: bytes, *, after: int) -> None:
        self._timers.pop(patient, None)
        if coming := [each for each in self._records.times(patient) if each > after]:
            self._timers[patient] = min(coming)

    # --- the sources of change; each moves its place in the cursor before it yields ------------

    def _new_round(self) -> Iterator[_Cause]:
        """All bounds are fixed first, so that one reading of a patient covers the whole round."""
        desk, logs = self._node.desk, self._node.desk.logs
        self._read.clear()
        self._check_trust()
        final = {
            log: desk.final_next(log) for log in (*self._provisional, *self._unread.author_logs())
        }
        self._provisional = final | self._provisional
        sources = (
            map(_cause_of, self._unread),
            self._newly_final(final),
            self._revised(revision_count(desk.disk)),
            self._outside_logs([*logs.ahead.values(), *desk.held_back.entries()]),
            self._run_out(desk.now_ms()),
            self._sweep(),
        )
        for source in sources:
            yield from source

    def _check_trust(self) -> None:
        node = self._node
        lost = lost_keys(node.state(), node.opener.inherited)
        revoked = [*map(sorted, (lost.dead, lost.distrusted, lost.succeeded))]
        forked = [log.key.to_bytes() for log in node.desk.logs if log.frozen]
        trust = _hash(self._keys, shared_key(node), own_places(node), node.ledger, revoked, forked)
        day = clinic_today(node) if self._records.is_dated else None
        if (trust, day) != (self._trust, self._day):
            self._sweep_all(self._day if trust == self._trust and self._swept is None else None)
            self._trust, self._day = trust, day

    def _newly_final(self, final: dict[LogKey, int]) -> Iterator[_Cause]:
        desk = self._node.desk
        for log, end in final.items():
            for entry in desk.logs.entries(log, self._provisional[log], end):
                self._provisional[log] = desk.logs.seq_in(log, entry) + 1
                # A grant or a registration that is refused in the end leaves no trace in the state.
                yield _cause_of(entry, must_report=not desk.verdict_of(entry).applied)
            if end >= desk.logs.next_seq(log):
                del self._provisional[log]

    def _revised(self, count: int) -> Iterator[_Cause]:
        while self._revisions != count:
            if (found := revision(self._node.desk.disk, self._revisions)) is None:
                self._revisions = count
                self._sweep_all()  # the journal does not reach back so far
                return
            self._revisions += 1
            kind, subject = found
            yield _Cause(kind, subject, must_report=not kind)

    def _outside_logs(self, entries: Iterable[Entry]) -> Iterator[_Cause]:
        by_name = {entry.id[:6]: entry for entry in entries}
        self._unlogged &= by_name.keys()
        for name in sorted(by_name.keys() - self._unlogged):
            self._unlogged.add(name)
            yield _cause_of(by_name[name])

    def _run_out(self, now: int) -> Iterator[_Cause]:
        moment, first = self._earlier_timer
        if moment <= now:  # the cursor has only the first timer, so the others are looked up
            for patient in patients_after(self._node, b""):
                if not self._read.get(patient):
                    self._set_timer(patient, after=moment if patient < first else moment - 1)
                yield _NOTHING
            self._earlier_timer = NEVER
        while (timer := self._first_timer())[0] <= now:
            del self._timers[timer[1]]
            yield _Cause("", timer[1])

    def _sweep(self) -> Iterator[_Cause]:
        if self._swept is not None:
            for patient in patients_after(self._node, self._swept):
                self._swept = patient
                yield _Cause("", patient, since=self._since)
            self._swept = None


def _cause_of(entry: Entry, *, must_report: bool = False) -> _Cause:
    must_report |= entry.kind == "record.shred"
    return _Cause(entry.kind, entry.envelope.subject, entry, must_report)


def _days_in(trust: bytes) -> tuple[date | None, date | None]:
    day, _, since = trust[HASH_BYTES:].decode(errors="replace").partition(" ")
    return fhir_date_start(day), fhir_date_start(since)


def _own_shapes(forms: Sequence[type[object]]) -> list[str]:
    """Each application type with its fields: with another field, a table needs all rows again."""
    declared = [found for each in forms if (found := declaration_of(each))]
    shapes = sorted(" ".join((each.name, *sorted(each.fields))) for each in declared)
    has_both = 0 < len(declared) < len(forms)
    return [*shapes, RESOURCE_TYPE] if has_both else shapes


def _hash(*values: object) -> bytes:
    return blake2b(msgspec.msgpack.encode(values, enc_hook=str), digest_size=HASH_BYTES).digest()
