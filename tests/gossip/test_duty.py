"""Who brings news keeps its place; who only clings does not crowd it out."""

from __future__ import annotations

import random

import pytest

from p2pmed.engine import Instant
from p2pmed.gossip.antientropy import AntiEntropy
from p2pmed.gossip.duty import FADE_MS, KEPT, MERIT_MAX, Duty
from p2pmed.gossip.engine import GossipEngine
from p2pmed.gossip.events import Grew, PeerUp, SendMessage
from p2pmed.gossip.messages import Entries, Want
from p2pmed.gossip.overlay_messages import Disconnect, Neighbor, Parting, Wish
from p2pmed.gossip.views import NEIGHBOURS, NEIGHBOURS_MAX, Views
from p2pmed.ledger.transaction import LogKey

from .test_gossip_engine import MemoryStore

ME, TELLER, ECHO, BOASTER = (bytes([n]) * 32 for n in (255, 1, 2, 3))
LANE = LogKey(b"a" * 32, bytes(16))


def test_merit_fades_and_has_an_end() -> None:
    """An honest past buys little: it halves, and is forgotten within an hour."""
    duty = Duty()
    for _ in range(2 * MERIT_MAX):
        duty.brought(TELLER, Instant(0))
    assert duty.merit(TELLER, Instant(FADE_MS - 1)) == MERIT_MAX
    assert duty.merit(TELLER, Instant(FADE_MS)) == MERIT_MAX // 2
    duty.brought(TELLER, Instant(FADE_MS + 5))
    assert duty.merit(TELLER, Instant(2 * FADE_MS)) == (MERIT_MAX // 2 + 1) // 2
    assert not duty.merit(TELLER, Instant(3_600_000))
    duty.down(TELLER)
    assert not len(duty)


@pytest.mark.promise("threats.md", "members that relay nothing")
def test_only_who_told_first_has_merit() -> None:
    """An echo of what is here is no news; who claims what it cannot give is worth nothing."""
    repair = AntiEntropy(MemoryStore())
    for peer in (TELLER, ECHO, BOASTER):
        repair.up(peer)
    now = Instant(1_000)
    repair.claims(TELLER, ((LANE, 1),), now)
    repair.claims(BOASTER, ((LANE, 9),), now)
    repair.grew(((LANE, 1),), TELLER, now)
    repair.claims(ECHO, ((LANE, 1),), now)
    assert repair.merit(TELLER, now)
    assert repair.merit(BOASTER, now)  # not asked yet
    assert not repair.merit(ECHO, now)
    asked = next(each for each in repair.turn(Instant(2_000)) if isinstance(each, SendMessage))
    assert asked.peer == BOASTER
    assert isinstance(asked.message, Want)
    repair.wants.answer(BOASTER, Entries(asked.message.request, (0,), ()), now)
    assert not repair.merit(BOASTER, now)


def free_riders(count: int, merits: dict[bytes, int]) -> tuple[Views, list[bytes]]:
    """A node whose neighbours all stay whatever they are asked."""
    views = Views(ME, random.Random(3), lambda _: False, lambda peer, _: merits.get(peer, 0))
    views.wake(Instant(0))
    riders = [b"r" + bytes([n]) * 31 for n in range(count)]
    for peer in riders:
        views.linked(peer, "", Instant(0))
        views.neighbor(peer, Neighbor(Wish.URGE, 0), Instant(0))
    return views, riders


@pytest.mark.promise("threats.md", "members that relay nothing")
@pytest.mark.parametrize("little", [0, 1])
def test_free_riders_never_crowd_out_who_brings_news(little: int) -> None:
    """For a day more neighbours than sought are asked to leave, and never those with most news."""
    useful = [b"u" + bytes([n]) * 31 for n in range(KEPT)]
    merits = dict.fromkeys(useful, little + 1)
    views, riders = free_riders(NEIGHBOURS, merits)
    merits.update(dict.fromkeys(riders, little))
    for peer in useful:
        views.linked(peer, "", Instant(0))
        views.neighbor(peer, Neighbor(Wish.URGE, 0), Instant(0))
    asked = {
        effect.peer
        for now in range(0, 86_400_000, 10_000)
        for effect in views.turn(Instant(now))
        if isinstance(effect, SendMessage) and effect.message == Disconnect(Parting.PLEASE)
    }
    assert asked == set(riders)


@pytest.mark.promise("threats.md", "members that relay nothing")
def test_agreeing_unasked_takes_no_place_beyond_the_last() -> None:
    """The cap on neighbours holds against who agrees to nothing; whom we asked gets a place."""
    merits: dict[bytes, int] = {}
    views, riders = free_riders(NEIGHBOURS_MAX, merits)
    merits[riders.pop(0)] = 1
    assert len(views.active) == NEIGHBOURS_MAX
    now = Instant(1_000)
    views.linked(TELLER, "x:1", now)
    told = views.neighbor(TELLER, Neighbor(Wish.AGREE, 0), now)
    assert told == [SendMessage(TELLER, Disconnect(Parting.LEAVING), control=True)]
    assert TELLER not in views.active
    views._send_request(TELLER, Wish.URGE, now)
    (left,) = views.neighbor(TELLER, Neighbor(Wish.AGREE, 0), now)
    assert isinstance(left, SendMessage)
    assert left.peer in riders
    assert TELLER in views.active
    assert len(views.active) == NEIGHBOURS_MAX


@pytest.mark.promise("threats.md", "members that relay nothing")
def test_the_overlay_learns_who_brought_news() -> None:
    now = Instant(0)
    engine = GossipEngine(me=ME, store=MemoryStore(), rng=random.Random(1), now=now)
    for event in (PeerUp(TELLER), PeerUp(ECHO), Grew(((LANE, 1),), (), TELLER)):
        engine.step(event, now)
    assert engine.overlay.views._merit(TELLER, now) > engine.overlay.views._merit(ECHO, now)
