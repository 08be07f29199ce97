"""Several nodes: delivery, and what an idle mesh costs.

Rule: real processes on loopback, homes on this disk, everything signed, checked and flushed.
"""

from __future__ import annotations

import asyncio
import time
from typing import Any, Final

from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.results import BenchResult, median_of, percentile
from p2pmed.bench.size import SuiteSize
from p2pmed.bench.village import Village, village

GOSSIP_NODES: Final = 4
"""Nodes that write what the suite's size says each; more nodes share as much."""


async def gossip_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """Every node writes; everybody checks and stores what all others wrote."""
    nodes = size.nodes
    each = max(1, size.gossip * GOSSIP_NODES // nodes)
    async with village(machine.folder / "gossip", nodes) as mesh:
        connect_s = mesh.connect_s
        idle = await _idle_bytes(mesh, size.idle_s)
        delays = await _delays(mesh, size)
        start = await mesh.ask_all("status")
        entries = start[0]["entries"] + nodes * each
        before = await mesh.cpu_s()
        filling = mesh.ask_all("fill", total=each, batch=size.batch, clients=size.clients)
        filled = await filling
        stored = await mesh.ask_all("stored", entries=entries, seconds=120.0)
        cpu_s = await mesh.cpu_s() - before
        payloads = sum(status["payloads"] for status in await mesh.ask_all("status"))
        payloads -= sum(status["payloads"] for status in start)
        bulk = await _bulk(mesh, entries)
    deliveries = nodes * (nodes - 1) * each
    seconds = max(each["at"] for each in stored) - min(each["start"] for each in filled)
    written = machine.write_us / (nodes - 1)
    return [
        BenchResult(
            name=f"gossip {nodes}: deliveries, checked and durable",
            value=deliveries / seconds,
            unit="/s",
            limit=machine.cpus * 1e6 / (machine.ingest_us + written),
            limit_name="check + store on all cores",
            details={
                "lost": nodes * entries - sum(each["entries"] for each in stored),
                "cpu_us": round(cpu_s / deliveries * 1e6),
            },
        ),
        *(
            BenchResult(
                name=f"gossip {nodes}: delivery, one in flight, p{share}",
                value=percentile(delays, share),
                unit="ms",
                limit=2_000 / machine.flush + (machine.ingest_us + machine.write_us) / 1_000,
                limit_name="two flushes, write and check",
                details={"samples": len(delays)},
            )
            for share in (50, 99)
        ),
        *_about_channels(nodes, connect_s, payloads / deliveries - 1, idle, bulk),
    ]


def _about_channels(
    nodes: int, connect_s: float, redundancy: float, idle: float, bulk: list[tuple[float, str]]
) -> list[BenchResult]:
    return [
        BenchResult(name=f"gossip {nodes}: all connected", value=connect_s, unit="s"),
        BenchResult(
            name=f"gossip {nodes}: redundancy, payloads per delivery - 1",
            value=redundancy,
            unit="copies",
            goal="<= 0.05",
        ),
        BenchResult(
            name=f"gossip {nodes}: idle, sent and received",
            value=idle,
            unit="B/s",
            goal="<= 600 B/s",
        ),
        *(
            BenchResult(
                name=f"gossip {nodes}: bulk sync of a new node, {unit}", value=value, unit=unit
            )
            for value, unit in bulk
        ),
    ]


async def _delays(mesh: Village, size: SuiteSize) -> list[float]:
    """From the submission of one entry at a time until each other node told of it: ms."""
    await mesh.ask_all("listen")
    dripped = await mesh.nodes[0].ask("drip", total=40, pause_s=size.load_s / 80)
    await asyncio.sleep(0.2)
    begun = {(author, seq): at for author, seq, at in dripped["begun"]}
    return [
        (at - begun[author, seq]) * 1_000
        for received in (await mesh.ask_all("heard"))[1:]
        for author, seq, at in received["arrivals"]
        if (author, seq) in begun
    ]


async def _idle_bytes(mesh: Village, seconds: float) -> float:
    """What a node without work sends and receives in a second: the median of all."""
    entries = 2 * len(mesh.nodes)  # an opening and a patient each
    await mesh.ask_all("stored", entries=entries, seconds=60.0)
    await asyncio.sleep(1.0 + len(mesh.nodes) / 2)  # two pings each, until all know that they agree
    before = await mesh.ask_all("status")
    await asyncio.sleep(seconds)
    after = await mesh.ask_all("status")
    moved = [b["tcp_bytes"] - a["tcp_bytes"] for a, b in zip(before, after, strict=True)]
    return median_of([each / seconds for each in moved])


async def _bulk(mesh: Village, entries: int) -> list[tuple[float, str]]:
    """A new node fetches all that the others hold: transactions and megabytes a second."""
    ports = [status["port"] for status in await mesh.ask_all("status")]
    node = await mesh.open(mesh.home())
    began = time.monotonic()
    for port in ports:
        await node.ask("dial", address=f"127.0.0.1:{port}")
    stored = await node.ask("stored", entries=entries, seconds=120.0)
    seconds = stored["at"] - began
    moved = (await node.ask("status"))["tcp_bytes"] / 1e6
    return [(stored["entries"] / seconds, "tx/s"), (moved / seconds, "MB/s")]


async def idle_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """A mesh with nothing to do: memory, bytes, processor and disk of each node."""
    nodes = size.nodes
    async with village(machine.folder / "idle", nodes, engine="bft") as mesh:
        await asyncio.sleep(1.0)
        before = await mesh.ask_all("status")
        await asyncio.sleep(size.idle_s)
        after = await mesh.ask_all("status")
    seconds = size.idle_s

    def each(name: str) -> list[float]:
        return [(b[name] - a[name]) / seconds for a, b in zip(before, after, strict=True)]

    def result(name: str, values: list[Any], unit: str, goal: str) -> BenchResult:
        value = median_of(values)
        return BenchResult(name=f"idle {nodes}: {name}", value=value, unit=unit, goal=goal)

    return [
        result("memory", [status["rss_mb"] for status in after], "MB", "<= 80 MB"),
        result("sent and received", each("tcp_bytes"), "B/s", "<= 600 B/s"),
        result("processor", [100 * used for used in each("cpu_s")], "%", "<= 0.5 %"),
        result("blocks", each("height"), "blocks a second", "0"),
        result("written to disk", each("written_bytes"), "B/s", "0 flushes"),
    ]
