"""A copy without identifiers, for teaching: by a table of what may stay, not of what must go.

Rule of this file: what the tables do not name does not stay. An element of a resource stays if
its name is in ``KEEP`` of its type (or in ``KEEP_ANY``); inside it, nothing that names somebody
or somewhere (``STRIP``) and no free text stays. References become the new pseudonym or nothing,
dates move by one number of days that is the same for the whole case, so that intervals stay
true, and ages above 89 are not told. Follows the eighteen identifiers of HIPAA's safe harbor
(45 CFR 164.514(b)(2)). Implements ``spec/care.md``,
section 6.

What it cannot promise: that a rare disease in a small village is not recognised. The patient's
consent is asked for that reason too.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import UTC, date, datetime, timedelta
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.functions.desk import Desk
from p2pmed.medical.care.consultations.rules import Question
from p2pmed.medical.patient.attachments import FHIR_TYPE

SHIFT_DAYS_MAX: Final = 365
KEEP_ANY: Final = frozenset({"resourceType", "status", "code", "category", "subject", "patient"})
KEEP: Final[Mapping[str, frozenset[str]]] = {
    "Patient": frozenset({"gender", "birthDate"}),
    "Observation": frozenset(
        {
            *("effectiveDateTime", "effectivePeriod", "valueQuantity", "valueCodeableConcept"),
            *("valueInteger", "valueBoolean", "interpretation", "referenceRange", "component"),
            *("bodySite", "method"),
        }
    ),
    "Condition": frozenset(
        {
            *("clinicalStatus", "verificationStatus", "severity", "bodySite", "stage"),
            *("onsetDateTime", "abatementDateTime", "recordedDate"),
        }
    ),
    "Procedure": frozenset(
        {"performedDateTime", "performedPeriod", "bodySite", "outcome", "reasonCode"}
    ),
    "MedicationRequest": frozenset(
        {"intent", "medicationCodeableConcept", "authoredOn", "dispenseRequest"}
    ),
    "MedicationStatement": frozenset({"medicationCodeableConcept", "effectiveDateTime"}),
    "Immunization": frozenset({"vaccineCode", "occurrenceDateTime", "protocolApplied"}),
    "AllergyIntolerance": frozenset(
        {"clinicalStatus", "verificationStatus", "criticality", "onsetDateTime", "reaction"}
    ),
    "DiagnosticReport": frozenset({"effectiveDateTime", "conclusionCode"}),
    "Encounter": frozenset({"class", "type", "reasonCode", "period"}),
}
"""By type of resource: the elements that stay. A type that is not here does not stay at all."""
STRIP: Final = frozenset(
    {
        *("id", "meta", "text", "contained", "extension", "modifierExtension", "identifier"),
        *("name", "telecom", "address", "photo", "contact", "note", "display", "reference"),
        *("actor", "performer", "recorder", "asserter", "author", "encounter", "location"),
        *("serviceProvider", "device", "lotNumber", "url", "data", "attachment", "comment"),
    }
)
"""Elements that go wherever they stand."""
CODED: Final = frozenset(
    {
        *("resourceType", "status", "system", "code", "version", "unit", "intent", "criticality"),
        *("gender", "comparator", "type", "category", "severity", "doseNumberString"),
    }
)
"""The elements whose texts are codes; any other text stays only if it is a date."""

_PUBLIC: Final = re.compile(
    r"urn:(?:p2pmed|iso|ietf):.*|https?://(?:[\w-]+\.)*(?:loinc\.org|snomed\.info|hl7\.org|who\.int"
    r"|whocc\.no|unitsofmeasure\.org|nih\.gov|nema\.org)(?:/.*)?"
)
"""Code systems that all use. The address of any other may name the hospital."""
_UNIT: Final = re.compile(
    r"(?:(?<![^\W\d])(?:[kdcmµμunpf]?(?:g|l|m|mol|eq|i?u|s|pa|cal|osm|hg)|min|h|d|wk|mo|a|c|f|cel"
    r"|mmhg|bpm|lb|oz|in|x|(?:beat|breath|cell|tablet|capsule|day|week|month|year|hour|minute)s?)"
    r"(?![^\W\d])|[\d /%*^.°×()\[\]²³]){1,24}",
    re.IGNORECASE,
)
"""A unit is free text, and stays only if it is made of these."""
_DATE: Final = re.compile(r"\A(\d{4})-(\d\d)-(\d\d)(T.*)?\Z", re.ASCII)
_PARTIAL: Final = re.compile(r"\A\d{4}(-\d\d)?\Z", re.ASCII)


def deidentified(
    resource: bytes, *, pseudonym: bytes, shift_days: int, oldest_year: int
) -> bytes | None:
    """The copy of one FHIR resource; ``None`` if nothing of its type may stay.

    ``pseudonym`` (16 bytes) is new, and ``shift_days`` the same for all of a case; whoever was
    born before ``oldest_year`` (89 years ago) has no year of birth in it.
    Raises ``InvalidTransaction`` for what is no JSON object.
    """
    try:
        found = msgspec.json.decode(resource)
    except msgspec.DecodeError, UnicodeDecodeError:
        found = None
    if not isinstance(found, dict):
        raise InvalidTransaction("not a FHIR resource")
    keep = KEEP.get(str(found.get("resourceType")))
    if keep is None:
        return None
    copy = {
        name: _cleaned(name, value, pseudonym, shift_days)
        for name, value in found.items()
        if name in keep or name in KEEP_ANY
    }
    born = found.get("birthDate")
    if "birthDate" in copy:
        year = born[:4] if isinstance(born, str) and _DATE.match(born) else ""
        copy["birthDate"] = year if year and int(year) >= oldest_year else None
    return msgspec.json.encode({name: value for name, value in copy.items() if value is not None})


def _cleaned(name: str, value: Any, pseudonym: bytes, shift: int) -> Any:
    if name in ("subject", "patient"):
        return {"reference": f"Patient/{pseudonym.hex()}"}
    match value:
        case dict():
            inner = {
                each: _cleaned(each, below, pseudonym, shift)
                for each, below in value.items()
                if each not in STRIP
            }
            if "system" in inner and not _PUBLIC.fullmatch(str(inner["system"])):
                inner |= dict.fromkeys(("system", "version", "code"))
            if "unit" in inner and not _UNIT.fullmatch(str(inner["unit"])):
                inner["unit"] = None
            return {each: below for each, below in inner.items() if below is not None} or None
        case list():
            items = [_cleaned(name, item, pseudonym, shift) for item in value]
            return [item for item in items if item is not None] or None
        case str():
            return value if name in CODED else _moved(value, shift)
    return value


def _moved(text: str, shift: int) -> str | None:
    """A date, moved by whole days and without its time of day; ``None`` of any other text."""
    match = _DATE.match(text)
    if match is None:
        return text[:4] if _PARTIAL.match(text) else None
    try:
        day = date(int(match[1]), int(match[2]), int(match[3])) + timedelta(days=shift)
    except ValueError, OverflowError:
        return None
    return day.isoformat()


# --- teaching ---------------------------------------------------------------------------------
# The copy of a case for teaching: made by `medical/care/consultations/deidentify.py` alone.

if TYPE_CHECKING:
    pass

OLDEST_YEARS: Final = 89


def without_identifiers(desk: Desk, question: Question) -> bytes:
    """The records of a case as a FHIR Bundle in JSON: words and pictures stay behind.

    The pseudonym is new at each call, and so is the shift of all dates.
    """
    entropy = desk.entropy
    pseudonym = entropy.token(16)
    shift = 1 + int.from_bytes(entropy.token(8), "big") % SHIFT_DAYS_MAX
    since_1970 = timedelta(milliseconds=min(max(desk.now_ms(), 0), 2**47))
    oldest = (datetime(1970, 1, 1, tzinfo=UTC) + since_1970).year - OLDEST_YEARS
    copies = [
        deidentified(each.content, pseudonym=pseudonym, shift_days=-shift, oldest_year=oldest)
        for each in question.attachments
        if each.type == FHIR_TYPE
    ]
    entries = [{"resource": msgspec.Raw(copy)} for copy in copies if copy is not None]
    return msgspec.json.encode({"resourceType": "Bundle", "type": "collection", "entry": entries})
