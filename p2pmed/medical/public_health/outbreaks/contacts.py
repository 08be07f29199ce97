"""Contacts and their days of follow-up, as sealed records of the contact's own. Pure.

So a timeline shows them, and an erasure takes them. None names the case.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from enum import StrEnum
from typing import Final

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.medical.fhir.common_elements import resource_codes, resource_time
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import belongs_in_summary
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.oversight.reports import ordinal
from p2pmed.medical.public_health.outbreaks import reported_cases
from p2pmed.medical.public_health.outbreaks.rules import Threshold
from p2pmed.medical.public_health.outbreaks.signals import date_of
from p2pmed.medical.record.typed.fields import fhir_json, patient_reference
from p2pmed.sentences import say, say_as

SYSTEM: Final = "urn:p2pmed:outbreak"
_LISTED: Final = "outbreak-contact"
_FOLLOWED: Final = "outbreak-follow-up"


class Exposure(StrEnum):
    """How a contact was exposed."""

    HOUSEHOLD = "household"
    CARE = "care"
    FLUIDS = "fluids"
    FUNERAL = "funeral"


class FollowUp(StrEnum):
    """How a contact was found on one day."""

    WELL = "well"
    ILL = "ill"
    ABSENT = "absent"


def listed(patient: bytes, row: Threshold, case: bytes, exposure: Exposure, day: int) -> bytes:
    """That somebody was last exposed to a case on a day."""
    name = f"{row.illness}:{case.hex()}:{day + row.follow}"
    text = say("Contact: {0}", say_as("illness", row.label))
    return _observation(patient, _LISTED, text, name, say_as("choice", str(exposure)), day)


def followed(patient: bytes, seen: FollowUp, day: int) -> bytes:
    """One day of a follow-up."""
    text = say("Follow-up of a contact")
    return _observation(patient, _FOLLOWED, text, str(day), say_as("choice", str(seen)), day)


def _observation(patient: bytes, code: str, text: str, name: str, value: str, day: int) -> bytes:
    return fhir_json(
        resourceType="Observation",
        identifier=[{"system": SYSTEM, "value": name}],
        status="final",
        code={"coding": [{"system": SYSTEM, "code": code}], "text": text},
        subject=patient_reference(patient),
        effectiveDateTime=date_of(day).isoformat(),
        valueString=value,
    )


def state_of(days: Mapping[int, str], until: int, today: int) -> str:
    """A follow-up is complete only if the contact was seen well on its last day or later."""
    last = days[max(found)] if (found := [e for e in days if days[e] != FollowUp.ABSENT]) else ""
    if last == FollowUp.ILL:
        return "ill"
    if last and max(found) >= until:
        return "completed"
    return "lost" if today > until else "seen" if today in found else "due"


def _rows(record: OpenedRecord) -> Iterator[Row]:
    yield from reported_cases.view_rows(record)
    if record.type != "Observation" or SYSTEM.encode() not in record.raw:
        return
    members = parse_json(record.raw, "record")
    day = ordinal(resource_time(members)) - DAY_ZERO.toordinal()
    codes, value = set(resource_codes(members)), text_or_empty(members.get("valueString"))
    if day < 0 or not belongs_in_summary(members):
        return
    if _FOLLOWED in codes:
        yield "outbreak_day", day, value, record.written_ms
    for each in json_objects(members.get("identifier")) if _LISTED in codes else ():
        illness, case, until = text_or_empty(each.get("value")).split(":")
        yield "outbreak_contact", illness, bytes.fromhex(case), value, day, int(until)


CONTACTS: Final = View(
    name="outbreaks",
    version=2,
    tables={
        "outbreak_contact": "illness TEXT, source BLOB, exposure TEXT, day INT, ends INT",
        "outbreak_day": "day INT, seen TEXT, written_ms INT",
        **reported_cases.TABLES,
    },
    record=_rows,
    ours_only=True,
)
