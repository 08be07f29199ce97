"""Reword a stored dose or warning for pages and papers. Pure.

Records keep the stored English, since earlier releases parse it and charts compare doses by it.
"""

from __future__ import annotations

import re
from typing import Any, Final

from p2pmed.app.web.catalogues import SENTENCE_END
from p2pmed.app.web.pages.staff_wording import FOR_STAFF
from p2pmed.medical.patient.chart.allergies import POSITIVE_SKIN_TEST
from p2pmed.medical.supply.medicines.dosing.notations import ONCE_ONLY
from p2pmed.medical.supply.medicines.orders import INTERVALS, Frequency
from p2pmed.sentences import Sentence, join_sentences, say

_NOT_DAILY: Final = re.compile(
    r"(?P<dose>\{0\} )?(?P<times>once|twice|\{\d\} times) "
    r"on one day (?:a week|(?P<days>in \{\d\})): NOT every day"
)
"""The templates of ``how_often``."""
_WEEK: Final = 7
_REWORDED: Final = (
    "NOT every day",
    "The patient had",
    "a live vaccine",
    "clock confirm",
    "made you ill",
)


def reworded(text: Any, *, is_translated: bool) -> Any:
    """A sentence with its intervals and skin tests in everyday words; any other value as it is."""
    if not isinstance(text, Sentence) or not any(map(text.__contains__, _REWORDED)):
        return text
    if found := _NOT_DAILY.fullmatch(text.english):
        return _interval(text, found, is_translated=is_translated)
    if text.english.startswith("The patient had {0}") and text.values[:1] == (POSITIVE_SKIN_TEST,):
        return say("The skin test for {0} was positive", text.values[-1])
    if text.english in FOR_STAFF and any(map(text.english.__contains__, _REWORDED)):
        return say(FOR_STAFF[text.english], *text.values)
    return _with_values(text, [reworded(e, is_translated=is_translated) for e in text.values])


def in_staff_english(text: Any) -> Any:
    """A warning as an English page says it. Other languages reword it as they translate it."""
    if not isinstance(text, Sentence):
        return text
    values = [in_staff_english(each) for each in text.values]
    if text.english in FOR_STAFF:
        return say(FOR_STAFF[text.english], *values)
    if values:
        return _with_values(text, values)
    return " ".join(FOR_STAFF.get(each, each) for each in SENTENCE_END.split(text))


def as_dose(text: Any, number: str) -> Any:
    """Put a dose's ``number`` in its course in the place of the stored "once only"."""
    if not isinstance(text, Sentence) or ONCE_ONLY not in text:
        return text
    if text.english.endswith(ONCE_ONLY):
        return join_sentences(", ", filter(None, (*text.values, number)))
    return _with_values(text, [as_dose(each, number) for each in text.values])


def _with_values(text: Sentence, values: list[Any]) -> Sentence:
    english = str(text)
    for old, new in zip(text.values, values, strict=True):
        english = english.replace(str(old), str(new), 1)
    made = type(text)(english)
    vars(made).update(vars(text), values=tuple(values))
    return made


def _interval(text: Sentence, found: re.Match[str], *, is_translated: bool) -> str:
    values = iter(text.values)
    try:
        dose = next(values) if found["dose"] else ""
        times = {"once": 1, "twice": 2}.get(found["times"]) or int(next(values))
        days = int(next(values)) if found["days"] else _WEEK
    except ValueError, StopIteration:  # anybody may have written a record's sentence
        return text
    often = _once_in(days) if times == 1 else _on_one_day(times, days)
    if dose and is_translated:
        return join_sentences(", ", (often, say("{0} at one time", dose)))
    return join_sentences(" ", filter(None, (dose, often)))


def _once_in(days: int) -> str:
    named = {
        INTERVALS[Frequency.EVERY_OTHER_DAY]: say("every other day"),
        INTERVALS[Frequency.EVERY_THREE_MONTHS]: say("once every 3 months"),
        _WEEK: say("once a week"),
    }
    weeks, rest = divmod(days, _WEEK)
    other = say("once every {0} days", days) if rest else say("once every {0} weeks", weeks)
    return named.get(days, other)


def _on_one_day(times: int, days: int) -> str:
    """Never "twice a day", which a hurried reader takes for every day."""
    often = say("twice") if times == 2 else say("{0} times", times)
    if days == _WEEK:
        return say("{0} on one day a week", often)
    return say("{0} on one day, every {1} days", often, days)
