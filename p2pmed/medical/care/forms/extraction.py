"""What answers say beyond the form: observations, conditions, tasks as records of their own.

Two ways of HL7's Structured Data Capture: an item with a code and ``observationExtract`` becomes an
Observation; an item with ``definitionExtract`` becomes a resource, whose elements are answers whose
``definition`` names them, and fixed values (``definitionExtractValue``).

Rule: nothing is made of a question that was not asked or not answered. Ids are made of the
response's id and the item, so that the same response never gives two.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from hashlib import sha256
from typing import Any, Final

from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.medical.care.forms.answer_parser import Member, given, shown
from p2pmed.medical.care.forms.filled_form import Filled, FilledItem, exclusive_answers
from p2pmed.medical.care.forms.questionnaire import Extension, Item, Questionnaire
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.fhir.json import JsonNumber
from p2pmed.medical.fhir.meals import Meal
from p2pmed.medical.fhir.schema import is_resource_type, json_element_names
from p2pmed.sentences import say, say_as

OBSERVATION: Final = "sdc-questionnaire-observationExtract"
CATEGORY: Final = "sdc-questionnaire-observation-extract-category"
DEFINITION: Final = "sdc-questionnaire-definitionExtract"
VALUE: Final = "sdc-questionnaire-definitionExtractValue"
SEE_FIRST: Final = "urn:p2pmed:form:see-first"
SUGAR: Final = "14743-9"
TYPES: Final = "http://hl7.org/fhir/StructureDefinition/"
SURVEY: Final = {
    "coding": [
        {"system": "http://terminology.hl7.org/CodeSystem/observation-category", "code": "survey"}
    ]
}
DATES: Final = ("recordedDate", "authoredOn", "dateAsserted", "recorded")
EVENTS: Final = ("effective", "performed", "occurrence")
"""Elements that get the time of the form, unless an answer fills them."""
SUBJECTS: Final = ("subject", "patient", "for")
"""By which element a resource names its patient."""


def extracted(filled: Filled, response: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    """Resources that the answers give. ``response`` has its id, subject and the time."""
    for requested in filled.every():
        if not requested.is_asked or not requested.is_answered():
            continue
        is_new = requested.answers and not requested.known
        if is_new and requested.item.code and _inherited(filled, requested, OBSERVATION) is True:
            yield from _observations(filled, requested, response)
        for each in requested.item.all(DEFINITION):
            if not _fault(requested.item, each):
                yield _defined(requested, each, response)


def danger_signs(filled: Filled) -> tuple[str, ...]:
    """What the form itself calls an emergency, by its items with ``SEE_FIRST``: a question's
    answers that rule out no others; without any of those, that such a notice is shown.
    """
    marked = [each for each in filled.every() if each.is_asked and each.item.says(SEE_FIRST)]
    reported = (
        shown(e)
        for one in marked
        for e in one.answers
        if shown(e) not in exclusive_answers(one.item)
    )
    if signs := tuple(say_as("name", each) for each in reported):
        return signs
    is_shown = any(each.item.type == "display" and not each.unsure for each in marked)
    return (say("An emergency by the limits of a form"),) if is_shown else ()


def terms_of(form: Questionnaire) -> frozenset[str]:
    """A form's own words: its questions, the answers that it offers, and its fixed texts."""
    items = list(form.every())
    offered = (shown(given(each)) for item in items for each in item.answer_option)
    fixed = (e.value_string for item in items for v in item.all(VALUE) for e in v.extension)
    return frozenset(filter(None, (*(each.text for each in items), *offered, *fixed)))


def as_terms(value: Any, terms: frozenset[str]) -> Any:
    """A resource in which these words are marked as ours, so that pages say them in the reader's
    language. What somebody typed stays as it is; pages translate a response's questions anyway.
    """
    if isinstance(value, list):
        return [as_terms(each, terms) for each in value]
    if not isinstance(value, dict):
        return value
    found = {name: as_terms(each, terms) for name, each in value.items()}
    for name in ("valueString", "description", *(() if "linkId" in value else ("text",))):
        if type(text := value.get(name)) is not str:
            continue
        if terms.issuperset(parts := [text] if text in terms else text.split(", ")):
            found[name] = join_parts(", ", (say_as("name", each) for each in parts))
    return found


def _inherited(filled: Filled, requested: FilledItem, name: str) -> Any:
    """What the nearest extension of a name says: the item's, of one above it, or the form's."""
    here: FilledItem | None = requested
    while here is not None:
        if (found := here.item.says(name)) is not None:
            return found
        here = here.above
    return filled.form.says(name)


def _id(response: Mapping[str, Any], requested: FilledItem, what: str) -> str:
    return sha256(f"{response['id']} {requested.name} {what}".encode()).hexdigest()[:32]


# --- observations ----------------------------------------------------------------------------


def _observations(
    filled: Filled, requested: FilledItem, response: Mapping[str, Any]
) -> Iterator[dict[str, Any]]:
    """One for each answer."""
    item = requested.item
    chosen = [each for each in item.code if any(_is_chosen(one) for one in each.extension)]
    codes = [
        {name: value for name, value in (("system", c.system), ("code", c.code)) if value}
        | ({"display": c.display} if c.display else {})
        for c in chosen or item.code
    ]
    category = _inherited(filled, requested, CATEGORY)
    for number, answer in enumerate(requested.answers):
        name, value = _measured(item, answer)
        yield {
            "resourceType": "Observation",
            "id": _id(response, requested, str(number)),
            "status": "final",
            "category": [_concept(category) if category else SURVEY],
            "code": {"coding": codes, **({"text": item.text} if item.text else {})},
            "subject": response["subject"],
            "effectiveDateTime": response["authored"],
            name: value,
            "derivedFrom": [{"reference": f"QuestionnaireResponse/{response['id']}"}],
            **(Meal.FASTING.members if _is_fasting_sugar(filled, item) else {}),
        }


def _is_fasting_sugar(filled: Filled, item: Item) -> bool:
    """Whether an item is a sugar, and the form's question ``fasting`` was answered with yes."""
    if all(each.code != SUGAR for each in item.code):
        return False
    said = (e.answers for e in filled.every() if e.is_asked and e.item.link_id == "fasting")
    return any(("valueBoolean", True) in answers for answers in said)


def _is_chosen(extension: Extension) -> bool:
    return extension.name == OBSERVATION and extension.value is True


def _concept(value: Any) -> dict[str, Any]:
    return {
        "coding": [
            {"system": each.system, "code": each.code}
            | ({"display": each.display} if each.display else {})
            for each in value.coding
        ]
    }


def _measured(item: Item, answer: Member) -> Member:
    """An answer as an Observation's value: a number with its unit, a code as a concept."""
    name, value = answer
    match name:
        case "valueCoding":
            plain = {key: each for key, each in value.items() if key != "extension"}
            return "valueCodeableConcept", {"coding": [plain], "text": shown(answer)}
        case "valueDecimal" | "valueInteger":
            if not item.units:
                return (
                    ("valueInteger", value)
                    if name == "valueInteger"
                    else (
                        "valueQuantity",
                        {"value": value},
                    )
                )
            unit = item.units[0]
            made = {"value": value, "unit": unit.display or unit.code}
            return "valueQuantity", made | (
                {"system": unit.system, "code": unit.code} if unit.system else {}
            )
        case "valueDate":
            return "valueDateTime", value
        case "valueUri":
            return "valueString", value
    return answer


# --- by definition ---------------------------------------------------------------------------


def check_extraction(item: Item) -> str:
    """Why an item cannot become a record; empty if it can, or is not meant to."""
    if isinstance(item.says(OBSERVATION), str):
        return "observations within others are not made"
    if any(each.part("expression") for each in item.all(VALUE)):
        return "calculated values are not put into records"
    return next(filter(None, (_fault(item, each) for each in item.all(DEFINITION))), "")


def _fault(item: Item, extension: Extension) -> str:
    """Why the resource that an extension asks for is not made; empty if it is."""
    kind = _kind(extension)
    if not is_resource_type(kind):
        return f"{extension.part('definition')} is no resource type of FHIR R4"
    if kind == "Patient":
        return "a form does not change who the patient is"
    for below in _scope(item):
        for path in _paths(below, kind):
            try:
                _place({}, kind, path, [])
            except INPUT_ERRORS as error:
                return error.sentence
    return ""


def unused_definitions(form: Questionnaire) -> list[str]:
    """The linkIds of questions that name an element of a resource, but of which none is made."""
    used: set[str] = set()
    for item in form.every():
        for kind in map(_kind, item.all(DEFINITION)):
            used |= {each.link_id for each in _scope(item) if any(_paths(each, kind))}
        if item.says(OBSERVATION) is True or form.says(OBSERVATION) is True:
            used |= {each.link_id for each in _scope(item) if each.code}
    named = (each for each in form.every() if each.is_question and "#" in each.definition)
    return [each.link_id for each in named if each.link_id not in used]


def _kind(extension: Extension) -> str:
    return str(extension.part("definition") or "").partition("|")[0].removeprefix(TYPES)


def _scope(item: Item) -> Iterator[Item]:
    yield item
    for each in item.item:
        yield from _scope(each)


def _paths(item: Item, kind: str) -> Iterator[str]:
    """Elements of a resource that an item fills."""
    for each in (item.definition, *(str(e.part("definition") or "") for e in item.all(VALUE))):
        type_, _, path = each.partition("#")
        if type_.partition("|")[0] == TYPES + kind and path:
            yield path


def _defined(
    requested: FilledItem, extension: Extension, response: Mapping[str, Any]
) -> dict[str, Any]:
    kind = _kind(extension)
    made: dict[str, Any] = {"resourceType": kind, "id": _id(response, requested, kind)}
    for element in SUBJECTS:
        if json_element_names(kind, element):
            made[element] = response["subject"]
            break
    for each in requested.every():
        if not each.is_asked or not each.is_answered():
            continue
        for fixed in each.item.all(VALUE):
            path = str(fixed.part("definition") or "").partition("#")[2]
            value = next((one for one in fixed.extension if one.name == "fixed-value"), None)
            if value is not None and path in _paths(each.item, kind):
                _place(made, kind, path, [_fixed(value)])
        own = each.item.definition.partition("#")[2]
        if each.answers and own in _paths(each.item, kind):
            _place(made, kind, own, [_measured(each.item, answer) for answer in each.answers])
    if dated := next((name for name in DATES if json_element_names(kind, name)), ""):
        made.setdefault(dated, response["authored"])
    elif event := next((name for name in EVENTS if json_element_names(kind, name)), ""):
        has_time = any(
            spelling == f"{event}DateTime" for spelling, *_ in json_element_names(kind, event)
        )
        if has_time and not any(name.startswith(event) for name in made):
            made[f"{event}DateTime"] = response["authored"]
    return made


def _fixed(extension: Extension) -> Member:
    value = extension.value
    if hasattr(value, "coding"):
        return "valueCodeableConcept", _concept(value)
    return "valueString", value if isinstance(value, bool | str) else JsonNumber(value)


def _place(made: dict[str, Any], kind: str, path: str, answers: Sequence[Member]) -> None:
    """Put answers where an element of a resource stands, such as ``Condition.code.text``.

    Raises ``Invalid`` if there is no such element.
    """
    here, owner = made, kind
    parts = path.split(".")[1:]
    for at, part in enumerate(parts):
        choices = json_element_names(owner, part.removesuffix("[x]"))
        if not choices:
            raise Invalid(say("{0} is no element of FHIR R4", path))
        field, type_, several = choices[0]
        if at < len(parts) - 1:
            inner: Any = here.setdefault(field, [{}] if several else {})
            here, owner = (inner[0] if several else inner), type_
        elif answers:
            field, values = _fitting(path, choices, answers)
            here[field] = [*here.get(field, []), *values] if several else values[0]


def _fitting(
    path: str, choices: Sequence[tuple[str, str, bool]], answers: Sequence[Member]
) -> tuple[str, list[Any]]:
    """The spelling of an element that takes these answers, and their values as it has them."""
    for field, type_, _ in choices:
        values = [_as(type_, *answer) for answer in answers]
        if None not in values:
            return field, values
    raise Invalid(say("{0}: the answer is of another type", path))


def _as(type_: str, name: str, value: Any) -> Any:
    """An answer as an element of a type has it; ``None`` if it cannot be."""
    match type_:
        case "CodeableConcept":
            return (
                value
                if name == "valueCodeableConcept"
                else ({"text": value} if name == "valueString" else None)
            )
        case "Coding":
            return value["coding"][0] if name == "valueCodeableConcept" else None
        case "code":
            if name == "valueCodeableConcept":
                return value["coding"][0].get("code")
            return value if name == "valueString" else None
        case "Quantity" | "SimpleQuantity" | "Age" | "Duration":
            return value if name == "valueQuantity" else None
        case "Annotation":
            return {"text": value} if name == "valueString" else None
        case "string" | "markdown" | "uri":
            if name == "valueCodeableConcept":
                return value["text"]
            return value if name == "valueString" else None
        case "boolean":
            return value if isinstance(value, bool) else None
        case "date" | "dateTime":
            return value if name == "valueDateTime" else None
        case "integer" | "positiveInt" | "unsignedInt" | "decimal":
            return value if isinstance(value, JsonNumber) else None
    return None
