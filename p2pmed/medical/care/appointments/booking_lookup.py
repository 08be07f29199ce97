"""Which time or booking is meant, and who comes, as far as this device may read it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Final

import msgspec

from p2pmed.errors import DecodeError, Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.appointments.answers import Time, Visit
from p2pmed.medical.care.appointments.contents import Visitor, open_visitor, unwrapped_key
from p2pmed.medical.care.appointments.formatters import SENTENCES
from p2pmed.medical.care.appointments.rules import (
    Minutes,
    Note,
    Slot,
    SlotBook,
    SlotRow,
    State,
    find_slot,
    slots_between,
)
from p2pmed.medical.record.sealed_body import SealBinding
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.values import Moment, Value
from p2pmed.wire import base45, codec, cose
from p2pmed.wire.codec import Bytes32, Text, TimeMs, Wire

DIGITS: Final = 8
PAST_MS: Final = 31 * DAY_MS
FUTURE_MS: Final = 400 * DAY_MS
LIST: Final = "see `p2pmed appointment list`"


def number_of(slot: bytes) -> str:
    """By which people name a time."""
    return slot.hex()[:DIGITS]


def slots_near(desk: Desk) -> Iterator[Slot]:
    """Times that are not long over, and all that are to come."""
    now = desk.now_ms()
    return slots_between(desk.state(), now - PAST_MS, now + FUTURE_MS)


def time_of(slot: bytes, row: SlotRow | Slip) -> Time:
    """A time for people."""
    return Time(
        slot=slot,
        number=number_of(slot),
        service=row.service,
        place=row.place,
        start=Moment(row.start),
        minutes=row.minutes,
        bring=row.bring,
    )


def find_booking(desk: Desk, text: str) -> tuple[Slot, bytes]:
    """The booking that somebody names by its slip, its number, or the number of its time.

    Raises ``Invalid`` or ``NotFound``.
    """
    if text.strip().upper().startswith(PREFIX):
        slip = scanned(desk, text)
        return find_slot(desk.state(), slip.slot), slip.booking
    by_name = {}
    for slot in slots_near(desk):
        for at, booking in enumerate(slot.bookings):
            by_name[booking] = (slot, booking)
            if at == 0:
                by_name[slot.id] = (slot, booking)
    return by_name[find_by_id_prefix(by_name, text, "appointment", LIST, "booking")]


def scanned(desk: Desk, text: str) -> Slip:
    """A slip that a member's device printed. Raises ``Invalid`` or ``NotFound``."""
    try:
        checked = parse_slip(text, network=desk.network)
    except DecodeError as error:
        raise Invalid.of("slip", "{0}", error, hint="scan it again, or type its number") from None
    signer = member(desk.state(), checked.signer)
    if signer is None or signer.revoked:
        raise NotFound.of(
            "slip",
            "this appointment slip was not signed by a known facility",
            hint="ask the hospital named on the slip",
        )
    return checked.slip


def visitor_of(desk: Desk, booking: bytes, key: bytes | None = None) -> Visitor | None:
    """Who comes, by the booking's ``key`` or what was told to this place.

    ``None`` if that is not here, or closed to this device.
    """
    opened = open_booking(desk, booking, key)
    return opened[0] if opened else None


def open_booking(desk: Desk, booking: bytes, key: bytes | None) -> tuple[Visitor, str] | None:
    """Look up an appointment booking, and decrypt the details of the person it is for.

    It opens the booking as ``visitor_of`` does.
    Their content type is returned with them.
    """
    entry = desk.find(booking)
    body = desk.body(entry) if entry is not None else None
    if entry is None or not isinstance(body, SlotBook):
        return None
    name = entry.envelope.subject
    key = key or unwrapped_key(body.told, desk.secrets(), network=desk.network, name=name)
    if key is None:
        return None
    place = SealBinding(network=desk.network, patient=name, author=entry.author)
    try:
        return open_visitor(body.sealed, key=key, place=place)
    except DecodeError:
        return None


def visit_of(desk: Desk, slot: Slot, booking: bytes) -> Visit:
    """A booking for people."""
    assert slot.row is not None
    visitor, holds = visitor_of(desk, booking), slot.bookings[:1] == [booking]
    withdrawn = slot.state is State.WITHDRAWN
    return Visit(
        booking=booking,
        time=time_of(slot.id, slot.row),
        state=slot.state if holds else State.BOOKED,
        standby=not holds,
        tell=_news(withdrawn=withdrawn, holds=holds),
        patient=visitor.patient if visitor else b"",
        name=visitor.name if visitor else "",
        birth_date=visitor.birth if visitor else "",
        phone=visitor.phone if visitor else "",
        clinic=visitor.clinic if visitor else "",
        why=visitor.why if visitor and desk.reads_records() else "",
    )


def _news(*, withdrawn: bool, holds: bool) -> str:
    if withdrawn:
        return SENTENCES["withdrawn"]
    return "" if holds else SENTENCES["shared"]


def is_cancelled(slot: Slot, booking: bytes) -> bool:
    """Whether somebody cancelled a booking."""
    return any(row.what is Note.CANCELLED and row.about == booking for _, row in slot.notes)


# --- slip -------------------------------------------------------------------------------------
# What the patient takes along: when and where, and a signed code that the hospital's desk accepts.
# Rule: a slip names neither the person nor an illness, and works alone: the desk checks it without
# a network, also for a booking that its computer has not heard of.

PREFIX: Final = "P2PA1:"
CHARS_MAX: Final = 1_600
DOMAIN: Final = "appointment"


class Slip(Wire):
    """What is signed."""

    version: Annotated[int, msgspec.Meta(ge=1, le=1)]
    slot: Bytes32
    booking: Bytes32
    place: Text
    service: Text
    start: TimeMs
    minutes: Minutes
    bring: Text


class CheckedSlip(Value, kw_only=True):
    """A slip whose signature holds."""

    slip: Slip
    signer: bytes
    """Device key (32 bytes); who that is, is up to the reader."""


def print_slip(slip: Slip, *, network: bytes, seed: bytes, signer: bytes) -> str:
    """The text of its QR code, signed by the device ``signer`` with its ``seed``."""
    external = cose.external_data(DOMAIN, network)
    return PREFIX + base45.encode(
        cose.sign(codec.encode(slip), seed=seed, signer=signer, external=external)
    )


def parse_slip(text: str, *, network: bytes) -> CheckedSlip:
    """A scanned code. Raises ``DecodeError`` if it is none, altered, or another network's."""
    normalised = "".join(text.strip(" \r\n\t").splitlines()).upper()
    if len(normalised) > CHARS_MAX or not normalised.startswith(PREFIX):
        raise DecodeError(say("this is not an appointment code: those begin with {0}", PREFIX))
    external = cose.external_data(DOMAIN, network)
    signed = cose.open_signed(base45.decode(normalised.removeprefix(PREFIX)), external=external)
    if not cose.verify(signed.signer, signed.signature, signed.to_be_signed):
        raise DecodeError("this appointment slip was altered, or is from another network")
    return CheckedSlip(slip=codec.decode(signed.payload, Slip), signer=signed.signer)
