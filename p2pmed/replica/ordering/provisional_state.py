"""The overlay of one node: what is stored and not yet final, on the state of its home ledger.

Rule: it says *provisional* in every context, judges by the rules of the next block, and takes the
best estimate of that block's time, which may only restrict.
"""

from __future__ import annotations

from collections.abc import Callable

from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.overlay import Kept, Overlay, Waits
from p2pmed.ledger.state import APPLIED, BlockContext, Readable, Verdict, View, Weight, ordinary
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.copies import TAKE, Taker, applied_before, copy_verdict
from p2pmed.mesh.copies import has_copies as takes
from p2pmed.mesh.machine import MedicalMachine
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.world import Clock


class TakingMachine:
    """The rules, and the copies that a take names, for the provisional state."""

    def __init__(self, machine: MedicalMachine, logs: AuthorLogs) -> None:
        self._machine = machine
        # The overlay executes whatever stands in a log here, so that counts as ordered.
        self.taker = Taker(
            rules=machine.registry,
            execute=machine.apply,
            find=logs.find,
            is_ordered=lambda name, state: logs.place(name) is not None,
        )

    def apply(self, entry: Entry, view: View, context: BlockContext) -> Verdict:
        """Execute ``entry``, unless it was as a copy; and the copies that it names."""
        if applied_before(view, entry, context):
            return Verdict(code=APPLIED)
        verdict = self._machine.apply(entry, view, context)
        if entry.kind == TAKE and verdict.applied:
            self.taker.take(entry, view, context)
        return verdict


def _copy_verdict(state: Readable, entry_id: bytes) -> Verdict | None:
    row = copy_verdict(state, entry_id)
    return row.verdict if row else None


def make_overlay(
    *,
    home: LocalLedger | None,
    empty: Readable,
    waits: Waits,
    logs: AuthorLogs,
    machine: MedicalMachine,
    network: bytes,
    clock: Clock,
    present_ms: Callable[[], int],
    kept: Kept | None = None,
    weight: Weight = ordinary,
    has_copies: Callable[[Entry], bool] | None = None,
) -> Overlay:
    """Over ``home``; without one everything that is stored is provisional: over ``empty``, or over
    what was ``kept`` of it (``kept_state.py``). With ``has_copies``, which says whether a take's
    copies are here, it executes them; a county's does not.
    """
    rules = (machine.under(home.chain.rules) if home else None) or machine
    judge = TakingMachine(rules, logs) if has_copies and takes(rules.registry) else rules
    is_ready = has_copies or (lambda entry: True)

    def context(ledger: bytes, height: int, time_ms: int, rules: bytes) -> BlockContext:
        return BlockContext(
            network=network,
            ledger=ledger,
            height=height,
            time_ms=time_ms,
            provisional=True,
            rules=rules,
        )

    if home is None:
        return Overlay(
            base=empty,
            logs=logs,
            machine=judge,
            is_ready=is_ready,
            copy_verdict=_copy_verdict,
            ordered_next=lambda log_key: 0,
            context=lambda: context(b"", 0, clock.wall_ms(), b""),
            now=clock.now,
            waits=waits,
            kept=kept,
            weight=weight,
        )
    chain = home.chain
    return Overlay(
        base=chain.state,
        logs=logs,
        machine=judge,
        is_ready=is_ready,
        copy_verdict=_copy_verdict,
        ordered_next=chain.ordered_next,
        context=lambda: context(chain.ledger, chain.height + 1, chain.time_ms, chain.rules),
        now=clock.now,
        present_ms=present_ms,
        waits=waits,
        weight=weight,
    )
