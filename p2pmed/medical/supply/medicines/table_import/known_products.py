"""What a place knows when it loads a table: its list, its own items, and its earlier answers."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import chain
from typing import Final

from p2pmed.errors import INPUT_ERRORS
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.kinds.fields import check_types
from p2pmed.ledger.state import Readable
from p2pmed.medical.countries import country_at
from p2pmed.medical.countries.adoption import adopted
from p2pmed.medical.supply.medicines import formulary, starter
from p2pmed.medical.supply.medicines.dosing.quantities import (
    Unit,
    strength_of,
    unit_in_medicine_name,
)
from p2pmed.medical.supply.medicines.earlier.old_items import STOCK_BOOK, code_for, is_counted_in
from p2pmed.medical.supply.medicines.matching import ProductFinder, unit_of_new
from p2pmed.medical.supply.medicines.names import medicine_names_of
from p2pmed.medical.supply.medicines.rulebook.in_force import safety_rules_at
from p2pmed.medical.supply.medicines.rules import Medicine, MedicineList, joined_to
from p2pmed.medical.supply.medicines.shared_answers import line_answers
from p2pmed.medical.supply.medicines.table_import.descriptions import Described
from p2pmed.medical.supply.medicines.table_import.spare_columns import without_pack
from p2pmed.medical.supply.medicines.tables import Substance
from p2pmed.medical.supply.medicines.unlisted_units import unit_of_unlisted
from p2pmed.medical.supply.stockbook import (
    LotPacks,
    StockItem,
    is_pack_unit,
    items_used_here,
    lot_number,
    packs_named,
    stock_items,
)
from p2pmed.medical.supply.stockbook import Unit as PackUnit
from p2pmed.medical.supply.typed_lots import normalised_lot
from p2pmed.sentences import say
from p2pmed.values import replace

SUPPLY: Final = "supply"
ADOPT_FIRST: Final = say("it is in the starter set: `p2pmed medicines adopt`")
_finders: Final = deque[tuple[list[Medicine], Mapping[str, Substance], ProductFinder]](maxlen=2)


def _finder_of(rows: list[Medicine], tables: Mapping[str, Substance]) -> ProductFinder:
    """Reuse the finder of an unchanged list: each preview of a table would index it again."""
    for its_rows, its_tables, finder in tuple(_finders):
        if (its_rows, its_tables) == (rows, tables):
            return finder
    finder = ProductFinder(rows, tables)
    _finders.append((rows, tables, finder))
    return finder


def _with_shipped(rows: dict[str, Medicine]) -> dict[str, Medicine]:
    """Add the starter sets' rows, but for products that the list has under a code of its own."""

    def product(row: Medicine) -> object:
        return row.ingredients, row.unit, strength_of(row.name)

    shipped = starter.medicines_by_code()
    taken = {product(e) for e in rows.values() if e.code not in shipped and e.source != STOCK_BOOK}
    listed = {code: row for code, row in shipped.items() if product(row) not in taken}
    # A clinic's stock item under a shipped code stands for that product.
    return listed | {c: e for c, e in rows.items() if c not in listed or e.source != STOCK_BOOK}


def _unadopted_country(state: Readable, place: str) -> str:
    """The country whose starter medicines a place could adopt; empty if it has."""
    is_adopted = adopted(state, place, starter.StarterPart.MEDICINES)
    return "" if is_adopted else country_at(state, place).code


class KnownProducts:
    """A snapshot for one table. It is made on the event loop, and may be read in a thread."""

    def __init__(
        self, desk: Desk, *, with_shipped: bool = False, lot_packs: LotPacks | None = None
    ) -> None:
        self._lot_packs = defaultdict[str, dict[str, Sequence[PackUnit]]](dict)
        for (code, lot), packs in (lot_packs or {}).items():
            self._lot_packs[code][lot] = packs
        state, self.place = desk.state(), own_place(desk)
        self.rows = formulary.medicines_at(state, self.place)
        self.tables = safety_rules_at(state, self.place)
        if with_shipped:  # an insurer adopts no starter set, and its clinics do
            self.rows = _with_shipped(self.rows)
        self._unadopted = _unadopted_country(state, self.place)
        self.used_here = items_used_here(desk)
        self.items: dict[str, StockItem] = {each.item: each for each in stock_items(state)}
        self.item_names = {each.name.casefold() for each in self.items.values()}
        own = (self.items[code] for code in sorted(self.used_here) if code in self.items)
        self._named = {item.item: [*packs_named(desk, item, self.place)] for item in own}
        self._answers = line_answers(state, self.place)
        current = [each for each in self.rows.values() if not each.withdrawn]
        self._listed = [each for each in current if each.source != STOCK_BOOK]
        self.finder = _finder_of(self._listed, self.tables)

    def is_in_starter_set(self, text: str) -> bool:
        """Whether the starter set has a medicine, and this place has yet to adopt that set."""
        if self._starter is None:
            return False
        rows, finder = self._starter
        wanted = " ".join(text.casefold().split())
        if any(
            f"{e.casefold()} ".startswith(f"{wanted} ")
            for row in rows
            for e in medicine_names_of(row)
        ):
            return True
        with suppress(*INPUT_ERRORS):  # a number that can be read in two ways
            return finder.fitting(finder.describe(text)) is not None
        return False

    @cached_property
    def _starter(self) -> tuple[list[Medicine], ProductFinder] | None:
        if not self._unadopted:
            return None
        rows = [*starter.medicines("", self._unadopted)]
        return rows, _finder_of(rows, self.tables)

    def remembered(self, key: str) -> tuple[str, int]:
        """What was said of a line: ``SUPPLY`` or an offered product's code, and the pack."""
        code, size = self._answers.get(key, ("", 0))
        is_offered = code == SUPPLY or (code in self.rows and not self.rows[code].withdrawn)
        return (code, size) if is_offered else ("", 0)

    def packs(self, code: str) -> tuple[PackUnit, ...]:
        """The packs of an item that this place has named last."""
        return next(iter(self._named.get(code, ())), ())

    def has_had_several(self, code: str, pack: str) -> bool:
        """Whether this place has had an item in packs of one name, but of several sizes."""
        named = chain(*self._named.get(code, ()), *self._lot_packs[code].values())
        return len({each.size for each in named if each.one == pack}) > 1

    def packs_of_lot(self, code: str, number: str) -> tuple[PackUnit, ...]:
        """The packs on which the shelf's lots of a number agree; without a number, all its lots."""
        lots, wanted = self._lot_packs[code], normalised_lot(number)
        own = [lots[e] for e in lots if wanted in ("", normalised_lot(lot_number(e)))]
        return tuple(pack for pack in chain(*own[:1]) if all(pack in each for each in own))

    def supply(self, code: str, name: str) -> StockItem | None:
        """The supply or vaccine that a line means by its code, or else by its whole name."""
        found = self._supplies.get(name.casefold()) if not code else self.items.get(code)
        if found is None or (row := self.rows.get(found.item)) is None:
            return found
        # Doses in vials of 10: the row only stands for the item, and knows none of its units.
        is_own_count = row.source == STOCK_BOOK and row.unit is Unit.PIECE and found.units[1:]
        return found if is_own_count and not is_pack_unit(found.units[0].one) else None

    def row_of_supply(self, names: Sequence[str]) -> Medicine | None:
        """A new row for the stock item that has one of these names, and is on no list."""
        item = next(filter(None, (self._supplies.get(each.casefold()) for each in names)), None)
        if item is None or item.item in self.rows:
            return None
        with suppress(*INPUT_ERRORS):
            row = Medicine(code=item.item, name=item.name, unit=Unit.PIECE, source=self.place)
            check_types(MedicineList(medicines=(row,)))
            return row
        return None

    def has_item(self, name: str) -> bool:
        """Whether the stock book has an item of this name, also if it has shortened it."""
        return name.casefold() in self.item_names or code_for(" ".join(name.split())) in self.items

    def named(self, text: str) -> Medicine | None:
        """The one product that a person means by a code or a name."""
        rows = formulary.without_twins(self._index.meant(text)) if text else []
        own = [each for each in rows if each.source != STOCK_BOOK] or rows
        return self.successor(own[0]) if len(own) == 1 else None

    def successor(self, row: Medicine) -> Medicine:
        """The product to which a row was joined, or else the row."""
        return self.rows.get(joined_to(row), row)

    def proposed(self, name: str, line: Described, word: str, *, is_stock: bool) -> Medicine | None:
        """The product that a line probably is.

        Stock goes on under the code that this place has used for that name, or it would be there
        twice. Another place's own item comes last, and only if it is not counted in boxes.
        """
        exact = self.called(name) or self.called(without_pack(name))
        ours = [e for e in exact if is_stock and (e.code in self.used_here or joined_to(e))]
        listed = [each for each in exact if each.source != STOCK_BOOK]
        if found := self._of_that_form((*ours, *listed), line, word):
            return self.successor(found)
        found = self.finder.fitting(line, word) or self._abbreviated(name, line, word)
        return found or self._of_that_form(
            tuple(filter(self._is_counted_singly, exact)), line, word
        )

    def called(self, name: str) -> list[Medicine]:
        """The rows that have exactly this name, also if the stock book has shortened it."""
        whole = " ".join(name.casefold().split())
        by_code = self.rows.get(code_for(whole))
        is_shortened = by_code and "…" in by_code.name
        return [*self._by_name.get(whole, ()), *([by_code] if by_code and is_shortened else ())]

    def _unsaid_unit(self, name: str, line: Described) -> Unit:
        """Without a form or a strength, only what is known to be swallowed comes in tablets."""
        unit = formulary.row_for(name, self.tables).unit
        is_guess = unit is Unit.TABLET and not line.has_strength and not unit_in_medicine_name(name)
        return unit_of_unlisted(name, "", "") if is_guess else unit

    def new_row(self, name: str, line: Described, word: str) -> Medicine | None:
        """A row for a line that is on no list; ``None`` if no row can have that name."""
        with suppress(*INPUT_ERRORS):
            unit = unit_of_new(line, word) or self._unsaid_unit(name, line)
            code = formulary.code_with_unit(" ".join(name.split()), unit)
            row = formulary.row_for(name, self.tables, code=code, unit=unit, source=self.place)
            if "贴" in (word, *(each for _, each in line.counts)) and line.form in ("", "patch"):
                row = replace(row, form="plaster")
            check_types(MedicineList(medicines=(row,)))
            known = self.rows.get(code, row)
            return known if known.unit is row.unit and not known.withdrawn else row
        return None

    def _abbreviated(self, name: str, line: Described, word: str) -> Medicine | None:
        """``Amoxicillin 125`` or ``Ceftriaxone 1 g``, as a person may type it anywhere."""
        rows = [each for each in self._index.meant(name) if each.source != STOCK_BOOK]
        row = self._of_that_form(tuple(rows), line, word) if len(rows) == 1 else None
        is_pack = line.counts and not line.has_strength  # the 100 of "Aspirin 100 tablets"
        return row if row and not (row.withdrawn or is_pack) else None

    def _of_that_form(
        self, rows: tuple[Medicine, ...], line: Described, word: str
    ) -> Medicine | None:
        """The first row that a column of forms or strengths does not contradict."""
        return next((e for e in rows if self.finder.is_compatible(line, word, e)), None)

    def _is_counted_singly(self, row: Medicine) -> bool:
        item = self.items.get(row.code)
        is_piece = row.unit is Unit.PIECE and item and item.units[0].one != Unit.PIECE
        return is_counted_in(item, row.unit) and not is_piece

    @cached_property
    def _supplies(self) -> dict[str, StockItem]:
        """Of two with one name, the one that this place uses."""
        own_last = sorted(self.items.values(), key=lambda each: each.item in self.used_here)
        return {each.name.casefold(): each for each in own_last}

    @cached_property
    def _index(self) -> formulary.MedicineIndex:
        return formulary.MedicineIndex(self.rows.values())

    @cached_property
    def _by_name(self) -> dict[str, list[Medicine]]:
        found = defaultdict(list)
        for row in self.rows.values():
            for name in dict.fromkeys(
                each.casefold() for each in (*medicine_names_of(row), row.code)
            ):
                found[name].append(row)
        return found
