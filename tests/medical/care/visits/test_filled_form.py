"""A saved visit opens in its form again; *Give medicine* and *Prescribe* open an empty one."""

import html
import re
from datetime import timedelta

import pytest

from p2pmed.medical.care.visits.orders.medicine_fields import ROW
from p2pmed.medical.clinic_time import clinic_today
from tests.medical.care.visits.test_sheet import (
    AMLODIPINE,
    CEFTRIAXONE,
    DAILY,
    METFORMIN,
    SALINE,
    words,
)
from tests.medical.care.visits.test_sheet import desk as desk

STEROID = "Prednisolone 5 mg tablet"


def rows(*orders):
    return {name: [each.get(name, "") for each in orders] for name in ROW}


async def standing(desk):
    items = await desk.node.timelines.of(desk.patient)
    kept = (e for e in items if not (e.retracted or e.superseded) and e.kind != "Encounter")
    return [(each.resource, each.id) for each in kept]


async def test_the_filled_form_changes_only_what_is_changed_in_it(desk):
    node, later = desk.node, str(clinic_today(desk.node) + timedelta(2))
    await node.stock.receive(AMLODIPINE, "100", lot="A1", expiry="2090-01")
    entered = {
        "reason": ["Cough", "Tired for a week"],
        "diagnosis": ["Bad chest", "Gout"],
        "as diagnosis Bad chest": ["pneumonia"],
        "sure diagnosis Gout": ["suspected"],
        "test Malaria test": ["negative"],
        "test": ["Haemoglobin: 11 g/dL"],
        "upper": ["138"],
        "lower": ["84"],
        "temperature": ["375"],
        "meant temperature 375": ["37.5"],
        "procedure": ["Wound dressing"],
        "take": ["Zinc"],
        "note": ["first\r\nsecond"],
        "allergies": ["none"],
        "next_day": [later],
        "because": ["Needed"],
    } | rows(
        DAILY | {"medicine": AMLODIPINE, "directions": "after food", "start": later},
        {"medicine": SALINE, "dose": "500", "unit": "ml", "frequency": "once"},
        {"medicine": CEFTRIAXONE, "dose": "2", "unit": "gram", "route": "additive"},
        {"medicine": STEROID, "dose": "4", "times": "1", "days": "3"},
        {"dose": "2", "days": "3", "route": "step"},
        DAILY | {"medicine": METFORMIN, "elsewhere": "yes", "repeats": "2"},
    )
    assert await desk.save(await desk.open("/visit") | entered) == "/visit/slip"
    for part in ("37.5", "after food", f"{STEROID} 18 tablets"):
        assert part in desk.papers()[0]
    await desk.press('value="sign"', act="sign")
    before, form = await standing(desk), await desk.open("/visit/saved")
    assert form["quantity"][:6] == ["28", "1", "2", "18", "", "28"]
    assert (sorted(form["diagnosis"][:2]), form["repeats"][5]) == (["Bad chest", "Gout"], "2")
    assert {len(form[name]) for name in ROW} == {9}
    await desk.save(form)
    assert await standing(desk) == before

    await node.visits.record(desk.patient, pulse="70")
    link = re.findall(r'href="([^"]*/slip\?of=\w+)"', await desk.clinic.get(desk.at))[-1]
    sheet = await desk.clinic.get(link)
    form = await desk.open(html.unescape(re.findall(r'href="([^"]*/saved\?of=\w+)"', sheet)[0]))
    form["dose"][0] = "2"
    await desk.save(form | {"drop": ["1"]})
    assert (f"{AMLODIPINE} 56 tablets" in desk.papers()[0], SALINE in desk.page) == (True, False)
    assert await desk.takes() == [AMLODIPINE, METFORMIN, STEROID, "Zinc"]
    assert node.medicines.find(AMLODIPINE).medicines[0].stock == 44


async def test_giving_and_prescribing_join_the_sheet_of_today(desk):
    await desk.save(await desk.open("/give") | rows(DAILY | {"medicine": AMLODIPINE}))
    form = await desk.open("/prescribe")
    assert (form["medicine"][0], form["elsewhere"][0]) == ("", "yes")
    assert re.search(rf"Given today \S+ {AMLODIPINE} 28 tablets", words(desk.page))
    for name, text in (DAILY | {"medicine": METFORMIN}).items():
        form[name][0] = text
    await desk.save(form)
    await desk.press('value="sign"', act="sign")
    released = [("medicine", "Zinc 20 mg tablet"), ("quantity", "10"), ("act", "give")]
    await desk.send(f"{desk.at}/give", [*released, ("allergies", "none")])
    assert "Handed out." in desk.page
    sheet = await desk.sheet()
    assert all(each in sheet for each in (AMLODIPINE, METFORMIN, "Zinc 20 mg tablet 10 tablets"))
    assert (await desk.clinic.get(desk.at)).count("Added after the visit") == 1


async def test_nothing_is_saved_of_a_form_whose_only_medicine_or_change_is_held(desk):
    too_much = DAILY | {"medicine": AMLODIPINE, "dose": "8"}
    await desk.save(await desk.open("/give") | rows(too_much), 400)
    assert ('role="alert"><details' in desk.page, "/slip" in desk.page) == (True, False)
    await desk.save(desk.fields() | rows(too_much | {"dose": "1"}))
    before = await standing(desk)
    await desk.save(await desk.open("/visit/saved") | rows(too_much) | {"pulse": ["70"]}, 400)
    assert ("Nothing was changed." in desk.page, await standing(desk)) == (True, before)
    await desk.save(desk.fields() | rows(too_much, {"dose": "1", "route": "step"}), 400)
    assert "step needs its dose and its days" in desk.page


async def test_a_corrected_follow_up_has_its_illness_ticked_in_chinese(desk):
    """And a visit of an earlier day makes today's no second one."""
    await desk.clinic.post("/language", language="zh", to="/today")
    await desk.visit(diagnosis="糖尿病", at=f"{clinic_today(desk.node) - timedelta(days=28)}T09:00")
    fields = await desk.open("/visit")
    assert 'role="alert"' not in desk.page
    await desk.save(fields | {"pulse": ["70"]})
    assert (await desk.open("/visit/saved"))["reason"] == fields["reason"] == ["糖尿病", ""]
    await desk.open("/visit")
    assert 'role="alert"' in desk.page


@pytest.mark.parametrize("is_moved", [False, True])
async def test_undoing_a_visit_names_what_a_pharmacy_has_handed_out(desk, is_moved):
    node = desk.node
    await desk.visit(
        DAILY | {"medicine": AMLODIPINE, "days": "7", "elsewhere": "yes"}, reason="Headache"
    )
    await desk.press('value="sign"', act="sign")
    [line] = node.prescriptions.unfinished(patient=desk.patient).prescriptions
    await node.prescriptions.give(line.number, 0, box_empty=True)
    entry = re.search(r'(?s)class="why">.*?href="([^"]+)"', await desk.clinic.get(desk.at))[1]
    assert "/visit/saved?of=" in await desk.clinic.get(entry)
    if is_moved:
        await node.patients.receive(family="Lan", gender="female", birth_date="1961-03-04")
        await desk.send(f"{entry}/move", [("to", (await desk.clinic.find("Lan"))[3:])])
    else:
        await desk.send(entry, [("act", "error"), ("reason", "never-happened")])
    assert "Still to do A pharmacy" in words(desk.page)


async def test_an_earlier_visit_reads_as_it_was_meant(desk):
    """A taper's start stands first, 0 is not handed out, and only a stop raises an alarm."""
    day, yesterday = clinic_today(desk.node), f"{clinic_today(desk.node) - timedelta(1)}T09:00"
    orders = rows(
        DAILY | {"medicine": AMLODIPINE, "quantity": "0"},
        {"medicine": STEROID, "dose": "4", "times": "1", "days": "3", "start": str(day)},
        {"dose": "2", "days": "3", "route": "step"},
        {"medicine": SALINE, "dose": "1", "unit": "ml", "frequency": "once"},
    )
    await desk.save(await desk.open("/visit") | orders | {"at": [yesterday]})
    assert re.search(r"from [^,]+, 4 tablets once a day for 3 days; then", desk.papers()[0])
    assert ("did you mean another unit?" in desk.page, "at once." in desk.page) == (True, False)
    chart = words(await desk.clinic.get(desk.at))
    assert ("from the supply at home" in chart, " 0 tablets" in chart) == (True, False)
    too_much = rows(DAILY | {"medicine": METFORMIN, "dose": "20"})
    await desk.save(await desk.open("/visit") | too_much | {"at": [yesterday]})
    assert "Look at the patient at once." in desk.page
