"""Shadow tables: scratch copies on which calls are replayed to recover their original results.

A merged ledger's shadow begins empty and gets that ledger's calls only, so it repeats their first
run exactly. A recovery's shadow begins as a copy of the rows that were recovered, and gets the lost
calls as their callers return. ``spec/machines.md``, section 11.
"""

from __future__ import annotations

from typing import Any, Final

import msgspec

from p2pmed.kinds.registry import Act
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.county import is_closed
from p2pmed.mesh.machines import villages
from p2pmed.mesh.machines.history import History
from p2pmed.mesh.machines.rows import DELETED, DELETED_ORDER

KEPT_MS: Final = 180 * 86_400_000
"""How long the shadow of a recovery or a closed ledger is kept after its last use."""
SETTLED_REPORTS: Final = b"R/"
"""Key prefix of settled reports that ``:newest`` may still need; they go with the last shadow."""
_SHADOW: Final = "\x02"
"""Begins the name of a shadow; no place begins so."""
_COPIED: Final = (b"r/", b"n", b"k/", b"q", b"l/", b"K/", DELETED, DELETED_ORDER)
_IN_USE: Final = msgspec.msgpack.Decoder(dict[str, tuple[bytes, int]])

Table = tuple[str | None, bytes]
"""A table's name, ``None`` for the machine's own rows, and the ledger whose order it follows."""


def for_group(act: Act[Any], view: View, prefix: bytes, table: Table) -> tuple[list[Table], bool]:
    """Find the scratch tables on which to replay state machine calls for their original results.

    Also returns whether a recovery had lost the group.
    The last one has the rows that the group first ran on. A group of the table's own ledger has
    none, nor has one that a closed ledger never ordered.
    """
    context = act.context
    into = context.line[-1] if context.line else b""
    merged = [(_SHADOW + line[-1].hex() + into.hex(), line[0]) for line in context.imported]
    tables = [table, *merged]
    copies = [(_copy(view, prefix, name), b"") for name in _recovered(act, view, prefix, tables)]
    name, ledger = tables[-1]
    was_lost = ledger != context.ledger and not is_closed(view, context.ledger)
    lost = [(_recovery_shadow(name), b"")] if was_lost else []
    _expire(view, prefix, [*merged, *copies, *lost], context.time_ms)
    return [*merged, *lost], was_lost


def before_brought_rows(act: Act[Any], view: View, prefix: bytes, ledger: bytes) -> bytes | None:
    """Copy the recovered rows if nothing has run in ``ledger`` yet; the copy's prefix, if any."""
    if _recovered(act, view, prefix, [(None, ledger)]):
        _copy(view, prefix, None)
    elif not _has_recovery_shadow(view, prefix):
        return None
    _expire(view, prefix, [(_recovery_shadow(None), b"")], act.context.time_ms)
    return _start(prefix, _recovery_shadow(None))


def recovered_rows(state: Readable, prefix: bytes, ledger: bytes) -> tuple[bytes, bool]:
    """The prefix of the table that is nearest to the rows with which ``ledger`` began.

    Also whether it has exactly those rows.
    """
    if History(state, prefix).ledger != ledger:
        return prefix, True
    if not _has_recovery_shadow(state, prefix):
        return prefix, False
    start = _start(prefix, _recovery_shadow(None))
    return start, not History(state, start).exists


def _has_recovery_shadow(state: Readable, prefix: bytes) -> bool:
    raw = state.get(prefix + b"i")
    return raw is not None and _recovery_shadow(None) in _IN_USE.decode(raw)


def _recovery_shadow(table: str | None) -> str:
    return _SHADOW + "@" + (table or "")


def _start(prefix: bytes, table: str | None) -> bytes:
    return prefix if table is None else villages.table_prefix(prefix, table)


def _recovered(act: Act[Any], view: View, prefix: bytes, tables: list[Table]) -> list[str | None]:
    """The tables on which this is the first group in a successor."""
    found = []
    for name, ledger in tables:
        before = History(view, _start(prefix, name)).ledger
        is_villages = name is not None and not name.startswith(_SHADOW)
        if before not in (b"", ledger) and (not is_villages or before in act.context.line):
            found.append(name)
    return found


def _copy(view: View, prefix: bytes, table: str | None) -> str:
    """Copy a table's rows into its recovery shadow; return the shadow's name."""
    start, target = _start(prefix, table), _clear(view, prefix, _recovery_shadow(table))
    for key, raw in [row for each in _COPIED for row in view.scan(start + each)]:
        view.put(target + key[len(start) :], raw)
    return _recovery_shadow(table)


def _expire(view: View, prefix: bytes, used: list[tuple[str, bytes]], time_ms: int) -> None:
    """Note which shadows are used, each with its merged ledger; else delete the outdated ones."""
    if (raw := view.get(prefix + b"i")) is None and not used:
        return
    kept = _IN_USE.decode(raw) if raw else {}
    # The time of an imported block may be long past, so the next own group gives one.
    kept |= {name: (ledger, 0) for name, ledger in used}
    for name, (ledger, since) in [] if used else list(kept.items()):
        if not since:
            kept[name] = ledger, time_ms
        elif time_ms - since > KEPT_MS and (not ledger or is_closed(view, ledger)):
            _clear(view, prefix, name)
            del kept[name]
    if not kept:
        view.delete(prefix + b"i")
        for key, _ in list(view.scan(prefix + SETTLED_REPORTS)):
            view.delete(key)
    elif (changed := msgspec.msgpack.encode(kept)) != raw:
        view.put(prefix + b"i", changed)


def _clear(view: View, prefix: bytes, table: str) -> bytes:
    """Delete a table's rows; returns their prefix."""
    start = villages.table_prefix(prefix, table)
    for key, _ in list(view.scan(start)):
        view.delete(key)
    return start
