"""Encrypt a file beside a bundle, or a part of one, for some devices (``spec/drives.md``)."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.app.drives.addressees import own_seeds
from p2pmed.app.drives.signed_file import BYTES_MAX
from p2pmed.errors import Denied
from p2pmed.identity import sealing
from p2pmed.identity.device_wraps import unwrap_as_device, wrap_for_device
from p2pmed.identity.keys import public_key
from p2pmed.replica.transfer.bundle_encryption import ID_BYTES
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

DOMAIN: Final = "drive file"
MARK: Final = b"\x00"
"""The first byte. A clear file begins as an array does."""
_NONCE: Final = bytes(sealing.NONCE_BYTES)
"""A fixed nonce, which is safe because each key encrypts only once."""


class _Encrypted(Wire):
    keys: tuple[tuple[bytes, bytes], ...]
    """The beginning of each device's key, and the file's key wrapped for that device."""
    contents: bytes


def encrypt_for(node: NodePort, devices: Iterable[bytes], plain: bytes) -> bytes:
    """``plain`` as only these devices can read it."""
    key = node.desk.entropy.token(sealing.KEY_BYTES)
    keys = tuple(
        (each[:ID_BYTES], wrap_for_device(each, key, DOMAIN, node.network))
        for each in dict.fromkeys(devices)
    )
    return MARK + codec.encode(_Encrypted(keys, sealing.seal(key, _NONCE, plain, node.network)))


def decrypt(node: NodePort, raw: bytes | None) -> bytes | None:
    """A file's clear bytes; ``None`` if it is for other devices. Raises ``DecodeError``."""
    if raw is None or not raw.startswith(MARK):
        return raw
    file = codec.decode(raw[len(MARK) :], _Encrypted, limit=BYTES_MAX)
    keys = dict(file.keys)
    for seed in own_seeds(node):
        if wrapped := keys.get(public_key(seed)[:ID_BYTES]):
            with suppress(Denied):  # another device's key begins with the same bytes
                key = unwrap_as_device(seed, wrapped, DOMAIN, node.network)
                return sealing.open_sealed(key, _NONCE, file.contents, node.network)
    return None
