"""A form and its saving are one reading of the record, so saving a visit is one commit.

Rule: only what was audited when the form was shown is left out, for the same sign-in, and for half
an hour. A record that has arrived since, or a form that was not shown here, is audited as always.
"""

from __future__ import annotations

from typing import Final

from aiohttp import web

from p2pmed.app.web.pages.site import Page
from p2pmed.medical.care.visits.sheet import own_visits
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.patient.chart import chart_origins
from p2pmed.medical.record.access.request import Audited

OPEN_MS: Final = 30 * 60_000
FORMS_MAX: Final = 256


class OpenForms:
    """What the forms of visits have audited, by the handle, which names patient and sign-in."""

    def __init__(self, site: Site) -> None:
        self._reader = site.node.reader
        self._forms: dict[str, tuple[int, frozenset[Audited]]] = {}
        self._clock = site.node.desk.clock

    def shown(self, page: Page) -> Page:
        """``page``, which shows a form."""

        async def served(request: web.Request) -> web.StreamResponse:
            handle, now = request.match_info["handle"], self._clock.wall_ms()
            with self._reader.once() as audited:
                answer = await page(request)
            self._forms.pop(handle, None)
            self._forms[handle] = now, frozenset(audited)
            if len(self._forms) > FORMS_MAX:
                del self._forms[next(iter(self._forms))]
            return answer

        return served

    def sent(self, page: Page) -> Page:
        """``page``, which checks or saves that form."""

        async def served(request: web.Request) -> web.StreamResponse:
            at, audited = self._forms.get(request.match_info["handle"], (0, frozenset()))
            is_open = 0 <= self._clock.wall_ms() - at < OPEN_MS
            with self._reader.once(audited if is_open else ()):
                return await page(request)

        return served


def named_visit(site: Site, person: OpenedPatient, handle: str) -> bytes:
    """Find the visit given in a URL, or else the patient's last visit at this facility.

    Empty if there is no such visit, or it was withdrawn.
    """
    own = [each.id for each in own_visits(site.node, person.opened)]
    if not handle:
        return own[-1] if own else b""
    record = chart_origins(person.opened).event.get(site.handles.patient(handle), b"")
    return record if record in own else b""
