"""``p2pmed.node.lifecycle.news``: a reader of events is told of each transaction once, late ones
too."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest
from toy_ledger import NETWORK, Writer, devices

from p2pmed.errors import Invalid
from p2pmed.ledger.author_log import entry_row_key
from p2pmed.ledger.gaps import EntryStubs
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.stubs import StubReason, make_stub
from p2pmed.node.lifecycle.news import Unread
from p2pmed.storage.memory import MemoryDisk
from p2pmed.world import Space

ENTRIES = Writer(devices(1)[0]).many(20)


class Node:
    """What a reader asks of a node: its logs, and what is awaited in them."""

    def __init__(self) -> None:
        self.disk = MemoryDisk()
        self.logs = AuthorLogs(self.disk, NETWORK)
        self.logs.extend(ENTRIES)
        self.logs.settle(ENTRIES[0].log_key, len(ENTRIES))
        self.gaps = EntryStubs(self.disk, self.logs)
        self.replica: Any = SimpleNamespace(logs=self.logs, gaps=self.gaps)

    def lack(self, start: int, end: int, why: StubReason = StubReason.AWAITED) -> None:
        for entry in ENTRIES[start:end]:
            self.disk.stage(Space.ENTRY, entry_row_key(0, entry.seq), make_stub(entry.id, why))
            self.logs.forget(entry.id)
        self.gaps.open_hole(ENTRIES[0].log_key, start, end)


def told(reader: Unread) -> list[int]:
    return [entry.seq for entry in reader]


def test_what_a_snapshot_left_out_is_told_when_it_has_come() -> None:
    """Later entries are told at once, late ones when they are here, each once; so after a restart
    from the cursor, and to listeners from now on.
    """
    node = Node()
    node.lack(3, 12)
    node.lack(14, 16, StubReason.PRUNED)
    reader = Unread(node.replica, Unread(node.replica, None).cursor())
    from_start = Unread(node.replica, b"\x80")
    assert told(from_start) == [0, 1, 2, 12, 13, 16, 17, 18, 19]
    assert told(reader) == []
    for entry in reversed(ENTRIES[8:12]):
        assert node.gaps.fill(entry)
    for each in (reader, from_start):
        each.came(ENTRIES[8:12])
        assert sorted(told(each)) == [8, 9, 10, 11]
        assert told(each) == []
    cursor = from_start.cursor()
    for entry in ENTRIES[3:8]:
        assert node.gaps.fill(entry)
    assert told(Unread(node.replica, cursor)) == [3, 4, 5, 6, 7]
    from_start.came(ENTRIES[3:8])
    assert told(from_start) == [3, 4, 5, 6, 7]
    assert told(Unread(node.replica, from_start.cursor())) == []


def test_bytes_that_are_no_cursor_are_refused() -> None:
    """Half a stretch is none."""
    node = Node()
    whole = Unread(node.replica, None).cursor()
    with pytest.raises(Invalid, match="cursor"):
        Unread(node.replica, b"\x82" + 2 * whole[1:])
