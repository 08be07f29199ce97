"""Danger signs: who is seen first, by what is seen, told and measured.

Rule: pure, and the same wherever it is asked: the page may show a sign earlier, the node decides
when it saves. Nothing here suggests a dose. The signs and values themselves are in ``usual.toml``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from decimal import Decimal
from functools import cache, partial
from itertools import product
from typing import Final

from p2pmed.medical.care.visits.measurements.entered_values import METER_WORDS
from p2pmed.medical.care.visits.measurements.growth import GrowthTables, coarse_limit, z_score
from p2pmed.medical.care.visits.measurements.number_checks import MeasuredValue, likely_values
from p2pmed.medical.care.visits.usual_values import Alarm, Level, Who, usual_clinic_values
from p2pmed.medical.catalogue import ConceptCatalogue, LabResult, lab_result_of
from p2pmed.medical.catalogue.results import number_in_words
from p2pmed.medical.patient.chart import TICK_WORDS, Age
from p2pmed.sentences import say, say_as
from p2pmed.values import Redacted, replace

BABY_MONTHS: Final = 2
CHILD_MONTHS: Final = 60
ADULT_MONTHS: Final = 144
YOUNG: Final = {"baby": (0, BABY_MONTHS), "child": (BABY_MONTHS, CHILD_MONTHS)}
OUTCOME: Final = "Is she still pregnant? Record her last period, or how the pregnancy ended"
GRAVE_RESULT: Final = say("A test result is grave")
THIN: Final = "Very thin for the length"
MODERATE: Final = "Thin for the length: ask about feeding, and weigh again in two weeks"
REMEASURE: Final = "Weight and length hardly fit together: measure both again"
SEVERE_SD: Final = -3
MODERATE_SD: Final = -2
DOUBTED_SD: Final = 5
"""The WHO's limits of weight for length: severe and moderate wasting, and a likely mistake."""
PREGNANT: Final = TICK_WORDS
"""Told beside the signs: others count for such a woman."""
BREATHES_FAST: Final = "Breathes fast"
"""Told by somebody who did not count; it counts until somebody does."""
CHEST_PAIN: Final = "Chest pain"
"""As the reason for a visit, it counts beside a measured value."""
_METER: Final = {METER_WORDS["lo"]: Decimal(0), METER_WORDS["hi"]: Decimal(100)}
"""What the meter's words count as: beyond all that it can measure."""


class Danger(Redacted, kw_only=True):
    """Why somebody is seen first, or next; empty if there is no sign."""

    level: Level | None = None
    """How soon the patient should be seen."""
    words: tuple[str, ...] = ()
    """Each danger sign, for people."""
    again: tuple[str, ...] = ()
    """What to measure once more, and when."""
    z_score: float | None = None
    """Of a small child's weight for length, where the WHO's tables are loaded."""


def groups_of(months: Age | int | None, *, pregnant: bool = False) -> tuple[Who, ...]:
    """Whose signs count at any age that somebody can have."""
    age = Age.of(months)
    groups: list[Who] = ["all"]
    if age.may_be(*YOUNG["baby"]):
        groups.append("baby")
    if age.may_be(*YOUNG["child"]):
        groups.append("child")
    if pregnant:
        groups.append("pregnant")
    if age.may_be(ADULT_MONTHS) or pregnant:
        groups.append("adult")
    return tuple(groups)


def signs_for(
    months: Age | int | None, *, pregnant: bool = False, unasked: bool = False
) -> dict[str, Level]:
    """The signs to ask somebody about, and the ``unasked`` too, each with what it means alone."""
    found: dict[str, Level] = {}
    groups = groups_of(months, pregnant=pregnant)
    for signs in usual_clinic_values().signs:
        if signs.who in groups and (signs.asked or unasked):
            for words in signs.words:
                found.setdefault(words, signs.level)
    return found


def signs_in(
    tests: Iterable[str], months: Age | int | None, *, pregnant: bool = False
) -> list[str]:
    """The danger signs that results are, such as ``Urine strip, ketones: 3+``."""
    known = signs_for(months, pregnant=pregnant, unasked=True)
    return [
        sign for test in tests if (sign := usual_clinic_values().results.get(test, "")) in known
    ]


def grave_sign(result: LabResult) -> str:
    """The danger sign that a result beyond its grave limit is. A confidential test is not named."""
    if result.row is None or result.row.secret:
        return GRAVE_RESULT
    return say_as("measured", say("{0} {1}", say_as("name", result.row.name()), result.said))


def measured_by(catalogue: ConceptCatalogue, tests: Iterable[LabResult]) -> Iterator[MeasuredValue]:
    """The tests that are measurements too, for their danger signs.

    A number that waits for its unit warns as if it were in ours, if anybody can have that much.
    """
    for test, each in product(tests, usual_clinic_values().measurements):
        if test.row and each.code in test.codes:
            given = test.given or number_in_words(test.said)
            bare = replace(given, unit=each.unit) if given and not given.unit else ""
            ours = lab_result_of(catalogue, test.row, bare).value
            value = (
                ours
                if ours and ours <= usual_clinic_values().limits(each.name, None)[3]
                else test.value
            )
            if value is not None:
                yield MeasuredValue(name=each.name, typed=test.said, value=value)


def signs_of(
    catalogue: ConceptCatalogue,
    tests: Sequence[LabResult],
    is_grave: Callable[[LabResult, Age], bool],
    age: Age,
    *,
    pregnant: bool,
) -> list[str]:
    """The danger signs that tests are. Those that are measurements too have their own limits."""
    grave = (e for e in tests if is_grave(e, age) and not any(measured_by(catalogue, [e])))
    return [
        *signs_in((e.counts_as() for e in tests), age, pregnant=pregnant),
        *map(grave_sign, grave),
    ]


def find_danger(
    seen: Iterable[str],
    measured: Sequence[MeasuredValue],
    *,
    months: Age | int | None,
    pregnant: bool = False,
    earlier: Mapping[str, Decimal] | None = None,
    reported_earlier: Iterable[str] = (),
    growth: GrowthTables | None = None,
    gender: str = "",
    at_home: bool = False,
) -> Danger:
    """What puts somebody before others.

    ``seen`` are signs in the words of ``signs_for``; other words count as such: who saw something
    must be heard. ``earlier`` are values of the same day, by measurement; of ``reported_earlier``,
    the signs of that day, those count that need a value beside them.
    """
    age, known = Age.of(months), signs_for(months, pregnant=pregnant, unasked=True)
    counted = any(each.name == "breaths" and each.value is not None for each in measured)
    reported = {
        words: known.get(words, Level.FIRST)
        for words in seen
        if words.strip() and not (counted and words == BREATHES_FAST)
    }
    for words in reported_earlier:
        if words == CHEST_PAIN or known.get(words) == Level.WITH:
            reported.setdefault(words, Level.WITH)
    found: dict[str, Level] = {words: level for words, level in reported.items() if level != "with"}
    again: dict[str, None] = {}
    for reading, alarm, certain in _alarms(measured, age, pregnant, at_home):
        before = (earlier or {}).get(alarm.name)
        still = not alarm.twice or (before is not None and alarm.counts(before))
        what = say_as("measured", say("{0} {1}", reading.label, reading.text))
        if not certain:
            if not any(each.endswith(what) for each in again):
                again[_how_old(alarm.who, what)] = None
            if age.is_known:  # a small child in any case: it stays on the list meanwhile
                found.setdefault(what, Level.NEXT)
        elif still and (reported or not alarm.sign):
            found[what] = Level.FIRST if found.get(what) == Level.FIRST else alarm.level
        elif alarm.again:
            again[alarm.again] = None
    z_of = partial(z_score, growth, gender=gender, age=age) if growth else None
    is_small = age.may_be(0, CHILD_MONTHS)
    is_thin, z = _wasting(measured, earlier or {}, z_of) if is_small else (False, None)
    if is_thin:
        found[THIN] = Level.FIRST
    if z is not None and (abs(z) > DOUBTED_SD or SEVERE_SD <= z < MODERATE_SD):
        again[REMEASURE if abs(z) > DOUBTED_SD else MODERATE] = None
    worst = Level.FIRST if Level.FIRST in found.values() else Level.NEXT
    every = (*found, *(words for words in reported if words not in found)) if found else ()
    return Danger(level=worst if found else None, words=every, again=tuple(again), z_score=z)


def _how_old(who: str, what: str) -> str:
    if who == "baby":
        return say("How old? For a baby this is a danger sign: {0}", what)
    return say("How old? For a child this is a danger sign: {0}", what)


@cache
def alarms_of(name: str, *, at_home: bool = False) -> tuple[Alarm, ...]:
    """The limits of a measurement: those of the programmes, and the cells of the triage table.

    The table's inner limits sort a waiting room, so they do not hold ``at_home``.
    """
    found = [each for each in usual_clinic_values().values if each.name == name]
    until = Age().oldest + 1
    for since, lowest, low, high, highest in reversed(usual_clinic_values().triage.get(name, ())):
        who: Who = "all" if until > ADULT_MONTHS else "child" if until > BABY_MONTHS else "baby"
        cell = partial(Alarm, who=who, name=name, months=(since, until))
        found += [cell(level=Level.FIRST, under=lowest), cell(level=Level.FIRST, over=highest)]
        if not at_home:
            found += [cell(level=Level.NEXT, under=low), cell(level=Level.NEXT, over=high)]
        until = since
    return tuple(found)


def _values(
    measured: Sequence[MeasuredValue], age: Age, at_home: bool
) -> Iterator[tuple[MeasuredValue, str, Decimal]]:
    """The values to compare with the limits, each with its reading and measurement."""
    for reading in measured:
        if (value := _METER.get(reading.word, reading.value)) is not None:
            yield reading, reading.name, value
        elif not at_home:  # there, a text that is no value raises an alarm of its own
            yield from ((reading, *each) for each in likely_values(reading, age).items())


def _alarms(
    measured: Sequence[MeasuredValue], reported: Age, pregnant: bool, at_home: bool
) -> Iterator[tuple[MeasuredValue, Alarm, bool]]:
    """Values that count, each with the line of the table that says so, and whether it is certain:
    a small child's line is if some line counts at every age that the patient can have.
    """
    for reading, name, value in _values(measured, reported, at_home):
        # Every adult's pulse and pressure would be a baby's danger sign.
        is_adult = not reported.is_known and (pregnant or name in ("pulse", "upper", "lower"))
        age = Age(youngest=ADULT_MONTHS) if is_adult else reported
        groups = groups_of(age, pregnant=pregnant)
        lines = [
            (alarm, alarm.months or YOUNG.get(alarm.who))
            for alarm in alarms_of(name, at_home=at_home)
            if alarm.months or alarm.who in groups
            if alarm.counts(value)
        ]
        always = all(
            any(span is None or span[0] <= months < span[1] for _, span in lines)
            for months in range(age.youngest, age.oldest + 1)
        )
        for alarm, span in lines:
            if span is None or age.may_be(*span):
                yield reading, alarm, always or alarm.who not in YOUNG


def _wasting(
    measured: Sequence[MeasuredValue],
    earlier: Mapping[str, Decimal],
    z_of: Callable[[float, float], float | None] | None,
) -> tuple[bool, float | None]:
    """Whether a small child is severely wasted, by a number of now and the other of that day; and
    its z-score, if tables have one.
    """
    sizes = (each for each in measured if each.name in ("weight", "height"))
    now = {each.name: None if each.is_impossible else each.value for each in sizes}
    weight, length = (now.get(name, earlier.get(name)) for name in ("weight", "height"))
    if not now or not weight or not length:
        return False, None
    z = z_of(float(weight), float(length)) if z_of else None
    if z is not None:
        return z < SEVERE_SD, z
    return weight < (coarse_limit(length) or 0), None
