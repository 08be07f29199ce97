"""A patient's day is one attendance, and its doctor sees each result, also after work apart."""

import os
import re
import time

import pytest
from cut_laptops import MINUTE, ZINC, clinic_of
from served_pages import pages_of

from p2pmed import open_node
from p2pmed.functions.answers import plain
from p2pmed.medical import ClinicVisit, LabTest, MedicationOrder, replace
from p2pmed.medical.care.visits import formatters
from p2pmed.medical.clinic_time import clinic_today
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
        [line] = (await desk.reports.register(str(clinic_today(desk))[:7])).lines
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


@pytest.mark.parametrize("is_desk_first", [True, False])
async def test_two_check_ins_that_were_written_apart_get_one_sheet(clinic, is_desk_first):
    desk, doctor, patient = clinic.desk, clinic.doctor, clinic.patient
    both = [
        (desk, {"reasons": ["Fever"], "temperature": "38.6"}),
        (doctor, {"reasons": ["Cough"], "upper": "128", "lower": "82"}),
    ]
    for node, found in both if is_desk_first else both[::-1]:
        await node.visits.arrive(patient, **found)
        clinic.ahead += 10 * MINUTE
    await clinic.meet()
    async with pages_of(doctor, PASSPHRASE) as site:
        page = await site.get(form := f"{await site.find('Khin')}/visit")
        await site.post(form, **hidden(page), diagnosis="Common cold")
        sheet = await site.get(f"{form}/slip")
    assert [each for each in ("38.6", "128") if each not in sheet] == []
    assert await billed(doctor, patient) == ["fee"]
    assert (await doctor.visits.today()).waiting == ()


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


async def entered_apart(clinic, *, has_visit=True):
    """The doctor saves a visit; the desk, cut off, enters its medicine again."""
    desk, doctor, patient = clinic.desk, clinic.doctor, clinic.patient
    visit = ClinicVisit(diagnoses=("Diarrhoea",), orders=(TABLETS,))
    saved = await doctor.visits.save(patient, visit)
    clinic.ahead += 10 * MINUTE
    if has_visit:
        await desk.visits.save(patient, ClinicVisit(orders=(TABLETS,), note="From her sheet"))
    else:
        await desk.medicines.give(patient, ZINC, "1", times=1, days=10)
    return saved.receipt.id


async def take(node, patient, fee="5"):
    prices = (f"{ZINC}:10", f"Consultation fee:{fee}")
    return (await node.cashier.take(patient, prices=prices, currency="CNY")).issued


@pytest.mark.parametrize("how", ["visit", "counter", "one check-in"])
async def test_once_puts_chart_bill_and_stock_right(clinic, how):
    desk, doctor, patient = clinic.desk, clinic.doctor, clinic.patient
    if how == "one check-in":
        await desk.visits.arrive(patient)
        await clinic.meet()
    examined = await entered_apart(clinic, has_visit=how != "counter")
    await clinic.meet()
    assert clinic.shelves() == {80}
    for node in (desk, doctor):  # neither knows of the other's answer
        async with pages_of(node, PASSPHRASE) as site:
            row = (await site.get("/today")).partition('id="twice"')[2].partition("</section>")[0]
            assert ("Zinc" in row, "Consultation fee" in row) == (True, how == "visit")
            fields = dict(re.findall(r'name="(who|entered)" value="(\w+)"', row))
            status, *_ = await site.post("/today", **fields, happened="once")
            assert status == 200
    await clinic.meet()
    await clinic.book()
    assert (clinic.shelves(), clinic.books()) == ({90}, {90})
    for node in (desk, doctor):
        day = await node.visits.today()
        assert (day.twice, len(day.apart)) == ((), how == "one check-in")
        assert await billed(node, patient) == ["fee", "medicine"]
        if how == "visit":
            assert (await node.cashier.bill_of(patient)).visit == examined
        assert len((await node.charts.read(patient)).given_today) == 1
        assert len((await node.reports.register(str(clinic_today(node))[:7])).lines) == 1


async def test_twice_keeps_both_and_a_dose_in_sight_asks_nothing(clinic):
    desk, doctor, patient = clinic.desk, clinic.doctor, clinic.patient
    visit = await entered_apart(clinic)
    await clinic.meet()
    [row] = (day := await desk.visits.today()).twice
    assert any(row.record.hex()[:8] in line for line in formatters.today(plain(day)))
    await desk.visits.twice(row.record)
    await desk.visits.save(patient, ClinicVisit(orders=(TABLETS,)), follows=visit, happened=True)
    await clinic.meet()
    assert ((await doctor.visits.today()).twice, clinic.shelves()) == ((), {70})


@pytest.mark.parametrize("answer", ["once", "twice"])
@pytest.mark.parametrize("is_one_bill", [True, False])
async def test_a_payment_on_two_laptops_is_asked_about(clinic, is_one_bill, answer):
    desk, doctor, patient = clinic.desk, clinic.doctor, clinic.patient
    if is_one_bill:
        await doctor.visits.save(patient, ClinicVisit(orders=(TABLETS,)))
        await clinic.meet()
    else:
        await entered_apart(clinic)
    for node in (doctor, desk):
        await take(node, patient)
    paid_on = clinic_today(desk)
    clinic.ahead += 24 * 60 * MINUTE
    await clinic.meet()
    for row in (await desk.visits.today()).twice:
        assert "back" in str((await desk.visits.once(row.record)).to_do)
        await clinic.meet()
    for node in (desk, doctor):
        await node.visits.today()
    [bill], [same] = [await each.cashier.paid_twice() for each in (desk, doctor)]
    assert (bill.left, bill.second_receipt.id) == (-1_500, same.second_receipt.id)
    async with pages_of(desk, PASSPHRASE) as site:
        path = re.search(r'class="name" href="(/cashier[^"]+)', await site.get("/today"))[1]
        page = await site.get(path := path.replace("&amp;", "&"))
        if answer == "once":
            receipt = re.search(r'name="receipt" value="(\w+)"', page)[1]
            await site.post(path, act="cancel", receipt=receipt)
    if answer == "twice":
        await desk.cashier.take(patient)
    await clinic.meet()
    assert (await doctor.cashier.paid_twice(), (await doctor.cashier.unpaid()).bills) == ([], ())
    taken = [sum(e.amount for e in doctor.cashier.day(day).takings) for day in (paid_on, None)]
    assert taken == [3_000, -1_500]


async def test_a_cut_off_cashier_takes_a_payment_for_a_named_patient(clinic):
    desk, doctor, patient = clinic.desk, clinic.doctor, clinic.patient
    await doctor.visits.save(patient, ClinicVisit(orders=(TABLETS,)))
    await take(doctor, patient)
    await clinic.meet()
    clinic.ahead += 24 * 60 * MINUTE
    await doctor.visits.save(patient, ClinicVisit(orders=(TABLETS,)), happened=True)
    await desk.service("staff").add("Min", words=PASSPHRASE, roles=["reception"])
    async with pages_of(desk, PASSPHRASE, "Min") as site:
        path = await site.find("Khin")
        assert f"{path}/pay" in await site.get(path)
        assert "Take a payment" in await site.get(f"{path}/pay")
        status, at, paper = await site.post(f"{path}/pay", amount="15", currency="CNY")
        assert (status, at, "Khin" in paper) == (200, "/cashier", True)
    await clinic.meet()
    bill = await doctor.cashier.bill_of(patient)
    assert (bill.left, [each.total for each in bill.receipts]) == (0, [1_500])
    assert (await doctor.cashier.unpaid()).bills == ()


async def test_a_death_that_two_laptops_notified_is_listed(clinic):
    for node in (clinic.desk, clinic.doctor):
        await node.certificates.died(clinic.patient, node.desk.days.this_day(), "Mu")
        clinic.ahead += 10 * MINUTE
    await clinic.meet()
    [row] = (await clinic.desk.visits.today()).clashes
    assert "Two papers" in row.text


@pytest.mark.parametrize("is_known", [True, False])
async def test_an_urgent_text_reaches_every_laptop(clinic, tmp_path, is_known):
    """Reception sees whom to call, and not the words. Whoever sorts it does so for all."""
    desk, doctor, number = clinic.desk, clinic.doctor, "09450003333"
    for name in ("Thida", "Lwin") if is_known else ():
        await desk.registration.receive(family=name, birth_date="1990", phones=[number])
    for each in ("inbox", "outbox", "sent", "error"):
        (tmp_path / "spool" / each).mkdir(parents=True)
    await desk.messages.modem(tmp_path / "spool")
    for at, text in enumerate(("my child has fits and cannot wake", "thank you")):
        file = tmp_path / "spool" / "inbox" / f"IN20000101_00000{at}_00_{number}_00.txt"
        file.write_text(
            "; This file format was designed for Gammu\n[SMSBackup000]\n"
            f"Text00 = {text.encode('utf-16-be').hex()}\nCoding = Unicode\n"
        )
        os.utime(file, (time.time() - 600,) * 2)
    await desk.service("staff").add("Min", words=PASSPHRASE, roles=["reception"])
    async with pages_of(desk, PASSPHRASE, "Min") as site:
        for page in (await site.get("/today"), await site.get("/messages")):
            assert (number in page, "Thida" in page, "fits" in page) == (True, is_known, False)
    await clinic.meet()
    async with pages_of(doctor, PASSPHRASE) as site:
        assert number in await site.get("/today")
        page = await site.get("/messages")
        assert ("cannot wake" in page, "thank you" in page) == (True, False)
        [message] = (await doctor.messages.unsorted()).messages
        await doctor.messages.sort(message.message.hex(), drop=True)
    await clinic.meet()
    async with pages_of(desk, PASSPHRASE, "Min") as site:
        assert "may be urgent" not in await site.get("/today")


async def test_a_call_about_a_hospitals_appointment_is_made_once(clinic, meet):
    desk, doctor = clinic.desk, clinic.doctor
    home = clinic.network.home("hospital", name="Town", place="shan/town")
    async with open_node(home, passphrase=PASSPHRASE, network=False) as town:
        await meet(town, desk, doctor)
        day = town.desk.days.this_day() + 2
        await town.appointments.offer(desk.key, "Eye clinic", day, at=(600,), weeks=1)
        await meet(town, desk, doctor)
    [free] = desk.appointments.free("eye").times
    await desk.appointments.book(clinic.patient, free.slot)
    await clinic.meet()
    assert len((await doctor.messages.due()).people) == 1
    await desk.messages.called(clinic.patient, "hospital")
    await clinic.meet()
    assert (await doctor.messages.due()).people == ()
