"""Connections to a county's PostgreSQL server: transactions with a time limit, and plain errors.

Rule: whatever goes wrong is a ``DatabaseError`` that names the cause and never a row. A transaction
that failed may or may not have been committed, so all of ours can be repeated.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, Final, TypeAlias, TypeVar

import msgspec
import psycopg
from psycopg.conninfo import conninfo_to_dict

from p2pmed.errors import ConfigError, P2pmedError, StorageError, traceback_places
from p2pmed.storage.files import read_file, replace_file

T = TypeVar("T")
Sql: TypeAlias = psycopg.AsyncConnection[tuple[Any, ...]]

PATIENCE_S: Final = 20.0
"""For one transaction."""
CONNECT_S: Final = 10
"""For each server that the setting names."""
CONNECTIONS_MAX: Final = 4
TROUBLE: Final = "database-trouble"
"""A file in the home while the database fails: the cause, for ``p2pmed doctor``."""

_SETTINGS: Final = """SET LOCAL TimeZone = 'UTC'; SET LOCAL DateStyle = 'ISO, YMD';
    SET LOCAL idle_in_transaction_session_timeout = '60s'; SET LOCAL client_min_messages = 'error';
    SET LOCAL row_security = off; SET LOCAL synchronous_commit = '{0}'"""
"""A commit is flushed, whatever the server's default; a stopped process holds no lock for long.

A policy that would hide rows is an error, so that no table looks empty.
They are set in each transaction, because a pooler may give each to another server process.
"""

_DOWN: Final = ("the database does not answer", "start the server, or check the way to it")
_SLOW: Final = ("the database is too slow", "look for locks and load in pg_stat_activity")
_FULL: Final = ("the database's disk is full", "give it more room; nothing is lost meanwhile")
_STOPPED_FULL: Final = (
    "the database does not answer since its disk was full",
    "give it more room, then start the server; nothing is lost meanwhile",
)
_STARTING: Final = (
    "the database is starting, stopping or recovering",
    "wait; if it lasts, see the server's log and the room on its disk",
)
_REFUSES: Final = ("the database refuses the connection", "see the server's log")
_STANDBY: Final = ("the database takes no writes", "promote the standby, or name the primary")
_LOGIN: Final = ("the database refuses this user", "check pg_hba.conf, and the file ~/.pgpass")
_ABSENT: Final = ("the server has no such database or user", "make them: createuser, createdb")
_BUSY: Final = ("the database has too many connections", "raise max_connections")
_NO_LOCKS: Final = (
    "the database is out of shared memory, usually for locks",
    "end the session that holds most in pg_locks, or raise max_locks_per_transaction",
)
_EMPTY: Final = (
    "the database holds no county yet",
    "start a seat, or run `p2pmed county move`; if a view was dropped, `p2pmed county rebuild`",
)
_NO_COLUMN: Final = (
    "a table of the database lacks a column: another version of p2pmed made it, or it was altered",
    "give the county a new, empty database, which its seats fill again",
)
NO_KEYS: Final = (
    "the database's tables lack keys or indexes, as after a restore that did not finish",
    "let the restore finish, or run `p2pmed county rebuild` at a seat",
)
NO_VIEWS: Final = (
    "views of the schema `county` are missing",
    "run `p2pmed county rebuild --views` at a seat, and grant the analysts' rights again",
)
RIGHTS: Final = (
    "the database's user lacks a right",
    "make it the owner of the database and of all that is in the schemas p2pmed and county;"
    " restore a dump as that user",
)
_POLICIES: Final = (
    "row security hides the database's rows from its user",
    "for the tables in the schema p2pmed: ALTER TABLE ... NO FORCE ROW LEVEL SECURITY",
)
TAKEN: Final = (
    "the database has a schema `county` or `p2pmed` with somebody else's tables",
    "give the county a database of its own: createdb",
)
UNCONFIRMED: Final = (
    "commits wait for a standby that does not answer",
    "start the standby, or change synchronous_standby_names",
)
_BY_CODE: Final = {
    "53100": _FULL,
    "53200": ("the database is out of memory", "see the server's log"),
    "53300": _BUSY,
    "25006": _STANDBY,
    "57014": _SLOW,
    "55P03": _SLOW,
    "42P01": _EMPTY,
    "3F000": _EMPTY,
    "42P10": NO_KEYS,
    "42703": _NO_COLUMN,
    "42501": RIGHTS,
    "42723": TAKEN,
}
_BY_WORDS: Final = {
    "root certificate file": (
        "the certificate of the database's authority is missing here",
        "put it into ~/.postgresql/root.crt, or name it in the address: sslrootcert=FILE",
    ),
    "authentication failed": _LOGIN,
    "not permitted to log in": _LOGIN,
    "permission denied for database": RIGHTS,
    "not currently accepting connections": (
        "the database refuses the connection: its administrator has closed it",
        "open it again: ALTER DATABASE ... ALLOW_CONNECTIONS true",
    ),
    "no password": _LOGIN,
    "pg_hba.conf": _LOGIN,
    "does not exist": _ABSENT,
    "too many": _BUSY,
    "connection slots": _BUSY,
    "out of shared memory": _NO_LOCKS,
    "does not match host name": (
        "the database's certificate is for another host name",
        "write the host in the address as the certificate names it",
    ),
    "certificate": ("the database's certificate does not hold", "check sslrootcert"),
    "does not support SSL": ("the database offers no TLS", "set ssl = on at the server"),
    "No space left": _FULL,
    "the database system is": _STARTING,
    "read-only": _STANDBY,
    "resolve host": ("the database's host name is unknown", "check the address, and DNS"),
}
"""libpq gives no code where it could not connect.

The first that fits counts: beside a primary that refuses, a standby is not the cause.
"""


class DatabaseError(StorageError):
    """The database is down, slow, full or wrongly set up; trying again later loses nothing."""


class Database:
    """A few connections to the server at ``url``; what fails is noted in the folder ``home``."""

    def __init__(self, url: str, *, home: Path | None = None) -> None:
        try:
            named = conninfo_to_dict(url)
        except psycopg.Error:
            raise ConfigError(
                "the setting `database` is no address of a PostgreSQL database",
                hint="such as postgresql://p2pmed@db1,db2/shan",
            ) from None
        usual = {"connect_timeout": CONNECT_S, "application_name": "p2pmed"}
        needed = {"target_session_attrs": "read-write", "client_encoding": "UTF8"}
        self._options: dict[str, Any] = usual | named | needed
        self._settings = ""
        self._home = home
        self._idle: list[Sql] = []
        self._connection_slots = asyncio.Semaphore(CONNECTIONS_MAX)
        self._troubles: dict[str, P2pmedError] = {}
        self._noted: str | None = None
        self.on_trouble: Callable[[P2pmedError | None], None] = lambda _: None
        """Called when ``trouble`` changes."""
        self.connected_in_s = 0.0
        """How long it took to make the newest connection."""
        self.passed_over: list[str] = []
        """The servers that were tried in vain before the one that is used."""

    async def __aenter__(self) -> Database:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._close_idle()
        self._troubles.clear()
        self.note(None)

    async def run(
        self, work: Callable[[Sql], Awaitable[T]], *, patience_s: float | None = PATIENCE_S
    ) -> T:
        """Run ``work`` as one transaction, committed on return. Raises ``DatabaseError``.

        If it is cancelled or too slow its connection is cut, and the outcome is unknown.
        """

        has_begun = False

        async def prepared(sql: Sql) -> T:
            nonlocal has_begun
            await sql.execute(self._settings.encode(), prepare=False)
            has_begun = True
            return await work(sql)

        async with self._connection_slots:
            while True:
                sql, was_idle = None, bool(self._idle)
                try:
                    sql = self._idle.pop() if was_idle else await self._connect()
                    result = await _within(sql, prepared, patience_s)
                except BaseException as error:
                    if sql is not None:
                        await sql.close()
                    if not isinstance(error, psycopg.Error | TimeoutError):
                        raise
                    await self._close_idle()  # they lead to the same server
                    if was_idle and not has_begun and isinstance(error, psycopg.Error):
                        continue  # it was closed while it lay idle, by a restart or a time limit
                    raise _explain(error) from None
                self._idle.append(sql)
                return result

    async def rows(self, query: Any, values: Any = None) -> list[tuple[Any, ...]]:
        """The rows of one query. Raises ``DatabaseError``."""
        return await self.run(lambda sql: fetch_rows(sql, query, values))

    @property
    def trouble(self) -> P2pmedError | None:
        """Why a write failed that has not succeeded since."""
        return next(iter(self._troubles.values()), None)

    def note(self, error: P2pmedError | None, writer: str = "entries") -> bool:
        """Keep the cause of a failed write for ``doctor``, or forget it; whether it is news."""
        if error is None:
            self._troubles.pop(writer, None)
        elif str(error) == _DOWN[0] and self._was_full:  # a full disk stops the server
            self._troubles[writer] = DatabaseError(_STOPPED_FULL[0], hint=_STOPPED_FULL[1])
        elif str(error) != _STARTING[0] or not self._was_full:
            self._troubles[writer] = error
        trouble = self.trouble
        said = "" if trouble is None else str(trouble)
        if said == self._noted:
            return False
        self._noted = said
        self.on_trouble(trouble)
        if self._home is not None:
            with contextlib.suppress(P2pmedError, OSError):  # a gateway's home may be read-only
                if trouble is None:
                    (self._home / TROUBLE).unlink(missing_ok=True)
                else:
                    replace_file(
                        self._home / TROUBLE, msgspec.json.encode((said, str(trouble.hint)))
                    )
        return True

    @property
    def _was_full(self) -> bool:
        return any(str(each) in (_FULL[0], _STOPPED_FULL[0]) for each in self._troubles.values())

    async def _connect(self) -> Sql:
        began = time.monotonic()
        sql = await psycopg.AsyncConnection.connect(autocommit=True, **self._options)
        self.connected_in_s = time.monotonic() - began
        self._prefer(sql.info.host, str(sql.info.port))
        try:
            # Whoever has waited for a lock must see what its holder wrote.
            await sql.set_isolation_level(psycopg.IsolationLevel.READ_COMMITTED)
            query = "SELECT pg_backend_pid(), current_setting('synchronous_commit')"
            [(process, flush)] = await _within(sql, lambda sql: fetch_rows(sql, query), CONNECT_S)
            self._settings = _SETTINGS.format("on" if flush == "off" else flush)
            if process != sql.info.backend_pid:  # a pooler answered, with a number of its own
                sql.prepare_threshold = None
        except BaseException:
            await sql.close()
            raise
        return sql

    def _prefer(self, host: str, port: str) -> None:
        """Try the server that answered first from now on, and note those that stood before it."""
        hosts = str(self._options.get("host", "")).split(",")
        ports = str(self._options.get("port", "")).split(",")
        if len(hosts) < 2 or "hostaddr" in self._options:
            return
        servers = list(zip(hosts, ports * len(hosts), strict=False))
        fits = (n for n, each in enumerate(servers) if each in ((host, port), (host, "")))
        if at := next(fits, 0):
            self.passed_over = [f"{h}:{p}" if p else h for h, p in servers[:at]]
            hosts_now, ports_now = zip(*servers[at:], *servers[:at], strict=True)
            self._options |= {"host": ",".join(hosts_now), "port": ",".join(ports_now)}

    async def _close_idle(self) -> None:
        while self._idle:
            await self._idle.pop().close()


async def fetch_rows(sql: Sql, query: Any, values: Any = None) -> list[tuple[Any, ...]]:
    """The rows of a query inside a transaction."""
    return await (await sql.execute(query, values)).fetchall()


async def must_take_writes(sql: Sql) -> None:
    """Raises ``DatabaseError`` if the server has become read-only since it was connected to."""
    if await fetch_rows(sql, "SHOW transaction_read_only") == [("on",)]:
        raise DatabaseError(_STANDBY[0], hint=_STANDBY[1])


async def waits_for_standby(sql: Sql) -> bool:
    """Whether a commit has waited for a synchronous standby for more than three seconds."""
    query = """SELECT FROM pg_stat_activity WHERE datname = current_database()
        AND wait_event = 'SyncRep' AND now() - query_start > '3s' LIMIT 1"""
    return (await sql.execute(query)).rowcount > 0


def as_trouble(error: Exception) -> P2pmedError:
    """What to note and log of an error; of one of ours, only where it was."""
    if isinstance(error, P2pmedError):
        return error
    where = f"{type(error).__name__} at {traceback_places(error)}"
    return DatabaseError(f"p2pmed failed by its own fault ({where})", hint="please report it")


def noted_trouble(home: Path) -> tuple[str, str] | None:
    """Why the last write of the process in ``home`` failed, and what to do."""
    try:
        return msgspec.json.decode(read_file(home / TROUBLE) or b"", type=tuple[str, str])
    except msgspec.DecodeError:
        return None


async def _within[T](sql: Sql, work: Callable[[Sql], Awaitable[T]], seconds: float | None) -> T:
    """Asked to cancel, psycopg would wait for the server; a cut socket ends at once."""

    async def transaction() -> T:
        async with sql.transaction():
            return await work(sql)

    task = asyncio.ensure_future(transaction())
    try:
        await asyncio.wait({task}, timeout=seconds)
        if not task.done():
            raise TimeoutError
        return task.result()
    finally:
        if not task.done():
            with (
                contextlib.suppress(OSError, psycopg.Error),
                socket.socket(fileno=os.dup(sql.fileno())) as line,
            ):
                line.shutdown(socket.SHUT_RDWR)
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)


def _explain(error: psycopg.Error | TimeoutError) -> DatabaseError:
    """The server's own words may quote a row, so they are never passed on."""
    if isinstance(error, TimeoutError):
        text, hint = _SLOW
    elif error.diag.source_function == "check_enable_rls":  # its code is that of any missing right
        text, hint = _POLICIES
    elif error.diag.message_primary == "out of shared memory":  # its code is that of any memory
        text, hint = _NO_LOCKS
    elif (code := error.sqlstate or "") in _BY_CODE:
        text, hint = _BY_CODE[code]
    elif isinstance(error, psycopg.OperationalError) and code[:2] in ("", "08", "57"):
        # A server may refuse in any language; if it asked for a password, it is running.
        tried = error.pgconn  # only where connecting failed
        has_answered = tried is not None and (
            tried.used_password or tried.needs_password or "FATAL" in str(error)
        )
        other = _REFUSES if has_answered else _DOWN
        text, hint = next((v for words, v in _BY_WORDS.items() if words in str(error)), other)
    elif "quota exceeded" in (error.diag.message_primary or ""):  # it has no code of its own
        text, hint = _FULL
    else:
        text, hint = f"the database failed ({type(error).__name__})", "see the server's log"
    return DatabaseError(text, hint=hint)
