"""Which parts of a form do not work here: named when it is loaded, never left out silently.

Rule: what would change the meaning of the answers refuses the form. Other parts that do
not work are named, item by item, and the form is taken.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Final

from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.medical.care.forms.conditions import OPERATORS
from p2pmed.medical.care.forms.expressions import check_expression, names_in
from p2pmed.medical.care.forms.extraction import SEE_FIRST, check_extraction, unused_definitions
from p2pmed.medical.care.forms.filled_form import ASKED_IF, CALCULATED, CHECK_FIRST, INITIAL, Offer
from p2pmed.medical.care.forms.questionnaire import Expression, Extension, Item, Questionnaire
from p2pmed.sentences import say

ITEMS_MAX: Final = 2_000
EXPRESSIONS_MAX: Final = 200_000
TYPES: Final = frozenset(
    {
        *("group", "display", "boolean", "decimal", "integer", "date", "dateTime", "time"),
        *("string", "text", "url", "choice", "open-choice", "quantity"),
    }
)
USED: Final = frozenset(
    {
        *("questionnaire-unit", "questionnaire-unitOption", "questionnaire-hidden"),
        *("questionnaire-itemControl", "questionnaire-minOccurs", "questionnaire-maxOccurs"),
        *("minValue", "maxValue", "minLength", "maxDecimalPlaces", "ordinalValue", "itemWeight"),
        *("variable", "sdc-questionnaire-calculatedExpression", "cqf-expression"),
        *("sdc-questionnaire-enableWhenExpression", "sdc-questionnaire-initialExpression"),
        *("sdc-questionnaire-observationExtract", "sdc-questionnaire-definitionExtract"),
        *("sdc-questionnaire-observation-extract-category", "sdc-questionnaire-launchContext"),
        *("sdc-questionnaire-definitionExtractValue", "questionnaire-optionExclusive"),
        *("sdc-questionnaire-observationLinkPeriod", SEE_FIRST, CHECK_FIRST),
    }
)
"""Extensions of which a form here makes use."""
LOOKS: Final = frozenset(
    {
        *("questionnaire-choiceOrientation", "questionnaire-displayCategory", "entryFormat"),
        *("questionnaire-sliderStepValue", "sdc-questionnaire-width"),
        *("sdc-questionnaire-shortText", "sdc-questionnaire-preferredTerminologyServer"),
        *("sdc-questionnaire-openLabel", "sdc-questionnaire-performerType", "designNote"),
        *("questionnaire-optionPrefix", "sdc-questionnaire-columnCount"),
    }
)
ABOUT: Final = ("rendering-", "artifact-", "cpg-knowledge", "structuredefinition-")
"""How names begin. Both say how a form looks, or who made it: it says the same without."""
CALCULATIONS: Final = (
    "sdc-questionnaire-calculatedExpression",
    "sdc-questionnaire-initialExpression",
    "sdc-questionnaire-enableWhenExpression",
    "variable",
)
VARIABLES: Final = frozenset({"resource", "context", "questionnaire", "qitem", "patient", "ucum"})
"""What an expression may name without having defined it."""


def check_form(form: Questionnaire) -> None:
    """Raise ``Invalid`` if answers to the form would not mean what its author meant."""
    every = list(form.every())
    if not every and not form.url:
        raise Invalid("the form has no url and no items")
    size = sum(len(each.expression) for owner in (form, *every) for each in owner.expressions())
    if size > EXPRESSIONS_MAX:
        raise Invalid(
            say("the form's expressions are longer than {0} characters", EXPRESSIONS_MAX),
            code="too-long",
        )
    if len(every) > ITEMS_MAX:
        raise Invalid(say("the form has {0} items where {1} can be", len(every), ITEMS_MAX))
    links = Counter(item.link_id for item in every if item.type != "display")
    named = {item.link_id for item in every}  # texts take no answer, so they may share one
    for link, count in links.items():
        if not link or count > 1:
            raise Invalid(say("linkId {0}: each item needs one of its own", repr(link)))
    if form.modifier_extension or any(item.modifier_extension for item in every):
        raise Invalid("the form has a modifierExtension, which changes what it means")
    for item in every:
        if item.type not in TYPES and item.required:
            raise Invalid(
                say("{0}: needs an answer of the type {1}, not made", item.link_id, item.type)
            )
        if len(item.enable_when) > 1 and item.enable_behavior not in ("all", "any"):
            raise Invalid(
                say("{0}: enableBehavior must say whether all or any count", item.link_id)
            )
        for each in item.enable_when:
            if each.operator not in OPERATORS:
                raise Invalid(
                    say("{0}: no comparison is called {1}", item.link_id, repr(each.operator))
                )
            if each.answer is None:
                raise Invalid(
                    say(
                        "{0}: compares {1} with nothing known here",
                        item.link_id,
                        repr(each.question),
                    )
                )
            if each.question not in named:
                raise Invalid(
                    say("{0}: depends on {1}, which is nowhere", item.link_id, repr(each.question))
                )


def unsupported_features(form: Questionnaire) -> Iterator[str]:
    """What does not work here, in words, beginning with the item."""
    yield from _extensions("the form", form.extension, VARIABLES | _defined(form.extension))
    if form.all("sdc-questionnaire-definitionExtract"):
        yield "the form: records are made of items, not of the whole form"
    if not any(item.is_question and not item.is_hidden for item in form.every()):
        yield "the form: it has no question"
    unknown = set()
    for item, defined in _scoped(form.items, VARIABLES | _defined(form.extension)):
        if item.is_hidden or item.read_only:
            own = (*item.all(CALCULATED), *item.all(INITIAL))
            unknown |= {item.link_id for each in own if _fault(each, defined)}
        name = item.link_id or "a text"
        if item.type == "attachment":
            yield say("{0}: pictures and files cannot be given as answers", name)
        elif item.type == "choice" and not (item.answer_option or item.answer_value_set):
            yield say("{0}: it offers no answer to choose", name)
        elif item.type not in TYPES:
            yield say("{0}: answers of the type {1} cannot be given", name, item.type)
        extensions = (
            *item.extension,
            *(item.beside_text.extension if item.beside_text else ()),
            *(each for option in item.answer_option for each in option.extension),
            *(each for code in item.code for each in code.extension),
        )
        yield from _extensions(name, extensions, defined)
        if fault := check_extraction(item):
            yield say("{0}: its answers become no record of their own: {1}", name, fault)
    if unused := unused_definitions(form):
        links = ", ".join(unused[:8]) + (", …" if unused[8:] else "")
        yield say("{0}: answers stay in the form: a definition alone makes no record", links)
    for item in form.every():
        if needed := unknown & _requested_by(item):
            name = item.link_id or "a text"
            yield say(
                "{0}: asked whether it applies or not: {1} is not calculated", name, min(needed)
            )


def unweighed(offers: Mapping[str, Offer]) -> Iterator[str]:
    """Of a form with a score: questions with answers that have no weight. Those without any weight
    are taken to be no part of the score, unless no question has one.
    """
    has_any = any(each.weight is not None for offer in offers.values() for each in offer.options)
    for link, offer in offers.items():
        without = [each.text for each in offer.options if each.weight is None]
        if without and (len(without) < len(offer.options) or not has_any):
            yield say(
                "{0}: no score is given if it needs the answer {1}: it has no weight",
                link,
                without[0],
            )


def _scoped(
    items: tuple[Item, ...], defined: frozenset[str]
) -> Iterator[tuple[Item, frozenset[str]]]:
    """All items, each with the variables that it may name."""
    for item in items:
        here = defined | _defined(item.extension)
        yield item, here
        yield from _scoped(item.item, here)


def _requested_by(item: Item) -> frozenset[str]:
    """The linkIds that the condition of an item names."""
    if found := item.calculates(ASKED_IF):
        return names_in(found.expression, "literal")
    return frozenset(each.question for each in item.enable_when)


def _defined(extensions: tuple[Extension, ...]) -> frozenset[str]:
    values = (each.value for each in extensions if each.name == "variable")
    return frozenset(each.name for each in values if isinstance(each, Expression))


def _extensions(
    name: str, extensions: tuple[Extension, ...], defined: frozenset[str]
) -> Iterator[str]:
    for each in extensions:
        if each.name in CALCULATIONS:
            fault = _fault(each, defined)
            if fault:
                yield say(
                    "{0}: {1} is not calculated: {2}", name, each.name.rpartition("-")[2], fault
                )
        elif each.name not in USED | LOOKS and not each.name.startswith(ABOUT):
            yield say("{0}: {1} has no effect", name, each.name or "an extension")


def _fault(extension: Extension, defined: frozenset[str]) -> str:
    """Why a calculation cannot be carried out; empty if it can."""
    found = extension.value
    if not isinstance(found, Expression) or found.language != "text/fhirpath":
        return "it is not in FHIRPath"
    unknown = names_in(found.expression, "variable") - defined
    if unknown:
        return say("%{0} is not known", min(unknown))
    try:
        check_expression(found.expression)
    except INPUT_ERRORS as error:
        return error.sentence
    return ""
