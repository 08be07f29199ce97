"""The finding of a village whose line to the county has carried nothing for hours, with the cause.

Whether something gets through is read from the two times (``node.sync``). The last dial only says
why not. A laptop without the county's address repeats what its colleague has reported, under
the check `line`, which nobody repeats.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.discovery.diagnosis import Cause
from p2pmed.functions.columns import minute_text
from p2pmed.mesh.health import last_report
from p2pmed.mesh.membership import member
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.county_sync.device_news import DeviceNews
from p2pmed.replica.county_sync.sync_times import SyncTimes
from p2pmed.replica.maintenance.findings import COUNTY_SILENT_MS, NodeFinding
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.discovery.events import Listed
    from p2pmed.node.ports import NodePort

UNREACHED_MS: Final = 3 * 3_600_000
TRYING_MS: Final = 60_000
"""After a start or a sleep the times are old, and the line gets this long to come up. Until then
only a warning that stood before goes on."""

_LINE_TEXTS: Final = {
    "line_down": (
        say("the line is down, or the county's computer is off"),
        say(
            "if web pages open, call the county; if not, check the router, its cable and its data "
            "credit. Meanwhile a USB drive will do"
        ),
    ),
    "line_portal": (
        say("a web page answers in the county's place"),
        say("open any web page in a browser, and sign in or pay there"),
    ),
    "county_off": (
        say("the county's program is not running, or a sign-in page blocks the line"),
        say("open any web page, and sign in if it asks; otherwise call the county"),
    ),
    "line_stalls": (
        say("the line opens, but loses large packets or is too slow"),
        say("tell whoever provides the line; meanwhile a USB drive will do"),
    ),
    "line_fails": (
        say("the county's computer cannot be reached"),
        say("find out why: `p2pmed doctor`"),
    ),
    "line_away": (
        say("this computer has no line of its own, and another laptop here is not connected"),
        say("switch that laptop on; meanwhile a USB drive will do"),
    ),
    "county_behind": (
        say("the county's computer answers, but is not up to date itself"),
        say("go on recording, and call the county"),
    ),
}
_CODES: Final[dict[Cause | None, str]] = {
    Cause.NO_LINE: "line_down",
    Cause.PORTAL: "line_portal",
    Cause.NOT_RUNNING: "county_off",
    Cause.STALLS: "line_stalls",
}


def line_findings(node: NodePort) -> Iterator[NodeFinding]:
    """At most one: that nothing has passed between this village and its county for hours."""
    core, shell = node.inner.core, node.inner.shell
    if not node.desk.asking.has_county or core.trust.is_revoked(node.key):
        return
    if not shell.links.is_started or (since := _stuck_since(node)) is None:
        return
    is_waking = shell.finder.awake_ms < TRYING_MS
    own = _reported_code(node, [node.key], since) if is_waking else _own_code(node)
    if code := own or _colleagues_code(node, since, is_waking=is_waking):
        why, do = _LINE_TEXTS[code]
        says = say("nothing has reached the county since {0}: {1}", minute_text(since), why)
        yield NodeFinding("county" if own else "line", code, "warn", says, do)


def _stuck_since(node: NodePort) -> int | None:
    """Since when nothing has come from the county, or has gone there; ``None`` if not for hours."""
    core, now = node.inner.core, node.desk.clock.wall_ms()
    times = core.component(SyncTimes)
    received, by_line = times.received_ms, times.received.by_line
    if received and now - by_line > COUNTY_SILENT_MS:  # the village lives by drives
        return None
    oldest = times.oldest_unanchored()
    waiting = [oldest.envelope.wall] if oldest else []
    # If the county has said that it holds the entry, the line is not what it waits for.
    holds, counties = core.gossip.peer_next_seq, core.scope.counties()
    if oldest and any(holds(each, oldest.log_key) > oldest.seq for each in counties):
        waiting = []
    since = min([received] * bool(received) + waiting, default=now)
    return since if now - since >= UNREACHED_MS else None


def _own_code(node: NodePort) -> str:
    """Why this computer's line fails; empty if nobody gave it an address of the county."""
    core, shell = node.inner.core, node.inner.shell
    lines = [each for each in shell.finder.listed() if is_county_line(node, each)]
    causes = [shell.links.cause_at(each.address) for each in lines]
    connected = [each.peer for each in lines if each.peer in core.links]
    if connected and Cause.STALLS not in causes:
        # Else entries are flowing, and a backlog of days takes its time.
        return "county_behind" if all(map(core.component(SyncTimes).is_behind, connected)) else ""
    # Of several addresses, the one that gets furthest tells most.
    known = (code for cause, code in reversed(_CODES.items()) if cause in causes)
    return next(known, "line_fails" if lines else "")


def is_county_line(node: NodePort, listed: Listed) -> bool:
    """Whether a person gave this address, and it leads to the county or may do so."""
    known = member(node.state(), listed.peer) if listed.peer else None
    return listed.is_typed and (
        not COUNTY_ROLES.isdisjoint(known.roles) if known else listed.is_far
    )


def _reported_code(node: NodePort, devices: Iterable[bytes], since: int) -> str:
    """The cause that one of these devices has reported of its own line in this outage."""
    reports = filter(None, (last_report(node.state(), each) for each in devices))
    troubles = (e for each in reports if each.written_ms > since for e in each.health.findings)
    return next((e.code for e in troubles if e.check == "county" and e.code in _LINE_TEXTS), "")


def _colleagues_code(node: NodePort, since: int, *, is_waking: bool) -> str:
    core = node.inner.core
    devices = core.component(DeviceNews).devices_at(core.scope.own_place)
    others = [each for each in devices if each != node.key and not core.trust.is_revoked(each)]
    if code := _reported_code(node, others, since):
        return code
    if is_waking or core.scope.counties() or not core.component(SyncTimes).received.by_line:
        return ""
    away = (last_report(node.state(), each) for each in others if each not in core.links)
    return "line_away" if any(each and each.health.line_ms for each in away) else ""
