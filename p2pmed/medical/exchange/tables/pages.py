"""One page for every kind of table: ``/tables/OPERATION``.

A file stays in memory until it is loaded, or the node is locked. It is loaded only with the choices
that its preview has shown.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final, cast

from aiohttp import web

from p2pmed.aio.threads import in_thread
from p2pmed.aio.workbooks import table_file
from p2pmed.app.web.pages.field_labels import called
from p2pmed.app.web.pages.outcomes import outcome
from p2pmed.app.web.pages.uploads import parts
from p2pmed.errors import Invalid, P2pmedError
from p2pmed.extras import OptionalExtra
from p2pmed.functions.function import DeclaredOperation, Parameter
from p2pmed.functions.importing.fields import SKIP_COLUMN
from p2pmed.functions.importing.vocabulary import Vocabulary
from p2pmed.functions.saved_tables import ENCODINGS, TABLE_BYTES_MAX
from p2pmed.functions.sheet_files import TYPES
from p2pmed.medical.exchange.tables.answers import TableLoad, TablePreview
from p2pmed.medical.exchange.tables.service import KINDS, How, Tables
from p2pmed.medical.pages.downloads import download
from p2pmed.medical.pages.record_translation import ClinicLanguage
from p2pmed.medical.pages.site_types import Site
from p2pmed.sentences import say_code

WAIT_S: Final = 3.0
"""Before the progress bar is shown."""
LEAVE_OUT: Final = "#"
PUBLISHED_BY: Final = {
    "medicines": "medicines.publish",
    "vaccines": "vaccines.schedule",
    "cold": "cold.limits",
}
AS_CHOICES: Final = (
    "patient",
    "choose",
    "columns",
    "column",
    "dates",
    "unit",
    "sexes",
    "different",
)
"""Arguments that get no field, since the address or the choices say the same."""


@dataclass(slots=True, repr=False)
class _Work:
    """One person's file, and how far it has come."""

    raw: bytes = b""
    """Kept, so that the person can name another encoding."""
    text: str = ""
    encoding: str = ""
    chosen: dict[str, str] = field(default_factory=dict)
    given: dict[str, str] = field(default_factory=dict)
    turn: int = 0
    """Counts previews, so that a form from an older one confirms nothing."""
    progress: tuple[int, int] = (0, 0)
    preview: TablePreview | None = None
    done: TableLoad | None = None
    undoing: tuple[str, tuple[str, ...]] | None = None
    """A load whose undo waits for a yes, and what that would do."""
    fault: str = ""
    task: asyncio.Task[None] | None = None

    def report(self, done: int, total: int, what: str) -> None:
        self.progress = done, total

    async def run(
        self, tables: Tables, kind: str, patient: bytes, typed: Mapping[str, str], raw: bytes | None
    ) -> None:
        self.fault, self.done, self.progress = "", None, (0, 0)
        self.undoing = None
        try:
            if typed.get("undo"):
                await self._undo(tables, typed["undo"], is_agreed="agreed" in typed)
            else:
                await self._read(raw, typed.get("encoding", self.encoding))
            if not (self.text or "undo" in typed):
                raise Invalid("choose a file")
            is_confirmed = "undo" not in typed and self._take(typed)
            choose, given = (tuple(map("=".join, e.items())) for e in (self.chosen, self.given))
            how = How(choose=choose, given=given, patient=patient, report=self.report, on_page=True)
            how["encoding"] = self.encoding
            self.turn += 1
            if is_confirmed:
                self.done = await tables.load(kind, self.text, **how)
                self.raw, self.text, self.preview, self.given = b"", "", None, {}
            elif self.text:
                self.preview = await tables.preview(kind, self.text, **how)
                requested = {each.key for each in self.preview.choices}
                if (
                    self.preview.fault and not requested >= self.chosen.keys()
                ):  # answers to nothing now
                    self.chosen = {key: e for key, e in self.chosen.items() if key in requested}
                    how["choose"] = tuple(map("=".join, self.chosen.items()))
                    self.preview = await tables.preview(kind, self.text, **how)
        except P2pmedError as error:
            self.fault = error.with_hint

    async def _undo(self, tables: Tables, load: str, *, is_agreed: bool) -> None:
        if not is_agreed and (warnings := tables.undo_warnings(load)):
            self.undoing = load, warnings
        else:
            self.done = await tables.undo(load)

    async def _read(self, raw: bytes | None, encoding: str) -> None:
        """Decode a new file, or the last one in another encoding. Earlier answers end with it."""
        if raw is None and (encoding == self.encoding or not self.raw):
            return
        raw, encoding = (self.raw, encoding) if raw is None else (raw, "")
        self.raw, self.text, self.encoding, self.chosen, self.preview = raw, "", encoding, {}, None
        file = await in_thread(table_file, raw, say_code("file"), encoding)
        self.text, self.encoding = file.text, file.encoding

    def _take(self, typed: Mapping[str, str]) -> bool:
        """Note a form; whether it confirms the preview as it was shown."""
        before = self.given
        self.given = {k[5:]: e for k, e in typed.items() if k.startswith("with-") and e}
        if self.preview is None or typed.get("turn") != str(self.turn):
            return False
        answers = ((e, typed.get(f"choice-{at}")) for at, e in enumerate(self.preview.choices))
        changed = {each.key: answer for each, answer in answers if answer and answer != each.answer}
        if typed.get("all-field") in self.preview.absent and typed.get("all-value"):
            changed[f"{typed['all-field']}/all"] = typed["all-value"]
        changed |= _correction(typed)
        self.chosen |= changed
        is_same = self.preview.ready and not changed and self.given == before
        return is_same and typed.get("act") == "load"


def _correction(typed: Mapping[str, str]) -> dict[str, str]:
    """The choice that *Correct a line* makes; without a column, the line is left out."""
    line, column, text = (typed.get(f"correct-{each}", "") for each in ("line", "column", "text"))
    if column == LEAVE_OUT:
        return {f"#{line}": SKIP_COLUMN} if line else {}
    return {f"{column}#{line}": text} if line and column and text else {}


def add_tables(site: Site) -> None:
    """The list of tables at ``/tables``, and a page and templates for each."""
    works: dict[tuple[bytes, str], _Work] = {}

    def forget() -> None:
        for work in works.values():
            if work.task:
                work.task.cancel()
        works.clear()

    async def closed(app: web.Application) -> None:
        forget()

    async def listed(request: web.Request) -> web.StreamResponse:
        operations = [each[0] for each in site.node.tables.kinds().values()]
        missing = _unpublished(site)
        operations.sort(key=lambda action: action.operation not in missing)
        return site.show(request, "tables.html", acts=operations, missing=missing)

    async def page(request: web.Request) -> web.StreamResponse:
        return await _shown(
            site, request, works.get((site.node.sessions.person, request.path), _Work())
        )

    async def pressed(request: web.Request) -> web.StreamResponse:
        action, _, patient = _table(site, request)
        if not request.content_type.startswith("multipart/"):
            raise Invalid("choose a file")
        sent = [each async for each in parts(request, TABLE_BYTES_MAX)]
        typed = {name: raw.decode(errors="replace").strip() for name, file, raw in sent if not file}
        raw = next((raw for _, file, raw in sent if file), None)
        work = works.setdefault((site.node.sessions.person, request.path), _Work())
        if work.task is None or work.task.done():
            work.task = asyncio.create_task(
                work.run(site.node.tables, action.operation, patient, typed, raw)
            )
        raise web.HTTPSeeOther(request.path)

    async def template(request: web.Request) -> web.StreamResponse:
        (action, table, _), ending = _table(site, request), request.match_info["ending"]
        if ending not in TYPES or table.says.sheet is None:
            raise web.HTTPNotFound
        language, words = site.file_language(request), cast("ClinicLanguage", site.words(request))
        lines = table.says.sheet.filled_at(site.node.desk).template_lines(language, words.row_label)
        return await download(
            lines, language, f"{action.function}-{action.name}", ending, is_template=True
        )

    site.node.sessions._at_lock.append(forget)
    site.node.erasure.at_erasure.append(forget)
    site.app.on_cleanup.append(closed)
    site.add("/tables", listed, readers="tables.list")
    site.add("/tables/{operation}", page, changes=pressed, does="", readers="tables.preview")
    site.add("/tables/{operation}/template.{ending}", template, readers="tables.preview")
    site.add(
        "/p/{handle}/meter",
        page,
        changes=pressed,
        of="monitoring",
        does="",
        readers="monitoring.upload",
    )


def _unpublished(site: Site) -> list[str]:
    """The operations that load the tables which a county's villages still lack."""
    if not site.node.desk.scope.is_county:
        return []
    parts = (each.part for each in site.node.medicines.starter().parts if not each.published)
    missing = [PUBLISHED_BY[part] for part in parts if part in PUBLISHED_BY]
    return missing if site.node.products.find().products else [*missing, "product.publish"]


def _table(site: Site, request: web.Request) -> tuple[DeclaredOperation, Parameter, bytes]:
    """The operation, its file, and the patient."""
    operation = request.match_info.get("operation", "monitoring.upload")
    found = site.node.tables.kinds(operation).get(operation)
    if found is None:
        raise web.HTTPNotFound
    handle = request.match_info.get("handle")
    return found[0], found[1], site.handles.patient(handle) if handle else b""


async def _shown(site: Site, request: web.Request, work: _Work) -> web.StreamResponse:
    action, table, patient = _table(site, request)
    is_busy = bool(work.task and (await asyncio.wait([work.task], timeout=WAIT_S))[1])
    kind, done = KINDS.get(action.operation), None if is_busy else work.done
    listed = table.says.sheet.loaded_by if table.says.sheet else kind
    result: dict[str, Any] = {"lines": done.told if done else (), "warnings": ()}
    page = await site.show_long(
        request,
        "table.html",
        act=action,
        work=work,
        busy=is_busy,
        told=await outcome(site, action, done.answer) if done and done.answer else result,
        person=await site.person(request, strip=True) if patient else None,
        fields=[
            e for e in action.parameters if not (e.says.form or (kind and e.name in AS_CHOICES))
        ],
        loads=[
            each for each in site.node.tables.loads(patient=patient).loads if each.kind == listed
        ],
        sheet=table.says.sheet,
        own=table.says.sheet.words(site.language(request)) if table.says.sheet else Vocabulary(),
        encodings=dict.fromkeys(filter(None, (*ENCODINGS, work.encoding))),
        called=partial(called, action),
        endings=["xlsx", "csv"] if OptionalExtra.SHEETS.is_installed else ["csv"],
    )
    if is_busy:
        page.headers["Refresh"] = "1"
    else:
        work.undoing = None  # it is asked once
    return page
