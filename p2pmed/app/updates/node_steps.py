"""What ``p2pmed update take`` asks of the node that it updates."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final, Protocol

from p2pmed.aio.threads import in_thread
from p2pmed.app.updates.release_archive import FILES_MAX
from p2pmed.app.updates.trial import begin_trial
from p2pmed.app.updates.update_slots import take_update_slot
from p2pmed.errors import ConfigError
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ALL_STAFF
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.node.status.progress import Report, silent
from p2pmed.storage.files import raising_disk_errors
from p2pmed.storage.named_files import local_path
from p2pmed.system.files import FOLDER_MODE
from p2pmed.values import Value
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.app.updates.service import Updates
    from p2pmed.node.ports import OperatorPort

    class _WithUpdates(OperatorPort, Protocol):
        updates: Updates


PACKED: Final = "update.packed"
"""File of the home: a service may write nowhere else."""
DOWNLOADS: Final = "update.packages"
"""Folder of the home, for single packages."""


class Fetched(Value):
    """A signed release, and the file in which its packages are."""

    release: bytes
    """The signed release, encoded."""
    file: str


class FetchedPackages(Value):
    """A release's index, and some of its packages."""

    release: bytes
    """The index's signature, encoded; empty if the release can only be fetched whole."""
    folder: str
    """Where the index and the packages are."""


class UpdatePermission(Value):
    """Whether this device may be updated now."""

    turn: bool
    """Whether it is this device's turn."""


class Restarts(Value):
    """Whether the node starts again."""

    restarts: bool
    """Whether it starts again."""


class Updating:
    """``node.service("updating")``: the steps by which a node changes to a new version."""

    def __init__(self, node: _WithUpdates) -> None:
        self._node = node

    @act(ALL_STAFF, typed=False, progress="report")
    async def fetch(
        self,
        *,
        folder: Annotated[
            Path | None, Says(help="a folder with a signed release", form="path", find=local_path)
        ] = None,
        version: Annotated[str, Says(help="a version of p2pmed, such as 0.6.0", limit=32)] = "",
        installed: Annotated[
            OneOrMore[str], Says(help="versions that are installed, and need no download")
        ] = (),
        report: Report = silent,
    ) -> Fetched:
        """Get the newest release, or a ``version``, from the neighbours; or check a stick's.

        With ``folder`` nothing is written: the caller reads the stick itself.
        """
        if folder is not None:
            return Fetched(codec.encode(await self._node.updates.signed_in(folder)), "")
        path = self._node.sessions.folder / PACKED
        await in_thread(lambda: path.unlink(missing_ok=True))  # of a try that was cut off
        release = await self._node.updates.fetch(
            version, path, installed=list(installed), report=self._progress(report)
        )
        return Fetched(codec.encode(release), str(path))

    @act(ALL_STAFF, typed=False, progress="report")
    async def packages(
        self,
        *,
        version: Annotated[str, Says(help="a version of p2pmed, such as 0.6.0", limit=32)] = "",
        names: Annotated[
            OneOrMore[str], Says(help="file names from the index", items=FILES_MAX)
        ] = (),
        report: Report = silent,
    ) -> FetchedPackages:
        """Get the index of the newest release, or of a ``version``, and the named packages."""
        folder = self._node.sessions.folder / DOWNLOADS
        await in_thread(_make_empty, folder)
        signed = await self._node.updates.fetch_packages(
            version, list(names), folder, report=self._progress(report)
        )
        return FetchedPackages(codec.encode(signed) if signed else b"", str(folder))

    def _progress(self, report: Report) -> Callable[[int, int], None]:
        def tell(done: int, total: int) -> None:
            download = self._node.updates.download
            if download and download.is_waiting:
                report(done, total, what="bytes; waiting for the line")
            else:
                report(done, total, what="bytes of this download")

        return tell

    @act(ALL_STAFF, typed=False, progress="report")
    async def turn(
        self,
        *,
        patience_s: Annotated[int, Says(help="the most seconds to wait", limit=86_400)] = 600,
        report: Report = silent,
    ) -> UpdatePermission:
        """Wait until no other seat is being updated."""
        return UpdatePermission(
            await take_update_slot(
                self._node, patience_s, lambda name: report(0, None, what=f"waits for {name}")
            )
        )

    @act(ALL_STAFF, typed=False)
    async def restart(
        self, version: Annotated[str, Says(help="a version of p2pmed, such as 0.6.0", limit=32)]
    ) -> Restarts:
        """Close the node and start it with ``version``, which must be installed."""
        if self._node.updates.on_restart is None:
            raise ConfigError(
                "this node runs within another program", hint="update and restart that program"
            )
        await in_thread(begin_trial, self._node.sessions.folder, version)
        self._node.updates.on_restart()
        return Restarts(True)


def _make_empty(folder: Path) -> None:
    shutil.rmtree(folder, ignore_errors=True)
    with raising_disk_errors(folder):
        folder.mkdir(mode=FOLDER_MODE)
