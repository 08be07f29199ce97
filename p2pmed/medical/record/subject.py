"""Whom a FHIR resource says it is about, held against the patient to whose record it is to go.

Rule of this file: pure. It looks for what speaks *against* the patient and proves no identity: a
resource that names nobody, or only by another program's number, has nothing against anybody.
A shared number of one system settles it, for names are written in many ways. What is found is
told by its place in the resource, never by its contents: an error's text may end in a log.
"""

from __future__ import annotations

import re
from collections.abc import Container, Mapping
from typing import Any, Final

from p2pmed.medical.fhir.json import json_objects, parse_json
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.fhir.same_person import is_relative
from p2pmed.medical.fhir.subject import is_number, subjects_of
from p2pmed.medical.fhir.types import PATIENT_FIELDS
from p2pmed.medical.record.names.name_spelling import Name, are_one_name, identifier, name_words
from p2pmed.values import Redacted, replace

NO_NAMES: Final = frozenset({"he", "patient", "she", "subject", "the", "unknown"})
"""What is written where a name would stand."""
PATIENT: Final = "Patient"


class Subject(Redacted, kw_only=True):
    """Whom a resource is about, in its own words."""

    path: str
    """Where it says so, such as ``subject``; empty for a Patient, which is its own subject."""
    type: str
    """``Patient``, or what else it is about, such as ``Device``."""
    reference: str = ""
    """As written; empty for a resource within this one."""
    person: Mapping[str, Any]
    """What it says of the person, as members of a FHIR Patient."""
    day: str = ""
    """When what it says was; a FHIR date, or empty."""


def subject_of(raw: bytes) -> Subject | None:
    """Whom the resource ``raw`` is about; ``None`` if it does not say.

    Raises ``InvalidTransaction`` if it is not JSON.
    """
    members = parse_json(raw, "document")
    if members.get("resourceType") == PATIENT:
        return Subject(path="", type=PATIENT, person=members)
    for field in PATIENT_FIELDS:
        named = members.get(field)
        for index, one in enumerate(named if isinstance(named, list) else [named]):
            if isinstance(one, dict):
                path = f"{field}[{index}]" if isinstance(named, list) else field
                found = _named(one, path, json_objects(members.get("contained")))
                return replace(found, day=occurred_day(members))
    return None


def _named(reference: Mapping[str, Any], path: str, contained: list[dict[str, Any]]) -> Subject:
    """A FHIR Reference: its address, its number and its words, and what it leads to inside."""
    address = _text(reference.get("reference"))
    person: dict[str, Any] = {}
    kind = _text(reference.get("type"))
    if address.startswith("#"):
        inside = next((one for one in contained if one.get("id") == address[1:]), {})
        kind = _text(inside.get("resourceType")) or kind
        person, address = dict(inside), ""
    elif reported := re.match(r"(?:.*/)?([A-Z][A-Za-z]+)[/?]", address):
        kind = reported[1]
    words = {"text": _text(reference.get("display"))}
    person["name"] = [*json_objects(person.get("name")), *([words] if words["text"] else [])]
    person["identifier"] = [
        *json_objects(person.get("identifier")),
        *json_objects([reference.get("identifier")]),
    ]
    return Subject(path=path, type=kind or PATIENT, reference=address, person=person)


def differences(subject: Subject, patient: bytes) -> tuple[str, ...]:
    """What ``subject`` says that the FHIR Patient ``patient`` does not: places in the resource.

    Empty if nothing speaks against their being one person.
    """
    ours, theirs = parse_json(patient, PATIENT), subject.person
    texts = [_text(name.get("text")) for name in json_objects(theirs.get("name"))]
    if any(is_relative(text, ours, subject.day) for text in texts):
        return (".".join(filter(None, (subject.path, "name"))),)  # by the mother's number, perhaps
    numbers, others = _numbers(ours), _numbers(theirs)
    if any(_shared(one, other) for one in numbers for other in others):
        return ()
    found = []
    systems = {system for system, _ in numbers if system}
    if any(system in systems for system, _ in others):
        found.append("identifier")
    names, called = _names(ours), _names(theirs)
    if names and called and not any(are_one_name(one, other) for one in names for other in called):
        found.append("name")
    born, birth = _text(ours.get("birthDate")), _text(theirs.get("birthDate"))
    if born and birth and not (born.startswith(birth) or birth.startswith(born)):
        found.append("birthDate")
    if {ours.get("gender"), theirs.get("gender")} == {"male", "female"}:
        found.append("gender")
    if not subject.path and len(found) < 2:
        return ()  # a Patient that puts one thing right
    return tuple(".".join(filter(None, (subject.path, name))) for name in found)


def led_to(members: Mapping[str, Any], patient: str, known: Container[str] = ()) -> dict[str, Any]:
    """The resource ``members`` with its reference to the patient leading to ``patient``.

    For a document of one patient, whose record it is from: a reference of another program's, or
    to another document, leads nowhere there. What leads to one of ``known``, to something within
    the resource, or to several people stays as it was written.
    """
    made = dict(members)
    named = subjects_of(members)
    if len(named) != 1 or named[0].type not in ("", PATIENT):
        return made
    if not named[0].reference or named[0].reference[0] == "#" or named[0].reference in known:
        return made
    place: Any = made
    for step in re.findall(r"\w+", named[0].path):
        key = int(step) if isinstance(place, list) else step
        place[key] = place[key].copy()
        place = place[key]
    place["reference"] = patient
    return made


def _shared(one: tuple[str, str], other: tuple[str, str]) -> bool:
    """One number; where one of the two does not say whose it is, it may still be."""
    return one[1] == other[1] and (one[0] == other[0] or not (one[0] and other[0]))


def _numbers(person: Mapping[str, Any]) -> list[tuple[str, str]]:
    """System and value of each number."""
    return [
        (_text(one.get("system")), value)
        for one in json_objects(person.get("identifier"))
        if is_number(_text(one.get("value"))) and (value := identifier(_text(one.get("value"))))
    ]


def _names(person: Mapping[str, Any]) -> list[Name]:
    """Each name of the person, former ones too, in words; figures and initials aside."""
    found = []
    for name in json_objects(person.get("name")):
        given = [_text(part) for part in name.get("given") or ()]
        parts = [_text(name.get("family")), *given]
        written = (parts[0], parts[1:]) if any(parts) else (_text(name.get("text")), [])
        words = tuple(
            word
            for word in name_words(*written)
            if len(word) > 1 and not any(map(str.isdigit, word)) and word not in NO_NAMES
        )
        found += [words] if words else []
    return found


def _text(value: Any) -> str:
    return value if type(value) is str else ""
