"""A visit of traditional medicine: ``/p/HANDLE/traditional``.

Rule: nothing is handed out on the first press. That shows what the gate says of each ingredient;
the second press saves what was shown, and nothing else.
"""

from __future__ import annotations

from contextlib import AsyncExitStack
from typing import Any, Final

from aiohttp import web

from p2pmed.errors import P2pmedError
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.medical.care.traditional.answers import FormulaCheck
from p2pmed.medical.care.traditional.typed import read_ingredients
from p2pmed.medical.pages.storeroom import Form, second_person, staff_of
from p2pmed.medical.supply.medicines.alike import herb_key
from p2pmed.web.pages.site import Site
from p2pmed.wire.hashing import digest

FIELDS: Final = (
    *("diagnoses", "note", "weight", "formula", "ingredients", "days", "how"),
    *("because", "second", "words", "seen", "act"),
)


def add_traditional(site: Site) -> None:
    """The page and its form."""

    async def shown(request: web.Request) -> web.StreamResponse:
        return await _page(site, request, dict.fromkeys(FIELDS, ""))

    async def pressed(request: web.Request) -> web.StreamResponse:
        form = await request.post()
        typed = {name: str(form.get(name, "")).strip() for name in FIELDS}
        told: dict[str, Any] = {}
        try:
            await _pressed(site, site.handles.patient(request.match_info["handle"]), typed, told)
        except P2pmedError as error:
            told["fault"] = error
        return await _page(site, request, typed, **told)

    site.add(
        "/p/{handle}/traditional",
        shown,
        changes=pressed,
        of="traditional",
        does="traditional.record",
    )


async def _pressed(site: Site, patient: bytes, typed: dict[str, str], told: dict[str, Any]) -> None:
    """Fills ``told`` as far as it gets. What stands in the box of ingredients is all of them."""
    traditional, name = site.node.traditional, typed["formula"]
    book = (e for e in traditional.book().formulas if herb_key(e.name) == herb_key(name))
    usual = next((each.ingredients for each in book), ())
    typed["ingredients"] = typed["ingredients"] or "\n".join(usual)
    lines = (typed["ingredients"],)
    if typed["act"] == "keep":
        await traditional.formula(name, ingredients=lines)
    kept = {herb_key(each.name) for each in read_ingredients(lines)}
    left_out = () if typed["act"] == "keep" else read_ingredients(usual)
    asked: dict[str, Any] = {
        "diagnoses": tuple(typed["diagnoses"].splitlines()),
        "ingredients": lines,
        "without": tuple(each.name for each in left_out if herb_key(each.name) not in kept),
        "days": whole_number(typed["days"] or "0", "days") or 0,
        "weight": typed["weight"],
    }
    if name or kept:
        told["check"] = check = await traditional.check(patient, name, **asked)
        told["seen"] = _seal(check, typed["days"])
        if typed["act"] not in ("give", "happened") or typed["seen"] != told["seen"]:
            return
    async with AsyncExitStack() as stack:
        told["saved"] = await traditional.record(
            patient,
            name,
            how=typed["how"],
            note=typed["note"],
            because=typed["because"],
            second=await second_person(site.node, typed, stack),
            happened=typed["act"] == "happened",
            **asked,
        )


def _seal(check: FormulaCheck, days: str) -> str:
    """Stands for all that a check has shown."""
    shown = [(e.name, e.amount, e.against, e.unchecked) for e in check.ingredients]
    return digest("shown", repr((shown, days)).encode()).hex()[:16]


async def _page(site: Site, request: web.Request, typed: Form, **told: Any) -> web.StreamResponse:
    return site.show(
        request,
        "traditional.html",
        400 if "fault" in told else 200,
        person=await site.person(request, strip=True),
        typed=typed,
        book=site.node.traditional.book().formulas,
        signers=staff_of(site),
        **{"fault": None, "check": None, "saved": None, "seen": ""} | told,
    )
