"""Ranks a FHIR resource by how soon somebody should read it. Pure.

The ranking only orders items: nothing is left out for being harmless. The inbox and the messages
that wait for a person share it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.care.inbox.answers import InboxUrgency
from p2pmed.medical.care.inbox.measures import judged
from p2pmed.medical.care.inbox.resources import mentions_death
from p2pmed.medical.care.visits.measurements.danger_signs import find_danger
from p2pmed.medical.care.visits.resources import readings_of
from p2pmed.medical.care.visits.usual_values import Level
from p2pmed.medical.catalogue import ConceptCatalogue, lab_result_in
from p2pmed.medical.fhir.display.codes import concept_codes
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import (
    belongs_in_summary,
    is_about_other_person,
    is_no_longer_current,
)
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.observations import observations_in
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import Age, age_of, fhir_date_start
from p2pmed.medical.supply.medicines import RuleBook

Members = Mapping[str, Any]

REFERRAL_STATES: Final = {
    **dict.fromkeys(("rejected", "failed", "cancelled"), InboxUrgency.CRITICAL),
    "on-hold": InboxUrgency.ABNORMAL,
}
"""Of a Task: the patient is not being cared for."""
PRIORITIES: Final = {
    "stat": InboxUrgency.CRITICAL,
    "asap": InboxUrgency.ABNORMAL,
    "urgent": InboxUrgency.ABNORMAL,
}
TYPES: Final = {
    **dict.fromkeys(
        (
            *("AllergyIntolerance", "CarePlan", "Communication", "Composition", "DetectedIssue"),
            *("DocumentReference", "Flag", "MedicationRequest", "MedicationStatement", "Task"),
        ),
        InboxUrgency.TREATMENT,
    ),
    **dict.fromkeys(
        ("Condition", "DiagnosticReport", "ImagingStudy", "Observation", "Procedure"),
        InboxUrgency.RESULT,
    ),
}


def gravity_of(members: Members) -> InboxUrgency:
    """The gravest that a resource says, in itself, a component or a resource that it contains."""
    resources = (members, *json_objects(members.get("contained")))
    flagged = map(_flagged, observations_in(members))
    return gravest(*flagged, *(each for resource in resources for each in _signs(resource)))


def ranked(
    members: Members, rules: RuleBook, catalogue: ConceptCatalogue, birth_date: str
) -> InboxUrgency:
    """As ``gravity_of``, and critical for a result that reaches a grave limit."""
    is_critical = is_grave(members, rules, catalogue, birth_date)
    return InboxUrgency.CRITICAL if is_critical else gravity_of(members)


def is_grave(
    members: Members, rules: RuleBook, catalogue: ConceptCatalogue, birth_date: str
) -> bool:
    """Whether a resource has a value beyond a critical limit for the patient's age then.

    Without a birth date or a day, the limits of every age count.
    """

    return any(
        _is_grave(each, rules, catalogue, birth_date) for each in _valid_observations(members)
    )


def depends_on_age(members: Members, rules: RuleBook, catalogue: ConceptCatalogue) -> bool:
    """Whether a result could be critical at some age, so that the birth date is needed."""
    return any(map(readings_of, _valid_observations(members))) or is_grave(
        members, rules, catalogue, ""
    )


def _valid_observations(members: Members) -> Iterator[Members]:
    """Yield a resource's valid observations, ignoring fields that nothing interprets."""
    for each in filter(belongs_in_summary, observations_in(members)):
        yield {name: each[name] for name in each if name != "modifierExtension"}


def _is_grave(
    observation: Members, rules: RuleBook, catalogue: ConceptCatalogue, born: str
) -> bool:
    """Whether an observation reaches a grave limit; home readings have their own alarms."""
    day = fhir_date_start(occurred_day(observation))
    age = age_of(born, day) if day else Age()
    if rules.is_grave(lab_result_in(catalogue, observation), age):
        return True
    is_other = is_from_home(observation) or is_about_other_person(observation)
    readings = () if is_other else readings_of(observation)
    return bool(readings) and find_danger((), readings, months=age).level == Level.FIRST


def gravest(*some: InboxUrgency) -> InboxUrgency:
    """The one that is read first."""
    return min(some, key=lambda each: each.rank)


def _flagged(observation: Members) -> InboxUrgency:
    has_value = any(name.startswith("value") for name in observation)
    return judged(observation) or (InboxUrgency.UNCOMPARED if has_value else InboxUrgency.OTHER)


def _signs(members: Members) -> Iterator[InboxUrgency]:
    kind = text_or_empty(members.get("resourceType"))
    status = text_or_empty(members.get("status"))
    if kind != "DiagnosticReport" or not members.get("result"):  # else its results are the items
        yield TYPES.get(kind, InboxUrgency.OTHER)
    yield PRIORITIES.get(text_or_empty(members.get("priority")), InboxUrgency.OTHER)
    if kind == "Task":
        yield REFERRAL_STATES.get(status, InboxUrgency.OTHER)
    if kind == "DiagnosticReport" and members.keys() & {"conclusion", "presentedForm"}:
        yield InboxUrgency.UNCOMPARED
    if kind == "Observation" and status in ("corrected", "amended", "cancelled"):
        yield InboxUrgency.TREATMENT  # the version that it changes may stand elsewhere
    if mentions_death(members):
        yield InboxUrgency.CRITICAL
    is_danger = kind == "Flag" and any(
        "safety" in concept_codes(each) for each in json_objects(members.get("category"))
    )
    is_severe = "high" in (members.get("severity"), members.get("criticality"))
    if (is_danger or is_severe) and not is_no_longer_current(members):
        yield InboxUrgency.ABNORMAL
