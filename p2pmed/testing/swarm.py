"""Which kinds of fault a seed has, and how bad its links and disks are.

Swarm testing (Groce et al. 2012): if every run had every kind of fault, some bugs would never
show, because one kind hides another. So each seed switches each kind on or off, and draws the
weather on the links once.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from random import Random
from typing import Final

from p2pmed.testing.network import LinkFaults
from p2pmed.testing.sim_node import FLUSH_MS

DELAYS_MS: Final = ((1, 5), (1, 5), (5, 80), (5, 200), (1, 400))
"""Classes of links: good routers, and bad radios."""
LIES_TOLD: Final = (1, 1, 2, 3)
SHARES: Final = (0.15, 0.4, 0.7)
"""Of the kinds that are no lies, a seed has one of these."""
FLUSHES_MS: Final = (FLUSH_MS, FLUSH_MS, (5, 60), (20, 200))
"""Classes of disks: good ones, and worn cards."""


def draw_kinds(
    dice: Random, kinds: Collection[str], lies: Mapping[str, int], *, lying: bool
) -> tuple[str, ...]:
    """Few kinds, or most; and few lies, each told often: many would hide each other.

    ``lies`` are weighted; there are some only if a device is ``lying``.
    """
    share = dice.choice(SHARES[:2] if lying else SHARES)
    drawn = [kind for kind in kinds if kind not in lies and dice.random() < share]
    drawn += ["power cut", "partition"] if len(drawn) < 2 else []
    possible = [lie for lie in lies if lie in kinds]
    if lying and possible:
        weights = [lies[lie] for lie in possible]
        drawn += dict.fromkeys(dice.choices(possible, weights, k=dice.choice(LIES_TOLD)))
    return tuple(drawn)


def draw_weather(dice: Random) -> LinkFaults:
    """What happens to messages all through a seed."""
    return LinkFaults(
        loss=dice.choice((0, 0, 1, 5, 15, 30)),
        duplicates=dice.choice((0, 0, 5, 30)),
        delay_ms=dice.choice(DELAYS_MS),
        reorder=dice.random() < 0.5,
    )


def draw_flushes(dice: Random) -> tuple[int, int]:
    """How long the disks of a seed take, at least and at most."""
    return dice.choice(FLUSHES_MS)
