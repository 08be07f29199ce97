"""Advice on food, movement and sleep that fits a chart, each line with its source. Pure.

The sentences are ours, model-made from the sources' figures. Where an illness makes the general
advice unsafe, the line says whom to ask instead.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from datetime import timedelta
from fractions import Fraction
from typing import Any, Final

from p2pmed.medical.care.monitoring.answers import AdviceLine
from p2pmed.medical.care.monitoring.facts import METER
from p2pmed.medical.care.monitoring.thresholds import HEART_FAILURE, THRESHOLDS, Illness
from p2pmed.medical.care.visits import ADULT_MONTHS, DANGER, SIGN, readings_of, usual_clinic_values
from p2pmed.medical.catalogue import ConceptCatalogue, diagnosis_in, reasons_in
from p2pmed.medical.fhir.common_elements import is_void, resource_codes, resource_status
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.resources import occurred_day, shown_day
from p2pmed.medical.patient.chart import ALLERGIES, Chart, SourceRecord
from p2pmed.medical.supply.medicines import groups_of
from p2pmed.sentences import say
from p2pmed.values import Value

FOOD, MOVEMENT, SLEEP = say("Food"), say("Movement"), say("Sleep")
DIET: Final = "WHO, Healthy diet, fact sheet 394"
ACTIVE: Final = "WHO, Guidelines on physical activity and sedentary behaviour, 2020"
SMALL: Final = "WHO, Guidelines on physical activity and sleep for children under 5, 2019"
RESTED: Final = "US Centers for Disease Control and Prevention, About sleep"
OWN_RULE: Final = say("The patient’s chart")
ASK_INSTEAD: Final = {
    FOOD: say("Ask your clinician before you change what you eat or drink."),
    MOVEMENT: say("Ask your clinician how much effort is safe for you."),
}
TOO_LOW: Final = say(
    "Your medicine can make your blood sugar too low: do not skip meals, and carry some sugar."
)
MAY_BE_LOW: Final = say(
    "If you take medicine for diabetes: do not skip meals, and carry some sugar."
)
ADULT: Final = 18 * 12
OPERATED_DAYS: Final = 42
FILTRATION: Final = 60
"""A lower kidney value counts as kidney disease, though nobody has written that down."""

OWN_DIET: Final = Illness(
    (
        *("N0", "N1", "N2", "I12", "I13", "Z99.2", "E87.5", "E87.1", "E4", "K74", "K90", "R64"),
        *(f"E1{e}.2" for e in range(5)),
    )
)
"""More fruit, less salt or less energy can harm these."""
HEART: Final = Illness(
    (
        *("I2", "I35", "I42", "I48", "I51", "I6", "I71", "O1", "O2", "O4", "O6", "R07.4", "T14.2"),
        *(f"S{e}2" for e in range(10)),
    )
)
"""With fractures: effort is agreed with a clinician first."""
FRAIL: Final = Illness(
    ("G81", "G82", "R26", "R29.6", "Z99.3", "Z74.0", "L97", "E10.5", "E11.5", "E14.5")
)
"""Brisk movement is not possible, or risks a fall or a wound."""
GUT: Final = Illness(("R13", "Z93.1", "Z93.2", "Z93.3", "K56"))
"""Ordinary fruit and vegetables may choke or block."""
EATING: Final = Illness(("F50",))
"""Advice to eat less of something, or to move more, feeds the illness."""
DIABETES: Final = Illness(("E10", "E11", "E12", "E13", "E14", "O24"))
HYPERTENSION: Final = Illness(("I10", "I11", "I15"))
PLAIN: Final = frozenset({"I10", "E10", "E10.9", "E11", "E11.9", "E14", "E14.9"})
"""The advice knows these without their complications."""
DIET_MEDICINES: Final = ("warfarin", "vitamin-k-antagonist", "potassium-sparing", "lithium")
"""With these, a change of vegetables, potassium or salt changes their effect."""
LOWER_SUGAR: Final = ("insulin", "sulfonylurea", "gliclazide", "glinide")
"""With these, less food or more effort can make the sugar too low."""


class _Line(Value):
    topic: str
    months: tuple[int, int | None]
    text: str
    source: str


_BY_AGE: Final = (
    _Line(FOOD, (0, 6), say("Give only breast milk, as often as the baby wants."), DIET),
    _Line(
        FOOD,
        (6, 24),
        say("Go on breastfeeding, and add varied, safe food without added salt or sugar."),
        DIET,
    ),
    _Line(
        FOOD,
        (24, ADULT),
        say("Eat fruit and vegetables every day, and little salt and sugar."),
        DIET,
    ),
    _Line(
        FOOD,
        (ADULT, None),
        say("Eat five portions (400 g) of fruit and vegetables a day, and little sugar."),
        DIET,
    ),
    _Line(
        FOOD,
        (ADULT, None),
        say("Eat less than a teaspoon (5 g) of salt a day, and use iodized salt."),
        DIET,
    ),
    _Line(
        MOVEMENT,
        (0, 12),
        say("Play on the floor several times a day, with 30 minutes on the tummy while awake."),
        SMALL,
    ),
    _Line(MOVEMENT, (12, 60), say("Play actively for three hours, spread over the day."), SMALL),
    _Line(MOVEMENT, (60, ADULT), say("Be active for an hour a day."), ACTIVE),
    _Line(
        MOVEMENT,
        (ADULT, None),
        say("Exercise briskly for 150 to 300 minutes a week, as you are able. Begin gently."),
        ACTIVE,
    ),
    _Line(SLEEP, (0, 4), say("Sleep {0} to {1} hours a day, naps included.", 14, 17), SMALL),
    _Line(SLEEP, (4, 12), say("Sleep {0} to {1} hours a day, naps included.", 12, 16), SMALL),
    _Line(SLEEP, (12, 36), say("Sleep {0} to {1} hours a day, naps included.", 11, 14), SMALL),
    _Line(SLEEP, (36, 72), say("Sleep {0} to {1} hours a day, naps included.", 10, 13), RESTED),
    _Line(SLEEP, (72, 156), say("Sleep {0} to {1} hours a night.", 9, 12), RESTED),
    _Line(SLEEP, (156, ADULT), say("Sleep {0} to {1} hours a night.", 8, 10), RESTED),
    _Line(SLEEP, (ADULT, None), say("Sleep at least 7 hours a night."), RESTED),
)


def needs_asking(chart: Chart, records: Sequence[SourceRecord]) -> bool:
    """Whether something other than a diagnosis speaks against the general advice."""
    kidneys, since = chart.results.latest.get("egfr"), str(chart.day - timedelta(OPERATED_DAYS))
    done = (e for _, e in records if e.get("resourceType") == "Procedure")
    is_operated = any(resource_status(e) == "completed" and occurred_day(e) >= since for e in done)
    has_weak_kidneys = kidneys is not None and min((kidneys.value, *kidneys.undated)) < FILTRATION
    return is_operated or has_weak_kidneys or is_unwell(chart, records, HEART)


def advice_for(chart: Chart, *, alarmed: bool = False) -> Iterator[AdviceLine]:
    """By topic. ``alarmed``: a reading waits for somebody today, or ``needs_asking``."""
    if chart.died:
        return
    # An illness without a code may be any of those that make the general advice unsafe.
    meant = (diagnosis_in(chart.catalogue, each.resource) for each in chart.problems.items)
    age, alarmed = chart.age, alarmed or any(each.waits or not each.codes for each in meant)
    for topic in (FOOD, MOVEMENT, SLEEP):
        fitting = [
            (each.text, each.source)
            for each in _BY_AGE
            if each.topic == topic
            and not age.may_be(0, each.months[0])
            and not (each.months[1] and age.may_be(each.months[1]))
        ]
        if not fitting:
            fitting = [(say("The advice depends on the age: record the birth date."), OWN_RULE)]
        elif topic == FOOD:
            fitting = _food(chart, fitting, alarmed)
        elif topic == MOVEMENT:
            fitting = _movement(chart, fitting, alarmed)
        yield from (AdviceLine(topic=topic, text=text, source=source) for text, source in fitting)


def advice_within(chart: Chart, shown: Chart, *, alarmed: bool = False) -> Iterator[AdviceLine]:
    """Advice that fits all of ``chart``, and tells nothing that ``shown``, a part of it, does not.

    Where a line would, as "your midwife" does, its topic says to ask instead.
    """
    lines, reported = (list(advice_for(each, alarmed=alarmed)) for each in (chart, shown))
    for topic in (FOOD, MOVEMENT, SLEEP):
        some = [each for each in lines if each.topic == topic]
        if topic in ASK_INSTEAD and any(each not in reported for each in some):
            yield AdviceLine(topic=topic, text=ASK_INSTEAD[topic], source=OWN_RULE)
            some = [
                each for each in some if each.text in (TOO_LOW, MAY_BE_LOW) and each in reported
            ]
        yield from some


def unchecked(chart: Chart) -> tuple[str, ...]:
    """The illnesses and medicines of which the advice knows nothing: it may not fit them."""
    if chart.died:
        return ()
    known = (OWN_DIET, HEART, HEART_FAILURE, FRAIL, GUT, EATING)
    items, catalogue = chart.problems.items, chart.catalogue
    others = (e for e in items if not any(i.is_in(e.resource, catalogue) for i in known))
    illnesses = (
        e.name for e in others if PLAIN.isdisjoint(diagnosis_in(catalogue, e.resource).codes)
    )
    heeded = (*DIET_MEDICINES, *LOWER_SUGAR)
    medicines = (e.name for e in chart.medicines.items if not _holds(e.product.substances, heeded))
    return tuple(dict.fromkeys((*illnesses, *medicines)))


def _has(chart: Chart, *illnesses: Illness) -> bool:
    return any(
        each.is_in(item.resource, chart.catalogue)
        for item in chart.problems.items
        for each in illnesses
    )


def _takes(chart: Chart, substances: tuple[str, ...]) -> bool:
    return any(_holds(each.product.substances, substances) for each in chart.medicines.items)


def _holds(codes: tuple[str, ...], wanted: tuple[str, ...]) -> bool:
    """Whether one of the substances is wanted, by itself or by its group."""
    return any(each in wanted for code in codes for each in (code, *groups_of(code)))


def _food(chart: Chart, general: list[tuple[str, str]], alarmed: bool) -> list[tuple[str, str]]:
    warned = [(TOO_LOW, OWN_RULE)] if _takes(chart, LOWER_SUGAR) else []
    if not all(e.product.substances for e in chart.medicines.items):  # it may be any of them
        return [(ASK_INSTEAD[FOOD], OWN_RULE), *(warned or [(MAY_BE_LOW, OWN_RULE)])]
    if alarmed or _takes(chart, DIET_MEDICINES) or _has(chart, OWN_DIET, GUT, EATING):
        return [(ASK_INSTEAD[FOOD], OWN_RULE), *warned]
    found = list(general)
    is_grown = not (chart.age.may_be(0, ADULT) or chart.pregnancy.is_likely)
    if is_grown and _has(chart, HYPERTENSION, HEART_FAILURE):
        found.append((say("Less salt helps to keep your blood pressure down."), DIET))
    if not chart.age.may_be(0, 24) and _has(chart, DIABETES):
        found.append((say("Honey, syrup and fruit juice count as sugar."), DIET))
    found += warned
    if any(each.ground in ALLERGIES for each in chart.must_not_have.items):
        found.append((say("Avoid anything that you are allergic to."), OWN_RULE))
    return found


def _movement(chart: Chart, general: list[tuple[str, str]], alarmed: bool) -> list[tuple[str, str]]:
    at_risk = chart.pregnancy.after or (chart.pregnancy.is_likely and _has(chart, HYPERTENSION))
    if alarmed or at_risk or _has(chart, HEART, HEART_FAILURE, FRAIL, EATING):
        return [(ASK_INSTEAD[MOVEMENT], OWN_RULE)]
    if chart.pregnancy.is_likely:
        text = say(
            "Exercise gently for 150 minutes a week, unless your midwife advises against it."
        )
        return [(text, ACTIVE)]
    return general


# --- unwell -----------------------------------------------------------------------------------
# Whether a clinic's recent findings speak against general advice, without a diagnosis. Pure. The
# limits are model-made, and no clinician has confirmed them.

SIGN_DAYS: Final = 14
"""For how long a danger sign, a complaint or a measurement counts."""
TEST_DAYS: Final = 90
POTASSIUM: Final = Fraction("5.5")
"""In mmol/L: from here on, more fruit can harm."""
HAEMOGLOBIN: Final = 8
"""In g/dL: under it, effort can harm."""


def is_unwell(chart: Chart, records: Sequence[SourceRecord], complaints: Illness) -> bool:
    """Whether the patient needs care, by danger signs, ``complaints`` or latest readings."""
    lately = str(chart.day - timedelta(days=SIGN_DAYS))
    reported = (
        e for _, e in records if e.get("resourceType") in ("Observation", "Flag", "Encounter")
    )
    recent = (each for each in reported if shown_day(each) >= lately and not is_void(each))
    is_warned = any(_is_warning(each, complaints, chart.catalogue) for each in recent)
    return is_warned or _has_bad_reading(chart, lately) or _has_bad_result(chart)


def _is_warning(
    members: Mapping[str, Any], complaints: Illness, catalogue: ConceptCatalogue
) -> bool:
    """A danger sign counts after it was dealt with, too: the patient is not well at once."""
    said = reasons_in(catalogue, members)
    is_unread = any(each.waits for each in said)
    if SIGN in resource_codes(members):
        said.append(diagnosis_in(catalogue, {"code": {"text": members.get("valueString")}}))
    codings = (
        e for code in json_objects([members.get("code")]) for e in json_objects(code.get("coding"))
    )
    is_danger = any(each.get("system") == DANGER for each in codings)
    return is_danger or is_unread or any(complaints.has(each.codes) for each in said)


def _has_bad_reading(chart: Chart, since: str) -> bool:
    """Whether a clinic's latest measurement would raise an alarm from home."""
    groups = ("all", "adult") if chart.age.may_be(ADULT_MONTHS) else ("all",)
    lines = [each for each in THRESHOLDS if each.of == "one" and each.who in groups]
    return any(
        line.is_crossed(each.name, value)
        for measurement in usual_clinic_values().measurements
        for _, members in chart.latest(measurement.code)
        if shown_day(members) >= since
        for each in readings_of(members)
        if (value := METER.get(each.word, each.value)) is not None
        for line in lines
    )


def _has_bad_result(chart: Chart) -> bool:
    """Whether potassium or haemoglobin is beyond its limit; a result that waits may be."""
    since = str(chart.day - timedelta(days=TEST_DAYS))
    latest = {test: each for test, each in chart.results.latest.items() if each.day >= since}
    high, low = latest.get("potassium"), latest.get("haemoglobin")
    unread = (each for each in chart.results.unread if each.day >= since)
    return (
        bool(high and (max((high.value, *high.undated)) >= POTASSIUM or ">" in high.comparator))
        or bool(low and (min((low.value, *low.undated)) < HAEMOGLOBIN or "<" in low.comparator))
        or any(e.test not in latest or latest[e.test].day <= e.day for e in unread)
    )
