"""A village asks for the entries of an insurer's accounts log that name it, and copies them."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from p2pmed.ledger.author_log import is_accounts_log
from p2pmed.medical.insurance.scheme.rules import SETTLEMENT_TABLE, SchemeSettle
from p2pmed.replica.county_sync.whole_logs import extracts
from p2pmed.replica.county_sync.whole_logs.extracts import (
    AGAIN_MS,
    REQUEST_MS,
    ExtractClient,
    ExtractRequest,
    Extracts,
    ExtractServer,
)
from p2pmed.testing.own_part import written_by
from tests.node.partial.simulated_county import dropped, sent


def settle(county, insurer, number, place):
    body = SchemeSettle(bytes([number]) * 16, bytes([number]) * 32, 0, b"", b"", b"", to=(place,))
    return county.publish(insurer, body)


def copied(node):
    return sum(each.kind == "scheme.extract" for each in written_by(node))


@pytest.fixture
def insurer(county):
    node = county.add("insurer", "shan/town")
    county.keep_apart(node, county.mu, county.tam)
    county.publish(node)
    return node


def test_a_waiting_village_gets_each_decision_for_its_place_at_once(county, insurer):
    for number in range(2):
        settle(county, insurer, number, "shan/mu")
        assert county.simulation.run_until(lambda n=number: copied(county.mu) > n, 2_000)
    county.run(500)
    assert [len([*SETTLEMENT_TABLE.scan(e.home.chain.state)]) for e in (county.mu, county.tam)] == [
        2,
        0,
    ]
    assert not any(is_accounts_log(log.key) for log in county.mu.core.logs)


def test_an_answer_has_few_extracts_and_a_lost_line_is_not_answered(county, insurer, monkeypatch):
    server, peer = county.office.core.component(ExtractServer), b"p" * 32
    for number in range(3):
        settle(county, insurer, number, "shan/lo")

    def answered():
        server.receive(turn := county.turn(), peer, ExtractRequest("shan/lo", ()))
        return [len(answer.extracts) for _, answer in sent(turn)]

    assert answered() == [3]
    monkeypatch.setattr(extracts, "EXTRACTS_MAX", 2)
    assert answered() == [2]
    monkeypatch.setattr(extracts, "ANSWER_BYTES_MAX", 1)
    assert answered() == [1]
    assert [*county.mu.core.component(ExtractServer).since("shan/lo", {})] == []
    server.receive(turn := county.turn(), peer, ExtractRequest("shan/none", ()))
    server.peer_down(turn, peer)
    assert peer not in server._requests


@pytest.fixture
def unheard(county, insurer):
    """Mu's client, and a decision for mu that the county has not sent."""
    server = county.office.core.component(ExtractServer)
    county.until(lambda: county.mu.core.logs.of_author(insurer.key))
    server.peer_down(county.turn(), county.mu.key)
    settle(county, insurer, 0, "shan/mu")
    [extract] = server.since("shan/mu", {})
    return county.mu.core.component(ExtractClient), extract


def test_an_extract_counts_only_from_a_county_for_this_place_with_its_signature(county, unheard):
    (client, extract), office, now = unheard, county.office.key, county.simulation.now
    client.receive(turn := county.turn(), county.tam.key, Extracts((extract,)))
    client.receive(turn, office, Extracts((replace(extract, place="shan/tam"),)))
    assert (turn.effects, turn.after, client.deadline) == ([], [], now + AGAIN_MS)
    forged = replace(extract, entry=extract.entry[:-1] + bytes([extract.entry[-1] ^ 1]))
    client.receive(turn, office, Extracts((forged,)))
    assert (dropped(turn), turn.after) == ([office], [])
    assert county.mu.core.trust.faults.is_shunned(office, now)


def test_a_drives_extracts_are_copied_once_and_only_for_the_own_place(county, unheard):
    client, extract = unheard
    client.take_all(turn := county.turn(), "shan/tam", [replace(extract, place="shan/tam")])
    assert (turn.after, client.lacking("shan/mu")) == ([], ())
    client.take_all(turn, "shan/mu", [extract, extract])
    assert len(turn.after) == 1


def test_a_village_asks_again_after_a_minute_or_on_a_new_line(county):
    client, office = county.mu.core.component(ExtractClient), county.office.key
    client.peer_down(turn := county.turn(), county.tam.key)
    client.on_deadline(turn)
    assert sent(turn) == []
    client.on_deadline(turn := county.turn(REQUEST_MS))
    client.peer_down(turn, office)
    client.on_deadline(turn)
    assert sent(turn) == [(office, ExtractRequest("shan/mu", ()))] * 2
