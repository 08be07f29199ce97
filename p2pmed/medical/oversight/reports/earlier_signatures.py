"""Whether a period that another version of the program signed has new entries since.

Rule: an update alone never changes a signed report. Each version counts a little differently, so
such a report keeps its signed numbers until somebody adds to its period or corrects it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.exports import running_version
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.countries import countries
from p2pmed.medical.oversight.reports.definitions import starter
from p2pmed.medical.oversight.reports.rules import ReportDefine
from p2pmed.medical.oversight.reports.sealed_sums import Sums
from p2pmed.medical.oversight.reports.tally import Count
from p2pmed.medical.record.access.clinic import clinic_of

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

VERSION: Final = "?version"
"""Among ``Sums.names``: the version that counted. None before 0.5.0 has said so."""
_CORRECTS: Final = {
    "record.amend": "supersedes",
    "record.retract": "record",
    "stock.undo": "moved",
    "stock.strike": "moved",
}
"""Transaction types that correct an earlier one, with the field that names it."""
_DATED: Final = ("stock.move", "stock.count", "stock.settle")
_OF_ANY_PERIOD: Final = ("patient.link", "patient.unlink", "record.shred", "catalogue.define")


def form_of(signed: Sequence[Sums], *, weekly: bool) -> ReportDefine | None:
    """The definition of most of these reports, if it was shipped then and no longer is.

    For a period without a published definition. Of two that are as common, the earlier holds.
    """
    forms = [e.definition for e in sorted(signed, key=lambda e: e.at) if not e.definition.since]
    if not forms or (found := max(forms, key=forms.count)).weekly != weekly:
        return None
    is_shipped = any(found == starter(weekly=weekly, country=each) for each in countries())
    return None if is_shipped else found


async def stands(node: Records, signed: Sums, now: Count) -> bool:
    """Whether a difference between ``signed`` and ``now`` comes only from an update."""
    is_same_version = dict(signed.names).get(VERSION) == running_version()
    return not (is_same_version or await _has_new_entries(node, signed, now))


async def _has_new_entries(node: Records, signed: Sums, now: Count) -> bool:
    """Whether the facility has written something since the signature that bears on the period."""
    desk = node.desk
    first, last = ((day - DAY_ZERO).days for day in (now.period.first, now.period.last))
    async for entry in desk.paced(_since(node, signed)):
        if entry.id in now.records or entry.kind in _OF_ANY_PERIOD:
            return True
        if entry.kind in _DATED and getattr(desk.body(entry), "day", 0) <= last:
            return True
        if entry.kind in _CORRECTS:
            old = desk.find(getattr(desk.body(entry), _CORRECTS[entry.kind], b""))
            is_signed = old is not None and old.envelope.wall <= signed.at
            is_of_period = old is not None and old.envelope.wall >= desk.days.begins_ms(first)
            if is_signed and (is_of_period or entry.envelope.subject in now.people):
                return True
    return False


def _since(node: Records, signed: Sums) -> Iterator[Entry]:
    """The facility's transactions that had not arrived when the report was signed."""
    desk, read = node.desk, dict[bytes, list[int]]()
    for author, count in signed.read:
        read.setdefault(author, []).append(count)
    for log_key, end in desk.logs.frontier():
        if clinic_of(desk).is_own(log_key.author):
            counts = read.get(log_key.author, [])
            if len(counts) <= 1 and len(desk.logs.of_author(log_key.author)) == 1:
                yield from desk.logs.undropped(log_key, sum(counts), end)
            else:  # a restored device has several logs, which a signature does not tell apart
                later = desk.logs.undropped(log_key, 0, end)
                yield from (each for each in later if each.envelope.wall > signed.at)
