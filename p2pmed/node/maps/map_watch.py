"""Follow the changes of a shared map on a running node."""

import asyncio
from collections.abc import AsyncGenerator
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import Closed
from p2pmed.mesh.maps.changes import ChangedKeys, MapCursor
from p2pmed.mesh.maps.reader import MapReader
from p2pmed.node.maps.map_source import MapSource
from p2pmed.node.maps.map_values import MapValues
from p2pmed.node.maps.results import MapChange

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

SLICE: Final = 256
"""How many keys are searched or yielded before other tasks get their turn."""


class MapWatch:
    """Watches a shared map's keys that begin with ``prefix``, from ``cursor`` on."""

    def __init__(
        self,
        node: OperatorPort,
        source: MapSource,
        values: MapValues,
        prefix: str,
        cursor: MapCursor,
    ) -> None:
        self._node = node
        self._source = source
        self._values = values
        self._prefix = prefix
        self._cursor = cursor

    async def changes(self) -> AsyncGenerator[MapChange[Any]]:
        """Iterate over the changed keys until the node closes."""
        try:
            while True:
                heard = self._node.heard
                async for change in self._changes_so_far():
                    yield change
                if not await self._node.news(heard):
                    return
        except Closed:
            return

    async def _changes_so_far(self) -> AsyncGenerator[MapChange[Any]]:
        """Yield each key that differs between the cursor and the current state, once."""
        reader = await self._source.reader()
        core = self._node.inner.core
        changed = ChangedKeys(reader, self._cursor, core.logs, core.registry)
        reached = MapCursor.at(reader.progress)
        keys = await self._keys_of(changed)
        # Until the last key is yielded, a reader that resumes must get them all again.
        unfinished = self._cursor
        told_from = None
        cursor = b""
        for count, key in enumerate(keys, start=1):
            reader = await self._source.reader()
            if reader is not told_from:
                unfinished = unfinished.having_shown(reader.progress)
                reached = reached.having_shown(reader.progress)
                cursor = unfinished.to_bytes()
            change = self._change_of(reader, key, reached.to_bytes() if key is keys[-1] else cursor)
            if reader is not told_from:
                told_from = reader
                await self._until_durable(reader)
            yield change
            if count % SLICE == 0:
                await asyncio.sleep(0)
        self._cursor = reached

    async def _keys_of(self, changed: ChangedKeys) -> list[str]:
        keys = {key for key in changed.named if key.startswith(self._prefix)}
        start: str | None = "" if changed.searched else None
        while start is not None:
            reader = await self._source.reader()
            rows = list(islice(reader.scan(self._prefix, start, SLICE), SLICE))
            keys.update(key for key, state in rows if changed.is_searched_for(state.received))
            start = rows[-1][0] + "\0" if len(rows) == SLICE else None
            await asyncio.sleep(0)
        return sorted(keys)

    def _change_of(self, reader: MapReader, key: str, cursor: bytes) -> MapChange[Any]:
        state = reader.key_state(key)
        raw = state.value() if state else b""
        return MapChange(
            key=key,
            value=self._values.decode(raw) if raw else None,
            deleted=not raw,
            has_conflict=bool(state and state.lost_changes()),
            cursor=cursor,
        )

    async def _until_durable(self, reader: MapReader) -> None:
        """Flush the entries that ``reader`` sees, so that no cursor names one that can be lost."""
        logs = self._node.inner.core.logs
        for log_key, progress in reader.progress.items():
            log = logs.author_log(log_key)
            if log is not None and progress.last_seq >= log.durable_next:
                await self._node.desk.flush()
                return
