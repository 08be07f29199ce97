"""An operation, recorded so that nobody can tell another story afterwards.

Rule of this file: every entry about an operation carries its ``number``: how many entries of this
operation its device wrote up to it, counted from 1 without a gap. So who holds the last one knows
how many there were, and one that is left out is missed. ``surgery.close`` states the numbers of
all devices it knows of.

A phase of the checklist is signed by the people themselves (``Countersignature``), each for a role,
each another person, each qualified for it at block time; else it is refused. A phase in the
wrong order, or after an incision, is *not* refused: what was done is recorded, and what is missing
or late is shown (``theatre.py``). Times are those of the device that recorded, and stand beside the
hybrid clock and the block's. Implements
``spec/care.md``, sections 7 and 8.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from itertools import pairwise
from typing import Annotated, Any, Final

import msgspec

from p2pmed.errors import CredentialError
from p2pmed.identity.persons import Countersignature, check_countersignature
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.care.surgery.checklist import (
    ITEMS,
    ROLES,
    SCOPE_OF_ROLE,
    Answer,
    Phase,
    TeamRole,
)
from p2pmed.medical.record.operations import SURGERIES as SURGERIES
from p2pmed.medical.record.operations import SurgeryRow as SurgeryRow
from p2pmed.medical.record.patients import check_about_patient
from p2pmed.medical.record.records import add_record_row
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.medical.record.traits import HasPublicReason, SealedFor
from p2pmed.mesh.qualifications import qualification_fault
from p2pmed.values import replace
from p2pmed.wire import cbor
from p2pmed.wire.codec import Bytes32, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

CHECKLIST_PURPOSE: Final = "surgery.checklist"
CLOSE_PURPOSE: Final = "surgery.close"
"""What people's words are bound to."""
NUMBER_MAX: Final = 100_000
SIGNERS_MAX: Final = 12
MEDIA_MAX: Final = 64
DEVICES_MAX: Final = 32
"""Devices that record one operation."""

Number = Annotated[int, msgspec.Meta(ge=1, le=NUMBER_MAX)]
StepCode = Annotated[str, msgspec.Meta(pattern=r"\A[a-z][a-z0-9-]{1,31}\Z")]


class Signed(Wire):
    """One person's word, given for a role."""

    role: TeamRole
    word: Countersignature


Signers = Annotated[tuple[Signed, ...], msgspec.Meta(min_length=1, max_length=SIGNERS_MAX)]


class SurgeryPlan(Wire):
    """``surgery.plan``: an operation on the subject is planned; its id names the operation.

    It is number 1 of the device that planned it.
    """

    planned: TimeMs
    team: Annotated[tuple[tuple[TeamRole, Bytes32], ...], msgspec.Meta(max_length=SIGNERS_MAX)]
    """Who is meant to do what: people's keys."""
    sealed: SealedContent
    """What is planned: a FHIR resource."""


class SurgeryChecklist(Wire):
    """``surgery.checklist``: one phase, answered and signed by those who did it."""

    surgery: EntryId
    number: Number
    phase: Phase
    answers: Annotated[tuple[Answer, ...], msgspec.Meta(min_length=1, max_length=16)]
    """To ``ITEMS`` of the phase, in their order."""
    occurred: TimeMs
    signers: Signers


class SurgeryEvent(Wire):
    """``surgery.event``: a step was done."""

    surgery: EntryId
    number: Number
    step: StepCode
    occurred: TimeMs
    """By the device's clock, when it happened; the envelope says when it was recorded."""


class SurgeryNote(Wire):
    """``surgery.note``: words, and what was filmed or photographed, as commitments."""

    surgery: EntryId
    number: Number
    occurred: TimeMs
    media: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=MEDIA_MAX)]
    """BLAKE2b-256 commitments of media kept elsewhere; their salts are in the sealed body."""
    sealed: SealedContent


class SurgeryClose(Wire):
    """``surgery.close``: the record of the operation is complete, says who signs."""

    surgery: EntryId
    number: Number
    occurred: TimeMs
    outcome: StepCode
    counts: Annotated[
        tuple[tuple[Bytes32, Number], ...], msgspec.Meta(min_length=1, max_length=DEVICES_MAX)
    ]
    """Each device's last number before this entry, in the order of the keys."""
    signers: Signers


class CountRow(Wire):
    """State of what one device wrote of an operation."""

    last: Number


_NUMBERS: Final = Table("surgery_number", CountRow, b"sU")
"""From edition 9, each number that is used. Key: operation (32) + device (32) + number (8)."""
COUNTS: Final = Table("surgery_count", CountRow, b"sc")
"""Key: surgery (32) + device key (32)."""
_transaction: Final = Family(prunable=True, roles=CARE_ROLES)


def surgery_row(view: Readable, surgery: bytes) -> SurgeryRow | None:
    """The operation whose plan is ``surgery``, closed or not, or ``None``."""
    return SURGERIES.get(view, surgery)


def counts_of(view: Readable, surgery: bytes) -> tuple[tuple[bytes, int], ...]:
    """Each device's last number, in the order of the keys."""
    return tuple((device, row.last) for device, row in COUNTS.scan(view, surgery))


def checklist_digest(
    surgery: bytes, phase: int, answers: Sequence[int], occurred: int, role: int
) -> bytes:
    """What a signer of a phase signs (32 bytes), for ``CHECKLIST_PURPOSE``."""
    words = [
        CHECKLIST_PURPOSE,
        surgery,
        int(phase),
        [int(answer) for answer in answers],
        occurred,
        int(role),
    ]
    return labelled_digest("surgery", cbor.encode(words))


def close_digest(
    surgery: bytes,
    occurred: int,
    outcome: str,
    counts: Sequence[tuple[bytes, int]],
    role: int,
) -> bytes:
    """What a signer of the close signs (32 bytes), for ``CLOSE_PURPOSE``."""
    rows = [[device, number] for device, number in counts]
    words = [CLOSE_PURPOSE, surgery, occurred, outcome, rows, int(role)]
    return labelled_digest("surgery", cbor.encode(words))


def signers_fault(body: SurgeryChecklist | SurgeryClose, network: bytes) -> Rejection | None:
    """Why the words under a phase or a close are not those of distinct people, if they are not."""
    people = {signed.word.signer for signed in body.signers}
    if len(people) < len(body.signers):
        return Rejection.SIGNER_REPEATED
    for signed in body.signers:
        try:
            check_countersignature(signed.word, network, _purpose(body), _digest(body, signed.role))
        except CredentialError:
            return Rejection.SIGNATURE_WRONG
    return None


def _purpose(body: SurgeryChecklist | SurgeryClose) -> str:
    return CHECKLIST_PURPOSE if isinstance(body, SurgeryChecklist) else CLOSE_PURPOSE


def _digest(body: SurgeryChecklist | SurgeryClose, role: int) -> bytes:
    if isinstance(body, SurgeryChecklist):
        return checklist_digest(body.surgery, body.phase, body.answers, body.occurred, role)
    return close_digest(body.surgery, body.occurred, body.outcome, body.counts, role)


# --- rules ---------------------------------------------------------------------------------


def _check_plan(act: Act[SurgeryPlan], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view):
        return fault
    return None if act.body.sealed.whole else Rejection.MALFORMED


@_transaction(
    "surgery.plan",
    SurgeryPlan,
    _check_plan,
    scope="surgery",
    ordered=False,
    title="plan of an operation",
    traits=(SealedFor.RECORD,),
)
def base_plan(act: Act[SurgeryPlan], view: View) -> None:
    """Refused unless the patient is registered."""
    entry = act.entry
    row = SurgeryRow(
        patient=entry.envelope.subject, author=entry.author, entry=entry.id, closed=b""
    )
    SURGERIES.put(view, row, entry.id)
    COUNTS.put(view, CountRow(last=1), entry.id, entry.author)


def _plan_as_record(act: Act[SurgeryPlan], view: View) -> None:
    base_plan.apply(act, view)
    add_record_row(act, view)


def _entry_fault(act: Act[Any], view: View) -> Rejection | None:
    """What every entry about an operation must keep."""
    if fault := check_about_patient(act, view):
        return fault
    row = surgery_row(view, act.body.surgery)
    if row is None:
        return Rejection.SURGERY_UNKNOWN
    if row.author != act.entry.author and row.entry not in act.entry.envelope.refs:
        return Rejection.REFERENCE_MISSING
    if row.patient != act.entry.envelope.subject:
        return Rejection.REFERENCE_MISMATCH
    last = COUNTS.get(view, act.body.surgery, act.entry.author)
    repeated = last is not None and act.body.number <= last.last
    if repeated and act.edition >= 9 and isinstance(act.body, SurgeryChecklist | SurgeryClose):
        # A county executes these with the village's block, so after that device's later events.
        repeated = act.body.number == 1 or _NUMBERS.get(view, *_numbered(act)) is not None
    return Rejection.SURGERY_NUMBER_USED if repeated else None


def _numbered(act: Act[Any]) -> tuple[bytes, ...]:
    return act.body.surgery, act.entry.author, act.body.number.to_bytes(8)


def _count(act: Act[Any], view: View) -> None:
    row, last = CountRow(last=act.body.number), COUNTS.get(view, act.body.surgery, act.entry.author)
    if act.edition >= 9:
        _NUMBERS.put(view, row, *_numbered(act))
    if last is None or last.last < row.last:
        COUNTS.put(view, row, act.body.surgery, act.entry.author)


def missing_steps(body: SurgeryChecklist | SurgeryClose) -> Rejection | None:
    """What a phase or a close lacks by its own words: answers, order, or a signer it needs."""
    present = [signed.role for signed in body.signers]
    if isinstance(body, SurgeryChecklist):
        whole = len(body.answers) == len(ITEMS[body.phase])
        needed: Sequence[TeamRole] = ROLES[body.phase]
    else:
        devices = [device for device, _ in body.counts]
        whole = all(before < after for before, after in pairwise(devices))
        needed = (TeamRole.SURGEON,)
    if not whole:
        return Rejection.MALFORMED
    return None if all(role in present for role in needed) else Rejection.SIGNER_MISSING


def _check_signed(act: Act[Any], view: View) -> Rejection | None:
    body = act.body
    fault = (
        _entry_fault(act, view) or missing_steps(body) or signers_fault(body, act.context.network)
    )
    if fault is not None:
        return fault
    for signed in body.signers:
        scope = SCOPE_OF_ROLE[signed.role]
        unfit = qualification_fault(
            view, signed.word.signer, scope, act.context.time_ms, place=act.member.place
        )
        if unfit is not None:
            return unfit
    return None


def _check_event(act: Act[SurgeryEvent], view: View) -> Rejection | None:
    return _entry_fault(act, view)


def _check_note(act: Act[SurgeryNote], view: View) -> Rejection | None:
    fault = _entry_fault(act, view)
    return fault or (None if act.body.sealed.whole else Rejection.MALFORMED)


_ENTRY: Final = (
    "Refused `surgery_unknown`, `reference_missing`, `reference_mismatch`, `surgery_number_used` "
    "unless its number is above its device's last."
)
_SIGNED: Final = (
    " Refused `signer_missing`, `signer_repeated`, `signature_wrong`, or the reason why a signer "
    "is not qualified for the role at block time."
)


@_transaction(
    "surgery.close",
    SurgeryClose,
    _check_signed,
    rules=_ENTRY + _SIGNED + " A surgeon signs. Later entries are recorded, and show as late.",
    title="end of an operation",
    traits=(HasPublicReason("outcome"),),
)
def _close(act: Act[SurgeryClose], view: View) -> None:
    _count(act, view)
    row = surgery_row(view, act.body.surgery)
    assert row is not None  # checked
    if not row.closed:
        changed = msgspec.structs.replace(row, closed=act.entry.id)
        SURGERIES.put(view, changed, act.body.surgery)


_entry: Final = partial(_transaction, scope="record", ordered=False, rules=_ENTRY)

KINDS: Final[tuple[Kind[Any], ...]] = (
    replace(
        base_plan,
        apply=_plan_as_record,
        since=9,
        rules="Refused unless the patient is registered. It is a record of the patient.",
    ),
    _transaction(
        "surgery.checklist",
        SurgeryChecklist,
        _check_signed,
        rules=_ENTRY
        + _SIGNED
        + " The order of the phases is not asked for: what is missing shows.",
        title="checklist of an operation",
    )(_count),
    _entry("surgery.event", SurgeryEvent, _check_event, title="step of an operation")(_count),
    _entry(
        "surgery.note",
        SurgeryNote,
        _check_note,
        title="note on an operation",
        traits=(SealedFor.RECORD,),
    )(_count),
    _close,
)
