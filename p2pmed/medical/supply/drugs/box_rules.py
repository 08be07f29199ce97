"""Packs and boxes are put into a box, or taken out: ``drug.pack`` and ``drug.unpack``."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.fields import duplicate_fault
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.drugs.boxes import (
    CONTENTS,
    INSIDE,
    BoxName,
    around,
    packs_in,
    put_in,
    take_out,
)
from p2pmed.medical.supply.drugs.custody import PACKS_PER_ENTRY_MAX, STOCKISTS, shares_shelf
from p2pmed.medical.supply.drugs.refusals import DrugRefusal
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, Pack, PackState, last_pack_moves, pack_key
from p2pmed.wire.codec import Wire

_transaction: Final = Family(
    prunable=True,
    everywhere=True,
    in_turn=True,
    roles=STOCKISTS,
    refusals=DrugRefusal,
    since=5,
    traits=(EffectOnReads.ADDS,),
)

Packs = Annotated[tuple[Pack, ...], msgspec.Meta(max_length=PACKS_PER_ENTRY_MAX)]


class PackBox(Wire):
    """``drug.pack``: these packs and boxes are in this box now."""

    box: BoxName
    units: Packs
    boxes: Annotated[tuple[BoxName, ...], msgspec.Meta(max_length=PACKS_PER_ENTRY_MAX)]

    @property
    def fault(self) -> str:
        """An empty box, or something that stands twice."""
        if not self.units and not self.boxes:
            return "units: nothing is put in"
        if self.box in self.boxes:
            return "boxes: a box cannot be inside itself"
        return duplicate_fault("units", self.units) or duplicate_fault("boxes", self.boxes)


class UnpackBox(Wire):
    """``drug.unpack``: these packs are no longer in it; without any, the box is empty."""

    box: BoxName
    units: Packs = ()


def _every_pack(view: Readable, body: PackBox) -> list[Pack]:
    """At most one more than a box can hold."""
    several = [body.units, *(packs_in(view, box) for box in (*body.boxes, body.box))]
    found = dict.fromkeys(
        islice((pack for each in several for pack in each), PACKS_PER_ENTRY_MAX * 3)
    )
    return list(found)[: PACKS_PER_ENTRY_MAX + 1]


def _before_pack(body: PackBox, state: Readable) -> Iterator[bytes]:
    yield from last_pack_moves(state, _every_pack(state, body))
    for box in body.boxes:
        row = next((row for _, row in CONTENTS.scan(state, f"{box}\0".encode("ascii"))), None)
        if row is not None:
            yield row.entry


def _on_shelf(act: Act[Any], view: View, packs: Iterable[Pack]) -> Checked:
    for pack in packs:
        row = PACK_TABLE.get(view, pack_key(pack.gtin, pack.serial))
        if row is None:
            return Rejection.UNIT_UNKNOWN
        if row.state is PackState.IN_TRANSIT:
            return Rejection.UNIT_IN_TRANSIT
        if row.state is not PackState.HELD:
            return DrugRefusal.PACK_GONE
        if not shares_shelf(act, view, row.holder):
            return Rejection.UNIT_NOT_HELD
    return None


def _check_pack(act: Act[PackBox], view: View) -> Checked:
    body = act.body
    if body.fault:
        return Rejection.MALFORMED
    if any(next(packs_in(view, box), None) is None for box in body.boxes):
        return DrugRefusal.BOX_UNKNOWN
    outer = around(view, body.box)
    if any(box in outer for box in body.boxes):
        return Rejection.REFERENCE_MISMATCH
    packs = _every_pack(view, body)
    if len(packs) > PACKS_PER_ENTRY_MAX:
        return DrugRefusal.BOX_FULL
    inside = list(packs_in(view, body.box))
    if inside and _on_shelf(act, view, inside[:1]) is not None:
        return DrugRefusal.BOX_ELSEWHERE
    return _on_shelf(act, view, packs)


@_transaction(
    "drug.pack",
    PackBox,
    _check_pack,
    follows=_before_pack,
    changes=lambda body, state: len(_every_pack(state, body)),
    title="packing of a box",
    concerns=CONCERNS_INVOLVED,
)
def _pack(act: Act[PackBox], view: View) -> None:
    """Refused `unit_unknown`, `unit_in_transit`, `pack_gone`, `unit_not_held` unless all is on the
    author's shelf, `box_unknown`, `box_elsewhere`, `box_full`, and `reference_mismatch` for a box
    inside itself. What was in another box leaves that.
    """
    body = act.body
    names = [f"01{unit.gtin}21{unit.serial}" for unit in body.units]
    put_in(view, body.box, [*names, *body.boxes], act.entry.id)


def _before_unpack(body: UnpackBox, state: Readable) -> Iterator[bytes]:
    for _, row in islice(CONTENTS.scan(state, f"{body.box}\0".encode("ascii")), 1):
        yield row.entry


def _check_unpack(act: Act[UnpackBox], view: View) -> Checked:
    inside = list(packs_in(view, act.body.box))
    if not inside:
        return DrugRefusal.BOX_UNKNOWN
    if any(unit not in inside for unit in act.body.units):
        return Rejection.REFERENCE_MISMATCH
    return DrugRefusal.BOX_ELSEWHERE if _on_shelf(act, view, inside[:1]) is not None else None


@_transaction(
    "drug.unpack",
    UnpackBox,
    _check_unpack,
    follows=_before_unpack,
    changes=lambda body, state: len(list(islice(packs_in(state, body.box), PACKS_PER_ENTRY_MAX))),
    title="unpacking of a box",
    concerns=CONCERNS_INVOLVED,
)
def _unpack(act: Act[UnpackBox], view: View) -> None:
    """Refused `box_unknown`, `box_elsewhere`, and `reference_mismatch` for a pack that is not in
    it.
    """
    body = act.body
    if body.units:
        take_out(view, body.units, alone=True)
        return
    start = f"{body.box}\0".encode("ascii")
    for child, _ in list(CONTENTS.scan(view, start)):
        INSIDE.delete(view, child)
        CONTENTS.delete(view, start + child)


KINDS: Final[tuple[Kind[Any], ...]] = (_pack, _unpack)
