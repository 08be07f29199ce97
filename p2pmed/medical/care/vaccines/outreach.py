"""What became of a day's vaccine, team by team: vials out and back, doses given, left and wasted.

Rule: pure sums over the book of stock and the vials. Stock and protection are two things: a dose
that a child got twice is used, and is counted once among the children who are protected.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.ledger.state import Readable
from p2pmed.medical.care.vaccines.vial_view import items_opened, vials_opened
from p2pmed.medical.care.vaccines.vials import vial_number
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook import (
    NO_VIAL,
    MovementEnd,
    MovementEndKind,
    MovementReason,
    StockMovement,
    WaitingMove,
    doses_from,
    is_dose,
    number_of,
    rest_changes,
    stock_history,
    stock_item_of,
    unbooked_moves,
)
from p2pmed.values import Value, replace

LEFT_OPEN: Final = "open-vial"
"""The reason with which the rest of an open vial goes back to the store."""
SINGLE: Final = "single-doses"
"""The reason for doses that came out of no open vial."""
VIAL: Final = "vial"
EMPTY: Final[Mapping[str, int]] = {}


class TeamDay(Value, kw_only=True):
    """One item of one team on one day. ``out``, ``opened``, ``back`` and ``broken`` are vials."""

    team: str
    """Empty: the clinic itself, or a sum."""
    item: str
    size: int
    """Doses in a vial."""
    out: int = 0
    opened: int = 0
    back: int = 0
    broken: int = 0
    given: int = 0
    wasted: int = 0
    left: int = 0
    """Doses in open vials that are kept."""

    @property
    def missing(self) -> int:
        """Vials that nobody has written down; below zero: too many."""
        return self.out - self.opened - self.back - self.broken

    @property
    def used(self) -> int:
        """Doses that are no longer there."""
        return (self.opened + self.broken) * self.size - self.left

    @property
    def wastage(self) -> int:
        """Doses used and not given, in percent of those used."""
        lost = self.used - self.given  # below zero where a vial of another day was used up
        return round(Fraction(100 * lost, self.used)) if lost > 0 else 0


def vial_of(state: Readable, item: str) -> int:
    """Doses in a vial of an item; 1 where nobody said."""
    known = stock_item_of(state, item)
    units = known.units if known else ()
    return next((unit.size for unit in units if VIAL in (unit.one, unit.many)), 1)


def team_days(
    desk: Desk,
    place: str,
    day: int,
    drawn: Mapping[str, int] = EMPTY,
    *,
    until: int | None = None,
) -> list[TeamDay]:
    """All teams of a place that had vaccine on a day; and what the clinic itself opened.

    ``drawn``: doses that records say came out of each vial; those that were not counted yet.
    ``until``: the last day of several.
    """
    last = day if until is None else until
    doses: dict[tuple[str, str], dict[str, int]] = {}

    def add(end: MovementEnd, item: str, what: str, count: int) -> None:
        row = doses.setdefault((end.name, item), {})
        row[what] = row.get(what, 0) + count

    state, items = desk.state(), items_opened(desk, place)
    waiting = [*unbooked_moves(desk)] if place == store_place(desk) else []
    for number, row in vials_opened(desk, place, day, last):
        vial, item = row.vial, row.vial.item
        add(vial.holder, item, "opened", vial.doses)
        if row.holder == vial.holder and not row.ended:  # else a movement says what was left
            goods, name = (vial.holder, item, vial.lot), number[: len(NO_VIAL)]
            moved = max(row.given, doses_from(desk, goods, name, waiting))
            given = max(moved, drawn.get(vial_number(number), 0))
            add(vial.holder, item, "given", given - moved)
            add(vial.holder, item, "left", max(0, vial.doses - given - row.wasted))
    moves = [move for when, move in _moves(desk, place, day, waiting) if day <= when <= last]
    items.update(move.item for move in moves if _is_single(move))
    for move in moves:
        for end, what, sign in _figures(move, is_vaccine=move.item in items):
            add(end, move.item, what, sign * move.quantity)
    return [
        _row(state, team, item, found)
        for (team, item), found in sorted(doses.items())
        if (item in items or "out" in found) and any(found.values())
    ]


def _moves(
    desk: Desk, place: str, since: int, waiting: Sequence[WaitingMove]
) -> Iterator[tuple[int, StockMovement]]:
    """The book's movements by day, and those that it lacks yet, whose quantity may be negative."""
    for _, entry in stock_history(desk.state(), place, since):
        yield from ((entry.day, move) for move in (() if entry.undone else entry.moves))
    patients = MovementEnd(place=place, kind=MovementEndKind.PATIENT)
    for day, (shelf, item, lot), many, number, _ in waiting:
        if is_dose(number):
            yield (
                day,
                StockMovement(
                    item, lot, many, shelf, patients, MovementReason.USED, b"", 0, number.hex()
                ),
            )
    for day, rest, many in rest_changes(desk, waiting) if place == store_place(desk) else ():
        shelf, item, lot = rest.goods
        yield day, StockMovement(item, lot, many, shelf, rest.target, rest.reason, b"", 0, "")


def _is_single(move: StockMovement) -> bool:
    """Whether it moves doses that came out of no open vial."""
    number = number_of(move)
    return move.reason == SINGLE or (is_dose(number) and number.startswith(NO_VIAL))


def _figures(move: StockMovement, *, is_vaccine: bool) -> Iterator[tuple[MovementEnd, str, int]]:
    """Whose figures a movement adds to, or takes from."""
    team, to, is_single = move.source, move.target.kind, _is_single(move)
    if to is MovementEndKind.TEAM and team.kind is MovementEndKind.STORE:
        yield move.target, "out", 1
    elif team.kind in (MovementEndKind.PATIENT, MovementEndKind.WASTE):  # a dose was put right
        yield move.target, "given" if team.kind is MovementEndKind.PATIENT else "wasted", -1
        yield move.target, "opened", -is_single
    elif to is MovementEndKind.PATIENT and is_vaccine:
        yield team, "given", 1
        yield team, "opened", is_single
    elif to is MovementEndKind.WASTE and is_vaccine:
        yield team, "wasted" if move.reason == MovementReason.OPENED else "broken", 1
    elif to is MovementEndKind.STORE and team.kind is MovementEndKind.TEAM:
        yield team, "left" if move.reason == LEFT_OPEN else "back", 1


def _row(state: Readable, team: str, item: str, doses: dict[str, int]) -> TeamDay:
    size = vial_of(state, item)
    vials = {what: doses.get(what, 0) // size for what in ("out", "opened", "back", "broken")}
    rest = {what: doses.get(what, 0) for what in ("given", "wasted", "left")}
    if not team:
        vials["out"] = vials["opened"] + vials["broken"]  # the clinic takes out what it uses
    return TeamDay(team=team, item=item, size=size, **vials, **rest)


def summed(days: Iterable[TeamDay]) -> list[TeamDay]:
    """All teams together, by item."""
    found: dict[str, TeamDay] = {}
    for each in days:
        known = found.get(each.item)
        if known is None:
            found[each.item] = replace(each, team="")
            continue
        counts = ("out", "opened", "back", "broken", "given", "wasted", "left")
        added = {name: getattr(known, name) + getattr(each, name) for name in counts}
        found[each.item] = replace(known, **added)
    return [*found.values()]


def usual_wastage(size: int, open_hours: int) -> Fraction:
    """What the WHO plans with where nobody has measured it: by the size of a vial, and whether an
    open one lasts longer than the session.
    """
    if size < 10:
        return Fraction(5 if size == 1 else 10, 100)
    return Fraction(25 if open_hours > 24 else 50, 100)


def supply_wastage(closed: Fraction, levels: int, opened: Fraction) -> Fraction:
    """What is lost between the maker and the arm: in each of several stores, then in open vials."""
    return 1 - (1 - closed) ** levels * (1 - opened)


def doses_needed(people: int, doses: int, wastage: Fraction, size: int) -> int:
    """Doses to order, in whole vials."""
    wanted = people * doses / (1 - wastage)
    return -(-wanted // size) * size
