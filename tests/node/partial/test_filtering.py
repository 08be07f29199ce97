"""Which peers a village asks to filter, and what a county then tells it."""

from __future__ import annotations

from p2pmed.gossip.messages import Ping
from p2pmed.ledger.author_log import is_anchor_log
from p2pmed.replica.county_sync.scope import is_for_all
from p2pmed.replica.county_sync.whole_logs.filters import OnlyNeeded, OnlyPlace, OnlyPlaceReceived
from p2pmed.replica.events import LinkUp
from p2pmed.replica.transfer.chains import ChainBlocks, ChainRequest
from tests.node.partial.simulated_county import PATIENT, Parcel, sent

PING = Ping(0, bytes(32), 0, 0, 0, ())


def asked_of(county, node, peer, **link):
    node.core.filter_client.peer_down(county.turn(), peer.key)
    up = LinkUp(peer.key, peer.identity.chain, **link)
    node.core.filter_client.peer_up(turn := county.turn(), up)
    return [message for _, message in sent(turn)]


def is_told(county, village, log_key):
    return log_key not in county.office.core.gossip.scopes.untold(village.key)


def test_a_village_asks_counties_and_far_places_to_filter_but_not_its_neighbours(county):
    mu, tam, laptop = county.mu, county.tam, county.add("clinic", "shan/mu")
    own = OnlyPlace("shan/mu", (mu.home.ledger,))
    assert asked_of(county, mu, county.office) == [OnlyNeeded(own.place, own.ledgers)]
    assert asked_of(county, mu, tam, near=False) == [own]
    assert mu.core.filter_client.counties() == [county.office.key]
    assert asked_of(county, mu, tam, near=True) == []
    assert asked_of(county, mu, laptop, near=False) == []
    mu.core.filter_client.renew(turn := county.turn())
    assert sent(turn) == [], "nothing has changed"


def test_a_county_asks_for_no_filter(county):
    office = county.office
    assert asked_of(county, office, county.mu, near=False) == []
    assert (office.core.filter_client.ledgers(), office.core.filter_client.neighbours) == ((), {})


def test_a_countys_seat_is_asked_rather_than_a_hospital(county):
    hospital, client = county.add("hospital", "shan/h"), county.mu.core.filter_client
    county.until(lambda: client.is_county(hospital.key))
    assert client.counties() == [county.office.key]
    client.peer_down(county.turn(), county.office.key)
    assert client.counties() == [hospital.key]


def test_news_is_ignored_until_the_filter_is_confirmed(county):
    client, peer = county.mu.core.filter_client, county.office.key
    [request] = asked_of(county, county.mu, county.office)
    turn = county.turn()
    assert client.passes_over(turn, peer, PING)
    assert not client.passes_over(turn, peer, OnlyPlaceReceived())
    assert sent(turn) == [(peer, request)]
    client.confirm(turn, peer, OnlyPlaceReceived())
    assert not client.passes_over(turn, peer, PING)


def test_a_filter_ends_with_its_channel_or_on_request(county):
    server, mu, tam = county.office.core.filter_server, county.mu, county.tam
    assert not is_told(county, mu, tam.core.own_log)
    server.receive(turn := county.turn(), mu.key, OnlyPlace("", ()))
    assert sent(turn) == [(mu.key, OnlyPlaceReceived())]
    server.show(turn, mu.key, ())
    assert (mu.key in server, tam.key in server) == (False, True)
    assert is_told(county, mu, tam.core.own_log)
    assert (server.heads(mu.key), server.concerns(mu.key, bytes(16))) == (None, True)
    server.peer_down(turn, tam.key)
    assert tam.key not in server


def test_a_new_log_is_shown_to_its_own_place_or_to_all(county):
    mu, tam, server = county.mu, county.tam, county.office.core.filter_server
    laptop, maker = county.add("clinic", "shan/mu"), county.add("manufacturer", "shan/town")
    # Both are cut off before time passes, so that the villages hear only from the county.
    for node in (laptop, maker):
        county.keep_apart(node, mu, tam)
    for node in (laptop, maker):
        county.publish(node)
    author_logs = [laptop.core.own_log, maker.core.own_log, county.office.core.own_log]
    assert [is_told(county, mu, each) for each in author_logs] == [True, True, True]
    assert [is_told(county, tam, each) for each in author_logs] == [False, True, True]
    assert {*server.logs_at(["shan/mu"])} == {mu.core.own_log, laptop.core.own_log}
    assert server.places() == ["shan/mu", "shan/tam"]
    anchors = [log.key for log in county.office.core.logs if is_anchor_log(log.key)]
    assert anchors
    assert not any(is_told(county, mu, each) or mu.core.scope.holds(each) for each in anchors)


def test_a_village_is_shown_the_logs_that_its_ledger_orders(county):
    """Here mu says that it lives in tam's ledger."""
    server, mu, tam = county.office.core.filter_server, county.mu, county.tam
    county.publish(tam)
    county.run(2_000)
    assert tam.core.own_log in [*server.ordered_by(tam.home.ledger)]
    assert [*server.ordered_by(county.office.home.ledger)] == []
    server.receive(county.turn(), mu.key, OnlyPlace("shan/mu", (tam.home.ledger,)))
    assert is_told(county, mu, tam.core.own_log)


def test_a_village_hears_of_its_own_ledger_and_of_the_countys_founding_only(county):
    server, mu, office = county.office.core.filter_server, county.mu, county.office
    county.publish(mu)
    county.run(2_000)
    ours, theirs = mu.home.ledger, office.home.ledger
    assert dict(server.heads(mu.key)) == {ours: office.core.chains.height(ours), theirs: 0}
    turn = county.turn()
    assert not server.answers(turn, mu.key, ChainRequest(ours, 0))
    assert not server.answers(turn, b"s" * 32, ChainRequest(theirs, 0))
    assert server.answers(turn, mu.key, ChainRequest(theirs, 0))
    [(peer, answer)] = sent(turn)
    assert (peer, type(answer), answer.ledger, answer.blocks) == (mu.key, ChainBlocks, theirs, ())


def test_a_village_that_answers_an_entry_hears_of_the_ledger_that_decides_it(county):
    server, mu, tam = county.office.core.filter_server, county.mu, county.tam
    entry = county.publish(tam)
    county.run(2_000)
    server.answered(tam.key, entry.id)
    assert tam.home.ledger not in dict(server.heads(mu.key))
    server.answered(mu.key, entry.id)
    assert tam.home.ledger in dict(server.heads(mu.key))


def test_an_urgent_entry_is_told_where_it_is_addressed_or_its_patient_is_known(county, monkeypatch):
    core, mu, tam = county.office.core, county.mu, county.tam
    county.publish(mu, subject=PATIENT)
    entries = {
        "its own": county.publish(mu),
        "its patient": county.publish(tam, subject=PATIENT),
        "a stranger": county.publish(tam, subject=b"s" * 16),
        "to another": county.publish(tam, Parcel("shan/lo")),
    }
    monkeypatch.setattr(core.admission.urgent, "find", entries.get)
    told = [name for name in (*entries, "unknown") if core.filter_server.concerns(mu.key, name)]
    assert told == ["its own", "its patient"]


def test_whose_logs_every_village_holds():
    assert all(is_for_all([role]) for role in ("authority", "county", "insurer", "manufacturer"))
    assert not any(map(is_for_all, (["clinic"], ["hospital"], ["clinic", "manufacturer"])))


def test_a_referral_to_this_place_brings_its_senders_logs_and_one_to_another_does_not(
    county, monkeypatch
):
    mu, log_key = county.mu.core, county.tam.core.own_log
    parcels = [county.write(county.tam, Parcel(to)) for to in ("shan/lo", "shan/mu")]
    county.until(lambda: mu.logs.find(parcels[1].id))
    monkeypatch.setattr(mu.gossip.scopes, "is_opened", lambda log_key: False)
    for parcel, is_held in zip(parcels, (False, True), strict=True):
        monkeypatch.setattr(mu.admission.urgent, "entries", lambda parcel=parcel: [parcel])
        mu.admission.urgent.came += 1
        assert mu.scope.holds(log_key) == is_held
    assert mu.scope.holds(mu.own_log)
    assert not mu.scope.holds(log_key._replace(author=b"s" * 32)), "nothing says whose it is"


def test_a_new_filter_brings_the_urgent_entries_and_a_new_block_the_logs_that_it_orders(
    county, monkeypatch
):
    """The county's own block stands in for one of the ledger that mu names."""
    core, mu, tam, announced = county.office.core, county.mu, county.tam, []
    laptop = county.add("clinic", "shan/lo")
    county.keep_apart(laptop, mu)
    entry = county.publish(laptop)
    monkeypatch.setattr(core.admission.urgent, "announce", lambda turn, to: announced.append(to))
    core.filter_server.receive(county.turn(), mu.key, OnlyPlace("shan/mu", (b"l" * 32,)))
    assert (announced, is_told(county, mu, entry.log_key)) == ([mu.key], False)
    height = county.office.home.chain.height_of(entry)
    blocks = [core.chains.block_at(county.office.home.ledger, height)]
    for ledger, is_shown in ((tam.home.ledger, False), (b"l" * 32, True)):
        core.filter_server.verified(county.turn(), ledger, blocks)
        assert is_told(county, mu, entry.log_key) == is_shown


def test_a_village_holds_the_logs_of_its_seats_and_all_without_a_county(county, monkeypatch):
    mu, log_key = county.mu.core, county.tam.core.own_log
    assert not mu.scope.holds(log_key)
    with monkeypatch.context() as patch:
        patch.setattr(type(mu.scope), "has_county", False)
        assert mu.scope.holds(log_key)
    monkeypatch.setattr(
        type(mu.ledgers.validators), "seats", property(lambda _: [log_key.author]), False
    )
    assert mu.scope.holds(log_key)
