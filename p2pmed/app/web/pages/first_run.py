"""The first-run page: served on loopback, before there is a node, to the one who started it.

The address that is printed has a token. It works once, and gives the browser a cookie. Every form
leads back to ``/``, which shows the step that the disk says is next, so a reload repeats nothing.
"""

from __future__ import annotations

import asyncio
import hmac
import os
import secrets
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from datetime import date
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from aiohttp import web

from p2pmed.aio.http_log import HTTP_LOG
from p2pmed.aio.threads import in_thread
from p2pmed.app.backup.backup_file import is_whole
from p2pmed.app.backup.daily_backup import backups_in, is_looked_for
from p2pmed.app.backup.rotation import DAMAGED
from p2pmed.app.provisioning.kits import files as kit_files
from p2pmed.app.provisioning.kits.first_start import finish, open_kit
from p2pmed.app.provisioning.laptops.first_run import GENERAL, FirstRun, Step
from p2pmed.app.provisioning.laptops.pairing_client import Pairing, ended, pair
from p2pmed.app.staff.guesses import Guesses
from p2pmed.app.staff.reset_envelope import only_starts
from p2pmed.app.web.guard import HOST, host_fault, is_ours
from p2pmed.app.web.pages.languages import chosen
from p2pmed.app.web.pages.site import HERE, LANGUAGE, Site, static_file, templates_in
from p2pmed.app.web.problems import problem
from p2pmed.app.web.server import HEADERS, Handler
from p2pmed.errors import INPUT_ERRORS, Invalid, Locked, NotFound, P2pmedError, from_system
from p2pmed.functions.calendars import Calendar
from p2pmed.identity.chosen_secrets import check_chosen_secret
from p2pmed.node.home.setup import PLUG
from p2pmed.node.hosting.bundled import countries
from p2pmed.storage.named_files import uploaded
from p2pmed.storage.staff_files import DEFAULT_NAME
from p2pmed.system.drives import HOLDERS, mounted_drives, share_a_disk
from p2pmed.system.local_time import local_datetime

if TYPE_CHECKING:
    from multidict import MultiDictProxy

FORM_BYTES_MAX: Final = kit_files.BYTES_MAX
YEAR_S: Final = 365 * 86_400
KEPT: Final = ("name", "person", "kind", "today", "place", "address", "folder", "code")
"""Fields that are filled in again after a refusal."""
POLICY: Final = HEADERS["Content-Security-Policy"].replace(
    "form-action 'self'", f"form-action 'self' http://{HOST}:*"
)
"""The last form leads to the node's own pages, on another port."""


class FirstRunPage:
    """The page of one ``p2pmed start``."""

    def __init__(self, run: FirstRun) -> None:
        self._run = run
        self._token = secrets.token_urlsafe(24)
        self._cookie = ""
        self._busy = asyncio.Lock()
        self._guesses = Guesses()
        self._fault: P2pmedError | None = None
        self._typed: dict[str, str] = {}
        self._way = ""
        """The first step's form: ``about``, ``restore`` or ``kit``; empty until one is chosen."""
        self._language_of_kit = ""
        self._restored: dict[str, Any] | None = None
        self._pairing_task: asyncio.Task[None] | None = None
        self._pairing: Pairing | None = None
        loop = asyncio.get_running_loop()
        self._node_pages: asyncio.Future[tuple[Site, int] | None] = loop.create_future()
        self.port = 0
        self.passphrase: asyncio.Future[str] = loop.create_future()
        """Set when no step is left: start the node, then call ``lead_to``."""
        self.has_led = asyncio.Event()

    @property
    def address(self) -> str:
        """With the token, for one browser."""
        return f"http://{HOST}:{self.port}/?token={self._token}"

    def lead_to(self, site: Site, port: int) -> None:
        """Sign the waiting browser in to the node's own pages."""
        self._node_pages.set_result((site, port))

    @asynccontextmanager
    async def served(self) -> AsyncIterator[None]:
        """Listen on a free port until the block ends."""

        @web.middleware
        async def guarded(request: web.Request, handler: Handler) -> web.StreamResponse:
            refusal = self._refusal(request)
            return await handler(request) if refusal is None else refusal

        async def harden(request: web.Request, response: web.StreamResponse) -> None:
            response.headers.update({**HEADERS, "Content-Security-Policy": POLICY})

        app = web.Application(client_max_size=FORM_BYTES_MAX, middlewares=[guarded])
        app.on_response_prepare.append(harden)
        app.router.add_get("/", self._show)
        app.router.add_get("/static/{name}", static_file)
        app.router.add_post("/language", self._language)
        app.router.add_post("/{step}", self._change)
        runner = web.AppRunner(app, access_log=None, logger=HTTP_LOG, shutdown_timeout=2)
        await runner.setup()
        try:
            await web.TCPSite(runner, HOST, 0).start()
            self.port = runner.addresses[0][1]
            yield
        finally:
            if not self._node_pages.done():
                self._node_pages.set_result(None)
            await self._stop_asking()
            await runner.cleanup()

    def _refusal(self, request: web.Request) -> web.Response | None:
        name = f"p2pmed-start-{self.port}"
        if fault := host_fault(request, self.port):
            return problem(421, fault, f"ask http://{HOST}:{self.port}")
        if request.path.startswith("/static/") and request.method == "GET":
            return None
        if not self._cookie and _is_same(request.query.get("token", ""), self._token):
            self._cookie, onward = secrets.token_urlsafe(32), _onward("/")
            onward.set_cookie(name, self._cookie, httponly=True, samesite="Lax")
            return onward
        is_known = self._cookie and _is_same(request.cookies.get(name, ""), self._cookie)
        if not is_known or (request.method != "GET" and not is_ours(request)):
            return self._page(request, "stranger", 403)
        return None

    # --- showing ----------------------------------------------------------------------------

    async def _show(self, request: web.Request) -> web.Response:
        async with self._busy:
            run, words = self._run, dict[str, Any]()
            step = run.step
            if self._pairing is not None and self._pairing.is_over:
                await self._stop_asking()
                self._fault = self._fault or ended()
            if step not in (Step.ABOUT, Step.UNLOCK, Step.DONE):
                words["name"] = run.request.name
                words["is_from_kit"] = run.is_from_kit
                words["is_colleague"] = run.is_colleague
            if step in (Step.KEYS, Step.BACKUP):
                words["sticks"] = await in_thread(_mounted_drives, run.home)
                words["is_county"] = "county" in run.request.roles
            elif step is Step.UNLOCK:
                words["people"], words["only_starts"] = run.people(), only_starts(run.home)
            elif step is Step.UNPLUG:
                words["sticks"] = run.plugged()
            elif step is Step.WORDS:
                words["recovery"], words["envelope"] = await in_thread(run.words)
            elif step is Step.STARTER:
                words["backup"] = run.backup
                words["is_daily"] = run.backup and is_looked_for(run.backup)
            shown: str = step
            if step is Step.ABOUT:
                shown, words = await in_thread(self._first_step)
            elif step is Step.DONE and self._restored is not None:
                shown, words["restored"] = "restored", self._restored
            is_looking = (
                self._pairing_task is not None
                and not self._pairing_task.done()
                and not self._pairing
            )
            words |= {"fault": self._fault, "typed": self._typed, "pairing": self._pairing}
            page = self._page(request, "looking" if is_looking else shown, **words)
        if is_looking:
            page.headers["Refresh"] = "1"
        return page

    def _first_step(self) -> tuple[str, dict[str, Any]]:
        """Its form, and what that shows. A plugged-in kit chooses its own, and its language."""
        if self._way == "restore":
            return self._way, {"backups": _backups(self._run.home, self._typed.get("folder", ""))}
        labels = [] if self._way == Step.ABOUT else _labels(_kits())
        if len(languages := {each.language for each in labels}) == 1:
            self._language_of_kit = languages.pop()
        shown = self._way or ("kit" if labels else Step.ABOUT)
        return shown, {"kits": [each.name for each in labels], "today": date.today().isoformat()}

    def _language_of(self, request: web.Request) -> str:
        requested = request.cookies.get(LANGUAGE) or self._language_of_kit
        return chosen(requested, request.headers.get("Accept-Language", ""))

    def _page(
        self, request: web.Request, step: str, status: int = 200, **words: Any
    ) -> web.Response:
        code = self._language_of(request)
        templates = templates_in(code, Calendar.GREGORIAN, (HERE / "templates",))
        usual = {"step": step, "name": "", "fault": None, "is_from_kit": step == "kit"}
        usual["is_colleague"] = False
        text = templates.get_template("first_run.html").render(
            usual | words, countries=partial(countries, code)
        )
        page = web.Response(text=text, status=status, content_type="text/html")
        if self._language_of_kit and step in (Step.LOST_WORDS, Step.WORDS):
            _keep_language(page, code)  # the node's own pages keep it
        return page

    async def _language(self, request: web.Request) -> web.Response:
        code, onward = chosen(str((await request.post()).get("language", "")), ""), _onward("/")
        _keep_language(onward, code)
        return onward

    # --- changing ---------------------------------------------------------------------------

    async def _change(self, request: web.Request) -> web.Response:
        form = await request.post()
        async with self._busy:
            step = self._run.step
            if request.match_info["step"] == step:  # else it is a form of an earlier page
                self._fault = None
                self._typed = self._typed if form.get("act") == "stop" else {}
                try:
                    await self._take(step, _Form(form))
                except (P2pmedError, OSError) as error:
                    self._fault = error if isinstance(error, P2pmedError) else from_system(error)
                    self._typed = {name: str(form[name]) for name in KEPT if name in form}
            if self._run.step is Step.DONE and form.get("act") != "restore":
                return await self._handed_over(request)
        return _onward("/")

    async def _take(self, step: Step, form: _Form) -> None:
        run = self._run
        match step, form["act"]:
            case _, "look":
                self._typed = {name: form[name] for name in KEPT}
            case Step.ABOUT, "backups" | "kits" | "new" as act:
                self._way = {"backups": "restore", "kits": "kit", "new": Step.ABOUT}[act]
            case Step.ABOUT, "kit":
                await self._start_from_kit(form)
            case Step.ABOUT, "restore":
                backup = await in_thread(_chosen, run.home, form["backup"], form["folder"])
                async with self._guesses.passphrase(run.home):
                    restore = partial(run.restore, moved=bool(form["moved"]))
                    self._restored = await in_thread(restore, backup, form["passphrase"])
            case Step.ABOUT, _:
                about = {name: form[name] for name in ("name", "kind", "today", "person")}
                await in_thread(partial(run.begin, **about, passphrase=form.new_passphrase()))
            case Step.UNLOCK, "regain":
                await in_thread(run.regain, form["words"], form.new_passphrase(), form["person"])
            case Step.UNLOCK, _:
                async with self._guesses.passphrase(run.home):
                    await in_thread(run.unlock, form["passphrase"])
                await finish(run.home, run.passphrase)
            case Step.PAIR | Step.KEYS, "discard":
                await self._stop_asking()
                await in_thread(run.discard)
            case Step.PAIR, "confirm":
                if self._pairing is None:
                    raise ended()
                await self._pairing.confirm(form["code"])
                await self._stop_asking()
            case Step.PAIR, act:
                await self._stop_asking()
                if act == "ask":
                    self._typed = {"address": form["address"].strip()}
                    self._pairing_task = asyncio.create_task(
                        self._keep_pairing(self._typed["address"])
                    )
            case Step.KEYS, _:
                clerk = form.new_passphrase()
                await in_thread(
                    partial(run.found, place=form["place"], clerk=clerk, sticks=form.sticks())
                )
            case Step.BACKUP, "save":
                if not form.sticks():
                    raise Invalid("choose a USB drive")
                await run.back_up(form.sticks()[-1])
            case Step.WORDS, "written":
                await in_thread(run.words_written)
            case Step.LOST_WORDS, "use":
                await in_thread(run.take_over, form["words"])
            case Step.BACKUP | Step.LOST_WORDS, "later":
                await in_thread(run.passed, step)
            case Step.STARTER, "adopt" | "later" as act:
                await run.finish(starter=act == "adopt", country=form["country"] or GENERAL)

    async def _start_from_kit(self, form: _Form) -> None:
        self._way = "kit"
        with form.kit() as sent:
            files = [sent] if sent else await in_thread(_kits)
            kit = await in_thread(partial(open_kit, files, form["code"], again=bool(form["again"])))
        self._language_of_kit = kit.label.language
        await self._run.begin_by_kit(kit, person=form["person"], passphrase=form.new_passphrase())

    async def _keep_pairing(self, address: str) -> None:
        """Keep an exchange with the county open while people type its codes."""
        try:
            async with pair(self._run.home, self._run.passphrase, address=address) as self._pairing:
                await asyncio.Event().wait()
        except (P2pmedError, OSError) as error:
            self._fault = error if isinstance(error, P2pmedError) else from_system(error)

    async def _stop_asking(self) -> None:
        if self._pairing_task is not None:
            self._pairing_task.cancel()
            await asyncio.gather(self._pairing_task, return_exceptions=True)
        self._pairing_task = self._pairing = None

    async def _handed_over(self, request: web.Request) -> web.Response:
        if not self.passphrase.done():
            self.passphrase.set_result(self._run.passphrase)
        if (pages := await asyncio.shield(self._node_pages)) is None:
            return self._page(request, "failed", 500)
        site, port = pages
        onward = _onward(f"http://{HOST}:{port}/")
        name = DEFAULT_NAME if DEFAULT_NAME in self._run.people() else ""  # else the only person
        with suppress(*INPUT_ERRORS, Locked):  # staff have their own passphrases by now
            await site.visitors.sign_in(request, onward, name, self._run.passphrase)
        self.has_led.set()
        return onward


class _Form:
    """What was sent, as text."""

    def __init__(self, sent: MultiDictProxy[Any]) -> None:
        self._sent = sent

    def __getitem__(self, name: str) -> str:
        return str(self._sent.get(name, ""))

    def new_passphrase(self) -> str:
        if self["passphrase"] != self["words_again"]:
            raise Invalid(
                "the two entries do not match, so nothing was changed", hint="type it once more"
            )
        if self["passphrase"] != self["passphrase"].strip():  # signing in would not take them
            raise Invalid("a passphrase cannot begin or end with a space")
        check_chosen_secret(self["passphrase"], names=(self["person"], self["name"]))
        return self["passphrase"]

    @contextmanager
    def kit(self) -> Iterator[Path | None]:
        """The file that was chosen, if any."""
        if isinstance(sent := self._sent.get("kit"), web.FileField):
            with uploaded(f"file{kit_files.SUFFIX}", sent.file.read()) as file:
                yield file
        else:
            yield None

    def sticks(self) -> list[Path]:
        named = (*map(str, self._sent.getall("stick", [])), self["folder"].strip())
        if any("\0" in each for each in named):
            raise Invalid("choose a USB drive")
        return [Path(each).absolute() for each in dict.fromkeys(filter(None, named))]


def _mounted_drives(home: Path) -> list[str]:
    found = [each for each in mounted_drives() if os.access(each, os.W_OK) and each.is_dir()]
    # A drive with several villages' kits travels on.
    found = [each for each in found if each not in HOLDERS and len(kit_files.kits_in(each)) < 2]
    return [str(each) for each in dict.fromkeys(found) if not share_a_disk(each, home)]


def _kits() -> list[Path]:
    """The kits on the plugged-in drives."""
    found: list[Path] = []
    for drive in dict.fromkeys(mounted_drives()):
        with suppress(OSError):  # it was pulled meanwhile
            found += kit_files.kits_in(drive)
    return found


def _labels(files: list[Path]) -> list[kit_files.Label]:
    """A damaged kit is named by its file; its code then gets the reason."""
    labels = []
    for file in files:
        try:
            labels.append(kit_files.read_kit(file).label)
        except (*INPUT_ERRORS, OSError):
            labels.append(kit_files.Label(b"", file.stem, ""))
    return labels


def _backups(home: Path, named: str) -> list[dict[str, Any]]:
    """The backups at the ``named`` folder or file, else on the sticks; the best first."""
    place = Path(named.strip().replace("\0", "")).absolute()
    drives = [each for each in mounted_drives() if not share_a_disk(each, home)]
    groups = []
    for folder in [place] if named.strip() else dict.fromkeys(drives):
        with suppress(OSError):  # a stick was pulled meanwhile
            files = [folder] if folder.is_file() else backups_in(folder)
            groups.append(group := [_described(file) for file in files])
            for each in (each for each in group if not each["damaged"]):
                if is_whole(each["file"]):
                    break  # the older ones are read when somebody chooses them
                each["damaged"] = True
    groups.sort(key=lambda group: group[0]["made"] if group else "", reverse=True)
    return sorted((each for group in groups for each in group), key=lambda each: each["damaged"])


def _described(file: Path) -> dict[str, Any]:
    made = local_datetime(file.stat().st_mtime * 1_000)
    return {"file": file, "made": f"{made:%Y-%m-%d %H:%M}", "damaged": file.stem.endswith(DAMAGED)}


def _chosen(home: Path, picked: str, named: str) -> Path:
    """The backup that was picked, or else the best one at the place that was typed."""
    found: list[Path] = [each["file"] for each in _backups(home, named)]
    if not found:
        raise NotFound("no backup was found", hint=PLUG)
    if Path(picked) not in found and not named.strip():
        raise Invalid("choose a backup")
    return Path(picked) if Path(picked) in found else found[0]


def _is_same(shown: str, secret: str) -> bool:
    return hmac.compare_digest(shown.encode(errors="replace"), secret.encode())


def _keep_language(response: web.Response, code: str) -> None:
    response.set_cookie(LANGUAGE, code, max_age=YEAR_S, httponly=True, samesite="Lax")


def _onward(address: str) -> web.Response:
    return web.Response(status=303, headers={"Location": address})
