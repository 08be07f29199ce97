"""Times at a hospital: booked for a patient, printed, and received: ``/appointments``.

Rule: nobody is sent home after a long way. The desk takes everybody with a slip; if the time is
somebody else's, the person waits between others.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from typing import Any, Final

import segno
from aiohttp import web
from markupsafe import Markup

from p2pmed.errors import ConfigError, Conflict, Invalid, P2pmedError
from p2pmed.functions.roles import ANYBODY
from p2pmed.medical.care.appointments.answers import Received
from p2pmed.medical.pages.photos import posted
from p2pmed.medical.pages.today import picked_day
from p2pmed.web.pages.site import Site

MODULE: Final = 2
"""Pixels of a dot of the code."""


def add_appointments(site: Site) -> None:
    """The lists, and the form for one patient."""

    async def listed(request: web.Request) -> web.StreamResponse:
        return await _lists(site, request)

    async def decided(request: web.Request) -> web.StreamResponse:
        form: Mapping[str, str] = {}
        try:
            form = await posted(request, "which")
            came = await _decide(site, form)
        except P2pmedError as error:
            which = form.get("which", "") if form.get("typed") else ""
            return await _lists(site, request, fault=error, which=which)
        return await _lists(site, request, came=came)

    async def offered(request: web.Request) -> web.StreamResponse:
        return await _free(site, request)

    async def booked(request: web.Request) -> web.StreamResponse:
        form = {name: str(value) for name, value in (await request.post()).items()}
        try:
            return await _book(site, request, form)
        except P2pmedError as error:
            return await _free(site, request, typed=form, fault=error)

    site.add(
        "/appointments",
        listed,
        changes=decided,
        of="appointment",
        does="appointment.arrive",
        readers=ANYBODY,
    )
    site.add("/p/{handle}/book", offered, changes=booked, of="appointment", does="appointment.book")


async def _lists(
    site: Site,
    request: web.Request,
    *,
    came: Received | None = None,
    fault: P2pmedError | None = None,
    which: str = "",
) -> web.StreamResponse:
    """Who comes here, whom this place sends, and whom somebody must tell something; ``which`` was
    typed as a slip's number.
    """
    appointments, day = site.node.appointments, None
    with contextlib.suppress(ConfigError):
        day = picked_day(request.query.get("day", ""))
    return site.show(
        request,
        "appointments.html",
        400 if fault else 200,
        here=(await appointments.show_day(day)).visits,
        day=request.query.get("day", "") if day is not None else "",
        sent=(await appointments.show_booked()).visits,
        counts=appointments.count().counts,
        free=len(appointments.free().times),
        came=came,
        fault=fault,
        which=which,
        handle=site.handles.handle,
    )


async def _decide(site: Site, form: Mapping[str, str]) -> Received | None:
    """What was pressed beside an appointment; what the desk does with somebody who came."""
    appointments, which = site.node.appointments, form.get("which", "")
    booking = which if form.get("typed") else site.handles.patient(which).hex()
    came = None
    match form.get("act"):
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
            raise Invalid("what happened?", hint="press one of the buttons")
    if not receipt.verdict.applied:
        raise Conflict(receipt.meaning, code="refused")
    return came


async def _free(
    site: Site,
    request: web.Request,
    *,
    typed: dict[str, str] | None = None,
    fault: P2pmedError | None = None,
) -> web.StreamResponse:
    free = site.node.appointments.free()
    by_service: dict[tuple[str, str], list[Any]] = {}
    for time in free.times:
        by_service.setdefault((time.service, time.place), []).append(time)
    return site.show(
        request,
        "book.html",
        400 if fault else 200,
        person=await site.person(request, strip=True),
        services=by_service,
        typed={"slot": "", "why": ""} | (typed or {}),
        fault=fault,
    )


async def _book(site: Site, request: web.Request, form: dict[str, str]) -> web.StreamResponse:
    patient = site.handles.patient(request.match_info["handle"])
    free = {time.slot.hex(): time.slot for time in site.node.appointments.free().times}
    if form.get("slot") not in free:
        raise Conflict("this time is not free", hint="choose another one", code="taken")
    slot = free[form["slot"]]
    booked = await site.node.appointments.book(patient, slot, why=form.get("why", ""))
    if not booked.receipt.verdict.applied:
        raise Conflict(booked.receipt.meaning, code="refused")
    code: Any = segno.make_qr(booked.code, error="m").svg_inline(scale=MODULE)
    return site.show(
        request,
        "appointment.html",
        person=await site.person(request, strip=True),
        booked=booked,
        number=booked.receipt.id.hex()[:8],
        code=Markup(code),  # noqa: S704
    )
