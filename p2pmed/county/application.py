"""What a node does when its settings name a PostgreSQL database or an S3 store."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from p2pmed.app.staff.tokens import collecting_ended, is_for_gateways
from p2pmed.extras import OptionalExtra
from p2pmed.node.application import Application, Task

if TYPE_CHECKING:
    from p2pmed.county.history_copies import Copies
    from p2pmed.functions.function import DeclaredOperation
    from p2pmed.medical.node_types import Node
    from p2pmed.node.home.config import Config
    from p2pmed.storage.shelf import Shelf


def copies_of(folder: Path, settings: Config) -> Copies:
    """The database and the store of a home, for reading what it has dropped."""
    if not OptionalExtra.S3.is_installed:
        raise OptionalExtra.S3.missing()
    from p2pmed.county.history_copies import Copies

    return Copies(folder, settings)


class County(Application["Node"]):
    def shelf(self, folder: Path, settings: Config) -> Shelf | None:
        if not settings.store:
            return None
        from p2pmed.county.store import Store, read_access
        from p2pmed.county.store_backups import seat_of
        from p2pmed.county.store_shelf import StoreShelf

        store = Store(read_access(folder / settings.store))
        return StoreShelf(folder, store, seat_of(folder), settings.attachments.cap_bytes)

    def tasks(self, node: Node) -> Iterator[Task]:
        folder = node.sessions.folder
        if url := node.desk.settings.database:
            if not OptionalExtra.POSTGRES.is_installed:
                raise OptionalExtra.POSTGRES.missing()
            from p2pmed.county.database import Database
            from p2pmed.county.seat import keep_database

            yield partial(keep_database, node, folder, Database(url, home=folder))
        if node.desk.settings.store:
            from p2pmed.county.store_keeping import keep_store

            yield partial(keep_store, node, folder)

    @asynccontextmanager
    async def operation(
        self, node: Node, act: DeclaredOperation, notes: dict[str, Any]
    ) -> AsyncIterator[None]:
        """An operation that ends a token is done when the database knows it too.

        What a restored seat answers before it has read the database may be incomplete.
        """
        if node.desk.is_restoring and not (act.does or act.writes):
            notes["record_incomplete"] = True
        with collecting_ended() as ended:
            yield
        is_copied = any(map(is_for_gateways, ended))
        if is_copied and node.desk.settings.database and OptionalExtra.POSTGRES.is_installed:
            from p2pmed.county.tokens import notify_database

            await notify_database(node)
