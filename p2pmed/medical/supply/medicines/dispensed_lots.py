"""What the record of a hand-over says of its lots and its bill. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.engine import Entropy
from p2pmed.medical.catalogue.medicines import codes_of_system
from p2pmed.medical.earlier.stored_english import value_in_stored_text
from p2pmed.medical.fhir.display.codes import concept_sentence, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.record.access.recall_contacts import LOT, MEDICINE
from p2pmed.values import Redacted

GTIN_SYSTEM: Final = "https://www.gs1.org/gtin"
BILL: Final = "urn:p2pmed:bill"
"""The system of the secret name by which receipts refer to a hand-over without a visit.

Records from before version 0.8 have none. They were paid at the counter, and make no debt.
"""
BILL_BYTES: Final = 16
DONATED: Final = "urn:p2pmed:donated"
"""The system of the number of units that came from donated lots."""


class DispensedLot(Redacted):
    """A lot of which a patient got something."""

    code: str
    """The giver's code of the medicine, or a GTIN; empty if it had neither."""
    name: str
    lot: str
    is_pack: bool


def new_bill(entropy: Entropy, encounter: Mapping[str, Any] | None) -> bytes:
    """Draw the name of a hand-over's bill; empty if it is on the bill of an ``encounter``."""
    return b"" if encounter else entropy.token(BILL_BYTES)


def bill_json(name: bytes) -> list[dict[str, str]]:
    """The FHIR identifier of a bill's name; none for an empty name."""
    return [{"system": BILL, "value": name.hex()}] if name else []


def bill_name(members: Mapping[str, Any]) -> str:
    """Read the name of a hand-over's bill; empty if it has none."""
    return next(_numbers(members, BILL), "")


def donated_json(units: int) -> list[dict[str, str]]:
    """The FHIR identifier that says how many units were donated; none for 0."""
    return [{"system": DONATED, "value": str(units)}] if units else []


def donated_in(members: Mapping[str, Any]) -> int:
    """Read how many of a hand-over's units were donated."""
    return next((int(each[:9]) for each in _numbers(members, DONATED) if each.isdecimal()), 0)


def lots_in(members: Mapping[str, Any]) -> list[DispensedLot]:
    """List the lots that a FHIR MedicationDispense handed over, loose or in packs."""
    if (members.get("resourceType"), members.get("status")) != ("MedicationDispense", "completed"):
        return []
    concept = members.get("medicationCodeableConcept")
    words, gtins = concept_sentence(concept), [*codes_of_system(concept, GTIN_SYSTEM)]
    code = (*codes_of_system(concept, MEDICINE), *gtins, "")[0]
    lots = [*_numbers(members, LOT)]
    if gtins and not lots:  # a pack's record has its lot in the medicine's text
        lots = [value_in_stored_text(words, "given", "lot")]
    name = value_in_stored_text(words, "given", "drug") or concept_text(concept) if lots else ""
    return [DispensedLot(code, str(name), lot, bool(gtins)) for lot in lots if lot]


def _numbers(members: Mapping[str, Any], system: str) -> Iterator[str]:
    numbers = json_objects(members.get("identifier"))
    return (text_or_empty(each.get("value")) for each in numbers if each.get("system") == system)
