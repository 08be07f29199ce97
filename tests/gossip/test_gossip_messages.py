"""What travels: frozen bytes, and what no decoder lets in."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from p2pmed.errors import DecodeError
from p2pmed.gossip.admission import cost
from p2pmed.gossip.frontier import LogTable
from p2pmed.gossip.messages import (
    HAVE_LOGS_MAX,
    PAGE_LOGS_MAX,
    Ends,
    Entries,
    Frontier,
    GossipMessage,
    Have,
    HaveAt,
    Head,
    LogRange,
    Mark,
    More,
    Part,
    Ping,
    Pong,
    Push,
    RequestEnds,
    RequestFrontier,
    Resume,
    Slice,
    Want,
)
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import (
    BATCH_BYTES_MAX,
    BATCH_ENTRIES_MAX,
    CONTROL_QUEUE_BYTES_MAX,
    ENTRY_BYTES_MAX,
    FRAME_BYTES_MAX,
)
from p2pmed.wire import cbor, codec

VECTORS = json.loads(
    (Path(__file__).parents[1] / "vectors" / "gossip.json").read_text(encoding="utf-8")
)

A, B, INC, L = b"\xaa" * 32, b"\xbb" * 32, b"\x01" * 16, b"\x0c" * 32

SAMPLES: dict[str, GossipMessage] = {
    "ping": Ping(7, b"\xd1" * 32, 1_760_000_000_000 << 16, 1_760_000_000_000, 2, (Head(L, 12),)),
    "ping of a node without a ledger": Ping(1, bytes(32), 0, -1, 0, ()),
    "pong": Pong(7),
    "push": Push((b"first entry", b"second entry")),
    "have": Have((Mark(A, INC, 3), Mark(B, INC, 300))),
    "ask for everything": RequestFrontier(1, b"", b""),
    "ask for what differs": RequestFrontier(2, bytes(range(256)) * 16, A + INC),
    "page of a frontier": Frontier(
        2, (Mark(A, INC, 3), Mark(B, INC, 300)), True, b"\x80" + bytes(31)
    ),
    "have by places": HaveAt(b"\xe1" * 16, (0, 40), (3, 300)),
    "ask for ends": RequestEnds(2, b"\xe2" * 16 + b"\xe3" * 16),
    "ends of the lanes that both know": Ends(2, 0b01, (3, 300), (Mark(B, INC, 7),)),
    "want": Want(3, 32_768, (LogRange(A, INC, 3, 10), LogRange(B, INC, 0, 256))),
    "entries": Entries(3, (2, 0), (b"entry 3", b"entry 4")),
    "more of the answer": More(3, 1, 1_024),
    "a further part": Part(3, 1, (1, 1), (b"entry 5", b"entry 0")),
    "the end of an answer": Part(3, 2, (), ()),
    "a slice of a long entry": Slice(3, 2, A, INC, 6, 9_000, 1_024, b"bytes 1,024 to ..."),
    "want of what is here in part": Resume(4, 1_024, 2_048, (LogRange(A, INC, 6, 10),)),
}


def decode(raw: bytes) -> GossipMessage:
    message: GossipMessage = codec.decode(raw, GossipMessage)  # type: ignore[arg-type]
    return message


@pytest.mark.parametrize("name", SAMPLES)
def test_the_frozen_messages_stay_as_they_are(name: str) -> None:
    """Each message has the bytes of tests/vectors/gossip.json, both ways."""
    frozen = bytes.fromhex(VECTORS["messages"][name])
    assert codec.encode(SAMPLES[name]) == frozen
    assert decode(frozen) == SAMPLES[name]


def test_the_frozen_digests_stay_as_they_are() -> None:
    """A frontier's digest does not depend on the order in which lanes became known."""
    for each in VECTORS["digests"]:
        marks = [(LogKey.from_bytes(bytes.fromhex(log_key)), end) for log_key, end in each["lanes"]]
        assert LogTable(marks).digest().hex() == each["digest"], each["name"]
        assert LogTable(reversed(marks)).digest().hex() == each["digest"], each["name"]


def test_tags_are_ours_and_distinct() -> None:
    """Gossip keeps to 1..19 and 60..63 of the union that the node makes."""
    tags = {type(m): cbor.decode(codec.encode(m))[0] for m in SAMPLES.values()}
    assert len(set(tags.values())) == len(tags) == 15
    assert set(tags.values()) <= {*range(1, 20), *range(60, 64)}


HOSTILE: dict[str, Any] = {
    "an unknown tag": [19, 1],
    "no tag": [],
    "a field too many": [2, 1, 1],
    "a field too few": [1, 1],
    "a short digest": [1, 1, bytes(31), 0, 0, 0, []],
    "health beyond seven": [1, 1, bytes(32), 0, 0, 8, []],
    "too many heads": [1, 1, bytes(32), 0, 0, 0, [[bytes(32), 1]] * 17],
    "a negative seq": [2, -1],
    "a boolean for a number": [2, True],
    "an empty entry": [3, [b""]],
    "too many entries": [3, [b"x"] * (BATCH_ENTRIES_MAX + 1)],
    "an entry too large": [3, [bytes(ENTRY_BYTES_MAX + 1)]],
    "a mark at zero": [4, [[A, INC, 0]]],
    "a mark beyond 2^53": [4, [[A, INC, 2**53 + 1]]],
    "a short author": [4, [[A[:31], INC, 1]]],
    "too many lanes told": [4, [[A, INC, 1]] * (HAVE_LOGS_MAX + 1)],
    "a name of a set too short": [11, bytes(15), [0], [1]],
    "a place beyond a page": [11, bytes(16), [PAGE_LOGS_MAX], [1]],
    "an end at zero": [11, bytes(16), [0], [0]],
    "too many places": [11, bytes(16), [0] * (PAGE_LOGS_MAX + 1), [1]],
    "a question without names": [10, 1, b""],
    "names of too many groups": [10, 1, bytes(33 * 16)],
    "a group beyond the last": [9, 1, 2**32, [], []],
    "too many ends": [9, 1, 1, [1] * (PAGE_LOGS_MAX + 1), []],
    "too many lanes beside ends": [9, 1, 1, [], [[A, INC, 1]] * (PAGE_LOGS_MAX + 1)],
    "prefixes too long": [5, 1, bytes(4_097), b""],
    "a page without its bitmap": [6, 1, [], False, b""],
    "a page too long": [6, 1, [[A, INC, 1]] * (PAGE_LOGS_MAX + 1), False, bytes(32)],
    "a want of nothing": [7, 1, 100, []],
    "a want of too much": [7, 1, BATCH_BYTES_MAX + 1, [[A, INC, 0, 1]]],
    "a want of too many ranges": [7, 1, 100, [[A, INC, 0, 1]] * 65],
    "more of too much": [60, 1, 1, BATCH_BYTES_MAX + 1],
    "a part without a number": [61, 1, 0, [], []],
    "a slice of nothing": [62, 1, 0, A, INC, 0, 10, 0, b""],
    "a slice of too long an entry": [62, 1, 0, A, INC, 0, ENTRY_BYTES_MAX + 1, 0, b"x"],
    "a rest that begins at nothing": [63, 1, 100, 0, [[A, INC, 0, 1]]],
    "a count beyond a batch": [8, 1, [BATCH_ENTRIES_MAX + 1], []],
}


@pytest.mark.parametrize("name", HOSTILE)
def test_what_is_out_of_bounds_is_refused(name: str) -> None:
    """Every bound of a field holds at the decoder, before any engine sees it."""
    with pytest.raises(DecodeError):
        decode(cbor.encode(HOSTILE[name]))


def test_the_largest_messages_fit_their_lanes() -> None:
    """A full Have fits the control queue several times, a full page and batch fit a frame."""
    marks = tuple(Mark(A, INC, 2**53) for _ in range(PAGE_LOGS_MAX))
    assert 8 * len(codec.encode(Have(marks[:HAVE_LOGS_MAX]))) <= CONTROL_QUEUE_BYTES_MAX
    assert len(codec.encode(Frontier(2**53, marks, True, bytes(32)))) <= FRAME_BYTES_MAX // 2
    ends = (2**53,) * PAGE_LOGS_MAX
    assert len(codec.encode(Ends(2**53, 2**32 - 1, ends, marks))) <= FRAME_BYTES_MAX // 2
    assert 8 * len(codec.encode(HaveAt(A[:16], (1_023,) * 1_024, ends))) <= CONTROL_QUEUE_BYTES_MAX
    raws = (bytes(BATCH_BYTES_MAX // 255),) * 255 + (bytes(ENTRY_BYTES_MAX),)
    assert len(codec.encode(Entries(2**53, (256,) + (0,) * 63, raws))) <= FRAME_BYTES_MAX


def test_every_message_has_its_price() -> None:
    """A flood of any kind empties the budget; what costs us more costs the sender more."""
    assert all(cost(message) > 0 for message in SAMPLES.values())
    assert cost(Push((bytes(50_000),))) > cost(Push((bytes(500),)))
    assert cost(Want(1, BATCH_BYTES_MAX, (LogRange(A, INC, 0, 1),))) >= BATCH_BYTES_MAX >> 10


def test_no_message_shows_its_contents() -> None:
    """A repr in a log names the type and nothing else."""
    assert repr(SAMPLES["push"]) == "<Push>"
