"""Reads the dates of a table's column, for every kind of table. Pure.

A cell may have a time beside its date, a year of two digits, a spreadsheet's serial day or a Unix
time. What one cell leaves open, the column decides, or one question for the column does.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from datetime import date, datetime, timedelta
from typing import Final

from p2pmed.functions.importing.choices import ImportChoices
from p2pmed.functions.importing.fields import folded_name
from p2pmed.functions.importing.grids import NO_HOUR, stamp_in
from p2pmed.functions.typed_dates import DateOrder, Parts, date_meanings, decided_dates
from p2pmed.sentences import say

ISO: Final = "{:04}-{:02}-{:02}"
YEARS_FROM: Final = 2015
"""An instrument's two digits mean an earlier year only if its clock was never set."""
AS_WRITTEN: Final = "keep"
_EXCEL: Final = datetime(1899, 12, 30)
_UNIX: Final = datetime(1970, 1, 1)
_COUNTS: Final = {
    "excel-days": (r"(?!(19|20)\d\d$)\d{4,5}([.,]\d+)?", _EXCEL, 86_400_000),
    "unix-seconds": (r"-?\d{6,10}(\.\d+)?", _UNIX, 1_000),
    "unix-milliseconds": (r"-?\d{9,13}", _UNIX, 1),
}
"""How programs count time: the form of such a cell, the start, and the unit in milliseconds."""
_DISTINCT_PATTERNS: Final = {
    "excel-days": r"\d{5}([.,]\d+)?",
    "unix-seconds": r"-?\d{9,10}(\.\d+)?",
    "unix-milliseconds": r"-?\d{12,13}",
}
"""A column with such a cell may be counted so."""
_ONE_NUMBER: Final = re.compile(r"-?\d+([.,]\d+)?")
_RUN_TOGETHER: Final = re.compile(
    r"[1-9](0[1-9]|1[0-2])\d\d|[1-9]20[2-4]\d|(19|20)\d\d(0[1-9]|1[0-2])[0-3]\d([0-2]\d([0-5]\d)?)?"
)
"""A date without signs, perhaps without its first zero: 50385, 32027, 202703311200."""
_OWN_FORM: Final = re.compile(
    r"(19|20)\d\d(0[1-9]|1[0-2])([0-3]\d)?|(0[1-9]|1[0-2])20[2-4]\d|[2-4]\d(0[1-9]|1[0-2])00"
)
"""20270331, or a month: 202703, 032027, and 270300 as on packs. A column's reader knows these."""
_SECONDS: Final = "unix-seconds"
_MONTH_AND_YEAR: Final = re.compile(r"(\d\d?|[^\W\d]{3,9})[-/. ](\d\d?|[^\W\d]{3,9})")


def counted_as(cells: Collection[str]) -> str:
    """How a program may have counted these dates; empty if they are no such numbers."""
    ways = reversed(_DISTINCT_PATTERNS.items())
    return next((way for way, form in ways if any(re.fullmatch(form, e) for e in cells)), "")


def encode_counts(choices: ImportChoices, key: str, cells: Collection[str]) -> dict[str, str]:
    """Dates that are written as one number, with signs between their parts.

    Whether serial days and Unix times are meant is asked if each could also be a date's digits.
    """
    may_ask = choices.is_shown or folded_name(f"{key}/order") in choices.chosen
    cells = [*filter(_ONE_NUMBER.fullmatch, cells)]
    parted = _parted(cells) if may_ask else {}
    if not (way := counted_as(rest := [each for each in cells if each not in parted])):
        return parted
    numbers = [each for each in rest if re.fullmatch(_DISTINCT_PATTERNS[way], each)]
    is_clear = not all(map(_RUN_TOGETHER.fullmatch, numbers))
    requested = say("how is the date {0} counted?", numbers[0]), (way, AS_WRITTEN)
    if (answer := choices.ask(f"{key}/counted", *requested, way * is_clear)) != way:
        return _parted(cells, 6) if answer and may_ask else parted
    ways = dict.fromkeys(cells, way)
    if way != _SECONDS and (short := [each for each in rest if counted_as([each]) == _SECONDS]):
        requested = say("how is the date {0} counted?", short[0]), (_SECONDS, way)
        ways |= dict.fromkeys(
            short, choices.ask(f"{key}/shorter", *requested, holds_for="file") or way
        )
    counted = (e for e in cells if re.fullmatch(_COUNTS[ways[e]][0], e) and not stamp_in(e))
    return parted | {cell: _counted(cell, ways[cell]) for cell in counted}


def _counted(cell: str, way: str) -> str:
    _, start, unit_ms = _COUNTS[way]
    moment = start + timedelta(seconds=round(float(cell.replace(",", ".")) * unit_ms / 1_000))
    is_day = start is _EXCEL and cell.isdecimal()
    return f"{moment:%Y-%m-%d}" if is_day else f"{moment}{'Z' * (start is _UNIX)}"


def _parted(cells: Collection[str], *lengths: int) -> dict[str, str]:
    """``311227`` and ``31122027`` with slashes, and beside them those that lost a first zero."""
    sizes = [
        len(e) for e in cells if re.fullmatch(r"\d{6}|\d{8}", e) and not _OWN_FORM.fullmatch(e)
    ]
    padded = {
        e: e.zfill(n)
        for n in sorted({*sizes, *lengths})
        for e in cells
        if e.isdecimal() and n - len(e) in (0, 1)
    }
    found = {cell: f"{e[:2]}/{e[2:4]}/{e[4:]}" for cell, e in padded.items()}
    return {cell: text for cell, text in found.items() if date_meanings(text)}


def date_order(
    choices: ImportChoices,
    key: str,
    dates: Collection[str],
    given: str = "",
    *,
    is_report: bool = False,
) -> DateOrder | None:
    """The order that most of a column's dates can have; ``None`` while it is a question."""
    meant = {
        order: {text: parts for text in dates if (parts := date_meanings(text).get(order))}
        for order in DateOrder
    }
    if is_report:
        meant = _recent(meant, choices.chosen.get(folded_name(f"{key}/order"), given))
    orders = [e for e in DateOrder if len(meant[e]) == max(map(len, meant.values()))]
    is_same = all(meant[each] == meant[orders[0]] for each in orders)
    if is_same and len(orders) > 1:
        choices.chosen.pop(folded_name(f"{key}/order"), None)
        return orders[0]
    # With years of two digits, the wrong order makes a year of each day.
    years = {each.value: len({parts[0] for parts in meant[each].values()}) for each in orders}
    likely = [name for name, count in years.items() if count == min(years.values())]
    is_clear = len(likely) == 1 and (is_same or is_report)
    if given in years:
        choices.chosen.setdefault(folded_name(f"{key}/order"), given)
    example = max(dates, key=lambda text: len({meant[each].get(text) for each in orders}))
    question = say("is {0} written with the day first, or the month?", example)
    if DateOrder.YEAR_FIRST.value in years:
        question = say("in which order are day, month and year in {0}?", example)
    requested = question, years
    answer = choices.ask(f"{key}/order", *requested, likely[0] * is_clear, holds_for="source")
    return DateOrder(answer) if answer else None


def _recent(
    meant: dict[DateOrder, dict[str, Parts]], chosen: str
) -> dict[DateOrder, dict[str, Parts]]:
    """Without early years, unless most dates have one, or the ``chosen`` order gives only such."""
    recent = {
        order: {text: e for text, e in some.items() if e[0] >= YEARS_FROM or str(e[0]) in text}
        for order, some in meant.items()
    }
    orders = [each for each in DateOrder if each.value == chosen] or list(DateOrder)
    count, every = (max(len(each[order]) for order in orders) for each in (recent, meant))
    if 2 * count >= every:
        return recent
    return {order: {t: e for t, e in some.items() if all(e)} for order, some in meant.items()}


def read_days(
    choices: ImportChoices, columns: dict[str, list[str]], until: date | None = None
) -> tuple[dict[str, dict[str, str]], dict[str, str]]:
    """By column, the cells that are rewritten as a day; and the dates that the others decided.

    Days that lie in the past end with ``until``. What is left out is for the column's own reader.
    """
    days = {key: _without_times(choices, key, cells) for key, cells in columns.items()}
    decided = decided_dates(day for some in days.values() for day in some.values())
    found = {}
    for key, some in days.items():
        texts = [each for each in dict.fromkeys(some.values()) if each not in decided]
        whole = decided | _ordered(choices, key, texts, until)
        whole |= {} if until else _months(choices, key, texts)
        found[key] = {cell: whole.get(day, day) for cell, day in some.items()}
    return found, decided


def _without_times(choices: ImportChoices, key: str, cells: Collection[str]) -> dict[str, str]:
    """Each cell's date. A database may write a midnight east of Greenwich as the evening before."""
    encoded = encode_counts(choices, key, cells)
    stamps = {e: stamp for e in cells if (stamp := stamp_in(encoded.get(e, e))) and stamp.date}
    days = {cell: stamps[cell].date if cell in stamps else cell for cell in cells}
    timed = {cell: each for cell, each in stamps.items() if each.second != NO_HOUR}
    if timed and all(
        each.zone_s == 0 and each.second >= 10 * 3_600 and each.second % 900 == 0
        for each in timed.values()
    ):
        cell = next(iter(timed))
        question = say("{0} is in UTC: is the day meant, or the next one?", encoded.get(cell, cell))
        if choices.ask(f"{key}/utc", question, ("same-day", "next-day")) == "next-day":
            days |= {cell: _next_day(each.date) for cell, each in timed.items()}
    return days


def _next_day(text: str) -> str:
    try:
        return (date.fromisoformat(text) + timedelta(1)).isoformat()
    except ValueError, OverflowError:
        return f"{text} +1"  # no reader takes it, so it becomes a question


def _ordered(
    choices: ImportChoices, key: str, texts: list[str], until: date | None
) -> dict[str, str]:
    """Dates with a short year or with two meanings, year first."""
    short = [e for e in texts if date_meanings(e) and not re.search(r"\d{4}", e)]
    both = [e for e in texts if e not in short and len({*date_meanings(e).values()}) > 1]
    requested = short + both * (choices.is_shown or folded_name(f"{key}/order") in choices.chosen)
    if not requested or not (order := date_order(choices, key, requested)):
        return {}
    days = {e: ISO.format(*parts) for e in requested if (parts := date_meanings(e).get(order))}
    if not (until and short):
        return days
    # Only somebody who may be a hundred could be of either century.
    old = [e for e in short if str(until.year - 10) <= days.get(e, "") <= until.isoformat()]
    question = say("in which years is {0}?", (old or short)[0]), ("recent", "1900s")
    answer = choices.ask(f"{key}/century", *question, "" if old else "recent")
    for text in (each for each in short if each in days):
        if not answer:
            del days[text]
        elif answer != "recent" or days[text] > until.isoformat():
            days[text] = f"19{days[text][2:]}"
    return days


def _months(choices: ImportChoices, key: str, texts: list[str]) -> dict[str, str]:
    """``03/27``, ``Mar-27`` and ``27-Mar``, as packs print an expiry."""
    matches = (match for each in texts if (match := _MONTH_AND_YEAR.fullmatch(each)))
    months = {
        match[0]: "{:04}-{:02}".format(*parts)
        for match in matches
        for month, year in (match.group(2, 1), match.group(1, 2))  # the later one wins
        if re.fullmatch(r"\d\d", year)
        if (parts := date_meanings(f"{month}/20{year}").get(DateOrder.DAY_FIRST))
    }
    if not (months and choices.is_shown):
        return {}
    requested = say("is {0} a month and a year?", next(iter(months))), ("yes", "no")
    return months if choices.ask(f"{key}/months", *requested) == "yes" else {}
