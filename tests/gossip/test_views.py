"""Neighbours by consent, members for ever."""

from __future__ import annotations

import random

import pytest

from p2pmed.engine import Instant
from p2pmed.gossip.contacts import MEMBERS_MAX, PASSIVE_MAX
from p2pmed.gossip.events import Dial, SendMessage
from p2pmed.gossip.overlay_messages import (
    WALK_HOPS,
    Contact,
    Disconnect,
    ForwardJoin,
    Neighbor,
    Parting,
    Shuffle,
    ShuffleReply,
    Wish,
)
from p2pmed.gossip.views import (
    LEGS_MIN,
    NEIGHBOURS,
    NEIGHBOURS_MAX,
    REQUESTED_MAX,
    SHED_MS,
    Views,
)

ME = b"\xff" * 32
PEERS = [bytes([n]) * 32 for n in range(80)]
NOW = Instant(1_000)


def views(neighbours: int = 0) -> Views:
    made = Views(ME, random.Random(1), lambda peer: False)
    made.wake(Instant(0))
    for peer in PEERS[:neighbours]:
        join(made, peer)
    return made


def join(to: Views, peer: bytes, wish: Wish = Wish.URGE) -> list[object]:
    to.linked(peer, f"{peer[0]}:1", NOW)
    return [each.message for each in to.neighbor(peer, Neighbor(wish, 1), NOW)]  # type: ignore[union-attr]


def test_nobody_is_a_neighbour_before_the_other_side_said_so() -> None:
    """A dial and a question make no neighbour; the answer does (n0-computer/iroh-gossip#56)."""
    one = views()
    one.learn([(PEERS[0], "a:1")])
    assert one.turn(NOW) == [Dial(PEERS[0], "a:1")]
    asked = one.linked(PEERS[0], "a:1", NOW)
    assert asked == [SendMessage(PEERS[0], Neighbor(Wish.JOIN, 0), control=True)]
    assert not one.active
    one.neighbor(PEERS[0], Neighbor(Wish.AGREE, 1), NOW)
    assert list(one.active) == [PEERS[0]]


def test_a_join_from_a_neighbour_evicts_nobody() -> None:
    """Whoever joins again is answered, and the view stays as it was (iroh-gossip#152)."""
    full = views(NEIGHBOURS)
    before = dict(full.active)
    assert join(full, PEERS[0], Wish.JOIN) == [Neighbor(Wish.AGREE, 0)]
    assert full.active == before


def test_who_only_asks_is_refused_when_all_places_are_taken_and_who_is_alone_is_not() -> None:
    """An urgent wish is granted beyond the sought number, up to a bound."""
    full = views(NEIGHBOURS)
    assert join(full, PEERS[70], Wish.ASK) == [Disconnect(Parting.REFUSED)]
    for peer in PEERS[NEIGHBOURS:NEIGHBOURS_MAX]:
        assert Neighbor(Wish.AGREE, 0) in join(full, peer)
    others, refusal = join(full, PEERS[71])
    assert refusal == Disconnect(Parting.REFUSED)
    assert isinstance(others, ShuffleReply)
    assert others.contacts


def test_neighbours_that_do_not_answer_take_no_place() -> None:
    """After a power cut of most, those who live find each other before their channels end."""
    dead = set(PEERS[:NEIGHBOURS])
    one = Views(ME, random.Random(1), dead.__contains__)
    one.wake(Instant(0))
    for peer in PEERS[:NEIGHBOURS]:
        join(one, peer)
    one.learn([(PEERS[40], "40:1")])
    assert Dial(PEERS[40], "40:1") in one.turn(Instant(NOW + 1))
    urge = SendMessage(PEERS[40], Neighbor(Wish.URGE, 0), control=True)
    assert urge in one.linked(PEERS[40], "40:1", Instant(NOW + 2))
    assert join(one, PEERS[41], Wish.ASK) == [Neighbor(Wish.AGREE, 0)]


def test_who_has_no_neighbour_left_asks_many_at_once() -> None:
    """When nine tenths lost their power, of six members asked mostly none is there."""
    one = views(NEIGHBOURS)
    one.learn([(peer, f"{peer[0]}:1") for peer in PEERS[20:]])
    for peer in PEERS[1:NEIGHBOURS]:
        one.unlinked(peer)
    dials = one.turn(NOW)
    assert len(dials) <= NEIGHBOURS  # one of them to a neighbour that was lost
    one.unlinked(PEERS[0])
    dials += one.turn(Instant(NOW + 1))
    assert len(dials) >= REQUESTED_MAX


def test_who_has_lost_everybody_it_knows_seeks_them_all_at_once() -> None:
    """In a network of few there is nobody else, and one after the other would take seconds."""
    one = views(NEIGHBOURS)
    for peer in PEERS[:NEIGHBOURS]:
        one.unlinked(peer)
    assert set(one.turn(NOW)) == {Dial(peer, f"{peer[0]}:1") for peer in PEERS[:NEIGHBOURS]}


def test_a_neighbour_leaves_on_request_only_if_it_stands_on_other_legs() -> None:
    """Nobody is evicted, so nobody's last way to the others is taken."""
    please = Disconnect(Parting.PLEASE)
    few = views(LEGS_MIN)
    assert few.disconnect(PEERS[0], please) == []
    assert PEERS[0] in few.active
    enough = views(LEGS_MIN + 1)
    left = enough.disconnect(PEERS[0], please)
    assert left == [SendMessage(PEERS[0], Disconnect(Parting.LEAVING), control=True)]
    assert PEERS[0] not in enough.active
    assert PEERS[0] in enough.contacts.passive


def test_who_has_too_many_asks_one_and_never_the_newest() -> None:
    """The newest may be the only bridge to a part that was cut off."""
    crowded = views(NEIGHBOURS + 1)
    crowded.linked(PEERS[50], "x:1", NOW)
    later = Instant(NOW + SHED_MS)
    crowded.neighbor(PEERS[50], Neighbor(Wish.URGE, 1), later)
    asked = []
    for second in range(200):
        asked += [
            effect.peer
            for effect in crowded.turn(Instant(later + SHED_MS - 1 + 50 * second))
            if isinstance(effect, SendMessage) and effect.message == Disconnect(Parting.PLEASE)
        ][:1]
        if asked:
            break
    assert asked
    assert asked[0] != PEERS[50]


def test_a_lost_neighbour_is_dialled_for_ever_and_taken_back_at_once() -> None:
    """After a day behind a cut it is asked urgently, though all places are taken."""
    cut = views(NEIGHBOURS)
    cut.unlinked(PEERS[0])
    join(cut, PEERS[60])
    day = Instant(NOW + 86_400_000)
    dialled = [effect for ms in range(0, 60_000, 500) for effect in cut.turn(Instant(day + ms))]
    assert Dial(PEERS[0], "0:1") in dialled
    asked = cut.linked(PEERS[0], "0:1", day)
    assert asked == [SendMessage(PEERS[0], Neighbor(Wish.URGE, 0), control=True)]


def test_a_new_member_walks_and_becomes_the_neighbour_of_whoever_it_ends_at() -> None:
    """A join is told to every neighbour; each hop takes one off, the last dials."""
    contact = views(3)
    told = join(contact, PEERS[9], Wish.JOIN)
    assert told.count(ForwardJoin(Contact(PEERS[9], "9:1"), WALK_HOPS)) == 3
    between = views(3)
    onward = between.forward_join(PEERS[0], ForwardJoin(Contact(PEERS[9], "9:1"), 2), NOW)
    assert [effect.message.hops for effect in onward] == [1]  # type: ignore[union-attr]
    assert onward[0].peer != PEERS[0]  # type: ignore[union-attr]
    last = between.forward_join(PEERS[0], ForwardJoin(Contact(PEERS[9], "9:1"), 0), NOW)
    assert last == [Dial(PEERS[9], "9:1")]


def test_the_answer_to_a_shuffle_goes_back_the_way_it_came() -> None:
    """Whoever hands a shuffle on hands its answer back, once, and takes nothing of it."""
    between = views(2)
    walk = Shuffle(7, (Contact(PEERS[20], "20:1"),), 4)
    (onward,) = between.shuffle(PEERS[0], walk)
    assert isinstance(onward, SendMessage)
    assert isinstance(onward.message, Shuffle)
    assert (onward.peer, onward.message.hops) == (PEERS[1], 3)
    reply = ShuffleReply(onward.message.walk, (Contact(PEERS[30], "30:1"),))
    back = between.shuffle_reply(PEERS[1], reply)
    assert back == [SendMessage(PEERS[0], ShuffleReply(7, reply.contacts), control=True)]
    assert PEERS[30] not in between.contacts.members
    between.shuffle_reply(PEERS[1], reply)
    assert PEERS[30] in between.contacts.members


@pytest.mark.promise("threats.md", "claims, lists and pages without end")
def test_members_that_somebody_invents_crowd_out_no_neighbour() -> None:
    """A flood of contacts fills the outer rings to their bounds and goes no further."""
    one = views(NEIGHBOURS)
    for number in range(3 * MEMBERS_MAX):
        liar = Contact(number.to_bytes(32, "big"), "x:1")
        one.shuffle_reply(PEERS[0], ShuffleReply(0, (liar,)))
    assert len(one.contacts.passive) == PASSIVE_MAX
    assert len(one.contacts.members) == MEMBERS_MAX
    assert list(one.active) == PEERS[:NEIGHBOURS]
