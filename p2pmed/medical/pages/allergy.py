"""Answer on the spot what a patient is allergic to: ``/p/HANDLE/allergy``."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Any, Final

from aiohttp import web

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.care.prescriptions.pages import open_despite
from p2pmed.medical.catalogue import ConceptCatalogue
from p2pmed.medical.catalogue.rows import LANGUAGES, ConceptRow
from p2pmed.medical.fhir.display.absence import says_none
from p2pmed.medical.pages.record_translation import RECORD
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.record.access.gap_cautions import unasked_gaps
from p2pmed.medical.record.gap_interview import GapQuestion
from p2pmed.medical.supply.medicines.allergy_entries import (
    KINDS,
    SaidAllergy,
    allergen_concepts,
    known_allergens,
    note_nothing_new,
    write_allergy,
)
from p2pmed.medical.supply.medicines.names import all_allergens
from p2pmed.medical.supply.medicines.starter import antigens
from p2pmed.sentences import field_and_fault

FIELDS: Final = ("to", "reaction", "severe", "medicines")


def add_allergy(site: Site) -> None:
    """The question, and its answer."""

    async def asked(request: web.Request) -> web.StreamResponse:
        return await _form(site, request, {})

    async def answered(request: web.Request) -> web.StreamResponse:
        handle, form = request.match_info["handle"], await request.post()
        patient, node = site.handles.patient(handle), site.node
        typed = {name: str(form.get(name, "")).strip() for name in FIELDS}
        to, every = typed["to"], _allergens(site, request)
        if says_none(to) and "none" not in form:
            return await _form(site, request, typed, fault="what")
        codes = known_allergens(node, every, to)
        if not (codes or says_none(to)):
            ticked = form.getall("code", []) if form.get("offered") == to else []
            codes = [code for code in ("", *every.rows) if code in ticked]
            if not codes:
                return await _form(site, request, typed, choose=True)
        said = SaidAllergy(to, typed["reaction"], bool(typed["severe"]), "medicines" in form)
        try:
            await write_allergy(
                node, patient, said, allergen_concepts(every, to, codes, site.language(request))
            )
        except InvalidTransaction as error:
            return await _form(site, request, typed, fault=field_and_fault(error)[1])
        raise web.HTTPSeeOther(f"/p/{handle}{await _onward(site, patient)}")

    async def changed(request: web.Request) -> web.StreamResponse:
        doing = answered, partial(_nothing_new, site)
        return await doing["same" in await request.post()](request)

    site.add("/p/{handle}/allergy", asked, changes=changed, does="medicines.give")


async def _onward(site: Site, patient: bytes) -> str:
    """A prescription that clashes with the new allergy comes first, then a visit that was begun."""
    prescribes = any(each.name == "prescription" for each in site.node.offered())
    if prescribes and site.may("visits.record") and await open_despite(site.node, patient):
        return "/prescribe"
    return "/visit" if _has_draft(site, patient) else ""


def _has_draft(site: Site, patient: bytes) -> bool:
    """Whether a visit of this patient was begun, and is not saved."""
    return site.may("visits.record") and patient in site.node.visits._unfinished.all()


async def _nothing_new(site: Site, request: web.Request) -> web.StreamResponse:
    """After a gap she was asked about allergies, and her chart has all that she said."""
    patient = (await site.person(request, strip=True)).patient
    await note_nothing_new(site.node, patient, with_medicines="medicines" in await request.post())
    raise web.HTTPSeeOther(f"/p/{request.match_info['handle']}")


def _allergens(site: Site, request: web.Request) -> ConceptCatalogue:
    """With the names of vaccines in the page's language, which no table has."""
    language, node = site.words(request), site.node
    every = all_allergens(node.medicines.tables, node.codes.catalogue())
    said: dict[str, Any] = {code: language.pgettext(RECORD, code) for code in antigens()}
    return every.extended(
        ConceptRow(id=code, kind="allergen", **{language.code: name})
        for code, name in said.items()
        if name != code and language.code in LANGUAGES
    )


async def _form(
    site: Site,
    request: web.Request,
    typed: Mapping[str, str],
    *,
    fault: str = "",
    choose: bool = False,
) -> web.StreamResponse:
    """The question, with what was typed and what is wrong with it (``what``: it is missing)."""
    every, language = _allergens(site, request), site.language(request)
    to = typed.get("to", "")[:200]
    named = [every.rows[code] for code in site.node.medicines.ingredients(to)]
    loose = (
        row
        for each in (to, *to.split()[:8])
        if len(each) > 3 or each == to
        for row in every.suggest(each, KINDS, 3)
    )
    return site.show(
        request,
        "allergy.html",
        400 if fault or choose else 200,
        person=(person := await site.person(request, strip=True)),
        unasked=[each for each in GapQuestion if unasked_gaps(site.node, person.patient, each)],
        has_draft=_has_draft(site, person.patient),
        typed=typed,
        fault=fault,
        says_more=bool(named),  # than a known name: the rest must not get lost
        names=sorted(row.name(language) for row in every.rows.values()),
        choices={row.id: row.name(language) for row in (*named, *loose)} if choose else None,
    )
