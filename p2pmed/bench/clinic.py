"""What each reading, page and daily write costs in a clinic, and with ten times the patients.

``clinic_home.py`` builds both clinics, and ``clinic_work.py`` times them. With ``size.against``
that version gets a large clinic of its own: a copied home would count as restored.
"""

from __future__ import annotations

import shutil
import sys
from pathlib import Path
from typing import Final, TypeAlias

from p2pmed.aio.threads import in_thread
from p2pmed.bench.clicks import packages_of
from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.results import BenchResult
from p2pmed.bench.size import SuiteSize
from p2pmed.bench.village import printed_by
from p2pmed.errors import ConfigError
from p2pmed.extras import OptionalExtra

TIMES: Final = 10
PATIENTS_MIN: Final = 2
"""The first patient is a child, and the calls are about adults."""

Rows: TypeAlias = dict[str, list[float] | str]
"""By call: the first time and a repeated one, or why it was not timed."""


async def clinic_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """A clinic of ``size.clinic`` patients, beside one of a tenth."""
    OptionalExtra.PAGES.require()
    if sys.platform != "linux":
        raise ConfigError("the bench clinic needs Linux")
    *others, own = packages_of(size.against)
    folder, few = _absolute(size.filled or machine.folder), max(size.clinic // TIMES, PATIENTS_MIN)
    small = await _measured(own, folder / "own", few, size)
    large = await _measured(own, folder / "own", size.clinic, size)
    other = [await _measured(each, folder / "other", size.clinic, size) for each in others]
    return results_of(large, small, other[0] if other else {})


async def _measured(package: Path, folder: Path, patients: int, size: SuiteSize) -> Rows:
    async def run(script: str, *words: object) -> Rows:
        path = Path(__file__).with_name(script)
        found: Rows = await printed_by("-P", str(path), *map(str, words), package=package)
        return found

    folder = folder / f"{patients} patients with {size.attendances} visits"
    if not await in_thread(lambda: _is_built(folder)):
        await run("clinic_home.py", folder, patients, size.attendances)
    rows = await run("clinic_work.py", "python", folder)
    return rows | await run("clinic_work.py", "served", folder)


def _absolute(folder: str | Path) -> Path:
    """The scripts run in their package's folder."""
    return Path(folder).absolute()


def _is_built(folder: Path) -> bool:
    """If it is not, the folder is made empty: a run that was stopped may have left a part."""
    if (folder / "clinic.json").exists():
        return True
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    return False


def results_of(large: Rows, small: Rows, other: Rows) -> list[BenchResult]:
    """The large clinic's rows, the dearest repeated call first; then those that were not timed."""
    found = []
    for name, times in large.items():
        if isinstance(times, list):
            details = {"first": round(times[0], 1)}
            for key, rows in (("times_the_small", small), ("times_the_other", other)):
                if isinstance(beside := rows.get(name), list) and beside[1]:
                    details[key] = round(times[1] / beside[1], 2)
            unit = "MB" if name.startswith("memory") else "ms"
            found.append(BenchResult(name=name, value=times[1], unit=unit, details=details))
    untimed = {name: why for name, why in large.items() if isinstance(why, str)}
    return [
        *sorted(found, key=lambda each: (each.unit, -each.value)),
        BenchResult(name="not timed", value=len(untimed), unit="calls", details=untimed),
    ]


def table(results: list[BenchResult]) -> list[tuple[str, ...]]:
    """The cells of ``results_of`` for people, with their head."""
    *timed, untimed = results
    rows: list[tuple[str, ...]] = [
        ("call", "first", "again", "of the small clinic's", "of the other version's")
    ]
    for each in timed:
        ratios = (each.details.get(key, "") for key in ("times_the_small", "times_the_other"))
        times = (f"{value:.1f} {each.unit}" for value in (each.details["first"], each.value))
        rows.append((each.name, *times, *map(str, ratios)))
    return [*rows, *((f"{name} ({why})", "", "", "", "") for name, why in untimed.details.items())]
