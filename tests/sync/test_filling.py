"""Entries that are missing here are asked for until none is."""

from __future__ import annotations

import pytest
from toy_ledger import NETWORK, Writer, devices

from p2pmed.engine import Instant
from p2pmed.ledger.author_log import entry_row_key
from p2pmed.ledger.gaps import EntryStubs
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.stubs import StubReason, make_stub
from p2pmed.ledger.transaction import Entry
from p2pmed.replica.transfer.entry_fetcher import Filling
from p2pmed.replica.transfer.snapshot_server import Bodies, BodyRequest, Giving
from p2pmed.storage.memory import MemoryDisk
from p2pmed.values import replace
from p2pmed.wire import cose
from p2pmed.world import Space

PEER, OTHER = b"p" * 32, b"o" * 32


def logs_of(entries: list[Entry]) -> tuple[MemoryDisk, AuthorLogs]:
    disk = MemoryDisk()
    logs = AuthorLogs(disk, NETWORK)
    for entry in entries:
        logs.append(entry)
    logs.settle(entries[0].log_key, len(entries))
    return disk, logs


class Loser:
    """A node that lost entries, and a peer that has them all."""

    def __init__(self) -> None:
        self.entries = Writer(devices(1)[0]).many(40)
        self.giving = Giving(disk=MemoryDisk(), logs=logs_of(self.entries)[1], home=lambda: None)
        self.disk, self.logs = logs_of(self.entries)
        self.gaps = EntryStubs(self.disk, self.logs)
        self.filling = Filling(self.gaps, NETWORK, cose.verify)
        log_key = self.logs.author_log(self.entries[0].log_key)
        assert log_key is not None
        self.log_key = log_key

    def lose(self, seq: int) -> None:
        name = self.entries[seq].id
        place = entry_row_key(self.log_key.number, seq)
        self.disk.stage(Space.ENTRY, place, make_stub(name, StubReason.AWAITED))
        self.logs.forget(name)
        self.gaps.open_hole(self.log_key.key, seq, seq + 1)
        self.filling.wake(Instant(0))

    def fill(self, peer: bytes, asked: tuple[bytes, BodyRequest] | None) -> None:
        """Let ``peer`` answer whatever it is asked, ``asked`` first."""
        for now in range(1, 20):
            if asked is not None:
                answer = self.giving.answer(asked[1], Instant(now))
                assert isinstance(answer, Bodies)
                self.filling.hear(peer, answer, Instant(now), lambda entry: entry)
            asked = self.filling.turn(Instant(now))

    def has(self, seq: int) -> bool:
        return self.logs.entry(self.log_key.key, seq) is not None


def test_a_hole_that_opens_while_another_is_filled_is_filled_too() -> None:
    """Bits rot here and there: what is found later must not be taken for looked through."""
    node = Loser()
    node.filling.up(PEER, Instant(0))
    node.lose(10)
    asked = node.filling.turn(Instant(0))
    node.lose(30)  # before the answer
    node.fill(PEER, asked)
    assert node.has(10)
    assert node.has(30)
    assert not node.gaps.holes


@pytest.mark.promise("threats.md", "a record that is called pruned")
def test_what_a_peer_was_asked_for_when_its_channel_was_cut_is_asked_of_the_next() -> None:
    """Else the log would count as looked through, and the entry would lack for ever."""
    node = Loser()
    node.filling.up(PEER, Instant(0))
    node.lose(10)
    assert node.filling.turn(Instant(0)) is not None
    node.filling.up(OTHER, Instant(0))
    node.filling.down(PEER, Instant(0))
    node.fill(OTHER, node.filling.turn(Instant(0)))
    assert node.has(10)
    assert not node.gaps.holes


@pytest.mark.promise("threats.md", "a record that is called pruned")
@pytest.mark.promise("threats.md", "torn, edited, repeated")
def test_only_the_signed_entry_with_the_stub_s_id_fills_a_hole() -> None:
    """Neither another entry of its author at that place, nor its own bytes falsely signed."""
    node = Loser()
    node.lose(10)
    true = node.entries[10]
    assert not node.gaps.fill(replace(true, id=bytes(32)))
    for raw, fills in ((true.raw.replace(true.signature, bytes(64)), False), (true.raw, True)):
        node.filling.take([raw], lambda entry: entry)
        assert node.has(10) == fills


@pytest.mark.parametrize("is_old", [False, True])
@pytest.mark.promise("threats.md", "a record that is called pruned")
def test_what_one_peer_calls_pruned_is_asked_of_the_next(is_old: bool) -> None:
    """Also if it is old enough for that to be true."""
    node, hider = Loser(), Loser()
    node.filling = Filling(node.gaps, NETWORK, cose.verify, lambda log_key, seq: is_old)
    node.lose(10)
    hider.lose(10)
    giving = {PEER: Giving(disk=hider.disk, logs=hider.logs, home=lambda: None), OTHER: node.giving}
    for peer in giving:
        node.filling.up(peer, Instant(0))
    order = []
    for now in map(Instant, range(20)):
        if asked := node.filling.turn(now):
            peer, ask = asked
            order.append(peer)
            answer = giving[peer].answer(ask, now)
            assert isinstance(answer, Bodies)
            node.filling.hear(peer, answer, now, lambda entry: entry)
    assert order == [PEER, OTHER]
    assert node.has(10)
