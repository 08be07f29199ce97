"""The log's sums, a follower's window, offered blocks, and what reaches the disk and the timers."""

from __future__ import annotations

import pytest
from msgspec.structs import replace
from raft_cores import Core, beat, carry, empty, rows_of

from p2pmed.consensus.interface import Behind, Read, ReadAt, ValidatorAlive
from p2pmed.consensus.raft import bounds, replica
from p2pmed.consensus.raft.engine import RaftEngine
from p2pmed.consensus.raft.log import FloorRow, Log, make_slot
from p2pmed.consensus.raft.messages import (
    Append,
    Appended,
    Attest,
    CertificateKnown,
    Confirm,
    Floor,
    Mismatch,
    Offer,
    RequestVote,
)
from p2pmed.consensus.raft.progress import Pace, Progress
from p2pmed.consensus.raft.rows import lost_key
from p2pmed.errors import LocalProtocolError, P2pmedError

ARGUMENTS = ("signer", "application", "rng", "records", "tip", "tip_certificate", "now")


class Unspread:
    """Only seat 1 is known to hold the bodies of a block, and seat 2 runs an older program."""

    spread = large = False

    def is_spread(self, block):
        return self.spread

    def is_held(self, block, seat):
        return seat == 1

    def takes_offers(self, seat):
        return seat == 1

    def is_large(self, block):
        return self.large


def mesh(bodies=None):
    cores = [Core(3, seat, bodies=bodies) for seat in range(3)]
    cores[0].wait(1_000)
    carry(cores)
    return cores


def decide(cores, number):
    for core in reversed(cores):
        core.hear(number)
    carry(cores)
    return cores[0].decided[-1]


def test_a_seat_or_an_epoch_that_cannot_be_is_refused():
    epoch = Core(3).epoch
    with pytest.raises(LocalProtocolError, match="no seat 3"):
        RaftEngine(epoch=epoch, seat=3, **dict.fromkeys(ARGUMENTS))
    twice = replace(epoch, validators=epoch.validators[:1] * 3)
    with pytest.raises(P2pmedError):
        RaftEngine(epoch=twice, seat=0, **dict.fromkeys(ARGUMENTS))


@pytest.mark.parametrize("way", ["cut", "raise_floor", "reset"])
def test_dropped_entries_leave_the_logs_size_and_heights(way):
    block, floor = decide(mesh(), 1).block, FloorRow(1, 0, 0, 0, b"")
    log = Log(floor)
    log.append(make_slot(1, 1, block))
    getattr(log, way)(floor if way == "reset" else 1)
    assert (len(log), log.bytes) == (0, 0)
    log.append(make_slot(log.last_index + 1, 1, None))
    assert log.at_height(1) is None


@pytest.mark.parametrize("setback", ["mismatch", "floor"])
def test_a_followers_window_fills_and_begins_empty_after_a_setback(setback):
    progress = Progress(next=1, heard_at=0, pace=Pace.STREAM)
    for index in range(1, bounds.INFLIGHT_MESSAGES_MAX + 1):
        assert progress.may_send
        progress.sent(index, 10)
    assert not progress.may_send
    if setback == "floor":
        progress.needs_floor()
    else:
        assert progress.mismatched(5, 1)
    progress.confirmed(0)
    assert (progress.may_send, progress.inflight_bytes) == (True, 0)


def test_a_promise_waits_for_a_flush_that_is_under_way():
    follower = Core(3, 1)
    ask = RequestVote(mesh=follower.mesh, term=1, last_index=0, last_term=0, **FORCED)
    follower.wait(900)
    for _ in range(2):
        follower.tell(0, ask)
    assert follower.take() == []
    follower.flush()
    assert [each.granted for each in follower.take()] == [True, True]
    assert follower.engine.deadline == follower.now + 1_000, "a vote begins a new timeout"


FORCED = dict.fromkeys(RequestVote.__struct_fields__[4:], True)


def test_an_offered_block_enters_a_log_only_where_its_bodies_are():
    """The older program gets it once a quorum holds them."""
    leader, follower, older = cores = mesh(bodies := Unspread())
    follower.hear(1)
    leader.hear(1)
    leader.flush()
    assert [(seat, type(each)) for seat, each in leader.out] == [(1, Offer), (1, Attest)]
    (_, offer), _ = leader.out
    told = []
    carry(cores, drop=lambda by, to, each: told.append((by, to, type(each))))
    assert (len(leader.decided), len(follower.decided), older.status["log_last"]) == (1, 1, 2)
    assert [to for _, to, kind in told if kind is CertificateKnown] == [2]
    follower.tell(0, offer)
    assert [each.match for each in follower.take(Appended)] == [2], "it has that entry already"

    bodies.spread = True
    leader.hear(2)
    assert [type(each) for each in leader.take()] == [Append, Append]


def test_an_offer_after_a_gap_is_refused_and_one_of_an_earlier_term_forgotten():
    leader, follower, _ = mesh(Unspread())
    leader.hear(1)
    [offer] = leader.take(Offer)
    follower.tell(0, replace(offer, prev_index=5))
    assert [each.prev_index for each in follower.take(Mismatch)] == [5]
    follower.tell(0, offer)
    follower.tell(2, beat(follower, 2))
    follower.hear(1)
    assert (follower.status["log_last"], follower.status["term"]) == (1, 2)


def test_an_offer_waits_for_its_bodies():
    leader, follower, _ = cores = mesh(Unspread())
    leader.hear(1)
    carry(cores)
    assert follower.status["log_last"] == 1
    follower.hear(1)
    assert follower.status["log_last"] == 2


@pytest.mark.parametrize(("is_large", "blocks"), [(False, 2), (True, 1)])
def test_a_step_builds_no_second_block_after_a_large_one(is_large, blocks):
    leader, *_ = mesh(bodies := Unspread())
    bodies.large = is_large
    leader.hear(*range(6))
    assert leader.status["log_last"] == 1 + blocks


def test_a_floor_that_the_log_holds_commits_up_to_it():
    follower = Core(3, 1, rows=rows_of(1, None, 1, 1))
    floor = Floor(
        mesh=follower.mesh, term=1, index=2, index_term=1, height=0, digest=b"", decided=0
    )
    follower.tell(0, floor)
    assert (follower.status["commit"], [e.match for e in follower.take(Appended)]) == (2, [2])


def test_a_compacted_log_is_the_same_after_a_restart(monkeypatch):
    monkeypatch.setattr(replica, "LOG_KEEP_ENTRIES", 2)
    cores = mesh()
    last = [decide(cores, number) for number in range(8)][-1]
    leader = cores[0]
    status = leader.status
    assert status["log_first"] > 1
    assert len(leader.rows) == 2 + status["log_last"] - status["log_first"] + 1
    again = Core(3, rows=leader.rows, tip=last.block.header, certificate=last.certificate).status
    for name in ("log_first", "log_last", "commit"):
        assert again[name] == status[name]


def test_a_log_that_cannot_be_compacted_yet_goes_on(monkeypatch):
    monkeypatch.setattr(replica, "LOG_KEEP_ENTRIES", 1)
    follower = Core(3, 1)
    follower.tell(0, beat(follower, 1, entries=(empty(1),) * 3))
    assert (follower.status["log_first"], follower.status["log_last"]) == (1, 3)


def test_a_block_decided_elsewhere_commits_its_entry_and_counts_once():
    leader, _, late = cores = mesh()
    for core in reversed(cores):
        core.hear(1)
    carry(cores, drop=lambda by, to, each: to == 2 and not isinstance(each, Append))
    [decided] = leader.decided
    assert (late.status["commit"], late.status["floor"]) == (1, 0)
    for _ in range(2):
        late.certified(decided.block.header, decided.certificate)
    assert (late.status["commit"], late.status["floor"], late.behind) == (2, 1, [])


@pytest.mark.parametrize("by", ["answers", "pings"])
def test_a_leader_stays_while_it_hears_a_quorum_in_any_way(by):
    leader, *_ = mesh()
    answer = Appended(mesh=leader.mesh, term=1, match=1, heartbeat=True, decided=0, attests=())
    for _ in range(60):
        leader.wait(500)
        if by == "answers":
            leader.tell(1, answer)
        else:
            leader.event(ValidatorAlive(1))
    assert leader.status["role"] == "leader"


def test_an_idle_leader_checks_its_quorum_slowly_and_at_once_again_with_work():
    leader, *_ = cores = mesh()
    while not any(each.idle for _, each in leader.out):
        carry(cores)
        leader.wait(100)
    carry(cores)
    assert leader.engine._leadership.quorum_at == leader.now + 10 * bounds.IDLE_HEARTBEAT_MS
    leader.hear(1)
    leader.wait(2_100)
    assert leader.status["role"] != "leader"


def test_a_leader_with_an_undecided_block_never_goes_idle():
    leader, *_ = mesh()
    leader.hear(1)
    leader.flush()
    answer = Appended(mesh=leader.mesh, term=1, match=2, heartbeat=True, decided=0, attests=())
    for _ in range(40):
        leader.tell(1, answer)
        leader.wait(100)
    assert {each.idle for each in leader.take(Append)} == {False}


def test_a_confirmation_frees_the_window_up_to_its_index():
    progress = Progress(next=1, heard_at=0, pace=Pace.STREAM)
    for index in (1, 2, 3):
        progress.sent(index, 10)
    progress.confirmed(2)
    assert progress.inflight_bytes == 10


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_follower_that_stays_below_the_leaders_decided_height_asks_for_blocks(is_lost):
    follower = Core(3, 1, rows={lost_key(0): b"\x01"} if is_lost else None)
    for decided, wanted in ((0, []), (0, []), (3, []), (3, [Behind(3, 0)])):
        follower.tell(0, beat(follower, 1, decided=decided))
        assert follower.behind == wanted
        follower.now += bounds.BEHIND_MS


def test_a_log_is_compacted_only_at_twice_its_limit_and_only_with_another_write(monkeypatch):
    monkeypatch.setattr(replica, "LOG_KEEP_ENTRIES", 2)
    follower = Core(3, 1)

    def first_after(index, *entries):
        fields = {"prev_index": index, "prev_term": min(index, 1), "commit": index}
        follower.tell(0, beat(follower, 1, entries=entries, **fields))
        follower.flush()
        return follower.status["log_first"]

    assert [first_after(index, empty(1)) for index in range(3)] == [1, 1, 1]
    monkeypatch.setattr(replica, "LOG_KEEP_ENTRIES", 1)
    assert [first_after(3), first_after(3, empty(1))] == [1, 4]


def test_a_read_is_asked_for_in_one_round_only():
    leader, follower, _ = cores = mesh()
    for core in (leader, follower):
        told = []
        core.event(Read(1))
        core.event(Read(2))
        carry(cores, drop=lambda by, to, each, told=told: told.append((to, type(each))))
        assert [each.token for each in core.effects if isinstance(each, ReadAt)] == [1, 2]
        assert told.count((2, Confirm)) == 2


def test_a_read_does_not_miss_a_block_that_is_committed_and_not_decided():
    leader, *_ = cores = mesh()
    leader.hear(1)
    carry(cores)
    leader.event(Read(1))
    carry(cores)
    assert (leader.decided, [e for e in leader.effects if isinstance(e, ReadAt)]) == (
        [],
        [ReadAt(1, 1)],
    )


def test_a_member_that_holds_the_block_that_it_signed_has_forgotten_nothing():
    leader, *_ = cores = mesh()
    decided = decide(cores, 1)
    assert decided.certificate.signers & 1
    again = Core(3, rows=leader.rows, tip=decided.block.header, certificate=decided.certificate)
    assert again.status["trouble"] == ""
