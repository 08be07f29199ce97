"""Readings from home: by every way in, to an alarm or a task, and out of the lists again."""

from __future__ import annotations

import json
import re
import time
from datetime import date
from decimal import Decimal

import pytest

from p2pmed.errors import Invalid
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical import Correction, Demographics, PatientName
from p2pmed.medical.care.monitoring.advice import advice_for, needs_asking, unchecked
from p2pmed.medical.care.monitoring.alarm_rules import OLD, History, median_text
from p2pmed.medical.care.monitoring.device_files import read_device_file
from p2pmed.medical.care.monitoring.facts import (
    Bearing,
    Born,
    Dealt,
    Diagnosed,
    Plan,
    Taken,
    Weighed,
    facts_of,
)
from p2pmed.medical.care.monitoring.resources import (
    Done,
    Measure,
    Origin,
    observations,
    read_typed,
)
from p2pmed.medical.care.visits.resources import VisitSubject
from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.catalogue.rows import SUBSTANCE_SYSTEM
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.patient.chart import Age, chart_of
from p2pmed.medical.patient.chart.pregnancy_clues import Clue, Says
from p2pmed.medical.record.keys.category_keys import Category
from p2pmed.medical.record.typed.fields import DIED
from p2pmed.medical.supply.medicines.names import MedicineResolver
from p2pmed.values import replace

DAY = 20_800
WRITTEN_MS = (DAY + 99) * 86_400_000
ADULT = Born(birth_date="1960-01-01", gender="female", died=False)


async def person(node, name="Mei", born="1968-03-01", phone=""):
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(text=name),),
        birth_date=born,
        gender="female",
        phone=phone,
    )
    return (await node.patients.register(who))[0]


def ago(node, days, minute=420):
    return node.desk.days.clock_ms(node.desk.days.this_day() - days, minute)


def taken(name, *texts, step=1):
    """One reading a day, as it would be written and read again."""
    found = []
    for number, text in enumerate(texts):
        about = VisitSubject(patient=bytes(16), visit="", at=day_text(DAY + step * number))
        [raw] = observations(about, read_typed({name: text}, Age()), Origin())
        found += facts_of(
            bytes([number]) * 32, parse_json(raw, "x"), written_ms=WRITTEN_MS, mine=True
        )
    return found


def condition(text):
    return {"resourceType": "Condition", "code": {"text": text}, "recordedDate": "2026-12-01"}


@pytest.mark.parametrize(
    ("name", "texts", "expected"),
    [
        ("upper", ["134/84"] * 3, []),
        ("upper", ["179/109"], []),
        ("upper", ["180/100"], [("pressure", "today")]),
        ("upper", ["150/110"], [("pressure", "today")]),
        ("upper", ["205/100"], [("pressure", "now")]),
        ("upper", ["135/80", "120/80", "150/80"], [("pressure", "soon")]),
        ("upper", ["165/80", "120/80", "160/80"], [("pressure", "today")]),
        ("upper", ["165/95", "165/95", "165/95", "120/80", "122/80"], []),
        ("upper", ["185/95", "120/80", "120/80", "120/80"], [("pressure", "today")]),
        ("upper", ["172/105", "175/106"], [("pressure", "today")]),
        ("upper", ["150/90", "175/106"], []),
        ("upper", ["90/60"], []),
        ("upper", ["85/50"], [("low pressure", "today")]),
        ("pulse", ["129"], []),
        ("pulse", ["39"], [("pulse", "today")]),
        ("pulse", ["42", "43"], [("", "today")]),
        ("pulse", ["72 次/分"], []),
        ("upper", ["130"], [("", "today")]),
        ("temperature", ["34.9"], [("temperature", "now")]),
        ("pulse", ["130"], [("pulse", "today")]),
        ("upper", ["1300/80"], [("", "today")]),
        ("upper", ["80/130"], [("", "today")]),
        ("sugar", ["126"], [("", "today")]),
        ("sugar", ["45"], [("", "now")]),
        ("sugar", ["126 mg/dl"], []),
        ("sugar", ["70 mg/dl"], []),
        ("sugar", ["69 mg/dl"], [("low sugar", "now")]),
        ("sugar", ["0,45 g/l"], [("low sugar", "now")]),
        ("sugar", ["1.2 g/L"], []),
        ("sugar", ["< 2.2 mmol/L"], [("", "now")]),
        ("oxygen", ["<70"], [("", "now")]),
        ("sugar", ["Lo"], [("low sugar", "now")]),
        ("sugar", ["Hi", "3,1"], [("low sugar", "now"), ("sugar", "today")]),
        ("oxygen", ["94"], []),
        ("oxygen", ["93"], [("oxygen", "today")]),
        ("oxygen", ["89%", "93"], [("oxygen", "now")]),
        ("weight", ["70", "73"], []),
        ("temperature", ["39.4"], []),
        ("temperature", ["39.5"], [("temperature", "today")]),
        ("breaths", ["29"], []),
        ("breaths", ["30"], [("breaths", "today")]),
    ],
)
def test_each_threshold_holds_from_its_published_value_on(name, texts, expected):
    """Whatever the order of arrival. A trend ends by itself, and a single value does not."""
    readings = taken(name, *texts)
    for order in (readings, readings[::-1]):
        assert [(e.topic, e.urgency) for e in History([ADULT, *order]).alarms()] == expected


@pytest.mark.parametrize(
    ("texts", "expected"),
    [(["Lo"], "Lo"), (["5.6", "Lo"], "Lo … 5.6 mmol/L"), (["Hi", "6", "7"], "7 mmol/L")],
)
def test_a_meters_word_is_no_number_in_a_median(texts, expected):
    """It only has its place in the order."""
    assert median_text(taken("sugar", *texts)) == expected


@pytest.mark.parametrize("code", ["99504-3", "105272-9", "1558-6", "76629-5"])
def test_a_sensors_low_sugar_raises_an_alarm(code):
    """Under the codes for the fluid under the skin, and for fasting."""
    sent = {
        "resourceType": "Observation",
        "status": "final",
        "performer": [{"reference": "Patient/1"}],
        "code": {"coding": [{"system": "http://loinc.org", "code": code}]},
        "effectiveDateTime": day_text(DAY),
        "valueQuantity": {"value": 45, "code": "mg/dL"},
    }
    facts = facts_of(
        b"r", parse_json(json.dumps(sent).encode(), "x"), written_ms=WRITTEN_MS, mine=True
    )
    assert [each.topic for each in History([ADULT, *facts]).alarms()] == ["low sugar"]


async def test_an_alarm_says_why_it_is_in_doubt_and_today_counts_all(clinic):
    """Though *Today* shows ten of them."""
    node = clinic.node
    mei = await person(node)
    await node.monitoring.record(mei, pressure="1300/80", sugar="< 2.2")
    saved = await node.monitoring.record(mei, pulse="70", at=node.desk.now_ms() + 7_200_000)
    assert {each.question for each in saved.alarms} == {
        "1300/80? That cannot be right",
        "The meter gave a limit, and no value: measure again",
        "The time of this reading cannot be right: ask when it was taken",
    }
    await node.monitoring.upload(
        mei, "date,pulse\n" + "".join(f"2020-01-0{day},900\n" for day in range(1, 10))
    )
    page = await clinic.get("/today")
    assert "Alarms from home readings <span>12</span>" in page
    assert page.count("What was done?") == 10


async def test_an_alarm_shows_what_was_measured_since(clinic):
    """It stays until somebody deals with it, and nobody calls without knowing the later value."""
    node = clinic.node
    mei = await person(node)
    (alarm,) = (await node.monitoring.record(mei, sugar="3.2", at=ago(node, 10))).alarms
    assert alarm.later is None
    await node.monitoring.record(mei, sugar="5.8", at=ago(node, 1))
    assert re.search(
        r"3\.2.*Measured again after the alarm.*5\.8", await clinic.get("/today"), re.DOTALL
    )


def test_a_trend_needs_two_days_and_rests_after_somebody_dealt_with_it():
    """Else a patient who measures daily is on the list daily."""
    assert not History([ADULT, *taken("upper", *["150/95"] * 5, step=0)]).alarms()
    readings = taken("upper", *["150/95"] * 17)
    dealt = Dealt(tuple(each.record[:8].hex() for each in readings[:3]))
    assert not History([ADULT, dealt, *readings[:-1]]).alarms()
    assert History([ADULT, dealt, *readings]).alarms()[0].median == "150/95 mmHg"


def test_weight_and_breaths_alarm_by_who_the_patient_is():
    """Two kilograms in three days with heart failure; fast breathing at a child's age."""
    ill = Diagnosed(b"c", json.dumps(condition("Heart failure")).encode())
    assert History([ADULT, ill, *taken("weight", "70", "71", "71.5", "72")]).alarms()
    assert not History([ADULT, ill, *taken("weight", "70", "71", "71", "71.5", "72")]).alarms()
    child, breaths = Born(birth_date="2025-01-01", gender="", died=False), taken("breaths", "52")
    assert [each.urgency for each in History([child, *breaths]).alarms()] == ["now"]
    assert History(breaths).alarms(), "an unknown age may be a child's"


def test_a_reading_that_cannot_be_true_closes_no_task():
    """The task is due a week after the last reading that has a value."""
    plan = Plan(record=b"", measure=Measure.SUGAR, every=7, since=DAY - 1, until=0, mine=True)
    assert History(taken("sugar", "6", "126")).due(plan) == DAY + 7


@pytest.mark.parametrize(
    ("quantity", "text", "doubted"),
    [
        ({"value": 45, "code": "mg/dL"}, "2.5 mmol/L", False),
        ({"value": 45, "code": "g/L"}, "45 g/L", True),
        ({"value": 450, "code": "mmol/L"}, "450 mmol/L", True),
    ],
)
def test_a_devices_observation_is_converted_or_doubted(quantity, text, doubted):
    """As a gateway sends it over FHIR."""
    sent = {
        "resourceType": "Observation",
        "status": "final",
        "category": [{"coding": [{"code": "phd"}]}],
        "code": {"coding": [{"system": "http://loinc.org", "code": "2339-0"}]},
        "effectiveDateTime": "2026-12-01T07:00:00Z",
        "valueQuantity": quantity,
    }
    [found] = facts_of(
        b"", parse_json(json.dumps(sent).encode(), "x"), written_ms=WRITTEN_MS, mine=True
    )
    assert isinstance(found, Taken)
    assert (found.text, found.doubted) == (text, doubted)


def test_a_meters_file_is_read_by_its_own_names_and_units():
    """A column that is not read is named."""
    text = (
        'Date;Time;"Systolic (mmHg)";DIA;Glucose [mg/dL];Model\n31/03/2026;7:30 AM;150;95;126;x\n'
    )
    lines, left_out = read_device_file(text + "01/04/2026;08:00;-;-;99;\n")
    rows = [[e.typed.get(name, "") for name in ("upper", "lower", "sugar")] for e in lines]
    assert rows == [["150 mmHg", "95", "126 mg/dL"], ["", "", "99 mg/dL"]]
    assert (lines[1].stamp.date, left_out.columns) == ("2026-04-01", ("Model",))
    [line], _ = read_device_file("Date-Time;Puls\n16.12.2022 - 14:33;83 bpm\n")
    assert (line.stamp.date, line.stamp.second) == ("2022-12-16", 52_380)


@pytest.mark.parametrize(
    ("head", "line", "read"),
    [
        ("glucose,unit", "25,mg/dL", {"sugar": "25 mg/dL"}),
        ("weight,pulse,Weight unit", "140,70,lb", {"weight": "140 lb", "pulse": "70"}),
        ("BP (mmHg),pulse", "150/95,70", {"upper": "150/95", "pulse": "70"}),
        ("血压(kPa)", "20/12", {"upper": "20/12 kPa"}),
        ("sys,dia,BP", "150,95,150/95", {"upper": "150", "lower": "95"}),
        ("sugar,Unit of measure", "25,mg/dL", {"sugar": "25 mg/dL"}),
        ("sugar,in", "25,mg/dL", {"sugar": "25 mg/dL"}),
        ("weight,units", "9,st", {"weight": "9 st"}),
        ("glucose (mmol/L),unit", "25,mg/dL", {"sugar": "25 mmol/L mg/dL"}),
        ("Systole,heart_rate,bodyweight,User", "null,70,72.0,1", {"pulse": "70", "weight": "72.0"}),
        ("Glucose mg/dL,meal,Device", "99,Before meal,Meter 3", {"sugar": "99 mg/dL"}),
        ("sys,Pulse pressure,fat,Irregular heartbeat", "150,55,20%,Detected", {"upper": "150"}),
        ("glucose,Insulin (units),source", "5,8,user", {"sugar": "5"}),
    ],
)
def test_a_unit_in_its_own_column_belongs_to_its_number(head, line, read):
    """Else a sugar of 25 mg/dL, an emergency, is a high one."""
    [found], _ = read_device_file(f"Patient,Mei\nDate-Time,{head}\n2026-03-31,{line}\n")
    assert found.typed == read


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("date,user,sys\n2026-03-31,1,120\n2026-03-31,2,190\n", "'1' mean in the column 'user'"),
        ("date,type,glucose\n2026-03-31,Fasting,5\n2026-03-31,Ketone,0.6\n", "'Ketone' mean"),
        ("date,glucose,meal\n2026-03-31,5,1\n2026-03-31,3,9,\n", "line 3: glucose: a comma"),
        ("date,sugar,test\n2026-03-31,5,\n2026-03-31,0.6,Ketone\n", "the column 'test'"),
        ("date,sys,who\n2026-03-31,190,wife\n", "the column 'who'"),
        ("date,sys,Valid\n2026-03-31,190,false\n", "the column 'Valid'"),
        ("date,sys,timezone\n2026-03-31 08:00,190,CST\n", "time zone"),
        ("date,sys,sys 2\n2026-03-31,130,195\n", "'sys 2' contain another"),
        ("date,sugar,after meal\n2026-03-31,5.5,22.1\n", "contain another reading"),
        ("date,sys,note\n2026-03-31,,chest pain\n", "line 2: a note without"),
        ("date,temp,note\n2026-03-31,39,8\n", "line 2: temp: a comma"),
    ],
)
def test_a_file_with_numbers_that_are_not_the_patients_is_refused(text, said):
    """Many meters keep two people's readings."""
    with pytest.raises(Invalid, match=said):
        read_device_file(text)


@pytest.mark.parametrize(
    ("text", "read", "left_out"),
    [
        ("date,sugar,type\nD,5,\nD,2.4,Control solution", ["5"], (3,)),
        ("date,sugar,QC\nD,5.0,0\nD,2.4,1", ["5.0"], (3,)),
        ("date,sys,dia,BP\nD,130,80,195/125", ["130", "80", "195/125"], ()),
        (
            "Device Timestamp,Record Type,Historic Glucose mg/dL,Scan Glucose mg/dL,Ketone mmol/L\n"
            "D,0,99\nD,1,,120\nD,3,,,0.6",
            ["99 mg/dL", "120 mg/dL"],
            (4,),
        ),
        (
            "Index,Timestamp (YYYY-MM-DDThh:mm:ss),Event Type,Glucose Value (mmol/L)\n"
            "1,,FirstName\n2,,Alert,3.1\n3,D,EGV,6.4\n4,D,EGV,Low",
            ["6.4 mmol/L", "Low"],
            (2, 3),
        ),
        (
            "Serial number;Download date;Download time\nU1;08.12.2015;17:04\n"
            "Date;Time;Result;Unit;Temperature warning;Before meal;Control test\n"
            "D;08:00;99;mg/dl;;X;\nD;09:00;40;mg/dl;;;X",
            ["99 mg/dL"],
            (1, 2, 5),
        ),
        (
            "#,Date and Time,BGValue[mmol/L],Meal Marker\n1,D 07.30.00,7.2,No mark",
            ["7.2 mmol/L"],
            (),
        ),
    ],
)
def test_only_the_patients_readings_are_taken_of_a_makers_file(text, read, left_out):
    """Tests of the meter, ketones and the limits of alerts are left out, and named."""
    lines, left = read_device_file(re.sub(r"\bD\b", "2026-03-31", text))
    assert ([e for line in lines for e in line.typed.values()], left.lines) == (read, left_out)


def test_a_zone_by_its_name_has_summer_time():
    """And the half of the day is found under any name."""
    rows = "".join(f"2026-{e}-15,7:30,PM,Europe/Paris,140\n" for e in ("01", "07"))
    lines, _ = read_device_file(f"date,time,period,timezone,sys\n{rows}")
    assert [(e.stamp.second, e.stamp.zone_s) for e in lines] == [(70_200, 3_600), (70_200, 7_200)]


async def test_the_time_in_a_file_is_read_whole_or_doubted(opened_at):
    """The half of the day in its own column, and a clock that a new battery has reset."""
    node = await opened_at("clinic")
    mei, day = await person(node), day_text(node.desk.days.this_day() - 2)
    lines = f"{day},7:30,PM,140,79\n{day},9:00,AM,130,70\n2000-01-01,12:05,AM,120,80\n"
    await node.monitoring.upload(mei, f"date,time,AM/PM,sys,dia\n{lines}")
    readings = (await node.monitoring.show(mei)).readings
    assert [(each.text[:3], each.doubted) for each in readings] == [
        ("120", True),
        ("140", False),
        ("130", False),
    ]


@pytest.mark.parametrize(
    ("born", "illness", "said", "unsaid"),
    [
        ("1960", "High blood pressure", "Less salt", "Ask your"),
        ("1960", "Chronic kidney disease", "before you change what you eat", "fruit"),
        ("1960", "Diabetic nephropathy", "before you change what you eat", "fruit"),
        ("1960", "Heart failure", "how much effort", "150 to 300"),
        ("1998", "Anorexia nervosa", "how much effort", "little sugar"),
        ("1960", "Paraplegia", "how much effort", "150 to 300"),
        ("1960", "Diabetic foot ulcer", "how much effort", "150 to 300"),
        ("1940", "Repeated falls", "how much effort", "150 to 300"),
        ("1960", "Dysphagia", "before you change what you eat", "fruit"),
        ("1998", "Pregnancy", "midwife", "150 to 300"),
        ("2026-10-01", "Cough", "only breast milk", "salt"),
        ("", "Cough", "record the birth date", "hours"),
    ],
)
def test_advice_fits_the_chart_and_names_its_source(born, illness, said, unsaid):
    """General advice is withheld where it can harm."""
    who = {"birthDate": born, "gender": "female"}
    lines = list(advice_for(chart_of(who, [(b"c", condition(illness))], date(2026, 12, 20))))
    text = " ".join(each.text for each in lines)
    assert said in text
    assert unsaid not in text
    assert {each.topic for each in lines if each.source} == {"Food", "Movement", "Sleep"}


async def test_an_alarm_stays_until_a_person_closes_or_corrects_it(opened_at, ask):
    """A file counts once; a reading that arrives late is not closed with the earlier ones."""
    node = await opened_at("clinic")
    mei, watch = await person(node), node.monitoring
    day = day_text(node.desk.days.this_day() - 2)
    table = f"Date,Time,SYS,DIA,Glucose\n{day},07:00,185,100,126\n2091-01-01,07:00,120,80,\n"
    first, again = [await watch.upload(mei, table) for _ in range(2)]
    assert [(each.saved, each.doubted, each.known) for each in (first, again)] == [
        (3, 2, 0),
        (0, 0, 3),
    ]
    alarms = {each.reading.text: each for each in (await watch.alarms()).alarms}
    assert "7.0 mmol/L" in alarms["126"].question
    with pytest.raises(Invalid):
        await watch.correct(alarms["126"].reading.record, "1260")
    await watch.correct(alarms["126"].reading.record, "126 mg/dl")
    await watch.close(alarms["120/80 mmHg"].reading.record, Done.NOTHING)
    await watch.close(alarms["185/100 mmHg"].reading.record, Done.CALLED, note="Has HIV")
    assert not (await watch.alarms()).alarms
    late = await ask(
        node, "monitoring.record", patient=mei.hex(), pressure="190/100", at="2026-01-05"
    )
    assert [each["reading"]["day"] for each in late["alarms"]] == ["2026-01-05"]
    shown = await watch.show(mei)
    assert [e.text for e in shown.readings if e.measure == "pressure"][-1] == "190/100 mmHg"
    assert "7 mmol/L" in [each.text for each in shown.readings]
    await node.patients._correct(mei, Correction(died=DIED), reason="died")
    assert not (await watch.alarms()).alarms


async def test_a_gateways_observation_raises_an_alarm_where_it_was_recorded(opened_at, meet):
    """Closing it at another place ends it here; a place that only may read gets none."""
    node, other = await opened_at("clinic"), await opened_at("north", place="shan/north")
    await meet(node, other)
    mei = await person(node)
    await node.consent.grant(mei, other.keys.box_public)
    await meet(node, other)
    sent = {
        "resourceType": "Observation",
        "status": "final",
        "performer": [{"reference": f"Patient/{mei.hex()}"}],
        "code": {"coding": [{"system": "http://loinc.org", "code": "2708-6"}]},
        "effectiveDateTime": day_text(node.desk.days.this_day()),
        "valueQuantity": {"value": 86, "unit": "%"},
    }
    await other.patients.add(json.dumps(sent).encode(), patient=mei)
    await meet(node, other)
    [alarm] = (await other.monitoring.alarms()).alarms
    assert not (await node.monitoring.alarms()).alarms
    await node.monitoring.close(alarm.reading.record, Done.SEEN)
    await meet(node, other)
    assert not (await other.monitoring.alarms()).alarms


async def test_a_device_sends_over_http_and_fhir(clinic):
    """With a token; a child's fever and oxygen stand on *Today*, the most urgent first."""
    node = clinic.node
    baby = await person(node, born=day_text(node.desk.days.this_day() - 20))
    headers = {
        "Authorization": f"Bearer {node.tokens.create('meter', staff='keeper', may=('*',)).secret}"
    }
    typed = {"patient": baby.hex(), "oxygen": "93"}
    sent = {
        "resourceType": "Observation",
        "status": "final",
        "subject": {"reference": f"Patient/{baby.hex()}"},
        "category": [{"coding": [{"code": "phd"}]}],
        "code": {"coding": [{"system": "http://loinc.org", "code": "8310-5"}]},
        "effectiveDateTime": day_text(node.desk.days.this_day()),
        "valueQuantity": {"value": 101.3, "code": "[degF]"},
    }
    for path, body in (("/v1/monitoring.record", typed), ("/fhir/Observation", sent)):
        async with clinic.client.post(path, json=body, headers=headers) as answer:
            assert answer.ok, await answer.text()
    page = await clinic.get("/today")
    assert page.index("38.5 °C") < page.index("93 %")


async def test_other_records_decide_alarms_and_tasks(opened_at, monkeypatch):
    """A pregnancy under a linked registration lowers the limit; a visit closes a task, and a
    reading from home takes the place of no visit.
    """
    node = await opened_at("clinic")
    mei, twin = await person(node, born="1998"), await person(node, "Mei W", "1998")
    watch, today = node.monitoring, node.desk.days.this_day()
    await node.visits.record(
        mei, diagnoses=("High blood pressure",), at=ago(node, 40), next_visit=today - 12
    )
    assert not (await watch.record(mei, pressure="142/88")).alarms
    assert len((await node.visits.today()).missed) == 1
    await node.visits.record(twin, diagnoses=("Pregnancy",), at=ago(node, 3))
    await node.linking.link(mei, twin, reason="same-card")
    assert [each.urgency for each in (await watch.alarms()).alarms] == ["today"]
    for measure in (Measure.SUGAR, Measure.WEIGHT, Measure.PULSE):
        await watch.plan(mei, measure, 2)
    await watch.plan(mei, Measure.PULSE, 0)
    assert not (await watch.alarms()).late
    wall_ms = node.desk.clock.wall_ms
    monkeypatch.setattr(type(node.desk.clock), "wall_ms", lambda _: wall_ms() + 5 * 86_400_000)
    assert [(each.measure, each.late) for each in (await watch.alarms()).late] in (
        [("sugar", 3), ("weight", 3)],
        [("weight", 3), ("sugar", 3)],
    )
    await node.visits.record(mei, weight="60")
    await watch.record(twin, sugar="5")
    assert not (await watch.alarms()).late


async def test_a_pregnancy_lowers_the_threshold_of_fever_and_insulin_adds_a_warning(opened_at):
    """Both are known from a visit."""
    node = await opened_at("clinic")
    mei, today = await person(node, born="1998-03-01"), node.desk.days.this_day()
    insulin = {
        "resourceType": "MedicationStatement",
        "status": "active",
        "medicationCodeableConcept": {"text": "Insulin glargine"},
    }
    chart = chart_of(
        {"birthDate": "1960"},
        [(b"m", insulin)],
        date(2026, 12, 20),
        codes=MedicineResolver({}, shipped_catalogue()),
    )
    assert any("too low" in each.text for each in advice_for(chart))
    assert not (await node.monitoring.record(mei, temperature="38.2")).alarms
    await node.visits.record(mei, last_period=today - 150)
    assert [each.urgency for each in (await node.monitoring.alarms()).alarms] == ["today"]


def test_copies_of_a_reading_count_once_and_are_closed_together():
    """As from a gateway that sends again, or under two registrations; not without an hour."""
    [day_only] = taken("sugar", "2.5")
    one = replace(day_only, at=DAY * 86_400_000 + 1, when=DAY * 86_400_000 + 1)
    copy = replace(one, record=b"c" * 32)
    assert len(History([one, copy]).readings) == 1
    assert not History([one, copy, Dealt((copy.record[:8].hex(),))]).alarms()
    assert len(History([day_only, replace(copy, at=0)]).readings) == 2


def test_long_decimals_are_rounded_and_a_babys_grams_are_not():
    """What was typed stays in a note."""
    texts = [each.text for each in taken("weight", "69,61451247", "3.255", "70.10000001 kg")]
    assert texts == ["69.61 kg", "3.255 kg", "70.1 kg"]
    about = VisitSubject(patient=bytes(16), visit="", at=day_text(DAY))
    [raw] = observations(about, read_typed({"sugar": "5.5507"}, Age()), Origin())
    assert b"5.55," in raw
    assert b"typed: 5.5507" in raw


def test_advice_names_the_illnesses_that_it_does_not_know():
    """Unknown is not harmless."""
    ill = [(text.encode(), condition(text)) for text in ("Gout", "Diabetes", "Diabetes insipidus")]
    found = unchecked(chart_of({"birthDate": "1960"}, ill, date(2026, 12, 20)))
    assert sorted(found) == ["Diabetes insipidus", "Gout"]
    for code, is_named in (("E11", False), ("E11.3", True)):
        coded = {"coding": [{"system": "http://hl7.org/fhir/sid/icd-10", "code": code}]}
        ill = [(b"c", {"resourceType": "Condition", "code": coded})]
        assert bool(unchecked(chart_of({}, ill, date(2026, 12, 20)))) is is_named


async def test_a_file_keeps_its_zone_and_brings_back_nothing_that_was_put_right(opened_at):
    """A person may still type a retracted reading again."""
    node = await opened_at("clinic")
    mei, watch, day = await person(node), node.monitoring, node.desk.days.this_day() - 3
    lines = f"{day_text(day)},08:07,210,120\n{day_text(day)},09:00,1300,80\n"
    table = f"date,Time (UTC+8),sys,dia\n{lines}"
    await watch.upload(mei, table)
    slip, other = (await watch.show(mei)).readings
    assert other.at == day * 86_400_000 + 7 * 60_000
    await watch.correct(slip.record, "130/80")
    await node.patients.retract(other.record, reason="wrong-patient")
    again = await watch.upload(mei, table)
    assert (again.saved, again.known, again.alarms) == (0, 2, ())
    for old, text in ((slip, "1300/80"), (other, "210/120")):
        sent = await watch.record(mei, pressure=text, at=old.at)
        assert (sent.saved, sent.taken_back, sent.alarms) == (0, 1, ())
    assert (await watch.record(mei, pressure="210/120", at=other.at, again=True)).saved == 1
    for when in ("08:00", "2026-03"):
        with pytest.raises(Invalid, match="date"):
            await watch.upload(mei, f"date,sugar\n{when},5\n")


async def test_correcting_one_number_of_a_devices_record_keeps_the_other(opened_at):
    """Its values are shown rounded, too."""
    node = await opened_at("clinic")
    mei = await person(node)
    values = {"8480-6": (150, "mm[Hg]"), "8462-4": (95.000001, "mm[Hg]"), "8867-4": (720, "/min")}
    sent = {
        "resourceType": "Observation",
        "status": "final",
        "category": [{"coding": [{"code": "phd"}]}],
        "code": {"text": "Blood pressure"},
        "effectiveDateTime": day_text(node.desk.days.this_day()),
        "component": [
            {"code": {"coding": [{"code": code}]}, "valueQuantity": {"value": n, "code": unit}}
            for code, (n, unit) in values.items()
        ],
    }
    await node.patients.add(json.dumps(sent).encode(), patient=mei)
    [alarm] = (await node.monitoring.alarms()).alarms
    await node.monitoring.correct(alarm.reading.record, "72")
    readings = (await node.monitoring.show(mei)).readings
    assert {each.text.split()[0] for each in readings} == {"150/95", "72"}


async def test_midnight_is_an_hour_and_a_time_in_doubt_can_be_corrected(opened_at, ask):
    """A date alone stays a day, also when its value is corrected."""
    node = await opened_at("clinic")
    mei, watch = await person(node), node.monitoring
    day, midnight = day_text(node.desk.days.this_day() - 3), ago(node, 3, 0)
    await watch.upload(mei, f"date,pulse\n{day} 00:00,60\n{day},61\n")
    for pulse, at in (("62", f"{day} 00:00"), ("63", day), ("64", "2091-01-01 08:00")):
        await ask(node, "monitoring.record", patient=mei.hex(), pulse=pulse, at=at)
    found = {each.text[:2]: each for each in (await watch.show(mei)).readings}
    for at in (None, ago(node, -5)):
        with pytest.raises(Invalid, match="time of this reading cannot be right"):
            await watch.correct(found["64"].record, "64", at=at)
    assert not (await watch.correct(found["64"].record, at=ago(node, 2))).alarms
    await watch.correct(found["62"].record, "72")
    await watch.correct(found["63"].record, "73")
    readings = (await watch.show(mei)).readings
    times = {"60": midnight, "61": None, "72": midnight, "73": None, "64": ago(node, 2)}
    assert {each.text[:2]: each.at for each in readings} == times
    assert not any(each.device or each.doubted for each in readings)


def test_a_reading_in_utc_is_of_the_clinics_day(monkeypatch):
    """At +06:30, 19:00 in UTC is the next morning."""
    about = VisitSubject(patient=bytes(16), visit="", at="2026-12-24T19:00:00Z")
    [raw] = observations(about, read_typed({"sugar": "5"}, Age()), Origin())
    try:
        with monkeypatch.context() as patch:
            patch.setenv("TZ", "MMT-6:30")
            time.tzset()
            [found] = facts_of(b"", parse_json(raw, "x"), written_ms=WRITTEN_MS, mine=True)
    finally:
        time.tzset()
    assert isinstance(found, Taken)
    assert day_text(found.day) == "2026-12-25"


async def test_a_healers_word_for_a_pregnancy_counts_and_a_doubted_time_stands_apart(opened_at):
    """And a diary's pressure that a spreadsheet made a date is asked about."""
    node = await opened_at("clinic")
    mei = await person(node, born=day_text(node.desk.days.this_day() - 10_000))
    await node.traditional.record(mei, diagnoses=("妊娠恶阻",))
    [alarm] = (await node.monitoring.record(mei, pressure="150/100")).alarms
    assert alarm.urgency == "today"
    table = "date,BP\n2000-01-01 07:30,120/80\n2000-01-02,Dec-80\n"
    await node.monitoring.upload(mei, table, device="Meter")
    found = {e.text: (e.device, e.time_given) for e in (await node.monitoring.show(mei)).readings}
    assert found["120/80 mmHg"] == ("Meter", "2000-01-01 07:30")
    assert found["Dec-80"] == ("Meter", "2000-01-02")


async def test_lists_are_audited_with_what_they_show(opened_at):
    """A sugar on the list of alarms is more than a name; a second look that day adds nothing."""
    node = await opened_at("clinic")
    patient = await person(node)
    await node.monitoring.record(patient, sugar="2.1")
    await node.visits.question(patient, "May I eat rice?")
    nurse = await node.service("staff").add("Ma Aye", words="seven other words", roles=EVERY_ROLE)

    def seen():
        theirs = (each for each in node.audit.of(patient) if each.actor == nurse.person)
        return [category.value for each in theirs for category, _ in each.records]

    with node.tokens.using(
        node.tokens.of(node.tokens.create("t", staff="Ma Aye", may=("*",)).secret)
    ):
        await node.monitoring.alarms()
        assert seen() == ["demographics", "laboratory"]
        await node.monitoring.alarms()
        await node.visits.today()
        assert seen() == ["demographics", "laboratory", "general"]


def from_a_device(time, **values):
    """An Observation as a gateway writes it, at noon of ``DAY``; its codes begin with ``c``."""
    parts = [
        {
            "code": {"coding": [{"code": code[1:].replace("_", "-")}]},
            "valueQuantity": {"value": value, "code": unit},
        }
        for code, (value, unit) in values.items()
    ]
    sent = {"resourceType": "Observation", "status": "final", "effectiveDateTime": time}
    sent |= {"performer": [{"reference": "Patient/1"}], "component": parts}
    members, noon = parse_json(json.dumps(sent).encode(), "x"), DAY * 86_400_000 + 43_200_000
    return list(facts_of(b"r" * 32, members, written_ms=noon, mine=True))


@pytest.mark.parametrize(
    ("time", "values", "alarms"),
    [
        ("T08:00:00Z", {"c8889_8": (72, "{beat}/min")}, []),
        ("T08:00:00Z", {"c8889_8": (42, "/min")}, ["42 a minute"]),
        ("T08:00:00Z", {"c8459_0": (100, "mm[Hg]"), "c8453_3": (105, "mm[Hg]")}, ["100/105 mmHg"]),
        ("T08:00:00Z", {"c8462_4": (115, "mm[Hg]")}, ["?/115 mmHg"]),
        ("T08:00:00Z", {"c2708_6": (91, "%"), "c8867_4": (720, "/min")}, ["91 %", "720 /min"]),
        ("T20:00:00Z", {"c8867_4": (72, "/min")}, ["72 a minute"]),
    ],
)
def test_a_devices_reading_is_doubted_as_a_typed_one(time, values, alarms):
    """Unusual, the wrong way round or still to come; and no alarm hides another's doubt."""
    history = History([ADULT, *from_a_device(day_text(DAY) + time, **values)])
    assert [each.reading.text for each in history.alarms()] == alarms


def test_a_time_in_doubt_makes_no_trend_and_closes_no_task():
    """It is kept beside the reading."""
    [old] = from_a_device("2000-01-01T00:05:00Z", c8867_4=(72, "/min"))
    assert (old.doubted, old.origin.time_given[:4]) == (True, "2000")
    assert not History([ADULT, old]).valid(Measure.PULSE)


def test_a_closed_trend_does_not_silence_a_worse_one():
    """Though one of its readings was as high."""
    readings = taken("upper", "140/88", "140/88", "165/100", "175/105", "172/104")
    dealt = Dealt(tuple(each.record[:8].hex() for each in readings[:3]))
    assert [each.urgency for each in History([ADULT, dealt, *readings]).alarms()] == ["today"]


def test_a_weekly_weight_shows_a_gain():
    """Three days never lie between two such readings."""
    ill = Diagnosed(b"c", json.dumps(condition("Heart failure")).encode())
    assert History([ADULT, ill, *taken("weight", "70", "72.5", step=7)]).alarms()


def test_an_operation_or_a_kidney_value_withholds_the_advice():
    """No diagnosis needs to say so."""
    today = date(2026, 12, 20)
    cut = {"resourceType": "Procedure", "status": "completed", "performedDateTime": "2026-12-01"}
    value = {"resourceType": "Observation", "code": {"coding": [{"code": "62238-1"}]}}
    value["valueQuantity"] = {"value": 25}
    for record, asks in ((cut, True), (value, True), (cut | {"performedDateTime": "2025"}, False)):
        records = [(b"r", record)]
        assert needs_asking(chart_of({"birthDate": "1960"}, records, today), records) is asks


async def test_a_files_notes_reach_a_person_and_a_wrong_file_is_taken_back(clinic):
    """A file without its unit is refused, and a weight is compared with the clinic's."""
    node = clinic.node
    mei, watch, today = await person(node), node.monitoring, node.desk.days.this_day()
    days = [day_text(today - number) for number in range(1, 13)]
    with pytest.raises(Invalid, match="mg/dl"):
        await watch.upload(mei, "date,sugar\n" + "".join(f"{each},126\n" for each in days))
    await node.visits.record(mei, weight="68")
    [alarm] = (await watch.record(mei, weight="150")).alarms
    assert alarm.reading.doubted
    await watch.correct(alarm.reading.record, "150 lb")
    notes = ("my wife,0", "after lunch,0", ",1", "after HIV pills,0", "-,no")
    lines = "".join(f"{day},120/80,{note}\n" for day, note in zip(days, notes, strict=False))
    saved = await watch.upload(mei, f"date,BP,Notes,Irregular\n{lines}")
    [alarm] = saved.alarms
    assert (saved.saved, saved.doubted, saved.left_out.columns) == (5, 3, ())
    assert {each.note for each in alarm.notes} == {
        "my wife",
        "Irregular: 1",
        "Read it in the record",
    }
    assert (await watch.show(mei)).trends[0].count == 2
    page = await clinic.get("/today")
    assert ("my wife" in page, "HIV" in page) == (True, False)
    closed = [e for e in await node.timelines.of(mei) if b"HIV" in e.resource]
    assert [node.patients._category_of(node.find(each.id)) for each in closed] == [Category.HIV_STI]
    await watch.withdraw(alarm.reading.record, reason="wrong-patient")
    shown = await watch.show(mei)
    assert ([each.text for each in shown.readings], shown.alarms) == (["68.04 kg"], ())


def test_a_pressure_whose_parts_are_not_understood_reaches_a_person():
    """Some gateways send it as one string."""
    sent = {"resourceType": "Observation", "performer": [{"reference": "Patient/1"}]}
    sent |= {"code": {"coding": [{"code": "85354-9"}]}, "valueString": "190/120"}
    facts = facts_of(
        b"r", sent | {"effectiveDateTime": day_text(DAY)}, written_ms=WRITTEN_MS, mine=True
    )
    assert [each.reading.text for each in History(facts).alarms()] == ["190/120"]


def test_closing_an_alarm_about_notes_cannot_end_a_trend():
    """The readings of a trend show their notes in its own alarm."""
    noted = [
        replace(each, doubted=True, origin=Origin(note=f"dizzy {each.day}"))
        for each in taken("upper", *["165/100"] * 3)
    ]
    history = History([ADULT, *noted])
    [alarm] = history.alarms()
    assert (alarm.topic, len(history.noted(alarm))) == ("pressure", 3)


def sent_alone(code, value, unit, number, at="2026-12-01T07:00:00Z"):
    """The facts of a device's Observation with one value."""
    sent = {
        "resourceType": "Observation",
        "status": "final",
        "category": [{"coding": [{"code": "phd"}]}],
        "code": {"coding": [{"system": "http://loinc.org", "code": code}]},
        "effectiveDateTime": at,
        "valueQuantity": {"value": value, "code": unit},
    }
    members = parse_json(json.dumps(sent).encode(), "x")
    return list(facts_of(bytes([number]) * 32, members, written_ms=WRITTEN_MS, mine=True))


def test_two_halves_of_one_moment_are_one_pressure():
    """Also if one is sent twice; not if they are of different moments, or ambiguous."""
    upper, lower = sent_alone("8480-6", 150, "mm[Hg]", 3), sent_alone("8462-4", 95, "mm[Hg]", 1)
    history = History([ADULT, *lower, *upper, *sent_alone("8462-4", 95, "mm[Hg]", 2)])
    assert [(e.text, e.doubted) for e in history.readings] == [("150/95 mmHg", False)]
    assert history.copies == {upper[0].record: [b"\1" * 32, b"\2" * 32]}
    later = sent_alone("8462-4", 95, "mm[Hg]", 1, "2026-12-01T07:05:00Z")
    assert len(History([ADULT, *upper, *later]).readings) == 2
    assert len(History([*upper, *lower, *sent_alone("8462-4", 80, "mm[Hg]", 2)]).readings) == 3
    [swapped] = History([ADULT, *sent_alone("8480-6", 90, "mm[Hg]", 3), *lower]).readings
    assert swapped.doubted


async def test_a_heavy_patient_is_asked_about_once(opened_at):
    """At home and at a visit; a weight that nobody confirmed vouches for no other."""
    node = await opened_at("clinic")
    mei, record = await person(node), node.monitoring.record
    for days in (9, 8):
        assert (await node.visits.record(mei, weight="160", at=ago(node, days))).questions
    assert (await record(mei, weight="160", at=ago(node, 7))).doubted
    await node.visits.record(mei, weight="160", at=ago(node, 6), sure=True)
    assert not (await node.visits.record(mei, weight="161", at=ago(node, 5))).questions
    assert not (await record(mei, weight="162", at=ago(node, 4))).doubted
    assert (await record(mei, weight="190", at=ago(node, 3))).doubted
    sent = sent_alone("29463-7", 161, "kg", 1, day_text(DAY))
    for known, doubted in (([], True), ([Weighed(DAY - 9, Decimal(160))], False)):
        assert History([ADULT, *known, *sent]).readings[0].doubted is doubted


@pytest.mark.parametrize(("second", "topics"), [("2.8", ["weight"]), ("3.1", [])])
def test_a_baby_who_loses_a_tenth_raises_an_alarm(second, topics):
    """Less is usual in the first week."""
    baby = Born(birth_date=day_text(DAY - 1), gender="female", died=False)
    weights = [replace(e, doubted=False) for e in taken("weight", "3.4", second, step=5)]
    assert [each.topic for each in History([baby, *weights]).alarms()] == topics
    assert not History([ADULT, *taken("weight", "70", "60", step=5)]).alarms()


def taking(name):
    """The chart of somebody who takes one medicine."""
    stated = {"resourceType": "MedicationStatement", "status": "active"}
    records = [(b"m", {**stated, "medicationCodeableConcept": {"text": name}})]
    return chart_of(
        {"birthDate": "1960"},
        records,
        date(2026, 12, 20),
        codes=MedicineResolver({}, shipped_catalogue()),
    )


@pytest.mark.parametrize("name", ["Diamicron 60 mg", "Repaglinide 1 mg", "消渴丸", "أنسولين"])
@pytest.mark.parametrize("alarmed", [False, True])
def test_advice_warns_of_low_sugar_also_while_it_says_to_ask(name, alarmed):
    """The open alarm may be a low sugar."""
    assert any("too low" in each.text for each in advice_for(taking(name), alarmed=alarmed))
    assert not unchecked(taking(name))


def test_advice_knows_a_countrys_substance_by_its_group():
    coded = {
        "coding": [{"system": SUBSTANCE_SYSTEM, "code": "glipizide"}],
        "text": "格列吡嗪片 5mg",
    }
    stated = {"resourceType": "MedicationStatement", "status": "active"}
    records, codes = (
        [(b"m", {**stated, "medicationCodeableConcept": coded})],
        MedicineResolver({}, shipped_catalogue()),
    )
    chart = chart_of({"birthDate": "1960"}, records, date(2026, 12, 20), codes=codes)
    assert any("too low" in each.text for each in advice_for(chart))
    assert not unchecked(chart)


def test_advice_names_the_medicines_that_it_does_not_know():
    """No list has every brand."""
    assert not any("vegetables" in each.text for each in advice_for(taking("Coumadin 5 mg")))
    assert unchecked(taking("Zorbex 5 mg")) == ("Zorbex 5 mg",)


@pytest.mark.parametrize(
    ("later", "period", "expected"),
    [
        (1, 0, ["now"]),
        (14, 0, ["now"]),
        (15, 0, ["today"]),
        (60, 200, ["now"]),
        (60, 50, ["today"]),
    ],
)
def test_a_pregnancy_counts_for_readings_before_its_first_record(later, period, expected):
    """She sends her pressure, and comes to the clinic afterwards."""
    told = date.fromisoformat(day_text(DAY + later)).toordinal()
    clue = Clue(told, Says.PREGNANT, 0, period and told - period, b"p")
    facts = [replace(ADULT, birth_date="1998"), Bearing(clue=clue), *taken("upper", "165/112")]
    assert [each.urgency for each in History(facts).alarms()] == expected


def test_an_old_reading_is_less_urgent_and_hides_no_new_one():
    """A meter's file brings the lows of last year."""
    low = History([ADULT, *taken("sugar", "2.5")])
    assert [e.urgency for e in low.alarms(DAY + 30)] == ["now"]
    assert [(e.urgency, e.action) for e in low.alarms(DAY + 31)] == [("today", OLD)]
    [alarm] = History([ADULT, *taken("upper", "205/100", "185/100", step=90)]).alarms(DAY + 90)
    assert (alarm.reading.day, alarm.urgency, len(alarm.covers)) == (DAY + 90, "today", 2)


async def test_an_old_low_sugar_stands_last_and_can_be_closed(opened_at):
    """It stood above today's alarms, and said to give sugar at once."""
    node = await opened_at("clinic")
    old, new = await person(node, "Old"), await person(node, "New")
    await node.monitoring.record(old, sugar="2.5", at=ago(node, 400))
    await node.monitoring.record(new, pressure="185/100")
    first, last = (await node.monitoring.alarms()).alarms
    assert (first.name, last.name, last.action) == ("New", "Old", OLD)
    await node.monitoring.close(last.reading.record, Done.CALLED)
    assert len((await node.monitoring.alarms()).alarms) == 1


async def test_what_the_clinic_found_withholds_the_advice(clinic):
    """Nobody with 210/120 or chest pain is sent home to move briskly."""
    node = clinic.node
    for found, asks in (
        ({"upper": "185", "lower": "112", "sure": True}, True),
        ({"signs": ("Cannot breathe",)}, True),
        ({"reasons": ("Chest pain on walking",)}, True),
        ({"sugar": "Lo"}, True),
        ({"upper": "130", "lower": "80", "reasons": ("Cough",)}, False),
    ):
        patient = await person(node)
        await node.visits.record(patient, **found)
        lines = (await node.monitoring.advice(patient)).lines
        assert any("briskly" in each.text for each in lines) is not asks, found


@pytest.mark.parametrize(
    ("name", "results", "asks"),
    [
        ("Potassium", {"12-01": "6,2 mmol/L"}, True),
        ("血钾", {"12-01": "6.2"}, True),
        ("Potassium", {"12-01": "6.2", "12-10": "4.4"}, False),
        ("Potassium", {"01-01": "6.2"}, False),
        ("Haemoglobin", {"12-01": "5 g/dL"}, True),
        ("Hb", {"12-01": "65"}, True),
        ("Hb", {"12-01": "7.9 mmol/L"}, False),
        ("Haemoglobin A1c", {"12-01": "6 %"}, False),
    ],
)
def test_the_newest_potassium_or_haemoglobin_decides_the_advice(name, results, asks):
    """In the units that laboratories use."""
    today = date(2026, 12, 20)
    test = {"resourceType": "Observation", "status": "final", "code": {"text": name}}
    records = [
        (day.encode(), test | {"effectiveDateTime": f"2026-{day}", "valueString": value})
        for day, value in results.items()
    ]
    assert needs_asking(chart_of({"birthDate": "1960"}, records, today), records) is asks


async def test_a_sugar_in_millimolar_is_a_value(clinic):
    """Else a low sugar is a question for today."""
    patient = await person(clinic.node)
    await clinic.node.monitoring.record(patient, sugar="2.5 mM")
    assert (await clinic.node.monitoring.show(patient)).alarms[0].urgency == "now"
