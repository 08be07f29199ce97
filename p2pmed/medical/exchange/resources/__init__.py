"""Patients' records as FHIR resources with versions, and an index over those that may be read.

The FHIR server answers searches from it, and ``node.pathways`` finds who is on a pathway.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import lazy_exports

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.exchange.resources.index_table import IndexTable, Position, ResourceIndexRow
    from p2pmed.medical.exchange.resources.record import (
        AND_DELETED,
        DELETED,
        ResourceState,
        chains,
        directory_of,
        marks_of,
    )
    from p2pmed.medical.exchange.resources.record_indexer import known_to_ledger
    from p2pmed.medical.exchange.resources.referrals import (
        ANSWERED,
        ENDS,
        REDACTED,
        answer_task,
        note_progress,
        referral_behind,
    )

__all__ = [
    "AND_DELETED",
    "ANSWERED",
    "DELETED",
    "ENDS",
    "REDACTED",
    "IndexTable",
    "Position",
    "ResourceIndexRow",
    "ResourceState",
    "answer_task",
    "chains",
    "directory_of",
    "known_to_ledger",
    "marks_of",
    "note_progress",
    "referral_behind",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())
