"""``node.drugs``: packs from the maker to the patient, and back after a recall.

Who asks matters. To a counter a pack that was handed out is spent: a second one of its number is a
copy. To the patient who has it, it is the own medicine, unless its lot was recalled since or it is
past its date. The place that handed it out sees to whom; everybody else sees only that it was.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

from p2pmed.aio.write_locks import hold_resource
from p2pmed.errors import INPUT_ERRORS, Conflict, Denied, Invalid, NotFound, P2pmedError
from p2pmed.functions.argument_types import Card, Customer, DeviceKey, ReasonCode, Record
from p2pmed.functions.as_of import AS_OF_OWN_VIEW
from p2pmed.functions.function import Says, act
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ALL_STAFF, DISPENSING_ROLES, PRESCRIBER_ROLES, STOCK_ROLES
from p2pmed.functions.typed_lookups import day_text, own_place, validated_body
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.countries import national_pack
from p2pmed.medical.fhir.display.parts import one_line
from p2pmed.medical.parts import delegate
from p2pmed.medical.record.access.guard import has_named
from p2pmed.medical.record.access.medicine_names import medicine_keys, with_card
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.access.sending_home import send_home
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.supply.drugs import dispensed_packs, formatters
from p2pmed.medical.supply.drugs.answers import (
    HandedOut,
    HeldPack,
    LotAccount,
    LotTrace,
    PackAtFault,
    PackTrace,
    PatientStep,
    RecalledLot,
    ReceivedPacks,
    RedatedLot,
    ShelfLot,
    ShippedPacks,
    Stock,
    TakenIn,
)
from p2pmed.medical.supply.drugs.argument_types import (
    SEE_STOCK,
    Expiry,
    Full,
    LotNumber,
    Missing,
    Scanned,
    SerialNumber,
    Serials,
    Shipment,
    Taker,
)
from p2pmed.medical.supply.drugs.box_service import Boxes, box_or_pack
from p2pmed.medical.supply.drugs.boxes import packs_in
from p2pmed.medical.supply.drugs.codes import PackCode
from p2pmed.medical.supply.drugs.contents import CONTENTS, contents_of
from p2pmed.medical.supply.drugs.custody import PACKS_PER_ENTRY_MAX, PartialReceive, Receive, Ship
from p2pmed.medical.supply.drugs.devices import as_device, implant_of, is_device
from p2pmed.medical.supply.drugs.dispense_reversal import PackUndoing
from p2pmed.medical.supply.drugs.expiry_correction import Redate, packs_of_lot
from p2pmed.medical.supply.drugs.likeness import recalled_like, units_like
from p2pmed.medical.supply.drugs.lot_release import Makers
from p2pmed.medical.supply.drugs.move_refusals import (
    known_lot,
    packs_at_fault,
)
from p2pmed.medical.supply.drugs.pack_alerts import Alerts
from p2pmed.medical.supply.drugs.pack_checks import PackChecks
from p2pmed.medical.supply.drugs.pack_trace import (
    coming,
    leaving,
    lot_standing,
    lots_meant,
    lots_on,
    owners,
    pack_recipient,
    traced,
)
from p2pmed.medical.supply.drugs.packs import Commission, Recall
from p2pmed.medical.supply.drugs.queries import (
    UnitStatus,
    devices_sharing_shelf,
    left_in,
    pedigree,
    unit_status,
)
from p2pmed.medical.supply.drugs.questions import (
    ask_which_pack,
    full_size,
    packs_apart,
    parse_scanned_pack,
    traced_thing,
)
from p2pmed.medical.supply.drugs.recall_calls import RecallCalls
from p2pmed.medical.supply.drugs.rows import (
    OPENED_PACK_TABLE,
    PACK_TABLE,
    SHIPMENT_TABLE,
    Pack,
    pack_key,
)
from p2pmed.medical.supply.drugs.shelves import Shelves
from p2pmed.medical.supply.drugs.transfers import Transfer
from p2pmed.medical.supply.drugs.unbooked_packs import (
    dispensed_by_lost_device,
    dispensed_elsewhere,
    late_hand_overs,
)
from p2pmed.medical.supply.medicines import (
    AlreadyGiven,
    CheckedMedicine,
    MedicationOrder,
    OverrideReason,
    ProductOrder,
    SecondSigners,
    pack_members,
    pack_name,
    pack_text,
    units_in_pack,
)
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.products import Product, product_of
from p2pmed.medical.supply.stockbook import (
    Orders,
    may_lack_dispensings,
    read_some_notes,
    without_opened,
)
from p2pmed.medical.supply.typed_lots import typed_lot_or_serial
from p2pmed.mesh.membership import member
from p2pmed.mesh.qualifications import qualification_fault
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.supply.drugs.context import DrugsContext


PACK: Final = "09506000134352"
NAMELESS = "allergies: nobody has said what is in this pack (--drug). Read it, and ask the patient"
CLOSED = "allergies: the record is closed here. Ask: has any medicine ever made you ill?"

Quantity: TypeAlias = Annotated[
    int, Says(help="how many units from the pack; the whole pack if empty", limit=1_000_000)
]
DrugName: TypeAlias = Annotated[
    str,
    Says(
        seen_by="readers",
        help="the medicine's name for the record, such as “Amoxicillin 250 mg”",
        limit=200,
    ),
]


class _DispenseArguments(Redacted):
    """How a pack is to be given, and what somebody says to the gate's findings."""

    drug: str
    because: str
    second: SecondSigners
    happened: bool
    part: dispensed_packs.Part | None = None
    prescription: bytes | None = None
    compared: bool = False
    encounter: Mapping[str, Any] | None = None
    ordered: ProductOrder | None = None
    """The order of which ``drug`` was made, if a visit gives the pack."""

    def subject(self, named: str) -> ProductOrder | str:
        """What the gate checks of a pack that is called ``named``."""
        return self.ordered or named or "?"


class Drugs:
    """``node.drugs``: packs, their owners, and the patients who got them."""

    def __init__(self, node: DrugsContext) -> None:
        self._desk = node.desk
        self._node = node
        self._makers = Makers(node.desk)
        self._boxes = Boxes(node.desk)
        self._shelves = Shelves(node, self._orders)
        self._alerts = Alerts(node.desk)
        self._calls = RecallCalls(node)
        self._checks = PackChecks(node)
        self._undoing = PackUndoing(node)

    commit_record = delegate("_makers", Makers.commit_record)
    release = delegate("_makers", Makers.release)
    records = delegate("_makers", Makers.records)

    pack = delegate("_boxes", Boxes.pack)
    unpack = delegate("_boxes", Boxes.unpack)
    box_of = delegate("_boxes", Boxes.box_of)
    box = delegate("_boxes", Boxes.box)

    count = delegate("_shelves", Shelves.count)
    stocktake = delegate("_shelves", Shelves.stocktake)
    count_opened = delegate("_shelves", Shelves.count_opened)
    take_back = delegate("_shelves", Shelves.take_back)
    destroy = delegate("_shelves", Shelves.destroy)
    expiring = delegate("_shelves", Shelves.expiring)
    order = delegate("_shelves", Shelves.order)
    pick = delegate("_shelves", Shelves.pick)
    handover = delegate("_shelves", Shelves.handover)

    alerts = delegate("_alerts", Alerts.alerts)
    settle = delegate("_alerts", Alerts.settle)

    patients = delegate("_calls", RecallCalls.patients)
    got_packs = delegate("_calls", RecallCalls.got_packs)
    called = delegate("_calls", RecallCalls.called)

    scan = delegate("_checks", PackChecks.scan)
    verify = delegate("_checks", PackChecks.verify)
    ask_county = delegate("_checks", PackChecks.ask_county)
    recalled_from = delegate("_checks", PackChecks.recalled_from)

    pack_in = delegate("_undoing", PackUndoing.pack_in)
    undoing = delegate("_undoing", PackUndoing.undoing)

    def _orders(self) -> Orders:
        return Orders(self._desk, self._node.medicines.rows(), self._node.medicines.loose)

    async def lot_accounts(self, code: str, lot: str) -> tuple[LotAccount, ...]:
        """Internal: how much of a lot came here, and where it went."""
        return await self._calls.accounts(code, lot)

    def lots_of_packs(self) -> Sequence[ShelfLot]:
        """The lots on this place's shelf."""
        return self.stock().lots

    @act(
        STOCK_ROLES,
        example=f"{PACK} L1 2027-03-31 --count 50 --prefix A",
        words=formatters.written,
        refusal=formatters.written,
    )
    async def commission(
        self,
        gtin: Scanned,
        lot: LotNumber = "",
        expiry: Expiry = "",
        serials: Serials = (),
        *,
        serial: Annotated[
            str, Says(help="the serial number of one pack, if its code does not scan")
        ] = "",
        count: Annotated[
            int, Says(help="how many packs need a new serial number", limit=PACKS_PER_ENTRY_MAX)
        ] = 0,
        prefix: Annotated[str, Says(help="text to put before each number", limit=16)] = "",
        maker: Annotated[
            DeviceKey | None, Says(help="the manufacturer's computer; this one if empty")
        ] = None,
    ) -> TakenIn:
        """Register new packs."""
        needed = ("lot", "expiry")
        code = parse_scanned_pack(
            self._desk, gtin, serial=serial, lot=lot, expiry=expiry, needed=needed
        )
        if any(pack and pack[0] != code.gtin for pack in map(national_pack, serials)):
            raise Invalid(
                "that pack contains a different medicine",
                hint="receive it separately, with its own lot",
            )
        if national_pack(code.serial):  # further packs were scanned, and each has its own code
            serials = tuple(dict.fromkeys((code.serial, *serials)))
            if count > len(serials):
                raise Invalid("each of these packs has its own code", hint="scan each of them")
            code, count = PackCode(gtin=code.gtin, lot=code.lot, expiry=code.expiry), 0
        packs = _serials(code.serial, serials, count, prefix)
        body = validated_body(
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

    @act(
        STOCK_ROLES,
        example=f"{PACK} L1 2027-03-31",
        words=formatters.written,
        refusal=formatters.written,
    )
    async def redate(self, gtin: Scanned, lot: LotNumber, expiry: Expiry) -> RedatedLot:
        """Correct a lot's expiry date.

        Allowed only if this device registered the lot, and all its packs are still here.
        """
        needed = ("lot", "expiry")
        code = parse_scanned_pack(self._desk, gtin, lot=lot, expiry=expiry, needed=needed)
        body = validated_body(lambda: Redate(gtin=code.gtin, lot=code.lot, expiry=code.expiry or 0))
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
        STOCK_ROLES,
        example=f'"Mu clinic" {PACK} A0001',
        words=formatters.written,
        refusal=formatters.written,
        does="Send",
    )
    async def ship(self, to: Taker, gtin: Scanned, serials: Serials = ()) -> ShippedPacks:
        """Send packs to another facility: by their serial numbers, or a whole box."""
        units = self._to_ship(gtin, serials)
        kind = Transfer if self._crosses_networks(units, to) else Ship
        body = validated_body(lambda: kind(units=units, to=to))
        note_saved_so_far(say("the list of what the cartons hold"), say("ship the packs again"))
        if self._desk.knows(CONTENTS, 1) and to != self._desk.key:
            for contents in list(contents_of(self._desk.state(), units)):
                await self._desk.submit(contents)
        receipt = await self._desk.submit(body)
        at_fault = self._at_fault(receipt, units)
        return ShippedPacks(receipt=receipt, packs=len(units), at_fault=at_fault)

    def _crosses_networks(self, units: Sequence[Pack], to: bytes) -> bool:
        """Whether packs go to an adopted village, where no hold follows them, or come back."""
        state, now = self._desk.state(), self._desk.now_ms()
        if all(each.device != to for each in self._desk.adopted().values()):
            rows = (PACK_TABLE.get(state, pack_key(each.gtin, each.serial)) for each in units)
            return to == self._desk.key and all(e and not member(state, e.holder) for e in rows)
        held = UnitStatus.SET_ASIDE, UnitStatus.SPOILT, UnitStatus.UNRELEASED
        for each in units:
            if unit_status(state, each.gtin, each.serial, now) in held:
                raise Conflict(say("the pack {0} may not be used, so it stays here", each.serial))
        return True

    def _to_ship(self, gtin: str, serials: Sequence[str]) -> tuple[Pack, ...]:
        inside = tuple(packs_in(self._desk.state(), box_or_pack(gtin) or " "))
        if inside:
            return inside
        code = parse_scanned_pack(self._desk, gtin)
        packs = (*filter(None, [code.serial]), *map(typed_lot_or_serial, serials))
        if not packs:
            raise Invalid.of("serials", "at least one pack is needed")
        for serial in packs:
            ask_which_pack(self._desk.state(), PackCode(gtin=code.gtin, serial=serial))
        return tuple(Pack(gtin=code.gtin, serial=serial) for serial in packs)

    def _at_fault(self, receipt: Receipt, packs: Sequence[Pack]) -> tuple[PackAtFault, ...]:
        return packs_at_fault(self._desk, receipt.verdict.code, packs)

    @act(STOCK_ROLES, example="77c0", words=formatters.written, refusal=formatters.written)
    async def receive(
        self,
        shipment: Shipment,
        *,
        missing: Missing = (),
    ) -> ReceivedPacks:
        """Receive a shipment."""
        row = SHIPMENT_TABLE.get(self._desk.state(), shipment)
        if row is None:
            raise NotFound("no such shipment is known here", hint=SEE_STOCK)
        come = _come(row.units, tuple(map(typed_lot_or_serial, missing)))
        partial = PartialReceive(shipment=shipment, units=come) if come != row.units else None
        receipt = await self._desk.submit(partial or Receive(shipment=shipment))
        left = len(row.units) - len(come)
        addressee = self._desk.describe(row.to)
        return ReceivedPacks(receipt=receipt, packs=len(come), missing=left, addressee=addressee)

    @act(
        STOCK_ROLES,
        example=f"{PACK} L1 contamination",
        words=formatters.written,
        refusal=formatters.written,
        does="Stop",
    )
    async def recall(
        self,
        gtin: Scanned,
        lot: LotNumber | None,
        reason: ReasonCode,
    ) -> RecalledLot:
        """Recall a lot: none of it may be dispensed.

        Its manufacturer, a county, an authority or a regulator can. Others set its packs aside.
        """
        code = parse_scanned_pack(self._desk, gtin, lot=lot or "", needed=("lot",))
        body = validated_body(lambda: Recall(gtin=code.gtin, lot=code.lot, reason=reason))
        return RecalledLot(
            receipt=await self._desk.submit(body),
            gtin=code.gtin,
            reach=owners(self._desk, code.gtin, code.lot),
            like=lots_meant(self._desk, code.gtin, code.lot),
        )

    @act(ALL_STAFF, words=formatters.stocked)
    def stock(
        self,
        *,
        holder: Annotated[
            DeviceKey | None, Says(help="another computer, to show its stock")
        ] = None,
    ) -> Stock:
        """Show the packs in stock, and those on their way."""
        read_some_notes(self._node)
        device = holder or self._desk.key
        shelf = devices_sharing_shelf(self._desk.state(), device)
        own = shelf if self._desk.key in shelf else ()
        elsewhere = filter(self._desk.is_judged_elsewhere, own)
        place = self._desk.describe(device).place or ""
        lots = tuple(without_opened(self._desk, lots_on(self._desk, shelf), place))
        return Stock(
            holder=self._desk.describe(device),
            lots=lots,
            coming=tuple(coming(self._desk, shelf)),
            leaving=tuple(leaving(self._desk, shelf)),
            news=self._desk.news_ms(),
            judged_elsewhere=tuple(map(self._desk.describe, elsewhere)),
            perhaps_given=tuple(e.serial for e in late_hand_overs(self._desk, own) if e.is_open),
            behind=bool(lots) and may_lack_dispensings(self._node, "" if own else place or ""),
            record_incomplete=self._desk.asking.is_foreign(place),
        )

    @act(
        ALL_STAFF,
        example=f"{PACK} A0001",
        words=formatters.traced,
        alone=True,
        shows=traced_thing,
        reads_to="show",
    )
    def trace(
        self,
        gtin: Scanned,
        serial: SerialNumber = "",
        *,
        lot: Annotated[str, Says(help="a lot number, to trace all its packs")] = "",
        backwards: Annotated[bool, Says(help="list the latest movement first")] = False,
    ) -> PackTrace | LotTrace:
        """Show where a pack came from and where it went."""
        with self._desk.asking.reading(traced_thing(self._desk, gtin, serial, lot)) as as_of:
            found = self._traced(gtin, serial, lot, backwards=backwards)
        is_missing_steps = False
        if isinstance(found, PackTrace) and as_of.source == AS_OF_OWN_VIEW.source:
            row = PACK_TABLE.get(self._desk.state(), pack_key(found.gtin, found.serial))
            is_missing_steps = bool(dispensed_elsewhere(self._desk, found.gtin, found.serial, row))
            is_missing_steps |= bool(dispensed_by_lost_device(self._desk, found.gtin, found.serial))
        return replace(
            found, record_incomplete=is_missing_steps or not as_of.is_current, as_of=as_of
        )

    def _traced(self, gtin: str, serial: str, lot: str, *, backwards: bool) -> PackTrace | LotTrace:
        state = self._desk.state()
        code = parse_scanned_pack(self._desk, gtin, serial=serial, lot=lot)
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
            hint = "enter the pack's serial number, or a lot number for a whole lot (--lot)"
            raise Invalid.of("serial", "which pack?", hint=hint)
        row = PACK_TABLE.get(state, pack_key(code.gtin, code.serial))
        expiry, recalled = lot_standing(state, code.gtin, row.lot if row else "")
        history = pedigree(state, code.gtin, code.serial)
        steps = [traced(self._desk, step, self._desk.held_back.find(step)) for step in history]
        got = (each.patient for each in steps if isinstance(each, PatientStep))
        self._node.reader.reading_soon((who, Category.MEDICATION) for who in got if who)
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

    @act(
        DISPENSING_ROLES,
        example=f"{PACK} A0001 3f2a",
        words=formatters.written,
        refusal=formatters.written,
        partly=True,
        reads_to="show",
    )
    async def dispense(
        self,
        gtin: Scanned,
        serial: SerialNumber | None,
        patient: Customer,
        *,
        quantity: Quantity = 0,
        full: Full = 0,
        prescription: Record | None = None,
        lot: Annotated[str, Says(help="the lot number on the pack, if you were asked for it")] = "",
        drug: DrugName = "",
        because: OverrideReason = "",
        happened: AlreadyGiven = False,
        second: SecondSigners = (),
        card: Card | None = None,
        again: Annotated[
            bool,
            Says(
                help=(
                    "it is an additional pack, not the one that the patient got today without a "
                    "scan"
                )
            ),
        ] = False,
    ) -> HandedOut:
        """Dispense a pack, or part of one, to a patient.

        Other members learn that it was handed out, and not to whom. It is added to the patient's
        record where a key for medicines is here, or the patient's card. Raises ``Invalid`` if
        somebody has to look first: at the pack's lot, or at an allergy (``Against``).

        A pack that leaves a warning in the record enters the log when the day is over; the receipt
        is then that of its entry in the record, and ``held_back`` has the pack's id and level.
        """
        if card is not None and card.patient != patient:
            raise Invalid("that card is another patient's")
        code = parse_scanned_pack(
            self._desk, gtin, serial=serial or "", lot=lot, needed=("serial",)
        )
        if not again and self._node.medicines.loose.given_from_boxes(patient, code.gtin):
            raise Conflict(
                say(
                    "The patient got this medicine today without a scan, and it was deducted "
                    "from the stock. If this is the same pack, there is nothing more to record."
                ),
                hint=say("if it is an additional pack, confirm that (--again)"),
                code="given-by-name",
            )
        part = self._part(code, product_of(self._desk.state(), code.gtin), quantity, full)
        records = RecordBatch(self._node, patient)
        with with_card(self._node, card):
            # An announcement naming the patient beside the pack would tell everybody who got it.
            dead = await self._node.people.died(patient, unnamed=True)
            arguments = _DispenseArguments(
                drug, because, second, happened, part, prescription, bool(lot)
            )
            dispensing, named, judged, warning = await self._prepared(
                records, patient, code, arguments
            )
            device = is_device(self._desk.state(), code.gtin)
            unchecked = () if device else self._gaps(patient, drug or self.name_of(gtin), judged)
            if late := dispensed_by_lost_device(self._desk, code.gtin, code.serial):
                unchecked = (*unchecked, *dict.fromkeys(late.values()))
            expired = self._is_expired(code.gtin, code.serial)
            receipt, held = await self._held_back(records, dispensing, warning, device=device)
        pack, body = Pack(gtin=code.gtin, serial=code.serial), dispensing.body
        receipt = receipt or await self._write_at_once(patient, dispensing, records)
        await self._desk.held_back.free_up_space()
        return HandedOut(
            receipt=receipt,
            died=dead,
            expired=expired,
            in_record=bool(held or getattr(body, "note", True)),
            drug=named,
            left=left_in(self._desk.state(), pack) if part else 0,
            against=judged.against if judged else (),
            unchecked=unchecked,
            at_fault=self._at_fault(receipt, [pack]),
            held_back=held,
        )

    async def _write_at_once(
        self, patient: bytes, dispensing: dispensed_packs.PackToDispense, records: RecordBatch
    ) -> Receipt:
        """Write a dispensing that is not held back."""
        receipt = await self._desk.submit(dispensing.body, patient=dispensing.subject)
        if getattr(dispensing.body, "note", None):  # else no key of hers finds it
            await send_home(self._node, patient, [receipt])
        if records and receipt.verdict.applied:  # under older rules, which name the patient
            await records.write()
        return receipt

    async def _held_back(
        self,
        records: RecordBatch,
        dispensing: dispensed_packs.PackToDispense,
        warning: bytes,
        *,
        device: bool,
    ) -> tuple[Receipt, HeldPack] | tuple[None, None]:
        """Write a warning or a device into the record, and hold its pack back.

        So does a pack wait whose form has also saved an answer, such as one about allergies.
        """
        if warning or device or has_named():
            with suppress(*INPUT_ERRORS, Denied):  # closed here, or refused: as any other pack
                if warning:
                    records.add(warning)
                if dispensed_packs.hold_back(self._node, records, dispensing):
                    held = HeldPack(id=self._desk.held_back.among(records.local)[-1].id)
                    return (await records.write())[-1], held
        return None, None

    async def hand_out(
        self,
        records: RecordBatch,
        patient: bytes,
        scan: str,
        *,
        drug: str,
        because: str,
        second: SecondSigners,
        happened: bool,
        encounter: Mapping[str, Any] | None = None,
        ordered: ProductOrder | None = None,
    ) -> None:
        """Add a whole pack to the ``records`` of a visit; the caller writes them.

        The pack leaves this device's shelf with them, and enters the log when the day is over.
        Raises as ``dispense``, and ``Conflict`` if the ledger refuses the pack.
        """
        await hold_resource(to_the_end=True)  # the shelf
        await self._desk.held_back.free_up_space()
        code = parse_scanned_pack(self._desk, scan, needed=("serial",))
        arguments = _DispenseArguments(
            drug, because, second, happened, encounter=encounter, ordered=ordered
        )
        dispensing, _, _, warning = await self._prepared(records, patient, code, arguments)
        if not dispensed_packs.hold_back(self._node, records, dispensing):
            receipt = await self._desk.submit(dispensing.body, patient=dispensing.subject)
            if not receipt.verdict.applied:
                raise Conflict(receipt.meaning, code="refused")
        if warning:
            records.offer(warning)

    async def _prepared(
        self, records: RecordBatch, patient: bytes, code: PackCode, arguments: _DispenseArguments
    ) -> tuple[dispensed_packs.PackToDispense, str, CheckedMedicine | None, bytes]:
        """A pack that has passed the gate, what it is called, the gate's findings, and the
        warning for the day's list if they were not answered in full.
        """
        named = arguments.drug or self.name_of(code.gtin)
        is_medicine = not is_device(self._desk.state(), code.gtin)
        judged, why = await self._judged(patient, named, arguments) if is_medicine else (None, "")
        named = pack_text(named, because=one_line(why)) if judged and judged.against else named
        is_unanswered = judged and not judged.passes(
            arguments.because, seconded=bool(arguments.second)
        )
        dispensing = dispensed_packs.written(
            self._node,
            patient,
            code,
            compared=arguments.compared,
            drug=named,
            prescription=arguments.prescription or b"",
            part=arguments.part,
            happened=arguments.happened,
            encounter=arguments.encounter,
            order=pack_members(self._order_of(arguments, is_medicine=is_medicine)),
            taken={each.envelope.subject for each in self._desk.held_back.among(records.local)},
            for_customer=self._is_customer(patient, arguments, is_medicine=is_medicine),
            is_held=any((is_unanswered, not is_medicine, has_named())),
        )
        if not is_medicine:
            implant = implant_of(self._desk.state(), code, arguments.drug)
            dispensing = as_device(self._node, patient, dispensing, implant)
        if arguments.happened:
            dispensed_packs.refuse_repeated(self._node, patient, dispensing)
        else:
            self._must_be_fit(code, dispensing)
        warning = b""
        if judged and is_unanswered:
            warning = self._node.medicines.warning(patient, judged, why, arguments.encounter)
        return dispensing, named, judged, warning

    def _is_customer(
        self, patient: bytes, arguments: _DispenseArguments, *, is_medicine: bool
    ) -> bool:
        """Whether neither a filled prescription nor a record that opens here will bill the pack."""
        is_fill = arguments.prescription and not self._node.patients.is_known(patient)
        goes_back = self._node.opener.lent_records.way_back(patient) and not is_medicine
        return not (is_fill or goes_back or arguments.encounter) and dispensed_packs.is_customer(
            self._node, patient
        )

    def _must_be_fit(self, code: PackCode, dispensing: dispensed_packs.PackToDispense) -> None:
        """Refuse an expired or recalled pack that the ledger would let pass.

        The ledger goes by UTC, and after a leap keeps its time until somebody confirms the date. It
        knows no recall under another name.
        """
        row = PACK_TABLE.get(self._desk.state(), pack_key(code.gtin, code.serial))
        why = ""
        if row is not None and Recalls(self._desk).of(code.gtin, row.lot):
            why = say("pack {0} is of lot {1}, which was recalled", code.serial, row.lot)
        elif self._is_expired(code.gtin, code.serial):
            why = say("this pack has expired")
        if why and self._desk.held_back.verdict(dispensing.body, dispensing.subject).applied:
            raise Conflict(why, hint="take another one")

    def _order_of(self, arguments: _DispenseArguments, *, is_medicine: bool) -> ProductOrder | None:
        """That of a visit, or of the words that were typed. A prescription has its own."""
        if (
            arguments.ordered
            or arguments.prescription
            or not (is_medicine and arguments.drug.strip())
        ):
            return arguments.ordered
        return self._node.medicines.read([MedicationOrder(medicine=arguments.drug)])[0][0]

    def _part(
        self, code: PackCode, product: Product | None, quantity: int, full: int
    ) -> dispensed_packs.Part | None:
        """What is given of an opened pack.

        Raises ``Invalid`` or ``Conflict`` if its size is not known.
        """
        opened = OPENED_PACK_TABLE.get(self._desk.state(), pack_key(code.gtin, code.serial))
        published = product.units if product else 0
        if not quantity:
            return None
        known = opened.size if opened else published
        size = full_size(known, full or known or units_in_pack(self._desk, code.gtin))
        rows = () if product else self._node.medicines.rows().values()
        listed = (row.unit.value for row in rows if code.gtin in row.gtins)
        unit = product.unit if product else next(listed, "")
        return dispensed_packs.Part(size=size, quantity=quantity, unit=unit)

    async def _judged(
        self, patient: bytes, named: str, arguments: _DispenseArguments
    ) -> tuple[CheckedMedicine | None, str]:
        """Return the gate's findings, and the reason for overriding them with its countersigner.

        The findings are ``None`` for a prescription's own pseudonym, which was checked earlier.

        Raises ``Against`` if they are not answered, unless the patient has the pack already.
        """
        answered = arguments.because or ("the patient has it" if arguments.happened else "")
        if arguments.prescription and not self._node.patients.is_known(patient):
            return None, answered
        judged = await self._node.medicines.screen(patient, arguments.subject(named))
        second = arguments.second
        # Where nobody can second it, a reason suffices, and the warning stays on the day's list.
        seconded = bool(second) or not self._can_be_seconded()
        if not (arguments.happened or judged.passes(arguments.because, seconded=seconded)):
            raise judged.refusal(arguments.because, seconded=seconded)
        agrees = self._node.medicines.seconded(second, judged) if judged.grave and second else ""
        return judged, answered + agrees

    def _gaps(self, patient: bytes, named: str, judged: CheckedMedicine | None) -> tuple[str, ...]:
        """What could not be checked."""
        if judged is None:
            return ()
        if next(medicine_keys(self._node, patient), None) is None:
            return (CLOSED,)
        return judged.whole.unchecked if named else (NAMELESS,)

    def _is_expired(self, gtin: str, serial: str) -> bool:
        """Whether a pack is past its date by now. The ledger judges by the time of its blocks,
        which stands still while there is no quorum.
        """
        today = self._desk.days.this_day() * DAY_MS
        return unit_status(self._desk.state(), gtin, serial, today) is UnitStatus.EXPIRED

    def name_of(self, scan: str) -> str:
        """The product's name for a pack's code; empty if it is unknown or invalid."""
        try:
            gtin = parse_scanned_pack(self._desk, scan).gtin
        except P2pmedError:
            return ""
        return pack_name(self._desk.state(), own_place(self._desk), gtin)

    def _can_be_seconded(self) -> bool:
        """Whether a named colleague who may prescribe can sign on this computer."""
        node, now = self._node, self._desk.now_ms()
        others = (
            each
            for each in node.sessions._device_staff.colleagues(PRESCRIBER_ROLES)
            if not each.anonymous
        )
        return any(
            qualification_fault(node.state(), e.person, "prescribe", now) is None for e in others
        )

    def patient_of(self, dispense: bytes) -> bytes | None:
        """The patient who got a pack here, by the id of its ``drug.dispense``; ``None`` if that is
        unknown or not readable.
        """
        entry = self._desk.find(dispense)
        return pack_recipient(self._desk, entry) if entry is not None else None


def _serials(scanned: str, typed: tuple[str, ...], count: int, prefix: str) -> tuple[str, ...]:
    """Serials that are typed beside a scanned one are further packs of its lot."""
    if not scanned:
        return _numbered(typed, count, prefix)
    if count > 1 + len(typed):
        raise Invalid("each of these packs has its own code", hint="scan each of them")
    return tuple(dict.fromkeys((scanned, *(_numbered(typed, 0, prefix) if typed else ()))))


def _numbered(serials: tuple[str, ...], count: int, prefix: str) -> tuple[str, ...]:
    if bool(serials) == bool(count):
        raise Invalid.of("serials", "enter the serial numbers, or how many packs to number")
    return packs_apart(list(map(typed_lot_or_serial, serials))) or tuple(
        f"{prefix}{number:04d}" for number in range(1, count + 1)
    )


def _come(units: tuple[Pack, ...], missing: tuple[str, ...]) -> tuple[Pack, ...]:
    """The packs that are here, by the serials of those that are not."""
    strange = set(missing) - {unit.serial for unit in units}
    if strange:
        raise NotFound.of(
            "missing",
            "{0} is not among the packs still expected in this shipment",
            repr(min(strange)),
            hint=SEE_STOCK,
        )
    come = tuple(unit for unit in units if unit.serial not in missing)
    if not come:
        raise Invalid.of(
            "missing",
            "all packs are marked as missing",
            hint="receive the shipment when some of it has arrived",
        )
    return come
