"""Record each device's last sync time and connection status in the county server's ledger.

The transaction is ``county.news``.
Each device has one row, which the county's validators renew. ``news_of`` makes a date of it, for
answers to villages and for the county's page alike. Implements ``spec/questions.md``, section 7.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_LOCAL
from p2pmed.kinds.declarations import refuse_named_patient, transaction
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import View
from p2pmed.mesh.health import Reported
from p2pmed.mesh.membership import member
from p2pmed.wire.codec import Bytes32, OptionalId, TimeMs, Wire

NEWS: Final = "county.news"
DEVICES_MAX: Final = 512
"""In one transaction."""
AHEAD_MS: Final = 3_600_000
"""A date that is this far after its arrival comes from a wrong clock."""
MISDATED: Final = frozenset({"clocks_apart", "clock_behind", "ledger_ahead"})
"""Findings by which a device says that its own dates may be wrong."""


class DeviceLastSeen(Wire):
    """One device's sync status: the time up to which the county's server has all of its data."""

    device: Bytes32
    time: TimeMs
    is_linked: bool
    """Whether the device is connected to the transaction's author."""


class CountyNews(Wire):
    """A ledger transaction that records when devices last synced with the county's server.

    Its type is ``county.news``.
    """

    devices: Annotated[
        tuple[DeviceLastSeen, ...], msgspec.Meta(min_length=1, max_length=DEVICES_MAX)
    ]


class NewsRow(Wire):
    """A device's sync status in the county's ledger: how recent its data is, and its connection."""

    time: TimeMs = 0
    linked_to: OptionalId = b""
    """The validator that was last connected to it, unless that has reported the disconnection."""


DEVICE_NEWS: Final = Table("device_news", NewsRow, b"yn")
"""Key: device (32)."""


def is_ahead(report: Reported, now_ms: int) -> bool:
    """Whether a device's status report is dated after its arrival, as when its clock is fast."""
    return report.written_ms > (report.arrived_ms or now_ms) + AHEAD_MS


def is_misdated(report: Reported | None, now_ms: int) -> bool:
    """Whether a device's last health report shows that its clock cannot be trusted."""
    if report is None:
        return False
    return is_ahead(report, now_ms) or any(e.code in MISDATED for e in report.health.findings)


def news_of(
    *, heard_ms: int, written_ms: int, arrived_ms: int, report: Reported | None, now_ms: int
) -> int:
    """The time up to which everything that a device wrote has arrived; 0 if unknown.

    ``heard_ms`` is its row's time. A log has no holes, so its newest entry proves the same for the
    time at which it was written, unless the clock was wrong: devices behind a neighbour or a
    courier have no other news. ``arrived_ms`` is when a block ordered that entry, or 0.
    """
    times = [heard_ms if heard_ms <= now_ms + AHEAD_MS else 0]
    if not is_misdated(report, now_ms):
        times.append(written_ms if written_ms <= (arrived_ms or now_ms) + AHEAD_MS else 0)
        times.append(report.written_ms if report else 0)
    return min(now_ms, max(times))


@transaction(
    NEWS,
    CountyNews,
    refuse_named_patient,
    roles=frozenset({"county", "hospital"}),
    ordered=False,
    prunable=True,
    since=9,
    concerns=CONCERNS_LOCAL,
    traits=(TransactionTrait.AUTOMATIC,),
)
def _news(act: Act[CountyNews], view: View) -> None:
    """It names no patient. A member's time moves forward, but not beyond the block's; only the
    validator that reported a line reports its end.
    """
    author, now = act.entry.author, act.context.time_ms
    for each in act.body.devices:
        if member(view, each.device) is not None:
            row = DEVICE_NEWS.get(view, each.device) or NewsRow()
            other = b"" if row.linked_to == author else row.linked_to
            time = min(now, max(row.time, each.time))
            DEVICE_NEWS.put(view, NewsRow(time, author if each.is_linked else other), each.device)


KINDS: Final[tuple[Kind[Any], ...]] = (_news,)
