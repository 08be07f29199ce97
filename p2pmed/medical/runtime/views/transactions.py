"""Keeps the views of transactions that are not sealed: each is mapped once, when it is durable."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import TYPE_CHECKING, Final

from p2pmed.errors import OutOfReach
from p2pmed.functions.views import Row, View
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.runtime.erasure import VIEWED
from p2pmed.medical.runtime.views.store import Store
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.medical.access_context import Viewed

SCHEMA: Final = (
    """CREATE TABLE followed (log BLOB, view TEXT, next INT, last BLOB, PRIMARY KEY (log, view))
        WITHOUT ROWID""",
    "CREATE TABLE early (view TEXT, key BLOB, lacks BLOB, PRIMARY KEY (view, key)) WITHOUT ROWID",
)
"""``early``: transactions that were mapped before one that they refer to was here; and one whose
rows are half inserted, which lacks itself, so that it is mapped again after a power cut."""
LOOKED_AT_ONCE: Final = 256
MAPPED_AT_ONCE: Final = 8
ROWS_AT_ONCE: Final = 500


class TransactionView:
    """Keeps one view of transactions."""

    def __init__(self, node: Viewed, store: Store, view: View) -> None:
        self._node, self._store, self._view = node, store, view
        self._rest: tuple[Entry, Iterator[Row]] | None = None
        """A transaction with many rows, and those that are still to be inserted."""
        is_new, logs = store.declare(view), node.desk.logs
        sql = "SELECT log, next, last FROM followed WHERE view = ?"
        if is_new or any(
            logs.id_at(LogKey.from_bytes(log), seq - 1) != last
            for log, seq, last in store.sql.execute(sql, (view.name,)).fetchall()
        ):
            store.delete(view.name, "true", ())
            for table in ("followed", "early"):
                store.sql.execute(f"DELETE FROM {table} WHERE view = ?", (view.name,))

    def step(self) -> bool:
        """Do a few milliseconds of the work; whether there may be more."""
        desk, store = self._node.desk, self._store
        if self._rest is not None:
            self._insert(*self._rest)
            return True
        for log_key, end in desk.logs.readable_ends():
            log = log_key.to_bytes()
            if desk.disk.get(Space.LOCAL, VIEWED + log) is None:  # new, or its gaps were filled
                if store.sql.execute("DELETE FROM followed WHERE log = ?", (log,)).rowcount:
                    store.commit(scrub=True)  # durable before the note is
                desk.disk.stage(Space.LOCAL, VIEWED + log, b"")
            sql = "SELECT next FROM followed WHERE log = ? AND view = ?"
            if (at := store.one(sql, log, self._view.name) or 0) < end:
                at = self._map(log_key, at, min(end, at + LOOKED_AT_ONCE))
                row = log, self._view.name, at, desk.logs.id_at(log_key, at - 1)
                store.sql.execute("INSERT OR REPLACE INTO followed VALUES (?, ?, ?, ?)", row)
                return True
        early = store.sql.execute("SELECT key, lacks FROM early WHERE view = ?", (self._view.name,))
        for key, missing in early.fetchall():
            if desk.logs.has(missing):
                store.sql.execute(
                    "DELETE FROM early WHERE view = ? AND key = ?", (self._view.name, key)
                )
                store.delete(self._view.name, "key = ?", (key,))
                if entry := desk.find(key):
                    self._add(entry)
                return True
        return False

    def _map(self, log_key: LogKey, start: int, end: int) -> int:
        """Map entries of a log; returns the first that is left."""
        sql = self._store.sql
        enough = sql.total_changes + ROWS_AT_ONCE
        for mapped, entry in enumerate(self._entries(log_key, start, end)):
            if mapped == MAPPED_AT_ONCE or self._rest is not None or sql.total_changes >= enough:
                return self._node.desk.logs.seq_in(log_key, entry)
            self._add(entry)
        return end

    def _entries(self, log_key: LogKey, start: int, end: int) -> Iterator[Entry]:
        """Those of the view's types; one that comes twice is mapped once."""
        logs, kinds = self._node.desk.logs, self._view.kinds
        try:
            yield from logs.of_kinds(log_key, start, end, kinds)
        except OutOfReach:
            if not self._view.kept_only:
                raise
            yield from (each for each in logs.undropped(log_key, start, end) if each.kind in kinds)

    def _add(self, entry: Entry) -> None:
        desk, view, store = self._node.desk, self._view, self._store
        assert view.transaction is not None
        if any(
            store.one(f"SELECT 1 FROM {table} WHERE key = ?", entry.id) for table in view.tables
        ):
            return
        self._insert(entry, iter(view.transaction(desk, entry)))

    def _insert(self, entry: Entry, rows: Iterator[Row]) -> None:
        """Insert the next of a transaction's rows, and keep the rest for the next step."""
        desk, view, store = self._node.desk, self._view, self._store
        was_begun, self._rest = self._rest is not None, None
        some, is_paused = [], False
        for row in islice(rows, ROWS_AT_ONCE):
            if is_paused := not row:
                break
            some.append(row)
        store.insert(view, (entry.id,), some)
        if is_paused or len(some) == ROWS_AT_ONCE:
            self._rest, mark = (entry, rows), (view.name, entry.id, entry.id)
            store.sql.execute("INSERT OR REPLACE INTO early VALUES (?, ?, ?)", mark)
            return
        if was_begun:
            store.sql.execute("DELETE FROM early WHERE view = ? AND key = ?", (view.name, entry.id))
        for missing in [ref for ref in entry.envelope.refs if not desk.logs.has(ref)][:1]:
            store.sql.execute(
                "INSERT OR IGNORE INTO early VALUES (?, ?, ?)", (view.name, entry.id, missing)
            )
