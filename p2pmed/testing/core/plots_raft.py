"""Plots against Raft: leaders that are lost while only some know, and words that come late."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from random import Random
from typing import TYPE_CHECKING

from p2pmed.testing.core.plotting import (
    ELECTED_MS,
    all_but,
    begin,
    leader_of,
    progress_of,
    sever,
    stands,
    time_out,
)

if TYPE_CHECKING:
    from p2pmed.testing.core.faults import CoreMischief
    from p2pmed.testing.core.member import Member

Letters = Mapping[int, Sequence[bytes]]
"""Place of the other end -> what was held on its way."""


def torn_leaders(mischief: CoreMischief, dice: Random) -> bool:
    """Leader after leader gets its entries to a few, and dies."""
    world = mischief.world

    def tear() -> None:
        leader = mischief.leader()
        if leader is None:
            return
        world.submit(everywhere=False)
        few = dice.randint(0, len(world.members) // 2)
        others = all_but(world, leader)
        dice.shuffle(others)
        mischief.between([leader], others[few:], both=False, wait=200)
        mischief.during(
            dice.randint(4, 40), lambda: mischief.down(leader, dice.randint(100, 1_500))
        )

    for lap in range(dice.randint(2, 4)):
        mischief.during(1 + lap * dice.randint(1_200, 2_000), tear)
    return True


def newcomer_leads(mischief: CoreMischief, dice: Random) -> bool:
    """A member misses more than logs keep; soon after its return the leader is lost."""
    world = mischief.world
    leader = mischief.leader()
    if mischief.plotting or leader is None or len(world.members) < 3:
        return False
    mischief.plotting = True
    late = dice.choice(all_but(world, leader))
    sever(world, [late], all_but(world, late))
    for lap in range(dice.randint(8, 24)):
        mischief.during(lap * 50, lambda: world.submit((1, 4)))

    def join() -> None:
        world.net.heal()
        mischief.during(dice.randint(20, 900), strike)

    def strike() -> None:
        mischief.plotting = False
        leading = mischief.leader()
        if leading is not None and leading is not late:
            mischief.down(leading, dice.randint(1_500, 5_000))

    mischief.during(dice.randint(1_300, 2_000), join)
    return True


def late_words(mischief: CoreMischief, dice: Random) -> bool:
    """What was said in one term is heard in another."""
    return (_late_votes if dice.random() < 0.5 else _late_entries)(mischief, dice)


def _late_votes(mischief: CoreMischief, dice: Random) -> bool:
    """A candidate's votes come when it stands again, in a later term, and nobody hears it."""
    world = mischief.world
    leader = begin(mischief)
    if leader is None:
        return False

    def hold(candidate: Member) -> None:
        for other in all_but(world, candidate):
            world.net.hold(other.place, candidate.place)
        mischief.during(dice.randint(20, 400), lambda: again(candidate))

    def again(candidate: Member) -> None:
        term, places = candidate.current, [m.place for m in all_but(world, candidate)]
        letters = {place: world.net.held(place, candidate.place) for place in places}
        leader.start()
        time_out(candidate)
        mischief.once(
            lambda: candidate if stands(candidate) and candidate.current > term else None,
            lambda _: strand(candidate, letters),
            patience=3_000,
            every=1,
        )

    def strand(candidate: Member, letters: Letters) -> None:
        mischief.between([candidate], all_but(world, candidate), both=False, wait=3_000)
        for place, messages in letters.items():
            world.net.bring(place, candidate.place, messages)
        mischief.during(3_000, end)

    def end() -> None:
        mischief.plotting = False

    leader.crash()
    mischief.once(
        lambda: next((m for m in world.members if stands(m)), None),
        hold,
        patience=ELECTED_MS,
        every=1,
    )
    return True


def _late_entries(mischief: CoreMischief, dice: Random) -> bool:
    """What a leader said comes when its successor has committed, told nobody, and is lost."""
    world = mischief.world
    leader = begin(mischief)
    if leader is None:
        return False
    others = all_but(world, leader)
    for other in others:
        world.net.hold(leader.place, other.place)
    world.submit((1, 4), first=leader)

    def strand() -> None:
        letters = {m.place: world.net.held(leader.place, m.place) for m in others}
        sever(world, [leader], others)
        mischief.once(
            lambda: leader_of(others),
            lambda rival: follow(rival, progress_of(rival), letters),
            patience=ELECTED_MS,
            every=1,
        )

    def follow(rival: Member, before: int, letters: Letters) -> None:
        mischief.once(
            lambda: rival if progress_of(rival) > before else None,
            lambda _: bring(rival, letters),
            patience=1_000,
            every=1,
        )

    def bring(rival: Member, letters: Letters) -> None:
        sever(world, [rival], all_but(world, rival))
        for place, messages in letters.items():
            world.net.bring(leader.place, place, messages)
        mischief.during(dice.randint(1, 40), lambda: end(rival))

    def end(rival: Member) -> None:
        world.net.heal()
        mischief.plotting = False
        mischief.down(rival, dice.randint(2_000, 5_000))

    mischief.during(dice.randint(10, 80), strand)
    return True


def untold(mischief: CoreMischief, dice: Random) -> bool:
    """A leader decides, tells a few of it, and is lost; nothing new is ordered for a while."""
    world = mischief.world
    leader = begin(mischief)
    if leader is None:
        return False
    item = world.submit((1, 4))
    others = all_but(world, leader)
    dice.shuffle(others)

    def strand(_: bool) -> None:
        mischief.between([leader], others[dice.randint(0, 1) :], both=False, wait=100)
        mischief.during(dice.randint(1, 20), end)

    def end() -> None:
        mischief.plotting = False
        mischief.down(leader, dice.randint(2_000, 5_000))

    mischief.once(
        lambda: True if item in leader.application.decided else None,
        strand,
        patience=600,
        every=1,
    )
    return True
