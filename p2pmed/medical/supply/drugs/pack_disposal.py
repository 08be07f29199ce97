"""Packs that come back from patients, are destroyed, or are missing when somebody counts.

Rule: what a patient had in the house is destroyed and never given again. Only what is still on the
counter goes back to the shelf. A count says what was there at a minute: a pack that was given since
is not missing, and one that turns up again is found.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import OptionalUndoneEntryId
from p2pmed.kinds.fields import (
    CodeText,
    Gtin,
    Serial,
    check_gtin,
    check_optional_id,
    duplicate_fault,
)
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.traits import MedicalTrait
from p2pmed.medical.supply.drugs.boxes import take_out
from p2pmed.medical.supply.drugs.custody import (
    PACKS_PER_ENTRY_MAX,
    STOCKISTS,
    move,
    packs_named,
    rows_of,
    shares_shelf,
)
from p2pmed.medical.supply.drugs.refusals import DrugRefusal
from p2pmed.medical.supply.drugs.rows import (
    OPENED_PACK_TABLE,
    PACK_PART_TABLE,
    PACK_STOCK_TABLE,
    PACK_TABLE,
    LotMark,
    Pack,
    PackRow,
    PackState,
    last_pack_moves,
    pack_key,
)
from p2pmed.wire.codec import TimeMs, Wire

_transaction: Final = Family(
    prunable=True,
    everywhere=True,
    in_turn=True,
    refusals=DrugRefusal,
    since=5,
    traits=(EffectOnReads.ADDS,),
)

Some = Annotated[tuple[Pack, ...], msgspec.Meta(max_length=PACKS_PER_ENTRY_MAX)]


class ReturnPack(Wire):
    """``drug.return``: a patient gave a pack back, or never took it from the counter."""

    gtin: Gtin
    serial: Serial
    reason: CodeText
    on_counter: bool
    """It never left the counter: it is on the shelf again."""
    part: OptionalUndoneEntryId = b""
    """Of a part of a pack: the transaction that gave it."""

    def __post_init__(self) -> None:
        check_gtin(self.gtin)
        check_optional_id("part", self.part)


class DestroyPacks(Wire):
    """``drug.destroy``: these packs no longer exist."""

    units: Annotated[tuple[Pack, ...], msgspec.Meta(min_length=1, max_length=PACKS_PER_ENTRY_MAX)]
    reason: CodeText

    @property
    def fault(self) -> str:
        """A pack that stands twice."""
        return duplicate_fault("units", self.units)


class LooseCount(Wire):
    """What is left in an opened pack."""

    unit: Pack
    left: Annotated[int, msgspec.Meta(ge=0, le=1_000_000)]


class CountShelf(Wire):
    """``drug.count``: what was on a shelf otherwise than the ledger had it."""

    at: TimeMs
    """When it was counted."""
    counted: Annotated[int, msgspec.Meta(ge=0, le=1_000_000)]
    """Packs that were there."""
    missing: Some
    found: Some
    """Packs that had been missing."""
    loose: Annotated[tuple[LooseCount, ...], msgspec.Meta(max_length=PACKS_PER_ENTRY_MAX)]
    reason: CodeText
    """What explains it."""

    @property
    def fault(self) -> str:
        """A pack that is both missing and found, or stands twice."""
        return duplicate_fault("missing", (*self.missing, *self.found)) or duplicate_fault(
            "loose", [each.unit for each in self.loose]
        )


def _row(view: Readable, pack: Pack) -> PackRow | None:
    return PACK_TABLE.get(view, pack_key(pack.gtin, pack.serial))


# --- back from a patient -------------------------------------------------------------------


def _before_return(body: ReturnPack, state: Readable) -> Iterator[bytes]:
    yield from last_pack_moves(state, (Pack(gtin=body.gtin, serial=body.serial),))


def _check_return(act: Act[ReturnPack], view: View) -> Checked:
    row = _row(view, Pack(gtin=act.body.gtin, serial=act.body.serial))
    if row is None:
        return Rejection.UNIT_UNKNOWN
    key, part = pack_key(act.body.gtin, act.body.serial), act.body.part
    given = PACK_PART_TABLE.get(view, key, b"\x00", part) if part else None
    if (given is None) if part else row.state is not PackState.DISPENSED:
        return DrugRefusal.UNIT_NOT_DISPENSED
    own = shares_shelf(act, view, row.holder)
    return Rejection.UNIT_NOT_HELD if (act.body.on_counter or part) and not own else None


@_transaction(
    "drug.return",
    ReturnPack,
    _check_return,
    scope="dispense",
    follows=_before_return,
    roles=CARE_ROLES,
    title="return of a pack",
    concerns=CONCERNS_INVOLVED,
    traits=(MedicalTrait.CHANGES_LETTERS,),
)
def _return(act: Act[ReturnPack], view: View) -> None:
    """Refused `unit_unknown`, `unit_not_dispensed`, and `unit_not_held` where another place says
    that the pack never left the counter. Any place takes packs back, to destroy them.
    """
    holder = act.entry.author
    for key, row in rows_of(view, (Pack(gtin=act.body.gtin, serial=act.body.serial),)):
        if act.body.part:
            _put_back(act, view, key, row)
            continue
        if act.body.on_counter:
            PACK_STOCK_TABLE.put(view, LotMark(lot=row.lot), holder, key)
        state = PackState.HELD if act.body.on_counter else PackState.RETURNED
        move(view, key, row, act.entry.id, state=state, holder=holder)


def _put_back(act: Act[ReturnPack], view: View, key: bytes, row: PackRow) -> None:
    """A part that never left the counter is in its pack again; else it is gone, and explained."""
    part = PACK_PART_TABLE.get(view, key, b"\x00", act.body.part)
    opened = OPENED_PACK_TABLE.get(view, key)
    assert part is not None  # the check has read it
    assert opened is not None  # written with its parts
    PACK_PART_TABLE.delete(view, key, b"\x00", act.body.part)
    again = 0 if act.body.on_counter else part.quantity
    opened = msgspec.structs.replace(
        opened, given=opened.given - part.quantity, missing=opened.missing + again
    )
    OPENED_PACK_TABLE.put(view, opened, key)
    if opened.left and row.state is PackState.DISPENSED:
        PACK_STOCK_TABLE.put(view, LotMark(lot=row.lot), row.holder, key)
        move(view, key, row, act.entry.id, state=PackState.HELD)
    else:
        move(view, key, row, act.entry.id)


# --- destroyed -----------------------------------------------------------------------------


def _before_destroy(body: DestroyPacks, state: Readable) -> Iterator[bytes]:
    yield from last_pack_moves(state, body.units)


def _check_destroy(act: Act[DestroyPacks], view: View) -> Checked:
    if act.body.fault:
        return Rejection.MALFORMED
    for pack in act.body.units:
        row = _row(view, pack)
        if row is None:
            return Rejection.UNIT_UNKNOWN
        if row.state is PackState.DISPENSED:
            return Rejection.UNIT_DISPENSED
        if row.state is PackState.DESTROYED:
            return DrugRefusal.PACK_GONE
        if not shares_shelf(act, view, row.holder):
            return Rejection.UNIT_NOT_HELD
        if row.state is PackState.IN_TRANSIT:
            return Rejection.UNIT_IN_TRANSIT
    return None


def _leave(act: Act[Any], view: View, packs: tuple[Pack, ...], state: PackState) -> None:
    take_out(view, packs, alone=True)
    for key, row in rows_of(view, packs):
        PACK_STOCK_TABLE.delete(view, row.holder, key)
        move(view, key, row, act.entry.id, state=state)


@_transaction(
    "drug.destroy",
    DestroyPacks,
    _check_destroy,
    follows=_before_destroy,
    changes=packs_named,
    roles=STOCKISTS,
    title="destruction of packs",
    concerns=CONCERNS_INVOLVED,
)
def _destroy(act: Act[DestroyPacks], view: View) -> None:
    """Refused `unit_unknown`, `unit_dispensed`, `pack_gone`, `unit_in_transit`, and `unit_not_held`
    unless all packs are at the author's place.
    """
    _leave(act, view, act.body.units, PackState.DESTROYED)


# --- counted -------------------------------------------------------------------------------


def _before_count(body: CountShelf, state: Readable) -> Iterator[bytes]:
    loose = (each.unit for each in body.loose)
    yield from last_pack_moves(state, (*body.missing, *body.found, *loose))


def _check_count(act: Act[CountShelf], view: View) -> Checked:
    body = act.body
    if body.fault:
        return Rejection.MALFORMED
    for pack in (*body.missing, *body.found, *(each.unit for each in body.loose)):
        row = _row(view, pack)
        if row is None:
            return Rejection.UNIT_UNKNOWN
        if not shares_shelf(act, view, row.holder):
            return Rejection.UNIT_NOT_HELD
    for each in body.loose:
        opened = OPENED_PACK_TABLE.get(view, pack_key(each.unit.gtin, each.unit.serial))
        if opened is None or each.left > opened.size - opened.given:
            return DrugRefusal.UNITS_OVER
    return None


@_transaction(
    "drug.count",
    CountShelf,
    _check_count,
    follows=_before_count,
    changes=lambda body, state: len(body.missing) + len(body.found) + len(body.loose),
    roles=STOCKISTS,
    title="count of packs",
    concerns=CONCERNS_INVOLVED,
)
def _count(act: Act[CountShelf], view: View) -> None:
    """Refused `unit_unknown`, `unit_not_held`, and `units_over` where more is counted than can be
    left in a pack. A pack that was given or shipped meanwhile is not missing.
    """
    body = act.body
    still = [pack for pack in body.missing if (row := _row(view, pack)) and _is_here(row)]
    _leave(act, view, tuple(still), PackState.LOST)  # what was given meanwhile is not missing
    for key, row in rows_of(view, body.found):
        if row.state is PackState.LOST:
            PACK_STOCK_TABLE.put(view, LotMark(lot=row.lot), row.holder, key)
            move(view, key, row, act.entry.id, state=PackState.HELD)
    for each in body.loose:
        key = pack_key(each.unit.gtin, each.unit.serial)
        opened = OPENED_PACK_TABLE.get(view, key)
        assert opened is not None  # the check has read it
        missing = opened.size - opened.given - each.left
        OPENED_PACK_TABLE.put(view, msgspec.structs.replace(opened, missing=missing), key)


def _is_here(row: PackRow) -> bool:
    return row.state is PackState.HELD


KINDS: Final[tuple[Kind[Any], ...]] = (_return, _destroy, _count)
