"""Author logs on the disk: the only writer of lanes and entries.

Rules:

* A log is gapless: an entry is appended only at ``next_seq`` and only onto ``head``.
* ``durable_next`` follows ``next_seq`` when the flush that covers an append is done; what
  others are told of (frontiers, ``Have``) is the durable part only.
* A forked log is frozen: the branch stored first goes on being read, and nothing is appended
  any more. Of other branches the evidence is kept, and what a block orders of them: validators
  may hold different branches, and whoever holds the other one must be able to follow.

* Of an entry that was pruned, or that a snapshot left out, a *stub* stands in the log: its id
  (``stubs.py``). Reading passes it over; what needs every entry of a stretch finds none.

Layout (``Space``): ``LANE`` author + incarnation -> ``AuthorLogRow``; ``ENTRY`` number + seq ->
signed bytes; ``ENTRY_ID`` id -> number + seq; ``SUBJECT`` as in ``spans.py``;
``FORK`` lane + seq + id -> signed bytes; ``LOCAL`` "branch" + id -> number + seq.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections import OrderedDict
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import chain, islice, takewhile
from typing import Final

from p2pmed.errors import CorruptRow, LocalProtocolError, OutOfReach
from p2pmed.ledger.author_log import (
    AuthorLog,
    AuthorLogRow,
    cut_back,
    entry_row_key,
    fork_key,
    is_copy_log,
    rows_of,
)
from p2pmed.ledger.copies import COPIES_LOG_KEY, Copies
from p2pmed.ledger.history import holding
from p2pmed.ledger.partly import pass_over
from p2pmed.ledger.revisions import add_revision
from p2pmed.ledger.spans import places_in
from p2pmed.ledger.stubs import StubReason, make_stub, stub_id, stub_why
from p2pmed.ledger.transaction import Entry, LogKey, open_entry
from p2pmed.limits import AUTHOR_LOGS_MAX, BLOCK_BYTES_MAX, INCARNATIONS_MAX
from p2pmed.wire import codec
from p2pmed.world import Disk, Space, get_all, rows_under

__all__ = ["REVISED", "AuthorLog", "AuthorLogs"]

BRANCHES_WANTED_MAX: Final = 64
"""Branches that blocks order and that are not here, asked for at once."""

_BRANCH: Final = b"branch"
_ENTRY, _ENTRY_ID, _SUBJECT = Space.ENTRY, Space.ENTRY_ID, Space.SUBJECT

REVISED: Final = b"revised "
"""Row of ``Space.LOCAL``, before a type's name, a space and a subject: see ``note_revised``."""
ENTRIES_CACHED_MAX: Final = 8_192
"""Decoded entries kept: two full blocks, so that what was just stored is executed undecoded."""

BYTES_CACHED_MAX: Final = 4 * BLOCK_BYTES_MAX
"""Signed bytes of these, of which a decoded entry holds three copies: long entries are fewer."""


class AuthorLogs:
    """All author logs of one node."""

    def __init__(self, disk: Disk, network: bytes) -> None:
        self._disk = disk
        self.network = network
        self._author_logs: dict[LogKey, AuthorLog] = {}
        self._order: list[AuthorLog] = []
        """In the order of the keys; logs come seldom and are looked through all the time."""
        self._numbers: dict[int, AuthorLog] = {}
        self._next_number = 0
        self._cache: OrderedDict[bytes, Entry] = OrderedDict()
        self._cached_at: dict[bytes, bytes] = {}
        """Place to id, of the entries in the cache."""
        self._cached_bytes = 0
        self._missing: set[bytes] | None = None
        self._logs_of: dict[bytes, int] = {}
        """How many logs an author has here."""
        self.wanted: dict[tuple[LogKey, int, bytes], None] = {}
        """Log, seq and id of entries that a block orders and that another branch hides."""
        self.ordered: dict[LogKey, int] = {}  # how far a block orders a log that ends earlier here
        self.copies = Copies(disk, network)
        """Single entries of logs that are not held. ``find`` and ``about`` include them."""
        self.ahead: dict[bytes, Entry] = {}  # recalls and revocations before their logs, by id
        self.grown = 0
        """How often a log grew since they were opened."""
        self._grown_at: dict[LogKey, int] = {}
        """By log, ``grown`` when it last grew; the latest last."""
        self.revisions = 0
        """How often an entry about a subject was changed in its place since then."""
        self._load()

    def _load(self) -> None:
        rows = self._disk.scan(Space.LANE, b"", b"\xff" * 49, limit=AUTHOR_LOGS_MAX)
        for raw_key, raw in rows:
            row = codec.decode(raw, AuthorLogRow)
            key, end = LogKey.from_bytes(raw_key), row.next_seq
            log_key = AuthorLog(key, row.number, end, end, row.head, row.frozen)
            self._add(log_key)
            if log_key.frozen:
                if cut_back(self._disk, log_key, self.network):
                    self._stage_author_log(log_key)
                self._dispute(log_key)

    def _add(self, author_log: AuthorLog) -> None:
        self._author_logs[author_log.key] = self._numbers[author_log.number] = author_log
        self._next_number = max(self._next_number, author_log.number + 1)  # damage can leave gaps
        insort(self._order, author_log, key=lambda each: each.key)
        self._logs_of[author_log.key.author] = self._logs_of.get(author_log.key.author, 0) + 1

    # --- reading ------------------------------------------------------------------------

    def __iter__(self) -> Iterator[AuthorLog]:
        return iter(tuple(self._order))

    def __len__(self) -> int:
        return len(self._author_logs)

    def author_log(self, key: LogKey) -> AuthorLog | None:
        """The log, or ``None`` if nothing of it is here."""
        return self._author_logs.get(key)

    def frontier(self) -> Sequence[tuple[LogKey, int]]:
        """Every log with the seq after its last durable entry, in the order of the keys."""
        return [(author_log.key, author_log.durable_next) for author_log in self]

    def readable(self) -> list[AuthorLog]:
        """What a reader of all entries goes through: the logs, and the copies as one more."""
        logs = [author_log for author_log in self._order if not is_copy_log(author_log.key)]
        return [*logs, self.copies.log_key] if self.copies.log_key.next_seq else logs

    def readable_ends(self) -> list[tuple[LogKey, int]]:
        """As ``frontier``, with the copies."""
        return [(author_log.key, author_log.durable_next) for author_log in self.readable()]

    def position(self, entry_id: bytes) -> tuple[LogKey, int] | None:
        """Where such a reader meets an entry: among the copies if it came first as one."""
        position = self.copies.position(entry_id)
        return self.place(entry_id) if position is None else (COPIES_LOG_KEY, position)

    def seq_in(self, key: LogKey, entry: Entry) -> int:
        """The position of an entry that was read from the log ``key``, or from the copies."""
        return self.copies.position(entry.id) or 0 if key == COPIES_LOG_KEY else entry.seq

    def executed_at(self, entry: Entry) -> tuple[LogKey, int]:
        """Where a ledger meets an entry: at its own place, or at the take that named the copy."""
        return self.copies.taken_at(entry.id) or (entry.log_key, entry.seq)

    def has(self, entry_id: bytes) -> bool:
        """Whether an entry has come, with its log or as a copy."""
        return self.place(entry_id) is not None or entry_id in self.copies

    def opening(self, key: LogKey) -> Entry | None:
        """The first entry of a log, which says whose it is; also where only copies of it came."""
        return self.entry(key, 0) or self.copies.opening(key)

    def openings_of(self, author: bytes) -> list[Entry]:
        """The first entry of each of a device's logs, also where only copies of it came."""
        held = filter(None, (self.entry(log.key, 0) for log in self.of_author(author)))
        return list({each.id: each for each in (*held, *self.copies.openings_of(author))}.values())

    def before(self, entry: Entry) -> Iterator[Entry]:
        """The entries that precede ``entry`` in its log, the newest first, while they are here."""
        while entry.seq and (earlier := self.find(entry.envelope.prev)):
            yield (entry := earlier)

    def grown_since(self, mark: int) -> list[AuthorLog]:
        """The logs that grew since ``grown`` was ``mark``, the latest first."""
        later = takewhile(lambda item: item[1] > mark, reversed(self._grown_at.items()))
        return [self._author_logs[key] for key, _ in later]

    def of_author(self, author: bytes) -> list[AuthorLog]:
        """The logs of one device, in the order of their keys."""
        first = bisect_left(self._order, author, key=lambda each: each.key.author)
        return self._order[first : first + self._logs_of.get(author, 0)]

    def next_seq(self, key: LogKey) -> int:
        """The seq after the last durable entry; 0 for an unknown log."""
        author_log = self._author_logs.get(key)
        if author_log is None:
            return self.copies.log_key.durable_next if key == COPIES_LOG_KEY else 0
        return author_log.durable_next

    def read(self, key: LogKey, start: int, end: int, *, bytes_max: int) -> list[bytes]:
        """Signed bytes of entries ``start <= seq < end``, durable ones, up to ``bytes_max``.

        At least one is given if there is one. They end where a stub has no tombstone.
        """
        author_log = self._author_logs.get(key)
        if author_log is None:
            return []
        found: list[bytes] = []
        total = 0
        end = min(end, author_log.durable_next)
        for seq, row in zip(
            range(start, end), rows_of(self._disk, author_log, start, end), strict=True
        ):
            raw = row or self._raw(author_log, seq)
            if stub_id(raw) is not None:
                if (tombstone := self.tombstone(key, seq)) is None:
                    break
                raw = tombstone.raw
            if found and total + len(raw) > bytes_max:
                break
            found.append(raw)
            total += len(raw)
        return found

    def entry(self, key: LogKey, seq: int) -> Entry | None:
        """The entry at ``seq``, or ``None`` if it is not here."""
        author_log = self._author_logs.get(key)
        if author_log is None or not 0 <= seq < author_log.next_seq:
            return next(self.copies.between(seq, seq + 1), None) if key == COPIES_LOG_KEY else None
        return self._decoded(author_log, seq)

    def tombstone(self, key: LogKey, seq: int) -> Entry | None:
        """What the author signed for this place after losing its entry, if anything."""
        return next((each for each in self._beside(key, seq) if each.is_tombstone), None)

    def _beside(self, key: LogKey, seq: int | None = None) -> Iterator[Entry]:
        prefix = key.to_bytes() if seq is None else fork_key(key, seq, b"")
        for _, raw in rows_under(self._disk, Space.FORK, prefix):
            yield open_entry(raw, network=self.network)

    def entries(self, key: LogKey, start: int, end: int) -> Iterator[Entry]:
        """Entries ``start <= seq < end`` that are here."""
        author_log = self._author_logs.get(key)
        if author_log is not None:
            for seq in range(start, min(end, author_log.next_seq)):
                if (entry := self._decoded(author_log, seq)) is not None:
                    yield entry
        elif key == COPIES_LOG_KEY:
            yield from self.copies.between(start, end)

    def undropped(self, key: LogKey, start: int, end: int) -> Iterator[Entry]:
        """As ``entries``, without those that a seat has dropped (``history.py``): needs no copy."""
        if (author_log := self._author_logs.get(key)) is not None:
            for seq in range(start, min(end, author_log.next_seq)):
                if not holding(self._disk, _ENTRY, entry_row_key(author_log.number, seq)):
                    yield from self.entries(key, seq, seq + 1)
        else:
            yield from self.entries(key, start, end)

    def of_kinds(
        self, key: LogKey, start: int, end: int, kinds: Collection[str]
    ) -> Iterator[Entry]:
        """As ``entries``, of some types only; most others are passed over without decoding."""
        if (author_log := self._author_logs.get(key)) is None:
            yield from (each for each in self.entries(key, start, end) if each.kind in kinds)
            return
        names, end = [kind.encode() for kind in kinds], min(end, author_log.next_seq)
        for seq, row in enumerate(rows_of(self._disk, author_log, start, end), start):
            if row is None or any(name in row for name in names):
                entry = self._decoded(author_log, seq)
                if entry is not None and entry.kind in kinds:
                    yield entry

    def id_at(self, key: LogKey, seq: int) -> bytes | None:
        """The id of the entry at ``seq``, also where only a stub stands."""
        author_log = self._author_logs.get(key)
        if author_log is None or not 0 <= seq < author_log.next_seq:
            return self.copies.id_at(seq) if key == COPIES_LOG_KEY else None
        return self._id(author_log, seq)

    def place(self, entry_id: bytes) -> tuple[LogKey, int] | None:
        """Where the entry with this id stands, or ``None`` if it is not here."""
        place = self._disk.get(Space.ENTRY_ID, entry_id)
        if place is None:
            place = self._disk.get(Space.LOCAL, _BRANCH + entry_id)
        if place is None:
            return None
        author_log = self._numbers[int.from_bytes(place[:4], "big")]
        return author_log.key, int.from_bytes(place[4:], "big")

    def find(self, entry_id: bytes) -> Entry | None:
        """The entry with this id, or ``None`` if it is not here."""
        if entry_id in self._cache:
            return self._cache[entry_id]
        place = self.place(entry_id)
        entry = self.entry(*place) if place else None
        return entry if entry is not None and entry.id == entry_id else self.copies.find(entry_id)

    def branch(self, key: LogKey, start: int, seq: int, entry_id: bytes) -> list[Entry] | None:
        """Entries ``start <= seq`` of the branch in which ``entry_id`` stands at ``seq``.

        ``None`` if one of them is not here, or not durable; if another branch is in its place,
        the one that lacks is noted in ``wanted``.
        """
        author_log = self._author_logs.get(key)
        if author_log is None or seq < start:
            return None
        found, missing = self._walk(author_log, start, seq, entry_id)
        if missing is None:
            return found if len(found) == seq + 1 - start else None  # stubs do not count
        self.ordered[key] = max(seq + 1, self.ordered.get(key, 0))
        if (author_log.frozen or missing[0] < author_log.durable_next) and len(
            self.wanted
        ) < BRANCHES_WANTED_MAX:
            self.wanted[key, missing[0], missing[1]] = None
        return None

    def staged_branch(
        self, key: LogKey, start: int, seq: int, entry_id: bytes
    ) -> list[Entry] | None:
        """As ``branch``, with entries that are only staged: for what a later commit will hold."""
        author_log = self._author_logs.get(key)
        if (
            author_log
            and author_log.durable_next <= seq < author_log.next_seq
            and self._id(author_log, seq) == entry_id
        ):
            found = list(self.entries(key, start, seq + 1))
            return found if found and len(found) == seq + 1 - start else None
        return self.branch(key, start, seq, entry_id)

    def upper_branch(self, key: LogKey, start: int, seq: int, entry_id: bytes) -> list[Entry]:
        """As ``branch``, but as much of its upper end as is here."""
        log_key = self._author_logs.get(key)
        return [] if log_key is None else self._walk(log_key, start, seq, entry_id)[0]

    def stands(self, key: LogKey, seq: int, entry_id: bytes) -> bool:
        """Whether the entry with this id is here at ``seq``, in whatever branch."""
        log_key = self._author_logs.get(key)
        if log_key is not None and self._is_main(log_key, seq, entry_id):
            return True
        return self._disk.get(Space.FORK, fork_key(key, seq, entry_id)) is not None

    def _walk(
        self, author_log: AuthorLog, start: int, seq: int, entry_id: bytes
    ) -> tuple[list[Entry], tuple[int, bytes] | None]:
        """Entries from the one named down to ``start``, oldest first, and the first that lacks."""
        other: list[Entry] = []
        while seq >= start and not self._is_main(author_log, seq, entry_id):
            raw = self._disk.get(Space.FORK, fork_key(author_log.key, seq, entry_id))
            if raw is None:
                return other[::-1], (seq, entry_id)
            other.append(open_entry(raw, network=self.network))
            seq, entry_id = seq - 1, other[-1].envelope.prev
        return [*self.entries(author_log.key, start, seq + 1), *reversed(other)], None

    def _is_main(self, author_log: AuthorLog, seq: int, entry_id: bytes) -> bool:
        return 0 <= seq < author_log.durable_next and self._id(author_log, seq) == entry_id

    def space_for(self, key: LogKey) -> bool:
        """Whether a log of others may be opened here; this device's own always fits."""
        return (
            len(self._author_logs) < AUTHOR_LOGS_MAX - INCARNATIONS_MAX
            and self._logs_of.get(key.author, 0) < INCARNATIONS_MAX
        )

    def about(self, subject: bytes) -> Iterator[Entry]:
        """Entries about one patient, log by log; damaged ones are passed over (``intact``)."""
        return self.with_copies(filter(None, map(self.intact, self.places_about(subject))), subject)

    def with_copies(
        self, in_logs: Iterator[Entry], subject: bytes, *, parts: bool | None = None
    ) -> Iterator[Entry]:
        """Entries about a subject, and then its other copies; ``parts`` as in ``Copies.about``."""
        if not self.copies.log_key.next_seq:
            return in_logs
        return _each_once(chain(in_logs, self.copies.about(subject, parts=parts)))

    def newest_about(self, key: LogKey, subject: bytes) -> Iterator[Entry]:
        """One log's entries about a subject, the newest first; damaged ones are passed over."""
        if (author_log := self._author_logs.get(key)) is None:
            return
        # Often the log's last entry is the one, and the index need not be read.
        head = self._cache.get(author_log.head)
        if head is not None and head.envelope.subject == subject:
            yield head
        else:
            head = None
        start, end = (
            subject + entry_row_key(author_log.number, seq) for seq in (0, author_log.next_seq)
        )
        with suppress(CorruptRow, OutOfReach):
            while rows := self._disk.scan(_SUBJECT, start, end, limit=1, reverse=True):
                end = rows[0][0]
                for place in reversed(list(places_in(end))):
                    entry = self._decoded(author_log, int.from_bytes(place[4:], "big"))
                    if entry is not None and (head is None or entry.id != head.id):
                        yield entry

    def places_about(self, subject: bytes, *, strict: bool = False) -> Iterator[bytes]:
        """Where a patient's entries stand. A damaged row of the index is noted as missing, or
        with ``strict`` raises ``CorruptRow``.
        """
        start, last = subject + b"\x00" * 12, subject + b"\xff" * 13
        end, reached = last, b""
        while start < last:
            try:
                rows = self._disk.scan(Space.SUBJECT, start, end, limit=512)
            except CorruptRow as rotten:
                if strict:
                    raise
                self._note_missing(rotten.key[len(subject) :])
                end = rotten.key if start <= rotten.key < end else start
                continue
            for place in [each for key, _ in rows for each in places_in(key)]:
                if place > reached:  # an entry that came again has a row beside its span
                    yield (reached := place)
            if len(rows) == 512:
                start = rows[-1][0] + b"\x00"
            else:
                start, end = end + b"\x00", last

    def load(self, wanted: Sequence[bytes]) -> None:
        """Decode the entries at some places for a reader who will ask for each.

        Reading all and then decoding all is quicker than taking turns. Raises as ``entry``.
        """
        new = [each for each in wanted if each not in self._cached_at]
        for place, raw in zip(new, get_all(self._disk, _ENTRY, new), strict=True):
            author_log = self._numbers[int.from_bytes(place[:4], "big")]
            if (
                raw
                and stub_id(raw) is None
                and int.from_bytes(place[4:], "big") < author_log.next_seq
            ):
                self._remember(open_entry(raw, network=self.network, stored=True), place)

    def intact(self, place: bytes) -> Entry | None:
        """The entry at a ``entry_row_key``; ``None`` if it was pruned, is damaged or is awaited.

        For readers of records, to whom one bad row must not hide the others. The last two cases
        are told to ``noting_missing``, as is one out of reach where that is passed over.
        """
        author_log, seq = (
            self._numbers[int.from_bytes(place[:4], "big")],
            int.from_bytes(place[4:], "big"),
        )
        if seq >= author_log.next_seq:
            return None
        if (cached := self._cached_at.get(place)) is not None:
            return self._cache[cached]
        try:
            entry = self._decoded(author_log, seq)
            if entry is not None or stub_why(self._raw(author_log, seq)) is not StubReason.AWAITED:
                return entry
        except CorruptRow:
            pass
        except OutOfReach:
            pass_over(place)
        self._note_missing(place)
        return None

    def is_in_reach(self, place: bytes) -> bool:
        """Whether the entry at a ``entry_row_key`` is on this disk, or a copy gives it now."""
        try:
            self._disk.get(_ENTRY, place)
        except (OutOfReach, CorruptRow) as error:
            return isinstance(error, CorruptRow)
        return True

    def find_intact(self, entry_id: bytes) -> Entry | None:
        """As ``find``, but a damaged entry is not here, as it will be while it is fetched again."""
        try:
            return self.find(entry_id)
        except CorruptRow as rotten:
            self._note_missing(rotten.key)
        except OutOfReach:
            pass_over(place := self._disk.get(_ENTRY_ID, entry_id) or b"")
            self._note_missing(place)
        return None

    @contextmanager
    def noting_missing(self, places: set[bytes]) -> Iterator[None]:
        """Add to ``places`` what reading passes over within the block, which must not await."""
        outer, self._missing = self._missing, places
        try:
            yield
        finally:
            self._missing = outer

    def _note_missing(self, place: bytes) -> None:
        if self._missing is not None:
            self._missing.add(place)

    def writing_about(self, subject: bytes) -> Iterator[LogKey]:
        """The logs that have entries about one patient; none for an empty ``subject``."""
        start, end = subject, subject + b"\xff" * 13
        while subject and (rows := self._disk.scan(Space.SUBJECT, start, end, limit=1)):
            log = rows[0][0][: len(subject) + 4]
            yield self._numbers[int.from_bytes(log[-4:], "big")].key
            start = log + b"\xff" * 9

    def beside(self, subject: bytes) -> Iterator[Entry]:
        """Entries about one patient that stand in no log: of forks."""
        for _, raw in rows_under(self._disk, Space.FORK, b""):
            entry = open_entry(raw, network=self.network)
            if entry.envelope.subject == subject and not entry.is_tombstone:
                yield entry

    def forks(self, key: LogKey) -> list[bytes]:
        """Signed bytes of entries that contradict this log."""
        return list(islice((each.raw for each in self._beside(key) if not each.is_tombstone), 8))

    def carried_beside(self, key: LogKey) -> list[bytes]:
        """What a bundle carries beside a log: its tombstones, and the evidence of a fork."""
        return [each.raw for each in self._beside(key) if each.is_tombstone] + self.forks(key)

    # --- writing ------------------------------------------------------------------------

    def append(self, entry: Entry, *, last: bool = True) -> None:
        """Stage ``entry`` as the next of its log. Its signature was checked by the caller.

        Unless it is the ``last`` of this step, ``stage_rows`` must follow in the same step.
        Raises ``LocalProtocolError`` if it does not connect.
        """
        log_key = self._append(entry)
        if last:
            self._stage_author_log(log_key)

    def stage_rows(self, keys: Iterable[LogKey]) -> None:
        """Stage the rows of logs that grew by ``append(entry, last=False)``."""
        for key in keys:
            self._stage_author_log(self._author_logs[key])

    def extend(self, entries: Sequence[Entry]) -> None:
        """``append`` each; all are of one log, whose row is written once."""
        author_log: AuthorLog | None = None
        for entry in entries:
            author_log = self._append(entry)
        if author_log is not None:
            self._stage_author_log(author_log)

    def _append(self, entry: Entry) -> AuthorLog:
        author_log = self._author_logs.get(entry.log_key)
        if author_log is None:
            if len(self._author_logs) >= AUTHOR_LOGS_MAX:
                raise LocalProtocolError(f"more than {AUTHOR_LOGS_MAX} author logs")
            author_log = AuthorLog(entry.log_key, self._next_number)
            self._add(author_log)
        envelope, stage = entry.envelope, self._disk.stage
        if (
            author_log.frozen
            or envelope.seq != author_log.next_seq
            or envelope.prev != author_log.head
        ):
            raise LocalProtocolError("an entry that does not connect to its log")
        place = entry_row_key(author_log.number, envelope.seq)
        if entry.is_tombstone:
            self.stage_stub(place, entry.link)
            self.keep_branch(entry)
        else:
            stage(_ENTRY, place, entry.raw)
            stage(_ENTRY_ID, entry.id, place)
            self._remember(entry, place)
        if envelope.subject:
            stage(_SUBJECT, envelope.subject + place, b"")
        author_log.next_seq += 1
        self._note_grown(author_log)
        author_log.head = entry.link
        return author_log

    def stage_stub(self, place: bytes, entry_id: bytes) -> None:
        """Await an entry. A tombstone may name any id, so it displaces none from the index."""
        self._disk.stage(_ENTRY, place, make_stub(entry_id, StubReason.AWAITED))
        if self._disk.get(_ENTRY_ID, entry_id) is None:
            self._disk.stage(_ENTRY_ID, entry_id, place)

    def stands_in(self, entry: Entry) -> bool:
        """Whether it is a tombstone for the very entry that its log has in that place."""
        ids = (self.id_at(entry.log_key, seq) for seq in (entry.seq - 1, entry.seq))
        return entry.is_tombstone and tuple(ids) == (entry.envelope.prev, entry.link)

    def freeze(self, entry: Entry) -> None:
        """Keep ``entry``, which contradicts its log, as evidence; append nothing any more."""
        log_key = self._author_logs[entry.log_key]
        log_key.frozen = True
        self.keep_branch(entry)
        self._stage_author_log(log_key)

    def keep_branch(self, entry: Entry) -> None:
        """Keep ``entry`` beside its log, where another stands in its place or none may."""
        log_key = self._author_logs[entry.log_key]
        place = entry_row_key(log_key.number, entry.seq)
        self._disk.stage(Space.FORK, fork_key(entry.log_key, entry.seq, entry.id), entry.raw)
        self._disk.stage(Space.LOCAL, _BRANCH + entry.id, place)
        if log_key.frozen:
            self._dispute(log_key)

    def blank(self, entry: Entry) -> None:
        """Destroy the loose key of ``entry`` wherever it stands; the caller scrubs the disk."""
        self._replace(entry.blanked())

    def unblank(self, entry: Entry, loose: bytes) -> bool:
        """Put a loose key back that lacks; ``False`` if it is another entry's."""
        keyed = entry.keyed(loose)
        if keyed is not None:
            self._replace(keyed)
        return keyed is not None

    def _replace(self, entry: Entry) -> None:
        """The same entry with or without its loose key, wherever it stands."""
        self.copies.replace(entry)
        fork, log_key = (
            fork_key(entry.log_key, entry.seq, entry.id),
            self._author_logs.get(entry.log_key),
        )
        if self._disk.get(Space.FORK, fork) is not None:
            self._disk.stage(Space.FORK, fork, entry.raw)
        here = self.entry(entry.log_key, entry.seq)
        if log_key is not None and here is not None and here.id == entry.id:
            self._disk.stage(Space.ENTRY, entry_row_key(log_key.number, entry.seq), entry.raw)
        if entry.id in self._cache:
            self._cache[entry.id] = entry
        self.note_revised(entry)

    def note_revised(self, entry: Entry) -> None:
        """Note for those who follow the logs that an entry behind their cursor came, went, lost or
        regained its key, or got another verdict.
        """
        if entry.envelope.subject:
            self.revisions += 1
            name = REVISED + entry.kind.encode() + b" " + entry.envelope.subject
            self._disk.stage(Space.LOCAL, name, b"")
            add_revision(self._disk, entry.kind, entry.envelope.subject)

    def note_changed(self) -> None:
        """Something beside the logs has changed what is known: outdate all that ``grown`` dates."""
        self.grown += 1

    def _dispute(self, author_log: AuthorLog) -> None:
        """Find where a frozen log forked. Evidence above its end disputes its last entry."""
        if first := next((e for e in self._beside(author_log.key) if not self.stands_in(e)), None):
            author_log.forked_at = min(first.seq, author_log.next_seq - 1)

    def settle(self, key: LogKey, next_seq: int) -> None:
        """The flush that covered entries below ``next_seq`` is done."""
        author_log = self._author_logs[key]
        author_log.durable_next = max(author_log.durable_next, next_seq)

    def leap(self, key: LogKey, next_seq: int, head: bytes) -> None:
        """Go on above ``head``, which a ledger certified; stubs or entries stand in between."""
        author_log = self._author_logs[key]
        author_log.next_seq, author_log.head = next_seq, head
        self._note_grown(author_log)
        self._stage_author_log(author_log)

    def _note_grown(self, author_log: AuthorLog) -> None:
        self.grown += 1
        self._grown_at.pop(author_log.key, None)
        self._grown_at[author_log.key] = self.grown

    def forget(self, entry_id: bytes) -> None:
        """Drop it from the cache: its row was changed, or it will not be read soon."""
        entry = self._cache.pop(entry_id, None)
        if entry is not None:
            self._cached_bytes -= len(entry.raw)
            del self._cached_at[entry_row_key(self._author_logs[entry.log_key].number, entry.seq)]

    def _stage_author_log(self, author_log: AuthorLog) -> None:
        row = AuthorLogRow(
            number=author_log.number,
            next_seq=author_log.next_seq,
            head=author_log.head,
            frozen=author_log.frozen,
        )
        self._disk.stage(Space.LANE, author_log.key.to_bytes(), codec.encode(row))

    def _raw(self, author_log: AuthorLog, seq: int) -> bytes:
        raw = self._disk.get(Space.ENTRY, entry_row_key(author_log.number, seq))
        if raw is None:
            raise CorruptRow(
                Space.ENTRY.name, entry_row_key(author_log.number, seq)
            )  # its key is damaged
        return raw

    def _decoded(self, author_log: AuthorLog, seq: int) -> Entry | None:
        place = entry_row_key(author_log.number, seq)
        cached = self._cached_at.get(place)
        if cached is not None:
            return self._cache[cached]
        raw = self._raw(author_log, seq)
        if stub_id(raw) is not None:
            return None
        return self._remember(open_entry(raw, network=self.network), place)

    def _id(self, author_log: AuthorLog, seq: int) -> bytes:
        entry = self._decoded(author_log, seq)
        return entry.id if entry is not None else self._raw(author_log, seq)[2:]

    def _remember(self, entry: Entry, place: bytes) -> Entry:
        """Keep ``entry``, which stands at ``place``, decoded; the oldest make room."""
        self._cache[entry.id] = entry
        self._cached_at[place] = entry.id
        self._cached_bytes += len(entry.raw)
        while len(self._cache) > ENTRIES_CACHED_MAX or self._cached_bytes > BYTES_CACHED_MAX:
            _, oldest = self._cache.popitem(last=False)
            self._cached_bytes -= len(oldest.raw)
            del self._cached_at[entry_row_key(self._author_logs[oldest.log_key].number, oldest.seq)]
        return entry


def _each_once(entries: Iterable[Entry]) -> Iterator[Entry]:
    seen: set[bytes] = set()
    for entry in entries:
        if entry.id not in seen:
            seen.add(entry.id)
            yield entry
