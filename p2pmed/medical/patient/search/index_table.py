"""The table of search tokens: worked out from the logs, kept on this node's disk only.

Rule of this file: everything here can be thrown away and worked out again. A cursor for each
log says how far it was read, and is staged with the rows it speaks of, so that a power cut
leaves both or neither. Tokens of an older epoch give way to those of a newer one for the same
person. Of two entries of one epoch the newer one by hybrid clock counts: she may have been
corrected. Up to 0.9 records had tokens too; their rows stay until they are erased.

Rows of ``Space.LOCAL``, by their first two bytes:

====  =========================================  ===========================================
it    token (5) + entry id (6) + number (2)      pseudonym (16), then the record's id or nothing
in    scope (16) + pseudonym or record id        epoch (4) + index entry's id (32)
io    scope (16)                                 epoch (4) + up to which pseudonym or record id
                                                 nothing of an older epoch is left in ``in``
iu    entry id (32)                              nothing: to be looked at, whether it has tokens
ik    scope (16) + entry id (32)                 nothing: an ``index.key``
im    pseudonym (16)                             the id of its newest ``match.entry``
ic    author log (48)                            the first seq not read (8)
====  =========================================  ===========================================
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Container, Iterator, Sequence
from itertools import islice
from typing import Any, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import OutOfReach
from p2pmed.functions.hooks import Erased
from p2pmed.functions.local import LocalTable
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.partly import or_later, pass_over
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.record.blind_index import (
    TOKEN_BYTES,
    IndexEntry,
    IndexKey,
    scope_id,
    split_tokens,
)
from p2pmed.medical.record.names.duplicates import MatchEntry
from p2pmed.medical.record.records import RecordRetract
from p2pmed.wire.codec import Wire
from p2pmed.world import Disk, many_reads

TOKENS: Final = LocalTable(b"it", erased="hook")
INDEXED: Final = LocalTable(b"in", erased="hook")
MOVED: Final = LocalTable(b"io", erased="never")
UNINDEXED: Final = LocalTable(b"iu", erased="hook")
KEYS: Final = LocalTable(b"ik", erased="never")
MATCHES: Final = LocalTable(b"im", erased="hook")
CURSOR: Final = LocalTable(b"ic", erased="never")
PERSON_KINDS: Final = frozenset({"patient.register", "record.amend"})
READ_KINDS: Final = frozenset({"index.entry", "index.key", "match.entry"})

SLICE: Final = 64
"""Entries read before other tasks get their turn."""
FLUSH_EVERY: Final = 8_192
"""Entries whose rows are made durable at once: some ten megabytes."""
HITS_MAX: Final = 512
"""People that one token may name; more are noise, or somebody's flood."""
LAST: Final = b"\xff" * 33
"""After every pseudonym and id."""


class IndexTable:
    """``logs`` gives the logs of today; ``body`` an entry's typed body; ``flush`` makes staged rows
    durable.
    """

    def __init__(
        self,
        *,
        disk: Disk,
        logs: Callable[[], AuthorLogs],
        body: Callable[[Entry], Wire | None],
        flush: Callable[[], Awaitable[None]],
    ) -> None:
        self._disk = disk
        self._logs = logs
        self._body = body
        self._flush = flush
        self._lock = asyncio.Lock()
        self._ahead: dict[LogKey, int] = {}
        """How far a log was read beyond its cursor, while dropped entries were out of reach."""
        self.keys_seen = 0
        """How many ``index.key`` were read since the node opened: rings may have changed."""

    async def refresh(self) -> int:
        """Read what the logs got since last time; how many entries. May be cancelled."""
        async with self._lock:
            count = 0
            for author_log in self._logs().readable():
                key = author_log.key.to_bytes()
                at = int.from_bytes(CURSOR.get(self._disk, key) or b"", "big")
                end = author_log.durable_next
                while at < end:
                    until = min(end, at + SLICE)
                    try:
                        for entry in self._logs().entries(author_log.key, at, until):
                            self._take(entry)
                    except OutOfReach:
                        pass_over()
                        await self._read_ahead(author_log.key, at, end)
                        break
                    flushes, count = count // FLUSH_EVERY, count + until - at
                    at = until
                    CURSOR.put(self._disk, key, at.to_bytes(8, "big"))
                    await yield_to_loop()
                    if count // FLUSH_EVERY > flushes:
                        await self._flush()
            if count >= SLICE:  # fewer go with the next commit, so that no search waits for them
                await self._flush()
            return count

    async def _read_ahead(self, log_key: LogKey, start: int, end: int) -> None:
        """Take what is on this disk, such as keys and new patients; it is taken again later."""
        for at in range(max(start, self._ahead.get(log_key, 0)), end, SLICE):
            for entry in self._logs().undropped(log_key, at, until := min(end, at + SLICE)):
                with or_later():
                    self._take(entry)
            self._ahead[log_key] = until
            await yield_to_loop()

    def _take(self, entry: Entry) -> None:
        if entry.is_blank:
            return  # what it said was erased
        kind = entry.kind
        if kind in PERSON_KINDS:
            UNINDEXED.put(self._disk, entry.id, b"")
        elif kind == "record.retract":
            retracted = self._body(entry)
            if isinstance(retracted, RecordRetract):  # of a correction, perhaps
                UNINDEXED.put(self._disk, retracted.record, b"")
        elif kind in READ_KINDS:
            body: Any = self._body(entry)
            if isinstance(body, IndexEntry) and body.whole and body.person:
                self._take_tokens(entry, body)
            elif isinstance(body, IndexKey):
                self.keys_seen += 1
                KEYS.put(self._disk, scope_id(body.use, body.place) + entry.id, b"")
            elif isinstance(body, MatchEntry):
                MATCHES.put(self._disk, entry.envelope.subject, entry.id)

    def _take_tokens(self, entry: Entry, body: IndexEntry) -> None:
        subject = entry.envelope.subject
        if (held := INDEXED.get(self._disk, body.scope + subject)) is not None:
            before, other = int.from_bytes(held[:4], "big"), self._logs().find(held[4:])
            is_newer = other is None or _age(entry) > _age(other)
            if body.epoch < before or (body.epoch == before and not is_newer):
                return
            if other and isinstance(overtaken := self._body(other), IndexEntry):
                self._put_tokens(other, overtaken, None)
            UNINDEXED.put(self._disk, entry.id, b"")  # its writer may not have known a correction
        INDEXED.put(self._disk, body.scope + subject, body.epoch.to_bytes(4, "big") + entry.id)
        self._put_tokens(entry, body, subject)

    def _put_tokens(self, entry: Entry, body: IndexEntry, patient: bytes | None) -> None:
        """Let the person's tokens of an entry name ``patient``, or nobody."""
        for token in split_tokens(body)[0][1]:
            TOKENS.put(self._disk, _token_row(entry.id, 0, token), patient)

    # --- questions ------------------------------------------------------------------------

    def named_by_any(self, tokens: Sequence[bytes]) -> list[tuple[bytes, bytes]]:
        """``named_by`` each of ``tokens``; those that name nobody are sorted out in one pass."""
        with many_reads(self._disk, len(tokens)):
            return [e for token in TOKENS.in_use(self._disk, tokens) for e in self.named_by(token)]

    def named_by(self, token: bytes) -> list[tuple[bytes, bytes]]:
        """Pseudonyms under ``token``, each with the record's id or nothing."""
        assert len(token) == TOKEN_BYTES
        rows = TOKENS.first(self._disk, HITS_MAX, token)
        return [(value[:16], value[16:]) for _, value in rows]

    def indexed(self, scope: bytes, target: bytes) -> tuple[int, bytes] | None:
        """The epoch under which a person or record is indexed in ``scope``, and the entry that has
        the tokens; or ``None``.
        """
        held = INDEXED.get(self._disk, scope + target)
        return None if held is None else (int.from_bytes(held[:4], "big"), held[4:])

    def unindexed(self, after: bytes, limit: int) -> list[bytes]:
        """Ids, greater than ``after``, of sealed entries that nobody here has settled yet."""
        return [key for key, _ in UNINDEXED.first(self._disk, limit, after=after)]

    def count_unindexed(self) -> int:
        """Count the registrations and corrections that still wait for the search index."""
        return sum(1 for _ in UNINDEXED.rows(self._disk))

    def is_waiting(self, entry_id: bytes) -> bool:
        """Whether nobody here has settled this entry yet."""
        return UNINDEXED.get(self._disk, entry_id) is not None

    def wait(self, entry_id: bytes) -> None:
        """An entry is to be looked at, whether it has tokens."""
        UNINDEXED.put(self._disk, entry_id, b"")

    def settle(self, entry_id: bytes) -> None:
        """An entry is indexed, or cannot be: it is not looked at again."""
        UNINDEXED.put(self._disk, entry_id, None)

    def outdated(self, scope: bytes, epoch: int, rows_max: int) -> Iterator[bytes]:
        """People and records of ``scope`` that are indexed under an epoch before ``epoch``, among
        the next ``rows_max``. Each is named once: whoever asks has it looked at.
        """
        new = epoch.to_bytes(4, "big")
        held = MOVED.get(self._disk, scope) or b""
        after = held[4:] if held[:4] == new else b""
        if after == LAST:
            return
        rows = INDEXED.rows(self._disk, scope, after)
        for key, value in islice(rows, rows_max):
            after = key
            if value[:4] < new:
                MOVED.put(self._disk, scope, new + after)
                yield after
        is_last = next(rows, None) is None
        MOVED.put(self._disk, scope, new + (LAST if is_last else after))

    def key_entries(self, scope: bytes) -> list[bytes]:
        """Ids of the ``index.key`` of a scope."""
        return [key for key, _ in KEYS.rows(self._disk, scope)]

    def matches(self) -> Iterator[tuple[bytes, bytes]]:
        """Pseudonyms, each with the id of its newest ``match.entry``."""
        return MATCHES.rows(self._disk)

    def match_of(self, patient: bytes) -> bytes | None:
        """The id of the newest ``match.entry`` of ``patient``, or ``None``."""
        return MATCHES.get(self._disk, patient)


def _token_row(entry_id: bytes, number: int, token: bytes) -> bytes:
    return token + entry_id[:6] + number.to_bytes(2, "big")


def forget_tokens(
    disk: Disk, entry: Entry, body: Any, *, gone: Container[bytes], registration: bytes
) -> None:
    """Drop what the table knows from ``entry``, whose content is being erased.

    ``body`` is what it said; the person is to be indexed again, unless her ``registration`` is
    ``gone``.
    """
    subject = entry.envelope.subject
    if isinstance(body, MatchEntry) and MATCHES.get(disk, subject) == entry.id:
        MATCHES.put(disk, subject, None)
    UNINDEXED.put(disk, entry.id, None)
    if not isinstance(body, IndexEntry) or not body.whole:
        return
    for number, (record, tokens) in enumerate(split_tokens(body)):
        for token in tokens:
            TOKENS.put(disk, _token_row(entry.id, number, token), None)
        key = body.scope + (record or subject)
        if (INDEXED.get(disk, key) or b"")[4:] == entry.id:
            INDEXED.put(disk, key, None)
    if body.person and registration not in gone:
        UNINDEXED.put(disk, registration, b"")


def _age(entry: Entry) -> tuple[int, bytes]:
    return entry.envelope.hlc, entry.id


def erase(erased: Erased) -> None:
    """Delete the search tokens of erased records."""
    for entry, body in erased.losing_keys:
        forget_tokens(
            erased.disk, entry, body, gone=erased.records, registration=erased.registration
        )
