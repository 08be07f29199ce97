"""``/gaps``: the question about each gap, with its three answers."""

from __future__ import annotations

from aiohttp import web

from p2pmed.errors import Conflict
from p2pmed.functions.answers import plain
from p2pmed.medical.pages.find import TYPED_CHARS_MAX, rows_found
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.people import Row, people_rows
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.patient.gaps.formatters import ANSWERS, LOST_FILES, SYNC_FIRST, question_of
from p2pmed.medical.patient.gaps.service import PATIENTS_MAX
from p2pmed.sentences import say


def add_gaps(site: Site) -> None:
    """``/gaps``."""
    add_form(site, "/gaps", _page, _pressed, of="gaps", does="gaps.answer")


def _listed(page: FormPage) -> list[bytes]:
    """The patients whom the form has gathered so far."""
    typed = page.typed
    handles = dict.fromkeys([*typed["named"].split(), *typed["add"].split()][: PATIENTS_MAX + 1])
    return [page.site.handles.patient(each) for each in handles if each != typed["drop"]]


async def _refuse_outdated(page: FormPage) -> None:
    """A form that was opened earlier must not replace an answer that it never showed."""
    for each in (await page.node.gaps.show()).gaps:
        is_unseen = each.later in ANSWERS and str(int(each.answered or 0)) != page.typed["seen"]
        is_added = page.typed["later"] == each.later == "patients"
        if each.gap == page.typed["gap"] and is_unseen and not is_added:
            raise Conflict(say("A colleague has answered meanwhile. Read that answer first."))


async def _pressed(page: FormPage) -> None:
    gaps, gap = page.node.gaps, page.typed["gap"]
    if page.typed["later"]:
        await _refuse_outdated(page)
    match page.typed["later"]:
        case "withdraw":
            await gaps.withdraw(gap=gap)
        case "patients":
            await gaps.answer("patients", patients=tuple(_listed(page)), gap=gap)
        case "nothing":
            await gaps.answer("nothing", gap=gap)
        case "unknown":
            await gaps.answer("unknown", gap=gap)
        case _:
            if "find" in page.typed:
                page.results["found"] = await rows_found(
                    page.site, page.typed["who"][:TYPED_CHARS_MAX]
                )
            return
    raise web.HTTPSeeOther("/gaps")


async def _rows(site: Site, patients: list[bytes]) -> list[Row]:
    return await people_rows(
        site, [(each, await site.node.people.details(each)) for each in patients]
    )


async def _page(page: FormPage) -> web.StreamResponse:
    shown = []
    for each in reversed((await page.node.gaps.show()).gaps):
        named = [*each.patients] or (_listed(page) if each.gap == page.typed["gap"] else [])
        shown.append((each, question_of(plain(each)), await _rows(page.site, named)))
    lost = {file.record: file for each, *_ in shown for file in each.lost_files}
    return page.show(
        "gaps.html",
        lost=[*lost.values()],
        lost_title=LOST_FILES,
        gaps=shown,
        sync_first=SYNC_FIRST,
        answers=ANSWERS,
        found=None,
    )
