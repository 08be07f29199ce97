"""One real node in a process of its own: ``python -m p2pmed.bench.worker``.

The first line on standard input says which home to open; each further line is one question,
``{"do": name, ...}``, answered by one line on standard output. Everything is measured here, where
it happens; instants are of the system's monotonic clock, which all processes share.

Rule: only what an embedding application can call is used to make the load.
"""

from __future__ import annotations

import asyncio
import json
import os
import secrets
import socket
import stat
import struct
import sys
import time
from contextlib import AsyncExitStack
from itertools import count
from pathlib import Path
from typing import Any, Final

from p2pmed import Node, open_node
from p2pmed.bench.load import records, registration
from p2pmed.bench.meter import Card, Meter
from p2pmed.functions.receipts import Receipt
from p2pmed.medical.record.blind_index import IndexUse
from p2pmed.medical.record.records import RecordAdd
from p2pmed.mesh.county import anchored_height
from p2pmed.node.home.config import Config
from p2pmed.replica.membership.bootstrap import Bootstrap
from p2pmed.replica.membership.mesh_founding import MeshPolicy

PASSPHRASE: Final = "for measurements only"  # noqa: S105 (opens nothing that lasts)
ACCEPTS: Final = MeshPolicy(auto=True, size=20, roles=(), follow=False)
"""Signs a founding that names it; proposes none."""
LOOK_S: Final = 0.002
FOUND_S: Final = 60
ANCHOR_S: Final = 300

_TCP_INFO: Final = 11
_BYTES_ACKED: Final = 120
"""Offset in Linux's ``tcp_info`` of two 64-bit counters: bytes acknowledged, bytes received."""


class Worker:
    """Answers the questions of the process that started it."""

    def __init__(self, node: Node, meter: Meter, stack: AsyncExitStack) -> None:
        self._node, self._meter, self._stack = node, meter, stack
        self._patient = b""
        self._arrivals: list[tuple[str, int, float]] = []
        self._listening: asyncio.Task[None] | None = None

    async def answer(self, question: dict[str, Any]) -> dict[str, Any]:
        """What the question's ``do`` asks for."""
        arguments = {name: value for name, value in question.items() if name != "do"}
        answer: dict[str, Any] = await getattr(self, question["do"])(**arguments)
        return answer

    # --- about the node -----------------------------------------------------------------------

    async def status(self) -> dict[str, Any]:
        """Counters of the node and of its process."""
        node = self._node
        home = node.inner.core.home
        return {
            "key": node.key.hex(),
            "port": node.port,
            "peers": len(node.inner.core.links),
            "in_sight": [
                key.hex() for key in node.inner.core.component(Bootstrap).formation.in_sight
            ],
            "ledger": node.ledger.hex() if node.ledger else None,
            "height": home.chain.height if home else 0,
            "leads": _leads(node),
            "entries": _entries(node),
            "payloads": node.inner.core.gossip.payloads,
            "cpu_s": time.process_time(),
            "rss_mb": resident_mb(),
            "tcp_bytes": _tcp_bytes(),
            "written_bytes": _io("write_bytes"),
        }

    async def progress(self) -> dict[str, Any]:
        """How many entries are here, and how many of them are final."""
        core = self._node.inner.core
        home, logs = core.home, core.logs.frontier()
        final = sum(home.chain.ordered_next(log_key) for log_key, _ in logs) if home else 0
        return {"entries": _entries(self._node), "final": final}

    async def written(self) -> dict[str, Any]:
        """What the meter has counted, beside the kernel's counters."""
        return {
            "files": dict(self._meter.written),
            "flushes": self._meter.flushes.total(),
            "entries": _entries(self._node),
            "wchar": _io("wchar"),
            "write_bytes": _io("write_bytes"),
        }

    async def waits(self) -> dict[str, Any]:
        """When a thread waited for the simulated card."""
        return {"waits": [*self._meter.waits]}

    async def dial(self, address: str) -> dict[str, Any]:
        """Connect to a peer."""
        self._node.dial(address)
        return {}

    async def found(self, members: list[str], engine: str) -> dict[str, Any]:
        """Found a ledger with these devices."""
        keys = [bytes.fromhex(key) for key in members]
        ledger = await self._node.found_mesh(
            keys,
            engine=engine,  # type: ignore[arg-type]
            patience_s=FOUND_S,
        )
        return {"ledger": ledger.hex()}

    # --- load ---------------------------------------------------------------------------------

    async def register(self) -> dict[str, Any]:
        """Register the patient that this node's records are about."""
        self._patient = secrets.token_bytes(16)
        await self._node.submit_drafts([registration(self._patient)])
        return {}

    async def submit(self, seconds: float, clients: int) -> dict[str, Any]:
        """``clients`` that write one record after the other until durable: times in ms."""
        drafts = records(self._patient, 1)
        body = drafts[0].body
        assert isinstance(body, RecordAdd)
        times: list[float] = []
        start = time.monotonic()

        async def client() -> None:
            while (began := time.monotonic()) < start + seconds:
                await self._node.submit(body, patient=self._patient)
                times.append((time.monotonic() - began) * 1_000)

        await asyncio.gather(*(client() for _ in range(clients)))
        return {"times": times, "seconds": time.monotonic() - start}

    async def fill(self, total: int, batch: int, clients: int) -> dict[str, Any]:
        """Write ``total`` records in submissions of ``batch``, ``clients`` of them in flight."""
        start = time.monotonic()
        left = total

        async def client() -> None:
            nonlocal left
            while left > 0:
                size = min(batch, left)
                left -= size
                await self._node.submit_drafts(records(self._patient, size))

        await asyncio.gather(*(client() for _ in range(clients)))
        return {"start": start, "end": time.monotonic()}

    async def rest(self) -> dict[str, Any]:
        """Finish executing what was written, so that the next measurement does not pay for it."""
        await self._node.catch_up()
        return {}

    async def finality(self, seconds: float, clients: int, batch: int) -> dict[str, Any]:
        """``clients`` that submit ``batch`` records and wait until all are final, again and again.

        Answers the time to finality of each submission, and when all that was submitted was final:
        at least ``seconds`` after the start, and longer where a submission takes long.
        """
        times: list[float] = []
        start = time.monotonic()

        async def client() -> None:
            while (began := time.monotonic()) < start + seconds:
                receipts = await self._node.submit_drafts(records(self._patient, batch))
                await _final(receipts)
                times.append((time.monotonic() - began) * 1_000)

        await asyncio.gather(*(client() for _ in range(clients)))
        return {"times": times, "seconds": time.monotonic() - start}

    async def watch(self, seconds: float) -> dict[str, Any]:
        """One client that submits one record after the other: when each became final."""
        ended: list[float] = []
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            await _final(await self._node.submit_drafts(records(self._patient, 1)))
            ended.append(time.monotonic())
        return {"ended": ended}

    async def drip(self, total: int, pause_s: float) -> dict[str, Any]:
        """Write ``total`` records one by one, far apart; when each was begun."""
        begun = []
        for _ in range(total):
            start = time.monotonic()
            receipt = await self._node.submit_drafts(records(self._patient, 1))
            begun.append((receipt[0].entry.author.hex(), receipt[0].entry.seq, start))
            await asyncio.sleep(pause_s)
        return {"begun": begun}

    # --- as a clinic --------------------------------------------------------------------------

    async def import_people(self, patients: int) -> dict[str, Any]:
        """Register so many people, each with one visit and its search tokens."""
        from p2pmed.bench.big_home import A_VISIT, fill

        await self._node.search._keys.begin(IndexUse.SEARCH)
        await fill(self._node, patients, patients * A_VISIT)
        return {}

    async def make_views(self, *, of_records: bool = True) -> dict[str, Any]:
        """Complete the public views, and those ``of_records`` as the first *Today* does."""
        views = self._node.views
        await views.refresh(*(each for each in views.declared() if of_records or each.is_public))
        return {}

    async def save_views(self) -> dict[str, Any]:
        """Commit the changes that the views have kept back, so that they are counted."""
        await self._node.views.saved()
        return {}

    async def serve(self) -> dict[str, Any]:
        """Serve the pages until the worker ends; their port, and who can sign in."""
        from p2pmed.app.web.server import serve_http

        port = await self._stack.enter_async_context(serve_http(self._node, 0))
        return {"port": port, "person": self._node.sessions._staff()[0].name}

    # --- waiting ------------------------------------------------------------------------------

    async def stored(self, entries: int, seconds: float) -> dict[str, Any]:
        """Wait until so many entries are durable here; when, and how far it was meanwhile."""
        end = time.monotonic() + seconds
        steps: list[tuple[float, int]] = []
        rss = 0.0
        for number in count():
            now, have = time.monotonic(), _entries(self._node)
            if have >= entries or now > end:
                return {
                    "at": now,
                    "entries": have,
                    "steps": steps,
                    "rss_mb": max(rss, resident_mb()),
                }
            if number % 16 == 0:
                steps.append((now, have))
                rss = max(rss, resident_mb())
            await asyncio.sleep(LOOK_S)
        raise AssertionError

    async def listen(self) -> dict[str, Any]:
        """Note from now on when each entry becomes known to an application here."""

        async def note() -> None:
            async for happening in self._node.events():
                if happening.what == "stored" and happening.entry is not None:
                    entry = happening.entry
                    self._arrivals.append((entry.author.hex(), entry.seq, time.monotonic()))

        self._listening = asyncio.create_task(note())
        return {}

    async def heard(self) -> dict[str, Any]:
        """What ``listen`` noted."""
        if self._listening is not None:
            self._listening.cancel()
        return {"arrivals": self._arrivals}

    # --- by hand ------------------------------------------------------------------------------

    async def export(self, path: str) -> dict[str, Any]:
        """Write everything to a bundle."""
        from p2pmed.app.drives.bundle_export import export_bundle

        start = time.monotonic()
        written = await export_bundle(self._node, Path(path))
        return {"seconds": time.monotonic() - start, "bytes": written["bytes"]}

    async def take_in(self, path: str) -> dict[str, Any]:
        """Take in a bundle."""
        from p2pmed.app.drives.bundle_import import import_bundle

        start = time.monotonic()
        await import_bundle(self._node, Path(path))
        return {"seconds": time.monotonic() - start, "entries": _entries(self._node)}

    # --- as a county --------------------------------------------------------------------------

    async def arrive(
        self, entries: list[str], ledger: str, founding: str, blocks: list[str], wait: bool
    ) -> dict[str, Any]:
        """Take in a village's entries and blocks; the processor time, until anchored if asked."""
        node, village, start = self._node, bytes.fromhex(ledger), time.process_time()
        await node.import_entries([*map(bytes.fromhex, entries)])
        await node.import_chain(village, bytes.fromhex(founding), [*map(bytes.fromhex, blocks)])
        if wait:
            await self._until_anchored(village)
        return {"cpu_s": time.process_time() - start}

    async def anchored(self) -> dict[str, Any]:
        """Wait until all blocks of all villages are anchored."""
        for ledger, _ in self._node.desk.chains.heads():
            if ledger != self._node.ledger:
                await self._until_anchored(ledger)
        return {}

    async def _until_anchored(self, ledger: bytes) -> None:
        home, height = self._node.inner.core.home, self._node.desk.chains.height(ledger)
        assert home is not None
        while anchored_height(home.chain.state, ledger) < height:
            await asyncio.wait_for(self._node.inner.news.heard.wait(), ANCHOR_S)
        await self._node.desk.flush()

    async def lone(self) -> dict[str, Any]:
        """The processor time for one record until it is final."""
        start = time.process_time()
        await _final(await self._node.submit_drafts(records(self._patient, 1)))
        return {"cpu_s": time.process_time() - start}


async def _final(receipts: list[Receipt]) -> None:
    """One log, gapless: once the last is final, all are."""
    await receipts[-1].final(timeout=120)


def _leads(node: Node) -> bool:
    """Whether it leads its ledger now; a leader of BFT does for a view."""
    home = node.inner.core.home
    if home is None or home.engine is None:
        return False
    return home.engine.status()["leader"] == home.seat


def _entries(node: Node) -> int:
    return sum(next_seq for _, next_seq in node.inner.core.logs.frontier())


def resident_mb() -> float:
    """Resident memory now; the peak where the system does not say."""
    if sys.platform.startswith("linux"):
        pages = int(Path("/proc/self/statm").read_text(encoding="ascii").split()[1])
        return round(pages * os.sysconf("SC_PAGESIZE") / 1e6, 1)
    if sys.platform == "win32":
        return 0.0
    import resource

    return round(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1e6, 1)  # macOS: bytes


def _io(counter: str) -> int:
    """One of the kernel's counters of this process's bytes; 0 where there are none."""
    try:
        lines = Path("/proc/self/io").read_text(encoding="ascii").splitlines()
    except OSError:
        return 0
    return int(next(line.split()[1] for line in lines if line.startswith(counter)))


def _tcp_bytes() -> int:
    """Bytes sent and received over the TCP connections that are open now (Linux)."""
    if not sys.platform.startswith("linux"):
        return 0
    total = 0
    for name in os.listdir("/proc/self/fd"):
        if not _is_socket(int(name)):
            continue
        with socket.socket(fileno=os.dup(int(name))) as opened:
            if opened.family in (socket.AF_INET, socket.AF_INET6):
                raw = opened.getsockopt(socket.IPPROTO_TCP, _TCP_INFO, _BYTES_ACKED + 16)
                if len(raw) >= _BYTES_ACKED + 16:
                    total += sum(struct.unpack_from("=QQ", raw, _BYTES_ACKED))
    return total


def _is_socket(descriptor: int) -> bool:
    try:
        return stat.S_ISSOCK(os.fstat(descriptor).st_mode)
    except OSError:
        return False  # the directory's own, closed meanwhile


async def main() -> None:
    """Open the node that the first line names; answer until standard input ends."""
    began = time.monotonic()
    lines = asyncio.StreamReader(limit=1024 * 1024)
    loop = asyncio.get_running_loop()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    settings = json.loads(await lines.readline())
    config = Config(host="127.0.0.1", port=0, discovery=False, mesh=ACCEPTS)
    meter = Meter(Card(**settings["card"]) if settings.get("card") else None)
    if settings.get("metered"):
        meter.install()
    async with (
        open_node(settings["home"], passphrase=PASSPHRASE, config=config) as node,
        AsyncExitStack() as stack,
    ):
        worker = Worker(node, meter, stack)
        _say({"ready_s": time.monotonic() - began, "rss_mb": resident_mb(), "at": time.monotonic()})
        while line := await lines.readline():
            try:
                _say(await worker.answer(json.loads(line)))
            except Exception as error:
                _say({"error": f"{type(error).__name__}: {error}"})


def _say(answer: dict[str, Any]) -> None:
    print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    from p2pmed.aio.loop import run

    run(main())
