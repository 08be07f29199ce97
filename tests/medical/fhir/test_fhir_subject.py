"""Whom a resource names as its subject, and by which numbers."""

from __future__ import annotations

import pytest

from p2pmed.medical.fhir.subject import patient_identifiers, subjects_of

CARD = {"system": "urn:cards", "value": "7"}
KNOWN = {"resourceType": "Patient", "id": "h-1", "identifier": [CARD, {"value": "0001"}]}


def test_accounts_and_appointments_name_patients_too() -> None:
    """An account has a list of subjects, an appointment has its patient among its participants."""
    account = {"resourceType": "Account", "subject": [{"reference": "Patient/1"}]}
    actors = ["Practitioner/9", "Patient/1", "urn:uuid:5"]
    participants = [{"actor": {"reference": actor}} for actor in actors]
    appointment = {"resourceType": "Appointment", "participant": participants}
    assert [one.path for one in subjects_of(account)] == ["subject[0]"]
    found = [(one.path, one.reference) for one in subjects_of(appointment)]
    assert found == [
        ("participant[1].actor", "Patient/1"),
        ("participant[2].actor", "urn:uuid:5"),
    ]


def test_only_a_number_with_its_system_tells_people_apart() -> None:
    """Two hospitals both have a patient number 0001."""
    assert patient_identifiers(KNOWN) == ["urn:cards|7"]


@pytest.mark.parametrize("value", ["0", "000-000-000", "999999999", "N/A", "Unknown", "不详", "--"])
def test_what_a_clerk_types_where_a_number_is_missing_is_none(value: str) -> None:
    """Everybody without a card would be one person."""
    card = {"system": "urn:cards", "value": value}
    assert patient_identifiers({"identifier": [card, {**card, "value": "111"}]}) == [
        "urn:cards|111"
    ]
