"""Places mean the lanes that their teller means, or nothing."""

from __future__ import annotations

import random
from collections.abc import Sequence

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from p2pmed.gossip.frontier import LogTable
from p2pmed.gossip.messages import GROUP_LOGS, PAGE_LOGS_MAX, HaveAt, RequestEnds
from p2pmed.gossip.places import (
    LOG_SETS_MAX,
    Places,
    answer,
    group_names,
    groups_of,
    logs_meant,
    named,
)
from p2pmed.ledger.transaction import LogKey
from p2pmed.values import replace

LANES = [LogKey(random.Random(n).randbytes(32), bytes(16)) for n in range(120)]
LANES += [LogKey(LANES[0].author, bytes([n]) * 16) for n in range(1, 6)]

some = st.lists(st.sampled_from(LANES), unique=True, max_size=len(LANES))


def table_of(author_logs: Sequence[LogKey], end: int = 1) -> LogTable:
    return LogTable((log_key, end) for log_key in author_logs)


@given(some, st.data())
@settings(max_examples=100, deadline=None)
def test_growth_told_by_places_is_what_names_would_tell(author_logs, data) -> None:
    """Both sides got the same lanes in another order, and the receiver may have got more since."""
    grown = data.draw(st.lists(st.sampled_from(author_logs), unique=True)) if author_logs else []
    told = [(log_key, 5 + n) for n, log_key in enumerate(grown)]
    later = [log_key for log_key in LANES if log_key not in author_logs][
        : data.draw(st.integers(0, 15))
    ]
    receiver = Places(table_of([*data.draw(st.permutations(author_logs)), *later]))
    heard = [
        mark for have in Places(table_of(author_logs)).told(told) for mark in receiver.heard(have)
    ]
    assert sorted(heard) == sorted(told)
    assert (
        sorted((m.log_key, m.next_seq) for have in named(told) for m in have.author_logs) == heard
    )


@given(some, some)
@settings(max_examples=100, deadline=None)
def test_places_in_a_set_that_was_never_ours_mean_nothing(author_logs, others) -> None:
    """A mirror may know too little, never too much: growth of another lane is never believed."""
    if not others or set(others) <= set(author_logs):
        return
    (have,) = Places(table_of(others)).told([(others[0], 9)])
    assert Places(table_of(author_logs)).heard(have) == []


def test_what_was_long_ago_is_forgotten_and_room_is_bounded() -> None:
    """As many sets are remembered as may come before a peer hears of the first."""
    table = table_of(LANES[:40])
    places, told = Places(table), Places(table_of(LANES[:40])).told([(LANES[0], 9)])
    for log_key in LANES[40 : 40 + LOG_SETS_MAX - 1]:
        table.grow(log_key, 1)
    assert places.heard(told[0]) == [(LANES[0], 9)]
    table.grow(LANES[100], 1)
    assert places.heard(told[0]) == []
    assert len(places) <= LOG_SETS_MAX


def test_places_beyond_the_last_lane_are_a_fault() -> None:
    """No honest peer names a set and a place that it does not have."""
    places = Places(table_of(LANES[:3]))
    (good,) = places.told([(max(LANES[:3]), 9)])
    assert good.skips == (2,)
    assert places.heard(replace(good, skips=(3,))) is None
    assert places.heard(replace(good, skips=(2, 0), ends=(9, 9))) is None
    assert places.heard(replace(good, ends=())) is None


@given(some, some, st.randoms(use_true_random=False))
@settings(max_examples=100, deadline=None)
def test_an_answer_by_places_is_the_whole_table(author_logs, others, dice) -> None:
    """Whichever lanes each side knows, the asker ends up with exactly what the other holds."""
    asker = table_of(author_logs)
    truth = {log_key: dice.randint(1, 2**53) for log_key in others}
    other = LogTable(truth.items())
    groups = groups_of(len(author_logs))
    told = answer(other, other, RequestEnds(7, b"".join(group_names(asker, groups))))
    assert told is not None
    known = dict(zip(logs_meant(sorted(author_logs), told), told.ends, strict=True))
    assert not known.keys() & {each.log_key for each in told.author_logs}
    assert known | {each.log_key: each.next_seq for each in told.author_logs} == truth
    if set(author_logs) == set(others):
        assert not told.author_logs


@pytest.mark.parametrize(
    ("count", "groups"), [(0, 1), (32, 1), (33, 2), (64, 2), (65, 4), (1_000, 32), (1_024, 32)]
)
def test_groups_are_a_power_of_two(count: int, groups: int) -> None:
    """So that each is a run of buckets; the largest table has as many as a question holds."""
    assert groups_of(count) == groups
    assert groups * GROUP_LOGS >= count


def test_what_does_not_fit_one_answer_is_none() -> None:
    """It then comes in pages."""
    author_logs = [
        LogKey(random.Random(n).randbytes(32), bytes(16)) for n in range(PAGE_LOGS_MAX + 1)
    ]
    for count, fits in ((PAGE_LOGS_MAX, True), (PAGE_LOGS_MAX + 1, False)):
        table = table_of(author_logs[:count])
        assert (answer(table, table, RequestEnds(1, bytes(16))) is not None) == fits


def test_no_growth_is_no_message() -> None:
    """A peer that wants nothing of what grew is told nothing."""
    assert Places(table_of(LANES)).told([]) == named([]) == []
    assert isinstance(Places(table_of(LANES)).told([(LANES[0], 2)])[0], HaveAt)
