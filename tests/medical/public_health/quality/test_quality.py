"""Indicators: their arithmetic, and their way from visits to the county's MeasureReport."""

import json
from datetime import date, timedelta

import pytest

from p2pmed.functions.answers import plain
from p2pmed.functions.calendars import DAY_ZERO, Calendar
from p2pmed.medical import Immunization
from p2pmed.medical.fhir.schema import check_resource
from p2pmed.medical.oversight.reports import tally
from p2pmed.medical.oversight.reports.definitions import starter
from p2pmed.medical.oversight.reports.events import History
from p2pmed.medical.oversight.reports.facts import Person, ReportFact
from p2pmed.medical.oversight.reports.periods import Period, period_named
from p2pmed.medical.patient.chart.pregnancy_clues import Says
from p2pmed.medical.public_health.outbreaks.alerts import AlertStage
from p2pmed.medical.public_health.quality import formatters, indicators, process
from p2pmed.medical.record.emergency import Reason
from tests.medical.oversight.reports.test_counting import MONTH, days, person, visit
from tests.medical.patient.emergencies.test_emergency import holders, people

FORM = starter(weekly=False)
SHIPPED = {each.name: each for each in indicators.SHIPPED}


def score(name, cells):
    totals = {"mu": indicators.by_meaning(FORM.lines, cells)}
    return indicators.pooled("", list(indicators.counts_of(SHIPPED[name], totals).values()))


def history(*facts, birth="1990-01-01"):
    """Facts as (what, day, more), all done here."""
    made = [
        ReportFact(
            what=what, day=date.fromisoformat(day).toordinal(), here=True, written_ms=0, **more
        )
        for number, (what, day, told) in enumerate(facts)
        for more in ({"record": bytes([number]), "first": bytes([number]), **told},)
    ]
    return History(Person(patient=b"", birth=birth, gender="female"), made, FORM.lines)


def counted(people):
    cells, month = tally.zeros(FORM), period_named(MONTH, Calendar.GREGORIAN)
    for each in people:
        for cell, _ in tally.counted(FORM, month, each, ()):
            cells[cell] += 1
    return cells


def test_who_is_not_seen_is_not_controlled():
    """80 registered, 44 controlled, 20 not and 16 unseen are 55 %, not 69 %."""
    ill = "illness", "2024-09-10", {"codes": ("I10",), "mark": "confirmed", "dates": b"{}"}

    def measured(day, upper):
        return history(
            ill, ("upper", day, {"numbers": (upper,)}), ("lower", day, {"numbers": (80,)})
        )

    people = 44 * [measured("2025-01-01", 139)] + 20 * [measured("2025-03-31", 140)]
    found = score("pressure", counted(people + 16 * [measured("2024-12-31", 120)]))
    assert (found.numerator, found.denominator, found.percent) == (44, 80, 55)


def test_antenatal_coverage_is_of_women_who_gave_birth():
    """30 of 48 are 62.5 %; care after the birth and an early miscarriage are no births."""

    def woman(contacts, begun="2024-06-10"):
        pregnant = {
            "mark": "contact",
            "numbers": (Says.PREGNANT, 0, date.fromisoformat(begun).toordinal()),
        }
        ended = {"numbers": (Says.ENDED, 0, 0)}
        born = ended | {"mark": "birth"}
        seen = [("clue", f"2025-02-{day + 1:02}", pregnant) for day in range(contacts)]
        return history(*seen, ("clue", "2025-03-10", born), ("clue", "2025-03-17", ended))

    people = 30 * [woman(4)] + 10 * [woman(3)] + 8 * [woman(0)] + [woman(4, "2024-12-20")]
    found = score("antenatal", counted(people))
    assert (found.numerator, found.denominator, found.percent) == (30, 48, 62.5)


@pytest.mark.parametrize(
    ("name", "cells", "percent", "remark"),
    [
        ("early", {"anc1": 40, "anc1_early": 18}, 45, ""),
        ("dropout", {"penta1": 120, "penta3": 102}, 15, "misses the target"),
        ("dropout", {"penta1": 100, "penta3": 90}, 10, ""),
        ("dropout", {"penta1": 50, "penta3": 55}, -10, "other children counted"),
        ("dropout", {"penta1": 0, "penta3": 0}, None, ""),
        ("dropout", {"penta1": 50}, None, ""),
    ],
)
def test_shares_of_a_report_s_rows(name, cells, percent, remark):
    """Dropout over 10 % is a problem; nothing of nothing, and a missing row, are unknown."""
    found = indicators.judged(score(name, cells), SHIPPED[name].better, 10)
    assert (found.percent, formatters.remark(plain(found))) == (percent, remark)


def test_weekly_reports_are_a_share_of_the_clinics_expected():
    """33 and 18 of 50 are 66 % and 36 %."""
    places = list(map(str, range(50)))
    for count, percent in ((33, 66), (18, 36)):
        counts = process.tallied(places, ((each, int(each) < count) for each in places))
        assert indicators.pooled("", list(counts.values())).percent == percent


def test_a_place_is_compared_with_those_of_like_size():
    """The hospital is no peer of a village, and counts are added rather than rates."""
    counts = {"a": (1, 2), "b": (1, 10), "c": (9, 30), "hospital": (900, 900), "silent": None}
    sizes = {"a": 100, "b": 50, "c": 200, "hospital": 5_000}
    found = [(each.peers, each.peers_percent) for each in indicators.scores(counts, sizes)]
    assert found == [(2, 25), (1, 50), (1, 50), (0, None), (0, None)]


def test_one_long_wait_moves_the_90th_percentile_and_not_the_median():
    """Four waits of ten minutes and one of five hours."""
    people = [history(("visit", "2025-03-03", {"numbers": (each,)})) for each in (*4 * [10], 300)]
    found = indicators.waiting("", [indicators.by_meaning(FORM.lines, counted(people))])
    assert (found.visits, found.median, found.ninetieth) == (5, "<=15", ">240")


async def test_the_county_gets_what_the_clinic_can_recompute(opened_at, meet):
    """Also of people who did not come that month; a silent place is unknown, and has no report."""
    county = await opened_at("Office", "county", "shan")
    mu, north = await opened_at("Mu"), await opened_at("North", "clinic", "shan/north")
    await meet(county, mu, north)
    await visit(mu, await person(mu), "2024-09-10", "High blood pressure")
    for doses in (1, 3):
        child = await person(mu, "2024-03-05", name=f"Child {doses}")
        for day in ("2024-05-01", "2024-06-01", "2024-07-01")[:doses]:
            await mu.patients.add(Immunization(patient=child, vaccine="penta", occurred=day))
    mei = await person(mu, name="Mei")
    await mu.visits.arrive(mei, at=mu.desk.days.clock_ms(days("2025-03-03"), 555))
    await visit(mu, mei, "2025-03-03", "Malaria")
    await mu.reports.sign(MONTH)
    await mu.reports.sign("2025W10")
    await meet(county, mu)
    own, all_places = await mu.quality.show(MONTH), await county.quality.show(MONTH)
    shares = {e.name: (e.total.numerator, e.total.denominator) for e in own.indicators}
    expected = {"pressure": (0, 1), "dropout-children": (1, 2), "diagnosed": (1, 1), "late": (1, 1)}
    assert shares.items() >= (expected | {"reports": (1, 5), "reports-in-time": (0, 5)}).items()
    assert [e.places[0] for e in all_places.indicators] == [e.total for e in own.indicators]
    assert [(e.place, e.median) for e in all_places.waiting] == [
        *(("shan", "<=60"), ("shan/mu", "<=60"), ("shan/north", ""))
    ]
    assert (own.complete, all_places.complete) == (True, False)
    assert "no report from shan/north" in formatters.shown(plain(all_places))[0]
    bundle = (await county.quality.fhir(MONTH)).bundle
    check_resource(json.dumps(bundle).encode(), "Bundle")
    reports = [
        e["resource"] for e in bundle["entry"] if "children|" in e["resource"].get("measure", "")
    ]
    assert {e["subject"]["display"]: e["group"][0]["measureScore"] for e in reports} == {
        "shan": {"value": 0.5},
        "shan/mu": {"value": 0.5},
    }
    await visit(mu, mei, "2025-03-20", "Wound")
    assert "changed since it was signed" in (await mu.quality.show(MONTH)).notes[0]


async def test_the_page_shows_indicators_and_gives_the_file(clinic):
    """Its start values are called unconfirmed."""
    assert "unconfirmed start value" in await clinic.get("/quality?row=3")
    assert json.loads(await clinic.get("/quality/fhir"))["type"] == "collection"


async def test_deadlines_count_once_they_have_passed(opened_at, meet):
    """A week's report, two alerts, an unreviewed emergency, and an unanswered consultation."""
    county, mu = await opened_at("Office", "county", "shan"), await opened_at("Mu")
    await meet(county, mu)
    staff, now = people(mu, 2), mu.desk.now_ms()
    await mu.emergency.publish(holders(staff))
    mei = await person(mu)
    await mu.emergency.open(mei, staff, reason=Reason.UNCONSCIOUS)
    await mu.consultations.ask(mei, mu.desk.reader("Office"), "What?", deadline_ms=now + 60_000)
    for illness in ("measles", "cholera"):
        await mu.outbreaks.alert(illness)
    await mu.outbreaks.mark(mu.outbreaks.alerts()[0].id.hex(), AlertStage.FALSE)
    await mu.reports.sign(mu.reports.periods(weekly=True)[1].name)
    await meet(county, mu)
    await county.views.refresh(process.SIGNINGS)
    today = DAY_ZERO + timedelta(county.desk.days.this_day())
    span = Period(
        name="", first=today - timedelta(8), last=today + timedelta(1), calendar=Calendar.GREGORIAN
    )

    def counts():
        return {e.name: n["shan/mu"] for e, n in process.deadlines(county, span, ["shan/mu"])}

    assert (counts()["reviews"], counts()["consultations"]) == ((0, 0), (0, 0))
    norms = [{"name": "quality.report-days", "value": 9}]
    await county.stock.publish({"source": "County", "norms": norms})
    county.desk.now_ms = lambda: now + 12 * 86_400_000
    assert (counts()["reviews"], counts()["consultations"]) == ((0, 1), (1, 1))
    assert counts()["alerts"] == (1, 2)
    assert counts()["reports-in-time"][0] == 1
