"""Findings without a category are kept where a laboratory's or a radiologist's are."""

from __future__ import annotations

import json
import re
from typing import Any

import pytest

from p2pmed.medical.fhir.categories import amended_category, category_of
from p2pmed.medical.fhir.labels import (
    NARROWEST_CATEGORY,
    as_written,
    confidentiality,
    labelled_category,
    labels_in,
    with_category_label,
)
from p2pmed.medical.fhir.loinc import LABORATORY_TESTS
from p2pmed.medical.fhir.resources import read_resource, reread_resource
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.policy import DEFAULT_POLICY

LOINC = "http://loinc.org"


def finding(code: dict[str, Any], **members: Any) -> bytes:
    resource = {"resourceType": "Observation", "status": "final", "code": code} | members
    return json.dumps(resource).encode()


def coded(code: str = "x-1", display: str = "") -> dict[str, Any]:
    return {"coding": [{"system": LOINC, "code": code} | ({"display": display} if display else {})]}


def category(*codes: str) -> list[dict[str, Any]]:
    return [{"coding": [{"code": code}]} for code in codes]


@pytest.mark.parametrize(
    ("raw", "expected"),
    [
        (finding(coded("718-7")), Category.LABORATORY),
        (finding({"coding": [{"code": "20005"}, {"code": "2160-0"}]}), Category.LABORATORY),
        (finding(coded(display="Lead [Mass/volume] in Blood")), Category.LABORATORY),
        (finding(coded(display="pH of Urine")), Category.LABORATORY),
        (finding({"text": "Widal"}, specimen={"display": "serum"}), Category.LABORATORY),
        (finding(coded(display="XR Chest 2 Views")), Category.IMAGING),
        (finding(coded("8867-4", "Heart rate")), Category.GENERAL),
        (finding(coded("45708-5", "Vomiting [Minimum Data Set]")), Category.GENERAL),
        (finding(coded("59408-5", "Oxygen saturation in Arterial blood")), Category.GENERAL),
        (finding({"text": "in blood"}), Category.GENERAL),
    ],
)
def test_a_finding_without_a_category_is_judged_by_what_is_there(
    raw: bytes, expected: Category
) -> None:
    """A specimen, a code, or the words of one; what a nurse measures at the bed stays general."""
    assert read_resource(raw).category is expected


@pytest.mark.parametrize(
    ("codes", "expected"),
    [
        (("vital-signs",), Category.GENERAL),
        (("survey", "laboratory"), Category.LABORATORY),
        (("HM",), Category.LABORATORY),
        (("CT",), Category.IMAGING),
        (("of-our-own",), Category.LABORATORY),
    ],
)
def test_what_the_category_says_comes_before_what_is_judged(
    codes: tuple[str, ...], expected: Category
) -> None:
    """Glucose, measured at the bed: a vital sign if that is said; an unknown word says nothing."""
    assert read_resource(finding(coded("2339-0"), category=category(*codes))).category is expected


def test_an_electrocardiogram_s_report_is_not_the_laboratory_s() -> None:
    """A report is the laboratory's unless another department is named."""
    report = {"resourceType": "DiagnosticReport", "status": "final", "code": {"text": "x"}}
    heart = report | {"category": category("EC")}
    assert read_resource(json.dumps(report).encode()).category is Category.LABORATORY
    assert read_resource(json.dumps(heart).encode()).category is Category.GENERAL


@pytest.mark.parametrize("code", ["x", [], {"coding": "x"}, {"coding": [1, {"code": []}]}])
def test_what_was_taken_in_before_is_still_read(code: Any) -> None:
    """A code that is none is no reason to refuse what stands in the record already."""
    assert reread_resource(finding(code)).category is Category.GENERAL


def test_a_new_version_is_not_kept_under_less() -> None:
    """Who filed the first may have known more than the resource says."""
    hiv, laboratory, general = Category.HIV_STI, Category.LABORATORY, Category.GENERAL
    assert amended_category(hiv, laboratory) is hiv
    assert amended_category(laboratory, general) is laboratory
    assert amended_category(general, laboratory) is laboratory
    assert amended_category(laboratory, hiv) is hiv
    assert amended_category(None, laboratory) is laboratory


def test_codes_are_loinc_s() -> None:
    """Digits, a dash, and the check digit that a slip would change (modulus 10)."""
    assert len(LABORATORY_TESTS) > 200
    for code in LABORATORY_TESTS:
        assert re.fullmatch(r"\d{1,7}-\d", code)
        doubled = str(int(code[:-2][::-2][::-1]) * 2) + code[:-2][-2::-2]
        assert (10 - sum(map(int, doubled)) % 10) % 10 == int(code[-1]), code


CONFIDENTIALITY = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality"
POLICY = "http://terminology.hl7.org/CodeSystem/v3-ActCode"


@pytest.mark.parametrize(
    ("system", "code", "is_secret", "level"),
    [
        *((CONFIDENTIALITY, code, False, "N") for code in "ULMN"),
        *((CONFIDENTIALITY, code, True, code) for code in "RV"),
        *((POLICY, code, True, "R") for code in ("TBOO", "SPI", "GDIS", "VIO", "PRS", "DRGIS")),
        ("urn:our-own", "keep-this-back", True, "R"),
        ("http://terminology.hl7.org/CodeSystem/v3-ActReason", "HTEST", False, "N"),
    ],
)
@pytest.mark.promise("privacy.md", "Topics are detected")
def test_a_label_that_may_restrict_does(
    system: str, code: str, is_secret: bool, level: str
) -> None:
    """Restricted, taboo or unknown: kept where the facility does not read unasked, and said so."""
    labels = {"meta": {"security": [{"system": system, "code": code}]}}
    raw = finding(coded("718-7"), **labels)
    assert (DEFAULT_POLICY[read_resource(raw).category] == DEFAULT_POLICY[Category.HIV_STI]) == (
        is_secret
    )
    assert confidentiality(labels) == level
    person = json.dumps({"resourceType": "Patient"} | labels).encode()
    assert read_resource(person).category is Category.DEMOGRAPHICS, "or nobody finds the patient"


@pytest.mark.parametrize(
    "members",
    [
        {"resourceType": "Observation", "meta": {"security": [{"display": "Restricted"}]}},
        {"resourceType": "Composition", "confidentiality": "R"},
        {"resourceType": "DocumentReference", "securityLabel": [{"coding": [{"code": "V"}]}]},
        {"resourceType": "DocumentReference", "securityLabel": [{"text": "Restricted"}]},
    ],
)
@pytest.mark.promise("privacy.md", "Topics are detected")
def test_a_label_is_obeyed_wherever_it_stands(members: dict[str, Any]) -> None:
    """A document has elements of its own for it, and some senders write words alone."""
    assert labelled_category(labels_in(members)) is NARROWEST_CATEGORY
    assert category_of(members["resourceType"], members, "") is NARROWEST_CATEGORY
    assert confidentiality(members) in "RV"


def test_what_is_kept_as_a_secret_says_so_elsewhere() -> None:
    """Once, and without it the record is what it was."""
    plain = {"resourceType": "Observation", "meta": {"versionId": "1"}}
    told = with_category_label(plain, Category.HIV_STI)
    assert labelled_category(labels_in(told)) is Category.HIV_STI
    assert with_category_label(told, Category.HIV_STI) == told
    assert with_category_label(plain, Category.LABORATORY) == as_written(told) == plain


def test_a_report_by_us_core_is_its_department_s() -> None:
    """LOINC's part for radiology stands where others write a department's letters."""
    report = {"resourceType": "DiagnosticReport", "status": "final", "code": {"text": "Chest film"}}
    raw = json.dumps(report | {"category": category("LP29684-5")}).encode()
    assert read_resource(raw).category is Category.IMAGING
