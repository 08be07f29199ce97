"""How a mesh takes newer rules while its members update their programs one by one.

Theory of operation. A newer program judges by the ledger's rules as before (``editions.py``).
It says which rules it knows (``mesh.ready``); when the seats are ready, the ledger is told to take
newer ones (``mesh.rules``). That ends the epoch like any change of seats, so nobody judges by the
new rules before the block that names them is final, and nobody by the old ones afterwards.

=====================================  ====================================================
who                                    what happens
=====================================  ====================================================
updated, the mesh not yet              votes on, by the old rules; may go back at any time
not updated when the mesh changes      carries the ledger, records, and votes when updated
gone back after the change             the same: it says that it does not know the rules
=====================================  ====================================================
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.fields import FieldFault
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.epochs import epoch_of, seal_rules
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.seats import (
    epoch_for,
    following_epoch,
    seal_with,
    speaks_for_others,
    staying,
    validator_keys,
)
from p2pmed.quorum.certificate import Epoch
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire

READY: Final = "mesh.ready"
RULES_REPORTED_MAX: Final = 8
"""Rules that a device says it knows: the newest, and what a mesh may still be at."""


class MeshReady(Wire):
    """``mesh.ready``: the author's program can judge by each of these rules, newest first."""

    rules: Annotated[tuple[Bytes32, ...], msgspec.Meta(min_length=1, max_length=RULES_REPORTED_MAX)]

    def __post_init__(self) -> None:
        if len(set(self.rules)) < len(self.rules):
            raise FieldFault.of("rules", "one stands twice")


class MeshRules(Wire):
    """``mesh.rules``: from the next epoch on the ledger is judged by these rules."""

    epoch: NonNegativeInt
    """The number of the epoch in force: said of another, it is out of date."""
    rules: Bytes32


_KNOWN: Final = Table("rules_known", MeshReady, b"ru")
"""Key: device (32)."""


def rules_reported(state: Readable, device: bytes) -> tuple[bytes, ...]:
    """The rules that ``device`` said it knows, newest first; empty if it said nothing."""
    row = _KNOWN.get(state, device)
    return row.rules if row else ()


def ready_for(state: Readable, epoch: Epoch, rules: bytes) -> list[bytes]:
    """The devices with a seat in ``epoch`` that can judge by ``rules``."""
    return [node for node in validator_keys(epoch) if rules in rules_reported(state, node)]


def _check_ready(act: Act[MeshReady], view: View) -> Checked:
    epoch = epoch_for(act, view)
    if isinstance(epoch, Rejection):
        return epoch
    return None if epoch.index_of(act.entry.author) is not None else Rejection.SEAT_UNKNOWN


@transaction(READY, MeshReady, _check_ready, local=True, traits=(TransactionTrait.AUTOMATIC,))
def _ready(act: Act[MeshReady], view: View) -> None:
    """Written by a node whose program knows newer rules than the ledger's. Refused `seat_unknown`
    without a seat.
    """
    _KNOWN.put(view, act.body, act.entry.author)


def _ruled(act: Act[MeshRules], view: View) -> Epoch | Rejection:
    """The next epoch: the same seats, as far as they may still vote."""
    epoch = epoch_for(act, view, act.body.epoch)
    if isinstance(epoch, Rejection):
        return epoch
    if not speaks_for_others(act, epoch):
        return Rejection.ROLE_MISSING
    kept = staying(view, epoch, ())
    following = following_epoch(view, epoch, kept, min(epoch.liars, (len(kept) - 1) // 3))
    if isinstance(following, Rejection):
        return following
    ready = len(ready_for(view, following, act.body.rules))
    if act.body.rules == act.context.rules or ready < following.quorum:
        return Rejection.RULES_UNREADY
    return following


def _check_rules(act: Act[MeshRules], view: View) -> Checked:
    following = _ruled(act, view)
    return following if isinstance(following, Rejection) else None


def _apply_rules(act: Act[MeshRules], view: View) -> None:
    following, epoch = _ruled(act, view), epoch_of(view)
    assert isinstance(following, Epoch)  # checked just now
    assert epoch is not None
    seal_with(view, epoch, following)
    seal_rules(view, act.body.rules)


_RULES: Final = Kind(
    name="mesh.rules",
    body=MeshRules,
    check=_check_rules,
    apply=_apply_rules,
    local=True,
    since=4,
    rules="Ends the epoch; the seats stay. By a seat or a supervisor, else `role_missing`. "
    "Refused `epoch_stale`, `change_pending`, `vote_key_missing`, `rules_unready` unless a "
    "quorum of the seats said that it knows the rules, or if they are in force already.",
    traits=(TransactionTrait.AUTOMATIC,),
)

KINDS: Final[tuple[Kind[Any], ...]] = (_ready, _RULES)
