"""A form while it is filled in: what is asked, what was answered, what follows from it.

Rule: pure, and the same for a page and a program. Answers come as people typed them; what is not
asked because of other answers counts nowhere and is not kept. Conditions and calculations are
worked out again until nothing changes.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Any, Final

from p2pmed.errors import ConfigError
from p2pmed.medical.care.forms.conditions import is_met
from p2pmed.medical.care.forms.expressions import calculate
from p2pmed.medical.care.forms.questionnaire import Expression, Extension, Item, Questionnaire
from p2pmed.medical.care.forms.reading import (
    Clock,
    Fault,
    Member,
    Option,
    given,
    read_answer,
    shown,
)
from p2pmed.medical.fhir.json import spelled
from p2pmed.values import Mutable, Value, field

__all__ = ["Asked", "Filled", "Offer", "fill"]

Path = tuple[str | int, ...]
"""Which item: its linkId; within a group that repeats, the group's and the number before it."""

TITLE: Final = "http://hl7.org/fhir/StructureDefinition/display"
"""Of an answered form: what it was called, for those who do not have it."""
ROUNDS_MAX: Final = 12
REPEATS_MAX: Final = 100
CALCULATED: Final = "sdc-questionnaire-calculatedExpression"
INITIAL: Final = "sdc-questionnaire-initialExpression"
ASKED_IF: Final = "sdc-questionnaire-enableWhenExpression"


class Offer(Value):
    """What a question offers."""

    options: tuple[Option, ...] = ()
    is_searched: bool = False
    """Its value set is long: these are those that fit the words that were typed."""


class Asked(Mutable):
    """An item of the form, as it stands with these answers."""

    item: Item
    path: Path
    above: Asked | None
    offer: Offer = Offer()
    typed: tuple[str, ...] = ()
    answers: tuple[Member, ...] = ()
    fault: str = ""
    is_asked: bool = True
    below: list[Asked] = field(default_factory=list)

    @property
    def name(self) -> str:
        """Of its field on a page."""
        return json.dumps(self.path, ensure_ascii=False, separators=(",", ":"))

    @property
    def mark(self) -> str:
        """What a page notes as shown: its name, and the value that was calculated for it."""
        return self.name + "".join(map(shown, self.answers)) if self.is_calculated else self.name

    @property
    def is_calculated(self) -> bool:
        """Whether the form answers it by itself."""
        return bool(self.item.calculates(CALCULATED))

    def every(self) -> Iterator[Asked]:
        """This one and all below, in their order."""
        yield self
        for each in self.below:
            yield from each.every()

    def is_answered(self) -> bool:
        """Whether anything in it was answered."""
        return any(each.answers and each.is_asked for each in self.every())


class Filled(Mutable):
    """An answered form."""

    form: Questionnaire
    top: list[Asked]

    def every(self) -> Iterator[Asked]:
        """All items, in their order."""
        for each in self.top:
            yield from each.every()

    def faults(self) -> list[Asked]:
        """What must be answered otherwise."""
        return [each for each in self.every() if each.fault and each.is_asked]

    def response(self) -> dict[str, Any]:
        """As a FHIR QuestionnaireResponse, numbers as they were written."""
        return {
            "resourceType": "QuestionnaireResponse",
            "questionnaire": self.form.canonical,
            "_questionnaire": {"extension": [{"url": TITLE, "valueString": self.form.called}]},
            "status": "completed",
            "item": [found for each in self.top if (found := _kept(each))],
        }


def _kept(asked: Asked) -> dict[str, Any]:
    """An item of the response; nothing if it was not asked or has no answer."""
    below = [found for each in asked.below if (found := _kept(each))]
    if not asked.is_asked or asked.item.type == "display" or not (asked.answers or below):
        return {}
    head = {"linkId": asked.item.link_id}
    head |= {"text": asked.item.text} if asked.item.text else {}
    answers: list[dict[str, Any]] = [{name: value} for name, value in asked.answers]
    if asked.item.is_question:
        if below and answers:
            answers[0]["item"] = below
        return {**head, "answer": answers} if answers else {}
    return {**head, "item": below}


def fill(
    form: Questionnaire,
    answers: Mapping[str, Any],
    offers: Mapping[str, Offer],
    clock: Clock,
    *,
    seen: Collection[str] | None = None,
    patient: Mapping[str, Any] | None = None,
) -> Filled:
    """The form with ``answers``: by linkId a text or several; for a group that repeats, an object
    of such answers for each time. On a page ``seen`` are the names of fields that were shown: the
    others begin with their initial values.

    Raises ``ConfigError`` for an answer to what the form does not ask.
    """
    top = _asked(form.items, answers, (), None, _Page(offers, clock, seen))
    filled = Filled(form, top)
    known = {each.item.link_id for each in filled.every()}
    for link in answers:
        if link not in known:
            raise ConfigError(f"{link[:64]!r} is no question of the form")
    calculation = _Calculation(filled, clock, patient or {})
    if seen is not None:
        calculation.begin(seen)
    calculation.settle()
    for each in filled.every():
        each.fault = each.fault or _missing(each)
    return filled


class _Page(Value):
    """What is known before the answers."""

    offers: Mapping[str, Offer]
    clock: Clock
    seen: Collection[str] | None


def _asked(
    items: Sequence[Item],
    answers: Mapping[str, Any],
    prefix: Path,
    above: Asked | None,
    page: _Page,
) -> list[Asked]:
    """Items with their answers, a group that repeats as often as it was answered."""
    made = []
    for item in items:
        if item.type == "group" and item.repeats:
            times = _times(item, answers.get(item.link_id))
            for number, inner in enumerate(times):
                path = (*prefix, item.link_id, number)
                group = Asked(item, path, above)
                group.below = _asked(item.item, inner, path, group, page)
                made.append(group)
            continue
        offer = page.offers.get(item.link_id, Offer())
        one = Asked(item, (*prefix, item.link_id), above, offer)
        if item.is_question:
            _answer(one, answers.get(item.link_id), page)
        one.below = _asked(item.item, answers, prefix, one, page)
        made.append(one)
    return made


def _times(item: Item, answered: Any) -> list[Mapping[str, Any]]:
    times = answered if isinstance(answered, list) else [answered or {}]
    if len(times) > REPEATS_MAX or not all(isinstance(each, Mapping) for each in times):
        raise ConfigError(f"{item.link_id}: a list of at most {REPEATS_MAX} objects is needed")
    return times or [{}]


def _answer(one: Asked, answered: Any, page: _Page) -> None:
    """What was typed, or what it has from the start."""
    item = one.item
    if one.is_calculated and item.read_only:
        return
    typed = answered if isinstance(answered, list) else [answered]
    one.typed = tuple(_written(each) for each in typed if each not in (None, ""))
    is_fresh = page.seen is not None and one.name not in page.seen
    if not one.typed and (is_fresh or item.is_hidden or item.read_only):
        chosen = [each for each in item.answer_option if each.initial_selected]
        one.answers = tuple(given(each) for each in item.initial or chosen)
        one.typed = tuple(map(shown, one.answers))
        return
    try:
        one.answers = tuple(
            read_answer(item, text, one.offer.options, page.clock) for text in one.typed
        )
        if len(one.answers) > 1 and not item.repeats:
            raise Fault("one answer only")
        if len(one.answers) > 1 and (alone := _alone(item).intersection(map(shown, one.answers))):
            raise Fault(f"{min(alone)}, or the others?")
    except Fault as fault:
        one.fault, one.answers = str(fault), ()


def _alone(item: Item) -> frozenset[str]:
    """Answers that rule out all others, such as "None"."""
    offered = (each for each in item.answer_option if each.says("questionnaire-optionExclusive"))
    return frozenset(shown(given(each)) for each in offered)


def _written(value: Any) -> str:
    """A JSON value as people would type it."""
    if isinstance(value, bool):
        return "yes" if value else "no"
    if not isinstance(value, str | int | float):
        raise ConfigError("an answer is a text, a number, or true or false")
    return str(value)


def _missing(asked: Asked) -> str:
    """Why an item is not answered enough; empty if it is."""
    item = asked.item
    if not asked.is_asked or item.type == "display" or (asked.is_calculated and item.read_only):
        return ""
    if item.required and not asked.is_answered() and not _in_blank(asked):
        return "this needs an answer"
    least, most = item.says("questionnaire-minOccurs"), item.says("questionnaire-maxOccurs")
    if item.is_question and asked.answers and least and len(asked.answers) < least:
        return f"at least {least} answers are needed"
    if item.is_question and most and len(asked.answers) > most:
        return f"at most {most} answers"
    return ""


def _in_blank(asked: Asked) -> bool:
    """Whether it is in a group that may repeat, and of which this time was left blank."""
    here = asked.above
    while here is not None:
        if isinstance(here.path[-1], int) and not here.item.required and not here.is_answered():
            return True
        here = here.above
    return False


class _Calculation:
    """Conditions and calculations over one answered form."""

    def __init__(self, filled: Filled, clock: Clock, patient: Mapping[str, Any]) -> None:
        self._filled = filled
        self._clock = clock
        self._patient = patient
        self._response: Any = None

    def begin(self, seen: Collection[str]) -> None:
        """Fill in what the form calculates for the start."""
        self._response = self._read()
        for each in self._filled.every():
            if (
                not each.typed
                and each.name not in seen
                and (expression := each.item.calculates(INITIAL))
            ):
                self._put(each, self._value(each, expression))

    def settle(self) -> None:
        """Until nothing changes. Raises ``ConfigError`` if that does not end."""
        every = list(self._filled.every())
        for _ in range(ROUNDS_MAX):
            self._response = self._read()
            before = [(each.is_asked, each.answers) for each in every]
            for each in every:
                each.is_asked = self._is_asked(each)
            for each in every:
                expression = each.item.calculates(CALCULATED)
                if expression and each.is_asked and (each.item.read_only or not each.typed):
                    self._put(each, self._value(each, expression))
            if before == [(each.is_asked, each.answers) for each in every]:
                return
        raise ConfigError("the form's conditions and calculations turn in a circle")

    def _read(self) -> Any:
        """The response with numbers as numbers."""
        return json.loads(spelled(self._filled.response()), parse_float=Decimal)

    def _is_asked(self, asked: Asked) -> bool:
        if asked.above is not None and not asked.above.is_asked:
            return False
        above = asked.above
        if above is not None and above.item.is_question and not above.answers:
            return False  # it belongs to an answer that was not given
        expression = asked.item.calculates(ASKED_IF)
        if expression:
            return self._value(asked, expression) == [True]
        return is_met(asked.item, lambda link: _nearest(self._filled, asked, link))

    def _value(self, asked: Asked, expression: str) -> list[Any]:
        """What an expression gives; nothing where it cannot be calculated (``support.py``)."""
        variables: dict[str, Any] = {
            "resource": self._response,
            "context": self._response,
            "patient": self._patient,
        }
        try:
            for each in self._variables(asked):
                found = each.value
                if isinstance(found, Expression) and found.name:
                    variables[found.name] = self._calculate(found.expression, variables)
            return self._calculate(expression, variables)
        except ConfigError:
            return []

    def _calculate(self, expression: str, variables: Mapping[str, Any]) -> list[Any]:
        return calculate(expression, self._response, variables, self._clock.day)

    def _variables(self, asked: Asked) -> list[Extension]:
        """Definitions that hold here, the outermost first."""
        found: list[Extension] = []
        here: Asked | None = asked
        while here is not None:
            found = [*here.item.all("variable"), *found]
            here = here.above
        return [*self._filled.form.all("variable"), *found]

    def _put(self, asked: Asked, values: Sequence[Any]) -> None:
        """Answer an item by what was calculated; a number keeps at most six decimals."""
        texts = []
        for value in values:
            if isinstance(value, Mapping):
                value = value.get("code", value.get("value", ""))
            if isinstance(value, Decimal | float):
                value = format(round(Decimal(str(value)), 6).normalize(), "f")
            texts.append(_written(value))
        try:
            asked.answers = tuple(
                read_answer(asked.item, text, asked.offer.options, self._clock) for text in texts
            )
            asked.fault = ""
        except Fault as fault:
            asked.answers, asked.fault = (), f"calculated as {texts[0][:40]}: {fault}"


def _nearest(filled: Filled, asked: Asked, link: str) -> tuple[Member, ...]:
    """The answers to a question that is asked: in the same time of a group that repeats, if there;
    else where it stands.
    """
    here = asked.above
    while here is not None:
        found = [each for each in here.every() if each.item.link_id == link]
        if found:
            return tuple(answer for each in found if each.is_asked for answer in each.answers)
        here = here.above
    return tuple(
        answer
        for each in filled.every()
        if each.item.link_id == link and each.is_asked
        for answer in each.answers
    )
