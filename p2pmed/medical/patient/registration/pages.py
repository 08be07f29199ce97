"""Register a person: ``/register``. Who may be the same is shown before a second record is made."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Final

from aiohttp import web

from p2pmed.errors import INPUT_ERRORS
from p2pmed.functions.calendars import age_date, lived_date
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.countries import country_of
from p2pmed.medical.pages.people import people_rows
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.patient.registration.typed_person import with_identity
from p2pmed.medical.patient.search.namesakes import namesakes
from p2pmed.medical.record.access.open_details import open_secrets
from p2pmed.medical.record.typed.fields import Identifier
from p2pmed.sentences import field_and_fault

FIELDS: Final = (
    "name",
    "landmark",
    "sex",
    "years",
    "day",
    "month",
    "year",
    "phone",
    "same",
    "identity",
    "shows",
)
REFUSED: Final = {
    "PatientName.text": "name",
    "Demographics.address": "landmark",
    "Demographics.phone": "phone",
    "Demographics.gender": "sex",
    "Demographics.birth_date": "year",
}
"""Which field a refusal is about."""
ALIKE_MAX: Final = 5
"""Shown before a new record is made: whoever reads more of them reads none."""
Fields = Mapping[str, str]


def blank(**known: str) -> Fields:
    """The fields of the form as it opens."""
    return dict.fromkeys(FIELDS, "") | known


def add_registration(site: Site) -> None:
    """``/register``."""

    async def asked(request: web.Request) -> web.StreamResponse:
        return site.show(request, "register.html", fields=blank(), faults={}, alike=[])

    async def done(request: web.Request) -> web.StreamResponse:
        form = await request.post()
        fields = {name: str(form.get(name, "")).strip() for name in FIELDS}
        born, faults = _born(site, fields)
        if not fields["name"]:
            faults["name"] = ""
        if faults:
            return site.show(request, "register.html", 400, fields=fields, faults=faults, alike=[])
        try:
            who = with_identity(_demographics(site, fields, born), site.node.desk)
        except INPUT_ERRORS as error:
            field, fault = field_and_fault(error)
            faults = {REFUSED[field]: fault} if field in REFUSED else {"identity": error.with_hint}
            return site.show(request, "register.html", 400, fields=fields, faults=faults, alike=[])
        secrets = list(await open_secrets(who.to_fhir()))
        left_open = tuple(map(str, form.getall("open_text", ())))
        shown = partial(site.show, request, "register.html", fields=fields, faults={})
        shown = partial(shown, secrets=secrets, left_open=left_open)
        if not set(secrets) <= set(map(str, form.getall("seen_text", ()))):
            return shown(alike=[])
        is_sure = fields["same"] and not who.identifiers
        found = [] if is_sure else await namesakes(site.node, who.to_fhir())
        holders = [one for one in found if who.identifiers and "number-shared" in one.reasons]
        found = holders if holders or fields["same"] else found
        alike = await people_rows(
            site, [(one.patient, one.demographics) for one in found[:ALIKE_MAX]]
        )
        if alike:
            return shown(alike=alike, has_the_number=bool(holders))
        hooks, card = site.node.hooks, fields["shows"]
        if not (patient := hooks.visit_of(card) if card else None):
            patient, _ = await site.node.patients.register(
                who, another_person=True, leave_open=left_open
            )
        if card:
            await hooks.expect_card(patient, card)
        raise web.HTTPSeeOther(f"/p/{site.handles.handle(patient)}")

    site.add("/register", asked, changes=done, does="patient.register", readers="patient.list")


def _born(site: Site, fields: Fields) -> tuple[str, dict[str, str]]:
    """The birth date as FHIR has it, as exact as it was told; and what is wrong with it: in words,
    or a code of the template.
    """
    node, day = site.node, clinic_today(site.node)
    parts = [fields[name] for name in ("year", "month", "day")]
    result = parts[: next((at for at, part in enumerate(parts) if not part), len(parts))]
    if any(parts[len(result) :]):
        return "", {"year": "gap"}
    try:
        if fields["years"] and not result:
            node.desk.days.must_be_sure()
        aged = age_date(fields["years"], day) if fields["years"] else ""
    except INPUT_ERRORS as error:
        return "", {"years": error.with_hint}
    if not result:
        return aged, {}
    try:
        born = lived_date("-".join(result), node.desk.settings.calendar, day, "birth date")
    except INPUT_ERRORS as error:
        if error.code == "not-a-date":  # its hint is about one field, and here are three
            return "", {"year": "no-day"}
        return "", {"year": error.with_hint}
    # Some people count a year more from each New Year on, so the age may be that of the year's end.
    by_age = (aged, age_date(fields["years"], day.replace(month=12, day=31))) if aged else ()
    if by_age and all(abs(int(each[:4]) - int(born[:4])) > 1 for each in by_age):
        return "", {"years": "unfit"}
    return born, {}


def typed_identity(site: Site, text: str) -> tuple[Identifier, ...]:
    """What stands in the field for the country's identity number, if the country has one."""
    kind = country_of(site.node.desk).identity
    return (Identifier(text, kind.system),) if kind else ()


def _demographics(site: Site, fields: Fields, born: str) -> Demographics:
    return Demographics(
        patient=site.node.patients.new_pseudonym(),
        names=(PatientName(text=fields["name"]),),
        gender=fields["sex"] or "unknown",
        birth_date=born,
        phone=fields["phone"],
        address=fields["landmark"],
        identifiers=typed_identity(site, fields["identity"]) if fields["identity"] else (),
    )
