"""Any typed order, test or diagnosis is refused, held, or comes back equal.

The model knows each product's strength from its own table, and works out what is taken on each day.
"""

import random
from collections import Counter
from datetime import timedelta
from decimal import Decimal
from fractions import Fraction

import pytest

from p2pmed.errors import ConfigError
from p2pmed.medical import (
    ClinicVisit,
    DoseStep,
    LabTest,
    MedicationOrder,
    Quantity,
    Unit,
    VisitDiagnosis,
)
from p2pmed.medical.care.visits import unsigned
from p2pmed.medical.care.visits.repeating import repeated, words_only
from p2pmed.medical.clinic_time import today
from p2pmed.medical.supply.medicines import dosage, reading
from p2pmed.values import replace

GTIN = "09506000134352"
BRAND = {"name": "Feverex caplet", "code": "feverex", "ingredients": ["paracetamol"]}
BRAND |= {"strength": "500 mg", "form": "tablet", "unit": "tablet"}
PRODUCTS = {  # the unit that is counted, and the milligrams in one
    "Prednisolone 5 mg tablet": ("tablet", 5),
    "Feverex caplet": ("tablet", 500),
    "Oscillo 30 tablets": ("tablet", None),
    "Calmex OD tablet": ("tablet", None),
    "Amoxicillin 125 mg/5 ml suspension": ("ml", 25),
    "Zorbalin 40 mg tablet (Mu: new)": ("tablet", 40),
}
UNITS = {"mg": 1, "milligram": 1, "g": 1_000}
EVERY = {"": 1, "daily": 1, "every-other-day": 2, "every other day": 2, "weekly": 7, "bd": 1}
EVERY |= {"as-needed": 1, "as_needed": 1, "once": 1}
UNKNOWN = ("on market days", "spoon", "somehow")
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
    unit = seldom("ml", "tablet", "spoon", *UNITS, usual=PRODUCTS[name][0])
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
    if isinstance(dose, str) or order.unit not in (counted, *UNITS):
        return None
    mass = UNITS.get(order.unit)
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


async def outcome_of(node, order):
    patient = await person(node)
    try:
        saved = await node.visits.save(patient, ClinicVisit(orders=(order,)), because="It is right")
    except ConfigError:
        return "refused"
    try:
        for each in unsigned.kept(node, patient)[0]:
            await each.order(node).issue(patient, "It is right", (), extended=False)
            await unsigned.keep(node, patient, without=[each])
    except ConfigError:
        return "held"
    if saved.stopped:
        return "held"
    [back] = (await node.visits.read(saved.receipt.id)).visit.orders
    assert (back.medicine, back.start, said(back)) == (order.medicine, order.start, said(order))
    chart = await node.charts.read(patient)
    [item] = (*chart.medicines.items, *chart.medicines.past)
    again = repeated(chart, item.name, node.medicines.row_of)
    assert (again.medicine, said(again)) == (order.medicine, said(order))
    assert taken(order) or "quantity" not in item.resource, "an amount was made up"
    return "packed" if order.pack else "prescribed" if order.at_pharmacy else "loose"


async def try_orders(node, seed, count):
    dice, outcomes = random.Random(seed), Counter()
    for number in range(1, count + 1):
        outcomes[await outcome_of(node, any_order(dice, today(node), number))] += 1
    return outcomes


async def test_an_order_is_refused_held_or_comes_back_equal(mu):
    outcomes = await try_orders(mu, 1, 50)
    assert min(outcomes[each] for each in ("loose", "packed", "prescribed", "refused")) >= 3


@pytest.mark.lengthy
@pytest.mark.parametrize("seed", range(2, 5))
async def test_many_more_orders(mu, seed):
    await try_orders(mu, seed, 100)


@pytest.mark.parametrize(
    ("module", "name", "planted"),
    [
        (reading, "timing_conflict", lambda said: ()),
        (dosage, "_days_in", lambda repeat: 1),
        (reading, "_frequency", lambda said: (None, 0) if not said.frequency else ("daily", 0)),
    ],
)
async def test_the_property_finds_a_planted_fault(mu, monkeypatch, module, name, planted):
    monkeypatch.setattr(module, name, planted)
    with pytest.raises(AssertionError):
        await try_orders(mu, 1, 60)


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
        ({"frequency": "once", "days": 5}, "frequency"),
        ({"frequency": "weekly", "every": 3}, "frequency"),
        ({"frequency": "daily", "every": 3}, "frequency"),
    ],
)
async def test_fields_that_contradict_each_other_are_refused_by_name(mu, fields, field):
    order = MedicationOrder(medicine="Prednisolone 5 mg tablet", **{"dose": 2} | fields)
    with pytest.raises(ConfigError) as refused:
        await mu.visits.save(await person(mu), ClinicVisit(orders=(order,)))
    assert refused.value.field == field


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
        saved = await mu.visits.save(await person(mu), visit)
        [back] = (await mu.visits.read(saved.receipt.id)).visit.orders
        assert (back.dose, back.unread) == (kept, (f"{kept} in the evening",))
    much = replace(order, medicine="Paracetamol 500 mg tablet", dose="3-4", unit="g")
    assert (await mu.visits.check(await person(mu), ClinicVisit(orders=(much,)))).orders[0].against


async def test_a_record_keeps_its_strength_when_the_list_changes(mu):
    """4 g a day of a brand still count, and *Same* does not give tablets of half the strength."""
    patient, name = await person(mu), BRAND["name"]
    order = MedicationOrder(medicine=name, dose=2, times=4, days=5)
    saved = await mu.visits.save(patient, ClinicVisit(orders=(order,), no_known_allergy=True))
    assert not words_only(await mu.charts.read(patient), name, mu.medicines.row_of)
    halved = replace(mu.medicines.row_of(name), strength="250 mg")
    assert words_only(await mu.charts.read(patient), name, lambda *_: halved)
    more = replace(order, medicine="Paracetamol 100 mg tablet", dose=3)
    assert (await mu.visits.check(patient, ClinicVisit(orders=(more,)))).orders[0].against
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
