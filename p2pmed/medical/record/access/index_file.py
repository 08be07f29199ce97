"""An index of a large home, kept between sessions: one sealed file that only its reader opens.

Rule of this file: the key is wrapped to whoever made the index, so that the file opens in that
person's session and in nobody else's, and never on another device. It is a copy: whatever is wrong
with it, it is deleted and made again. ``medical/patient/search/first_letters.py`` keeps names so.
"""

from __future__ import annotations

import asyncio
import zlib
from collections.abc import Callable
from hashlib import blake2b
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.errors import ConfigError, DecodeError, Denied
from p2pmed.identity.sealing import WRAP_BYTES, box_id, open_sealed, seal, wrap
from p2pmed.storage.files import replace_file

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

KEY_BYTES: Final = 32
NONCE_BYTES: Final = 24
HEAD_BYTES: Final = WRAP_BYTES + KEY_BYTES + NONCE_BYTES


class IndexFile:
    """For one node and one kind of index; ``layout`` tells another program's from this one's."""

    def __init__(self, node: Records, kind: str, layout: str) -> None:
        self._node = node
        self._name = f"{kind}-{{}}.index"
        self._domain = f"{kind} index"
        self._edition = blake2b(layout.encode(), digest_size=16).digest()
        self._deleted = 0

    async def load(self) -> bytes:
        """The copy that whoever is unlocked made, or nothing."""
        reader = self._node.sessions.first_box
        path = self._path(reader)
        if path is None or not path.exists():
            return b""
        raw = await asyncio.to_thread(path.read_bytes)
        head, nonce = raw[: WRAP_BYTES + KEY_BYTES], raw[WRAP_BYTES + KEY_BYTES : HEAD_BYTES]
        try:
            key = self._node.sessions.vault.unwrap(
                box_id(reader), head, domain=self._domain, context=self._context
            )
            sealed = raw[HEAD_BYTES:]
            packed = await asyncio.to_thread(open_sealed, key, nonce, sealed, self._edition)
        except (Denied, DecodeError):
            path.unlink(missing_ok=True)
            return b""
        return await asyncio.to_thread(zlib.decompress, packed)

    async def save(self, copied: Callable[[], bytes]) -> None:
        """Keep a copy for the next session of whoever is unlocked; ``copied`` runs in a thread."""
        reader, entropy = self._node.sessions.first_box, self._node.desk.entropy
        path = self._path(reader)
        if path is None:
            return
        key, nonce = entropy.token(KEY_BYTES), entropy.token(NONCE_BYTES)
        head = wrap(reader, key, domain=self._domain, context=self._context) + nonce

        def write() -> None:
            packed = zlib.compress(copied(), level=1)
            replace_file(path, head + seal(key, nonce, packed, self._edition))

        deleted = self._deleted
        await asyncio.to_thread(write)
        if deleted != self._deleted:  # something in it was erased meanwhile
            path.unlink(missing_ok=True)

    def delete(self) -> None:
        """Of everybody: something that may be in them was erased."""
        self._deleted += 1
        path = self._path(b"")
        for each in path.parent.glob(self._name.format("*")) if path else ():
            each.unlink(missing_ok=True)

    @property
    def _context(self) -> tuple[bytes, bytes]:
        return self._node.network, self._node.key

    def _path(self, reader: bytes) -> Path | None:
        try:
            return self._node.sessions.folder / self._name.format(box_id(reader).hex()[:16])
        except ConfigError:  # a node without a home
            return None
