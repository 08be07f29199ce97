"""After a correction or a withdrawal, a patient is shown as her twin, whose values were right."""

import re
from datetime import datetime, timedelta

import pytest
from served_pages import pages_of

from p2pmed.aio.clock import SystemClock
from p2pmed.medical import ClinicVisit, Measurements, MedicationOrder, replace
from p2pmed.medical.care.visits.resources import readings_of
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.json import encode_json
from p2pmed.values import asdict
from tests.web.pages.test_what_is_told import program

PRESSURE, HEADACHE = {"lower": "85"}, {"signs": ["Strong headache"]}
CASES = {
    # The measurement, its wrong and right value; what else the check-in has; what the visit has.
    "down": ("upper", "183", "138", PRESSURE, {}),
    "up": ("upper", "138", "183", PRESSURE, {}),
    "graver": ("upper", "183", "213", PRESSURE, {}),
    "milder": ("upper", "213", "183", PRESSURE, {}),
    "beside another": ("upper", "213", "138", PRESSURE | {"oxygen": "91"}, {}),
    "beside a sign": ("upper", "183", "138", PRESSURE | {"signs": ["Has a fit now"]}, {}),
    "with its sign": ("upper", "183", "138", PRESSURE | HEADACHE, {}),
    "up to its sign": ("upper", "138", "183", PRESSURE | HEADACHE, {}),
    "sign at the visit": ("upper", "183", "138", PRESSURE, HEADACHE),
    "first of two": ("sugar", "3.5", "5.5", {}, {"sugar": "3.6"}),
    "up to the first of two": ("sugar", "5.5", "3.5", {}, {"sugar": "3.6"}),
    "answered": ("sugar", "2.1", "2.4", {}, {"done": "treated"}),
    "answered for nothing": ("sugar", "2.1", "5.1", {}, {"done": "treated"}),
    "withdrawn": ("sugar", "2.1", None, {"pulse": "70"}, {}),
    "withdrawn beside another": ("sugar", "2.1", None, {"oxygen": "86"}, {"temperature": "39.5"}),
}


@pytest.fixture
async def lone(opened_at, monkeypatch):
    """A clinic, and a function that lets minutes pass from 08:00 tomorrow on."""
    node, real = await opened_at("Desk", "clinic", "shan/mu"), SystemClock.wall_ms
    morning = (datetime.now() + timedelta(1)).replace(hour=8, minute=0, second=0)
    ahead = [int((morning - datetime.now()).total_seconds() * 1_000)]
    monkeypatch.setattr(SystemClock, "wall_ms", lambda clock: real(clock) + sum(ahead))
    return node, lambda minutes: ahead.append(minutes * 60_000)


async def register(node, family, **more):
    who = {"family": family, "birth_date": "1955-04-05", "gender": "male"} | more
    return (await node.registration.receive(**who, another_person=True)).patient


def words(page):
    page = re.sub(r"(?s)<(datalist|script|svg)\b.*?</\1>", " ", page)
    return " ".join(re.sub(r"<[^>]+>|[\u2066-\u2069]|\d\d:\d\d", " ", page).split())


async def first_reading(node, patient, name):
    records = (await node.charts._open(patient)).records
    found = ((at, e) for at, e in records if e["resourceType"] == "Observation")
    return next((at, e) for at, e in found if name in [each.name for each in readings_of(e)])


async def on_its_entry(node, patient, name, wrong, right):
    record, _ = await first_reading(node, patient, name)
    if right:
        await node.visits._amend_measurement(record, sure=True, **{name: right})
    else:
        await node.patients.take_back(patient, record, reason="wrong-patient")


async def as_fhir(node, patient, name, wrong, right):
    record, members = await first_reading(node, patient, name)
    if right:
        raw = re.sub(rf'("value": ?){wrong}', rf"\g<1>{right}", encode_json(members).decode())
        await node.patients.amend(record, raw.encode(), reason="typing-error")
    else:
        await node.patients.retract(record, reason="wrong-patient")


async def at_check_in(node, patient, name, wrong, right):
    record, _ = await first_reading(node, patient, name)
    await node.visits.arrive(patient, wrong=[record], sure=True, **{name: right})


async def shown(node, site, patient, family):
    """What her page, Today, her sheet and the register say of her, without the history."""
    *_, hits = await site.post("/find", who=family)
    path = re.search(r'href="(/p/\w+)', hits.partition("<main")[2])[1]
    page = (await site.get(path)).partition("<main")[2].partition('id="log"')[0]
    sheet = (await site.get(f"{path}/visit/slip")).partition("<article")[2].partition("</art")[0]
    rows = [
        each for each in (await node.visits.today(limit=100)).waiting if each.patient == patient
    ]
    register = (await node.reports.register(str(clinic_today(node))[:7])).lines
    [line] = (asdict(each) for each in register if family in each.name)
    return {
        "page": sorted(words(page.partition('class="cols')[2]).replace(",", "").split()),
        "sheet": sorted(words(sheet).partition("Measurements")[2].replace(";", "").split()),
        "today": [(each.level, sorted(each.danger)) for each in rows],
        "register": [words(line[each]) for each in ("pressure", "temperature", "tests")],
    }


@pytest.mark.parametrize(
    "correct",
    [on_its_entry, *(pytest.param(e, marks=pytest.mark.lengthy) for e in (as_fhir, at_check_in))],
)
async def test_a_corrected_patient_equals_her_twin(lone, correct):
    node, wait = lone
    found, expected = {}, {}
    async with pages_of(node) as site:
        for letter, (case, (name, wrong, right, door, visit)) in zip(
            "abcdefghiklmnop", CASES.items()
        ):
            if correct is at_check_in and not right:
                continue
            families = f"Ga{letter}{letter}o", f"Li{letter}{letter}u"
            her, twin = [await register(node, each) for each in families]
            await node.visits.arrive(her, sure=True, **door, **{name: wrong})
            await node.visits.arrive(twin, sure=True, **door, **({name: right} if right else {}))
            wait(1)
            if correct is at_check_in:
                await correct(node, her, name, wrong, right)
                wait(1)
            for each in (her, twin):
                await node.visits.record(each, diagnoses=["Diabetes"], sure=True, **visit)
            wait(1)
            if correct is not at_check_in:
                await correct(node, her, name, wrong, right)
            found[case] = await shown(node, site, her, families[0])
            expected[case] = await shown(node, site, twin, families[1])
    assert [bool(expected[each]["today"]) for each in ("down", "up")] == [False, True]
    assert {e: (found[e], it) for e, it in expected.items() if found[e] != it} == {}


async def test_a_withdrawn_test_ends_its_alarm_and_no_other(lone):
    node, wait = lone
    patient = await register(node, "Gao")
    tests = ["Blood sugar: 2.0 mmol/L", "Potassium: 7.1 mmol/L", "Urine strip, ketones: 3+"]
    await node.visits.record(patient, tests=tests, signs=["Has a fit now"])
    for gone in ("2", "7.1", "3+"):
        assert gone in " ".join((await node.visits.before(patient)).danger)
        opened = await node.charts._open(patient)
        results = (at for at, each in opened.records if each["resourceType"] == "Observation")
        record = next(at for at in results if gone in opened.said[at][0].sentence())
        wait(1)
        await node.patients.take_back(patient, record, reason="wrong-patient")
    assert (await node.visits.before(patient)).danger == ("Has a fit now",)


async def test_a_reading_of_a_corrected_visit_leaves_the_others_their_alarm(lone):
    node, wait = lone
    patient = await register(node, "Gao")
    await node.visits.arrive(patient, upper="183", lower="85")
    wait(5)
    stored = await node.visits.read((await node.visits.record(patient, pulse="70")).receipt.id)
    typed = stored.visit.measurements.as_typed() | {"sugar": "2.1"}
    await node.visits.amend(
        stored.record, replace(stored.visit, measurements=Measurements.typed(typed))
    )
    await on_its_entry(node, patient, "sugar", "2.1", None)
    [row] = (await node.visits.today()).waiting
    assert (row.level, [*row.danger]) == ("next", ["Pressure, upper 183 mmHg"])


async def test_an_answer_covers_no_graver_value_and_a_transfer_stays(lone):
    node, _ = lone
    treated, sent = await register(node, "Gao"), await register(node, "Liu")
    for patient, done in ((treated, "treated"), (sent, "sent")):
        await node.visits.record(patient, upper="183", lower="85", done=done)
    await on_its_entry(node, treated, "upper", "183", "213")
    await on_its_entry(node, sent, "upper", "183", "138")
    [row] = (await node.visits.today()).waiting
    assert (row.patient, row.level) == (treated, "first")
    assert await node.visits._dangers(sent) == ("Read it in the record",)


async def test_an_alarm_hides_no_planned_visit(lone):
    node, wait = lone
    patient = await register(node, "Gao")
    await node.visits.record(patient, diagnoses=["Diabetes"], oxygen="86")
    await node.visits.plan(patient, node.desk.days.this_day() + 1)
    for days, title in ((1, "expected"), (9, "missed")):
        wait(days * 24 * 60)
        async with pages_of(node) as site:
            page = await site.get("/today")
        assert "Gao" in page.partition(f'id="{title}"')[2].partition("</section>")[0]


@pytest.mark.parametrize("form", ["visit", "arrive"])
@pytest.mark.parametrize(
    ("test", "result", "row", "asks"),
    [
        ("Fasting blood sugar", "2.0 mmol/L", "blood-sugar", True),
        ("Serum potassium level", "7.1 mmol/L", "potassium", True),
        ("Urine sugar", "2.0 mmol/L", "other-test", True),
        ("Fasting blood sugar", "5.0 mmol/L", "", False),
    ],
)
async def test_a_form_asks_which_test_a_dangerous_result_is(lone, form, test, result, row, asks):
    node, _ = lone
    patient = await register(node, "Gao")
    async with pages_of(node) as site:
        path, typed = f"{await site.find('Gao')}/{form}", {"test": test, "result": result}
        *_, page = await site.post(path, **typed)
        assert ("is dangerous if this test is" in page) is asks
        kinds = [each.kind for each in await node.patients.timeline(patient)]
        assert ("Observation" in kinds) is not asks
        if asks:
            assert f'value="{row}"' in page
            await site.post(path, **typed, **{f"as test {test}: {result}": row})
    assert bool((await node.visits.before(patient)).danger) is (asks and row != "other-test")


async def test_a_program_is_asked_about_it_too(lone):
    node, _ = lone
    saved = await node.visits.record(await register(node, "Gao"), tests=["Fasting blood sugar: 2"])
    assert "is dangerous if" in saved.questions[0].text


async def test_a_check_in_replaces_only_the_ticked_reading(lone):
    node, wait = lone
    patient = await register(node, "Gao")
    await node.visits.arrive(patient, weight="86", sugar="7.9", meal="fasting", pulse="170")
    wait(60)
    async with pages_of(node) as site:
        page = await site.get(form := f"{await site.find('Gao')}/arrive")
        ticks = re.findall(r'name="replaces" value="(\w+)"> <bdi>([^<]*)', page)
        wrong = " ".join(record for record, said in ticks if "7.9" not in said)
        await site.post(form, replaces=wrong, weight="68", sugar="9.5", meal="after-meal")
    records = (await node.charts._open(patient)).records
    found = [
        e for _, each in records if each["resourceType"] == "Observation" for e in readings_of(each)
    ]
    assert sorted(str(each.value) for each in found) == ["68", "7.9", "9.5"]
    assert not (await node.visits.before(patient)).danger


async def test_a_reading_after_the_visit_joins_it(lone):
    node, wait = lone
    patient = await register(node, "Gao")
    await node.visits.record(patient, diagnoses=["Diabetes"], sugar="7.9", meal="fasting")
    wait(120)
    async with pages_of(node) as site:
        path = await site.find("Gao")
        for each in (path, f"{path}/arrive", f"{path}/visit"):
            assert f'href="{path}/visit?reading=1"' in await site.get(each)
        form = await site.get(f"{path}/visit?reading=1")
        hidden = dict(re.findall(r'type="hidden" name="(follows|after)" value="(\w*)"', form))
        await site.post(f"{path}/visit", **hidden, sugar="9.5", meal="after-meal")
    [line] = (await node.reports.register(str(clinic_today(node))[:7])).lines
    assert re.findall(r"([\d.]+) mmol", line.tests) == ["7.9", "9.5"]
    assert not (await node.visits.today()).waiting


async def test_a_check_in_s_reasons_are_ticked_and_printed_once(lone):
    node, wait = lone
    patient, ills = await register(node, "Gao"), ["Diabetes", "High blood pressure"]
    await node.visits.record(patient, diagnoses=ills)
    wait(24 * 60)
    await node.visits.arrive(patient, reasons=[", ".join([*ills, "Cough"])])
    async with pages_of(node) as site:
        path = await site.find("Gao")
        form = await site.get(f"{path}/visit")
        assert sorted(re.findall(r'name="reason" value="([^"]*)" checked', form)) == ills
        assert 'list="words" value="Cough"' in form
        await node.visits.record(patient, reasons=[*ills, ", ".join(ills)])
        assert words(await site.get(f"{path}/visit/slip")).count("High blood pressure") == 1


@pytest.mark.parametrize(
    ("years", "reason", "asks"),
    [(54, "G2 at term", False), (30, "Headache and cough", False), (30, "G2 at term", True)],
)
async def test_only_words_that_may_mean_a_pregnancy_ask_about_one(lone, years, reason, asks):
    node, _ = lone
    born = f"{clinic_today(node).year - years}-01-01"
    patient = await register(node, "Gao", gender="female", birth_date=born)
    saved = await node.visits.record(patient, reasons=[reason], upper="152", lower="94")
    assert any("Is she pregnant" in each for each in saved.danger.again) is asks


async def test_an_alarm_follows_on_a_second_laptop(opened_at, meet):
    desk, doctor = [await opened_at(name, "clinic", "shan/mu") for name in ("Desk", "Doctor")]
    await meet(desk, doctor)
    await desk.consent.renew()
    patient = await register(desk, "Gao")
    await desk.visits.record(patient, upper="183", lower="85", oxygen="91")
    await meet(desk, doctor)
    await on_its_entry(doctor, patient, "upper", "183", "138")
    await meet(desk, doctor)
    for each in (desk, doctor):
        assert (await each.visits.before(patient)).danger == ("Oxygen 91 %",)


@pytest.mark.parametrize("way", ["DELETE", "PUT", "transaction"])
async def test_an_alarm_follows_a_change_over_fhir(lone, way):
    node, _ = lone
    patient = await register(node, "Gao")
    await node.visits.record(patient, sugar="2.1")
    async with pages_of(node) as site:
        lab = program(site, node.tokens.create("lab", may=("*",)).secret)
        [found] = (await lab("GET", f"/fhir/Observation?patient={patient.hex()}"))[1]["entry"]
        url, sugar = f"Observation/{found['resource']['id']}", found["resource"]
        sugar["valueQuantity"]["value"] = 5.1
        entry = {"resource": sugar, "request": {"method": "PUT", "url": url}}
        bundle = {"resourceType": "Bundle", "type": "transaction", "entry": [entry]}
        asked = {"DELETE": (), "PUT": (sugar,)}
        await (
            lab(way, f"/fhir/{url}", *asked[way]) if way in asked else lab("POST", "/fhir", bundle)
        )
    assert not (await node.visits.before(patient)).danger


async def test_a_changed_dose_is_not_told_as_a_stop(lone):
    node, wait = lone
    patient, name = await register(node, "Gao"), "Metformin 500 mg tablet"
    first = MedicationOrder(medicine=name, dose=1, times=1, days=30)
    changed = ClinicVisit(orders=(replace(first, times=2, replaces=name),))
    for visit in (ClinicVisit(orders=(first,)), changed, ClinicVisit(stopped=(name,))):
        assert not (await node.visits.save(patient, visit)).held_orders
        wait(24 * 60)
    async with pages_of(node) as site:
        history = words((await site.get(await site.find("Gao"))).partition('id="log"')[2])
    assert re.findall("stopped|now changed", history) == ["stopped", "now changed"]


async def test_a_sign_outlives_the_alarm_that_held_it(lone):
    node, _ = lone
    patient = await register(node, "Gao")
    saved = await node.visits.record(patient, upper="183", lower="85", **HEADACHE)
    await on_its_entry(node, patient, "upper", "183", "138")
    assert not (await node.visits.before(patient)).danger
    assert (await node.visits.read(saved.receipt.id)).visit.danger_signs == ("Strong headache",)
