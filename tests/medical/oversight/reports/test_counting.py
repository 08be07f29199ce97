"""Each counting rule, from visits that a real node recorded."""

from __future__ import annotations

import csv
import io
import json
import time
import zipfile
from datetime import date, timedelta
from fractions import Fraction

import pytest
from msgspec.structs import replace

from p2pmed.errors import Denied, Invalid
from p2pmed.functions.calendars import DAY_ZERO, Calendar
from p2pmed.functions.sheet_files import file_of
from p2pmed.medical import Demographics, Immunization, PatientName
from p2pmed.medical.oversight.reports import sheets
from p2pmed.medical.oversight.reports.definitions import read_lines, starter
from p2pmed.medical.oversight.reports.periods import period_named, period_on
from p2pmed.medical.oversight.reports.sealed_sums import Cell, Sums
from p2pmed.medical.oversight.reports.service import _changes
from p2pmed.medical.record.person import Correction
from p2pmed.medical.supply.stockbook.flows import Change, measures

MONTH = "2025-03"


async def person(node, born="1990-01-01", gender="female", name="Wang"):
    names, known = (PatientName(text=name),), {"birth_date": born, "gender": gender}
    told = {key: value for key, value in known.items() if value}
    who = Demographics(patient=node.patients.new_pseudonym(), names=names, **told)
    return (await node.patients.register(who))[0]


def days(day):
    return (date.fromisoformat(day) - DAY_ZERO).days


async def visit(node, patient, day, *diagnoses, minute=600, **more):
    at = node.desk.days.clock_ms(days(day), minute)
    return await node.visits.record(patient, diagnoses=diagnoses, at=at, **more)


async def rows(node, period=MONTH):
    return {row.row: row for row in (await node.reports.show(period)).rows}


async def totals(node, *names, period=MONTH):
    found = await rows(node, period)
    return tuple(found[name].total for name in names)


@pytest.fixture
async def node(opened_at):
    return await opened_at("Mu")


async def test_visits_cases_and_people_differ(node):
    """Two illnesses and a return are two visits, two cases and one person; a lasting illness is
    new once, and an acute one again when it has passed."""
    mei = await person(node)
    await visit(node, mei, "2025-03-03", "Malaria", "Anaemia")
    await visit(node, mei, "2025-03-06", "Malaria")
    names = "new", "repeat", "malaria_s", "anaemia", "other", "people"
    assert await totals(node, *names) == (1, 1, 1, 1, 0, 1)
    await visit(node, mei, "2025-04-10", "High blood pressure", "Wound", "Gastritis")
    await visit(node, mei, "2025-06-10", "High blood pressure", "Malaria", "Wound")
    names = "pressure", "malaria_s", "injury", "other"
    assert await totals(node, *names, period="2025-04") == (1, 0, 1, 1)
    assert await totals(node, *names, period="2025-06") == (0, 1, 1, 0)
    behind = await node.reports.register(MONTH, cell="repeat:20y+:f")
    assert [(e.day, e.name, e.diagnoses) for e in behind.lines] == [
        ("2025-03-06", "Wang", "Malaria")
    ]


async def test_age_is_that_at_the_visit(node):
    """An uncertain age counts by its middle, and unknown ages and sexes have columns."""
    for born, gender in (("2020-03-20", "female"), ("2019", "male"), ("", "")):
        await visit(node, await person(node, born, gender), "2025-03-10", "Malaria")
    malaria = (await rows(node))["malaria_s"]
    assert {k: v for k, v in malaria.parts.items() if v} == {"0-<5y:f": 1, "5-<20y:m": 1, "?:?": 1}
    assert malaria.total == 3


async def test_the_day_of_care_counts(node):
    """A visit that is typed later stays in its month, also in its last hour; weeks are ISO's."""
    await visit(node, await person(node), "2025-03-31", "Malaria", minute=23 * 60 + 30)
    assert (
        await totals(node, "malaria_s") == await totals(node, "malaria_s", period="2025W14") == (1,)
    )
    assert await totals(node, "malaria_s", period="2025-04") == (0,)
    assert period_on(date(2027, 1, 1), Calendar.GREGORIAN, weekly=True).name == "2026W53"
    last = period_named("201712", Calendar.ETHIOPIAN)
    assert (last.first, last.last) == (date(2025, 8, 7), date(2025, 9, 10))


async def test_zero_is_not_empty(node, opened_at, meet):
    """No measles is 0; records of this facility that do not open are said to be not counted."""
    await visit(node, await person(node), "2025-03-10", "Malaria")
    report = await node.reports.show(MONTH)
    assert (await totals(node, "measles"), report.not_counted.closed) == ((0,), 0)
    other = await opened_at("Mu's second laptop")
    await meet(node, other)
    report = await other.reports.show(MONTH)
    assert report.not_counted.closed >= 2
    assert "not counted" in str(sheets.table_of(report)[-1])


async def test_a_closed_record_of_a_later_month_may_be_a_late_entry(node, monkeypatch):
    now_ns, later = time.time_ns, (date.today() + timedelta(70)).replace(day=20)
    earlier = (later - timedelta(20)).isoformat()
    stays, leaves = [await person(node, name=name) for name in ("Wang", "Li")]
    ahead_ns = (node.desk.days.clock_ms(days(later.isoformat()), 720) * 10**6) - now_ns()
    monkeypatch.setattr(time, "time_ns", lambda: now_ns() + ahead_ns)
    await node.service("clock").confirm(days(later.isoformat()))
    await visit(node, stays, later.isoformat(), "Malaria")
    await visit(node, leaves, earlier, "Malaria")
    await node.consent.withdraw(leaves, own=True)
    assert (await node.reports.show(earlier[:7])).not_counted.closed


async def test_only_what_stands_counts_once_and_if_done_here(node):
    """A corrected diagnosis and joined registrations count once; a dose from a card counts 0, and
    makes the next one the second; an imported visit is not ours."""
    mei, twin = await person(node), await person(node)
    await visit(node, mei, "2025-03-03", "Pneumonia")
    [wrong] = [each for each in await node.timelines.of(mei) if each.kind == "Condition"]
    malaria = {"coding": [{"system": "http://hl7.org/fhir/sid/icd-10", "code": "B54"}]}
    right = json.loads(wrong.resource) | {"code": malaria}
    await node.patients.amend(wrong.id, json.dumps(right).encode(), reason="mistake")
    await visit(node, twin, "2025-03-05", "Malaria")
    await node.linking.link(mei, twin, reason="same-card")
    theirs = right | {"subject": {"reference": "Patient/7"}, "code": {"text": "Measles"}}
    await node.patients.add(json.dumps(theirs).encode(), patient=mei)
    assert await totals(node, "pneumonia", "malaria_s", "people", "measles") == (0, 1, 1, 0)
    baby = await person(node, "2024-12-15")
    for day, source in (("2025-03-01", "card"), ("2025-03-30", "")):
        dose = {"vaccine": "penta", "occurred": day, "source": source}
        await node.patients.add(Immunization(patient=baby, **dose))
    assert await totals(node, "penta", "penta1", "penta2") == (1, 0, 1)


async def test_suspected_is_not_confirmed(node):
    """Of 10 fevers 8 are tested and 3 positive; a case that is confirmed later is one case."""
    for number in range(10):
        tests = (f"Malaria test: {'positive' if number < 3 else 'negative'}",) * (number < 8)
        ill = ("Malaria",) if number < 3 else ("?malaria",) * (number >= 8)
        patient = await person(node)
        await visit(node, patient, "2025-03-10", *ill, reasons=("Fever",), tests=tests)
    found = await rows(node)
    assert (found["fever"].total, found["positive"].total, found["positive"].of) == (10, 3, 8)
    assert await totals(node, "malaria", "malaria_s", "other") == (3, 2, 0)
    await visit(node, patient, "2025-03-12", confirmed=("Malaria",))
    assert await totals(node, "malaria", "malaria_s", "other", "repeat") == (4, 1, 0, 1)


async def test_a_first_contact_is_one_of_each_pregnancy(node):
    """A form and a visit on one day are one contact."""
    mei = await person(node)
    await visit(node, mei, "2023-03-10", reasons=("Antenatal",), last_period=days("2023-01-01"))
    await visit(node, mei, "2025-03-03", reasons=("Antenatal",), last_period=days("2025-01-10"))
    form = {"questionnaire": "urn:p2pmed:form:antenatal", "authored": "2025-03-03"}
    form |= {"resourceType": "QuestionnaireResponse", "status": "completed"}
    await node.patients.add(json.dumps(form).encode(), patient=mei)
    await visit(node, mei, "2025-03-28", reasons=("Antenatal",))
    await visit(node, mei, "2025-03-29", "Wound")
    await node.patients.add(Immunization(patient=mei, vaccine="td", occurred="2025-03-28"))
    assert await totals(node, "anc1", "anc1_early", "anc", "anc_td", "penta") == (1, 1, 2, 1, 0)


async def test_a_birth_is_no_illness_and_leaves_the_check_of_its_day(node):
    """A visit for the birth itself is no antenatal contact."""
    mei, lan, check = await person(node), await person(node, name="Lan"), ("Pregnancy check",)
    await visit(node, mei, "2025-03-03", reasons=check, last_period=days("2024-06-01"))
    before = await totals(node, "anc1", "anc", "other", "diagnosed")
    await node.episodes.birth(mei, days("2025-03-03"))
    assert await totals(node, "anc1", "anc", "other", "diagnosed") == before == (1, 1, 0, 0)
    assert [each.diagnoses for each in (await node.reports.register(MONTH)).lines] == [""]
    await visit(node, lan, "2025-03-04", "Childbirth", last_period=days("2024-06-01"))
    assert await totals(node, "anc", "other", "delivered") == (1, 0, 2)


async def test_days_out_of_stock_raise_the_monthly_use(node):
    """200 used with 10 empty days of 30 are 300 a month; expired goods fill no shelf."""
    moves = [(0, 200, "received", 0), (18, -200, "used", 0), (29, 150, "received", 0)]
    moves += [(-9, 70, "received", 4), (20, -70, "discarded", 4)]
    changes = [
        Change(day=100 + d, quantity=q, measure=m, expiry=e and 100 + e) for d, q, m, e in moves
    ]
    assert measures(changes, 100, 129, Fraction(2)) == {
        "opening": 70,
        "received": 350,
        "used": 200,
        "discarded": 70,
        "adjusted": 0,
        "closing": 150,
        "days_out": 10,
        "monthly": 300,
        "order": 450,
    }
    # The 70 are last good on day 104, and thrown away on day 120: they stay until then.
    for period, expected in {
        (100, 119): (70, 0, 0, 70),
        (105, 120): (270, 70, 0, 0),
        (121, 129): (0, 0, 0, 150),
    }.items():
        found = measures(changes, *period)
        assert (*map(found.get, ("opening", "discarded", "adjusted", "closing")),) == expected
    assert measures(changes, 100, 119, Fraction(2), months=(100, 129))["order"] == 600
    await node.stock.item("net", "Bed net")
    await node.stock.receive("net", "200", day=days("2025-04-01"))
    await node.stock.move("net", "200", patient=await person(node), day=days("2025-04-19"))
    await node.stock.receive("net", "150", day=days("2025-04-30"))
    [net] = (await node.reports.show("2025-04")).stock
    assert (net.used, net.days_out, net.monthly, net.closing, net.order) == (200, 10, 300, 150, 600)


async def test_the_absent_stay_in_the_cohort(node):
    """20 registered, 12 back and 9 controlled at their last visit are 45 %."""
    for number in range(20):
        patient = await person(node)
        await visit(node, patient, "2025-02-10", "High blood pressure")
        if number in (0, 11):
            await visit(node, patient, "2025-03-02", upper="130" if number else "160", lower="85")
        if number < 12:
            await visit(
                node, patient, "2025-03-10", upper="139", lower="89" if number < 9 else "90"
            )
    assert await totals(node, "cohort", "controlled", "uncontrolled", "absent") == (20, 9, 3, 8)
    assert (await rows(node))["controlled"].percent == 45


async def test_a_register_hides_closed_entries_and_makes_no_formula(node, monkeypatch):
    """Its reading is audited, and a role that is not shown illnesses gets no register."""
    patient = await person(node, name="=1+1;@SUM(A1)")
    await visit(node, patient, "2025-03-10", "HIV", "Malaria", tests=("Malaria test: positive",))
    await node.reports.show(MONTH)
    told, searched = [], node.reader._audit_list
    monkeypatch.setattr(
        node.reader, "_audit_list", lambda some, *more: told.extend(some) or searched(some, *more)
    )
    register = await node.reports.register(MONTH)
    assert [each.envelope.subject for each in told] == [patient] * 3
    [line] = register.lines
    assert (set(line.diagnoses.split(", ")), line.tests) == (
        {"***", "Malaria"},
        "Malaria test: positive",
    )
    table = sheets.table_of(register)
    text = file_of(table, "csv").decode("utf-8-sig")
    assert list(csv.reader(io.StringIO(text)))[1][2] == "'=1+1;'@SUM(A1)"
    book = zipfile.ZipFile(io.BytesIO(file_of(table, "xlsx")))
    assert b"<f>" not in book.read("xl/worksheets/sheet1.xml")
    assert b"=1+1" in book.read("xl/sharedStrings.xml")
    monkeypatch.setattr(type(node.desk), "reads_records", lambda desk: False)
    for asked in (node.reports.register, node.reports.show):
        with pytest.raises(Denied):
            await asked(MONTH)


@pytest.mark.parametrize(
    "line",
    [
        *("b,guests,,,", "b,cases,B5,,", "b,cases,B54-B50,,", "b,cases,,positive,", "a,cases,,,"),
        *("b,cases,,,0-<5y 6y+", "b,cases,,,0-<5y 4y+", "b,cases,,,0-<5y", "b,doses,,,"),
        "b,doses,smallpox,,",
    ],
)
def test_a_wrong_definition_is_refused_with_its_line(line):
    """Unknown words and codes, a row that stands twice, bands that overlap or leave a gap."""
    with pytest.raises(Invalid, match="line 3"):
        read_lines(f"row,count,codes,only,ages\na,visits,,,\n{line}\n", {"doses": ["bcg"]})


async def test_referrals_deaths_medicines_and_packs_are_counted(opened_at, meet):
    """In the running month, which counts up to today."""
    node = await opened_at("Mu", ("clinic", "county"))
    await meet(node, await opened_at("Hospital", "hospital", "shan/county"))
    month, mei = node.reports.periods(weekly=False)[0], await person(node)
    await node.products.publish("gtin,name,unit,units\n09506000134352,Zinc 20 mg,tablet,100\n")
    await node.drugs.commission("09506000134352", "L1", "2090-03", count=2, prefix="A")
    await node.drugs.dispense("09506000134352", "A0001", mei, quantity=20, because="checked")
    await node.visits.record(mei, reasons=("Antenatal",), gives=("Iron 60 mg",), happened=True)
    await node.referrals.send(mei, "shan/county", reason="E11", text="please see her")
    await node.patients._correct(await person(node), Correction(died=month.first.isoformat()))
    assert await totals(node, "referred", "deaths", "anc_iron", period=month.name) == (1, 1, 1)
    [zinc] = (await node.reports.show(month.name)).stock
    assert (zinc.received, zinc.used, zinc.closing) == (200, 20, 180)
    [line] = (await node.reports.register(month.name)).lines
    assert line.referred
    assert "Iron" in line.treatment


async def test_typed_diagnoses_reach_their_rows(node):
    """Severe malaria is malaria, a positive test confirms it, and a denied illness is no case."""
    for text in ("Severe malaria", "Clinical malaria", "No malaria", "Measles ruled out"):
        await visit(node, await person(node), "2025-03-10", text, tests=("Malaria test: +ve",))
    names = "malaria", "malaria_s", "measles", "other", "positive"
    assert await totals(node, *names) == (2, 0, 0, 0, 4)
    assert "No malaria" in [each.diagnoses for each in (await node.reports.register(MONTH)).lines]


async def test_a_more_exact_name_is_no_second_case(node):
    """Diabetes and tuberculosis are one illness each, whichever of their codes a visit has."""
    mei = await person(node)
    await visit(node, mei, "2025-03-03", "Diabetes mellitus", "TB")
    await visit(node, mei, "2025-03-20", "Type 2 diabetes", "Tuberculosis (A15.0)")
    assert await totals(node, "diabetes", "tb", "repeat") == (1, 1, 1)


async def test_a_death_without_its_day_is_counted_or_named(node):
    """A month of death counts in that month; a year of death, or a month in a week, is named."""
    for died in ("2025-03", "2025", "2024"):
        await node.patients._correct(await person(node), Correction(died=died))
    for period, deaths, undated in ((MONTH, 1, 1), ("2025-04", 0, 1), ("2026-01", 0, 0)):
        assert await totals(node, "deaths", period=period) == (deaths,)
        assert (await node.reports.show(period)).not_counted.undated == undated
    assert (await node.reports.show("2025W11")).not_counted.undated == 2


async def test_a_death_without_any_date_is_named_until_it_has_one(node):
    """It may lie in any period that had begun when it was recorded."""
    mei, again = await person(node), await person(node)
    await node.patients._correct(mei, Correction(died="yes"))
    assert (await node.reports.show(MONTH)).not_counted.undated == 1
    await node.patients._correct(again, Correction(died="2025-03-04"))
    await node.linking.link(mei, again, reason="same")
    assert (await node.reports.show(MONTH)).not_counted.undated == 0
    assert await totals(node, "deaths") == (1,)


async def test_a_cure_is_dated_back_though_the_illness_has_lapsed_since(node):
    """Cured in between, the second malaria of the month is a new case."""
    mei = await person(node)
    for day in ("2025-03-03", "2025-03-12"):
        await visit(node, mei, day, "Malaria")
    assert await totals(node, "malaria_s") == (1,)
    await node.episodes.cure(mei, "malaria", at=days("2025-03-08") * 86_400_000 + 43_200_000)
    assert await totals(node, "malaria_s") == (2,)


async def test_a_number_does_not_name_who_has_a_closed_illness(node, monkeypatch):
    """Under the label of a row, a name would tell what ``***`` hides."""
    table = "row,count,codes\nhiv,cases,B20-B24\nseen,visits,B20-B24\nague,cases,B54\nall,visits,"
    own = replace(starter(weekly=False), lines=read_lines(table, {"doses": [], "stock": []})[0])
    monkeypatch.setattr(node.reports, "_definitions", lambda weekly: [own])
    await visit(node, await person(node), "2025-03-10", "HIV (B20)", "Malaria")
    for cell, name in (("hiv", "***"), ("seen", "***"), ("ague", "Wang"), ("all", "Wang")):
        [line] = (await node.reports.register(MONTH, cell=cell)).lines
        assert line.name == name, cell


async def test_a_visit_before_the_birth_has_no_age(node):
    """One of the two dates is wrong, so the patient is not counted as a baby."""
    patient = await person(node)
    await visit(node, patient, "2025-03-10", "Malaria")
    await node.patients._correct(patient, Correction(birth_date="2025-04-01"))
    assert (await rows(node))["malaria_s"].parts["?:f"] == 1


def test_another_definition_lists_only_numbers_that_both_have():
    """Rows that a county dropped or added are not hundreds of changed numbers."""
    usual = starter(weekly=False)
    lines = read_lines("row,count,codes\nmalaria,cases,B54", {"doses": [], "stock": []})[0]
    rest = {"names": (), "not_counted": (0, 0, 0), "by": "", "at": 0, "read": ()}
    before = Sums(definition=usual, cells=(Cell("malaria", 2, True),), **rest)
    now = Sums(definition=replace(usual, lines=lines), cells=(), **rest)
    assert [each.cell for each in _changes(before, now)] == ["malaria"]


async def test_a_later_correction_makes_no_visit_late(node, monkeypatch):
    saved = await node.visits.record(await person(node), reasons=("Cough",))
    month, now = node.reports.periods(weekly=False)[0].name, node.desk.clock.wall_ms()
    stored = await node.visits.read(saved.receipt.id)
    monkeypatch.setattr(type(node.desk.clock), "wall_ms", lambda _: now + 10 * 86_400_000)
    await node.visits.amend(stored.record, replace(stored.visit, complaints=("Fever",)))
    assert await totals(node, "visits", "late", period=month) == (1, 0)
