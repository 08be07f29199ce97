"""What came to the shelves and left them, by day: the source of reports, orders and reserves."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from datetime import timedelta
from fractions import Fraction
from functools import cache, partial
from itertools import chain
from typing import Final, TypeAlias

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.desk import Desk
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.drugs import (
    COVER_MONTHS,
    WATCHED_DAYS,
    monthly_use,
    opened_size,
    pack_stays,
    to_order,
)
from p2pmed.medical.supply.medicines import is_counted_in, joined_to
from p2pmed.medical.supply.medicines.formulary import as_item, medicines_at, stock_code
from p2pmed.medical.supply.products import product_of
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.box_history import Stays, openings, stays_by_lot
from p2pmed.medical.supply.stockbook.boxes import boxed_products
from p2pmed.medical.supply.stockbook.cold_chain_lots import is_held
from p2pmed.medical.supply.stockbook.count_rules import newest_count
from p2pmed.medical.supply.stockbook.counts import book_excess
from p2pmed.medical.supply.stockbook.current_shelf import unbooked_moves
from p2pmed.medical.supply.stockbook.movement_effects import CARRIED
from p2pmed.medical.supply.stockbook.queries import lot_expiry_day, stock_item_of
from p2pmed.medical.supply.stockbook.rests import rest_changes
from p2pmed.medical.supply.stockbook.rules import (
    SHELF_END_KINDS,
    MovementEndKind,
    stock_balances_at,
)
from p2pmed.medical.supply.stockbook.views import first_days, joins_since, moves_since
from p2pmed.mesh.colleagues import facility_places
from p2pmed.values import Value, replace

Pending: TypeAlias = Iterable[tuple[int, str, str, int]]
"""What patients got and the book lacks yet: day, item, lot and quantity."""
UNPACKED: Final = "unpacked"
OUTFLOWS: Final = ("sent", "returned", "lost")
"""What went to another facility, back to the supplier, or missing: few periods have any."""
RARE: Final = (*OUTFLOWS, CARRIED)


class Change(Value, kw_only=True):
    """So much came to the shelf on a day, or left it; days count from 1970."""

    day: int
    quantity: int
    measure: str
    """``opening``, ``received``, ``used``, ``discarded``, ``adjusted``, ``unpacked``, or one of
    ``RARE``."""
    expiry: int = 0
    lot: str = ""
    is_barred: bool = False
    """Its lot is recalled or set aside now."""
    joined: tuple[str, int] | None = None
    """The item to which this one was joined, and how many of that make one of this."""


Named: TypeAlias = tuple[str, str, Change]
"""A change, after the code and the name of its item or product."""


def with_joined(changes: Mapping[str, Sequence[Change]]) -> dict[str, list[Change]]:
    """Move the history of each joined item to the item that it became, whose need it shows."""
    joins = {code: some[0].joined for code, some in changes.items() if some and some[0].joined}
    found = dict[str, list[Change]]()
    for code, some in changes.items():
        left, into, size = dict(joins), code, 1
        while step := left.pop(into, None):
            into, size = step[0], size * step[1]
        scaled = some if size == 1 else (replace(e, quantity=e.quantity * size) for e in some)
        found.setdefault(into, []).extend(scaled)
    return found


def need(
    changes: Sequence[Change], first: int, last: int, watched: int = WATCHED_DAYS
) -> tuple[Fraction | None, int]:
    """What a month needs by the days from ``first`` to ``last``, and those with an empty shelf."""
    by_day = _by_day(changes)
    busy = {each.day for each in changes if each.measure == "used" or each.quantity > 0}
    days, empty = range(max(first, min((e.day for e in changes), default=last + 1)), last + 1), 0
    there = sum(change for day, change in by_day.items() if day < days.start)
    for day in days:
        there += by_day[day]
        empty += there <= 0 and day not in busy
    used, on_one_day = _use(changes, days)
    return monthly_use(used, len(days), empty, watched, on_one_day=on_one_day), empty


def _use(changes: Iterable[Change], days: range) -> tuple[int, bool]:
    """How much patients got on these days, and whether they got it all on one."""
    used = [e for e in _unexpired(changes) if e.measure == "used" and e.day in days]
    return max(0, -sum(e.quantity for e in used)), len({e.day for e in used}) == 1


def recent_need(
    changes: Sequence[Change], first: int, last: int, undeducted: int | None
) -> tuple[Fraction | None, int]:
    """As ``need``, but judged only by the months after the day ``undeducted``, on which a patient
    last got the item without lowering the stock.
    """
    use, empty = need(changes, first, last)
    if undeducted is not None:
        next_month = (DAY_ZERO + timedelta(undeducted)).replace(day=28) + timedelta(4)
        use = need(changes, max(first, (next_month.replace(day=1) - DAY_ZERO).days), last)[0]
    return use, empty


def _unexpired(changes: Iterable[Change]) -> Iterator[Change]:
    return (each for each in changes if not each.expiry or each.day <= each.expiry)


def _by_day(changes: Iterable[Change]) -> Counter[int]:
    """The changes of the usable stock: goods leave it on the day after their last."""
    by_day = Counter[int]()
    for each in _unexpired(changes):
        by_day[each.day] += each.quantity
        if each.expiry:
            by_day[each.expiry + 1] -= each.quantity
    return by_day


def measures(
    changes: Sequence[Change],
    first: int,
    last: int,
    cover: Fraction = COVER_MONTHS,
    *,
    months: tuple[int, int] | None = None,
    history: Sequence[Change] | None = None,
    coming: int = 0,
    watched: int = WATCHED_DAYS,
    undeducted: int | None = None,
) -> dict[str, int | None]:
    """Work out one item's figures for a period. Its ``history`` includes joined items.

    Expired goods stay on the shelf until they are thrown away; only need and order leave them out.
    A month's need is judged by the days of ``months``, as the stock table does, or else by the
    period's own. A balance below zero is unknown: the book lacks a delivery.
    So is the need of a period that has the day ``undeducted``: see ``recent_need``.
    """
    moved, opening, usable = Counter[str](), 0, 0
    for each in (each for each in changes if each.day <= last):
        if each.day < first:
            opening += each.quantity
        else:
            moved[each.measure] += each.quantity
        if not each.is_barred and last <= (each.expiry or last):
            usable += each.quantity
    closing = opening + moved.total()
    opening += _take_opening(moved, changes, first)
    empty, history = need(changes, first, last)[1], changes if history is None else history
    use = _period_need(history, (first, last), months, watched, undeducted)
    usable = max(0, min(usable, closing))
    reported = sum(map(moved.__getitem__, ("received", "used", "discarded", *RARE)))
    return {
        "opening": opening if opening >= 0 else None,
        "received": moved["received"],
        "used": -moved["used"],
        "discarded": -moved["discarded"],
        **_rare_figures(moved),
        "adjusted": closing - opening - reported,
        "closing": closing if closing >= 0 else None,
        "days_out": empty if min(opening, closing) >= 0 else None,
        "monthly": None if use is None else round(use),
        "order": None if use is None or closing < 0 else to_order(use, usable, coming, cover)[0],
    }


def _rare_figures(moved: Counter[str]) -> dict[str, int]:
    """Only those that are not 0, so that a report without any stays as it was signed."""
    return {each: moved[each] * (-1 if each in OUTFLOWS else 1) for each in RARE if moved[each]}


def _take_opening(moved: Counter[str], changes: Iterable[Change], first: int) -> int:
    """The opening stock of an item's first period. A later one opens as the last one closed, so
    there it is added to what ``moved`` has as carried over.
    """
    if all(each.day >= first for each in changes):
        return moved["opening"]
    moved[CARRIED] += moved["opening"]
    return 0


def _period_need(
    changes: Sequence[Change],
    period: tuple[int, int],
    months: tuple[int, int] | None,
    watched: int,
    undeducted: int | None,
) -> Fraction | None:
    if undeducted is not None and undeducted >= period[0]:
        return None
    use = recent_need(changes, *months, undeducted)[0] if months else None
    return need(changes, *period, watched)[0] if use is None else use


def stock_changes(
    desk: Desk, pending: Pending, first: int, last: int, place: str = ""
) -> tuple[dict[str, list[Change]], dict[str, str]]:
    """By item or GTIN, what ``measures`` needs and its name: of ``place``, or of this one."""
    return _by_code(chain(*shelf_changes(desk, place, pending, first)), last)


def medicine_changes(
    desk: Desk, pending: Pending, first: int, last: int, apart: Container[str] = ()
) -> tuple[dict[str, list[Change]], dict[str, str]]:
    """As ``stock_changes``, with a medicine's packs under its code; but for the GTINs ``apart``."""
    state, place = desk.state(), store_place(desk)
    scales = pack_scales(desk, apart)
    named, packed = shelf_changes(desk, "", pending, first, own_sizes(scales))
    name_of = cache(partial(_name, state, place))
    for gtin, name, change in packed:
        code = scales[gtin][0] if gtin in scales else ""
        named.append((code, name_of(code), change) if code else (gtin, name, change))
    return _by_code(named, last)


def pack_scales(desk: Desk, apart: Container[str] = ()) -> dict[str, tuple[str, int]]:
    """By listed GTIN, but for those ``apart``: its medicine's code, and how many of that medicine's
    units one in its figures is. A GTIN whose contents nobody has counted in that unit is left out.
    """
    found, place = dict[str, tuple[str, int]](), store_place(desk)
    listed = (gtin for row in medicines_at(desk.state(), place).values() for gtin in row.gtins)
    for gtin, boxed in boxed_products(desk, place, (e for e in listed if e not in apart)).items():
        units = boxed.units or (opened_size(desk.state(), gtin) if boxed.is_countable else 0)
        if units:  # only a published pack is counted by its contents already
            product = product_of(desk.state(), gtin)
            found[gtin] = boxed.code, 1 if product and product.units else units
    return found


def own_sizes(scales: Mapping[str, tuple[str, int]]) -> dict[str, int]:
    """Of ``pack_scales``, what a full pack holds where only this clinic has said so."""
    return {gtin: scale for gtin, (_, scale) in scales.items() if scale > 1}


def _by_code(named: Iterable[Named], last: int) -> tuple[dict[str, list[Change]], dict[str, str]]:
    changes, names = dict[str, list[Change]](), dict[str, str]()
    for item, name, change in named:
        if change.day <= last:
            changes.setdefault(item, []).append(change)
            names[item] = name
    return changes, names


def _name(state: Readable, place: str, code: str) -> str:
    item = stock_item_of(state, code)
    if item is None and (row := medicines_at(state, place).get(code)):
        item = as_item(row)  # it has only come in scanned boxes
    return f"{item.name} ({item.units[0].one})" if item else code


def shelf_changes(
    desk: Desk, place: str, pending: Pending, first: int, sizes: Mapping[str, int] | None = None
) -> tuple[list[Named], list[Named]]:
    """The changes of loose goods and of packs. A box that is opened passes from these to those.

    ``sizes`` are those of ``pack_stays``.
    """
    at = place or store_place(desk)
    loose = [*loose_changes(desk, at, pending, first)]
    packed = [*pack_changes(desk, place, first, sizes)]
    stays = stays_by_lot(desk, at, first, sizes) if packed else {}
    of_lot = defaultdict[tuple[str, str], list[Named]](list)
    for each in loose:
        of_lot[each[0], each[2].lot].append(each)
    for goods in [each for each in of_lot if each in stays]:
        packed += _open_boxes(of_lot[goods], stays[goods])
    return [each for some in of_lot.values() for each in some], packed


def _open_boxes(loose: list[Named], packs: Stays) -> Iterator[Named]:
    """Add the opened boxes to one lot's ``loose`` changes, and yield what its packs lose."""
    (code, name, like), names = loose[0], {each.gtin: each.name for each, _ in packs}
    expiry = like.expiry or packs[0][0].expiry
    loose[:] = [(code, name, replace(each, expiry=expiry)) for _, _, each in loose]
    for day, units, lost in [*openings(packs, ((e.day, e.quantity) for _, _, e in loose))]:
        change = replace(like, day=day, quantity=units, measure=UNPACKED, expiry=expiry)
        loose.append((code, name, change))
        for gtin, many in lost.items():
            yield gtin, names[gtin], replace(change, quantity=-many, joined=None)


def loose_changes(
    desk: Desk, place: str, pending: Pending, first: int
) -> Iterator[tuple[str, str, Change]]:
    """The changes of goods without serial numbers, each with its item's code and name."""
    state = desk.state()
    moves = [(day, item, lot, -many, "used") for day, item, lot, many in pending]
    moves += _unsettled(desk, place)
    joins = dict(_joined_empty(desk, place))
    for each in facility_places(state, place):
        moves += _booked(desk, each, first)
        joins |= joins_since(desk, each, first)
    lots: dict[tuple[str, str], tuple[str, int, bool]] = {}
    for day, code, lot, many, measure in moves:
        if (code, lot) not in lots:
            lots[code, lot] = (
                _name(state, place, code),
                lot_expiry_day(state, code, lot),
                bool(is_held(desk, code, lot, place)),
            )
        name, expiry, barred = lots[code, lot]
        change = Change(
            day=day,
            quantity=many,
            measure=measure,
            expiry=expiry,
            lot=lot,
            is_barred=barred,
            joined=joins.get(code),
        )
        yield code, name, change


def _joined_empty(desk: Desk, place: str) -> Iterator[tuple[str, tuple[str, int]]]:
    """A join of an empty shelf moves nothing, so only the list of medicines has it."""
    state = desk.state()
    rows = medicines_at(state, place)
    for old, new in ((e.code, rows[joined_to(e)]) for e in rows.values() if joined_to(e) in rows):
        held = (
            e
            for e in stock_balances_at(state, place)
            if e.item == old and e.end.kind in SHELF_END_KINDS
        )
        if is_counted_in(stock_item_of(state, old), new.unit) and not any(e.quantity for e in held):
            yield old, (stock_code(state, new), 1)


def _booked(desk: Desk, place: str, first: int) -> list[tuple[int, str, str, int, str]]:
    """Day, item, lot, quantity and measure of a place's moves; those before ``first`` as sums."""
    begun, (before, since) = first_days(desk, place, shelved=True), moves_since(desk, place, first)
    moves = [(day, item, "", 0, "adjusted") for item, day in begun.items()]
    moves += [(first - 1, *goods, many, "adjusted") for goods, many in before.items() if many]
    return moves + since


def _unsettled(desk: Desk, place: str) -> Iterator[tuple[int, str, str, int, str]]:
    """What counts and vials' rests have corrected and the book lacks yet, each on its day."""
    if place != store_place(desk):
        return
    waiting = [*unbooked_moves(desk)]
    for day, rest, quantity in rest_changes(desk, waiting):
        if rest.target.kind is MovementEndKind.WASTE:
            yield day, *rest.goods[1:], -quantity, "discarded"
    for goods, excess in book_excess(desk, waiting).items():
        count = newest_count(desk.state(), *goods)
        yield count.day if count else desk.days.this_day(), *goods[1:], -excess, "adjusted"


def pack_changes(
    desk: Desk, place: str, first: int, sizes: Mapping[str, int] | None
) -> Iterator[tuple[str, str, Change]]:
    """Yield the stock movements of serialised packs, each with its GTIN and product name."""
    for pack in pack_stays(desk, first, place, sizes):
        stay = pack.stay
        steps = [(stay.came, pack.size - stay.taken_before, "received")]
        steps += [(day, many, "adjusted") for day, many in stay.adjusted]
        steps += [(day, -many, "used") for day, many in stay.given]
        # What remains left with the pack, or was missing when it came.
        if lost := sum(many for _, many, _ in steps) - pack.holds:
            day = desk.days.this_day() if stay.left is None else stay.left
            gone = "discarded" if pack.is_discarded else "sent" if pack.is_sent else "adjusted"
            steps.append((day, -lost, gone))
        for day, many, measure in steps:
            change = Change(
                day=day,
                quantity=many,
                measure=measure,
                expiry=pack.expiry,
                is_barred=pack.is_barred,
            )
            yield pack.gtin, pack.name, change
