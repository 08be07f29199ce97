"""``entry.reclaim``: a device has its spends executed whose ledger it no longer lives in.

A spend counts in the order of the ledger that it was written for. After a restore that ledger may
have ended, and the blocks that ordered the spend may be lost. Its author then names it in a
reclaim: the author's present ledger executes it, and so does a county or a merged mesh when it
comes to that block. Each keeps the outcome, so none executes it twice.

A device can name its own entries, which it could have written again. From edition 8 it can also
name what a revoked device of its place wrote before the revocation, since that device is gone.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Final

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Kind, Registry
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.epochs import epoch_of
from p2pmed.ledger.execution import ordered_log_tip
from p2pmed.ledger.state import BlockContext, Readable, View
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh import outcomes, postponed_steps
from p2pmed.mesh.membership import member
from p2pmed.mesh.seats import validator_keys
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from collections.abc import Callable

    from p2pmed.mesh.county import Villages
    from p2pmed.mesh.machine import MedicalMachine

RECLAIM_TYPE: Final = "entry.reclaim"
INHERITS_SINCE: Final = 8


class EntryReclaim(Wire):
    """``entry.reclaim``: the author's spends in ``refs`` count as of this block."""


RECLAIM_KIND: Final = Kind(
    name=RECLAIM_TYPE,
    body=EntryReclaim,
    check=lambda action, view: None,
    apply=lambda action, view: None,
    local=True,
    since=10,
    rules="Written by a restored device for what it spent in an earlier ledger, also while its "
    "credential has expired; from edition 8 also for what a revoked device of its place spent. "
    "Other entries, and executed ones, are left alone.",
    traits=(TransactionTrait.UPKEEP,),
)
KINDS: Final[tuple[Kind[Any], ...]] = (RECLAIM_KIND,)


def reclaims(rules: Registry) -> bool:
    """Whether a ledger under these rules executes reclaimed spends."""
    return rules.find(RECLAIM_TYPE, 1) is not None


def is_reclaimable(rules: Registry, entry: Entry, home: bytes) -> bool:
    """Whether an entry is a spend that was written for another ledger than ``home``."""
    kind = rules.find(entry.kind, entry.envelope.kind_version)
    is_other = entry.envelope.ledger not in (b"", home)
    return is_other and outcomes.is_spend(kind) and entry.kind != "county.anchor"


def inherits(rules: Registry, state: Readable, heir: bytes, author: bytes) -> bool:
    """Whether a device may reclaim another's spends: that one is of its place, and revoked."""
    if rules.edition < INHERITS_SINCE:
        return False
    gone, own = member(state, author), member(state, heir)
    return bool(gone and own and gone.revoked and gone.place and gone.place == own.place)


def execute_reclaimed(
    machine: MedicalMachine,
    history: Villages,
    reclaim: Entry,
    view: View,
    context: BlockContext,
    *,
    anchored: Callable[[Readable, bytes], int],
) -> None:
    """Execute what ``reclaim`` names and this ledger has not executed yet.

    ``context`` is that of the block which ordered it, in this ledger or another. ``anchored`` says
    how far another ledger was executed here. At a county a step waits for its predecessors.
    """
    own = epoch_of(view)
    if own is None or reclaim.envelope.ledger != context.ledger:
        return
    is_own = own.ledger == context.ledger
    validators = own if is_own else history.epoch_at(context.ledger, context.height)
    sets_time = validator_keys(validators) == [reclaim.author]  # nobody else may date a spend back
    for entry in _named(machine.registry, history, reclaim, view, own.ledger):
        ledger = entry.envelope.ledger
        if is_own and history.first_verdict(own.ledger, entry.id) != Rejection.CARRIED:
            continue  # the predecessor executed it
        if 0 < (history.height_of(ledger, entry) or 0) <= anchored(view, ledger):
            continue
        time_ms = min(entry.envelope.wall, context.time_ms) if sets_time else context.time_ms
        then = replace(context, ledger=ledger, time_ms=time_ms)
        if after := outcomes.awaited_by(view, entry):
            postponed_steps.postpone(view, entry, after, then)
        else:
            verdict = outcomes.execute_spend(machine, entry, view, then, witnessed=False)
            outcomes.keep_outcome(view, entry, verdict)


def _named(
    rules: Registry, history: Villages, reclaim: Entry, state: Readable, home: bytes
) -> Iterator[Entry]:
    """The spends that it may name, if they are ordered here and have no outcome; oldest first."""
    named = filter(None, map(history.find, reclaim.envelope.refs))
    for entry in sorted(named, key=lambda each: (each.envelope.hlc, each.id)):
        if (
            (entry.author == reclaim.author or inherits(rules, state, reclaim.author, entry.author))
            and is_reclaimable(rules, entry, home)
            and entry.seq < ordered_log_tip(state, entry.log_key)[0]
            and outcomes.outcome_of(state, entry.id) is None
            and not postponed_steps.is_postponed(state, entry.id)
        ):
            yield entry
