"""After a recall a patient's own clinic calls her, whoever gave the lot; other lists too."""

import json
from datetime import date

import pytest
from one_clinic import Laptops

from p2pmed.errors import Conflict
from p2pmed.medical.pages.entry_correction import take_back

TABLETS, SECRET, GTIN = "Paracetamol 500 mg tablet", "Dolutegravir 50 mg tablet", "09506000134352"


@pytest.fixture
async def county(opened_at):
    node = await opened_at("c", ("county", "hospital"), "shan")
    await node.medicines.adopt()
    await node.stock.receive(TABLETS, "100", lot="P1")
    return node


async def calls(node):
    return sorted((each.lot, each.product) for each in (await node.messages.due()).people)


@pytest.mark.lengthy
async def test_fills_elsewhere_reach_each_laptop_and_one_call_is_enough(county, opened_at, meet):
    clinic = Laptops("one place", opened_at, meet, None, None, None)
    one, other = await clinic.open("A"), await clinic.open("B")
    await clinic.admit(one, other)
    await county.medicines.add(SECRET)
    await county.medicines.recall(TABLETS, "P0", "contamination")
    await meet(county, one, other)
    patient = (await one.patients.receive(family="Wang", age="60")).patient
    how = {"days": 10, "pharmacy": "shan", "because": "It is right"}
    papers = [await one.prescriptions.issue(patient, TABLETS, "1", **how)]
    papers.append(await one.prescriptions.issue(patient, SECRET, "1", close=(SECRET,), **how))
    assert papers[1].closed
    await meet(county, one, other)
    assert await calls(one) == []  # what comes later names nobody
    for paper, name, lot in zip(papers, (TABLETS, SECRET), ("P1", "D1"), strict=True):
        assert (await county.prescriptions.give(paper.code, lot=lot, short=True)).lots == (lot,)
        await county.medicines.recall(name, lot, "contamination")
    await meet(county, one, other)
    assert await calls(one) == await calls(other) == [("D1", ""), ("P1", TABLETS)]
    await county.prescriptions.undo(papers[1].code)
    await one.drugs.called(TABLETS, "P1", "", "stopped")
    await meet(county, one, other)
    assert await calls(one) == await calls(other) == []


async def test_all_that_a_hospital_gave_a_referred_patient(county, opened_at, meet):
    village = await opened_at("mu", "clinic", "shan/mu")
    await county.stock.item("mesh", "Mesh", gtins=(GTIN,))
    await county.stock.receive("mesh", "5", lot="M1")
    await county.drugs.commission(packed := "04012345678901", "Z1", "2090-03", ("A",))
    await meet(county, village)
    patient = (await village.patients.receive(family="Luo", age="60")).patient
    sent = await village.referrals.send(patient, to="shan", reason="Hernia")
    await meet(county, village)
    await county.referrals.accept(referral := sent.receipt.id)
    plan = {"resourceType": "Procedure", "status": "preparation", "code": {"text": "Repair"}}
    plan["subject"] = {"reference": f"Patient/{patient.hex()}"}
    surgery = await county.surgery.plan(patient, json.dumps(plan).encode())
    for scan in (f"(01){GTIN}(10)M1", f"(01){GTIN}(10)M1(21)J1"):
        last = await county.surgery.implant(surgery.id, scan, name="Mesh")
    with pytest.raises(Conflict):
        await county.surgery.implant(surgery.id, scan)
    [mistake] = await county.timelines.of(patient, only={last.receipt.id})
    await take_back(county, mistake, "typing-error")
    assert [each.quantity for each in county.stock.show(item="mesh").lying] == [4]
    await county.medicines.give(patient, TABLETS, "1", times=1, days=3)
    await county.drugs.dispense(packed, "A", patient, drug="Zinc 20 mg")
    await county.referrals.close(referral)
    await county.medicines.recall(TABLETS, "P1", "contamination")
    for gtin, lot in ((GTIN, "M1"), (packed, "Z1")):
        await county.drugs.recall(gtin, lot, "contamination")
    await meet(county, village)
    assert await calls(village) == [("M1", "Mesh"), ("P1", TABLETS), ("Z1", "Zinc 20 mg")]
    assert [*await county.surgery.implanted(GTIN, "M1")] == [patient]


async def test_other_lists_count_what_a_hospital_or_a_pharmacy_gave(county, opened_at, meet):
    village, name = await opened_at("mu", "clinic", "shan/mu"), "Amlodipine 5 mg tablet"
    await village.medicines.adopt()
    await meet(county, village)
    today, how = village.desk.days.this_day(), {"times": 1, "days": 30, "lasting": True}
    people = [
        (await village.patients.receive(family=e, age="60")).patient for e in ("Li", "Wu", "Ma")
    ]
    for each in people:
        await village.medicines.give(
            each, name, "1", at=village.desk.days.clock_ms(today - 50, 600), **how
        )

    async def listed():
        return {each.patient for each in (await village.messages.due()).people}

    assert await listed() == {*people}
    paper = await village.prescriptions.issue(
        people[0], name, "1", pharmacy="shan", renews=True, **how
    )
    sent = await village.referrals.send(people[1], "shan", reason="Wound")
    await meet(county, village)
    await county.prescriptions.give(paper.code, short=True)
    await county.referrals.accept(sent.receipt.id)
    await county.medicines.give(people[1], name, "1", happened=True, **how)
    await county.vaccines.give(people[1], "Tetanus", lot="T1", unlisted=True, happened=True)
    await meet(county, village)
    assert await listed() == {people[2]}
    book = village.vaccines.book
    assert [each.lot for each in (await book.child(people[1])).doses] == ["T1"]
    assert [e.lot for one in await book.born_since(date(1900, 1, 1)) for e in one.doses] == ["T1"]


async def test_a_hospitals_diagnosis_puts_her_on_a_programmes_list(county, opened_at, meet):
    village = await opened_at("mu", "clinic", "shan/mu")
    await village.medicines.country("cn")
    await meet(county, village)
    patient = (await village.patients.receive(family="Luo", age="50")).patient
    sent = await village.referrals.send(patient, to="shan", reason="Headache")
    await meet(county, village)
    await county.referrals.accept(sent.receipt.id)

    async def lists():
        await meet(county, village)
        return sum(len(each.people) for each in (await village.pathways.due()).programmes)

    before = await lists()
    for count, illness in enumerate(("Hypertension", "Type 2 diabetes"), 1):
        await county.visits.record(patient, diagnoses=(illness,))
        assert await lists() == before + count
