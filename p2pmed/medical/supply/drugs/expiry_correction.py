"""Correct a lot's expiry date, by the device that entered it, or its successor.

Rule of this file: only while every pack of the lot lies where it was taken in. Once one has left,
somebody else relies on the date.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import Any, Final

import msgspec

from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.fields import Day, Gtin, Lot, check_gtin
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.drugs.custody import PACKS_PER_ENTRY_MAX, STOCKISTS
from p2pmed.medical.supply.drugs.notes_on_packs import date_topic
from p2pmed.medical.supply.drugs.rows import (
    LOT_TABLE,
    LOT_UNITS,
    PACK_HISTORY_TABLE,
    PACK_TABLE,
    Pack,
    PackState,
    lot_key,
    pack_key,
)
from p2pmed.mesh.successors import acts_as_device
from p2pmed.wire.codec import Wire


class Redate(Wire):
    """``drug.redate``: the packs of this lot show another expiry date than the ledger."""

    gtin: Gtin
    lot: Lot
    expiry: Day
    """The last day on which they may be dispensed."""

    def __post_init__(self) -> None:
        check_gtin(self.gtin)


def packs_of_lot(state: Readable, gtin: str, lot: str) -> Iterator[Pack]:
    """Every pack of a lot that the ledger knows."""
    for serial, _ in LOT_UNITS.scan(state, lot_key(gtin, lot), b"\x00"):
        yield Pack(gtin=gtin, serial=serial.decode("ascii"))


def _packs(state: Readable, body: Redate) -> list[Pack]:
    """The packs of the lot, and at most one more than can be redated."""
    return list(islice(packs_of_lot(state, body.gtin, body.lot), PACKS_PER_ENTRY_MAX + 1))


def _registrations(body: Redate, state: Readable) -> Iterator[bytes]:
    """The entries that registered the lot's packs: one that came later would keep the old date."""
    for pack in _packs(state, body):
        if first := PACK_HISTORY_TABLE.get(
            state, pack_key(pack.gtin, pack.serial), b"\x00", bytes(4)
        ):
            yield first.id


def _check(act: Act[Redate], view: View) -> Checked:
    packs = _packs(view, act.body)
    if not packs:
        return Rejection.UNIT_UNKNOWN
    if len(packs) > PACKS_PER_ENTRY_MAX:
        return Rejection.REFERENCE_MISMATCH
    for pack in packs:
        row = PACK_TABLE.get(view, pack_key(pack.gtin, pack.serial))
        assert row is not None  # written with its place in the lot
        if row.state is PackState.DISPENSED:
            return Rejection.UNIT_DISPENSED
        if not acts_as_device(view, act.entry.author, row.holder) or row.events > 1:
            return Rejection.UNIT_NOT_HELD
    return None


@transaction(
    "drug.redate",
    Redate,
    _check,
    changes=lambda body, state: len(_packs(state, body)),
    everywhere=True,
    roles=STOCKISTS,
    since=5,
    title="new expiry date of a lot",
    concerns=Concerns(
        reach=EntryReach.INVOLVED,
        topics=lambda body: [date_topic(body.gtin, body.lot)],
        needs=_registrations,
    ),
    traits=(EffectOnReads.ADDS,),
)
def _redate(act: Act[Redate], view: View) -> None:
    """Refused `unit_unknown` without a pack of the lot, `reference_mismatch` for more than 500,
    `unit_dispensed`, and `unit_not_held` unless the author, or a device that it succeeds, took all
    packs in and none has moved.
    """
    body, named = act.body, lot_key(act.body.gtin, act.body.lot)
    lot = LOT_TABLE.get(view, named)
    assert lot is not None  # it has packs
    LOT_TABLE.put(view, msgspec.structs.replace(lot, expiry=body.expiry), named)
    for pack in list(packs_of_lot(view, body.gtin, body.lot)):
        key = pack_key(pack.gtin, pack.serial)
        row = PACK_TABLE.get(view, key)
        assert row is not None  # the check has read it
        PACK_TABLE.put(view, msgspec.structs.replace(row, expiry=body.expiry), key)


KINDS: Final[tuple[Kind[Any], ...]] = (_redate,)
