"""Find the columns of a spreadsheet that say a medicine's strength, form, pack or unit. Pure.

p2pmed's tables have no such fields, so these columns are not read otherwise. One that a program or
command skips by choice stays unread. A page reads it all the same, because *Leave out* is its only
answer for such a column.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from typing import Final

from p2pmed.functions.importing.cells import line_named
from p2pmed.functions.importing.choices import open_question
from p2pmed.functions.importing.column_mapping import WORDS_MAX, MappedSheet, SheetRow
from p2pmed.functions.importing.fields import SKIP_COLUMN, folded_name
from p2pmed.functions.table_files import BY_LOAD
from p2pmed.medical.supply.medicines.dosing.quantities import (
    MASSES,
    Unit,
    in_symbols,
    is_weight,
    measure_in,
    unit_in_medicine_name,
)
from p2pmed.medical.supply.medicines.forms import DoseUnit
from p2pmed.medical.supply.medicines.order_reader import is_word_for
from p2pmed.medical.supply.medicines.table_import.descriptions import DIMENSIONS, describe
from p2pmed.medical.supply.medicines.table_import.price_basis import SINGLE_UNIT, unit_in_heading
from p2pmed.medical.supply.stockbook.quantities import is_outer_pack, is_pack_unit
from p2pmed.sentences import say

_DESCRIBES: Final = re.compile(
    r"规格|剂型|含量|\A(?:strength|size|dosage|(?:dosage |pharmaceutical )?form(?:ulation)?s?"
    r"|forme(?: \w+)?|pr[ée]sentation|concentration)\Z"
)
_FORM_HEAD: Final = re.compile("剂型|form")
"""Of the columns that describe a medicine, marks one whose every word is a form."""
_PACK_HEAD: Final = re.compile("pack|包装|装量|conditionnement|colisage")
"""Marks a column whose bare numbers are pack sizes."""
_NOT_OF_A_PACK: Final = re.compile(
    r"price|cost|prix|价|stock|数量|(?:qty|quantit)(?!\w* ?(?:per|/|in a) ?pack\b)"
    r"|(?:#|\bof|total|available|full|whole|sealed|unopened)\W*packs"
)
_COUNTS_PACKS: Final = re.compile(r"\b(pack|box|bottle)(?:e?s)?\b|[盒瓶]")
"""In the heading of quantities or prices."""
_UNIT_HEAD: Final = re.compile(r"\A(?:units?|uom|unité|(?:\w{2})?单位)\Z")
_PER: Final = re.compile(r"\A(?:(?:元|[¥$]|[A-Z]{3})? ?[/／]|[每一]|[Pp]er |1(?![\d.]))\s*")
_PACK_SUFFIX: Final = re.compile(
    r"[ ,(（]*(?:(?:[*×＊]|(?<![a-z])x|(?<=[gl])x) ?\d+(?![\d.]| ?(?:m?g|ml|iu|μg))|\b(?:b|bte)/\d"
    r"|\b(?:box|pack|bottle|tin|boîte|boite) (?:of|de) \d).*",
    re.IGNORECASE,
)


def has_strength(text: str) -> bool:
    """Whether a text states a medicine's strength, such as ``250 mg`` or ``100 IU``."""
    return bool(re.search(rf"\d ?(?:{MASSES}|iu)\b", in_symbols(text), re.IGNORECASE))


def without_pack(text: str) -> str:
    """``0.5g`` of ``0.5g*12片*2板``: a product is the same in every pack."""
    masked = DIMENSIONS.sub(lambda e: "#" * (e.end(1) - e.start()) + (e[2] or ""), text)
    return text[: pack.start()] if (pack := _PACK_SUFFIX.search(masked)) else text


class SpareColumns:
    """The unread columns of one table that describe its medicines."""

    def __init__(self, table: MappedSheet) -> None:
        self._table, spare = table, table.places[SKIP_COLUMN]
        self._unit = _unit_column(table, spare)
        self._has_sizes = self._unit is not None and is_pack_size(table.keys[self._unit])
        self._called_unit = _priced_columns(table, spare)
        self._in_heading = [unit_in_heading(table.keys[at]) for at in table.columns("amount")]
        others = [at for at in spare if at != self._unit]
        self._packs = [at for at in others if is_pack_size(table.keys[at])]
        self._own = [at for at in others if _describes(table, at)]
        self._describing = sorted({*self._packs, *self._own})
        self.pack_word = "" if any(self._in_heading) else _pack_in_heading(table)
        """What all quantities or prices are of, such as ``box``; empty if they do not say."""

    @property
    def read(self) -> list[int]:
        """The places of these columns."""
        unit = [] if self._unit is None else [self._unit]
        return [*self._describing, *unit, *self._called_unit]

    def description(self, row: SheetRow, *, with_packs: bool = True) -> str:
        """A line's strength, form and pack as one text; also without the columns of pack sizes."""
        cells = ((at, row.cells[at]) for at in (self._describing if with_packs else self._own))
        said = ((at, e) for at, e in cells if any(map(str.isalnum, e)))  # a dash says nothing
        return " ".join(f"*{e}" if at in self._packs and e.isdecimal() else e for at, e in said)

    def forms(self, row: SheetRow) -> tuple[str, ...]:
        """The cells that say a line's form, such as *SR tablet*, each without its pack."""
        cells = ((at, without_pack(row.cells[at]).strip()) for at in self._own)
        said = (
            (folded_name(self._table.keys[at]), e) for at, e in cells if any(map(str.isalpha, e))
        )
        return tuple(cell for head, cell in said if _FORM_HEAD.search(head) or _is_form(cell))

    def unit(self, row: SheetRow) -> str:
        """What a line counts or prices, such as ``box``; empty if no column says it."""
        return "" if self._unit is None else row.cells[self._unit]

    def pack_size(self, row: SheetRow) -> int:
        """The bare number in a column of pack sizes; 0 if there is none."""
        cells = (row.cells[at] for at in self._packs)
        return next((int(e) for e in cells if re.fullmatch(r"\d{1,6}", e)), 0)

    def named_unit(self, row: SheetRow) -> str:
        """What a line's column of units says, read or not."""
        return self._table.cell(row, "unit") if self._table.places.get("unit") else self.unit(row)

    def is_of_packs(self, row: SheetRow) -> bool:
        """Whether ``pack_word`` holds for a line, whose own unit is then what lies in the pack."""
        unit = self.named_unit(row)
        is_the_pack = is_outer_pack(unit) or re.search(r"\d|^pack", unit, re.IGNORECASE)
        return bool(self.pack_word) and not (unit and (is_the_pack or self.pack_size(row) == 1))

    def form_in_pack(self, row: SheetRow, text: str) -> str:
        """A unit such as *Capsule*, if only that says the form of what a pack holds."""
        unit = (
            self.named_unit(row)
            if self.is_of_packs(row) and not unit_in_medicine_name(text)
            else ""
        )
        return "" if unit_in_medicine_name(unit) in (None, Unit.ML) else unit

    def may_count_packs(self, row: SheetRow) -> bool:
        """Whether these columns name a pack, and no single unit."""
        if word := self.unit(row):
            return is_pack_unit(word) or any(map(str.isdecimal, word))
        text = self.description(row)
        return text != without_pack(self.description(row, with_packs=False))

    def priced_unit(self, row: SheetRow) -> str:
        """The unit of a line's price, also if it is written as ``each`` or ``元/粒``."""
        # "Box of 100" under *Pack* says how it comes, and not what is priced.
        is_size = self._has_sizes and any(map(str.isdecimal, self.unit(row)))
        own = "" if is_size else self.unit(row)
        cells = [*self._in_heading, own, *(row.cells[at] for at in self._called_unit)]
        known = filter(None, map(_priced_in, cells))
        return next(known, own)


def refuse_unread_packs(table: MappedSheet) -> None:
    """Raise ``Invalid`` if a column that is not read may make a number one of packs."""
    spare, own = SpareColumns(table), [e for e in ("unit", "per_units") if e in table.places]
    for row in table.rows if spare.read else ():
        has_own = any(table.cell(row, name) for name in own)
        if not has_own and _is_bare_number(table, row) and spare.may_count_packs(row):
            columns = ", ".join(table.keys[at] for at in dict.fromkeys(spare.read))
            said = say(
                "{0} has no unit, and these columns are not read: {1}",
                line_named(row.number),
                columns,
            )
            raise open_question(said, BY_LOAD)


def _is_bare_number(table: MappedSheet, row: SheetRow) -> bool:
    """A quantity may have its unit behind it, and a price by a GTIN is that of the pack."""
    if "quantity" in table.places:
        return table.cell(row, "quantity")[-1:].isdecimal()
    return not table.cell(row, "gtin").isdecimal()


def _pack_in_heading(table: MappedSheet) -> str:
    """*Qty (packs)* and *Price per pack* count boxes, as the stock book calls any pack."""
    heads = (folded_name(table.keys[at]) for at in table.columns("quantity", "amount"))
    found = next(filter(None, map(_COUNTS_PACKS.search, heads)), None)
    return (found[1] or found[0]).replace("pack", "box") if found else ""


def may_say_packs(head: str) -> bool:
    """Whether a column with this head may say how many are in a pack."""
    return is_pack_size(head) or bool(_DESCRIBES.search(folded_name(head)))


def is_pack_size(head: str) -> bool:
    """Whether a column with this head has the sizes of packs."""
    return bool(_PACK_HEAD.search(folded_name(head))) and not _NOT_OF_A_PACK.search(
        folded_name(head)
    )


def _unit_column(table: MappedSheet, spare: Sequence[int]) -> int | None:
    units = [at for at in spare if _has_units(table, at)]
    if "amount" in table.places:  # 计价单位, the unit of the price, comes before the pack's
        units.sort(key=lambda at: not _NOT_OF_A_PACK.search(folded_name(table.keys[at])))
    return next(iter(units), None)


def _priced_in(cell: str) -> str:
    word = _PER.sub("", cell)
    return word if SINGLE_UNIT.fullmatch(word) or _is_unit(word) or measure_in(word) else ""


def _priced_columns(table: MappedSheet, spare: Sequence[int]) -> list[int]:
    """The columns of a price list that are called *Unit*, and have one."""
    called = (at for at in spare if _UNIT_HEAD.search(folded_name(table.keys[at])))
    found = [at for at in called if any(map(_priced_in, table.distinct(at)))]
    return found if "amount" in table.places else []


def _is_unit(word: str) -> bool:
    return _is_bulk(word) or is_pack_unit(word) or any(is_word_for(word, each) for each in DoseUnit)


def _is_bulk(word: str) -> bool:
    """A bare ``kg``. ``10g`` may be a strength, and ``L`` a size."""
    return word.isalpha() and is_weight(word)


def _has_units(table: MappedSheet, at: int) -> bool:
    cells = [*filter(None, table.distinct(at))]
    known = [e for e in cells if _is_unit(e)]
    is_called_so = _UNIT_HEAD.search(folded_name(table.keys[at]))
    is_free = not _DESCRIBES.search(folded_name(table.keys[at])) and not table.places.get("unit")
    return bool(known and is_free and (is_called_so or len(known) == len(cells)))


def _strengths_in(table: MappedSheet, at: int) -> list[str]:
    cells = [each for each in table.distinct(at) if each[:1].isdecimal()]
    if is_pack_size(table.keys[at]):  # a tube's 15 g, and a box's 100
        cells = [each for each in cells if not re.fullmatch(r"\d+ ?(?:g|ml)?", each)]
    # Under another heading, a percentage is a tax or a discount.
    has_percent = _DESCRIBES.search(folded_name(table.keys[at])) and re.search(
        "[%％]", "".join(cells)
    )
    return cells if has_percent or any(map(has_strength, cells)) else []


def _describes(table: MappedSheet, at: int) -> bool:
    is_called_so = _DESCRIBES.search(folded_name(table.keys[at]))
    return bool(is_called_so or _strengths_in(table, at) or _has_special_forms(table, at))


def _is_form(cell: str) -> bool:
    """The 片 of ``0.5g/片`` only says what the strength is for."""
    said = describe(cell, {})
    return bool(said.kinds or (said.form and not any(map(str.isdecimal, cell))))


def _has_special_forms(table: MappedSheet, at: int) -> bool:
    """Under any heading: mostly forms, of which one is a product of its own, as slow release is."""
    cells = [*filter(None, table.distinct(at))]
    said = [describe(each, {}) for each in cells] if len(cells) <= WORDS_MAX else []
    forms = [each for each in said if each.form or each.kinds]
    return 2 * len(forms) > len(cells) and any(each.kinds for each in forms)


def add_strengths(
    table: MappedSheet, rows: Sequence[SheetRow], taken: Collection[str] = ()
) -> None:
    """Complete the names of a table's lines with the strengths in an unread column.

    That needs an answer only if a bare name is ``taken`` (in small letters) by an earlier load.
    """
    name_at = table.places["name"][0]
    for at in list(table.places[SKIP_COLUMN]):
        if not (bare := _without_strength(table, rows, at)):
            continue
        is_taken = any(row.cells[name_at].casefold() in taken for row, _ in bare)
        proposed = "" if is_taken else "yes"
        key = table.keys[at]
        question = say("the column {0} contains strengths: add them to the medicine names?", key)
        if table.choices.ask(f"{key}/in-name", question, ("yes", "no"), proposed) == "yes":
            table.places[SKIP_COLUMN].remove(at)
            for row, strength in bare:
                row.cells[name_at] += f" {strength}"


def _without_strength(
    table: MappedSheet, rows: Sequence[SheetRow], at: int
) -> list[tuple[SheetRow, str]]:
    """The lines whose name lacks the strength that a column has, each with that strength."""
    strengths = {each: without_pack(each) for each in _strengths_in(table, at)}
    named = ((row, table.cell(row, "name"), strengths.get(row.cells[at], "")) for row in rows)
    return [(row, new) for row, name, new in named if not (new in name or has_strength(name))]
