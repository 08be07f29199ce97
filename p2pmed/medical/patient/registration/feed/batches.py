"""Prefetches and decrypts patient records in batches for a change feed, logging each access.

A batch is never larger than all before it together, so a reader who stops early is audited for at
most twice what it got. A record that was opened ahead is opened again if it may have changed since:
after a second, or once something other than a new record or an audit entry has been stored.
The feed is ``follow``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.errors import P2pmedError
from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.patient.timelines import RECORDS, OrdinaryRecords, TimelineItem
from p2pmed.medical.record.access import visitor_records

if TYPE_CHECKING:
    from p2pmed.medical.patient.registration.context import RegistrationContext
    from p2pmed.node.lifecycle.news import Unread

RECORDS_MAX: Final = 256
ENTRIES_MAX: Final = 1_024
"""Of a batch, with the transactions between its records."""
FRESH_MS: Final = 1_000
HARMLESS: Final = ("audit.", "record.add", "record.part")
"""Types that change nothing about other records, or about who may read them."""


class Batches:
    """Reads new transactions in batches for a change feed, decrypting patient records ahead."""

    def __init__(self, node: RegistrationContext, unread: Unread, later: Unread) -> None:
        """``later`` gives what is stored from now on."""
        self._node, self._unread, self._later = node, unread, later
        self._items: dict[bytes, TimelineItem] = {}
        self._opened_ms = 0
        self._taken = 0
        """How many records the reader has used in a row before they were outdated."""

    def __contains__(self, record: bytes) -> bool:
        return record in self._items

    @property
    def size(self) -> int:
        """How many records the next batch may have."""
        return min(max(1, self._taken), RECORDS_MAX)

    def next(self) -> list[tuple[Entry, bytes]]:
        """Return the feed's next batch of transactions, each with a cursor to resume from.

        Empty if there is none yet.
        """
        batch, records = list[tuple[Entry, bytes]](), 0
        try:
            for entry in self._unread.in_order():
                batch.append((entry, self._unread.cursor()))
                records += entry.kind in RECORDS
                if records == self.size or len(batch) == ENTRIES_MAX:
                    break
        except P2pmedError:
            if not batch:  # else these would be lost; the next batch meets the error again
                raise
        return batch

    async def open(self, records: list[Entry]) -> None:
        """Audit and decrypt ``records``, in place of the last batch."""
        self._has_news()
        self._items = {}
        self._items = await self._open(records) if records else {}
        self._opened_ms = self._node.desk.now_ms()

    def take(self, record: bytes) -> TimelineItem | None:
        """Take a decrypted record from the current batch; ``None`` if it is absent or stale."""
        if record not in self._items:
            return None
        if self._has_news() or abs(self._node.desk.now_ms() - self._opened_ms) > FRESH_MS:
            self._items, self._taken = {}, 0
            return None
        self._taken += 1
        return self._items.pop(record)

    def _has_news(self) -> bool:
        """Whether a transaction that may change a record was stored since the last call."""
        kinds = {entry.kind for entry in self._later}
        return not all(kind.startswith(HARMLESS) for kind in kinds)

    @reads_to("show")
    async def _open(self, records: list[Entry]) -> dict[bytes, TimelineItem]:
        node, by_patient = self._node, dict[bytes, OrdinaryRecords]()
        for entry in records:
            by_patient.setdefault(entry.envelope.subject, OrdinaryRecords()).add(entry.id)
        node.sessions.must_be_open()
        await node.catch_up()
        for patient in by_patient:
            await visitor_records.refresh(node, patient)
            await node.desk.find_parts(patient)
        items: dict[bytes, TimelineItem] = {}
        async with node.reader.reading(records):
            for patient, ids in by_patient.items():
                found = await node.timelines.held_items(patient, only=ids, purpose=None)
                items |= {item.id: item for item in found}
        return items
