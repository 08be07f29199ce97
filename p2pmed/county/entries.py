"""Writes author logs to the database: the one way in for gateways and seats.

Rules:

* A log is gapless, and its row is locked while it grows, so any number of writers may repeat each
  other's work: what is there already is passed over, and what does not connect is left out.
* A loose key is never written: the database alone decrypts nothing, and erasure need not reach it.
* Signatures are the caller's to check.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from p2pmed.county.database import Sql, fetch_rows
from p2pmed.county.months import month_of, open_months
from p2pmed.ledger.transaction import GENESIS_PREV, Entry, LogKey
from p2pmed.wire import cose

COPY: Final = (
    "COPY p2pmed.entry (seq, wall_ms, log, month, id, kind, raw) FROM STDIN (FORMAT binary)"
)
TYPES: Final = ("int8", "int8", "int4", "int4", "bytea", "text", "bytea")


class Place(NamedTuple):
    """One place of a log."""

    seq: int
    prev: bytes
    id: bytes
    entry: Entry | None
    """``None`` where the writer has only the id."""


class End(NamedTuple):
    """Where a log ends in the database."""

    number: int
    next_seq: int
    head: bytes


NOWHERE: Final = End(0, 0, GENESIS_PREV)


def place_of(entry: Entry) -> Place:
    """The place that an entry claims."""
    return Place(entry.seq, entry.envelope.prev, entry.id, entry)


def without_key(entry: Entry) -> bytes:
    """The signed bytes, with zeros for the loose key."""
    return cose.with_loose(entry.raw) if entry.loose else entry.raw


async def ends(sql: Sql, author_logs: Iterable[LogKey] | None, lock: str = "") -> dict[LogKey, End]:
    """Where these logs end, or all; unknown ones are left out."""
    query, values = "SELECT key, number, next_seq, head FROM p2pmed.log", None
    if author_logs is not None:
        query += f" WHERE key = ANY(%s) ORDER BY key {lock}"
        values = ([log_key.to_bytes() for log_key in author_logs],)
    return {
        LogKey.from_bytes(key): End(*rest) for key, *rest in await fetch_rows(sql, query, values)
    }


async def append(sql: Sql, runs: Mapping[LogKey, Sequence[Place]]) -> dict[LogKey, End]:
    """Append what continues each log; where the known ones end then."""
    months = await _months(sql, (place.entry for run in runs.values() for place in run))
    if new := sorted(
        log_key.to_bytes() for log_key, run in runs.items() if run and run[0].seq == 0
    ):
        await sql.execute(
            "INSERT INTO p2pmed.log (key, head) SELECT unnest(%s::bytea[]), %s"
            " ON CONFLICT DO NOTHING",
            (new, GENESIS_PREV),
        )
    found = await ends(sql, runs, "FOR UPDATE")
    taken: list[tuple[int, Place]] = []
    grown = []
    for log_key, (number, next_seq, head) in found.items():
        for place in runs[log_key]:
            if (place.seq, place.prev) == (next_seq, head):
                taken.append((number, place))
                next_seq, head = place.seq + 1, place.id
        if next_seq > found[log_key].next_seq:
            found[log_key] = End(number, next_seq, head)
            grown.append(found[log_key])
    if not taken:
        return found
    await _copy(sql, months, [(log, place.entry) for log, place in taken if place.entry])
    if stubs := [(log, place.seq, place.id) for log, place in taken if place.entry is None]:
        await sql.cursor().executemany("INSERT INTO p2pmed.missing VALUES (%s, %s, %s)", stubs)
    await sql.execute(
        """UPDATE p2pmed.log SET next_seq = new.next_seq, head = new.head
        FROM unnest(%s::int[], %s::bigint[], %s::bytea[]) AS new (number, next_seq, head)
        WHERE log.number = new.number""",
        [list(column) for column in zip(*grown, strict=True)],
    )
    return found


async def fill(sql: Sql, entries: Sequence[tuple[int, Entry]]) -> None:
    """Write entries of which only the id was known, each with the number of its log."""
    months = await _months(sql, (entry for _, entry in entries))
    query = "DELETE FROM p2pmed.missing WHERE log = %s AND seq = %s AND id = %s RETURNING 1"
    missing = [
        (n, each) for n, each in entries if await fetch_rows(sql, query, (n, each.seq, each.id))
    ]
    await _copy(sql, months, missing)


async def keep_forks(sql: Sql, log: int, entries: Iterable[Entry]) -> None:
    """Keep the evidence that a log's author signed two entries for one place."""
    await sql.cursor().executemany(
        """INSERT INTO p2pmed.fork SELECT %(id)s, %(log)s, %(seq)s, %(raw)s
        WHERE NOT EXISTS (SELECT FROM p2pmed.entry WHERE id = %(id)s) ON CONFLICT DO NOTHING""",
        [{"id": e.id, "log": log, "seq": e.seq, "raw": without_key(e)} for e in entries],
    )


async def cut_back(sql: Sql, log: int, next_seq: int, head: bytes) -> None:
    """End a log earlier; its later entries become evidence of a fork."""
    values = {"log": log, "seq": next_seq, "head": head}
    for query in (
        "UPDATE p2pmed.log SET next_seq = %(seq)s, head = %(head)s WHERE number = %(log)s",
        "DELETE FROM p2pmed.missing WHERE log = %(log)s AND seq >= %(seq)s",
        """WITH cut AS (DELETE FROM p2pmed.entry WHERE log = %(log)s AND seq >= %(seq)s RETURNING *)
        INSERT INTO p2pmed.fork SELECT id, log, seq, raw FROM cut ON CONFLICT DO NOTHING""",
    ):
        await sql.execute(query, values)


async def _months(sql: Sql, entries: Iterable[Entry | None]) -> dict[int, int]:
    return await open_months(sql, (entry.envelope.wall for entry in entries if entry))


async def _copy(sql: Sql, months: Mapping[int, int], entries: Sequence[tuple[int, Entry]]) -> None:
    async with sql.cursor().copy(COPY) as copy:
        copy.set_types(TYPES)
        for log, entry in entries:
            wall = entry.envelope.wall
            month = months[month_of(wall)]
            await copy.write_row(
                (entry.seq, wall, log, month, entry.id, entry.kind, without_key(entry))
            )
