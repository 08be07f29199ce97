"""A form while it is filled in: what is asked, what was answered, what follows from it.

Rule: pure, and the same for a page and a program. Answers come as people typed them; what is not
asked because of other answers counts nowhere and is not kept. Conditions and calculations are
worked out again until nothing changes.

What cannot be calculated is unknown, not empty: the item gets a note, so does all that reads it,
and a question whose condition is unknown is asked. Nothing that people cannot see blocks saving.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from decimal import Decimal
from itertools import islice
from typing import Any, Final

from p2pmed.errors import INPUT_ERRORS, Invalid, P2pmedError
from p2pmed.functions.calendars import Calendar
from p2pmed.medical.care.forms.answer_parser import (
    Clock,
    Fault,
    Member,
    Option,
    given,
    read_answer,
    shown,
)
from p2pmed.medical.care.forms.conditions import is_met
from p2pmed.medical.care.forms.expressions import (
    NEEDS_UNKNOWN,
    SCORES,
    Budget,
    Chosen,
    Found,
    Unknown,
    calculate,
    names_in,
)
from p2pmed.medical.care.forms.measurements import Known
from p2pmed.medical.care.forms.operations import amount_of, is_time, rounded
from p2pmed.medical.care.forms.questionnaire import Expression, Item, Questionnaire
from p2pmed.medical.fhir.application_records import TITLE_URL
from p2pmed.medical.fhir.display.findings import ANSWER_UNIT
from p2pmed.medical.fhir.json import encode_json
from p2pmed.sentences import error_sentence, say
from p2pmed.values import MutableStruct, Value, field, replace

Path = tuple[str | int, ...]
"""Which item: its linkId; within a group that repeats, the group's and the number before it."""

ROUNDS_MAX: Final = 12
REPEATS_MAX: Final = 100
REQUESTED_MAX: Final = 5_000
"""Items, with every time of the groups that repeat."""
CALCULATED: Final = "sdc-questionnaire-calculatedExpression"
INITIAL: Final = "sdc-questionnaire-initialExpression"
ASKED_IF: Final = "sdc-questionnaire-enableWhenExpression"
CHECK_FIRST: Final = "urn:p2pmed:form:check-first"
"""Marks a notice that doubts an answer: a page shows it before it saves."""
PARTLY: Final = "some of the questions needed to calculate this value are not answered"
_NUMBERS: Final = ("integer", "decimal", "quantity")
_CLOCK: Final = re.compile(r"\b(now|timeOfDay)\s*\(")


LISTED_MAX: Final = 4_000
"""Choices on one page, which the event loop writes without a pause."""
FITTING_MAX: Final = 30


class Offer(Value):
    """What a question offers."""

    options: tuple[Option, ...] = ()
    is_searched: bool = False
    """Its value set is long: these are those that fit the words that were typed."""


class FilledItem(MutableStruct):
    """An item of the form, as it stands with these answers."""

    item: Item
    path: Path
    above: FilledItem | None
    offer: Offer = Offer()
    typed: tuple[str, ...] = ()
    answers: tuple[Member, ...] = ()
    fault: str = ""
    is_asked: bool = True
    is_contradicted: bool = False
    """Its answer rules out another question, whose answer rules it out."""
    unknown: str = ""
    """Why its answer could not be calculated."""
    is_void: bool = False
    """It is a score whose formula gives nothing, though all that counts is answered."""
    unsure: str = ""
    """Why it is not known whether it applies. It is asked then, but needs no answer."""
    known: Known | None = None
    """Its answer stands in the record already, so no second Observation is made of it."""
    below: list[FilledItem] = field(default_factory=list)

    @property
    def name(self) -> str:
        """Of its field on a page."""
        return json.dumps(self.path, ensure_ascii=False, separators=(",", ":"))

    @property
    def mark(self) -> str:
        """What a page notes as shown: its name, and the value that was calculated for it."""
        calculated = self.item.calculates(CALCULATED)
        if calculated is None or _CLOCK.search(calculated.expression):
            return self.name
        return self.name + "".join(map(shown, self.answers)) + ("?" if self.unknown else "")

    @property
    def is_hidden(self) -> bool:
        """Whether it, or what it stands in, is not shown."""
        return self.item.is_hidden or (self.above is not None and self.above.is_hidden)

    @property
    def is_fixed(self) -> bool:
        """Whether people cannot answer it on a page."""
        return self.item.read_only or self.is_hidden

    @property
    def is_shown(self) -> bool:
        """Whether a form's page shows this question, given the answers so far."""
        conditions, above = self.item.enable_when, self.above
        follows = all(each.operator == "exists" and each.answer_boolean for each in conditions)
        is_plain = self.item.is_question and not (self.is_calculated or self.is_fixed or self.below)
        is_ahead = bool(conditions) and follows and is_plain and (above is None or above.is_asked)
        return (self.is_asked or is_ahead) and not self.item.is_hidden

    @property
    def is_unsure(self) -> bool:
        """Whether it, or what it stands in, may not apply."""
        return bool(self.unsure) or (self.above is not None and self.above.is_unsure)

    @property
    def note(self) -> str:
        """What whoever fills it in should know; it does not block saving."""
        if self.is_asked and self.unsure:
            return say("cannot tell whether this question applies: {0}", self.unsure)
        why = self.unknown or ("its formula finds no answers" if self.is_void else "")
        return say("not calculated: {0}", why) if self.is_asked and why else ""

    @property
    def is_calculated(self) -> bool:
        """Whether the form answers it by itself."""
        return self.item.calculates(CALCULATED) is not None

    def every(self) -> Iterator[FilledItem]:
        """This one and all below, in their order."""
        yield self
        for each in self.below:
            yield from each.every()

    def is_answered(self) -> bool:
        """Whether anything in it was answered."""
        return any(each.answers and each.is_asked for each in self.every())


class Filled(MutableStruct):
    """An answered form."""

    form: Questionnaire
    top: list[FilledItem]
    given: list[FilledItem] = field(default_factory=list)
    """Items for which an answer was given."""

    def every(self) -> Iterator[FilledItem]:
        """All items, in their order."""
        for each in self.top:
            yield from each.every()

    def shorten_lists(self) -> None:
        """For a page: the longest lists of choices are searched by words, until the rest fits."""
        space = LISTED_MAX
        for requested in sorted(self.every(), key=lambda each: len(each.offer.options)):
            if len(options := requested.offer.options) > max(space, 0):
                ticked = set(requested.typed)
                chosen = [each for each in options if each.key in ticked or each.text in ticked]
                words = requested.typed[-1].casefold() if requested.fault and ticked else None
                fitting = (e for e in options if words and words in e.text.casefold())
                found = {each.key: each for each in (*chosen, *islice(fitting, FITTING_MAX))}
                requested.offer = Offer(options=tuple(found.values()), is_searched=True)
            space -= len(requested.offer.options) * requested.is_asked

    def faults(self) -> list[FilledItem]:
        """What must be answered otherwise."""
        return [each for each in self.every() if each.fault and each.is_asked]

    def notes(self) -> list[str]:
        """What was not calculated, and answers that are not kept, each beginning with its item."""
        notes = [
            say("{0}: {1}", each.item.link_id, each.note) for each in self.every() if each.note
        ]
        return list(dict.fromkeys([*notes, *self.not_kept()]))

    def not_kept(self) -> Iterator[str]:
        """Each answer that was given and is not in the response, with the reason."""
        requested = {each.path for each in self.given if each.item.is_question}
        for each in self.given:
            if each.item.type == "display" and each.path in requested:
                continue
            if not each.is_asked:
                yield say(
                    "{0}: this question does not apply with these answers, so it was not saved",
                    each.item.link_id,
                )
            elif not each.item.is_question or (each.is_calculated and each.item.read_only):
                yield say(
                    "{0}: this item cannot be answered, so the answer was not saved",
                    each.item.link_id,
                )

    def response(self) -> dict[str, Any]:
        """As a FHIR QuestionnaireResponse, numbers as they were written."""
        return {
            "resourceType": "QuestionnaireResponse",
            "questionnaire": self.form.canonical,
            "_questionnaire": {"extension": [{"url": TITLE_URL, "valueString": self.form.called}]},
            "status": "completed",
            "item": [found for each in self.top if (found := _kept(each))],
        }


def _question_of(requested: FilledItem) -> dict[str, Any]:
    """The elements by which a response names its question, and the unit of a bare number."""
    head: dict[str, Any] = {"linkId": requested.item.link_id}
    head |= {"text": requested.item.text} if requested.item.text else {}
    if requested.item.type in ("decimal", "integer") and len(units := requested.item.units) == 1:
        head["extension"] = [{"url": ANSWER_UNIT, "valueString": units[0].display or units[0].code}]
    return head


def _kept(requested: FilledItem) -> dict[str, Any]:
    """An item of the response; nothing if it was not asked or has no answer."""
    below = [found for each in requested.below if (found := _kept(each))]
    if (
        not requested.is_asked
        or requested.item.type == "display"
        or not (requested.answers or below)
    ):
        return {}
    head = _question_of(requested)
    answers: list[dict[str, Any]] = [{name: value} for name, value in requested.answers]
    if requested.item.is_question:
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
    known: Mapping[str, Known] | None = None,
) -> Filled:
    """The form with ``answers``: by linkId a text or several; for a group that repeats, an object
    of such answers for each time. On a page ``seen`` are the names of fields that were shown: the
    others begin with their initial values. ``known`` are the record's answers, by linkId.

    Raises ``Invalid`` for an answer to what the form does not ask.
    """
    page = _Page(offers, clock, seen, known or {}, [], [])
    _check_links(form.items, answers)
    filled = Filled(form, _filled_items(form.items, answers, (), None, page), page.given)
    calculation = _Calculation(filled, clock, patient or {})
    calculation.begin(seen)
    calculation.settle()
    for each in filled.every():
        each.fault = each.fault or _missing(each)
    _mark_known(filled, page.known)
    return filled


def _mark_known(filled: Filled, known: Mapping[str, Known]) -> None:
    """Note the answers that repeat the record. If half a pressure differs, both halves are new."""
    pairs = [(e, known[e.item.link_id]) for e in filled.every() if e.item.link_id in known]
    changed = {
        it.record
        for each, it in pairs
        if [Decimal(value) for _, value in each.answers] != [it.value]
    }
    for each, it in pairs:
        each.known = None if it.record in changed else it


class _Page(Value):
    """What is known before the answers."""

    offers: Mapping[str, Offer]
    clock: Clock
    seen: Collection[str] | None
    known: Mapping[str, Known]
    made: list[Path]
    given: list[FilledItem]


def _check_links(items: Sequence[Item], answers: Mapping[str, Any]) -> None:
    """Raise ``Invalid`` for an answer that belongs to none of these items."""
    known, waiting = set(), list(items)
    for item in waiting:
        known.add(item.link_id)
        waiting += () if item.type == "group" and item.repeats else item.item
    for link in answers:
        if link not in known:
            raise Invalid(
                say("{0} is not a question on this form", repr(link[:64])),
                hint="answers of a group that repeats go in a list under its linkId",
            )


def _filled_items(
    items: Sequence[Item],
    answers: Mapping[str, Any],
    prefix: Path,
    above: FilledItem | None,
    page: _Page,
) -> list[FilledItem]:
    """Items with their answers, a group that repeats as often as it was answered."""
    made = []
    for item in items:
        page.made.append(prefix)
        if len(page.made) > REQUESTED_MAX:
            raise Invalid(
                say(
                    "a form can have at most {0} questions and groups, including repeats",
                    REQUESTED_MAX,
                )
            )
        if item.type == "group" and item.repeats:
            times = _times(item, answers.get(item.link_id))
            for number, inner in enumerate(times):
                path = (*prefix, item.link_id, number)
                _check_links(item.item, inner)
                group = FilledItem(item, path, above)
                group.below = _filled_items(item.item, inner, path, group, page)
                made.append(group)
            continue
        offer = page.offers.get(item.link_id, Offer())
        one = FilledItem(item, (*prefix, item.link_id), above, offer)
        if answers.get(item.link_id) not in (None, "", []):
            page.given.append(one)
        if item.is_question:
            _answer(one, answers.get(item.link_id), page)
        one.below = _filled_items(item.item, answers, prefix, one, page)
        made.append(one)
    return made


def _times(item: Item, answered: Any) -> list[Mapping[str, Any]]:
    times = answered if isinstance(answered, list) else [answered or {}]
    if len(times) > REPEATS_MAX or not all(isinstance(each, Mapping) for each in times):
        raise Invalid(
            say("{0}: a list of at most {1} objects is needed", item.link_id, REPEATS_MAX)
        )
    return times or [{}]


def _answer(one: FilledItem, answered: Any, page: _Page) -> None:
    """What was typed, or what it has from the start."""
    item = one.item
    if one.is_calculated and item.read_only:
        return
    typed = answered if isinstance(answered, list) else [answered]
    one.typed = tuple(_written(each) for each in typed if each not in (None, ""))
    is_fresh = page.seen is not None and one.name not in page.seen
    known = page.known.get(item.link_id) if len(one.path) == 1 else None
    if known and not one.typed and not one.is_calculated and (is_fresh or page.seen is None):
        one.typed = (f"{known.value.normalize():f}",)
    if not one.typed and (is_fresh or one.is_fixed):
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
        if len(one.answers) > 1 and (
            alone := exclusive_answers(item).intersection(map(shown, one.answers))
        ):
            raise Fault(say("{0} cannot be chosen together with other answers", say(min(alone))))
    except Fault as fault:
        one.fault, one.answers = error_sentence(fault), ()


def exclusive_answers(item: Item) -> frozenset[str]:
    """Answers that rule out all others, such as "None"."""
    offered = (each for each in item.answer_option if each.says("questionnaire-optionExclusive"))
    return frozenset(shown(given(each)) for each in offered)


def _written(value: Any) -> str:
    """A JSON value as people would type it."""
    if isinstance(value, bool):
        return "yes" if value else "no"
    if not isinstance(value, str | int | float):
        raise Invalid("an answer must be text, a number, or true or false")
    return str(value)


def _missing(requested: FilledItem) -> str:
    """Why an item is not answered enough; empty if it is."""
    item = requested.item
    if requested.is_contradicted:
        return "this answer conflicts with another one: leave one of them empty"
    if (
        not requested.is_asked
        or item.type == "display"
        or (requested.is_fixed and item.is_question)
    ):
        return ""
    is_needed = item.required and not requested.is_unsure and not requested.is_hidden
    if is_needed and not requested.is_answered() and not _in_blank(requested):
        return "this question needs an answer"
    least, most = item.says("questionnaire-minOccurs"), item.says("questionnaire-maxOccurs")
    if item.is_question and requested.answers and least and len(requested.answers) < least:
        return say("at least {0} answers are needed", least)
    if item.is_question and most and len(requested.answers) > most:
        return say("at most {0} answers", most)
    return ""


def _in_blank(requested: FilledItem) -> bool:
    """Whether it is in a group that may repeat, and of which this time was left blank."""
    here = requested.above
    while here is not None:
        if isinstance(here.path[-1], int) and not here.item.required and not here.is_answered():
            return True
        here = here.above
    return False


class _Calculation:
    """Conditions and calculations over one answered form."""

    def __init__(self, filled: Filled, clock: Clock, patient: Mapping[str, Any]) -> None:
        self._filled = filled
        self._clock = replace(clock, calendar=Calendar.GREGORIAN)  # FHIRPath has no other
        self._is_gregorian = clock.calendar is Calendar.GREGORIAN
        self._patient = _read(json.dumps(patient))
        self._every = list(filled.every())
        self._given = set(map(id, filled.given))
        self._budget = Budget()
        self._within: dict[tuple[int, str], list[FilledItem]] = {}
        for each in self._every:
            for owner in (*_owners(each)[1:], None):
                self._within.setdefault((id(owner), each.item.link_id), []).append(each)
        self._source: dict[str, Any] = {}
        self._defined: dict[Any, Any] = {}
        self._response: dict[str, Any] = {}
        self._items: dict[int, dict[str, Any]] = {}
        self._variables: dict[tuple[int, int], list[Found]] = {}
        self._blank: set[int] = set()
        """Questions that expressions see as unknown, while a score is tried for gaps."""
        self._scores: dict[str, tuple[bool, bool]] = {}

    def begin(self, seen: Collection[str] | None) -> None:
        """Fill in what the form calculates for the start. A program gets this only where a page
        would not let it be changed.
        """
        self._look()
        for each in self._every:
            is_fresh = each.is_fixed or (seen is not None and each.name not in seen)
            if is_fresh and not each.typed and (expression := each.item.calculates(INITIAL)):
                self._work_out(each, expression)
                if each.is_fixed:
                    continue
                each.unknown = each.fault = ""  # people can answer it
                # A date in a field would be read again, in the clinic's calendar.
                is_date = each.item.type in ("date", "dateTime")
                if not each.is_calculated and (self._is_gregorian or not is_date):
                    each.typed = tuple(map(shown, each.answers))

    def settle(self) -> None:
        """Until nothing changes. If that does not end, answers rule each other out, which is their
        fault; or the form turns in a circle, which raises ``Invalid``.
        """
        begun = [(each.answers, each.unknown) for each in self._every]
        turned: set[int] = set()
        for number in range(ROUNDS_MAX):
            self._look()
            before, were_asked = self._current_values(), [each.is_asked for each in self._every]
            for each in self._every:
                each.is_asked = self._is_asked(each)
            for each, start in zip(self._every, begun, strict=True):
                expression = each.item.calculates(CALCULATED)
                is_ours = expression or (each.is_fixed and start[0])
                if each.is_unsure and is_ours and id(each) not in self._given:
                    each.answers, each.unknown = (), NEEDS_UNKNOWN
                elif expression and each.is_asked and (each.item.read_only or not each.typed):
                    self._work_out(each, expression)
                elif not expression:
                    each.answers, each.unknown = start
            if before == self._current_values():
                return
            if 2 * number >= ROUNDS_MAX:  # a circle may take several rounds
                pairs = zip(self._every, were_asked, strict=True)
                turned |= {id(each) for each, was in pairs if each.is_asked != was}
        turning = [each for each in self._every if id(each) in turned & self._given]
        if not turning:
            raise Invalid(
                "the form is faulty: its conditions and calculations depend on each other"
            )
        for each in turning:
            each.is_contradicted = True
            for owner in _owners(each):
                owner.is_asked = True

    def _current_values(self) -> list[object]:
        return [(each.is_asked, each.answers, each.unknown, each.unsure) for each in self._every]

    def _look(self) -> None:
        """Take the answers as they stand now, for expressions to read."""
        self._items, self._variables = {}, {}
        self._response = {
            "resourceType": "QuestionnaireResponse",
            "questionnaire": self._filled.form.canonical,
            "status": "completed",
            "item": self._seen(self._filled.top),
        }

    def _seen(self, some: Sequence[FilledItem]) -> list[dict[str, Any]]:
        """Items as in the response, with weights and with those that are unknown."""
        found = []
        for requested in some:
            if not requested.is_asked or requested.item.type == "display":
                continue
            is_unknown = (requested.unknown and requested.item.is_question) or id(
                requested
            ) in self._blank
            item = self._items[id(requested)] = Unknown() if is_unknown else {}
            item.update(linkId=requested.item.link_id, text=requested.item.text or None)
            answers = [_seen_answer(requested, each) for each in requested.answers]
            if below := self._seen(requested.below):
                (answers[0] if answers else item)["item"] = below
            if answers:
                item["answer"] = answers
            if answers or below or is_unknown:
                found.append(item)
        return found

    def _is_asked(self, requested: FilledItem) -> bool:
        above, requested.unsure = requested.above, ""
        if above is not None and not above.is_asked:
            return False
        if above is not None and above.item.is_question and not above.answers:
            return False  # it belongs to an answer that was not given
        if expression := requested.item.calculates(ASKED_IF):
            try:
                return [each.data for each in self._value(requested, expression)] == [True]
            except INPUT_ERRORS as error:
                requested.unsure = self._failure_reason(error)
                return True
        met = is_met(requested.item, lambda link: self._nearest(requested, link))
        requested.unsure = NEEDS_UNKNOWN if met is None else ""
        return met is not False

    def _nearest(self, requested: FilledItem, link: str) -> tuple[Member, ...] | None:
        """The answers to a question that is asked: in the same time of a group that repeats, if
        there; else where it stands. ``None`` if they could not be calculated.
        """
        places = (self._within.get((id(each), link)) for each in (*_owners(requested)[1:], None))
        found = [each for each in next(filter(None, places), []) if each.is_asked]
        if any(each.unknown for each in found):
            return None
        return tuple(answer for each in found for answer in each.answers)

    def _failure_reason(self, error: P2pmedError) -> str:
        """Why one calculation failed. Raises ``ConfigError`` if the form has used up its steps."""
        if self._budget.left < 0:
            raise Invalid(say("not calculated: {0}", error))
        return error.sentence

    def _value(self, requested: FilledItem, expression: Expression) -> list[Found]:
        """What an item's expression gives. Raises ``Invalid``."""
        return self._calculate(
            expression, requested, len(requested.item.extension), is_inside=False
        )

    def _calculate(
        self, expression: Expression, owner: FilledItem | None, at: int, *, is_inside: bool
    ) -> list[Found]:
        """An expression that stands at the extension ``at`` of an item, or of the form.

        ``item`` means the items within for a variable of a group, else those at the top.
        """
        own = self._items.get(id(owner), {})
        focus = own if is_inside else self._response
        if owner is not None and not is_inside:
            focus = {**self._response, **own, "item": self._response["item"]}

        def variable(name: str) -> list[Found]:
            found = self._variable(name, owner, at)
            return self._built_in(name, owner, focus) if found is None else found

        return calculate(expression.path, focus, variable, self._clock.now, self._budget, own)

    def _variable(self, name: str, requested: FilledItem | None, before: int) -> list[Found] | None:
        """The value of the nearest definition, worked out once in a round; ``None`` without one."""
        for owner in (*(_owners(requested) if requested else ()), None):
            extensions = (owner.item if owner else self._filled.form).extension
            for at in reversed(range(before if owner is requested else len(extensions))):
                self._budget.left -= 1
                found = extensions[at].value_expression
                if found and found.name == name and extensions[at].name == "variable":
                    if (id(owner), at) not in self._variables:
                        is_inside = owner is not None and owner.item.type == "group"
                        value = self._calculate(found, owner, at, is_inside=is_inside)
                        self._variables[id(owner), at] = value
                    return self._variables[id(owner), at]
        return None

    def _built_in(
        self, name: str, requested: FilledItem | None, focus: dict[str, Any]
    ) -> list[Found]:
        if name in ("questionnaire", "qitem") and not self._source:
            self._source = _read(bytes(self._filled.form.source))
            waiting = list(self._source.get("item", ()))
            for each in waiting:
                self._defined[each.get("linkId")] = each
                waiting += each.get("item", ())
        known = {
            "resource": self._response,
            "context": focus,
            "patient": self._patient,
            "questionnaire": self._source,
            "qitem": self._defined.get(requested.item.link_id) if requested else None,
            "ucum": "http://unitsofmeasure.org",
        }
        if name not in known:
            raise Invalid(say("%{0} is not known", name[:64]))
        return [Found(known[name])] if known[name] else []

    def _work_out(self, requested: FilledItem, expression: Expression) -> None:
        """Answer an item by a calculation. A result outside the form's limits is a fault where
        people can see it.
        """
        item, texts = requested.item, []
        requested.answers, requested.fault, requested.unknown = (), "", ""
        try:
            texts = [_as_typed(item, each.data) for each in self._value(requested, expression)]
            if len(texts) > (REPEATS_MAX if item.repeats else 1):
                raise Invalid("there are several values where one is needed")
            if texts and item.type in _NUMBERS and self._is_partial(requested, expression):
                raise Invalid(PARTLY)
            requested.is_void = not texts and self._is_all_weighed(expression)
            requested.answers = tuple(
                read_answer(item, text, requested.offer.options, self._clock) for text in texts
            )
        except Fault as fault:
            said = say("calculated as {0}: {1}", texts[0][:40], fault)
            requested.unknown, requested.fault = (
                (error_sentence(fault), "") if requested.is_hidden else ("", said)
            )
        except INPUT_ERRORS as error:
            requested.unknown = self._failure_reason(error)

    def _is_all_weighed(self, expression: Expression) -> bool:
        """Whether it adds up weights, and every question that has some is answered."""
        if not {"weight", "sum"} <= names_in(expression.path, "function"):
            return False
        self._budget.left -= len(self._every)
        weighed = [e for e in self._every if e.is_asked and any(o.weight for o in e.offer.options)]
        return bool(weighed) and all(each.answers for each in weighed)

    def _is_partial(self, requested: FilledItem, expression: Expression) -> bool:
        """Whether a sum or score reads a question that counts, is asked, and was left blank."""
        if expression.path not in self._scores:
            self._scores[expression.path] = _kind_of_score(expression.path, self._filled.form)
        sums, weighs = self._scores[expression.path]
        if not sums and not weighs:
            return False
        self._budget.left -= len(self._every)
        self._blank = {
            id(e) for e in self._every if e is not requested and _is_gap(e, weighs=weighs)
        }
        if not self._blank:
            return False
        kept = self._response, self._items, self._variables
        try:
            self._look()
            self._value(requested, expression)
        except INPUT_ERRORS as error:
            return bool(self._failure_reason(error))
        finally:
            self._blank = set()
            self._response, self._items, self._variables = kept
        return False


def _kind_of_score(expression: str, form: Questionnaire) -> tuple[bool, bool]:
    """Whether it adds answers up, and whether it reads weights; by its variables too."""
    named = [each for owner in (form, *form.every()) for each in owner.expressions() if each.name]
    texts, seen = [expression], set[str]()
    for text in texts:
        new = names_in(text, "variable") - seen
        seen |= new
        texts += [each.expression for each in named if each.name in new]
    functions = {name for text in texts for name in names_in(text, "function")}
    weighs = any(name.endswith(SCORES) for text in texts for name in names_in(text, "literal"))
    sums = not functions.isdisjoint(("sum", "avg", "aggregate"))
    return sums, weighs or not functions.isdisjoint(("weight", "ordinal"))


def _is_gap(requested: FilledItem, *, weighs: bool) -> bool:
    """Whether an answer is lacking that would count. Of boxes to tick, none is an answer."""
    item, options = requested.item, requested.offer.options
    if requested.answers or item.repeats or requested.is_fixed or requested.is_calculated:
        return False
    if weighs:
        counts = any(each.weight is not None for each in options)
    else:
        counts = item.type in _NUMBERS or any(each.key.isdecimal() for each in options)
    return counts and not _in_blank(requested)


def _owners(requested: FilledItem) -> list[FilledItem]:
    """An item and all that it stands in, the nearest first."""
    found = [requested]
    while (above := found[-1].above) is not None:
        found.append(above)
    return found


def _read(raw: bytes | str) -> Any:
    """JSON with exact numbers."""
    return json.loads(raw, parse_float=Decimal)


def _seen_answer(requested: FilledItem, answer: Member) -> dict[str, Any]:
    """An answer as expressions see it."""
    name, value = answer
    plain: dict[str, Any] = _read(encode_json({name: value}))
    if requested.item.type not in ("choice", "open-choice"):
        return plain

    def key(of: Any) -> Any:
        return (
            (of.get("system"), of.get("code") or of.get("display")) if isinstance(of, dict) else of
        )

    chosen = Chosen(plain)
    fitting = (each for each in requested.offer.options if key(each.member[1]) == key(value))
    chosen.weight = next((each.weight for each in fitting), None)
    return chosen


def _as_typed(item: Item, value: Any) -> str:
    """A calculated value as people would type it; a number keeps at most six decimals."""
    if amount := amount_of(value):
        units = [each.code or each.display for each in item.units]
        unit = units[0] if units and amount.unit not in units else amount.unit
        number = _as_typed(item, amount.within(unit))
        return f"{number} {unit}" if item.type not in ("decimal", "integer") else number
    if isinstance(value, Mapping):
        named = "display" if item.type in ("string", "text") and "display" in value else "code"
        value = value.get(named, value.get("value"))
    if isinstance(value, Decimal):
        places = item.says("maxDecimalPlaces")
        places = min(max(places, 0), 6) if isinstance(places, int) else 6
        return format(rounded(value, places).normalize(), "f")
    text = str(value) if is_time(value) else _written(value)
    if item.type == "date":
        return text.partition("T")[0]
    return re.sub(r"(:\d\d)\.\d+", r"\1", text) if item.type in ("dateTime", "time") else text
