"""What is sealed of a prescription: what, for whom, how it is taken, and what was handed over.

Rule: a prescription has a key of its own, made from the patient's key for medicines and its name.
So the patient's record has it, and a pharmacy that is given this one key reads this prescription
and nothing else. Implements ``spec/prescriptions.md``, clauses 11 to 14.
"""

from __future__ import annotations

from functools import partial
from typing import Annotated, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.identity import sealing
from p2pmed.identity.persons import Countersignature
from p2pmed.medical.care.prescriptions.short_steps import spelled_out
from p2pmed.medical.record import named_things
from p2pmed.medical.record.decided_entries import DecidedEntry, categorised_contents
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.named_things import UnlinkableNameUse, key_of_one, next_unlinkable_names
from p2pmed.medical.record.sealed_body import SealBinding, SealedContent, open_body, seal_body
from p2pmed.medical.supply.medicines import Unit
from p2pmed.wire import codec
from p2pmed.wire.codec import Text, Wire

DOMAIN: Final = "prescription"
KIND: Final = "p2pmed/prescription"
CONTENT_BYTES_MAX: Final = 64 * 1024
PACKS_MAX: Final = 20
LINE_CHARS_MAX: Final = 200
DIRECTIONS_CHARS_MAX: Final = 900
"""A taper's steps and the prescriber's line. Releases before edition 11 read only one line."""

Line = Annotated[str, msgspec.Meta(max_length=LINE_CHARS_MAX)]
Lines = Annotated[tuple[Line, ...], msgspec.Meta(max_length=8)]


class PrescriptionContent(Wire):
    """What a prescriber wrote; words stay as they were typed."""

    patient: Line
    birth: Annotated[str, msgspec.Meta(max_length=10)]
    reach: Line
    """The patient's telephone: a pharmacy calls after a recall."""
    medicine: Annotated[str, msgspec.Meta(min_length=1, max_length=200)]
    unit: Unit
    """What is counted."""
    dose: Annotated[str, msgspec.Meta(max_length=20)]
    """Units at one time, as a label shows them: ``½``; empty if the directions say it."""
    times: Annotated[int, msgspec.Meta(ge=0, le=24)]
    """A day."""
    every: Annotated[int, msgspec.Meta(ge=1, le=366)]
    """Days from one such day to the next."""
    directions: Annotated[str, msgspec.Meta(max_length=DIRECTIONS_CHARS_MAX)]
    fixed: bool
    """No other maker's either."""
    prescriber: Line
    clinic: Line
    phone: Line
    checked: Lines
    """What was looked for in the patient's record, and not found."""
    unchecked: Lines
    """What could not be looked for: the pharmacy asks."""
    accepted: Lines
    """What was found, and why it is prescribed all the same."""
    agreed: Annotated[tuple[Countersignature, ...], msgspec.Meta(max_length=1)]
    """The second person's word for it, where it was grave."""

    @property
    def full_directions(self) -> str:
        """The ``directions`` with each step of a long taper spelled out."""
        return spelled_out(self.directions)


class PharmacyDispensing(Wire):
    """What a pharmacy gave, and to whom: the sheet goes home with the patient."""

    patient: Line
    birth: Annotated[str, msgspec.Meta(max_length=10)]
    reach: Line
    medicine: Line
    reason: Line
    """Why it is another one than was prescribed; empty if it is not."""
    packs: Annotated[tuple[Text, ...], msgspec.Meta(max_length=PACKS_MAX)]
    pharmacy: Line


def names_of(key: CategoryKey, patient: bytes, first: int) -> list[bytes]:
    """The next ``NAMES_AT_ONCE`` names (16 bytes) for prescriptions of a patient."""
    return next_unlinkable_names(UnlinkableNameUse.PRESCRIPTION, key, patient, first)


def key_of(key: CategoryKey, name: bytes) -> bytes:
    """The key (32 bytes) of the prescription ``name``, from the patient's key for medicines."""
    return key.derive(salt=name, info=b"p2pmed/1 prescription key")[: sealing.KEY_BYTES]


def seal_prescribed(
    decided: DecidedEntry[PrescriptionContent],
    *,
    usual: CategoryKey,
    place: SealBinding,
    entropy: Entropy,
) -> SealedContent:
    """Encrypt a prescription with a key of its own.

    ``place.patient`` is the prescription's name.
    Its key derives from ``usual`` unless it is restricted. Raises ``Denied``.
    """
    contents = categorised_contents(decided)
    return _sealed(contents, key_of(decided.key_or(usual), place.patient), place, entropy)


def seal_dispensing(
    dispensed: PharmacyDispensing, *, key: bytes, place: SealBinding, entropy: Entropy
) -> SealedContent:
    """Encrypt a pharmacy's dispensing record with its prescription's ``key``."""
    return _sealed(dispensed, key, place, entropy)


def _sealed(
    contents: PrescriptionContent | PharmacyDispensing,
    key: bytes,
    place: SealBinding,
    entropy: Entropy,
) -> SealedContent:
    named = _named(key, entropy.token(16))
    raw = codec.encode(contents)
    return seal_body(raw, kind=KIND, key=named, place=place, entropy=entropy).named()


def open_prescribed(
    sealed: SealedContent, *, key: bytes, place: SealBinding
) -> PrescriptionContent:
    """Decrypt a prescription, as encrypted by ``seal_prescribed``.

    Raises ``DecodeError`` for a wrong key or invalid content.
    """
    return codec.decode(_opened(sealed, key, place), PrescriptionContent, limit=CONTENT_BYTES_MAX)


def open_dispensing(sealed: SealedContent, *, key: bytes, place: SealBinding) -> PharmacyDispensing:
    """Decrypt a pharmacy's dispensing record, as encrypted by ``seal_dispensing``.

    Raises ``DecodeError`` for a wrong key or invalid content.
    """
    return codec.decode(_opened(sealed, key, place), PharmacyDispensing, limit=CONTENT_BYTES_MAX)


def _opened(sealed: SealedContent, key: bytes, place: SealBinding) -> bytes:
    return open_body(sealed, key=_named(key, sealed.key_id), place=place).resource


def _named(key: bytes, key_id: bytes) -> CategoryKey:
    return key_of_one(key, key_id, Category.MEDICATION)


wrap_for_readers = partial(named_things.wrap_for_readers, domain=DOMAIN)
"""A prescription's key for the holders of some X25519 keys."""
unwrapped_key = partial(named_things.unwrapped_key, domain=DOMAIN)
"""Inverse of ``wrap_for_readers``, for whoever has one of the secrets; else ``None``."""
