"""``<machine>.calls.brought``: carry a state machine's rows into a recovered ledger.

After a split, a device *rewinds*: it gives up its side's blocks, and their calls run again in the
other side's ledger. Deleted calls cannot run again, so the device sends (*brings*) each row that
its side changed.

A row that only its side changed is written. One that both sides changed gets the newer write, and
is reported, because it may have been a counter. The effects of the side's remaining calls are in
these rows, so those calls do not run again. ``spec/machines.md``, section 14.
"""

from __future__ import annotations

import re
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked
from p2pmed.ledger.epochs import epoch_of
from p2pmed.ledger.state import Readable, View
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.machines import conflicts, rows, shadows, villages
from p2pmed.mesh.machines.history import History
from p2pmed.mesh.machines.rows import KEY_BYTES_MAX, latest_row_or_marker, time_of, unstamped
from p2pmed.wire.codec import Bytes32, NonNegativeInt, OptionalId, Wire
from p2pmed.wire.hashing import labelled_digest

SINCE: Final = 14
ITEMS_MAX: Final = 512
"""The most items in each list of one transaction."""
_DIGIT: Final = re.compile(rb"[0-9]")
_COVERED: Final = b"V/"
_COMPLETE: Final = b"W/"

_Key = Annotated[bytes, msgspec.Meta(min_length=1, max_length=KEY_BYTES_MAX)]
_Log = Annotated[bytes, msgspec.Meta(min_length=48, max_length=48)]
_Remembered = tuple[bytes, bytes, bytes, bytes]
_Some = msgspec.Meta(max_length=ITEMS_MAX)


class BroughtRows(Wire):
    """A part of what a machine held in a ledger that the author has given up."""

    ledger: Bytes32
    height: NonNegativeInt
    """The block height of that ledger at which it held these rows."""
    logs: Annotated[tuple[tuple[_Log, NonNegativeInt], ...], _Some]
    """Each author log, with the number of its first entry that the ledger had not ordered."""
    keys: Annotated[tuple[tuple[_Key, bytes], ...], _Some]
    """The keys of ``once`` with their remembered outcomes."""
    rows: Annotated[tuple[tuple[_Key, bytes, OptionalId], ...], _Some]
    """Each row's key, its last write, and the ``row_digest`` of the row that it may replace.

    Replacing any other row is reported as a conflict.
    """
    is_last: bool


def row_digest(stored: bytes) -> bytes:
    """Hash a row together with its time. All deleted and absent rows have the same hash."""
    return labelled_digest("brought row", stored if unstamped(stored) else b"")


def is_covered(state: Readable, prefix: bytes, entry: Entry) -> bool:
    """Whether these calls must be skipped, because a recovery has copied their results already."""
    end = state.get(prefix + _COVERED + entry.log_key.to_bytes())
    return end is not None and entry.seq < int.from_bytes(end)


def complete_height(state: Readable, prefix: bytes, ledger: bytes) -> int:
    """The block height up to which an abandoned ledger's rows have all been copied, or 0."""
    return int.from_bytes(state.get(prefix + _COMPLETE + ledger) or b"")


def takes_brought_state(act: Act[Any], view: View) -> bool:
    """Whether this ledger accepts brought rows: it must be recovered, and not a county's.

    The limit exists because such rows bypass all of the machine's commands.
    """
    epoch = epoch_of(view)
    if epoch is None or not act.context.is_recovered or act.context.imported:
        return False
    return not villages.is_county(view, epoch)


def check(act: Act[BroughtRows], view: View) -> Checked:
    """Refuse rows in another ledger, and those that could not be read."""
    is_taken = takes_brought_state(act, view) and _is_readable(act.body)
    return None if is_taken else Rejection.MALFORMED


def _is_readable(body: BroughtRows) -> bool:
    try:
        for key, _, _ in body.rows:
            key.decode()
        remembered = [msgspec.msgpack.decode(raw, type=_Remembered) for _, raw in body.keys]
    except ValueError, msgspec.MsgspecError:
        return False
    return all(each[3] for each in remembered)


def apply(prefix: bytes, act: Act[BroughtRows], view: View) -> None:
    """Take the rows, and report those that this side has changed too."""
    epoch, body = epoch_of(view), act.body
    if act.context.provisional or epoch is None:
        return
    shadow = shadows.before_brought_rows(act, view, prefix, epoch.ledger)
    history = History(view, prefix)
    history.enter(epoch.ledger, epoch.ledger, act.context.time_ms)
    for log, end in body.logs:
        _raise_to(view, prefix + _COVERED + log, end)
    for key, remembered in body.keys:
        if view.get(prefix + b"k/" + key) is None:
            rows.enqueue_key(view, prefix + b"q", prefix + b"k/", key, rows.ONCE_KEYS_MAX)
            view.put(prefix + b"k/" + key, remembered)
    for position, (key, theirs, _) in enumerate(body.rows):
        if shadow is not None and latest_row_or_marker(view, shadow, key) == theirs:
            continue  # another device of that side has brought it already
        _merge_row(act, view, prefix, history, position)
        if shadow is not None:
            _write_row(view, shadow, key, theirs)
    history.save(view, keeps_new=True)
    if shadow is not None:
        History(view, shadow).save(view)  # it is no longer the plain copy of the recovery
    if body.is_last:
        _raise_to(view, prefix + _COMPLETE + body.ledger, body.height)


def _raise_to(view: View, key: bytes, number: int) -> None:
    if number > int.from_bytes(view.get(key) or b""):
        view.put(key, number.to_bytes(8))


def _merge_row(
    act: Act[BroughtRows], view: View, prefix: bytes, history: History, position: int
) -> None:
    key, theirs, replaces = act.body.rows[position]
    ours = latest_row_or_marker(view, prefix, key)
    if row_digest(ours) == row_digest(theirs):
        return
    # Equal values agree, unless they have a number: both sides may have counted one up.
    is_same = unstamped(ours) == unstamped(theirs) and not _DIGIT.search(unstamped(ours))
    is_uncontested = is_same or row_digest(ours) == replaces
    is_newer = not ours or (time_of(theirs) or 0) > (time_of(ours) or 0)
    kept = theirs if is_uncontested or is_newer else ours
    if kept != ours:
        _write_row(view, prefix, key, kept)
        history.add({key: unstamped(kept) or None})
    if not is_uncontested:
        row = conflicts.ReportedRow(key, theirs, ours, kept, differs=True, is_ambiguous=True)
        conflicts.report_brought_row(act, view, prefix, position, row)


def _write_row(view: View, table: bytes, key: bytes, stored: bytes) -> None:
    """Store a row or a deletion with the time that it has, and count the table's rows."""
    existed, exists = view.get(table + b"r/" + key) is not None, bool(unstamped(stored))
    if exists:
        view.put(table + b"r/" + key, stored)
    elif existed:
        view.delete(table + b"r/" + key)
    if stored and not exists:
        rows.note_deleted(view, table, key, stored)
    count = int.from_bytes(view.get(table + b"n") or b"") + exists - existed
    view.put(table + b"n", count.to_bytes(8))
