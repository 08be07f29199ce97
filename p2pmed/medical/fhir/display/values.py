"""FHIR's data types as a person reads them: every one has words, none loses a digit or a sign.

Rule of this file: numbers are shown as they were written (``JsonNumber``), with comparator
and unit; a type is known by its members, because a value may stand anywhere in a resource.
Implements FHIR R4, Data Types, and Observation.value[x] with its eleven types.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.fhir.display.codes import codings_of, concept_sentence, concept_text
from p2pmed.medical.fhir.display.elements import element_texts
from p2pmed.medical.fhir.display.names import name_text
from p2pmed.medical.fhir.display.parts import join_parts, json_objects, member_text, text_or_empty
from p2pmed.medical.fhir.dose_timing import (
    RATE,
    abbreviation_in,
    coded_repeat,
    figure,
    inner,
    is_as_needed,
    is_once,
    period_days,
    rate_of,
    repeat_in,
)
from p2pmed.medical.fhir.json import JsonNumber
from p2pmed.sentences import Sentence, first_term, say, say_amount, say_as, say_check

ABSENT: Final = "http://hl7.org/fhir/StructureDefinition/data-absent-reason"
UCUM: Final = "http://unitsofmeasure.org"
PRINTED: Final = {
    "Cel": "°C",
    "a": "years",
    "[degF]": "°F",
    "mm[Hg]": "mmHg",
    "[in_i]": "in",
    "[lb_av]": "lb",
    "[ft_i]": "ft",
    "[iU]": "IU",
}
"""UCUM's codes that are not what people print, where a sender has no other words (UCUM, tables)."""
_ANNOTATION: Final = re.compile(r"\{([^{}]*)\}")
"""What UCUM has in braces is words: ``{tablet}``."""
_WRITTEN_BY_US: Final = frozenset(
    {*RATE, "when", "count", "duration", "durationUnit", "boundsDuration", "boundsPeriod"}
)
_COUNTABLE: Final = frozenset(
    {
        *("tablet", "capsule", "sachet", "ampoule", "drop", "puff", "piece", "pill"),
        *("application", "hour", "day", "week", "month", "year"),
    }
)
_QUARTERS: Final[Mapping[Any, str]] = {1: "¼", 2: "½", 3: "¾"}
_KINDS: Final = {"instance": "entry", "status": "name"}
"""Parts that hold a suspected medicine's name, or a code."""
UNKNOWN: Final = say("not known")
AS_NEEDED: Final = ("as needed", "as required", "if needed", "when needed", "prn")
COMPARED: Final = {"<": "< ", "<=": "<= ", ">=": ">= ", ">": "> "}


def choice_text(members: Mapping[str, Any], start: str) -> str:
    """The value of a choice such as ``value[x]``, whichever type it has; empty if there is none.

    One that is said to be unknown reads ``not known``.
    """
    for name, value in members.items():
        if start not in name:
            continue
        bare = name.removeprefix("_")
        if bare.startswith(start) and bare[len(start) :][:1].isupper():
            text = member_text(members, name) if f"_{name}" in members else value
            text = data_text(text or value) if bare == name else _absence(value)
            if text:
                return text
            if bare == name:
                return say("a value that cannot be shown here")
    return ""


def data_text(value: Any) -> str:
    """Any data type in words; empty where it says nothing."""
    if value is True or value is False:
        return say("yes") if value else say("no")
    if isinstance(value, Sentence):
        return value
    if isinstance(value, str):
        return value.partition("T")[0] + _time_of(value) if _is_moment(value) else str(value)
    if isinstance(value, list):
        return join_parts(", ", map(data_text, value))
    if not isinstance(value, dict):
        return ""
    for members, write in _WRITERS:
        if not members.isdisjoint(value):
            return write(value)
    return _absence(value) or join_parts("; ", _parts(value))


def quantity_text(value: Any) -> str:
    """A Quantity, a Money or what looks like one: comparator, digits as written, unit."""
    if not isinstance(value, dict):
        return ""
    number = value.get("value")
    if not isinstance(number, JsonNumber):
        return _absence(value.get("_value")) or (number if isinstance(number, str) else "")
    unit = _unit_text(value)
    if not unit:
        code, system = text_or_empty(value.get("code")), text_or_empty(value.get("system"))
        if system not in ("", UCUM):
            unit = concept_text({"system": system, "code": code})
        elif text := counted(number, code):
            return _compared(value, text)
        else:
            unit = code
    unit = "" if unit == "1" else PRINTED.get(unit, unit)  # UCUM: 1 has no dimension
    unit = _ANNOTATION.sub(r"\1", unit) if "{" in unit else unit
    is_word = len(unit) > 2 and unit.islower() and unit.replace(" ", "").isalpha()
    text = say_amount(number, unit, " ") if is_word else f"{number} {unit}".strip()
    return _compared(value, text)


def _unit_text(quantity: Mapping[str, Any]) -> str:
    """A Quantity's unit for people; empty if that drops a part of its code, as mg does of mg/kg."""
    unit = text_or_empty(quantity.get("unit")) or text_or_empty(quantity.get("currency"))
    is_part = text_or_empty(quantity.get("code")).casefold().startswith(f"{unit.casefold()}/")
    return "" if is_part and text_or_empty(quantity.get("system")) == UCUM else unit


def _compared(quantity: Mapping[str, Any], text: str) -> str:
    compared = text_or_empty(quantity.get("comparator"))
    return join_parts("", (COMPARED.get(compared, compared), text))


def until(period: Any) -> str:
    """On which day a Period ends, unless it began on that day."""
    if not isinstance(period, dict):
        return ""
    start, end = (text_or_empty(period.get(at)).partition("T")[0] for at in ("start", "end"))
    return say("until {0}", end) if end and end != start else ""


def undated(members: Mapping[str, Any], start: str) -> str:
    """When something happened, where a choice of times says it by an age or in words."""
    if any(f"{start}{kind}" in members for kind in ("DateTime", "Period", "Boolean")):
        return ""
    text = choice_text(members, start)
    if f"{start}Age" in members:
        return say("at the age of {0}", text) if text else ""
    return say("date {0}", text) if text.startswith(UNKNOWN) else text


def dosage_text(dosage: Any) -> str:
    """A Dosage, or a list of them in their order: its text, and what it codes."""
    if isinstance(dosage, list):
        steps = json_objects(dosage)
        if all("sequence" in each for each in steps):
            steps.sort(key=lambda each: int(str(each["sequence"])))
        return join_parts("; ", map(dosage_text, steps))
    if not isinstance(dosage, dict):
        return ""
    text = read_stored_sentence(member_text(dosage, "text"), "dosage")
    parts = [text, *_beside(text, dosage)]
    parts += _dates(dosage, ", ".join(parts))
    said = text.casefold()
    if is_as_needed(dosage) and not any(words in said for words in AS_NEEDED):
        reason = concept_text(dosage.get("asNeededCodeableConcept"))
        parts.append(say("as needed for {0}", reason) if reason else say("as needed"))
    parts += _most(dosage)
    more = (dosage.get("additionalInstruction"), dosage.get("patientInstruction"))
    parts += [each for each in map(concept_text, more) if each.casefold() not in said]
    whole = join_parts(", ", parts)
    return say_check(whole) if isinstance(whole, Sentence) else whole


def is_ingredient(members: Mapping[str, Any]) -> bool:
    """Whether a medicine's directions say that it is part of a traditional formula."""
    dosages = json_objects(members.get("dosageInstruction"))
    return any(
        first_term(read_stored_sentence(member_text(each, "text"), "dosage"), "formula")
        for each in dosages
    )


def _beside(text: str, dosage: Mapping[str, Any]) -> list[str]:
    """What a Dosage codes, unless its text says it. Another program's text may be a remark."""
    is_said = isinstance(text, Sentence) and _says_dose(text, dosage) and _says_rate(text, dosage)
    if is_said and isinstance(member_text(dosage, "text"), Sentence):
        return []
    if is_said:  # in our words, which may lack its route or its length
        rest = {name: each for name, each in repeat_in(dosage).items() if name not in RATE}
        dosage = {**dosage, "doseAndRate": None, "timing": {"repeat": rest}}
    phrases = _phrases(text)
    dosage = _without_said_rate(dosage, phrases)
    coded = [each for each in _dosage(dosage) if not _phrases(each) <= phrases]
    return _with_limit(coded, dosage) if text else coded


def _without_said_rate(dosage: Mapping[str, Any], phrases: set[str]) -> Mapping[str, Any]:
    """Of a plain rate and its length, keep only the length if ``phrases`` have the rate."""
    rate = dict(repeat_in(dosage))
    length = {"boundsDuration": rate.pop("boundsDuration", None)}
    is_plain = rate.keys() == {*RATE} and inner(dosage, "timing").keys() == {"repeat"}
    if is_plain and _phrases(timing_text({"repeat": rate})) <= phrases:
        return {**dosage, "timing": {"repeat": length}}
    return dosage


def _phrases(text: str) -> set[str]:
    """The parts of a dosage's words, with one spelling of a rate. A dash separates them too."""
    same = text.casefold().replace(" every day", " a day").replace("twice", "2 times")
    return {*re.split(", | - ", same)}


def _with_limit(coded: list[str], dosage: Mapping[str, Any]) -> list[str]:
    """Behind a text that has said "as needed", a bare rate would read as a schedule."""
    if not (is_as_needed(dosage) and "period" in {**coded_repeat(dosage), **repeat_in(dosage)}):
        return coded
    timing = timing_text(dosage.get("timing"))
    return [say("at most {0}", each) if each == timing else each for each in coded]


def _says_dose(sentence: str, dosage: Mapping[str, Any]) -> bool:
    """Whether one of our sentences has the coded dose, which a program may have changed."""
    if not ((rates := json_objects(dosage.get("doseAndRate"))) or "dose" in dosage):
        return True
    dose = inner(rates[0], "doseQuantity") if rates else inner(dosage, "dose")
    number = figure(dose.get("value")).limit_denominator(1_000)
    whole, part = divmod(number, 1)
    spellings = (dose.get("value"), number, f"{whole or ''}{_QUARTERS.get(part * 4, '?')}")
    words = f" {sentence}".replace("\u00a0", " ")
    return any(f" {each} {text_or_empty(dose.get('unit'))}" in words for each in spellings)


def _says_rate(sentence: str, dosage: Mapping[str, Any]) -> bool:
    """The same for its timing."""
    repeat, (times, every, _) = repeat_in(dosage), rate_of(dosage)
    if repeat.keys() - _WRITTEN_BY_US or inner(dosage, "timing").keys() - {"repeat"}:
        return False
    if "count" in repeat:
        return is_once(dosage) and "once only" in sentence
    if "when" in repeat:
        named = all(
            PARTS_OF_DAY.get(each, "?") in sentence for each in _timing_texts(repeat, "when")
        )
        return named and (times, every) == (1, 1)
    # Earlier releases wrote "2 times a day", and a limit as "at most 4 a day".
    often = {1: "once", 2: "twice"}.get(times, "?"), f"{times} times", f"at most {times}"
    on = {1: "a day", 7: "on one day a week"}.get(every, f"on one day in {every}:")
    is_said = repeat.get("periodUnit") == "d" and any(f" {e} {on}" in f" {sentence}" for e in often)
    return is_said or repeat.keys().isdisjoint(RATE)


def _dates(dosage: Mapping[str, Any], reported: str) -> Iterator[str]:
    """From when and until when it is taken, unless ``reported`` says so: a text seldom does."""
    # Our own sentence has the first day, and its record the days.
    is_own = isinstance(member_text(dosage, "text"), Sentence)
    for timing in () if is_own else json_objects([dosage.get("timing")]):
        for repeat in json_objects([timing.get("repeat")]):
            if "boundsPeriod" in repeat and (dates := _bounds(repeat)) not in reported:
                yield dates


def _dosage(dosage: Mapping[str, Any]) -> Iterator[str]:
    """What somebody takes, how fast, when and by which way."""
    doses = json_objects(dosage.get("doseAndRate"))
    yield quantity_text(dosage.get("dose"))  # of an administration
    # A server may say one dose in several ways, as ordered and as tablets.
    dose, *same = dict.fromkeys(
        filter(None, (choice_text(_in_plural(each, "doseQuantity"), "dose") for each in doses))
    ) or [""]
    yield say("{0} ({1})", dose, join_parts(", ", same)) if same else dose
    yield from (choice_text(each, "rate") for each in (dosage, *doses))
    yield timing_text(dosage.get("timing"))
    yield from (concept_text(dosage.get(name)) for name in ("route", "site", "method"))


def _in_plural(members: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    """Senders name a unit in the singular, whatever the number is: "8 tablet"."""
    quantity = inner(members, name)
    if (
        figure(quantity.get("value")) <= 1
        or (unit := text_or_empty(quantity.get("unit"))) not in _COUNTABLE
    ):
        return members
    return {**members, name: {**quantity, "unit": f"{unit}s"}}


def _most(dosage: Mapping[str, Any]) -> Iterator[str]:
    """What nobody takes more than."""
    ratio = dosage.get("maxDosePerPeriod")
    if isinstance(ratio, dict):
        most, period = (quantity_text(ratio.get(name)) for name in ("numerator", "denominator"))
        yield say("at most {0} in {1}", most, period) if most and period else ""
    if most := quantity_text(dosage.get("maxDosePerAdministration")):
        yield say("at most {0} at once", most)
    if most := quantity_text(dosage.get("maxDosePerLifetime")):
        yield say("at most {0} in all", most)


# --- each type --------------------------------------------------------------------------------


def _range(value: Mapping[str, Any]) -> str:
    low, high = quantity_text(value.get("low")), quantity_text(value.get("high"))
    if low and high:
        number, _, unit = low.partition(" ")
        return say("{0} to {1}", number if unit and high.endswith(f" {unit}") else low, high)
    return say("at least {0}", low) if low else say("at most {0}", high) if high else ""


def _ratio(value: Mapping[str, Any]) -> str:
    above, below = (quantity_text(value.get(name)) for name in ("numerator", "denominator"))
    if above.replace(".", "").isdecimal() and below.replace(".", "").isdecimal():
        return f"{above}:{below}"
    if above and below == "1":
        return above  # of one, whatever it is
    return join_parts(" / ", (above or "?", below or "?"))


def _period(value: Mapping[str, Any]) -> str:
    start, end = data_text(value.get("start")), data_text(value.get("end"))
    if start and end:
        return say("{0} to {1}", start, end)
    return say("from {0}", start) if start else say("until {0}", end)


def _sampled(value: Mapping[str, Any]) -> str:
    origin = quantity_text(value.get("origin"))
    count = len(text_or_empty(value.get("data")).split())
    if origin:
        return say("a series of {0} measurements around {1}", count, origin)
    return say("a series of {0} measurements", count)


def _reference(value: Mapping[str, Any]) -> str:
    named = value.get("identifier")
    number = text_or_empty(named.get("value")) if isinstance(named, dict) else ""
    return text_or_empty(value.get("display")) or number or text_or_empty(value.get("reference"))


def _attachment(value: Mapping[str, Any]) -> str:
    return (
        text_or_empty(value.get("title"))
        or text_or_empty(value.get("contentType"))
        or say("a file")
    )


def _address(value: Mapping[str, Any]) -> str:
    names = ("line", "city", "district", "state", "postalCode", "country")
    parts = filter(None, (data_text(value.get(name)) for name in names))
    return text_or_empty(value.get("text")) or ", ".join(parts)


def timing_text(value: Any) -> str:
    """When something is taken. A rate that its code says too is not shown twice."""
    if not isinstance(value, dict):
        return ""
    repeat, code = value.get("repeat"), value.get("code")
    repeat = repeat if isinstance(repeat, dict) else {}
    text = say(OFTEN[known]) if (known := abbreviation_in(value)) else ""
    text = text_or_empty(code.get("text")) or text if isinstance(code, dict) else ""
    text = text or concept_text(code)
    parts = [*filter(None, (text, *_repeated(_beside_code(value))))]
    if events := data_text(value.get("event")):
        # Beside a rate, one event is the day on which it begins.
        is_start = parts and len(_timing_texts(value, "event")) == 1
        parts.append(say("from {0}", events) if is_start else events)
    return join_parts(", ", (*parts, _bounds(repeat)))


def _beside_code(timing: Mapping[str, Any]) -> Mapping[str, Any]:
    dosage = {"timing": timing}
    said = RATE if coded_repeat(dosage) and rate_of(dosage).times else ()
    return {name: each for name, each in repeat_in(dosage).items() if name not in said}


def _how_often(repeat: Mapping[str, Any]) -> str:
    """So many times in a period. Named times of day count as the safety checks count them."""
    times, period = _up_to(repeat, "frequency"), _up_to(repeat, "period")
    unit = text_or_empty(repeat.get("periodUnit"))
    if period and times in ("", "1"):
        times = _times_in_period(repeat) or times
    times = say("once") if times == "1" else say("{0} times", times) if times else ""
    if not (period and unit in UNITS):
        return join_parts(" / ", (times, f"{period} {unit}".strip()))
    every = say_as("unit", UNITS[unit]) if period in ("1", "1.0") else counted(period, unit)
    return say("{0} every {1}", times or say("{0} times", "?"), every)


def _times_in_period(repeat: Mapping[str, Any]) -> str:
    days, on_a_day = period_days(repeat), rate_of({"timing": {"repeat": repeat}}).times
    if not on_a_day:
        return ""
    weekdays = len({*_timing_texts(repeat, "dayOfWeek")}) if days > 1 else 0
    return "1" if days < 1 else str(on_a_day * (weekdays or 1))


def _repeated(repeat: Mapping[str, Any]) -> Iterator[str]:
    """How often, on which days, at what time of the day."""
    if "periodUnit" in repeat and "period" not in repeat:
        yield join_parts(
            "; ", _parts(repeat)
        )  # how often in which time is not said: nobody guesses
        return
    days, hours, meals = (_timing_texts(repeat, n) for n in ("dayOfWeek", "timeOfDay", "when"))
    before = counted(repeat["offset"], "min") if "offset" in repeat else ""
    yield _how_often(repeat)
    yield join_parts(", ", (say(DAYS.get(each, each)) for each in days))
    yield ", ".join(each.removesuffix(":00") if len(each) == 8 else each for each in hours)
    yield join_parts(", ", (join_parts(" ", (before, say(PARTS_OF_DAY.get(e, e)))) for e in meals))
    lasts = _up_to(repeat, "duration")
    yield (
        say("over {0}", counted(lasts, text_or_empty(repeat.get("durationUnit")))) if lasts else ""
    )
    count = _up_to(repeat, "count")
    yield say("{0} times in all", count) if count else ""


def _timing_texts(repeat: Mapping[str, Any], name: str) -> list[str]:
    found = repeat.get(name)
    return [*filter(None, map(text_or_empty, found))] if isinstance(found, list) else []


def _up_to(repeat: Mapping[str, Any], name: str) -> str:
    """A number, or from it to the most that it may be."""
    least, most = repeat.get(name), repeat.get(f"{name}Max")
    both = [str(each) for each in (least, most) if each is not None]
    return say("{0} to {1}", *both) if both[1:] else "".join(both)


def _bounds(repeat: Mapping[str, Any]) -> str:
    """For how long, or from when to when."""
    limits = choice_text(_in_plural(repeat, "boundsDuration"), "bounds")
    if "boundsPeriod" not in repeat:
        return say_as("record", limits, english="for {0}") if limits else ""
    return say("from {0}", limits) if limits[:1].isdecimal() else limits


def coded_texts(concept: Any) -> str:
    """A concept's words, which are a name to look up where it has a code."""
    if isinstance(concept, list):
        return join_parts(", ", map(coded_texts, concept))
    return concept_sentence(concept, "name" if codings_of(concept) else "")


_WRITERS: Final = (
    ({"numerator", "denominator"}, _ratio),
    ({"low", "high"}, _range),
    ({"origin"}, _sampled),
    ({"doseAndRate", "asNeededBoolean", "asNeededCodeableConcept"}, dosage_text),
    ({"repeat", "event"}, timing_text),
    ({"start", "end"}, _period),
    ({"family", "given"}, name_text),
    ({"reference"}, _reference),
    ({"contentType"}, _attachment),
    ({"line", "city", "postalCode"}, _address),
    ({"value", "_value"}, quantity_text),
    ({"coding", "text", "display", "code"}, coded_texts),
)
"""By members that no other type has, checked in this order."""


def _parts(value: Mapping[str, Any]) -> Iterator[str]:
    """A part of a resource: each of its members with its name."""
    for name, member in value.items():
        text = data_text(member) if not name.startswith("_") and name != "extension" else ""
        if text:
            text = say_as(_KINDS[name], text) if name in _KINDS else text
            yield say("{0}: {1}", say_as("name", element_texts(name)), text)


def _absence(value: Any) -> str:
    """Why a value is missing, where its extension says so."""
    for each in json_objects(value.get("extension")) if isinstance(value, dict) else ():
        if each.get("url") == ABSENT:
            reason = text_or_empty(each.get("valueCode")).replace("-", " ")
            return UNKNOWN if reason in ("", "unknown") else say("{0}: {1}", UNKNOWN, say(reason))
    return ""


def _is_moment(text: str) -> bool:
    return len(text) > 16 and text[4:5] == text[7:8] == "-" and text[10] == "T"


def _time_of(text: str) -> str:
    """Hours and minutes of a moment, in its own zone."""
    return f" {text[11:16]}"


# The words of FHIR's codes for times: units, days, parts of a day, and how often.

UNITS: Final = {
    "s": "second",
    "min": "minute",
    "h": "hour",
    "d": "day",
    "wk": "week",
    "mo": "month",
    "a": "year",
}
DAYS: Final = {
    "mon": "Monday",
    "tue": "Tuesday",
    "wed": "Wednesday",
    "thu": "Thursday",
    "fri": "Friday",
    "sat": "Saturday",
    "sun": "Sunday",
}
PARTS_OF_DAY: Final = {
    "MORN": "in the morning",
    "MORN.early": "early in the morning",
    "MORN.late": "late in the morning",
    "NOON": "at noon",
    "AFT": "in the afternoon",
    "AFT.early": "early in the afternoon",
    "AFT.late": "late in the afternoon",
    "EVE": "in the evening",
    "EVE.early": "early in the evening",
    "EVE.late": "late in the evening",
    "NIGHT": "at night",
    "PHS": "after falling asleep",
    "HS": "before sleeping",
    "WAKE": "after waking",
    "C": "with meals",
    "CM": "with breakfast",
    "CD": "with lunch",
    "CV": "with dinner",
    "AC": "before meals",
    "ACM": "before breakfast",
    "ACD": "before lunch",
    "ACV": "before dinner",
    "PC": "after meals",
    "PCM": "after breakfast",
    "PCD": "after lunch",
    "PCV": "after dinner",
}
"""FHIR R4, EventTiming."""
OFTEN: Final = {
    "AM": "every morning",
    "BED": "before sleeping",
    "BID": "twice a day",
    "MO": "once a month",
    "PM": "every afternoon",
    "Q1H": "every hour",
    "Q2H": "every 2 hours",
    "Q3H": "every 3 hours",
    "Q4H": "every 4 hours",
    "Q6H": "every 6 hours",
    "Q8H": "every 8 hours",
    "QD": "once a day",
    "QID": "4 times a day",
    "QOD": "every other day",
    "TID": "3 times a day",
    "WK": "once a week",
}
"""HL7 v3, GTSAbbreviation, as far as FHIR R4 has it for a Timing."""


def counted(number: Any, unit: str) -> str:
    """A number of units of time, the unit by its UCUM code; empty if it is none."""
    word = UNITS.get(unit)
    return say_amount(number, word + "s" * (str(number) not in ("1", "1.0")), " ") if word else ""
