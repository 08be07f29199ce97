"""Contradictions: two facts, each fine alone, that cannot both be right.

Rule: a contradiction is kept, shown, and resolved by a person's signed decision; never dropped.
Its id is a hash of the two transactions' ids in byte order, so the county and both villages
name it alike, whichever each saw first.

Two ways in:

* a check answers ``Refusal``: the machine opens the discrepancy beside the refused verdict. Where
  two ledgers spent one thing, that happens at the county, which executes both (``county.py``);
* the county tells a village of one by ``discrepancy.report``.

One way out: ``discrepancy.resolve``. The verdicts stay as they are; settlement is a new fact. A
later decision takes the place of an earlier one that its author knew. A ledger that could not see
the contradiction keeps the decision all the same: its devices were told by the county.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Any, Final

import msgspec

from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import CodeText, FieldFault
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import OVERSEER_ROLES, Role, role_texts
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.wire.codec import Bytes32, OptionalId, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest


class Ruling(StrEnum):
    """A person's decision about a discrepancy."""

    FIRST_STANDS = "first_stands"
    SECOND_STANDS = "second_stands"
    BOTH_STAND = "both_stand"
    NEITHER_STANDS = "neither_stands"


class Discrepancy(Wire):
    """Two transactions that cannot both be right; ``first`` is the one this ledger saw first."""

    reason: CodeText
    """The rejection's name."""
    first: Bytes32
    second: Bytes32
    time: TimeMs
    """Block time when it was seen here."""
    resolved_by: OptionalId = b""
    """The ``discrepancy.resolve`` transaction, or empty while open."""
    ruling: str = ""

    @property
    def id(self) -> bytes:
        """The same in every ledger."""
        return discrepancy_id(self.first, self.second)


class Decision(Wire):
    """What a person decided of a contradiction that this ledger has not seen."""

    resolved_by: Bytes32
    ruling: str


class DiscrepancyReport(Wire):
    """``discrepancy.report``: an overseer reports a conflict between two ledgers' transactions."""

    first: EntryId
    second: EntryId
    reason: CodeText

    def __post_init__(self) -> None:
        if self.first == self.second:
            raise FieldFault.of("second", "a transaction cannot contradict itself")


class DiscrepancyResolve(Wire):
    """``discrepancy.resolve``: a person's decision about a contradiction."""

    discrepancy: Bytes32
    ruling: Ruling
    reason: CodeText


DECIDED_ELSEWHERE: Final = "decided-in-other-county"
"""The reason of a decision that its author only repeats."""

_DISCREPANCIES: Final = Table("discrepancy", Discrepancy, b"dc")
"""Key: discrepancy id (32)."""


_DECISIONS: Final = Table("decision", Decision, b"dd")
"""Key: discrepancy id (32)."""
_transaction: Final = Family(everywhere=True)


def discrepancy_id(first: bytes, second: bytes) -> bytes:
    """The name of the contradiction between two transactions, in either order."""
    return labelled_digest("discrepancy", min(first, second) + max(first, second))


def find_discrepancy(view: Readable, discrepancy: bytes) -> Discrepancy | None:
    """The discrepancy with this id."""
    return _DISCREPANCIES.get(view, discrepancy)


def open_discrepancies(view: Readable) -> tuple[Discrepancy, ...]:
    """Those that nobody has resolved, in order of their ids."""
    return tuple(row for _, row in _DISCREPANCIES.scan(view) if not row.resolved_by)


def decided_discrepancies(view: Readable) -> tuple[Discrepancy, ...]:
    """Those with a decision, in order of their ids."""
    return tuple(row for _, row in _DISCREPANCIES.scan(view) if row.resolved_by)


def is_discrepancy_decided(view: Readable, name: bytes) -> bool:
    """Whether a person has decided it."""
    return bool(_decided_by(view, name))


def decision_of(view: Readable, name: bytes) -> Decision | None:
    """The decision about a contradiction that this ledger has not seen itself."""
    return _DECISIONS.get(view, name)


def _decided_by(view: Readable, name: bytes) -> bytes:
    known = _DISCREPANCIES.get(view, name) or _DECISIONS.get(view, name)
    return known.resolved_by if known is not None else b""


def decide(view: View, name: bytes, by: bytes, ruling: Ruling) -> None:
    """Settle a discrepancy, also one that this ledger may see later."""
    row = _DISCREPANCIES.get(view, name)
    if row is None:
        _DECISIONS.put(view, Decision(resolved_by=by, ruling=ruling.value), name)
        return
    resolved = msgspec.structs.replace(row, resolved_by=by, ruling=ruling.value)
    _DISCREPANCIES.put(view, resolved, name)


def record_discrepancy(view: View, reason: str, first: bytes, second: bytes, time_ms: int) -> bytes:
    """Open the discrepancy, unless it is known (open or resolved); return its id."""
    name = discrepancy_id(first, second)
    if _DISCREPANCIES.get(view, name) is None:
        row = Discrepancy(reason=str(reason), first=first, second=second, time=time_ms)
        decision = _DECISIONS.get(view, name)
        if decision is not None:
            row = msgspec.structs.replace(
                row, resolved_by=decision.resolved_by, ruling=decision.ruling
            )
        _DISCREPANCIES.put(view, row, name)
    return name


def withdraw_discrepancy(view: View, first: bytes, second: bytes) -> None:
    """Drop an open discrepancy whose refused transaction counts after all."""
    name = discrepancy_id(first, second)
    if not is_discrepancy_decided(view, name):
        _DISCREPANCIES.delete(view, name)


@_transaction(
    "discrepancy.report",
    DiscrepancyReport,
    roles=OVERSEER_ROLES,
    traits=(TransactionTrait.AUTOMATIC,),
)
def _report(act: Act[DiscrepancyReport], view: View) -> None:
    """Opens the discrepancy wherever it is ordered; told twice it changes nothing."""
    body = act.body
    record_discrepancy(view, body.reason, body.first, body.second, act.context.time_ms)


def _earlier_decision(body: DiscrepancyResolve, state: Readable) -> tuple[bytes, ...]:
    earlier = _decided_by(state, body.discrepancy)
    return (earlier,) if earlier else ()


def _check_resolve(act: Act[DiscrepancyResolve], view: View) -> Checked:
    earlier = _decided_by(view, act.body.discrepancy)
    unseen = earlier and earlier not in act.entry.envelope.refs
    return Rejection.DISCREPANCY_RESOLVED if unseen else None


@_transaction(
    "discrepancy.resolve",
    DiscrepancyResolve,
    _check_resolve,
    follows=_earlier_decision,
    roles=OVERSEER_ROLES | role_texts(Role.HOSPITAL),
    since=5,
)
def resolve_discrepancy(act: Act[DiscrepancyResolve], view: View) -> None:
    """Refused `discrepancy_resolved` when there is a decision that its author did not know; no
    verdict changes.
    """
    decide(view, act.body.discrepancy, act.entry.id, act.body.ruling)


KINDS: Final[tuple[Kind[Any], ...]] = (_report, resolve_discrepancy)
