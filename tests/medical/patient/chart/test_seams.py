"""Seams between functions: a fact that is recorded in one place is heeded in another.

Each of the 26 is one example of its kind. ``test_doors.py`` crosses all facts with all doors.
"""

from __future__ import annotations

import json
from datetime import timedelta

import pytest

from p2pmed.errors import Conflict
from p2pmed.functions.answers import plain
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.medical.care.visits.measurements.danger_signs import OUTCOME
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.insurance.claims.pages import _given
from p2pmed.medical.pages.person import open_patient_for_page
from p2pmed.medical.record.referrals import Urgency
from p2pmed.medical.record.typed.fields import patient_reference
from p2pmed.medical.supply.medicines.gate import Against

OTHER = "green tea mountain river stone lamp"
VERIFIED = "http://terminology.hl7.org/CodeSystem/allergyintolerance-verification"


@pytest.fixture
async def node(opened_at):
    node = await opened_at("clinic")
    await node.medicines.adopt()
    return node


async def somebody(node, age="27", gender="female", **more):
    typed = {"family": "Mei", "gender": gender, "another_person": True}
    return (await node.patients.receive(**typed, **(more or {"age": age}))).patient


def ago(node, days):
    return node.desk.days.begins_ms(node.desk.days.this_day() - days)


async def add(node, patient, kind, **members):
    whose = "patient" if kind == "AllergyIntolerance" else "subject"
    raw = json.dumps({"resourceType": kind, whose: patient_reference(patient), **members})
    return await node.patients.add(raw.encode(), patient=patient)


async def stopped(door):
    """What the gate says where a reason alone would not be enough."""
    with pytest.raises(Against) as refusal:
        await door
    assert refusal.value.grave
    return str(refusal.value)


def prescribed(node, patient, medicine, dose="1", **more):
    return node.prescriptions.issue(patient, medicine, dose, times=2, days=3, **more)


async def held(node, patient, medicine, **more):
    """What a visit says against a medicine that it does not write, though a reason is given."""
    visit = await node.visits.record(patient, gives=(medicine,), because="I want to", **more)
    items = await node.timelines.of(patient)
    assert "MedicationDispense" not in [each.kind for each in items]
    return " ".join(visit.held_because[medicine])


async def test_seam_01_the_antenatal_form_makes_170_over_115_a_danger_sign(node, opened_at, meet):
    """And a referral is then an emergency, unless somebody says otherwise."""
    patient = await somebody(node)
    await meet(node, await opened_at("county", "hospital", "shan/county"))
    await node.referrals.send(patient, "shan/county", reason="An old scar")
    await node.forms.fill(patient, "Antenatal contact", {"danger": ["None"]})
    assert (await node.visits.record(patient, upper="170", lower="115")).danger.level == "first"
    await node.referrals.send(patient, "shan/county", reason="Pressure")
    urgencies = [each.row.urgency for each in node.referrals.all()]
    assert urgencies == [Urgency.EMERGENCY, Urgency.ROUTINE]


async def test_seam_02_a_positive_test_stops_a_prescription_of_warfarin(node):
    """The test was done at a visit."""
    patient = await somebody(node)
    await node.visits.record(patient, tests=("Pregnancy test: positive",))
    await stopped(prescribed(node, patient, "Warfarin 5 mg"))


async def test_seam_03_a_coded_pregnancy_asks_before_a_measles_vaccine(node):
    """Nothing is written meanwhile."""
    patient = await somebody(node)
    await node.visits.record(patient, diagnoses=("Expecting (Z34.9)",))
    with pytest.raises(Conflict, match="pregnan"):
        await node.vaccines.give(patient, "Measles-rubella")
    assert "Immunization" not in [each.kind for each in await node.timelines.of(patient)]


async def test_seam_04_a_medicine_barred_from_week_20_is_a_note_in_week_10(node):
    """In week 24 it needs an answer."""
    early, late, day = await somebody(node), await somebody(node), node.desk.days.this_day()
    await node.visits.record(early, last_period=day - 70)
    await node.visits.record(late, last_period=day - 168)
    first, second = [await node.medicines.check(e, "Ibuprofen 200 mg") for e in (early, late)]
    assert (first.against, bool(first.notes), bool(second.against)) == ((), True, True)


async def test_seam_05_a_coded_pregnancy_stops_warfarin_that_is_typed_in_a_visit(node):
    """Also if the same visit is the first to say so."""
    assert await held(node, await somebody(node), "warfarin", diagnoses=("Expecting (Z34.9)",))


async def test_seam_06_a_period_45_weeks_ago_makes_the_visit_ask_for_the_outcome(node):
    """She is no longer taken to be in some week."""
    patient, day = await somebody(node), node.desk.days.this_day()
    await node.visits.record(patient, last_period=day - 45 * 7, at=ago(node, 200))
    assert OUTCOME in (await node.visits.record(patient, pulse="80")).danger.again
    assert (await node.charts.show(patient)).weeks is None


async def test_seam_07_who_is_pregnant_today_was_not_at_a_visit_of_last_year(node):
    """The same pressure is a danger sign today only."""
    patient = await somebody(node)
    await node.visits.record(patient, last_period=node.desk.days.this_day() - 200)
    then = await node.visits.record(patient, upper="170", lower="105", at=ago(node, 400))
    now = await node.visits.record(patient, upper="170", lower="105")
    assert (then.danger.level, now.danger.level) == (None, "first")


async def test_seam_08_58_breaths_at_about_three_years_are_a_danger_sign(node):
    """As with a date of birth: the child is seen first."""
    born = (clinic_today(node) - timedelta(days=1_200)).isoformat()
    patients = [await somebody(node, "3"), await somebody(node, birth_date=born)]
    about, exact = [(await node.visits.record(e, breaths="58")).danger for e in patients]
    assert (about, about.level, about.words) == (exact, "first", ("Breaths 58 a minute",))
    assert len((await node.visits.today()).waiting) == 2


async def test_seam_09_a_child_of_about_eight_months_is_listed_for_its_vaccines(node):
    """Nobody knows its day of birth."""
    patient = await somebody(node, "8m")
    assert [each.patient for each in (await node.vaccines.due()).people] == [patient]


async def test_seam_10_where_the_age_decides_it_is_asked_for(node):
    """45 breaths are fast from 12 months on; a year of birth may mean either side."""
    patient = await somebody(node, birth_date=str(clinic_today(node).year - 1))
    at = ago(node, clinic_today(node).timetuple().tm_yday - 1)  # 1 January: 0 to 12 months
    danger = (await node.visits.record(patient, breaths="45", at=at)).danger
    assert danger.again[0].startswith("How old?")
    assert danger.level == "next"


async def test_seam_11_without_age_and_weight_a_dose_is_not_called_checked(node):
    """The gap is named."""
    patient = await somebody(node, birth_date="unknown")
    check = await node.medicines.check(patient, "Paracetamol 500 mg", "1", times=3, days=3)
    assert "dose" not in check.checked
    assert any(each.startswith("dose") for each in check.unchecked) or check.against
    much = await node.medicines.check(patient, "Paracetamol 500 mg", "4", times=4, days=3)
    assert much.against[-1].startswith("How old")


async def test_seam_12_a_doubted_weight_is_weighed_again_before_prescribing(node):
    """42 kg at three years raises no limit."""
    patient = await somebody(node, "3")
    assert (await node.visits.record(patient, weight="42")).questions
    with pytest.raises(Against, match=r"(?i)weigh"):
        await prescribed(node, patient, "Paracetamol 500 mg")


async def test_seam_13_an_overdose_for_12_kg_is_stopped_in_the_visit_that_weighs(node):
    """The weight is saved."""
    patient, line = await somebody(node, "3"), "Paracetamol 500 mg, 2 tablets 4 times a day"
    assert "times the most" in await held(node, patient, line, weight="12")
    assert (await node.charts.show(patient)).grams == 12_000


async def test_seam_14_a_weight_at_two_months_gives_no_dose_at_six(node):
    """The chart says so too."""
    patient = await somebody(node, birth_date=str(clinic_today(node) - timedelta(days=185)))
    await node.visits.record(patient, weight="5", at=ago(node, 120))
    with pytest.raises(Against, match=r"(?i)weigh"):
        await prescribed(node, patient, "Paracetamol 100 mg", "1/2")
    assert (await node.charts.show(patient)).weigh_again


async def test_seam_15_an_allergy_after_prescribing_stops_the_filling(node):
    """And the chart no longer has the medicine as one that is taken."""
    patient = await somebody(node, gender="male")
    issued = await prescribed(node, patient, "Amoxicillin 250 mg", pharmacy="shan/mu")
    await add(
        node,
        patient,
        "AllergyIntolerance",
        code={"text": "Penicillin"},
        recordedDate=str(clinic_today(node)),
    )
    assert "Penicillin" in await stopped(node.prescriptions.give(issued.number))
    medicines = (await node.charts.show(patient)).medicines
    assert (len(medicines.lines), len(medicines.stopped)) == (0, 1)


async def test_seam_16_a_penicillin_allergy_stops_loose_penicillin_v(node):
    """From the store room."""
    patient, name = await somebody(node), "Phenoxymethylpenicillin 250 mg"
    await node.stock.receive(name, "1000", lot="L1", expiry="2099-03")
    await add(node, patient, "AllergyIntolerance", code={"text": "Penicillin"})
    await stopped(node.stock.move(name, "20", patient=patient))


async def test_seam_17_an_allergy_to_a_vaccine_stops_that_vaccine(clinic):
    """Under another of its names. A reason passes it only with a second person."""
    node = clinic.node
    await node.medicines.adopt()
    _, path, _ = await clinic.post("/register", name="Mei", sex="male", years="2")
    [patient], dose = node.patients.known(), {"act": "give", "vaccine": "mr", "because": "so"}
    await add(node, patient, "AllergyIntolerance", code={"text": "MMR"})
    _, _, page = await clinic.post(f"{path}/vaccines", **dose)
    told = ("This medicine contains it", "a second prescriber must sign", "Already given")
    assert [each for each in told if each not in page] == []
    assert not await node.vaccines.had_today(patient, "mr")
    await node.sessions._device_staff.add("Dr Hla", OTHER, roles=EVERY_ROLE)
    await clinic.post(f"{path}/vaccines", **dose, second="Dr Hla", words=OTHER)
    [given] = [each for each in await node.timelines.of(patient) if each.kind == "Immunization"]
    assert b"so (agreed: " in given.resource


async def test_seam_18_an_allergy_in_chinese_stops_amoxicillin_in_a_new_clinic(opened_at):
    """It has adopted no table."""
    node = await opened_at("new")
    patient = await somebody(node)
    await add(node, patient, "AllergyIntolerance", code={"text": "青霉素"})
    assert "青霉素" in await held(node, patient, "Amoxicillin 250 mg, 21 tablets")


async def test_seam_19_a_refuted_allergy_is_silent(node):
    """At a visit, on a prescription, and on the chart."""
    patient, refuted = (
        await somebody(node, gender="male"),
        {"coding": [{"system": VERIFIED, "code": "refuted"}]},
    )
    await add(
        node, patient, "AllergyIntolerance", code={"text": "Penicillin"}, verificationStatus=refuted
    )
    await prescribed(node, patient, "Penicillin V 250 mg")
    visit = await node.visits.record(patient, gives=("Amoxicillin 250 mg, 21 tablets",))
    assert "Penicillin." not in str(visit.held_because)
    assert (await node.charts.show(patient)).must_not_have.lines == ()


async def test_seam_20_warfarin_stops_ibuprofen_in_a_visit(node):
    """She said at an earlier visit that she takes it."""
    patient = await somebody(node, "70")
    await node.visits.record(patient, takes=("Warfarin 5 mg",), at=ago(node, 40))
    visit = await node.visits.record(patient, gives=("Ibuprofen 200 mg, 10 tablets",))
    assert (visit.given, "bleeding" in str(visit.held_because)) == ((), True)


async def test_seam_21_a_new_dose_replaces_the_old_one_everywhere(node):
    """On the chart, in the next visit's form, in the summary, and on the emergency card."""
    patient = await somebody(node, "60")
    await node.visits.record(patient, takes=("Amlodipine 5 mg",), at=ago(node, 30))
    await node.visits.record(patient, takes=("Amlodipine 10 mg",), at=ago(node, 2))
    [line] = (await node.charts.show(patient)).medicines.lines
    [heading] = [e for e in (await node.summaries.make(patient)).headings if e.code == "10160-0"]
    assert [line.text, *(each[11:] for each in heading.lines)] == ["Amlodipine 10 mg"] * 2
    assert (await node.visits.before(patient)).medicines == ("Amlodipine 10 mg",)
    assert (await node.cards.from_chart(patient=patient)).drugs == ("Amlodipine 10 mg",)


async def test_seam_22_malaria_of_half_a_year_ago_is_past(node):
    """At the visit and in the summary; a lasting illness stays."""
    patient = await somebody(node)
    await node.visits.record(patient, diagnoses=("Malaria", "Asthma"), at=ago(node, 180))
    assert (await node.visits.before(patient)).problems == ("Asthma",)
    lines = {e.section.name: e.lines for e in (await node.summaries.assemble(patient)).headings}
    assert (len(lines["problems"]), lines["past_problems"][0][11:]) == (1, "Malaria [past]")


async def test_seam_23_a_medicine_labelled_hiv_is_named_on_no_sheet_and_in_no_letter(
    node, opened_at, meet
):
    """The letter is one for which nobody chose that record."""
    patient, county = (
        await somebody(node, "70"),
        await opened_at("county", "hospital", "shan/county"),
    )
    label = {"system": "http://terminology.hl7.org/CodeSystem/v3-ActCode", "code": "HIV"}
    drug = {"medicationCodeableConcept": {"text": "Dolutegravir 50 mg"}, "status": "active"}
    await add(node, patient, "MedicationStatement", meta={"security": [label]}, **drug)
    await node.visits.record(patient, takes=("Metformin 500 mg",))
    issued = await prescribed(node, patient, "Paracetamol 500 mg", because="pain")
    assert "Dolutegravir" not in str(plain(node.prescriptions.sheet(issued.number)))
    await meet(node, county)
    sent = await node.referrals.send(patient, "shan/county", reason="Hip")
    await meet(node, county)
    letter = str(plain(await county.referrals.show(sent.receipt.id)))
    assert ("Metformin" in letter, "Dolutegravir" in letter) == (True, False)


async def test_seam_24_a_recalled_lot_of_loose_tablets_is_stopped_in_a_visit(node):
    """It is the only tin."""
    await node.stock.receive("Zinc 20 mg", "100", lot="L1", expiry="2099-03")
    await node.medicines.recall("Zinc 20 mg", "L1", "contamination")
    assert "recall" in await held(node, await somebody(node), "Zinc 20 mg, 10 tablets")


async def test_seam_25_tetanus_on_the_antenatal_form_is_one_dose_on_the_card(node):
    """As if it had been given on the vaccines' page."""
    patient = await somebody(node)
    await node.forms.fill(
        patient, "Antenatal contact", {"danger": ["None"], "given": ["Tetanus vaccine"]}
    )
    card = await node.vaccines.show(patient)
    assert len([*card.others, *(dose for line in card.lines for dose in line.doses)]) == 1


async def test_seam_26_twenty_tablets_of_a_visit_count_once(clinic):
    """On the shelf and in the order, before and after the day is booked; and for a claim."""
    node = clinic.node
    await node.medicines.adopt()
    await node.stock.receive("Zinc 20 mg", "100", lot="L1", expiry="2099-03")
    _, path, _ = await clinic.post("/register", name="Mei", sex="male", years="30")
    await clinic.post(f"{path}/visit", medicine="Zinc 20 mg", dose="1", times="1", days="20")
    for _ in range(3):
        assert node.medicines.find("Zinc 20").medicines[0].stock == 80
        assert [each.stock for each in node.drugs.order().products] == [80]
        await node.medicines.book()
    person = await open_patient_for_page(node, node.patients.known()[0], "")
    assert _given(node, person) == [("zinc-20-mg-tablet", "20")]


async def test_a_death_under_one_registration_ends_the_vaccine_calls_of_the_other(node):
    """Whichever of the two comes first."""
    for which in (0, 1):
        both = sorted([await somebody(node, "8m"), await somebody(node, "8m")])
        await node.linking.link(*both, reason="same-card")
        await node.patients.put_right(both[which], died="unknown")
    assert (await node.vaccines.due()).people == ()


async def test_the_emergency_card_has_the_chart_s_allergies_and_no_secret(node):
    """What it leaves out is said to whoever prints it."""
    patient = await somebody(node)
    await add(node, patient, "AllergyIntolerance", code={"text": "Penicillin"})
    await node.visits.record(patient, takes=("Dolutegravir 50 mg", "Insulin"))
    card = await node.cards.from_chart(patient=patient)
    assert (card.allergies, card.drugs) == (("Penicillin",), ("Insulin",))
    assert card.left_out == ("Dolutegravir 50 mg",)
