"""Things of a patient that other places deal with: each has a name and a key of its own.

Rule: whoever is told the key of a prescription or an appointment reads this one, and cannot tell
which others are the same patient's. The patient's keys give all the names.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from enum import StrEnum
from functools import lru_cache
from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.identity import sealing
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.wire import cbor
from p2pmed.wire.hashing import labelled_digest

READERS_MAX: Final = 9
"""Keys of the place that writes, and of another one."""
PlaceKeys: TypeAlias = Annotated[tuple[WrappedKeys, ...], msgspec.Meta(max_length=READERS_MAX)]
SECRET_BYTES: Final = 32
NAMES_AT_ONCE: Final = 16
"""Names asked of a key together; so many in a row that nobody used end the search."""


class UnlinkableNameUse(StrEnum):
    """What of a patient has names; the values are part of the protocol.

    Erasing a patient erases what was written under all of them.
    """

    PACK = "p2pmed/1 pack"
    PRESCRIPTION = "p2pmed/1 prescription"
    APPOINTMENT = "p2pmed/1 appointment"
    REACTION = "p2pmed/1 reaction"
    DISPUTE = "p2pmed/1 dispute"
    TRIAL = "p2pmed/1 trial"
    CLAIM = "p2pmed/1 claim"

    @property
    def category(self) -> Category:
        """Of the patient's keys that give the names."""
        if self in (UnlinkableNameUse.DISPUTE, UnlinkableNameUse.CLAIM):
            return Category.INSURANCE
        if self is UnlinkableNameUse.REACTION:
            return Category.IMMUNIZATION
        return (
            Category.GENERAL
            if self in (UnlinkableNameUse.APPOINTMENT, UnlinkableNameUse.TRIAL)
            else Category.MEDICATION
        )


def secrets_for(
    use: UnlinkableNameUse, key: CategoryKey, patient: bytes, first: int
) -> list[bytes]:
    """The next ``NAMES_AT_ONCE`` secrets (32 bytes) that names are made of.

    Whoever shows one may have erased what was written under its name.
    """
    uses = [(patient, each) for each in _numbered(use, first)]
    return [derived[:SECRET_BYTES] for derived in key.derive_all(uses)]


@lru_cache(maxsize=64)
def _numbered(use: UnlinkableNameUse, first: int) -> tuple[bytes, ...]:
    return tuple(cbor.encode([use.value, each]) for each in range(first, first + NAMES_AT_ONCE))


def name_of(secret: bytes) -> bytes:
    """The name (16 bytes) that is made of a secret."""
    return labelled_digest("name", secret)[:16]


def next_unlinkable_names(
    use: UnlinkableNameUse, key: CategoryKey, patient: bytes, first: int
) -> list[bytes]:
    """The next ``NAMES_AT_ONCE`` names (16 bytes) of a patient's things of one ``use``."""
    return [name_of(secret) for secret in secrets_for(use, key, patient, first)]


def key_of_one(key: bytes, key_id: bytes, category: Category) -> CategoryKey:
    """The ``key`` (32 bytes) of one thing, to seal or open a body; ``key_id`` looks random."""
    return CategoryKey(category=category, epoch=0, key_id=key_id, key=key)


def wrap_for_readers(
    key: bytes, readers: Iterable[bytes], *, domain: str, network: bytes, name: bytes
) -> tuple[WrappedKeys, ...]:
    """The ``key`` of the thing ``name`` for the holders of these X25519 keys."""
    return ReaderEnvelope(domain, (network, name)).wrap_for(readers, key)


def unwrapped_key(
    reader_keys: Iterable[WrappedKeys],
    secrets: Mapping[bytes, bytes | sealing.BoxSecret],
    *,
    domain: str,
    network: bytes,
    name: bytes,
) -> bytes | None:
    """The key of the thing ``name``, for whoever has one of the X25519 ``secrets``."""
    keys = ReaderEnvelope(domain, (network, name)).all_for(reader_keys, secrets)
    return next((key for key in keys if len(key) == sealing.KEY_BYTES), None)
