"""Watches for USB drives, and loads ``daily_backup.py`` when the first one is plugged in."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from itertools import count
from typing import TYPE_CHECKING, Final, Protocol

from p2pmed.aio.threads import in_thread
from p2pmed.errors import P2pmedError
from p2pmed.functions.hooks import load
from p2pmed.node.hosting.bundled import RELEASE_EARLY
from p2pmed.replica.maintenance.findings import EARLY
from p2pmed.system.drives import mounted_drives
from p2pmed.world import Space, rows_under

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

    class _Drives(Protocol):
        async def look(self) -> object: ...

    class _WithDrives(OperatorPort, Protocol):
        drives: _Drives


LOOK_S: Final = 15.0
RELEASE_LOOKS: Final = 40
"""After so many, it is seen whether a neighbour has brought what an early bundle waits for."""
SOURCE: Final = "drive "
"""With a drive's path, the source of the finding that a backup to it failed."""


async def keep(node: _WithDrives) -> None:
    """Background task: attend to the drives as long as the node runs."""
    has_met_one = False
    for looks in count():
        await asyncio.sleep(LOOK_S)
        if not has_met_one:  # one on which a backup failed may have gone before a look met it
            has_met_one = bool(await in_thread(mounted_drives)) or node.findings.has_report(SOURCE)
        if has_met_one:
            await node.drives.look()
        if looks % RELEASE_LOOKS == 0:
            with suppress(P2pmedError):
                if any(rows_under(node.desk.disk, Space.LOCAL, EARLY)):
                    await load(RELEASE_EARLY)(node)
