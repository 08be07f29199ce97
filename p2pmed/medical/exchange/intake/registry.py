"""Find, register and update the facility's own patients from incoming HL7 v2 messages."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Any

from p2pmed.functions.local import put_rows
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.exchange.fhir_files import Importer
from p2pmed.medical.exchange.hl7 import Part
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.fhir.subject import patient_identifiers
from p2pmed.medical.patient.importing import (
    ImportAnswers,
    ImportJournal,
    Memory,
    Persons,
    by_details,
    by_number,
    check_days,
    journal_key,
    number_value_key,
)

if TYPE_CHECKING:
    from p2pmed.medical.exchange.intake.context import IntakeContext

Members = Mapping[str, Any]


class OwnPatients:
    """Finds and registers local patients for one import, and caches their decrypted details."""

    def __init__(self, node: IntakeContext, memory: Memory) -> None:
        self._node, self.memory = node, memory
        self.journal = ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed))
        self._persons = Persons(node, self.journal, ImportAnswers(), memory)
        self._details: dict[bytes, Members | None] = {}
        self._importers: dict[bool, Importer] = {}

    def importer(self, *, is_own: bool) -> Importer:
        """Return the cached FHIR importer for either in-house or external senders."""
        if is_own not in self._importers:
            answers = ImportAnswers(own=is_own)
            self._importers[is_own] = Importer(self._node, lambda _: None, answers, self.memory)
        return self._importers[is_own]

    async def numbered(self, numbers: Sequence[str]) -> list[bytes]:
        """Find patients by patient number, including those that staff have only just registered."""
        if not numbers:
            return []
        await self._node.catch_up()
        self._persons.look_again()
        return await self._persons.numbered(numbers)

    def owners(self, numbers: Sequence[str]) -> list[bytes]:
        """Look up patients by medical record number in the import index, which may lag behind.

        It does not wait for new records.
        """
        return [each for number in numbers for each in self.journal.referred(by_number(number))]

    async def details(self, patient: bytes) -> Members | None:
        """Return a patient's FHIR Patient, or ``None`` if this device cannot decrypt it."""
        if patient not in self._details:
            self._details[patient] = await self._persons.known(patient)
        return self._details[patient]

    def confirmed(self, person: Members) -> list[bytes]:
        """List the local patients that a user confirmed as matching an incoming FHIR Patient."""
        former = (
            self.importer(is_own=e).name_of(encode_json(person)) for e in (True, False)
        )  # 0.5.0's
        return [
            each for name in (_person_text(person), *former) for each in self.journal.referred(name)
        ]

    def confirm(self, person: Members, patient: bytes) -> None:
        """Record a user's confirmation that an incoming FHIR Patient matches a local patient."""
        rows = self.journal.added(self.journal.leads([_person_text(person)], patient))
        put_rows(self._node.desk.disk, rows.items())

    def ruled_out(self, numbers: Iterable[str]) -> set[bytes]:
        """Find the referred patients whom a user rejected as matches for these patient numbers."""
        return {each for number in numbers for each in self.journal.referred(f"not {number}")}

    def rule_out(self, numbers: Sequence[str], patients: Iterable[bytes]) -> None:
        """Record a user's decision that these medical record numbers are not these patients'."""
        denials = [f"not {each}" for each in numbers]
        rows = [row for each in patients for row in self.journal.leads(denials, each)]
        put_rows(self._node.desk.disk, self.journal.added(rows).items())

    def note_details(self, person: Members, patient: bytes) -> None:
        """Index a patient by the demographics in an incoming HL7 message.

        A later erasure of the patient finds them by this index.
        """
        names = [e for e in by_details(person) if patient not in self.journal.referred(e)]
        put_rows(
            self._node.desk.disk, self.journal.added(self.journal.leads(names, patient)).items()
        )

    async def register(self, person: Members, stamp: str, *names: str) -> bytes:
        """Register a new patient from a message's FHIR Patient, and return her id.

        ``stamp`` is the message's time, and ``names`` are further lookup keys for her.
        """
        node, journal = self._node, self.journal
        resource, patient = read_resource(encode_json(person)), node.patients.new_pseudonym()
        await check_days(node, resource, {})
        resource, notes = await node.patients._secret_details.split(resource, patient)
        leads = [
            *names,
            *(
                name(e)
                for e in patient_identifiers(person)
                for name in (by_number, number_value_key)
            ),
        ]
        rows = [*journal.added(journal.leads(leads, patient)).items(), self._stamp(patient, stamp)]
        ring = node.patients._new_ring(patient)
        drafts = node.patients._registration(resource, patient, ring=ring)
        noted = node.patients._secret_details.first_notes(patient, notes, ring, before=len(drafts))
        await node.submit_drafts([*drafts, *noted], local=lambda _: rows)
        self._details[patient] = person
        return patient

    def _stamp(self, patient: bytes, stamp: str) -> tuple[bytes, bytes]:
        """The row that says that a message registered the patient, and when one last changed it."""
        moment = datetime.fromisoformat(stamp).timestamp() if stamp else 0
        return self.journal.sent_row(patient, b"details"), max(int(moment), 0).to_bytes(8)

    async def update(self, part: Part, patient: bytes) -> None:
        """Update the demographics of a patient registered by HL7, unless the message is older."""
        node, (row, stamp) = self._node, self._stamp(patient, part.stamp)
        if not (before := self.journal.sent(row)) or stamp < before:
            return
        with reads_to("select"):
            raw = await node.people.known(patient)
        known, person = parse_json(raw or b"{}", "Patient"), part.person()
        numbers = [e for e in known.get("identifier", ()) if e not in person.get("identifier", ())]
        if "deceasedDateTime" in person or "deceasedBoolean" in person:
            known.pop(
                "deceasedBoolean" if "deceasedDateTime" in person else "deceasedDateTime", None
            )
        new = {name: each for name, each in (known | person).items() if name not in part.cleared}
        new |= {"identifier": [*person.get("identifier", ()), *numbers]} if numbers else {}
        if raw and new != parse_json(raw, "Patient"):
            with reads_to("select"):
                await node.patients._secret_details.correct(
                    patient, encode_json(new), reason="imported"
                )
            self._details.pop(patient, None)
        put_rows(node.desk.disk, [(row, stamp)])


def _person_text(person: Members) -> str:
    said = [person.get(each) for each in ("identifier", "name", "birthDate", "gender")]
    return f"told {encode_json(said).decode()}"
