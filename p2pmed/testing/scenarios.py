"""The scenarios that ``p2pmed sim`` can play, each with the defects that it must find.

To add one: a callable ``(seed, SeedOptions) -> SeedReport`` (``scenario.py``), a row here, and,
if it has defects of its own, a table of ``Defects``. Rows name their module, which loads
when it is played: a command line must not pay for a simulator.
"""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING, Final, cast

from p2pmed.functions.hooks import load
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.testing.defect_patches import InjectedDefect
    from p2pmed.testing.scenario import Play


class Scenario(Value, kw_only=True):
    """One row."""

    about: str
    play: str
    """``module:name`` of the callable."""
    planted: str = ""
    """``module:name`` of its table of defects; none, if it has none of its own."""


SCENARIOS: Final[Mapping[str, Scenario]] = MappingProxyType(
    {
        "village": Scenario(
            about="whole nodes of one mesh, the engines in turn by the parity of the seed",
            play="p2pmed.testing.village:play",
            planted="p2pmed.testing.node_defects:FOR_DICE",
        ),
        "liar": Scenario(
            about="the village of one device that tells every lie there is, one after another",
            play="p2pmed.testing.faulty_village:play",
            planted="p2pmed.testing.lie_defects:FOR_FAULTY",
        ),
        "restored": Scenario(
            about="the village of one device whose disk goes back in time, with many snapshots",
            play="p2pmed.testing.restored_village:play",
        ),
        "county": Scenario(
            about="two villages that never met, a hermit, and a hospital",
            play="p2pmed.testing.county:play",
        ),
        "part": Scenario(
            about="villages that hear of their own part only, and a county of three seats",
            play="p2pmed.testing.own_part:play",
        ),
        "supply": Scenario(
            about="packs of cut-off villages, copies of them and a recall; with --nodes 50, 10,000",
            play="p2pmed.testing.supply:play",
        ),
        "merge": Scenario(
            about="villages that update, lose a device to each other, close a clinic and merge",
            play="p2pmed.testing.merges:play",
            planted="p2pmed.testing.merges:DEFECTS",
        ),
        "years": Scenario(
            about="five years of lone clinics and a lone county: bundles, restores and renewals",
            play="p2pmed.testing.years:play",
            planted="p2pmed.testing.years:DEFECTS",
        ),
        "bft": Scenario(
            about="BFT engines alone, with as many liars as they withstand",
            play="p2pmed.testing.core.scenario:play_bft",
            planted="p2pmed.testing.core.planted_bft:BFT",
        ),
        "raft": Scenario(
            about="Raft engines alone",
            play="p2pmed.testing.core.scenario:play_raft",
            planted="p2pmed.testing.core.planted_raft:RAFT",
        ),
        "gossip": Scenario(
            about="gossip engines alone: small networks cut into parts, or --nodes of one",
            play="p2pmed.testing.overlay.scenario:play",
        ),
        "consent": Scenario(
            about="leave to read and the audit of readings, with 3 to 5 nodes and no ciphers",
            play="p2pmed.testing.consent:play",
            planted="p2pmed.testing.consent_defects:CONSENT_DEFECTS",
        ),
    }
)


def play_of(scenario: str) -> Play:
    """The callable. Raises ``KeyError``."""
    return cast("Play", load(SCENARIOS[scenario].play))


def defects(scenario: str) -> Mapping[str, InjectedDefect]:
    """The scenario's own defects, by name; empty if it has none. Raises ``KeyError``."""
    place = SCENARIOS[scenario].planted
    return cast("Mapping[str, InjectedDefect]", load(place)) if place else {}


def scenario_of_defect(name: str) -> str | None:
    """In which scenario a defect is looked for; ``None`` if there is no such defect."""
    return next((scenario for scenario in SCENARIOS if name in defects(scenario)), None)
