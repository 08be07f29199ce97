"""A long life: one home with a million transactions of eight devices, made as catch-up makes it.

Rule: the real path. Entries are signed by enrolled devices, checked, stored, flushed, ordered in
blocks and executed by a node with a ledger of its own; then the home is closed, opened by a fresh
process, and asked. Patients have about a hundred records each.

Not part of a run unless named: a million take six minutes of processor time and a gigabyte.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final

from p2pmed import Node, open_node
from p2pmed.aio.clock import SystemEntropy
from p2pmed.bench.load import records, registration
from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.results import BenchResult, median_of, percentile
from p2pmed.bench.size import SuiteSize
from p2pmed.bench.village import Village
from p2pmed.bench.worker import PASSPHRASE
from p2pmed.identity.manifest import open_manifest
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.hlc import HybridClock
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import Entry
from p2pmed.medical import kinds
from p2pmed.node.home.config import Config
from p2pmed.node.home.setup import load_keys, read_chain
from p2pmed.replica.identity import NodeIdentity
from p2pmed.replica.logs.local_log import LocalLog
from p2pmed.storage.home import HomeFile, read_home
from p2pmed.storage.memory import MemoryDisk

AUTHORS: Final = 8
BATCH: Final = 512
RECORDS_A_PATIENT: Final = 100
PENDING_MAX: Final = 8_192
"""Entries that wait to be ordered before more are given: two full blocks."""
STEPS: Final = 10
LOOKS: Final = 200


class Author:
    """An enrolled device that writes its log elsewhere; nothing of it is kept here."""

    def __init__(self, home: Path, patients: int) -> None:
        keys = load_keys(home, PASSPHRASE)
        manifest_raw = read_home(home, HomeFile.MANIFEST)
        manifest, network = open_manifest(manifest_raw)
        entropy = SystemEntropy()
        identity = NodeIdentity(
            manifest=manifest, manifest_raw=manifest_raw, network=network, keys=keys,
            chain=read_chain(home), incarnation=entropy.token(16), boot=1,
        )  # fmt: skip
        self._logs = AuthorLogs(MemoryDisk(), network)
        self._own = LocalLog(
            identity=identity, logs=self._logs, registry=Registry(kinds()),
            clock=HybridClock(0), entropy=entropy,
        )  # fmt: skip
        self.patients = [secrets.token_bytes(16) for _ in range(patients)]
        self._round = 0

    def opening(self) -> list[bytes]:
        """The log's beginning, and everybody who is registered here."""
        opening = self._own.opening()
        assert opening is not None
        first = self._write([opening])
        self._logs.append(first[0])
        return [first[0].raw, *self._raws([registration(each) for each in self.patients])]

    def batch(self, size: int) -> list[bytes]:
        """So many more records, of one patient after the other."""
        drafts: list[Draft] = []
        for _ in range(size):
            drafts += records(self.patients[self._round % len(self.patients)], 1)
            self._round += 1
        return self._raws(drafts)

    def _raws(self, drafts: list[Draft]) -> list[bytes]:
        entries = self._write(drafts)
        self._logs.leap(self._own.key, entries[-1].seq + 1, entries[-1].id)
        return [entry.raw for entry in entries]

    def _write(self, drafts: list[Draft]) -> list[Entry]:
        return self._own.sign(drafts, ledger=b"", wall_ms=time.time_ns() // 1_000_000)


async def history_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """``size.life`` transactions in one home."""
    village = Village(machine.folder / "life")
    patients = max(1, size.life // AUTHORS // RECORDS_A_PATIENT)
    authors = [Author(village.home(), patients) for _ in range(AUTHORS)]
    home = village.home()
    config = Config(host="127.0.0.1", port=0, discovery=False)
    async with open_node(home, passphrase=PASSPHRASE, config=config, network=False) as node:
        await node.found_mesh()
        steps = await _fill(node, authors, size.life)
        height = node.status()["height"]
    entries = size.life
    bytes_each = sum(path.stat().st_size for path in home.iterdir() if path.is_file()) / entries
    process = await village.open(home)
    try:
        ready = process.ready
    finally:
        await village.close()
    async with open_node(home, passphrase=PASSPHRASE, config=config, network=False) as node:
        patient = authors[0].patients[0]
        requested = _run_queries(node, patient)
    rates = [size.life / STEPS / step for step in steps]
    details = {"blocks": height, "rates": [round(each) for each in rates]}
    return [
        BenchResult(
            name=f"insert {entries:,}", value=entries / sum(steps), unit="tx/s", details=details
        ),
        BenchResult(
            name="last tenth to first", value=steps[0] / steps[-1], unit="x", goal=">= 0.9"
        ),
        BenchResult(
            name="open that home", value=ready["ready_s"] * 1_000, unit="ms", goal="<= 3 s"
        ),
        BenchResult(name="memory of an open node", value=ready["rss_mb"], unit="MB"),
        BenchResult(name="on the disk, each", value=bytes_each, unit="B"),
        *requested,
    ]  # fmt: skip


async def _fill(node: Node, authors: list[Author], total: int) -> list[float]:
    """Seconds that each tenth took, until it was final."""
    for author in authors:
        raws = author.opening()
        for start in range(0, len(raws), BATCH):
            await node.import_entries(raws[start : start + BATCH])
    steps: list[float] = []
    each = max(1, total // STEPS // len(authors))
    size = min(BATCH, each)
    signing = _sign(authors, size)
    for _ in range(STEPS):
        started = time.perf_counter()
        for _ in range(each // size):
            # The next entries are signed while the node takes these: it waits for no author.
            batches, signing = await signing, _sign(authors, size)
            await asyncio.gather(*map(node.import_entries, batches))
            await _settled(node, PENDING_MAX)
        await _settled(node, 0)
        steps.append(time.perf_counter() - started)
    await signing
    return steps


def _sign(authors: list[Author], size: int) -> asyncio.Future[list[list[bytes]]]:
    """The next batch of each author, made on a thread of its own meanwhile."""
    loop = asyncio.get_running_loop()
    return loop.run_in_executor(None, lambda: [author.batch(size) for author in authors])


async def _settled(node: Node, pending_max: int) -> None:
    """Wait until at most so many entries are not final."""
    home, logs = node.inner.core.home, node.inner.core.logs
    assert home is not None
    while True:
        ordered = home.chain.ordered_next
        if sum(end - ordered(log_key) for log_key, end in logs.frontier()) <= pending_max:
            return
        await asyncio.sleep(0.005)


def _run_queries(node: Node, patient: bytes) -> list[BenchResult]:
    """Questions as the faces ask them, without what opening a record costs."""
    logs = node.inner.core.logs
    ids = [entry.id for _, entry in zip(range(LOOKS), _spread(node), strict=False)]

    def find(number: int) -> Any:
        return node.final_place(node.receipt(ids[number % len(ids)]).entry)

    def about(_: int) -> Any:
        return list(logs.about(patient))

    return [_timed("find one and its verdict", find), _timed("all of one patient", about)]


def _spread(node: Node) -> Iterator[Entry]:
    """Entries from all over the logs."""
    logs = node.inner.core.logs
    for part in range(LOOKS):
        for log_key, end in logs.frontier():
            entry = logs.entry(log_key, end * part // LOOKS)
            if entry is not None:
                yield entry


def _timed(name: str, question: Callable[[int], Any]) -> BenchResult:
    times = []
    for number in range(LOOKS):
        started = time.perf_counter()
        question(number)
        times.append((time.perf_counter() - started) * 1_000)
    p99 = round(percentile(times, 99), 2)
    return BenchResult(name=name, value=median_of(times), unit="ms", details={"p99": p99})
