"""What a clinic adds to every page: patients, their choices of secrecy, menus and alerts."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any

from aiohttp import web

from p2pmed.app.web.pages.field_labels import ALIKE
from p2pmed.app.web.pages.frame import Frame, Tab
from p2pmed.app.web.pages.uploads import take_choices
from p2pmed.functions.calendars import Calendar
from p2pmed.functions.function import DeclaredOperation, Parameter
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.care.certificates.papers import PREFIX as PAPER
from p2pmed.medical.care.prescriptions.sheet import PREFIX as SHEET
from p2pmed.medical.care.visits.unfinished_forms import Unfinished
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.secrecy import choose, with_restriction_choices
from p2pmed.medical.pages import pickers
from p2pmed.medical.pages.desks import desks_of
from p2pmed.medical.pages.menu import MENU, UNDER, destinations, tabs
from p2pmed.medical.pages.person import OpenedPatient, open_patient_for_page
from p2pmed.medical.pages.record_translation import ClinicLanguage, language_in
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.switches import Switches
from p2pmed.medical.record.cards import CARD_PREFIX, EMERGENCY_PREFIX
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.keyring import EVERY_CATEGORY
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.medical.record.policy import ORDINARY, RESTRICTED_CATEGORIES
from p2pmed.medical.supply.medicines.rulebook.in_force import law_at
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.node.roles import has_role
from p2pmed.sentences import say


class ClinicFrame(Frame):
    site: Site
    language = ClinicLanguage
    folders = (Path(__file__).parent / "templates",)
    printed = (PAPER, SHEET, CARD_PREFIX, EMERGENCY_PREFIX)

    def language_for(self, code: str) -> Callable[[str, Calendar], ClinicLanguage]:
        # English names are the same everywhere, so those templates are compiled once.
        return ClinicLanguage if code == "en" else language_in(country_of(self.site.node.desk).code)

    def variables(self, *, is_staff: bool) -> Mapping[str, Any]:
        node = self.site.node
        return {
            "outbreak_alerts": lambda: node.outbreaks.alerts(),  # noqa: PLW0108 (if offered)
            "safety_reports": lambda: node.trials.reports(),  # noqa: PLW0108 (if offered)
            "disputes_due": lambda: node.arbitration.due(),  # noqa: PLW0108 (if offered)
            "judged_places": node.findings.places,
            "closing": node.closing,
            "reader_names": self._reader_names,
            "part_named": lambda each: ALIKE.get(each, each.replace("_", " ")),
            "is_whole_record": frozenset(EVERY_CATEGORY).issubset,
            "has_ordinary_parts": frozenset(ORDINARY).issubset,
            "restricted_parts": sorted(RESTRICTED_CATEGORIES),
            "identity": lambda: country_of(node.desk).identity,
            "weighs_in_jin": is_staff and country_of(node.desk).weighs_in_jin,
            "country": lambda: law_at(node.state(), own_place(node.desk)),
            "notified": lambda illness: node.outbreaks.notified(illness),  # noqa: PLW0108
            "treats_here": lambda: node.reports.treats,
            "desks": desks_of(node) if is_staff else [],
            "destinations": destinations(self.site, self.shown()) if is_staff else {},
            "tab_above": UNDER,
            "tabs_of": self._tabs_of,
            "asks_to_open": self._asks_to_open,
        }

    def shown(self) -> frozenset[str]:
        return self.site.shared(Switches).shown()

    def pages(self, handle: str) -> Iterable[Tab]:
        if handle:
            return self._tabs_of(handle, more=("search of a patient",))
        groups = (each for each in MENU if "patient" not in each)
        return [tab for group in groups for tab in tabs(self.site, group, self.shown())]

    def _tabs_of(self, handle: str, died: str = "", more: Sequence[str] = ()) -> list[Tab]:
        groups = ("patient",) if died else ("patient", "living patient", *more)
        found = (tab for group in groups for tab in tabs(self.site, group, self.shown()))
        return [tab._replace(path=tab.path.format(handle=handle)) for tab in found]

    def _asks_to_open(self) -> int:
        """How many colleagues wait for this person to agree to an emergency."""
        node = self.site.node
        if not has_role(node.sessions, self.site.roles("emergency.second")):
            return 0
        return sum(each.row.first != node.sessions.person for each in node.emergency.asks.waiting())

    def for_staff(self) -> AbstractContextManager[object]:
        # A booking or a prescription may follow any page: a pseudonym would tell whose.
        return self.site.node.reader.operation()

    @asynccontextmanager
    async def serving(self, request: web.Request) -> AsyncIterator[None]:
        """Wrap a web request: apply the user's privacy choices, and log each record read once."""
        node = self.site.node
        handle = request.match_info.get("handle", "") if request.path.startswith("/p/") else ""
        self._leave_erased(request, handle)
        with with_restriction_choices(), node.reader.once():
            await take_choices(request, choose)
            yield

    def _leave_erased(self, request: web.Request, handle: str) -> None:
        """Lead from any page about an erased person to the one that says so.

        The forms of operations stay: one of them tells how far the erasure has come.
        """
        node, handles = self.site.node, self.site.handles
        handle = handle or request.query.get("for", "")
        record = f"/p/{handle}"
        if handle in handles and not (request.path == record or request.path.startswith("/acts/")):
            linked = node.linking.person(handles.patient(handle))
            if all(is_erased(node.state(), each) for each in linked):
                raise web.HTTPSeeOther(record)

    @property
    def drafts(self) -> Unfinished:
        return self.site.node.visits._unfinished

    async def person(self, subject: bytes, handle: str, *, strip: bool) -> OpenedPatient:
        return await open_patient_for_page(self.site.node, subject, handle, strip=strip)

    async def people(self, subjects: Iterable[bytes]) -> Mapping[bytes, Any]:
        return await self.site.node.visits._people(subjects)

    def subject_of(self, digits: str) -> bytes:
        first = bytes.fromhex(digits)
        found = [first + rest for rest, _ in PATIENT_TABLE.scan(self.site.node.state(), first)]
        return found[0] if len(found) == 1 else b""

    def options(
        self, operation: DeclaredOperation, parameter: Parameter
    ) -> Sequence[tuple[str, str]]:
        return pickers.options(self.site.node, operation, parameter)

    def suggestions(
        self, operation: DeclaredOperation, parameter: Parameter
    ) -> Sequence[tuple[str, str]]:
        return pickers.suggestions(self.site.node, operation, parameter)

    async def candidates(self, typed: str, chosen: str) -> Sequence[Any]:
        return await pickers.patients_for(self.site, typed, chosen)

    def audience(self, subject: bytes) -> Callable[[], Any]:
        return partial(self.site.node.closing.audience, subject)

    def _reader_names(self, names: tuple[str, ...]) -> list[str]:
        """Leave out the clinic's single laptops where all of it reads."""
        node = self.site.node
        place = own_place(node.desk)
        if say("everybody at {0}", place) not in names:
            return [*names]
        laptops = {row.name for _, row in MEMBER_TABLE.scan(node.state()) if row.place == place}
        return [each for each in names if each not in laptops]
