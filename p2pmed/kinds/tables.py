"""Typed tables in the ledger's state: how a row is found and encoded.

Rule: every key of the state begins with its table's prefix, two ASCII letters that are never reused
for another meaning. Keys beginning with a zero byte are the ledger's own, and those of an
application's table begin with ``x/`` and its name.
A value is the deterministic CBOR of a Wire struct, so equal states have equal bytes.

A row is read back strictly: a row that does not decode was not written by us, and the node
stops (``StorageError``) rather than judge by it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Annotated, Final, TypeVar

import msgspec

from p2pmed.errors import ConfigError, DecodeError, StorageError
from p2pmed.ledger.state import Readable, View
from p2pmed.sentences import say
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes32, Wire

RowT = TypeVar("RowT", bound=Wire)

PREFIX_BYTES: Final = 2

ROWS_RECENT_MAX: Final = 64
_OWN: Final = b"x/"
_DOTTED: Final = re.compile(r"[\w-]+(\.[\w-]+)+")
"""The dot keeps an application's table apart from its state machines, and from built-in tables."""


_PREFIXES: Final[dict[str, bytes]] = {}
"""Of every table that was declared, to find it by name and to keep two from sharing one."""


def _declare(name: str, prefix: bytes) -> bytes:
    """Note a table's prefix. Raises ``ConfigError`` if it belongs to another table."""
    taken = {at: other for other, at in _PREFIXES.items()}
    if len(prefix) != PREFIX_BYTES or not prefix.isalpha() or taken.get(prefix, name) != name:
        raise ConfigError(
            say("table {0}: {1} is no prefix of its own", repr(name), repr(prefix)),
            hint="two ASCII letters that no other table has",
        )
    return _PREFIXES.setdefault(name, prefix)


def _declared(name: str) -> bytes:
    if name not in _PREFIXES and _DOTTED.fullmatch(name):
        return _OWN + name.encode() + b"/"
    if name not in _PREFIXES:
        raise ConfigError(
            say("no table is called {0}", repr(name)),
            hint="give your table a dotted name, such as ward.beds",
        )
    return _PREFIXES[name]


def own_table_prefix(key: bytes) -> bytes:
    """The prefix of the application's table that a state key is in; empty for any other key."""
    name, slash, _ = key.removeprefix(_OWN).partition(b"/")
    return _OWN + name + slash if key.startswith(_OWN) and slash and b"." in name else b""


class UnfitRowError(StorageError):
    """A row of an application's table is intact, but another version of its class wrote it."""


class Table[RowT: Wire]:
    """A typed table in the ledger's state: rows of one type under one key prefix.

    An application declares one by a dotted name: ``Table("ward.beds", Bed)``. The parts of a key
    are joined as they are, so only the last may vary in length.
    """

    __slots__ = ("_recent", "prefix", "row")

    def __init__(self, name: str, row: type[RowT], prefix: bytes = b"") -> None:
        """Declare a table; a built-in one has a ``prefix`` where it is first declared."""
        self.prefix = _declare(name, prefix) if prefix else _declared(name)
        self.row = row
        self._recent: dict[bytes, RowT] = {}
        """Rows by their bytes: the patient, lot or policy that many entries in a row ask for."""

    def key(self, *parts: bytes) -> bytes:
        """The state key of a row."""
        return b"".join((self.prefix, *parts))

    def get(self, view: Readable, *parts: bytes) -> RowT | None:
        """The row under a key, or ``None``. Raises ``StorageError`` if it is corrupt."""
        raw = view.get(self.key(*parts))
        return None if raw is None else self.read(raw)

    def put(self, view: View, row: RowT, *parts: bytes) -> None:
        """Insert or replace a row."""
        view.put(self.key(*parts), self._encoded(row))

    def add(self, view: View, row: RowT, *parts: bytes) -> None:
        """Insert a row that is certainly new, because ``parts`` include the transaction's id."""
        view.add(self.key(*parts), self._encoded(row))

    def _encoded(self, row: RowT) -> bytes:
        raw = codec.encode(row)
        if len(self.prefix) > PREFIX_BYTES:  # an application's wrong row would read as a bad disk
            try:
                codec.decode(raw, self.row)
            except DecodeError as error:
                raise TypeError(str(error)) from None
        return raw

    def delete(self, view: View, *parts: bytes) -> None:
        """Remove the row."""
        view.delete(self.key(*parts))

    def scan(self, view: Readable, *parts: bytes) -> Iterator[tuple[bytes, RowT]]:
        """Iterate over rows whose key starts with ``parts``: the rest of each key, and the row."""
        prefix = self.key(*parts)
        for key, raw in view.scan(prefix):
            yield key[len(prefix) :], self.read(raw)

    def read(self, raw: bytes) -> RowT:
        """Decode a row from its stored bytes. Raises ``StorageError`` if it is corrupt."""
        row = self._recent.get(raw)
        if row is not None:
            return row
        try:
            row = (
                self._read_own(raw) if self.prefix.startswith(_OWN) else codec.decode(raw, self.row)
            )
        except DecodeError as error:
            raise StorageError(
                say("a rotten {0} in the state: {1}", self.row.__name__, error)
            ) from None
        if len(self._recent) >= ROWS_RECENT_MAX:
            self._recent.clear()
        self._recent[raw] = row
        return row

    def _read_own(self, raw: bytes) -> RowT:
        """An application's row may lack its class's last fields, if they have defaults."""
        fields = cbor.decode(raw, limit=len(raw))
        try:
            return msgspec.convert(fields, self.row, builtin_types=(bytes,))
        except msgspec.ValidationError:
            raise UnfitRowError(
                say("stored rows do not fit the class {0}", self.row.__name__),
                hint="give rows with other fields a new table",
            ) from None


class NewestWinsRow(Wire):
    """A row of which the one that was written last counts, wherever it came when."""

    hlc: Annotated[int, msgspec.Meta(ge=0, le=2**62)]
    """Of the transaction that wrote it."""
    id: Bytes32


def put_newest[NewestT: NewestWinsRow](
    table: Table[NewestT], view: View, row: NewestT, *parts: bytes
) -> None:
    """Write the row, unless a newer one is there: so all ledgers keep the same one, though each has
    an order of its own.
    """
    held = Table.get(table, view, *parts)  # also one that was taken back
    if held is None or (held.hlc, held.id) < (row.hlc, row.id):
        table.put(view, row, *parts)
