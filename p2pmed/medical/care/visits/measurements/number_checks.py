"""Judge a visit's measurements by the patient's age and history, and ask about slips. Pure.

Rule: a slip is never put right silently and never stops a visit. An unusual value is recorded, and
becomes a ``Question`` that offers what may have been meant. What nobody can have is kept as
it was given, a value as a value and a text as a text, and cannot be confirmed.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from datetime import date
from decimal import Decimal
from typing import Final

from p2pmed.medical.care.visits.measurements.entered_values import (
    PRESSURES,
    Entered,
    Given,
    entered_in,
    text_for,
)
from p2pmed.medical.care.visits.measurements.entered_values import shown as shown
from p2pmed.medical.care.visits.measurements.units import Limits
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.fhir.meals import Meal
from p2pmed.medical.patient.chart import LONGEST_DAYS, Age
from p2pmed.medical.record.typed.fields import Quantity
from p2pmed.sentences import join_sentences, say, say_amount, say_as
from p2pmed.values import Redacted, replace

_ODD_POINT: Final = re.compile(r"(\d{1,3})[^\w/]{1,2}(\d)")
"""38°5 and 38 5: nearly a decimal point."""
_TENS: Final = re.compile(r"(\d{1,2})/(\d{1,2})")
"""120/80 as many people say it: 12/8."""
_RUN: Final = re.compile(r"([12]\d\d|[4-9]\d)([12]\d\d|\d\d)")
"""Both numbers of a pressure typed into one field."""

PULSE_PRESSURE: Final = (10, 130)
ADULT_MONTHS: Final = 144
WEIGHT_DAYS: Final = 180
"""So long the last weight says something about this one."""
JIN_FROM: Final = Decimal("1.45")
"""From so many times the middle weight of an age, a bare number may be jin: 80, or a man's 90.
Model-made, like ``_middle_weight``; both catch slips and say nothing about health."""


class Before(Redacted, kw_only=True):
    """What was measured last."""

    value: Decimal
    days: int
    """How long ago."""
    confirmed: bool = True


class Question(Redacted, kw_only=True):
    """A number that somebody looks at again."""

    name: str
    """The measurement's name in arguments."""
    typed: str
    """What was typed."""
    text: str
    """The question, for people."""
    offers: tuple[str, ...] = ()
    """What may have been meant, as it would be typed."""
    recorded: bool
    """Whether it is in the record as typed, marked as not confirmed."""


class MeasuredValue(Redacted, kw_only=True):
    """One measurement of a visit; without value or word, only what was typed is known."""

    name: str
    typed: str
    value: Decimal | None = None
    word: str = ""
    question: Question | None = None
    is_impossible: bool = False
    """Nobody of that age can have ``value``: no dose or graph rests on it."""
    bound: Quantity | None = None
    """The end of a meter's scale, beyond which the value lies; ``word`` shows it."""
    meal: Meal | None = None
    """Of a sugar, if somebody has said it."""

    @property
    def label(self) -> str:
        """What its measurement is called."""
        return label_of(self.name)

    @property
    def text(self) -> str:
        """The value with its unit; of what is no value, what was typed."""
        if self.value is None:
            return self.word or say("typed: {0}", say_as("typed", self.typed))
        return say_amount(
            shown(self.value), usual_clinic_values().measurement(self.name).shown, " "
        )


def bounded(name: str, comparator: str, value: Decimal) -> MeasuredValue:
    """Make the reading of a meter that is off its scale. As its ``Hi``, that raises no question."""
    row = usual_clinic_values().measurement(name)
    word = f"{comparator}{shown(value)} {row.shown}"
    bound = Quantity(value=value, unit=row.unit, comparator=comparator)
    return MeasuredValue(name=name, typed=word, word=word, bound=bound)


def label_of(name: str) -> str:
    """What a measurement is called, for a sentence."""
    return say_as("name", usual_clinic_values().measurement(name).label)


def read_numbers(
    given: Given,
    *,
    months: Age | int | None,
    last: Mapping[str, Before],
    sure: bool = False,
    confirmed: Collection[str] = (),
    bare: Collection[str] = (),
    jin: bool = False,
    is_male: bool = False,
) -> list[MeasuredValue]:
    """Judge measurements that are given by their names; empty ones are left out.

    ``months`` is the person's age. Somebody has looked again at those that are ``confirmed``, or
    with ``sure`` at all, so that only what nobody can have is asked about. ``jin``: people here
    also weigh in jin. ``bare`` names the values whose unit was assumed.
    """
    age, checked = Age.of(months), {*(given if sure else confirmed)}
    if not checked.isdisjoint(PRESSURES):  # both stand in one record
        checked.update(PRESSURES)
    entered = entered_in(given, sure="upper" in checked, bare=bare)
    readings = {name: _judged(each, age, last.get(name)) for name, each in entered.items()}
    compare_pressures(readings)
    if jin and "weight" in entered and not entered["weight"].has_unit:
        readings["weight"] = _with_jin_asked(
            readings["weight"], age, last.get("weight"), _middle_weight(age, is_male=is_male)
        )
    return [_without_doubt(each) if name in checked else each for name, each in readings.items()]


def likely_values(reading: MeasuredValue, age: Age) -> dict[str, Decimal]:
    """What a text that was not taken as a value probably means, by measurement.

    Its danger signs must not wait for the answer to its question.
    """
    if reading.bound:
        return {reading.name: _beyond(reading.bound.comparator, Decimal(reading.bound.value))}
    number = reading.typed.lstrip("<>=≤≥")
    entered = entered_in({reading.name: number}, sure=False).get(reading.name)
    if entered and number != reading.typed and (bound := _judged(entered, age, None).value):
        return {reading.name: _beyond(reading.typed, bound)}
    return _likely(entered, age) if entered else {}


def _beyond(sign: str, bound: Decimal) -> Decimal:
    """A meter's "<35" is below a limit of 35."""
    return bound.next_minus() if sign[0] in "<≤" else bound.next_plus()


def _likely(entered: Entered, age: Age) -> dict[str, Decimal]:
    question = _judged(entered, age, None).question
    if question is None:
        return {}
    if len(question.offers) == 1:  # as if somebody had tapped it
        meant = entered_in({entered.name: question.offers[0]}, sure=True)
        return {name: each.value for name, each in meant.items() if each.value is not None}
    least, _, _, most = usual_clinic_values().limits(entered.name, age)
    # Further out, a digit was lost or doubled: a pulse of 800.
    if entered.value is None or question.offers or not least / 2 <= entered.value <= most * 2:
        return {}
    return {entered.name: entered.value}


def doubt_of_period(day: str, visit: str) -> tuple[Question, ...]:
    """The question, if no pregnancy on the day of the ``visit`` has this last period; ISO dates."""
    days = (date.fromisoformat(visit[:10]) - date.fromisoformat(day)).days
    if 0 <= days <= LONGEST_DAYS:
        return ()
    text = (
        say("Last period {0}? That is still to come. Record the right day", day)
        if days < 0
        else say(
            "Last period {0}? That is over 44 weeks ago. Record the right day, or the birth", day
        )
    )
    return (Question(name="last_period", typed=day, text=text, recorded=False),)


def _middle_weight(age: Age, *, is_male: bool) -> Decimal:
    """Roughly, in kilograms; of the youngest that somebody can be."""
    if not age.is_known:
        age = Age.of(18 * 12)
    if age.youngest < 12:
        return Decimal(33 + 6 * age.youngest) / 10
    return min(8 + Decimal("2.6") * age.youngest / 12, Decimal(62 if is_male else 55))


def _with_jin_asked(
    reading: MeasuredValue, age: Age, before: Before | None, middle: Decimal
) -> MeasuredValue:
    """A weight without a unit is asked about if half of it fits the person better."""
    if reading.value is None or reading.question:
        return reading
    may_be_jin = reading.value >= JIN_FROM * middle
    if before is not None and before.confirmed:
        times = reading.value / before.value if before.value else 0
        has_doubled = times >= Decimal("1.7") and age.youngest >= 12 and before.days <= WEIGHT_DAYS
        may_be_jin = has_doubled or (may_be_jin and times >= Decimal("1.3"))
    if not may_be_jin:
        return reading
    what, half = join_sentences(" ", (reading.label, reading.text)), shown(reading.value / 2)
    text = say("{0}? If you weighed in jin, that is {1} kg", what, half)
    question = Question(
        name="weight", typed=reading.typed, text=text, offers=(half,), recorded=True
    )
    return replace(reading, question=question)


def _without_doubt(reading: MeasuredValue) -> MeasuredValue:
    can_be = reading.value is not None and not reading.is_impossible
    return replace(reading, question=None) if can_be else reading


def _judged(entered: Entered, age: Age, before: Before | None) -> MeasuredValue:
    name, value = entered.name, entered.value
    reading = MeasuredValue(name=name, typed=entered.text, value=value, word=entered.word)
    if entered.word:
        return reading
    limits = usual_clinic_values().limits(name, age, has_unit=entered.has_unit)
    if value is None:
        return MeasuredValue(name=name, typed=entered.typed, question=_about_text(entered, limits))
    is_possible = limits[0] <= value <= limits[3]
    doubt = _doubt(name, value, limits, age, before)
    if is_possible and not doubt:
        return replace(reading, question=_about_comma(entered, value))
    offers = tuple(dict.fromkeys(_meant(entered, value, limits, before)))
    text = _question_text(
        name, join_sentences(" ", (reading.label, entered.quoted or reading.text)), doubt, offers
    )
    question = Question(name=name, typed=entered.text, text=text, offers=offers, recorded=True)
    if entered.typed and not is_possible:
        return MeasuredValue(
            name=name, typed=entered.typed, question=replace(question, recorded=False)
        )
    return replace(reading, question=question, is_impossible=not is_possible)


def _about_comma(entered: Entered, value: Decimal) -> Question | None:
    """``3,250`` could be thousands, so somebody confirms the decimals."""
    if not entered.may_be_thousands:
        return None
    name, offer = entered.name, shown(value)
    text = say("{0}? Perhaps {1}", join_sentences(" ", (label_of(name), entered.typed)), offer)
    return Question(name=name, typed=entered.text, text=text, offers=(offer,), recorded=True)


def _about_text(entered: Entered, limits: Limits) -> Question:
    """Ask about a text that is not one number."""
    name, label = entered.name, label_of(entered.name)
    if entered.pair and name == "upper":
        offers = [f"{max(entered.pair)}/{min(entered.pair)}"]
        text = say("Is the blood pressure really {0} over {1}?", *map(str, entered.pair))
    elif offers := [*_nearly(name, entered.text, limits)]:
        text = say("{0}? Perhaps {1}", join_sentences(" ", (label, entered.text)), offers[0])
    else:
        text = say("{0}: a number is needed", label)
    return Question(name=name, typed=entered.text, text=text, offers=(*offers,), recorded=False)


def _nearly(name: str, text: str, limits: Limits) -> Iterator[str]:
    """What may have been meant by what is no number, if a person can have it."""
    odd = None if name in PRESSURES else _ODD_POINT.fullmatch(text)
    if odd and limits[0] <= (value := Decimal(f"{odd[1]}.{odd[2]}")) <= limits[3]:
        yield shown(value)
    if name == "upper" and (pair := _TENS.fullmatch(text)):
        yield f"{pair[1]}0/{pair[2]}0"


def _question_text(name: str, what: str, doubt: str, offers: tuple[str, ...]) -> str:
    if name == "sugar" and offers:
        number = offers[0].partition(" ")[0]
        said = say("{0}? If that is mg/dl, it is {1} mmol/L", what, number)
        return say("{0}: low", said) if Decimal(number) < Decimal("3.9") else said
    if offers:
        return say("{0}? Perhaps {1}", what, join_sentences(" or ", offers))
    return say("{0}? {1}", what, doubt) if doubt else say("{0}? Type the value again", what)


def is_heavy_as_before(value: Decimal, age: Age, before: Before | None) -> bool:
    """Whether an adult's unusually high weight is within a tenth of a recent, confirmed one."""
    if before is None or not before.confirmed or before.days > WEIGHT_DAYS:
        return False
    is_grown = not age.is_known or age.youngest >= ADULT_MONTHS
    is_near = abs(value - before.value) * 10 < before.value
    return is_grown and is_near and value > usual_clinic_values().limits("weight", age)[2]


def _doubt(name: str, value: Decimal, limits: Limits, age: Age, before: Before | None) -> str:
    """Why a value that can be is looked at again; empty if there is no reason."""
    if not limits[0] <= value <= limits[3]:
        return ""
    is_known = name == "weight" and is_heavy_as_before(value, age, before)
    if not limits[1] <= value <= limits[2] and not is_known:
        return say("That value is unusual: measure again")
    if before is None:
        return ""
    away, grown = abs(value - before.value), not age.is_known or age.youngest >= ADULT_MONTHS
    weighed = name == "weight" and grown and before.days <= WEIGHT_DAYS
    other = (weighed and away >= 5 and away * 10 >= before.value) or (
        name == "height" and (away >= 3 if grown else before.value - value >= 1)
    )
    return say("Last time it was {0}", shown(before.value)) if other else ""


def _meant(
    entered: Entered, value: Decimal, limits: Limits, before: Before | None
) -> Iterator[str]:
    """What may have been meant, as far as a person can have it."""
    name, (_, low, high, _) = entered.name, limits
    if name == "upper" and (run := _RUN.fullmatch(shown(value))):
        yield f"{run[1]}/{run[2]}"
    if name == "sugar":  # a dangerous sugar in the other unit must be offered too
        low, _, _, high = usual_clinic_values().limits(name, None, has_unit=True)
    guesses = (
        usual_clinic_values().measurement(name).guesses(value)
        if entered.may_have_other_unit
        else ()
    )
    for other in (*_slips(name, value, before), *guesses):
        found = round(other, 1) if abs(other) <= high + 1 else other
        if low <= found <= high and found != value:
            has_tenths = name in ("temperature", "sugar", "hba1c")
            yield text_for(name, found, str(found) if has_tenths else "")


def _slips(name: str, value: Decimal, before: Before | None) -> Iterator[Decimal]:
    """A lost point, or two digits the wrong way round."""
    if name == "upper":  # twelve over eight
        yield value * 10
    if name == "weight" and before is not None:
        close = (abs(each - before.value) * 10 <= before.value for each in _swapped(value))
        yield from (each for each, near in zip(_swapped(value), close, strict=True) if near)
    if name in ("temperature", "weight", "height"):
        yield value / 10


def _swapped(value: Decimal) -> Iterator[Decimal]:
    """The number with two digits the wrong way round, wherever they stand."""
    text = shown(value)
    places = [at for at, char in enumerate(text) if char.isdigit()]
    for number, first in enumerate(places):
        for second in places[number + 1 :]:
            chars = list(text)
            chars[first], chars[second] = chars[second], chars[first]
            yield Decimal("".join(chars))


def compare_pressures(readings: dict[str, MeasuredValue]) -> None:
    """Ask about the two numbers of a pressure that do not fit each other."""
    upper, lower = readings.get("upper"), readings.get("lower")
    if upper is None or lower is None or upper.value is None or lower.value is None:
        return
    if upper.is_impossible or lower.is_impossible:  # that one has its own question
        return
    first, second, offers = shown(upper.value), shown(lower.value), list[str]()
    if upper.value <= lower.value:
        offers.append(f"{second}/{first}")
        text = say("Systolic {0}, diastolic {1}: should they be swapped?", first, second)
        readings["lower"] = _without_doubt(lower)  # one question about both
    elif PULSE_PRESSURE[0] <= upper.value - lower.value <= PULSE_PRESSURE[1]:
        return
    else:
        text = say("{0} over {1}? Measure again", first, second)
    question = Question(
        name="upper", typed=upper.typed, text=text, offers=(*offers,), recorded=True
    )
    readings["upper"] = replace(upper, question=question)
