"""Open a record in an emergency, agree to a colleague's request, end it, and review it.

Whoever is signed in speaks with their own key. The second person types a PIN at the same screen,
or agrees at any other one: of this place, or of the place where the patient is at home.
"""

from __future__ import annotations

from collections.abc import Mapping

from aiohttp import web

from p2pmed.app.staff.device_staff import StaffSigner
from p2pmed.errors import Denied, Invalid
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.today import parse_form_choice
from p2pmed.medical.patient.emergencies.second_signer import Asked
from p2pmed.medical.record.emergency import Finding, Reason
from p2pmed.medical.record.emergency_requests import EMERGENCY_REQUESTS
from p2pmed.node.roles import allowed, has_role, require


def add_emergencies(site: Site) -> None:
    """``/p/HANDLE/emergency`` and ``/emergencies``."""
    add_form(site, "/p/{handle}/emergency", _of_patient, _press, does="emergency.ask")
    add_form(
        site,
        "/emergencies",
        _listed,
        _decided,
        does="",
        readers=("emergency.second", "emergency.review"),
    )


async def _press(page: FormPage) -> None:
    is_open, path = await _go_on(page.node, page.named(), page.typed), page.request.path
    raise web.HTTPSeeOther(path.removesuffix("/emergency") if is_open else path)


async def _decided(page: FormPage) -> None:
    await _decide(page.site, page.typed)
    raise web.HTTPSeeOther("/emergencies")


async def _of_patient(page: FormPage) -> web.Response:
    person = await page.site.person(page.request, strip=True)
    return page.show(
        "emergency.html",
        person=person,
        asked=_own_request(page.node, person.patient),
        is_open=page.node.opener.glass.row(person.patient),
        reasons=list(Reason),
        colleagues=[
            each.name
            for each in page.node.sessions._device_staff.colleagues(allowed("emergency.second"))
        ],
    )


async def _listed(page: FormPage) -> web.Response:
    sessions = page.node.sessions
    treats = has_role(sessions, allowed("emergency.second"))
    return page.show(
        "emergencies.html",
        asks=(await page.node.emergency.requests()).asked if treats else (),
        openings=[each for each in page.node.emergency.overview().emergencies if not each.finding],
        me=sessions.person,
        names=page.node.desk.staff(),
        may_review=has_role(sessions, allowed("emergency.review")),
        findings=list(Finding),
    )


def _own_request(node: Node, patient: bytes) -> Asked | None:
    """What this person asked at this device, while it holds and has not been opened."""
    used = {(each.row.first, each.row.until) for each in node.emergency.known(patient)}
    found = [
        Asked(ask=name, patient=patient, row=row)
        for name, row in EMERGENCY_REQUESTS.scan(node.state(), patient)
        if (row.author, row.first) == (node.key, node.sessions.person)
        and node.opener.now_ms() < row.until
        and (row.first, row.until) not in used
    ]
    return max(found, key=lambda each: (bool(each.row.second), each.row.asked), default=None)


async def _go_on(node: Node, patient: bytes, form: Mapping[str, str]) -> bool:
    """Ask, let a colleague agree, and open, as far as the form allows; whether it is open."""
    requests = node.emergency.asks
    if form.get("act") == "close":
        await node.emergency.close(node.opener.glass.opening(patient))
        return False
    if requested := _own_request(node, patient):
        request = requested.ask
    else:
        request = (
            await requests.ask(patient, reason=parse_form_choice(Reason, form.get("reason", "")))
        ).id
    if form.get("second") and not await requests.seconded(request):
        async with node.sessions._device_staff.visiting(form.get("words", ""), form["second"]):
            require(node.sessions, "emergency.second")
            await requests.second(request)
    if not await requests.seconded(request):
        return False
    await requests.open(request)
    return True


async def _decide(site: Site, form: Mapping[str, str]) -> None:
    node, sessions = site.node, site.node.sessions
    if "agree" in form:
        require(sessions, "emergency.second")
        await node.emergency.asks.second(site.handles.patient(form["agree"]))
        return
    require(sessions, "emergency.review")
    opening = site.handles.patient(form.get("opening", ""))
    row = node.emergency.find(opening).row
    if sessions.person in (row.first, row.second):
        raise Invalid(
            "whoever opened the record cannot review that access",
            hint="ask somebody else to review it",
        )
    reviewer = StaffSigner(sessions.person, sessions._own_vault)
    finding = parse_form_choice(Finding, form.get("finding", ""))
    receipt = await node.emergency.review(opening, finding, reviewer)
    if not receipt.verdict.applied:
        raise Denied(receipt.meaning)
