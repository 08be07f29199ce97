"""Times at a hospital: booked for a patient, printed, and received: ``/appointments``.

Rule: nobody is sent home after a long way. The desk takes everybody with a slip; if the time is
somebody else's, the person waits between others.
"""

from __future__ import annotations

import contextlib
from typing import Any, Final

import segno
from aiohttp import web
from markupsafe import Markup

from p2pmed.app.web.pages.rights import members_with
from p2pmed.errors import INPUT_ERRORS, Conflict, Invalid
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.today import picked_day
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.wire.typed_codes import spell_number

MODULE: Final = 2
"""Pixels of a dot of the code."""


def add_appointments(site: Site) -> None:
    """The lists, and the form for one patient."""
    add_form(
        site,
        "/appointments",
        _lists,
        _decide,
        "which",
        of="appointment",
        does="appointment.arrive",
        readers="appointment.day",
    )
    add_form(site, "/p/{handle}/book", _free, _book, of="appointment", does="appointment.book")


async def _lists(page: FormPage) -> web.StreamResponse:
    """Who comes here, whom this place sends, and whom somebody must tell something."""
    appointments, day = page.node.appointments, None
    with contextlib.suppress(*INPUT_ERRORS):
        day = picked_day(page.request.query.get("day", ""))
    return page.show(
        "appointments.html",
        here=(await appointments.show_day(day)).visits,
        day=page.request.query.get("day", "") if day is not None else "",
        sent=(await appointments.show_booked()).visits,
        counts=appointments.count().counts,
        free=len(appointments.free().times),
        came=None,
        which=page.typed["which"] if page.fault and page.typed["typed"] else "",
    )


async def _decide(page: FormPage) -> None:
    """What was pressed beside an appointment; what the desk does with somebody who came."""
    appointments, which = page.node.appointments, page.typed["which"]
    booking = which if page.typed["typed"] else page.site.handles.patient(which).hex()
    came = None
    match page.typed["act"]:
        case "arrive":
            came = await appointments.arrive(booking)
            receipt = came.receipt
        case "done":
            receipt = await appointments.done(booking)
        case "missed":
            receipt = await appointments.missed(booking)
        case "cancel":
            receipt = await appointments.cancel(booking, "cancelled-by-clinic")
        case _:
            raise Invalid(
                "you have not chosen what happened to the appointment",
                hint="press one of the buttons",
            )
    if not receipt.verdict.applied:
        raise Conflict(receipt.meaning, code="refused")
    page.done(came=came)


async def _free(page: FormPage) -> web.StreamResponse:
    free = page.node.appointments.free()
    by_service: dict[tuple[str, str], list[Any]] = {}
    for time in free.times:
        by_service.setdefault((time.service, time.place), []).append(time)
    return page.show(
        "book.html",
        person=await page.site.person(page.request, strip=True),
        services=by_service,
        colleagues="" if by_service else _colleagues_with_slots(page.site),
    )


def _colleagues_with_slots(site: Site) -> str:
    """Name the computers with free slots at this place for which this one cannot book yet."""
    node = site.node
    own = {
        e: name
        for e, name in members_with(node, "clinic").items()
        if clinic_of(node.desk).shares_place(e)
    }
    return ", ".join(name for each, name in own.items() if node.appointments.has_free(each))


async def _book(page: FormPage) -> web.StreamResponse:
    patient = page.named()
    free = {time.slot.hex(): time.slot for time in page.node.appointments.free().times}
    if page.typed["slot"] not in free:
        raise Conflict(
            "this appointment time is not available", hint="choose another one", code="taken"
        )
    slot = free[page.typed["slot"]]
    booked = await page.node.appointments.book(patient, slot, why=page.typed["why"])
    if not booked.receipt.verdict.applied:
        raise Conflict(booked.receipt.meaning, code="refused")
    code: Any = segno.make_qr(booked.code, error="m").svg_inline(scale=MODULE)
    return page.show(
        "appointment.html",
        person=await page.site.person(page.request, strip=True),
        booked=booked,
        number=spell_number(booked.receipt.id.hex()[:8]),
        code=Markup(code),  # noqa: S704
    )
