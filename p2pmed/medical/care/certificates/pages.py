"""Certificates: written for a patient and printed, and checked when somebody shows one."""

from __future__ import annotations

from aiohttp import web

from p2pmed.app.web.pages.square_codes import draw_square_code
from p2pmed.errors import Invalid
from p2pmed.medical.care.certificates.answers import Issued
from p2pmed.medical.care.certificates.papers import Fitness
from p2pmed.medical.care.certificates.service import NamesSecret
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.photos import posted
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.today import parse_form_choice, picked_day


def add_certificates(site: Site) -> None:
    """``/p/HANDLE/certificate`` and ``/certificate``."""

    async def shown(request: web.Request) -> web.StreamResponse:
        return site.show(request, "check.html", found=None)

    async def checked(request: web.Request) -> web.StreamResponse:
        code = (await posted(request, "code")).get("code", "")
        found = await site.node.certificates.check(code)
        return site.show(request, "check.html", found=found)

    add_form(site, "/p/{handle}/certificate", _form, _write, does="certificate.sick")
    site.add("/certificate", shown, changes=checked, does="", readers="certificate.check")


async def _form(page: FormPage) -> web.StreamResponse:
    page.typed["asks"] = "1" if isinstance(page.fault, NamesSecret) else ""
    return page.show("certificate.html", person=await page.site.person(page.request))


async def _write(page: FormPage) -> web.StreamResponse:
    paper = await _issue(page.site, page.named(), page.typed)
    return await _show_paper(page.site, page.request, paper)


async def _show_paper(site: Site, request: web.Request, paper: Issued) -> web.StreamResponse:
    """A signed paper with its code, to print; the address names the patient."""
    person = await site.person(request)
    return site.show(
        request,
        "paper.html",
        person=person,
        paper=paper,
        code=draw_square_code(paper.code),
    )


async def _issue(site: Site, patient: bytes, form: dict[str, str]) -> Issued:
    """The paper that was asked for. Raises ``ConfigError``."""
    papers, sure = site.node.certificates, bool(form.get("sure"))
    if form.get("purpose"):
        result = parse_form_choice(Fitness, form.get("result", ""))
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
        raise Invalid("enter the last day of sick leave, or what the person is fit for")
    since = picked_day(form.get("since", ""))
    return await papers.sick(patient, until, since=since, light=bool(form["light"]))
