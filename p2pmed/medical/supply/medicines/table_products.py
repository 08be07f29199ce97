"""The step that every table of stock or prices passes: this product, so many in one.

For each kind of line it proposes a product and a pack size, as the choices ``product:WORDS`` and
``pack:WORDS``. Loading the table confirms them all. A product that is on no list is made only after
a yes to ``/unlisted``, or the answer ``new``. The table is then rewritten to codes and base units,
so that no operation reads a medicine's words.

Programs that were written before this step load an opening stock without answering. There a line
without a product or a size stays as it is, and names an item of its own. Pure.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from enum import Enum, auto
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.functions.importing.choices import fingerprint
from p2pmed.functions.importing.fields import SKIP, folded
from p2pmed.functions.importing.mapping import Mapped, Row
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.medical.supply.medicines import listing
from p2pmed.medical.supply.medicines.descriptions import Described
from p2pmed.medical.supply.medicines.known_products import ANSWERS, KnownProducts
from p2pmed.medical.supply.medicines.matching import units_in_one
from p2pmed.medical.supply.medicines.old_items import STOCK_BOOK, is_medicine
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.spare_columns import SpareColumns, add_strengths, without_pack
from p2pmed.medical.supply.stockbook.quantities import pack_in
from p2pmed.request import current
from p2pmed.sentences import say
from p2pmed.values import Mutable, Value

NEW: Final = "new"
SUPPLY: Final = "supply"
OTHER: Final = "other"
LABELS: Final = {
    NEW: say("A new medicine"),
    SUPPLY: say("A supply, and no medicine"),
    OTHER: say("Another medicine of the list"),
}
SHOWN_MAX: Final = 2_000
"""Further kinds of lines get their proposal unseen, since a form has at most 10,000 fields."""
OPTIONS_MAX: Final = 8
WORDS_CHARS_MAX: Final = 120
PACK_MAX: Final = 100_000
_RELEASED: Final = re.compile(
    r"/(?:unpack|divide|packs|round|unlisted|in-name|long|shared|sizes)\Z"
)
"""Answers of programs for which the step may leave no question."""


class TableOf(Enum):
    """What a table's lines are."""

    OPENING = auto()
    STOCK = auto()
    """A delivery or a count."""
    PRICES = auto()


class Decided(Value):
    """What the step hands to the operation, beside the rewritten lines."""

    new_rows: dict[str, Medicine]
    namesakes: dict[str, list[Medicine]]
    """By product, the stock items of earlier versions that its lines name exactly."""


class LineKind(Mutable, kw_only=True):
    """The lines of a table that have the same words, and what they mean."""

    rows: list[Row]
    words: str
    word: str
    """What they count, such as ``box``; empty if they do not say."""
    described: Described
    product: Medicine | None = None
    size: int = 0
    is_new: bool = False
    """It is on no list, and nobody has said of this line what it is."""
    is_left_out: bool = False


def decided() -> Decided:
    """What the step has decided for the running load; nothing if the call is a direct one."""
    run = current().load
    found = run.choices.decided if run else None
    return found if isinstance(found, Decided) else Decided({}, {})


def accept_released(table: Mapped) -> None:
    """Take the answers to questions that earlier versions asked, so that they are no slips."""
    choices = table.choices
    for key in (e for e in choices.chosen if _RELEASED.search(e) and e not in choices.made):
        asked = say("an answer for an earlier version")
        choices.ask(key, asked, (choices.chosen[key],), holds_for="file")


def is_answered(table: Mapped, ending: str, answer: str) -> bool:
    """Whether a question about any column, such as ``/divide``, was answered so."""
    return any(key.endswith(ending) and e == answer for key, e in table.choices.chosen.items())


class ProductStep:
    """Asks about one table's lines."""

    def __init__(self, table: Mapped, known: KnownProducts, of: TableOf) -> None:
        self._table, self._choices, self._known, self._of = table, table.choices, known, of
        is_seen = self._choices.is_preview or self._choices.is_on_page
        self._is_lenient = of is TableOf.OPENING and not is_seen
        self._shown = 0

    def run(self, rows: Sequence[Row]) -> list[LineKind]:
        """Ask, and return the lines that have a product and a size."""
        table, choices = self._table, self._choices
        choices.labels = {**choices.labels, **LABELS}
        kinds = self._kinds(rows)
        for each in kinds:
            self._ask_product(each)
            self._ask_size(each)
            self._shown += 1
        self._ask_unlisted([each for each in kinds if each.is_new])
        self._ask_sizeless([each for each in kinds if each.product and not each.size])
        gone = {row.number for each in kinds if each.is_left_out for row in each.rows}
        table.drop(lambda row: row.number in gone, say("you have left it out"))
        found = [each for each in kinds if each.product and each.size]
        self._note(found)
        return found

    def _kinds(self, rows: Sequence[Row]) -> list[LineKind]:
        table, spare = self._table, SpareColumns(self._table)
        found: dict[tuple[str, str], LineKind] = {}
        for row in rows:
            named = table.cell(row, "name") or table.cell(row, "item")
            text, word = (
                " ".join(f"{named} {spare.description(row)}".split()),
                self._word(row, spare),
            )
            if (text, word) not in found:
                # A unit such as "Box of 10" has the pack's numbers too.
                said = f"{text} {word}" if re.search(r"\d", word) else text
                words, described = _label(f"{text} · {word}"), self._known.finder.describe(said)
                found[text, word] = LineKind(rows=[], words=words, word=word, described=described)
            found[text, word].rows.append(row)
        if table.places["name"]:
            is_opening = self._of is TableOf.OPENING
            add_strengths(table, rows, self._known.item_names if is_opening else ())
        table.places[SKIP] = [at for at in table.places[SKIP] if at not in spare.read]
        return [*found.values()]

    def _word(self, row: Row, spare: SpareColumns) -> str:
        """A quantity such as ``3 boxes`` has its own."""
        if self._of is TableOf.PRICES:
            return spare.unit(row)
        own = re.sub(r"\A[\d\s.,]+", "", quantity := self._table.cell(row, "quantity"))
        return own * (own != quantity) or self._table.cell(row, "unit") or spare.unit(row)

    def _name(self, line: LineKind) -> str:
        return self._table.cell(line.rows[0], "name")

    def _key(self, line: LineKind) -> bytes:
        """Without a unit, a stock line counts tablets, and a price is that of the pack."""
        return fingerprint(
            folded(line.words), self._of is TableOf.PRICES and not line.word
        ).encode()

    def _ask(self, key: str, question: str, options: Sequence[str], proposed: str) -> str:
        if self._shown >= SHOWN_MAX and folded(key) not in self._choices.chosen:
            return proposed
        return self._choices.ask(key, question, options, proposed, holds_for="file")

    # --- which product --------------------------------------------------------------------------

    def _ask_product(self, line: LineKind) -> None:
        known, key = self._known, f"product:{line.words}"
        proposed, said = self._proposed(line), self._choices.chosen.get(folded(key), "")
        rows = [*filter(None, [proposed]), *known.finder.alike(line.described)[:OPTIONS_MAX]]
        names = {row.code: row.name for row in rows}
        if said not in (*LABELS, SKIP) and (named := known.named(said)):
            names[said] = named.name
        self._choices.labels |= names  # type: ignore[operator]
        others = (OTHER, NEW, *[SUPPLY] * (self._of is not TableOf.PRICES), SKIP)
        usual = proposed.code if proposed else self._unlisted_kind(line)
        answer = self._ask(key, say("which product is {0}?", line.words), (*names, *others), usual)
        line.is_left_out = answer == SKIP
        line.is_new = not said and proposed is None and not self._needs_no_yes(line, answer)
        line.product = self._product(line, answer)

    def _proposed(self, line: LineKind) -> Medicine | None:
        known, is_stock = self._known, self._of is not TableOf.PRICES
        coded = known.rows.get(self._table.cell(line.rows[0], "item")) if is_stock else None
        name = self._name(line)
        found = known.remembered(self._key(line))[0] or (coded and known.successor(coded))
        return found or known.proposed(name, line.described, line.word, is_stock=is_stock)

    def _unlisted_kind(self, line: LineKind) -> str:
        """An "injection needle" is no medicine."""
        described = line.described
        has_form = described.form and (described.has_strength or not self._name(line).isascii())
        is_one = has_form or is_medicine(self._name(line), line.word, self._known.tables)
        return NEW if is_one or self._of is TableOf.PRICES else SUPPLY

    def _needs_no_yes(self, line: LineKind, answer: str) -> bool:
        """An opening stock is there to name supplies; so is any line with a code for one."""
        if answer != SUPPLY:
            return False
        name, code = self._name(line).casefold(), self._table.cell(line.rows[0], "item")
        return self._of is TableOf.OPENING or bool(code) or name in self._known.item_names

    def _product(self, line: LineKind, answer: str) -> Medicine | None:
        known = self._known
        if answer == NEW:
            return known.new_row(without_pack(self._name(line)), line.described, line.word)
        if answer != OTHER:
            return (
                None if answer in (SUPPLY, SKIP) else known.rows.get(answer) or known.named(answer)
            )
        asked = say("what does the list call {0}?", line.words)
        typed = self._ask(f"name:{line.words}", asked, (), "")
        if typed and known.named(typed) is None:
            raise listing.unlisted(known.rows.values(), typed, known.tables)
        return known.named(typed)

    def _ask_unlisted(self, lines: Sequence[LineKind]) -> None:
        if not lines or (self._is_lenient and "/unlisted" not in self._choices.chosen):
            for each in lines:  # as before: an item of its own, unless its boxes are opened
                each.product = each.product if each.size > 1 else None
                self._forget_size(each)
            return
        asked = say(
            "{0} is on no list (such lines: {1}). Add them as new products?",
            self._name(lines[0]),
            len(lines),
        )
        answer = self._choices.ask("/unlisted", asked, ("yes", "no"), holds_for="file")
        for each in lines if answer == "no" else ():
            # A price list's line is then refused, and can be typed anew.
            each.product, each.is_left_out = None, self._of is not TableOf.PRICES
            self._forget_size(each)

    # --- how many in one ------------------------------------------------------------------------

    def _ask_size(self, line: LineKind) -> None:
        if line.product is None:
            return
        asked, size = say("how many are in one of {0}?", line.words), self._size(line, line.product)
        answer = self._ask(f"pack:{line.words}", asked, (), str(size or ""))
        line.size = (whole_number(answer, "pack") or 0) if answer else 0
        if answer and not 0 < line.size <= PACK_MAX:
            raise Invalid(say("{0}: not a whole number", line.words), code="not-a-number")

    def _size(self, line: LineKind, row: Medicine) -> int:
        """By an earlier answer, the line, or this place's pack; never by another place's."""
        known, word = self._known, line.word
        earlier, size = known.remembered(self._key(line))
        if earlier == row:
            return size
        if self._is_single(line, row):
            return 1
        unit = re.sub(r"\A[\d\s]+\S*\Z|(?: of| de)? ?\d.*", "", word) or "pack" * bool(word)
        said = self._in_packs_cell(line) or units_in_one(line.described, unit, row)
        own = {each.one: each.size for each in known.packs.get(row.code, ())}
        pack = pack_in(f"1 {unit}", None)
        return said or own.get(pack.one if pack else unit, 0) or int(not word)

    def _is_single(self, line: LineKind, row: Medicine) -> bool:
        """Whether a line counts what the book counts, whatever it says of a pack."""
        item, table = self._known.items.get(row.code), self._table
        if self._of is TableOf.PRICES:
            return is_answered(table, "/divide", "no") or is_answered(table, "/packs", "keep")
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
        table = self._table
        is_kept = self._is_lenient or is_answered(table, "/unpack", "no")
        is_skipped = is_answered(table, "/packs", SKIP)
        why = say("nobody has said how many are in one")
        faults = [(row, why) for each in lines for row in each.rows]
        if is_kept or is_skipped or table.ask_about("/pack", faults):
            for each in lines:
                each.is_left_out = is_skipped
                self._forget_size(each)

    def _forget_size(self, line: LineKind) -> None:
        key = folded(f"pack:{line.words}")
        if key in self._choices.made and not self._choices.made[key].answer:
            del self._choices.made[key]

    # --- what is kept ---------------------------------------------------------------------------

    def _note(self, lines: Sequence[LineKind]) -> None:
        """Hand the new rows to the operation, and remember what a person has said."""
        known, chosen = self._known, self._choices.chosen
        found = self._choices.decided = Decided({}, {})
        for line, row in _with_products(lines):
            if known.rows.get(row.code) != row:
                found.new_rows.setdefault(row.code, row)
            found.namesakes.setdefault(row.code, []).extend(self._namesakes(line, row))
            if any(folded(f"{each}:{line.words}") in chosen for each in ("product", "pack")):
                answer = f"{row.code} {line.size}".encode()
                self._choices.remembered.append(ANSWERS.row(self._key(line), answer))

    def _namesakes(self, line: LineKind, row: Medicine) -> list[Medicine]:
        rows = self._known.called(self._name(line))
        return [e for e in rows if e.source == STOCK_BOOK and e.unit is row.unit and e != row]


def _with_products(lines: Sequence[LineKind]) -> Iterator[tuple[LineKind, Medicine]]:
    return ((each, each.product) for each in lines if each.product)


def _label(words: str) -> str:
    """A choice's key is cut, so a long one ends in a mark of the rest."""
    words = words.removesuffix(" · ")
    is_long = len(words) > WORDS_CHARS_MAX
    return f"{words[:WORDS_CHARS_MAX]}…{fingerprint(words)[:6]}" if is_long else words
