"""Numbers and dates mean the same in every spelling, and what could be two is asked about."""

from __future__ import annotations

from datetime import date
from decimal import Decimal
from fractions import Fraction

import pytest
from babel.dates import format_date
from babel.numbers import format_decimal
from hypothesis import example, given, settings
from hypothesis import strategies as st

from p2pmed.app.web.catalogues import LANGUAGES as PAGE_LANGUAGES
from p2pmed.errors import Invalid
from p2pmed.functions.calendars import Calendar, typed_date
from p2pmed.functions.columns import money_text
from p2pmed.functions.importing.choices import ImportChoices
from p2pmed.functions.typed_dates import decided_dates, read_stamp
from p2pmed.functions.typed_numbers import (
    decimal_mark,
    measured,
    minor_units,
    number_meanings,
    typed_number,
    whole_number,
)
from p2pmed.medical.care.appointments.service import _minute
from p2pmed.medical.care.visits.measurements.number_checks import shown
from p2pmed.medical.oversight.reports.periods import period_named
from p2pmed.medical.pages.record_translation import ClinicLanguage
from p2pmed.medical.patient.roster.lines import read_sheets
from p2pmed.medical.supply.medicines.dosing.quantities import parse_exact_number
from p2pmed.medical.supply.prices.table_file import SHEET as PRICES
from p2pmed.medical.supply.products import hundredths
from p2pmed.medical.supply.products.stability import read_bands
from p2pmed.medical.supply.stockbook.quantities import read_quantity, stock_quantity_text

LANGUAGES = ("en", "fr", "es", "zh", "ar")
TODAY = date(2026, 12, 23)


@pytest.mark.parametrize("language", LANGUAGES)
def test_a_printed_number_is_read_again(language: str) -> None:
    """With groups of thousands, and below zero."""
    for text in ("0.125", "4.5", "-12.25", "1250.5", "1234567", "1234567.891"):
        printed = format_decimal(text, locale=language)
        assert number_meanings(printed) == (Fraction(text),), printed


@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("length", ["long", "medium"])
def test_a_printed_date_is_read_again(language: str, length: str) -> None:
    """In each month."""
    for day in (date(2027, month, 13) for month in range(1, 13)):
        printed = format_date(day, length, locale=language)
        assert typed_date(printed, Calendar.GREGORIAN, TODAY) == day.isoformat(), printed


@settings(max_examples=25, deadline=None, derandomize=True)
@given(count=st.integers(0, 2_000) | st.integers(0, 10**12), places=st.integers(0, 3))
@example(count=1_250, places=3)
def test_whatever_number_is_printed_is_read_again(count: int, places: int) -> None:
    """Counts in every language, money with 0 to 3 decimals, quantities and measurements."""
    for code in PAGE_LANGUAGES:
        assert whole_number(ClinicLanguage(code).number(count), "count") == count
    for currency in ("JPY", "CNY", "KWD"):
        assert minor_units(money_text(count, currency).split()[0], currency) == count
    assert read_quantity(stock_quantity_text(None, count % 10**9), None) == count % 10**9
    value = Decimal(count).scaleb(-places)
    assert measured(f"{shown(value)} kg") == ((value,), "kg")


@pytest.mark.parametrize("code", PAGE_LANGUAGES)
@settings(max_examples=25, deadline=None, derandomize=True)
@given(day=st.dates(date(1925, 1, 1), date(2042, 12, 31)))
def test_whatever_day_is_printed_is_read_again(code: str, day: date) -> None:
    """In every calendar, with long and short months, alone and with a time."""
    for calendar in Calendar:
        for month in ("MMMM", "MMM"):
            printed = ClinicLanguage(code, calendar).day(day, month)
            assert typed_date(printed, calendar, TODAY) == day.isoformat(), printed
        stamp = read_stamp(ClinicLanguage(code, calendar).at(f"{day} 14:30"))
        assert (typed_date(stamp.date, calendar, TODAY), stamp.second) == (str(day), 52_200)


@pytest.mark.parametrize(
    "text", ["10²", "", "-", "1,2,3", "1e3", "1_0", "12,34.5", "1 2", "nan", "1/2"]
)
def test_what_is_no_number_has_no_meaning(text: str) -> None:
    """Whatever Python would make of it."""
    assert number_meanings(text) == ()


def test_a_mark_before_three_digits_is_decided_by_the_column_or_asked_about() -> None:
    """1,250 is a thousand times 1,250."""
    with pytest.raises(Invalid, match=r"the number 1\.25 or 1250"):
        typed_number("1,250", "amount")
    assert typed_number("1,250", "amount", decimal_mark(["1,250", "12.50", "7"])) == 1_250
    assert decimal_mark(["12,50", "12.50"]) == ""


@pytest.mark.parametrize("four", ["4", "٤", "၄", "４"])
def test_digits_of_any_script_count_everywhere(four: str) -> None:
    """In a temperature, a dose and a count."""
    found = hundredths(four), parse_exact_number(four, "dose"), read_quantity(four, None)
    assert found == (400, 4, 4)


def test_a_calendar_with_other_months_takes_only_the_year_first() -> None:
    """March is not the third Ethiopian month, and 13 is a month there."""
    for text in ("1 March 2019", "05/13/2019"):
        assert typed_date(text, Calendar.ETHIOPIAN, TODAY) == ""
    assert typed_date("03/04/2027", Calendar.GREGORIAN, TODAY) == ""


@pytest.mark.parametrize("text", ["2²", "²2", "1₀", "1①", "1²/2"])
def test_a_raised_digit_does_not_join_its_neighbour(text: str) -> None:
    """2² tablets are not 22."""
    with pytest.raises(Invalid, match="not a number"):
        parse_exact_number(text, "dose")


@pytest.mark.parametrize(
    ("others", "day"),
    [
        (["31/03/2027"], "2027-04-03"),
        (["3/31/2027", "", "unknown", "03/2027", "2027/03/31"], "2027-03-04"),
        (["٣١/٠٣/٢٠٢٧"], "2027-04-03"),
        (["31/03/2027", "03/31/2027"], None),
        (["31.03.2027", "31 Mar 2027", "2027-03-31", "05/05/2027", "31/03/27"], None),
    ],
)
def test_a_date_is_decided_only_by_others_of_its_kind_that_agree(others, day) -> None:
    """Other signs, a month's name or a year of two digits tell nothing about its order."""
    assert decided_dates(["03/04/2027", *others]).get("03/04/2027") == day


def test_prices_and_registers_are_decided_by_all_their_dates() -> None:
    """Across columns; in a calendar with a thirteenth month nothing is."""
    prices = "gtin,amount,currency,from,until\n09506000134352,2,CNY,03/04/2027,31/12/2027\n"
    assert PRICES.find(prices).rows[0]["from"] == "2027-04-03"
    register = "name,born,died\nWei,03/04/1950,\nBo,,04/13/2020\n"
    for calendar, born in ((Calendar.GREGORIAN, "1950-03-04"), (Calendar.ETHIOPIAN, "03/04/1950")):
        assert read_sheets(register, ImportChoices(), calendar).lines()[0][1]["birth_date"] == born


def test_reports_and_stability_take_the_usual_spellings() -> None:
    """A month as packs and people write it, and digits of any script."""
    for text in ("03/2027", "March 2027", "2027年3月", "٢٠٢٧-٠٣", "202703"):
        assert period_named(text, Calendar.GREGORIAN).name == "202703"
    with pytest.raises(Invalid, match="write a month"):
        period_named("March 2019", Calendar.ETHIOPIAN)
    assert read_bands("٨..٢٥٫٥=٧٢h", "") == read_bands("8..25,5=72h", "")


def test_an_appointments_time_is_read_as_every_other() -> None:
    """A date, seconds or a zone beside it would be lost, and are refused."""
    for text in ("14:30", "14.30", "2:30 pm", "١٤:٣٠", "14h30"):
        assert _minute(None, text) == 870
    for text in ("24:00", "14:30:05", "14:30Z", "2027-03-31 14:30", "14"):
        with pytest.raises(Invalid, match="not a time of day"):
            _minute(None, text)


def test_an_amount_may_bear_the_sign_of_its_currency() -> None:
    assert [minor_units(each, "CNY") for each in ("１０元", "¥6.5")] == [1_000, 650]
    with pytest.raises(Invalid):
        minor_units("$6.5", "CNY")
