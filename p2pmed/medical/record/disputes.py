"""The patient questions a record, and whoever wrote it must answer.

Rule of this file: only the patient, or a guardian under a delegation, can open a dispute: it
carries their signature, which a clinic that holds the keys to read cannot make. What they say is
sealed under the record's own category, so that its readers see the objection and nobody else
does. Whoever may amend the record answers: by amending or retracting it with the dispute among
the ``refs``, or in words by ``dispute.answer``. Nothing is ever taken away. Mergeable.
Implements ``spec/records.md``, clauses 20.3 to
20.7.
"""

from __future__ import annotations

from typing import Any, Final

from p2pmed.errors import InvalidTransaction
from p2pmed.kinds.concerns import COUNTED
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId, OptionalEntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.delegation import delegation_holds, delegation_row
from p2pmed.medical.record.dispute_rows import DISPUTES, DisputeRow, answer_disputes, dispute_row
from p2pmed.medical.record.patients import check_about_patient, patient_keys
from p2pmed.medical.record.proofs import Proof, is_proven, signed_message
from p2pmed.medical.record.records import RecordRow, record_row
from p2pmed.medical.record.referrals import REFERRAL_TABLE, results_of
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.medical.record.traits import SealedFor
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.wire.codec import Wire

WORDS_TYPE: Final = "p2pmed/words"
"""Type of a sealed body that is plain text in UTF-8."""
WORDS_BYTES_MAX: Final = 8 * 1024
"""Two pages by hand; one transaction holds them sealed."""
RESULTS_SINCE: Final = 14
"""The first edition in which a record under a referral's key can be disputed."""
_transaction: Final = Family(ordered=False, traits=(SealedFor.RECORD,))


class RecordDispute(Wire):
    """``record.dispute``: the patient says that a record is wrong, and why."""

    record: EntryId
    sealed: SealedContent
    under: OptionalEntryId
    """The delegation by which somebody speaks for the patient, or empty."""
    proof: Proof
    """The patient's signature over ``words``, or the delegate's."""

    @property
    def words(self) -> list[Any]:
        """The bytes that the patient signs; the encrypted text is included as a hash."""
        return [self.record, self.sealed.commitment, self.under]


class DisputeAnswer(Wire):
    """``dispute.answer``: the answer of a record's author to the patient's objection."""

    dispute: EntryId
    sealed: SealedContent


def check_passphrase(text: str) -> bytes:
    """``text`` as the bytes to seal. Raises ``InvalidTransaction`` if empty or too long."""
    raw = text.strip().encode("utf-8", "replace")
    if not 0 < len(raw) <= WORDS_BYTES_MAX:
        raise InvalidTransaction.of(
            "words",
            "{0} bytes where 1 to {1} are allowed",
            len(raw),
            WORDS_BYTES_MAX,
            hint="shorten the text, or attach a document and refer to it",
        )
    return raw


def read_words(raw: bytes) -> str:
    """What was said; what is no UTF-8 is shown as such."""
    return raw[:WORDS_BYTES_MAX].decode("utf-8", "replace")


def _inline(sealed: SealedContent) -> bool:
    return sealed.whole and not sealed.parts


def _disputed_row(act: Act[Any], view: Readable, record: bytes) -> RecordRow | None:
    """A record's row, or the one that an answer to a referral would have: it is the receiver's."""
    if (row := record_row(view, record)) or act.edition < RESULTS_SINCE:
        return row
    patient = act.entry.envelope.subject
    referral = results_of(view, patient).get(record)
    sent = REFERRAL_TABLE.get(view, patient, referral) if referral else None
    if sent is None:
        return None
    return RecordRow(subject=patient, author=b"", retracted=False, superseded_by=b"", place=sent.to)


def _check_dispute(act: Act[RecordDispute], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view):
        return fault
    body, patient = act.body, act.entry.envelope.subject
    if not _inline(body.sealed):
        return Rejection.MALFORMED
    row = _disputed_row(act, view, body.record)
    if row is None:
        return Rejection.RECORD_UNKNOWN
    if body.record not in act.entry.envelope.refs:
        return Rejection.REFERENCE_MISSING
    if row.subject != patient:
        return Rejection.REFERENCE_MISMATCH
    message = signed_message("dispute", act.context.network, patient, body.words)
    if not body.under:
        keys = [patient_keys(view, patient)[-1].sign_key]
    else:
        # Judged by what is ordered before it, not by a clock: an objection harms nobody.
        delegation = delegation_row(view, patient, body.under)
        if delegation is None or not delegation_holds(view, patient, body.under, None):
            return Rejection.DELEGATION_UNKNOWN
        keys = [delegation.sign_key]
    proven = any(is_proven(key, body.proof, message) for key in keys)
    return None if proven else Rejection.PROOF_INVALID


@_transaction(
    "record.dispute", RecordDispute, _check_dispute, title="objection to an entry", concerns=COUNTED
)
def _dispute(act: Act[RecordDispute], view: View) -> None:
    """Refused unless the patient, or a delegate whose leave stands, signed it, and it names a
    record of the patient, or from edition 14 an answer to one of her referrals.
    """
    row = DisputeRow(
        record=act.body.record, author=act.entry.author, under=act.body.under, answer=b""
    )
    DISPUTES.put(view, row, act.entry.envelope.subject, act.entry.id)


def _check_answer(act: Act[DisputeAnswer], view: View) -> Rejection | None:
    """Whoever may amend the record: the device that wrote it, or its facility."""
    if fault := check_about_patient(act, view):
        return fault
    body, envelope = act.body, act.entry.envelope
    if not _inline(body.sealed):
        return Rejection.MALFORMED
    row = dispute_row(view, envelope.subject, body.dispute)
    if row is None:
        return Rejection.DISPUTE_UNKNOWN
    if body.dispute not in envelope.refs:
        return Rejection.REFERENCE_MISSING
    record = _disputed_row(act, view, row.record)
    assert record is not None  # a dispute names a record
    at_home = is_at_facility(view, act.member.place, record.place)
    return None if at_home or record.author == act.entry.author else Rejection.NOT_THE_AUTHOR


@_transaction("dispute.answer", DisputeAnswer, _check_answer)
def _answer(act: Act[DisputeAnswer], view: View) -> None:
    """Refused unless it names a dispute of the patient, of a record of its device or facility."""
    row = dispute_row(view, act.entry.envelope.subject, act.body.dispute)
    assert row is not None  # checked
    answer_disputes(view, act.entry, row.record)


KINDS: Final[tuple[Kind[Any], ...]] = (_dispute, _answer)
