"""Keep a village's refusal of an application's transaction when its county has mended code.

A county executes a village's spends again. It would apply one that a bug has refused, and then the
same transaction a second time when it is submitted again. The block's root of verdicts proves which
were refused (``spec/anchors.md``, 11). Pure.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import islice
from typing import Final

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.block import verdict_leaf
from p2pmed.ledger.merkle import merkle_root
from p2pmed.ledger.replaying import Replay
from p2pmed.ledger.state import APPLIED, CARRIED, Verdict
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.outcomes import is_spend
from p2pmed.mesh.own_types import is_own_type

SINCE: Final = 11
LEAVES_MAX: Final = 4_096
"""Hashed in one block's search. It is a rule of the ledger, as is the order of the candidates."""
_MALFORMED: Final = Verdict(code=Rejection.MALFORMED.value)


def with_failed_spends(
    replay: Replay | None, rules: Registry, ledger: bytes, entries: Sequence[Entry], root: bytes
) -> Replay | None:
    """Add to ``replay`` the spends that a block of ``ledger`` has provably found ``malformed``."""
    if rules.edition < SINCE or not (failed := _failed(rules, ledger, entries, root)):
        return replay
    return Replay(failed | replay.failed, replay.ran) if replay else Replay(failed)


def _failed(
    rules: Registry, ledger: bytes, entries: Sequence[Entry], root: bytes
) -> frozenset[bytes]:
    own, usual = dict[bytes, str](), dict[bytes, str]()
    for entry in entries:
        kind = rules.find(entry.kind, entry.envelope.kind_version)
        usual[entry.id] = APPLIED
        if kind is None or not kind.ordered or kind.everywhere:
            continue
        if entry.envelope.ledger not in (b"", ledger):
            usual[entry.id] = CARRIED
        elif is_spend(kind) and is_own_type(kind):
            own[entry.id] = kind.name
    return _search(own, usual, root) if own else frozenset()


def _search(own: dict[bytes, str], usual: dict[bytes, str], root: bytes) -> frozenset[bytes]:
    leaves = {each: verdict_leaf(each, Verdict(code=code)) for each, code in usual.items()}
    if merkle_root([*leaves.values()]) == root:
        return frozenset()
    candidates = Replay(ran=own).candidates(lambda entry: False)
    for failed in islice(candidates, max(2, LEAVES_MAX // len(leaves))):
        tried = leaves | {each: verdict_leaf(each, _MALFORMED) for each in failed}
        if merkle_root([*tried.values()]) == root:
            return failed
    return frozenset()
