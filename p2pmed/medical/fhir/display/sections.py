"""Which resource goes under which heading of a patient summary, and how many of the many.

Rule of this file: tables and pure choices; codes and headings are those of the International
Patient Summary (HL7 IPS 2.0, Composition). What a heading does not take is in no heading; what
never was, or was given up, is in none (``wording/standing.py``). Implements
``spec/summary.md``, clauses 5 to 8.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import concept_codes
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import belongs_in_summary, has_ended
from p2pmed.medical.fhir.loinc import LABORATORY_TESTS
from p2pmed.values import Value

CERTIFICATES: Final = "urn:p2pmed:certificate"
"""The system of the numbers of papers that a clinic signs, such as sick notes."""
RESULTS_MAX: Final = 100
"""Entries of a heading that are all shown; of more, the newest of each kind."""
RESULTS_A_KIND: Final = 3


class Section(Value, kw_only=True):
    """One heading."""

    name: str
    title: str
    loinc: str
    """Empty for a heading that is ours: its title is its code."""
    required: bool = False
    """It stands in every summary, empty or not (IPS 2.0)."""


SECTIONS: Final = (
    Section(name="problems", title="Problem List", loinc="11450-4", required=True),
    Section(name="allergies", title="Allergies and Intolerances", loinc="48765-2", required=True),
    Section(name="medications", title="Medication Summary", loinc="10160-0", required=True),
    Section(name="not_to_be_given", title="Medicines Not to Be Given", loinc=""),
    Section(name="immunizations", title="Immunizations", loinc="11369-6"),
    Section(name="procedures", title="History of Procedures", loinc="47519-4"),
    Section(name="devices", title="Medical Devices", loinc="46264-8"),
    Section(name="results", title="Diagnostic Results", loinc="30954-2"),
    Section(name="vital_signs", title="Vital Signs", loinc="8716-3"),
    Section(name="past_problems", title="History of Past Problems", loinc="11348-0"),
    Section(name="pregnancy", title="History of Pregnancy", loinc="10162-6"),
    Section(name="social_history", title="Social History", loinc="29762-2"),
    Section(name="functional_status", title="Functional Status", loinc="47420-5"),
    Section(name="plan", title="Plan of Care", loinc="18776-5"),
    Section(name="directives", title="Advance Directives", loinc="42348-3"),
    Section(name="alerts", title="Alerts", loinc="104605-1"),
    Section(name="notes", title="Visit Notes", loinc=""),
)

BY_TYPE: Final = {
    "AllergyIntolerance": "allergies",
    "MedicationStatement": "medications",
    "MedicationRequest": "medications",
    "MedicationAdministration": "medications",
    "MedicationDispense": "medications",
    "Immunization": "immunizations",
    "Procedure": "procedures",
    "DeviceUseStatement": "devices",
    "DiagnosticReport": "results",
    "DocumentReference": "results",
    "ClinicalImpression": "functional_status",
    "CarePlan": "plan",
    "ImmunizationRecommendation": "plan",
    "Consent": "directives",
    "Flag": "alerts",
}
MESSAGES: Final = "urn:p2pmed:messages"
"""The policy of a Consent to text messages, which is no advance directive."""
_OF_A_NOTE: Final = frozenset(
    {"resourceType", "id", "meta", "status", "subject", "encounter", "effectiveDateTime", "summary"}
    | {"_summary"}
)
"""All that a visit's note has. An assessment from elsewhere says more, or belongs to no visit."""
PAST: Final = frozenset({"inactive", "remission", "resolved"})
PREGNANCY: Final = frozenset(
    {
        # LOINC: status, expected date (three ways), and outcomes, as IPS lists them
        *("82810-3", "11778-8", "11779-6", "11780-4", "11636-8", "11637-6", "11638-4"),
        *("11639-2", "11640-0", "11612-9", "11613-7", "11614-5", "33065-4"),
    }
)


def section_of(members: dict[str, Any]) -> str:
    """The name of the heading that takes a resource; empty if none does."""
    kind = members.get("resourceType")
    if not belongs_in_summary(members) or is_certificate(members):
        return ""
    if kind == "Consent" and "'TRAIN'" in str(members.get("provision")):
        return ""  # consent to teaching directs no care
    if kind == "Observation":
        return _of_observation(members)
    if kind == "Condition":
        clinical = codes_of(members.get("clinicalStatus"))
        over = PAST.intersection(clinical) or (not clinical and has_ended(members))
        return "past_problems" if over else "problems"
    if kind == "MedicationRequest" and members.get("doNotPerform") is True:
        return "not_to_be_given"  # "other sections may be used" (MedicationRequest-uv-ips)
    if kind == "ClinicalImpression" and "encounter" in members and members.keys() <= _OF_A_NOTE:
        return "notes"
    if kind == "Flag" and members.get("status") != "active":
        return ""  # IPS takes no other (Flag-alert-uv-ips)
    if kind == "Consent" and members.get("policy") == [{"uri": MESSAGES}]:
        return ""
    return BY_TYPE.get(str(kind), "")


def is_certificate(members: Mapping[str, Any]) -> bool:
    """Whether it is a paper for others, which says nothing that the record does not."""
    return members.get("resourceType") == "DocumentReference" and any(
        isinstance(each, dict) and each.get("system") == CERTIFICATES
        for each in _list(members.get("identifier"))
    )


def is_from_home(members: Mapping[str, Any]) -> bool:
    """Whether the patient or a relative made an Observation, or a personal health device."""
    by = (text_or_empty(each.get("reference")) for each in json_objects(members.get("performer")))
    kinds = {code for each in json_objects(members.get("category")) for code in concept_codes(each)}
    is_own = any(each.startswith(("Patient/", "RelatedPerson/")) for each in by)
    return is_own or not kinds.isdisjoint(("phd", "phd-observation"))


def _of_observation(members: dict[str, Any]) -> str:
    if PREGNANCY.intersection(codes_of(members.get("code"))):
        return "pregnancy"
    categories = members.get("category")
    found = [code for each in _list(categories) for code in codes_of(each)]
    if "social-history" in found:
        return "social_history"
    # Up to 0.9.0 a typed result without a category was stored as a vital sign.
    is_test = not LABORATORY_TESTS.isdisjoint(codes_of(members.get("code")))
    return "vital_signs" if "vital-signs" in found and not is_test else "results"


def codes_of(concept: Any) -> list[str]:
    """The codes of a CodeableConcept, in order; none of what is not one."""
    codings = concept.get("coding") if isinstance(concept, dict) else None
    found = (coding.get("code") for coding in _list(codings) if isinstance(coding, dict))
    return [code for code in found if isinstance(code, str)]


def newest_of_each[PlacedT](
    placed: Sequence[PlacedT], about: Callable[[PlacedT], str], moment: Callable[[PlacedT], int]
) -> tuple[list[PlacedT], int]:
    """All, if they are few; else the newest of each that is ``about`` the same, in their order.
    And how many are not.
    """
    if len(placed) <= RESULTS_MAX:
        return list(placed), 0
    kept: dict[str, int] = {}
    chosen = []
    for each in sorted(placed, key=moment, reverse=True):
        what = about(each)
        kept[what] = kept.get(what, 0) + 1
        if kept[what] <= RESULTS_A_KIND:
            chosen.append(id(each))
    wanted = frozenset(chosen)
    found = [each for each in placed if id(each) in wanted]
    return found, len(placed) - len(found)


def _list(value: Any) -> Iterator[Any]:
    return iter(value if isinstance(value, list) else ())
