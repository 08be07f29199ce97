"""Keep a village's refusal of an application's transaction when its county has mended code.

A county executes a village's transactions again. It would apply one that a bug has refused, and
then the same transaction a second time when it is submitted again. A proposer gives such refusals a
block of their own, so the block's root of verdicts names them (``spec/anchors.md``, 11). Pure.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.block import verdict_leaf
from p2pmed.ledger.merkle import merkle_root
from p2pmed.ledger.state import Verdict
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.own_types import is_own_type

_MALFORMED: Final = Verdict(code=Rejection.MALFORMED.value)


def failed_in(
    rules: Registry, ledger: bytes, entries: Sequence[Entry], verdict_root: bytes
) -> frozenset[bytes]:
    """The transactions, written for ``ledger``, that one of its blocks refused for an error."""
    kinds = (rules.find(each.kind, each.envelope.kind_version) for each in entries)
    # An unknown type may be one of an application that these rules adopt later.
    if not all(kind is None or is_own_type(kind) for kind in kinds):
        return frozenset()
    if merkle_root([verdict_leaf(each.id, _MALFORMED) for each in entries]) != verdict_root:
        return frozenset()
    return frozenset(each.id for each in entries if each.envelope.ledger == ledger)
