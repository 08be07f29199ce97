"""A key for one case only: what a stranger to the record is given, and nothing beside it.

Rule of this file: a case key is random, has a random name, and is wrapped to each party of one
referral or one consultation, bound to the network, the patient and the purpose. Beside it the
same wrap may hand over *single records*: the derived key of one sealed body opens that body, and
tells nothing of the category key that it was derived from. So who is asked reads just what was
sent. Implements ``spec/care.md``, section 2.

A leave by case key ends as the transactions say (closed, or its date has passed): an honest node
then opens nothing more by it. Whoever kept the key can read again what they could read before.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Annotated, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.errors import Denied
from p2pmed.identity import sealing
from p2pmed.medical.record.keys.keyring import Category, CategoryKey, WrappedKeys
from p2pmed.medical.record.sealed_body import SealedContent, body_key
from p2pmed.values import Redacted
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, Bytes32, Wire

PARTIES_MAX: Final = 8
"""Who may be given one case: the sender, its facility, the receiver, the patient, some more."""
RECORDS_MAX: Final = 128
"""Single records handed over by one case; more is a grant of the category."""
DOMAIN: Final = "case"
PAD_BYTES: Final = 512


class RecordKey(Wire):
    """What opens one record's body: not its category's key."""

    record: Bytes32
    key: Annotated[bytes, msgspec.Meta(min_length=56, max_length=56)]
    """Key (32) and nonce (24), as derived for this one body."""


class _Content(Wire):
    key_id: Bytes16
    key: Bytes32
    records: Annotated[tuple[RecordKey, ...], msgspec.Meta(max_length=RECORDS_MAX)]


class CaseKeys(Redacted, kw_only=True):
    """What a party of a case holds."""

    key: CategoryKey
    """Of the case's own texts."""
    records: tuple[RecordKey, ...]


def new_case_key(entropy: Entropy) -> CategoryKey:
    """A random key with a random name."""
    return CategoryKey(
        category=Category.GENERAL, epoch=0, key_id=entropy.token(16), key=entropy.token(32)
    )


def record_key(record: bytes, sealed: SealedContent, key: CategoryKey) -> RecordKey:
    """What opens ``sealed``, the body of the transaction ``record``, and no other body."""
    return RecordKey(record=record, key=body_key(sealed, key))


def wrap_case(
    case: CaseKeys,
    parties: Sequence[bytes],
    *,
    network: bytes,
    patient: bytes,
    purpose: str,
    wrapper: sealing.Wrapper = sealing.HPKE,
) -> tuple[WrappedKeys, ...]:
    """The case for each of ``parties`` (X25519 public keys), each named once."""
    content = _Content(key_id=case.key.key_id, key=case.key.key, records=case.records)
    padded = sealing.pad(codec.encode(content), PAD_BYTES)
    return tuple(
        WrappedKeys(
            grantee=sealing.public_key_id(party),
            wrapped=sealing.wrap(
                party,
                padded,
                domain=DOMAIN,
                context=(network, patient, purpose),
                wrapper=wrapper,
            ),
        )
        for party in dict.fromkeys(parties)
    )


def open_case(
    wraps: Sequence[WrappedKeys],
    secrets: Mapping[bytes, bytes | sealing.BoxSecret],
    *,
    network: bytes,
    patient: bytes,
    purpose: str,
) -> CaseKeys:
    """The case, by the first of ``secrets`` (by ``box_id``) that it is wrapped to.

    Raises ``Denied`` if it is wrapped to none of them, ``DecodeError`` for what is no case.
    """
    for wrapped in wraps:
        secret = secrets.get(wrapped.grantee)
        if secret is None:
            continue
        try:
            padded = sealing.unwrap(
                secret, wrapped.wrapped, domain=DOMAIN, context=(network, patient, purpose)
            )
        except Denied:  # a colleague's key opens only the wraps that it has shared
            continue
        content = codec.decode(sealing.unpad(padded), _Content)
        key = CategoryKey(
            category=Category.GENERAL, epoch=0, key_id=content.key_id, key=content.key
        )
        return CaseKeys(key=key, records=content.records)
    raise Denied("this case is not addressed to this device or its facility")


class Attachment(Wire):
    """A file sent with a consultation, such as a picture or a copy of a record."""

    name: Annotated[str, msgspec.Meta(min_length=1, max_length=256)]
    type: Annotated[str, msgspec.Meta(min_length=1, max_length=128)]
    """MIME type; ``application/fhir+json`` for a record's copy."""
    content: bytes
