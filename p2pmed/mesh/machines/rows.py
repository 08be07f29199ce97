"""A machine's rows in the ledger's state: their stored form, and ``Machine.rows`` in a command."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Iterator, Mapping, MutableMapping
from contextlib import suppress
from typing import Any, Final

import msgspec
from zlib_ng.zlib_ng import crc32

from p2pmed.errors import LocalProtocolError
from p2pmed.ledger.state import Layer, Readable, View, scan_from
from p2pmed.mesh.machines.schema import Type, narrow
from p2pmed.mesh.machines.values import ENCODER, Json, TooLarge, without_defaults
from p2pmed.sentences import say
from p2pmed.values import MutableStruct

KEY_BYTES_MAX: Final = 128
WRITES_MAX: Final = 256
"""Rows that one command may change."""
DELETES_MAX: Final = 10_000
"""From edition 10, rows that it may delete beside those."""
_STAMP: Final = b"\x00"
"""Begins a row of a version above 1, before that version (2); no JSON begins so."""
_TIMED: Final = b"\x01"
"""The first byte of each row from edition 9; the time of its call follows (8 bytes)."""
_TIMED_BYTES: Final = 9
DELETED, DELETED_ORDER = b"b/", b"B"
"""Below a machine's prefix: when each key was last deleted, and the order of those keys."""
DELETED_MAX: Final = 10_000
ONCE_KEYS_MAX: Final = 100_000
"""Keys of ``Machine.once`` that are remembered."""
_LISTED: Final = b""
_COUNTED: Final = b"\xff"
"""Stands for the number of rows among those that a command found; no key is spelt so."""
_pack: Final = msgspec.msgpack.Encoder().encode

Writes = dict[bytes, bytes | None]
Found = dict[bytes, bytes | None]
"""The stored rows that a command read or replaced; an empty one if it only listed the key."""
Reads = dict[bytes, bool | int]
"""Their keys: false if only listed, else true; from edition 10 ``UNREAD`` if only replaced."""
UNREAD: Final = 2


def stamped(raw: bytes | None, time_ms: int) -> bytes:
    """Prefix a row, or its deletion, with the time of the call that wrote it."""
    return _TIMED + time_ms.to_bytes(8, "big", signed=True) + (raw or b"")


def unstamped(stored: bytes) -> bytes:
    """Strip the timestamp from a stored row; a deletion marker gives empty bytes."""
    return stored[_TIMED_BYTES:] if stored.startswith(_TIMED) else stored


def time_of(stored: bytes) -> int | None:
    """Return a stored row's write timestamp, or ``None`` if it has none."""
    has_time = stored.startswith(_TIMED)
    return int.from_bytes(stored[1:_TIMED_BYTES], "big", signed=True) if has_time else None


def latest_row_or_marker(state: Readable, prefix: bytes, key: bytes) -> bytes:
    """Read a key's latest write: the stored row, a deletion marker, or empty bytes."""
    return state.get(prefix + b"r/" + key) or state.get(prefix + DELETED + key) or b""


def enqueue_key(view: View, order: bytes, start: bytes, key: bytes, most: int) -> None:
    """Note a new key of the rows at ``start``, and delete the oldest row beyond ``most``."""
    count = int.from_bytes(view.get(order) or b"", "big")
    place = order + b"/" + (count % most).to_bytes(4, "big")
    if count >= most:
        view.delete(start + (view.get(place) or b""))
    view.put(place, key)
    view.put(order, (count + 1).to_bytes(8, "big"))


def note_deleted(view: View, prefix: bytes, key: bytes, stamp: bytes) -> None:
    """Record when a key was deleted, so that no other ledger's call undoes it unreported."""
    start = prefix + DELETED
    if view.get(start + key) is None:
        enqueue_key(view, prefix + DELETED_ORDER, start, key, DELETED_MAX)
    view.put(start + key, stamp)


def checksum_of(found: Found) -> int:
    """Compute a CRC-32 of the rows that a command read, to detect differences on re-execution."""
    return crc32(_pack(sorted(found.items())))


def keys_of(found: Found, unread: Container[bytes] = ()) -> Reads:
    """Return a command's read set: each row key, and whether the row's value was read too.

    The flag is false for a key that was only listed.
    """
    rows = (row for row in sorted(found.items()) if row[0] != _COUNTED)
    return {key: UNREAD if key in unread else raw != _LISTED for key, raw in rows}


class FieldDropped(LocalProtocolError):
    """A command stored a value in a field that the agreed types do not have."""


class ChangeDropped(LocalProtocolError):
    """A command changed a row's value in place, and did not assign it."""


class RowStore:
    """Where and how the rows of one machine are stored."""

    def __init__(
        self, prefix: bytes, values: Json, version: int, migrate: Callable[[Any, int], Any]
    ) -> None:
        self.start, self.values = prefix + b"r/", values
        self._count = prefix + b"n"
        self._version, self._migrate = version, migrate
        self._stamp = _STAMP + version.to_bytes(2, "big") if version > 1 else b""

    def encode(self, value: Any, agreed: Type | None = None) -> bytes:
        """A row as it is stored; with ``agreed``, as code with that older type would store it."""
        raw = self.values.encode(value)
        return self._stamp + (raw if agreed is None else narrow(raw, agreed))

    def decode(self, raw: bytes) -> Any:
        """The value of a stored row, migrated if an earlier version wrote it."""
        version, raw = 1, raw[_TIMED_BYTES:] if raw[:1] == _TIMED else raw
        if raw[:1] == _STAMP:
            version, raw = int.from_bytes(raw[1:3], "big"), raw[3:]
        if version > self._version:
            raise LocalProtocolError(
                say("a row was written by version {0} of its machine", version),
                hint="update this program",
            )
        if version < self._version:
            raw = msgspec.json.encode(self._migrate(msgspec.json.decode(raw), version))
        return self.values.decode(raw)

    def readable(self, raw: bytes) -> Any:
        """Decode a stored row, falling back to plain JSON if the application's row type fails."""
        with suppress(Exception):  # of the application's class, or its ``migrate_row``
            return self.decode(raw)
        raw = unstamped(raw)
        return msgspec.json.decode(raw[3:] if raw.startswith(_STAMP) else raw)

    def scan(self, state: Readable, prefix: str = "") -> Iterator[tuple[str, Any]]:
        """The rows in ``state`` whose keys begin with ``prefix``."""
        for key, raw in state.scan(self.start + prefix.encode()):
            yield key[len(self.start) :].decode(), self.decode(raw)

    def page(
        self, state: Readable, prefix: str, start: str, end: str | None, limit: int | None
    ) -> tuple[list[tuple[str, Any]], str | None]:
        """At most ``limit`` rows with ``start <= key < end``, and the key of the next such row."""
        found: list[tuple[str, Any]] = []
        first = self.start + start.encode(errors="surrogatepass")
        for stored, raw in scan_from(state, self.start + prefix.encode(), first, (limit or 0) + 1):
            key = stored[len(self.start) :].decode()
            if end is not None and key >= end:
                break
            if len(found) == limit:
                return found, key
            found.append((key, self.decode(raw)))
        return found, None

    def count(self, state: Readable) -> int:
        """How many rows there are."""
        return int.from_bytes(state.get(self._count) or b"", "big")

    def write(
        self, view: View, writes: Mapping[bytes, bytes | None], count: int, stamp: bytes = b""
    ) -> None:
        """Store the rows that a command wrote, each with its time, and the table's new size."""
        view.put(self._count, count.to_bytes(8, "big"))
        self.write_rows(view, writes, stamp)

    def write_rows(self, view: View, writes: Mapping[bytes, bytes | None], stamp: bytes) -> None:
        """As ``write``, but the table's size is left to the caller."""
        for key, raw in writes.items():
            if raw is None:
                view.delete(self.start + key)
            else:
                view.put(self.start + key, stamp + raw)


class CommandRows(MutableMapping[str, Any]):
    """``Machine.rows``: collects writes. What exceeds a limit raises ``CommandFailed``."""

    def __init__(
        self,
        store: RowStore,
        state: Readable,
        rows_max: int,
        agreed: Type | None,
        deletes_max: int,
        count: int | None = None,
    ) -> None:
        self._store, self._state, self._rows_max, self._agreed = store, state, rows_max, agreed
        self._deletes_max, self._deleted = deletes_max, 0
        """Deletions that do not count towards ``WRITES_MAX``, and those among ``writes``."""
        self._count = count
        """``None`` until it is read from the state."""
        self.writes: Writes = {}
        self.found: Found = {}
        self.unread: set[bytes] = set()
        """The keys of rows that were written without being read."""
        self.narrowed: set[bytes] = set()
        """The keys of written rows that lost a value to the agreed types."""

    def _raw(self, key: bytes) -> bytes | None:
        if key in self.writes:
            return self.writes[key]
        raw = self.found[key] = self._state.get(self._store.start + key)
        return raw

    def __getitem__(self, key: str) -> Any:
        raw = self._raw(key.encode())
        if raw is None:
            raise KeyError(key)
        return self._store.decode(raw)

    def __setitem__(self, key: str, value: Any) -> None:
        if len(stored := key.encode()) > KEY_BYTES_MAX:
            raise TooLarge("a key of more than {0} bytes", KEY_BYTES_MAX)
        self._write(stored, raw := self._store.encode(value, self._agreed))
        if self._agreed is not None:
            with suppress(Exception):  # of the application's class; it must not change the outcome
                whole = self._store.decode(self._store.encode(value))
                if without_defaults(self._store.decode(raw)) != without_defaults(whole):
                    self.narrowed.add(stored)

    def __delitem__(self, key: str) -> None:
        if key not in self:
            raise KeyError(key)
        self._write(key.encode(), None)

    def _write(self, key: bytes, raw: bytes | None) -> None:
        writes, before = self.writes, self.found.get(key, _LISTED)
        is_unread = before == _LISTED
        if is_unread or key in writes:
            before = self._raw(key)
        count = self.count if self._count is None else self._count
        count += (raw is not None) - (before is not None)
        if count > self._rows_max:
            raise TooLarge("more than {0} rows", self._rows_max)
        deleted = self._deleted + (raw is None) - (before is None and key in writes)
        if (changed := len(writes) + (key not in writes)) > WRITES_MAX:
            self._check_long(changed, deleted)
        self._count, self._deleted, writes[key] = count, deleted, raw
        if is_unread:
            self.unread.add(key)
        if self.narrowed:
            self.narrowed.discard(key)

    def _check_long(self, changed: int, deleted: int) -> None:
        if deleted > self._deletes_max > 0:
            raise TooLarge("more than {0} rows deleted by one command", self._deletes_max)
        if changed - min(deleted, self._deletes_max) > WRITES_MAX:
            raise TooLarge("more than {0} rows changed by one command", WRITES_MAX)

    def __iter__(self) -> Iterator[str]:
        return self.keys_from("")

    def keys_from(self, prefix: str, first: str = "") -> Iterator[str]:
        """The keys that begin with ``prefix``, in order, from the key ``first``."""
        start, layer = self._store.start, Layer(self._state)
        layer.writes.update((start + key, raw) for key, raw in self.writes.items())
        rows = scan_from(layer, start + prefix.encode(), start + first.encode())
        return (self._listed(key[len(start) :]) for key, _ in rows)

    def _listed(self, key: bytes) -> str:
        self.found.setdefault(key, _LISTED)
        return key.decode()

    def __len__(self) -> int:
        self.found.setdefault(_COUNTED, self.count.to_bytes(8, "big"))
        return self.count

    @property
    def count(self) -> int:
        """The number of rows in the table, obtained without adding to the command's read set.

        ``len`` does record a read.
        """
        if self._count is None:
            self._count = self._store.count(self._state)
        return self._count


class _Copy(MutableStruct):
    """A row's value that a command holds."""

    value: Any
    json: bytes | None
    """As it was when the command read or assigned it."""
    is_passed_over: bool = False
    """The row was read again after this copy had changed, so what is assigned may lack that."""

    def has_changed(self) -> bool:
        return _json_of(self.value) != self.json


class WatchedRows(CommandRows):
    """Rows that notice changes in place. A command has the same effects on them as on any."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._copies: dict[int, _Copy] = {}
        """By the identity of their values."""
        self._by_key: dict[str, list[_Copy]] = {}

    def __contains__(self, key: Any) -> bool:
        try:
            super().__getitem__(key)  # hands out no copy
        except KeyError:
            return False
        return True

    def __getitem__(self, key: str) -> Any:
        value = super().__getitem__(key)
        for last in self._by_key.get(key, [])[-1:]:
            last.is_passed_over = last.has_changed()
        self._watch(key, value)
        return value

    def __setitem__(self, key: str, value: Any) -> None:
        super().__setitem__(key, value)
        self._forget(each for each in self._by_key.pop(key, ()) if not each.is_passed_over)
        self._watch(key, value)

    def __delitem__(self, key: str) -> None:
        super().__delitem__(key)
        self._forget(self._by_key.pop(key, ()))

    def _watch(self, key: str, value: Any) -> None:
        copy = self._copies[id(value)] = _Copy(value, _json_of(value))
        self._by_key.setdefault(key, []).append(copy)

    def _forget(self, copies: Iterable[_Copy]) -> None:
        for each in copies:
            if self._copies.get(id(each.value)) is each:
                del self._copies[id(each.value)]

    def has_dropped_change(self) -> bool:
        """Whether a value has changed since it was last read or assigned."""
        return any(each.has_changed() for each in self._copies.values())


def _json_of(value: Any) -> bytes | None:
    with suppress(Exception):  # of the application's class; it must not change the outcome
        return ENCODER.encode(value)
    return None
