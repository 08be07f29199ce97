"""Steps of one pack whose authors did not know of each other (edition 7).

A verdict is final, so of two rival steps the one that arrives second is refused. But it has
happened, in another ledger. So it is kept here, stock and recall lists count it, and it gets a
discrepancy with each of its rivals: people see the same, whichever came first.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act
from p2pmed.kinds.tables import Table
from p2pmed.ledger.epochs import epoch_of
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.drugs.rows import lot_key
from p2pmed.mesh.discrepancies import record_discrepancy
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Text, TimeMs, Wire

SINCE: Final = 7


class Copy(Wire):
    """A pack that a place took in, and that this ledger already had at another."""

    gtin: Text
    serial: Text
    lot: Text
    holder: Bytes32
    left: NonNegativeInt | None
    """``None`` while it is unopened."""


class DispensedPackRow(Wire):
    """A pack, or part of one, that a patient got."""

    holder: Bytes32
    written: TimeMs
    whole: bool
    refused: bool


class Written(Wire):
    """When a recall was written."""

    time: TimeMs


COPIES: Final = Table("pack_copy", Copy, b"uy")
"""Key: GTIN (14) + serial + 00 + the commission (32)."""
DISPENSED_PACKS: Final = Table("pack_handed", DispensedPackRow, b"uh")
"""Key: GTIN (14) + lot + 00 + serial + 00 + the transaction (32)."""
RECALLS: Final = Table("recall_written", Written, b"uw")
"""Key: the transaction (32)."""


def is_foreign(act: Act[Any], view: Readable) -> bool:
    """Whether it was written for another ledger than the one whose state this is."""
    own = epoch_of(view)
    return own is not None and act.entry.envelope.ledger not in (b"", own.ledger)


def written_ms(act: Act[Any]) -> int:
    """By the hybrid clock, which is after all that its author had seen."""
    return act.entry.envelope.hlc >> 16


def dispensed_of(
    view: Readable, gtin: str, lot: str
) -> Iterator[tuple[str, bytes, DispensedPackRow]]:
    """Serial, transaction and row of each hand-over from a lot."""
    for key, row in DISPENSED_PACKS.scan(view, lot_key(gtin, lot), b"\x00"):
        yield key[:-33].decode("ascii"), key[-32:], row


def compare_with_recall(act: Act[Any], view: View, recall: bytes, name: bytes, at: int) -> None:
    """Open a discrepancy, unless the hand-over ``name`` was written before the recall."""
    written = RECALLS.get(view, recall)
    if written is None or written.time <= at:
        record_discrepancy(view, Rejection.LOT_RECALLED.value, recall, name, act.context.time_ms)
