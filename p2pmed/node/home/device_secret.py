"""The secret that an installed service keeps: the device's own keys as text.

With it a node syncs and votes. It has no key of a record, and opens no account. It depends on no
file of the home, so it outlasts a new passphrase and a restore.
"""

from __future__ import annotations

from base64 import b64decode, b64encode
from typing import Final

from p2pmed.errors import DecodeError, Locked
from p2pmed.identity.keys import DeviceKeys

LABEL: Final = "P2PMED-DEVICE-1:"


def encode_device_secret(keys: DeviceKeys) -> str:
    """The text that stands in for the passphrase when the node starts."""
    return LABEL + b64encode(keys.apart().to_secret_bytes()).decode()


def is_device_secret(text: str) -> bool:
    """Whether a node was started with this, and not with its passphrase."""
    return text.startswith(LABEL)


def read_device_secret(text: str, device: bytes) -> DeviceKeys:
    """The keys of ``device`` (its public key). Raises ``Locked`` for any other text."""
    try:
        keys = DeviceKeys.from_secret_bytes(b64decode(text.removeprefix(LABEL)))
    except DecodeError, ValueError:
        keys = None
    if keys is None or keys.node_id != device:
        raise Locked("the service's secret is not this home's", hint="install the service again")
    return keys
