"""The step that every table of stock or prices passes: this product, so many in one.

For each kind of line it proposes a product and a pack size, as the choices ``product:WORDS`` and
``pack:WORDS``. Loading the table confirms them all. A product that is on no list is made only after
a yes to ``/unlisted``, or the answer ``new``. The table is then rewritten to codes and base units,
so that no operation reads a medicine's words. Pure.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from enum import Enum, auto
from typing import Final

from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.functions.importing.choices import fingerprint
from p2pmed.functions.importing.column_mapping import MappedSheet, SheetRow
from p2pmed.functions.importing.fields import SKIP_COLUMN, folded_name
from p2pmed.functions.importing.loads import running_load
from p2pmed.functions.typed_numbers import typed_number, whole_number
from p2pmed.medical.catalogue import ConceptRow
from p2pmed.medical.supply.medicines import formulary
from p2pmed.medical.supply.medicines.dosing.quantities import Unit, measure_in
from p2pmed.medical.supply.medicines.earlier.old_items import (
    STOCK_BOOK,
    is_medicine,
    is_outer_pack,
    is_word_of,
)
from p2pmed.medical.supply.medicines.forms import DoseUnit
from p2pmed.medical.supply.medicines.matching import (
    in_liquid_pack,
    in_own_pack,
    is_weighed,
    names_a_pack,
    units_in_one,
)
from p2pmed.medical.supply.medicines.order_reader import is_word_for
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.shared_answers import line_answer
from p2pmed.medical.supply.medicines.table_import.descriptions import Described
from p2pmed.medical.supply.medicines.table_import.known_products import SUPPLY, KnownProducts
from p2pmed.medical.supply.medicines.table_import.price_basis import (
    SINGLE_UNIT,
    PriceBasis,
    has_dimensions,
    price_basis,
)
from p2pmed.medical.supply.medicines.table_import.spare_columns import (
    SpareColumns,
    add_strengths,
    is_pack_size,
    without_pack,
)
from p2pmed.medical.supply.stockbook import (
    StockItem,
    is_pack_unit,
    pack_in,
    packs_and_singles,
    read_unit,
    stock_quantity_text,
)
from p2pmed.medical.supply.stockbook import Unit as PackUnit
from p2pmed.sentences import join_sentences, say, say_amount
from p2pmed.values import MutableStruct, Value, replace

NEW: Final = "new"
OTHER: Final = "other"
PACKS: Final = "packs"
SINGLES: Final = "singles"
LABELS: Final = {
    NEW: say("A new medicine"),
    SUPPLY: say("A supply item, not a medicine"),
    OTHER: say("Another medicine on the list"),
    # A column may be called ``packs`` too, so this label names its questions.
    f"/counts={PACKS}": say("Whole packs"),
    f"/prices={PACKS}": say("Whole packs"),
    SINGLES: say("Single tablets, ampoules or millilitres"),
}
SHOWN_MAX: Final = 2_000
"""Further kinds of lines get their proposal unseen, since a form has at most 10,000 fields."""
OPTIONS_MAX: Final = 8
WORDS_CHARS_MAX: Final = 120
PACK_MAX: Final = 100_000
_PACK: Final = re.compile(r"\d+ ?(?:[只个支片副双卷]|pcs|pairs)(?: ?/ ?\w+)?")
_SIZE: Final = re.compile(r"[1-9]\d{0,4}")
_OPTIONAL: Final = re.compile(r"/(?:unlisted|expiry|in-name|long|shared|sizes|forms)\Z")
"""Answers that a program gives to every file, although some files raise no such question."""


class TableOf(Enum):
    """What a table's lines are."""

    OPENING = auto()
    DELIVERY = auto()
    COUNT = auto()
    PRICES = auto()


class Decided(Value):
    """What the step hands to the operation, beside the rewritten lines."""

    new_rows: dict[str, Medicine]
    namesakes: dict[str, list[Medicine]]
    """By product, the stock items of earlier versions that its lines name exactly."""
    answers: list[ConceptRow]
    """What a person has said, and the facility does not remember yet."""
    supplies: set[str]
    """The codes of the supplies whose packs were confirmed."""


class LineKind(MutableStruct, kw_only=True):
    """The lines of a table that have the same words, and what they mean."""

    rows: list[SheetRow]
    words: str
    word: str
    """What they count, such as ``box``; empty if they do not say."""
    described: Described
    product: Medicine | None = None
    supply: StockItem | None = None
    """In place of a product: an item of the stock book that is no medicine."""
    is_supply: bool = False
    size: int = 0
    is_new: bool = False
    """It is on no list, and nobody has said of this line what it is."""
    is_left_out: bool = False
    counts_packs: bool = False
    """It has no unit, and a person has said that the table counts packs."""
    single: str = ""
    """What its column of units says lies in the packs that it counts."""
    pack_size: int = 0
    """The bare number in its column of pack sizes."""
    like: Medicine | None = None
    """The listed medicine from which only its word for an oral liquid differs."""
    is_of_one_lot: bool = False
    """It counts one lot of a product that has come in packs of several sizes."""
    basis: PriceBasis = PriceBasis.PACK
    """In a price list, what its amount pays for."""
    variant: str = ""
    """What its further columns say beside the pack, such as a glove's size."""
    has_other_strengths: bool = False
    """The table has its name in another strength too."""
    forms: tuple[str, ...] = ()
    """What its further columns call its form."""
    has_own_form: bool = False
    """Only a word of its form that is not understood tells it from another line."""
    stocked: StockItem | None = None
    """Its product's stock item, with this facility's packs."""

    def in_units(self, quantity: str) -> str:
        """Two and a half boxes of 24 are 60. What is no such number stays, and is asked about."""
        packs, singles = _packs_and_loose(quantity)
        word = re.sub(r"\A\d+ ?", "", singles)
        single = self._size_of(word) if singles else 1
        if not single:
            return quantity
        found = re.match(r"\d[\d\s.,]*(?=\D*\Z)", packs)
        with suppress(*INPUT_ERRORS):
            number = typed_number(found[0].strip(), "quantity") if found else None
            if number is not None:
                units = number * self.size + single * int(singles.removesuffix(word) or 0)
                return str(units) if units.denominator == 1 else f"{float(units):g}"
        return f"{quantity} × {self.size}" if found and self.size > 1 else quantity

    def _size_of(self, word: str) -> int:
        """How many units a single one is, such as a vial's millilitres; 0 if that is unknown."""
        if not word:  # beside a box of syrup, a bare 3 may be bottles or millilitres
            is_measured = self.product and self.product.unit in (Unit.ML, Unit.GRAM)
            return int(not is_measured or self._is_unit(self.single.casefold()))
        if self._is_unit(word):
            return 1
        pack = pack_in(f"1 {word}", self.stocked)
        return pack.size if pack and self.stocked and pack in self.stocked.units else 0

    def _is_unit(self, word: str) -> bool:
        if self.product:
            return is_word_for(word, DoseUnit(self.product.unit.value))
        return bool(self.supply and word in (self.supply.units[0].one, self.supply.units[0].many))

    def amount(self, units: str) -> str:
        """Word an amount in the line's unit; a question mark if it is no whole number."""
        if not re.fullmatch(r"\d{1,12}", units):
            return "?"
        if self.supply:
            return stock_quantity_text(
                replace(self.supply, units=self.supply.units[:1]), int(units)
            )
        if self.product and self.product.form == "plaster":
            return say_amount(units, "plaster" if units == "1" else "plasters")
        return self.product.unit.many(int(units)) if self.product else say_amount(units, self.word)


def decided() -> Decided:
    """What the step has decided for the running load; nothing if the call is a direct one."""
    run = running_load()
    found = run.choices.decided if run else None
    return found if isinstance(found, Decided) else Decided({}, {}, [], set())


def accept_unneeded(table: MappedSheet) -> None:
    """Take the answers for which this file has no question, so that they are not refused."""
    choices = table.choices
    for key in (e for e in choices.chosen if _OPTIONAL.search(e) and e not in choices.made):
        question = say("this answer is not needed for this file")
        choices.ask(key, question, (choices.chosen[key],), holds_for="file")


class ProductStep:
    """Asks about one table's lines."""

    def __init__(
        self, table: MappedSheet, known: KnownProducts, of: TableOf, *, of_insurer: bool = False
    ) -> None:
        self._table, self._choices, self._known, self._of = table, table.choices, known, of
        self._undivided: dict[str, None] = {}
        self._shown = 0
        self._of_insurer = of_insurer  # who adds nothing to the list

    def run(self, rows: Sequence[SheetRow]) -> list[LineKind]:
        """Ask, and return the lines that have a product and a size, and those of supplies."""
        table, choices = self._table, self._choices
        choices.labels = {**choices.labels, **LABELS}
        kinds = self._kinds(rows)
        self._distinguish(kinds)
        self._ask_what_is_counted(kinds)
        self._ask_about_forms(kinds)
        kinds = [part for each in kinds for part in self._by_lot(each)]
        for each in kinds:
            self._ask_product(each)
            self._ask_size(each)
            each.stocked = self._stocked(each)
            self._shown += 1
        self._ask_what_is_priced()
        self._ask_unlisted([each for each in kinds if each.is_new and not self._of_insurer])
        self._ask_sizeless([each for each in kinds if _has_pack(each) and not each.size])
        gone = {row.number for each in kinds if each.is_left_out for row in each.rows}
        table.drop(lambda row: row.number in gone, say("you have left it out"))
        found = [*filter(_is_settled, kinds)]
        self._note(found)
        self._show(found)
        return found

    def _stocked(self, line: LineKind) -> StockItem | None:
        if line.product is None or (item := self._known.items.get(line.product.code)) is None:
            return None
        return replace(item, units=(item.units[0], *self._packs(line, item.item)))

    def _packs(self, line: LineKind, code: str) -> tuple[PackUnit, ...]:
        """Those of the line's lot where they differ by lot, or else the last that came."""
        if line.is_of_one_lot:
            return self._known.packs_of_lot(code, self._table.cell(line.rows[0], "lot"))
        return self._known.packs(code)

    def _show(self, lines: Sequence[LineKind]) -> None:
        results, counts = self._choices.results, self._choices.made.get("/counts")
        places = self._choices.places
        if counts and not counts.answer:  # "3 = 3 tablets" would answer the open question
            lines = [each for each in lines if each.word]
        for line in lines[:SHOWN_MAX] if self._choices.is_preview else ():
            own = (self._result(line, row) for row in line.rows[:SHOWN_MAX])
            results[line.words] = (*results.get(line.words, ()), *own)
            where = map(self._place, line.rows[:SHOWN_MAX])
            places[line.words] = (*places.get(line.words, ()), *where)

    def _place(self, row: SheetRow) -> str:
        cells = (row.cells[at] for at in self._table.columns("lot", "expiry"))
        return " · ".join((f"#{row.number}", *filter(None, cells)))

    def _result(self, line: LineKind, row: SheetRow) -> str:
        """What a line comes to, so that a person can check its pack: ``4 包 = 200 sachets``."""
        cells = {name: row.cells[at[0]] for name, at in self._table.places.items() if at}
        if self._of is TableOf.PRICES:
            units = line.amount(cells.get("per_units") or str(line.size))
            return join_sentences(" / ", (cells.get("amount", ""), units))
        said = cells["quantity"]
        units = replace(line, size=line.size or 1).in_units(said)
        if said == units and line.word in tuple(Unit):  # a template's unit is read as English
            return line.amount(units)
        said = f"{said} {line.word}".strip() if said[-1:].isdecimal() else said
        return join_sentences(" = ", (said, line.amount(units)))

    def _distinguish(self, lines: Sequence[LineKind]) -> None:
        """Lines of one name are several products if they have other strengths or sizes."""
        by_name = defaultdict[tuple[frozenset[str], str], list[LineKind]](list)
        for each in lines:
            by_name[each.described.keys, each.described.form].append(each)
        variants = defaultdict[str, set[str]](set)
        for same in by_name.values():
            strengths = {each.described.mass for each in same if each.described.has_strength}
            unread = [self._known.finder.describe(" ".join(each.forms)).keys for each in same]
            is_mixed = len({*unread}) > 1
            for each, words in zip(same, unread, strict=True):
                each.has_own_form = is_mixed and bool(words)
                each.has_other_strengths = len(strengths) > 1 and each.described.has_strength
                variants[self._name(each)].add(each.variant)
        for each in filter(self._is_sized_supply, lines):
            self._add_size(each, has_others=len(variants[self._name(each)]) > 1)

    def _is_sized_supply(self, line: LineKind) -> bool:
        if self._of is TableOf.PRICES or self._table.cell(line.rows[0], "item"):
            return False
        is_further = line.variant not in self._name(line)
        return is_further and self._unlisted_kind(line) == SUPPLY and not self._proposed(line)

    def _add_size(self, line: LineKind, *, has_others: bool) -> None:
        """An item that the book has under its bare name stays that item."""
        name, known = self._name(line), self._known
        sized = f"{name} {line.variant}"
        is_first = not known.has_item(name)
        for row in line.rows if has_others or is_first or known.has_item(sized) else ():
            row.cells[self._table.places["name"][0]] = sized

    def _kinds(self, rows: Sequence[SheetRow]) -> list[LineKind]:
        table, spare = self._table, SpareColumns(self._table)
        self._offer_packs(rows, spare)
        found: dict[tuple[str, str, str], LineKind] = {}
        for row in rows:
            named = table.cell(row, "name") or table.cell(row, "item")
            text = f"{named} {spare.description(row)} {self._bare_pack(row)}"
            form, word = spare.form_in_pack(row, text), self._word(row, spare)
            text = " ".join(f"{text} {form}".split())
            single = spare.named_unit(row) if spare.is_of_packs(row) else ""
            priced = "" if spare.is_of_packs(row) else spare.priced_unit(row)
            # Two codes are two items, and two packs two sizes, whatever they are called.
            code = str([row.cells[at] for at in table.columns("item", "packs")])
            key = text, f"{word} {priced} {single}", code
            if key not in found:
                own = f"{named} {spare.description(row, with_packs=False)} {form}"
                found[key] = line = self._kind(text, " ".join(own.split()), word, priced)
                line.variant = _PACK.sub("", without_pack(own.removeprefix(named))).strip()
                line.single, line.pack_size = single, spare.pack_size(row)
                line.forms = spare.forms(row)
            found[key].rows.append(row)
        if table.places["name"]:
            is_opening = self._of is TableOf.OPENING
            add_strengths(table, rows, self._known.item_names if is_opening else ())
        table.places[SKIP_COLUMN] = [at for at in table.places[SKIP_COLUMN] if at not in spare.read]
        read = {f"{table.keys[at]}={SKIP_COLUMN}": say("Part of the product") for at in spare.read}
        self._choices.labels = {**self._choices.labels, **read}
        return [*found.values()]

    def _offer_packs(self, rows: Sequence[SheetRow], spare: SpareColumns) -> None:
        """Beside *Tablet* and a pack size, 12 are tablets, unless a person says otherwise."""
        if self._of is TableOf.PRICES or spare.pack_word or not all(map(spare.named_unit, rows)):
            return
        sized = (e for e in rows if spare.pack_size(e) > 1)
        if any(not is_pack_unit(spare.named_unit(each)) for each in sized):
            question = say("what unit are the quantities in?")
            if self._choose("/counts", question, (PACKS, SINGLES), SINGLES) == PACKS:
                spare.pack_word = "box"

    def _bare_pack(self, row: SheetRow) -> str:
        """Take a size such as ``30`` out of the column ``packs``, whose own form is ``box=30``."""
        cell = "" if self._of is TableOf.PRICES else self._table.cell(row, "packs")
        if "=" in cell or not re.search(r"\d", cell):
            return ""
        row.cells[self._table.places["packs"][0]] = ""
        return f"*{cell}" if cell.isdecimal() else cell

    def _kind(self, text: str, own_text: str, word: str, priced: str) -> LineKind:
        """``own_text`` lacks what the columns of pack sizes say; ``priced`` is a price's unit."""
        table, describe = self._table, self._known.finder.describe
        # A unit such as "Box of 10" has the pack's numbers too.
        more = f" {word}" if re.search(r"\d", word) else ""
        whole = describe(text + more)
        own = whole if own_text == text else describe(own_text + more)
        words, described = _label(f"{text} · {word}"), in_own_pack(whole, own, word)
        line = LineKind(rows=[], words=words, word=word, described=described)
        if self._of is TableOf.PRICES:
            line.word = priced if priced and not SINGLE_UNIT.fullmatch(priced) else word
            own = describe(own_text) if more else own
            line.basis = price_basis(
                own, text + more, priced, table.keys[table.places["amount"][0]]
            )
        return line

    def _ask_what_is_priced(self) -> None:
        """Beside a pack of ``10x10`` and no unit, a price may be the box's or the tablet's."""
        if self._undivided or "/prices" in self._choices.chosen:
            question = say(
                "{0} has no unit: what unit are the prices for?", _some_of([*self._undivided])
            )
            self._choices.ask("/prices", question, (PACKS, SINGLES), holds_for="file")

    def _ask_what_is_counted(self, lines: Sequence[LineKind]) -> None:
        """Without a unit, 5 of ``25mg*100片`` may be five bottles or five tablets."""
        bare = [each for each in lines if not each.word]
        packed = next((each for each in bare if names_a_pack(each.described)), None)
        if packed is None or self._of is TableOf.PRICES:
            return
        question = say("{0} has no unit: what unit are the quantities in?", packed.words)
        if self._choices.ask("/counts", question, (PACKS, SINGLES), holds_for="file") == PACKS:
            for each in bare:
                each.word, each.counts_packs = "box", True

    def _ask_about_forms(self, lines: Sequence[LineKind]) -> None:
        """A syrup may be what the list calls a suspension, or be another product beside it."""
        choices = self._choices
        for each in lines:
            each.like = self._other_liquid(each)
        if not (alike := [each for each in lines if each.like]):
            return
        pairs = [f"{self._name(e)} = {e.like.name}" for e in alike if e.like]
        question = say(
            "the list has a different dosage form: are these the same? {0}", _some_of(pairs)
        )
        is_answered = "/unlisted" in choices.chosen and not choices.is_on_page
        answer = self._choose("/forms", question, ("yes", "no"), "no" if is_answered else "")
        for each in alike if answer == "no" else ():
            each.like = None

    def _other_liquid(self, line: LineKind) -> Medicine | None:
        if folded_name(f"product:{line.words}") in self._choices.chosen:
            return None
        like = self._known.finder.other_liquid(line.described)
        return like if like and not self._proposed(line) else None

    def _by_lot(self, line: LineKind) -> list[LineKind]:
        """A count finds old boxes beside new ones, so the last size may not be a lot's."""
        is_open = self._of is TableOf.COUNT and not line.described.counts
        supply = self._supply(line) if is_open else None
        pack = pack_in(f"1 {line.word}", supply) if is_open else None
        row = self._proposed(line) if pack else None
        code = row.code if row else supply and supply.item
        if not (pack and code and self._known.has_had_several(code, pack.one)):
            return [line]
        lots = defaultdict[str, list[SheetRow]](list)
        for each in line.rows:
            lots[self._table.cell(each, "lot")].append(each)
        return [
            replace(
                line,
                rows=rows,
                words=_label(f"{line.words} · {lot}"),
                product=row,
                is_of_one_lot=True,
            )
            for lot, rows in lots.items()
        ]

    def _word(self, row: SheetRow, spare: SpareColumns) -> str:
        """A quantity such as ``3 boxes`` has its own."""
        of_all = spare.pack_word if spare.is_of_packs(row) else ""
        if self._of is TableOf.PRICES:
            return of_all or spare.unit(row)
        quantity = _packs_and_loose(self._table.cell(row, "quantity"))[0]
        own = re.sub(r"\A[\d\s.,]+", "", quantity)
        return own * (own != quantity) or of_all or self._table.cell(row, "unit") or spare.unit(row)

    def _name(self, line: LineKind) -> str:
        return self._table.cell(line.rows[0], "name")

    def _key(self, line: LineKind) -> str:
        """Without a unit, a price is that of the pack, and a stock line may count tablets."""
        is_of_pack = line.counts_packs or (self._of is TableOf.PRICES and not line.word)
        return fingerprint(folded_name(line.words), is_of_pack)

    def _choose(self, key: str, question: str, options: Sequence[str], proposed: str) -> str:
        if self._shown >= SHOWN_MAX and folded_name(key) not in self._choices.chosen:
            return proposed
        return self._choices.ask(key, question, options, proposed, holds_for="file")

    # --- which product --------------------------------------------------------------------------

    def _ask_product(self, line: LineKind) -> None:
        known, key = self._known, f"product:{line.words}"
        proposed = self._proposed(line) or line.like or self._row_of_supply(line)
        said = self._choices.chosen.get(folded_name(key), "")
        rows = [*filter(None, [proposed]), *known.finder.alike(line.described)[:OPTIONS_MAX]]
        names = {row.code: row.name for row in rows}
        if said not in (*LABELS, PACKS, SKIP_COLUMN) and (named := known.named(said)):
            names[said] = named.name
        self._choices.labels |= names  # type: ignore[operator]
        others = (OTHER, NEW, *[SUPPLY] * (self._of is not TableOf.PRICES), SKIP_COLUMN)
        usual = proposed.code if proposed else self._unlisted_kind(line)
        answer = self._choose(
            key, say("which product is {0}?", line.words), (*names, *others), usual
        )
        line.is_left_out = answer == SKIP_COLUMN
        line.is_new = not said and proposed is None and not self._needs_no_yes(line, answer)
        line.product = self._product(line, answer, proposed)
        line.is_supply = answer == SUPPLY and self._of is not TableOf.PRICES
        line.supply = self._supply_in_packs(line) if line.is_supply else None

    def _supply_in_packs(self, line: LineKind) -> StockItem | None:
        """A unit such as "Box of 100" counts boxes, whose size the person confirms."""
        bare = re.sub(r"(?: of| de)? ?\d+\Z", "", line.word)
        if pack_in(f"1 {bare}", None):
            line.word = bare
        return self._supply(line) or self._new_supply(line)

    def _supply(self, line: LineKind) -> StockItem | None:
        if self._of is TableOf.PRICES:
            return None
        return self._known.supply(self._table.cell(line.rows[0], "item"), self._name(line))

    def _new_supply(self, line: LineKind) -> StockItem | None:
        """Syringes that come as ``100支`` in a box are counted singly."""
        row, name, counts = line.rows[0], self._name(line), line.described.counts
        is_said = self._table.cell(row, "item") or self._table.cell(row, "packs")
        if is_said or len(counts) != 1 or self._known.has_item(name):
            return None
        one = as_piece(line.single.casefold()) or (
            "piece" if counts[0][1].isascii() else counts[0][1]
        )
        item = StockItem(formulary.code_with_unit(name, one), name, (read_unit(one),), ())
        return item if pack_in(f"1 {line.word}", item) else None

    def _is_known_supply(self, line: LineKind) -> bool:
        """By an earlier answer, or because the book has it."""
        is_said = self._known.remembered(self._key(line))[0] == SUPPLY
        return self._of is not TableOf.PRICES and (is_said or self._supply(line) is not None)

    def _proposed(self, line: LineKind) -> Medicine | None:
        known, is_stock = self._known, self._of is not TableOf.PRICES
        coded = known.rows.get(self._table.cell(line.rows[0], "item")) if is_stock else None
        found = known.rows.get(known.remembered(self._key(line))[0])
        if found or self._is_known_supply(line):
            return found
        if found := line.product or (coded and known.successor(coded)):
            return found
        return self._described_product(line, is_stock=is_stock)

    def _described_product(self, line: LineKind, *, is_stock: bool) -> Medicine | None:
        """First the product that an earlier load has named with the line's form."""
        known = self._known
        own = known.called(self._new_name(line)) if line.forms else []
        name = own[0].name if own and not own[0].withdrawn else self._name(line)
        found = known.proposed(name, line.described, line.word, is_stock=is_stock)
        is_other_form = line.has_own_form and not own
        return None if found and (is_other_form or self._contradicts(line, found)) else found

    def _new_name(self, line: LineKind) -> str:
        """The name gives the code, so it must say all that tells two products apart."""
        name, describe = self._name(line), self._known.finder.describe
        name = name if has_dimensions(line.described) else without_pack(name)
        # A formula names the herb, and not its cut.
        is_herb = is_weighed(line.described, line.word)
        for form in (each for each in line.forms if not (is_herb and each.endswith("片"))):
            own, said = describe(name), describe(form)
            adds = said.keys or said.kinds - own.kinds or said.form not in ("", own.form)
            if adds and folded_name(form) not in folded_name(name):
                name = f"{name} {form}"
        return name.removesuffix(" 片") if is_herb else name

    def _contradicts(self, line: LineKind, row: Medicine) -> bool:
        """Tablets are not weighed, and a row without a strength cannot stand for two."""
        if is_weighed(line.described, line.word) and row.unit not in (Unit.GRAM, Unit.PIECE):
            return row.source != STOCK_BOOK
        return line.has_other_strengths and not self._known.finder.has_strength(row)

    def _unlisted_kind(self, line: LineKind) -> str:
        """An "injection needle" is no medicine."""
        if self._is_known_supply(line):
            return SUPPLY
        described = line.described
        has_form = described.form and (described.has_strength or self._names_its_form(line))
        is_herb = is_weighed(described, line.word) and not self._name(line).isascii()
        is_one = has_form or is_herb or is_medicine(self._name(line), line.word, self._known.tables)
        return NEW if is_one or self._of is TableOf.PRICES else SUPPLY

    def _names_its_form(self, line: LineKind) -> bool:
        """A pack of ``50片`` is no sign of tablets: test strips are counted so too."""
        name = self._name(line)
        if name.isascii() or all(word != "片" for _, word in line.described.counts):
            return not name.isascii()
        bare = _PACK.sub("", f"{without_pack(name)} {line.variant}")
        return bool(self._known.finder.describe(bare).form)

    def _needs_no_yes(self, line: LineKind, answer: str) -> bool:
        """An opening stock is there to name supplies; so is any line with a code for one."""
        if answer != SUPPLY:
            return False
        name, code = self._name(line).casefold(), self._table.cell(line.rows[0], "item")
        return self._of is TableOf.OPENING or bool(code) or name in self._known.item_names

    def _row_of_supply(self, line: LineKind) -> Medicine | None:
        """A price needs a row of the list. Gloves in stock get one under their own code."""
        name = self._name(line)
        names = (f"{name} {line.variant}", name, without_pack(name))
        return self._known.row_of_supply(names) if self._of is TableOf.PRICES else None

    def _product(self, line: LineKind, answer: str, proposed: Medicine | None) -> Medicine | None:
        known = self._known
        if proposed and answer == proposed.code:
            return proposed
        if answer == NEW:
            return known.new_row(self._new_name(line), line.described, line.word)
        if answer != OTHER:
            return (
                None
                if answer in (SUPPLY, SKIP_COLUMN)
                else known.rows.get(answer) or known.named(answer)
            )
        question = say("what is {0} called on the medicine list?", line.words)
        typed = self._choose(f"name:{line.words}", question, (), "")
        if typed and known.named(typed) is None:
            raise formulary.unlisted(known.rows.values(), typed, known.tables)
        return known.named(typed)

    def _ask_unlisted(self, lines: Sequence[LineKind]) -> None:
        if not lines:
            return
        question = say(
            "{0} is not on any list (lines like this: {1}). Add them as new products?",
            self._name(lines[0]),
            len(lines),
        )
        texts = ((self._name(e), e.words) for e in lines)
        if shipped := next((e for e in texts if any(map(self._known.is_in_starter_set, e))), None):
            question = say(
                "{0} is in the starter set, so load that first: `p2pmed medicines adopt`. Or add "
                "the lines that are not on any list ({1}) as new products?",
                shipped[0],
                len(lines),
            )
        answer = self._choices.ask("/unlisted", question, ("yes", "no"), holds_for="file")
        for each in lines if answer == "no" else ():
            # A price list's line is then refused, and can be typed anew.
            each.product, each.is_left_out = None, self._of is not TableOf.PRICES
            self._forget_size(each)

    # --- how many in one ------------------------------------------------------------------------

    def _ask_size(self, line: LineKind) -> None:
        if not _has_pack(line):
            return
        written = {self._table.cell(e, "per_units") for e in line.rows if self._is_written(line)}
        is_typed = folded_name(f"pack:{line.words}") in self._choices.chosen
        if written and not is_typed and not (len(written) == 1 and _SIZE.fullmatch(min(written))):
            line.size = 1  # each row keeps its own number
            return
        question = say("how many tablets or other units are in one pack of {0}?", line.words)
        size = self._proposed_size(line, min(written, default=""))
        answer = self._choose(f"pack:{line.words}", question, (), str(size or ""))
        line.size = (whole_number(answer, "pack") or 0) if answer else 0
        if answer and not 0 < line.size <= PACK_MAX:
            raise Invalid(say("{0}: not a whole number", line.words), code="not-a-number")
        self._write_size(line)

    def _write_size(self, line: LineKind) -> None:
        for row in line.rows if line.size and self._is_written(line) else ():
            row.cells[self._table.places["per_units"][0]] = str(line.size)

    def _proposed_size(self, line: LineKind, written: str) -> int:
        """A *Pack size* of 1 that is ``written`` beside a syrup is a bottle, and no millilitre."""
        if line.product is None:
            return self._size_of_supply(line)
        if not _SIZE.fullmatch(written):
            return self._size(line, line.product)
        head = self._table.keys[self._table.places["per_units"][0]]
        if line.product.unit is not Unit.ML or not is_pack_size(head):
            return int(written)
        unit = "ml" if int(written) > 1 and not names_a_pack(line.described) else ""
        return in_liquid_pack(line.described, int(written), unit)

    def _size(self, line: LineKind, row: Medicine) -> int:
        """By an earlier answer, the line, or this place's pack; never by another place's."""
        known, word = self._known, line.word
        earlier, size = known.remembered(self._key(line))
        if (
            earlier == row.code
            and size
            and not (line.is_of_one_lot and self._size_of_pack(line, row))
        ):
            return size
        if self._is_single(line, row):
            return 1
        if (measure := measure_in(word)) and (measure[1] is row.unit or word.isalpha()):
            return measure[0] if measure[1] is row.unit else 0
        return self._size_of_pack(line, row)

    def _size_of_pack(self, line: LineKind, row: Medicine) -> int:
        word = line.word
        unit = re.sub(r"\A[\d\s]+\S*\Z|(?: of| de)? ?\d.*", "", word) or "pack" * bool(word)
        said = self._in_packs_cell(line) or _units_in_pack(line, unit, row)
        own = {each.one: each.size for each in self._packs(line, row.code)}
        pack = pack_in(f"1 {unit}", None)
        size = said or own.get(pack.one if pack else unit, 0) or int(not word)
        return self._priced(line, size) if self._of is TableOf.PRICES else size

    def _priced(self, line: LineKind, size: int) -> int:
        """For how many units a price is, if the line's pack has ``size``."""
        if not size and line.basis is not PriceBasis.UNIT:
            return 0
        is_divided = self._choices.chosen.get("/prices") == PACKS
        if line.basis is PriceBasis.UNSURE and size > 1 and not self._has_its_size(line):
            self._undivided[line.words] = None
        if line.basis is PriceBasis.UNIT:
            return 1
        return size if line.basis is PriceBasis.PACK or is_divided else 1

    def _has_its_size(self, line: LineKind) -> bool:
        """Whether an answer or the column ``per_units`` says for how many a price is."""
        is_typed = folded_name(f"pack:{line.words}") in self._choices.chosen
        return is_typed or self._is_written(line)

    def _is_written(self, line: LineKind) -> bool:
        """Whether the column ``per_units`` says for how many each of a line's prices is."""
        is_priced = self._of is TableOf.PRICES
        return is_priced and all(self._table.cell(each, "per_units") for each in line.rows)

    def _size_of_supply(self, line: LineKind) -> int:
        """The same for gloves or vaccines that a line counts in boxes or vials."""
        assert line.supply is not None
        earlier, size = self._known.remembered(self._key(line))
        own = self._packs(line, line.supply.item)
        pack = pack_in(f"1 {line.word}", replace(line.supply, units=(line.supply.units[0], *own)))
        counts = [count for count, _ in line.described.counts]
        said = self._in_packs_cell(line) or (counts[0] if len(counts) == 1 else 0)
        return size * (earlier == SUPPLY) or said or (pack.size if pack in own and pack else 0)

    def _is_single(self, line: LineKind, row: Medicine) -> bool:
        """Whether a line counts what the book counts, whatever it says of a pack."""
        item = self._known.items.get(row.code)
        if self._of is TableOf.PRICES:
            is_boxed = item and row.unit is Unit.PIECE and is_pack_unit(item.units[0].one)
            return bool(is_boxed) and line.basis is PriceBasis.PACK
        is_own = row.code in self._known.used_here or row.source == STOCK_BOOK
        own_words = (item.units[0].one, item.units[0].many) if item and is_own else ()
        return not line.word or line.word in own_words

    def _in_packs_cell(self, line: LineKind) -> int:
        """The template's ``box=100``."""
        cell = "" if self._of is TableOf.PRICES else self._table.cell(line.rows[0], "packs")
        word = line.word.casefold()
        sizes = re.findall(r"([^=,;/\s]+)[^=,;]*=\s*(\d{1,6})", cell.casefold())
        return next((int(size) for name, size in sizes if word.startswith(name)), 0)

    def _ask_sizeless(self, lines: Sequence[LineKind]) -> None:
        """Whoever types no size can leave these lines out."""
        why = say("the pack size is not known")
        faults = [(row, why) for each in lines for row in each.rows]
        if self._table.ask_about("/pack", faults):
            for each in lines:
                self._forget_size(each)

    def _forget_size(self, line: LineKind) -> None:
        key = folded_name(f"pack:{line.words}")
        if key in self._choices.made and not self._choices.made[key].answer:
            del self._choices.made[key]

    # --- what is kept ---------------------------------------------------------------------------

    def _note(self, lines: Sequence[LineKind]) -> None:
        """Hand the new rows to the operation, and what a person has said."""
        known, found = self._known, Decided({}, {}, [], set())
        self._choices.decided = found
        for line, row in _with_products(lines):
            if known.rows.get(row.code) != row:
                found.new_rows.setdefault(row.code, row)
            found.namesakes.setdefault(row.code, []).extend(self._namesakes(line, row))
        found.supplies.update(each.supply.item for each in lines if each.supply and each.size)
        for line in filter(self._was_corrected, lines):
            size = self._said_size(line)
            said = line.product.code if line.product else SUPPLY, size
            if known.remembered(self._key(line)) != said:
                found.answers.append(line_answer(self._key(line), *said))

    def _said_size(self, line: LineKind) -> int:
        """The size to remember; 0 if it holds only for this file."""
        return 0 if self._is_written(line) else line.size

    def _was_corrected(self, line: LineKind) -> bool:
        keys = (folded_name(f"{each}:{line.words}") for each in ("product", "pack"))
        return bool(line.like) or any(each in self._choices.chosen for each in keys)

    def _namesakes(self, line: LineKind, row: Medicine) -> list[Medicine]:
        rows = self._known.called(self._name(line))
        return [e for e in rows if e.source == STOCK_BOOK and e.unit is row.unit and e != row]


def _packs_and_loose(quantity: str) -> tuple[str, str]:
    """As ``packs_and_singles``, and for two columns that were added up as ``2 + 60``."""
    found = re.fullmatch(r"(\d+(?: ?[^\W\d]+)?) \+ (\d+(?: ?[^\W\d]+)?)", quantity)
    return (found[1], found[2]) if found else packs_and_singles(quantity)


def as_piece(unit: str) -> str:
    """The stock book would count "eaches"."""
    return "piece" if unit.casefold() in ("each", "ea") else unit


def _units_in_pack(line: LineKind, word: str, row: Medicine) -> int:
    """As ``units_in_one``. A bare pack size beside a liquid may be bottles or millilitres."""
    counts, is_measured = line.described.counts, is_word_for(line.single.casefold(), DoseUnit.ML)
    if row.unit is not Unit.ML:
        return 0 if is_measured else units_in_one(line.described, word, row)
    if [count for count, _ in counts] != [line.pack_size] or is_word_of(word, row.unit):
        return units_in_one(line.described, word, row)
    is_one_bottle = word and not is_outer_pack(word) and not is_measured
    size = 1 if is_one_bottle else line.pack_size
    return in_liquid_pack(line.described, size, line.single.casefold())


def _has_pack(line: LineKind) -> bool:
    """Whether a line needs a size: every medicine's does, and a supply's that counts packs."""
    return bool(line.product or (line.supply and pack_in(f"1 {line.word}", line.supply)))


def _is_settled(line: LineKind) -> bool:
    return not line.is_left_out and bool(line.size if _has_pack(line) else line.is_supply)


def _with_products(lines: Sequence[LineKind]) -> Iterator[tuple[LineKind, Medicine]]:
    return ((each, each.product) for each in lines if each.product)


def _some_of(lines: Sequence[str]) -> str:
    """Name the first lines that one answer decides, and count the others."""
    more = len(lines) - OPTIONS_MAX
    return "; ".join(lines[:OPTIONS_MAX]) + (f" (+{more})" if more > 0 else "")


def _label(text: str) -> str:
    """A choice's key is cut, so a long one ends in a mark of the rest."""
    text = text.removesuffix(" · ")
    is_long = len(text) > WORDS_CHARS_MAX
    return f"{text[:WORDS_CHARS_MAX]}…{fingerprint(text)[:6]}" if is_long else text
