"""Notices that only ask to be read, and end on this computer when somebody presses *Seen*.

A notice is known by a digest of what it says, so it comes back when it has something new to say.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING, Final

from aiohttp import web

from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.security_log import FAILURES, SecurityEvent
from p2pmed.functions.local import LocalTable
from p2pmed.replica.maintenance.damage import DROPPED_MS
from p2pmed.wire.hashing import labelled_digest
from p2pmed.world import Disk

if TYPE_CHECKING:
    from p2pmed.node.node import Node

SEEN: Final = LocalTable(b"pages.seen.", erased="never")
SEEN_MAX: Final = 256
MARK_DIGITS: Final = 16
EVENTS: Final[Mapping[str, Collection[SecurityEvent]]] = {
    "patient_tied": {SecurityEvent.PATIENT_TIED},
    "repeated_failures": FAILURES,
}
"""The events of the security log behind a finding."""


def unseen(disk: Disk, *says: object) -> str:
    """The mark by which a notice is ended; empty if it has been."""
    mark = labelled_digest("notice", "\n".join(map(str, says)).encode()).hex()[:MARK_DIGITS]
    return "" if mark.encode() in _marks(disk) else mark


def occasion(node: Node, code: str) -> int:
    """What tells a finding from a later one in the same words: the number of its last event."""
    if code == "rows_dropped":  # it has no event, and lasts for one such span
        return node.desk.clock.wall_ms() // DROPPED_MS
    events = EVENTS.get(code, ())
    return max(
        (e.number for e in staff_of(node.sessions).log.recent if e.event in events), default=0
    )


async def end_notice(node: Node, request: web.Request) -> web.StreamResponse:
    """Store the mark that a form sends, and return to the reader's first page."""
    form, desk = await request.post(), node.desk
    mark = str(form.get("mark", ""))[:MARK_DIGITS].encode()
    SEEN.put(desk.disk, b"", b" ".join([*_marks(desk.disk), mark][-SEEN_MAX:]))
    await desk.flush()
    raise web.HTTPSeeOther("/today" if form.get("to") == "/today" else "/")


async def to_first_page(request: web.Request) -> web.StreamResponse:
    """Redirect to the first page, since a sign-in may return to this form's address."""
    raise web.HTTPSeeOther("/")


def _marks(disk: Disk) -> list[bytes]:
    return (SEEN.get(disk) or b"").split()
