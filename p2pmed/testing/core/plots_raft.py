"""Plots against Raft: leaders that are lost while only some know, and words that come late."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from random import Random
from typing import TYPE_CHECKING

from p2pmed.testing.core.plot_parts import (
    ELECTED_MS,
    all_but,
    all_durable,
    begin,
    cut,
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


def late_messages(mischief: CoreMischief, dice: Random) -> bool:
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


def unannounced_decision(mischief: CoreMischief, dice: Random) -> bool:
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


# --- figure 8 of the Raft paper as a plot: an old entry is on a majority, and is overwritten --
# (a) The leader's entry reaches a few, and it dies or is cut off with them. (b) Somebody else is
# elected by the rest, and dies with its first entry. (c) Who has the old entry leads again and
# spreads it. (d) It dies; the rival is back, and is elected.
#
# In (d) the rival needs votes from logs that end with the old entry, not with the new leader's
# first one. There are two ways to that, drawn by dice:
#
# * *torn*: the new leader's wires break between the two entries, so that its followers have
#   the old one only (5.4.2: it must not count as committed);
# * *slow disk*: followers have both, and are cut off; the new leader itself loses the second,
#   which its own slow disk had not yet taken (`finality.py`: the old one must not be signed).


def figure_8(mischief: CoreMischief, dice: Random) -> bool:
    """Begin it, if everybody is here."""
    if not all(member.up for member in mischief.world.members):
        return False
    leader = begin(mischief)
    if leader is None:
        return False
    _Figure8(mischief, dice, leader).begin()
    return True


class _Figure8:
    """One such plot."""

    def __init__(self, mischief: CoreMischief, dice: Random, leader: Member) -> None:
        self._mischief, self._dice, self._world = mischief, dice, mischief.world
        self._old = leader
        """Leads in (a), and again in (c)."""
        others = all_but(self._world, leader)
        dice.shuffle(others)
        spare = len(others) - self._world.epoch.quorum
        self._few, self._rest = others[:spare], others[spare:]
        self._torn = dice.random() < 0.5

    def begin(self) -> None:
        """(a)"""
        old = self._old
        last = int(old.status["log_last"])
        sever(self._world, [old], self._rest)
        self._world.submit((1, 4), first=old)
        self._mischief.once(
            lambda: old if all_durable(old) and int(old.status["log_last"]) > last else None,
            self._leave,
            patience=600,
            every=1,
        )

    def _leave(self, _: Member) -> None:
        if self._torn:
            self._old.crash()
        sever(self._world, self._few, self._rest)
        self._mischief.once(
            lambda: leader_of(self._rest),
            self._rival,
            patience=ELECTED_MS,
            every=1,
        )

    def _rival(self, rival: Member) -> None:
        """(b)"""
        cut(self._world, [rival], all_but(self._world, rival))
        self._mischief.once(
            lambda: rival if all_durable(rival) else None,
            self._back,
            patience=1_000,
            every=1,
        )

    def _back(self, rival: Member) -> None:
        term = rival.current
        rival.crash()
        self._world.net.heal()
        cut(self._world, [rival], all_but(self._world, rival))  # what it said is still on its way
        self._old.start()
        if not self._torn:
            self._world.slow_disks[self._old.place] = (100, 300)

        self._mischief.once(
            lambda: leader_of(self._world.members, since=term),
            lambda leader: self._spread(leader, rival),
            patience=ELECTED_MS,
            every=1,
        )

    def _spread(self, again: Member, rival: Member) -> None:
        """(c)"""
        world, dice = self._world, self._dice
        left = all_but(world, again, rival)
        dice.shuffle(left)
        if self._torn:
            for member in left:
                world.net.snap(again.place, member.place, dice.choice((1, 1, 2)))
        else:
            cut(world, [again], left[1:])
        before = progress_of(again)
        self._mischief.once(
            lambda: again if progress_of(again) > before else None,
            lambda _: self._end(again, rival, left[:1]),
            patience=500,
            every=1,
        )

    def _end(self, again: Member, rival: Member, reported: list[Member]) -> None:
        """(d)"""
        world, mischief = self._world, self._mischief
        again.crash()
        world.net.heal()
        world.slow_disks.pop(again.place, None)
        if not self._torn:
            sever(world, reported, all_but(world, *reported))
            again.start()
        rival.start()

        def rise() -> None:
            world.net.heal()
            again.start()
            mischief.plotting = False

        mischief.during(4_000, rise)
