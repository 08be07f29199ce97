"""``node.machine``: call the commands of a replicated state machine, and read its rows."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, TypeVar

from p2pmed.aio.receipts import Receipt
from p2pmed.errors import CommandFailed, ConfigError, LocalProtocolError
from p2pmed.ledger.state import Readable
from p2pmed.mesh.own_machine import SLOTS, Machine, Rules, rules_of
from p2pmed.node.joining.allowance import Allowance
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.node.ports import Operator

M = TypeVar("M", bound=Machine[Any])

BARRIER_S: Final = 10.0
"""After so long a reader looks again whether its node still has a seat."""


def bind(node: Operator, machine: type[M], allowance: Allowance) -> M:
    """An object of ``machine`` whose commands go through ``node``. Raises ``ConfigError``."""
    rules = rules_of(machine)
    read = rules.kind("read")
    if node.inner.replica.registry.find(read.name, read.version) is not read:
        raise ConfigError(
            say("{0} is not a registered transaction type", machine.__name__),
            hint="pass the class to join()",
        )
    bound = object.__new__(machine)
    bound._caller = _Caller(node, rules, allowance)
    return bound


class _Caller:
    """Each call waits as long as there is no quorum. A cancelled one may still be run later."""

    def __init__(self, node: Operator, rules: Rules, allowance: Allowance) -> None:
        self._allowance = allowance
        self._node = node
        self._rules = rules
        # The last one freed is used next, so that few rows hold outcomes. A cancelled call frees
        # its slot at once: its log orders it before the next one.
        self._slots = list(reversed(range(SLOTS)))
        self._turns = asyncio.Semaphore(SLOTS)
        """Serves callers in order; from a queue, a task that frees a slot would take it again."""

    async def call(self, name: str, /, *args: Any, **kwargs: Any) -> Any:
        arguments = self._rules.arguments(name, args, kwargs)
        async with self._turns:
            slot = self._slots.pop()
            try:
                receipt = await self._order(name, slot, arguments)
                return self._rules.result(name, self._node.final_state(), receipt.entry, slot)
            finally:
                self._slots.append(slot)

    async def current(self) -> Readable:
        """The state, with all that was final anywhere before this call."""
        node = self._node
        while (home := node.inner.replica.home) and home.engine is not None and not home.halted:
            try:
                with suppress(TimeoutError):
                    await node.read_barrier(timeout=BARRIER_S)
                    return node.final_state()
            except LocalProtocolError:
                break  # it has just lost its seat
        await self._order("read", 0, b"[]")  # only seats may ask for a barrier
        return node.final_state()

    async def _order(self, name: str, slot: int, arguments: bytes) -> Receipt:
        node, kind = self._node, self._rules.kind(name)
        while True:  # a ledger takes new commands once all its seats have them
            heard, home = node.heard, node.inner.replica.home
            node.inner.refuse_if_stopped()
            node.inner.refuse_if_halted()
            if home and node.desk.knows(kind.name, kind.version):
                break
            await node.news(heard)
        receipt = await self._allowance.submit(kind.body(slot, arguments), len(arguments))
        await node.inner.waiters.until(
            receipt.entry, lambda: bool(receipt.final_place or node.inner.halted), None
        )
        if (place := receipt.final_place) is None:
            node.inner.refuse_if_halted()
        verdict = (place or await receipt.final()).verdict
        if not verdict.applied:
            raise CommandFailed(node.meaning(verdict.code) or verdict.code)
        return receipt
