"""Warn administrators about this facility's transactions that the county's server rejected.

This includes those that arrived after their device was revoked.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.functions.columns import when
from p2pmed.kinds.fields import DAY_MS
from p2pmed.mesh.health import HEALTH
from p2pmed.mesh.membership import revocation_of
from p2pmed.mesh.outcomes import entries_after_end
from p2pmed.node.core.maintenance.findings import Finding
from p2pmed.node.core.partial.device_news import DeviceNews
from p2pmed.sentences import joined, say

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.node.ports import Machine

TOLD_MS: Final = 60 * DAY_MS
"""After it was written: a drive goes to the county and back in half of that."""
TOLD_MAX: Final = 5
WRITE_AGAIN: Final = say(
    "it does not count at other places: remove the cause, write it again, and call the patient if "
    "it concerns one"
)
HANDED_OVER: Final = say(
    "other places are told that it may have been handed over: do not write it again, and tell the "
    "county's office"
)
_HANDING: Final = ("drug.dispense", "prescription.give")
_TECHNICAL: Final = (
    *(HEALTH, "record.part", "shred.receipt"),
    *("county.", "credential.", "entry.", "facility.", "index.", "log.", "mesh."),
)


def what_to_do(kind: str, code: str) -> str:
    """About a transaction of this type that the county refused for this reason."""
    return HANDED_OVER if kind in _HANDING and code.startswith("qualification") else WRITE_AGAIN


def _can_be_written_again(node: Machine, entry: Entry) -> bool:
    """Nobody repeats a lost device's audit entries, grants or reports."""
    core = node.inner.core
    is_care = core.records.is_care(entry.kind) and entry.kind != HEALTH
    return is_care or not core.trust.is_revoked(entry.author)


def refusal_findings(node: Machine) -> Iterator[Finding]:
    """The newest refusals; those that contradict another transaction are discrepancies instead."""
    since = node.desk.clock.wall_ms() - TOLD_MS
    refused = [
        (entry.envelope.wall, entry.id, entry.kind, verdict.code)
        for name, verdict in node.inner.core.verdicts.refusals()
        if not verdict.other and (entry := node.find(name)) and entry.envelope.wall > since
        if node.receipt(name).verdict_here.applied and _can_be_written_again(node, entry)
    ]
    for wall, name, kind, code in sorted(refused, reverse=True)[:TOLD_MAX]:
        what = say("{0} {1}", node.desk.titled(kind), name.hex()[:8])
        says = say("the county refused {0} of {1}: {2}", what, when(wall), say(node.meaning(code)))
        yield Finding("county", "county_refused", "warn", says, what_to_do(kind, code))


def _late_entries(node: Machine) -> Iterator[Entry]:
    """What people wrote on this place's lately revoked devices, and what came too late to count."""
    core, state, place = node.inner.core, node.desk.state(), node.desk.scope.own_place
    for device in core.component(DeviceNews).devices_at(place) if place else ():
        revocation = node.find(name) if (name := revocation_of(state, device)) else None
        if revocation is None or device == node.key:
            continue
        if node.desk.clock.wall_ms() - revocation.envelope.wall < TOLD_MS:
            kinds = {
                kind.name
                for kind in core.registry
                if kind.concerns.ends or core.records.is_care(kind.name)
                if not kind.name.startswith(_TECHNICAL)
            }
            late = entries_after_end(state, core.logs, device, kinds)
            yield from (each for each in late if not node.receipt(each.id).verdict.applied)


def late_findings(node: Machine) -> Iterator[Finding]:
    """Yield a warning if a lost device's entries were ignored for arriving after its revocation.

    One finding covers all such entries of this facility.
    """
    if counts := Counter(entry.kind for entry in _late_entries(node)):
        counted = sorted(counts.items())
        what = joined(", ", (say("{0} ({1})", node.desk.titled(e), n) for e, n in counted))
        says = say(
            "a lost computer's entries came after its revocation, and do not count: {0}", what
        )
        do = say(
            "register its new patients again and ask about their allergies, count the stock, and "
            "repeat the rest; records of earlier patients are on their charts"
        )
        yield Finding("county", "came_too_late", "warn", says, do)
