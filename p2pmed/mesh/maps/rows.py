"""Where shared maps lie in a ledger's state (``spec/maps.md``, section 3).

They are not packed as a machine's rows are: a log of packed rows keeps replaced values, and a map
that is written all day must not grow.
"""

from collections.abc import Iterator
from functools import lru_cache
from typing import Final

import msgspec

from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View, scan_from
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.maps.key_state import KeyState
from p2pmed.mesh.maps.rules import WRITER_BYTES, Owner
from p2pmed.wire import cbor
from p2pmed.wire.codec import NonNegativeInt, Wire
from p2pmed.wire.hashing import labelled_digest

TABLE_BYTES: Final = 16
PIECE_BYTES: Final = 48 * 1024
"""A key's state beyond this size continues in further rows: a snapshot sends rows whole."""
_LOG_BYTES: Final = 48
_IS_CONTINUED: Final = 1
_IS_SHORTENED: Final = 2
"""The bits of a row's first byte."""


class Progress(Wire):
    """How much of one author log's writing to one map a state contains."""

    last_seq: NonNegativeInt
    count: NonNegativeInt
    """The number of transactions. It also grows when one is executed after later ones."""


class Guest(Wire):
    """Records at a county that a device enrolled elsewhere has written to a village's map.

    ``seq`` is the place of its first such write in its log.
    """

    owner: Owner
    seq: NonNegativeInt


class _Piece(Wire):
    """Only reserves a prefix: these rows are MessagePack, which is quicker to write than CBOR."""


_KEYS: Final = Table("map_key", _Piece, b"MK").prefix
"""Key: table (16) + the map's key."""
_PIECES: Final = Table("map_key_piece", _Piece, b"MN").prefix
"""Key: digest of the key's row (32) + the piece's number (2)."""
_PROGRESS: Final = Table("map_progress", Progress, b"MP")
"""Key: table (16) + author log (48)."""
_OWNERS: Final = Table("map_owner", Owner, b"MO")
"""Key: the owner's digest (16) + a ledger for which its maps were written (0 or 32)."""
_GUESTS: Final = Table("map_guest", Guest, b"MG")
"""Key: the owner's digest (16) + author log (48) + the ledger that it wrote for (0 or 32)."""
MAP_PREFIXES: Final = (_KEYS, _PIECES, _PROGRESS.prefix, _OWNERS.prefix, _GUESTS.prefix)

_encode: Final = msgspec.msgpack.Encoder().encode
_decode: Final = msgspec.msgpack.Decoder(KeyState).decode


@lru_cache(maxsize=256)
def table_of(owner: Owner, name: str, guest: LogKey | None = None) -> bytes:
    """The id of the table that holds an owner's map of this name, or a guest's writes of it."""
    log = guest.to_bytes() if guest else b""
    described = cbor.encode_trusted([owner.place, owner.is_county, name, log])
    return labelled_digest("map table", described)[:TABLE_BYTES]


def writer_of(owner: Owner, log_key: LogKey) -> bytes:
    """The short id by which version vectors name an author log.

    A device that moves to another village is another writer there. Else, if the two merged later,
    its new writes would replace its old ones, which it no longer saw.
    """
    return table_of(owner, "", log_key)[:WRITER_BYTES]


def read_key(state: Readable, table: bytes, key: str) -> KeyState | None:
    """A key's state; ``None`` if it was never written."""
    row_key = _KEYS + table + key.encode()
    raw = state.get(row_key)
    return None if raw is None else _decoded_row(state, row_key, raw)


def scan_keys(
    state: Readable, table: bytes, prefix: str, start: str, wanted: int = 0
) -> Iterator[tuple[str, KeyState]]:
    """Iterate in order over the keys with ``prefix`` from ``start``, deleted ones included."""
    base = _KEYS + table
    for row_key, raw in scan_from(state, base + prefix.encode(), base + start.encode(), wanted):
        yield row_key[len(base) :].decode(), _decoded_row(state, row_key, raw)


def write_key(view: View, table: bytes, key: str, key_state: KeyState) -> None:
    """Store a key's state."""
    row_key = _KEYS + table + key.encode()
    old = view.get(row_key)
    if old and old[0] & _IS_CONTINUED:
        for piece_key, _ in list(view.scan(_pieces_prefix(row_key))):
            view.delete(piece_key)
    shortened = key_state.without_repeated_value()
    raw = _encode(shortened or key_state)
    flags = _IS_SHORTENED if shortened else 0
    if len(raw) > PIECE_BYTES:
        flags |= _IS_CONTINUED
    view.put(row_key, bytes([flags]) + raw[:PIECE_BYTES])
    for number, offset in enumerate(range(PIECE_BYTES, len(raw), PIECE_BYTES)):
        view.put(_pieces_prefix(row_key) + number.to_bytes(2), raw[offset : offset + PIECE_BYTES])


def _pieces_prefix(row_key: bytes) -> bytes:
    return _PIECES + labelled_digest("map key", row_key)


def _decoded_row(state: Readable, row_key: bytes, raw: bytes) -> KeyState:
    if raw[0] & _IS_CONTINUED:
        raw += b"".join(piece for _, piece in state.scan(_pieces_prefix(row_key)))
    key_state = _decode(raw[1:])
    return key_state.with_repeated_value() if raw[0] & _IS_SHORTENED else key_state


def note_progress(view: View, table: bytes, entry: Entry) -> None:
    """Count a transaction that was merged into a table."""
    count_transaction(view, table, entry.log_key.to_bytes(), entry.seq)


def count_transaction(view: View, table: bytes, log: bytes, seq: int) -> None:
    """Count a merged transaction in a table's progress, given its log and its place there."""
    before = _PROGRESS.get(view, table, log) or Progress(0, 0)
    _PROGRESS.put(view, Progress(max(before.last_seq, seq), before.count + 1), table, log)


def tables_in(state: Readable) -> list[bytes]:
    """The ids of all tables that were ever written."""
    return sorted({key[:TABLE_BYTES] for key, _ in _PROGRESS.scan(state)})


def table_progress(state: Readable, table: bytes) -> Iterator[tuple[LogKey, Progress]]:
    """Iterate over the author logs that have written to a table."""
    for log, progress in _PROGRESS.scan(state, table):
        yield LogKey.from_bytes(log), progress


def note_owner(view: View, ledger: bytes, owner: Owner) -> None:
    """Remember that a write for ``ledger`` went into the maps of ``owner``."""
    owner_id = table_of(owner, "")
    if view.get(_OWNERS.key(owner_id, ledger)) is None:
        _OWNERS.put(view, owner, owner_id, ledger)


def owners_by_ledger(state: Readable) -> list[tuple[bytes, Owner]]:
    """Each ledger for which maps were written, with each owner of those maps."""
    return [(key[TABLE_BYTES:], owner) for key, owner in _OWNERS.scan(state)]


def note_guest(view: View, owner: Owner, entry: Entry) -> None:
    """Remember that a log has its own tables of the maps of ``owner``."""
    key = table_of(owner, "") + entry.log_key.to_bytes() + entry.envelope.ledger
    if view.get(_GUESTS.key(key)) is None:
        _GUESTS.put(view, Guest(owner, entry.seq), key)


def guests(state: Readable) -> Iterator[tuple[LogKey, bytes, Guest]]:
    """Iterate over the guests' logs, each with a ledger that it wrote for."""
    for key, guest in _GUESTS.scan(state):
        log, ledger = key[TABLE_BYTES : TABLE_BYTES + _LOG_BYTES], key[TABLE_BYTES + _LOG_BYTES :]
        yield LogKey.from_bytes(log), ledger, guest
