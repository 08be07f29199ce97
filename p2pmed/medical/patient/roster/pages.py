"""Patients from a spreadsheet: ``/roster``. The file stays in memory, until the node is locked."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from typing import Any, Final

from aiohttp import web

from p2pmed.aio.threads import in_thread
from p2pmed.aio.workbooks import table_text
from p2pmed.errors import Invalid, P2pmedError
from p2pmed.functions.answers import plain
from p2pmed.functions.calendars import EPOCH, lived_date
from p2pmed.functions.roles import ADMINISTRATOR, ANYBODY
from p2pmed.functions.saved_tables import TABLE_BYTES_MAX
from p2pmed.functions.sheet_files import TYPES, file_of
from p2pmed.medical.clinic_time import today
from p2pmed.medical.patient.chart import days_of
from p2pmed.medical.patient.roster import words
from p2pmed.medical.patient.roster.answers import RosterRead
from p2pmed.medical.patient.roster.lines import FIELDS
from p2pmed.sentences import say, say_check
from p2pmed.web.pages.site import Site
from p2pmed.web.pages.uploads import parts

WAIT_S: Final = 3.0
"""Before the progress bar is shown."""
SHOWN_MAX: Final = 300


@dataclass(slots=True, repr=False)
class _Work:
    """One person's file, and how far it has come."""

    text: str = ""
    how: dict[str, Any] = field(default_factory=dict)
    typed: dict[str, str] = field(default_factory=dict)
    done: int = 0
    total: int = 0
    read: RosterRead | None = None
    fault: P2pmedError | None = None
    task: asyncio.Task[None] | None = None

    def report(self, done: int, total: int, what: str) -> None:
        self.done, self.total = done, total

    async def run(self, site: Site, *, writes: bool) -> None:
        act = site.node.roster.add if writes else site.node.roster.preview
        try:
            self.read = await act(self.text, report=self.report, **self.how)
        except P2pmedError as error:
            self.fault = error


def add_roster(site: Site) -> None:
    """The page, and the file of all patients."""
    works: dict[bytes, _Work] = {}

    def forget(*_: object) -> None:
        for work in works.values():
            if work.task:
                work.task.cancel()
        works.clear()

    async def closed(app: web.Application) -> None:
        forget()

    async def shown(request: web.Request) -> web.StreamResponse:
        work = works.get(site.node.sessions.person, _Work())
        is_busy = bool(work.task and (await asyncio.wait([work.task], timeout=WAIT_S))[1])
        page = site.show(request, "roster.html", work=work, busy=is_busy, **_told(work))
        if is_busy:
            page.headers["Refresh"] = "1"
        return page

    async def pressed(request: web.Request) -> web.StreamResponse:
        sent = [each async for each in parts(request, TABLE_BYTES_MAX)]
        work = works.setdefault(site.node.sessions.person, _Work())
        if work.task is None or work.task.done():
            try:
                writes = await _take(site, work, sent)
                work.task = asyncio.create_task(work.run(site, writes=writes))
            except P2pmedError as error:
                work.fault = error
        raise web.HTTPSeeOther("/roster")

    async def saved(request: web.Request) -> web.StreamResponse:
        if (ending := request.match_info["ending"]) not in TYPES:
            raise web.HTTPNotFound
        table, lacking = await site.node.roster.table()
        note = [
            "total",
            say_check("CAREFUL: not counted, records that do not open here: {0}", lacking),
        ]
        body = await asyncio.to_thread(file_of, [*table, note] if lacking else table, ending)
        headers = {"Content-Disposition": f'attachment; filename="patients.{ending}"'}
        return web.Response(body=body, content_type=TYPES[ending], headers=headers)

    site.node.sessions.at_lock.append(forget)
    site.node.erasure.at_erasure.append(forget)
    site.app.on_cleanup.append(closed)
    site.add("/roster", shown, changes=pressed, of="roster", does="roster.add", readers=ANYBODY)
    site.add("/roster/patients.{ending}", saved, of="roster", readers=ADMINISTRATOR)


async def _take(site: Site, work: _Work, sent: list[Any]) -> bool:
    """Note a form; whether it registers, which it does only as the preview has shown it."""
    texts = [(name, raw.decode(errors="replace")) for name, file, raw in sent if not file]
    typed, before, work.fault, work.done = dict(texts), dict(work.how), None, 0
    if files := [(raw, file) for _, file, raw in sent if file]:
        text = await in_thread(table_text, *files[0])
        work.text, work.how, work.typed, work.read = text, {}, {}, None
        return False
    if work.read is None:
        raise Invalid("choose a file")
    work.typed, day = typed, None
    if text := typed.get("ages_on", "").strip():
        days = days_of(lived_date(text, site.node.desk.days.calendar, today(site.node), "day"))
        day = (days[0] + (days[1] - days[0]) // 2 - EPOCH).days if days else None
    heads = {name: typed.get(name, "") for name in FIELDS}
    is_shown = {name: head for name, head in heads.items() if head} == work.read.columns
    work.how = {
        "columns": before.get("columns", ()) if is_shown else tuple(map("=".join, heads.items())),
        "ages_on": day,
        "sexes": typed.get("sexes", ""),
        "different": tuple(value for name, value in texts if name == "different"),
    }
    is_shown &= (day, work.how["sexes"]) == (before.get("ages_on"), before.get("sexes", ""))
    return is_shown and typed.get("act") == "add"


def _told(work: _Work) -> dict[str, Any]:
    if work.read is None:
        return {"fields": FIELDS}
    ticked = work.how.get("different", ())
    lines = [
        each
        for at, each in enumerate(work.read.lines)
        if at < 2 * words.SAMPLE or each.why or each.line in ticked
    ]
    lines.sort(key=lambda each: each.state not in ("alike", "refused"))
    notes = words.summary(plain(work.read))
    if len(lines) > SHOWN_MAX:
        notes.append(say("only the first {0} lines are shown", SHOWN_MAX))
    return {"fields": FIELDS, "lines": lines[:SHOWN_MAX], "notes": notes, "ticked": ticked}
