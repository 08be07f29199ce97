"""Who is seen first: the signs and values of each age, and of pregnancy."""

from __future__ import annotations

from decimal import Decimal

import pytest

from p2pmed.medical.care.visits.measurements.danger_signs import find_danger, signs_for, signs_in
from p2pmed.medical.care.visits.measurements.number_checks import read_numbers
from p2pmed.medical.care.visits.privacy import shown_danger
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.patient.chart import Age

BABY, INFANT, TODDLER, SCHOOL, ADULT = 1, 6, 30, 90, 600


def danger(months, *signs, pregnant=False, earlier=None, **typed):
    readings = read_numbers(typed, months=months, last={})
    before = {name: Decimal(value) for name, value in (earlier or {}).items()}
    return find_danger(signs, readings, months=months, pregnant=pregnant, earlier=before)


@pytest.mark.parametrize(
    ("months", "signs", "more", "level"),
    [
        (ADULT, ["Snake or poison"], {}, "first"),
        (SCHOOL, ["Has a fit now"], {}, "first"),
        (SCHOOL, [], {"oxygen": "89"}, "first"),
        (ADULT, [], {"oxygen": "90"}, "next"),
        (ADULT, [], {"oxygen": "92"}, None),
        (ADULT, [], {"upper": "70", "lower": "40", "pulse": "140"}, "first"),
        (ADULT, [], {"upper": "198", "lower": "128"}, "first"),
        (ADULT, ["Chest pain"], {}, "first"),
        (ADULT, [], {"breaths": "40"}, "first"),
        (ADULT, [], {"sugar": "1.8"}, "first"),
        (ADULT, [], {"sugar": "Lo"}, "first"),
        (ADULT, [], {"pulse": "150"}, "next"),
        (ADULT, [], {"pulse": "151"}, "first"),
        (INFANT, [], {"pulse": "151"}, None),
        (SCHOOL, [], {"breaths": "31"}, "next"),
        (ADULT, [], {"upper": "201", "lower": "100"}, "first"),
        (ADULT, [], {"upper": "190", "lower": "100"}, "next"),
        (ADULT, ["Strong headache"], {"upper": "190", "lower": "100"}, "first"),
        (ADULT, ["Strong headache"], {"upper": "138", "lower": "84"}, None),
        (ADULT, ["Confused"], {"upper": "170", "lower": "112"}, "first"),
        (ADULT, ["Ketones 2+ in the urine"], {}, "first"),
        (TODDLER, ["Vomits everything"], {}, "first"),
        (TODDLER, [], {"arm": "11.4"}, "first"),
        (INFANT, [], {"breaths": "50"}, "next"),
        (TODDLER, [], {"breaths": "40"}, "next"),
        (INFANT, [], {"breaths": "45"}, None),
        (BABY, [], {"breaths": "60"}, "first"),
        (BABY, [], {"temperature": "37.5"}, "first"),
        (BABY, [], {"temperature": "35.4"}, "first"),
        (TODDLER, [], {"temperature": "37.5"}, None),
    ],
)
def test_signs_and_values_of_each_age(months, signs, more, level):
    """Section by section, with the values on both sides of a limit."""
    assert danger(months, *signs, **more).level == level


def test_a_sign_that_counts_beside_a_value_is_named():
    """Who treats the pressure must know of the headache; it may have been told at the door."""
    value = "Pressure, upper 190 mmHg"
    assert danger(ADULT, "Strong headache", upper="190").words == (value, "Strong headache")
    readings = read_numbers({"upper": "190"}, months=ADULT, last={})
    later = find_danger(
        (), readings, months=ADULT, reported_earlier=["Strong headache", "Confusion"]
    )
    assert later.words == (value, "Strong headache")


@pytest.mark.parametrize(
    ("result", "months", "pregnant", "signs"),
    [
        ("Urine strip, ketones: 3+", ADULT, False, ["Ketones 3+ in the urine"]),
        ("Urine strip, protein: 3+", ADULT, True, ["Protein 3+ in the urine"]),
        ("Urine strip, ketones: 1+", ADULT, False, []),
        ("Urine strip, ketones: 3+", TODDLER, False, []),
        ("Urine strip, protein: 2+", ADULT, False, []),
        ("Urine strip, protein: 2+", ADULT, True, ["Protein 2+ in the urine"]),
    ],
)
def test_a_result_may_be_a_danger_sign(result, months, pregnant, signs):
    """Nobody has to tick what the strip has shown."""
    assert signs_in([result], months, pregnant=pregnant) == signs


def test_breathing_fast_counts_until_somebody_has_counted():
    """What a mother says is a sign; a number takes its place."""
    assert danger(TODDLER, "Breathes fast").level == "next"
    assert danger(TODDLER, "Breathes fast", breaths="30").level is None


def test_a_pregnant_woman_is_measured_twice():
    """160 or 110 at once; 140 or 90 again, and then with a sign."""
    assert danger(ADULT, pregnant=True, upper="160", lower="80").level == "first"
    once = danger(ADULT, pregnant=True, upper="142", lower="80")
    assert (once.level, len(once.again)) == (None, 1)
    protein = "Protein 2+ in the urine"
    twice = danger(ADULT, protein, pregnant=True, upper="142", lower="80", earlier={"upper": "144"})
    assert twice.level == "first"
    assert "Bleeds" in signs_for(ADULT, pregnant=True)
    assert "Bleeds" not in signs_for(ADULT)


def test_low_sugar_that_stays():
    """Once: measure again. Twice: see first. The meter's word counts as well."""
    assert danger(ADULT, sugar="3.4").again
    assert danger(ADULT, sugar="18").again == ("High sugar: measure again",)
    assert danger(ADULT, sugar="3.4", earlier={"sugar": "3.1"}).level == "first"
    assert danger(ADULT, sugar="Lo", earlier={"sugar": "3.1"}).words == ("Sugar Lo",)


def test_of_an_unknown_age_everybody_s_signs_are_asked():
    """Nothing is missed for want of a birth date."""
    asked = signs_for(None)
    assert {"Hardly moves", "Very sleepy", "Cannot be woken"} <= set(asked)
    assert danger(None, "a sign in other words").level == "first"
    warm = danger(None, temperature="37.5")
    assert (warm.level, len(warm.again)) == (None, 1)  # a baby's fever, and nobody else's


def test_every_age_that_a_year_of_birth_allows_counts():
    """A sign at all of them is one; at some, the age is asked and the child stays on the list."""
    three, first_year = Age(youngest=35, oldest=47), Age(youngest=2, oldest=14)
    assert danger(three, breaths="58").level == "first"
    assert danger(three, breaths="49").level == "next"
    assert (danger(three, arm="10.5").level, danger(three, arm="10.5").again) == ("first", ())
    assert "Hardly moves" not in signs_for(three)
    either = danger(first_year, breaths="55")
    assert (either.level, either.again) == ("first", ())  # the more urgent of its possible ages
    unsure = danger(first_year, breaths="45")
    assert (unsure.level, unsure.again[0][:8]) == ("next", "How old?")
    assert danger(Age(youngest=0, oldest=11), breaths="65").level == "first"
    assert danger(None, breaths="58").again


def test_low_sugar_counts_at_every_age():
    """A child's very low one at once; a newborn's is lower by nature."""
    for months in (BABY, INFANT, TODDLER, SCHOOL, None):
        assert danger(months, sugar="Lo").level == "first"
    assert danger(SCHOOL, sugar="3.4").again
    assert danger(BABY, sugar="3.4") == danger(BABY)


def test_a_very_thin_child_is_seen_first():
    """By weight and length of one day; a newborn is slim, and a grown arm is no question."""
    assert danger(8, weight="5.0", height="69").words == ("Very thin for the length",)
    assert shown_danger("Very thin for the length") == "Very thin for the length"
    assert danger(8, weight="5.0", earlier={"height": "69"}).level == "first"
    assert danger(8, weight="7.0", height="69").level is None
    assert danger(0, weight="2.7", height="49").level is None
    assert read_numbers({"arm": "31"}, months=ADULT, last={})[0].question is None


@pytest.mark.parametrize(
    "name", ["pulse", "breaths", "temperature", "oxygen", "upper", "lower", "sugar"]
)
def test_the_triage_table_has_no_hole(name):
    """At every age the lowest and highest value that can be recorded is seen first."""
    for months in (*range(146), 600, 1_300):
        least, _, _, most = usual_clinic_values().limits(name, months)
        _, *limits = max(row for row in usual_clinic_values().triage[name] if row[0] <= months)
        assert limits == sorted(limits)
        for value in (least,) if name == "oxygen" else (least, most):
            assert danger(months, **{name: str(value)}).level == "first", (months, value)
        assert danger(months, **{name: str(limits[1])}).level is None, months
