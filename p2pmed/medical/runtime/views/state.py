"""Keeps the views of the ledger's state equal to it, provisional rows included.

A hash of each source row is stored, and a row is mapped again only when that differs. While the
node runs, the state says which keys it wrote. After a start, or if it wrote too many to remember,
all rows of the source are compared once, unless the ledger is still at the same block.
"""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from p2pmed.functions.views import View
from p2pmed.ledger.state import Readable
from p2pmed.ledger.stored_blocks import DurableState
from p2pmed.medical.runtime.views.store import Store

if TYPE_CHECKING:
    from p2pmed.medical.access_context import Viewed

SCHEMA: Final = (
    """CREATE TABLE source (view TEXT, key BLOB, hash BLOB, PRIMARY KEY (view, key))
        WITHOUT ROWID""",
    "CREATE TABLE provisional (view TEXT, key BLOB, PRIMARY KEY (view, key)) WITHOUT ROWID",
)
COLUMNS: Final = ("key",)
COMPARED_AT_ONCE: Final = 512
MAPPED_AT_ONCE: Final = 32


class StateView:
    """Keeps one view of the state."""

    def __init__(self, node: Viewed, store: Store, view: View) -> None:
        assert view.source is not None
        self._node, self._store, self._view, self._source = node, store, view, view.source
        self._name = view.name.encode()
        if store.declare(view):
            for table in ("source", "provisional"):
                store.sql.execute(f"DELETE FROM {table} WHERE view = ?", (view.name,))
            store.note(self._name, b"")
        rows = store.sql.execute("SELECT key FROM provisional WHERE view = ?", (view.name,))
        self._provisional: dict[bytes, object] = {key: self for (key,) in rows}
        """The overlay's rows at the last step; stored ones have a value that equals no other."""
        self._keys: dict[bytes, None] = {}
        """Keys that may have changed; the state adds to it."""
        self._base: Readable | None = None
        self._comparing: Iterator[None] = iter(())
        self._seen: object = None

    def step(self) -> bool:
        """Do a few milliseconds of the work; whether there may be more."""
        overlay, logs = self._node.desk.overlay, self._node.desk.logs
        layer, base, prefix = overlay.state(), overlay.base, self._source.prefix
        watch = prefix, self
        watched = base.stored.watched if isinstance(base, DurableState) else None
        if base is not self._base or (watched is not None and watch not in watched):
            if self._base is not None or self._store.mark(self._name) != (self._block() or None):
                self._comparing = self._compare(base)
            self._base, self._seen = base, None
            if watched is not None:
                watched[watch] = self._keys
        if next(self._comparing, False) is None:
            return True
        seen = layer, logs.grown, (*logs.ahead,)
        if seen == self._seen and not self._keys:
            return False
        if seen != self._seen:
            self._seen = seen
            self._overlay({key: raw for key, raw in layer.writes.items() if key[:2] == prefix})
        for _ in range(min(len(self._keys), MAPPED_AT_ONCE)):
            key = next(reversed(self._keys))
            self._map(key, layer.get(key))
            del self._keys[key]
        if self._keys:
            return True
        if self._store.mark(self._name) != self._block():
            self._store.note(self._name, self._block())
        return False

    def _block(self) -> bytes:
        """Names the final state; empty without a ledger."""
        desk = self._node.desk
        home = None if desk.is_placing else desk.local_ledger
        return home.ledger + home.chain.state_root if home else b""

    def _compare(self, base: Readable) -> Iterator[None]:
        """Find the keys whose final rows are not those that were mapped."""
        stored = dict(
            self._store.sql.execute(
                "SELECT key, hash FROM source WHERE view = ?", (self._view.name,)
            )
        )
        for number, (key, raw) in enumerate(base.scan(self._source.prefix), 1):
            if stored.pop(key, None) != _hash(raw):
                self._keys[key] = None
            if number % COMPARED_AT_ONCE == 0:
                yield
        self._keys |= dict.fromkeys(stored)

    def _overlay(self, rows: dict[bytes, bytes | None]) -> None:
        before, name = self._provisional, self._view.name
        gone = [key for key in before if key not in rows]
        new = [key for key, raw in rows.items() if before.get(key, self) != raw]
        self._keys |= dict.fromkeys((*gone, *new))
        many = self._store.sql.executemany
        many("DELETE FROM provisional WHERE view = ? AND key = ?", ((name, key) for key in gone))
        many("INSERT OR IGNORE INTO provisional VALUES (?, ?)", ((name, key) for key in new))
        self._provisional = dict(rows)

    def _map(self, key: bytes, raw: bytes | None) -> None:
        store, view, rest = self._store, self._view, key[len(self._source.prefix) :]
        assert view.state is not None
        before = store.one("SELECT hash FROM source WHERE view = ? AND key = ?", view.name, key)
        if before == (None if raw is None else _hash(raw)):
            return
        rows = (
            [] if raw is None else list(view.state(self._node.desk, rest, self._source.read(raw)))
        )
        store.note(self._name, b"")  # until all is mapped
        store.delete(view.name, "key = ?", (rest,))
        store.insert(view, (rest,), rows)
        store.sql.execute("DELETE FROM source WHERE view = ? AND key = ?", (view.name, key))
        if raw is not None:
            store.sql.execute("INSERT INTO source VALUES (?, ?, ?)", (view.name, key, _hash(raw)))


def _hash(raw: bytes) -> bytes:
    return blake2b(raw, digest_size=12).digest()
