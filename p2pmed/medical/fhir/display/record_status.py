"""How a record stands: what its statuses and other modifier elements say, in words.

Rule of this file: FHIR R4 marks elements that may turn a resource's meaning round as modifiers;
each has words here, and a code that nobody foresaw is shown as it is written rather than left out.
Only what says "this is as it reads" has none: a final result, an active drug, a confirmed
diagnosis. ``belongs_in_summary`` says which records a summary lists.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import concept_codes, concept_text
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.whole_reports import UNREAD_FIELDS, is_earlier

STATUSES: Final = (
    *("status", "docStatus", "lifecycleStatus", "verificationStatus", "clinicalStatus"),
)
AS_IT_READS: Final = frozenset(
    {
        *("accepted", "active", "available", "completed", "confirmed", "current", "final"),
        *("finished", "fulfilled", "issued", "balanced", "billed", "success", "complete"),
    }
)
"""Statuses that change nothing of what a record says."""
STATUS_TEXTS: Final = {
    "differential": "differential diagnosis",
    "entered-in-error": "entered in error",
    "health-unknown": "health not known",
    "noshow": "did not come",
    "onhold": "on hold",
    "registered": "no result yet",
    "remission": "in remission",
    "unknown": "status unknown",
}
"""Codes that their own letters say badly."""
COMPLETED: Final = {
    "CarePlan": "completed",
    "DeviceRequest": "completed",
    "DeviceUseStatement": "no longer used",
    "Goal": "completed",
    "MedicationAdministration": "given",
    "MedicationDispense": "handed out",
    "MedicationRequest": "completed",
    "MedicationStatement": "completed",
    "NutritionOrder": "completed",
    "ServiceRequest": "completed",
}
"""Types of which something that is completed no longer goes on, or was done once."""
NONE_DISPENSED: Final = "from the supply at home"
NOT_CONFIRMED: Final = "not confirmed"
"""Of a number that is *preliminary*: somebody was asked to look at it again. A preliminary report
is confirmed, and more of it will follow.
"""
ORDERED: Final = frozenset(
    {"order", "original-order", "reflex-order", "filler-order", "instance-order"}
)
INTENTS: Final = {"plan": "planned, not ordered", "proposal": "proposed, not ordered"}
REPORTED: Final = "reported, not ordered there"
"""What people take by their own word is a plan too (US Core, MedicationRequest.intent)."""
CHANGED: Final = "an extension changes its meaning: read the whole record"
UNREAD: Final = "sent with details that no check can read"
EARLIER: Final = "earlier, not repeated"

NOT_SO: Final = frozenset({"entered-in-error", "not-done", "refuted"})
"""It never was."""
NOT_TAKEN: Final = frozenset(
    {"cancelled", "declined", "draft", "not-taken", "rejected", "revoked", "stopped"}
)
"""Of a drug, a plan or a test: it does not go on, or never began."""
_NOT_LISTED: Final = NOT_SO | NOT_TAKEN
MAY_STOP: Final = frozenset({"MedicationAdministration", "Procedure"})
"""Types of which a part was done before it was stopped."""
OVER: Final = frozenset(
    {
        *("inactive", "remission", "resolved", "stopped"),
        *("intended", "on-hold", "planned", "proposed"),
    }
)
"""Statuses of what does not hold today."""


def status_marks(members: Mapping[str, Any]) -> Iterator[str]:
    """What a reader must know before believing a resource, the gravest first."""
    kind = str(members.get("resourceType"))
    if members.get("doNotPerform") is True:
        yield "not to be given" if kind == "MedicationRequest" else "not to be done"
    yield from _extension_marks(members)
    for name in STATUSES:
        if (value := members.get(name)) is None:
            continue
        code = _code(value)
        if (kind, code) == ("MedicationDispense", "completed") and is_empty(members):
            yield NONE_DISPENSED
        elif code and (code not in AS_IT_READS or (code == "completed" and kind in COMPLETED)):
            yield status_text(kind, code)
        elif not code and isinstance(value, dict):
            yield concept_text(value) or "status unknown"
    intent = members.get("intent")
    if isinstance(intent, str) and intent not in ORDERED and (kind, intent) != ("CarePlan", "plan"):
        yield REPORTED if _is_reported(members) else INTENTS.get(intent, intent)
    if members.get("isSubpotent") is True:
        yield "dose too weak to count"
    if members.get("active") is False and kind != "Patient":
        yield "inactive"
    if members.get("actuality") == "potential":
        yield "did not happen, but could have"


def _extension_marks(members: Mapping[str, Any]) -> Iterator[str]:
    if _is_extended(members) or members.get("implicitRules"):
        urls = {str(each.get("url")) for each in json_objects(members.get("modifierExtension"))}
        yield UNREAD if urls == {UNREAD_FIELDS} else CHANGED
    if "extension" in members and is_earlier(members):
        yield EARLIER


def is_empty(members: Mapping[str, Any]) -> bool:
    """Whether a MedicationDispense has quantity 0, and so only records a change of treatment."""
    return any(str(each.get("value")) == "0" for each in json_objects([members.get("quantity")]))


def status_text(kind: str, value: Any) -> str:
    """A status of a resource of this ``kind`` in words."""
    code = _code(value)
    if code == "completed" and kind in COMPLETED:
        return COMPLETED[kind]
    if (kind, code) == ("Observation", "preliminary"):
        return NOT_CONFIRMED
    return STATUS_TEXTS.get(code, code.replace("-", " "))


def belongs_in_summary(members: Mapping[str, Any]) -> bool:
    """Whether a summary lists a resource: not what was never so, nor what was given up.

    An order *not* to give a drug is listed, with its mark: leaving it out could harm.
    """
    for name in STATUSES:
        if name not in members or (code := _code(members[name])) not in _NOT_LISTED:
            continue
        if code != "stopped" or str(members.get("resourceType")) not in MAY_STOP:
            return False
    return True


def is_only_planned(members: Mapping[str, Any]) -> bool:
    """Whether a drug is planned or proposed, and nobody takes it yet."""
    return members.get("intent") in tuple(INTENTS) and not _is_reported(members)


def _is_reported(members: Mapping[str, Any]) -> bool:
    return members.get("reportedBoolean") is True or "reportedReference" in members


def is_about_other_person(members: Mapping[str, Any]) -> bool:
    """Whether an Observation in the patient's record was made of another: a baby, a donor."""
    return members.get("resourceType") == "Observation" and bool(members.get("focus"))


def has_ended(members: Mapping[str, Any]) -> bool:
    """Whether an illness says when it ended, or that it did."""
    ends = (value for name, value in members.items() if name.startswith("abatement"))
    return any(value is not False for value in ends)


def is_no_longer_current(members: Mapping[str, Any]) -> bool:
    """Whether a resource speaks of what does not hold today: where room is short, it yields."""
    codes = _statuses(members)
    if "clinicalStatus" not in members and has_ended(members):
        return True
    return bool(codes & OVER) or (
        "completed" in codes and str(members.get("resourceType")) in COMPLETED
    )


def _statuses(members: Mapping[str, Any]) -> set[str]:
    return {code for name in STATUSES if name in members and (code := _code(members[name]))}


def _code(value: Any) -> str:
    """The status that a code or a CodeableConcept says."""
    if isinstance(value, str):
        return value
    return next(concept_codes(value), "")


def _is_extended(value: Any) -> bool:
    """Whether a modifier extension stands anywhere but in other resources that it carries."""
    waiting = [value]
    for each in waiting:  # it grows meanwhile
        if type(each) is str:  # most are
            continue
        if isinstance(each, dict):
            if each.get("modifierExtension"):
                return True
            waiting += (each | {"contained": ""} if "contained" in each else each).values()
        elif isinstance(each, list):
            waiting += each
    return False
