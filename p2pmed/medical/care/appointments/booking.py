"""``node.appointments``: booked for a patient, moved, cancelled, printed.

Rule of this file: the hospital reads who comes, and the patient's record has the appointment; other
members see that a time is taken.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.errors import ConfigError, Denied
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.asked import Patient, ReasonCode
from p2pmed.medical.care.appointments import words
from p2pmed.medical.care.appointments.answers import Booked, OnPaper
from p2pmed.medical.care.appointments.contents import (
    Visitor,
    key_of,
    names_of,
    seal_visitor,
    tell_key,
)
from p2pmed.medical.care.appointments.finding import (
    find_booking,
    place_of,
    time_of,
    visitor_of,
)
from p2pmed.medical.care.appointments.rows import Note, Slot, SlotRow, find_slot
from p2pmed.medical.care.appointments.rules import SlotBook
from p2pmed.medical.care.appointments.service import AppointmentDesk, Booking, SlotName, free_slots
from p2pmed.medical.care.appointments.slip import Slip, print_slip
from p2pmed.medical.clinic_time import today
from p2pmed.medical.desk import Receipt
from p2pmed.medical.fhir.display.stored import describe_person
from p2pmed.medical.fhir.secrecy import hints_at
from p2pmed.medical.finding import built
from p2pmed.medical.function import Says, act
from p2pmed.medical.record.access.medicine_names import free_name, open_keys, sealing_key
from p2pmed.medical.record.category_keys import Category
from p2pmed.medical.record.sealed import Place

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

SOON_MS: Final = 30 * DAY_MS


class Appointments(AppointmentDesk):
    """``node.appointments``: offer and book appointment times and beds at a hospital."""

    def __init__(self, node: Records) -> None:
        super().__init__(node.desk)
        self._node = node

    @act(example="3f2a 91c7e0d2 --why 'Sees badly with the left eye'", words=words.booked)
    async def book(
        self,
        patient: Patient,
        slot: SlotName,
        *,
        why: Annotated[str, Says(help="what the hospital should know beforehand", limit=200)] = "",
    ) -> Booked:
        """Take one of this device's times for a patient.

        The hospital is told who comes. Raises ``ConfigError`` for a time that is taken, over, or
        kept for somebody else.
        """
        if slot in {each.id for each in free_slots(self._desk)[1]}:
            raise ConfigError(
                "this time is kept for a patient whose own was withdrawn",
                hint="choose a later one; `p2pmed appointment list` says who waits",
            )
        return await self._book(patient, slot, why)

    @act(example="77c0 91c7e0d2", words=words.booked)
    async def move(self, booking: Booking, slot: SlotName) -> Booked:
        """Give somebody another time in place of their own."""
        before, name = find_booking(self._desk, booking)
        visitor = visitor_of(self._desk, name)
        if visitor is None:
            raise Denied("whose appointment it is is closed to this device")
        booked = await self._book(visitor.patient, slot, visitor.why)
        await self._note(before.id, Note.CANCELLED, name, reason="moved")
        return booked

    @act(example="77c0 cannot-travel", does="End")
    async def cancel(self, booking: Booking, reason: ReasonCode) -> Receipt:
        """End an appointment; its time is free again for the device that owns it."""
        slot, name = find_booking(self._desk, booking)
        return await self._note(slot.id, Note.CANCELLED, name, reason=reason)

    @act(example="77c0", words=words.printed)
    def slip(self, booking: Booking) -> OnPaper:
        """What the patient takes along: when, where, what to bring, and a code."""
        slot, name = find_booking(self._desk, booking)
        if slot.row is None:
            raise ConfigError("the hospital's time is not known here yet")
        return OnPaper(
            booking=name,
            time=time_of(slot.id, slot.row),
            clinic=self._clinic,
            code=self._code(slot.id, slot.row, name),
        )

    # --- how --------------------------------------------------------------------------------

    @property
    def _clinic(self) -> str:
        return self._desk.describe(self._desk.key).name or ""

    async def _book(self, patient: bytes, slot: bytes, why: str) -> Booked:
        self._refuse(slot)
        found = find_slot(self._desk.state(), slot)
        assert found.row is not None  # ``_refuse`` has seen it
        if found.row.start <= self._desk.now_ms():
            raise ConfigError("this time is over", hint="see `p2pmed appointment free`")
        with self._node.reads.unnamed():
            visitor = await self._visitor(patient, why)
        key = next(open_keys(self._node, patient, Category.GENERAL), None)
        if key is None:
            raise Denied("the patient's record is closed to this device", hint="scan the card")
        name = free_name(self._node, key, patient, names_of)
        check = self._look_at(patient, found, visitor)
        secret = hints_at(why) or hints_at(found.row.service)
        closing = sealing_key(self._node, patient, secret, needed=hints_at(why) is not None)
        if secret and closing is None:
            check += (words.SENTENCES["open"],)
        body = self._sealed(found, visitor, key_of(closing or key, name), name)
        receipt = await self._desk.submit(body, patient=name)
        return Booked(
            receipt=receipt,
            time=time_of(slot, found.row),
            check=check,
            code=self._code(slot, found.row, receipt.id),
        )

    def _sealed(self, slot: Slot, visitor: Visitor, key: bytes, name: bytes) -> SlotBook:
        assert slot.row is not None
        desk = self._desk
        readers = [self._node.consent.own_key(), *desk.readers_at(place_of(desk))]
        readers += desk.readers_at(slot.row.place)
        place = Place(network=desk.network, patient=name, author=desk.key)
        return built(
            lambda: SlotBook(
                slot=slot.id,
                told=tell_key(key, readers, network=desk.network, name=name),
                sealed=seal_visitor(visitor, key=key, place=place, entropy=desk.entropy),
            )
        )

    async def _visitor(self, patient: bytes, why: str) -> Visitor:
        raw = await self._node.people.known(patient)
        if raw is None:
            raise Denied("who this patient is is closed to this device", hint="scan the card")
        person = describe_person(raw, today(self._node).isoformat())
        if person["died"]:
            raise ConfigError("this patient has died", hint="if not, correct the record first")
        telecom = msgspec.json.decode(raw).get("telecom") or ()
        phones = [each["value"] for each in telecom if each.get("system") == "phone"]
        return Visitor(
            patient=patient,
            name=person["name"][:200],
            birth=person["birth_date"],
            phone=", ".join(phones)[:200],
            clinic=self._clinic,
            why=why.strip(),
        )

    def _look_at(self, patient: bytes, slot: Slot, visitor: Visitor) -> tuple[str, ...]:
        """What speaks against this time for this patient, in sentences; none of it forbids it."""
        assert slot.row is not None
        days, start = self._desk.days, slot.row.start
        found = [] if visitor.phone else [words.SENTENCES["no telephone"]]
        for visit in self.booked().visits:
            if visit.patient != patient or visit.tell:
                continue
            if days.this_day() and abs(visit.time.start - start) < DAY_MS:
                found.append(words.SENTENCES["same day"])
            elif visit.time.service == slot.row.service and abs(visit.time.start - start) < SOON_MS:
                found.append(words.SENTENCES["same service"])
        return tuple(dict.fromkeys(found))

    def _code(self, slot: bytes, row: SlotRow, booking: bytes) -> str:
        slip = Slip(
            version=1,
            slot=slot,
            booking=booking,
            place=row.place,
            service=row.service,
            start=row.start,
            minutes=row.minutes,
            bring=row.bring,
        )
        desk = self._desk
        seed = self._node.keys.signing_seed
        return print_slip(slip, network=desk.network, seed=seed, signer=desk.key)
