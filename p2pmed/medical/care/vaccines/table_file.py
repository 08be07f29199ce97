"""A vaccination schedule as a JSON file that a health office can write: ``6w``, ``9m``, ``4y``."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from importlib.resources import files
from typing import Any, Final

from p2pmed.errors import ConfigError
from p2pmed.medical.care.vaccines.schedule import Course, DoseRule, Span, Vaccine, VaccineSchedule
from p2pmed.medical.finding import built

__all__ = ["read_schedule", "span_of", "who_schedule"]

PART: Final = re.compile(r"(\d{1,4})([hdwmy])")
AGES: Final = (
    *("min_age", "due_age", "late_age", "max_age"),
    *("min_interval", "due_interval", "skip_age"),
)
FIELDS: Final = {
    "schedule": {"source", "confirmed_by", "vaccines"},
    "vaccine": {
        *("code", "name", "products", "live", "zero_age", "open", "girls", "doses", "courses"),
        *("source", "confirmed_by"),
    },
    "course": {"from_age", "products", "doses"},
    "dose": {*AGES, "grace_days", "optional"},
}
"""What may stand where: a slip of the pen must not leave out a limit."""


def who_schedule() -> dict[str, Any]:
    """The summary tables of the WHO, March 2023: a start for a country's own schedule.

    Where they leave a choice: pneumococcal vaccine three times, HPV twice and for girls, hepatitis
    B at birth up to six weeks, boosters of DTP at least six months apart.
    """
    text = files("p2pmed.medical.care.vaccines").joinpath("who.json").read_text("utf-8")
    table: dict[str, Any] = json.loads(text)
    return table


def read_schedule(
    table: Mapping[str, Any], *, since: int, confirmed_by: str = ""
) -> VaccineSchedule:
    """The rows of a file. Raises ``ConfigError`` or ``InvalidTransaction`` that names the field."""
    _check(table, "schedule", "table")
    source = str(table.get("source", ""))
    if not source:
        raise ConfigError("source: who made this table, and from what?")
    by = confirmed_by or str(table.get("confirmed_by", ""))
    rows = _rows(table, "vaccines", "vaccine", "table")
    vaccines = tuple(_vaccine(row, source, by) for row in rows)
    return built(lambda: VaccineSchedule(since=since, vaccines=vaccines))


def span_of(text: Any, where: str) -> Span:
    """``1y 4w`` as a span; empty: nothing. Raises ``ConfigError``."""
    units = {"y": (12, 0), "m": (1, 0), "w": (0, 7), "d": (0, 1)}
    months = days = 0
    for part in str(text).split():
        match = PART.fullmatch(part)
        if match is None or match[2] not in units:
            raise ConfigError(f"{where}: {part!r} is no age", hint="write 6w, 9m, 4y or 1y 4w")
        months += int(match[1]) * units[match[2]][0]
        days += int(match[1]) * units[match[2]][1]
    return Span(months, days)


def _vaccine(row: Mapping[str, Any], source: str, by: str) -> Vaccine:
    code = str(row.get("code", ""))
    courses = _rows(row, "courses", "course", code)
    if row.get("doses"):
        courses = [{"doses": row["doses"]}, *courses]
    return Vaccine(
        code=code,
        name=str(row.get("name") or code),
        products=tuple(str(each).casefold() for each in row.get("products") or (code,)),
        live=bool(row.get("live")),
        zero_age=span_of(row.get("zero_age", ""), code),
        open_hours=_hours(row.get("open", "6h"), code),
        girls=bool(row.get("girls")),
        courses=tuple(_course(each, code) for each in courses),
        source=str(row.get("source") or source),
        confirmed_by=str(row.get("confirmed_by") or by),
    )


def _course(row: Mapping[str, Any], code: str) -> Course:
    return Course(
        from_age=span_of(row.get("from_age", ""), code),
        products=tuple(str(each).casefold() for each in row.get("products") or ()),
        doses=tuple(_dose(each, code) for each in _rows(row, "doses", "dose", code)),
    )


def _dose(row: Mapping[str, Any], code: str) -> DoseRule:
    grace = row.get("grace_days", 0)
    if type(grace) is not int:
        raise ConfigError(f"{code}: grace_days is no number")
    ages = {name: span_of(row.get(name, ""), code) for name in AGES}
    return DoseRule(**ages, optional=bool(row.get("optional")), grace_days=grace)


def _hours(text: Any, where: str) -> int:
    match = PART.fullmatch(str(text))
    if match is None or match[2] not in "hd":
        raise ConfigError(f"{where}: open: how long is an open vial kept?", hint="write 6h or 28d")
    return int(match[1]) * (24 if match[2] == "d" else 1)


def _rows(row: Mapping[str, Any], name: str, of: str, where: str) -> list[Mapping[str, Any]]:
    found = row.get(name) or []
    if not isinstance(found, list):
        raise ConfigError(f"{where}: {name} is no list")
    for each in found:
        _check(each, of, where)
    return found


def _check(row: Any, of: str, where: str) -> None:
    if not isinstance(row, Mapping):
        raise ConfigError(f"{where}: a {of} is no object")
    strange = sorted(set(row) - FIELDS[of])
    if strange:
        hint = f"a {of} may have {', '.join(sorted(FIELDS[of]))}"
        raise ConfigError(f"{where}: nothing is called {strange[0]!r}", hint=hint)
