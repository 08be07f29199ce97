"""Signatures for a simulated mesh: tokens that nobody can forge, or real Ed25519.

Rules:

* A token is handed out by the one book that knows every signature ever made, so that a forged
  one never verifies, and checking one costs a look-up instead of a curve.
* The book is also the oracle's witness: whether a seat *really* signed a statement is asked
  here, never of an engine.
* One seed in a hundred runs with real keys, so that tokens hide nothing.
"""

from __future__ import annotations

from hashlib import blake2b
from typing import Final

from nacl import bindings

from p2pmed.quorum.certificate import Epoch, Validator
from p2pmed.wire import cose
from p2pmed.wire.hashing import hash_bytes

LEDGER: Final = hash_bytes(b"the ledger of a simulated mesh")
"""What the first block of every simulated mesh stands on."""


class SignatureBook:
    """Makes the keys of ``seats`` seats and remembers all that they sign."""

    def __init__(self, validator_count: int, *, real: bool = False) -> None:
        self.real = real
        self._seeds = [
            hash_bytes(b"seed of seat %d" % validator_index)
            for validator_index in range(validator_count)
        ]
        self.keys = [self._public(seed) for seed in self._seeds]
        """Public vote keys, by seat."""
        self._made: dict[tuple[bytes, bytes], bytes] = {}

    def sign(self, validator_index: int, message: bytes) -> bytes:
        """64 bytes; signing twice gives the same bytes."""
        key = (self.keys[validator_index], message)
        known = self._made.get(key)
        if known is None:
            known = self._made[key] = self._fresh(validator_index, message)
        return known

    def verify(self, key: bytes, signature: bytes, message: bytes) -> bool:
        """Whether ``signature`` was made with the secret of ``key``; a ``certificate.Verify``."""
        if self.real:
            return cose.verify(key, signature, message)
        return self._made.get((key, message)) == signature

    def has_signed(self, validator_index: int, message: bytes) -> bool:
        """Whether that seat made a signature over ``message``: the truth, for the oracle."""
        return (
            0 <= validator_index < len(self.keys)
            and (self.keys[validator_index], message) in self._made
        )

    def _public(self, seed: bytes) -> bytes:
        if self.real:
            public: bytes = bindings.crypto_sign_seed_keypair(seed)[0]
            return public
        return hash_bytes(b"public " + seed)

    def _fresh(self, validator_index: int, message: bytes) -> bytes:
        if not self.real:
            return blake2b(message, digest_size=64, key=self._seeds[validator_index]).digest()
        _, secret = bindings.crypto_sign_seed_keypair(self._seeds[validator_index])
        signed: bytes = bindings.crypto_sign(message, secret)
        return signed[:64]


class ValidatorSigner:
    """The ``Signer`` of one seat."""

    def __init__(self, book: SignatureBook, validator_index: int) -> None:
        self._book, self._own_index = book, validator_index

    def sign(self, message: bytes) -> bytes:
        """64 bytes."""
        return self._book.sign(self._own_index, message)


def make_epoch(book: SignatureBook, faulty_count: int) -> Epoch:
    """The only epoch of a simulated mesh."""
    validators = tuple(
        Validator(node=hash_bytes(b"node %d" % validator_index), vote_key=key)
        for validator_index, key in enumerate(book.keys)
    )
    return Epoch(ledger=LEDGER, number=0, liars=faulty_count, validators=validators)
