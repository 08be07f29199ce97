"""Keeps the database's entries and blocks equal to a seat's.

Rule: the feeder keeps no cursor of its own. It asks the database where each log and ledger ends,
and writes what follows. So a first move, a restart, a rebuild and a failover that lost commits are
one case, and all seats may feed at once.

Failure table:

==========================================  =====================================================
the database fails                          tried again; afterwards every log is compared
another server answers, or it was emptied   seen within a second; every log is compared
a gateway wrote another branch of a log     the seat's branch counts; the other is kept as a fork
the seat has only an entry's id             noted as missing, and written when the entry comes
==========================================  =====================================================
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from p2pmed.county import entries, schema
from p2pmed.county.database import Database, DatabaseError, Sql, as_trouble, fetch_rows
from p2pmed.county.entries import NOWHERE, End, Place
from p2pmed.county.months import month_of, open_months
from p2pmed.ledger.block import decode_block_body
from p2pmed.ledger.transaction import GENESIS_PREV, Entry, LogKey, open_entry
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX
from p2pmed.mesh.county import absorbing_ledger, anchored_height
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node
    from p2pmed.replica.interface import Core

log = logging.getLogger("p2pmed.county")

ENTRIES_AT_ONCE: Final = 1_024
BYTES_AT_ONCE: Final = 4 * 1024 * 1024
BLOCKS_AT_ONCE: Final = 256
LOGS_AT_ONCE: Final = 512
"""In one transaction."""
LOOK_S: Final = 0.5
"""Between two looks at the ledgers, and before another try."""
COMPARE_S: Final = 60.0
"""Between two comparisons of all logs: they find what came by a snapshot."""
GATHER_S: Final = 0.01


class Feeder:
    """Writes what a seat has stored to the database."""

    def __init__(self, node: Node, database: Database) -> None:
        self._node, self._database = node, database
        self._grown: dict[LogKey, None] = {}
        self._wake = asyncio.Event()
        self._waiting: list[asyncio.Future[None]] = []
        self._is_writing = False
        self._server: tuple[Any, ...] | None = None
        """Names the server and the tables that were compared; ``None``: compare again."""
        self._compared_at = self._looked_at = 0.0
        self._ledgers: dict[bytes, tuple[int, int]] = {}
        """Height and anchored height of each ledger in the database, at least."""
        self._missing_from = (0, 0)

    @property
    def is_ready(self) -> bool:
        """Whether the database was found to be this county's, and has not failed since."""
        return self._server is not None

    @property
    def _core(self) -> Core:
        return self._node.inner.core

    def heard(self, stored: Sequence[Entry]) -> None:
        """Entries became durable at the seat."""
        self._grown |= dict.fromkeys(entry.log_key for entry in stored)
        self._wake.set()

    async def committed(self) -> None:
        """Wait until the database has every entry that is durable at the seat now."""
        if self._grown or self._is_writing or not self.is_ready:
            self._waiting = [each for each in self._waiting if not each.done()]
            self._waiting.append(waiting := asyncio.get_running_loop().create_future())
            self._wake.set()
            await waiting

    async def run(self) -> None:
        """Feed until cancelled."""
        while True:
            self._wake.clear()
            try:
                await self.catch_up()
            except Exception as fault:  # villages wait for the feeder: it never gives up
                if self._database.note(error := as_trouble(fault)):
                    log.warning("%s: %s", error, error.hint)
                await asyncio.sleep(LOOK_S)
                continue
            self._database.note(None)
            await asyncio.sleep(GATHER_S)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(LOOK_S):
                    await self._wake.wait()

    async def catch_up(self) -> None:
        """Write all that the seat has now. Raises ``DatabaseError``; nothing is lost by that."""
        waiting, self._waiting = self._waiting, []
        now, self._is_writing = asyncio.get_running_loop().time(), True
        try:
            is_due = not self.is_ready or now - self._looked_at >= LOOK_S
            if is_due:
                await self._look(now)
            grown, self._grown = self._grown, {}
            wanted = {log_key: self._core.logs.next_seq(log_key) for log_key in grown}
            while wanted:
                some = dict(islice(wanted.items(), LOGS_AT_ONCE))
                for log_key in await self._database.run(partial(self._write_entries, some)):
                    del wanted[log_key]
            self._is_writing = False
            while waiting:
                if not (each := waiting.pop()).done():
                    each.set_result(None)
            while is_due and (behind := self._ledgers_behind()):
                before = self._ledgers
                self._ledgers = before | await self._database.run(
                    partial(self._write_blocks, behind)
                )
                is_due = self._ledgers != before and not self._waiting
        except BaseException:
            self._server = None
            self._waiting += waiting
            raise

    # --- comparing ----------------------------------------------------------------------------

    async def _look(self, now: float) -> None:
        self._looked_at = now
        if not self.is_ready:
            await self._database.run(self.prepare)
        query = "SELECT generation, pg_postmaster_start_time() FROM p2pmed.county"
        [server] = await self._database.rows(query)
        server += (self._node.ledger,)  # a restored seat goes on in another
        if server != self._server or now - self._compared_at >= COMPARE_S:
            await self._database.run(self._check)
            await self._database.run(self._compare)
            await self._database.run(self._fill)
            self._server, self._compared_at = server, now

    async def prepare(self, sql: Sql) -> None:
        """Make the tables if there are none. Raises ``DatabaseError`` at another county.

        An only seat goes on from any backup, and the database with it. One of several waits until
        it has followed the others.
        """
        core, line = self._core, county_line(self._node)
        created_ms, home = core.identity.manifest.created_ms, core.home
        is_alone = home is not None and validator_keys(home.epoch) == [self._node.key]
        if await schema.prepare(sql, self._node.network, line, created_ms, kin=is_alone):
            await self._found(sql, line)  # in one commit, so that the next restore finds its kin

    async def _check(self, sql: Sql) -> None:
        """Another county's dump may have been restored, or this county has a new ledger."""
        line = county_line(self._node)
        if await schema.check_county_schema(sql, self._node.network, line, kin=True) != line[0]:
            await self.prepare(sql)

    async def _compare(self, sql: Sql) -> None:
        logs, found = self._core.logs, await entries.ends(sql, None)
        for author_log in logs:
            end = found.get(author_log.key, NOWHERE)
            differs = end.next_seq == author_log.next_seq and end.head != author_log.head
            if end.next_seq < author_log.durable_next or differs or author_log.frozen:
                self._grown[author_log.key] = None
        rows = await fetch_rows(sql, "SELECT id, height, anchored FROM p2pmed.ledger")
        self._ledgers = {ledger: (height, anchored) for ledger, height, anchored in rows}

    async def _fill(self, sql: Sql) -> None:
        """Write the next of the missing entries that have come since."""
        query = """SELECT log, seq, key FROM p2pmed.missing JOIN p2pmed.log ON number = log
            WHERE (log, seq) > (%s, %s) ORDER BY log, seq LIMIT %s"""
        rows = await fetch_rows(sql, query, (*self._missing_from, ENTRIES_AT_ONCE))
        self._missing_from = rows[-1][:2] if len(rows) == ENTRIES_AT_ONCE else (0, 0)
        logs = self._core.logs
        came = [(n, e) for n, seq, key in rows if (e := logs.entry(LogKey.from_bytes(key), seq))]
        if came:
            await entries.fill(sql, came)

    # --- entries ------------------------------------------------------------------------------

    async def _write_entries(self, wanted: dict[LogKey, int], sql: Sql) -> list[LogKey]:
        """Write a batch of the logs up to their ``wanted`` ends; those that are done."""
        logs, found = self._core.logs, await entries.ends(sql, wanted)
        runs: dict[LogKey, list[Place]] = {}
        done: list[LogKey] = []
        count = size = 0
        for log_key, next_seq in wanted.items():
            end, held = found.get(log_key, NOWHERE), logs.author_log(log_key)
            is_ours = (
                not 0 < end.next_seq <= next_seq
                or logs.id_at(log_key, end.next_seq - 1) == end.head
            )
            if not is_ours and held is not None and not held.frozen:
                await self._cut_back(sql, log_key, end)
                return done
            if not is_ours or end.next_seq >= next_seq:
                if held is not None and held.frozen:
                    await entries.keep_forks(sql, end.number, self._evidence(log_key))
                done.append(log_key)
                continue
            head = end.head
            for seq in range(end.next_seq, next_seq):
                if count >= ENTRIES_AT_ONCE or size >= BYTES_AT_ONCE:
                    break
                entry = logs.entry(log_key, seq)
                place = Place(
                    seq, head, entry.id if entry else logs.id_at(log_key, seq) or b"", entry
                )
                runs.setdefault(log_key, []).append(place)
                head, count, size = place.id, count + 1, size + len(entry.raw if entry else b"")
        for log_key, end in (await entries.append(sql, runs) if runs else {}).items():
            held = logs.author_log(log_key)
            is_whole = end.next_seq >= wanted[log_key] and end.head == runs[log_key][-1].id
            if is_whole and not (held and held.frozen):
                done.append(log_key)
        return done

    def _evidence(self, log_key: LogKey) -> Iterator[Entry]:
        """Both entries of each place at which a log has forked."""
        logs = self._core.logs
        for raw in logs.forks(log_key):
            yield (other := open_entry(raw, network=self._node.network))
            yield from logs.entries(log_key, other.seq, other.seq + 1)

    async def _cut_back(self, sql: Sql, log_key: LogKey, end: End) -> None:
        """Take another branch than the seat's out of a log."""
        logs = self._core.logs
        query = """SELECT seq, id FROM p2pmed.entry WHERE log = %s AND seq < %s
            ORDER BY seq DESC LIMIT %s"""
        rows = await fetch_rows(sql, query, (end.number, end.next_seq, ENTRIES_AT_ONCE))
        other = [seq for seq, name in rows if logs.id_at(log_key, seq) != name]
        next_seq = min(other, default=end.next_seq - 1)
        head = logs.id_at(log_key, next_seq - 1) or GENESIS_PREV
        if len(other) == ENTRIES_AT_ONCE:  # it goes further down: the next pass sees that
            head = bytes(len(head))
        await entries.cut_back(sql, end.number, next_seq, head)

    # --- ledgers ------------------------------------------------------------------------------

    def _ledgers_behind(self) -> dict[bytes, tuple[int, int]]:
        """Some ledgers of which the database lacks blocks or an anchor, with both heights here."""
        behind, state = {}, self._node.final_state()
        for ledger, height in self._core.chains.heads():
            there = self._ledgers.get(ledger, (-1, 0))
            if there[1] < height or there[0] < height:
                anchored = anchored_height(state, ledger)
                if there[0] < height or there[1] < anchored:
                    behind[ledger] = height, anchored
            if len(behind) == BLOCKS_AT_ONCE:
                break
        return behind

    async def _write_blocks(
        self, behind: dict[bytes, tuple[int, int]], sql: Sql
    ) -> dict[bytes, tuple[int, int]]:
        """Write a batch of blocks; the heights of the ledgers in the database then."""
        blocks: dict[bytes, list[tuple[Any, ...]]] = {ledger: [] for ledger in behind}
        for ledger, row in islice(self._blocks(behind), BLOCKS_AT_ONCE):
            blocks[ledger].append(row)
        months = await open_months(sql, (row[1] for rows in blocks.values() for row in rows))
        await self._found(sql, [ledger for ledger in behind if ledger not in self._ledgers])
        query = """SELECT id, number, height, time_ms, anchored FROM p2pmed.ledger
            WHERE id = ANY(%s) ORDER BY id FOR UPDATE"""
        found, rows, changes = {}, [], []
        for ledger, number, height, time_ms, anchored in await fetch_rows(
            sql, query, (list(behind),)
        ):
            for at, decided_ms, count, raw in blocks[ledger]:
                if at == height + 1:
                    height, time_ms = at, decided_ms
                    rows.append((at, time_ms, number, months[month_of(time_ms)], count, raw))
            found[ledger] = height, max(anchored, behind[ledger][1])
            merged_into = absorbing_ledger(self._core.chains.epoch(ledger)) or None
            changes.append((*found[ledger], time_ms, merged_into, number))
        async with sql.cursor().copy("COPY p2pmed.block FROM STDIN") as copy:
            for row in rows:
                await copy.write_row(row)
        query = """UPDATE p2pmed.ledger SET height = %s, anchored = %s, time_ms = %s,
            merged_into = coalesce(%s, merged_into) WHERE number = %s"""
        await sql.cursor().executemany(query, changes)
        return found

    def _blocks(self, behind: dict[bytes, tuple[int, int]]) -> Iterator[tuple[bytes, Any]]:
        """The next blocks of each ledger, up to the first that the seat lacks."""
        for ledger, (height, _) in behind.items():
            for at in range(self._ledgers.get(ledger, (0, 0))[0] + 1, height + 1):
                if (stored := self._core.chains.block_at(ledger, at)) is None:
                    break
                summary = decode_block_body(
                    stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX
                ).summary
                yield ledger, (at, summary.time, summary.count, codec.encode(stored))

    async def _found(self, sql: Sql, ledgers: list[bytes]) -> None:
        core = self._core
        rows = [
            (
                ledger,
                each.genesis.name,
                core.component(AnchorRounds).is_county(each),
                codec.encode(each),
                each.genesis.predecessor or None,
            )
            for ledger in sorted(ledgers)
            if (each := core.chains.founding(ledger)) is not None
        ]
        await sql.cursor().executemany(
            "INSERT INTO p2pmed.ledger (id, name, is_county, founding, predecessor)"
            " VALUES (%s, %s, %s, %s, %s) ON CONFLICT DO NOTHING",
            rows,
        )


def county_line(node: Node) -> list[bytes]:
    """The county's ledger, then those that it follows or that restores have left behind.

    Raises ``DatabaseError`` in any other ledger.
    """
    core = node.inner.core
    if core.home is None or not core.component(AnchorRounds).is_county(core.home.founding):
        raise DatabaseError(
            "this device is in no county's ledger", hint="found one first: `p2pmed mesh found`"
        )
    elders = core.ledgers.succession.elders(core.home.founding)
    line = core.home.ledger, *dict(elders), *core.chains.relatives(core.home.ledger)
    return list(dict.fromkeys(line))
