"""Numbers and dates mean the same in every spelling, and what could be two is asked about."""

from __future__ import annotations

from datetime import date
from fractions import Fraction

import pytest
from babel.dates import format_date
from babel.numbers import format_decimal

from p2pmed.errors import ConfigError
from p2pmed.functions.calendars import Calendar, typed_date
from p2pmed.functions.typed_numbers import decimal_mark, number_meanings, typed_number
from p2pmed.medical.supply.medicines.quantities import exact
from p2pmed.medical.supply.products import hundredths
from p2pmed.medical.supply.stockbook.quantities import read_quantity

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


@pytest.mark.parametrize("text", ["", "-", "1,2,3", "1e3", "1_0", "12,34.5", "1 2", "nan", "1/2"])
def test_what_is_no_number_has_no_meaning(text: str) -> None:
    """Whatever Python would make of it."""
    assert number_meanings(text) == ()


def test_a_mark_before_three_digits_is_decided_by_the_column_or_asked_about() -> None:
    """1,250 is a thousand times 1,250."""
    with pytest.raises(ConfigError, match=r"the number 1\.25, or 1250"):
        typed_number("1,250", "amount")
    assert typed_number("1,250", "amount", decimal_mark(["1,250", "12.50", "7"])) == 1_250
    assert decimal_mark(["12,50", "12.50"]) == ""


@pytest.mark.parametrize("four", ["4", "٤", "၄", "４"])
def test_digits_of_any_script_count_everywhere(four: str) -> None:
    """In a temperature, a dose and a count."""
    found = hundredths(four), exact(four, "dose"), read_quantity(four, None)
    assert found == (400, 4, 4)


def test_a_calendar_with_other_months_takes_only_the_year_first() -> None:
    """March is not the third Ethiopian month, and 13 is a month there."""
    for text in ("1 March 2019", "05/13/2019"):
        assert typed_date(text, Calendar.ETHIOPIAN, TODAY) == ""
    assert typed_date("03/04/2027", Calendar.GREGORIAN, TODAY) == ""
