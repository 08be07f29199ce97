"""A period's stock, from the stock book and from serialised packs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from typing import Final, TypeAlias

from p2pmed.functions.calendars import EPOCH
from p2pmed.functions.desk import Desk
from p2pmed.medical.oversight.reports.periods import Period
from p2pmed.medical.oversight.reports.rules import ReportDefine
from p2pmed.medical.supply.drugs import COVER_MONTHS, monthly_use, pack_stays, to_order
from p2pmed.medical.supply.stockbook import Kept, is_held, own_place
from p2pmed.medical.supply.stockbook.queries import expiry_of, item_of
from p2pmed.medical.supply.stockbook.views import first_days, moves_since, passed
from p2pmed.values import Value

Pending: TypeAlias = Iterable[tuple[int, str, str, int]]
"""What patients got and the book lacks yet: day, item, lot and quantity."""
_MEASURE: Final = {Kept.PATIENT: "used", Kept.WASTE: "discarded"}


class Change(Value, kw_only=True):
    """So much came to the shelf on a day, or left it; days count from 1970."""

    day: int
    quantity: int
    measure: str
    """``received``, ``used``, ``discarded`` or ``adjusted``."""
    expiry: int = 0
    is_barred: bool = False
    """Its lot is recalled or set aside now."""


def measures(
    changes: Sequence[Change], first: int, last: int, cover: Fraction = COVER_MONTHS
) -> dict[str, int | None]:
    """Of one item. Expired goods are not stock: they leave it as an adjustment."""
    moved, by_day = Counter[str](), Counter[int]()
    barred = 0
    for each in (each for each in changes if not each.expiry or each.day <= each.expiry):
        by_day[each.day] += each.quantity
        if each.expiry:
            by_day[each.expiry + 1] -= each.quantity
        if first <= each.day <= last:
            moved[each.measure] += each.quantity
        if each.is_barred and each.day <= last <= (each.expiry or last):
            barred += each.quantity
    busy = {each.day for each in changes if each.measure == "used" or each.quantity > 0}
    opening = closing = sum(change for day, change in by_day.items() if day < first)
    days, empty = range(max(first, min(each.day for each in changes)), last + 1), 0
    for day in days:
        closing += by_day[day]
        empty += closing <= 0 and day not in busy
    use = monthly_use(max(0, -moved["used"]), len(days), empty)
    usable = max(0, closing - max(0, barred))
    return {
        "opening": opening,
        "received": moved["received"],
        "used": -moved["used"],
        "discarded": -moved["discarded"],
        "adjusted": closing - opening - moved["received"] - moved["used"] - moved["discarded"],
        "closing": closing,
        "days_out": empty,
        "monthly": None if use is None else round(use),
        "order": None if use is None else to_order(use, usable, 0, cover)[0],
    }


def stock_cells(
    desk: Desk, definition: ReportDefine, period: Period, pending: Pending
) -> tuple[dict[str, int | None], dict[str, str]]:
    """The cells, and the names of their items. An item that the place never had is unknown."""
    lines = [line for line in definition.lines if line.count == "stock"]
    first, last = ((day - EPOCH).days for day in (period.first, period.last))
    last = min(last, desk.days.this_day())
    changes, names = stock_changes(desk, pending, first, last) if lines else ({}, {})
    cells: dict[str, int | None] = {}
    for line in lines:
        cover = Fraction(line.only[0].removeprefix("months")) if line.only else COVER_MONTHS
        for item in line.codes or sorted(changes):
            found = measures(changes[item], first, last, cover) if item in changes else None
            for measure, value in (found or {"opening": None}).items():
                cells[f"{line.row}:{item}:{measure}"] = value
    return cells, names


def stock_changes(
    desk: Desk, pending: Pending, first: int, last: int, place: str = ""
) -> tuple[dict[str, list[Change]], dict[str, str]]:
    """By item or GTIN, what ``measures`` needs and its name: of ``place``, or of this one."""
    changes, names = dict[str, list[Change]](), dict[str, str]()
    loose = _loose(desk, place or own_place(desk), pending, first)
    for item, name, change in (*loose, *_packs(desk, place, first)):
        if change.day <= last:
            changes.setdefault(item, []).append(change)
            names[item] = name
    return changes, names


def _loose(
    desk: Desk, place: str, pending: Pending, first: int
) -> Iterator[tuple[str, str, Change]]:
    state = desk.state()
    moves = [(day, item, lot, -many, "used") for day, item, lot, many in pending]
    (before, since), begun = moves_since(desk, place, first), first_days(desk, place, shelved=True)
    moves += [(day, item, "", 0, "adjusted") for item, day in begun.items()]
    moves += [(first - 1, *goods, many, "adjusted") for goods, many in before.items() if many]
    for day, move in since:
        came, went = passed(move, place)
        other = (move.source if came else move.target).kind
        is_received = came and other in (Kept.OUTSIDE, Kept.WAY)
        measure = "received" if is_received else _MEASURE.get(other, "adjusted")
        if came != went:
            moves.append((day, move.item, move.lot, move.quantity * (came - went), measure))
    lots: dict[tuple[str, str], tuple[str, int, bool]] = {}
    for day, code, lot, many, measure in moves:
        if (code, lot) not in lots:
            item = item_of(state, code)
            name = f"{item.name} ({item.units[0].one})" if item else code
            lots[code, lot] = (
                name,
                expiry_of(state, code, lot),
                bool(is_held(desk, code, lot, place)),
            )
        name, expiry, barred = lots[code, lot]
        change = Change(day=day, quantity=many, measure=measure, expiry=expiry, is_barred=barred)
        yield code, name, change


def _packs(desk: Desk, place: str, first: int) -> Iterator[tuple[str, str, Change]]:
    for pack in pack_stays(desk, first, place):
        stay = pack.stay
        steps = [(stay.came, pack.size, "received")]
        steps += [(day, -many, "used") for day, many in stay.given]
        if stay.left is not None and (rest := sum(many for _, many, _ in steps)):
            steps.append((stay.left, -rest, "adjusted"))
        for day, many, measure in steps:
            change = Change(
                day=day,
                quantity=many,
                measure=measure,
                expiry=pack.expiry,
                is_barred=pack.is_barred,
            )
            yield pack.gtin, pack.name, change
