"""*Same* repeats another program's dosage only if an order of ours says all that it codes."""

import json
from datetime import timedelta

import pytest
from homes import PASSPHRASE
from served_pages import pages_of

from p2pmed.errors import Invalid
from p2pmed.medical import ClinicVisit, DoseStep, MedicationOrder
from p2pmed.medical.care.visits.orders.repeat_orders import repeated, words_only
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.fhir.display.parts import with_parts
from p2pmed.medical.fhir.display.values import dosage_text
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.supply.medicines.dosing.dosage import is_unedited
from p2pmed.medical.supply.medicines.stored_medication import medicine_order_in
from p2pmed.sentences import say

WARFARIN = "Warfarin 5 mg"
DAILY = {"frequency": 1, "period": 1, "periodUnit": "d"}


def days(count):
    return {"value": count, "unit": "d", "system": "http://unitsofmeasure.org", "code": "d"}


def much(value, unit="tablet"):
    return {"value": value, "unit": unit}


def dosage(repeat=DAILY, dose=None, **more):
    return {"doseAndRate": [{"doseQuantity": dose or much(1)}], "timing": {"repeat": repeat}} | more


def taper(first, second):
    return [
        dosage(DAILY | {"boundsDuration": days(length)}, much(tablets), sequence=at)
        for at, (tablets, length) in enumerate(((2, first), (1, second)), 1)
    ]


def route(code):
    return {"coding": [{"system": "http://snomed.info/sct", "code": code}]}


EVERY_8_HOURS = {"frequency": 1, "period": 8, "periodUnit": "h"}
BID = {"coding": [{"code": "BID"}]}
UNDERSTOOD = {
    "a route in words": [dosage(route={"text": "Oral"})],
    "a code alone": [dosage(timing={"code": BID})],
    "a code that agrees": [dosage(timing={"code": BID, "repeat": DAILY | {"frequency": 2}})],
    "yearly": [dosage(DAILY | {"periodUnit": "a"})],
    "daily": [dosage()],
    "by mouth, in milligrams": [dosage(dose=much(5, "mg"), route=route("26643006"))],
    "every 8 hours": [dosage(EVERY_8_HOURS)],
    "weekly": [dosage(DAILY | {"periodUnit": "wk"})],
    "a taper that fills its supply": taper(21, 7),
}
WORDS = {
    "a code that disagrees": [dosage(timing={"code": BID, "repeat": DAILY})],
    "three times a week": [dosage(DAILY | {"frequency": 3, "periodUnit": "wk"})],
    "weekdays": [dosage(DAILY | {"dayOfWeek": ["mon", "wed", "fri"]})],
    "a part of the day": [dosage(DAILY | {"when": ["HS"]})],
    "every 36 hours": [dosage(EVERY_8_HOURS | {"period": 36})],
    "every 5 hours": [dosage(EVERY_8_HOURS | {"period": 5})],
    "a least gap": [dosage(EVERY_8_HOURS, asNeededBoolean=True)],
    "a reason": [dosage(asNeededCodeableConcept={"text": "pain"})],
    "a limit": [dosage(maxDosePerPeriod={"numerator": much(3), "denominator": days(7)})],
    "once or twice": [dosage(DAILY | {"frequencyMax": 2})],
    "a range": [dosage(doseAndRate=[{"doseRange": {"low": much(0.5), "high": much(1)}}])],
    "five doses": [dosage(DAILY | {"count": 5})],
    "another route": [dosage(route=route("127490009"))],
    "a shorter course": [dosage(DAILY | {"boundsDuration": days(3)})],
    "a shorter taper": taper(3, 7),
    "millilitres of a tablet": [dosage(dose=much(2, "ml"))],
    "only words": [{"text": "as the clinic for clotting says"}],
}


async def chart_with(node, dosages):
    who = (await node.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    dispense = {
        "resourceType": "MedicationDispense",
        "status": "completed",
        "subject": {"reference": f"Patient/{who.hex()}"},
        "whenHandedOver": str(clinic_today(node)),
        "daysSupply": days(28),
        "medicationCodeableConcept": {"text": WARFARIN},
        "dosageInstruction": dosages,
    }
    await node.patients.add(json.dumps(dispense).encode(), patient=who)
    return await node.charts.read(who)


async def test_a_dosage_that_is_read_in_part_has_no_same(opened_at):
    node = await opened_at("Mu")
    for name, dosages in (UNDERSTOOD | WORDS).items():
        chart = await chart_with(node, dosages)
        assert bool(words_only(chart, WARFARIN)) is (name in WORDS), name
    with pytest.raises(Invalid, match="cannot be copied"):
        repeated(chart, WARFARIN)


async def test_a_text_that_says_more_than_its_codes_has_no_same(opened_at):
    node, twice = await opened_at("Mu"), DAILY | {"frequency": 2}
    same = (
        "1 tablet twice daily.",
        "1 tab BID",
        "每次1片，每日2次",
        "5 mg every 12 hours for 28 days",
    )
    more = ("1 tablet twice daily except Sundays", "1 tablet tds", "1-2 tablets bd", "2 tablets bd")
    more += ("1 tablet twice weekly", "1 tablet bd prn", "1 tablet bd im", "每次1片，每周2次")
    more += (
        "1/2 tablet twice a day",
        "1 tablet every 2 days",
        "1 tablet bd for 5 days",
        "1 tablet",
    )
    more += ("1 tablet bd, 10 tablets", "1 tablet, bd, on market days")
    for text in (*same, *more):
        chart = await chart_with(node, [dosage(twice, text=text)])
        assert bool(words_only(chart, WARFARIN)) is (text in more), text
    told = dosage(text="1 tablet daily, with food", patientInstruction="with food")
    again = repeated(await chart_with(node, [told]), WARFARIN)
    assert (again.dose, again.times, again.directions) == (1, 1, "with food")


def test_numbers_are_copied_each_with_its_own_unit():
    def read(*dosages):
        members = {"dosageInstruction": [*dosages], "daysSupply": days(28)}
        return medicine_order_in(members, "Quorbex 5 mg").order

    assert read(dosage(dose=much(1.125, "mg"))).dose_words == "1.125 mg"
    assert read(dosage(dose=much(5, "mg"))).dose_words == "5 mg"  # and no tablet
    assert read(dosage(dose=much(80, "万单位"))).dose_words == "800000 IU"
    assert read(dosage(dose=much(5, "mg per dose"))).at_once() == 5_000
    first, second = taper(21, 7)
    steps = read(first, second | {"doseAndRate": [{"doseQuantity": much(2.5, "mg")}]}).phases
    assert [(e.dose_words, e.days) for e in steps] == [("2 tablets", 21), ("½ tablet", 7)]
    assert read(second, first).dose is None
    assert read(dosage(patientInstruction="x\x00" * 50_000)).dose_words == "1 tablet"
    pair = read(dosage({"when": ["MORN"]}, much(2)), dosage({"when": ["EVE"]}, much(5, "mg")))
    assert pair.directions() == "2 tablets in the morning; 1 tablet in the evening"


A_DAY, A_WEEK = ({"period": 1, "periodUnit": unit} for unit in ("d", "wk"))
RATES = [
    (A_DAY | {"when": ["MORN", "NOON", "EVE", "NIGHT"]}, 4, 1, "4 times every day"),
    (DAILY | {"timeOfDay": ["08:00:00", "20:00:00"]}, 2, 1, "2 times every day"),
    (A_DAY | {"when": ["MORN", "ACM"]}, 1, 1, "once every day"),
    ({"when": ["ACM", "HS"]}, 2, 1, "before breakfast"),
    (A_DAY | {"when": ["PC", "HS"]}, 0, 1, "? times every day"),
    (A_DAY | {"when": ["PC"], "frequency": 3}, 3, 1, "3 times every day"),
    (A_WEEK, 1, 7, "once every week"),
    (A_WEEK | {"frequency": 3}, 0, 1, "3 times every week"),
    (A_WEEK | {"dayOfWeek": ["mon", "thu"]}, 1, 3, "2 times every week"),
    ({"period": 720, "periodUnit": "min"}, 2, 1, "once every 720 minutes"),
    ({"period": 1, "periodUnit": "a"}, 1, 365, "once every year"),
    ({"frequency": 3}, 0, 1, "3 times"),
    ({"count": 6}, 0, 1, "6 times in all"),
]


async def given(node, **fields):
    who = (await node.patients.receive(family="Ko", age="40")).patient
    order = MedicationOrder(**{"medicine": "Quorbex 5 mg tablet", "dose": 1} | fields)
    await node.visits.save(who, ClinicVisit(orders=(order,)), because="As written")
    return (await node.charts.read(who)).medicines.items[0].resource


async def test_a_timing_means_the_same_in_every_record(opened_at):
    ours = await given(await opened_at("Mu"), times=1, days=28)
    for repeat, times, every, words in RATES:
        theirs = parse_json(json.dumps(dosage(repeat, text="30 minutes apart")).encode(), "record")
        corrected = ours["dosageInstruction"][0] | {"timing": theirs["timing"]}
        for record, said in (({}, theirs), (ours, theirs), (ours, corrected)):
            members = record | {"dosageInstruction": [said]}
            order = medicine_order_in(members, "Quorbex 5 mg tablet").order
            assert (order.times, order.every, order.dose_words) == (times, every, "1 tablet"), words
            assert f"1 tablet, {words}" in dosage_text(said)
            assert not is_unedited(members, order), words


async def test_our_own_dosages_are_shown_once_and_can_be_repeated(opened_at):
    node = await opened_at("Mu")
    for fields in (
        {"dose": 1.5, "times": 2, "every": 3, "days": 9, "lasting": False},
        {"dose": "1/3", "frequency": "weekly", "route": "oral", "directions": "with food"},
        {"frequency": "prn", "times": 3},
        {"dose": "thin layer", "times": 2},
        {"dose": "a little", "evening_dose": 1},
        {"dose": None, "directions": "as told"},
        {"frequency": "twice a week", "times": 2},
        {
            "times": 1,
            "days": 1,
            "steps": (DoseStep(dose=0.5, days=2),),
            "start": clinic_today(node),
        },
        {"medicine": "Saline 500 ml infusion", "dose": 500, "frequency": "once", "minutes": 90},
    ):
        members = await given(node, **fields)
        order = medicine_order_in(members).order
        assert dosage_text(members["dosageInstruction"]) == order.directions()
        assert is_unedited(members, order), fields


def test_an_earlier_releases_sentence_stands_alone_and_a_rate_as_needed_is_a_limit():
    def shown(text, **more):
        said = with_parts(dosage(DAILY | {"frequency": 2}, text=text, **more))
        return dosage_text(parse_json(json.dumps(said).encode(), "record"))

    limit = say("{0}, at most {1} a day", say("{0} as needed", "1 tablet"), 2)
    assert shown(limit, asNeededBoolean=True, route=route("26643006")) == limit
    assert shown("1 tablet 2 times a day") == "1 tablet 2 times a day"
    assert shown("PRN", asNeededBoolean=True) == "PRN, 1 tablet, at most 2 times every day"


async def test_other_programs_learn_that_doses_share_a_day_and_that_a_last_step_goes_on(opened_at):
    node = await opened_at("Mu")
    weekly = await given(node, frequency="weekly", times=2, days=28)
    [said] = weekly["dosageInstruction"]
    assert said["additionalInstruction"][0]["text"].startswith("twice on one day a week")
    earlier = {name: each for name, each in said.items() if name != "additionalInstruction"}
    assert is_unedited(weekly | {"dosageInstruction": [earlier]}, medicine_order_in(weekly).order)
    for lasting, last in ((True, ">="), (False, None)):
        taper = await given(
            node, times=1, days=7, steps=(DoseStep(dose=2, days=21),), lasting=lasting
        )
        bounds = [each["timing"]["repeat"]["boundsDuration"] for each in taper["dosageInstruction"]]
        assert [each.get("comparator") for each in bounds] == [None, last]
        assert is_unedited(taper, medicine_order_in(taper).order)
        assert medicine_order_in(taper).order.days == 28


@pytest.mark.parametrize(
    ("text", "mg"),
    [
        ("four times a day", 4_000),
        ("Four times a day after meals.", 4_000),
        ("2 tablets qds", 4_000),
        ("up to four times a day", 4_000),
        ("Take 2 tablets every 6 hours", 4_000),
        ("3 tablets twice a day", 3_000),
        ("每次2片，每日3次", 3_000),
        ("每日3次", 3_000),
        ("4 tablets once daily", 2_000),
        ("4 tablets daily", 2_000),
        ("1000 mg bd", 2_000),
        ("1 tablet tds", 2_000),
        ("once a day", 2_000),
        ("after food", 2_000),
        ("at most 8 tablets a day", 2_000),
        ("Take 2 tablets by mouth twice daily for pain", 2_000),
        ("2 tablets morning and evening", 2_000),
        ("2 tablets twice a day, at most 8 tablets a day", 2_000),
        ("2 tablets three times a week", 2_000),
        ("10 ml tds", 2_000),
        ("20 tablets", 2_000),
        ("", 2_000),
    ],
)
def test_a_text_that_makes_more_in_a_day_than_its_codes_is_counted(text, mg):
    said = dosage(DAILY | {"frequency": 2}, much(2), text=text)
    order = medicine_order_in({"dosageInstruction": [said]}, "Paracetamol 500 mg tablet").order
    assert order.a_day() == mg * 1_000


async def test_the_check_adds_what_the_chart_shows_of_a_text(opened_at):
    node, name = await opened_at("Mu"), "Paracetamol 500 mg tablet"
    await node.medicines.adopt()
    who = (await node.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    request = {
        "resourceType": "MedicationRequest",
        "status": "active",
        "intent": "order",
        "subject": {"reference": f"Patient/{who.hex()}"},
        "authoredOn": str(clinic_today(node)),
        "medicationCodeableConcept": {"text": name},
        "dosageInstruction": [dosage(dose=much(2), text="four times a day")],
    }
    await node.patients.add(json.dumps(request).encode(), patient=who)
    checked = await node.medicines.check(who, name, "1", frequency="once")
    [dose] = (each for each in checked.checks if each.name == "dose")
    assert "4500 mg a day" in dose.fact


async def test_the_chart_shows_every_step_of_the_longest_taper(opened_at):
    node, name = await opened_at("Mu"), "Prednisolone 5 mg tablet"
    who = (await node.patients.receive(family="Ko", age="40")).patient
    steps = tuple(DoseStep(dose=halves / 2, days=3) for halves in range(19, 0, -1))
    order = MedicationOrder(medicine=name, dose=10, times=1, days=3, steps=steps)
    await node.visits.save(who, ClinicVisit(orders=(order,)), because="Polymyalgia")
    [line] = (await node.charts.show(who)).medicines.lines
    assert line.text.startswith(f"{name}: 10 tablets")
    assert line.text.count("for 3 days") == 20
    told = resource_description((await node.charts.read(who)).medicines.items[0].resource)
    assert told.sentence() == line.text
    assert told.line().startswith(f"{name}: 10 tablets")  # a line that is cut keeps the strength


async def ordered(node, name, timing, days_ago=0):
    who = (await node.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    request = {
        "resourceType": "MedicationRequest",
        "status": "active",
        "intent": "order",
        "subject": {"reference": f"Patient/{who.hex()}"},
        "authoredOn": str(clinic_today(node) - timedelta(days_ago)),
        "medicationCodeableConcept": {"text": name},
        "dosageInstruction": [dosage(timing=timing)],
    }
    await node.patients.add(json.dumps(request).encode(), patient=who)
    return who


@pytest.mark.parametrize(("code", "outcome"), [("MO", "unknown"), ("QD", "clear")])
async def test_an_order_whose_doses_cannot_be_counted_is_no_refill(opened_at, code, outcome):
    node, name = await opened_at("Mu"), "Paracetamol 500 mg tablet"
    await node.medicines.adopt()
    who = await ordered(node, name, {"code": {"coding": [{"code": code}]}})
    found = await node.medicines.check(who, name, "1", times=1, days=5)
    [dose] = (each for each in found.checks if each.name == "dose")
    assert (dose.outcome, name in dose.fact) == (outcome, outcome == "unknown")


@pytest.mark.parametrize("days_ago", [1, 12])
async def test_the_form_tells_a_finished_course_from_a_running_one(opened_at, days_ago):
    node, week = await opened_at("Mu"), DAILY | {"boundsDuration": days(7), "when": ["HS"]}
    await ordered(node, "Erythromycin 250 mg tablet", {"repeat": week}, days_ago)
    async with pages_of(node, PASSPHRASE) as pages:
        page = await pages.get(f"/p/{(await pages.find('Ko')).split('/')[2]}/visit")
    assert "cannot be copied" in page
    assert ("An earlier medicine" in page) is (days_ago > 7)
    assert 'name="stop"' in page


@pytest.mark.parametrize("is_in_visit", [False, True])
async def test_a_stop_answers_the_question_about_a_guessed_end(opened_at, is_in_visit):
    node, name = await opened_at("Mu"), "Erythromycin 250 mg tablet"
    await node.medicines.adopt()
    who = await ordered(node, name, {"repeat": DAILY | {"boundsDuration": days(7)}}, 12)

    async def is_named():
        found = await node.medicines.check(who, "Simvastatin 20 mg tablet", "1", times=1, days=5)
        return any(name in each.fact for each in found.checks)

    assert await is_named()
    if is_in_visit:
        await node.visits.save(who, ClinicVisit(stopped=(name,)))
    else:
        await node.episodes.stop(who, "erythromycin")
    assert not await is_named()
