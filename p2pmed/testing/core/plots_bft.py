"""Plots against R12: who forgets its votes meets those who know least.

The bound that a seat draws from its answers must hold for the worst of them (``first_vote.py``).
"""

from __future__ import annotations

from collections.abc import Sequence
from random import Random
from typing import TYPE_CHECKING, Final

from p2pmed.testing.core.plot_parts import all_but, cut, join, sever, view_of

if TYPE_CHECKING:
    from p2pmed.testing.core.faults import CoreMischief
    from p2pmed.testing.core.member import Member

NOTARIZE: Final = 1
"""As it is spelt on the wire."""


def lonely_amnesia(mischief: CoreMischief, dice: Random) -> bool:
    """One member lags; another votes, forgets, and for a while meets the laggard alone.

    Against Raft, where nobody may forget, it is a partition, and is counted as one.
    """
    honest = mischief.world.honest
    if len(honest) < 3:
        return False
    victim, laggard = dice.sample(honest, 2)
    rest = [m for m in mischief.world.members if m not in (victim, laggard)]
    late = dice.randint(300, 1_500)
    mischief.between([laggard], [*rest, victim], both=True, wait=late)

    def forget() -> None:
        mischief.between([victim], rest, both=True, wait=dice.randint(200, 500))
        mischief.forget_at_once(victim)

    mischief.during(
        late - dice.randint(1, 60), lambda: mischief.between([victim], rest, both=False, wait=60)
    )
    mischief.during(late, forget)
    if not mischief.world.recovers:
        mischief.counts["partition"] += 1
    return mischief.world.recovers


def leader_amnesia(mischief: CoreMischief, dice: Random) -> bool:
    """The next leader alone learns that a view is over; it votes in the next, and forgets."""
    if mischief.plotting or not mischief.world.is_bft or len(mischief.world.honest) < 3:
        return False
    mischief.plotting = True
    _Stranding(mischief, dice, None).begin()
    return True


def laggard_amnesia(mischief: CoreMischief, dice: Random) -> bool:
    """The same, and the first whom it meets has missed the last views."""
    world = mischief.world
    if mischief.plotting or not world.is_bft or len(world.honest) < 3:
        return False
    mischief.plotting = True
    laggard = dice.choice(world.honest)
    sever(world, [laggard], all_but(world, laggard))
    began = view_of(world)
    beyond = began + dice.randint(3, 8)

    def far() -> int | None:
        view = view_of(world)
        if view >= beyond:
            return view
        world.submit((1, 4))
        return None

    mischief.once(
        far,
        lambda _: _Stranding(mischief, dice, laggard).begin(),
        patience=4_000,
        every=40,
        pushes=True,
    )
    return True


class _Stranding:
    """The leader of the next view alone gathers the votes of this one, votes, and forgets.

    With a ``laggard``, that is the first whom it meets again.
    """

    def __init__(self, mischief: CoreMischief, dice: Random, laggard: Member | None) -> None:
        self._mischief, self._dice, self._world = mischief, dice, mischief.world
        self._laggard = laggard
        self._struck = False

    def begin(self) -> None:
        """Order something, and wait for the votes."""
        self._world.submit((1, 4))
        self._mischief.once(self._voted, self._strand, patience=600, every=1)
        for lap in range(1, 6):  # what is ordered at once leaves no view to strike in
            self._mischief.during(lap * 80, self._push)

    def _push(self) -> None:
        if not self._struck:
            self._world.submit((1, 4))

    def _voted(self) -> Member | None:
        """The next leader, once enough others voted in this view."""
        world, view = self._world, view_of(self._world)
        validator_index = (view + 1) % len(world.epoch.validators)
        said = [
            s
            for s in world.places
            if s != validator_index and world.oracle.has_said(s, view, NOTARIZE)
        ]
        victim = next((m for m in world.honest if m.seat == validator_index and m.up), None)
        enough = len(said) >= world.oracle.quorum - 1
        return victim if victim is not self._laggard and enough else None

    def _strand(self, victim: Member) -> None:
        self._struck = True
        world, mischief = self._world, self._mischief
        others, view = all_but(world, victim), view_of(world)
        cut(world, others, others)
        cut(world, [victim], others)
        world.submit(first=victim)
        mischief.once(
            lambda: True if world.oracle.has_said(victim.seat, view + 1, NOTARIZE) else None,
            lambda _: self._forget(victim, others),
            patience=400,
            every=1,
        )
        mischief.during(450, lambda: None if mischief.plotting else world.net.heal())

    def _forget(self, victim: Member, others: Sequence[Member]) -> None:
        world, mischief, dice = self._world, self._mischief, self._dice
        world.submit(first=victim)
        alone = 0
        if self._laggard is not None:
            alone = dice.randint(40, 150)
            cut(world, others, [victim])
            join(world, [victim], [self._laggard])
            join(world, [self._laggard], [victim])
        mischief.forget_at_once(victim)

        def meet() -> None:
            join(world, [victim], others)
            join(world, others, [victim])

        mischief.during(alone, meet)
        mischief.during(alone + dice.randint(50, 1_500), self._end)

    def _end(self) -> None:
        self._world.net.heal()
        self._mischief.plotting = False
