"""The site's frame: templates, static files, who is signed in, and where each page hangs.

Rule: whoever is not signed in sees the sign-in page and nothing else. A request that changes
something is a POST from a page of ours. No patient stands in an address, a title or a cache.
"""

from __future__ import annotations

import logging
import re
import sys
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from functools import cache, partial
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Self, TypeGuard, TypeVar, cast
from urllib.parse import quote, urlsplit

from aiohttp import web
from jinja2 import Environment, FileSystemLoader, StrictUndefined, pass_eval_context
from jinja2.nodes import EvalContext
from markupsafe import Markup

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.reset_envelope import use_envelope
from p2pmed.app.web.guard import is_ours
from p2pmed.app.web.pages.drafts import HEADER, Drafts, page_before, texts_posted, texts_sent
from p2pmed.app.web.pages.form_filler import Typed
from p2pmed.app.web.pages.frame import Frame
from p2pmed.app.web.pages.handles import Handles, UnknownHandle
from p2pmed.app.web.pages.languages import LANGUAGES, Language, chosen
from p2pmed.app.web.pages.refused_forms import as_left, marked_unsaved
from p2pmed.app.web.pages.repeated_forms import FIELD, Once, SentBefore, with_tokens
from p2pmed.app.web.pages.rights import place_named
from p2pmed.app.web.pages.role_limits import limited
from p2pmed.app.web.pages.seen_notices import end_notice, occasion, to_first_page, unseen
from p2pmed.app.web.pages.template_cache import CompiledTemplates, at_each_showing
from p2pmed.app.web.pages.uploads import check_button, chosen_texts, texts_read
from p2pmed.app.web.pages.visitors import Visitors
from p2pmed.errors import INPUT_ERRORS, Denied, Invalid, Locked, OutOfReach, P2pmedError
from p2pmed.extras import OptionalExtra
from p2pmed.functions.calendars import Calendar
from p2pmed.functions.columns import is_dated_ahead
from p2pmed.functions.form_rows import NOBODY
from p2pmed.functions.function import Function, admitting
from p2pmed.functions.hooks import load
from p2pmed.functions.partly_saved import SavedEntries, saving
from p2pmed.functions.roles import ALL_STAFF, CARE, EVERY_ROLE, StaffRole, StaffRoles
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.node.application import first
from p2pmed.node.functions import functions, not_offered
from p2pmed.node.roles import allowed, has_no_role, has_role, own_roles, require_role
from p2pmed.node.writing.repeats import beside_the_request, note_change
from p2pmed.request import PATIENTS_PAGE, OpenRequest, Shown, changed_request, opening
from p2pmed.storage.staff_files import ENVELOPE
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.node.node import Node

log = logging.getLogger(__name__)

HERE: Final = Path(__file__).parent
STATIC: Final = {
    "style.css": "text/css",
    "paper.css": "text/css",
    "goods.css": "text/css",
    "lock.js": "text/javascript",
    "page.js": "text/javascript",
    "sale.js": "text/javascript",
}
"""The files that pages load, and their types."""

Page = Callable[[web.Request], Awaitable[web.StreamResponse]]

Shared = Callable[[web.Request], bytes]

PROGRAMS: Final = "/smart/"
"""Below it, an address has a question of a program's."""
T = TypeVar("T")
PageT = TypeVar("PageT", Page, Page | None)
SAVED: Final = web.RequestKey[SavedEntries]("saved")
_UNSENT: Final = web.RequestKey[web.Request]("unsent")
"""A request for the page of the form that is being served."""
MAIN: Final = '<main id="main">'
TAKE_OVER: Final = "/take-over"
"""Where a person without any role is led."""
OWN_SECRETS: Final = "/me"
"""The only page for a person whose passphrase somebody else chose."""
SIGNED_IN: Final = "session.lock"
"""The operation of a page that shows no record: whoever is signed in may open it."""
OTHER_ROLE: Final = "for another role"
YIELDED: Final = "/p2pmed"
"""Before the address of a built-in page that an application has taken."""
SEARCH: Final = "/acts"
"""It lists the menus' entries, those of applications too."""
_REFUSED: Final = web.HTTPBadRequest.status_code
LANGUAGE: Final = "language"
"""The cookie that keeps which language somebody chose; it says nothing else."""


def template_folders(declared: Iterable[Function]) -> tuple[Path, ...]:
    """The shared templates, then the folder beside each module with pages of these functions."""
    modules = (name.partition(":")[0] for each in declared for name in each.pages)
    beside = (_file_of(each).parent / "templates" for each in modules)
    return tuple(dict.fromkeys((HERE / "templates", *beside)))


def _file_of(module: str) -> Path:
    """Where a module's source is, without importing it if that can be avoided."""
    spec = None if module in sys.modules else find_spec(module)
    return Path((spec and spec.origin) or import_module(module).__file__ or "")


def _translating(language: Language) -> Callable[..., str]:
    """Jinja's ``_`` in one call: its own takes three, and a long list has a thousand texts."""

    @pass_eval_context
    def translated(context: EvalContext, english: str, /, **values: object) -> str:
        said = language.gettext(english)
        said = Markup(said) if context.autoescape else said  # noqa: S704 (as Jinja's own does)
        return said % values if "%" in said else said

    return translated


@cache
def templates_in(
    code: str,
    calendar: Calendar,
    folders: tuple[Path, ...],
    words: Callable[[str, Calendar], Language] = Language,
) -> Environment:
    """The templates in one language, with dates in one calendar."""
    made = Environment(
        loader=FileSystemLoader(folders),
        bytecode_cache=CompiledTemplates(),
        autoescape=True,
        auto_reload=False,  # else each page asks the disk about each of its parts
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        extensions=["jinja2.ext.i18n"],
    )
    language = words(code, calendar)
    made.install_gettext_callables(  # type: ignore[attr-defined]
        language.gettext,
        language.ngettext,
        newstyle=True,
        pgettext=language.pgettext,
        npgettext=language.npgettext,
    )
    made.globals["_"] = _translating(language)
    made.filters.update((name, at_each_showing(each)) for name, each in language.filters())
    made.tests["dated_ahead"] = is_dated_ahead
    made.globals.update(language=language, languages=LANGUAGES, person=None)
    made.globals["can_read_photos"] = OptionalExtra.PHOTO.is_installed
    return made


async def static_file(request: web.Request) -> web.StreamResponse:
    """A style sheet or a script: the address names it."""
    name = request.match_info["name"]
    if name not in STATIC:
        raise web.HTTPNotFound
    # Without its indentation, which counts against the size of each page's first load.
    raw = re.sub(rb"(?m)^ +", b"", (HERE / "static" / name).read_bytes())
    headers = {"Cache-Control": "max-age=3600"}
    return web.Response(body=raw, content_type=STATIC[name], charset="utf-8", headers=headers)


class Access(Value):
    """Who may open a page, and which operations its buttons stand for."""

    readers: StaffRoles | str
    """Who may open it: the roles of these operations (space-separated), or an application's."""
    buttons: Mapping[str, StaffRoles | str]
    """Operations by the value of the button ``act``; that of ``""`` holds for all others."""


class AddedPage(Value):
    """A page's handlers, with their guards; ``access`` is ``None`` on a page for patients."""

    page: Page
    changes: Page | None
    access: Access | None


class ListedPage(Value):
    """What a site must know of a page before its module is imported."""

    path: str
    has_form: bool
    access: Access | None


class Site[NodeT: Node = Any]:
    """The pages of one node."""

    def __init__(self, node: NodeT, app: web.Application) -> None:
        self.node: Final = node
        self.visitors = Visitors(node)
        self.handles = Handles(node)
        self.functions = (*functions(), *node.functions)
        self.frame = first(each.frame(self) for each in node.applications) or Frame(self)
        self.folders = (*template_folders(self.functions), *self.frame.folders)
        """Of templates."""
        self._once = Once(node, self.handles)
        self.drafts = Drafts(node, self.handles, self.frame.drafts)
        self.app = app
        self.unencrypted: dict[tuple[str, str], Page] = {}
        """What is served without TLS too, by method and path."""
        self.access: dict[str, Access] = {}
        """Of each page for staff, by its path."""
        self._shared: dict[Callable[..., Any], Any] = {}
        self._adding = ""
        self._collected: dict[str, AddedPage] | None = None
        """Set while ``pages_of`` runs a hook."""
        self._yielded: list[str] = []
        """Patterns of the addresses that p2pmed's pages have left to applications."""
        self._own_folders: dict[str, tuple[Path, ...]] = {}
        """For each address of an application, the folders of templates with its own first."""
        app.router.add_get("/static/{name}", static_file)
        app.router.add_get("/signin", self._signin)
        app.router.add_post("/signin", self._sign_in)
        app.router.add_get("/envelope", self._envelope)
        app.router.add_post("/envelope", self._envelope)
        app.router.add_post("/lock", self._lock)
        app.router.add_post("/language", self._language)
        served = (each.resource for each in app.router.routes() if each.method == "GET")
        self._paths = {each.canonical for each in served if each}
        self.add(
            "/seen",
            to_first_page,
            changes=partial(end_notice, self.node),
            does="",
            readers=SIGNED_IN,
        )
        self.add("/drafts", self._unfinished, changes=self._discarded, does="", readers=SIGNED_IN)

    def shared(self, make: Callable[[Self], T]) -> T:
        """The one ``make(site)`` of this site, for state that several pages use."""
        if make not in self._shared:
            self._shared[make] = make(self)
        found: T = self._shared[make]
        return found

    def add_application(self, function: Function) -> None:
        """Run an application's ``pages`` hooks, before the built-in pages are added."""
        before = len(self.app.router.resources())
        with self.adding(function.name):
            for name in function.pages:
                load(name)(self)
        folders = (*template_folders([function])[1:], *self.folders)
        for resource in list(self.app.router.resources())[before:]:
            self._own_folders[resource.canonical] = folders

    def pages_of(self, hook: str) -> dict[str, AddedPage]:
        """Run a built-in hook, and return its pages by path instead of routing them."""
        self._collected = {}
        try:
            load(hook)(self)
            return self._collected
        finally:
            self._collected = None

    def add_on_demand(self, hook: str, listed: Iterable[ListedPage]) -> None:
        """Route the pages of a built-in hook now, and run it at the first request for one.

        The hook may add no other route, and no signal handler: the application is frozen by then.
        """
        pages = cache(partial(self.pages_of, hook))

        async def served(path: str, request: web.Request) -> web.StreamResponse:
            added = pages()[path]
            is_form = request.method == "POST"
            return await (added.changes if is_form and added.changes else added.page)(request)

        for each in listed:
            page = partial(served, each.path)
            added = AddedPage(page, page if each.has_form else None, each.access)
            self._route(each.path, added)

    def _route(self, path: str, added: AddedPage) -> None:
        if self._collected is not None:
            self._collected[path] = added
        elif path := self._address(path):
            if added.access is not None:
                self.access[path] = added.access
            self.app.router.add_get(path, added.page)
            if added.changes is not None:
                self.app.router.add_post(path, added.changes)

    @contextmanager
    def adding(self, application: str) -> Iterator[None]:
        """Pages that are added meanwhile belong to ``application``; to p2pmed if it is empty."""
        self._adding = application
        try:
            yield
        finally:
            self._adding = ""

    def _address(self, path: str) -> str:
        """Where a page is served: p2pmed's own moves below ``YIELDED`` if ``path`` is taken.

        It is empty for an application's page whose address is taken. That only warns: a refusal
        would leave the clinic without any pages.
        """
        if path not in self._paths:
            self._paths.add(path)
            return path
        if self._adding:
            log.warning("%s, pages: %s is served already; choose another", self._adding, path)
            return ""
        log.warning("an application serves %s; p2pmed's page is at %s", path, YIELDED + path)
        self._yielded.append(re.sub(r"\\\{\w+\\\}", "[^/]+", re.escape(path)))
        return YIELDED + path

    def own(self, link: str) -> str:
        """Where a link to one of p2pmed's own pages leads on this site."""
        is_taken = any(re.match(rf"{each}([?#]|$)", link) for each in self._yielded)
        return YIELDED + link if is_taken else link

    def _leading_to_own(self, page: Page) -> Page:
        """A page of p2pmed's, whose redirections follow the pages that moved."""

        async def led(request: web.Request) -> web.StreamResponse:
            try:
                return await page(request)
            except web.HTTPSeeOther as see:
                see.headers["Location"] = self.own(see.headers["Location"])
                raise

        return led

    def _with_own_links(self, request: web.Request, text: str) -> str:
        """The links and forms in the main part of p2pmed's pages; menus see to their own."""
        resource = request.match_info.route.resource
        path = resource.canonical if resource else ""
        if not self._yielded or path in (*self._own_folders, SEARCH):
            return text
        head, main, rest = text.partition(MAIN)
        link = r'( (?:href|action|formaction)=")([^"]*)'
        return head + main + re.sub(link, lambda found: found[1] + self.own(found[2]), rest)

    def add(
        self,
        path: str,
        page: Page,
        *,
        changes: Page | None = None,
        shared: Shared | None = None,
        of: str = "",
        does: str | Mapping[str, str] | None = None,
        readers: str | tuple[str, ...] | StaffRoles | None = None,
        otherwise: Page | None = None,
    ) -> None:
        """Hang a page at ``path``, for those who are signed in; ``changes`` takes its form. A place
        that does not offer the function ``of`` has no such page.

        ``does`` names the operation that the form stands for, or one for each value of its button
        ``act``; it is ``""`` if the form only looks something up. Whoever lacks the operation's
        roles is refused; without ``does`` the form is for those who treat patients.

        ``readers`` names the operation whose roles may open the page, or several of which one is
        enough; others are refused, or get the page ``otherwise``. By default it is the one
        operation in ``does``, or for a patient's page those who treat her. An application's page
        that names nobody opens to nobody. Each operation that the page calls requires its own
        roles too.

        Its forms keep their drafts by themselves. With ``shared`` all staff have one draft for a
        patient, under the name that it gives, and the page fills it in from ``visits._unfinished``.
        """
        if not self._adding:
            page, changes = self._leading_to_own(page), changes and self._leading_to_own(changes)
        buttons: Mapping[str, StaffRoles | str] = (
            does if isinstance(does, Mapping) else {} if does == "" else {"": does or CARE}
        )
        readers = readers or (does if isinstance(does, str) else "")
        if self._opens_to_nobody(path, readers):
            page, changes, otherwise, readers = _names_no_readers, None, None, ALL_STAFF
        page, changes = self._limited(page), self._limited(changes)
        readers, otherwise = readers or self._default_readers(), self._limited(otherwise)
        opened_by: Any = " ".join(readers) if _names_several(readers) else readers
        access = Access(opened_by, buttons if changes else {})
        page = self._for_staff(self._admitted(access, page, otherwise), of=of)
        if changes is not None:
            changes = self._admitted(access, changes, otherwise)
            changes = self._for_staff(changes, shared, of=of, keeps=bool(buttons), shows=page)
        self._route(path, AddedPage(page, changes, access))

    def _opens_to_nobody(self, path: str, readers: object) -> bool:
        """Raising for such a page would leave the clinic without any pages."""
        if not self._adding or readers or "{handle}" in path:
            return False
        log.warning("%s, pages: %s opens to nobody; give it `readers`", self._adding, path)
        return True

    def _default_readers(self) -> StaffRoles:
        return CARE if self._adding else frozenset()

    def _limited(self, page: PageT) -> PageT:
        """An application's page, which decrypts less for a person who treats nobody."""
        if page is None or not self._adding:
            return page

        async def limited(request: web.Request) -> web.StreamResponse:
            with changed_request(shown=None if self.may(CARE) else Shown.ORDINARY):
                return await page(request)

        return cast("PageT", limited)

    def beside_form(self) -> AbstractContextManager[object]:
        """In a ``with`` block, save something that cannot wait for the form, such as a danger sign.

        The form does not count as saved by it, and keeps its draft.
        """
        return beside_the_request()

    def roles(self, of: StaffRoles | str) -> StaffRoles:
        """Return the staff roles allowed to call any of the operations named in ``of``.

        If ``of`` is already a set of roles, it is returned unchanged.
        """
        if not isinstance(of, str):
            return of
        return frozenset().union(*(allowed(each, self.node.functions) for each in of.split()))

    def may(self, operation: StaffRoles | str) -> bool:
        """Whether the signed-in user may call an operation, so that a page can offer it."""
        return has_role(self.node.sessions, self.roles(operation))

    def _admitted(self, access: Access, page: Page, otherwise: Page | None) -> Page:
        """``page`` for its readers, with each button and each change held against its operation."""
        require = partial(require_role, self.node.sessions)

        def admit(button: str) -> None:
            if operation := access.buttons.get(button, access.buttons.get("")):
                require(self.roles(operation))

        async def shown(request: web.Request) -> web.StreamResponse:
            if otherwise and not self.may(access.readers):
                with admitting(require):
                    return await otherwise(request)
            require(self.roles(access.readers))
            if request.method == "POST":
                await check_button(request, admit)
                if list(access.buttons) == [""]:  # before a large file is read
                    admit("")
            with admitting(require, lambda: note_change(self.node)):
                return await page(request)

        return shown

    def add_for_patients(
        self,
        path: str,
        page: Page,
        *,
        changes: Page,
        reader: Callable[[web.Request], bytes] = lambda _: b"",
    ) -> None:
        """Hang a page at ``path`` for the browser that was handed to patients.

        ``reader`` says whose card is open there, as an author of drafts.
        """

        def served(requested: Page) -> Page:
            async def admitted(request: web.Request) -> web.StreamResponse:
                with opening(OpenRequest(way=PATIENTS_PAGE)):  # a card stands in for a role
                    return await requested(request)

            async def answered(request: web.Request) -> web.StreamResponse:
                is_plain = not request.content_type.startswith("multipart/")
                is_form = request.method == "POST" and is_plain and is_ours(request)
                typed = await texts_sent(request) if is_form else {}
                author = self.drafts.patient_author(typed)
                if HEADER in request.headers or (author and author != reader(request)):
                    return await self._late_of_patient(request, typed, author, reader(request))
                if not self.visitors.serves_patients(request):
                    raise web.HTTPSeeOther("/signin")
                if request.method != "GET" and not is_ours(request):
                    return self.show(
                        request,
                        "sorry.html",
                        403,
                        title="This form came from another website, and was not accepted",
                    )
                self.visitors.touch(request)
                try:
                    with self._serving(request), self.node.sessions._hurrying():
                        once = partial(self._served_once, request, admitted)
                        if not author:
                            return await once()
                        return await self.drafts.serve(request, None, once, author)
                except Locked:
                    raise web.HTTPSeeOther("/signin") from None
                except P2pmedError as error:
                    return self.show(
                        request, "sorry.html", 400, title=error.sentence, hint=error.command_hint
                    )

            return answered

        self._route(path, AddedPage(served(page), served(changes), None))

    def add_unencrypted(self, path: str, page: Page, *, takes_forms: bool = False) -> None:
        """Serve ``path`` to anybody, also without TLS: only for what is sealed already."""
        for method in ("GET", "HEAD", "POST")[: 2 + takes_forms]:
            self.unencrypted[method, path] = page
            self.app.router.add_route(method, path, page)

    def lead(self, path: str, to: str) -> None:
        """Let ``path`` lead to another page."""

        async def led(request: web.Request) -> web.StreamResponse:
            raise web.HTTPSeeOther(to)

        self.add(path, led, readers=SIGNED_IN)

    def show(
        self, request: web.Request, template: str, status: int = 200, **words: Any
    ) -> web.Response:
        """A page made from a template. With ``person`` it has the strip that names the patient."""
        known, templates = self._known(request) | words, self._templates(request)
        with self._serving(request):
            text = templates.get_template(template).render(known)
            if _was_cut_short(request, words):
                notice = templates.get_template("partly.html").render(saved=request[SAVED])
                text = text.replace(MAIN, MAIN + notice, 1)
            text = self._for_roles(request)(self._with_own_links(request, text))
            text = self.words(request).punctuated(text)
            typed = texts_posted(request) if _is_refusal(status, words) else {}
            if typed and not self._has_booked(request, typed):
                text = as_left(request, text, typed) or text
            if typed or words.get("is_unsaved"):
                text = marked_unsaved(text)
            return self._answer(request, with_tokens(text), status, words.get("author", b""))

    async def show_long(self, request: web.Request, template: str, **words: Any) -> web.Response:
        """As ``show``, for a page that may list thousands of entries: other tasks run meanwhile."""
        known = self._known(request) | words
        with self._serving(request):
            pieces = self._templates(request).get_template(template).generate(known)
            text = "".join([each async for each in self.node.desk.paced(pieces)])
            text = self._with_own_links(request, text)
            text = await in_thread_if_large(len(text), self._for_roles(request), text)
            text = await in_thread_if_large(len(text), self.words(request).punctuated, text)
            return self._answer(request, with_tokens(text), web.HTTPOk.status_code, b"")

    def _has_booked(self, request: web.Request, typed: Typed) -> bool:
        """Then only its page knows which lines may come back without being saved twice."""
        return _has_saved(request) or self._once.has_booked(next(iter(typed.get(FIELD, ())), ""))

    def _known(self, request: web.Request) -> dict[str, Any]:
        """What every template may use."""
        for_patients = self.visitors.serves_patients(request)
        who = self.visitors.who(request)
        known = {
            "clinic": self.node.desk.clinic_name() or self._computer(),
            "computer": self._computer(),
            "practice": self.node.is_practice,
            "clock": self.node.clock.show(),
            "awaits_records": self.node.desk.asking.awaits_records,
            "node_findings": self.node.findings.now,
            "unseen": partial(unseen, self.node.desk.disk),
            "occasion": partial(occasion, self.node),
            "staff": who.begun.name if who and not for_patients else "",
            "unfinished_forms": self.drafts.count,
            "for_patients": for_patients,
            "path": request.path,
            "query": request.query_string,
            "nothing_saved": lambda: not _has_saved(request),
            "handle": self.handles.handle,
            "works_with": self.frame.shown(),
            "may": self.may,
            "reads_records": self.node.desk.reads_records(),
            "is_public": self._is_public(request.path),
            "chosen_texts": chosen_texts(request),
            "adds_laptops": lambda: self.node.laptops.has_key,
            "place_named": partial(place_named, self.node),
        }
        with self._serving(request):
            return {**known, **self.frame.variables(is_staff=bool(known["staff"]))}

    def _answer(self, request: web.Request, text: str, status: int, author: bytes) -> web.Response:
        """The page, with the drafts of its staff member, or of its ``author`` who is a patient."""
        for_patients, who = self.visitors.serves_patients(request), self.visitors.who(request)
        author = author if for_patients else b""
        is_staff = who and who.begun.name and not for_patients
        if (is_staff or author) and status in (web.HTTPOk.status_code, _REFUSED):
            text, restored = self.drafts.restored(request, text, author)
            if restored:
                template = self._templates(request).get_template("restored.html")
                notice = template.render(
                    restored=restored,
                    to=request.path_qs,
                    handle=self.handles.handle,
                    action=request.path if author else "/drafts",
                )
                text = text.replace(MAIN, MAIN + notice, 1)
        return web.Response(text=text, status=status, content_type="text/html")

    def _for_roles(self, request: web.Request) -> Callable[[str], str]:
        """What takes from a page the links and buttons that its reader would be refused."""
        is_staff = self.visitors.who(request) and not self.visitors.serves_patients(request)
        if not is_staff or (roles := own_roles(self.node.sessions)) == EVERY_ROLE:
            return str
        may, why = partial(self._may, frozenset(roles)), self.words(request).gettext(OTHER_ROLE)
        return partial(limited, path=request.path, may=may, why=why)

    def _may(self, roles: frozenset[str], path: str, button: str | None) -> bool:
        """Whether ``roles`` may open the page at ``path``, and press ``button`` if one is named."""
        if path.startswith("/acts/"):
            return not roles.isdisjoint(self.roles(path.removeprefix("/acts/")))
        # A patient's first page has another one for those who read no records.
        access = self.access.get(re.sub(r"^/p/[^/]+/", "/p/{handle}/", path))
        if access is None:
            return True
        pressed = None if button is None else access.buttons.get(button, access.buttons.get(""))
        needed = (self.roles(each) for each in (access.readers, pressed) if each)
        return all(each == ALL_STAFF or roles & each for each in needed)

    @contextmanager
    def _serving(self, request: web.Request) -> Iterator[None]:
        """The frame is p2pmed's own, also around an application's page, and knows the roles."""
        with self.node.sessions._serving(self.visitors.who(request)), changed_request(shown=None):
            yield

    async def person(self, request: web.Request, *, strip: bool = False) -> Any:
        """The patient whom the address names, ``{handle}``. Raises ``UnknownHandle``.

        ``strip``: for a page that shows nothing else of the record.
        """
        handle = request.match_info["handle"]
        return await self.frame.person(self.handles.patient(handle), handle, strip=strip)

    def language(self, request: web.Request) -> str:
        """The code of the language in which a request is answered."""
        requested = request.cookies.get(LANGUAGE) or self.node.desk.settings.language
        return chosen(requested, request.headers.get("Accept-Language", ""))

    def file_language(self, request: web.Request) -> str:
        """The same for a file, if its address asks for that; else empty, as programs expect."""
        return self.language(request) if "translated" in request.query else ""

    def words(self, request: web.Request) -> Language:
        """That language's sentences, dates and numbers."""
        return cast("Language", self._templates(request).globals["language"])

    def _templates(self, request: web.Request) -> Environment:
        code = self.language(request)
        resource = request.match_info.route.resource
        folders = self._own_folders.get(resource.canonical if resource else "", self.folders)
        words = self.frame.language_for(code)
        return templates_in(code, self.node.desk.settings.calendar, folders, words)

    def _is_public(self, path: str) -> bool:
        """Whether the page's form writes what every member reads."""
        buttons = self.access[path].buttons if path in self.access else {}
        name = str(next(iter(buttons.values()), "")).partition(".")[0]
        return any(each.public and each.name == name for each in self.functions)

    def _computer(self) -> str:
        return self.node.desk.describe(self.node.key).name or "This clinic"

    def _offered(self) -> frozenset[str]:
        return frozenset(each.name for each in self.node.offered())

    async def _served_once(
        self, request: web.Request, page: Page, ends: Sequence[bytes] = ()
    ) -> web.StreamResponse:
        try:
            # Before a form, the frame reads the patient's record too.
            with saving() as request[SAVED], skipping_unreachable() as reach:
                async with self.frame.serving(request):
                    answer = await self._once.serve(request, page, ends)
                    has_body = "Location" not in answer.headers and answer.status != 204
                    is_short = reach.is_partial and has_body
                    return self._incomplete(request, answer) if is_short else answer
        except SentBefore as again:
            if again.led_to:
                raise web.HTTPSeeOther(again.led_to) from None
            return self.show(request, "sent.html")

    def _incomplete(self, request: web.Request, answer: web.StreamResponse) -> web.Response:
        """The page, saying that it lacks old records. A file cannot say so, and is refused."""
        if not isinstance(answer, web.Response) or answer.content_type != "text/html":
            raise OutOfReach
        if MAIN not in (text := answer.text or ""):
            raise OutOfReach
        notice = self._templates(request).get_template("incomplete.html").render()
        answer.text = text.replace(MAIN, MAIN + notice, 1)
        return answer

    def _for_staff(
        self,
        page: Page,
        shared: Shared | None = None,
        *,
        of: str = "",
        keeps: bool = False,
        shows: Page | None = None,
    ) -> Page:
        """``shows`` is the page that has the form which ``page`` takes."""

        async def served(request: web.Request) -> web.StreamResponse:
            name = shared(request) if shared else None
            _keep_unsent(request)
            is_form = request.method == "POST" and is_ours(request)
            with self._serving(request):
                with self.node.sessions._hurrying():
                    late = await self._late(request, name, keeps) if is_form else None
                return await in_time(request, name) if late is None else late

        async def in_time(request: web.Request, name: bytes | None) -> web.StreamResponse:
            if not self.visitors.knows(request):
                raise web.HTTPSeeOther(f"/signin?to={quote(_path(request.path_qs))}")
            if request.method != "GET" and not is_ours(request):
                return self.show(
                    request,
                    "sorry.html",
                    403,
                    title="This form came from another website, and was not accepted",
                )
            sessions = self.node.sessions
            self._lead_to_what_is_left(request)
            self.visitors.touch(request)
            try:
                if of and of not in self._offered():
                    raise not_offered(of)
                with sessions._hurrying(), self.frame.for_staff():
                    if request.method != "POST":
                        return await self._served_once(request, page)
                    return await self.drafts.serve(
                        request, name, partial(self._served_once, request, page)
                    )
            except Locked:
                raise web.HTTPSeeOther(f"/signin?to={quote(_path(request.path_qs))}") from None
            except P2pmedError as error:
                return await self._refused(request, shows, error)

        return served

    async def _refused(
        self, request: web.Request, shows: Page | None, error: P2pmedError
    ) -> web.Response:
        if (again := await self._form_again(request, shows, error)) is not None:
            return again
        status = 404 if isinstance(error, UnknownHandle) else _REFUSED
        back = page_before(request) if request.method == "POST" else ""
        return self.show(
            request, "sorry.html", status, title=error.sentence, hint=error.command_hint, back=back
        )

    async def _form_again(
        self, request: web.Request, shows: Page | None, error: P2pmedError
    ) -> web.Response | None:
        """The page of a form that has raised ``error``, with that and with what was typed."""
        if shows is None or isinstance(error, Denied | UnknownHandle) or _UNSENT not in request:
            return None
        is_plain = not request.content_type.startswith("multipart/")
        typed = await texts_sent(request) if is_plain else texts_read(request)
        if self._has_booked(request, typed):
            return None
        try:
            answer = await shows(request[_UNSENT])
        except web.HTTPException:
            return None
        is_page = isinstance(answer, web.Response) and answer.content_type == "text/html"
        text = as_left(request, cast("web.Response", answer).text or "", typed) if is_page else None
        if text is None:
            return None
        notice = self._templates(request).get_template("refused_form.html").render(error=error)
        text = text.replace(MAIN, MAIN + self.words(request).punctuated(notice), 1)
        return web.Response(text=marked_unsaved(text), status=_REFUSED, content_type="text/html")

    def _lead_to_what_is_left(self, request: web.Request) -> None:
        """Redirect a person who must change her passphrase first, or who has no role."""
        who, sessions = self.visitors.who(request), self.node.sessions
        if who is None or request.path == OWN_SECRETS:
            return
        if staff_of(sessions).people.must_change(who.begun.person):
            raise web.HTTPSeeOther(OWN_SECRETS)
        if request.path != TAKE_OVER and has_no_role(sessions):
            raise web.HTTPSeeOther(TAKE_OVER)

    # --- drafts -----------------------------------------------------------------------------

    async def _late(
        self, request: web.Request, shared: bytes | None, keeps: bool
    ) -> web.StreamResponse | None:
        """Keep a form that comes as a draft, or after its sign-in has ended; else ``None``."""
        is_draft, is_in = HEADER in request.headers, self.visitors.knows(request)
        if is_in and not is_draft:
            is_plain = not request.content_type.startswith("multipart/")
            texts = repr(await texts_sent(request)) if is_plain else ""
            if not self.handles.has_ended(f"{request.path_qs} {texts}"):
                return None
        person, page = self.visitors.last_person(request), "/"
        if not person or not (keeps or request.path.startswith("/acts/")):
            return web.Response(status=204) if is_draft else None
        typed = await texts_sent(request)
        is_booked = self._once.has_booked(next(iter(typed.get(FIELD, ())), ""))
        if not is_booked:
            page = await self.drafts.keep(request, typed, person, shared)
        if is_draft:
            return web.Response(status=204)
        if is_booked:
            return self.show(request, "sent.html")
        raise web.HTTPSeeOther(self.handles.renewed(page) if is_in else "/signin?kept=1")

    async def _late_of_patient(
        self, request: web.Request, typed: Typed, author: bytes, reader: bytes
    ) -> web.StreamResponse:
        """Keep a patient's form that comes as a draft, or after the card has gone."""
        if author and not self._once.has_booked(next(iter(typed.get(FIELD, ())), "")):
            await self.drafts.keep(request, typed, author, None)
        if HEADER not in request.headers:
            raise web.HTTPSeeOther(request.path)
        if author and author == reader:
            self.visitors.touch(request)
        return web.Response(status=204)

    async def _unfinished(self, request: web.Request) -> web.StreamResponse:
        drafts = [*self.drafts.own()]
        people = await self.frame.people(
            [each.patient for each in drafts if each.patient != NOBODY]
        )
        rows = [(each, people.get(each.patient), self.handles.handle(each.name)) for each in drafts]
        return self.show(request, "drafts.html", drafts=rows[::-1])

    async def _discarded(self, request: web.Request) -> web.StreamResponse:
        form = await request.post()
        await self.drafts.drop(self.handles.patient(str(form.get("drop", ""))))
        to = str(form.get("to", "/drafts"))
        raise web.HTTPSeeOther(f"{_path(to)}?{urlsplit(to).query}".removesuffix("?"))

    file = staticmethod(static_file)

    # --- signing in -------------------------------------------------------------------------

    async def _signin(self, request: web.Request) -> web.StreamResponse:
        return self._asked_who(request, to=_path(request.query.get("to", "/")))

    def _asked_who(
        self, request: web.Request, *, to: str, fault: str = "", status: int = 200
    ) -> web.StreamResponse:
        people = self._people()
        return self.show(
            request,
            "signin.html",
            status,
            people=[each for each in people if each != ENVELOPE],
            has_envelope=ENVELOPE in people and staff_of(self.node.sessions).county is None,
            lacks_administrator=staff_of(self.node.sessions).accounts.lacks_administrator(),
            to=to,
            fault=fault,
            after=request.query,
        )

    def _people(self) -> list[str]:
        sessions = self.node.sessions
        county = staff_of(sessions).county
        return county.names() if county else [e.name for e in sessions._staff()]

    async def _envelope(self, request: web.Request) -> web.StreamResponse:
        """Set one person's passphrase by the envelope's words."""
        people, fault, chosen = [each for each in self._people() if each != ENVELOPE], "", ""
        accounts = staff_of(self.node.sessions).accounts
        coming = accounts.administrators_elsewhere() if accounts.lacks_administrator() else []
        if request.method == "POST":
            if not is_ours(request):
                return self.show(
                    request,
                    "sorry.html",
                    403,
                    title="This form came from another website, and was not accepted",
                )
            form = await request.post()
            chosen, paper, code, words, again = (
                str(form.get(each, "")).strip()
                for each in ("person", "envelope", "code", "words", "words_again")
            )
            try:
                if words != again:
                    raise Invalid(
                        "the two entries do not match, so nothing was changed",
                        hint="type it once more",
                    )
                start = form.get("start") == "new"
                await use_envelope(self.node, paper, words, chosen, start=start, code=code)
            except (*INPUT_ERRORS, Locked, Denied) as error:
                fault = error.with_hint
            else:
                raise web.HTTPSeeOther("/signin?changed=1")
        status = 403 if fault else 200
        return self.show(
            request,
            "envelope.html",
            status,
            people=[*people, *coming],
            coming=coming,
            needs_code=accounts.envelope_needs_code(),
            chosen=chosen,
            fault=fault,
        )

    async def _sign_in(self, request: web.Request) -> web.StreamResponse:
        if not is_ours(request):
            return self.show(
                request,
                "sorry.html",
                403,
                title="This form came from another website, and was not accepted",
            )
        form = await request.post()
        to = _path(str(form.get("to", "/")))
        person, words = str(form.get("person")), str(form.get("words"))
        try:
            answer = web.HTTPSeeOther(to)
            await self.visitors.sign_in(request, answer, person, words)
        except (*INPUT_ERRORS, Locked) as error:
            fault = error.with_hint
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


async def _names_no_readers(request: web.Request) -> web.StreamResponse:
    raise Denied(
        "this page does not say who may open it", hint="its application must give it `readers`"
    )


def _names_several(readers: object) -> TypeGuard[tuple[str, ...]]:
    """Whether ``readers`` is a tuple of operation names, not of roles, which are strings too."""
    return isinstance(readers, tuple) and not any(isinstance(e, StaffRole) for e in readers)


def _path(text: str) -> str:
    """A path of this site, whatever was asked for; with what a program asked, if one did."""
    parts = urlsplit(text)
    inside = not parts.scheme and not parts.netloc and parts.path.startswith("/")
    if not inside or parts.path.startswith("//"):
        return "/"
    return f"{parts.path}?{parts.query}" if parts.path.startswith(PROGRAMS) else parts.path


def _has_saved(request: web.Request) -> bool:
    return request.method == "POST" and SAVED in request and bool(request[SAVED].ids)


def _keep_unsent(request: web.Request) -> None:
    """A request can be copied only before its form is read, which a middleware may have done."""
    if request.method == "POST":
        with suppress(RuntimeError):
            request[_UNSENT] = request.clone(method="GET")


def _is_refusal(status: int, words: Mapping[str, Any]) -> bool:
    """After a colleague's change (409), a page shows the merged values instead."""
    has_failed = status >= _REFUSED or bool(words.get("fault"))
    return has_failed and status != web.HTTPConflict.status_code


def _was_cut_short(request: web.Request, words: Mapping[str, Any]) -> bool:
    """Whether a form has saved something, and then met an error that its page shows or hides."""
    has_failed = SAVED in request and (request[SAVED].has_failed or words.get("fault"))
    return bool(has_failed) and _has_saved(request)
