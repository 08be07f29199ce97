"""Find the pairs of entries of which the later one's writer had not seen the earlier.

A writer says what it lacked (``record/access/concurrent_writes.py``). Where it cannot, or has not
yet, the times at which the entries came here give a guess.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cache, partial
from itertools import combinations
from typing import TYPE_CHECKING, Final, NamedTuple

from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access.concurrent_writes import first_missing
from p2pmed.medical.record.access.shared_rows import shares_rows
from p2pmed.medical.record.links import links_of
from p2pmed.medical.record.records import first_record_version
from p2pmed.mesh.colleagues import JOINED_FACILITY_TABLE
from p2pmed.mesh.membership import is_revoked

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext

LATE_MS: Final = 120_000
"""Arrivals are noted each minute, so an entry that took longer was held up."""


class TimedRecord(NamedTuple):
    """A record with the times of its first version. All laptops sort these alike."""

    hlc: int
    record: bytes
    entry: Entry
    came_ms: int
    knew_until_ms: int
    """Its writer may have lacked whatever came here after this time."""
    joined: int
    """When its writer first became one of the clinic, as a hybrid clock; 0 for a founder."""
    linked: int
    """When its registration was last linked to another, likewise."""
    is_told: bool
    """Whether its writer can say what it lacked."""


class UnseenPair(NamedTuple):
    """Two entries by different laptops."""

    earlier: TimedRecord
    later: TimedRecord
    is_sure: bool
    """``False``: the later one's writer may have had the earlier after all."""


def unseen_pairs(
    node: VisitsContext, records: Iterable[bytes], *, as_named: bool = False
) -> list[UnseenPair]:
    """List the pairs among these records, in the order of their later entries.

    Their first versions are compared, unless ``as_named``.
    """
    found, missed = list[UnseenPair](), cache(partial(first_missing, node.desk))
    for earlier, later in combinations(sorted(_timed(node, records, as_named=as_named)), 2):
        if earlier.entry.author == later.entry.author:
            continue
        first, late_ms = (
            missed(later.entry, earlier.entry.log_key),
            earlier.came_ms - later.knew_until_ms,
        )
        if (first is not None and earlier.entry.seq >= first) or _was_closed(earlier, later):
            found.append(UnseenPair(earlier, later, is_sure=True))
        elif late_ms > 0:
            found.append(UnseenPair(earlier, later, late_ms > LATE_MS and not later.is_told))
    return sorted(found, key=lambda each: each.later.hlc)


def _was_closed(earlier: TimedRecord, later: TimedRecord) -> bool:
    """Whether the laptops were not one clinic yet, or the registrations not one person."""
    is_other = earlier.entry.envelope.subject != later.entry.envelope.subject
    linked = min(earlier.linked, later.linked) if is_other else 0
    return later.hlc < max(earlier.joined, later.joined, linked)


def _timed(
    node: VisitsContext, records: Iterable[bytes], *, as_named: bool
) -> Iterator[TimedRecord]:
    state, has_notes = node.state(), shares_rows(node.desk)
    for record in dict.fromkeys(records):
        if entry := node.find(record if as_named else first_record_version(state, record)):
            wall, author = entry.envelope.wall, entry.author
            came = wall if author == node.key else node.arrivals.came_ms(entry)
            knew = node.arrivals.received_before_ms(entry) if came - wall > LATE_MS else came
            joined = min(
                (row.hlc for _, row in JOINED_FACILITY_TABLE.scan(state, author)), default=0
            )
            links = (node.find(each.id) for each in links_of(state, entry.envelope.subject))
            linked = max((each.envelope.hlc for each in links if each), default=0)
            is_told = has_notes and not is_revoked(state, author)
            yield TimedRecord(
                entry.envelope.hlc, record, entry, came, knew, joined, linked, is_told
            )
