"""Takes doses off the shelf as medicines are: each once, and in the book only later.

Rule: a dose's number is in its record, or derives from its patient's key. So every reader of the
record finds it, and nobody else can tell whose a movement is. The movement names no patient.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.local import LocalTable
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.typed_lookups import clinic_day_at
from p2pmed.medical.care.vaccines.doses import Dose, dose_of
from p2pmed.medical.care.vaccines.outreach import SINGLE
from p2pmed.medical.care.vaccines.products import line_for, product_in
from p2pmed.medical.care.vaccines.schedule import Vaccine
from p2pmed.medical.care.vaccines.vial_counts import deducts_each_dose
from p2pmed.medical.record.access.medicine_names import open_category_keys
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.records import all_record_versions, first_record_version, record_row
from p2pmed.medical.record.typed.resources import Immunization
from p2pmed.medical.supply.medicines import BOOKING
from p2pmed.medical.supply.stockbook import (
    DOSE_BYTES,
    NO_VIAL,
    SHELF_END_KINDS,
    LotOnShelf,
    MovementEnd,
    MovementEndKind,
    MovementReason,
    handed_at,
    is_dose,
    lots_after,
    lots_to_give,
    moves_of_lot,
    shelves_now,
    unbooked_moves,
)
from p2pmed.medical.supply.typed_lots import normalised_lot

if TYPE_CHECKING:
    from p2pmed.medical.care.vaccines.context import VaccinesContext
    from p2pmed.medical.care.vaccines.vial_service import VialDesk

DAY_BYTES: Final = 4
DEDUCTED: Final = LocalTable(b"vaccine.out", erased="never")
"""By number: the day and the record of each dose that was deducted since the last session's day."""
_Source: TypeAlias = tuple[MovementEnd, str, str]


class DoseStock:
    """The part of ``node.vaccines`` that lowers the stock, from edition 12 on."""

    def __init__(self, node: VaccinesContext, vials: VialDesk) -> None:
        self._node, self._desk, self._vials = node, node.desk, vials

    async def give(self, made: Immunization) -> Receipt:
        """Write a new dose, and take it off the shelf in the same step.

        Its note to colleagues then looks like that of any record which might move stock.
        """
        desk, raw = self._desk, made.to_fhir()
        if not deducts_each_dose(desk):
            return await self._node.patients.add(made)
        dose = dose_of(raw, record=b"", by_device=desk.key, told=desk.now_ms())
        number = (self._start(made.vial) + desk.entropy.token(DOSE_BYTES))[:DOSE_BYTES]
        await self._node.medicines.loose.refresh()
        if dose is None or not (rows := self._rows(dose, number)):
            return await self._node.patients.add(made)
        members = json.loads(raw)
        members.setdefault("identifier", []).append({"system": BOOKING, "value": number.hex()})
        resource = json.dumps(members, ensure_ascii=False, separators=(",", ":")).encode()
        receipt = await self._node.patients.add(resource, patient=made.patient, rows=rows)
        if not self._is_deducted(number):  # it went back as a referral's result
            await self._node.medicines.loose.store_rows([*rows])
        DEDUCTED.put(desk.disk, number, self._noted(receipt.id))
        return receipt

    async def deduct(self, dose: Dose) -> None:
        """Take a written dose off the shelf, once, in place of its earlier versions."""
        await self._node.medicines.loose.refresh()
        numbers = self._numbers(dose, dose.record)
        if not numbers or any(map(self._is_deducted, numbers)) or self.is_in_a_sum(dose):
            return
        await self.take_back(dose)
        if rows := self._rows(dose, numbers[0]):
            noted = DEDUCTED.row(numbers[0], self._noted(dose.record))
            await self._node.medicines.loose.store_rows([*rows, noted])

    async def take_back(self, dose: Dose) -> None:
        """Put a dose back on the shelf, under whichever of its versions it was deducted."""
        await self._node.medicines.loose.refresh()
        for number in self._deducted_numbers(dose):
            await self._put_back(number)

    async def follow(self, doses: Iterable[Dose]) -> None:
        """Catch up with doses that a program wrote, changed or retracted as plain records."""
        for number, raw in [*DEDUCTED.rows(self._desk.disk)]:
            day, record = int.from_bytes(raw[:DAY_BYTES]), raw[DAY_BYTES:]
            row = record_row(self._desk.state(), record)
            if row and row.retracted:
                await self._put_back(number)
            elif day < self._desk.days.this_day():
                DEDUCTED.put(self._desk.disk, number, None)
        for dose in doses:
            await self.deduct(dose)

    async def book(self) -> None:
        """Enter the doses that wait in the stock book, and undo there what was taken back."""
        loose, waiting = self._node.medicines.loose, unbooked_moves(self._desk)
        for item in sorted({each.goods[1] for each in waiting if is_dose(each.number)}):
            await loose.book(item=item)

    def is_in_a_sum(self, dose: Dose) -> bool:
        """Whether the end of a session under older rules has booked this dose with others."""
        if dose.day is None or self._deducted_numbers(dose):
            return False
        vials = [row.vial for _, row in self._vials.numbered(dose.vial)]
        item, day = vials[0].item if vials else None, (dose.day - DAY_ZERO).days
        written = self._first_hlc(dose)
        return any(
            move.reason == MovementReason.USED if vials else (move.reason, row.day) == (SINGLE, day)
            for row in moves_of_lot(self._desk, self._store.place, dose.lot, item)
            for move in row.moves
            if row.hlc > written
            and move.target.kind is MovementEndKind.PATIENT
            and not move.evidence
        )

    def _rows(self, dose: Dose, number: bytes) -> list[tuple[bytes, bytes]]:
        """What waits for the book; nothing for a dose that no shelf here gave."""
        if dose.day is None or dose.source or dose.not_given:
            return []
        day = (dose.day - DAY_ZERO).days
        if (source := self._source(dose, day)) is None:
            return []
        (shelf, item, lot), loose = source, self._node.medicines.loose
        moment = self._moment(dose, day)
        return loose.rows(number, item, ((lot, 1),), source=shelf, day=day, moment=moment)

    def _noted(self, record: bytes) -> bytes:
        return self._desk.days.this_day().to_bytes(DAY_BYTES) + record

    async def _put_back(self, number: bytes) -> None:
        await self._node.medicines.loose.take_back(number)
        DEDUCTED.put(self._desk.disk, number, None)

    def _is_deducted(self, number: bytes) -> bool:
        return handed_at(self._desk, number) is not None

    def _deducted_numbers(self, dose: Dose) -> list[bytes]:
        """The numbers under which any version of a dose has left the shelf."""
        versions = all_record_versions(self._desk.state(), dose.record)
        numbers = (number for each in versions for number in self._numbers(dose, each))
        return [*filter(self._is_deducted, numbers)]

    def _numbers(self, dose: Dose, version: bytes) -> list[bytes]:
        """The number that a dose was written with; else one under each of its patient's keys."""
        state = self._desk.state()
        if is_dose(dose.booking) and version == first_record_version(state, version):
            return [dose.booking]
        row = record_row(state, version)
        keys = open_category_keys(self._node, row.subject, Category.IMMUNIZATION) if row else ()
        derived = (key.derive(salt=version, info=b"p2pmed/1 dose of stock") for key in keys)
        return [(self._start(dose.vial) + each)[:DOSE_BYTES] for each in derived]

    def _start(self, vial: str) -> bytes:
        known = self._vials.numbered(vial)
        return known[0][0][: len(NO_VIAL)] if known else NO_VIAL

    def _first_hlc(self, dose: Dose) -> int:
        first = dose.record and self._node.find(
            first_record_version(self._desk.state(), dose.record)
        )
        return first.envelope.hlc if first else dose.told << 16

    def _moment(self, dose: Dose, day: int) -> int:
        """A corrected dose keeps its time; one that is entered late was given at noon."""
        hlc, days = self._first_hlc(dose), self._desk.days
        if clinic_day_at(days, hlc >> 16) > day:
            return days.clock_ms(day, 12 * 60) << 16
        return hlc if dose.record else 0  # now

    def _source(self, dose: Dose, day: int) -> _Source | None:
        """The open vial, or else the dose's lot; without a lot, the one that goes first."""
        for _, row in self._vials.numbered(dose.vial):
            holder = row.vial.holder if row.vial.day == day else row.holder
            return holder, row.vial.item, row.vial.lot
        if (line := line_for(self._node.vaccines.schedule, dose.products)) is None:
            return None
        store = self._store
        here = (e for e in shelves_now(self._desk, store.place) if e.end.kind in SHELF_END_KINDS)
        lots = [e for e in here if self._vials.vaccine_in(e.item) == line]
        lots = [e for e in lots if self._may_be_from(dose, line, e, day)]
        first = min(lots, key=lambda e: (e.at_hand <= 0, e.end != store, e.item), default=None)
        return (first.end, first.item, first.lot) if first else None

    def _may_be_from(self, dose: Dose, line: Vaccine, lot: LotOnShelf, day: int) -> bool:
        desk = self._desk
        if dose.lot:
            is_named = normalised_lot(lot.lot) == normalised_lot(dose.lot)
            return is_named and lot.lot not in lots_after(desk, lot.end.place, lot.item, day)
        # An earlier dose without a lot may well have been given elsewhere.
        if day != desk.days.this_day() or not product_in(line, dose).is_usual:
            return False
        is_there = lot.end == self._store and lot.at_hand > 0
        return is_there and lots_to_give(desk, lot.item)[:1] == [lot.lot]

    @property
    def _store(self) -> MovementEnd:
        return self._node.medicines.loose.store
