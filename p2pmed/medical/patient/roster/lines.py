"""Reads a clinic's own spreadsheet of patients: its head, and who each line is. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from typing import Any, Final

import msgspec

from p2pmed.errors import Invalid
from p2pmed.functions.calendars import Calendar, age_date, lived_date
from p2pmed.functions.saved_tables import NEXT_SHEET
from p2pmed.functions.table_files import SEPARATORS, TITLES_MAX, TOTAL, decide_dates, lines_of
from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.display.stored import describe_person
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.record.typed import Demographics, Identifier, PatientName
from p2pmed.sentences import say
from p2pmed.values import Discreet
from p2pmed.wire.hashing import digest
from p2pmed.wire.text import composed

FIELDS: Final = {
    "name": "name|full name|patient|patient name|姓名|nom complet|nombre completo|الاسم",
    "family": "family|family name|surname|last name|姓|nom|apellido|apellidos",
    "given": "given|given name|first name|名|prénom|nombre",
    "sex": "sex|gender|性别|sexe|sexo|الجنس",
    "male": "male|男",
    "female": "female|女",
    "birth_date": "birth date|date of birth|dob|born|出生日期|date de naissance"
    "|fecha de nacimiento|تاريخ الميلاد",
    "age": "age|年龄|âge|edad|العمر",
    "address": "address|village|住址|地址|adresse|dirección|العنوان",
    "phone": "phone|telephone|mobile|电话|téléphone|teléfono|الهاتف",
    "identifier": "identifier|national id|identity number|身份证号",
    "died": "died|date of death",
}
"""What a column can be taken for, and the heads by which it is known."""
SEXES: Final = {
    **dict.fromkeys(("m", "male", "男", "homme", "masculin", "hombre", "masculino", "ذكر"), "male"),
    **dict.fromkeys(
        ("f", "female", "女", "femme", "féminin", "mujer", "femenino", "أنثى"), "female"
    ),
    "other": "other",
    "unknown": "unknown",
    "": "unknown",
}
LINES_MAX: Final = 20_000
TAG: Final = "urn:p2pmed:roster"
"""Of a Patient that came from a line: the line's mark, which outlasts a correction."""
_ROUNDED: Final = re.compile(r"\d(?:[.,]\d+)?E\+?\d+|\d{15}0+", re.IGNORECASE)
_NO_TICK: Final = ("", "0", "-", "no", "false")


class Sheets(Discreet, kw_only=True):
    """All sheets of a file."""

    columns: dict[str, str]
    unread: tuple[str, ...]
    left_out: tuple[str, ...]
    lines: tuple[tuple[str, dict[str, str]], ...]
    """Number, and cells by field. Cells beyond the head are under the empty name."""


def _plainly(text: str) -> str:
    return " ".join(composed(text).casefold().replace("_", " ").split())


def _fields(head: Sequence[str], chosen: Mapping[str, str]) -> dict[str, int]:
    """Which cell of a head is which field. What somebody chose comes before what is guessed."""
    names = [_plainly(each) for each in head]
    found = {e: names.index(_plainly(c)) for e, c in chosen.items() if c and _plainly(c) in names}
    for field, heads in FIELDS.items():
        free = [
            at for at, e in enumerate(names) if e in heads.split("|") and at not in found.values()
        ]
        if field not in chosen and free:
            found[field] = free[0]
    return found


def read_sheets(
    text: str, chosen: Mapping[str, str], calendar: Calendar = Calendar.GREGORIAN
) -> Sheets:
    """``chosen`` has a column's head by field; an empty one leaves the field out.

    Raises ``ConfigError`` if no sheet has a column of names, or a chosen one is in none.
    """
    columns, unread, left_out = dict[str, str](), list[str](), list[str]()
    lines: list[tuple[str, dict[str, str]]] = []
    sheets = re.split(NEXT_SHEET[:-1] + r"\r?\n", text)
    for count, sheet in enumerate(sheets, 1):
        top = "\n".join(sheet.splitlines()[:TITLES_MAX])
        heads = [(n, cells, s) for s in SEPARATORS for n, cells in lines_of(top, s, singly=True)]
        start, head, separator = max(
            heads, key=lambda e: (len(_fields(e[1], chosen)), len(e[1])), default=(0, [], ",")
        )
        fields = _fields(head, chosen)
        has_names = not fields.keys().isdisjoint(("name", "family", "given"))
        columns |= {field: head[at] for field, at in fields.items()}
        unread += [e or str(at + 1) for at, e in enumerate(head) if at not in fields.values()]
        before = len(lines)
        for number, cells in lines_of(sheet, separator):
            where = f"{count}.{number}" if len(sheets) > 1 else str(number)
            is_title = number < start or TOTAL.fullmatch(next(filter(None, cells)))
            if is_title or not has_names:
                left_out.append(where)
            elif cells != head:
                row = {field: _cell(cells[at]) for field, at in fields.items() if at < len(cells)}
                lines.append((where, row | {"": "".join(cells[len(head) :])}))
        if calendar.has_our_months:  # each sheet by itself: it may be another person's
            decide_dates([row for _, row in lines[before:]], ("birth_date", "died"))
    for field, column in chosen.items():
        if field not in FIELDS or (column and field not in columns):
            hint = say("it may have {0}", ", ".join(FIELDS))
            raise Invalid(say("table: no column {0}", repr(f"{field}={column}")), hint=hint)
    if len(lines) > LINES_MAX:
        raise Invalid(say("a register may have {0} lines: part it", LINES_MAX))
    others = tuple(dict.fromkeys(unread))
    return Sheets(columns=columns, unread=others, left_out=tuple(left_out), lines=tuple(lines))


def _cell(text: str) -> str:
    """Without the apostrophe that keeps it from being a formula."""
    return " ".join(re.sub(r"(^|;)'(?=\s*[=+@-])", r"\1", text).split())


def sexes_of(sheets: Sheets, said: str) -> Mapping[str, str]:
    """``said`` is ``MALE/FEMALE``. Beside an H, an M may be *mujer* or *masculin*, and is asked."""
    male, _, female = map(_plainly, said.partition("/"))
    if said and (not male or not female or male == female):
        raise Invalid(say("sexes: write what stands for male and for female, as 1/2"))
    has_h = any(_plainly(row.get("sex", "")) == "h" for _, row in sheets.lines)
    known = {word: sex for word, sex in SEXES.items() if not has_h or word != "m"}
    return known | ({male: "male", female: "female"} if said else {})


def name_in(row: Mapping[str, str]) -> str:
    """As the line writes it."""
    return row.get("name") or f"{row.get('given', '')} {row.get('family', '')}".strip()


def person_in(
    row: Mapping[str, str],
    patient: bytes,
    sexes: Mapping[str, str],
    days: tuple[Calendar, date, date | None],
) -> Demographics:
    """``days`` are the clinic's calendar, today, and the day on which the ages held.

    Raises ``ConfigError`` or ``InvalidTransaction`` with the reason.
    """
    cells = dict.fromkeys(FIELDS, "") | dict(row)
    if cells[""]:
        raise Invalid(say("{0}: more columns than the table's head", name_in(row)))
    if not any(char.isalpha() for char in name_in(row)):
        raise Invalid("a patient needs a name")
    told = [sexes.get(_plainly(cells["sex"]))] if cells["sex"] else []
    told += [sex for sex in ("male", "female") if _plainly(cells[sex]) not in _NO_TICK]
    if None in told or len(set(told)) > 1:
        raise Invalid(say("sexes: write what stands for male and for female, as 1/2"))
    if _ROUNDED.fullmatch(cells["identifier"]) or _ROUNDED.fullmatch(cells["phone"]):
        raise Invalid(say("the spreadsheet may have rounded a long number: type it as text"))
    name = PatientName(text=cells["name"]) if cells["name"] else None
    died, numbers = cells["died"], [each.rpartition("|") for each in _several(cells["identifier"])]
    return Demographics(
        patient=patient,
        names=(name or PatientName(family=cells["family"], given=tuple(cells["given"].split())),),
        gender=next(filter(None, told), "unknown"),
        birth_date=_born(cells, *days),
        phones=_several(cells["phone"]),
        address=cells["address"],
        identifiers=tuple(Identifier(value, system) for system, _, value in numbers),
        died=died if died in ("", "yes") else lived_date(died, *days[:2], "date of death"),
    )


def _several(cell: str) -> tuple[str, ...]:
    return tuple(filter(None, map(str.strip, cell.split(";"))))


def _born(cells: Mapping[str, str], calendar: Calendar, today: date, ages_on: date | None) -> str:
    born = cells["birth_date"] and lived_date(cells["birth_date"], calendar, today, "birth date")
    if not cells["age"] or (born and ages_on is None):
        is_years = cells["age"].isdecimal()
        over = int(cells["age"][:9]) - (today.year - int(born[:4])) if is_years else 0
        if over > 1:
            raise Invalid(say("the age does not fit the birth date"))  # on no day so far
        if over < -2:  # an old entry, or a wrong birth date
            raise Invalid(say("say on which day the ages held"))
        return born
    if ages_on is None:
        raise Invalid(say("say on which day the ages held"))
    age = re.sub(r"/(12|52)$", lambda part: "m" if part[1] == "12" else "w", cells["age"])
    aged = age_date(age, ages_on)
    if born and abs(int(born[:4]) - int(aged[:4])) > 1:
        raise Invalid(say("the age does not fit the birth date"))
    return born or aged


def cells_of(raw: bytes) -> dict[str, str]:
    """A FHIR Patient as a line."""
    who, members = describe_person(raw), parse(raw, "Patient")
    address = next(iter(objects(members.get("address"))), {})
    parts = (*(address.get("line") or ()), address.get("city"))
    phones = (each for each in objects(members.get("telecom")) if each.get("system") == "phone")
    numbers = (
        f"{plain(each.get('system'))}|{plain(each.get('value'))}".lstrip("|")
        for each in objects(members.get("identifier"))
    )
    return {
        "name": who["name"],
        "sex": who["gender"] or "unknown",
        "birth_date": who["birth_date"],
        "address": plain(address.get("text")) or ", ".join(filter(None, map(plain, parts))),
        "phone": "; ".join(plain(each.get("value")) for each in phones),
        "identifier": "; ".join(numbers),
        "died": who["died"],
    }


def mark_of(raw: bytes) -> str:
    """Equal for two Patients whose lines are."""
    return digest("roster", msgspec.json.encode([*map(_plainly, cells_of(raw).values())])).hex()[
        :32
    ]


def marked(raw: bytes) -> bytes:
    """A Patient with the mark of its line."""
    members: dict[str, Any] = msgspec.json.decode(raw)
    members["meta"] = {"tag": [{"system": TAG, "code": mark_of(raw)}]}
    return msgspec.json.encode(members)


def _marks(record: OpenedRecord) -> Iterator[Row]:
    if record.type == "Patient":
        tags = objects((parse(record.raw, "Patient").get("meta") or {}).get("tag"))
        earlier = [plain(each.get("code")) for each in tags if each.get("system") == TAG]
        yield from (("roster_mark", e) for e in dict.fromkeys([mark_of(record.raw), *earlier]))


MARKS: Final = View(
    name="roster",
    tables={"roster_mark": "mark TEXT"},
    indexes=("roster_mark (mark)",),
    record=_marks,
    categories=(),
)
