"""Every field of any typed visit comes back equal, and its dangerous values are danger signs.

The model has its own factors and limits, for an adult.
"""

import random
from datetime import date, timedelta
from decimal import Decimal

import pytest

from p2pmed.medical import (
    Certainty,
    ClinicVisit,
    LabTest,
    Measurements,
    MedicationOrder,
    Quantity,
    VisitDiagnosis,
    read_typed,
)
from p2pmed.medical.care.visits import field_pages
from p2pmed.medical.care.visits.argument_types import Ended, Numbers
from p2pmed.medical.care.visits.resources import readings_of
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.values import replace

MEASURED = {  # ordinary, dangerous and impossible values; a unit, and the value in that unit
    "systolic": ((128, 138.67), (205.25, 310), (310,), "mmHg", lambda e: e),
    "diastolic": ((82, 85.33), (122.33,), (6,), "mm[Hg]", lambda e: e),
    "pulse": ((72, 80.125), (160, 260, 0), (260, 0), "bpm", lambda e: e),
    "respiratory_rate": ((16,), (44, 2), (2,), "/min", lambda e: e),
    "temperature": ((36.5, 37), (41.5, 24), (24, 375), "[degF]", lambda e: e * 9 / 5 + 32),
    "oxygen_saturation": ((97,), (82.5, 25), (25, 101), "%", lambda e: e),
    "weight": ((61, 72.45), (), (724, -1), "g", lambda e: e * 1_000),
    "height": ((162, 170.25), (), (1.62,), "m", lambda e: e / 100),
    "arm_circumference": ((27.5,), (), (275,), "mm", lambda e: e * 10),
    "glucose": ((5.5,), (2.2, 30, 36.07, 60), (650,), "mg/dL", lambda e: e * Decimal("18.02")),
    "hba1c": ((6.125,), (), (53,), "%", lambda e: e),
    "fundal_height": ((28,), (), (280,), "cm", lambda e: e),
    "fetal_heart_rate": ((140,), (), (1400,), "bpm", lambda e: e),
}
ZINC = MedicationOrder(medicine="Zinc 20 mg tablet", dose=1, unit="tablet", times=1, days=10)
TAKEN = "Amlodipine 5 mg tablet"
TEXTS = ("Odd thing 1.125", "换药 2/3", "Wound (left): 120/80", "٣ غرز")


def choices(day):
    """For each field of a visit but its measurements, values that look like something else."""
    number = Quantity(value=Decimal("11.125"), unit="g/dL")
    return {
        "complaints": [("Cough", each) for each in TEXTS],
        "diagnoses": [(VisitDiagnosis(e, "S22.0", sure),) for e in TEXTS for sure in Certainty],
        "tests": [(LabTest(e, result),) for e in TEXTS for result in (number, "odd: 1")],
        "procedures": [TEXTS[:2], TEXTS[2:]],
        "orders": [(ZINC,), (replace(ZINC, dose=0.5, directions=TEXTS[1]),)],
        "left_out": [(MedicationOrder(medicine="Benzylpenicillin", skin_test="negative"),)],
        "stopped": [(TAKEN,)],
        "takes": [("Quorbex 1.125 mg, 2 a day",), TEXTS[1:2]],
        "danger_signs": [("Bleeds heavily",), ("Cold, and grey; 80/40",), ("Pulse 30 a minute",)],
        "danger_handled": [*Ended],
        "pregnant": [True],
        "pregnancy_status": [True, False],
        "last_period": [day - timedelta(each) for each in (20, 400, -3)],
        "no_known_allergy": [True],
        "note": [*TEXTS, 'two\n"lines"'],
        "next_visit": [day + timedelta(28)],
        "at": [day - timedelta(2)],
    }


@pytest.fixture
async def mu(opened_at):
    return await opened_at("Mu", ("clinic", "authority"))


async def person(node, born="1995"):
    return (await node.patients.receive(family="Ko", gender="female", birth_date=born)).patient


def any_form(dice, name, value):
    *_, impossible, unit, convert = MEASURED[name]
    exact = Decimal(str(value))
    forms = [value, exact, Quantity(value=convert(exact), unit=unit)]
    if value not in impossible and name not in ("systolic", "glucose"):
        forms.append(f"{convert(exact):f} {unit}" if name != "height" else str(value))
    return dice.choice(forms)


async def try_visit(node, dice):
    patient, day, is_well = await person(node), clinic_today(node), dice.random() < 0.3
    await node.visits.save(patient, ClinicVisit(takes=(TAKEN,), at=day - timedelta(9)))
    values = {
        name: dice.choice(MEASURED[name][0] if is_well else sum(MEASURED[name][:3], ()))
        for name in dice.sample([*MEASURED], 4)
    }
    fields = {name: dice.choice(some) for name, some in choices(day).items() if dice.random() < 0.4}
    if "danger_signs" not in fields:
        fields.pop("danger_handled", None)
    given = {name: any_form(dice, name, value) for name, value in values.items()}
    visit = ClinicVisit(measurements=Measurements(**given), **fields)
    saved = await node.visits.save(patient, visit, sure=dice.random() < 0.5, because="It is right")

    stored = await node.visits.read(saved.receipt.id)
    back = stored.visit
    assert len(stored.others) == len(visit.left_out), "only their skin tests are stored"
    wanted = replace(
        visit, left_out=(), measurements=Measurements(**values), at=visit.at or back.at
    )
    for name in {*ClinicVisit.__struct_fields__} - {"shown"}:
        assert getattr(back, name) == getattr(wanted, name), (name, given)
    asked = {each.name for each in saved.questions}
    rows = dict(zip(MEASURED, usual_clinic_values().measurements, strict=True))
    for name, value in values.items():
        row, (_, dangerous, impossible, *_) = rows[name], MEASURED[name]
        assert value not in dangerous or row.label in " ".join(saved.danger.words)
        assert value not in impossible or row.name in asked
    assert not is_well or asked <= {"last_period"}
    assert not (await node.visits.amend(saved.receipt.id, back, because="It is right")).removed


def test_the_model_and_the_table_have_every_field():
    rows = usual_clinic_values().measurements
    assert {*choices(date(2027, 1, 1)), "measurements", "shown"} == {*ClinicVisit.__struct_fields__}
    assert [*MEASURED] == [each.field for each in rows] == [*Measurements.__struct_fields__][:-2]
    assert [each.name for each in rows] == [*Numbers.__annotations__]


@pytest.mark.parametrize("count", [25, pytest.param(300, marks=pytest.mark.lengthy)])
async def test_any_visit_comes_back_equal(mu, count):
    dice = random.Random(count)
    for _ in range(count):
        await try_visit(mu, dice)


@pytest.mark.parametrize("glucose", [Quantity(value=650, unit="mg/dL"), "650 mg/dl", "36 mmol/L"])
async def test_a_stated_unit_is_not_doubted_and_the_value_can_be_confirmed(mu, glucose):
    visit = ClinicVisit(measurements=Measurements(glucose=glucose))
    saved = await mu.visits.save(await person(mu), visit)
    [question] = saved.questions
    assert (question.offers, question.recorded, saved.danger.level) == ((), True, "first")
    done = await mu.visits._amend_measurement(
        saved.measured[0].record, sugar=question.typed, sure=True
    )
    assert (done.questions, done.measured[0].text) == ((), saved.measured[0].text)


@pytest.mark.parametrize(
    ("typed", "is_danger"),
    [
        *(({"sugar": each}, each != "126") for each in ("45", "126", "650")),
        *(({"temperature": each}, each < "3") for each in ("105 F", "105", "24", "375", "98.6")),
        *(({"upper": each}, each > "2") for each in ("310", "220130", "205.25", "12080", "12/8")),
        ({"pulse": "260"}, True),
        ({"pulse": "800"}, False),
    ],
)
async def test_a_text_in_doubt_warns_by_its_likely_meaning(mu, typed, is_danger):
    saved = await mu.visits.record(patient := await person(mu), **typed)
    assert (saved.danger.level == "first") is is_danger
    await mu.visits.amend(saved.receipt.id, ClinicVisit(complaints=("Cough",)))
    assert not [e for e in await mu.visits._agenda.of(patient) if e.what.name == "DANGER"]


async def test_a_mean_pressure_is_no_pair_in_any_call(mu):
    for given in ({"upper": 158.67}, {"upper": "158.67", "lower": "112.33"}):
        saved = await mu.visits.record(await person(mu), sure=True, **given)
        assert [each.text.split()[0] for each in saved.measured] == [*map(str, given.values())]
    record = saved.measured[0].record
    for upper in ("158.67", Decimal("159.67")):
        done = await mu.visits._amend_measurement(record, upper=upper, sure=True)
        assert [each.text.split()[0] for each in done.measured] == [str(upper), "112.33"]
        record = done.receipt.id


async def test_no_dose_or_comparison_rests_on_an_impossible_weight(mu):
    """Nor does confirming it make it one."""
    baby = await person(mu, str(clinic_today(mu) - timedelta(20)))
    slip = ClinicVisit(measurements=Measurements(weight=3200, height=510))
    saved = await mu.visits.save(baby, slip, sure=True)
    assert (await mu.visits._amend_measurement(saved.measured[0].record)).questions
    assert (await mu.charts.read(baby)).weight.grams is None
    assert not (await mu.visits.record(baby, weight=3.2, height=51)).questions


def test_a_field_that_is_left_as_shown_keeps_its_value():
    before = Measurements(systolic=158.67, glucose=36.07, weight=724)
    typed = {name: [text] for name, text in before.as_typed().items()} | {"weight": ["72.4"]}
    assert field_pages._measurements(typed, before) == replace(before, weight="72.4")


async def test_a_question_suggests_another_unit_only_where_none_was_stated(mu):
    async def checked(**given):
        return await mu.visits._check(patient, ClinicVisit(measurements=Measurements(**given)))

    patient = await person(mu)
    bare = await checked(temperature=102, glucose=108)
    assert [each.offers for each in bare.questions] == [("38.9",), ("6.0",)]
    stated = await checked(temperature=Quantity(value=102, unit="Cel"), weight="3,250 g")
    assert [each.offers for each in stated.questions] == [(), ()]
    assert "3,250 g" in stated.questions[1].text
    for sign, value, level in ((">", 600, "first"), ("<", 20, "first"), (">", 100, None)):
        bound = Quantity(value=value, unit="mg/dL", comparator=sign)
        assert (await checked(glucose=bound)).danger.level == level
    assert (await checked(oxygen_saturation="<90")).danger.level == "first"


async def test_a_reading_from_home_takes_a_quantity_and_a_mean_pressure(mu):
    patient, sugar = await person(mu), Quantity(value=25, unit="mg/dL")
    await mu.monitoring.record(patient, sugar=sugar, pressure="158.67/112.33")
    records = (await mu.charts._open(patient)).records
    values = {str(each.value) for _, members in records for each in readings_of(members)}
    assert values == {"1.39", "158.67", "112.33"}


@pytest.mark.parametrize("weight", [Quantity(value=1996, unit="g"), "1996 g", "4.4 lb"])
async def test_a_babys_weight_keeps_its_grams(mu, weight):
    baby = await person(mu, str(clinic_today(mu) - timedelta(8)))
    saved = await mu.visits.save(baby, ClinicVisit(measurements=Measurements(weight=weight)))
    assert (saved.measured[0].text.split()[0], saved.danger.level) == ("1.996", "first")


async def test_a_bound_stays_a_quantity_and_a_typed_record_names_the_impossible(mu):
    over = Quantity(value=600, unit="mg/dL", comparator=">")
    heavy = Quantity(value=150, unit="kg", comparator=">")
    given = Measurements(glucose=over, weight=heavy, systolic=900, temperature=101, pulse=150)
    saved = await mu.visits.save(patient := await person(mu), ClinicVisit(measurements=given))
    back = (await mu.visits.read(saved.receipt.id)).visit
    assert (back.measurements, given.as_typed()["sugar"]) == (given, ">33.3")
    assert not (await mu.visits.amend(saved.receipt.id, back)).removed
    assert (await mu.charts.read(patient)).weight.grams is None
    typed = (
        read_typed(e.resource) for e in await mu.timelines.of(patient) if e.kind == "Observation"
    )
    marked = sorted(path for each in typed for path, text in each.remarks if text == "impossible")
    assert marked == ["component.valueQuantity", "valueQuantity"]


async def test_a_result_that_is_far_out_is_kept_and_questioned(mu):
    patient = await person(mu)
    slips = ["Hb: 130 g/dL", "Potassium: 42", "Sodium: 14 mmol/L", "Blood sugar: 180 mmol/L"]
    true = ["Hb: 22 g/dL", "Hb: 130", "Creatinine: 0.2 mg/dL", "Blood sugar: 900 mg/dL"]
    for line in (*slips, *true, "Hb: <0.1 g/dL", "Hb: 70 %", "Ferritin: 99999"):
        found = await mu.visits._check(patient, ClinicVisit(tests=[LabTest(line)]))
        assert [line in each.text for each in found.questions] == [True] * (line in slips), line
    tests = (LabTest("Haemoglobin", Quantity(value=45, unit="g/dL"), restricted=True),)
    saved = await mu.visits.save(patient, ClinicVisit(tests=tests))
    assert [each.text for each in saved.questions] == [
        "45 g/dL? That value is unusual: measure again"
    ]
    assert (await mu.visits.read(saved.receipt.id)).visit.tests == tests


@pytest.mark.parametrize(
    ("name", "number"), [("pulse", 320), ("sugar", 126), ("sugar", 50.5), ("pulse", 72)]
)
async def test_a_bare_number_from_home_stays_a_value_and_alarms_as_its_text_does(mu, name, number):
    told = []
    for given in (str(number), number):
        saved = await mu.monitoring.record(patient := await person(mu), **{name: given})
        told.append([(each.urgency, each.question.partition("?")[2]) for each in saved.alarms])
    records = (await mu.charts._open(patient)).records
    assert [each.value for _, members in records for each in readings_of(members)] == [number]
    assert told[0] == told[1]
