"""A PostgreSQL server of one's own in a folder: for the trial, the benchmark and tests.

It listens on a Unix socket in a private folder, and on no port. PostgreSQL refuses to run as root,
so root runs it as ``postgres`` or ``nobody``. It ends with the process that started it.
"""

from __future__ import annotations

import asyncio
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final
from urllib.parse import quote

from p2pmed.errors import ConfigError
from p2pmed.sentences import say
from p2pmed.system.files import FOLDER_MODE
from p2pmed.system.processes import run, start

USER: Final = "p2pmed"
START_S: Final = 120.0
LOOK_S: Final = 0.05
INSTALL: Final = "sudo apt-get install postgresql"


def programs() -> Path:
    """The folder of PostgreSQL's programs. Raises ``ConfigError`` if it is not installed."""
    if found := shutil.which("initdb"):
        return Path(found).resolve().parent
    debian = Path("/usr/lib/postgresql").glob("*/bin/initdb")
    for each in sorted(debian, key=lambda path: -float(path.parts[-3]))[:1]:
        return each.parent
    raise ConfigError("PostgreSQL is not installed", hint=INSTALL)


class LocalServer:
    """The cluster in ``folder``, with its socket in ``sockets``; ``port`` only names the socket."""

    def __init__(self, folder: Path, sockets: Path, port: int = 5432) -> None:
        self.folder, self.sockets, self.port = folder.absolute(), sockets, port
        self._process: subprocess.Popen[bytes] | None = None
        self._as: dict[str, Any] = _other_user()
        self._give(sockets)

    @property
    def pid(self) -> int:
        """Of the server's first process; 0 while it does not run."""
        return self._process.pid if self._process else 0

    def url(self, database: str = "postgres", *others: LocalServer) -> str:
        """The setting ``database`` for this server, or whichever of ``others`` takes writes."""
        hosts = (f"{quote(str(each.sockets), safe='')}:{each.port}" for each in (self, *others))
        return f"postgresql://{USER}@{','.join(hosts)}/{database}"

    async def start(self, *settings: str) -> None:
        """Make the cluster if there is none, and run it. Raises ``ConfigError``."""
        if not self.folder.exists():
            await self._make("initdb", "-U", USER, "-A", "trust", "-E", "UTF8", "--no-locale", "-N")
        own = ("listen_addresses=", f"unix_socket_directories={self.sockets}", f"port={self.port}")
        words = [word for each in (*own, *settings) for word in ("-c", each)]
        command = [str(programs() / "postgres"), "-D", str(self.folder), *words]
        with (self.folder.parent / f"{self.folder.name}.log").open("ab") as log:
            # Apart, so that Ctrl-C ends its clients first.
            self._process = start(command, log=log, apart=True, cwd="/", **self._as)
        end = time.monotonic() + START_S
        while await self._run("pg_isready", "-q", "-d", self.url()) is not None:
            if self._process.poll() is not None or time.monotonic() > end:
                await self.stop()
                raise ConfigError(say("PostgreSQL did not start: see {0}", log.name))
            await asyncio.sleep(LOOK_S)

    async def stop(self, *, crash: bool = False) -> None:
        """End the server; with ``crash`` at once, so that the next start has to recover."""
        process, self._process = self._process, None
        if process is not None and sys.platform != "win32":
            process.send_signal(signal.SIGQUIT if crash else signal.SIGINT)
            await asyncio.to_thread(process.wait)

    async def standby(self, folder: Path) -> LocalServer:
        """A copy of this server in ``folder`` that follows it once it is started."""
        other = LocalServer(folder, self.sockets, self.port + 1)
        await other._make("pg_basebackup", "-d", self.url(), "-R", "-N", "-c", "fast")
        return other

    async def promote(self) -> None:
        """Make this standby the primary. Raises ``ConfigError``."""
        if (said := await self._run("pg_ctl", "promote", "-D", str(self.folder))) is not None:
            raise ConfigError(say("{0} failed: {1}", "pg_ctl", said))

    async def _make(self, program: str, *text: str) -> None:
        """Whole or not there."""
        new = self.folder.with_name(f"{self.folder.name}.new")
        shutil.rmtree(new, ignore_errors=True)
        new.mkdir(mode=FOLDER_MODE)
        self._give(new)
        if (said := await self._run(program, "-D", str(new), *text)) is not None:
            shutil.rmtree(new)
            hint = "as root, name a folder that other users can reach, such as below /srv"
            raise ConfigError(say("{0} failed: {1}", program, said), hint=hint if self._as else "")
        new.rename(self.folder)

    async def _run(self, program: str, *text: str) -> str | None:
        """What a program said if it failed."""
        command = [str(programs() / program), *text]
        done = await asyncio.to_thread(run, command, wait_s=None, cwd="/", **self._as)
        return done.stderr.strip()[-300:] if done.returncode else None

    def _give(self, folder: Path) -> None:
        if self._as:
            shutil.chown(folder, self._as["user"], self._as["group"])


def _other_user() -> dict[str, Any]:
    """How ``subprocess`` runs PostgreSQL."""
    if sys.platform == "win32":
        raise ConfigError("a PostgreSQL server of one's own needs Linux or macOS")
    import pwd

    for name in ("postgres", "nobody") if os.geteuid() == 0 else ():
        with suppress(KeyError):
            user = pwd.getpwnam(name)
            return {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": ()}
    return {}


@asynccontextmanager
async def local_server(folder: Path | None = None, *settings: str) -> AsyncIterator[LocalServer]:
    """A running server until the block ends; without ``folder`` its data end with it."""
    with TemporaryDirectory(prefix="p2pmed-pg-") as private:
        server = LocalServer(folder or Path(private) / "postgres", Path(private))
        try:
            await server.start(*settings)
            yield server
        finally:
            await server.stop()
