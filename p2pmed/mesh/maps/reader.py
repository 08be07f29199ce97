"""Read a shared map from a ledger's state.

A map is one table, as a rule. When meshes of two places have merged, it is several,
whose keys merge like any two states of a key.
"""

import heapq
from collections.abc import Iterator, Sequence
from functools import cached_property, reduce
from itertools import groupby
from operator import itemgetter

from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import LogKey
from p2pmed.mesh.maps import rows
from p2pmed.mesh.maps.key_state import KeyState
from p2pmed.mesh.maps.rows import Progress
from p2pmed.mesh.maps.rules import Owner
from p2pmed.values import Value


class MapParts(Value):
    """The owners and guests whose tables together make up the maps that one reader sees."""

    owners: Sequence[Owner]
    """Members of the mesh write to the tables of the first owner."""
    guests: Sequence[tuple[Owner, LogKey]] = ()


class MapReader:
    """Reads one shared map from a ledger's state. It is valid only until that state changes."""

    def __init__(self, state: Readable, parts: MapParts, name: str) -> None:
        self.owners = parts.owners
        self.name = name
        self.state = state
        self._tables = [rows.table_of(owner, name) for owner in parts.owners]
        self._tables += [rows.table_of(owner, name, log_key) for owner, log_key in parts.guests]

    def key_state(self, key: str) -> KeyState | None:
        """A key's state; ``None`` if it was never written."""
        found = [each for table in self._tables if (each := rows.read_key(self.state, table, key))]
        return reduce(KeyState.merged, found) if found else None

    def scan(self, prefix: str, start: str, wanted: int = 0) -> Iterator[tuple[str, KeyState]]:
        """Iterate in order over the keys with ``prefix`` from ``start``, deleted ones included."""
        scans = [rows.scan_keys(self.state, each, prefix, start, wanted) for each in self._tables]
        for key, found in groupby(heapq.merge(*scans, key=itemgetter(0)), itemgetter(0)):
            yield key, reduce(KeyState.merged, (key_state for _, key_state in found))

    @cached_property
    def progress(self) -> dict[LogKey, Progress]:
        """For each author log, how many of its writes to this map the state has, and the last."""
        total: dict[LogKey, Progress] = {}
        for table in self._tables:
            for log_key, progress in rows.table_progress(self.state, table):
                known = total.get(log_key, Progress(0, 0))
                last_seq = max(known.last_seq, progress.last_seq)
                total[log_key] = Progress(last_seq, known.count + progress.count)
        return total

    def device_of(self, writer: bytes) -> bytes:
        """Return the key of the device that has the id ``writer`` in this map."""
        return next(each.author for each in self.progress if writer in self.writers_of(each))

    def writers_of(self, log_key: LogKey) -> list[bytes]:
        """The ids that an author log can have in this map's version vectors."""
        return [rows.writer_of(owner, log_key) for owner in self.owners]
