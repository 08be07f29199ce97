"""Counts, alerts and returns of packs, and the refrigerators.

``/stock/count``, the forms of ``/shelf``, and ``/cold``. Packs are given on ``/medicines``.
"""

from __future__ import annotations

from functools import partial
from typing import Any

from aiohttp import web

from p2pmed.errors import Invalid
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import (
    ButtonResult,
    OperationButton,
    StoreroomForm,
    add_storeroom_page,
    button_result,
)
from p2pmed.medical.pages.today import parse_form_choice
from p2pmed.medical.supply.coldchain import ReadOut, SensorEnding, cold_lots
from p2pmed.medical.supply.coldchain import formatters as cold_words
from p2pmed.medical.supply.coldchain.named_lots import name_lots, named_lots
from p2pmed.medical.supply.drugs import shelf_formatters
from p2pmed.medical.supply.stockbook.pages import COUNT_ALL, table_shown
from p2pmed.sentences import say
from p2pmed.values import replace


def add_shelf(site: Site) -> None:
    """The pages and their forms."""

    async def cold(request: web.Request) -> dict[str, Any]:
        found, lots = site.node.cold.overview(), cold_lots(site.node.desk)
        return {"found": found, "lots": lots, "handle": site.handles.handle}

    counts = [
        OperationButton(
            "drugs.stocktake", _count, value="count", success=say("The count of packs is recorded.")
        ),
        OperationButton("drugs.left", _left),
    ]
    buttons = [
        *counts,
        OperationButton("drugs.settle"),
        OperationButton(
            "drugs.return", _back, value="back", success=say("The return is recorded.")
        ),
    ]
    table = partial(table_shown, site)
    add_storeroom_page(site, "/shelf", "stock.html", buttons, table, "scan", readers="drugs.stock")
    add_storeroom_page(
        site,
        "/stock/count",
        "stock-count.html",
        [COUNT_ALL, *counts],
        table,
        "scan",
        readers="drugs.stock",
    )
    buttons = [
        OperationButton("cold.read", _read, success=say("The temperature is recorded.")),
        OperationButton(
            "cold.release", lots="lot", success=say("The goods are out of quarantine.")
        ),
        OperationButton(
            "cold.discard",
            lots="lot",
            fixed={"reason": "spoilt"},
            success=say("The goods were written off as waste."),
        ),
        OperationButton(
            "cold.close", _close, success=say("This thermometer is no longer tracked.")
        ),
    ]
    add_storeroom_page(site, "/cold", "cold.html", buttons, cold, "scan", readers="cold.list")


# --- the shelf -----------------------------------------------------------------------------


async def _count(site: Site, typed: StoreroomForm) -> ButtonResult:
    """By scanning: one line for each pack."""
    scans = tuple(filter(None, map(str.strip, typed["packs"].splitlines())))
    if not scans:
        raise Invalid("scan the packs that are on the shelf", hint="one pack per line")
    answer = await site.node.drugs.stocktake(scans, reason=typed["reason"])
    return button_result(answer, shelf_formatters.counted_shelf)


async def _left(site: Site, typed: StoreroomForm) -> ButtonResult:
    left = _number(typed["left"])
    answer = await site.node.drugs.count_opened(typed["scan"], "", left, typed["reason"])
    return button_result(answer, shelf_formatters.counted_shelf)


async def _back(site: Site, typed: StoreroomForm) -> ButtonResult:
    on_counter = typed["where"] == "counter"
    reason = "never-left" if on_counter else "given-back"
    answer = await site.node.drugs.take_back(typed["scan"], None, reason, on_counter=on_counter)
    return button_result(answer, shelf_formatters.moved_packs)


def _number(text: str) -> int:
    number = whole_number(text, "quantity")
    if number is None:
        raise Invalid("the quantity is missing", hint="write a whole number")
    return number


# --- refrigerators -------------------------------------------------------------------------


async def _read(site: Site, typed: StoreroomForm) -> ButtonResult:
    cold = site.node.cold
    degrees, lowest, highest = (
        cold.degrees(typed[name]) if typed[name] else None for name in ("now", "lowest", "highest")
    )
    if degrees is None:
        raise Invalid("the temperature is missing", hint="such as 4.5")
    sensor, at = cold.sensor(typed["sensor"]), cold.moment(typed["at"])
    lots = tuple(lot for name, lot in typed.items() if name.startswith("beside"))
    lots = lots or await named_lots(site.node, sensor, _alarm_ms(site, sensor))
    answer = await cold.read(sensor, degrees, lowest=lowest, highest=highest, at=at, beside=lots)
    if read_ms := _alarm_ms(site, sensor):
        await name_lots(site.node, sensor, read_ms, lots)
    return _read_out(answer)


def _alarm_ms(site: Site, sensor: str) -> int:
    """When a refrigerator was last read, if it was outside its limits then; else 0."""
    fridges = site.node.cold.overview().fridges
    return next((int(e.read) for e in fridges if e.sensor == sensor and e.beyond), 0)


def _read_out(answer: ReadOut) -> ButtonResult:
    """What a reading came to; that no limits are published stands on the page anyway."""
    result = button_result(answer, cold_words.read_out)
    return replace(
        result, lines=tuple(each for each in result.lines if each != cold_words.NO_LIMITS)
    )


async def _close(site: Site, typed: StoreroomForm) -> ButtonResult:
    answer = await site.node.cold.close(
        typed["sensor"], parse_form_choice(SensorEnding, typed["why"])
    )
    return button_result(answer)
