"""Remember whose bills are settled, so that the list of debts need not open their records.

A stamp is a keyed hash of all that the bills of a patient, prescription or pack were made of. Its
key exists only while the node is unlocked. Unsettled bills get a row of the same form, so a locked
disk does not tell who owes. A stamp spares work and is never shown: every role gets the same sums.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.insurance.cashier.receipts import PRICED, price_name
from p2pmed.medical.insurance.cashier.rows import GOODS_STAMPS, PATIENT_STAMPS
from p2pmed.medical.insurance.cashier.rules import (
    CANCELLED,
    SETTLEMENTS,
    ReceiptContent,
    ReceiptRow,
)
from p2pmed.medical.insurance.cashier.views import ISSUED
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.supply.prices import PRICES_SET

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.functions.local import LocalTable
    from p2pmed.medical.insurance.cashier.context import CashierContext

TAG_BYTES: Final = 8
_NAME_BYTES: Final = 16


def prices_set(desk: Desk) -> int:
    """How many list prices were ever published."""
    return int(desk.views.query(PRICES_SET, "SELECT count(*) FROM price_set")[0][0])


def tagger(node: CashierContext) -> Callable[[bytes], bytes]:
    """Hashes names under a key that exists only while the node is unlocked. Raises ``Locked``."""
    box = node.keys.box_public
    key = node.sessions._vault.agree(public_key_id(box), box, b"p2pmed bills")[:32]
    return lambda name: blake2b(name, key=key, digest_size=TAG_BYTES).digest()


class BillStamps:
    """The stamps, as one search for debts reads and renews them. Raises ``Locked``.

    ``terms`` is what holds for all bills, such as the prices that were called a mistake.
    """

    def __init__(self, node: CashierContext, terms: object) -> None:
        self._node, self._disk, self._tag = node, node.desk.disk, tagger(node)
        self._terms = self._tag(repr(terms).encode())
        self._changes = Counter[bytes]()
        self._covered: set[bytes] = set()

    async def count_changes(self, sales: Iterable[tuple[ReceiptRow, ReceiptContent]]) -> None:
        """Count the receipts under each name, and the cancellations and decisions of each paper.

        ``sales`` are the recent ones. They, a list and a new day may each give an item a price.
        """
        desk, state = self._node.desk, self._node.state()
        names = [
            *(name for (name,) in desk.views.query(ISSUED, "SELECT visit FROM patient_receipt")),
            *(key[:_NAME_BYTES] for key, _ in SETTLEMENTS.scan(state)),
            *(row.receipt for _, row in CANCELLED.scan(state)),
            *self._node.scheme.drafts.decided(),
        ]
        async for name in desk.paced(names, 1_024):
            self._changes[self._tag(name)] += 1
        async for _, paid in desk.paced(sales, 32):
            self._changes.update(self._tag(price_name(each.item)) for each in paid.lines)
        self._changes[self._tag(PRICED)] = (desk.days.this_day() << 32) + prices_set(desk)

    async def settled(self, subjects: Mapping[bytes, Iterable[bytes]]) -> set[bytes]:
        """Those whose bills were all settled, and nothing that they were made of has changed."""
        paced = self._node.desk.paced
        # One pass over each table: a look-up for each subject costs ten times as much.
        patients = {key: row async for key, row in paced(PATIENT_STAMPS.rows(self._disk), 1_024)}
        goods = {key: row async for key, row in paced(GOODS_STAMPS.rows(self._disk), 1_024)}
        return {
            subject
            async for subject, entries in paced(subjects.items())
            if (row := patients.get(subject) or goods.get(self._tag(subject)))
            if self._is_settled(subject, entries, row)
        }

    def _is_settled(self, subject: bytes, entries: Iterable[bytes], row: bytes) -> bool:
        tags = [row[at : at + TAG_BYTES] for at in range(TAG_BYTES, len(row), TAG_BYTES)]
        if is_same := row[:TAG_BYTES] == self._stamp(subject, entries, tags, is_settled=True):
            self._covered.update(tags)
        return is_same

    def covers(self, receipt: bytes) -> bool:
        """Whether a receipt is on a bill that ``settled`` has found unchanged."""
        return self._tag(receipt) in self._covered

    def renew(
        self, subject: bytes, entries: Iterable[bytes], names: Iterable[bytes], *, is_settled: bool
    ) -> None:
        """``names`` are its receipts and claims, and the names that a new receipt may bear."""
        (table, key), tags = self._place(subject), sorted(map(self._tag, {*names}))
        row = b"".join((self._stamp(subject, entries, tags, is_settled=is_settled), *tags))
        if table.get(self._disk, key) != row:
            table.put(self._disk, key, row)

    def _place(self, subject: bytes) -> tuple[LocalTable, bytes]:
        if self._node.patients.is_known(subject):
            return PATIENT_STAMPS, subject
        return GOODS_STAMPS, self._tag(subject)

    def _stamp(
        self, subject: bytes, entries: Iterable[bytes], tags: Iterable[bytes], *, is_settled: bool
    ) -> bytes:
        changes, person = (
            [self._changes[e] for e in tags],
            linked_pseudonyms(self._node.state(), subject),
        )
        return self._tag(repr((self._terms, person, sorted(entries), changes, is_settled)).encode())
