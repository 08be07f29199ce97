"""Asks about what other programs' stock lists lack or have too much of. Pure.

They often have no unit, longer names than the stock book takes, and several lines for one lot.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection
from functools import cache, partial
from itertools import chain
from typing import TYPE_CHECKING, Final

from p2pmed.functions.importing.column_mapping import NO_VALUE, MappedSheet, SheetRow
from p2pmed.functions.importing.fields import folded_name
from p2pmed.functions.importing.spellings import respell
from p2pmed.functions.importing.unread import Fault, ask_about_unread
from p2pmed.kinds.fields import SET_82
from p2pmed.medical.supply.medicines import code_for
from p2pmed.medical.supply.medicines.formulary import code_with_unit
from p2pmed.medical.supply.medicines.table_import.known_products import KnownProducts
from p2pmed.medical.supply.medicines.table_import.table_products import (
    LineKind,
    ProductStep,
    TableOf,
    accept_unneeded,
    as_piece,
)
from p2pmed.medical.supply.stockbook.box_contents import has_strips
from p2pmed.medical.supply.stockbook.quantities import is_outer_pack, pack_in
from p2pmed.medical.supply.stockbook.quantity_column import ask_for_quantity
from p2pmed.medical.supply.stockbook.short_names import NAME_CHARS_MAX, short_names
from p2pmed.sentences import say
from p2pmed.wire.keyboards import ascii_form

if TYPE_CHECKING:
    from p2pmed.medical.supply.stockbook.rules import StockItem

_LABEL: Final = re.compile(r"\A\D+[:：]|签[字名章]|signature|\w+ed by\b", re.IGNORECASE)
_MISTYPED: Final = re.compile(r"(?=.*\d)(?=.*(?:[OoI]|l\d))[\dOoIl.,]+")
"""A number with a letter that looks like a digit. A last ``l`` may be litres."""
_SIZE_OF_PACK: Final = re.compile(r"(?: of| de| x)?\W*\d.*", re.IGNORECASE)
"""What follows the pack's name in a unit such as ``Box of 100``."""
_INNER: Final = {"支": "vial", "瓶": "bottle", "袋": "bag", "vials": "vial", "bottles": "bottle"}
_CONTAINER: Final = re.compile(
    r"(?<![a-z])(box|bottle|vial|ampoule|tube|strip|sachet|bag|roll|tin|jar)\b", re.IGNORECASE
)


def prepare(
    table: MappedSheet, known: KnownProducts | None = None, of: TableOf = TableOf.OPENING
) -> None:
    """Ask about a stock table's products, names, units and lots, and rewrite its lines.

    Without what a place has ``known``, as for a sample's layout, no product is asked about.
    """
    if known is not None:
        ask_for_quantity(table, is_delivery=of is TableOf.DELIVERY)
        table.drop(partial(_is_signature, table), NO_VALUE)
        table.drop(partial(_is_uncounted, table, of), NO_VALUE)
        _ask_about_mistyped(table)
        _names_from_items(table, known)
        _in_base_units(table, known, of)
    if table.places["name"]:
        _fit_names(table, known.items.values() if known else ())
    respell(table, "unit", "sizes", _without_size)
    respell(table, "lot", "spaces", lambda lot: "".join(lot.split()))
    respell(table, "lot", "signs", _without_signs)
    if of is TableOf.OPENING:  # the others add such lines up by themselves
        _add_up(table)
    accept_unneeded(table)


def _is_signature(table: MappedSheet, row: SheetRow) -> bool:
    """A line without a quantity that has a label, such as "Received by:"."""
    is_labelled = bool(_LABEL.search(next(filter(None, row.cells), "")))
    return is_labelled and not table.cell(row, "quantity")[:1].isdecimal()


def _is_uncounted(table: MappedSheet, of: TableOf, row: SheetRow) -> bool:
    """A count sheet's line that was left blank, unless an answer says what that means."""
    is_answered = folded_name(f"{table.keys[table.places['quantity'][0]]}@") in table.choices.chosen
    return of is TableOf.COUNT and not table.cell(row, "quantity") and not is_answered


def _ask_about_mistyped(table: MappedSheet) -> None:
    """``1O`` would be one of a unit called O."""
    at = table.places["quantity"][0]
    rows = (row for row in table.rows if _MISTYPED.fullmatch(row.cells[at]))
    named = ((row, f"{table.keys[at]} {row.cells[at]!r}") for row in rows)
    faults = [Fault(row, say("{0}: not a whole number", cell), [at]) for row, cell in named]
    ask_about_unread(table, faults, table.keys[at])


def _in_base_units(table: MappedSheet, known: KnownProducts, of: TableOf) -> None:
    """Give each medicine's line the code, name and unit of its product."""

    def is_asked(row: SheetRow) -> bool:
        code = table.cell(row, "item")
        return bool(table.cell(row, "name")) or code in known.items or code in known.rows

    lines = ProductStep(table, known, of).run([*filter(is_asked, table.rows)])
    for field in ("item", "name", "unit", "packs") if lines else ():
        if not table.places[field]:
            table.add_column(field)
    owners = {each.name.casefold(): each.item for each in known.items.values()}
    for line in lines:
        if line.product:
            _rewrite(table, line, known, _own_name(line.product.name, line.product.code, owners))
        else:
            _rewrite_supply(table, line, known, of)


def _names_from_items(table: MappedSheet, known: KnownProducts) -> None:
    """A table's only column about its goods may be headed *Item*, and have names for codes."""
    if table.places["name"]:
        return
    codes = {each.casefold() for each in ("", *known.items, *known.rows)}
    named = [e for e in table.rows if table.cell(e, "item").casefold() not in codes]
    if named:
        table.add_column("name")
        name_at, code_at = table.columns("name", "item")
        for row in named:
            row.cells[name_at], row.cells[code_at] = row.cells[code_at], ""


def _rewrite_supply(table: MappedSheet, line: LineKind, known: KnownProducts, of: TableOf) -> None:
    """Count a known supply in its own unit, and give a new one a code that implies its unit."""
    item, first = line.supply, line.rows[0]
    name, unit = table.cell(first, "name"), _unit_of_supply(table, line, of)
    cells = {"item": item.item} if item else {"unit": unit}
    if item and (pack := pack_in(f"1 {line.word}", item)):
        cells |= {"unit": item.units[0].one, "packs": f"{pack.one}/{pack.many}={line.size}"}
    elif not item and unit and not table.cell(first, "item") and not known.has_item(name):
        # A name that will be shortened is found again by the code that its whole name gives.
        is_long = len(name) > NAME_CHARS_MAX
        cells |= {} if is_long else {"item": code_with_unit(" ".join(name.split()), unit)}
    for each in line.rows:
        if line.size:
            cells["quantity"] = line.in_units(table.cell(each, "quantity"))
        for field, cell in cells.items():
            each.cells[table.places[field][0]] = cell


def _unit_of_supply(table: MappedSheet, line: LineKind, of: TableOf) -> str:
    """What a heading says comes first. An opening stock that says nothing counts pieces."""
    own = table.cell(line.rows[0], "unit")
    return (
        as_piece(own) if own and not line.single else line.word or "piece" * (of is TableOf.OPENING)
    )


def _own_name(name: str, code: str, owners: dict[str, str]) -> str:
    """Shorten a long name so that no other item has it, and note in ``owners`` whose it is."""
    if len(name) <= NAME_CHARS_MAX:
        return name
    free = [each for each in short_names(name) if owners.get(each.casefold(), code) == code]
    short = min(free, key=lambda each: each.casefold() not in owners, default=name)
    owners[short.casefold()] = code
    return short


def _rewrite(table: MappedSheet, line: LineKind, known: KnownProducts, short: str) -> None:
    assert line.product is not None
    row, item = line.product, known.items.get(line.product.code)
    is_as_booked = item and line.size == 1 and line.word in (item.units[0].one, item.units[0].many)
    name, unit = (
        (item.name, item.units[0].one) if item and is_as_booked else (short, row.unit.value)
    )
    pack = pack_in(f"1 {_pack_word(table, line, row.unit.value)}", None) if line.size > 1 else None
    cells = {"item": row.code, "name": name, "unit": unit}
    for each in line.rows:
        cells["quantity"] = line.in_units(table.cell(each, "quantity"))
        cells["packs"] = _packs(line, pack.one) if pack else table.cell(each, "packs")
        for field, cell in cells.items():
            each.cells[table.places[field][0]] = cell


def _pack_word(table: MappedSheet, line: LineKind, unit: str) -> str:
    """What staff call a line's pack, also where a heading or an answer has only said "packs"."""
    said = "".join((table.keys[table.places["quantity"][0]], *line.rows[0].cells)).casefold()
    is_one_bottle = line.word == "box" and "box" not in said and line.described.ml == line.size
    word = _SIZE_OF_PACK.sub("", line.word) or line.word
    if is_one_bottle or word.casefold() in ("", "pack", "packs"):
        return "bottle" if unit == "ml" else "box"
    return word


def _packs(line: LineKind, outer: str) -> str:
    """Write a line's packs. A box of ``10ml*10支`` has vials, in which people count too."""
    ml, words = line.described.ml or 0, (word for _, word in line.described.counts)
    inner = next(filter(None, map(_INNER.get, words)), outer)
    is_liquid = line.product is not None and line.product.unit.value == "ml"
    if is_liquid and inner != outer and 1 < ml == int(ml) < line.size:
        return f"{inner}={ml},{outer}={line.size}"
    if outer == "box" and (strip := _strip_size(line)):
        return f"strip={strip},box={line.size}"
    return f"{outer}={line.size}"


def _strip_size(line: LineKind) -> int:
    """The tablets in a strip of a box of ``3x10`` or ``12片*2板``; 0 if it has no strips."""
    counts = line.described.counts
    if len(counts) != 2 or not has_strips(line.product):
        return 0
    (first, _), (second, word) = counts
    if first * second != line.size or min(first, second) < 2:
        return 0
    return first if is_outer_pack(word) else second


def _without_signs(lot: str) -> str:
    """Leave out what no barcode can hold, such as ``#``, if the lot has a digit beside it."""
    plain = "".join(ascii_form(lot).split())
    kept = "".join(each for each in plain if re.match(SET_82, each))
    return kept if kept != plain and any(map(str.isdecimal, kept)) else lot


def _without_size(unit: str) -> str:
    """``Box of 10`` is counted as a box, and ``10 tablets`` as a pack: never as tablets."""
    if "=" in unit or not re.search(r"\d", unit):
        return unit
    return found[1].lower() if (found := _CONTAINER.search(unit)) else "pack"


def _fit_names(table: MappedSheet, booked: Collection[StockItem]) -> None:
    """Give each item a name of its own that the book takes."""
    at, codes = table.places["name"][0], defaultdict[str, dict[str, None]](dict)
    key, request = table.keys[at], table.choices.ask
    for row in table.rows:
        row.cells[at] = " ".join(row.cells[at].split())
        codes[row.cells[at].casefold()][table.cell(row, "item").casefold()] = None
    names = table.distinct(at)
    shared = [each for each in names if each and len(codes[each.casefold()]) > 1]
    if shared:
        question = say("several items are called {0}: add each one's code to its name?", shared[0])
        shared *= request(f"{key}/shared", question, ("yes", "no")) == "yes"
    long = [each for each in names if len(each) > NAME_CHARS_MAX]
    if long:
        question = say(
            "{0} has more than {1} characters: shorten such names?", long[0], NAME_CHARS_MAX
        )
        long *= request(f"{key}/long", question, ("yes", "no")) == "yes"
    if shared or long:
        _rename(table, booked, coded=set(shared), cut=set(long))


def _rename(
    table: MappedSheet, booked: Collection[StockItem], *, coded: set[str], cut: set[str]
) -> None:
    """Shorten the names in ``cut``, and add its code to those in ``coded``.

    A line without a code gets that of its whole name, so that two long names stay two items.
    """
    if not table.places["item"]:
        table.add_column("item")
    at, code_at = table.columns("name", "item")
    taken = {each.casefold() for each in table.distinct(at)}
    owners = {each.name.casefold(): each.item for each in booked}
    names = {each.item: each.name for each in booked}

    @cache
    def fit(name: str, given: str) -> tuple[str, str]:
        code = given or code_for(name)
        if not given and code in names:
            return names[code], code
        free = [
            e
            for e in short_names(name, given, with_code=name in coded)
            if e.casefold() not in taken
        ]
        # In older books, an item without a code of its own has that of its short name.
        own = (e for e in free if owners.get(e.casefold()) == (given or code_for(e)))
        short = next(chain(own, (e for e in free if e.casefold() not in owners)), name)
        taken.add(short.casefold())
        return short, given or owners.get(short.casefold(), code)

    firsts = dict[str, str]()
    for row in table.rows:
        if (name := row.cells[at]) in coded or name in cut:
            name = firsts.setdefault(name.casefold(), name)
            row.cells[at], row.cells[code_at] = fit(name, row.cells[code_at])


def _add_up(table: MappedSheet) -> None:
    """Lines that differ only in their quantity are one lot on several shelves."""
    at, same = table.places["quantity"][0], defaultdict[tuple[str, ...], list[SheetRow]](list)
    others = [name for name in table.fields.fields if name not in ("quantity", "name", "packs")]
    for row in (each for each in table.rows if re.fullmatch(r"\d{1,9}", each.cells[at])):
        cells = (table.cell(row, each) for each in others)
        same[(table.cell(row, "name").casefold(), *cells)].append(row)
    if not (repeated := [rows for rows in same.values() if len(rows) > 1]):
        return
    numbers = (row.number for row in repeated[0][:2])
    question = say(
        "lines {0} and {1} have the same item and lot: add up the quantities of such lines?",
        *numbers,
    )
    if table.choices.ask("/repeats", question, ("yes", "no"), holds_for="file") == "yes":
        for rows in repeated:
            rows[0].cells[at] = str(sum(int(row.cells[at]) for row in rows))
        added = {row.number for rows in repeated for row in rows[1:]}
        table.drop(lambda row: row.number in added, say("added to an earlier line"))
