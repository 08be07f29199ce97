"""Notice that a lost computer of version 0.7.0 may have taken a day's stock deductions with it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.identity.release import version_order
from p2pmed.medical.supply.stockbook.rules import STOCK_COUNT_TABLE
from p2pmed.mesh.health import last_report
from p2pmed.mesh.membership import all_revocations, is_distrusted, member, revocation_of

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk

BOOKS_AT_ONCE: Final = (0, 8)
"""Earlier versions kept what patients got on their own disk until midnight."""


def may_lack_deductions(desk: NodeDesk, place: str) -> bool:
    """Whether a place has lost such a computer, and has counted nothing since."""
    state = desk.state()
    for device in dict.fromkeys(each for each, _ in all_revocations(state)):
        lost, report = member(state, device), last_report(state, device)
        if lost is None or lost.place != place or not (report and is_distrusted(state, device)):
            continue
        revocation = desk.find(revocation_of(state, device))
        if revocation and () < (version_order(report.health.version) or ()) < BOOKS_AT_ONCE:
            counts = STOCK_COUNT_TABLE.scan(state, place.encode() + b"\0")
            if all(row.hlc < revocation.envelope.hlc for _, row in counts):
                return True
    return False
