"""What a view keeps beside its copy of a record, so that showing the copy needs no unwrapping.

A reading is audited by a tag under the patient's key. The vault seals that key for this device, and
uses it for nothing but tags afterwards. The view deletes it with the copy, when the permission
changes or the patient is erased. Implements ``spec/reads.md``, clause 10.1.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import Denied, NotFound
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.keys.keyring import Category, CategoryKey
from p2pmed.medical.record.vault.face import Vault
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

_SOURCE: Final = msgspec.msgpack.Decoder(tuple[Category, tuple[bytes, ...], bytes])


class SealedKey(Redacted):
    """A patient's key as ``Vault.seal_key`` gave it: a ``searches.TagKey``."""

    vault: Vault
    box: bytes
    sealed: bytes

    @property
    def key_id(self) -> bytes:
        """What tells it from other keys."""
        return self.sealed

    def mac(self, message: bytes) -> bytes:
        """As ``CategoryKey.mac``."""
        return self.vault.mac_sealed(self.box, self.sealed, message)


class Copy(Redacted, kw_only=True):
    """Plaintext from a view, and the records that it was made from."""

    patient: bytes
    raw: bytes
    category: Category
    records: tuple[bytes, ...]
    key: SealedKey


def source_of(node: RecordAccess, records: Sequence[bytes], key: CategoryKey) -> bytes:
    """What a view stores beside a copy of ``records``, whose reading ``key`` audits."""
    sealed = node.sessions._vault.seal_key(public_key_id(node.keys.box_public), key.key)
    return msgspec.msgpack.encode((key.category, records, sealed))


def copy_of(node: RecordAccess, patient: bytes, raw: bytes, source: bytes) -> Copy:
    """A view's row as ``Reader.reading_copies`` takes it."""
    category, records, sealed = _SOURCE.decode(source)
    key = SealedKey(node.sessions._vault, public_key_id(node.keys.box_public), sealed)
    return Copy(patient=patient, raw=raw, category=category, records=records, key=key)


def still_opens(node: RecordAccess, copy: Copy) -> bool:
    """Whether this device could decrypt the records behind ``copy`` now."""
    return all(lookups.category_of(node, node.find(record)) for record in copy.records)


def is_let_out(node: RecordAccess, copy: Copy) -> bool:
    """Tell the opener's watchers of each record as if it were decrypted; they may refuse."""
    try:
        for record in copy.records:
            node.opener.tell("body", copy.patient, record, copy.category)
    except Denied, NotFound:
        return False
    return True
