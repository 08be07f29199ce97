"""Write this device's health report: each day, when it changes, and before a drive leaves."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS, StorageError
from p2pmed.exports import running_version
from p2pmed.identity.roles import Role
from p2pmed.kinds.fields import DAY_MS
from p2pmed.mesh.health import (
    FINDINGS_MAX,
    HEALTH,
    REPORTS,
    DeviceHealth,
    Reported,
    Trouble,
    is_code,
)
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.node.home.restore_gap import write_gaps
from p2pmed.replica.county_sync.sync_times import SyncTimes
from p2pmed.replica.maintenance.findings import NodeFinding, judge

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

EMBEDDED_S: Final = 600
"""An embedded node waits so long, so that a short script writes only its own entries."""
LEDGER_S: Final = 60
"""How long a new device may take to get a ledger, before it reports that it has none."""
FIRST_LOOK_S: Final = 5
LOOK_S: Final = 60
DAILY_MAX: Final = 12
"""Reports of one run in a day, beside those for drives: a finding may come and go."""


async def keep_reporting(node: NodePort) -> None:
    """Background task: report whenever that is due. It looks more often just after the start."""
    with suppress(TimeoutError):
        await asyncio.wait_for(node.findings.reports_begin.wait(), EMBEDDED_S)
    await node.inner.changes.until(lambda: node.ledger, LEDGER_S)
    written, pause_s = Counter[int](), FIRST_LOOK_S
    while True:
        today = node.desk.clock.wall_ms() // DAY_MS
        if written[today] < DAILY_MAX and await report_health(node):
            written = Counter({today: written[today] + 1})
        await asyncio.sleep(pause_s)
        pause_s = min(2 * pause_s, LOOK_S)


async def report_health(node: NodePort, *, is_due: bool = False) -> bool:
    """Write a report if it ``is_due``, or today's says something else; whether one was written.

    A mesh with older rules, or a full disk, writes none: the county then shows the last one's date.
    """
    core = node.inner.core
    if not node.has_medicine or not node.desk.knows(HEALTH, 1):
        return False
    await write_gaps(node)  # a node that is opened only to fill a drive runs no background task
    with suppress(*REQUEST_ERRORS, StorageError), node.sessions.unattended():
        await node.catch_up()
        if core.is_placing or core.trust.is_revoked(node.key) or _is_only_reader(node):
            return False
        last = REPORTS.get(node.state(), node.key, core.own_log.incarnation)
        facts = node.findings.facts()
        line_ms = core.component(SyncTimes).received.by_line or (last.health.line_ms if last else 0)
        health = DeviceHealth(
            version=running_version(),
            backed_up_ms=max(0, facts.backed_up_ms or 0),
            free_mb=None if facts.free_bytes is None else facts.free_bytes // 1_000_000,
            credential_ms=facts.credential_ms[1] if facts.credential_ms else 0,
            line_ms=line_ms,
            findings=troubles(judge(facts)),
        )
        if is_due or _is_new(health, last, facts.now_ms):
            await node.submit(health)
            return True
    return False


def troubles(findings: Iterable[NodeFinding]) -> tuple[Trouble, ...]:
    """Findings as every member may read them. Which secret is weak is not said."""
    found = []
    for each in findings:
        check = each.check if is_code(each.check) else "other"
        code = each.code if is_code(each.code) and check != "security" else check
        found.append(Trouble(check, code, each.level == "fail"))
    return tuple(dict.fromkeys(found))[:FINDINGS_MAX]


def _is_new(health: DeviceHealth, last: Reported | None, now_ms: int) -> bool:
    return last is None or _gist(last.health, last.written_ms) != _gist(health, now_ms)


def _gist(health: DeviceHealth, at_ms: int) -> tuple[object, ...]:
    """What makes a new report due when it changes."""
    days = [each // DAY_MS for each in (at_ms, health.backed_up_ms, health.line_ms)]
    return health.version, health.credential_ms, set(health.findings), days


def _is_only_reader(node: NodePort) -> bool:
    """A county's only device needs no report, which every village would have to store."""
    scope = node.inner.core.scope
    return Role.COUNTY in scope.roles and not any(
        row.place == scope.own_place and not row.revoked and device != node.key
        for device, row in MEMBER_TABLE.scan(node.state())
    )
