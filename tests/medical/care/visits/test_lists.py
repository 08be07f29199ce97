"""The lists of a day, from what records say: the situations that other programs met."""

from __future__ import annotations

import random
from datetime import date, timedelta
from decimal import Decimal

import msgspec
import pytest

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical.care.visits.day_lists.agenda import DAYS
from p2pmed.medical.care.visits.day_lists.facts import DayFact, DayFactKind, kept
from p2pmed.medical.care.visits.day_lists.lists import DayList, rows_of
from p2pmed.medical.care.visits.follow_up import (
    contacts,
    days_until_next,
    needs_of,
    next_contact,
    offered,
)
from p2pmed.medical.care.visits.usual_values import usual_clinic_values

TODAY = 20_800


def fact(what, day, told=None, **more):
    told = (day if told is None else told) * 86_400_000
    record = more.pop("record", f"{what}{day}{told}".encode().ljust(32, b".")[:32])
    return DayFact(what=what, day=day, told=told, record=record, **more)


def lists(*facts, today=TODAY):
    return {row.on: row for row in rows_of(facts, today)}


def planned(day, **more):
    return fact(DayFactKind.PLANNED, day, told=TODAY - 40, **more)


def test_due_today_is_not_late():
    """Nor within the days of grace."""
    for late, there in ((0, False), (3, False), (4, True), (365, True), (366, False)):
        assert (DayList.MISSED in lists(planned(TODAY - late))) is there


def test_near_a_birth_two_days_are_late():
    """Earlier in a pregnancy four are."""
    for weeks, late, there in ((30, 3, False), (30, 4, True), (38, 1, False), (38, 2, True)):
        period = fact(DayFactKind.PERIOD, TODAY - 100, until=TODAY - late - 7 * weeks)
        assert (DayList.MISSED in lists(planned(TODAY - late), period)) is there


def test_who_came_a_week_early_has_come():
    """Here or at a neighbour's; who came before that has not."""
    plan = planned(TODAY - 10)
    for day, mine in ((TODAY - 17, False), (TODAY - 12, True), (TODAY - 1, False)):
        assert not lists(plan, fact(DayFactKind.VISIT, day, mine=mine))
    assert lists(plan, fact(DayFactKind.VISIT, TODAY - 18))


def test_the_visit_at_which_the_next_was_planned_is_not_the_next():
    """A dressing is changed every two days."""
    plan = planned(TODAY - 4, until=TODAY - 6)
    assert lists(plan, fact(DayFactKind.VISIT, TODAY - 6))
    assert not lists(plan, fact(DayFactKind.VISIT, TODAY - 5))


def test_what_was_due_must_have_been_measured():
    """A visit for a cough does not replace that for blood pressure."""
    plan = planned(TODAY - 10, code="upper")
    assert lists(plan, fact(DayFactKind.VISIT, TODAY - 2))
    assert not lists(plan, fact(DayFactKind.MEASURED, TODAY - 2, code="upper", mine=False))


def test_whose_pressure_was_high_is_called_first():
    """And is told with the last values."""
    upper = fact(
        DayFactKind.MEASURED, TODAY - 40, code="upper", text="184 mmHg", value=Decimal(184)
    )
    lower = fact(DayFactKind.MEASURED, TODAY - 40, code="lower", text="96 mmHg", value=Decimal(96))
    row = lists(planned(TODAY - 10, code="upper", text="High blood pressure"), upper, lower)
    assert row[DayList.MISSED].level == "first"
    assert row[DayList.MISSED].text == "High blood pressure, last 184/96"


@pytest.mark.parametrize(
    ("results", "until", "there", "home"),
    [
        (["comes"], 0, False, False),
        (["comes"], TODAY, True, False),
        (["again"], 0, True, False),
        (["elsewhere"], 0, False, False),
        (["moved"], 0, False, False),
        (["unwilling"], 0, False, False),
        (["wrong"], 0, True, True),
        (["unanswered"], 0, True, False),
        (["unanswered"] * 3, 0, True, True),
        (["died"], 0, False, False),
        (["died", "lives"], 0, True, False),
    ],
)
def test_the_result_of_a_call(results, until, there, home):
    """Of yesterday's calls, the last one counts."""
    calls = [
        fact(DayFactKind.CALLED, TODAY - 1, told=TODAY - 9 + at, code=code, until=until)
        for at, code in enumerate(results)
    ]
    row = lists(planned(TODAY - 10), *calls).get(DayList.MISSED)
    assert (row is not None) is there
    assert row is None or row.home is home


def test_the_dead_are_called_by_nobody():
    """A word on the telephone is confirmed once; the living are called about a result."""
    told = fact(DayFactKind.CALLED, TODAY, code="died")
    call = fact(DayFactKind.SEEN, TODAY, code="77c0", text="call")
    assert set(lists(planned(TODAY - 10), told, call)) == {DayList.CONFIRM}
    assert not lists(planned(TODAY - 10), fact(DayFactKind.DIED, TODAY), call)
    assert not lists(fact(DayFactKind.SEEN, TODAY, code="77c0"))
    assert set(lists(call)) == {DayList.CALL}


def test_waiting_is_worked_out_from_visits():
    """Who came, and of whom no visit was written since; who came yesterday is asked about."""
    came = fact(DayFactKind.ARRIVED, TODAY, text="Fever")
    assert lists(came)[DayList.WAITING].text == "Fever"
    assert not lists(*kept([came, fact(DayFactKind.VISIT, TODAY, told=TODAY + 1)]))
    yesterday = fact(DayFactKind.ARRIVED, TODAY - 1)
    assert lists(yesterday)[DayList.OPEN].day == TODAY - 1


def test_a_danger_sign_ends_by_nobody_s_clock():
    """Neither by the visit, nor by the night."""
    sign = fact(DayFactKind.DANGER, TODAY - 2, code="first", text="Cannot breathe")
    row = lists(sign, fact(DayFactKind.VISIT, TODAY - 2, told=TODAY))[DayList.WAITING]
    assert (row.level, row.danger) == ("first", ("Cannot breathe",))


def test_a_patient_is_looked_at_from_the_day_on_which_a_list_may_have_them():
    """The index must not leave out who is late, nor look at everybody each day."""

    def is_looked_at(facts, day):
        rows = DAYS.summary({"day_fact": [(msgspec.msgpack.encode(each),) for each in facts]})
        return any(row[0] == "day_listed" and row[1] <= day <= row[2] for row in rows)

    assert not is_looked_at([planned(TODAY + 20), fact(DayFactKind.VISIT, TODAY)], TODAY)
    assert not is_looked_at([planned(TODAY - 20), fact(DayFactKind.VISIT, TODAY - 19)], TODAY)
    dice, codes = random.Random(1), ("", "upper", "comes", "moved", "died", "first")
    for _ in range(2_000):
        facts = [
            fact(
                dice.choice(
                    [
                        *DayFactKind,
                        DayFactKind.PLANNED,
                        DayFactKind.PLANNED,
                        DayFactKind.VISIT,
                    ]
                ),
                TODAY + dice.randint(-15, 15),
                told=TODAY + dice.randint(-15, 15),
                code=dice.choice(codes),
                text=dice.choice(("call", "Fever")),
            )
            for _ in range(dice.randint(1, 5))
        ]
        day = TODAY + dice.randint(-20, 30)
        assert is_looked_at(facts, day) or not any(rows_of(kept(facts, day), day))


def test_of_many_facts_the_newest_are_kept():
    """Eight of each measurement: a visit may have several."""
    many = [fact(DayFactKind.MEASURED, TODAY - at, code="upper") for at in range(50)]
    assert [each.day for each in kept(many)] == [TODAY - at for at in range(8)]


def test_what_is_dated_ahead_ousts_nothing_and_is_no_visit():
    """Two measurements by a wrong clock leave the true one; who missed a visit is still missed."""
    many = [fact(DayFactKind.MEASURED, TODAY + at, code="upper") for at in (0, 730, 731)]
    assert {each.day for each in kept(many, TODAY)} == {TODAY, TODAY + 730, TODAY + 731}
    assert DayList.MISSED in lists(planned(TODAY - 10), fact(DayFactKind.VISIT, TODAY + 730))


def test_when_somebody_comes_again():
    """Four weeks while it is high, twelve when it was good twice."""

    def pressure(day, value):
        return fact(DayFactKind.MEASURED, day, code="upper", value=Decimal(value))

    high = [pressure(TODAY, 152), pressure(TODAY - 28, 138)]
    good = [pressure(TODAY, 132), pressure(TODAY - 28, 138)]
    assert days_until_next(["I10"], high) == 28
    assert days_until_next(["I10"], good) == 84
    assert days_until_next(["I10", "E11.9"], good) == 28
    assert days_until_next(["S01"], good) == 0
    assert needs_of(["I10"]) == ("upper",)


def test_when_a_pregnant_woman_comes():
    """By the first day of the last period, as WHO's antenatal guide has it."""
    first = (date(2026, 1, 5) - DAY_ZERO).days
    days = [(DAY_ZERO + timedelta(days=day)).strftime("%-d %B") for day in contacts(first)]
    assert days == [
        *("30 March", "25 May", "6 July", "3 August", "31 August"),
        *("14 September", "28 September", "12 October"),
    ]
    assert first + usual_clinic_values().pregnancy.days == contacts(first)[-1]
    assert next_contact(first, contacts(first)[0]) == contacts(first)[1]
    assert next_contact(first, first + 300) is None


def test_the_form_offers_what_is_usual():
    """Days for an ill child, weeks for others."""
    assert offered(20, 0) == (3, 5, 7)
    assert offered(600, 28) == (14, 28, 84)
    assert offered(None, 10) == (10, 14, 28, 84)


def test_an_old_record_that_comes_late_is_not_the_last():
    """A hospital's file of ten years arrives today: what was measured last month is still newer."""
    new = [
        fact(DayFactKind.MEASURED, TODAY - 40, code="upper", text="138 mmHg"),
        fact(DayFactKind.VISIT, TODAY - 40),
        fact(DayFactKind.PERIOD, TODAY - 40, until=TODAY - 400),
    ]
    old = [
        fact(each.what, TODAY - years * 365, told=TODAY, code=each.code, text="190 mmHg")
        for each in new
        for years in (3, 4, 5)
    ]
    known = kept([*old, *new])
    assert {each.record for each in new} <= {each.record for each in known}
    (row,) = rows_of([planned(TODAY - 9, code="upper", text="Blood pressure"), *known], TODAY)
    assert row.text == "Blood pressure, last 138 mmHg"


def test_a_pressure_is_of_one_moment():
    """An upper number of this month and a lower one of last year are no pressure of anybody."""
    upper = fact(DayFactKind.MEASURED, TODAY - 40, code="upper", text="138 mmHg")
    plan = planned(TODAY - 9, code="upper", text="Blood pressure")
    for days, told in ((40, "138/84"), (400, "138 mmHg")):
        lower = fact(DayFactKind.MEASURED, TODAY - days, code="lower", text="84 mmHg")
        assert lists(plan, upper, lower)[DayList.MISSED].text == f"Blood pressure, last {told}"
