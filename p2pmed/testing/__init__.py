"""Worlds to embed against: seeded virtual time, and real nodes in a temporary folder.

``Simulation`` drives whole nodes in virtual time under partitions, power cuts and liars;
``local_network`` runs them for real on loopback. Names load when they are first used.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import lazy_exports

if TYPE_CHECKING:
    from p2pmed.testing.clinics import LocalClinic, local_clinic
    from p2pmed.testing.homes import PASSPHRASE, LocalNetwork, local_network, run, until
    from p2pmed.testing.simulation import LinkFaults, SimNode, Simulation

__all__ = [
    "PASSPHRASE",
    "LinkFaults",
    "LocalClinic",
    "LocalNetwork",
    "SimNode",
    "Simulation",
    "local_clinic",
    "local_network",
    "run",
    "until",
]
if not TYPE_CHECKING:  # or type checkers would accept every misspelt name
    __getattr__ = lazy_exports(globals())


def __dir__() -> list[str]:
    return sorted(__all__)
