"""The way of a submission into the node's log: checks, the applications' hooks, and signing.

One of thousands of entries is signed a few at a time, so that votes go on meanwhile. They count
only if the log still ends where it did when the first was signed. Else they are forgotten, and
never leave the process: beside the log they would be a fork.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Denied, Invalid
from p2pmed.functions.partly_saved import note_saved
from p2pmed.functions.receipts import Receipt
from p2pmed.kinds.editions import is_applications
from p2pmed.kinds.fields import check_fields, check_types
from p2pmed.ledger.drafts import Draft, LocalRows
from p2pmed.ledger.transaction import Entry
from p2pmed.limits import REFS_MAX
from p2pmed.mesh.successors import succession_refs
from p2pmed.node.writing.ledger_types import is_in_rules, must_fit_ledger, wait_for_shapes
from p2pmed.node.writing.receipt_source import NodeReceiptSource
from p2pmed.node.writing.repeats import books, noting
from p2pmed.replica import events
from p2pmed.replica.logs.admission import LogAdmission
from p2pmed.request import current_request, running_call
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.node.node import Node

SUBMIT_MAX = 4_096
"""Transactions in one submission: a patient's whole life, sent as one FHIR transaction."""
LONG: Final = 64
"""Entries that are signed in one step: about 10 ms."""
HEAVY: Final = 8
"""The same for the parts of a long record, of 64 KiB each."""
HEAVY_BYTES: Final = 16 * 1024
TRIES: Final = 3
"""The node itself seldom writes in between; after so many times all is signed in one step."""
ADOPTION_S: Final = 10.0
"""How long an application's new type waits for the ledger, once every validator has it."""
ANNOUNCEMENT_S: Final = 5.0
"""How long it waits before that: a validator that was just updated may not have said so yet."""


class Submissions:
    """Hands submissions to the core in the order in which they came."""

    def __init__(self, node: Node) -> None:
        self._node, self._inner = node, node.inner
        self._lock = asyncio.Lock()
        self._in_line = 0
        """Submissions that have the lock, or wait for it."""

    async def write(self, drafts: Sequence[Draft], local: LocalRows | None) -> list[Receipt]:
        """See ``Node.submit_drafts``."""
        node = self._node
        if not 0 < len(drafts) <= SUBMIT_MAX:
            raise Invalid(say("{0} transactions where 1 to {1} can be", len(drafts), SUBMIT_MAX))
        last = drafts[-1].body  # what somebody says; those before it are its parts
        said = last if isinstance(last, Wire) else last([bytes(32)] * (len(drafts) - 1))
        check_types(said)
        bodies = [*(each.body for each in drafts if isinstance(each.body, Wire)), said]
        await self._until_adopted(said)
        await wait_for_shapes(node, bodies)
        node.desk.must_know(bodies)
        must_fit_ledger(node, bodies)
        self._must_not_be_a_reading(bodies)
        for draft in drafts[:-1]:
            if isinstance(draft.body, Wire):
                check_fields(draft.body)
        whole = ((each.subject, each.body) for each in drafts[:-1] if isinstance(each.body, Wire))
        await node.desk.check_public_texts([*whole, (drafts[-1].subject, said)])
        if node.inner.core.kept_answers.kept:
            await node.desk.before_writing(drafts)
        signed = tuple(self._attributed(draft) for draft in self._as_successor(drafts, said))
        local = noting(node, signed, local)
        for application in node.applications:
            local = application.before_write(node, bodies, signed, local)
        reply = await self._in_turn(signed, local)
        receipts = [Receipt(NodeReceiptSource(node), entry) for entry in reply.entries]
        self._announce(signed, receipts)
        return receipts

    def _must_not_be_a_reading(self, bodies: Sequence[Wire]) -> None:
        """Else an application's write would be open to every role. An audit entry is no work."""
        call, desk = running_call(), self._node.desk
        if not (call and call.only_reads and self._node.sessions._is_attended):
            return
        if any(desk.types.is_work(desk.kind_of(each).name) for each in bodies):
            raise Denied(
                say("{0} counts as a reading, and may not write", call.only_reads),
                hint="let it return a receipt, or give it `does`",
            )

    async def _until_adopted(self, body: Wire) -> None:
        """Wait for the ledger to adopt an application's new type, if no validator lacks it.

        That takes a few blocks, and the program's first call after its start comes sooner.
        """
        desk, inner = self._node.desk, self._inner
        kind = desk.kind_of(body)
        if not is_applications(kind) or is_in_rules(self._node, kind):
            return
        from p2pmed.node.joining.obstacles import validators_without

        def is_decided() -> bool:
            is_running = not (inner.shell.stopped.done() or inner.halted)
            return not is_running or is_in_rules(self._node, kind)

        def is_announced() -> bool:
            return is_decided() or not validators_without(inner.core, kind.name, kind.version)

        await inner.changes.until(is_announced, ANNOUNCEMENT_S)
        if is_announced():
            await inner.changes.until(is_decided, ADOPTION_S)

    def _announce(self, drafts: Sequence[Draft], receipts: list[Receipt]) -> None:
        """Tell the running request and the applications what was stored."""
        if current_request().saved and books(self._node, drafts):
            note_saved(receipts)
        for application in self._node.applications:
            application.after_write(self._node, receipts)

    def _as_successor(self, drafts: Sequence[Draft], said: Wire) -> Sequence[Draft]:
        """What every ledger judges comes after the transactions that made its author a successor.

        Else a village could refuse it before it knows for whom the author acts.
        """
        desk, first = self._node.desk, drafts[0]
        if not desk.kind_of(said).everywhere:
            return drafts
        inherited = filter(desk.is_in_logs, succession_refs(desk.so_far, desk.key))
        refs = (*first.refs, *(each for each in inherited if each not in first.refs))
        return [replace(first, refs=refs), *drafts[1:]] if len(refs) <= REFS_MAX else drafts

    def _attributed(self, draft: Draft) -> Draft:
        """``draft`` as an act of whoever is at the device, unless it names somebody."""
        actor = draft.actor or self._node.sessions._actor
        return draft if draft.actor == actor else replace(draft, actor=actor)

    async def _in_turn(self, drafts: tuple[Draft, ...], local: LocalRows | None) -> events.Reply:
        """Write ``drafts``, all or none; others wait while a long one is signed."""
        signed: tuple[Entry, ...] = ()
        step = HEAVY if any(map(_is_heavy, drafts)) else LONG
        if self._in_line or len(drafts) > step:
            self._in_line += 1
            try:
                async with self._lock:
                    signed = await self._signed(drafts, step) if len(drafts) > step else ()
            finally:
                self._in_line -= 1
        return await self._inner.ask(lambda request: events.Submit(request, drafts, local, signed))

    async def _signed(self, drafts: Sequence[Draft], step: int) -> tuple[Entry, ...]:
        for _ in range(TRIES):
            entries: list[Entry] = []
            while True:
                await yield_to_loop()
                self._inner.refuse_if_stopped()
                admission = self._inner.core.component(LogAdmission)
                if entries and not admission.is_next(entries[0]):
                    break
                if len(entries) == len(drafts):
                    return tuple(entries)
                entries += admission.sign(drafts, entries, step)
        return ()


def _is_heavy(draft: Draft) -> bool:
    data = getattr(draft.body, "data", None)
    return isinstance(data, bytes) and len(data) > HEAVY_BYTES
