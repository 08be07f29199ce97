"""Appointments that hold while villages are cut off: each hospital's time belongs to one device.

A hospital gives a village times of its own, weeks ahead. Only the device that owns a time books it,
so two villages that cannot reach each other never fill the same one, and silence gives none back.
``rules.py`` says what becomes of a time, and who may write it. ``contents.py`` is what the hospital
reads of a booking; ``booking_lookup.py`` finds one, also by the patient's slip. ``service.py`` is
what the hospital's desk and the village do with times.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch
from p2pmed.identity.roles import Role

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.appointments.booking_lookup import slots_near
    from p2pmed.medical.care.appointments.rules import Note, SlotNote, State

__all__ = ["FUNCTION", "Note", "SlotNote", "State", "slots_near"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="appointment",
    help="appointment slots and beds at a hospital: offer, book, print, check in",
    service="p2pmed.medical.care.appointments.service:Appointments",
    attribute="appointments",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("closing",),
    kinds=("p2pmed.medical.care.appointments.rules",),
    pages=("p2pmed.medical.care.appointments.pages:add_appointments",),
    timeline="p2pmed.medical.care.appointments.in_records:TIMELINE",
    menu=(
        Link("/appointments", "Appointments"),
        Link("/p/{handle}/book", "Appointment at a hospital", "living patient"),
    ),
    switch=Switch(used="slot", places=(Role.HOSPITAL,)),
)
