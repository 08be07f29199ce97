"""What a person waits for: a medicine's check, a patient's page, a search and a file's preview.

``click_work.py`` does the work, in a fresh process for each round. With ``size.against`` the rounds
alternate between that package and this one, and a figure's ratio is the median of the pairs.
"""

from __future__ import annotations

import asyncio
import os
import shutil
from pathlib import Path
from statistics import mean, median
from typing import Any, Final

import p2pmed
from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.results import BenchResult
from p2pmed.bench.size import SuiteSize
from p2pmed.bench.village import printed_by
from p2pmed.errors import ConfigError
from p2pmed.extras import OptionalExtra

STARTS: Final = 3
FIGURES: Final = {
    "short": ("a repeated check, 15 visits", None),
    "long": ("a repeated check, 150 visits", None),
    "first check": ("the first check, 500 records", 0.5),
    "first page": ("the first page, 500 records", 0.5),
    "line": ("the preview of a meter's file, each line", 0.1),
    "name": ("search by name, {0:,} patients", 0.2),
    "family": ("search by family name, {0:,} patients", 0.2),
}
"""What ``click_work.py`` prints: its name here, and its goal as a share of version 0.4.0."""

Round = dict[str, float]


async def clicks_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """The charts and the meter, then a search among ``size.patients``."""
    OptionalExtra.PAGES.require()
    packages = packages_of(size.against)
    charts = [machine.folder / f"charts-{number}" for number in range(len(packages))]
    for package, folder in zip(packages, charts, strict=True):
        await work(package, "fill", folder, 0)  # a copy would restart its ledger, and read slower
    filled = Path(size.filled or machine.folder / "people")
    await work(packages[0], "fill", filled, size.patients)
    people = [machine.folder / f"people-{number}" for number in range(len(packages))]
    for folder in people:
        await asyncio.to_thread(shutil.copytree, filled, folder)
    rounds: list[list[Round]] = [[] for _ in packages]
    for _ in range(size.pairs):
        for at, package in enumerate(packages):  # a pair's two runs follow each other at once
            rounds[at].append(await work(package, "measure", charts[at], 0))
        for at, package in enumerate(packages):
            rounds[at][-1] |= await work(package, "measure", people[at], size.patients)
        for own, firsts in zip(rounds, await _first_readings(packages, charts), strict=True):
            own[-1] |= firsts
    return results_of(rounds[-1], rounds[0] if size.against else [], size.patients)


async def _first_readings(packages: list[Path], homes: list[Path]) -> list[Round]:
    """By package, the mean of ``STARTS`` processes. They take turns: a machine's load changes."""
    pairs = [*zip(packages, homes, strict=True)]
    rounds = [[await work(one, "first", home, 0) for one, home in pairs] for _ in range(STARTS)]
    return [{key: mean(e[key] for e in own) for key in own[0]} for own in zip(*rounds, strict=True)]


def packages_of(against: str) -> list[Path]:
    """Return the folders of the p2pmed versions to benchmark, the running version last."""
    if against and not Path(against, "p2pmed", "__init__.py").is_file():
        raise ConfigError(f"no package p2pmed in {against}")
    return [*([Path(against).absolute()] if against else []), Path(p2pmed.__file__).parent.parent]


async def work(package: Path, what: str, folder: Path, patients: int) -> Any:
    """Run a version's own ``click_work.py``, which uses its internals, and return the output."""
    script = package / "p2pmed" / "bench" / "click_work.py"
    words = ("-P", str(script), what, os.path.abspath(folder), str(patients))  # noqa: ASYNC240
    return await printed_by(*words, package=package)


def results_of(ours: list[Round], theirs: list[Round], patients: int) -> list[BenchResult]:
    """The medians of the rounds; ``theirs`` is empty, or has a round for each of ``ours``."""
    growth = [median(e["long"] / e["short"] for e in some) for some in (ours, theirs) if some]
    results = [
        BenchResult(
            name="a repeated check, ten times the history",
            value=growth[0],
            unit="times",
            goal="<= 1.5 times",
            details={"against": round(growth[1], 2)} if theirs else {},
        )
    ]
    for key, (name, share) in FIGURES.items():
        details = {}
        if theirs:
            ratios = (one[key] / other[key] for one, other in zip(ours, theirs, strict=True))
            against = median(each[key] for each in theirs)
            details = {"against_ms": round(against, 2), "times_that": round(median(ratios), 3)}
        value, goal = median(each[key] for each in ours), f"<= {share} of 0.4.0" if share else ""
        results.append(
            BenchResult(
                name=name.format(patients), value=value, unit="ms", goal=goal, details=details
            )
        )
    return results
