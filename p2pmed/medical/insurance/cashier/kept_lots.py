"""Which lots the buyer of a sale still has, and of which of them a return is."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, TypeAlias

from p2pmed.errors import Conflict, Invalid
from p2pmed.medical.insurance.cashier.counter import line_name
from p2pmed.medical.insurance.cashier.rules import ReceiptContent
from p2pmed.medical.supply.medicines.lots.stock_deductions import NUMBER_BYTES
from p2pmed.medical.supply.shops import facility_of, shop_of
from p2pmed.medical.supply.stockbook import NO_NUMBER, MovementEnd, moves_of_lot
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext

ByLot: TypeAlias = dict[tuple[MovementEnd, str, str], int]
"""Units of the stock book by shelf, item and lot."""


def return_evidence(key: bytes) -> str:
    """What marks the movements of the return whose receipt has this key."""
    return line_name(key, 0)[:8].hex()


class KeptLots:
    """The loose goods of each line of a sale, less those of its standing returns."""

    def __init__(
        self,
        node: CashierContext,
        key: bytes,
        sale: ReceiptContent,
        returns: Mapping[bytes, ReceiptContent],
    ) -> None:
        """``key`` is that of the sale's receipt, and ``returns`` are by theirs."""
        self._desk, self._kept, self._sizes = node.desk, list[ByLot](), list[int]()
        for at, line in enumerate(sale.lines):
            taken = node.medicines.loose.taken_under([line_name(key, at)[:NUMBER_BYTES]], 0)
            self._kept.append(dict(taken))
            self._sizes.append(sum(taken.values()) // max(1, line.quantity))
        for own, paid in returns.items():
            self._subtract(return_evidence(own), [each.quantity for each in paid.lines])

    def _subtract(self, evidence: str, counts: Sequence[int]) -> None:
        """A return's movements name no line, so lines with fewer lots take theirs first."""
        back = self._moved(evidence)
        for at in sorted(range(len(self._kept)), key=lambda at: len(self._kept[at])):
            left = counts[at] * self._sizes[at]
            for goods, many in self._kept[at].items():
                part = min(left, many, back[goods[1:]])
                self._kept[at][goods] -= part
                back[goods[1:]] -= part
                left -= part

    def _moved(self, evidence: str) -> Counter[tuple[str, str]]:
        """A shop and its clinic take back each other's sales."""
        found = Counter[tuple[str, str]]()
        sold = {(facility_of(e.place), *goods) for line in self._kept for e, *goods in line}
        for facility, item, lot in sorted(sold):
            for place in (facility, shop_of(facility)):
                moves = (e for row in moves_of_lot(self._desk, place, lot, item) for e in row.moves)
                found[item, lot] += sum(e.quantity for e in moves if e.evidence == evidence)
        return found

    def of(self, at: int) -> list[str]:
        """The names of the lots that the buyer still has of a line."""
        lots = (lot or NO_NUMBER for (_, _, lot), many in self._kept[at].items() if many)
        return [*dict.fromkeys(lots)]

    def named(self, at: int, typed: str) -> str:
        """A typed lot as the book spells it. Raises ``Invalid`` if the line has no such lot."""
        lots = self.of(at)
        found = [each for each in lots if each.casefold() == typed.casefold()]
        if typed and lots and not found:
            raise self._which(at)
        return typed if typed in found else next(iter(found), "")

    def coming_back(self, at: int, units: int, lot: str, *, is_all: bool) -> ByLot:
        """The lots of ``units`` of a line. Raises ``Invalid`` where they would be a guess."""
        if not (lot or is_all) and self.of(at)[1:]:
            raise self._which(at)
        kept = {e: n for e, n in self._kept[at].items() if lot in ("", e[2] or NO_NUMBER)}
        found, left = ByLot(), units * self._sizes[at]
        if lot and left > (most := sum(kept.values())):
            said = say("the buyer has only {0} of lot {1}", most // self._sizes[at], lot)
            raise Conflict(
                say("{0}: {1}", say("line {0}", at + 1), said),
                hint=say("record a separate return for each lot"),
                field="lots",
            )
        for goods, many in kept.items():
            if part := min(left, many):
                found[goods], left = part, left - part
        return found

    def _which(self, at: int) -> Invalid:
        question = say("which lot is being returned? The buyer has: {0}", ", ".join(self.of(at)))
        return Invalid(
            say("{0}: {1}", say("line {0}", at + 1), question),
            hint=say("read the lot on the pack, and enter it (--lot)"),
            field="lots",
        )
