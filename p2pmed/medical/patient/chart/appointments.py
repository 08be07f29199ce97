"""What has become of a patient's appointments: kept, moved, or still open. Pure.

A *plan* is the next visit that a clinic sets, and it has one at a time. Other appointments, such as
a series that a program has booked, stand beside each other. Days count from 1970.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.typed_lookups import day_number_of, day_text
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.codes import codings_of, concept_codes, concept_text
from p2pmed.medical.fhir.display.findings import TASKS
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import belongs_in_summary, is_about_other_person
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart.measurements import measured_codes
from p2pmed.medical.patient.chart.pregnancy_clues import Says, is_only_antenatal, pregnancy_clues_in
from p2pmed.medical.patient.chart.record_status import Standing
from p2pmed.medical.patient.chart.sources import SourceRecord
from p2pmed.medical.record.origins import origin_event_in
from p2pmed.medical.record.typed.fields import DIED
from p2pmed.values import Redacted

APPOINTMENT: Final = "Appointment"
NEXT_VISIT: Final = "Next visit"
"""The service of a plan."""
OPEN: Final = ("booked", "pending", "arrived", "noshow")
"""The statuses of an appointment for which the patient is still expected."""
EARLY_DAYS: Final = 7
"""Who comes so soon before the planned day has come."""
CALLED_OFF: Final = ("elsewhere", "moved", "unwilling")
"""The results of a call after which nobody expects the patient."""
ENDS_PREGNANCY: Final = ("Condition", "DocumentReference", "Encounter", "Procedure")
"""The types of resources that are read for the end of a pregnancy."""


class Writing(NamedTuple):
    """Where and when a record was written."""

    place: str
    """Empty for this facility."""
    time_ms: int


class Booking(Redacted, kw_only=True):
    """An open appointment."""

    record: bytes
    day: int
    created: int
    """The day on which it was agreed; 0 if it does not say."""
    writing: Writing
    is_plan: bool
    needs: tuple[str, ...] = ()
    """Of a plan: the measurements of which one is due. No visit without one keeps it."""
    is_antenatal: bool = False
    visit: str = ""
    """The id of the visit that set it, if it names one."""

    @property
    def made(self) -> tuple[int, int]:
        """By which bookings follow each other: a visit that is entered late moves no later one."""
        return self.created or self.writing.time_ms // DAY_MS, self.writing.time_ms


class Contact(NamedTuple):
    """A visit, or a measurement."""

    day: int
    place: str
    measured: str = ""


def is_plan(members: Mapping[str, Any]) -> bool:
    """Whether an Appointment is the next visit that a clinic has set."""
    return NEXT_VISIT in map(concept_text, json_objects(members.get("serviceType")))


def is_antenatal(members: Mapping[str, Any]) -> bool:
    """Whether an Appointment is for a pregnancy, and for no illness that outlasts it."""
    return not _needs(members) and is_only_antenatal(json_objects(members.get("reasonCode")))


def pregnancy_ends(members: Mapping[str, Any]) -> list[int]:
    """The days on which, by this resource, a pregnancy was over."""
    clues = (
        pregnancy_clues_in(b"", members) if members.get("resourceType") in ENDS_PREGNANCY else ()
    )
    is_told = belongs_in_summary(members) and not is_about_other_person(members)
    return [
        e.day - DAY_ZERO.toordinal() for e in clues if is_told and e.says is Says.ENDED and e.day
    ]


def needless_on(booking: Booking, ends: Iterable[tuple[int, int]]) -> int:
    """The day on which the pregnancy that it is for ended; 0 if it has not.

    ``ends`` has the day of each end, and when it was written.
    """
    later = (end[0] for end in ends if end > booking.made) if booking.is_antenatal else ()
    return min(later, default=0)


def moved_on(booking: Booking, others: Iterable[Booking]) -> int:
    """The day on which its place gave the patient another date instead; 0 if it has not."""

    def replaces(later: Booking) -> bool:
        if _are_rivals(booking, later):  # nobody may be lost to the longer wait
            return later.day < booking.day
        is_later = (later.made, booking.record) > (booking.made, later.record)
        is_rebooked = booking.day <= later.made[0] <= later.day != booking.day
        is_same_place = later.writing.place == booking.writing.place
        return is_later and is_same_place and (is_rebooked or (later.is_plan and booking.is_plan))

    return min((each.made[0] for each in others if replaces(each)), default=0)


def _are_rivals(one: Booking, other: Booking) -> bool:
    """Whether two computers have corrected one visit's next date, unaware of each other."""
    is_same_visit = bool(one.visit) and one.visit == other.visit
    return is_same_visit and one.is_plan and other.is_plan and one.day != other.day


def came_on(booking: Booking, contacts: Iterable[Contact], today: int) -> int:
    """The first day on which the patient came for it; 0 if she has not.

    A visit at any place answers a plan, but only one at its own place another appointment.
    """
    since = max(booking.day - EARLY_DAYS, booking.created + 1)
    days = (
        each.day
        for each in contacts
        if since <= each.day <= today + 1  # a later one was dated by a wrong clock
        if each.measured in (booking.needs or ("",))
        if booking.is_plan or each.place == booking.writing.place
    )
    return min(days, default=0)


def ends_of(
    records: Sequence[SourceRecord],
    observations: Iterable[SourceRecord],
    writings: Mapping[bytes, Writing],
    today: int,
    died: str,
) -> Iterator[tuple[bytes, Standing]]:
    """The standings of the appointments that are over, though they do not say so.

    ``writings`` leaves out the bookings that the ledger follows itself.
    """
    own = [(record, members, writings[record]) for record, members in records if record in writings]
    bookings = [booking for each in own if (booking := _booking(*each))]
    if not bookings:
        return
    contacts = [*_visits(own), *_measurements(observations)]
    last_call = max(_calls(own), default=(0, ""))
    for each in bookings:
        call = last_call[1] if last_call[0] > each.writing.time_ms else ""
        end = _end(each, came_on(each, contacts, today), moved_on(each, bookings), today)
        if end := end or _outlived(each, own) or _called_off(each, died, call):
            yield each.record, end


def _outlived(
    booking: Booking, records: Iterable[tuple[bytes, Mapping[str, Any], Writing]]
) -> Standing | None:
    ends = ((day, at.time_ms) for _, members, at in records for day in pregnancy_ends(members))
    day = needless_on(booking, ends)
    return Standing("ended", day_text(day), status="cancelled") if day else None


def _called_off(booking: Booking, died: str, call: str) -> Standing | None:
    if died or (call in CALLED_OFF and not booking.writing.place):
        return Standing("ended", "" if died == DIED else died[:10], status="cancelled")
    # A death that was told on the telephone waits to be confirmed.
    return Standing("assumed-over", "", is_sure=False) if call == "died" else None


def _end(booking: Booking, came: int, moved: int, today: int) -> Standing | None:
    if moved and not 0 < came <= moved:
        return Standing("ended", day_text(moved), status="cancelled")
    # Before its day an early visit may have been for something else, and she is still reminded.
    if came and (moved or booking.day <= today):
        is_in_time = came <= booking.day + EARLY_DAYS
        return Standing("ended", day_text(came), status="fulfilled" if is_in_time else "noshow")
    return None


def _booking(record: bytes, members: Mapping[str, Any], writing: Writing) -> Booking | None:
    is_open = members.get("resourceType") == APPOINTMENT and resource_status(members) in OPEN
    if not is_open or not (day := day_number_of(occurred_day(members))):
        return None
    return Booking(
        record=record,
        day=day,
        created=day_number_of(text_or_empty(members.get("created"))) or 0,
        writing=writing,
        is_plan=is_plan(members),
        needs=_needs(members),
        is_antenatal=is_antenatal(members),
        visit=origin_event_in(members),
    )


def _needs(members: Mapping[str, Any]) -> tuple[str, ...]:
    services = json_objects(members.get("serviceType")) if is_plan(members) else ()
    return tuple(code for each in services for code in concept_codes(each))


def _visits(records: Iterable[tuple[bytes, Mapping[str, Any], Writing]]) -> Iterator[Contact]:
    for _, members, writing in records:
        if members.get("resourceType") == "Encounter" and resource_status(members) == "finished":
            yield Contact(day_number_of(occurred_day(members)) or 0, writing.place)


def _measurements(observations: Iterable[SourceRecord]) -> Iterator[Contact]:
    for _, members in observations:
        if members.keys() & {"valueQuantity", "valueString"} and not is_from_home(members):
            day = day_number_of(occurred_day(members)) or 0
            yield from (Contact(day, "", code) for code in measured_codes(members))


def _calls(
    records: Iterable[tuple[bytes, Mapping[str, Any], Writing]],
) -> Iterator[tuple[int, str]]:
    """When each call to the patient was recorded, and its result."""
    for _, members, writing in records:
        codings = codings_of(members.get("code")) if members.get("resourceType") == "Task" else ()
        if any((each.get("system"), each.get("code")) == (TASKS, "call") for each in codings):
            results = (
                text_or_empty(each.get("valueCode")) for each in json_objects(members.get("output"))
            )
            yield writing.time_ms, next(results, "")
