"""A seat with a database and a store keeps a recent window, and drops what is older.

Rule: a run is dropped after both copies were read back and had its hash, in one commit with that
hash. Until then nothing on the disk has changed, so a kill at any moment costs one unused piece.

What new work reads stays: each log's first and last entries, seals, what is not anchored yet, who
each patient is, all types but those that may be pruned or are ``READ_TO_LOOK_BACK``, and the seat's
own part (``history_own.py``).

Failure table:

=====================================  ========================================================
a copy cannot be written or read back  nothing is dropped; a finding
the database lost its last commits     the feeder writes them again, from the store
the store lost or damaged a piece      found by listing and by reading; made again from the database
the database lost or altered a row     found the same way; a finding, and reads use the store
the seat was restored from a backup    it takes in what the database has beyond that
=====================================  ========================================================
"""

from __future__ import annotations

import asyncio
import math
import secrets
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec import msgpack

from p2pmed.aio.threads import in_thread
from p2pmed.county import entries
from p2pmed.county.database import Database, DatabaseError
from p2pmed.county.history_copies import (
    PIECE,
    Copies,
    Found,
    checked,
    decode_piece,
    hashed,
    in_database,
    pieces_of,
)
from p2pmed.county.history_own import OwnHistory
from p2pmed.county.store import Unreadable
from p2pmed.county.store_backups import lost_history
from p2pmed.county.store_pieces import Holds, put_piece, read_piece
from p2pmed.errors import CredentialError, DecodeError
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.author_log import AuthorLog, entry_row_key
from p2pmed.ledger.history import RUN, Run, key_in, run_at, run_name, runs_of
from p2pmed.ledger.spans import rows_in, spans_of
from p2pmed.ledger.stored_blocks import STORED_BYTES_MAX, StoredBlock, newest_time_ms, next_epoch
from p2pmed.ledger.stubs import stub_id
from p2pmed.ledger.transaction import Entry, open_entry
from p2pmed.mesh.county import anchored_height
from p2pmed.node.admin.restored_device import TAKEN_IN
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.sentences import error_sentence
from p2pmed.storage.sqlite import SqliteDisk
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node
    from p2pmed.replica.ordering.local_ledger import LocalLedger

PIECE_BYTES: Final = 256 * 1024
"""Smaller than a backup's: a reader waits for a whole piece."""
LOOK_S: Final = 5.0
"""Between two looks for what has left the window; as many seconds more as it has days."""
ROUND_S: Final = 3_600.0
"""All pieces are read in this time, but each waits ``READ_REST`` times as long as it took."""
READ_REST: Final = 100
WAIT_S: Final = 2.0
"""How long a running seat stands still for a copy, once in each outage."""
BATCH: Final = 256


class _Due(NamedTuple):
    """A run that may be dropped."""

    run: Run
    rows: Found
    """As both copies have them: without loose keys."""
    here: Mapping[bytes, bytes]
    """As the disk has them."""
    spans: list[bytes]
    """What replaces their rows in the index by patient."""


class HistoryKeeper:
    """The tasks for a seat's history. Each returns the seconds until it is due again."""

    def __init__(self, node: Node, database: Database, server: str) -> None:
        disk = node.inner.world.disk
        assert isinstance(disk, SqliteDisk)
        assert isinstance(disk.copies, Copies)
        self._node, self._database, self._folder = node, database, f"{server}/history"
        self._disk, self._near, self._copies = disk, disk.near, disk.copies
        self._copies.wait_s = WAIT_S
        registry = node.inner.core.registry
        self._leaving = (
            registry.having(TransactionTrait.READ_TO_LOOK_BACK) | registry.prunable
        ) - registry.ending
        self._own, news = OwnHistory(node, disk), node.inner.news
        news.stored = (*news.stored, self._own.heard)
        self._read_to, self._pieces = b"", 0
        """The last piece that was checked, and how many there were before it."""
        self._pause_s = LOOK_S
        self._faults: dict[bytes, Exception] = {}
        """By piece: which of its copies is missing."""

    # --- dropping -----------------------------------------------------------------------------

    async def drop(self) -> float:
        """Drop all that has left the window, and that the database has.

        What is the seat's own by now comes back first; one task does both, so neither undoes the
        other.
        """
        await self._own.bring_back()
        days, batch, size = self._node.desk.settings.window_days, dict[bytes, _Due](), 0
        missing: set[bytes] = set()
        for name in self._due(days, missing):
            if name:
                batch[name] = due = self._gather(name)
                size += sum(map(len, due.rows.values())) + RUN * 8
            if size >= PIECE_BYTES:
                await self._drop(batch, missing)
                batch, size = {}, 0
            await asyncio.sleep(0)
        await self._drop(batch, missing)
        return LOOK_S + days

    def _due(self, days: int, missing: set[bytes]) -> Iterator[bytes]:
        """The runs that are old and final, with an empty key after each log and ledger.

        Those of one log go in order, so the last run that is dropped says where to go on.
        """
        core = self._node.inner.core
        if (home := core.home) is None or not core.component(AnchorRounds).is_county(home.founding):
            return
        before_ms = self._node.desk.clock.wall_ms() - days * DAY_MS
        owners = [
            *((Space.ENTRY, log_key.number.to_bytes(4), log_key) for log_key in core.logs),
            *((Space.BLOCK, ledger, None) for ledger in core.chains.ledgers),
        ]
        for space, owner, log_key in owners:
            last = next(runs_of(self._near, space, owner, owner + b"\xff", reverse=True), None)
            end = int.from_bytes(last[0][-8:]) + 2 * RUN if last else RUN
            while self._is_steady(home) and bytes([space]) + owner not in missing:
                ms = (
                    self._ordered_ms(home, log_key, end)
                    if log_key
                    else self._block_ms(home, owner, end)
                )
                if ms is None or (days and ms > before_ms):
                    break
                yield run_name(space, owner + (end - 1).to_bytes(8))
                end += RUN
            yield b""

    def _is_steady(self, home: LocalLedger) -> bool:
        core = self._node.inner.core
        return core.home is home and not (home.halted or core.is_placing)

    def _ordered_ms(self, home: LocalLedger, author_log: AuthorLog, end: int) -> int | None:
        """When the county ordered a log beyond ``end``; ``None`` if not, or not anchored."""
        core = self._node.inner.core
        if author_log.frozen or author_log.key in core.gaps.holes:
            return None
        if min(author_log.durable_next, home.chain.ordered_next(author_log.key)) <= end:
            return None
        raw = self._near.get(Space.ENTRY, entry_row_key(author_log.number, end - 1))
        if raw is not None and stub_id(raw) is None:
            last = open_entry(raw, network=self._node.network)
            if (ledger := last.envelope.ledger) not in (b"", *self._line(home)):
                height = core.village_blocks.height_of(ledger, last) or 0
                if height > anchored_height(home.chain.state, ledger):
                    return None
        for ledger in self._line(home):  # what a successor inherited has the height 0 there
            log = ledger + author_log.key.to_bytes()
            rows = self._near.scan(Space.TIP, log + (end - 1).to_bytes(8), log + b"\xff", limit=1)
            if rows and (height := int.from_bytes(rows[0][1])):
                is_durable = ledger != home.ledger or height <= home.durable_height
                return self._time_ms(ledger, height) if is_durable else None
        return None

    def _block_ms(self, home: LocalLedger, ledger: bytes, end: int) -> int | None:
        """The time of a ledger's block below ``end``, if the county has executed a later one."""
        height = self._line(home).get(ledger) or anchored_height(home.chain.state, ledger)
        is_here = end <= min(height, self._node.inner.core.chains.height(ledger))
        return self._time_ms(ledger, end - 1) if is_here else None

    def _line(self, home: LocalLedger) -> dict[bytes, int]:
        elders = self._node.inner.core.ledgers.succession.elders(home.founding)
        return {home.ledger: home.durable_height, **dict(elders)}

    def _time_ms(self, ledger: bytes, height: int) -> int:
        """0 for a block that is dropped, and so was old."""
        is_here = self._near.get(Space.BLOCK, ledger + height.to_bytes(8)) is not None
        return newest_time_ms(self._disk, ledger, height) if is_here else 0

    def _gather(self, name: bytes) -> _Due:
        space, rows, keys, here, subjects = Space(name[0]), {}, {}, {}, {}
        for key, raw in self._near.scan(
            space, name[1:], key_in(name, RUN - 1) + b"\x00", limit=RUN
        ):
            at = key[-1] % RUN
            if space is Space.BLOCK:
                if next_epoch(codec.decode(raw, StoredBlock, limit=STORED_BYTES_MAX)) is None:
                    rows[at] = here[key] = raw
            elif entry := self._leaving_entry(raw):
                rows[at], keys[at], here[key] = entries.without_key(entry), entry.loose, raw
                subjects[key] = entry.envelope.subject
        return _Due(Run.of(hashed(name, rows), keys, b""), rows, here, list(spans_of(subjects)))

    def _leaving_entry(self, raw: bytes) -> Entry | None:
        entry = None if stub_id(raw) else open_entry(raw, network=self._node.network)
        if entry is None or entry.kind not in self._leaving or self._own.keeps(entry):
            return None
        if entry.kind == "record.amend" and self._node.people.is_about(entry):
            return None
        return None if self._node.inner.core.registry.is_urgent(entry) else entry

    async def _drop(self, batch: dict[bytes, _Due], missing: set[bytes]) -> None:
        """Drop the runs that the database has; the logs of the others wait for the next look."""
        found, sound = await self._in_database(batch), dict[bytes, _Due]()
        for name, due in batch.items():
            if name[:-8] not in missing and checked(name, due.run, found[name]) is not None:
                sound[name] = due
            else:
                missing.add(name[:-8])
        number = secrets.token_bytes(8)
        if copied := {name: due.rows for name, due in sound.items() if due.rows}:
            await self._upload(PIECE + number, copied)
        changed = set[bytes]()
        for name, due in sound.items():  # nothing is awaited here, so no erasure comes between
            space = Space(name[0])
            if any(self._near.get(space, key) != raw for key, raw in due.here.items()):
                changed.add(name[:-8])
            if name[:-8] not in changed:
                for key in due.here:
                    self._near.stage(space, key, None)
                for span in due.spans:
                    for key in rows_in(span):
                        self._near.stage(Space.SUBJECT, key, None)
                    self._near.stage(Space.SUBJECT, span, b"")
                run = replace(due.run, piece=number if due.rows else b"")
                self._near.stage(Space.HISTORY, name, msgpack.encode(run))
        missing |= changed
        await self._disk.commit()

    async def _in_database(self, names: Iterable[bytes]) -> dict[bytes, Found]:
        owners = {name: self._copies.owner(self._near, name) for name in names}
        return await in_database(self._database, owners)

    async def _upload(self, key: bytes, runs: Mapping[bytes, Found]) -> None:
        """Put runs into a new piece, which is read back, and stage its row."""
        rows = [msgpack.encode(each) for each in runs.items()]
        piece = await in_thread(put_piece, self._copies.store, self._folder, rows, Holds.ENTRIES)
        self._disk.stage(Space.HISTORY, key, msgpack.encode((piece, list(runs))))

    # --- keeping both copies whole --------------------------------------------------------------

    async def check(self) -> float:
        """Read both copies of the next piece. Raises what is wrong with any piece."""
        began = time.monotonic()
        if (found := next(pieces_of(self._near, self._read_to), None)) is None:
            self._pause_s = ROUND_S / self._pieces if self._pieces else LOOK_S
            self._read_to, self._pieces = b"", 0
        else:
            fault = await self._repair_piece(key := found[0])
            self._faults.pop(key, None)
            self._faults |= {key: fault} if fault else {}
            self._read_to, self._pieces = key, self._pieces + 1
        for key, fault in list(self._faults.items())[:1]:
            if await self._repair_piece(key):
                raise fault
            del self._faults[key]
        return max(min(self._pause_s, ROUND_S), (time.monotonic() - began) * READ_REST)

    async def find_lost(self) -> float:
        """Make all pieces again that the store no longer lists, without waiting for their turn."""
        for key in await in_thread(lost_history, self._copies.store, self._node.sessions.folder):
            if fault := await self._repair_piece(key):
                self._faults[key] = fault
        return ROUND_S

    async def _repair_piece(self, key: bytes) -> Exception | None:
        """Make a piece again if the store has lost it; what is still wrong then."""
        piece, names = decode_piece(self._near.get(Space.HISTORY, key) or b"")
        runs = {name: run_at(self._near, name) for name in names}
        ours = {name: run for name, run in runs.items() if run and PIECE + run.piece == key}
        there = await self._in_database(ours)
        whole = {name: rows for name in ours if (rows := checked(name, ours[name], there[name]))}
        try:
            await in_thread(read_piece, self._copies.store, piece)
        except Unreadable as error:
            if len(whole) < len(ours):
                hint = "the database lacks it too: bring back its month, or restore either"
                return Unreadable(error_sentence(error), hint=hint)
            await self._upload(key, whole)
            await self._disk.commit()
        dropped = "SELECT FROM p2pmed.month WHERE dropped LIMIT 1"
        if len(whole) == len(ours) or await self._database.rows(dropped):
            return None
        hint = "`p2pmed county rebuild` at a seat brings them back"
        return DatabaseError("the database has lost or altered some of them", hint=hint)

    # --- after a restore ------------------------------------------------------------------------

    async def take_in(self, salvaged: asyncio.Event) -> float:
        """Once after a restore, import what the database has beyond the backups.

        These come first, since they have loose keys; for the others, peers are asked.
        """
        if (desk := self._node.desk).is_restoring:
            await salvaged.wait()
            await self._import()
            self._disk.stage(Space.LOCAL, TAKEN_IN, desk.own_log.incarnation)
            await desk.flush()
        return math.inf

    async def _import(self) -> None:
        node, rows = self._node, self._database.rows
        query = (
            "SELECT seq, raw FROM p2pmed.entry WHERE log = %s AND seq >= %s ORDER BY seq LIMIT %s"
        )
        for log_key, end in (
            await self._database.run(partial(entries.ends, author_logs=None))
        ).items():
            while (seq := node.desk.logs.next_seq(log_key)) < end.next_seq:
                with suppress(DecodeError):
                    found = await rows(query, (end.number, seq, BATCH))
                    await node.import_entries([raw for _, raw in found])
                if (
                    node.desk.logs.next_seq(log_key) == seq
                ):  # a gap, or not genuine: peers may have it
                    break
        query = """SELECT raw FROM p2pmed.block WHERE ledger = %s AND height > %s
            ORDER BY height LIMIT %s"""
        ledgers = "SELECT id, number, founding FROM p2pmed.ledger ORDER BY number"
        for ledger, number, founding in await rows(ledgers):
            with suppress(DecodeError, CredentialError):
                if node.desk.chains.founding(ledger) is None:
                    await node.import_chain(ledger, founding, ())
                while found := await rows(query, (number, node.desk.chains.height(ledger), BATCH)):
                    if not await node.import_chain(ledger, b"", [raw for (raw,) in found]):
                        break
