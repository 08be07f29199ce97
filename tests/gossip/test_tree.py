"""Entries go down a tree, and a broken branch grows again."""

from __future__ import annotations

from p2pmed.engine import Instant
from p2pmed.gossip.duty import Neighbour
from p2pmed.gossip.messages import LogRange
from p2pmed.gossip.overlay_messages import Graft, Prune, Relay
from p2pmed.gossip.tree import Tree
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BATCH_ENTRIES_MAX

A, B, C = (bytes([n]) * 32 for n in range(3))
LANE, OTHER = LogKey(A, bytes(16)), LogKey(B, bytes(16))


def tree() -> Tree:
    return Tree({peer: Neighbour(Instant(0), eager=True) for peer in (A, B, C)})


def relayed(of: Tree, *entries: tuple[LogKey, int], source: bytes | None = None) -> dict:
    raws = [(log_key, seq, b"%d" % seq) for log_key, seq in entries]
    sent = of.relays(raws, source, lambda peer, log_key: 0, lambda peer: peer == C)
    return {each.peer: each.message for each in sent}


def test_entries_go_to_every_eager_neighbour_but_where_they_came_from() -> None:
    """A neighbour whose queue overflowed is left out too: its digest will tell what it lacks."""
    fresh = Relay((LogRange(A, bytes(16), 0, 2),), (b"0", b"1"))
    assert relayed(tree(), (LANE, 0), (LANE, 1)) == {A: fresh, B: fresh}
    assert relayed(tree(), (LANE, 0), (LANE, 1), source=A) == {B: fresh}


def test_only_what_a_neighbour_can_append_is_relayed() -> None:
    """What lies beyond a gap would be thrown away over there; what follows is known to fit."""
    one = tree()
    assert relayed(one, (LANE, 1)) == {}
    assert set(relayed(one, (LANE, 0))) == {A, B}
    assert set(relayed(one, (LANE, 1))) == {A, B}
    one.down(A)
    assert set(relayed(one, (LANE, 2))) == {B}


def test_a_second_copy_prunes_the_link_and_a_want_grafts_it() -> None:
    """Both ends change together; who goes on relaying is told again."""
    one = tree()
    for _ in range(2):
        assert [each.message for each in one.repeated(A)] == [Prune()]
    assert set(relayed(one, (LANE, 0))) == {B}
    assert [each.message for each in one.wanted(A)] == [Graft()]
    assert one.wanted(A) == []
    one.pruned(B)
    assert set(relayed(one, (LANE, 1))) == set()
    one.grafted(B)
    assert set(relayed(one, (OTHER, 0))) == {A, B}


def test_who_has_no_branch_grafts_one_neighbour() -> None:
    """Neighbours begin as lazy, so that the first entry does not flood all links."""
    neighbours: dict[bytes, Neighbour] = {}
    one = Tree(neighbours)
    assert one.branch() == []
    neighbours[A] = Neighbour(Instant(0))
    assert [(each.peer, each.message) for each in one.branch()] == [(A, Graft())]
    neighbours[B] = Neighbour(Instant(0))
    assert one.branch() == []
    assert set(relayed(one, (LANE, 0))) == {A}
    del neighbours[A]
    assert [(each.peer, each.message) for each in one.branch()] == [(B, Graft())]


def test_a_long_run_is_cut_into_messages_that_fit() -> None:
    """Every entry is in exactly one range of exactly one message."""
    count = 2 * BATCH_ENTRIES_MAX + 10
    raws = [(LANE, seq, b"x") for seq in range(count)]
    sent = tree().relays(raws, B, lambda peer, log_key: 0, lambda peer: peer == C)
    messages = [each.message for each in sent]
    assert [len(each.entries) for each in messages] == [256, 256, 10]
    assert [(each.ranges[0].start, each.ranges[0].end) for each in messages] == [
        (0, 256),
        (256, 512),
        (512, count),
    ]
