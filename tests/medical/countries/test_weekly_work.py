"""China's forms and programmes in a clinic: from a visit to the form, the list and the counts."""

from __future__ import annotations

import html
import json
import re
from collections import defaultdict
from datetime import timedelta

import pytest
from served_pages import clinic  # noqa: F401

from p2pmed.errors import ConfigError, Invalid
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.certificates import newborn_grams
from p2pmed.medical.care.vaccines.doses import NotVaccinated
from p2pmed.medical.care.visits.argument_types import Ended
from p2pmed.medical.care.visits.measurements.number_checks import Before, read_numbers
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.oversight.reports.formatters import cautions
from p2pmed.medical.pages.record_translation import ClinicLanguage
from p2pmed.medical.supply.waste.ways import read_weight

PRESSURE, DIABETES, EXAMINATION = (
    f"urn:p2pmed:form:cn-{each}" for each in ("hypertension", "diabetes", "examination")
)
NONE = "none-of-these"
USUAL = {
    "how": "in-the-consulting-room",
    "danger": NONE,
    "adherence": "takes-them-regularly",
    "problems": NONE,
}
DAY_MS = 86_400_000


@pytest.fixture
async def cun(clinic):  # noqa: F811
    await clinic.node.medicines.country("CN")
    return clinic


async def person(node, years, name="王"):
    born = clinic_today(node) - timedelta(days=round(years * 365.25) + 2)
    return (await node.patients.receive(family=name, gender="male", birth_date=str(born))).patient


async def said(node, patient, form, **answers):
    """The answers and alerts of a form that is not saved."""
    filled = await node.forms.filled(await node.forms.form(form), answers, patient)
    assert not filled.notes()
    asked = (each for each in filled.every() if each.is_asked)
    return {e.item.link_id: e.answers[0][1] if e.answers else e.fault for e in asked}


async def test_the_forms_work_whole_and_only_in_their_country(clinic):  # noqa: F811
    node = clinic.node
    assert not (await node.pathways.due()).programmes
    common = {each.url for each in (await node.forms.all()).forms}
    await node.medicines.country("CN")
    forms = [each for each in (await node.forms.all()).forms if each.url not in common]
    assert [each.url for each in forms] == [e.form for e in await node.pathways.programmes()]
    assert [each.lacks for each in forms] == [()] * 4
    with pytest.raises(Invalid, match="already on this pathway"):
        await node.pathways.begin(await person(node, 70), "Hypertension follow-up")


async def test_goals_and_emergencies_are_those_of_the_standard(cun):
    node = cun.node
    young, old = await person(node, 64), await person(node, 65, "李")
    for who, upper, lower, goal, urgent in (
        (young, 139, 89, True, False),
        (young, 140, 80, False, False),
        (old, 149, 89, True, False),
        (old, 150, 80, False, False),
        (old, 130, 90, False, False),
        (old, 179, 109, False, False),
        (old, 180, 80, False, True),
        (old, 150, 110, False, True),
    ):
        found = await said(node, who, PRESSURE, **USUAL, upper=upper, lower=lower)
        assert (found["at-goal"], "urgent" in found) == (goal, urgent), (upper, lower)
        assert found["emergency"] == (urgent or "")
        assert (found["again"], "soon" in found) == ("" if goal else "14", not goal and not urgent)
    for sugar, fasting, goal, urgent in (
        (6.9, True, True, False),
        (7, True, False, False),
        (6, False, "", False),
        (3.9, True, False, True),
        (16.7, False, False, True),
    ):
        numbers = {"upper": 120, "lower": 80, "sugar": sugar, "fasting": fasting}
        found = await said(node, old, DIABETES, **USUAL, **numbers)
        assert (found["at-goal"], "urgent" in found) == (goal, urgent), sugar
    calm = USUAL | {"upper": 120, "lower": 80}
    found = await said(node, old, PRESSURE, **calm | {"danger": "nausea-and-vomiting"})
    assert ("urgent" in found, found["again"]) == (True, "14")
    found = await said(node, old, PRESSURE, **calm | {"problems": "side-effect-of-a-medicine"})
    assert ("soon" in found, found["again"]) == (True, "14")
    found = await said(node, old, PRESSURE, **USUAL | {"how": "over-the-telephone"})
    assert (found["counts"], found["at-goal"], found["again"]) == (False, "", "")

    care = dict.fromkeys(("eating", "washing", "dressing", "toilet"), "with-some-help")
    care["toilet"] = "without-help"
    assert (await said(node, old, EXAMINATION, **care))["dependence"] == ""
    found = await said(node, old, EXAMINATION, **care, moving="without-help")
    assert (found["score"], found["dependence"]["code"]) == ("9", "moderately-dependent")
    found = await said(node, old, EXAMINATION, weight="130斤", height="170")
    assert (found["weight"], found["bmi"], "jin" in found) == ("65", "22.5", False)
    assert "jin" in await said(node, old, EXAMINATION, weight="130", height="170")


async def test_a_follow_up_has_the_gravest_class_that_fits(cun):
    node, who = cun.node, await person(cun.node, 50)
    effect, worse = "side-effect-of-a-medicine", "new-or-worse-complication"
    for upper, problems, wanted in (
        ("130", [NONE], "well-controlled"),
        ("150", [NONE], "poorly-controlled"),
        ("150", [effect], "side-effect"),
        ("130", [effect, worse], "complication"),
    ):
        answers = USUAL | {"upper": upper, "lower": "80", "problems": problems}
        assert (await said(node, who, PRESSURE, **answers))["class"]["code"] == wanted


async def test_the_next_visit_names_an_illness_once(cun):
    node, who = cun.node, await person(cun.node, 50)
    said = {"reasons": ("Type 2 diabetes", "Cough"), "diagnoses": ("2型糖尿病",)}
    await node.visits.record(who, **said, next_visit=node.desk.days.this_day() + 30)
    [plan] = (each for each in await node.timelines.of(who) if each.kind == "Appointment")
    assert [e["text"] for e in json.loads(plan.resource)["reasonCode"]] == ["2型糖尿病", "Cough"]


async def test_what_the_visit_measured_is_neither_typed_nor_recorded_again(cun):
    node = cun.node
    patient = await person(node, 60)
    earlier = node.desk.now_ms() - 40 * DAY_MS
    await node.visits.record(patient, diagnoses=("高血压",), height="170", pulse="99", at=earlier)
    await node.visits.record(patient, upper="132", lower="84", weight="130斤")
    [address] = re.findall(
        r'href="(/p/\w+/form/[^"]*hypertension)"', await cun.get(await cun.find("王"))
    )
    page = await cun.get(address)
    shown = dict(re.findall(r'name="\[&#34;(\w+)&#34;\]" value="([^"]*)" auto', page))
    known = {"upper": "132", "lower": "84", "pulse": "", "weight": "65", "height": "170"}
    assert {name: shown[name] for name in known} == known
    assert "22.5" in page

    async def observed(**answers):
        made = (await node.forms.fill(patient, PRESSURE, USUAL | answers)).records
        opened = [await node.patients._opened(node.find(each.id)) for each in made]
        return {json.loads(each[1])["code"]["text"] for each in opened}

    assert await observed() == {"Body mass index"}
    assert await observed(upper=128) == {"Pressure, upper", "Pressure, lower"}
    await node.visits.record(patient, weight="140")  # in doubt: 65 does not stand in for it
    assert 'value="65"' not in await cun.get(address)


async def test_the_list_follows_diagnoses_forms_cures_and_deaths(cun):
    node = cun.node
    people = {name: await person(node, 50, name) for name in "赵钱孙李周"}

    async def due():
        [_, found, *_] = (await node.pathways.due()).programmes
        for name, patient in people.items():  # a patient's own record says the same
            own = [
                each for each in (await node.pathways.check(patient)).due if each.form == PRESSURE
            ]
            assert own == [each.due for each in found.people if each.name == name]
        return found.counts, {each.name: each.due for each in found.people}

    long_ago = node.desk.now_ms() - 200 * DAY_MS
    for name in "赵钱孙李":
        await node.visits.record(people[name], diagnoses=("高血压",), at=long_ago)
    await node.visits.record(people["周"], suspected=("高血压",))
    assert {*(await due())[1]} == {*"赵钱孙李"}
    good = USUAL | {"upper": 120, "lower": 80}
    kept = await node.forms.fill(people["赵"], PRESSURE, good)
    await node.forms.fill(people["钱"], PRESSURE, good | {"upper": 160})
    await node.forms.fill(people["孙"], PRESSURE, good, at=long_ago)
    await node.episodes.cure(people["李"], "高血压")
    counts, listed = await due()
    assert (counts.people, counts.done, counts.due, counts.overdue) == (3, 2, 2, 1)
    assert [*listed] == ["孙", "钱"]
    assert listed["钱"].until == str(clinic_today(node) + timedelta(days=14))
    await node.patients.retract(kept.receipt.id, reason="typing-error")
    assert {*(await due())[1]} == {*"赵钱孙"}
    await node.patients.receive(family="吴", birth_date="1940", died="2020")
    await node.patients.receive(family="郑", birth_date="unknown")
    archive, *_, examination = (each.counts for each in (await node.pathways.due()).programmes)
    assert (archive.people, examination.people, examination.age_unknown) == (6, 0, 1)


async def test_an_emergency_in_a_form_is_seen_first(cun):
    node, calm = cun.node, USUAL | {"upper": 120, "lower": 80}
    body = {"upper": 120, "lower": 80, "weight": 60, "height": 165, "findings": NONE}
    for number, (form, answers, why) in enumerate((
        (PRESSURE, calm | {"upper": 160}, ""),
        (PRESSURE, calm | {"upper": 200, "lower": 120}, "Pressure, upper 200 mmHg"),
        (PRESSURE, calm | {"upper": 180}, "limits of a form"),
        (PRESSURE, calm | {"danger": "too-breathless-to-lie-flat"}, "Too breathless to lie flat"),
        (DIABETES, calm | {"sugar": 2.1, "fasting": True}, "limits of a form"),
        (EXAMINATION, body | {"pulse": 170}, "Pulse 170"),
        (EXAMINATION, body | {"haemoglobin": 35}, "Haemoglobin"),
    )):  # fmt: skip
        patient = await person(node, 70 + number, "赵钱孙李周吴郑"[number])
        await node.forms.fill(patient, form, answers)
        danger = (await node.visits.before(patient)).danger
        assert len(danger) == bool(why), answers
        assert why in "".join(danger), answers
    assert (await cun.get("/today")).count("See first") == 6
    await node.visits.settle(patient, Ended.SENT)
    assert not (await node.visits.before(patient)).danger


async def test_who_moved_away_is_no_resident_until_a_form_is_filled_in_here(cun):
    node = cun.node
    people = {name: await person(node, 50, name) for name in "赵钱孙"}
    await node.medicines.adopt()

    async def listed():
        [archive, *_] = (await node.pathways.due()).programmes
        names = {each.name for each in archive.people}
        assert names == {e for e, who in people.items() if (await node.pathways.check(who)).due}
        assert f"{len(names)} p" in re.search(r'/programmes">\d[^<]*', await cun.get("/today"))[0]
        return names, archive.counts.people, archive.counts.elsewhere

    assert await listed() == ({*"赵钱孙"}, 3, 0)
    page = await cun.get("/programmes")
    await cun.post("/programmes", who=re.search(r'赵<.*?name="who" value="(\w+)"', page, re.S)[1])
    await node.visits.record(people["赵"], reasons=("咳嗽",))  # at home for the new year
    assert await listed() == ({*"钱孙"}, 2, 1)
    await node.vaccines.skip(people["钱"], "hepb", NotVaccinated.MOVED)
    assert await listed() == ({"孙"}, 1, 2)
    await node.forms.fill(people["钱"], PRESSURE, USUAL | {"upper": 120, "lower": 80})
    assert await listed() == ({*"钱孙"}, 2, 1)


@pytest.mark.parametrize(
    ("typed", "kg"),
    [
        ("7斤", 3.5),
        ("7 市斤", 3.5),
        ("7斤2两", 3.6),
        ("7斤2", 3.6),
        ("6斤半", 3.25),
        ("７．２斤", 3.6),
        ("7 jin", 3.5),
    ],
)
def test_jin_is_understood_wherever_a_weight_is_typed(typed, kg):
    [reading] = read_numbers({"weight": typed}, months=0, last={}, jin=True)
    assert (float(reading.value), reading.question) == (kg, None)
    assert newborn_grams(typed) == read_weight(typed) == kg * 1_000


@pytest.mark.parametrize(
    ("months", "kg"), [(0, 3), (6, 7), (12, 9), (36, 13), (72, 19), (120, 27), (480, 42), (480, 75)]
)
def test_a_bare_number_of_jin_is_not_taken_for_kilograms(months, kg):
    def asked(typed, **more):
        return read_numbers({"weight": typed}, months=months, **{"last": {}} | more)[0].question

    assert asked(str(kg), jin=True) is None
    assert str(kg) in asked(str(2 * kg), jin=True).offers
    stated = asked(f"{2 * kg}公斤", jin=True)
    assert bool(stated) is bool(asked(str(2 * kg)))
    assert not (stated and stated.offers)
    if months == 480:  # who really weighs that is asked once
        assert asked(str(2 * kg), jin=True, last={"weight": Before(value=2 * kg, days=30)}) is None


async def test_a_visitor_is_no_resident_until_a_form_is_filled_in_here(opened, meet):
    home, here = await opened("A", "clinic", "shan/a"), await opened("B", "clinic", "shan/b")
    await here.medicines.country("CN")
    await meet(home, here)
    who = Demographics(
        patient=home.patients.new_pseudonym(),
        names=(PatientName(text="王"),),
        birth_date="1975-03-01",
    )
    patient, _ = await home.patients.register(who, readers=[here.consent.own_key()])
    await meet(home, here)

    async def counted():
        [archive, *_] = (await here.pathways.due()).programmes
        own = (await here.pathways.check(patient)).due
        return archive.counts.people, archive.counts.elsewhere, len(own)

    await here.visits.record(patient, reasons=("咳嗽",))
    assert await counted() == (0, 1, 0)
    await here.forms.fill(patient, PRESSURE, USUAL | {"upper": 120, "lower": 80})
    assert await counted() == (1, 0, 1)


async def test_a_weight_that_may_be_jin_is_no_fact_on_the_sheet_or_in_a_check(cun):
    node = cun.node
    await node.medicines.adopt()
    child = await person(node, 3)
    await node.visits.record(child, weight="28", pulse="100", diagnoses=("感冒",))
    at = await cun.find("王")
    sheet = await cun.get(f"{at}/visit/slip")
    assert re.findall(r'class="whole">(\d+)\s(?:kg|a minute)', sheet) == ["100"]
    assert re.search(r"last \W*28\skg\W*\?", await cun.get(f"{at}/visit"))
    saved = await node.visits.record(
        child, gives=("对乙酰氨基酚颗粒 0.1g, 1 sachet 3 times a day, 2 days",)
    )
    assert "still in question" in str(saved.held_because)


async def test_a_positive_test_is_coded(cun):
    node = cun.node
    await node.medicines.adopt()
    patient = await person(node, 40)
    await node.visits.record(patient, weight="60", tests=("Malaria test: positive",))
    saved = await node.visits.record(
        patient, gives=("布洛芬片 0.2g, 1 tablet 3 times a day, 2 days",)
    )
    assert "not coded" not in str((saved.held_because, saved.unchecked))


async def test_faults_warnings_and_the_summary_are_chinese(cun):
    node, zh = cun.node, ClinicLanguage("zh")
    child = await person(node, 3)
    archive = await node.forms.form("urn:p2pmed:form:cn-archive")
    filled = await node.forms.filled(archive, {"mother": [NONE, "diabetes"]}, child)
    [both] = (each.fault for each in filled.every() if each.item.link_id == "mother")
    assert "None" not in zh.told(both)
    assert "无" in zh.told(both)

    short = {"name": "Azithromycin 250 mg tablet (tablet)", "closing": None, "used": 9}
    report = {"not_counted": defaultdict(int), "stock": [short], "is_over": True}
    assert "阿奇霉素" in zh.said(cautions(defaultdict(tuple, report))[0])

    await node.visits.record(child, weight="28")
    cun.client.headers["Accept-Language"] = "zh"
    *_, page = await cun.post("/acts/patient.summary", patient=child.hex())
    assert re.search(r"体重：<span[^>]*>28\skg</span> \[未确认\]", page)

    with pytest.raises(ConfigError) as refused:
        await node.sessions.sign_in("", node.sessions._staff()[0].name)
    assert "1到256" in zh.told(refused.value.with_hint)


def fields_of(page):
    """What a browser would send of a form as it is shown, and the questions in sight."""
    sent = [
        (html.unescape(name), html.unescape(value))
        for tag, name, value in re.findall(
            r'(<input[^>]* name="([^"]*)" value="([^"]*)"[^>]*>)', page
        )
        if " checked" in tag or not re.search('type="(radio|checkbox)"', tag)
        if name == "seen" or name.startswith("[")
    ]
    in_sight = re.sub(r"(?s)<details.*?</details>", "", page[page.index("data-questions") :])
    return sent, re.findall(r'name="\[&#34;([\w-]+)&#34;\]"(?: value="([^"]*)")?', in_sight)


async def save(cun, address, page, **answers):
    typed = {f'["{name}"]': value for name, value in answers.items()}
    sent = {}
    for name, value in fields_of(page)[0]:
        sent.setdefault(name, []).append(value)
    return (await cun.post(address, **sent | typed))[2]


async def test_the_first_save_saves_and_a_second_illness_asks_nothing_twice(cun):
    node, patient = cun.node, await person(cun.node, 70)
    await node.visits.record(patient, diagnoses=("高血压", "2型糖尿病"))
    at = await cun.find("王")
    first, second, third = (f"{at}/form/{each}" for each in (PRESSURE, DIABETES, EXAMINATION))
    page = await cun.get(first)
    asked = {*fields_of(page)[1]}
    answers = USUAL | {"cigarettes": "5", "symptoms": "swollen-lower-legs", "lower": "96"}
    assert "Nothing is saved yet" in await save(cun, first, page, **answers, upper="80")
    saved = await save(cun, first, page, **answers, upper="164")
    for part in ("Saved.", "Follow up within two weeks", "Type 2 diabetes follow-up"):
        assert part in saved

    page = await cun.get(second)
    again = {(name, value) for name, value in fields_of(page)[1] if (name, value) in asked}
    assert again == {("danger", NONE), ("symptoms", "no-symptoms")}
    assert {name for name, _ in fields_of(page)[1]} == {
        *("sugar", "fasting", "danger", "symptoms", "foot", "hypoglycaemia", "staple")
    }
    assert "Saved." in await save(cun, second, page, sugar="6.1", fasting="yes", danger=NONE)
    kept = [json.loads(each.resource) for each in await node.timelines.of(patient)]
    *_, last = (str(each) for each in kept if each["resourceType"] == "QuestionnaireResponse")
    for part in ("'valueInteger': 164", "'valueInteger': 5", "swollen-lower-legs", "regularly"):
        assert part in last
    assert sum("8480-6" in str(each.get("code")) for each in kept) == 1
    assert "fasting" in {name for name, _ in fields_of(await cun.get(third))[1]}


async def test_a_complaint_waits_for_a_code_only_without_a_diagnosis(cun):
    node, patient = cun.node, await person(cun.node, 50)

    async def waiting():
        return {each.words: each.entries for each in (await node.reports.uncoded()).lines}

    await node.visits.record(patient, reasons=("头晕一周",), diagnoses=("高血压",))
    await node.visits.record(patient, reasons=("腹泻2天",), suspected=("急性胃肠炎",))
    assert await waiting() == {}
    await node.visits.record(patient, reasons=("头晕一周",), ruled_out=("高血压",))
    await node.visits.record(patient, reasons=("腹泻2天",), diagnoses=("说不清的病",))
    assert await waiting() == {"头晕一周": 1, "说不清的病": 1}
    [wrong] = [e.id for e in await node.timelines.of(patient) if "胃肠炎".encode() in e.resource]
    await node.patients.retract(wrong, reason="typing-error")
    assert (await waiting())["腹泻2天"] == 1
    assert (await node.reports.code("腹泻2天", ("腹泻",))).entries == 2


@pytest.mark.parametrize(("days", "is_overdue"), [(286, False), (287, True)])
async def test_a_pregnancy_shows_its_due_date_and_when_it_is_overdue(cun, days, is_overdue):
    node, begun = cun.node, clinic_today(cun.node) - timedelta(days)
    who = await node.patients.receive(family="李", gender="female", birth_date="1998-02-03")
    await node.visits.record(who.patient, pregnant=True, last_period=begun)
    chart, at = await node.charts.show(who.patient), await cun.find("李")
    assert (chart.due, chart.overdue) == (str(begun + timedelta(280)), is_overdue)
    for page in (await cun.get(at), await cun.get(f"{at}/visit")):
        assert ("Due on" in page, "The birth is overdue" in page) == (True, is_overdue)


def test_a_mans_usual_weight_is_not_taken_for_jin():
    given = ({"weight": each} for each in ("82", "96"))
    found = (read_numbers(each, months=600, last={}, jin=True, is_male=True) for each in given)
    assert [bool(each.question) for [each] in found] == [False, True]
