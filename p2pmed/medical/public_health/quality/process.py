"""Indicators of deadlines, which every member can recompute from the ledger.

Rule: something counts once its deadline has passed, in the month in which it fell due or began.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from p2pmed.functions.calendars import DAY_ZERO, occurred_ms
from p2pmed.functions.desk import Desk
from p2pmed.functions.views import Row, View
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.oversight.reports import Period, ReportSign, period_on, signed
from p2pmed.medical.public_health.outbreaks import Alert
from p2pmed.medical.public_health.quality.indicators import Counts, Definition
from p2pmed.medical.record.emergency import REVIEW_MS
from p2pmed.medical.supply.stockbook import stock_norm_value
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.public_health.quality.context import QualityContext

ARRIVED: Final = Definition(
    name="reports",
    title=say("Weekly reports that arrived"),
    numerator="weeks with a signed report",
    denominator="weeks that ended in the month and are due",
)
IN_TIME: Final = Definition(
    name="reports-in-time",
    title=say("Weekly reports signed in time"),
    numerator="weeks whose report was first signed within {0} days of their end",
    denominator=ARRIVED.denominator,
)
VERIFIED: Final = Definition(
    name="alerts",
    title=say("Alerts verified within 24 hours"),
    numerator="those verified, investigated, or closed as true or false within 24 hours",
    denominator="alerts raised in the month that are 24 hours old",
)
REVIEWED: Final = Definition(
    name="reviews",
    title=say("Emergency accesses reviewed in time"),
    numerator="those reviewed within 72 hours",
    denominator="emergency accesses of the month that are 72 hours old",
)
ANSWERED: Final = Definition(
    name="consultations",
    title=say("Consultations past their deadline without an answer"),
    numerator="those that are open and have no answer now",
    denominator="consultations asked by the place whose deadline passed in the month",
    better="lower",
)


def _signing(desk: Desk, entry: Entry) -> Iterator[Row]:
    if isinstance(body := desk.body(entry), ReportSign):
        yield "report_signing", body.period, entry.author, entry.envelope.hlc >> 16


SIGNINGS: Final = View(
    name="signings of reports",
    tables={"report_signing": "period TEXT, author BLOB, signed_ms INT"},
    indexes=("report_signing (period)",),
    kinds=("report.sign",),
    transaction=_signing,
)
"""The state keeps only the newest revision, and a correction does not make a report late."""


def tallied(places: Sequence[str], facts: Iterable[tuple[str | None, bool]]) -> Counts:
    """By place: how many of its facts are true, and how many it has."""
    found = dict.fromkeys(places, (0, 0))
    for place, is_so in facts:
        if place in found:
            found[place] = found[place][0] + is_so, found[place][1] + 1
    return found


def is_verified_in_time(alert: Alert) -> bool:
    """Finding an alert false verifies it too; closing it as unknown does not."""
    moments = alert.verified, alert.closed if alert.outcome in ("true", "false") else None
    return any(each is not None and each - alert.raised <= DAY_MS for each in moments)


def deadlines(
    node: QualityContext, month: Period, places: Sequence[str]
) -> Iterator[tuple[Definition, Counts]]:
    """Each indicator of a deadline, with its counts."""
    desk, now = node.desk, node.desk.now_ms()
    since = desk.days.begins_ms((month.first - DAY_ZERO).days)
    until = desk.days.begins_ms((month.last - DAY_ZERO).days + 1)
    days = stock_norm_value(desk.state(), "quality.report-days")
    weeks = list(_weeks(node, month, places, days))
    yield ARRIVED, tallied(places, ((place, came) for place, came, _ in weeks))
    timely = replace(IN_TIME, numerator=IN_TIME.numerator.format(days))
    yield timely, tallied(places, ((place, in_time) for place, _, in_time in weeks))
    alerts = (
        (each.place, is_verified_in_time(each))
        for each in node.outbreaks.alerts()
        if since <= each.raised < until and each.raised + DAY_MS <= now
    )
    yield VERIFIED, tallied(places, alerts)
    reviews = (
        (row.place, review is not None and (review.envelope.hlc >> 16) < row.opened + REVIEW_MS)
        for row in (each.row for each in node.emergency.known())
        if since <= row.opened < until and row.opened + REVIEW_MS <= now
        for review in (desk.find(row.review) if row.review else None,)
    )
    yield REVIEWED, tallied(places, reviews)
    requested = (
        (each.by.place, not (each.replies or each.closed))
        for each in node.consultations.overview().consultations
        if each.deadline and since <= occurred_ms(each.deadline, "deadline") < min(until, now)
    )
    yield ANSWERED, tallied(places, requested)


def _weeks(
    node: Records, month: Period, places: Sequence[str], days: int
) -> Iterator[tuple[str, bool, bool]]:
    """For each place and week that is due: whether its report is here, and whether in time.

    In a practice network, a week that was due before the first signing is part of the made-up past,
    and its report counts as in time.
    """
    desk = node.desk
    [(first,)] = desk.views.query(SIGNINGS, "SELECT min(signed_ms) FROM report_signing", ())
    week = period_on(month.first, month.calendar, weekly=True)
    while week.last <= month.last:
        due = desk.days.begins_ms((week.last - DAY_ZERO).days + 1 + days)
        sql = "SELECT DISTINCT author FROM report_signing WHERE period = ? AND signed_ms < ?"
        authors = desk.views.query(SIGNINGS, sql, (week.name, due))
        timely = [desk.describe(author).place for (author,) in authors]
        is_made_up = node.is_practice and due <= (first or 0)
        for place in places if due <= desk.now_ms() else ():
            came = signed(desk.state(), week.name, place) is not None
            yield place, came, came and (place in timely or is_made_up)
        week = period_on(week.last + timedelta(1), month.calendar, weekly=True)
