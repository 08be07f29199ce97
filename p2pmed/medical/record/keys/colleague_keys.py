"""Open what was encrypted to a colleague's device before the clinic had a key.

A device's secret key is never shared, since it could not be renewed after a colleague's theft.
The device instead gives its clinic the X25519 shared secret of each single wrap. That opens nothing
else, and is useless once the wrap is erased. Implements ``spec/facilities.md``, section 3.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from p2pmed.errors import Denied
from p2pmed.identity.joint import open_by_shared_secret
from p2pmed.identity.sealing import BoxSecret
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.facilities import FacilityWraps
from p2pmed.medical.record.vault.face import ephemeral_of

NAME_BYTES: Final = 16
"""A wrap is named by so much of its ephemeral key."""
ROW_BYTES: Final = NAME_BYTES + 32
WRAPS_AT_ONCE: Final = 256


def seal_secrets(
    network: bytes, facility: bytes, public: bytes, secrets: Mapping[bytes, bytes]
) -> FacilityWraps:
    """Encrypt, to a facility's key, the secrets of wraps to ``public``, by their ephemeral keys."""
    rows = b"".join(ephemeral[:NAME_BYTES] + secret for ephemeral, secret in secrets.items())
    return FacilityWraps(public, wraps_envelope(network, public).wrap_for([facility], rows)[0])


def wraps_envelope(network: bytes, public: bytes) -> ReaderEnvelope:
    return ReaderEnvelope("facility wraps", (network, public))


class ColleagueKey:
    """Stands for a colleague's secret key, for the wraps whose secrets it has shared."""

    def __init__(self, public: bytes) -> None:
        self.public = public
        self._secrets: dict[bytes, bytes] = {}

    def add(self, rows: bytes) -> None:
        """Take in the decrypted contents of one ``facility.wraps``."""
        for at in range(0, len(rows) - ROW_BYTES + 1, ROW_BYTES):
            self._secrets.setdefault(
                rows[at : at + NAME_BYTES], rows[at + NAME_BYTES : at + ROW_BYTES]
            )

    def unwrap(self, wrapped: bytes, *, domain: str, context: Sequence[bytes | str]) -> bytes:
        """Decrypt a wrap to the colleague's key. Raises ``Denied`` unless it was shared."""
        secret = self._secrets.get(ephemeral_of(wrapped)[:NAME_BYTES])
        opened = secret and open_by_shared_secret(secret, self.public, wrapped, domain, context)
        if not opened:
            raise Denied("this case is not addressed to this device or its facility")
        return opened


def held_keys(secrets: Mapping[bytes, BoxSecret]) -> set[bytes]:
    """The ids of the secret keys that are really here, without the stand-ins for colleagues'."""
    return {name for name, each in secrets.items() if not isinstance(each, ColleagueKey)}
