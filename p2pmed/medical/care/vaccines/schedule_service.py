"""What ``node.vaccines`` does without a patient's record: schedules."""

from __future__ import annotations

from functools import cache, partial
from typing import Annotated, Any

import msgspec

from p2pmed.errors import Invalid
from p2pmed.functions.argument_types import Day
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.published_loads import write_table
from p2pmed.functions.roles import ADMIN_ROLES
from p2pmed.functions.sheet_tables import read_sheet
from p2pmed.functions.typed_lookups import day_text
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.medical.care.vaccines import formatters
from p2pmed.medical.care.vaccines.answers import Published
from p2pmed.medical.care.vaccines.products import Product, line_for, named
from p2pmed.medical.care.vaccines.schedule import Vaccine, VaccineSchedule, schedule_on
from p2pmed.medical.care.vaccines.table_file import SHEET, read_schedule, schedule_of
from p2pmed.medical.countries import GENERAL_COUNTRY, country_of
from p2pmed.medical.supply.medicines import StarterPart, confirmed_by
from p2pmed.medical.supply.stockbook import own_place
from p2pmed.mesh.membership import member
from p2pmed.sentences import say

KIND = "vaccine.schedule"


@cache
def shipped_schedule(by: str, country: str = GENERAL_COUNTRY) -> tuple[Vaccine, ...]:
    """The starter set's schedule; ``by`` has confirmed it."""
    return read_schedule(schedule_of(country), since=0, confirmed_by=by).vaccines


@cache
def usual_vaccines() -> tuple[Vaccine, ...]:
    """Names and codes without ages: where there is no schedule, doses are recorded by these."""
    return tuple(msgspec.structs.replace(each, courses=()) for each in shipped_schedule(""))


def _by_name(name: str) -> Product:
    """A vaccine that the schedule lacks. Whether it is live is known of the usual ones only."""
    word, usual = name.casefold(), usual_vaccines()
    if line := line_for(usual, (word,)):
        return named(line, word)
    line = msgspec.structs.replace(usual[0], code="other", name=name, products=(word,), live=False)
    return Product(line=line, word=word, name=name)


class VaccineStore:
    """The half of ``node.vaccines`` that needs no record."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @property
    def schedule(self) -> tuple[Vaccine, ...]:
        """What is given now, in the order of the card: what is published, else the starter set's
        schedule if this place has adopted it.
        """
        state = self._desk.state()
        if published := schedule_on(state, self._desk.days.this_day()):
            return published
        by = confirmed_by(state, own_place(self._desk), StarterPart.VACCINES)
        return () if by is None else shipped_schedule(by, country_of(self._desk).code)

    def find(self, text: str) -> Vaccine:
        """Find a vaccine by its code or name. Raises ``Invalid`` unless exactly one matches."""
        return self.product(text).line

    def product(self, text: str, *, unlisted: bool = False) -> Product:
        """Find the vaccine product that ``text`` names, and its row of the schedule.

        An ``unlisted`` one gets a row for which nobody becomes due. Raises ``Invalid``.
        """
        wanted, schedule = text.strip().casefold(), self.schedule or usual_vaccines()
        exact = (each for each in schedule if wanted in (each.code, each.name.casefold()))
        line = next(exact, None) or line_for(schedule, (wanted,))
        if line is None and unlisted and wanted:
            return _by_name(text.strip())
        if line is None:
            known = ", ".join(each.code for each in schedule)
            fault = say("vaccine: {0} is not in the vaccination schedule", repr(text[:40]))
            raise Invalid(fault, hint=say("one of {0}", known))
        return named(line, wanted)

    @act(
        ADMIN_ROLES,
        name="schedule",
        example="schedule.json --confirmed-by 'Shan health office'",
        words=formatters.published,
    )
    async def publish(
        self,
        table: Annotated[
            dict[str, Any] | None,
            Says(
                form="json",
                sheet=SHEET,
                help="a table of ages and intervals; if empty, the starter set's schedule is used",
            ),
        ] = None,
        *,
        confirmed_by: Annotated[
            str,
            Says(
                help="who takes responsibility for this schedule here", limit=160, seen_by="members"
            ),
        ] = "",
        since: Annotated[
            Day | None, Says(help="the day from which the schedule applies; today if empty")
        ] = None,
    ) -> Published:
        """Publish a vaccination schedule.

        An authority, a county or a regulator does that, and answers for it. What the WHO's summary
        leaves open is a country's decision.
        """
        me = member(self._desk.state(), self._desk.key)
        if me is not None and OVERSEER_ROLES.isdisjoint(me.roles):
            raise Invalid(
                "only a health authority, a county or a regulator can publish a vaccination "
                "schedule",
                hint="for practice, do it at the county's site: `p2pmed practice county`",
            )
        first = self._desk.days.this_day() if since is None else since
        given = table if table is not None else schedule_of(country_of(self._desk).code)
        read = partial(read_schedule, since=first, confirmed_by=confirmed_by)
        self._desk.days.must_be_sure()
        body, left_out = await self._desk.reading(table, lambda _: read_sheet(given, SHEET, read))
        dropped = _dropped(self._desk, body)
        warnings, lines = formatters.dropped(dropped), len(body.vaccines)
        return Published(
            receipt=await write_table(self._desk, SHEET, [body], lines, warnings=warnings),
            vaccines=len(body.vaccines),
            since=day_text(body.since),
            unconfirmed=sum(not each.confirmed_by for each in body.vaccines),
            left_out=left_out,
            dropped=dropped,
        )


def _dropped(desk: Desk, new: VaccineSchedule) -> tuple[str, ...]:
    """The starter set's vaccines that a first schedule lacks; later ones only add and change."""
    if schedule_on(desk.state(), new.since):
        return ()
    codes = {each.code for each in new.vaccines}
    shipped = shipped_schedule("", country_of(desk).code)
    return tuple(each.name for each in shipped if each.courses and each.code not in codes)
