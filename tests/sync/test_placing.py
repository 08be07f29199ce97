"""Putting a state in place beside a forked log: each log keeps the branch that stands in it."""

from __future__ import annotations

import pytest
from toy_ledger import CREATED_MS, NETWORK, Device, Writer

from p2pmed.consensus.interface import Block, Header
from p2pmed.ledger import lthash
from p2pmed.ledger.block import BlockBody, Summary, Tip, tips_root
from p2pmed.ledger.block_order import Ordering, leads_to
from p2pmed.ledger.execution import TIP_ROWS
from p2pmed.ledger.gaps import EntryStubs
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.parts import PartRef, pack
from p2pmed.ledger.stored_blocks import StoredBlock, StoredRows
from p2pmed.ledger.transaction import Entry
from p2pmed.replica.transfer.state_installer import Placing
from p2pmed.replica.transfer.state_parts import Forked, Gathering
from p2pmed.storage.memory import MemoryDisk
from p2pmed.wire import codec
from p2pmed.wire.hashing import hash_bytes
from p2pmed.world import Space

LEDGER = bytes([7]) * 32


class Forking:
    """A log whose third entry has a twin; the ledger ordered the twin and one more."""

    def __init__(self) -> None:
        self.disk, writer = MemoryDisk(), Writer(Device("restored"))
        self.log_key = writer.log_key
        self.logs = AuthorLogs(self.disk, NETWORK)
        self.logs.extend(writer.many(2))
        twin = writer.fork()
        self.here = writer.write(body=[b"k", b"here"])
        self.ordered = [twin.write(body=[b"k", b"there"]), twin.write(body=[b"k", b"more"])]
        self.next = twin.write(body=[b"k", b"next"])
        self.logs.append(self.here)
        self.logs.settle(self.log_key, 3)
        self.logs.freeze(self.ordered[0])
        self.logs.keep_branch(self.ordered[1])
        self.disk.commit()

    def tip_row(self) -> tuple[bytes, bytes]:
        """What the state says of the log."""
        last = self.ordered[-1]
        return TIP_ROWS + self.log_key.to_bytes(), (last.seq + 1).to_bytes(8, "big") + last.id


def _place(story: Forking) -> list[tuple[object, int]]:
    """Put a state in place that consists of the log's tip."""
    key, value = story.tip_row()
    raw = pack([(key, value)])
    total = lthash.changed(lthash.EMPTY, [(key, None, value)])
    part = PartRef(start=b"", hash=hash_bytes(raw))
    story.disk.stage(Space.PART, part.hash, lthash.to_bytes(total) + raw)
    Placing.begin(story.disk, LEDGER, 1, total, [part])
    placing = Placing(story.disk, story.logs, EntryStubs(story.disk, story.logs))
    while placing.slice():
        pass
    return list(placing.finish())


def test_a_snapshot_does_not_lengthen_a_log_by_another_branch() -> None:
    """The ordered branch is here, beside the log: the log ends where it did, and can be read."""
    story = Forking()
    assert _place(story) == []
    story.disk.commit()
    for logs in (story.logs, AuthorLogs(story.disk, NETWORK)):
        entries = [entry.id for entry in logs.entries(story.log_key, 0, 9)]
        assert entries[2:] == [story.here.id]
        last = story.ordered[-1]
        tip = last.seq, last.id

        def leads(entry: Entry, logs: AuthorLogs = logs, tip: tuple[int, bytes] = tip) -> bool:
            return leads_to(story.disk, logs, NETWORK, story.log_key, entry.seq, entry.id, tip)

        assert leads(story.ordered[0])
        assert not leads(story.here)


def test_an_ordering_above_another_branch_does_not_lengthen_the_log() -> None:
    """What follows the ordered branch would stand above an entry that it does not name."""
    story = Forking()
    state = StoredRows(story.disk, LEDGER)
    state.write(*story.tip_row())
    last = story.ordered[-1]
    story.disk.stage(
        Space.TIP, LEDGER + story.log_key.to_bytes() + last.seq.to_bytes(8, "big"), bytes(8)
    )
    entry = story.next
    tip = Tip(author=entry.author, incarnation=bytes(16), seq=entry.seq, id=entry.id)
    summary = Summary(
        version=1, clock=1, time=CREATED_MS, tips=tips_root((tip,)), entries=entry.id, count=1,
        verdicts=bytes(32), state=bytes(32),
    )  # fmt: skip
    header = Header(
        version=1, ledger=LEDGER, epoch=0, view=1, height=1, parent=LEDGER, parent_view=0,
        proposer=0, content=bytes(32),
    )  # fmt: skip
    stored = StoredBlock(block=Block(header, codec.encode(BlockBody(summary=summary, tips=(tip,)))))
    gathering = Gathering(
        disk=story.disk, logs=story.logs, line=[(LEDGER, 0)],
        block_at=lambda _, height: stored if height == 1 else None, own=state.rows, executed=0,
    )  # fmt: skip
    gathering.begin(1)
    with pytest.raises(Forked):
        gathering.lay(LEDGER, [Ordering(height=1, ids=entry.id, owners=bytes(2), refused=())])
