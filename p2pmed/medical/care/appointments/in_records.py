"""Appointments at hospitals in a patient's record: found by the patient's keys, told as FHIR."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.functions.hooks import Result, TimelineSource
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.appointments.booking_lookup import is_cancelled, open_booking, visitor_of
from p2pmed.medical.care.appointments.contents import Visitor, key_of, names_of
from p2pmed.medical.care.appointments.rules import Slot, SlotBook, State, find_slot
from p2pmed.medical.fhir.instants import instant_of
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY, category_meta
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.record.access.ended_access import last_access_decline
from p2pmed.medical.record.access.medicine_names import (
    entries_under_names,
    open_category_keys,
    restricted_category_keys,
)
from p2pmed.medical.record.access.refiled_categories import opening_key
from p2pmed.medical.record.decided_entries import sealed_category
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.typed.fields import fhir_json, patient_reference
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


BOOKED: Final = "slot.book"


def _entries(node: Records, patient: bytes) -> Iterator[tuple[bytes, Entry]]:
    """The patient's bookings, each with its key."""
    for general in open_category_keys(node, patient, Category.GENERAL):
        for name, entries in entries_under_names(node, general, patient, names_of):
            if entries:
                key = key_of(general, name)
                yield from ((key, entry) for entry in entries if entry.kind == BOOKED)


def booked_entries(node: Records, patient: bytes) -> list[Entry]:
    """What was booked for a patient."""
    return [entry for _, entry in _entries(node, patient)]


async def booked_notes(node: Records, patient: bytes, entries: Sequence[Entry]) -> list[Result]:
    """What the record says of ``entries``, told to the patient before it is read."""
    await node.reader.reading(entries, about=patient)
    keys = {entry.id: key for key, entry in _entries(node, patient)}
    notes = (_note(node, patient, entry, keys.get(entry.id)) for entry in entries)
    return [note async for note in node.desk.paced(notes, 25) if note is not None]


def _note(node: Records, patient: bytes, entry: Entry, key: bytes | None) -> Result | None:
    desk, name = node.desk, entry.envelope.subject
    body, opened = desk.body(entry), open_booking(desk, entry.id, key)
    secret = None
    if opened is None:  # it names a secret: by that key, or as this place was told, until her no
        keys: list[tuple[Category, bytes | None]]
        keys = [
            (each.category, key_of(each, name)) for each in restricted_category_keys(node, patient)
        ]
        if (reported := opening_key(node, patient, entry)) or not last_access_decline(
            desk, patient
        ):
            keys.append((NARROWEST_CATEGORY, reported))
        for category, own in keys:
            if opened := open_booking(desk, entry.id, own):
                secret = category
                break
    slot = find_slot(desk.state(), body.slot) if isinstance(body, SlotBook) else None
    if opened is None or slot is None or slot.row is None:
        return None
    (visitor, kind), service = opened, slot.row.service
    secret = (
        sealed_category(
            kind, lambda: hinted_restriction(visitor.why) or hinted_restriction(service)
        )
        or secret
    )
    return Result(
        id=entry.id,
        author=entry.author,
        resource=appointment_json(slot, entry.id, visitor, secret),
        kind=APPOINTMENT,
        occurred_ms=slot.row.start,
    )


APPOINTMENT: Final = "Appointment"
SYSTEM: Final = "urn:p2pmed:appointment"
STATUS: Final[Mapping[State, str]] = {
    State.ARRIVED: "arrived",
    State.DONE: "fulfilled",
    State.MISSED: "noshow",
    State.WITHDRAWN: "cancelled",
}


def appointment_json(
    slot: Slot, booking: bytes, visitor: Visitor, secret: Category | None = None
) -> bytes:
    """Render a booking's current state as a FHIR Appointment.

    The booking's slot must be known.
    ``secret`` is its restricted category, if any.
    """
    row = slot.row
    assert row is not None
    holds = slot.bookings[:1] == [booking]
    status = STATUS.get(slot.state, "booked") if holds else "waitlist"
    return fhir_json(
        resourceType=APPOINTMENT,
        meta=category_meta(secret),
        identifier=[{"system": SYSTEM, "value": booking.hex()}],
        status="cancelled" if is_cancelled(slot, booking) else status,
        serviceType=[{"text": row.service}],
        reasonCode=[{"text": visitor.why}] if visitor.why else None,
        start=instant_of(row.start),
        end=instant_of(row.start + row.minutes * 60_000),
        patientInstruction=say("Bring along: {0}", row.bring) if row.bring else None,
        participant=[
            {"actor": patient_reference(visitor.patient), "status": "accepted"},
            {"actor": {"type": "Location", "display": row.place}, "status": "accepted"},
        ],
    )


def _own_key(node: Records, entry: Entry, key: CategoryKey) -> bytes:
    own = key_of(key, entry.envelope.subject)
    return own if visitor_of(node.desk, entry.id, own) else b""


def _changed_by(node: Records, entry: Entry) -> list[bytes]:
    """Whatever happens to a time may change all its bookings: a stand-by moves up."""
    body = node.body(entry) if entry.kind.startswith("slot.") else None
    slot = getattr(body, "slot", b"")
    return [name for name, _ in find_slot(node.state(), slot).notes] if slot else []


TIMELINE: Final = TimelineSource(
    kinds=frozenset({BOOKED}),
    open=booked_notes,
    find=booked_entries,
    own_key=_own_key,
    changed_by=_changed_by,
)
