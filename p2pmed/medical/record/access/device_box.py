"""Seals what is in no record yet to this device: a locked node can store it, and only a session
opens it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import DecodeError, Denied, Locked
from p2pmed.identity.sealing import open_sealed, public_key_id, seal, wrap

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

DOMAIN: Final = "device"
_NONCE: Final = bytes(24)
"""Each key seals one text."""


def seal_here(node: Records, plain: bytes, context: bytes) -> bytes:
    """``plain``, which opens on this device under the same ``context``."""
    key, box = node.desk.entropy.token(32), node.keys.box_public
    wrapped = wrap(box, key, domain=DOMAIN, context=(context,))
    return msgspec.msgpack.encode((public_key_id(box), wrapped, seal(key, _NONCE, plain, b"")))


def open_here(node: Records, sealed: bytes, context: bytes) -> bytes | None:
    """What ``seal_here`` sealed; ``None`` if damaged, or its key is gone. Raises ``Locked``."""
    vault = node.sessions._vault
    try:
        box, wrapped, body = msgspec.msgpack.decode(sealed, type=tuple[bytes, bytes, bytes])
        key = vault.unwrap(box, wrapped, domain=DOMAIN, context=(context,))
        return open_sealed(key, _NONCE, body, b"")
    except Locked:
        raise
    except Denied, DecodeError, msgspec.DecodeError:
        return None
