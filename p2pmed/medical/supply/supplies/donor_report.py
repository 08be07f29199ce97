"""What a giver is told: how much, in which ward and week, and nothing that shows a patient.

Rule: no sum is told of fewer patients than the published norm. Smaller ones go into the ward's
other weeks, then into the place's other wards, then into all places. Nobody can subtract what is
told from a total to find the rest: what is left over in the end joins another sum.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.stockbook import (
    BookRow,
    MovementEndKind,
    MovementReason,
    StockMovement,
    stock_balances_at,
    stock_history,
)
from p2pmed.values import Value

THURSDAY = 3
"""1970 began on one; weeks begin on Mondays."""


class Group(Value):
    """A place, one of its wards and a week; empty or ``None``: all others."""

    place: str = ""
    ward: str = ""
    week: int | None = None
    """Its Monday, in days since 1970."""


class Used(Value):
    """So much was used by so many patients."""

    quantity: int = 0
    patients: int = 0

    def __add__(self, other: Used) -> Used:
        return Used(self.quantity + other.quantity, self.patients + other.patients)


def used_of(state: Readable, gift: bytes, item: str) -> tuple[dict[Group, Used], dict[Group, int]]:
    """What patients got of a gift, and what wards used without saying for whom."""
    named: dict[Group, Used] = {}
    unnamed: dict[Group, int] = {}
    for row, move in moved(state, gift, item):
        if move.target.kind is MovementEndKind.PATIENT:
            group = Group(move.target.place, move.source.name, row.day - (row.day + THURSDAY) % 7)
            if row.patient:
                named[group] = named.get(group, Used()) + Used(move.quantity, int(row.first))
            else:
                unnamed[group] = unnamed.get(group, 0) + move.quantity
    return named, unnamed


def expired_of(state: Readable, gift: bytes, item: str) -> int:
    """How much of a gift nobody used in time."""
    gone = (
        move for _, move in moved(state, gift, item) if move.target.kind is MovementEndKind.WASTE
    )
    return sum(move.quantity for move in gone if move.reason == MovementReason.EXPIRED)


def moved(state: Readable, gift: bytes, item: str) -> Iterator[tuple[BookRow, StockMovement]]:
    """Each movement of an item of a gift that was not taken back."""
    held = (
        each
        for each in stock_balances_at(state, below=True)
        if (each.gift, each.item) == (gift, item)
    )
    found: dict[bytes, BookRow] = {}  # what went between two places stands in the book of both
    for place in dict.fromkeys(each.end.place for each in held):
        found.update(stock_history(state, place))
    for row in found.values():
        for move in () if row.undone else row.moves:
            if (move.gift, move.item) == (gift, item):
                yield row, move


def merged(groups: Mapping[Group, Used], least: int) -> dict[Group, int]:
    """Sums that each stand for ``least`` patients or more; else one sum of all."""
    reported: dict[Group, Used] = {}
    small = dict(groups)
    for wider in (_ward, _place, _all):
        rest: dict[Group, Used] = {}
        for group, used in small.items():
            if used.patients >= least:
                reported[group] = reported.get(group, Used()) + used
            else:
                rest[wider(group)] = rest.get(wider(group), Used()) + used
        small = rest
    for group, used in small.items():  # one at most: all that is left
        if used.patients >= least or not reported:
            reported[group] = used
        else:
            nearest = min(reported, key=lambda each: (reported[each].patients, str(each)))
            reported[nearest] += used
    return {group: used.quantity for group, used in reported.items()}


def _ward(group: Group) -> Group:
    return Group(group.place, group.ward)


def _place(group: Group) -> Group:
    return Group(group.place)


def _all(group: Group) -> Group:
    return Group()
