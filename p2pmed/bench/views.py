"""What the views cost in a home: the first build, a restart, a new person, a report, an erasure.

Times are processor time, with the wall clock's beside them; a hold of the loop is processor time of
its thread. Each part runs in a process of its own, so that a restart includes
Python's start, and memory is that of a node.
"""

from __future__ import annotations

import asyncio
import json
import sys
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Final, TypeAlias

from p2pmed import Node, open_node
from p2pmed.aio.loop import run
from p2pmed.app.staff.device_port import staff_of
from p2pmed.bench.people import villagers
from p2pmed.bench.results import BenchResult, median_of
from p2pmed.bench.village import printed_by
from p2pmed.bench.worker import PASSPHRASE, resident_mb
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.medical.record.records import RECORDS
from p2pmed.node.home.config import Config

SMALL: Final = 500
"""Patients of the home with which a larger one is compared."""
FIGURES: Final = {
    "build": ("views: first build, for each record", "ms", "<= 1 ms"),
    "restart": ("views: restart, a complete search and Today", "ms", ""),
    "person": ("views: new person, a complete search and Today", "ms", ""),
    "erasure": ("views: an erasure, until they are complete", "ms", "one patient's"),
    "month": ("views: a month's report", "ms", "<= 1000 ms"),
    "held": ("views: longest hold of the loop", "ms", "<= 100 ms"),
    "memory": ("views: most memory", "MB", "<= 200 MB"),
}
RESTARTS: Final = 5
MONTH: Final = "2025-06"
TICK_S: Final = 0.001
Figures: TypeAlias = dict[str, list[float]]


async def views_bench(home: Path, name: str, small: Path | None = None) -> list[BenchResult]:
    """Measure a stopped home, in which somebody is called ``name``, in turns with a ``small`` one:
    so both meet the same load on the machine.
    """
    found: dict[Path, Figures] = {each: {} for each in (home, small) if each}
    for each in found:
        for file in list(await asyncio.to_thread(each.glob, "*views.*")):
            file.unlink()
    for part in ("build", *["restart"] * RESTARTS, "month", "erasure"):
        for each, figures in found.items():
            for figure, value in (await printed_by("-m", __name__, part, str(each), name)).items():
                figures.setdefault(figure, []).append(value)
    return list(_results(found[home], found[small] if small else {}))


def _results(ours: Figures, small: Figures) -> Iterator[BenchResult]:
    for figure, (title, unit, goal) in FIGURES.items():
        one = max if figure in ("held", "memory") else median_of
        details: dict[str, Any] = {"each": [round(value, 2) for value in ours[figure]]}
        if walls := ours.get(f"{figure}_wall"):
            details["wall_ms"] = round(median_of(walls), 2)
        if small:
            details[f"with_{SMALL}"] = round(one(small[figure]), 2)
        yield BenchResult(
            name=title, value=one(ours[figure]), unit=unit, goal=goal, details=details
        )
        if small and figure in ("restart", "person"):
            yield BenchResult(
                name=f"{title}, against {SMALL} patients",
                value=one(ours[figure]) / one(small[figure]),
                unit="times",
                goal="<= 1.25 times",
            )


@asynccontextmanager
async def _timed(figures: dict[str, float], name: str) -> AsyncIterator[None]:
    """Note the block's processor time, and the most that the loop worked between two turns."""

    async def tick() -> None:
        while True:
            before = time.thread_time()
            await asyncio.sleep(TICK_S)
            figures["held"] = max(figures.get("held", 0), (time.thread_time() - before) * 1_000)

    ticking, start = asyncio.create_task(tick()), time.process_time()
    wall = time.perf_counter()
    await asyncio.sleep(0)
    try:
        yield
        figures[name] = (time.process_time() - start) * 1_000
        figures[f"{name}_wall"] = (time.perf_counter() - wall) * 1_000
        figures.setdefault("memory", _most_memory_mb())  # before a passphrase is stretched
        await asyncio.sleep(2 * TICK_S)
    finally:
        ticking.cancel()


async def _search_and_today(node: Node, name: str) -> None:
    people, day = await node.search._patients(name=name), await node.visits.today()
    assert people.patients, "somebody is called so"
    assert not people.unread + day.unread, "both are complete"


async def _build(node: Node, name: str, figures: dict[str, float]) -> None:
    views = node.views.declared()
    async with _timed(figures, "build"):
        await node.views.refresh(*views)
    prefixes = [
        table.key(bytes([first])) for table in (PATIENT_TABLE, RECORDS) for first in range(256)
    ]
    records = sum(1 for prefix in prefixes for _ in node.state().scan(prefix))
    figures["build"] /= records
    figures["build_wall"] /= records
    await node.search._patients(name=name)  # it reads the search tokens that are new
    await staff_of(node.sessions).add("Bench", PASSPHRASE, roles=["nurse"])


async def _restart(node: Node, name: str, figures: dict[str, float]) -> None:
    async with _timed(figures, "restart"):
        await _search_and_today(node, name)
    figures["restart"] = time.process_time() * 1_000
    del figures["restart_wall"]  # it lacks the start
    node.sessions.lock()
    async with _timed(figures, "person"):
        await node.sessions.unlock(PASSPHRASE, name="Bench")
        with node.sessions._serving():
            await _search_and_today(node, name)


async def _month(node: Node, name: str, figures: dict[str, float]) -> None:
    async with _timed(figures, "month"):
        report = await node.reports.show(MONTH)
    assert not report.not_counted.unread, "it is complete"


async def _erasure(node: Node, name: str, figures: dict[str, float]) -> None:
    views, staff = node.views.declared(), [PersonKeys.generate(node.desk.entropy) for _ in range(2)]
    patient, _ = await node.patients.register(villagers(1)[0].to_fhir(), another_person=True)
    await node.views.refresh(*views)
    async with _timed(figures, "erasure"):
        await node.erasure.shred(patient, reason=ShredReason.COURT_ORDER, staff=staff)
        await node.views.refresh(*views)


async def main(part: str, home: str, name: str) -> None:
    """Measure one part, and print its figures as JSON."""
    figures: dict[str, float] = {}
    config = Config(discovery=False)
    async with open_node(home, passphrase=PASSPHRASE, config=config, network=False) as node:
        parts = {"build": _build, "restart": _restart, "month": _month, "erasure": _erasure}
        await parts[part](node, name, figures)
    print(json.dumps(figures))


def _most_memory_mb() -> float:
    """Linux's ``ru_maxrss`` would begin with that of the parent."""
    status = Path("/proc/self/status")
    if status.exists():
        return int(status.read_text().partition("VmHWM:")[2].split()[0]) * 1_024 / 1e6
    return resident_mb()


if __name__ == "__main__":
    run(main(*sys.argv[1:]))
