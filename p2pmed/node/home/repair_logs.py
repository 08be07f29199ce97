"""Repairing author logs and their indexes when a home opens: they vouch for each other.

=====================================  =======================================================
what is damaged or missing             what follows
=====================================  =======================================================
the row that says where a log ends     made again from the log's entries
an entry                               a stub under the id that the index has; it is asked for
a row of the index by id or patient    made again from the entries
a row in no log's place                deleted
=====================================  =======================================================

Damaged rows are deleted last, so that a power cut in between leaves the reason to begin again.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from p2pmed.errors import RottenRow
from p2pmed.ledger.gaps import Gaps
from p2pmed.ledger.lane import Lane, LaneRow, place_of
from p2pmed.ledger.logs import Logs
from p2pmed.ledger.stubs import Why, make_stub, stub_id
from p2pmed.ledger.transaction import open_entry
from p2pmed.node.core.damage import note_damage
from p2pmed.node.home.repair import PAGE, keys_in
from p2pmed.wire import codec
from p2pmed.world import Disk, Space

INDEXES = (Space.ENTRY_ID, Space.SUBJECT)


def repair_logs(disk: Disk, network: bytes) -> Iterator[None]:
    """Stage the repairs; the caller commits at each step."""
    _repair_lanes(disk, network)
    yield
    logs = Logs(disk, network)
    lost: dict[bytes, tuple[Lane, int]] = {}
    for lane in logs:
        for seq in range(lane.next_seq):
            place = place_of(lane.number, seq)
            if (raw := _sound(disk, Space.ENTRY, place)) is None:
                lost[place] = lane, seq
            else:
                _index(disk, network, place, raw)
            if (seq + 1) % PAGE == 0:
                yield
    gaps = Gaps(disk, logs)
    for name, is_damaged in keys_in(disk, Space.ENTRY_ID) if lost else ():
        found = None if is_damaged else disk.get(Space.ENTRY_ID, name)
        if found is not None and found in lost:
            lane, seq = lost[found]
            disk.stage(Space.ENTRY, found, make_stub(name, Why.AWAITED))
            gaps.open_hole(lane.key, seq, seq + 1)
            note_damage(disk, Space.ENTRY, found)
    yield
    for space in (Space.ENTRY, *INDEXES):
        for key in [key for key, is_damaged in keys_in(disk, space) if is_damaged]:
            if space is not Space.ENTRY or key not in lost:  # else the scrub looks for its id
                disk.stage(space, key, None)
    yield


def _sound(disk: Disk, space: Space, key: bytes) -> bytes | None:
    with suppress(RottenRow):
        return disk.get(space, key)
    return None


def _index(disk: Disk, network: bytes, place: bytes, raw: bytes) -> None:
    name, subject = stub_id(raw), b""
    if name is None:
        entry = open_entry(raw, network=network)
        name, subject = entry.id, entry.envelope.subject
    if _sound(disk, Space.ENTRY_ID, name) is None:
        disk.stage(Space.ENTRY_ID, name, place)
    if subject and _sound(disk, Space.SUBJECT, subject + place) is None:
        disk.stage(Space.SUBJECT, subject + place, b"")


def _repair_lanes(disk: Disk, network: bytes) -> None:
    """Give a row to each log that has entries and no sound row, then delete the damaged rows."""
    rows = dict(keys_in(disk, Space.LANE))
    if not any(rows.values()):
        return
    known = {
        codec.decode(disk.get(Space.LANE, key) or b"", LaneRow).number
        for key, is_damaged in rows.items()
        if not is_damaged
    }
    for key in (key for key, is_damaged in rows.items() if is_damaged):
        disk.stage(Space.LANE, key, None)
    for number in sorted(set(range(len(rows))) - known):
        first, end = place_of(number, 0), place_of(number + 1, 0)
        [(last, raw)] = disk.scan(Space.ENTRY, first, end, limit=1, reverse=True)
        lane = open_entry(disk.get(Space.ENTRY, first) or b"", network=network).lane.to_bytes()
        row = LaneRow(
            number=number,
            next_seq=int.from_bytes(last[4:], "big") + 1,
            head=stub_id(raw) or open_entry(raw, network=network).id,
            frozen=any(keys_in(disk, Space.FORK, lane)),
        )
        disk.stage(Space.LANE, lane, codec.encode(row))
