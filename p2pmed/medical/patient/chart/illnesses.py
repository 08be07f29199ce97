"""Collects a patient's illnesses from diagnoses, visit reasons and positive tests. Pure.

A reason or a test counts until a diagnosis of the same illness takes its place.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date, timedelta
from functools import cache
from typing import Any, Final

from p2pmed.medical.catalogue import (
    PROBLEM_KINDS,
    Certainty,
    ConceptCatalogue,
    Diagnosis,
    LabResult,
    diagnosis_in,
    lab_result_in,
    reasons_in,
)
from p2pmed.medical.catalogue.diagnoses import VISIT_REASON_CODE
from p2pmed.medical.catalogue.proposals import allergies_named, proposed_problems
from p2pmed.medical.fhir.common_elements import resource_codes
from p2pmed.medical.fhir.display.absence import says_none
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.observations import OBSERVATION
from p2pmed.medical.fhir.repeats import cached_by_resource
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart.problems import is_cure
from p2pmed.medical.patient.chart.results import RECENT_DAYS
from p2pmed.medical.patient.chart.sources import ChartItems, SourceRecord
from p2pmed.medical.record.origins import origin_event_in
from p2pmed.sentences import say, say_as
from p2pmed.values import Redacted

REASON_DAYS: Final = 28
"""So long a complaint or an uncoded reason for a visit counts."""
DRUG_ALLERGY: Final = ("Z88", "T88.6")
"""ICD-10: an allergy to a medicine, and an anaphylaxis that one has caused."""
_GRAVE_REACTION: Final = re.compile(
    r"(?i)ana(?:phy|fi)la|过敏性休克|تأق|stevens.johnson|epidermal necrolysis|angio.?[eo]e?d[eè]m"
    r"|\b(?:T(?:78\.[023]|80\.5|88\.6)|L51\.[12])"
)
"""Anaphylaxis, angioedema and the blistering skin reactions, in words or ICD-10; model-made."""
NEGATIVE_SKIN_TEST: Final = "negative-skin-test"
"""The code of an Observation that keeps such a result of a medicine that was not given."""
_REACTION: Final = ("substance", "manifestation")


class NamedIllness(Redacted):
    """A patient's current illness, with the record that mentions it."""

    record: bytes
    resource: Mapping[str, Any]
    diagnosis: Diagnosis


def is_diagnosed(illness: NamedIllness, problems: ChartItems) -> bool:
    """Whether a presenting complaint is explained by a diagnosis made at the same visit.

    Such a complaint needs no code.
    """
    members = illness.resource
    is_reason = members.get("resourceType") == "Encounter" or VISIT_REASON_CODE in resource_codes(
        members
    )
    if not (is_reason and (visit := origin_event_in(members))):
        return False
    visits = (
        json_objects([e.resource.get("encounter")]) for e in (*problems.items, *problems.past)
    )
    named = (
        text_or_empty(each.get("reference")).rpartition("/")[2] for some in visits for each in some
    )
    return visit in named


def is_drug_allergy(diagnosis: Diagnosis) -> bool:
    """Whether a diagnosis is an allergy to a medicine."""
    return any(code.startswith(DRUG_ALLERGY) for code in diagnosis.codes)


def is_grave_reaction(diagnosis: Diagnosis) -> bool:
    """Whether a diagnosis is a severe allergic reaction, which implies a lasting allergy."""
    return _GRAVE_REACTION.search(" ".join((diagnosis.words, *diagnosis.codes))) is not None


def mentions_allergy(diagnosis: Diagnosis) -> bool:
    """Whether a diagnosis is an allergy, by its code or by its words."""
    is_coded_so = bool(diagnosis.codes) and is_grave_reaction(diagnosis)
    return is_drug_allergy(diagnosis) or is_coded_so or bool(allergies_named(diagnosis.words))


def illnesses_of(
    problems: ChartItems,
    visits: Iterable[SourceRecord],
    observations: Sequence[SourceRecord],
    today: date,
    catalogue: ConceptCatalogue,
) -> tuple[NamedIllness, ...]:
    """List the current ``problems``, then the illnesses named only by a visit or a test.

    An allergy never expires with time.
    """
    current, over = (
        [(each, diagnosis_in(catalogue, each.resource)) for each in some]
        for some in (problems.items, problems.past)
    )
    found = [NamedIllness(each.record, each.resource, meant) for each, meant in current]
    shocks = (
        (e, meant) for e, meant in over if is_grave_reaction(meant) and not is_cure(e.resource)
    )
    sure = (each for each in shocks if each[1].certainty is not Certainty.SUSPECTED)
    found += (NamedIllness(each.record, each.resource, meant) for each, meant in sure)
    judged = {it.codes: e.day for e, it in sorted((*current, *over), key=lambda e: e[0].day)}
    since = cache(lambda days: str(today - timedelta(days)))
    for record, members, each in _undiagnosed(visits, observations, catalogue):
        lasts = each.codes and not (each.row and each.row.kind == "complaint")
        days = (each.row and each.row.days) or (RECENT_DAYS if lasts else REASON_DAYS)
        day = occurred_day(members)
        is_judged = each.codes and each.codes in judged and judged[each.codes] >= day
        if not is_judged and (day >= since(days) or mentions_allergy(each)):
            found.append(NamedIllness(record, members, each))
    return tuple(found)


def skin_tests_on(
    observations: Iterable[SourceRecord], day: date, catalogue: ConceptCatalogue
) -> list[str]:
    """The tests for an allergy to a medicine that were read on a day, with their results."""
    tests = (lab_result_in(catalogue, e) for _, e in observations if occurred_day(e) == str(day))
    read = ((each, each.row.about) for each in tests if each.row and each.answer)
    return [_named(e) for e, codes in read if any(c.startswith(DRUG_ALLERGY) for c in codes)]


def passed_in(members: Mapping[str, Any]) -> str:
    """The product whose negative skin test a record is; empty for any other record."""
    return (
        concept_text(members.get("code")) if NEGATIVE_SKIN_TEST in resource_codes(members) else ""
    )


def free_words_in(members: Mapping[str, Any], catalogue: ConceptCatalogue) -> list[str]:
    """List a resource's free texts that match no entry of the clinical catalogue.

    It reads diagnoses, visit reasons, tests and denials of allergies.
    Any of them may tell of an allergy in words that nothing here knows, so none ends with time.
    """
    kind = members.get("resourceType")
    if kind == OBSERVATION:
        test = lab_result_in(catalogue, members) if _uncoded_sources([(b"", members)]) else None
        return [f"{test.words} {test.said}"] if test and (test.row is None or test.waits) else []
    if kind == "AllergyIntolerance":
        parts = (
            each.get(name) for each in json_objects(members.get("reaction")) for name in _REACTION
        )
        notes = (text_or_empty(each.get("text")) for each in json_objects(members.get("note")))
        texts = concept_text(members.get("code")), *map(concept_text, parts), *notes
        return [each for each in texts if not says_none(each)]
    concepts = [members.get("code")] if kind == "Condition" else members.get("reasonCode")
    texts = tuple(map(concept_text, json_objects(concepts)))
    return [each for each in texts if not catalogue.called(each, PROBLEM_KINDS)]


def _uncoded_sources(observations: Iterable[SourceRecord]) -> list[SourceRecord]:
    worded = (e for e in observations if "valueQuantity" not in e[1] and "component" not in e[1])
    return [each for each in worded if not passed_in(each[1])]


@cached_by_resource
def proposed_in(
    catalogue: ConceptCatalogue, text: str, in_any_sense: bool
) -> tuple[Diagnosis, ...]:
    """Suggest coded diagnoses for the illnesses that a free text mentions."""
    rows = proposed_problems(catalogue, text, in_any_sense=in_any_sense)
    return tuple(Diagnosis(words=e.name(), row=e, codes=(e.code,)) for e in rows if e.code)


def _undiagnosed(
    visits: Iterable[SourceRecord],
    observations: Sequence[SourceRecord],
    catalogue: ConceptCatalogue,
) -> Iterator[tuple[bytes, Mapping[str, Any], Diagnosis]]:
    worded = _uncoded_sources(observations)
    for record, members in (*visits, *worded):
        yield from ((record, members, each) for each in reasons_in(catalogue, members))
    for record, members in worded:
        test = lab_result_in(catalogue, members)
        if test.row and test.answer and test.answer.id == "positive" and (codes := test.row.about):
            row, codes = catalogue.by_code(codes[0]), tuple(c for e in codes for c in _codes_of(e))
            yield record, members, Diagnosis(words=_named(test), row=row, codes=codes)


def _named(test: LabResult) -> str:
    return say("{0}: {1}", *(say_as("name", e.name()) for e in (test.row, test.answer) if e))


def _codes_of(span: str) -> list[str]:
    """Each category of a range of ICD-10, such as ``B50-B54``; a single code as it is."""
    if not (ends := re.fullmatch(r"([A-Z])(\d\d)-\1(\d\d)", span)):
        return [span]
    return [f"{ends[1]}{number:02}" for number in range(int(ends[2]), int(ends[3]) + 1)]
