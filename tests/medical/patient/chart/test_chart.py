"""The chart: age as an interval, a pregnancy as an episode, and the weight that may be used."""

from __future__ import annotations

import random
from datetime import date, timedelta
from functools import partial
from itertools import permutations

import pytest
from typed_lines import condition_of, observation_of

from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.catalogue.rows import SUBSTANCE_SYSTEM
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.patient.chart import TICK_WORDS, Age, age_of, chart_of
from p2pmed.medical.supply.medicines import MEDICINE_LIST_SYSTEM
from p2pmed.medical.supply.medicines.names import MedicineResolver

TODAY = date(2026, 12, 24)
WOMAN = {"gender": "female", "birthDate": "1999-03-04"}


def ago(days):
    return (TODAY - timedelta(days=days)).isoformat()


def written(make, text, days):
    """What a visit wrote so many days ago."""
    return parse_json(
        make(fhir.VisitSubject(patient=bytes(16), visit="1", at=ago(days)), text), "record"
    )


def found(text, days=0):
    return written(condition_of, text, days)


def strip(result, days=0):
    return written(observation_of, f"Pregnancy test: {result}", days)


def period(begun, days=0):
    return written(fhir.last_period, ago(begun), days)


def tick(days=0):
    return written(fhir.sign, TICK_WORDS, days)


def observed(code, days=0, **more):
    said = {"code": {"coding": [{"code": code}]}, "effectiveDateTime": ago(days)}
    return {"resourceType": "Observation", "status": "final", **said, **more}


def coded(system, code, days=0, **more):
    said = {"code": {"coding": [{"system": system, "code": code}]}, "onsetDateTime": ago(days)}
    return {"resourceType": "Condition", **said, **more}


def weighs(kilograms, days, **more):
    return observed("29463-7", days, valueQuantity={"value": kilograms, "code": "kg"}, **more)


def chart(records, person=WOMAN):
    return chart_of(person, [(b"%d" % at, each) for at, each in enumerate(records)], TODAY)


@pytest.mark.parametrize(
    ("born", "youngest", "oldest"),
    [("2025-12-25", 11, 11), ("2025-12", 11, 12), ("2023", 35, 47), ("2026", 0, 11)],
)
def test_a_year_or_month_of_birth_means_all_its_days(born, youngest, oldest):
    """Both ends count; without a date every age is possible."""
    assert age_of(born, TODAY) == Age(youngest=youngest, oldest=oldest)
    assert age_of("", TODAY).middle is None


FORM = {"resourceType": "QuestionnaireResponse", "questionnaire": "urn:p2pmed:form:antenatal|1"}
SCT = "http://snomed.info/sct"


@pytest.mark.parametrize(
    ("records", "state", "weeks", "alarms"),
    [
        ([], "unknown", None, False),
        ([found("Pregnancy check", 60)], "known", None, True),
        ([found("怀孕")], "known", None, True),
        ([found("Pregnant, 20 weeks")], "known", None, True),
        ([found("wants a pregnancy"), found("Period late")], "unknown", None, False),
        ([found("?pregnancy")], "maybe", None, True),
        ([strip("positive", 200)], "known", None, True),
        ([strip("positive", 301)], "unknown", None, False),
        ([strip("negative")], "unknown", None, False),
        ([strip("positive", 20), strip("negative")], "conflict", None, True),
        ([FORM | {"authored": ago(30)}], "known", None, True),
        ([observed("11778-8", 7, valueDateTime=ago(-42))], "known", 34, True),
        ([period(224, 28)], "known", 32, True),
        ([period(224, 28), period(210, 7)], "known", 30, True),
        ([period(-60)], "maybe", None, True),
        ([period(330, 100)], "unknown", None, True),
        ([period(500, 300), strip("positive")], "known", None, True),
        ([observed("8665-2", 9, valueDateTime=ago(20))], "unknown", None, False),
        ([observed("8665-2", 90, valueDateTime=ago(99)), strip("+")], "known", None, True),
        ([observed("8665-2", valueDateTime=ago(70)), strip("+")], "known", 10, True),
        ([tick(42)], "maybe", None, True),
        ([tick(43)], "unknown", None, False),
        ([period(290, 90), found("Birth (O80)", 10), tick()], "none", None, True),
        ([period(290, 90), found("Birth (O80)", 10), period(290)], "maybe", None, True),
        ([found("Birth (O80)", 50), found("Check (Z39.2)", 8)], "unknown", None, False),
        ([period(90, 30), found("Miscarriage", 9), strip("positive")], "maybe", None, True),
        ([period(90, 30), found("?miscarriage (O03.9)")], "known", 12, True),
        ([period(90, 30), found("Not pregnant")], "none", None, True),
        ([period(90, 30), tick(), found("Not pregnant")], "none", None, True),
        ([strip("positive"), found("Not pregnant")], "conflict", None, True),
        ([found("Miscarriage", 100), period(70)], "known", 10, True),
        ([found("Pregnancy check", -5)], "unknown", None, False),
        ([coded(SCT, "72892002", 200, abatementDateTime=ago(50))], "unknown", None, False),
        ([coded("icd-10", "O21.0", 90, abatementDateTime=ago(50))], "known", None, True),
        ([coded("icpc-2", "W78")], "known", None, True),
        ([coded("icd-10", "W78"), coded("urn:local", "O10")], "unknown", None, False),
        ([strip("positive") | {"status": "entered-in-error"}], "unknown", None, False),
    ],
)
def test_a_pregnancy_begins_and_ends_by_the_records(records, state, weeks, alarms):
    """In whatever order they came."""
    for some in permutations(records):
        pregnancy = chart(some).pregnancy
        assert (pregnancy.state, pregnancy.weeks, pregnancy.alarms) == (state, weeks, alarms)


def test_a_pregnancy_without_an_end_is_asked_about():
    """For a while, and until somebody answers; the chart names its records."""
    assert chart([weighs(60, 0), period(330, 100)]).pregnancy.records == (b"1",)
    assert chart([period(330, 100)]).pregnancy.ask_outcome
    assert chart([tick(100)]).pregnancy.ask_outcome
    assert not chart([tick(100), strip("negative")]).pregnancy.ask_outcome
    assert not chart([period(330, 100), found("Birth (O80)", 50)]).pregnancy.ask_outcome
    assert not chart([period(900, 700)]).pregnancy.ask_outcome


def test_a_newborn_with_its_mother_s_code_is_not_pregnant():
    """Nor is a man; a girl of ten is, if the record says so."""
    records = [found("Pre-eclampsia (O14.9)")]
    assert chart(records, {"birthDate": ago(3)}).pregnancy.state == "none"
    assert chart(records, {"gender": "male"}).pregnancy.state == "none"
    assert chart(records, {"birthDate": "2016-06-01"}).pregnancy.state == "known"
    assert chart([], {"birthDate": "2016-06-01"}).pregnancy.state == "none"


@pytest.mark.parametrize(
    ("days_old", "records", "state", "grams", "again"),
    [
        (1300, [], "unknown", None, True),
        (1300, [weighs(16, 7), weighs(15, 90)], "known", 16_000, False),
        (1300, [weighs(16, 7), weighs(35, 0, status="preliminary")], "known", 16_000, True),
        (1300, [weighs(16, 0), weighs(35, 7, status="preliminary")], "known", 16_000, False),
        (1300, [weighs(35, 0, status="preliminary")], "maybe", 35_000, True),
        (1300, [weighs(17, 7), weighs(16, 7), weighs(15, 8)], "known", 16_000, False),
        (1300, [weighs(16, 91)], "known", 16_000, True),
        (40, [weighs(3, 8)], "known", 3_000, True),
        (9000, [weighs(60, 900), weighs(0, 1)], "known", 60_000, False),
    ],
)
def test_the_newest_confirmed_weight_counts(days_old, records, state, grams, again):
    """A child outgrows it, and a newer one that is doubted asks for another."""
    for some in permutations(records):
        weight = chart(some, {"birthDate": ago(days_old)}).weight
        assert (weight.state, weight.grams, weight.again) == (state, grams, again)


def lists(*records, **how):
    numbered = [(b"%d" % at, each) for at, each in enumerate(records)]
    return chart_of(WOMAN, numbered, TODAY, codes=MedicineResolver({}, shipped_catalogue()), **how)


def names(listed):
    return sorted(each.name for each in listed.items)


def ordered(name, days, **more):
    drug = {"medicationCodeableConcept": {"text": name}, "authoredOn": ago(days)}
    return {"resourceType": "MedicationRequest", "status": "active", **drug, **more}


def handed(name, days, supply=None, **more):
    drug = {"medicationCodeableConcept": {"text": name}, "whenHandedOver": ago(days)}
    drug |= {"daysSupply": {"value": supply, "code": "d"}} if supply else {}
    return {"resourceType": "MedicationDispense", "status": "completed", **drug, **more}


def allergy(name, days, **more):
    said = {"code": {"text": name}, "recordedDate": ago(days)}
    return {"resourceType": "AllergyIntolerance", **said, **more}


FIVE, TEN = "Amlodipine 5 mg", "Amlodipine 10 mg"
ACUTE = {"extension": [{"url": "urn:p2pmed:course-of-therapy", "valueCode": "acute"}]}
REFILL = {"authorizingPrescription": [{"reference": "MedicationRequest/a"}]}


@pytest.mark.parametrize(
    ("records", "taken"),
    [
        ([ordered(FIVE, 30), ordered(TEN, 2)], [TEN]),
        ([handed(f"{FIVE}, 30 tablets", 9), handed("amlodipine 10mg", 2)], ["amlodipine 10mg"]),
        ([ordered(FIVE, 2), ordered(TEN, 2)], [TEN, FIVE]),
        ([ordered(FIVE, 30), ordered(TEN, 2, intent="proposal")], [TEN, FIVE]),
        ([ordered(FIVE, 30), ordered(TEN, -2)], [TEN, FIVE]),
        ([ordered(FIVE, 30), handed(TEN, 20, 5, **ACUTE)], [FIVE]),
        ([ordered(FIVE, 30), handed(TEN, 20, 5)], [TEN, FIVE]),
        ([handed(FIVE, 90, 30), handed(TEN, 60, 30)], [TEN]),
        ([handed(FIVE, 90, 30), handed(FIVE, 60, 30)], [FIVE]),
        ([handed(FIVE, 900), handed("Zinc", 28, 28), handed("ORS", 27, 27)], [FIVE, "Zinc"]),
        ([handed(FIVE, 9, 1)], []),
        ([ordered(FIVE, 30, id="a"), ordered(TEN, 9), handed(FIVE, 2, 30, **REFILL)], [TEN]),
        (
            [ordered("Vitamin B1 5 mg", 9), ordered("Vitamin B12 1 mg", 2)],
            ["Vitamin B1 5 mg", "Vitamin B12 1 mg"],
        ),
        ([ordered("氨氯地平5mg片", 30), ordered("Amlodipino 0.01 g", 2)], ["Amlodipino 0.01 g"]),
        ([ordered("Thyrox 50 mcg", 30), ordered("thyrox 100mcg", 2)], ["thyrox 100mcg"]),
        (
            [ordered("Morphine SR 30 mg", 9), ordered("Morphine 10 mg", 2)],
            ["Morphine 10 mg", "Morphine SR 30 mg"],
        ),
        (
            [ordered("Hydrocortisone 1% crème", 9), ordered("Hydrocortisone 10 mg", 2)],
            ["Hydrocortisone 1% crème", "Hydrocortisone 10 mg"],
        ),
        ([handed(FIVE, 5, 5, **ACUTE), handed("Zinc", 90)], []),
        ([handed(FIVE, 4, 5), handed("Zinc", 89)], [FIVE, "Zinc"]),
    ],
)
def test_a_new_dose_replaces_the_old_and_a_supply_ends(records, taken):
    """In any order. Nothing is replaced by a proposal, an old refill or a course that is over."""
    for each in permutations(records):
        assert names(lists(*each).medicines) == taken


@pytest.mark.parametrize(
    ("text", "days", "holds"),
    [
        ("Malaria", 28, True),
        ("Malaria", 29, False),
        ("B54", 180, False),
        ("Pneumonia", 40, True),
        ("Chronic diarrhoea", 180, True),
        ("I10", 900, True),
    ],
)
def test_an_acute_illness_is_past_after_its_days(text, days, holds):
    """Malaria in June is no problem in December; what is not listed stays."""
    problems = lists(found(text, days)).problems
    assert (len(problems.items), len(problems.past)) == (holds, not holds)


def test_an_allergy_ends_only_when_it_is_taken_back():
    """Unasked is not none, closed is not none, and a later "none" is a conflict."""
    none, penicillin = allergy("No known allergies", 5), allergy("Penicillin", 900)
    refuted = penicillin | {"verificationStatus": {"coding": [{"code": "refuted"}]}}
    assert lists().must_not_have.state == lists(refuted).must_not_have.state == "unknown"
    assert lists(none).must_not_have.state == "none"
    assert lists(none, closed=True).must_not_have.state == "closed"
    assert lists(none, allergy("Nuts", 1)).must_not_have.state == "known"
    both = lists(none, penicillin).must_not_have
    assert (both.state, [each.record for each in both.items]) == ("conflict", [b"1"])
    never = lists(ordered(FIVE, 3, doNotPerform=True))
    assert (names(never.must_not_have), names(never.medicines)) == ([FIVE], [])


@pytest.mark.parametrize(
    ("illness", "is_cured"),
    [("结核病", True), ("TB", True), ("of the spine (#tuberculosis)", False)],
)
def test_a_cure_ends_the_row_under_any_of_its_names(illness, is_cured):
    """Not what somebody described more closely."""
    cure = {"resourceType": "Condition", "code": {"text": "Tuberculosis"}}
    cure |= {"clinicalStatus": {"coding": [{"code": "resolved"}]}, "abatementDateTime": ago(1)}
    assert bool(lists(found(illness, 30), cure).problems.items) is not is_cured


def test_a_death_counts_from_its_day():
    """Of somebody whose registration is closed, nothing says that they live."""
    dead = WOMAN | {"deceasedDateTime": ago(3)}
    assert chart_of(dead, [], TODAY).death == "known"
    assert chart_of(dead, [], TODAY - timedelta(days=4)).death == "none"
    assert chart_of({}, [], TODAY, closed=True).death == "closed"


def stopped(name, days, **more):
    drug = {"medicationCodeableConcept": {"text": name}, "effectiveDateTime": ago(days)}
    return {"resourceType": "MedicationStatement", "status": "stopped", **drug, **more}


@pytest.mark.parametrize(
    ("records", "taken"),
    [
        ([ordered(FIVE, 30), handed(f"{FIVE}, 30 tablets", 9), stopped("Amlodipine", 2)], []),
        ([ordered(FIVE, 30), ordered(TEN, 9), stopped(TEN, 2)], []),
        ([ordered(FIVE, 9), ordered(TEN, 9), stopped(TEN, 2)], [FIVE]),
        ([ordered(FIVE, 30), stopped(FIVE, 9), handed(FIVE, 2)], [FIVE]),
        ([ordered(FIVE, 30), stopped(FIVE, -2)], [FIVE]),
        ([ordered(FIVE, 30), stopped("Metformin", 2)], [FIVE]),
        ([ordered("Panadol 0.5 g", 30), stopped("对乙酰氨基酚 500毫克", 2)], []),
        ([ordered("Lantus", 30), stopped("Actrapid", 2)], ["Lantus"]),
        ([ordered("Glibenclamide", 30), stopped("Glimepiride", 2)], ["Glibenclamide"]),
        ([ordered("Amoxil", 30), allergy("青霉素", 2)], []),
        ([ordered(FIVE, 30), allergy("Allergy to amlodipine", 2)], []),
        ([ordered(FIVE, 30), ordered(FIVE, 2, doNotPerform=True)], []),
        ([ordered(FIVE, 2), allergy("Amlodipine", 30)], [FIVE]),
    ],
)
def test_a_stop_or_a_later_allergy_ends_a_medicine(records, taken):
    """No older dose comes back; what was given afterwards is taken again."""
    for each in permutations(records):
        assert names(lists(*each).medicines) == taken


@pytest.mark.parametrize(("substance", "taken"), [("amlodipine", []), ("zinc", ["Norvasc"])])
def test_a_stop_ends_a_listed_medicine_under_any_name(substance, taken):
    """Another place may use the row's code for something else."""
    given, stop = handed("Norvasc", 9), stopped(FIVE, 2)
    for each, code in ((given, substance), (stop, "amlodipine")):
        codings = [
            {"system": MEDICINE_LIST_SYSTEM, "code": "m1"},
            {"system": SUBSTANCE_SYSTEM, "code": code},
        ]
        each["medicationCodeableConcept"]["coding"] = codings
    assert names(lists(given, stop).medicines) == taken


def test_a_pregnancy_that_is_over_is_no_problem():
    """Its diagnosis was never closed, and a birth has followed."""
    assert names(lists(found("Pregnancy check", 90)).problems) == ["Pregnancy check"]
    after = lists(found("Pregnancy check", 90), coded("", "Z37.0", 15))
    assert "Pregnancy check" not in names(after.problems)
    assert after.pregnancy.ended == TODAY - timedelta(days=15)


def test_any_order_of_arrival_gives_the_same_chart():
    """Of records of every kind, many of one day and in contradiction."""
    dice, over = random.Random(1), {"clinicalStatus": {"coding": [{"code": "resolved"}]}}
    makers = [
        *(partial(found, text) for text in ("Malaria", "Gout", "Pregnancy check", "Miscarriage")),
        *(partial(strip, result) for result in ("positive", "negative")),
        *(partial(make, name) for make in (ordered, handed, stopped) for name in (FIVE, TEN)),
        *(partial(allergy, name) for name in ("Amlodipine", "No known allergies")),
        *(partial(weighs, kilograms) for kilograms in (60, 61)),
        *(partial(handed, FIVE, supply=9, dosageInstruction=[{"text": e}]) for e in "12"),
        lambda days: period(days + 70, days),
        lambda days: found("Gout", days) | over | {"abatementDateTime": ago(days)},
        tick,
    ]
    for _ in range(150):
        records = [(b"%d" % at, dice.choice(makers)(dice.choice((0, 2, 50)))) for at in range(14)]
        first = chart_of(WOMAN, records, TODAY)
        dice.shuffle(records)
        assert chart_of(WOMAN, records, TODAY) == first


@pytest.mark.parametrize("written", ["1e-999999", "1e-99999999999999999999999", "0." + "1" * 500])
def test_a_number_with_too_many_digits_is_no_weight(written):
    """As a fraction, one with a longer exponent held the event loop for minutes at least."""
    assert chart([weighs(parse_json(written, "value"), 0)]).weight == chart([]).weight


def test_a_partial_record_says_of_nothing_that_it_is_absent():
    """Only today's words cannot have been overruled by an entry that is missing."""
    none, ended = allergy("No known allergies", 5), [tick(60), found("Miscarriage", 20)]
    whole, partial = (lists(none, weighs(60, 9), *ended, partial=each) for each in (False, True))
    assert (whole.must_not_have.state, whole.pregnancy.state, whole.death) == ("none",) * 3
    assert (partial.must_not_have.state, partial.pregnancy.state, partial.death) == ("closed",) * 3
    assert not partial.must_not_have.denials
    assert (whole.weight.again, partial.weight.again) == (False, True)
    today = lists(weighs(60, 0), found("Miscarriage"), allergy("Nuts", 9), partial=True)
    assert (today.weight.again, today.pregnancy.state) == (False, "none")
    assert today.must_not_have.state == "known"
    assert chart_of(WOMAN | {"gender": "male"}, [], TODAY, partial=True).pregnancy.state == "none"
