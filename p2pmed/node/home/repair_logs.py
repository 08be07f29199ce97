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

from p2pmed.errors import CorruptRow
from p2pmed.ledger.author_log import AuthorLog, AuthorLogRow, entry_row_key
from p2pmed.ledger.gaps import EntryStubs
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.spans import row_for
from p2pmed.ledger.stubs import StubReason, make_stub, stub_id
from p2pmed.ledger.transaction import open_entry
from p2pmed.node.home.repair import PAGE, drop_own_rows, keys_in, repair
from p2pmed.replica.maintenance.damage import note_damage, sound_row
from p2pmed.wire import codec
from p2pmed.world import Disk, Space

INDEXES = (Space.ENTRY_ID, Space.SUBJECT)


def repair_all(disk: Disk, network: bytes, now_ms: int) -> Iterator[None]:
    """Stage every repair of a database; the caller commits at each step."""
    yield from drop_own_rows(disk, now_ms)
    yield from _repair_logs(disk, network)
    yield from repair(disk)


def _repair_logs(disk: Disk, network: bytes) -> Iterator[None]:
    _repair_author_logs(disk, network)
    yield
    logs = AuthorLogs(disk, network)
    lost: dict[bytes, tuple[AuthorLog, int]] = {}
    for author_log in logs:
        for seq in range(author_log.next_seq):
            place = entry_row_key(author_log.number, seq)
            if (raw := sound_row(disk, Space.ENTRY, place)) is None:
                lost[place] = author_log, seq
            else:
                _index(disk, network, place, raw)
            if (seq + 1) % PAGE == 0:
                yield
    gaps = EntryStubs(disk, logs)
    for name, is_damaged in keys_in(disk, Space.ENTRY_ID) if lost else ():
        found = None if is_damaged else disk.get(Space.ENTRY_ID, name)
        if found is not None and found in lost:
            author_log, seq = lost[found]
            disk.stage(Space.ENTRY, found, make_stub(name, StubReason.AWAITED))
            gaps.open_hole(author_log.key, seq, seq + 1)
            note_damage(disk, Space.ENTRY, found)
    yield
    ends = {author_log.number: author_log.next_seq for author_log in logs}
    for space in (Space.ENTRY, *INDEXES):
        for key, is_damaged in keys_in(disk, space):
            place = key[16:28] if space is Space.SUBJECT else key[-12:]
            if space is Space.ENTRY_ID:
                place = sound_row(disk, space, key) or b""
            is_in_log = int.from_bytes(place[4:]) < ends.get(int.from_bytes(place[:4]), 0)
            if (is_damaged or not is_in_log) and key not in lost:  # else the scrub finds its id
                disk.stage(space, key, None)
    yield


def _index(disk: Disk, network: bytes, place: bytes, raw: bytes) -> None:
    name, subject = stub_id(raw), b""
    if name is None:
        entry = open_entry(raw, network=network)
        name, subject = entry.id, entry.envelope.subject
    if sound_row(disk, Space.ENTRY_ID, name) is None:
        disk.stage(Space.ENTRY_ID, name, place)
    with suppress(CorruptRow):
        if not subject or row_for(disk, subject, place):
            return
    disk.stage(Space.SUBJECT, subject + place, b"")


def _repair_author_logs(disk: Disk, network: bytes) -> None:
    """If any row of a log is damaged, let each log reach to the last entry whose id is known."""
    damaged = [key for key, is_damaged in keys_in(disk, Space.LANE) if is_damaged]
    for key in damaged:
        disk.stage(Space.LANE, key, None)
    author_logs, last = dict[bytes, bytes](), dict[bytes, tuple[int, bytes]]()
    for place, _ in keys_in(disk, Space.ENTRY) if damaged else ():
        if raw := sound_row(disk, Space.ENTRY, place):
            last[place[:4]] = int.from_bytes(place[4:]), raw
            if place[:4] not in author_logs and not stub_id(raw):
                author_logs[place[:4]] = open_entry(raw, network=network).log_key.to_bytes()
    for number, log_key in author_logs.items():
        (seq, raw), known = last[number], disk.get(Space.LANE, log_key)
        if known is None or codec.decode(known, AuthorLogRow).next_seq <= seq:
            beside = (
                sound_row(disk, Space.FORK, key) for key, _ in keys_in(disk, Space.FORK, log_key)
            )
            row = AuthorLogRow(
                number=int.from_bytes(number),
                next_seq=seq + 1,
                head=stub_id(raw) or open_entry(raw, network=network).id,
                frozen=not all(e and open_entry(e, network=network).is_tombstone for e in beside),
            )
            disk.stage(Space.LANE, log_key, codec.encode(row))
