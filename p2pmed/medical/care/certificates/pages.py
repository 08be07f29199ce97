"""Certificates: written for a patient and printed, and checked when somebody shows one."""

from __future__ import annotations

from typing import Final

from aiohttp import web

from p2pmed.errors import ConfigError, Invalid, InvalidTransaction
from p2pmed.medical.care.certificates.answers import Issued
from p2pmed.medical.care.certificates.papers import Fitness
from p2pmed.medical.care.certificates.service import NamesSecret
from p2pmed.medical.pages.photos import posted
from p2pmed.medical.pages.today import choice, picked_day
from p2pmed.web.pages.site import Site
from p2pmed.web.pages.square_codes import drawn

BLANK: Final = dict.fromkeys(
    (
        *("since", "until", "light", "purpose", "result", "limits"),
        *("born", "child", "hour", "weight", "twin", "sex", "died", "place", "reported"),
        "asks",
    ),
    "",
)
"""The fields as the page opens."""


def add_certificates(site: Site) -> None:
    """``/p/HANDLE/certificate`` and ``/certificate``."""

    async def asked(request: web.Request) -> web.StreamResponse:
        return site.show(
            request, "certificate.html", person=await site.person(request), typed=BLANK, fault=None
        )

    async def written(request: web.Request) -> web.StreamResponse:
        patient = site.handles.patient(request.match_info["handle"])
        sent = await request.post()
        form = BLANK | {name: str(value).strip() for name, value in sent.items()}
        try:
            paper = await _issue(site, patient, form)
        except (ConfigError, InvalidTransaction) as error:
            person = await site.person(request)
            form["asks"] = "1" if isinstance(error, NamesSecret) else ""
            return site.show(
                request, "certificate.html", 400, person=person, typed=form, fault=error
            )
        return await show_paper(site, request, paper)

    async def shown(request: web.Request) -> web.StreamResponse:
        return site.show(request, "check.html", found=None)

    async def checked(request: web.Request) -> web.StreamResponse:
        code = (await posted(request, "code")).get("code", "")
        found = await site.node.certificates.check(code)
        return site.show(request, "check.html", found=found)

    site.add("/p/{handle}/certificate", asked, changes=written, does="certificate.sick")
    site.add("/certificate", shown, changes=checked, does="")


async def show_paper(site: Site, request: web.Request, paper: Issued) -> web.StreamResponse:
    """A signed paper with its code, to print; the address names the patient."""
    person = await site.person(request)
    return site.show(
        request,
        "paper.html",
        person=person,
        paper=paper,
        code=drawn(paper.code),
    )


async def _issue(site: Site, patient: bytes, form: dict[str, str]) -> Issued:
    """The paper that was asked for. Raises ``ConfigError``."""
    papers, sure = site.node.certificates, bool(form.get("sure"))
    if form.get("purpose"):
        result = choice(Fitness, form.get("result", ""))
        limits = form.get("limits", "")
        return await papers.fit(patient, form["purpose"], result=result, limits=limits, sure=sure)
    if form.get("born"):
        day = picked_day(form["born"]) or 0
        more = {name: form.get(name, "") for name in ("child", "hour", "weight", "twin")}
        return await papers.born(
            patient, day, sex=form["sex"], place=form["place"], sure=sure, **more
        )
    if form.get("died"):
        day = picked_day(form["died"]) or 0
        return await papers.died(patient, day, form["place"], reported=form["reported"], sure=sure)
    until = picked_day(form.get("until", ""))
    if until is None:
        raise Invalid("until which day, or fit for what?")
    since = picked_day(form.get("since", ""))
    return await papers.sick(patient, until, since=since, light=bool(form["light"]))
