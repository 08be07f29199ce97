"""Carry a backup's time from the restore to the ledger, as a gap (``mesh/restore_gaps.py``).

The restore leaves the time in a file. The first run moves it into the database, in the commit that
begins the new log, and charts name the gap from then on. The transaction tells all other nodes; it
waits while the ledger's rules are older than edition 10.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS, StorageError
from p2pmed.mesh.restore_gaps import GAP, RESTORE_GAPS, LogGap
from p2pmed.replica.county_sync.device_news import OFFICE_ROLES, DeviceNews, note_own_gap
from p2pmed.storage.files import read_file, replace_file

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort
    from p2pmed.world import Disk

FILE: Final = "lost-since"
"""In a restored home that has not run yet: the backup's time in milliseconds, as text."""
LOOK_S: Final = 1.0
"""Between two looks whether the gap can be written, however fast the node changes."""


def mark_lost_since(home: Path, backup_ms: int) -> None:
    """Note in a new home that the work since its backup may be missing."""
    replace_file(home / FILE, str(backup_ms).encode())


def lost_since(home: Path) -> int | None:
    """Return the backup's time in a restored home that has not run yet; 0 if it is unreadable."""
    raw = read_file(home / FILE)
    return None if raw is None else time_in(raw.decode("ascii", "replace"))


def time_in(text: object) -> int:
    """A time in milliseconds that was stored as text; 0 for anything else."""
    is_time = isinstance(text, str) and text.isascii() and text.isdigit() and len(text) <= 13
    return int(str(text)) if is_time else 0


def stage_gap(home: Path, disk: Disk, incarnation: bytes, now_ms: int) -> None:
    """Stage the gap of a home that runs for the first time since its restore, if it has one."""
    if (since := lost_since(home)) is not None:
        note_own_gap(disk, LogGap(incarnation, since, max(0, now_ms)))


async def keep_gaps_written(node: NodePort) -> None:
    """Background task: write each gap of this device that the ledger lacks."""
    if not _unreported_gaps(node):
        return
    async for _ in node.inner.changes.rounds(LOOK_S):
        if await write_gaps(node):
            return


def _unreported_gaps(node: NodePort) -> list[LogGap]:
    core = node.inner.core
    own = core.component(DeviceNews).own_gaps
    if not own or OFFICE_ROLES.issuperset(core.scope.roles) or core.trust.is_revoked(node.key):
        return []
    return [e for e in own if RESTORE_GAPS.get(node.state(), node.key, e.incarnation) is None]


async def write_gaps(node: NodePort) -> bool:
    """Write this device's restore gaps to the ledger now, and return whether none is left."""
    if _unreported_gaps(node) and node.desk.knows(GAP, 1):
        with suppress(*REQUEST_ERRORS, StorageError), node.sessions.unattended():
            await node.catch_up()
            for gap in _unreported_gaps(node):  # after a full disk: another time
                await node.submit(gap)
    return not _unreported_gaps(node)
