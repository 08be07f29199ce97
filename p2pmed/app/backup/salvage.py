"""Taking what a running node lacks out of its own backups.

To a lone computer its backups are what a peer is to others. They give back rows that were
damaged on its disk, and after a restore from an older backup, those that only a newer one has.
Entries and blocks are imported like a bundle's: checked, and without keys that were erased since.
"""

from __future__ import annotations

import logging
import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, closing
from itertools import takewhile
from pathlib import Path
from typing import TYPE_CHECKING, Final, Protocol

from p2pmed.aio.threads import in_thread
from p2pmed.app.backup.backup_file import open_backup
from p2pmed.app.backup.rotation import Backup
from p2pmed.errors import CredentialError, DecodeError, StorageError
from p2pmed.ledger.author_log import AuthorLogRow, entry_row_key
from p2pmed.ledger.history import History
from p2pmed.ledger.stubs import stub_id
from p2pmed.ledger.transaction import LogKey
from p2pmed.node.home.last_backup import backed_up
from p2pmed.replica.logs.backfill import Backfill
from p2pmed.replica.maintenance.damage import sound_row, wanted_rows
from p2pmed.replica.maintenance.scrubber import Scrubbing
from p2pmed.storage.home import ReadOnlyDisk
from p2pmed.storage.reader import DatabaseReader
from p2pmed.storage.schema import checksum
from p2pmed.wire import codec
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

log = logging.getLogger("p2pmed.node")

BATCH_ENTRIES: Final = 256
BATCH_BYTES: Final = 1024 * 1024


class BackupSource(Protocol):
    """Where a home's backups can be read; every ``rotation.Target`` is one."""

    home: Path

    def as_file(self, backup: Backup) -> AbstractContextManager[Path | None]:
        """A file with its content, for the time of a block; ``None`` if it is lost or spoilt."""


async def salvage(node: OperatorPort, target: BackupSource, backups: Sequence[Backup]) -> None:
    """Import what the node lacks from ``backups``, the newest first; damaged ones give what they
    can. Raises as the target's methods.
    """
    disk, is_whole = node.inner.world.disk, False
    wanted = wanted_rows(disk)
    for backup in reversed(backups):
        with ExitStack() as stack:
            file = await in_thread(stack.enter_context, target.as_file(backup))
            is_whole |= file is not None and await _take_from(node, file)
        if wanted and backed_up(target.home) and not wanted_rows(disk):
            break  # a download is dear, and only a restored home lacks what an older backup has
    if is_whole and not node.inner.core.component(Backfill).is_busy(node.desk.clock.now()):
        node.inner.core.component(Scrubbing).give_up(wanted)
    await node.desk.flush()


async def _take_from(node: OperatorPort, file: Path) -> bool:
    """Whether the backup could be read."""
    try:
        with closing(open_backup(file)) as connection:
            near = await in_thread(DatabaseReader, connection)
            rows = History(near, getattr(node.desk.disk, "copies", None))
            await _take_entries(node, near, rows)
            await _take_ledgers(node, near, rows)
            for space, key in wanted_rows(node.desk.disk):
                raw = await in_thread(_sound, rows, space, key)
                if (
                    raw is not None
                    and space is Space.LOCAL
                    and node.desk.disk.get(space, key) is None
                ):
                    node.desk.disk.stage(space, key, raw)
    except (sqlite3.Error, StorageError, TypeError) as error:
        log.warning("a backup cannot be read to its end: %s", type(error).__name__)
        return False
    return True


async def _take_entries(node: OperatorPort, near: DatabaseReader, rows: History) -> None:
    wanted = [key for space, key in wanted_rows(node.desk.disk) if space is Space.ENTRY]
    for key, raw in await in_thread(_all_sound, near, Space.LANE):
        there, here = (
            codec.decode(raw, AuthorLogRow),
            node.desk.logs.author_log(LogKey.from_bytes(key)),
        )
        own = (each for each in wanted if here and each[:4] == here.number.to_bytes(4))
        spans = [range(seq, seq + 1) for seq in (int.from_bytes(each[4:]) for each in own)]
        for seqs in (*spans, range(here.next_seq if here else 0, there.next_seq)):
            batches = _batches(rows, there.number, seqs)
            while seqs and (batch := await in_thread(next, batches, None)):
                try:
                    await node.import_entries(batch)
                except DecodeError as error:
                    log.warning("entries of a backup were refused: %s", error)


async def _take_ledgers(node: OperatorPort, near: DatabaseReader, rows: History) -> None:
    """Foundings, damaged blocks from the highest down, and blocks above those that are here."""
    chains = node.desk.chains
    wanted = [key for space, key in wanted_rows(node.desk.disk) if space is Space.BLOCK]
    for ledger, founding in await in_thread(_all_sound, near, Space.LEDGER):
        try:
            if chains.founding(ledger) is None:
                await node.import_chain(ledger, founding, ())
            for key in (each for each in reversed(wanted) if each.startswith(ledger)):
                if raw := await in_thread(_sound, rows, Space.BLOCK, key):
                    await node.import_chain(ledger, b"", [raw])
            while blocks := await in_thread(_blocks_above, rows, ledger, chains.height(ledger)):
                if not await node.import_chain(ledger, b"", blocks):
                    break
        except (DecodeError, CredentialError) as error:
            log.warning("blocks of a backup were refused: %s", error)


def _blocks_above(rows: History, ledger: bytes, height: int) -> list[bytes]:
    keys = (ledger + (height + step).to_bytes(8) for step in range(1, BATCH_ENTRIES))
    return list(takewhile(bool, (_sound(rows, Space.BLOCK, key) or b"" for key in keys)))


def _sound(rows: History, space: Space, key: bytes) -> bytes | None:
    return sound_row(ReadOnlyDisk(rows), space, key)


def _all_sound(rows: DatabaseReader, space: Space) -> list[tuple[bytes, bytes]]:
    found = rows.scan_unchecked(space, b"", b"\xff" * 49, limit=-1)
    return [(key, raw) for key, raw, expected in found if checksum(space, key, raw) == expected]


def _batches(rows: History, log_key: int, seqs: range) -> Iterator[list[bytes]]:
    """Entries of one log, up to the first that the backup lacks too."""
    batch: list[bytes] = []
    size = 0
    for seq in seqs:
        raw = _sound(rows, Space.ENTRY, entry_row_key(log_key, seq))
        if raw is None or stub_id(raw) is not None:
            break
        batch.append(raw)
        size += len(raw)
        if len(batch) == BATCH_ENTRIES or size >= BATCH_BYTES:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch
