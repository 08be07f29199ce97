"""A visit in one screen, and who has come.

Rule: saving is never refused for what was typed; an allergy asks once. A form that cannot be saved
now, because its session has ended meanwhile, is kept sealed, and ``/today`` offers it again.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from aiohttp import web

from p2pmed.errors import ConfigError, Denied, InvalidTransaction
from p2pmed.functions.finding import day_text
from p2pmed.medical.care.visits.answers import BeforeVisit, Recorded
from p2pmed.medical.care.visits.asked import Ended
from p2pmed.medical.care.visits.danger import signs_for
from p2pmed.medical.care.visits.service import Numbers
from p2pmed.medical.care.visits.usual import usual
from p2pmed.medical.supply.medicines.checks import COMPARE
from p2pmed.medical.supply.medicines.wishes import Wish
from p2pmed.values import replace
from p2pmed.web.pages.person import Person
from p2pmed.web.pages.site import Site
from p2pmed.web.pages.today import Saved, choice, picked_day, picked_moment

NUMBERS: Final = tuple(each.name for each in usual().measurements)
Typed = Mapping[str, Sequence[str]]


def add_visit(site: Site) -> None:
    """``/p/HANDLE/visit`` and what belongs to it."""
    saved = site.shared(Saved)
    visits = site.node.visits

    async def asked(request: web.Request) -> web.StreamResponse:
        patient = site.handles.patient(request.match_info["handle"])
        return await _form(site, request, visits.unfinished.fields(patient))

    async def recorded(request: web.Request) -> web.StreamResponse:
        handle, typed = request.match_info["handle"], await typed_form(request)
        patient = site.handles.patient(handle)
        if against := await _allergies(site, patient, typed):
            await visits.unfinished.keep(patient, typed)
            return await _form(site, request, typed, 400, against=against)
        try:  # what was typed comes back with the reason
            because = "compared" if texts_of(typed, "compared") else ""
            visit = await visits.record(patient, **_said(typed), because=because, happened=True)
        except (ConfigError, Denied, InvalidTransaction) as error:
            return await _form(site, request, typed, 400, error.with_hint)
        await visits.unfinished.drop(patient)
        compared = tuple(f"{name} was given." for name in texts_of(typed, "compared"))
        seen = {each for each in visit.allergies if each.startswith(compared) and COMPARE in each}
        visit = replace(visit, allergies=tuple(one for one in visit.allergies if one not in seen))
        danger = visit.danger.level or visit.danger.again
        warned = visit.packs or visit.short or visit.allergies or visit.withheld
        checks = bool(visit.questions or danger or warned or _must_be_told(visit))
        saved.keep(patient, visit, news=not checks)
        if typed.get("then") == ["refer"] and not (visit.allergies or visit.withheld):
            raise web.HTTPSeeOther(f"/refer?for={handle}")
        raise web.HTTPSeeOther(f"/p/{handle}/visit/saved" if checks else "/today")

    async def arrived(request: web.Request) -> web.StreamResponse:
        typed = await typed_form(request)
        patient = site.handles.patient(request.match_info["handle"])
        reasons, signs = texts_of(typed, "reason"), texts_of(typed, "sign")
        await visits.arrive(patient, reasons=reasons, signs=signs, pregnant="pregnant" in typed)
        at_once = typed.get("then") == ["visit"]
        raise web.HTTPSeeOther(f"/p/{request.match_info['handle']}/visit" if at_once else "/today")

    site.add("/p/{handle}/arrive", asked, changes=arrived, of="visits")
    site.add("/p/{handle}/visit", asked, changes=recorded, shared=lambda request: b"", of="visits")


async def _allergies(site: Site, patient: bytes, typed: Typed) -> Mapping[str, Sequence[str]]:
    """By medicine, the allergies that somebody must look at before it is given and written.

    Nothing holds up a danger sign or a referral, and a visit that is entered later has happened.
    """
    given = texts_of(typed, "give")
    if texts_of(typed, "sign", "then", "at") or set(given) <= set(texts_of(typed, "compared")):
        return {}
    judged = await site.node.medicines.judge(patient, [Wish(medicine=name) for name in given])
    found = {each.text: each.against for each in judged}
    return found if any(found.values()) else {}


async def _form(
    site: Site,
    request: web.Request,
    typed: Typed,
    status: int = 200,
    fault: str = "",
    *,
    against: Mapping[str, Sequence[str]] | None = None,
) -> web.StreamResponse:
    """The form of a visit, or of who has come, with what was typed already."""
    person = await site.person(request)
    before = await before_visit(site, person)
    return site.show(
        request,
        "arrive.html" if request.path.endswith("/arrive") else "visit.html",
        status,
        person=person,
        before=before,
        usual=usual(),
        signs_for=signs_for,
        last={each.name: each.text for each in before.measured},
        offers=_next_days(site, before),
        typed=typed,
        fault=fault,
        against=against or {},
    )


async def typed_form(request: web.Request) -> Typed:
    """All that a form says, by the names of its fields."""
    form = await request.post()
    return {name: [str(value) for value in form.getall(name)] for name in form}


def texts_of(typed: Typed, *names: str) -> tuple[str, ...]:
    """What stands in fields of these names; each line of a long one by itself."""
    lines = [
        line.strip() for n in names for value in typed.get(n, ()) for line in value.split("\n")
    ]
    return tuple(dict.fromkeys(filter(None, lines)))


def _said(typed: Typed) -> dict[str, Any]:
    """The form as ``node.visits.record`` takes it."""

    def one(name: str) -> str:
        return next(iter(typed.get(name, ())), "").strip()

    results = [f"{test}: {one(f'test {test}')}" for test in usual().tests if one(f"test {test}")]
    numbers: Numbers = {name: one(name) for name in NUMBERS}  # type: ignore[assignment]
    others = texts_of(typed, "test")
    return {
        "reasons": texts_of(typed, "reason"),
        "diagnoses": texts_of(typed, "diagnosis"),
        "signs": texts_of(typed, "sign"),
        "pregnant": "pregnant" in typed,
        "tests": (*results, *(() if "closed" in typed else others)),
        "closed": others if "closed" in typed else (),
        "note": one("note"),
        "gives": texts_of(typed, "give"),
        "packs": texts_of(typed, "pack"),
        "takes": texts_of(typed, "take"),
        "last_period": picked_day(one("last_period")),
        "next_visit": picked_day(one("next_day") or one("next")),
        "done": choice(Ended, one("done")) if one("done") else None,
        "at": picked_moment(one("at")),
        **numbers,
    }


async def before_visit(site: Site, person: Person) -> BeforeVisit:
    """What is known of somebody whose record the page has opened."""
    return await site.node.visits.known_before(person.patient, person.chart)


def _next_days(site: Site, before: BeforeVisit) -> list[tuple[int, str]]:
    """Next visits to choose from: after so many days, on which day."""
    today = site.node.desk.days.this_day()
    return [(days, day_text(today + days)) for days in before.offers]


def _must_be_told(visit: Recorded) -> bool:
    """Whether it is news who reads a text: the form says it of its tests, and of a pregnancy."""
    closed = [each for each in visit.closed if each.partition(":")[0] not in usual().tests]
    return bool(closed) or any(map(usual().secret_of, visit.left_open))
