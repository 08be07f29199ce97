"""``record.note``: a FHIR resource that stands under the name of a prescription.

A record with the pseudonym, written together with a cancellation, would tell every member whose
prescription it was. Neither may wait, so the record goes without the pseudonym too. Implements
``spec/records.md``.
"""

from __future__ import annotations

from typing import Any, Final

from p2pmed.engine import Entropy
from p2pmed.identity import sealing
from p2pmed.kinds.concerns import COUNTED
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import View
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.sealed_body import (
    OpenedBody,
    SealBinding,
    SealedContent,
    open_body,
    seal_body,
)
from p2pmed.medical.record.traits import SealedFor
from p2pmed.wire.codec import Wire

RECORD_NOTE_TYPE: Final = "record.note"


class RecordNote(Wire):
    """``record.note``: an entry of the record of the patient whose name the subject is."""

    sealed: SealedContent


def key_of_note(key: CategoryKey, name: bytes, key_id: bytes) -> bytes:
    """The key of one note, made from the patient's ``key``."""
    return key.derive(salt=name + key_id, info=b"p2pmed/1 record note")[: sealing.KEY_BYTES]


def _as_key(own: bytes, key_id: bytes) -> CategoryKey:
    """Its id is random and its category always the same: the patient's key would show its own."""
    return CategoryKey(category=Category.MEDICATION, epoch=0, key_id=key_id, key=own)


def seal_note(
    resource: Resource, key: CategoryKey, place: SealBinding, entropy: Entropy
) -> RecordNote:
    """``resource`` for whoever has ``key``; ``place.patient`` is the name."""
    return seal_text_note(resource.raw, resource.type, key, place, entropy, resource.occurred_ms)


def seal_text_note(
    raw: bytes,
    kind: str,
    key: CategoryKey,
    place: SealBinding,
    entropy: Entropy,
    occurred_ms: int | None = None,
) -> RecordNote:
    """As ``seal_note``, for contents of any type."""
    key_id = entropy.token(16)
    sealed = seal_body(
        raw,
        kind=kind,
        key=_as_key(key_of_note(key, place.patient, key_id), key_id),
        place=place,
        entropy=entropy,
        occurred_ms=occurred_ms,
    )
    return RecordNote(sealed.named())


def open_note(body: RecordNote, own: bytes, place: SealBinding) -> OpenedBody:
    """Inverse of ``seal_note``, by the note's ``own`` key. Raises ``DecodeError``."""
    return open_body(body.sealed, key=_as_key(own, body.sealed.key_id), place=place)


def _check(act: Act[RecordNote], view: View) -> Rejection | None:
    return None if act.entry.envelope.subject else Rejection.MALFORMED


@transaction(
    RECORD_NOTE_TYPE,
    RecordNote,
    _check,
    ordered=False,
    roles=CARE_ROLES,
    since=6,
    concerns=COUNTED,
    traits=(SealedFor.RECORD, EffectOnReads.ADDS),
)
def _note(act: Act[RecordNote], view: View) -> None:
    """Refused without a subject. It is shown to whoever finds that name and opens it.

    It is found by its subject; the state need not know it.
    """


KINDS: Final[tuple[Kind[Any], ...]] = (_note,)
