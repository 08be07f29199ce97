"""Tables that people write in a spreadsheet, saved with commas, semicolons or tabs between cells.

Rule: pure. A table is found by its head. Titles, totals, other sheets and columns that mean nothing
here are left out, and named. Whatever else is not understood names its line, and nothing of the
table is taken then. ``aio/workbooks.py`` turns a file into the text that is read here.
"""

from __future__ import annotations

import re
from calendar import monthrange
from collections.abc import Callable, Mapping, Sequence
from difflib import get_close_matches
from functools import partial
from string import ascii_letters, digits
from typing import Any, Final
from unicodedata import normalize

from p2pmed.errors import Invalid
from p2pmed.functions.columns import verdict_lines
from p2pmed.functions.importing.cells import RowCells, line_named
from p2pmed.functions.importing.choices import ImportChoices
from p2pmed.functions.importing.column_mapping import MappedSheet, table_in
from p2pmed.functions.importing.fields import SKIP_COLUMN, Field, ImportFields, Layout, folded_name
from p2pmed.functions.importing.grids import TITLES_MAX
from p2pmed.functions.importing.spellings import read_blanks, read_thousands
from p2pmed.functions.importing.vocabulary import Vocabulary
from p2pmed.functions.saved_tables import NEXT_SHEET
from p2pmed.functions.typed_numbers import SYMBOLS
from p2pmed.sentences import say, say_check
from p2pmed.values import Value

LINES_MAX: Final = 1_000_000
_SAME: Final = {0: None, 0xA0: " ", 0x202F: " "} | {
    ord(char) + 0xFEE0: char for char in ascii_letters + digits
}
"""Padding, spaces that do not break, and wide letters."""
_CONTROL: Final = re.compile(r"[\x01-\x08\x0b-\x1f\x7f]")
_CURRENCY: Final = re.compile(r"[(（](?!VAT|TTC|MRP|IVA|BOX|TAB|CAP|NET)([A-Z]{3})[)）]")
_CURRENCY_CELL: Final = re.compile("[A-Z]{3}")
_OTHER_NAMES: Final = {
    "keeping": r"stor(age|ed|e_at)|temp[eé]rat|freez|cold|conserv|almacen|stockage|[储贮]|تخزين",
    "lot": r"batch|^lote|批[号次]|دفعة|تشغيلة",
    "expiry": r"^exp(\b|_|ir)|best_before|use_by|péremption|caduc|vencim|效期|صلاحية|انتهاء",
    "until": r"^(valid_)?(to|till)$|^end(s|_date)?$|^exp(\b|_|ir)|^hasta|^jusqu|截止",
}
"""What else people call columns that a vaccine, a lot or a price must not silently lack."""
_USUAL_NAMES: Final = {
    "expiry": "exp(iry|iration)? date|exp|expires|有效期至?|效期|失效日期|(date de )?péremption",
    "item": "(item|product|drug) code",
    "lot": "batch|(batch|lot) (no|number)|批次|(生产)?批号|n[°o]? (de )?lot",
    "name": "(product|item|drug|medicine) ?name|(药品|通用|商品)名称?|品名"
    "|m[ée]dicament|d[ée]signation",
    "quantity": "stock|库存|(库存|入库|实盘)?数量|qty|quantité",
    "currency": "币种|货币|devise|moneda",
    "unit": "单位|unité|uom|unit of (issue|measure)",
    "amount": "price|单价|零售价|prix",
}
"""A preview proposes these names for a column."""
_PACKS: Final = "(packs|boxes|bottles)"
WHOLE_PACKS: Final = rf"(full|whole|sealed|unopened) {_PACKS}|整[盒瓶件]数?量?|[盒瓶]数"
LOOSE_UNITS: Final = re.compile(r"\b(?:loose|singles)\b|零散|拆零|零头|散[装片数]")
"""In the heading of what is left in opened packs."""
_WIDER_NAMES: Final = {
    "name": "medicines?|medications?|drugs?|product|item|(item |product )?description|药[品名物]",
    "quantity": rf"(qty|quantity|stock|no|number)( in| of)? {_PACKS}|# ?packs|pack (qty|quantity)"
    rf"|({_PACKS}|qty|quantity|stock) (in stock|on hand)|(qty|quantity) (units|pcs)"
    "|(closing |stock |quantity )?balance( qty| quantity)?|(库存)?数量 [盒瓶]"
    rf"|closing (stock|qty|quantity)|(qty |quantity )?remaining|(期末)?结存 ?(数量)?|{WHOLE_PACKS}",
    "amount": r"(单价|零售单?价|售价|价格) ?(\((元|(元?/|每)[^\W\d]+)\))?"
    r"|((unit|retail|selling|pack( sell)?) price|price( (per |/ ?)[a-z]+)?)( \([a-z]{3}\))?",
}
"""And these, if no column has one of those."""


class IgnoredContent(Value, kw_only=True):
    """What a file has beside its table."""

    taken: int = 0
    """How many lines the table itself has."""
    lines: tuple[int, ...] = ()
    """Titles and totals."""
    columns: tuple[str, ...] = ()
    """The columns that are not read."""
    sheets: int = 0
    """How many other sheets were not read."""
    date: tuple[str, ...] = ()
    """The first date that the table's other dates decided: as it was written, and year first."""


BY_LOAD: Final = say("`p2pmed tables load` asks about this, and takes the answer")


class Table(Value, kw_only=True):
    """The lines of a table."""

    rows: tuple[RowCells, ...]
    left_out: IgnoredContent
    mapped: MappedSheet | None = None
    """What it was made of."""

    @property
    def is_on_page(self) -> bool:
        """Whether a person sees each column's meaning, so that no warning need name it."""
        return self.mapped is not None and self.mapped.choices.is_on_page

    def has(self, column: str) -> bool:
        """Whether the file has a column; the cells of one that it lacks are empty."""
        is_placed = self.mapped is None or bool(self.mapped.columns(column))
        return is_placed or any(row[column] for row in self.rows)


def left_out_lines(answer: Mapping[str, Any]) -> list[str]:
    """An answer's ``left_out`` for people."""
    left, lines = answer.get("left_out") or {}, list[str]()
    if "taken" in left:
        lines.append(say("lines read: {0}", left["taken"]))
    if left.get("lines"):
        numbers = ", ".join(map(str, left["lines"]))
        lines.append(say("left out: line {0}", numbers))
    if left.get("date"):
        lines.append(say("by the table's other dates, {0} was read as {1}", *left["date"]))
    if left.get("columns"):
        lines.append(
            say_check("CAREFUL: columns that were not read: {0}", ", ".join(left["columns"]))
        )
    if left.get("sheets"):
        lines.append(say_check("CAREFUL: other sheets that were not read: {0}", left["sheets"]))
    return lines


def table_lines(answer: Mapping[str, Any]) -> list[str]:
    """What was left out of a published table, and the verdict."""
    return [*left_out_lines(answer), *verdict_lines(answer)]


def left_out_of(table: MappedSheet, **more: Any) -> IgnoredContent:
    """What was not read of a table."""
    columns = tuple(
        table.keys[at] for at in table.places[SKIP_COLUMN] if not table.is_numbering(at)
    )
    return IgnoredContent(
        taken=len(table.rows), lines=tuple(sorted(table.skipped)), columns=columns, **more
    )


def _hint_without_choices(choices: ImportChoices, columns: Sequence[str]) -> str:
    of_workbooks = ("/hidden", "/struck", "/merged", "/unread", "/sheet")
    if any(key.endswith(of_workbooks) and not each.answer for key, each in choices.made.items()):
        return BY_LOAD
    return say("its first line is {0}", ",".join(columns))


def find_table(
    text: str,
    columns: Sequence[str],
    needed: Sequence[str],
    dates: Sequence[str] = (),
    choices: ImportChoices | None = None,
    *,
    counts: Sequence[str] = (),
    instead: Sequence[tuple[str, str]] = (),
    other_names: Sequence[tuple[str, str]] = (),
    prepare: Callable[[MappedSheet], None] | None = None,
    words: Vocabulary | None = None,
    may_matter: Callable[[str], object] | None = None,
    lines_max: int = 0,
    layouts: tuple[Layout, ...] = (),
) -> Table:
    """The table whose head has the ``needed`` columns. Raises ``Invalid``.

    A column that is missing, or a cell at the end of a line, is empty. In the columns ``dates``,
    times are dropped, and ``03/04/2027`` is rewritten with the year first if the others decide it.
    ``counts``, ``instead``, ``other_names``, ``prepare`` and ``layouts`` are those of ``Sheet``;
    ``words`` those of the file's language.
    A preview asks about a spare column whose name ``may_matter``.
    A table with over ``lines_max`` lines, not counting its totals, is refused before ``prepare``.
    """
    choices, words = choices or ImportChoices(), words or Vocabulary()
    usual = _usual_names(other_names, is_shown=choices.is_shown)
    declared = {e: _field(e, words, usual, counts, is_shown=choices.is_shown) for e in columns}
    needs = _needs(needed, instead, choices)
    kind = ",".join(columns).removesuffix(",per_units")  # layouts from before that column hold
    fields = ImportFields(
        kind=kind,
        fields=declared,
        needs=needs,
        lines_max=LINES_MAX,
        rows_max=_read_max(lines_max),
        layouts=layouts,
    )
    try:
        table = _table_within(normalize("NFC", text).translate(_SAME), fields, choices, lines_max)
        _name_whole_packs(table)
        table.read_columns(partial(_doubt, dates=dates, may_matter=may_matter), by_shape=False)
        for name, *_ in () if choices.is_shown else table.lacking():
            raise Invalid.of("table", "no column {0}", repr(name))
        _fill_defaults(table, needed)
        table.must_be_whole()
        _must_fit(table, lines_max)
        for name in words.headings:
            for at in table.columns(name):
                table.rewrite(at, words.in_english(name, table.distinct(at)))
        decided = table.read_days(dates)
        if "from" in dates:
            _read_months(table)
        if choices.is_shown:
            read_blanks(table, dates)
            read_thousands(table, counts)
        if prepare and choices.is_shown:
            choices.settle()
            prepare(table)
        choices.settle()
    except Invalid as error:
        if not choices.is_shown:  # the operation itself takes no choices
            error.hint = _hint_without_choices(choices, columns)
        raise
    for row in (each for each in table.rows if _CONTROL.search("".join(each.cells))):
        where = line_named(row.number)
        raise Invalid(say("{0}: there is a character in it that nobody can read", where))
    date, sheets = next(iter(decided.items()), ()), text.count(NEXT_SHEET[:-1])
    left_out = left_out_of(table, sheets=sheets, date=date)
    return Table(rows=cells_of(table), left_out=left_out, mapped=table)


def _name_whole_packs(table: MappedSheet) -> None:
    """Beside *Loose*, a column *Packs* counts them, and has not their sizes."""
    heads = [*map(folded_name, table.head)]
    if table.choices.is_shown and "packs" in heads and any(map(LOOSE_UNITS.search, heads)):
        table.head[heads.index("packs")] = "whole packs"


def past_limit(lines_max: int) -> Invalid:
    """The refusal of a table that is empty, or has too many lines."""
    return Invalid.of("table", "1 to {0} lines at a time", lines_max)


def _read_max(lines_max: int) -> int:
    """How many lines are read before a table is refused: totals are only left out later."""
    return 2 * lines_max + TITLES_MAX if lines_max else LINES_MAX


def _table_within(
    text: str, fields: ImportFields, choices: ImportChoices, lines_max: int
) -> MappedSheet:
    try:
        return table_in(text, fields, choices)
    except Invalid as error:
        if lines_max and error.code == "too-long":
            raise past_limit(lines_max) from None
        raise


def _must_fit(table: MappedSheet, lines_max: int) -> None:
    if 0 < lines_max < len(table.rows):
        raise past_limit(lines_max)


def _needs(
    needed: Sequence[str], instead: Sequence[tuple[str, str]], choices: ImportChoices
) -> tuple[tuple[str, ...], ...]:
    """Each column that the file must have, with those that will do in its place."""
    own = (name for name in needed if name not in choices.defaults)
    return tuple((name, *(e for of, e in instead if of == name)) for name in own)


def _currency_in_head(table: MappedSheet) -> str:
    """Of a heading such as *Price (KES)* or *Price, KSh*; $ may be one of several."""
    heads = " ".join(table.head[at] for at in table.columns("amount"))
    signs = (SYMBOLS.get(each.upper(), "") for each in re.findall(r"\w+|\S", heads))
    named = (*(each for each in signs if each.isalpha()), *_CURRENCY.findall(heads))
    return next(iter(named), "")


def _fill_defaults(table: MappedSheet, needed: Sequence[str]) -> None:
    if currency := _currency_in_head(table):  # it says more than the clinic's country
        table.choices.defaults = {**table.choices.defaults, "currency": currency}
    for name in needed:
        if name in table.choices.defaults and not table.places[name]:
            table.ask_for_all(name)


def _usual_names(other_names: Sequence[tuple[str, str]], *, is_shown: bool) -> dict[str, str]:
    """By column, a pattern of its names: the table's own, and in a preview the usual ones too."""
    found = dict(_USUAL_NAMES) if is_shown else {}
    for column, pattern in other_names:
        found[column] = f"{pattern}|{found[column]}" if column in found else pattern
    return found


def _field(
    name: str, words: Vocabulary, usual: Mapping[str, str], counts: Sequence[str], *, is_shown: bool
) -> Field:
    own = dict.fromkeys(re.escape(folded_name(each)) for each in (name, words.heading(name)))
    wider = _WIDER_NAMES.get(name, "") if is_shown else ""
    return Field(names=(*own, usual.get(name, ""), wider), is_count=name in counts)


def cells_of(table: MappedSheet) -> tuple[RowCells, ...]:
    """Its lines, each with a cell for every field."""
    return tuple(
        RowCells(line_named(row.number), {e: table.cell(row, e) for e in table.fields.fields})
        for row in table.rows
    )


def _read_months(table: MappedSheet) -> None:
    """A period that is given in months runs from the first day of one to the last of the other."""
    for field in ("from", "until"):
        for at in table.columns(field):
            months = (e for e in table.distinct(at) if re.fullmatch(r"2\d{3}-(0[1-9]|1[0-2])", e))
            days = {
                e: 1 if field == "from" else monthrange(int(e[:4]), int(e[5:]))[1] for e in months
            }
            table.rewrite(at, {month: f"{month}-{day:02}" for month, day in days.items()})


def _doubt(
    table: MappedSheet, at: int, dates: Sequence[str], may_matter: Callable[[str], object] | None
) -> str | bool:
    """Whether to ask about a column without a meaning; otherwise it is skipped and named."""
    absent = [each for each in table.fields.fields if not table.places[each]]
    is_words = _is_words(table, at)
    slip = _slip(table, at, [each for each in absent if not (is_words and each in dates)])
    if not table.choices.is_shown:
        return slip
    may_be_date = table.shapes[at] == "date" and any(each in absent for each in dates)
    matters = slip or may_be_date or (may_matter and may_matter(table.head[at]))
    return any(table.distinct(at)) and bool(
        matters or _may_be_missing(table, at) or not table.head[at]
    )


def _is_words(table: MappedSheet, at: int) -> bool:
    """So "Form" is no slip for "from", also above "Syrup 100 ml"."""
    return table.shapes[at] == "text" and not any(e[:1].isdecimal() for e in table.distinct(at))


def _may_be_missing(table: MappedSheet, at: int) -> bool:
    """Whether a column may be a needed one. Words are no quantity, price or currency."""
    missing = {group[0] for group in table.lacking()}
    has_currencies = all(_CURRENCY_CELL.fullmatch(e) for e in table.distinct(at) if e)
    missing -= set() if has_currencies and not _currency_in_head(table) else {"currency"}
    has_numbers = any(map(str.isdecimal, "".join(table.distinct(at))))
    return bool(missing if has_numbers else missing - {"quantity", "amount"})


def _words_of(name: str) -> set[str]:
    """A *Unit cost* is no unit."""
    return set() if name in ("unit_cost", "unit_price") else {*name.split("_")}


def _slip(table: MappedSheet, at: int, absent: Sequence[str]) -> str:
    """A question about a column name that resembles a missing column's; else empty."""
    name = folded_name(table.head[at]).replace(" ", "_")
    if name in table.fields.fields:
        return say("table: {0} stands twice", repr(name))
    if get_close_matches(name, absent, cutoff=0.75) or _words_of(name) & {*absent}:
        return say("table: nothing is called {0}", repr(name))
    for meant, others in _OTHER_NAMES.items():
        if meant in absent and re.search(others, name):
            return say("table: is the column {0} meant as {1}?", repr(name), repr(meant))
    return ""
