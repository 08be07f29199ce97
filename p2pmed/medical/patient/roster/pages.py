"""The file of all patients; ``/roster`` leads to the importer's page."""

from __future__ import annotations

from aiohttp import web

from p2pmed.app.web.pages.languages import Language
from p2pmed.functions.importing.column_mapping import TOTAL
from p2pmed.functions.importing.fields import fits
from p2pmed.functions.sheet_files import TYPES, Cells
from p2pmed.medical.pages.downloads import download
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.patient.roster.lines import REGISTER
from p2pmed.sentences import say_check


def add_roster(site: Site) -> None:
    """Both addresses."""

    async def saved(request: web.Request) -> web.StreamResponse:
        if (ending := request.match_info["ending"]) not in TYPES:
            raise web.HTTPNotFound
        table, missing = await site.node.roster.table()
        note = [
            "total",
            say_check(
                "CAREFUL: records that cannot be opened here, and are not counted: {0}", missing
            ),
        ]
        if site.file_language(request):
            language = site.words(request)
            total = said if fits(TOTAL, said := language.gettext("Total")) else "total"
            table, note = _translated(table, language), [total, language.amount(note[1])]
        lines = [*table, note] if missing else table
        return await download(lines, site.file_language(request), "patients", ending)

    site.lead("/roster", "/tables/roster.add")
    site.add("/roster/patients.{ending}", saved, of="roster", readers="roster.save")


def _translated(table: Cells, language: Language) -> Cells:
    """With a language's words for columns and sexes, wherever the importer reads them back."""
    head = [str(each) for each in table[0]]
    names = {each: language.gettext(REGISTER.labels[each]) for each in head}
    sex, at = REGISTER.fields["sex"], head.index("sex")
    sexes = {e: said for e in sex.words if sex.meaning(said := language.gettext(e)) == e}
    return [
        [said if (REGISTER.named(said) or (0, ""))[1] == e else e for e, said in names.items()],
        *([*e[:at], sexes.get(str(e[at]), e[at]), *e[at + 1 :]] for e in table[1:]),
    ]
