"""Homes run by real processes (``p2pmed run``), each on a host of its own in a ``Lan``.

They are asked over their control sockets, as the command line asks; killed, stopped and started
again as a clinic's power does it. Rule: a process that ends without having been told to is a fault
of ours, and is told; and nothing outlives ``real_mesh``.
"""

from __future__ import annotations

import asyncio
import atexit
import json
import os
import signal
import sys
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import ExitStack, asynccontextmanager, suppress
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import aiohttp

from p2pmed.errors import Failed, P2pmedError, Unavailable
from p2pmed.node.control.socket_file import KEY_HEADER, SOCKET, socket_path
from p2pmed.node.home.config import DEFAULT_PORT, Config
from p2pmed.node.home.setup import create_network, init_home, self_enrol
from p2pmed.system.processes import start_in_loop
from p2pmed.testing.forked_processes import Forked
from p2pmed.testing.homes import ACCEPTS, PASSPHRASE
from p2pmed.testing.namespaces import Lan, Loopback

READY_S: Final = 300.0
FORM_S: Final = 300.0
"""Only a hang takes so long: a slow start on a crowded machine is no fault."""
END_S: Final = 15.0
LOOK_S: Final = 0.1


class NotRequested(Unavailable):
    """The question never reached the node: nothing happened."""


class Refused(Failed):
    """The node answered with an error; ``kind`` is its type."""

    def __init__(self, text: str, *, kind: str) -> None:
        super().__init__(text)
        self.kind = kind


class NotKnown(Failed):
    """The question may have been carried out; no answer came."""


class RealNode:
    """One home, and its process while it runs."""

    def __init__(
        self,
        host: int,
        home: Path,
        command: Sequence[str],
        more: Mapping[str, str],
        *,
        forked: bool = False,
        python: str = sys.executable,
    ) -> None:
        self.host = host
        self.home = home
        self.device = ""
        self.port = 0
        self.web = 0
        """The port of its pages."""
        self.is_paused = False
        self.python = python
        """What runs it at the next start; another one has p2pmed and its packages too."""
        self._command = command
        self._is_forked = forked
        passphrase = {"P2PMED_PASSPHRASE": PASSPHRASE}
        self._environment = {**os.environ, **passphrase, **_compiling(), **more}
        self._process: asyncio.subprocess.Process | Forked | None = None

    @property
    def name(self) -> str:
        """Of its home's folder."""
        return self.home.name

    @property
    def pid(self) -> int:
        """Of its process; 0 while none runs."""
        return self._process.pid if self._process is not None else 0

    @property
    def runs(self) -> bool:
        """Whether a process is there, paused or not."""
        return self._process is not None

    async def start(self) -> None:
        """Start the process; returns when it is ready. Raises ``P2pmedError``."""
        assert self._process is None
        self._process = await self._begin()
        assert self._process.stdout is not None
        try:
            async with asyncio.timeout(READY_S):
                ready = json.loads(await self._process.stdout.readline())
        except TimeoutError, ValueError:
            await self.kill()
            raise P2pmedError(f"{self.name} did not start: {self.last_output()}") from None
        if "device" not in ready:
            await self.kill()
            raise P2pmedError(f"{self.name} did not start: {ready}")
        self.device, self.port, self.web = ready["device"], ready["port"], ready.get("web", 0)

    async def _begin(self) -> asyncio.subprocess.Process | Forked:
        words = ("run", "--home", str(self.home), "--json")
        log = self.home / "node.log"
        if self._is_forked:
            return Forked(words, self._environment, log)
        command = (*self._command, self.python, "-m", "p2pmed", *words)
        with log.open("ab") as file:
            return await start_in_loop(command, stderr=file, env=self._environment)

    def has_died(self) -> bool:
        """Whether it ended although nobody told it to."""
        return self._process is not None and self._process.returncode is not None

    def last_output(self) -> str:
        """The end of its log."""
        return (self.home / "node.log").read_text(encoding="utf-8", errors="replace")[-400:]

    async def kill(self) -> None:
        """SIGKILL; returns when the process is gone."""
        await self._end(getattr(signal, "SIGKILL", signal.SIGTERM))  # Windows kills for either

    async def stop(self) -> None:
        """SIGTERM, and SIGKILL if that is not enough."""
        self.resume()
        await self._end(signal.SIGTERM)

    def pause(self) -> None:
        """SIGSTOP: it does nothing, and its sockets stay open."""
        if sys.platform == "win32":
            raise NotImplementedError("only POSIX has these signals")
        self._signal(signal.SIGSTOP)
        self.is_paused = True

    def resume(self) -> None:
        """SIGCONT."""
        if sys.platform != "win32" and self.is_paused:
            self._signal(signal.SIGCONT)
        self.is_paused = False

    async def _end(self, number: signal.Signals) -> None:
        process, self._process = self._process, None
        if process is None:
            return
        self.is_paused = False
        with suppress(ProcessLookupError):
            process.send_signal(number)
        try:
            async with asyncio.timeout(END_S):
                await process.wait()
        except TimeoutError:
            process.kill()
            await process.wait()

    def _signal(self, number: signal.Signals) -> None:
        if self._process is not None and self._process.returncode is None:
            self._process.send_signal(number)

    def _control(self, stack: ExitStack) -> tuple[aiohttp.BaseConnector, str, dict[str, str]]:
        """A node on Windows names a port and a key where the others have a socket."""
        with suppress(OSError):
            port, key = (self.home / SOCKET).read_text(encoding="ascii").split()
            return aiohttp.TCPConnector(), f"127.0.0.1:{port}", {KEY_HEADER: key}
        if not (self.home / SOCKET).is_socket():
            raise NotRequested(f"{self.name} does not listen")
        return aiohttp.UnixConnector(path=stack.enter_context(socket_path(self.home))), "node", {}

    async def ask(self, operation: str, seconds: float, **values: Any) -> dict[str, Any]:
        """One operation, over the control socket.

        Raises ``NotRequested`` (nothing happened), ``NotKnown`` (it may have) or ``Refused``.
        """
        with ExitStack() as stack:
            return await self._post(*self._control(stack), operation, seconds, values)

    async def _post(
        self,
        connector: aiohttp.BaseConnector,
        host: str,
        headers: dict[str, str],
        operation: str,
        seconds: float,
        values: dict[str, Any],
    ) -> dict[str, Any]:
        timeout = aiohttp.ClientTimeout(total=seconds)
        try:
            async with (
                aiohttp.ClientSession(connector=connector, timeout=timeout) as session,
                session.post(
                    f"http://{host}/v1/{operation}", json=values, headers=headers
                ) as response,
            ):
                async for raw in response.content:
                    line = json.loads(raw)
                    if "result" in line:
                        return dict(line["result"])
                    if "error" in line:
                        raise Refused(line["error"], kind=line["type"])
        except aiohttp.ClientConnectorError as error:
            raise NotRequested(f"{self.name} does not listen") from error
        except (aiohttp.ClientError, OSError, TimeoutError, ValueError) as error:
            raise NotKnown(f"{self.name} did not answer ({type(error).__name__})") from error
        raise NotKnown(f"{self.name} closed before it answered")


@cache
def _compiling() -> Mapping[str, str]:
    """Where Python keeps no compiled modules, keep them while this process lives: to compile takes
    three times as long as to start, and starts are many.
    """
    if not sys.dont_write_bytecode:
        return {}
    folder = TemporaryDirectory(prefix="p2pmed-compiled-")
    atexit.register(folder.cleanup)
    return {"PYTHONDONTWRITEBYTECODE": "", "PYTHONPYCACHEPREFIX": folder.name}


class RealMesh:
    """The nodes of one ledger; made by ``real_mesh``."""

    def __init__(
        self,
        folder: Path,
        lan: Lan,
        more: Mapping[str, str],
        config: Config | None = None,
        *,
        strangers: int = 0,
        forked: bool = False,
        pythons: Sequence[str] = (sys.executable,),
    ) -> None:
        assert not forked or isinstance(lan, Loopback), "a fork stays on the host of its parent"
        self.lan = lan
        self._count = lan.count - strangers
        self.ledger = b""
        self._folder = folder
        self._authority = folder / "authority"
        self.network = create_network(
            self._authority, "a network for tests", PASSPHRASE, cheap=True
        )
        self.nodes = [
            RealNode(
                host,
                self.home(f"clinic-{host + 1}", config or self._typed(host)),
                lan.command(host),
                more,
                forked=forked,
                python=pythons[host % len(pythons)],
            )
            for host in range(self._count)
        ]

    def _typed(self, host: int) -> Config:
        """Everybody has everybody's address; nobody has to be found."""
        others = (self.lan.address(other) for other in range(self._count) if other != host)
        return Config(
            host=self.lan.address(host),
            discovery=False,
            peers=tuple(f"{address}:{DEFAULT_PORT}" for address in others),
            mesh=ACCEPTS,
        )

    def home(self, name: str, config: Config) -> Path:
        """A new enrolled home of this network."""
        home = self._folder / name
        init_home(
            home,
            name=name,
            roles=["clinic"],
            place="county/village",
            passphrase=PASSPHRASE,
            config=config,
            cheap=True,
        )
        self_enrol(self._authority, PASSPHRASE, home, PASSPHRASE)
        return home

    async def found(self, engine: str) -> None:
        """Start everybody and found a ledger of all."""
        await asyncio.gather(*(node.start() for node in self.nodes))
        first, others = self.nodes[0], [node.device for node in self.nodes[1:]]

        async def try_it() -> bool:
            with suppress(P2pmedError):
                await first.ask("mesh.found", 15, members=others, engine=engine, patience_s=10)
            reported = await self.status(first)  # it may have been founded although no answer came
            self.ledger = bytes.fromhex(reported.get("ledger") or "")
            return bool(self.ledger)

        await until(try_it, "a mesh founded")

        async def all_in() -> bool:
            reported = [await self.status(node) for node in self.nodes]
            return all(status.get("ledger") == self.ledger.hex() for status in reported)

        await until(all_in, "everybody in the mesh")

    async def status(self, node: RealNode) -> dict[str, Any]:
        """What a node says of itself; empty if it does not answer."""
        with suppress(P2pmedError):
            return await node.ask("general.status", 10)
        return {}

    async def settle(self, seconds: float = FORM_S) -> None:
        """Heal all, start whoever is down, and wait until everybody has ordered everything.

        Raises ``TimeoutError`` if that does not happen.
        """
        self.lan.heal()
        for node in self.nodes:
            node.resume()
        down = [node for node in self.nodes if not node.runs]
        await asyncio.gather(*(node.start() for node in down))

        async def is_settled() -> bool:
            reported = [await self.status(node) for node in self.nodes]
            if not all(reported) or any(status["pending"] for status in reported):
                return False
            same = ("entries", "height", "state_root")
            return len({tuple(status[name] for name in same) for status in reported}) == 1

        await until(is_settled, "everything ordered everywhere", seconds)

    async def close(self) -> None:
        """End every process."""
        await asyncio.gather(*(node.stop() for node in self.nodes))


async def until(question: Any, what: str, seconds: float = FORM_S) -> None:
    """Ask ``question`` until it is answered yes. ``TimeoutError`` names ``what`` was awaited."""
    end = time.monotonic() + seconds
    while not await question():
        if time.monotonic() > end:
            raise TimeoutError(f"after {seconds:g} s still not: {what}")
        await asyncio.sleep(LOOK_S)


@asynccontextmanager
async def real_neighbours(folder: Path, lan: Lan, config: Config) -> AsyncIterator[RealMesh]:
    """Homes of one network, one a host of ``lan``, all with ``config``; none is started."""
    mesh = RealMesh(folder, lan, {}, config)
    try:
        yield mesh
    finally:
        await mesh.close()


@asynccontextmanager
async def real_mesh(
    folder: Path,
    lan: Lan,
    engine: str,
    *,
    environment: Mapping[str, str] | None = None,
    strangers: int = 0,
    forked: bool = False,
    pythons: Sequence[str] = (sys.executable,),
) -> AsyncIterator[RealMesh]:
    """A ledger of as many nodes as ``lan`` has hosts, with their homes in ``folder``.

    The last hosts, as many as there are ``strangers``, are left to the test.
    ``environment`` is added to the processes' own, such as ``PYTHONPATH`` for an application that
    registers types of its own. ``forked`` nodes start sooner (``testing/forked_processes.py``). The
    hosts take turns with ``pythons``, each of which has p2pmed and its packages.
    Raises ``P2pmedError`` or ``TimeoutError`` if they do not start.
    """
    mesh = RealMesh(
        folder, lan, environment or {}, strangers=strangers, forked=forked, pythons=pythons
    )
    try:
        await mesh.found(engine)
        yield mesh
    finally:
        await mesh.close()
