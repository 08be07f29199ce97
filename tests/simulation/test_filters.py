"""A village's replication filter: how it is asked for, applied and lifted."""

import pytest
from test_own_part import formed

from p2pmed.gossip.messages import Ping
from p2pmed.replica import events
from p2pmed.replica.county_sync.whole_logs.filters import (
    FilterClient,
    FilterServer,
    OnlyNeeded,
    OnlyNeededReceived,
    OnlyPlace,
    OnlyPlaceReceived,
)
from p2pmed.replica.network.messages import decode_message
from p2pmed.testing.own_part import written_by
from p2pmed.wire import codec


@pytest.fixture
def story():
    return formed()


def sent(story, node, event):
    """The messages with which ``node`` answers an event; they reach nobody."""
    effects = node.core.step(event, story.simulation.now)
    return [decode_message(each.message) for each in effects if isinstance(each, events.SendFrame)]


def frame(sender, message):
    return events.Frame(sender.key, codec.encode(message))


def test_a_lost_request_is_repeated_at_each_ping_until_it_is_confirmed(story):
    (county,), (village, _) = story.seats, story.villages[0]
    sent(story, village, events.LinkDown(county.key))
    first, *_ = sent(story, village, events.LinkUp(county.key, county.identity.chain))
    assert first == OnlyNeeded("shan/a", village.core.component(FilterClient).ledgers())
    ping = frame(county, Ping(0, bytes(32), 0, 0, 0, ()))
    assert sent(story, village, ping) == [first]
    sent(story, village, frame(county, OnlyNeededReceived(is_listing=True)))
    assert first not in sent(story, village, ping)


def test_a_request_without_a_place_lifts_the_filter(story):
    (county,), (village, _), (other, _) = story.seats, *story.villages
    server, scopes = county.core.component(FilterServer), county.core.gossip.scopes
    assert village.key in server
    assert other.core.own_log in scopes.untold(village.key)
    assert OnlyPlaceReceived() in sent(story, county, frame(village, OnlyPlace("", ())))
    assert village.key not in server
    assert other.key in server
    assert other.core.own_log not in scopes.untold(village.key)


def test_a_village_is_told_of_urgent_entries_only_in_the_logs_that_it_follows(story, monkeypatch):
    """Here an entry that is for no place, no patient and not for everybody."""
    (county,), (village, _), (other, _) = story.seats, *story.villages
    entry = written_by(other)[0]
    monkeypatch.setattr(county.core.admission.urgent, "find", lambda name: entry)
    monkeypatch.setattr(county.core.registry, "find", lambda name, version: None)
    monkeypatch.setattr(county.core.logs, "writing_about", lambda subject: ())
    server = county.core.component(FilterServer)
    assert server.concerns(other.key, entry.id[:16])
    assert not server.concerns(village.key, entry.id[:16])
