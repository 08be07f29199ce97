"""Seams between functions: a fact that is recorded in one place is heeded in another.

The seams are numbered; those at the other doors of a medicine are tested with the gate.
"""

from __future__ import annotations

import json
from datetime import timedelta

import pytest

from p2pmed.medical.care.visits.danger import OUTCOME
from p2pmed.medical.clinic_time import today
from p2pmed.medical.record.referrals import Urgency
from p2pmed.medical.record.typed_fields import reference


@pytest.fixture
async def node(opened_at):
    return await opened_at("clinic")


async def somebody(node, age="27", gender="female", **more):
    typed = {"family": "Mei", "gender": gender, "another_person": True}
    return (await node.patients.receive(**typed, **(more or {"age": age}))).patient


def ago(node, days):
    return node.desk.days.begins_ms(node.desk.days.this_day() - days)


async def add(node, patient, kind, **members):
    whose = "patient" if kind == "AllergyIntolerance" else "subject"
    raw = json.dumps({"resourceType": kind, whose: reference(patient), **members})
    return await node.patients.add(raw.encode(), patient=patient)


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
    """As with a date of birth: the child is seen before those without a sign."""
    born = (today(node) - timedelta(days=1_200)).isoformat()
    patients = [await somebody(node, "3"), await somebody(node, birth_date=born)]
    about, exact = [(await node.visits.record(e, breaths="58")).danger for e in patients]
    assert (about, about.words) == (exact, ("Breaths 58 a minute",))
    assert len((await node.visits.today()).waiting) == 2


async def test_seam_10_where_the_age_decides_it_is_asked_for(node):
    """45 breaths are fast from 12 months on; a year of birth may mean either side."""
    patient = await somebody(node, birth_date=str(today(node).year - 1))
    at = ago(node, today(node).timetuple().tm_yday - 1)  # 1 January: 0 to 12 months
    danger = (await node.visits.record(patient, breaths="45", at=at)).danger
    assert danger.again[0].startswith("How old?")
    assert danger.level == "next"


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


async def test_the_emergency_card_has_the_chart_s_allergies_and_no_secret(node):
    """What it leaves out is said to whoever prints it."""
    patient = await somebody(node)
    await add(node, patient, "AllergyIntolerance", code={"text": "Penicillin"})
    await node.visits.record(patient, takes=("Dolutegravir 50 mg", "Insulin"))
    card = await node.cards.from_chart(patient=patient)
    assert (card.allergies, card.drugs) == (("Penicillin",), ("Insulin",))
    assert card.left_out == ("Dolutegravir 50 mg",)
