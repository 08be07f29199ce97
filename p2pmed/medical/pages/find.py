"""Find a person by card, name or telephone, or a page, form or medicine by its words, in one box.

Rule: a scanner types a card's text or number and presses Enter; one exact match opens at once.
Several are listed, and so is a name that only begins so, or is like it: it may be somebody else's.
What was typed stays in the form and comes into no address.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from typing import Any, Final
from urllib.parse import quote

from aiohttp import web

from p2pmed.app.web.pages.frame import Tab
from p2pmed.app.web.pages.task_search import tasks
from p2pmed.errors import INPUT_ERRORS, DecodeError, Denied
from p2pmed.functions.roles import FRONT_DESK_ROLES
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.countries import country_of
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.people import Row, people_rows
from p2pmed.medical.pages.photos import posted
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.treat import ask_for_card, is_stranger
from p2pmed.medical.patient.registration.pages import blank
from p2pmed.medical.patient.search import FoundPatient
from p2pmed.medical.patient.search.patient_lookup import begins_so, has_words
from p2pmed.medical.record.cards import CARD_PREFIX
from p2pmed.medical.record.names.name_prefixes import asked_beginnings, begins, written_names
from p2pmed.medical.record.names.person_query import BIRTH_REASONS, PHONE_END
from p2pmed.medical.record.names.romanisation import is_han
from p2pmed.node.roles import has_role
from p2pmed.wire.typed_codes import read_digits

TYPED_CHARS_MAX: Final = 512
"""A card's text has at most 300."""
ROWS_MAX: Final = 5


def add_finding(site: Site) -> None:
    """``/find``."""

    async def asked(request: web.Request) -> web.StreamResponse:
        return _form(site, request)

    async def found(request: web.Request) -> web.StreamResponse:
        typed = (await posted(request, "who")).get("who", "")[:TYPED_CHARS_MAX]
        try:
            return await _found(site, request, typed) if typed else await asked(request)
        except (*INPUT_ERRORS, Denied):  # where no person can be searched, tasks still can
            if not (some := tasks(site, request, typed)):
                raise
            return site.show(request, "acts.html", look=typed, tasks=some)

    site.add("/find", asked, changes=found, does="", readers="find.patient")


def _form(site: Site, request: web.Request, *, card: str = "") -> web.StreamResponse:
    """``card`` was shown by a visitor whose record has not come."""
    empty: dict[str, Any] = {
        "typed": "",
        "found": None,
        "alike": (),
        "is_like": False,
        "faults": {},
    }
    return site.show(
        request, "find.html", fields=blank(shows=card), has_not_come=bool(card), **empty
    )


async def _found(site: Site, request: web.Request, typed: str) -> web.StreamResponse:
    """The one whom ``typed`` names, or a list."""
    node, kind = site.node, country_of(site.node.desk).identity
    is_identity = kind is not None and kind.is_meant(typed)
    is_name = not is_identity and any(map(str.isalpha, typed))
    with contextlib.suppress(DecodeError):
        scanned = await node.cards.fetched(typed)
        if node.cards.is_from_elsewhere(scanned) and not node.cards.known(scanned.card.patient):
            if visit := node.hooks.visit_of(typed):
                raise web.HTTPSeeOther(f"/p/{site.handles.handle(visit)}")
            return _form(site, request, card=typed)
    people = [(one, await node.people.details(one)) for one in by_card(node, typed)]
    more, closed, unread = False, 0, 0
    is_sure, is_birth = bool(people), False
    if not people:
        answer = await node.search._by_text(typed)
        people = [(each.patient, each.demographics) for each in answer.patients]
        more, closed, unread = answer.more, answer.closed, answer.unread
        reasons = _reasons(answer.patients)
        is_sure = _is_whole_number(typed, reasons, is_name=is_name)
        is_birth = not reasons.isdisjoint(BIRTH_REASONS)
    rows = await people_rows(site, people)
    names = [name for row in rows for name in (row.name, *row.names)]
    is_sure = is_sure or any(has_words(name, typed) for name in names)
    if len(rows) == 1 and is_sure and not (more or closed or unread):
        is_scan = typed.startswith(CARD_PREFIX) and has_role(node.sessions, FRONT_DESK_ROLES)
        if is_scan and is_stranger(node, people[0][0]):
            return await ask_for_card(site, request, rows[0].handle, card=typed)
        raise web.HTTPSeeOther(f"/p/{rows[0].handle}")
    fields = blank(**{"name" if is_name else "identity" if is_identity else "phone": typed})
    faults, may_be_task = {}, not is_sure and len(typed) > (2 if rows and typed.isascii() else 1)
    medicines = _medicines(site, request, typed) if is_name and not rows else []
    if kind and is_identity and not rows:
        try:
            kind.read(typed, clinic_today(node))
        except INPUT_ERRORS as error:
            faults["identity"] = error.with_hint
    written = [row for row in rows if _is_written_so(row, typed)]
    return site.show(
        request,
        "find.html",
        typed=typed,
        found=written or rows,
        alike=[row for row in rows if written and row not in written],
        tasks=[*tasks(site, request, typed), *medicines] if may_be_task else (),
        is_like=not (is_sure or written or is_birth),
        more=more,
        closed=closed,
        unread=unread,
        awaits_patients=bool(await node.desk.awaited()),
        fields=fields,
        faults=faults,
        is_own_part=bool(node.desk.scope.held),
    )


def _reasons(found: Iterable[FoundPatient]) -> set[str]:
    return {reason for each in found for reason in each.reasons}


def _is_whole_number(typed: str, reasons: set[str], *, is_name: bool) -> bool:
    """A birth date and a telephone's last digits are not: they may find somebody else."""
    if is_name:
        return "identifier" in reasons
    return len(typed) != PHONE_END and reasons.isdisjoint(BIRTH_REASONS)


def _is_written_so(row: Row, typed: str) -> bool:
    """Whether a name has the typed words or letters; a Chinese one also in pinyin or initials."""
    names = (row.name, *row.names)
    chinese = written_names((name,) for name in names if any(map(is_han, name)))
    if begins(asked_beginnings(typed), chinese):
        return True
    return any(has_words(name, typed) or begins_so(name, typed) for name in names)


def _medicines(site: Site, request: web.Request, typed: str) -> list[Tab]:
    """The rows of the list that ``typed`` names. The address has the row's name, not the typed."""
    may_read = has_role(site.node.sessions, site.roles("medicines.find"))
    if not may_read or "medicines" not in site.frame.shown():
        return []
    found = site.node.medicines.find(typed[:80], language=site.language(request)).medicines
    where = site.words(request).told("Stock")
    return [Tab(f"/stock?q={quote(e.shown)}", e.shown, about=where) for e in found[:ROWS_MAX]]


def by_card(node: Node, typed: str) -> list[bytes]:
    """Whose card it is, by the text that a scanner reads or by its number of seven digits.

    Raises ``Denied`` for a card that was reported lost.
    """
    with contextlib.suppress(DecodeError):
        scanned = node.cards.scan(typed)
        if scanned.revoked:
            raise Denied(
                "this card was reported lost",
                hint=(
                    "keep the card, and find the person by name: whoever brought it may not be "
                    "its owner"
                ),
            )
        if not node.cards.known(scanned.card.patient):
            node.cards.must_not_be_from_elsewhere(scanned)
        return [scanned.card.patient]
    with contextlib.suppress(DecodeError):
        held = [row for _, row in node.cards.by_number(read_digits(typed)) if not row.revoked]
        return list(dict.fromkeys(row.patient for row in held))
    return []


async def rows_found(site: Site, typed: str) -> list[Row]:
    """Find people by a card, name or number, for a form that lets one of them be chosen."""
    node = site.node
    people = [(one, await node.people.details(one)) for one in by_card(node, typed)]
    if typed and not people:
        answer = await node.search._by_text(typed)
        people = [(each.patient, each.demographics) for each in answer.patients]
    return await people_rows(site, people)
