"""Entries and blocks of a bundle that came before an earlier one: they wait here for it.

They are unchecked until they connect, and are then imported like any other. So what waits is
bounded in bytes and in time, and an erasure deletes that patient's entries.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from contextlib import suppress
from itertools import groupby
from typing import TYPE_CHECKING, Final

from p2pmed.app.drives.holdings import end_of, is_ledger
from p2pmed.errors import CredentialError, DecodeError
from p2pmed.functions.local import LocalTable
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.stored_blocks import StoredBlock
from p2pmed.ledger.transaction import open_entry
from p2pmed.limits import BATCH_ENTRIES_MAX
from p2pmed.replica.logs.erasure_hooks import Erasures
from p2pmed.replica.maintenance.findings import EARLY
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

log = logging.getLogger("p2pmed.node")

WAITING: Final = LocalTable(EARLY, erased="entry")
"""Patient or zeros (16) + ledger (32) or log (48) + height or seq (8) -> arrival (8) + bytes."""
BYTES_MAX: Final = 16 * 1024 * 1024
KEPT_MS: Final = 90 * DAY_MS


class Early:
    """Collects what does not connect in one reading of a file."""

    def __init__(self) -> None:
        self._rows: dict[bytes, bytes] = {}
        self._size = 0

    def add_entries(self, node: OperatorPort, raws: Sequence[bytes]) -> None:
        """Of a log whose earlier entries are not here."""
        with suppress(DecodeError):
            for raw in raws if self._size < BYTES_MAX else ():
                entry = node.inner.core.component(Erasures).kept(
                    open_entry(raw, network=node.network)
                )
                self._add(entry.envelope.subject, entry.log_key.to_bytes(), entry.seq, entry.raw)

    def add_blocks(self, blocks: Sequence[StoredBlock]) -> None:
        """Of a ledger whose founding or earlier blocks are not here."""
        for each in blocks if self._size < BYTES_MAX else ():
            self._add(b"", each.block.header.ledger, each.block.header.height, codec.encode(each))

    def _add(self, patient: bytes, series: bytes, number: int, raw: bytes) -> None:
        self._rows[patient.ljust(16, b"\0") + series + number.to_bytes(8)] = raw
        self._size += len(raw)

    def keep(self, node: OperatorPort) -> bool:
        """Stage it, if there is room for all of it; whether there was."""
        disk, now = node.desk.disk, node.desk.now_ms().to_bytes(8)
        used = sum(len(raw) for key, raw in WAITING.rows(disk) if key not in self._rows)
        fits = used + self._size < BYTES_MAX
        for key, raw in self._rows.items() if fits else ():
            WAITING.put(disk, key, now + raw)
        return fits


async def release(node: OperatorPort) -> None:
    """Import what connects now, and forget what is here, wrong or too old."""
    desk, rows = node.desk, dict(WAITING.rows(node.desk.disk))
    in_order = sorted(rows, key=lambda key: (-len(key), key[16:]))  # logs before ledgers
    for series, group in groupby(in_order, key=lambda key: key[16:-8]):
        keys, is_wrong = {int.from_bytes(key[-8:]): key for key in group}, False
        try:
            await _offer(node, series, {number: rows[key][8:] for number, key in keys.items()})
        except (DecodeError, CredentialError) as error:
            log.warning("a part of a bundle that waited was refused: %s", error)
            is_wrong = True
        for number, key in keys.items():
            is_old = abs(desk.now_ms() - int.from_bytes(rows[key][:8])) > KEPT_MS
            if is_wrong or is_old or number < _next(node, series):
                WAITING.put(desk.disk, key, None)
    if rows:
        await desk.flush()


async def _offer(node: OperatorPort, series: bytes, raws: dict[int, bytes]) -> None:
    while (start := _next(node, series)) in raws:
        batch = [raws[at] for at in range(start, start + BATCH_ENTRIES_MAX) if at in raws]
        if is_ledger(series):
            await node.import_chain(series, b"", batch)
        else:
            await node.import_entries(batch)
        if _next(node, series) == start:
            return


def _next(node: OperatorPort, series: bytes) -> int:
    """The height or seq with which a ledger or log goes on here."""
    return end_of(node, series) + is_ledger(series)
