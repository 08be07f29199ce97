"""Detect when chained ledger merges skip blocks, so that original call results are unknown.

Ledger C imports B, which had imported A. If C already has those blocks of A, or is A, it skips
them. Its replay of B then lacks A's calls, and no longer shows what B's callers were answered.
``spec/machines.md``, section 11.
"""

from __future__ import annotations

from typing import Final

from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import BlockContext, Readable, View
from p2pmed.wire.codec import NonNegativeInt, Wire

SINCE: Final = 9


class _Nested(Wire):
    height: NonNegativeInt
    has_gap: bool


_NESTED: Final = Table("nested_import", _Nested, b"iN")
"""Key: importing ledger at a county, else zeros (32) + outer ledger (32) + inner ledger (32)."""


def note_nested(view: View, context: BlockContext, inner: bytes, height: int, done: int) -> None:
    """Record that a ledger being merged in had itself merged another ledger, ``inner``, before.

    This is noted for each ledger being imported, for ``inner``'s blocks up to ``height``.
    Its blocks up to ``done`` were executed here before, and are skipped now.
    """
    for line in context.imported:
        key = _key(context, line)
        row = _NESTED.get(view, key, inner) or _Nested(0, False)
        if inner not in line and row.height < height:
            _NESTED.put(view, _Nested(height, row.has_gap or row.height < done), key, inner)


def has_gap(state: Readable, context: BlockContext) -> bool:
    """Whether blocks were skipped while replaying the history of a ledger that is being merged.

    With nested imports, this is about the innermost ledger.
    """
    rows = _NESTED.scan(state, _key(context, context.imported[-1])) if context.imported else ()
    return any(row.has_gap for _, row in rows)


def _key(context: BlockContext, line: tuple[bytes, ...]) -> bytes:
    return (context.line[-1] if context.line else bytes(32)) + line[-1]
