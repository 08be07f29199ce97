"""Find the keys of a shared map that changed since a cursor.

A cursor holds a position in each author log, up to which the reader has been *told* of the writes.
The transactions after that position name the changed keys. If they have expired, the map's rows are
searched by their version vectors instead. So a watch can always resume.
"""

from collections.abc import Iterator, Mapping
from typing import Annotated, Final, Self

import msgspec

from p2pmed.errors import DecodeError, Invalid
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import LogKey
from p2pmed.mesh.machines.history import Compacted
from p2pmed.mesh.maps.reader import MapReader
from p2pmed.mesh.maps.rows import Progress
from p2pmed.mesh.maps.rules import MAP_WRITE, MapWrites, first_number
from p2pmed.values import Value
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import NonNegativeInt

CURSOR_BYTES_MAX: Final = 1024 * 1024
LOG_READ_MAX: Final = 1_024
"""The most entries of one log to read for their keys; beyond that the rows are searched."""
_NOTHING: Final = Progress(0, 0)
_Log = Annotated[bytes, msgspec.Meta(min_length=48, max_length=48)]
_Rows = list[tuple[_Log, NonNegativeInt, NonNegativeInt, NonNegativeInt]]


class MapCursor(Value):
    """The position of one reader in the changes of one map."""

    told: Mapping[LogKey, Progress]
    """For each author log, the position up to which the reader has all changes."""
    shown: Mapping[LogKey, int]
    """For each author log, the last entry whose writes the reader may have seen.

    If those writes stop counting, the reader must get their keys again.
    """

    @classmethod
    def at(cls, progress: Mapping[LogKey, Progress]) -> Self:
        """The cursor of a reader that has just read a state with this progress."""
        return cls(progress, {log_key: each.last_seq for log_key, each in progress.items()})

    @classmethod
    def from_bytes(cls, raw: bytes) -> Self:
        """Decode a cursor; empty bytes mean the map's beginning. Raises ``Invalid``."""
        if not isinstance(raw, bytes):
            raise Invalid("this is not a cursor of a map")
        try:
            plain = cbor.decode(raw, limit=CURSOR_BYTES_MAX) if raw else []
            rows = codec.convert(plain, _Rows)
        except DecodeError:
            raise Invalid("this is not a cursor of a map") from None
        told = {LogKey.from_bytes(log): Progress(seq, count) for log, seq, count, _ in rows}
        shown = {LogKey.from_bytes(log): seq for log, _, _, seq in rows}
        return cls(told, shown)

    def to_bytes(self) -> bytes:
        """The form that a program stores."""
        rows = []
        for log_key, shown in self.shown.items():
            told = self.told.get(log_key, _NOTHING)
            rows.append([log_key.to_bytes(), told.last_seq, told.count, shown])
        return cbor.encode_trusted(rows)

    def having_shown(self, progress: Mapping[LogKey, Progress]) -> MapCursor:
        """Return a copy that notes that the reader saw a value from a state with this progress."""
        shown = dict(self.shown)
        for log_key, each in progress.items():
            shown[log_key] = max(each.last_seq, shown.get(log_key, 0))
        return MapCursor(self.told, shown)


class ChangedKeys:
    """The keys that changed between a cursor and a state.

    Raises ``Compacted`` if writes that the reader saw no longer count, and their keys are unknown.
    """

    def __init__(
        self, reader: MapReader, cursor: MapCursor, logs: AuthorLogs, registry: Registry
    ) -> None:
        self._reader = reader
        self._logs = logs
        self._registry = registry
        self.named: set[str] = set()
        """The changed keys that were found in the logs' transactions."""
        self.searched: dict[bytes, int] = {}
        """By writer, the number from which its writes must be searched for in the rows."""
        for log_key, shown in cursor.shown.items():
            self._add_withdrawn(log_key, reader.progress.get(log_key, _NOTHING).last_seq, shown)
        for log_key, progress in reader.progress.items():
            self._add_new(log_key, cursor.told.get(log_key, _NOTHING), progress)

    def _add_withdrawn(self, log_key: LogKey, last_seq: int, shown: int) -> None:
        """Add the keys of writes that counted until their author's revocation came."""
        seqs = range(last_seq + 1, shown + 1)
        if not self._has_all(log_key, seqs):
            raise Compacted(
                "changes that this watch was told of no longer count, or are not on this computer",
                hint="read() the map again, and watch after the cursor of that page",
            )
        for group in self._groups(log_key, seqs):
            self.named.update(write.key for write in group.writes)

    def _add_new(self, log_key: LogKey, told: Progress, progress: Progress) -> None:
        """Add the keys that one log wrote between the cursor (``told``) and now (``progress``).

        If the log cannot supply them all, note that the map's rows must be searched.
        """
        if progress == told or progress.last_seq < told.last_seq:
            return
        seqs = range(told.last_seq + 1, progress.last_seq + 1)
        if len(seqs) > LOG_READ_MAX or not self._has_all(log_key, seqs):
            self._search(log_key, first_number(seqs.start))
            return
        groups = list(self._groups(log_key, seqs))
        if told.count + len(groups) != progress.count:
            self._search(log_key, 0)  # an earlier transaction was executed late
        self.named.update(write.key for group in groups for write in group.writes)

    def _search(self, log_key: LogKey, number: int) -> None:
        """Note that the rows must be searched for this log's writes from ``number`` on."""
        self.searched |= dict.fromkeys(self._reader.writers_of(log_key), number)

    def _has_all(self, log_key: LogKey, seqs: range) -> bool:
        return sum(1 for _ in self._logs.entries(log_key, seqs.start, seqs.stop)) == len(seqs)

    def _groups(self, log_key: LogKey, seqs: range) -> Iterator[MapWrites]:
        """Yield the transactions in a range of one log that write to this map."""
        reader = self._reader
        for entry in self._logs.of_kinds(log_key, seqs.start, seqs.stop, (MAP_WRITE.name,)):
            body = self._registry.body(entry)
            if not isinstance(body, MapWrites):
                continue
            if body.name == reader.name and body.owner in reader.owners:
                yield body

    def is_searched_for(self, received: Mapping[bytes, int]) -> bool:
        """Whether a key's version vector has one of the writes that must be searched for."""
        return any(received.get(writer, -1) >= number for writer, number in self.searched.items())
