"""A patient's consent to teaching, the cases that rest on it, and the end of either.

Rule: whether a case stands is decided when it is read, and not when it is written. So an end
counts in whichever order it arrives. Implements ``spec/care.md``, section 10.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any, ClassVar, Final

import msgspec

from p2pmed.kinds.concerns import ENDING, Concerns
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId, OptionalEntryId, UndoneEntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind, RecordOpening
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.care.consultations import consult_row
from p2pmed.medical.record.delegation import delegation_holds, delegation_row
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.case_keys import Attachment
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.patients import check_about_patient, duplicate_reader_fault, patient_keys
from p2pmed.medical.record.proofs import Proof, is_proven, signed_message
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.medical.record.traits import ReadersChange, SealedFor
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, Bytes32, Text, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

PURPOSE: Final = "teaching"
"""What the patient's signature and a case's wraps are bound to."""
READERS_MAX: Final = 32
PICTURES_MAX: Final = 12
TITLE_MAX: Final = 120
TEXT_MAX: Final = 20_000


class Terms(Wire):
    """What the patient agrees to."""

    consult: EntryId
    at: TimeMs
    until: TimeMs
    """0: no end."""
    pictures: bool
    under: OptionalEntryId
    """The delegation, if a guardian signs: the consent ends with it."""
    salt: Bytes16

    @property
    def number(self) -> bytes:
        """Names the consent, so that one that is sent again after its end stays ended."""
        return labelled_digest(PURPOSE, codec.encode(self))


class TeachingConsent(Wire):
    """``teaching.consent``: a consultation may be taught with, in words and perhaps pictures."""

    terms: Terms
    proof: Proof
    """Over ``terms.number``."""


class Lesson(Wire):
    """What is sealed in a case."""

    text: Annotated[str, msgspec.Meta(min_length=1)]
    files: Annotated[tuple[Attachment, ...], msgspec.Meta(max_length=2 * PICTURES_MAX)]


class TeachingCase(Wire):
    """``teaching.case``: a sealed copy of a consultation without names."""

    COPIES: ClassVar = True
    """Whoever erases what it refers to erases this."""
    consult: EntryId
    consent: Bytes32
    wraps: Annotated[
        tuple[WrappedKeys, ...], msgspec.Meta(min_length=1, max_length=READERS_MAX + 2)
    ]
    title: SealedContent
    sealed: SealedContent
    """A ``Lesson``."""


class TeachingEnd(Wire):
    """``teaching.end``: a consent or a case ends permanently."""

    consult: EntryId
    target: UndoneEntryId
    """The consent's number, or the case's id."""


class CaseRow(Wire):
    """State of a case."""

    consult: Bytes32
    consent: Bytes32
    author: Bytes32
    place: Text
    at: TimeMs
    readers: tuple[Bytes16, ...]


class _EndRow(Wire):
    """That something has ended: the key says it all."""


CONSENTS: Final = Table("teaching_consent", Terms, b"Ec")
"""Key: pseudonym (16) + number (32)."""
CASES: Final = Table("teaching_case", CaseRow, b"El")
"""Key: pseudonym (16) + id of the case (32)."""
_ENDS: Final = Table("teaching_end", _EndRow, b"Ee")
"""Key: pseudonym (16) + target (32)."""
_transaction: Final = Family(ordered=False, roles=CARE_ROLES, since=6)


def is_person_erased(state: Readable, patient: bytes) -> bool:
    """Whether this registration is erased, or one that is linked to it."""
    return any(is_erased(state, each) for each in linked_pseudonyms(state, patient))


def consent_holds(state: Readable, patient: bytes, number: bytes, at_ms: int) -> bool:
    """Whether a consent is in force.

    Any later ``consult.teach`` ends it: the state keeps only the newest, which may hide a refusal.
    """
    terms = CONSENTS.get(state, patient, number)
    row = consult_row(state, patient, terms.consult) if terms else None
    if terms is None or row is None or _ENDS.get(state, patient, number) is not None:
        return False
    if row.teach_hlc >> 16 >= terms.at or is_person_erased(state, patient):
        return False
    if terms.under and not delegation_holds(state, patient, terms.under, at_ms):
        return False
    return not terms.until or at_ms < terms.until


def case_stands(state: Readable, patient: bytes, case: bytes, at_ms: int) -> bool:
    """Whether a case may be read."""
    row = CASES.get(state, patient, case)
    if row is None or _ENDS.get(state, patient, case) is not None:
        return False
    return consent_holds(state, patient, row.consent, at_ms)


def _about(act: Act[Any], view: View, consult: bytes) -> Rejection | None:
    if fault := check_about_patient(act, view):
        return fault
    if consult_row(view, act.entry.envelope.subject, consult) is None:
        return Rejection.CONSULT_UNKNOWN
    return None if consult in act.entry.envelope.refs else Rejection.REFERENCE_MISSING


def _check_consent(act: Act[TeachingConsent], view: View) -> Rejection | None:
    body, envelope = act.body, act.entry.envelope
    if fault := _about(act, view, body.terms.consult):
        return fault
    patient = envelope.subject
    key = patient_keys(view, patient)[-1].sign_key
    if under := body.terms.under:  # whether it still holds is asked at each reading
        row = delegation_row(view, patient, under) if under in envelope.refs else None
        if row is None:
            return Rejection.PROOF_INVALID
        key = row.sign_key
    message = signed_message(PURPOSE, act.context.network, patient, [body.terms.number])
    return None if is_proven(key, body.proof, message) else Rejection.PROOF_INVALID


def _check_case(act: Act[TeachingCase], view: View) -> Rejection | None:
    body = act.body
    if fault := _about(act, view, body.consult) or duplicate_reader_fault(body.wraps):
        return fault
    is_whole = body.sealed.whole and body.title.whole and not body.title.parts
    return None if is_whole else Rejection.MALFORMED


def _readers(state: Readable, first: bytes, at_ms: int | None) -> Iterator[RecordOpening]:
    """Who got cases of patients that begin with ``first``: an end must reach them."""
    for rest, row in CASES.scan(state, first):
        key = first + rest
        stands = case_stands(state, key[:16], key[16:], at_ms or 0)
        yield from (RecordOpening(key[:16], row.place, to, stands) for to in row.readers)


_ABOUT: Final = "Refused `consult_unknown` or `reference_missing`"


@_transaction(
    "teaching.consent",
    TeachingConsent,
    _check_consent,
    rules=_ABOUT + ", `proof_invalid` unless the patient or a guardian signed it.",
    traits=(ReadersChange.SHARED,),
)
def _consent(act: Act[TeachingConsent], view: View) -> None:
    CONSENTS.put(view, act.body.terms, act.entry.envelope.subject, act.body.terms.number)


@_transaction(
    "teaching.case",
    TeachingCase,
    _check_case,
    concerns=Concerns(opens=_readers),
    rules=_ABOUT + ". It is read only while the consent that it names is in force.",
    traits=(SealedFor.NAMED, ReadersChange.SHARED),
)
def _case(act: Act[TeachingCase], view: View) -> None:
    row = CaseRow(
        consult=act.body.consult,
        consent=act.body.consent,
        author=act.entry.author,
        place=act.member.place,
        at=act.entry.envelope.hlc >> 16,
        readers=tuple(each.grantee for each in act.body.wraps),
    )
    CASES.put(view, row, act.entry.envelope.subject, act.entry.id)


@_transaction(
    "teaching.end",
    TeachingEnd,
    lambda act, view: _about(act, view, act.body.consult),
    concerns=ENDING,
    rules=_ABOUT + ". Any place that treats may write it, and nothing undoes it.",
    traits=(ReadersChange.UNSHARED,),
)
def _end(act: Act[TeachingEnd], view: View) -> None:
    _ENDS.put(view, _EndRow(), act.entry.envelope.subject, act.body.target)


KINDS: Final[tuple[Kind[Any], ...]] = (_consent, _case, _end)
