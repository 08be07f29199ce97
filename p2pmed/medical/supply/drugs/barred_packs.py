"""Why a pack must not be given: its date, a recall, its maker's records, the cold chain.

Rule: what is planned is refused, and what has happened is kept. So a hand-over is refused for what
its author knew, and applied with a discrepancy where the author could not know it, or says that the
patient had the pack already: whoever has it must be found.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.coldchain import ColdItem, holds_of, is_discarded
from p2pmed.medical.supply.drugs.lot_production import unread
from p2pmed.medical.supply.drugs.refusals import DrugRefusal
from p2pmed.medical.supply.drugs.rows import LOT_TABLE, PackRow, lot_key
from p2pmed.mesh.membership import member
from p2pmed.values import Value


class Bar(Value):
    """Something that speaks against giving a pack."""

    reason: RefusalReason
    cause: bytes = b""
    """The transaction that says so; empty for a date."""
    by: bytes = b""
    """Who wrote that."""


def bars(view: Readable, gtin: str, serial: str, row: PackRow, time_ms: int) -> Iterator[Bar]:
    """All that speaks against giving a pack at ``time_ms``, the gravest first."""
    lot = LOT_TABLE.get(view, lot_key(gtin, row.lot))
    if time_ms >= (row.expiry + 1) * DAY_MS:
        yield Bar(Rejection.LOT_EXPIRED)
    if lot is not None and lot.recalled:
        yield Bar(Rejection.LOT_RECALLED, lot.recall, lot.recalled_by)
    holder = member(view, row.holder)
    item, place = ColdItem(gtin, row.lot, serial), holder.place if holder is not None else ""
    if is_discarded(view, item, place):
        yield Bar(DrugRefusal.PACK_SPOILT)
    for cause, hold in holds_of(view, item, place):
        yield Bar(DrugRefusal.PACK_HELD, cause, hold.by)
    if (record := unread(view, gtin, row.lot)) is not None:
        yield Bar(DrugRefusal.LOT_UNRELEASED, *record)


def refusing(act: Act[Any], found: Iterator[Bar]) -> Bar | None:
    """The first of ``found`` that the author of a hand-over knew."""
    refs, author = frozenset(act.entry.envelope.refs), act.entry.author
    for bar in found:
        if not bar.cause or bar.cause in refs or bar.by == author:
            return bar
    return None
