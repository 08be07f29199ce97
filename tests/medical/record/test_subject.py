"""A resource that names somebody else has that held against it; other spellings have not."""

from __future__ import annotations

import json
from typing import Any

import pytest

from p2pmed.medical.record.subject import differences, subject_of

MOE = {
    "resourceType": "Patient",
    "name": [{"family": "Kyaw", "given": ["Moe"]}, {"use": "old", "text": "Moe Thida"}],
    "birthDate": "1975-01-02",
    "identifier": [{"system": "urn:mrn", "value": "77-1"}, {"value": "110101197501020011"}],
}


def told(subject: dict[str, Any] | None, **more: Any) -> tuple[str, ...]:
    """What an Observation about ``subject`` says against its being Moe Kyaw's."""
    resource = {"resourceType": "Observation", "subject": subject, **more}
    found = subject_of(json.dumps(resource).encode())
    return differences(found, json.dumps(MOE).encode()) if found else ()


@pytest.mark.parametrize(
    "subject",
    [
        None,
        {"reference": "Patient/h-778"},
        {"display": "KYAW, Moe"},
        {"display": "Mr. Moe Kyaw (1975)"},
        {"display": "Moe"},
        {"display": "Moe Thida"},
        {"display": "Patient 5"},
        {"display": "the patient"},
        {"display": "M. Kyaw"},
        {"display": "Moe Kyaw S/O Zaw Tun"},
        {"identifier": {"system": "urn:mrn", "value": "77 1"}, "display": "Somebody Married"},
        {"identifier": {"system": "urn:id-card", "value": "110101 19750102 0011"}},
        {"identifier": {"system": "urn:other-hospital", "value": "4"}},
        {"identifier": {"value": "4"}},
    ],
)
def test_nothing_speaks_against_the_patient(subject: dict[str, Any] | None) -> None:
    """Neither other spellings, parts and former names, nor numbers that others gave, are one."""
    assert told(subject) == ()


@pytest.mark.parametrize(
    ("subject", "against"),
    [
        ({"display": "Zaw Tun"}, ("subject.name",)),
        ({"display": "Baby of Moe Kyaw"}, ("subject.name",)),
        (
            {"display": "B/O Moe Kyaw", "identifier": {"system": "urn:mrn", "value": "77-1"}},
            ("subject.name",),
        ),
        ({"identifier": {"system": "urn:mrn", "value": "77-2"}}, ("subject.identifier",)),
        (
            {"identifier": {"system": "urn:mrn", "value": "9"}, "display": "王小明"},
            ("subject.identifier", "subject.name"),
        ),
    ],
)
def test_another_name_or_number_speaks_against_the_patient(
    subject: dict[str, Any], against: tuple[str, ...]
) -> None:
    """Each is named by its place, without its contents."""
    assert told(subject) == against


def test_the_person_may_stand_within_the_resource() -> None:
    """Laboratories send the patient as ``contained``: name and birth date are compared."""
    inside = {"resourceType": "Patient", "id": "p", "name": [{"text": "Moe Kyaw"}]}
    subject = {"reference": "#p"}
    assert told(subject, contained=[{**inside, "birthDate": "1975"}]) == ()
    assert told(subject, contained=[{**inside, "birthDate": "1955"}]) == ("subject.birthDate",)


@pytest.mark.parametrize(
    ("subject", "kind"),
    [
        ({"reference": "Device/1"}, "Device"),
        ({"reference": "https://a.example/fhir/Location/well"}, "Location"),
        ({"type": "Group", "identifier": {"value": "4"}}, "Group"),
        ({"reference": "#d"}, "Device"),
        ({"reference": "urn:uuid:0c3151bd-1cbf-4d64-b04d-cd9187a4c6e0"}, "Patient"),
        ({"reference": "Patient?identifier=urn:mrn|77-1"}, "Patient"),
    ],
)
def test_what_a_resource_is_about_is_not_always_a_patient(
    subject: dict[str, Any], kind: str
) -> None:
    """A device, a well and a herd are told from a person."""
    resource = {
        "resourceType": "Observation",
        "subject": subject,
        "contained": [{"resourceType": "Device", "id": "d"}],
    }
    found = subject_of(json.dumps(resource).encode())
    assert found is not None
    assert found.type == kind


def test_a_patient_may_put_one_thing_right() -> None:
    """A Patient with another birth date is a correction; with another name as well, it is asked."""

    def against(**changed: Any) -> tuple[str, ...]:
        found = subject_of(json.dumps({**MOE, "identifier": [], **changed}).encode())
        assert found is not None
        return differences(found, json.dumps(MOE).encode())

    assert against(birthDate="1976-01-02") == ()
    assert against(birthDate="1955", name=[{"text": "Zaw Tun"}]) == ("name", "birthDate")
