"""Packs and parts of packs handed to patients: ``drug.dispense``, version 2, and ``drug.part``.

Rule: what is planned is refused by what its author knew; what has happened is kept
(``barred_packs.py``). Of an opened pack, what was given, what is missing and what is left are its
size at any time.
"""

from __future__ import annotations

from functools import partial
from typing import Any, Final

import msgspec

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Refusal
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import View
from p2pmed.medical.record.traits import SealedFor
from p2pmed.medical.supply.drugs import rivals
from p2pmed.medical.supply.drugs.barred_packs import bars, refusing
from p2pmed.medical.supply.drugs.boxes import take_out
from p2pmed.medical.supply.drugs.custody import move, shares_shelf
from p2pmed.medical.supply.drugs.packs import DISPENSE, apply_dispense, check_pack
from p2pmed.medical.supply.drugs.refusals import DrugRefusal
from p2pmed.medical.supply.drugs.rows import (
    LOT_TABLE,
    OPENED_PACK_TABLE,
    PACK_HISTORY_TABLE,
    PACK_PART_TABLE,
    PACK_TABLE,
    OpenedRow,
    Pack,
    PartRow,
    lot_key,
    pack_key,
)
from p2pmed.medical.supply.drugs.unlinkable_dispense import HandOver, PartOver, before_hand_over
from p2pmed.mesh.discrepancies import record_discrepancy
from p2pmed.values import replace


def _check_hand_over(act: Act[HandOver | PartOver], view: View) -> Checked:
    fault = check_pack(act, view)
    if fault is not None:
        return fault
    body, now = act.body, act.context.time_ms
    row = PACK_TABLE.get(view, pack_key(body.gtin, body.serial))
    assert row is not None  # the check has read it
    found = None if body.happened else refusing(act, bars(view, body.gtin, body.serial, row, now))
    if found is not None:
        return found.reason
    opened = OPENED_PACK_TABLE.get(view, pack_key(body.gtin, body.serial))
    if isinstance(body, HandOver):
        return DrugRefusal.PACK_OPENED if opened is not None else None
    if opened is not None and opened.size != body.size:
        return Rejection.REFERENCE_MISMATCH
    left = opened.left if opened is not None else body.size
    return DrugRefusal.UNITS_OVER if body.quantity > left else None


def _apply_hand_over(act: Act[HandOver | PartOver], view: View, *, dated: bool = False) -> None:
    body, now = act.body, act.context.time_ms
    key = pack_key(body.gtin, body.serial)
    row = PACK_TABLE.get(view, key)
    assert row is not None  # the check has read it
    if dated:
        _note(act, view, row.lot, row.holder, refused=False)
    for bar in list(bars(view, body.gtin, body.serial, row, now)):
        is_compared = dated and bar.reason is Rejection.LOT_RECALLED
        if bar.cause and not is_compared:  # people decide who must be called
            record_discrepancy(view, bar.reason.value, bar.cause, act.entry.id, now)
    if isinstance(body, HandOver):
        apply_dispense(act, view)
        return
    before = OPENED_PACK_TABLE.get(view, key) or OpenedRow(size=body.size, given=0, missing=0)
    opened = msgspec.structs.replace(before, given=before.given + body.quantity)
    OPENED_PACK_TABLE.put(view, opened, key)
    PACK_PART_TABLE.put(view, PartRow(quantity=body.quantity), key, b"\x00", act.entry.id)
    if opened.left:
        take_out(view, (Pack(gtin=body.gtin, serial=body.serial),), alone=True)
        move(view, key, row, act.entry.id)
    else:
        apply_dispense(act, view)


def _check_rival(act: Act[HandOver | PartOver], view: View) -> Checked:
    """As ``_check_hand_over``, and keeps one that its own ledger had no reason to refuse."""
    fault, body, refs = _check_hand_over(act, view), act.body, act.entry.envelope.refs
    if not isinstance(fault, Refusal) or fault.other in refs or not rivals.is_foreign(act, view):
        return fault
    key = pack_key(body.gtin, body.serial)
    row = PACK_TABLE.get(view, key)
    assert row is not None  # the check has read it
    for name, copy in list(rivals.COPIES.scan(view, key, b"\x00")):
        if copy.left != 0 and shares_shelf(act, view, copy.holder):
            left = (copy.left or body.size) - body.quantity if isinstance(body, PartOver) else 0
            after = msgspec.structs.replace(copy, left=max(left, 0))
            rivals.COPIES.put(view, after, key, b"\x00", name)
            others = _note(act, view, copy.lot, copy.holder, refused=True)
            return fault if fault.other in others else fault.reason
    if shares_shelf(act, view, row.holder):
        _note(act, view, row.lot, row.holder, refused=True)
        return fault
    seen = [step.id for _, step in PACK_HISTORY_TABLE.scan(view, key, b"\x00") if step.id in refs]
    return Refusal(reason=Rejection.UNIT_NOT_HELD, other=seen[-1]) if seen else fault


def _note(act: Act[Any], view: View, lot: str, holder: bytes, *, refused: bool) -> list[bytes]:
    """Store a hand-over, and open its discrepancies; the others that gave the same whole pack."""
    body, name, named = act.body, act.entry.id, lot_key(act.body.gtin, lot)
    key = b"\x00".join((named, body.serial.encode("ascii"), b""))
    row = rivals.DispensedPackRow(
        holder, rivals.written_ms(act), isinstance(body, HandOver), refused
    )
    earlier = rivals.DISPENSED_PACKS.scan(view, key) if row.whole else ()
    others = [other for other, each in earlier if each.whole and (refused or each.refused)]
    for other in others:
        record_discrepancy(view, Rejection.UNIT_DISPENSED.value, other, name, act.context.time_ms)
    rivals.DISPENSED_PACKS.put(view, row, key, name)
    if (known := LOT_TABLE.get(view, named)) and known.recalled:
        at = 2**62 if known.recall in act.entry.envelope.refs else row.written
        rivals.compare_with_recall(act, view, known.recall, name, at)
    return others


BASE_HAND_OVERS: Final[tuple[Kind[Any], ...]] = (
    replace(
        DISPENSE,
        version=2,
        body=HandOver,
        check=_check_hand_over,
        apply=_apply_hand_over,
        contradicts=True,
        follows=before_hand_over,
        refusals=DrugRefusal,
        since=5,
        rules="As version 1, and refused `pack_held`, `pack_spoilt`, `lot_unreleased`, `pack_gone` "
        "and `pack_opened`. What its author did not know of a recall, a hold or a record opens a "
        "discrepancy, and the pack is with the patient; so it is where its last field says that "
        "it was before anybody looked. The subject is a name made for this pack: whose it is, "
        "only who holds the patient's key for medicines and the place that handed it out know.",
    ),
    replace(
        DISPENSE,
        name="drug.part",
        title="hand-over of a part of a pack",
        body=PartOver,
        check=_check_hand_over,
        apply=_apply_hand_over,
        contradicts=True,
        follows=before_hand_over,
        refusals=DrugRefusal,
        since=5,
        rules="As version 2 of drug.dispense, for some of what is in a pack. Refused `units_over`, "
        "and `reference_mismatch` where the pack was opened with another size.",
        traits=(SealedFor.ADMITTED, EffectOnReads.ADDS),
    ),
)
_APPLY: Final = partial(_apply_hand_over, dated=True)
KINDS: Final[tuple[Kind[Any], ...]] = tuple(
    replace(each, check=_check_rival, apply=_APPLY, since=rivals.SINCE) for each in BASE_HAND_OVERS
)
