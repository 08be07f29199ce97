"""Schedules: each row of the tables that the WHO's summary and its examples give."""

from __future__ import annotations

from datetime import date
from typing import Any

import pytest

from p2pmed.errors import Invalid
from p2pmed.medical.care.vaccines.engine import (
    Shot,
    VaccineProgress,
    Verdict,
    later,
    schedule_progress,
)
from p2pmed.medical.care.vaccines.schedule import Span
from p2pmed.medical.care.vaccines.table_file import read_schedule, schedule_of, span_of
from p2pmed.medical.countries import GENERAL_COUNTRY

BORN = "2026-01-15"


def day(text: str) -> date:
    return date.fromisoformat(text)


def stand(
    vaccine: str, *given: str, born: str = BORN, today: str = "", **changed: Any
) -> VaccineProgress:
    """How a child stands; a dose is ``2026-02-26`` or ``yf 2026-02-26``."""
    table = schedule_of(GENERAL_COUNTRY)
    [row] = [each for each in table["vaccines"] if each["code"] == vaccine]
    row["doses"] = [dose | changed for dose in row["doses"]] if "doses" in row else []
    shots = []
    for each in given:
        what, _, when = each.rpartition(" ")
        shots.append(Shot(day=day(when), products=frozenset({what or vaccine})))
    now = day(today) if today else max([day(born), *(shot.day for shot in shots)])
    found = schedule_progress(read_schedule(table, since=0).vaccines, day(born), shots, now)
    return next(each for each in found if each.vaccine.code == vaccine)


def test_pentavalent_is_due_at_6_10_and_14_weeks() -> None:
    """Each dose moves the next one."""
    due = ["2026-02-26", "2026-03-26", "2026-04-23"]
    for number in range(3):
        following = stand("penta", *due[:number]).next
        assert following is not None
        assert (following.dose, following.due) == (number + 1, day(due[number]))


def test_a_dose_that_is_a_day_early() -> None:
    """It counts where the country allows it; else it is repeated four weeks after it."""
    strict = stand("penta", "2026-02-25")
    assert strict.judged[0].verdict is Verdict.TOO_YOUNG
    assert strict.next is not None
    assert (strict.next.dose, strict.next.earliest) == (1, day("2026-03-25"))
    assert stand("penta", "2026-02-25", grace_days=4).judged[0].verdict is Verdict.VALID


@pytest.mark.parametrize(
    ("vaccine", "given", "born", "dose", "earliest"),
    [
        ("penta", ["2026-03-10"], BORN, 2, "2026-04-07"),
        ("penta", ["2026-03-10", "2026-11-20"], BORN, 3, "2026-12-18"),
        ("penta", ["2027-03-01"], BORN, 2, "2027-03-29"),
        ("penta", ["2027-03-01", "2027-03-29"], BORN, 3, "2027-09-29"),
        ("ipv", ["2026-04-23"], BORN, 2, "2026-06-18"),
        ("ipv", ["2026-02-26"], BORN, 2, "2026-04-23"),
        ("mr", [], BORN, 1, "2026-10-15"),
        ("mr", ["yf 2026-10-01"], BORN, 1, "2026-10-29"),
        ("mr", ["2026-08-20"], BORN, 1, "2026-10-15"),
        ("mr", ["2026-10-15"], BORN, 2, "2026-11-12"),
        ("mr", ["2026-09-20"], "2025-05-31", 2, "2026-10-18"),
    ],
)
def test_the_next_dose(vaccine: str, given: list[str], born: str, dose: int, earliest: str) -> None:
    """An interrupted series goes on; a late one keeps its intervals."""
    following = stand(vaccine, *given, born=born).next
    assert following is not None
    assert (following.dose, following.earliest) == (dose, day(earliest))


def test_a_child_that_comes_late_is_served_today() -> None:
    """Being late blocks nothing."""
    late = stand("mr", born="2025-05-31", today="2026-09-20").next
    assert late is not None
    assert late.is_possible(day("2026-09-20"))
    assert late.late < day("2026-09-20")


def test_a_campaign_dose_does_not_count_and_moves_nothing() -> None:
    """It is told apart from a mistake."""
    assert stand("mr", "2026-08-20").judged[0].verdict is Verdict.ZERO
    assert stand("mr", "2026-06-20").judged[0].verdict is Verdict.TOO_YOUNG


def test_the_second_measles_dose_is_due_later_than_it_is_possible() -> None:
    """Whoever comes at 12 months may have it, and nobody is called."""
    following = stand("mr", "2026-10-15").next
    assert following is not None
    assert following.due == day("2027-04-15")


def test_live_vaccines_go_together_or_28_days_apart() -> None:
    """On the day of yellow fever measles is given, too; a day later it is not."""
    same = stand("mr", "yf 2026-10-20").next
    assert same is not None
    assert same.is_possible(day("2026-10-20"))
    after = stand("mr", "yf 2026-10-20", today="2026-10-21").next
    assert after is not None
    assert after.earliest == day("2026-11-17")
    near = stand("mr", "yf 2026-10-20", "2026-11-16")
    assert near.judged[0].verdict is Verdict.LIVE
    both = stand("mr", "yf 2026-10-10", "yf 2026-10-20").next
    assert both is not None  # that of ten days ago counts, though another one was given today
    assert not both.is_possible(day("2026-10-20"))


def test_a_dose_given_twice_is_an_extra_one() -> None:
    """On one day, or after the series is complete."""
    assert [each.verdict for each in stand("mr", "2026-10-15", "2026-10-15").judged] == [
        Verdict.VALID,
        Verdict.EXTRA,
    ]
    full = stand("mr", "2026-10-15", "2027-04-15", "2027-08-15")
    assert full.judged[-1].verdict is Verdict.EXTRA
    assert full.next is None


def test_rotavirus_by_product_and_not_over_24_months() -> None:
    """Two doses of one maker's, three of another's or of both."""
    two = ["2026-02-26", "2026-03-26"]
    assert stand("rota", *(f"119 {each}" for each in two)).next is None
    third = stand("rota", *(f"116 {each}" for each in two)).next
    assert third is not None
    assert not third.is_over(day("2028-01-14"))
    assert third.is_over(day("2028-01-15"))


@pytest.mark.parametrize(
    ("born", "span", "then"),
    [
        ("2025-08-31", Span(6), "2026-03-01"),
        ("2025-08-31", Span(15), "2026-12-01"),
        ("2025-01-31", Span(1, 7), "2025-03-08"),
        ("2024-02-29", Span(12), "2025-03-01"),
        ("2025-12-31", Span(11), "2026-12-01"),
        ("2026-01-15", Span(0, 42), "2026-02-26"),
    ],
)
def test_dates(born: str, span: Span, then: str) -> None:
    """A day that a month does not have is the first of the next one."""
    assert later(day(born), span) == day(then)


def test_a_table_with_a_slip_is_refused_by_name() -> None:
    """A limit that nobody reads would be no limit."""
    assert span_of("1y 4w", "penta") == Span(12, 28)
    table = schedule_of(GENERAL_COUNTRY)
    table["vaccines"][0]["doses"] = [{"minage": "6w"}]
    with pytest.raises(Invalid, match="bcg: nothing is called 'minage'"):
        read_schedule(table, since=0)
    table["vaccines"][0]["doses"] = [{"min_age": "6 weeks"}]
    with pytest.raises(Invalid, match="bcg: '6' is not an age"):
        read_schedule(table, since=0)
