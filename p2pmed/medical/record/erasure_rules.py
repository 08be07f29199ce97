"""Erasing what a patient's record says: who may, which transactions it covers, who has done it.

Rule of this file: ``record.shred`` names what must not be readable any more; each replica destroys
the loose keys (``kinds/erasable.py``) of all that is covered, and answers with ``shred.receipt``
once they are gone from its disk. What was signed stays: that there was something, who wrote it,
who had it erased, when and why. Mergeable: a patient's word must work where there is no quorum.
Implements ``spec/erasure.md``, clauses 6 to 13.

It cannot be taken back, so one thief must not suffice: without the patient's signature two people
say it, at a device that manages the patient's consent.

What it cannot do: reach paper, photographs, and copies that other software keeps.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from enum import StrEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.errors import CredentialError
from p2pmed.identity.persons import Countersignature, check_countersignature
from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.blind_index import IndexEntry
from p2pmed.medical.record.delegation import delegation_holds, delegation_row
from p2pmed.medical.record.key_authority import is_manager
from p2pmed.medical.record.names.duplicates import MatchEntry
from p2pmed.medical.record.patients import check_about_patient, patient_keys
from p2pmed.medical.record.proofs import Proof, is_proven, signed_message
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.medical.record.traits import InViews, ReadersChange
from p2pmed.mesh.qualifications import qualification_fault
from p2pmed.wire import cbor
from p2pmed.wire.codec import Bytes32, NonNegativeInt, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

RECORDS_MAX: Final = 512
"""Named by one transaction; whoever has more of them erased says it again."""
SIGNERS: Final = 2
"""People who say it where the patient does not."""
SHRED_PURPOSE: Final = "record.shred"
SHRED_SCOPE: Final = "erase"
"""What both are qualified for, where the network keeps a register."""


class ShredReason(StrEnum):
    """Why something was erased."""

    PATIENT_WISH = "patient-wish"
    COURT_ORDER = "court-order"
    RETENTION_OVER = "retention-over"
    WRONG_PATIENT = "wrong-patient"
    UNLAWFUL = "unlawful"
    """It should never have been recorded."""


class RecordShred(Wire):
    """``record.shred``: some records of the subject, or all there is, shall not be readable."""

    reason: ShredReason
    records: Annotated[tuple[EntryId, ...], msgspec.Meta(max_length=RECORDS_MAX)]
    """Ids of records, in ascending order; empty: everything about the subject, later too."""
    words: Annotated[tuple[Countersignature, ...], msgspec.Meta(max_length=SIGNERS)]
    """Of two people, over ``shred_digest``; none if the patient signed."""
    proof: Proof
    """The patient's signature over ``said_words``, or a guardian's; or empty."""

    @property
    def said_words(self) -> list[Any]:
        """What the patient signs."""
        return [self.reason.value, list(self.records)]

    @property
    def fault(self) -> str:
        """See ``Wire.fault``."""
        if list(self.records) != sorted(frozenset(self.records)):
            return "records: not in ascending order, each once"
        return "words: of others, where the patient signed" if self.proof and self.words else ""


class ShredReceipt(Wire):
    """``shred.receipt``: at the author's device nothing opens any more what a shred covers."""

    shred: EntryId
    erased: NonNegativeInt
    """Covered transactions that have no loose key there any more."""
    left: NonNegativeInt
    """Covered transactions of an old version, which have no key that could be destroyed."""


class ShredRow(Wire):
    """State of one erasure: the pseudonym's and the shred's row."""

    author: Bytes32
    reason: ShredReason
    at: TimeMs
    records: tuple[Bytes32, ...]
    people: tuple[Bytes32, ...]
    """Who said it for the patient; none: the patient."""


class ReceiptRow(Wire):
    """State of one device's newest receipt: the shred's and the device's row."""

    entry: Bytes32
    at: TimeMs
    erased: NonNegativeInt
    left: NonNegativeInt


SHREDS: Final = Table("shred", ShredRow, b"sd")
"""Key: pseudonym (16) + id of the shred (32)."""
RECEIPTS: Final = Table("shred_receipt", ReceiptRow, b"sx")
"""Key: shred (32) + device (32)."""


def shreds(view: Readable, patient: bytes = b"") -> dict[bytes, ShredRow]:
    """Every erasure by the shred's id, of one patient or, without one, of all."""
    return {(patient + rest)[16:]: row for rest, row in SHREDS.scan(view, patient)}


def is_erased(view: Readable, patient: bytes) -> bool:
    """Whether everything about ``patient`` was erased: whoever comes again is registered again."""
    return any(not row.records for row in shreds(view, patient).values())


def receipts(view: Readable, shred: bytes) -> dict[bytes, ReceiptRow]:
    """The newest receipt of each device that has answered."""
    return dict(RECEIPTS.scan(view, shred))


def shred_digest(
    patient: bytes, device: bytes, reason: ShredReason, records: tuple[bytes, ...]
) -> bytes:
    """What two people sign (32 bytes)."""
    return labelled_digest(
        SHRED_PURPOSE, cbor.encode([patient, device, reason.value, list(records)])
    )


# --- what is covered ------------------------------------------------------------------------


def covered_ids(rows: Iterable[ShredRow], every: Sequence[tuple[Entry, Any]]) -> set[bytes] | None:
    """The ids of a patient's entries that ``rows`` cover; ``None`` if they cover all.

    ``every`` has the entries with their bodies; the parts of long records may be left out. With a
    record go its parts, and what repeats it or talks of it: the same sealed again, the tokens by
    which it is found, an objection to it, a question with a copy of it, the answers.
    """
    reported = list(rows)
    if any(not row.records for row in reported):
        return None
    names, before = {record for row in reported for record in row.records}, 0
    while len(names) > before:  # clocks may be wrong: an answer can seem older than its question
        before = len(names)
        for entry, body in every:
            if entry.id in names or not names.isdisjoint(_about(entry, body)):
                names.add(entry.id)
                sealed = getattr(body, "sealed", None)
                names.update(sealed.parts if isinstance(sealed, SealedContent) else ())
    return names


def _about(entry: Entry, body: Any) -> Sequence[bytes]:
    """Transactions whose content ``entry`` repeats or talks of."""
    match body:
        case IndexEntry(person=True) | MatchEntry():  # made from corrections that it refers to
            return (*getattr(body, "records", ()), *entry.envelope.refs)
        case IndexEntry():
            return body.records
    if getattr(body, "COPIES", False):
        return entry.envelope.refs
    return [getattr(body, name, b"") for name in ("record", "dispute", "consult")]


def leads_on(body: Any) -> bool:
    """Whether an erasure finds other transactions by what this one says: it is kept with them."""
    sealed = getattr(body, "sealed", None)
    copies: bool = getattr(body, "COPIES", False)
    return copies or (isinstance(sealed, SealedContent) and bool(sealed.parts))


# --- kinds ----------------------------------------------------------------------------------


def _check_shred(act: Act[RecordShred], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view):
        return fault
    body, patient = act.body, act.entry.envelope.subject
    if body.fault:
        return Rejection.MALFORMED
    if body.proof:
        message = signed_message("shred", act.context.network, patient, body.said_words)
        speakers = [patient_keys(view, patient)[-1].sign_key]
        speakers += _guardians(act, view)
        proven = any(is_proven(key, body.proof, message) for key in speakers)
        return None if proven else Rejection.PROOF_INVALID
    return None if is_manager(act, view) else Rejection.NOT_THE_PARTY


def _guardians(act: Act[RecordShred], view: View) -> Iterator[bytes]:
    """Signing keys of the delegations that stand and that the transaction refers to."""
    patient, now = act.entry.envelope.subject, act.entry.envelope.hlc >> 16
    for ref in act.entry.envelope.refs:
        row = delegation_row(view, patient, ref)
        if row is not None and delegation_holds(view, patient, ref, now):
            yield row.sign_key


def _check_people(act: Act[RecordShred], view: View) -> Rejection | None:
    """Two different people, who may do so at that time."""
    body, author = act.body, act.entry.author
    if body.proof:
        return None
    if len(body.words) < SIGNERS:
        return Rejection.SIGNER_MISSING
    if len({word.signer for word in body.words}) < SIGNERS:
        return Rejection.SIGNER_REPEATED
    message = shred_digest(act.entry.envelope.subject, author, body.reason, body.records)
    for word in body.words:
        try:
            check_countersignature(word, act.context.network, SHRED_PURPOSE, message)
        except CredentialError:
            return Rejection.SIGNATURE_WRONG
        now = act.entry.envelope.hlc >> 16
        if unfit := qualification_fault(
            view, word.signer, SHRED_SCOPE, now, place=act.member.place
        ):
            return unfit
    return None


def _apply_shred(act: Act[RecordShred], view: View) -> None:
    row = ShredRow(
        author=act.entry.author,
        reason=act.body.reason,
        at=act.entry.envelope.hlc >> 16,
        records=act.body.records,
        people=tuple(word.signer for word in act.body.words),
    )
    SHREDS.put(view, row, act.entry.envelope.subject, act.entry.id)


def _check_receipt(act: Act[ShredReceipt], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view):
        return fault
    row = SHREDS.get(view, act.entry.envelope.subject, act.body.shred)
    if row is None:
        return Rejection.SHRED_UNKNOWN
    comes_first = row.author == act.entry.author or act.body.shred in act.entry.envelope.refs
    return None if comes_first else Rejection.REFERENCE_MISSING


@transaction(
    "shred.receipt",
    ShredReceipt,
    _check_receipt,
    ordered=False,
    traits=(TransactionTrait.AUTOMATIC, InViews.SKIPPED),
)
def _receipt(act: Act[ShredReceipt], view: View) -> None:
    """Refused unless it names an erasure of the patient.

    A home that went back in time answers again: the newest counts.
    """
    entry, body = act.entry, act.body
    row = ReceiptRow(
        entry=entry.id, at=entry.envelope.hlc >> 16, erased=body.erased, left=body.left
    )
    held = RECEIPTS.get(view, body.shred, entry.author)
    if held is None or (held.at, held.entry) < (row.at, row.entry):
        RECEIPTS.put(view, row, body.shred, entry.author)


KINDS: Final[tuple[Kind[Any], ...]] = (
    Kind(
        name="record.shred",
        concerns=Concerns(is_counted=True, ends=True, erases=True),
        body=RecordShred,
        check=lambda action, view: _check_shred(action, view) or _check_people(action, view),
        apply=_apply_shred,
        ordered=False,
        since=2,
        rules="Refused unless the patient or a guardian signed it, or its author manages the "
        "patient's consent and two different qualified people signed it.",
        title="erasure of records",
        traits=(ReadersChange.ERASED,),
    ),
    _receipt,
)
