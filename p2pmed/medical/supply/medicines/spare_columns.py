"""Asks about a spreadsheet's unread columns that change what a medicine's line means. Pure.

A column that a person has already chosen to skip raises no question.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from typing import Final

from p2pmed.functions.importing.fields import SKIP, folded
from p2pmed.functions.importing.mapping import Mapped, Row
from p2pmed.medical.supply.medicines.quantities import MASSES, SWALLOWED, in_symbols, unit_in
from p2pmed.medical.supply.stockbook.quantities import is_pack_unit
from p2pmed.sentences import say

_STRENGTH: Final = re.compile(rf"\d ?(?:{MASSES}|iu)\b", re.IGNORECASE)


def _has_strength(text: str) -> bool:
    return bool(_STRENGTH.search(in_symbols(text)))


def _is_skipped_by_choice(table: Mapped, at: int) -> bool:
    key = table.keys[at]
    return folded(key) in table.choices.chosen or bool(table.choices.known(key))


def add_strengths(table: Mapped, rows: Sequence[Row], taken: Collection[str] = ()) -> None:
    """Offer to append an unread column of strengths to the names in ``rows`` that have none.

    It needs an answer if one name has several strengths, or is ``taken`` (in small letters).
    """
    name_at = table.places["name"][0]
    for at in list(table.places[SKIP]):
        strengths = set(filter(_has_strength, table.distinct(at)))
        bare = [e for e in rows if e.cells[at] in strengths and not _has_strength(e.cells[name_at])]
        if not bare:
            continue
        names = {e.cells[name_at].casefold() for e in bare}
        pairs = {(e.cells[name_at] + e.cells[at].replace(" ", "")).casefold() for e in bare}
        would_merge = len(pairs) > len(names) or not names.isdisjoint(taken)
        proposed = "" if would_merge and not _is_skipped_by_choice(table, at) else "no"
        key = table.keys[at]
        asked = say("the column {0} has strengths: add them to the names?", key)
        if table.choices.ask(f"{key}/in-name", asked, ("yes", "no"), proposed) == "yes":
            table.places[SKIP].remove(at)
            for row in bare:
                row.cells[name_at] += f" {row.cells[at]}"


def ask_about_pack_prices(table: Mapped, rows: Sequence[Row]) -> None:
    """Ask before a price is taken for one tablet's, if an unread column names a box beside it."""
    for at in table.places[SKIP]:
        packs = set(filter(is_pack_unit, table.distinct(at)))
        packed = (each for each in rows if each.cells[at] in packs)
        doubted = [each for each in packed if unit_in(table.cell(each, "name")) in SWALLOWED]
        if not doubted:
            continue
        why = say("a price by name is that of one tablet, but the line names a pack")
        asked = say("line {0}: {1} (such lines: {2})", doubted[0].number, why, len(doubted))
        key, proposed = f"{table.keys[at]}/packs", "keep" * _is_skipped_by_choice(table, at)
        if table.choices.ask(key, asked, (SKIP, "keep"), proposed, holds_for="file") == SKIP:
            _leave_out(table, {each.number for each in doubted}, why)


def _leave_out(table: Mapped, numbers: Collection[int], why: str) -> None:
    table.drop(lambda row: row.number in numbers, why)
