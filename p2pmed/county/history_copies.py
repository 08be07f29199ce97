"""The two copies of a seat's dropped history: the database's rows, and pieces in the store.

Rules:

* Nothing that either gives is used unless it has the hash that the seat kept.
* Cores cannot wait, so a read blocks its thread, and the question is asked on another. A copy that
  fails or is late is not waited for again until it has answered that question.

Implements ``spec/store.md``, section 7.
"""

from __future__ import annotations

import asyncio
import threading
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import suppress
from functools import lru_cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Final, TypeAlias

from msgspec import msgpack

from p2pmed.county.store import Store, Unreadable, read_access
from p2pmed.county.store_pieces import Piece, read_piece
from p2pmed.errors import DecodeError, OutOfReach, StorageError
from p2pmed.extras import OptionalExtra
from p2pmed.ledger.author_log import AuthorLogRow
from p2pmed.ledger.history import KEY_BYTES, RUN, Rows, Run, hash_of, key_in, runs_of
from p2pmed.ledger.spans import rows_in
from p2pmed.ledger.stored_blocks import STORED_BYTES_MAX, StoredBlock
from p2pmed.limits import AUTHOR_LOGS_MAX
from p2pmed.storage.home import DATABASE
from p2pmed.storage.sqlite import open_disk
from p2pmed.wire import codec
from p2pmed.world import Space, rows_under

if TYPE_CHECKING:
    from p2pmed.county.database import Database
    from p2pmed.node.home.config import Config

Found: TypeAlias = Mapping[int, bytes]
"""Rows of a run, by their places in it."""
StoreQuery: TypeAlias = Callable[[], Awaitable[Found]]

PIECE: Final = b"p"
"""Row of ``Space.HISTORY``, before ``Run.piece``: the ``Piece``, and the keys of its runs."""
WAIT_S: Final = 10.0
"""For each copy. A seat that has peers to answer waits less."""
AGAIN_S: Final = 1.0
CACHED: Final = 16
"""Runs, and pieces, that stay in memory."""
_WANTED: Final = "unnest(%b::bytea[], %b::bigint[]) WITH ORDINALITY AS run (owner, first, n)"
_QUERIES: Final = {
    Space.ENTRY: f"""SELECT n, seq - first, raw FROM {_WANTED}
        JOIN p2pmed.log ON key = owner, LATERAL (SELECT seq, raw FROM p2pmed.entry
            WHERE log = number AND seq BETWEEN first AND first + {RUN - 1} OFFSET 0) found""",
    Space.BLOCK: f"""SELECT n, found.height - first, raw FROM {_WANTED}
        JOIN p2pmed.ledger ON id = owner, LATERAL (SELECT height, raw FROM p2pmed.block
            WHERE ledger = number AND height BETWEEN first AND first + {RUN - 1} OFFSET 0) found""",
}
"""``OFFSET 0`` keeps the planner from reading whole months whose statistics are stale."""


def hashed(name: bytes, rows: Found) -> dict[int, bytes]:
    """What a run's hash covers: no certificates, since each seat may have others for a block."""
    if name[0] == Space.ENTRY:
        return dict(rows)
    blocks = (codec.decode(raw, StoredBlock, limit=STORED_BYTES_MAX) for raw in rows.values())
    return {at: codec.encode(each.block) for at, each in zip(rows, blocks, strict=True)}


def checked(name: bytes, run: Run, found: Found) -> Found | None:
    """The run's rows among ``found``; ``None`` if one is missing or altered."""
    with suppress(KeyError, DecodeError):
        rows = {at: found[at] for at in run.copied}
        return rows if hash_of(hashed(name, rows).values()) == run.digest else None
    return None


async def in_database(database: Database, owners: Mapping[bytes, bytes]) -> dict[bytes, Found]:
    """What the database has of runs, each given with its log or ledger; unchecked."""
    found = defaultdict[bytes, dict[int, bytes]](dict)
    for space, query in _QUERIES.items():
        if names := [name for name in owners if name[0] == space]:
            values = [owners[name] for name in names], [int.from_bytes(n[-8:]) for n in names]
            for number, at, raw in await database.rows(query, values):
                found[names[number - 1]][at] = raw
    return {name: found[name] for name in owners}


def in_store(store: Store, piece: Piece) -> dict[bytes, Found]:
    """The runs of a piece. Raises ``StoreError``."""
    rows = read_piece(store, piece)
    return dict(msgpack.decode(row, type=tuple[bytes, dict[int, bytes]]) for row in rows)


def decode_piece(raw: bytes) -> tuple[Piece, list[bytes]]:
    """A row under ``PIECE``."""
    return msgpack.decode(raw, type=tuple[Piece, list[bytes]])


class Copies:
    """``ledger.history.Copies`` of a home with a store."""

    def __init__(self, home: Path, settings: Config) -> None:
        self.store = Store(read_access(home / settings.store))
        self.wait_s = WAIT_S
        self._database: Database | None = None
        if settings.database and OptionalExtra.POSTGRES.is_installed:
            from p2pmed.county import database

            self._database = database.Database(settings.database)
        self._in_store = lru_cache(CACHED)(partial(in_store, self.store))
        self._runs: dict[tuple[bytes, bytes], Found] = {}
        self._logs: dict[bytes, bytes] = {}
        self._requested: dict[str, Future[None]] = {}
        """By copy: a question that was not answered in time."""
        self._lock = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None

    def owner(self, near: Rows, name: bytes) -> bytes:
        """The log or ledger of a run, as the database names it."""
        if name[0] == Space.BLOCK:
            return name[1:-8]
        if name[1:-8] not in self._logs:
            rows = near.scan(Space.LANE, b"", b"\xff" * 49, limit=AUTHOR_LOGS_MAX)
            self._logs = {
                codec.decode(raw, AuthorLogRow).number.to_bytes(4): key for key, raw in rows
            }
        return self._logs.get(name[1:-8], b"")

    def read(self, near: Rows, name: bytes, run: Run) -> Found:
        """A run's rows by place, checked against its hash. Raises ``OutOfReach``."""
        if (rows := self._runs.get((name, run.digest))) is not None:
            return rows
        for copy, request in self._ways(near, name, run):
            if rows := checked(name, run, self._answer(copy, request)):
                kept = list(self._runs.items())[1 - CACHED :]
                self._runs = dict([*kept, ((name, run.digest), rows)])
                return rows
        raise OutOfReach

    def _ways(self, near: Rows, name: bytes, run: Run) -> list[tuple[str, StoreQuery]]:
        """The database first, which is quicker; but only the store has this seat's certificates."""
        ways: list[tuple[str, StoreQuery]] = []
        if self._database is not None:
            owners = {name: self.owner(near, name)}
            ways.append(("database", partial(_from_database, self._database, owners, name)))
        if raw := near.get(Space.HISTORY, PIECE + run.piece):
            ways.append(("store", partial(self._from_store, decode_piece(raw)[0], name)))
        return ways if name[0] == Space.ENTRY else ways[::-1]

    async def _from_store(self, piece: Piece, name: bytes) -> Found:
        with suppress(Unreadable):  # that is an answer
            return (await asyncio.to_thread(self._in_store, piece)).get(name, {})
        return {}

    def _answer(self, copy: str, request: StoreQuery) -> Found:
        """What a copy gives in time; nothing if it has failed, and not answered since."""
        if (requested := self._requested.get(copy)) is not None and not requested.done():
            return {}
        first: Future[Found] = Future()
        call = asyncio.run_coroutine_threadsafe(_insist(request, first), self._running())
        try:
            return first.result(self.wait_s)
        except TimeoutError, StorageError:
            self._requested[copy] = call
            return {}

    def _running(self) -> asyncio.AbstractEventLoop:
        with self._lock:
            if self._loop is None:
                self._loop = asyncio.new_event_loop()
                threading.Thread(target=self._serve, args=(self._loop,), daemon=True).start()
            return self._loop

    def _serve(self, loop: asyncio.AbstractEventLoop) -> None:
        with asyncio.Runner(loop_factory=lambda: loop) as runner:
            runner.get_loop().run_forever()
            if self._database is not None:
                runner.run(self._database.__aexit__())

    def close(self) -> None:
        """End its connections and its thread."""
        self.store.closing.set()
        if (loop := self._loop) is not None:
            self._loop = None
            loop.call_soon_threadsafe(loop.stop)


async def _from_database(database: Database, owners: dict[bytes, bytes], name: bytes) -> Found:
    return (await in_database(database, owners))[name]


async def _insist(request: StoreQuery, first: Future[Found]) -> None:
    """Ask until there is an answer; ``first`` gets the outcome of the first try."""
    while True:
        try:
            found = await request()
        except StorageError as error:
            if not first.done():
                first.set_exception(error)
            await asyncio.sleep(AGAIN_S)
        else:
            if not first.done():
                first.set_result(found)
            return


def pieces_of(near: Rows, after: bytes = b"") -> Iterator[tuple[bytes, Piece, Sequence[bytes]]]:
    """The pieces of a seat's history: the key of each one's row, itself, and its runs."""
    while rows := near.scan(Space.HISTORY, max(PIECE, after + b"\x00"), b"q", limit=1):
        [(after, raw)] = rows
        yield after, *decode_piece(raw)


async def bring_back(home: Path, settings: Config) -> int:
    """Write all that a stopped home has dropped to its disk again; how many rows.

    Raises ``StorageError``; the next try goes on where this one stopped.
    """
    count = 0
    if not (home / DATABASE).exists():
        return count
    async with open_disk(home / DATABASE, create=False) as disk:
        disk.reach(Copies(home, settings))
        for space in KEY_BYTES:
            for name, run in runs_of(disk.near, space):
                rows = {
                    key: disk.get(space, key) for key in map(partial(key_in, name), run.dropped)
                }
                disk.stage(Space.HISTORY, name, None)
                for key, value in rows.items():
                    disk.stage(space, key, value)
                count += len(rows)
                if disk.staged_bytes > STORED_BYTES_MAX:
                    await disk.commit()
        for span, _ in rows_under(disk, Space.SUBJECT, b""):
            if len(keys := rows_in(span)) > 1:
                disk.stage(Space.SUBJECT, span, None)
                for key in keys:
                    disk.stage(Space.SUBJECT, key, b"")
            if disk.staged_bytes > STORED_BYTES_MAX:
                await disk.commit()
        for key, _, _ in pieces_of(disk.near):
            disk.stage(Space.HISTORY, key, None)
        await disk.commit()
    return count
