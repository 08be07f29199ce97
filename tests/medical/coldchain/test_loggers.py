"""Loggers' files: several makers' tables, and questions where a date could be two."""

from __future__ import annotations

import pytest

from p2pmed.errors import ConfigError
from p2pmed.medical.supply.coldchain.loggers import read_log

DAY = 86_400_000
HOUR = 3_600_000


def begins(day):
    return day * DAY


def read(text, **more):
    return [(each.at_ms, each.lowest, each.highest) for each in read_log(text, begins, **more)]


FIRST = 20_454 * DAY  # 2026-01-01


@pytest.mark.parametrize(
    "text",
    [
        "Serial;123\nDate;Temp °C\n2026-01-01 08:00;4,5\n2026-01-01 09:00;-0,5\n",
        "No,Time,Humidity,Temperature(C)\n1,2026-01-01 08:00:00,55.0,4.5\n"
        "2,2026-01-01 09:00:00,60.0,-0.5\n",
        "01/01/2026 08:00 AM, 4.5\n01/01/2026 09:00 AM, -0.5\n",
        '"2026-01-01T08:00:00Z","4.5"\n"2026-01-01T10:00:00+01:00","-0.5"\n',
        '"Date","Time","Temp"\n"2026-01-01","08:00","4.5"\n"2026-01-01","09:00","-0.5"\n',
        "Started,2026-01-01 00:00\nTime,Temp\n01-Jan-2026 08:00,4.5\nJan 1, 2026 09:00,-0.5\n",
        "时间，湿度，温度（℃）\n2026年1月1日 08:00，55，4.5\n2026年1月1日 09:00，55，-0.5\n",
        "Time,Dew point °C,Temp °C\n26/01/01 08:00,-9,4.5\n26/01/01 09:00,-9,-0.5\n",
        "Date,Temperature (°F)\n2026/01/01 08:00,40.1\n2026/01/01 09:00,31.1\n",
    ],
)
def test_a_table_is_read_as_its_maker_wrote_it(text):
    """Separators, decimal commas, zones, Fahrenheit, and humidity before the temperature."""
    assert read(text) == [(FIRST + 8 * HOUR, 450, 450), (FIRST + 9 * HOUR, -50, -50)]


def test_two_units_are_asked_about():
    """5.3 is a warm refrigerator in one, and deep frozen in the other."""
    with pytest.raises(ConfigError, match="°C or in °F"):
        read("Temperature °C / °F\n2026-01-01 08:00,5.3\n")


def test_lowest_and_highest_are_both_kept():
    """A table with both has no average made of them."""
    text = "Time;Min Temp;Max Temp;Upper alarm limit temp\n2026-01-01 08:00;-1.0;9.0;8.0\n"
    assert read(text) == [(FIRST + 8 * HOUR, -100, 900)]


def test_a_date_that_could_be_two_is_asked_about():
    """Another line settles it; else somebody has to."""
    with pytest.raises(ConfigError, match="day first, or the month"):
        read("02/01/2026 08:00;4.5\n")
    assert read("02/01/2026 08:00;4.5\n13/01/2026 08:00;4.5\n")[0][0] == FIRST + DAY + 8 * HOUR
    assert read("01/02/2026 08:00;4.5\n", month_first=True)[0][0] == FIRST + DAY + 8 * HOUR


@pytest.mark.parametrize("text", ["", "%PDF-1.4", "2026-01-01 08:00;alarm", "2026-02-31 08:00;4"])
def test_what_is_no_log_is_refused(text):
    """With a sentence, and nothing is written."""
    with pytest.raises(ConfigError):
        read(text)


@pytest.mark.parametrize("cell", ["-0.6", "\u22120.6", "(0.6)", "0.6-"])
def test_a_frost_is_read_however_it_is_written(cell: str) -> None:
    """A spreadsheet has several ways to write a number below zero; none may be passed over."""
    text = f"Date,Time,Temperature\n2026-03-01,08:00,4.5\n2026-03-01,09:00,{cell}\n"
    assert [each.lowest for each in read_log(text, lambda day: day * 86_400_000)] == [450, -60]


def test_a_temperature_that_cannot_be_read_is_asked_about() -> None:
    """An empty cell is no reading; one that says something else is not left out silently."""
    text = "Date,Time,Temperature\n2026-03-01,08:00,4.5\n2026-03-01,09:00,{}\n"
    for cell in ("", "n/a", "#DIV/0!"):
        assert len(read_log(text.format(cell), lambda day: day * 86_400_000)) == 1
    with pytest.raises(ConfigError, match="'about 4' is no temperature"):
        read_log(text.format("about 4"), lambda day: day * 86_400_000)


def test_the_time_may_stand_last() -> None:
    """Some loggers write the temperature first."""
    text = "Temperature,Date,Time\n4.5,2026-03-01,08:00\n5.0,2026-03-01,09:00\n"
    assert [each.lowest for each in read_log(text, lambda day: day * 86_400_000)] == [450, 500]
