"""Encrypt a small value for a device that is known only by its signing key.

A USB drive is read while the records are locked, so the device's own X25519 key is not at hand.
The signing key is converted instead. Byte-exact: ``spec/bundle.md``, section 5.
"""

from __future__ import annotations

from nacl import bindings

from p2pmed.identity import sealing
from p2pmed.identity.manifest import Manifest


def wrap_for_device(device: bytes, plain: bytes, domain: str, network: bytes) -> bytes:
    """Encrypt ``plain`` for a device key. Raises ``CryptoError`` if that key is not sound."""
    public = bindings.crypto_sign_ed25519_pk_to_curve25519(device)
    return sealing.wrap(public, plain, domain=domain, context=(network,))


def unwrap_as_device(seed: bytes, wrapped: bytes, domain: str, network: bytes) -> bytes:
    """Decrypt with a device's signing seed. Raises ``Denied`` or ``DecodeError``."""
    secret = bindings.crypto_sign_ed25519_sk_to_curve25519(
        bindings.crypto_sign_seed_keypair(seed)[1]
    )
    return sealing.unwrap(secret, wrapped, domain=domain, context=(network,))


def network_seed(manifest: Manifest, network: bytes) -> bytes:
    """The seed of the *network key*, which stands for every device that has the manifest.

    It is for readers whom the writer cannot know yet. A revoked device has it too.
    """
    derived = sealing.derive_hkdf(manifest.nonce, salt=network, info=b"p2pmed/1 network key")
    return derived[: sealing.KEY_BYTES]
