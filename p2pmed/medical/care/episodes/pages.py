"""The page on which an illness, a medicine or a pregnancy is ended: ``/p/HANDLE/end``."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import AsyncExitStack

from aiohttp import web

from p2pmed.app.web.pages.languages import Language
from p2pmed.errors import Invalid
from p2pmed.functions.roles import PRESCRIBER_ROLES
from p2pmed.medical.care.episodes.answers import EpisodeEnded
from p2pmed.medical.care.episodes.resources import Loss
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.pages.counts_as import with_choice
from p2pmed.medical.pages.form_page import FormPage, TypedFormFields, add_form
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import second_person, staff_of
from p2pmed.medical.pages.today import parse_form_choice, picked_day
from p2pmed.medical.patient.chart import EndReason, could_be_pregnant
from p2pmed.medical.supply.medicines.formulary import without_supplies


def add_episodes(site: Site) -> None:
    """The page, and its forms."""
    add_form(site, "/p/{handle}/end", _page, _pressed, of="episodes", does="episodes.stop")


async def _pressed(page: FormPage) -> None:
    typed, patient = page.typed, page.named()
    if typed["to"] and "change" in typed and typed["to"] != typed["shown"]:
        judged = await page.node.episodes.preview(patient, typed["change"], typed["to"])
        page.results["judged"] = judged
        return
    named = {"name": await _babys_name(page)} if typed["how"] == "birth" else {}
    answer = await _end(page.site, patient, TypedFormFields({**typed, **named}))
    if answer is None or not (answer.still_open or answer.still_read):
        raise web.HTTPSeeOther(page.request.path.removesuffix("/end"))
    page.done(answer=answer)


async def _babys_name(page: FormPage) -> str:
    """The typed name, or else the mother's in the words of the page."""
    mother = await page.site.person(page.request, strip=True)
    words = Language(page.site.language(page.request)).gettext("Baby of %(name)s")
    return page.typed["name"].strip() or words % {"name": mother.name}


async def _end(site: Site, patient: bytes, typed: Mapping[str, str]) -> EpisodeEnded | None:
    episodes = site.node.episodes
    if "cure" in typed:
        return await episodes.cure(patient, typed["cure"])
    if "diagnosis" in typed:
        form, catalogue = (
            {name: [value] for name, value in typed.items()},
            await site.node.codes.current(),
        )
        await episodes.death(
            patient, with_choice(catalogue, form, "diagnosis", typed["diagnosis"])[0]
        )
        return None
    if "stop" in typed:
        return await episodes.stop(patient, typed["stop"], why=typed["why"])
    if "change" in typed:
        async with AsyncExitStack() as stack:
            second = await second_person(site.node, typed, stack)
            result = {"why": typed["why"], "because": typed["because"]}
            return await episodes.change(
                patient, typed["change"], typed["to"], second=second, **result
            )
    day = picked_day(typed["day"])
    if day is None:
        raise Invalid("that is not a valid date", hint="write it as 2027-03-31")
    if typed["how"] != "birth":
        return await episodes.loss(patient, day, parse_form_choice(Loss, typed["how"]))
    child = await site.node.desk.patient(typed["child"]) if typed["child"] else None
    sex = typed["sex"] or "unknown"
    await episodes.birth(
        patient, day, name=typed["name"], sex=sex, weight=typed["weight"], child=child
    )
    return None


async def _page(page: FormPage) -> web.StreamResponse:
    person = await page.site.person(page.request)
    chart = person.chart
    barred = (each for each in chart.medicines.past if each.ended is EndReason.ALLERGY)
    return page.show(
        "end.html",
        person=person,
        problems=list(dict.fromkeys(each.name for each in chart.problems.items)),
        medicines=list(dict.fromkeys(each.name for each in (*barred, *chart.medicines.items))),
        bears=could_be_pregnant(person.gender, chart.age),
        today=clinic_today(page.node).isoformat(),
        handle_of=page.site.handles.handle,
        signers=staff_of(page.site, PRESCRIBER_ROLES),
        listed=without_supplies(
            page.node.medicines.find(language=page.site.language(page.request)),
            page.node.medicines.tables,
        ),
        answer=None,
        judged=None,
    )
