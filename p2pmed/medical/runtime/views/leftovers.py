"""Deletes the indexes that version 0.2 kept in a home, which no erasure reaches any longer.

They were copies: if that version is put back, it makes them again.
"""

from __future__ import annotations

from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.world import Space, rows_under

if TYPE_CHECKING:
    from p2pmed.medical.access_context import Viewed

FILES: Final = (
    "names-*.index",
    "fhir-*.key",
    "fhir-*.index",
    "fhir-*.index-wal",
    "fhir-*.index-shm",
)
ROWS: Final = (b"day.key", b"day.", b"ip")
"""In ``Space.LOCAL``: the day's lists, their key first, and people who were not yet compared."""
AT_ONCE: Final = 4_096


async def delete_leftovers(node: Viewed, home: Path) -> None:
    """Delete them, if there are any; it goes on at the next start if it is cut off."""
    _delete_files(home)
    disk = node.desk.disk
    for prefix in ROWS:
        while names := [name for name, _ in islice(rows_under(disk, Space.LOCAL, prefix), AT_ONCE)]:
            for name in names:
                disk.stage(Space.LOCAL, prefix + name, None)
            await node.desk.flush()


def _delete_files(home: Path) -> None:
    for pattern in FILES:
        for file in home.glob(pattern):
            file.unlink(missing_ok=True)
