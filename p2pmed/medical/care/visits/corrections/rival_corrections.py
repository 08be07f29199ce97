"""Find visits that two devices changed while they were cut off from each other.

Both changes stand, so such a visit may have an order twice, or an order although it was withdrawn.
It is listed on *Today* until somebody corrects or withdraws it again.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from p2pmed.functions.views import OpenedRecord
from p2pmed.ledger.state import Readable
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.record.attendance import is_joined
from p2pmed.medical.record.records import first_record_version, record_row

WATCHED_DAYS: Final = 31
"""So long after it was written, a version is checked for a withdrawal on another device."""
TABLES: Final = {"day_amended": "first BLOB, written INT, day INT, change BLOB"}
INDEX: Final = "day_amended (first, written)"
CANDIDATES: Final = """
    SELECT patient, record, day, versions FROM day_amended JOIN (
        SELECT max(rowid) AS last, count(DISTINCT change) AS versions FROM day_amended
        GROUP BY first HAVING versions > 1 OR max(written) >= ?
    ) ON day_amended.rowid = last ORDER BY day, record
"""
"""Each visit that has several current versions, or a recent one, with the number of them."""


def view_rows(record: OpenedRecord, day: int) -> Iterator[tuple[object, ...]]:
    """Yield an index row if the record is a corrected version of a finished visit."""
    if record.first != record.id:
        # Two laptops that both answer "once" make the same change.
        change = b"" if is_joined(json_members_of(record.raw)) else record.id
        yield "day_amended", record.first, record.written_ms, day, change


def is_withdrawn_apart(state: Readable, record: bytes) -> bool:
    """Whether a visit was corrected on one device while another device withdrew it."""
    first = first_record_version(state, record)
    return first != record and bool((row := record_row(state, first)) and row.retracted)
