"""Papers, the chart and Today say what was given, and what the patient must do next."""

import re
from datetime import timedelta

import pytest
from served_pages import PASSPHRASE

from p2pmed.medical.care.prescriptions import pages as prescribing
from p2pmed.medical.care.visits.field_pages import typed_moment
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.oversight.reports.sheets import translated
from p2pmed.medical.pages.record_translation import ClinicLanguage
from p2pmed.medical.supply.medicines.formulary import MedicineIndex
from p2pmed.medical.supply.medicines.starter import medicines, printed_names
from p2pmed.sentences import say_amount
from p2pmed.values import replace
from tests.medical.care.visits.test_sheet import (
    AMLODIPINE,
    CEFTRIAXONE,
    DAILY,
    INSULIN,
    LETTER,
    METFORMIN,
    desk,
    words,
)
from tests.web.pages.test_calm_today import listed

__all__ = ["desk"]
INJECTED = {"medicine": CEFTRIAXONE, "dose": "1", "unit": "gram", "route": "im"}
ONCE, COURSE = INJECTED | {"frequency": "once"}, INJECTED | {"times": "1", "days": "3"}


def day(desk, after):
    return clinic_today(desk.node) + timedelta(after)


def said(desk, after):
    return ClinicLanguage("en").day(day(desk, after))


async def letter(desk, when="EMERGENCY"):
    fields = LETTER | {"to": "/paper", "when": when}
    await desk.send(f"/refer?for={desk.at[3:]}", [*fields.items()])
    return desk.papers()[0]


async def test_a_letter_has_last_nights_injection_with_its_time(desk):
    await desk.visit(ONCE, at=str(day(desk, -1)), at_time="23:50")
    paper = await letter(desk)
    assert f"Doses given {said(desk, -1)}, 23:50 : {CEFTRIAXONE} (dose: 1 gram, into a" in paper
    chart = words(await desk.clinic.get(desk.at))
    assert ("given at 23:50" in chart, "handed out" in chart + paper) == (True, False)


@pytest.mark.parametrize("order", [ONCE, COURSE])
async def test_an_earlier_visit_needs_no_time_and_no_paper_invents_one(desk, order):
    await desk.visit(order, at=str(day(desk, -1)))
    sheet, paper = desk.papers()[0], await letter(desk)
    assert f"Doses given {said(desk, -1)} : {CEFTRIAXONE}" in paper
    assert "00:00" not in sheet + paper + words(await desk.clinic.get(desk.at))


@pytest.mark.parametrize(
    ("days", "time", "moment"), [(None, "", ""), (0, "", ""), (None, "08:30", "{}T08:30")]
)
async def test_today_alone_is_now_and_a_time_alone_is_todays(desk, days, time, moment):
    typed = {"at": ["" if days is None else str(day(desk, days))], "at_time": [time]}
    assert typed_moment(desk.node, typed) == moment.format(day(desk, 0))


async def test_a_letter_does_not_take_a_planned_visits_reason_for_todays(desk):
    await desk.visit(diagnosis="Diabetes", next=str(day(desk, 13)), at=f"{day(desk, -15)}T09:00")
    await desk.visit(reason="Chest pain")
    assert "Reason for the visit Chest pain Reason for referral" in await letter(desk)


async def test_what_she_takes_home_is_not_called_given_and_expects_nobody(desk):
    insulin = DAILY | {"medicine": INSULIN, "dose": "12", "unit": "IU"}
    rows = insulin, DAILY | {"medicine": METFORMIN}, COURSE | {"frequency": "as-needed"}
    await desk.visit(*rows, at=f"{day(desk, -1)}T09:00")
    paper = await letter(desk)
    assert ("Doses given" in paper, paper.count("[handed out]")) == (False, 3)
    assert "expected" not in await listed(desk.clinic)


@pytest.mark.parametrize("tick", ["give", "stop"])
async def test_a_course_is_expected_until_its_dose_is_given_or_it_is_stopped(desk, tick):
    await desk.visit(COURSE, diagnosis="Pneumonia", at=f"{day(desk, -1)}T09:00")
    assert (await listed(desk.clinic))["expected"] == ["Mei"]
    await desk.visit(**{tick: CEFTRIAXONE})
    assert "expected" not in await listed(desk.clinic)
    sheet = await desk.sheet()
    for text in (f"Next dose {said(desk, 1)}", "Diagnosis Pneumonia"):
        assert (text in sheet) == (tick == "give")
    assert (await letter(desk)).count("1 gram, into a muscle") == 1 + (tick == "give")


async def test_the_desk_expects_a_course_without_learning_why(desk):
    await desk.visit(COURSE, at=f"{day(desk, -1)}T09:00")
    assert "Next dose" in await desk.clinic.get("/today")
    await desk.node.service("staff").add("Aye", words=PASSPHRASE, roles=("reception",))
    await desk.clinic.post("/signin", person="Aye", words=PASSPHRASE)
    assert (await listed(desk.clinic))["expected"] == ["Mei"]
    assert "Next dose" not in await desk.clinic.get("/today")


async def test_a_vaccine_and_a_measured_test_say_what_they_are(desk):
    await desk.visit(sugar="7.8")
    await desk.node.vaccines.give(desk.patient, "Td", lot="T1", unlisted=True, happened=True)
    sheet = await desk.sheet()
    assert ("Vaccine: Td" in sheet, "Test: Sugar" in sheet, sheet.count("7.8")) == (True, True, 1)


async def test_an_emergency_letter_answers_the_danger_sign_and_is_on_the_sheet(desk):
    await desk.visit(ONCE, sign="Had fits")
    await letter(desk, "ROUTINE")
    page = await desk.clinic.get("/today")
    assert ("Visit saved" in page, "Call the patient in" in page) == (True, False)
    for _ in range(2):
        assert (await letter(desk)).count("Had fits") == 1
        assert "first" not in await listed(desk.clinic)
    assert (await desk.sheet()).endswith("Go to County hospital Emergency: at once")


async def test_a_letter_leaves_first_in_line_who_was_not_seen(desk):
    await desk.node.visits.arrive(desk.patient, oxygen="82", sure=True)
    await letter(desk)
    page = await desk.clinic.get("/today")
    assert ("See first" in page, "Call the patient in" in page) == (True, True)
    assert "See first" in await desk.clinic.get(f"{desk.at}/visit")


async def test_today_and_the_form_agree_on_how_soon(desk):
    await desk.node.visits.arrive(desk.patient, temperature="39.8", sure=True)
    for path in ("/today", f"{desk.at}/visit"):
        assert re.findall("See (?:this patient )?(first|next)", await desk.clinic.get(path)) == [
            "next"
        ]


async def test_a_change_names_what_goes_on_and_moves_the_old_sheets_date(desk):
    rows = [DAILY | {"medicine": e} for e in (AMLODIPINE, METFORMIN, "Dolutegravir 50 mg tablet")]
    await desk.visit(*rows, next=str(day(desk, 27)), at=f"{day(desk, -1)}T09:00")
    assert not re.search("Changed|Keep taking", await desk.sheet())
    await desk.visit(rows[0] | {"dose": "2", "instead": AMLODIPINE}, next=str(day(desk, 14)))
    sheet = await desk.sheet()
    assert "Changed: this replaces" in sheet
    assert f"Keep taking as before: {METFORMIN} Next" in sheet
    first = re.findall(r'href="([^"]*slip\?of=[^"]*)"', await desk.clinic.get(desk.at))[-1]
    assert f"Next visit {said(desk, 14)}" in words(await desk.clinic.get(first))


async def test_paper_names_a_restricted_medicine_only_if_she_takes_it_home(desk):
    depot = ONCE | {"medicine": "Medroxyprogesterone 150 mg/ml injection", "unit": "ml"}
    tablets = DAILY | {"medicine": "Dolutegravir 50 mg tablet"}
    await desk.visit(
        depot, tablets, reason="Family planning", test="HIV test: positive", happened="1"
    )
    assert "Medroxy" in await desk.sheet()
    desk.page = re.sub(r'(?s)<(span|tr) class="screen">.*?</\1>', "", desk.page)
    assert re.findall("Medroxy|Dolutegravir|Closed|HIV", desk.papers()[0]) == ["Dolutegravir"]


@pytest.mark.parametrize(
    ("desk", "name", "water"),
    [
        ("", "ORS 1 L sachet", "1000 ml"),
        ("cn", "口服补液盐Ⅲ", "250 ml"),
        ("", "ORS 4.1 g sachet", "as much"),
    ],
    indirect=["desk"],
)
async def test_rehydration_salts_are_dissolved_as_their_product_says(desk, name, water):
    await desk.visit(DAILY | {"medicine": name, "unit": "sachet", "days": "2"}, happened="1")
    assert f"Dissolve each sachet in {water}" in await desk.sheet()


def test_a_translation_adds_no_salt_or_coating():
    added = re.compile("苯磺酸|盐酸|酒石酸|琥珀酸|富马酸|磷酸|硫酸|肠溶|控释|30R|[钠钾钙]")
    named = re.compile("(?i)sodium|potassium|calcium|sulfate|succinate|ringer")
    names = printed_names("zh", "general")
    assert [e for e, said in names.items() if added.search(said) and not named.search(e)] == []
    assert ClinicLanguage("zh").medicine(AMLODIPINE) == "氨氯地平片 5 mg"
    assert ClinicLanguage("zh", country="cn").medicine(AMLODIPINE) == "苯磺酸氨氯地平片 5mg"


@pytest.mark.parametrize("country", ["general", "cn"])
def test_a_printed_name_is_read_back_as_its_product(country):
    rows, names = medicines("", country), printed_names("zh", country)
    index = MedicineIndex(rows)
    assert [e.name for e in rows if e not in index.meant(names[e.name])] == []


def test_what_is_measured_has_decimals():
    for code in ("en", "zh"):
        amount = ClinicLanguage(code).amount
        assert amount(say_amount("12½", "ml")).startswith("12.5")
        assert amount(say_amount("½", "tablet")).startswith("½")


@pytest.mark.parametrize("desk", ["cn"], indirect=True)
async def test_an_earlier_visits_papers_have_that_days_age_and_weight(desk):
    who = await desk.node.patients.receive(
        family="Bao", gender="male", birth_date=str(day(desk, -40))
    )
    desk.patient, desk.at = who.patient, await desk.clinic.find("Bao")
    ointment = {"medicine": "红霉素眼膏 0.5%", "dose": "1", "times": "2", "days": "3"}
    await desk.visit(ointment, weight="3.6", allergies="none", at=f"{day(desk, -30)}T09:00")
    await desk.visit(weight="4.5")
    first = re.findall(r'href="([^"]*slip\?of=[^"]*)"', await desk.clinic.get(desk.at))[-1]
    desk.page = await desk.clinic.get(first)
    sheet, prescription = desk.papers()
    assert ("Age 10 days" in sheet, "Age 10 days" in prescription) == (True, True)
    assert "Weight 3.6 kg" in prescription
    assert "Age 40 days" in await desk.sheet()


@pytest.mark.parametrize("after", [-1, 0, 1])
async def test_the_last_sheet_keeps_a_date_that_an_earlier_visit_planned(desk, after):
    await desk.visit(reason="Cough", next=str(day(desk, after)), at=f"{day(desk, -28)}T09:00")
    await desk.visit(reason="Headache", at=f"{day(desk, -27)}T09:00")
    assert f"Next visit {said(desk, after)}" in await desk.sheet()


@pytest.mark.parametrize("desk", ["cn"], indirect=True)
@pytest.mark.parametrize(
    ("illness", "reason", "label"),
    [
        ("高血压", "High blood pressure", "Diagnosis"),  # as a Chinese page stores the reason
        ("高血压", "头晕", "Reason"),
        ("高血压?", "High blood pressure", "Reason"),
    ],
)
async def test_a_known_illness_is_a_refills_diagnosis_in_any_language(desk, illness, reason, label):
    await desk.visit(diagnosis=illness, at=f"{day(desk, -28)}T09:00")
    await desk.visit(reason=reason)
    assert f" {label} " in await desk.sheet()


async def test_a_suspicion_that_is_written_out_gets_no_question_mark(desk):
    await desk.visit(diagnosis="疑似急性心肌梗死")
    assert "Diagnosis 疑似急性心肌梗死 " in await desk.sheet()
    reports = desk.node.reports
    [line] = (await reports.register(reports.periods(weekly=False)[0].name)).lines
    assert line.diagnoses == "疑似急性心肌梗死"


@pytest.mark.parametrize("desk", ["cn"], indirect=True)
async def test_a_prescription_that_is_printed_later_has_its_days_weight(desk, monkeypatch):
    who = await desk.node.patients.receive(family="Bao", birth_date=str(day(desk, -400)))
    desk.patient, desk.at = who.patient, await desk.clinic.find("Bao")
    await desk.visit(weight="9.6", at=f"{day(desk, -2)}T09:00")
    await desk.visit(weight="9.9")
    papers = prescribing.open_papers

    async def two_days_old(*arguments):
        return [replace(each, day=str(day(desk, -2))) for each in await papers(*arguments)]

    monkeypatch.setattr(prescribing, "open_papers", two_days_old)
    order = {"medicine": "红霉素眼膏 0.5%", "dose": "1", "times": "2", "days": "3"}
    *_, desk.page = await desk.clinic.prescribe(f"{desk.at}/prescribe", because="known", **order)
    assert "Weight 9.6 kg" in desk.papers()[0]


@pytest.mark.parametrize(
    ("reason", "waits"),
    [
        *((each, 0) for each in ("换药", "Nebulisation", "肺炎复查，已不咳", "pneumonia review")),
        *((each, 1) for each in ("麻疹复查", "出院后复查", "review, mother has pneumonia")),
    ],
)
async def test_a_procedure_or_a_follow_up_waits_for_no_code(desk, reason, waits):
    await desk.visit(reason=reason)
    assert await desk.node.reports.count_uncoded() == waits


async def test_a_suspected_heart_attack_is_known_and_marked_once(desk):
    await desk.visit(diagnosis="疑似急性心肌梗死")
    assert await desk.node.reports.count_uncoded() == 0
    assert "provisional" not in words(await desk.clinic.get(desk.at)) + await letter(desk)
    await desk.visit(diagnosis="?Malaria")
    assert "provisional" in words(await desk.clinic.get(desk.at))


@pytest.mark.parametrize(("diagnosis", "advice"), [("Gout", "compare it"), ("", "code it")])
async def test_a_check_advises_coding_only_what_is_listed(desk, diagnosis, advice):
    await desk.visit(reason="出院后复查", diagnosis=diagnosis)
    await desk.visit(diagnosis="Zorbitis")
    saved = await desk.node.visits.record(desk.patient, gives=("Ibuprofen 400 mg",))
    assert f"is not coded: {advice}" in str(saved.unchecked)


@pytest.mark.parametrize(
    ("reason", "days"), [("Cold", 0), ("Diabetes", 28), ("开药", 28), ("", 28)]
)
async def test_a_check_in_for_a_cold_plans_no_follow_up_of_diabetes(desk, reason, days):
    await desk.visit(diagnosis="Diabetes", at=f"{day(desk, -15)}T09:00")
    await desk.node.visits.arrive(desk.patient, reasons=(reason,) if reason else ())
    assert (await desk.open("/visit"))["next"] == [str(day(desk, days)) if days else ""]


async def test_a_check_in_for_a_cold_keeps_the_planned_date(desk):
    await desk.visit(diagnosis="Diabetes", next=str(day(desk, 13)), at=f"{day(desk, -15)}T09:00")
    await desk.node.visits.arrive(desk.patient, reasons=("Cold",))
    await desk.save(await desk.open("/visit"))
    assert f"Next visit {said(desk, 13)}" in await desk.sheet()


@pytest.mark.parametrize(
    ("visit", "shown"),
    [
        ({"reason": "换药"}, "换药"),
        ({"reason": "Pregnancy check"}, "Pregnancy check"),
        ({"reason": "HIV"}, ""),
        ({"reason": "Cough", "diagnosis": "Pneumonia"}, ""),
    ],
)
async def test_the_register_has_an_open_reason_in_place_of_a_diagnosis(desk, visit, shown):
    await desk.visit(**visit)
    period = desk.node.reports.periods(weekly=False)[0].name
    register = await desk.node.reports.register(period)
    [line] = register.lines
    assert (line.reason, line.diagnoses) == (shown, visit.get("diagnosis", ""))
    page = words(await desk.clinic.get(f"/reports/register?period={period}"))
    for text in (page, str(translated(register, ClinicLanguage("en")))):
        assert (f"Reason for the visit: {shown}" in text) == bool(shown)


async def test_a_pregnancys_days_are_written_out(desk):
    who = await desk.node.patients.receive(family="Li", gender="female", birth_date="1999-01-01")
    desk.patient, desk.at = who.patient, await desk.clinic.find("Li")
    await desk.visit(reason="Pregnancy check", last_period=str(day(desk, -99)))
    assert f"last period : {said(desk, -99)}" in words(await desk.clinic.get(desk.at))
    assert (await desk.open("/visit"))["next"] == [str(day(desk, 41))]
    page = words(desk.page)
    assert (f"week 20 {ClinicLanguage('en').short(day(desk, 41))}" in page, "41 days" in page) == (
        True,
        False,
    )
