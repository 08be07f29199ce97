"""A program that opens a database of an older version, and so brings it up to today's.

``python migrate_script.py DATABASE``. The older version is that of the releases 0.1.0 and 0.2.0.
"""

from __future__ import annotations

import asyncio
import os
import sqlite3
import sys
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path

from p2pmed.storage import schema
from p2pmed.storage.sqlite import open_disk
from p2pmed.world import BULKY_SPACES, Space

Rows = Mapping[tuple[Space, bytes], bytes]


def make_old(path: Path, rows: Rows) -> None:
    """A database of the older version."""
    with closing(sqlite3.connect(path, isolation_level=None)) as connection:
        connection.execute("PRAGMA page_size = 8192")
        connection.execute("PRAGMA journal_mode = WAL")
        schema.migrate(connection, target=1)
        connection.execute("BEGIN")
        for (space, key), value in rows.items():
            table = "bulk" if space in BULKY_SPACES else "kv"
            row = (int(space), key, value, schema.checksum(space, key, value))
            connection.execute(f"INSERT INTO {table} VALUES (?, ?, ?, ?)", row)
        connection.execute("COMMIT")


async def main(path: Path) -> None:
    async with open_disk(path, create=False):
        os.write(1, b"ack 1\n")


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
