"""A whole county on one machine, to try: PostgreSQL, a store, seats, gateways and villages.

Each is a process of its own on loopback, as in a real county, and nobody in it is real. The folder
keeps everything, so the trial goes on where it was stopped.
"""

from __future__ import annotations

import asyncio
import json
import secrets
import shutil
import socket
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from p2pmed.app.admin.control_client import call_running_node
from p2pmed.app.provisioning.practice_network import enrol_to_practise
from p2pmed.county.database import Database, DatabaseError
from p2pmed.county.first_load import name_database
from p2pmed.county.local_server import LocalServer, local_server, programs
from p2pmed.errors import INPUT_ERRORS, ConfigError, P2pmedError
from p2pmed.extras import OptionalExtra
from p2pmed.node.home.config import Config
from p2pmed.node.home.setup import init_home
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.sentences import say
from p2pmed.storage.files import exclusive, replace_file
from p2pmed.system.processes import start_in_loop

if TYPE_CHECKING:
    from p2pmed.county.local_store import LocalStore

HOST: Final = "127.0.0.1"
MARK: Final = "trial"
"""The file that tells a trial's folder: empty until the county is set up, then with a token."""
UNFINISHED: Final = "trial-unfinished"
"""Its name until all homes are enrolled."""
PASSPHRASE: Final = "practice makes perfect"  # noqa: S105 (told to everybody: nobody here is real)
READY_S: Final = 300.0
END_S: Final = 15.0
LOOK_S: Final = 0.1
GTIN: Final = "09506000134352"


class Process:
    """A seat, gateway or village, and its process while it runs."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self.ready: dict[str, Any] = {}
        """What it said when it was ready: ``device``, ``port``, ``web``."""
        self._process: asyncio.subprocess.Process | None = None

    @property
    def pid(self) -> int:
        """0 while it does not run."""
        return self._process.pid if self._process else 0

    @property
    def has_ended(self) -> bool:
        """Whether it failed or was killed, and not by ``stop``."""
        return self._process is not None and self._process.returncode is not None

    async def start(self) -> None:
        """Returns when it is ready. Raises ``ConfigError``."""
        is_gateway = self.home.name.startswith("gateway")
        words = ("county", "gateway") if is_gateway else ("run", "--idle", "0")
        secret = self.home.parent / "passphrase"
        more = ("--home", self.home, "--json", "--passphrase-file", secret)
        with (self.home.parent / f"{self.home.name}.log").open("ab") as log:
            self._process = await start_in_loop(
                (sys.executable, "-m", "p2pmed", *words, *more),
                stderr=log,
                orphan="killed",  # the next start needs its home
            )
        assert self._process.stdout is not None
        with suppress(TimeoutError, ValueError):
            self.ready = {}
            self.ready = json.loads(
                await asyncio.wait_for(self._process.stdout.readline(), READY_S)
            )
        if not self.ready.get("ready"):
            raise ConfigError(say("{0} did not start: see {1}", self.home.name, log.name))

    async def stop(self, *, kill: bool = False) -> None:
        """End it in order, or at once."""
        process, self._process = self._process, None
        if process is None:
            return
        with suppress(ProcessLookupError, TimeoutError):
            process.kill() if kill else process.terminate()
            await asyncio.wait_for(process.wait(), END_S)
        with suppress(ProcessLookupError):
            process.kill()
        await process.communicate()

    async def ask(self, operation: str, /, **values: Any) -> dict[str, Any]:
        """An act of its node. Raises ``P2pmedError``."""
        return await call_running_node(self.home, operation, values, lambda progress: None)


class Trial:
    """A running trial; made by ``trial``."""

    def __init__(self, folder: Path, server: LocalServer) -> None:
        self.folder, self.server = folder, server
        self.seats, self.gateways, self.villages = (
            [Process(home) for home in sorted(folder.glob(f"{kind}-*")) if home.is_dir()]
            for kind in ("seat", "gateway", "village")
        )
        self.token = (folder / MARK).read_text(encoding="ascii")
        """Allows all that gateways offer."""
        self.store: LocalStore | None = None
        self.no_store = ""
        """Why it runs without a store."""

    @property
    def processes(self) -> list[Process]:
        """All but the database."""
        return [*self.seats, *self.gateways, *self.villages]

    async def until_served(self) -> None:
        """Wait until gateways know the token, and the views have the villages' packs."""
        async with Database(self.server.url()) as database, asyncio.timeout(READY_S):
            while True:
                with suppress(DatabaseError):  # no seat has made the tables yet
                    query = """SELECT 1 FROM p2pmed.token
                        WHERE (SELECT count(DISTINCT lot) FROM county.packs) >= %s"""
                    if await database.rows(query, (len(self.villages),)):
                        return
                await asyncio.sleep(LOOK_S)

    async def set_up(self) -> None:
        """Found the ledgers, and let each village take in packs and register a patient."""
        first, *others = self.seats
        async with asyncio.timeout(READY_S):
            while not all([(await each.ask("general.status"))["ledger"] for each in self.seats]):
                with suppress(P2pmedError):  # they have not met yet
                    members = [each.ready["device"] for each in others]
                    await first.ask("mesh.found", members=members, engine="raft", name="County")
                await asyncio.sleep(LOOK_S)
        for number, village in enumerate(self.villages, 1):
            if not (await village.ask("general.status"))["ledger"]:
                await village.ask("mesh.found", name=f"Village {number}")
                packs = {"gtin": GTIN, "lot": f"L{number}", "expiry": "2040-03-31", "count": 5}
                await village.ask("drugs.commission", prefix=f"V{number}-", **packs)
                await village.ask("patient.register", family="Aung", given=[f"Number {number}"])
        made = await first.ask("token.create", name=secrets.token_hex(4), may=["county.*"])
        self.token = made["secret"]
        replace_file(self.folder / MARK, self.token.encode())


@asynccontextmanager
async def trial(
    folder: Path, *, seats: int = 3, gateways: int = 2, villages: int = 2
) -> AsyncIterator[Trial]:
    """Run the trial in ``folder`` until the block ends; the numbers count for a new folder.

    Raises ``ConfigError``.
    """
    programs()
    folder = await asyncio.to_thread(_make, folder, seats, gateways, villages)
    async with AsyncExitStack() as stack:
        stack.enter_context(exclusive(folder / "lock", "trial"))
        server = await stack.enter_async_context(local_server(folder / "postgres"))
        running = Trial(folder, server)
        for each in (*running.seats, *running.gateways):
            name_database(each.home, server.url())
        await _add_store(running, stack)
        for each in running.processes:
            stack.push_async_callback(each.stop)
        started = (each.start() for each in running.processes)
        for error in filter(None, await asyncio.gather(*started, return_exceptions=True)):
            raise error
        if not running.token:
            await running.set_up()
            await running.until_served()
        yield running


async def _add_store(running: Trial, stack: AsyncExitStack) -> None:
    """Give the seats a store; a trial that never had one goes without if none is installed."""
    try:
        OptionalExtra.S3.require()
        from p2pmed.county.local_store import local_store, program
        from p2pmed.county.store_backups import connect

        program()
    except INPUT_ERRORS as error:
        if (running.folder / "store").exists():
            raise
        running.no_store = f"It has no store, because {error}: {error.hint}"
        return
    running.store = await stack.enter_async_context(local_store(running.folder / "store"))
    for server in running.seats:
        await asyncio.to_thread(connect, server.home, running.store.file)


def _make(folder: Path, servers: int, gateways: int, villages: int) -> Path:
    """Enrol all homes in a practice network of their own, unless that is done."""
    folder = folder.absolute()
    if (folder / MARK).exists():
        return folder
    if folder.exists() and any(folder.iterdir()) and not (folder / UNFINISHED).exists():
        raise ConfigError(say("{0} is no trial's folder", folder), hint="name a new folder")
    folder.mkdir(parents=True, exist_ok=True)
    (folder / UNFINISHED).touch()
    with exclusive(folder / "lock", "trial"):
        for kind in ("seat", "gateway", "village"):  # left by a start that was interrupted
            for home in folder.glob(f"{kind}-*"):
                shutil.rmtree(home)
        _enrol_all(folder, servers, gateways, villages)
        (folder / UNFINISHED).rename(folder / MARK)
    return folder


def _enrol_all(folder: Path, servers: int, gateways: int, villages: int) -> None:
    replace_file(folder / "passphrase", PASSPHRASE.encode())
    network, ports = f"trial county {secrets.token_hex(4)}", _free_ports(2 * (servers + gateways))
    at = {
        kind: [next(ports) for _ in range(n)]
        for kind, n in (("seat", servers), ("gateway", gateways))
    }

    def enrol(name: str, roles: list[str], place: str, peers: list[int], **more: Any) -> None:
        addresses = tuple(f"{HOST}:{port}" for port in peers)
        config = Config(host=HOST, discovery=False, peers=addresses, **more)
        home = folder / name
        init_home(
            home,
            name=name,
            roles=roles,
            place=place,
            passphrase=PASSPHRASE,
            config=config,
            cheap=True,
        )
        enrol_to_practise(home, network, PASSPHRASE)

    accepts = MeshPolicy(auto=True, size=20, roles=(), follow=False)
    for number, port in enumerate(at["seat"]):
        roles, others = ["county", "hospital"], at["seat"][:number]
        enrol(f"seat-{number + 1}", roles, "shan", others, port=port, web=next(ports), mesh=accepts)
    for number, port in enumerate(at["gateway"], 1):
        enrol(f"gateway-{number}", ["county"], "shan", at["seat"], port=port, web=next(ports))
    for number in range(1, villages + 1):
        place, roles = f"shan/village-{number}", ["clinic", "pharmacy"]
        enrol(
            f"village-{number}", roles, place, at["gateway"], port=0, mesh=MeshPolicy(follow=False)
        )


def _free_ports(count: int) -> Iterator[int]:
    with ExitStack() as stack:
        lines = [stack.enter_context(socket.create_server((HOST, 0))) for _ in range(count)]
        return iter([line.getsockname()[1] for line in lines])
