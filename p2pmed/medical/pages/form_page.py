"""A page with a form: when a button fails, the page comes again with the error and the input."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, TypeAlias

from aiohttp import web

from p2pmed.aio.threads import in_thread
from p2pmed.errors import P2pmedError
from p2pmed.medical.pages.photos import read_form, read_photo
from p2pmed.medical.pages.site_types import Site


class TypedFormFields(dict[str, str]):
    """What was typed; a field that the form does not have is empty."""

    def __missing__(self, name: str) -> str:
        return ""


class FormPage:
    """One request for a page, with what its form sent."""

    def __init__(self, site: Site, request: web.Request) -> None:
        self.site, self.request, self.node = site, request, site.node
        self.typed, self.photos = TypedFormFields(), list[bytes]()
        self.fault: P2pmedError | None = None
        self.read_as = ""
        self.results: dict[str, Any] = {}
        """Variables of the template that a button has set."""

    def named(self, part: str = "handle") -> bytes:
        """What a handle in the address stands for; by default the patient."""
        return self.site.handles.patient(self.request.match_info[part])

    def done(self, **results: Any) -> None:
        """Empty the form, and keep ``results`` for the template."""
        self.typed, self.results = TypedFormFields(), results

    def show(self, template: str, **variables: Any) -> web.Response:
        """The template, which is also given ``typed``, ``fault`` and the results."""
        known = {"typed": self.typed, "fault": self.fault, **variables, **self.results}
        status = 400 if self.fault else 200
        return self.site.show(self.request, template, status, read_as=self.read_as, **known)


Show: TypeAlias = Callable[[FormPage], Awaitable[web.StreamResponse]]
Press: TypeAlias = Callable[[FormPage], Awaitable[web.StreamResponse | None]]


def add_form(site: Site, path: str, show: Show, press: Press, scan: str = "", **who: Any) -> None:
    """Serve a page, which also follows ``press`` unless that answers or redirects.

    ``scan`` is the field for a photographed code; ``who`` is as for ``Site.add``.
    """

    async def pressed(request: web.Request) -> web.StreamResponse:
        page = FormPage(site, request)
        try:
            sent = await read_form(request)
            page.typed, page.photos, page.read_as = (
                TypedFormFields(sent.texts),
                sent.files,
                sent.read_as,
            )
            if not request.content_type.startswith("multipart/"):  # spaces count in a passphrase
                page.typed["words"] = str((await request.post()).get("words", ""))
            if scan and sent.files:
                page.typed[scan] = await in_thread(read_photo, sent.files[0])
            if (answer := await press(page)) is not None:
                return answer
        except P2pmedError as error:
            page.fault = error
        return await show(page)

    site.add(path, lambda request: show(FormPage(site, request)), changes=pressed, **who)
