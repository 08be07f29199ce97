"""Asks about a spreadsheet's unread columns that change what a medicine's line means. Pure.

A column that a program or command skips by choice raises no question. A page asks all the same,
because *Leave out* is its only answer for a column of strengths or sizes.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from decimal import Decimal
from typing import Final, TypeAlias

from p2pmed.errors import ConfigError
from p2pmed.functions.columns import DECIMALS
from p2pmed.functions.importing.fields import SKIP, folded
from p2pmed.functions.importing.mapping import Mapped, Row
from p2pmed.functions.typed_numbers import decimal_mark, minor_units
from p2pmed.medical.supply.medicines.forms import DoseUnit
from p2pmed.medical.supply.medicines.pack_sizes import has_strength, pack_size
from p2pmed.medical.supply.medicines.quantities import SWALLOWED, Unit
from p2pmed.medical.supply.medicines.reading import is_word_for
from p2pmed.medical.supply.stockbook.quantities import is_pack_unit
from p2pmed.sentences import say

UnitOf: TypeAlias = Callable[[str], Unit | None]
"""Finds the unit in which the medicine of this name is billed."""
_PACK_HEAD: Final = re.compile("pack|包装", re.IGNORECASE)
"""Marks a column whose bare numbers may be pack sizes."""
_CONTAINERS: Final = (DoseUnit.SACHET, DoseUnit.AMPOULE, DoseUnit.PIECE)


def _is_skipped_by_choice(table: Mapped, at: int) -> bool:
    key = table.keys[at]
    is_skipped = folded(key) in table.choices.chosen or bool(table.choices.known(key))
    return is_skipped and not table.choices.is_on_page


def add_strengths(table: Mapped, rows: Sequence[Row], taken: Collection[str] = ()) -> None:
    """Offer to complete medicine names with the strengths in a spreadsheet's skipped column.

    It needs an answer if one name has several strengths, or is ``taken`` (in small letters).
    """
    name_at = table.places["name"][0]
    for at in list(table.places[SKIP]):
        cells = [each for each in table.distinct(at) if each[:1].isdecimal()]
        if not any(map(has_strength, cells)):
            continue
        strengths = {e: size.strength if (size := pack_size(e)) else e for e in cells}
        named = ((e, e.cells[name_at], strengths.get(e.cells[at], "")) for e in rows)
        bare = [(e, name, new) for e, name, new in named if not (new in name or has_strength(name))]
        if not bare:
            continue
        names = {name.casefold() for _, name, _ in bare}
        pairs = {(name + new.replace(" ", "")).casefold() for _, name, new in bare}
        would_merge = len(pairs) > len(names) or not names.isdisjoint(taken)
        proposed = "no" if _is_skipped_by_choice(table, at) else "" if would_merge else "yes"
        key = table.keys[at]
        asked = say("the column {0} has strengths: add them to the names?", key)
        if table.choices.ask(f"{key}/in-name", asked, ("yes", "no"), proposed) == "yes":
            table.places[SKIP].remove(at)
            for row, name, new in bare:
                row.cells[name_at] = f"{name} {new}"


def _agrees(table: Mapped, at: int, name: str, question: str) -> bool:
    key, proposed = f"{table.keys[at]}/{name}", "no" * _is_skipped_by_choice(table, at)
    return table.choices.ask(key, question, ("yes", "no"), proposed, holds_for="file") == "yes"


def unpack_boxes(table: Mapped) -> None:
    """Offer to count a stock list's boxes in tablets, where an unread column has their size."""
    for at in table.places[SKIP]:
        boxed = [
            (row, size)
            for row in table.rows
            if (size := pack_size(row.cells[at])) and not table.cell(row, "packs")
            if is_pack_unit(unit := table.cell(row, "unit")) and not size.is_part(unit)
            if re.fullmatch(r"\d{1,9}", table.cell(row, "quantity"))
        ]
        asked = say("the column {0} has pack sizes: count the packs in tablets?", table.keys[at])
        for row, size in boxed if boxed and _agrees(table, at, "unpack", asked) else ():
            unit_at, count_at = table.columns("unit", "quantity")
            row.cells[unit_at] = size.unit.value
            row.cells[count_at] = str(int(row.cells[count_at]) * size.count)


def divide_pack_prices(table: Mapped, rows: Sequence[Row], unit_of: UnitOf) -> Sequence[Row]:
    """Offer to convert prices per pack to prices per tablet; return the unconverted rows."""
    mark, divided = decimal_mark(table.cell(each, "amount") for each in table.rows), set[int]()
    for at in table.places[SKIP]:
        packed = [(e, count) for e in rows if (count := _pack_count(table, e, at, unit_of)) > 1]
        asked = say("the column {0} has pack sizes: divide the prices by them?", table.keys[at])
        for row, count in packed if packed and _agrees(table, at, "divide", asked) else ():
            currency, amount_at = table.cell(row, "currency").upper(), table.places["amount"][0]
            with suppress(ConfigError):  # the line is asked about later
                minor = Decimal(minor_units(row.cells[amount_at], currency, mark=mark)) / count
                price = minor.scaleb(-DECIMALS.get(currency, 2))
                row.cells[amount_at] = f"{price:.6f}".replace(".", mark or ".")
                divided.add(row.number)
        rows = [each for each in rows if each.number not in divided]
    return rows


def _pack_count(table: Mapped, row: Row, at: int, unit_of: UnitOf) -> int:
    """The pack size in a cell; 0 if it has none, or the line is priced by the tablet or strip."""
    size, cell = pack_size(row.cells[at]), row.cells[at]
    is_number = _PACK_HEAD.search(table.keys[at]) and re.fullmatch(r"\d{1,5}", cell)
    if not (size or is_number) or unit_of(table.cell(row, "name")) not in (*SWALLOWED, None):
        return 0
    if size is None:
        return int(cell)
    return 0 if any(size.is_part(row.cells[each]) for each in table.places[SKIP]) else size.count


def ask_about_pack_prices(table: Mapped, rows: Sequence[Row], unit_of: UnitOf) -> None:
    """Ask before a box's or bottle's price is taken for that of one tablet or millilitre."""

    def is_other_unit(row: Row, word: str) -> bool:
        unit = unit_of(table.cell(row, "name"))
        return bool(unit and unit is not Unit.PIECE and not is_word_for(word, DoseUnit(unit.value)))

    for at in table.places[SKIP]:
        packs = set(filter(_is_container, table.distinct(at)))
        doubted = [e for e in rows if e.cells[at] in packs and is_other_unit(e, e.cells[at])]
        if not doubted:
            continue
        why = say("a price by name is that of one tablet or ml, but the line names a pack")
        asked = say("line {0}: {1} (such lines: {2})", doubted[0].number, why, len(doubted))
        key, proposed = f"{table.keys[at]}/packs", "keep" * _is_skipped_by_choice(table, at)
        if table.choices.ask(key, asked, (SKIP, "keep"), proposed, holds_for="file") == SKIP:
            _leave_out(table, {each.number for each in doubted}, why)


def _leave_out(table: Mapped, numbers: Collection[int], why: str) -> None:
    table.drop(lambda row: row.number in numbers, why)


def _is_container(word: str) -> bool:
    return is_pack_unit(word) or any(is_word_for(word, each) for each in _CONTAINERS)
