"""Versions of one FHIR resource: which is the newer, and whether it takes itself back.

Rule of this file: pure, and by what the resources say: R4's ``meta.lastUpdated`` and
``meta.versionId``, and the codes *entered-in-error*.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.resources import occurred_day, occurred_ms
from p2pmed.medical.fhir.subject import patient_identifiers

WITHDRAWN: Final = "entered-in-error"
_IS_FINAL: Final = {
    **dict.fromkeys(("registered", "partial", "preliminary"), False),
    **dict.fromkeys(("final", "amended", "corrected", "appended"), True),
}
THINGS: Final = (
    *("code", "vaccineCode", "medicationCodeableConcept", "medicationReference"),
    *("type", "class", "category", "scope"),
)
"""What a resource is about besides its patient; the first that is there counts."""


def order(one: bytes, other: bytes) -> int:
    """1 if ``one`` is newer than ``other`` by their own word, -1 if older, 0 if they do not say.

    A preliminary result is older than a final one, whenever a server stored it.
    """
    both = [msgspec.json.decode(raw) for raw in (one, other)]
    final = [_IS_FINAL.get(str(each.get("docStatus", each.get("status")))) for each in both]
    if set(final) == {True, False}:
        return 1 if final[0] else -1
    first, second = map(_meta, both)
    times = [_updated(meta) for meta in (first, second)]
    if None not in times and times[0] != times[1]:
        return 1 if times > times[::-1] else -1
    numbers = [str(meta.get("versionId", "")) for meta in (first, second)]
    if all(number.isdecimal() and number.isascii() for number in numbers):
        return (int(numbers[0]) > int(numbers[1])) - (int(numbers[0]) < int(numbers[1]))
    return 0


def is_withdrawn(resource: bytes) -> bool:
    """Whether a resource says that it was entered in error."""
    members = msgspec.json.decode(resource)
    status = members.get("verificationStatus")
    codings = status.get("coding") if isinstance(status, dict) else None
    codes = [coding.get("code") for coding in codings or () if isinstance(coding, dict)]
    return WITHDRAWN in (members.get("status"), *codes)


def is_partial(resource: bytes) -> bool:
    """Whether a server left elements out (the tag SUBSETTED): R4 has such a one replace nothing."""
    tags = _meta(msgspec.json.decode(resource)).get("tag")
    tags = tags if isinstance(tags, list) else []
    return any(isinstance(tag, dict) and tag.get("code") == "SUBSETTED" for tag in tags)


def speak_of_one(one: bytes, other: bytes) -> bool:
    """Whether two resources of one type and id may be versions of one, though it is not known that
    they are from one server: they are about the same thing on the same day. Patients are if one has
    all numbers of the other: another hospital gives a number of its own.
    """
    first, second = msgspec.json.decode(one), msgspec.json.decode(other)
    if first.get("resourceType") == "Patient":
        numbers, others = set(patient_identifiers(first)), set(patient_identifiers(second))
        return numbers <= others or others <= numbers
    things = [_thing(members) for members in (first, second)]
    days = [occurred_day(members) for members in (first, second)]
    return (None in things or things[0] == things[1]) and ("" in days or days[0] == days[1])


def _thing(members: Mapping[str, Any]) -> Any:
    return next((members[name] for name in THINGS if name in members), None)


def _meta(members: Mapping[str, Any]) -> Mapping[str, Any]:
    meta = members.get("meta")
    return meta if isinstance(meta, dict) else {}


def _updated(meta: Mapping[str, Any]) -> int | None:
    try:
        return occurred_ms(str(meta.get("lastUpdated", "")), "meta.lastUpdated")
    except InvalidTransaction:
        return None
