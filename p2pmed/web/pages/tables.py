"""One page for every act that declares a ``Sheet``: its template, and a preview of a file.

Nothing is written here: the preview's button sends the table to the act's own form.
"""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from aiohttp import web

from p2pmed.aio.threads import by_size, in_thread
from p2pmed.aio.workbooks import table_text
from p2pmed.errors import Invalid, P2pmedError
from p2pmed.extras import Extra
from p2pmed.functions.arguments import Arguments
from p2pmed.functions.function import Act, Parameter
from p2pmed.functions.saved_tables import TABLE_BYTES_MAX, json_or_sheet
from p2pmed.functions.sheet_tables import Sheet, template_csv, template_xlsx
from p2pmed.functions.table_files import left_out_lines
from p2pmed.sentences import say, say_check
from p2pmed.values import asdict
from p2pmed.web.pages.field_words import called
from p2pmed.web.pages.site import Site
from p2pmed.web.pages.uploads import parts

SHOWN_MAX: Final = 500
TEMPLATES: Final = {
    "csv": (template_csv, "text/csv"),
    "xlsx": (template_xlsx, "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"),
}


def add_tables(site: Site) -> None:
    """The list of tables at ``/tables``, and a page and templates for each."""

    async def listed(request: web.Request) -> web.StreamResponse:
        return site.show(
            request, "tables.html", acts=[each[0] for each in tables_of(site).values()]
        )

    async def page(request: web.Request) -> web.StreamResponse:
        return _shown(site, request)

    async def template(request: web.Request) -> web.StreamResponse:
        act, _, sheet = _table(site, request)
        ending = request.match_info["ending"]
        if ending not in TEMPLATES:
            raise web.HTTPNotFound
        write, kind = TEMPLATES[ending]
        saved_as = f'attachment; filename="{act.function}-{act.name}.{ending}"'
        headers = {"Content-Disposition": saved_as}
        return web.Response(body=write(sheet), content_type=kind, headers=headers)

    site.add("/tables", listed)
    site.add("/tables/{operation}", page, changes=partial(_preview, site), does="")
    site.add("/tables/{operation}/template.{ending}", template)


def tables_of(site: Site) -> dict[str, tuple[Act, Parameter, Sheet]]:
    """The acts that take a table, by their names."""
    return {
        act.operation: (act, each, each.says.sheet)
        for function in site.node.offered()
        for act in function.acts()
        for each in act.parameters
        if isinstance(each.says.sheet, Sheet)
    }


def _table(site: Site, request: web.Request) -> tuple[Act, Parameter, Sheet]:
    found = tables_of(site).get(request.match_info["operation"])
    if found is None:
        raise web.HTTPNotFound
    return found


async def _preview(site: Site, request: web.Request) -> web.StreamResponse:
    _, parameter, sheet = _table(site, request)
    read: dict[str, Any] = {}
    try:
        if not request.content_type.startswith("multipart/"):
            raise Invalid("choose a file")
        files = [(name, raw) async for _, name, raw in parts(request, TABLE_BYTES_MAX) if name]
        if not files:
            raise Invalid("choose a file")
        name, raw = files[0]
        desk, text = site.node.desk, await in_thread(table_text, raw, name)
        is_json = parameter.says.form == "json"
        given = await by_size(len(text), json_or_sheet, text, name) if is_json else text
        if given in (text, {"csv": text}):
            read = await by_size(len(text), _lines, sheet, text)
        value = await parameter.take(desk, Arguments({parameter.name: given}), {})
        if (check := sheet.check) is not None:
            await desk.reading(text, lambda there: check(there, value))
    except P2pmedError as error:
        return _shown(site, request, **read, fault=error.with_hint)
    return _shown(site, request, **read, text=text)


def _lines(sheet: Sheet, text: str) -> dict[str, Any]:
    """The cells as they were read, in the columns that are used, and what there is to say."""
    found, examples = sheet.find(text), sheet.examples()
    rows = [(where.rpartition(" ")[2], row) for where, row in found.rows]
    told = left_out_lines({"left_out": asdict(found.left_out)})
    if unchanged := [number for number, row in rows if row in examples]:
        told.append(
            say_check("CAREFUL: still the template's example: line {0}", ", ".join(unchanged))
        )
    if len(rows) > SHOWN_MAX:
        told.append(say("only the first {0} lines are shown", SHOWN_MAX))
    head = [name for name in sheet.head if any(row[name] for _, row in rows)]
    return {"told": told, "head": head, "rows": rows[:SHOWN_MAX]}


def _shown(site: Site, request: web.Request, **read: Any) -> web.StreamResponse:
    act, parameter, sheet = _table(site, request)
    return site.show(
        request,
        "table.html",
        400 if "fault" in read else 200,
        **{"fault": "", "text": "", "told": (), "head": (), "rows": (), **read},
        act=act,
        parameter=parameter,
        sheet=sheet,
        called=partial(called, act),
        endings=["xlsx", "csv"] if Extra.SHEETS.is_installed else ["csv"],
    )
