"""A month's stock as a spreadsheet, also for a pharmacy, which signs no report."""

from __future__ import annotations

from datetime import timedelta
from typing import Final

from aiohttp import web

from p2pmed.functions.calendars import DAY_ZERO, month_days, month_of
from p2pmed.functions.importing.vocabulary import vocabulary
from p2pmed.functions.typed_lookups import day_text, parse_clinic_date
from p2pmed.medical.pages.downloads import download
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.supply.medicines import with_container
from p2pmed.medical.supply.stockbook.flows import RARE, measures, medicine_changes

_FIGURES: Final = ("opening", "received", "used", "discarded", *RARE, "adjusted", "closing")


async def month_file(site: Site, request: web.Request) -> web.StreamResponse:
    """Each item's figures in the month of the day ``?month=``, or in this one so far."""
    desk, typed = site.node.desk, request.query.get("month", "")
    days, language = desk.days, site.file_language(request)
    day = DAY_ZERO + timedelta(parse_clinic_date(days, typed, "date") if typed else days.this_day())
    span = month_days(*month_of(day, days.calendar), days.calendar)
    first, last = (span[0] - DAY_ZERO).days, min((span[1] - DAY_ZERO).days, days.this_day())
    await desk.catch_up()
    changes, names = medicine_changes(desk, site.node.medicines.loose.pending(), first, last)
    figures = (
        (code, measures(changes[code], first, last))
        for code in sorted(changes, key=names.__getitem__)
    )
    lines = [
        [with_container(names[code]), *(found.get(each, 0) for each in _FIGURES)]
        for code, found in figures
    ]
    head = [*map(vocabulary("stock month", language).heading, ("name", *_FIGURES))]
    return await download([head, *lines], language, "stock", "csv", period=day_text(first))
