"""Open vials as transactions: opened, counted, empty or discarded.

Rule: nobody learns from a vial who was vaccinated. Each dose is in its patient's record; the ledger
has sums only, written when a vial is counted, and they move the stock. What has happened is never
refused: more doses than a vial can have are a discrepancy.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import CodeText, Day
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.traits import MedicalTrait
from p2pmed.medical.supply.stockbook import (
    SHELF_END_KINDS,
    STOCK_KEEPER_ROLES,
    MovementEnd,
    StockMovement,
    book,
    keeps,
    keeps_all,
)
from p2pmed.mesh.discrepancies import record_discrepancy
from p2pmed.wire.codec import Bytes32, OptionalId, TimeMs, Wire

SIZE_MAX: Final = 100
DIGITS: Final = 8
EXTRA: Final = 1
"""Some vials yield one dose more than they say."""
MOVES_MAX: Final = 60
"""Of one count: each gift in the lot has its own."""
LotText = Annotated[str, msgspec.Meta(max_length=20)]
Doses = Annotated[int, msgspec.Meta(ge=0, le=SIZE_MAX + 20)]


class VialRefusal(RefusalReason):
    """What contradicts itself about a vial."""

    OVERDRAWN = (
        "vial_overdrawn",
        "More doses were recorded than this vial holds. Check whether two vials were used. The "
        "patients' records are not changed.",
    )


class VialOpen(Wire):
    """``vaccine.open``: a vial was opened. The id names it."""

    item: CodeText
    lot: LotText
    doses: Annotated[int, msgspec.Meta(ge=1, le=SIZE_MAX)]
    day: Day
    at: TimeMs
    until: TimeMs
    """After that no dose of it is given."""
    holder: MovementEnd

    @property
    def fault(self) -> str:
        """See ``Wire.fault``."""
        if self.holder.kind not in SHELF_END_KINDS:
            return "holder: nobody opens a vial there"
        return "until: before it was opened" if self.until < self.at else ""


class VialCount(Wire):
    """``vaccine.count``: what became of a vial until now."""

    vial: EntryId
    day: Day
    given: Doses
    """Since it was opened."""
    wasted: Doses
    ended: bool
    """It is empty, or thrown away."""
    holder: MovementEnd
    """Who has it now."""
    moves: Annotated[tuple[StockMovement, ...], msgspec.Meta(max_length=MOVES_MAX)]
    """What that means for the stock since the last count."""

    @property
    def fault(self) -> str:
        """See ``Wire.fault``."""
        return next((fault for move in self.moves if (fault := move.fault)), "")


class VialRow(Wire):
    """A vial, and its newest count."""

    vial: VialOpen
    by: Bytes32
    """The device that opened it."""
    given: Doses
    wasted: Doses
    ended: bool
    holder: MovementEnd
    hlc: Annotated[int, msgspec.Meta(ge=0, le=2**62)]
    count: OptionalId
    """The newest count."""

    @property
    def left(self) -> int:
        """Doses in it, by its last count."""
        return 0 if self.ended else max(0, self.vial.doses - self.given - self.wasted)


VIALS: Final = Table("vial", VialRow, b"vo")
"""Key: place + 00 + id of ``vaccine.open`` (32)."""
_transaction: Final = Family(
    roles=STOCK_KEEPER_ROLES,
    prunable=True,
    since=5,
    traits=(EffectOnReads.ADDS, MedicalTrait.CHANGES_LETTERS),
)


def vial_number(vial: bytes) -> str:
    """What people write on a vial."""
    return vial.hex()[:DIGITS]


def _check_open(act: Act[VialOpen], view: View) -> Checked:
    if act.body.fault or act.entry.envelope.subject:
        return Rejection.MALFORMED
    ours = keeps(act, act.body.holder)
    return None if ours else Rejection.NOT_THE_PARTY


@_transaction(
    "vaccine.open", VialOpen, _check_open, title="opening of a vial", concerns=CONCERNS_INVOLVED
)
def _open(act: Act[VialOpen], view: View) -> None:
    """Refused `not_the_party` unless the author answers for the place."""
    row = VialRow(
        vial=act.body,
        by=act.entry.author,
        given=0,
        wasted=0,
        ended=False,
        holder=act.body.holder,
        hlc=0,
        count=b"",
    )
    VIALS.put(view, row, f"{act.body.holder.place}\0".encode(), act.entry.id)


def _counted(body: VialCount, state: Readable) -> Iterator[bytes]:
    """The vial comes first in every order."""
    yield body.vial


def _check_count(act: Act[VialCount], view: View) -> Checked:
    body, place = act.body, f"{act.body.holder.place}\0".encode()
    if body.fault or act.entry.envelope.subject:
        return Rejection.MALFORMED
    if not (keeps(act, body.holder) and keeps_all(act, body.moves)):
        return Rejection.NOT_THE_PARTY
    return None if VIALS.get(view, place, body.vial) else Rejection.REFERENCE_MISSING


@_transaction(
    "vaccine.count",
    VialCount,
    _check_count,
    follows=_counted,
    refusals=VialRefusal,
    concerns=CONCERNS_INVOLVED,
)
def _count(act: Act[VialCount], view: View) -> None:
    """Refused `not_the_party` as a movement of stock, `reference_missing` without its vial. More
    doses than it can have open a discrepancy, `vial_overdrawn`, and count.
    """
    body, envelope = act.body, act.entry.envelope
    book(act, view, body.moves, body.day, first=False)
    place = f"{body.holder.place}\0".encode()
    row = VIALS.get(view, place, body.vial)
    assert row is not None  # the check has read it
    if (row.hlc, row.count) < (envelope.hlc, act.entry.id):
        changed = msgspec.structs.replace(
            row,
            given=body.given,
            wasted=body.wasted,
            ended=body.ended,
            holder=body.holder,
            hlc=envelope.hlc,
            count=act.entry.id,
        )
        VIALS.put(view, changed, place, body.vial)
    if body.given + body.wasted > row.vial.doses + EXTRA:
        reason, now = VialRefusal.OVERDRAWN.value, act.context.time_ms
        record_discrepancy(view, reason, body.vial, act.entry.id, now)


KINDS: Final[tuple[Kind[Any], ...]] = (_open, _count)
