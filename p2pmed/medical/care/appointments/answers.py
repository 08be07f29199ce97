"""What the acts of appointments answer."""

from __future__ import annotations

from typing import ClassVar

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.care.appointments.rules import State
from p2pmed.values import Moment, Redacted, Value

__all__ = ["Booked", "Free", "Offered", "OnPaper", "Received", "Time", "Times", "Visit", "Visits"]


class Time(Value, kw_only=True):
    """A time at a hospital."""

    slot: bytes
    number: str
    """By which people name it."""
    service: str
    """The hospital's service."""
    place: str
    start: Moment
    """When it begins."""
    minutes: int
    """How long it lasts."""
    bring: str
    """What the patient should bring."""


class Free(Value):
    """Times that this device can book, the earliest first."""

    times: tuple[Time, ...]
    kept: int = 0
    """Further ones that wait for people whose time was withdrawn."""


class Times(Value):
    """How many times a hospital gave, by what became of them."""

    counts: dict[str, int]
    """The number of times given, and of those in each state."""


class Offered(Written, kw_only=True):
    """Times that now belong to a village."""

    named: ClassVar[str] = "offer"
    times: int
    """How many times were given."""
    first: Moment
    """When the first begins."""
    last: Moment
    """When the last begins."""


class Booked(Written, kw_only=True):
    """Somebody comes then."""

    named: ClassVar[str] = "booking"
    time: Time
    check: tuple[str, ...]
    """What somebody should look at; it stops nothing."""
    code: str
    """What the slip shows as a QR code."""


class OnPaper(NotedAnswer, kw_only=True):
    """What stands on a slip: neither a name nor an illness."""

    booking: bytes
    time: Time
    clinic: str
    """The clinic that booked."""
    code: str
    """The text of the code that the hospital scans."""


class Visit(Redacted, kw_only=True):
    """Somebody who comes, or came, or has to be told."""

    booking: bytes
    time: Time
    state: State
    """What has become of the booking."""
    standby: bool
    """Somebody else has the same time: seen on the same day, between others."""
    tell: str
    """What somebody must tell the person; empty: nothing."""
    patient: bytes
    name: str
    """Empty if it is closed to this device."""
    birth_date: str
    phone: str
    clinic: str
    """The clinic that booked, if this device can read it."""
    why: str
    """The reason for the visit, for staff who read records."""


class Visits(PatientsAnswer, Redacted):
    """Appointments in the order of their times."""

    visits: tuple[Visit, ...]


class Received(Written, kw_only=True):
    """What the desk does with somebody who shows a slip."""

    time: Time
    standby: str
    """Why the person is seen between others; empty if the time is theirs."""
    known: bool
    """Whether the booking has arrived here; else the slip alone speaks for it."""
