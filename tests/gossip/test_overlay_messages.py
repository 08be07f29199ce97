"""What neighbours of the overlay say: frozen bytes, and what no decoder lets in."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from p2pmed.errors import DecodeError
from p2pmed.gossip.admission import cost
from p2pmed.gossip.messages import LogRange
from p2pmed.gossip.overlay_messages import (
    ADDRESS_CHARS_MAX,
    SHUFFLE_CONTACTS_MAX,
    SILENCE_MS_MAX,
    WALK_HOPS,
    Cell,
    Contact,
    Disconnect,
    ForwardJoin,
    Graft,
    Neighbor,
    OverlayMessage,
    Parting,
    Probe,
    Prune,
    Relay,
    Shuffle,
    ShuffleReply,
    Wish,
)
from p2pmed.wire import cbor, codec

VECTORS = json.loads(
    (Path(__file__).parents[1] / "vectors" / "overlay.json").read_text(encoding="utf-8")
)

A, B, INC = b"\xaa" * 32, b"\xbb" * 32, b"\x01" * 16

SAMPLES: dict[str, OverlayMessage] = {
    "relay": Relay((LogRange(A, INC, 3, 5), LogRange(B, INC, 0, 1)), (b"a3", b"a4", b"b0")),
    "prune": Prune(),
    "graft": Graft(),
    "neighbor, asked by somebody new": Neighbor(Wish.JOIN, 7431),
    "neighbor, agreed by somebody nobody can dial": Neighbor(Wish.AGREE, 0),
    "disconnect": Disconnect(Parting.PLEASE),
    "forward join": ForwardJoin(Contact(A, "10.0.0.7:7431"), 6),
    "shuffle": Shuffle(9, (Contact(A, "10.0.0.7:7431"), Contact(B, "[fe80::1%eth0]:7431")), 6),
    "shuffle reply": ShuffleReply(9, (Contact(B, "10.0.0.8:7431"),)),
    "cell": Cell(crowded=False, uplink=True),
    "probe, the question": Probe(A, -2),
    "probe, an answer": Probe(A, 1_200),
}


def decode(raw: bytes) -> OverlayMessage:
    message: OverlayMessage = codec.decode(raw, OverlayMessage)  # type: ignore[arg-type]
    return message


@pytest.mark.parametrize("name", SAMPLES)
def test_the_frozen_messages_stay_as_they_are(name: str) -> None:
    """Each message has the bytes of tests/vectors/overlay.json, both ways."""
    frozen = bytes.fromhex(VECTORS["messages"][name])
    assert codec.encode(SAMPLES[name]) == frozen
    assert decode(frozen) == SAMPLES[name]


def test_tags_are_ours_and_distinct() -> None:
    """The overlay has 50 to 59 of the union that the node makes, all of them."""
    tags = {type(m): cbor.decode(codec.encode(m))[0] for m in SAMPLES.values()}
    assert set(tags.values()) == set(range(50, 60))


HOSTILE: dict[str, Any] = {
    "a relay of nothing": [50, [], []],
    "a relay of too many lanes": [50, [[A, INC, 0, 1]] * 65, [b"x"]],
    "a prune with a reason": [51, 1],
    "an unknown wish": [53, 4, 1],
    "a port that is none": [53, 1, 65_536],
    "an unknown parting": [54, 3],
    "an address too long": [55, [A, "x" * (ADDRESS_CHARS_MAX + 1)], 1],
    "a short key": [55, [A[:31], "x:1"], 1],
    "a walk without end": [55, [A, "x:1"], WALK_HOPS + 1],
    "a shuffle of too many": [56, 1, [[A, "x:1"]] * (SHUFFLE_CONTACTS_MAX + 1), 1],
    "a shuffle without end": [56, 1, [], WALK_HOPS + 1],
    "a number for a truth": [58, 1, False],
    "a probe of the future": [59, A, -3],
    "a probe of long ago": [59, A, SILENCE_MS_MAX + 1],
}


@pytest.mark.parametrize("name", HOSTILE)
def test_what_is_out_of_bounds_is_refused(name: str) -> None:
    """Every bound of a field holds at the decoder, before any engine sees it."""
    with pytest.raises(DecodeError):
        decode(cbor.encode(HOSTILE[name]))


def test_every_message_has_its_price() -> None:
    """A flood of any kind empties the budget; what makes us dial or tell others costs most."""
    prices = {name: cost(message) for name, message in SAMPLES.items()}
    assert min(prices.values()) > 0
    assert prices["forward join"] > prices["prune"]
