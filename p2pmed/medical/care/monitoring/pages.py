"""The pages of readings from home: ``/monitoring``, and ``/p/HANDLE/readings`` of one patient."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from aiohttp import web

from p2pmed.errors import Invalid
from p2pmed.functions.typed_lookups import day_text
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.monitoring.alarm_rules import History
from p2pmed.medical.care.monitoring.formatters import MAY_NOT_FIT, UNCHECKED
from p2pmed.medical.care.monitoring.resources import Done, Measure, rounded
from p2pmed.medical.care.monitoring.thresholds import UNCONFIRMED
from p2pmed.medical.care.visits import usual_clinic_values
from p2pmed.medical.pages.charts import Chart, chart
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.today import parse_form_choice, picked_day, picked_moment

DRAWN: Final = 60
"""The last so many readings of each measurement are in its chart."""


def add_monitoring(site: Site) -> None:
    """Both pages, and their forms."""
    monitoring = site.node.monitoring

    async def listed(request: web.Request) -> web.StreamResponse:
        result: dict[str, Any] = {
            "watched": await monitoring.alarms(),
            "handle": site.handles.handle,
        }
        return site.show(request, "monitoring.html", unconfirmed=UNCONFIRMED, **result)

    async def decided(request: web.Request) -> web.StreamResponse:
        typed = {name: str(value).strip() for name, value in (await request.post()).items()}
        await _decide(site, typed)
        raise web.HTTPSeeOther("/today" if typed.get("to") == "/today" else "/monitoring")

    site.add("/monitoring", listed, changes=decided, of="monitoring", does="monitoring.close")
    add_form(
        site, "/p/{handle}/readings", _page, _change, of="monitoring", does="monitoring.record"
    )


async def _decide(site: Site, typed: Mapping[str, str]) -> None:
    reading, monitoring = site.handles.patient(typed.get("reading", "")), site.node.monitoring
    if "done" in typed:
        await monitoring.close(
            reading, parse_form_choice(Done, typed["done"]), note=typed.get("note", "")
        )
    elif "withdraw" in typed:
        await monitoring.withdraw(reading, reason="wrong-file")
    else:
        at = picked_moment(typed.get("at", ""))
        await monitoring.correct(reading, typed.get("value", "")[:40], at=at)


async def _change(page: FormPage) -> None:
    monitoring, patient = page.node.monitoring, page.named()
    if "reading" in page.typed:
        await _decide(page.site, page.typed)
    elif "measure" in page.typed:
        every = whole_number(page.typed["every"], "every")
        if every is None or every > 366:
            raise Invalid("the quantity is missing", hint="enter a whole number, 1 or more")
        measure, until = (
            parse_form_choice(Measure, page.typed["measure"]),
            picked_day(page.typed["until"]),
        )
        await monitoring.plan(patient, measure, every, until=until)
    else:
        numbers: dict[str, Any] = {each.value: page.typed.get(each, "")[:40] for each in Measure}
        at = picked_moment(page.typed["at"])
        page.done(saved=await monitoring.record(patient, at=at, again=True, **numbers))
        return
    raise web.HTTPSeeOther(page.request.path)


def _charts(history: History) -> Iterator[Chart]:
    for measure in Measure:
        values, days = dict[int, dict[int, tuple[str, float]]](), dict[int, str]()
        for each in history.valid(measure)[-DRAWN:]:
            if each.text not in ("Lo", "Hi"):
                moment = each.at or each.day * DAY_MS
                while moment in days:
                    moment += 1
                days[moment] = day_text(each.day)
                values[moment] = {
                    int(name == "lower"): (f"{rounded(name, value).normalize():f}", float(value))
                    for name, value in each.values.items()
                }
        if len(values) > 1:
            yield chart(
                measure.value, usual_clinic_values().measurement(measure.first).shown, values, days
            )


async def _page(page: FormPage) -> web.StreamResponse:
    node, person = page.node, await page.site.person(page.request)
    patient = page.named()
    opened = await node.charts._open(patient, person.items)
    history = await node.monitoring.history_of(opened)
    return page.show(
        "readings.html",
        person=person,
        found=await node.monitoring.monitored(patient, opened, history),
        charts=list(_charts(history)),
        measures=[(each, usual_clinic_values().measurement(each.first).shown) for each in Measure],
        unconfirmed=UNCONFIRMED,
        unchecked=UNCHECKED,
        may_not_fit=MAY_NOT_FIT,
        saved=None,
    )
