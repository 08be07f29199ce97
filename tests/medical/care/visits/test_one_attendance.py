"""A patient's day is one attendance, and its doctor sees each result, also after work apart."""

import re

import pytest
from cut_laptops import MINUTE, ZINC, clinic_of
from served_pages import pages_of

from p2pmed.medical import ClinicVisit, LabTest, MedicationOrder, replace
from p2pmed.medical.clinic_time import today
from p2pmed.testing import PASSPHRASE

POSITIVE = "Malaria test: positive"
TABLETS = MedicationOrder(medicine=ZINC, dose=1, times=1, days=10)


@pytest.fixture
async def clinic(meet, monkeypatch):
    """Two laptops with a stock, and their patient."""
    async with clinic_of(meet, monkeypatch) as made:
        made.desk, made.doctor = await made.begin(2, A=100)
        who = await made.desk.registration.receive(family="Khin", birth_date="1965", gender="male")
        made.patient = who.patient
        await made.meet()
        yield made


def hidden(page):
    return dict(re.findall(r'name="(results_shown|after|follows)" value="([^"]*)"', page))


async def new_results(clinic):
    await clinic.meet()
    days = [await each.visits.today() for each in clinic.nodes.values()]
    [found] = {tuple(e.text for row in day.results for e in row.headlines) for day in days}
    return [*found]


async def billed(node, patient):
    return sorted(each.kind for each in (await node.cashier.bill_of(patient)).lines)


@pytest.mark.parametrize("when", ["shown", "form open", "added apart", "all apart", "afterwards"])
async def test_a_result_that_the_form_did_not_show_is_new(clinic, when):
    desk, doctor, patient = clinic.desk, clinic.doctor, clinic.patient
    is_first = when in ("shown", "all apart")
    await desk.visits.arrive(patient, weight="60", tests=[POSITIVE] if is_first else [])
    if when != "all apart":
        await clinic.meet()
    clinic.ahead += 10 * MINUTE
    async with pages_of(doctor, PASSPHRASE) as site:
        page = await site.get(form := f"{await site.find('Khin')}/visit")
        if when in ("form open", "added apart"):
            await desk.visits.arrive(patient, tests=[POSITIVE])
        if when == "form open":
            await clinic.meet()
        await site.post(form, **hidden(page), diagnosis="Common cold", test="Hb", result="12 g/dL")
        if when == "afterwards":
            clinic.ahead += 10 * MINUTE
            await desk.visits.arrive(patient, tests=[POSITIVE])
        assert await new_results(clinic) == ([] if when == "shown" else [POSITIVE])
        for node in (desk, doctor):
            assert await billed(node, patient) == ["fee", "test", "test"]
            assert (await node.visits.today()).waiting == ()
        assert "positive" in await site.get(f"{form}/slip")
        [line] = (await desk.reports.register(str(today(desk))[:7])).lines
        assert "positive" in line.tests
        stored = await desk.visits.read((await desk.cashier.bill_of(patient)).visit)
        await desk.visits.amend(stored.record, replace(stored.visit, note="Rest"))
        assert await new_results(clinic) == ([] if when == "shown" else [POSITIVE])
        clinic.ahead += 3 * 24 * 60 * MINUTE
    async with pages_of(doctor, PASSPHRASE) as site:
        section = (await site.get("/today")).partition('id="back"')[2].partition("</section>")[0]
        if when != "shown":
            await site.post(
                "/today", **dict(re.findall(r'name="(who|seen)" value="(\w+)"', section))
            )
    assert await new_results(clinic) == []


async def test_a_later_check_in_stays_in_the_queue(clinic):
    desk, doctor, patient = clinic.desk, clinic.doctor, clinic.patient
    await desk.visits.arrive(patient, tests=["Hb: 12 g/dL"])
    clinic.ahead += 10 * MINUTE
    first = await doctor.visits.record(patient, diagnoses=["Common cold"])
    assert len(await new_results(clinic)) == 1
    clinic.ahead += 10 * MINUTE
    await desk.visits.arrive(patient, tests=[POSITIVE])
    await clinic.meet()
    assert len((await doctor.visits.today()).waiting) == 1
    assert await billed(doctor, patient) == ["fee", "test"]
    async with pages_of(doctor, PASSPHRASE) as site:
        page = await site.get(form := f"{await site.find('Khin')}/visit")
        await site.post(form, **hidden(page), diagnosis="Malaria")
    assert await new_results(clinic) == []
    bills = [await desk.cashier.bill_of(patient, each) for each in (first.receipt.id, None)]
    assert [len(each.lines) for each in bills] == [2, 2]


async def test_what_keeps_its_rules_needs_no_press(clinic):
    """A program's visit without a check-in; and what the visit's own writer has typed."""
    desk, doctor, patient = clinic.desk, clinic.doctor, clinic.patient
    saved = await doctor.visits.record(patient, diagnoses=["Common cold"])
    await clinic.meet()
    tested = ClinicVisit(tests=(LabTest(POSITIVE),))
    await desk.visits.save(patient, tested, follows=saved.receipt.id)
    assert await new_results(clinic) == []
    clinic.ahead += 24 * 60 * MINUTE
    await doctor.visits.arrive(patient, tests=[POSITIVE])
    saved = await doctor.visits.record(patient, diagnoses=["Malaria"])
    await doctor.visits.save(patient, tested, follows=saved.receipt.id)
    assert await new_results(clinic) == []
    await desk.visits.save(patient, tested, follows=saved.receipt.id)
    assert await new_results(clinic) == [POSITIVE]


async def test_the_result_of_somebody_who_left_is_new(clinic):
    await clinic.desk.visits.arrive(clinic.patient, tests=[POSITIVE])
    assert await new_results(clinic) == []
    await clinic.doctor.visits.leave(clinic.patient)
    assert await new_results(clinic) == [POSITIVE]


async def test_a_check_in_under_her_other_registration_joins_the_visit(clinic):
    desk, doctor, patient = clinic.desk, clinic.doctor, clinic.patient
    twin = (await desk.registration.receive(family="Okafor", birth_date="1965")).patient
    await desk.visits.arrive(twin, tests=[POSITIVE])
    clinic.ahead += 10 * MINUTE
    await doctor.visits.save(patient, ClinicVisit(complaints=("Fever",)), shown=[])
    await clinic.meet()
    await desk.linking.link(twin, patient, reason="same-person")
    assert await new_results(clinic) == [POSITIVE]
    assert (await doctor.visits.today()).waiting == ()
    assert await billed(doctor, patient) == ["fee", "test"]
