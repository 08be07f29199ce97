"""What a nurse types at a visit: read, compared with what can be, asked about, never changed."""

from __future__ import annotations

from decimal import Decimal

import pytest
from typed_lines import order_of

from p2pmed.medical import ClinicVisit, MedicationOrder
from p2pmed.medical.care.visits.measurements.number_checks import Before, read_numbers
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.forms import MedicineProduct
from p2pmed.medical.supply.medicines.wishes import Wish, read_line

ADULT, BABY, TODDLER = 600, 0, 20


def read(months=ADULT, last=None, sure=False, **typed):
    before = {name: Before(value=Decimal(value), days=30) for name, value in (last or {}).items()}
    return {each.name: each for each in read_numbers(typed, months=months, last=before, sure=sure)}


@pytest.mark.parametrize(
    ("months", "typed", "last", "offer", "recorded"),
    [
        (ADULT, {"upper": "138", "lower": "6"}, {}, None, False),
        (ADULT, {"upper": "13886"}, {}, "138/86", False),
        (ADULT, {"upper": "84", "lower": "138"}, {}, "138/84", True),
        (ADULT, {"weight": "27.9"}, {"weight": "72.4"}, "72.9", True),
        (ADULT, {"temperature": "375"}, {}, "37.5", False),
        (ADULT, {"weight": "724"}, {}, "72.4", False),
        (ADULT, {"height": "1.62"}, {}, "162", False),
        (BABY, {"weight": "3200"}, {}, "3.2", False),
        (TODDLER, {"arm": "115"}, {}, "11.5", False),
        (ADULT, {"temperature": "98.6"}, {}, "37.0", False),
        (ADULT, {"sugar": "126"}, {}, "7.0", False),
        (ADULT, {"hba1c": "53"}, {}, "7.0", False),
        (ADULT, {"sugar": "45"}, {}, "2.5", False),
        (ADULT, {"sugar": "30"}, {}, "1.7", True),
        (ADULT, {"pulse": "eighty"}, {}, None, False),
        (ADULT, {"height": "158"}, {"height": "163"}, None, True),
        (TODDLER, {"height": "80"}, {"height": "82"}, None, True),
        (ADULT, {"upper": "120,80"}, {}, "120/80", False),
        (ADULT, {"upper": "80/120"}, {}, "120/80", False),
        (ADULT, {"upper": "12/8"}, {}, "120/80", False),
        (ADULT, {"temperature": "38°5"}, {}, "38.5", False),
        (ADULT, {"temperature": "98.6°"}, {}, "37.0", False),
        (ADULT, {"temperature": "98.6 °C"}, {}, None, False),
        (ADULT, {"sugar": "30 mmol/L"}, {}, None, True),
        (ADULT, {"sugar": "650"}, {}, "36.1 mmol/L", False),
        (ADULT, {"weight": "70 stones"}, {}, None, False),
    ],
)
def test_a_slip_is_a_question_with_what_may_have_been_meant(months, typed, last, offer, recorded):
    """One question; what a person can have is recorded as typed, the rest is no value."""
    found = read(months, last, **typed)
    (question,) = [each.question for each in found.values() if each.question]
    assert question.offers == ((offer,) if offer else ())
    assert question.recorded is recorded
    assert (found[question.name].value is not None) is recorded


@pytest.mark.parametrize("typed", ["37.5", "37,5", "٣٧٫٥", "３７.５", " 37.5 "])
def test_a_number_in_any_script_is_read_without_asking(typed):
    """Digits and commas are spelling."""
    (reading,) = read(temperature=typed).values()
    assert (reading.value, reading.question) == (Decimal("37.5"), None)


@pytest.mark.parametrize(
    ("name", "typed"),
    [("weight", "72,4 kg"), ("temperature", "37.5°C"), ("sugar", "6.1 mmol/L"), ("oxygen", "98%")],
)
def test_the_unit_of_the_field_may_stand_behind_a_number(name, typed):
    """It says what the field says."""
    (reading,) = read(**{name: typed}).values()
    assert (reading.value is not None, reading.question) == (True, None)


@pytest.mark.parametrize(
    ("name", "typed", "value"),
    [
        ("temperature", "101.3 F", "38.5"),
        ("weight", "159 lb", "72.12"),
        ("height", "1,72 m", "172"),
        ("sugar", "110 mg/dl", "6.1"),
        ("hba1c", "53 mmol/mol", "7"),
        ("heart", "140 bpm", "140"),
        ("womb", "28 cm", "28"),
    ],
)
def test_a_stated_unit_is_converted_without_asking(name, typed, value):
    (reading,) = read(**{name: typed}).values()
    assert (reading.value, reading.question) == (Decimal(value), None)


def test_what_is_no_value_is_kept_as_it_was_typed():
    """In the nurse's own digits and signs."""
    assert read(upper=" 120,80")["upper"].text == "typed: 120,80"
    assert read(temperature="٣٨٥")["temperature"].text == "typed: ٣٨٥"


def test_what_a_meter_says_in_words_is_kept():
    """Lo and Hi are results."""
    assert read(sugar="LO")["sugar"].word == "Lo"
    assert read(sugar="hi")["sugar"].text == "Hi"


def test_the_usual_visit_asks_nothing():
    """A follow-up of somebody well known."""
    last = {"weight": "72.4", "height": "158"}
    found = read(last=last, upper="138", lower="84", sugar="7.9", weight="71.8", height="158")
    assert not [each for each in found.values() if each.question]
    assert found["weight"].text == "71.8 kg"


def test_who_looked_again_is_believed_unless_nobody_can_have_it():
    """One tap keeps an unusual number; an impossible one stays a question."""
    found = read(sure=True, upper="230", lower="130", temperature="375")
    assert found["upper"].question is None
    assert found["temperature"].question is not None
    pair = read(sure=True, upper="138/86")
    assert (pair["upper"].value, pair["lower"].value) == (138, 86)


def test_every_value_that_means_danger_can_be_recorded():
    """A limit that refused it would refuse the very patients who need care."""
    ages = {"baby": (0,), "child": (2, 12, 59), "adult": (144, 900), "pregnant": (200,)}
    ages["all"] = tuple(age for several in ages.values() for age in several)
    for alarm in usual_clinic_values().values:
        value = alarm.over or alarm.at_least or alarm.under
        for months in ages[alarm.who]:
            least, _, _, most = usual_clinic_values().limits(alarm.name, months)
            assert least < value < most, alarm.name


def test_limits_grow_from_the_inside_out():
    """What most people have lies within what anybody can have."""
    for each in usual_clinic_values().measurements:
        for limits in each.limits:
            assert list(limits) == sorted(limits), each.name
        assert len(each.limits) in (1, len(usual_clinic_values().ages))


def test_nobody_is_told_that_the_values_are_confirmed():
    """Until a county says so."""
    assert usual_clinic_values().note.endswith(
        "defaults. Nobody has confirmed them for this clinic."
    )
    assert len(usual_clinic_values().complaints) == 60


@pytest.mark.parametrize(
    ("text", "days"),
    [
        ("Metformin 500 mg, 60 tablets, 2 a day", 30),
        ("Amlodipine 5 mg, 30 tablets, 1 each morning", 30),
        ("Amlodipine 5 mg, 30 tablets", None),
        ("60 tablets, 2 tablets 3 times a day", 10),
        ("30 tablets, 1 a day, 1 every evening", None),
        ("Zinc 2 a day", None),
        ("Amoxicillin 500/125 mg, 20 tablets, 4 a day for 5 days", 5),
        ("60 tablets, 1 in the morning and 1 every evening", None),
        ("30 tablets, 1/2 a day", 60),
        ("30 tablets, 1,5 a day", 20),
        ("30 tablets, 1 to 2 a day", None),
        ("30 tablets, half of 1 a day", None),
        ("Azithromycin 500 mg, 3 tablets, 1 a day", 3),
    ],
)
def test_a_supply_is_read_where_it_is_plain(text, days):
    """One amount and one daily dose, or nothing is said."""
    order = order_of(read_line(Wish(medicine=text)), MedicineProduct(unit=Unit.TABLET))
    assert (order.supply_days or None) == days


async def test_an_amount_that_may_be_the_dose_holds_the_order(opened_at):
    """Two capsules three times a day, or three a day out of two."""
    node = await opened_at("a", "clinic", "shan/mu")
    patient, _ = await node.patients.register(family="Wang", birth_date="1980-01-01")
    lines = "Amoxicillin 250 mg, 2 capsules, 3 a day, 5 days", "Zinc 20 mg, 3 tablets, 1 a day"
    for line, is_held in zip(lines, (True, False), strict=True):
        saved = await node.visits.save(
            patient, ClinicVisit(orders=(MedicationOrder(medicine=line),))
        )
        assert bool(saved.held_orders) is is_held


@pytest.mark.parametrize(
    "typed", [{"upper": "120/80"}, {"upper": "120 / 80"}, {"upper": "120", "lower": "/80"}]
)
def test_a_pressure_typed_in_one_go_is_not_asked_again(typed):
    """Also where the page has moved on to the lower number's field."""
    found = read_numbers(typed, months=ADULT, last={})
    assert [(each.value, each.question) for each in found] == [(120, None), (80, None)]
