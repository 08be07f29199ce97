"""The key under which this device keeps what it has worked out for its day.

Rule of this file: it opens with the device's session. Where none opens, every row after ``day.`` is
deleted with it, and all is read again.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError, Denied
from p2pmed.medical.record.keyring import Category, CategoryKey, KeyRing, Wrapped
from p2pmed.medical.record.sealed import Place, Sealed, body_keys, open_body_with, seal_body
from p2pmed.wire import codec
from p2pmed.world import Space, rows_under

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

PREFIX: Final = b"day."
KEY: Final = PREFIX + b"key"
PURPOSE: Final = "p2pmed/day/2"
"""Another one after a change of the rows."""
OWNER: Final = b"p2pmed/clinicday"
"""In the place of a patient, whose key ring it would be."""


class DayKey:
    """Seals and opens rows, each bound to a name of 16 bytes, such as its patient."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._key: CategoryKey | None = None

    def forget(self) -> None:
        """The session is over."""
        self._key = None

    def open(self) -> CategoryKey:
        """The key of this session. Raises ``Locked``."""
        if self._key is None:
            ring = self._held_ring()
            if ring is None:
                made = self._new_ring()
                ring = self._held_ring() or made  # a vault never drops what it opened as ours
            self._key = ring.current(Category.GENERAL)
        return self._key

    def sealed(self, name: bytes, raw: bytes) -> bytes:
        """A row of some kilobytes."""
        entropy = self._node.desk.entropy
        draft = seal_body(
            raw, kind=PURPOSE, key=self.open(), place=self._place(name), entropy=entropy
        )
        assert not draft.parts
        return codec.encode(draft.inline)

    def opened(self, sealed: Mapping[bytes, bytes]) -> Iterator[tuple[bytes, bytes]]:
        """What rows say, by their names."""
        if not sealed:
            return
        bodies = {name: codec.decode(raw, Sealed) for name, raw in sealed.items()}
        keys = body_keys([*bodies.values()], self.open())
        for (name, body), key in zip(bodies.items(), keys, strict=True):
            yield name, open_body_with(body, key=key, place=self._place(name)).resource

    def _place(self, name: bytes) -> Place:
        return Place(network=self._node.network, patient=name, author=self._node.key)

    def _held_ring(self) -> KeyRing | None:
        boxes, raw = self._node.sessions.boxes(), self._node.desk.disk.get(Space.LOCAL, KEY)
        with contextlib.suppress(Denied, DecodeError):
            wrap = codec.decode(raw or b"", Wrapped)
            if wrap.grantee in boxes:
                box = boxes[wrap.grantee]
                return self._node.opener.open_ring(box, wrap.wrapped, OWNER, PURPOSE)
        return None

    def _new_ring(self) -> KeyRing:
        node, disk = self._node, self._node.desk.disk
        for name, _ in list(rows_under(disk, Space.LOCAL, PREFIX)):
            disk.stage(Space.LOCAL, PREFIX + name, None)
        ring = KeyRing.generate(
            OWNER,
            node.desk.entropy,
            categories=(Category.GENERAL,),
            keeper=node.sessions.vault,
        )
        wrap = ring.wrap(node.keys.box_public, network=node.network, purpose=PURPOSE)
        disk.stage(Space.LOCAL, KEY, codec.encode(wrap))
        return ring
