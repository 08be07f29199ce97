"""A visit of traditional medicine: ``/p/HANDLE/traditional``.

Rule: nothing is handed out on the first press. That shows what the gate says of each ingredient;
the second press saves what was shown, and nothing else.
"""

from __future__ import annotations

from contextlib import AsyncExitStack
from typing import Any

from aiohttp import web

from p2pmed.functions.roles import PRESCRIBER_ROLES
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.medical.care.traditional.answers import FormulaCheck
from p2pmed.medical.care.traditional.typed_formulas import read_ingredients
from p2pmed.medical.pages.answer_buttons import save_answers
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import second_person, staff_of
from p2pmed.medical.supply.medicines import herb_key
from p2pmed.medical.supply.medicines.checks.findings import ALLERGY_QUESTION, OF_NO_USE
from p2pmed.wire.hashing import labelled_digest


def add_traditional(site: Site) -> None:
    """The page and its form."""
    add_form(
        site,
        "/p/{handle}/traditional",
        _page,
        _pressed,
        of="traditional",
        does="traditional.record",
    )


async def _pressed(page: FormPage) -> None:
    """Sets results as far as it gets. What stands in the box of ingredients is all of them."""
    patient, typed, result = page.named(), page.typed, page.results
    traditional, name = page.node.traditional, typed["formula"]
    book = (e for e in traditional.book().formulas if herb_key(e.name) == herb_key(name))
    usual = next((each.ingredients for each in book), ())
    typed["ingredients"] = typed["ingredients"] or "\n".join(usual)
    lines = (typed["ingredients"],)
    if typed["act"] == "keep":
        await traditional.formula(name, ingredients=lines)
    kept = {herb_key(each.name) for each in read_ingredients(lines)}
    left_out = () if typed["act"] == "keep" else read_ingredients(usual)
    requested: dict[str, Any] = {
        "diagnoses": tuple(typed["diagnoses"].splitlines()),
        "illnesses": tuple(filter(str.strip, typed["illnesses"].splitlines())),
        "ingredients": lines,
        "without": tuple(each.name for each in left_out if herb_key(each.name) not in kept),
        "days": whole_number(typed["days"] or "0", "days") or 0,
        "weight": typed["weight"],
    }
    shown = None
    if typed["allergies"] == "none" and typed["seen"] and not typed["pregnancy"] and kept:
        shown = _seal(await traditional.check(patient, name, **requested), typed["days"])
    await save_answers(page, patient)
    if name or kept:
        result["check"] = check = await traditional.check(patient, name, **requested)
        result["gaps"] = _gaps(check)
        result["seen"] = _seal(check, typed["days"])
        if typed["seen"] == shown:  # *No known allergy* has only closed a gap
            typed["seen"] = result["seen"]
        if typed["act"] not in ("give", "happened") or typed["seen"] != result["seen"]:
            return
    async with AsyncExitStack() as stack:
        result["saved"] = saved = await traditional.record(
            patient,
            name,
            how=typed["how"],
            note=typed["note"],
            because=typed["because"],
            second=await second_person(page.node, typed, stack),
            happened=typed["act"] == "happened",
            **requested,
        )
    if not (saved.not_given or saved.questions or saved.withheld or saved.unchecked_codes):
        raise web.HTTPSeeOther(f"/p/{page.request.match_info['handle']}/visit/slip")


def _gaps(check: FormulaCheck) -> list[str]:
    """What was not checked, but for what a herb's own tag or the question on allergies says."""
    tagged = [f"{each.name}: " for each in check.ingredients if not each.known]
    said = (*tagged, "allergies: ") if check.asks_allergies else (*tagged,)
    gaps = dict.fromkeys(gap for each in check.ingredients for gap in each.unchecked)
    return [
        e
        for e in gaps
        if e not in OF_NO_USE and not (e.startswith(said) and e.endswith(ALLERGY_QUESTION))
    ]


def _seal(check: FormulaCheck, days: str) -> str:
    """Stands for all that a check has shown."""
    shown = [(e.name, e.amount, e.against, e.unchecked) for e in check.ingredients]
    return labelled_digest("shown", repr((shown, days)).encode()).hex()[:16]


async def _page(page: FormPage) -> web.StreamResponse:
    return page.show(
        "traditional.html",
        person=await page.site.person(page.request, strip=True),
        book=page.node.traditional.book().formulas,
        signers=staff_of(page.site, PRESCRIBER_ROLES),
        check=None,
        saved=None,
        seen="",
    )
