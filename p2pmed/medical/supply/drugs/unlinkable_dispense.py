"""A pack handed to a patient, of whom other members learn nothing: ``drug.dispense``, version 2.

Rule of this file: the ledger needs to know that a pack is spent, and not by whom. So the envelope
names nobody's pseudonym, but one made for this pack from the patient's own key for medicines. Who
holds that key finds the packs by it, and reads what was written of them; the place that handed the
pack out finds the patient by ``told``, for a recall. Everybody else sees a pack that was handed to
somebody, and not which packs went to one patient.

A name is made from the key and a number, counted up from 0. Two places that were cut off from each
other may use one number: then two packs have one name, and both are found. Implements
``spec/packs.md``.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated, ClassVar, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.identity import sealing
from p2pmed.kinds.fields import Gtin, Serial, check_gtin
from p2pmed.ledger.state import Readable
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.named_things import UnlinkableNameUse, next_unlinkable_names
from p2pmed.medical.record.sealed_body import (
    OpenedBody,
    SealBinding,
    SealedContent,
    open_body,
    seal_body,
)
from p2pmed.medical.supply.drugs.barred_packs import bars
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, Pack, Units, last_pack_moves, pack_key
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

READERS_MAX: Final = 5
DOMAIN: Final = "pack"


class HandOver(Wire):
    """``drug.dispense``, version 2: one pack was handed to a patient."""

    gtin: Gtin
    serial: Serial
    told: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(min_length=1, max_length=READERS_MAX)]
    """The patient's pseudonym, for the place that handed the pack out."""
    note: SealedContent | None
    """What the patient's record says of it; null where the author has no key for medicines."""
    happened: bool = False
    """The patient had it before anybody looked: it is kept, whatever speaks against it."""

    def __post_init__(self) -> None:
        check_gtin(self.gtin)


class PartOver(Wire):
    """``drug.part``: some of what is in a pack was handed to a patient, counted."""

    VARIANT_OF: ClassVar = "drug.dispense"

    gtin: Gtin
    serial: Serial
    size: Units
    """How many were in the full pack."""
    quantity: Units
    told: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(min_length=1, max_length=READERS_MAX)]
    note: SealedContent | None
    happened: bool = False

    def __post_init__(self) -> None:
        check_gtin(self.gtin)


def before_hand_over(body: HandOver | PartOver, state: Readable) -> Iterator[bytes]:
    """How the pack came here, and what speaks against it as far as that is known. A prescription is
    not named: it is known whose that is.
    """
    yield from last_pack_moves(state, (Pack(gtin=body.gtin, serial=body.serial),))
    row = PACK_TABLE.get(state, pack_key(body.gtin, body.serial))
    if row is not None:
        for bar in bars(state, body.gtin, body.serial, row, 0):
            yield bar.cause


def names_of_packs(key: CategoryKey, patient: bytes, first: int) -> list[bytes]:
    """The next ``NAMES_AT_ONCE`` names (16 bytes) for packs of a patient, from the ``first``."""
    return next_unlinkable_names(UnlinkableNameUse.PACK, key, patient, first)


def customer_token(random: bytes) -> bytes:
    """Turn 16 random bytes into 16 that mark a pack as billed without its patient's record.

    They stand where random bytes would, since earlier releases refuse a further field.
    """
    return random[:10] + labelled_digest("bill", random[:10])[:6]


def is_for_customer(body: HandOver | PartOver, name: bytes) -> bool:
    """Whether the hand-over of the pack ``name`` has the mark of ``customer_token``."""
    token = body.note.key_id if body.note else name
    return token == customer_token(token)


def seal_note(
    resource: bytes,
    *,
    kind: str,
    key: CategoryKey,
    place: SealBinding,
    occurred_ms: int,
    entropy: Entropy,
    key_id: bytes = b"",
) -> SealedContent:
    """What the record says of a pack; ``place.patient`` is the pack's name."""
    return seal_body(
        resource,
        kind=kind,
        key=_key_of_note(key, place.patient, key_id or entropy.token(16)),
        place=place,
        entropy=entropy,
        occurred_ms=occurred_ms,
    ).named()


def open_note(sealed: SealedContent, *, key: CategoryKey, place: SealBinding) -> OpenedBody:
    """Inverse of ``seal_note``. Raises ``DecodeError`` if it was made with another key."""
    return open_body(sealed, key=_key_of_note(key, place.patient, sealed.key_id), place=place)


def _key_of_note(key: CategoryKey, name: bytes, key_id: bytes) -> CategoryKey:
    """A key for one pack. Its name is random: the patient's key shows its own in every record."""
    derived = key.derive(salt=name, info=b"p2pmed/1 pack note")[: sealing.KEY_BYTES]
    return CategoryKey(category=Category.MEDICATION, epoch=0, key_id=key_id, key=derived)


def seal_patient(patient: bytes, reader: bytes, *, network: bytes, name: bytes) -> WrappedKeys:
    """The patient's pseudonym for the holder of the X25519 key ``reader``."""
    return ReaderEnvelope(DOMAIN, (network, name)).wrap_for([reader], patient)[0]


def sealed_patient(
    reader_keys: Sequence[WrappedKeys],
    secrets: Mapping[bytes, bytes | sealing.BoxSecret],
    *,
    network: bytes,
    name: bytes,
) -> bytes | None:
    """What ``seal_patient`` wrapped, for whoever has one of the X25519 ``secrets``."""
    return ReaderEnvelope(DOMAIN, (network, name)).one_for(reader_keys, secrets)
