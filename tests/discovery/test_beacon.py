"""The beacon: its bytes, when it is sent, and what strangers can make of it."""

from __future__ import annotations

import json
import random
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from p2pmed.discovery.beacon import (
    PACE_MS,
    PACE_MS_MAX,
    REST_MS,
    Beaconing,
    BeaconingEvent,
    BeaconReceived,
    PeersCounted,
    ReplyToBeacon,
    SendBeacon,
    Sighted,
    Stirred,
    read_beacon,
    write_beacon,
)
from p2pmed.discovery.records import network_tag
from p2pmed.discovery.sightings import (
    HINT_REST_MS,
    KNOWN_MAX,
    LIFETIME_MS,
    NEW_BURST_MAX,
    NEW_PER_S,
)
from p2pmed.engine import DeadlineReached, Instant

VECTORS = json.loads((Path(__file__).parents[1] / "vectors" / "beacon.json").read_text())
TAG = network_tag(bytes(range(32)))
OWN = b"\xaa" * 8


class Node:
    """The core with a clock; counts what it sends."""

    def __init__(self, seed: int = 1) -> None:
        self.core = Beaconing(
            tag=TAG, start=OWN, port=7420, rng=random.Random(seed), now=Instant(0)
        )
        self.now = 0
        self.sent: list[int] = []

    def step(self, event: BeaconingEvent) -> list[Sighted]:
        sighted = []
        for effect in self.core.step(event, Instant(self.now)):
            if isinstance(effect, SendBeacon):
                assert effect.raw == write_beacon(TAG, OWN, 7420)
                self.sent.append(self.now)
            else:
                sighted.append(effect)
        return sighted

    def hear(self, start: bytes, host: str = "10.0.0.7") -> list[Sighted]:
        return self.step(BeaconReceived(write_beacon(TAG, start, 7421), host))

    def run(self, until_ms: int) -> None:
        while self.core.deadline <= until_ms:
            self.now = max(self.now, self.core.deadline)
            self.step(DeadlineReached())
        self.now = until_ms


@pytest.mark.parametrize("vector", VECTORS["beacons"], ids=lambda vector: vector["what"])
def test_the_bytes_are_frozen(vector: dict[str, str]) -> None:
    """Nodes of all versions shout alike."""
    raw, start = bytes.fromhex(vector["bytes"]), bytes.fromhex(vector["start"])
    assert write_beacon(vector["tag"], start, int(vector["port"])) == raw
    assert read_beacon(raw, vector["tag"]) == (start, int(vector["port"]))


@pytest.mark.parametrize("vector", VECTORS["ignored"], ids=lambda vector: vector["what"])
def test_what_is_no_beacon_of_ours_is_ignored(vector: dict[str, str]) -> None:
    """Another network, another version, another length, no port."""
    assert read_beacon(bytes.fromhex(vector["bytes"]), TAG) is None


def test_what_a_later_node_says_more_is_not_looked_at() -> None:
    """The padding is room for later."""
    raw = write_beacon(TAG, b"12345678", 7420)
    assert read_beacon(raw[:26] + b"\x01" * 38, TAG) == (b"12345678", 7420)


@given(st.binary(max_size=80))
def test_no_datagram_makes_the_core_raise(raw: bytes) -> None:
    """Whatever a stranger sends is a sighting or nothing."""
    Node().step(BeaconReceived(raw, "10.0.0.7"))


def test_a_node_shouts_at_once_and_again_after_a_second() -> None:
    """On start, on waking, on a new interface: twice, for links that need a moment."""
    node = Node()
    node.step(Stirred())
    node.run(1_500)
    assert node.sent == [0, REST_MS]
    node.run(60_000)
    node.sent.clear()
    node.step(Stirred())
    node.run(62_500)
    first, second = node.sent[:2]
    assert first <= 60_000 + REST_MS
    assert second == first + REST_MS


@pytest.mark.parametrize("peers", [0, 1, 5, 49])
def test_a_cell_says_one_in_about_two_seconds_whatever_its_size(peers: int) -> None:
    """Alone a node shouts each two seconds; among fifty, each thirty."""
    node = Node()
    node.step(PeersCounted(peers))
    node.run(600_000)
    pauses = [b - a for a, b in zip(node.sent[1:], node.sent[2:], strict=False)]
    pace = min(PACE_MS_MAX, PACE_MS * (peers + 1))
    assert all(pace * 3 // 4 <= pause <= pace for pause in pauses)


def test_a_newcomer_is_a_hint_and_is_answered() -> None:
    """Whoever hears an unknown process tells of itself within a moment."""
    node = Node()
    node.step(PeersCounted(49))
    node.run(5_000)
    node.sent.clear()
    assert node.hear(b"newcomer") == [Sighted("10.0.0.7", 7421, b"newcomer")]
    node.run(5_300)
    assert len(node.sent) == 1


def test_a_known_process_is_a_hint_again_after_a_rest() -> None:
    """Back from an outage it is dialled; chatter is not a dial each time, and gets no answer."""
    node = Node()
    node.step(PeersCounted(49))
    node.hear(b"a" * 8)
    node.run(1_000)
    node.sent.clear()
    assert node.hear(b"a" * 8) == []
    node.run(HINT_REST_MS)
    assert len(node.hear(b"a" * 8)) == 1
    assert node.sent == []
    node.run(HINT_REST_MS + LIFETIME_MS)
    node.sent.clear()
    assert len(node.hear(b"a" * 8)) == 1
    node.run(node.now + 200)
    assert len(node.sent) == 1


def test_ones_own_echo_is_nothing() -> None:
    """Broadcasts come back to their sender."""
    assert Node().hear(OWN) == []


def test_losing_a_peer_brings_the_next_beacon_nearer() -> None:
    """In a large cell the one who fell out is found again within two seconds, not thirty."""
    node = Node()
    node.step(PeersCounted(49))
    node.run(5_000)
    node.sent.clear()
    node.step(PeersCounted(48))
    node.run(5_000 + PACE_MS)
    assert len(node.sent) == 1


def test_a_flood_of_made_up_processes_costs_a_beacon_a_second() -> None:
    """3,000 a second for ten seconds: few are looked at, memory is bounded, answers are paced."""
    node = Node()
    node.run(1_000)
    node.sent.clear()
    hints = 0
    for number in range(30_000):
        node.now = 1_000 + number // 3
        hints += len(node.hear(number.to_bytes(8, "big")))
        if node.core.deadline <= node.now:
            node.step(DeadlineReached())
    assert hints <= NEW_BURST_MAX + 11 * NEW_PER_S
    assert len(node.core) <= KNOWN_MAX
    assert len(node.sent) <= 11


def test_a_broadcast_gets_one_reply_for_each_hint() -> None:
    """A reply, which names no port, gets none."""
    node, raw = Node(), write_beacon(TAG, b"newcomer", 7421)
    reply = ReplyToBeacon(write_beacon(TAG, OWN, 7420), "10.0.0.7", 50_000, b"newcomer")
    assert node.step(BeaconReceived(raw, "10.0.0.7", 50_000))[1:] == [reply]
    assert node.step(BeaconReceived(raw, "10.0.0.7", 50_000)) == []
    node.now += HINT_REST_MS
    assert node.step(BeaconReceived(raw, "10.0.0.7"))[1:] == []
