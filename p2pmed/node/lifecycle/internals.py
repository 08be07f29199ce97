"""What p2pmed's own modules use of a running node, and no program should rely on.

``node.inner`` has the protocol core, the shell that drives it, and the world outside. A program
that imports p2pmed has ``Node`` and its services, which stay as they are.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Collection
from typing import TYPE_CHECKING

from p2pmed.aio.waiters import Waiters
from p2pmed.errors import Closed, CorruptRow, Unavailable
from p2pmed.node.joining.own_vote import OwnVote
from p2pmed.node.lifecycle.news import News
from p2pmed.node.lifecycle.shell import Shell
from p2pmed.replica import events as node_events
from p2pmed.replica.interface import Core
from p2pmed.replica.ordering.rule_outlines import RuleOutlines
from p2pmed.replica.replica import Replica
from p2pmed.sentences import say
from p2pmed.storage.schema import DamagedPages
from p2pmed.world import World

if TYPE_CHECKING:
    from p2pmed.node.joining.adoption import Adoptions
    from p2pmed.node.ports import OperatorPort


class Inner:
    """Internal: sends a node's commands to its protocol core, and awaits the replies."""

    adoptions: Adoptions
    """Set by ``open_node``."""

    def __init__[N: OperatorPort](
        self, node: N, shell_of: Callable[[N], Shell], replica: Replica, world: World
    ) -> None:
        self.world = world
        self.replica = replica
        """For the shell, the simulator and tests; all other code asks ``core``."""
        self.core: Core = replica
        self.waiters = Waiters()
        self.news = News(node, self.waiters)
        self.ends_at_halt = False
        """The default of ``Node.ended``."""
        self.own_vote = OwnVote(world.disk)
        self._desk = node.desk
        self._requests = 0
        self._replies: dict[int, asyncio.Future[node_events.Reply]] = {}
        self.shell = shell_of(node)
        self.changes = self.shell.changes
        self.shell.stopped.add_done_callback(self._report)

    async def ask(self, make: Callable[[int], node_events.Command]) -> node_events.Reply:
        """Give the node a command and wait for its reply; the reply's error is raised."""
        self.refuse_if_stopped()
        self.changes.must_be_own_loop()
        self._requests += 1
        future: asyncio.Future[node_events.Reply] = asyncio.get_running_loop().create_future()
        self._replies[self._requests] = future
        request = self._requests
        try:
            self.shell.put(make(request))
            reply = await future
        finally:
            self._replies.pop(request, None)
        if reply.error is not None:
            raise reply.error
        return reply

    async def until(self, holds: Callable[[], object], seconds: float = math.inf) -> bool:
        """Wait until ``holds()`` is true, or ``seconds`` have passed; returns whether it is.

        Raises what stops the node meanwhile. ``aio/changes.py`` has the rules for conditions.
        """

        def holds_while_running() -> object:
            self.refuse_if_stopped()
            return holds()

        return await self.changes.until(holds_while_running, seconds)

    def refuse_if_stopped(self) -> None:
        """Raise the error that stopped the node, if any; ``Closed`` if closed."""
        stopped = self.shell.stopped
        if stopped.cancelled():
            raise Closed("the node is closed")
        if stopped.done():
            stopped.result()

    @property
    def halted(self) -> str:
        """Why nothing will become final here; empty if it may."""
        home = self.core.home
        if home is None or not home.halted or self.core.is_placing:
            return ""
        outlines = self.core.component(RuleOutlines)
        return "" if outlines.is_seeking else outlines.advice() or home.halted

    def refuse_if_halted(self) -> None:
        """Raise ``Unavailable`` with the cause, if the ledger has halted."""
        if reason := self.halted:
            raise Unavailable(say("its ledger is halted: {0}", reason))

    async def ended(self, at_halt: bool | None) -> None:
        """See ``Node.ended``."""
        self.changes.must_be_own_loop()
        self.own_vote.is_staying = True
        stopped = self.shell.stopped
        while (self.ends_at_halt if at_halt is None else at_halt) and not stopped.done():
            self.refuse_if_halted()
            await self.changes.after(self.changes.count)
        await asyncio.wait({stopped})
        if not stopped.cancelled():
            stopped.result()

    @property
    def met_corruption(self) -> bool:
        """Whether a row was found rotten that is made again when the home opens."""
        stopped = self.shell.stopped
        failed = stopped.done() and not stopped.cancelled() and stopped.exception()
        alarms = self.news.alarms
        return isinstance(failed, CorruptRow | DamagedPages) or any(
            each.kind == "rotten_row" for each in alarms
        )

    def on_reply(self, reply: node_events.Reply) -> None:
        """Deliver the core's reply to the caller that waits for it."""
        future = self._replies.get(reply.request)
        if future is not None and not future.done():
            future.set_result(reply)

    def on_renewed(self, replica: Replica, waiting: Collection[int]) -> None:
        """After the core restarted from its disk, notify the callers whose replies were lost."""
        self.core = self.replica = replica
        self.news.renew(replica)
        for request, future in self._replies.items():
            if request not in waiting and not future.done():
                future.set_exception(
                    Unavailable(
                        "the node began again before it could answer",
                        hint="look whether it is there, and ask again",
                    )
                )
        self.waiters.moved_all()

    def _report(self, stopped: asyncio.Future[None]) -> None:
        error = None if stopped.cancelled() else stopped.exception()
        if error is not None:
            self.on_stopped(error)

    def on_stopped(self, error: BaseException) -> None:
        """Fail everything that waits for the node, which has stopped."""
        for future in self._replies.values():
            if not future.done():
                future.set_exception(error)
        self.waiters.fail(error)
        self._desk.close()
