"""Patients and their records, as a program sees them: plain in, sealed on the disk.

Keys and bodies are opened by ``medical/record/access/opening.py``, the one gateway; who may read is
changed by ``medical/patient/consent/access.py``. Nothing here is written in the clear; what is read
is given to the caller and not kept.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any, Unpack

from p2pmed.errors import DecodeError, Denied, InvalidTransaction, LocalProtocolError
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.json import canonical_json
from p2pmed.medical.fhir.resources import Resource, read_resource
from p2pmed.medical.patient.importing.adding import add_bundle
from p2pmed.medical.patient.importing.subjects import Sure, check_days, check_record
from p2pmed.medical.patient.timelines.timeline import TimelineItem
from p2pmed.medical.practice import as_registered
from p2pmed.medical.record.access.patient_keys import Custody
from p2pmed.medical.record.consent import Grant, Purpose, readers
from p2pmed.medical.record.drafts import part_drafts, record_drafts
from p2pmed.medical.record.keyring import Category, KeyRing
from p2pmed.medical.record.patients import (
    PATIENTS,
    REGISTRATION_PURPOSE,
    PatientRegister,
    PatientRow,
    patient_row,
)
from p2pmed.medical.record.person import Correction
from p2pmed.medical.record.records import (
    OpenedBody,
    Place,
    RecordDraft,
    record_row,
    seal_record,
)
from p2pmed.medical.record.retracting import amendment, retraction
from p2pmed.medical.record.scopes import seal_told
from p2pmed.medical.record.typed_fields import check_patient
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.aio.receipts import Receipt
    from p2pmed.medical.ports import Clinic
    from p2pmed.medical.record.typed import Clinical, Demographics

__all__ = ["Patients", "TimelineItem"]


class Patients:
    """``node.patients``."""

    def __init__(self, node: Clinic) -> None:
        self._node = node

    # --- writing ----------------------------------------------------------------------------

    async def register(
        self,
        demographics: Demographics | bytes,
        *,
        catchment: str = "",
        readers: Iterable[bytes] = (),
        **sure: Unpack[Sure],
    ) -> tuple[bytes, Receipt]:
        """Register a patient; the pseudonym (16 bytes) and the receipt.

        ``demographics`` is a typed ``Demographics`` (its ``patient`` is the new pseudonym, 16
        random bytes: ``new_pseudonym``) or the bytes of a FHIR Patient. ``readers`` are X25519
        keys of others who shall read from the start. A birth date that lies ahead is refused,
        unless ``clock_behind`` says that the machine's clock is wrong.
        """
        resource = _resource(demographics)
        check_days(self._node, resource, sure)
        if resource.type != "Patient":
            raise InvalidTransaction(f"a patient is registered by a Patient, not a {resource.type}")
        pseudonym = getattr(demographics, "patient", None) or self.new_pseudonym()
        drafts = self.registration(resource, pseudonym, catchment=catchment, readers=readers)
        receipts = await self._node.submit_drafts(drafts)
        return pseudonym, receipts[-1]

    def new_pseudonym(self) -> bytes:
        """16 random bytes for a patient to be registered."""
        return self._node.desk.entropy.token(16)

    def new_ring(self, pseudonym: bytes) -> KeyRing:
        """New keys of a patient to be registered. Raises ``Locked``."""
        vault = self._node.sessions.vault
        return KeyRing.generate(pseudonym, self._node.desk.entropy, keeper=vault)

    def registration(
        self,
        resource: Resource,
        pseudonym: bytes,
        *,
        catchment: str = "",
        readers: Iterable[bytes] = (),
        ring: KeyRing | None = None,
        custody: Custody | None = None,
        before: int = 0,
    ) -> list[Draft]:
        """The drafts that register a patient under a new pseudonym; the registration comes last.

        ``ring`` are the patient's new keys, if the caller needs them at once; ``custody`` the
        patient's own key (without it, this device alone holds it until a card is made);
        ``before`` says how many drafts come first in the same submission.
        """
        entropy, network = self._node.desk.entropy, self._node.network
        resource = as_registered(resource, practice=self._node.is_practice)
        consent = self._node.consent
        ring = ring or self.new_ring(pseudonym)
        if custody is None:
            # The device, not its facility: staff that leave must not hold patients' own keys.
            own = self._node.keys.box_public
            custody = Custody.alone(pseudonym, own, network, entropy)
        scopes = consent.first_scopes(readers)
        wraps = tuple(
            ring.only(scopes.get(key, tuple(Category))).wrap(
                key, network=network, purpose=REGISTRATION_PURPOSE
            )
            for key in (custody.secrets.patient_key, *scopes)
        )
        told = seal_told(
            scopes,
            key=ring.current(Category.CONSENT),
            network=network,
            patient=pseudonym,
            entropy=entropy,
        )
        sealed = seal_record(resource, ring=ring, place=self.place(pseudonym), entropy=entropy)
        drafts = part_drafts(sealed, pseudonym, ())
        patient_key, holding = custody.secrets.patient_key, custody.holding

        def body(ids: Sequence[bytes]) -> PatientRegister:
            return PatientRegister(
                catchment=catchment,
                patient_key=patient_key,
                wraps=wraps,
                sealed=sealed.added(ids[before : before + len(sealed.parts)]).sealed,
                told=told,
                holding=holding,
            )

        return [*drafts, Draft(body=body, subject=pseudonym)]

    async def add(
        self,
        record: Clinical | bytes,
        *,
        patient: bytes | None = None,
        category: Category | None = None,
        **sure: Unpack[Sure],
    ) -> Receipt:
        """Add a record: a typed one (which names its patient), or FHIR bytes with ``patient``.

        ``category`` says under whose keys it is kept, and so who may read it; without it the
        resource is judged by what it says. A Patient says who that is, so it corrects what is
        known: ``correct``. What says that it is about somebody else is refused, unless
        ``same_person`` says that a person compared the two; what has happened on a day to come,
        unless ``clock_behind`` says that the machine's clock is wrong. Of a Bundle each resource
        becomes a record, and the last one's receipt is returned: ``add_bundle``. Where the patient
        was sent to this place, and gave it no keys, it goes back with the referral
        (``node.referrals``). Raises ``InvalidTransaction`` (the field is named) or ``Denied``.
        """
        subject: bytes = getattr(record, "patient", b"") if patient is None else patient
        check_patient(subject, "patient")
        resource = _resource(record)
        if resource.type == "Bundle":
            added = await self.add_bundle(resource.raw, patient=subject, category=category, **sure)
            return added[-1]
        await check_record(self._node, subject, resource, sure)
        if resource.type == "Patient":
            return await self.correct(subject, resource.raw, **sure)
        if category is not None:
            resource = replace(resource, category=category)
        try:
            drafts = self.addition(resource, subject)
        except Denied:
            referrals = self._node.opener.lent_records.received(subject)
            if category is not None or len(referrals) != 1:
                raise
            return await self._node.referrals.return_result(referrals[0], resource.raw, **sure)
        return (await self._node.submit_drafts(drafts))[-1]

    async def add_bundle(
        self,
        raw: bytes,
        *,
        patient: bytes,
        category: Category | None = None,
        **sure: Unpack[Sure],
    ) -> list[Receipt]:
        """Add each resource of a FHIR Bundle as a record of its own, as ``add`` would; their
        receipts, in order. An export puts the file together again.
        """
        return await add_bundle(self._node, raw, patient, category=category, sure=sure)

    async def correct(
        self,
        patient: bytes,
        change: Correction | Demographics | bytes,
        *,
        reason: str = "corrected",
        **sure: Unpack[Sure],
    ) -> Receipt:
        """Correct a patient's details; lists, search, duplicates and summaries follow at once.

        ``change`` is a ``Correction``, which leaves all else as it is, or a whole new Patient:
        ``Demographics`` or FHIR bytes. What was known before stays in the record, marked
        superseded; ``retract`` takes the correction back. Raises ``InvalidTransaction`` (the field
        is named), ``Denied`` if who the patient is is closed here, and ``LocalProtocolError`` if
        nothing would change or the mesh's rules are older than corrections.
        """
        people = self._node.people
        known = await people.known(patient)
        if patient_row(self._node.state(), patient) is None:
            raise LocalProtocolError(
                "this patient is not registered", hint="node.patients.register(...) does that"
            )
        if known is None:
            raise Denied(
                "who this patient is is closed to this device", hint="ask the patient for a grant"
            )
        raw = change.applied(known) if isinstance(change, Correction) else _resource(change).raw
        if canonical_json(raw) == canonical_json(known):
            raise LocalProtocolError("nothing would change: that is what is known already")
        if not people.can_be_corrected():
            raise LocalProtocolError(
                "the mesh goes by older rules, which do not know corrections of a patient yet",
                hint="update the program of every seat: `p2pmed mesh status` shows which lack it",
            )
        receipt = await self.amend(people.newest(patient), raw, reason=reason, **sure)
        await self._node.search.follow()
        return receipt

    def addition(self, resource: Resource, patient: bytes) -> list[Draft]:
        """The drafts that add one resource to a patient's record."""
        return record_drafts(self._seal(resource, patient), patient, self.refs(patient))

    async def amend(
        self,
        target: bytes,
        record: Clinical | bytes,
        *,
        reason: str,
        answers: bytes = b"",
        **sure: Unpack[Sure],
    ) -> Receipt:
        """Replace the record ``target`` (its transaction id) with a new version.

        ``answers`` is the dispute that it settles; ``same_person`` and ``clock_behind`` as in
        ``add``.
        """
        patient, resource = self._subject_of(target), _resource(record)
        await check_record(self._node, patient, resource, sure, amends=True)
        drafts = amendment(self._node, target, resource, patient, reason=reason, answers=answers)
        return (await self._node.submit_drafts(drafts))[-1]

    async def retract(self, target: bytes, *, reason: str, answers: bytes = b"") -> Receipt:
        """Mark the record ``target`` as entered in error; it stays in the timeline.

        ``answers`` is the dispute that it settles.
        """
        patient = self._subject_of(target)
        draft = retraction(self._node, target, patient, reason=reason, answers=answers)
        return (await self._node.submit_drafts([draft]))[-1]

    async def grant(self, patient: bytes, reader: bytes, **terms: Any) -> Receipt:
        """Let the holder of the X25519 key ``reader`` read: ``node.consent.grant``."""
        return await self._node.consent.grant(patient, reader, **terms)

    async def revoke(self, patient: bytes, grant: bytes) -> Receipt:
        """End a grant, with new keys for all other readers: ``node.consent.revoke``."""
        return await self._node.consent.revoke(patient, grant)

    def _seal(self, resource: Resource, patient: bytes) -> RecordDraft:
        return seal_record(
            resource,
            ring=self.ring(patient),
            place=self.place(patient),
            entropy=self._node.desk.entropy,
        )

    def place(self, patient: bytes, author: bytes | None = None) -> Place:
        """The context to which the encryption of a record about ``patient`` is bound, for this
        device or ``author``.
        """
        return self._node.opener.place(patient, author)

    def refs(self, patient: bytes) -> tuple[bytes, ...]:
        """The ids that a new transaction about a patient must refer to: the registration, if
        another device made it.
        """
        found = self.refs_so_far(patient)
        return self._refs(patient_row(self._node.state(), patient)) if found is None else found

    def refs_so_far(self, patient: bytes) -> tuple[bytes, ...] | None:
        """``refs`` by the state as it was last worked out, where a registration stays; ``None`` if
        it is not there.
        """
        row = patient_row(self._node.desk.so_far, patient)
        return None if row is None else self._refs(row)

    def _refs(self, row: PatientRow | None) -> tuple[bytes, ...]:
        return () if row is None or row.author == self._node.key else (row.entry,)

    def category_of(self, entry: Entry | None) -> Category | None:
        """The privacy category of a record; ``None`` if it is not here or not readable."""
        if entry is None:
            return None
        try:
            ring = self._node.opener.ring(entry.envelope.subject)
        except Denied:
            return None
        return self._node.opener.category_of(entry, ring)

    def _subject_of(self, record: bytes) -> bytes:
        row = record_row(self._node.state(), record)
        if row is not None:
            return row.subject
        entry = self._node.find(record)
        if entry is None or not self._node.people.is_about(entry):
            raise LocalProtocolError("no such record is known here")
        return entry.envelope.subject

    # --- reading ----------------------------------------------------------------------------

    def known(self) -> list[bytes]:
        """Pseudonyms of all patients registered, final or provisional."""
        return [pseudonym for pseudonym, _ in PATIENTS.scan(self._node.state())]

    def is_known(self, patient: bytes) -> bool:
        """Whether this pseudonym is registered, final or provisional."""
        return patient_row(self._node.state(), patient) is not None

    def readers(self, patient: bytes) -> list[Grant]:
        """The grants that are valid now for a patient's record."""
        return readers(self._node.state(), patient)

    def ring(self, patient: bytes) -> KeyRing:
        """The patient's keys that this device may use now. Raises ``Denied`` if there is none."""
        return self._node.opener.ring(patient)

    def entries(self, patient: bytes) -> list[Entry]:
        """Everything written about a patient that is here, by hybrid logical clock."""
        found = self._node.desk.logs.about(patient)
        return sorted(found, key=lambda entry: (entry.envelope.hlc, entry.id))

    async def timeline(self, patient: bytes, *, as_of_ms: int | None = None) -> list[TimelineItem]:
        """The patient's records in causal order, opened where this device may, and marked.

        What an import notes beside the records (types with a slash) is left out; those of
        linked pseudonyms too, as ``node.timelines.of`` can add.
        """
        return await self._node.timelines.of(patient, as_of_ms=as_of_ms)

    async def opened(
        self, entry: Entry | None, *, purpose: Purpose = Purpose.TREATMENT
    ) -> tuple[str, bytes, int | None] | None:
        """Write the audit entry for a record, then decrypt it as ``open`` does; ``None`` for
        ``None``.
        """
        if entry is None:
            return None
        async with self._node.reads.announced([entry], purpose=purpose):
            return self.open(entry)

    def open(self, entry: Entry) -> tuple[str, bytes, int | None] | None:
        """Type, bytes and time of a sealed record; ``None`` if this device cannot read it.

        Within ``node.reads.announced`` only; ``opened`` does both.
        """
        try:
            opened = self._node.opener.read(entry)
        except (Denied, DecodeError, LocalProtocolError):
            return None
        return (opened.type, opened.resource, opened.occurred_ms) if opened else None

    def read(self, entry: Entry) -> OpenedBody | None:
        """Decrypt a record, as ``Opener.read`` does; ``None`` if the transaction is no record."""
        return self._node.opener.read(entry)

    def forget_keys(self) -> None:
        """Drop all decrypted keys from memory, when the session ends."""
        self._node.opener.forget()


def _resource(record: Any) -> Resource:
    if isinstance(record, bytes):
        return read_resource(record)
    if not hasattr(record, "to_fhir"):
        raise InvalidTransaction(
            f"expected FHIR JSON as bytes, or a typed Encounter, say: not a {type(record).__name__}"
        )
    return read_resource(record.to_fhir())
