"""The half of ``node.vaccines`` about many people: who is due, doses drawn, and a day's sums."""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from datetime import date, timedelta
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.errors import ConfigError, P2pmedError
from p2pmed.medical.asked import Day
from p2pmed.medical.care.vaccines import words
from p2pmed.medical.care.vaccines.answers import DueList, TwiceGiven, VaccineDay
from p2pmed.medical.care.vaccines.book import VaccineBook, born_within
from p2pmed.medical.care.vaccines.doses import Child, given_in, twice
from p2pmed.medical.care.vaccines.engine import accepts
from p2pmed.medical.care.vaccines.outreach import summed, team_days
from p2pmed.medical.care.vaccines.products import line_for, product_in
from p2pmed.medical.care.vaccines.showing import Judged, due_list
from p2pmed.medical.care.vaccines.sums_service import VaccineSums
from p2pmed.medical.clinic_time import today
from p2pmed.medical.function import Says, act
from p2pmed.medical.record.calendars import EPOCH
from p2pmed.medical.supply.stockbook import own_place

if TYPE_CHECKING:
    from p2pmed.medical.ports import Clinic

LISTED: Final = 200
CHILD_YEARS: Final = 5
AT_ONCE: Final = 8
"""Children judged before other tasks get their turn."""

On: TypeAlias = Annotated[Day | None, Says(help="the day; else today")]


class VaccineLists(VaccineSums):
    """Lists of ``node.vaccines``."""

    def __init__(self, node: Clinic) -> None:
        super().__init__(node.desk)
        self._node = node
        self.book = VaccineBook(node)
        self._today = Judged((), today(node))
        self._reading: asyncio.Task[None] | None = None
        node.sessions.at_lock.append(self._forget)
        node.erasure.at_erasure.append(self._erased)

    def _erased(self) -> None:
        self._today = Judged((), self._today.day)
        self.book.forget_erased()

    def _forget(self) -> None:
        """The session is over."""
        if self._reading is not None:
            self._reading.cancel()
        self._reading, self._today = None, Judged((), self._today.day)
        self.book.forget()

    def is_read(self) -> bool:
        """Whether small children were read in this session, and judged today; if not, that begins
        beside other work.
        """
        reading, now = self._reading, today(self._node)
        if reading is None or (reading.done() and not self._today.holds(self.schedule, now)):
            reading = self._reading = asyncio.create_task(self._read(now))
        return reading.done()

    async def _read(self, now: date) -> None:
        with contextlib.suppress(P2pmedError):  # whoever asks next is told
            judged = self._judged(now)
            for number, child in enumerate(
                await self.book.born_since(born_within(CHILD_YEARS, now))
            ):
                judged.of(child)
                if number % AT_ONCE == 0:
                    await self._node.sessions.give_way()
            await self._vaccinated_today()

    def _judged(self, day: date) -> Judged:
        """What children lack on a day; today it is kept."""
        if self._today.holds(self.schedule, day):
            return self._today
        judged = Judged(self.schedule, day)
        if day == today(self._node):
            self._today = judged
        return judged

    async def drawn(self) -> Mapping[str, int]:
        """See ``VialDesk.drawn``."""
        opened = [row.vial.at for _, row in self._open()]
        return _drawn(await self.book.vaccinated_since(min(opened))) if opened else {}

    async def singles(self) -> Mapping[tuple[str, str], int]:
        """See ``VialDesk.singles``."""
        now, agenda = today(self._node), self._node.visits.agenda
        doses = [
            dose
            for child in await self._vaccinated_today()
            for dose in given_in(child.doses)
            if dose.day == now and dose.lot and not (dose.vial or dose.source)
        ]
        return Counter(
            (vaccine.code, dose.lot)
            for dose in doses
            if agenda.is_ours(dose.by_device)
            if (vaccine := line_for(self.schedule, dose.products))
        )

    async def _vaccinated_today(self) -> Sequence[Child]:
        days = self._desk.days
        return await self.book.vaccinated_since(days.begins_ms(days.this_day()))

    @act(words=words.due)
    async def due(
        self,
        *,
        village: Annotated[str, Says(help="or a part of its name", limit=80)] = "",
        on: Annotated[Day | None, Says(help="the day of the session; else today")] = None,
        late: Annotated[bool, Says(help="only who began a series and is late")] = False,
        years: Annotated[int, Says(help="up to this age", limit=99)] = CHILD_YEARS,
        limit: Annotated[int, Says(help="so many people", limit=5_000)] = LISTED,
    ) -> DueList:
        """Who is to be vaccinated, with telephone and village; most late doses first."""
        found = await self._due(self._day(on, ahead=True), village, late, years, limit)
        await self._node.visits.people(each.patient for each in found.people)  # tells who was shown
        return found

    async def _due(self, day: date, village: str, late: bool, years: int, limit: int) -> DueList:
        return due_list(
            self._judged(day),
            await self.book.born_since(born_within(years, day)),
            village=village,
            late=late,
            until_age=years,
            limit=limit,
        )

    async def late(self) -> int | None:
        """How many people are overdue for a vaccine; ``None`` without a schedule, or while records
        are still being read.
        """
        if not self.schedule or not self.is_read():
            return None
        found = await self._due(today(self._node), "", True, CHILD_YEARS, 1)
        return len(found.people) + found.more

    async def lots_today(self) -> Mapping[str, str]:
        """The last lot of each vaccine that this device recorded today; none is offered while
        an import is still being read.
        """
        if await self._node.visits.agenda.refresh():
            return {}
        now, found = today(self._node), dict[str, str]()
        doses = [
            dose
            for child in await self._vaccinated_today()
            for dose in given_in(child.doses)
            if dose.day == now and dose.lot and dose.by_device == self._desk.key
        ]
        for dose in sorted(doses, key=lambda each: each.told):
            line = line_for(self.schedule, dose.products)
            if line is not None and product_in(line, dose).is_usual:
                found[line.code] = dose.lot
        return found

    @act(words=words.vaccine_day)
    async def day(self, *, on: On = None) -> VaccineDay:
        """Add up a day: each team's vials and doses, wastage, and who got a dose twice."""
        state, when = self._desk.state(), self._day(on)
        number = (when - EPOCH).days
        # A dose is written down on its day or later.
        children = await self.book.vaccinated_since(self._desk.days.begins_ms(number))
        teams = team_days(state, own_place(self._desk), number, _drawn(children))
        return VaccineDay(
            day=when.isoformat(),
            teams=tuple(map(self.line_of, teams)),
            sums=tuple(map(self.line_of, summed(teams))),
            twice=tuple(self._twice(children, when)),
            protected=self._protected(children, when),
        )

    def _twice(self, children: Sequence[Child], when: date) -> Iterator[TwiceGiven]:
        for child in children:
            for vaccine, first, second in twice(self.schedule, child.doses):
                if when in (first.day, second.day):
                    pair = (first, second)
                    yield TwiceGiven(
                        patient=child.patient,
                        name=child.name,
                        phone=child.phone,
                        vaccine=vaccine.name,
                        days=tuple(each.day.isoformat() for each in pair if each.day),
                        givers=tuple(
                            ", ".join(filter(None, (each.place, each.by))) or "an unknown place"
                            for each in pair
                        ),
                    )

    def _protected(self, children: Sequence[Child], when: date) -> Mapping[str, int]:
        """People who got each vaccine on a day: who got it twice counts once."""
        found: Counter[str] = Counter()
        for child in children:
            doses = [each for each in given_in(child.doses) if each.day == when]
            for vaccine in self.schedule:
                found[vaccine.name] += any(accepts(vaccine, each.products) for each in doses)
        return {name: count for name, count in found.items() if count}

    def _day(self, day: int | None, *, ahead: bool = False) -> date:
        found = today(self._node) if day is None else EPOCH + timedelta(days=day)
        if found > today(self._node) and not ahead:
            raise ConfigError("on: that day is still to come")
        return found


def _drawn(children: Sequence[Child]) -> Mapping[str, int]:
    """Doses out of each vial, by its number."""
    return Counter(dose.vial for each in children for dose in given_in(each.doses) if dose.vial)
