"""Find the questionnaire items that a patient already answered today on another form. Pure.

The follow-ups of two illnesses share most questions. A question counts as asked if the other form
has it in the same words, so a page shows its answer and does not ask again.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from p2pmed.medical.care.forms.answer_parser import given, shown
from p2pmed.medical.care.forms.filled_form import CALCULATED, exclusive_answers
from p2pmed.medical.care.forms.questionnaire import Item, Questionnaire
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.values import Redacted, replace


class AnsweredToday(Redacted, kw_only=True):
    """The questionnaire items that a patient already answered today, by FHIR linkId."""

    answers: dict[str, list[str]]
    """As they would be typed."""
    questions: frozenset[str]
    choices: dict[str, frozenset[str]]
    """Of a question that offers further choices in this form: those that were offered."""


def answered_today(
    form: Questionnaire,
    others: Iterable[Questionnaire],
    records: Iterable[Mapping[str, Any]],
    today: str,
) -> AnsweredToday:
    """Find the questions of ``form`` that the patient answered today in other forms.

    ``records`` holds the responses to ``others``, the oldest first.
    """
    by_name = {each.canonical: each for each in others if each.url != form.url}
    answers, questions, choices = dict[str, list[str]](), set[str](), dict[str, frozenset[str]]()
    for response in records:
        other = by_name.get(text_or_empty(response.get("questionnaire")))
        is_open = other is not None and not other.meta.security  # or it would lose its label
        is_done = resource_status(response) in ("completed", "amended")
        if not (
            other and is_open and is_done and text_or_empty(response.get("authored"))[:10] == today
        ):
            continue
        requested, said = {e.link_id: e for e in _questions(other.items)}, dict(_answers(response))
        for item in _questions(form.items):
            link, earlier = item.link_id, requested.get(item.link_id)
            if earlier is None or (link not in said and (earlier.enable_when or item.required)):
                continue
            if earlier == item:
                questions.add(link)
                answers[link] = said.get(link, [])
            elif item.repeats and replace(earlier, answer_option=item.answer_option) == item:
                choices[link] = (_offered(earlier) & _offered(item)) - exclusive_answers(item)
                answers[link] = [each for each in said.get(link, ()) if each in choices[link]]
    return AnsweredToday(answers=answers, questions=frozenset(questions), choices=choices)


def _questions(items: Iterable[Item]) -> Iterator[Item]:
    """Those that a person answers once, and that have nothing below them."""
    for item in items:
        if item.type == "group" and not item.repeats:
            yield from _questions(item.item)
        elif item.is_question and not (item.item or item.is_hidden or item.read_only):
            yield from [] if item.calculates(CALCULATED) else [item]


def _offered(item: Item) -> frozenset[str]:
    return frozenset(shown(given(each)) for each in item.answer_option)


def _answers(part: Mapping[str, Any]) -> Iterator[tuple[str, list[str]]]:
    for item in json_objects(part.get("item")):
        values = (each for answer in json_objects(item.get("answer")) for each in answer.items())
        if said := [shown(each) for each in values if each[0].startswith("value")]:
            yield text_or_empty(item.get("linkId")), said
        yield from _answers(item)
