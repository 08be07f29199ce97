"""Patients as a ledger knows them: a pseudonym, who registered it, and who holds keys.

Rule of this file: a patient is a random pseudonym, the transaction's subject; names live in
sealed demographics only. Implements
``spec/records.md``, clauses 13 to 15.

``patient.register`` is mergeable: it counts as soon as it is stored. Whoever writes about a
patient whom another device registered names the registration among its ``refs``, so that every
order that holds both puts it first.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import duplicate_fault
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind, RecordOpening, Refusal
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.execution import is_vouched, vouch
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.keys.key_custody import Holding
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.scopes import Told
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.medical.record.traits import MedicalTrait, SealedFor
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, OptionalId, Text, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

WRAPS_MAX: Final = 32
"""Readers named by one transaction; a village clinic has fewer staff."""
REGISTRATION_PURPOSE: Final = "register"
"""What the first wraps are bound to; a grant is bound to its own purpose."""


class PatientRegister(Wire):
    """``patient.register``: a new pseudonym (the subject), its keys and sealed demographics."""

    catchment: Text
    """Code of the place whose patient this is; empty if none."""
    patient_key: Bytes32
    """X25519 public key of the patient's card."""
    wraps: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(max_length=WRAPS_MAX)]
    """The first epoch's keys, to the patient and to those present."""
    sealed: SealedContent
    """Demographics: a FHIR Patient."""
    told: Told
    """Which categories went to whom, sealed under the first consent key; or empty."""
    holding: Holding
    """The private half of the patient's key: its vault and its custodians."""

    @property
    def fault(self) -> str:
        """Check the fields against each other: the invalid one and why, or empty."""
        if not self.sealed.whole:
            return "sealed: neither inline nor in parts"
        if self.holding.generation or not self.holding.sound:
            return "holding: not that of a first key"
        return readers_fault(self.wraps)


class PatientRow(Wire):
    """State of a patient: the pseudonym's row."""

    author: Bytes32
    entry: EntryId
    """The registration."""
    patient_key: Bytes32
    catchment: Text


class GrantRow(Wire):
    """State of one grant: the row of the pseudonym and the grant's id."""

    grantee: Bytes16
    grantee_key: OptionalId
    """X25519 public key; empty for a reader named in the registration only."""
    purpose: Text
    epoch: NonNegativeInt
    """The newest epoch whose keys were handed over."""
    since: TimeMs
    until: TimeMs
    """0: open."""
    author: Bytes32
    entry: Bytes32
    """The transaction that made the grant."""
    revoked: bool = False
    under: OptionalId = b""
    """The delegation by which its author gave it, or empty."""
    proven: bool = False
    """Signed with the patient's card, or by a delegate; else on the author's word alone."""


class SourcesRow(Wire):
    """What a grant came from, and ends with."""

    sources: tuple[bytes, ...]
    """Ids of the patient's grants (32 bytes) and cards (16), and outside sources (32); none if the
    patient's own clinic gave it."""


class PatientKeyRow(Wire):
    """State of one generation of a patient's key: pseudonym, generation and entry."""

    patient_key: Bytes32
    sign_key: Bytes32
    author: Bytes32
    entry: EntryId
    released: bool
    """Made by custodians, of whom enough agreed; it outranks one made with a card."""


class ClinicMadeRow(Wire):
    """That a clinic made a generation of a patient's key while she had no card."""


PATIENT_TABLE: Final = Table("patient", PatientRow, b"pt")
"""Key: pseudonym (16)."""
GRANT_TABLE: Final = Table("grant", GrantRow, b"gr")
"""Key: pseudonym (16) + grant (32)."""
SOURCES: Final = Table("grant_sources", SourcesRow, b"gS")
"""Key: pseudonym (16) + grant or referral (32). Those of editions before 8 have no row."""
PATIENT_KEYS: Final = Table("patient_key", PatientKeyRow, b"pk")
"""Key: pseudonym (16) + generation (1) + entry (32)."""
CLINIC_MADE: Final = Table("clinic_made_key", ClinicMadeRow, b"pC")
"""Key: pseudonym (16) + a ``patient.custody`` (32)."""


def patient_row(view: Readable, patient: bytes) -> PatientRow | None:
    """The registered patient, or ``None``."""
    return PATIENT_TABLE.get(view, patient)


def patient_keys(view: Readable, patient: bytes) -> list[PatientKeyRow]:
    """Every generation of a patient's key, the current one last.

    Of two of one generation, what custodians released outranks what a card made, then the
    smaller id: alike in every order. A key that came with a first card outranks all that a clinic
    made without one, since that may not have heard of the card.
    """
    rows = [(name[0], row) for name, row in PATIENT_KEYS.scan(view, patient)]
    # Descending ids first: the sort below is stable.
    rows.sort(key=lambda found: found[1].entry, reverse=True)
    rows.sort(key=lambda found: (found[0], found[1].released))
    if rows[2:] and (made := dict(CLINIC_MADE.scan(view, patient))):
        rows.sort(key=lambda found: found[0] > 0 and found[1].entry not in made)
    return [row for _, row in rows]


def key_made_by(view: Readable, patient: bytes, entry: bytes) -> tuple[int, PatientKeyRow] | None:
    """The generation of the patient's key that the transaction ``entry`` made, or ``None``."""
    for name, row in PATIENT_KEYS.scan(view, patient):
        if row.entry == entry:
            return name[0], row
    return None


def key_fault(
    act: Act[Any], view: Readable, custody: bytes
) -> tuple[int, PatientKeyRow] | Rejection:
    """The generation of the key that ``custody`` made, which every order puts before ``act``."""
    entry = act.entry
    found = key_made_by(view, entry.envelope.subject, custody)
    if found is None:
        return Rejection.CUSTODY_UNKNOWN
    comes_first = found[1].author == entry.author or custody in entry.envelope.refs
    return found if comes_first else Rejection.REFERENCE_MISSING


def registration_grant(registration: bytes, grantee: bytes) -> bytes:
    """The id (32 bytes) of the grant that a registration's wrap to ``grantee`` is."""
    return labelled_digest("p2pmed reader", registration + grantee)


def check_about_patient(act: Act[Any], view: Readable) -> Rejection | None:
    """The rule of everything written about a patient: a registered one, whose registration
    comes first in every order.
    """
    patient = act.entry.envelope.subject
    if not patient:
        return Rejection.MALFORMED
    row = patient_row(view, patient)
    if row is None:
        return Rejection.PATIENT_UNKNOWN
    if row.author != act.entry.author and row.entry not in act.entry.envelope.refs:
        return Rejection.REFERENCE_MISSING
    return None


def readers_fault(wraps: tuple[WrappedKeys, ...]) -> str:
    """``Wire.fault`` of ``wraps`` that name a reader twice."""
    return duplicate_fault("wraps", (wrapped.grantee for wrapped in wraps))


def duplicate_reader_fault(wraps: tuple[WrappedKeys, ...]) -> Rejection | None:
    """A reader named twice is a mistake: which of the two would count?"""
    return Rejection.MALFORMED if readers_fault(wraps) else None


def _check_register(act: Act[PatientRegister], view: View) -> Rejection | Refusal | None:
    patient = act.entry.envelope.subject
    if not patient or act.body.fault:
        return Rejection.MALFORMED
    row = patient_row(view, patient)
    if row is not None and not is_vouched(view, row.entry):
        return Refusal(reason=Rejection.PATIENT_EXISTS, other=row.entry)
    return None


def granted(state: Readable, first: bytes, at_ms: int | None) -> Iterator[RecordOpening]:
    """To whom grants opened the records of patients that begin with ``first``."""
    from p2pmed.medical.record.consent import active_grants
    from p2pmed.medical.record.keys.lost_keys import lost_keys
    from p2pmed.medical.record.links import is_visit

    # A visitor's own clinic reads the visit, and writes under her card: the county answers for it.
    may_answer = len(first) == 16 and not is_visit(state, first)
    whole = len(first) == 16 and at_ms is not None
    # A place goes on getting a lost device's patients: its successor may have the recovery words.
    keys = lost_keys(state).dead if whole else frozenset()
    holding = (
        {e.id for e in active_grants(state, first, at_ms, inherited=keys)} if whole else frozenset()
    )
    for rest, row in GRANT_TABLE.scan(state, first):
        key = first + rest
        yield RecordOpening(key[:16], row.author, row.grantee, key[16:] in holding, may_answer)


def _drop_stand_in(view: View, patient: bytes) -> None:
    """Remove the rows of a ``patient.visitor`` (``visitors.py``)."""
    keys = list(PATIENT_KEYS.scan(view, patient))
    for row in filter(None, (patient_row(view, patient), *(row for _, row in keys))):
        vouch(view, row.entry, holds=False)
    for name, _ in keys:
        PATIENT_KEYS.delete(view, patient, name)


@transaction(
    "patient.register",
    PatientRegister,
    _check_register,
    concerns=Concerns(opens=granted),
    ordered=False,
    title="registration of a patient",
    traits=(SealedFor.RECORD, EffectOnReads.ADDS, MedicalTrait.COMPARED_APART),
)
def _register(act: Act[PatientRegister], view: View) -> None:
    """Refused if the pseudonym is registered already."""
    patient, entry, body = act.entry.envelope.subject, act.entry, act.body
    if patient_row(view, patient) is not None:  # it stood in for this one; never before edition 8
        _drop_stand_in(view, patient)
    row = PatientRow(
        author=entry.author,
        entry=entry.id,
        patient_key=body.patient_key,
        catchment=body.catchment,
    )
    PATIENT_TABLE.put(view, row, patient)
    key = PatientKeyRow(
        patient_key=body.patient_key,
        sign_key=body.holding.sign_key,
        author=entry.author,
        entry=entry.id,
        released=False,
    )
    PATIENT_KEYS.put(view, key, patient, bytes([0]), entry.id)
    own = public_key_id(body.patient_key)
    for wrapped in body.wraps:
        if wrapped.grantee == own:
            continue  # the patient's own keys are nobody's to revoke
        grant = GrantRow(
            grantee=wrapped.grantee,
            grantee_key=b"",
            purpose=REGISTRATION_PURPOSE,
            epoch=0,
            since=0,
            until=0,
            author=entry.author,
            entry=entry.id,
        )
        GRANT_TABLE.put(view, grant, patient, registration_grant(entry.id, wrapped.grantee))


KINDS: Final[tuple[Kind[Any], ...]] = (_register,)
