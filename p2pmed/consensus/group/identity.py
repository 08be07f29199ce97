"""A group member's signer and random generator, and the check that its storage is its own."""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import blake2b
from typing import Final

from nacl.signing import SigningKey

from p2pmed.consensus.group.formats import (
    BLOCK_ROWS,
    IDENTITY_ROW,
    MemberIdentity,
    ProvenBlock,
    decode_row,
)
from p2pmed.errors import ConfigError

_SALT_BITS: Final = 20
"""The low bits of a run's number are random, in case rows were restored from a copy."""


class MemberSigner:
    """Signs messages with a consensus group member's Ed25519 private key."""

    def __init__(self, secret: bytes) -> None:
        self._secret = SigningKey(secret)
        self.key = bytes(self._secret.verify_key)

    def sign(self, message: bytes) -> bytes:
        """Sign a message with Ed25519."""
        return self._secret.sign(message).signature


class HashRng:
    """A deterministic random number generator that is based on BLAKE2b.

    Each run needs a new seed, or stale replies would match.
    """

    def __init__(self, seed: bytes) -> None:
        self._state = seed

    def randint(self, low: int, high: int) -> int:
        """An integer in ``low..high``, both included."""
        self._state = blake2b(self._state, digest_size=32, person=b"consensus rng").digest()
        return low + int.from_bytes(self._state[:16], "big") % (high - low + 1)


def run_after(run: int, salt: int) -> int:
    """Return the incarnation number for a member's next start, above the previous one, ``run``.

    ``salt`` fills the low bits.
    """
    return ((run >> _SALT_BITS) + 1 << _SALT_BITS) + salt % (1 << _SALT_BITS)


def last_run(stored: Mapping[bytes, bytes], group: bytes, engine: str, key: bytes) -> int:
    """Read the stored incarnation number, which grows at each start of a member; 0 if none.

    Raises ``ConfigError`` if the rows belong to another member, group or engine.
    """
    found = MemberIdentity(group, engine, key, 0)
    if IDENTITY_ROW in stored:
        found = decode_row(stored[IDENTITY_ROW], MemberIdentity)
    elif row := next((each for each in stored if each.startswith(BLOCK_ROWS)), None):
        # Rows of 0.5.0 name their group only in their blocks.
        header = decode_row(stored[row], ProvenBlock).block.header
        found = MemberIdentity(header.ledger, engine, key, 0)
    if found.engine != engine:
        raise ConfigError(
            f'the stored rows belong to a "{found.engine}" group, not a "{engine}" group',
            code="other-group",
            field="engine",
        )
    if found.group != group:
        raise ConfigError(
            f"the stored rows belong to group {found.group[:8].hex()}, "
            f"but these keys are group {group[:8].hex()}",
            hint="pass the keys that the group began with, and change members with Member.change",
            code="other-group",
            field="keys",
        )
    if found.key != key:
        raise ConfigError(
            f"the stored rows belong to member {found.key[:8].hex()}, not {key[:8].hex()}",
            hint="a new member starts without rows",
            code="other-member",
            field="secret",
        )
    return found.run
