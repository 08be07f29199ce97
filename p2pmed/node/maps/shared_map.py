"""``node.map``: keys and values that every member can change, with or without a quorum."""

import asyncio
from collections.abc import AsyncGenerator, Callable
from typing import TYPE_CHECKING, Any, Final, cast

from p2pmed.aio.streams import resumable
from p2pmed.errors import ConfigError, Denied, InvalidTransaction, NotFound
from p2pmed.functions.receipts import Receipt
from p2pmed.mesh.machines.values import TooLarge
from p2pmed.mesh.maps.changes import MapCursor
from p2pmed.mesh.maps.edits import MapEditor
from p2pmed.mesh.maps.key_state import KeyState
from p2pmed.mesh.maps.reader import MapReader
from p2pmed.mesh.maps.rules import NAME_CHARS_MAX, KeyWrite
from p2pmed.mesh.membership import device_names
from p2pmed.node.joining.mesh_settlement import mesh_place
from p2pmed.node.maps.map_source import MapSource
from p2pmed.node.maps.map_values import MapValues, stored_key, too_large
from p2pmed.node.maps.map_watch import MapWatch
from p2pmed.node.maps.owners import village_places
from p2pmed.node.maps.results import MapChange, MapConflict, MapPage
from p2pmed.node.maps.write_queue import WriteQueue
from p2pmed.replica.county_sync.anchors.followed_mesh import is_following_county
from p2pmed.sentences import say
from p2pmed.wire.text import nfc_text

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

SLICE: Final = 512
"""Keys that ``read`` takes before other tasks get their turn."""

type _Edit = Callable[[KeyState | None, bytes], KeyWrite]


class SharedMap[V]:
    """A named map from text keys to values, which every member stores; made by ``Node.map``.

    Each call works at once, also on a node that is alone. Writes that were made apart merge field
    by field when the nodes meet. Every member can read a map: it is not encrypted like a record.
    """

    def __init__(
        self, node: OperatorPort, queue: WriteQueue, name: str, of: Any, place: str | None
    ) -> None:
        if not (isinstance(name, str) and 0 < len(name) <= NAME_CHARS_MAX and name.isprintable()):
            raise ConfigError(say("a map's name has 1 to {0} characters", NAME_CHARS_MAX))
        core = node.inner.core
        self._is_county = mesh_place(core, core.identity.chain)[1]
        if place is not None and not self._is_county:
            raise ConfigError("only a county keeps maps by place", hint="leave out `place`")
        self.name = nfc_text(name)
        """The map's name."""
        self._node = node
        self._queue = queue
        self._values = MapValues(of)
        self._editor = MapEditor(of)
        self._source = MapSource(node, self.name, place)
        self._is_read_only = is_following_county(core.scope.roles) or place is not None

    async def get(self, key: str) -> V | None:
        """Return the value of one key, or ``None`` if it has none.

        Raises ``InvalidTransaction`` (code ``wrong-type``) if the value has another type.
        """
        key = stored_key("key", key)
        state = (await self._source.reader()).key_state(key)
        raw = state.value() if state else b""
        return cast("V", self._values.decode(raw)) if raw else None

    async def read(
        self,
        prefix: str = "",
        *,
        start: str | None = "",
        end: str | None = None,
        limit: int | None = None,
    ) -> MapPage[V]:
        """Return the keys that begin with ``prefix`` and their values, in the order of the keys.

        It keeps those with ``start <= key < end``, and of them the first ``limit``. For the next
        page, pass this one's ``next_key`` as ``start``. Raises what ``get`` raises.
        """
        prefix = stored_key("prefix", prefix)
        start = stored_key("start", start or "")
        end = None if end is None else stored_key("end", end)
        if limit is not None and (type(limit) is not int or limit < 1):
            raise ConfigError("limit is a whole number of at least 1")
        reader = await self._source.reader()
        page = MapPage[V]()
        page.cursor = MapCursor.at(reader.progress).to_bytes()
        resume_at = self._fill(page, reader, prefix, start, end, limit)
        while resume_at is not None:
            await asyncio.sleep(0)
            resume_at = self._fill(page, await self._source.reader(), prefix, resume_at, end, limit)
        return page

    def _fill(
        self,
        page: MapPage[V],
        reader: MapReader,
        prefix: str,
        start: str,
        end: str | None,
        limit: int | None,
    ) -> str | None:
        """Add a slice of keys to ``page``; return where to go on, or ``None`` if it is finished."""
        wanted = SLICE if limit is None else min(SLICE, limit - len(page) + 1)
        for count, (key, state) in enumerate(reader.scan(prefix, start, wanted)):
            if end is not None and key >= end:
                break
            if count == SLICE:
                return key
            if not (raw := state.value()):
                continue
            if len(page) == limit:
                page.next_key = key
                break
            page[key] = self._values.decode(raw)
            if state.lost_changes():
                page.conflicts += (key,)
        return None

    async def set(self, key: str, value: V) -> Receipt:
        """Give a key a value, which is on this disk on return.

        Only the fields that differ from the current value are written, so other nodes' changes to
        the rest are kept. Setting the current value again settles the key's conflicts.
        Raises ``InvalidTransaction`` for another type or beyond 16 KiB, ``DiskFull`` beyond
        ``max_mb``, and ``Conflict`` until all devices have a version with maps.
        If the call is cancelled, the write may still be made.
        """
        key = stored_key("key", key)
        if value is None:  # ``get`` could not tell it from a missing key
            raise InvalidTransaction.of("value", "a map cannot hold None", hint="use delete()")
        raw = self._values.encode(value)
        return await self._write(
            key, lambda known, shown: self._editor.setting(key, raw, known, shown)
        )

    async def update(self, key: str, /, **fields: Any) -> Receipt:
        """Change the named fields of a key's value, and settle the conflicts of these fields.

        Use it where the program holds a value for a while, as in a form: ``set`` would undo what
        others changed meanwhile.
        Raises ``NotFound`` if the key has no value, and what ``set`` raises.
        """
        key = stored_key("key", key)

        def edit(known: KeyState | None, shown: bytes) -> KeyWrite:
            if not shown:
                raise NotFound("this map has no such key", hint="set() gives it a value")
            if not self._editor.has_fields(shown):
                raise InvalidTransaction("this value has no fields", hint="use set()")
            changes = self._values.changed_fields(shown, fields)
            return self._editor.updating(key, changes, known, shown)

        return await self._write(key, edit)

    async def delete(self, key: str) -> Receipt:
        """Delete a key. A change that this node has not seen yet beats the deletion.

        Raises what ``set`` raises, but nothing for a key without a value.
        """
        key = stored_key("key", key)
        return await self._write(key, lambda known, _: self._editor.deleting(key, known))

    async def _write(self, key: str, edit: _Edit) -> Receipt:
        if self._is_read_only:
            raise Denied("a county only reads a village's maps")
        async with self._queue.turn:
            reader = await self._source.reader()
            known = reader.key_state(key)
            shown = self._queue.unstored_value(self.name, key)
            if shown is None:
                shown = known.value() if known else b""
            try:
                write = edit(known, shown)
            except TooLarge as error:
                raise too_large(error) from None
            stored = self._queue.put(reader.owners[0], self.name, write)
        return await stored

    async def conflicts(self, key: str) -> list[MapConflict[V]]:
        """Return the writes of a key that lost against a concurrent one, the newest first.

        They stay until a write settles them: ``set`` a conflict's value to choose it, or the
        current value to keep that. ``read`` and ``watch`` say which keys have any.
        """
        key = stored_key("key", key)
        reader = await self._source.reader()
        state = reader.key_state(key)
        found = []
        for lost in state.lost_changes() if state else ():
            device = reader.device_of(lost.version.writer)
            conflict = MapConflict(
                value=self._values.decode(lost.value) if lost.value else None,
                deleted=not lost.value,
                fields=self._values.field_names(lost.fields),
                device=device,
                sender=device_names(reader.state, (device,)),
                time_ms=lost.version.time_ms,
            )
            found.append(conflict)
        return found

    def watch(
        self, prefix: str = "", *, after: bytes | None = None
    ) -> AsyncGenerator[MapChange[V]]:
        """Iterate over the keys with ``prefix`` as they change, until the node closes.

        It begins now, or ``after`` the cursor of a page or a change; with ``b""`` it first gives
        every key. A key that changed several times meanwhile comes once, and after a resumption a
        key may come again.
        Raises ``Compacted`` if the reader saw writes that this node no longer has.
        """
        prefix = stored_key("prefix", prefix)
        if after is None:
            cursor = MapCursor.at(self._source.progress_now())
        else:
            cursor = MapCursor.from_bytes(after)
        return resumable(MapWatch(self._node, self._source, self._values, prefix, cursor).changes())

    def places(self) -> list[str]:
        """At a county: the villages whose maps ``node.map(name, place=...)`` reads."""
        self._node.inner.changes.must_be_own_thread()
        core = self._node.inner.core
        return village_places(core, core.overlay.state()) if self._is_county else []
