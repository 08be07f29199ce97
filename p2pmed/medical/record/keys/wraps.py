"""What a facility's, an emergency's and an index's keys are wrapped for.

They stand apart from their transactions, so that the vault's process loads no ledger.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from p2pmed.identity import sealing
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.record.keys.keyring import WrappedKeys

FACILITY_DOMAIN: Final = "facility"
SHARE_DOMAIN: Final = "emergency"
"""Of the shares of an emergency key."""
INDEX_PURPOSE: Final = "index"
"""What wrapped index keys are bound to."""
SECRETS_KEPT_MAX: Final = 64
"""Epochs whose keys a device that joins is given: who left sixty-four times ago is history."""


def wrap_facility_secrets(
    secrets: Sequence[bytes],
    device_key: bytes,
    *,
    network: bytes,
    place: str,
    epoch: int,
    wrapper: sealing.Wrapper = sealing.HPKE,
) -> WrappedKeys:
    """The secret halves, newest first, for one device (X25519 public key)."""
    wrapped = sealing.wrap(
        device_key,
        b"".join(secrets[:SECRETS_KEPT_MAX]),
        domain=FACILITY_DOMAIN,
        context=(network, place, str(epoch)),
        wrapper=wrapper,
    )
    return WrappedKeys(grantee=public_key_id(device_key), wrapped=wrapped)
