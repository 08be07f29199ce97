"""Find the current state of a shared map on a running node."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from p2pmed.errors import NotFound
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import LogKey
from p2pmed.mesh.maps.reader import MapParts, MapReader
from p2pmed.mesh.maps.rows import Progress
from p2pmed.node.maps.owners import mesh_parts, village_parts, village_places
from p2pmed.replica.county_sync.anchors.followed_mesh import is_following_county
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort


class MapSource:
    """Gives a reader of one map, with every write that is stored here, final or not."""

    def __init__(self, node: OperatorPort, name: str, place: str | None) -> None:
        self._node = node
        self._name = name
        self._place = place
        self._cached: tuple[Readable, int, MapReader] | None = None
        """The last reader, with the state and the value of ``logs.grown`` that it was made for."""

    async def reader(self) -> MapReader:
        """Return a reader of the map, which is valid until the next ``await``.

        Raises ``NotFound`` for a village of which nothing has arrived.
        """
        inner = self._node.inner
        inner.changes.must_be_own_loop()
        inner.refuse_if_stopped()
        if self._reader_of(inner.core.overlay.so_far) is None:
            await self._node.catch_up()  # in steps: a long outage leaves thousands of entries
        if inner.core.is_placing:
            await inner.until(lambda: not inner.core.is_placing)
        return self._current_reader()

    def progress_now(self) -> Mapping[LogKey, Progress]:
        """Return each log's progress in this map; empty while a snapshot replaces the state."""
        inner = self._node.inner
        inner.changes.must_be_own_thread()
        inner.refuse_if_stopped()
        return {} if inner.core.is_placing else self._current_reader().progress

    def _current_reader(self) -> MapReader:
        core = self._node.inner.core
        state = core.overlay.state()
        reader = self._reader_of(state) or MapReader(state, self._parts(state), self._name)
        self._cached = state, core.logs.grown, reader
        return reader

    def _reader_of(self, state: Readable) -> MapReader | None:
        if self._cached is None:
            return None
        cached_state, grown, reader = self._cached
        is_current = cached_state is state and grown == self._node.inner.core.logs.grown
        return reader if is_current else None

    def _parts(self, state: Readable) -> MapParts:
        core = self._node.inner.core
        is_following = is_following_county(core.scope.roles)
        if is_following and not (core.home and core.home.chain.height):
            raise NotFound("nothing of the adopted mesh has arrived yet")
        if self._place is None or is_following:
            return mesh_parts(core, state)
        if self._place not in (known := village_places(core, state)):
            raise NotFound(
                say("no map of the village {0} has arrived", repr(self._place)),
                hint=say("known villages: {0}", ", ".join(known) or "-"),
            )
        return village_parts(core, state, self._place)
