"""What the log of a home without a ledger says so far, kept on the disk between two runs.

Nothing of such a home is final, so its state would be worked out from the first record at each
opening: a question to a clinic with 400,000 records took a minute. It is kept here as the state of
a ledger is, under a name that no ledger has, with how far it goes and what was refused.

Rule: it is what the node showed when it was closed, and only while nothing lacks anything. What
comes later goes on top, as in a node that runs; if it changes what came first, all is worked out
again (``ledger/overlay.py``). Another program, or other transaction types, begin again. A home that
lives in a ledger forgets it.

Written when nobody else uses the node: as it opens and as it closes. The row that says how far it
goes is gone while rows change, so what a power cut leaves half done is made again.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.errors import CorruptRow, DecodeError
from p2pmed.ledger.overlay import Kept
from p2pmed.ledger.state import StateMachine, Verdict
from p2pmed.ledger.stored_blocks import DurableState
from p2pmed.ledger.transaction import LogKey
from p2pmed.storage.sqlite import SqliteDisk
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, OptionalId, Text, Wire
from p2pmed.wire.hashing import labelled_digest
from p2pmed.world import Disk, Space

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

NAME: Final = labelled_digest("kept state", b"")
"""Where a ledger's id stands before the rows of its state."""
KEY: Final = b"state.kept"
"""META row: ``_Row``."""
REFUSED_MAX: Final = 4_096
"""With more refusals than that it is not kept: a home that is healthy has a few."""
SLICE: Final = 2_048
"""Entries worked out before other tasks get their turn."""
ROWS: Final = 50_000
"""Rows in one commit: some megabytes."""
JUDGING: Final = ("functions", "identity", "kinds", "ledger", "medical", "mesh", "wire")
"""Packages whose code decides what a log says."""


class _Row(Wire):
    program: Bytes32
    """Which program worked it out."""
    reached: tuple[tuple[Bytes32, Bytes16, NonNegativeInt], ...]
    """Author and incarnation of each log, and the first entry that is not in the state."""
    refused: Annotated[
        tuple[tuple[Bytes32, Text, OptionalId], ...], msgspec.Meta(max_length=REFUSED_MAX)
    ]
    """Entry, refusal, and what it contradicts."""


def kept_state(disk: Disk, machine: StateMachine) -> Kept | None:
    """What is kept on ``disk``, if ``machine`` judges as the one that made it."""
    raw = disk.get(Space.META, KEY)
    try:
        row = codec.decode(raw, _Row) if raw is not None else None
    except DecodeError:
        return None
    if row is None or row.program != _program(machine):
        return None
    return Kept(
        state=DurableState(disk, NAME),
        reached={LogKey(author, number): end for author, number, end in row.reached},
        refused={entry: Verdict(code=code, other=other) for entry, code, other in row.refused},
    )


async def keep_state(node: NodePort, disk: SqliteDisk) -> None:
    """Bring what is kept up to date, or forget it. Nobody else may use the node meanwhile.

    Raises ``StorageError``. Cancelled, it is made again at the next opening.
    """
    ledgers, logs = node.inner.replica.ledgers, node.inner.replica.logs
    before = kept_state(disk, ledgers.machine)
    if ledgers.home is not None or before is None or ledgers.overlay.kept is None:
        before = None
        await _forget(disk)
        if ledgers.overlay.kept is not None:
            ledgers.overlay = ledgers.make_overlay()
    alone = all(author_log.key.author == node.key for author_log in logs)
    if ledgers.home is not None or not (alone or ledgers.overlay.is_current):
        return
    while ledgers.overlay.approach(SLICE):  # noqa: ASYNC110 (works, not waits)
        await asyncio.sleep(0)
    kept = ledgers.overlay.settled()
    if kept is None or len(kept.refused) > REFUSED_MAX:
        return
    if kept.reached != (before.reached if before else {}):
        await _write(disk, ledgers.overlay.state().writes, kept, _program(ledgers.machine))
        ledgers.overlay = ledgers.make_overlay()


async def _write(
    disk: SqliteDisk, writes: Mapping[bytes, bytes | None], kept: Kept, program: bytes
) -> None:
    """In one commit, or in several of which the last one says that it is whole."""
    rows = list(writes.items())
    for at in range(0, len(rows), ROWS):
        if len(rows) > ROWS:
            disk.stage(Space.META, KEY, None)
            await disk.commit()
        for key, value in rows[at : at + ROWS]:
            disk.stage(Space.STATE, NAME + key, value)
    row = _Row(
        program=program,
        reached=tuple(
            (log_key.author, log_key.incarnation, end) for log_key, end in kept.reached.items()
        ),
        refused=tuple((entry, each.code, each.other) for entry, each in kept.refused.items()),
    )
    disk.stage(Space.META, KEY, codec.encode(row))
    await disk.commit()


async def _forget(disk: SqliteDisk) -> None:
    disk.stage(Space.META, KEY, None)
    while keys := _some_keys(disk):
        for key in keys:
            disk.stage(Space.STATE, key, None)
        await disk.commit()


def _some_keys(disk: SqliteDisk) -> list[bytes]:
    try:
        rows = disk.scan(Space.STATE, NAME, NAME + b"\xff" * 257, limit=ROWS)
    except CorruptRow as rotten:
        return [rotten.key]
    return [key for key, _ in rows]


def _program(machine: StateMachine) -> bytes:
    """Names the rules, and the very files of the program that judges by them."""
    return labelled_digest("kept state", machine.rules_hash + _sources())


@cache
def _sources() -> bytes:
    """What changes with an installation: sizes and times of the files that decide a verdict."""
    package = Path(__file__).parents[2]
    found = []
    folders = [package / name for name in JUDGING]
    # A program may come without its sources, or frozen into one executable.
    kinds = ([path for each in folders for path in each.rglob(end)] for end in ("*.py", "*.pyc"))
    for path in sorted(next(filter(None, kinds), [Path(sys.executable)])):
        status, place = path.stat(), str(path).removeprefix(str(package))[1:]
        found.append([place, status.st_size, status.st_mtime_ns // 1_000])
    return cbor.encode(found)
