"""Several people work on one patient: at two desks, with forms open, or cut off from each other."""

import json
import re

import pytest
from served_pages import pages_of

from p2pmed.medical import (
    ClinicVisit,
    LabTest,
    Measurements,
    MedicationOrder,
    VisitDiagnosis,
    replace,
)
from p2pmed.medical.care.visits.field_pages import visit_fields
from p2pmed.medical.care.visits.merge_pages import merged_visit
from p2pmed.medical.clinic_time import today
from p2pmed.medical.record.person import Correction
from p2pmed.web.pages.edits import as_shown, merged_ticks

TABLETS = MedicationOrder(medicine="Loratadine 10 mg tablet", dose=1, times=1, days=10)


@pytest.fixture
async def two(opened_at, meet):
    """A clinic's two laptops, and their patient."""
    desk, doctor = [await opened_at(name, "clinic", "shan/mu") for name in ("Desk", "Doctor")]
    await meet(desk, doctor)
    await desk.consent.renew()
    made = await desk.registration.receive(
        family="Khin", given=["Su"], birth_date="1965-04-05", gender="male"
    )
    await meet(desk, doctor)
    return desk, doctor, made.patient


def hidden(page):
    return dict(re.findall(r'name="(was_shown|asked|corrects|after)" value="([^"]*)"', page))


async def test_a_patient_goes_from_desk_to_desk_in_one_visit(two, meet):
    desk, doctor, patient = two
    async with pages_of(desk) as site:
        form = f"{await site.find('Khin')}/arrive"
        *_, page = await site.post(form, reason="Cough", upper="137", lower="83", weight="575")
        assert "Check first" in page
        await site.post(form, weight="57.5", pulse="70", test="Malaria test: negative")
    await meet(desk, doctor)
    async with pages_of(doctor) as site:
        *_, page = await site.post(f"{await site.find('Khin')}/arrive", call="1", then="visit")
    shown = page.partition("At the check-in")[2].partition("</div>")[0]
    assert [each in shown for each in ("137", "57.5", "Malaria", "575")] == [True] * 3 + [False]
    await meet(desk, doctor)
    [waits] = (await desk.visits.today()).waiting
    assert (waits.text, bool(waits.taken_by)) == ("Cough", True)

    saved = await doctor.visits.record(patient, pulse="88", tests=["Malaria test: positive"])
    await meet(desk, doctor)
    stored = await desk.visits.read(saved.receipt.id)
    assert stored.visit.measurements == Measurements(
        systolic=137, diastolic=83, weight=57.5, pulse=88
    )
    assert ([each.result for each in stored.visit.tests], stored.others) == (["positive"], ())
    assert (await desk.visits.amend(saved.receipt.id, stored.visit)).removed == ()
    assert len((await desk.reports.register(str(today(desk))[:7])).lines) == 1
    assert [each.kind for each in (await desk.cashier.bill_of(patient)).lines].count("fee") == 1
    async with pages_of(desk) as site:
        path = await site.find("Khin")
        *_, page = await site.post(f"{path}/arrive", call="1", then="visit")
        assert "A visit is saved already" in page
    assert (await desk.visits.today()).waiting == ()


async def test_a_dangerous_number_at_the_door_puts_her_first(two):
    desk, _, patient = two
    await desk.visits.arrive(patient, oxygen="82", sure=True)
    assert [each.level for each in (await desk.visits.today()).waiting] == ["first"]


@pytest.mark.parametrize("presses", [["leave"], ["arrive"], ["arrive", "leave"]], ids="+".join)
async def test_no_change_of_its_check_in_undoes_a_visit(two, meet, presses):
    desk, doctor, patient = two
    await desk.visits.arrive(patient)
    await meet(desk, doctor)
    saved = await doctor.visits.save(patient, ClinicVisit(orders=(TABLETS,)))
    for press in presses:
        await getattr(desk.visits, press)(patient)
    await meet(desk, doctor)
    for node in (desk, doctor):
        assert TABLETS.medicine in [e.name for e in (await node.cashier.bill_of(patient)).lines]
        day, items = await node.visits.today(), await node.timelines.of(patient)
        assert (day.waiting, day.apart) == ((), ())
        [visit] = [each for each in items if each.kind == "Encounter" and not each.superseded]
        assert (visit.id, "conflict" in visit.marks) == (saved.receipt.id, False)
    await desk.visits.amend(saved.receipt.id, ClinicVisit(orders=(TABLETS,), note="Itches"))


async def test_her_details_change_only_where_they_were_edited(two):
    desk, _, patient = two
    async with pages_of(desk) as site:
        form = f"{await site.find('Khin')}/who"
        page = await site.get(form)
        typed = dict(re.findall(r'name="(name|born)" value="([^"]*)"', page)) | {"sex": "male"}
        await desk.patients.correct(
            patient, Correction(birth_date="1956-04-05"), reason="corrected"
        )
        await site.post(form, **typed, **hidden(page), phone="0922")
        typed["born"] = "1966-04-05"
        status, _, asked = await site.post(form, **typed, **hidden(page))
        assert (status, "1956-04-05" in asked, 'value="0922"' in asked) == (409, True, True)
        await site.post(form, **typed, **hidden(asked), phone="0922")
    assert json.loads(await desk.people.known(patient))["birthDate"] == "1966-04-05"


async def test_a_correction_keeps_a_colleagues_result_and_asks_about_her_note(two):
    desk, _, patient = two
    visit = ClinicVisit(note="First", measurements=Measurements(pulse=70, weight=57))
    record = (await desk.visits.save(patient, visit)).receipt.id
    theirs = ClinicVisit(
        note="Hers",
        measurements=Measurements(pulse=70, weight=58),
        tests=(LabTest("Malaria test", "negative"),),
        orders=(TABLETS,),
    )
    async with pages_of(desk) as site:
        form = f"{await site.find('Khin')}/visit/saved"
        page = await site.get(form)
        await desk.visits.amend(record, theirs)
        typed = visit_fields(visit) | {"note": "Mine", "pulse": "72"}
        status, _, page = await site.post(form, **typed, **hidden(page))
        assert (status, "Hers" in page) == (409, True)
        await site.post(form, **typed, **hidden(page))
    now = (await desk.visits.read(record)).visit
    assert (now.note, now.tests, len(now.orders)) == ("Mine", theirs.tests, 1)
    assert now.measurements == Measurements(pulse=72, weight=58)


@pytest.mark.parametrize(
    ("typed", "now", "expected", "asked"),
    [("AB", "AC", "ABC", ""), ("", "AC", "C", ""), ("B", "C", "B", "C"), ("B", "BC", "BC", "")],
)
def test_lists_merge_by_entry(typed, now, expected, asked):
    versions = (ClinicVisit(diagnoses=(*map(VisitDiagnosis, e),)) for e in ("A", typed, now))
    visit, clashes = merged_visit(*versions, lambda *_: None)
    assert "".join(each.name for each in visit.diagnoses) == expected
    assert "".join(name for name, _ in clashes) == asked


def test_two_doses_of_one_medicine_clash():
    versions = [ClinicVisit(orders=(replace(TABLETS, times=times),)) for times in (1, 3, 2)]
    visit, [(name, theirs)] = merged_visit(*versions, lambda *_: None)
    assert (visit, name, "twice" in theirs) == (versions[1], TABLETS.medicine, True)


def test_a_tick_that_a_colleague_cleared_stays_cleared():
    assert merged_ticks(as_shown(dict.fromkeys("abc")), "abd", "bce") == {*"bde"}
    assert merged_ticks("", "abd", "bce") == {*"abd"}


@pytest.mark.parametrize(
    ("first", "is_apart", "is_clash"),
    [("Warfarin 5 mg", True, True), ("Warfarin 5 mg", False, False), ("Zinc 20 mg", True, False)],
)
async def test_medicines_that_were_given_apart_are_checked(two, meet, first, is_apart, is_clash):
    desk, doctor, patient = two
    await desk.medicines.adopt()
    await meet(desk, doctor)
    for node, name in ((desk, first), (doctor, "Ibuprofen 200 mg")):
        visit = ClinicVisit(orders=(replace(TABLETS, medicine=name),))
        await node.visits.save(patient, visit, happened=True)
        if node is doctor or not is_apart:
            await meet(desk, doctor)
    clashes = (await doctor.visits.today()).clashes
    assert len(clashes) == is_clash
    for each in clashes:
        await desk.visits.seen(each.record)
        await meet(desk, doctor)
    assert (await doctor.visits.today()).clashes == ()


@pytest.mark.parametrize("answer", ["other", "seen"])
async def test_a_patient_whom_both_registered_is_asked_about_once(two, meet, answer):
    desk, doctor, _ = two
    for node in (desk, doctor):
        made = await node.registration.receive(
            family="Hom", given=["Nang"], birth_date="1971-02-03"
        )
    await meet(desk, doctor)
    async with pages_of(doctor) as site:
        page = (await site.get("/today")).partition('id="clashes"')[2].partition("</section>")[0]
        assert page.count("registered twice") == 1
        await site.post("/today", **dict(re.findall(rf'name="(who|{answer})" value="(\w+)"', page)))
    await meet(desk, doctor)
    assert [(await each.visits.today()).clashes for each in (desk, doctor)] == [(), ()]
    assert len(desk.linking.person(made.patient)) == 1 + (answer == "other")


async def test_a_report_names_a_laptop_that_is_not_heard_from(two, monkeypatch):
    desk, month = two[0], str(today(two[0]))[:7]
    assert (await desk.reports.show(month)).absent == ()
    monkeypatch.setattr("p2pmed.node.core.partial.device_news.RENEW_MS", -1)
    assert (await desk.reports.show(month)).absent == ("Doctor",)
