"""Writes another status into a resource that is given out, and takes it out again. Pure.

A stored resource keeps the status with which it was written, and its end is often another record.
``patient/chart/statuses.py`` decides which status holds.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

import msgspec

from p2pmed.medical.fhir.display.codes import concept_codes
from p2pmed.medical.fhir.json import encode_json, json_objects, parse_json

UNKNOWN: Final = "unknown"
"""Nobody knows whether it goes on. R4 has no such code for an illness, which then has none."""
ASSUMED: Final = (UNKNOWN, "unconfirmed")
"""The statuses of what is only assumed to be over."""
ELEMENTS: Final = ("status", "clinicalStatus", "verificationStatus")
STORED_STATUS: Final = "urn:p2pmed:stored-status"
"""The extension in which an exported resource has those elements as they are stored, as JSON."""
_OPEN: Final[Mapping[str, tuple[str, ...]]] = {
    "AllergyIntolerance": ("", "active"),
    "Appointment": ("booked", "pending", "arrived"),
    "CarePlan": ("active",),
    "Condition": ("", "active", "recurrence", "relapse"),
    "Flag": ("active",),
    "MedicationRequest": ("active", "on-hold"),
    "MedicationStatement": ("active",),
}
"""By type, the statuses which say that something goes on, or is still to come."""
_SYSTEMS: Final = {
    "AllergyIntolerance": ("allergyintolerance-clinical", "allergyintolerance-verification"),
    "Condition": ("condition-clinical", "condition-ver-status"),
}
_TERMINOLOGY: Final = "http://terminology.hl7.org/CodeSystem/"


def may_end(members: Mapping[str, Any]) -> bool:
    """Whether a resource has a status that time or another record can make wrong."""
    kind = str(members.get("resourceType"))
    if kind not in _SYSTEMS:
        return members.get("status") in _OPEN.get(kind, ())
    is_void = {"refuted", "entered-in-error"} & {*concept_codes(members.get("verificationStatus"))}
    return not is_void and next(concept_codes(members.get("clinicalStatus")), "") in _OPEN[kind]


def members_with(members: Mapping[str, Any], kind: str, status: str) -> dict[str, Any]:
    """The members of a resource of the type ``kind``, with ``status`` unless that is empty."""
    if not status or kind not in _SYSTEMS:
        return {**members, "status": status} if status else {**members}
    is_verdict = status in ("refuted", "unconfirmed")
    coding = {"system": _TERMINOLOGY + _SYSTEMS[kind][is_verdict], "code": status}
    found = {**members, ELEMENTS[1 + is_verdict]: {"coding": [coding]}}
    if status in (UNKNOWN, "refuted"):
        found.pop("clinicalStatus", None)
    return found


def with_status(raw: bytes, kind: str, status: str) -> bytes:
    """As ``members_with``; all other elements keep their bytes."""
    return msgspec.json.encode(members_with(_members(raw), kind, status)) if status else raw


def restated(raw: bytes, status: str) -> bytes:
    """As ``with_status``, for a file: it keeps the stored statuses, so an import knows it again."""
    members = parse_json(raw, "resource")
    changed = members_with(members, str(members.get("resourceType")), status)
    extensions = json_objects(members.get("extension"))
    if all(each.get("url") != STORED_STATUS for each in extensions):
        stored = encode_json({name: members[name] for name in ELEMENTS if name in members})
        changed["extension"] = [*extensions, {"url": STORED_STATUS, "valueString": stored.decode()}]
    return encode_json(changed)


def before_restating(members: dict[str, Any]) -> dict[str, Any]:
    """A resource as it was before ``restated``; any other as it is."""
    extensions = json_objects(members.get("extension"))
    note = next((each for each in extensions if each.get("url") == STORED_STATUS), None)
    if note is None:
        return members
    try:
        stored = msgspec.json.decode(str(note.get("valueString")), type=dict[str, Any])
    except msgspec.DecodeError, RecursionError:
        return members
    rest = {name: each for name, each in members.items() if name not in (*ELEMENTS, "extension")}
    others = [each for each in extensions if each is not note]
    rest |= {"extension": others} if others else {}
    return rest | {name: stored[name] for name in ELEMENTS if name in stored}


def as_written(changed: bytes, given: bytes, stored: bytes) -> bytes:
    """A ``changed`` copy of a resource that was ``given`` out, with the ``stored`` statuses again.

    It keeps its own if somebody changed one of them, or said when an illness ended.
    """
    members, shown, before = map(_members, (changed, given, stored))
    is_dated = any(name.startswith("abatement") for name in members.keys() - shown.keys())
    if is_dated or _statuses(members) != _statuses(shown):
        return changed
    rest = {name: each for name, each in members.items() if name not in ELEMENTS}
    return msgspec.json.encode(rest | {name: before[name] for name in ELEMENTS if name in before})


def _statuses(members: Mapping[str, msgspec.Raw]) -> list[Any]:
    return [msgspec.json.decode(members[name]) if name in members else None for name in ELEMENTS]


def _members(raw: bytes) -> dict[str, msgspec.Raw]:
    return msgspec.json.decode(raw, type=dict[str, msgspec.Raw])
