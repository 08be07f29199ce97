"""Bring a county that has missed a village's calls back in step, from the village's rows.

The county says so in ``<machine>.calls.missed``. A validator of the village then sends its rows in
pieces, ``<machine>.calls.rows``, and after them what has changed meanwhile. The last piece names
each device's last group, so both ledgers can tell whether a call came between. If none did, the
county takes the rows and runs the calls that follow. ``spec/machines.md``, section 10.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Final

import msgspec

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked
from p2pmed.ledger.epochs import epoch_of
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.county import anchored_height
from p2pmed.mesh.machines import answers, groups, leases, villages
from p2pmed.mesh.machines.history import History
from p2pmed.mesh.machines.rows import KEY_BYTES_MAX, Writes, unstamped
from p2pmed.mesh.machines.schema import read_schema
from p2pmed.mesh.merged_calls import imports_into
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, OptionalId, Wire

PIECE_BYTES: Final = 40 * 1024
DEVICES_MAX: Final = 1_536
_ROW: Final = b"r/"
_STATED: Final = (_ROW, b"k/", b"l/", b"q")
"""Rows, keys of ``once``, leases, and the order of those keys: all that a command can depend on."""
_SCHEMA: Final = b"s"
_NUMBER_MAX: Final = 2**62

_Key = Annotated[bytes, msgspec.Meta(max_length=2 + KEY_BYTES_MAX)]


class Missed(Wire):
    """Whether a county is out of step with a ledger. The highest ``number`` counts."""

    ledger: Bytes32
    number: NonNegativeInt
    cause: OptionalId
    """The transaction at which it fell out of step, or stayed so; empty once it is in step."""
    height: NonNegativeInt
    """Up to which it had anchored the ledger."""
    schema: Annotated[bytes, msgspec.Meta(max_length=groups.GROUP_BYTES_MAX)]
    """By which it runs calls; empty if its class is missing or does not fit."""


class Piece(Wire):
    """Rows of a village's machine, by their keys below its prefix; ``None`` deletes one."""

    number: NonNegativeInt
    """0 begins again."""
    rows: tuple[tuple[_Key, bytes | None], ...]
    after: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=DEVICES_MAX)] | None
    """In a last piece: the rows are now those after these groups."""


def last_restatement(state: Readable, prefix: bytes, ledger: bytes) -> Missed | None:
    """What the county has said last about a ledger."""
    raw = state.get(prefix + b"t/" + ledger)
    return None if raw is None else codec.decode(raw, Missed)


def all_reported(state: Readable, prefix: bytes) -> list[Missed]:
    """The same for every ledger."""
    return [codec.decode(raw, Missed) for _, raw in state.scan(prefix + b"t/")]


def note_reported(prefix: bytes, act: Act[Missed], view: View) -> None:
    """Store it, unless a later one came first."""
    said, before = act.body, last_restatement(view, prefix, act.body.ledger)
    if before is None or (said.number, said.height) >= (before.number, before.height):
        view.put(prefix + b"t/" + said.ledger, codec.encode(said))


def stated_height(state: Readable, prefix: bytes, ledger: bytes) -> int:
    """In a village: the height at which it last stated its rows in full; 0 if it never has."""
    return int.from_bytes(state.get(prefix + b"z/" + ledger) or b"", "big")


def stated_rows(state: Readable, prefix: bytes) -> dict[bytes, bytes]:
    """What a village sends of the table at ``prefix``."""
    rows = {key[len(prefix) :]: raw for each in _STATED for key, raw in state.scan(prefix + each)}
    # A county of edition 8 cannot read a row with its time.
    rows |= {key: unstamped(raw) for key, raw in rows.items() if key.startswith(_ROW)}
    schema = state.get(prefix + _SCHEMA)
    return rows if schema is None else rows | {_SCHEMA: schema}


def changes(old: Mapping[bytes, bytes], new: Mapping[bytes, bytes]) -> Writes:
    """The writes that make ``new`` of ``old``."""
    gone: Writes = dict.fromkeys(key for key in old if key not in new)
    return gone | {key: raw for key, raw in new.items() if old.get(key) != raw}


def check(act: Act[Piece], view: View) -> Checked:
    """Refuse rows on which running a call would raise."""
    try:
        return None if all(_is_sound(*each) for each in act.body.rows) else Rejection.MALFORMED
    except groups.UNREADABLE:
        return Rejection.MALFORMED


def _is_sound(key: bytes, raw: bytes | None) -> bool:
    if raw is None:
        return bool(key)
    match key[:2]:
        case b"r/":
            return bool(key.decode())
        case b"k/":
            return len(msgspec.msgpack.decode(raw, type=tuple[bytes, bytes, bytes, bytes])[3]) > 0
        case b"l/":
            lease = msgspec.msgpack.decode(raw, type=leases.Held)
            return all(0 <= each < _NUMBER_MAX for each in (lease.token, lease.until_ms, lease.ms))
        case b"q":
            return int.from_bytes(raw, "big") < _NUMBER_MAX
        case b"s":
            return bool(read_schema(raw))
    return key.startswith(b"q/")


def apply(prefix: bytes, act: Act[Piece], view: View) -> None:
    """A village notes that its rows are stated; a county collects them, and then takes them."""
    epoch, ledger, after = epoch_of(view), act.context.ledger, act.body.after
    if act.context.provisional or epoch is None:
        return
    if epoch.ledger == ledger:
        if after is not None and list(after) == groups.last_groups(view, prefix):
            view.put(prefix + b"z/" + ledger, act.context.height.to_bytes(8, "big"))
    elif place := villages.village_of(act, view, prefix, epoch, b""):
        tables = villages.tables_for(act, view, prefix, place)
        if villages.is_out_of_step(view, prefix, tables[0]):
            _collect(prefix, act, view, tables)


def _collect(prefix: bytes, act: Act[Piece], view: View, tables: list[str]) -> None:
    """Pieces wait by author, after a row with the number of the next one."""
    piece, ledger = act.body, act.context.ledger
    waiting = villages.table_prefix(prefix, tables[0]) + b"u/"
    own = waiting + act.entry.author
    if piece.number == 0:
        _delete(view, own)
    is_next = piece.number == int.from_bytes(view.get(own) or b"", "big")
    if is_next:
        _write(view, own, {**dict(piece.rows), b"": (piece.number + 1).to_bytes(8, "big")})
    if piece.after is None:
        return
    last = villages.last_group(view, prefix, tables[0])
    lags = any(anchored_height(view, each) < end for each, end in imports_into(view, ledger))
    if is_next and not lags and (last is None or last in piece.after):
        rows = {key[len(own) :]: raw for key, raw in view.scan(own) if key != own}
        _delete(view, waiting)
        _resume(prefix, view, tables, rows)
    else:  # a new cause makes the county ask again, in case the village counts this piece
        villages.note_out_of_step(view, prefix, tables[0], ledger, act.entry.id)


def _resume(prefix: bytes, view: View, tables: list[str], rows: dict[bytes, bytes]) -> None:
    """The table that a place's unmerged ledgers share gets the rows of all, once all are known."""
    own, shared = tables[0], tables[-1]
    if schema := rows.pop(_SCHEMA, None):
        answers.note_schema(view, prefix, schema)
    _take(view, prefix, own, rows)
    others = [each for each in villages.copies_of(view, prefix, shared) if each != own]
    if own != shared and not any(villages.is_out_of_step(view, prefix, e) for e in others):
        starts = (villages.table_prefix(prefix, each) for each in others)
        theirs = {key[len(at) :]: raw for at in starts for key, raw in view.scan(at + _ROW)}
        _take(view, prefix, shared, theirs | rows)


def _take(view: View, prefix: bytes, table: str, rows: dict[bytes, bytes]) -> None:
    """Give a table these rows; a watch sees them as one change."""
    start = villages.table_prefix(prefix, table)
    writes = changes(stated_rows(view, start), rows)
    _write(view, start, writes)
    view.put(start + b"n", sum(key.startswith(_ROW) for key in rows).to_bytes(8, "big"))
    history = History(view, start)
    history.add({key[len(_ROW) :]: raw for key, raw in writes.items() if key.startswith(_ROW)})
    history.save(view)
    villages.note_in_step(view, prefix, table)


def _write(view: View, start: bytes, writes: Writes) -> None:
    for key, raw in writes.items():
        if raw is not None:
            view.put(start + key, raw)
        elif view.get(start + key) is not None:
            view.delete(start + key)


def _delete(view: View, start: bytes) -> None:
    for key, _ in list(view.scan(start)):
        view.delete(key)
