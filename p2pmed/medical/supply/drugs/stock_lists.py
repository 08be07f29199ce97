"""Stock lists for a storekeeper: packs in stock, which to use, and who signed a shipment."""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping

from p2pmed.errors import Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.coldchain import ColdItem, used_of
from p2pmed.medical.supply.drugs.barred_packs import bars
from p2pmed.medical.supply.drugs.custody import PartialReceive, Receive, Ship
from p2pmed.medical.supply.drugs.order_proposal import Lot, Stay, pick
from p2pmed.medical.supply.drugs.pack_history import PackHistory
from p2pmed.medical.supply.drugs.queries import devices_sharing_shelf, pedigree, stock, unit_status
from p2pmed.medical.supply.drugs.rivals import COPIES, Copy
from p2pmed.medical.supply.drugs.rows import (
    OPENED_PACK_TABLE,
    PACK_STOCK_TABLE,
    PACK_TABLE,
    SHIPMENT_TABLE,
    OpenedRow,
    Pack,
    PackRow,
    PackState,
    pack_key,
)
from p2pmed.medical.supply.drugs.shelf_answers import HandedOver, Picked, Picks, Signature
from p2pmed.medical.supply.drugs.views import GTIN_DIGITS, packs_of, packs_since, under_way
from p2pmed.medical.supply.medicines import pack_name
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.products import product_of
from p2pmed.medical.supply.shops import facility_of, store_of
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.values import Moment, Value, replace


class _Pack(Value, kw_only=True):
    pack: Pack
    row: PackRow


def _size(state: Readable, gtin: str) -> int:
    """How much is in a pack; where nobody has said, packs are counted."""
    product = product_of(state, gtin)
    return product.units if product is not None and product.units else 1


def _left(state: Readable, pack: Pack, size: int) -> int:
    """How much is in a pack of ``size``; an opened one can be empty."""
    opened = OPENED_PACK_TABLE.get(state, pack_key(pack.gtin, pack.serial))
    return opened.left if opened is not None else size


# --- what is there, and what was ---------------------------------------------------------------


class PackHolding(Value, kw_only=True):
    """One serialised drug pack that is in a facility's stock or in transit to it."""

    gtin: str
    holds: int
    """The units in the pack; 1 if the size of the product's packs is unknown."""
    expiry: int
    is_barred: bool
    """Whether the pack may not be given: expired, recalled, set aside or not released."""
    is_coming: bool
    opened: OpenedRow | None = None
    serial: str = ""
    lot: str = ""
    last: bytes = b""
    """The transaction that last moved it."""


def _shelf_at(desk: Desk, place: str) -> tuple[bytes, ...]:
    """The devices of this shelf, or all at ``place``."""
    if place:
        state, facility = desk.state(), facility_of(place)
        there = (key for key, each in MEMBER_TABLE.scan(state) if each.place == facility)
        return tuple(key for key in there if store_of(desk, key) == place)
    return devices_sharing_shelf(desk.state(), desk.key)


def _is_barred(desk: Desk, state: Readable, pack: Pack, row: PackRow) -> bool:
    """Whether a pack may not be given today; expiry goes by the clinic's calendar."""
    return any(bars(state, pack.gtin, pack.serial, row, desk.days.this_day() * DAY_MS))


def gtins_at(desk: Desk, place: str) -> set[str]:
    """The products of which a facility holds packs."""
    state = desk.state()
    held = (
        key for device in _shelf_at(desk, place) for key, _ in PACK_STOCK_TABLE.scan(state, device)
    )
    return {key[:GTIN_DIGITS].decode("ascii") for key in held}


def packs_at(
    desk: Desk, place: str = "", gtins: Container[str] | None = None
) -> Iterator[PackHolding]:
    """List the packs in this device's stock or in transit to it; with ``place``, a facility's."""
    state, shelf = Recalls(desk, place).marked(), _shelf_at(desk, place)
    here = [(pack, False) for device in shelf for pack, _ in stock(state, device)]
    sent = [(pack, True) for _, row in under_way(desk) if row.to in shelf for pack in row.units]
    copies = {Pack(e.gtin, e.serial): e for _, e in COPIES.scan(state) if e.holder in shelf}
    for pack, is_coming in dict.fromkeys((*here, *sent, *((each, False) for each in copies))):
        if gtins is None or pack.gtin in gtins:
            yield from _holding(desk, state, pack, copies.get(pack), is_coming=is_coming)


def _holding(
    desk: Desk, state: Readable, pack: Pack, copy: Copy | None, *, is_coming: bool
) -> Iterator[PackHolding]:
    row, size = PACK_TABLE.get(state, pack_key(pack.gtin, pack.serial)), _size(state, pack.gtin)
    left = _left(state, pack, size)
    if row is None:  # it was shipped in another ledger
        yield PackHolding(
            gtin=pack.gtin, holds=size, expiry=0, is_barred=False, is_coming=is_coming
        )
        return
    if copy and not is_coming:
        row, left = replace(row, lot=copy.lot), size if copy.left is None else copy.left
    elif not is_coming and row.state is not PackState.HELD:
        return
    yield PackHolding(
        gtin=pack.gtin,
        holds=min(size, left),
        expiry=row.expiry,
        is_barred=_is_barred(desk, state, pack, row),
        is_coming=is_coming,
        opened=OPENED_PACK_TABLE.get(state, pack_key(pack.gtin, pack.serial)),
        serial=pack.serial,
        lot=row.lot,
        last=row.last,
    )


class PackStay(Value, kw_only=True):
    """A pack's time on this shelf."""

    gtin: str
    lot: str
    name: str
    size: int
    holds: int
    """What is in it now, if it is on the shelf."""
    expiry: int
    is_barred: bool
    """It is there, and may not be given now."""
    is_discarded: bool
    """It was destroyed, or a patient gave it back to be."""
    is_sent: bool
    stay: Stay


def opened_size(state: Readable, gtin: str) -> int:
    """The size that somebody gave when a pack of this product was opened; 0 if none was."""
    return next((row.size for _, row in OPENED_PACK_TABLE.scan(state, gtin.encode())), 0)


def pack_stays(
    desk: Desk, since: int, place: str = "", sizes: Mapping[str, int] | None = None
) -> Iterator[PackStay]:
    """Of the packs that this shelf has or had since a day, and one older one of each product.

    With ``place``, of all shelves there. Packs of an unpublished size count as one each, unless
    ``sizes`` has what a full one of their GTIN holds.
    """
    state, shelf = Recalls(desk, place).marked(), _shelf_at(desk, place)
    history, since_ms = PackHistory(desk, shelf), (since - 1) * DAY_MS

    def size_of(pack: Pack) -> int:
        if not sizes or pack.gtin not in sizes:
            return _size(state, pack.gtin)
        opened = OPENED_PACK_TABLE.get(state, pack_key(pack.gtin, pack.serial))
        return opened.size if opened else sizes[pack.gtin]

    def ended(pack: Pack, row: PackRow, stay: Stay) -> PackStay:
        size, product = size_of(pack), product_of(state, pack.gtin)
        name = pack_name(state, facility_of(place) or own_place(desk), pack.gtin)
        return PackStay(
            gtin=pack.gtin,
            lot=row.lot,
            name=f"{name or pack.gtin} ({product.unit if product and product.units else 'pack'})",
            size=size,
            holds=0,
            expiry=row.expiry,
            is_barred=False,
            is_discarded=False,
            is_sent=True,
            stay=stay,
        )

    for pack, row, shipment in history.shipped(since_ms):
        yield ended(pack, row, history.stay_until(pack, shipment, size_of(pack)))
    for pack, row in packs_since(desk, shelf, since_ms):
        size, is_held = size_of(pack), row.state is PackState.HELD
        yield replace(
            ended(pack, row, history.last_stay(pack, row, size)),
            holds=min(size, _left(state, pack, size)) if is_held else 0,
            is_barred=is_held and _is_barred(desk, state, pack, row),
            is_discarded=row.state in (PackState.DESTROYED, PackState.RETURNED),
            is_sent=row.state is PackState.IN_TRANSIT,
        )


# --- what to take --------------------------------------------------------------------------


def picks(desk: Desk, gtin: str, quantity: int, days: int) -> Picks:
    """Packs for a treatment. Raises ``Invalid`` if nothing is asked for."""
    if not quantity:
        raise Invalid.of("quantity", "how many?")
    state, now, size = Recalls(desk).marked(), desk.now_ms(), _size(desk.state(), gtin)
    lots: dict[str, list[_Pack]] = {}
    for pack, row in packs_of(desk, devices_sharing_shelf(state, desk.key), gtin):
        if unit_status(state, gtin, pack.serial, now) == "held":
            lots.setdefault(row.lot, []).append(_Pack(pack=pack, row=row))

    def left(each: _Pack) -> int:
        return _left(state, each.pack, size)

    warm = {lot: max(_warm(desk, each) for each in packs) for lot, packs in lots.items()}
    found = pick(
        [
            Lot(lot=lot, left=sum(map(left, packs)), until=packs[0].row.expiry, warm=warm[lot])
            for lot, packs in lots.items()
        ],
        quantity,
        desk.days.this_day(),
        days,
    )
    product = product_of(state, gtin)
    taken = []
    for lot, wanted in found:
        serials, rest = [], wanted
        for each in sorted(lots[lot], key=left):  # an opened pack first
            if rest > 0 and left(each):
                serials.append(each.pack.serial)
                rest -= left(each)
        taken.append(Picked(lot=lot, quantity=wanted, serials=tuple(serials), warm=warm[lot]))
    return Picks(
        name=pack_name(state, own_place(desk), gtin),
        unit=product.unit if product else "",
        lots=tuple(taken),
        short=quantity - sum(wanted for _, wanted in found),
    )


def _warm(desk: Desk, each: _Pack) -> int:
    now = used_of(desk, ColdItem(each.pack.gtin, each.row.lot, each.pack.serial), "")
    return now.percent if now is not None else 0


# --- both signatures -----------------------------------------------------------------------


def handed_over(desk: Desk, shipment: bytes) -> HandedOver:
    """A shipment, as its sender and its addressee signed it. Raises ``NotFound``."""
    sent, state = desk.find(shipment), desk.state()
    body = desk.body(sent) if sent is not None else None
    row = SHIPMENT_TABLE.get(state, shipment)
    if sent is None or not isinstance(body, Ship) or row is None:
        raise NotFound("the shipment's record has not arrived yet")
    after: dict[bytes, int] = {}
    for pack in body.units:
        steps = pedigree(state, pack.gtin, pack.serial)
        following = steps[steps.index(shipment) + 1 :][:1] if shipment in steps else ()
        for step in following:
            after[step] = after.get(step, 0) + 1
    received = []
    for step, packs in after.items():
        entry = desk.find(step)
        if entry is not None and isinstance(desk.body(entry), Receive | PartialReceive):
            received.append(_signature(desk, step, packs))
    return HandedOver(
        shipment=shipment,
        to=desk.describe(body.to),
        sent=_signature(desk, shipment, len(body.units)),
        received=tuple(received),
        open=() if row.received else tuple(unit.serial for unit in row.units),
    )


def _signature(desk: Desk, step: bytes, packs: int) -> Signature:
    entry = desk.find(step)
    assert entry is not None  # its caller has read it
    at = Moment(entry.envelope.wall)
    return Signature(id=step, by=desk.describe(entry.author), at=at, packs=packs)
