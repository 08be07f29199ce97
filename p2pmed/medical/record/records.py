"""A patient's records: added, amended, retracted; never changed and never erased here.

Rule of this file: every kind is mergeable. It counts as soon as it is stored, and the state
after a set of records does not depend on their order beyond what ``refs`` demand: amending a
record that somebody retracted meanwhile stands, retracting twice is retracting once, and of
two amendments of one record both are kept. Implements
``spec/records.md``, clauses 16 to 20.

The kind ``patient.register`` is in ``patients.py``; sealed bodies are in ``sealed_body.py``. Both
families' kinds are in ``KINDS``.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.kinds.concerns import COUNTED
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId, UndoneEntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import EffectOnReads, TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.record import patients
from p2pmed.medical.record.dispute_rows import answer_disputes
from p2pmed.medical.record.key_authority import is_reader
from p2pmed.medical.record.keys.keyring import CategoryKey, KeyRing
from p2pmed.medical.record.operations import SURGERIES
from p2pmed.medical.record.patients import check_about_patient, patient_row
from p2pmed.medical.record.sealed_body import (
    OpenedBody,
    Part,
    SealBinding,
    SealedContent,
    SealedDraft,
    open_body,
    seal_body,
)
from p2pmed.medical.record.traits import (
    HasPublicReason,
    InViews,
    MedicalTrait,
    ReadersChange,
    SealedFor,
)
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.mesh.membership import member
from p2pmed.values import Redacted, replace
from p2pmed.wire.codec import Bytes32, OptionalId, Text, Wire

__all__ = [
    "KINDS",
    "RECORDS",
    "OpenedBody",
    "Part",
    "RecordAdd",
    "RecordAmend",
    "RecordDraft",
    "RecordReseal",
    "RecordRetract",
    "RecordRow",
    "SealBinding",
    "SealedContent",
    "add_record_row",
    "all_record_versions",
    "amendments",
    "first_record_version",
    "open_record",
    "own_versions",
    "record_row",
    "reseals",
    "seal_record",
]

ReasonCode = Annotated[str, msgspec.Meta(pattern=r"\A[a-z][a-z0-9-]{1,31}\Z")]
"""Why, as a code: words about a patient belong in the sealed body."""


class RecordAdd(Wire):
    """``record.add``: one sealed FHIR resource about the subject."""

    sealed: SealedContent


class RecordAmend(Wire):
    """``record.amend``: a sealed resource that takes the place of an earlier record."""

    supersedes: EntryId
    reason: ReasonCode
    sealed: SealedContent


class RecordRetract(Wire):
    """``record.retract``: an earlier record should not have been written."""

    record: UndoneEntryId
    reason: ReasonCode


class RecordReseal(Wire):
    """``record.reseal``: the same content under a newer key, for a record that was written under
    an old one by a device that had not heard of a revocation. The first ciphertext stays in its
    log.
    """

    record: EntryId
    sealed: SealedContent


class RecordRow(Wire):
    """State of a record: its transaction id's row."""

    subject: Annotated[bytes, msgspec.Meta(min_length=16, max_length=16)]
    author: Bytes32
    retracted: bool
    superseded_by: OptionalId
    """The amendment with the smallest id, or empty; ``amendments`` gives all."""
    place: Text
    """Facility of the author when it was written."""


class AmendmentRow(Wire):
    """That one record amends another: the key says it all."""


class FirstRow(Wire):
    """Which record an amendment is a later version of."""

    id: Bytes32


class ResealRow(Wire):
    """That a record was sealed again: the key says it all."""


RESEALS: Final = Table("reseal", ResealRow, b"rs")
"""Key: record (32) + reseal (32)."""
RECORDS: Final = Table("record", RecordRow, b"rc")
"""Key: id of the add or amend transaction (32)."""
AMENDMENTS: Final = Table("amendment", AmendmentRow, b"rv")
"""Key: record (32) + amendment (32)."""
_FIRST: Final = Table("first_version", FirstRow, b"rf")
"""Key: amendment (32)."""
_transaction: Final = Family(ordered=False)


class RecordDraft(Redacted, kw_only=True):
    """A sealed record before signing.

    Sign ``parts`` first (usually none), in order and about the same subject; then ``added`` or
    ``amended`` with their transaction ids is the body to sign.
    """

    sealed: SealedDraft

    @property
    def parts(self) -> tuple[Part, ...]:
        """Bodies of ``record.part`` transactions that come first."""
        return self.sealed.parts

    def added(self, part_ids: Sequence[bytes] = ()) -> RecordAdd:
        """The body of a ``record.add``. Raises ``InvalidTransaction`` for too few ids."""
        return RecordAdd(sealed=self.sealed.named(part_ids))

    def amended(
        self, supersedes: bytes, reason: str, part_ids: Sequence[bytes] = ()
    ) -> RecordAmend:
        """The body of a ``record.amend``; ``supersedes`` also goes among the ``refs``."""
        return RecordAmend(supersedes=supersedes, reason=reason, sealed=self.sealed.named(part_ids))


def seal_record(
    resource: Resource, *, ring: KeyRing, place: SealBinding, entropy: Entropy, least_bytes: int = 0
) -> RecordDraft:
    """Seal ``resource`` under the current key of its category.

    Raises ``Denied`` if the ring has no key of it, ``InvalidTransaction`` if it is too long.
    """
    draft = seal_body(
        resource.raw,
        kind=resource.type,
        key=ring.current(resource.category),
        place=place,
        entropy=entropy,
        occurred_ms=resource.occurred_ms,
        least_bytes=least_bytes,
    )
    return RecordDraft(sealed=draft)


def open_record(
    sealed: SealedContent, *, ring: KeyRing, place: SealBinding, parts: Sequence[Part] = ()
) -> OpenedBody:
    """Open a record's body by whichever key of ``ring`` it names.

    Raises ``Denied`` if the ring does not hold it, ``DecodeError`` if it was altered.
    """
    key: CategoryKey = ring.find(sealed.key_id)
    return open_body(sealed, key=key, place=place, parts=parts)


def record_row(view: Readable, record_id: bytes) -> RecordRow | None:
    """The record whose transaction is ``record_id``, or ``None``."""
    return RECORDS.get(view, record_id)


def amendments(view: Readable, record_id: bytes) -> list[bytes]:
    """Transaction ids of all amendments of a record, smallest first; two are a conflict."""
    return [amendment for amendment, _ in AMENDMENTS.scan(view, record_id)]


def first_record_version(view: Readable, record_id: bytes) -> bytes:
    """The record that this one amends, or its amendments do, from the first on; else itself."""
    row = _FIRST.get(view, record_id)
    return row.id if row else record_id


def all_record_versions(view: Readable, record_id: bytes) -> list[bytes]:
    """All versions of a record, whichever of them is given, the first one first.

    Taking a record back takes back all of it: without the last alone, the one before would hold
    again.
    """
    return later_record_versions(view, first_record_version(view, record_id))


def own_versions(view: Readable, record_id: bytes) -> list[bytes]:
    """The versions that led to this one or followed from it, the first one first: without the
    amendments that others made apart.
    """
    later = {
        each: later_record_versions(view, each) for each in all_record_versions(view, record_id)
    }
    return [each for each in later if record_id in later[each] or each in later[record_id]]


def later_record_versions(view: Readable, record_id: bytes) -> list[bytes]:
    """This version and all that followed from it."""
    found = [record_id]
    for record in found:  # it grows meanwhile
        found += (each for each in amendments(view, record) if each not in found)
    return found


def reseals(view: Readable, record_id: bytes) -> list[bytes]:
    """Transaction ids of what sealed a record again, smallest first."""
    return [reseal for reseal, _ in RESEALS.scan(view, record_id)]


def _check_reseal(act: Act[RecordReseal], view: View) -> Rejection | None:
    """Anybody who could open it: what it holds is checked against the first commitment."""
    if fault := check_about_patient(act, view) or _sealed_fault(act.body.sealed):
        return fault
    row = record_row(view, act.body.record)
    if row is None:
        return Rejection.RECORD_UNKNOWN
    if act.body.record not in act.entry.envelope.refs:
        return Rejection.REFERENCE_MISSING
    if row.subject != act.entry.envelope.subject:
        return Rejection.REFERENCE_MISMATCH
    # Another's would stand in the way of the one that readers wait for.
    return None if is_reader(act, view) else Rejection.NOT_THE_PARTY


@_transaction(
    "record.reseal",
    RecordReseal,
    _check_reseal,
    traits=(SealedFor.RECORD, TransactionTrait.AUTOMATIC),
)
def _reseal(act: Act[RecordReseal], view: View) -> None:
    """Refused unless it names a record of the same patient, and its author has leave."""
    RESEALS.put(view, ResealRow(), act.body.record, act.entry.id)


def _check_add(act: Act[RecordAdd], view: View) -> Rejection | None:
    return check_about_patient(act, view) or _sealed_fault(act.body.sealed)


def _check_part(act: Act[Part], view: View) -> Rejection | None:
    """A part comes before what names it, which may be the registration: no patient is asked for."""
    whole = bool(act.entry.envelope.subject) and act.body.index < act.body.total
    return None if whole else Rejection.MALFORMED


def _check_amend(act: Act[RecordAmend], view: View) -> Rejection | None:
    return (
        check_about_patient(act, view)
        or _sealed_fault(act.body.sealed)
        or _target_fault(act, act.body.supersedes, view)
    )


def _check_amend_or_correct(act: Act[RecordAmend], view: View) -> Rejection | None:
    """A record is its author's; who a patient is, whoever has the patient's leave may put right."""
    target, envelope = act.body.supersedes, act.entry.envelope
    registered = patient_row(view, envelope.subject)
    if registered is None or first_record_version(view, target) != registered.entry:
        return _check_amend(act, view)
    if fault := check_about_patient(act, view) or _sealed_fault(act.body.sealed):
        return fault
    if target not in envelope.refs:
        return Rejection.REFERENCE_MISSING
    return None if is_reader(act, view) else Rejection.NOT_THE_PARTY


def _check_retract(act: Act[RecordRetract], view: View) -> Rejection | None:
    return check_about_patient(act, view) or _target_fault(act, act.body.record, view)


def _sealed_fault(sealed: SealedContent) -> Rejection | None:
    return None if sealed.whole else Rejection.MALFORMED


def _target_fault(act: Act[Any], target: bytes, view: View) -> Rejection | None:
    return _row_fault(act, view, target, _target_row(act, target, view))


def _target_row(act: Act[Any], target: bytes, view: View) -> RecordRow | None:
    """The row of the record to amend or retract; from edition 9, also an earlier operation's."""
    return _record_or_operation(view, target) if act.edition >= 9 else record_row(view, target)


def _row_fault(
    act: Act[Any], view: Readable, target: bytes, row: RecordRow | None
) -> Rejection | None:
    """Who may touch a record: the device that wrote it, or its facility."""
    if row is None:
        return Rejection.RECORD_UNKNOWN
    if target not in act.entry.envelope.refs:
        return Rejection.REFERENCE_MISSING
    if row.subject != act.entry.envelope.subject:
        return Rejection.REFERENCE_MISMATCH
    at_home = is_at_facility(view, act.member.place, row.place)
    return None if at_home or row.author == act.entry.author else Rejection.NOT_THE_AUTHOR


def add_record_row(act: Act[Any], view: View) -> None:
    """Register a transaction as a patient record that its facility may amend and retract."""
    row = RecordRow(
        subject=act.entry.envelope.subject,
        author=act.entry.author,
        retracted=False,
        superseded_by=b"",
        place=act.member.place,
    )
    RECORDS.add(view, row, act.entry.id)


def _apply_amend(act: Act[RecordAmend], view: View) -> None:
    add_record_row(act, view)
    target = act.body.supersedes
    AMENDMENTS.put(view, AmendmentRow(), target, act.entry.id)
    row = _target_row(act, target, view)
    if row is not None:  # a registration has none
        first = min(row.superseded_by or act.entry.id, act.entry.id)
        RECORDS.put(view, msgspec.structs.replace(row, superseded_by=first), target)
    answer_disputes(view, act.entry, target)
    _FIRST.put(view, FirstRow(id=first_record_version(view, act.body.supersedes)), act.entry.id)


@_transaction(
    "record.retract",
    RecordRetract,
    _check_retract,
    scope="record",
    title="withdrawal of an entry",
    concerns=COUNTED,
    traits=(HasPublicReason(),),
)
def base_retract(act: Act[RecordRetract], view: View) -> None:
    """Refused unless it names a record of the same patient, of its device or facility."""
    row = _record_or_operation(view, act.body.record)
    assert row is not None  # checked
    RECORDS.put(view, msgspec.structs.replace(row, retracted=True), act.body.record)
    answer_disputes(view, act.entry, act.body.record)


def _record_or_operation(view: View, name: bytes) -> RecordRow | None:
    """A record's row, or the one that an operation from before edition 9 would have."""
    if (row := record_row(view, name)) or (planned := SURGERIES.get(view, name)) is None:
        return row
    place = author.place if (author := member(view, planned.author)) else ""
    return RecordRow(
        subject=planned.patient,
        author=planned.author,
        retracted=False,
        superseded_by=b"",
        place=place,
    )


def _check_retract_any(act: Act[RecordRetract], view: View) -> Rejection | None:
    target = act.body.record
    return check_about_patient(act, view) or _row_fault(
        act, view, target, _record_or_operation(view, target)
    )


@_transaction(
    "record.part",
    Part,
    _check_part,
    prunable=True,
    traits=(SealedFor.RECORD, EffectOnReads.ADDS, InViews.SKIPPED, TransactionTrait.UPKEEP),
)
def _part(act: Act[Part], view: View) -> None:
    """Refused unless it names a patient and its index is below the total.

    A part is read through the record that names it; the state need not know it.
    """


_AMEND: Final = Kind(
    name="record.amend",
    scope="record",
    prunable=True,
    body=RecordAmend,
    check=_check_amend_or_correct,
    apply=_apply_amend,
    ordered=False,
    since=2,
    rules="Refused unless it names a record of the same patient, of its device or facility; or the "
    "patient's registration, or a correction of it, and its author has leave.",
    title="correction of an entry",
    concerns=COUNTED,
    traits=(
        SealedFor.RECORD,
        HasPublicReason(),
        ReadersChange.REFILED,
        MedicalTrait.COMPARED_APART,
    ),
)

KINDS: Final[tuple[Kind[Any], ...]] = (
    *patients.KINDS,
    Kind(
        name="record.add",
        scope="record",
        prunable=True,
        body=RecordAdd,
        check=_check_add,
        apply=add_record_row,
        ordered=False,
        rules="Refused unless the patient is registered, before it in every order.",
        title="entry in a patient's record",
        concerns=COUNTED,
        traits=(SealedFor.RECORD, EffectOnReads.ADDS, MedicalTrait.COMPARED_APART),
    ),
    _part,
    _AMEND,
    replace(
        base_retract,
        check=_check_retract_any,
        since=9,
        rules="Refused unless it names a record or an operation of the same patient, of its device "
        "or facility.",
    ),
    _reseal,
)
