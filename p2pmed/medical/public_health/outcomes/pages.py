"""Outcomes: ``/outcomes`` has whom to ask and the results, ``/p/HANDLE/outcome`` the questions."""

from __future__ import annotations

from typing import Any

from aiohttp import web

from p2pmed.errors import ConfigError
from p2pmed.functions.answers import plain
from p2pmed.functions.finding import calendar_day
from p2pmed.medical.pages.storeroom import Form, Told, add_room, told_of
from p2pmed.medical.public_health.outcomes import words
from p2pmed.medical.public_health.outcomes.service import YesNo
from p2pmed.web.pages.site import Site

_PAINS = {str(number): number for number in range(11)}
_SAID = {each.value: each for each in YesNo}


def add_outcomes(site: Site) -> None:
    """Both pages."""

    async def shown(request: web.Request) -> web.StreamResponse:
        table, due = await site.node.outcomes.show(), await site.node.outcomes.due()
        handle = site.handles.handle
        return site.show(
            request,
            "outcomes.html",
            table=plain(table),
            due=due.courses,
            words=words,
            handle=handle,
        )

    async def asks(request: web.Request) -> dict[str, Any]:
        person = await site.person(request, strip=True)
        return {"person": person, "courses": (await site.node.outcomes.of(person.patient)).courses}

    site.add("/outcomes", shown, of="outcomes")
    acts = {"answer": _answer, "begin": _begin}
    add_room(site, "/p/{handle}/outcome", "outcome.html", acts, asks, "course")


def _day(site: Site, typed: Form, name: str) -> int | None:
    return calendar_day(site.node.desk.days, typed[name], name) if typed[name] else None


async def _answer(site: Site, typed: Form) -> Told:
    kept = await site.node.outcomes.answer(
        site.handles.patient(typed["for"]),
        pain=_PAINS.get(typed["pain"]),
        work=_SAID.get(typed["work"]),
        regret=_SAID.get(typed["regret"]),
        day=_day(site, typed, "day"),
        course=typed["course"],
    )
    return told_of(kept, words.kept)


async def _begin(site: Site, typed: Form) -> Told:
    if (until := _day(site, typed, "until")) is None:
        raise ConfigError("until: not later than since")
    patient, day = site.handles.patient(typed["for"]), _day(site, typed, "first")
    return told_of(await site.node.outcomes.begin(patient, until, of=typed["of"], day=day))
