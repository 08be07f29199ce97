"""The table of what is here, and the mirrors of what is there."""

from __future__ import annotations

import hashlib
import random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from p2pmed.gossip.frontier import FOREIGN_LOGS_MAX, LogTable, PeerFrontier
from p2pmed.gossip.messages import BUCKET_PREFIX_BYTES
from p2pmed.ledger.transaction import LogKey

LANES = [LogKey(random.Random(n).randbytes(32), bytes([n]) * 16) for n in range(40)]
LANES += [LogKey(LANES[0].author, bytes([n]) * 16) for n in range(100, 105)]

marks = st.lists(st.tuples(st.sampled_from(LANES), st.integers(1, 2**53)), max_size=60)


def settled(table: LogTable, mirrors: list[PeerFrontier], log_key: LogKey, end: int) -> None:
    """What anti-entropy does when ``log_key`` grew."""
    known = log_key in table.numbers
    table.grow(log_key, end)
    if not known:
        for mirror in mirrors:
            mirror.settle(log_key)


def by_the_page(found: dict[LogKey, int]) -> bytes:
    """The digest as spec/gossip.md words it, with hashlib alone."""
    buckets = []
    for number in range(256):
        rows = sorted(
            log_key.to_bytes() + end.to_bytes(8, "big")
            for log_key, end in found.items()
            if log_key.author[0] == number
        )
        person = b"p2pmed lanes"
        buckets.append(hashlib.blake2b(b"".join(rows), digest_size=32, person=person).digest())
    return hashlib.blake2b(b"".join(buckets), digest_size=32, person=b"p2pmed frontier").digest()


@given(marks)
@settings(max_examples=60, deadline=None)
def test_the_digest_is_that_of_the_page_whatever_the_history(history) -> None:
    """Caches never show: after any growth the digest is the one computed from scratch."""
    table, truth = LogTable([]), {}
    for log_key, end in history:
        table.digest()
        table.grow(log_key, end)
        truth[log_key] = max(truth.get(log_key, 0), end)
        assert table.get(log_key) == truth[log_key]
    assert table.digest() == by_the_page(truth) == LogTable(truth.items()).digest()
    assert len(table) == len(truth)


@given(marks, marks, st.randoms(use_true_random=False))
@settings(max_examples=60, deadline=None)
def test_a_mirror_hashes_like_the_table_it_mirrors(ours, theirs, dice) -> None:
    """Whatever is ours or foreign, and in whatever order both become known."""
    table = LogTable([])
    mirror, truth = PeerFrontier(table), {}
    todo = [(settled, each) for each in ours] + [(None, each) for each in theirs]
    dice.shuffle(todo)
    for act, (log_key, end) in todo:
        if act:
            settled(table, [mirror], log_key, end)
        else:
            mirror.put(log_key, end)
            truth[log_key] = end
        assert mirror.get(log_key) == truth.get(log_key, 0)
        assert mirror.digest() == LogTable(truth.items()).digest()
        assert mirror.alike == (
            truth.keys() == {log_key for log_key in LANES if table.get(log_key)}
        )
    assert mirror.foreign() == sorted(log_key for log_key in truth if log_key not in table.numbers)


@given(marks, marks)
@settings(max_examples=60, deadline=None)
def test_adopting_equal_buckets_makes_a_mirror_exact(ours, theirs) -> None:
    """Pages of what differs, plus our own snapshot of what does not, are all there is."""
    table, other = LogTable([]), LogTable([])
    for log_key, end in ours:
        table.grow(log_key, end)
    for log_key, end in [*ours[: len(ours) // 2], *theirs]:
        other.grow(log_key, end)
    mirror, after = PeerFrontier(table), b""
    snapshot = table.snapshot()
    while True:
        page, more, same = other.page(table.prefixes(), after, 7)
        for log_key, end in page:
            mirror.put(log_key, end)
        mirror.adopt(snapshot, same)
        if not more:
            break
        after = page[-1][0].to_bytes()
    assert mirror.digest() == other.digest()


def test_a_snapshot_does_not_credit_what_grew_since() -> None:
    """What we wrote after asking was not part of the question: a mirror never knows too much."""
    table = LogTable([(LANES[0], 5)])
    mirror, snapshot = PeerFrontier(table), table.snapshot()
    settled(table, [mirror], LANES[0], 9)
    settled(table, [mirror], LANES[1], 3)
    assert mirror.adopt(snapshot, None) == [(LANES[0], 5)]
    assert (mirror.get(LANES[0]), mirror.get(LANES[1])) == (5, 0)
    mirror.put(LANES[0], 7)
    assert mirror.adopt(snapshot, None) == []
    assert mirror.get(LANES[0]) == 7


def test_pages_come_in_the_order_of_lanes_and_end() -> None:
    """Any page size lists every lane once."""
    table = LogTable((log_key, 1) for log_key in LANES)
    for size in (1, 3, len(LANES) - 1, len(LANES), 1_000):
        seen, after, more = [], b"", True
        while more:
            page, more, same = table.page(b"", after, size)
            assert len(page) <= size
            assert same == bytes(32)
            seen += [log_key for log_key, _ in page]
            after = page[-1][0].to_bytes()
        assert seen == sorted(LANES)


def test_equal_tables_have_an_empty_page() -> None:
    """All 256 buckets are as expected, and one bent prefix is not."""
    table = LogTable((log_key, 1) for log_key in LANES)
    assert table.page(table.prefixes(), b"", 10) == ([], False, b"\xff" * 32)
    bent = bytearray(table.prefixes())
    bent[LANES[3].author[0] * BUCKET_PREFIX_BYTES] ^= 1
    page, more, _ = table.page(bytes(bent), b"", 10)
    assert LANES[3] in [log_key for log_key, _ in page]
    assert not more


@pytest.mark.promise("threats.md", "claims, lists and pages")
def test_room_for_foreign_lanes_is_named_and_comes_back() -> None:
    """A peer fills its own room only, and a lane that becomes ours frees a place."""
    table = LogTable([])
    mirror = PeerFrontier(table)
    foreign = [LogKey(n.to_bytes(32, "big"), bytes(16)) for n in range(FOREIGN_LOGS_MAX + 1)]
    assert [mirror.put(log_key, 1) for log_key in foreign].count(False) == 1
    assert mirror.full
    assert mirror.put(foreign[0], 9)
    settled(table, [mirror], foreign[0], 2)
    assert not mirror.full
    assert mirror.get(foreign[0]) == 9
    assert mirror.put(foreign[-1], 1)
    assert mirror.put(foreign[1], 0)
    assert not mirror.full
