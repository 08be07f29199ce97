"""Warn administrators about this facility's transactions that the county's server rejected.

This includes those that arrived after their device was revoked.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import TYPE_CHECKING, Final

from p2pmed.functions.columns import minute_text
from p2pmed.identity.revocation import may_revoke
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.membership import (
    all_revocations,
    as_enrolled,
    member,
    revocation_facts,
    revocation_of,
)
from p2pmed.mesh.outcomes import entries_after_end, is_powerless
from p2pmed.replica.county_sync.device_news import DeviceNews
from p2pmed.replica.maintenance.findings import NodeFinding
from p2pmed.sentences import join_sentences, say, say_with_id
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

REPORTED_MS: Final = 60 * DAY_MS
"""After it was written: a drive goes to the county and back in half of that."""
REPORTED_MAX: Final = 5
WRITE_AGAIN: Final = say(
    "it does not count at other places: remove the cause, write it again, and call the patient if "
    "it concerns one"
)
HANDED_OVER: Final = say(
    "other places are told that it may have been handed over: do not write it again, and tell the "
    "county's office"
)
_CAUSES_MAX: Final = 64
"""Of the entries under one subject, so many are looked at for a refusal's cause."""


class CountyRefusal(Value):
    """An entry that counts at this facility, and that the county has refused."""

    entry: Entry
    why: str
    says: str
    """The entry, its time and the reason, as a finding says them."""
    remedy: str


def _what_to_do(node: NodePort, kind: str, code: str) -> str:
    """About a transaction of this type that the county refused for this reason."""
    is_told = kind in node.desk.types.having(TransactionTrait.TOLD_IF_REFUSED)
    return HANDED_OVER if is_told and code.startswith("qualification") else WRITE_AGAIN


def _can_be_written_again(node: NodePort, entry: Entry) -> bool:
    """Nobody repeats a lost device's audit entries, grants or reports."""
    core = node.inner.core
    return core.registry.is_work(entry.kind) or not core.trust.is_revoked(entry.author)


def county_refusals(node: NodePort) -> list[CountyRefusal]:
    """The recent ones, oldest first; those that contradict an entry are discrepancies instead."""
    since = node.desk.clock.wall_ms() - REPORTED_MS
    refused = [
        (entry, verdict.code)
        for name, verdict in node.inner.core.county_verdicts.refusals()
        if not verdict.other and (entry := node.find(name)) and entry.envelope.wall > since
        if node.receipt(name).verdict_here.applied and _can_be_written_again(node, entry)
    ]
    return [
        _described(node, entry, code)
        for entry, code in sorted(refused, key=lambda each: (each[0].envelope.hlc, each[0].id))
    ]


def _described(node: NodePort, entry: Entry, code: str) -> CountyRefusal:
    what = say_with_id(node.desk.titled(entry.kind), entry.id.hex()[:8])
    why = say(node.meaning(code))
    says = say("the county refused {0} of {1}: {2}", what, minute_text(entry.envelope.wall), why)
    return CountyRefusal(entry, why, says, remedy(node, entry, code))


def _revoked_cause(node: NodePort, entry: Entry, code: str) -> Entry | None:
    """The entry itself, or one that it lacks, if the county refused that as a revoked device's."""
    causes = [entry]
    if code.endswith("_unknown"):
        subject = entry.envelope.subject
        causes += filter(None, map(node.find, entry.envelope.refs))
        causes += islice(node.desk.about(subject), _CAUSES_MAX) if subject else ()
    for each in causes:
        verdict = node.inner.core.county_verdicts.refusal(each.id)
        if verdict and verdict.code == Rejection.AUTHOR_REVOKED and each.author != node.key:
            return each
    return None


def remedy(node: NodePort, entry: Entry, code: str) -> str:
    """What to do about a refusal, or about the refusal from which it follows."""
    if (cause := _revoked_cause(node, entry, code)) is None:
        return _what_to_do(node, entry.kind, code)
    return say(
        "unless a thief wrote it, the county’s office can bring it back: it revokes {0} again, "
        "with the true `--since` or `--since never`, and `--keep` for each computer that stays",
        node.desk.describe(cause.author).name,
    )


def refusal_findings(node: NodePort) -> Iterator[NodeFinding]:
    """Yield a warning for each of the newest refusals."""
    found = county_refusals(node)[::-1]
    for each in found[:REPORTED_MAX]:
        yield NodeFinding("county", "county_refused", "warn", each.says, each.remedy)
    if found[REPORTED_MAX:]:
        do = say("Today names their patients")
        yield NodeFinding("county", "county_refused", "warn", earlier_refusals(len(found)), do)


def earlier_refusals(count: int) -> str:
    """What a finding says of those among so many refusals that have none of their own."""
    return say("earlier entries that the county refused: {0}", count - REPORTED_MAX)


def _late_entries(node: NodePort) -> Iterator[Entry]:
    """What people wrote on this place's lately revoked devices, and what came too late to count."""
    core, state, place = node.inner.core, node.desk.state(), node.desk.scope.own_place
    for device in core.component(DeviceNews).devices_at(place) if place else ():
        revocation = node.find(name) if (name := revocation_of(state, device)) else None
        if revocation is None or device == node.key:
            continue
        if node.desk.clock.wall_ms() - revocation.envelope.wall < REPORTED_MS:
            yield from late_entries_of(node, device)


def late_entries_of(node: NodePort, device: bytes) -> Iterator[Entry]:
    """What people wrote on one revoked device, and what came too late to count."""
    core = node.inner.core
    work = {kind.name for kind in core.registry if core.registry.is_work(kind.name)}
    late = entries_after_end(node.desk.state(), core.logs, device, work | core.registry.ending)
    return (each for each in late if _is_ignored(node, each))


def may_accept(node: NodePort, device: bytes) -> bool:
    """Whether this device could accept the late entries of a revoked one."""
    state = node.desk.state()
    lost, own = member(state, device), member(state, node.key)
    if lost is None or own is None or device == node.key or not is_powerless(lost):
        return False
    enrolled = revocation_facts(device, as_enrolled(state, device, lost))
    return may_revoke(revocation_facts(node.key, own), enrolled)


def _acceptable_findings(node: NodePort) -> Iterator[NodeFinding]:
    """Yield a warning for each device that this place has revoked, and whose work came since."""
    desk, since_ms = node.desk, node.desk.clock.wall_ms() - REPORTED_MS
    revocations = ((device, node.find(name)) for device, name in all_revocations(desk.state()))
    revoked = (
        device
        for device, entry in revocations
        if entry and entry.envelope.wall > since_ms
        if desk.describe(entry.author).place == desk.scope.own_place
    )
    for device in dict.fromkeys(revoked):
        if may_accept(node, device) and (what := _counted(node, late_entries_of(node, device))):
            name = desk.describe(device).name
            says = say("entries of {0} arrived after its revocation: {1}", name, what)
            do = say(
                "unless a thief wrote them, accept them: `p2pmed late {0}` lists them, and "
                "`p2pmed accept {0}` lets them count",
                device.hex()[:8],
            )
            yield NodeFinding("county", "late_work", "warn", says, do)


def _counted(node: NodePort, entries: Iterable[Entry]) -> str:
    """How many there are of each type; empty if there are none."""
    counts = sorted(Counter(entry.kind for entry in entries).items())
    texts = [say("{0} ({1})", node.desk.titled(kind), count) for kind, count in counts]
    return join_sentences(", ", texts) if texts else ""


def _is_ignored(node: NodePort, entry: Entry) -> bool:
    """A change that waits for an administrator has come, and *Today* asks about it."""
    verdict = node.receipt(entry.id).verdict
    return not verdict.applied and verdict.code != Rejection.AWAITS_ADMINISTRATOR


def late_findings(node: NodePort) -> Iterator[NodeFinding]:
    """Yield a warning if a lost device's entries were ignored for arriving after its revocation.

    One finding covers all such entries of this facility. Its revoker has one for each device.
    """
    yield from _acceptable_findings(node)
    if what := _counted(node, _late_entries(node)):
        says = say(
            "a lost computer's entries came after its revocation, and do not count: {0}", what
        )
        do = say(
            "unless a thief wrote them, ask the county’s office to accept them; otherwise register "
            "its new patients again, count the stock, and repeat the rest"
        )
        yield NodeFinding("county", "came_too_late", "warn", says, do)
