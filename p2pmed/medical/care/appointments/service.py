"""``node.appointments``: offer times, and book, move and cancel appointments.

Rule of this file: the hospital reads who comes, and the patient's record has the appointment; other
members see that a time is taken.

Rule: a patient whose time the hospital withdrew keeps a place in line: the next free time of the
same service is offered to nobody else.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from functools import cache, partial
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

import msgspec

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Day, DeviceKey, Patient, ReasonCode
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ALL_STAFF, FRONT_DESK_ROLES
from p2pmed.functions.typed_dates import read_stamp
from p2pmed.functions.typed_lookups import find_by_digits, own_place, validated_body
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.appointments import formatters
from p2pmed.medical.care.appointments.answers import (
    Booked,
    Free,
    Offered,
    OnPaper,
    Received,
    Time,
    Times,
    Visit,
    Visits,
)
from p2pmed.medical.care.appointments.booking_lookup import (
    PREFIX,
    Slip,
    find_booking,
    is_cancelled,
    print_slip,
    scanned,
    slots_near,
    time_of,
    visit_of,
    visitor_of,
)
from p2pmed.medical.care.appointments.contents import (
    Visitor,
    names_of,
    seal_visitor,
    wrap_for_readers,
)
from p2pmed.medical.care.appointments.rules import (
    MINUTES_MAX,
    SLOTS,
    SLOTS_MAX,
    Note,
    Slot,
    SlotBook,
    SlotNote,
    SlotOffer,
    SlotRow,
    State,
    find_slot,
    refused,
    slots_between,
)
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.ended_access import has_access_ended, last_access_decline
from p2pmed.medical.record.access.manual_restrictions import filing_as_chosen
from p2pmed.medical.record.access.medicine_names import free_name, open_category_keys
from p2pmed.medical.record.access.record_category import decide_entry_category
from p2pmed.medical.record.access.shared_rows import shares_rows
from p2pmed.medical.record.clinic_laptops import are_kept_apart
from p2pmed.medical.record.decided_entries import DecidedEntry
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.medical.record.sealed_body import SealBinding
from p2pmed.mesh.successors import acts_as_device
from p2pmed.sentences import say
from p2pmed.values import Moment, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.appointments.context import AppointmentsContext


WEEKS: Final = 6
LATE_MS: Final = 30 * 60_000
"""After that a time is over for whoever did not come."""
DAY_MINUTES: Final = range(0, 86_400, 60)
LASTS: Final = re.compile(r"(\d{1,4}) ?(m|min|minutes?|h|hours?|d|days?)")
MINUTES: Final = {"m": 1, "h": 60, "d": 24 * 60}


_slot = find_by_digits(SLOTS, "time", "see `p2pmed appointment free`")


def _minute(_: Desk, text: str) -> int:
    """``09:30``, ``9.30`` or ``2:30 pm`` as minutes of the day."""
    found = read_stamp(re.sub(r"(?<=\d)\.(?=\d)", ":", text.strip()))
    if found is None or found.date or found.zone_s is not None or found.second not in DAY_MINUTES:
        raise Invalid.of(
            "at", "{0} is not a time of day", repr(text[:20]), hint="write it as 09:30"
        )
    return found.second // 60


def _lasts(_: Desk, text: str) -> int:
    """``20 minutes`` or ``3 days`` as minutes."""
    found = LASTS.fullmatch(text.strip().lower())
    minutes = int(found[1]) * MINUTES[found[2][0]] if found else 0
    if not 1 <= minutes <= MINUTES_MAX:
        raise Invalid.of(
            "lasts", "it must be between a minute and 90 days", hint="such as 20m, 2h or 3d"
        )
    return minutes


SlotName: TypeAlias = Annotated[IdOrHex, Says(help="the appointment slot's number", find=_slot)]
Booking: TypeAlias = Annotated[str, Says(help="the code on the slip, or its number", limit=2_000)]

SOON_MS: Final = 30 * DAY_MS


class Appointments:
    """``node.appointments``: offer and book appointment times and beds at a hospital."""

    def __init__(self, node: AppointmentsContext) -> None:
        self._desk = node.desk
        self._node = node

    # --- the hospital -----------------------------------------------------------------------

    @act(
        FRONT_DESK_ROLES,
        example="'Mu clinic' 'Eye clinic' 2027-01-12 --at 09:00 --at 09:30",
        words=formatters.offered,
    )
    async def offer(
        self,
        to: DeviceKey,
        service: Annotated[
            str,
            Says(
                seen_by="members",
                help="the service, such as 'Eye clinic' or 'Maternity bed'",
                limit=80,
            ),
        ],
        day: Annotated[Day, Says(help="the day of the first slots")],
        *,
        at: Annotated[
            OneOrMore[int],
            Says(
                help="the start time; to offer two places at once, enter the same time twice",
                find=_minute,
                items=SLOTS_MAX,
            ),
        ],
        lasts: Annotated[
            int, Says(help="such as 20m for minutes, 2h for hours or 3d for days", find=_lasts)
        ] = 20,
        weeks: Annotated[
            int, Says(help="repeat on the same weekday for this many weeks", limit=52)
        ] = WEEKS,
        bring: Annotated[
            str, Says(seen_by="members", help="what patients must bring with them", limit=200)
        ] = "",
    ) -> Offered:
        """Give appointment slots to a village's device, for that clinic's computers to book.

        ``at`` gives each slot's start by the clinic's clock, such as ``09:30``; give the same time
        twice for two slots at once. ``lasts`` is each slot's length, by default 20 minutes and at
        most 90 days. Python takes both as minutes, ``at`` counted from midnight: 570 for 09:30.
        """
        days = self._desk.days
        starts = [
            days.clock_ms(day + 7 * week, minute)
            for week in range(max(1, weeks))
            for minute in sorted(at)
        ]
        if not 1 <= len(starts) <= SLOTS_MAX:
            raise Invalid(
                say(
                    "{0} appointment times were requested; you can offer from 1 to {1} at once",
                    len(starts),
                    SLOTS_MAX,
                )
            )
        if starts[0] < self._desk.now_ms():
            raise Invalid.of("date", "that date is in the past")
        body = validated_body(
            lambda: SlotOffer(
                to=to,
                to_place=self._desk.describe(to).place or "",
                service=" ".join(service.split()),
                minutes=lasts,
                bring=bring.strip(),
                starts=tuple(starts),
            )
        )
        receipt = await self._desk.submit(body)
        return Offered(
            receipt=receipt, times=len(starts), first=Moment(starts[0]), last=Moment(starts[-1])
        )

    @act(FRONT_DESK_ROLES, example="3f2a91c7 surgeon-ill", does="Withdraw", reads_to="decide")
    async def withdraw(self, slot: SlotName, reason: ReasonCode) -> Receipt:
        """Withdraw a slot; its patient keeps a place in line, and the village is notified."""
        return await self._note(slot, Note.WITHDRAWN, reason=reason)

    @act(ALL_STAFF, name="day", words=formatters.visits, reads_to="list")
    async def show_day(
        self, day: Annotated[Day | None, Says(help="the day; today if empty")] = None
    ) -> Visits:
        """List the appointments here on a day; today if empty.

        It includes patients who came on this day although booked for another.
        """
        return await self._audited(self._day(day))

    def day(self, day: int | None = None) -> Visits:
        """As ``show_day``; the audit entry is written on the loop's next turn."""
        return self._audited_soon(self._day(day))

    def _day(self, day: int | None) -> Visits:
        here, days = own_place(self._desk), self._desk.days
        wanted = days.this_day() if day is None else day
        first, end = days.begins_ms(wanted), days.begins_ms(wanted + 1)
        state = self._desk.state()
        slots = [
            slot for slot in slots_between(state, first, end) if slot.row and slot.row.place == here
        ]
        known = {slot.id for slot in slots}
        slots += [
            slot
            for slot in slots_near(self._desk)
            if slot.id not in known
            and slot.row
            and slot.row.place == here
            and any(first <= came < end for came in self._arrivals(slot))
        ]
        return self._visits(slots)

    def _arrivals(self, slot: Slot) -> Iterator[int]:
        """When somebody came for it, in milliseconds since 1970."""
        for note, row in slot.notes:
            if row.what is Note.ARRIVED and (entry := self._desk.find(note)) is not None:
                yield entry.envelope.hlc >> 16

    @act(
        FRONT_DESK_ROLES,
        example="3f2a91c7",
        words=formatters.received,
        partly=True,
        reads_to="show",
    )
    async def arrive(self, booking: Booking) -> Received:
        """Check a patient in by their slip, even if the booking has not arrived here."""
        slot, name = self._at_desk(booking)
        row = self._row(slot, booking)
        known = self._desk.find(name) is not None
        return Received(
            receipt=await self._note(slot.id, Note.ARRIVED, name),
            time=self._shown(time_of(slot.id, row)),
            standby=self._standby(slot, name, row),
            known=known,
        )

    def _at_desk(self, booking: str) -> tuple[Slot, bytes]:
        slot, name = find_booking(self._desk, booking)
        row = self._row(slot, booking)
        here = own_place(self._desk)
        if row.place != here:
            raise Conflict(say("this appointment is at {0}, and not here", row.place))
        return slot, name

    def _row(self, slot: Slot, booking: str) -> SlotRow:
        if slot.row is None:  # a hospital has always given its own times itself
            where = scanned(self._desk, booking).place if PREFIX in booking.upper() else "elsewhere"
            raise Conflict(say("this appointment is at {0}, and not here", where))
        return slot.row

    def _standby(self, slot: Slot, name: bytes, row: SlotRow) -> str:
        """Why somebody who came is seen between others. Nobody who travelled is sent home."""
        if is_cancelled(slot, name):
            return formatters.SENTENCES["was cancelled"]
        if slot.has(Note.WITHDRAWN):
            return formatters.SENTENCES["was withdrawn"]
        days = self._desk.days
        if not days.begins_ms(days.this_day()) <= row.start < days.begins_ms(days.this_day() + 1):
            return formatters.SENTENCES["other day"]
        others = [each for each in slot.bookings if each != name]
        return formatters.SENTENCES["taken"] if others and slot.bookings[0] != name else ""

    @act(FRONT_DESK_ROLES, example="3f2a91c7", partly=True, reads_to="decide")
    async def done(self, booking: Booking) -> Receipt:
        """Mark a patient's appointment as completed."""
        slot, name = self._at_desk(booking)
        return await self._note(slot.id, Note.DONE, name)

    @act(FRONT_DESK_ROLES, example="3f2a91c7", partly=True, reads_to="decide")
    async def missed(self, booking: Booking) -> Receipt:
        """Mark an appointment as missed.

        This is allowed from half an hour after its start; somebody else may then be taken.
        """
        slot, name = self._at_desk(booking)
        row = self._row(slot, booking)
        if self._desk.now_ms() < row.start + LATE_MS:
            raise Conflict(
                "this appointment began less than half an hour ago, or has not begun yet"
            )
        return await self._note(slot.id, Note.MISSED, name)

    @act(ALL_STAFF, words=formatters.counted)
    def count(self) -> Times:
        """Count the slots that this facility offered since last month, by outcome."""
        here = own_place(self._desk)
        given = [each for each in slots_near(self._desk) if each.row and each.row.place == here]
        counts = Counter(each.state.value for each in given)
        return Times(
            counts={"given": len(given)} | {each.value: counts[each.value] for each in State}
        )

    # --- the village ------------------------------------------------------------------------

    @act(ALL_STAFF, example="'Eye clinic'", words=formatters.free)
    def free(
        self,
        service: Annotated[
            str, Says(help="part of the service's name; all services if empty", limit=80)
        ] = "",
    ) -> Free:
        """List hospital appointments that this computer can book."""
        free, kept = free_slots(self._node)
        wanted = service.casefold()
        return Free(
            times=tuple(
                time_of(slot.id, slot.row)
                for slot in free
                if slot.row and wanted in slot.row.service.casefold()
            ),
            kept=len(kept),
        )

    def has_free(self, device: bytes) -> bool:
        """Internal: whether another device could book a slot."""
        return bool(free_slots(self._node, device)[0])

    @act(ALL_STAFF, name="list", words=formatters.visits, reads_to="list")
    async def show_booked(self) -> Visits:
        """List appointments that this facility booked, and patients who must be notified."""
        return await self._audited(self._booked())

    async def _audited(self, found: Visits) -> Visits:
        await self._node.reader.reading(lines=_reported_by(found))
        return self._for_role(found)

    def _audited_soon(self, found: Visits) -> Visits:
        self._node.reader.reading_soon(_reported_by(found))
        return self._for_role(found) if self._node.reader.viewer() else found

    def _for_role(self, found: Visits) -> Visits:
        if self._desk.reads_records():
            return found
        return Visits(tuple(replace(e, time=_without_secret(e.time)) for e in found.visits))

    def _shown(self, time: Time) -> Time:
        return time if self._desk.reads_records() else _without_secret(time)

    def booked(self) -> Visits:
        """As ``show_booked``; the audit entry is written on the loop's next turn."""
        return self._audited_soon(self._booked())

    def _booked(self) -> Visits:
        now, here = self._desk.now_ms(), own_place(self._desk)
        slots = [
            slot
            for slot in slots_near(self._desk)
            if slot.row and slot.row.start > now and self._is_booked_here(slot, here)
        ]
        return Visits(tuple(map(self._unless_revoked, self._visits(slots).visits)))

    def _unless_revoked(self, visit: Visit) -> Visit:
        """Without who comes, if the patient has ended this device's access.

        After her no, the reason shows only if a later grant names its category.
        """
        if has_access_ended(self._desk, visit.patient):
            return replace(visit, patient=b"", name="", birth_date="", phone="", why="")
        if not last_access_decline(self._desk, visit.patient):
            return visit
        keys = open_category_keys(
            self._node, visit.patient, hinted_restriction(visit.why) or Category.GENERAL
        )
        return visit if any(keys) else replace(visit, why="")

    def _is_booked_here(self, slot: Slot, here: str) -> bool:
        assert slot.row is not None
        desk = self._desk
        is_apart = are_kept_apart(desk.state(), desk.key, slot.owner)
        is_here = slot.row.owner_place == here != "" and not is_apart
        return is_here or _books_for(self._node, desk.key, slot.owner)

    @act(
        FRONT_DESK_ROLES,
        name="pass",
        command="pass",
        example="3f2a91c7 'Mu tablet'",
        reads_to="decide",
    )
    async def hand_on(self, slot: SlotName, to: DeviceKey) -> Receipt:
        """Transfer a slot to another device, which can then book it."""
        self._refuse(slot)
        return await self._note(slot, Note.PASSED, to)

    @act(FRONT_DESK_ROLES, name="return", example="3f2a91c7 nobody-needs-it", reads_to="decide")
    async def give_back(self, slot: SlotName, reason: ReasonCode) -> Receipt:
        """Return a free slot to the hospital."""
        self._refuse(slot)
        return await self._note(slot, Note.RETURNED, reason=reason)

    # --- how --------------------------------------------------------------------------------

    def _visits(self, slots: list[Slot]) -> Visits:
        slots.sort(key=lambda slot: (slot.row.start if slot.row else 0, slot.id))
        visits = [visit_of(self._desk, slot, each) for slot in slots for each in slot.bookings]
        return Visits(tuple(sorted(visits, key=lambda visit: not visit.tell)))

    def _refuse(self, slot: bytes) -> None:
        """Raises ``NotFound`` or ``Conflict`` unless this device can book the time."""
        desk, found = self._desk, find_slot(self._desk.state(), slot)
        is_ours = found.row is not None and _books_for(self._node, desk.key, found.owner)
        no = refused(desk.state(), found, desk.key, is_colleague=is_ours)
        if no is not None:
            error = NotFound if found.row is None else Conflict
            raise error(no.meaning, hint="see `p2pmed appointment free`")

    async def _note(
        self, slot: bytes, what: Note, about: bytes = b"", *, reason: str = "as-planned"
    ) -> Receipt:
        return await self._desk.submit(SlotNote(slot=slot, what=what, about=about, reason=reason))

    @act(
        FRONT_DESK_ROLES,
        example="3f2a 91c7e0d2 --why 'Sees badly with the left eye'",
        words=formatters.booked,
        within=filing_as_chosen,
        partly=True,
        reads_to="show",
    )
    async def book(
        self,
        patient: Patient,
        slot: SlotName,
        *,
        why: Annotated[str, Says(help="what the hospital should know beforehand", limit=200)] = "",
        close: OneOrMore[str] = (),
        leave_open: OneOrMore[str] = (),
    ) -> Booked:
        """Book one of this clinic's slots for a patient.

        The hospital is told who comes. Raises ``Conflict`` for a time that is taken, over, or
        kept for somebody else.
        """
        if slot in {each.id for each in free_slots(self._node)[1]}:
            raise Conflict(
                "this time is reserved for a patient whose earlier appointment the "
                "hospital withdrew",
                hint="choose a later time; `p2pmed appointment list` shows who is waiting",
            )
        return await self._book(patient, slot, why)

    @act(
        FRONT_DESK_ROLES,
        example="77c0 91c7e0d2",
        words=formatters.booked,
        partly=True,
        reads_to="show",
    )
    async def move(self, booking: Booking, slot: SlotName) -> Booked:
        """Reschedule an appointment."""
        before, name = find_booking(self._desk, booking)
        visitor = visitor_of(self._desk, name)
        if visitor is None:
            raise Denied("this computer cannot see whose appointment this is")
        is_closed = self._node.closing.is_closed(name, visitor.patient)
        booked = await self._book(visitor.patient, slot, visitor.why, is_closed=is_closed)
        note_saved_so_far(say("the new appointment"), say("cancel the earlier appointment"))
        await self._note(before.id, Note.CANCELLED, name, reason="moved")
        return booked

    @act(FRONT_DESK_ROLES, example="77c0 cannot-travel", does="End", partly=True, reads_to="decide")
    async def cancel(self, booking: Booking, reason: CareReason) -> Receipt:
        """Cancel an appointment; the computer that holds its slot can then book it again."""
        slot, name = find_booking(self._desk, booking)
        return await self._note(slot.id, Note.CANCELLED, name, reason=reason)

    @act(ALL_STAFF, example="77c0", words=formatters.printed, reads_to="show")
    def slip(self, booking: Booking) -> OnPaper:
        """Make the patient's appointment slip: when, where, what to bring, and a code.

        Raises ``Denied`` if its service names a secret and the current user's role reads no
        records.
        """
        slot, name = find_booking(self._desk, booking)
        if slot.row is None:
            raise Invalid("the hospital's appointment time has not reached this computer yet")
        time = time_of(slot.id, slot.row)
        if self._shown(time) != time:  # its code holds the service too
            raise Denied(
                "this appointment is for a confidential service, so your role cannot "
                "print its slip",
                hint="ask a nurse to print it",
            )
        return OnPaper(
            booking=name,
            time=time,
            clinic=self._clinic,
            code=self._code(slot.id, slot.row, name),
        )

    # --- how --------------------------------------------------------------------------------

    @property
    def _clinic(self) -> str:
        return self._desk.clinic_name()

    async def _book(
        self, patient: bytes, slot: bytes, why: str, *, is_closed: bool = False
    ) -> Booked:
        self._refuse(slot)
        found = find_slot(self._desk.state(), slot)
        assert found.row is not None  # ``_refuse`` has seen it
        if found.row.start <= self._desk.now_ms():
            raise Conflict("this appointment time has passed", hint="see `p2pmed appointment free`")
        service = found.row.service
        with self._node.reader.nameless():
            visitor = await self._visitor(patient, why)
            decided = await decide_entry_category(
                self._node,
                patient,
                visitor,
                typed=lambda each: hinted_restriction(each.why),
                given=lambda _: (
                    hinted_restriction(service) or (NARROWEST_CATEGORY if is_closed else None)
                ),
            )
        key = next(open_category_keys(self._node, patient, Category.GENERAL), None)
        if key is None:
            raise Denied(
                "this computer has no access to the patient's record",
                hint="scan the patient's card",
            )
        name = free_name(self._node, key, patient, names_of)
        check = self._look_at(patient, found, visitor)
        if decided.category and decided.key is None:
            check += (formatters.SENTENCES["open"],)
        body = self._sealed(found, decided, key, name)
        receipt = await self._desk.submit(body, patient=name)
        return Booked(
            receipt=receipt,
            time=time_of(slot, found.row),
            check=check,
            code=self._code(slot, found.row, receipt.id),
        )

    def _sealed(
        self, slot: Slot, decided: DecidedEntry[Visitor], usual: CategoryKey, name: bytes
    ) -> SlotBook:
        assert slot.row is not None
        desk = self._desk
        readers = [self._node.consent.own_key(), *desk.readers_at(own_place(desk))]
        readers += desk.readers_at(slot.row.place)
        place = SealBinding(network=desk.network, patient=name, author=desk.key)

        def booking() -> SlotBook:
            key, sealed = seal_visitor(decided, usual=usual, place=place, entropy=desk.entropy)
            reported = wrap_for_readers(key, readers, network=desk.network, name=name)
            return SlotBook(slot=slot.id, told=reported, sealed=sealed)

        return validated_body(booking)

    async def _visitor(self, patient: bytes, why: str) -> Visitor:
        raw = await self._node.people.details(patient)
        if raw is None:
            raise lookups.unreadable(self._node, patient, hint="scan the patient's card")
        person = describe_person(raw, clinic_today(self._node).isoformat())
        await self._node.people.must_live(patient)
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
        found = [] if visitor.phone else [formatters.SENTENCES["no telephone"]]
        for visit in self._booked().visits:
            if visit.patient != patient or visit.tell:
                continue
            if days.this_day() and abs(visit.time.start - start) < DAY_MS:
                found.append(formatters.SENTENCES["same day"])
            elif visit.time.service == slot.row.service and abs(visit.time.start - start) < SOON_MS:
                found.append(formatters.SENTENCES["same service"])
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


def _reported_by(found: Visits) -> Iterator[tuple[bytes, Category]]:
    reported = (Category.DEMOGRAPHICS, Category.GENERAL)
    return ((visit.patient, each) for visit in found.visits if visit.patient for each in reported)


def _without_secret(time: Time) -> Time:
    """Beside a name, "HIV clinic" is a diagnosis."""
    if not hinted_restriction(f"{time.service}; {time.bring}"):
        return time
    return replace(time, service=say("closed"), bring="")


def _books_for(node: AppointmentsContext, device: bytes, owner: bytes) -> bool:
    """Whether a device may book another's slots: as its replacement, or in one clinic with it."""
    if acts_as_device(node.state(), device, owner):
        return True
    return clinic_of(node.desk, device).includes(owner) and shares_rows(node.desk)


def free_slots(node: AppointmentsContext, device: bytes = b"") -> tuple[list[Slot], list[Slot]]:
    """Times that this device can book: for anybody, and those kept for whom a hospital owes one.

    ``device`` names another one.
    """
    desk, books_for = node.desk, cache(partial(_books_for, node, device or node.key))
    now, owed = desk.now_ms(), Counter[tuple[str, str]]()
    free: list[Slot] = []
    for slot in slots_near(desk):
        if slot.row is None or slot.row.start <= now or not books_for(slot.owner):
            continue
        if slot.state is State.WITHDRAWN:
            owed[slot.row.place, slot.row.service] += len(slot.bookings)
        elif slot.state is State.FREE:
            free.append(slot)
    free.sort(key=lambda slot: (slot.row.start if slot.row else 0, slot.id))
    for_all, kept = list[Slot](), list[Slot]()
    for slot in free:
        assert slot.row is not None
        whose = slot.row.place, slot.row.service
        (kept if owed[whose] else for_all).append(slot)
        owed[whose] -= bool(owed[whose])
    return for_all, kept
