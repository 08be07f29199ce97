"""Any typed order, test or diagnosis is refused, held, or comes back equal.

The model knows each product's strength from its own table, and works out what is taken on each day.
"""

import json
import random
import re
from collections import Counter
from datetime import timedelta
from decimal import Decimal
from fractions import Fraction
from functools import partial

import pytest

from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.medical import (
    ClinicVisit,
    DoseStep,
    Frequency,
    LabTest,
    MedicationOrder,
    Quantity,
    Route,
    Unit,
    VisitDiagnosis,
)
from p2pmed.medical.care.prescriptions.fhir import dispensed_as, label_of
from p2pmed.medical.care.prescriptions.prescription_lookup import find_prescription
from p2pmed.medical.care.visits.orders import unsigned_orders
from p2pmed.medical.care.visits.orders.medicine_fields import fields_of, orders_in
from p2pmed.medical.care.visits.orders.repeat_orders import repeated, words_only
from p2pmed.medical.catalogue import parse_lab_result, shipped_catalogue
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display.values import dosage_text
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.supply.medicines import order_reader
from p2pmed.medical.supply.medicines.dosing import dosage
from p2pmed.medical.supply.medicines.dosing.quantities import number_text
from p2pmed.medical.supply.medicines.stored_medication import is_repeatable, medicine_order_in
from p2pmed.values import replace

GTIN = "09506000134352"
HALF = "Prednisolone 2.5 mg tablet"
BRAND = {"name": "Feverex caplet", "code": "feverex", "ingredients": ["paracetamol"]}
BRAND |= {"strength": "500 mg", "form": "tablet", "unit": "tablet"}
PRODUCTS = {  # the unit that is counted, and the milligrams in one
    "Prednisolone 5 mg tablet": ("tablet", 5),
    "Feverex caplet": ("tablet", 500),
    "Oscillo 30 tablets": ("tablet", None),
    "Calmex OD tablet": ("tablet", None),
    "Amoxicillin 125 mg/5 ml suspension": ("ml", 25),
    "Zorbalin 40 mg tablet (Mu: new)": ("tablet", 40),
    "Quorbex 5 mg": (None, 5),  # nothing says its form
}
UNITS = {"mg": 1, "milligram": 1, "g": 1_000}
EVERY = {"": 1, "daily": 1, "every-other-day": 2, "every other day": 2, "weekly": 7, "bd": 1}
EVERY |= {"as-needed": 1, "as_needed": 1, "once": 1}
UNKNOWN = ("on market days", "spoon", "somehow")
NOT_REGULAR = ("once", "as-needed", "as_needed")
DIRECTIONS = (
    *("", "", "after meals", "if it gets, into the eye, rinse", "2 tablets twice a day"),
    *("from 2020-01-01", "until it is stopped", "added to tea", "饭后, 1.125 for 3 days"),
)
NAMES = ("Ratio a:b", "Stool pH=acidity", "Haemoglobin", "Hb 9", "Fracture (T12)", "Rash (K81)")
NAMES += ("Urine albumin:creatinine ratio", "血:尿", "Ferritin (#x)", "Malaria test negative")


@pytest.fixture
async def mu(opened_at):
    node = await opened_at("Mu", ("clinic", "authority"))
    await node.medicines.adopt()
    await node.medicines.publish({"source": "our list", "medicines": [BRAND]})
    for name in ("Oscillo 30 tablets", "Calmex OD tablet"):
        await node.medicines.add(name, unit="tablet")
    await node.drugs.commission(GTIN, "L1", "2099-12-31", count=200, prefix="A")
    return node


async def person(node):
    return (await node.patients.receive(family="Ko", gender="male", birth_date="1970")).patient


def any_order(dice, day, number):
    def seldom(*values, usual=""):
        return dice.choice(values) if dice.random() < 0.25 else usual

    name, dose = dice.choice([*PRODUCTS]), Decimal(dice.choice(("1", "2", "0.5", "1.75", "1.125")))
    usual = PRODUCTS[name][0]
    unit = seldom("ml", "tablet", "spoon", *UNITS, usual=usual) if usual else seldom("mg", "spoon")
    dose *= Decimal(PRODUCTS[name][1] or 1) / UNITS[unit] if unit in UNITS else 1
    way = dice.choice(({}, {}, {"at_pharmacy": True}, {"pack": f"(01){GTIN}(21)A{number:04}"}))
    later = seldom({"evening_dose": dose * 2}, {"steps": (DoseStep(dose=dose / 2, days=4),)})
    return MedicationOrder(
        medicine=name,
        dose=dose,
        unit=unit,
        times=dice.choice((1, 2, 2, 3)),
        frequency=seldom(*EVERY, UNKNOWN[0], usual=seldom("weekly", "bd")),
        days=dice.choice((1, 6, 14)),
        route=seldom("oral", "sublingual", UNKNOWN[2]),
        start=seldom(day + timedelta(3), usual=None),
        lasting=seldom(False, usual=None),
        directions=dice.choice(DIRECTIONS),
        **way,
        **later or {},
    )


def one_dose(order, dose):
    """In the product's unit; ``None`` for words."""
    counted, strength = PRODUCTS[order.medicine]
    unit = "g" if order.unit is Unit.GRAM else order.unit
    if unit == "piece" or (not unit and order.dose in (0.5, 1, 1.75, 2)):
        return Fraction(dose)  # an unknown form is counted in pieces
    if isinstance(dose, str) or unit not in (counted, *UNITS):
        return None
    mass = UNITS.get(unit)
    return Fraction(dose) * Fraction(mass, strength or 1) if mass else Fraction(dose)


def taken(order):
    """The doses of each day; ``None`` if a word leaves them unknown."""
    is_once = order.frequency == "once"
    if order.frequency not in EVERY or UNKNOWN[0] in " ".join(order.unread):
        return None
    days, times, every = [], order.times or 1, EVERY[order.frequency] * order.every
    for phase in (order, *order.steps):
        doses = [one_dose(order, phase.dose)] * times
        doses = [doses[0], one_dose(order, order.evening_dose)] if order.evening_dose else doses
        days += (doses * (not day % every) for day in range(phase.days or is_once))
    is_needed = order.frequency in ("as-needed", "as_needed")
    return None if None in days[0] else (days, is_needed)


def said(order):
    words = " ".join((str(order.dose), order.unit, order.frequency, order.route, *order.unread))
    route = "" if order.route in UNKNOWN else order.route
    return taken(order), route, order.directions, {each for each in UNKNOWN if each in words}


async def comes_back_equal(node, saved, order):
    [back] = (await node.visits.read(saved.receipt.id)).visit.orders
    assert (back.medicine, back.start, said(back)) == (order.medicine, order.start, said(order))
    for chosen, choices in ((back.unit, Unit), (back.frequency, Frequency), (back.route, Route)):
        assert chosen == "" or isinstance(chosen, choices)
    assert order.unit or back.unit in ("", "piece"), "a unit was made up"


async def outcome_of(node, order):
    patient = await person(node)
    is_daily = EVERY.get(order.frequency, 1) == 1 and order.frequency not in NOT_REGULAR
    contradicts = order.evening_dose and (order.times > 2 or not is_daily)
    because = "" if contradicts else "It is right"
    try:
        saved = await node.visits.save(patient, ClinicVisit(orders=(order,)), because=because)
    except INPUT_ERRORS as error:
        # Only a prescription must be entered again: nobody signs what was not understood.
        assert order.at_pharmacy or "understood" not in str(error)  # noqa: PT017
        return "refused"
    if contradicts:
        assert saved.held_because
        return "held"
    if order.at_pharmacy:
        await comes_back_equal(node, saved, order)
    try:
        for each in unsigned_orders.kept(node, patient)[0]:
            await each.order(node).issue(patient, "It is right", (), extended=False)
            await unsigned_orders.keep(node, patient, without=[each])
    except INPUT_ERRORS:
        return "held"
    if saved.held_because:
        return "held"
    await comes_back_equal(node, saved, order)
    chart = await node.charts.read(patient)
    [item] = (*chart.medicines.items, *chart.medicines.past)
    again = repeated(chart, item.name, node.medicines.row_of)
    assert (again.medicine, said(again)) == (order.medicine, said(order))
    assert taken(order) or "quantity" not in item.resource, "an amount was made up"
    if order.at_pharmacy:
        await label_is_right(node, patient, order)
    return "packed" if order.pack else "prescribed" if order.at_pharmacy else "loose"


async def label_is_right(node, patient, order):
    """The label has every word, and tablets of half the strength are twice as many."""
    [line] = node.prescriptions.unfinished(patient=patient).prescriptions
    found = find_prescription(node.desk, line.prescription.hex())
    dose, directions = label_of(dispensed_as(found.prescribed, ""))
    assert all(each in dose + directions for each in (*said(order)[3], order.directions))
    assert dose or not taken(order)
    if order.medicine.startswith("Prednisolone") and taken(order) and not order.directions:
        other = dispensed_as(found.prescribed, HALF)
        later = (order.evening_dose, *(each.dose for each in order.steps))
        doses = [number_text(one_dose(order, each) * 2) for each in (order.dose, *later) if each]
        assert re.findall(r"(\S+)\stablet", label_of(other)[0])[: len(doses)] == doses


async def try_orders(node, seed, count):
    dice, outcomes = random.Random(seed), Counter()
    for number in range(1, count + 1):
        outcomes[await outcome_of(node, any_order(dice, clinic_today(node), number))] += 1
    return outcomes


@pytest.mark.lengthy
async def test_an_order_is_refused_held_or_comes_back_equal(mu):
    outcomes = await try_orders(mu, 1, 50)
    assert min(outcomes[each] for each in ("loose", "packed", "prescribed", "refused")) >= 3


@pytest.mark.lengthy
@pytest.mark.parametrize("seed", range(2, 5))
async def test_many_more_orders(mu, seed):
    await try_orders(mu, seed, 100)


@pytest.mark.parametrize(
    ("module", "name", "planted", "seed"),
    [
        (order_reader, "timing_conflict", lambda said: (), 15),
        (dosage, "_days_in", lambda repeat: 1, 57),
        (order_reader, "frequency_in", lambda text: ("daily", 0) if text else (None, 0), 26),
        (order_reader, "unit_of_unlisted", lambda *_: order_reader.Unit.TABLET, 23),
    ],
)
async def test_the_property_finds_a_planted_fault(mu, monkeypatch, module, name, planted, seed):
    """Each seed's first order meets its fault."""
    monkeypatch.setattr(module, name, planted)
    with pytest.raises(AssertionError):
        await try_orders(mu, seed, 1)


@pytest.mark.parametrize(
    ("fields", "field"),
    [
        ({"unit": "ml"}, "unit"),
        ({"dose": "2 ml"}, "dose"),
        ({"dose": "5 mg", "unit": "mcg"}, "unit"),
        ({"evening_dose": "5 ml"}, "evening_dose"),
        ({"days": 2, "steps": (DoseStep(dose="1 ml", days=2),)}, "steps"),
        ({"frequency": "weekly", "evening_dose": 1}, "frequency"),
        ({"frequency": "bd", "times": 3}, "frequency"),
        ({"minutes": 30}, "minutes"),
        ({"frequency": "stat", "days": 5}, "frequency"),
        ({"frequency": "weekly", "every": 3}, "frequency"),
    ],
)
async def test_fields_that_contradict_each_other_hold_the_order(mu, fields, field):
    order = MedicationOrder(medicine="Prednisolone 5 mg tablet", **{"dose": 2} | fields)
    saved = await mu.visits.save(await person(mu), ClinicVisit(orders=(order,)))
    assert saved.held_orders == (order,)
    assert re.search(f"not understood|{field}: that does not go", str(saved.held_because))


@pytest.mark.parametrize("at_pharmacy", [False, True])
async def test_words_come_back_as_values_and_an_interval_alone_is_kept(mu, at_pharmacy):
    words = {"dose": "7.5 mg", "every": 3, "days": 9, "at_pharmacy": at_pharmacy}
    order = MedicationOrder(medicine="Prednisolone 5 mg tablet", **words)
    visit = ClinicVisit(orders=(order,), tests=(LabTest("CD4:CD8 ratio"),))
    back = (await mu.visits.read((await mu.visits.save(await person(mu), visit)).receipt.id)).visit
    assert back.orders == (replace(order, dose=1.5, unit="tablet", times=1),)
    assert (back.tests, back.orders[0].unit is Unit.TABLET) == (visit.tests, True)


async def test_a_dose_that_stays_words_keeps_its_unit_and_its_limit(mu):
    """Without its unit, "5-10" beside a tablet would read as tablets."""
    order = MedicationOrder(medicine="Prednisolone 5 mg tablet", unit="mg", times=1, days=3)
    for given, kept in (("5-10", "5-10 mg"), ("5-10 mg", "5-10 mg"), ("5 or so", "5 or so (mg)")):
        visit = ClinicVisit(orders=(replace(order, dose=given, evening_dose=given, times=0),))
        saved = await mu.visits.save(await person(mu), visit, because="As written")
        [back] = (await mu.visits.read(saved.receipt.id)).visit.orders
        assert (back.dose, back.unread) == (kept, (f"{kept} in the evening",))
    much = replace(order, medicine="Paracetamol 500 mg tablet", dose="3-4", unit="g")
    assert (await mu.visits._check(await person(mu), ClinicVisit(orders=(much,)))).orders[0].against


async def test_a_record_keeps_its_strength_when_the_list_changes(mu):
    """4 g a day of a brand still count, and *Same* does not give tablets of half the strength."""
    patient, name = await person(mu), BRAND["name"]
    order = MedicationOrder(medicine=name, dose=2, times=4, days=5)
    saved = await mu.visits.save(patient, ClinicVisit(orders=(order,), no_known_allergy=True))
    assert not words_only(await mu.charts.read(patient), name, mu.medicines.row_of)
    halved = replace(mu.medicines.row_of(name), strength="250 mg")
    assert words_only(await mu.charts.read(patient), name, lambda *_: halved)
    more = replace(order, medicine="Paracetamol 100 mg tablet", dose=3)
    assert (await mu.visits._check(patient, ClinicVisit(orders=(more,)))).orders[0].against
    stored = await mu.visits.read(saved.receipt.id)
    assert not (await mu.visits.amend(stored.record, stored.visit)).removed


async def test_a_test_or_a_diagnosis_comes_back_equal(mu):
    """With a result, a code or ``literal``, no name is split; saved unchanged, nothing goes."""
    value = Quantity(value=Decimal("1.125"), unit="g/dL", comparator="<")
    for name in NAMES:
        visit = ClinicVisit(
            tests=(LabTest(name, value), LabTest(name, "odd: 1"), LabTest(name, literal=True)),
            diagnoses=(VisitDiagnosis(name, "S22.0"), VisitDiagnosis(name, literal=True)),
        )
        saved = await mu.visits.save(await person(mu), visit)
        back = (await mu.visits.read(saved.receipt.id)).visit
        assert [(e.name, e.result) for e in back.tests] == [(e.name, e.result) for e in visit.tests]
        assert [(e.name, e.code) for e in back.diagnoses] == [(name, "S22.0"), (name, "")]
        assert not (await mu.visits.amend(saved.receipt.id, back)).removed


WHOLE = ("ALT:AST", "BUN:creatinine", "Glucose: fasting", "CD4:CD8", "Albumin:globulin ratio")
WHOLE += ("白蛋白:球蛋白比值", "血糖：空腹", "Widal titre 1:160", "Sodium:potassium", ":x")
WHOLE += ("Na:K", "LH:FSH", "Malaria test: pending", "Glucose: 2h", "Urine protein: 24 h")
LINES = {
    "Hb: 9.1": "Hb",
    "Hb: low": "Hb",
    "血红蛋白：偏低": "血红蛋白",
    "Glucose: not done": "Glucose",
}
LINES |= {"ALT: WNL": "ALT", "Hb: ok": "Hb", "CXR:NAD": "CXR", "Urine: glucose": "Urine"}
LINES |= {"ECG:LVH": "ECG", "Creatinine: clotted": "Creatinine"}
LINES |= {"Urine:cloudy": "Urine", "Smear: malaria": "Smear", "Malaria test: Pf": "Malaria test"}
LINES |= {"CD4:CD8 ratio: 0.8": "CD4:CD8 ratio", "X-ray: lungs: clear": "X-ray", "Hb 9.1:": "Hb"}


async def test_words_behind_a_tests_name_are_still_asked_about(mu):
    order = MedicationOrder(medicine="Metformin 500 mg tablet", dose=1, times=2, days=28)
    visit = ClinicVisit(tests=(LabTest("eGFR: reduced"),), orders=(order,))
    assert (await mu.visits.save(await person(mu), visit)).held_orders


async def test_a_name_alone_is_parted_only_before_what_can_be_its_result(mu):
    visit = ClinicVisit(tests=tuple(map(LabTest, (*WHOLE, *LINES))))
    saved = await mu.visits.save(await person(mu), visit)
    back = (await mu.visits.read(saved.receipt.id)).visit
    assert {e.name for e in back.tests if not e.result} == {*WHOLE}
    assert sorted(e.name for e in back.tests if e.result) == sorted(LINES.values())
    assert not (await mu.visits.amend(saved.receipt.id, back)).removed


async def test_the_amount_that_is_ordered_of_a_pack_comes_back(mu):
    dice = random.Random(0)
    orders = (any_order(dice, clinic_today(mu), number) for number in range(1, 50))
    packed = next(each for each in orders if each.pack and "tablet" in each.medicine)
    order = MedicationOrder(
        medicine=packed.medicine, pack=packed.pack, dose=1, frequency="as-needed", amount=12
    )
    saved = await mu.visits.save(await person(mu), ClinicVisit(orders=(order,)), because="right")
    back = (await mu.visits.read(saved.receipt.id)).visit
    assert back.orders[0].amount == 12
    assert not (await mu.visits.amend(saved.receipt.id, back)).removed


@pytest.mark.parametrize("dose", ["0.75", "1.25"])
async def test_a_volume_for_an_oral_syringe_can_be_prescribed(mu, dose):
    order = MedicationOrder(
        medicine="Zelmira 2 mg/ml oral solution", dose=Decimal(dose), unit="ml", times=3, days=4
    )
    visit = ClinicVisit(orders=(replace(order, at_pharmacy=True),))
    saved = await mu.visits.save(await person(mu), visit)
    assert (await mu.visits.read(saved.receipt.id)).visit.orders[0].dose == Decimal(dose)


@pytest.mark.parametrize(
    ("text", "code", "understood"),
    [
        ("mg", "mg", True),
        ("milligram", "mg", True),
        ("tablet", "{tbl}", True),
        ("mg", "mg/kg", False),
        ("mg", "ug", False),
        ("tablet", "mg", False),
    ],
)
def test_a_foreign_units_text_does_not_overrule_its_code(text, code, understood):
    dose = {"value": 2, "unit": text, "system": "http://unitsofmeasure.org", "code": code}
    timing = {"repeat": {"frequency": 2, "period": 1, "periodUnit": "d"}}
    members = {
        "medicationCodeableConcept": {"text": "Warfarin 1 mg tablet"},
        "dosageInstruction": [{"timing": timing, "doseAndRate": [{"doseQuantity": dose}]}],
    }
    members = parse_json(
        json.dumps({"resourceType": "MedicationRequest", **members}).encode(), "record"
    )
    assert is_repeatable(members, medicine_order_in(members)) is understood
    assert ("mg/kg" in dosage_text(members["dosageInstruction"])) is (code == "mg/kg")


def test_a_hospitals_own_code_of_a_unit_leaves_its_text():
    assert dosage.unit_word({"unit": "tablet", "system": "urn:his", "code": "T/01"}) == "tablet"


@pytest.mark.parametrize(
    ("name", "fields", "words", "amount"),
    [
        ("Quorbex 5 mg", {}, "2 pieces", 6),
        ("Quorbex 5 mg", {"dose": "5 mg"}, "5 mg", 3),
        ("Quorbex 5 mg", {"dose": 5}, "5 (?)", 0),
        ("Quorbex 5 mg", {"unit": "capsule"}, "2 capsules", 6),
        ("Quorbex 5 mg", {"route": "oral"}, "2 pieces", 6),
        ("Metoclopramide 10 mg", {"route": "oral"}, "2 tablets", 6),
        ("Ceftriaxone 1 g", {}, "2 pieces", 6),
        ("Metoclopramide 10 mg", {}, "2 pieces", 6),
        ("Metoclopramide 5 mg", {}, "2 tablets", 6),
        ("Paracetamol 650 mg", {}, "2 tablets", 6),
        ("Paracetamol 650 mg", {"route": "rectal"}, "2 pieces", 6),
        ("Warfarin 5 mg", {}, "2 tablets", 6),
        ("Morphine 10 mg", {}, "2 pieces", 6),
    ],
)
def test_a_strength_alone_makes_no_tablets(name, fields, words, amount):
    given = MedicationOrder(medicine=name, times=1, days=3, **{"dose": 2} | fields)
    order = order_reader.read_medicine_order(given, lambda *_: None).order
    assert (order.dose_words, order.amount) == (words, amount)
    assert order.a_day(), "it is still checked"


async def test_a_command_that_prescribes_makes_up_no_tablets(mu):
    issue = partial(mu.prescriptions.issue, await person(mu), dose="1", days=1, because="right")
    for name, unit, counted, is_doubted in (
        ("Quorbex 5 mg", None, "piece", True),
        ("Quorbex 5 mg", "capsule", "capsule", False),
        ("Zinc 20 mg", None, "tablet", False),
        ("Ceftriaxone 1 g", None, "ampoule", False),
    ):
        issued = await issue(name, unit=unit)
        assert issued.quantity.endswith(counted)
        assert ("names no unit" in " ".join(issued.unchecked)) is is_doubted


async def test_an_earlier_releases_unsigned_order_is_read_as_values_and_keeps_its_tablets(mu):
    wish = {"medicine": "Quorbex 5 mg", "dose": "1/2", "frequency": "bd", "days": 3}
    row = {"wish": wish | {"elsewhere": True}, "medicine": "", "renews": False, "encounter": ""}
    kept = unsigned_orders._decoded(json.dumps(row))
    for each in (kept, unsigned_orders._decoded(unsigned_orders._fields([kept])["order"][0])):
        order = each.as_read(mu)
        assert (order.dose, order.unit, order.times) == (Decimal("0.5"), Unit.TABLET, 2)


def test_an_earlier_releases_line_keeps_its_tablets():
    line = {"medicationCodeableConcept": {"text": "Quorbex 5 mg, 2 twice a day for 3 days"}}
    assert medicine_order_in(line).quantity == 12


async def test_an_unknown_word_is_kept_on_a_prescription(mu, monkeypatch):
    """A new one is refused. An old one is signed with an amount, and gets no frequency of ours."""
    order = MedicationOrder(
        medicine="Zinc 20 mg tablet", dose=1, times=1, frequency="twice weekly", at_pharmacy=True
    )
    line = MedicationOrder(medicine="Quorbex 5 mg tablet, 2 daily then less", at_pharmacy=True)
    patient = await person(mu)
    with pytest.raises(Invalid, match="“twice weekly” was not understood"):
        await mu.visits.save(patient, ClinicVisit(orders=(order,)))
    # As 0.9.0 has stored it for a program.
    monkeypatch.setattr(
        unsigned_orders, "order_of", partial(unsigned_orders.order_of, is_saved=True)
    )
    saved = await mu.visits.save(patient, ClinicVisit(orders=(order,)))
    assert "twice weekly" in " ".join(saved.unchecked)
    with pytest.raises(Invalid, match="total amount"):
        await (
            unsigned_orders.kept(mu, patient)[0][0].order(mu).issue(patient, "", (), extended=False)
        )
    both = tuple(replace(each, amount=8) for each in (order, line))
    amended = await mu.visits.amend(saved.receipt.id, ClinicVisit(orders=both))
    assert "understood" not in " ".join(amended.to_do)
    for each in unsigned_orders.kept(mu, patient)[0]:
        await each.order(mu).issue(patient, "", (), extended=False)
    lines = mu.prescriptions.unfinished(patient=patient).prescriptions
    shown = [await mu.prescriptions.look_up(each.number) for each in lines]
    assert {(e.medicine, e.dose, e.directions) for e in shown} == {
        (order.medicine, "", "1 tablet at one time, twice weekly"),
        ("Quorbex 5 mg tablet", "", "2 daily then less"),
    }
    assert all("not understood" in " ".join(e.unchecked) and "dose" not in e.checked for e in shown)


@pytest.mark.parametrize(
    ("fields", "label", "gave"),
    [
        ({"evening_dose": 1}, "4 tablets in the morning; 2 tablets in the evening", "18 tablets"),
        (
            {"frequency": "as-needed", "times": 2},
            "4 tablets as needed, at most 2 times a day",
            "24 tablets",
        ),
        (
            {"times": 1, "steps": (DoseStep(dose=0.5, days=2),)},
            "4 tablets once a day for 3 days; then 1 tablet once a day for 2 days",
            "14 tablets",
        ),
    ],
)
async def test_a_pharmacy_converts_every_dose_for_another_strength(mu, fields, label, gave):
    order = MedicationOrder(
        medicine="Prednisolone 5 mg tablet", dose=2, days=3, directions="with food", **fields
    )
    patient = await person(mu)
    await mu.visits.save(patient, ClinicVisit(orders=(replace(order, at_pharmacy=True),)))
    await unsigned_orders.kept(mu, patient)[0][0].order(mu).issue(patient, "", (), extended=False)
    [line] = mu.prescriptions.unfinished(patient=patient).prescriptions
    with pytest.raises(Invalid, match="cannot be worked out"):
        await mu.prescriptions.give(line.number, medicine="Prednisolone 30 mg tablet", reason="out")
    done = await mu.prescriptions.give(line.number, medicine=HALF, reason="out", box_empty=True)
    assert (done.dose, done.directions, " ".join(done.gave.split())) == (label, "with food", gave)
    assert "“with food” was written for another strength" in " ".join(done.unchecked)
    [given] = (e for e in (await mu.charts.read(patient)).medicines.items if e.name == HALF)
    assert medicine_order_in(given.resource).order.directions().startswith(label)


async def test_an_infusion_has_its_duration_and_rate(mu):
    order = MedicationOrder(
        medicine="Saline 500 ml infusion", dose=500, unit="ml", frequency="once", minutes=90
    )
    saved = await mu.visits.save(patient := await person(mu), ClinicVisit(orders=(order,)))
    assert (await mu.visits.read(saved.receipt.id)).visit.orders == (order,)
    assert orders_in(fields_of([order], mu.medicines.row_of), mu.medicines.row_of)[0].minutes == 90
    [members] = (e for _, e in (await mu.charts._open(patient)).records if "dosageInstruction" in e)
    [coded] = members["dosageInstruction"]
    rate = [str(each["value"]) for each in coded["doseAndRate"][0]["rateRatio"].values()]
    assert (rate, str(coded["timing"]["repeat"]["duration"])) == (["500", "90"], "90")
    assert "over 90 min" in coded["text"]


def test_a_listed_name_with_a_colon_is_never_parted():
    row = replace(shipped_catalogue().rows["urinalysis"], id="stool-ova", code="", en="Stool: ova")
    found = (
        parse_lab_result(shipped_catalogue().extended([row]), e)
        for e in ("Stool: ova", "Stool: ova: many")
    )
    assert [(each.row.id, each.said) for each in found] == [(row.id, ""), (row.id, "many")]


def test_a_line_says_its_dosage_only_if_no_field_adds_to_it():
    line = MedicationOrder(medicine="Zinc 20 mg, 1 tablet once a day")
    read = (
        order_reader.read_medicine_order(replace(line, every=every), lambda *_: None)
        for every in (1, 3)
    )
    assert ["dosage" in each.in_line for each in read] == [True, False]


def test_an_unknown_frequency_has_no_coded_timing():
    order = MedicationOrder(medicine="Zinc 20 mg tablet", dose=1, times=2, frequency=UNKNOWN[0])
    [coded] = dosage.dosages_json(order_reader.read_medicine_order(order, lambda *_: None).order)
    assert "timing" not in coded


@pytest.mark.parametrize(("lengths", "words"), [((3,), ""), ((1, 14, 10), "with food " * 11)])
async def test_a_taper_of_twenty_steps_reaches_the_pharmacy(mu, lengths, words):
    days = (lengths * 20)[:20]
    steps = tuple(DoseStep(dose=(20 - at) / 2, days=each) for at, each in enumerate(days))
    order = MedicationOrder(
        medicine="Prednisolone 5 mg tablet", dose=11, times=1, days=3, steps=steps, directions=words
    )
    patient = await person(mu)
    await mu.visits.save(patient, ClinicVisit(orders=(replace(order, at_pharmacy=True),)))
    await (
        unsigned_orders.kept(mu, patient)[0][0]
        .order(mu)
        .issue(patient, "asthma", (), extended=False)
    )
    [line] = mu.prescriptions.unfinished(patient=patient).prescriptions
    shown = await mu.prescriptions.look_up(line.number)
    assert shown.directions == mu.medicines.read([order])[0][0].order.directions()
    done = await mu.prescriptions.give(
        line.number, quantity=22, medicine=HALF, reason="out", box_empty=True, because="asthma"
    )
    assert (done.dose[:10], done.dose.count("then")) == ("22 tablets", 20)
