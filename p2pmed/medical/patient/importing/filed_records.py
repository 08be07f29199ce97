"""Tracks the FHIR records matched by patient number, so they can move if it is reassigned.

A resource that names its patient by this network's id is not noted: its sender chose the patient.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from hashlib import blake2b
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.medical.fhir.json import encode_json, json_members_of
from p2pmed.medical.fhir.references import read_search
from p2pmed.medical.fhir.subject import patient_identifiers, subjects_of
from p2pmed.medical.patient.importing.journal import JOURNAL, SHORT, ImportJournalRow
from p2pmed.medical.patient.importing.mentions import own_name
from p2pmed.medical.patient.importing.ties import identifier_of
from p2pmed.medical.record.access.device_box import open_here, seal_here
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

FILED: Final = b"u"
"""Key prefix of these notes in the journal."""
_DETAILS: Final = ("identifier", "name", "birthDate", "gender")


class FiledRecord(Redacted, kw_only=True):
    """An imported record that was matched by patient number, with the sender's ids for it."""

    first: bytes
    """The transaction of its first version."""
    type: str
    id: str = ""
    url: str = ""
    """Its address, or its ``fullUrl`` in a transaction."""
    is_imported: bool = False
    person: bytes
    """The FHIR Patient whom the sender named; without numbers if she is known by an address.

    It is empty once a person has said that the record stays.
    """
    names: tuple[str, ...] = ()
    """The journal's other names for that Patient."""


def sent_person(patient: Mapping[str, Any], pseudonym: bytes) -> bytes:
    """Reduce an incoming FHIR Patient to its identifying details.

    The result is empty if she has no patient number, or has this network's id.
    """
    if patient.get("id") == pseudonym.hex() or not patient_identifiers(patient):
        return b""
    return encode_json(
        {"resourceType": "Patient"} | {e: patient[e] for e in _DETAILS if e in patient}
    )


def numbered_person(numbers: Iterable[str]) -> bytes:
    """Build a FHIR Patient that contains only identifiers, each given as ``system|value``."""
    return encode_json({"resourceType": "Patient", "identifier": [*map(identifier_of, numbers)]})


def subject_numbers(raw: bytes) -> list[str]:
    """List the medical record numbers by which a FHIR resource's subject identifies its patient.

    There are none if it uses this network's id.
    """
    for named in subjects_of(json_members_of(raw))[:1]:
        if not own_name(named.reference):
            search = read_search(named.reference)
            return [*filter(None, (named.number, search[1] if search else ""))]
    return []


def filed_rows(node: Records, filed: Iterable[tuple[bytes, FiledRecord]]) -> list[ImportJournalRow]:
    """Build the import journal's rows that mark new records as matched by patient number.

    Each record is given with its patient.
    """
    by_patient: dict[bytes, list[FiledRecord]] = {}
    for patient, record in filed:
        by_patient.setdefault(patient, []).append(record)
    return [
        JOURNAL.row(
            FILED + patient + blake2b(b"".join(e.first for e in some), digest_size=SHORT).digest(),
            seal_here(node, msgspec.msgpack.encode(some), patient),
        )
        for patient, some in by_patient.items()
    ]


def filed_records(node: Records, patient: bytes) -> list[FiledRecord]:
    """List a patient's records that were matched by patient number, withdrawn ones included."""
    rows = JOURNAL.rows(node.desk.disk, FILED + patient)
    opened = filter(None, (open_here(node, sealed, patient) for _, sealed in rows))
    every = (e for raw in opened for e in msgspec.msgpack.decode(raw, type=list[FiledRecord]))
    return [*{each.first: each for each in every}.values()]
