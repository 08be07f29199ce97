"""What the hospital reads of a booking: who comes, and how to reach that person."""

from __future__ import annotations

from functools import partial
from typing import Annotated, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.kinds.fields import Pseudonym
from p2pmed.medical.record import named_things
from p2pmed.medical.record.decided_entries import DecidedEntry, categorised_contents, sealed_type
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.named_things import UnlinkableNameUse, key_of_one, next_unlinkable_names
from p2pmed.medical.record.sealed_body import SealBinding, SealedContent, open_body, seal_body
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

DOMAIN: Final = "appointment"
KIND: Final = "p2pmed/appointment"
CONTENT_BYTES_MAX: Final = 8 * 1024

Line = Annotated[str, msgspec.Meta(max_length=200)]


class Visitor(Wire):
    """Somebody who comes."""

    patient: Pseudonym
    name: Line
    birth: Annotated[str, msgspec.Meta(max_length=10)]
    phone: Line
    clinic: Line
    """Who booked it."""
    why: Line
    """What the hospital needs to know beforehand, in words; may be empty."""


def names_of(key: CategoryKey, patient: bytes, first: int) -> list[bytes]:
    """The next names (16 bytes) of a patient's bookings."""
    return next_unlinkable_names(UnlinkableNameUse.APPOINTMENT, key, patient, first)


def key_of(key: CategoryKey, name: bytes) -> bytes:
    """The key (32 bytes) of the booking ``name``, from a key of the patient."""
    return key.derive(salt=name, info=b"p2pmed/1 appointment key")[:32]


def seal_visitor(
    decided: DecidedEntry[Visitor], *, usual: CategoryKey, place: SealBinding, entropy: Entropy
) -> tuple[bytes, SealedContent]:
    """Encrypt who an appointment is booked for, and return the key and the ciphertext.

    ``place.patient`` names the booking.
    The key derives from ``usual`` unless the booking is restricted. Raises ``Denied``.
    """
    raw = codec.encode(categorised_contents(decided))
    key = key_of(decided.key_or(usual), place.patient)
    named = key_of_one(key, entropy.token(16), Category.GENERAL)
    return key, seal_body(
        raw, kind=sealed_type(KIND, decided), key=named, place=place, entropy=entropy
    ).named()


def open_visitor(sealed: SealedContent, *, key: bytes, place: SealBinding) -> tuple[Visitor, str]:
    """Decrypt the details of the person who has an appointment; also return their content type.

    Raises ``DecodeError``.
    """
    named = key_of_one(key, sealed.key_id, Category.GENERAL)
    opened = open_body(sealed, key=named, place=place)
    return codec.decode(opened.resource, Visitor, limit=CONTENT_BYTES_MAX), opened.type


wrap_for_readers = partial(named_things.wrap_for_readers, domain=DOMAIN)
"""A booking's key for the holders of some X25519 keys."""
unwrapped_key = partial(named_things.unwrapped_key, domain=DOMAIN)
"""Inverse of ``wrap_for_readers``, for whoever has one of the secrets; else ``None``."""
