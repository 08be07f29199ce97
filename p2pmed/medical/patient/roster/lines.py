"""Reads a clinic's own spreadsheet of patients: its head, and who each line is. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import date
from functools import partial
from typing import Any, Final

import msgspec

from p2pmed.errors import Invalid
from p2pmed.functions.calendars import Calendar, age_date, lived_date
from p2pmed.functions.importing.choices import ImportChoices
from p2pmed.functions.importing.column_mapping import WORDS_MAX, MappedSheet, sheets_in
from p2pmed.functions.importing.column_mapping import SheetRow as TableRow
from p2pmed.functions.importing.fields import NAME_MAX, SKIP_COLUMN, ImportFields
from p2pmed.functions.importing.grids import stamp_in
from p2pmed.functions.importing.unread import UNKNOWN, read_lines
from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.medical.countries import IdentityNumber
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.typed.resources import Demographics, Identifier, PatientName
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire.hashing import labelled_digest
from p2pmed.wire.text import nfc_text

REGISTER: Final = ImportFields.beside(__name__, "register.toml")
LINES_MAX: Final = REGISTER.lines_max
TAG: Final = "urn:p2pmed:roster"
"""Of a Patient that came from a line: the line's mark, which outlasts a correction."""
WITHDRAWN: Final = (
    b'{"resourceType":"Patient","meta":{"tag":[{"system":"urn:p2pmed:subject","code":"withdrawn"}]}'
    b',"active":false,"name":[{"text":"registered in error"}]}'
)
"""Replaces a registration that is taken back. Lists and views pass over this tag's system."""
_ROUNDED: Final = re.compile(r"\d(?:[.,]\d+)?E\+?\d+|\d{15}0+", re.IGNORECASE)
REMARKS_AT_ONCE: Final = 20
REMARK_CHARS_MAX: Final = 200
_DATED: Final = re.compile(r"[^\W\d]{3} (?:\d\d?[-/. ]){0,2}(?:19|20)\d\d\b|\d{4}年")
_WORD: Final = re.compile(r"[^\W\d]{2}|[^\0-\x7f\W]|[†✝]")
_PRIVATE_USE: Final = re.compile("[\ue000-\uf8ff]")
"""No screen shows these. Big5 that is read as GBK is full of them."""
_NO_TICK: Final = ("", "0", "-", "no", "false")


class _Sheet(Redacted):
    table: MappedSheet
    places: dict[str, int]
    meant: dict[tuple[str, str], str]
    """Our word by field and cell."""

    def cells(self, row: TableRow) -> dict[str, str]:
        cells = {
            name: self.meant.get((name, row.cells[at]), " ".join(row.cells[at].split()))
            for name, at in self.places.items()
        }
        deaths = (self.meant.get(("died", e), e) for e in self._deaths(row))
        if "died" in cells:  # a day says more than a tick, and a tick more than none
            cells["died"] = max(deaths, key=lambda each: (each not in ("", "yes"), each))
        return cells | {"": "".join(row.cells[len(self.table.head) :])}

    def _deaths(self, row: TableRow) -> list[str]:
        return [row.cells[at] for at in self.table.places["died"]]


class Sheets(Redacted, kw_only=True):
    """All sheets of a file."""

    columns: dict[str, str]
    unread: tuple[str, ...]
    tables: tuple[_Sheet, ...]

    def lines(self) -> list[tuple[str, dict[str, str]]]:
        """Number, and cells by field. Cells beyond the head are under the empty name."""
        return [
            (f"{each.table.sheet}{row.number}", each.cells(row))
            for each in self.tables
            for row in each.table.rows
        ]


def _plainly(text: str) -> str:
    return " ".join(nfc_text(text).casefold().replace("_", " ").split())


def read_sheets(
    text: str,
    choices: ImportChoices,
    calendar: Calendar = Calendar.GREGORIAN,
    sexes: str = "",
    today: date = date.max,
    identity: IdentityNumber | None = None,
) -> Sheets:
    """Each sheet by itself: it may be another person's. ``sexes`` is ``MALE/FEMALE``.

    Raises ``Invalid``. Without a preview, an open question only costs its own lines.
    """
    male, _, female = map(_plainly, sexes.partition("/"))
    if sexes and (not male or not female or male == female):
        raise Invalid.of("sexes", "enter how the table writes male and female, such as 1/2")
    columns, unread, tables = dict[str, str](), list[str](), list[_Sheet]()
    grids = sheets_in(text, REGISTER, choices)
    for count, grid in enumerate(grids, 1):
        table = MappedSheet(grid, REGISTER, choices, f"{count}." * (len(grids) > 1))
        table.read_columns(_doubt)
        of_deaths = [*_deaths_beside_names(table), *_ask_about_deaths(table)]
        if calendar is Calendar.GREGORIAN:
            _read_identity_numbers(table, identity, today)
        if all(each.answer for each in choices.made.values()) and not table.lacking():
            _ask_for_sex_and_age(table)
        wide = [row for row in table.rows if any(row.cells[table.width :])]
        if choices.is_shown and 2 * len(wide) > len(table.rows):  # the head lacks a name
            why = say("more columns than the table's head")
            table.ask_about("/wide", [(row, why) for row in wide], "keep")
        places = {name: at for name in REGISTER.fields for at in table.places[name]}
        columns |= _headings(table, places, of_deaths)
        unread += _unread(table, of_deaths)
        if table.lacking():
            table.drop(lambda _: True, say("no column contains the patients' names"))
        meant = _cell_meanings(table, {male: "male", female: "female"} if sexes else {})
        _read_days(table, calendar, today)
        for at in table.columns("birth_date", "age"):
            table.rewrite(at, {e: "" for e in table.distinct(at) if _plainly(e) == UNKNOWN})
        tables.append(_Sheet(table, places, meant))
    if choices.is_shown:
        choices.settle()
    if sum(len(each.table.rows) for each in tables) > LINES_MAX:
        raise Invalid(
            say(
                "a table of patients can have at most {0} lines: split it into several files",
                LINES_MAX,
            )
        )
    return Sheets(columns=columns, unread=tuple(dict.fromkeys(unread)), tables=tuple(tables))


def _headings(
    table: MappedSheet, places: Mapping[str, int], of_deaths: list[int]
) -> dict[str, str]:
    """By field, the file's columns from which it was taken."""
    found = {name: table.keys[at] for name, at in places.items()}
    if found.get("birth_date") == "birth_date/all" and "birth_date/all" not in table.choices.made:
        found["birth_date"] = found["identifier"]
    if of_deaths:
        keys = dict.fromkeys(table.keys[at] for at in (*table.places["died"], *of_deaths))
        found["died"] = ", ".join(each for each in keys if each != "died/all")
    return found


def _unread(table: MappedSheet, of_deaths: list[int]) -> list[str]:
    read = {*table.columns(*REGISTER.fields), *of_deaths}
    return [e for at, e in enumerate(table.keys) if at not in read and not table.is_numbering(at)]


def ask_about_refused(
    sheets: Sheets, patient: bytes, days: tuple[Calendar, date, date | None]
) -> None:
    """Ask about the lines that ``person_in`` refuses. Raises ``Invalid`` while that is open."""

    def read(sheet: _Sheet, row: TableRow) -> None:
        person_in(sheet.cells(row), patient, days).to_fhir()

    for sheet in sheets.tables:
        read_lines(sheet.table, partial(read, sheet), is_named_later=True)
    if (choices := sheets.tables[0].table.choices).is_shown:
        choices.settle()


def _cell_meanings(table: MappedSheet, said: Mapping[str, str]) -> dict[tuple[str, str], str]:
    """Our word by field and cell. Beside an H, an M may be *mujer* or *masculin*, and is asked."""
    sex, died = REGISTER.fields["sex"].meaning, REGISTER.fields["died"].meaning
    if any(_plainly(table.cell(row, "sex")) == "h" for row in table.rows):
        said = {"m": "", **said}
    sexes = table.read_words("sex", lambda e: said.get(_plainly(e), sex(e)) if e else None)
    deaths = table.read_words("died", lambda e: None if re.search(r"\d\d|^$", e) else died(e))
    found = {("died", word): "yes" * (each == "yes") for word, each in deaths.items() if each}
    return found | {("sex", word): each or "?" for word, each in sexes.items()}


def _doubt(table: MappedSheet, at: int) -> bool:
    """A preview asks about a head with a word that names a missing field: ``Patient.gender``."""
    if not (table.choices.is_shown and table.shapes[at]):
        return False
    words = re.findall(r"[A-Z]?[a-z]+|[^\W\d_a-z]+", table.head[at][:NAME_MAX])
    named = {found[1] for word in words if (found := REGISTER.named(word))}
    return any(not table.places[field] for field in named - {*REGISTER.needs[0]})


def _deaths_beside_names(table: MappedSheet) -> list[int]:
    """Move a plain mark, as in ``Aye (deceased)``, from a name to the column of deaths.

    Returns the columns that had one.
    """
    mark, sources = re.compile(REGISTER.patterns["death_mark"], re.IGNORECASE), list[int]()
    for at in table.columns(*REGISTER.needs[0]):
        for row in table.rows:
            if found := mark.search(row.cells[at][:REMARK_CHARS_MAX]):
                cell = row.cells[at]
                row.cells[at] = f"{cell[: found.start()]} {cell[found.end() :]}".strip()
                _note_death(table, row, found["day"] or "yes")
                sources.append(at)
    return [*dict.fromkeys(sources)]


def _note_death(table: MappedSheet, row: TableRow, day: str = "yes") -> None:
    if not table.places["died"]:
        table.add_column("died")
    if not re.search(r"\d\d", table.cell(row, "died")):
        row.cells[table.places["died"][0]] = day


def _ask_about_deaths(table: MappedSheet) -> list[int]:
    """A column such as *Status* or *Remarks* may say who has died, or that a mother has.

    Returns the columns from which a death was taken.
    """
    dead, sources = list[TableRow](), list[int]()
    texts = table.columns(*REGISTER.needs[0], "address", "phone")
    for at in (*texts, *table.places[SKIP_COLUMN]) if table.choices.is_shown else ():
        cells = _cells_of_dead(table, at)
        if cells := cells if at in texts else cells | _remarks_of_dead(table, at):
            dead += (row for row in table.rows if row.cells[at] in cells)
            sources.append(at)
    for row in dead:
        _note_death(table, row)
    return sources


def _cells_of_dead(table: MappedSheet, at: int) -> set[str]:
    """Those of a column's cells that mean their line's death. Beyond ``WORDS_MAX`` unclear
    ones, one answer holds for the rest.
    """
    key, meaning, found = table.keys[at], REGISTER.fields["died"].meaning, set[str]()
    is_alive = REGISTER.finds("alive", key)
    cells = (e for e in table.distinct(at) if e)
    doubted = (e for e in cells if REGISTER.finds("death", e) or (is_alive and meaning(e) == "no"))
    for count, cell in enumerate(doubted):
        if _means_death(table, key, cell if count < WORDS_MAX else "*"):
            found.add(cell)
    return found


def _means_death(table: MappedSheet, key: str, cell: str) -> bool:
    name, options = " ".join(cell[:REMARK_CHARS_MAX].split()), ("died", "living")
    question = say("what does {0} mean in the column {1}?", repr(name), repr(key))
    proposed = "died" * (REGISTER.fields["died"].meaning(cell) == "yes")
    return (
        table.choices.ask(f"{key}:{name}", question, options, proposed, holds_for="file") == "died"
    )


def _remarks_of_dead(table: MappedSheet, at: int) -> set[str]:
    """No list has all words for a death, so a person reads the other remarks, some at a time."""
    key, choices, found = table.keys[at], table.choices, set[str]()
    remarks = [] if choices.is_sample else _remarks_in(table, at)
    for count, start in enumerate(range(0, len(remarks), REMARKS_AT_ONCE), 1):
        some = remarks[start : start + REMARKS_AT_ONCE]
        listed = " | ".join(" ".join(each[:REMARK_CHARS_MAX].split()) for each in some)
        question = say(
            "do any of these values in the column {0} mean that the patient has died? {1}",
            repr(key),
            listed,
        )
        name = f"{key}/deaths" + f" {count}" * (count > 1)
        if choices.ask(name, question, ("yes", "no"), holds_for="file") == "yes":
            found.update(each for each in some if _means_death(table, key, each))
    return found


def _remarks_in(table: MappedSheet, at: int) -> list[str]:
    """The cells of a column of free text that have no known word for life or death.

    A column that says of somebody that she lives or has died counts as one.
    """
    worded = [row.cells[at] for row in table.rows if _WORD.search(row.cells[at])]
    cells, meaning = [*dict.fromkeys(worded)], REGISTER.fields["died"].meaning
    known = {e for e in cells if REGISTER.finds("death", e) or REGISTER.finds("alive", e)}
    is_free = known or _is_free_text(table, at)
    return [e for e in cells if e not in known and not meaning(e)] if is_free else []


def _is_free_text(table: MappedSheet, at: int) -> bool:
    """What most lines fill, such as a father's name, is none, unless it is called so or dated."""
    filled = [row.cells[at] for row in table.rows if row.cells[at].strip("-–. ")]
    is_called_so = not table.head[at] or REGISTER.finds("remarks", table.head[at])
    return is_called_so or 3 * len(filled) <= 2 * len(table.rows) or any(map(_DATED.search, filled))


def _read_identity_numbers(
    table: MappedSheet, identity: IdentityNumber | None, today: date
) -> None:
    """Without a column of ages or births, take the birth date that a valid number holds."""
    if identity is None or not table.choices.is_shown or table.columns("birth_date", "age"):
        return
    for row in table.rows:
        with suppress(Invalid):
            if born := identity.read(table.cell(row, "identifier"), today).birth_date:
                if not table.places["birth_date"]:
                    table.add_column("birth_date")
                row.cells[table.places["birth_date"][0]] = born


def _ask_for_sex_and_age(table: MappedSheet) -> None:
    """While columns are not read, nobody is registered without sex or age unasked."""
    question = say("which column has the sex?")
    if (at := table.ask_for_column(("sex", "male", "female"), question)) is not None:
        table.place(at, "sex")
    question = say("which column has the age or the date of birth?")
    if (at := table.ask_for_column(("age", "birth_date"), question)) is not None:
        is_date = table.shapes[at] == "date" or any(
            re.search(r"\d{4}", e) for e in table.distinct(at)
        )
        table.place(at, "birth_date" if is_date else "age")


def _read_days(table: MappedSheet, calendar: Calendar, today: date) -> None:
    """In another calendar, only a time is dropped, and the order of our months is decided."""
    places = table.columns("birth_date", "died")
    if calendar is Calendar.GREGORIAN:
        table.read_days(("birth_date", "died"), today)
    for at in places if calendar is not Calendar.GREGORIAN else ():
        table.rewrite(at, {e: s.date for e in table.distinct(at) if (s := stamp_in(e)) and s.date})
    if calendar is Calendar.BUDDHIST and all(
        re.search(r"^\D*$|\d{4}", each) for at in places for each in table.distinct(at)
    ):
        table.read_days(("birth_date", "died"), today)


def _aged(age: str, on: date) -> str:
    """A register also has ``6/12`` for months, and decimals: ``34.0``, ``2.5 years``."""
    if found := re.fullmatch(r"(\d{1,3})[.,](\d\d?)( ?[^\W\d].*|)", age):
        age = found[1] + found[3]
        is_years = len(age_date(age, on)) == len(str(on.year))
        months = int(12 * float(f"{found[1]}.{found[2]}"))
        age = f"{months}m" if is_years and int(found[2]) and months < 1_000 else age
    return age_date(re.sub(r"/(12|52)$", lambda part: "m" if part[1] == "12" else "w", age), on)


def name_in(row: Mapping[str, str]) -> str:
    """As the line writes it."""
    return row.get("name") or f"{row.get('given', '')} {row.get('family', '')}".strip()


def person_in(
    row: Mapping[str, str],
    patient: bytes,
    days: tuple[Calendar, date, date | None],
) -> Demographics:
    """``days`` are the clinic's calendar, today, and the day on which the ages held.

    Raises ``Invalid`` or ``InvalidTransaction`` with the reason.
    """
    cells = dict.fromkeys(REGISTER.fields, "") | dict(row)
    if cells[""]:
        raise Invalid(say("{0}: more columns than the table's head", name_in(row)))
    _must_be_a_name(name_in(row))
    reported = [cells["sex"]] if cells["sex"] else []
    reported += [sex for sex in ("male", "female") if _plainly(cells[sex]) not in _NO_TICK]
    if "?" in reported or len(set(reported)) > 1:
        raise Invalid.of("sexes", "enter how the table writes male and female, such as 1/2")
    if _ROUNDED.fullmatch(cells["identifier"]) or _ROUNDED.fullmatch(cells["phone"]):
        raise Invalid(say("the spreadsheet may have rounded a long number: type it as text"))
    name = PatientName(text=cells["name"]) if cells["name"] else None
    died, numbers = cells["died"], [each.rpartition("|") for each in _several(cells["identifier"])]
    return Demographics(
        patient=patient,
        names=(name or PatientName(family=cells["family"], given=tuple(cells["given"].split())),),
        gender=next(filter(None, reported), "unknown"),
        birth_date=_born(cells, *days),
        phones=_several(cells["phone"]),
        address=cells["address"],
        identifiers=tuple(Identifier(value, system) for system, _, value in numbers),
        died=died if died in ("", "yes") else lived_date(died, *days[:2], "date of death"),
    )


def _must_be_a_name(name: str) -> None:
    has_letters = any(char.isalpha() for char in name)
    if _PRIVATE_USE.search(name) or not (has_letters or name.isascii()):
        raise Invalid(
            say(
                "{0} does not look like a name: choose another text encoding for the file",
                name[:60],
            )
        )
    if not has_letters:
        raise Invalid("a patient needs a name")


def _several(cell: str) -> tuple[str, ...]:
    return tuple(filter(None, map(str.strip, cell.split(";"))))


def _born(cells: Mapping[str, str], calendar: Calendar, today: date, ages_on: date | None) -> str:
    born = cells["birth_date"] and lived_date(cells["birth_date"], calendar, today, "birth date")
    if not cells["age"] or (born and ages_on is None):
        is_years = cells["age"].isdecimal()
        over = int(cells["age"][:9]) - (today.year - int(born[:4])) if is_years else 0
        if over > 1:
            raise Invalid(say("the age does not match the birth date"))  # on no day so far
        if over < -2:  # an old entry, or a wrong birth date
            raise Invalid(say("enter the date on which the ages in the table were correct"))
        return born
    if ages_on is None:
        raise Invalid(
            say("enter the date on which the ages in the table were correct"),
            hint="such as --ages-on 2027-01-31",
        )
    aged = _aged(cells["age"], ages_on)
    if born and abs(int(born[:4]) - int(aged[:4])) > 1:
        raise Invalid(say("the age does not match the birth date"))
    return born or aged


def cells_of(raw: bytes) -> dict[str, str]:
    """A FHIR Patient as a line."""
    who, members = describe_person(raw), parse_json(raw, "Patient")
    address = next(iter(json_objects(members.get("address"))), {})
    parts = (*(address.get("line") or ()), address.get("city"))
    phones = (
        each for each in json_objects(members.get("telecom")) if each.get("system") == "phone"
    )
    numbers = (
        f"{text_or_empty(each.get('system'))}|{text_or_empty(each.get('value'))}".lstrip("|")
        for each in json_objects(members.get("identifier"))
    )
    return {
        "name": who["name"],
        "sex": who["gender"] or "unknown",
        "birth_date": who["birth_date"],
        "address": text_or_empty(address.get("text"))
        or ", ".join(filter(None, map(text_or_empty, parts))),
        "phone": "; ".join(text_or_empty(each.get("value")) for each in phones),
        "identifier": "; ".join(numbers),
        "died": who["died"],
    }


def merged(linked: list[dict[str, str]]) -> list[dict[str, str]]:
    """Merge one person's spreadsheet rows, unless they disagree on sex, birth or death.

    One line of such details would describe nobody, and would hide a wrong link.
    """
    line = _as_one(linked)
    facts = ((name, each[name]) for each in linked for name in ("sex", "birth_date", "died"))
    agree = all(line[name].startswith(said) for name, said in facts if said != "unknown")
    return [line] if agree else linked


def _as_one(linked: list[dict[str, str]]) -> dict[str, str]:
    """Merge rows: keep all phone and ID numbers, and the longest value of each other column."""
    found = {}
    for name in linked[0]:
        known = [each[name] for each in linked if each[name] not in ("", "unknown")]
        if name in ("phone", "identifier"):
            found[name] = "; ".join(dict.fromkeys("; ".join(known).split("; ")))
        else:
            found[name] = max(sorted(known), key=len, default=linked[0][name])
    return found


def mark_of(raw: bytes) -> str:
    """Equal for two Patients whose lines are."""
    return labelled_digest(
        "roster", msgspec.json.encode([*map(_plainly, cells_of(raw).values())])
    ).hex()[:32]


def marked(raw: bytes, load: str) -> bytes:
    """A Patient with the marks of its line and its load."""
    members: dict[str, Any] = msgspec.json.decode(raw)
    members["meta"] = {"tag": [{"system": TAG, "code": each} for each in (mark_of(raw), load)]}
    return msgspec.json.encode(members)


def _marks(record: OpenedRecord) -> Iterator[Row]:
    if record.type == "Patient":
        tags = json_objects((parse_json(record.raw, "Patient").get("meta") or {}).get("tag"))
        earlier = [text_or_empty(each.get("code")) for each in tags if each.get("system") == TAG]
        yield from (("roster_mark", e) for e in dict.fromkeys([mark_of(record.raw), *earlier]))


MARKS: Final = View(
    name="roster",
    tables={"roster_mark": "mark TEXT"},
    indexes=("roster_mark (mark)",),
    record=_marks,
    categories=(),
)
