"""Run each benchmark alternately on this version and on a baseline, and keep the results.

A run is saved after each pair, so it can be stopped and resumed. A part that fails or hangs does
not stop the others.
"""

from __future__ import annotations

import asyncio
import compileall
import os
import tempfile
import time
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Final, TypeAlias

import msgspec

import p2pmed
from p2pmed.aio.threads import in_thread
from p2pmed.bench.clicks import packages_of
from p2pmed.bench.parts import PARTS, BenchSide, Figures, Part
from p2pmed.bench.results import Conditions, conditions
from p2pmed.bench.size import SuiteSize
from p2pmed.errors import ConfigError
from p2pmed.extras import OptionalExtra
from p2pmed.values import MutableStruct, Value, field

PAIR_S_MAX: Final = 600
"""A pair that takes longer counts as hung."""

Sizes: TypeAlias = dict[str, float]


class Pair(Value):
    """The results of one benchmark round, for this version and for its baseline."""

    ours: Figures
    other: Figures
    """Of the other library or the other version; empty if nothing was compared."""
    busy: float
    """Cores that other programs used meanwhile, on average."""


class Later(Value):
    """The version, and the calls of a machine, of a part that was added to a run later."""

    version: str
    calls: float


class Run(MutableStruct, omit_defaults=True):
    """All results of one benchmark run, with the version, conditions and sizes used."""

    version: str
    conditions: Conditions
    sizes: Sizes
    parts: dict[str, list[Pair]]
    later: dict[str, Later] = field(default_factory=dict)

    def to_text(self) -> str:
        """Serialize the benchmark run as JSON, with one line for each round."""
        return msgspec.json.encode(self).decode().replace('{"ours"', '\n{"ours"') + "\n"


def read_run(text: str) -> Run:
    """Parse a saved benchmark run from JSON. Raises ``msgspec.DecodeError``."""
    return msgspec.json.decode(text, type=Run)


def new_run(size: SuiteSize, folder: Path | None) -> Run:
    """Create an empty benchmark run for this version and this machine."""
    names = ("calls", "load_s", "patients", "stored", "villages", "each")
    sizes = {name: float(getattr(size, name)) for name in names}
    return Run(p2pmed.__version__, conditions(folder or Path(tempfile.gettempdir())), sizes, {})


def check_parts(names: Iterable[str]) -> None:
    """Raise ``ConfigError`` up front if a chosen benchmark is unknown or lacks a dependency."""
    OptionalExtra.PAGES.require()
    for name in names:
        if name not in PARTS:
            raise ConfigError(f"no part {name!r}", hint=f"there are: {', '.join(PARTS)}")
        peer = PARTS[name].peer
        if PARTS[name].lacks_peer:
            raise ConfigError(f"the part {name} needs {peer}: pip install 'p2pmed[bench]'")


async def measure(
    run: Run,
    names: Iterable[str],
    size: SuiteSize,
    folder: Path | None,
    report: Callable[[str], None],
) -> list[str]:
    """Run the missing rounds of the named benchmarks, and return the names that failed.

    The results are added to ``run``.
    ``report`` is given a line after each pair, and after each failure.
    """
    packages, failed = packages_of(size.against), []
    for package in packages:  # else a version without compiled files seems slower
        await in_thread(partial(compileall.compile_dir, package / "p2pmed", quiet=2))
    for name in names:
        try:
            with tempfile.TemporaryDirectory(prefix="p2pmed-bench-", dir=folder) as place:
                sides = _sides(PARTS[name], packages, Path(place), size)
                await _complete(name, run.parts.setdefault(name, []), sides, report)
        except Exception as error:
            failed.append(name)
            report(f"{name}: failed: {type(error).__name__}: {error}")
    return failed


def _sides(part: Part, packages: list[Path], place: Path, size: SuiteSize) -> list[BenchSide]:
    """Ours, and the other if there is one."""
    *others, own = packages
    chosen = [own, *{"peer": [own], "version": others, "": []}[part.beside]]
    return [
        BenchSide(package=package, folder=place.absolute() / str(at), size=size, is_other=bool(at))
        for at, package in enumerate(chosen)
    ]


async def _complete(
    name: str, pairs: list[Pair], sides: list[BenchSide], report: Callable[[str], None]
) -> None:
    part, began = PARTS[name], time.monotonic()
    wanted = sides[0].size.pairs if part.beside else 1
    if len(pairs) >= wanted:
        return
    for side in sides:
        await in_thread(side.folder.mkdir)
    if part.prepare is not None:
        async with asyncio.timeout(PAIR_S_MAX):
            await asyncio.gather(*map(part.prepare, sides))
    while len(pairs) < wanted:
        start, before, found = time.monotonic(), _others_s(), dict[bool, Figures]()
        async with asyncio.timeout(PAIR_S_MAX):
            for side in sides[:: -1 if len(pairs) % 2 else 1]:  # each goes first in turn
                figures = await part.measure(side)
                found[side.is_other] = {key: float(f"{e:.4g}") for key, e in figures.items()}
        busy = max(0.0, _others_s() - before) / (time.monotonic() - start)
        pairs.append(Pair(found[False], found.get(True, {}), round(busy, 2)))
        report(f"{name}: {len(pairs)} of {wanted} after {time.monotonic() - began:.0f} s")


def _others_s() -> float:
    """Processor time of the machine since its start, without that of this process's family."""
    user, nice, system, *_ = map(int, Path("/proc/stat").read_text("ascii").split()[1:4])
    return (user + nice + system) / os.sysconf("SC_CLK_TCK") - sum(os.times()[:4])
