"""Files of a record on its pages: one is added at ``/p/HANDLE/file``, and sent to the browser."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Final

from aiohttp import web

from p2pmed.aio.threads import in_thread
from p2pmed.app.web.pages.uploads import sent
from p2pmed.errors import ConfigError, Invalid, P2pmedError
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.pictures import Picture
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.today import picked_day
from p2pmed.medical.patient.attachments import xrays

PIECE: Final = 1024 * 1024
PATIENCE_S: Final = 3.0
"""How long a page waits for a file that comes from a neighbour."""
SIDES: Final = {"small": 900, "whole": 8_192}
"""Pixels of an X-ray that is drawn: on its entry's page, and by itself."""
ENDINGS: Final = {
    "application/pdf": ".pdf",
    "application/vnd.oasis.opendocument.text": ".odt",
    "application/vnd.openxmlformats-officedocument.wordprocessingml.document": ".docx",
    "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet": ".xlsx",
    "image/heic": ".heic",
    "image/tiff": ".tiff",
    "text/plain": ".txt",
}
"""Of files to be kept, so that they open. The sender names the type, so no program is listed."""


def add_files(site: Site) -> None:
    """The form; what was added is shown at once, so that a wrong file is seen."""

    async def asked(request: web.Request, fault: P2pmedError | None = None) -> web.StreamResponse:
        return site.show(
            request,
            "file.html",
            400 if fault else 200,
            person=await site.person(request, strip=True),
            last_day=clinic_today(site.node).isoformat(),
            fault=fault,
        )

    async def added(request: web.Request) -> web.StreamResponse:
        handle = request.match_info["handle"]
        patient = site.handles.patient(handle)
        try:
            async with sent(request) as form:
                if "file" not in form.files:
                    raise Invalid("nothing was chosen", hint="choose a file")
                made = picked_day(form.texts.get("made", ""))
                _, receipt = await site.node.attachments.attach(
                    patient,
                    form.files["file"],
                    title=form.texts.get("title", "").strip(),
                    made=None if made is None else day_text(made),
                )
        except P2pmedError as error:
            return await asked(request, error)
        raise web.HTTPSeeOther(f"/p/{handle}/e/{site.handles.handle(receipt.id)}")

    site.add("/p/{handle}/file", asked, changes=added, does="attach.add")


async def xrays_of(node: Node, files: Iterable[Picture]) -> dict[int, xrays.XRay | P2pmedError]:
    """By their numbers: what X-rays say of themselves, or why one cannot be shown."""
    found: dict[int, xrays.XRay | P2pmedError] = {}
    for number, each in enumerate(files):
        if each.shows == "x-ray":
            try:
                beginning = await asyncio.wait_for(_read(node, each, PIECE), PATIENCE_S)
                found[number] = await in_thread(xrays.about, beginning)
            except TimeoutError:
                found[number] = ConfigError(
                    "this file has not arrived yet", hint="look again later"
                )
            except P2pmedError as error:
                found[number] = error
    return found


async def send_file(site: Site, request: web.Request, picture: Picture) -> web.StreamResponse:
    """A picture, a sound or a letter as it was put in; an X-ray, drawn if that is asked for."""
    if picture.shows == "x-ray" and (side := SIDES.get(request.query.get("drawn", ""))):
        raw = await _read(site.node, picture, xrays.BYTES_MAX)
        return web.Response(body=await in_thread(xrays.drawn, raw, side), content_type="image/jpeg")
    headers = {"Content-Type": picture.type}
    if picture.shows in ("", "x-ray"):
        name = "x-ray.dcm" if picture.shows else f"file{ENDINGS.get(picture.type, '')}"
        headers["Content-Type"] = "application/octet-stream"
        headers["Content-Disposition"] = f'attachment; filename="{name}"'
    if picture.link is None:
        return web.Response(body=picture.read(), headers=headers)
    site.node.attachments.refuse_deleted(picture.link)
    async with site.node.attachments.open(picture.link) as reader:  # sent a piece at a time
        first = await reader.read(0, PIECE)
        answer = web.StreamResponse(headers=headers)
        answer.content_length = reader.size
        await answer.prepare(request)
        await answer.write(first)
        for at in range(PIECE, reader.size, PIECE):
            await answer.write(await reader.read(at, PIECE))
    await answer.write_eof()
    return answer


async def _read(node: Node, picture: Picture, at_most: int) -> bytes:
    if picture.link is None:
        return picture.read()
    async with node.attachments.open(picture.link) as reader:
        end = min(reader.size, at_most)
        return b"".join([await reader.read(at, PIECE) for at in range(0, end, PIECE)])
