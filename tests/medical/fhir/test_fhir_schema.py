"""What FHIR R4 would not have so is refused by its element, and nothing else is."""

from __future__ import annotations

import json
from typing import Any

import pytest

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.schema import NESTED_MAX, check_resource, is_resource_type


def _observation(**members: Any) -> dict[str, Any]:
    return {"resourceType": "Observation", "status": "final", "code": {"text": "Hb"}} | members


def _refusal(resource: dict[str, Any], path: str = "") -> InvalidTransaction:
    with pytest.raises(InvalidTransaction) as caught:
        check_resource(json.dumps(resource).encode(), resource["resourceType"], path)
    return caught.value


def test_which_types_r4_has() -> None:
    """R4 defines 148 types, of which Resource and DomainResource are abstract."""
    assert is_resource_type("Patient")
    assert is_resource_type("Bundle")
    assert not any(map(is_resource_type, ("Resource", "DomainResource", "HumanName", "Canary")))


@pytest.mark.parametrize(
    ("members", "complaint"),
    [
        ({"status": 7}, "status: expected a text, got a whole number"),
        ({"status": "fine"}, "status: not one of its codes"),
        ({"status": None}, "status: expected a text, got nothing"),
        ({"code": {}}, "code: an empty object"),
        ({"code": {"coding": []}}, "code.coding: an empty array"),
        ({"code": {"text": ""}}, "code.text: an empty text"),
        ({"code": [{"text": "x"}]}, "code: expected an object, got a list"),
        ({"note": {"text": "x"}}, "note: expected a list, got an object"),
        ({"note": [None]}, "note[0]: expected an object, got nothing"),
        ({"valueString": "x", "valueInteger": 1}, "value[x]: more than one value"),
        ({"valueInteger": 1.5}, "valueInteger: expected a whole number, got a number"),
        ({"valueInteger": 2**31}, "valueInteger: expected int <= 2147483647"),
        ({"valueQuantity": {"value": "4"}}, "valueQuantity.value: expected a number, got a text"),
        ({"valueAddress": {"text": "x"}}, "valueAddress: no element that FHIR R4 has there"),
        ({"issued": "2020"}, "issued: not a FHIR instant"),
        ({"effectiveDateTime": "2020-1-1"}, "effectiveDateTime: not a FHIR dateTime"),
        ({"effectiveDateTime": "2023-02-29"}, "effectiveDateTime: not a FHIR dateTime"),
        ({"effectiveDateTime": "2024-13"}, "effectiveDateTime: not a FHIR dateTime"),
        ({"effectiveDateTime": "٢٠٢٤"}, "effectiveDateTime: not a FHIR dateTime"),
        ({"valueTime": "25:00:00"}, "valueTime: not a FHIR time"),
        ({"issued": "2020-04-31T10:00:00Z"}, "issued: not a FHIR instant"),
        ({"id": "a b"}, "id: not a FHIR id"),
        ({"id": "a\n"}, "id: not a FHIR id"),
        ({"component": [{"valueInteger": 3}]}, "component[0].code: missing"),
        (
            {"component": [{"code": {"text": "x"}, "valueQuantity": {"comparator": "~"}}]},
            "component[0].valueQuantity.comparator: not one of its codes",
        ),
        (
            {"contained": [{"resourceType": "Patient", "gender": "f"}]},
            "contained[0].gender: not one of its codes",
        ),
        (
            {"contained": [{"resourceType": "Canary"}]},
            "contained[0].resourceType: not a resource type of FHIR R4",
        ),
        ({"extension": [{"valueCode": "x"}]}, "extension[0].url: missing"),
    ],
)
def test_what_is_wrong_is_named_by_its_path(members: dict[str, Any], complaint: str) -> None:
    """Types, counts, codes, choices, emptiness: the element is told, its contents are not."""
    assert str(_refusal(_observation(**members))) == complaint
    assert str(_refusal(_observation(**members), "entry[3].resource")) == (
        f"entry[3].resource.{complaint}"
    )


@pytest.mark.parametrize(
    "day", ["1896-02-29", "2000-02-29", "2024-02-29T23:59:60.5+05:45", "2024-12-31", "2024-02"]
)
def test_days_that_there_were(day: str) -> None:
    """Leap days, leap seconds and parts of a date are dates."""
    check_resource(json.dumps(_observation(effectiveDateTime=day)).encode(), "Observation")


@pytest.mark.parametrize(
    ("kind", "element", "members"),
    [
        ("Immunization", "occurrence[x]", {"patient": {"display": "A"}, "status": "completed"}),
        ("MedicationAdministration", "effective[x]", {"subject": {"display": "A"}}),
    ],
)
def test_an_unknown_date_may_be_said_to_be_unknown(kind: str, element: str, members: Any) -> None:
    """A dose of a forgotten day: IPS has the reason stand where the required date would be."""
    drug = {"text": "BCG"}
    members = {"status": "completed", "vaccineCode": drug, **members, "resourceType": kind}
    if kind == "MedicationAdministration":
        members |= {"medicationCodeableConcept": members.pop("vaccineCode")}
    assert str(_refusal(members)) == f"{element}: missing"
    reason = {
        "url": "http://hl7.org/fhir/StructureDefinition/data-absent-reason",
        "valueCode": "unknown",
    }
    members[f"_{element.removesuffix('[x]')}DateTime"] = {"extension": [reason]}
    check_resource(json.dumps(members).encode(), kind)


def test_a_refused_code_comes_with_those_that_are_known() -> None:
    """Who typed ``done`` need not look for HL7's list; parts and parents have theirs too."""
    assert "preliminary final" in _refusal(_observation(status="done")).hint
    inner = {"component": [{"code": {"text": "x"}, "valueQuantity": {"comparator": "~"}}]}
    assert _refusal(_observation(**inner)).hint == "use one of: < <= >= >"


def test_a_missing_patient_is_shown_how_to_be_named() -> None:
    """The first thing that a file typed by hand lacks; the command names the patient anyway."""
    allergy = {"resourceType": "AllergyIntolerance", "code": {"text": "penicillin"}}
    refused = _refusal(allergy)
    assert str(refused) == "patient: missing"
    assert '"patient": {"reference": "Patient/3f2a"}' in refused.hint


def test_a_word_that_may_be_a_name_is_not_repeated() -> None:
    """A member called like an element is named, one called like a person is not."""
    assert str(_refusal(_observation(statuss="x"))).startswith("statuss: no element")
    assert "Wang" not in str(_refusal(_observation(**{"Wang Mei": "x"})))


def test_a_required_value_set_of_a_concept() -> None:
    """``clinicalStatus`` needs a coding that FHIR names, whatever else is beside it."""
    condition = {"resourceType": "Condition", "subject": {"display": "she"}}
    system = "http://terminology.hl7.org/CodeSystem/condition-clinical"
    own = {"system": "urn:own", "code": "7"}
    good = {"coding": [own, {"system": system, "code": "active"}]}
    check_resource(json.dumps(condition | {"clinicalStatus": good}).encode(), "Condition")
    for bad in ({"coding": [own]}, {"text": "active"}):
        refused = _refusal(condition | {"clinicalStatus": bad})
        assert str(refused) == "clinicalStatus: no coding of its required value set"


def test_what_stands_beside_a_primitive() -> None:
    """An extension may stand for a required value, and ``null`` keeps its place in a list."""
    absent = {"extension": [{"url": "urn:absent", "valueCode": "unknown"}]}
    observation = _observation(_status=absent)
    del observation["status"]
    check_resource(json.dumps(observation).encode(), "Observation")
    name = {"given": ["Mei", None], "_given": [None, absent]}
    check_resource(json.dumps({"resourceType": "Patient", "name": [name]}).encode(), "Patient")


def test_who_wrote_a_patient_may_stand_within_it() -> None:
    """OpenMRS carries a Provenance in each Patient, which does not say again what it is about."""
    made = {"resourceType": "Provenance", "recorded": "2017-01-18T09:42:40.000+00:00"}
    made["agent"] = [{"who": {"display": "User One"}}]
    patient = {"resourceType": "Patient", "contained": [made]}
    check_resource(json.dumps(patient).encode(), "Patient")
    with pytest.raises(InvalidTransaction, match="target: missing"):
        check_resource(json.dumps(made).encode(), "Provenance")


def test_resources_in_resources_are_checked_to_a_depth() -> None:
    """Bundles, parameters and what they carry; a tower of bundles has an end."""
    wrong = _observation(status=7)
    bundle = {"resourceType": "Bundle", "type": "collection", "entry": [{"resource": wrong}]}
    parameters = {
        "resourceType": "Parameters",
        "parameter": [{"name": "a", "part": [{"name": "b", "resource": bundle}]}],
    }
    assert str(_refusal(parameters)).startswith(
        "parameter[0].part[0].resource.entry[0].resource.status: expected a text"
    )
    check_resource(json.dumps(bundle).encode(), "Bundle", entries=False)
    tower: dict[str, Any] = _observation()
    for _ in range(NESTED_MAX + 1):
        tower = {"resourceType": "Bundle", "type": "batch", "entry": [{"resource": tower}]}
    assert "resources in each other" in str(_refusal(tower))
    deep = b'{"url":"a","extension":[' * 5_000 + b'{"url":"a","valueCode":"x"}' + b"]}" * 5_000
    with pytest.raises(InvalidTransaction, match="nested too deep"):
        check_resource(b'{"resourceType":"Basic","extension":[' + deep + b"]}", "Basic")
