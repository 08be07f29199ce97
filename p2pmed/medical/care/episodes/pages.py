"""The page on which an illness, a medicine or a pregnancy is ended: ``/p/HANDLE/end``."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import AsyncExitStack
from typing import Any

from aiohttp import web

from p2pmed.errors import Invalid, P2pmedError
from p2pmed.medical.care.episodes.answers import EpisodeEnded
from p2pmed.medical.care.episodes.resources import Loss
from p2pmed.medical.clinic_time import today
from p2pmed.medical.pages.counts_as import with_choice
from p2pmed.medical.pages.today import choice, picked_day
from p2pmed.medical.patient.chart import Ended, could_bear
from p2pmed.web.pages.site import Site


def add_episodes(site: Site) -> None:
    """The page, and its forms."""

    async def shown(request: web.Request) -> web.StreamResponse:
        return await _page(site, request, {})

    async def ended(request: web.Request) -> web.StreamResponse:
        handle = request.match_info["handle"]
        typed = {name: str(value).strip() for name, value in (await request.post()).items()}
        patient = site.handles.patient(handle)
        try:
            if typed.get("to") and "change" in typed and typed["to"] != typed.get("shown"):
                judged = await site.node.episodes.preview(patient, typed["change"], typed["to"])
                return await _page(site, request, typed, judged=judged)
            answer = await _end(site, patient, typed)
        except P2pmedError as error:
            return await _page(site, request, typed, fault=error)
        if answer is not None and (answer.still_open or answer.still_read):
            return await _page(site, request, {}, answer=answer)
        raise web.HTTPSeeOther(f"/p/{handle}")

    site.add("/p/{handle}/end", shown, changes=ended, of="episodes", does="episodes.stop")


async def _end(site: Site, patient: bytes, typed: Mapping[str, str]) -> EpisodeEnded | None:
    def get(name: str) -> str:
        return typed.get(name, "")

    episodes = site.node.episodes
    if "cure" in typed:
        return await episodes.cure(patient, get("cure"))
    if "diagnosis" in typed:
        form, catalogue = (
            {name: [value] for name, value in typed.items()},
            site.node.codes.catalogue(),
        )
        await episodes.death(
            patient, with_choice(catalogue, form, "diagnosis", get("diagnosis"))[0]
        )
        return None
    if "stop" in typed:
        return await episodes.stop(patient, get("stop"), why=get("why"))
    if "change" in typed:
        async with AsyncExitStack() as stack:
            signing = site.node.sessions.signing
            second = (
                [await stack.enter_async_context(signing(get("words"), get("second")))]
                if get("second")
                else []
            )
            told = {"why": get("why"), "because": get("because")}
            return await episodes.change(patient, get("change"), get("to"), second=second, **told)
    day = picked_day(get("day"))
    if day is None:
        raise Invalid("that is no date", hint="write it as 2027-03-31")
    if get("how") != "birth":
        return await episodes.loss(patient, day, choice(Loss, get("how")))
    child = await site.node.desk.patient(get("child")) if get("child") else None
    sex = get("sex") or "unknown"
    await episodes.birth(patient, day, name=get("name"), sex=sex, weight=get("weight"), child=child)
    return None


async def _page(
    site: Site, request: web.Request, typed: Mapping[str, str], **told: Any
) -> web.StreamResponse:
    person = await site.person(request)
    chart = person.chart
    barred = (each for each in chart.medicines.past if each.ended is Ended.ALLERGY)
    return site.show(
        request,
        "end.html",
        400 if "fault" in told else 200,
        person=person,
        problems=list(dict.fromkeys(each.name for each in chart.problems.items)),
        medicines=list(dict.fromkeys(each.name for each in (*barred, *chart.medicines.items))),
        bears=could_bear(person.gender, chart.age),
        today=today(site.node).isoformat(),
        typed=typed,
        handle_of=site.handles.handle,
        signers=[file.name for file in site.node.sessions.staff() if not file.anonymous],
        listed=site.node.medicines.find(language=site.language(request)).medicines,
        **{"fault": None, "answer": None, "judged": None} | told,
    )
