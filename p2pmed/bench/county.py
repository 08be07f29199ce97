"""A county and its villages: a lone transaction, a village's traffic, and a large intake.

Rule: the county is a real node in a process of its own, with its disk; villages are made
beforehand (``hamlets.py``). Traffic is counted between two cores in virtual time, so it does not
depend on the machine.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Final

from p2pmed.bench.county_drive import drive_bench
from p2pmed.bench.county_visitor import visitor_bench
from p2pmed.bench.hamlets import Core, News, Road, make_bundles
from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.results import BenchResult, median_of
from p2pmed.bench.size import SuiteSize
from p2pmed.bench.village import Process, Village
from p2pmed.bench.village_disk import village_disk
from p2pmed.bench.worker import PASSPHRASE
from p2pmed.errors import P2pmedError
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.insurance.scheme.rules import SETTLEMENT_TABLE, SchemeSettle
from p2pmed.node.home.setup import load_issuer, new_network
from p2pmed.replica.events import Submit
from p2pmed.replica.membership.mesh_founding import MeshPolicy

FEW: Final = 10
PATIENTS_A_VILLAGE: Final = 10
"""A visitor's clinic has so many times ``size.many`` patients."""
ROUNDS: Final = 9
"""Lone transactions at each county, in turn, so that other load weighs on both alike."""
TRAFFIC_ROUNDS: Final = 6
ROUND_MS: Final = 10_000
BUSY_EVERY: Final = 10
"""In each round one in so many other villages writes."""


async def county_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """All of them; ``size.many`` villages are compared with ten. Or only history, or a drive."""
    if size.history:
        from p2pmed.bench.county_history import history_bench

        return await history_bench(machine, size)
    if size.drive:
        return await drive_bench(size.many, size.years)
    results = await _intake(machine, size)
    if size.postgres:
        from p2pmed.bench.county_postgres import postgres_intake

        results += await postgres_intake(machine, size)
    if size.many:
        results = [*await _lone(machine.folder, size.many), *_traffic(size.many), *results]
        results += await visitor_bench(PATIENTS_A_VILLAGE * size.many)
        results += await drive_bench(size.many, size.years)
    return results


@asynccontextmanager
async def county_process(folder: Path) -> AsyncIterator[tuple[Process, CredentialIssuer]]:
    """A running county of one seat in a new network, and who enrols its villages."""
    network = Village(folder)
    try:
        county = await network.open(network.home(role="county", place="county"))
        await county.ask("found", members=[], engine="raft")
        yield county, load_issuer(folder / "authority", PASSPHRASE)
    finally:
        await network.close()


# --- a lone transaction -----------------------------------------------------------------------


async def _lone(folder: Path, many: int) -> list[BenchResult]:
    async with county_process(folder / "few") as few, county_process(folder / "many") as large:
        counties = [
            (county, await _settle(county, issuer, count))
            for (county, issuer), count in ((few, FEW), (large, many))
        ]
        carried: list[list[float]] = [[], []]
        own: list[list[float]] = [[], []]
        for _ in range(ROUNDS):
            for at, (county, hamlet) in enumerate(counties):
                hamlet.write(1)
                answer = await county.ask("arrive", **_plain(hamlet.news()), wait=True)
                carried[at].append(answer["cpu_s"] * 1_000)
                own[at] += [(await county.ask("lone"))["cpu_s"] * 1_000 for _ in range(3)]
    return [
        _compared(f"{name}, {many:,} villages", median_of(times[1]), median_of(times[0]), "ms")
        for name, times in (
            ("processor time for a village's lone transaction until anchored", carried),
            ("processor time for the county's own until final", own),
        )
    ]


async def _settle(county: Process, issuer: CredentialIssuer, count: int) -> Core:
    """Let a county anchor so many villages; returns the last of them."""
    road = Road(issuer)
    for number in range(count):
        hamlet = Core(road, f"county/{number}")
        hamlet.write(2)
        await county.ask("arrive", **_plain(hamlet.news()), wait=False)
    await county.ask("anchored")
    await county.ask("register")
    return hamlet


def _plain(news: News) -> dict[str, Any]:
    return {
        "entries": [raw.hex() for raw in news.entries],
        "ledger": news.ledger.hex(),
        "founding": news.founding.hex(),
        "blocks": [raw.hex() for raw in news.blocks],
    }


def _compared(name: str, value: float, few: float, unit: str, *, goal: bool = True) -> BenchResult:
    return BenchResult(
        name=name,
        value=value,
        unit=unit,
        limit=few,
        limit_name=f"the same with {FEW}",
        goal="<= 1.5 times that" if goal else "",
        details={"times": round(value / few, 2)},
    )


# --- a village's traffic ----------------------------------------------------------------------


def _traffic(many: int) -> list[BenchResult]:
    results = []
    for insured, more in ((False, ""), (True, ", with an insurer")):
        large, few = (village_among(count, insured=insured) for count in (many, FEW))
        name = f"a village's traffic in its first minute, {many:,} villages{more}"
        results.append(_compared(name, large.traffic() / 1e3, few.traffic() / 1e3, "kB"))
        results += [] if insured else village_disk(few, large, (FEW, many))
    return results


def village_among(others: int, *, own_part: bool = True, insured: bool = False) -> Core:
    """A new village that has written for a minute, while a tenth of the others did.

    ``insured``: in each round an insurer settles a claim of each of those, and of this one.
    """
    road = Road(new_network("bench"))
    county, busy = Core(road, "county", role="county"), []
    for number in range(others):
        hamlet = Core(road, f"county/{number}")
        hamlet.write(2)
        county.take_in(hamlet.news())
        if number % BUSY_EVERY == 0:
            busy.append(hamlet)
    road.run_for(ROUND_MS, [county])
    insurer = Core(road, "county", role="insurer") if insured else None
    policy = MeshPolicy(hold="" if own_part else "county/ours", own_part=own_part, follow=False)
    village = Core(road, "county/ours", policy=policy)
    road.link(village, county)
    for _ in range(TRAFFIC_ROUNDS):
        village.write(5)
        for hamlet in busy:
            hamlet.write(1)
            county.take_in(hamlet.news())
        if insurer is not None:
            places = (*(f"county/{n}" for n in range(0, others, BUSY_EVERY)), "county/ours")
            insurer.take(Submit(0, tuple(map(_decision, places))))
            county.take_in(insurer.news())
        road.run_for(ROUND_MS, [county, village])
    node = village.replica
    last = node.logs.entry(node.own_log, node.logs.next_seq(node.own_log) - 1)
    if insured and len(list(SETTLEMENT_TABLE.scan(node.overlay.state()))) < TRAFFIC_ROUNDS:
        raise P2pmedError("the village that was measured lacks its insurer's decisions")
    if last is None or not node.is_anchored(last):
        raise P2pmedError("the village that was measured is not anchored")
    return village


def _decision(place: str) -> Draft:
    """A decision about a place's claim; its sealed parts are random bytes of the usual sizes."""
    family, claim, said, taken, sums = map(secrets.token_bytes, (16, 32, 552, 552, 168))
    return Draft(body=SchemeSettle(family, claim, 0, b"", said, taken, sums, (place,)))


# --- a large intake ---------------------------------------------------------------------------


async def _intake(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    folder, total = machine.folder / "intake", size.villages * (size.each + 1)
    async with county_process(folder) as (county, issuer):
        bundles = make_bundles(issuer, folder, size.villages, size.each)
        before, start, memory = await county.ask("status"), time.monotonic(), []
        for path in bundles:
            await county.ask("take_in", path=str(path))
            memory.append((await county.ask("status"))["rss_mb"])
        arrived = time.monotonic()
        await county.ask("anchored")
        end, after = time.monotonic(), await county.ask("status")
    cpu_s = after["cpu_s"] - before["cpu_s"]
    return [
        BenchResult(
            name=f"intake of {size.villages:,} bundles of {size.each:,}, until anchored",
            value=total / (end - start),
            unit="tx/s",
            limit=1e6 / machine.ingest_us,
            limit_name="check + store on one core",
            goal=">= 2,000",
            details={"per_processor_second": round(total / cpu_s), "blocks": after["height"]},
        ),
        BenchResult(
            name="written for each",
            value=(after["written_bytes"] - before["written_bytes"]) / total / 1e3,
            unit="kB",
            goal="<= 5",
            details={"received_bytes": sum(path.stat().st_size for path in bundles) // total},
        ),
        BenchResult(
            name="memory at the end",
            value=after["rss_mb"],
            unit="MB",
            goal="flat",
            details={"at_the_start": before["rss_mb"], "half_way": memory[len(memory) // 2]},
        ),
        BenchResult(
            name="last arrival until all is anchored", value=end - arrived, unit="s", goal="<= 300"
        ),
    ]
