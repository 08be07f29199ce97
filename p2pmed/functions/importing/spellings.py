"""Asks once for a column about cells that other programs write in their own way. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from typing import Final

from p2pmed.functions.importing.column_mapping import MappedSheet
from p2pmed.functions.typed_numbers import decimal_mark, decimal_meanings
from p2pmed.sentences import say

MARKS: Final = {"point": ".", "comma": ","}


def offer(table: MappedSheet, at: int, name: str, cells: Mapping[str, str], question: str) -> None:
    """Rewrite these cells of a column if ``COLUMN/name`` is answered with yes."""
    key = f"{table.keys[at]}/{name}"
    proposed = "no" if "/unread" in table.choices.chosen else ""  # it settles such lines too
    if table.choices.ask(key, question, ("yes", "no"), proposed, holds_for="file") == "yes":
        table.rewrite(at, cells)


def respell(table: MappedSheet, field: str, name: str, encoded: Callable[[str], str]) -> None:
    """Offer to write each cell of a field as ``encoded`` does."""
    for at in table.columns(field):
        if cells := {e: new for e in table.distinct(at) if (new := encoded(e)) != e}:
            old, new = next(iter(cells.items()))
            question = say("read {0} as {1}, and the like?", repr(old), repr(new))
            offer(table, at, name, cells, question)


def read_blanks(table: MappedSheet, fields: Iterable[str]) -> None:
    """Offer to empty the cells of date columns that have no day: ``N/A``, ``-``, ``0000-00-00``."""
    for at in table.columns(*fields):
        if cells := [each for each in table.distinct(at) if re.fullmatch(r"[\D0]+", each)]:
            question = say("does {0} mean that there is no date?", ", ".join(map(repr, cells[:5])))
            offer(table, at, "none", dict.fromkeys(cells, ""), question)


def read_thousands(table: MappedSheet, fields: Iterable[str]) -> None:
    """Decide for a column of counts whether ``1,200`` has thousands or decimals."""
    for at in table.columns(*fields):
        numbers = {each: re.split(r"(?<=\d) *(?=[^\W\d])", each)[0] for each in table.distinct(at)}
        unclear = {e: number for e, number in numbers.items() if len(decimal_meanings(number)) > 1}
        if not unclear:
            continue
        shown = decimal_mark(numbers.values())
        proposed = next((name for name, mark in MARKS.items() if mark == shown), "")
        question = say("how are numbers such as {0} written?", next(iter(unclear)))
        key = f"{table.keys[at]}/decimals"
        if answer := table.choices.ask(key, question, MARKS, proposed, holds_for="file"):
            plain = {e: decimal_meanings(e, MARKS[answer])[0].normalize() for e in unclear.values()}
            table.rewrite(at, {e: e.replace(n, f"{plain[n]:f}", 1) for e, n in unclear.items()})
