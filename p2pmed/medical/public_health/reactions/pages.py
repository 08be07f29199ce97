"""Side effects: ``/reactions`` counts them, ``/p/HANDLE/reaction`` reports one."""

from __future__ import annotations

from typing import Any

from aiohttp import web

from p2pmed.functions.answers import plain
from p2pmed.functions.typed_lookups import parse_clinic_date
from p2pmed.medical.fhir.secrecy import with_restriction_choices
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import (
    ButtonResult,
    OperationButton,
    StoreroomForm,
    add_storeroom_page,
    button_result,
)
from p2pmed.medical.patient.chart import ContraindicationReason
from p2pmed.medical.public_health.reactions import formatters
from p2pmed.medical.public_health.reactions.records import Seriousness
from p2pmed.medical.record.typed.documents import AllergyIntolerance
from p2pmed.sentences import say

_SERIOUS = {each.value: each for each in Seriousness}


def add_reactions(site: Site) -> None:
    """Both pages."""

    async def counts(request: web.Request) -> dict[str, Any]:
        found = await site.node.reactions.show()
        sends = site.node.reports.treats
        return {"found": found, "remarks": formatters.remarks(plain(found)), "sends": sends}

    async def asks(request: web.Request) -> dict[str, Any]:
        person = await site.person(request, strip=True)
        given = (await site.node.reactions.suspects(person.patient)).given
        hidden = _hidden_bars(person)
        return {"person": person, "given": given, "reasons": list(_SERIOUS), "hidden": hidden}

    add_storeroom_page(
        site,
        "/reactions",
        "reactions.html",
        [OperationButton("reactions.send")],
        counts,
        "lot",
        readers="reactions.show",
    )
    add_storeroom_page(
        site,
        "/p/{handle}/reaction",
        "side-effect.html",
        [
            OperationButton(
                "reactions.report", _report, success=say("The side effect is reported.")
            ),
            OperationButton("patient.add", _warn),
        ],
        asks,
        "lot",
        readers="reactions.report",
    )


def _hidden_bars(person: OpenedPatient) -> list[str]:
    """The medicines that only a restricted report bars, so that no other facility is warned."""
    is_open = person.opened.unrestricted
    barred = person.chart.must_not_have.items
    known = {each.name.casefold() for each in barred if each.record in is_open}
    reported = (each.name for each in barred if each.ground is ContraindicationReason.REACTION)
    return [name for name in dict.fromkeys(reported) if name.casefold() not in known]


async def _warn(site: Site, typed: StoreroomForm) -> ButtonResult:
    """Record the medicine, and nothing else of the report, as an allergy: those stay open."""
    patient, name = site.handles.patient(typed["for"]), typed["barred"]
    allergy = AllergyIntolerance(patient=patient, substance=name, criticality="high")
    with with_restriction_choices(leave_open=(name,)):
        return button_result(await site.node.patients.add(allergy))


async def _report(site: Site, typed: StoreroomForm) -> ButtonResult:
    kept = await site.node.reactions.report(
        site.handles.patient(typed["for"]),
        typed["what"],
        medicine=typed["medicine"],
        lot=typed["lot"],
        serious=_SERIOUS.get(typed["serious"]),
        day=parse_clinic_date(site.node.desk.days, typed["day"], "day") if typed["day"] else None,
    )
    return button_result(kept, formatters.kept)
