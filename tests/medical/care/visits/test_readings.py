"""A reading is a value, a time and its circumstances; only a correction replaces one."""

import re
from datetime import datetime, timedelta

import pytest
from served_pages import pages_of

from p2pmed.aio.clock import SystemClock
from p2pmed.errors import InvalidArgument
from p2pmed.medical import ClinicVisit, LabTest, Measurements, replace
from p2pmed.medical.care.referrals.pages import ON_PAPER
from p2pmed.medical.care.visits.field_pages import visit_fields
from p2pmed.medical.care.visits.findings import read_test, result_in_name
from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.clinic_time import clinic_today


@pytest.fixture
async def lone(opened_at, monkeypatch):
    """A clinic, its patient, and a function that lets minutes pass from 08:00 tomorrow on."""
    node, real = await opened_at("Desk", "clinic", "shan/mu"), SystemClock.wall_ms
    morning = (datetime.now() + timedelta(1)).replace(hour=8, minute=0, second=0)
    ahead = [int((morning - datetime.now()).total_seconds() * 1_000)]
    monkeypatch.setattr(SystemClock, "wall_ms", lambda clock: real(clock) + sum(ahead))
    made = await node.registration.receive(family="Gao", birth_date="1955-04-05", gender="male")
    return node, made.patient, lambda minutes: ahead.append(minutes * 60_000)


def words(page):
    return " ".join(re.sub(r"<[^>]+>|[\u2066-\u2069]", " ", page).split())


async def standing(node, patient):
    opened = await node.charts._open(patient)
    found = (at for at, each in opened.records if each["resourceType"] == "Observation")
    return [opened.said[each][0].sentence() for each in found]


async def test_a_second_reading_stands_beside_the_first(lone):
    node, patient, wait = lone
    first = {
        "sugar": "3.4",
        "meal": "fasting",
        "upper": "170",
        "lower": "95",
        "temperature": "38.5",
    }
    await node.visits.arrive(patient, tests=["Malaria test: positive"], **first)
    wait(30)
    second = {"sugar": "6.8", "upper": "150", "lower": "90", "temperature": "37.8"}
    saved = await node.visits.record(
        patient, diagnoses=["Diabetes"], tests=["Malaria test: negative"], **second
    )
    [line] = (await node.reports.register(str(clinic_today(node))[:7])).lines
    assert line.pressure == "170/95 (08:00); 150/90 (08:30)"
    assert line.temperature == "38.5 (08:00); 37.8 (08:30)"
    assert "3.4 mmol/L (fasting, 08:00)" in line.tests
    assert "6.8 mmol/L (08:30)" in line.tests
    kinds = [each.kind for each in (await node.cashier.bill_of(patient)).lines]
    assert (kinds.count("test"), kinds.count("fee")) == (2, 1)
    stored = await node.visits.read(saved.receipt.id)
    assert (stored.visit.measurements.as_typed()["sugar"], len(stored.others)) == ("6.8", 3)
    async with pages_of(node) as site:
        path = await site.find("Gao")
        form = {"corrects": stored.record.hex(), **visit_fields(stored.visit), "note": "Rest"}
        *_, sheet = await site.post(f"{path}/visit/saved", **form)
        assert "This was not changed" not in sheet
        assert len(await standing(node, patient)) == 8
        assert "3.4 mmol/L (fasting, 08:00)" in words(sheet)
        assert "positive; negative" in words(sheet)
        assert re.search(r"3.4 mmol/L\W+fasting 08:00", words(await site.get(path)))
        asked = {
            "to": ON_PAPER,
            "name": "County",
            "question": "Why?",
            "with": ["needed", "results"],
        }
        *_, letter = await site.post(f"/refer?for={path[3:]}", **asked)
        assert re.search(r"08:00 ?: Sugar: 3.4 mmol/L\W+fasting", words(letter))


async def test_a_report_counts_a_repeated_test_once(lone):
    node, patient, _ = lone
    await node.visits.arrive(patient, tests=["Malaria test: positive"])
    await node.visits.record(patient, tests=["Malaria test: negative"], diagnoses=["Malaria"])
    rows = (await node.reports.show(str(clinic_today(node))[:7])).rows
    assert max(each.total for each in rows if re.search("(?i)malaria.*test", each.label)) == 1


@pytest.mark.parametrize(
    ("first", "second", "count"),
    [
        ({"weight": "575"}, {"weight": "57.5"}, 1),
        ({"tests": ["Malaria test"]}, {"tests": ["Malaria test: negative"]}, 1),
        ({"sugar": "2.2"}, {"sugar": "2.2", "sure": True}, 1),
        ({"sugar": "2.2"}, {"sugar": "6.8"}, 2),
        ({"sugar": "Lo"}, {"sugar": "6.8"}, 2),
        ({"pulse": "70"}, {"pulse": "70"}, 2),
    ],
)
async def test_only_a_slip_or_a_pending_test_is_replaced_unasked(lone, first, second, count):
    node, patient, _ = lone
    for each in (first, second):
        await node.visits.arrive(patient, **each)
    assert len(await standing(node, patient)) == count


async def test_a_corrected_weight_is_not_compared_with_the_mistyped_one(lone):
    node, patient, _ = lone
    await node.visits.arrive(patient, weight="86")
    async with pages_of(node) as site:
        page = await site.get(form := f"{await site.find('Gao')}/arrive")
        shown = re.search(r'name="replaces" value="([^"]*)">', page)[1]
        assert "Perhaps" not in str(await site.post(form, replaces=shown, weight="68"))
    [weight] = await standing(node, patient)
    assert "68" in weight
    assert "confirmed" not in weight


@pytest.mark.parametrize(
    ("signs", "upper", "alarm"),
    [((), "138", ""), (("Convulsions",), "138", "in the record"), ((), "193", "193")],
)
async def test_an_alarm_follows_the_corrected_value(lone, signs, upper, alarm):
    node, patient, _ = lone
    await node.visits.arrive(patient, reasons=("Headache",), signs=signs, upper="203", lower="85")
    async with pages_of(node) as site:
        page = await site.get(form := f"{await site.find('Gao')}/arrive")
        shown = re.search(r'name="replaces" value="([^"]*)">', page)[1]
        await site.post(form, replaces=shown, upper=upper, reason="Headache")
    [row] = (await node.visits.today()).waiting
    told = " ".join(row.danger)
    assert "203" not in told
    assert (alarm in told, bool(told)) == (True, bool(alarm))


async def test_a_check_in_is_corrected_before_the_visit(lone):
    node, patient, _ = lone
    await node.visits.arrive(patient, sugar="3.4", upper="150", lower="95", pulse="70")
    async with pages_of(node) as site:
        page = await site.get(form := f"{await site.find('Gao')}/arrive")
        ticks = re.findall(r'name="replaces" value="(\w+)"> <bdi>([^<]*)', page)
        shown = " ".join(record for record, said in ticks if "Pulse" not in said)
        await site.post(form, replaces=shown, sugar="3.5", upper="155")
    found = " ".join(await standing(node, patient))
    assert re.findall(r"\d[\d.]+", found) == ["70", "155", "95", "3.5"]
    assert [each.level for each in (await node.visits.today()).waiting] == [""]


@pytest.mark.parametrize(
    ("visit", "verdict", "days"),
    [
        ({"sugar": "6.4", "meal": "fasting"}, "met", 84),
        ({"sugar": "空腹6.4"}, "met", 84),
        ({"sugar": "8.4", "meal": "fasting"}, "high", 28),
        ({"tests": ["FBS: 8.4 mmol/L"]}, "high", 28),
        ({"sugar": "8.4", "meal": "after-meal"}, "met", 84),
        ({"sugar": "10", "meal": "after-meal"}, "high", 28),
        ({"sugar": "14.5"}, "high", 28),
        ({"sugar": "6.4"}, "unjudged", 28),
        ({"sugar": "Lo", "meal": "fasting"}, "unjudged", 28),
        ({"sugar": "3.4", "meal": "fasting"}, "low", 28),
    ],
)
async def test_a_goal_judges_only_its_own_kind(lone, visit, verdict, days):
    node, patient, _ = lone
    before = node.desk.now_ms() - 20 * 86_400_000
    await node.visits.record(patient, diagnoses=["Diabetes"], sugar="6", meal="fasting", at=before)
    assert not (await node.visits.record(patient, **visit)).questions
    assert (await node.visits.before(patient)).days == days
    async with pages_of(node) as site:
        form = await site.get(f"{await site.find('Gao')}/visit")
    trend = form.partition('class="trend"')[2].partition("</ol>")[0]
    assert "fasting goal: under 7 mmol/L · after a meal: under 10" in trend
    assert ("not compared with a goal" in trend) is (verdict == "unjudged")
    assert re.findall(r'<li class="(\w+)"', trend) == [verdict, "met"]


async def test_a_correction_keeps_or_changes_the_meal(lone):
    node, patient, _ = lone
    saved = await node.visits.record(patient, sugar="8.4", meal="after-meal")
    await node.visits._amend_measurement(saved.measured[0].record, sugar="8.6")
    stored = await node.visits.read(saved.receipt.id)
    assert stored.visit.measurements == Measurements(glucose=8.6, meal="after-meal")
    fasting = replace(stored.visit.measurements, meal="fasting")
    done = await node.visits.amend(stored.record, ClinicVisit(measurements=fasting))
    assert (await node.visits.read(done.receipt.id)).visit.measurements == fasting
    high = await node.visits.record(patient, sugar="31", meal="after-meal", sure=True)
    assert high.danger.level == "first"


@pytest.mark.parametrize(
    ("line", "result", "value"),
    [
        ("餐后2小时血糖 25.0 mmol/L", "25.0 mmol/L", None),
        ("餐后2小时血糖25", "25", None),
        ("Ferritin level 12 ng/mL low", "12 ng/mL low", None),
        ("CRP >200", ">200", None),
        ("K6.9", "6.9", "6.9"),
        ("Na 118", "118", "118"),
        ("Hb 6.1 L", "6.1 L", "6.1"),
        ("Hb 6.1↓", "6.1↓", "6.1"),
        ("Glucose: 1.9 mmol/L (fasting)", "1.9 mmol/L (fasting)", "1.9"),
        ("Glucose 1.9 mmol/L CSF", "1.9 mmol/L CSF", None),
        ("Potassium 6.9 haemolysed", "6.9 haemolysed", None),
        *((e, "", None) for e in ("糖化血红蛋白 待查", "CA 125", "CA 19-9", "Vitamin B12")),
        *((e, "", None) for e in ("24小时尿蛋白", "Sugar after 2 h", "25-OH vitamin D", "HIV 1/2")),
        *((e, "", None) for e in ("OGTT 75 g", "Sputum 2", "COVID 19", "Vitamin K", "HPV 16")),
    ],
)
def test_a_line_with_a_value_is_a_result(line, result, value):
    read = read_test(shipped_catalogue(), LabTest(line))
    assert (read.said, read.value and str(read.value)) == (result, value)
    assert result_in_name(shipped_catalogue(), LabTest(line)) is None


@pytest.mark.parametrize("line", ["Uric acid fasting 7.2", "KOH 10%", "Lactate 4.5 high", "PSA 12"])
async def test_a_number_that_may_be_part_of_a_name_is_asked_about(lone, line):
    node, patient, _ = lone
    with pytest.raises(InvalidArgument, match="seems to be typed in"):
        await node.visits.save(patient, ClinicVisit(tests=(LabTest(line),)))
    whole = ClinicVisit(tests=(LabTest(line, literal=True), LabTest("K 6.9", literal=True)))
    stored = await node.visits.read((await node.visits.save(patient, whole)).receipt.id)
    assert stored.visit.tests == whole.tests
    assert not (await node.visits.amend(stored.record, stored.visit)).removed


async def test_a_remark_behind_a_value_is_kept_through_a_correction(lone):
    node, patient, _ = lone
    saved = await node.visits.record(patient, tests=["Glucose 1.9 mmol/L fasting"])
    stored = await node.visits.read(saved.receipt.id)
    await node.visits.amend(stored.record, replace(stored.visit, note="x"))
    [result] = await standing(node, patient)
    assert "fasting" in str(result)


@pytest.mark.parametrize("page", ["visit", "arrive"])
async def test_a_form_asks_once_about_a_value_in_a_name(lone, page):
    (node, patient, _), name = lone, "Glycemia"
    async with pages_of(node) as site:
        form, line = f"{await site.find('Gao')}/{page}", f"{name} 25.0"
        *_, asked = await site.post(
            form, test=line, result="", **{f"as test {line}": "blood-sugar: 25.0 mmol/L"}
        )
        assert (await standing(node, patient), "Check both fields" in asked) == ([], True)
        fields = dict(re.findall(r'name="(test|result|parted)"[^>]*? value="([^"]+)"', asked))
        assert fields == {"parted": line, "test": name, "result": "25.0"}
        pick = re.search(r'name="(as test [^"]+)" value="([^"]+)" checked', asked)
        await site.post(form, **fields, **{pick[1]: pick[2]})
        assert [each.level for each in (await node.visits.today()).waiting] == ["next"]
        await site.post(form, test=line, parted=line)
    assert len(await standing(node, patient)) == 2


async def test_whatever_is_typed_as_a_result_is_one(lone):
    node, patient, _ = lone
    async with pages_of(node) as site:
        form = f"{await site.find('Gao')}/visit"
        status, *_ = await site.post(form, test="", result="12")
        await site.post(form, test=["ALT", "Widal: O"], result=["AST", ""])
    [visit] = (e.id for e in await node.timelines.of(patient) if e.kind == "Encounter")
    first, _ = (await node.visits.read(visit)).visit.tests
    assert (status, first) == (400, LabTest("ALT", "AST"))


async def test_the_form_has_what_was_measured_and_planned_under_a_linked_registration(lone):
    node, first, minutes_pass = lone
    second, _ = await node.patients.register(family="Kamara", birth_date="1970-01-02")
    sooner, later = (clinic_today(node) + timedelta(each) for each in (3, 5))
    weighed = Measurements(weight=52)
    await node.visits.save(first, ClinicVisit(measurements=weighed, next_visit=sooner))
    minutes_pass(30)
    await node.visits.save(second, ClinicVisit(complaints=("Cough",), next_visit=later))
    await node.linking.link(first, second, reason="same-person")
    for patient in (first, second):
        form = await node.visits.before(patient)
        assert [each.text for each in form.measured] == ["52 kg"]
        assert str(form.planned) == str(later)
