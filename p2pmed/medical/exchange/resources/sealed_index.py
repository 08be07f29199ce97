"""Where the index of whoever is unlocked lies: a database in the home, each page of it sealed.

Rule of this file: the key is wrapped to that person in a file beside it, so that the index opens in
nobody else's session and on no other device. It is a copy: whatever is wrong with it, it is deleted
and made again. Without SQLCipher (``pip install p2pmed[index]``) an index lasts for one session.
Implements ``spec/fhir-rest.md``, clause 13.
"""

from __future__ import annotations

import asyncio
import contextlib
import sqlite3
from collections.abc import Iterator
from hashlib import blake2b
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.errors import ConfigError, DecodeError, Denied
from p2pmed.identity.sealing import box_id, wrap
from p2pmed.medical.exchange.resources.index_table import in_memory
from p2pmed.medical.fhir.rest.parameters import table_text
from p2pmed.medical.fhir.rest.tables import SCHEMA
from p2pmed.storage.files import replace_file

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

try:
    from sqlcipher3 import dbapi2 as sealed_sqlite
except ImportError:  # no wheel for this system, or not wanted
    sealed_sqlite = None

KEY_BYTES: Final = 32
DOMAIN: Final = "fhir index"
CACHE_KIB: Final = 65_536
"""Pages in memory, however long the index is."""
EDITION: Final = int.from_bytes(
    blake2b((SCHEMA + table_text()).encode(), digest_size=4).digest(), "big", signed=True
)
"""An index that was made by another program is made again."""
SETTINGS: Final = f"""
    PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA secure_delete = ON;
    PRAGMA cache_size = -{CACHE_KIB};
"""


class SealedIndex:
    """For one node."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._key = b""
        """Of the index that is open."""

    async def open(self) -> sqlite3.Connection:
        """The index that whoever is unlocked made, or a new one. Raises ``Locked``."""
        path = self._path()
        if path is None or sealed_sqlite is None:
            return in_memory()
        reader = self._node.sessions.first_box
        key, file = b"", _key_file(path)
        if file.exists():
            try:
                key = self._node.sessions.vault.unwrap(
                    box_id(reader), file.read_bytes(), domain=DOMAIN, context=self._context
                )
            except (Denied, DecodeError):
                key = b""
        if not key:
            _delete(path)
        self._key = key or self._node.desk.entropy.token(KEY_BYTES)
        found = await asyncio.to_thread(_opened, path, self._key)
        self.keep_key()
        return found

    def keep_key(self) -> None:
        """Let the open index be opened again in the next session of whoever is unlocked."""
        path = self._path()
        if path is None or not self._key:
            return
        reader = self._node.sessions.first_box
        wrapped = wrap(reader, self._key, domain=DOMAIN, context=self._context)
        replace_file(_key_file(path), wrapped)

    def delete(self) -> None:
        """Let no index be opened again, whoever's: something that may be in them was erased. The
        one that is open goes on; ``keep_key`` keeps it when that is no longer in it.
        """
        path = self._path() if self._key else None
        try:
            folder = self._node.sessions.folder
        except ConfigError:  # a node without a home
            return
        for file in folder.glob("fhir-*.key"):
            file.unlink(missing_ok=True)
        for file in folder.glob("fhir-*.index"):
            if file != path:
                _delete(file)

    @property
    def _context(self) -> tuple[bytes, bytes]:
        return self._node.network, self._node.key

    def _path(self) -> Path | None:
        try:
            folder = self._node.sessions.folder
        except ConfigError:
            return None
        return folder / f"fhir-{box_id(self._node.sessions.first_box).hex()[:16]}.index"


def _key_file(path: Path) -> Path:
    return path.with_suffix(".key")


def _files(path: Path) -> Iterator[Path]:
    yield from (
        path,
        _key_file(path),
        *(path.with_name(path.name + end) for end in ("-wal", "-shm")),
    )


def _delete(path: Path) -> None:
    for file in _files(path):
        file.unlink(missing_ok=True)


def _opened(path: Path, key: bytes) -> sqlite3.Connection:
    """The database, empty if what is there cannot be read, or is another program's."""
    sql = _connected(path, key)
    with contextlib.suppress(sealed_sqlite.DatabaseError):
        sql.executescript(SETTINGS)
        if sql.execute("PRAGMA user_version").fetchone()[0] == EDITION:
            return sql
    sql.close()
    _delete(path)
    sql = _connected(path, key)
    sql.executescript(f"{SETTINGS} {SCHEMA}; PRAGMA user_version = {EDITION}")
    return sql


def _connected(path: Path, key: bytes) -> sqlite3.Connection:
    sql: sqlite3.Connection = sealed_sqlite.connect(str(path), check_same_thread=False)
    sql.execute(f"PRAGMA key = \"x'{key.hex()}'\"")
    return sql
