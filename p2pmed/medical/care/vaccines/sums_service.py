"""What ``node.vaccines`` adds up over weeks and places, and how much to order."""

from __future__ import annotations

from fractions import Fraction
from typing import Annotated, Final

from p2pmed.functions.argument_types import Day
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ALL_STAFF
from p2pmed.functions.typed_lookups import day_text
from p2pmed.identity.credentials import place_covers
from p2pmed.medical.care.vaccines import formatters
from p2pmed.medical.care.vaccines.answers import Needed, TeamLine, VaccineUse
from p2pmed.medical.care.vaccines.outreach import (
    TeamDay,
    doses_needed,
    summed,
    supply_wastage,
    team_days,
    usual_wastage,
    vial_of,
)
from p2pmed.medical.care.vaccines.vial_service import OPEN_HOURS, Item, VialDesk
from p2pmed.medical.supply.shops import shop_of
from p2pmed.medical.supply.stockbook import (
    find_goods,
    own_place,
    stock_item_of,
    stock_quantity_text,
)
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.values import replace

MONTH_DAYS: Final = 30


class VaccineSums:
    """Sums that name nobody."""

    def __init__(self, desk: Desk, vials: VialDesk) -> None:
        self._desk = desk
        self._vials = vials

    @act(ALL_STAFF, example="penta 900 --doses 3", words=formatters.needed)
    def need(
        self,
        item: Item,
        people: Annotated[int, Says(help="how many people are to be vaccinated", limit=10**7)],
        *,
        doses: Annotated[int, Says(help="doses for each person", limit=12)] = 1,
        wastage: Annotated[
            int | None,
            Says(
                help="wastage in percent, as measured here; the WHO's planning figure if empty",
                limit=99,
            ),
        ] = None,
        stores: Annotated[
            int,
            Says(
                help="how many stores the vaccine passes through; 1 % is assumed lost at each",
                limit=9,
            ),
        ] = 0,
        sessions: Annotated[
            int, Says(help="number of session days, if new vials are opened each day", limit=3_660)
        ] = 0,
    ) -> Needed:
        """Work out how much vaccine to order for a number of people, in whole vials."""
        goods = find_goods(self._desk, item)
        size, vaccine = vial_of(self._desk.state(), goods.code), self._vials.vaccine_in(goods.code)
        usual = usual_wastage(size, vaccine.open_hours if vaccine else OPEN_HOURS)
        lost = usual if wastage is None else Fraction(wastage, 100)
        lost = supply_wastage(Fraction(1, 100), stores, lost)
        wanted = doses_needed(people, doses, lost, size)
        given = people * doses
        opened = sessions * -(-given // (sessions * size)) * size if sessions else 0
        if opened > wanted:  # however few come on a day, a vial is opened for them
            wanted, lost = opened, 1 - Fraction(given, opened)
        return Needed(
            name=goods.name,
            doses=wanted,
            amount=stock_quantity_text(goods.item, wanted),
            wastage=round(100 * lost),
            smaller=size > 1 and 2 * given < opened,
        )

    @act(ALL_STAFF, example="--since 2027-03-01 --until 2027-03-31", words=formatters.use)
    def use(
        self,
        *,
        since: Annotated[Day | None, Says(help="the first day")] = None,
        until: Annotated[Day | None, Says(help="the last day")] = None,
    ) -> VaccineUse:
        """Show vaccine opened, given and wasted, here and at the facilities we oversee.

        Returns totals without patients, for the last 30 days unless a day is given.
        """
        state, own = self._desk.state(), own_place(self._desk)
        last = self._desk.days.this_day() if until is None else until
        first = last - MONTH_DAYS if since is None else since
        places = sorted(
            {row.place for _, row in MEMBER_TABLE.scan(state) if place_covers(own, row.place)}
        )
        found = [
            replace(each, team=place)
            for facility in places
            for place in (facility, shop_of(facility))
            for each in summed(team_days(self._desk, place, first, until=last))
        ]
        return VaccineUse(
            since=day_text(first),
            until=day_text(last),
            lines=tuple(map(self.line_of, found)),
            sums=tuple(map(self.line_of, summed(found))),
        )

    def line_of(self, each: TeamDay) -> TeamLine:
        """Add the stock item's name to a row of vaccine usage totals."""
        item = stock_item_of(self._desk.state(), each.item)
        counts = ("size", "out", "opened", "back", "broken", "missing", "given", "wasted", "left")
        return TeamLine(
            team=each.team,
            name=item.name if item else each.item,
            wastage=each.wastage,
            **{name: getattr(each, name) for name in counts},
        )
