"""PySyncObj, a Raft in Python, on the same machine and in as many processes: the peer beside us.

Measured only where it is installed (``pip install 'p2pmed[bench]'``). It does less: nothing is
signed, no faulty node is tolerated, links are not encrypted. *Default* is as it comes, where a
power cut loses what was acknowledged; *synced* flushes each append to the journal and sends it at
once.

``python -m p2pmed.bench.peer`` is one node, driven over standard input.
"""

from __future__ import annotations

import asyncio
import itertools
import json
import logging
import math
import sys
import tempfile
import threading
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from socket import AF_INET, SOCK_STREAM, socket
from typing import Any, Final
from zlib import crc32

from p2pmed.bench.load import new_value
from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.results import BenchResult, load_average, median_of, percentile
from p2pmed.bench.size import SuiteSize
from p2pmed.bench.village import Process, gather_all, start
from p2pmed.bench.workload import ROWS, SATURATED, SATURATED_WORKS, key_of
from p2pmed.errors import P2pmedError

NODES: Final = 3
READY_S: Final = 20.0
TICK_S: Final = 0.001
ANSWER_S: Final = 5.0
"""A load ends when no answer has come for so long: the peer loses some when it is overloaded."""


async def peer_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """Throughput and latency of three nodes, by default and synced."""
    results = []
    for synced in (False, True):
        with tempfile.TemporaryDirectory(prefix="peer-", dir=machine.folder) as folder:
            results += await measure_peer(Path(folder), size, synced=synced)
    return results


@asynccontextmanager
async def _cluster(folder: Path, *, synced: bool) -> AsyncIterator[list[Process]]:
    """The processes of three new nodes, the leader first."""
    addresses = [f"127.0.0.1:{port}" for port in free_ports(NODES)]
    common = {"addresses": addresses, "folder": str(folder), "synced": synced}
    processes = await gather_all(
        start("p2pmed.bench.peer", {"validator_index": index, **common}) for index in range(NODES)
    )
    try:
        yield sorted(processes, key=lambda each: not each.ready["leads"])
    finally:
        await asyncio.gather(*(process.end() for process in processes))


async def _loaded(processes: list[Process], **load: Any) -> dict[str, float]:
    """The rate of a load, all nodes' microseconds for a call, and the longest wait in ms."""
    before = sum([(await process.ask("cpu"))["cpu_s"] for process in processes])
    many = await processes[0].ask("many", **load)
    used = sum([(await process.ask("cpu"))["cpu_s"] for process in processes]) - before
    rate, time_us = many["count"] / many["seconds"], used / max(1, many["count"]) * 1e6
    return {"rate": rate, "time": time_us, "longest": many["longest"]}


async def peer_round(folder: Path, size: SuiteSize) -> dict[str, float]:
    """Benchmark a new three-node PySyncObj cluster on counter increments and key-value writes.

    Each of the three workloads makes ``size.calls`` calls.
    """
    load = {"seconds": math.inf, "calls": size.calls, "window": NODES * size.clients * size.batch}
    async with _cluster(folder, synced=False) as processes:
        alone = await processes[0].ask("one", seconds=size.load_s / 4)
        loads = {work: await _loaded(processes, work=work, **load) for work in ROWS}
    return {work: each["rate"] for work, each in loads.items()} | {
        "time": loads["store"]["time"],
        "longest": max(each["longest"] for each in loads.values()),
        "lone": median_of(alone["times"]),
    }


async def saturated_peer_round(folder: Path, size: SuiteSize) -> dict[str, float]:
    """The rate and processor time of a new cluster with ``SATURATED`` calls in flight."""
    load = {"seconds": math.inf, "calls": size.calls, "window": SATURATED}
    found: dict[str, float] = {}
    async with _cluster(folder, synced=False) as processes:
        for work in SATURATED_WORKS:
            done = await _loaded(processes, work=work, **load)
            found |= {f"saturated {work}": done["rate"], f"saturated {work} time": done["time"]}
    return found


async def measure_peer(folder: Path, size: SuiteSize, *, synced: bool) -> list[BenchResult]:
    """Counting and storing, as long and with as many in flight as our three nodes; lone calls."""
    seconds, ours, results = size.load_s, NODES * size.clients * size.batch, []
    what = f"peer PySyncObj {NODES}, {'synced' if synced else 'default'}"
    load = load_average()
    async with _cluster(folder, synced=synced) as processes:
        alone = await processes[0].ask("one", seconds=seconds / 2)
        for label, work in (("as many in flight as we have", "count"), ("storing", "store")):
            many = await _loaded(processes, seconds=seconds, window=ours, work=work)
            details = {"in_flight": ours, "cpu_us": round(many["time"]), "load_before": load}
            name = f"{what}: {label}"
            results.append(BenchResult(name=name, value=many["rate"], unit="tx/s", details=details))
    return [
        *results,
        *(
            BenchResult(
                name=f"{what}: one in flight, p{share}",
                value=percentile(alone["times"], share),
                unit="ms",
                details={"samples": len(alone["times"])},
            )
            for share in (50, 99)
        ),
    ]


def free_ports(count: int) -> list[int]:
    """Ports that nobody used a moment ago."""
    sockets = [socket(AF_INET, SOCK_STREAM) for _ in range(count)]
    for each in sockets:
        each.bind(("127.0.0.1", 0))
    ports = [each.getsockname()[1] for each in sockets]
    for each in sockets:
        each.close()
    return ports


def _sync_appends() -> None:
    """Let the peer's journal flush whatever it appends."""
    from pysyncobj.journal import FileJournal

    append = FileJournal.add

    def add(self: Any, command: Any, idx: int, term: int) -> None:
        append(self, command, idx, term)
        self._FileJournal__journalFile.flush()

    FileJournal.add = add


class _PeerNode:
    """One node of the peer: the commands of our ``Tally``."""

    def __init__(
        self, validator_index: int, addresses: list[str], folder: str, synced: bool
    ) -> None:
        from pysyncobj import SyncObj, SyncObjConf, replicated

        class Log(SyncObj):  # type: ignore[misc]
            def __init__(self, own: str, others: list[str], conf: Any) -> None:
                super().__init__(own, others, conf)
                # Only what is set after that is in its snapshots.
                self.count, self.total, self.rows = 0, 0, dict[str, str]()

            @replicated  # type: ignore[untyped-decorator]
            def append(self, key: str, value: str, stores: bool = False) -> int:
                if stores:
                    self.rows[key] = value
                self.count, self.total = self.count + 1, self.total + crc32(value.encode())
                return self.count

        if synced:
            _sync_appends()
        conf = SyncObjConf(
            journalFile=str(Path(folder) / f"journal-{validator_index}"),
            appendEntriesUseBatch=not synced,
            autoTick=not synced,
            connectionRetryTime=0.2,
        )
        others = addresses[:validator_index] + addresses[validator_index + 1 :]
        self.log = Log(addresses[validator_index], others, conf)
        if synced:
            threading.Thread(target=self._tick, daemon=True).start()
        end = time.monotonic() + READY_S
        while not self.log.isReady():
            if time.monotonic() > end:
                raise P2pmedError("the peer's nodes do not come together")
            time.sleep(0.01)

    def _tick(self) -> None:
        while True:
            self.log.doTick(TICK_S)

    def one(self, seconds: float) -> dict[str, Any]:
        """One append after the other."""
        times, done = [], threading.Event()
        start = time.monotonic()
        while (began := time.monotonic()) < start + seconds:
            done.clear()
            self.log.append("", new_value(), callback=lambda *_: done.set())
            done.wait(ANSWER_S)
            times.append((time.monotonic() - began) * 1_000)
        return {"times": times}

    def many(
        self, seconds: float, window: int, work: str, calls: float = math.inf
    ) -> dict[str, Any]:
        """Benchmark log appends with ``window`` in flight, until ``seconds`` or ``calls`` end."""
        free, count, longest = threading.Semaphore(window), 0, 0.0
        start = last = time.monotonic()
        numbers, stores = itertools.count(), work != "count"

        def answered(began: float, result: Any, error: int) -> None:
            nonlocal count, longest, last
            count, last = count + (error == 0), time.monotonic()
            longest = max(longest, last - began)
            free.release()

        while calls > 0 and time.monotonic() < start + seconds and free.acquire(timeout=ANSWER_S):
            calls -= 1
            callback = partial(answered, time.monotonic())
            self.log.append(key_of(work, next(numbers)), new_value(), stores, callback=callback)
        for _ in range(window):  # as ours, it ends when all that was begun is answered
            if not free.acquire(timeout=ANSWER_S):
                break
        return {"count": count, "seconds": last - start or ANSWER_S, "longest": longest * 1_000}

    def cpu(self) -> dict[str, Any]:
        """Processor time used so far."""
        return {"cpu_s": time.process_time()}


def main() -> None:
    """One node, until standard input ends."""
    logging.disable()  # under load it complains of each append that is sent again
    validator = _PeerNode(**json.loads(sys.stdin.readline()))
    leader = validator.log._getLeader()
    print(json.dumps({"leads": leader == validator.log.selfNode}), flush=True)
    for line in sys.stdin:
        question = json.loads(line)
        print(json.dumps(getattr(validator, question.pop("do"))(**question)), flush=True)


if __name__ == "__main__":
    main()
