"""The keys of a scheme, and what each opens. Implements ``spec/insurance.md``, section 2.

=============  ======================================  =====================================
key            who has it                              opens
=============  ======================================  =====================================
member's       holders of the patient's insurance key  the family's key, the member's claims
family's       members' providers, the insurer         what claims take of the limits
claim's        its provider, the insurer, an arbiter   its lines, and the decisions
of the sums    its provider, also after an erasure     what is owed for the claim
=============  ======================================  =====================================
"""

from __future__ import annotations

import hmac
from typing import Final

from p2pmed.engine import Entropy
from p2pmed.medical.insurance.claims import insured_name
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.keys.case_keys import RecordKey
from p2pmed.medical.record.keys.keyring import Category, KeyRing
from p2pmed.values import Redacted
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes32, Labelled
from p2pmed.wire.hashing import labelled_digest

DOMAIN: Final = "scheme"
STEP_BYTES: Final = 512
"""Sealed parts are padded to this, so that a length does not tell a short claim's lines."""
SHORT_BYTES: Final = 64


class Key(Labelled):
    """A key, to be locked under another."""

    label = "Key"

    key: Bytes32


class MemberKeys(Redacted, kw_only=True):
    """What a patient's own keys give for one insurer."""

    name: bytes
    key: bytes

    @property
    def tag_key(self) -> bytes:
        """Names limited items in the family's account. The insurer is given it."""
        return hmac.digest(self.key, b"items", "sha256")

    def visit(self, record: bytes) -> bytes:
        """The name of a visit, by the first version of its record."""
        return hmac.digest(self.key, b"visit" + record, "sha256")[:16]


def member_keys(ring: KeyRing, insurer: bytes) -> MemberKeys:
    """Raises ``Denied`` if the ring has no key of the category insurance."""
    name = insured_name(ring, insurer)
    held = [key for key in ring if key.category is Category.INSURANCE]
    oldest = min(held, key=lambda key: (key.epoch, key.key_id))
    return MemberKeys(name=name, key=oldest.mac(cbor.encode(["p2pmed/1 scheme", insurer])))


def lent_name(insurer: bytes) -> bytes:
    """Derive the 32-byte id of a patient's encryption key for one insurer within a referral."""
    return labelled_digest("scheme member", insurer)


def as_lent(keys: MemberKeys, insurer: bytes) -> RecordKey:
    """Pack an insured patient's pseudonym and encryption key for sending with a referral.

    The layout is name, key and zero padding.
    """
    return RecordKey(record=lent_name(insurer), key=keys.name + keys.key + bytes(8))


def from_lent(key: bytes) -> MemberKeys:
    """Unpack an insured patient's pseudonym and encryption key, as received with a referral."""
    return MemberKeys(name=key[:16], key=key[16:48])


def family_of(key: bytes, insurer: bytes) -> bytes:
    """A family's number (16 bytes), which proves its key and its insurer."""
    return hmac.digest(key, b"family" + insurer, "sha256")[:16]


def sums_key(key: bytes) -> bytes:
    """From a claim's key, one that opens only what is owed for it."""
    return hmac.digest(key, b"sums", "sha256")


def lock(key: bytes, value: Labelled, entropy: Entropy, step: int = STEP_BYTES) -> bytes:
    """``value``, readable with ``key`` alone."""
    envelope = ReaderEnvelope(padding=step, associated=value.label.encode())
    return envelope.seal(key, codec.encode(value), entropy)


def unlock[WireT: Labelled](key: bytes, raw: bytes, of: type[WireT]) -> WireT | None:
    """Inverse of ``lock``; ``None`` under another key, or for bytes that are no such value."""
    return ReaderEnvelope(padding=STEP_BYTES, associated=of.label.encode()).open_as(key, raw, of)
