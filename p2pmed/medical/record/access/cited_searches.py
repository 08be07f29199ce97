"""Send the audit entry of a search to the clinics whose patients it has opened.

A search names nobody (``searches.py``), so a county cannot tell whom it concerns. Its author
therefore cites it for each patient who was registered at another place.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import TYPE_CHECKING, Final

from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.searches import SEARCHES, AuditSearch
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.world import many_reads

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

UNWRITTEN_MAX: Final = 4_096
"""Searches that are remembered until they are written; some are prepared and never are."""


class CitedSearches:
    """Remembers whom a prepared search is about, and cites it once it is written."""

    def __init__(self, node: RecordAccess) -> None:
        self._node = node
        self._patients: dict[bytes, list[bytes]] = {}
        """By a search's nonce."""

    def prepared(self, search: AuditSearch, patients: Collection[bytes]) -> None:
        """Note whose records a search opens."""
        if self._is_only_place():
            return
        with many_reads(self._node.desk.disk, len(patients)):
            from_elsewhere = sorted(filter(self._is_from_elsewhere, patients))
        if from_elsewhere:
            self._patients[search.nonce] = from_elsewhere
        if len(self._patients) > UNWRITTEN_MAX:
            del self._patients[next(iter(self._patients))]

    async def written(self, entries: Iterable[Entry]) -> None:
        """Cite those of these audit entries that are searches about other places' patients."""
        for entry in entries if self._patients else ():
            body = self._node.body(entry) if entry.envelope.subject == SEARCHES else None
            if isinstance(body, AuditSearch) and body.nonce in self._patients:
                await self._node.desk.cite(self._patients.pop(body.nonce), [entry.id])

    def _is_only_place(self) -> bool:
        """Whether no other place is known, so that nobody was registered elsewhere."""
        desk = self._node.desk
        if desk.counties or desk.asking.has_county:
            return False
        return len({each.place for _, each in MEMBER_TABLE.scan(desk.state())}) < 2

    def _is_from_elsewhere(self, patient: bytes) -> bool:
        node, state = self._node, self._node.state()
        if (row := patient_row(state, patient)) is None or row.author == node.key:
            return False
        there, here = member(state, row.author), member(state, node.key)
        return there is not None and here is not None and there.place != here.place
