"""Several people work on one patient: at two desks, with forms open, or cut off from each other."""

import calendar
import json
import re
from datetime import timedelta
from functools import partial

import pytest
from served_pages import pages_of

from p2pmed.aio.clock import SystemClock
from p2pmed.app.web.pages.edits import as_shown, merged_ticks
from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.answers import plain
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.medical import (
    AllergyIntolerance,
    ClinicVisit,
    LabTest,
    Measurements,
    MedicationOrder,
    PrescriptionTerms,
    VisitDiagnosis,
    replace,
)
from p2pmed.medical.care.visits.argument_types import Ended
from p2pmed.medical.care.visits.field_pages import visit_fields
from p2pmed.medical.care.visits.merge_pages import merged_visit
from p2pmed.medical.care.visits.orders import shared_orders, unsigned_orders
from p2pmed.medical.clinic_time import clinic_today, local_time
from p2pmed.medical.record.access.shared_rows import send_rows
from p2pmed.medical.record.person import Correction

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
        assert ("Check first" in page, "The patient is checked in" in page) == (True, True)
        await site.post(form, weight="57.5", pulse="70", test="Malaria test: negative")
    await meet(desk, doctor)
    async with pages_of(doctor) as site:
        *_, page = await site.post(f"{await site.find('Khin')}/arrive", call="1", then="visit")
    shown = page.partition("Recorded at check-in")[2].partition("</div>")[0]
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
    assert [each.result for each in stored.visit.tests] == ["negative", "positive"]
    assert ["70" in each.text for each in stored.others] == [True]
    assert (await desk.visits.amend(saved.receipt.id, stored.visit)).removed == ()
    assert len((await desk.reports.register(str(clinic_today(desk))[:7])).lines) == 1
    assert [each.kind for each in (await desk.cashier.bill_of(patient)).lines].count("fee") == 1
    async with pages_of(desk) as site:
        path = await site.find("Khin")
        *_, page = await site.post(f"{path}/arrive", call="1", then="visit")
        assert "A visit is saved already" in page
    assert (await desk.visits.today()).waiting == ()


async def test_a_check_in_replaces_nothing_that_it_did_not_show(two):
    desk, _, patient = two
    async with pages_of(desk) as site:
        form = f"{await site.find('Khin')}/arrive"
        page = await site.get(form)
        theirs = {"temperature": "38.4", "tests": ["Malaria test: positive"]}
        await desk.visits.arrive(patient, reasons=["Cough"], **theirs)
        typed = {"temperature": "36.6", "test": "Malaria test: negative"}
        *_, page = await site.post(form, **hidden(page), **typed, weight="57", reason="Pain")
        assert (
            "Cough"
            in page.partition("typing, a colleague changed")[2].partition("Enter the correct")[0]
        )
        assert 'value="36.6"' not in page  # it is saved, and would be saved again
        saved = await desk.visits.record(patient, diagnoses=["Cough"])
        *_, page = await site.post(form, **hidden(page), height="160")
        assert ("saved already" in page, 'value="160"' in page) == (True, True)
    assert (await desk.visits.today()).waiting == ()
    stored = await desk.visits.read(saved.receipt.id)
    assert [each.result for each in stored.visit.tests] == ["positive", "negative"]
    assert stored.visit.measurements == Measurements(temperature=36.6, weight=57)
    assert ["38.4" in each.text for each in stored.others] == [True]
    with pytest.raises(Invalid, match="saved already"):
        await desk.visits.leave(patient)


async def takers(node):
    return [each.taken_by for each in (await node.visits.today()).waiting]


@pytest.mark.parametrize(
    ("added", "taker"),
    [
        ({"tests": ["Malaria test: negative"]}, "Doctor"),
        ({"pulse": "70"}, "Doctor"),
        ({"signs": ["Confused"]}, "Doctor"),
        ({"reasons": ["Fever"]}, "Doctor"),
        ({"pulse": "70", "taken": True}, "Desk"),
        ({"reasons": ["Cough"]}, ""),
        ({}, ""),
    ],
)
async def test_adding_to_a_check_in_leaves_her_with_who_called_her_in(two, meet, added, taker):
    desk, doctor, patient = two
    await doctor.visits.arrive(patient, reasons=["Cough"], taken=True)
    await meet(desk, doctor)
    await desk.visits.arrive(patient, **added)
    await meet(desk, doctor)
    assert [await takers(each) for each in (desk, doctor)] == [[taker]] * 2


async def test_calling_in_takes_nobody_from_a_colleague_and_makes_no_debt(two, meet):
    desk, doctor, patient = two
    await doctor.visits.arrive(patient, taken=True)
    await meet(desk, doctor)
    with pytest.raises(NotFound):
        await doctor.cashier.bill_of(patient)
    async with pages_of(desk) as site:
        form = f"{await site.find('Khin')}/arrive"
        *_, page = await site.post(form, call="1", then="visit")
        assert ("Called in from the queue by Doctor" in page, await takers(desk)) == (
            True,
            ["Doctor"],
        )
        await site.post(form, then="visit")
        assert await takers(desk) == ["Desk"]
    await desk.visits.record(patient, diagnoses=["Cough"])
    assert [each.kind for each in (await desk.cashier.bill_of(patient)).lines] == ["fee"]


async def test_only_its_own_button_puts_her_back_in_the_queue(two, meet):
    desk, doctor, patient = two
    async with pages_of(desk) as site:
        page = await site.get(form := f"{await site.find('Khin')}/arrive")
        assert "Back to the queue" not in page
        await doctor.visits.arrive(patient, temperature="37.0", taken=True)
        await meet(desk, doctor)
        for typed in ({}, {"temperature": "37.6"}, {"pulse": "70"}):
            await site.post(form, **hidden(page), **typed)
            assert await takers(desk) == ["Doctor"]
        assert "Back to the queue" in await site.get(form)
        await site.post(form, back="1")
        assert await takers(desk) == [""]
        await desk.visits.record(patient, diagnoses=["Cough"])
        await site.post(form, back="1")
        assert await takers(desk) == []


@pytest.mark.parametrize(("role", "is_asked"), [("reception", False), ("nurse", True)])
async def test_only_who_may_answer_a_danger_sign_is_asked_what_was_done(two, role, is_asked):
    desk, _, patient = two
    await desk.visits.arrive(patient, signs=["Has a fit now"])
    await desk.service("staff").add("Tun", words=WORDS, roles=[role])
    async with pages_of(desk, WORDS, "Tun") as site:
        page = await site.get("/today")
    assert ("See first" in page, "Sent to hospital" in page) == (True, is_asked)


async def test_the_staff_page_says_which_role_a_cashier_needs(two):
    await two[0].service("staff").add("Hla", words=WORDS, roles=EVERY_ROLE)
    async with pages_of(two[0], WORDS, "Hla") as site:
        assert "takes payments" in await site.get("/staff")


async def test_only_a_colleagues_result_is_under_new_results(two, meet):
    desk, doctor, patient = two
    record = (await doctor.visits.record(patient, tests=["Malaria test"])).receipt.id
    tests = LabTest("Hb", "12"), LabTest("Malaria test", "positive")
    for node, count in ((doctor, 0), (desk, 1)):
        stored = await node.visits.read(record)
        done = await node.visits.amend(
            stored.record, replace(stored.visit, tests=tests[: count + 1])
        )
        await meet(desk, doctor)
        assert (len(results := (await doctor.visits.today()).results), done.to_do) == (count, ())
    assert "positive" in results[0].text
    async with pages_of(desk) as site:
        page = await site.get(await site.find("Khin"))
    visit = page.partition('<li class="seen"')[2].partition("</li>")[0]
    assert re.findall("<bdi>(Desk|Doctor)<", visit)[-2:] == ["Desk", "Doctor"]
    record = done.receipt.id
    assert not (await doctor.visits.amend(record, (await doctor.visits.read(record)).visit)).removed


async def test_the_check_ins_numbers_are_judged_with_what_the_visit_finds(opened_at):
    node = await opened_at("Desk", "clinic", "shan/mu")

    async def checked_in(**found):
        who = await node.registration.receive(family="Nu", birth_date="1999", gender="female")
        await node.visits.arrive(who.patient, **found)
        return who.patient

    for upper, told, level, is_asked in (
        ("190", {"signs": ["Strong headache"]}, "first", False),
        ("190", {"reasons": ["Chest pain"]}, "first", False),
        ("190", {"reasons": ["Cough"]}, None, False),
        ("165", {"pregnant": True}, "first", True),
        ("145", {"pregnant": True, "signs": ["Protein 2+ in the urine"]}, None, True),
    ):
        saved = await node.visits.record(await checked_in(upper=upper, lower="85"), **told)
        assert (saved.danger.level, bool(saved.danger.again)) == (level, is_asked)
    answered = await checked_in(oxygen="82", sure=True)
    await node.visits.settle(answered, Ended.TREATED)
    assert (await node.visits.record(answered, reasons=["Cough"])).danger.level is None


async def test_a_pregnancy_that_is_ticked_while_she_is_with_the_doctor_counts(opened_at):
    node = await opened_at("Desk", "clinic", "shan/mu")
    who = await node.registration.receive(family="Nu", birth_date="1999", gender="female")
    await node.visits.arrive(who.patient, upper="165", lower="100", taken=True)
    async with pages_of(node) as site:
        await site.post(f"{await site.find('Nu')}/arrive", pregnant="1")
    [waits] = (await node.visits.today()).waiting
    assert (waits.level, bool(waits.taken_by)) == ("first", True)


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
        await desk.patients._correct(
            patient, Correction(birth_date="1956-04-05"), reason="corrected"
        )
        await site.post(form, **typed, **hidden(page), phone="0922")
        typed["born"] = "1966-04-05"
        status, _, asked = await site.post(form, **typed, **hidden(page))
        assert (status, "1956-04-05" in asked, 'value="0922"' in asked) == (409, True, True)
        await site.post(form, **typed, **hidden(asked), phone="0922")
    assert json.loads(await desk.people.known(patient))["birthDate"] == "1966-04-05"


WORDS = "seven plain words open this page"


async def test_two_drafts_of_one_patient_do_not_overwrite_each_other(two):
    desk = two[0]
    for name in ("Hla", "Tun"):
        await desk.service("staff").add(name, words=WORDS, roles=EVERY_ROLE)
    async with pages_of(desk, WORDS, "Hla") as site:

        async def form_of(name):
            await site.post("/signin", person=name, words=WORDS, to="/find")
            return f"{await site.find('Khin')}/visit"

        for name in ("Hla", "Tun"):
            headers = {"Origin": site.origin, "P2pmed-Draft": "Visit"}
            await site.client.post(
                await form_of(name), data={"note": f"by {name}"}, headers=headers
            )
        for name in ("Hla", "Tun"):
            assert f">by {name}</textarea>" in await site.get(await form_of(name))


async def test_open_settings_undo_nothing_that_a_colleague_saved(two):
    staff = two[0].service("staff")
    await staff.add("Hla", words=WORDS, roles=EVERY_ROLE)
    await staff.add("Tun", words=WORDS, roles=["nurse", "prescriber"])
    async with pages_of(two[0], WORDS, "Hla") as site:
        form = (await site.get("/staff")).partition('value="Tun"')[2].partition("</form>")[0]
        for more in ({}, {"prescriber": "1", "reception": "1"}):
            await site.post("/staff", **hidden(form), name="Tun", act="role", nurse="1", **more)
        [tun] = (each for each in staff.list().staff if each["name"] == "Tun")
        assert {*tun["roles"]} == {"nurse", "reception"}

        def ticked(page):
            return re.findall(r'name="(\w+)"[^>]* checked', page)

        before = ticked(page := await site.get("/functions"))
        for ticks in (before[1:], before[:-1]):
            await site.post("/functions", **hidden(page), **dict.fromkeys(ticks, "1"))
        assert ticked(await site.get("/functions")) == before[1:-1]


async def test_an_open_consent_form_does_not_renew_what_she_has_withdrawn(two):
    desk, number = two[0], "13800138000"
    made = await desk.registration.receive(family="Zhao", birth_date="1980", phones=[number])
    await desk.messages.agree(made.patient, "en")
    async with pages_of(desk) as site:
        page = await site.get(form := f"{await site.find('Zhao')}/messages")
        await desk.messages.stop(made.patient)
        status, *_ = await site.post(form, **hidden(page), number=number, tongue="zh")
    assert (status, (await desk.messages.show(made.patient)).number) == (409, "")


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


async def clashes_after_meeting(meet, *nodes):
    await meet(*nodes)
    for each in nodes:
        await send_rows(each)
    await meet(*nodes)
    return [len((await each.visits.today()).clashes) for each in nodes]


@pytest.mark.parametrize("how", ["prescribed", "linked", "over"])
async def test_an_allergy_clashes_however_the_medicine_came(two, meet, monkeypatch, how):
    desk, doctor, patient = two
    await desk.patients.add(AllergyIntolerance(patient=patient, substance="Amoxicillin"))
    twin = (await doctor.registration.receive(family="Okafor", birth_date="1971")).patient
    give = doctor.prescriptions.issue if how == "prescribed" else doctor.medicines.give
    await give(twin if how == "linked" else patient, "Amoxicillin 500 mg", "1", times=3, days=3)
    if how == "linked":
        assert await clashes_after_meeting(meet, desk, doctor) == [0, 0]
        await desk.linking.link(twin, patient, reason="same-person")
    if how == "over":
        real = SystemClock.wall_ms
        monkeypatch.setattr(SystemClock, "wall_ms", lambda clock: real(clock) + 10 * 86_400_000)
    assert await clashes_after_meeting(meet, desk, doctor) == [1, 1]
    async with pages_of(desk) as site:
        page = (await site.get("/today")).partition('id="clashes"')[2].partition("</section>")[0]
        await site.post("/today", **dict(re.findall(r'name="(who|seen)" value="(\w+)"', page)))
    assert await clashes_after_meeting(meet, desk, doctor) == [0, 0]


@pytest.mark.parametrize(("illness", "is_named"), [("Cough", True), ("HIV infection", False)])
async def test_one_row_names_all_open_medicines_that_clash(two, meet, illness, is_named):
    (desk, doctor, patient), names = two, ("Amoxicillin", "Ibuprofen")
    for each in names:
        await desk.patients.add(AllergyIntolerance(patient=patient, substance=each))
    orders = tuple(replace(TABLETS, medicine=f"{each} 250 mg tablet") for each in names)
    await doctor.visits.save(patient, ClinicVisit(diagnoses=(illness,), orders=orders))
    await meet(desk, doctor)
    [row] = (await doctor.visits.today()).clashes
    assert [each in row.text for each in names] == [is_named] * 2


async def test_an_unanswered_medicine_is_listed_without_its_writers_word(two, meet, monkeypatch):
    """As when a drive has come from the outreach laptop, and has not gone back."""
    (desk, doctor, patient), real = two, SystemClock.wall_ms
    monkeypatch.setattr("p2pmed.medical.record.access.concurrent_writes.share_row", lambda *_: None)
    await desk.patients.add(AllergyIntolerance(patient=patient, substance="Amoxicillin"))
    await doctor.medicines.give(patient, "Amoxicillin 500 mg", "1", times=3, days=3)
    monkeypatch.setattr(SystemClock, "wall_ms", lambda clock: real(clock) + 3_600_000)
    assert await clashes_after_meeting(meet, desk, doctor) == [1, 1]


async def test_a_report_names_a_laptop_that_is_not_heard_from(two, monkeypatch):
    desk, month = two[0], str(clinic_today(two[0]))[:7]
    assert (await desk.reports.show(month)).absent == ()
    monkeypatch.setattr("p2pmed.replica.county_sync.device_news.RENEW_MS", -1)
    assert (await desk.reports.show(month)).absent == ("Doctor",)


async def test_a_laptop_that_left_before_the_month_ended_is_named_at_once(two, meet, monkeypatch):
    desk, doctor, _ = two
    day, days, real = clinic_today(desk), desk.desk.days, SystemClock.wall_ms
    left = calendar.monthrange(day.year, day.month)[1] - day.day
    ahead = days.begins_ms(days.this_day() + left + 1) - desk.desk.now_ms() - 600_000
    monkeypatch.setattr(SystemClock, "wall_ms", lambda clock: real(clock) + ahead)
    for expected in (("Doctor",), ()):
        await doctor.registration.receive(family=f"Tun {len(expected)}", birth_date="1971")
        await meet(desk, doctor)
        assert (await desk.reports.show(str(day)[:7])).absent == ()
        ahead += 1_200_000
        assert (await desk.reports.show(str(day)[:7])).absent == expected


@pytest.mark.parametrize(("first", "count"), [("Warfarin 5 mg", 1), ("Zinc 20 mg", 0)])
async def test_prescriptions_outside_any_visit_are_compared(two, meet, first, count):
    desk, doctor, patient = two
    await desk.medicines.adopt()
    await meet(desk, doctor)
    for node, name in ((desk, first), (doctor, "Ibuprofen 200 mg")):
        await node.prescriptions.issue(patient, f"{name} tablet", "1", times=1, days=5)
    assert await clashes_after_meeting(meet, desk, doctor) == [count] * 2


@pytest.mark.parametrize("press", ["sign", "drop"])
async def test_an_unsigned_prescription_is_the_whole_clinics(two, meet, press):
    desk, doctor, patient = two
    order = replace(TABLETS, at_pharmacy=True)
    zinc = replace(order, medicine="Zinc 20 mg tablet")
    record = (await desk.visits.save(patient, ClinicVisit(orders=(order, zinc)))).receipt.id
    await meet(desk, doctor)
    assert await unsigned_orders.patients_waiting(doctor) == [patient]
    first, second = (await doctor.visits.read(record)).visit.orders
    done = await doctor.visits.amend(record, ClinicVisit(orders=(first, replace(second, days=4))))
    assert "Check whether" not in str(done.to_do)
    await meet(desk, doctor)
    assert [each.days for each in (await desk.visits.read(record)).visit.orders] == [10, 4]
    names = "\n".join(each.medicine for each in unsigned_orders.kept(doctor, patient)[0])
    async with pages_of(doctor) as site:
        await site.post(f"{await site.find('Khin')}/visit/slip", act=press, orders=names)
    await meet(desk, doctor)
    for node in (desk, doctor):
        for key, _ in [*shared_orders.POSITIONS.rows(node.desk.disk)]:  # all is read again
            shared_orders.POSITIONS.put(node.desk.disk, key, None)
        assert await unsigned_orders.patients_waiting(node) == []
        assert await shared_orders.patients_with_orders(node) == []
        assert len(node.prescriptions.unfinished().prescriptions) == (2 if press == "sign" else 0)


async def test_any_laptop_books_the_clinics_slots(two, opened_at, meet):
    desk, doctor, patient = two
    await meet(desk, doctor, hospital := await opened_at("Hospital", "hospital", "shan/county"))
    day = desk.desk.days.this_day() + 3
    await hospital.appointments.offer(desk.key, "Eye clinic", day, at=[540, 570], weeks=1)
    await meet(desk, doctor, hospital)
    first, second = doctor.appointments.free().times
    assert hospital.appointments.free().times == ()
    await doctor.appointments.book(patient, first.slot)
    await meet(desk, doctor, hospital)
    assert desk.appointments.free().times == (second,)
    for node in (desk, doctor):  # apart
        await node.appointments.book(patient, second.slot)
    await meet(desk, doctor, hospital)
    for found in (desk.appointments.booked(), hospital.appointments.day(day)):
        assert [each.standby for each in found.visits] == [True, False, False]


async def test_the_history_says_which_details_were_corrected(two):
    desk, _, patient = two
    for each in (Correction(phone="0922"), Correction(birth_date="1956-04-05")):
        await desk.patients._correct(patient, each, reason="corrected")
    async with pages_of(desk) as site:
        page = await site.get(await site.find("Khin"))
    assert re.findall(r'<(del|ins)>.*?"value">(.*?)<', page) == [
        ("del", "Born: 1965-04-05"),
        ("ins", "Born: 1956-04-05; Telephone: 0922"),
    ]


@pytest.mark.parametrize("is_own", [True, False])
async def test_a_separate_prescription_outlasts_a_correction(two, meet, is_own):
    """It goes with the visit only if the visit's writer issued it."""
    desk, doctor, patient = two
    record = (await desk.visits.save(patient, ClinicVisit(complaints="Cough"))).receipt.id
    await meet(desk, doctor)
    await (desk if is_own else doctor).prescriptions.issue(patient, TABLETS.medicine, "1", days=5)
    await meet(desk, doctor)
    done = await desk.visits.amend(record, ClinicVisit(complaints="Cough", note="Rest"))
    assert (done.removed, ["Loratadine" in each for each in done.to_do]) == ((), [True])
    undone = await desk.visits.withdraw(done.receipt.id, reason="wrong-patient")
    taken = (await desk.charts.read(patient)).medicines.items
    assert len(taken) == len(undone.stays) == (0 if is_own else 1)


@pytest.mark.parametrize(("later", "is_here"), [(TABLETS.medicine, True), ("Zinc 20 mg", False)])
async def test_a_correction_takes_away_only_what_its_read_showed(two, meet, later, is_here):
    desk, doctor, patient = two
    record = (await desk.visits.save(patient, ClinicVisit(complaints="Cough"))).receipt.id
    first = await desk.prescriptions.issue(patient, TABLETS.medicine, "1", days=5)
    afresh = await desk.visits.amend(record, ClinicVisit(complaints="Cough"))
    assert (afresh.removed, ["Loratadine" in each for each in afresh.to_do]) == ((), [True])
    stored = await desk.visits.read(afresh.receipt.id)
    await meet(desk, doctor)
    issue = (desk if is_here else doctor).prescriptions.issue
    await issue(patient, later, "1", days=7, because="longer")
    await meet(desk, doctor)
    done = await desk.visits.amend(stored.record, {**plain(stored.visit), "orders": []})
    assert [each.record for each in done.removed] == [first.receipt.id]
    assert any("not changed" in each and later.split()[0] in each for each in done.to_do)
    assert len((await desk.charts.read(patient)).medicines.items) == 1
    assert stored.visit == replace(stored.visit, shown=None) != replace(stored.visit, note="More")


async def test_a_form_drops_the_prescription_that_it_showed_and_names_a_later_one(two):
    desk, _, patient = two
    record = (await desk.visits.save(patient, visit := ClinicVisit(note="Rest"))).receipt.id
    await desk.prescriptions.issue(patient, TABLETS.medicine, "1", days=5)
    async with pages_of(desk) as site:
        page = await site.get(form := f"{await site.find('Khin')}/visit/saved")
        await desk.prescriptions.issue(patient, "Zinc 20 mg tablet", "1", days=7)
        *_, sheet = await site.post(form, **hidden(page), **visit_fields(visit))
        assert re.search("This was not changed.*Zinc", sheet)
    assert [each.days for each in (await desk.visits.read(record)).visit.orders] == [7]


async def test_a_colleagues_supplies_count_in_orders_and_joins(two, meet):
    (desk, doctor, patient), zinc = two, "Zinc 20 mg tablet"
    await desk.medicines.adopt()
    await desk.medicines.add("Zincora 20 mg tablet", ingredients=("zinc",))
    await desk.stock.receive("Zincora 20 mg tablet", "100")
    await meet(desk, doctor)
    await doctor.medicines.give(patient, "Zincora 20 mg tablet", quantity=10, happened=True)
    name = "Enalapril 5 mg tablet"
    issued = await doctor.prescriptions.issue(patient, name, "1", days=9, pharmacy="shan/mu")
    give = partial(doctor.prescriptions.give, short=True)
    for step, missed in ((give, [name]), (doctor.prescriptions.undo, [])):
        await step(issued.number)
        await meet(desk, doctor)
        assert [each.name for each in desk.drugs.order().products if each.not_deducted] == missed
    await desk.stock.join("Zincora", zinc)
    await doctor.medicines.book()
    await meet(desk, doctor)
    assert [(each.item, each.quantity) for each in desk.stock.show().lying] == [(zinc, 90)]


@pytest.mark.parametrize("is_apart", [True, False])
async def test_a_sheet_directs_nothing_against_an_allergy_that_came_late(two, meet, is_apart):
    """What was given knowingly is still directed. A stop ends the clash."""
    (desk, doctor, patient), name = two, "Amoxicillin 250 mg tablet"
    earlier = local_time(desk.desk.now_ms() - 86_400_000)[:10]
    allergy = {"resourceType": "AllergyIntolerance", "code": {"text": "Amoxicillin"}}
    allergy |= {"recordedDate": earlier, "patient": {"reference": f"Patient/{patient.hex()}"}}
    await desk.patients.add(json.dumps(allergy).encode(), patient=patient)
    if not is_apart:
        await meet(desk, doctor)
    visit = ClinicVisit(orders=(replace(TABLETS, medicine=name),))
    await doctor.visits.save(patient, visit, happened=True)
    assert await clashes_after_meeting(meet, desk, doctor) == [is_apart] * 2
    async with pages_of(desk) as site:
        page = await site.get(f"{await site.find('Khin')}/visit/slip")
    assert ("Stop taking" in page) == is_apart
    await doctor.visits.save(patient, ClinicVisit(stopped=(name,)))
    assert await clashes_after_meeting(meet, desk, doctor) == [0, 0]


async def test_who_is_sent_to_hospital_leaves_the_queue_and_was_seen(two):
    desk, _, patient = two
    await desk.visits.arrive(patient, reasons=["Blood pressure"], oxygen="82", sure=True)
    async with pages_of(desk) as site:
        page = await site.get("/today")
        assert "<bdi>Blood pressure" in page
        await site.post("/today", who=re.search(r'name="who" value="(\w+)"', page)[1], done="sent")
        sheet = await site.get(f"{await site.find('Khin')}/visit/slip")
        assert "82" in sheet.partition("Sent to hospital:")[2].partition("/refer?for=")[0]
        assert (await desk.visits.today()).waiting == ()
        assert len((await desk.reports.register(str(clinic_today(desk))[:7])).lines) == 1
        twin = (await desk.registration.receive(family="Okafor", birth_date="1965")).patient
        path = await site.find("Okafor")
        await desk.linking.link(twin, patient, reason="same-person")
        assert "A visit is saved already" in await site.get(f"{path}/visit")


async def test_a_program_is_warned_of_an_order_and_signs_another(two, meet):
    desk, doctor, patient = two
    await desk.medicines.adopt()
    await desk.patients.add(AllergyIntolerance(patient=patient, substance="Penicillin"))
    await desk.visits.arrive(patient, reasons=["Fever"])
    names = "Zinc 20 mg tablet", "Amoxicillin 250 mg tablet"
    orders = tuple(replace(TABLETS, medicine=each, at_pharmacy=True) for each in names)
    visit = ClinicVisit(diagnoses=("Common cold",), orders=orders)
    saved = await desk.visits.save(
        patient, replace(visit, next_visit=clinic_today(desk) + timedelta(7))
    )
    assert {each.split()[0] for each in saved.to_do} == {"Sign", "Amoxicillin"}
    with pytest.raises(NotFound, match="has not reached this computer yet"):
        await doctor.visits.read(saved.receipt.id)
    await meet(desk, doctor)
    stored = await doctor.visits.read(saved.receipt.id)
    assert not (
        await doctor.visits.amend(stored.record, replace(stored.visit, note="Rest"))
    ).removed
    zinc, barred = await doctor.visits.to_sign()
    assert (await doctor.visits.sign(zinc)).medicine == names[0]
    for waiting, why in ((zinc, "in the meantime"), (barred, "(?i)allerg")):
        with pytest.raises((Conflict, NotFound), match=why):
            await doctor.visits.sign(waiting)
    assert await doctor.visits.to_sign(patient) == [barred]


async def test_a_moved_visit_completes_the_right_patients_check_in(two, meet):
    desk, doctor, wrong = two
    right = (await desk.registration.receive(family="Eva", birth_date="1980-01-02")).patient
    await desk.patients.add(AllergyIntolerance(patient=wrong, substance="penicillin"))
    await desk.visits.arrive(right)
    await meet(desk, doctor)
    saved = await doctor.visits.save(wrong, ClinicVisit(complaints=("Cough",)))
    assert not (await doctor.visits.move(saved.receipt.id, right)).stays
    items = await doctor.patients.timeline(right)
    [visit] = (json.loads(e.resource) for e in items if e.kind == "Encounter" and not e.superseded)
    assert (visit["status"], {*visit["period"]}) == ("finished", {"start", "end"})


async def test_pages_say_why_a_reason_or_an_amount_is_missing(two):
    desk, _, patient = two
    await desk.visits.arrive(patient, reasons=["Trouble at home"])
    await desk.stock.item("gloves", "Gloves")
    await desk.stock.receive("gloves", "1")
    async with pages_of(desk) as site:
        assert "others may see this screen" in await site.get("/today")
        assert re.search("handed out by .?Doctor", await site.get("/stock"))


@pytest.mark.parametrize(
    ("steps", "attendances"),
    [
        ("sent", ["new"]),
        ("sent letter", ["new"]),
        ("sent night letter", ["new"]),
        ("sign letter night settle", ["new"]),
        ("sent night night letter", ["new", ""]),
        ("letter", [""]),
        ("treated", []),
    ],
)
async def test_a_transfer_counts_once(two, opened_at, meet, monkeypatch, steps, attendances):
    (desk, _, patient), real, days, months = two, SystemClock.wall_ms, 0, {}
    await meet(desk, await opened_at("Hospital", "hospital", "shan/county"))
    monkeypatch.setattr(SystemClock, "wall_ms", lambda clock: real(clock) + days * 86_400_000)
    for step in steps.split():
        if step == "night":
            days += 1
        elif step == "letter":
            await desk.referrals.send(patient, "shan/county", reason="Fits")
        elif step == "settle":
            await desk.visits.settle(patient, Ended.SENT)
        else:
            done = None if step == "sign" else Ended(step)
            visit = ClinicVisit(danger_signs=("Has a fit now",), danger_handled=done)
            await desk.visits.save(patient, visit)
        months[str(clinic_today(desk))[:7]] = None
    lines = [line for each in months for line in (await desk.reports.register(each)).lines]
    rows = [row for each in months for row in (await desk.reports.show(each)).rows]
    assert [each.attendance for each in lines if each.referred] == [*filter(None, attendances)]
    assert sum(each.total for each in rows if each.label == "Referred") == len(attendances)


async def test_pages_follow_prescriptions_that_are_filled_or_stopped(two):
    (desk, _, patient), names = two, (TABLETS.medicine, "Zinc 20 mg tablet")
    terms = PrescriptionTerms(pharmacy="shan/mu")
    orders = (replace(TABLETS, medicine=e, days=21, at_pharmacy=True, terms=terms) for e in names)
    saved = await desk.visits.save(patient, ClinicVisit(complaints=("Fever",), orders=(*orders,)))
    filled, stopped = [await desk.visits.sign(each) for each in await desk.visits.to_sign()]
    for count in (10, 11):
        await desk.prescriptions.give(filled.number, count)
    await desk.prescriptions.cancel(stopped.number, "medicine-stopped")
    async with pages_of(desk) as site:
        page = await site.get(path := await site.find("Khin"))
        line = re.search(r"(?s)Current medicines.*?Loratadine(.*?)handed out", page)[1]
        assert re.findall(r"(\d+)\stablets", line) == ["21"]
        *_, page = await site.post("/dispense", code=stopped.number, act="give")
        assert page.count("Do not give it") == 1
        for is_taken in (True, False):
            sheet = await site.get(f"{path}/visit/slip")
            assert ("Reason" in sheet, "Diagnosis" in sheet) == (True, False)
            table = sheet.partition("On prescription")[2].partition("</table>")[0]
            assert re.search(r"Handed out on \d+ \w+ \d+ at \w.*?\d\stablets", table)
            rows = dict(re.findall(r"<bdi>(Loratadine|Zinc)(.*?)</tr>", table))
            assert ("once a day" in rows["Loratadine"]) == is_taken
            assert "Stop taking" in rows["Zinc"]
            if is_taken:
                stop = ClinicVisit(stopped=names[:1])
                await desk.visits.save(patient, stop, follows=saved.receipt.id)


@pytest.mark.parametrize(
    ("later", "directions"),
    [
        (ClinicVisit(stopped=(TABLETS.medicine,)), "Stop taking"),
        (
            ClinicVisit(orders=(replace(TABLETS, dose=0.5, replaces=TABLETS.medicine),)),
            "Changed since",
        ),
        (ClinicVisit(complaints=("Cough",)), "once a day"),
    ],
    ids=["stopped", "changed", "unchanged"],
)
async def test_a_filled_prescription_ends_with_its_supply(two, monkeypatch, later, directions):
    (desk, _, patient), real = two, SystemClock.wall_ms
    order = replace(TABLETS, at_pharmacy=True, terms=PrescriptionTerms(pharmacy="shan/mu"))
    await desk.visits.save(patient, ClinicVisit(complaints=("Fever",), orders=(order,)))
    signed = await desk.visits.sign(*await desk.visits.to_sign())
    await desk.prescriptions.give(signed.number, 10)
    monkeypatch.setattr(SystemClock, "wall_ms", lambda clock: real(clock) + 2 * 86_400_000)
    await desk.visits.save(patient, later)
    async with pages_of(desk) as site:
        page = await site.get(path := await site.find("Khin"))
        sheet = await site.get(f"{path}/visit/slip?of=" + re.findall(r"\?of=([\w-]+)", page)[-1])
        assert (
            directions
            in re.split("From a pharmacy|On prescription", sheet)[1].partition("</table>")[0]
        )


async def test_a_linked_registrations_telephone_is_shown(two):
    (desk, _, patient), number = two, "0922333444"
    twin = await desk.registration.receive(family="Okafor", birth_date="1965", phones=[number])
    await desk.visits.arrive(patient)
    async with pages_of(desk) as site:
        path = await site.find("Khin")
        await desk.linking.link(twin.patient, patient, reason="same-person")
        assert [each.phone for each in (await desk.visits.today()).waiting] == [number]
        assert number in await site.get(f"{path}/who")
        await desk.visits.leave(patient)
        page = await site.get(path)
    assert f"tel:{number}" in page
    assert ("left without being seen" in page, "cancelled" in page) == (True, False)


async def test_a_pharmacist_sees_at_once_what_a_colleague_did_not_deduct(two, meet):
    desk, doctor, patient = two
    await desk.medicines.adopt()
    await desk.stock.receive(TABLETS.medicine, "100")
    await desk.service("staff").add("Tun", words=WORDS, roles=["pharmacist"])
    await meet(desk, doctor)
    await doctor.visits.save(
        patient, ClinicVisit(orders=(TABLETS,), at=clinic_today(desk) - timedelta(9))
    )
    await meet(desk, doctor)
    async with pages_of(desk, WORDS, "Tun") as site:
        assert "not deducted from the stock" in await site.get("/stock")


@pytest.mark.parametrize("end", ["", "close", "cancel", "allergy"])
async def test_a_sheet_directs_a_part_of_a_prescription_as_the_chart_does(two, end):
    (desk, _, patient), terms = two, PrescriptionTerms(pharmacy="shan/mu")
    order = replace(TABLETS, at_pharmacy=True, terms=terms)
    await desk.visits.save(patient, ClinicVisit(orders=(order,)))
    line = await desk.visits.sign(*await desk.visits.to_sign())
    await desk.prescriptions.give(line.number, 5)
    if end == "allergy":
        await desk.prescriptions.give(line.number, 5)
        await desk.patients.add(AllergyIntolerance(patient=patient, substance="Loratadine"))
    elif end:
        await getattr(desk.prescriptions, end)(line.number, "not-wanted")
    async with pages_of(desk) as site:
        sheet = await site.get(f"{await site.find('Khin')}/visit/slip")
    table = re.split("From a pharmacy|On prescription", sheet)[1].partition("</table>")[0]
    is_taken = bool((await desk.charts.read(patient)).medicines.items)
    assert re.findall("once a day|No longer|Changed", table) == [
        "once a day" if is_taken else "No longer"
    ]


@pytest.mark.parametrize("has_waited", [False, True])
async def test_correcting_the_morning_visit_leaves_her_in_the_queue(two, meet, has_waited):
    desk, doctor, patient = two
    for each in (desk, doctor) if has_waited else ():
        await each.visits.arrive(patient)
    await meet(desk, doctor)
    saved = await doctor.visits.save(patient, ClinicVisit(complaints=("Cough",)))
    for reason, waiting in (("Fever", 0), ("Headache", 1)):
        saved = await doctor.visits.amend(saved.receipt.id, ClinicVisit(complaints=(reason,)))
        await meet(desk, doctor)
        assert [len((await e.visits.today()).waiting) for e in (desk, doctor)] == [waiting] * 2
        await desk.visits.arrive(patient, reasons=["Headache"])
        await meet(desk, doctor)


async def test_a_sent_letter_has_the_sign_and_the_dose_and_is_on_the_sheet(two, opened_at, meet):
    desk, _, patient = two
    hospital = await opened_at("Lira", "hospital", "shan/lira")
    await meet(desk, hospital)
    dose = {"dose": "120", "unit": "mg", "frequency": "once", "route": "im"}
    order = MedicationOrder(medicine="Artesunate 60 mg injection", **dose)
    await desk.visits.save(patient, ClinicVisit(danger_signs=("Had fits",), orders=(order,)))
    async with pages_of(desk) as site:
        path = await site.find("Khin")
        fields = {"to": "shan/lira", "when": "EMERGENCY", "question": "Admit", "with": "needed"}
        status, _, page = await site.post(f"/refer?for={path[3:]}", **fields)
        assert status == 200, re.findall('role="alert".*', page)
        sheet = await site.get(f"{path}/visit/slip")
        assert re.findall('class="big">([^<]*)', sheet) == ["Go to Lira"]
        assert (await desk.visits.today()).waiting == ()
        await meet(desk, hospital)
    async with pages_of(hospital) as site:
        letter = await site.get(re.search(r'"(/refer/\w+)"', await site.get("/refer"))[1])
    assert re.search(r"(?s)<article.*Had fits.*Doses given.*\d:\d\d.*Artesunate", letter)
