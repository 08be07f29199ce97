"""What a key of a patient is about, and how it is used: in the open, or through its keeper.

Rule of this file: whoever uses a key asks the key (``derive``, ``mac``), never for its bytes; so
a node can work with keys that it does not hold. Implements ``spec/records.md``,
clauses 10 and 12.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Final, Protocol

import msgspec

from p2pmed.identity import sealing
from p2pmed.kinds.fields import duplicate_fault
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.record.keys.category_locks import LOCKED_BYTES, Lock, join_locked, part_locked
from p2pmed.values import Redacted
from p2pmed.wire.codec import Bytes16, NonNegativeInt, Wire

__all__ = [
    "EVERY_CATEGORY",
    "HANDLE_BYTES",
    "Category",
    "CategoryKey",
    "Keeper",
    "KeptRow",
    "categories_fault",
    "for_keeper",
    "of_keeper",
    "open_lock",
]


EVERY_CATEGORY: Final = tuple(each for each in Category if each is not Category.CONSENT)
"""What a record can be about."""


def categories_fault(categories: tuple[Category, ...]) -> str:
    """``Wire.fault`` of what an emergency shall open: records, each category once."""
    if Category.CONSENT in categories:
        return "categories: no emergency opens who may read what"
    return duplicate_fault("categories", categories)


HANDLE_BYTES: Final = 16
"""What stands for a key that a keeper keeps."""


class Keeper(Protocol):
    """Who keeps keys so that a ring need not: it uses them, and does not hand them out.

    Rows are category, epoch, key id, and a handle (``HANDLE_BYTES``) or a locked key
    (``LOCKED_BYTES``); ``medical/runtime/vault/`` is the one there is.
    """

    def open_keys(
        self, box: bytes, wrapped: bytes, network: bytes, patient: bytes, purpose: str
    ) -> list[KeptRow]:
        """The keys wrapped to the ``box_id`` ``box``. Raises ``Denied`` or ``DecodeError``."""

    def make_keys(
        self, patient: bytes, categories: Sequence[Category], epoch: int, locks: Sequence[bytes]
    ) -> list[KeptRow]:
        """New random keys; ``locks`` are as long as ``categories``, empty for none."""

    def take_key(self, key: bytes) -> bytes:
        """The handle of a ``key`` (32 bytes) that came from elsewhere; it is kept from now on."""

    def open_locked(self, patient: bytes, key_id: bytes, locked: bytes, secret: bytes) -> bytes:
        """The handle of a locked key, opened with the lock's secret. Raises ``Denied``."""

    def wrap_keys(
        self, rows: Sequence[KeptRow], key: bytes, network: bytes, patient: bytes, purpose: str
    ) -> bytes:
        """``rows`` as one ciphertext for the holder of the X25519 ``key``."""

    def derive(self, handle: bytes, uses: Sequence[tuple[bytes, bytes]]) -> list[bytes]:
        """``sealing.derive_hkdf`` from the key, for each salt and info."""

    def mac_all(self, handle: bytes, messages: Sequence[bytes]) -> list[bytes]:
        """HMAC-SHA256 of each message under the key."""


class KeptRow(Wire):
    """A key as a ``Keeper`` tells of it, or is told."""

    category: Category
    epoch: NonNegativeInt
    key_id: Bytes16
    handle: Annotated[bytes, msgspec.Meta(max_length=HANDLE_BYTES)]
    """Empty while it is locked."""
    locked: Annotated[bytes, msgspec.Meta(max_length=LOCKED_BYTES)]
    """Empty, or ``LOCKED_BYTES``: the lock and the key sealed under it."""


class CategoryKey(Redacted, kw_only=True):
    """One key: what it is for, its random name, and the 32 bytes themselves, or their handle."""

    category: Category
    epoch: int
    key_id: bytes
    key: bytes
    """32 bytes, or the handle that ``keeper`` gave; empty while it is locked."""
    lock: Lock | None = None
    """The patient's own passphrase, without which it is not handed on."""
    sealed: bytes = b""
    """The key sealed under ``lock``."""
    keeper: Keeper | None = None
    """Who holds the key itself."""
    variants: tuple[CategoryKey, ...] = ()
    """Of a case's key: those that fresh secrets make of it (``access/fresh_keys.py``)."""
    is_preferred: bool = False
    """Whether this device writes under it, in place of the exposed key that it was made of."""

    @property
    def for_writing(self) -> CategoryKey:
        """The variant under which this device writes, or this key."""
        return next((each for each in self.variants if each.is_preferred), self)

    def named(self, key_id: bytes) -> CategoryKey:
        """The variant with this id, or this key."""
        return next((each for each in self.variants if each.key_id == key_id), self)

    def derive(self, *, salt: bytes, info: bytes) -> bytes:
        """64 bytes by ``sealing.derive_hkdf`` from this key."""
        return self.derive_all([(salt, info)])[0]

    def derive_all(self, uses: Sequence[tuple[bytes, bytes]]) -> list[bytes]:
        """``derive`` for each salt and info, by one question to the keeper."""
        if self.keeper is not None:
            return self.keeper.derive(self.key, uses)
        return sealing.derive_all(self.key, uses)

    def mac(self, message: bytes) -> bytes:
        """HMAC-SHA256 (32 bytes) of ``message`` under this key."""
        return self.mac_all([message])[0]

    def mac_all(self, messages: Sequence[bytes]) -> list[bytes]:
        """``mac`` of each message, by one question to the keeper."""
        if self.keeper is not None:
            return self.keeper.mac_all(self.key, messages)
        return sealing.macs(self.key, messages)

    @property
    def locked(self) -> bytes:
        """The lock and the key under it, ``LOCKED_BYTES``; empty if it has no lock."""
        return b"" if self.lock is None else join_locked(self.lock, self.sealed)

    @property
    def spelled(self) -> bytes:
        """The key as it is wrapped: never in the open if it has a lock."""
        return self.locked or self.key

    @property
    def order(self) -> tuple[str, int, bytes]:
        """Where it stands in a ring."""
        return (self.category.value, self.epoch, self.key_id)


def of_keeper(row: KeptRow, keeper: Keeper) -> CategoryKey:
    """The key of which ``keeper`` told ``row``."""
    lock, sealed = part_locked(row.locked) if row.locked else (None, b"")
    return CategoryKey(
        category=row.category,
        epoch=row.epoch,
        key_id=row.key_id,
        key=row.handle,
        lock=lock,
        sealed=sealed,
        keeper=keeper,
    )


def for_keeper(key: CategoryKey, keeper: Keeper) -> KeptRow:
    """The row by which ``keeper`` is told of ``key``; one in the open is handed in."""
    handle = b"" if key.lock else key.key
    if handle and key.keeper is None:
        handle = keeper.take_key(handle)
    return KeptRow(key.category, key.epoch, key.key_id, handle, key.locked)


def open_lock(key: CategoryKey, lock: Lock, secret: bytes, patient: bytes) -> bytes:
    """The key under ``lock``, or its handle. Raises ``Denied`` or ``DecodeError``."""
    if key.keeper is not None:
        return key.keeper.open_locked(patient, key.key_id, key.locked, secret)
    return lock.open(key.sealed, secret, patient, key.key_id)
