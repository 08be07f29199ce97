"""Skin tests stop what they should; a child's and a pregnant woman's usual medicines pass."""

from datetime import timedelta
from fractions import Fraction
from functools import partial
from operator import attrgetter

import pytest
from typed_lines import read

from p2pmed.medical import ClinicVisit, LabTest, MedicationOrder, replace
from p2pmed.medical.care.visits.orders.repeat_orders import repeated
from p2pmed.medical.care.visits.sheet import visit_sheet
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.pages.allergies import allergies
from p2pmed.medical.patient.chart import Age
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.dosing.regimens import by_rule, suits
from p2pmed.medical.supply.medicines.forms import Route, product_named
from p2pmed.medical.supply.medicines.gate import Against
from p2pmed.medical.supply.medicines.stored_medication import medicine_order_in
from p2pmed.medical.supply.medicines.wishes import Wish
from tests.medical.supply.medicines.guideline_doses import patient
from tests.medical.supply.medicines.measure import checked, is_held

BOOK, ROWS = starter.substances("", "cn"), starter.medicines_by_code()
CEFTRIAXONE = MedicationOrder(medicine="Ceftriaxone 1 g injection", dose=1, frequency="once")
ANTITOXIN = replace(CEFTRIAXONE, medicine="Tetanus antitoxin 1500 IU injection")
RELATIVE = MedicationOrder(medicine="Cefalexin 250 mg capsule", dose=1, times=3, days=5)
OTHER = MedicationOrder(medicine="Amlodipine 5 mg tablet", dose=1, times=1, days=28)


@pytest.fixture
async def cun(opened_at):
    node = await opened_at("Cun")
    await node.medicines.country("cn")
    await node.medicines.adopt()
    return node


async def after(node, gender="male", **fields):
    who = (await node.patients.receive(family="Wu", gender=gender, birth_date="1995")).patient
    return who, await node.visits.save(who, ClinicVisit(no_known_allergy=True, **fields))


async def verdict(node, who, order):
    return (await node.visits._check(who, ClinicVisit(orders=(order,)))).orders[0]


async def test_a_positive_skin_test_stops_the_medicine_and_its_relatives(cun):
    for order, barred in ((CEFTRIAXONE, RELATIVE), (ANTITOXIN, ANTITOXIN)):
        who, saved = await after(cun, orders=(replace(order, skin_test="positive"),))
        assert (saved.given, len(saved.held_orders)) == ((), 1)
        assert (await verdict(cun, who, order)).grave
        assert (await verdict(cun, who, barred)).grave
        assert not (await verdict(cun, who, OTHER)).against


@pytest.mark.parametrize("at_pharmacy", [False, True])
async def test_a_corrected_skin_test_brings_its_allergy_or_takes_it_back(cun, at_pharmacy):
    order = replace(CEFTRIAXONE, skin_test="negative", at_pharmacy=at_pharmacy)
    who, saved = await after(cun, orders=(order,), complaints=("Cough",))
    for result in ("positive", "positive", "negative"):
        stored = await cun.visits.read(saved.receipt.id)
        changed = replace(stored.visit, orders=(replace(order, skin_test=result),))
        saved, is_positive = await cun.visits.amend(stored.record, changed), result == "positive"
        assert len((await cun.charts.read(who)).must_not_have.items) == is_positive
        assert len(saved.held_orders) == is_positive
        assert len((await cun.visits.read(saved.receipt.id)).visit.orders) == (not is_positive)


async def test_a_childs_laxative_in_millilitres_is_no_count_of_pieces(cun):
    who = (
        await cun.patients.receive(family="Wu", birth_date=str(clinic_today(cun).year - 5))
    ).patient
    await cun.visits.record(who, weight="16 kg")
    for name, ml in (("Glycerol enema", 10), ("Lactulose syrup", 5)):
        order = MedicationOrder(medicine=name, dose=ml, unit="ml", frequency="once")
        [one] = (await verdict(cun, who, order)).parts
        assert "No rule gives" not in " ".join((*one.against, *one.notes)), name
        assert all("was not compared" in each for each in one.against), name


async def test_a_negative_skin_test_is_printed_and_is_not_repeated(cun):
    who, saved = await after(cun, orders=(replace(CEFTRIAXONE, skin_test="negative"),))
    assert (await cun.visits.read(saved.receipt.id)).visit.orders[0].skin_test == "negative"
    [given] = visit_sheet(cun, await cun.charts._open(who)).given
    assert given.line.skin_test == "skin test negative" in given.line.directions
    assert repeated(await cun.charts.read(who), CEFTRIAXONE.medicine).skin_test is None


@pytest.mark.parametrize(
    ("line", "is_asked"),
    [
        ("头孢曲松皮试：阳性", True),
        ("Cefalexin skin test: 2+", True),
        ("头孢曲松皮试：阴性", False),
        ("头孢曲松皮试阴性", False),
        ("Ceftriaxone level: 12 mg/L", False),
    ],
)
async def test_an_uncoded_result_that_names_the_medicine_is_a_question(cun, line, is_asked):
    who, _ = await after(cun, tests=(LabTest(line),))
    assert bool((await verdict(cun, who, CEFTRIAXONE)).against) is is_asked
    if "阴性" in line:
        assert not (await verdict(cun, who, OTHER)).parts[0].to_check


async def test_antenatal_medicines_have_their_rows(cun):
    names = ("iron", "artemether-lumefantrine", "sulfadoxine-pyrimethamine", "琥珀酸亚铁片 0.1g")
    names += ("维生素B6片 10mg", "Calcium carbonate 1250 mg tablet", "Magnesium sulfate injection")
    for weeks, held in ((20, []), (8, [names[2]])):
        who, _ = await after(cun, "female", last_period=clinic_today(cun) - timedelta(weeks=weeks))
        found = {e: await verdict(cun, who, MedicationOrder(medicine=e)) for e in names}
        assert [name for name, each in found.items() if each.against] == held
        assert not any("says nothing" in " ".join(e.parts[0].unchecked) for e in found.values())


async def test_only_a_low_dose_of_aspirin_passes_in_a_pregnancy(cun):
    who, _ = await after(cun, "female", last_period=clinic_today(cun) - timedelta(weeks=20))
    low = MedicationOrder(medicine="Aspirin 100 mg tablet", dose=1, times=1, days=28)
    calcium = replace(low, medicine="Calcium carbonate 1250 mg tablet", times=3)
    for order in (low, calcium):
        [one] = (await verdict(cun, who, order)).parts
        assert (one.against, one.to_check) == ((), ())
    assert "unborn" in " ".join((await verdict(cun, who, replace(low, times=2))).against)


@pytest.mark.parametrize("service", ["medicines.give", "prescriptions.issue"])
async def test_a_command_takes_a_skin_test(cun, service):
    """ "No known allergy" was true when it was asked, so the test contradicts nothing."""
    who, _ = await after(cun)
    call = partial(attrgetter(service)(cun), who, CEFTRIAXONE.medicine, "1", times=1, days=1)
    await call(skin_test="negative")
    records = (members for _, members in (await cun.charts._open(who)).records)
    assert [medicine_order_in(e).order.skin_test for e in records if "dosageInstruction" in e] == [
        "negative"
    ]
    for _ in range(2):
        with pytest.raises(Against, match="skin test is positive"):
            await call(skin_test="positive")
    barred = (await cun.charts.read(who)).must_not_have
    assert (len(barred.items), barred.state) == (1, "known")
    assert not allergies(barred, lambda item: resource_description(item.resource)).none
    assert (await verdict(cun, who, RELATIVE)).grave


@pytest.mark.parametrize(
    ("name", "dose", "times", "is_asked"),
    [
        ("Jianwei Xiaoshi tablet", "2", 3, False),
        ("Jianwei Xiaoshi tablet", "6", 3, True),
        ("Banlangen granules", "1/2", 3, False),
        ("Shuanghuanglian mixture", "10 ml", 3, False),
        ("Glycerol enema", "1", 1, False),
        ("Sodium-chloride 0.9% 500 ml infusion", "250 ml", 1, False),
        ("Xiaoke pill", "1", 1, True),
        ("Niuhuang Jiedu tablet", "1/2", 2, True),
    ],
)
def test_a_childs_mild_medicine_asks_for_no_reason(name, dose, times, is_asked):
    [row] = (each for each in ROWS.values() if each.name == name)
    wish = Wish(medicine=name, dose=dose, times=times, days=3)
    assert is_held(checked(row, wish, patient(21, 72), BOOK)) is is_asked


@pytest.mark.parametrize("kg", [5, 7, 9, 13, 17, 22, 27, 35])
def test_a_childs_paracetamol_is_proposed_by_weight(kg):
    """ePOCT+ gives 10 to 15 mg for each kilogram."""
    row, months = ROWS["paracetamol-120-mg-5-ml-suspension"], min(3 * kg, 130)
    if kg > 24:
        row = ROWS["paracetamol-500-mg-tablet" if kg > 30 else "paracetamol-100-mg-tablet"]
    found = by_rule(row, BOOK, Age.of(months), Fraction(kg * 1_000))
    wish = Wish(medicine=row.name, dose=found.dose, unit=found.unit)
    assert 10 <= read(wish, lambda *_: row).order.at_once() / 1_000 / kg <= 15
    assert suits(found, row, patient(kg, months), BOOK)


@pytest.mark.parametrize(
    ("name", "times"),
    [
        ("Zinc gluconate 70 mg", 2),
        ("葡萄糖酸锌片 35mg", 3),
        ("Zinc sulfate 220 mg capsule", 1),
        ("Ferrous sulphate 200 mg tablet", 3),
        ("硫酸亚铁片 0.3g", 3),
        ("碳酸钙D3片", 1),
    ],
)
async def test_the_weight_of_a_salt_is_not_that_of_its_element(cun, name, times):
    order = MedicationOrder(medicine=name, dose=1, times=times, days=10)
    who, _ = await after(cun)
    assert not (await verdict(cun, who, order)).against
    assert (await verdict(cun, who, replace(order, dose=10))).against
    await cun.visits.save(who, ClinicVisit(orders=(replace(order, times=1),)))
    assert "comes to" not in str((await verdict(cun, who, replace(order, times=2))).against)
    quinolone = MedicationOrder(medicine="Norfloxacin 100 mg capsule", dose=2, times=2, days=3)
    assert "two hours apart" in str((await verdict(cun, who, quinolone)).parts[0].notes)


@pytest.mark.parametrize("kg", [9, 11, 13, 15, 19, 22, 27, 35, 44])
def test_a_childs_antibiotic_is_proposed_by_weight(kg):
    """Milligrams for each kilogram in a day, as ePOCT+ and the BNF's bands give them."""
    months = min(3 * kg, 130)
    for code, least, most in (("amoxicillin-125", 25, 100), ("azithromycin-100", 7.9, 13.4)):
        row = ROWS[f"{code}-mg-granules"]
        found = by_rule(row, BOOK, Age.of(months), Fraction(kg * 1_000))
        wish = Wish(medicine=row.name, dose=found.dose, unit=found.unit, times=int(found.times))
        assert least <= read(wish, lambda *_, row=row: row).order.a_day() / 1_000 / kg <= most
        assert suits(found, row, patient(kg, months), BOOK)


def test_rehydration_is_proposed_by_the_stool_with_two_litres_to_take_home():
    for code, months, ml, sachets in (("ors-iii", 14, "100", "8"), ("ors-1-l", 40, "200", "2")):
        found = by_rule(ROWS[f"{code}-sachet"], BOOK, Age.of(months), None)
        assert (found.dose, found.times, found.quantity) == (ml, "", sachets)


async def test_a_gluconate_that_an_earlier_release_stored_as_glucose_is_not(cun):
    product = cun.medicines.resolver().product
    assert product("葡萄糖酸锌片 70mg", ["dextrose"]).suspects == {"zinc-gluconate"}
    assert "dextrose" in product("葡萄糖注射液 10%", ["dextrose"]).suspects


async def test_zinc_gluconate_counts_as_its_label_does(cun):
    who, _ = await after(cun)
    for name, usual, over in (
        ("葡萄糖酸锌片 含锌10mg", 2, 6),
        ("Zinc gluconate 10 mg elemental zinc tablet", 2, 6),
        ("Zinc gluconate 50 mg tablet", 1, 2),
        ("葡萄糖酸锌片 以锌计35mg", 1, 2),
        ("葡萄糖酸锌片 35mg", 4, 6),
        ("葡萄糖酸锌片 70mg(含锌10mg)", 2, 3),
    ):
        order = MedicationOrder(medicine=name, dose=usual, times=1, days=10)
        assert not (await verdict(cun, who, order)).against, name
        assert "the most" in str((await verdict(cun, who, replace(order, dose=over))).against), name
    zinc = replace(order, medicine="葡萄糖酸锌片 含锌10mg", times=2)
    await cun.visits.save(who, ClinicVisit(orders=(zinc,)))
    salt = replace(order, medicine="葡萄糖酸锌颗粒 70mg")
    assert "420 mg" in str((await verdict(cun, who, salt)).against)


def test_a_label_says_both_strengths_and_whether_an_aerosol_is_inhaled():
    assert product_named("厄贝沙坦氢氯噻嗪片 150mg/12.5mg", Unit.TABLET).parts == (150_000, 12_500)
    assert product_named("沙丁胺醇气雾剂", Unit.PIECE).route is Route.INHALED
    assert product_named("云南白药气雾剂", Unit.PIECE).route is None
