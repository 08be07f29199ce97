"""The scenarios ``raft`` and ``bft`` of ``p2pmed sim``: engines alone, one seed each.

A planted defect is switched on around the run by ``planting.patched``; nothing else differs.
"""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from p2pmed.testing.core.planted_bft import BFT as BFT_DEFECTS
from p2pmed.testing.core.planted_raft import RAFT as RAFT_DEFECTS
from p2pmed.testing.core.story import Run, draw_cast, draw_story
from p2pmed.testing.defect_patches import InjectedDefect, patched
from p2pmed.testing.scenario import SeedOptions, SeedReport


def play_bft(seed: int, options: SeedOptions) -> SeedReport:
    """One seed of a BFT mesh. Raises ``KeyError`` for an unknown defect."""
    return _play("bft", seed, options)


def play_raft(seed: int, options: SeedOptions) -> SeedReport:
    """One seed of a Raft mesh. Raises ``KeyError`` for an unknown defect."""
    return _play("raft", seed, options)


def _play(engine: str, seed: int, options: SeedOptions) -> SeedReport:
    cast = draw_cast(engine, seed)
    drawn = draw_story(engine, seed, cast.seats)
    story = drawn if options.steps is None else options.steps
    with patched(DEFECTS[options.planted].patches if options.planted else ()):
        return Run(cast, seed, story).play()


DEFECTS: Final[Mapping[str, InjectedDefect]] = MappingProxyType({**RAFT_DEFECTS, **BFT_DEFECTS})
