"""What people do with patients and their records: at the desk, and after a visit.

``node.patients``. Answers hold what this device's keys open: they are for the requester, and for
nobody's log.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator, Mapping
from typing import Annotated, Final, TypeAlias, Unpack

from p2pmed.aio.receipts import Receipt
from p2pmed.errors import ConfigError
from p2pmed.medical.asked import (
    Card,
    CategoryName,
    Patient,
    PatientRecord,
    ReaderKey,
    ReasonCode,
    Resource,
)
from p2pmed.medical.care.referrals.rules import ResultReturn
from p2pmed.medical.clinic_time import today
from p2pmed.medical.fhir.display.stored import describe_person, is_directory
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.function import Says, act
from p2pmed.medical.patient.disputes.service import DisputeId
from p2pmed.medical.patient.importing.subjects import Sure
from p2pmed.medical.patient.registration import words
from p2pmed.medical.patient.registration.answers import (
    Added,
    Alike,
    Amended,
    Corrected,
    PatientRow,
    Registered,
)
from p2pmed.medical.patient.registration.answers import Patients as Found
from p2pmed.medical.patient.registration.records import Patients
from p2pmed.medical.patient.registration.typed_person import Typed, correction, demographics
from p2pmed.medical.patient.search import PersonFound, alike
from p2pmed.medical.record.access.patient_keys import at_hand
from p2pmed.medical.record.access.people import Life, entries_in
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.records import own_versions, record_row
from p2pmed.medical.record.retracting import retraction
from p2pmed.medical.record.timeline import rivals_of
from p2pmed.medical.record.typed import Demographics
from p2pmed.values import replace

AT_ONCE: Final = 64
"""Names opened before other tasks get their turn."""

PatientFile: TypeAlias = Annotated[
    bytes | None, Resource, Says(help="a FHIR Patient as JSON, or what follows")
]
ClockBehind: TypeAlias = Annotated[
    bool, Says(help="the date is right, and this machine's clock is wrong")
]
Compared: TypeAlias = Annotated[
    bool, Says(help="compared with those who are alike here: this is somebody else")
]
Settled: TypeAlias = Annotated[DisputeId, Says(help="first digits of the dispute it settles")]


class Reception(Patients):
    """``node.patients``: register patients, correct their details, add and read records."""

    # --- who somebody is --------------------------------------------------------------------

    @act(
        name="register",
        example="--family Wang --given Mei --birth-date 1985-03-12 --gender female",
        words=words.registered,
    )
    async def receive(
        self,
        fhir: PatientFile = None,
        *,
        catchment: Annotated[
            str, Says(help="whose patient, such as county/village", limit=256)
        ] = "",
        readers: Annotated[
            tuple[ReaderKey, ...], Says(help="a device that may read", items=16)
        ] = (),
        another_person: Compared = False,
        clock_behind: ClockBehind = False,
        **typed: Unpack[Typed],
    ) -> Registered:
        """Register a patient.

        The answer names those here who may be the same person (``alike``), unless
        ``another_person`` says that somebody compared them.
        """
        who = self.typed(fhir, typed, clock_behind=clock_behind)
        known = await self.namesakes(who, another_person=another_person)
        patient, receipt = await self.register(
            who, catchment=catchment, readers=readers, clock_behind=clock_behind
        )
        return Registered(
            receipt=receipt,
            patient=patient,
            birth_date="" if isinstance(who, bytes) else who.birth_date,
            recoverable=self._node.sessions.recoverable,
            alike=known,
        )

    @act(name="alike", words=alike, typed=False)
    async def compare(
        self,
        fhir: PatientFile = None,
        *,
        clock_behind: ClockBehind = False,
        **typed: Unpack[Typed],
    ) -> Alike:
        """Who is here already and may be the person who is to be registered."""
        who = self.typed(fhir, typed, clock_behind=clock_behind)
        return Alike(await self.namesakes(who, another_person=False))

    async def namesakes(
        self, who: Demographics | bytes, *, another_person: bool
    ) -> tuple[PersonFound, ...]:
        """Registered people who may be ``who``; none if somebody has compared them already."""
        return () if another_person else await self._node.search.alike(who)

    def typed(
        self, fhir: bytes | None, typed: Typed, *, clock_behind: bool
    ) -> Demographics | bytes:
        """Who is to be registered: a FHIR Patient, or what was typed. Raises ``ConfigError``."""
        if fhir is not None:
            return fhir
        days = self._node.desk.days
        return demographics(typed, self.new_pseudonym(), days, ahead=clock_behind)

    @act(
        name="correct",
        example="3f2a --family Zhang --birth-date 1985-03-12",
        words=words.corrected,
    )
    async def put_right(
        self,
        patient: Patient,
        fhir: PatientFile = None,
        *,
        renamed: Annotated[
            bool, Says(help="the name before was right until now: keep it as a former one")
        ] = False,
        clock_behind: ClockBehind = False,
        **typed: Unpack[Typed],
    ) -> Corrected:
        """Put right who a patient is."""
        days = self._node.desk.days
        change = fhir or correction(typed, days, ahead=clock_behind, renamed=renamed)
        reason = "renamed" if renamed else "corrected"
        receipt = await self.correct(patient, change, reason=reason, clock_behind=clock_behind)
        known = await self._node.people.known(patient) or b"{}"
        who = describe_person(known, today(self._node).isoformat())
        return Corrected(receipt=receipt, patient=patient, **who)

    @act(name="list", words=words.listed)
    async def everybody(self) -> Found:
        """Patients known here.

        Who they are is told of those whom this device may read.
        """
        self._node.sessions.must_be_open()  # a locked device reads nobody, and says why
        rows: list[PatientRow] = []
        known = self.known()
        for at in range(0, len(known), AT_ONCE):
            lives = self._node.people.lives(known[at : at + AT_ONCE])
            async with self._node.reads.announced(entries_in(lives)):
                rows += self._rows(lives)
            await asyncio.sleep(0)
        return Found(tuple(self._deaths_told(rows)))

    @act(name="who", typed=False)
    async def who(
        self, patients: Annotated[tuple[Patient, ...], Says(help="digits of each", items=64)]
    ) -> Found:
        """Who some patients are: those whom a name fits, to choose from."""
        lives = self._node.people.lives(patients)
        async with self._node.reads.searched(entries_in(lives)):
            return Found(tuple(self._rows(lives)))

    def _rows(self, lives: Mapping[bytes, Life]) -> Iterator[PatientRow]:
        state, now = self._node.state(), today(self._node).isoformat()
        for patient, life in lives.items():
            registered = patient_row(state, patient)
            known = self._node.people.read(life)
            if known and is_directory(known):
                continue
            yield PatientRow(
                patient=patient,
                readable=known is not None,
                catchment=registered.catchment if registered else "",
                **describe_person(known or b"{}", now),
            )

    def _deaths_told(self, rows: Iterable[PatientRow]) -> Iterable[PatientRow]:
        """The same, where a death in one stands in other registrations of the person too."""
        by_patient = {row.patient: row for row in rows}
        for row in [row for row in by_patient.values() if row.died]:
            for other in self._node.linking.person(row.patient):
                if other in by_patient and not by_patient[other].died:
                    by_patient[other] = replace(by_patient[other], died=row.died)
        return by_patient.values()

    # --- what is written --------------------------------------------------------------------

    @act(name="add", example="3f2a visit.json", words=words.added)
    async def write(
        self,
        patient: Patient,
        fhir: Annotated[bytes, Resource, Says(help="a FHIR resource as JSON")],
        *,
        category: Annotated[
            CategoryName | None,
            Says(help="who may read it goes by this; else by what the file says"),
        ] = None,
        card: Card | None = None,
        **sure: Unpack[Sure],
    ) -> Added:
        """Add one FHIR resource.

        Of a Bundle each resource becomes a record. With the patient's card, where this device was
        given no keys.
        """
        if card is not None and card.patient != patient:
            raise ConfigError("that card is another patient's", hint="see `p2pmed card scan`")
        with at_hand(self._node, patient, card):
            if read_resource(fhir).type == "Bundle":
                receipts = await self.add_bundle(fhir, patient=patient, category=category, **sure)
            else:
                receipts = [await self.add(fhir, patient=patient, category=category, **sure)]
            kept = dict.fromkeys(self.category_of(receipt.entry) for receipt in receipts)
        body = self._node.body(receipts[-1].entry)
        return Added(
            receipt=receipts[-1],
            category=", ".join(each for each in kept if each) or None,
            records=tuple(receipt.id for receipt in receipts),
            referral=body.referral if isinstance(body, ResultReturn) else b"",
        )

    @act(name="amend", example="3f2a 77c0 visit.json --reason typing-error", words=words.amended)
    async def replace(
        self,
        patient: Patient,
        record: PatientRecord,
        fhir: Annotated[bytes, Resource, Says(help="the FHIR resource as JSON")],
        *,
        reason: ReasonCode,
        dispute: Settled = b"",
        **sure: Unpack[Sure],
    ) -> Amended:
        """Put a new version in a record's place."""
        earlier = rivals_of(self._node.state(), record)
        receipt = await self.amend(record, fhir, reason=reason, answers=dispute, **sure)
        is_person = self._node.people.is_about(receipt.entry)  # corrections of a person add up
        return Amended(receipt=receipt, rivals=() if is_person else tuple(earlier))

    @act(name="retract", example="3f2a 77c0 --reason wrong-patient", does="Withdraw")
    async def take_back(
        self,
        patient: Patient,
        record: PatientRecord,
        *,
        reason: ReasonCode,
        dispute: Settled = b"",
    ) -> Receipt:
        """Withdraw a record that should not have been written.

        It stays, marked, and so do its versions, except amendments that others made independently.
        A correction of the patient's own data is taken back alone.
        """
        return await self.take_back_all(patient, [record], reason=reason, dispute=dispute)

    async def take_back_all(
        self, patient: bytes, records: Iterable[bytes], *, reason: str, dispute: bytes = b""
    ) -> Receipt:
        """As ``take_back``, for one or more records in one submission."""
        state = self._node.state()
        said: list[tuple[bytes, str]] = []
        for record in records:
            entry, versions = self._node.find(record), [record]
            if entry is not None and not self._node.people.is_about(entry):
                versions = own_versions(state, record)
            standing = [
                each for each in versions if (row := record_row(state, each)) and not row.retracted
            ]
            said += [(each, reason) for each in standing or [record]]
            if withdrawal := await self._node.certificates.withdrawal(record):
                said.append((record, withdrawal))  # whoever is shown the paper is told
        drafts = [
            retraction(self._node, each, patient, reason=why, answers=dispute)
            for each, why in dict.fromkeys(said)
        ]
        receipts = await self._node.submit_drafts(drafts)  # all or none
        refused = (receipt for receipt in receipts if not receipt.verdict.applied)
        return next(refused, receipts[-1])
