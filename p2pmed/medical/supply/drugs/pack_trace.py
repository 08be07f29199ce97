"""Packs, lots and shelves as answers: with devices by name, and patients for those who may know."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import day_text, own_place
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access.ended_access import has_access_ended
from p2pmed.medical.supply.drugs.answers import (
    AnyStep,
    Coming,
    Leaving,
    LikeLot,
    LotOwner,
    MadeStep,
    PatientStep,
    SentStep,
    ShelfLot,
    TraceStep,
)
from p2pmed.medical.supply.drugs.custody import Ship
from p2pmed.medical.supply.drugs.likeness import lots_like
from p2pmed.medical.supply.drugs.packs import Commission, Dispense
from p2pmed.medical.supply.drugs.queries import (
    UnitStatus,
    holders_of_lot,
    left_in,
    stock,
    unit_status,
)
from p2pmed.medical.supply.drugs.rivals import COPIES
from p2pmed.medical.supply.drugs.rows import (
    LOT_TABLE,
    PACK_TABLE,
    Pack,
    PackState,
    lot_key,
    pack_key,
)
from p2pmed.medical.supply.drugs.unlinkable_dispense import HandOver, PartOver, sealed_patient
from p2pmed.medical.supply.drugs.views import under_way
from p2pmed.medical.supply.medicines import pack_name
from p2pmed.medical.supply.products import product_of

STEPS: Final = {
    "drug.commission": "commissioned",
    "drug.ship": "shipped",
    "drug.receive": "received",
    "drug.dispense": "dispensed",
    "drug.part": "partly dispensed",
    "drug.return": "given back",
    "drug.destroy": "destroyed",
    "drug.count": "counted",
}


# --- lots ----------------------------------------------------------------------------------


def lot_standing(state: Readable, gtin: str, lot: str) -> tuple[str | None, bool]:
    """A lot's expiry date, if it is known here, and whether it was recalled."""
    row = LOT_TABLE.get(state, lot_key(gtin, lot))
    expiry = day_text(row.expiry) if row is not None and row.maker else None
    return expiry, row is not None and row.recalled


def owners(desk: Desk, gtin: str, lot: str) -> tuple[LotOwner, ...]:
    """Every owner of a pack of the lot."""
    return tuple(
        LotOwner(
            holder=desk.describe(reach.holder),
            held=reach.held,
            in_transit=reach.in_transit,
            dispensed=reach.dispensed,
            gone=reach.gone,
            reached=reach.reached,
        )
        for reach in holders_of_lot(desk.state(), gtin, lot)
    )


def lots_meant(desk: Desk, gtin: str, lot: str) -> tuple[LikeLot, ...]:
    """Other lots that could be meant by this one's name."""
    found = []
    for each in lots_like(desk.state(), gtin, lot):
        expiry, recalled = lot_standing(desk.state(), gtin, each)
        reach = owners(desk, gtin, each)
        found.append(LikeLot(lot=each, expiry=expiry, recalled=recalled, reach=reach))
    return tuple(found)


# --- shelves -------------------------------------------------------------------------------


def lots_on(desk: Desk, shelf: Sequence[bytes]) -> Iterator[ShelfLot]:
    """What lies on a shelf, by product and lot; what has left it is not there."""
    state, today = desk.state(), desk.days.this_day()
    lots: dict[tuple[str, str], list[str]] = {}
    packs = [(pack, lot) for device in shelf for pack, lot in stock(state, device)]
    copies = {Pack(e.gtin, e.serial): e for _, e in COPIES.scan(state) if e.holder in shelf}
    packs += [(pack, copy.lot) for pack, copy in copies.items() if copy.left != 0]
    for pack, lot in sorted(packs, key=lambda each: (each[0].gtin, each[0].serial)):
        if pack in copies or not _is_away(state, pack):
            lots.setdefault((pack.gtin, lot), []).append(pack.serial)
    state = _with_recalls(desk, has_packs=bool(lots))
    for (gtin, lot), serials in lots.items():
        expiry, recalled = lot_standing(state, gtin, lot)
        row = PACK_TABLE.get(state, pack_key(gtin, serials[0]))
        now, product = desk.now_ms(), product_of(state, gtin)
        statuses = [unit_status(state, gtin, serial, now) for serial in serials]
        here, full = [Pack(gtin, each) for each in serials], product.units if product else 0
        yield ShelfLot(
            gtin=gtin,
            lot=lot,
            packs=len(serials),
            serials=tuple(serials),
            expiry=expiry,
            expired=row is not None and today > row.expiry,
            recalled=recalled,
            name=pack_name(state, own_place(desk), gtin),
            left=sum((copies[e].left or full) if e in copies else left_in(state, e) for e in here),
            unit=product.unit if product else "",
            set_aside=sum(each in (UnitStatus.SET_ASIDE, UnitStatus.SPOILT) for each in statuses),
            unreleased=UnitStatus.UNRELEASED in statuses,
        )


def _with_recalls(desk: Desk, *, has_packs: bool) -> Readable:
    """Imported late: an idle node without packs needs no starter list."""
    if not has_packs:
        return desk.state()
    from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls

    return Recalls(desk).marked()


def _is_away(state: Readable, pack: Pack) -> bool:
    """Whether a pack has left the shelf of its owner, and nobody has received it."""
    row = PACK_TABLE.get(state, pack_key(pack.gtin, pack.serial))
    return row is not None and row.state is PackState.IN_TRANSIT


def coming(desk: Desk, shelf: Sequence[bytes]) -> Iterator[Coming]:
    """Shipments on their way to a shelf."""
    for key, row in under_way(desk):
        if row.to in shelf:
            serials = tuple(unit.serial for unit in row.units)
            sender = desk.describe(row.sender)
            yield Coming(shipment=key, packs=len(serials), serials=serials, sender=sender)


def leaving(desk: Desk, shelf: Sequence[bytes]) -> Iterator[Leaving]:
    """Shipments on their way from a shelf."""
    for key, row in under_way(desk):
        if row.sender in shelf:
            serials = tuple(unit.serial for unit in row.units)
            to = desk.describe(row.to)
            yield Leaving(shipment=key, packs=len(serials), serials=serials, to=to)


# --- the life of a pack --------------------------------------------------------------------


def traced(desk: Desk, step: bytes, waiting: Entry | None = None) -> AnyStep:
    """One transaction of a pack's life; ``waiting`` is it, if this device holds it back."""
    entry = waiting or desk.find(step)
    if entry is None:
        return TraceStep(id=step, what="unknown here")
    what = STEPS.get(entry.kind, desk.titled(entry.kind))
    by, wall = desk.describe(entry.author), entry.envelope.wall
    level = "stored" if waiting else desk.receipt(step).level
    match desk.body(entry):
        case Commission(maker=maker):
            made_by = desk.describe(maker)
            return MadeStep(id=step, what=what, by=by, wall=wall, level=level, maker=made_by)
        case Ship(to=to):
            taker = desk.describe(to)
            return SentStep(id=step, what=what, by=by, wall=wall, level=level, to=taker)
        case Dispense() | HandOver() | PartOver():
            patient = shown_patient(desk, entry)
            return PatientStep(id=step, what=what, by=by, wall=wall, level=level, patient=patient)
    return TraceStep(id=step, what=what, by=by, wall=wall, level=level)


def shown_patient(desk: Desk, entry: Entry) -> bytes | None:
    """As ``pack_recipient``, if the user's role allows it and the patient has not ended access."""
    patient = pack_recipient(desk, entry) if desk.handles_medicines() else None
    return None if patient and has_access_ended(desk, patient) else patient


def pack_recipient(desk: Desk, entry: Entry) -> bytes | None:
    """To whom a pack was handed: for the place that did so, and for whoever holds the patient's
    keys or card; ``None`` for everybody else.
    """
    body = desk.body(entry)
    if isinstance(body, Dispense):
        return entry.envelope.subject
    if not isinstance(body, HandOver | PartOver):
        return None
    name = entry.envelope.subject
    return sealed_patient(body.told, desk.secrets(), network=desk.network, name=name)
