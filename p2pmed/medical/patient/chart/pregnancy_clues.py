"""What one record says about a pregnancy, by its codes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from enum import IntEnum
from typing import Any, Final, NamedTuple

from p2pmed.medical.catalogue import (
    Certainty,
    ConceptCatalogue,
    diagnosis_in,
    lab_result_in,
    shipped_catalogue,
)
from p2pmed.medical.catalogue.diagnoses import VISIT_REASON_CODE
from p2pmed.medical.earlier.stored_english import value_in_stored_text
from p2pmed.medical.fhir.common_elements import resource_codes, resource_status
from p2pmed.medical.fhir.display.codes import codings_of, concept_codes, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import is_no_longer_current
from p2pmed.medical.fhir.display.sections import is_certificate
from p2pmed.medical.fhir.repeats import cached_by_resource
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart.sources import fhir_date_start, resource_moment_ms


class Says(IntEnum):
    """Within one day they count in this order."""

    MAYBE = 1
    """Pregnant, or shortly after a birth; or it is only suspected."""
    PREGNANT = 2
    PERIOD = 3
    """A last period, which others note of any woman: it dates a pregnancy, and starts none."""
    NEGATIVE = 4
    """A test, which misses the first weeks."""
    NOT = 5
    ENDED = 6


class Clue(NamedTuple):
    """Days are ordinals, and 0 where the record has none."""

    day: int
    says: Says
    moment: int
    begun: int
    """The first day of the last period."""
    record: bytes
    outcome: str = ""
    """Of an end: ``birth`` or ``loss``, if the record says which."""


TERM_DAYS: Final = 280
LATELY_DAYS: Final = 14
"""So soon after an end no new pregnancy can be known."""
TICK_WORDS: Final = "Pregnant, or gave birth in the last six weeks"
PERIOD_WORDS: Final = "First day of the last period"
"""As a visit writes them; it asks pregnant women only for the latter."""
TOLD_IN: Final = frozenset(
    {
        *("Condition", "DocumentReference", "Encounter", "Observation", "Procedure"),
        "QuestionnaireResponse",
    }
)
"""Types of resources that can say something."""
ANTENATAL_FORM: Final = "urn:p2pmed:form:antenatal"
BIRTH_NOTICE: Final = "Notification of a birth"
_CHILDBIRTH: Final = "Z379"

LAST_PERIOD: Final = "8665-2"
STATUS: Final = "82810-3"
DUE: Final = frozenset({"11778-8", "11779-6", "11780-4"})
"""LOINC: last period; pregnancy status; due dates."""

_CODES: Final = {
    (Says.ENDED, "loss"): "O00 O01 O02 O03 O04 O05 O06 O07 O08 Z332 w80 w82 w83"
    " 17369002 19169002 714812005",
    (Says.ENDED, "birth"): "O80 O81 O82 O83 O84 Z37 w90 w91 w92 w93 66348005 11466000",
    (Says.ENDED, ""): "O8 O90 O91 O92 Z39 w94 w95 w96 169762003",
    (Says.PREGNANT, ""): "O09 O1 O2 O3 O4 Z321 Z3201 Z33 Z34 Z35 Z36 Z3A w03 w05 w78 w79 w81 w84"
    " w85 77386006 72892002 47200007 424441002 424619006",
    (Says.MAYBE, ""): "O6 O7 O9",
    (Says.NOT, ""): "60001007",
}
"""Codes of SNOMED CT, and the beginnings of ICD-10's and, in small letters, of ICPC-2's.
A stillbirth is a birth. Care after the end does not say how it ended."""
_MEANS: Final = {code: means for means, codes in _CODES.items() for code in codes.split()}
_ITSELF: Final = ("Z33", "Z34", "Z35", "w78", "w79", "w84", "77386006", "72892002", "47200007")
"""Codes of the pregnancy itself: it does not end when one of its complaints does."""


def pregnancy_clues_in(
    record: bytes, members: Mapping[str, Any], catalogue: ConceptCatalogue | None = None
) -> Iterator[Clue]:
    """What the resource says, each with the day on which it was so."""
    kind, catalogue = text_or_empty(members.get("resourceType")), catalogue or shipped_catalogue()
    if kind not in TOLD_IN or resource_status(members) in ("planned", "preparation"):
        return
    says, how, begun, day = None, "", 0, ""
    if kind == "Observation" and VISIT_REASON_CODE in resource_codes(members):
        says, how = _said(catalogue, _value(members), came_for=True)
    elif kind == "Observation":
        says, begun = _observed(catalogue, members)
    elif kind == "Condition":
        says, how = _said(catalogue, members)
        if says is Says.PREGNANT and is_pregnancy(members, catalogue):
            if ended := _ordinal(text_or_empty(members.get("abatementDateTime"))):
                yield Clue(ended, Says.ENDED, 0, 0, record)
            elif is_no_longer_current(members):
                return
        if says is Says.ENDED and (reported := _reported_later(members)):
            yield Clue(reported, says, 0, 0, record, how)
    elif kind == "Encounter":
        concepts = (*json_objects(members.get("reasonCode")), *json_objects(members.get("type")))
        is_visit = any(each.get("code") == "AMB" for each in json_objects([members.get("class")]))
        says, how = _said(catalogue, *({"code": each} for each in concepts), came_for=is_visit)
    elif kind == "Procedure":
        says, how = _said(catalogue, members)
    elif text_or_empty(members.get("questionnaire")).partition("|")[0] == ANTENATAL_FORM:
        says = Says.PREGNANT
    elif is_certificate(dict(members)) and concept_text(members.get("type")) == BIRTH_NOTICE:
        born = value_in_stored_text(text_or_empty(members.get("description")), "paper", "born")
        says, how, day = (Says.ENDED, "birth", born) if born else (None, "", "")
    if says is not None:
        on = _ordinal(day or occurred_day(members))
        yield Clue(on, says, resource_moment_ms(members), begun, record, how)


def is_pregnancy(members: Mapping[str, Any], catalogue: ConceptCatalogue | None = None) -> bool:
    """Whether a Condition is a pregnancy itself, and not one of its complaints."""
    catalogue = catalogue or shipped_catalogue()
    if _codes(diagnosis_in(catalogue, members).codes, members.get("code")).isdisjoint(_ITSELF):
        return False
    return _said(catalogue, members)[0] in (Says.PREGNANT, Says.MAYBE)


def is_only_antenatal(reasons: Sequence[Mapping[str, Any]]) -> bool:
    """Whether these reasons name a pregnancy, and beside it at most complaints."""
    catalogue, named = shipped_catalogue(), [{"code": each} for each in reasons]
    others = (each for each in named if _said(catalogue, each)[0] is not Says.PREGNANT)
    rows = (diagnosis_in(catalogue, each).row for each in others)
    is_pregnant = _said(catalogue, *named)[0] is Says.PREGNANT
    return is_pregnant and all(row and row.kind == "complaint" for row in rows)


def _reported_later(members: Mapping[str, Any]) -> int:
    """The day on which a recent end was written down: what spoke for a pregnancy until then, such
    as a test or the reason of a visit, meant that one.
    """
    day, reported = (
        _ordinal(text_or_empty(members.get(name))) for name in ("onsetDateTime", "recordedDate")
    )
    return reported if 0 < reported - day <= LATELY_DAYS else 0


def _ordinal(text: str) -> int:
    day = fhir_date_start(text)
    return day.toordinal() if day else 0


def _observed(catalogue: ConceptCatalogue, members: Mapping[str, Any]) -> tuple[Says | None, int]:
    """What it says, and the last period if it tells that."""
    code, text = members.get("code"), text_or_empty(members.get("valueString"))
    codes, value = frozenset(concept_codes(code)), text_or_empty(members.get("valueDateTime"))
    day = _ordinal(value) if len(value) >= len("2027-03-31") else 0
    if LAST_PERIOD in codes:
        if all(each.get("display") != PERIOD_WORDS for each in codings_of(code)):
            return Says.PERIOD, day
        return Says.PREGNANT if day else Says.MAYBE, day
    if codes & DUE and value:
        return Says.PREGNANT, day - TERM_DAYS if day else 0
    if text == TICK_WORDS:
        return Says.MAYBE, 0
    row = catalogue.row_in(code, ("test",))
    if STATUS not in codes and (row is None or row.id != "pregnancy-test"):
        return None, 0
    test = lab_result_in(catalogue, members)
    if test.answer and test.answer.id == "positive":
        return Says.PREGNANT, 0
    if test.answer and test.answer.id == "negative":
        return Says.NOT if STATUS in codes else Says.NEGATIVE, 0
    unread = Says.MAYBE if row and test.waits else None  # until somebody codes the result
    return _said(catalogue, _value(members))[0] or unread, 0


def _value(members: Mapping[str, Any]) -> dict[str, Any]:
    return {"code": members.get("valueCodeableConcept") or {"text": members.get("valueString")}}


def _said(
    catalogue: ConceptCatalogue, *diagnoses: Mapping[str, Any], came_for: bool = False
) -> tuple[Says | None, str]:
    """With the outcome. Of several, the last in its course: a birth's reason is the pregnancy.

    A woman who ``came_for`` a childbirth may have left without one.
    """
    found: list[tuple[Says, str]] = []
    for members in diagnoses:
        meant = diagnosis_in(catalogue, members)
        if meant.certainty is Certainty.RULED_OUT:
            continue
        codes = _codes(meant.codes, members.get("code"))
        # A suspected miscarriage ends nothing.
        is_open = meant.certainty is Certainty.SUSPECTED or (came_for and _CHILDBIRTH in codes)
        found += [(Says.MAYBE, "") if is_open else _MEANS[e] for e in _MEANS.keys() & codes]
    return max(found) if found else (None, "")


@cached_by_resource
def _codes(meant: tuple[str, ...], concept: Any) -> frozenset[str]:
    """With their beginnings. W78 is a pregnancy in ICPC-2, and choking in ICD-10."""
    codes = list(meant)
    for coding in codings_of(concept):
        code, system = (
            text_or_empty(coding.get("code")),
            text_or_empty(coding.get("system")).lower(),
        )
        codes += [code.lower()] if "icpc" in system else [code] if "icd-10" in system else []
    sizes = (2, 3, 4, 5)
    return frozenset(e if e.isdecimal() else e.replace(".", "")[:n] for e in codes for n in sizes)
