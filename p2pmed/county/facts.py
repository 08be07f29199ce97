"""Keeps the database's public views equal to the final state of the county's ledger.

The sources are the devices, the discrepancies, and the table of each public view of the state that
a function declares. Each row is stored as JSON; ``schema.sql`` makes columns of it.

Rules: one seat writes at a time, and another takes over when that one has fallen behind. Each write
names the one before it; if the database has another (a failover, a rebuild, another seat), all rows
are compared. Otherwise one transaction moves all views from one block to a later one.
"""

from __future__ import annotations

import asyncio
from enum import Enum, IntEnum
from typing import TYPE_CHECKING, Any, Final
from uuid import UUID

import msgspec

from p2pmed.county.database import Database, Sql, fetch_rows
from p2pmed.county.rulings import ruled_packs
from p2pmed.functions.hooks import load
from p2pmed.kinds.tables import Table
from p2pmed.ledger.stored_blocks import StoredRows
from p2pmed.mesh.discrepancies import Discrepancy
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.node.functions import all_functions
from p2pmed.wire.hashing import hash_bytes

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node

PAGE: Final = 512
TAKE_OVER_S: Final = 10.0
"""How long another seat's views may stand still behind this seat's ledger."""
_END: Final = b"\xff" * 257


class Facts:
    """The public views of one seat in the database."""

    def __init__(self, node: Node, database: Database) -> None:
        self._node, self._database = node, database
        self._sources: dict[str, Table[Any]] = {
            "devices": MEMBER_TABLE,
            "discrepancies": Table("discrepancy", Discrepancy),
        }
        functions = (*all_functions(medicine=node.has_medicine), *node.functions)
        for view in (load(name) for function in functions for name in function.views):
            if view.source is not None:
                self._sources[view.name] = view.source
        self._state: StoredRows | None = None
        self._changed: dict[str, dict[bytes, None]] = {}
        """By view: keys that were written since; the state adds to it."""
        self._uncompared: list[tuple[str, bytes]] = []
        """Views that are still to be compared, each with its next key."""
        self._lease_id: UUID | None = None
        """Of this seat's last write."""
        self._behind: tuple[UUID, float] | None = None
        """Another seat's last write, and since when this seat is ahead of it."""

    async def step(self) -> bool:
        """Write what changed, and a page of a comparison; whether more is to do at once.

        Raises ``DatabaseError``.
        """
        try:
            return await self._database.run(self._write)
        except BaseException:
            self._lease_id = None
            raise

    async def _write(self, sql: Sql) -> bool:
        query = "SELECT turn, seat, height, mark FROM p2pmed.facts"
        [row] = await fetch_rows(sql, query)
        if self._now() is None or not self._is_ours(*row):
            return False
        if await fetch_rows(sql, query + " FOR UPDATE") != [row] or (now := self._now()) is None:
            return False
        state, height, mark = now
        if row[0] != self._lease_id or not self._watches(state):
            self._watch(state)
        # Nothing is awaited here, so all these rows are of one block.
        changed = [
            (view, key, state.get(key)) for view, keys in self._changed.items() for key in keys
        ]
        for keys in self._changed.values():
            keys.clear()
        for start in range(0, len(changed), PAGE):
            await self._put(sql, changed[start : start + PAGE])
        is_whole = not self._uncompared
        if not is_whole:
            await self._compare(sql, state)
        [(self._lease_id,)] = await fetch_rows(
            sql,
            "UPDATE p2pmed.facts SET turn = DEFAULT, seat = %s, height = %s, mark = %s"
            " RETURNING turn",
            (self._node.key, *((height, mark) if is_whole else (None, None))),
        )
        return not is_whole

    def _now(self) -> tuple[StoredRows, int, bytes] | None:
        """The final state, its height, and a name for it and the views, if there is one."""
        core = self._node.inner.core
        if core.home is None or core.is_placing:
            return None
        chain, names = core.home.chain, "\n".join(sorted(self._sources)).encode()
        height = chain.height.to_bytes(8, "big")
        return chain.state.stored, chain.height, hash_bytes(chain.state_root + height + names)

    def _is_ours(
        self, round_number: UUID, server: bytes | None, height: int | None, mark: bytes
    ) -> bool:
        """Whether this seat has something to write, and no other is at it."""
        now = self._now()
        assert now is not None
        if server in (None, self._node.key):
            if (
                mark == now[2] and round_number != self._lease_id
            ):  # after a start: nothing need be compared
                self._watch(now[0])
                self._lease_id, self._uncompared = round_number, []
            return mark != now[2]
        self._unwatch()
        if height is not None and height >= now[1]:
            return False
        time = asyncio.get_running_loop().time()
        if self._behind is None or self._behind[0] != round_number:
            self._behind = round_number, time
        return time - self._behind[1] >= TAKE_OVER_S

    def _watches(self, state: StoredRows) -> bool:
        """The state forgets a watcher for whom too much has gathered."""
        watches = ((table.prefix, (self, view)) for view, table in self._sources.items())
        return state is self._state and all(watch in state.watched for watch in watches)

    def _watch(self, state: StoredRows) -> None:
        """Begin to compare all rows, and to hear of those that change meanwhile."""
        self._state, self._changed = state, {view: {} for view in self._sources}
        for view, table in self._sources.items():
            state.watched[table.prefix, (self, view)] = self._changed[view]
        self._uncompared = [(view, b"") for view in self._sources]

    def _unwatch(self) -> None:
        if self._state is not None:
            for view, table in self._sources.items():
                self._state.watched.pop((table.prefix, (self, view)), None)
        self._state = None

    async def _compare(self, sql: Sql, state: StoredRows) -> None:
        """Make the next page of a view equal to the state."""
        view, start = self._uncompared.pop()
        prefix = self._sources[view].prefix
        page, following = state.rows(prefix + start, PAGE)
        rows = [(view, key, raw) for key, raw in page if key.startswith(prefix)]
        end = following[len(prefix) :] if following and len(rows) == len(page) else _END
        await sql.execute(
            "DELETE FROM p2pmed.fact WHERE view = %s AND key >= %s AND key < %s"
            " AND key <> ALL(%s::bytea[])",
            (view, start, end, [key[len(prefix) :] for _, key, _ in rows]),
        )
        await self._put(sql, [*rows])
        if end != _END:
            self._uncompared.append((view, end))
        elif not self._uncompared:
            await sql.execute("DELETE FROM p2pmed.fact WHERE view <> ALL(%s)", ([*self._sources],))

    def _fields(self, row: Any) -> Any:
        is_discrepancy = isinstance(row, Discrepancy)
        return _plain(row) | ruled_packs(self._node, row) if is_discrepancy else _plain(row)

    async def _put(self, sql: Sql, rows: list[tuple[str, bytes, bytes | None]]) -> None:
        views, keys, fields = [], [], []
        for view, key, raw in rows:
            table = self._sources[view]
            views.append(view)
            keys.append(key[len(table.prefix) :])
            fields.append(raw and msgspec.json.encode(self._fields(table.read(raw))).decode())
        await sql.execute(
            """WITH new AS (SELECT * FROM unnest(%b::text[], %b::bytea[], %b::text[])
                AS new (view, key, fields)),
            gone AS (DELETE FROM p2pmed.fact USING new
                WHERE new.fields IS NULL AND (fact.view, fact.key) = (new.view, new.key))
            INSERT INTO p2pmed.fact SELECT view, key, fields::jsonb FROM new
                WHERE fields IS NOT NULL
            ON CONFLICT (view, key) DO UPDATE SET fields = excluded.fields
                WHERE fact.fields <> excluded.fields""",
            (views, keys, fields),
        )


def _plain(value: Any) -> Any:
    """A row as JSON has it: fields by name, bytes in hex, and no NUL, which PostgreSQL refuses."""
    if isinstance(value, msgspec.Struct):
        return {name: _plain(getattr(value, name)) for name in value.__struct_fields__}
    if isinstance(value, Enum):
        return value.name.lower() if isinstance(value, IntEnum) else value.value
    if isinstance(value, tuple | list):
        return [_plain(each) for each in value]
    if isinstance(value, str):
        return value.replace("\0", "\ufffd")
    return value.hex() if isinstance(value, bytes) else value
