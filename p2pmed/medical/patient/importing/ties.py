"""Stores the medical record numbers that this facility's own systems use for a patient.

It is one sealed row on this device, since a village's registration is not the hospital's to change
and may be closed to it. The journal leads from each number to the patient.
This link is called the patient's "tie".
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.functions.local import put_rows
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.same_person import agreement
from p2pmed.medical.fhir.subject import patient_identifiers
from p2pmed.medical.patient.importing.journal import JOURNAL, ImportJournal, journal_key
from p2pmed.medical.record.access.device_box import open_here, seal_here
from p2pmed.medical.record.names.duplicates import may_be_born_together

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

NUMBERS_MAX: Final = 16
TIE: Final = b"n"
"""Key prefix of a tie's row in the journal."""


def by_number(number: str) -> str:
    """The name by which a journal knows who has ``system|value``."""
    return f"Patient?identifier={number}"


def number_value_key(number: str) -> str:
    """Build the import journal's lookup key for a patient number, ignoring its system."""
    return f"number {number.rpartition('|')[2]}"


def identifier_of(number: str) -> dict[str, Any]:
    """The FHIR Identifier of ``system|value``."""
    system, _, value = number.partition("|")
    return {"system": system, "value": value}


def kept_numbers(node: Records, patient: bytes) -> list[dict[str, Any]]:
    """Read the local patient numbers that are linked to a patient, as FHIR Identifiers."""
    if not (sealed := JOURNAL.get(node.desk.disk, TIE + patient)):
        return []
    return msgspec.json.decode(open_here(node, sealed, patient) or b"[]", type=list[dict[str, Any]])


def tied_numbers(node: Records, patient: bytes) -> list[str]:
    """List the local patient numbers that are linked to a patient, as ``system|value``."""
    return patient_identifiers({"identifier": kept_numbers(node, patient)})


def keep_numbers(node: Records, patient: bytes, person: Mapping[str, Any]) -> None:
    """Add the Identifiers of the FHIR Patient ``person``; durable with the next commit."""
    numbers = _with(kept_numbers(node, patient), json_objects(person.get("identifier")))
    set_numbers(node, patient, numbers[-NUMBERS_MAX:])


def set_numbers(node: Records, patient: bytes, identifiers: Sequence[Mapping[str, Any]]) -> None:
    """Replace the local patient numbers linked to a patient; durable with the next commit."""
    if (known := kept_numbers(node, patient)) == [*identifiers]:
        return
    disk, journal = (
        node.desk.disk,
        ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed)),
    )
    before, now = (
        [
            name(each)
            for each in patient_identifiers({"identifier": some})
            for name in (by_number, number_value_key)
        ]
        for some in (known, [*identifiers])
    )
    put_rows(disk, [*journal.no_longer_leads((e for e in before if e not in now), patient)])
    put_rows(disk, journal.added(journal.leads(now, patient)).items())
    sealed = seal_here(node, msgspec.json.encode(identifiers), patient) if identifiers else None
    JOURNAL.put(disk, TIE + patient, sealed)
    node.views.read_again(patient)


def tied_to(node: Records, journal: ImportJournal, numbers: Iterable[str]) -> list[bytes]:
    """Find the referred patients who have one of these medical record numbers.

    Their referral must still accept results.
    """
    way_back = node.opener.lent_records.way_back
    pairs = ((number, each) for number in numbers for each in journal.referred(by_number(number)))
    tied = (each for number, each in pairs if way_back(each) and number in tied_numbers(node, each))
    return [*dict.fromkeys(tied)]


def may_be_tied(sent: Mapping[str, Any], referred: Mapping[str, Any]) -> bool:
    """Whether two FHIR Patients agree well enough to be linked without manual review.

    Either the name or the birth date may differ.
    If more does, the number may be mistyped.
    """
    return agreement(sent, referred) != "other" and may_be_born_together(sent, referred)


def with_numbers(node: Records, patient: bytes, raw: bytes) -> bytes:
    """Add a patient's linked local numbers to the identifiers of her FHIR Patient."""
    if not (numbers := kept_numbers(node, patient)):
        return raw
    members = msgspec.json.decode(raw, type=dict[str, msgspec.Raw])
    own = msgspec.json.decode(members.get("identifier", b"[]"))
    return msgspec.json.encode({**members, "identifier": _with(own, numbers)})


def _with(numbers: list[Any], more: Any) -> list[Any]:
    known = {(each.get("system"), each.get("value")) for each in numbers}
    return [*numbers, *(e for e in more if (e.get("system"), e.get("value")) not in known)]
