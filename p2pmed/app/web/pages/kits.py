"""``/kits``: a county's clerk makes the villages' kits, prints their slips, and revokes lost ones.

Codes are shown only in the answer to the passphrase, and are kept nowhere.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from io import BytesIO
from pathlib import Path
from typing import Any
from urllib.parse import quote
from zipfile import ZipFile

from aiohttp import web
from markupsafe import Markup

from p2pmed.aio.threads import in_thread
from p2pmed.app.admin.losses import read_since
from p2pmed.app.backup.daily_backup import choose_drive, drives_for
from p2pmed.app.provisioning.kits import answers
from p2pmed.app.provisioning.kits.answers import KitState, Slip
from p2pmed.app.web.pages.site import HERE, Site, templates_in
from p2pmed.errors import Invalid, P2pmedError
from p2pmed.functions.calendars import Calendar
from p2pmed.node.hosting.bundled import countries
from p2pmed.node.joining.issuing_keys import no_key
from p2pmed.node.node import Node
from p2pmed.sentences import say, say_check
from p2pmed.system.drives import label


def printed(slips: Iterable[Slip], language: str) -> list[Markup]:
    """Each slip in its kit's language, or else in ``language``."""

    def one(slip: Slip) -> Markup:
        templates = templates_in(
            slip.language or language, Calendar.GREGORIAN, (HERE / "templates",)
        )
        return Markup(templates.get_template("kit_slip.html").render(slip=slip))  # noqa: S704

    return list(map(one, slips))


def slips_file(slips: Iterable[Slip]) -> str:
    """The slips as a page that a browser prints without a node."""
    style = (HERE / "static" / "style.css").read_text("utf-8")
    head = f'<!DOCTYPE html><meta charset="utf-8"><title>p2pmed</title><style>{style}</style>'
    return f"{head}<main>{''.join(printed(slips, 'en'))}</main>"


class _Page:
    def __init__(self, site: Site[Node]) -> None:
        self._site = site
        self._node = site.node

    async def show(self, request: web.Request, **words: Any) -> web.StreamResponse:
        node = self._node
        kits = (await node.kits.overview()).kits
        usual = {"fault": None if node.laptops.has_key else no_key(), "done": (), "asked": None}
        return await self._site.show_long(
            request,
            "kits.html",
            kits=kits,
            unused=[each for each in kits if each.state is KitState.READY],
            planned=[each for each in kits if each.state is KitState.PLANNED],
            refused=[each for each in kits if answers.REFUSED in each.notes],
            drives=await in_thread(_writable, node.sessions.folder),
            countries=countries(self._site.language(request)),
            answers=answers,
            **(usual | {"slips": ()} | words),
        )

    async def change(self, request: web.Request) -> web.StreamResponse:
        form = {name: str(value) for name, value in (await request.post()).items()}
        try:
            if form.get("act") == "download":
                return _download(await self._node.kits.files(only=form.get("only", "")))
            words = await self._done(request, form)
        except P2pmedError as error:
            words = {"fault": error.with_traceback(None)}  # its frames hold the passphrase
        return await self.show(request, **words)

    async def _done(self, request: web.Request, form: Mapping[str, str]) -> dict[str, Any]:
        """What the page says after a button."""
        node, name = self._node, form.get("name", "")
        match form.get("act"):
            case "make":
                made = await node.kits.slips(form.get("passphrase", ""))
                new = [each for each in made.slips if each.is_new]
                done = [say("new kits: {0}", len(new))]
                done += answers.besides(made.qualified, made.without_code)
                done += _too_new(new)
                slips = printed(new or made.slips, self._site.language(request))
                return {"done": done, "slips": slips}
            case "replace":
                made = await node.kits.replacement(name, form.get("passphrase", ""))
                done = [answers.REPLACED, *answers.besides(made.qualified, ())]
                done += _too_new(made.slips)
                return {"done": done, "slips": printed(made.slips, self._site.language(request))}
            case "save":
                drive = await in_thread(choose_drive, node.sessions.folder, form.get("drive", ""))
                files = await node.kits.save(drive, only=form.get("only", ""))
                return {"done": [say("kits on the drive {0}: {1}", label(drive), len(files))]}
            case "ask":
                return {"asked": await node.kits.show(name)}
            case "revoke":
                await node.kits.revoke(name)
                name = (await node.kits.show(name)).name
                return {"done": [say("{0}: {1}", name, answers.STATES[KitState.REVOKED])]}
            case "admit":
                await node.kits.admit(name, form.get("letters", ""))
                return {"done": [say("the laptop is admitted: send a USB drive to its village")]}
            case "laptop":
                return {"done": await self._revoke_laptop(name, form)}
        return {}

    async def _revoke_laptop(self, name: str, form: Mapping[str, str]) -> list[str]:
        laptops = {each.short: each.device for each in (await self._node.kits.show(name)).laptops}
        short, since = form.get("laptop", ""), form.get("since", "")
        if (lost := laptops.pop(short, None)) is None:
            raise Invalid("choose one of the answers")
        staying = [device for each, device in laptops.items() if f"stays-{each}" in form]
        admitted = {each.device for each in (await self._node.devices.holds(lost)).admitted}
        # The form lists only this kit's laptops. Without a choice, the refusal names the others.
        is_choice = admitted <= {*laptops.values()}
        revoked = await self._node.devices.revoke(
            lost,
            keep=staying if is_choice else (),
            keep_none=is_choice and "none-stays" in form,
            since=read_since(self._node.desk, since) if since else None,
        )
        dropped = (say_check("No longer in the clinic: {0}.", e.name) for e in revoked.dropped)
        return [say("the laptop {0} is blocked", short), *dropped]


def _too_new(slips: Iterable[Slip]) -> Iterable[str]:
    return answers.too_new((each.name, each.least_version) for each in slips)


def _writable(home: Path) -> list[str]:
    return [label(each) for each in drives_for(home) if os.access(each, os.W_OK)]


def _download(files: Mapping[str, bytes]) -> web.Response:
    """One kit's file, or several in an archive."""
    if len(files) == 1:
        [(name, body)] = files.items()
    else:
        packed = BytesIO()
        with ZipFile(packed, "w") as archive:
            for each in files.items():
                archive.writestr(*each)
        name, body = "kits.zip", packed.getvalue()
    headers = {"Content-Disposition": f"attachment; filename*=UTF-8''{quote(name)}"}
    return web.Response(body=body, content_type="application/octet-stream", headers=headers)


def add_kits(site: Site[Node]) -> None:
    """Add the page."""
    page = _Page(site)
    site.add("/kits", page.show, changes=page.change, of="kits", does="kits.make")
