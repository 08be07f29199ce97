"""Tables of medicines as a JSON file that a pharmacist can write: in kilograms and milligrams."""

from __future__ import annotations

import json
from collections.abc import Mapping
from fractions import Fraction
from importlib.resources import files
from typing import Any, Final

from p2pmed.errors import ConfigError
from p2pmed.medical.care.prescriptions.tables import (
    Dose,
    Kidneys,
    Level,
    MedicineFacts,
    Related,
    Substance,
    Together,
    Unborn,
)
from p2pmed.medical.finding import built

__all__ = ["example", "read_table"]

LEVELS: Final = {each.name.lower(): each for each in Level}
FIELDS: Final = {
    "": {"source", "confirmed_by", "substances"},
    "substances": {
        *("code", "names", "groups", "related", "together", "doses", "unborn", "kidneys"),
        *("source", "confirmed_by"),
    },
    "related": {"to", "level"},
    "together": {"with", "level", "effect", "instead"},
    "doses": {
        *("kg_from", "kg_to", "months_from", "months_to"),
        *("least_mg_kg_day", "most_mg_kg_day", "most_mg_day"),
    },
    "unborn": {"weeks_from", "level", "instead"},
    "kidneys": {"under", "level", "what"},
}
"""What may stand where: a slip of the pen must not leave out a limit."""


def example() -> dict[str, Any]:
    """A small table for practice and tests. A model made it, and nobody has confirmed it."""
    text = files("p2pmed.medical.care.prescriptions").joinpath("example.json").read_text("utf-8")
    table: dict[str, Any] = json.loads(text)
    return table


def read_table(table: Mapping[str, Any]) -> MedicineFacts:
    """The rows of a file. Raises ``ConfigError`` or ``InvalidTransaction`` that names the field."""
    _check(table, "", "table")
    source, by = _text(table, "source"), _text(table, "confirmed_by")
    if not source:
        raise ConfigError("source: who made this table, and from what?")
    rows = _rows(table, "substances", "table")
    return built(
        lambda: MedicineFacts(substances=tuple(_substance(row, source, by) for row in rows))
    )


def _substance(row: Mapping[str, Any], source: str, by: str) -> Substance:
    code = _text(row, "code")
    return Substance(
        code=code,
        names=tuple(map(str, row.get("names") or (code,))),
        groups=tuple(map(str, row.get("groups") or ())),
        related=tuple(
            Related(to=_text(each, "to"), level=_level(each, code))
            for each in _rows(row, "related", code)
        ),
        together=tuple(
            Together(
                other=_text(each, "with"),
                level=_level(each, code),
                effect=_text(each, "effect"),
                instead=_text(each, "instead"),
            )
            for each in _rows(row, "together", code)
        ),
        doses=tuple(
            Dose(
                grams_from=_times(each, "kg_from", code),
                grams_to=_times(each, "kg_to", code),
                months_from=_times(each, "months_from", code, 1),
                months_to=_times(each, "months_to", code, 1),
                least_kg_day=_times(each, "least_mg_kg_day", code),
                most_kg_day=_times(each, "most_mg_kg_day", code),
                most_day=_times(each, "most_mg_day", code),
            )
            for each in _rows(row, "doses", code)
        ),
        unborn=tuple(
            Unborn(
                weeks_from=_times(each, "weeks_from", code, 1),
                level=_level(each, code),
                instead=_text(each, "instead"),
            )
            for each in _rows(row, "unborn", code)
        ),
        kidneys=tuple(
            Kidneys(
                under=_times(each, "under", code, 1),
                level=_level(each, code),
                what=_text(each, "what"),
            )
            for each in _rows(row, "kidneys", code)
        ),
        source=_text(row, "source") or source,
        confirmed_by=_text(row, "confirmed_by") or by,
    )


def _check(row: Any, name: str, where: str) -> None:
    if not isinstance(row, Mapping):
        raise ConfigError(f"{where}: {name or 'it'} is no object")
    strange = sorted(set(row) - FIELDS[name])
    if strange:
        hint = f"it may have {', '.join(sorted(FIELDS[name]))}"
        raise ConfigError(f"{where}: nothing is called {strange[0]!r}", hint=hint)


def _rows(row: Mapping[str, Any], name: str, where: str) -> list[Mapping[str, Any]]:
    found = row.get(name) or []
    if not isinstance(found, list):
        raise ConfigError(f"{where}: {name} is no list")
    for each in found:
        _check(each, name, where)
    return found


def _text(row: Mapping[str, Any], name: str) -> str:
    return str(row.get(name, ""))


def _level(row: Mapping[str, Any], where: str) -> Level:
    level = LEVELS.get(_text(row, "level"))
    if level is None:
        raise ConfigError(f"{where}: a level is one of {', '.join(LEVELS)}")
    return level


def _times(row: Mapping[str, Any], name: str, where: str, by: int = 1_000) -> int:
    """A number, in thousandths: grams of kilograms, micrograms of milligrams."""
    try:
        number = Fraction(str(row.get(name, 0))) * by
    except (ValueError, ZeroDivisionError):
        number = Fraction(-1)
    if number.denominator != 1 or number < 0:
        raise ConfigError(f"{where}: {name} is no number")
    return int(number)
