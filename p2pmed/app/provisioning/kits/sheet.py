"""A county's spreadsheet of villages: one line for each clinic or pharmacy."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Annotated, Final

import msgspec

from p2pmed.app.provisioning.laptops.villages import place_name, tidy_name
from p2pmed.discovery.web_addresses import read_endpoint, read_proxy
from p2pmed.errors import Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.importing.cells import RowCells, invalid_cell_error, one_of
from p2pmed.functions.importing.fields import fits, folded_name
from p2pmed.functions.sheet_tables import Sheet
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.identity.credentials import Name, Role
from p2pmed.kinds.fields import CodeText
from p2pmed.limits import LEDGERS_MAX
from p2pmed.node.home.config import DEFAULT_PORT
from p2pmed.node.hosting import bundled
from p2pmed.node.joining.issuing_keys import ROLES
from p2pmed.sentences import say
from p2pmed.wire.codec import Wire

PROFESSIONS: Final = {Role.CLINIC: "nurse", Role.PHARMACY: "pharmacist"}
SCOPES: Final = {
    Role.CLINIC: ("claim", "dispense", "prescribe", "record", "refer"),
    Role.PHARMACY: ("claim", "dispense"),
}
"""Of the first person's qualification, unless the line names others."""
_ROLE_WORDS: Final = {
    Role.CLINIC: "村?卫生[室所站]|诊所|clinique|dispensaire|cl[ií]nica|consultorio|(ال)?عيادة",
    Role.PHARMACY: "药[房店]|pharmacie|farmacia|(ال)?صيدلية",
}
_PADDING: Final = re.compile(r"(?<=[\u3400-\u9fff]) (?=[\u3400-\u9fff])")
"""Chinese lists align short names with spaces between their characters."""
_Short = Annotated[str, msgspec.Meta(max_length=256)]


class Line(Wire):
    """One laptop that is to get a kit."""

    village: str
    role: Role
    name: Name
    country: str
    language: str
    address: _Short
    profession: CodeText
    scope: tuple[str, ...]
    proxy: _Short = ""

    @property
    def identity(self) -> tuple[str, Role]:
        """What makes a line of a later sheet the same laptop."""
        return folded_name(self.village), self.role


def read_lines(desk: Desk, text: str) -> tuple[tuple[Line, ...], IgnoredContent]:
    """The sheet's lines, with the county's own country where they name none. ``Invalid``."""
    own = bundled.country_at(desk.state(), desk.describe(desk.key).place or "")
    seen: dict[object, int] = {}

    def read(cells: RowCells) -> Line:
        line = _line(cells, own)
        for key, column in ((line.identity, "village"), (folded_name(line.name), "name")):
            if (first := seen.setdefault(key, cells.number)) != cells.number:
                raise Invalid(
                    say("{0}: the same as in line {1}", column, first),
                    hint="two villages need different names: add the township's name, for example",
                )
        return line

    return SHEET.read(text, read)


def _line(cells: RowCells, own_country: str) -> Line:
    if not cells["village"]:
        hint = say("if the cell is merged, unmerge it and write the name on each line")
        raise Invalid(say("{0} is needed", "village"), code="required", hint=hint)
    village = _PADDING.sub("", place_name(cells.text("village")))
    name, word = _PADDING.sub("", tidy_name(cells.text("name"))), folded_name(cells.text("role"))
    word = next((e.value for e, words in _ROLE_WORDS.items() if fits(words, word)), word)
    role = Role(one_of("role", word, [each.value for each in ROLES]) or Role.CLINIC)
    countries = bundled.country_folders()
    names = {code: each.names.values() for code, each in countries.items()}
    country = _named(cells, "country", names) or own_country
    languages = {code: [name] for code, name in bundled.languages().items()}
    scope = tuple(sorted({each.lower() for word in cells.words("scope") for each in word.split()}))
    for unknown in sorted(set(scope) - set(bundled.scopes())):
        raise invalid_cell_error(cells.where, "scope", unknown, bundled.scopes())
    address, proxy = cells.text("address"), cells.text("proxy")
    return cells.made(
        Line,
        village=village,
        role=role,
        name=name or village + f" {role}" * (role is not Role.CLINIC),
        country=country,
        language=_named(cells, "language", languages) or countries[country].language,
        address=address and read_endpoint(address, default_port=DEFAULT_PORT).text,
        proxy=proxy and read_proxy(proxy).text,
        profession="-".join(cells.text("profession").lower().split()) or PROFESSIONS[role],
        scope=scope or SCOPES[role],
    )


def _named(cells: RowCells, column: str, names: Mapping[str, Iterable[str]]) -> str:
    """The code that a cell is, or is a name of; empty for an empty cell."""
    if not (typed := folded_name(cells.text(column))):
        return ""
    for code, others in names.items():
        if typed in map(folded_name, (code, *others)):
            return code
    raise invalid_cell_error(cells.where, column, cells[column], names)


SHEET: Final[Sheet] = Sheet(
    vocabulary="kits",
    columns=(
        *("village", "role", "name", "country", "language"),
        *("address", "proxy", "profession", "scope"),
    ),
    needed=("village",),
    other_names=(
        (
            "village",
            "(行政)?村庄?(名称?)?|village name|nom du village|aldea|pueblo|(اسم )?(ال)?قرية",
        ),
        ("role", "(机构)?类[型别]|角色|rôle|type|rol|tipo|(ال)?(نوع|دور)"),
        ("name", "(机构)?名称|nom|nombre|(ال)?اسم"),
        ("country", "国家|pays|pa[ií]s|(ال)?(بلد|دولة)"),
        ("language", "语言|langue|idioma|(ال)?لغة"),
        ("profession", "职业|profesi[oó]n|(ال)?مهنة"),
    ),
    example="village,role,name\nMu,clinic,Mu clinic\nMu,pharmacy,Mu pharmacy\nTam,clinic,\n",
    too_late=say("load the right list of villages: it replaces this one"),
    check=read_lines,
    lines_max=LEDGERS_MAX,
)
