"""``Frame``: what an application adds to every page, and to the generated forms."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, nullcontext
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from p2pmed.app.web.pages.languages import Language
from p2pmed.node.functions import no_medicine

if TYPE_CHECKING:
    from aiohttp import web

    from p2pmed.app.web.pages.drafts import DraftStore
    from p2pmed.app.web.pages.site import Site
    from p2pmed.functions.calendars import Calendar
    from p2pmed.functions.function import DeclaredOperation, Parameter
    from p2pmed.node.node import Node


class Tab(NamedTuple):
    """A page in a menu, or among what a search finds."""

    path: str
    label: str
    function: str = ""
    """It is shown only where this one is switched on."""
    about: str = ""
    """By which it is found too; if empty, its function's help."""


class Frame:
    """``site.frame``, from ``Application.frame``. The defaults know no patient."""

    language: Callable[[str, Calendar], Language] = Language
    folders: tuple[Path, ...] = ()
    """Of templates. ``frame-parts.html`` in one of them fills the slots of ``layout.html``."""
    printed: tuple[str, ...] = ()
    """An answer's texts that begin with one of these are drawn as codes to scan."""

    def __init__(self, site: Site[Node]) -> None:
        self.site = site

    def language_for(self, code: str) -> Callable[[str, Calendar], Language]:
        """The ``language`` that this site uses for the language ``code``."""
        return self.language

    def variables(self, *, is_staff: bool) -> Mapping[str, Any]:
        """What every template may use, beside the site's own variables."""
        return {"desks": ()}

    def shown(self) -> frozenset[str]:
        """The names of the functions that menus, buttons and the search show."""
        return frozenset(each.name for each in self.site.node.offered())

    def pages(self, handle: str) -> Iterable[Tab]:
        """What the search finds beside generated forms; with ``handle``, of that patient."""
        return ()

    def for_staff(self) -> AbstractContextManager[object]:
        """A block around each request of a signed-in staff member."""
        return nullcontext()

    def serving(self, request: web.Request) -> AbstractAsyncContextManager[object]:
        """A block around each page, for staff or not."""
        return nullcontext()

    @property
    def drafts(self) -> DraftStore:
        """Where unsaved forms are kept."""
        raise no_medicine()

    async def person(self, subject: bytes, handle: str, *, strip: bool) -> Any:
        """See ``Site.person``."""
        raise no_medicine()

    async def people(self, subjects: Iterable[bytes]) -> Mapping[bytes, Any]:
        """The ``name`` and ``birth_date`` of those that can be read here."""
        return {}

    def subject_of(self, digits: str) -> bytes:
        """The one subject whose number begins with these hex digits; else empty."""
        return b""

    def options(
        self, operation: DeclaredOperation, parameter: Parameter
    ) -> Sequence[tuple[str, str]]:
        """Every value that a field can have, with its label; empty for a field that is typed."""
        return ()

    def suggestions(
        self, operation: DeclaredOperation, parameter: Parameter
    ) -> Sequence[tuple[str, str]]:
        """What a field for typing offers."""
        return ()

    async def candidates(self, typed: str, chosen: str) -> Sequence[Any]:
        """Whom a field offers: those whom ``typed`` could mean, or the ``chosen`` handle."""
        return ()

    def audience(self, subject: bytes) -> Callable[[], Any] | None:
        """Finds who will read what a form writes about ``subject``."""
        return None
