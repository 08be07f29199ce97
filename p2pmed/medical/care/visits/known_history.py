"""What a record says that stands today: illnesses, medicines and allergies, for a visit's form.

Pure, in the record's own words. The chart decides what has ended.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from datetime import date, timedelta
from operator import attrgetter
from typing import Any, Final

from p2pmed.medical.care.visits.argument_types import Ended
from p2pmed.medical.care.visits.follow_up import needs_of
from p2pmed.medical.care.visits.measurements.danger_signs import CHEST_PAIN
from p2pmed.medical.care.visits.resources import DANGER
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.catalogue import ConceptCatalogue, Diagnosis, diagnosis_in
from p2pmed.medical.catalogue.proposals import proposed_problems
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.fhir.display.codes import codings_of, concept_codes, concept_text
from p2pmed.medical.fhir.display.parts import join_parts, json_objects, text_or_empty
from p2pmed.medical.fhir.display.record import flag_texts
from p2pmed.medical.fhir.display.record_status import is_only_planned
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import Chart, ChartItem, FactState, without_extra_doses
from p2pmed.sentences import first_term, say, say_as, terms_of
from p2pmed.values import Redacted, replace

VALID_STATUSES: Final = ("active", "completed", "")
GIVEN_DAYS: Final = 120
"""So long a medicine that was given once is offered again."""
SHOWN: Final = 8
_ICD_10: Final = re.compile(r"[A-Z]\d[0-9A-Z]")


class Known(Redacted, kw_only=True):
    """Lines, the newest first."""

    problems: tuple[str, ...]
    planned_for: tuple[str, ...]
    """Those for which people come again and again."""
    codes: tuple[str, ...]
    """Of all problems."""
    medicines: tuple[str, ...]
    lasts: Mapping[str, str]
    """By medicine, the day after the last dose of what was given: an ISO date."""
    allergies: tuple[str, ...]
    """And medicines of which somebody ordered that they are not given."""


def known_of(chart: Chart, today: date) -> Known:
    """The chart as lines; with medicines that ran out lately, and none that is barred."""
    codes, planned, problems = dict[str, None](), dict[str, None](), dict[str, None]()
    for item in chart.problems.items:
        own, words = _codes_of(chart, item), _problem(item.resource)
        codes |= dict.fromkeys(own)
        problems[words] = None
        if needs_of(own):
            planned[words] = None
    since = (today - timedelta(days=GIVEN_DAYS)).isoformat()
    offered = [each for each in without_extra_doses(chart.medicines) if _is_offered(each, since)]
    lasts = sorted(map(attrgetter("name", "until"), offered))  # of one name, the latest holds
    medicines = {each.name: "" for each in offered} | dict(lasts)
    barred = (resource_description(each.resource).sentence() for each in chart.must_not_have.items)
    return Known(
        problems=tuple(filter(None, problems))[:SHOWN],
        planned_for=tuple(planned),
        codes=tuple(codes),
        medicines=tuple(filter(None, medicines))[:SHOWN],
        lasts={name: day for name, day in medicines.items() if day},
        allergies=tuple(filter(None, dict.fromkeys(barred))),  # never cut
    )


def problem_codes(chart: Chart, problems: Iterable[ChartItem]) -> list[str]:
    """The codes by which visits are planned for some of a chart's problems."""
    return [code for each in problems for code in _codes_of(chart, each)]


def _codes_of(chart: Chart, item: ChartItem) -> list[str]:
    own = list(_illness_codes(item.resource.get("code")))
    return own or [
        e for e in diagnosis_in(chart.catalogue, item.resource).codes if _ICD_10.match(e)
    ]


def _is_offered(item: ChartItem, since: str) -> bool:
    if item.state is FactState.NONE and (item.day < since or item.ended):
        return False
    stands = item.resource.get("status", "") in VALID_STATUSES and not is_only_planned(
        item.resource
    )
    return stands and item.state is not FactState.CONFLICT


def coded_problems(chart: Chart) -> dict[str, str]:
    """By the words under which a form offers a problem as a reason, the same with its code."""
    problems = ((e, diagnosis_in(chart.catalogue, e.resource)) for e in chart.problems.items)
    return {
        words: replace(meant, words=words).choice
        for item, meant in problems
        for words in (_problem(item.resource), item.name)
        if not meant.waits
    }


def danger_signs(resources: Iterable[Mapping[str, Any]], today: date) -> tuple[str, ...]:
    """Why the patient is seen first, or was sent to hospital today. Marks that no visit made count
    for a day: a hospital's may stand for years.
    """
    found = []
    for members in resources:
        kinds = [
            code for each in json_objects(members.get("category")) for code in concept_codes(each)
        ]
        if members.get("resourceType") != "Flag" or "safety" not in kinds:
            continue
        text = flag_texts(members)
        if resource_status(members) == "active":
            ours = any(each.get("system") == DANGER for each in codings_of(members.get("code")))
            recent = occurred_day(members) >= (today - timedelta(days=1)).isoformat()
            found += [text] if ours or recent else []
        elif day_sent_on(members) == today.isoformat():
            found.append(join_parts(", ", terms_of(text, "danger")))
    return tuple(dict.fromkeys(filter(None, found)))


def day_sent_on(flag: Mapping[str, Any]) -> str:
    """The day on which a danger sign was answered by sending the patient to hospital, if it was."""
    if first_term(flag_texts(flag), "done") != say(Ended.SENT.words):
        return ""
    return "".join(
        text_or_empty(each.get("end"))[:10] for each in json_objects([flag.get("period")])
    )


def dangers_named(catalogue: ConceptCatalogue, complaint: Diagnosis) -> list[str]:
    """The catalogue's names of the danger signs that a complaint is or mentions."""
    own = complaint.row
    rows = [own] if own else proposed_problems(catalogue, complaint.words, is_reason=True)
    return [
        name for row in rows if (name := row.name()) in (CHEST_PAIN, *usual_clinic_values().results)
    ]


def _illness_codes(concept: Any) -> Iterator[str]:
    """Codes by which visits are planned. K86 is a high blood pressure in ICPC-2 and a pancreas in
    ICD-10, and what begins with an O is a pregnancy in the latter only.
    """
    for coding in codings_of(concept):
        code, system = (
            text_or_empty(coding.get("code")).upper(),
            text_or_empty(coding.get("system")).lower(),
        )
        if "icpc" in system:
            yield f"icpc {code}"
        elif ("icd-10" in system or not system) and _ICD_10.match(code):
            yield code


def _problem(members: Mapping[str, Any]) -> str:
    """An illness, with what a reader must know of it: that it is suspected, for one."""
    reported = resource_description(members)
    name = say_as("complaint", concept_text(members.get("code")) or reported.what or reported.value)
    marks = join_parts(", ", (say_as("name", each) for each in reported.marks))
    return say("{0} ({1})", name, marks) if marks else str(name)
