"""``log.gap``: a device that was restored from a backup says which time it has lost.

Only the restore knows the backup's time, so it is written down. How much of that time is still
missing is worked out from the logs that have come back (``replica/county_sync/device_news.py``).
Implements ``spec/restore.md``, section 7.
"""

from __future__ import annotations

from typing import Any, Final

from p2pmed.kinds.declarations import refuse_named_patient, transaction
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import View
from p2pmed.wire.codec import Bytes16, TimeMs, Wire

GAP: Final = "log.gap"


class LogGap(Wire):
    """``log.gap``: what its author wrote between a backup and its restore may be missing."""

    incarnation: Bytes16
    """Of the log that began with the restore."""
    since: TimeMs
    """The backup's time; 0 if the backup does not say."""
    until: TimeMs
    """When the restored device first ran."""


RESTORE_GAPS: Final = Table("restore_gap", LogGap, b"yG")
"""Key: device (32) + incarnation (16)."""


@transaction(
    GAP, LogGap, refuse_named_patient, ordered=False, since=10, traits=(TransactionTrait.AUTOMATIC,)
)
def _gap(act: Act[LogGap], view: View) -> None:
    """It names no patient, and speaks only of its author's own logs."""
    RESTORE_GAPS.put(view, act.body, act.entry.author, act.body.incarnation)


KINDS: Final[tuple[Kind[Any], ...]] = (_gap,)
