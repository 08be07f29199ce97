"""Vials, outreach and wastage: each row of the WHO's rules and the day of three teams."""

from __future__ import annotations

from collections.abc import Mapping
from fractions import Fraction
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest
from state_views import StateViews

from p2pmed.errors import Invalid, NotFound
from p2pmed.functions.calendars import Calendar
from p2pmed.functions.desk import Device
from p2pmed.medical.care.vaccines.doubts import CheckFirst
from p2pmed.medical.care.vaccines.events import VaccineEvent, VaccineFinding, held_by_event
from p2pmed.medical.care.vaccines.outreach import (
    TeamDay,
    summed,
    supply_wastage,
    team_days,
    usual_wastage,
)
from p2pmed.medical.care.vaccines.schedule_service import VaccineStore
from p2pmed.medical.care.vaccines.sums_service import VaccineSums
from p2pmed.medical.care.vaccines.table_file import read_schedule, schedule_of
from p2pmed.medical.care.vaccines.vial_service import VialDesk
from p2pmed.medical.care.vaccines.vials import VIALS, VialCount, VialOpen
from p2pmed.medical.countries import GENERAL_COUNTRY
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.medical.supply.products import Product
from p2pmed.medical.supply.products.rules import DescribeProducts
from p2pmed.medical.supply.stockbook import MovementReason
from p2pmed.medical.supply.stockbook.service import Stockbook
from p2pmed.mesh.discrepancies import open_discrepancies

DAY_MS = 86_400_000
HOUR_MS = 3_600_000
TODAY = 20_515
MORNING = TODAY * DAY_MS + 9 * HOUR_MS + 10 * 60_000
"""2026-03-03, 09:10."""
PLACE = "shan/mu"


class Days:
    """UTC."""

    calendar = Calendar.GREGORIAN

    def __init__(self, hamlet: Any) -> None:
        self._hamlet = hamlet

    def this_day(self) -> int:
        return int(self._hamlet.time_ms // DAY_MS)

    def begins_ms(self, day: int) -> int:
        return day * DAY_MS

    def begun(self, moment_ms: int) -> int:
        return moment_ms // DAY_MS


def vials_at(view: Any, place: str) -> Any:
    return VIALS.scan(view, f"{place}\0".encode())


class Desk:
    """A device of the hamlet, as a function sees it."""

    def __init__(self, hamlet: Any, name: str) -> None:
        self._hamlet, self._name = hamlet, name
        self.key, self.days = hamlet.key(name), Days(hamlet)
        self.views, self.cite = StateViews(self), AsyncMock()
        self.asking = SimpleNamespace(awaits_records=False)
        self.disk = SimpleNamespace(scan=lambda *_, **__: [])  # no dispensing waits for the book

    def state(self) -> Any:
        return self._hamlet.view

    def now_ms(self) -> int:
        return int(self._hamlet.time_ms)

    def describe(self, device: bytes) -> Device:
        place = self._hamlet.members[self._name].place
        return Device(device=device, name=self._name, place=place)

    def knows(self, kind: str, version: int) -> bool:
        """Edition 11, in which a count books the doses; ``test_dose_stock.py`` has edition 12."""
        return kind != "cashier.settle"

    def find(self, entry_id: bytes) -> None:
        return None

    async def submit(self, body: Any, **more: Any) -> Any:
        self._hamlet.hlc = getattr(self._hamlet, "hlc", 0) + 1
        done = self._hamlet.write(self._name, body, hlc=self._hamlet.hlc)
        verdict = SimpleNamespace(applied=done.code == "applied", code=done.code)
        return SimpleNamespace(id=done.id, verdict=verdict, meaning=done.code)


class Vials(VialDesk):
    """With doses drawn as a test says."""

    def __init__(self, desk: Any) -> None:
        super().__init__(desk, VaccineStore(desk), self.drawn, self.singles, AsyncMock())
        sums = VaccineSums(desk, self)
        self.need, self.use, self.line_of = sums.need, sums.use, sums.line_of
        self.taken: dict[str, int] = {}
        self.alone: dict[tuple[str, str], int] = {}

    async def drawn(self) -> Mapping[str, int]:
        return self.taken

    async def singles(self) -> Mapping[tuple[str, str], int]:
        return self.alone


@pytest.fixture
async def clinic(hamlet: Any) -> Any:
    """A clinic with thirty vials of two vaccines."""
    hamlet.time_ms = MORNING
    hamlet.join("office", "county", place="shan")
    hamlet.join("clinic", "clinic", place=PLACE)
    hamlet.write("office", read_schedule(schedule_of(GENERAL_COUNTRY), since=0))
    desk: Any = Desk(hamlet, "clinic")
    loose = SimpleNamespace(book=AsyncMock(), waiting=dict)
    no_list = SimpleNamespace(row_of=lambda *_: None, rows=dict, loose=loose)
    node: Any = SimpleNamespace(desk=desk, medicines=no_list)
    stock, vials = Stockbook(node), Vials(desk)
    for code, name in (("penta", "Pentavalent"), ("mr", "Measles-rubella")):
        await stock.item(code, name, unit="dose", packs=("vial=10",))
        await stock.receive(code, "30 vials", lot=f"{code}1", expiry="2028-01-31")
    return SimpleNamespace(hamlet=hamlet, desk=desk, stock=stock, vials=vials)


async def test_a_day_of_three_teams(clinic: Any) -> None:
    """Vials out, opened, back and broken; doses given, wasted and left; and the sums of all."""
    plan = {
        "A": {"penta": (8, 62, 0), "mr": (6, 41, 0)},
        "B": {"penta": (8, 55, 0), "mr": (6, 48, 0)},
        "C": {"penta": (8, 57, 1), "mr": (6, 37, 0)},
    }
    for team, vaccines in plan.items():
        for code, (out, given, broken) in vaccines.items():
            await clinic.stock.move(code, f"{out} vials", f"team {team}")
            for first in range(0, given, 10):
                vial = await clinic.vials.open_vial(code, team=team)
                clinic.vials.taken[vial.vial] = min(10, given - first)
            if broken:
                await clinic.stock.move(
                    code, "1 vial", "waste", source=f"team {team}", reason=MovementReason.BROKEN
                )
        await clinic.vials.evening(team=team)
    lines = team_days(clinic.desk, PLACE, clinic.desk.days.this_day())
    assert {(each.team, each.item): told(each) for each in lines} == {
        ("A", "penta"): (8, 7, 1, 0, 62, 0, 8),
        ("B", "penta"): (8, 6, 2, 0, 55, 0, 5),
        ("C", "penta"): (8, 6, 1, 1, 57, 0, 3),
        ("A", "mr"): (6, 5, 1, 0, 41, 9, 0),
        ("B", "mr"): (6, 5, 1, 0, 48, 2, 0),
        ("C", "mr"): (6, 4, 2, 0, 37, 3, 0),
    }
    sums = {each.item: each for each in summed(lines)}
    assert told(sums["penta"]) == (24, 19, 4, 1, 174, 0, 16)
    assert told(sums["mr"]) == (18, 14, 4, 0, 126, 14, 0)
    assert (sums["mr"].wastage, sums["mr"].missing, sums["penta"].missing) == (10, 0, 0)
    lying = {(each.code, each.at): each.quantity for each in clinic.stock.show().lying}
    assert lying == {("penta", "store"): 300 - 174 - 10, ("mr", "store"): 300 - 140}


def told(day: TeamDay) -> tuple[int, ...]:
    return (day.out, day.opened, day.back, day.broken, day.given, day.wasted, day.left)


async def test_how_long_a_vial_is_kept(clinic: Any) -> None:
    """Six hours, or to the end of the 28th day; never beyond the last day of its lot."""
    await clinic.vials.open_vial("mr")
    await clinic.vials.open_vial("penta")
    await clinic.stock.receive("penta", "1 vial", lot="old", expiry="2026-03-10")
    await clinic.vials.open_vial("penta", lot="old")
    until = [row.vial.until for _, row in vials_at(clinic.desk.state(), PLACE)]
    assert sorted(until) == [
        MORNING + 6 * HOUR_MS,
        (TODAY + 8) * DAY_MS - 1,
        (TODAY + 29) * DAY_MS - 1,  # 2026-03-31 is the last day
    ]


async def test_enough_for_13_more_today(clinic: Any) -> None:
    """A vial of 20 for 7 babies: 13 are left, and wasted in the evening, which is no mistake."""
    await clinic.stock.item("bcg", "BCG", unit="dose", packs=("vial=20",))
    await clinic.stock.receive("bcg", "2 vials", lot="B1", expiry="2028-01-31")
    vial = await clinic.vials.open_vial("bcg")
    clinic.vials.taken[vial.vial] = 7
    [shown] = (await clinic.vials.vials()).vials
    assert (shown.left, shown.doses, shown.mine, shown.over) == (13, 20, True, False)
    [line] = team_days(clinic.desk, PLACE, TODAY, clinic.vials.taken)
    assert (line.given, line.wasted, line.left, line.wastage) == (7, 0, 13, 0)
    evening = await clinic.vials.evening()
    assert evening.thrown == ("BCG, lot B1: 13 of 20 doses left",)
    [line] = team_days(clinic.desk, PLACE, clinic.desk.days.this_day())
    assert (line.given, line.wasted, line.wastage) == (7, 13, 65)


async def test_an_extra_dose_and_one_too_many(clinic: Any) -> None:
    """Eleven doses of ten are an extra one; twelve are a discrepancy, and count all the same."""
    for given, contradictions in ((11, 0), (12, 1)):
        vial = await clinic.vials.open_vial("penta")
        await clinic.vials.close_vial(vial.vial, given=given)
        found = list(open_discrepancies(clinic.desk.state()))
        assert [each.reason for each in found] == ["vial_overdrawn"] * contradictions
    [line] = team_days(clinic.desk, PLACE, clinic.desk.days.this_day())
    assert line.given == 23
    lying = {each.code: each.quantity for each in clinic.stock.show(item="penta").lying}
    assert lying == {"penta": 280}


async def test_a_county_sees_sums(clinic: Any) -> None:
    """Doses given and wasted at each place in a month, and no name."""
    for given in (9, 6):
        vial = await clinic.vials.open_vial("mr")
        clinic.vials.taken[vial.vial] = given
        await clinic.vials.evening()
        clinic.hamlet.time_ms += 7 * DAY_MS
    office = Vials(Desk(clinic.hamlet, "office"))
    [line] = office.use().lines
    assert (line.team, line.opened, line.given, line.wasted, line.wastage) == (PLACE, 2, 15, 5, 25)
    assert office.use(since=TODAY + 1).sums[0].given == 6
    assert office.use(since=TODAY + 20).lines == ()


async def test_a_dose_that_is_put_right_after_the_evening(clinic: Any) -> None:
    """The vial, the stock and the day follow."""
    vial = await clinic.vials.open_vial("mr")
    clinic.vials.taken[vial.vial] = 8
    await clinic.vials.evening()
    await clinic.vials.recount(vial.vial, -1)
    [line] = team_days(clinic.desk, PLACE, TODAY)
    [(_, row)] = vials_at(clinic.desk.state(), PLACE)
    assert (row.given, row.wasted, row.ended) == (7, 3, True)
    assert (line.given, line.wasted) == (7, 3)
    assert [each.quantity for each in clinic.stock.show(item="mr").lying] == [290]


async def test_single_doses_are_booked_in_the_evening(clinic: Any) -> None:
    """Once, however often somebody presses the button."""
    await clinic.stock.item("hpv", "HPV", unit="dose", packs=("vial=1",))
    await clinic.stock.receive("hpv", "20", lot="H1", expiry="2028-01-31")
    clinic.vials.alone = {("hpv", "H1"): 3}
    await clinic.vials.evening()
    await clinic.vials.evening()
    clinic.vials.alone = {("hpv", "H1"): 4}
    await clinic.vials.evening()
    [line] = team_days(clinic.desk, PLACE, TODAY)
    assert (line.given, line.opened, line.wasted, line.missing) == (4, 4, 0, 0)
    assert [each.quantity for each in clinic.stock.show(item="hpv").lying] == [16]
    await clinic.vials.rebook("hpv", "H1", TODAY, -1)  # one was voided on the next day
    [line] = team_days(clinic.desk, PLACE, TODAY)
    assert (line.given, line.opened) == (3, 3)
    assert [each.quantity for each in clinic.stock.show(item="hpv").lying] == [17]


async def test_an_expired_lot_is_asked_about(clinic: Any) -> None:
    """Opening it is a plan, and needs a reason."""
    await clinic.stock.receive("mr", "1 vial", lot="old", expiry="2026-02-01", sure=True)
    with pytest.raises(CheckFirst, match="Lot old expired on 2026-02-01"):
        await clinic.vials.open_vial("mr", lot="old")
    opened = await clinic.vials.open_vial("mr", lot="old", because="it was opened already")
    assert opened.doubts
    with pytest.raises(NotFound, match="0 vials have a number that begins"):
        await clinic.vials.close_vial("ffffffff")


async def test_another_place_counts_no_vial_of_ours(clinic: Any) -> None:
    """Each answers for its own."""
    vial = await clinic.vials.open_vial("mr")
    [(number, row)] = vials_at(clinic.desk.state(), PLACE)
    assert number.hex().startswith(vial.vial)
    clinic.hamlet.join("north", "clinic", place="shan/north")
    assert clinic.hamlet.write("north", row.vial).code == "not_the_party"
    count: dict[str, Any] = {"day": 1, "given": 1, "wasted": 0, "ended": False, "moves": ()}
    body = VialCount(vial=number, holder=row.holder, **count)
    assert clinic.hamlet.write("north", body).code == "not_the_party"
    unknown = VialCount(vial=bytes(32), holder=row.holder, **count)
    assert clinic.hamlet.write("clinic", unknown).code == "reference_missing"
    assert isinstance(row.vial, VialOpen)


async def test_planning(clinic: Any) -> None:
    """900 infants, 3 doses, a quarter wasted; and what several stores and open vials lose."""
    need = clinic.vials.need("penta", 900, doses=3)
    assert (need.doses, need.amount, need.wastage) == (
        3_600,
        "3600\u00a0doses (360\u00a0vials)",
        25,
    )
    often, seldom = (clinic.vials.need("mr", 730, sessions=each) for each in (365, 36))
    assert (often.doses, often.wastage, often.smaller) == (3_650, 80, True)
    assert (seldom.doses, seldom.smaller) == (1_460, False)
    usual = [usual_wastage(*each) for each in ((1, 6), (5, 6), (10, 672), (20, 6))]
    assert [int(100 * each) for each in usual] == [5, 10, 25, 50]
    lost = supply_wastage(Fraction(1, 100), 3, Fraction(15, 100))
    assert round(float(lost) * 100, 1) == 17.5


async def test_a_vial_that_is_closed_keeps_the_doses_that_were_counted(clinic: Any) -> None:
    """Also on a device that cannot read the records of them."""
    vial = await clinic.vials.open_vial("mr")
    clinic.vials.taken[vial.vial] = 6
    [(number, row)] = vials_at(clinic.desk.state(), PLACE)
    count: dict[str, Any] = {"day": TODAY, "given": 6, "wasted": 0, "ended": False, "moves": ()}
    await clinic.desk.submit(VialCount(vial=number, holder=row.holder, **count))
    clinic.vials.taken.clear()
    await clinic.vials.close_vial(vial.vial)
    [(_, row)] = vials_at(clinic.desk.state(), PLACE)
    assert (row.given, row.wasted) == (6, 4)


async def test_a_lot_is_doubted_whatever_its_vials_are_called(clinic: Any) -> None:
    """The stock has "mr-5", and the dose was recorded as "mr" with its lot."""
    await clinic.stock.item("mr-5", "Measles, 5 doses", unit="dose", packs=("vial=5",))
    await clinic.stock.receive("mr-5", "1 vial", lot="M5", expiry="2026-02-01", sure=True)
    [doubt] = clinic.vials.lot_doubts("mr", "M5", TODAY)
    assert doubt == "Lot M5 expired on 2026-02-01."


def test_the_newest_finding_says_whether_a_lot_is_given(hamlet: Any) -> None:
    """A county that has looked again holds it again; small letters name the same lot."""
    hamlet.join("office", "county", place="shan")
    hamlet.join("clinic", "clinic", place=PLACE)
    sealed = SealedContent(
        suite=1, key_id=bytes(16), nonce=bytes(16), commitment=bytes(32), data=b"x", parts=()
    )
    event = VaccineEvent(
        vaccine="mr",
        lot="L42",
        day=TODAY,
        serious="hospital",
        county="shan",
        name=bytes(16),
        told=(),
        sealed=sealed,
    )
    cause = hamlet.write("clinic", event).id
    for hlc, usable in enumerate((True, False, True), 2):
        held = held_by_event(hamlet.view, "mr", "l42", PLACE)
        assert (held is not None) is usable  # before it: held, released, held
        found = VaccineFinding(event=cause, classified=False, result="looked", usable=usable)
        assert hamlet.write("office", found, hlc=hlc).code == "applied"
    assert held_by_event(hamlet.view, "mr", "L42", PLACE) is None
    late = VaccineFinding(event=cause, classified=False, result="looked", usable=False)
    assert hamlet.write("office", late, hlc=1).code == "applied"  # written first, and comes last
    assert held_by_event(hamlet.view, "mr", "L42", PLACE) is None


async def test_a_team_takes_vials_out_of_the_cold_chain_once(clinic: Any) -> None:
    """Only where the label allows it, for its days; an open vial lasts six hours there, and what is
    left never comes back to the store.
    """
    vials, stock, hamlet = clinic.vials, clinic.stock, clinic.hamlet
    for code, gtin, days in (("hpv", "09506000134352", 4), ("hepb", "09506000134369", 0)):
        await stock.item(code, code.upper(), unit="dose", packs=("vial=10",), gtins=(gtin,))
        await stock.receive(code, "5 vials", lot="X1", expiry="2028-01-31")
        await stock.move(code, "3 vials", "team A")
        kept = ("cold", "heat-marked")
        product = Product(gtin, code, "dose", 10, "", kept, outside_days=days)
        assert hamlet.write("office", DescribeProducts((product,))).code == "applied"
    with pytest.raises(Invalid, match="label does not allow"):
        await vials.outside("hepb", team="A", peak_indicator=True)
    with pytest.raises(NotFound, match="no vials of that lot"):
        await vials.outside("hpv", team="B", lot="X1", peak_indicator=True)
    with pytest.raises(Invalid, match="changes above 40"):
        await vials.outside("hpv", team="A")
    assert (await vials.outside("hpv", team="A", peak_indicator=True)).receipt.verdict.applied
    again = await vials.outside("hpv", team="A", peak_indicator=True)
    assert again.receipt.verdict.code == "outside_twice"
    await vials.open_vial("hpv", team="A")
    assert {row.vial.until for _, row in vials_at(clinic.desk.state(), PLACE)} == {
        MORNING + 6 * HOUR_MS
    }
    evening = await vials.evening(team="A")
    assert evening.thrown == ("HPV, lot X1: 10 of 10 doses left",)
    assert [each.partition(",")[0] for each in evening.sealed] == ["HEPB"]
    assert [each.startswith("HPV, lot X1: 20") for each in evening.outside] == [True]
    hamlet.time_ms = MORNING + 4 * DAY_MS + 1
    with pytest.raises(CheckFirst, match="outside the cold chain until"):
        await vials.open_vial("hpv", team="A")
    await vials.open_vial("hpv")  # the store's never left it
