"""Where peers were reached, and what people typed: kept on the disk, and dialled at each start.

Rule: these are hints. They are staged beside the node's steps and durable with the next flush; one
that is lost costs a little patience.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from p2pmed.errors import StorageError
from p2pmed.limits import ADDRESSES_REMEMBERED_MAX
from p2pmed.wire import codec
from p2pmed.wire.codec import Text, TimeMs, Wire
from p2pmed.wire.hashing import hash_bytes
from p2pmed.world import Clock, Disk, Space

KEY_BYTES: Final = 32
OF_PEER_MAX: Final = 4
"""A laptop that is carried between clinic and hospital finds the others in both."""
TYPED: Final = b"\x00\x00"
"""Before the hash of an address that a person typed; with it a key is longer than a peer's."""


class _Remembered(Wire):
    address: Text
    at: TimeMs


class Addresses:
    """The rows of ``Space.PEER``."""

    def __init__(self, disk: Disk, clock: Clock) -> None:
        self._disk = disk
        self._clock = clock

    def known(self) -> list[tuple[bytes | None, str]]:
        """Each address, with the device that was reached there; ``None`` if a person typed it."""
        return [
            (None if len(key) >= KEY_BYTES + len(TYPED) else key[:KEY_BYTES], row.address)
            for key, row in self._rows()
        ]

    def keep(self, address: str) -> None:
        """Dial ``address``, which a person typed, after every start."""
        self._note(TYPED + hash_bytes(address.encode()), address)

    def reached(self, peer: bytes, address: str) -> None:
        """``address`` led to ``peer``; each peer has a few places, so that none grows."""
        place = hash_bytes(address.encode())[0] % OF_PEER_MAX
        with suppress(StorageError):  # the node's own commit will tell
            self._note(peer + bytes([place]), address)

    def forget(self, address: str) -> None:
        """No longer dial ``address``, whoever announced it."""
        self._disk.stage(Space.PEER, TYPED + hash_bytes(address.encode()), None)
        for key, row in self._rows():
            if row.address == address:
                self._disk.stage(Space.PEER, key, None)

    def _note(self, key: bytes, address: str) -> None:
        row = _Remembered(address=address, at=self._clock.wall_ms())
        self._disk.stage(Space.PEER, key, codec.encode(row))

    def _rows(self) -> list[tuple[bytes, _Remembered]]:
        end = b"\xff" * (KEY_BYTES + len(TYPED))
        rows = self._disk.scan(Space.PEER, b"", end, limit=ADDRESSES_REMEMBERED_MAX)
        return [(key, codec.decode(raw, _Remembered)) for key, raw in rows]
