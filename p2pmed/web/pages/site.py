"""The site's frame: templates, static files, who is signed in, and where each page hangs.

Rule: whoever is not signed in sees the sign-in page and nothing else. A request that changes
something is a POST from a page of ours. No patient stands in an address, a title or a cache.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from contextlib import nullcontext
from functools import cache, partial
from importlib import import_module
from pathlib import Path
from typing import Any, Final, TypeVar
from urllib.parse import quote, urlsplit

from aiohttp import web
from jinja2 import Environment, FileSystemLoader, StrictUndefined

from p2pmed.errors import ConfigError, Locked, P2pmedError
from p2pmed.extras import Extra
from p2pmed.functions.calendars import Calendar
from p2pmed.functions.function import Function
from p2pmed.medical.fhir.display.elements import spaced
from p2pmed.medical.fhir.secrecy import choosing
from p2pmed.node.functions import functions, not_offered
from p2pmed.node.node import Node
from p2pmed.node.staff_roles import allowed, has_role, require, require_role
from p2pmed.web.guard import is_ours
from p2pmed.web.pages.duties import act_of, readers_of
from p2pmed.web.pages.handles import Handles, UnknownHandle
from p2pmed.web.pages.languages import LANGUAGES, Language, chosen
from p2pmed.web.pages.once import Once, SentBefore, with_tokens
from p2pmed.web.pages.person import Person, person_of
from p2pmed.web.pages.rights import desk_of, place_named
from p2pmed.web.pages.uploads import take_choices
from p2pmed.web.pages.visitors import Visitors

HERE: Final = Path(__file__).parent
STATIC: Final = {"style.css": "text/css", "page.js": "text/javascript"}
"""The files that every page loads, and their types."""

Page = Callable[[web.Request], Awaitable[web.StreamResponse]]


PROGRAMS: Final = "/smart/"
"""Below it, an address has a question of a program's."""
NAMELESS: Final = frozenset({"appointment", "drugs", "prescription"})
"""Functions whose entries name no patient; nor do the readings of their pages."""
T = TypeVar("T")
LANGUAGE: Final = "language"
"""The cookie that keeps which language somebody chose; it says nothing else."""


def template_folders(declared: Iterable[Function]) -> tuple[Path, ...]:
    """The shared templates, then the folder beside each module with pages of these functions."""
    modules = (import_module(name.partition(":")[0]) for each in declared for name in each.pages)
    beside = (Path(each.__file__ or "").parent / "templates" for each in modules)
    return tuple(dict.fromkeys((HERE / "templates", *beside)))


@cache
def _templates(code: str, calendar: Calendar, folders: tuple[Path, ...]) -> Environment:
    """The templates in one language, with dates in one calendar."""
    made = Environment(
        loader=FileSystemLoader(folders),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        extensions=["jinja2.ext.i18n"],
    )
    language = Language(code, calendar)
    made.install_gettext_callables(  # type: ignore[attr-defined]
        language.gettext,
        language.ngettext,
        newstyle=True,
        pgettext=language.pgettext,
        npgettext=language.npgettext,
    )
    made.filters.update(language.filters())
    made.filters["spaced"] = spaced
    made.globals.update(language=language, languages=LANGUAGES, person=None)
    made.globals["can_read_photos"] = Extra.PHOTO.is_installed
    return made


class Site:
    """The pages of one node."""

    def __init__(self, node: Node, app: web.Application) -> None:
        self.node = node
        self.visitors = Visitors(node)
        self.handles = Handles(node.sessions)
        self.functions = (*functions(), *node.functions)
        self._folders = template_folders(self.functions)
        self._once = Once(node)
        self.app = app
        self._shared: dict[Callable[[Site], Any], Any] = {}
        app.router.add_get("/static/{name}", self.file)
        app.router.add_get("/signin", self._signin)
        app.router.add_post("/signin", self._sign_in)
        app.router.add_post("/lock", self._lock)
        app.router.add_post("/language", self._language)

    def shared(self, make: Callable[[Site], T]) -> T:
        """The one ``make(site)`` of this site, for state that several pages use."""
        if make not in self._shared:
            self._shared[make] = make(self)
        found: T = self._shared[make]
        return found

    def add(
        self,
        path: str,
        page: Page,
        *,
        changes: Page | None = None,
        late: Page | None = None,
        of: str = "",
    ) -> None:
        """Hang a page at ``path``, for those who are signed in; ``changes`` takes its form, and
        ``late`` one whose session has ended: by the lock, a colleague or a restart. A place that
        does not offer the function ``of`` has no such page.
        """
        if late is not None:
            page = self._noted(page)
        self.app.router.add_get(path, self._for_staff(self._by_role(path, page), of=of))
        if changes is not None:
            changes = self._by_role(path, changes)
            self.app.router.add_post(path, self._for_staff(changes, late, of=of, act=act_of(path)))

    def _by_role(self, path: str, page: Page) -> Page:
        """``page`` for the roles that may read it; others get a patient's name and their tasks."""
        needed = readers_of(path)

        async def shown(request: web.Request) -> web.StreamResponse:
            if path == "/p/{handle}" and not has_role(self.node.sessions, needed):
                person = await self.person(request, strip=True)
                return self.show(request, "front_desk.html", person=person)
            require_role(self.node.sessions, needed)
            return await page(request)

        return shown

    def add_for_patients(self, path: str, page: Page, *, changes: Page) -> None:
        """Hang a page at ``path`` for the browser that was handed to patients."""

        def served(asked: Page) -> Page:
            async def answered(request: web.Request) -> web.StreamResponse:
                if not self.visitors.serves_patients(request):
                    raise web.HTTPSeeOther("/signin")
                if request.method != "GET" and not is_ours(request):
                    return self.show(
                        request, "sorry.html", 403, title="This page is from elsewhere"
                    )
                self.node.sessions.touch()
                try:
                    with self.node.sessions.serving(), self.node.sessions.hurrying():
                        return await self._served_once(request, asked)
                except Locked:
                    raise web.HTTPSeeOther("/signin") from None
                except P2pmedError as error:
                    return self.show(request, "sorry.html", 400, title=str(error), hint=error.hint)

            return answered

        self.app.router.add_get(path, served(page))
        self.app.router.add_post(path, served(changes))

    def lead(self, path: str, to: str) -> None:
        """Let ``path`` lead to another page."""

        async def led(request: web.Request) -> web.StreamResponse:
            raise web.HTTPSeeOther(to)

        self.add(path, led)

    def show(
        self, request: web.Request, template: str, status: int = 200, **words: Any
    ) -> web.Response:
        """A page made from a template. With ``person`` it has the strip that names the patient."""
        for_patients = self.visitors.serves_patients(request)
        offered = self._offered()
        known = {
            "clinic": self._clinic(),
            "practice": self.node.is_practice,
            "staff": "" if for_patients else self.node.sessions.status()["staff"],
            "for_patients": for_patients,
            "path": request.path,
            "works_with": offered,
            "menu": [link for each in self.functions if each.name in offered for link in each.menu],
            "may": lambda act: has_role(self.node.sessions, allowed(act)),
            "reads_records": self.node.desk.reads_records(),
            "closing": self.node.closing,
            "desk": desk_of(self.node),
            "place_named": partial(place_named, self.node),
        }
        text = self._templates(request).get_template(template).render(known | words)
        return web.Response(text=with_tokens(text), status=status, content_type="text/html")

    async def person(self, request: web.Request, *, strip: bool = False) -> Person:
        """The patient whom the address names, ``{handle}``. Raises ``UnknownHandle``.

        ``strip``: for a page that shows nothing else of the record.
        """
        handle = request.match_info["handle"]
        return await person_of(self.node, self.handles.patient(handle), handle, strip=strip)

    def typed_about(self, request: web.Request) -> bytes:
        """Whom a form is about, also one of an earlier session: only for keeping it as a draft.
        Raises ``UnknownHandle``.
        """
        return self._opened_about(request) or self.handles.patient(request.match_info["handle"])

    def _opened_about(self, request: web.Request) -> bytes | None:
        cookie = None if self.visitors.knows(request) else self.visitors.cookie(request)
        return self.visitors.opened.patient(cookie, request.path)

    def _noted(self, page: Page) -> Page:
        async def shown(request: web.Request) -> web.StreamResponse:
            answer = await page(request)
            patient = self.handles.patient(request.match_info["handle"])
            await self.visitors.opened.note(self.visitors.name(request), request.path, patient)
            return answer

        return shown

    def _is_late(self, request: web.Request) -> bool:
        """Whether it is a form that staff opened in a session which has ended."""
        is_named = request.match_info["handle"] in self.handles
        if is_named and self.visitors.knows(request):
            return False
        return (is_named and self.visitors.knew(request)) or bool(self._opened_about(request))

    def _templates(self, request: web.Request) -> Environment:
        accepted = request.headers.get("Accept-Language", "")
        code = chosen(request.cookies.get(LANGUAGE, ""), accepted)
        return _templates(code, self.node.desk.settings.calendar, self._folders)

    def _clinic(self) -> str:
        return self.node.desk.describe(self.node.key).name or "This clinic"

    def _offered(self) -> frozenset[str]:
        return frozenset(each.name for each in self.node.offered())

    async def _served_once(self, request: web.Request, page: Page) -> web.StreamResponse:
        try:
            with choosing():
                await take_choices(request)
                return await self._once.serve(request, page)
        except SentBefore as again:
            if again.led_to:
                raise web.HTTPSeeOther(again.led_to) from None
            return self.show(request, "sent.html")

    def _for_staff(
        self, page: Page, late: Page | None = None, *, of: str = "", act: str = ""
    ) -> Page:
        async def served(request: web.Request) -> web.StreamResponse:
            if late is not None and is_ours(request) and self._is_late(request):
                return await late(request)
            if not self.visitors.knows(request):
                raise web.HTTPSeeOther(f"/signin?to={quote(_path(request.path_qs))}")
            if request.method != "GET" and not is_ours(request):
                return self.show(request, "sorry.html", 403, title="This page is from elsewhere")
            self.node.sessions.touch()
            try:
                if of and of not in self._offered():
                    raise not_offered(of)
                unnamed = self.node.reads.unnamed() if of in NAMELESS else nullcontext()
                with self.node.sessions.serving(), self.node.sessions.hurrying(), unnamed:
                    if act:
                        require(self.node.sessions, act)
                    return await self._served_once(request, page)
            except Locked:
                raise web.HTTPSeeOther(f"/signin?to={quote(_path(request.path_qs))}") from None
            except P2pmedError as error:
                status = 404 if isinstance(error, UnknownHandle) else 400
                return self.show(request, "sorry.html", status, title=str(error), hint=error.hint)

        return served

    async def file(self, request: web.Request) -> web.StreamResponse:
        """A style sheet or a script: the address names it."""
        name = request.match_info["name"]
        if name not in STATIC:
            raise web.HTTPNotFound
        raw = (HERE / "static" / name).read_bytes()
        headers = {"Cache-Control": "max-age=3600"}
        return web.Response(body=raw, content_type=STATIC[name], charset="utf-8", headers=headers)

    # --- signing in -------------------------------------------------------------------------

    async def _signin(self, request: web.Request) -> web.StreamResponse:
        return self._asked_who(request, to=_path(request.query.get("to", "/")))

    def _asked_who(
        self, request: web.Request, *, to: str, fault: str = "", status: int = 200
    ) -> web.StreamResponse:
        people = [file.name for file in self.node.sessions.staff()]
        return self.show(request, "signin.html", status, people=people, to=to, fault=fault)

    async def _sign_in(self, request: web.Request) -> web.StreamResponse:
        if not is_ours(request):
            return self.show(request, "sorry.html", 403, title="This page is from elsewhere")
        form = await request.post()
        to = _path(str(form.get("to", "/")))
        try:
            answer = web.HTTPSeeOther(to)
            await self.visitors.sign_in(
                request, answer, str(form.get("person")), str(form.get("words"))
            )
        except (Locked, ConfigError) as error:
            fault = f"{error}. {error.hint}".strip()
            return self._asked_who(request, to=to, fault=fault, status=403)
        raise answer

    async def _lock(self, request: web.Request) -> web.StreamResponse:
        answer = web.HTTPSeeOther("/signin")
        if is_ours(request) and self.visitors.knows(request):
            self.visitors.sign_out(request, answer)
        raise answer

    async def _language(self, request: web.Request) -> web.StreamResponse:
        form = await request.post()
        answer = web.HTTPSeeOther(_path(str(form.get("to", "/"))))
        code = chosen(str(form.get("language", "")), "")
        answer.set_cookie(LANGUAGE, code, path="/", httponly=True, samesite="Strict")
        raise answer


def _path(text: str) -> str:
    """A path of this site, whatever was asked for; with what a program asked, if one did."""
    parts = urlsplit(text)
    inside = not parts.scheme and not parts.netloc and parts.path.startswith("/")
    if not inside or parts.path.startswith("//"):
        return "/"
    return f"{parts.path}?{parts.query}" if parts.path.startswith(PROGRAMS) else parts.path
