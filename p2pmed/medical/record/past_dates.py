"""Dates in a FHIR resource of what has happened: none of them lies ahead.

Rule of this file: pure. What is planned may lie ahead (an appointment, an operation that is being
prepared, a policy); a visit, a result, a vaccination and a birth may not. A date that is a slip of
the pen (2027 for 2026) would stand as the newest for a year, and hide what comes after it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from datetime import date
from typing import Any, Final

import msgspec

from p2pmed.errors import Invalid
from p2pmed.functions.calendars import CLOCK_HINT, asked_about
from p2pmed.medical.fhir.common_elements import resource_codes, resource_status
from p2pmed.medical.fhir.json import decode_json_as, parse_json
from p2pmed.medical.fhir.resources import occurred_ms
from p2pmed.sentences import say

_EFFECTIVE: Final = ("effectiveDateTime", "effectiveInstant", "effectivePeriod.start", "issued")
HAPPENED: Final = {
    "AllergyIntolerance": ("onsetDateTime", "lastOccurrence", "recordedDate"),
    "Composition": ("date",),
    "Condition": ("onsetDateTime", "onsetPeriod.start", "recordedDate"),
    "DiagnosticReport": _EFFECTIVE,
    "DocumentReference": ("date",),
    "Encounter": ("period.start",),
    "ImagingStudy": ("started",),
    "Immunization": ("occurrenceDateTime", "recorded"),
    "MedicationAdministration": ("effectiveDateTime", "effectivePeriod.start"),
    "MedicationDispense": ("whenPrepared", "whenHandedOver"),
    "MedicationRequest": ("authoredOn",),
    "MedicationStatement": ("effectiveDateTime", "effectivePeriod.start", "dateAsserted"),
    "Observation": _EFFECTIVE,
    "Patient": ("birthDate", "deceasedDateTime"),
    "Procedure": ("performedDateTime", "performedPeriod.start"),
    "ServiceRequest": ("authoredOn",),
    "Specimen": ("collection.collectedDateTime", "receivedTime"),
}
"""By type: where FHIR R4 says when something was, and not when it shall be."""
PLANS: Final = frozenset({"entered-in-error", "intended", "not-done", "planned", "preparation"})
"""States in which the same members say when it shall be, or say nothing that counts."""
AFTER_BIRTH: Final = frozenset(
    {"Encounter", "Immunization", "MedicationAdministration", "MedicationDispense"}
)
"""Types that cannot be about an unborn child, as a hospital's scan or diagnosis can."""
LAST_PERIOD: Final = "8665-2"
"""LOINC: the value of such an Observation is a past day too."""
SKEW_MS: Final = 3_600_000
"""Of two machines' clocks: a laboratory's may be ahead."""
_DATING: Final = (
    *("resourceType", "status"),
    *dict.fromkeys(name.partition(".")[0] for names in HAPPENED.values() for name in names),
)
"""The members that say whether a resource has happened."""


def dates_in(raw: bytes, path: str = "") -> list[tuple[str, str]]:
    """The path and the text of each date at which a resource says that something happened."""
    found = _said(parse_json(raw, path or "document"))
    return [(".".join(filter(None, (path, name))), text) for name, text in found]


def doubt_of(
    dates: Iterable[tuple[str, str]], *, today: date, now_ms: int, skew_ms: int = SKEW_MS
) -> Invalid | None:
    """The error for the first date that lies ahead, or further back than anybody lives.

    ``today`` is the clinic's, at ``now_ms``.
    """
    for what, text in dates:
        question = asked_about(text, today, what)
        if "T" in text:
            # The day is that of the place where it was written, which may be ahead of this one.
            there = date.fromisoformat(text[:10])
            if occurred_ms(text, what) <= now_ms + skew_ms:
                question = asked_about(text, max(today, there), what)
            elif there == today:
                question = Invalid(
                    say("{0}: {1} o'clock is in the future", what, text[11:16]), hint=CLOCK_HINT
                )
        if question is not None:
            return question
    return None


def before_birth(dates: Iterable[tuple[str, str]], born: str) -> Invalid | None:
    """The error for the first date before ``born``; of a year or a month, only that is compared."""
    for what, text in dates:
        if text[: len(born)] < born[: len(text)]:
            why = say("{0}: {1} is before the birth", what, text[:10])
            return Invalid(why, hint="compare the two dates")
    return None


def has_happened(raw: bytes) -> bool:
    """Whether the resource says when something was, rather than when it shall be."""
    members = decode_json_as(raw, dict[str, msgspec.Raw], "document")  # a long one is only skimmed
    read = {name: parse_json(bytes(members[name]), name) for name in _DATING if name in members}
    return any(True for _ in _said(read))


def _said(members: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    if resource_status(members) in PLANS:
        return
    for name in HAPPENED.get(str(members.get("resourceType")), ()):
        outer, _, inner = name.partition(".")
        value = members.get(outer)
        if inner:
            value = value.get(inner) if isinstance(value, dict) else None
        if type(value) is str:
            yield name, value
    if type(day := members.get("valueDateTime")) is str and LAST_PERIOD in resource_codes(members):
        yield "valueDateTime", day
