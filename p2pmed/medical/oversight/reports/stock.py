"""A period's stock as the cells of a report, and the medicines that did not lower it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Mapping
from fractions import Fraction
from typing import TYPE_CHECKING

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.desk import Desk
from p2pmed.medical.oversight.reports.answers import NotDeducted
from p2pmed.medical.oversight.reports.periods import Period
from p2pmed.medical.oversight.reports.rules import ReportDefine
from p2pmed.medical.supply.drugs import COVER_MONTHS, full_months
from p2pmed.medical.supply.medicines import Medicine
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook import (
    Pending,
    first_days,
    last_days,
    measures,
    medicine_changes,
    own_sizes,
    pack_scales,
    times_by_item,
    usable_stock,
    with_joined,
)

if TYPE_CHECKING:
    from p2pmed.medical.oversight.reports.context import ReportsContext


def stock_cells(
    desk: Desk, definition: ReportDefine, period: Period, pending: Pending
) -> tuple[dict[str, int | None], dict[str, str]]:
    """The cells, and the names of their items. An item that the place never had is unknown.

    Need and order are those of the stock table: today's, or those at the end of the period.
    """
    lines, today = [e for e in definition.lines if e.count == "stock"], desk.days.this_day()
    first, last = ((day - DAY_ZERO).days for day in (period.first, period.last))
    since, until = full_months(min(today, last + 1))
    listed = {code for line in lines for code in line.codes}  # a form may ask for one product
    coming = _coming(desk, last, listed)
    last = min(last, today)
    changes, names = (
        medicine_changes(desk, pending, min(first, since), last, listed) if lines else ({}, {})
    )
    cells: dict[str, int | None] = {}
    days, months = last_days(desk, min(first, since), last), (since, until - 1)
    histories = with_joined(changes)
    for line in lines:
        cover = Fraction(line.only[0].removeprefix("months")) if line.only else COVER_MONTHS
        for item in line.codes or sorted(changes):
            found: dict[str, int | None] = {"opening": None}
            if item in changes:
                found = measures(
                    changes[item],
                    first,
                    last,
                    cover,
                    months=months,
                    history=histories.get(item, ()),
                    coming=coming[item],
                    undeducted=days.get(item),
                )
            cells |= {f"{line.row}:{item}:{measure}": value for measure, value in found.items()}
    return cells, names


def _coming(desk: Desk, last: int, apart: Container[str]) -> Counter[str]:
    """What is on its way, by item, medicine or GTIN; nothing for a period that is over."""
    if last < desk.days.this_day():
        return Counter()
    scales = pack_scales(desk, apart)
    stock = usable_stock(desk, Counter(), sizes=own_sizes(scales))
    found = Counter({code: each.coming for code, each in stock.loose.items()})
    for gtin, each in stock.packs.items():
        found[scales[gtin][0] if gtin in scales else gtin] += each.coming
    return found


def has_stock_book(desk: Desk, definition: ReportDefine) -> bool:
    """Whether a report counts stock, and the facility keeps it, even if it began later."""
    counts = any(each.count == "stock" for each in definition.lines)
    return counts and bool(first_days(desk, store_place(desk), shelved=True))


async def not_deducted(node: ReportsContext, period: Period) -> Counter[str]:
    """Bring the stock book's undeducted hand-outs up to date, and count those of a period."""
    first, last = ((day - DAY_ZERO).days for day in (period.first, period.last))
    today = node.desk.days.this_day()
    since = min(first, full_months(min(today, last + 1))[0])
    await node.medicines.loose.note_undeducted((since, last))
    return times_by_item(node.desk, first, last)


def named(codes: Counter[str], rows: Mapping[str, Medicine]) -> tuple[NotDeducted, ...]:
    """By name; those without one come last, together."""
    times = Counter[str]()
    for code, count in codes.items():
        times[rows[code].name if code in rows else ""] += count
    names = sorted(times, key=lambda name: (not name, name))
    return tuple(NotDeducted(name=name, times=times[name]) for name in names)
