"""What one record says about a pregnancy: by its codes, and without a code by a few usual words."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from enum import IntEnum
from functools import cache
from typing import Any, Final, NamedTuple, TypeAlias

from p2pmed.medical.fhir.display.codes import codes_in, codings_of, concept_text
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.display.sections import is_certificate
from p2pmed.medical.fhir.display.standing import is_over
from p2pmed.medical.fhir.reading import own_codes, status_of
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart.sources import UNSURE, first_day, moment_of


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


TERM_DAYS: Final = 280
LATELY_DAYS: Final = 14
"""So soon after an end no new pregnancy can be known."""
TICK_WORDS: Final = "Pregnant, or a child was born in the last six weeks"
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
_BORN: Final = re.compile(r"Born on (\d{4}-\d\d-\d\d)")

LAST_PERIOD: Final = "8665-2"
STATUS: Final = "82810-3"
REASON: Final = "29299-5"
DUE: Final = frozenset({"11778-8", "11779-6", "11780-4"})
TESTS: Final = frozenset({"2106-3", "2110-5", "2112-1", "2118-8", "80384-1"})
"""LOINC: last period; pregnancy status; reason for a visit; due dates; hCG, found or not."""
ANSWERS: Final = {
    **dict.fromkeys(("77386006", "LA15173-0", "10828004", "LA6576-8"), True),
    **dict.fromkeys(("60001007", "LA26683-5", "260385009", "LA6577-6"), False),
}
"""Pregnant or positive, and the opposite, by SNOMED CT and LOINC."""

Table: TypeAlias = tuple[tuple[str, Says], ...]
ICD_10: Final = (
    (r"O0[0-8]|O8|O9[0-2]|Z37|Z39|Z33\.?2", Says.ENDED),
    (r"O09|O[1-4]|Z3[3-6A]|Z32\.?0?1", Says.PREGNANT),
    (r"O[679]", Says.MAYBE),
)
ICPC_2: Final = (
    (r"W8[023]|W9[0-6]", Says.ENDED),
    (r"W0[35]|W7[89]|W8[145]", Says.PREGNANT),
)
SNOMED: Final = (
    (r"(17369002|19169002|66348005|11466000|169762003|714812005)$", Says.ENDED),
    (r"(77386006|72892002|47200007|424441002|424619006)$", Says.PREGNANT),
)
"""How codes begin. Miscarriage, birth, caesarean, postnatal visit, termination; pregnancies and
antenatal visits."""
_ITSELF: Final = re.compile(r"Z3[3-5]|W7[89]|W84|77386006|72892002|47200007")
"""Codes of the pregnancy itself: it does not end when one of its complaints does."""
_VISIT: Final = r"(?: (?:care|check|check-?up|contact|control|visit))?"
_WEEKS: Final = r"(?:[ ,:]*(?:week \d+|\d+ ?(?:w|wks?|weeks?|months?|周|个月)))?"
WORDS: Final = (
    (r"(?:not pregnant|未怀孕|未孕|pas enceinte|no embarazada|غير حامل)$", Says.NOT),
    (
        rf"(?:miscarriage|stillbirth|childbirth|gave birth|(?:normal )?delivery|post-?natal{_VISIT}"
        r"|流产|分娩|fausse couche|accouchement|aborto|parto|إجهاض|ولادة)$",
        Says.ENDED,
    ),
    (  # a threatened or planned one is no end
        r"(?:(?:spontaneous|induced|medical|surgical|complete|incomplete|missed|septic|early) )?"
        r"(?:abortion|miscarriage)$|termination of pregnancy$|pregnancy termination$"
        r"|(?:自然|人工|药物|完全|不全|稽留)流产$|(?:堕胎|小产|ivg)$"
        r"|avortement(?: (?:spontané|provoqué|complet|incomplet))?$"
        r"|aborto (?:espontáneo|inducido|provocado|completo|incompleto|retenido)$",
        Says.ENDED,
    ),
    (
        rf"{_WEEKS} ?(?:pregnan(?:t|cy)|antenatal|prenatal|anc|怀孕|妊娠|产检|孕检|grossesse"
        rf"|enceinte|embarazo|embarazada|حامل|حمل){_VISIT}{_WEEKS}$",
        Says.PREGNANT,
    ),
    (
        r"(?:\? ?|(?:suspected|possible|probable|maybe) )pregnan(?:t|cy)$|pregnan(?:t|cy) ?\?$",
        Says.MAYBE,
    ),
    (  # its complaints, also by their traditional names
        r"(?:(?:妊娠)?恶阻|妊娠(?:呕吐|剧吐|腹痛|水肿)|胎动不安|胎漏|子肿|子晕|子痫"
        r"|morning sickness|hyperemesis gravidarum)(?: \(tm\))?$"
        r"|(?:妊娠|怀孕|pregnan(?:t|cy)) \(tm\)$",
        Says.MAYBE,
    ),
)
"""The whole text must be these: "wants a pregnancy" is none."""
_TEST: Final = re.compile(
    r"pregnancy test|^upt$|^urine hcg$|妊娠试验|验孕|test de grossesse|prueba de embarazo"
    r"|اختبار الحمل"
)
_POSITIVE: Final = re.compile(r"pos|positi[fv][eo]?|\++|阳性|إيجابي")
_NEGATIVE: Final = re.compile(r"neg|n[eé]gati[fv][eo]?|-|阴性|سلبي")


def clues_in(record: bytes, members: Mapping[str, Any]) -> Iterator[Clue]:
    """What the resource says, each with the day on which it was so."""
    kind = plain(members.get("resourceType"))
    if kind not in TOLD_IN or status_of(members) in ("planned", "preparation"):
        return
    says, begun, day = None, 0, ""
    if kind == "Observation":
        says, begun = _observed(members)
    elif kind == "Condition":
        says, ended = _diagnosed(members)
        if ended:
            yield Clue(ended, Says.ENDED, 0, 0, record)
        if says is Says.ENDED and (told := _told_later(members)):
            yield Clue(told, says, 0, 0, record)
    elif kind == "Encounter":
        says = _said(*objects(members.get("reasonCode")), *objects(members.get("type")))
    elif kind == "Procedure":
        says = _said(members.get("code"))
    elif plain(members.get("questionnaire")).partition("|")[0] == ANTENATAL_FORM:
        says = Says.PREGNANT
    elif is_certificate(dict(members)) and concept_text(members.get("type")) == BIRTH_NOTICE:
        born = _BORN.search(plain(members.get("description")))
        says, day = (Says.ENDED, born[1]) if born else (None, "")
    if says is not None:
        yield Clue(_ordinal(day or occurred_day(members)), says, moment_of(members), begun, record)


def is_pregnancy(members: Mapping[str, Any]) -> bool:
    """Whether a Condition is a pregnancy itself, and not one of its complaints."""
    codes = list(own_codes(members))
    is_itself = not codes or any(map(_ITSELF.match, codes))
    return is_itself and _said(members.get("code")) is Says.PREGNANT


def _told_later(members: Mapping[str, Any]) -> int:
    """The day on which a recent end was written down: what spoke for a pregnancy until then, such
    as a test or the reason of a visit, meant that one.
    """
    day, told = (_ordinal(plain(members.get(name))) for name in ("onsetDateTime", "recordedDate"))
    return told if 0 < told - day <= LATELY_DAYS else 0


def _ordinal(text: str) -> int:
    day = first_day(text)
    return day.toordinal() if day else 0


def _observed(members: Mapping[str, Any]) -> tuple[Says | None, int]:
    """What it says, and the last period if it tells that."""
    code, text = members.get("code"), plain(members.get("valueString"))
    codes, value = frozenset(codes_in(code)), plain(members.get("valueDateTime"))
    day = _ordinal(value) if len(value) >= len("2027-03-31") else 0
    if LAST_PERIOD in codes:
        if all(each.get("display") != PERIOD_WORDS for each in codings_of(code)):
            return Says.PERIOD, day
        return Says.PREGNANT if day else Says.MAYBE, day
    if codes & DUE and value:
        return Says.PREGNANT, day - TERM_DAYS if day else 0
    if text == TICK_WORDS:
        return Says.MAYBE, 0
    if REASON in codes:
        return _said({"text": text}), 0
    if STATUS not in codes and not codes & TESTS and not _TEST.search(concept_text(code).lower()):
        return None, 0
    answer = members.get("valueCodeableConcept")
    said = [ANSWERS[each] for each in codes_in(answer) if each in ANSWERS]
    words = (text or concept_text(answer)).strip().lower()
    if True in said or _POSITIVE.fullmatch(words):
        return Says.PREGNANT, 0
    if said or _NEGATIVE.fullmatch(words):
        return Says.NOT if STATUS in codes else Says.NEGATIVE, 0
    return _said({"text": words}), 0


def _diagnosed(members: Mapping[str, Any]) -> tuple[Says | None, int]:
    """What it says of its first day, and the day on which the pregnancy ended by it."""
    says = _said(members.get("code"))
    if says is None:
        return None, 0
    if not UNSURE.isdisjoint(codes_in(members.get("verificationStatus"))):
        return Says.MAYBE, 0  # a suspected miscarriage ends nothing
    if not is_pregnancy(members):
        return says, 0
    ended = _ordinal(plain(members.get("abatementDateTime")))
    return (None, 0) if is_over(members) and not ended else (says, ended)


def _said(*concepts: Any) -> Says | None:
    """Of several, the last in a pregnancy's course: a birth's reason is the pregnancy."""
    found = []
    for concept in concepts:
        texts: list[tuple[Table, str]] = [(WORDS, " ".join(concept_text(concept).lower().split()))]
        for coding in codings_of(concept):
            code, system = plain(coding.get("code")).upper(), plain(coding.get("system")).lower()
            texts += [(table, code) for table in _tables(system)]
        for rows, text in texts:
            if _any_of(rows).match(text):
                found += [says for form, says in rows if re.match(form, text)]
    return max(found, default=None)


@cache
def _any_of(rows: Table) -> re.Pattern[str]:
    """One pattern for a whole table: most records say nothing of a pregnancy."""
    return re.compile("|".join(f"(?:{form})" for form, _ in rows))


def _tables(system: str) -> Iterator[Table]:
    """W78 is a pregnancy in ICPC-2, and choking in ICD-10."""
    if "icpc" in system:
        yield ICPC_2
    if "icd-10" in system or not system:
        yield ICD_10
    if "snomed" in system or not system:
        yield SNOMED
