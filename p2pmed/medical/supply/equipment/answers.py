"""What acts about equipment answer."""

from __future__ import annotations

from typing import ClassVar

from p2pmed.functions.answers import Written
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.values import Value

__all__ = ["Device", "Devices", "Happening", "Noted", "Registered", "Shown"]


class Device(Value, kw_only=True):
    """One device, and whether it may be used."""

    number: str
    """Its serial, by which people name it."""
    gtin: str
    name: str
    """The device's name."""
    type: str
    """What kind of device it is."""
    place: str
    ward: str
    """The ward where it is."""
    state: str
    """``in use``, ``on its way``, ``faulty``, ``in repair`` or ``retired``."""
    since: str
    """The day on which that began."""
    days: int
    """For so long."""
    note: str
    due: str | None
    """The day of its next check."""
    litres: int
    """Its cold space."""
    why_not: str
    """Why it may not be used; empty if it may."""
    claimed: str
    """The other place that has it too, by the book."""


class Happening(Value, kw_only=True):
    """One event in its life."""

    day: str
    event: str
    """What happened."""
    place: str
    ward: str
    """The ward, or where it went."""
    note: str


class Shown(Value, kw_only=True):
    """A device and its life."""

    device: Device
    usable: bool
    """Whether it may be used."""
    life: tuple[Happening, ...]
    record_incomplete: bool = False
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""


class Registered(Written, kw_only=True):
    """A device was registered."""

    number: str
    """The device's number."""
    label: bool
    """Whether it needs a label with this number: it had none."""


class Noted(Written, kw_only=True):
    """Something happened to a device."""

    named: ClassVar[str] = ""
    device: Device


class Devices(Value, kw_only=True):
    """The devices of a place, those first that need somebody."""

    place: str
    devices: tuple[Device, ...]
    overdue: int
    """Whose check is overdue."""
    long_faulty: int
    """That have been out of use for longer than the published number of days."""
    litres: int
    """Of cold space that works today."""
