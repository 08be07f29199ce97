"""A facility's report and register, and the county's totals: ``/reports`` and ``/totals``."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final, cast

from aiohttp import web

from p2pmed.app.web.pages.rights import place_named
from p2pmed.errors import INPUT_ERRORS, NotFound, P2pmedError
from p2pmed.functions.answers import plain
from p2pmed.medical.catalogue import Certainty
from p2pmed.medical.catalogue.choices import SUBSTANCES
from p2pmed.medical.countries import country_of
from p2pmed.medical.oversight.reports import formatters, sheets, tally
from p2pmed.medical.oversight.reports.answers import Register, Report, Totals
from p2pmed.medical.oversight.reports.chosen_codes import recent_choices, undo_choice
from p2pmed.medical.oversight.reports.period_reader import who_of
from p2pmed.medical.oversight.reports.tally import MEASURES
from p2pmed.medical.pages.counts_as import box
from p2pmed.medical.pages.downloads import download
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.record_translation import ClinicLanguage
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import (
    ButtonResult,
    OperationButton,
    StoreroomForm,
    add_storeroom_page,
    button_result,
)
from p2pmed.medical.pages.today import parse_form_choice
from p2pmed.sentences import say

PATIENCE_S: Final = 5.0
CHART_PERIODS: Final = 12
LINES_AT_ONCE: Final = 100


def add_reports(site: Site) -> None:
    """The pages, and their spreadsheets. An address names a row by its number, not its illness."""

    async def report(request: web.Request) -> dict[str, Any]:
        if not site.node.reports.treats:
            raise web.HTTPSeeOther("/totals")
        found = await _opened(site, request.query.get("period", ""))
        notes = formatters.cautions(plain(found) | {"changed": ()})  # the page has a table of them
        shown = {"report": found, "notes": notes, "has_county": site.node.reports.has_county}
        shown["stock_cells"] = _stock_cells(found)
        return {**shown, "seen": tally.mark(found), **_choices(site)}

    async def register(request: web.Request) -> web.StreamResponse:
        reports, query = site.node.reports, request.query
        span, definition = reports.period(query.get("period", ""))
        rows = list(tally.report_rows(definition, {}))
        row = rows[_number(query["row"], len(rows))] if "row" in query else None
        part = query.get("part", "")
        cell = f"{row.row}:{part}".rstrip(":") if row else ""
        found = await reports.register(span.name, cell=cell, patience_s=PATIENCE_S)
        if "as" in query:
            return await _file(site, request, found, "register")
        count = None if "all" in query else LINES_AT_ONCE
        lines = [(each, site.handles.handle(each.patient)) for each in found.lines[:count]]
        notes = formatters.uncounted_lines(plain(found.not_counted))
        shown = {"register": found, "lines": lines, "row": row, "notes": notes}
        shown["part"] = formatters.part_words(part)
        shown["blanks"] = country_of(site.node.desk).papers.register_blanks
        return site.show(request, "report-register.html", 200, query=request.query_string, **shown)

    async def saved(request: web.Request) -> web.StreamResponse:
        found = await site.node.reports.show(request.query.get("period", ""))
        return await _file(site, request, found, "report")

    async def totals(request: web.Request) -> web.StreamResponse:
        found = site.node.reports.totals(request.query.get("period", ""))
        if "as" in request.query:
            return await _file(site, request, found, "totals")
        number = _number(request.query.get("row", "0"), len(found.rows)) if found.rows else 0
        chart = _chart(_course(site, found, found.rows[number].row)) if found.rows else []
        names = {each.place: place_named(site.node, each.place) for each in found.places}
        shown = {"totals": found, "names": names, "chart": chart}
        shown["notes"] = _missing(site, found, names)
        return site.show(
            request, "report-totals.html", 200, number=number, **shown, **_choices(site)
        )

    add_storeroom_page(
        site,
        "/reports",
        "report.html",
        [OperationButton("reports.sign", _sign, success=say("The report is signed."))],
        report,
        "period",
        readers="reports.show",
    )
    site.add("/reports/register", register, of="reports", readers="reports.register")
    site.add("/reports/file", saved, of="reports", readers="reports.show")
    site.add("/totals", totals, of="reports", readers="reports.totals")


async def _opened(site: Site, period: str) -> Report:
    """By default last month's report; if that is empty, as in a new clinic, this month's."""
    reports = site.node.reports
    found = await reports.show(period, patience_s=PATIENCE_S)
    if period or found.signed or found.stock or any(each.total for each in found.rows):
        return found
    return await reports.show(reports.periods(weekly=False)[0].name, patience_s=PATIENCE_S)


def _missing(site: Site, totals: Totals, names: dict[str, str]) -> list[str]:
    """What the totals lack, with the villages from whose kits nothing has come yet."""
    places = [plain(each) | {"place": names[each.place]} for each in totals.places]
    silent = [
        say("{0}: {1}", row.name, row.problems[0].says)
        for row in site.node.findings.places()
        if row.state == "prepared" and row.place not in names
    ]
    return [*formatters.absent({"places": places}), *silent]


def _stock_cells(report: Report) -> dict[str, tuple[str, str]]:
    """By cell, its item and the heading of its measure."""
    measures = list(zip(MEASURES, formatters.MEASURES_HEAD, strict=True))
    return {f"{e.row}:{name}": (e.name, head) for e in report.stock for name, head in measures}


def _choices(site: Site) -> dict[str, Any]:
    """What a report's page and that of the totals share."""
    months, weeks = (site.node.reports.periods(weekly=each) for each in (False, True))
    shown = {"periods": [*months, *weeks[:3]], "oversees": site.node.reports.oversees}
    return shown | {"part_words": formatters.part_words}


async def _sign(site: Site, typed: StoreroomForm) -> ButtonResult:
    return button_result(await site.node.reports.sign(typed["period"], seen=typed["seen"]))


def _number(text: str, count: int) -> int:
    if text not in map(str, range(count)):
        raise web.HTTPNotFound
    return int(text)


async def _file(
    site: Site, request: web.Request, answer: Report | Register | Totals, name: str
) -> web.Response:
    """In codes, whatever the request's language, unless its address asks for that language."""
    ending, language = request.query.get("as", ""), site.file_language(request)
    words = cast("ClinicLanguage", site.words(request))
    table = sheets.translated(answer, words) if language else sheets.table_of(answer)
    return await download(table, language, name, ending, period=answer.period)


def _course(site: Site, last: Totals, row: str) -> list[tuple[str, int | None, int]]:
    """Period by period, the oldest first: a row's total, and how many places are in it."""
    reports, found = site.node.reports, []
    period, _ = reports.period(last.period)
    for _ in range(CHART_PERIODS):
        with suppress(*INPUT_ERRORS):  # before the county counted by this calendar
            totals = reports.totals(period.name)
            total = next((each.total for each in totals.rows if each.row == row), None)
            found.append((period.name, total, sum(e.state == "signed" for e in totals.places)))
        period = period.before
    return found[::-1]


def _chart(course: Sequence[tuple[str, int | None, int]]) -> list[dict[str, Any]]:
    """A bar for each period; none where nobody has reported."""
    most = max((total or 0 for _, total, _ in course), default=0) or 1
    return [
        {"period": name, "total": total, "places": places, "x": 22 + 25 * number}
        | {"y": 100 - round(84 * (total or 0) / most)}
        for number, (name, total, places) in enumerate(course)
    ]


# --- the list `/to-be-coded`. It shows words without names; the record is one tap away --------


def add_coding(site: Site) -> None:
    """The list, and its forms."""

    async def shown(request: web.Request, result: ButtonResult | None = None) -> web.StreamResponse:
        skip, language = request.query.get("skip", "")[:9], site.language(request)
        first = int(skip) if skip.isdecimal() else 0
        found = await site.node.reports.uncoded(skip=first, language=language)
        return site.show(
            request,
            "to-be-coded.html",
            400 if result and result.fault else 200,
            told=result or ButtonResult(),
            found=found,
            lines=[
                (
                    e,
                    await box(site, language, {}, e.kind, e.words, who_of(site.node, e.patients))
                    if e.kind not in SUBSTANCES
                    else {"kind": e.kind, "options": e.options, "picks": ()},
                )
                for e in found.lines
            ],
            next=first + len(found.lines),
            uncounted=(await site.node.reports.uncounted(patience_s=1)).cases,
        )

    async def coded(request: web.Request) -> web.StreamResponse:
        form = await request.post()
        text, kind, sure, who = (
            str(form.get(e, "")) for e in ("text", "kind", "certainty", "patient")
        )
        try:
            rows = tuple(filter(str.strip, map(str, form.getall("rows", ()))))
            patient = site.handles.patient(who) if who else None
            done = await site.node.reports.code(
                text,
                rows,
                kind=kind,
                certainty=parse_form_choice(Certainty, sure) if sure else None,
                patient=patient,
                keep="keep" in form,
            )
            await _code_follow_ups(
                site, text, rows, patient, is_diagnosis=(kind, sure) == ("diagnosis", "")
            )
        except P2pmedError as error:
            return await shown(request, ButtonResult(fault=error))
        return await shown(request, button_result(done, formatters.coded))

    site.add("/to-be-coded", shown, changes=coded, does="reports.code", readers="reports.uncoded")
    add_form(site, "/to-be-coded/done", _choices_made, _choose_again, does="reports.code")


async def _code_follow_ups(
    site: Site, text: str, rows: tuple[str, ...], patient: bytes | None, *, is_diagnosis: bool
) -> None:
    """A follow-up has its diagnosis's words as its reason, and needs no second choice."""
    if is_diagnosis:
        with suppress(NotFound):
            await site.node.reports.code(text, rows, kind="reason", patient=patient)


async def _choices_made(page: FormPage) -> web.StreamResponse:
    catalogue, language = await page.node.codes.current(), page.site.language(page.request)

    def named(code: str) -> str:
        row = catalogue.rows.get(code) or catalogue.by_code(code)
        return row.name(language) if row and row.en else code.rpartition(".")[2]

    handle = page.site.handles.handle
    choices = [
        (
            e.words,
            "; ".join(map(named, e.codes)),
            len(e.entries),
            "entry",
            handle(e.entries[0].record),
        )
        for e in await recent_choices(page.node)
    ]
    names = await page.node.codes.own_names()
    listed = {each[0] for each in choices}
    choices += [(e, named(row), 0, "name", e) for e, row in names.items() if e not in listed]
    return page.show("coded.html", choices=choices)


async def _choose_again(page: FormPage) -> None:
    node, text = page.node, page.typed["name"]
    if not text:
        record = page.site.handles.patient(page.typed["entry"])
        for made in await recent_choices(node):
            if any(each.record == record for each in made.entries):
                await undo_choice(node, made)
                text = made.words
    if row := (await node.codes.own_names()).get(text):
        unnamed, key, is_restricted = await node.codes.name_for(text, row, forget=True)
        # Beside the amended records, a sealed name would tell whose illness was restricted.
        await (
            node.codes.hold_name(unnamed, key)
            if is_restricted
            else node.codes.define([unnamed], key)
        )
    raise web.HTTPSeeOther("/to-be-coded")
