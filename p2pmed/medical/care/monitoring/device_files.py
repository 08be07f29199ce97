"""Reads the table that a meter's program exports, or that a family filled in. Pure.

Rule: a column is left out only if it is known not to change what a line's numbers mean. Any other
word in a line refuses the file, since it may name a unit, another test or another person. Notes are
kept with their line, for a person to read.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Final

from p2pmed.errors import ConfigError, Invalid
from p2pmed.functions.sheet_tables import Sheet
from p2pmed.functions.table_files import Table, find_table, lines_of
from p2pmed.functions.typed_numbers import measured
from p2pmed.medical.care.monitoring.facts import NOTE_MAX
from p2pmed.medical.care.monitoring.resources import MEAL, NAMES
from p2pmed.medical.care.visits.units import NEVER_GUESSED, OTHERS, OURS
from p2pmed.sentences import say
from p2pmed.values import replace

CHARS_MAX: Final = 200_000
LINES_MAX: Final = 1_000
CELL_MAX: Final = 100
HEAD_CHARS: Final = 4_000
SHEET: Final = Sheet(
    columns=("date", "time", *NAMES),
    needed=("date",),
    dates=("date",),
)
_CALLED: Final = {
    "date": "date|date ?(?:and|&|/|-)? ?time|timestamp|measurement date|"
    "日期|测量时间|التاريخ|fecha",
    "time": "time|measurement time|时间|الوقت|heure|hora",
    "upper": "upper|sys|systole|systolic(?: pressure)?|收缩压|高压|الانقباضي",
    "lower": "lower|dia|diastole|diastolic(?: pressure)?|舒张压|低压|الانبساطي",
    "pulse": "pulse|puls?|pulse[ _]rate|heart[ _]rate|脉搏|心率|النبض",
    "sugar": "sugar|glucose|blood glucose|blood sugar|血糖|السكر",
    "oxygen": "oxygen|spo2|血氧",
    "weight": "(?:body[ _]?)?weight|体重|الوزن",
    "temperature": "temperature|temp|体温|الحرارة",
    "breaths": "breaths|respiratory rate",
}
_ABOUT: Final = {
    "unit": rf"(?:(?:{'|'.join(_CALLED[each] for each in NAMES)})[ _]?)?"
    "(?:units?|unité|unidad|uom|单位|الوحدة)",
    "user": "(?:user|person|patient)(?:[ _]?(?:id|no|name))?|用户|utilisateur|usuario|المستخدم",
    "type": "(?:(?:test|measurement|reading)[ _])?type|类型|项目|tipo|النوع",
    "pressure": "bp|(?:blood[ _])?pressure|血压|ضغط الدم|tension|presión",
    "half": "am ?[/_]? ?pm|上午/下午",
    "zone": "time[ _]?zone(?:[ _]?offset)?|zone|tz|(?:(?:utc|gmt|time)[ _]?)?offset|时区",
}
"""Columns that say what a line's numbers mean, and whose they are; and a pressure in one cell."""
_ANOTHER: Final = re.compile(
    rf"(?:{'|'.join(_CALLED[each] for each in NAMES)}|bp|血压)[ _#.]*\d|{MEAL.pattern}",
    re.IGNORECASE,
)
"""Columns in which a number is a further reading of the same line."""
_OF_UNITS: Final = re.compile(r"(?<![a-z])(?:unit[sé]?|unidad)(?![a-z])|单位|وحدة", re.IGNORECASE)
_CONTROL: Final = re.compile("control[ _](?:solution|test)|质控", re.IGNORECASE)
_TYPES: Final = re.compile(
    "|".join(_CALLED[each] for each in NAMES) + "|(?:blood )?pressure|b[pg]|glu|血压|blood|manual|"
    f"auto(?:matic)?|{MEAL.pattern}",
    re.IGNORECASE,
)
"""What a line may say of itself. Any other word may name another test, such as ketones."""
_HALF: Final = re.compile(r'[,;\t] ?"?(?:[ap]\.?m\.?|[上下]午)"? ?(?:[,;\t]|$)', re.IGNORECASE)
"""A cell that holds only the half of the day."""
_DASH: Final = re.compile(r"(?<=\d{4}) - (?=\d\d?:\d\d)")
"""Between a date and its hour."""
_WITH_DECIMALS: Final = ("sugar", "weight", "temperature")
_OF_WORDS: Final = re.compile("not[ea]|comment|remar|memo|备注|ملاحظ", re.IGNORECASE)
_TOLD: Final = re.compile(f"{_OF_WORDS.pattern}|symptom|症状|^tags?$", re.IGNORECASE)
_WARNING: Final = re.compile("irregular|arrhythm|afib|^ihb$|心律|房颤", re.IGNORECASE)
_NO: Final = ("0", "false", "no", "none", "not detected", "normal", "否", "无")
_HARMLESS: Final = re.compile(
    "device|model|serial|source|^id$|[ _]id$|uuid|movement|cuff|posit|posture|^arm$|"
    "truread|^mode$|measurement mode|categor|classif|level|colou?r|medic|insulin|drug|"
    "mood|weekday|^day$|设备|型号|来源|用药|星期",
    re.IGNORECASE,
)
"""Columns whose words are about something else than the numbers."""
_FIGURE: Final = re.compile(r"[-–\d.,]*\s?(?:%|kg|lbs?|kcal|cm|g|mmhg)?|true|false|yes|no|是|否")
"""Another measurement of the same meter, or a flag."""
_CHANGING: Final = re.compile(
    "control|(?<![a-z])qc(?![a-z])|质控|valid|error|delet|exclu|guest|member|profile|user|zone|"
    "offset|utc|gmt|^(?:hours?|minutes?)$",
    re.IGNORECASE,
)
"""Columns in which even a number or a flag says whose, of when or how good a reading is."""
_A_ZONE: Final = re.compile(r"(?i:utc|gmt)|^[-+]\d|^[A-Z]{2,3}T$")
_CLEAR_ZONE: Final = re.compile(
    r"z|utc|gmt|(utc|gmt)? ?[-+]((0?\d|1[0-4])(:[0-5]\d)?|(0\d|1[0-4])(00|30|45))", re.IGNORECASE
)
"""Not ``480``, whose sign programs disagree on, nor ``CST``, which is several."""
_PULSE_PRESSURE: Final = re.compile("pulse[ _]pressure", re.IGNORECASE)
_BARE_UNITS: Final = "mmol/l|mg/dl|mmhg|kg|lbs?|bpm"
_NOTHING: Final = ("", "null", "n/a", "nan")
_HEADS: Final = {
    name: re.compile(
        rf'(?:^|(?<=[,;\t"\ufeff])) ?(?:{called}) ?'
        rf'(?:[(\[（]([^,;\t"\n)\]）]{{1,20}})[)\]）]|_?({_BARE_UNITS}))? ?(?=[,;\t"\r\n])',
        re.IGNORECASE | re.MULTILINE,
    )
    for name, called in (_CALLED | _ABOUT).items()
}
"""A column's name, and the unit behind it."""


def read_device_file(text: str) -> Table:
    """Its lines by our names, each number with its column's unit. Raises ``ConfigError``."""
    lines, units = text[:HEAD_CHARS].splitlines(keepends=True) or [""], dict[str, str]()
    at = max(
        range(len(lines)), key=lambda n: sum(bool(e.search(lines[n])) for e in _HEADS.values())
    )
    for name, pattern in _HEADS.items():
        if found := pattern.search(lines[at]):
            lines[at] = lines[at][: found.start()] + name + lines[at][found.end() :]
            unit = found[1] or found[2] or ""
            units[name] = "" if MEAL.fullmatch(unit) else unit
    lines[at] = _PULSE_PRESSURE.sub("PP", lines[at])  # no slip for "pulse"
    text = "".join(lines) + text[HEAD_CHARS:]
    text = _DASH.sub(" ", text)
    columns = (*SHEET.columns, *(name for name in _ABOUT if name in units))
    table = find_table(text, columns, SHEET.needed, SHEET.dates)
    _refuse_strangers(table, text.splitlines(), at)
    if "time" in units and "half" not in units and any(map(_HALF.search, text.splitlines())):
        raise Invalid(
            "table: AM or PM stands in a column that is not read", hint="call that column AM/PM"
        )
    if len(table.rows) > LINES_MAX:
        raise Invalid(say("table: more than {0} lines", LINES_MAX), hint="export a shorter time")
    _refuse_split_numbers(text.splitlines(), at)
    _refuse_unknown_words(table)
    for where, row in table.rows:
        row["zone"] = _zone(row.get("zone", ""), units, where)
        if any(len(cell) > CELL_MAX for cell in row.values()):
            raise Invalid(say("{0}: a cell is too long for a reading", where))
        kind = row.get("type", "").strip("-– ")
        if kind.casefold() not in _NOTHING and not _TYPES.fullmatch(kind):
            raise Invalid(
                say("{0}: a reading of the type {1} is not understood", where, repr(kind)),
                hint="in a copy, delete the line; or its type, if it is such a reading",
            )
        if half := row.get("half"):
            clock = "time" if row["time"] or ":" not in row["date"] else "date"
            row[clock] = row[clock] and f"{row[clock]} {half}"
        for name in NAMES:
            meanings, unit = measured(row[name])
            if row[name].strip("-– ").casefold() in _NOTHING:
                row[name] = ""
            elif meanings and not unit:
                row[name] = f"{row[name]} {_unit(name, row, units.get(name, ''))}".strip()
        _take_pair(row, units.get("pressure", ""), where)
    return _with_notes(table)


def _with_notes(table: Table) -> Table:
    """Each row gets a ``note``: its words, and the names of the meter's warnings that are set."""
    names = table.left_out.columns
    read = [at for at, name in enumerate(names) if _TOLD.search(name) or _WARNING.search(name)]
    for (where, row), cells in zip(table.rows, table.unread, strict=True):
        said = [(names[at], " ".join(cells[at].split())) for at in read]
        row["note"] = "; ".join(
            f"{name}: {cell}" if _WARNING.search(name) else cell
            for name, cell in said
            if cell.strip("-– ").casefold() not in (*_NOTHING, *_NO)
        )
        if len(row["note"]) > NOTE_MAX:
            raise Invalid(say("{0}: a cell is too long for a reading", where))
        if row["note"] and not any(row[name] for name in NAMES):
            raise Invalid(
                say("{0}: a note without a reading", where),
                hint="read it, and delete the line in a copy",
            )
    unread = tuple(name for at, name in enumerate(names) if at not in read)
    return replace(table, left_out=replace(table.left_out, columns=unread), unread=())


def _take_pair(row: dict[str, str], of_column: str, where: str) -> None:
    """A diary has ``150/95`` in one cell; what a spreadsheet made of it is asked about later."""
    pair = row.get("pressure", "")
    if pair.strip("-– ").casefold() in _NOTHING:
        return
    if not (row["upper"] or row["lower"]):
        unit = _unit("upper", row | {"upper": pair}, of_column)
        row["upper"] = pair if unit.casefold() in ("", "mmhg") else f"{pair} {unit}"
    elif re.findall(r"\d+", pair) not in ([], re.findall(r"\d+", f"{row['upper']} {row['lower']}")):
        raise _several(where, "pressure")


def _several(where: str, column: str) -> ConfigError:
    return Invalid(
        say("{0}: the column {1} has a further reading", where, repr(column)),
        hint="in a copy, give each reading a line of its own",
    )


def _refuse_strangers(table: Table, lines: Sequence[str], head: int) -> None:
    """Numbers that are not this patient's, or whose unit stands where it is not read."""
    if len({row["user"] for _, row in table.rows if row.get("user")}) > 1:
        raise Invalid(
            "table: it has the readings of several people", hint="keep this patient’s in a copy"
        )
    for number, line in enumerate(lines[head + 1 :], head + 2):
        if _CONTROL.search(line):
            raise Invalid(
                say("{0}: this is a test of the meter, and no reading", f"table: line {number}"),
                hint="delete the line in a copy",
            )
    for name in filter(_OF_UNITS.search, table.left_out.columns):
        if not re.search("insulin|carb|胰岛素", name, re.IGNORECASE):
            raise Invalid(
                say("table: nothing is called {0}", repr(name)),
                hint="write each unit in its column’s name, as in Glucose (mg/dL)",
            )


def _refuse_unknown_words(table: Table) -> None:
    """Columns that are not read, and may change what the others mean."""
    for at, name in enumerate(table.left_out.columns):
        is_changing = bool(_CHANGING.search(name))
        if not is_changing and any(e.search(name) for e in (_TOLD, _WARNING, _HARMLESS)):
            continue
        for (where, _), cells in zip(table.rows, table.unread, strict=True):
            cell = cells[at].casefold()[:CELL_MAX]
            if cell.strip("-– ") in _NOTHING:
                continue
            if _ANOTHER.match(name) and cell[0].isdecimal() and cell not in ("0", "1"):
                raise _several(where, name)
            if is_changing:
                is_known = cell in ("0", "false", "no") and not re.match("(?i)(is.?)?valid", name)
            else:
                is_known = bool(_FIGURE.fullmatch(cell) or _TYPES.fullmatch(cell))
            if not is_known:
                raise Invalid(
                    say("{0}: the column {1} is not understood", where, repr(name)),
                    hint="if it changes nothing about the readings, delete it in a copy",
                )


def _zone(cell: str, units: Mapping[str, str], where: str) -> str:
    """A line's time zone as ``zone_s`` reads it, or that in a column's name; else empty."""
    named = (units.get(each, "") for each in ("time", "date"))
    zone = cell or next((e for e in named if _A_ZONE.search(e)), "")
    if zone and not _CLEAR_ZONE.fullmatch(zone):
        raise Invalid(say("{0}: which time zone is this?", where), hint="write it as +06:30")
    return zone


def _refuse_split_numbers(lines: Sequence[str], head: int) -> None:
    """``3,9`` between commas is 3, and its 9 would vanish in a column that is not read."""
    # The mark keeps the empty cells at the end of a line, which show that it has one too many.
    marked = "\n".join(f"{each[:HEAD_CHARS]},end".replace("\0", "") for each in lines[head:])
    rows = [cells[:-1] for _, cells in lines_of(marked, ",", singly=True)]
    names = rows[0]
    for at, (name, beside) in enumerate(pairwise(names)):
        if name not in _WITH_DECIMALS or beside in SHEET.columns:
            continue
        for number, cells in enumerate(rows[1:], head + 2):
            is_odd = len(cells) > len(names) or _OF_WORDS.match(beside)
            if is_odd and re.fullmatch(r" ?\d+,\d\d? ?", ",".join(cells[at : at + 2])):
                raise Invalid(
                    say("{0}: a comma may have split a number", f"table: line {number}"),
                    hint="write 3.9 for 3,9; a whole number as 3.0",
                )


def _unit(name: str, row: Mapping[str, str], of_column: str) -> str:
    """The line's unit, unless it is that of another number in the line.

    One that nobody knows, or that differs from the column's, stays: the reading is asked about.
    """
    own = row.get("unit", "")
    fitting = [
        each
        for each in NAMES
        if row[each]
        and any(own.casefold() in known.get(each, ()) for known in (OURS, OTHERS, NEVER_GUESSED))
    ]
    if (fitting and name not in fitting) or own.casefold() == of_column.casefold():
        return of_column
    return f"{of_column} {own}".strip()
