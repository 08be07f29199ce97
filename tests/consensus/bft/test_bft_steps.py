"""Greetings, reads, questions and timers of one seat, step by step on the bench."""

from __future__ import annotations

import pytest
from bench_seat import Bench, F, N, X, of, said, votes
from msgspec.structs import replace

from p2pmed.consensus.bft import news, reads
from p2pmed.consensus.bft.ballots import AHEAD_MAX, SKIP_MAX
from p2pmed.consensus.bft.live import KEPT_VIEWS
from p2pmed.consensus.bft.messages import (
    Body,
    Certificates,
    Decided,
    Hello,
    HelloAnswer,
    NewsRequest,
    Proposal,
    Vote,
    Votes,
    encode_message,
)
from p2pmed.consensus.bft.news import REQUEST_MS
from p2pmed.consensus.bft.pacemaker import DELTA_MS
from p2pmed.consensus.bft.reads import READ_MS
from p2pmed.consensus.interface import (
    Behind,
    Certified,
    Decide,
    Evidence,
    Leave,
    Read,
    ReadAt,
    ReadFailed,
    Recovered,
    Resumed,
    Store,
    ValidatorAlive,
    Work,
    header_digest,
)
from p2pmed.errors import InvariantError, StorageError


def standing(hello, **shown):
    fields = {"voted": 0, "admits": (), "head": (), "yours": ()}
    return HelloAnswer(round=hello.round, **fields | shown)


def restarted(bench, **how):
    """Start the seat again, and return its first question."""
    bench.boot(greeted=False, **how)
    [hello] = said(bench.step(Work()), Hello)
    return hello


def status(bench, *names):
    return tuple(bench.engine.status()[name] for name in names)


def head(bench, block, kind=F):
    return (Decided(block.header, bench.certificate(kind, block)),)


# --- greeting ---------------------------------------------------------------------------------


def test_a_seat_that_has_not_answered_is_asked_again_when_it_is_heard():
    bench = Bench()
    hello = restarted(bench)
    bench.receive(1, standing(hello))
    assert said(bench.step(ValidatorAlive(2)), Hello) == [hello]
    assert said(bench.step(ValidatorAlive(2)), Hello) == [], "not twice at once"
    bench.now += REQUEST_MS
    assert said(bench.step(ValidatorAlive(1)), Hello) == []
    bench.receive(2, standing(Hello(round=hello.round + 1)))
    assert status(bench, "phase", "lacking", "refused") == ("greeting", 1, 1)
    bench.receive(2, standing(hello))
    assert status(bench, "phase", "lacking") == ("voting", 0)


def test_a_forgotten_vote_begins_a_recovery_that_needs_new_answers_and_outlasts_a_restart():
    bench = Bench()
    hello = restarted(bench)
    bench.receive(1, standing(hello))
    effects = bench.receive(2, standing(hello, yours=(bench.signed(0, X, 1, b""),)))
    again = said(effects, Hello)[-1]
    assert again != hello
    assert status(bench, "phase", "lacking") == ("recovering", 3)
    assert said(bench.receive(1, Hello(round=5)), HelloAnswer) == [], "it does not know"
    assert of(bench.step(Read(7)), ReadFailed) == [ReadFailed(7)]
    effects = [each for seat in (1, 2, 3) for each in bench.receive(seat, standing(again))]
    assert (len(of(effects, Recovered)), status(bench, "abstains")) == (1, (2,))
    bench.boot()
    assert status(bench, "abstains") == (2,)
    bench.step(Resumed())
    assert status(bench, "abstains") == (0,)
    bench.boot()
    assert status(bench, "abstains") == (0,)


def test_a_resumed_seat_adopts_the_vote_that_it_forgot():
    bench = Bench()
    hello = restarted(bench, resumed=True)
    effects = bench.receive(1, standing(hello, yours=(bench.signed(0, X, 1, b""),)))
    assert (votes(effects), status(bench, "phase")) == ([(X, 1)], ("greeting",))


@pytest.mark.parametrize("kind", [N, X, F])
def test_a_vote_that_the_seat_remembers_begins_no_recovery(kind):
    bench = Bench()
    bench.application.known[5] = None
    block = bench.block(1, 5)
    bench.propose(block)
    if kind is X:
        bench.vote(1, X, 1)
    else:
        bench.receive(1, Certificates(certificates=(bench.certificate(N, block),)))
    own = bench.signed(0, kind, 1, b"" if kind is X else header_digest(block.header))
    bench.receive(1, standing(restarted(bench), yours=(own,)))
    assert status(bench, "phase") == ("greeting",)


def test_a_hello_is_answered_once_at_a_time_with_the_askers_newest_vote_and_the_head():
    bench = Bench()
    block = bench.decide(1, 5)
    bench.vote(3, X, 2)
    [answer] = said(bench.receive(3, Hello(round=9)), HelloAnswer)
    assert (answer.round, answer.yours) == (9, (bench.signed(3, X, 2, b""),))
    assert [each.header for each in answer.head] == [block.header]
    assert said(bench.receive(3, Hello(round=10)), HelloAnswer) == []


def test_an_answer_counts_only_with_its_proofs_and_they_move_the_seat_on():
    bench = Bench()
    hello, block = restarted(bench), bench.block(3, 5, height=4)
    proof = bench.certificate(X, 1)
    false = replace(proof, view=2)
    other = (Decided(bench.block(3, 6).header, bench.certificate(F, block)),)
    for shown in ({"admits": (false,)}, {"head": other}):
        bench.receive(1, standing(hello, **shown))
    assert status(bench, "refused", "lacking") == (2, 2)
    bench.receive(1, standing(hello, admits=(proof,)))
    assert status(bench, "view", "lacking") == (2, 1)
    assert of(bench.receive(2, standing(hello, head=head(bench, block))), Behind) == [Behind(4, 2)]


# --- reads ------------------------------------------------------------------------------------


def test_a_read_takes_the_highest_head_of_a_quorum_and_later_reads_share_the_next_round():
    bench = Bench()
    block = bench.block(1, 5)
    [first] = said(bench.step(Read(1)), Hello)
    assert bench.step(Read(2)) == bench.step(Read(3)) == []
    assert of(bench.receive(1, standing(first, head=head(bench, block, N))), ReadAt) == []
    effects = bench.receive(2, standing(first))
    [second] = said(effects, Hello)
    assert of(effects, ReadAt) == [ReadAt(1, 1)]
    assert of(bench.receive(3, standing(first)), ReadAt) == [], "an answer to the round before"
    assert of(bench.receive(1, standing(second)), ReadAt) == []
    assert of(bench.receive(2, standing(second)), ReadAt) == [ReadAt(2, 0), ReadAt(3, 0)]


def test_a_read_does_not_miss_a_block_that_the_seat_voted_to_finalize():
    bench = Bench()
    bench.application.known[5] = None
    bench.propose(block := bench.block(1, 5))
    bench.receive(1, Certificates(certificates=(bench.certificate(N, block),)))
    [hello] = said(bench.step(Read(1)), Hello)
    bench.receive(1, standing(hello))
    assert of(bench.receive(2, standing(hello)), ReadAt) == [ReadAt(1, 1)]


def test_a_recovered_seat_names_the_head_that_it_was_told():
    bench = Bench()
    hello, told = restarted(bench, amnesic=True), head(bench, bench.block(1, 5), N)
    for seat in (1, 2, 3):
        bench.receive(seat, standing(hello, head=told))
    assert [each.head for each in said(bench.receive(1, Hello(round=1)), HelloAnswer)] == [told]


def test_a_read_without_a_quorum_is_asked_again_and_then_fails(monkeypatch):
    monkeypatch.setattr(reads, "READS_MAX", 1)
    bench = Bench()
    [hello] = said(bench.step(Read(1)), Hello)
    assert bench.step(Read(2)) == [ReadFailed(2)]
    assert said(bench.pass_time(REQUEST_MS, hear=False), Hello) == [hello]
    assert of(bench.pass_time(READ_MS - REQUEST_MS - 1, hear=False), ReadFailed) == []
    assert of(bench.pass_time(1, hear=False), ReadFailed) == [ReadFailed(1)]
    assert bench.engine.deadline is None


def test_a_lone_seat_reads_at_once():
    bench = Bench(seats=1)
    bench.work(7)
    assert bench.step(Read(1)) == [ReadAt(1, 1)]


# --- votes and questions ----------------------------------------------------------------------


def test_a_leader_that_leaves_gives_up_its_view_and_another_seat_does_not():
    assert [votes(Bench(seat=seat).step(Leave())) for seat in (1, 2)] == [[(X, 1)], []]


def test_several_votes_in_one_message_all_count():
    bench = Bench()
    for seat in (1, 2, 3):
        bench.receive(seat, Votes(votes=tuple(bench.signed(seat, X, v, b"") for v in (1, 2))))
    assert status(bench, "view") == (3,)


def test_a_seat_never_signs_in_a_decided_view():
    bench = Bench()
    bench.decide(1, 5)
    with pytest.raises(InvariantError):
        bench.engine._ballots.cast(X, 1, b"")


def test_a_certificate_exposes_a_seat_that_voted_otherwise_here():
    bench = Bench()
    bench.vote(2, N, bench.block(1, 5))
    proof = Certificates(certificates=(bench.certificate(N, bench.block(1, 6)),))
    assert [each.seat for each in of(bench.receive(1, proof), Evidence)] == [2]


def test_a_view_that_was_waited_for_in_vain_is_announced_and_proved_to_who_repeats_itself():
    bench = Bench()
    effects = [each for seat in (2, 3, 1) for each in bench.vote(seat, X, 1)]
    assert len(said(effects, Certificates)) == 1
    effects = [each for _ in range(2) for each in bench.vote(2, X, 1)]
    assert [[e.view for e in each.certificates] for each in said(effects, Certificates)] == [[1]]


def test_a_proposal_of_an_old_view_is_corrected_and_one_of_a_later_view_asked_about():
    bench = Bench()
    first = bench.decide(1, 5)
    bench.now += DELTA_MS
    assert len(said(bench.propose(first), Decided)) == 1
    for view in (2 + AHEAD_MAX + 1, 5):
        bench.now += REQUEST_MS
        assert len(said(bench.propose(bench.block(view, 6, parent=first)), NewsRequest)) == 1


def test_the_last_decided_blocks_are_given_to_a_seat_that_asks_but_not_twice_at_once(monkeypatch):
    monkeypatch.setattr(news, "RECENT_BLOCKS_MAX", 1)
    bench = Bench()
    first = bench.decide(1, 5)
    second = bench.decide(2, 6, parent=first)
    ask = NewsRequest(
        floor=2, start=3, blocks=tuple(header_digest(e.header) for e in (first, second))
    )
    assert said(bench.receive(3, ask)) == [Body(block=second)]
    assert said(bench.receive(3, ask)) == []


def test_an_old_decision_moves_nothing_back_and_a_new_one_is_complained_of_once():
    bench = Bench()
    first = bench.decide(1, 5)
    bench.decide(2, 6, parent=first)
    bench.step(Certified(first.header, bench.certificate(F, first)))
    assert bench.receive(3, head(bench, first)[0]) == []
    assert status(bench, "floor", "height", "refused") == (2, 2, 0)
    [far] = head(bench, bench.block(9, 7, height=8))
    assert [of(bench.receive(3, far), Behind) for _ in range(2)] == [[Behind(8, 3)], []]


def test_a_stuck_seat_repeats_the_proof_of_its_view_and_its_votes_and_asks_for_news():
    for proof in (Decided, Certificates):
        bench = Bench()
        if proof is Decided:
            bench.decide(1, 5)
        else:
            bench.receive(1, Certificates(certificates=(bench.certificate(X, 1),)))
        bench.hear_all()
        bench.work(6)
        assert [type(each) for each in said(bench.pass_time(20 * DELTA_MS))[-3:]] == [
            proof,
            Vote,
            NewsRequest,
        ]


def test_a_missing_block_is_asked_for_again_soon():
    bench = Bench()
    bench.hear_all()
    block = bench.block(1, 5)
    bench.receive(1, Certificates(certificates=(bench.certificate(N, block),)))
    asks = said(bench.pass_time(2 * REQUEST_MS), NewsRequest)
    assert {each.blocks for each in asks} == {(header_digest(block.header),)}


def test_votes_in_advance_reach_only_so_far():
    bench = Bench(seats=25)
    bench.now += 10 * DELTA_MS
    for seat in range(9, 25):
        bench.step(ValidatorAlive(seat))
    assert votes(bench.work(5))[: SKIP_MAX + 2] == [(X, view) for view in range(1, SKIP_MAX + 2)]


def test_a_leader_that_was_waited_for_in_vain_counts_again_once_it_votes_for_a_block():
    bench = Bench()
    bench.hear_all()
    bench.work(5)
    bench.pass_time(2 * DELTA_MS)
    pacemaker = bench.engine._pacemaker
    assert pacemaker.silent(1, bench.now)
    bench.vote(1, N, bench.block(2, 5))
    assert not pacemaker.silent(1, bench.now)


def test_a_new_view_has_its_full_time_and_a_decision_ends_the_doubling():
    bench = Bench()
    bench.hear_all()
    bench.work(5)
    bench.pass_time(2 * DELTA_MS)
    bench.receive(2, Certificates(certificates=(bench.certificate(X, 1),)))
    assert status(bench, "delta_ms") == (2 * DELTA_MS,)
    assert (X, 2) not in votes(bench.pass_time(4 * DELTA_MS - 1))
    block = bench.block(2, 5)
    bench.application.apply(block)
    bench.step(Certified(block.header, bench.certificate(F, block)))
    assert status(bench, "delta_ms") == (DELTA_MS,)
    [answer] = said(bench.receive(1, Hello(round=1)), HelloAnswer)
    assert [each.view for each in answer.admits] == [2]


def test_no_view_is_given_up_in_advance_before_the_seat_has_voted_in_its_own():
    """Seat 2 is silent, and leads the next view."""
    bench = Bench()
    bench.now += 10 * DELTA_MS
    for seat in (1, 3):
        bench.step(ValidatorAlive(seat))
    assert votes(bench.work(5)) == []
    assert votes(bench.pass_time(2 * DELTA_MS, hear=False)) == [(X, 1), (X, 2)]


# --- what is kept -----------------------------------------------------------------------------


def kept_views(bench):
    live, ballots = bench.engine._live, bench.engine._ballots
    tables = (live.proposals, live.early, ballots._mine, ballots._tallies, ballots.to_finalize)
    return [[*each] for each in tables]


def test_a_finalized_view_far_ahead_puts_all_that_is_old_out_of_memory():
    bench = Bench()
    bench.application.known[5] = None
    bench.propose(first := bench.block(1, 5))
    bench.propose(second := bench.block(2, 6, parent=first))
    bench.receive(1, Certificates(certificates=(bench.certificate(N, bench.block(3, 7)),)))
    assert all(kept_views(bench))
    far = bench.block(KEPT_VIEWS + 9, 8, parent=second)
    bench.receive(1, Certificates(certificates=(bench.certificate(F, far),)))
    assert all(view > 9 for each in kept_views(bench) for view in each)
    verified = bench.verified
    bench.receive(1, Certificates(certificates=(bench.certificate(X, 4),)))
    assert bench.verified == verified, "a view that is out of reach costs no signature"


def test_each_row_is_stored_once_and_those_of_decided_views_go_after_a_restart():
    bench = Bench()
    first = bench.decide(1, 5)
    keys = [each.key for store in of(bench.effects, Store) for each in store.records]
    assert len(keys) == len({*keys})
    bench.boot()
    bench.application.known[6] = None
    bench.propose(bench.block(2, 6, parent=first))
    assert {int.from_bytes(key[1:9]) for key in bench.rows} == {2}


@pytest.mark.parametrize("kind", [b"v", b"a"])
def test_a_row_that_holds_another_message_stops_the_node(kind):
    with pytest.raises(StorageError, match="cannot be read"):
        Bench(rows={kind + (1).to_bytes(8): encode_message(Hello(round=1))})


def test_a_seat_that_still_greets_votes_to_finalize_once_it_may():
    bench = Bench()
    hello = restarted(bench)
    bench.application.known[5] = None
    bench.propose(block := bench.block(1, 5))
    assert votes(bench.receive(1, Certificates(certificates=(bench.certificate(N, block),)))) == []
    bench.receive(1, standing(hello))
    assert (F, 1) in votes(bench.receive(2, standing(hello)))


def test_a_leader_builds_on_no_view_whose_end_it_cannot_prove():
    """View 1 is notarized, but its block is not here."""
    bench = Bench(seat=2)
    bench.application.known[6] = None
    effects = bench.receive(
        1, Certificates(certificates=(bench.certificate(N, bench.block(1, 5)),))
    )
    assert (status(bench, "view"), said(effects, Proposal)) == ((2,), [])


def test_a_block_that_skips_a_view_without_proof_gets_no_vote():
    bench = Bench()
    bench.application.known[6] = None
    bench.receive(1, Certificates(certificates=(bench.certificate(N, bench.block(1, 5)),)))
    assert votes(bench.propose(bench.block(2, 6))) == []


def test_a_finalized_block_of_a_wrong_height_is_never_handed_out():
    bench = Bench()
    bench.application.known[5] = None
    block = bench.block(1, 5, height=2)
    bench.receive(1, Certificates(certificates=(bench.certificate(F, block),)))
    assert of(bench.receive(1, Body(block=block)), Decide) == []


def test_a_body_that_comes_brings_the_question_for_its_parent():
    bench = Bench()
    first = bench.block(1, 5)
    second = bench.block(2, 6, parent=first)
    bench.receive(1, Certificates(certificates=(bench.certificate(N, second),)))
    bench.receive(1, Body(block=second))
    assert [*bench.engine._live.bodiless] == [header_digest(first.header)]


def test_a_seat_that_was_caught_lying_is_accused_once():
    bench = Bench()
    blocks = [bench.block(1, item) for item in (5, 6, 7)]
    effects = [each for block in blocks for each in bench.vote(2, N, block)]
    effects += bench.receive(1, Certificates(certificates=(bench.certificate(N, blocks[2]),)))
    assert len(of(effects, Evidence)) == 1
    assert 2 not in bench.engine._ballots._tallies[1].votes(N, header_digest(blocks[2].header))


def test_a_leader_votes_for_its_own_block_and_shows_what_admits_it():
    bench = Bench(seat=2)
    first = bench.block(1, 5)
    bench.application.apply(first)
    bench.step(Certified(first.header, proof := bench.certificate(F, first)))
    effects = bench.work(6)
    assert [each.justification for each in said(effects, Proposal)] == [(proof,)]
    assert votes(effects) == [(N, 2)]


def test_a_decision_is_handed_out_with_the_certificates_of_its_way():
    bench = Bench()
    bench.receive(1, Certificates(certificates=(bench.certificate(X, 1),)))
    bench.decide(2, 5)
    [decided] = of(bench.effects, Decide)
    assert [(each.kind, each.view) for each in decided.way] == [(X, 1), (N, 2)]
    [answer] = said(bench.receive(1, Hello(round=1)), HelloAnswer)
    assert [each.view for each in answer.admits] == [2]
    assert (bench.engine._live.valid, bench.engine._ballots.durable) == ({}, {})


def test_the_next_leader_announces_a_notarization_unless_all_is_well():
    def announced(seat, is_well):
        bench = Bench(seat=seat)
        for other in (0, 1, 2, 3) if is_well else (1, 3):
            if other != seat:
                bench.step(ValidatorAlive(other))
        bench.application.known[5] = None
        bench.propose(block := bench.block(1, 5))
        return bool(said(bench.vote(1, N, block) + bench.vote(3, N, block), Certificates))

    assert [announced(2, False), announced(2, True), announced(0, False)] == [True, False, False]


def test_questions_go_to_seats_that_were_heard_lately():
    bench = Bench()
    bench.step(ValidatorAlive(1))
    bench.now += 10 * DELTA_MS
    bench.step(ValidatorAlive(2))
    assert bench.engine._pacemaker.speakers(bench.now) == [2]


def test_a_lower_claim_takes_nothing_back_and_an_unconnected_block_is_complained_of():
    bench = Bench()
    for view, height in ((9, 8), (5, 4)):
        bench.now += DELTA_MS
        effects = bench.receive(3, head(bench, bench.block(view, 7, height=height))[0])
    assert of(effects, Behind) == [Behind(8, 3)]
    bench = Bench()
    bench.receive(1, Certificates(certificates=(bench.certificate(F, bench.block(1, 5)),)))
    bench.pass_time(6 * DELTA_MS)
    assert Behind(1, None) in bench.effects


def test_a_block_whose_bodies_are_missing_is_not_executed_again_at_each_message():
    bench, checked = Bench(), []
    check = bench.application.check
    bench.application.check = lambda block: checked.append(block) or check(block)
    bench.propose(bench.block(1, 5))
    bench.vote(1, X, 3)
    bench.receive(1, Certificates(certificates=(bench.certificate(X, 4),)))
    assert len(checked) == 1


def test_a_vote_in_advance_does_not_move_the_view_after_a_restart():
    bench = Bench()
    bench.now += 10 * DELTA_MS
    for seat in (1, 3):
        bench.step(ValidatorAlive(seat))
    bench.work(5)
    bench.pass_time(2 * DELTA_MS, hear=False)
    bench.boot()
    assert (status(bench, "view"), bench.engine._live.proposals) == ((1,), {})


@pytest.mark.promise("threats.md", "an invalid block with a valid certificate")
def test_a_finalized_block_is_handed_out_only_once_it_is_executed():
    bench = Bench()
    block = bench.block(1, 5)
    bench.receive(1, Certificates(certificates=(bench.certificate(F, block),)))
    assert of(bench.receive(1, Body(block=block)), Decide) == []
    assert len(of(bench.work(5), Decide)) == 1
