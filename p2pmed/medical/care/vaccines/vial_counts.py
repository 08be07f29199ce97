"""What a count of a vial says, and which movements of stock follow from it.

From edition 12 on, doses leave the shelf one by one (``dose_stock.py``), and a count moves only the
vial's rest. Before that, a count carries the doses since the last one.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping

from p2pmed.functions.desk import Desk
from p2pmed.kinds.fields import Day
from p2pmed.ledger.state import Readable
from p2pmed.medical.care.vaccines.outreach import LEFT_OPEN, SINGLE
from p2pmed.medical.care.vaccines.vials import VialCount, VialRow
from p2pmed.medical.supply.stockbook import (
    EXTRA_DOSE,
    NO_VIAL,
    MovementEnd,
    MovementEndKind,
    MovementReason,
    Rest,
    StockMove,
    StockMovement,
    doses_from,
    last_arrival,
    moves_per_donation,
    new_rest,
    shelves_now,
    stock_balance_key,
    stock_history,
    unbooked_moves,
    wasted_rest,
)


def deducts_each_dose(desk: Desk) -> bool:
    """Whether the mesh has edition 12, so that no computer books doses as sums any more."""
    return desk.knows("cashier.settle", 1)


def rests_of(desk: Desk, row: VialRow, count: VialCount) -> list[StockMove]:
    """The entry by which a counted vial's rest is thrown away, or comes back from a team."""
    goods, name = (row.holder, row.vial.item, row.vial.lot), count.vial[: len(NO_VIAL)]
    left, waiting = row.vial.doses - count.given, [*unbooked_moves(desk, row.vial.item)]
    if count.ended:
        return new_rest(desk, wasted_rest(goods, name), left, waiting)
    if count.holder == row.holder:
        return []
    return new_rest(desk, Rest(goods, name, count.holder, LEFT_OPEN), max(0, left), waiting)


def doses_of(desk: Desk, vial: bytes, row: VialRow) -> int:
    """How many doses of a vial have left the shelves one by one."""
    item, lot, name = row.vial.item, row.vial.lot, vial[: len(NO_VIAL)]
    waiting = [*unbooked_moves(desk, item)]
    holders = {row.vial.holder, row.holder}
    return sum(doses_from(desk, (each, item, lot), name, waiting) for each in holders)


def unrecorded(state: Readable, row: VialRow, doses: int) -> tuple[StockMovement, ...]:
    """The moves of the doses that somebody states beyond the records; negative if fewer."""
    ends = row.holder, MovementEnd(place=row.holder.place, kind=MovementEndKind.PATIENT)
    source, target = ends if doses > 0 else reversed(ends)
    return moves_per_donation(
        state,
        item=row.vial.item,
        lot=row.vial.lot,
        quantity=abs(doses),
        source=source,
        target=target,
        reason=MovementReason.USED if doses > 0 else MovementReason.COUNT,
        evidence="no record",
    )


def rest_back(desk: Desk, lot: tuple[StockMovement, ...]) -> list[StockMove]:
    """The entry by which a team's sealed vials come back, once for each issue to that team."""
    first, quantity = lot[0], sum(each.quantity for each in lot)
    goods = first.source, first.item, first.lot
    name = last_arrival(desk, stock_balance_key(*goods))[: len(NO_VIAL)] or NO_VIAL
    return new_rest(desk, Rest(goods, name, first.target, first.reason), quantity, ())


def count_of(
    state: Readable,
    vial: tuple[bytes, VialRow],
    given: int,
    *,
    ended: bool,
    holder: MovementEnd,
    day: Day,
) -> VialCount:
    """What became of a vial until now; of one that has ended, the rest is wasted."""
    name, row = vial
    wasted = max(0, row.vial.doses - given) if ended else row.wasted
    return VialCount(
        vial=name,
        day=day,
        given=given,
        wasted=wasted,
        ended=ended,
        holder=holder,
        moves=tuple(_moved(state, row, given, wasted, holder)),
    )


def _moved(
    state: Readable, row: VialRow, given: int, wasted: int, holder: MovementEnd
) -> Iterator[StockMovement]:
    """What has changed since the last count."""
    size, here = row.vial.doses, row.holder
    patients, waste, found = (
        MovementEnd(place=here.place, kind=kind)
        for kind in (MovementEndKind.PATIENT, MovementEndKind.WASTE, MovementEndKind.LOSS)
    )
    extra = max(0, given + wasted - size) - max(0, row.given + row.wasted - size)
    changes = [
        (found, here, extra, EXTRA_DOSE),
        (here, patients, given - row.given, MovementReason.USED),
        (here, waste, wasted - row.wasted, MovementReason.OPENED),
    ]
    if holder != here:
        changes.append((here, holder, max(0, size - given - wasted), LEFT_OPEN))
    for source, target, doses, reason in changes:
        if doses:
            more = doses > 0  # else an earlier count said more
            yield from moves_per_donation(
                state,
                item=row.vial.item,
                lot=row.vial.lot,
                quantity=abs(doses),
                source=source if more else target,
                target=target if more else source,
                reason=reason if more else MovementReason.COUNT,
            )


def moves_back(
    desk: Desk, team: MovementEnd, store: MovementEnd
) -> Iterator[tuple[StockMovement, ...]]:
    """Everything that a team still has, lot by lot."""
    for each in shelves_now(desk, team.place):
        if each.end == team and each.quantity > 0:
            yield moves_per_donation(
                desk.state(),
                item=each.item,
                lot=each.lot,
                quantity=each.quantity,
                source=team,
                target=store,
                reason=MovementReason.RETURNED,
            )


def moves_of_singles(
    state: Readable, place: str, day: Day, given: Mapping[tuple[str, str], int]
) -> Iterator[tuple[StockMovement, ...]]:
    """Doses that came out of no open vial, by item and lot: what the book lacks of them today.

    They are written together in the evening, so that no movement stands beside a patient's record.
    """
    booked = booked_singles(state, place, day)
    store, patients = (
        MovementEnd(place=place, kind=kind)
        for kind in (MovementEndKind.STORE, MovementEndKind.PATIENT)
    )
    for (item, lot), count in given.items():
        more = count - booked[item, lot]
        if more:
            yield moves_per_donation(
                state,
                item=item,
                lot=lot,
                quantity=abs(more),
                source=store if more > 0 else patients,
                target=patients if more > 0 else store,
                reason=SINGLE,
            )


def booked_singles(state: Readable, place: str, day: Day) -> Counter[tuple[str, str]]:
    """What the evenings of a day have booked of doses that came out of no open vial."""
    booked: Counter[tuple[str, str]] = Counter()
    for _, row in stock_history(state, place, day):
        for move in row.moves if row.day == day and not row.undone else ():
            if move.reason == SINGLE:
                given = move.target.kind is MovementEndKind.PATIENT
                booked[move.item, move.lot] += move.quantity if given else -move.quantity
    return booked
