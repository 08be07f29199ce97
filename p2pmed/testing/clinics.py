"""A ready county for an application's tests: one clinic of two laptops, and a hospital."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Final

from p2pmed import Node
from p2pmed.medical.record.access.parties import devices_at
from p2pmed.testing.homes import LocalNetwork, local_network, until

CLINIC: Final = "shan/mu/clinic"
HOSPITAL: Final = "shan/hospital/main"


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalClinic:
    """The running nodes of ``local_clinic``; ``PASSPHRASE`` unlocks each."""

    east: Node
    """A laptop of the clinic ``shan/mu/clinic``."""
    west: Node
    """Its other laptop, which reads the same patients."""
    hospital: Node
    """It takes referrals to ``shan/hospital/main``."""
    county: Node
    """It anchors the village's ledger, and reads no record without a grant."""
    network: LocalNetwork
    """Switches a node off and on, and adds others."""

    async def settle(self) -> None:
        """Wait until the running nodes have all that any of them wrote. Raises ``TimeoutError``."""
        nodes = self.network.nodes
        ends = [(e.desk.own_log, e.desk.logs.next_seq(e.desk.own_log)) for e in nodes]

        def is_everywhere() -> bool:
            return all(e.desk.logs.next_seq(log) >= end for e in nodes for log, end in ends)

        await until(is_everywhere, "everybody has everything")
        for node in nodes:
            await node.catch_up()


@asynccontextmanager
async def local_clinic() -> AsyncIterator[LocalClinic]:
    """Run one clinic of two laptops, a county and a hospital, on loopback in a temporary folder.

    Leaving the block removes everything.
    """
    async with local_network() as network:
        county = await network.open(network.home("county", name="county", place="shan"))
        hospital = await network.open(network.home("hospital", name="main", place=HOSPITAL))
        await network.found_mesh(county, hospital, engine="raft", name="shan")
        east = await network.open(network.home("clinic", name="east", place=CLINIC))
        await asyncio.sleep(0.002)  # the laptop that began first is the clinic, by the millisecond
        west = await network.open(network.home("clinic", name="west", place=CLINIC))
        await network.found_mesh(east, west, engine="raft", name="mu")
        clinic = LocalClinic(
            east=east, west=west, hospital=hospital, county=county, network=network
        )
        await clinic.settle()
        await east.facility.admit(west.key)
        await west.facility.admitted()
        await until(lambda: devices_at(east.desk, HOSPITAL), "the clinic knows the hospital")
        await until(lambda: devices_at(west.desk, HOSPITAL), "the clinic knows the hospital")
        await clinic.settle()
        yield clinic
