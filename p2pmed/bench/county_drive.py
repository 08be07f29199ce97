"""A village's drive after a week: in a small county, in a large one, and after ten years.

County and village are real nodes in this process; the other villages are ``hamlets.py``'s. A week
is small, so that whatever grows with the county or with its history weighs much.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from contextlib import AsyncExitStack
from typing import Final

from p2pmed import Node
from p2pmed.app.drives.exchange import take_in, write_out
from p2pmed.bench.hamlets import Core, Road
from p2pmed.bench.load import records, registration
from p2pmed.bench.results import BenchResult, median_of
from p2pmed.errors import P2pmedError
from p2pmed.functions.receipts import Receipt
from p2pmed.mesh.county import anchored_height
from p2pmed.node.home.setup import load_issuer
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.homes import PASSPHRASE, LocalNetwork, local_network, until

FEW: Final = 10
WEEK: Final = 12
COUNTY_WEEK: Final = 2
"""Transactions of the village, and of the county itself, about a new patient in each week."""
QUARTER: Final = 13
"""Weeks between two rounds of the history."""
WEEKS: Final = 9
"""Measured at each county, in turn, so that other load weighs on all alike."""
WAIT_S: Final = 600.0


class _County:
    """A county, and the one village whose drive is measured."""

    office: Node
    village: Node

    def __init__(self, network: LocalNetwork) -> None:
        self._network, self._drive = network, network.folder / "drive"
        self._drive.mkdir()
        self.sizes: list[float] = []
        self.times: list[float] = []

    async def settle(self, villages: int, years: int) -> None:
        """Let the county anchor so many villages, and live with ours for so many years."""
        self.office = await self._open("county", "county")
        self.village = await self._open("clinic", "county/ours")
        road = Road(load_issuer(self._network.folder / "authority", PASSPHRASE))
        for number in range(villages - 1):
            hamlet = Core(road, f"county/{number}")
            hamlet.write(2)
            news = hamlet.news()
            await self.office.import_entries(news.entries)
            await self.office.import_chain(news.ledger, news.founding, news.blocks)
        for _ in range(4 * years):
            await self.round(QUARTER)
        for _ in range(2):  # until the drive has nothing of the last quarter
            await self.round(1)
        self.sizes, self.times = [], []

    async def _open(self, role: str, place: str) -> Node:
        home, policy = (
            self._network.home(role, place=place),
            MeshPolicy(follow=False, own_part=True),
        )
        node = await self._network.open(home, mesh=policy, connect=False)
        await node.found_mesh()
        return node

    async def round(self, weeks: int) -> None:
        """Work for so many weeks, and carry the drive to the county and back."""
        office, village, drive = self.office, self.village, self._drive
        for _ in range(weeks):
            await _work(office, COUNTY_WEEK)
            last = village.find((await _work(village, WEEK)).id)
        assert last is not None
        ledger = village.ledger or b""
        await write_out(village, drive, await take_in(village, drive))
        arrivals = await take_in(office, drive)
        await until(lambda: _can_prove(office, ledger), "the anchor", seconds=WAIT_S)
        start = time.process_time()
        await write_out(office, drive, arrivals)
        self.times.append((time.process_time() - start) * 1e3)
        self.sizes.append(sum(file.stat().st_size for file in drive.iterdir()) / 1e3)
        await take_in(village, drive)
        if not village.is_anchored(last):
            raise P2pmedError("the drive that was measured did not bring the village's anchor")


def _can_prove(office: Node, ledger: bytes) -> bool:
    """Whether a county has anchored all of a ledger, in a block that is on its disk."""
    core = office.inner.core
    assert core.home is not None  # it was founded
    stored = min(core.home.durable_height, core.chains.height(core.home.ledger))
    is_anchored = anchored_height(core.home.chain.state, ledger) == core.chains.height(ledger)
    return is_anchored and stored == core.home.chain.height


async def _work(node: Node, count: int) -> Receipt:
    patient = secrets.token_bytes(16)
    *_, last = await node.submit_drafts([registration(patient), *records(patient, count - 1)])
    await last.final(timeout=WAIT_S)
    return last


async def drive_bench(many: int, years: int) -> list[BenchResult]:
    """Compare ``many`` villages with ten, and ``years`` of history with one."""
    async with AsyncExitStack() as stack:
        few, large, old = counties = [
            _County(await stack.enter_async_context(local_network())) for _ in range(3)
        ]
        await asyncio.gather(few.settle(FEW, 1), large.settle(many, 1), old.settle(FEW, years))
        for _ in range(WEEKS):
            for each in counties:
                await each.round(1)
    return [
        BenchResult(
            name=f"{what}, {case}",
            value=median_of(values),
            unit=unit,
            limit=median_of(base),
            limit_name=f"with {FEW} villages, after a year",
            goal="<= 1.5 times that",
            details={"times": round(median_of(values) / median_of(base), 2)},
        )
        for county, case in ((large, f"{many:,} villages"), (old, f"after {years} years"))
        for what, unit, values, base in (
            ("a village's drive after a week", "kB", county.sizes, few.sizes),
            ("the county's processor time to write it", "ms", county.times, few.times),
        )
    ]
