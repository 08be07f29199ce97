"""An application's state machine without medicine, through ``join``: the work that the peer does.

Rule: a call counts when its result has come back, final. A node runs as an ordinary program does:
by public names, on ``asyncio.run``, with the interpreter's defaults.
``python -m p2pmed.bench.state_machine`` is one node, driven over standard input.
"""

from __future__ import annotations

import asyncio
import json
import math
import shutil
import sys
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from importlib.util import find_spec
from itertools import count
from pathlib import Path
from typing import Any, Final
from zlib import crc32

import p2pmed
from p2pmed.aio.threads import in_thread
from p2pmed.bench.consensus import BARE, PEER, PEER_NODES
from p2pmed.bench.etcd import etcd_rate
from p2pmed.bench.load import keep_calling
from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.peer import measure_peer
from p2pmed.bench.results import BenchResult, median_of, percentile
from p2pmed.bench.size import SuiteSize
from p2pmed.bench.village import LOOK_S, NODE_S, WAIT_S, Process, start
from p2pmed.bench.worker import _io, resident_mb
from p2pmed.bench.workload import ROWS, SATURATED, SATURATED_WORKS, key_of
from p2pmed.node.home.config import Config
from p2pmed.node.joining.invitations import invite
from p2pmed.node.joining.join import join
from p2pmed.node.node import Node
from p2pmed.replica.maintenance.snapshots import Snapshots

IN_FLIGHT: Final = 256
"""Calls of the node that ages."""
WORKS: Final = {"count": "many in flight", "store": "storing", "publish": "a topic"}


class Tally(p2pmed.Machine[str]):
    """Counts the values that it is given, and may store them, as the peer's object does."""

    def counted(self, value: str) -> int:
        """Add the value to a count and a checksum; return the count."""
        calls, total = map(int, self.rows.get("sum", "0 0").split())
        self.rows["sum"] = f"{calls + 1} {total + crc32(value.encode())}"
        return calls + 1

    @p2pmed.command
    def append(self, key: str, value: str) -> int:
        """Only count it."""
        return self.counted(value)

    @p2pmed.command
    def put(self, key: str, value: str) -> int:
        """Keep it too."""
        self.rows[key] = value
        return self.counted(value)


def _has_etcd() -> bool:
    return bool(find_spec("aetcd") and shutil.which("etcd"))


def missing_peers() -> list[str]:
    """A line for each peer that is not installed, and so not compared."""
    needs = {
        "PySyncObj: pip install 'p2pmed[bench]'": find_spec(PEER),
        "etcd: put `etcd` on the PATH, and pip install aetcd": _has_etcd(),
    }
    return [f"not compared with {peer}" for peer, is_here in needs.items() if not is_here]


async def machine_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """Each engine and size of ``size.meshes``; beside Raft 3 the peers, with as many in flight."""
    results = []
    for engine, nodes in size.meshes:
        folder, what = (
            machine.folder / f"tally-{engine}-{nodes}",
            f"state machine, {engine} {nodes}",
        )
        beside = partial(BenchResult, limit_name=BARE, limit=machine.replicate(nodes), unit="tx/s")
        alone, works = await _called(folder, size, engine, nodes)
        window = {"in_flight": nodes * size.clients * size.batch}
        for work, loaded in works.items():
            calls = sum(len(each["times"]) for each in loaded)
            rate = calls / max(each["seconds"] for each in loaded)
            used = window | {"cpu_us": round(sum(each["cpu_s"] for each in loaded) / calls * 1e6)}
            results.append(beside(name=f"{what}: {work}", value=rate, details=used))
        waits = {"samples": len(alone), "p99": round(percentile(alone, 99), 1)}
        lone = partial(BenchResult, limit_name="one flush", limit=1_000 / machine.flush, unit="ms")
        name = f"{what}: one in flight, p50"
        results.append(lone(name=name, value=median_of(alone), details=waits))
        has_peers = (engine, nodes) == ("raft", PEER_NODES)
        if has_peers and find_spec(PEER):
            results += await measure_peer(folder, size, synced=False)
        if has_peers and _has_etcd():
            rate = await etcd_rate(folder, size.load_s, window["in_flight"])
            results.append(
                BenchResult(name="peer etcd 3: storing", value=rate, unit="tx/s", details=window)
            )
    return results


async def machine_history_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """With constant rows: what a node costs after 200,000 commands, beside after 2,000."""
    young, old = [await _aged(machine.folder / f"aged-{n}", n) for n in size.commands]
    return [
        BenchResult(
            name=f"state machine after {size.commands[1]:,} commands: {what}",
            value=old[what],
            unit=unit,
            limit=young[what],
            limit_name=f"after {size.commands[0]:,}",
            goal="at most 1.5 times",
            details={"times": round(old[what] / young[what], 2), "in_flight": IN_FLIGHT},
        )
        for what, unit in (("memory", "MB"), ("restart", "s"), ("newcomer", "s"))
    ]


async def _aged(folder: Path, commands: int) -> dict[str, float]:
    """Memory of the node that made the calls; processor time until a first read."""
    await in_thread(folder.mkdir)
    common = {"invitation": await in_thread(invite, folder / "0"), "engine": "raft", "seats": 1}
    first = common | {"home": str(folder / "0"), "peers": []}
    async with AsyncExitStack() as stack:

        async def started(given: dict[str, Any]) -> Process:
            stack.push_async_callback((process := await start(__name__, given)).end)
            return process

        memory = (await (await started(first)).ask("fill", commands=commands))["mb"]
        await stack.aclose()
        restart = await (founder := await started(first)).ask("read", commands=commands)
        peers = [f"127.0.0.1:{founder.ready['port']}"]
        newcomer = await started(common | {"home": str(folder / "1"), "peers": peers})
        joined = await newcomer.ask("read", commands=commands)
    return {"memory": memory, "restart": restart["cpu_s"], "newcomer": joined["cpu_s"]}


async def _fill(node: Node, commands: int) -> dict[str, Any]:
    tally, left = node.machine(Tally), iter(range(commands))

    async def client() -> None:
        for number in left:
            await tally.append("", str(number))

    await asyncio.gather(*(client() for _ in range(IN_FLIGHT)))
    return {"mb": resident_mb()}


async def _read(node: Node, commands: int) -> dict[str, Any]:
    """The processor time since the process began, with that for fetching old entries."""
    rows = await node.machine(Tally).read()
    assert rows["sum"].split()[0] == str(commands)
    while node.inner.core.component(Snapshots).is_fetching(node.inner.world.clock.now()):  # noqa: ASYNC110
        await asyncio.sleep(LOOK_S)
    return {"cpu_s": time.process_time()}


@asynccontextmanager
async def _mesh(folder: Path, engine: str, nodes: int) -> AsyncIterator[list[Process]]:
    """The processes of a new network, once each is a validator."""
    await in_thread(folder.mkdir)
    common = {"invitation": await in_thread(invite, folder / "0"), "engine": engine, "seats": nodes}
    validators: list[Process] = []
    try:
        for number in range(nodes):
            peers = [f"127.0.0.1:{each.ready['port']}" for each in validators]
            own = {"home": str(folder / str(number)), "peers": peers}
            validators.append(await start(__name__, common | own))
        await asyncio.gather(*(each.ask("seated", validator_count=nodes) for each in validators))
        yield validators
    finally:
        await asyncio.gather(*(each.end() for each in validators))


async def _called(
    folder: Path, size: SuiteSize, engine: str, nodes: int
) -> tuple[list[float], dict[str, list[dict[str, Any]]]]:
    """The times of lone calls at the founder, and everybody's answer under load."""
    async with _mesh(folder, engine, nodes) as validators:
        alone = await validators[0].ask("call", seconds=size.load_s / 2, clients=1)
        load, works = {"seconds": size.load_s, "clients": size.clients * size.batch}, {}
        for work, name in WORKS.items():
            works[name] = await asyncio.gather(
                *(e.ask("call", work=work, **load) for e in validators)
            )
        return alone["times"], works


async def machine_round(folder: Path, size: SuiteSize) -> dict[str, float]:
    """Benchmark three new Raft nodes on counter increments, row writes and a large table.

    Each of the three workloads makes ``size.calls`` calls.
    """
    in_flight = PEER_NODES * size.clients * size.batch
    async with _mesh(folder / "nodes", "raft", PEER_NODES) as validators:
        alone, lone_s = await _lone_calls(validators, size.load_s / 4)
        loads = {work: await _loaded(validators, work, size.calls, in_flight) for work in ROWS}
    return {work: load["rate"] for work, load in loads.items()} | {
        "time": loads["store"]["time"],
        "written": loads["store"]["written"],
        "longest": max(each["longest"] for each in loads.values()),
        "elections": sum(each["elections"] for each in loads.values()),
        "lone": median_of(alone),
        "lone time": lone_s / len(alone) * 1e3,
    }


async def saturated_round(folder: Path, size: SuiteSize) -> dict[str, float]:
    """The rate and processor time of three new Raft nodes with ``SATURATED`` calls in flight."""
    found: dict[str, float] = {}
    async with _mesh(folder / "nodes", "raft", PEER_NODES) as validators:
        for work in SATURATED_WORKS:
            done = await _loaded(validators, work, size.calls, SATURATED)
            found |= {f"saturated {work}": done["rate"], f"saturated {work} time": done["time"]}
    return found


async def _loaded(
    validators: list[Process], work: str, calls: int, in_flight: int
) -> dict[str, float]:
    """A load that the nodes share; ``time`` (µs) and ``written`` (kB) are of all, for a call."""
    share = {"calls": math.ceil(calls / len(validators)), "clients": in_flight // len(validators)}
    made = share["calls"] * len(validators)
    before = [await each.ask("counters") for each in validators]
    done = await asyncio.gather(
        *(
            each.ask("load", work=work, validator_index=at, **share)
            for at, each in enumerate(validators)
        )
    )
    after = [await each.ask("counters") for each in validators]
    cpu_s, written = (
        sum(each[name] for each in after) - sum(each[name] for each in before)
        for name in ("cpu_s", "written")
    )
    return {
        "rate": made / max(each["seconds"] for each in done),
        "time": cpu_s / made * 1e6,
        "written": written / made / 1e3,
        "longest": max(each["longest"] for each in done),
        "elections": max(each["term"] for each in after) - max(each["term"] for each in before),
    }


async def _lone_calls(validators: list[Process], seconds: float) -> tuple[list[float], float]:
    """The waits of lone calls at each node in turn, and all nodes' processor time for them."""
    before = [await each.ask("counters") for each in validators]
    done = [await each.ask("call", seconds=seconds, clients=1) for each in validators]
    after = [await each.ask("counters") for each in validators]
    used = sum(each["cpu_s"] for each in after) - sum(each["cpu_s"] for each in before)
    return [wait for each in done for wait in each["times"]], used


async def _load(
    node: Node, work: str, validator_index: int, calls: int, clients: int
) -> dict[str, Any]:
    tally, numbers = node.machine(Tally), count(validator_index, PEER_NODES)
    command = tally.append if work == "count" else tally.put
    done = await keep_calling(
        lambda _, value: command(key_of(work, next(numbers)), value), math.inf, clients, calls
    )
    return {"seconds": done["seconds"], "longest": max(done["times"])}


async def _counters(node: Node) -> dict[str, Any]:
    home = node.inner.core.home
    assert home is not None
    assert home.engine is not None  # it is seated
    term = home.engine.status()["term"]
    return {"term": term, "cpu_s": time.process_time(), "written": _io("write_bytes")}


async def _wait_for_validators(node: Node, validator_count: int) -> dict[str, Any]:
    """Wait until the ledger has so many seats, and has made a call final."""
    async with asyncio.timeout(WAIT_S + NODE_S * validator_count):
        while not (home := node.inner.core.home) or len(home.epoch.validators) < validator_count:  # noqa: ASYNC110
            await asyncio.sleep(LOOK_S)
        return await _call(node, seconds=0, clients=1)


async def _call(node: Node, seconds: float, clients: int, work: str = "count") -> dict[str, Any]:
    tally, topic = node.machine(Tally), node.topic("values")

    async def publish(key: str, value: str) -> None:
        await (await topic.publish(value.encode())).final()

    calls: dict[str, Any] = {"store": tally.put, "publish": publish}
    return await keep_calling(calls.get(work, tally.append), seconds, clients)


_QUESTIONS: Final[dict[str, Any]] = {
    "seated": _wait_for_validators,
    "call": _call,
    "load": _load,
    "counters": _counters,
    "fill": _fill,
    "read": _read,
}


async def main() -> None:
    """One node, until standard input ends."""
    lines = asyncio.StreamReader()
    loop = asyncio.get_running_loop()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    given = json.loads(await lines.readline())
    config = Config(host="127.0.0.1", port=0, discovery=False, peers=tuple(given["peers"]))
    options = {"engine": given["engine"], "seats": given["seats"], "config": config}
    async with join(given["home"], given["invitation"], Tally, **options) as node:
        print(json.dumps({"port": node.port}), flush=True)
        while line := await lines.readline():
            question = json.loads(line)
            print(json.dumps(await _QUESTIONS[question.pop("do")](node, **question)), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
