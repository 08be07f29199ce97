"""Define the benchmarks that ``p2pmed bench tables`` runs, in running order.

A part is measured in pairs with another library or version, or once by itself.
One round gives all figures of its part.
"""

from __future__ import annotations

import asyncio
import tempfile
from collections.abc import Awaitable, Callable, Mapping
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final, Literal, TypeAlias

from p2pmed.bench import clicks, start_cost
from p2pmed.bench.consensus import consensus_bench
from p2pmed.bench.county import county_bench
from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.peer import measure_peer, peer_round, saturated_peer_round
from p2pmed.bench.results import BenchResult
from p2pmed.bench.single import catch_up_bench, submit_bench
from p2pmed.bench.size import SuiteSize
from p2pmed.bench.state_machine import machine_round, saturated_round
from p2pmed.bench.village import printed_by
from p2pmed.values import Value, replace

Figures: TypeAlias = dict[str, float]

RESTART_SHARE: Final = 5
"""A machine restarts after one in so many of ``SuiteSize.calls``."""


class BenchSide(Value, kw_only=True):
    """One side of a benchmark comparison: this version of p2pmed, or its baseline."""

    package: Path
    """The folder that has the package ``p2pmed``."""
    folder: Path
    """For its files, kept between the rounds."""
    size: SuiteSize
    is_other: bool

    async def run(self, script: str, *arguments: object) -> Any:
        """Run a benchmark script against the p2pmed version under test, and return its output."""
        path = Path(__file__).with_name(script)
        return await printed_by("-P", str(path), *map(str, arguments), package=self.package)


class Part(Value, kw_only=True):
    """One benchmark: how to prepare and measure it, and which baseline it is compared with."""

    measure: Callable[[BenchSide], Awaitable[Figures]]
    prepare: Callable[[BenchSide], Awaitable[object]] | None = None
    beside: Literal["peer", "version", ""] = "version"
    peer: str = "PySyncObj"
    """The library that it needs unless it is measured beside a version; in lower case, a module."""

    @property
    def lacks_peer(self) -> bool:
        """Whether that is a Python package that is not installed; PouchDB's run names its own."""
        is_needed = self.beside != "version" and self.peer != "PouchDB"
        return is_needed and not find_spec(self.peer.lower())


async def _machine(side: BenchSide) -> Figures:
    """Saturation gets new nodes, since the peer's rate depends on how many rows it has."""
    ours, theirs = (machine_round, saturated_round), (peer_round, saturated_peer_round)
    found: Figures = {}
    for measure in theirs if side.is_other else ours:
        with tempfile.TemporaryDirectory(dir=side.folder) as folder:
            found |= await measure(Path(folder), side.size)
    return found


def _picked(results: list[BenchResult], **names: str) -> Figures:
    """For each key the value of the first result whose name has that text."""
    return {key: next(e.value for e in results if text in e.name) for key, text in names.items()}


async def _once(side: BenchSide) -> Figures:
    size = replace(side.size, meshes=(("bft", 4),), many=0)
    machine = BenchMachine(side.folder, seconds=size.seconds, entries=size.entries)
    submit, bft = await submit_bench(machine, size), await consensus_bench(machine, size)
    return (
        _picked(submit, submit="1 in flight, p50", submit_rate="64 in flight")
        | _picked(bft, bft_rate="many in flight", bft_lone="one in flight, p50", bft_kill="killed")
        | _picked(await measure_peer(side.folder, size, synced=True), flushing_peer="as many")
        | _picked(await catch_up_bench(machine, size), catch_up="catch-up")
        | _picked(await county_bench(machine, size), intake="intake", intake_written="written")
    )


async def _live(side: BenchSide) -> Figures:
    library = "zenoh" if side.is_other else "p2pmed"
    with tempfile.TemporaryDirectory(dir=side.folder) as folder:
        arguments = library, folder, str(side.size.load_s)
        found: Figures = await printed_by("-m", "p2pmed.bench.live", *arguments)
    return found


async def _maps(side: BenchSide) -> Figures:
    library = "PouchDB" if side.is_other else "p2pmed"
    with tempfile.TemporaryDirectory(dir=side.folder) as folder:
        arguments = library, folder, str(side.size.keys)
        found: Figures = await printed_by("-m", "p2pmed.bench.maps", *arguments)
    return found


async def _program(side: BenchSide) -> Figures:
    with tempfile.TemporaryDirectory(dir=side.folder) as folder:
        found: Figures = await side.run("program_work.py", side.package / "README.md", folder)
    return found


async def _prepare_start(side: BenchSide) -> None:
    await side.run("node_work.py", "fill_machine", side.folder, side.size.calls // RESTART_SHARE)
    for medicine in (True, False):
        await start_cost.make_home(side.folder / str(medicine), side.package, medicine=medicine)


async def _start(side: BenchSide) -> Figures:
    calls, idle_s = side.size.calls // RESTART_SHARE, min(side.size.load_s, start_cost.IDLE_S)
    found: Figures = await side.run("node_work.py", "restart", side.folder, calls)
    homes = (side.folder / str(medicine) for medicine in (True, False))
    clinic, plain = await asyncio.gather(
        *(start_cost.start(e, idle_s, side.package) for e in homes)
    )
    names = ("clinic start", "clinic memory", "plain start", "plain memory")
    return found | dict(zip(names, (*clinic, *plain), strict=True))


async def _prepare_clicks(side: BenchSide) -> None:
    await clicks.work(side.package, "fill", side.folder / "charts", 0)
    await clicks.work(side.package, "fill", side.folder / "people", side.size.patients)


async def _clicks(side: BenchSide) -> Figures:
    charts, people = side.folder / "charts", side.folder / "people"
    found: Figures = await clicks.work(side.package, "measure", charts, 0)
    found |= await clicks.work(side.package, "first", charts, 0)
    found |= await clicks.work(side.package, "measure", people, side.size.patients)
    return found


PARTS: Final[Mapping[str, Part]] = {
    "machine": Part(measure=_machine, beside="peer"),
    "live": Part(measure=_live, beside="peer", peer="zenoh"),
    "maps": Part(measure=_maps, beside="peer", peer="PouchDB"),
    "single": Part(measure=_once, beside=""),
    "start": Part(measure=_start, prepare=_prepare_start),
    "member": Part(measure=lambda side: side.run("member_work.py")),
    "follow": Part(
        measure=lambda side: side.run("node_work.py", "follow", side.folder, 0),
        prepare=lambda side: side.run("node_work.py", "fill_charts", side.folder, 0),
    ),
    "resume": Part(measure=lambda side: side.run("node_work.py", "resume", side.folder, 4_096)),
    "visits": Part(measure=lambda side: side.run("visit_work.py", side.folder, 40)),
    "program": Part(measure=_program),
    "transactions": Part(
        measure=lambda side: side.run("node_work.py", "transactions", side.folder, side.size.load_s)
    ),
    "clicks": Part(measure=_clicks, prepare=_prepare_clicks),
}
