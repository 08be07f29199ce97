"""Asks about what other programs' stock lists lack or have too much of. Pure.

They often have no unit, longer names than the stock book takes, and several lines for one lot.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from functools import cache
from itertools import chain
from typing import TYPE_CHECKING, Final

from p2pmed.functions.importing.mapping import Mapped, Row
from p2pmed.functions.importing.spellings import respell
from p2pmed.kinds.fields import SET_82
from p2pmed.medical.supply.medicines.spare_columns import add_strengths, unpack_boxes
from p2pmed.sentences import say
from p2pmed.wire.hashing import digest
from p2pmed.wire.keyboards import plainly

if TYPE_CHECKING:
    from p2pmed.medical.supply.stockbook.rules import StockItem

NAME_CHARS_MAX: Final = 40
"""Of an item's name in the ledger."""
CODE_CHARS_MAX: Final = 64
TAIL_CHARS_MAX: Final = 28
"""How much of its end a shortened name keeps, to differ from another."""
_STRENGTH: Final = re.compile(r"\d[\d.,]* ?[^\W\d]*%?(?: ?[/+] ?[\d.,]* ?[^\W\d]*%?)*")
"""The first number of a name, with its unit: ``250 mg/5 ml``."""
_CONTAINER: Final = re.compile(
    r"(?<![a-z])(box|bottle|vial|ampoule|tube|strip|sachet|bag|roll|tin|jar)\b", re.IGNORECASE
)


def code_for(name: str) -> str:
    """The code of an item that a list only names: its words, and a hash where they lose some."""
    plain = name.casefold()
    words = "-".join(re.findall("[a-z0-9]+", plain))
    if words == plain.replace(" ", "-") and len(words) <= CODE_CHARS_MAX:
        return words
    return f"{words[:40]}-{digest('stock', plain.encode()).hex()[:6]}".lstrip("-")


def prepare(table: Mapped, booked: Collection[StockItem] = ()) -> None:
    """Ask about a stock list's names, units and lots, and rewrite its lines by the answers.

    ``booked`` are the items that the stock book has already.
    """
    if table.places["name"] and not table.places["unit"]:
        table.ask_for_all("unit")
    if table.places["name"]:
        unpack_boxes(table)
        uncoded = [each for each in table.rows if not table.cell(each, "item")]
        add_strengths(table, uncoded, {each.name.casefold() for each in booked})
        _fit_names(table, booked)
    respell(table, "unit", "sizes", _without_size)
    respell(table, "lot", "spaces", lambda lot: "".join(lot.split()))
    respell(table, "lot", "signs", _without_signs)
    _add_up(table)


def _without_signs(lot: str) -> str:
    """Leave out what no barcode can hold, such as ``#``, if the lot has a digit beside it."""
    plain = "".join(plainly(lot).split())
    kept = "".join(each for each in plain if re.match(SET_82, each))
    return kept if kept != plain and any(map(str.isdecimal, kept)) else lot


def _without_size(unit: str) -> str:
    """``Box of 10`` is counted as a box, and ``10 tablets`` as a pack: never as tablets."""
    if "=" in unit or not re.search(r"\d", unit):
        return unit
    return found[1].lower() if (found := _CONTAINER.search(unit)) else "pack"


def _fit_names(table: Mapped, booked: Collection[StockItem]) -> None:
    """Give each item a name of its own that the book takes."""
    at, codes = table.places["name"][0], defaultdict[str, dict[str, None]](dict)
    key, ask = table.keys[at], table.choices.ask
    for row in table.rows:
        row.cells[at] = " ".join(row.cells[at].split())
        codes[row.cells[at].casefold()][table.cell(row, "item").casefold()] = None
    names = table.distinct(at)
    shared = [each for each in names if each and len(codes[each.casefold()]) > 1]
    if shared:
        asked = say("several items are called {0}: add each one's code to its name?", shared[0])
        shared *= ask(f"{key}/shared", asked, ("yes", "no")) == "yes"
    long = [each for each in names if len(each) > NAME_CHARS_MAX]
    if long:
        asked = say(
            "{0} has more than {1} characters: shorten such names?", long[0], NAME_CHARS_MAX
        )
        long *= ask(f"{key}/long", asked, ("yes", "no")) == "yes"
    if shared or long:
        _rename(table, booked, coded=set(shared), cut=set(long))


def _rename(
    table: Mapped, booked: Collection[StockItem], *, coded: set[str], cut: set[str]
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
            for e in _short_names(name, given, with_code=name in coded)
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


def shortened(name: str, others: Iterable[str] = ()) -> str:
    """Shorten an item's name to the stock book's limit, keeping the strength.

    ``…`` shows where the name was cut. It differs from how the names in ``others`` are shortened.
    """
    if len(name) <= NAME_CHARS_MAX:
        return name
    taken = {shortened(each).casefold() for each in others if each != name}
    return next((e for e in _short_names(name) if e.casefold() not in taken), name)


def _short_names(name: str, code: str = "", *, with_code: bool = False) -> Iterator[str]:
    """Yield ways to shorten a name, the best first. None keeps half of a number."""
    mark = f" ({code[:20] or code_for(name)[-6:]})"
    words = name.split()
    strength = found[0] if (found := _STRENGTH.search(name)) else ""
    kept = strength if found and found.end() >= NAME_CHARS_MAX else ""
    kept = kept or (words[-1] if words[-1][:1].isdecimal() else "")  # a size, such as 2-0
    long_tail = name[-TAIL_CHARS_MAX - 1 :].partition(" ")[2]
    tails = (" ".join(words[-tail:]) for tail in (1, 2))
    ends = (kept, long_tail if kept and kept in long_tail else "", "", *tails, mark)
    for end in ends[-1:] if with_code else ends:
        room = NAME_CHARS_MAX - len(end)
        start = name[:room] if len(name) <= room else name[: max(room - 1, 0)]
        if start != name:
            start = re.sub(r"[\d.,/ ]*$", "", start) + "…"
        if len(start + end) <= NAME_CHARS_MAX:
            yield start + end


def _add_up(table: Mapped) -> None:
    """Lines that differ only in their quantity are one lot on several shelves."""
    at, same = table.places["quantity"][0], defaultdict[tuple[str, ...], list[Row]](list)
    others = [name for name in table.fields.fields if name not in ("quantity", "name")]
    for row in (each for each in table.rows if re.fullmatch(r"\d{1,9}", each.cells[at])):
        cells = (table.cell(row, each) for each in others)
        same[(table.cell(row, "name").casefold(), *cells)].append(row)
    if not (repeated := [rows for rows in same.values() if len(rows) > 1]):
        return
    numbers = (row.number for row in repeated[0][:2])
    asked = say("lines {0} and {1} have the same item and lot: add such lines up?", *numbers)
    if table.choices.ask("/repeats", asked, ("yes", "no"), holds_for="file") == "yes":
        for rows in repeated:
            rows[0].cells[at] = str(sum(int(row.cells[at]) for row in rows))
        added = {row.number for rows in repeated for row in rows[1:]}
        table.drop(lambda row: row.number in added, say("added to an earlier line"))
