"""The search index over the FHIR resources that this device may read: three of the node's views.

One has who everybody is, and is soon complete; one has all records. The third gives these the
chart's statuses, and is brought up to date only for those who see a status, since it reads whole
charts. Whoever asks about one patient waits for that patient only. What a search finds is opened,
and audited, in the name of the requester.
"""

from __future__ import annotations

from array import array
from collections.abc import Iterable, Sequence, Set
from functools import lru_cache
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, Protocol

from p2pmed.functions.views import View
from p2pmed.medical.exchange.resources.index_table import CHOSEN_INDEX, IndexTable
from p2pmed.medical.exchange.resources.record import Held, directory_of
from p2pmed.medical.exchange.resources.record_indexer import (
    known_to_ledger,
    read_patient,
    read_person,
    read_record,
    read_statuses,
)
from p2pmed.medical.fhir.rest.outcomes import RestError
from p2pmed.medical.fhir.rest.parameters import table_text
from p2pmed.medical.fhir.rest.tables import INDEXES, TABLES, TERMS
from p2pmed.medical.record.consent import Purpose
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals import Referrals
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.chart import Charts
    from p2pmed.medical.patient.timelines import Timelines

    class _IndexContext(Records, Protocol):
        charts: Charts
        referrals: Referrals
        resources: Index
        timelines: Timelines


WAIT_S: Final = 5.0
"""For everybody's records, before a client is asked to come again."""
A_SLICE: Final = 512
VERSION: Final = int.from_bytes(blake2b(f"12 {table_text()}".encode(), digest_size=4).digest())
"""Raise the number in it when terms are made otherwise, or the tables change."""

RESOURCES: Final = View(
    name="fhir resources",
    version=VERSION,
    tables=TABLES,
    terms=tuple((name, f"{columns} WITHOUT ROWID") for name, columns in TERMS.items()),
    indexes=(*INDEXES, CHOSEN_INDEX),
    fill=read_patient,
)
PEOPLE: Final = View(
    name="fhir people", version=VERSION, tables={}, categories=(), fill=read_person
)
"""It writes into the tables of ``RESOURCES``."""
STATUS_VIEW: Final = View(
    name="fhir standings", version=VERSION, tables={}, fill=read_statuses, of_chart=True
)
"""So does this one. A patient's views are filled in the order of their names, so it comes last."""


class Index:
    """``node.resources``: the FHIR search index over the records that this node can read."""

    def __init__(self, node: _IndexContext) -> None:
        self._node = node
        self.begins: Final = lru_cache(4_096)(self._begins)
        self._table: IndexTable | None = None
        self._seen: object = None
        self.known: dict[tuple[str, str], Held] = {}
        """What is known of members and staff, by type and id."""

    @property
    def table(self) -> IndexTable:
        """The FHIR search index, as far as it is built. Raises ``Locked``."""
        sql = self._node.views.connection(RESOURCES, PEOPLE)
        if self._table is None or self._table.sql is not sql:
            self._table, self._seen, self.known = IndexTable(self.begins, sql), None, {}
        return self._table

    def _begins(self, day: int) -> int:
        try:
            return self._node.desk.days.begins_ms(day)
        except OverflowError, ValueError:  # a year that no clock has
            return day * 86_400_000

    def is_missing(self, patients: Iterable[bytes] | None) -> bool:
        """Whether the index is incomplete because a record could not be decrypted.

        It considers ``patients``, or all indexed patients if that is ``None``.
        """
        return bool(self.table.lacking(patients, most=1))

    async def whole(self, patients: Iterable[bytes], *, restated: bool = False) -> None:
        """Index all records of ``patients`` that can be decrypted here; if ``restated``, with
        today's statuses. May be cancelled at any time.
        """
        await self._prepare()
        await self._node.views.refresh(*_views(restated), patients=patients)

    async def follow(self, patients: Iterable[bytes]) -> None:
        """Update the FHIR index with what was written about ``patients`` since they were
        indexed.
        """
        await self._prepare()
        table = self.table
        await self.whole([each for each in patients if (table.looked(each) or (True,))[0]])

    async def deletions(self) -> object:
        """A mark that changes whenever a right to something in the index may have ended."""
        await self._prepare()
        return self._node.views.deletions()

    async def remaining(self, found: Sequence[int], among: Set[int] | None = None) -> array[int]:
        """``found`` with 0 for each resource that is gone, or not ``among`` these numbers."""
        left = array("q")
        async for number in self._node.desk.paced(found, A_SLICE):
            now = number if among and number in among else self.table.number_now(number)
            left.append(now if among is None or now in among else 0)
        return left

    async def people(self) -> None:
        """Index all patients' demographics.

        Raises ``RestError`` if that takes long; indexing goes on, so that the client can ask again.
        """
        await self._soon(PEOPLE)

    async def everybody(self, *, restated: bool = False) -> None:
        """Index all records of all patients for a FHIR search; ``restated`` as in ``whole``."""
        await self._soon(*_views(restated))

    async def filled(self) -> None:
        """Wait until all records of all patients are indexed, however long it takes."""
        await self._prepare()
        await self._node.views.refresh(PEOPLE)
        await self._node.views.refresh(RESOURCES, STATUS_VIEW)

    async def _soon(self, *views: View) -> None:
        await self._prepare()
        if unread := await self._node.views.refresh(*views, patience_s=WAIT_S):
            raise RestError(
                503,
                say("search: {0} patients are still to be looked at", unread),
                hint="ask again in a minute; a search for one patient (patient=ID) need not wait, "
                "and with the header `Prefer: handling=lenient` you get what is found in these",
            )

    async def _prepare(self) -> None:
        """Have what others refer to: members, staff, and the node's own directory."""
        node = self._node
        await node.views.refresh(RESOURCES, PEOPLE, patients=filter(None, [directory_of(node)]))
        table, seen = self.table, (node.desk.logs.grown, node.sessions._number)
        if seen != self._seen:
            known = {(each.type, each.id): each for each in known_to_ledger(node)}
            if known != self.known:
                table.drop(b"")
                for each in known.values():
                    table.add(b"", each)
            self._seen, self.known = seen, known
        await self._beyond()

    async def _beyond(self) -> None:
        """Have what an emergency or a passphrase opens, for as long as it does."""
        node, opened = self._node, self._node.opener.beyond_views()
        for (patient,) in self.table.sql.execute(
            "SELECT patient FROM looked WHERE beyond"
        ).fetchall():
            if patient not in opened:
                node.views.read_again(patient)
        for patient in opened:
            await node.views.refresh(*_views(restated=True), patients=[patient])
            about = node.desk.about(patient)
            written = 1 + sum(not entry.kind.startswith("audit.") for entry in about)
            with node.sessions.unattended():  # nobody asked to read these
                if self.table.looked(patient) != (True, written):
                    await read_record(node, patient, _go_on, Purpose.UPKEEP, written)
                    await read_statuses(node, patient, None, _go_on, is_announced=False)


def _views(restated: bool) -> tuple[View, ...]:
    return (RESOURCES, PEOPLE, STATUS_VIEW) if restated else (RESOURCES, PEOPLE)


async def _go_on() -> None:
    """One patient in an emergency is read in one go."""
