"""Follows the records of one type as they arrive, from a cursor, causes first.

A closed record comes with the grant, referral or key that opens it (``feed/access.py``). Each
record that is opened is audited like any other read, in batches (``feed/batches.py``).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import TYPE_CHECKING, Final, NamedTuple, TypeVar

from p2pmed.ledger.transaction import Entry
from p2pmed.medical.patient.registration.feed import cases
from p2pmed.medical.patient.registration.feed.access import PassedAccess
from p2pmed.medical.patient.registration.feed.batches import Batches
from p2pmed.medical.patient.registration.feed.owners import Owners, patients_after, undone_by
from p2pmed.medical.patient.registration.feed.statuses import RecordStatusCache
from p2pmed.medical.patient.registration.feed.stream import (
    RecordStream,
    decode_cursor,
    own_keys,
    resource_type,
    shared_key,
    typed_as,
)
from p2pmed.medical.patient.timelines import RECORDS, TimelineItem
from p2pmed.medical.record.access import lookups, visitor_records
from p2pmed.medical.record.access.pieces import is_keyless
from p2pmed.medical.record.consent import patient_grants
from p2pmed.medical.record.records import later_record_versions
from p2pmed.medical.record.timeline import causal_order
from p2pmed.medical.record.unlinkable_notes import RECORD_NOTE_TYPE
from p2pmed.values import Redacted
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire

if TYPE_CHECKING:
    from p2pmed.medical.patient.registration.context import RegistrationContext

T = TypeVar("T")

WAITING_MAX: Final = 256
"""Grants that begin later, and records that lack their key or a passphrase, in one cursor."""
MAY_OPEN: Final = ("access.", "emergency.", "record.reseal", "referral.send")
"""Types after which a patient's earlier records may open."""
_ONLY: Final = {
    **cases.KINDS,
    "prescription.issue": "MedicationRequest",
    **dict.fromkeys(("prescription.give", "drug.dispense", "drug.part"), "MedicationDispense"),
}
"""Transaction types that always give one FHIR type, so that other readers need not open them."""


class Followed[T](Redacted, kw_only=True):
    """One record from ``node.patients.follow``."""

    typed: T
    """What its class can hold of the record; ``item.resource`` has all of it, as FHIR."""
    item: TimelineItem
    cursor: bytes
    """Pass it to ``follow`` to go on after this record."""
    closed: int
    """Records so far, of any type, that this device could not open."""


class _ListingCursor(Wire):
    """The cursor of versions up to 0.7, which listed the closed records."""

    events: bytes
    waiting: tuple[Bytes32, ...]
    given_up: NonNegativeInt


class _Cursor(Wire):
    events: bytes
    waiting: tuple[Bytes32, ...]
    """Transactions before ``events`` that are not passed yet."""
    closed: NonNegativeInt
    keys: tuple[bytes, ...]
    """This device's keys whose records have all come."""
    swept: bytes
    """The last patient whose records have come by the other keys too."""
    after: bytes
    """The transaction or patient whose records are under way, followed by the last one's id."""


CURSOR_FORMS: Final = (_Cursor, _ListingCursor)


class _Work(NamedTuple):
    """The records that a transaction brings, or that a new key opens of one patient."""

    name: bytes
    """That transaction's id, or the pseudonym."""
    records: deque[Entry]
    before: PassedAccess | None = None
    """If they are earlier records: what was open without it."""


class Follower(RecordStream[Followed[T]]):
    """One reader. Raises ``Invalid`` or ``NotFound`` for a wrong type or cursor."""

    def __init__(
        self,
        node: RegistrationContext,
        wanted: type[T],
        cursor: bytes | str | None,
    ) -> None:
        self._wanted, self._resource = wanted, resource_type(wanted)
        super().__init__(node, [self._resource])
        self._status_cache = RecordStatusCache(
            node, self._stack.enter_context(node.desk.unread(None))
        )
        at = (
            decode_cursor(cursor, *CURSOR_FORMS)
            if cursor
            else _ListingCursor(cbor.encode([]), (), 0)
        )
        if isinstance(at, _ListingCursor):
            at = _Cursor(at.events, at.waiting, at.given_up, (), b"", b"")
        assert isinstance(at, _Cursor)
        self._events, self._closed, self._after = at.events, at.closed, at.after
        self._keys, self._swept = at.keys, at.swept
        self._new_keys: set[bytes] = set()
        self._sweep: Iterator[bytes] = iter(())
        self._patient = b""
        """The one that the sweep has come to."""
        self._unread = self._stack.enter_context(node.desk.unread(at.events))
        self._batches = Batches(
            node, self._unread, self._stack.enter_context(node.desk.unread(None))
        )
        self._owners = Owners(node)
        self._queue = dict.fromkeys(at.waiting, b"")
        """Transactions to take next, each with its place in the logs; empty for a waiting one."""
        self._waiting = dict.fromkeys(at.waiting)
        self._work: _Work | None = None
        self._access: dict[bytes, PassedAccess] = {}
        self._access_at = 0
        self._postponed: set[bytes] = set()
        """Records that count as closed, though their grant is only further on in the logs."""

    async def _next(self) -> Followed[T] | None:
        is_retried = False
        while True:
            if self._work is not None:
                if followed := await self._go_on(self._work):
                    return followed
            elif self._patient:
                self._work = await self._opened_by(self._patient, self._patient)
            elif self._queue:
                await self._take(next(iter(self._queue)))
            elif not await self._find_more():
                if is_retried:
                    return None
                is_retried = True
                self._queue = {name: b"" for name in self._waiting if not self._must_wait(name)}

    async def _find_more(self) -> bool:
        """Choose the next patient that a new key may open, or else the next transactions."""
        await self._node.catch_up()
        if self._node.sessions.unlocked:
            self._check_keys()
        if self._new_keys:
            self._patient = next(self._sweep, b"")
            if not self._patient:
                self._keys, self._new_keys, self._swept = (*self._keys, *self._new_keys), set(), b""
            return True
        batch = self._batches.next()
        self._queue = {entry.id: place for entry, place in batch}
        self._access.clear()
        await self._batches.open([*self._likely_due(entry for entry, _ in batch)])
        await self._node.desk.give_way()
        return bool(batch)

    def _likely_due(self, batch: Iterable[Entry]) -> Iterator[Entry]:
        """The records that are open by what was passed, or by a grant before them in the batch."""
        granted = set()
        for entry in batch:
            patient = entry.envelope.subject
            is_grant = entry.kind in ("patient.register", "access.grant")
            if is_grant and entry.id in self._passed_access(patient).openers:
                granted.add(patient)
            if entry.kind in RECORDS and (patient in granted or self._is_open(entry)):
                yield entry

    def _check_keys(self) -> None:
        keys = (*own_keys(self._node), shared_key(self._node))
        self._keys = tuple(key for key in keys if key in self._keys or not self._keys)
        if (new := set(keys) - set(self._keys)) != self._new_keys:
            self._swept = b"" if self._new_keys else self._swept
            self._new_keys, self._sweep = new, patients_after(self._node, self._swept)
            self._access.clear()

    def _is_passed(self, name: bytes) -> bool:
        return (
            name not in self._queue
            and name not in self._waiting
            and self._unread.has_announced(name)
        )

    def _passed_access(self, patient: bytes) -> PassedAccess:
        if self._access_at != self._node.desk.logs.grown:  # a grant may have come, or ended
            self._access, self._access_at = {}, self._node.desk.logs.grown
            self._check_keys()
        if patient not in self._access:
            is_swept = patient <= self._swept or (self._work and self._work.name == patient)
            new_keys = () if is_swept else self._new_keys
            self._access[patient] = PassedAccess(self._node, patient, self._is_passed, new_keys)
        return self._access[patient]

    def _is_open(self, entry: Entry) -> bool:
        """Whether an ordinary record is due by what was passed; this decrypts nothing."""
        if entry.kind not in RECORDS:
            return False
        access = self._passed_access(entry.envelope.subject)
        # A registration has the first grants in it.
        return access.has_any and (entry.id in access.openers or access.opens(entry))

    def _must_wait(self, name: bytes) -> bool:
        """Whether a transaction may open something later, without a further one that tells so."""
        node = self._node
        if (entry := node.find(name)) is None:
            return False
        patient = entry.envelope.subject
        if entry.kind == "access.grant":
            rows = (e.row for e in patient_grants(node.state(), patient) if e.row.entry == name)
            own, now = node.opener.secrets(), node.desk.now_ms()
            return any(row.since > now and row.grantee in own for row in rows)
        if entry.kind not in RECORDS or not self._passed_access(patient).openers:
            return False
        if is_keyless(node.desk, entry):
            return True
        return lookups.category_of(node, entry) is None and (
            bool(lookups.behind_passphrase(node, patient, [entry]))
            or node.opener.lent_records.awaits_key(entry)
        )

    def _wait(self, name: bytes) -> None:
        if len(self._waiting) < WAITING_MAX:
            self._waiting[name] = None

    async def _take(self, name: bytes) -> None:
        """Pass one transaction, and find the records that it brings."""
        node, entry = self._node, self._node.find(name)
        work, is_early = _Work(name, deque()), False
        if entry is not None:
            is_early = entry.kind == "access.grant" and self._must_wait(name)
            if entry.kind.startswith(MAY_OPEN):
                work = await self._opened_by(name, entry.envelope.subject)
            body = None if entry.kind == "record.add" else node.body(entry)  # it undoes nothing
            undone = filter(None, map(node.find, undone_by(entry, body)))
            own = (
                () if entry.kind == RECORD_NOTE_TYPE and not entry.envelope.refs else (entry,)
            )  # no record
            work.records.extend(each for each in (*own, *undone) if self._may_be_wanted(each.kind))
            if entry.kind in RECORDS:
                self._owners.recent.append(entry.envelope.subject)
            if entry.kind not in ("record.add", "record.amend"):
                self._access.pop(entry.envelope.subject, None)
        self._events = self._queue.pop(name) or self._events
        self._waiting.pop(name, None)
        self._work = work
        if is_early:
            self._wait(name)

    async def _opened_by(self, name: bytes, patient: bytes) -> _Work:
        """The passed records that a transaction may open; a new key, if ``name`` is the patient."""
        node = self._node
        await node.desk.give_way()
        self._check_keys()
        new_keys = self._new_keys if patient > self._swept else ()
        before = PassedAccess(node, patient, lambda e: e != name and self._is_passed(e), new_keys)
        is_reseal = (entry := node.find(name)) is not None and entry.kind == "record.reseal"
        # A new key may open letters, also where it opens no further record.
        if before.is_whole and not is_reseal and not (name == patient and before.has_any):
            return _Work(name, deque())
        await visitor_records.refresh(node, patient)
        await node.desk.find_parts(patient, load=True)
        named = (*node.timelines.entries(patient), *cases.entries(node, patient, [self._resource]))
        earlier = causal_order([*named, *self._owners.look_at(patient)])
        places = [name + each.id for each in earlier]
        start = places.index(self._after) + 1 if self._after in places else 0
        due = [
            each
            async for each in node.desk.paced(earlier[start:], 64)
            if self._was_closed(each, before)
        ]
        self._access.pop(patient, None)
        return _Work(name, deque(due), before)

    def _was_closed(self, entry: Entry, before: PassedAccess) -> bool:
        is_passed = self._may_be_wanted(entry.kind) and self._is_passed(entry.id)
        return is_passed and not before.opens(entry)

    async def _go_on(self, work: _Work) -> Followed[T] | None:
        """The next of a transaction's records that is due, and of the wanted type."""
        while work.records:
            entry = work.records[0]
            item = await self._opened(entry, work)
            if item and item.kind == self._resource:
                item = await self._status_cache.added(item)
            is_due = self._count(entry, item, work)
            work.records.popleft()
            if item and is_due and (typed := self._typed(item)) is not None:
                closed = max(0, self._closed - len(self._postponed)) + len(self._waiting)
                return Followed(typed=typed, item=item, cursor=self._cursor(entry), closed=closed)
        if work.name == self._patient:
            self._swept, self._patient = self._patient, b""
        self._work = None
        return None

    def _typed(self, item: TimelineItem) -> T | None:
        """A record as the wanted class. Most are of another type, and are not parsed."""
        return typed_as(item, self._wanted) if item.kind == self._resource else None

    def _count(self, entry: Entry, item: TimelineItem | None, work: _Work) -> bool:
        """Count a record as closed, or as no longer so; whether the reader gets it now."""
        is_new = entry.id == work.name
        if item is None or not self._passed_access(item.patient).opens(entry, item):
            if is_new:
                self._count_closed(entry, is_readable=item is not None)
            return False
        if work.before is not None and not is_new:
            if work.before.opens(entry, item):
                return False
            self._closed = max(0, self._closed - 1)
            self._postponed.discard(entry.id)
        return not self._follows_correction(item, work)

    def _count_closed(self, entry: Entry, *, is_readable: bool) -> None:
        if self._must_wait(entry.id):
            self._wait(entry.id)
        if entry.id not in self._waiting:
            self._closed += 1
        if is_readable or (entry.kind in RECORDS and self._has_key(entry)):
            self._postponed.add(entry.id)

    def _follows_correction(self, item: TimelineItem, work: _Work) -> bool:
        """Whether a later version may have come, as when a referral brought only that one."""
        node = self._node
        if not item.superseded or item.retracted:
            return False
        access = work.before or self._passed_access(item.patient)
        later = filter(self._is_passed, later_record_versions(node.state(), item.id)[1:])
        return any(access.was_wider or access.opens(e) for e in filter(None, map(node.find, later)))

    def _cursor(self, last: Entry) -> bytes:
        work, waiting, after = self._work, tuple(self._waiting), b""
        if work is not None and work.before is not None:
            after = work.name + last.id
            if work.records and work.name != self._patient:  # it is taken again, for the rest
                waiting = (work.name, *waiting)
        at = _Cursor(self._events, waiting, self._closed, self._keys, self._swept, after)
        return codec.encode(at)

    def _may_be_wanted(self, kind: str) -> bool:
        if kind in _ONLY:
            return _ONLY[kind] == self._resource
        return kind in RECORDS or kind in self._node.timelines.apart.kinds

    def _has_key(self, entry: Entry) -> bool:
        node = self._node
        if not self._passed_access(entry.envelope.subject).has_any:
            return False
        return bool(lookups.category_of(node, entry) or node.opener.lent_records.key(entry))

    async def _opened(self, entry: Entry, work: _Work) -> TimelineItem | None:
        """Audit and decrypt a record; ``None`` if it is closed."""
        node, patient = self._node, entry.envelope.subject
        node.sessions.must_be_open()
        if entry.kind in cases.KINDS:
            await node.catch_up()
            return await cases.case_item(node, entry)
        if entry.kind in node.timelines.apart.nameless:
            patient = await self._owners.of(entry)
        if not patient or (entry.kind in RECORDS and not self._is_open(entry)):
            return None
        if work.before is not None and entry.kind in RECORDS and entry.id not in self._batches:
            coming = islice(work.records, self._batches.size)
            await self._batches.open([*filter(self._is_open, coming)])
        if (item := self._batches.take(entry.id)) is None:
            items = await node.timelines.held_items(patient, only={entry.id})
            item = next((each for each in items if each.id == entry.id), None)
        return item if item and item.resource is not None else None
