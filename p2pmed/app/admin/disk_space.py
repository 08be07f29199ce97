"""Room on the disk: what takes it, what pruning frees, and a copy of all of it."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.aio.threads import in_thread
from p2pmed.app.admin import formatters
from p2pmed.app.admin.answer_types import BackupMade, StorageReport
from p2pmed.app.backup.backup_file import copy_home, place_of
from p2pmed.app.backup.facility_files import fetch_colleagues_files
from p2pmed.errors import ConfigError, DecodeError
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.ledger.stubs import stub_id
from p2pmed.ledger.transaction import open_entry
from p2pmed.storage.named_files import local_path
from p2pmed.storage.report import SpaceReport, count_dropped, measure, sample
from p2pmed.storage.sqlite import SqliteDisk
from p2pmed.values import Value, field
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import FilesOperatorPort, NodePort

SAMPLED_MAX: Final = 5_000
"""Entries decoded to tell how much each type takes: a quarter of a second."""
PLACES: Final[Mapping[str, tuple[Space, ...]]] = {
    "transactions": (Space.ENTRY, Space.FORK, Space.HISTORY),
    "blocks": (Space.BLOCK, Space.ORDER),
    "state": (Space.STATE, Space.VERDICT),
    "indexes": (Space.ENTRY_ID, Space.SUBJECT, Space.TIP),
    "snapshot being fetched": (Space.PART,),
    "consensus": (Space.CONSENSUS,),
}
"""What each space counts as; all others are *other*."""
SEARCH: Final = (b"it", b"in", b"iu", b"ik", b"im", b"ip", b"ic")
"""How the keys of the search tables begin in ``Space.LOCAL`` (``search/index_table.py``)."""


class Pruned(Value, kw_only=True):
    """Transactions that were deleted, or with ``dry`` might be."""

    entries: int
    """How many transactions."""
    size: int = field(name="bytes")
    """Their size in bytes."""
    dry: bool
    """Whether nothing was really deleted."""


def _disk(node: NodePort) -> SqliteDisk:
    disk = node.inner.world.disk
    if not isinstance(disk, SqliteDisk):
        raise ConfigError("this node keeps its rows elsewhere than in a home")
    return disk


class Storage:
    """``node.service("storage")``: see and free the disk space that the node uses."""

    def __init__(self, node: FilesOperatorPort) -> None:
        self._node = node

    @act(ALL_STAFF, typed=False)
    async def report(self) -> StorageReport:
        """Bytes by kind; those of the types of transactions are estimated from a sample."""
        node, path = self._node, _disk(self._node).path
        space = await in_thread(measure, path)
        kinds = await in_thread(
            lambda: _by_kind(list(sample(path, Space.ENTRY, SAMPLED_MAX)), node.network)
        )
        count, size = 0, 0
        if node.ledger is not None and node.inner.shell.config.retention.days:
            count, size = await node.prune(dry=True)
        entries, stored = space.spaces.get(Space.ENTRY, (0, 0))
        dropped = await in_thread(count_dropped, path) if Space.HISTORY in space.spaces else {}
        entries += dropped.get("entries", 0)
        sampled = sum(kinds.values()) or 1
        found = {
            "file": space.file,
            "free": space.free,
            "wal": space.wal,
            "attachments": node.attachments.status()["held_bytes"] if node.has_medicine else 0,
            "entries": entries,
            "bytes_per_entry": round((space.file - space.free) / entries) if entries else 0,
            **({"dropped": dropped} if dropped else {}),
            "prunable": {"entries": count, "bytes": size},
            "sizes": _sizes(space),
            "types": {
                name: round(size / sampled * stored)
                for name, size in sorted(kinds.items(), key=lambda item: -item[1])
            },
        }
        return StorageReport(found)

    @act(ADMIN_ROLES, alone=True, example="--dry-run", words=formatters.pruned, deletes=True)
    async def prune(
        self, *, dry: Annotated[bool, Says(option="dry-run", help="only say what might go")] = False
    ) -> Pruned:
        """Delete old transactions that other nodes hold, as the settings allow.

        Whatever the settings say, certificates go that a later one makes superfluous.
        """
        count, size = await self._node.prune(dry=dry)
        if not dry and isinstance(disk := self._node.inner.world.disk, SqliteDisk):
            await disk.settle()
        return Pruned(entries=count, size=size, dry=dry)


def _sizes(capacity: SpaceReport) -> dict[str, int]:
    sizes = {
        name: sum(capacity.spaces.get(space, (0, 0))[1] for space in spaces)
        for name, spaces in PLACES.items()
    }
    sizes["search tables"] = sum(capacity.local.get(start, (0, 0))[1] for start in SEARCH)
    rows = sum(size for _, size in capacity.spaces.values())
    sizes["other"] = rows - sum(sizes.values())
    sizes["between rows"] = max(0, capacity.file - capacity.free - rows)
    return sizes


def _by_kind(raws: list[bytes], network: bytes) -> dict[str, int]:
    """Bytes by type; a stub is an entry that was pruned or is awaited."""
    found: dict[str, int] = {}
    for raw in raws:
        name = "(known by id only)"
        if stub_id(raw) is None:
            try:
                name = open_entry(raw, network=network).kind
            except DecodeError:
                name = "(damaged)"
        found[name] = found.get(name, 0) + len(raw)
    return found


class Backups:
    """``node.service("backups")``: back up the node's data folder."""

    def __init__(self, node: NodePort) -> None:
        self._node = node

    @act(
        ADMIN_ROLES,
        name="make",
        command="backup",
        alone=True,
        example="/media/stick",
        words=formatters.backed_up,
    )
    async def make(
        self,
        file: Annotated[
            Path, Says(help="a new file, or a folder to put it in", form="new", find=local_path)
        ],
        *,
        force: Annotated[bool, Says(help="replace the file if it already exists")] = False,
    ) -> BackupMade:
        """Back up a data directory to one file, even while its node runs."""
        home = _disk(self._node).path.parent
        path = await in_thread(place_of, home, file, self._node.inner.world.clock.wall_ms())
        await fetch_colleagues_files(self._node)
        return BackupMade(await in_thread(lambda: copy_home(home, path, force=force)))
