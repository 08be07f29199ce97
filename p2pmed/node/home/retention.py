"""Prune old transactions once a day, by this node's settings."""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS
from p2pmed.kinds.fields import DAY_MS
from p2pmed.mesh.posts import POSTS, KeptPosts, Posts
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

log = logging.getLogger("p2pmed.node")

FIRST_S: Final = 600
"""After the start, when peers are in sight."""
EVERY_S: Final = 86_400
FINAL_S: Final = 10
_NO_MESSAGES: Final = Posts("-", ())
_PRUNED_AT: Final = b"pruned at"
"""Row of ``Space.LOCAL`` where entries expire: the last pass, in seconds since 1970 (8)."""


async def keep_pruning(node: OperatorPort) -> None:
    """Once a day, as long as the node runs.

    Where entries expire nobody is asked, so a pass that is due begins at the start: a program may
    never run for ten minutes.
    """
    expires = node.inner.shell.config.retention.expiry_days is not None
    clock, disk = node.inner.world.clock, node.desk.disk
    wait_s = FIRST_S
    if expires:
        last_s = int.from_bytes(disk.get(Space.LOCAL, _PRUNED_AT) or b"", "big")
        wait_s = min(max(last_s + EVERY_S - clock.wall_ms() // 1_000, 0), EVERY_S)
    while True:
        await asyncio.sleep(wait_s)
        wait_s = EVERY_S
        try:
            if expires:
                await _release_last_entry(node)
            count, size = await node.prune()
        except REQUEST_ERRORS:
            continue  # it has no ledger yet
        if expires:
            disk.stage(Space.LOCAL, _PRUNED_AT, (clock.wall_ms() // 1_000).to_bytes(8, "big"))
            await node.desk.flush()
        if size:
            log.info("deleted %d old transactions; %d bytes are free", count, size)


async def _release_last_entry(node: OperatorPort) -> None:
    """Let this device's last transaction expire, if it is due, by writing an empty one after it.

    A log's last transaction is never deleted, so an idle device's last message would stay forever.
    """
    desk = node.desk
    last = desk.logs.entry(desk.own_log, desk.logs.next_seq(desk.own_log) - 1)
    body = node.body(last) if last else None
    if last is None or body == _NO_MESSAGES or not desk.knows(POSTS.name, POSTS.version):
        return
    days = node.inner.shell.config.retention.days.get(last.kind)
    if isinstance(body, KeptPosts):
        days = body.keep_days
    if days is None or node.inner.world.clock.wall_ms() < last.envelope.wall + days * DAY_MS:
        return
    with suppress(*REQUEST_ERRORS, TimeoutError), node.sessions.unattended():
        receipt = await node.submit(_NO_MESSAGES)
        await receipt.final(timeout=FINAL_S)  # without a quorum, a later pass deletes it
