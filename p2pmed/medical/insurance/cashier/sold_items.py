"""Remember which items each older sale has, so that a search for a price opens only those sales.

Rule: a receipt never changes, so its row is never outdated. A row only spares opening a sale that
lacks the item. Its tags are keyed as the bills' stamps are, and differ for each receipt.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Final

from p2pmed.medical.insurance.cashier.rows import SOLD_ITEMS
from p2pmed.medical.insurance.cashier.stamps import TAG_BYTES, tagger

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext
    from p2pmed.medical.insurance.cashier.rules import ReceiptContent, ReceiptRow

TAGS_STEP: Final = 8
"""A row grows by so many tags, so that its length does not count a receipt's lines."""


class SoldItems:
    """The rows, as one request reads and adds them. ``opened`` decrypts a sale by its id."""

    def __init__(
        self,
        node: CashierContext,
        opened: Callable[[bytes], tuple[ReceiptRow, ReceiptContent] | None],
    ) -> None:
        self._node, self._disk, self._opened = node, node.desk.disk, opened
        self._rows: dict[bytes, bytes] = {}
        """By sale: each bill of a list looks through much the same ones."""

    @cached_property
    def _tag(self) -> Callable[[bytes], bytes]:
        return tagger(self._node)

    def may_have(self, sales: Sequence[bytes], item: str) -> Iterator[bytes]:
        """Yield ``sales`` in their order, without those that are known to lack an item."""
        unread = [each for each in sales if each not in self._rows]
        rows = zip(unread, SOLD_ITEMS.get_all(self._disk, unread), strict=True)
        self._rows |= {sale: row or b"" for sale, row in rows}
        for sale in sales:
            row = self._rows[sale]
            if row[:TAG_BYTES] != self._tag(sale):  # it is new, or this device had another key
                self._note(sale)
                yield sale
            elif self._tag(sale + b"+" + item.encode()) in row:
                yield sale

    def _note(self, sale: bytes) -> None:
        if found := self._opened(sale):
            names = [b"", *(b"+" + each.item.encode() for each in found[1].lines)]
            names = [*dict.fromkeys(names)]
            names += (b"-%d" % at for at in range(-len(names) % TAGS_STEP))
            self._rows[sale] = row = b"".join(self._tag(sale + each) for each in names)
            SOLD_ITEMS.put(self._disk, sale, row)
