"""What to order of loose goods, by the same rule as packs (``drugs/ordering.py``)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping

from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.drugs import OrderLine, full_months, monthly_use, to_order
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.stockbook import SHELVES, End, Kept, own_place, shelves
from p2pmed.medical.supply.stockbook.keeping import unfit
from p2pmed.medical.supply.stockbook.queries import item_of
from p2pmed.medical.supply.stockbook.views import first_days, moves_since, passed


def loose_orders(
    desk: Desk, rows: Mapping[str, Medicine], given: Mapping[tuple[End, str, str], int]
) -> Iterator[OrderLine]:
    """A line for each medicine that the book has had; ``given`` is what it lacks yet."""
    state, place = desk.state(), own_place(desk)
    since, until = full_months(desk.days.this_day())
    begun = sorted(first_days(desk, place, shelved=False).items(), key=lambda each: each[::-1])
    changes = {code: Counter({day: 0}) for code, day in begun if code in rows}
    (before, moves), used = moves_since(desk, place, since), Counter[str]()
    for (code, _), quantity in before.items():
        if quantity and code in changes:
            changes[code][since - 1] += quantity
    for day, move in moves:
        if move.item in changes:
            came, went = passed(move, place)
            changes[move.item][day] += move.quantity * (came - went)
            used[move.item] += move.quantity * (move.target.kind is Kept.PATIENT and day < until)
    usable, barred, coming = Counter[str](), Counter[str](), Counter[str]()
    for each in (each for each in shelves(state, place) if each.item in changes):
        left = max(0, each.quantity - given.get((each.end, each.item, each.lot), 0))
        into = barred if unfit(desk, each.item, each.lot) else usable
        (into if each.end.kind in SHELVES else coming)[each.item] += left
    for code, by_day in changes.items():
        days, empty = _days(by_day, since, until)
        use, item = monthly_use(used[code], days, empty), item_of(state, code)
        order, now = to_order(use, usable[code], coming[code]) if use is not None else (0, False)
        size = max(each.size for each in item.units) if item else 1
        yield OrderLine(
            gtin=next(iter(rows[code].gtins), ""),
            code=code,
            name=rows[code].name,
            unit=item.units[0].one if item else rows[code].unit.value,
            stock=usable[code],
            barred=barred[code],
            coming=coming[code],
            monthly=round(use) if use is not None else None,
            empty_days=empty,
            order=order,
            packs=-(-order // size) if size > 1 else 0,
            now=now,
        )


def _days(changes: Mapping[int, int], since: int, until: int) -> tuple[int, int]:
    """The days that count since the first delivery, and those of them with an empty shelf."""
    first = max(since, min(changes))
    there, empty = sum(change for day, change in changes.items() if day < first), 0
    for day in range(first, until):
        empty += there <= 0 and day not in changes
        there += changes.get(day, 0)
    return max(0, until - first), empty
