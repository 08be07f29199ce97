"""What a count of a vial says, and which movements of stock follow from it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping

from p2pmed.kinds.fields import Day
from p2pmed.ledger.state import Readable
from p2pmed.medical.care.vaccines.outreach import LEFT_OPEN, SINGLE
from p2pmed.medical.care.vaccines.vials import VialCount, VialRow
from p2pmed.medical.supply.stockbook import End, Kept, Move, Why, history, moves_of, shelves

__all__ = ["SINGLE", "booked_singles", "count_of", "moves_back", "moves_of_singles"]

EXTRA_DOSE = "extra-dose"


def count_of(
    state: Readable,
    vial: tuple[bytes, VialRow],
    given: int,
    *,
    ended: bool,
    holder: End,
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


def _moved(state: Readable, row: VialRow, given: int, wasted: int, holder: End) -> Iterator[Move]:
    """What has changed since the last count."""
    size, here = row.vial.doses, row.holder
    patients, waste, found = (
        End(place=here.place, kind=kind) for kind in (Kept.PATIENT, Kept.WASTE, Kept.LOSS)
    )
    extra = max(0, given + wasted - size) - max(0, row.given + row.wasted - size)
    changes = [
        (found, here, extra, EXTRA_DOSE),
        (here, patients, given - row.given, Why.USED),
        (here, waste, wasted - row.wasted, Why.OPENED),
    ]
    if holder != here:
        changes.append((here, holder, max(0, size - given - wasted), LEFT_OPEN))
    for source, target, doses, reason in changes:
        if doses:
            more = doses > 0  # else an earlier count said more
            yield from moves_of(
                state,
                item=row.vial.item,
                lot=row.vial.lot,
                quantity=abs(doses),
                source=source if more else target,
                target=target if more else source,
                reason=reason if more else Why.COUNT,
            )


def moves_back(state: Readable, team: End, store: End) -> Iterator[tuple[Move, ...]]:
    """Everything that the book still has with a team, lot by lot."""
    for each in shelves(state, team.place):
        if each.end == team and each.quantity > 0:
            yield moves_of(
                state,
                item=each.item,
                lot=each.lot,
                quantity=each.quantity,
                source=team,
                target=store,
                reason=Why.RETURNED,
            )


def moves_of_singles(
    state: Readable, place: str, day: Day, given: Mapping[tuple[str, str], int]
) -> Iterator[tuple[Move, ...]]:
    """Doses that came out of no open vial, by item and lot: what the book lacks of them today.

    They are written together in the evening, so that no movement stands beside a patient's record.
    """
    booked = booked_singles(state, place, day)
    store, patients = (End(place=place, kind=kind) for kind in (Kept.STORE, Kept.PATIENT))
    for (item, lot), count in given.items():
        more = count - booked[item, lot]
        if more:
            yield moves_of(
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
    for _, row in history(state, place, day):
        for move in row.moves if row.day == day and not row.undone else ():
            if move.reason == SINGLE:
                given = move.target.kind is Kept.PATIENT
                booked[move.item, move.lot] += move.quantity if given else -move.quantity
    return booked
