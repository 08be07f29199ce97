"""Figure 8 of the Raft paper as a plot: an old entry is on a majority, and is overwritten.

(a) The leader's entry reaches a few, and it dies or is cut off with them. (b) Somebody else is
elected by the rest, and dies with its first entry. (c) Who has the old entry leads again and
spreads it. (d) It dies; the rival is back, and is elected.

In (d) the rival needs votes from logs that end with the old entry, not with the new leader's
first one. There are two ways to that, drawn by dice:

* *torn*: the new leader's wires break between the two entries, so that its followers have
  the old one only (5.4.2: it must not count as committed);
* *slow disk*: followers have both, and are cut off; the new leader itself loses the second,
  which its own slow disk had not yet taken (``finality.py``: the old one must not be signed).
"""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING

from p2pmed.testing.core.plotting import (
    ELECTED_MS,
    all_but,
    all_durable,
    begin,
    cut,
    leader_of,
    progress_of,
    sever,
)

if TYPE_CHECKING:
    from p2pmed.testing.core.faults import CoreMischief
    from p2pmed.testing.core.member import Member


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

    def _end(self, again: Member, rival: Member, told: list[Member]) -> None:
        """(d)"""
        world, mischief = self._world, self._mischief
        again.crash()
        world.net.heal()
        world.slow_disks.pop(again.place, None)
        if not self._torn:
            sever(world, told, all_but(world, *told))
            again.start()
        rival.start()

        def rise() -> None:
            world.net.heal()
            again.start()
            mischief.plotting = False

        mischief.during(4_000, rise)
