"""What reaches the disk: bytes for a transaction, a visit and an import, and a day on an SD card.

Rule: the bytes are those of write calls to any file of a home, checkpoints and views included,
until all is final and the nodes are quiet. Of several nodes, the one that wrote most counts. Two
counters of the kernel stand beside them: all write calls, sockets and pipes too, and
``write_bytes``, which counts whole pages of its cache.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import Any, Final

from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.meter import SD_CARD, waited
from p2pmed.bench.nurse import Click, nurse_at
from p2pmed.bench.people import villagers
from p2pmed.bench.results import BenchResult, median_of, percentile
from p2pmed.bench.size import SuiteSize
from p2pmed.bench.village import Village, village
from p2pmed.extras import OptionalExtra
from p2pmed.storage.sqlite import PAUSE_S as SORTING_PAUSE_S

PAUSE_S: Final = 0.1
"""Between two clicks of the day. People take seconds, in which the card would catch up."""
QUIET_S: Final = SORTING_PAUSE_S + 0.2
"""A slow disk begins to sort its journal after a pause, and that is to be counted."""
NEW_EVERY: Final = 5
"""Each fifth patient of the day is registered first."""
LONE: Final = "written for a lone final transaction"
VISIT: Final = "written for a saved visit"
IMPORT: Final = "written for each transaction of an import"
LONGEST: Final = "SD card: longest wait of a click for the disk"
Counts = list[dict[str, Any]]


async def written_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """A lone transaction with each engine, a visit, and an import."""
    _need_pages()
    results = [await _lone(machine, size, engine, nodes) for engine, nodes in size.meshes]
    return [*results, await _visit(machine, size), *await _import(machine, size)]


def _need_pages() -> None:
    OptionalExtra.PAGES.require()


async def _lone(machine: BenchMachine, size: SuiteSize, engine: str, nodes: int) -> BenchResult:
    folder = machine.folder / f"lone-{engine}-{nodes}"
    async with village(folder, nodes, engine=engine, metered=True) as mesh:
        await mesh.nodes[0].ask("register")
        await mesh.ask_all("make_views", of_records=False)
        before = await _quiet(mesh)
        for _ in range(size.lone):
            await mesh.nodes[0].ask("lone")
            await mesh.settle()
        after = await _quiet(mesh)
    return _written(f"{engine} {nodes}: {LONE}", before, after, size.lone, "<= 50 kB")


async def _visit(machine: BenchMachine, size: SuiteSize) -> BenchResult:
    """Saving the form and the next *Today*; the patients wait, and their forms are filled in."""
    async with (
        _clinic(machine, size, "visit") as mesh,
        nurse_at(**await mesh.nodes[0].ask("serve"), pause_s=0) as nurse,
    ):
        forms = []
        for who in villagers(size.residents)[: size.visits]:
            patient = await nurse.find(who)
            await nurse.check_in(patient)
            forms.append((patient, await nurse.begin_visit(patient)))
        before = await _quiet(mesh)
        for form in forms:
            await nurse.save_visit(*form)
            await mesh.settle()
            await asyncio.sleep(PAUSE_S)  # so that no work is shared with the next visit
        after = await _quiet(mesh)
    return _written(VISIT, before, after, len(forms), "<= 80 kB")


async def _import(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """Patients with five records and their search tokens, into a home with a ledger of its own."""
    async with village(machine.folder / "imported", 1, engine="bft", metered=True) as mesh:
        before = await _quiet(mesh)
        await mesh.nodes[0].ask("import_people", patients=size.imported)
        stored = await _quiet(mesh)
        await mesh.nodes[0].ask("make_views")
        after = await _quiet(mesh)
    count = stored[0]["entries"] - before[0]["entries"]
    return [
        _written(IMPORT, before, after, count, "<= 5 kB"),
        _written(f"{IMPORT}, before its views are made", before, stored, count, ""),
    ]


async def sd_card_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """The village starts in the morning, each node on a card of its own, and a nurse works."""
    _need_pages()
    people = villagers(size.residents + size.visits)
    async with _clinic(machine, size, "sd-card") as mesh:
        await mesh.restart(SD_CARD)
        before = await _quiet(mesh)
        async with nurse_at(**await mesh.nodes[0].ask("serve"), pause_s=PAUSE_S) as nurse:
            for number in range(size.visits):
                if number % NEW_EVERY == NEW_EVERY - 1:
                    patient = await nurse.register(people[size.residents + number])
                else:
                    patient = await nurse.find(people[number % size.residents])
                await nurse.check_in(patient)
                await nurse.save_visit(patient, await nurse.begin_visit(patient))
        after = await _quiet(mesh)
        waits = (await mesh.nodes[0].ask("waits"))["waits"]
    return [
        *_waits(nurse.clicks, [waited(waits, click.span) * 1_000 for click in nurse.clicks]),
        _written("SD card: written for each patient of the day", before, after, size.visits, ""),
    ]


def _waits(clicks: Sequence[Click], waits_ms: Sequence[float]) -> list[BenchResult]:
    longest: dict[str, int] = {}
    for click, wait in zip(clicks, waits_ms, strict=True):
        longest[click.name] = max(longest.get(click.name, 0), round(wait))
    whole = [(click.span[1] - click.span[0]) * 1_000 for click in clicks]
    return [
        BenchResult(
            name=LONGEST,
            value=max(waits_ms),
            unit="ms",
            limit=SD_CARD.flush_s * 1_000,
            limit_name="one flush",
            goal="<= 200 ms",
            details={
                "count": len(clicks),
                "median": round(median_of(waits_ms)),
                "p99": round(percentile(waits_ms, 99)),
                "longest_was_number": waits_ms.index(max(waits_ms)) + 1,
                **longest,
            },
        ),
        BenchResult(
            name="SD card: a whole click, p99",
            value=percentile(whole, 99),
            unit="ms",
            details={"median": round(median_of(whole)), "longest": round(max(whole))},
        ),
    ]


@asynccontextmanager
async def _clinic(machine: BenchMachine, size: SuiteSize, name: str) -> AsyncIterator[Village]:
    """A BFT mesh whose first node has registered the residents, and has made its views."""
    async with village(machine.folder / name, size.nodes, engine="bft", metered=True) as mesh:
        await mesh.nodes[0].ask("import_people", patients=size.residents)
        await mesh.settle()
        await mesh.ask_all("make_views", of_records=False)
        await mesh.nodes[0].ask("make_views")
        yield mesh


async def _quiet(mesh: Village) -> Counts:
    """Everybody's counters, once all is final and nobody writes any more."""
    await mesh.settle()
    await mesh.ask_all("save_views")
    before = None
    while True:
        now = await mesh.ask_all("written")
        if before == (before := [each["files"] for each in now]):
            return now
        await asyncio.sleep(QUIET_S)


def _written(name: str, before: Counts, after: Counts, count: int, goal: str) -> BenchResult:
    pairs = list(zip(before, after, strict=True))
    files = [Counter[str](new["files"]) - Counter[str](old["files"]) for old, new in pairs]
    totals = [each.total() for each in files]
    most = totals.index(max(totals))
    old, new = pairs[most]

    def each_kb(size: int) -> float:
        return round(size / count / 1e3, 1)

    return BenchResult(
        name=name,
        value=totals[most] / count / 1e3,
        unit="kB",
        goal=goal,
        details={
            "count": count,
            "transactions_each": round((new["entries"] - old["entries"]) / count, 1),
            "flushes_each": round((new["flushes"] - old["flushes"]) / count, 2),
            "nodes": [each_kb(total) for total in totals],
            **{file: each_kb(size) for file, size in sorted(files[most].items())},
            "all_write_calls": each_kb(new["wchar"] - old["wchar"]),
            "write_bytes": each_kb(new["write_bytes"] - old["write_bytes"]),
        },
    )
