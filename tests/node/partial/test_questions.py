"""How a question travels to the county, and which answers a village takes."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from p2pmed.errors import DecodeError
from p2pmed.kinds.shown_things import Thing
from p2pmed.replica.county_sync.questions import question_carrier, signed_answers
from p2pmed.replica.county_sync.questions.kept_answers import slot_of
from p2pmed.replica.county_sync.questions.question_carrier import (
    RETRY_MS,
    TRIES,
    AnswerPiece,
    QueryCounty,
)
from p2pmed.replica.events import LinkUp
from p2pmed.testing.disk import SimDisk
from p2pmed.wire import codec
from tests.node.partial.simulated_county import PATIENT, RECORD, dropped, sent

OTHER = Thing(subject=b"o" * 16)


def question(county, thing=RECORD):
    """Ask at mu, without the message reaching anybody. Returns its peer and the message."""
    county.mu.core.questions.ask(turn := county.turn(), thing)
    [(peer, ask)] = sent(turn)
    return peer, ask


def served(county, node, peer, ask):
    node.core.questions.serve(turn := county.turn(), peer, ask)
    return sent(turn)


def taken(county, node, peer, piece):
    node.core.questions.take_piece(turn := county.turn(), peer, piece)
    return turn


def with_hospital(county):
    hospital = county.add("hospital", "shan/h")
    county.until(lambda: hospital.key in county.mu.core.links)
    return hospital


def test_an_unanswered_question_goes_to_each_device_in_turn_and_then_waits(county):
    """The county's device comes before a hospital's."""
    hospital, asker = with_hospital(county), county.mu.core.questions
    asked = [question(county)[0]]
    asker.on_deadline(turn := county.turn(RETRY_MS - 1))
    assert (sent(turn), asker.deadline) == ([], county.simulation.now + RETRY_MS)
    for times in range(1, TRIES + 1):
        assert asker.is_flying(slot_of(RECORD))
        asker.on_deadline(turn := county.turn(times * RETRY_MS))
        asked += [peer for peer, _ in sent(turn)]
    assert asked == [county.office.key, hospital.key, county.office.key]
    assert (asker.is_flying(slot_of(RECORD)), asker.deadline) == (False, None)


def test_asking_again_replaces_only_that_question_and_few_fly_at_once(county, monkeypatch):
    monkeypatch.setattr(question_carrier, "FLYING_MAX", 2)
    asker, third = county.mu.core.questions, Thing(subject=b"t" * 16)
    for thing in (RECORD, OTHER, RECORD):
        question(county, thing)
    asker.ask(turn := county.turn(), third)
    assert sent(turn) == []
    assert [asker.is_flying(slot_of(e)) for e in (RECORD, OTHER, third)] == [True, True, False]


def test_a_long_answer_comes_in_pieces_and_only_from_the_device_that_was_asked(county, monkeypatch):
    monkeypatch.setattr(question_carrier, "PIECE_BYTES", 400)
    entry, mu, office = county.publish(county.tam, subject=PATIENT), county.mu, county.office
    pending, pieces = [question(county)], 0
    while pending:
        [(_, piece)] = served(county, office, mu.key, pending[0][1])
        assert taken(county, mu, county.tam.key, piece).effects == []
        assert taken(county, mu, office.key, replace(piece, number=bytes(16))).effects == []
        pending, pieces = sent(taken(county, mu, office.key, piece)), pieces + 1
    assert pieces == -(-piece.size // 400) > 2
    assert mu.core.kept_answers.find(entry.id).raw == entry.raw
    [(_, again)] = served(county, office, mu.key, QueryCounty(piece.number, None, 400, False))
    assert again.size == 0, "the county forgets an answer with its last piece"


def test_a_county_keeps_only_the_newest_half_sent_answers(county, monkeypatch):
    monkeypatch.setattr(question_carrier, "PIECE_BYTES", 100)
    monkeypatch.setattr(question_carrier, "SENDING_MAX", 2)
    asks = [question(county)[1] for _ in range(3)]
    for ask in asks:
        served(county, county.office, county.mu.key, ask)
    rests = [QueryCounty(ask.number, None, 100, False) for ask in asks]
    sizes = [served(county, county.office, county.mu.key, each)[0][1].size for each in rests]
    assert [bool(each) for each in sizes] == [False, True, True]


@pytest.mark.parametrize("data", [b"", b"no answer"])
def test_after_no_answer_or_a_false_one_the_next_device_is_asked(county, data):
    hospital = with_hospital(county)
    peer, ask = question(county)
    turn = taken(county, county.mu, peer, AnswerPiece(ask.number, len(data), 0, data))
    assert [to for to, _ in sent(turn)] == [hospital.key]
    assert dropped(turn) == ([peer] if data else [])


def test_a_whole_answer_ends_the_question(county):
    with_hospital(county)
    peer, ask = question(county)
    [(_, piece)] = served(county, county.office, county.mu.key, ask)
    turn = taken(county, county.mu, peer, piece)
    assert (sent(turn), turn.staged) == ([], True)


def test_when_a_line_goes_its_questions_go_to_the_next_device(county):
    hospital, asker = with_hospital(county), county.mu.core.questions
    question(county)
    asker.peer_down(turn := county.turn(), county.tam.key)
    assert sent(turn) == []
    asker.peer_down(turn := county.turn(), county.office.key)
    assert [peer for peer, _ in sent(turn)] == [hospital.key]


def test_an_answer_that_has_no_room_for_all_transactions_is_asked_for_again(county, monkeypatch):
    entries = [county.publish(county.tam, subject=PATIENT) for _ in range(3)]
    monkeypatch.setattr(signed_answers, "ENTRIES_BYTES_MAX", max(len(each.raw) for each in entries))
    kept = county.ask(county.mu)
    assert (kept.is_answered, {*kept.held}) == (True, {each.id for each in entries})


def test_a_line_that_comes_back_is_asked_only_what_is_still_open(county):
    mu, office = county.mu.core, county.office
    county.ask(county.mu)
    county.ask(county.mu, OTHER)
    mu.kept_answers.note(OTHER, county.mu.clock.wall_ms() + 1)
    mu.kept_answers.note(Thing(subject=b"n" * 16), county.mu.clock.wall_ms() + 2)
    mu.questions.peer_up(turn := county.turn(), LinkUp(county.tam.key, county.tam.identity.chain))
    assert sent(turn) == []
    mu.questions.peer_up(turn := county.turn(), LinkUp(office.key, office.identity.chain))
    assert [ask.question.arguments[0] for _, ask in sent(turn)] == [b"n" * 16, OTHER.subject]


def test_a_village_remembers_that_its_county_answers_by_line_or_by_an_answer(county):
    mu = county.mu
    assert mu.core.questions.has_met_county
    laptop = county.add("clinic", "shan/mu")
    county.keep_apart(laptop, county.office, county.tam)
    county.until(lambda: mu.key in laptop.core.links and laptop.core.watches)
    assert not laptop.core.questions.has_met_county
    assert county.ask(laptop).is_answered
    county.restart(laptop)
    assert laptop.core.questions.has_met_county


def test_a_neighbour_passes_a_question_on_once_and_its_answer_back(county):
    mu, office, laptop = county.mu, county.office.key, b"l" * 32
    _, ask = question(county)
    ask = replace(ask, number=b"n" * 16)
    passed, piece = replace(ask, is_passed_on=True), AnswerPiece(ask.number, 3, 0, b"abc")
    none = AnswerPiece(ask.number, 0, 0, b"")
    assert served(county, mu, laptop, ask) == [(office, passed)]
    assert sent(taken(county, mu, office, piece)) == [(laptop, piece)]
    assert sent(taken(county, mu, laptop, piece)) == []
    assert served(county, mu, laptop, passed) == [(laptop, none)]
    assert served(county, mu, b"s" * 32, ask) == [(b"s" * 32, none)], "another's number"


def test_a_neighbour_says_at_once_that_its_line_to_the_county_is_gone(county, monkeypatch):
    monkeypatch.setattr(question_carrier, "FLYING_MAX", 2)
    hospital, mu = with_hospital(county), county.mu
    _, ask = question(county)
    numbers = [bytes([n]) * 16 for n in range(3)]
    for number in numbers:
        served(county, mu, hospital.key, replace(ask, number=number))
    mu.core.questions.peer_down(turn := county.turn(), county.tam.key)
    assert sent(turn) == []
    mu.core.questions.peer_down(turn := county.turn(), county.office.key)
    pieces = [each for each in sent(turn) if isinstance(each[1], AnswerPiece)]
    assert pieces == [(hospital.key, AnswerPiece(number, 0, 0, b"")) for number in numbers[1:]]


def answer_to(county, signer, **changes):
    """The county's answer to mu's question, changed, and signed by ``signer``."""
    answer = county.office.core.questions.answering.answer(question(county)[1].question)
    core = county.mu.core
    *_, raw = signed_answers.opened(
        answer.signed, answer.chain, signed_answers.DOMAIN, core.identity.network, core.trust
    )
    statement = replace(codec.decode(raw, signed_answers.Statement), **changes)
    signed = signed_answers.sign(signer.identity, signed_answers.DOMAIN, statement)
    return replace(answer, chain=signer.identity.chain, signed=signed)


def test_only_a_countys_signature_makes_an_answer(county):
    take = county.mu.core.questions.take
    with pytest.raises(DecodeError, match="no county signed"):
        take(county.turn(), answer_to(county, county.tam))
    good = answer_to(county, county.office)
    for bad in (
        replace(good, chain=county.tam.identity.chain),
        replace(good, signed=good.signed[:-1] + bytes([good.signed[-1] ^ 1])),
    ):
        with pytest.raises(DecodeError, match="no member signed"):
            take(county.turn(), bad)
    assert take(county.turn(), good).is_answered
    assert take(county.turn(), good) is None, "it is no newer"


def test_an_answer_of_another_ledger_or_question_or_of_a_revoked_device_is_not_taken(county):
    hospital, take = with_hospital(county), county.mu.core.questions.take
    revocation = county.revoke(hospital)
    county.until(lambda: county.mu.core.logs.find(revocation.id))
    county.run(100)
    assert take(county.turn(), answer_to(county, hospital)) is None
    assert take(county.turn(), answer_to(county, county.office, ledger=bytes(32))) is None
    assert take(county.turn(), answer_to(county, county.office, question=bytes(32))) is None
    assert not county.mu.core.kept_answers.kept[slot_of(RECORD)].is_answered


@pytest.mark.promise("threats.md", "a full disk, a failing flush")
def test_a_full_disk_takes_no_question_and_no_answer(county, monkeypatch):
    answer, mu = answer_to(county, county.office), county.mu.core
    monkeypatch.setattr(SimDisk, "low", True, raising=False)
    turn = county.turn()
    assert mu.questions.take(turn, answer) is None
    mu.questions.ask(turn, OTHER)
    assert (turn.effects, turn.staged, [*mu.kept_answers.kept]) == ([], False, [slot_of(RECORD)])
