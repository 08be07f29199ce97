"""``patient.custody``: a clinic replaces the key of a patient who has never had a card.

It does so when a laptop that holds the key has left, and to make her first card at another laptop
than the one that kept it. Implements ``spec/facilities.md``, section 7.
"""

from __future__ import annotations

from typing import Any, Final

from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind, Member
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.cards import cards_of
from p2pmed.medical.record.facilities import holds_key
from p2pmed.medical.record.key_authority import is_managing, own_grants
from p2pmed.medical.record.keys.key_custody import Holding
from p2pmed.medical.record.patients import (
    CLINIC_MADE,
    PATIENT_KEYS,
    ClinicMadeRow,
    PatientKeyRow,
    check_about_patient,
    key_fault,
    patient_row,
)
from p2pmed.medical.record.proofs import Proof, is_proven, signed_message
from p2pmed.medical.record.traits import SealedFor
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.mesh.expulsions import is_expelled
from p2pmed.mesh.membership import member
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.wire.hashing import labelled_digest

CUSTODY: Final = "patient.custody"


class PatientCustody(Wire):
    """``patient.custody``: a new generation of the subject's key, for one custodian."""

    patient_key: Bytes32
    holding: Holding
    before: EntryId
    """The transaction that made the generation before."""
    proof: Proof
    """By the signing key of that generation; empty if the clinic cannot open it."""

    @property
    def words(self) -> list[Any]:
        """What is signed: all but the signature."""
        return [
            self.patient_key,
            labelled_digest("holding", codec.encode(self.holding)),
            self.before,
        ]


def may_take_custody(view: Readable, patient: bytes, who: Member) -> bool:
    """Whether a device is of the clinic that registered a patient, and manages her consent."""
    row = patient_row(view, patient)
    registrar = member(view, row.author) if row else None
    if (
        registrar is None
        or not is_at_facility(view, who.place, registrar.place)
        or not holds_key(view, who)
    ):
        return False
    rows = own_grants(view, patient, who)
    return any(not each.revoked and is_managing(view, patient, each) for each in rows)


def _check_custody(act: Act[PatientCustody], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view):
        return fault
    body, patient = act.body, act.entry.envelope.subject
    if isinstance(before := key_fault(act, view, body.before), Rejection):
        return before
    holding = body.holding
    if holding.generation != before[0] + 1 or not holding.sound or len(holding.shares) != 1:
        return Rejection.MALFORMED
    if cards_of(view, patient) or is_expelled(view, act.member):
        return Rejection.NOT_THE_PARTY
    if not body.proof:
        return None if may_take_custody(view, patient, act.member) else Rejection.NOT_THE_PARTY
    message = signed_message("custody", act.context.network, patient, body.words)
    return None if is_proven(before[1].sign_key, body.proof, message) else Rejection.PROOF_INVALID


@transaction(
    CUSTODY,
    PatientCustody,
    _check_custody,
    ordered=False,
    since=13,
    traits=(SealedFor.NAMED, TransactionTrait.AUTOMATIC),
)
def _custody(act: Act[PatientCustody], view: View) -> None:
    """Refused `not_the_party` if the patient has had a card, or the author is put out. Unless the
    key before signed it, the author must be of her clinic, and manage her consent.
    """
    body, entry, patient = act.body, act.entry, act.entry.envelope.subject
    row = PatientKeyRow(body.patient_key, body.holding.sign_key, entry.author, entry.id, False)
    PATIENT_KEYS.put(view, row, patient, bytes([body.holding.generation]), entry.id)
    CLINIC_MADE.add(view, ClinicMadeRow(), patient, entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_custody,)
