"""``map.brought``: carry the keys of shared maps into a recovered ledger.

A device that gives up its blocks after a split (*rewinds*) may no longer have their writes, so it
sends the state of each key instead. Any two states of a key merge, so sending one twice changes
nothing.
"""

from collections.abc import Iterator, Mapping
from typing import Final

import msgspec

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act
from p2pmed.ledger.state import Readable, View
from p2pmed.ledger.transaction import LogKey
from p2pmed.mesh.machines.brought_rows import takes_brought_state
from p2pmed.mesh.maps import rows
from p2pmed.mesh.maps.key_state import KeyState
from p2pmed.mesh.maps.rules import GROUP_WRITES_MAX, KEY_BYTES_MAX, BroughtKeys, first_number

PIECE_BYTES: Final = 16 * 1024


def pieces_of(state: Readable, given_up: Mapping[LogKey, range]) -> Iterator[BroughtKeys]:
    """Yield ``map.brought`` bodies for the keys that were written in the ``given_up`` entries."""
    first = _first_numbers(state, given_up)
    for table in rows.tables_in(state):
        progress = rows.table_progress(state, table)
        logs = tuple((log.to_bytes(), each.last_seq) for log, each in progress if log in given_up)
        keys, size = list[tuple[str, bytes]](), 0
        for key, key_state in rows.scan_keys(state, table, "", "") if logs else ():
            if all(key_state.received.get(writer, -1) < at for writer, at in first.items()):
                continue
            raw = msgspec.msgpack.encode(key_state)
            if keys and (size + len(raw) > PIECE_BYTES or len(keys) == GROUP_WRITES_MAX):
                yield BroughtKeys(table, logs, tuple(keys))
                keys, size = [], 0
            keys.append((key, raw))
            size += len(key) + len(raw)
        if keys:
            yield BroughtKeys(table, logs, tuple(keys))


def _first_numbers(state: Readable, given_up: Mapping[LogKey, range]) -> dict[bytes, int]:
    """Return each writer's first write number in the ``given_up`` entries."""
    return {
        rows.writer_of(owner, log): first_number(seqs.start)
        for _, owner in rows.owners_by_ledger(state)
        for log, seqs in given_up.items()
    }


def check_brought(act: Act[BroughtKeys], view: View) -> Rejection | None:
    """Why the transaction is refused, or ``None``."""
    if not takes_brought_state(act, view):
        return Rejection.MALFORMED
    return None if all(_is_sound(*each) for each in act.body.keys) else Rejection.MALFORMED


def _is_sound(key: str, raw: bytes) -> bool:
    """Whether a brought key is short enough, and its state can be decoded and read."""
    try:
        stored = _decoded(raw)
        stored.value()
        stored.lost_changes()
    except ValueError, LookupError, RecursionError, msgspec.MsgspecError:
        return False
    return len(key.encode()) <= KEY_BYTES_MAX


def _decoded(raw: bytes) -> KeyState:
    key_state = msgspec.msgpack.decode(raw, type=KeyState)
    return key_state.merged(key_state)


def apply_brought(act: Act[BroughtKeys], view: View) -> None:
    """Merge each key's state into its row."""
    if act.context.provisional:
        return
    table = act.body.table
    for key, raw in act.body.keys:
        brought, stored = _decoded(raw), rows.read_key(view, table, key)
        rows.write_key(view, table, key, stored.merged(brought) if stored else brought)
    for log, last_seq in act.body.logs:
        rows.count_transaction(view, table, log, last_seq)  # so that watches search these keys
