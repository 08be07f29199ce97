"""Every author log of a home, checked entry by entry against its own bytes.

Each log opens with a credential of the network, has no gap, links each entry to the one before,
and each signature holds; the index by id, the index by patient and the log's own row say the
same. Forks that were kept are evidence, and are checked like it.

Streaming: one row at a time in the order of the disk; memory holds one record a log.
"""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from types import TracebackType
from typing import Final

from p2pmed.app.verify.findings import Findings, log_name
from p2pmed.app.verify.source import Source
from p2pmed.errors import DecodeError
from p2pmed.ledger.author_log import AuthorLogRow
from p2pmed.ledger.spans import places_in, row_for
from p2pmed.ledger.stubs import StubReason, make_stub, stub_id
from p2pmed.ledger.transaction import GENESIS_PREV, Entry, LogKey, open_entry
from p2pmed.values import MutableStruct
from p2pmed.wire import codec, cose
from p2pmed.world import Space

PLACE_BYTES: Final = 12
BRANCH: Final = b"branch"
"""Of LOCAL: the index of entries that stand beside a forked log (``ledger/logs.py``)."""


class _Log(MutableStruct):
    """One log, as its row tells and as its entries have told so far."""

    key: LogKey
    row: AuthorLogRow
    next_seq: int = 0
    head: bytes | None = GENESIS_PREV
    """Id of the last entry; ``None`` after one that cannot be trusted."""


class _LogAudit:
    def __init__(
        self,
        source: Source,
        findings: Findings,
        network: bytes,
        valid_opening: Callable[[Entry], bool],
    ) -> None:
        self._source = source
        self._findings = findings
        self._network = network
        self._valid_opening = valid_opening
        self._logs: dict[int, _Log] = {}
        self._good = 0
        self._subjects = 0
        self._awaited = 0
        self._orphans: set[int] = set()

    def run(self) -> None:
        """All checks."""
        self._read_author_logs()
        with SignatureChecks(self._bad_signature) as checks:
            current: _Log | None = None
            for key, raw in self._source.rows(Space.ENTRY):
                log = self._log_of(key)
                if log is not current and current is not None:
                    self._end(current)
                current = log
                if log is not None:
                    self._entry(log, key, raw, checks)
            if current is not None:
                self._end(current)
            for log in self._logs.values():
                if log.next_seq == 0:
                    self._end(log)
        self._findings.counts["entries"] = self._good
        self._findings.counts["signatures"] += checks.count
        self._check_index(Space.ENTRY_ID, self._good, self._check_id_row)
        self._check_index(Space.SUBJECT, self._subjects, self._check_subject_row)
        self._forks()
        if self._awaited:
            self._announce_awaited()

    def _announce_awaited(self) -> None:
        """A home that knows no other device took no snapshot: only damage leaves it such stubs."""
        count = self._awaited
        if len({log.key.author for log in self._logs.values()}) == 1:
            self._findings.add(
                "ENTRY",
                f"entries that were damaged, and that no other device has given back: {count}",
                do="restore a backup from before the damage to another folder, to read them there",
            )
        else:
            self._findings.notes.append(
                f"entries that are still to be fetched from a peer: {count} (damaged here, or "
                "left out by a snapshot)"
            )

    # --- lanes ------------------------------------------------------------------------------

    def _read_author_logs(self) -> None:
        for key, raw in self._source.rows(Space.LANE):
            self._findings.counts["logs"] += 1
            name = log_name(LogKey.from_bytes(key)) if len(key) == 48 else key.hex()[:64]
            try:
                if len(key) != 48:
                    raise DecodeError("a key that is not author and incarnation")
                row = codec.decode(raw, AuthorLogRow)
            except DecodeError as error:
                self._findings.add(name, f"the log's row: {error}", at=(Space.LANE, key))
                continue
            if row.number in self._logs:
                self._findings.add(
                    name, f"two logs have the number {row.number}", at=(Space.LANE, key)
                )
                continue
            self._logs[row.number] = _Log(LogKey.from_bytes(key), row)

    def _log_of(self, key: bytes) -> _Log | None:
        number = int.from_bytes(key[:4], "big")
        log = self._logs.get(number) if len(key) == PLACE_BYTES else None
        if log is None and number not in self._orphans:
            self._orphans.add(number)
            self._findings.add(
                f"entries of log number {number}", "no log has this number: its row is missing"
            )
        return log

    def _end(self, log: _Log) -> None:
        """All entries of a log were seen: does its row say the same?"""
        key = log.key.to_bytes()
        if log.next_seq < log.row.next_seq:
            self._findings.add(
                f"{log_name(log.key)}, entry {log.next_seq}",
                f"entries {log.next_seq} to {log.row.next_seq - 1} are missing",
            )
        elif log.next_seq > log.row.next_seq:
            self._findings.add(
                log_name(log.key),
                f"its row ends at {log.row.next_seq}, its entries at {log.next_seq}",
                at=(Space.LANE, key),
            )
        elif log.head is not None and log.head != log.row.head:
            self._findings.add(
                log_name(log.key), "its row names another last entry", at=(Space.LANE, key)
            )

    # --- entries ----------------------------------------------------------------------------

    def _entry(self, log: _Log, key: bytes, raw: bytes, checks: SignatureChecks) -> None:
        seq = int.from_bytes(key[4:], "big")
        where, at = f"{log_name(log.key)}, entry {seq}", (Space.ENTRY, key)
        known = stub_id(raw)
        if known is not None and seq >= log.row.next_seq:
            self._leads_to_stub(key, known, where)  # a snapshot is coming: the log leaps in the end
            return
        if seq != log.next_seq:
            self._findings.add(where, f"entries {log.next_seq} to {seq - 1} before it are missing")
            log.head = None
        before, log.next_seq, log.head = log.head, seq + 1, None
        if known is not None:
            self._awaited += raw == make_stub(known, StubReason.AWAITED)
            self._stub(log, key, known, where)
            return
        try:
            entry = open_entry(raw, network=self._network)
        except DecodeError as error:
            self._findings.add(where, f"not spelled as an entry is: {error}", at=at)
            return
        if entry.log_key != log.key or entry.seq != seq:
            other = f"{log_name(entry.log_key)}, entry {entry.seq}"
            self._findings.add(where, f"the entry of another place stands here ({other})", at=at)
            return
        if before is not None and entry.envelope.prev != before:
            self._findings.add(where, "it does not name the entry before it", at=at)
        if seq == 0 and not self._valid_opening(entry):
            self._findings.add(where, "it shows no credential of this network", at=at)
        if self._source.get(Space.ENTRY_ID, entry.id) != key:
            self._findings.add(where, "the index by id does not lead to it", at=at)
        else:
            self._good += 1
            self._subjects += self._has_subject(entry, key, where)
        log.head = entry.id
        checks.add(entry)

    def _stub(self, log: _Log, key: bytes, entry_id: bytes, where: str) -> None:
        """An entry of which only the id is here; the next one must name it."""
        if log.next_seq == 1:
            self._findings.add(where, "the first entry of a log is not here", at=(Space.ENTRY, key))
        elif self._leads_to_stub(key, entry_id, where):
            log.head = entry_id

    def _leads_to_stub(self, key: bytes, entry_id: bytes, where: str) -> bool:
        self._findings.counts["stubs"] += 1
        if self._source.get(Space.ENTRY_ID, entry_id) != key:
            self._findings.add(where, "the index by id does not lead to it", at=(Space.ENTRY, key))
            return False
        self._good += 1
        return True

    def _has_subject(self, entry: Entry, key: bytes, where: str) -> int:
        """What the entry adds to the rows that are expected; a span's first cancels its others."""
        subject = entry.envelope.subject
        if not subject:
            return 0
        if (row := row_for(self._source, subject, key)) is None:
            self._findings.add(where, "the index by patient does not lead to it")
            return 0
        first, *others = places_in(row)
        return 1 - len(others) if first == key else 1

    def _bad_signature(self, entry: Entry) -> None:
        place = self._place(entry)
        self._findings.add(
            f"{log_name(entry.log_key)}, entry {entry.seq}",
            "its signature does not hold",
            at=(Space.ENTRY, place) if place else None,
        )

    def _place(self, entry: Entry) -> bytes | None:
        for number, log in self._logs.items():
            if log.key == entry.log_key:
                return number.to_bytes(4, "big") + entry.seq.to_bytes(8, "big")
        return None

    # --- indexes ----------------------------------------------------------------------------

    def _check_index(
        self, space: Space, expected: int, check: Callable[[bytes, bytes], None]
    ) -> None:
        """Every entry led to its row; rows beyond those lead nowhere. Walked only if there are."""
        if self._source.count(space) != expected:
            for key, value in self._source.rows(space):
                check(key, value)

    def _check_id_row(self, key: bytes, place: bytes) -> None:
        entry = self._entry_at(place)
        if (entry is None or entry.id != key) and not self._is_stub(place):
            self._stray(Space.ENTRY_ID, key, place, f"the index row of id {key.hex()[:16]}")

    def _check_subject_row(self, key: bytes, value: bytes) -> None:
        for place in places_in(key):
            entry = self._entry_at(place)
            if not self._is_stub(place) and (entry is None or entry.envelope.subject != key[:16]):
                self._stray(Space.SUBJECT, key, place, f"an index row by patient ({place.hex()})")

    def _stray(self, space: Space, key: bytes, place: bytes, where: str) -> None:
        if not self._findings.is_at(Space.ENTRY, place):  # else it follows from that finding
            self._findings.add(where, "it leads to no such entry", at=(space, key))

    def _is_stub(self, place: bytes) -> bool:
        raw = self._source.get(Space.ENTRY, place)
        return raw is not None and stub_id(raw) is not None

    def _entry_at(self, place: bytes) -> Entry | None:
        raw = self._source.get(Space.ENTRY, place) if len(place) == PLACE_BYTES else None
        try:
            return open_entry(raw, network=self._network) if raw is not None else None
        except DecodeError:
            return None

    # --- forks ------------------------------------------------------------------------------

    def _forks(self) -> None:
        by_author_log = {log.key.to_bytes(): log for log in self._logs.values()}
        proven: set[bytes] = set()
        for key, raw in self._source.rows(Space.FORK):
            self._findings.counts["forks"] += 1
            if fault := self._fork_fault(by_author_log, key, raw):
                self._findings.add(f"FORK: row {key.hex()[:64]}", fault, at=(Space.FORK, key))
            else:
                proven.add(key[:48])
        for log_key, log in by_author_log.items():
            if log.row.frozen and log_key not in proven:
                self._findings.add(
                    log_name(log.key),
                    "the log is frozen and nothing here proves that it forked",
                    at=(Space.LANE, log_key),
                )
            elif log.row.frozen:
                self._findings.notes.append(
                    f"{log_name(log.key)} forked; both branches are kept as evidence"
                )

    def _fork_fault(self, by_author_log: dict[bytes, _Log], key: bytes, raw: bytes) -> str:
        """Why a row is no evidence of a fork; empty if it is."""
        try:
            entry = open_entry(raw, network=self._network)
        except DecodeError as error:
            return f"not spelled as an entry is: {error}"
        if key != entry.log_key.to_bytes() + entry.seq.to_bytes(8, "big") + entry.id:
            return "the evidence of another place stands here"
        log = by_author_log.get(entry.log_key.to_bytes())
        if log is None or not (log.row.frozen or entry.is_tombstone):
            return "evidence of a fork, and its log is not frozen"
        mine = self._entry_at(log.row.number.to_bytes(4, "big") + entry.seq.to_bytes(8, "big"))
        if mine is not None and mine.id == entry.id:
            return "the entry stands in the log as well: it contradicts nothing"
        if not cose.verify(entry.author, entry.signature, entry.to_be_signed):
            return "its signature does not hold"
        place = log.row.number.to_bytes(4, "big") + entry.seq.to_bytes(8, "big")
        if self._source.get(Space.LOCAL, BRANCH + entry.id) != place:
            return "the index of branches does not lead to it"
        return ""


def audit_logs(
    source: Source,
    findings: Findings,
    *,
    network: bytes,
    valid_opening: Callable[[Entry], bool],
) -> None:
    """Check every author log; ``valid_opening`` judges a first entry."""
    _LogAudit(source, findings, network, valid_opening).run()


# --- signature checks of an audit: in chunks over threads, with a bound on what waits ---------

CHUNK: Final = 128
CHUNK_BYTES_MAX: Final = 1024 * 1024
CHUNKS_WAITING_MAX: Final = 8
THREADS: Final = 2


class SignatureChecks:
    """``add`` entries; those whose signature is false are told to ``bad``, in order, in time.

    libsodium releases the interpreter lock, so that two cores share the work.
    """

    def __init__(self, bad: Callable[[Entry], None]) -> None:
        self._bad = bad
        self._pool = ThreadPoolExecutor(THREADS, thread_name_prefix="p2pmed-audit")
        self._chunk: list[Entry] = []
        self._size = 0
        self._waiting: list[tuple[list[Entry], Future[list[bool]]]] = []
        self.count = 0

    def __enter__(self) -> SignatureChecks:
        return self

    def add(self, entry: Entry) -> None:
        """Check this one soon."""
        self.count += 1
        self._chunk.append(entry)
        self._size += len(entry.raw)
        if len(self._chunk) >= CHUNK or self._size >= CHUNK_BYTES_MAX:
            self._submit()
        while len(self._waiting) > CHUNKS_WAITING_MAX:
            self._settle()

    def _submit(self) -> None:
        chunk, self._chunk, self._size = self._chunk, [], 0
        self._waiting.append((chunk, self._pool.submit(_verify, chunk)))

    def _settle(self) -> None:
        chunk, future = self._waiting.pop(0)
        for entry, good in zip(chunk, future.result(), strict=True):
            if not good:
                self._bad(entry)

    def finish(self) -> None:
        """Wait for all answers."""
        if self._chunk:
            self._submit()
        while self._waiting:
            self._settle()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        if kind is None:
            self.finish()
        self._pool.shutdown(wait=True, cancel_futures=True)


def _verify(entries: list[Entry]) -> list[bool]:
    return [cose.verify(e.author, e.signature, e.to_be_signed) for e in entries]
