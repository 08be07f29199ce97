"""The benches by name, their sizes, and the order of a run."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Coroutine, Iterable, Mapping
from pathlib import Path
from typing import Any, Final, TypeAlias

from p2pmed.bench.catalogue import catalogue_bench
from p2pmed.bench.claims import claims_bench
from p2pmed.bench.clicks import clicks_bench
from p2pmed.bench.clinic import clinic_bench
from p2pmed.bench.consensus import consensus_bench
from p2pmed.bench.county import county_bench
from p2pmed.bench.fraud import fraud_bench
from p2pmed.bench.hl7 import hl7_bench
from p2pmed.bench.long_history import history_bench
from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.meshes import gossip_bench, idle_bench
from p2pmed.bench.primitives import codec_bench, crypto_bench, disk_bench
from p2pmed.bench.records import records_bench
from p2pmed.bench.results import BenchResult, Conditions, load_average
from p2pmed.bench.single import bundle_bench, catch_up_bench, import_bench, open_bench, submit_bench
from p2pmed.bench.size import FULL, QUICK, SuiteSize
from p2pmed.bench.start_cost import start_bench
from p2pmed.bench.state_machine import machine_bench, machine_history_bench
from p2pmed.bench.supply import supply_bench
from p2pmed.bench.sync import sync_bench
from p2pmed.bench.writes import sd_card_bench, written_bench
from p2pmed.errors import ConfigError
from p2pmed.values import Value, replace

Bench: TypeAlias = Callable[[BenchMachine, SuiteSize], Coroutine[Any, Any, list[BenchResult]]]

BENCHES: Final[Mapping[str, Bench]] = {
    "crypto": crypto_bench,
    "codec": codec_bench,
    "disk": disk_bench,
    "import": import_bench,
    "start": start_bench,
    "submit": submit_bench,
    "consensus": consensus_bench,
    "machine": machine_bench,
    "machine-life": machine_history_bench,
    "gossip": gossip_bench,
    "catch-up": catch_up_bench,
    "bundle": bundle_bench,
    "open": open_bench,
    "idle": idle_bench,
    "records": records_bench,
    "clinic": clinic_bench,
    "supply": supply_bench,
    "catalogue": catalogue_bench,
    "fraud": fraud_bench,
    "hl7": hl7_bench,
    "claims": claims_bench,
    "life": history_bench,
    "county": county_bench,
    "sync": sync_bench,
    "written": written_bench,
    "sd-card": sd_card_bench,
    "clicks": clicks_bench,
}
BY_NAME_ONLY: Final = frozenset(
    {
        *("claims", "clicks", "hl7", "life", "county", "machine", "machine-life"),
        *("clinic", "written", "sd-card", "sync"),
    }
)
"""Benches that a run leaves out unless they are named."""
SUITES: Final[Mapping[str, SuiteSize]] = {"quick": QUICK, "full": FULL}


class Report(Value, kw_only=True):
    """What a run found, and under which conditions."""

    conditions: Conditions
    results: dict[str, list[BenchResult]]
    """By bench, in the order of the run."""

    def to_json(self) -> dict[str, Any]:
        """Plain values."""
        return {
            "conditions": self.conditions.to_json(),
            "benches": {
                name: [result.to_json() for result in results]
                for name, results in self.results.items()
            },
        }


async def run_benches(
    names: Iterable[str],
    size: SuiteSize,
    *,
    folder: Path | None = None,
    report: Callable[[str], None] = lambda name: None,
) -> Report:
    """Run benches one after the other; most of them if ``names`` is empty.

    Files lie in a temporary folder in ``folder`` and are gone afterwards. ``report`` is told
    each name before it runs. Raises ``ConfigError`` for an unknown name. Cancelling ends every
    process that was started.
    """
    wanted = list(names) or [name for name in BENCHES if name not in BY_NAME_ONLY]
    for name in wanted:
        if name not in BENCHES:
            raise ConfigError(f"no bench {name!r}", hint=f"there are: {', '.join(BENCHES)}")
    with tempfile.TemporaryDirectory(prefix="p2pmed-bench-", dir=folder) as place:
        machine = BenchMachine(Path(place), seconds=size.seconds, entries=size.entries)
        results: dict[str, list[BenchResult]] = {}
        for name in wanted:
            report(name)
            results[name] = await BENCHES[name](machine, size)
        found = replace(machine.conditions, load_after=load_average())
        return Report(conditions=found, results=results)
