"""A node's life between opening and closing: its shell, background tasks and applications."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Iterable, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Closed, OutOfReach, P2pmedError
from p2pmed.node.admin.earlier.lost_rules import await_other_laptops, leave_lost_rules
from p2pmed.node.admin.known_roots import keep_retirements
from p2pmed.node.admin.own_ledger import keep_own_ledger
from p2pmed.node.application import Task
from p2pmed.node.home.retention import keep_pruning
from p2pmed.node.hosting.applications import log_failure
from p2pmed.node.joining.own_vote import give_back_vote
from p2pmed.node.status.old_programs import clear_outdated_list
from p2pmed.node.status.validator_findings import log_validator_findings
from p2pmed.replica.county_sync.anchors.followed_mesh import is_following_county
from p2pmed.storage.row_repair import MARK
from p2pmed.storage.sqlite import SqliteDisk

if TYPE_CHECKING:
    from p2pmed.node.node import Node

log = logging.getLogger("p2pmed.node")

HALT_PAUSE_S: Final = 1.0


@asynccontextmanager
async def running(
    node: Node, *, listen: bool, network: bool, commands: bool
) -> AsyncIterator[None]:
    """Run the node within the block. Without ``network`` it writes only what it is asked to."""
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(node.inner.shell.run(listen=listen, network=network))
        if network:
            await leave_lost_rules(node)
            stack.push_async_callback(give_back_vote, node)  # after the tasks, which offer it
        tasks = [*(_tasks(node) if network else ()), node.sessions._watch]
        await stack.enter_async_context(_in_background(node, tasks))
        for application in node.applications:
            await stack.enter_async_context(application.running(node))
        if network:
            await stack.enter_async_context(node.inner.adoptions.running())
        if commands and network:
            from p2pmed.node.control.control_server import serve_embedded

            await stack.enter_async_context(serve_embedded(node, node.sessions.folder))
        if isinstance(disk := node.inner.world.disk, SqliteDisk):
            stack.callback(disk.stop_waiting_for_locks)  # first, for every later step may write
        yield


async def _log_halts(node: Node) -> None:
    reported = ""
    async for _ in node.inner.changes.rounds(HALT_PAUSE_S):
        if (halted := node.inner.halted) and halted != reported:
            log.error("the ledger is halted: %s", halted)
        reported = halted


def _tasks(node: Node) -> Iterator[Task]:
    folder = node.sessions.folder
    for application in node.applications:
        yield from application.tasks(node)
    yield from node.services.hooks("tasks", (*node.services.built_in, *node.functions))
    if node.call_queues:
        from p2pmed.node.machines.upkeep import tend

        yield partial(tend, node, list(node.call_queues.values()))
        yield partial(log_validator_findings, node)
    groups = (each for each in node.inner.core.registry.skippable if each.endswith(".calls.group"))
    for name in sorted(each.partition(".")[0] for each in groups if node.has_medicine):
        from p2pmed.node.machines.county_rows import keep_in_step

        queue = next((each for each in node.call_queues.values() if each.rules.name == name), None)
        yield partial(keep_in_step, node, name, queue)
    if is_following_county(node.inner.core.scope.roles):
        from p2pmed.node.joining.anchor_writer import keep_anchoring

        yield partial(keep_anchoring, node)
    yield partial(await_other_laptops, node)
    yield partial(_log_halts, node)
    yield partial(keep_pruning, node)
    yield partial(keep_own_ledger, node)
    yield partial(clear_outdated_list, node)
    yield partial(keep_retirements, node, folder)


@asynccontextmanager
async def _in_background(node: Node, tasks: Iterable[Task]) -> AsyncIterator[None]:
    with node.sessions.unattended():  # a task takes the context in which it was made
        started = [asyncio.create_task(_outlasting(each)) for each in tasks]
    for task in started:
        task.add_done_callback(log_failure)
    try:
        yield
    finally:
        for task in started:
            task.cancel()
        await asyncio.gather(*started, return_exceptions=True)


async def _outlasting(task: Task) -> None:
    """Start a task again for as long as it fails over dropped rows that are out of reach."""
    while True:
        with suppress(OutOfReach):
            return await task()
        await asyncio.sleep(30)


def shut(node: Node) -> None:
    """Lock a node that has stopped, and fail whatever still waits for it."""
    if node.inner.met_corruption:
        (node.sessions.folder / MARK).touch()
    node.sessions.lock("the node is closed")
    for application in node.applications:
        application.closed(node)
    with suppress(P2pmedError):
        node.last_status = {**node.status(), "running": False}
    node.sessions._closed = True
    node.inner.on_stopped(Closed("the node is closed"))
    node.inner.shell.stopped.cancel()
