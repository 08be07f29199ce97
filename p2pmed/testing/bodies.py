"""That the entries of a block which an engine has stored cannot be lost with one device.

Read from what a flush made durable, with plain CBOR (``bft.md``, 6.1; ``raft.md``, 3.4):

* BFT: a validator that stores a block, to vote for it, has stored its entries.
* Raft: a member with a block in its log has stored its entries, or a quorum has.
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping, Sequence
from typing import Any, Final

import cbor2

from p2pmed.ledger.block import detach_effects
from p2pmed.ledger.lane import LaneRow
from p2pmed.testing.disk import SimDisk
from p2pmed.wire import codec
from p2pmed.world import Space

_OWN_AT: Final = 40
"""Where an engine's own key begins: after the ledger and the epoch."""
_RAFT_KIND_AT: Final = _OWN_AT + 13


def lacking(
    rows: Mapping[bytes, bytes | None],
    own: SimDisk,
    seats: Sequence[SimDisk | None],
    suspects: Container[bytes],
) -> Iterator[str]:
    """What is wrong with the blocks among ``rows``, which ``own`` has just made durable.

    ``seats`` are the disks of the epoch's validators; ``None`` for one that may lie about its own.
    """
    for key, value in rows.items():
        is_raft = key.startswith(b"raft/", _OWN_AT)
        if value is None or not (key[_RAFT_KIND_AT] == 3 if is_raft else key[_OWN_AT] == ord("b")):
            continue
        block: Any = cbor2.loads(value)[2] if is_raft else cbor2.loads(value)
        for author, incarnation, seq, _ in (
            cbor2.loads(detach_effects(block[1])[0])[1] if block else ()
        ):
            lane = author + incarnation
            if author in suspects or holds(own, lane, seq):
                continue
            holders = sum(disk is None or holds(disk, lane, seq) for disk in seats)
            if not is_raft or 2 * holders <= len(seats):
                yield f"block {block[0][4]}, of which {holders} seats hold an entry"


def holds(disk: SimDisk, lane: bytes, seq: int) -> bool:
    """Whether a power cut now would leave this place of a log on ``disk``."""
    row = disk.durable(Space.LANE, lane)
    return row is not None and codec.decode(row, LaneRow).next_seq > seq
