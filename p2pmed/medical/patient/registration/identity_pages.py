"""Who a patient is, put right; and the patient's card: ``/p/HANDLE/who``."""

from __future__ import annotations

from functools import partial
from typing import Any, Final

import segno
from aiohttp import web
from markupsafe import Markup

from p2pmed.app.web.pages.edits import SHOWN, as_shown, merged, shown_in
from p2pmed.errors import INPUT_ERRORS, Conflict, Denied, Invalid
from p2pmed.functions.calendars import calendar_day, lived_date
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.display.names import is_former_name
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.patient.registration.pages import typed_identity
from p2pmed.medical.patient.registration.typed_person import DEATHS, with_identity
from p2pmed.medical.patient.search import must_have_own_number
from p2pmed.medical.record.access.open_details import open_secrets
from p2pmed.medical.record.cards import fallback_number
from p2pmed.medical.record.person import Correction
from p2pmed.medical.record.typed.fields import DIED
from p2pmed.sentences import field_and_fault

FIELDS: Final = ("name", "born", "sex", "phone", "address", "died", "identity")
LABELS: Final = {"born": "Born", "died": "Died", "sex": "Sex", "phone": "Telephone"}
ABOUT: Final = {
    "birth": "born",
    "death": "died",
    "died": "died",
    "name": "name",
    "ident": "identity",
}
"""Which field a fault is about, by a part of the name that the error gives it."""


def add_identity(site: Site) -> None:
    """The page and its forms."""

    async def asked(request: web.Request) -> web.StreamResponse:
        person = await site.person(request, strip=True)
        return _form(site, request, person, _fields(site, person))

    async def changed(request: web.Request) -> web.StreamResponse:
        person, form = await site.person(request, strip=True), await request.post()
        typed = {name: str(form.get(name, "")).strip() for name in FIELDS}
        before = _fields(site, person)
        fields, clashes = merged(shown_in(form.get(SHOWN)), typed, before)
        change = {name: text for name, text in fields.items() if text != before[name]}
        fields["renamed"] = "yes" if "renamed" in form else ""
        if clashes:
            theirs = [(LABELS.get(name), before[name]) for name in clashes]
            return _form(site, request, person, fields, 409, clashes=theirs)
        return await _save(site, request, person, fields, change)

    async def lead(request: web.Request) -> web.StreamResponse:
        raise web.HTTPSeeOther(f"/p/{request.match_info['handle']}/who")

    site.add("/p/{handle}/who", asked, changes=changed, does="patient.correct")
    site.add("/p/{handle}/card", lead, changes=partial(_card, site), does="card.issue")


async def _save(
    site: Site,
    request: web.Request,
    person: OpenedPatient,
    fields: dict[str, str],
    change: dict[str, str],
) -> web.StreamResponse:
    form = await request.post()
    try:  # what was typed comes back with the reason
        if not change:
            raise Conflict(
                "you have not changed any of the details", hint="correct a field, then save"
            )
        is_alive = change.get("died") == ""
        raw = await site.node.people.known(person.patient) or b"{}"
        correct = partial(_corrected, site, raw, change, renamed="renamed" in form)
        before = await open_secrets(raw)
        seen = {*before, *map(str, form.getall("seen_text", ()))}
        raw = await site.node.desk.by_size(len(raw), correct)
        if change.get("identity"):
            await must_have_own_number(site.node, person.patient, raw)
        left_open = tuple(map(str, form.getall("open_text", ())))
        if not seen.issuperset(secrets := await open_secrets(raw)):
            new = [each for each in secrets if each not in before]
            return _form(site, request, person, fields, secrets=new, left_open=left_open)
        reason = "renamed" if "renamed" in form else "corrected"
        await site.node.patients._correct(
            person.patient, raw, reason=reason, leave_open=left_open, is_alive=is_alive
        )
    except (*INPUT_ERRORS, Denied) as error:
        about = field_and_fault(error)[0] or error.field
        field = next((name for what, name in ABOUT.items() if what in about), "")
        faults = {field: error.with_hint}
        return _form(site, request, person, fields, 400, faults=faults)
    raise web.HTTPSeeOther(f"/p/{person.handle}")


def _form(
    site: Site,
    request: web.Request,
    person: OpenedPatient,
    fields: dict[str, str],
    status: int = 200,
    **more: Any,
) -> web.StreamResponse:
    more = {"faults": {}, SHOWN: as_shown(_fields(site, person))} | more
    return site.show(request, "who.html", status, person=person, fields=fields, **more)


def _fields(site: Site, person: OpenedPatient) -> dict[str, str]:
    """What is known, as it would be typed."""
    calendar, kind = site.node.desk.settings.calendar, country_of(site.node.desk).identity
    return {
        "identity": person.numbers.get(kind.system, "") if kind else "",
        "name": person.name,
        "born": calendar_day(person.birth_date, calendar),
        "sex": person.gender or "unknown",
        "phone": next(iter(person.phones), ""),
        "address": next(iter(person.addresses), ""),
        "died": calendar_day(person.died, calendar),
    }


def _corrected(site: Site, raw: bytes, change: dict[str, str], *, renamed: bool) -> bytes:
    """The FHIR Patient ``raw`` with what was typed. Raises ``Invalid``."""
    if "name" in change:
        raw = _renamed(raw, change.pop("name"), renamed=renamed)
    if not change:
        return raw
    calendar, day = site.node.desk.settings.calendar, clinic_today(site.node)
    words: dict[str, Any] = {
        {"born": "birth_date", "sex": "gender"}.get(name, name): text
        for name, text in change.items()
    }
    if "died" in words:
        words["died"] = DEATHS.get(words["died"].casefold(), words["died"])
    for name, what in (("birth_date", "birth date"), ("died", "date of death")):
        if words.get(name) not in (None, "", DIED):
            words[name] = lived_date(words[name], calendar, day, what)
    if "identity" in words:
        words["identifiers"] = typed_identity(site, words.pop("identity"))
    return with_identity(Correction(**words), site.node.desk, raw).applied(raw)


def _renamed(raw: bytes, text: str, *, renamed: bool) -> bytes:
    """With another name by which people know the patient; ``renamed``: the one before was right
    until now, and goes on finding.
    """
    if not text:
        raise Invalid(
            "a patient needs a name", hint="or a description, such as “Baby of Hoa”", field="name"
        )
    patient = parse_json(raw, "Patient")
    names = json_objects(patient.get("name"))
    before = next((name for name in names if not is_former_name(name)), None)
    others = [name for name in names if name is not before]
    old = [{**before, "use": "old"}] if renamed and before else []
    return encode_json({**patient, "name": [{"text": text}, *old, *others]})


async def _card(site: Site, request: web.Request) -> web.StreamResponse:
    """Make the patient's first card, or say that the one there is was lost."""
    person, form = await site.person(request, strip=True), await request.post()
    cards = site.node.cards
    if "lost" in form:
        for name, row in cards.known(person.patient).items():
            if fallback_number(name) == form["lost"] and not row.revoked:
                await cards.revoke(name)
        raise web.HTTPSeeOther(f"/p/{person.handle}/who")
    made = await cards.first(person.patient, pin=str(form.get("pin", "")).strip())
    code = segno.make_qr(made.text, error="m").svg_inline(omitsize=True)
    return site.show(
        request,
        "card.html",
        person=person,
        number=made.number,
        code=Markup(code),  # noqa: S704
    )
