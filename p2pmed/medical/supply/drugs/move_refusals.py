"""Why a move of packs was refused: which packs it is about, and what is known of them here.

A verdict has one word for up to 500 packs. Whoever stands at the shelf needs the one to take out of
the box, and the date or the owner that the ledger knows.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import day_text
from p2pmed.kinds.reasons import Rejection
from p2pmed.medical.record.clinic_laptops import are_kept_apart
from p2pmed.medical.record.outsiders import not_of_the_clinic
from p2pmed.medical.supply.drugs.answers import KnownLot, PackAtFault
from p2pmed.medical.supply.drugs.queries import devices_sharing_shelf
from p2pmed.medical.supply.drugs.rows import (
    LOT_TABLE,
    PACK_TABLE,
    Pack,
    PackRow,
    PackState,
    lot_key,
    pack_key,
)

ABOUT: Final[Mapping[str, Callable[[PackRow, Sequence[bytes]], bool]]] = {
    Rejection.UNIT_EXISTS: lambda row, shelf: True,
    Rejection.UNIT_DISPENSED: lambda row, shelf: row.state is PackState.DISPENSED,
    Rejection.UNIT_NOT_HELD: lambda row, shelf: row.holder not in shelf,
    Rejection.UNIT_IN_TRANSIT: lambda row, shelf: row.state is PackState.IN_TRANSIT,
    Rejection.LOT_EXPIRED: lambda row, shelf: True,
    Rejection.LOT_RECALLED: lambda row, shelf: True,
}
"""By verdict, the packs that it is about; those of ``unit_unknown`` have no row."""


def packs_at_fault(desk: Desk, verdict: str, packs: Sequence[Pack]) -> tuple[PackAtFault, ...]:
    """Those of ``packs`` on whose account the ledger said no."""
    state, shelf = desk.state(), devices_sharing_shelf(desk.state(), desk.key)
    found = []
    for pack in packs:
        row = PACK_TABLE.get(state, pack_key(pack.gtin, pack.serial))
        if row is None and verdict == Rejection.UNIT_UNKNOWN:
            found.append(PackAtFault(serial=pack.serial))
        elif row is not None and verdict in ABOUT and ABOUT[verdict](row, shelf):
            found.append(
                PackAtFault(
                    serial=pack.serial,
                    lot=row.lot,
                    expiry=day_text(row.expiry),
                    holder=desk.describe(row.holder),
                )
            )
    return tuple(found)


def refuse_other_clinics_packs(desk: Desk, packs: Sequence[Pack]) -> None:
    """Raise ``Denied`` for a pack that another clinic at this place holds: no rule sees that."""
    state = desk.state()
    rows = filter(None, (PACK_TABLE.get(state, pack_key(e.gtin, e.serial)) for e in packs))
    if any(are_kept_apart(state, desk.key, row.holder) for row in rows):
        raise not_of_the_clinic()


def known_lot(desk: Desk, gtin: str, lot: str) -> KnownLot | None:
    """What whoever took in the first pack of a lot said of it."""
    row = LOT_TABLE.get(desk.state(), lot_key(gtin, lot))
    if row is None or not row.maker:
        return None
    return KnownLot(expiry=day_text(row.expiry), maker=desk.describe(row.maker))
