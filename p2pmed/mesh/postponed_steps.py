"""At a county, a step waits for the steps that its ``refs`` name (edition 7).

Bundles reach a county in any order, so an entry may be ordered there while its predecessor is
*awaited*: absent, a spend whose village's block has not come, or waiting itself. The entry is then
*postponed*. It is executed once nothing that it names is awaited, by the anchor of its own block or
by ``entry.resume``, as of the time at which it would have been executed without waiting.
If a predecessor is still absent when the entry's own block is anchored, the entry is refused.

No transaction type knows of this: naming the predecessor in ``refs`` is enough. From edition 10 a
village does the same for the types that are ``joint``, whose logs may come to it much later.
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Sequence
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Registry
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import BlockContext, Readable, Verdict, View
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh import outcomes
from p2pmed.values import replace
from p2pmed.wire.codec import Bytes32, NonNegativeInt, OptionalId, Text, TimeMs, Wire

if TYPE_CHECKING:
    from p2pmed.mesh.machine import MedicalMachine

SINCE: Final = 7
JOINT_SINCE: Final = 10


class Postponed(Wire):
    """An entry that waits, with the circumstances in which it will be executed."""

    after: tuple[Bytes32, ...]
    """Those of its ``refs`` that were awaited."""
    kind: Text
    hlc: Annotated[int, msgspec.Meta(ge=0, le=2**62)]
    written_for: OptionalId
    ledger: Bytes32
    height: NonNegativeInt
    time_ms: TimeMs
    witnessed: bool
    """Whether it counts even if its author is revoked."""


class _Released(Wire):
    """Only its key counts."""


_POSTPONED: Final = Table("postponed", Postponed, b"ow")
"""Key: transaction id (32)."""
_RELEASED: Final = Table("released", _Released, b"oa")
"""Key: id of an anchor (32) + id of a postponed entry that it executed (32)."""


def postpones(rules: Registry) -> bool:
    """Whether a county under these rules lets every step wait for its predecessors."""
    resume = rules.find(outcomes.RESUME_TYPE, 1)
    return resume is not None and resume.since >= SINCE


def postpones_joint(rules: Registry) -> bool:
    """Whether a village under these rules lets a ``joint`` step wait for its predecessors."""
    resume = rules.find(outcomes.RESUME_TYPE, 1)
    return resume is not None and resume.since >= JOINT_SINCE


def postpone(
    view: View,
    entry: Entry,
    after: Sequence[bytes],
    context: BlockContext,
    *,
    witnessed: bool = False,
) -> None:
    """Let ``entry`` wait for the entries ``after``; those that follow it then wait too."""
    row = Postponed(
        after=tuple(after),
        kind=entry.kind,
        hlc=entry.envelope.hlc,
        written_for=entry.envelope.ledger,
        ledger=context.ledger,
        height=context.height,
        time_ms=context.time_ms,
        witnessed=witnessed,
    )
    _POSTPONED.put(view, row, entry.id)
    outcomes.note_awaited(view, entry.id)


def is_postponed(state: Readable, entry_id: bytes) -> bool:
    """Whether an entry is ordered here and waits for a predecessor."""
    return _POSTPONED.get(state, entry_id) is not None


def all_postponed(state: Readable) -> Iterator[tuple[bytes, Postponed]]:
    """Every postponed entry, by id."""
    return _POSTPONED.scan(state)


def is_step_due(state: Readable, entry_id: bytes, executed: Container[bytes] = ()) -> bool:
    """Whether a postponed entry has nothing left to wait for, given that ``executed`` are."""
    row = _POSTPONED.get(state, entry_id)
    return row is not None and all(
        ref in executed or not outcomes.is_awaited(state, ref) for ref in row.after
    )


def release(
    machine: MedicalMachine, entry: Entry, view: View, context: BlockContext, *, by: bytes = b""
) -> Verdict:
    """Execute a postponed entry and store its outcome. ``by`` is the anchor that does so."""
    row = _POSTPONED.get(view, entry.id)
    assert row is not None
    _POSTPONED.delete(view, entry.id)
    then = replace(context, ledger=row.ledger, height=row.height, time_ms=row.time_ms)
    verdict = outcomes.execute_spend(machine, entry, view, then, witnessed=row.witnessed)
    outcomes.keep_outcome(view, entry, verdict)
    if by:
        _RELEASED.put(view, _Released(), by, entry.id)
    return verdict


def give_up(
    view: View, entry: Entry, *, by: bytes, reason: Rejection = Rejection.REFERENCE_MISSING
) -> Verdict:
    """Refuse a waiting entry as its own ledger did, usually for a missing predecessor."""
    verdict = Verdict(code=reason.value)
    _POSTPONED.delete(view, entry.id)
    outcomes.keep_outcome(view, entry, verdict)
    outcomes.forget_awaited(view, entry)
    _RELEASED.put(view, _Released(), by, entry.id)
    return verdict


def released_by(state: Readable, anchor: bytes) -> list[bytes]:
    """The postponed entries that an anchor has executed."""
    return [name for name, _ in _RELEASED.scan(state, anchor)]
