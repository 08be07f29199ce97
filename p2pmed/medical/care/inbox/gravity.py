"""Ranks a FHIR resource by how soon somebody should read it. Pure.

The ranking only orders items: nothing is left out for being harmless. The inbox and the messages
that wait for a person share it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.care.inbox.answers import Gravity
from p2pmed.medical.care.inbox.measures import judged
from p2pmed.medical.care.inbox.resources import mentions_death
from p2pmed.medical.care.visits.measurements.danger_signs import find_danger
from p2pmed.medical.care.visits.resources import readings_of
from p2pmed.medical.care.visits.usual_values import Level
from p2pmed.medical.catalogue import Catalogue, result_in
from p2pmed.medical.fhir.display.codes import codes_in
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import is_of_another, is_over, stands_in_summary
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.observations import observations_in
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import Age, age_of, first_day
from p2pmed.medical.supply.medicines import RuleBook

Members = Mapping[str, Any]

REFERRAL_STATES: Final = {
    **dict.fromkeys(("rejected", "failed", "cancelled"), Gravity.CRITICAL),
    "on-hold": Gravity.ABNORMAL,
}
"""Of a Task: the patient is not being cared for."""
PRIORITIES: Final = {"stat": Gravity.CRITICAL, "asap": Gravity.ABNORMAL, "urgent": Gravity.ABNORMAL}
TYPES: Final = {
    **dict.fromkeys(
        (
            *("AllergyIntolerance", "CarePlan", "Communication", "Composition", "DetectedIssue"),
            *("DocumentReference", "Flag", "MedicationRequest", "MedicationStatement", "Task"),
        ),
        Gravity.TREATMENT,
    ),
    **dict.fromkeys(
        ("Condition", "DiagnosticReport", "ImagingStudy", "Observation", "Procedure"),
        Gravity.RESULT,
    ),
}


def gravity_of(members: Members) -> Gravity:
    """The gravest that a resource says, in itself, a component or a resource that it contains."""
    resources = (members, *json_objects(members.get("contained")))
    flagged = map(_flagged, observations_in(members))
    return gravest(*flagged, *(each for resource in resources for each in _signs(resource)))


def ranked(members: Members, rules: RuleBook, catalogue: Catalogue, birth_date: str) -> Gravity:
    """As ``gravity_of``, and critical for a result that reaches a grave limit."""
    is_critical = is_grave(members, rules, catalogue, birth_date)
    return Gravity.CRITICAL if is_critical else gravity_of(members)


def is_grave(members: Members, rules: RuleBook, catalogue: Catalogue, birth_date: str) -> bool:
    """Whether a resource has a value beyond a critical limit for the patient's age then.

    Without a birth date or a day, the limits of every age count.
    """

    return any(
        _is_grave(each, rules, catalogue, birth_date) for each in _valid_observations(members)
    )


def depends_on_age(members: Members, rules: RuleBook, catalogue: Catalogue) -> bool:
    """Whether a result could be critical at some age, so that the birth date is needed."""
    return any(map(readings_of, _valid_observations(members))) or is_grave(
        members, rules, catalogue, ""
    )


def _valid_observations(members: Members) -> Iterator[Members]:
    """Yield a resource's valid observations, ignoring fields that nothing interprets."""
    for each in filter(stands_in_summary, observations_in(members)):
        yield {name: each[name] for name in each if name != "modifierExtension"}


def _is_grave(observation: Members, rules: RuleBook, catalogue: Catalogue, born: str) -> bool:
    """Whether an observation reaches a grave limit; home readings have their own alarms."""
    day = first_day(occurred_day(observation))
    age = age_of(born, day) if day else Age()
    if rules.is_grave(result_in(catalogue, observation), age):
        return True
    is_other = is_from_home(observation) or is_of_another(observation)
    readings = () if is_other else readings_of(observation)
    return bool(readings) and find_danger((), readings, months=age).level == Level.FIRST


def gravest(*some: Gravity) -> Gravity:
    """The one that is read first."""
    return min(some, key=lambda each: each.rank)


def _flagged(observation: Members) -> Gravity:
    has_value = any(name.startswith("value") for name in observation)
    return judged(observation) or (Gravity.UNCOMPARED if has_value else Gravity.OTHER)


def _signs(members: Members) -> Iterator[Gravity]:
    kind = text_or_empty(members.get("resourceType"))
    status = text_or_empty(members.get("status"))
    if kind != "DiagnosticReport" or not members.get("result"):  # else its results are the items
        yield TYPES.get(kind, Gravity.OTHER)
    yield PRIORITIES.get(text_or_empty(members.get("priority")), Gravity.OTHER)
    if kind == "Task":
        yield REFERRAL_STATES.get(status, Gravity.OTHER)
    if kind == "DiagnosticReport" and members.keys() & {"conclusion", "presentedForm"}:
        yield Gravity.UNCOMPARED
    if kind == "Observation" and status in ("corrected", "amended", "cancelled"):
        yield Gravity.TREATMENT  # the version that it changes may stand elsewhere
    if mentions_death(members):
        yield Gravity.CRITICAL
    is_danger = kind == "Flag" and any(
        "safety" in codes_in(each) for each in json_objects(members.get("category"))
    )
    is_severe = "high" in (members.get("severity"), members.get("criticality"))
    if (is_danger or is_severe) and not is_over(members):
        yield Gravity.ABNORMAL
