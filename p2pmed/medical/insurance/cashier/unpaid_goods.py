"""Compare a sale's lines with goods that have left already and are not paid.

Rule: a sale settles only the hand-overs that it names. If a line equals other goods that left
today, only the cashier knows whether it is for them, so the sale asks.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import Final, TypeAlias

from p2pmed.errors import Conflict
from p2pmed.functions.desk import Desk
from p2pmed.medical.insurance.cashier.settlements import OpenHandOver
from p2pmed.medical.supply.stockbook import (
    REFUNDED,
    SCANNED,
    SHELF_END_KINDS,
    MovementEndKind,
    MovementReason,
    StockMovement,
    number_of,
    stock_history,
)
from p2pmed.sentences import say, say_with_id
from p2pmed.values import Redacted

Units: TypeAlias = tuple[str, int]
"""A product, and how many of its smallest unit."""
_TO_BUYERS: Final = (MovementEndKind.PATIENT, MovementEndKind.OUTSIDE, MovementEndKind.WAY)


class EqualGoods(Redacted, kw_only=True):
    """Unpaid goods of today that equal a line of a sale."""

    line: int
    """The line's number, from 1."""
    patient: bytes = b""
    """Who got them. Empty, like the ids, for a stock movement and for a restricted medicine."""
    bill: bytes = b""
    """The ``visit`` of the bill that has them."""
    hand_overs: tuple[bytes, ...] = ()
    """What ``pays`` takes. Empty for a visit's medicine, which is paid on its bill."""


class DispensedToday(Conflict):
    """A sale does not say whether it pays for equal goods that left today."""

    code = "handed-out-today"

    def __init__(self, equal: Sequence[EqualGoods]) -> None:
        ids = dict.fromkeys(one.hex()[:8] for each in equal for one in each.hand_overs)
        hint = say(
            "choose whether it is a new sale (--new-sale), goods that have already left the "
            "stock (--already-left), or payment for medicine handed out earlier (--pays)"
        )
        super().__init__(
            say(
                "Line {0}: the same goods were handed out today, and are not paid for yet. Is "
                "this the payment for them?",
                equal[0].line,
            ),
            hint=say_with_id(hint, ", ".join(ids), "{0}: {1}") if ids else hint,
            patients=[*dict.fromkeys(each.patient for each in equal if each.patient)],
        )
        self.equal = tuple(equal)


class UnpaidGoods:
    """The unpaid medicines and packs on some bills."""

    def __init__(self, found: Sequence[OpenHandOver], counted: Callable[[str, int], Units]) -> None:
        self.units = {each: counted(_item(each), each.line.quantity) for each in found}

    def of_product(self, product: str) -> list[list[OpenHandOver]]:
        """For each bill that has a product, its lines of it."""
        found = defaultdict[bytes, list[OpenHandOver]](list)
        for each, (its, _) in self.units.items():
            if its == product:
                found[each.bill.visit].append(each)
        return [*found.values()]

    def equal(self, sold: Units) -> Iterator[list[OpenHandOver]]:
        """Yield each line that equals what is sold, and a bill's lines that do so together."""
        for some in self.of_product(sold[0]):
            choices = [[each] for each in some] + [some] * (len(some) > 1)
            yield from (e for e in choices if sum(self.units[one][1] for one in e) == sold[1])


def as_equal(line: int, some: Sequence[OpenHandOver]) -> EqualGoods:
    """Describe a bill's lines. Its patient or an id would tell who got a restricted medicine."""
    if not all(each.line.name for each in some):
        return EqualGoods(line=line)
    ids = tuple(each.line.record for each in some) if all(each.secret for each in some) else ()
    return EqualGoods(
        line=line, patient=some[0].bill.patient, bill=some[0].bill.visit, hand_overs=ids
    )


def moved_today(desk: Desk, place: str) -> Counter[Units]:
    """Count today's movements by which a place's goods went to somebody, and onto no bill."""
    found = Counter[Units]()
    for key, row in stock_history(desk.state(), place, desk.days.this_day()):
        moves = [each for each in row.moves if _went_to_buyer(each, place)]
        if moves and not row.undone and (entry := desk.find(key)) and entry.kind == "stock.move":
            found[moves[0].item, sum(each.quantity for each in moves)] += 1
    return found


def _went_to_buyer(move: StockMovement, place: str) -> bool:
    has_left = move.source.place == place and move.source.kind in SHELF_END_KINDS
    is_given = move.target.kind in _TO_BUYERS and move.reason not in (
        MovementReason.RETURNED,
        SCANNED,
        REFUNDED,
    )
    return has_left and is_given and not number_of(move)


def _item(hand_over: OpenHandOver) -> str:
    charge = hand_over.charge
    return charge.gtins[0] if charge.is_whole_pack else charge.name
