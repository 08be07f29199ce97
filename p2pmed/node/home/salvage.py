"""Taking entries that a running node lacks out of its own backups.

To a lone computer its backups are what a peer is to others. They give back entries that were
damaged on its disk, and after a restore from an older backup, those that only a newer one has.
The entries are imported like a bundle's: checked, and without the keys that were erased since.
"""

from __future__ import annotations

import logging
import sqlite3
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.aio.threads import in_thread
from p2pmed.errors import DecodeError, RottenRow, StorageError
from p2pmed.ledger.lane import LaneRow, place_of
from p2pmed.ledger.stubs import stub_id
from p2pmed.node.core.damage import damaged_places
from p2pmed.node.home.backup import open_backup
from p2pmed.node.home.rotation import Backup, Target
from p2pmed.storage.reader import Reader
from p2pmed.storage.schema import checksum
from p2pmed.wire import codec
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import Operator

log = logging.getLogger("p2pmed.node")

BATCH_ENTRIES: Final = 256
BATCH_BYTES: Final = 1024 * 1024


async def salvage(node: Operator, target: Target, backups: Sequence[Backup]) -> None:
    """Import what the node lacks from ``backups``, the newest first; damaged ones give what they
    can. Raises as the target's methods.
    """
    for backup in reversed(backups):
        with ExitStack() as stack:
            file = await in_thread(stack.enter_context, target.as_file(backup))
            if file is not None:
                await _take_from(node, file)


async def _take_from(node: Operator, file: Path) -> None:
    lanes = list(node.inner.replica.logs)
    held = {lane.key.to_bytes(): lane.next_seq for lane in lanes}
    keys = {lane.number: lane.key.to_bytes() for lane in lanes}
    damaged: dict[bytes, list[int]] = {}
    for place in damaged_places(node.inner.world.disk):
        if key := keys.get(int.from_bytes(place[:4], "big")):
            damaged.setdefault(key, []).append(int.from_bytes(place[4:], "big"))
    batches = _lacking(file, held, damaged)
    while batch := await in_thread(lambda: next(batches, None)):
        try:
            await node.import_entries(batch)
        except DecodeError as error:
            log.warning("entries of a backup were refused: %s", error)


def _lacking(
    file: Path, held: Mapping[bytes, int], damaged: Mapping[bytes, list[int]]
) -> Iterator[list[bytes]]:
    """Batches of a backup's entries: by log, the ``damaged`` ones and those above ``held``."""
    try:
        with closing(open_backup(file)) as connection:
            rows = Reader(connection)
            for key, raw, expected in rows.scan_unchecked(Space.LANE, b"", b"\xff" * 49, limit=-1):
                if checksum(Space.LANE, key, raw) == expected:
                    lane = codec.decode(raw, LaneRow)
                    for seq in damaged.get(key, ()):
                        yield from _batches(rows, lane.number, range(seq, seq + 1))
                    yield from _batches(rows, lane.number, range(held.get(key, 0), lane.next_seq))
    except (sqlite3.Error, StorageError, TypeError) as error:
        log.warning("a backup cannot be read to its end: %s", type(error).__name__)


def _batches(rows: Reader, lane: int, seqs: range) -> Iterator[list[bytes]]:
    """Entries of one log, up to the first that the backup lacks too."""
    batch: list[bytes] = []
    size = 0
    for seq in seqs:
        try:
            raw = rows.get(Space.ENTRY, place_of(lane, seq))
        except RottenRow:
            break
        if raw is None or stub_id(raw) is not None:
            break
        batch.append(raw)
        size += len(raw)
        if len(batch) == BATCH_ENTRIES or size >= BATCH_BYTES:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch
