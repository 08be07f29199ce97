"""Makes a county's tables, and checks that a database is this county's (``schema.sql``)."""

from __future__ import annotations

import re
from collections.abc import Collection
from functools import cache
from pathlib import Path
from typing import Final

from p2pmed.county.database import (
    NO_KEYS,
    NO_VIEWS,
    RIGHTS,
    TAKEN,
    DatabaseError,
    Sql,
    fetch_rows,
    must_take_writes,
)
from p2pmed.county.months import LOCK_ROWS, LOCK_TABLES, drop_partitions, month_of

VERSION: Final = 1
SERVER_MIN: Final = 140_000
"""PostgreSQL 14 has functions with bodies in standard SQL."""
_RIGHTS: Final = """SELECT bool_and(relispartition OR has_table_privilege(oid, 'INSERT')
        AND has_table_privilege(oid, 'UPDATE')), bool_and(pg_has_role(relowner, 'USAGE'))
    FROM pg_class WHERE relnamespace = 'p2pmed'::regnamespace AND relkind IN ('r', 'p')"""
_RELATIONS: Final = """SELECT nspname, relname FROM pg_class JOIN pg_namespace ON relnamespace =
    pg_namespace.oid WHERE nspname IN ('p2pmed', 'county') AND NOT relispartition"""
_PARTS: Final = """SELECT CASE nspname WHEN 'county' THEN 'county.' ELSE '' END || name
    FROM (SELECT relnamespace, relname FROM pg_class LEFT JOIN pg_index ON indexrelid = oid
            WHERE indisvalid IS NOT false
        UNION ALL SELECT pronamespace, proname FROM pg_proc) AS part (space, name)
    JOIN pg_namespace ON oid = space WHERE nspname IN ('p2pmed', 'county')"""
_LINE: Final = """WITH RECURSIVE line (id) AS (SELECT ledger FROM p2pmed.county
    UNION SELECT predecessor FROM p2pmed.ledger JOIN line USING (id)) SELECT id FROM line"""
"""The ledger that the database is at, and those that it follows."""
_MAKES: Final = re.compile(
    r"^(?:ALTER TABLE \S+ ADD CONSTRAINT|CREATE (?:UNIQUE )?(?:INDEX|FUNCTION|VIEW))"
    r" ([\w.]+)[^;]*",
    re.MULTILINE,
)


async def prepare(
    sql: Sql, network: bytes, line: Collection[bytes], created_ms: int, *, kin: bool = False
) -> bool:
    """Make the tables if there are none. Raises ``DatabaseError`` if they are another county's.

    ``line`` and ``kin`` are those of ``check_county_schema``. Returns whether the database was
    at another ledger.
    """
    ledger = next(iter(line))
    if (
        sql.info.server_version < SERVER_MIN
        or sql.info.parameter_status("server_encoding") != "UTF8"
    ):
        raise DatabaseError("the database must be PostgreSQL 14 or later, in the encoding UTF8")
    await sql.execute("SELECT pg_advisory_xact_lock(%s)", (LOCK_TABLES,))
    there = await fetch_rows(sql, _RELATIONS)
    if ("p2pmed", "county") not in there:
        if there:
            raise DatabaseError(TAKEN[0], hint=TAKEN[1])
        await sql.execute(Path(__file__).with_suffix(".sql").read_bytes())
        await sql.execute(
            "INSERT INTO p2pmed.county (version, network, ledger, first_open)"
            " VALUES (%s, %s, %s, %s)",
            (VERSION, network, ledger, month_of(created_ms)),
        )
    if has_moved := await check_county_schema(sql, network, line, kin=kin) != ledger:
        await sql.execute("UPDATE p2pmed.county SET ledger = %s", (ledger,))
    await _must_have_keys(sql)
    return has_moved


async def check_county_schema(
    sql: Sql, network: bytes, line: Collection[bytes] = (), *, kin: bool = False
) -> bytes:
    """The county's ledger. Raises ``DatabaseError`` unless it is of ``network`` and ``line``.

    ``line`` is a seat's ledger, then those that it follows. With ``kin``, a successor of any of
    them will do too: a backup knows nothing of those that were founded after it.
    """
    [(version, of, ledger)] = await fetch_rows(
        sql, "SELECT version, network, ledger FROM p2pmed.county"
    )
    if version > VERSION:
        raise DatabaseError("a newer p2pmed made the database", hint="update this program")
    is_known = not line or ledger in line
    if of != network or not (
        is_known or any(each in line for (each,) in await fetch_rows(sql, _LINE))
    ):
        raise DatabaseError(
            "the database holds another county", hint="give each county a database of its own"
        )
    if not (is_known or kin):
        raise DatabaseError(
            "the database is at a later ledger of this county than this seat",
            hint="run this seat, near the others if there are any, until it has caught up",
        )
    return bytes(ledger)


async def examine(sql: Sql, network: bytes, line: Collection[bytes] = ()) -> bool:
    """All that ``/health`` and ``doctor`` can learn of a write without making one.

    Raises ``DatabaseError`` if it would fail. Returns whether the user also owns the tables, as it
    must to begin a month.
    """
    await check_county_schema(sql, network, line, kin=True)
    await must_take_writes(sql)
    await _must_have_keys(sql)
    [(may_write, owns)] = await fetch_rows(sql, _RIGHTS)
    if not may_write:
        raise DatabaseError(RIGHTS[0], hint=RIGHTS[1])
    return bool(owns)


async def must_have_views(sql: Sql) -> None:
    """Raises ``DatabaseError`` if one of the analysts' views is missing; writes need none."""
    if any(name.startswith("county.") for name in await _missing(sql)):
        raise DatabaseError(NO_VIEWS[0], hint=NO_VIEWS[1])


async def _must_have_keys(sql: Sql) -> None:
    if any(not name.startswith("county.") for name in await _missing(sql)):
        raise DatabaseError(NO_KEYS[0], hint=NO_KEYS[1])


@cache
def _parts() -> dict[str, str]:
    """By name, the statement that makes each key, index, function and view, in their order."""
    script = Path(__file__).with_suffix(".sql").read_text(encoding="utf-8")
    return {found[1]: found[0] for found in _MAKES.finditer(script)}


async def _missing(sql: Sql) -> list[str]:
    there = {name for (name,) in await fetch_rows(sql, _PARTS)}
    return [name for name in _parts() if name not in there]


async def empty(sql: Sql, created_ms: int, *, views_only: bool) -> None:
    """Delete what seats write again, and make the keys, indexes and views that are missing.

    The rights that were granted on the other views stay.
    """
    await _delete(sql, created_ms, views_only=views_only)
    if not await _missing(sql):
        return
    await sql.execute("SELECT pg_advisory_xact_lock(%s)", (LOCK_TABLES,))
    if not await fetch_rows(sql, "SELECT 1 FROM pg_namespace WHERE nspname = 'county'"):
        await sql.execute("CREATE SCHEMA county")
    for name in await _missing(sql):
        if name.endswith("_idx"):  # it may be there for some months only
            await sql.execute(f"DROP INDEX IF EXISTS p2pmed.{name}".encode())
        await sql.execute(_parts()[name].encode())


async def _delete(sql: Sql, created_ms: int, *, views_only: bool) -> None:
    await sql.execute(
        "UPDATE p2pmed.facts SET turn = DEFAULT, seat = NULL, height = NULL, mark = NULL"
    )
    await sql.execute("DELETE FROM p2pmed.fact")
    if views_only:
        return
    await sql.execute("SELECT pg_advisory_xact_lock(%s)", (LOCK_ROWS,))
    for (month,) in await fetch_rows(sql, "DELETE FROM p2pmed.month RETURNING month"):
        await drop_partitions(sql, month)
    await sql.execute("TRUNCATE p2pmed.log, p2pmed.missing, p2pmed.fork, p2pmed.ledger")
    await sql.execute(
        "UPDATE p2pmed.county SET generation = DEFAULT, first_open = %s", (month_of(created_ms),)
    )
