"""A successor begins with what its predecessor left: stock, prescriptions, members, verdicts.

Rule: the first state of a ledger that follows another one is the other's state after the height
that the genesis names, row by row. The genesis names the header at that height, and that header
commits to the state's root; a node without exactly that state does not begin. So author logs
go on where the predecessor ordered them last, and nothing is executed twice.

What is copied: the state's rows, verdicts, and for each log up to where it is ordered, as of
height 0. A node that begins with a snapshot of the successor needs the last two only
(``bequeath``). Byte-exact: ``spec/genesis.md``, section 6.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from p2pmed.consensus.interface import header_digest
from p2pmed.errors import Unavailable
from p2pmed.ledger import lthash
from p2pmed.ledger.block import decode_block_body
from p2pmed.ledger.genesis import Genesis, ledger_id
from p2pmed.ledger.stored_blocks import STATE_SUM, STORED_BYTES_MAX, StoredBlock
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX
from p2pmed.wire import codec
from p2pmed.world import Disk, Space, rows_under

_HEIGHT_BYTES: Final = 8
_RUNS_READ: Final = 16
"""Of one log, from its end: blocks may be carried here that came after the named one."""


def holds_estate(disk: Disk, genesis: Genesis) -> bool:
    """Whether this disk holds the predecessor's state exactly after the height that is named."""
    predecessor, height = genesis.predecessor, genesis.predecessor_height
    raw = disk.get(Space.META, STATE_SUM + predecessor)
    executed = 0 if raw is None else int.from_bytes(raw[-_HEIGHT_BYTES:], "big")
    if height == 0:
        return executed == 0 and genesis.predecessor_digest == predecessor
    block = disk.get(Space.BLOCK, predecessor + height.to_bytes(8, "big"))
    if raw is None or block is None or executed != height:
        return False
    last = codec.decode(block, StoredBlock, limit=STORED_BYTES_MAX).block
    body = decode_block_body(last.content, limit=BLOCK_CONTENT_BYTES_MAX)
    root = lthash.state_root(lthash.from_bytes(raw[:-_HEIGHT_BYTES]))
    return header_digest(last.header) == genesis.predecessor_digest and root == body.summary.state


def inherit(disk: Disk, genesis: Genesis) -> None:
    """Stage the predecessor's state as the successor's first one.

    Raises ``Unavailable`` if another state of the predecessor is here.
    """
    if not holds_estate(disk, genesis):
        raise Unavailable(
            "this node does not hold the predecessor up to the block that the new ledger names",
            hint="stay in sight of its founders until it has caught up, and try again",
        )
    predecessor, heir = genesis.predecessor, ledger_id(genesis)
    for key, value in rows_under(disk, Space.STATE, predecessor):
        disk.stage(Space.STATE, heir + key, value)
    bequeath(disk, predecessor, genesis.predecessor_height, heir)
    raw = disk.get(Space.META, STATE_SUM + predecessor)
    if raw is not None:
        start = raw[:-_HEIGHT_BYTES] + bytes(_HEIGHT_BYTES)
        disk.stage(Space.META, STATE_SUM + heir, start)


def bequeath(disk: Disk, predecessor: bytes, end: int, heir: bytes) -> None:
    """Stage as the heir's what blocks of ``predecessor`` up to ``end`` said: verdicts, ends of
    logs."""
    for key, value in rows_under(disk, Space.VERDICT, predecessor):
        disk.stage(Space.VERDICT, heir + key, value)
    for key in _ends(disk, predecessor, end):
        disk.stage(Space.TIP, heir + key, bytes(8))


def log_ends(disk: Disk, ledger: bytes, end: int) -> Iterator[tuple[LogKey, int]]:
    """Each log with its first seq that the blocks of ``ledger`` up to ``end`` do not order."""
    for key in _ends(disk, ledger, end):
        yield LogKey.from_bytes(key[:-8]), int.from_bytes(key[-8:]) + 1


def _ends(disk: Disk, ledger: bytes, end: int) -> Iterator[bytes]:
    """Each log (48) with the last seq (8) that blocks of ``ledger`` up to ``end`` order."""
    start = ledger
    while first := disk.scan(Space.TIP, start, ledger + b"\xff" * 57, limit=1):
        log = first[0][0][:-_HEIGHT_BYTES]
        below = start = log + b"\xff" * 9
        while rows := disk.scan(Space.TIP, log, below, limit=_RUNS_READ, reverse=True):
            last = next((key for key, at in rows if int.from_bytes(at, "big") <= end), None)
            if last is not None:
                yield last[len(ledger) :]
                break
            below = rows[-1][0]
