"""The takings of a day and of a month: what lies in this computer's drawer."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable
from datetime import timedelta
from itertools import chain, groupby
from typing import TYPE_CHECKING, Annotated

from p2pmed.functions.argument_types import Day
from p2pmed.functions.calendars import DAY_ZERO, month_days, month_of
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import BILL_ROLES
from p2pmed.functions.typed_lookups import day_text, own_place
from p2pmed.medical.insurance.cashier import formatters
from p2pmed.medical.insurance.cashier.answers import (
    CashDay,
    CashierTakings,
    CashMonth,
    DayTakings,
    DeviceTakings,
    PatientReceipt,
    Takings,
)
from p2pmed.medical.insurance.cashier.receipts import ReceiptBook, total_of
from p2pmed.medical.insurance.cashier.views import issued

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext

from p2pmed.medical.insurance.cashier.rules import ReceiptRow
from p2pmed.medical.supply.shops import is_in_drawer, is_shop


def _takings(receipts: Iterable[tuple[str, str, int]]) -> tuple[Takings, ...]:
    """Add up amounts by their currency and method."""
    sums = Counter[tuple[str, str]]()
    for currency, method, amount in receipts:
        sums[currency, method] += amount
    return tuple(Takings(currency=c, method=m, amount=sums[c, m]) for c, m in sorted(sums))


def _by_device(
    desk: Desk, receipts: Iterable[tuple[bytes, str, str, int]]
) -> tuple[DeviceTakings, ...]:
    """The same for each device, whose key comes first."""
    groups = groupby(sorted(receipts), key=lambda each: each[0])
    return tuple(
        DeviceTakings(by=desk.describe(key), takings=_takings(e[1:] for e in some))
        for key, some in groups
    )


def _by_cashier(receipts: Iterable[PatientReceipt]) -> tuple[CashierTakings, ...]:
    """The same for each person who signed."""
    taken = defaultdict[str, list[tuple[str, str, int]]](list)
    for each in receipts:
        taken[each.cashier or each.by.name or ""].append((each.currency, each.method, each.total))
    return tuple(CashierTakings(name=name, takings=_takings(taken[name])) for name in sorted(taken))


class Drawer:
    """The part of ``node.cashier`` that adds receipts up. A shop beside a clinic has its own."""

    def __init__(self, node: CashierContext, receipts: ReceiptBook) -> None:
        self._desk, self._scheme, self._receipts = node.desk, node.scheme, receipts

    def _own(self, rows: Iterable[tuple[bytes, ReceiptRow]]) -> list[tuple[bytes, ReceiptRow]]:
        desk, state = self._desk, self._desk.state()
        own = [(key, row) for key, row in rows if is_in_drawer(desk, row.author, row.time)]
        if not is_shop(state, desk.key):
            return own
        # The clinic's earlier receipts that a shop cannot open were never in its sums.
        return [e for e in own if is_shop(state, e[1].author) or self._receipts.key_of(e[1])]

    @act(BILL_ROLES, words=formatters.cash_day, reads_to="list")
    def day(
        self, date: Annotated[Day | None, Says(help="the day; today if empty")] = None
    ) -> CashDay:
        """List a day's receipts, with the total received."""
        days, place = self._desk.days, own_place(self._desk)
        day = days.this_day() if date is None else date
        during = days.begins_ms(day), days.begins_ms(day + 1)
        rows = self._own(issued(self._desk, "time >= ? AND time < ?", *during))
        found = tuple(self._receipts.opened(rows))
        self._scheme.audit(each.claim for each in found if each.claim)
        counting = [each for each in found if each.reversed_on or not each.cancelled]
        taken = [(e.by.device, e.currency, e.method, e.total) for e in counting]
        return CashDay(
            day=day_text(day),
            receipts=found,
            premiums=self._scheme.book.premiums_here(day, day),
            takings=_takings(each[1:] for each in taken),
            devices=_by_device(self._desk, taken),
            cashiers=_by_cashier(counting),
            closed=sum(row.place == place for _, row in rows)
            - sum(e.place == place for e in found),
        )

    @act(BILL_ROLES, words=formatters.cash_month, reads_to="select")
    async def month(
        self, date: Annotated[Day | None, Says(help="any day of the month; today if empty")] = None
    ) -> CashMonth:
        """Add up the money that this facility received in a month, day by day."""
        desk, days = self._desk, self._desk.days
        day = DAY_ZERO + timedelta(days=days.this_day() if date is None else date)
        span = month_days(*month_of(day, days.calendar), days.calendar)
        first, last = ((each - DAY_ZERO).days for each in span)
        await desk.catch_up()
        by_day, count, closed = dict[int, list[tuple[bytes, str, str, int]]](), 0, 0
        for each in range(first, last + 1):
            during = days.begins_ms(each), days.begins_ms(each + 1)
            rows = self._own(self._receipts.between(*during))
            found = [e async for e in desk.paced(self._receipts.in_takings(rows), 16)]
            by_day[each] = opened = [
                (row.author, e.currency, e.method.value, total_of(e)) for row, e in found if e
            ]
            count, closed = count + len(opened), closed + len(found) - len(opened)
        return CashMonth(
            first_day=day_text(first),
            last_day=day_text(last),
            takings=_takings(each[1:] for each in chain(*by_day.values())),
            devices=_by_device(desk, chain(*by_day.values())),
            days=tuple(
                DayTakings(day=day_text(each), takings=_takings(e[1:] for e in some))
                for each, some in by_day.items()
                if some
            ),
            receipts=count,
            premiums=self._scheme.book.premiums_here(first, last),
            closed=closed,
        )
