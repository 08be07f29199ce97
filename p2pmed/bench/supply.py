"""Packs where there are many: the life of one, the reach of a recall, and what each costs to keep.

Rule: a real home with a ledger, filled and asked through ``node.drugs``. Each pack is taken in, and
every tenth is of the lot that is recalled.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any, Final

from p2pmed import Node, open_node
from p2pmed.bench.lone_home import lone_home
from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.results import BenchResult, median_of
from p2pmed.bench.size import SuiteSize
from p2pmed.bench.worker import PASSPHRASE
from p2pmed.medical.supply.drugs.custody import PACKS_PER_ENTRY_MAX
from p2pmed.medical.supply.drugs.packs import Commission
from p2pmed.medical.supply.drugs.rows import (
    LOT_UNITS,
    PACK_HISTORY_TABLE,
    PACK_STOCK_TABLE,
    PACK_TABLE,
)
from p2pmed.node.home.config import Config

GTIN: Final = "09506000134352"
EXPIRY: Final = 40_000
LOTS: Final = 10
QUERY_COUNT: Final = 20
IN_FLIGHT: Final = 8


async def supply_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """``size.packs`` packs in ten lots."""
    folder = machine.folder / "supply"
    folder.mkdir()
    home = lone_home(folder, "pharmacy")
    config = Config(discovery=False)
    async with open_node(home, passphrase=PASSPHRASE, config=config, network=False) as node:
        start = time.perf_counter()
        await _fill(node, size.packs)
        details = {"packs": size.packs, "fill_s": round(time.perf_counter() - start, 1)}
        last = f"{LOTS // 2}-{size.packs // LOTS // 2:06}"
        lot = f"L{LOTS // 2}"
        return [
            BenchResult(
                name="pedigree of one pack",
                value=_median_ms(lambda: node.drugs.trace(GTIN, last)),
                unit="ms",
                goal="<= 50 ms",
                details=details,
            ),
            BenchResult(
                name="is this pack genuine?",
                value=_median_ms(lambda: node.drugs.verify(GTIN, last, lot)),
                unit="ms",
                goal="<= 50 ms",
            ),
            BenchResult(
                name=f"reach of a recall over {size.packs // LOTS:,} packs",
                value=_median_ms(lambda: node.drugs.trace(GTIN, lot=lot), 5),
                unit="ms",
                goal="<= 1,000 ms",
            ),
            BenchResult(name="state of one pack", value=_bytes(node) / size.packs, unit="bytes"),
        ]


async def _fill(node: Node, packs: int) -> None:
    """Take the packs in; all are final at the end."""
    await node.found_mesh()
    written = []
    for lot in range(LOTS):
        for at in range(0, packs // LOTS, PACKS_PER_ENTRY_MAX):
            numbers = range(at, min(at + PACKS_PER_ENTRY_MAX, packs // LOTS))
            body = Commission(
                gtin=GTIN,
                lot=f"L{lot}",
                expiry=EXPIRY,
                serials=tuple(f"{lot}-{number:06}" for number in numbers),
                maker=node.key,
            )
            written.append(await node.submit(body))
            if len(written) % IN_FLIGHT == 0:
                await written[-1].final()
    await written[-1].final()


def _median_ms(query: Callable[[], Any], times: int = QUERY_COUNT) -> float:
    found = []
    for _ in range(times):
        start = time.perf_counter()
        query()
        found.append((time.perf_counter() - start) * 1_000)
    return median_of(found)


def _bytes(node: Node) -> int:
    """Keys and rows of all packs."""
    state = node.state()
    tables = (PACK_TABLE, PACK_STOCK_TABLE, LOT_UNITS, PACK_HISTORY_TABLE)
    return sum(len(key) + len(raw) for each in tables for key, raw in state.scan(each.prefix))
