"""The drafts that put a new version in the place of a record, correct who a patient is, or take a
record back.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from p2pmed.errors import InvalidTransaction
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.fhir.categories import amended_category
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.record_category import record_sealer
from p2pmed.medical.record.access.refiled_categories import current_category
from p2pmed.medical.record.access.returned_records import (
    correction,
    referral_for_return,
    result_drafts,
    returned_entry,
    sealed_correction,
    sealed_result,
    withdrawal,
)
from p2pmed.medical.record.drafts import record_drafts
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.public_reasons import public_reason
from p2pmed.medical.record.records import (
    RecordDraft,
    RecordRetract,
    first_record_version,
    own_versions,
    record_row,
)
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.fhir.resources import Resource


def amendment(
    node: Records,
    target: bytes,
    resource: Resource,
    patient: bytes,
    *,
    reason: str,
    answers: bytes = b"",
    before: int = 0,
    refiled: bool = False,
    sealed: RecordDraft | None = None,
) -> list[Draft]:
    """Drafts by which ``resource`` supersedes ``target``, with ``before`` others before them in a
    submission. ``answers`` is the dispute that it settles. ``refiled``: it is kept in its own
    category, also where that is more open than the one before. ``sealed`` is what
    ``sealed_ahead`` gave for the same arguments.

    Raises ``InvalidTransaction`` if only one of the two says who the patient is, and
    ``Invalid`` or ``NotFound`` if the reason names a secret.
    """
    public_reason(reason)
    if result := returned_entry(node, target):
        ahead = sealed.sealed if sealed else None
        return correction(
            node, result, resource, reason, before=before, ahead=ahead, answers=answers
        )
    grant_refs: tuple[bytes, ...] = ()
    if node.people.is_about(node.find(target)):
        if resource.type != "Patient":
            raise InvalidTransaction(
                say("a Patient is amended by a Patient, not {0}", resource.type)
            )
        grant_refs = node.consent.standing(patient)  # it counts by the author's leave
    category = _category(node, target, resource, patient, refiled=refiled)
    if referral := _goes_back(node, target, patient, category):
        held = [e for e in own_versions(node.state(), target) if not _is_retracted(node, e)]
        ends = [retraction(node, each, patient, reason=reason) for each in held]
        at, ahead = before + len(ends), sealed.sealed if sealed else None
        return [
            *ends,
            *result_drafts(node, patient, referral, resource, before=at, ahead=ahead, names=target),
        ]
    sealed = sealed or _sealing(node, replace(resource, category=category), patient)()
    refs = node.consent.refs(patient, target, answers, *grant_refs)
    return record_drafts(sealed, patient, refs, before=before, supersedes=target, reason=reason)


async def sealed_ahead(
    node: Records, target: bytes, resource: Resource, patient: bytes, *, refiled: bool = False
) -> RecordDraft:
    """For ``amendment``: the new version, sealed in a thread if it is long."""
    if result := returned_entry(node, target):
        return RecordDraft(sealed=await sealed_correction(node, result, resource))
    filed = replace(resource, category=_category(node, target, resource, patient, refiled=refiled))
    if referral := _goes_back(node, target, patient, filed.category):
        return RecordDraft(sealed=await sealed_result(node, patient, referral, filed))
    return await node.desk.by_size(len(resource.raw), _sealing(node, filed, patient))


def _goes_back(node: Records, target: bytes, patient: bytes, category: Category) -> bytes:
    """The referral that takes the new version of this place's record, once its grant has ended."""
    entry = node.find(target)
    if (
        not entry
        or node.people.is_about(entry)
        or not clinic_of(node.desk).shares_place(entry.author)
    ):
        return b""
    return referral_for_return(node, patient, category)


def _is_retracted(node: Records, record: bytes) -> bool:
    row = record_row(node.state(), record)
    return row is None or bool(row.retracted)


def _category(
    node: Records, target: bytes, resource: Resource, patient: bytes, *, refiled: bool
) -> Category:
    if node.people.is_about(node.find(target)):
        return node.people.category(patient)
    if refiled:
        return resource.category
    return amended_category(current_category(node, target), resource.category)


def _sealing(node: Records, resource: Resource, patient: bytes) -> Callable[[], RecordDraft]:
    return partial(record_sealer(node, patient), resource)


def versions_to_retract(node: Records, record: bytes) -> list[bytes]:
    """A record's versions that stand. A correction of a patient's own details goes alone."""
    state, versions = node.state(), [record]
    row = record_row(state, record)
    is_alone = row and not row.superseded_by and first_record_version(state, record) == record
    entry = None if is_alone else node.find(record)
    if entry is not None and not node.people.is_about(entry):
        versions = own_versions(state, record)
    return [each for each in versions if not _is_retracted(node, each)] or [record]


def retraction(
    node: Records, target: bytes, patient: bytes, *, reason: str, answers: bytes = b""
) -> Draft:
    """The draft by which ``target`` should not have been written.

    Raises ``InvalidTransaction`` if it is nameless: the draft would tell every member whose it is.
    Raises ``Invalid`` if the reason names a secret.
    """
    public_reason(reason)
    if row := record_row(node.state(), target):  # cheaper than its entry
        subject = row.subject
    elif result := returned_entry(node, target):
        return withdrawal(node, result, reason, answers)
    else:
        subject = entry.envelope.subject if (entry := node.find(target)) else patient
    if subject != patient and patient_row(node.state(), subject) is None:
        raise InvalidTransaction(
            "this entry was saved without the patient's number, so it cannot be "
            "withdrawn from the record",
            hint="instead, cancel the prescription or booking, take the pack back, or "
            "record the stopped medicine again",
        )
    if subject != patient:
        node.desk.refuse_anothers("record", target, patient)
    refs = node.consent.refs(patient, target, answers)
    return Draft(body=RecordRetract(record=target, reason=reason), subject=patient, refs=refs)
