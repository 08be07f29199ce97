"""Reads the table that a meter's program exports, or that a family filled in. Pure.

Rule: a column is passed over only if it is known not to change what a line's numbers mean: any
other may name a unit, another test or another person. Notes are kept, for a person to read.
"""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import datetime, timedelta
from typing import Final
from zoneinfo import ZoneInfo

from p2pmed.errors import Invalid
from p2pmed.functions.importing.choices import ImportChoices
from p2pmed.functions.importing.column_mapping import NO_VALUE, MappedSheet, SheetRow, table_in
from p2pmed.functions.importing.fields import SKIP_COLUMN, ImportFields
from p2pmed.functions.importing.unread import read_lines
from p2pmed.functions.table_files import IgnoredContent, left_out_of
from p2pmed.functions.typed_dates import Stamp, zone_s
from p2pmed.functions.typed_numbers import JIN, measured
from p2pmed.medical.care.monitoring.facts import NOTE_MAX
from p2pmed.medical.care.monitoring.resources import MEAL, NAMES
from p2pmed.medical.care.visits import usual_clinic_values
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

METER: Final = ImportFields.beside(__name__, "meter.toml")
CHARS_MAX: Final = 8_000_000
CELL_MAX: Final = 100
AS_WRITTEN: Final = "as-written"
UNITS: Final = {
    "sugar": ("mmol/L", "mg/dL", "g/L"),
    "weight": ("kg", "lb", JIN),
    "temperature": ("°C", "°F"),
}
_MEASURES: Final = METER.needs[1]


class MeterLine(Redacted):
    """Numbers that were taken together, each with its unit."""

    number: int
    stamp: Stamp
    typed: dict[str, str]
    note: str


def read_device_file(
    text: str, choices: ImportChoices | None = None
) -> tuple[list[MeterLine], IgnoredContent]:
    """Raises ``Invalid``, also with the first open question."""
    choices = choices or ImportChoices()
    table = table_in(text, METER, choices)
    table.read_columns(_doubt)
    table.must_be_whole()
    choices.settle()
    places = table.columns(*_MEASURES)
    filled = {e for at in places for e in table.distinct(at) if not METER.finds("nothing", e)}
    empty = {e.number: e for e in table.rows if filled.isdisjoint(map(e.cells.__getitem__, places))}
    noted = [(row, say("a note without a reading")) for row in empty.values() if _note(table, row)]
    table.ask_about("/notes", noted)
    table.drop(lambda row: row.number in empty, NO_VALUE)
    table.drop(
        lambda row: METER.finds("control", " ".join(row.cells)),
        say("a control test of the meter, not a patient's reading"),
    )
    table.read_words("control")
    table.read_words("type", lambda word: "reading" * _is_plain(word))
    table.read_words("user")
    words = table.read_words("measure") | table.read_words("unit", usual=AS_WRITTEN)
    table.read_dates()
    units = {at: _column_unit(table, name, at) for name in _MEASURES for at in table.places[name]}
    choices.settle()
    lines = read_lines(table, _RowReader(table, units, words).lines)
    choices.settle()
    return [line for some in lines for line in some], left_out_of(table)


def _is_measure(name: str) -> bool:
    return bool(MEAL.fullmatch(name)) or (METER.named(name) or (0, ""))[1] in _MEASURES


def _is_plain(word: str) -> bool:
    """Whether a line may say this of itself. Any other word may name a test such as ketones."""
    return bool(METER.fields["type"].meaning(word)) or _is_measure(word)


def _doubt(table: MappedSheet, at: int) -> str | bool:
    name = table.keys[at]
    cells = [e[:CELL_MAX] for e in table.distinct(at) if not METER.finds("nothing", e)]
    has_numbers = any(each[0].isdecimal() and each not in ("0", "1") for each in cells)
    if has_numbers and _is_measure(METER.parted(name)[0].rstrip("0123456789 _#.")):
        return say("does the column {0} contain another reading?", repr(name))
    if METER.finds("changing", name):
        is_clear = all(
            METER.finds("no", e) and not re.match("(?i)(is.?)?valid", name) for e in cells
        )
    elif has_numbers and table.choices.is_shown and table.shapes[at] == "number":
        is_clear = len(cells) == 1 and METER.finds("harmless", name)
    else:
        is_clear = METER.finds("harmless", name)
        is_clear = is_clear or all(METER.finds("figure", e) or _is_plain(e) for e in cells)
    return not is_clear


def _column_unit(table: MappedSheet, name: str, at: int) -> str:
    unit, key = METER.parted(table.head[at])[1], table.keys[at]
    unit = "" if MEAL.fullmatch(unit) else unit
    is_bare = any(e.cells[at][-1:].isdecimal() and not table.cell(e, "unit") for e in table.rows)
    if name in UNITS and is_bare and not _is_unit(name, unit):
        requested = (
            say("which unit does the column {0} use?", repr(key)),
            (*UNITS[name], AS_WRITTEN),
        )
        answer = table.choices.ask(f"{key}/unit", *requested, usual=AS_WRITTEN, holds_for="source")
        return unit if answer == AS_WRITTEN else answer
    return unit


def _is_unit(name: str, unit: str) -> bool:
    return any(
        unit.casefold() in e.all_spellings
        for e in usual_clinic_values().measurements
        if e.name == name
    )


def _is_bare_number(cell: str) -> bool:
    meanings, behind = measured(cell)
    return bool(meanings) and not behind


class _RowReader:
    """Makes lines of a table's rows. A meter repeats its values, so equal cells are read once."""

    def __init__(self, table: MappedSheet, units: dict[int, str], words: dict[str, str]) -> None:
        self._table, self._units, self._vocabulary = table, units, words
        self._measures = [(e, *each) for e in _MEASURES for each in enumerate(table.places[e])]
        self._places = table.columns(*_MEASURES, "unit", "measure", "note", "warning")
        unread = table.columns("note", SKIP_COLUMN) if table.grid.separator == "," else []
        self._may_split = [at for at in table.columns(*_MEASURES) if at + 1 in unread]
        named = (METER.parted(table.head[at])[1] for at in table.columns("time", "date"))
        self._zone = next((each for each in named if METER.finds("zone", each)), "")
        self._known: dict[object, tuple[list[dict[str, str]], str]] = {}

    def lines(self, row: SheetRow) -> list[MeterLine]:
        """A measure's second column makes a second line."""
        table = self._table
        split = [at for at in self._may_split if _is_split(table, row, at)]
        key = *map(row.cells.__getitem__, self._places), *split
        if key not in self._known:
            note = _note(table, row)
            self._known[key] = self._typed(row, note, split), note
        (found, note), zone = self._known[key], table.cell(row, "zone") or self._zone
        return [MeterLine(row.number, _zoned(table, row, zone), typed, note) for typed in found]

    def _typed(self, row: SheetRow, note: str, split: list[int]) -> list[dict[str, str]]:
        table, words, found = self._table, self._vocabulary, dict[int, dict[str, str]]()
        own = table.cell(row, "unit")
        own = own if words.get(own, AS_WRITTEN) == AS_WRITTEN else words[own]
        owners = [name for name in NAMES if own and table.cell(row, name) and _is_unit(name, own)]
        for field, round_number, at in self._measures:
            cell, unit = row.cells[at], self._units[at]
            if METER.finds("nothing", cell):
                continue
            name = words.get(table.cell(row, "measure"), "") if field == "value" else field
            if name not in _MEASURES:
                raise Invalid.of("table", "no column {0}", repr("measure"))
            if len(cell) > CELL_MAX or len(note) > NOTE_MAX:
                raise Invalid(
                    say("{0}: a cell is too long for a reading", table.keys[at]), code="too-long"
                )
            if name in UNITS and at in split:
                raise Invalid(say("{0}: a comma may have split a number", table.keys[at]))
            if (name in owners or not owners) and own.casefold() != unit.casefold():
                unit = f"{unit} {own}".strip()  # if they differ, the reading is asked about
            typed = found.setdefault(round_number, {})
            if name != "pressure":
                typed[name] = f"{cell} {unit}".strip() if _is_bare_number(cell) else cell
                continue
            apart = re.findall(r"\d+", f"{typed.get('upper')} {typed.get('lower')}")
            if not apart or re.findall(r"\d+", cell) not in ([], apart):
                pair = cell if unit.casefold() in ("", "mmhg") else f"{cell} {unit}"
                found.setdefault(-1 - round_number if apart else round_number, {})["upper"] = pair
        return [*found.values()]


def _is_split(table: MappedSheet, row: SheetRow, at: int) -> bool:
    """``3,9`` between commas is 3, and its 9 would vanish in a column that is not read."""
    lines, pair = table.grid.lines, table.grid.separator.join(row.cells[at : at + 2])
    is_longer = lines[row.number - 1].count(",") > lines[table.start - 1].count(",")
    is_odd = at + 1 in table.places["note"] or (is_longer and at + 1 in table.places[SKIP_COLUMN])
    return is_odd and bool(re.fullmatch(r"\d+,\d\d?", pair))


def _note(table: MappedSheet, row: SheetRow) -> str:
    """The line's words, and the names of the meter's warnings that are set."""
    warnings = table.places["warning"]
    return "; ".join(
        f"{table.keys[at]}: " * (at in warnings) + " ".join(row.cells[at].split())
        for at in sorted((*table.places["note"], *warnings))
        if not METER.finds("no", row.cells[at])
    )


def _zoned(table: MappedSheet, row: SheetRow, zone: str) -> Stamp:
    """With the ``zone`` that the line or the name of a column gives."""
    if not zone or row.stamp.zone_s is not None:
        return row.stamp
    if METER.finds("offset", zone):
        return replace(row.stamp, zone_s=zone_s(zone))
    with suppress(KeyError, ValueError, OSError, OverflowError):
        there = datetime.fromisoformat(row.stamp.date) + timedelta(seconds=row.stamp.second)
        if "/" in zone and (ahead := ZoneInfo(zone).utcoffset(there)) is not None:
            return replace(row.stamp, zone_s=int(ahead.total_seconds()))
    requested = say("{0}: which time zone is this?", zone[:CELL_MAX]), ("local", "UTC")
    is_utc = table.choices.ask("/zone", *requested, holds_for="file") == "UTC"
    return replace(row.stamp, zone_s=0 if is_utc else None)
