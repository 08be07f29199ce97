"""``patient.visitor``: a place treats a patient whose registration its own ledger does not have.

The record came as the county's answer, which no ledger executes. So that the village's ledger can
accept what is written about her, this transaction stands in for her registration and her keys until
those arrive. A ledger that has the registration only notes who treats her.
Implements ``spec/questions.md``, section 5.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.execution import is_vouched, vouch
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.cards import cards_of
from p2pmed.medical.record.delegation import DELEGATIONS
from p2pmed.medical.record.patients import (
    PATIENT_KEYS,
    PATIENT_TABLE,
    PatientKeyRow,
    PatientRow,
    patient_row,
)
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Text, Wire
from p2pmed.wire.hashing import labelled_digest

VISITOR: Final = "patient.visitor"
KEYS_MAX: Final = 8


class VisitorKey(Wire):
    """One generation of the patient's key."""

    generation: Annotated[int, msgspec.Meta(ge=0, le=255)]
    row: PatientKeyRow


class PatientVisitor(Wire):
    """``patient.visitor``: the county's rows of the subject, whom the author's place treats."""

    patient: PatientRow
    keys: Annotated[tuple[VisitorKey, ...], msgspec.Meta(min_length=1, max_length=KEYS_MAX)]
    cards: Annotated[tuple[EntryId, ...], msgspec.Meta(max_length=KEYS_MAX)]
    """The issues of her valid cards, then her delegations: a grant refers to one of them."""


class _Visit(Wire):
    place: Text
    said: Bytes32
    """The digest of the device's last body."""


_VISITS: Final = Table("visitor", _Visit, b"Vt")
"""Key: pseudonym (16) + device (32)."""


def visitor_body(state: Readable, patient: bytes, device: bytes) -> PatientVisitor | None:
    """What ``device`` must write before it writes about a visitor; ``None`` if it has."""
    keys = [VisitorKey(name[0], row) for name, row in PATIENT_KEYS.scan(state, patient)][-KEYS_MAX:]
    cards = [each.entry for each in cards_of(state, patient).values() if not each.revoked]
    cards += [name for name, _ in DELEGATIONS.scan(state, patient)]
    if (row := patient_row(state, patient)) is None or not keys:
        return None
    body, before = (
        PatientVisitor(row, tuple(keys), tuple(cards[:KEYS_MAX])),
        _VISITS.get(state, patient, device),
    )
    return None if before and before.said == _digest(body) else body


def _digest(body: PatientVisitor) -> bytes:
    return labelled_digest("visitor", codec.encode(body))


def visited_places(state: Readable, patient: bytes) -> set[str]:
    """The places that read a patient's record by asking the county."""
    return {row.place for _, row in _VISITS.scan(state, patient)}


def _check(act: Act[PatientVisitor], view: View) -> Checked:
    return None if act.entry.envelope.subject else Rejection.MALFORMED


@transaction(
    VISITOR, PatientVisitor, _check, ordered=False, since=8, traits=(TransactionTrait.UPKEEP,)
)
def _visitor(act: Act[PatientVisitor], view: View) -> None:
    """Refused unless it names a patient. It changes no patient whose registration is here."""
    patient, body = act.entry.envelope.subject, act.body
    _VISITS.put(view, _Visit(act.member.place, _digest(body)), patient, act.entry.author)
    known = patient_row(view, patient)
    if known is None or (known == body.patient and is_vouched(view, known.entry)):
        PATIENT_TABLE.put(view, body.patient, patient)
        for entry_id in (body.patient.entry, *body.cards):
            vouch(view, entry_id)
        for key in body.keys:
            PATIENT_KEYS.put(view, key.row, patient, bytes([key.generation]), key.row.entry)
            vouch(view, key.row.entry)


KINDS: Final[tuple[Kind[Any], ...]] = (_visitor,)
