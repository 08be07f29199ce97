"""What was found, decided or is to be taken, for each type of resource that a record holds.

Rule of this file: a table of small functions, one for each FHIR R4 resource type, that yield the
parts of its value in order; an empty part says nothing. What a resource is *about* is in
``record.py``, how it stands in ``record_status.py``.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.earlier.stored_english import read_stored_sentence, value_in_stored_text
from p2pmed.medical.fhir.display.checked_product import in_name
from p2pmed.medical.fhir.display.codes import (
    codings_of,
    concept_codes,
    concept_sentence,
    concept_text,
)
from p2pmed.medical.fhir.display.parts import join_parts, json_objects, member_text, text_or_empty
from p2pmed.medical.fhir.display.record_status import is_empty, status_marks
from p2pmed.medical.fhir.display.sections import is_certificate
from p2pmed.medical.fhir.display.specimens import SpecimenKind, specimen_kind, specimen_of
from p2pmed.medical.fhir.display.values import (
    choice_text,
    coded_texts,
    data_text,
    dosage_text,
    quantity_text,
    undated,
    until,
)
from p2pmed.medical.fhir.meals import meal_marked, measured_components
from p2pmed.medical.fhir.observations import observations_in
from p2pmed.sentences import Sentence, say, say_as, say_check

Members = Mapping[str, Any]
ANSWERED: Final = "Warning"
"""Names a warning that got its reason, where that is kept apart from its medicine."""
ANSWER_UNIT: Final = "urn:p2pmed:answer-unit"
"""The unit in which a form asked for a bare number: a reader may not have the form."""
WARNED: Final = "Given against a warning"
WARNED_OF: Final = "urn:p2pmed:warned-of"
"""In a warning about a medicine that was not given: that medicine's resource type."""
TASKS: Final = "urn:p2pmed:task"
"""The code system of this program's own Tasks."""
_DAY: Final = re.compile(r"\d{4}-\d\d-\d\d")
_MMHG: Final = re.compile(r"[\d.]+ mmHg")


def findings(members: Members) -> Iterator[str]:
    """The parts of a resource's value, without empty ones."""
    write = _BY_TYPE.get(str(members.get("resourceType")), _other)
    return filter(None, write(members))


def warned_of(members: Members) -> str:
    """The resource type of a warning's medicine; empty if that was given."""
    marks = (
        each for each in json_objects(members.get("extension")) if each.get("url") == WARNED_OF
    )
    return next((text_or_empty(each.get("valueCode")) for each in marks), "")


def warning_heading(members: Members) -> str:
    """What a warning about a medicine is called. Its stored code always says "given"."""
    return say("Warning about a medicine") if warned_of(members) else say(WARNED)


def components(value: Any) -> Iterator[str]:
    """Each component of an Observation with its value."""
    for part in json_objects(value):
        yield _joined(concept_sentence(part.get("code"), "name"), _finding(part) or say("no value"))


# --- tests ------------------------------------------------------------------------------------


def _observation(members: Members) -> Iterator[str]:
    yield _finding(members)
    if meal := meal_marked(members):
        yield meal.words
    pair = {
        concept_text(e.get("code")): _finding(e) for e in json_objects(members.get("component"))
    }
    numbers = [each.removesuffix(" mmHg") for each in pair.values() if _MMHG.fullmatch(each)]
    if [*pair] == ["upper", "lower"] and len(numbers) == len(members["component"]) == 2:
        yield say_as("pressure", *numbers, english="upper {0} mmHg; lower {1} mmHg")
    else:
        yield from components(measured_components(members))
    if specimen_kind(specimen := specimen_of(members)) is SpecimenKind.OTHER:
        yield specimen  # else it reads as a value of the blood
    yield until(members.get("effectivePeriod"))
    yield data_text(members.get("note"))  # such as that the blood was haemolysed


def _finding(members: Members) -> str:
    """A value with what the laboratory says of it, or why there is none."""
    value = choice_text(members, "value")
    if value and type(value) is str and "valueString" in members:
        value = say_as("result", value)
    if "valueDateTime" in members and _DAY.fullmatch(value):
        value = say_as("day", value)
    if not value and "dataAbsentReason" in members:
        reason = coded_texts(members["dataAbsentReason"]) or say("not known")
        typed = typed_text(members)  # as a visit keeps what cannot be
        value = say("{0} typed, not taken as a value", typed) if typed else ""
        value = value or say("no value: {0}", reason)
    ranges = json_objects(members.get("referenceRange"))
    reported = (
        coded_texts(members.get("interpretation")),
        *map(_range, ranges[: len(ranges) == 1]),
    )
    return _with(value, join_parts(", ", reported)) or join_parts(", ", reported)


def typed_text(members: Members) -> str:
    """What was typed, where an Observation or its component has no value; else empty."""
    return value_in_stored_text(
        concept_sentence(members.get("dataAbsentReason")), "absent", "typed"
    )


def _range(value: Members) -> str:
    """A reference range; of several, each is for other people, and none is chosen."""
    limits = {name: value[name] for name in ("low", "high") if name in value}
    text = text_or_empty(value.get("text")) or data_text(limits)
    kind = concept_text(value.get("type"))
    kind = say("normal") if not kind or kind.lower().startswith("normal") else kind
    whose = join_parts(", ", (concept_text(value.get("appliesTo")), _age(value.get("age"))))
    return (
        join_parts(": ", (say("{0} for {1}", kind, whose) if whose else kind, text)) if text else ""
    )


def _age(value: Any) -> str:
    text = data_text(value)
    return say("age {0}", text) if text else ""


def _report(members: Members) -> Iterator[str]:
    yield text_or_empty(members.get("conclusion")) or concept_text(members.get("conclusionCode"))
    for each in observations_in(members):
        if value := _finding(each):
            is_other = specimen_kind(specimen := specimen_of(each)) is SpecimenKind.OTHER
            marks = join_parts(", ", (specimen * is_other, *status_marks(each)))
            yield _with(_joined(concept_sentence(each.get("code"), "name"), value), marks)
    yield until(members.get("effectivePeriod"))


def _study(members: Members) -> Iterator[str]:
    """How it was taken, and of what part of the body."""
    yield text_or_empty(members.get("description"))
    for each in json_objects(members.get("series")):
        yield _joined(concept_text(each.get("modality")), concept_text(each.get("bodySite")))
        yield text_or_empty(each.get("description"))


def _risk(members: Members) -> Iterator[str]:
    for each in json_objects(members.get("prediction")):
        chance = choice_text(each, "probability") or concept_text(each.get("qualitativeRisk"))
        yield _joined(concept_text(each.get("outcome")), chance)


# --- illness ----------------------------------------------------------------------------------


def _condition(members: Members) -> Iterator[str]:
    chosen = (e for e in codings_of(members.get("code")) if e.get("userSelected") is True)
    name = text_or_empty(next(chosen, {}).get("display"))
    yield "" if name in concept_text(members.get("code")) else say_as("name", name)
    kinds = json_objects(members.get("category"))
    yield from (
        coded_texts(e) for e in kinds if "79378-6" in concept_codes(e)
    )  # LOINC: cause of death
    yield coded_texts(members.get("severity"))
    for stage in json_objects(members.get("stage")):
        yield concept_text(stage.get("summary"))
    onset = undated(members, "onset")
    yield say("onset {0}", onset) if onset else ""
    yield _abatement(members)


def _abatement(members: Members) -> str:
    day = text_or_empty(members.get("abatementDateTime")).partition("T")[0]
    if day:
        return say("until {0}", day)
    period = members.get("abatementPeriod")
    if isinstance(period, dict):
        return until({"end": period.get("end") or period.get("start")})
    over = undated(members, "abatement")
    is_over = over or members.get("abatementBoolean") is True
    return _joined(say_as("record", english="over"), over) if is_over else ""


def _allergy(members: Members) -> Iterator[str]:
    if members.get("criticality") == "high":
        yield say("high risk")
    for reaction in json_objects(members.get("reaction")):
        shown = coded_texts(reaction.get("manifestation"))
        more, severity = (
            text_or_empty(reaction.get("description")),
            text_or_empty(reaction.get("severity")),
        )
        if more.casefold() not in shown.casefold():
            shown = join_parts(", ", (shown, more))
        shown = _with(shown, say(severity))
        exactly = _exactly(reaction.get("substance"), members.get("code"))
        yield join_parts(": ", (exactly, shown))
    yield data_text(members.get("note"))


def _exactly(substance: Any, code: Any) -> str:
    """What somebody reacted to, where the allergy's own name is wider."""
    text = concept_text(substance)
    same = text.casefold() == concept_text(code).casefold() or set(concept_codes(substance)) & set(
        concept_codes(code)
    )
    return "" if same or not code else text


def _family(members: Members) -> Iterator[str]:
    for each in json_objects(members.get("condition")):
        onset = undated(each, "onset")
        yield _joined(concept_text(each.get("code")), say("({0})", onset) if onset else "")
    died = choice_text(members, "deceased")
    if died and members.get("deceasedBoolean") is not False:
        yield say("died") if members.get("deceasedBoolean") else say("died: {0}", died)


def _impression(members: Members) -> Iterator[str]:
    lines = summary.splitlines() if isinstance(summary := members.get("summary"), str) else ()
    # On one line, "Stop metformin" and "no fever" would read as one sentence.
    # A note that we worded keeps its lines, and its translation.
    is_typed = lines[1:] and "_summary" not in members
    yield (
        "; ".join(filter(None, map(text_or_empty, lines)))
        if is_typed
        else member_text(members, "summary")
    )
    for each in json_objects(members.get("finding")):
        yield concept_text(each.get("itemCodeableConcept"))


# --- what is given or done --------------------------------------------------------------------


def _drug(members: Members) -> Iterator[str]:
    said, dosage = in_name(members), members.get("dosageInstruction") or members.get("dosage")
    yield "" if "dosage" in said else dosage_text(dosage)
    yield "" if is_empty(members) or "quantity" in said else quantity_text(members.get("quantity"))
    yield until(members.get("effectivePeriod"))
    yield from _reasons(members)
    is_stated = members.get("resourceType") == "MedicationStatement"
    yield data_text(members.get("note")) if is_stated else ""  # such as that half of it is taken


def _vaccine(members: Members) -> Iterator[str]:
    for each in json_objects(members.get("protocolApplied")):
        number, series = choice_text(each, "doseNumber"), choice_text(each, "seriesDoses")
        if number:
            yield say("dose {0} of {1}", number, series) if series else say("dose {0}", number)
    yield undated(members, "occurrence")
    yield from _reasons(members)
    for each in json_objects(members.get("reaction")):
        detail = each.get("detail")
        reported = text_or_empty(detail.get("display")) if isinstance(detail, dict) else ""
        yield say("reaction: {0}", reported) if reported else ""


def _procedure(members: Members) -> Iterator[str]:
    yield undated(members, "performed")
    yield until(members.get("performedPeriod"))
    yield coded_texts(members.get("outcome"))
    complication = concept_text(members.get("complication"))
    yield say("complication: {0}", complication) if complication else ""
    yield from _reasons(members)


def _device_use(members: Members) -> Iterator[str]:
    yield until(members.get("timingPeriod"))
    yield from _reasons(members)


def _reasons(members: Members) -> Iterator[str]:
    """Why it was done, or why not."""
    for name in ("statusReason", "statusReasonCodeableConcept", "reasonCode"):
        yield concept_sentence(members.get(name), "complaint" if name == "reasonCode" else "entry")


# --- what is planned --------------------------------------------------------------------------


def _plan(members: Members) -> Iterator[str]:
    yield member_text(members, "description")
    for activity in json_objects(members.get("activity")):
        detail = activity.get("detail")
        if isinstance(detail, dict):
            words = concept_sentence(detail.get("code"), "entry") or text_or_empty(
                detail.get("description")
            )
            marks = (say_as("name", each) for each in status_marks(detail))
            yield _with(words, join_parts(", ", marks))
    yield until(members.get("period"))


def _goal(members: Members) -> Iterator[str]:
    for target in json_objects(members.get("target")):
        yield _joined(concept_text(target.get("measure")), choice_text(target, "detail"))
    yield coded_texts(members.get("achievementStatus"))


def _advice(members: Members) -> Iterator[str]:
    for each in json_objects(members.get("recommendation")):
        words = (concept_text(each.get(name)) for name in ("vaccineCode", "forecastStatus"))
        days = (
            text_or_empty(date.get("value")) for date in json_objects(each.get("dateCriterion"))
        )
        yield _joined(*words, *(day.partition("T")[0] for day in days))


def _consent(members: Members) -> Iterator[str]:
    provision = members.get("provision")
    yield say(text_or_empty(provision.get("type"))) if isinstance(provision, dict) else ""
    yield coded_texts(members.get("category"))


# --- all else ---------------------------------------------------------------------------------


def _document(members: Members) -> Iterator[str]:
    text = member_text(members, "description")
    yield read_stored_sentence(text, "paper") if is_certificate(dict(members)) else text
    for each in json_objects(members.get("content")):
        attachment = each.get("attachment")
        yield text_or_empty(attachment.get("title")) if isinstance(attachment, dict) else ""


def _message(members: Members) -> Iterator[str]:
    for each in json_objects(members.get("payload")):
        yield member_text(each, "contentString")


def _answers(members: Members) -> Iterator[str]:
    for form in json_objects([members.get("_questionnaire")]):
        titles = (
            text_or_empty(each.get("valueString")) for each in json_objects(form.get("extension"))
        )
        yield from (say_as("name", each) for each in titles)
    for requested, reported in answered(members):
        yield say(
            "{0} {1}" if requested.endswith("?") else "{0}: {1}",
            say_as("name", requested),
            reported,
        )


def answered(members: Members) -> Iterator[tuple[str, str]]:
    """Each question of a QuestionnaireResponse that has an answer, with the answer."""
    waiting = json_objects(members.get("item"))[::-1]
    while waiting:
        item = waiting.pop()
        answers = json_objects(item.get("answer"))
        each_reported = (
            concept_sentence(each.get("valueCoding"), "name") or choice_text(each, "value")
            for each in answers
        )
        if reported := join_parts(", ", each_reported):
            for unit in (
                e for e in json_objects(item.get("extension")) if e.get("url") == ANSWER_UNIT
            ):
                reported = join_parts(
                    " ", (reported, say_as("name", text_or_empty(unit.get("valueString"))))
                )
            yield text_or_empty(item.get("text")) or text_or_empty(item.get("linkId")), reported
        inner = [each for answer in answers for each in json_objects(answer.get("item"))]
        waiting += (inner + json_objects(item.get("item")))[::-1]


def is_call(members: Members) -> bool:
    """Whether a resource notes a telephone call that the clinic made."""
    codings = codings_of(members.get("code")) if members.get("resourceType") == "Task" else []
    return any((each.get("system"), each.get("code")) == (TASKS, "call") for each in codings)


def _task(members: Members) -> Iterator[str]:
    results = {
        "comes": say("Will come"),
        "again": say("Call again tomorrow"),
        "unanswered": say("No answer"),
        "elsewhere": say("Treated elsewhere"),
        "moved": say("Has moved"),
        "unwilling": say("The patient declines"),
        "wrong": say("Wrong number"),
        "died": say("Reported to have died"),
        "lives": say("No, is alive"),
    }
    for each in json_objects(members.get("output")) if is_call(members) else ():
        yield results.get(text_or_empty(each.get("valueCode")), "")
    yield from _other(members)


def _other(members: Members) -> Iterator[str]:
    yield choice_text(members, "value")
    yield concept_sentence(members.get("severity"), "name")
    detail = member_text(members, "detail")
    if concept_text(members.get("code")) in (WARNED, ANSWERED):
        detail = read_stored_sentence(detail, "warned")
    yield say_check(detail) if isinstance(detail, Sentence) else detail
    yield until(members.get("period"))
    yield from _reasons(members)


_BY_TYPE: Final[Mapping[str, Callable[[Members], Iterator[str]]]] = {
    "AllergyIntolerance": _allergy,
    "CarePlan": _plan,
    "ClinicalImpression": _impression,
    "Communication": _message,
    "Condition": _condition,
    "Consent": _consent,
    "DeviceUseStatement": _device_use,
    "DiagnosticReport": _report,
    "DocumentReference": _document,
    "FamilyMemberHistory": _family,
    "Goal": _goal,
    "ImagingStudy": _study,
    "Immunization": _vaccine,
    "ImmunizationRecommendation": _advice,
    "MedicationAdministration": _drug,
    "MedicationDispense": _drug,
    "MedicationRequest": _drug,
    "MedicationStatement": _drug,
    "Observation": _observation,
    "Procedure": _procedure,
    "QuestionnaireResponse": _answers,
    "RiskAssessment": _risk,
    "Task": _task,
}


def _joined(*text: str) -> str:
    return join_parts(" ", text)


def _with(text: str, remark: str) -> str:
    return say("{0} ({1})", text, remark) if text and remark else text
