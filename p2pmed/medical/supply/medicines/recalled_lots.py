"""Decide whether a lot is recalled, by its substances and its number.

Each place may call a product otherwise, so a recall's code only says which substances are meant.
The number alone is never enough: many makers number their lots by the date.
"""

from __future__ import annotations

from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.names import named_in
from p2pmed.medical.supply.medicines.rulebook.in_force import known_substances
from p2pmed.medical.supply.medicines.rules import recalled_as, written_row
from p2pmed.medical.supply.stockbook.queries import item_of


def substances_of(state: Readable, place: str, code: str) -> frozenset[str]:
    """The substances of a listed medicine or a stock item; empty if they are not known."""
    row = written_row(state, place, code) or starter.medicines_by_code().get(code)
    if row and row.ingredients:
        return frozenset(row.ingredients)
    # A recall may come without the row that it names. Its code was made from the name.
    named = row or item_of(state, code)
    name = named.name if named else code.replace("-", " ")
    return frozenset(each.code for each in named_in(name, known_substances(state, place)))


def is_same_medicine(state: Readable, place: str, one: str, other: str) -> bool:
    """Whether two codes are the same, or are known to hold the same substances."""
    if one == other:
        return True
    substances = substances_of(state, place, one)
    return bool(substances) and substances == substances_of(state, place, other)


def is_recalled(state: Readable, code: str, lot: str, place: str) -> bool:
    """Whether an overseer or this place has recalled a medicine's lot, under whatever name."""
    return any(is_same_medicine(state, place, code, e) for e in recalled_as(state, lot, place))


def may_be_recalled_as(state: Readable, code: str, lot: str, place: str) -> list[str]:
    """The other codes under which this number is recalled, unless they are other substances."""

    def is_other(recalled: str) -> bool:
        own, its = (substances_of(state, place, each) for each in (code, recalled))
        return bool(own and its) and own.isdisjoint(its)

    return [e for e in recalled_as(state, lot, place) if e != code and not is_other(e)]
