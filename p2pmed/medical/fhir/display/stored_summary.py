"""A stored FHIR resource in a few words, for a line on a screen.

Rule: pure; takes what is there and never fails on what is not. What it says, in which words, is
``medical/fhir/display``'s. The words are a patient's: they go to the requester, never into a log.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from p2pmed.medical.fhir.display import person_name, resource_description
from p2pmed.medical.fhir.display.parts import json_objects, one_line, text_or_empty
from p2pmed.medical.fhir.json import json_members_of


def describe_resource(raw: bytes) -> str:
    """What a resource says, at most ``LINE_CHARS_MAX`` characters: words, value, how it stands."""
    return resource_description(json_members_of(raw)).line()


def describe_person(raw: bytes, today: str = "") -> dict[str, str]:
    """Name on ``today`` (an ISO date), birth date and gender of a FHIR Patient, and when the
    patient ``died`` (``yes`` without a date); empty where it does not say.
    """
    patient = json_members_of(raw)
    return {
        "name": one_line(person_name(patient.get("name"), today)),
        "birth_date": text_or_empty(patient.get("birthDate")),
        "gender": text_or_empty(patient.get("gender")),
        "died": death_of(patient),
    }


def death_of(patient: Mapping[str, Any]) -> str:
    """When a FHIR Patient died: a FHIR date, ``yes`` if nobody knows the date, or empty."""
    day = text_or_empty(patient.get("deceasedDateTime")).partition("T")[0]
    return day or ("yes" if patient.get("deceasedBoolean") is True else "")


def telephones(patient: Mapping[str, Any]) -> Iterator[str]:
    """The telephone numbers of a FHIR Patient."""
    for each in json_objects(patient.get("telecom")):
        if each.get("system") == "phone" and (number := text_or_empty(each.get("value"))):
            yield number


def is_directory(raw: bytes) -> bool:
    """Whether a Patient is a node's directory, which is about no patient."""
    return b'"urn:p2pmed:subject"' in raw
