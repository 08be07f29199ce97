"""Packs between members: taken in, shipped, received, recalled and traced.

``node.drugs`` has these, and what concerns patients (``counter.py``). Whether a transaction counted
is its verdict: what a scanner saw is kept either way.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Final, TypeAlias

from p2pmed.errors import ConfigError
from p2pmed.medical.asked import DeviceKey, ReasonCode
from p2pmed.medical.desk import Desk, Receipt
from p2pmed.medical.finding import built, day_text, find_one
from p2pmed.medical.function import Says, act
from p2pmed.medical.supply.drugs import words
from p2pmed.medical.supply.drugs.answers import (
    LotTrace,
    PackAtFault,
    PackTrace,
    RecalledLot,
    ReceivedPacks,
    RedatedLot,
    ShippedPacks,
    Stock,
    TakenIn,
)
from p2pmed.medical.supply.drugs.boxes import packs_in
from p2pmed.medical.supply.drugs.boxing import box_or_pack
from p2pmed.medical.supply.drugs.codes import PackCode
from p2pmed.medical.supply.drugs.custody import UNITS_MAX, PartialReceive, Receive, Ship
from p2pmed.medical.supply.drugs.likeness import recalled_like, units_like
from p2pmed.medical.supply.drugs.packs import Commission, Recall
from p2pmed.medical.supply.drugs.queries import pedigree, shelf_of
from p2pmed.medical.supply.drugs.questions import ask_which_pack, packs_apart, read_code, typed_code
from p2pmed.medical.supply.drugs.redating import Redate, packs_of_lot
from p2pmed.medical.supply.drugs.refusing import known_lot, packs_at_fault
from p2pmed.medical.supply.drugs.rows import SHIPMENTS, UNITS, Pack, unit_key
from p2pmed.medical.supply.drugs.tracing import (
    coming,
    leaving,
    lot_standing,
    lots_meant,
    lots_on,
    owners,
    traced,
)

PACK: Final = "09506000134352"
SEE_STOCK: Final = "see `p2pmed drugs stock`"

Scanned: TypeAlias = Annotated[
    str, Says(help="the GTIN; or all that the scanner read, without the rest")
]
"""A GTIN as it is typed, or the whole code of a pack."""
Expiry: TypeAlias = Annotated[
    str,
    Says(help="the last day of use: 2027-03-31, 2027-03 for its last day, or 270331 as printed"),
]
Serials: TypeAlias = Annotated[tuple[str, ...], Says(metavar="serial", items=UNITS_MAX)]
Missing: TypeAlias = Annotated[
    tuple[str, ...],
    Says(
        help="packs that have not come yet",
        metavar="SERIAL",
        items=UNITS_MAX,
        together=True,
    ),
]


def find_shipment(desk: Desk, text: str) -> bytes:
    """By the first digits of its number, or by a pack or box of it that was scanned."""
    state, box = desk.state(), box_or_pack(text)
    if box:
        inside = {*packs_in(state, box)} or {Pack(gtin=box[2:16], serial=box[18:])}
        for key, row in SHIPMENTS.scan(state):
            if not row.received and not inside.isdisjoint(row.units):
                return key
        raise ConfigError("that is not on its way in any shipment", hint=SEE_STOCK)
    return find_one((key for key, _ in SHIPMENTS.scan(state)), text, "shipment", SEE_STOCK)


Shipment: TypeAlias = Annotated[
    bytes,
    Says(help="first digits of its number, or the scan of a pack or box in it", find=find_shipment),
]


class Packs:
    """What ``node.drugs`` does with packs that no patient has."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(
        example=f"{PACK} L1 2027-03-31 --count 50 --prefix A",
        words=words.written,
        refusal=words.written,
    )
    async def commission(
        self,
        gtin: Scanned,
        lot: str = "",
        expiry: Expiry = "",
        serials: Serials = (),
        *,
        serial: Annotated[str, Says(help="of the one pack, where its scan is unclear")] = "",
        count: Annotated[int, Says(help="number so many packs", limit=UNITS_MAX)] = 0,
        prefix: Annotated[str, Says(help="before each number", limit=16)] = "",
        maker: Annotated[
            DeviceKey | None, Says(help="the manufacturer's device (default: this one)")
        ] = None,
    ) -> TakenIn:
        """Take packs into the ledger."""
        needed = ("lot", "expiry")
        code = read_code(self._desk, gtin, serial=serial, lot=lot, expiry=expiry, needed=needed)
        packs = (code.serial,) if code.serial else _numbered(serials, count, prefix)
        body = built(
            lambda: Commission(
                gtin=code.gtin,
                lot=code.lot,
                expiry=code.expiry or 0,
                serials=packs,
                maker=maker or self._desk.key,
            )
        )
        receipt = await self._desk.submit(body)
        return TakenIn(
            receipt=receipt,
            gtin=body.gtin,
            lot=body.lot,
            expiry=day_text(body.expiry),
            expired=self._desk.days.this_day() > body.expiry,
            maker=self._desk.describe(body.maker),
            packs=len(packs),
            numbered=() if code.serial or serials else packs,
            recalled_like=recalled_like(self._desk.state(), body.gtin, body.lot),
            known=known_lot(self._desk, body.gtin, body.lot),
            at_fault=self._at_fault(receipt, [Pack(gtin=body.gtin, serial=each) for each in packs]),
        )

    @act(example=f"{PACK} L1 2027-03-31", words=words.written, refusal=words.written)
    async def redate(self, gtin: Scanned, lot: str, expiry: Expiry) -> RedatedLot:
        """Correct a lot's expiry date.

        This device took the lot in, and every pack of it still lies here.
        """
        needed = ("lot", "expiry")
        code = read_code(self._desk, gtin, lot=lot, expiry=expiry, needed=needed)
        body = built(lambda: Redate(gtin=code.gtin, lot=code.lot, expiry=code.expiry or 0))
        packs = tuple(packs_of_lot(self._desk.state(), body.gtin, body.lot))
        receipt = await self._desk.submit(body)
        return RedatedLot(
            receipt=receipt,
            gtin=body.gtin,
            lot=body.lot,
            expiry=day_text(body.expiry),
            expired=self._desk.days.this_day() > body.expiry,
            packs=len(packs),
            at_fault=self._at_fault(receipt, packs),
        )

    @act(
        example=f'"Mu clinic" {PACK} A0001', words=words.written, refusal=words.written, does="Send"
    )
    async def ship(self, to: DeviceKey, gtin: Scanned, serials: Serials = ()) -> ShippedPacks:
        """Packs leave for another member: by their serials, or all that is in a box."""
        units = self._to_ship(gtin, serials)
        receipt = await self._desk.submit(built(lambda: Ship(units=units, to=to)))
        at_fault = self._at_fault(receipt, units)
        return ShippedPacks(receipt=receipt, packs=len(units), at_fault=at_fault)

    def _to_ship(self, gtin: str, serials: Sequence[str]) -> tuple[Pack, ...]:
        inside = tuple(packs_in(self._desk.state(), box_or_pack(gtin) or " "))
        if inside:
            return inside
        code = read_code(self._desk, gtin)
        packs = (*filter(None, [code.serial]), *map(typed_code, serials))
        if not packs:
            raise ConfigError("serials: at least one pack is needed")
        for serial in packs:
            ask_which_pack(self._desk.state(), PackCode(gtin=code.gtin, serial=serial))
        return tuple(Pack(gtin=code.gtin, serial=serial) for serial in packs)

    def _at_fault(self, receipt: Receipt, packs: Sequence[Pack]) -> tuple[PackAtFault, ...]:
        return packs_at_fault(self._desk, receipt.verdict.code, packs)

    @act(example="77c0", words=words.written, refusal=words.written)
    async def receive(
        self,
        shipment: Shipment,
        *,
        missing: Missing = (),
    ) -> ReceivedPacks:
        """Receive a shipment."""
        row = SHIPMENTS.get(self._desk.state(), shipment)
        if row is None:
            raise ConfigError("no such shipment is known here", hint=SEE_STOCK)
        come = _come(row.units, tuple(map(typed_code, missing)))
        partial = PartialReceive(shipment=shipment, units=come) if come != row.units else None
        receipt = await self._desk.submit(partial or Receive(shipment=shipment))
        left = len(row.units) - len(come)
        addressee = self._desk.describe(row.to)
        return ReceivedPacks(receipt=receipt, packs=len(come), missing=left, addressee=addressee)

    @act(
        example=f"{PACK} L1 contamination", words=words.written, refusal=words.written, does="Stop"
    )
    async def recall(
        self,
        gtin: Scanned,
        lot: str | None,
        reason: ReasonCode,
    ) -> RecalledLot:
        """Stop a lot: nothing of it may be handed out any more.

        Its manufacturer, a county, an authority or a regulator can. Others set its packs aside.
        """
        code = read_code(self._desk, gtin, lot=lot or "", needed=("lot",))
        body = built(lambda: Recall(gtin=code.gtin, lot=code.lot, reason=reason))
        return RecalledLot(
            receipt=await self._desk.submit(body),
            gtin=code.gtin,
            reach=owners(self._desk, code.gtin, code.lot),
            like=lots_meant(self._desk, code.gtin, code.lot),
        )

    @act(words=words.stocked, ignored=("--wait S",))
    def stock(
        self, *, holder: Annotated[DeviceKey | None, Says(help="another device's")] = None
    ) -> Stock:
        """What is on the shelf, and what is coming."""
        device = holder or self._desk.key
        shelf = shelf_of(self._desk.state(), device)
        own = shelf if self._desk.key in shelf else ()
        elsewhere = filter(self._desk.is_judged_elsewhere, own)
        return Stock(
            holder=self._desk.describe(device),
            lots=tuple(lots_on(self._desk, shelf)),
            coming=tuple(coming(self._desk, shelf)),
            leaving=tuple(leaving(self._desk, shelf)),
            news=self._desk.news_ms(),
            judged_elsewhere=tuple(map(self._desk.describe, elsewhere)),
        )

    @act(example=f"{PACK} A0001", words=words.traced, alone=True)
    def trace(
        self,
        gtin: Scanned,
        serial: str = "",
        *,
        lot: Annotated[str, Says(help="instead: who has or had the packs of a lot")] = "",
        backwards: Annotated[bool, Says(help="the newest step first")] = False,
    ) -> PackTrace | LotTrace:
        """Where a pack came from and went."""
        state = self._desk.state()
        code = read_code(self._desk, gtin, serial=serial, lot=lot)
        if lot:
            expiry, recalled = lot_standing(state, code.gtin, code.lot)
            return LotTrace(
                gtin=code.gtin,
                lot=code.lot,
                expiry=expiry,
                recalled=recalled,
                reach=owners(self._desk, code.gtin, code.lot),
                like=lots_meant(self._desk, code.gtin, code.lot),
            )
        if not code.serial:
            hint = "give its serial, or --lot for a whole lot"
            raise ConfigError("serial: which pack?", hint=hint)
        row = UNITS.get(state, unit_key(code.gtin, code.serial))
        expiry, recalled = lot_standing(state, code.gtin, row.lot if row else "")
        steps = [traced(self._desk, step) for step in pedigree(state, code.gtin, code.serial)]
        return PackTrace(
            gtin=code.gtin,
            serial=code.serial,
            known=row is not None,
            like=units_like(state, code.gtin, code.serial) if row is None else (),
            lot=row.lot if row else None,
            expiry=expiry,
            recalled=recalled,
            steps=tuple(reversed(steps) if backwards else steps),
        )


def _numbered(serials: tuple[str, ...], count: int, prefix: str) -> tuple[str, ...]:
    if bool(serials) == bool(count):
        raise ConfigError("serials: give them, or how many to number")
    return packs_apart(list(map(typed_code, serials))) or tuple(
        f"{prefix}{number:04d}" for number in range(1, count + 1)
    )


def _come(units: tuple[Pack, ...], missing: tuple[str, ...]) -> tuple[Pack, ...]:
    """The packs that are here, by the serials of those that are not."""
    strange = set(missing) - {unit.serial for unit in units}
    if strange:
        raise ConfigError(
            f"missing: {min(strange)!r} is not on its way in this shipment", hint=SEE_STOCK
        )
    come = tuple(unit for unit in units if unit.serial not in missing)
    if not come:
        raise ConfigError("missing: then nothing has come", hint="receive it when something has")
    return come
