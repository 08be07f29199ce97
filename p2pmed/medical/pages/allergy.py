"""Answer on the spot what a patient is allergic to: ``/p/HANDLE/allergy``."""

from __future__ import annotations

from typing import Final

from aiohttp import web

from p2pmed.errors import InvalidTransaction
from p2pmed.medical import AllergyIntolerance, Coding
from p2pmed.medical.care.prescriptions.pages import open_despite
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.display.no_allergy import NONE_KNOWN, says_none
from p2pmed.medical.record.typed_fields import SNOMED_CT
from p2pmed.sentences import field_and_fault
from p2pmed.web.pages.site import Site

NONE: Final = Coding(NONE_KNOWN, SNOMED_CT, "No known allergy")


def add_allergy(site: Site) -> None:
    """The question, and its answer."""

    async def asked(request: web.Request) -> web.StreamResponse:
        return await _form(site, request, "", "", "")

    async def answered(request: web.Request) -> web.StreamResponse:
        handle, form = request.match_info["handle"], await request.post()
        patient = site.handles.patient(handle)
        to, reaction = (str(form.get(name, "")).strip() for name in ("to", "reaction"))
        if says_none(to) and "none" not in form:
            return await _form(site, request, to, reaction, "what")
        try:
            record = AllergyIntolerance(
                patient=patient,
                substance=NONE if says_none(to) else to,
                reaction=None if says_none(to) else reaction or None,
                recorded=local_time(site.node.desk.now_ms()),
            )
        except InvalidTransaction as error:
            return await _form(site, request, to, reaction, field_and_fault(error)[1])
        await site.node.patients.add(record)
        prescribes = any(each.name == "prescription" for each in site.node.offered())
        clash = prescribes and await open_despite(site.node, patient)
        raise web.HTTPSeeOther(f"/p/{handle}/prescribe" if clash else f"/p/{handle}")

    site.add("/p/{handle}/allergy", asked, changes=answered, does="visits.record")


async def _form(
    site: Site, request: web.Request, to: str, reaction: str, fault: str
) -> web.StreamResponse:
    """The question, with what was typed and what is wrong with it (``what``: it is missing)."""
    return site.show(
        request,
        "allergy.html",
        400 if fault else 200,
        person=await site.person(request, strip=True),
        to=to,
        reaction=reaction,
        fault=fault,
    )
