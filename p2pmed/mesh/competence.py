"""Who may do what, asked at the time of the act: refusals and flags.

Rule of this file: the person whose word it is (``Envelope.actor``; without one, the device
itself as a holder) is asked for a qualification that is valid at block time, for the scope that
the type names (``Kind.scope``) and the author's place. Kinds with signers of their own (a surgical
checklist, an emergency) ask for each signer's scope themselves.

* An *ordered* act of power (a dispense, a claim) is refused by the named reason.
* A *mergeable* one is care that was given: it is applied, and **flagged** with the reason, for
  ever and alike on every node; a later qualification does not lift the flag.
* A ledger that has never ordered a ``qual.issue`` knows nobody's qualification, and asks for
  none: a network without a register goes on working. From the first one on, all acts are asked.

Before an act is ordered, the same is said provisionally, at the estimated time. Implements
``spec/care.md``, section 1.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.qualifications import qualification_fault
from p2pmed.wire.codec import Bytes32, Text, Wire


class Flag(Wire):
    """That an act was recorded although its actor was not qualified for it."""

    actor: Bytes32
    """The person, or the device that acted without one."""
    scope: Text
    reason: Text
    """Name of the ``Rejection`` that an ordered act would have had."""


FLAGS: Final = Table("unqualified", Flag, b"uq")
"""Key: id of an act that was recorded and flagged (32)."""


def flag_of(view: Readable, entry_id: bytes) -> Flag | None:
    """The flag of a transaction that was applied, or ``None`` if its actor was qualified."""
    return FLAGS.get(view, entry_id)


def flags(view: Readable) -> Iterator[tuple[bytes, Flag]]:
    """Every flagged transaction's id, in ascending order, and its flag."""
    return FLAGS.scan(view)


def refuse_unqualified(kind: Kind[Any], act: Act[Any], view: Readable) -> Rejection | None:
    """Why an ordered act is refused for its actor's lack of a qualification."""
    return _unfit(act, view, kind.scope) if kind.ordered and kind.scope else None


def flag_transaction(kind: Kind[Any], act: Act[Any], view: View) -> None:
    """Note at a mergeable act that was applied that its actor was not qualified."""
    if not kind.scope or kind.ordered:
        return
    unfit = _unfit(act, view, kind.scope)
    if unfit is not None:
        flag = Flag(actor=_actor(act), scope=kind.scope, reason=unfit.value)
        FLAGS.put(view, flag, act.entry.id)


def _actor(act: Act[Any]) -> bytes:
    return act.entry.envelope.actor or act.entry.author


def _unfit(act: Act[Any], view: Readable, scope: str) -> Rejection | None:
    return qualification_fault(
        view, _actor(act), scope, act.context.time_ms, place=act.member.place
    )
