"""A county's homes in adopted villages, in its backup: each is a whole backup, stored in pieces.

::

    home_adopted(name TEXT, place INTEGER, content BLOB)    pieces in order

The table is there only if it has rows. Blocking.
"""

from __future__ import annotations

import re
import sqlite3
from functools import partial
from pathlib import Path
from typing import Final

from p2pmed.system.files import PartFile

TABLE: Final = "home_adopted"
PIECE_BYTES: Final = 1024 * 1024
_MAKE: Final = (
    f"CREATE TABLE IF NOT EXISTS {TABLE} (name TEXT NOT NULL, place INTEGER NOT NULL,"
    " content BLOB NOT NULL, PRIMARY KEY (name, place))"
)
_ADD: Final = f"INSERT INTO {TABLE} VALUES (?, ?, ?)"  # noqa: S608 (our constant)
_NAMES: Final = f"SELECT DISTINCT name FROM {TABLE} ORDER BY name"  # noqa: S608
_PIECES: Final = f"SELECT content FROM {TABLE} WHERE name = ? ORDER BY place"  # noqa: S608
_FOLDER_NAME: Final = re.compile(r"\w[\w.-]{0,63}")


def add_adopted(target: sqlite3.Connection, name: str, backup: Path) -> None:
    """Put the backup of the adopted home ``name`` into ``target``, within a transaction."""
    target.execute(_MAKE)
    with backup.open("rb") as file:
        pieces = iter(partial(file.read, PIECE_BYTES), b"")
        target.executemany(_ADD, ((name, place, piece) for place, piece in enumerate(pieces)))


def adopted_in(backup: sqlite3.Connection) -> list[str]:
    """The names of the adopted homes in a backup; none of them can lead out of a folder."""
    if not backup.execute("SELECT 1 FROM sqlite_schema WHERE name = ?", (TABLE,)).fetchone():
        return []
    names = (name for (name,) in backup.execute(_NAMES))
    return [name for name in names if isinstance(name, str) and _FOLDER_NAME.fullmatch(name)]


def extract_adopted(backup: sqlite3.Connection, name: str, path: Path) -> None:
    """Write the backup of the adopted home ``name`` to the new file ``path``."""
    PartFile(path).close()
    with path.open("wb") as file:
        for (piece,) in backup.execute(_PIECES, (name,)):
            file.write(piece if isinstance(piece, bytes) else b"")
